"""Write the command that replays a run. It names environment variables in place of secrets."""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Sequence

from natslab._util.escaping import shell_word
from natslab._util.text import join_names, quoted
from natslab._util.user_secrets import (
    PLACEHOLDER,
    SECRET_NAME,
    Secrets,
    find_in_arguments,
    find_in_line,
    is_plain_setting,
)
from natslab.errors import CommandError

_MIN_RECOGNISED = 8  # characters; a shorter value may equal an unrelated variable's by chance
_kernel_values: dict[str, str] = {}  # the variables that only this kernel's replay commands know


class Replay:
    """The command `prefix options -- argv`, where `prefix` is trusted text such as "%natslab explore".

    Attributes
    ----------
    command: its text.
    notes: what the user must set before running it, if anything.
    """

    def __init__(self, prefix: str, options: Sequence[str], argv: Sequence[str]) -> None:
        in_notebook = prefix.startswith("%")
        self._values = _kernel_values if in_notebook else {}
        self._prefix = "REPLAY_" if in_notebook else ""  # a later %env must not change what is replayed
        self._unset: dict[str, str] = {}  # variable -> what it must hold
        self._secrets = Secrets()
        words = [
            self._hide_assignment(word) if previous == "--env" else word
            for previous, word in itertools.pairwise(["", *options])
        ]
        for n, (flag, line) in enumerate(itertools.pairwise(options), 1):
            if flag in ("--workload", "--reset") and (
                any(find_in_line(line)) or self._secrets.mask_names(line) != line
            ):
                words[n] = f"<${self._find_variable(flag[2:].upper(), line, f'the command of {flag}')}>"
        with_password = dict(find_in_arguments(argv))
        words += ["--"] * bool(argv) + [
            f"<${self._find_variable(f'ARG{n}', word, f'argument {n} of the program')}>"
            if n in with_password or self._secrets.is_password(word) or self._secrets.mask_names(word) != word
            else word
            for n, word in enumerate(argv)
        ]
        self.command = " ".join([prefix, *map(quoted if in_notebook else shell_word, words)])
        unset = join_names(f"{name} ({meaning})" for name, meaning in self._unset.items())
        note = f"The replay command contains no secrets. For it to work, export {unset}."
        self.notes = [note] if unset and not in_notebook else []

    def _hide_assignment(self, assignment: str) -> str:
        """Return the value of --env that repeats NAME=VALUE without showing a secret."""
        name, _, value = assignment.partition("=")
        if is_plain_setting(name, value):
            return assignment
        if re.fullmatch(SECRET_NAME, name):
            self._secrets.add(value)
        self._secrets.add_variable(name, value)
        variable = self._find_variable(name, value, f"the value that you gave as {name}")
        return name if variable == name else f"{name}=<${variable}>"

    def _find_variable(self, preferred: str, value: str, meaning: str) -> str:
        """Return the name of a variable that has this value, or else reserve an unused one for it.

        A variable with another value is never named: the user's own DATABASE_URL may be production's.
        """
        holders = [name for name, held in os.environ.items() if held == value]
        if preferred in holders:
            return preferred
        holders = [name for name in holders if name.isidentifier() and name not in ("_", "PWD", "OLDPWD")]
        if holders and len(value) >= _MIN_RECOGNISED:
            return min(holders)
        stem = self._prefix + re.sub(r"\W", "_", preferred)
        names = itertools.chain([stem], (f"{stem}_{n}" for n in itertools.count(2)))
        name = next(n for n in names if n not in os.environ and self._values.setdefault(n, value) == value)
        self._unset[name] = meaning
        return name


def read_variable(name: str) -> str:
    """Return the value of a variable that a command names. Raises CommandError if it is not set."""
    if (value := _kernel_values.get(name, os.environ.get(name))) is None:
        # Anything else may be a secret that was typed without its name.
        label = name if re.fullmatch(r"[A-Z][A-Z_]{0,59}\d{0,2}", name) else "that the command names"
        raise CommandError(
            f"The environment variable {label} is not set.",
            "Export it first, or write its value in the command, as in: --env NAME=VALUE",
        )
    return value


def fill_in(word: str) -> str:
    """Return the value of the variable if `word` is `<$NAME>`, and else `word`. Raises CommandError."""
    return read_variable(match[1]) if (match := PLACEHOLDER.fullmatch(word)) else word
