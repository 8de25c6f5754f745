"""The JetStream features that older releases of nats-server lack, and messages that name them.

Up to 2.11 a server drops configuration fields that it does not know; later ones refuse them. No release
replies to an API subject that it does not know, and all of them store unknown headers without acting on them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from natslab._util.text import major_minor
from natslab.errors import ClientError

#: Field of a stream, source, consumer or snapshot request -> the first release that has it.
_FIELDS = {
    field: release
    for release, fields in {
        "2.10": "compression consumer_limits filter_subjects first_seq metadata subject_transform "
        "subject_transforms",
        "2.11": "allow_msg_ttl pause_until priority_groups priority_policy priority_timeout "
        "subject_delete_marker_ttl",
        "2.12": "allow_atomic allow_msg_counter allow_msg_schedules persist_mode",
        "2.12.5": "window_size",
        "2.14": "allow_batched consumer",
    }.items()
    for field in fields.split()
}
_REQUESTS = {
    "CONSUMER.PAUSE": "2.11",
    "CONSUMER.UNPIN": "2.11",
    "CONSUMER.RESET": "2.14",
    "CONSUMER.PEER.EVACUATE": "2.15",
    "STREAM.PEER.EVACUATE": "2.15",
    "STREAM.CANCEL_MOVE": "2.15",
    "SERVER.EVACUATE": "2.15",
}
_CONFIGURING = re.compile(r"STREAM\.(CREATE|UPDATE|RESTORE)\.|CONSUMER\.(DURABLE\.)?CREATE\.")


def is_older(version: str, release: str) -> bool:
    """Return whether a server's `version` precedes `release`; False if the version is unknown ("")."""
    numbers, first = (tuple(map(int, re.findall(r"\d+", text)[:3])) for text in (version, release))
    return () < numbers < first


def lacks_field(version: str, field: str) -> bool:
    """Return whether a server of this version is too old for a field of a request."""
    return is_older(version, _FIELDS[field])


def require_release(version: str, release: str, feature: str) -> None:
    """Raise ClientError, whose text begins with `feature`, if a server's `version` precedes `release`."""
    if is_older(version, release):
        series = ".".join(map(str, major_minor(version)))
        raise ClientError(
            f"{feature} needs nats-server {release} or later, but the server runs {series}.",
            "Upgrade the server.",
        )


def require_request(version: str, subject: str) -> None:
    """Raise ClientError if a server of this version lacks the API `subject` (without its prefix)."""
    for request, release in _REQUESTS.items():
        if f"{subject}.".startswith(f"{request}."):
            require_release(version, release, f"The request {request}")


def describe_dropped_fields(subject: str, request: Mapping[str, Any], reply: Mapping[str, Any]) -> list[str]:
    """Return a warning for each field of a create, update or restore request that the reply lacks.

    The reply decides, because the server that stores a stream may be older than the client's.
    """
    if not _CONFIGURING.match(subject) or not (stored := reply.get("config")):
        return []
    version = (stored.get("metadata") or {}).get("_nats.ver", "")  # reported since 2.11
    name = stored.get("name") or reply.get("name")
    return [
        f"the server ignored {field} of {name}, which needs nats-server {_FIELDS[field]} or later."
        for field in sorted(_list_used_fields(request.get("config", request)) - _list_used_fields(stored))
        if not version or lacks_field(version, field)
    ]


def predict_unsupported_fields(version: str, config: Mapping[str, Any]) -> list[str]:
    """Return a warning for each field of a configuration that a server of this version lacks."""
    return [
        f"{field} needs nats-server {_FIELDS[field]} or later, and this server is older."
        for field in sorted(_list_used_fields(config))
        if lacks_field(version, field)
    ]


def explain_unknown_field(description: str) -> tuple[str, str] | None:
    """Return (message, hint) if a server's error `description` refuses a field of a later release."""
    match = re.search(r'unknown field "(\w+)"|unknown priority policy: "prioritized"', description)
    if match is None or (match[1] and match[1] not in _FIELDS):
        return None
    setting, release = (match[1], _FIELDS[match[1]]) if match[1] else ("prioritized groups", "2.12")
    return f"This server does not support {setting}.", f"Omit that, or use nats-server {release} or later."


def _list_used_fields(config: Mapping[str, Any]) -> set[str]:
    """Return the fields of `_FIELDS` that have more than a default value, also in a mirror or source."""
    parts = [config, config.get("mirror") or {}, *(config.get("sources") or ())]
    return {field for part in parts for field in _FIELDS if _is_set(part.get(field))}


def _is_set(value: Any) -> bool:
    """Return whether a configuration value turns something on. The server's own metadata does not."""
    if isinstance(value, Mapping):
        return any(item for key, item in value.items() if not key.startswith("_nats."))
    return bool(value) and value not in ("none", "default")
