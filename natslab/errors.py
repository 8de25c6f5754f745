"""The exceptions that natslab raises.

    NatslabError
    |- CommandError      the command is malformed, or its arguments are invalid
    |- LabError          there is no lab, or it cannot do this now
    |  |- ServerError    a server refused, failed to start or is down
    |  `- NobodyLeads    a RAFT group has no leader
    |- ClientError       the server rejected an operation, or the connection failed
    |  `- Unanswered     a request got no reply
    |     |- NoResponders   its subject has no subscribers
    |     `- Timeout        no reply arrived in time
    |- HandlerError      the user's own reply handler raised an exception
    `- NotProved         an assertion of a lesson does not hold here (also an AssertionError)
    Cancelled            the user interrupted a command (also a KeyboardInterrupt)

Each has one sentence that states the problem (`what`) and one that suggests a remedy (`hint`). A notebook
shows these two lines instead of a traceback, and the cell still fails.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from natslab._util.escaping import escape_line
from natslab._util.redaction import redact


class NatslabError(Exception):
    """The base class of natslab's errors: a problem and a suggested remedy.

    Attributes
    ----------
    message: a sentence that states the problem, with credentials redacted; also called `what`.
    hint: a sentence that suggests what to do next; may be empty.

    Examples
    --------
    >>> try:
    ...     lab.server("n9")
    ... except natslab.NatslabError as error:
    ...     print(error.message, error.hint)
    """

    def __init__(self, what: str, hint: str = "") -> None:
        what = redact(what)  # it may quote credentials, and notebooks store their outputs
        super().__init__(what, hint)
        self.what = what
        self.hint = hint

    @property
    def message(self) -> str:
        """The sentence that states the problem, without the hint."""
        return self.what

    def __str__(self) -> str:
        return "\n".join(render(self))

    def _render_traceback_(self) -> list[str]:
        """Return the problem and the hint, which IPython shows instead of a traceback."""
        return render(self)


class CommandError(NatslabError):
    """A command is malformed, or an argument is invalid.

    `word` is the word of the command that caused the error, or "".

    >>> lab.run("pub --no-such-flag")  # raises CommandError
    """

    def __init__(self, what: str, hint: str = "", word: str = "") -> None:
        super().__init__(what, hint)
        self.word = word


class LabError(NatslabError):
    """There is no lab, or it cannot do this in its current state.

    >>> lab.down()
    >>> lab.run("rtt")  # raises LabError
    """

    #: For natslab's own recovery. Subclasses would change the name that notebooks have stored.
    _reason: Literal["no lab", "another lab", ""] = ""

    def _because(self, reason: Literal["no lab", "another lab"]) -> LabError:
        self._reason = reason
        return self


class ServerError(LabError):
    """A nats-server process refused an operation, failed to start, or is down.

    >>> lab.server("n1").kill()
    >>> lab.server("n1").stop()  # raises ServerError
    """


class NobodyLeads(LabError):
    """A RAFT group currently has no leader, for example during an election or without a quorum.

    Attributes
    ----------
    group: the group's display name, such as "JetStream" or "Stream ORDERS".
    members: the names of its servers, as far as they are known.
    """

    def __init__(self, what: str, hint: str = "", group: str = "", members: Iterable[str] = ()) -> None:
        super().__init__(what, hint)
        self.group = group
        self.members = tuple(members)


class ClientError(NatslabError):
    """The server rejected a client's operation, or the connection to it failed."""


class Unanswered(ClientError):
    """A request got no reply; the base class of `NoResponders` and `Timeout`.

    `subject` is the subject of a JetStream API request (without the API prefix) or of a publish to a stream;
    for other requests it is "".
    """

    def __init__(self, what: str, hint: str = "", subject: str = "") -> None:
        super().__init__(what, hint)
        self.subject = subject


class NoResponders(Unanswered):
    """The subject of a request has no subscribers; the server reports this at once (status 503).

    >>> lab.run("request nobody.here hello")  # raises NoResponders
    """


class Timeout(Unanswered):
    """No reply arrived in time. The request may still have been carried out."""


class HandlerError(NatslabError):
    """The user's own reply handler raised an exception."""


class NotProved(NatslabError, AssertionError):
    """An assert in a `%%natslab proves` cell failed, or could not be evaluated."""


class Cancelled(KeyboardInterrupt):
    """The user interrupted a command. The lab keeps running, and messages already sent stay sent.

    It is a KeyboardInterrupt, not a NatslabError, but has the same `what` and `hint`.
    """

    def __init__(
        self,
        what: str = "Interrupted: the command was cancelled.",
        hint: str = "The lab is still running, and anything that was already sent has not been undone.",
    ) -> None:
        super().__init__(what)
        self.what = what
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.what}\n{self.hint}"

    def _render_traceback_(self) -> list[str]:
        """Return the message and the hint, which IPython shows instead of a traceback."""
        return render(self)


def render(error: NatslabError | Cancelled) -> list[str]:
    """Return the lines that a notebook or terminal shows: the problem, and the hint below it.

    Both may quote untrusted names, so control characters and line feeds in them are escaped.
    """
    quoted = [f"  {line}" for line in getattr(error, "quoted", ())]  # the output of a compiler
    return [escape_line(line) for line in (error.what, *quoted, error.hint) if line]
