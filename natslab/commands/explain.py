"""`--explain`: what a line would do, in a paragraph, and the bytes it would put on the wire."""

from __future__ import annotations

from typing import Any

from natslab.commands.common.context import Context
from natslab.commands.common.registry import Verb
from natslab.commands.common.results import Result


class Explanation(Result):
    """A paragraph, and the lines of the protocol where the verb tells them."""

    def __init__(self, verb: str, why: str, wire_lines: list[str] | None) -> None:
        super().__init__()
        self.verb = verb
        self.why = why
        self.bytes = wire_lines or []
        self._told = wire_lines is not None

    def text(self) -> str:
        """Both."""
        if not self._told:
            return self.why
        sent = "\n".join(f"  {line}" for line in self.bytes) if self.bytes else "  (nothing)"
        return f"{self.why}\n\nOn the wire:\n{sent}"

    def json(self) -> Any:
        """Both."""
        return {"verb": self.verb, "why": self.why, **({"wire": self.bytes} if self._told else {})}


def explain(verb: Verb, line: Context) -> Explanation:
    """What the verb would do with this line."""
    why = verb.why(line) if callable(verb.why) else verb.why
    wire_lines = verb.wire(line) if verb.wire is not None else None
    return Explanation(line.path.partition(" ")[2], why or verb.help or "", wire_lines)
