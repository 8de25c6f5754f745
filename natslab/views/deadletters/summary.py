"""The text of the dead letters view: its headline, the note below it, and the table."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name, shorten
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views.deadletters.state import UNSURE, Message, State, Status, Trail, select_trails

#: Status -> (label, explanation), most urgent first.
STATUS: dict[Status, tuple[str, str]] = {
    "gone": ("gone", "What is gone has left its stream, and no copy of it is known."),
    "stored": (
        "still stored",
        "The server moves nothing: a dead letter stays in its stream, and its consumer passes it over.",
    ),
    "parked": ("parked", "A parked letter waits in another stream until somebody sends it back: a redrive."),
    "redriven": ("sent back", "A redrive is a new message, with a new number and all its attempts."),
    "not known": ("not known", "Many messages left the stream at once, and it was not seen which."),
    "dead again": ("dead again", "A redrive helps only when the fault is mended."),
    "done": ("done after all", "No dead letter waits for anybody."),
}
FAST_NOTE = "A consumer was too fast for each answer to be seen: there may be more."


def describe(state: State) -> tuple[str, str]:
    """Return a headline that counts the dead letters by status, and a note on the most urgent status.

    A single dead letter is described instead of counted; without any, the headline says so.
    """
    trails = state.trails()
    if not trails:
        if offline := describe_outage(state):
            return offline, ""
        return (
            "No message was seen to be given up or terminated.",
            FAST_NOTE
            if state.fast
            else "A consumer gives one up after --max-deliver attempts; a worker ends one with term.",
        )
    sentence = f"{format_counts(state, trails)}."
    if state.total == 1:
        letter, current = trails[0].letter, trails[0].status
        ending = "terminated" if letter.terminated else "given up"
        where = "" if current == "not known" else f": it is {STATUS[current][0]}"
        after = pluralize(letter.attempts, "attempt")
        sentence = f"Message {letter.seq} of {short_name(letter.stream)} was {ending} after {after}{where}."
    note = next(texts[1] for status, texts in STATUS.items() if any(t.status == status for t in trails))
    if any(trail.redrive and trail.redrive.duplicate for trail in select_trails(trails)):
        note = "A redrive was not stored: the stream knew its Nats-Msg-Id. It needs an id of its own."
    note = FAST_NOTE if state.fast else note
    return shorten(sentence, 850, "t16 w5"), describe_staleness(
        state, names=[t.letter.stream for t in trails]
    ) or note


def format_counts(state: State, trails: list[Trail]) -> str:
    """Return the dead letters counted by status, e.g. "3 dead letters: 1 still stored, 2 parked"."""
    counts = Counter(trail.status for trail in trails)
    parts = ", ".join(f"{counts[status]} {texts[0]}" for status, texts in STATUS.items() if counts[status])
    newest = f"; of the newest {len(trails)}" if state.earlier else ""
    return f"{pluralize(state.total, 'dead letter')}{newest}: {parts}"


def format_cause(trail: Trail) -> str:
    """Return why a message became a dead letter, e.g. "term: bad JSON" or "given up: 3 naks"."""
    letter = trail.letter
    if letter.terminated:
        return f"term: {letter.reason}" if letter.reason else "terminated"
    verbs = list(trail.original.answers.get(letter.consumer, {}).values())
    noun = "nak" if verbs.count("nak") == letter.attempts else "attempt"
    noun = "timeout" if verbs.count("expired") == letter.attempts else noun
    return f"given up: {pluralize(letter.attempts, noun)}"


def format_presence(message: Message) -> tuple[str, str]:
    """Return a message's status ("stored", "gone" or "not known") and its removal reason or ""."""
    if message.gone == UNSURE:
        return "not known", ""
    return ("gone", message.gone) if message.gone else ("stored", "")


def format_redrive(trail: Trail) -> tuple[str, str]:
    """Return the status of a trail's redrive (e.g. "acked") and a detail; ("", "") if there is none."""
    if trail.redrive is None:
        return "", ""
    if trail.redrive.duplicate:
        return "duplicate", "not stored"
    if trail.redrive.acked(trail.letter.consumer):
        return "acked", ""
    return ("dead again", "") if trail.status == "dead again" else format_presence(trail.redrive)


def table(state: State) -> Table:
    """Return a table with a row per dead letter in the picture, and a totals row."""
    columns = ["stream", "consumer", "message", "subject", "attempts", "why", "now", "≈ copy", "≈ redrive"]
    result = Table(columns, [], [], ["letters"])
    trails = state.trails()
    for trail in select_trails(trails):
        letter, copy, redrive = trail.letter, trail.copy, trail.redrive
        placeholder = "" if trail.followed else "not followed"
        row = [letter.stream, letter.consumer, str(letter.seq), trail.original.subject]
        row += [format_int(letter.attempts), format_cause(trail), STATUS[trail.status][0]]
        row.append(f"{copy.stream} {copy.seq}: {format_presence(copy)[0]}" if copy else placeholder)
        row.append(f"{redrive.seq}: {format_redrive(trail)[0]}" if redrive else placeholder)
        result.rows.append(row)
        result.keys.append(trail.key)
    if trails:
        result.rows.append(["all", "", "", "", "", "", format_counts(state, trails), "", ""])
        result.keys.append("letters")
    return result
