"""Reading NACK resources, before any server is asked."""

import pytest

from natslab.commands.deploy.nack_resources import parse_resources
from natslab.errors import CommandError
from tests.commands.test_apply import consumer, stream
from tests.kit.nack import resources
from tests.kit.refusals import raises
from tests.kit.wording import mentions

MISTAKES = {
    "subjects": resources(stream("A", subjects="orders")),
    "metadata": resources(stream("A", metadata=["team"])),
    "denyDelete": resources(stream("A", denyDelete="false")),
    "storage": resources(stream("A", storage="disk")),
    "pauseUntil": resources(consumer(streamName="A", pauseUntil="tomorrow")),
    "optStartTime": resources(consumer(streamName="A", optStartTime="2030-02-31T12:00:00Z")),
    "sampleFreq": resources(consumer(streamName="A", sampleFreq="101%")),
    "replicas": resources(stream("A") | {"replicas": 3}),
    "apiVersion": "name: ORDERS",
    "kind": "ORDERS",
    "helm": "{{- if .Values.streams }}\nkind: Stream\n{{- end }}",
}


@pytest.mark.parametrize("fact", MISTAKES)
def test_mistake_is_named(fact, snapshot):
    with raises(CommandError, snapshot, fact):
        parse_resources([("mine.yaml", MISTAKES[fact])])


@pytest.mark.parametrize("duration", ["", "0", "+0"])
def test_zero_duration_needs_no_unit(duration):
    [parsed], _ = parse_resources([("mine.yaml", resources(stream("A", maxAge=duration)))])
    assert not parsed.config.get("max_age")


def test_start_sequence_without_its_policy_is_dropped_with_a_warning():
    [parsed], _ = parse_resources([("mine.yaml", resources(consumer(streamName="A", optStartSeq=7)))])
    assert "opt_start_seq" not in parsed.config and mentions(parsed.warnings[0], "optStartSeq")
