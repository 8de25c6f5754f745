"""`nats errors`: look up JetStream error codes."""

from __future__ import annotations

import difflib
import re

import click

from natslab.commands.common.context import Context
from natslab.commands.common.flags import compile_regex, switch
from natslab.commands.common.registry import NATS
from natslab.commands.jetstream.info import Info, Listing, Pairs
from natslab.errors import CommandError
from natslab.explain.catalogue import Entry, find_code, list_codes

ERRORS = NATS.group("errors", "err", "error", help="Look up JetStream error codes.")


class Meaning(Info):
    """The explanation of one error code: `.code`, its meaning in `.means`, and the remedy in `.do`."""

    @property
    def title(self) -> str:
        """The heading "NATS Error Code N"."""
        return f"NATS Error Code {self.facts['code']}"

    def sections(self) -> dict[str, Pairs]:
        """Return one untitled section with the code's meaning and what to do about it."""
        return {"": [("Meaning", self.facts["means"]), ("What to do", self.facts["do"])]}


@ERRORS.verb("ls", "list", example="%nats errors ls consumer", records="")
@click.argument("match", required=False)
@click.argument("sort", required=False, default="code", type=click.Choice(["code", "means"]))
@switch("--reverse", "-R", help="reverse the sort order")
def ls(context: Context, match: str | None, sort: str, reverse: bool) -> Listing:
    """List the known error codes, or those that match a regular expression."""
    pattern = compile_regex(match or "", "The pattern", ignore_case=True)
    entries = [(entry.code, entry.means, entry.do) for entry in filter(None, map(find_code, list_codes()))]
    entries = [row for row in entries if pattern.search(" ".join(map(str, row)))]
    entries.sort(key=lambda row: row[sort == "means"], reverse=reverse)
    return Listing(
        "",
        ["NATS Code", "Meaning"],
        [[str(code), means] for code, means, _ in entries],
        [{"code": code, "means": means, "do": do} for code, means, do in entries],
        empty=f"No code matches {match}" if match else "",
    )


@ERRORS.verb("lookup", "find", "get", "l", "view", "show", example="%nats errors lookup 10071", records="")
@click.argument("code")
def lookup(context: Context, code: str) -> Meaning:
    """Explain an error code and what to do about it."""
    entry = look_up_code(code)
    return Meaning({"code": entry.code, "means": entry.means, "do": entry.do})


def look_up_code(code: str) -> Entry:
    """Return the entry of an error code. Raises CommandError, with similar codes, if it is unknown."""
    entry = find_code(int(code)) if re.fullmatch(r"\d{1,6}", code, re.ASCII) else None
    if entry is None:
        similar = difflib.get_close_matches(code, map(str, list_codes()), 3, 0.7)
        hint = (
            f"Similar codes: {', '.join(similar)}"
            if similar
            else "To list the known codes, run: %nats errors ls"
        )
        raise CommandError(f"natslab has no explanation for the error code {code[:20]!r}.", hint)
    return entry
