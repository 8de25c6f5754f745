"""A level's goals, counts, latest commands and timeline signs: a pure fold of the tape."""

from __future__ import annotations

import re
from collections import deque
from typing import NamedTuple

from natslab.course.playground.levels import ACK_WAIT, Level
from natslab.course.playground.orders import GROUP, STREAM, Change, Order, OrderBook, Total
from natslab.course.playground.panel import Count, Goal
from natslab.tape.event import Event, Mark

MAX_COMMANDS = 5
MAX_SIGNS = 40
LOSS_GAP = 3.0  # seconds without a loss, after which the next one gets a sign
_SETTING = re.compile(r"^(natslab shop (set |edit )?|nats consumer edit .*?(?=--))")  # what a sign leaves out


class Sign(NamedTuple):
    """A sign on the timeline at the event `n` and the tape time `t`, with a label and a tooltip."""

    n: int
    t: float
    glyph: str
    name: str
    text: str


class Score:
    """A level's progress. `reasons` has the goals that are met, by their text."""

    def __init__(self, level: Level, reasons: dict[str, str] | None = None) -> None:
        self.level = level
        self.book = OrderBook(needs_packing=level.has_packers)
        self.reasons = dict(reasons or {})
        self.commands: deque[str] = deque(maxlen=MAX_COMMANDS)
        self.signs: deque[Sign] = deque(maxlen=MAX_SIGNS)  # settings and losses; any timeline has the faults
        self._position = 0
        self._lost_at = -LOSS_GAP

    def apply(self, event: Event) -> None:
        """Apply the tape's next event."""
        self._position = event.n
        if isinstance(event, Mark) and event.text.startswith(("nats ", "natslab ")):
            self._on_command(event)
        self._on_changes(self.book.apply(event))

    def advance(self, now: float) -> None:
        """Move to the tape time `now` without an event."""
        self._on_changes(self.book.advance(now))

    def _on_command(self, event: Mark) -> None:
        """Record a command, or withdraw it: one that fails is marked a second time."""
        command = f"%{event.text}"
        if not event.ok:
            if self.commands and self.commands[-1] == command:
                self.commands.pop()
            if self.signs and self.signs[-1].text == command:
                self.signs.pop()
            return
        self.commands.append(command)
        if _SETTING.match(event.text):
            name = _SETTING.sub("", event.text).replace("--", "")
            self.signs.append(Sign(event.n, event.t, "•", name, command))

    def _on_loss(self, order: Order) -> None:
        if self.book.now - self._lost_at >= LOSS_GAP:
            name = f"order {order.number} lost"
            self.signs.append(Sign(self._position, self.book.now, "!", name, order.totals["lost"]))
        self._lost_at = self.book.now

    def _on_changes(self, changes: list[Change]) -> None:
        for change in changes:
            if change.kind == "lost" and self.level.has_packers:
                self._on_loss(change.order)
            for rule in self.level.rules:
                is_due = rule.on == change.kind and rule.text not in self.reasons
                if is_due and (reason := rule.check(self.book, change)):
                    self.reasons[rule.text] = reason

    @property
    def ack_wait(self) -> float:
        """The consumer's ack wait in seconds, as last reported."""
        consumer = self.book.ledger.find(STREAM, GROUP)
        return consumer.ack_wait if consumer and consumer.reported else ACK_WAIT

    def list_goals(self) -> list[Goal]:
        """Return the level's goals."""
        reasons = dict(self.reasons)
        return [
            Goal(
                text=r.text,
                met=r.text in reasons,
                hint=r.hint,
                reason=reasons.get(r.text, ""),
                lesson=r.lesson,
            )
            for r in self.level.rules
        ]

    def list_counts(self) -> list[Count]:
        """Return the level's counts, each with the explanation of its latest order."""
        return [self._build_count(total) for total in self.level.totals]

    def _build_count(self, total: Total) -> Count:
        value, order = self.book.totals[total], self.book.latest.get(total)
        if total == "done":
            return Count(label="packed" if self.level.has_packers else "delivered", value=value, state="done")
        answer = order.totals.get(total, "") if order else ""
        question = f"Why was order {order.number} {total}?" if order and answer else ""
        if answer and total != "lost":
            answer += " An order counts once here, however often it is repeated."
        return Count(
            label=total,
            value=value,
            state="dead" if total == "lost" else "retry",
            question=question,
            answer=answer,
        )
