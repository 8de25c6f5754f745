"""What is found out about one message: the servers on its way, and on each what speaks for four suspects."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal, NamedTuple

Suspect = Literal["mapping", "account", "interest", "permission"]

#: Each as a question, and what is looked at for it.
SUSPECTS: dict[Suspect, tuple[str, str]] = {
    "mapping": ("a mapping?", "the subject it has"),
    "account": ("another account?", "the account it is in"),
    "interest": ("nobody there?", "who gets it next"),
    "permission": ("a permission?", "the server's errors"),
}


class Finding(NamedTuple):
    """One suspect on one server."""

    verdict: Literal["cleared", "guilty", "unknown"]
    words: str
    evidence: str = ""


class Listener(NamedTuple):
    """A client or a stream that got the message, or that one may have expected to."""

    name: str
    fate: Literal["lost", "passed", "delivered", "stored"]  # passed: it was not for this one
    words: str


@dataclass
class Column:
    """One server."""

    server: str
    status: Literal["told", "silent", "missed"] = "told"  # silent: no trace; missed: it was not sent there
    parent: str = ""  # the server before it
    via: str = ""
    after: float = 0.0  # seconds since the first server had it
    findings: dict[Suspect, Finding] = field(default_factory=dict)
    listeners: list[Listener] = field(default_factory=list)


class Loss(NamedTuple):
    """Where a message or a copy of it ended, and why."""

    server: str
    suspect: Suspect
    why: str  # ends the sentence
    evidence: str
    advice: str
    quoted: bool = False  # the evidence is the server's own words


@dataclass
class Case:
    """One message."""

    id: str
    publisher: str
    subject: str  # as published
    dry: bool
    columns: list[Column] = field(default_factory=list)  # each after its parent
    losses: list[Loss] = field(default_factory=list)
    copies: int = 0  # that arrived
    traced: bool = True
    told: str = ""  # what the publisher learnt
    gap: str = ""  # why the way is not known to its end

    @property
    def loss(self) -> Loss | None:
        """The first of its losses."""
        return self.losses[0] if self.losses else None

    @property
    def receivers(self) -> list[str]:
        """The clients and streams that got it, sorted."""
        every = (one for column in self.columns for one in column.listeners)
        return sorted({one.name for one in every if one.fate in ("delivered", "stored")})

    def column(self, server: str) -> Column | None:
        """The column of that server."""
        return next((column for column in self.columns if column.server == server), None)

    def blame(self, loss: Loss, words: str, evidence: str = "") -> None:
        """Note a loss, and in its column what speaks for it."""
        column = self.column(loss.server)
        if column is not None and all(loss[:2] != other[:2] for other in self.losses):
            column.findings[loss.suspect] = Finding("guilty", words, evidence)
        self.losses.append(loss)
