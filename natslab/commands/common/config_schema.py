"""Validate a user's YAML or JSON configuration, and convert it to the form the server takes.

The schemas list each field and its type: StreamConfig and ConsumerConfig as of nats-server 2.15, and buckets
as the clients describe them. Durations become nanoseconds and sizes bytes, as in JetStream's JSON.
"""

from __future__ import annotations

import dataclasses
import datetime
import json
import re
import reprlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab._util.files import decode_text
from natslab._util.text import available_hint, closest, format_ns
from natslab._util.times import (
    parse_timestamp,
)
from natslab.commands.common.config_value import Scalar, whole
from natslab.commands.common.flags import LARGEST, LARGEST_MESSAGE, seconds, size
from natslab.errors import CommandError

_LARGEST = 1_000_000  # characters of a configuration
_SHORTEST = 1_000_000  # a smaller bare number was probably meant as seconds


@dataclass(frozen=True)
class Kind:
    """The type of a configuration field.

    `name` describes it in messages, `zero` is the empty value that the server omits, and `maximum` is the
    largest number allowed.
    """

    name: str
    zero: Any = None
    example: str = ""
    most: int = dataclasses.field(default=LARGEST, kw_only=True)


@dataclass(frozen=True)
class Choice(Kind):
    """A field type whose value is one of the strings in `choices`."""

    words: tuple[str, ...] = ()


@dataclass(frozen=True)
class Each(Kind):
    """A field type whose value is a list. `item_type` is the FieldType or Schema of its items."""

    of: Kind | Mapping[str, Any] | None = None


Known = Mapping[str, Any]  # field name -> FieldType, or a nested Schema

TEXT = Kind("a text", "")
INT = Kind("a whole number", 0, "100")
BOOL = Kind("true or false", False, "true")
DURATION = Kind("a duration", 0, "1h")
SIZE = Kind("a size", 0, "1MB")
MESSAGE = Kind("a size", 0, "1MB", most=LARGEST_MESSAGE)
TIME = Kind("a time", None, "2026-01-31T12:00:00Z")
WORDS = Kind("a mapping of texts", {}, "{team: shop}")
TEXTS = Each("a list", [], '["orders.>"]', TEXT)
DURATIONS = Each("a list", [], "[1s, 5s]", DURATION)


def _one_of(*choices: str) -> Choice:
    """Return a Choice of these strings; the first is its default and its example."""
    return Choice("one of " + ", ".join(choices), choices[0], choices[0], choices)


_TRANSFORM: Known = {"src": TEXT, "dest": TEXT}
_PLACEMENT: Known = {"cluster": TEXT, "tags": TEXTS, "preferred": TEXT}
_REPUBLISH: Known = {"src": TEXT, "dest": TEXT, "headers_only": BOOL}
SOURCE: Known = {
    "name": TEXT,
    "opt_start_seq": INT,
    "opt_start_time": TIME,
    "filter_subject": TEXT,
    "subject_transforms": Each("a list", [], '[{src: "a.>", dest: "b.>"}]', _TRANSFORM),
    "external": {"api": TEXT, "deliver": TEXT},
    "consumer": {"name": TEXT, "deliver_subject": TEXT},
}
_SOURCES = Each("a list", [], "[{name: ORDERS}]", SOURCE)
_STORAGE = _one_of("file", "memory")

STREAM: Known = {
    "name": TEXT,
    "description": TEXT,
    "subjects": TEXTS,
    "retention": _one_of("limits", "interest", "workqueue"),
    "max_consumers": INT,
    "max_msgs": INT,
    "max_bytes": SIZE,
    "max_age": DURATION,
    "max_msgs_per_subject": INT,
    "max_msg_size": MESSAGE,
    "discard": _one_of("old", "new"),
    "discard_new_per_subject": BOOL,
    "storage": _STORAGE,
    "num_replicas": INT,
    "no_ack": BOOL,
    "duplicate_window": DURATION,
    "placement": _PLACEMENT,
    "mirror": SOURCE,
    "sources": _SOURCES,
    "compression": _one_of("none", "s2"),
    "first_seq": INT,
    "subject_transform": _TRANSFORM,
    "republish": _REPUBLISH,
    "allow_direct": BOOL,
    "mirror_direct": BOOL,
    "sealed": BOOL,
    "deny_delete": BOOL,
    "deny_purge": BOOL,
    "allow_rollup_hdrs": BOOL,
    "consumer_limits": {"inactive_threshold": DURATION, "max_ack_pending": INT},
    "allow_msg_ttl": BOOL,
    "subject_delete_marker_ttl": DURATION,
    "allow_msg_counter": BOOL,
    "allow_atomic": BOOL,
    "allow_batched": BOOL,
    "allow_msg_schedules": BOOL,
    "persist_mode": _one_of("default", "async"),
    "metadata": WORDS,
}

CONSUMER: Known = {
    "name": TEXT,
    "durable_name": TEXT,
    "description": TEXT,
    "deliver_policy": _one_of("all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"),
    "opt_start_seq": INT,
    "opt_start_time": TIME,
    "ack_policy": _one_of("none", "all", "explicit", "flow_control"),
    "ack_wait": DURATION,
    "max_deliver": INT,
    "backoff": DURATIONS,
    "filter_subject": TEXT,
    "filter_subjects": TEXTS,
    "replay_policy": _one_of("instant", "original"),
    "rate_limit_bps": INT,
    "sample_freq": TEXT,
    "max_waiting": INT,
    "max_ack_pending": INT,
    "flow_control": BOOL,
    "idle_heartbeat": DURATION,
    "headers_only": BOOL,
    "max_batch": INT,
    "max_expires": DURATION,
    "max_bytes": SIZE,
    "deliver_subject": TEXT,
    "deliver_group": TEXT,
    "inactive_threshold": DURATION,
    "num_replicas": INT,
    "mem_storage": BOOL,
    "pause_until": TIME,
    "priority_groups": TEXTS,
    "priority_policy": _one_of("none", "overflow", "pinned_client", "prioritized"),
    "priority_timeout": DURATION,
    "metadata": WORDS,
}

KV: Known = {
    "bucket": TEXT,
    "description": TEXT,
    "history": INT,
    "ttl": DURATION,
    "limit_marker_ttl": DURATION,
    "max_value_size": MESSAGE,
    "max_bytes": SIZE,
    "storage": _STORAGE,
    "num_replicas": INT,
    "placement": _PLACEMENT,
    "republish": _REPUBLISH,
    "mirror": SOURCE,
    "sources": _SOURCES,
    "compression": BOOL,
    "metadata": WORDS,
}

OBJECT: Known = {
    "bucket": TEXT,
    "description": TEXT,
    "ttl": DURATION,
    "max_bytes": SIZE,
    "storage": _STORAGE,
    "num_replicas": INT,
    "placement": _PLACEMENT,
    "compression": BOOL,
    "metadata": WORDS,
}

#: Names that users write by mistake (CLI flags, other clients' fields), and the field to suggest.
_ALSO = {
    "replicas": "num_replicas",
    "subject": "subjects",
    "dupe_window": "duplicate_window",
    "dedup_window": "duplicate_window",
    "max_messages": "max_msgs",
    "max_msgs_per_key": "max_msgs_per_subject",
    "allow_rollup": "allow_rollup_hdrs",
    "allow_counter": "allow_msg_counter",
    "allow_schedules": "allow_msg_schedules",
    "allow_batch": "allow_atomic",
    "first_sequence": "first_seq",
    "source": "sources",
    "tags": "placement",
    "cluster": "placement",
    "ack": "ack_policy",
    "deliver": "deliver_policy",
    "filter": "filter_subject",
    "max_pending": "max_ack_pending",
    "target": "deliver_subject",
    "durable": "durable_name",
    "marker_ttl": "limit_marker_ttl",
    "max_age": "ttl",
    "destination": "dest",
    "start_seq": "opt_start_seq",
}


def nanoseconds(text: str) -> int | None:
    """Return a CLI duration such as "1h" in nanoseconds: 0 for "-1" (no limit), None if invalid."""
    if text.strip() == "-1":
        return 0
    secs = seconds(text)
    return None if secs is None else round(secs * 1e9)


def read_config(text: str, schema: Known, noun: str) -> dict[str, Any]:
    """Parse and validate a configuration, and return it in the form the server takes.

    Parameters
    ----------
    text: JSON, or one document of safe YAML, from a cell body or a file.
    schema: its fields: STREAM, CONSUMER, KV or OBJECT.
    noun: what it configures, such as "stream", for error messages.

    Raises CommandError for invalid syntax, anything but a mapping, an unknown field or a value of the wrong
    type.
    """
    from natslab.commands.common.config_text import (
        document,  # yaml is slow to import, and few commands need it
    )

    if len(text) > _LARGEST:
        raise CommandError(f"The configuration has {len(text):,} characters.", "Leave out what is no field.")
    config = document(text, noun)
    if not isinstance(config, dict):
        raise CommandError(
            f"The configuration of a {noun} is a mapping of fields, and this is {_shape(config)}.",
            f"Write one field a line, for example: {_example(schema)}",
        )
    if "apiVersion" in config:
        raise CommandError(
            f"This is a resource of Kubernetes; the configuration of the {noun} stands under its spec.",
            "Give only that, with fields as the server writes them: max_age, not maxAge.",
        )
    if isinstance(config.get("config"), dict) and "config" not in schema:  # the output of `info --json`
        config = config["config"]
    return _mapping(config, schema, noun, "")


def read_file(path: Path, schema: Known, noun: str) -> dict[str, Any]:
    """Read a `--config` file and return its validated configuration. Raises CommandError."""
    try:
        with path.open("rb") as file:
            text = decode_text(file.read(_LARGEST * 4))
    except OSError as e:
        raise CommandError(f"{str(path)!r} cannot be read: {e.strerror}.", "Check the file name.") from None
    except UnicodeDecodeError:
        raise CommandError(f"{str(path)!r} is no text.", "It holds YAML or JSON.") from None
    return read_config(text, schema, noun)


def shown(value: Any, kind: Any) -> str:
    """Return a configuration value as a user would write it, such as "1h"; "none" if it is empty."""
    if value is None or (value == [] and isinstance(kind, Each)):
        return "none"
    if kind is DURATION and isinstance(value, int):
        return format_ns(value) if value else "none"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        item_type = kind.of if isinstance(kind, Each) else None
        return ", ".join(shown(v, item_type) for v in value)
    if isinstance(value, dict):
        schema = kind if isinstance(kind, Mapping) else {}
        return "{" + ", ".join(f"{k}: {shown(v, schema.get(k))}" for k, v in sorted(value.items())) + "}"
    return str(value) if value != "" else "none"


def _mapping(fields: dict[Any, Any], schema: Known, noun: str, path: str) -> dict[str, Any]:
    """Return `fields` with each value converted by the schema, and None values dropped.

    Raises CommandError for an unknown field or a bad value; `path` prefixes field names in the message.
    """
    config: dict[str, Any] = {}
    for key, value in fields.items():
        if not isinstance(key, str) or key not in schema:
            raise _unknown(str(key), fields, schema, noun, path)
        if value is None:
            continue
        config[key] = _value(value, schema[key], f"{path}{key}", noun)
    return config


def _unknown(key: str, fields: dict[Any, Any], schema: Known, noun: str, path: str) -> CommandError:
    """Return the error for the unknown field `key`, which suggests the closest field or lists all."""
    normalized = re.sub(r"[^a-z0-9]+", "_", key.lower()).strip("_")
    synonym = _ALSO.get(normalized, "")
    unused = [k for k in schema if k not in fields]
    suggestion = (
        normalized
        if normalized in schema
        else synonym
        if synonym in schema
        else closest(normalized, unused) or closest(normalized, schema)
    )
    location = f" in {path.rstrip('.')}" if path else ""
    hint = f"Did you mean {suggestion}?" if suggestion else available_hint(sorted(schema), limit=99)
    key = key if len(key) <= 60 else key[:59] + "…"
    return CommandError(f"The configuration of a {noun} has no field {key!r}{location}.", hint)


def _value(value: Any, kind: Any, path: str, noun: str) -> Any:
    """Return `value` converted to `kind`, a FieldType or Schema. Raises CommandError naming `path`."""
    if isinstance(kind, Mapping):
        if isinstance(value, dict):
            return _mapping(value, kind, noun, f"{path}.")
        raise _wrong(path, value, "a mapping", f"{{{_example(kind)}}}")
    if isinstance(kind, Each):
        if not isinstance(value, list):
            raise _wrong(path, value, kind.name, f"{path.rpartition('.')[2]}: {kind.example}")
        if kind.of is TEXT and "" in value:
            raise CommandError(
                f"{path} holds an empty text.", 'A lone > is YAML\'s; put quotes around it: ">"'
            )
        return [_value(v, kind.of, f"{path}[{i}]", noun) for i, v in enumerate(value)]
    assert isinstance(kind, Kind)
    if isinstance(value, Scalar):
        value = value.text if kind is TEXT else value.value
    converted = _scalar(value, kind)
    if isinstance(converted, int) and abs(converted) > kind.most:
        raise CommandError(f"{path}: {_shape(value)} is too large.", f"At most {kind.most}.")
    if converted is not None:
        return converted
    if kind is DURATION and isinstance(value, int) and not isinstance(value, bool) and value > 0:
        raise CommandError(
            f"{path}: {value} are nanoseconds, as in the server's JSON.", f"Write the unit: {value}s"
        )
    if isinstance(kind, Choice) and isinstance(value, str):
        *choices, last = kind.words
        raise CommandError(
            f"{_shape(value)} is no {path.rpartition('.')[2].replace('_', ' ')}: "
            f"{', '.join(choices)} or {last}.",
            "Use one of these words.",
        )
    raise _wrong(path, value, kind.name, kind.example)


def agree(body: Mapping[str, Any], merged: Mapping[str, Any], schema: Known) -> None:
    """Raise CommandError if a flag changed a field that the cell body sets. Flags may add fields.

    `merged` is the configuration with both the body and the flags applied.
    """
    for field, value in body.items():
        current = merged.get(field)
        if current == value or (
            isinstance(value, dict) and isinstance(current, dict) and value.items() <= current.items()
        ):
            continue
        kind = schema.get(field)
        raise CommandError(
            f"The cell body says {field}: {shown(value, kind)}, and the line says {shown(current, kind)}.",
            "Leave out one of the two.",
        )


def _scalar(value: Any, kind: Kind) -> Any:
    """Return `value` as the server takes it for the type `kind`, or None if it is not of that type."""
    is_int = isinstance(value, int) and not isinstance(value, bool)
    if isinstance(kind, Choice):
        word = value.lower() if isinstance(value, str) else ""
        word = {"work": "workqueue", "workq": "workqueue", "f": "file", "m": "memory"}.get(word, word)
        return word if word in kind.words else None
    if kind is TEXT:
        return (
            str(value).lower()
            if isinstance(value, bool)
            else whole(value)
            if isinstance(value, str)
            else None
        )
    if kind is INT:
        is_digits = isinstance(value, str) and re.fullmatch(r"-?\d{1,19}", value.strip(), re.ASCII)
        return value if is_int else int(value) if is_digits else None
    if kind is BOOL:
        return value if isinstance(value, bool) else None
    if kind is DURATION:
        if is_int:
            return 0 if value == -1 else value if value == 0 or value >= _SHORTEST else None
        return nanoseconds(value) if isinstance(value, str) else None
    if kind in (SIZE, MESSAGE):
        return value if is_int else size(value) if isinstance(value, str) else None
    if kind is TIME:
        return _time(value)
    if kind is WORDS and isinstance(value, dict):
        return {whole(key): _note(v) for key, v in value.items()}
    return None


def _note(value: Any) -> str:
    """Return a metadata value as a string: scalars as they were written, anything else as JSON."""
    if isinstance(value, (str, Scalar)):
        return whole(value if isinstance(value, str) else value.text)
    return json.dumps(value, default=lambda v: v.value if isinstance(v, Scalar) else str(v))


def _time(value: Any) -> str | None:
    """Return a date, datetime or time string as RFC 3339, in UTC if it has no zone; None if invalid."""
    if isinstance(value, str):
        value = parse_timestamp(value)
    if not isinstance(value, datetime.datetime):
        if not isinstance(value, datetime.date):
            return None
        value = datetime.datetime.combine(value, datetime.time())
    if value.tzinfo is None:
        value = value.replace(tzinfo=datetime.UTC)
    text: str = value.isoformat()
    return text.replace("+00:00", "Z")


def _wrong(path: str, value: Any, expected: str, example: str) -> CommandError:
    """Return the error for a value at `path` that is not of the `expected` type."""
    hint = f"Write for example: {example}" if example else "Put it in quotes."
    return CommandError(f"{path} is {expected}, and {_shape(value)} is none.", hint)


def _shape(value: Any) -> str:
    """Return a shortened repr of a value for an error message; "nothing" for None."""
    if value is None:
        return "nothing"
    if isinstance(value, str):
        return repr(value if len(value) <= 60 else value[:59] + "…")
    return reprlib.repr(value)


def _example(schema: Known) -> str:
    """Return one example "field: value" that fits the schema, for a hint."""
    for key in ("subjects", "ack_policy", "history", "name", "src", "tags", "max_ack_pending"):
        if key in schema:
            kind = schema[key]
            return f"{key}: {getattr(kind, 'example', '') or 'ORDERS'}"
    return "name: value"
