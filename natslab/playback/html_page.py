"""Export of views to one HTML file, with the renderer, that works without a kernel.

Only Python can fold and draw, so a page contains finished scenes: the first in full, then deltas at the
events where most changes. They are stored in `<script type="application/json">` without any `<`, and the only
script that may run is named by its hash, so untrusted text stays text.
"""

from __future__ import annotations

import base64
import bisect
import hashlib
import html
import itertools
import os
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from natslab import frontend
from natslab._util.files import write_atomic
from natslab._util.generated import check_outputs, writing_output
from natslab._util.text import join_names
from natslab.drawing.attributes import STATIC
from natslab.drawing.scene import NARROW
from natslab.drawing.svg import to_svg
from natslab.errors import LabError
from natslab.playback.player import READ_BATCH, Player
from natslab.playback.scene_diff import SceneEncoder
from natslab.playback.steps import find_steps
from natslab.playback.timeline import Timeline
from natslab.tape.event import Mark, Server
from natslab.tape.tape import Tape

MAX_FRAMES = 300  # per view
MAX_SAMPLES = 400  # events at which a view is drawn to measure how much changes
MAX_REEL_SIZE = 3_000_000  # bytes of one view's frames

SCENES_VARIABLE = "NATSLAB_SCENES"  # environment variable: the file to which a kernel writes its scenes
STEPS_VARIABLE = "NATSLAB_STEPS"  # if it is set too, each picture gets the steps of a replay
PLACE_MIME = "application/vnd.natslab.place+json"

_PAGE_CSS = """\
body { margin: 0; background: #fff; color: #1b1c1e; }
body { font: 15px/1.5 system-ui, -apple-system, "Segoe UI", Roboto, sans-serif; }
main { max-width: 1000px; margin: 0 auto; padding: 24px 20px 64px; }
h1 { font-size: 20px; font-weight: 600; margin: 0 0 4px; }
p { margin: 0 0 20px; color: #55585d; }
figure { margin: 0 0 28px; }
@media (prefers-color-scheme: dark) { body { background: #111; color: #e8e9eb; } p { color: #a3a7ad; } }
"""


def build_reel(player: Player, moments: Iterable[int] = (), max_frames: int = MAX_FRAMES) -> dict[str, Any]:
    """Return a view's data for a page: "frames", its table's "columns", "apart" and "rows", and any "stops".

    "stops" are the events at which steps end. There are at most `max_frames` frames, fewer if they would
    exceed MAX_REEL_SIZE. They include those at the latest event numbers of `moments`, and end at the last of
    them, or without any at the end of the tape.
    """
    ends = sorted(set(moments)) or [player.tape.head]
    stops = [(n, turn) for n, turn in player.stops() if n <= ends[-1]]
    required = set(ends[-max_frames // 2 :])
    required.update([n for n, _ in stops][-max(1, max_frames // 2 - len(required)) :])
    drawn = _sample_frames(player, required, ends)
    frames = _thin_frames(drawn, required, max_frames)
    while (size := sum(f.size for f in frames)) > MAX_REEL_SIZE and max_frames > 20:
        max_frames = max(20, int(max_frames * 0.9 * MAX_REEL_SIZE / size))
        frames = _thin_frames(drawn, required, max_frames)
    reel = _with_tables(player, frames)
    return {**reel, "stops": stops} if stops else reel


def build_steps(player: Player, to: int) -> dict[str, Any]:
    """Return the "steps" that led to event `to`, with a reel of them at the "simple" level.

    A view that has both levels also gets a detailed reel, under "narrow". The last frame of each has the
    view's own headline, even if a step with its caption is at the same event.
    """
    steps = find_steps(player, to)

    def draw(detail: bool) -> dict[str, Any]:
        deltas, frames = SceneEncoder(controls=False, bounded=False), []
        for n in [*sorted({step.n for step in steps}), int(to)]:
            scene = player.scene(n, mode="paused", width=NARROW, detail=detail)
            frames.append(_Frame(int(n), scene.now, deltas.frame(scene)))
        return _with_tables(player, frames)

    return {"steps": [step.json() for step in steps], "simple": draw(False)} | (
        {"narrow": draw(True)} if player.has_simple_level else {}
    )


def _with_tables(player: Player, frames: list[_Frame]) -> dict[str, Any]:
    """Return the reel of these frames, in which each distinct row of their tables is stored once."""
    row_ids: dict[tuple[str, tuple[str, ...]], int] = {}
    columns: list[str] = []
    apart: set[str] = set()
    encoded: list[dict[str, Any]] = []
    before: list[int] = []
    for frame in frames:
        table = player.table(frame.n)
        columns = table.columns
        apart.update(table.apart)
        keyed = zip(table.keys, table.rows, strict=True)
        rows = [row_ids.setdefault((key, tuple(row)), len(row_ids)) for key, row in keyed]
        encoded.append(frame.to_dict() if rows == before and encoded else {**frame.to_dict(), "rows": rows})
        before = rows
    return {"frames": encoded, "columns": columns, "apart": sorted(apart), "rows": list(row_ids)}


class _Frame:
    """The changes to a scene from the previous frame up to event `n`, at tape time `t`."""

    def __init__(self, n: int, t: float, delta: dict[str, Any]) -> None:
        """Index the marks and flights of `delta` by key, removing their lists from that dict."""
        self.n = n
        self.t = t
        self._set = {_key(mark): mark for mark in delta.pop("set", ())}
        self._del = dict.fromkeys(delta.pop("del", ()))
        self._flights = {_key(flight): flight for flight in delta.pop("flights", ())}
        self._gone = dict.fromkeys(delta.pop("gone", ()))
        self._rest = {k: v for k, v in delta.items() if k not in ("op", "full")}

    @property
    def size(self) -> int:
        """The approximate size of the frame's JSON in bytes."""
        marks = sum(map(_length, self._set.values())) + sum(map(_length, self._flights.values()))
        scene = self._rest.get("scene")
        if scene is not None:
            marks += sum(map(_length, scene["marks"]))
        return marks + sum(len(k) + 3 for k in self._rest.get("order", ())) + 100

    @property
    def empty(self) -> bool:
        """Whether nothing changed."""
        return not (self._set or self._del or self._flights or self._gone or self._rest)

    def merge(self, later: _Frame) -> _Frame:
        """Return a new frame with the changes of this frame followed by those of `later`."""
        merged = _Frame(later.n, later.t, {})
        merged._set = {k: v for k, v in self._set.items() if k not in later._del} | later._set
        merged._del = {k: None for k in (self._del | later._del) if k not in later._set}
        merged._flights = {k: v for k, v in self._flights.items() if k not in later._gone} | later._flights
        merged._gone = {k: None for k in (self._gone | later._gone) if k not in later._flights}
        head = {**self._rest.get("head", {}), **later._rest.get("head", {})}
        merged._rest = {**self._rest, **later._rest, **({"head": head} if head else {})}
        return merged

    def to_dict(self) -> dict[str, Any]:
        """Return the frame as the page stores it: "n", "t" and the delta's fields, without empty lists."""
        lists = {
            "set": list(self._set.values()), "del": list(self._del),
            "flights": list(self._flights.values()), "gone": list(self._gone),
        }  # fmt: skip
        return {"n": self.n, "t": round(self.t, 4), **{k: v for k, v in lists.items() if v}, **self._rest}


class _Keyed(msgspec.Struct):
    """Decodes only the key of an encoded mark or flight."""

    key: str


def _key(raw: msgspec.Raw) -> str:
    """Return the key of a JSON-encoded mark or flight."""
    return msgspec.json.decode(raw, type=_Keyed).key


def _length(raw: msgspec.Raw) -> int:
    """Return the size of encoded JSON in bytes."""
    return len(memoryview(raw))


def _sample_frames(player: Player, required: set[int], ends: list[int]) -> list[_Frame]:
    """Draw the view at the `required` events and at samples of the others; return a full frame and deltas.

    The stretch before each of `ends` gets an equal share of the samples, so that a later flood of messages
    does not leave an earlier handful without any.
    """
    tape = player.tape
    first, last = tape.first, ends[-1]
    landmarks = [e.n for e in tape.order.between(first, last) if isinstance(e, (Server, Mark))][
        : MAX_SAMPLES // 4
    ]
    share = max(1, (MAX_SAMPLES - len(landmarks) - len(required)) // len(ends))
    stretches = [range(a, b, max(1, (b - a) // share)) for a, b in itertools.pairwise([first, *ends])]
    samples = sorted({*itertools.chain(*stretches), *landmarks, *required})
    deltas = SceneEncoder(controls=False, bounded=False)
    frames = []
    for n in samples:
        scene = player.scene(n, mode="paused")
        frames.append(_Frame(n, scene.now, deltas.frame(scene)))
    return frames


def _thin_frames(drawn: list[_Frame], required: set[int], max_frames: int) -> list[_Frame]:
    """Return about `max_frames` frames at most, with a similar amount of change between them.

    The first frame is kept, as are those at the `required` events unless nothing changed. A dropped frame is
    merged into the next one.
    """
    changed = list(itertools.accumulate(0 if f.empty else f.size for f in drawn[1:]))
    total = changed[-1] if changed else 0
    slots = max(1, max_frames - 1 - len(required))
    ends = (
        {1 + bisect.bisect_left(changed, total * (i + 1) / slots) for i in range(slots)} if total else set()
    )
    if sum(not f.empty for f in drawn) <= max_frames:
        ends = set(range(len(drawn)))
    frames, pending = drawn[:1], None
    for i, frame in enumerate(drawn[1:], 1):
        pending = frame if pending is None else pending.merge(frame)
        if i in ends or frame.n in required or i == len(drawn) - 1:
            if not pending.empty:
                frames.append(pending)
            pending = None
    return frames


class PageData:
    """Collects the data of one page: each tape and view once, and the moments at which they are shown."""

    def __init__(self) -> None:
        self._tapes: dict[int, str] = {}
        self._reels: dict[tuple[int, str, tuple[str, ...]], tuple[str, Player]] = {}
        self._moments: dict[str, set[int | None]] = {}  # None is the tape's end
        self._live: list[tuple[str, Tape, Callable[[], None]]] = []
        #: The last event of each live view, in the order shown; None while it is still running.
        self.ends: list[int | None] = []

    @property
    def tapes(self) -> set[Tape]:
        """The tapes of the registered views."""
        return {player.tape for _, player in self._reels.values()}

    def add(self, player: Player, to: int | None = None) -> dict[str, Any]:
        """Register a view shown up to event `to` (None: the end); return `placeholder`'s arguments."""
        ids = self._register(player)
        self._moments[ids["reel"]].add(to)
        return {**ids, "to": to}

    def _register(self, player: Player) -> dict[str, str]:
        """Register a player's view and tape, and return their element ids under "reel" and "tape"."""
        tape = player.tape
        if id(tape) not in self._tapes:
            self._tapes[id(tape)] = f"natslab-tape-{len(self._tapes)}"
        key = (id(tape), player.name, player.filters)
        if key not in self._reels:
            self._reels[key] = (f"natslab-reel-{len(self._reels)}", player)
        name = self._reels[key][0]
        self._moments.setdefault(name, set())
        return {"reel": name, "tape": self._tapes[id(tape)]}

    def add_live(self, player: Player, settle: Callable[[], None]) -> dict[str, Any]:
        """Register a live view; return its "reel" and "tape" ids, and under "live" its index in `ends`.

        It appends None to `ends`, which `end_live` replaces after calling `settle`.
        """
        ids = self._register(player)
        self.ends.append(None)
        self._live.append((ids["reel"], player.tape, settle))
        return {**ids, "live": len(self._live) - 1}

    def end_live(self, only_tape: Tape | None = None) -> None:
        """End the running live views, or only those of `only_tape`, at their tape's head after settling.

        The head is stored in `ends`, and as a moment to draw.
        """
        for i, (name, tape, settle) in enumerate(self._live):
            if self.ends[i] is None and only_tape in (None, tape):
                settle()
                self.ends[i] = tape.head
                self._moments[name].add(self.ends[i])

    def restrict(self, references: list[dict[str, Any]]) -> None:
        """Forget the views and moments that these results of `add` and `add_live` do not refer to."""
        moments: dict[str, set[int | None]] = {}
        for reference in references:
            to = self.ends[reference["live"]] if "live" in reference else reference["to"]
            moments.setdefault(reference["reel"], set()).add(to)
        self._moments = moments
        self._reels = {key: entry for key, entry in self._reels.items() if entry[0] in moments}

    def build(self) -> dict[str, Any]:
        """Draw all registered views, and return their reels and timelines by element id.

        It shows progress if that takes long.
        """
        elements: dict[str, Any] = {}
        for name, player in frontend.with_progress(
            self._reels.values(),
            lambda entry: " ".join(["for the pictures of", entry[1].name, *entry[1].filters]),
        ):
            tape, moments = player.tape, self._moments[name]
            ends = [tape.head if to is None else to for to in moments]
            for to in moments:  # each gets the timeline as it was then
                track = self._tapes[id(tape)] + ("" if to is None else f"-{to}")
                if (group := player.scene(to).leads) or track not in elements:
                    elements[track] = Timeline(tape).update(group, to)
                if to is not None and os.environ.get(STEPS_VARIABLE):
                    elements[f"{name}-{to}"] = recorded = build_steps(player, to)
                    ends += [step["n"] for step in recorded["steps"]]
            elements[name] = build_reel(player, ends)
        return elements


def describe_versions(tapes: Iterable[Tape]) -> str:
    """Return a sentence with the versions of the servers on these tapes; "" if none is known."""
    events = (
        e for tape in tapes for n in range(0, tape.head, READ_BATCH) for e in tape.between(n, n + READ_BATCH)
    )
    versions = sorted({event.version for event in events if isinstance(event, Server) and event.version})
    return f"Recorded with nats-server {join_names(versions)}." if versions else ""


def placeholder(reel: str, tape: str, to: int | None = None) -> str:
    """Return the empty HTML element in which a page shows the view `reel` up to event `to`."""
    until = "" if to is None else f' data-to="{to}"'
    return f'<div class="natslab-place" data-reel="{reel}" data-tape="{tape}"{until}></div>'


_collector: PageData | None = None


def register_output(
    player: Player, to: int | None = None, settle: Callable[[], None] | None = None
) -> dict[str, Any]:
    """Register a view's output for export, and return a MIME bundle entry that refers to its scenes.

    Returns {} unless this kernel runs for `natslab export`. `settle` is given for a live view, which runs
    until its section or its lab ends; a static image ends at event `to`. The tape is marked as `retained`, so
    that its journal outlives the lab.
    """
    global _collector
    if not os.environ.get(SCENES_VARIABLE):
        return {}
    _collector = _collector or PageData()
    player.tape.retained = True  # it is drawn after the notebook has finished
    return {PLACE_MIME: _collector.add(player, to) if settle is None else _collector.add_live(player, settle)}


def end_live_views(tape: Tape | None = None) -> None:
    """End the live views registered for export, at a new section; with `tape`, only those of that tape.

    Does nothing if no view was registered.
    """
    if _collector is not None:
        _collector.end_live(tape)


def write(references: list[dict[str, Any]] | None = None) -> None:
    """Write the scenes of all outputs registered for export to the file named by SCENES_VARIABLE.

    With `references`, only those of the outputs that have them under PLACE_MIME. It first ends the live
    views, and afterwards forgets all outputs. Writes nothing if no output was registered.
    """
    global _collector
    collector, _collector = _collector, None
    if collector is not None:
        collector.end_live()
        if references is not None:
            collector.restrict(references)
        content = {
            "carried": collector.build(),
            "ends": collector.ends,
            "versions": describe_versions(collector.tapes),
        }
        write_atomic(Path(os.environ[SCENES_VARIABLE]), msgspec.json.encode(content))


def data_elements(elements: dict[str, Any]) -> str:
    """Return HTML with a `<script type="application/json">` per id and value; browsers do not run them."""
    return "\n".join(
        f'<script type="application/json" id="{name}">{_json(content)}</script>'
        for name, content in elements.items()
    )


def _json(content: Any) -> str:
    """Return `content` as JSON that is safe inside a script element: `<` and line separators are escaped."""
    text = msgspec.json.encode(content).decode()
    return text.replace("<", "\\u003c").replace("\u2028", "\\u2028").replace("\u2029", "\\u2029")


@cache
def renderer_script() -> str:
    """Return the renderer's JavaScript for exported pages. Raises LabError if it was not built."""
    try:
        return (STATIC / "page.js").read_text(encoding="utf-8").strip().replace("</", "<\\/")
    except OSError:
        raise LabError(
            "The JavaScript renderer has not been built.",
            "If you are working in a source checkout, build it by running: pip install -e .",
        ) from None


def security_policy() -> str:
    """Return the Content-Security-Policy meta tag: run only the renderer, and load nothing."""
    digest = base64.b64encode(hashlib.sha256(renderer_script().encode()).digest()).decode()
    rules = f"default-src 'none'; script-src 'sha256-{digest}'; style-src 'unsafe-inline'"
    rules += "; img-src data:; font-src data:"
    return f'<meta http-equiv="Content-Security-Policy" content="{rules}">'


@cache
def stylesheet() -> str:
    """Return the renderer's CSS."""
    return "\n".join((STATIC / name).read_text(encoding="utf-8") for name in ("stage.css", "chrome.css"))


def lesson_stylesheet() -> str:
    """Return the CSS of a lesson's cells and cards on a page without a kernel."""
    return (STATIC / "lesson.css").read_text(encoding="utf-8")


def render_page(title: str, lead: str, figures: list[str], elements: dict[str, Any]) -> str:
    """Return a whole HTML page with a title, a lead paragraph, HTML `figures` and the data `elements`."""
    name = html.escape(title)
    body = "\n".join(f"<figure>{figure}</figure>" for figure in figures)
    return (
        f'<!doctype html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n{security_policy()}\n'
        f'<meta name="viewport" content="width=device-width, initial-scale=1">\n<title>{name}</title>\n'
        f"<style>\n{_PAGE_CSS}{stylesheet()}</style>\n</head>\n<body>\n<main>\n<h1>{name}</h1>\n"
        f"<p>{html.escape(lead)}</p>\n{body}\n</main>\n{data_elements(elements)}\n<script>{renderer_script()}</script>\n"
        "</body>\n</html>\n"
    )


def export(
    path: str | Path,
    tape: Tape,
    opened: list[Player],
    player_of: Callable[..., Player],
    chosen: list[str | tuple[str, ...]] | None,
    force: bool = False,
) -> Path:
    """Write an HTML page of the `chosen` views of `tape`, or if None the `opened` ones; return its path.

    `player_of(name, *filters)` returns a chosen view's player. Raises LabError if there is nothing to show or
    the page cannot be written. `force` is as in `may_replace`.
    """
    target = Path(path)
    check_outputs(target, force=force)
    players = opened
    if chosen is not None:
        players = [player_of(*([key] if isinstance(key, str) else key)) for key in chosen]
    if not players:
        raise LabError(
            "There is nothing to export because no view has been opened.",
            "Name the views to export, for example: %natslab export page.html routing",
        )
    try:
        with writing_output(target, force=force) as out:
            page_data, figures = PageData(), []
            for player in players:
                svg = to_svg(player.scene(mode="paused", detail=False), patterns=True)
                summary = html.escape(" ".join(s for s in player.describe() if s))
                figures.append(
                    f"<noscript>{svg}<p>{summary}</p></noscript>{placeholder(**page_data.add(player))}"
                )
            lead = (
                "This is a recording, not a live system. Press Space to play or pause, and ← or → to "
                f"step through the events. {describe_versions([tape])}"
            ).rstrip()
            out.write(
                render_page(f"NATS: {tape.lab}", lead, figures, page_data.build()).encode(errors="replace")
            )
    except OSError as e:
        raise LabError(f"Cannot write {path}: {e.strerror}.", "Choose another path.") from None
    return target
