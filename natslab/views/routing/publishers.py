"""Draw the section of the routing view that lists all publishers, with alike ones together."""

from __future__ import annotations

from natslab._util.text import format_int, natural_key, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.text import sanitize_text
from natslab.views import _parts as parts
from natslab.views._counts import Count
from natslab.views._families import group_by_family
from natslab.views.routing.state import MAX_CLIENTS, State
from natslab.views.routing.verdicts import Shown, active_publishers

MAX_CARDS = 8


def draw_publishers(state: State, shown: Shown) -> Element | None:
    """Return the section, with the busiest publishers first; None if it would only repeat the first card."""
    names = sorted(state.shown_publishers, key=natural_key)
    if names in ([], active_publishers(shown)[:1]) or state.is_attached:
        return None
    families = group_by_family(names, 2 if len(names) > MAX_CARDS else len(names) + 1)
    ranked = sorted(families.items(), key=lambda family: -_count_sent(state, family[1]))
    if len(ranked) > MAX_CARDS:
        ranked[MAX_CARDS - 1 :] = [("", [name for _, members in ranked[MAX_CARDS - 1 :] for name in members])]
    cards = boxes.columns(*(_draw_card(state, *family) for family in ranked), min_width=380, line_gap=6)
    total = Count(len(names), len(state.publishers) < MAX_CLIENTS).format() + " in all"
    return parts.section("pubs", "Publishers", cards, remark=total)


def _count_sent(state: State, names: list[str]) -> int:
    """Return how many messages these clients published; for an external one, as its server counted."""
    return sum(
        state.publishers[name].count if name in state.publishers else state.sent[name] for name in names
    )


def _draw_card(state: State, label: str, names: list[str]) -> Element:
    """Return the card of a publisher or a family of them; the `label` "" stands for all the others."""
    key, sent = f"pub/{label or 'more'}", _count_sent(state, names)
    subjects = [state.publishers[name].subject for name in names if name in state.publishers]
    runs = parts.summarize_subjects(subjects) if subjects else []
    pattern = "".join(text for text, _ in runs)
    size = pluralize(len(names), "client" if label else "more client")
    remark = size if label and names[1:] else "" if subjects else "counted by its server"
    title = f"{label or size} published {pluralize(sent, 'message')}, most recently to {pattern}."
    if not subjects:
        title = f"The server counted {pluralize(sent, 'message')} from {label or size}, which is external."
    latest = [("latest on ", "t12 ink3"), *runs] if pattern else []
    heading = parts.heading(key, label or size, remark=remark, count=f"{format_int(sent)} sent")
    content = boxes.stack(heading, boxes.text(f"{key}/subject", latest), gap=0)
    return boxes.card(key, content, title=sanitize_text(title), state={"client": label, "published": sent})
