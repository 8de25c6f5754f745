"""The flags of `nats backup edit` that select the messages to keep."""

from __future__ import annotations

import re
import time
from collections import defaultdict, deque
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import click

from natslab._util.go_regex import GoRegex
from natslab._util.subjects import matches
from natslab._util.times import parse_timestamp
from natslab.clients.keyvalue import PUT, parse_operation
from natslab.clients.subject import check_subject
from natslab.commands.backup.archive import Entry, format_time, to_text
from natslab.commands.common.flags import (
    COUNT,
    MAX_INT,
    NUMBER,
    combine_flags,
    compile_regex,
    flag,
    multi_flag,
    parse_seconds,
    switch,
)
from natslab.errors import CommandError

_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)", re.ASCII)


class _Moment(click.ParamType[int]):
    """A click type for an RFC 3339 time, or a duration before now, converted to Unix nanoseconds."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the time in nanoseconds, which a datetime would cut off. Raises click.BadParameter."""
        if (parts := _RFC_3339.fullmatch(value)) and (whole := parse_timestamp(parts[1] + parts[3])):
            nanoseconds = int(whole.timestamp()) * 10**9 + int((parts[2] or "")[:9].ljust(9, "0"))
            if abs(nanoseconds) > MAX_INT:
                self.fail(f"{value!r} is outside the years 1678 to 2262.", param, ctx)
            return nanoseconds
        if (seconds := parse_seconds(value)) is None:
            self.fail(f"{value!r} is not a time. Use 2026-05-22T10:14:00Z, or an age such as 2h.", param, ctx)
        return time.time_ns() - round(seconds * 1e9)


SELECTION_FLAGS = combine_flags(
    multi_flag("--subject", help="keep the messages that match this subject"),
    multi_flag("--exclude-subject", help="drop the messages that match this subject"),
    flag("--after", type=_Moment(), help="keep the messages from this RFC 3339 time, or up to this age"),
    flag("--before", type=_Moment(), help="keep the messages before this RFC 3339 time, or above this age"),
    flag("--first-seq", type=NUMBER, help="keep the messages from this sequence"),
    flag("--last-seq", type=NUMBER, help="keep the messages up to this sequence"),
    multi_flag("--header", help="keep the messages with this header: NAME or NAME:VALUE"),
    multi_flag("--exclude-header", help="drop the messages that have a header with this name"),
    multi_flag("--payload-match", help="keep the messages whose payload matches this regular expression"),
    multi_flag("--exclude-payload-match", help="drop the messages whose payload matches this expression"),
    flag("--last-per-subject", type=COUNT, help="keep only this many of each subject's newest messages"),
    switch("--kv-compact", help="keep only the latest value of each key in a bucket, and drop deleted keys"),
)


def is_delete_marker(message: Entry) -> bool:
    """Return whether a bucket's message marks its key as deleted, purged or expired."""
    return parse_operation(dict(message.parse_headers())) != PUT


@dataclass
class Selection:
    """The values of `SELECTION_FLAGS`, with times in nanoseconds. Raises CommandError if they are invalid."""

    subject: tuple[str, ...]
    exclude_subject: tuple[str, ...]
    after: int | None
    before: int | None
    first_seq: int | None
    last_seq: int | None
    header: tuple[str, ...]
    exclude_header: tuple[str, ...]
    payload_match: tuple[str, ...]
    exclude_payload_match: tuple[str, ...]
    last_per_subject: int | None
    kv_compact: bool

    def __post_init__(self) -> None:
        for pattern in self.subject + self.exclude_subject:
            check_subject(pattern, wildcards=True)
        for name in (*(header.partition(":")[0] for header in self.header), *self.exclude_header):
            if not re.fullmatch(r"[^:\s]+", name):
                raise CommandError(f"{name!r} is not a header's name.", "Use a name such as Nats-Msg-Id.")
        if self.after is not None and self.before is not None and self.after >= self.before:
            raise CommandError("--after is not earlier than --before.", "Swap them, or omit one.")
        if self.first_seq is not None and self.last_seq is not None and self.first_seq > self.last_seq:
            raise CommandError("--first-seq is above --last-seq.", "Swap them, or omit one.")
        if self.kv_compact and self.last_per_subject:
            raise CommandError("--kv-compact and --last-per-subject exclude each other.", "Omit one of them.")
        self._wanted = [compile_regex(text, "--payload-match") for text in self.payload_match]
        self._unwanted = [
            compile_regex(text, "--exclude-payload-match") for text in self.exclude_payload_match
        ]

    def accepts(self, message: Entry) -> bool:
        """Return whether the message passes every filter that does not depend on other messages."""
        return (
            (self.first_seq is None or message.sequence >= self.first_seq)
            and (self.last_seq is None or message.sequence <= self.last_seq)
            and (self.after is None or message.nanoseconds >= self.after)
            and (self.before is None or message.nanoseconds < self.before)
            and (not self.subject or any(matches(pattern, message.name) for pattern in self.subject))
            and not any(matches(pattern, message.name) for pattern in self.exclude_subject)
            and (not self.header or _has_header(message, self.header))
            and not _has_header(message, self.exclude_header)
            and (not self._wanted or _has_payload(message, self._wanted))
            and not _has_payload(message, self._unwanted)
        )

    def find_newest(self, messages: Iterable[Entry]) -> dict[int, int]:
        """Return {sequence: stored size} of the messages that --last-per-subject or --kv-compact keeps."""
        newest: dict[str, deque[tuple[int, int]]] = defaultdict(
            lambda: deque(maxlen=self.last_per_subject or 1)
        )
        for message in filter(self.accepts, messages):
            if self.kv_compact and is_delete_marker(message):
                newest.pop(message.name, None)
            else:
                newest[message.name].append((message.sequence, message.stored_size))
        return {sequence: size for kept in newest.values() for sequence, size in kept}

    def describe(self) -> list[str]:
        """Return the selection as the nats CLI records it in an edited backup, such as ["first-seq=3"]."""
        values: dict[str, Iterable[object]] = {
            "subject": sorted(self.subject),
            "exclude-subject": sorted(self.exclude_subject),
            "after": [] if self.after is None else [format_time(self.after)],
            "before": [] if self.before is None else [format_time(self.before)],
            "first-seq": [self.first_seq],
            "last-seq": [self.last_seq],
            "header": sorted(self.header, key=lambda header: (":" in header, header)),
            "no-header": sorted(self.exclude_header),
            "payload-match": sorted(self.payload_match),
            "exclude-payload-match": sorted(self.exclude_payload_match),
            "last-per-subject": [self.last_per_subject],
        }
        options = [f"{name}={value}" for name in values for value in values[name] if value is not None]
        return options + ["kv-compact"] * self.kv_compact


def _has_header(message: Entry, conditions: tuple[str, ...]) -> bool:
    """Return whether the message has one of the headers, each NAME or NAME:VALUE. Names ignore case."""
    return any(
        name.lower() == wanted_name.lower() and (not colon or value == wanted_value)
        for wanted_name, colon, wanted_value in (condition.partition(":") for condition in conditions)
        for name, value in message.parse_headers()
    )


def _has_payload(message: Entry, patterns: list[GoRegex]) -> bool:
    return any(pattern.search(to_text(message.payload)) for pattern in patterns)
