"""Find the stored streams and consumers that a server would leave out, because they exceed its limits.

It only logs that, and an interest stream without its consumers then deletes its messages. Limits on totals,
such as max_file, do not apply to what is already stored.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from natslab._util.files import MB, load_json, read_bytes
from natslab._util.times import parse_duration
from natslab.servers.store.contents import owner_of
from natslab.servers.store.encryption import EncryptedFolder


def find_excess(
    stream: Path, server: Mapping[str, Any], account: Mapping[str, Any], keys: Sequence[str]
) -> Iterator[str]:
    """Yield a phrase for each limit that the stream in this folder, or one of its consumers, exceeds.

    `server` is the block `jetstream.limits`, and `account` the `jetstream` block of the stream's account.
    `keys` decrypt the configurations.
    """
    if not server and not account:
        return
    context = owner_of(stream) + stream.name
    if config := _read_config(stream, context, keys):
        window = (parse_duration(str(server.get("duplicate_window"))) or 0) * 1e9
        size = config.get("max_bytes")
        exceeded = {
            "duplicate_window": _exceeds(config.get("duplicate_window"), round(window)),
            "disk_max_stream_bytes": _exceeds(size, account.get("disk_max_stream_bytes")),
            "max_bytes_required": account.get("max_bytes_required") and size in (None, 0, -1),
        }
        yield from (f"the stream {stream.name}, which {name} excludes" for name in exceeded if exceeded[name])
    for consumer in sorted(stream.glob("obs/*")):
        config = _read_config(consumer, f"{context}.{consumer.name}", keys)
        for field, name, limits in (
            ("max_ack_pending", "max_ack_pending", server),
            ("max_ack_pending", "max_ack_pending", account),
            ("max_batch", "max_request_batch", server),
        ):
            if _exceeds(config.get(field), limits.get(name)):
                yield f"the consumer {stream.name} > {consumer.name}, which {name} excludes"


def _exceeds(value: object, limit: object) -> bool:
    """Return whether a number is above a limit that is set and positive."""
    return isinstance(value, int) and isinstance(limit, int) and 0 < limit < value


def _read_config(folder: Path, context: str, keys: Sequence[str]) -> dict[str, Any]:
    """Return the configuration of the stream or consumer in a folder; {} if it cannot be read."""
    with contextlib.suppress(OSError, ValueError):
        content = read_bytes(folder / "meta.inf", MB)
        if (folder / "meta.key").exists():
            encrypted = EncryptedFolder(folder, context)
            content = next(filter(None, (encrypted.decrypt(content, key) for key in keys)), b"")
        if isinstance(config := load_json(content), dict):
            return config
    return {}
