"""The text of the events view: its headline, the note below it, and the table."""

from __future__ import annotations

from msgspec.structs import replace

from natslab._util.text import join_names
from natslab.drawing.text import NOTE, SENTENCE, sanitize_text, short_name
from natslab.views._contract import Table, describe_outage
from natslab.views._counts import Count
from natslab.views.events.state import KINDS, Entry, State
from natslab.views.events.text import format_detail, format_entry, format_sentence, importance_of

MAX_ROWS = 18  # entries that are drawn
POLLING_NOTE = (
    "Events are the differences between consecutive reports and carry the report's time. Advisories "
    "are not received."
)


def visible_entries(state: State) -> list[Entry]:
    """Return the newest entries, which are the ones drawn, oldest first."""
    return state.entries[-MAX_ROWS:]


def count_older(state: State) -> Count:
    """Return the number of events that happened before the visible entries."""
    return Count(state.total - sum(e.count for e in visible_entries(state)), not state.lacks_messages)


def describe(state: State) -> tuple[str, str]:
    """Return the newest notable entry, or else the newest, as the headline, and its cause or the counts.

    Neither has times. Without entries, say that nothing happened; an attached NATS gets POLLING_NOTE.
    """
    shown = visible_entries(state)
    if not shown:
        if describe_outage(state):
            return describe_outage(state), "Events appear here once a server is running."
        if state.is_attached:
            return (
                "No matching changes were reported." if state.of else "No changes were reported.",
                POLLING_NOTE,
            )
        if state.of:
            return (
                f"There are no events for {join_names([short_name(o) for o in state.of[:3]])} yet.",
                "",
            )
        return (
            "There are no events yet.",
            "Events for servers, clients, streams and faults appear here as they happen.",
        )
    notable = [e for e in shown if importance_of(e)] or shown
    headline = format_sentence(entry := notable[-1])
    if len(headline) > SENTENCE and entry.items[3:]:  # its row has the other names
        headline = format_sentence(replace(entry, items=entry.items[:2], more=entry.affected.n - 2))
    if state.is_attached:
        return headline, POLLING_NOTE
    return headline, _describe_cause(notable[-1]) or _describe_counts(state)


def _describe_cause(entry: Entry) -> str:
    """Return a sentence with the reason why a client's connection ended; "" if the entry has none."""
    reason = format_detail(entry) if entry.kind == "client" else ""
    return reason and f"The reason was “{short_name(reason, 80)}”."


def _describe_counts(state: State) -> str:
    """Return a sentence with the total number of events and, if it fits, the counts per kind."""
    if state.count() == Count(1):
        return "There has been one event so far."
    counts = sorted(state.counts.items(), key=lambda c: (-c[1], list(KINDS).index(c[0])))
    parts = [f"{state.count(kind).format()} about {KINDS[kind]}" for kind, _ in counts]
    total = f"{state.count().format('event').capitalize()} so far"
    note = f"{total}: {', '.join(parts[:5])}{', and more' if len(parts) > 5 else ''}."
    return note if len(note) <= NOTE else f"{total}."


def table(state: State) -> Table:
    """Return a table of the visible entries, oldest first, between a count of older ones and the totals.

    Without entries it is empty, or has one row that names the filter.
    """
    result = Table(columns=["kind", "server", "event"], rows=[], keys=[])
    shown = visible_entries(state)
    if not shown:
        if state.of:
            result.rows.append(
                [
                    "",
                    "",
                    f"no events for {sanitize_text(join_names(list(state.of)))}. "
                    f"{describe_outage(state)}".strip(),
                ]
            )
            result.keys.append("nothing/")
        return result
    if count_older(state).n:
        result.rows.append(["", "", f"{count_older(state).format()} earlier"])
        result.keys.append("more/")
    for entry in shown:
        guess = "≈ " if entry.is_inferred else ""
        result.rows.append(
            [entry.kind, sanitize_text(", ".join(entry.places)), sanitize_text(guess + format_entry(entry))]
        )
        result.keys.append(entry_key(entry))
    counts = ", ".join(f"{KINDS[kind]} {state.count(kind).format()}" for kind in sorted(state.counts))
    result.rows.append(["all", "", f"{state.count().format()}: {counts}"])
    result.keys.append("total/")
    return result


def entry_key(entry: Entry) -> str:
    """Return the key of an entry's mark."""
    return f"ev/{entry.n}/{entry.kind}/{entry.verb}"
