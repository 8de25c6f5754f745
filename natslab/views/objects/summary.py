"""The text of the objects view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import command, format_int, format_size, pluralize
from natslab.drawing.text import short_name, shorten
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views.objects.state import Row, Section, State, urgency_key


def describe(state: State) -> tuple[str, str]:
    """Return the headline and note for the worst problem in any store, or else for the newest object.

    Without stores, say so and how to create one.
    """
    if not state.buckets:
        if offline := describe_outage(state):
            return offline, ""
        line = command("%js object add", short_name(state.of[0], 40) if state.of else "FILES")
        return f"There is no {'such ' if state.of else ''}object store.", f"Make one: {line}"
    section = state.sections()[0]
    bucket = section.bucket
    sentence, note = _describe_section(section)
    if bucket.unseen:
        note = "Not all that came and went was seen one by one: the server counts other messages than these."
    return shorten(sentence, 850, "t16 w5"), describe_staleness(
        state, [bucket.place], [f"OBJ_{bucket.name}"]
    ) or note


def _describe_section(section: Section) -> tuple[str, str]:
    """Return the headline and note for a store's most urgent row, or say that the store is empty."""
    store = short_name(section.bucket.name)
    if not section.rows and not section.bucket.messages:
        return f"{store} is empty.", f"Put a file: {command('%js object put', section.bucket.name, 'FILE')}"
    row = min(section.rows, key=urgency_key, default=None)
    if row is None or row.status == "not known":
        return (
            f"{store} has {pluralize(section.bucket.messages, 'message')}.",
            "A meta record was not read whole.",
        )
    name, chunks = f"“{short_name(row.name, 24)}”", pluralize(row.kept, "chunk")
    match row.status:
        case "damaged":
            return (
                f"{name} is damaged: {format_detail(row)}.",
                "It is still listed, for the server compares nothing. A get fails; a new put mends it.",
            )
        case "orphaned":
            origin = f"They are left of {name}" if row.name else "It is still going on, or was given up"
            return (
                f"A put to {store} has {chunks}, {format_size(row.bytes)}, and no meta record.",
                f"{origin}. No list shows such chunks, but they take room.",
            )
        case "deleted":
            return f"{name} was deleted.", "Its chunks are purged. A meta record stays, and says so."
        case "link":
            return (
                f"{name} is a link {format_detail(row)}.",
                "A link is a meta record without chunks of its own.",
            )
    if row.meta and row.meta.before:
        return (
            f"{name} was replaced: it is now {format_size(row.bytes)} in {chunks}.",
            "The client stores the new version, then purges the old chunks. There is no way back.",
        )
    return (
        f"{name} is whole: {format_size(row.bytes)} in {chunks}, and a meta record.",
        "The meta record comes last, and says which chunks make the object.",
    )


def format_detail(row: Row) -> str:
    """Return the detail shown with a row's status, e.g. "1 of 3 chunks missing"."""
    if row.meta is None:
        return (
            f"{pluralize(row.kept, 'chunk')}, "
            f"{'in no list' if row.status == 'orphaned' else 'owner not seen'}"
        )
    expected = pluralize(row.meta.chunks or 0, "chunk")
    match row.status:
        case "damaged":
            return f"{format_int(row.missing)} of {expected} missing"
        case "whole":
            return f"{format_int(row.kept)} of {expected}"
        case "link":
            return f"to {short_name(row.meta.link, 40)}"
        case "replaced":
            return f"{expected} gone"
        case "deleted":
            return "the record says so"
    return (
        "record not read whole" if row.meta.chunks is None else f"{format_int(row.kept)} of {expected} seen"
    )


def format_row_size(row: Row) -> str:
    """Return a row's size as text: its chunks' if whole or ownerless, else its meta record's, or ""."""
    if row.meta is None or row.status == "whole":
        return format_size(row.bytes)
    return format_size(row.meta.size) if row.meta.size else ""


def format_contents(section: Section) -> str:
    """Return a store's object and message counts, e.g. "2 objects, 9 messages, sealed"."""
    bucket = section.bucket
    objects = pluralize(sum(not meta.deleted for meta in bucket.objects.values()), "object")
    seen, sealed = " seen" if bucket.unseen > 0 else "", ", sealed" if bucket.sealed else ""
    return f"{objects}{seen}, {pluralize(bucket.messages, 'message')}{sealed}"


def format_usage(section: Section) -> str:
    """Return a store's size as the server reports it, followed by "of <limit>" if it has one."""
    bucket = section.bucket
    return format_size(bucket.bytes) + (f" of {format_size(bucket.max_bytes)}" if bucket.max_bytes else "")


def table(state: State) -> Table:
    """Return a table with a row per store and per object row in the picture."""
    result = Table(["store", "object", "size", "state", "chunks", "meta record", "nuid"], [], [])
    for section in state.sections():
        store = section.bucket.name
        result.rows.append([store, "", format_usage(section), format_contents(section), "", "", ""])
        result.keys.append(f"store/{store}")
        for row in section.shown:
            seq = str(row.meta.seq) if row.meta else "-"
            result.rows.append(
                [store, row.name, format_row_size(row), row.status, format_detail(row), seq, row.nuid]
            )
            result.keys.append(row.key)
    return result
