"""Draw the wire picture: each connection's frames, listed as in a packet capture."""

from __future__ import annotations

import re
import textwrap

from natslab._util.redaction import MASK
from natslab._util.text import format_size
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Scene
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import Run, text_width
from natslab.views._contract import blank_scene
from natslab.views.wire import summary
from natslab.views.wire.state import Capture, Row, State

TITLE = "Wire"
SOURCES = "from a relay between client and server"

TOP, LINE = 120, 16
_BYTES = "t12 mono"
_ARROWS = {True: "M0 0H16M12 -4L16 0L12 4", False: "M0 0H16M4 -4L0 0L4 4"}
_MASKED = re.compile(rf'("\w+":\s*"{re.escape(MASK)}")')
_SEPARATOR = re.compile(r",(?: |(?=\S))|(?<![:,]) |\\r\\n")  # a line may end after one of these
_PLAIN, _SECRET, _TLS = "retry fill", "dead fill", "done fill"


def draw(state: State) -> Scene:
    """Return the scene: the newest captured connections, each with a sample of every kind of frame."""
    scene = blank_scene(state, "wire", TITLE, SOURCES, *summary.describe(state))
    top = TOP
    for capture in state.shown:
        pen = Pen(capture.key)
        y = _draw_heading(pen, capture, state.width)
        for name, row in capture.rows.items():
            y = _draw_row(pen, name, row, _frame_classes(capture, row), y, state.width)
        if capture.full:
            pen.label(
                "full", 24, y + 12, "The capture is full, so later frames are not recorded.", "t12 ink3"
            )
            y += 20
        scene.marks.append(pen.group(f"The tap could read {summary.describe_readable(capture)}.", y=top))
        scene.height = top = top + y + 12
    paints = {_frame_classes(capture, row) for capture in state.shown for row in capture.rows.values()}
    entries = ((_PLAIN, "plain text"), (_SECRET, "secret in plain text"), (_TLS, "TLS records, in hex"))
    scene.legend = [Legend(paint, "square", word) for paint, word in entries if paint in paints]
    return scene


def _frame_classes(capture: Capture, row: Row) -> str:
    """Return the colour classes for a row of frames: TLS, a secret in plain text, or plain text."""
    return _TLS if row.tls else _SECRET if capture.secret and row.op == "CONNECT" else _PLAIN


def _draw_heading(pen: Pen, capture: Capture, width: int) -> int:
    """Draw a capture's client, server and TLS mode, and return the y below them."""
    pen.path("rule", f"M24 0.5H{width - 24}", "edge hair")
    ends = boxes.text(f"{pen.key}/ends", [(capture.client, "t14 w6"), (f" → {capture.server}", "t13 ink2")])
    tls = boxes.text(f"{pen.key}/tls", "no TLS" if capture.tls == "none" else f"TLS {capture.tls}", "t13 w6")
    return round(boxes.put(pen, boxes.spread(ends, tls), 24, 10, width - 48)) + 7


def _draw_row(pen: Pen, name: str, row: Row, paint: str, y: int, width: int) -> int:
    """Draw a row of frames (direction, operation, size, sample bytes) from `y`; return the y below it."""
    wide = width == WIDTH
    pen.path(f"{name}/way", translate_path(_ARROWS[row.sent], 25, y + 12), "edge ink2 none round", 1.5)
    times = [(f" ×{row.count}", "t12 ink3")] if row.count > 1 else []
    pen.label(f"{name}/op", 50, y + 16, [(row.op, "t12 w6"), *times])
    pen.label(f"{name}/size", width - 24, y + 16, format_size(row.size), "t12 ink3 num end")
    left, box_width, y = (184, 614, y) if wide else (24, width - 48, y + 23)
    lines = _wrap_sample(row, int((box_width - 20) / text_width("0", _BYTES)), 2 if wide else 4)
    height = LINE * max(1, len(lines)) + 8
    pen.rect(f"{name}/bytes", left, y, box_width, height, "fill panel", 3)
    pen.rect(f"{name}/kind", left, y, 4, height, paint)
    for i, line in enumerate(lines):
        pen.label(f"{name}/{i}", left + 12, y + 16 + i * LINE, _style_runs(line, row))
    return y + height + 5


def _wrap_sample(row: Row, columns: int, max_lines: int) -> list[str]:
    """Return a row's sample as at most `max_lines` lines of `columns` characters; one line for TLS.

    Lines end between fields or words. A long CONNECT is cut so that its masked secret stays visible.
    """
    text = re.sub(r"[^ -~]", ".", row.text.replace("\r\n", r"\r\n"))  # as a hex dump shows them
    if row.op == "CONNECT" and (secret := _MASKED.search(text)) and secret.end() > columns:
        text = f"CONNECT {{… {text[secret.start() :]}"
    if row.tls:
        return textwrap.wrap(text, columns, max_lines=1, placeholder=" …")
    lines: list[str] = []
    while len(text) > columns and len(lines) < max_lines - 1:
        ends = [match.end() for match in _SEPARATOR.finditer(text, 0, columns + 1) if match.end() <= columns]
        # A field that is longer than a line has to be split anyway, so it starts on this one.
        end = ends[-1] if ends else columns
        if len(text) - end > columns and not _SEPARATOR.search(text, end, end + columns):
            end = columns
        lines.append(text[:end])
        text = text[end:]
    return [*lines, text if len(text) <= columns else text[: columns - 2].rstrip() + " …"] if text else lines


def _style_runs(line: str, row: Row) -> list[Run]:
    """Return a line of a sample as text runs, with masked secrets underlined and TLS records dimmed."""
    if row.tls:
        return [(line, f"{_BYTES} ink3")]
    parts = enumerate(_MASKED.split(line))
    return [(part, f"{_BYTES} w6 under" if i % 2 else _BYTES) for i, part in parts if part]
