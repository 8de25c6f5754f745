"""The diagnosis of one message: the servers on its path, and the evidence on four causes of loss."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal, NamedTuple

Suspect = Literal["mapping", "account", "interest", "permission"]

#: Each possible cause of loss -> (its question, the evidence that is examined).
SUSPECTS: dict[Suspect, tuple[str, str]] = {
    "mapping": ("subject mapping?", "its current subject"),
    "account": ("wrong account?", "its current account"),
    "interest": ("no subscriber?", "its next recipients"),
    "permission": ("permission denied?", "the server's errors"),
}


class Finding(NamedTuple):
    """The verdict on one possible cause of loss on one server; `words` is its label."""

    verdict: Literal["cleared", "guilty", "unknown"]
    words: str
    evidence: str = ""


class Listener(NamedTuple):
    """A client or stream that received the message or might have; `words` is its caption."""

    name: str
    fate: Literal["lost", "passed", "delivered", "stored"]  # passed: the message was not meant for it
    words: str


@dataclass
class Column:
    """One server on the message's path, with its findings and listeners."""

    server: str
    # told: it sent a trace; silent: it sent none; missed: the message was not sent there
    status: Literal["told", "silent", "missed"] = "told"
    parent: str = ""  # the previous server on the path
    via: str = ""
    after: float = 0.0  # seconds after the first server received it
    findings: dict[Suspect, Finding] = field(default_factory=dict)
    listeners: list[Listener] = field(default_factory=list)


class Loss(NamedTuple):
    """The server where a message or one of its copies was lost, with the cause, evidence and advice."""

    server: str
    suspect: Suspect
    why: str  # the end of the headline
    evidence: str
    advice: str
    quoted: bool = False  # the evidence is the server's error text


@dataclass
class Case:
    """The diagnosis of one message: its path, receivers and losses."""

    id: str
    publisher: str
    subject: str  # as published
    dry: bool
    columns: list[Column] = field(default_factory=list)  # each after its parent
    losses: list[Loss] = field(default_factory=list)
    copies: int = 0  # copies delivered or stored
    traced: bool = True
    publisher_outcome: str = ""  # what the publisher saw, e.g. "received no error"
    gap: str = ""  # why the path is not known to its end

    @property
    def loss(self) -> Loss | None:
        """The first loss, or None if nothing was lost."""
        return self.losses[0] if self.losses else None

    @property
    def receivers(self) -> list[str]:
        """The sorted names of the clients and streams that received the message."""
        listeners = (listener for column in self.columns for listener in column.listeners)
        return sorted({listener.name for listener in listeners if listener.fate in ("delivered", "stored")})

    def column(self, server: str) -> Column | None:
        """Return the column of `server`, or None if it is not on the path."""
        return next((column for column in self.columns if column.server == server), None)

    def add_loss(self, loss: Loss, text: str, evidence: str = "") -> None:
        """Append a loss and, if it is the first of its cause on that server, set a "guilty" finding there."""
        column = self.column(loss.server)
        if column is not None and all(loss[:2] != earlier[:2] for earlier in self.losses):
            column.findings[loss.suspect] = Finding("guilty", text, evidence)
        self.losses.append(loss)
