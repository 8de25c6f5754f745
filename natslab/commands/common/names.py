"""Names in JetStream: which can be used, and which one is meant when a line does not say."""

from __future__ import annotations

import re

import click

from natslab._util.text import available
from natslab.clients.jsapi import Api
from natslab.errors import CommandError

_WRONG = re.compile(r"[.*>/\\\s\x00-\x1f\x7f-\x9f\ud800-\udfff]")
_LONGEST = 255


def check_name(name: str, what: str) -> str:
    """The name of a stream, consumer or bucket (`what`), when the server can use it.

    The server allows no space, dot, wildcard or slash, and at most 255 bytes. Control characters and the
    spaces outside ASCII are refused too. Raises CommandError.
    """
    if not name:
        raise CommandError(f"The name of the {what} is empty.", "Give it one, for example ORDERS")
    found = _WRONG.search(name)
    if found is not None:
        better = re.sub(r"-{2,}", "-", _WRONG.sub("-", name)).strip("-")[:60]
        sign = {" ": "a blank", ".": "a dot", "\t": "a tab"}.get(found[0], repr(found[0]))
        raise CommandError(
            f"{name[:60]!r} cannot be the name of a {what}: it holds {sign}.",
            f"Use letters, digits, - and _{': ' + better if better else ''}",
        )
    if (length := len(name.encode())) > _LONGEST:
        unit = "letters" if name.isascii() else "bytes"
        raise CommandError(f"The name of the {what} has {length} {unit}.", f"Use at most {_LONGEST}.")
    return name


def is_internal(stream: str) -> bool:
    """Whether the stream holds a bucket or belongs to the server; `ls` shows those with --all only."""
    return stream.startswith(("KV_", "OBJ_", "$"))


def among_all() -> list[click.Parameter]:
    """--all, for every verb of a group: `context.all` goes to `pick_stream`."""
    return [click.Option(["--all/--no-all", "-a"], default=False, help="also the streams of buckets")]


def unshown(n: int) -> str:
    """The note of a list that leaves out the streams behind buckets."""
    return f"{n} {'stream' if n == 1 else 'streams'} of buckets not shown; --all shows all."


async def pick_stream(api: Api, name: str | None, all: bool = False) -> str:
    """The stream that is meant: the one named, or the only one there is. Raises CommandError.

    `all`: those of buckets count too.
    """
    if name is not None:
        return check_name(name, "stream")
    names = await api.pages("STREAM.NAMES", "streams")
    ours = sorted(n for n in names if all or not is_internal(n)) or sorted(names)
    if len(ours) == 1:
        return str(ours[0])
    if not ours:
        raise CommandError("There is no stream yet.", "Make one: %js stream add ORDERS --subjects 'orders.>'")
    raise CommandError("Which stream?", available(ours))
