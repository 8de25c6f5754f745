"""Commands, flags, import paths, signatures and state fields of commit 5f1054a keep working."""

import dataclasses
import inspect
import json
import pkgutil
import subprocess
import sys
import typing
from pathlib import Path

import msgspec
import pytest

import natslab
from natslab.commands import parse
from tests.kit.streams import go

SAMPLES = Path(__file__).parents[1] / "data" / "released" / "5f1054a"
#: Each command and alias with its flags; X stands for a value. The global flags are listed under `%nats rtt`.
COMMANDS = json.loads((SAMPLES / "surface-commands.json").read_text(encoding="utf-8"))
#: `names`: an import path or a member of an object, with its parameters. `states`: the fields of view.state.
PYTHON = json.loads((SAMPLES / "surface-python.json").read_text(encoding="utf-8"))


def accepts(command, *flags):
    """Whether the command parses. With --help nothing runs, but an unknown flag is still refused."""
    words = " ".join([command, "--help", *flags])
    if not command.startswith("%"):
        return subprocess.run([sys.executable, "-m", *words.split()], capture_output=True).returncode == 0
    try:
        parse(words.removeprefix("%"))
    except natslab.CommandError:
        return False
    return True


def parameters(function):
    """Describe each parameter as NAME, then @POSITION if it can be positional, then = if it is optional."""
    described = []
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            described.append("*" if parameter.kind is parameter.VAR_POSITIONAL else "**")
        else:
            place = "" if parameter.kind is parameter.KEYWORD_ONLY else f"@{position}"
            described.append(parameter.name + place + ("" if parameter.default is parameter.empty else "="))
    return described


def incompatible_parameters(function, released):
    """The released parameters that are gone or have moved, and new ones that are required."""
    current = parameters(function)
    lost = [name for name in released if name not in current and f"{name}=" not in current]
    return lost + [name for name in current if name not in released and not name.endswith(("=", "*"))]


def attribute_paths(annotation, prefix="", depth=3):
    """Dotted paths to the fields and properties of a value of this type, whatever its classes are called."""
    for argument in typing.get_args(annotation):
        yield from attribute_paths(argument, prefix, depth)
    if not depth or not isinstance(annotation, type):
        return
    if issubclass(annotation, msgspec.Struct) or dataclasses.is_dataclass(annotation):
        hints = typing.get_type_hints(annotation)
        for name in {*hints, *dir(annotation)}:
            if not name.startswith("_"):
                yield prefix + name
                if isinstance(member := getattr(annotation, name, None), property):
                    hints[name] = typing.get_type_hints(member.fget).get("return")
                yield from attribute_paths(hints.get(name), f"{prefix}{name}.", depth - 1)


@pytest.fixture
def documented_objects():
    """The objects that the documentation exposes to users."""
    go("natslab up --auth callout --tls --websocket --mqtt")
    with natslab.current() as lab:
        with natslab.attach("natslab") as attached:
            look = attached.look()
        go("natslab use lab")
        view = lab.view("routing")
        yield {
            "lab": lab, "server": lab.server("n1"), "view": view, "table": view.table(),
            "metrics": lab.metrics(), "permissions": lab.permissions, "certificates": lab.certificates,
            "callout": lab.callout, "websocket": lab.websocket, "mqtt": lab.mqtt,
            "recording": natslab.open(SAMPLES / "tape-jwt"), "attached": attached, "look": look,
            "command": parse("rtt"), "job": go("sub news"),
        }  # fmt: skip


def test_unknown_commands_and_flags_are_noticed():
    assert not accepts("%nats pub", "--never-was")
    assert not accepts("natslab run", "--never-was")
    assert not accepts("%nats stream never-was")


def test_released_commands_and_flags_are_accepted():
    refused = [
        f"{command} {flag}"
        for command, flags in COMMANDS.items()
        if not accepts(command, *flags)  # then each alone, because some flags exclude each other
        for flag in ["", *flags]
        if not accepts(command, flag)
    ]
    assert refused == []


def test_released_names_accept_their_arguments(documented_objects):
    incompatible = {}
    for path, released in PYTHON["names"].items():
        owner, _, member = path.partition(".")
        value = pkgutil.resolve_name(path) if ":" in path else getattr(documented_objects[owner], member)
        if released is not None and (names := incompatible_parameters(value, released)):
            incompatible[path] = names
    assert incompatible == {}


@pytest.mark.parametrize("tape_and_view", PYTHON["states"])
def test_view_state_keeps_its_fields(tape_and_view):
    tape, view = tape_and_view.split()
    state = natslab.open(SAMPLES / tape).view(view).state
    assert set(PYTHON["states"][tape_and_view].split()) - set(attribute_paths(type(state))) == set()
