"""Prepare the commands of an exploration: a scenario's PROGRAMS, and the shell commands of its flags."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab._system.commands import shell_command
from natslab._util.text import available_hint, did_you_mean
from natslab.errors import CommandError
from natslab.servers.programs.launch import Launch, merge_variables, prepare, split_command
from natslab.servers.programs.manager import MAX_COPIES, check_name
from natslab.tools.explorer.plan import Service
from natslab.tools.explorer.scenario import read_count
from natslab.tools.explorer.workspace import SCRIPT_SUFFIXES

MAX_PROGRAMS = 16
_KEYS = ("command", "cwd", "env", "secrets", "copies", "user")
_EXAMPLE = 'For example: PROGRAMS = {"orders": {"command": "python orders.py", "copies": 2}}'


def guess_name(argv: list[str]) -> str:
    """Return a name for a program: that of its script, or else of its executable."""
    scripts = [word for word in argv[1:] if word.endswith(SCRIPT_SUFFIXES)]
    stem = "".join(c for c in Path([*scripts, argv[0]][0]).stem if c.isalnum() or c in "-_")[:40].lstrip("-")
    is_taken = stem in ("", "workload", "reset", "natslab", "meta") or (stem[0] == "n" and stem[1:].isdigit())
    return "program" if is_taken else stem


def prepare_shell(flag: str, line: str, env: Mapping[str, str] | None) -> Launch:
    """Return the Launch of a shell command in the current folder. Raises CommandError if it is empty."""
    if not isinstance(line, str) or not line.strip():
        raise CommandError(f"{flag} needs a shell command.", f"For example: {flag} 'sh script.sh'")
    return prepare(shell_command(line), None, env)


def read_programs(
    variables: Mapping[str, Any], folder: Path, env: Mapping[str, str] | None, user: str
) -> list[Service]:
    """Return the services in the PROGRAMS of a scenario in `folder`. `env` and `user` are their defaults.

    Raises CommandError if one is invalid.
    """
    programs = variables.get("PROGRAMS", {})
    if not isinstance(programs, Mapping) or len(programs) > MAX_PROGRAMS:
        raise CommandError(f"PROGRAMS must be a dict of up to {MAX_PROGRAMS} programs by name.", _EXAMPLE)
    services = []
    for name, entry in programs.items():
        check_name(name)
        try:
            services.append(_read_program(name, entry, folder, env or {}, user))
        except CommandError as e:
            raise CommandError(f"{name} in PROGRAMS is invalid. {e.what}", e.hint) from None
    return services


def _read_program(name: str, entry: Any, folder: Path, env: Mapping[str, str], user: str) -> Service:
    """Return one entry of PROGRAMS. Its paths are relative to `folder`, or else to the current folder."""
    if not isinstance(entry, Mapping) or "command" not in entry:
        raise CommandError("It must be a dict with a command.", _EXAMPLE)
    if unknown := [str(key) for key in entry if key not in _KEYS]:
        hint = did_you_mean(unknown[0], _KEYS) or available_hint(_KEYS)
        raise CommandError(f"There is no setting called {unknown[0][:60]!r}.", hint)
    argv, cwd = split_command(entry["command"]), entry.get("cwd")
    own = merge_variables(entry.get("env"), entry.get("secrets"))
    if not isinstance(cwd, str | os.PathLike | None) or not isinstance(entry.get("user", user), str):
        raise CommandError("Its cwd and user must be text.", 'For example: "cwd": "services/orders"')
    is_beside = any(
        os.path.exists(folder / path) for path in (argv if cwd is None else [cwd]) if not os.path.isabs(path)
    )
    launch = prepare(argv, (folder if is_beside else Path()) / os.path.expanduser(cwd or ""), {**env, **own})
    copies = read_count("Its copies", entry.get("copies", 1), MAX_COPIES)
    return Service(name, launch, copies, entry.get("user", user), isolated=cwd is None)
