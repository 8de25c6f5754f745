"""The outcome of every delivery, as the ledger has it."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.tape.ledger.records import Attempt, Cell, Consumer, Ledger
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.why.history import Finding
from natslab.why.outcome import UNEXPLAINED, Outcome
from natslab.why.streams import StreamFates


def list_outcomes(stream: StreamFates) -> list[Outcome]:
    """Return the outcomes of a stream's deliveries after `since`."""
    outcomes = []
    for event, consumer, cell, attempt in stream.history.deliveries:
        if event.stream == stream.name and event.n > stream.history.since:
            end, client = _explain(stream.ledger, consumer, cell, attempt), (attempt or event).client
            if end[0] == UNEXPLAINED and cell and event.attempt < cell.attempt:
                end = "redelivered", ""  # the last attempt accounts for the message
            outcomes.append(Outcome("delivery", *end, event.n, client, consumer.name, stream.name, event.seq))
    return outcomes


def _explain(
    ledger: Ledger, consumer: Consumer, cell: Cell | None, attempt: Attempt | None
) -> tuple[str, str]:
    if consumer.ack == "none":
        return "needs no ack", ""
    if cell is None or attempt is None:
        return UNEXPLAINED, "natslab kept only a count of the acks."
    if consumer.certain_state(cell) == "settled" and attempt.end in ("", "acked"):
        return UNEXPLAINED, "The message is no longer pending, but natslab saw no ack."
    if attempt.end:
        return attempt.end, attempt.wire
    if not cell.waits:
        return cell.state, ""
    current = ledger.consumers.get(consumer.key)
    if current and current.cells.get(cell.seq) is cell:
        return "pending", ""
    if attempt.wire.startswith("+TERM") or cell.acked_attempt:
        # Outdated reports have made the answer look lost, and no later one has corrected that.
        return "acked" if cell.acked_attempt else "terminated", attempt.wire
    return "forgotten", ""  # by a deletion, a reset or a rollback


def find_all(stream: StreamFates, outcomes: list[Outcome]) -> Iterator[Finding]:
    """Yield the deliveries that a removal has ended. The other ends are observed as they happen."""
    if removed := [each for each in outcomes if each.name == "removed" and each.actor]:
        sentence = f"{clip(stream.name)} had already delivered {{messages}} at the time of removal."
        cause = "A removal does not take back what a client has received."
        seqs = (each.seq for each in removed)
        yield stream.describe("already delivered", sentence, cause, SURPRISE, seqs, removed[-1].n)
