"""Lines of the client protocol as `--explain` shows them; … stands for what is not known before."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from natslab.commands.common.context import Context
from natslab.commands.common.results import one_line

INBOX = "_INBOX.…"


def frame(subject: str, reply: str, headers: Sequence[tuple[str, ...]], payload: bytes) -> list[str]:
    """A message that is published."""
    reply = f" {reply}" if reply else ""
    shown = one_line(payload)
    if not headers:
        return [f"PUB {one_line(subject)}{reply} {len(payload)}", shown]
    block = "NATS/1.0\r\n" + "".join(f"{k}: {v}\r\n" for k, v in headers) + "\r\n"
    size = len(block.encode("utf-8", "replace"))
    return [
        f"HPUB {one_line(subject)}{reply} {size} {size + len(payload)}",
        "NATS/1.0",
        *(one_line(f"{k}: {v}") for k, v in headers),
        "",
        shown,
    ]


def requested(subject: str, body: Mapping[str, Any] | None = None) -> list[str]:
    """A request with a body of JSON, or without one."""
    text = json.dumps(body, ensure_ascii=False) if body else ""
    return [f"PUB {subject} {INBOX} {len(text.encode())}", text]


def ask(subject: str, body: Mapping[str, Any] | None = None) -> list[str]:
    """A request to the JetStream API; `subject` is without its prefix."""
    return requested(f"$JS.API.{subject}", body)


def value_of(line: Context, name: str, unsaid: str = "…") -> str:
    """What the line says for an argument or a flag, or `unsaid`."""
    return one_line(str(line.values.get(name) or unsaid))
