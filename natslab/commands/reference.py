"""Generate docs/commands.md from the command declarations.

`make docs` writes the page, and a test checks that it is current.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import click

from natslab._util.files import write_atomic
from natslab.commands.catalogue import INDEX_FILE, build_index, load_all
from natslab.commands.common.registry import LEFT_OUT, NATS, NATSLAB, Group, Verb, flag_help_rows

INTRO = """\
# Commands

`%nats` takes the lines of the [nats command line](https://github.com/nats-io/natscli), with its verbs,
aliases and flags, and runs them on the lab of the notebook. `%js` is short for `%nats` before `stream`,
`consumer`, `kv`, `object` and `counter`. `%natslab` is the lab itself. In a terminal `natslab nats` takes
the lines of `%nats`.

[In a notebook](notebook.md) shows how they are used. This is all that there is, as `--help` says it; the
page is made by `make docs`.
"""

COMMON_FLAGS_INTRO = """\
## Flags of all verbs

Every verb has `-h`, `--help` for its help, and `-q`, `--quiet` to show nothing. Those of `%nats` and `%js`
also have `--json`, which shows the facts as JSON, and these, before or after the verb:
"""

LEFT_OUT_INTRO = """\
## Left out

Every other command of the nats command line is here, with all its flags.
"""

#: Flags that the page describes once, for all commands.
_GLOBAL_FLAGS = {"-h, --help", "-q, --quiet", "--json"}


def build_page() -> str:
    """Load all commands and return the Markdown text of docs/commands.md."""
    load_all()
    return "\n".join(_page_lines()).replace("\n\n\n", "\n\n") + "\n"


def _page_lines() -> Iterator[str]:
    """Yield the page's Markdown: introduction, index, common flags, commands, omitted commands."""
    yield INTRO
    for tree in (NATS, NATSLAB):
        yield from _index_lines(tree)
    yield COMMON_FLAGS_INTRO
    ctx = click.Context(NATS)
    yield from _flag_lines(ctx, NATS.params)
    for tree in (NATS, NATSLAB):
        yield f"\n## {tree.name}\n\n{tree.help}"
        yield from _group_lines(tree, click.Context(tree, info_name=tree.name))
    yield f"\n{LEFT_OUT_INTRO}"
    yield "| command | instead |\n|---|---|"
    for group, left_out in LEFT_OUT.items():
        path = "" if group == NATS.name else f"{group} "
        for names, instead in left_out.items():
            yield f"| {', '.join(f'`{path}{name}`' for name in names)} | {instead} |"


def _index_lines(tree: Group) -> Iterator[str]:
    """Yield one Markdown list item of links for the tree's own commands, and one for each subgroup.

    An empty line follows them.
    """
    rows: dict[str, list[str]] = {}
    for path, _ in sorted(tree.walk()):
        group_path = " ".join((tree.name or "", *path[:-1]))
        rows.setdefault(group_path, []).append(f"[{path[-1]}](#{'-'.join((tree.name or '', *path))})")
    for group_path, links in sorted(rows.items()):
        yield f"- **{group_path}**: {' '.join(links)}"
    yield ""


def _group_lines(group: Group, ctx: click.Context) -> Iterator[str]:
    """Yield a Markdown section for each command of the group, then recursively for each subgroup."""
    entries = sorted((isinstance(command, Group), name) for name, command in group.commands.items())
    for _, name in entries:
        command = group.commands[name]
        child_ctx = click.Context(command, parent=ctx, info_name=name, resilient_parsing=True)
        yield f"\n{'##' if isinstance(command, Group) else '###'} {child_ctx.command_path}\n"
        if command.aliases:
            yield f"Also {', '.join(f'`{a}`' for a in command.aliases)}.\n"
        yield command.help or ""
        if isinstance(command, Group):
            yield from _group_lines(command, child_ctx)
        else:
            yield from _command_lines(command, child_ctx)


def _command_lines(command: Verb, ctx: click.Context) -> Iterator[str]:
    """Yield the Markdown for a command's usage, its example and the table of its own flags."""
    usage = " ".join([f"%{ctx.command_path}", *command.collect_usage_pieces(ctx)[1:]])
    body = f", or `%%{ctx.command_path}` with a cell body" if command.takes_body else ""
    yield f"\n`{usage}`{body}\n\n```\n{command.example}\n```\n"
    yield from _flag_lines(ctx, [p for p in command.params if p.name not in command.root_flags])


def _flag_lines(ctx: click.Context, params: list[click.Parameter]) -> Iterator[str]:
    """Yield a Markdown table of the flags in `params`, then a line that lists the unsupported ones.

    The flags that every command has (--help, --quiet, --json) are skipped, and an empty part is omitted.
    """
    rows, unsupported = flag_help_rows(ctx, params)
    rows = [(names, text) for names, text in rows if names not in _GLOBAL_FLAGS]
    if rows:
        yield "| flag | |\n|---|---|"
    for row in rows:
        names, text = (part.replace("|", "\\|") for part in row)
        yield f"| `{names}` | {text} |"
    if unsupported:
        yield f"\nNot possible here yet: {', '.join(f'`{name}`' for name in unsupported)}"


if __name__ == "__main__":
    write_atomic(INDEX_FILE, build_index())
    write_atomic(Path("docs/commands.md"), build_page())
