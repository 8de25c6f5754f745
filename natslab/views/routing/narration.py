"""Name the latest visible change of the routing view, and describe it for the simple level."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import fit, short_name
from natslab.views.routing.state import GAP, State, Subscription
from natslab.views.routing.summary import build_headline, build_note
from natslab.views.routing.verdicts import Run, Shown

MAX_SINGLE = 4  # messages in quick succession that are steps of their own


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "publish orders.new"; "" if there is none."""
    # In a cluster, counts rise before the trace is complete. They belong to that message's step.
    arriving = [
        m
        for m in state.pending.values()
        if (m.deliveries or m.receipts) and state.wants_from(m.publisher, m.published_as, m.subject)
    ]
    if not arriving and _find_changed(state) is not None:
        return "subscriptions change"
    messages = [*state.messages, *arriving][-MAX_SINGLE - 1 :]
    last = messages[-1] if messages else None
    if state.arrival.n > max(state.burst.n, last.n if last else 0):
        return f"{short_name(state.arrival.subject, 24)} arrives"
    if state.burst.count and (last is None or state.burst.n > last.n):
        subjects = set(state.burst.subjects)
    elif last is None:
        return ""
    else:
        changed = state.subs.get(state.changed)
        since = max(changed.spans[-1]) if changed else 0
        recent = [m for m in messages if last.t - m.t < GAP and m.n >= since]
        subjects = {m.published_as for m in (recent if len(recent) > MAX_SINGLE else [last])}
    return f"publish {short_name(subjects.pop(), 24)}" if len(subjects) == 1 else "more messages"


def _find_changed(state: State) -> Subscription | None:
    """Return the subscription that last opened or closed, unless a message was published since."""
    sub = state.subs.get(state.changed)
    published = max(state.last.n if state.last else 0, state.burst.n, state.arrival.n)
    return sub if sub is not None and max(sub.spans[-1]) > published else None


def narrate(state: State, shown: Shown) -> tuple[list[Run], list[Run]]:
    """Return the simple level's headline, which describes the latest change, and its note."""
    sentence, note = build_headline(state, shown), build_note(state, shown)
    if shown.burst is not None and shown.burst.count > 1:
        count = f"{'at least ' if shown.unknown else ''}{format_int(shown.reached)}"
        sentence[-1] = (f" reached {count} of {pluralize(shown.there, 'subscription')}.", "")
    elif shown.message is not None and not shown.there and shown.message.outcome == "nobody":
        sentence = [("Nobody was subscribed to ", ""), sentence[0], (".", "")]
    sub = _find_changed(state)
    if sub is None or state.selection == shown.key:
        return sentence, note
    verb = "subscribed to" if sub.open else "no longer subscribes to"
    change = [(f"{short_name(sub.client, 24)} {verb} ", ""), (fit(sub.subject, 330, "t15 mono"), "mono")]
    return change, [("Earlier: ", ""), *sentence] if shown.message or shown.burst else sentence
