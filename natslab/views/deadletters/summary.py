"""The text of the dead letters view: its headline, the note below it, and the table."""

from __future__ import annotations

from collections import Counter
from itertools import chain, islice

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import first_short, short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views._stories import concerns_streams
from natslab.views.deadletters.state import (
    UNSURE,
    Message,
    State,
    Status,
    Trail,
    message_key,
    select_trails,
)

MAX_RECENT = 16  # messages that a worker may be copying before it terminates them

#: Status -> (label, explanation), most urgent first.
STATUS: dict[Status, tuple[str, str]] = {
    "gone": ("removed", "A removed dead letter is no longer in its stream, and no copy of it was found."),
    "stored": (
        "still stored",
        "The server does not move a dead letter: the message stays in its stream, and the consumer skips it.",
    ),
    "parked": (
        "parked",
        "A parked dead letter waits in another stream until you republish it, which is called a redrive.",
    ),
    "redriven": (
        "redriven",
        "A redriven message is a new message, with a new sequence number and a fresh set of delivery "
        "attempts.",
    ),
    "not known": (
        "unknown",
        "Many messages were removed from the stream at once, and the view could not identify them.",
    ),
    "dead again": ("failed again", "A redrive helps only after the cause of the failure is fixed."),
    "done": ("eventually acked", "No dead letters need attention."),
}
#: Status -> the headline's words for one dead letter, and for several.
_PREDICATES: dict[Status, tuple[str, str]] = {
    "gone": ("was removed", "were removed"),
    "stored": ("is still stored where it failed", "are still stored where they failed"),
    "parked": ("is parked", "are parked"),
    "redriven": ("was redriven", "were redriven"),
    "not known": ("could not be traced", "could not be traced"),
    "dead again": ("failed again", "failed again"),
    "done": ("was eventually acked", "were eventually acked"),
}
FAST_NOTE = "A consumer was too fast for every ack to be observed, so a later ack may be missing here."
DOUBT_NOTE = "A later message may be a copy, but only its size and the start of its payload are known."


def describe(state: State) -> tuple[str, str]:
    """Return a headline on the dead letters with the most urgent status, and a note that explains it.

    A single dead letter is described instead of counted; without any, the headline says so.
    """
    trails = state.trails()
    if not trails:
        if offline := describe_outage(state):
            return offline, ""
        return (
            "No messages were seen to reach max_deliver or be terminated.",
            "A message becomes a dead letter after --max-deliver delivery attempts, or when a worker "
            "terminates it.",
        )
    counts = Counter(trail.status for trail in trails)
    urgent = next(status for status in STATUS if counts[status])
    among = f"{'the newest ' * bool(state.earlier)}{pluralize(len(trails), 'dead letter')}"
    sentence = f"{counts[urgent]} of {among} {_PREDICATES[urgent][counts[urgent] > 1]}."
    if (newest := trails[-1]).status != urgent:
        sentence = first_short(f"{sentence} The latest {_PREDICATES[newest.status][0]}.", sentence)
    if state.total == 1:
        letter, current = trails[0].letter, trails[0].status
        ending = "was terminated" if letter.terminated else "reached max_deliver"
        where = "" if current == "not known" else f" ({STATUS[current][0]})"
        after = pluralize(letter.attempts, "attempt")
        sentence = f"Message {letter.seq} in {short_name(letter.stream)} {ending} after {after}{where}."
    note = STATUS[urgent][1]
    if any(trail.is_doubtful and trail.status == urgent for trail in trails):
        note = DOUBT_NOTE
    elif any(t.redrive and t.redrive.duplicate and not t.is_doubtful for t in select_trails(trails)):
        note = (
            "A redriven message was discarded as a duplicate because it reused its Nats-Msg-Id. Give "
            "it a new ID."
        )
    note = FAST_NOTE if state.fast else note
    return sentence, describe_staleness(state, names=[t.letter.stream for t in trails]) or note


def format_counts(state: State, trails: list[Trail]) -> str:
    """Return the dead letters counted by status, e.g. "3 dead letters: 1 still stored, 2 parked"."""
    counts = Counter(trail.status for trail in trails)
    parts = ", ".join(f"{counts[status]} {texts[0]}" for status, texts in STATUS.items() if counts[status])
    newest = f"; among the newest {len(trails)}" if state.earlier else ""
    return f"{Count(state.total, not state.uncounted).format('dead letter')}{newest}: {parts}"


def format_cause(trail: Trail) -> str:
    """Return why a message became a dead letter, e.g. "term: bad JSON" or "max_deliver: 3 naks"."""
    letter = trail.letter
    if letter.terminated:
        return f"term: {letter.reason}" if letter.reason else "terminated"
    verbs = list(trail.original.answers.get(letter.consumer, {}).values())
    noun = "nak" if verbs.count("nak") == letter.attempts else "attempt"
    noun = "timeout" if verbs.count("expired") == letter.attempts else noun
    return f"max_deliver: {pluralize(letter.attempts, noun)}"


def format_presence(message: Message) -> tuple[str, str]:
    """Return a message's status ("stored", "removed" or "unknown") and its removal reason or ""."""
    if message.gone == UNSURE:
        return "unknown", ""
    return ("removed", message.gone) if message.gone else ("stored", "")


def format_redrive(trail: Trail) -> tuple[str, str]:
    """Return the status of a trail's redrive (e.g. "acked") and a detail; ("", "") if there is none."""
    if trail.redrive is None:
        return "", ""
    if trail.redrive.duplicate:
        return "duplicate", "not stored"
    if trail.redrive.acked(trail.letter.consumer):
        return "acked", ""
    return ("failed again", "") if trail.status == "dead again" else format_presence(trail.redrive)


def table(state: State) -> Table:
    """Return a table with a row per dead letter in the picture, and a totals row."""
    columns = [
        "stream",
        "consumer",
        "message",
        "subject",
        "attempts",
        "cause",
        "status",
        "≈ copy",
        "≈ redrive",
    ]
    result = Table(columns, [], [], ["letters"])
    trails = state.trails()
    for trail in select_trails(trails):
        letter, copy, redrive = trail.letter, trail.copy, trail.redrive
        placeholder = "" if trail.followed else "not tracked"
        row = [letter.stream, letter.consumer, str(letter.seq), trail.original.subject]
        row += [format_int(letter.attempts), format_cause(trail), STATUS[trail.status][0]]
        doubt = "perhaps " * trail.is_doubtful
        row.append(f"{doubt}{copy.stream} {copy.seq}: {format_presence(copy)[0]}" if copy else placeholder)
        row.append(f"{doubt}{redrive.seq}: {format_redrive(trail)[0]}" if redrive else placeholder)
        result.rows.append(row)
        result.keys.append(trail.key)
    if trails:
        result.rows.append(["all", "", "", "", "", "", format_counts(state, trails), "", ""])
        result.keys.append("letters")
    return result


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: of a message's way to its end, or of a copy."""

    def is_shown(stream: str) -> bool:
        return state.shows(stream, observation.consumer or "".join(state.of[1:2]))

    if observation.kind in ("delivered", "nak", "ack wait expired") or observation.evidence == "acked":
        return False  # the ack or the redelivery says it
    if observation.kind == "stored" and observation.seqs and not is_shown(observation.stream):
        copy = state.messages.get(message_key(observation.stream, observation.seqs[0][0]))
        dead = (state.messages[message_key(each.stream, each.seq)] for each in state.letters.values())
        originals = chain(islice(reversed(state.messages.values()), MAX_RECENT), dead)
        return copy is not None and any(
            m.digest == copy.digest != "" and is_shown(m.stream) for m in originals
        )
    return concerns_streams(state, observation, is_shown)
