"""Seeded scripts on a real server: each step respects the invariants, and agrees with the protocol trace.

Odd seeds connect through the programs' proxy. The views are read while a script runs, as a live pane does.
"""

import asyncio
import contextlib
import itertools
import json
import os
import random
import re
from collections import Counter

import nats
import pytest

from natslab import Lab
from natslab.playback.player import Player
from natslab.playback.steps import find_steps
from natslab.tape.event import Deliver
from natslab.tape.order import Position
from tests.kit.waiting import TIMEOUT
from tests.replays.invariants import check_order, check_replay

pytestmark = pytest.mark.slow
SEEDS = [0, 1, 2]
if os.environ.get("NATSLAB_SOAK"):
    SEEDS += [pytest.param(seed, marks=pytest.mark.soak) for seed in range(3, 250)]

_FRAME = re.compile(r'cid:(\d+) - "[^"]*:python3:(w\d|shop)".* (?:<<-|->>) \[H?(PUB|MSG) (.*)\]')


@pytest.fixture
def traced():
    with Lab.start() as lab:
        lab.run("natslab conf", body="trace: true")
        yield lab


def read_protocol(lab):
    """Return (client, operation, arguments) for each message in the server's own log."""
    frames = _FRAME.findall(lab.server("n1").log_file.read_text())
    assert frames
    return [(client, operation, arguments.split()) for _, client, operation, arguments in frames]


def run_watched(lab, seed, script, *names):
    """Run the script beside live players of these views, check the invariants, and return the players."""
    players = [Player(lab.tape, name) for name in names]

    async def connect(name):
        return await (nats.connect(lab.program(name).url, name=name) if seed % 2 else lab.connect(name))

    async def main():
        task = asyncio.create_task(script(connect, random.Random(seed)))
        while not (await asyncio.wait([task], timeout=0.02))[0]:
            for player in players:
                player.describe()
        await task

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))
    lab.settle(TIMEOUT)
    lab.refresh()
    lab.tape.pictures.append(last := lab.tape.head)
    assert list(check_order(lab.tape)) == []
    for player in players:
        assert player.at(last) == Player(lab.tape, player.name).at(last)
        assert list(check_replay(player, last)) == []
    return players


async def share_messages(connect, r):
    shop, workers = await connect("shop"), [await connect(f"w{i}") for i in range(r.randint(1, 3))]

    async def handle(message):
        pass

    for _ in range(r.randint(1, 4)):
        for _ in range(r.randint(1, 3)):  # often several members on one connection
            await r.choice(workers).subscribe(r.choice(["x.*", "x.>"]), r.choice(["", "q", "q"]), handle)
        for client in workers * 2:
            await client.flush(TIMEOUT)
        for _ in range(r.randint(1, 8)):
            await shop.publish(r.choice(["x.a", "x.b", "y"]), b"m")
        for client in [shop, shop, *workers]:
            await client.flush(TIMEOUT)
        await asyncio.sleep(r.choice([0, 0, 0.06]))
    for client in [shop, *workers]:
        await client.drain()


@pytest.mark.parametrize("seed", SEEDS)
def test_core_messages(traced, seed):
    routing, queue = run_watched(traced, seed, share_messages, "routing", "queue")
    log = traced.server("n1").log_file.read_text()
    members = set(re.findall(r':(w\d)".* <<- \[SUB x\S+ q (\d+)\]', log))
    received, chosen = [Counter()], []  # chosen: the number of a message, and the member's client
    for client, operation, arguments in read_protocol(traced):
        if operation == "PUB":
            received.append(received[-1].copy())
        else:
            received[-1][client] += 1
            chosen += [(len(received) - 1, client)] * ((client, arguments[1]) in members)
    steps = find_steps(routing, traced.tape.head)
    assert +Counter(routing.at(steps[-1].n).received) == received[-1]
    for step in steps:
        state = routing.at(step.n)
        assert +Counter(state.received) == received[int(state.last.id.split("/")[2]) if state.last else 0]
    shown = []
    for step in find_steps(queue, traced.tape.head):
        lanes = [lane for group in queue.at(step.n).groups.values() for lane in group.lanes.values()]
        shown = sorted((int(brick.id.split("/")[2]), lane.client) for lane in lanes for brick in lane.bricks)
        assert all(lane.count == len(lane.bricks) and not lane.lost for lane in lanes)
        # Only a receipt tells one client's members apart, so their messages may be shown after later ones.
        ambiguous = {client for client, count in Counter(lane.client for lane in lanes).items() if count > 1}
        so_far = {each for each in chosen if shown and each <= shown[-1]}
        assert set(shown) <= so_far and {client for _, client in so_far - set(shown)} <= ambiguous
    assert shown == chosen


async def work_on_jobs(connect, r):
    shop, workers = await connect("shop"), [await connect(f"w{i}") for i in range(r.randint(1, 3))]
    js, expires = shop.jetstream(timeout=TIMEOUT), r.random() < 0.4
    await js.add_stream(
        name="S",
        subjects=["s.*"],
        retention=r.choice(["limits", "limits", "interest", "workqueue"]),
        storage=r.choice(["file", "memory"]),
        **r.choice([{}, {}, {"max_msgs": 5}, {"max_msgs_per_subject": 3}]),
    )
    limits = {"max_ack_pending": r.choice([1, 2, 3, 100]), "max_deliver": r.choice([-1, 2])}
    await js.add_consumer("S", durable_name="c", ack_wait=0.1 if expires else 300, **limits)

    async def work(client, r):
        inbox = await client.subscribe(client.new_inbox())
        request = json.dumps({"expires": 150_000_000} if expires else {"no_wait": True}).encode()
        for _ in range(r.randint(2, 6)):
            await client.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", request, inbox.subject)
            with contextlib.suppress(nats.errors.TimeoutError):  # a full consumer keeps even no_wait waiting
                if (message := await inbox.next_msg(0.3)).reply:
                    await asyncio.sleep(r.choice([0, 0, 0.13 * expires]))
                    await client.publish(message.reply, r.choice([b"+ACK"] * 4 + [b"-NAK", b"+TERM"]))

    for _ in range(r.randint(1, 2)):
        for _ in range(r.randint(2, 7)):
            await js.publish(r.choice(["s.a", "s.b"]), b"job")
        await asyncio.gather(*(work(client, random.Random(r.random())) for client in workers))
    for client in workers * 2:
        await client.flush(TIMEOUT)
    if r.random() < 0.3:
        await (js.delete_consumer("S", "c") if r.random() < 0.5 else js.delete_stream("S"))
    for client in [shop, *workers]:
        await client.close()


@pytest.mark.parametrize("seed", SEEDS)
def test_jetstream_workers(traced, seed):
    acks, stream = run_watched(traced, seed, work_on_jobs, "acks", "stream")
    # By consumer sequence: the message, its attempt and worker, and the replies before its pull request.
    deliveries, replies, finished, pulls = {}, set(), set(), {}
    frames = _read_replies(traced)
    for client, operation, arguments in read_protocol(traced):
        if operation == "PUB" and ".MSG.NEXT." in arguments[0]:
            pulls.setdefault(client, []).append(set(finished))
        elif operation == "PUB" and arguments[0] in frames:
            replies.add(seq := int(arguments[0].split(".")[5]))
            finished.add(seq)
        elif operation == "MSG" and client != "shop":
            before = pulls[client].pop(0)
            if arguments[2].startswith("$JS.ACK."):
                attempt, seq, cseq = map(int, arguments[2].split(".")[4:7])
                # The server queues acks and pull requests apart, so it may redeliver a message after its ack.
                for each in (finished, before, *itertools.chain(*pulls.values())):
                    each.discard(seq)
                deliveries[cseq] = seq, attempt, client, before
    assert deliveries
    events = traced.tape.order.between(0, traced.tape.head)
    moments = {step.n for step in find_steps(acks, traced.tape.head)}
    compared, named = set(), set()
    for n in sorted(moments | {event.n for event in events if isinstance(event, Deliver)}):
        if consumer := acks.at(Position(n)).consumers.get("S/c"):
            past = [delivery for cseq, delivery in sorted(deliveries.items()) if cseq <= consumer.dseq]
            cells = consumer.cells.values()
            assert {cell.seq: cell.attempt for cell in cells} == {seq: k for seq, k, *_ in past}, n
            holders = {
                (cell.seq, each.n, each.client) for cell in cells for each in cell.attempts if each.client
            }
            assert holders <= {delivery[:3] for delivery in past}, n
            assert not {cell.seq for cell in cells if cell.waits} & (past[-1][3] if past else set()), n
            assert {cell.seq for cell in cells if cell.state == "acked"} <= replies, n
            assert consumer.pending <= consumer.limit, n
            compared.add(consumer.dseq)
            named |= holders
    assert max(compared) == max(deliveries) and named
    streams = traced.run("stream ls --names").json()
    assert [each.name for each in stream.at().shown] == list(acks.at().streams) == streams
    consumers = streams and traced.run("consumer ls S --names").json()
    assert (
        list(stream.at().streams["S"].readers) == [c.name for c in acks.at().consumers.values()] == consumers
    )


def _read_replies(lab):
    """Return the ack subjects on which the server has received +ACK or +TERM."""
    final, subjects = set(), {}
    for cid, frame in re.findall(r"cid:(\d+) .* <<- (.*)", lab.server("n1").log_file.read_text()):
        if frame.startswith("[PUB "):
            subjects[cid] = frame.split()[1]
        elif frame.startswith('MSG_PAYLOAD: ["+'):
            final.add(subjects[cid])
    return final


def test_message_that_crosses_an_unsub_is_not_lost(traced):
    async def script(connect, r):
        client = await connect("w0")
        subscription = await client.subscribe("x", "q")
        await client.publish("x")
        draining = asyncio.create_task(subscription.drain())
        await subscription.next_msg(TIMEOUT)
        await draining
        await client.close()

    (queue,) = run_watched(traced, 1, script, "queue")
    group = queue.at().groups["q"]
    assert (group.total, group.losses) == (1, 0)
