"""Completion of `natslab nats ...` in a shell: verbs, flags, and names on the server that it is for."""

from __future__ import annotations

import contextlib
import glob
import shlex
from pathlib import Path
from typing import Any

import click
from click.shell_completion import CompletionItem

from natslab.cli.nats_command import settings
from natslab.commands import parse
from natslab.commands.common.flags import ENVIRONMENT
from natslab.commands.common.registry import NATS
from natslab.errors import NatslabError
from natslab.magics.editor.complete import complete

_BREAKS = (":", "=", "@")  # where bash begins a new word
_PATIENCE = "--timeout=500ms"  # unless NATS_TIMEOUT or the command has another


def candidates(words: list[str], typed: str, *, splits_at_equals: bool = False) -> list[CompletionItem[str]]:
    """Return the unquoted candidates for the incomplete word `typed`, which follows `words`.

    `splits_at_equals`: the shell completes a file name after `--flag=` by itself.
    """
    if typed in _BREAKS:  # bash puts what is found behind it
        words, typed = [*words, typed], ""
    whole = joined([*words, typed])
    said, last = whole[:-1], whole[-1]
    found, alone = complete("nats", shlex.join([*said, ""])[:-2] + last, Elsewhere(said))
    if not found and not alone:
        return [CompletionItem(typed, type="file")] if splits_at_equals else _files(typed)
    begun = len(last) - len(typed)  # what the shell takes for words of their own
    return [
        CompletionItem(word[begun:], help=description)
        for word, description in found
        # Shells print candidates, and a name that begins with a dash would be read as a flag.
        if word.isprintable() and word.startswith("-") == last.startswith("-")
    ]


def _files(typed: str) -> list[CompletionItem[str]]:
    """A shell finds files by itself, but not behind `--flag=` in the same word."""
    flag, equals, begun = typed.partition("=")
    if not (equals and flag.startswith("--")):
        return [CompletionItem(typed, type="file")]
    paths = sorted(filter(str.isprintable, glob.glob(glob.escape(begun) + "*")))
    return [CompletionItem(f"{flag}={path}{'/' * Path(path).is_dir()}") for path in paths]


def joined(words: list[str]) -> list[str]:
    """The words as they were typed: bash takes nats://127.0.0.1:4222 for five."""
    whole: list[str] = []
    glued = False
    for word in words:
        if whole and (glued or word in _BREAKS):
            whole[-1] += word
        else:
            whole.append(word)
        glued = word in _BREAKS
    return whole


def _login(words: list[str]) -> list[str]:
    """The flags among them that say where the line goes, and as whom."""
    flags = {
        name: param
        for param in NATS.params
        for name in param.opts
        if isinstance(param, click.Option) and {*ENVIRONMENT, "--context"} & {*param.opts}
    }
    found = []
    for number, word in enumerate(words):
        if word.partition("=")[0] in flags:
            found += words[number : number + (1 if "=" in word else 2)]
    return found


class Elsewhere:
    """What is kept on the server that a line names, or the environment, or the selected context."""

    def __init__(self, words: list[str]) -> None:
        self._login = [*settings(words), *_login(words)]

    def streams(self) -> list[str]:
        """All streams."""
        return self._names("stream", "ls", "--all")

    def consumers(self, stream: str) -> list[str]:
        """Those of a stream."""
        return self._names("consumer", "ls", "--", stream)

    def _names(self, *line: str) -> list[str]:
        result: Any = None
        with contextlib.suppress(NatslabError):
            result = parse(shlex.join([_PATIENCE, *self._login, *line]), python=False).run()
        return [] if result is None else [str(name) for name in result.cli_json()]
