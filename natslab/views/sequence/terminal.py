"""Draw the sequence diagram as plain text."""

from __future__ import annotations

from natslab.drawing.text import short_name
from natslab.views.sequence.rows import (
    OTHERS,
    WORD,
    Row,
    find_verdict_ids,
    format_step,
    select_lanes,
    select_rows,
    server_name,
)
from natslab.views.sequence.state import State, Step

_MAX_LABEL = 44  # characters
_MAX_NAME = 14


def as_text(state: State) -> str:
    """Return the diagram in ASCII, one row per line; "" if there are no steps."""
    rows = select_rows(state)
    if not rows:
        return ""
    left, right = select_lanes(state, rows, 4)
    sides = dict.fromkeys(left, -1) | dict.fromkeys(right, 1)
    ids = find_verdict_ids(state)

    def side_of(client: str) -> int:
        return sides.get(client) or (1 if OTHERS in right else -1)

    def span(side: int) -> int:
        arrows = [r.step for r in rows if r.step and r.step.direction != "note"]
        labels = [_format_label(step, ids) for step in arrows if side_of(step.client) == side]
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
        lines.append(_draw_row(row, [server, *columns.values()], server, column, ids))
    return "\n".join(lines)


def _format_label(step: Step, ids: list[str]) -> str:
    """Return an arrow's shortened label. The first of the verdict's `ids` in its payload stays whole."""
    text = format_step(step)
    label = short_name(text, _MAX_LABEL)
    words = WORD.findall(step.detail)
    named = next((word for word in ids if word in words), "")
    if named in label:
        return label
    head = short_name(text.partition(' "')[0], _MAX_LABEL)
    return f'{head} "…{short_name(named, len(named))}…"'


def _put(line: list[str], column: int, text: str) -> None:
    """Write `text` into a line of characters from `column` on, extending the line with spaces."""
    line += " " * (column + len(text) - len(line))
    line[column : column + len(text)] = text


def _draw_row(row: Row, lifelines: list[int], server: int, column: int, ids: list[str]) -> str:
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
        label = f" {_format_label(step, ids)} "
        _put(line, server + 3 if column > server else server - 2 - len(label), label)
        points_right = (step.direction == "sent") == (column < server)
        _put(line, high - 1 if points_right else low + 1, "x" if step.lost else ">" if points_right else "<")
    remark = "  <== first difference" + (": missing here" if row.difference == "missing" else "")
    return "".join(line).rstrip() + (remark if row.difference else "")
