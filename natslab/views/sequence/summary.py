"""The text of the sequence view. It omits times, which differ from run to run."""

from __future__ import annotations

from natslab._util.text import pluralize
from natslab.drawing.text import short_name
from natslab.views._contract import Table, describe_outage
from natslab.views._unobserved import REMEDY
from natslab.views.sequence.comparison import Difference, find_compared_story, find_difference
from natslab.views.sequence.labels import MIN_PAYLOAD, format_step
from natslab.views.sequence.observed import summarize_story
from natslab.views.sequence.rows import select_rows, server_name
from natslab.views.sequence.state import MAX_STEPS, State, Step
from natslab.views.sequence.story import Story, find_ids, find_story

_DIRECT = "Messages of clients that connect directly are not shown; see %natslab program --help."


def describe(state: State) -> tuple[str, str]:
    """Return the headline (the fault, the first difference or the latest step) and the note."""
    if state.is_attached:
        return "Sequence diagrams are available only in a lab.", ""
    comparison = _describe_comparison(state)
    if state.faults:
        return " ".join(state.faults), comparison
    if comparison:
        return comparison, ""
    if story := find_story(state):  # the latest step may not be shown
        return f"These are the messages about {_list_names(story)}.", ""
    if not state.steps:
        empty = describe_outage(state) or f"No {'matching ' * bool(state.of)}message has been observed yet."
        return empty, REMEDY if state.direct else ""
    if not state.detail and (summary := summarize_story(state)):
        return summary[0], _DIRECT if state.direct else summary[1]
    recent = state.steps[-20:] if state.detail else []  # the simple level may no longer show the fault
    step = next((step for step in reversed(recent) if step.fault), state.steps[-1])
    if step.direction == "note":
        sentence = (
            f"{short_name(step.client)} was {step.label}." if step.fault else f"Latest: {_quote(step)}."
        )
    else:
        sentence = f"Latest: {_quote(step)}."
    return sentence, _DIRECT if state.direct else "Time runs downwards. Each arrow is one message."


def _shorten_step(step: Step, ids: tuple[str, ...], max_chars: int) -> str:
    """Return a step's text, of which only the payload is cut to reach about `max_chars` characters."""
    return format_step(step, ids, max(max_chars, len(step.label) + MIN_PAYLOAD + 2))


def _quote(step: Step, ids: tuple[str, ...] = ()) -> str:
    """Return a step with its client, for a sentence, in which the `ids` stay whole."""
    text, client = _shorten_step(step, ids, 60), short_name(step.client)
    if step.direction == "note":
        return f"{client} {text}".strip()
    return f"{text} ({'from' if step.direction == 'sent' else 'to'} {client})"


def _describe_comparison(state: State) -> str:
    """Return a sentence on the first difference from the other run; "" if there is no other run."""
    other = short_name(state.other_name)
    if not other:
        return ""
    if state.forgotten:
        return f"Runs of more than {pluralize(MAX_STEPS, 'step')} are not compared."
    story, difference = find_compared_story(state), find_difference(state)
    quoted = _quote(difference.step, find_ids(story, difference.step)) if difference else ""
    match difference:
        case Difference(kind="extra"):
            return f"First difference: {quoted} does not happen in {other}."
        case Difference(kind="missing"):
            return f"First difference: {quoted} happens only in {other}."
        case Difference(other=Step() as instead):
            return f"First difference: {quoted}, where {other} has {_shorten_step(instead, (), 40)}."
    if story:  # other messages may well differ
        return f"The messages about {_list_names(story)} are the same as in {other}."
    if state.faults:
        return f"The messages are the same as in {other}, so any difference lies inside the program."
    return f"The messages are the same as in {other}."


def _list_names(story: Story) -> str:
    """Return the IDs that a story is about, for a sentence."""
    return " and ".join(short_name(name.word) for name in story.names)


def step(state: State) -> str:
    """Return the latest fault, or else what a client last sent; deliveries and replies continue a step."""
    for latest in reversed(state.steps[-20:]):
        if latest.fault and latest.direction == "note":
            return short_name(f"{latest.client} {latest.label}".strip())
        if latest.fault or (latest.direction == "sent" and latest.label != "reply"):
            return short_name(latest.label)
    return "messages arrive" if state.steps else ""


def table(state: State) -> Table:
    """Return a table with a row for each step in the picture, and one for each run of omitted steps."""
    server, rows, keys = server_name(state), [], []
    drawn = [row.key for row in select_rows(state, idle=False, is_picture=True)]
    for row in select_rows(state, idle=False):
        keys.append(row.key if row.key in drawn else drawn[0])  # which counts the earlier experiments' steps
        if (step := row.step) is None:
            rows.append(["", "", row.text, ""])
            continue
        ends = {"sent": [step.client, server], "received": [server, step.client]}
        remark = {"missing": "missing here", "": "fault" * step.fault}.get(row.difference, "first difference")
        rows.append(
            [*ends.get(step.direction, [step.client or server, ""]), format_step(step, row.ids), remark]
        )
    return Table(["from", "to", "step", "remark"], rows, keys)
