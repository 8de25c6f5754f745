"""Name the latest visible change of the routing view, and describe it for the simple level."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import first_short, fit, join_note, short_name
from natslab.tape.observations import Observation
from natslab.tape.subject import matches
from natslab.views._faults import is_fault
from natslab.views.routing.state import GAP, Series, State, Subscription
from natslab.views.routing.summary import build_headline, build_note, describe_untraced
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
        if state.burst.readers:
            return "consumers deliver"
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
    if shown.burst is not None and shown.burst.count > 1 and not describe_untraced(state, shown, shown.burst):
        count = f"{'at least ' if shown.unknown else ''}{format_int(shown.reached)}"
        sentence[-1] = (f" reached {count} of {pluralize(shown.there, 'subscription')}.", "")
    elif (message := shown.message) is not None:
        if state.series.count > MAX_SINGLE and state.selection != shown.key:
            note = note if message.mapping else [("The last: ", ""), *sentence]
            sentence = [(_describe_series(state.series), "")]
        elif not shown.there and message.outcome == "nobody" and not (message.torn or message.captured):
            sentence = [("Nobody was subscribed to ", ""), sentence[0], (".", "")]
        elif not note:
            misses = [
                f"{short_name(v.sub.client)} missed it ({short_name(v.reason, 60)})."
                for v in shown.verdicts
                if v.why and not v.unknown
            ]
            note = [(join_note([f"Published by {short_name(message.publisher)}.", *misses]), "")]
    sub = _find_changed(state)
    if sub is None or state.selection == shown.key:
        return sentence, note
    verb = "subscribed to" if sub.open else "no longer subscribes to"
    change = [(f"{short_name(sub.client, 24)} {verb} ", ""), (fit(sub.subject, 330, "t15 mono"), "mono")]
    if not shown.subject:
        return change, sentence
    if state.mode == "live" and not sub.open:  # a script's cleanup is not its result
        return sentence, [*change, (".", "")]
    if shown.message and not shown.reached and sub.open and matches(sub.subject, shown.subject):
        return change, [("Too late for the earlier message: a core subscription gets only later ones.", "")]
    return change, [("Earlier: ", ""), *sentence]


def _describe_series(series: Series) -> str:
    """Return a sentence on who got how many messages of a series, and how many reached nobody."""
    lead = f"Of the last {pluralize(series.count, 'message')},"
    lost = [f"{format_int(series.undelivered)} reached nobody"] * bool(series.undelivered)
    shares = [f"{short_name(name)} got {format_int(n)}" for name, n in sorted(series.shares.items())]
    total = [f"{format_int(series.count - series.undelivered)} arrived"]
    return first_short(*(f"{lead} {join_names(parts)}." for parts in (shares + lost, total + lost) if parts))


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault, or a subscriber's loss."""
    if observation.kind == "dropped":
        return any(sub.client in observation.actors for sub in state.subscriptions)
    if observation.kind in ("server back", "link healed") and not (state.last or state.subscriptions):
        return False  # it ends an earlier experiment
    return is_fault(observation, state.received)
