"""The player: folds a tape's events into one view's state, and can seek to any event."""

from __future__ import annotations

import bisect
import contextlib
import gc
import itertools
import math
import threading
import time
import weakref
import zlib
from collections.abc import Callable, Iterator
from typing import Any

import msgspec

from natslab._util import plugins
from natslab.drawing.scene import PICTURE_WIDTH, WIDTH, Scene, read_only
from natslab.playback.narration import Captioned, lay_out, to_sentences
from natslab.playback.spill import Spill, Spilled
from natslab.tape.cursor import BURST_GAP
from natslab.tape.event import Event
from natslab.tape.ledger.records import Ledger
from natslab.tape.observations import Story, observe
from natslab.tape.order import Reader
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from natslab.views._contract import ViewState
from natslab.views._counters import SHEETS, CounterView

FOLD_BATCH = 50  # events folded between two readings of the clock
APPROACH_BATCH = 200  # events folded before other work on the loop gets its turn
READ_BATCH = 2_000  # events read from the tape at once
KEYFRAME_INTERVAL = 0.008  # initial seconds of folding between two keyframes
KEYFRAME_RATIO = 6  # a keyframe should save this many times the time that it takes to make
MAX_INTERVAL = 2 * KEYFRAME_INTERVAL  # seconds; the cap on the interval that KEYFRAME_RATIO asks for
SPARSE_RATIO = 30  # replaces KEYFRAME_RATIO when only data is read
SPARSE_CAP = 50  # the multiple of MAX_INTERVAL that then applies
MAX_KEYFRAME_BYTES = 24_000_000  # above this, every other keyframe is dropped and the interval doubles
STOP_WINDOW = 100  # events between two searches for the end of a step
STEP_TIMEOUT = 0.1  # seconds that a step may block the loop in search of a visible change
COMPRESS_ABOVE = MAX_KEYFRAME_BYTES // 2  # bytes above which old keyframes are compressed
SPILL_ABOVE = 1_000_000  # bytes above which further keyframes are kept on disk

#: The players of added views, which start again when their view is redefined.
_added_players: weakref.WeakSet[Player] = weakref.WeakSet()
_added_lock = threading.Lock()


def _restart_players(name: str) -> None:
    """Make all players of the added view `name` use its new definition."""
    with _added_lock:
        players = [player for player in _added_players if player.name == name]
    if (extension := plugins.VIEWS.registered.get(name)) is not None:
        for player in players:
            player.restart(extension.value)


plugins.VIEWS.changed.add(_restart_players)


class Player(Reader):
    """Computes one view's state, scene, summary and table at any event of a tape; keyframes speed up seeks.

    It folds the tape in causal order, and "event `n`" means that position, except for `at`.

    Parameters
    ----------
    tape: the event log.
    name: the view's name, such as "routing". Raises CommandError if it is unknown.
    filters: what limits the view, such as a subject.
    """

    def __init__(self, tape: Tape, name: str, filters: tuple[str, ...] = ()) -> None:
        self.tape = tape
        self.name = name
        self.is_read_only = tape.foreign  # its scenes offer no action that changes anything
        self.filters = tuple(map(tape.mask_name, filters))
        self._lock = threading.RLock()
        self._spill = Spill()
        self._encoder = msgspec.msgpack.Encoder()
        self.restart(CounterView(name) if tape.foreign and name in SHEETS else views.load_view(name))
        if self._is_added or name in plugins.LATER_VIEWS:
            with _added_lock:
                _added_players.add(self)
        with tape.order.lock:
            tape.order.readers.add(self)

    def fork(self) -> Player:
        """Return an independent player of the same view, which has this one's keyframes."""
        other = Player(self.tape, self.name, self.filters)
        with self._lock, self.tape.order.lock:
            other._positions, other._keyframes = self._positions[:], dict(self._keyframes)
            other._size, other._compressed, other.valid = self._size, set(self._compressed), self.valid
        return other

    @property
    def keyframes(self) -> list[int]:
        """The positions that it reaches without folding, in order."""
        return self._positions[:]

    def restart(self, view: Any) -> None:
        """Use this definition of the view from now on, and discard all states computed so far."""
        with self._lock:
            self.view = view
            self._is_added = self.name in plugins.VIEWS.registered
            # An added view copies its own state, because that can fail.
            self._encode: Callable[[ViewState], bytes] = getattr(view, "encode", self._encoder.encode)
            self._decode: Callable[[bytes], ViewState] = getattr(
                view, "decode", msgspec.msgpack.Decoder(view.State).decode
            )
            self._state: ViewState = view.start(self.filters)
            self._state.lab, self._state.is_attached = self.tape.lab, self.tape.foreign
            if hasattr(view, "concerns") and not self.tape.foreign:
                self._state.observed = Story()
            self._n = 0
            self._cut = 0
            # The event numbers of the keyframes in order, and the encoded state at each.
            self._positions: list[int] = [0]
            self._keyframes: dict[int, bytes | Spilled] = {0: self._encode(self._state)}
            self._size = len(self._keyframes[0])  # bytes of all keyframes
            self._compressed: set[int] = set()
            self._interval = KEYFRAME_INTERVAL
            self._cost = 0.0  # processor seconds that the latest keyframe took to make
            self._spent = 0.0  # processor seconds of folding since the last keyframe

    def verify(self) -> None:
        """Raise PluginError if this is an added view that fails at the newest event.

        The other methods show such a failure as the view's content, so that live views keep working.
        """
        if self._is_added:
            with self._lock:
                self.view.verify(self._seek(None))

    @property
    def has_simple_level(self) -> bool:
        """Whether the view can leave out its details."""
        return bool(getattr(self.view, "SIMPLE", False))

    def at(self, n: int | None = None) -> Any:
        """Return a copy of the view's state at a Position, after the tape's event `n`, or at its end."""
        with self._lock:
            position = None if n is None else self.tape.order.locate(n)
            state = self._decode(self._encode(self._seek(position, is_sparse=True)))
            return self.view.unwrap(state) if self._is_added else state

    def scene(
        self,
        n: int | None = None,
        *,
        now: float | None = None,
        mode: str = "live",
        selection: str = "",
        width: int | None = None,
        detail: bool = True,
    ) -> Scene:
        """Draw and return the scene right after event `n` (by default the newest).

        `now` is the time shown in tape seconds, by default that of the last event. `width` is the available
        width in pixels. Without `detail`, a view that has a simple level draws that, by default as for a
        static picture. For an attached NATS only read-only actions remain.
        """
        width = width or (WIDTH if detail else PICTURE_WIDTH)
        with self._displayed_state(n, now, mode, selection, width, detail) as state:
            scene: Scene = self.view.draw(state)
            self._write_caption(scene, state, n)
            scene.view, scene.mode, scene.now = (
                self.name.removeprefix(plugins.BUILTIN_PREFIX),
                mode,
                state.now,
            )
            if self.is_read_only:
                scene.marks = read_only(scene.marks)
                scene.controls = [control for control in scene.controls if control.reads]
            return scene

    def _write_caption(self, scene: Scene, state: ViewState, n: int | None) -> None:
        """Replace a scene's headline and note by the text of a replay's step, or by the story's headline."""
        is_still = state.mode == "paused" and n in (None, *self.tape.pictures)
        needs_state = (n.is_opening or n.sentences) if isinstance(n, Captioned) else is_still
        if needs_state and not hasattr(self.view, "NARRATED"):
            state.mode = "live"  # when paused, a view may describe its own latest step instead of its state
            present: Scene = self.view.draw(state)
            scene.sentence, scene.caption, scene.note = present.sentence, present.caption, present.note
        if sentences := self._find_sentences(state, n):
            own = "".join(text for text, _ in scene.sentence)
            is_redundant = not getattr(self.view, "DESCRIBES_STATE", True)
            headline, note = lay_out(sentences, "" if is_redundant else own)
            scene.sentence, scene.caption, scene.note = [(headline, "")], "", [(note, "")] * bool(note)
        if isinstance(n, Captioned) and n.remark:
            scene.note = [(n.remark, "")]

    def _find_sentences(self, state: ViewState, n: int | None) -> tuple[str, ...]:
        """Return the sentences that precede the view's own headline at position `n`, if any."""
        if isinstance(n, Captioned):
            is_own_step = hasattr(self.view, "describe_step") and not (n.sentences or n.is_opening)
            return tuple(self.view.describe_step(state)) if is_own_step else n.sentences
        story, keeps_headline = state.observed, getattr(self.view, "keeps_headline", views.describe_outage)
        if story is None or keeps_headline(state):
            return ()
        observation = story.find_headline()
        is_scrubbed = state.mode != "live" and not state.detail and n not in (None, *self.tape.pictures)
        if is_scrubbed and story.observations and story.observations[-1].n == self._n:
            observation = story.observations[-1]
        return to_sentences(observation) if observation else ()

    def describe(self, n: int | None = None) -> tuple[str, str]:
        """Return the view's headline and note right after event `n` (by default the newest)."""
        with self._lock:
            state = self._seek(n, is_sparse=True)
            summary: tuple[str, str] = self.view.describe(state)
            if sentences := self._find_sentences(state, n):
                return sentences[0], " ".join(filter(None, (*sentences[1:], *summary)))
            return summary

    def story(self, n: int) -> Story | None:
        """Return a copy of the observations that concern the view as of event `n`; None if it takes none."""
        with self._lock:
            story = self._seek(n).observed
            return story and msgspec.msgpack.decode(self._encoder.encode(story), type=Story)

    def headline(self, n: int) -> str:
        """Return the headline of a lesson's pane right after event `n`, for use without its picture."""
        if not self.has_simple_level:
            return self.describe(n)[0]
        return self.scene(n, detail=False).headline

    def step_words(self, n: int) -> str:
        """Return the view's words for its latest visible change as of event `n`, or else its headline."""
        step = getattr(self.view, "step", None)
        with self._lock:
            return self.describe(Captioned(n))[0] if step is None else str(step(self._seek(n)))

    def table(self, n: int | None = None, *, selection: str = "", width: int = WIDTH) -> views.Table:
        """Return the view's table right after event `n`, with the rows that a scene of this `width` shows."""
        with self._lock:
            self._seek(n, is_sparse=True)
            with self._displayed_state(n, None, "live", selection, width) as state:
                table: views.Table = self.view.table(state)
                return table

    def dot(self, n: int | None = None) -> str | None:
        """Return the view as a DOT graph right after event `n`; None if the view has no graph."""
        with self._lock:
            draw = getattr(self.view, "dot", None)
            return None if draw is None else str(draw(self._seek(n, is_sparse=True)))

    def next_stop(self, n: int, by: int, far: bool = False) -> int:
        """Return the event number at which a step from `n` ends: forward, or back if `by` is negative.

        A `far` step ends at a turning point or, if the view defines no stops, where the picture stops
        changing. With no such stop left it returns the tape's head or, going back, the oldest stop or
        `tape.first`.
        """
        stops = getattr(self.view, "stops", None)
        if stops is None:
            return self._next_change(n, by, far)
        candidates: list[tuple[int, bool]]
        with self._lock:
            if by < 0:
                candidates = [(at, turn) for at, turn in stops(self._seek(n)) if at < n]
                oldest = candidates[0][0] if candidates else self.tape.first
                return max((at for at, turn in candidates if turn or not far), default=oldest)
            head, stop = self.tape.head, None
            for position in itertools.chain(range(n + STOP_WINDOW, head, STOP_WINDOW), [head]):
                candidates = [(at, turn) for at, turn in stops(self._seek(position)) if at > n]
                stop = next((at for at, turn in candidates if turn or not far), None)
                if stop is not None and stop < candidates[-1][0]:
                    return stop  # a later stop exists, so this one is final
            return head if stop is None else stop

    def _next_change(self, n: int, by: int, far: bool) -> int:
        """Return the event number at which a step from `n` in direction `by` shows a different picture.

        Most events, such as reports, change nothing. A `far` step continues to the end of a burst of changes.
        After STEP_TIMEOUT it returns the position reached. If nothing changes, it returns that end of the
        tape.
        """
        deadline = time.monotonic() + STEP_TIMEOUT
        change: int | None = None  # the last event passed that changed the picture
        with self._lock:
            end = self.tape.first if by < 0 else self.tape.head
            while n != end and time.monotonic() < deadline:
                first, last = (max(end, n - STOP_WINDOW), n) if by < 0 else (n, min(end, n + STOP_WINDOW))
                for at in self._state_changes(first, last)[:: 1 if by > 0 else -1]:
                    if change is not None and abs(self.time_of(at) - self.time_of(change)) > BURST_GAP:
                        return change if by > 0 else change - 1
                    if self._encoded_scene(at) != self._encoded_scene(at - 1):
                        change = at
                        if not far:
                            return change if by > 0 else change - 1
                    if time.monotonic() > deadline:
                        return at
                n = first if by < 0 else last
        return n if change is None else change if by > 0 else change - 1

    def _state_changes(self, first: int, last: int) -> list[int]:
        """Return the numbers of the events with first < n <= last that changed the view's state."""
        changes = []
        before = self.encode_state(first)
        for n in range(first + 1, last + 1):
            state = self.encode_state(n)
            if state != before:
                changes.append(n)
            before = state
        return changes

    def encode_state(self, n: int) -> bytes:
        """Return the view's state after event `n`, encoded and without its time, for comparisons.

        It moves the player there.
        """
        with self._lock:
            state = self._seek(n)
            now, story, ledger = state.now, state.observed, state.ledger
            state.ledger = ledger if ledger.history else Ledger()
            state.now, state.observed = 0.0, story and Story(observations=story.observations[-1:])
            try:
                return self._encode(state)
            finally:
                state.now, state.observed, state.ledger = now, story, ledger

    def _encoded_scene(self, n: int) -> bytes:
        """Return the visible parts of the scene after event `n`, encoded for comparisons."""
        scene = self.scene(n, mode="paused")
        return self._encoder.encode([scene.marks, scene.sentence, scene.note, [f.key for f in scene.flights]])

    def time_of(self, n: int) -> float:
        """Return the time of event `n` in tape seconds; 0 if the tape has dropped it."""
        return next((event.t for event in self.tape.order.between(n - 1, n)), 0.0)

    def stops(self) -> list[tuple[int, bool]]:
        """Return (event number, is a turning point) for every stop on the tape; [] if the view has none."""
        stops = getattr(self.view, "stops", None)
        if stops is None:
            return []
        turns: dict[int, bool] = {}
        with self._lock:
            head = self.tape.head
            for position in itertools.chain(range(self.tape.first + STOP_WINDOW, head, STOP_WINDOW), [head]):
                turns.update(stops(self._seek(position)))
        return sorted(turns.items())

    @contextlib.contextmanager
    def _displayed_state(
        self, n: int | None, now: float | None, mode: str, selection: str, width: int, detail: bool = True
    ) -> Iterator[ViewState]:
        """Move the player to event `n`, and yield its own state with a viewer's settings applied.

        These are the time (which `now` never turns back), mode, selection, width and level. It holds the
        lock meanwhile, and restores them afterwards.
        """
        with self._lock:
            state = self._seek(n)
            saved = state.now, state.mode, state.selection, state.width
            state.now, state.mode, state.selection = max(state.now, now or 0.0), mode, selection
            state.detail = detail or not self.has_simple_level
            state.width = views.choose_width(self.view, width, state.detail)
            try:
                yield state
            finally:
                state.now, state.mode, state.selection, state.width = saved
                state.detail = True

    def approach(self, n: int) -> Iterator[None]:
        """Move forward to within APPROACH_BATCH events of event `n`, and yield after each such batch."""
        position = self._n
        while (position := max(position, self._n, self.tape.cut) + APPROACH_BATCH) < n:
            with self._lock:
                # A keyframe may be nearer, after the user has looked at the past.
                position = max(position, self._positions[bisect.bisect_right(self._positions, n) - 1])
                self._seek(position)
            yield

    def _seek(self, n: int | None, *, is_sparse: bool = False) -> ViewState:
        """Move the player to event `n` (None: the newest) and return its own state, not a copy.

        `n` is clamped to the tape, and extended over the events that happened together with it. On the way it
        may load, save and drop keyframes. A caller that only reads data passes `is_sparse` to save few of
        them; a later seek into that part of the tape adds the rest.
        """
        order, head = self.tape.order, self.tape.head
        while True:
            with order.lock:
                newest = order.update(math.inf if n is None else n)
                # The events that a caller has waited for may since have moved behind later arrivals.
                last = newest if n is None and newest - head < READ_BATCH else head
                target = order.find_step_end(last if n is None else max(0, min(int(n), last)))
                self._rewind(target)
                end = min(target, self._n + READ_BATCH)
                started = time.thread_time()
                events = order.read(self._n, end) if self._n < end else []
            reading = (time.thread_time() - started) * FOLD_BATCH / max(FOLD_BATCH, len(events))
            for i in range(0, len(events), FOLD_BATCH):
                self._spent += reading  # for a view that ignores most events, this is most of a jump's cost
                self._fold(events[i : i + FOLD_BATCH], is_sparse)
            self._n = end
            if end == target:
                return self._state

    def _rewind(self, target: int) -> None:
        """Discard what late events have made wrong, and go to the nearest valid state up to `target`."""
        valid, self.valid = self.valid, math.inf
        if valid < self._positions[-1]:
            self._drop_keyframes([n for n in self._positions if n > valid])
        if self._cut != self.tape.cut:
            self._apply_cut(self.tape.cut)
        start = self._positions[bisect.bisect_right(self._positions, target) - 1]
        if not start <= self._n <= min(target, valid):
            self._load_keyframe(start)

    def _apply_cut(self, cut: int) -> None:
        """Record that the tape discarded its events up to `cut`, and drop the keyframes between 0 and it.

        A player that is before `cut` rewinds to 0. Views that open now cannot know those events either.
        """
        self._cut = cut
        self._drop_keyframes([n for n in self._positions if 0 < n < cut])
        if self._n < cut:
            self._load_keyframe(0)

    def _load_keyframe(self, n: int) -> None:
        """Set the player's state and position to the keyframe at event `n`."""
        data = bytes(self._keyframes[n])
        # Decoding creates many objects and no garbage; collecting would triple its cost (measured).
        gc_enabled = gc.isenabled()
        gc.disable()
        try:
            self._state = self._decode(zlib.decompress(data) if n in self._compressed else data)
        finally:
            if gc_enabled:
                gc.enable()
        self._n, self._spent = n, 0.0

    def _fold(self, events: list[Event], is_sparse: bool) -> None:
        """Apply `events`, which must not be empty, to the state, and move the position to the last one.

        After enough folding time since the preceding keyframe, it saves another.
        """
        fold, state = self.view.fold, self._state
        if self._n < self._cut and not self._is_added and hasattr(state, "is_partial"):
            state.is_partial = True
        started = time.thread_time()
        story, pictures = state.observed, [0, *self.tape.pictures] if state.observed else []
        for event in events:
            fold(state, event)
            if story is not None:
                for observation in observe(story.context, event, state.ledger):
                    if observation.kind == "actor" or self.view.concerns(state, observation):
                        story.add(observation, pictures[max(0, bisect.bisect_left(pictures, event.n) - 1)])
        before, self._n = self._n, events[-1].n
        self._spent += time.thread_time() - started
        ratio, cap = (
            (SPARSE_RATIO, SPARSE_CAP * MAX_INTERVAL) if is_sparse else (KEYFRAME_RATIO, MAX_INTERVAL)
        )
        due = max(self._interval, min(ratio * self._cost, cap))
        if self._positions[bisect.bisect_right(self._positions, self._n) - 1] > before:
            self._spent = 0.0  # it has just passed one
        elif self._spent >= (due if self._n > self._positions[-1] else 2 * due) and self._n >= self.tape.cut:
            self._save_keyframe()
            self._spent = 0.0

    def _save_keyframe(self) -> None:
        """Save the current state as a keyframe; compress or thin out older ones to limit memory.

        It also measures its own cost, which decides when the next one is due.
        """
        started = time.thread_time()
        data = self._encode(self._state)
        self._cost = time.thread_time() - started
        bisect.insort(self._positions, self._n)
        self._set_keyframe(self._n, data)
        if self._size > COMPRESS_ABOVE:
            uncompressed = (n for n in self._positions if n not in self._compressed)
            for n in list(itertools.islice(uncompressed, 2)):
                self._set_keyframe(n, zlib.compress(bytes(self._keyframes[n]), 1))
                self._compressed.add(n)
        if self._size > MAX_KEYFRAME_BYTES:
            self._interval *= 2
            self._drop_keyframes(self._positions[1::2])

    def _set_keyframe(self, n: int, data: bytes) -> None:
        """Store the keyframe at event `n`, and update the total size."""
        self._size += len(data) - len(self._keyframes.get(n, b""))
        self._keyframes[n] = self._spill.store(data) if self._size > SPILL_ABOVE else data

    def _drop_keyframes(self, positions: list[int]) -> None:
        """Delete the keyframes at these event numbers."""
        for n in positions:
            self._size -= len(self._keyframes.pop(n))
        self._compressed.difference_update(positions)
        self._positions = [n for n in self._positions if n in self._keyframes]
