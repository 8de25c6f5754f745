"""Choose the widths of the flow view's cards and rows."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from natslab.drawing.text import measure_longest_word, text_width
from natslab.views._parts import NAME
from natslab.views.flow.model import Part, Plan, Row
from natslab.views.flow.state import Options

GAP = 7.0  # between cards
_MIN_WIDE, _MAX_NATURAL = 670, 220  # widths between the margins, and of a card or row whose texts may wrap
_MAX_WORDY = 260  # width up to which a card or row grows, so that no word in its name is broken
_MAX_TIGHT = 40  # characters of a line in a narrow card
_PADDING, _SEAT = 24, 36  # the widths that a card's texts do not have


class Columns(NamedTuple):
    """The widths of the senders, the servers and the receivers, and of the gaps between them."""

    left: float
    middle: float
    right: float
    gap: float


def _measure_name(part: Part) -> float:
    return text_width(part.name, NAME) + _SEAT * part.has_seat + _PADDING + 1


def measure_words(parts: Iterable[Part], limit: float = _MAX_WORDY) -> int:
    """Return the width in which these cards break no word of their names, except those beyond `limit`."""
    widths = (measure_longest_word(part.name, NAME) + _SEAT * part.has_seat + _PADDING for part in parts)
    return math.ceil(max((width for width in widths if width <= limit), default=0))


def measure_row_words(rows: Iterable[Row]) -> float:
    """Return the width in which these rows break no word of their own or their consumers' names."""
    names = (name for row in rows for name in (row.channel.label, *(each.label for each in row.consumers)))
    widths = (measure_longest_word(name, NAME) for name in names)
    return min(_MAX_WORDY, math.ceil(max(widths, default=0)) + _PADDING)


def measure_card(part: Part, options: Options) -> float:
    """Return the width below which a card would wrap too much."""
    if options.client_slot[0] and not part.is_sender:
        return options.client_slot[0] + _PADDING
    widths = (text_width(line.text, f"t12 {line.font}") + 30 + _PADDING for _, line in part.lines)
    return max(measure_words([part]), min(_MAX_NATURAL, max(_measure_name(part), 110, *widths)))


def measure_row(row: Row) -> float:
    """Return the width below which a row would wrap too much."""
    widths = (text_width(line, "t12") for line in row.remarks)
    natural = max(text_width(row.channel.name, "t13 mono"), 70, *widths) + _PADDING + 1
    usual = _MAX_NATURAL if row.channel.kind == "stream" else min(_MAX_NATURAL, natural)
    return max(usual, measure_row_words([row]))


def share_width(widths: Sequence[float], total: float) -> list[float] | None:
    """Return at least these widths, equal if possible, that fill `total` side by side; None if too wide."""
    total -= GAP * (len(widths) - 1)
    if sum(widths) > total:
        return None
    is_equal = max(widths, default=0) * len(widths) <= total
    return [total // (len(widths) if is_equal else sum(widths) / width) for width in widths]


def find_wide_columns(plan: Plan, width: float) -> Columns | None:
    """Return the columns of a wide picture; None for a narrow one."""
    options, left, right, widest = plan.options, round(0.21 * width), round(0.25 * width), 350
    if options.height or options.is_live_system:
        usual = 304 if options.is_live_system else 200 if options.merge_receivers else 160
        left, right = 108, round(max(options.client_slot[0] + _PADDING, usual))
        widest = 380 if plan.has_replicas else 310 if any(row.has_belt for row in plan.rows) else 210
    else:
        if any(measure_card(part, options) >= _MAX_NATURAL for part in plan.senders):
            left = round(0.26 * width)
        left, right = max(left, measure_words(plan.senders)), max(right, measure_words(plan.receivers))
    middle = min(widest, width - left - right - 92)
    if width < _MIN_WIDE or middle < min(widest, 230):
        return None
    return Columns(left, middle, right, (width - left - right - middle) // 2)


def find_tight_columns(plan: Plan, width: float) -> Columns | None:
    """Return columns that reach into the margins of a narrow picture; None if they would wrap a name."""
    least, gap = max(122, 0.25 * width // 1), 30
    left, right = (max([least, *map(_measure_name, side)]) // 1 for side in (plan.senders, plan.receivers))
    middle = min(width + 24 - left - right - 2 * gap, 260)
    needed = max((text_width(row.channel.label, NAME) + 41 for row in plan.rows), default=0)
    is_wordy = any(
        len(line.text) > _MAX_TIGHT for part in plan.senders + plan.receivers for _, line in part.lines
    )
    if middle < max(200, needed) or is_wordy or plan.options.height or plan.has_replicas:
        return None
    return Columns(left, middle, right, max(gap, (width - left - middle - right) // 2))
