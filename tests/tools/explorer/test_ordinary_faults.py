"""Deployments, restarts, deleted consumers and late deliveries, and the stalls that they reveal."""

import pytest

from natslab.tools.explorer import services, stalls
from tests.kit.sample_programs import PULL, RECORD, labels
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow

AT_LEAST_ONCE = """
async def invariant(nc, folder):
    done = set((folder / "done").read_text().split())
    assert done == {"1", "2"}, f"done {sorted(done)}"
"""
NEWS = """
import asyncio
async def workload(nc, folder):
    for item in (b"1", b"2"):
        await nc.publish("news", item)
"""
LISTENER = f'async def handle(msg):\n    {RECORD}\nawait nc.subscribe("news", cb=handle)\n'
WORKER = f"{PULL}    {RECORD}\n    await msg.ack()".replace("TimeoutError", "Exception")
PULLS_BY_HAND = f"""
inbox = await nc.subscribe(nc.new_inbox())
while True:
    await nc.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.w", b"PULL", reply=inbox.subject)
    try:
        msg = await inbox.next_msg(WAIT)
    except TimeoutError:
        continue
    if msg.reply:
        {RECORD}
        await msg.ack()
"""
SHORT = 6  # seconds, for --timeout


@pytest.fixture(autouse=True)
def little_patience(monkeypatch):
    monkeypatch.setattr(stalls, "MIN_PATIENCE", 1.0)
    monkeypatch.setattr("natslab.tools.explorer.run.MIN_PATIENCE", 1.0)


@pytest.mark.parametrize("schedule", ["restart idle 1", "restart delivery jobs 1"])
def test_pull_that_is_lost_in_a_restart_is_a_stall(explore, schedule):
    program = PULLS_BY_HAND.replace("PULL", "1").replace("WAIT", "None")
    result = explore(program, AT_LEAST_ONCE, only=schedule, timeout=SHORT)
    assert result.exit_code == 1 and result.finding.stalled and mentions(result.finding.reason, "w"), (
        result.report()
    )
    assert "n1 is up" in labels(result)
    assert ("ack JOBS #1 (lost)" in labels(result)) == ("delivery" in schedule)


def test_lost_pull_that_expires_later_is_waited_for_and_reported(explore):
    program = PULLS_BY_HAND.replace('b"PULL"', """b'{"expires": 12000000000}'""").replace("WAIT", "12")
    result = explore(program, AT_LEAST_ONCE, only="restart idle 1", timeout=SHORT)
    result.check()
    assert mentions(result.notes, "restart idle 1", "recovered")


def test_worker_survives_a_restart_at_every_point(explore):
    result = explore(WORKER, AT_LEAST_ONCE, faults=["restart"], jobs=3, timeout=60)
    result.check()
    assert result.tried == {"restart": 3, "shutdown": 1, "lame-duck": 2}
    assert mentions(result.text(), "restart at 3 points", "nc")


def test_program_that_exits_on_a_disconnect_is_started_once_its_server_is_back(explore, monkeypatch):
    monkeypatch.setattr(services, "MAX_CRASHES", 0)
    watch = "async def leave():\n    os._exit(0)\nnc._disconnected_cb = leave"
    result = explore(watch + WORKER, AT_LEAST_ONCE, only="restart idle 1", pause=2)
    assert "2 s" in result.finding.fault
    result.check()
    assert labels(result).index("n1 is up") < labels(result).index("restarted")


def test_leader_fault_strikes_a_program_that_only_receives(explore):
    result = explore(LISTENER, f"SERVERS = 3{NEWS}", only="kill leader delivery news 2", timeout=60)
    result.check()
    assert "n1 killed" in labels(result)


def test_slow_worker_is_not_accused(explore):
    """After the fault it pauses for longer than the timeout, but it is slow without faults too."""
    slow = f"{WORKER}\n    await asyncio.sleep(9 if nc.stats['reconnects'] and msg.data == b'2' else 4)"
    explore(slow, AT_LEAST_ONCE, only="drop ack 1", timeout=SHORT).check()


def test_worker_that_never_acknowledges_a_redelivery_has_stalled(explore):
    skips = f"{PULL}    if msg.metadata.num_delivered == 1:\n        {RECORD}\n        await msg.ack()"
    result = explore(skips, "CONSUMER = {'ack_wait': 2}", only="drop ack 2", timeout=SHORT)
    assert result.finding.stalled and mentions(result.finding.reason, "redelivery"), result.report()


def test_worker_that_only_reports_progress_is_undecided(explore):
    hangs = "while nc.stats['reconnects']:\n        await msg.in_progress()\n        await asyncio.sleep(1.2)"
    more = "CONSUMER = {'ack_wait': 2}"
    result = explore(
        f"{PULL}    {hangs}\n    {RECORD}\n    await msg.ack()", more, only="drop ack 1", timeout=SHORT
    )
    assert result.exit_code == 2 and mentions(result.finding.reason, "in-progress"), result.report()


@pytest.mark.parametrize(("does_harm", "verdict"), [(True, "broken"), (False, "undecided")])
def test_endless_traffic_after_a_fault_does_not_hide_a_wrong_result(explore, monkeypatch, does_harm, verdict):
    monkeypatch.setattr("natslab.tools.explorer.run.QUIET", 1.0)
    floods = f"""
async def handle(msg):
    {RECORD}
    await nc.publish("seen")
await nc.subscribe("news", cb=handle)
while True:
    await asyncio.sleep(0.05)
    if nc.stats["reconnects"]:
        open("done", "a").write("3 " * {does_harm})
        await nc.publish("again")
"""
    result = explore(floods, NEWS, only="drop publish seen 2", timeout=SHORT)
    assert result.verdict == verdict and mentions(result.finding.reason, "again"), result.report()
    assert "IGNORE" not in result.text()


def test_listener_that_does_not_reconnect_is_found_by_a_drop(explore):
    result = explore(LISTENER + 'nc.options["allow_reconnect"] = False', NEWS, faults=["drop"], timeout=SHORT)
    assert [failure.schedule for failure in result.failures] == ["drop delivery news 1"]
    assert mentions(result.finding.reason, "worker", "reconnected")


def test_drop_at_a_delivery_passes_that_message_on(explore):
    result = explore(LISTENER, NEWS, only="drop delivery news 2")
    result.check()
    assert "reconnected" in labels(result)


@pytest.mark.parametrize("schedule", ["delete-consumer idle 1", "delete-consumer delivery jobs 1"])
@pytest.mark.parametrize("creates_again", [False, True])
def test_deleted_consumer_must_be_created_again(explore, schedule, creates_again):
    repair = 'await nc.jetstream().add_consumer("JOBS", durable_name="w")\n        ' * creates_again
    result = explore(
        WORKER.replace("continue", f"{repair}continue"), AT_LEAST_ONCE, only=schedule, timeout=SHORT
    )
    assert result.verdict == ("held" if creates_again else "broken"), result.report()
    assert "consumer w deleted" in labels(result) and result.finding.stalled != creates_again


def test_watcher_has_time_to_miss_heartbeats_after_a_restart(explore):
    watcher = """
async for entry in await (await nc.jetstream().key_value("K")).watchall(inactive_threshold=60):
    if entry:
        print(entry.value.decode(), file=open("done", "a"), flush=True)
"""
    more = f"""{AT_LEAST_ONCE}
async def setup(nc, folder):
    await nc.jetstream().create_key_value(bucket="K")
    (folder / "done").touch()
async def workload(nc, folder):
    for key in "12":
        await (await nc.jetstream().key_value("K")).put(key, key.encode())
"""
    result = explore(watcher, more, only="restart idle 1", timeout=SHORT)
    assert result.verdict == "held", result.report()


def test_program_that_ignores_sigterm_is_killed_and_started_again(explore, monkeypatch):
    monkeypatch.setattr(services, "SIGTERM_GRACE", 0.5)
    stubborn = f"signal.signal(signal.SIGTERM, lambda *_: print('got it')){WORKER}"
    result = explore(stubborn, AT_LEAST_ONCE, only="sigterm delivery jobs 1")
    result.check()
    assert result.finding.output.count("got it") == 1 and mentions(result.notes, "SIGTERM")
    assert [label for label in labels(result) if label in ("SIGTERM", "killed", "restarted")] == [
        "SIGTERM",
        "killed",
        "restarted",
    ]


@pytest.mark.parametrize(("second", "order"), [("news", ["1", "2"]), ("other", ["2", "1"])])
def test_late_delivery_is_overtaken_only_by_other_subscriptions(explore, second, order):
    more = f"""
        PAUSE = 2
        async def workload(nc, folder):
            await nc.publish("news", b"1")
            await nc.publish("{second}", b"2")
        async def invariant(nc, folder):
            print(*(folder / "done").read_text().split(), file=open("order", "w"))
    """
    explore(LISTENER + 'await nc.subscribe("other", cb=handle)', more, only="delay delivery news 1").check()
    with open("order") as file:
        assert file.read().split() == order


@pytest.mark.parametrize(
    ("catch_up", "verdict"), [("asyncio.sleep(0.3)", "broken"), ("loaded.wait()", "held")]
)
def test_workload_meets_a_delay_during_the_start(explore, catch_up, verdict):
    program = f"""
        loaded = asyncio.Event()
        async def load(msg):
            loaded.set()
        async def answer(msg):
            await msg.respond(b"known" if loaded.is_set() else b"unknown")
        await nc.jetstream().subscribe("prices", cb=load, ordered_consumer=True)
        await {catch_up}
        await nc.subscribe("price", cb=answer)
    """
    more = """
        PAUSE = 9
        async def setup(nc, folder):
            await nc.jetstream().add_stream(name="PRICES", subjects=["prices"])
            await nc.jetstream().publish("prices", b"5")
        async def workload(nc, folder):
            (folder / "answer").write_bytes((await nc.request("price", timeout=5)).data)
        async def invariant(nc, folder):
            assert (folder / "answer").read_text() == "known"
    """
    if verdict == "broken":  # it sleeps before it subscribes
        more += "    async def ready(nc, folder): return await nc.request('price')"
    result = explore(program, more, only="delay delivery prices 1")
    assert result.verdict == verdict, result.report()


def test_dead_process_is_unpinned(explore):
    pinned = PULLS_BY_HAND.replace(
        "inbox = ", 'import json\npull = {"group": "g", "expires": 10**9}\ninbox = '
    )
    pinned = pinned.replace('b"PULL"', "json.dumps(pull).encode()").replace("WAIT", "2")
    more = f"""{AT_LEAST_ONCE}
import json
async def setup(nc, folder):
    await nc.jetstream().add_stream(name="JOBS", subjects=["jobs"])
    pinning = dict(priority_groups=["g"], priority_policy="pinned_client")
    request = dict(stream_name="JOBS", config=dict(durable_name="w", ack_policy="explicit", **pinning))
    await nc.request("$JS.API.CONSUMER.CREATE.JOBS.w", json.dumps(request).encode())
"""
    result = explore(
        pinned + '        pull["id"] = msg.headers["Nats-Pin-Id"]', more, only="kill before ack 1"
    )
    result.check()
    assert any("pin" in label for label in labels(result))


@pytest.mark.parametrize(("batch", "is_exceeded"), [(1, False), (100, True)])
def test_margin_compares_a_full_prefetch_with_the_ack_wait(explore, batch, is_exceeded):
    program = PULLS_BY_HAND.replace("PULL", str(batch)).replace("WAIT", "1")
    program = program.replace(
        "        await msg.ack()", "        await asyncio.sleep(0.4)\n        await msg.ack()"
    )
    result = explore(program, only="kill after ack 2")
    (margin,) = result.margins
    assert (margin.prefetch, margin.ack_wait) == (batch, 30) and margin.handling >= 0.4
    assert ("exceeds" in result.text()) == is_exceeded
