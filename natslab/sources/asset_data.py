"""The data of the Snaps "stream" and "consumer", from a server's description of one."""

from __future__ import annotations

from typing import Any

_STATE = ("messages", "bytes", "first_seq", "last_seq", "num_subjects", "num_deleted", "consumer_count")
_COUNTS = ("num_ack_pending", "num_redelivered", "num_waiting", "num_pending")
_ORIGIN = ("name", "lag", "filter_subject", "subject_transforms", "external", "error")


def stream_data(name: str, info: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a Snap "stream" from a stream report, without fields that always change."""
    config, state = info.get("config") or {}, info.get("state") or {}
    data: dict[str, Any] = {
        "name": name,
        "config": config,
        "state": {key: state.get(key, 0) for key in _STATE},
        "kept": "events",
    }
    if mirror := info.get("mirror"):
        data["mirror"] = {key: mirror[key] for key in _ORIGIN if key in mirror}
    if sources := info.get("sources"):
        data["sources"] = [{key: source[key] for key in _ORIGIN if key in source} for source in sources]
    if suffix := name.removeprefix(config.get("name", name)):
        data = _qualify_origins(data, suffix) | {"config": _qualify_origins(config, suffix)}
    return data


def _qualify_origins(block: dict[str, Any], suffix: str) -> dict[str, Any]:
    """Return a copy of a stream's config or data in which origins of its own account end in `suffix`."""

    def qualify(origin: dict[str, Any]) -> dict[str, Any]:
        """Return a mirror or source with its name on the tape."""
        return origin if origin.get("external") else origin | {"name": f"{origin.get('name')}{suffix}"}

    result = dict(block)
    if block.get("mirror"):
        result["mirror"] = qualify(block["mirror"])
    if block.get("sources"):
        result["sources"] = [qualify(source) for source in block["sources"]]
    return result


def consumer_data(stream: str, info: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a Snap "consumer" from a consumer report: its config, counters and flags."""
    data: dict[str, Any] = {"stream": stream, "name": info["name"], "config": info.get("config") or {}}
    for key in ("delivered", "ack_floor"):
        pair = info.get(key) or {}
        data[key] = {part: pair.get(part, 0) for part in ("consumer_seq", "stream_seq")}
    data |= {key: info.get(key, 0) for key in _COUNTS}
    data |= {key: bool(info.get(key, False)) for key in ("paused", "push_bound")}
    return data
