"""Load only the module that declares a command, so that a terminal command starts quickly."""

from __future__ import annotations

import importlib
import json
import threading

from natslab.commands.common.command_index import list_declaring_modules
from natslab.commands.common.registry import JETSTREAM_GROUPS, JS, NATS, NATSLAB, Group, Verb

#: The commands that help lists first, by group. All others follow them.
_LISTED_FIRST = {
    NATS: (
        "publish", "subscribe", "request", "reply", "trace", "rtt", "events", "server", "account",
        *JETSTREAM_GROUPS,
    ),
    NATSLAB: (
        "up", "super", "leaf", "status", "add", "remove", "down", "kill", "term", "freeze", "thaw", "restart",
        "cut", "hold", "delay", "heal", "attach", "detach", "use",
    ),
    JS: (*JETSTREAM_GROUPS, "apply"),
}  # fmt: skip

#: The packages whose modules declare the built-in commands.
_PACKAGES = ("natslab.commands", "natslab.course.commands")
_load_lock = threading.RLock()
_loaded_groups: set[Group] = set()


def load_all() -> None:
    """Import every command module, so that the `nats`, `natslab` and `js` groups are complete."""
    for tree in (NATS, NATSLAB, JS):
        for _ in tree.walk():
            pass


def load_command(group: Group, name: str) -> None:
    """Import the module that declares the command `name`, which adds it to `group`.

    With an empty name, load all commands of the group and put them in help order. Unknown names are ignored.
    For the `js` group, always load all. Does nothing if the group is fully loaded or `name` is a flag.
    """
    with _load_lock:  # another thread may be loading the same group
        if group in _loaded_groups or name.startswith("-"):
            return
        if group is JS:
            JS.commands = {
                name: command for name in _LISTED_FIRST[JS] if (command := NATS.find(name)) is not None
            }
        else:
            for module in list_declaring_modules(group.path, name):
                importlib.import_module(module)
                if name and group.find_loaded(name) is not None:
                    return
        if group is JS or not name:
            _sort_commands(group)
            _loaded_groups.add(group)


def build_index() -> str:
    """Import every command module, and return the text that `index.json` should have."""
    import pkgutil

    for package in map(importlib.import_module, _PACKAGES):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            importlib.import_module(module.name)
    index: dict[str, dict[str, str]] = {}
    groups = [NATS, NATSLAB]
    for group in groups:  # grows while it is read
        modules = index[group.path] = {}
        for name, command in sorted(group.commands.items()):
            if isinstance(command, Group):
                groups.append(command)
            key = command.module.removeprefix("natslab.")
            modules[key] = " ".join([*modules.get(key, "").split(), name, *command.aliases])
    return json.dumps(index, indent=1, sort_keys=True) + "\n"


def _sort_commands(group: Group) -> None:
    """Sort `group.commands` in place into help order, which does not depend on the order of imports.

    Those in _LISTED_FIRST lead, then commands by module (the group's own module first), then subgroups.
    """
    files = {name: command.module for name, command in group.commands.items() if isinstance(command, Verb)}

    def sort_key(name: str) -> tuple[bool, bool, str]:
        """Return the key (is a subgroup, is declared outside the group's module, module or subgroup name)."""
        return name not in files, files.get(name) != group.module, files.get(name, name)

    first = _LISTED_FIRST.get(group, ())
    names = (*first, *sorted((n for n in group.commands if n not in first), key=sort_key))
    group.commands = {name: group.commands[name] for name in names}
