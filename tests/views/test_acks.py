"""The acks view against a real server: every message outcome is checked against the server's counters."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

import msgspec
import pytest
from nats.aio.msg import Msg
from nats.js.api import ConsumerConfig, StreamConfig

from natslab.commands import parse
from natslab.drawing.scene import Scene, walk
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Deliver, Event, Snap
from natslab.tape.ledger.stream import LAG
from natslab.views import acks
from natslab.views.acks import State
from tests.kit.waiting import TIMEOUT, wait_until
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed

pytestmark = pytest.mark.slow


class Shop:
    """A lab with a stream ORDERS, and clients by name, to be used without await."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.subs: dict[tuple[str, str], Any] = {}

    def js(self, client: str = "shop") -> Any:
        return run(self.lab.client(client)).jetstream()

    def stream(self, name: str = "ORDERS", **config: Any) -> None:
        config = {"subjects": [f"{name.lower()}.>"], **config}
        run(self.js().add_stream(StreamConfig(name=name, **config)))

    def consumer(self, name: str = "billing", stream: str = "ORDERS", **config: Any) -> None:
        config = {"ack_policy": "explicit", "ack_wait": 30, **config}
        run(self.js().add_consumer(stream, ConsumerConfig(durable_name=name, **config)))

    def publish(self, count: int = 1, subject: str = "orders.new") -> None:
        async def publish(js: Any) -> None:
            for _ in range(count):
                await js.publish(subject, b"x")

        run(publish(self.js()))

    def fetch(
        self,
        count: int = 1,
        who: str = "w1",
        name: str = "billing",
        stream: str = "ORDERS",
        timeout: float = TIMEOUT,
    ) -> list[Msg]:
        async def fetch(js: Any) -> Any:
            if (who, name) not in self.subs:
                self.subs[who, name] = await js.pull_subscribe_bind(durable=name, stream=stream)
            try:
                return await self.subs[who, name].fetch(count, timeout=timeout)
            except TimeoutError:
                return []

        return list(run(fetch(self.js(who))))

    def respond(self, verb: str, *messages: Msg, delay: float = 0) -> None:
        """Answer the messages and wait until the server has processed the answers.

        A flush is not enough: the server queues answers and pulls separately, so the next pull could win.
        """
        body = {"ack": b"+ACK", "nak": b"-NAK", "in_progress": b"+WPI", "term": b"+TERM"}[verb]
        body += b' {"delay": %d}' % (delay * 1e9) if delay else b""

        async def say() -> None:
            *others, last = messages
            for message in others:
                await message._client.publish(message.reply, body)
            await last._client.request(last.reply, body, timeout=TIMEOUT)

        run(say())

    def state(self, *of: str) -> State:
        state: State = self.lab.view("acks", *of).state
        return state

    def until(self, true: Callable[[State], object], *of: str) -> State:
        """Wait until the predicate is true of the view state, and return that state."""
        state = None

        def holds():
            nonlocal state
            state = self.state(*of)
            return true(state)

        wait_until(holds, pause=0.05, explain=lambda: f"it stayed {format_state(state)}")
        return state

    def wait_in_sync(self, *names: str, stream: str = "ORDERS", selections=()) -> State:
        """Wait until the view's totals match the server's, check the picture and return the state."""
        wanted: dict[str, tuple[int, int, int]] = {}

        def agrees(state: State) -> bool:
            for name in names or ("billing",):
                info = run(self.js().consumer_info(stream, name))
                wanted[name] = (info.num_ack_pending, info.num_redelivered, info.num_pending)
                if f"{stream}/{name}" not in state.consumers:
                    return False
                totals = state.totals(stream, name)
                if (totals.ack_pending, totals.redelivered, totals.stored) != wanted[name]:
                    return False
                mine = state.consumer(stream, name)
                if mine.floor != info.ack_floor.stream_seq or mine.delivered != info.delivered.stream_seq:
                    return False
            return True

        try:
            state = self.until(agrees)
        except AssertionError as e:
            raise AssertionError(f"{e}, but the server says {wanted}") from None
        check_picture(state, *selections)
        return state


def format_state(state: State) -> str:
    return "; ".join(
        f"{c.key} floor {c.floor} delivered {c.delivered} "
        f"{ {s: (k.state, k.attempt) for s, k in list(c.cells.items())[:12]} } "
        f"{state.totals(c.stream, c.name)}"
        for c in state.consumers.values()
    )


def check_picture(state: State, *selections: str) -> Scene:
    """Check the picture, then again with each message selected in turn. Return the first scene."""
    scene = check(acks, state)
    kept = state.selection
    for selection in selections or [
        f"msg/{c.stream}/{seq}@{c.name}" for c in state.consumers.values() for seq in list(c.cells)[-4:]
    ]:
        state.selection = selection
        check(acks, state)
    state.selection = kept
    return scene


def cells(state: State, name: str = "billing") -> dict[int, str]:
    return {seq: cell.state for seq, cell in state.consumers[f"ORDERS/{name}"].cells.items()}


def texts(scene: Scene) -> str:
    return " ".join(t for m in walk(scene.marks) for t, _ in getattr(m, "runs", []))


@pytest.fixture
def shop() -> Iterator[Shop]:
    with Lab.up() as lab:
        made = Shop(lab)
        made.stream()
        yield made


def test_each_ack_type_sets_the_cell_state(shop: Shop) -> None:
    """Acked, nak, nak with a delay, in progress, terminated, stored."""
    shop.consumer(max_deliver=3, max_ack_pending=8)
    shop.publish(9)
    first, second, third, fourth, fifth, sixth = shop.fetch(6)
    shop.respond("ack", first)
    shop.respond("nak", second)
    shop.respond("nak", third, delay=20)
    shop.respond("in_progress", fourth)
    shop.respond("term", fifth)
    state = shop.wait_in_sync()
    assert cells(state) == {1: "acked", 2: "nak", 3: "nak", 4: "flight", 5: "terminated", 6: "flight"}
    consumer = state.consumers["ORDERS/billing"]
    assert (consumer.floor, consumer.delivered, consumer.pending, consumer.limit) == (1, 6, 4, 8)
    assert consumer.clients == {"w1": 6}
    assert state.totals("ORDERS", "billing").stored == 3
    third_life = consumer.cells[3].attempts[0]
    assert (third_life.end, third_life.delay, third_life.by, third_life.client) == ("nak", 20, "w1", "w1")
    assert len(consumer.cells[4].attempts[0].wpi) == 1
    (again,) = shop.fetch(1)
    assert again.metadata.sequence.stream == 2
    state = shop.wait_in_sync()
    cell = state.consumers["ORDERS/billing"].cells[2]
    assert (cell.state, cell.attempt, [a.end for a in cell.attempts]) == ("flight", 2, ["nak", ""])
    shop.respond("ack", again)
    assert cells(shop.wait_in_sync())[2] == "acked"
    assert sixth.metadata.sequence.stream == 6


def test_unacked_message_expires_until_max_deliver(shop: Shop) -> None:
    """After ack_wait, a message waits for a pull and is redelivered, until it reaches max_deliver."""
    shop.consumer(backoff=[0.3, 2.0], max_deliver=2)
    shop.publish(2)
    shop.fetch(2)
    state = shop.until(lambda s: cells(s) == {1: "expired", 2: "expired"})
    assert "lane/ORDERS/billing/waits" in keyed(check_picture(state))
    assert state.totals("ORDERS", "billing").retry == 2
    again = shop.fetch(1) + shop.fetch(1)  # each has its own timer, so one pull may get only the first
    shop.respond("ack", again[1])
    shop.publish(2)  # only now, or a pull could get them if the server's timer is late
    assert [m.metadata.num_delivered for m in again] == [2, 2]
    state = shop.wait_in_sync()
    life = state.consumers["ORDERS/billing"].cells[1].attempts
    assert life[0].end == "expired" and 0.25 < life[0].ended - life[0].t < 0.45
    shop.until(lambda s: cells(s).get(1) == "expired")
    assert [m.metadata.sequence.stream for m in shop.fetch(1)] == [3], "the last attempt was the last"
    state = shop.until(lambda s: cells(s).get(1) == "exhausted")
    state = shop.wait_in_sync()
    assert (cells(state)[1], cells(state)[2]) == ("exhausted", "acked")
    assert state.consumer("ORDERS", "billing").cells[3].waits
    assert state.totals("ORDERS", "billing").redelivered == 1
    assert mentions(acks.describe(state)[0], 1, 2, "billing")
    assert mentions(acks.describe(state)[1], "ack floor", 0)


def test_each_client_has_a_lane_on_the_time_axis(shop: Shop) -> None:
    shop.consumer()
    shop.publish(7)
    shop.respond("ack", *shop.fetch(3, "ann"))
    assert client_labels(check_picture(shop.wait_in_sync())) == ["ann"]
    shop.respond("ack", *shop.fetch(2, "bob"))
    shop.fetch(1, "bob")
    assert client_labels(check_picture(shop.wait_in_sync())) == ["ann", "bob"]


def client_labels(scene: Scene) -> list[str]:
    """Return the client names of the lanes on the time axis."""
    under = (m for m in walk(scene.marks) if m.key.startswith("deliveries/") and m.key.endswith("/name"))
    return [t for m in under for t, _ in getattr(m, "runs", [])]


def test_ack_after_redelivery_settles_the_message(shop: Shop) -> None:
    """The first worker's ack counts even after the message was redelivered to the second."""
    shop.consumer(ack_wait=0.3)
    shop.publish(1)
    (late,) = shop.fetch(1, "w1")
    shop.until(lambda s: cells(s) == {1: "expired"})
    shop.fetch(1, "w2")
    shop.respond("ack", late)
    state = shop.wait_in_sync()
    consumer = state.consumers["ORDERS/billing"]
    assert consumer.cells[1].state == "acked" and consumer.pending == 0
    assert consumer.clients == {"w1": 1, "w2": 1}
    assert mentions(texts(check_picture(state)), "w1", "w2")


def test_in_progress_restarts_ack_wait(shop: Shop) -> None:
    """+WPI restarts ack_wait."""
    shop.consumer()
    shop.publish(1)
    (message,) = shop.fetch(1)
    for _ in range(3):
        shop.respond("in_progress", message)
    state = shop.wait_in_sync()
    consumer = state.consumers["ORDERS/billing"]
    assert consumer.cells[1].state == "flight"
    (attempt,) = consumer.cells[1].attempts
    assert len(attempt.wpi) == 3 and attempt.wpi[-1] > attempt.t
    assert consumer.deadline(consumer.cells[1]) == attempt.wpi[-1] + 30
    shop.respond("ack", message)
    assert cells(shop.wait_in_sync()) == {1: "acked"}


def test_backoff_replaces_ack_wait(shop: Shop) -> None:
    """Each attempt has its own backoff value; the last value applies to all later attempts."""
    shop.consumer(ack_wait=0.3, backoff=[0.3, 50], max_deliver=3)
    shop.publish(1)
    shop.fetch(1)
    shop.until(lambda s: cells(s) == {1: "expired"})
    shop.fetch(1)
    consumer = shop.wait_in_sync().consumers["ORDERS/billing"]
    assert consumer.backoff == [0.3, 50.0]
    assert (consumer.wait(1), consumer.wait(2), consumer.wait(3)) == (0.3, 50.0, 50.0)
    assert consumer.cells[1].state == "flight" and consumer.cells[1].attempt == 2


def test_ack_policies_all_and_none_move_the_floor(shop: Shop) -> None:
    """With policy `all`, an ack covers all earlier messages; with `none`, no ack is needed."""
    shop.consumer("every", ack_policy="all")
    shop.consumer("deaf", ack_policy="none")
    shop.publish(6)
    messages = shop.fetch(5, name="every")
    shop.fetch(4, "w2", name="deaf")
    shop.respond("ack", messages[2])
    state = shop.wait_in_sync("every", "deaf")
    assert cells(state, "every") == {1: "acked", 2: "acked", 3: "acked", 4: "flight", 5: "flight"}
    assert (state.consumers["ORDERS/every"].floor, state.consumers["ORDERS/deaf"].floor) == (3, 4)


def test_max_ack_pending_blocks_delivery(shop: Shop, snapshot) -> None:
    """At max_ack_pending nothing new is delivered, and the summary explains why."""
    shop.consumer(max_ack_pending=3)
    shop.publish(5)
    messages = shop.fetch(3)
    assert len(messages) == 3 and not shop.fetch(1, timeout=0.5)
    state = shop.wait_in_sync()
    assert acks.describe(state) == snapshot
    shop.respond("ack", messages[1])
    assert shop.wait_in_sync().consumers["ORDERS/billing"].pending == 2


def test_lane_omits_filtered_messages(shop: Shop) -> None:
    """Messages that do not match a consumer's filter are not drawn in its lane."""
    shop.consumer("eu", filter_subject="orders.eu.*")
    for i in range(8):
        shop.publish(1, f"orders.{'us' if i % 2 else 'eu'}.new")
    messages = shop.fetch(2, name="eu")
    state = shop.wait_in_sync("eu")
    assert [m.metadata.sequence.stream for m in messages] == [1, 3]
    assert [state.status(state.consumers["ORDERS/eu"], s) for s in range(1, 9)] == [
        "flight", "", "flight", "", "stored", "", "stored", ""
    ]  # fmt: skip
    shop.respond("ack", *messages)
    assert shop.wait_in_sync("eu").totals("ORDERS", "eu").stored == 2


def test_push_consumer_deliveries_are_shown(shop: Shop) -> None:
    """A push consumer delivers without a pull request."""
    shop.publish(3)

    async def subscribe(js: Any) -> Any:
        return await js.subscribe("orders.>", stream="ORDERS", durable="pushed", manual_ack=True)

    sub = run(subscribe(shop.js("w1")))
    state = shop.until(lambda s: len(cells(s, "pushed")) == 3 if "ORDERS/pushed" in s.consumers else False)
    message = run(sub.next_msg(30))
    shop.respond("ack", message)
    state = shop.wait_in_sync("pushed")
    assert state.consumers["ORDERS/pushed"].push
    assert cells(state, "pushed") == {1: "acked", 2: "flight", 3: "flight"}


def test_memory_consumer_is_reconstructed_from_events(shop: Shop) -> None:
    """A memory consumer has no state file, so its state comes from events, and the picture notes that."""
    shop.stream("QUICK", storage="memory")
    shop.consumer("billing", "QUICK", ack_wait=0.4)
    shop.publish(3, "quick.new")
    messages = shop.fetch(3, stream="QUICK")
    shop.respond("ack", messages[0])
    state = shop.wait_in_sync(stream="QUICK")
    assert state.consumers["QUICK/billing"].reconstructed
    assert acks.draw(shop.state("QUICK")).sources != acks.SOURCES
    shop.until(lambda s: s.consumers["QUICK/billing"].cells[2].state == "expired")
    for _ in range(2):
        shop.fetch(1, stream="QUICK")
    shop.publish(1, "quick.new")  # only now, or a pull could get it if the server's timer is late
    assert shop.wait_in_sync(stream="QUICK").totals("QUICK", "billing").redelivered == 2


def test_consumer_delete_recreate_and_stream_purge(shop: Shop) -> None:
    """A deleted consumer disappears, a recreated one starts empty, and a purge clears the backlog."""
    shop.consumer()
    shop.publish(3)
    shop.fetch(2)
    shop.wait_in_sync()
    run(shop.js().delete_consumer("ORDERS", "billing"))
    state = shop.until(lambda s: not s.consumers)
    assert state.deleted == {"ORDERS": "billing"}
    shop.consumer()
    shop.subs.clear()
    state = shop.wait_in_sync()
    assert state.consumers["ORDERS/billing"].cells == {}
    shop.fetch(1)
    shop.wait_in_sync()
    run(shop.js().purge_stream("ORDERS"))
    shop.publish(1)
    state = shop.wait_in_sync()
    assert state.totals("ORDERS", "billing").stored == 1
    run(shop.js().delete_stream("ORDERS"))
    state = shop.until(lambda s: not s.streams)
    check(acks, state)


def test_view_matches_server_after_crash(shop: Shop) -> None:
    """After SIGKILL and a restart, the view shows the state that the server recovered."""
    shop.consumer(ack_wait=20)
    shop.publish(6)
    messages = shop.fetch(4)
    shop.respond("ack", messages[0])
    shop.wait_in_sync()
    shop.lab.server("n1").kill()
    check_picture(shop.state())
    shop.lab.server("n1").start()
    state = shop.wait_in_sync()
    assert state.totals("ORDERS", "billing").ack_pending == 3
    shop.respond("ack", *messages[1:])
    assert shop.wait_in_sync().consumers["ORDERS/billing"].floor == 4


def test_totals_are_exact_for_20000_messages(shop: Shop) -> None:
    """With 20 000 messages and several consumers, columns aggregate messages but the totals are exact."""
    shop.consumer("billing", max_ack_pending=8000)
    shop.consumer("every", ack_policy="all", max_ack_pending=50_000)
    shop.consumer("idle")
    client = run(shop.lab.client("shop"))

    async def publish() -> None:
        for i in range(20_000):
            await client.publish("orders.new", b"x")
            if i % 2000 == 0:
                await client.flush()
        for _ in range(2):
            await client.flush()

    client.trace = False
    run(publish())
    held = [m for _ in range(5) for m in shop.fetch(1000)]
    every = [m for _ in range(6) for m in shop.fetch(1000, "w2", "every")]
    shop.respond("ack", every[-500])
    shop.respond("ack", *held[::2])
    state = shop.wait_in_sync("billing", "every", "idle", selections=["msg/ORDERS/2@billing"])
    assert state.totals("ORDERS", "billing").ack_pending > 1500
    assert state.totals("ORDERS", "idle").stored == 20_000
    scene = check(acks, state)
    assert len(msgspec.json.encode(scene)) < 256 * 1024
    assert sum(len(c.cells) for c in state.consumers.values()) <= 5000


def test_held_messages_have_buttons(shop: Shop) -> None:
    """Messages held by the lab have ack buttons; those held by a client show a hint instead."""
    shop.consumer()
    shop.publish(2)
    shop.fetch(1)
    parse("js consumer next ORDERS billing --hold").run()
    state = shop.until(lambda s: len(cells(s)) == 2)
    mine, theirs = "msg/ORDERS/2@billing", "msg/ORDERS/1@billing"
    scene = check_picture(state, mine, theirs)
    actions = {m.key: [a.line for a in m.actions] for m in walk(scene.marks) if m.actions and m.message}
    to = "ORDERS billing 2"
    lines = [f"natslab ack {to}", f"natslab nak {to}", f"natslab nak {to} --delay 5s", f"natslab wpi {to}",
             f"natslab term {to}"]  # fmt: skip
    assert actions == {mine: lines}
    state.selection = mine
    buttons = [m for m in walk(acks.draw(state).marks) if m.actions and m.key.startswith("card/")]
    assert [b.actions[0].line for b in buttons] == lines
    state.selection = theirs
    assert "%js consumer next ORDERS billing --hold" in texts(acks.draw(state))
    parse(lines[0]).run()
    assert cells(shop.wait_in_sync())[2] == "acked"


def test_deliver_new_ignores_earlier_messages(shop: Shop) -> None:
    """Messages stored before the consumer's first delivery have no status in its lane."""
    shop.publish(3)
    shop.consumer(deliver_policy="new")
    shop.publish(1)
    shop.respond("ack", *shop.fetch(1))
    state = shop.wait_in_sync()
    assert state.totals("ORDERS", "billing").acked == 1
    assert [state.status(state.consumers["ORDERS/billing"], seq) for seq in (1, 3, 4)] == ["", "", "acked"]


def test_ack_floor_passes_exhausted_messages(shop: Shop) -> None:
    """After the last ack nothing is pending and the floor advances; the state file's numbers then wrap."""
    shop.consumer(backoff=[0.1, 0.1, 0.3], max_deliver=3)
    shop.publish(1)
    for _ in range(3):
        shop.fetch(1)
    shop.until(lambda s: shop.fetch(1, timeout=0.2) or cells(s) == {1: "exhausted"})
    shop.publish(1)
    shop.respond("ack", *shop.fetch(1))
    shop.until(lambda s: s.consumers["ORDERS/billing"].file_consumer_seq == 4)
    state = shop.wait_in_sync()
    assert cells(state) == {1: "exhausted", 2: "acked"}


def test_last_per_subject_skips_older_messages(shop: Shop) -> None:
    """Skipped messages count as neither stored nor settled, and the counters match the server's."""
    for subject, count in (("orders.a", 3), ("orders.b", 3), ("orders.a", 2)):
        shop.publish(count, subject)
    shop.until(lambda s: "ORDERS" in s.streams and s.streams["ORDERS"].last == 8)
    shop.consumer(deliver_policy="last_per_subject", filter_subject=">")
    state = shop.wait_in_sync()
    mine = state.consumers["ORDERS/billing"]
    assert [state.status(mine, seq) for seq in (1, 5, 6, 7, 8)] == ["", "", "stored", "", "stored"]
    shop.publish(2, "orders.a")
    messages = shop.fetch(3)
    assert [m.metadata.sequence.stream for m in messages] == [6, 8, 9]
    shop.respond("ack", messages[0], messages[1])
    state = shop.wait_in_sync()
    mine = state.consumers["ORDERS/billing"]
    assert [state.status(mine, seq) for seq in range(5, 11)] == ["", "acked", "", "acked", "flight", "stored"]
    totals = state.totals("ORDERS", "billing")
    assert (totals.acked, totals.stored, totals.flight) == (2, 1, 1)


def test_last_per_subject_with_filter(shop: Shop) -> None:
    """Only the last messages of matching subjects count, and a redelivered message counts once."""
    for subject in ("orders.a", "orders.b", "orders.a", "orders.b", "orders.c"):
        shop.publish(1, subject)
    shop.consumer(deliver_policy="last_per_subject", filter_subjects=["orders.a", "orders.c"])
    shop.respond("nak", *shop.fetch(5))
    shop.respond("ack", *shop.fetch(5))
    state = shop.wait_in_sync()
    mine = state.consumers["ORDERS/billing"]
    assert [state.status(mine, seq) for seq in range(1, 6)] == ["", "", "acked", "", "acked"]
    assert (mine.dseq, mine.repeats, state.totals("ORDERS", "billing").acked) == (4, 2, 2)


@pytest.mark.parametrize("policy", ["new", "last", "by_start_sequence", "by_start_time"])
def test_start_sequence_follows_deliver_policy(shop: Shop, policy: str) -> None:
    """The start sequence is found from any subset and order of events, and earlier messages are ignored."""
    shop.publish(5)
    how: dict[str, Any] = {"deliver_policy": policy}
    if policy == "by_start_sequence":
        how["opt_start_seq"] = 6
    if policy == "by_start_time":
        how["opt_start_time"] = datetime.now(UTC).isoformat()
    shop.consumer(**how)
    shop.wait_in_sync()
    shop.publish(4)
    first = 5 if policy == "last" else 6
    messages = shop.fetch(3)
    assert [m.metadata.sequence.stream for m in messages] == [first, first + 1, first + 2]
    shop.wait_in_sync()
    shop.respond("ack", *messages)
    state = shop.wait_in_sync()
    assert state.totals("ORDERS", "billing").acked == 3

    def of(event: Event, what: str, handed: int) -> bool:
        return isinstance(event, Snap) and event.what == what and handed <= _delivery_count(event)

    events = shop.lab.tape.between(0, shop.lab.tape.head)
    for kept in (
        [e for e in events if not of(e, "consumer", 0)],  # deliveries only
        [
            e
            for e in events
            if not isinstance(e, Deliver) and (not isinstance(e, Snap) or of(e, "consumer", 1))
        ],
        [e for e in events if of(e, "consumer", 1)] + [e for e in events if isinstance(e, Deliver)],
    ):
        again = acks.start()
        for event in kept:
            acks.fold(again, event)
        assert again.consumers["ORDERS/billing"].first == first
        totals = again.totals("ORDERS", "billing")
        assert totals.acked + totals.flight + totals.unknown == 3


def test_attempts_are_kept_below_the_ack_floor(shop: Shop) -> None:
    """An acked message keeps its attempt count; the server's counter covers only unsettled messages."""
    shop.consumer()
    shop.publish(3)
    shop.respond("nak", *shop.fetch(2))
    again = shop.fetch(2)
    assert [m.metadata.num_delivered for m in again] == [2, 2]
    assert shop.wait_in_sync().totals("ORDERS", "billing").redelivered == 2
    shop.respond("ack", *again)
    state = shop.wait_in_sync()
    mine = state.consumers["ORDERS/billing"]
    assert (mine.floor, mine.dseq, mine.repeats) == (2, 4, 2)
    assert [mine.cells[seq].attempt for seq in (1, 2)] == [2, 2]
    assert [[a.end for a in mine.cells[seq].attempts] for seq in (1, 2)] == [["nak", "acked"]] * 2
    totals = state.totals("ORDERS", "billing")
    assert (totals.redelivered, totals.acked, totals.stored) == (0, 2, 1)
    assert texts(check_picture(state)).count("×2") == 2


def test_stale_advisory_keeps_recreated_consumer(shop: Shop) -> None:
    """A delete or create advisory that is older than the successor's report leaves the successor alone."""
    shop.publish(3)
    shop.consumer(deliver_policy="new")
    shop.publish(2)
    shop.fetch(2)
    state = shop.wait_in_sync()
    for action, kind in (
        ("delete", "consumer_action"),
        ("create", "consumer_action"),
        ("delete", "stream_action"),
    ):
        said = {"type": f"io.nats.jetstream.advisory.v1.{kind}", "stream": "ORDERS", "consumer": "billing"}
        mine = state.consumers["ORDERS/billing"]
        mine.changed = state.streams["ORDERS"].active = -9.0  # known only from reports
        told = min(mine.reported_at, state.streams["ORDERS"].reported_at)
        before = msgspec.json.encode(mine)
        acks.fold(
            state,
            Snap(t=told - 0.01, what="advisory", source="advisories", data={**said, "action": action}),
        )
        assert msgspec.json.encode(state.consumers["ORDERS/billing"]) == before
    later = Snap(
        t=mine.reported_at + 1, what="advisory", source="advisories", data={**said, "action": "delete"}
    )
    acks.fold(state, later)
    assert not state.streams and not state.consumers


def test_late_term_keeps_the_recorded_expiry(shop: Shop) -> None:
    shop.consumer(ack_wait=0.3)
    shop.publish(1)
    (message,) = shop.fetch(1)
    shop.until(lambda s: cells(s) == {1: "expired"})
    shop.respond("term", message)
    state = shop.until(lambda s: cells(s) == {1: "terminated"})
    (life,) = state.consumers["ORDERS/billing"].cells[1].attempts
    assert life.end == "terminated" and life.t + 0.25 < life.timed_out_at < life.ended
    check_picture(state)
    state.selection = "msg/ORDERS/1@billing"
    assert mentions(texts(acks.draw(state)), "ack_wait", "+TERM", "w1")


def test_stale_report_does_not_undo_newer_delivery(shop: Shop, monkeypatch) -> None:
    shop.consumer()
    shop.publish(1)
    pull = run(shop.js("w1").pull_subscribe_bind(durable="billing", stream="ORDERS"))
    shop.wait_in_sync()
    ask, fetches = shop.lab.fleet.query, []

    async def ask_and_read_late(server: str, report: str, **body: Any) -> Any:
        reply = await ask(server, report, **body)
        if report == "jsz" and not fetches:
            fetches.append(asyncio.create_task(pull.fetch(1, timeout=TIMEOUT)))
            await asyncio.sleep(LAG + 0.1)
        return reply

    monkeypatch.setattr(shop.lab.fleet, "query", ask_and_read_late)
    shop.until(lambda s: cells(s) == {1: "flight"})
    (attempt,) = shop.wait_in_sync().consumer("ORDERS", "billing").cells[1].attempts
    assert attempt.client == "w1"


@pytest.mark.parametrize("storage", ["file", "memory"])
def test_subject_purge_leaves_messages_ack_pending(shop: Shop, storage: str) -> None:
    """Above the ack floor, the server keeps waiting for acks of messages purged from the middle."""
    shop.stream("SOME", storage=storage)
    for name, acked, pending in (("billing", 0, 3), ("audit", 2, 1)):
        shop.consumer(name, stream="SOME", ack_wait=2)
        run(shop.js().purge_stream("SOME"))
        for subject in "abab":
            shop.publish(1, f"some.{subject}")
        shop.respond("ack", shop.fetch(4, stream="SOME", name=name)[acked])
        run(shop.js().purge_stream("SOME", subject="some.b"))
        state = shop.wait_in_sync(name, stream="SOME")
        # After the deadline the server no longer waits for purged messages.
        assert state.totals("SOME", name).ack_pending in (pending, 1)
    shop.until(lambda s: all(c.state != "flight" for c in s.consumer("SOME", "audit").cells.values()))
    assert [m.subject for m in shop.fetch(4, stream="SOME", name="audit")] == ["some.a"]
    shop.wait_in_sync("billing", "audit", stream="SOME")


@pytest.mark.parametrize("storage", ["file", "memory"])
def test_recreated_consumer_keeps_its_early_deliveries(shop: Shop, storage: str) -> None:
    """Deliveries by a recreated consumer belong to it, even if they precede the advisory."""
    shop.stream("AGAIN", storage=storage)
    shop.publish(5, "again.a")
    shop.consumer(stream="AGAIN")
    shop.respond("ack", *shop.fetch(3, stream="AGAIN"))
    shop.wait_in_sync(stream="AGAIN")
    run(shop.js().delete_consumer("AGAIN", "billing"))
    shop.consumer(stream="AGAIN")
    shop.fetch(2, stream="AGAIN")
    mine = shop.wait_in_sync(stream="AGAIN").consumers["AGAIN/billing"]
    assert {seq: cell.state for seq, cell in mine.cells.items()} == {1: "flight", 2: "flight"}


def _delivery_count(event: Snap) -> int:
    """Return the number of deliveries in a consumer report."""
    return int((event.data.get("delivered") or {}).get("consumer_seq", 0))


def test_unknown_start_sequence_only_counts_deliveries(shop: Shop) -> None:
    """If neither the start nor a delivery was observed, no message is marked as settled or acked."""
    shop.publish(5)
    shop.consumer(deliver_policy="new")
    shop.publish(2)
    shop.respond("ack", *shop.fetch(2))
    shop.wait_in_sync()
    state = acks.start()
    newest = [e for e in shop.lab.tape.between(0, shop.lab.tape.head) if isinstance(e, Snap)]
    for what in ("stream", "consumer"):
        acks.fold(state, [e for e in newest if e.what == what][-1])
    mine = state.consumers["ORDERS/billing"]
    assert [state.status(mine, seq) for seq in range(1, 8)] == [""] * 7
    assert (state.totals("ORDERS", "billing").acked, state.totals("ORDERS", "billing").unknown) == (0, 2)
    check(acks, state)
