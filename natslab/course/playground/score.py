"""A level's goals, counts and timeline signs: a pure fold of the tape."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable

from natslab.course.playground.goals import Rule
from natslab.course.playground.levels import ACK_WAIT, Level
from natslab.course.playground.orders import GROUP, STREAM, Change, Order, OrderBook, Total
from natslab.course.playground.panel import Count, CountState, Sign
from natslab.tape.event import Event, Mark

MAX_SIGNS = 40
LOSS_GAP = 3.0  # seconds without a loss, after which the next one gets a sign
_SETTING = re.compile(r"^(natslab shop (set |edit )?|nats consumer edit .*?(?=--))")  # what a sign leaves out
_EXPLANATIONS: dict[Total, tuple[CountState, str, str]] = {
    "turned away": (
        "dead",
        "Why were orders turned away?",
        "While its messages do not get through, the shop cannot take new orders. Those customers have left.",
    ),
    "not from the shop": (
        "retry",
        "What is not from the shop?",
        "Another client has published these messages. The other counts cover only the shop's own orders.",
    ),
}


class Score:
    """A level's progress. It calls `on_met` with each goal, and the reason, when that is first met."""

    def __init__(self, level: Level, on_met: Callable[[Rule, str], None]) -> None:
        self.level = level
        followed = (STREAM, GROUP) if level.kind == "stream" else ()
        self.book = OrderBook(*followed, needs_packing=level.has_packers)
        self._on_met, self._unmet = on_met, list(level.rules)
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
        """Give a setting a sign, or withdraw it: a command that fails is marked a second time."""
        if not event.ok:
            if self.signs and self.signs[-1].text == event.text:
                self.signs.pop()
        elif _SETTING.match(event.text):
            name = _SETTING.sub("", event.text).replace("--", "")
            self.signs.append(Sign(event.n, event.t, "•", name, event.text))

    def _on_loss(self, order: Order) -> None:
        if self.book.now - self._lost_at >= LOSS_GAP:
            name = f"order {order.number} lost"
            self.signs.append(Sign(self._position, self.book.now, "!", name, order.totals["lost"]))
        self._lost_at = self.book.now

    def _on_changes(self, changes: list[Change]) -> None:
        for change in changes:
            if change.kind == "lost" and self.level.has_packers:
                self._on_loss(change.order)
            for rule in [rule for rule in self._unmet if rule.on == change.kind]:
                if reason := rule.check(self.book, change):
                    self._unmet.remove(rule)
                    self._on_met(rule, reason)

    @property
    def ack_wait(self) -> float:
        """The consumer's ack wait in seconds, as last reported."""
        consumer = self.book.ledger.find(STREAM, GROUP)
        return consumer.ack_wait if consumer and consumer.reported else ACK_WAIT

    def list_counts(self) -> list[Count]:
        """Return the level's counts, each with the explanation of its latest order."""
        rare: list[Total] = ["turned away", "out of order", "not from the shop"]
        totals = [*self.level.totals, *(total for total in rare if self.book.totals[total])]
        return [self._build_count(total) for total in totals]

    def _build_count(self, total: Total) -> Count:
        value, order = self.book.totals[total], self.book.latest.get(total)
        if total == "done":
            return Count(label="packed" if self.level.has_packers else "delivered", value=value, state="done")
        if total in _EXPLANATIONS:
            state, question, answer = _EXPLANATIONS[total]
            return Count(label=total, value=value, state=state, question=question, answer=answer)
        answer = order.totals.get(total, "") if order else ""
        question = f"Why was order {order.number} {total}?" if order and answer else ""
        if answer and total.endswith("twice"):
            answer += " An order counts once here, however often it is repeated."
        return Count(
            label=total,
            value=value,
            state="dead" if total == "lost" else "retry",
            question=question,
            answer=answer,
        )
