"""The protocol between a player and its renderers in the browser: frames out, user requests in.

At most 25 frames a second are sent, each with only the changes and at most 64 KB. A full scene, at most 256
KB, is sent when a renderer asks for one. A browser that falls behind gets fewer frames. Events that leave a
view's state unchanged cause no frame. Live views are drawn less often while a cell computes, and while they
are off screen. Nothing is sent while no browser is present.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from typing import Any

import msgspec

from natslab._util import plugins
from natslab._util.drawing_time import DRAWING_TIME
from natslab._util.kernel_load import KernelLoad
from natslab.drawing.scene import WIDTH, Action, Burst, walk
from natslab.errors import NatslabError
from natslab.loop import loop
from natslab.playback.message_fate import explain_message
from natslab.playback.player import Player
from natslab.playback.presence import PRESENCE
from natslab.playback.scene_diff import SceneEncoder
from natslab.playback.steps import find_steps
from natslab.playback.timeline import shared_timeline

PERIOD = 0.04  # seconds between two frames
CHECK_PERIOD = 0.01  # seconds from events that changed nothing to the next look at the tape
OFF_SCREEN_PERIOD = 0.5  # seconds between two frames of a live view that no renderer has on screen
SMOOTH_PERIOD = 0.15  # seconds between two frames of a single changing view, unless drawing is costly
FLOOD_PERIOD = 0.5  # the same during a flood, in which nobody can follow a single message
FLOOD_RATE = 500  # events a second
CLOCK_PERIOD = 0.6  # seconds between two frames of a live view in which only time passes
MAX_PERIOD = 1.0  # seconds between two frames to a browser that is behind, or while a cell computes
RECOVERY_TIME = 2.0  # seconds without a "behind" message after which the frame rate doubles again
TRACK_PERIOD = 0.5  # seconds between two updates of the timeline
MAX_TRACK_RATE = 10  # timelines a second for all live views together; each one is sent in full
LOOP_SHARE = 0.5  # of the loop's time, for all open views together
BUSY_LOOP_SHARE = 0.02  # the aim while a cell computes, because the loop and the cell share the GIL
MAX_BUSY_LOOP_SHARE = 0.2  # and the limit
BUSY_CHECK_PERIOD = 0.25  # seconds between two checks for the end of that cell, or for a request
BUSY_CLOCK_RATE = 10  # frames a second in which only time passes, for all views while a cell computes
CATCH_UP_ROUNDS = 3  # events arrive while a view catches up, and may never stop
MAX_COMPARED_STATE = 256_000  # bytes; encoding a larger state would add milliseconds to every frame
MAX_OUTPUT = 15_000  # characters of a command's output; they fit into a frame in any script

_json = msgspec.json.Encoder()

_open_senders = 0  # running senders, which all draw on the same loop
_rested_at = 0.0  # the time.monotonic() by which their updates so far amount to LOOP_SHARE
_kernel_load = KernelLoad()


def _format_output(result: object) -> str:
    """Return the repr of a command's result, cut after MAX_OUTPUT characters with a note; "" for None."""
    text = "" if result is None else repr(result)
    return (
        text
        if len(text) <= MAX_OUTPUT
        else f"{text[:MAX_OUTPUT]}…\n\nTo see the rest, run the command in a cell."
    )


def _clock_period(moving: bool) -> float:
    """Return the seconds between two frames of a live view in which only time passes.

    `moving` is whether its last frame changed a mark, such as a timer.
    """
    period = min(CLOCK_PERIOD, SMOOTH_PERIOD * _open_senders) if moving else CLOCK_PERIOD
    return max(period, _open_senders / BUSY_CLOCK_RATE) if _kernel_load.is_busy() else period


def _reserve_rest(started: float, cost: float) -> float:
    """Account for an update of `cost` seconds, and return the time.monotonic() at which the next may start.

    All views draw on one budget, so those that do not change leave their part to the others. None gets less
    than an equal part.
    """
    global _rested_at
    _rested_at = max(_rested_at, started) + cost / LOOP_SHARE
    return min(_rested_at, started + cost * _open_senders / LOOP_SHARE)


def _busy_period(cost: float, is_flood: bool) -> float:
    """Return the seconds between two frames that take `cost` seconds each, while a cell computes."""
    longest = FLOOD_PERIOD if is_flood else SMOOTH_PERIOD
    wanted = min(MAX_PERIOD, _open_senders * min(longest, cost / BUSY_LOOP_SHARE))
    return max(wanted, _open_senders * cost / MAX_BUSY_LOOP_SHARE)


class FrameSender:
    """Sends a live view's frames to its renderers, and carries out their requests.

    One widget may have several renderers: in two places on a page, or in two browsers. This runs on natslab's
    loop; `receive`, `reveal` and `close` may be called from any thread.

    Parameters
    ----------
    player: the view and its tape.
    send: sends one message to the renderers.
    act: runs the command of a clicked action, off the loop. Its errors are shown, as is the result of a
        read-only one.
    watched: called with +1 when sending starts and -1 when it stops.
    """

    def __init__(
        self,
        player: Player,
        send: Callable[[dict[str, Any]], None],
        act: Callable[[str], object] | None = None,
        watched: Callable[[int], None] | None = None,
    ) -> None:
        self._player = player
        self._transport = send
        self._cursor = player.tape.cursor
        self._act = act
        self._watched = watched or (lambda by: None)
        self._seq = 0
        self._renderers: dict[str, int] = {}  # renderer id -> its available width
        self._tables: set[str] = set()  # ids of the renderers that show the table
        self._off_screen: set[str] = set()  # ids of the renderers that are scrolled away or hidden
        self.is_detailed = True  # the level that the renderers last asked for
        self._replay: asyncio.Task[None] | None = None  # finds the steps; kept while they are shown
        self._steps: dict[int, int] = {}  # their positions, each with its caption
        self._over = False  # the end of the tape has been sent
        self._encoder = SceneEncoder(controls=act is not None)
        # Only these parts of the last scene are kept. Its thousands of marks would reach the garbage
        # collector's oldest generation, which triples the number of full collections (measured).
        self._actions: dict[str, list[Action]] = {}  # by mark key; "" has the scene's controls
        self._messages: dict[str, str] = {}  # the `message` of each mark and flight
        self._burst: Burst | None = None
        self._leads = ""
        self._timeline_sent = (0.0, -1)
        self._timeline = shared_timeline(player.tape)
        self._period = PERIOD
        self._period_changed_at = 0.0
        self._took = {True: 0.0, False: 0.0}  # seconds that the last update took, with and without a frame
        self._drawn_state: bytes | None = None  # of the last live frame; None if a frame is needed anyway
        self._drawn_at = 0.0
        self._moving = False  # the last frame changed a mark
        self._compares_states = True
        self._requested = asyncio.Event()  # a frame was requested since the last one began
        self._awake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._unsubscribes: list[Callable[[], None]] = []

    def receive(self, message: dict[str, Any]) -> None:
        """Queue a renderer's message for handling on natslab's loop; callable from any thread."""
        PRESENCE.confirm()
        loop().post(self._handle, message)

    def reveal(self, n: int, key: str = "") -> None:
        """Pause at event `n`, highlight the mark `key`, and have the renderers scroll into view.

        The three steps are queued on natslab's loop; it does not wait.
        """
        self.receive({"op": "select", "key": key})
        self.receive({"op": "seek", "n": self._player.tape.order.locate(n)})
        loop().post(self._send, {"op": "look"})

    @property
    def is_open(self) -> bool:
        """Whether frames are being sent: a renderer has connected, and the sender was not stopped since."""
        return self._task is not None

    def close(self) -> None:
        """Schedule `_stop` on natslab's loop if frames are being sent; callable from any thread."""
        if self._task is not None:
            loop().post(self._stop)

    # --- from the renderer, on the loop ------------------------------------------------------

    def _handle(self, message: dict[str, Any]) -> None:
        """Carry out a renderer's message by its "op", and wake the task that sends frames.

        A message connects or removes a renderer, moves the cursor or sets its mode, speed or selection, opens
        or closes the table, starts or ends a replay, runs an action, or asks why. "behind" halves the frame
        rate, and "on-screen" reports whether the renderer can be seen.
        """
        op, cursor = message.get("op"), self._cursor
        renderer = str(message.get("stage", ""))[:100]
        if op == "hello":
            self._renderers[renderer] = int(message.get("width", WIDTH))
            self.is_detailed = not message.get("simple")
            self._start()
            self._reset()
        elif op == "bye":
            self._remove_renderer(renderer)
            return
        elif op == "behind":
            self._period = min(MAX_PERIOD, 2 * self._period)
            self._period_changed_at = time.monotonic()
            return
        elif op == "seek":
            cursor.seek(int(message.get("n", 0)))
        elif op == "step":
            self._step(1 if message.get("by", 1) > 0 else -1, bool(message.get("burst")))
        elif op == "mode":
            {"live": cursor.live, "paused": cursor.pause, "replay": cursor.replay}.get(
                str(message.get("mode")), cursor.live
            )()
        elif op == "replay":
            self._end_replay()
            self._replay = loop().spawn(self._start_replay(int(message.get("n", self._player.tape.head))))
        elif op == "end-replay":
            self._end_replay()
            if _open_senders == 1:  # otherwise the user may have paused another view on purpose
                cursor.live()
        elif op == "slow":
            self._start_slow_motion(bool(message.get("auto")))
        elif op == "speed":
            cursor.speed = min(1.0, max(0.001, float(message.get("speed", 1))))
        elif op == "table":
            (self._tables.add if message.get("open") else self._tables.discard)(renderer)
        elif op == "on-screen":
            (self._off_screen.discard if message.get("visible") else self._off_screen.add)(renderer)
        elif op == "select":
            cursor.select(str(message.get("key", ""))[:300])
        elif op == "act":
            self._run_action(str(message.get("key", "")), int(message.get("i", 0)), message.get("line"))
        elif op == "why":
            loop().spawn(self._explain(*(str(message.get(name, ""))[:300] for name in ("key", "message"))))
        elif op in ("alive", "painted"):
            return  # only benchmarks use "painted"
        self._request_frame()

    def _request_frame(self) -> None:
        """Wake the task that sends frames, and make it send one even if the view's state is unchanged."""
        self._drawn_state = None
        self._requested.set()
        self._awake.set()

    def _remove_renderer(self, renderer: str) -> None:
        """Forget a renderer. Stop sending if it was the last one; resend the scene if the width changes."""
        width = self._width
        self._tables.discard(renderer)
        self._off_screen.discard(renderer)
        if self._renderers.pop(renderer, None) is None:
            return
        if not self._renderers:
            self._stop()
        elif self._width != width:
            self._reset()
            self._request_frame()

    @property
    def _width(self) -> int:
        """The scene width that all renderers share, which is the narrowest one's."""
        return min(self._renderers.values(), default=WIDTH)

    def _step(self, by: int, far: bool) -> None:
        """Pause the cursor at this view's next stop, or the previous one if `by` is negative."""
        self._cursor.seek(self._player.next_stop(self._cursor.n, by, far))

    async def _start_replay(self, last: int) -> None:
        """Pause before the steps that led to event `last`, and send them; the renderer seeks to each."""
        steps = await asyncio.to_thread(find_steps, self._player.fork(), last)
        self._steps = {int(step.n): step.n for step in steps}
        if steps:
            self._cursor.seek(int(steps[0].n))
        self._send({"op": "steps", "steps": [step.json() for step in steps]})

    async def _explain(self, key: str, shown: str = "") -> None:
        """Send what became of the message of the mark or flight `key`.

        A renderer names the message that is `shown` if its picture may be behind the latest scene.
        """
        tape, message = self._player.tape, shown or self._messages.get(key, "")
        try:
            fate = await asyncio.to_thread(explain_message, tape, message, self._cursor.n)
            self._send({"op": "why", "key": key, **fate})
        except Exception as e:  # a bug in natslab must not leave the button waiting
            self._send({"op": "said", "line": "natslab why", "error": f"It failed with {type(e).__name__}."})

    def _end_replay(self) -> None:
        """Return to the present if this view's replay has left it."""
        if self._replay is not None:
            self._replay.cancel()
            self._replay = None
            self._cursor.live()

    def _start_slow_motion(self, auto: bool) -> None:
        """Play the current scene's burst, if any, in slow motion.

        With `auto` the user did not ask for it, so only a burst marked `auto` is played, and only once.
        """
        burst = self._burst
        if burst is not None and (burst.auto or not auto):
            self._cursor.slow(burst.first, burst.last, burst.words, burst.key if auto else "")

    def _run_action(self, key: str, i: int, shown: object) -> None:
        """Start action `i` of the mark `key` ("": the scene's controls) in a thread, which sends its outcome.

        The command comes from the kernel's scene, never from the browser. Does nothing unless the view is
        live, the tape is still running, and there is such an action and an `act` to run it. `shown` is the
        command that the user saw on the button; the action is refused if it has become another one since.
        """
        if self._act is None or self._cursor.mode != "live" or self._player.tape.over:
            return
        actions = self._actions.get(key, [])
        if isinstance(shown, str) and not (0 <= i < len(actions) and actions[i].line == shown):
            error = "Nothing was run, because the view changed just as you clicked."
            self._send({"op": "said", "line": shown[:MAX_OUTPUT], "error": error})
        elif 0 <= i < len(actions):
            command, reads, act = actions[i].line, actions[i].reads, self._act

            def run() -> None:
                """Run the command, and send a "said" message with its error or read-only output."""
                error, extra = "", {}
                try:
                    result = act(command)
                    if reads:
                        extra["output"] = _format_output(result)
                    elif getattr(result, "exit_status", 0):  # such as a fetch that got no message
                        error = _format_output(result)
                except NatslabError as e:
                    error = str(e)
                except Exception as e:  # a bug in natslab must not leave the button waiting
                    error = f"The action failed with {type(e).__name__}."
                loop().post(self._send, {"op": "said", "line": command, "error": error, **extra})

            loop().asyncio.run_in_executor(None, run)

    # --- to the renderer, on the loop --------------------------------------------------------

    def _start(self) -> None:
        """Start the task that sends frames and listen to the tape and cursor, unless it is running.

        It counts this sender as open, and calls `watched(1)`.
        """
        global _open_senders
        if self._task is None:
            self._unsubscribes = [
                self._player.tape.listen(self._awake.set),
                self._cursor.listen(lambda: loop().post(self._request_frame)),
                plugins.VIEWS.changed.add(lambda name: loop().post(self._request_frame)),
            ]
            self._task = loop().spawn(self._send_loop())
            _open_senders += 1
            self._watched(1)

    def _stop(self) -> None:
        """Cancel the task that sends frames, stop listening, and forget all renderers.

        It counts this sender as closed, and calls `watched(-1)`. Does nothing if it is not running.
        """
        global _open_senders
        if self._task is not None:
            self._task.cancel()
            self._task = None
            self._end_replay()
            self._renderers.clear()
            self._off_screen.clear()
            _open_senders -= 1
            for unsubscribe in self._unsubscribes:
                unsubscribe()
            self._watched(-1)

    def _reset(self) -> None:
        """Make the next frame a full scene, followed by the timeline."""
        self._encoder.reset()
        self._timeline_sent = (0.0, -1)

    async def _send_loop(self) -> None:
        """Send a frame whenever something changes, within the rate and CPU limits, until cancelled.

        It also advances a replay, and redraws a live view after `_clock_period` without a change. A
        drawing error is sent to the renderers, and the loop continues.
        """
        tape = self._player.tape
        head, looked_at = tape.head, time.monotonic()
        while True:
            if self._cursor.mode == "replay":
                self._cursor.walk()
            elif not self._awake.is_set():
                due = self._drawn_at + _clock_period(self._moving)
                timeout = due - time.monotonic() if self._is_ticking else None
                try:
                    # Not wait_for, which in Python 3.11 can swallow a cancellation.
                    async with asyncio.timeout(timeout):
                        await self._awake.wait()
                except TimeoutError:
                    self._drawn_state = None
            if not PRESENCE.may_send(self._send):
                await self._wait_for_browser()
            self._awake.clear()
            self._requested.clear()
            started, needed = time.monotonic(), True
            try:
                started += await self._catch_up()
                with DRAWING_TIME.measure():
                    if needed := self._needs_frame():
                        self._send_frame()
            except Exception as e:
                # A bug in the view: report it, and continue with the next frame.
                error = f"This view could not be drawn: {type(e).__name__}."
                self._send({"op": "said", "line": self._player.name, "error": error})
            if needed:
                self._drawn_at = started
            took = time.monotonic() - started
            # Ignore a single slow frame, which garbage collection or another process may cause.
            cost, self._took[needed] = min(took, self._took[needed]), took
            if self._period > PERIOD and started - self._period_changed_at > RECOVERY_TIME:
                self._period = max(PERIOD, self._period / 2)
                self._period_changed_at = started
            period = self._period if needed else CHECK_PERIOD
            is_flood = tape.head - head > FLOOD_RATE * max(PERIOD, time.monotonic() - looked_at)
            head, looked_at = tape.head, time.monotonic()
            resume_at = max(started + period, _reserve_rest(started, cost))
            await asyncio.sleep(max(0, resume_at - time.monotonic()))
            await self._wait_while_off_screen(started + OFF_SCREEN_PERIOD)
            await self._wait_while_busy(started + _busy_period(cost, is_flood))

    async def _catch_up(self) -> float:
        """Fold a live view's backlog in batches; return the seconds that other work took between them.

        The lab's clients share this loop, so folding all of it at once could make their requests time out.
        """
        waited, resumed = 0.0, time.monotonic()
        for _round in range(CATCH_UP_ROUNDS if self._cursor.mode == "live" else 0):
            for _ in self._player.approach(self._cursor.n):
                paused = time.monotonic()
                DRAWING_TIME.seconds += paused - resumed
                await asyncio.sleep(0)
                resumed = time.monotonic()
                waited += resumed - paused
        return waited

    async def _wait_for_browser(self) -> None:
        """Wait until a browser is back, and prepare a full scene, since it may have missed frames."""
        await PRESENCE.wait(self._send)
        self._reset()
        self._request_frame()

    async def _wait_while_off_screen(self, until: float) -> None:
        """Delay the next frame of a live view that nobody sees, at most to the time.monotonic() `until`.

        A request from the user ends the wait, and so does scrolling to the view.
        """
        if self._cursor.mode == "live" and self._off_screen >= self._renderers.keys():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(until - time.monotonic()):
                    await self._requested.wait()

    async def _wait_while_busy(self, until: float) -> None:
        """Delay a live view's next frame while a cell computes, at most to the time.monotonic() `until`.

        A request from the user ends the wait.
        """
        while self._cursor.mode == "live" and not self._requested.is_set() and _kernel_load.is_busy():
            if (remaining := until - time.monotonic()) < 0.001:
                return
            await asyncio.sleep(min(remaining, BUSY_CHECK_PERIOD))

    @property
    def _is_ticking(self) -> bool:
        """Whether the view is redrawn as time passes: it is live, and the tape's end has not been sent."""
        return self._cursor.mode == "live" and not self._over

    def _needs_frame(self) -> bool:
        """Return whether to send a frame now; a live view folds the new events and remembers its state.

        A live view needs no frame if its state is as last drawn, unless one was requested or `_clock_period`
        has passed. Once the state has exceeded MAX_COMPARED_STATE, every event counts as a change.
        """
        before, self._drawn_state = self._drawn_state, None
        if not (self._is_ticking and self._compares_states):
            return True
        self._drawn_state = self._player.encode_state(self._cursor.n)
        self._compares_states = len(self._drawn_state) <= MAX_COMPARED_STATE
        return self._drawn_state != before or time.monotonic() - self._drawn_at >= _clock_period(self._moving)

    def _send_frame(self) -> None:
        """Draw the scene at the cursor and send its changes, then the timeline and table if needed.

        The frame includes the cursor's state. If it was truncated, another frame is requested.
        """
        cursor = self._cursor
        n = cursor.n
        live = cursor.mode == "live"
        shown = min(n, self._player.tape.order.find_complete()) if live else n
        if shown < n:  # draw again, even if the awaited event never comes
            self._drawn_state = None
            self._awake.set()
        scene = self._player.scene(
            self._steps.get(n, n) if self._replay is not None and not live else shown,
            now=self._player.tape.now() if live else cursor.t if cursor.mode == "replay" else None,
            mode=cursor.mode,
            selection=cursor.selection,
            width=self._width,
            detail=self.is_detailed,
        )
        if live and self._replay is not None and self._replay.done():
            self._replay = None  # a later pause is the user's own
        frame = self._encoder.frame(scene)
        self._moving = bool(frame.get("set"))
        marks = [m for m in walk(scene.marks) if m.actions or m.message]
        self._actions = {m.key: m.actions for m in marks} | {"": scene.controls}
        self._messages = {m.key: m.message for m in marks} | {f.key: f.message for f in scene.flights}
        self._burst, self._leads = scene.burst, scene.leads
        if self._encoder.truncated:
            self._request_frame()
        tape = self._player.tape
        frame["cursor"] = {
            "mode": cursor.mode, "n": n, "first": tape.first, "head": tape.head, "t": round(cursor.t, 3),
            "now": round(tape.now(), 3), "speed": cursor.speed, "selection": cursor.selection,
            "shows": cursor.shows, "over": tape.over, "recorded": tape.recorded, "foreign": tape.foreign,
            "levels": self._player.has_simple_level,
        }  # fmt: skip
        self._over = bool(frame["cursor"]["over"])
        self._send(frame)
        self._send_extras(n)

    def _send_extras(self, n: int) -> None:
        """Send the timeline if it changed and is due, and the table at event `n` if a renderer shows it.

        A changed timeline that is not due yet schedules a wake-up after TRACK_PERIOD, unless the view is
        redrawn as time passes anyway.
        """
        sent_at, head = self._timeline_sent
        period = max(TRACK_PERIOD, _open_senders / MAX_TRACK_RATE) if self._is_ticking else TRACK_PERIOD
        if head != self._player.tape.head and time.monotonic() - sent_at >= period:
            self._timeline_sent = (time.monotonic(), self._player.tape.head)
            # It is plain JSON already, and `_send` would spend more time copying it than a frame takes.
            self._transport(self._timeline.update(self._leads))
        elif head != self._player.tape.head and not self._is_ticking:
            loop().asyncio.call_later(TRACK_PERIOD, self._awake.set)
        if self._tables:
            table = self._player.table(n, selection=self._cursor.selection, width=self._width)
            self._send({"op": "table", **msgspec.to_builtins(table)})

    def _send(self, frame: dict[str, Any]) -> None:
        """Send a message to the renderers as plain JSON values; scenes and deltas get a sequence number.

        That number is also stored in `frame["seq"]`.
        """
        if frame["op"] in ("scene", "delta"):
            self._seq += 1
            frame["seq"] = self._seq
        self._transport(msgspec.json.decode(_json.encode(frame)))
