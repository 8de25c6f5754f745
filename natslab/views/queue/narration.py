"""The headline and note above the queue view's picture, which leave names and shares to its rows."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize, spell_number
from natslab.drawing.text import join_note, short_name
from natslab.views._contract import describe_outage
from natslab.views.queue.consumers import count_unattributed, may_have_redelivered
from natslab.views.queue.outcomes import find_slow
from natslab.views.queue.rounds import count_round, describe_origin
from natslab.views.queue.state import Group, State, was_killed
from natslab.views.queue.steps import describe_step
from natslab.views.queue.summary import describe, describe_groups, list_notes, notable_lanes


def narrate(state: State) -> tuple[str, str]:
    """Return the headline and note without statistics. In a replay, the headline describes the step."""
    groups = list(state.groups.values())
    if not groups:
        if describe_outage(state) or state.unobserved:
            return describe(state)
        note = "Its members will appear here when they subscribe, with the messages that each receives."
        return f"There is no queue group{f' for {short_name(state.of[0])}' if state.of else ''} yet.", note
    total = sum(group.total for group in groups)
    if lost := sum(group.losses for group in groups):
        amount = pluralize(total, "delivery", "deliveries") if groups[1:] else pluralize(total, "message")
        sentence = f"{format_int(lost)} of {amount} got lost."
    elif len(groups) == 1:
        sentence = _describe_sharing(state, groups[0]) or describe(state)[0]
    elif groups[2:] and not state.evicted_groups and all(_is_observed(state, group) for group in groups):
        sentence = f"{len(groups)} consumers made {pluralize(total, 'delivery', 'deliveries')}."
    else:
        sentence = describe_groups(state, groups, with_names=False)
    if state.mode != "live":
        sentence = describe_step(state) or sentence
    # The step says where the messages came from, which leaves the result's note for the reason.
    is_step = state.mode != "live" and state.change.kind == "shared"
    origin = describe_origin(state, groups[0]) if is_step and len(groups) == 1 else ""
    return sentence, join_note([origin, *list_notes(state, groups, for_picture=True)])


def _is_observed(state: State, group: Group) -> bool:
    """Return whether a group is a consumer, and the client of each of its deliveries is known."""
    return bool(group.consumer and group.total) and not (group.fanned_out or count_unattributed(state, group))


def _describe_sharing(state: State, group: Group) -> str:
    """Return a sentence on how many members shared a group's messages; "" unless several could have."""
    lanes, messages = notable_lanes(group), pluralize(group.total, "message")
    if (
        min(len(lanes), group.total) < 2
        or group.evicted
        or (group.consumer and not _is_observed(state, group))
    ):
        return ""
    if group.consumer:
        amount = f"{format_int(group.total)} deliveries" if may_have_redelivered(state, group) else messages
        troubles = {("is slow", "are slow"): len(find_slow(state, group))}
        troubles["was killed", "were killed"] = sum(was_killed(state, lane) for lane in lanes)
        trouble = join_names(f"{spell_number(n)} {verbs[n > 1]}" for verbs, n in troubles.items() if n)
        return f"{len(lanes)} workers shared {amount}." + f" {trouble.capitalize()}." * bool(trouble)
    if recent := count_round(state):
        lanes = [lane for lane in lanes if lane.count > lane.before]
        messages = f"the last {pluralize(recent, 'message')}"
    if len(receivers := [lane for lane in lanes if lane.count]) == 1:
        lead = messages.capitalize() if recent else f"All {messages}"
        return f"{lead} went to {short_name(receivers[0].label)}."
    return f"{len(lanes)} members shared {messages}."
