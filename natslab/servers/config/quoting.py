"""Quote untrusted text for a nats-server configuration, so that it cannot inject settings."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.escaping import config_string
from natslab.errors import LabError


def quote(text: str) -> str:
    """Return `text` as a quoted, escaped value. Raises LabError if it has a lone surrogate."""
    quoted = config_string(text)
    _check_encodable(quoted)
    return quoted


def quote_key(text: str) -> str:
    """Return `text` as a quoted key. Raises LabError if that is impossible, since keys have no escapes."""
    _check_encodable(text)
    if not text or any(ord(c) < 0x20 for c in text) or ('"' in text and "'" in text):
        raise LabError(
            f"{text!r} cannot be used in a server configuration.",
            "Remove any control characters, and use only one kind of quotation mark.",
        )
    return f"'{text}'" if '"' in text else f'"{text}"'


def _check_encodable(text: str) -> None:
    """Raise LabError if `text` cannot be encoded as UTF-8."""
    try:
        text.encode("utf-8")
    except UnicodeEncodeError:
        raise LabError(
            f"{text!r} is not valid Unicode text.", "Remove or replace the invalid characters."
        ) from None


def quote_list(texts: Sequence[str]) -> str:
    """Return `texts` as a configuration list of quoted values: ["a", "b"]."""
    return "[" + ", ".join(quote(text) for text in texts) + "]"
