"""Draw the sequence diagram as plain text."""

from __future__ import annotations

from natslab.drawing.text import short_name
from natslab.views.sequence.labels import format_step
from natslab.views.sequence.rows import OTHERS, Row, select_lanes, select_rows, server_name
from natslab.views.sequence.state import State

_MAX_LABEL = 44  # characters
_MAX_NAME = 14


def as_text(state: State) -> str:
    """Return the diagram in ASCII, one row per line; "" if there are no steps."""
    rows = select_rows(state)
    if not rows:
        return ""
    left, right = select_lanes(state, rows, 4)
    sides = dict.fromkeys(left, -1) | dict.fromkeys(right, 1)

    def side_of(client: str) -> int:
        return sides.get(client) or (1 if OTHERS in right else -1)

    def span(side: int) -> int:
        arrows = [(row.step, row.ids) for row in rows if row.step and row.step.direction != "note"]
        labels = [format_step(step, ids, _MAX_LABEL) for step, ids in arrows if side_of(step.client) == side]
        return max([_MAX_NAME, *map(len, labels)]) + 8

    pitch = _MAX_NAME + 1
    server = pitch * (len(left) - 1) + span(-1) if left else 0
    columns = {(-1, client): i * pitch for i, client in enumerate(left)}
    columns |= {(1, client): server + span(1) + i * pitch for i, client in enumerate(right)}
    heading: list[str] = []
    for column, name in sorted([(server, server_name(state)), *((x, c) for (_, c), x in columns.items())]):
        _put(heading, column, short_name(name, _MAX_NAME))
    lines = ["".join(heading)]
    for row in rows:
        client = row.step.client if row.step else ""
        side = side_of(client)
        column = columns.get((side, client), columns.get((side, OTHERS), server)) if client else server
        lines.append(_draw_row(row, [server, *columns.values()], server, column))
    return "\n".join(lines)


def _put(line: list[str], column: int, text: str) -> None:
    """Write `text` into a line of characters from `column` on, extending the line with spaces."""
    line += " " * (column + len(text) - len(line))
    line[column : column + len(text)] = text


def _draw_row(row: Row, lifelines: list[int], server: int, column: int) -> str:
    """Return one line: the lifelines, and the row's arrow, note or gap. `column` is that of its lane."""
    line: list[str] = []
    for x in lifelines:
        _put(line, x, "|" if row.step else ":")
    if (step := row.step) is None:
        _put(line, server + 2, f"({row.text})")
    elif step.direction == "note":
        _put(line, column, f"{'X' if step.fault else '*'} {short_name(step.label, 70)} ")
    else:
        low, high = sorted((server, column))
        _put(line, low + 1, ("." if row.difference == "missing" else "-") * (high - low - 1))
        label = f" {format_step(step, row.ids, _MAX_LABEL)} "
        _put(line, server + 3 if column > server else server - 2 - len(label), label)
        points_right = (step.direction == "sent") == (column < server)
        _put(line, high - 1 if points_right else low + 1, "x" if step.lost else ">" if points_right else "<")
    remark = "  <== first difference" + (": missing here" if row.difference == "missing" else "")
    return "".join(line).rstrip() + (remark if row.difference else "")
