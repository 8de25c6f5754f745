"""Group steps into exchanges, and infer which exchange made a program begin another.

An exchange is one message with all that happens to it: its PubAck, deliveries, acknowledgements and replies.
NATS does not report why a program publishes, so causes are inferred from IDs and from the order of steps.
They only decide which steps are shown.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Sequence

from natslab.views.sequence.ids import find_words
from natslab.views.sequence.state import State, Step, find_program, program_name

_REACTION = 0.25  # seconds within which a step counts as a reaction to the one before
_MAX_SEARCHED = 200  # earlier publishes, or messages that a program holds
_SETTLING = ("ack", "nak", "term", "reply")


class Exchanges:
    """The exchanges of a run, each identified by the index of its first step.

    Attributes
    ----------
    of: the exchange of each step.
    causes: an exchange -> the one whose message the program was handling when it began.
    """

    def __init__(self, steps: Sequence[Step], state: State) -> None:
        programs = (find_program(state, step.client) for step in steps)
        self.steps, self._programs = steps, [each if each in state.programs else "" for each in programs]
        self.of = _group(steps)
        self.causes = _infer_causes(steps, self.of, self._programs)
        self._effects: dict[int, list[int]] = defaultdict(list)
        for effect, cause in self.causes.items():
            self._effects[cause].append(effect)

    def follow(self, exchanges: Iterable[int]) -> list[int]:
        """Return the indexes of the steps of these exchanges, of their causes, and of what all those caused.

        If one cause has many effects of the same kind, as in a batch, only the given ones are included.
        """
        related: set[int] = set()
        for exchange in exchanges:
            related.add(exchange)
            while (exchange := self.causes.get(exchange, -1)) >= 0:  # a cause is always earlier
                related.add(exchange)
        chosen = {(self.causes.get(exchange), self._find_kind(exchange)) for exchange in related}
        pending = [*related]
        while pending:
            for effect in self._effects.get(cause := pending.pop(), ()):
                if effect not in related and (cause, self._find_kind(effect)) not in chosen:
                    related.add(effect)
                    pending.append(effect)
        return [index for index, exchange in enumerate(self.of) if exchange in related]

    def find_heartbeats(self) -> set[int]:
        """Return the exchanges that a program began unprompted, and that got no PubAck or reply."""
        answered = {
            e
            for step, e in zip(self.steps, self.of, strict=True)
            if not step.label.startswith(("publish", "deliver"))
        }
        begun = {e for e in self.of if self.steps[e].direction == "sent" and e not in self.causes}
        return {e for e in begun - answered if self._programs[e]}

    def _find_kind(self, exchange: int) -> tuple[str, ...]:
        """Return the verb of an exchange's first step, and those tokens of its subject that are no IDs."""
        step = self.steps[exchange]
        tokens = (token for token in step.subject.split(".") if not any(map(str.isdigit, token)))
        return step.label.partition(" ")[0], *tokens


def _group(steps: Sequence[Step]) -> list[int]:
    """Return the exchange of each step."""
    exchanges: list[int] = []
    by_key: dict[str, int] = {}
    sent: dict[str, list[int]] = defaultdict(list)  # the first steps of exchanges, by subject
    claimed: set[tuple[int, str]] = set()
    # A delivery can overtake the PubAck that gives its message a sequence number.
    defined_for = {key: step.refers for step in reversed(steps) for key in step.defines if key}
    for index, step in enumerate(steps):
        exchange = by_key.get(step.refers, by_key.get(defined_for.get(step.refers, "")))
        if exchange is None and step.direction == "received":
            exchange = _guess_exchange(steps, step, sent[step.subject][-_MAX_SEARCHED:], claimed)
        if exchange is None:
            exchange = index
            if step.direction == "sent":
                sent[step.subject].append(index)
        exchanges.append(exchange)
        by_key |= {key: exchange for key in (step.refers, *step.defines) if key}
    return exchanges


def _guess_exchange(
    steps: Sequence[Step], step: Step, publishes: list[int], claimed: set[tuple[int, str]]
) -> int | None:
    """Return which of the `publishes` to its subject a received step without a known key belongs to, if any.

    `claimed` has the publishes that each program has received, and is updated.
    """
    if not step.label.startswith("deliver"):  # a response to the client's own latest request
        return next((i for i in reversed(publishes) if steps[i].client == step.client), None)
    if step.payload:
        matches = [i for i in publishes if step.payload == (steps[i].payload or steps[i].detail)]
    else:  # an untraced core message arrives at once, and in order
        matches = [i for i in publishes if steps[i].size == step.size and step.t - steps[i].t < _REACTION]
    receiver = program_name(step.client)
    for index in matches:
        if not steps[index].lost and (index, receiver) not in claimed:
            claimed.add((index, receiver))
            return index
    return matches[-1] if matches else None


def _infer_causes(steps: Sequence[Step], exchanges: list[int], programs: list[str]) -> dict[int, int]:
    """Return the cause of each exchange that a program began while handling a message.

    `programs` has the program of each step, or "".
    """
    by_process: dict[str, list[int]] = defaultdict(list)
    for index, process in enumerate(programs):
        if process:
            by_process[process].append(index)
    words = {index: find_words(steps[index]) for index in set(exchanges)}
    causes: dict[int, int] = {}
    for indexes in by_process.values():
        causes |= _infer_causes_in_process(steps, exchanges, indexes, words)
    return causes


def _infer_causes_in_process(
    steps: Sequence[Step], exchanges: list[int], indexes: list[int], words: dict[int, set[str]]
) -> dict[int, int]:
    """Return the causes of the exchanges that one process began; `indexes` are its steps."""
    settling = {i for i in indexes if steps[i].direction == "sent" and steps[i].label.startswith(_SETTLING)}
    settled_subjects = {steps[index].subject for index in settling}  # a watcher never settles its messages
    acks_first = _acks_first([steps[index] for index in indexes])
    causes: dict[int, int] = {}
    guesses: dict[int, int] = {}
    held: dict[int, None] = {}  # the messages that it has received and not settled, oldest first
    waiting: list[int] = []  # begun while it held any: they belong to the one that it settles next
    recent: list[int] = []  # the messages that it has received since it started
    latest, active = -1, 0.0  # the message that it last received or settled, and when
    background: set[str] = set()  # the subjects that it also sends to while idle, such as heartbeats
    for index in indexes:
        step, exchange = steps[index], exchanges[index]
        if step.condition == "down":
            held, waiting, recent, latest = {}, [], [], -1
        elif _is_delivery(step):
            recent.append(exchange)
            if step.awaits and step.subject in settled_subjects:
                held[exchange] = None
            else:
                latest, active = exchange, step.t
        elif index in settling:
            guesses |= {effect: exchange for effect in waiting if exchange < effect}
            held.pop(exchange, None)
            waiting, latest, active = [], exchange, step.t
        elif step.direction == "sent" and exchange == index:
            if (cause := _find_by_id(words, index, recent[-_MAX_SEARCHED:])) is not None:
                causes[index] = cause
            elif held and not acks_first:
                guesses[index] = next(iter(held))
                waiting.append(index)
            elif latest >= 0 and step.t - active < _REACTION:
                guesses[index] = latest
            else:
                background.add(step.subject)
    return causes | {effect: c for effect, c in guesses.items() if steps[effect].subject not in background}


def _is_delivery(step: Step) -> bool:
    """Return whether a step is the arrival of a message that is no response."""
    return step.direction == "received" and step.label.startswith("deliver") and not step.lost


def _acks_first(steps: list[Step]) -> bool:
    """Return whether a process with these steps acknowledged its first message before it sent anything."""
    later = itertools.dropwhile(lambda step: not _is_delivery(step), steps)
    return next((step.label for step in later if step.direction == "sent"), "").startswith("ack")


def _find_by_id(words: dict[int, set[str]], effect: int, received: list[int]) -> int | None:
    """Return the one `received` exchange that shares the most IDs with `effect`; None without a clear one."""
    shared = {exchange: len(words[effect] & words[exchange]) for exchange in received}
    most = max(shared.values(), default=0)
    best = [exchange for exchange, count in shared.items() if count == most]
    return best[0] if most and len(best) == 1 else None
