"""The text of the objects view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import command, format_int, format_size, pluralize
from natslab.drawing.text import short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._faults import is_fault
from natslab.views.objects.state import Row, Section, State, urgency_key


def describe(state: State) -> tuple[str, str]:
    """Return the headline and note for the worst problem in any store, or else for the newest object.

    Without stores, say so and how to create one.
    """
    if not state.buckets:
        if offline := describe_outage(state):
            return offline, ""
        line = command("%js object add", short_name(state.of[0]) if state.of else "FILES")
        return (
            "There is no such object store." if state.of else "There are no object stores."
        ), f"To create one: {line}"
    section = state.sections()[0]
    bucket = section.bucket
    sentence, note = _describe_section(section)
    if bucket.unseen:
        note = "Some changes were not observed individually, so this view may lack objects, or show old ones."
    return sentence, describe_staleness(state, [bucket.place], [f"OBJ_{bucket.name}"]) or note


def _describe_section(section: Section) -> tuple[str, str]:
    """Return the headline and note for a store's most urgent row, or say that the store is empty."""
    store = short_name(section.bucket.name)
    if not section.rows and not section.bucket.messages:
        return (
            f"{store} is empty.",
            f"To store a file: {command('%js object put', section.bucket.name, 'FILE')}",
        )
    row = min(section.rows, key=urgency_key, default=None)
    if row is None or row.status == "not known":
        is_unread = any(
            each.meta and each.meta.chunks is None for each in section.rows if each.status == "not known"
        )
        return (
            f"{store} has {pluralize(section.bucket.messages, 'message')}.",
            "A meta record could not be read in full." if is_unread else "Not all chunks have been observed.",
        )
    # Each put that has left chunks behind has its own row.
    alike = [each for each in section.rows if (each.status, each.name) == (row.status, row.name)]
    name, chunks = f"“{short_name(row.name)}”", pluralize(sum(each.kept for each in alike), "chunk")
    size, is_single = format_size(sum(each.bytes for each in alike)), len(alike) == 1
    match row.status:
        case "damaged":
            return (
                f"{name} is damaged: {format_detail(row)}.",
                "It is still listed because the server does not verify objects. A get fails, and a new "
                "put repairs it.",
            )
        case "orphaned" if row.name:
            versions = "an earlier" if is_single else f"{format_int(len(alike))} earlier versions of"
            return (
                f"{store} still has {chunks} ({size}) left over from {versions} {name}.",
                "They are not listed, but they use storage until the client purges them.",
            )
        case "orphaned":
            puts = f"A put to {store} has" if is_single else f"{format_int(len(alike))} puts to {store} have"
            return (
                f"{puts} written {chunks} ({size}) but no meta record.",
                "The put is still running or was abandoned. Orphaned chunks are not listed, but they use "
                "storage.",
            )
        case "deleted":
            return (
                f"{name} was deleted.",
                "Its chunks were purged, and a meta record remains to mark it as deleted.",
            )
        case "link":
            return (
                f"{name} is a link {format_detail(row)}.",
                "A link is a meta record that has no chunks of its own.",
            )
    if row.meta and row.meta.before:
        return (
            f"{name} was replaced: it is now {format_size(row.bytes)} in {chunks}.",
            "The client stores the new version and then purges the old chunks, so the old version cannot "
            "be restored.",
        )
    return (
        f"{name} is complete: {format_size(row.bytes)} in {chunks}, plus a meta record.",
        "The meta record is written last and identifies the chunks that make up the object.",
    )


def format_status(row: Row) -> str:
    """Return the label for a row's status."""
    return {"whole": "complete", "not known": "unknown"}.get(row.status, row.status)


def format_detail(row: Row) -> str:
    """Return the detail shown with a row's status, e.g. "1 of 3 chunks missing"."""
    if row.meta is None:
        return (
            f"{pluralize(row.kept, 'chunk')}, "
            f"{'not listed' if row.status == 'orphaned' else 'object unknown'}"
        )
    expected = pluralize(row.meta.chunks or 0, "chunk")
    match row.status:
        case "damaged":
            return f"{format_int(row.missing)} of {expected} missing"
        case "whole":
            return f"{format_int(row.kept)} of {expected}"
        case "link":
            return f"to {short_name(row.meta.link)}"
        case "replaced":
            return f"{expected} removed"
        case "deleted":
            return "marked in the meta record"
    return (
        "meta record only partly read"
        if row.meta.chunks is None
        else f"{format_int(row.kept)} of {expected} observed"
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
    seen, sealed = " observed" if bucket.unseen > 0 else "", ", sealed" if bucket.sealed else ""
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
                [store, row.name, format_row_size(row), format_status(row), format_detail(row), seq, row.nuid]
            )
            result.keys.append(row.key)
    return result


def step(state: State) -> str:
    """Return a few words for the latest visible change; all chunks of a put have the same."""
    if not state.buckets:
        return ""
    row = min(state.sections()[0].rows, key=urgency_key, default=None)
    if row is None:
        return "store is empty"
    if row.status == "orphaned":
        return "old chunks remain" if row.name else "chunks written"
    return f"{short_name(row.name)} is {format_status(row)}"


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a removal, a refusal or a fault."""
    if observation.reason == "rollup":
        return False  # every meta record replaces the previous one
    if observation.kind in ("removed", "rejected", "lost", "settings changed"):
        return observation.stream.startswith("OBJ_") and observation.stream[4:] in state.buckets
    return is_fault(observation)
