"""The mirrors view: mirrors and sources, their lag, and messages they keep that the origin has removed."""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from nats.js.api import ExternalStream, StreamConfig, StreamSource, SubjectTransform
from nats.js.errors import BadRequestError

from natslab.drawing.scene import Rect, Scene, Text, walk
from natslab.drawing.svg import to_svg
from natslab.playback.player import Player
from natslab.runtime.lab import Lab
from natslab.tape import event as events
from natslab.tape.event import Drop, Event, Server, Snap, Store
from natslab.views import mirrors
from natslab.views.mirrors import Link, State, behind, reached, spared
from natslab.views.mirrors.state import MAX_BOUNCES, MAX_MISSING, MAX_RECENT, find_loops
from tests.kit.seeded import seeded
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check, simple_marks
from tests.views.summaries import summary


class Story:
    """Feeds the mirrors view the stream events of a lab, a millisecond apart."""

    def __init__(self, of: tuple[str, ...] = ()) -> None:
        self.state = mirrors.start(of)
        self.t = 0.0
        self.tell(Server(name="n1", state="up"))

    def tell(self, event: Event) -> None:
        self.t += 0.001
        event.t = self.t
        mirrors.fold(self.state, event)

    def snap(
        self, name: str, first: int = 1, last: int = 0, messages: int | None = None, **more: Any
    ) -> None:
        """Emit a stream report. `mirror` and `sources` are configuration; `lag` and `error` are reported
        status.
        """
        config: dict[str, Any] = {"subjects": [f"{name.lower()}.>"]}
        data: dict[str, Any] = {"name": name, "config": config}
        said = {"lag": more.get("lag", 0)}
        if more.get("error"):
            said["error"] = {"description": more["error"]}
        if "mirror" in more:
            config["mirror"], data["mirror"] = more["mirror"], {**more["mirror"], **said}
            del config["subjects"]
        if "sources" in more:
            config["sources"] = more["sources"]
            # The server lists them in any order.
            data["sources"] = [{**one, **said} for one in reversed(more["sources"])]
        count = last - first + 1 if messages is None else messages
        data["state"] = {"first_seq": first, "last_seq": last, "messages": max(0, count)}
        self.tell(Snap(what="stream", data=data, place=more.get("place", "")))

    def store(self, stream: str, seq: int, subject: str = "", source: str = "", count: int = 1) -> None:
        headers = [("Nats-Stream-Source", source)] if source else []
        self.tell(Store(stream=stream, seq=seq, subject=subject, headers=headers, count=count))

    def link(self, copy: str, index: int = 0) -> Link:
        return self.state.streams[copy].links[index]


def texts(scene: Scene) -> list[str]:
    return ["".join(t for t, _ in m.runs) for m in walk(scene.marks) if isinstance(m, Text)]


def mirrored(last: int = 6, copied: int = 6) -> Story:
    story = Story()
    story.snap("ORDERS", last=last)
    story.snap("COPY", last=copied, mirror={"name": "ORDERS"}, lag=last - copied)
    return story


# --- mirrors ----------------------------------------------------------------------------------


def test_caught_up_mirror_aligns_with_its_origin() -> None:
    story = mirrored()
    scene = check(mirrors, story.state)
    at = {m.key: m.x for m in walk(scene.marks) if m.key.startswith("msg/")}  # type: ignore[union-attr]
    assert at["msg/ORDERS/4"] == at["msg/ORDERS/4@COPY"]
    assert mentions(summary(mirrors, story.state), "COPY", "ORDERS", 6)


def test_lag_is_drawn_as_a_labelled_gap() -> None:
    story = mirrored(last=9, copied=6)
    link = story.link("COPY")
    assert (behind(story.state, link), reached(story.state, link), link.peak) == (3, 6, 3)
    scene = check(mirrors, story.state)
    lacking = [m.key for m in walk(scene.marks) if m.state.get("what") == "lag"]
    assert lacking == [f"msg/ORDERS/{n}@COPY" for n in (7, 8, 9)]
    assert mentions(summary(mirrors, story.state), "COPY", 3, "ORDERS")

    big = mirrored(last=5000, copied=1200)
    scene = check(mirrors, big.state)
    (gap,) = [m for m in walk(scene.marks) if m.key == "link/ORDERS>COPY/gap"]
    (bar,) = [m for m in walk(scene.marks) if m.key == "origin/ORDERS/bar"]
    assert isinstance(gap, Rect) and isinstance(bar, Rect)
    assert gap.x + gap.w == pytest.approx(bar.x + bar.w, abs=0.1)
    assert gap.w / bar.w == pytest.approx(3800 / 5000, abs=0.01)
    assert "3800" in texts(scene)


def test_gap_of_an_empty_mirror_begins_at_the_first_message_of_its_origin() -> None:
    story = Story()
    story.snap("ORDERS", first=4011, last=5000)
    story.snap("COPY", first=0, messages=0, mirror={"name": "ORDERS"})
    marks = {m.key: m for m in walk(check(mirrors, story.state).marks)}
    assert marks["link/ORDERS>COPY/gap"].x == pytest.approx(marks["origin/ORDERS/bar"].x, abs=2)


def test_late_report_of_an_empty_stream_keeps_its_first_messages() -> None:
    story = mirrored(last=0, copied=0)
    story.store("ORDERS", 4010, count=4010)
    story.snap("ORDERS", first=0, messages=0)
    story.store("ORDERS", 5000, count=990)
    assert behind(story.state, story.link("COPY")) == 5000


def test_deletes_and_purges_upstream_stay_in_the_copy() -> None:
    story = mirrored()
    story.tell(Drop(stream="ORDERS", seq=3, why="deleted"))
    story.snap("ORDERS", last=6, messages=5)
    assert spared(story.state, story.link("COPY")) == 1
    scene = check(mirrors, story.state)
    assert [m.key for m in walk(scene.marks) if m.state.get("what") == "spared"] == ["msg/ORDERS/3@COPY"]
    assert mentions(summary(mirrors, story.state), "COPY", 1, "ORDERS")
    story.tell(Drop(stream="ORDERS", seq=1, last=6, count=5, why="purged"))
    story.snap("ORDERS", first=7, last=6)
    assert spared(story.state, story.link("COPY")) == 6
    check(mirrors, story.state)


def test_a_copy_of_a_work_queue_keeps_what_was_acked() -> None:
    story = mirrored()
    story.tell(Drop(stream="ORDERS", seq=1, last=6, count=6, why="acked"))
    story.snap("ORDERS", first=7, last=6)
    assert spared(story.state, story.link("COPY")) == 6
    assert mentions(summary(mirrors, story.state), "COPY", 6, "ORDERS", "ack")


def test_a_long_purged_origin_shows_what_the_copy_keeps() -> None:
    story = mirrored(last=3000, copied=3000)
    story.snap("ORDERS", first=2001, last=3000)
    scene = check(mirrors, story.state)
    (kept,) = [m for m in walk(scene.marks) if m.key == "link/ORDERS>COPY/spared"]
    assert isinstance(kept, Rect)


def test_publish_to_a_mirror_is_shown_as_rejected() -> None:
    story = mirrored()
    headers = [("Nats-Expected-Stream", "COPY")]
    story.tell(Store(stream="", subject="orders.new", client="shop", headers=headers, code=10060,
                     error="expected stream does not match"))  # fmt: skip
    (bounce,) = story.state.bounces
    assert (bounce.stream, bounce.code, bounce.client, story.state.bounced) == ("COPY", 10060, "shop", 1)
    assert mentions(summary(mirrors, story.state), "shop", "COPY", 10060)
    story.tell(Store(stream="", subject="orders.new", code=10071, error="wrong last sequence: 7"))
    assert len(story.state.bounces) == 1  # not meant for a copy


def test_promoted_mirror_keeps_its_former_link() -> None:
    story = mirrored()
    story.snap("COPY", last=6)
    link = story.link("COPY")
    assert (link.cut < math.inf, story.state.streams["COPY"].mirror) == (True, False)
    story.store("COPY", 7, "copy.own")
    assert mentions(summary(mirrors, story.state), "COPY", "ORDERS")
    scene = check(mirrors, story.state)
    assert not any(m.key == "msg/ORDERS/7@COPY" for m in walk(scene.marks))


def test_missing_origin_shows_server_error_and_recovers() -> None:
    story = Story()
    story.snap("COPY", last=0, mirror={"name": "LATER"}, error="stream not found")
    assert mentions(summary(mirrors, story.state), "COPY", "LATER", "stream not found")
    scene = check(mirrors, story.state)
    assert any(m.key == "link/LATER>COPY/cross" for m in walk(scene.marks))
    story.snap("LATER", last=2)
    story.snap("COPY", last=2, mirror={"name": "LATER"})
    assert mentions(summary(mirrors, story.state), "COPY", "LATER", 2)


def test_an_origin_that_is_deleted_leaves_its_copies() -> None:
    story = mirrored()
    story.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert mentions(summary(mirrors, story.state), "COPY", "ORDERS")
    story.tell(Snap(what="stream", data={"name": "COPY", "gone": True}))
    assert not story.state.links


# --- sources ----------------------------------------------------------------------------------

EU = {"name": "ORDERS", "subject_transforms": [{"src": "orders.eu.*", "dest": "eu.{{wildcard(1)}}"}]}


def test_filtered_source_has_its_own_sequences() -> None:
    story = Story()
    story.snap("ORDERS", last=0)
    story.snap("EU", last=0, sources=[EU])
    for n in range(1, 7):
        story.store("ORDERS", n, f"orders.{'eu' if n % 2 else 'us'}.new")
    for own, n in enumerate((1, 3, 5), 1):
        story.store(
            "EU", own, "eu.new", source=f"ORDERS {n} orders.eu.* eu.{{{{wildcard(1)}}}} orders.eu.new x"
        )
    story.snap("ORDERS", last=6)
    story.snap("EU", last=3, sources=[EU])
    link = story.link("EU")
    assert (link.pairs, link.carried, link.takes("orders.us.new")) == ([(1, 1), (3, 2), (5, 3)], 3, False)
    assert (behind(story.state, link), reached(story.state, link)) == (0, 6)
    scene = check(mirrors, story.state)
    found = {m.key: m.state.get("what") for m in walk(scene.marks) if m.key.endswith("@EU")}
    assert found == {f"msg/ORDERS/{n}@EU": "here" if n % 2 else "filtered" for n in range(1, 7)}
    assert "orders.eu.* → eu.{{wildcard(1)}}" in texts(scene)
    check(mirrors, story.state)


def two_sources() -> Story:
    story = Story()
    sources = [{"name": "EU"}, {"name": "US", "filter_subject": "us.a"}]
    for name in ("EU", "US"):
        story.snap(name, last=0)
    story.snap("ALL", last=0, sources=sources)
    for n in range(1, 6):
        story.store("EU", n, "eu.a")
        story.store("US", n, "us.a")
        story.store("ALL", 2 * n - 1, "eu.a", source=f"EU {n} > > eu.a x")
        story.store("ALL", 2 * n, "us.a", source=f"US {n} us.a > us.a x")
    for name in ("EU", "US"):
        story.snap(name, last=5)
    story.snap("ALL", last=10, sources=sources)
    return story


def test_two_sources_are_interleaved_with_counts() -> None:
    story = two_sources()
    assert [(li.origin, li.carried) for li in story.state.links] == [("EU", 5), ("US", 5)]
    scene = check(mirrors, story.state)
    rows = {m.key: m.y for m in walk(scene.marks) if m.key.startswith("braid/ALL/msg/") and m.state}  # type: ignore[union-attr]
    assert len(rows) == 10 and len(set(rows.values())) == 2
    assert any(m.key == "braid/ALL/thread" for m in walk(scene.marks))
    table = mirrors.table(story.state)
    assert [row[4] for row, key in zip(table.rows, table.keys, strict=True) if key.startswith("braid/")] == [
        "5",
        "5",
    ]
    story.store("ALL", 11, "all.own")
    story.store("ALL", 511, count=500)
    check(mirrors, story.state)


def test_sources_of_one_origin_are_matched_by_filter() -> None:
    story = Story()
    sources = [{"name": "ORDERS", "filter_subject": f"orders.{at}"} for at in ("eu", "us")]
    story.snap("ORDERS", last=2)
    story.snap("ALL", last=0, sources=sources)
    story.store("ALL", 1, "orders.us", source="ORDERS 1 orders.us > orders.us x")
    assert [li.carried for li in story.state.links] == [0, 1]
    check(mirrors, story.state)


def test_streams_that_copy_each_other_are_a_loop() -> None:
    story = Story()
    story.snap("A", last=3, sources=[{"name": "B", "filter_subject": "b.>"}])
    story.snap("B", last=3, sources=[{"name": "A", "filter_subject": "a.>"}])
    assert find_loops(story.state) == {("A", "B"), ("B", "A")}
    check(mirrors, story.state)


# --- what the copy's server cannot know ----------------------------------------------------------

EDGE1 = {"name": "EDGE", "external": {"api": "$JS.edge1.API"}}


def cut_off_source(published: int = 5) -> Story:
    """Return a hub stream that sources from a leafnode: one message is copied before the link is cut.

    `published` more messages are then stored on the leafnode.
    """
    story = Story()
    for name in ("hub", "edge1", "edge2"):
        story.tell(Server(name=name, state="up", domain=name))
    for name in ("edge1", "edge2"):
        story.tell(events.Link(a=name, b="hub", type="leafnode", connected=True))
    story.snap("EDGE", last=1, place="edge1")
    story.store("EDGE", 1, "sensors.a")
    story.snap("ALL", last=1, sources=[EDGE1], place="hub")
    story.store("ALL", 1, "sensors.a", source="EDGE:abcdefgh 1 > > sensors.a")
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="cut"))
    for seq in range(2, 2 + published):
        story.store("EDGE", seq, "sensors.a")
    story.snap("EDGE", last=1 + published, place="edge1")
    return story


def test_cut_off_source_lags_although_server_reports_0() -> None:
    story = cut_off_source()
    link = story.link("ALL")
    assert (link.lag, behind(story.state, link), reached(story.state, link)) == (0, 5, 1)
    assert mentions(summary(mirrors, story.state), "ALL", 1, 6, "EDGE", "edge1", "hub", "cut", 0)
    scene = check(mirrors, story.state)
    assert any(m.key == "link/EDGE>ALL/cross" for m in walk(scene.marks))
    assert [m.key for m in walk(scene.marks) if m.state.get("what") == "lag"] == [
        f"msg/EDGE/{n}@ALL" for n in range(2, 7)
    ]
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="open", connected=True))
    assert mentions(summary(mirrors, story.state), "ALL", 5, "EDGE")
    for seq in range(2, 7):
        story.store("ALL", seq, "sensors.a", source=f"EDGE:abcdefgh {seq} > > sensors.a")
    assert mentions(summary(mirrors, story.state), "ALL", "EDGE", 6)


def test_messages_copied_before_first_report_count() -> None:
    story = cut_off_source()
    late = Story()
    late.tell(Server(name="hub", state="up", domain="hub"))
    late.tell(Server(name="edge1", state="up", domain="edge1"))
    late.store("ALL", 1, "sensors.a", source="EDGE:abcdefgh 1 > > sensors.a")
    late.snap("ALL", last=1, sources=[EDGE1], place="hub")
    late.snap("EDGE", last=6, place="edge1")
    assert behind(late.state, late.link("ALL")) == behind(story.state, story.link("ALL")) == 5
    assert late.link("ALL").carried == 1
    check(mirrors, late.state)


def test_cut_off_source_is_not_caught_up_after_burst() -> None:
    story = cut_off_source()
    story.store("ALL", 3000, count=2999)
    story.store("EDGE", 4000, count=3994)
    assert reached(story.state, story.link("ALL")) == 3000
    assert mentions(summary(mirrors, story.state), "ALL", "EDGE", "edge1", "hub", "cut")


def test_summary_names_cut_link_held_link_or_down_server() -> None:
    story = cut_off_source(0)
    assert mentions(summary(mirrors, story.state), "edge1", "hub", "cut")
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="held"))
    assert mentions(summary(mirrors, story.state), "edge1", "hub", "held")
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="open"))
    story.tell(Server(name="edge1", state="down"))
    assert mentions(summary(mirrors, story.state), "edge1", "down")


def test_only_links_on_the_path_are_blamed() -> None:
    story = cut_off_source()
    story.tell(events.Link(a="edge1", b="hub", type="leafnode", state="open"))
    story.tell(events.Link(a="edge2", b="hub", type="leafnode", state="cut"))
    assert mentions(summary(mirrors, story.state), "ALL", 5, "EDGE")
    story.snap("ALL", last=1, sources=[EDGE1], place="edge2")
    assert mentions(summary(mirrors, story.state), "ALL", 1, 6, "EDGE", "edge2", "hub", "cut")


def test_cut_route_is_not_bypassed_within_a_cluster() -> None:
    story = mirrored(last=4, copied=4)
    for name in ("n2", "n3"):
        story.tell(Server(name=name, state="up", cluster="C1"))
    for a, b in (("n1", "n2"), ("n1", "n3"), ("n2", "n3")):
        story.tell(events.Link(a=a, b=b, connected=True))
    story.snap("ORDERS", last=4, place="n1")
    story.snap("COPY", last=4, mirror={"name": "ORDERS"}, place="n3")
    check(mirrors, story.state)
    story.tell(events.Link(a="n1", b="n3", state="cut"))
    assert mentions(summary(mirrors, story.state), "n1", "n3", "cut")


def test_a_stream_of_that_name_in_another_domain_is_not_the_origin() -> None:
    story = cut_off_source()
    story.tell(Server(name="edge1", state="up", domain="elsewhere"))
    assert behind(story.state, story.link("ALL")) == 0
    check(mirrors, story.state)


def test_rows_label_their_sequence_numbers() -> None:
    check(mirrors, two_sources().state)
    check(mirrors, mirrored().state)


# --- pictures ---------------------------------------------------------------------------------


def hostile() -> Story:
    story = Story()
    story.snap("<b>&amp;" * 12, last=5)
    transforms = [{"src": "я" * 80, "dest": "\u202e" + "x" * 90}]
    story.snap("שלום" * 15, last=2, sources=[{"name": "<b>&amp;" * 12, "subject_transforms": transforms}])
    story.snap("e\u0301" * 30, last=2, mirror={"name": "<script>"}, error="e" * 300 + "<&>")
    return story


def crowd() -> Story:
    story = Story()
    for i in range(9):
        story.snap(f"O{i}", last=i * 40)
        for j in range(9):
            story.snap(f"C{i}{j}", last=i * 30, mirror={"name": f"O{i}"}, lag=i * 10)
    return story


def chain() -> Story:
    story = Story()
    story.snap("A", last=1_000_005, first=1_000_000)
    story.snap("B", last=1_000_004, first=1_000_000, mirror={"name": "A"}, lag=1)
    story.snap("C", last=1_000_003, first=1_000_000, mirror={"name": "B"}, lag=1)
    return story


def outside() -> Story:
    story = Story()
    story.snap("HUB", last=7, sources=[{"name": "EDGE", "external": {"api": "$JS.LEAF.API"}}])
    return story


def emptied() -> Story:
    story = mirrored()
    story.snap("ORDERS", first=7, last=6, messages=0)
    story.snap("COPY", first=7, last=6, messages=0, mirror={"name": "ORDERS"})
    return story


PICTURES: dict[str, Callable[[], Story]] = {
    "mirrored": mirrored,
    "braided": two_sources,
    "hostile": hostile,
    "crowd": crowd,
    "chain": chain,
    "outside": outside,
    "emptied": emptied,
    "far": cut_off_source,
}


@pytest.mark.parametrize("name", PICTURES)
def test_picture_is_valid(name: str) -> None:
    story = PICTURES[name]()
    for later in (0, 3):
        story.state.now += later
        scene = check(mirrors, story.state)
        assert scene.sentence
        assert len(to_svg(scene)) < 200_000
    mirrors.dot(story.state)


def test_empty_view_suggests_the_next_step() -> None:
    story = Story()
    assert mentions(summary(mirrors, story.state), "%js stream add ORDERS --subjects orders.>")
    story.snap("EVENTS", last=2)
    assert mentions(summary(mirrors, story.state), "%js stream add COPY --mirror EVENTS")
    check(mirrors, mirrors.start(("X",)))
    story.tell(Server(name="n1", state="down"))
    check(mirrors, story.state)


def test_filter_keeps_only_links_of_that_stream() -> None:
    story = chain()
    story.state.of = ("C",)
    assert [(li.copy, li.origin) for li in story.state.links] == [("C", "B")]
    check(mirrors, story.state)


def test_legend_lists_only_symbols_in_use() -> None:
    story = mirrored(last=5, copied=3)
    story.tell(Drop(stream="ORDERS", seq=2, why="deleted"))
    story.snap("ORDERS", last=5, messages=4)
    assert [item.count for item in check(mirrors, story.state).legend] == [None] * 3


def test_newly_copied_message_is_animated_once() -> None:
    story = mirrored()
    assert [f.key for f in mirrors.draw(story.state).flights] == ["fly/ORDERS>COPY/6"]
    story.state.now += 5
    assert not mirrors.draw(story.state).flights


def test_buttons_run_commands() -> None:
    assert [a.line for a in mirrors.draw(mirrored().state).controls] == [
        "nats pub orders.new --jetstream --count 1",
        "nats pub orders.new --jetstream --count 100",
        "nats stream rmm ORDERS 6 -f",
        "nats stream purge ORDERS -f",
    ]


def test_dot_has_an_edge_per_source() -> None:
    state = two_sources().state
    check(mirrors, state)
    eu, us = (line for line in mirrors.dot(state).splitlines() if "->" in line)
    assert mentions(eu, '"EU" -> "ALL"', "style=bold") and mentions(us, '"US" -> "ALL"', "us.a")


def test_state_stays_small() -> None:
    story = mirrored()
    for i in range(3000):
        story.store("ORDERS", 7 + i, "orders.x")
        story.tell(Drop(stream="ORDERS", seq=7 + i, why="deleted"))
        story.tell(Store(stream="COPY", code=10060, error="no"))
    streams = story.state.streams
    assert len(streams["ORDERS"].missing) <= MAX_MISSING
    assert len(streams["ORDERS"].recent) <= MAX_RECENT and len(story.state.bounces) <= MAX_BOUNCES
    assert story.state.bounced == 3000


@seeded(60)
@given(st.lists(st.tuples(st.integers(0, 6), st.integers(0, 2), st.integers(0, 30)), max_size=40))
@example([(0, 1, 2), (5, 0, 0), (0, 0, 0), (0, 1, 3)])  # the origin is recreated
def test_random_events_give_a_valid_picture(steps: list[tuple[int, int, int]]) -> None:
    story = Story()
    names = ["ORDERS", "COPY", "ALL"]
    made: list[dict[str, Any]] = [
        {},
        {"mirror": {"name": "ORDERS"}},
        {"sources": [{"name": "ORDERS"}, {"name": "COPY", "filter_subject": "a"}]},
    ]
    for what, which, number in steps:
        name = names[which]
        match what:
            case 0 | 1:
                story.snap(name, first=max(1, min(number, 5)), last=number, lag=number % 4, **made[which])
            case 2:
                story.store(name, number, "a" if number % 2 else "b")
            case 3:
                story.store("ALL", number, "a", source=f"ORDERS {number} > > a x")
            case 4:
                story.tell(Drop(stream=name, seq=max(1, number), last=number + which, why="deleted"))
            case 5:
                story.tell(Snap(what="stream", data={"name": name, "gone": True}))
            case _:
                story.snap(name, last=number)
    check(mirrors, story.state)


# --- real streams -----------------------------------------------------------------------------


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab.up(servers=1) as up:
        yield up


def until(lab: Lab, of: str, holds: Callable[[State], object], timeout: float = TIMEOUT) -> State:
    """Wait until `holds` is true of the view state, check the picture and return the state."""
    ends = time.monotonic() + timeout
    while True:
        lab.settle()
        state = lab.view("mirrors", *filter(None, (of,))).state
        with contextlib.suppress(KeyError, IndexError):
            if holds(state):
                check(mirrors, state)
                return state  # type: ignore[no-any-return]
        assert time.monotonic() < ends, f"not within {timeout} s: {mirrors.table(state).text()}"
        time.sleep(0.02)


async def jetstream(lab: Lab) -> Any:
    return (await lab.client("shop")).jetstream()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_cut_off_source_shows_true_lag(snapshot) -> None:
    # Must run before any test that uses this module's lab, because only one lab can be up at a time.
    with Lab.leafnodes(edges=("edge1",)) as lab:

        async def sensor() -> Any:
            return (await lab.connect("sensor", servers=[lab.server("edge1").url])).jetstream()

        async def clerk() -> Any:
            return (await lab.connect("clerk", servers=[lab.server("hub").url])).jetstream()

        js, hub = lab.run_coroutine(sensor()), lab.run_coroutine(clerk())
        lab.run_coroutine(js.add_stream(name="EDGE", subjects=["sensors.>"]))
        lab.run_coroutine(js.publish("sensors.a", b"1"))
        edge = StreamSource(name="EDGE", external=ExternalStream(api="$JS.edge1.API"))
        lab.run_coroutine(hub.add_stream(StreamConfig(name="ALL", sources=[edge])))
        until(lab, "ALL", lambda s: s.links[0].carried == 1 and behind(s, s.links[0]) == 0)
        lab.cut("edge1", "hub")
        for i in range(5):
            lab.run_coroutine(js.publish("sensors.a", b"%d" % i))
        state = until(lab, "ALL", lambda s: behind(s, s.links[0]) == 5)
        sources = lab.run_coroutine(hub.stream_info("ALL")).sources
        assert [source.lag for source in sources] == [0], "its server cannot know better"
        assert mirrors.describe(state) == snapshot
        lab.heal()
        state = until(lab, "ALL", lambda s: s.streams["ALL"].messages == 6 and not behind(s, s.links[0]))
        assert mirrors.describe(state)[0] == snapshot


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_same_name_sources_differ_by_domain() -> None:
    edges = ("edge1", "edge2")
    with Lab.leafnodes(edges=edges) as lab:

        async def at(server: str) -> Any:
            return (await lab.connect(f"at {server}", servers=[lab.server(server).url])).jetstream()

        hub = lab.run_coroutine(at("hub"))
        sources = [
            StreamSource(name="EDGE", external=ExternalStream(api=f"$JS.{edge}.API")) for edge in edges
        ]
        lab.run_coroutine(hub.add_stream(StreamConfig(name="ALL", sources=sources)))
        for edge, count in zip(edges, (2, 3), strict=True):
            js = lab.run_coroutine(at(edge))
            lab.run_coroutine(js.add_stream(name="EDGE", subjects=[f"{edge}.>"]))
            for i in range(count):
                lab.run_coroutine(js.publish(f"{edge}.new", b"%d" % i))
        state = until(lab, "", lambda s: [li.carried for li in s.links] == [2, 3])
        assert [state.streams[li.origin].place for li in state.links] == list(edges)
        assert [[a for a, _ in li.pairs] for li in state.links] == [[1, 2], [1, 2, 3]]
        assert sorted(li.origin.partition("@")[0] for li in state.links) == ["EDGE", "EDGE"]


def test_a_real_mirror_survives_deletes_refuses_writes_and_is_promoted(lab: Lab, snapshot) -> None:
    async def begin() -> None:
        js = await jetstream(lab)
        await js.add_stream(name="BASE", subjects=["base.>"])
        await js.add_stream(StreamConfig(name="MIRROR", mirror=StreamSource(name="BASE")))
        for i in range(6):
            await js.publish("base.new", b"%d" % i)

    async def remove() -> None:
        js = await jetstream(lab)
        await js.delete_msg("BASE", 3)
        with pytest.raises(BadRequestError):
            await js.publish("base.new", b"", stream="MIRROR")

    async def promote() -> None:
        js = await jetstream(lab)
        await js.update_stream(StreamConfig(name="MIRROR", subjects=["mine.>"]))
        await js.publish("mine.new", b"")

    lab.run_coroutine(begin())
    state = until(lab, "MIRROR", lambda s: s.streams["MIRROR"].messages == 6)
    assert behind(state, state.links[0]) == 0
    lab.run_coroutine(remove())
    state = until(lab, "MIRROR", lambda s: spared(s, s.links[0]) == 1 and 3 in s.streams["BASE"].missing)
    assert (state.streams["BASE"].missing[3], state.streams["MIRROR"].has(3)) == ("deleted", True)
    assert [(b.stream, b.code, b.client) for b in state.bounces] == [("MIRROR", 10060, "shop")]
    lab.run_coroutine(promote())
    state = until(lab, "MIRROR", lambda s: s.links[0].cut < math.inf and s.streams["MIRROR"].last == 7)
    assert mirrors.describe(state)[0] == snapshot


def test_real_sources_with_filter_and_transform(lab: Lab) -> None:
    async def go() -> None:
        js = await jetstream(lab)
        for name in ("EAST", "WEST"):
            await js.add_stream(name=name, subjects=[f"{name.lower()}.*"])
        west = StreamSource(name="WEST", subject_transforms=[SubjectTransform("west.new", "all.west")])
        await js.add_stream(StreamConfig(name="BOTH", sources=[StreamSource(name="EAST"), west]))
        for i in range(4):
            await js.publish("east.new", b"%d" % i)
            await js.publish(f"west.{'new' if i % 2 else 'old'}", b"%d" % i)

    lab.run_coroutine(go())
    state = until(lab, "BOTH", lambda s: [li.carried for li in s.links] == [4, 2])
    east, west = state.links
    assert [a for a, _ in east.pairs] == [1, 2, 3, 4]
    assert [a for a, _ in west.pairs] == [2, 4]
    assert sorted(b for li in state.links for _, b in li.pairs) == [1, 2, 3, 4, 5, 6]
    assert west.transforms == [("west.new", "all.west")]


def test_real_lag_returns_to_zero_after_a_burst(lab: Lab) -> None:
    async def go() -> None:
        client = await lab.client("shop")
        js = client.jetstream()
        await js.add_stream(name="FAST", subjects=["fast.>"])
        await js.add_stream(StreamConfig(name="SLOW", mirror=StreamSource(name="FAST")))
        for _ in range(5):
            for _ in range(1000):
                await client.publish("fast.x", b"x" * 64)
            await asyncio.sleep(0)

    start = lab.tape.head
    lab.run_coroutine(go())
    state = until(lab, "SLOW", lambda s: s.streams["SLOW"].messages == s.streams["FAST"].messages == 5000)
    assert (behind(state, state.links[0]), spared(state, state.links[0])) == (0, 0)
    player = Player(lab.tape, "mirrors", ("SLOW",))
    for n in range(start, lab.tape.head, max(1, (lab.tape.head - start) // 60)):
        seen = player.at(n)
        for link in seen.links:
            # Reports may be stale, but never yield impossible values.
            assert 0 <= behind(seen, link) <= 5000 and spared(seen, link) == 0
            check(mirrors, seen)


def test_real_mirror_of_missing_stream_shows_error(lab: Lab) -> None:
    async def begin() -> None:
        await (await jetstream(lab)).add_stream(StreamConfig(name="EARLY", mirror=StreamSource(name="LATER")))

    lab.run_coroutine(begin())
    state = until(lab, "EARLY", lambda s: s.links[0].error)
    assert mentions(mirrors.describe(state)[0], "EARLY", "LATER", "stream not found")


def test_simple_level_keeps_the_interleaved_sources() -> None:
    assert {"braid/ALL/thread", "omission"} <= simple_marks(mirrors, two_sources().state).keys()


@pytest.mark.slow
@pytest.mark.live_pictures
@pytest.mark.parametrize(("owner", "reader", "origin"), [("SHOP", "A", "SALES@SHOP"), ("A", "SHOP", "SALES")])
def test_a_real_mirror_finds_its_origin_in_another_account(owner: str, reader: str, origin: str) -> None:
    users = {"A": "", "SHOP": "--user ann"}
    with Lab.start() as lab:
        lab.run("natslab account add SHOP")
        lab.run("natslab user add ann --account SHOP")
        for account, count in ((owner, 3), (reader, 7)):  # the reader's own SALES is not the origin
            lab.run(f"js stream add SALES --subjects sales --defaults {users[account]}")
            lab.run(f"nats pub sales tea --count {count} -J {users[account]}")
        create = "API.CONSUMER.CREATE.SALES"
        lab.run(f"natslab account export {owner} '$JS.{create}' --service")
        lab.run(f"natslab account export {owner} 'copy.>'")
        lab.run(f"natslab account import {reader} '$JS.{create}' --from {owner} --local THEIR.{create}")
        lab.run(f"natslab account import {reader} 'copy.>' --from {owner}")

        async def add_mirror() -> None:
            client = await lab.connect("reader", **(lab.login_of("ann") if users[reader] else {}))
            external = ExternalStream(api="THEIR.API", deliver="copy")
            await client.jetstream().add_stream(name="COPY", mirror=StreamSource("SALES", external=external))

        lab.run_coroutine(add_mirror())
        until(lab, "", lambda s: s.streams[s.links[0].copy].messages == 3)
        lab.run(f"js stream rmm SALES 2 -f {users[owner]}")
        state = until(lab, "", lambda s: s.streams[origin].messages == 2 and s.stream_imports)
        (link,) = state.links
        assert (link.origin, behind(state, link), spared(state, link)) == (origin, 0, 1)


def test_a_rejected_write_is_mentioned_only_where_its_mirror_is_shown() -> None:
    story = Story(("ARCHIVE",))
    story.snap("ORDERS", last=2)
    story.snap("COPY", last=2, mirror={"name": "ORDERS"})
    story.snap("JOBS", last=1)
    story.snap("ARCHIVE", last=1, mirror={"name": "JOBS"})
    headers = [("Nats-Expected-Stream", "COPY")]
    story.tell(Store(stream="", subject="orders.new", client="shop", headers=headers, code=10060))
    assert story.state.bounces and not mentions(summary(mirrors, story.state), "COPY")
