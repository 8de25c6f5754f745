"""The message types of the JetStream API and of services, and their JSON Schemas.

The schemas are built from natslab's field tables. New server versions add fields, so unknown fields are
allowed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.commands.jetstream.config_schema import (
    BOOL,
    CONSUMER,
    DURATION,
    INT,
    SIZE,
    STREAM,
    TEXT,
    TEXT_LIST,
    TEXT_MAP,
    TIME,
    Choice,
    ListOf,
    Schema,
)
from natslab.commands.jetstream.json_view import CONSUMER_INFO, STREAM_INFO

_ERROR: Schema = {"code": INT, "err_code": INT, "description": TEXT}
_PAGE: Schema = {"total": INT, "offset": INT, "limit": INT}
_SUCCESS: Schema = {"success": BOOL}
_MESSAGE: Schema = {"subject": TEXT, "seq": INT, "data": TEXT, "hdrs": TEXT, "time": TIME}
_USAGE: Schema = {"memory": SIZE, "storage": SIZE, "streams": INT, "consumers": INT}
_SERVICE: Schema = {"name": TEXT, "id": TEXT, "version": TEXT, "metadata": TEXT_MAP}
_ENDPOINT: Schema = {"name": TEXT, "subject": TEXT, "queue_group": TEXT}

#: For each message type, its fields and the names of the required ones.
_JETSTREAM: dict[str, tuple[Schema, tuple[str, ...]]] = {
    "account_info_response": ({**_USAGE, "domain": TEXT}, ("memory", "storage", "streams", "consumers")),
    "consumer_configuration": (CONSUMER, ()),
    "consumer_create_request": (
        {"stream_name": TEXT, "config": CONSUMER, "action": TEXT, "pedantic": BOOL},
        ("stream_name", "config"),
    ),
    "consumer_create_response": (CONSUMER_INFO, ("stream_name", "name")),
    "consumer_delete_response": (_SUCCESS, ("success",)),
    "consumer_getnext_request": (
        {
            "batch": INT, "expires": DURATION, "no_wait": BOOL, "max_bytes": SIZE, "idle_heartbeat": DURATION,
            "group": TEXT, "min_pending": INT, "min_ack_pending": INT, "id": TEXT, "priority": INT,
        },
        (),
    ),
    "consumer_info_response": (CONSUMER_INFO, ("stream_name", "name")),
    "consumer_list_response": (
        {**_PAGE, "consumers": ListOf("a list", [], "", CONSUMER_INFO)}, ("consumers",),
    ),
    "consumer_names_response": ({**_PAGE, "consumers": TEXT_LIST}, ("consumers",)),
    "consumer_pause_request": ({"pause_until": TIME}, ()),
    "consumer_pause_response": (
        {"paused": BOOL, "pause_until": TIME, "pause_remaining": DURATION},
        ("paused",),
    ),
    "pub_ack_response": (
        {
            "stream": TEXT, "seq": INT, "domain": TEXT, "duplicate": BOOL, "val": TEXT, "batch": TEXT,
            "count": INT,
        },
        ("stream",),
    ),
    "stream_configuration": (STREAM, ()),
    "stream_create_request": ({**STREAM, "pedantic": BOOL}, ("name",)),
    "stream_create_response": (STREAM_INFO, ("config", "state")),
    "stream_delete_response": (_SUCCESS, ("success",)),
    "stream_info_request": ({"deleted_details": BOOL, "subjects_filter": TEXT, "offset": INT}, ()),
    "stream_info_response": (STREAM_INFO, ("config", "state")),
    "stream_list_response": ({**_PAGE, "streams": ListOf("a list", [], "", STREAM_INFO)}, ("streams",)),
    "stream_msg_delete_request": ({"seq": INT, "no_erase": BOOL}, ("seq",)),
    "stream_msg_delete_response": (_SUCCESS, ("success",)),
    "stream_msg_get_request": (
        {
            "seq": INT, "last_by_subj": TEXT, "next_by_subj": TEXT, "batch": INT, "max_bytes": SIZE,
            "multi_last": TEXT_LIST, "up_to_seq": INT, "up_to_time": TIME, "start_time": TIME, "no_hdr": BOOL,
        },
        (),
    ),
    "stream_msg_get_response": ({"message": _MESSAGE}, ("message",)),
    "stream_names_response": ({**_PAGE, "streams": TEXT_LIST}, ("streams",)),
    "stream_purge_request": ({"filter": TEXT, "seq": INT, "keep": INT}, ()),
    "stream_purge_response": ({**_SUCCESS, "purged": INT}, ("success", "purged")),
    "stream_update_response": (STREAM_INFO, ("config", "state")),
}  # fmt: skip
_MICRO: dict[str, tuple[Schema, tuple[str, ...]]] = {
    "info_response": (
        {
            **_SERVICE,
            "description": TEXT,
            "endpoints": ListOf("a list", [], "", {**_ENDPOINT, "metadata": TEXT_MAP}),
        },
        ("name", "id", "version"),
    ),
    "ping_response": (_SERVICE, ("name", "id", "version")),
    "stats_response": (
        {
            **_SERVICE,
            "started": TIME,
            "endpoints": ListOf(
                "a list",
                [],
                "",
                {
                    **_ENDPOINT,
                    "num_requests": INT,
                    "num_errors": INT,
                    "last_error": TEXT,
                    "processing_time": DURATION,
                    "average_processing_time": DURATION,
                },
            ),
        },
        ("name", "id", "version", "started"),
    ),
}
MESSAGES = {f"io.nats.jetstream.api.v1.{name}": spec for name, spec in _JETSTREAM.items()} | {
    f"io.nats.micro.v1.{name}": spec for name, spec in _MICRO.items()
}


def build_schema(type: str) -> dict[str, Any]:
    """Return the JSON Schema of a type in MESSAGES; a response's schema also accepts an API error."""
    declared, required = MESSAGES[type]
    is_response = type.endswith("_response")
    fields = {**({"type": TEXT, "error": _ERROR} if is_response else {}), **declared}
    document: dict[str, Any] = {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$id": type,
        **_object_schema(fields),
    }
    if is_response and required:
        document["anyOf"] = [{"required": list(required)}, {"required": ["error"]}]
    elif required:
        document["required"] = list(required)
    return document


def _object_schema(fields: Schema) -> dict[str, Any]:
    """Return the JSON Schema of an object with these fields, none of them required."""
    return {"type": "object", "properties": {name: _field_schema(kind) for name, kind in fields.items()}}


def _field_schema(kind: Any) -> dict[str, Any]:
    """Return the JSON Schema of a field type; {} (any value) for a type without an equivalent."""
    if isinstance(kind, Mapping):
        return {**_object_schema(kind), "type": ["object", "null"]}
    if isinstance(kind, ListOf):
        return {
            "type": ["array", "null"],
            **({"items": _field_schema(kind.item_type)} if kind.item_type is not None else {}),
        }
    if isinstance(kind, Choice):
        return {"enum": list(kind.choices)}
    if kind in (INT, DURATION, SIZE):
        return {"type": "integer"}
    if kind is TIME:
        return {"type": "string", "format": "date-time"}
    if kind is TEXT_MAP:
        return {"type": ["object", "null"], "additionalProperties": {"type": "string"}}
    return {"type": "boolean"} if kind == BOOL else {"type": "string"} if kind == TEXT else {}
