"""The workers of a consumer at the simple level: who holds which message, and who is dead."""

from __future__ import annotations

from collections.abc import Mapping

from natslab._util.text import format_int, natural_key
from natslab.drawing.pen import Pen
from natslab.drawing.shapes import px
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.ledger.records import Consumer
from natslab.tape.observations.observation import format_seqs, is_user, merge_ranges
from natslab.views._consumer_rows import is_abandoned
from natslab.views._counts import Count
from natslab.views.acks.state import State, unsettled_cells

MIN_BURST = 100  # deliveries to one worker, beyond which a burst may only have been counted
MAX_WORKERS, MAX_WIDTH, HEIGHT, GAP, EDGE = 4, 170, 58, 8, 24

#: The states of a worker's message, each with its label and the style of its line.
_STYLES = {
    "held": ("holds", "edge flight"),
    "again": ("holds", "edge retry"),
    "abandoned": ("never acked", "edge dead dash"),
    "overdue": ("overdue:", "edge ink3 dash"),
}


def _find_holdings(state: State, consumer: Consumer) -> dict[str, dict[int, str]]:
    """Return each named worker's unanswered deliveries of pending messages: sequence -> a key of _STYLES."""
    holdings: dict[str, dict[int, str]] = {name: {} for name in consumer.clients if not is_user(name)}
    for cell in unsettled_cells(consumer):
        for attempt in cell.attempts if cell.waits else ():
            if attempt.client in holdings and attempt.end in ("", "expired"):
                status = "again" if attempt.n > 1 else "held"
                if attempt is cell.last and is_abandoned(state, consumer, cell.seq):
                    status = "abandoned"
                elif attempt is not cell.last or consumer.shown(cell, state.now) == "expired":
                    status = "overdue"
                holdings[attempt.client][cell.seq] = status
    return holdings


def _describe_holding(held: dict[int, str], width: float, is_partial: bool) -> str:
    """Return a worker's newest kind of unacked messages, such as "holds #1 and 2", to fit `width` pixels."""
    if held and is_partial:
        return f"{len(held)}+ unacked"
    for word, _ in _STYLES.values():
        if seqs := [(seq, seq) for seq, status in held.items() if _STYLES[status][0] == word]:
            listed = format_seqs(merge_ranges(seqs)).replace("messages ", "#").replace("message ", "#")
            is_short = listed and text_width(f"{word} {listed}", "t12") <= width
            return f"{word} {listed}" if is_short else f"{len(seqs)} unacked"
    return ""


def draw_workers(
    pen: Pen, state: State, consumer: Consumer, columns: Mapping[int, float], start: float, top: float
) -> float:
    """Draw a box at y = `top` for each worker, and return the y below them; 0 if no worker has a name.

    A line leads to it from each of its messages, which `columns` places at y = `start`.
    """
    if not (holdings := _find_holdings(state, consumer)):
        return 0
    names = sorted(sorted(holdings, key=lambda name: not holdings[name])[:MAX_WORKERS], key=natural_key)
    width = min(MAX_WIDTH, (state.width - 2 * EDGE + GAP) / len(names) - GAP)
    absent = state.observed.context.absent if state.observed else {}
    has_unseen = consumer.dseq > sum(consumer.clients.values())
    for i, name in enumerate(names):
        x, box, held = (
            EDGE + i * (width + GAP) + width / 2,
            Pen(f"worker/{consumer.key}/{name}"),
            holdings[name],
        )
        for seq in sorted(held.keys() & columns.keys()):
            d = f"M{px(columns[seq])} {px(start)}V{px(top - 26)}L{px(x)} {px(top)}"
            box.path(f"line/{seq}", d, f"{_STYLES[held[seq]][1]} none", 1.5)
        fate = absent.get(state.ledger.names.find_program(name), "")
        fate = "killed" if absent.get(name) == "killed" else fate
        fate = "disconnected" * bool(held) if fate == "closed" else fate
        is_partial = has_unseen and consumer.clients[name] >= MIN_BURST
        total = format_int(consumer.clients[name]) + "+" * is_partial
        count = "1 delivery" if total == "1" else f"{total} deliveries"
        if held:  # it could be taken for the attempts of that message
            count = f"got {total} in total"
        paint = "edge dead dash base-panel" if fate else "edge ink3 base-raised"
        box.rect("box", x - width / 2, top, width, HEIGHT, paint, 8)
        box.label("name", x, top + 18, fit(name, width - 8, "t13 w6", 2), "t13 w6 middle")
        lines = [line for line in (fate, _describe_holding(held, width - 6, is_partial), count) if line]
        for row, line in enumerate(lines[:2]):
            font = "t12 w6" if line == fate else "t12 ink2"
            box.label(str(row), x, top + 35 + 15 * row, line, f"{font} middle", max_width=width - 6)
        facts = {"deliveries": consumer.clients[name], "unacked": len(held)} | (
            {"state": fate} if fate else {}
        )
        pen.add(box.group(f"{short_name(name)}: {', '.join(lines)}.", state=facts))
    if more := len(holdings) - len(names):
        text = f"and {Count(more, not consumer.has_more_clients).format('more worker')}"
        pen.label("more/workers", EDGE, top + HEIGHT + 16, text, "t12 ink3")
    return top + HEIGHT + 18 * bool(more)
