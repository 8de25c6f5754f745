"""Paced benchmarks against the broker's own timestamps, and benchmarks behind a domain or API prefix."""

from __future__ import annotations

import json

import pytest

from natslab.clients.direct_get import parse_time
from natslab.loop import run
from natslab.tools.bench.replies import ACK
from tests.kit.external_nats import PASSWORD, ExternalNats
from tests.kit.streams import Bench
from tests.kit.streams import go as run_line
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.alone

PUBLISHERS = ["sync", "async --batch 50", "atomic --batch 2", "fast --batch 10"]


def stored_seconds(go: Bench) -> float:
    state = go.api("STREAM.INFO.{S}")["state"]
    return (parse_time(state["last_ts"]) - parse_time(state["first_ts"])).total_seconds()


@pytest.mark.parametrize("way", PUBLISHERS)
@pytest.mark.parametrize("pace", ["--throughput 40", "--sleep 100ms", "--sleep 100ms --throughput 4000"])
def test_paced_rate_is_exact_and_latency_omits_pauses(go: Bench, way: str, pace: str) -> None:
    result = go(
        f"bench js pub {way} {{s}} --stream {{S}} --create --storage memory --msgs 32 --clients 4 {pace}"
    )
    assert result.counts == {"sent": 32, "acked": 32, "stored": 32}
    assert result.rate <= 40
    assert 0.4 < stored_seconds(go) <= result.seconds
    # Relative to the run, so that it holds on a busy machine: unread acks would wait for an eighth of it.
    assert 1000 < result.meter.percentile(0.5) < result.seconds * 1e9 / 10


def test_throughput_is_shared_between_clients(go: Bench) -> None:
    go.make()
    result = go("bench pub {s}.a --msgs 5 --clients 4 --throughput 10")
    assert result.rate <= 10
    assert stored_seconds(go) > 0.2


@pytest.mark.parametrize("way", ["fetch", "consume", "ordered", "get sync", "get batch --batch 1"])
def test_readers_that_pause_report_their_rate(go: Bench, way: str) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 5")
    result = go(f"bench js {way} --stream {{S}} --msgs 5 --sleep 100ms")
    assert result.count == 5
    assert 0 < result.rate <= 10
    assert result.meter.percentile(0.5) < result.seconds * 1e9 / 2


def test_a_reader_that_pauses_acks_each_message_at_once(go: Bench) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 20")
    go("js consumer add {S} W --pull --max-pending 1 --defaults")  # each delivery needs the previous ack
    assert go("bench js consume --stream {S} --consumer W --msgs 20 --sleep 1ms").count == 20
    assert go.info("W")["ack_floor"]["consumer_seq"] == 20


def test_paced_reader_counts_an_incomplete_batch(go: Bench) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 3")
    assert go("bench js fetch --stream {S} --msgs 5 --sleep 1ms --timeout 500ms").count == 3


def test_nats_py_comparison_is_marked_as_unpaced(go: Bench) -> None:
    (note,) = go("bench pub {s} --msgs 1 --throughput 10 --nats-py").notes
    assert mentions(note, "nats-py", "--throughput")


@pytest.mark.parametrize(("config", "held"), [({"retention": "interest"}, 0), ({"max_msgs": 7}, 7)])
def test_summary_reports_messages_the_stream_dropped(
    go: Bench, config: dict[str, object], held: int, snapshot
) -> None:
    go.make(**config)
    text = go("bench js pub async {s}.a --stream {S} --msgs 20").did
    assert go.api("STREAM.INFO.{S}")["state"]["messages"] == held
    assert mentions(text, 20, held) and stable(text) == snapshot


def test_kv_put_summary_accounts_for_replaced_values(go: Bench, snapshot) -> None:
    go("js kv add {S}")
    texts = [go(f"bench kv put --bucket {{S}} --msgs 10 {flags}").did for flags in ("", "", "--randomize 2")]
    assert texts[0] == texts[1] != texts[2]
    assert [text.replace(go.stream, "{S}") for text in texts[1:]] == snapshot


@pytest.fixture(scope="module")
def external(tmp_path_factory: pytest.TempPathFactory):
    """A server with a domain; the account GUEST reaches SHOP's JetStream only under the prefix `shop`."""
    server = ExternalNats(tmp_path_factory.mktemp("prefix"))
    conf = server.folder / "e1.conf"
    subjects = {"$JS.API.>": "shop.>", "$KV.>": "shop.$KV.>", "orders": "to.orders", "$JS.ACK.>": "$JS.ACK.>"}
    exports = [{"service": subject, "response_type": "stream"} for subject in subjects]
    imports = [
        {"service": {"account": "SHOP", "subject": theirs}, "to": own} for theirs, own in subjects.items()
    ]
    guest = json.dumps({"users": [{"user": "guest", "password": PASSWORD}], "imports": imports})
    text = conf.read_text().replace("jetstream {", "jetstream {domain: hub, ")
    conf.write_text(text.replace("SHOP {", f"GUEST {guest}\nSHOP {{exports: {json.dumps(exports)}\n"))
    with server:
        yield server


@pytest.mark.parametrize(
    ("user", "flag", "subject"),
    [("app", "--js-domain hub", "orders"), ("guest", "--js-api-prefix shop", "to.orders")],
)
def test_every_jetstream_benchmark_follows_the_prefix(
    external: ExternalNats, user: str, flag: str, subject: str
) -> None:
    run_line(f"bench js pub sync orders --create --purge --msgs 1 --server {external.url()}")
    lines = [f"js pub {way} {subject}" for way in ("sync --nats-py", "async", "atomic", "fast")]
    lines += ["kv put --nats-py", "kv get --nats-py", "js get sync", "js get batch"]
    lines += ["js fetch --nats-py --batch 20", "js consume", "js ordered"]
    for line in lines:
        assert run_line(f"bench {line} --msgs 20 {flag} --server {external.url(user)}").count == 20, line


def test_ack_with_a_domain_matches_the_fast_path(external: ExternalNats) -> None:
    async def publish() -> bytes:
        client = await external.connect("publisher")
        await client.jetstream().add_stream(name="QUICK", subjects=["quick"])
        return (await client.request("quick", b"", 10)).data

    ack = run(publish())
    assert json.loads(ack)["domain"] == "hub"
    assert ACK.fullmatch(ack)
