"""The stream view, on a real server."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from natslab.clients.jsapi import Api
from natslab.commands.run import parse
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab
from natslab.tape.event import Store
from natslab.views import stream
from natslab.views.stream import State, Stream
from natslab.views.stream.state import MAX_SLOTS
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed

NS = 1_000_000_000


# --- on a real server ------------------------------------------------------------------------


class Desk:
    """Runs commands and JetStream API calls in a lab, and reads the stream view."""

    def __init__(self, lab: Lab, wait_for: Callable[..., float]) -> None:
        self.lab = lab
        self.wait = wait_for

    def do(self, line: str) -> Any:
        return parse(line).run()

    def make(self, name: str, *subjects: str, **config: Any) -> None:
        async def call() -> None:
            api = Api(await self.lab.client("maker"))
            body = {"name": name, "subjects": list(subjects), "storage": "file", **config}
            await api.call(f"STREAM.CREATE.{name}", body)

        self.lab.run_coroutine(call())

    def consumer(self, name: str, consumer: str, **config: Any) -> None:
        async def call() -> None:
            api = Api(await self.lab.client("maker"))
            body = {"durable_name": consumer, "ack_policy": "explicit", **config}
            await api.call(f"CONSUMER.CREATE.{name}.{consumer}", {"stream_name": name, "config": body})

        self.lab.run_coroutine(call())

    def pub(self, subject: str, times: int = 1, headers: str = "", core: bool = False) -> None:
        for _ in range(times):
            with contextlib.suppress(NatslabError):  # some tests expect the publish to be rejected
                self.do(f"nats pub {subject} hello {'' if core else '-J'} --as shop {headers} -q")

    def state(self, *of: str) -> State:
        state: State = self.lab.view("stream", *of).state
        return state

    def sentence(self):
        return stream.describe(self.state("ORDERS"))[0]

    def stream(self, name: str = "ORDERS") -> Stream:
        return self.state(name).streams[name]

    def until(self, condition: Callable[[Stream], object], name: str = "ORDERS") -> Stream:
        """Wait until `condition` is true of the stream, check the pictures and return the stream."""
        self.wait(lambda: name in self.state(name).streams and condition(self.stream(name)))
        check(stream, self.state(name), timed=True)
        check(stream, self.state(), timed=True)
        return self.stream(name)

    def server_state(self, name: str = "ORDERS") -> dict[str, Any]:
        """Return the stream's state as the server reports it."""

        async def call() -> dict[str, Any]:
            api = Api(await self.lab.client("maker"))
            state: dict[str, Any] = (await api.call(f"STREAM.INFO.{name}"))["state"]
            return state

        return self.lab.run_coroutine(call())

    def assert_matches_server(self, name: str = "ORDERS") -> None:
        """Assert that the view's counters equal the server's."""
        told = self.server_state(name)
        mine = self.stream(name)
        assert (mine.messages, mine.differs) == (told["messages"], 0)
        assert mine.last == told["last_seq"] and mine.bytes == told["bytes"]
        if told["messages"]:
            assert mine.first == told["first_seq"]


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    with Lab.up() as lab:
        yield lab


@pytest.fixture
def desk(shared: Lab, wait_for: Callable[..., float]) -> Iterator[Desk]:
    """A desk on the shared lab. Streams are deleted after each test."""
    desk = Desk(shared, wait_for)
    yield desk
    for name in list(desk.state().streams):
        if desk.state().streams[name].exists:
            desk.do(f"js stream rm {name} -f")


def test_max_msgs_discard_old(desk: Desk, snapshot) -> None:
    desk.make("ORDERS", "orders.>", max_msgs=5)
    desk.pub("orders.eu", 4)
    desk.pub("orders.us", 4)
    orders = desk.until(lambda s: s.messages == 5 and sum(s.reasons.values()) == 3)
    assert orders.kept == [4, 5, 6, 7, 8] and orders.reasons == {"max_msgs": 3}
    assert orders.removed == {1: "max_msgs", 2: "max_msgs", 3: "max_msgs"}
    assert orders.per_subject == {"orders.eu": 1, "orders.us": 4}
    assert desk.sentence() == snapshot
    desk.assert_matches_server()


def test_max_msgs_discard_new(desk: Desk, snapshot) -> None:
    desk.make("ORDERS", "orders.>", max_msgs=3, discard="new")
    desk.pub("orders.eu", 5)
    orders = desk.until(lambda s: s.refused == 2 and s.messages == 3)
    assert orders.full == "max_msgs" and not orders.lets_in("orders.eu")
    answer = orders.answers["orders.eu"]
    assert (answer.what, answer.code, answer.count) == ("refused", 10077, 2)
    assert desk.sentence() == snapshot
    desk.pub("orders.eu", core=True)
    desk.assert_matches_server()


def test_max_bytes(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", max_bytes=300)
    desk.pub("orders.eu", 12)
    orders = desk.until(lambda s: s.came == 12 and sum(s.reasons.values()) + s.messages == 12)
    assert set(orders.reasons) == {"max_bytes"} and 0 < orders.bytes <= 300
    desk.assert_matches_server()


def test_max_age(desk: Desk, snapshot) -> None:
    desk.make("ORDERS", "orders.>", max_age=NS // 2)
    desk.pub("orders.eu", 3)
    orders = desk.until(lambda s: s.reasons == {"max_age": 3})
    assert orders.kept == [] and orders.came == 3 and orders.first == 4
    assert desk.sentence() == snapshot


def test_max_age_of_messages_that_expired_before_they_were_read(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", max_age=NS // 10)
    with desk.lab.measured():  # the stream's files are not read meanwhile
        desk.pub("orders.eu", 3)
        desk.wait(lambda: desk.server_state()["first_seq"] == 4)
    assert desk.until(lambda s: sum(s.reasons.values()) == 3).reasons == {"max_age": 3}


def test_a_subject_at_its_limit_still_gets_in(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", max_msgs=4, max_msgs_per_subject=2, discard="new")
    desk.pub("orders.eu", 2)
    desk.pub("orders.us", 2)
    orders = desk.until(lambda s: s.messages == 4)
    assert orders.lets_in("orders.eu") and not orders.lets_in("orders.asia")
    desk.pub("orders.asia")
    desk.pub("orders.eu")
    orders = desk.until(lambda s: s.refused == 1 and s.reasons == {"max_msgs_per_subject": 1})
    assert orders.kept == [2, 3, 4, 5] and orders.answers["orders.eu"].seq == 5
    desk.assert_matches_server()


def test_discard_new_per_subject(desk: Desk) -> None:
    desk.make(
        "ORDERS", "orders.>", max_msgs=9, max_msgs_per_subject=2, discard="new", discard_new_per_subject=True
    )
    desk.pub("orders.eu", 3)
    orders = desk.until(lambda s: s.refused == 1)
    assert orders.per_subject == {"orders.eu": 2} and not orders.lets_in("orders.eu")
    assert orders.lets_in("orders.us")


@pytest.mark.slow
def test_duplicates_inside_and_outside_the_window(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", duplicate_window=3600 * NS)
    desk.pub("orders.eu", 2, "-H Nats-Msg-Id:a")
    orders = desk.until(lambda s: s.duplicates == 1)
    assert orders.kept == [1] and orders.slots[1].twice == 1 and orders.slots[1].id == "a"
    # The server restarts its timer before it stores the new window, so the timer may read the previous one.
    desk.do("js stream edit ORDERS --dupe-window 200ms -f")
    desk.do("js stream edit ORDERS --dupe-window 100ms -f")
    shortened = desk.lab.tape.now()
    desk.wait(lambda: desk.lab.tape.now() > shortened + 1)
    desk.pub("orders.eu", 1, "-H Nats-Msg-Id:a")
    assert desk.until(lambda s: s.messages == 2).duplicates == 1


def test_delete_and_purge(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>")
    desk.pub("orders.eu", 5)
    desk.pub("orders.us", 5)
    desk.do("js stream rmm ORDERS 3 -f")
    orders = desk.until(lambda s: s.reasons == {"deleted": 1})
    assert orders.removed == {3: "deleted"} and 3 not in orders.kept
    desk.do("js stream purge ORDERS --subject orders.us -f")
    orders = desk.until(lambda s: s.reasons.get("purged") == 5)
    assert orders.kept == [1, 2, 4, 5]
    desk.assert_matches_server()
    desk.do("js stream purge ORDERS --seq 4 -f")
    assert desk.until(lambda s: s.reasons.get("purged") == 7).kept == [4, 5]
    desk.do("js stream purge ORDERS --keep 1 -f")
    assert desk.until(lambda s: s.reasons.get("purged") == 8).kept == [5]
    desk.do("js stream purge ORDERS -f")
    orders = desk.until(lambda s: s.reasons.get("purged") == 9)
    assert orders.messages == 0 and orders.first == 11
    desk.assert_matches_server()


def test_mark_actions_delete_and_purge(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>")
    desk.pub("orders.eu", 2)
    desk.until(lambda s: s.messages == 2)
    found = keyed(stream.draw(desk.state("ORDERS")))
    desk.do(found["msg/ORDERS/1"].actions[0].line)
    desk.until(lambda s: s.removed == {1: "deleted"})
    desk.do(found["shelf/ORDERS/orders.eu"].actions[0].line)
    desk.until(lambda s: s.reasons == {"deleted": 1, "purged": 1})


def test_a_work_queue(desk: Desk, snapshot) -> None:
    desk.make("ORDERS", "jobs", retention="workqueue")
    desk.consumer("ORDERS", "w")
    desk.pub("jobs", 5)
    desk.do("js consumer next ORDERS w --count 2 --ack")
    desk.do("js consumer next ORDERS w --hold")
    orders = desk.until(lambda s: s.reasons == {"acked": 2} and 3 in s.readers["w"].hands)
    assert orders.kept == [3, 4, 5] and orders.removed == {1: "acked", 2: "acked"}
    assert orders.readers["w"].hands[3].state == "out" and orders.readers["w"].hands[3].held
    scene = stream.draw(desk.state("ORDERS"))
    assert scene.note[0][0] == snapshot
    desk.do(keyed(scene)["msg/ORDERS/3"].actions[0].line)
    orders = desk.until(lambda s: s.reasons == {"acked": 3})
    assert orders.kept == [4, 5]
    desk.assert_matches_server()


@pytest.mark.parametrize("consumers", [0, 1, 2])
def test_interest_stream_removes_after_all_acks(desk: Desk, consumers: int) -> None:
    desk.make("ORDERS", "ev", retention="interest")
    names = ["audit", "mail"][:consumers]
    for name in names:
        desk.consumer("ORDERS", name)
    desk.pub("ev", 3)
    if not consumers:
        orders = desk.until(lambda s: s.reasons == {"no interest": 3})
        assert orders.kept == [] and orders.came == 3
        return
    desk.until(lambda s: s.messages == 3 and len(s.readers) == consumers)
    for i, name in enumerate(names):
        desk.do(f"js consumer next ORDERS {name} --count 2 --ack")
        last = i == consumers - 1
        gone = 2 if last else 0

        def torn(s: Stream, name: str = name, gone: int = gone) -> bool:
            return s.readers[name].settled(2) and s.reasons.get("acked", 0) == gone

        orders = desk.until(torn)
        assert orders.messages == (1 if last else 3)
    desk.assert_matches_server()


def test_ttl_of_one_message(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", allow_msg_ttl=True)
    # this keeps the block file, so the next message is readable even after it expires
    desk.pub("orders.eu", 1)
    desk.until(lambda s: s.kept == [1])
    start = desk.lab.tape.head
    desk.pub("orders.eu", 1, "-H Nats-TTL:1s500ms")  # the server counts whole seconds
    orders = desk.until(lambda s: s.removed == {2: "ttl"} and s.kept == [1])
    assert orders.expires(orders.slots[1]) == 0
    stored = [e for e in desk.lab.tape.between(start, desk.lab.tape.head) if isinstance(e, Store)]
    assert desk.lab.view("stream", "ORDERS").at(stored[0].n).streams["ORDERS"].slots[2].ttl == 1.0


def test_rollup(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>", allow_rollup_hdrs=True)
    desk.pub("orders.eu", 3)
    desk.pub("orders.us", 1)
    desk.pub("orders.eu", 1, "-H Nats-Rollup:sub")
    orders = desk.until(lambda s: s.messages == 2 and sum(s.reasons.values()) == 3)
    assert orders.reasons == {"rollup": 3} and orders.kept == [4, 5]


def test_recreated_stream_starts_empty(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>")
    desk.pub("orders.eu", 3)
    desk.until(lambda s: s.messages == 3)
    desk.do("js stream rm ORDERS -f")
    desk.until(lambda s: not s.exists)
    desk.make("ORDERS", "orders.>", max_msgs=1)
    desk.pub("orders.us", 2)
    orders = desk.until(lambda s: s.reasons == {"max_msgs": 1})
    assert orders.kept == [2] and orders.per_subject == {"orders.us": 1}


def test_memory_stream_is_tracked_from_events(desk: Desk, snapshot) -> None:
    desk.make("ORDERS", "orders.>", storage="memory", max_msgs=3)
    desk.pub("orders.eu", 5)
    orders = desk.until(lambda s: s.messages == 3 and s.came == 5 and len(s.kept) == 3)
    assert orders.by_events and orders.kept == [3, 4, 5] and orders.reasons == {"max_msgs": 2}
    assert desk.lab.view("stream", "ORDERS").describe() == snapshot


def test_100000_messages_are_counted_exactly(desk: Desk) -> None:
    desk.make("ORDERS", "orders.>")
    desk.do("nats pub orders.eu hello --count 100000 --as shop -q")
    orders = desk.until(lambda s: s.messages == 100_000 and s.per_subject.get("") is None)
    assert len(orders.slots) <= MAX_SLOTS and orders.first == 1 and orders.last == 100_000
    assert mentions(desk.sentence(), "ORDERS", "100 000")


@pytest.mark.slow
@pytest.mark.live_pictures
def test_file_stream_survives_a_server_crash(wait_for: Callable[..., float], snapshot) -> None:
    with Lab.up() as lab:
        desk = Desk(lab, wait_for)
        desk.make("ORDERS", "orders.>", max_msgs=4)
        desk.make("MEM", "mem", storage="memory")
        desk.pub("orders.eu", 6)
        desk.pub("mem", 3)
        desk.until(lambda s: s.reasons == {"max_msgs": 2})
        desk.until(lambda s: s.messages == 3, "MEM")
        lab.servers["n1"].kill()
        assert lab.view("stream", "ORDERS").describe() == snapshot
        check(stream, desk.state(), timed=True)
        lab.servers["n1"].start()
        desk.until(lambda s: not s.messages, "MEM")
        desk.pub("orders.us", 1)
        orders = desk.until(lambda s: s.last == 7 and s.messages == 4 and len(s.kept) == 4)
        assert orders.kept == [4, 5, 6, 7]
        lab.servers["n1"].restart()
        assert desk.until(lambda s: s.messages == 4).kept == [4, 5, 6, 7]


@pytest.mark.slow
@pytest.mark.live_pictures
@pytest.mark.parametrize(("servers", "looks_between"), [(3, True), (1, True), (1, False)])
def test_messages_lost_in_a_power_cut_are_shown_and_their_sequences_reused(
    servers: int, looks_between: bool, tmp_path: Path
) -> None:
    with Lab.start(servers=servers) as lab, pytest.MonkeyPatch.context() as monkeypatch:

        def look() -> stream.Stream:
            lab.settle(TIMEOUT)
            state = lab.view("stream").state
            check(stream, state)
            return state.streams["RENT"]

        stores = {name: lab.fleet.folder / name / "store" for name in lab.servers}
        lab.run(f"js stream add RENT --subjects rent --replicas {servers} --defaults")
        lab.run("nats pub rent synced --count 5 -J")
        if servers > 1:
            lab.run("natslab wait replicas RENT")
        for name, store in stores.items():
            shutil.copytree(store, tmp_path / name)
        lab.run("nats pub rent cached --count 3 -J")
        assert look().messages == 8
        if not looks_between:  # the new messages are stored before the restarted server's first report
            monkeypatch.setattr("natslab.sources.streams.StreamSource._was_deleted", lambda *_: True)
        for name, store in stores.items():
            lab.run(f"natslab kill {name} -f")
            shutil.rmtree(store)
            shutil.copytree(tmp_path / name, store)
        for name in stores:
            lab.run(f"natslab restart {name}")
        if servers > 1:
            lab.run("natslab wait replicas RENT")
        if looks_between:
            rent = look()
            assert (rent.messages, rent.came, rent.removed) == (5, 8, dict.fromkeys((6, 7, 8), "lost"))
        lab.run("nats pub rent new --count 4 -J --timeout 30s")
        monkeypatch.undo()
        rent = look()
        assert [slot.text for slot in rent.slots.values()] == ["synced"] * 5 + ["new"] * 4
        assert (rent.messages, rent.came, rent.reasons, rent.removed) == (9, 12, {"lost": 3}, {})
