"""Work out which subjects end in a stream, and in which account, from the servers' reports."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from natslab._util.subjects import matches, overlaps, template_pattern


class StreamInput(NamedTuple):
    """The subjects that a stream stores, and whether it responds to publishes (it does unless `no_ack`)."""

    account: str
    name: str
    subjects: Sequence[str]
    acks: bool


def find_stored_subjects(
    streams: Iterable[StreamInput],
    unreported: Iterable[str],
    sharing: Mapping[str, Any],
    mappings: Iterable[tuple[str, str]],
) -> dict[str, list[str]]:
    """Return each pattern that leads into a stream, with the accounts that get a PubAck; "" stands for any.

    `unreported` are the subjects of streams too new for a report, `sharing` is the data of the Snap
    "accounts", and `mappings` are (source, destination) pairs.
    """
    stored: dict[str, set[str]] = {}
    for stream in streams:
        for subject in stream.subjects:
            stored.setdefault(subject, set()).update([stream.account] if stream.acks else [])
    for subject in unreported:
        stored.setdefault(subject, {""})

    def find_owners(destination: str) -> list[set[str]]:
        pattern = template_pattern(destination)
        return [owners for subject, owners in stored.items() if overlaps(pattern, subject)]

    for importer, account in sharing.items():
        for kind, exporter, exported, local in account["imports"]:
            sent, received = (exported, local) if kind == "stream" else (local, exported)
            if reached := find_owners(received):
                # Only a service import carries a response back.
                acks = kind == "service" and any(owners & {exporter, ""} for owners in reached)
                stored.setdefault(template_pattern(sent), set()).update([importer] if acks else [])
    for source, reached in [(source, find_owners(destination)) for source, destination in mappings]:
        if reached:
            stored.setdefault(source, set()).update(*reached)
    return {subject: sorted(owners) for subject, owners in stored.items()}


def find_stream_account(
    streams: Iterable[StreamInput], sharing: Mapping[str, Any], account: str, name: str, subject: str
) -> str:
    """Return the account of the stream `name`, which a client of `account` reaches on `subject`.

    That is the exporter if `subject`, of a publish or an acknowledgement, is imported as a service.
    """
    imports = sharing[account]["imports"] if account in sharing else ()
    exporters: list[str] = [
        exporter
        for kind, exporter, _, local in imports
        if kind == "service" and matches(template_pattern(local), subject)
    ]
    if not exporters:
        return account
    # An import of $JS.ACK.> also matches the acknowledgements for the account's own streams.
    candidates = [account, *exporters] if subject.startswith("$JS.ACK.") else [*exporters, account]
    owners = {stream.account for stream in streams if stream.name == name}
    return next((candidate for candidate in candidates if candidate in owners), candidates[0])
