"""The overview in words, without the figures that change from round to round."""

from __future__ import annotations

from natslab._util.text import in_words
from natslab.drawing.text import fitting, plain, short_name
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import Table, unheard
from natslab.views.overview.state import LISTED, ROWS, State

COLUMNS = ["Name", "What", "Finding", "Look closer"]


def headline(overview: Overview) -> str:
    """The verdict in a sentence or two."""
    troubles, away = overview.troubles, sum(not node.up for node in overview.servers)
    servers = ""
    if away:
        servers = "One server does not answer. " if away == 1 else "Several servers do not answer. "
    elif overview.all_servers:
        servers = "The server is up. " if len(overview.servers) == 1 else "All servers are up. "
    if not troubles:
        sure = "It may be a restart." if away else "Nothing needs you."
        return servers + (sure if overview.complete else "There is no verdict: reports are missing.")
    first, count = short_name(troubles[0].name, 24), in_words(len(troubles))
    things = f"{'Many' if count.isdigit() else count.capitalize()} things need you, and {first} comes first."
    things = things if len(troubles) > 1 else f"One thing needs you: {first}."
    return fitting(servers + things, things)


def coverage(checked: list[str], unchecked: list[str]) -> list[str]:
    """Return a sentence on what was checked and one on what was not, leaving out an empty one."""
    parts = (("Checked", checked), ("Not checked", unchecked))
    return [f"{title}: {'; '.join(phrases)}." for title, phrases in parts if phrases]


def describe(state: State) -> tuple[str, str]:
    """The sentence and the note."""
    if state.overview is None or not state.overview.servers:
        return unheard(state) or "There is no verdict: no server has reported.", ""
    return headline(state.overview), "Only the findings that you asked for are shown." if state.of else ""


def row(found: Finding) -> list[str]:
    """A finding under COLUMNS."""
    sentence = f"Note: {found.sentence}" if found.level == "note" else found.sentence
    return [plain(text) for text in (found.name, found.kind, sentence, found.line)]


def table(state: State) -> Table:
    """A row for each finding."""
    found = state.findings[:LISTED]
    keys = [f"finding/{i + 1}" if i < ROWS else "more" for i in range(len(found))]
    return Table(COLUMNS, [row(one) for one in found], keys)
