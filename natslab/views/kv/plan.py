"""Compute the layout of the KV picture: which keys get a lane and which revisions a column."""

from __future__ import annotations

import math
from typing import NamedTuple

import msgspec

from natslab.drawing.layout import columns
from natslab.drawing.scene import NARROW
from natslab.drawing.text import text_width
from natslab.views.kv.state import Bucket, Entry, Key, State, Try, Watcher

NAMES = 24.0  # x of the key names
LANE, FIRST, BOARD = 58.0, 74.0, 19.0  # lane pitch; title to first lane; lane centre to its baseline
MAX_LANES, MAX_BUCKETS, MAX_WATCHER_ROWS = 10, 3, 5  # drawn individually
PITCH, MAX_PITCH, VALUE_PITCH = 27.0, 44.0, 96.0  # column pitch: minimum, maximum, maximum for a long value
SLOT = 22.0
EARLIER = 58.0  # width of the count of revisions left of the first column
ANSWER = 32.0  # height of the verdict line below a lane, in narrow pictures
MIN_WIDE = 800  # width of a scene with a column for verdicts
RECENT = 3.0  # seconds for which a stopped watcher stays visible


class Places(NamedTuple):
    """The horizontal dimensions of a KV picture, in pixels."""

    grid: float  # x of the first column
    latest: float  # width of the column of latest values
    answers: float  # width of the verdict column; 0 if verdicts go below their lanes
    end: float


def _choose_places(width: int) -> Places:
    """Return the dimensions for a scene of this width."""
    if width >= MIN_WIDE:
        return Places(166.0, 128.0, 166.0, width - 24.0)
    return Places(136.0 if width >= NARROW else 104.0, 110.0 if width > NARROW else 88.0, 0.0, width - 24.0)


class Plan(msgspec.Struct):
    """The layout of one bucket: its lanes and revision columns; `rest` is the keys without a lane."""

    at: Places
    keys: list[Key]  # lanes from top to bottom
    rest: list[Key]
    revs: list[int]  # columns from left to right
    earlier: bool  # some revisions have no column
    x0: float
    lefts: list[float]  # left edge of each column, then the right edge of the last
    end: float  # right edge of the lanes
    latest: float  # x of the latest values
    answers: float  # x of the verdicts on conditional writes; 0 if none

    def x(self, rev: int) -> float:
        """Return the centre x of the slot for `rev`, or the x between two columns if it has none."""
        i = sum(r < rev for r in self.revs)
        return round(self.lefts[i] + (SLOT / 2 if rev in self.revs else -3), 2)

    def shown(self, key: Key) -> list[Entry]:
        """Return the revisions of `key` that have a column."""
        return [e for e in key.entries if e.rev in self.revs]

    def left(self, key: Key) -> int:
        """Return how many of the key's retained revisions are too old to have a column."""
        return key.kept - sum(e.kept for e in self.shown(key))


def choose_lanes(state: State, bucket: Bucket) -> tuple[list[Key], list[Key]]:
    """Return the keys that get a lane and those that do not, each sorted by name.

    If there are too many, the most written keys and the last changed one get the lanes.
    """
    limit = MAX_LANES if len(state.buckets) < 2 else max(3, MAX_LANES // len(state.buckets))
    keys = sorted(bucket.keys.values(), key=lambda k: k.name)
    if len(keys) <= limit:
        return keys, []
    busy = sorted(keys, key=lambda k: (-k.written, k.name))[:limit]
    if bucket.last in bucket.keys and bucket.keys[bucket.last] not in busy:
        busy[-1] = bucket.keys[bucket.last]
    names = {k.name for k in busy}
    return [k for k in keys if k.name in names], [k for k in keys if k.name not in names]


def latest_attempt(bucket: Bucket, name: str) -> Try | None:
    """Return a key's last conditional or refused write; None if none, or accepted and since overwritten."""
    attempt = next((t for t in reversed(bucket.tries) if t.key == name), None)
    key = bucket.keys.get(name)
    if attempt is None or not attempt.ok or key is None or not key.entries:
        return attempt
    return attempt if attempt.rev == key.entries[-1].rev else None


def choose_attempt(state: State, bucket: Bucket, name: str) -> Try | None:
    """Return the write to draw for a key: the refused one that the headline is about, or else the last."""
    event = state.observed.find_headline() if state.observed and state.mode != "replay" else None
    if event and event.kind == "rejected" and f"$KV.{bucket.name}.{name}" in event.subjects:
        return next((t for t in reversed(bucket.tries) if t.key == name and not t.ok), None)
    return latest_attempt(bucket, name)


def plan_bucket(state: State, bucket: Bucket) -> Plan:
    """Return a bucket's layout, with columns for as many of the newest revisions as fit."""
    keys, rest = choose_lanes(state, bucket)
    dims = _choose_places(state.width)
    has_verdicts = dims.answers > 0 and any(choose_attempt(state, bucket, k.name) for k in keys)
    answers = dims.end - dims.answers if has_verdicts else 0.0
    latest = (answers or dims.end + 14) - dims.latest - 14
    end = latest - 20
    revs = sorted(e.rev for k in keys for e in k.entries)
    fits = int((end - dims.grid) / PITCH)
    earlier = len(revs) > fits or any(k.earlier for k in keys)
    x0 = dims.grid + (EARLIER if earlier else 0)
    revs = revs[-max(1, int((end - x0) / PITCH)) :]
    # A value may overlap other keys' columns; only its own key's next revision limits it.
    lane = {e.rev: (k.name, e) for k in keys for e in k.entries}
    wants = []
    for rev, after in zip(revs, [*revs[1:], 0], strict=False):
        entry = lane[rev][1]
        constrained = not after or lane[after][0] == lane[rev][0]
        wants.append(
            max(PITCH, min(VALUE_PITCH, value_width(entry) + 5))
            if constrained and entry.op == "put"
            else PITCH
        )
    widths, gap = columns(wants, end - x0, (0.0, MAX_PITCH - PITCH))
    lefts = [x0]
    for width in widths:
        lefts.append(round(lefts[-1] + width + gap, 2))
    return Plan(dims, keys, rest, revs, earlier, x0, lefts, end, latest, answers)


def value_width(entry: Entry) -> float:
    """Return the preferred width in pixels of the box for a revision's value."""
    return max(SLOT, text_width(entry.value, "mono t12") + 13) if entry.value else 46.0


def visible_watchers(state: State, bucket: Bucket) -> tuple[list[Watcher], list[Watcher]]:
    """Return a bucket's active watchers, in detail also just stopped ones, as (drawn, only counted)."""
    recent = RECENT if state.detail else 0
    current = [w for w in bucket.watchers.values() if w.gone == math.inf or state.now - w.gone < recent]
    return current[:MAX_WATCHER_ROWS], current[MAX_WATCHER_ROWS:]


def split_buckets(state: State) -> tuple[list[Bucket], list[Bucket]]:
    """Return up to MAX_BUCKETS buckets that get a full section, and the others, listed only by name.

    Existing buckets come before deleted ones; the last changed one always gets a section.
    """
    names = sorted(state.buckets, key=lambda n: (state.buckets[n].gone < math.inf, n))
    if len(names) > MAX_BUCKETS and state.last in names:
        names.remove(state.last)
        names = [state.last, *names]
        names = sorted(names[:MAX_BUCKETS]) + sorted(names[MAX_BUCKETS:])
    return [state.buckets[n] for n in names[:MAX_BUCKETS]], [state.buckets[n] for n in names[MAX_BUCKETS:]]
