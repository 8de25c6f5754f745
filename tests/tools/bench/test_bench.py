"""`nats bench`: small runs, checked against the messages that were received or stored."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

import nkeys
import pytest

from natslab.commands.bench import picture, storing
from natslab.commands.bench.running import BenchJob
from natslab.drawing.scene import walk
from natslab.drawing.svg import unknown_classes
from natslab.errors import Cancelled, ClientError, CommandError, NatslabError, Timeout
from natslab.runtime.lab import Lab
from natslab.servers.process import binary
from natslab.tape.event import Store
from natslab.tools.bench.meter import WINDOW, Meter
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import Bench, refusal
from tests.kit.streams import go as run
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions, stable

Waiting = Callable[..., float]


def workers() -> list[int]:
    """Return the pids of the running benchmark workers that this process started."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes().split(b"\0")
            parent = int(path.with_name("stat").read_bytes().rpartition(b")")[2].split()[1])
        except OSError:  # the process has ended meanwhile
            continue
        if b"bench import worker" in b" ".join(words) and parent == os.getpid():
            found.append(int(path.parent.name))
    return found


@pytest.mark.slow
def test_bench_pub_and_sub_count_all_messages(lab: Lab, go: Bench, wait_for: Waiting, snapshot) -> None:
    subscriber = go("bench sub {s}.one --msgs 3000 --clients 2")
    published = go("bench pub {s}.one --msgs 3001 --clients 2 --size 16")
    assert published.count == published.facts["counted"] == 3001
    assert published.bytes == 3001 * 16
    assert published.receivers == [subscriber]
    assert subscriber.ended
    assert subscriber.result.count == 6000
    assert subscriber.result.bytes == 6000 * 16
    first, second, *_ = repr(published).splitlines()
    assert mentions(first, "3,001", "16 B", "2 clients", "n1")
    assert stable(first) == snapshot
    assert second.startswith("measured: ")
    wait_for(lambda: not workers())


@pytest.mark.slow
def test_bench_pub_sends_payload_headers_and_subjects(go: Bench, tmp_path: Path) -> None:
    payload = tmp_path / "payload"
    payload.write_bytes(b"one\r\nMSG x 1 3\r\n")
    heard = go("sub {s}.> --count 4")
    measured = go("bench sub {s} --multisubject --msgs 4")
    go(f"bench pub {{s}} --msgs 4 --clients 2 --multisubject --payload {payload} -H Region:eu")
    heard.wait()
    assert sorted(m.subject.rpartition(".")[2] for m in heard.messages) == [f"{n:06d}" for n in range(4)]
    assert {m.data for m in heard.messages} == {payload.read_bytes()}
    assert {m.headers["Region"] for m in heard.messages} == {"eu"}
    measured.wait()
    assert measured.result.bytes == 4 * len(payload.read_bytes())


@pytest.mark.slow
def test_bench_sub_counts_messages_of_varying_size(go: Bench) -> None:
    measured = go("bench sub {s}.two --msgs 5000")
    go("pub {s}.two 'n{{Count}}' --count 2500")
    go("pub {s}.two same --count 2501")  # one too many
    measured.wait(TIMEOUT)
    assert measured.result.count == 5000
    assert measured.result.bytes == sum(len(f"n{i}") for i in range(1, 2501)) + 2500 * 4


@pytest.mark.slow
def test_bench_pub_is_paced_by_throughput_and_duration(go: Bench) -> None:
    said = go("bench pub {s}.three --throughput 2000 --duration 250ms --clients 2")
    assert said.count == 500
    assert 0.2 < said.seconds < TIMEOUT
    assert json.loads(repr(go("bench pub {s}.three --msgs 3 --sleep 1ms --json")))["messages"] == 3


@pytest.mark.slow
def test_bench_sub_reports_missing_messages(go: Bench, wait_for: Waiting, snapshot) -> None:
    short = go("bench sub {s}.four --msgs 10 --timeout 900ms")
    with pytest.raises(Timeout):
        short.wait(0.05)
    go("bench pub {s}.four --msgs 7")
    short.wait(TIMEOUT)
    assert (short.result.count, short.limit) == (7, 10)
    idle = go("bench sub {s}.five")
    idle.stop()
    assert idle.result is None and mentions(repr(idle), 0, "100,000")
    assert [stable(text) for text in (short.result.did, short.why, repr(idle))] == snapshot
    wait_for(lambda: not workers())


@pytest.mark.slow
def test_killed_leader_process_fails_the_run(go: Bench, wait_for: Waiting, snapshot) -> None:
    going = go("bench sub {s}.six --clients 2")
    (leader,) = workers()
    os.kill(leader, signal.SIGKILL)
    wait_for(lambda: going.ended)
    assert going.broken and going.why == snapshot


def state(go: Bench) -> dict[str, int]:
    return go.api("STREAM.INFO.{S}")["state"]


def clients_of(leader: int) -> list[int]:
    """Return the pids of a leader process's children."""
    return [int(pid) for pid in Path(f"/proc/{leader}/task/{leader}/children").read_text().split()]


@pytest.mark.slow
def test_killed_client_process_fails_the_run(
    go: Bench, wait_for: Waiting, alive: Callable[[int], bool], snapshot
) -> None:
    going = go("bench sub {s}.seven --clients 3")
    (leader,) = workers()
    first, *others = clients_of(leader)
    os.kill(first, signal.SIGKILL)
    wait_for(lambda: going.ended)
    assert going.broken and going.why == snapshot
    wait_for(lambda: not any(map(alive, (leader, *others))))


@pytest.mark.slow
def test_an_interrupt_ends_every_process(go: Bench, wait_for: Waiting, alive: Callable[[int], bool]) -> None:
    seen: list[int] = []

    def interrupt() -> None:
        wait_for(workers)
        wait_for(lambda: len(clients_of(workers()[0])) == 2)
        seen.extend([*workers(), *clients_of(workers()[0])])
        os.kill(os.getpid(), signal.SIGINT)

    interrupting = threading.Thread(target=interrupt)
    interrupting.start()
    with pytest.raises(Cancelled):
        go("bench pub {s}.eight --sleep 100ms --msgs 10000 --clients 2")
    interrupting.join()
    assert len(seen) == 3
    wait_for(lambda: not any(map(alive, seen)))


@pytest.mark.slow
def test_workers_exit_when_the_kernel_is_killed(wait_for: Waiting, alive: Callable[[int], bool]) -> None:
    program = """
import natslab
from natslab.commands import parse
natslab.Lab.up()
going = parse("bench sub a --clients 2").run()
print(going._run._leader.pid, flush=True)
input()
"""
    kernel = subprocess.Popen(
        [sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    with kernel:
        assert kernel.stdout is not None
        leader = int(kernel.stdout.readline())
        there = [leader, *clients_of(leader)]
        assert all(map(alive, there))
        kernel.kill()
    wait_for(lambda: not any(map(alive, there)))


@pytest.mark.slow
@pytest.mark.parametrize("way", ["sync", "async", "atomic", "fast"])
def test_js_pub_stores_every_message(go: Bench, way: str, snapshot) -> None:
    batch = "" if way == "sync" else "--batch 70"
    line = f"bench js pub {way} {{s}} --stream {{S}} --msgs 301 {batch} --clients 2"
    said = go(f"{line} --create --storage memory")
    assert said.count == said.facts["stored"] == state(go)["messages"] == 301
    assert sum(said.meter.waits.values()) == (6 if way == "atomic" else 301)
    assert said.counts == {"sent": 301, "acked": 301, "stored": 301}
    assert stable(said.did) == snapshot
    assert go(f"{line} --purge --json").count == state(go)["messages"] == 301


@pytest.mark.slow
@pytest.mark.parametrize(
    ("msgs", "flags"),
    [(1, ""), (900, "--batch 7 --max-outstanding-acks 3 --dedup"), (50, "--batch 10 --throughput 1000")],
)
def test_fast_batch_is_fully_acked_and_stored(go: Bench, msgs: int, flags: str) -> None:
    said = go(f"bench js pub fast {{s}} --stream {{S}} --create --msgs {msgs} {flags}")
    assert said.counts == {"sent": msgs, "acked": msgs, "stored": msgs}


@pytest.mark.slow
@pytest.mark.parametrize("way", ["atomic", "fast"])
def test_batch_publish_reports_stream_errors(go: Bench, way: str) -> None:
    go("stream add {S} --subjects {s} --max-msgs 5 --discard new --defaults")
    line = go.fill(f"bench js pub {way} {{s}} --stream {{S}} --msgs 10")
    go(refusal(line).hint.partition("%js ")[2])
    assert "maximum messages exceeded" in refusal(line).what


@pytest.mark.slow
def test_duplicates_are_reported_as_not_stored(go: Bench, monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 10")
    monkeypatch.setattr(storing.secrets, "token_hex", lambda _: "same")
    line = "bench js pub async {s} --stream {S} --dedup --msgs 30"
    assert go(line).counts == {"sent": 30, "acked": 30, "stored": 30}
    again = go(line)
    assert again.counts == {"sent": 30, "acked": 30, "stored": 0}
    assert again.meter.again == 30
    assert stable(again.did) == snapshot


@pytest.mark.slow
def test_dedup_and_multisubject_flags(go: Bench) -> None:
    go("bench js pub async {s} --stream {S} --create --dedup --multisubject --multisubjectmax 10 --msgs 30")
    assert state(go)["num_subjects"] == 10
    [first] = go("js stream view {S} 1")
    assert first.headers["Nats-Msg-Id"].endswith("-0")


@pytest.mark.slow
@pytest.mark.parametrize(
    "line", ["fetch --batch 40", "consume --clients 2", "fetch --acks all", "consume --acks none"]
)
def test_readers_get_all_messages_and_clean_up(go: Bench, line: str, snapshot) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 200")
    for _ in range(2):
        said = go(f"bench js {line} --stream {{S}} --msgs 200")
        assert said.count == 200
    assert stable(said.did) == snapshot
    assert state(go)["consumer_count"] == 0


@pytest.mark.slow
def test_ordered_direct_and_double_ack_readers(go: Bench) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 200 --size 10")
    assert go("bench js ordered --stream {S} --msgs 200 --clients 2").count == 400
    assert go("bench js get sync --stream {S} --msgs 100").bytes == 1000
    assert go("bench js get batch --stream {S} --msgs 200 --batch 70").count == 200
    confirmed = go("bench js fetch --stream {S} --msgs 20 --doubleack")
    assert confirmed.count == 20 and confirmed.rate > 0
    less = go("bench js ordered --stream {S} --msgs 300 --timeout 1s")
    assert less.count == 200 and mentions(less.did, 200, 300)


@pytest.mark.slow
def test_fetch_uses_an_existing_consumer(go: Bench) -> None:
    go("bench js pub async {s} --stream {S} --create --msgs 50")
    go("js consumer add {S} W --pull --defaults")
    assert go("bench js fetch --stream {S} --consumer W --msgs 20").count == 20
    assert go.info("W")["num_pending"] == 30


@pytest.mark.slow
def test_replies_use_the_inbox_prefix(go: Bench) -> None:
    heard = go("sub 'mine.{s}.>' --count 5")
    go("bench js pub sync {s} --stream {S} --create --msgs 5 --inbox-prefix mine.{s}")
    assert heard.wait().count == 5


def test_bench_explain_output(go: Bench, snapshot) -> None:
    lines = ("bench pub a", "bench js pub async a", "bench kv put", "bench js get sync")
    assert {line: repr(go(f"{line} --explain")) for line in lines} == snapshot


@pytest.mark.slow
def test_kv_put_and_get_benchmarks(go: Bench) -> None:
    go("js kv add {S}")
    said = go("bench kv put --bucket {S} --msgs 30 --clients 2 --size 7")
    assert said.count == said.facts["stored"] == 30
    assert go("bench kv get --bucket {S} --msgs 30").bytes == 210
    refused(go.fill("bench kv get --bucket {S} --msgs 31"), ClientError, go.stream, "key called 30")
    assert go("bench kv put --msgs 5 --purge --randomize 3").count == 5
    go("js kv rm benchbucket -f")


@pytest.mark.slow
def test_service_serve_and_request_benchmarks(go: Bench) -> None:
    serving = go("bench service serve {s} --clients 2")
    assert go("bench service request {s} --msgs 50 --clients 3 --size 5").count == 50
    assert [one["name"] for one in go("service ls").json()] == ["nats-bench-service"] * 2
    serving.stop()
    refused(go.fill("bench service request {s} --msgs 1"), ClientError, "no responders")


@pytest.mark.slow
def test_csv_has_one_row_per_client(go: Bench, tmp_path: Path) -> None:
    file = tmp_path / "runs.csv"
    go(f"bench js pub sync {{s}} --stream {{S}} --create --msgs 7 --clients 2 --csv {file}")
    head, *rows = file.read_text().splitlines()
    assert head.startswith("#RunID,ClientID,MsgCount,")
    assert [row.split(",")[1:3] for row in rows] == [["0", "3"], ["1", "4"]]


@pytest.mark.slow
def test_result_chart_has_titles_and_legend(go: Bench, snapshot) -> None:
    said = go("bench js pub async {s} --stream {S} --create --msgs 100 --throughput 150")
    drawn = picture.draw_benchmark(said)
    assert not unknown_classes(drawn)
    titles = {mark.key: mark.runs[0][0] for mark in walk(drawn.marks) if mark.key.endswith("/title")}
    assert [key.split("/")[-2] for key in titles] == ["course", "answers"]
    assert mentions(said.loop, "Open loop", 150)
    assert [*titles.values(), said.loop] == snapshot
    assert [(one.word, one.count) for one in drawn.legend] == [("sent", 100), ("acked", 100), ("stored", 100)]
    assert "image/svg+xml" in said._repr_mimebundle_()
    short = picture.draw_benchmark(go("bench pub {s}.x --msgs 1"))
    assert not [mark for mark in walk(short.marks) if "answers/" in mark.key or "course/base" in mark.key]


def test_rate_series_drops_a_partial_first_window() -> None:
    meter = Meter()
    meter.began = 10 * WINDOW - WINDOW // 10
    for at in range(9, 30):
        meter.add(at * WINDOW + WINDOW // 2, 1 if at == 9 else 10, 0)
    meter.ended = 29 * WINDOW + WINDOW // 2
    rates, each = picture.rate_series(meter)
    assert each == 1
    assert len(rates) == 20  # the run barely overlaps the first window
    assert all(95 <= rate <= 205 for rate in rates)


def test_meter_latency_percentiles() -> None:
    meter = Meter()
    for ms in range(1, 1001):
        meter.add_latency(ms * 1_000_000)
    assert meter.percentile(0.5) == pytest.approx(500e6, rel=0.012)
    assert meter.percentile(0.99) == pytest.approx(990e6, rel=0.012)
    assert meter.percentile(1.0) == meter.longest == 1_000_000_000


@pytest.mark.slow
def test_nats_py_flag_adds_a_comparison_rate(go: Bench) -> None:
    said = go("bench js pub async {s} --stream {S} --create --msgs 600 --nats-py")
    assert said.beside["nats-py"] > 0
    assert said.facts["stored"] == 600
    assert mentions(repr(said), "nats-py")
    assert go("bench js fetch --stream {S} --msgs 600 --nats-py").beside["nats-py"] > 0


@pytest.mark.slow
def test_tape_counts_stored_messages_after_a_run(lab: Lab, go: Bench) -> None:
    before = lab.tape.head
    go("bench js pub async {s} --stream {S} --create --msgs 9000")
    lab.settle(10)
    stored = [e for e in lab.tape.between(before, lab.tape.head) if isinstance(e, Store)]
    assert sum(e.count for e in stored) == 9000
    assert len(stored) < 3000
    assert lab.view("stream", go.stream).state.streams[go.stream].messages == 9000


@pytest.mark.slow
def test_bad_input_is_refused(lab: Lab, snapshot) -> None:
    table = {
        "pub 'a b'": "",
        "pub a --msgs 0": "0 1",
        "pub a --clients 1000": "1000 250",
        "pub a --duration 1s": "--duration --throughput",
        "pub a --throughput 1 --duration 1ms": "0.001 --duration",
        "pub a --sleep 10s": "--msgs",
        "pub a --size 2MB --msgs 1": "1,048,576",
        "pub a --payload /no/such/file": "/no/such/file",
        "pub a --header x": "",
        "pub a --csv /no/such/folder/x --msgs 1": "/no/such/folder/x",
        "pub a --server nats://": "nats://",
        "pub a --user x --password wrong --msgs 1": "x",
        "pub a --nats-py --inbox-prefix mine": "--nats-py",
        "js ordered": "benchstream",
        "js pub async a": "benchstream --create",
        "js pub atomic a --persistasync": "--persistasync",
        "js fetch --stream a.b": "a.b",
        "js fetch --consumer a.b": "a.b",
        "js get sync": "benchstream",
        "kv get": "benchbucket",
        "kv put --bucket a.b": "a.b",
        "service request nobody": "responders",
        "js pub fast a": "benchstream --create",
        "oldjs push a": "oldjs",
    }
    assert all_refused(NatslabError, table, "bench {}") == snapshot
    address = lab.url.rpartition("@")[2]
    refused(f"bench pub a --socks-proxy {address}", CommandError, "--socks-proxy")
    refused(f"bench pub a --server ws://{address}", ClientError, "WebSocket")
    refused(f"bench pub a --server http://{address}", ClientError, "http://")


@pytest.mark.slow
def test_external_server_with_nkey_login(tmp_path: Path, wait_for: Waiting, snapshot) -> None:
    seed = bytes(nkeys.encode_seed(os.urandom(32), nkeys.PREFIX_BYTE_USER))
    (tmp_path / "user.nk").write_bytes(seed)
    user = nkeys.from_seed(seed).public_key.decode()
    users = f"authorization {{ users: [{{ nkey: {user} }}] }}"
    (tmp_path / "conf").write_text(f'listen: "127.0.0.1:-1"\nports_file_dir: "{tmp_path}"\n{users}')
    server = subprocess.Popen([binary.find(), "-c", tmp_path / "conf"], stderr=subprocess.DEVNULL)
    try:
        wait_for(lambda: any(path.stat().st_size for path in tmp_path.glob("*.ports")))
        url = json.loads(next(tmp_path.glob("*.ports")).read_text())["nats"][0]
        line = f"bench pub a --msgs 10 --server {url}"
        login = f"--nkey {tmp_path / 'user.nk'}"
        assert run(f"{line} {login}").facts["counted"] is None
        assert "authorization violation" in refused(line, ClientError).lower()
        assert refused(f"{line.replace('nats://', 'tls://')} {login}", ClientError, "TLS") == snapshot
    finally:
        server.terminate()
        server.wait()


@pytest.mark.slow
def test_unreachable_server_is_reported(lab: Lab, snapshot) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        assert refused(f"bench pub a --server {address}", ClientError, address) == snapshot


@pytest.mark.slow
def test_bench_pub_waits_for_the_servers_counter(go, monkeypatch):
    fetch, missing = BenchJob._fetch_server_count, iter([3])

    async def lagging(job, cids):
        return await fetch(job, cids) - next(missing, 0)

    monkeypatch.setattr(BenchJob, "_fetch_server_count", lagging)
    assert go("bench pub {s} --msgs 10").facts["counted"] == 10
