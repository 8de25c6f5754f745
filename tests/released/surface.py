"""The public API that users' notebooks and programs may rely on, as rows of a name and its members.

`python -m tests.released.surface` prints the current one. `tests/data/released/surface.tsv` is that of the
first release.
"""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import pkgutil
import re
from collections.abc import Iterator
from typing import Any, get_args

import click
import msgspec

import natslab
from natslab import commands
from natslab.cli import main
from natslab.clients.client import Client
from natslab.commands.catalogue import load_all
from natslab.commands.common.registry import JS, NATS, NATSLAB, Group, Verb
from natslab.commands.common.results import Result
from natslab.errors import NatslabError
from natslab.playback import recording, view
from natslab.runtime.lab import LabServer
from natslab.tape import cursor, event, tape
from natslab.views import _contract as views

_SET = re.compile(r"self\.([a-z]\w*)\s*(?::[^=\n]+)?=(?!=)")
OBJECTS = [
    natslab.Lab, LabServer, view.View, view.Picture, view.Graph, recording.Recording, recording.Block,
    tape.Tape, cursor.Cursor, Client, views.Table, commands.Command,
]  # fmt: skip


def rows() -> dict[str, set[str]]:
    """Return the members of each module, class, event, command, view state, result and error, by name."""
    load_all()
    out = {"natslab": set(natslab.__all__), "natslab.commands": {"parse", "Command"}}
    out |= {f"class {one.__name__}": set(members(one)) for one in OBJECTS}
    out |= {f"event {one.__struct_config__.tag}": set(one.__struct_fields__) for one in get_args(event.Event)}
    for root in (NATS, NATSLAB):
        for path, verb in _verbs(root, (f"%{root.name}",)):
            out[" ".join(path)] = set(_words(verb))
    out["%js"] = set(JS.commands)
    for name, command in main.commands.items():
        out[f"natslab {name}"] = {o for p in command.params for o in _names(p)}
    for name in views.list_views():
        out |= {f"view {name}.{one.__name__}": set(members(one)) for one in _structs(views.load_view(name))}
    for one in (Result, *_below(Result)):
        out.setdefault(f"result {one.__name__}", set()).update(members(one))
    for one in (NatslabError, *_below(NatslabError)):
        out[f"error {one.__name__}"] = {base.__name__ for base in one.__mro__}
    return out


def members(one: type) -> Iterator[str]:
    """Yield the public attributes and methods that natslab defines for a class, and their parameters."""
    for klass in one.__mro__:
        if klass.__module__.partition(".")[0] != "natslab":
            continue
        yield from (*getattr(klass, "__struct_fields__", ()), *getattr(klass, "__dataclass_fields__", ()))
        if "__init__" in vars(klass) and not dataclasses.is_dataclass(klass):
            yield from re.findall(
                r"self\.([a-z]\w*)\s*(?::[^=\n]+)?=(?!=)", inspect.getsource(klass.__init__)
            )
        for name, value in vars(klass).items():
            if name.startswith("_"):
                continue
            yield name
            function = getattr(value, "__func__", value)
            if inspect.isfunction(function):
                yield from (f"{name}({arg})" for arg in arguments(inspect.signature(function)))


def arguments(signature: inspect.Signature) -> Iterator[str]:
    """Yield each parameter's name, followed by @POSITION unless it is keyword-only."""
    for place, one in enumerate(signature.parameters.values()):
        if one.name not in ("self", "cls"):
            yield one.name if one.kind is one.KEYWORD_ONLY else f"{one.name}@{place}"


def _verbs(group: Group, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Group | Verb]]:
    for name, one in group.commands.items():
        yield (*path, name), one
        if isinstance(one, Group):
            yield from _verbs(one, (*path, name))


def _words(verb: Group | Verb) -> Iterator[str]:
    yield from (f"alias {name}" for name in verb.aliases)
    if isinstance(verb, Verb):
        for param in verb.params:
            if param.name not in verb.common and param.name != "help":
                yield from _names(param)


def _names(param: click.Parameter) -> list[str]:
    if isinstance(param, click.Argument):
        return [f"<{param.name}>"]
    return [name for name in (*param.opts, *param.secondary_opts) if name not in ("--help", "-h")]


def _structs(module: Any) -> Iterator[type]:
    inner = [f"{module.__name__}.{m.name}" for m in pkgutil.iter_modules(getattr(module, "__path__", []))]
    for one in (module, *map(importlib.import_module, inner)):
        own = [v for v in vars(one).values() if getattr(v, "__module__", "").startswith(module.__name__)]
        own += [getattr(one, name) for name in getattr(one, "__all__", ())]
        yield from (v for v in own if isinstance(v, type) and issubclass(v, msgspec.Struct))


def _below(klass: type) -> Iterator[type]:
    for one in klass.__subclasses__():
        if one.__module__.startswith("natslab"):
            yield one
        yield from _below(one)


if __name__ == "__main__":
    for name, has in sorted(rows().items()):
        print(name, *sorted(has), sep="\t")
