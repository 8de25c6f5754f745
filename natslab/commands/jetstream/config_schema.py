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
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.files import decode_text, explaining_read_errors
from natslab._util.text import available_hint, closest, format_ns
from natslab._util.times import parse_timestamp
from natslab.commands.common.flags import MAX_INT, MAX_MESSAGE_SIZE, parse_seconds, parse_size
from natslab.commands.jetstream.config_value import Scalar, join_surrogates
from natslab.errors import CommandError

_MAX_LENGTH = 1_000_000  # characters of a configuration
_MIN_NANOSECONDS = 1_000_000  # a smaller bare number was probably meant as seconds


@dataclass(frozen=True)
class FieldType:
    """The type of a configuration field.

    `name` describes it in messages, `zero` is the empty value that the server omits, and `maximum` is the
    largest number allowed.
    """

    name: str
    zero: Any = None
    example: str = ""
    maximum: int = dataclasses.field(default=MAX_INT, kw_only=True)


@dataclass(frozen=True)
class Choice(FieldType):
    """A field type whose value is one of the strings in `choices`."""

    choices: tuple[str, ...] = ()


@dataclass(frozen=True)
class ListOf(FieldType):
    """A field type whose value is a list. `item_type` is the FieldType or Schema of its items."""

    item_type: FieldType | Mapping[str, Any] | None = None


Schema = Mapping[str, Any]  # field name -> FieldType, or a nested Schema

TEXT = FieldType("a string", "")
INT = FieldType("a whole number", 0, "100")
BOOL = FieldType("true or false", False, "true")
DURATION = FieldType("a duration", 0, "1h")
SIZE = FieldType("a size", 0, "1MB")
MESSAGE_SIZE = FieldType("a size", 0, "1MB", maximum=MAX_MESSAGE_SIZE)
TIME = FieldType("a time", None, "2026-01-31T12:00:00Z")
TEXT_MAP = FieldType("a mapping of strings", {}, "{team: shop}")
TEXT_LIST = ListOf("a list", [], '["orders.>"]', TEXT)
DURATION_LIST = ListOf("a list", [], "[1s, 5s]", DURATION)


def _one_of(*choices: str) -> Choice:
    """Return a Choice of these strings; the first is its default and its example."""
    return Choice("one of " + ", ".join(choices), choices[0], choices[0], choices)


_TRANSFORM: Schema = {"src": TEXT, "dest": TEXT}
_PLACEMENT: Schema = {"cluster": TEXT, "tags": TEXT_LIST, "preferred": TEXT}
_REPUBLISH: Schema = {"src": TEXT, "dest": TEXT, "headers_only": BOOL}
SOURCE: Schema = {
    "name": TEXT,
    "opt_start_seq": INT,
    "opt_start_time": TIME,
    "filter_subject": TEXT,
    "subject_transforms": ListOf("a list", [], '[{src: "a.>", dest: "b.>"}]', _TRANSFORM),
    "external": {"api": TEXT, "deliver": TEXT},
    "consumer": {"name": TEXT, "deliver_subject": TEXT},
}
_SOURCES = ListOf("a list", [], "[{name: ORDERS}]", SOURCE)
_STORAGE = _one_of("file", "memory")

STREAM: Schema = {
    "name": TEXT,
    "description": TEXT,
    "subjects": TEXT_LIST,
    "retention": _one_of("limits", "interest", "workqueue"),
    "max_consumers": INT,
    "max_msgs": INT,
    "max_bytes": SIZE,
    "max_age": DURATION,
    "max_msgs_per_subject": INT,
    "max_msg_size": MESSAGE_SIZE,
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
    "metadata": TEXT_MAP,
}

CONSUMER: Schema = {
    "name": TEXT,
    "durable_name": TEXT,
    "description": TEXT,
    "deliver_policy": _one_of("all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"),
    "opt_start_seq": INT,
    "opt_start_time": TIME,
    "ack_policy": _one_of("none", "all", "explicit", "flow_control"),
    "ack_wait": DURATION,
    "max_deliver": INT,
    "backoff": DURATION_LIST,
    "filter_subject": TEXT,
    "filter_subjects": TEXT_LIST,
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
    "priority_groups": TEXT_LIST,
    "priority_policy": _one_of("none", "overflow", "pinned_client", "prioritized"),
    "priority_timeout": DURATION,
    "metadata": TEXT_MAP,
}

KV: Schema = {
    "bucket": TEXT,
    "description": TEXT,
    "history": INT,
    "ttl": DURATION,
    "limit_marker_ttl": DURATION,
    "max_value_size": MESSAGE_SIZE,
    "max_bytes": SIZE,
    "storage": _STORAGE,
    "num_replicas": INT,
    "placement": _PLACEMENT,
    "republish": _REPUBLISH,
    "mirror": SOURCE,
    "sources": _SOURCES,
    "compression": BOOL,
    "metadata": TEXT_MAP,
}

OBJECT: Schema = {
    "bucket": TEXT,
    "description": TEXT,
    "ttl": DURATION,
    "max_bytes": SIZE,
    "storage": _STORAGE,
    "num_replicas": INT,
    "placement": _PLACEMENT,
    "compression": BOOL,
    "metadata": TEXT_MAP,
}

#: Names that users write by mistake (CLI flags, other clients' fields), and the field to suggest.
_FIELD_SYNONYMS = {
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


def parse_nanoseconds(text: str) -> int | None:
    """Return a CLI duration such as "1h" in nanoseconds: 0 for "-1" (no limit), None if invalid."""
    if text.strip() == "-1":
        return 0
    secs = parse_seconds(text)
    return None if secs is None else round(secs * 1e9)


def parse_config(text: str, schema: Schema, noun: str) -> dict[str, Any]:
    """Parse and validate a configuration, and return it in the form the server takes.

    The output of `info --json` is accepted too: its "config" field is used.

    Parameters
    ----------
    text: JSON, or one document of safe YAML, from a cell body or a file.
    schema: its fields: STREAM, CONSUMER, KV or OBJECT.
    noun: what it configures, such as "stream", for error messages.

    Raises CommandError for invalid syntax, anything but a mapping, an unknown field or a value of the wrong
    type.
    """
    from natslab.commands.jetstream.config_text import (
        parse_document,  # yaml is slow to import, and few commands need it
    )

    if len(text) > _MAX_LENGTH:
        raise CommandError(
            f"The configuration is too long ({len(text):,} characters).",
            "Remove everything except the configuration fields.",
        )
    config = parse_document(text, noun)
    if not isinstance(config, dict):
        raise CommandError(
            f"The {noun} configuration must be a mapping of fields, not {_short_repr(config)}.",
            f"Write one field per line, for example: {_example_field(schema)}",
        )
    if "apiVersion" in config:
        raise CommandError(
            f"This is a Kubernetes resource, not a plain {noun} configuration.",
            "Use only the contents of its spec section, with the server's field names (for example, "
            "max_age instead of maxAge). To apply a NACK resource as it is, run: %js apply FILE",
        )
    if isinstance(config.get("config"), dict) and "config" not in schema:  # the output of `info --json`
        config = config["config"] | {
            key: config[key] for key in {"stream_name"} & config.keys() & schema.keys()
        }
    return _convert_mapping(config, schema, noun, "")


def take_name(config: dict[str, Any], fields: Sequence[str], given: str | None, noun: str) -> str | None:
    """Remove the `fields` that name a `noun` from a configuration, and return that name or the `given` one.

    Raises CommandError if they differ.
    """
    for name in [config.pop(field) for field in fields if field in config]:
        if given and name != given:
            raise CommandError(
                f"The command names the {noun} {one_line(given, 60)}, but the configuration names it "
                f"{one_line(name, 60)}.",
                f"Specify the {noun} name in only one place.",
            )
        given = name
    return given


def read_config_file(path: Path, schema: Schema, noun: str) -> dict[str, Any]:
    """Read a `--config` file and return its validated configuration. Raises CommandError."""
    with explaining_read_errors(repr(str(path))), path.open("rb") as file:
        text = decode_text(file.read(_MAX_LENGTH * 4))
    return parse_config(text, schema, noun)


def format_config_value(value: Any, kind: Any) -> str:
    """Return a configuration value as a user would write it, such as "1h"; "none" if it is empty."""
    if value is None or (value == [] and isinstance(kind, ListOf)):
        return "none"
    if kind is DURATION and isinstance(value, int):
        return format_ns(value) if value else "none"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        item_type = kind.item_type if isinstance(kind, ListOf) else None
        return ", ".join(format_config_value(v, item_type) for v in value)
    if isinstance(value, dict):
        schema = kind if isinstance(kind, Mapping) else {}
        return (
            "{"
            + ", ".join(f"{k}: {format_config_value(v, schema.get(k))}" for k, v in sorted(value.items()))
            + "}"
        )
    return str(value) if value != "" else "none"


def _convert_mapping(fields: dict[Any, Any], schema: Schema, noun: str, path: str) -> dict[str, Any]:
    """Return `fields` with each value converted by the schema, and None values dropped.

    Raises CommandError for an unknown field or a bad value; `path` prefixes field names in the message.
    """
    config: dict[str, Any] = {}
    for key, value in fields.items():
        if not isinstance(key, str) or key not in schema:
            raise _unknown_field_error(str(key), fields, schema, noun, path)
        if value is None:
            continue
        config[key] = _convert_value(value, schema[key], f"{path}{key}", noun)
    return config


def _unknown_field_error(
    key: str, fields: dict[Any, Any], schema: Schema, noun: str, path: str
) -> CommandError:
    """Return the error for the unknown field `key`, which suggests the closest field or lists all."""
    normalized = re.sub(r"[^a-z0-9]+", "_", key.lower()).strip("_")
    synonym = _FIELD_SYNONYMS.get(normalized, "")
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
    return CommandError(f"The {noun} configuration has no field {key!r}{location}.", hint)


def _convert_value(value: Any, kind: Any, path: str, noun: str) -> Any:
    """Return `value` converted to `kind`, a FieldType or Schema. Raises CommandError naming `path`."""
    if isinstance(kind, Mapping):
        if isinstance(value, dict):
            return _convert_mapping(value, kind, noun, f"{path}.")
        raise _wrong_type_error(path, value, "a mapping", f"{{{_example_field(kind)}}}")
    if isinstance(kind, ListOf):
        if not isinstance(value, list):
            raise _wrong_type_error(path, value, kind.name, f"{path.rpartition('.')[2]}: {kind.example}")
        if kind.item_type is TEXT and "" in value:
            raise CommandError(
                f"{path} contains an empty string.",
                'A bare > has a special meaning in YAML, so put it in quotes: ">"',
            )
        return [_convert_value(v, kind.item_type, f"{path}[{i}]", noun) for i, v in enumerate(value)]
    assert isinstance(kind, FieldType)
    if isinstance(value, Scalar):
        value = value.text if kind is TEXT else value.value
    converted = _convert_scalar(value, kind)
    if isinstance(converted, int) and abs(converted) > kind.maximum:
        raise CommandError(
            f"The value {_short_repr(value)} is too large for {path}.", f"The maximum is {kind.maximum}."
        )
    if converted is not None:
        return converted
    if kind is DURATION and isinstance(value, int) and not isinstance(value, bool) and value > 0:
        raise CommandError(
            f"The value {value} for {path} has no unit, so it would be interpreted as nanoseconds.",
            f"Add a unit, for example: {value}s",
        )
    if isinstance(kind, Choice) and isinstance(value, str):
        *choices, last = kind.choices
        raise CommandError(
            f"{_short_repr(value)} is not a valid {path.rpartition('.')[2].replace('_', ' ')}.",
            f"Use {', '.join(choices)} or {last}.",
        )
    raise _wrong_type_error(path, value, kind.name, kind.example)


def check_no_conflict(body: Mapping[str, Any], merged: Mapping[str, Any], schema: Schema) -> None:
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
            f"The cell body sets {field} to {format_config_value(value, kind)}, but a flag sets it to "
            f"{format_config_value(current, kind)}.",
            "Set the field in only one place.",
        )


def _convert_scalar(value: Any, kind: FieldType) -> Any:
    """Return `value` as the server takes it for the type `kind`, or None if it is not of that type.

    Durations become nanoseconds, sizes bytes, and times RFC 3339 strings. A bare duration below 1 ms, other
    than 0 and -1, gives None. Raises CommandError for a lone surrogate.
    """
    is_int = isinstance(value, int) and not isinstance(value, bool)
    if isinstance(kind, Choice):
        word = value.lower() if isinstance(value, str) else ""
        word = {"work": "workqueue", "workq": "workqueue", "f": "file", "m": "memory"}.get(word, word)
        return word if word in kind.choices else None
    if kind is TEXT:
        return (
            str(value).lower()
            if isinstance(value, bool)
            else join_surrogates(value)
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
            return 0 if value == -1 else value if value == 0 or value >= _MIN_NANOSECONDS else None
        return parse_nanoseconds(value) if isinstance(value, str) else None
    if kind in (SIZE, MESSAGE_SIZE):
        return value if is_int else parse_size(value) if isinstance(value, str) else None
    if kind is TIME:
        return _to_timestamp(value)
    if kind is TEXT_MAP and isinstance(value, dict):
        return {join_surrogates(key): _metadata_text(v) for key, v in value.items()}
    return None


def _metadata_text(value: Any) -> str:
    """Return a metadata value as a string: scalars as they were written, anything else as JSON."""
    if isinstance(value, (str, Scalar)):
        return join_surrogates(value if isinstance(value, str) else value.text)
    return json.dumps(value, default=lambda v: v.value if isinstance(v, Scalar) else str(v))


def _to_timestamp(value: Any) -> str | None:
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


def _wrong_type_error(path: str, value: Any, expected: str, example: str) -> CommandError:
    """Return the error for a value at `path` that is not of the `expected` type."""
    hint = f"For example: {example}" if example else "Put it in quotes."
    return CommandError(f"{path} must be {expected}, not {_short_repr(value)}.", hint)


def _short_repr(value: Any) -> str:
    """Return a shortened repr of a value for an error message; "nothing" for None."""
    if value is None:
        return "nothing"
    if isinstance(value, str):
        return repr(value if len(value) <= 60 else value[:59] + "…")
    return reprlib.repr(value)


def _example_field(schema: Schema) -> str:
    """Return one example "field: value" that fits the schema, for a hint."""
    for key in ("subjects", "ack_policy", "history", "name", "src", "tags", "max_ack_pending"):
        if key in schema:
            kind = schema[key]
            return f"{key}: {getattr(kind, 'example', '') or 'ORDERS'}"
    return "name: value"
