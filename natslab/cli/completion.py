"""Shell completion of `natslab nats ...`: commands, flags, and names from the server that it addresses."""

from __future__ import annotations

import contextlib
import glob
import shlex
from pathlib import Path
from typing import Any

import click
from click.shell_completion import CompletionItem

from natslab.cli.nats_command import default_flags
from natslab.commands import parse
from natslab.commands.common.flags import ENVIRONMENT
from natslab.commands.common.registry import NATS
from natslab.commands.completion import complete
from natslab.errors import NatslabError

_WORD_BREAKS = (":", "=", "@")  # where bash begins a new word
_TIMEOUT_FLAG = "--timeout=500ms"  # unless NATS_TIMEOUT or the command has another


def candidates(
    words: list[str], typed: str, *, splits_at_equals: bool = False, magic: str = "nats"
) -> list[CompletionItem[str]]:
    """Return the unquoted candidates for the incomplete word `typed`, which follows `words`.

    `splits_at_equals`: the shell completes a file name after `--flag=` by itself. Stream and consumer names
    are requested from the server. If nothing matches and a file could follow, it offers file names.
    `magic` is "natslab" if `words` begin with an added command.
    """
    if typed in _WORD_BREAKS:  # bash inserts the candidate after it
        words, typed = [*words, typed], ""
    rejoined = rejoin_words([*words, typed])
    previous, last = rejoined[:-1], rejoined[-1]
    matches, exclusive = complete(magic, shlex.join([*previous, ""])[:-2] + last, ServerNames(previous))
    if not matches and not exclusive:
        return [CompletionItem(typed, type="file")] if splits_at_equals else _file_candidates(typed)
    offset = len(last) - len(typed)  # the prefix that the shell treats as separate words
    return [
        CompletionItem(word[offset:], help=description)
        for word, description in matches
        # Shells print candidates, and a name that begins with a dash would be read as a flag.
        if word.isprintable() and word.startswith("-") == last.startswith("-")
    ]


def _file_candidates(typed: str) -> list[CompletionItem[str]]:
    """Return `--flag=PATH` items for `--flag=PREFIX`; else one item that makes the shell complete files."""
    flag, equals, prefix = typed.partition("=")
    if not (equals and flag.startswith("--")):
        return [CompletionItem(typed, type="file")]
    paths = sorted(filter(str.isprintable, glob.glob(glob.escape(prefix) + "*")))
    return [CompletionItem(f"{flag}={path}{'/' * Path(path).is_dir()}") for path in paths]


def rejoin_words(words: list[str]) -> list[str]:
    """Return the words as typed, undoing bash's splits at ":", "=" and "@", as in nats://127.0.0.1:4222."""
    rejoined: list[str] = []
    glued = False
    for word in words:
        if rejoined and (glued or word in _WORD_BREAKS):
            rejoined[-1] += word
        else:
            rejoined.append(word)
        glued = word in _WORD_BREAKS
    return rejoined


def _connection_flags(words: list[str]) -> list[str]:
    """Return the flags in `words`, with their values, that select the server and the credentials."""
    flags = {
        name: param
        for param in NATS.params
        for name in param.opts
        if isinstance(param, click.Option) and {*ENVIRONMENT, "--context"} & {*param.opts}
    }
    selected = []
    for number, word in enumerate(words):
        if word.partition("=")[0] in flags:
            selected += words[number : number + (1 if "=" in word else 2)]
    return selected


class ServerNames:
    """Looks up JetStream names on the server that a command, the environment or the context selects."""

    def __init__(self, words: list[str]) -> None:
        self._flags = [*default_flags(words), *_connection_flags(words)]

    def streams(self) -> list[str]:
        """Request and return the names of all streams; [] on an error."""
        return self._list("stream", "ls", "--all")

    def consumers(self, stream: str) -> list[str]:
        """Request and return the names of a stream's consumers; [] on an error."""
        return self._list("consumer", "ls", "--", stream)

    def _list(self, *args: str) -> list[str]:
        """Run a listing command with a short timeout and return its names; [] on a NatslabError."""
        result: Any = None
        with contextlib.suppress(NatslabError):
            result = parse(shlex.join([_TIMEOUT_FLAG, *self._flags, *args]), python=False).run()
        return [] if result is None else [str(name) for name in result.cli_json()]
