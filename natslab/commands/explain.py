"""`--explain`: describe what a command would do, and show the protocol lines it would send."""

from __future__ import annotations

from typing import Any

from natslab.commands.common.context import Context
from natslab.commands.common.registry import Verb
from natslab.commands.common.results import Result


class Explanation(Result):
    """The result of `--explain`.

    `verb` is the command's name, `why` the description, and `bytes` the protocol lines, if it declares any.
    """

    def __init__(self, verb: str, why: str, wire_lines: list[str] | None) -> None:
        super().__init__()
        self.verb = verb
        self.why = why
        self.bytes = wire_lines or []
        self._has_wire = wire_lines is not None

    def text(self) -> str:
        """Return the description, followed by the protocol lines if the command declares them."""
        if not self._has_wire:
            return self.why
        sent = "\n".join(f"  {line}" for line in self.bytes) if self.bytes else "  (nothing)"
        return f"{self.why}\n\nOn the wire:\n{sent}"

    def json(self) -> Any:
        """Return a dict with "verb" and "why", and "wire" if the command declares protocol lines."""
        return {"verb": self.verb, "why": self.why, **({"wire": self.bytes} if self._has_wire else {})}


def explain(command: Verb, context: Context) -> Explanation:
    """Return the `--explain` result for a command and its arguments, without running it."""
    description = command.why(context) if callable(command.why) else command.why
    wire_lines = command.wire(context) if command.wire is not None else None
    return Explanation(context.path.partition(" ")[2], description or command.help or "", wire_lines)
