"""The dead letters view in words: its sentence and its table."""

from __future__ import annotations

from collections import Counter

from natslab._util.text import amount, count_of
from natslab.drawing.text import short_name, shorten
from natslab.views._contract import Table, silent, unheard
from natslab.views.deadletters.state import UNSURE, Message, State, Status, Trail, shown

#: What a status is called, and what it means; the most pressing first.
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
FAST = "A consumer was too fast for each answer to be seen: there may be more."


def describe(state: State) -> tuple[str, str]:
    """How many there are, and where."""
    trails = state.trails()
    if not trails:
        if said := unheard(state):
            return said, ""
        return (
            "No message was seen to be given up or terminated.",
            FAST
            if state.fast
            else "A consumer gives one up after --max-deliver attempts; a worker ends one with term.",
        )
    sentence = f"{summary(state, trails)}."
    if state.total == 1:
        letter, now = trails[0].letter, trails[0].status
        end = "terminated" if letter.terminated else "given up"
        where = "" if now == "not known" else f": it is {STATUS[now][0]}"
        after = count_of(letter.attempts, "attempt")
        sentence = f"Message {letter.seq} of {short_name(letter.stream)} was {end} after {after}{where}."
    note = next(said[1] for status, said in STATUS.items() if any(t.status == status for t in trails))
    if any(trail.redrive and trail.redrive.duplicate for trail in shown(trails)):
        note = "A redrive was not stored: the stream knew its Nats-Msg-Id. It needs an id of its own."
    note = FAST if state.fast else note
    return shorten(sentence, 850, "t16 w5"), silent(state, names=[t.letter.stream for t in trails]) or note


def summary(state: State, trails: list[Trail]) -> str:
    """The dead letters, counted by status."""
    counts = Counter(trail.status for trail in trails)
    parts = ", ".join(f"{counts[status]} {said[0]}" for status, said in STATUS.items() if counts[status])
    newest = f"; of the newest {len(trails)}" if state.earlier else ""
    return f"{count_of(state.total, 'dead letter')}{newest}: {parts}"


def cause(trail: Trail) -> str:
    """Why it is a dead letter."""
    letter = trail.letter
    if letter.terminated:
        return f"term: {letter.reason}" if letter.reason else "terminated"
    verbs = list(trail.original.answers.get(letter.consumer, {}).values())
    what = "nak" if verbs.count("nak") == letter.attempts else "attempt"
    what = "timeout" if verbs.count("expired") == letter.attempts else what
    return f"given up: {count_of(letter.attempts, what)}"


def presence(message: Message) -> tuple[str, str]:
    """Whether its stream still has a message, and why not."""
    if message.gone == UNSURE:
        return "not known", ""
    return ("gone", message.gone) if message.gone else ("stored", "")


def outcome(trail: Trail) -> tuple[str, str]:
    """What became of a redrive."""
    if trail.redrive is None:
        return "", ""
    if trail.redrive.duplicate:
        return "duplicate", "not stored"
    if trail.redrive.acked(trail.letter.consumer):
        return "acked", ""
    return ("dead again", "") if trail.status == "dead again" else presence(trail.redrive)


def table(state: State) -> Table:
    """A row for each row of the picture, and one that counts all."""
    columns = ["stream", "consumer", "message", "subject", "attempts", "why", "now", "≈ copy", "≈ redrive"]
    out = Table(columns, [], [], ["letters"])
    trails = state.trails()
    for trail in shown(trails):
        letter, copy, redrive = trail.letter, trail.copy, trail.redrive
        none = "" if trail.followed else "not followed"
        row = [letter.stream, letter.consumer, str(letter.seq), trail.original.subject]
        row += [amount(letter.attempts), cause(trail), STATUS[trail.status][0]]
        row.append(f"{copy.stream} {copy.seq}: {presence(copy)[0]}" if copy else none)
        row.append(f"{redrive.seq}: {outcome(trail)[0]}" if redrive else none)
        out.rows.append(row)
        out.keys.append(trail.key)
    if trails:
        out.rows.append(["all", "", "", "", "", "", summary(state, trails), "", ""])
        out.keys.append("letters")
    return out
