"""The frames sent to the renderer: pacing, width, stepping and the timeline."""

from __future__ import annotations

import asyncio
import copy
import gc
import itertools
import time
import weakref
from collections.abc import Callable, Iterable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from natslab._util import kernel_load
from natslab.drawing.scene import MIN_WIDTH, NARROW, WIDTH, Legend, Scene
from natslab.loop import loop
from natslab.playback import stage_protocol
from natslab.playback.player import Player
from natslab.playback.scene_diff import SceneEncoder
from natslab.playback.stage_protocol import (
    BUSY_CHECK_PERIOD,
    CHECK_PERIOD,
    CLOCK_PERIOD,
    PERIOD,
    RECOVERY_TIME,
    FrameSender,
)
from natslab.playback.timeline import BINS, Timeline, shared_timeline
from natslab.tape.event import Ack, Event, Leader, Mark, Pub, Snap, Sub
from natslab.tape.tape import Tape
from tests.views.rafts import Rig


class FrameRecorder:
    """A fake renderer that records when frames arrive."""

    def __init__(self) -> None:
        self.tape = Tape()
        self.at: list[float] = []  # arrival times of the frames
        self.over = False  # whether the newest frame marks the tape as ended
        self.frames = FrameSender(Player(self.tape, "routing"), self._send)
        self.frames.receive({"op": "hello"})

    def _send(self, frame: dict[str, Any]) -> None:
        if frame["op"] in ("scene", "delta"):
            self.at.append(time.monotonic())
            self.over = frame["cursor"]["over"]

    def close(self) -> None:
        self.frames.close()
        self.tape.close()


@pytest.fixture
def wire() -> Iterator[FrameRecorder]:
    opened = FrameRecorder()
    yield opened
    opened.close()


class Clock:
    """Simulated time for the frame loop. It advances only while the loop pauses or draws."""

    def __init__(self, wait_for: Callable[..., float]) -> None:
        self.now, self.wait_for = 0.0, wait_for
        self.kernel_busy = False
        self.tape = Tape()
        self.player = Player(self.tape, "routing")
        self.sent: list[tuple[float, dict[str, Any]]] = []
        self.frames = FrameSender(self.player, lambda frame: self.sent.append((self.now, frame)))
        self.next_event: Callable[[], Event] = lambda: Pub(id="", client="a", subject="x")

    async def sleep(self, seconds: float) -> None:
        if asyncio.current_task() is not self.frames._task:
            await asyncio.sleep(seconds)
            return
        self.now += seconds
        self.tape.append(self.next_event())  # by default, there is always something new to draw
        await asyncio.sleep(0.001)

    def intervals(self, count: int, draw_times: Iterable[float] = (), behind: int = 0) -> list[float]:
        """Open a stage and return the first `count` intervals between the starts of its frames."""
        starts, draw, durations = [], self.player.scene, iter(draw_times)

        def timed_draw(*args: Any, **options: Any) -> Scene:
            starts.append(self.now)
            self.now += next(durations, 0)
            return draw(*args, **options)

        self.player.scene = timed_draw
        for op in ["behind"] * behind + ["hello"]:
            self.frames.receive({"op": op})
        self.wait_for(lambda: len(starts) > count, 30)
        return [round(b - a, 6) for a, b in itertools.pairwise(starts[: count + 1])]


@pytest.fixture
def clock(wait_for: Callable[..., float], monkeypatch: pytest.MonkeyPatch) -> Iterator[Clock]:
    clock = Clock(wait_for)
    monkeypatch.setattr(stage_protocol, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(stage_protocol, "asyncio", SimpleNamespace(**vars(asyncio) | {"sleep": clock.sleep}))
    monkeypatch.setattr(stage_protocol, "_rested_at", 0.0)
    monkeypatch.setattr(stage_protocol, "_kernel_load", SimpleNamespace(is_busy=lambda: clock.kernel_busy))
    yield clock
    clock.frames.close()
    wait_for(lambda: not clock.frames.is_open)
    clock.tape.close()


@pytest.mark.slow
@pytest.mark.parametrize("later", [0.0, 0.02, 0.05, 0.09, 0.11, 0.3])
def test_end_of_tape_is_always_sent(
    wire: FrameRecorder, wait_for: Callable[..., float], later: float
) -> None:
    wait_for(lambda: wire.at)
    loop().post(wire.tape.append, Pub(id="c/1/1", client="a", subject="x", t=wire.tape.now()))
    time.sleep(later)
    wire.tape.close()
    wait_for(lambda: wire.over)


def test_long_backlog_does_not_block_the_loop(wait_for: Callable[..., float]) -> None:
    tape, positions, sent = Tape(), [0], []
    player = Player(tape, "routing")
    frames = FrameSender(player, sent.append)

    def publish(count: int) -> None:
        for _ in range(count):
            tape.append(Pub(id="", client="a", subject="x"))

    def other_work() -> None:
        positions.append(player._n)
        if player._n and tape.head == 3000:
            publish(2000)  # while the view catches up
        if not sent:
            loop().post(other_work)

    publish(3000)
    loop().post(other_work)
    frames.receive({"op": "hello"})
    wait_for(lambda: sent and positions[-1] >= 3000)
    frames.close()
    tape.close()
    assert max(b - a for a, b in itertools.pairwise(positions)) <= 500
    assert sent[0]["cursor"]["n"] == 5000


def test_frame_rate_is_limited(clock: Clock) -> None:
    assert clock.intervals(6) == pytest.approx([PERIOD] * 6)


def test_lagging_renderer_gets_fewer_frames_for_a_while(clock: Clock) -> None:
    intervals = clock.intervals(45, behind=2)
    assert intervals == sorted(intervals, reverse=True)
    assert set(intervals) == {4 * PERIOD, 2 * PERIOD, PERIOD}
    assert intervals.count(4 * PERIOD) * 4 * PERIOD == pytest.approx(RECOVERY_TIME, abs=5 * PERIOD)


def test_slow_drawing_lowers_the_frame_rate(clock: Clock) -> None:
    assert min(clock.intervals(4, draw_times=[0.06] * 5)[1:]) >= 0.12


@pytest.mark.parametrize(("others_cost", "interval"), [(0, PERIOD), (0.02, 0.06), (0.2, 0.08)])
def test_other_views_delay_a_frame_only_by_their_use_or_their_part(clock, monkeypatch, others_cost, interval):
    def draw_times():
        while True:
            stage_protocol._reserve_rest(clock.now, others_cost)
            yield 0.01

    monkeypatch.setattr(stage_protocol, "_open_senders", 3)
    assert clock.intervals(3, draw_times())[1:] == pytest.approx([interval] * 2)
    clock.frames.close()  # before the count of open senders is restored
    clock.wait_for(lambda: not clock.frames.is_open)


def test_busy_kernel_gets_two_frames_a_second_during_a_flood(clock):
    def next_event():
        for _ in range(300):
            clock.tape.append(unrelated_event(clock))
        return Pub(id="", client="a", subject="x")

    clock.kernel_busy, clock.next_event = True, next_event
    assert clock.intervals(3, draw_times=[0.02] * 4)[1:] == pytest.approx([0.5] * 2)


def test_one_slow_frame_does_not_delay_later_ones(clock: Clock) -> None:
    assert clock.intervals(4, draw_times=[0, 0.8]) == pytest.approx([PERIOD, 0.8, PERIOD, PERIOD])


@pytest.mark.parametrize(
    ("busy", "paused", "draw_time", "interval"),
    [
        (False, False, 0.01, 0.04),
        (True, False, 0.002, 0.1),
        (True, False, 0.01, 0.15),
        (True, False, 0.1, 0.5),
        (True, True, 0.01, 0.04),
    ],
)
def test_busy_kernel_gets_fewer_live_frames_but_five_a_second_unless_they_are_costly(
    clock, busy, paused, draw_time, interval
):
    clock.kernel_busy = busy
    if paused:
        clock.tape.cursor.pause()
    assert clock.intervals(3, draw_times=[draw_time] * 4)[1:] == pytest.approx([interval] * 2)


@pytest.mark.parametrize("cause", ["request", "end of the cell"])
def test_wait_in_a_busy_kernel_ends_early(clock, cause):
    def next_event():
        if clock.now > 0.7 and cause == "request":
            clock.frames._handle({"op": "table", "open": True})
        clock.kernel_busy = clock.now <= 0.7 or cause == "request"
        return Pub(id="", client="a", subject="x")

    clock.kernel_busy, clock.next_event = True, next_event
    assert clock.intervals(2, draw_times=[0.2] * 3)[1] == pytest.approx(0.4 + BUSY_CHECK_PERIOD)


def test_only_other_threads_make_the_kernel_busy(monkeypatch):
    load, times = kernel_load.KernelLoad(), {"monotonic": 100.0, "process_time": 50.0, "thread_time": 1.0}
    clocks = {name: lambda name=name: times[name] for name in times}
    monkeypatch.setattr(kernel_load, "time", SimpleNamespace(**clocks))
    monkeypatch.setattr(kernel_load, "DRAWING_TIME", SimpleNamespace(seconds=0.0))  # earlier tests add to it

    def is_busy_after(*seconds):
        for name, elapsed in zip(times, seconds, strict=True):
            times[name] += elapsed
        return load.is_busy()

    assert not load.is_busy(), "CPU time before the first measurement does not count"
    assert not is_busy_after(1, 1, 0.9)
    assert is_busy_after(1, 1, 0.1)
    assert is_busy_after(0.001, 0, 0), "too short to measure"
    assert not is_busy_after(1, 0.1, 0)


def unrelated_event(clock: Clock) -> Event:
    """Return an event that the routing view ignores."""
    return Ack(stream="ORDERS", consumer="billing", seq=1, verb="ack", t=clock.now)


def test_unrelated_events_cause_no_frames_but_time_does(clock: Clock) -> None:
    clock.next_event = lambda: unrelated_event(clock)
    assert all(CLOCK_PERIOD <= interval <= CLOCK_PERIOD + PERIOD + 1e-6 for interval in clock.intervals(3))


@pytest.mark.parametrize(("busy", "period"), [(False, CLOCK_PERIOD), (True, 2.0)])
def test_many_unchanged_views_are_redrawn_less_often_in_a_busy_kernel(clock, monkeypatch, busy, period):
    monkeypatch.setattr(stage_protocol, "_open_senders", 19)
    clock.kernel_busy, clock.next_event = busy, lambda: unrelated_event(clock)
    assert clock.intervals(2) == pytest.approx([period] * 2, abs=1.1 * PERIOD)
    clock.frames.close()  # before the count of open senders is restored
    clock.wait_for(lambda: not clock.frames.is_open)


def test_view_with_a_running_timer_is_drawn_five_times_a_second(clock, monkeypatch):
    clock.tape.append(Pub(id="c/1/1", client="a", subject="x", reply="_INBOX.1", timeout=60))
    clock.player = clock.frames._player = Player(clock.tape, "requests")
    monkeypatch.setattr(clock.tape, "now", lambda: clock.now)
    clock.next_event = lambda: unrelated_event(clock)
    assert max(clock.intervals(4)[1:]) <= 0.2


def test_large_state_is_drawn_without_comparing_it(clock: Clock, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stage_protocol, "MAX_COMPARED_STATE", 10)
    clock.next_event = lambda: unrelated_event(clock)
    assert clock.intervals(3) == pytest.approx([PERIOD] * 3)


def test_change_among_unrelated_events_is_drawn_at_once(clock: Clock) -> None:
    pubs = {3: Pub(id="", client="a", subject="x")}
    clock.next_event = lambda: pubs.get(clock.tape.head + 1) or unrelated_event(clock)
    assert clock.intervals(1) == pytest.approx([PERIOD + 2 * CHECK_PERIOD])


@pytest.mark.slow
def test_view_waits_while_all_its_renderers_are_off_screen(wire, wait_for, monkeypatch):
    def publish_and_wait_for_frame():
        frames = len(wire.at)
        loop().post(wire.tape.append, Pub(id="", client="a", subject="x"))
        wait_for(lambda: len(wire.at) > frames)

    monkeypatch.setattr(stage_protocol, "OFF_SCREEN_PERIOD", 3600)
    wire.frames.receive({"op": "hello", "stage": "second"})
    wire.frames.receive({"op": "on-screen", "visible": False})
    for _ in range(4):
        publish_and_wait_for_frame()

    wire.frames.receive({"op": "on-screen", "stage": "second", "visible": False})
    wait_for(lambda: len(wire.frames._off_screen) == 2 and wire.frames._requested._waiters)
    frames = len(wire.at)
    loop().post(wire.tape.append, Pub(id="", client="a", subject="x"))
    time.sleep(3 * PERIOD)  # nothing must happen
    assert len(wire.at) == frames

    wire.frames.receive({"op": "on-screen", "visible": True})
    wait_for(lambda: len(wire.at) > frames)
    publish_and_wait_for_frame()


@pytest.mark.parametrize(
    "request_frame",
    [
        lambda clock: clock.frames._handle({"op": "hello", "width": NARROW}),
        lambda clock: clock.frames._handle({"op": "table", "open": True}),
        lambda clock: clock.tape.cursor.select("sub/w1/1"),
        lambda clock: clock.tape.cursor.seek(1),
    ],
    ids=["width", "table", "selection", "seek"],
)
def test_request_is_drawn_although_the_state_is_unchanged(
    clock: Clock, request_frame: Callable[[Clock], None]
) -> None:
    def next_event() -> Event:
        if clock.tape.head == 1:
            request_frame(clock)
        return unrelated_event(clock)

    clock.next_event = next_event
    assert clock.intervals(1) == pytest.approx([PERIOD + CHECK_PERIOD])


@pytest.mark.parametrize(("others", "paused", "period"), [(0, False, 0.5), (19, False, 2.0), (19, True, 0.5)])
def test_many_live_views_get_the_timeline_less_often(
    clock: Clock, monkeypatch: pytest.MonkeyPatch, others: int, paused: bool, period: float
) -> None:
    def sent_at() -> list[float]:
        return [t for t, frame in clock.sent if frame["op"] == "track"]

    monkeypatch.setattr(stage_protocol, "_open_senders", others)
    if paused:
        clock.tape.cursor.pause()
    clock.frames.receive({"op": "hello"})
    clock.wait_for(lambda: len(sent_at()) > 1, 30)
    clock.frames.close()
    clock.wait_for(lambda: not clock.frames.is_open)
    assert sent_at()[1] - sent_at()[0] == pytest.approx(period, abs=1.1 * PERIOD)


@pytest.mark.parametrize(
    "change",
    [
        {"width": NARROW},
        {"title": "Other"},
        {"lab": "shop"},
        {"is_attached": True},
        {"sources": "reports"},
        {"servers": [("n1", "down")]},
        {"legend": [Legend("done", "tick", "acked", 2)]},
    ],
    ids=lambda change: next(iter(change)),
)
def test_reused_header_and_legend_equal_new_ones(change: dict[str, Any]) -> None:
    legend = [Legend("done", "tick", "acked", 1)]
    scene = Scene(view="v", title="V", height=200, sources="traces", servers=[("n1", "up")], legend=legend)
    encoder = SceneEncoder()
    first = encoder.frame(scene)
    encoder.reset()
    changed = replace(scene, **change)
    assert first != encoder.frame(changed) == SceneEncoder().frame(changed)


def test_views_of_a_tape_share_one_timeline(monkeypatch: pytest.MonkeyPatch) -> None:
    tape = Tape()
    for i in range(5):
        tape.append(Pub(id="", client="a", subject="x", t=float(i)))
    FrameSender(Player(tape, "routing"), lambda frame: None)._send_frame()
    sent: list[dict[str, Any]] = []
    player, expected = Player(tape, "raft"), Timeline(tape).update()["pubs"]
    player.at()
    read: list[Event] = []
    between = tape.between
    monkeypatch.setattr(tape, "between", lambda a, b: read.extend(between(a, b)) or between(a, b))
    FrameSender(player, sent.append)._send_frame()
    assert sent[-1]["pubs"] == expected
    assert not read
    tape.close()


def test_shared_timeline_begins_after_dropped_events() -> None:
    tape = Tape()
    for i in range(5):
        tape.append(Pub(id="", client="a", subject="x", t=float(i)))
    shared_timeline(tape).update()
    tape._cut = 3
    tape.close()
    assert shared_timeline(tape).update() == Timeline(tape).update()


def test_shared_timeline_does_not_keep_its_tape() -> None:
    tape = Tape()
    shared_timeline(tape).update()
    reference = weakref.ref(tape)
    del tape
    gc.collect()
    assert reference() is None


def test_sent_timeline_is_not_changed_by_later_events() -> None:
    tape = Tape()
    timeline = Timeline(tape)

    def update(leader: str) -> dict[str, Any]:
        tape.append(Pub(id="", client="a", subject="x"))
        tape.append(Ack(stream="ORDERS", consumer="billing", seq=1, verb="ack"))
        tape.append(Mark(what="check", text="passed"))
        tape.append(Leader(group="S", leader=leader, term=tape.head))
        return timeline.update("S")

    sent = update("n1")
    before = copy.deepcopy(sent)
    assert update("n2") != sent == before
    tape.close()


@pytest.mark.parametrize(
    ("view", "widths"), [("routing", [WIDTH, 540, MIN_WIDTH]), ("objects", [WIDTH, NARROW, NARROW])]
)
def test_scene_width_follows_the_renderer(wait_for: Callable[..., float], view, widths) -> None:
    tape = Tape()
    player, got = Player(tape, view), list[dict[str, Any]]()
    frames = FrameSender(player, got.append)
    for available, expected in zip((5000, 540, 1), widths, strict=True):
        del got[:]
        frames.receive({"op": "hello", "width": available})
        wait_for(lambda: any(f["op"] == "scene" for f in got))
        assert next(f["scene"] for f in got if f["op"] == "scene")["width"] == expected
    assert player.at().width == WIDTH, "the width belongs to a renderer, and not to the state"
    assert player.scene().width == WIDTH
    frames.close()
    tape.close()


def test_scene_width_follows_the_narrowest_renderer(wait_for: Callable[..., float]) -> None:
    tape = Tape()
    got: list[dict[str, Any]] = []
    frames = FrameSender(Player(tape, "raft"), got.append)

    def width() -> int:
        wait_for(lambda: any(f["op"] == "scene" for f in got))
        found: int = [f["scene"] for f in got if f["op"] == "scene"][-1].get("width", WIDTH)
        del got[:]
        return found

    frames.receive({"op": "hello", "stage": "projector"})
    assert width() == WIDTH
    frames.receive({"op": "hello", "stage": "pane", "width": NARROW})
    assert width() == NARROW
    frames.receive({"op": "hello", "stage": "projector"})
    assert width() == NARROW, "a picture can be enlarged, but not scaled down"
    frames.receive({"op": "table", "stage": "pane", "open": True})
    wait_for(lambda: any(f["op"] == "table" for f in got))
    frames.receive({"op": "bye", "stage": "pane"})
    assert width() == WIDTH
    tape.append(Sub(client="w1", sid=1, subject="orders.*"))
    wait_for(lambda: any(f["op"] == "track" for f in got))
    assert not any(f["op"] == "table" for f in got)
    # Drawing stops when the last renderer leaves, and resumes when one returns.
    frames.receive({"op": "bye", "stage": "projector"})
    wait_for(lambda: not frames.is_open)
    del got[:]
    frames.receive({"op": "hello", "stage": "phone"})
    assert width() == WIDTH and frames.is_open
    frames.close()
    tape.close()


def test_step_stops_at_the_next_visible_change(
    wait_for: Callable[..., float], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("natslab.playback.player.STEP_TIMEOUT", 60)  # or a busy machine ends the search early
    rig = Rig().healthy()
    rig.server("n1", "down", "kill")
    tape = Tape()
    for event in rig.events:
        tape.append(event)
    died = tape.head
    for sid in range(1, 10):
        tape.append(Sub(client="w1", sid=sid, subject="orders.*"))
    last = tape.head
    for _ in range(300):  # monitoring reports of an idle lab
        tape.append(Snap(place="n1", what="varz", data={}, t=tape.now()))
    for view, ends in (("raft", died), ("routing", last - 1)):
        frames = FrameSender(Player(tape, view), lambda frame: None)
        tape.cursor.live()
        frames.receive({"op": "step", "by": -1, "burst": False})
        wait_for(lambda ends=ends: tape.cursor.n == ends and tape.cursor.mode == "paused")
    tape.close()


def test_a_stage_without_a_lab_has_no_buttons(wait_for: Callable[..., float]) -> None:
    tape = Tape()
    tape.append(Sub(client="w1", sid=1, subject="orders.*", queue="workers"))
    for act, there in ((None, False), (print, True)):
        got: list[dict[str, Any]] = []
        frames = FrameSender(Player(tape, "queue"), got.append, act)
        frames.receive({"op": "hello"})
        wait_for(lambda got=got: got)
        assert bool(got[0]["scene"]["controls"]) is there
        frames.close()
    tape.close()


@pytest.mark.parametrize("bursts", [2 * BINS + 1, 2 * BINS + 2, 5 * BINS + 3])
def test_every_publish_is_on_the_scrubber(bursts: int) -> None:
    tape = Tape()
    track = Timeline(tape)
    for i in range(bursts):
        tape.append(Pub(id=f"c/1/{i}", client="a", subject="x", t=float(i)))
        if i % 50 == 49:
            track.update()
    pubs = track.update()["pubs"]
    assert sum(count for _, _, count in pubs) == bursts
    assert len(pubs) <= 2 * BINS
    assert pubs[-1][:2] == [bursts, bursts - 1.0]
    tape.close()


def test_draw_error_is_reported_and_frames_resume(
    monkeypatch: pytest.MonkeyPatch, wait_for: Callable[..., float]
) -> None:
    said: list[dict[str, Any]] = []
    tape = Tape()
    player = Player(tape, "routing")
    drawn, broken = player.scene, [True]

    def scene(*args: Any, **options: Any) -> Any:
        if broken[0]:
            raise KeyError("a fault")
        return drawn(*args, **options)

    monkeypatch.setattr(player, "scene", scene)
    frames = FrameSender(player, said.append)
    frames.receive({"op": "hello"})
    wait_for(lambda: any(f["op"] == "said" for f in said))
    broken[0] = False
    wait_for(lambda: any(f["op"] == "scene" for f in said))
    frames.close()
    tape.close()


def test_acks_are_on_the_scrubber() -> None:
    tape = Tape()
    track = Timeline(tape)
    for i in range(5 * BINS):
        tape.append(Ack(stream="ORDERS", consumer="billing", seq=i, verb="ack", t=i / 5))
        beats = track.update()["beats"]
        assert len(beats) <= 2 * BINS
    assert len(beats) > BINS / 2
    assert beats[-1] == [tape.head, (tape.head - 1) / 5]
    tape.close()
