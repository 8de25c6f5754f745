"""docs/commands.md, made from the declarations of the verbs: `make docs` writes it, a test holds it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import click

from natslab._util.files import write_atomic
from natslab.commands.catalogue import INDEX_FILE, build_index, load
from natslab.commands.common.registry import (
    LEFT_OUT,
    NATS,
    NATSLAB,
    Group,
    Verb,
    flags_of,
)

HEAD = """\
# Commands

`%nats` takes the lines of the [nats command line](https://github.com/nats-io/natscli), with its verbs,
aliases and flags, and runs them on the lab of the notebook. `%js` is short for `%nats` before `stream`,
`consumer`, `kv`, `object` and `counter`. `%natslab` is the lab itself. In a terminal `natslab nats` takes
the lines of `%nats`.

[In a notebook](notebook.md) shows how they are used. This is all that there is, as `--help` says it; the
page is made by `make docs`.
"""

COMMON = """\
## Flags of all verbs

Every verb has `-h`, `--help` for its help, and `-q`, `--quiet` to show nothing. Those of `%nats` and `%js`
also have `--json`, which shows the facts as JSON, and these, before or after the verb:
"""

MISSING = """\
## Left out

Every other command of the nats command line is here, with all its flags.
"""

#: Said once for all verbs.
_SAID = {"-h, --help", "-q, --quiet", "--json"}


def page() -> str:
    """The whole page."""
    load()
    return "\n".join(_lines()).replace("\n\n\n", "\n\n") + "\n"


def _lines() -> Iterator[str]:
    yield HEAD
    for tree in (NATS, NATSLAB):
        yield from _index(tree)
    yield COMMON
    ctx = click.Context(NATS)
    yield from _flags(ctx, NATS.params)
    for tree in (NATS, NATSLAB):
        yield f"\n## {tree.name}\n\n{tree.help}"
        yield from _group(tree, click.Context(tree, info_name=tree.name))
    yield f"\n{MISSING}"
    yield "| command | instead |\n|---|---|"
    for group, left_out in LEFT_OUT.items():
        path = "" if group == NATS.name else f"{group} "
        for names, instead in left_out.items():
            yield f"| {', '.join(f'`{path}{name}`' for name in names)} | {instead} |"


def _index(tree: Group) -> Iterator[str]:
    """A line of links for the tree's own verbs, and one for each of its groups."""
    rows: dict[str, list[str]] = {}
    for path, _ in sorted(tree.walk()):
        place = " ".join((tree.name or "", *path[:-1]))
        rows.setdefault(place, []).append(f"[{path[-1]}](#{'-'.join((tree.name or '', *path))})")
    for place, links in sorted(rows.items()):
        yield f"- **{place}**: {' '.join(links)}"
    yield ""


def _group(group: Group, ctx: click.Context) -> Iterator[str]:
    verbs_first = sorted((isinstance(command, Group), name) for name, command in group.commands.items())
    for _, name in verbs_first:
        command = group.commands[name]
        inner = click.Context(command, parent=ctx, info_name=name, resilient_parsing=True)
        yield f"\n{'##' if isinstance(command, Group) else '###'} {inner.command_path}\n"
        if command.aliases:
            yield f"Also {', '.join(f'`{a}`' for a in command.aliases)}.\n"
        yield command.help or ""
        if isinstance(command, Group):
            yield from _group(command, inner)
        else:
            yield from _verb(command, inner)


def _verb(verb: Verb, ctx: click.Context) -> Iterator[str]:
    usage = " ".join([f"%{ctx.command_path}", *verb.collect_usage_pieces(ctx)[1:]])
    body = f", or `%%{ctx.command_path}` with a cell body" if verb.takes_body else ""
    yield f"\n`{usage}`{body}\n\n```\n{verb.example}\n```\n"
    yield from _flags(ctx, [p for p in verb.params if p.name not in verb.listed_elsewhere])


def _flags(ctx: click.Context, params: list[click.Parameter]) -> Iterator[str]:
    rows, later = flags_of(ctx, params)
    rows = [(names, text) for names, text in rows if names not in _SAID]
    if rows:
        yield "| flag | |\n|---|---|"
    for row in rows:
        names, text = (part.replace("|", "\\|") for part in row)
        yield f"| `{names}` | {text} |"
    if later:
        yield f"\nNot possible here yet: {', '.join(f'`{name}`' for name in later)}"


if __name__ == "__main__":
    write_atomic(INDEX_FILE, build_index())
    write_atomic(Path("docs/commands.md"), page())
