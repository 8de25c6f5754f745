"""Find the variables that a page's shell blocks set for its program, without running those blocks."""

from __future__ import annotations

import re
from dataclasses import replace

from natslab.tools.snippets.pasting.code import Variable
from natslab.tools.snippets.pasting.effects import LOADER_VARIABLE
from natslab.tools.snippets.pasting.shell_commands import HOLE, SimpleCommand, list_commands

_CONNECTION = re.compile(r"NATS_(?:URL|USER|PASSWORD|TOKEN|CREDS|NKEY|JWT|SEED|CONTEXT|CA|CERT|KEY)=")
_RUNTIME = re.compile(r"(?:PATH|HOME|CLASSPATH|(?:XDG|NODE|_?JAVA|JDK|DOTNET|CORECLR)_\w*)=")


def split_variables(lines: list[str], start: int) -> tuple[list[Variable], list[SimpleCommand]]:
    """Return the variables of a shell block that begins at the index `start`, and its other commands.

    Those are the ones that an unindented line only exports, or all of a block such as a .env file.
    """
    commands, variables, others = list_commands(lines), list[Variable](), list[SimpleCommand]()
    assignments = [word for command in commands for word in command.assignments]
    is_list = all(command.words[:1] in ([], ["export"]) for command in commands) and all(
        word.partition("=")[0].isupper() for word in assignments
    )
    for command in commands:
        line, words = lines[command.index], command.words[1:] or command.assignments
        is_export = line.startswith("export ") and list_commands([line])[:1] == [replace(command, index=0)]
        if (is_list or is_export) and words and all(re.match(r"[A-Za-z_]\w*=", word) for word in words):
            variables += [_read_assignment(word, start + command.index) for word in words]
        else:
            others.append(command)
    return variables, others


def _read_assignment(word: str, index: int) -> Variable:
    name, _, value = word.partition("=")
    if _CONNECTION.match(word):
        return Variable(index, name, obstacle="the lab has its own address and login")
    if _RUNTIME.match(word) or LOADER_VARIABLE.match(word):
        return Variable(index, name, obstacle="that could change which code runs")
    if HOLE in value or value.startswith(("~", "(")):
        return Variable(index, name, obstacle="only a shell could compute that")
    return Variable(index, name, value)


def merge_variables(variables: list[Variable]) -> list[Variable]:
    """Return each name once. Different values are often alternatives, so none of them is chosen."""
    merged: dict[str, Variable] = {}
    for variable in variables:
        first = merged.setdefault(variable.name, variable)
        if not first.obstacle and (variable.obstacle or variable.value != first.value):
            merged[first.name] = Variable(first.index, first.name, obstacle="the page has several values")
    return [*merged.values()]
