"""`nats bench`: flags, failures and the result chart."""

import contextlib
import csv
import json

import pytest

from natslab import frontend
from natslab.commands.bench import consuming, csv_file, picture
from natslab.drawing.scene import Text, walk
from natslab.errors import ClientError
from natslab.tape.event import Snap
from natslab.tools.bench import replies
from natslab.tools.bench.meter import WINDOW, Meter
from natslab.tools.bench.raw_client import BenchError, Message, RawClient, ReadTimeout
from tests.kit.external_nats import until
from tests.kit.refusals import all_refused, refused
from tests.kit.standalone import Standalone
from tests.kit.wording import mentions, stable


def fill(go, count):
    go.make(allow_direct=True)
    go.fill_with(count)


@pytest.mark.slow
def test_unsuitable_streams_are_refused(go, snapshot):
    go.make()
    texts = [refused(go.fill("bench js get sync --stream {S}"), ClientError, "--allow-direct")]
    go("stream edit {S} --allow-direct -f")
    table = {
        "get sync --msgs 1": "empty 1",
        "fetch --msgs 1 --timeout 1s": go.stream,
        "pub sync elsewhere": f"elsewhere {go.subject}.>",
    }
    texts += all_refused(ClientError, table, f"bench js {{}} --stream {go.stream}").values()
    go.fill_with(3)
    go("stream rmm {S} 2 -f")
    texts.append(
        refused(go.fill("bench js get sync --stream {S} --msgs 2"), ClientError, "sequence number 2")
    )
    assert texts == snapshot
    assert go("bench js get batch --stream {S} --msgs 2 --filter {s}.a").count == 2


@pytest.mark.slow
def test_a_batch_read_ends_with_the_last_matching_message(go):
    fill(go, 2)
    go.fill_with(3, "b")
    assert go("bench js get batch --stream {S} --msgs 5 --filter {s}.a").count == 2
    assert go("bench js fetch --stream {S} --msgs 3 --filter {s}.b --acks none").count == 3


@pytest.mark.slow
@pytest.mark.parametrize(("description", "kept"), [(consuming._DESCRIPTION, []), ("mine", ["nats-bench"])])
def test_only_a_consumer_left_by_an_earlier_run_is_replaced(go, description, kept):
    fill(go, 3)
    go(f"consumer add {go.stream} nats-bench --description '{description}'")
    go("consumer next {S} nats-bench --count 3")
    assert go("bench js fetch --stream {S} --msgs 3").count == 3
    assert go.api("CONSUMER.NAMES.{S}")["consumers"] == kept


def test_a_refused_benchmark_purges_nothing(go):
    fill(go, 3)
    refused(go.fill("bench js pub sync typo --stream {S} --purge"), ClientError, "typo")
    assert go("stream info {S}").state.messages == 3
    go("kv add {S}")
    go("kv put {S} tea 5")
    refused(go.fill("bench kv put --bucket {S} --purge --replicas 3"), ClientError, "replicas")
    assert go("kv get {S} tea").entry.value == b"5"


@pytest.mark.slow
def test_messages_without_an_ack_are_reported(go):
    fill(go, 5)
    go("consumer add {S} W --pull --defaults")
    go("consumer next {S} W --count 2 --no-ack")
    result = go("bench js consume --stream {S} --consumer W --msgs 3 --doubleack")
    assert go.info("W")["num_ack_pending"] == 2 and mentions(result.did, 3, 2)


@pytest.mark.slow
def test_messages_that_another_reader_took_are_reported(go, snapshot):
    go.make()
    go("consumer add {S} W --pull --ack none --defaults")
    other = go.later("consumer next {S} W --wait 60s")
    until(lambda: go.info("W")["num_waiting"] == 1)
    reading = go.later("bench js fetch --stream {S} --consumer W --msgs 1 --acks none --timeout 60s")
    until(lambda: go.info("W")["num_waiting"] == 2)
    go.fill_with(2)
    assert other.result().seqs == [1]
    assert stable(reading.result().did) == snapshot


@pytest.mark.slow
def test_deleting_the_consumer_fails_the_run(go):
    fill(go, 1)
    go("consumer add {S} W --pull --defaults")
    reading = go.later("bench js fetch --stream {S} --consumer W --msgs 5 --timeout 30s")
    until(lambda: go.info("W")["num_waiting"])
    go("consumer rm {S} W -f")
    with pytest.raises(ClientError, match="Consumer Deleted"):
        reading.result()


@pytest.mark.slow
def test_a_purge_keeps_the_buckets_other_settings(go):
    go("bench kv put --bucket {S} --purge --msgs 5")
    go("kv edit {S} --ttl 1h")
    go("bench kv put --bucket {S} --purge --msgs 2 --history 3")
    info = go.api("STREAM.INFO.KV_{S}")
    assert (info["state"]["messages"], info["config"]["max_msgs_per_subject"]) == (2, 3)
    assert not go("bench kv put --bucket {S} --purge --msgs 1").notes
    assert go("bench kv put --bucket {S} --purge --msgs 1 --storage memory").notes
    config = go.api("STREAM.INFO.KV_{S}")["config"]
    assert (config["storage"], config["max_age"]) == ("memory", 3600e9)


@pytest.mark.slow
def test_service_sleeps_and_serves_info_and_stats(go):
    serving = go("bench service serve {s} --sleep 50ms")
    result = go("bench service request {s} --msgs 3")
    assert result.meter.percentile(0.01) >= 50e6 and result.slower_than(0.04) == 3
    until(lambda: serving.count == 3)
    info, stats = (
        json.loads(go(f"request '$SRV.{kind}.nats-bench-service' ''").data) for kind in ("INFO", "STATS")
    )
    assert info["endpoints"][0]["subject"] == go.subject
    assert stats["endpoints"][0]["num_requests"] == 3


@pytest.mark.slow
def test_multisubjectrandomize_shuffles_subjects(go):
    flags = "--multisubject --multisubjectmax 3 --multisubjectrandomize"
    go(f"bench js pub async {{s}} --stream {{S}} --create --msgs 60 {flags}")
    subjects = [message.subject for message in go("sub --stream {S} --all --count 60 --wait 10s").messages]
    assert set(subjects) == {go.fill(f"{{s}}.{n}") for n in range(3)}
    assert subjects != subjects[:3] * 20


@pytest.mark.slow
def test_results_are_in_csv_json_and_on_the_tape(lab, go, tmp_path):
    head = lab.tape.head
    result = go(f"bench js pub sync {{s}} --stream {{S}} --create --msgs 20 --dedup --csv {tmp_path}/a.csv")
    (row,) = csv.DictReader((tmp_path / "a.csv").read_text().splitlines())
    least, median, most = (float(row[f"{name}LatencyMicroSecs"]) for name in ("Min", "P50", "Max"))
    assert 0 < least <= median <= most == pytest.approx(result.json()["answers"]["max"] * 1e6, abs=0.001)
    assert mentions(result.notes[0], "a.csv") and mentions(result.measured(), "99 %")
    (run,) = [
        e.data for e in lab.tape.between(head, lab.tape.head) if isinstance(e, Snap) and e.what == "bench"
    ]
    assert mentions(run, "--dedup", f"--stream {go.stream}") and sum(n for _, n in run["histogram"]) == 20


@pytest.mark.slow
def test_each_publish_mode_describes_its_ack_window(go, snapshot):
    kinds = ("sync", "async --batch 4", "atomic --batch 4", "fast --batch 4 --max-outstanding-acks 3")
    loops = [go(f"bench js pub {kind} {{s}} --stream {{S}} --create --msgs 8").loop for kind in kinds]
    assert mentions(loops[1], 4) and mentions(loops[2], 4) and mentions(loops[3], 12)
    assert loops == snapshot


@pytest.fixture
def progress(monkeypatch):
    """The texts with which commands report their progress."""
    texts = []
    monkeypatch.setattr(frontend.Progress, "update", lambda _, text: texts.append(text))
    return texts


@pytest.mark.slow
def test_progress_is_shown_unless_it_is_turned_off(go, progress):
    go("bench pub {s} --msgs 3 --no-progress")
    assert not progress
    go("bench pub {s} --msgs 3")
    assert mentions(progress[0], "100%", 3)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["pub sync", "pub async", "pub atomic", "pub fast", "fetch", "get batch"])
def test_every_kind_of_run_reports_progress(go, progress, kind):
    fill(go, 3)
    go("stream edit {S} --allow-batch --allow-fast -f")
    subject, batch = "{s}.a" if "pub" in kind else "", "" if kind == "pub sync" else "--batch 1"
    go(f"bench js {kind} {subject} {batch} --stream {{S}} --msgs 3 --sleep 110ms")
    assert any(mentions(text, "3 messages") for text in progress)


@pytest.mark.slow
def test_chart_of_fixed_measurements(go, snapshot):
    result = go("bench js pub sync {s} --stream {S} --create --msgs 1")

    def draw(seconds, waits):
        meter = result.meter = Meter()
        meter.began = 10 * WINDOW
        for tenth in range(round(seconds * 10)):
            meter.add((11 + tenth) * WINDOW - 1, 100 * (tenth % 3), 0)
        for wait in waits:
            meter.add_latency(wait)
        result.seconds, result.rate, result.where = meter.seconds, meter.rate, "here"
        scene = picture.draw_benchmark(result)
        marks = list(walk(scene.marks))
        texts = {mark.key: "".join(text for text, _ in mark.runs) for mark in marks if isinstance(mark, Text)}
        shapes = " ".join(mark.key for mark in marks if not isinstance(mark, Text))
        lines = [
            scene.sentence[0][0],
            f"height {scene.height:g}",
            shapes,
            *(f"{k}: {v}" for k, v in texts.items()),
        ]
        return stable("\n".join(lines))

    short = draw(0.2, [1_000_000] * 10)
    result.beside, result.notes = {"nats-py": 500.0}, ["one note"]
    long = draw(0.6, [10_000] * 60 + [1_000_000] * 35 + [100_000_000] * 5)
    assert "course/base" in long and "course/base" not in short and mentions(long, "nats-py", 500, "one note")
    assert [short, long] == snapshot


@pytest.mark.parametrize(
    ("headers", "data", "fact"),
    [
        (b"NATS/1.0 503\r\n\r\n", b"", "no responders"),
        (b"NATS/1.0\r\nNats-Service-Error: disk full\r\n\r\n", b"", "disk full"),
        (b"", b"ok", "stream"),
        (b"", b'{"stream": ""}', "stream"),
        (b"", b'{"error": {"description": "too big", "err_code": 10054}}', 10054),
        (b"", b'{"type": "gap", "seq": 7}', 7),
    ],
    ids=["503", "service error", "text", "no stream", "refusal", "gap"],
)
def test_non_ack_reply_ends_the_run(headers, data, fact, snapshot):
    with pytest.raises(BenchError) as caught:
        replies.parse_flow_ack(Message(b"inbox", b"", headers, data), Meter())
    assert mentions(caught.value.what, fact) and caught.value.what == snapshot


def test_a_client_without_messages_does_not_move_the_start_of_a_run():
    busy, total = Meter(), Meter()
    busy.began = 10**9
    busy.add(2 * 10**9, 5, 0)
    for meter in (busy, Meter()):
        total.merge(meter.to_dict())
    assert total.rate == 5


@pytest.mark.slow
def test_raw_client_handles_ping_timeout_and_close(tmp_path):
    with Standalone(tmp_path, 'trace: true\nping_interval: "100ms"\nping_max: 100') as server:
        client = RawClient("127.0.0.1", server.port, {}, 20)
        with contextlib.closing(client):
            until(lambda: client.poll(0.05) or "<<- [PONG]" in server.log, pause=0)
            client.set_timeout(0.01)
            with pytest.raises(ReadTimeout):
                client.read()
            client.set_timeout(20)
            client.send(b"NONSENSE\r\n")
            with pytest.raises(BenchError, match="Unknown Protocol Operation"):
                client.read()
            with pytest.raises(BenchError, match="closed"):
                client.read()


@pytest.mark.slow
def test_replies_that_do_not_fit_their_requests_end_the_run(go, snapshot):
    go.make(no_ack=True, allow_atomic=True, allow_batched=True)
    ack = """'{"stream":"S","seq":1}'"""
    go(f"reply {{s}}.a {ack} --queue first")
    table = {"atomic --batch 2": "1 2", "fast": "1 50"}
    texts = all_refused(ClientError, table, go.fill("bench js pub {} {s}.a --stream {S} --msgs 50"))
    go(f"reply {{s}}.a {ack} --queue second")
    table = {f"js pub {kind} --stream {go.stream}": "" for kind in ("sync", "async --batch 50")}
    twice = all_refused(ClientError, table, go.fill("bench {} {s}.a --msgs 2000 --throughput 200"))
    assert [*texts.values(), *twice.values()] == snapshot


@pytest.mark.slow
def test_messages_larger_than_one_read(go):
    receiving = go("bench sub {s} --msgs 4")
    go("bench pub {s} --msgs 4 --size 700KB")
    receiving.wait(20)
    assert (receiving.json()["messages"], receiving.json()["bytes"]) == (4, 4 * 700 * 1024)


@pytest.mark.slow
def test_service_request_with_nats_py_comparison(go):
    go("reply {s} ok")
    assert go("bench service request {s} --msgs 5 --nats-py").beside["nats-py"] > 0


def test_a_client_without_replies_has_zeros_in_the_csv_file(tmp_path):
    answered = Meter()
    answered.add_replies(1, [1000], 0)
    csv_file.write_csv(tmp_path / "a.csv", [answered, Meter()])
    rows = csv.DictReader((tmp_path / "a.csv").read_text().splitlines())
    assert [row["MaxLatencyMicroSecs"] for row in rows] == ["1.0", "0.0"]


@pytest.mark.slow
def test_a_reader_gives_up_when_nothing_arrives_for_its_timeout(go):
    fill(go, 1)
    reading = go.later("bench js consume --stream {S} --msgs 5 --timeout 500ms")
    assert reading.result(30).count == 1
