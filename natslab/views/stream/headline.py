"""The headline and the note of the stream view's picture, which differ a little from its summary."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.text import SENTENCE, short_name
from natslab.views._contract import describe_outage
from natslab.views.stream.phrases import format_duration
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import describe, describe_stream, next_to_expire


def write_headline(state: State) -> tuple[str, str]:
    """Return the headline and the note above the cards."""
    shown = state.shown
    if not shown and not describe_outage(state):
        name = f" {short_name(state.of[0])}" if state.of else ""
        note = "Once it is created, the messages that it stores will appear here."
        return f"There is no stream{name} yet.", note
    sentence, note = describe(state)
    if len(shown) == 1 and shown[0].exists and len(shown[0].reasons) > 1:
        sentence = describe_stream(shown[0], has_two_lines=True)
    elif len(shown) == 1:
        sentence = _add_time_left(sentence, shown[0], state.now)
    return sentence, note


def _add_time_left(sentence: str, stream: Stream, now: float) -> str:
    """Return a headline with the time left added, if it ends with the next message to expire."""
    due = next_to_expire(stream)
    if due is None or not sentence.endswith(f"message {format_int(due.seq)} expires."):
        return sentence
    timed = f"{sentence[:-1]} in {format_duration(max(0.0, stream.expires(due) - now))}."
    return timed if len(timed) <= SENTENCE else sentence
