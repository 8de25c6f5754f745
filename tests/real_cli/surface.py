"""Reads the real CLI's commands and flags.

For a new release: `nats --fisk-introspect | python -m tests.real_cli.surface > tests/data/commands.json`
"""

import json
import sys


def _default(parameter):
    values = parameter.get("default")
    return {"default": values if parameter.get("cumulative") else values[0]} if values and values[0] else {}


def _marks(parameter, *names):
    return {name: True for name in names if parameter.get(name)}


def _describe_flag(flag):
    return {
        "name": flag["name"],
        **({"short": chr(flag["short"])} if flag.get("short") else {}),
        "boolean": flag["boolean"],
        **_marks(flag, "cumulative", "negatable", "required", "hidden"),
        **({"env": flag["envar"]} if flag.get("envar") else {}),
        **_default(flag),
        **({"enum": flag["completions"]} if flag.get("completions") else {}),
    }


def _describe_commands(parent, prefix=""):
    for command in parent.get("commands", ()):
        description = {
            "aliases": command.get("aliases", []),
            "tags": command.get("tags", []),
            **({"group": True} if command.get("commands") else {}),
            **_marks(command, "hidden"),
            "args": [
                {"name": arg["name"], "required": False}
                | _marks(arg, "required", "cumulative")
                | _default(arg)
                for arg in command.get("args", ())
            ],
            "flags": [_describe_flag(flag) for flag in command.get("flags", ())],
        }
        yield prefix + command["name"], description
        yield from _describe_commands(command, f"{prefix}{command['name']} ")


def describe(model):
    """Return the interface, without help texts, from the output of `nats --fisk-introspect`."""
    return {
        "cli": "nats",
        "version": model["version"].removeprefix("v"),
        "global_flags": [_describe_flag(flag) for flag in model["flags"]],
        "commands": dict(_describe_commands(model)),
    }


def _format(surface):
    """Return the interface as JSON with one line for each flag, so that a diff is readable."""

    def rows(flags, indent):
        return "[" + ",".join(f"\n{indent}{json.dumps(flag)}" for flag in flags) + "]"

    commands = []
    for path, command in surface["commands"].items():
        args, flags = json.dumps(command.pop("args")), rows(command.pop("flags"), "    ")
        commands.append(
            f'\n  "{path}": {json.dumps(command)[:-1]},\n   "args": {args},\n   "flags": {flags}}}'
        )
    return (
        f'{{\n "cli": "nats",\n "version": "{surface["version"]}",\n'
        f' "global_flags": {rows(surface["global_flags"], "  ")},\n'
        f' "commands": {{{",".join(commands)}\n }}\n}}'
    )


if __name__ == "__main__":
    print(_format(describe(json.load(sys.stdin))))
