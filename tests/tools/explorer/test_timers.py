"""natslab's shortcuts and its patience do not change a verdict."""

import asyncio

import pytest

from natslab.loop import run
from natslab.servers.programs.messages import Step
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.timers import find_outlived, list_timers
from natslab.tools.explorer.tracker import Tracker
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow

BILLS = """
js = nc.jetstream()
sub = await js.pull_subscribe_bind("w", "JOBS")
while True:
    try:
        (msg,) = await sub.fetch(1, timeout=0.3)
        await js.publish("invoices", msg.data, headers={"Nats-Msg-Id": msg.data.decode()})
        await msg.ack()
    except TimeoutError:
        pass
"""
INVOICES = """
create_jobs = setup
async def setup(nc, folder):
    await create_jobs(nc, folder)
    await nc.jetstream().add_stream(name="INVOICES", subjects=["invoices"], duplicate_window=WINDOW)

async def invariant(nc, folder):
    count = (await nc.jetstream().stream_info("INVOICES")).state.messages
    assert count == 2, f"{count} invoices"
"""


@pytest.mark.parametrize(
    ("ack_wait", "window", "verdict"), [(8, 5, "broken"), (600, 120, "undecided"), (30, 600, "held")]
)
def test_an_ack_wait_beyond_the_duplicate_window_is_not_skipped(explore, ack_wait, window, verdict):
    settings = f"CONSUMER, WINDOW = {{'ack_wait': {ack_wait}}}, {window}"
    result = explore(BILLS, INVOICES + settings, only="kill before ack 1")
    assert result.verdict == verdict, result.report()
    assert verdict != "undecided" or mentions(result.finding.reason, "INVOICES", window, ack_wait)


@pytest.mark.parametrize(
    ("schedule", "settings", "verdict"),
    [
        ("kill before ack 1", "", "broken"),
        ("freeze answer invoices 1", "COPIES, CONSUMER = 2, {'ack_wait': 6}", "broken"),
        ("freeze answer invoices 1", "COPIES, CONSUMER = 2, {'ack_wait': 100}", "undecided"),
    ],
)
def test_a_ttl_expires_before_a_redelivery(explore, schedule, settings, verdict):
    program = BILLS.replace('await js.publish("invoices"', 'await bill(js, "invoices"').replace(
        "js = nc.jetstream()",
        """js = nc.jetstream()
async def bill(js, subject, job, headers):
    try:
        await (await js.key_value("SEEN")).create(job.decode(), b"")
    except nats.js.errors.KeyWrongLastSequenceError:
        return
    await js.publish(subject, job)""",
    )
    bucket = """WINDOW = 600
create_streams = setup
async def setup(nc, folder):
    await create_streams(nc, folder)
    await nc.jetstream().create_key_value(bucket="SEEN", ttl=4)
"""
    result = explore(program, INVOICES + bucket + settings, only=schedule)
    assert result.verdict == verdict, result.report()
    assert settings or result.finding.skipped
    assert verdict != "undecided" or mentions(result.finding.reason, "KV_SEEN", "--pause")


def test_the_timers_of_a_silent_server_count_as_due(nats_lab):
    client = nats_lab.run_coroutine(nats_lab.client("setup"))
    nats_lab.server("n1").freeze()
    timers = run(list_timers([client]))
    nats_lab.server("n1").thaw()
    assert find_outlived(timers, 1, set())


def test_each_skipped_wait_waits_for_its_own_ttls(nats_lab):
    async def skip_second_job():
        js, tracker = (client := await nats_lab.client("worker")).jetstream(), Tracker()
        await js.add_stream(name="JOBS")
        await js.add_stream(name="SEEN", max_age=1, duplicate_window=1)
        jobs = await js.pull_subscribe("JOBS", "w")
        consumers = Consumers([client], tracker, skip=True, guess=False, handling=0)
        for number in 1, 2:
            await js.publish("JOBS")
            (msg,) = await jobs.fetch(1)
            await js.publish("SEEN")
            tracker.add(Step(0, "worker", number, "delivery", "JOBS", number, msg.reply))
            tracker.add(Step(0, "worker", number, "disconnect"))
            await consumers.describe_work()
            assert not consumers.skipped
            if number == 1:
                await msg.ack_sync()  # which makes the first wait unnecessary
                await asyncio.sleep(1.6)  # it would be over by now
        async with asyncio.timeout(10):
            while not consumers.skipped:
                await consumers.describe_work()
                await asyncio.sleep(0.05)
        return (await js.stream_info("SEEN")).state.messages

    assert nats_lab.run_coroutine(skip_second_job()) == 0


def test_ages_and_ttls_count_but_an_unused_duplicate_window_does_not(nats_lab):
    async def fill():
        js = (client := await nats_lab.client("setup")).jetstream()
        await js.add_stream(name="EMPTY", max_age=100, duplicate_window=1)
        await js.add_stream(name="AGED", max_age=400)
        await js.add_stream(name="LOCKS", allow_msg_ttl=True)
        await js.publish("AGED")
        await js.publish("LOCKS", headers={"Nats-TTL": "10m"})
        return client

    timers = run(list_timers([nats_lab.run_coroutine(fill())]))
    assert find_outlived(timers, 300, set()) is None
    assert find_outlived(timers, 300, {"EMPTY"}).seconds == 1
    assert find_outlived(timers, 500, set()).stream == "AGED"
    assert find_outlived((timer for timer in timers if timer.stream == "LOCKS"), 700, set()).seconds == 600


def test_a_retry_after_a_long_timeout_is_no_failure(explore, monkeypatch):
    monkeypatch.setattr("natslab.tools.explorer.tracker.LOST_ANSWER_WAIT", 0.1)
    program = """
    async for msg in (await nc.subscribe("jobs")).messages:
        while True:
            try:
                await nc.jetstream().publish("invoices", msg.data, timeout=4)
                break
            except TimeoutError:
                pass
    """
    workload = "\nasync def workload(nc, folder):\n    for job in b'1', b'2': await nc.publish('jobs', job)"
    result = explore(program, f"{INVOICES}WINDOW = 60{workload}", only="drop publish invoices 2")
    assert result.verdict == "held", result.report()
