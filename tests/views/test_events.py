"""The events view, which lists what happened as one line of text per entry."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab import server_version
from natslab.drawing.scene import NARROW, Scene, Text, walk
from natslab.drawing.svg import to_svg
from natslab.runtime.lab import Lab
from natslab.sources import advisories
from natslab.tape.event import Ack, Conn, Drop, Event, Leader, Link, Mark, Quorum, Server, Snap
from natslab.views import events
from natslab.views.events.state import MAX_ENTRIES, MAX_LIVES, State
from natslab.views.events.text import format_entry
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted


class Story:
    """Feeds the events view the events of a lab."""

    def __init__(self, *of: str) -> None:
        self.state = events.start(of)
        self.t = 0.0
        self.n = 0
        self.told: list[Event] = []

    def tell(self, event: Event, after: float = 0.002) -> Story:
        self.t += after
        self.n += 1
        event.t, event.n = self.t, self.n
        self.told.append(event)
        events.fold(self.state, event)
        return self

    def after(self, seconds: float) -> Story:
        self.t += seconds
        return self

    def server(self, *names: str, state: Any = "up", why: str = "", cluster: str = "") -> Story:
        for name in names:
            self.tell(Server(name=name, place=name, state=state, version="2.15.1", why=why, cluster=cluster))
        return self

    def link(self, a: str, b: str, state: Any = "open", kind: Any = "route", **more: Any) -> Story:
        more.setdefault("connected", state == "open")
        return self.tell(Link(a=a, b=b, type=kind, state=state, **more))

    def conn(self, client: str, place: str, state: Any = "open", why: str = "") -> Story:
        return self.tell(Conn(client=client, place=place, state=state, why=why, account="A"))

    def advisory(self, kind: str, place: str = "n1", **data: Any) -> Story:
        told = {"type": f"io.nats.jetstream.advisory.v1.{kind}", **data}
        return self.tell(Snap(what="advisory", place=place, data=told))

    def audit(self, subject: str, **data: Any) -> Story:
        return self.advisory("api_audit", subject=f"$JS.API.{subject}", request="", client="shop", **data)

    def fault(self, line: str, ok: bool = True) -> Story:
        return self.tell(Mark(what="fault", text=line, ok=ok))

    @property
    def lines(self) -> list[str]:
        return [format_entry(e) for e in self.state.entries]


def texts(scene: Scene) -> list[str]:
    return ["".join(t for t, _ in m.runs) for m in walk(scene.marks) if isinstance(m, Text)]


def started_cluster(n: int = 3, *of: str) -> Story:
    names = [f"n{i + 1}" for i in range(n)]
    story = Story(*of).server(*names, cluster="C1" if n > 1 else "")
    for i, a in enumerate(names):
        for b in names[i + 1 :]:
            story.link(a, b)
    if n > 1:
        story.tell(Leader(group="_meta_", leader="n2", term=1, place="n2"))
    return story


def killed() -> Story:
    story = started_cluster().after(4)
    story.conn("shop", "n1").conn("billing", "n2").conn("audit", "n2")
    story.advisory("stream_action", stream="ORDERS", action="create")
    story.tell(
        Snap(what="group", data={"group": "S-R3F-x", "type": "stream", "stream": "ORDERS", "consumer": ""})
    )
    story.tell(Leader(group="S-R3F-x", leader="n2", term=1, place="n2"))
    story.advisory("consumer_action", stream="ORDERS", consumer="billing", action="create")
    story.after(9).fault("natslab kill n2").server("n2", state="down", why="killed")
    story.link("n1", "n2", connected=False, why="n2 is down").link(
        "n2", "n3", connected=False, why="n2 is down"
    )
    story.conn("billing", "n2", "lost", "unexpected EOF").conn("audit", "n2", "lost", "unexpected EOF")
    story.after(0.02).conn("billing", "n3").conn("audit", "n1")
    story.after(4.4).tell(Leader(group="_meta_", leader="n3", term=2, place="n3"))
    story.after(1.1).tell(Leader(group="S-R3F-x", leader="n1", term=2, place="n1"))
    story.after(40).fault("natslab restart n2").server("n2")
    return story.link("n1", "n2").link("n2", "n3")


def partitioned() -> Story:
    story = started_cluster().after(3).fault("natslab cut --isolate n3")
    story.link("n1", "n3", "cut").link("n2", "n3", "cut")
    story.after(11).tell(Quorum(group="S-R3F-y", lost=True, place="n3"))
    story.after(2).fault("natslab heal").link("n1", "n3", connected=False).link("n2", "n3", connected=False)
    story.after(0.7).link("n1", "n3").link("n2", "n3")
    story.tell(Quorum(group="S-R3F-y", lost=False, place="n3"))
    story.after(6).fault("natslab delay n1 n2 200ms").link("n1", "n2", "delayed", delay=0.2, connected=True)
    story.after(7).fault("natslab freeze n1").server("n1", state="frozen")
    return story.after(3).fault("natslab thaw n1").server("n1")


def messages() -> Story:
    story = started_cluster(1)
    story.advisory("stream_action", stream="JOBS", action="create")
    story.advisory("consumer_action", stream="JOBS", consumer="dd", action="create")
    for seq in (4, 5, 6):
        story.tell(Ack(stream="JOBS", consumer="dd", seq=seq, verb="nak", place="n1", client="w1"))
    story.after(3).tell(Ack(stream="JOBS", consumer="dd", seq=7, verb="expired", how="inferred"))
    story.tell(Ack(stream="JOBS", consumer="dd", seq=7, verb="exhausted", attempt=5, place="n1"))
    story.tell(Ack(stream="JOBS", consumer="dd", seq=8, verb="term", reason="no such order", place="n1"))
    story.audit("STREAM.PURGE.JOBS", purged=12).audit("STREAM.MSG.DELETE.JOBS")
    story.tell(Snap(what="varz", place="n1", data={"slow_consumers": 0}))
    story.tell(Snap(what="varz", place="n1", data={"slow_consumers": 2, "stalled_clients": 1}))
    story.tell(Drop(client="audit", place="n1", why="slow consumer: x", count=12))
    story.conn("audit", "n1").conn("audit", "n1", "closed", "Slow Consumer (Write Deadline)")
    return story.tell(Mark(what="check", text="received == 5"))


def crowd() -> Story:
    story = started_cluster()
    for i in range(40):
        story.conn(f"client {i}", f"n{i % 3 + 1}")
    for i in range(30):
        story.after(2).advisory("stream_action", stream=f"S{i}", action="create")
    return story


def supercluster() -> Story:
    story = Story()
    for cluster in ("EAST", "WEST"):
        story.server(*(f"{cluster}-n{i}" for i in (1, 2, 3)), cluster=cluster)
    for a in (1, 2, 3):
        for b in (1, 2, 3):
            story.link(f"EAST-n{a}", f"WEST-n{b}", kind="gateway", connected=a == b)
    story.after(8).fault("natslab cut EAST-n1 WEST-n1").link("EAST-n1", "WEST-n1", "cut", "gateway")
    return story.after(1).server("WEST-n2", state="lame duck")


def hostile() -> Story:
    long = "lorem ipsum dolor sit amet consectetur adipiscing elit sed eiusmod tempor incididunt labor" * 2
    story = Story().server("<n1>", "‮n2", cluster=long).conn(long, "<n1>").link("<n1>", "‮n2", "cut")
    story.fault(f"natslab kill {long}").advisory("stream_action", stream=long, action="delete")
    return story.tell(Ack(stream=long, consumer=long, seq=2**60, verb="term", reason="\x00 <b>" + long))


PICTURES: dict[str, Callable[[], Story]] = {
    "empty": Story,
    "begun": started_cluster,
    "alone": lambda: started_cluster(1),
    "killed": killed,
    "parted": partitioned,
    "messages": messages,
    "crowd": crowd,
    "supercluster": supercluster,
    "hostile": hostile,
}


@pytest.mark.parametrize("name", PICTURES)
def test_picture_is_valid(name: str) -> None:
    story = PICTURES[name]()
    for later in (0, 30):
        story.state.now += later
        scene = check(events, story.state)
        assert scene.sentence
        assert len(to_svg(scene)) < 120_000


# --- entry text -------------------------------------------------------------------------------


def test_simultaneous_events_are_merged() -> None:
    assert mentions(snapshotted(started_cluster().lines), "n1", "n2", "n3", "2.15.1", 3)
    story = started_cluster()
    for i in range(20):
        story.conn(f"c{i}", "n1")
    assert mentions(snapshotted(story.lines[-1]), 20, "n1", "c0", "c1", "c2")
    assert len(story.state.entries[-1].items) == 12
    story.after(5).conn("late", "n2")
    assert mentions(snapshotted(story.lines[-1]), "n2")


def test_links_are_counted_beyond_those_that_are_named() -> None:
    story = Story()
    for i in range(15):
        story.link("hub", f"leaf-{chr(97 + i)}")
    assert mentions(story.lines[-1], 15)


def test_server_kill_is_listed_before_its_effects() -> None:
    story = killed()
    assert mentions(snapshotted(story.lines[7:]), "%natslab kill n2", "n2", 2, "n1", "n3")
    scene = check(events, story.state)
    assert mentions({*texts(scene), events.describe(story.state)[0]}, 9, 40, "13.0", "n2")
    marks = keyed(scene)
    assert [k for k in marks if k.startswith("lane/n2/") and k[-1].isdigit()] == ["lane/n2/1", "lane/n2/3"]


def test_link_and_quorum_entries() -> None:
    assert mentions(
        snapshotted(partitioned().lines[3:11]), "%natslab cut --isolate n3", "n1", "n3", "n2", "S-R3F-y"
    )


def test_quorum_is_not_lost_if_only_old_leader_reports_it() -> None:
    def heard(place: str, leader: str = "n1") -> Story:
        story = started_cluster().advisory("stream_leader_elected", stream="ORDERS", leader=leader)
        data = {"type": "io.nats.jetstream.advisory.v1.stream_quorum_lost", "stream": "ORDERS"}
        return story.after(9).tell(Snap(what="advisory", place=place, data=data))

    stood = heard("n3")
    assert mentions(snapshotted(stood.lines[-1]), "n3", "ORDERS", "n1")
    assert mentions(snapshotted(heard("").lines[-1]), "ORDERS")
    check(events, stood.state)
    assert mentions(snapshotted(heard("n1").lines[-1]), "ORDERS")


def test_exhausted_messages_are_merged() -> None:
    story = started_cluster(1)
    for seq in (4, 5):
        story.tell(Ack(stream="JOBS", consumer="dd", seq=seq, verb="exhausted", attempt=3, place="n1"))
    assert mentions(snapshotted(story.lines[-1]), 2, "JOBS", 4, 5, "dd")


def test_acks_ignored_by_the_server_are_not_listed():
    story = started_cluster(1)
    story.tell(Ack(stream="JOBS", consumer="dd", seq=2, verb="nak", place="n1", ignored=True))
    story.tell(Ack(stream="JOBS", consumer="dd", seq=3, verb="term", place="n1", ignored=True))
    assert not {"nak", "term"} & {entry.verb for entry in story.state.entries}


def test_nak_term_and_expiry_entries() -> None:
    story = messages()
    assert mentions(snapshotted(story.lines[3:]), "dd", 3, "JOBS", 4, 5)
    guessed = [e.verb for e in story.state.entries if e.is_inferred]
    assert guessed == ["expired"]
    assert any(m.classes.endswith("inferred") for m in walk(check(events, story.state).marks))


def test_failed_fault_command_is_marked_refused() -> None:
    story = started_cluster().fault("natslab kill n9").fault("natslab kill n9", ok=False)
    assert [(e.verb, e.items) for e in story.state.of_kind("fault")] == [("refused", ["natslab kill n9"])]
    assert "refused" in " ".join(texts(check(events, story.state)))


def test_election_from_two_sources_is_listed_once() -> None:
    story = started_cluster()
    story.tell(Leader(group="S-R3F-x", leader="n1", term=2, place="n1"))
    assert mentions(snapshotted(story.lines[-1]), "n1", "S-R3F-x")
    story.tell(
        Snap(what="group", data={"group": "S-R3F-x", "type": "stream", "stream": "ORDERS", "consumer": ""})
    )
    count = len(story.state.entries)
    story.advisory("stream_leader_elected", stream="ORDERS", leader="n1")
    assert len(story.state.entries) == count
    story.after(3).advisory("stream_leader_elected", stream="ORDERS", leader="n3")
    assert mentions(snapshotted(story.lines[-1]), "n3", "ORDERS")
    story.tell(Leader(group="S-R3F-x", leader="n3", term=3, place="n3"))
    assert len(story.state.entries) == count + 1


def test_group_id_is_replaced_by_stream_name() -> None:
    for announced in (True, False):  # the advisory may arrive before the group's report
        story = started_cluster()
        before = len(story.state.entries), story.state.total
        story.tell(Leader(group="S-R3F-x", leader="n1", term=1, place="n1"))
        if announced:
            story.advisory("stream_leader_elected", stream="ORDERS", leader="n1")
        story.tell(
            Snap(
                what="group", data={"group": "S-R3F-x", "type": "stream", "stream": "ORDERS", "consumer": ""}
            )
        )
        assert mentions(snapshotted(story.lines[-1]), "n1", "ORDERS")
        assert (len(story.state.entries), story.state.total) == (before[0] + 1, before[1] + 1)
        check(events, story.state)


def test_late_server_down_sorts_before_disconnects() -> None:
    story = started_cluster()
    story.tell(Conn(client="shop", account="A", place="n1"))
    story.tell(Conn(client="shop", account="A", place="n1", state="lost"))
    story.tell(Leader(group="S-R3F-x", leader="n2", term=2, place="n2"))
    story.tell(Conn(client="shop", account="A", place="n2"))
    story.after(0.004).tell(Server(name="n1", state="down", why="killed", place="n1"))
    verbs = [entry.verb for entry in story.state.entries]
    assert verbs.index("down") < verbs.index("lost") < verbs.index("moved")


def test_backdated_disconnect_sorts_after_server_down() -> None:
    story = started_cluster()
    story.tell(Conn(client="shop", account="A", place="n1"))
    story.tell(Server(name="n1", state="down", why="killed", place="n1"))
    story.tell(Conn(client="shop", account="A", place="n1", state="lost"), after=-0.001)
    assert [entry.verb for entry in story.state.entries[-2:]] == ["down", "lost"]


def test_election_is_listed_after_consumer_creation() -> None:
    story = started_cluster()
    story.tell(Leader(group="_meta_", leader="n2", term=1, place="n2"))
    story.advisory("consumer_action", stream="ORDERS", consumer="billing", action="create")
    story.advisory("consumer_leader_elected", stream="ORDERS", consumer="billing", leader="n2")
    assert mentions(snapshotted(story.lines[-1]), "n2", "billing", "ORDERS")


@pytest.mark.parametrize(
    ("of", "first"),
    [
        ("servers", [("server", "up"), ("server", "down"), ("server", "again")]),
        ("stream", [("stream", "created")]),
        ("billing", [("client", "connected"), ("consumer", "created")]),
        ("nobody", []),
    ],
    ids=["servers", "stream", "billing", "nobody"],
)
def test_filter_by_kind_or_name(of: str, first: list[tuple[str, str]]) -> None:
    state = filtered_story(of).state
    assert [(entry.kind, entry.verb) for entry in state.entries][: len(first) or None] == first
    check(events, state)


def filtered_story(*of: str) -> Story:
    """Return the story of a killed server, filtered by these kinds or names."""
    narrowed = Story(*of)
    for event in killed().told:
        events.fold(narrowed.state, event)
    return narrowed


def test_many_lines_are_counted_and_the_state_stays_small() -> None:
    story = started_cluster()
    for i in range(MAX_ENTRIES + 200):
        story.after(2).advisory("stream_action", stream=f"S{i}", action="create")
        story.server("n1", state="down").server("n1")
    assert len(story.state.entries) == MAX_ENTRIES and len(story.state.lives) <= MAX_LIVES
    scene = check(events, story.state)
    assert story.state.total == 7 + 3 * (MAX_ENTRIES + 200)
    assert f"{story.state.total - 18} earlier" in texts(scene)


def test_legend_counts_entries_by_kind() -> None:
    counts = {item.word: item.count for item in events.draw(killed().state).legend}
    assert counts == {"servers": 5, "wires": 7, "clients": 7, "streams": 1, "consumers": 1, "leaders": 4}


NAMES = [
    "n1",
    "n2",
    "n10",
    "EAST-n1",
    "WEST-n1",
    "hub",
    "長い名前のサーバー",
    "lorem ipsum dolor sit amet consectetur",
]
TEXTS = ["ORDERS", "billing", "", "x" * 300, "öß\u202e <b>", "S 1", "%natslab kill n1 -- 12 34 567"]


@st.composite
def some_event(draw: st.DrawFn) -> Event:
    a, b, text = draw(st.sampled_from(NAMES)), draw(st.sampled_from(NAMES)), draw(st.sampled_from(TEXTS))
    number = draw(st.integers(0, 12_345_678))
    match draw(st.integers(0, 9)):
        case 0 | 1:
            state = draw(st.sampled_from(["starting", "up", "up", "down", "frozen", "lame duck", "removed"]))
            return Server(
                name=a, place=a, state=state, why=text, cluster=draw(st.sampled_from(["", "C1", "EAST"]))
            )
        case 2:
            state = draw(st.sampled_from(["open", "open", "cut", "held", "delayed", "removed"]))
            kind = draw(st.sampled_from(["route", "gateway", "leafnode"]))
            return Link(
                a=a, b=b, type=kind, state=state, delay=number % 9000 / 1000, connected=bool(number % 2)
            )
        case 3:
            state = draw(st.sampled_from(["open", "lost", "closed"]))
            return Conn(client=f"{text}{number % 3}", place=a, state=state, why=text)
        case 4:
            verb = draw(st.sampled_from(["nak", "term", "exhausted", "expired", "ack"]))
            how = draw(st.sampled_from(["observed", "inferred"]))
            return Ack(stream=text, consumer="c", seq=number, verb=verb, attempt=number % 7, place=a, how=how)
        case 5:
            kind = draw(st.sampled_from([
                "stream_action", "consumer_action", "stream_leader_elected", "consumer_quorum_lost",
                "consumer_pause", "snapshot_create", "restore_complete", "server_out_of_space",
                "api_limit_reached", "nonsense",
            ]))  # fmt: skip
            data = {
                "type": f"io.nats.jetstream.advisory.v1.{kind}",
                "stream": text,
                "action": "create",
                "leader": b,
            }
            if number % 2:
                data["consumer"] = "c"
            return Snap(what="advisory", place=a, data=data)
        case 6:
            subject = draw(st.sampled_from([
                "STREAM.PURGE.S", "STREAM.MSG.DELETE.S", "STREAM.LEADER.STEPDOWN.S", "META.LEADER.STEPDOWN",
                "CONSUMER.LEADER.STEPDOWN.S.C", "STREAM.PEER.REMOVE.S", "STREAM.CREATE.S", "",
            ]))  # fmt: skip
            data = {
                "type": "io.nats.jetstream.advisory.v1.api_audit",
                "subject": f"$JS.API.{subject}",
                "purged": number,
            }
            return Snap(what="advisory", place=a, data=data)
        case 7:
            if number % 2:
                return Leader(group=draw(st.sampled_from(["_meta_", "S-R3F-x", text])), leader=a, place=a)
            return Quorum(group=draw(st.sampled_from(["_meta_", "S-R3F-x"])), lost=bool(number % 4), place=a)
        case 8:
            data = {
                "slow_consumers": number % 5,
                "stalled_clients": number % 3,
                "stale_connections": number % 7,
            }
            if number % 2:
                return Snap(what="varz", place=a, data=data)
            return Snap(what="group", data={"group": "S-R3F-x", "stream": text, "consumer": ""})
        case _:
            if number % 3 == 0:
                return Drop(client=text, place=a, why="slow consumer: x", count=number)
            return Mark(
                what=draw(st.sampled_from(["run", "fault", "check", "bet"])), text=text, ok=bool(number % 5)
            )


def test_a_long_filter_leaves_room_for_the_lanes():
    story = Story("servers", "ORDERS", "a-long-name")
    for name in ("n1", "n2", "n10", "EAST-n1"):
        story.tell(Server(name=name, place=name, state="up"), 0.0)
    check(events, story.state)


@given(st.lists(st.tuples(some_event(), st.sampled_from([0.0, 0.1, 2.0, 60.0])), max_size=50),
       st.sampled_from([(), (), ("n1",), ("servers", "ORDERS")]))  # fmt: skip
@seeded(60)
def test_random_events_give_a_valid_picture(told: list[tuple[Event, float]], of: tuple[str, ...]) -> None:
    story = Story(*of)
    for event, after in told:
        story.tell(event, after)
    check(events, story.state)


# --- real servers -----------------------------------------------------------------------------


def listed_items(lab: Lab, *of: str) -> list[tuple[str, str, str]]:
    """Check the picture and return (kind, verb, item) for each item of each entry."""
    state: State = lab.view("events", *of).state
    check(events, state)
    return [(entry.kind, entry.verb, item) for entry in state.entries for item in entry.items]


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_lab_events_are_listed_in_order(wait_for: Callable[..., float]) -> None:
    with Lab.up(servers=3) as lab:
        first = lab.view("events").state.entries[0]
        assert (first.verb, first.items, first.note) == ("up", ["n1", "n2", "n3"], server_version())
        wait_for(lambda: ("leader", "leads", "meta") in listed_items(lab))
        client = lab.run_coroutine(lab.client("shop"))
        place = client.server
        lab.server(place).kill()
        expected = [
            ("client", "connected", "shop"),
            ("server", "down", place),
            ("client", "lost", "shop"),
            ("client", "moved", "shop"),
        ]
        wait_for(lambda: expected[-1] in listed_items(lab))
        assert [entry for entry in listed_items(lab) if entry in expected] == expected
        lab.server(place).start()
        wait_for(lambda: ("server", "again", place) in listed_items(lab))
        lab.isolate("n3")
        wait_for(lambda: {("wire", "cut", "n1>n3"), ("wire", "cut", "n2>n3")} <= set(listed_items(lab)))
        lab.heal()
        wait_for(lambda: {("wire", "healed", "n1>n3"), ("wire", "healed", "n2>n3")} <= set(listed_items(lab)))
        assert listed_items(lab, "faults") == []


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_stream_and_consumer_events_are_listed(wait_for: Callable[..., float]) -> None:
    from natslab.commands.run import parse

    with Lab.up() as lab:
        for line in (
            "js stream add JOBS --subjects jobs --defaults",
            "js consumer add JOBS dd --pull --defaults",
            "nats pub jobs x -J --count 3",
            "js consumer next JOBS dd --count 2 --hold",
            "natslab nak JOBS dd 1",
            "natslab term JOBS dd 2 --reason broken",
            "js stream purge JOBS -f",
            "natslab freeze n1 --for 50ms",
        ):
            parse(line).run()
        wait_for(lambda: ("server", "goes on", "n1") in listed_items(lab))
        entries = lab.view("events").state.entries
        kept = [
            entry for entry in entries if entry.verb in ("created", "nak", "term") or entry.kind == "fault"
        ]
        assert [entry.kind for entry in kept] == ["stream", "consumer", "message", "message", "fault"]
        assert mentions(
            snapshotted([format_entry(entry) for entry in kept]), "JOBS", "dd", "broken", "--for 50ms"
        )
        assert listed_items(lab, "JOBS")[0] == ("stream", "created", "JOBS")


@pytest.mark.slow
@pytest.mark.live_pictures
def test_counts_of_a_burst_are_exact_or_lower_bounds(monkeypatch, wait_for: Callable[..., float]) -> None:
    monkeypatch.setattr(advisories, "MAX_PER_SECOND", 2)
    monkeypatch.setattr("natslab.sources.tracked_consumer.MAX_PER_WINDOW", 2)

    async def create_consumers() -> int:
        js = (await lab.client("admin")).jetstream()
        await asyncio.gather(*(js.add_consumer("JOBS", durable_name=f"c{n}") for n in range(20)))
        return (await js.stream_info("JOBS")).state.consumer_count

    async def nak_all() -> None:
        js = (await lab.client("admin")).jetstream()
        for message in await (await js.pull_subscribe_bind("c0", "JOBS")).fetch(100):
            await message.nak()

    with Lab.up() as lab:
        lab.run("stream add JOBS --subjects jobs --defaults")
        lab.run("pub jobs x -J --count 100")
        created, view = lab.run_coroutine(create_consumers()), lab.view("events")
        assert view.state.counts["consumer"] == created == 20
        assert "at least" not in view.text()

        lab.run_coroutine(nak_all())
        wait_for(lambda: "at least" in view.table().rows[-1][2])
        assert 0 < view.state.counts["message"] < 100
        assert all("at least" in format_entry(e) for e in view.state.of_kind("message") if e.count > 1)
        assert "at least" not in lab.view("events", "consumers").text()
        check(events, view.state)


def test_a_narrow_picture_wraps_the_reason_for_a_disconnect() -> None:
    story = started_cluster().conn("thermometer", "n1").after(2)
    story.conn("thermometer", "n1", "closed", "Maximum Payload Violation")
    story.state.width = NARROW
    assert "Maximum Payload Violation" in " ".join(" ".join(texts(events.draw(story.state))).split())
