"""Write the command that replays a run. It names environment variables in place of secrets."""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Sequence

from natslab._system.commands import EXPANDED_ON_WINDOWS, USES_CMD, join_for_cmd, join_for_powershell
from natslab._util.escaping import shell_word
from natslab._util.secret_detection import VARIABLE_FLAGS, VARIABLE_NAME, find_in_arguments, split_variable
from natslab._util.text import join_names, quoted
from natslab._util.user_secrets import PLACEHOLDER, Secrets
from natslab._util.varying import is_storing_or_testing
from natslab.errors import CommandError

_MIN_RECOGNISED = 8  # characters; a shorter value may equal an unrelated variable's by chance
_kernel_values: dict[str, str] = {}  # the variables that only this kernel's replay commands know


def join_for_windows(prefix: str, words: Sequence[str]) -> tuple[str, str]:
    """Return a command for cmd, and its form for PowerShell; "" if the first suits both."""
    safe = list(words)
    if "--only" in itertools.takewhile("--".__ne__, words):  # a schedule has escapes of its own
        n = words.index("--only") + 1
        safe[n] = EXPANDED_ON_WINDOWS.sub(lambda match: f"\\u{ord(match[0]):04x}", words[n])
    cmd, powershell = (f"{prefix} {join(safe)}" for join in (join_for_cmd, join_for_powershell))
    return cmd, powershell if any(map(EXPANDED_ON_WINDOWS.search, safe)) else ""


class Replay:
    """The command `prefix options -- argv`, where `prefix` is trusted text such as "%natslab explore".

    Attributes
    ----------
    command: its text.
    notes: what the user must set before running it, and its form for PowerShell if that differs.
    """

    def __init__(self, prefix: str, options: Sequence[str], argv: Sequence[str]) -> None:
        in_notebook = prefix.startswith("%")
        self._values = _kernel_values if in_notebook else {}
        self._prefix = "REPLAY_" if in_notebook else ""  # a later %env must not change what is replayed
        self._unset: dict[str, str] = {}  # variable -> what it must hold
        self._secrets = Secrets()
        words, pairs = list(options), list(enumerate(itertools.pairwise(options), 1))
        lines = {n: line for n, (flag, line) in pairs if flag in ("--workload", "--setup", "--reset")}
        variables = {n: split_variable(flag, word) for n, (flag, word) in pairs if flag in VARIABLE_FLAGS}
        hidden = {n for n, variable in variables.items() if self._secrets.add_variable(*variable)}
        self._secrets.add(*(secret for _, secret in find_in_arguments([*lines.values(), ";", *argv])))
        for n, (name, value) in variables.items():
            if n in hidden or self._secrets.mask(value) != value:
                variable = self._find_variable(name, value, f"the value that you gave as {name}")
                words[n] = name if variable == name else f"{name}=<${variable}>"
        for n, line in lines.items():
            if any(find_in_arguments([line])) or self._secrets.mask(line) != line:
                flag = options[n - 1]
                words[n] = f"<${self._find_variable(flag[2:].upper(), line, f'the command of {flag}')}>"
        with_password = dict(find_in_arguments(argv))
        words += ["--"] * bool(argv) + [
            f"<${self._find_variable(f'ARG{n}', word, f'argument {n} of the program')}>"
            if n in with_password or self._secrets.mask(word) != word
            else word
            for n, word in enumerate(argv)
        ]
        self.command = " ".join([prefix, *map(quoted if in_notebook else shell_word, words)])
        unset = join_names(f"{name} ({meaning})" for name, meaning in self._unset.items())
        note = f"Before you run the replay command, {'set' if USES_CMD else 'export'} {unset}."
        self.notes = [note] if unset and not in_notebook else []
        if USES_CMD and not (in_notebook or is_storing_or_testing()):  # stored outputs suit every system
            self.command, other = join_for_windows(prefix, words)
            self.notes += [f"In PowerShell, the replay command is: {other}"] * bool(other)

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
        label = name if VARIABLE_NAME.fullmatch(name) else "that the command names"
        raise CommandError(
            f"The environment variable {label} is not set.",
            "Export it first, or write its value in the command, as in: --env NAME=VALUE",
        )
    return value


def fill_in(word: str) -> str:
    """Return the value of the variable if `word` is `<$NAME>`, and else `word`. Raises CommandError."""
    return read_variable(match[1]) if (match := PLACEHOLDER.fullmatch(word)) else word
