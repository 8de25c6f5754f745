"""Finds the file that declares a verb, so that a line loads only what it needs.

Nothing is listed anywhere: `@STREAM.verb("info", ...)` in any file of this folder is found by its text.
"""

from __future__ import annotations

import glob
import importlib
import os
import re
import threading
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from natslab.commands.cli.registry import JETSTREAM, JS, NATS, NATSLAB, Group, Verb

#: What help begins with; a verb that is not here comes after these.
_FIRST = {
    NATS: (
        "publish", "subscribe", "request", "reply", "trace", "rtt", "events", "server", "account", *JETSTREAM,
    ),
    NATSLAB: (
        "up", "super", "leaf", "status", "add", "remove", "down", "kill", "term", "freeze", "thaw", "restart",
        "cut", "hold", "delay", "heal", "attach", "detach", "use",
    ),
    JS: tuple(JETSTREAM),
}  # fmt: skip

_FOLDER = Path(__file__).parent
_loading = threading.RLock()
_filled: set[Group] = set()


def load() -> None:
    """Fill the trees, once."""
    for tree in (NATS, NATSLAB, JS):
        for _ in tree.walk():
            pass


def seek(group: Group, name: str) -> None:
    """Load the files that declare this verb of the group; without a name those of all its verbs."""
    with _loading:  # one thread may be about it while another needs it
        if group in _filled or name.startswith("-"):
            return
        if group is JS:
            JS.commands = {name: same for name in JETSTREAM if (same := NATS.find(name)) is not None}
        else:
            for module in declaring(group, name):
                importlib.import_module(module)
                if name and group.loaded(name) is not None:
                    return
        if group is JS or not name:
            _order(group)
            _filled.add(group)


def declaring(group: Group, name: str = "") -> Iterator[str]:
    """The modules that say `@GROUP.verb(... "name"` or `VARIABLE = GROUP.group(... "name"`, or any name.

    A group inside another may also be called `OTHER_GROUP`, where there is one of its name elsewhere.
    """
    quoted, variable = f'"{name}"' if name else '"', (group.name or "").upper()
    if group.within:
        variable = f"(?:{group.within.upper()}_)?{variable}"
    declared = re.compile(
        rf'^(?:\w+ = |@){variable}\.(?:verb|group)\((?:\s*"[\w-]+",)*\s*{re.escape(quoted)}', re.MULTILINE
    )
    for path in sorted(glob.glob("*/*.py", root_dir=_FOLDER)):
        source = _text(path)
        if quoted in source and declared.search(source):
            folder, _, file = path.rpartition(os.sep)
            # A package under its own name: under that of its file it would be made a second time.
            yield f"natslab.commands.{folder}.{file.removesuffix('.py')}".removesuffix(".__init__")


@cache
def _text(path: str) -> str:
    return Path(_FOLDER, path).read_text(encoding="utf-8")


def _order(group: Group) -> None:
    """The same order whatever was loaded first: verbs by file, that of the group before others; groups."""
    files = {name: verb.run.__module__ for name, verb in group.commands.items() if isinstance(verb, Verb)}

    def place(name: str) -> tuple[bool, bool, str]:
        return name not in files, files.get(name) != group.file, files.get(name, name)

    first = _FIRST.get(group, ())
    names = (*first, *sorted((n for n in group.commands if n not in first), key=place))
    group.commands = {name: group.commands[name] for name in names}
