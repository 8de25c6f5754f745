"""Read a deployment's files as text, and name the file or service in errors about it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

from natslab._util.files import decode_text, read_bytes
from natslab.errors import LabError
from natslab.servers.config.parser import MAX_TEXT


def read_text(path: Path) -> str:
    """Return the text of a file in any Unicode encoding. Raises LabError if it cannot be read."""
    try:
        return decode_text(read_bytes(path, MAX_TEXT), errors="replace")
    except (OSError, ValueError) as e:
        reason = e.strerror if isinstance(e, OSError) else e
        raise LabError(
            f"Cannot read {path}: {reason}.",
            "Specify a nats-server configuration, a Compose file or the output of `helm template`. Repeat "
            "--from for each file.",
        ) from None


@contextlib.contextmanager
def about(origin: str) -> Iterator[None]:
    """Prefix a LabError that the block raises with `origin`, a phrase such as "the pod nats-0 in a.yaml"."""
    try:
        yield
    except LabError as e:
        raise LabError(f"Cannot import {origin}. {e.what}", e.hint) from None
