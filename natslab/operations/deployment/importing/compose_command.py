"""Split a Compose `command` or `entrypoint` that is written as one string. No shell is involved."""

from __future__ import annotations

import re

from natslab._util.expansion import Budget
from natslab.errors import LabError

_TOKEN = re.compile(
    r"""(?P<space>[ \t\r\n]++) | (?P<operator>[;&|<>]) | '(?P<single>[^']*+)'
    | "(?P<double>(?:[^"\\]++|\\.)*+)" | (?P<plain>\\.|`[^`]*+`|\$\([^()]*+\)|\$|[^ \t\r\n;&|<>'"\\`()$]++)
    | (?P<invalid>.)""",
    re.VERBOSE | re.DOTALL,
)
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)
_ESCAPED = {"n": "\n", "t": "\t"}


def split_command(command: str, budget: Budget, warnings: list[str]) -> list[str]:
    """Return the arguments in `command`, and add to `warnings`. Raises LabError if it is malformed."""
    words: list[list[str]] = [[]]
    for token in _TOKEN.finditer(command):
        budget.charge()
        kind = str(token.lastgroup)
        if kind == "operator":
            # Later messages would quote the rest of the login as a host and a port.
            if "://" in "".join(words[-1]) and re.match(r"[^\s@]*+@", command[token.end() :]):
                raise LabError(
                    "Compose cuts its command inside the login of a URL, at an unquoted ; & | < or >.",
                    "Put the URL in quotation marks, or write the command as a list.",
                )
            warnings.append("Compose ignores its command from the first unquoted ; & | < or > on.")
            if token[0] == ">" and "".join(words[-1]).isdecimal():
                words.pop()  # the number of a file descriptor
            break
        if kind == "invalid":
            if token[0] in "'\"\\":
                raise LabError("Its command has an unclosed quotation mark.", "Close it.")
            warnings.append("Compose would refuse the unquoted parenthesis or backtick in its command.")
        if kind == "space":
            words.append([])
        elif kind == "single":
            words[-1].append(token[kind])
        else:
            words[-1].append(_ESCAPE.sub(lambda escape: _ESCAPED.get(escape[1], escape[1]), token[kind]))
    return ["".join(word) for word in words if word]
