"""Filmstrips: a view's latest episode, as a few small pictures of real moments on the tape.

`views/_filmstrip.py` defines what a view must provide to have one.
"""

from __future__ import annotations

from typing import Any

import msgspec

from natslab._util.text import join_names
from natslab.drawing.pen import label, rect
from natslab.drawing.scene import Circle, Flight, Group, Mark, Scene, Text
from natslab.drawing.text import wrap_runs
from natslab.errors import CommandError
from natslab.playback.player import Player
from natslab.tape.order import Position
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from natslab.views._contract import Table, blank_scene
from natslab.views._filmstrip import FRAME_WIDTH, Film, Frame

GAP, LEFT, TOP = 20.0, 24.0, 120.0  # pixels between frames, and the first frame's position
MIN_FRAMES, MAX_FRAMES = 3, 4
MAX_LINES, LINE_HEIGHT = 3, 17.0  # of the caption under a frame
PAD = 14.0  # pixels between a frame's side and its caption


class Filmstrip(msgspec.Struct):
    """A finished filmstrip: its scene, its summary and its table."""

    at: list[int]  # the event number that each frame shows
    scene: Scene
    sentence: str
    table: Table


def build_filmstrip(player: Player, n: int | None = None) -> Filmstrip:
    """Return a view's filmstrip as of event `n` (by default the newest).

    Raises CommandError if the view has none, or if the tape has too little to show.
    """
    view = player.view
    if not hasattr(view, "moments"):
        if player.tape.foreign:
            raise CommandError(
                "Filmstrips (sequences of pictures) are not available for an attached NATS system.",
                "Take a single picture instead.",
            )
        supported = [name for name in views.list_views() if hasattr(views.load_view(name), "moments")]
        raise CommandError(
            f"The {player.name} view cannot be shown as a filmstrip (a sequence of pictures).",
            f"Filmstrips are available for {join_names(supported)}.",
        )
    tape, last = player.tape, player.at(n)
    film: Film = view.moments(last)
    moments = [(m, m.n or _last_event_at(tape, m.t)) for m in film.moments]
    if not moments:
        raise CommandError(film.sentence, film.note)
    # A recorded block contains earlier events too, but its filmstrip must end within the block.
    moments = (
        [(m, n) for m, n in moments if n >= tape.cut][-MAX_FRAMES:] if moments[-1][1] > tape.first else []
    )
    states = [player.at(Position(n)) for _, n in moments]
    for state in states:
        state.mode, state.selection = "paused", film.selection
    drawn: list[Frame] = [view.frame(state) for state in states]
    # a new entity has no row in its first frames
    usable = [i for i, frame in enumerate(drawn) if frame.row]
    if len(usable) < MIN_FRAMES:
        raise CommandError(
            "There are not enough recently recorded events to make a filmstrip (a sequence of pictures).",
            "Repeat the steps that you want to show, then try again.",
        )
    moments, states, frames = (
        [moments[i] for i in usable],
        [states[i] for i in usable],
        [drawn[i] for i in usable],
    )
    scene = blank_scene(
        last, player.name, view.TITLE, film.sources or view.SOURCES, film.timed or film.sentence, film.note
    )
    height = max(frame.height for frame in frames)
    captions = [wrap_runs([(frame.words, "t12 ink2")], FRAME_WIDTH - 2 * PAD, MAX_LINES) for frame in frames]
    bottom = height + 58 + LINE_HEIGHT * max(map(len, captions))
    for i, (frame, state) in enumerate(zip(frames, states, strict=True)):
        marks, flights = _draw_frame(i, moments[i][0].word, frame, captions[i], state.now, height, bottom)
        scene.marks += marks
        scene.flights += flights
    scene.height = TOP + bottom + 8
    columns = ["Frame", "Phase", *frames[0].row, "Summary"]
    rows = [
        [str(i + 1), moments[i][0].word, *frame.row.values(), view.describe(state)[0]]
        for i, (frame, state) in enumerate(zip(frames, states, strict=True))
    ]
    return Filmstrip(
        [n for _, n in moments],
        scene,
        film.sentence,
        Table(columns, rows, [f"frame/{i + 1}" for i in range(len(rows))]),
    )


def _last_event_at(tape: Tape, t: float) -> int:
    """Return the number of the last event that is not later than `t` tape seconds.

    If there is none, it returns `tape.cut`, which is usually 0.
    """
    low, high = tape.cut, tape.head
    while low < high:
        middle = (low + high + 1) // 2
        if tape.order.between(middle - 1, middle)[0].t <= t:
            low = middle
        else:
            high = middle - 1
    return low


def _draw_frame(
    i: int,
    heading: str,
    frame: Frame,
    caption: list[list[tuple[str, str]]],
    now: float,
    height: float,
    bottom: float,
) -> tuple[list[Mark], list[Flight]]:
    """Return the marks and flights of frame `i`: a box with a heading, the picture, and the caption lines.

    `height` is that of the pictures, and `bottom` that of the whole box. The marks are a list of one `Group`.
    The flights are copies, moved to the frame's position.
    """
    key, x, y = f"frame/{i + 1}", LEFT + (FRAME_WIDTH + GAP) * i, TOP
    marks: list[Mark] = [
        rect(f"{key}/box", 0, 0, FRAME_WIDTH, bottom, "edge line none", 10),
        Circle(key=f"{key}/badge", x=PAD + 10, y=25, r=9, classes="fill ink"),
        label(f"{key}/number", PAD + 10, 29, str(i + 1), "t11 w6 ground middle"),
        label(f"{key}/word", PAD + 26, 30, heading, "t14 w6"),
        label(f"{key}/time", FRAME_WIDTH - PAD, 29, f"{now:.3f} s", "mono t11 ink2 end"),
        Group(key=f"{key}/picture", y=44, marks=[_prefix_keys(key, mark) for mark in frame.marks]),
    ]
    for j, runs in enumerate(caption):
        marks.append(Text(key=f"{key}/words/{j}", x=PAD, y=height + 62 + LINE_HEIGHT * j, runs=runs))
    flights = [
        msgspec.structs.replace(f, key=f"{key}/{f.key}", x=round(f.x + x, 2), y=round(f.y + y + 44, 2))
        for f in frame.flights
    ]
    return [Group(key=key, x=x, y=y, marks=marks, title=f"{heading}: {frame.words}")], flights


def _prefix_keys(key: str, mark: Mark) -> Mark:
    """Return a copy of `mark` with `key` prefixed to its key and to those of its children."""
    changes: dict[str, Any] = {"key": f"{key}/{mark.key}"}
    if isinstance(mark, Group):
        changes["marks"] = [_prefix_keys(key, child) for child in mark.marks]
    return msgspec.structs.replace(mark, **changes)
