"""Filmstrips: a view's latest episode, as a few small pictures of real moments on the tape.

`views/_filmstrip.py` defines what a view must provide to have one.
"""

from __future__ import annotations

from typing import Any

import msgspec

from natslab._util.text import join_names
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import PICTURE_WIDTH, Group, Mark, Path, Scene
from natslab.drawing.shapes import translate_path
from natslab.errors import CommandError
from natslab.playback.player import Player
from natslab.tape.order import Position
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from natslab.views._contract import Table, blank_scene
from natslab.views._filmstrip import FRAME_WIDTH, Film, Frame

MIN_FRAMES, MAX_FRAMES = 3, 4
PADDING, GAP = 10.0, 12.0  # pixels inside a frame's border, and between two frames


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
        msgspec.structs.replace(last, width=PICTURE_WIDTH),
        player.name,
        view.TITLE,
        film.sources or view.SOURCES,
        film.timed or film.sentence,
        film.note,
    )
    heights = [max(frame.height for frame in frames[i : i + 2]) for i in range(0, len(frames), 2)]  # by row
    cells = (
        _draw_frame(i + 1, moment.word, frame, state.now, scene.now, heights[i // 2])
        for i, ((moment, _), frame, state) in enumerate(zip(moments, frames, states, strict=True))
    )
    sheet = boxes.lay_out(boxes.columns(*cells, min_width=FRAME_WIDTH, gap=GAP, line_gap=GAP), scene.width)
    scene.marks, scene.height = sheet.marks, sheet.bottom + 12
    for i, frame in enumerate(frames):
        key = f"frame/{i + 1}"
        x, y, _, _ = sheet.frames[f"{key}/picture"]
        scene.flights += [
            msgspec.structs.replace(
                f, key=f"{key}/{f.key}", d=translate_path(f.d, x, y), x=round(f.x + x, 2), y=round(f.y + y, 2)
            )
            for f in frame.flights
        ]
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


def _draw_frame(number: int, heading: str, frame: Frame, now: float, end: float, height: float) -> Element:
    """Return a frame in a box: its heading and time, its picture in `height` pixels, and its caption.

    `now` is the frame's time, and `end` the whole scene's.
    """
    key = f"frame/{number}"
    marks = [_adopt(key, mark, end - now) for mark in frame.marks]
    title = boxes.text(f"{key}/word", [(f"{number}  ", "t14 ink3"), (heading, "t14 w6")])
    content = boxes.stack(
        boxes.spread(title, boxes.text(f"{key}/time", f"{now:.3f} s", "t12 mono ink2")),
        boxes.group(f"{key}/picture", boxes.figure(height, lambda at: marks)),
        boxes.text(f"{key}/words", frame.words, "t12 ink2"),
        gap=8,
    )
    box = boxes.panel(f"{key}/box", content, "edge line none", padding=(PADDING, PADDING))
    return boxes.group(key, box, title=f"{heading}: {frame.words}")


def _adopt(key: str, mark: Mark, delay: float) -> Mark:
    """Return a copy of `mark` and its children with `key` before their keys, and timers `delay` s later.

    A scene draws all timers as at its own time, and a frame's should show how far they were at the frame's.
    """
    changes: dict[str, Any] = {"key": f"{key}/{mark.key}"}
    if isinstance(mark, Group):
        changes["marks"] = [_adopt(key, child, delay) for child in mark.marks]
    elif isinstance(mark, Path) and mark.span:
        changes["span"] = (round(mark.span[0] + delay, 3), round(mark.span[1] + delay, 3))
    return msgspec.structs.replace(mark, **changes)
