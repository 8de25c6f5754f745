"""A snippet's remarks name the cause of a surprise, and raise no alarm about correct code."""

import pytest

from natslab import Lab
from natslab.tape.observations.texts.kinds import ROUTINE

pytestmark = pytest.mark.slow

START = """import contextlib, time
from nats.js.api import ConsumerConfig
await js.add_stream(name="S", subjects=["s"])
for job in b"1", b"2", b"3": await js.publish("s", job)
async def reply(msg): await msg.respond(b"ok")
async def ignore(msg): pass
async def work(msg):
    await asyncio.sleep(0.3)
    if msg.reply: await msg.respond(b"ok")
"""
#: Code after START -> a topic of the remarks, and a fact that it must state.
SURPRISES = {
    """sub = await nc.subscribe("a"); await sub.unsubscribe(limit=2)
for _ in range(3): await nc.publish("a")""": ("limit", "2 messages"),
    'await nc.subscribe("s", cb=reply); await nc.request("s"); await asyncio.sleep(0.2)': (
        "captured",
        "stream S",
    ),
    """for group in "xy": await nc.subscribe("a", queue=group, cb=reply)
await nc.request("a")""": ("several responders", "first"),
    'await nc.publish("a", bytes(2 << 20))': ("error", "max_payload"),
    """async def main(): time.sleep(0.1)
await main()""": ("blocked", "Line 11"),
    """await nc.subscribe("a", cb=work)
for _ in range(3): await nc.publish("a")""": ("one at a time", "work"),
    """await nc.subscribe("a", queue="q", cb=[work][0])
await asyncio.gather(*(nc.request("a", timeout=30) for _ in range(3)))""": ("one at a time", "3 requests"),
    """sub = await js.pull_subscribe("s", "c", config=ConsumerConfig(ack_wait=0.5))
first, second = await sub.fetch(2)
await asyncio.sleep(0.4); await first.ack(); await asyncio.sleep(0.3)
await sub.fetch(1); await second.ack_sync()""": ("prefetch", "message 2"),
    """sub = await js.pull_subscribe("s", "c")
await (await sub.fetch(3))[0].nak(); await sub.fetch(1)""": ("order", "message 1"),
    """for name in "ab": await js.add_consumer("S", durable_name=name, deliver_subject="out")""": (
        "deliver subject",
        "a and b",
    ),
    """sub = await js.pull_subscribe("s", "c", config=ConsumerConfig(headers_only=True))
await sub.fetch()""": ("setting", "headers_only"),
    """with contextlib.suppress(Exception):
    await js.publish("s", headers={"Nats-Expected-Last-Sequence": "1"})""": ("conflict", "was 3"),
}
CORRECT = {
    "publisher": """await js.add_stream(name="S", subjects=["s"]); await js.publish("s", b'{"order": 1}')""",
    "fresh start": """import contextlib
with contextlib.suppress(Exception): await js.delete_stream("S")
await js.add_stream(name="S", subjects=["s"]); await js.publish("s", b"1")
sub = await js.pull_subscribe("s", "c")
await (await sub.fetch(1))[0].ack_sync()""",
    "unused setting": """from nats.js.api import ConsumerConfig
unused = ConsumerConfig(ack_wait=120)
name = nats.nuid.NUID().next().decode()
await js.add_stream(name=name, subjects=[name]); await js.publish(name, b"1")
sub = await js.pull_subscribe(name, nats.nuid.NUID().next().decode()); await sub.consumer_info()
for msg in await sub.fetch(1): await msg.ack_sync()""",
    "two filters": """await js.add_stream(name="S", subjects=["s.*"])
eu, us = [await js.pull_subscribe(f"s.{name}", name) for name in ("eu", "us")]
await js.publish("s.eu"); await (await eu.fetch())[0].ack_sync()""",
    "rare sleep": """async def handle(msg):
    if msg.data: await asyncio.sleep(1)
await nc.subscribe("a", cb=handle)
for _ in range(3): await nc.publish("a")""",
    "old wildcard": """old = await nc.subscribe("a.*"); await old.unsubscribe()
sub = await nc.subscribe("a.>"); await nc.publish("a.b.c"); await sub.next_msg(30)""",
}


def run(lab, code, flags="--all"):
    return lab.run(f"natslab snippet {flags} --wait 60s", f"{code}\nawait nc.drain()")


@pytest.mark.parametrize("code", SURPRISES, ids=[topic for topic, _ in SURPRISES.values()])
def test_a_surprise_is_explained(code):
    topic, fact = SURPRISES[code]
    with Lab.start() as lab:
        answers = list(run(lab, START + code))
    assert any(answer.topic == topic and fact in answer.text for answer in answers), answers


@pytest.mark.parametrize("name", CORRECT)
def test_correct_code_raises_no_alarm_when_it_runs_again(name):
    with Lab.start() as lab:
        for _ in range(2):
            result = run(lab, CORRECT[name])
            alarms = [answer for answer in result if answer.rank > ROUTINE or answer.topic == "mismatch"]
            assert (result.exit_code, alarms) == (0, [])


def test_only_real_problems_are_remarked_on():
    code = """from nats.js.api import StreamConfig
try: await js.update_stream(StreamConfig(name="T"))
except nats.js.errors.NotFoundError: await js.add_stream(name="T")
await js.add_consumer("S", name="r", inactive_threshold=300); await js.delete_consumer("S", "r")
await (await (await js.pull_subscribe("s", "c")).fetch(timeout=30))[0].ack_sync()
await nc.subscribe("a.*.b"); await nc.publish("a..b")
with contextlib.suppress(nats.errors.NoRespondersError): await nc.request(nc.new_inbox(), timeout=30)"""
    with Lab.start() as lab:
        result = run(lab, START + code, "")
        assert {answer.topic for answer in result} == {"invalid subject", "no responders"}
        assert all(answer.remedy.advice for answer in result)
        assert list(result) == list(lab.run("natslab why"))[:2]
        assert "--all" in result.text()
        topics = {answer.topic for answer in lab.run("natslab why --all")}
    assert "retention" in topics and not topics & {"inactive", "request failed"}


def test_a_publish_that_never_left_the_client_is_noticed():
    code = "import asyncio, nats\nnc = asyncio.new_event_loop().run_until_complete(nats.connect())\n"
    with Lab.start() as lab:
        unsent = lab.run("natslab snippet --wait 60s", code + "for _ in nc.publish('a').__await__(): pass")
        assert [answer.topic for answer in unsent] == ["unsent"]
        assert list(lab.run("natslab snippet --wait 60s", code)) == []


def test_a_forgotten_ack_is_not_blamed_on_a_backlog_in_the_client():
    code = """sub = await js.pull_subscribe("s", "c", config=ConsumerConfig(ack_wait=0.5))
await sub.fetch(3); await asyncio.sleep(0.7)
for msg in await sub.fetch(3): await msg.ack_sync()"""
    with Lab.start() as lab:
        topics = [answer.topic for answer in run(lab, START + code)]
    assert "redelivered" in topics and "prefetch" not in topics


def test_a_second_run_that_gets_nothing_is_told_that_its_consumer_has_moved_on():
    code = """sub = await js.pull_subscribe("s", "c")
try: await (await sub.fetch(timeout=0.5))[0].ack_sync()
except TimeoutError: pass"""
    with Lab.start() as lab:
        lab.run("stream add S --subjects s --defaults")
        lab.run("pub s x -J")
        runs = [[answer.topic for answer in run(lab, code, "")] for _ in range(2)]
    assert ["position kept" in topics for topics in runs] == [False, True]


def test_a_consumer_has_not_lost_what_lies_before_its_start():
    code = """await js.update_stream(name="S", subjects=["s"], max_msgs=3)
late = ConsumerConfig(durable_name="c", deliver_policy="by_start_sequence", opt_start_seq=9)
await js.add_consumer("S", late)
for _ in range(5): await js.publish("s")"""
    with Lab.start() as lab:
        assert [answer.sentence[0] for answer in run(lab, START + code) if answer.topic == "removed"] == ["S"]


def test_workers_of_a_consumer_are_not_taken_for_a_core_queue_group():
    code = """for _ in 1, 2: await js.subscribe("t", queue="q", cb=ignore)
for _ in range(30): await js.publish("t")"""
    with Lab.start() as lab:
        lab.run("stream add T --subjects t --defaults")
        result = run(lab, START + code)
        topics = [answer.topic for answer in result]
        assert "one consumer" in topics and "queue" not in topics
        assert (result.view.name, result.view.player.filters) == ("acks", ("T",))


def test_a_programs_late_reply_is_not_called_a_success():
    code = """await nc.subscribe("a", cb=work)
with contextlib.suppress(TimeoutError): await nc.request("a", timeout=0.1)
await asyncio.sleep(0.5)"""
    with Lab.start() as lab:
        text = run(lab, START + code).view.describe()
    assert "succe" not in text and "timed out" in text


def test_a_filtered_mirror_has_not_removed_what_it_skipped():
    code = """from nats.js.api import StreamSource
await js.add_stream(name="S", subjects=["s.*"])
await js.add_stream(name="M", mirror=StreamSource(name="S", filter_subject="s.a"))
for token in "aba": await js.publish(f"s.{token}")
while (await js.stream_info("M")).state.last_seq < 3: await asyncio.sleep(0.05)"""
    with Lab.start() as lab:
        run(lab, code)
        lab.refresh()
        (gap,) = lab.run("natslab why M 2")
    assert not gap.topic and "filter" in gap.cause


def test_a_terminal_does_not_describe_the_lab_that_a_subscriber_has_left():
    with Lab.start() as lab:
        assert "subscription" not in run(lab, 'await nc.subscribe("a")', "").terminal()


def test_a_terminal_counts_the_replies_to_a_single_request():
    code = """async def reply(message): await message.respond(b"")
for _ in range(3): await nc.subscribe("quote", cb=reply)
inbox = await nc.subscribe(nc.new_inbox())
await nc.publish("quote", reply=inbox.subject)
for _ in range(3): await inbox.next_msg(30)"""
    with Lab.start() as lab:
        assert "3 replies" in run(lab, code, "").terminal()


@pytest.mark.parametrize("limit", [2, 3])
def test_a_batch_that_max_ack_pending_cuts_short_is_a_remark(limit):
    code = f"""sub = await js.pull_subscribe("s", "c", config=ConsumerConfig(max_ack_pending={limit}))
batch = await sub.fetch(8, timeout=2)
while (await sub.consumer_info()).num_waiting: await asyncio.sleep(0.05)
for msg in batch: await msg.ack_sync(30)
await sub.unsubscribe()"""
    with Lab.start() as lab:
        result = run(lab, START + code, "")
    assert ("at limit" in {answer.topic for answer in result}) == (limit == 2), result.json()
