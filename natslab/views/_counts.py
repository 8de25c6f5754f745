"""Numbers that may be only lower bounds, and the link from a view's stream to the ledger's counts of it."""

from __future__ import annotations

from functools import cached_property
from typing import NamedTuple

import msgspec

from natslab._util.text import format_int, join_names, pluralize
from natslab.tape.ledger.records import Ledger
from natslab.tape.ledger.stream import Stream


class Count(NamedTuple):
    """A number, which is only a lower bound unless `is_exact`."""

    n: int
    is_exact: bool = True

    def format(self, noun: str = "") -> str:
        """Return the number as text, such as "3" or, with the noun "message", "at least 3 messages"."""
        return "at least " * (not self.is_exact) + (pluralize(self.n, noun) if noun else format_int(self.n))

    def abbreviate(self) -> str:
        """Return the number as text for a narrow space, such as "3" or "≥3"."""
        return "≥" * (not self.is_exact) + format_int(self.n)


def list_some(names: list[str], limit: int) -> str:
    """Return up to `limit` names as a list in words, which ends with the number of the others."""
    return join_names([*names[:limit], *[f"{format_int(len(names) - limit)} more"] * (len(names) > limit)])


class StreamLabels(msgspec.Struct, omit_defaults=True, dict=True):
    """What a view knows of a stream's single messages. It has no counts: those are in `record`."""

    name: str

    @cached_property
    def ledger(self) -> Ledger:
        """The ledger of the view's state, which sets this. As a field, it would be encoded once more."""
        return Ledger()

    @property
    def stream_name(self) -> str:
        """The name of the stream in the ledger; "" to leave it without a record."""
        return self.name

    @property
    def record(self) -> Stream:
        """The ledger's record of the stream: its last one after a deletion, and an empty one without any."""
        ledger, name = self.ledger, self.stream_name
        return ledger.streams.get(name) or ledger.ended.get(name) or Stream(name)

    @property
    def messages(self) -> int:
        """The number of stored messages: the server's last count, adjusted by the events since."""
        return self.record.messages
