"""`js apply`: NACK resources are applied with NACK's defaults, completely or not at all."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from natslab.clients.jsapi import JetStreamError
from natslab.commands.deploy import server_rules
from natslab.commands.deploy.nack_resources import parse_resources
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from tests.kit.external_nats import ExternalNats
from tests.kit.nack import EVERY_FIELD, resource, resources
from tests.kit.refusals import refused
from tests.kit.standalone import Standalone
from tests.kit.streams import Bench, refusal
from tests.kit.streams import go as run
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions


def stream(name: str = "{S}", **spec: Any) -> dict[str, Any]:
    return resource("Stream", **{"name": name, "subjects": [name.lower() + ".>"], "storage": "file", **spec})


def consumer(name: str = "work", **spec: Any) -> dict[str, Any]:
    defaults = {"streamName": "{S}", "durableName": name, "ackPolicy": "explicit", "ackWait": "30s"}
    return resource("Consumer", **defaults | spec)


def actions(result: Any) -> list[str]:
    return [record["action"] for record in result]


def stored(go: Bench) -> list[Any]:
    """Return the configuration and message count of every stream, and every consumer's configuration."""
    return [
        (info["config"], info["state"]["messages"], [c["config"] for c in consumers["consumers"]])
        for info in go.api("STREAM.LIST")["streams"]
        for consumers in [go.api(f"CONSUMER.LIST.{info['config']['name']}")]
    ]


def test_omitted_fields_have_the_defaults_of_nack(go: Bench) -> None:
    body = resources(
        resource("Consumer", streamName="{S}", durableName="plain"),
        resource("Consumer", streamName="{S}", durableName="acked", ackPolicy="explicit"),
        resource("Stream", name="{S}"),
        resource("KeyValue", bucket="{S}"),
    )
    result = go("js apply", body)
    assert go.api("STREAM.INFO.{S}")["config"]["storage"] == "memory"
    assert go.api("STREAM.INFO.KV_{S}")["config"]["storage"] == "file"
    assert go.info("plain")["config"]["ack_policy"] == "none"
    assert go.info("acked")["config"]["ack_wait"] == 1
    memory, no_acks, no_wait, no_age = result.notes
    assert mentions(no_age, go.stream, "maxAge", "--control-loop")
    assert mentions(memory, go.stream, "memory")
    assert mentions(no_acks, "plain", "ackPolicy")
    assert mentions(no_wait, "acked", "1ns")
    assert actions(go("js apply --dry-run", body)) == ["unchanged"] * 4


def test_a_consumer_keeps_the_omitted_fields_that_nack_keeps(go: Bench) -> None:
    subject = f"{go.stream.lower()}.eu"
    fields = {"filterSubject": subject, "maxDeliver": 3, "sampleFreq": "50", "inactiveThreshold": "1h"}
    go("js apply", resources(stream(go.stream), consumer(description="old", **fields)))
    before = go.info("work")["config"]
    result = go("js apply", resources(consumer()))
    assert go.info("work")["config"] == {key: value for key, value in before.items() if key != "description"}
    assert mentions(result.notes[0], *fields)
    go("js apply", resources(consumer(filterSubjects=[subject, f"{subject}2"], maxDeliver=-1)))
    after = go.info("work")["config"]
    assert (after.get("filter_subject"), len(after["filter_subjects"]), after["max_deliver"]) == (None, 2, -1)


def test_a_filter_called_none_is_not_omitted(go: Bench) -> None:
    subjects = [f"{go.stream.lower()}.>", "none"]
    go("js apply", resources(stream(go.stream, subjects=subjects), consumer(filterSubject=subjects[0])))
    go("js apply", resources(consumer(filterSubject="none")))
    assert go.info("work")["config"]["filter_subject"] == "none"


def test_applying_again_sends_no_change(go: Bench) -> None:
    assert set(actions(go("js apply", EVERY_FIELD))) == {"created"}
    again = go("js apply --trace", EVERY_FIELD)
    assert set(actions(again)) == {"unchanged"}
    assert not [line for line in again.wire if ".CREATE." in line or ".UPDATE." in line]
    config = go.api("STREAM.INFO.FULL")["config"]
    assert (config["max_age"], config["allow_rollup_hdrs"]) == (168 * 3600 * 10**9 + 1, True)


def test_dry_run_shows_the_changes_that_apply_makes(go: Bench) -> None:
    go("js apply", resources(stream(maxMsgs=5), consumer()))
    body = resources(stream(maxAge="1m"), consumer(maxDeliver=3, pauseUntil="2090-01-01T00:00:00Z"))
    before, planned = stored(go), go("js apply --dry-run", body)
    assert (stored(go), planned.exit_status) == (before, 1)
    assert planned[0]["changes"]["max_msgs"] == [5, -1]
    assert go("js apply", body).json() == planned.json()
    assert go.info("work")["paused"]
    assert go("js apply --dry-run", body).exit_status == 0


def test_prevent_update_keeps_the_existing_stream(go: Bench) -> None:
    go.make()
    before = stored(go)
    assert actions(go("js apply", resources(stream(storage="memory", preventUpdate=True)))) == ["skipped"]
    assert stored(go) == before


@pytest.mark.parametrize(
    ("change", "facts"),
    [
        (stream(maxMsgs=1), ["2", "max_msgs"]),
        (stream(maxBytes=50), ["50 B"]),
        (stream(maxMsgsPerSubject=2), ["max_msgs_per_subject"]),
        (stream(firstSequence=2), ["firstSequence"]),
        (stream(consumerLimits={"maxAckPending": 5}), ["work", "consumerLimits"]),
        (stream(storage=None), ["storage", "memory"]),
        (consumer(ackPolicy=None), ["ack_policy", "none"]),
        (consumer(deliverSubject="out"), ["deliver_subject"]),
        (consumer(streamName="MISSING"), ["MISSING"]),
        (stream("OTHER", subjects=["{s}.a"]), ["OTHER"]),
        (stream("OTHER", replicas=3), ["3"]),
        (stream("OTHER", maxBytes=2**60), ["OTHER"]),  # only the server can refuse this one
        (stream("OTHER", maxAge="7d"), ["maxAge", "168h"]),
        (stream("OTHER", num_replicas=1), ["replicas"]),
        (stream("OTHER", maxBytes="1Gi"), ["maxBytes"]),
        (stream("OTHER", maxAge=30), ["maxAge", "30s"]),
        (stream("OTHER", placement=7), ["placement", "tags"]),
        (stream("{S}X"), ["Stream"]),
        (resource("Streams", name="A"), ["Stream"]),
        (resource("KeyValue", history=2), ["bucket"]),
        ({**stream("OTHER"), "apiVersion": "jetstream.nats.io/v1beta1"}, ["v1beta2"]),
    ],
)
def test_one_impossible_resource_changes_nothing(go: Bench, change: dict[str, Any], facts: list[str]) -> None:
    go("js apply", resources(stream(), consumer()))
    go.fill_with(3)
    before = stored(go)
    error = refusal("js apply", go.fill(resources(stream("{S}X", subjects=["x{s}"]), change)))
    assert mentions(error, *facts)
    assert stored(go) == before


def test_bucket_history_and_interest_filters_keep_their_messages(go: Bench) -> None:
    go(
        "js apply",
        resources(stream(retention="interest"), consumer(), resource("KeyValue", bucket="{S}", history=3)),
    )
    go.fill_with(1)
    go("kv put {S} key 1")
    go("kv put {S} key 2")
    before = stored(go)
    body = resources(consumer(filterSubject="{s}.b"), resource("KeyValue", bucket="{S}"))
    refused("js apply", CommandError, "KeyValue", "Consumer", body=go.fill(body))
    assert stored(go) == before


INTEREST = stream(retention="interest")
NARROW = {"filterSubject": "{s}.b"}
COPY = resource("Stream", name="{S}X", sources=[{"name": "{S}"}])


def count_messages(go: Bench, name: str = "{S}") -> int:
    return go.api(f"STREAM.INFO.{name}")["state"]["messages"]


def create_and_fill(go: Bench, documents: list[Any]) -> None:
    go("js apply", resources(*documents))
    go("pub {s}.a x -J --count 3")


@pytest.mark.parametrize(
    ("existing", "change"),
    [
        ([stream()], [stream(maxAge="1s")]),
        ([stream()], [INTEREST]),
        ([INTEREST, consumer()], [consumer(inactiveThreshold="50ms")]),
        ([INTEREST, consumer(), consumer("b")], [consumer(**NARROW), consumer("b", **NARROW)]),
        ([INTEREST, consumer(), consumer("b", **NARROW)], [consumer(**NARROW), consumer("b")]),
        ([stream(), consumer()], [INTEREST, consumer(**NARROW)]),
        ([stream(retention="workqueue")], [COPY]),
    ],
)
def test_a_loss_is_shown_and_needs_force(go: Bench, existing: list[Any], change: list[Any]) -> None:
    create_and_fill(go, existing)
    before, body = stored(go), go.fill(resources(*change))
    assert any("losses" in record for record in go("js apply --dry-run", body).json())
    refused("js apply", CommandError, "--force", body=body)
    assert stored(go) == before
    go("js apply --force", body)
    wait_until(lambda: count_messages(go) == 0)


@pytest.mark.parametrize(
    ("existing", "change"),
    [
        ([stream()], [stream(maxMsgs=3, maxAge="1h", maxMsgsPerSubject=3, allowMsgTtl=True), COPY]),
        ([stream()], [stream(maxMsgs=1, discard="new")]),
        ([stream(), consumer()], [INTEREST]),
        ([INTEREST, consumer()], [consumer(filterSubject="{s}.a")]),
        ([INTEREST, consumer()], [stream(), consumer(**NARROW)]),
        ([INTEREST, consumer(), consumer("b")], [consumer(**NARROW)]),
        ([INTEREST, consumer(inactiveThreshold="1h")], [consumer(inactiveThreshold="2h")]),
    ],
)
def test_a_harmless_change_needs_no_force(go: Bench, existing: list[Any], change: list[Any]) -> None:
    create_and_fill(go, existing)
    assert "updated" in actions(go("js apply", resources(*change)))
    assert count_messages(go) == 3


def test_edit_commands_refuse_certain_losses_and_warn_of_possible_ones(go: Bench) -> None:
    create_and_fill(go, [stream(allowMsgTtl=True), consumer(), COPY])
    wait_until(lambda: count_messages(go, "{S}X"))
    assert mentions(go("stream edit {S}X --allow-msg-ttl").notes[0], "Nats-TTL")
    go("stream rm {S}X -f")
    go("consumer next {S} work")
    refused(go.fill("stream edit {S} --retention interest"), CommandError, "interest")
    assert go("stream edit {S} --retention interest --dry-run").notes
    go("stream edit {S} --retention interest -f")
    refused("js apply", CommandError, "interest", body=go.fill(resources(COPY)))
    limits = "consumer_limits: {inactive_threshold: 2h}"
    assert mentions(go("stream edit {S}", limits).notes[0], "work", "inactive_threshold")
    assert mentions(go("consumer edit {S} work --inactive-threshold 1h").notes[0], "work", "1h")
    assert mentions(go("consumer edit {S} work --filter {s}.b --dry-run").notes[-1], "work", "interest")
    refused(go.fill("consumer edit {S} work --filter {s}.b"), CommandError, "work", "-f")
    go("consumer edit {S} work --filter {s}.b -f")


@pytest.mark.parametrize(
    "command", ["add {S}Y --mirror {S}", "edit {S}X --source {S}", "copy {S}X {S}Y --subjects y --source {S}"]
)
def test_stream_commands_note_that_a_copy_empties_a_work_queue(go: Bench, command: str) -> None:
    create_and_fill(go, [stream(retention="workqueue"), stream("{S}X", subjects=["x{s}"])])
    (note,) = go(f"stream {command}").notes
    assert mentions(note, go.stream, "workqueue")
    wait_until(lambda: count_messages(go) == 0)
    assert not go("stream edit {S}X --description changed").notes


@pytest.mark.slow
def test_origin_in_another_domain_is_checked_for_losses(tmp_path: Path) -> None:
    def copy_from(domain):
        source = {"name": "JOBS", "externalApiPrefix": f"$JS.{domain}.API"}
        return resources(resource("Stream", name=domain, storage="file", maxAge="0s", sources=[source]))

    (tmp_path / "hub.conf").write_text("jetstream {domain: hub}, leafnodes {port: 7422}")
    (tmp_path / "shop.conf").write_text(
        'jetstream {domain: shop}, leafnodes {remotes: [{url: "nats://hub:7422"}]}'
    )
    with Lab.start(files=sorted(tmp_path.glob("*.conf"))) as lab:
        lab.run("stream add JOBS --subjects jobs --retention work --js-domain shop")
        lab.run("pub jobs x -J --on shop")
        with pytest.raises(CommandError, match="JOBS"):
            lab.run("js apply", copy_from("shop"))
        (note,) = lab.run("js apply", copy_from("unreachable")).notes
        assert mentions(note, "JOBS")
        lab.run("js apply --force", copy_from("shop"))
        wait_until(lambda: lab.run("stream info JOBS --js-domain shop").state.messages == 0)


def test_edit_is_not_refused_if_another_consumer_may_keep_the_messages(go: Bench) -> None:
    create_and_fill(go, [INTEREST, consumer()])
    go("consumer add {S} late --deliver new")
    go("pub {s}.b x -J")
    go("consumer edit {S} work --filter {s}.a")
    assert count_messages(go) == 4


def test_interest_retention_only_warns_of_messages_that_no_filter_matches(go: Bench) -> None:
    create_and_fill(go, [stream()])
    refused(go.fill("stream edit {S} --retention interest"), CommandError, "interest")
    go("consumer add {S} work --filter {s}.b")
    assert mentions(go("stream edit {S} --retention interest").notes[0], "interest")


@pytest.mark.slow
def test_edit_needs_no_permission_to_predict_losses(go: Bench, tmp_path: Path) -> None:
    conf = 'authorization {users: [{user: a, password: b, permissions: {publish: {deny: "*.*.*.LIST.>"}}}]}'
    with Standalone(tmp_path, f'jetstream {{store_dir: "{tmp_path}"}}\n{conf}') as server:
        login = f"-s {server.address} --user a --password b"
        go(f"stream add A --subjects a --retention interest {login}")
        go(f"consumer add A work {login}")
        assert go(f"consumer edit A work --filter a --timeout 1.5s {login}").notes


def test_force_for_sealing_accepts_no_loss(go: Bench) -> None:
    create_and_fill(go, [stream(), stream("{S}X", subjects=["x{s}"])])
    body = resources(stream(maxMsgs=1), stream("{S}X", subjects=["x{s}"], sealed=True))
    refused("js apply --force", CommandError, "max_msgs", body=go.fill(body))
    assert count_messages(go) == 3


def test_first_sequence_is_never_raised(go: Bench) -> None:
    """The server accepts that update, and empties the stream when it restarts."""
    go.make()
    refused("js apply", CommandError, "firstSequence", body=go.fill(resources(stream(firstSequence=9))))
    go.fill_with(1)
    refused(go.fill("stream edit {S}"), CommandError, "first_seq", body="first_seq: 9")


def test_consumer_limits_can_be_lowered_together_with_their_consumers(go: Bench) -> None:
    for limit in (50, 5):
        go("js apply", resources(stream(consumerLimits={"maxAckPending": limit}), consumer()))
        assert go.info("work")["config"]["max_ack_pending"] == limit


def test_a_bucket_republishes_the_whole_subject_by_default(go: Bench) -> None:
    go("js apply", resources(resource("KeyValue", bucket="{S}", republish={"destination": "new{s}.>"})))
    assert go.api("STREAM.INFO.KV_{S}")["config"]["republish"]["src"] == ">"


@pytest.mark.slow
def test_placement_and_replicas_cannot_change_together() -> None:
    with Lab.start(2) as lab:
        lab.run("js apply", resources(stream("A")))
        with pytest.raises(CommandError, match="placement"):
            lab.run("js apply --dry-run", resources(stream("A", replicas=2, placement={"cluster": "C1"})))
        lab.run("js apply", resources(stream("A", replicas=2)))
        wait_until(lambda: [peer.current for peer in lab.run("js stream info A").cluster.replicas] == [True])


def test_a_late_refusal_removes_only_new_streams_that_are_empty(go: Bench) -> None:
    go.make()
    go("js apply", resources(stream("OLD", subjects=["old.a", "old.b"])))
    subjects = ["$JS.EVENT.ADVISORY.STREAM.CREATED.>"]  # it stores an advisory when the next is created
    body = resources(
        stream("FILLED", subjects=subjects),
        stream("EMPTY"),
        stream("OLD", subjects=["old.a"]),
        stream(maxBytes=2**60),
    )
    assert mentions(refusal("js apply", go.fill(body)), "FILLED", "OLD")
    assert set(go.api("STREAM.NAMES")["streams"]) == {go.stream, "FILLED", "OLD"}


def test_an_update_keeps_what_the_resources_do_not_manage(go: Bench) -> None:
    go("js apply", resources(stream(denyDelete=True), consumer(pauseUntil="2090-01-01T00:00:00Z")))
    go("kv add {S} --metadata team:shop")
    body = resources(consumer(), resource("KeyValue", bucket="{S}"))
    assert actions(go("js apply", body)) == ["unchanged"] * 2
    refused("js apply --dry-run", CommandError, "deny_delete", body=go.fill(resources(stream())))


@pytest.mark.slow
def test_dry_run_checks_the_limits_of_an_account_and_selects_a_domain() -> None:
    with Lab.start() as lab:
        lab.configure("jetstream { domain: hub }")
        lab.run("natslab account add SHOP --js-disk 1MB")
        lab.run("natslab user add ann --account SHOP")
        body = resources(*(stream(name, maxBytes=700_000, jsDomain=name) for name in ("hub", "edge")))
        assert actions(lab.run("js apply --dry-run --user ann --js-domain hub", body)) == [
            "created",
            "ignored",
        ]
        with pytest.raises(CommandError, match="1,400,000"):
            lab.run("js apply --dry-run --user ann", body.replace("jsDomain", "description"))


@pytest.mark.slow
def test_dry_run_checks_the_accounts_limit_on_pending_acks(tmp_path):
    account = "A {users: [{user: a, password: b}], jetstream {max_ack_pending: 70}}"
    with Standalone(tmp_path, f'jetstream {{store_dir: "{tmp_path}"}}\naccounts {{{account}}}') as server:
        line = f"js apply -s a:b@{server.address}"
        fits, exceeds = (resources(stream("S"), consumer(streamName="S", maxAckPending=n)) for n in (70, 71))
        refused(f"{line} --dry-run", CommandError, "70", "maxAckPending", body=exceeds)
        assert actions(run(f"{line} --force", fits)) == ["created"] * 2


def test_sealing_needs_force(go: Bench) -> None:
    go.make()
    body = go.fill(resources(stream(sealed=True)))
    refused("js apply", CommandError, "--force", body=body)
    assert actions(go("js apply --force", body)) + actions(go("js apply", body)) == ["updated", "unchanged"]


@pytest.mark.parametrize(
    "invalid",
    [
        [stream(maxAge="1m", duplicateWindow="2m")],
        [stream(denyPurge=True, allowRollup=True)],
        [stream(discardPerSubject=True)],
        [stream(allowMsgCounter=True, discard="new")],
        [stream(persistMode="async", storage="memory")],
        [stream(mirror={"name": "A"})],
        [stream(mirrorDirect=True)],
        [stream(sources=[{"name": "{S}X"}]), stream("{S}X", subjects=["x{s}"], sources=[{"name": "{S}"}])],
        [stream(sources=[{"name": "A", "externalApiPrefix": "$JS.API"}])],
        [stream(republish={"destination": "again"})],
        [stream(subjectTransform={"source": "{s}.*", "dest": "a.*"})],
        [stream(subjects=["{s}.*", "{s}.a"])],
        [stream(republish={"destination": "{s}.>"})],
        [stream(), consumer(backoff=["1s", "2s"], maxDeliver=1)],
        [stream(), consumer(filterSubjects=["{s}.*", "{s}.a"])],
        [stream(), consumer(heartbeatInterval="1s")],
        [stream(), consumer(deliverSubject="{s}.out")],
        [stream(), consumer(deliverSubject="out", ackPolicy=None, maxAckPending=5)],
        [stream(), consumer(deliverPolicy="lastPerSubject")],
        [stream(), consumer(priorityPolicy="overflow")],
        [stream(consumerLimits={"maxAckPending": 5}), consumer(maxAckPending=6)],
        [stream(retention="workqueue"), consumer(ackPolicy="all")],
        [stream(retention="workqueue"), consumer("a"), consumer("b")],
        [stream(maxConsumers=1), consumer("a"), consumer("b")],
    ],
)
def test_dry_run_refuses_what_the_server_refuses(
    go: Bench, invalid: list[dict[str, Any]], monkeypatch: pytest.MonkeyPatch
) -> None:
    body = go.fill(resources(*invalid))
    refused("js apply --dry-run", CommandError, go.stream, body=body)
    monkeypatch.setattr(server_rules, "_refuse_first", lambda rules: None)
    assert re.search(r"\b10\d{3}\b", refusal("js apply", body).what)  # the server's error code


def test_a_subject_can_move_to_a_new_stream(go: Bench) -> None:
    go.make()
    body = resources(stream("{S}X", subjects=["{s}.a"]), stream(subjects=["{s}.b"]))
    assert actions(go("js apply", body)) == ["updated", "created"]


def test_lists_folders_and_other_kinds(go: Bench, tmp_path: Path) -> None:
    items = [stream(creds=str(tmp_path / "absent.creds")), {"apiVersion": "v1", "kind": "Secret"}]
    listing = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    (tmp_path / "b.json").write_text(go.fill(listing), encoding="utf-16")
    text = go.fill(resources(resource("Account", name="shop"), consumer())) + "---\n"
    (tmp_path / "a.yaml").write_text(text, encoding="utf-8-sig", newline="\r\n")
    assert actions(go(f"js apply {tmp_path}")) == ["created", "created", "ignored", "ignored"]
    refused(f"stream add --config {tmp_path / 'a.yaml'}", CommandError, "2", "apply")


def test_resources_of_two_accounts_are_not_merged(go: Bench) -> None:
    body = go.fill(resources(stream(account="shop"), stream("BANK", account="bank")))
    refused("js apply", CommandError, "shop", "bank", "--account", body=body)
    assert actions(go("js apply --account shop", body)) == ["created", "ignored"]
    assert not go("js apply --account shop", body).notes


@pytest.mark.slow
def test_terminal_reads_a_pipe(go: Bench) -> None:
    command = [sys.executable, "-m", "natslab", "nats", "apply", "/dev/stdin", "--json", "-s", go.lab.url]
    done = subprocess.run(
        command, input=go.fill(resources(stream())), capture_output=True, text=True, check=True
    )
    assert actions(yaml.safe_load(done.stdout)) == ["created"]


@pytest.mark.slow
def test_attached_system_is_changed_only_with_force(tmp_path: Path) -> None:
    body = resources(stream("AUDIT"))
    with ExternalNats(tmp_path) as shop, shop.attach("app"):
        refused("js apply", CommandError, "--force", body=body)
        refused("js apply -f", CommandError, "-f", body=body)  # kubectl's flag for a file confirms nothing
        assert actions(run("js apply --dry-run", body)) == ["created"]
        assert actions(run("js apply --force", body)) == ["created"]
        run("pub audit.a x -J --count 2 -f")
        refused("js apply --force", CommandError, "max_msgs", body=resources(stream("AUDIT", maxMsgs=1)))
        body = resources(stream("KEPT"), stream("HUGE", maxBytes=2**60))
        refused("js apply --force", CommandError, "KEPT", "HUGE", body=body)
        assert actions(run("js apply --dry-run", resources(stream("KEPT")))) == ["unchanged"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limit", "fits", "exceeds", "fact"),
    [
        ("max_bytes_required: true", [stream("S", maxBytes=9000)], [stream("S")], "maxBytes"),
        ("disk_max_stream_bytes: 9000", [stream("S", maxBytes=9000)], [stream("S", maxBytes=9001)], "9,000"),
        ("max_streams: 1", [stream("S")], [stream("S"), stream("T")], "2"),
    ],
)
def test_dry_run_checks_the_accounts_limits_on_streams(tmp_path, limit, fits, exceeds, fact):
    account = f"A {{users: [{{user: a, password: b}}], jetstream {{{limit}}}}}"
    with Standalone(tmp_path, f'jetstream {{store_dir: "{tmp_path}"}}\naccounts {{{account}}}') as server:
        line = f"js apply -s a:b@{server.address}"
        refused(f"{line} --dry-run", CommandError, fact, body=resources(*exceeds))
        assert actions(run(f"{line} --force", resources(*fits))) == ["created"]


def test_dry_run_refuses_swapped_subjects_and_a_new_sealed_stream(go):
    go("js apply", resources(stream("A"), stream("B")))
    swapped = resources(stream("A", subjects=["b.>"]), stream("B", subjects=["a.>"]))
    refused("js apply --dry-run", CommandError, "A", "subjects", body=swapped)
    refused("js apply --dry-run", CommandError, "C", "sealed", body=resources(stream("C", sealed=True)))


def test_selectors_that_have_no_effect_are_reported(go):
    refused("js apply --account bank", CommandError, "--account", body=resources(stream("A", account="shop")))
    assert mentions(go("js apply --dry-run", resources(stream(jsDomain="hub"))).notes[-1], "--js-domain")


def test_update_keeps_headers_only_and_consumers_within_the_new_limits(go):
    go("stream add {S} --subjects {s}.>", 'republish: {src: ">", dest: "again.>", headers_only: true}')
    go("js apply", resources(consumer(maxAckPending=3)))
    republish = {"source": ">", "destination": "again.>"}
    go("js apply", resources(stream(republish=republish, consumerLimits={"maxAckPending": 5})))
    config = go.api("STREAM.INFO.{S}")["config"]
    assert config["republish"]["headers_only"] and config["consumer_limits"]["max_ack_pending"] == 5


def test_existing_source_is_not_checked_for_losses_again(go):
    sources = [{"name": "FAR", "externalApiPrefix": "$JS.far.API"}]
    first, second = (go("js apply", resources(stream(sources=sources, description=text))) for text in "ab")
    assert "FAR" in str(first.notes) and "FAR" not in str(second.notes)


@pytest.mark.parametrize(
    ("origin", "spec", "missing"),
    [
        ({}, {"maxAge": "30s"}, {"duplicateWindow": "30s"}),
        ({}, {"subjectDeleteMarkerTtl": "2s"}, {"allowMsgTtl": True, "allowRollup": True}),
        (
            {},
            {"republish": {"destination": "again.>"}},
            {"republish": {"source": ">", "destination": "again.>"}},
        ),
        ({"allowDirect": True}, {"subjects": [], "mirror": {"name": "{S}"}}, {"mirrorDirect": True}),
        ({}, {"durableName": "c", "backoff": ["1s", "5s"]}, {"ackWait": "1s"}),
        (
            {"consumerLimits": {"maxAckPending": 50, "inactiveThreshold": "1h"}},
            {"durableName": "c"},
            {"maxAckPending": 50, "inactiveThreshold": "1h"},
        ),
    ],
)
def test_warning_names_the_fields_that_pedantic_mode_needs(
    go: Bench, origin: dict[str, Any], spec: dict[str, Any], missing: dict[str, Any]
) -> None:
    """NACK's control loop uses that mode, so the server shows whether the warning is right."""
    go("js apply", resources(stream(**origin)))

    def describe(fields: dict[str, Any]) -> str:
        if "durableName" in spec:
            return resources(consumer(**fields))
        return resources(stream("{S}X", **{"subjects": ["{s}x.>"], "maxAge": "0s", **fields}))

    def find_warnings(fields: dict[str, Any]) -> list[str]:
        return [note for note in go("js apply --dry-run", describe(fields)).notes if "--control-loop" in note]

    def create(fields: dict[str, Any]) -> None:
        [parsed], _ = parse_resources([("mine.yaml", go.fill(describe(fields)))])
        if parsed.kind == "Consumer":
            go.api(
                "CONSUMER.CREATE.{S}.c", {"stream_name": go.stream, "config": parsed.config, "pedantic": True}
            )
        else:
            go.api("STREAM.CREATE.{S}X", {**parsed.config, "pedantic": True})

    (warning,) = find_warnings(spec)
    assert all(name in warning for name in missing)
    with pytest.raises(JetStreamError):
        create(spec)
    assert not find_warnings(spec | missing)
    create(spec | missing)
