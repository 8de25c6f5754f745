"""The doctor's sample works when nothing listens any more, and never costs the diagnosis."""

import contextlib

import nats.errors
import pytest

from natslab.errors import CommandError
from natslab.loop import run
from tests.kit.external_nats import PASSWORD, go, until
from tests.kit.wording import mentions
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream


def keep_requesting(deployment, subject):
    client = run(deployment.connect("checkout"))

    async def request():
        with contextlib.suppress(nats.errors.Error):
            await client.request(subject, timeout=0.01)
        for _ in range(100):  # fills a sample at once
            await client.publish(subject)

    async def start():
        deployment.repeat(request)

    run(start())


def doctor(deployment, flags, user="app"):
    return go(f"natslab doctor {deployment.url(user)} --system {deployment.url('watcher')} {flags}")


def test_sample_finds_the_subject_when_no_stream_or_subscription_is_left(deployment):
    deployment.start()
    keep_requesting(deployment, "orders.new")
    result = doctor(deployment, "--wait 0s --sample")
    assert result.exit_status == 2 and [f.name for f in result.overview.problems] == ["orders.new"]


def test_doctor_samples_the_given_subjects(deployment):
    deployment.start()
    run(add_stream(deployment, "OTHER"))
    keep_requesting(deployment, "orders.new")
    result = doctor(deployment, "--wait 0s --subject 'orders.>'")
    assert [f.name for f in result.overview.problems] == ["orders.new"]


@pytest.mark.parametrize("user", ["app", "ann"], ids=["own account", "account that may export it"])
def test_all_subjects_are_not_sampled_while_there_is_a_pull_consumer(deployment, user):
    deployment.start(accounts=f"OTHER {{jetstream: true, users: [{{user: ann, password: {PASSWORD}}}]}}")
    js = run(deployment.connect(user=user)).jetstream()
    run(js.add_stream(name="KV_A", subjects=["$KV.A.>"]))
    run(js.add_consumer("KV_A", durable_name="reader"))
    for system in ("watcher", None):
        with pytest.raises(CommandError):
            deployment.attach("app", system=system).sample(seconds=0.1, force=True)


def test_refused_sample_keeps_the_diagnosis(deployment):
    deployment.start()
    assert doctor(deployment, "--wait 0s --sample", "viewer").exit_status == 1
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    result = doctor(deployment, "--wait 0s --sample", "viewer")
    assert result.exit_status == 2 and result.findings[0].name == "ORDERS"
    assert mentions(" ".join(result.notes), "orders.>")


def test_no_sample_is_suggested_to_a_user_who_cannot_take_it(deployment):
    deployment.start()
    keep_requesting(deployment, "orders.new")
    for user, works in (("app", True), ("viewer", False)):
        findings = until(lambda user=user: doctor(deployment, "--wait 300ms", user).findings)
        assert ("--sample" in findings[0].line) == works
