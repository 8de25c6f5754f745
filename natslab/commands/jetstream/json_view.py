"""Attribute access to the server's JSON: `info.state.messages`, `info.config.max_age`.

Empty fields that the server omits read as 0, False, "" or []. Durations are nanoseconds, as in the JSON.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from natslab.commands.jetstream.config_schema import CONSUMER, INT, STREAM, TEXT, FieldType, ListOf, Schema

STATE: Schema = {
    "messages": INT,
    "bytes": INT,
    "first_seq": INT,
    "last_seq": INT,
    "num_subjects": INT,
    "num_deleted": INT,
    "consumer_count": INT,
    "deleted": ListOf("", [], "", INT),
    "subjects": FieldType("", {}),
}
_CLUSTER: Schema = {
    "name": TEXT,
    "leader": TEXT,
    "raft_group": TEXT,
    "replicas": ListOf(
        "", [], "", {"name": TEXT, "current": FieldType("", False), "lag": INT, "active": INT}
    ),
}
_SOURCE: Schema = {"name": TEXT, "lag": INT, "filter_subject": TEXT}
STREAM_INFO: Schema = {
    "config": STREAM,
    "state": STATE,
    "cluster": _CLUSTER,
    "mirror": _SOURCE,
    "sources": ListOf("", [], "", _SOURCE),
    "alternates": ListOf("", []),
}
_SEQUENCE: Schema = {"consumer_seq": INT, "stream_seq": INT}
CONSUMER_INFO: Schema = {
    "stream_name": TEXT,
    "name": TEXT,
    "config": CONSUMER,
    "delivered": _SEQUENCE,
    "ack_floor": _SEQUENCE,
    "num_ack_pending": INT,
    "num_redelivered": INT,
    "num_waiting": INT,
    "num_pending": INT,
    "cluster": _CLUSTER,
    "push_bound": FieldType("", False),
    "paused": FieldType("", False),
    "pause_remaining": INT,
    "priority_groups": ListOf("", []),
}


class JsonObject(Mapping[str, Any]):
    """A read-only JSON object whose fields are also attributes. It compares and iterates like a dict."""

    def __init__(self, fields: Mapping[str, Any], schema: Schema | None = None) -> None:
        self._facts = fields
        self._schema = schema or {}

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or "_facts" not in self.__dict__:
            raise AttributeError(name)
        return get_field(self._facts, name, self._schema)

    def __getitem__(self, name: str) -> Any:
        return wrap_json(self._facts[name], self._schema.get(name))

    def __iter__(self) -> Iterator[str]:
        return iter(self._facts)

    def __len__(self) -> int:
        return len(self._facts)

    def __eq__(self, other: object) -> bool:
        return self._facts == (other._facts if isinstance(other, JsonObject) else other)

    __hash__ = None  # type: ignore[assignment]

    def __dir__(self) -> list[str]:
        return sorted({*super().__dir__(), *self._facts, *self._schema})

    def __repr__(self) -> str:
        return repr(dict(self._facts))


def wrap_json(value: Any, kind: Any = None) -> Any:
    """Return a JSON value with each dict, also inside lists, wrapped in a JsonObject.

    `kind` is the value's Schema or FieldType, if it is known.
    """
    if isinstance(value, dict):
        return JsonObject(value, kind if isinstance(kind, Mapping) else None)
    if isinstance(value, list):
        item_type = kind.item_type if isinstance(kind, ListOf) else None
        return [wrap_json(v, item_type) for v in value]
    return value


def get_field(fields: Mapping[str, Any], name: str, schema: Schema) -> Any:
    """Return the field `name` wrapped for attribute access, or its empty value if the server omitted it.

    Raises AttributeError if neither `fields` nor the schema has it.
    """
    kind = schema.get(name)
    if name in fields:
        return wrap_json(fields[name], kind)
    if isinstance(kind, Mapping):
        return JsonObject({}, kind)
    if isinstance(kind, FieldType):
        return kind.zero.copy() if isinstance(kind.zero, (list, dict)) else kind.zero
    raise AttributeError(
        f"there is no field {name!r}; the available fields are {', '.join(sorted({*fields, *schema}))}"
    )
