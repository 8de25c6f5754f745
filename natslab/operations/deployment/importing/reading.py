"""Read a deployment's files and values, and refer to them in messages without quoting a secret."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path

from natslab._util.files import LimitError, decode_text, explaining_read_errors, read_bytes
from natslab.errors import LabError
from natslab.servers.config.parser import MAX_TEXT, VARIABLE_NAME

WOULD_NOT_START = "Outside the lab, nats-server would not start:"


def read_text(path: Path) -> str:
    """Return the text of a file. Raises LabError if it cannot be read."""
    return decode_content(path, read_content(path))


def decode_content(path: Path, content: bytes, errors: str = "strict") -> str:
    """Decode the content of the file at `path` like `decode_text`. Raises LabError if it is not text."""
    with explaining_read_errors(path, error_type=LabError):
        return decode_text(content, errors)


def read_content(path: Path) -> bytes:
    """Return the bytes of a file. Raises LabError if it cannot be read."""
    try:
        return read_bytes(path, MAX_TEXT)
    except (OSError, ValueError) as e:
        reason = e.strerror if isinstance(e, OSError) else e
        raise LabError(
            f"Cannot read {path}: {reason}.",
            "Specify a nats-server configuration, a Compose file or the output of `helm template`. Repeat "
            "--from for each file.",
        ) from None


@contextlib.contextmanager
def about(origin: str) -> Iterator[None]:
    """Turn the block's LabError or LimitError into a LabError about `origin`, such as "the pod nats-0"."""
    try:
        yield
    except LabError as e:
        raise LabError(f"Cannot import {origin}. {e.what}", e.hint) from None
    except LimitError as e:
        raise LabError(
            f"Cannot import {origin}: {e}.",
            "Look for variables or files that are repeated inside each other.",
        ) from None


def describe_variable(name: str, text: str, start: int) -> str:
    """Return a phrase for the variable whose $ is at `start`, without its name if that may be a secret.

    In a password such as tea$time, the "name" is a part of the password.
    """
    starts_word = text[max(0, start - 1) : start] in " \t\n=:/\"'"
    if text.startswith("${", start) or (starts_word and VARIABLE_NAME.fullmatch(name)):
        return f"the variable {name[:60]}"
    return "a variable after a $ in one of its values"


def shorten_argument(value: str) -> str:
    """Return a name or path for a message, without another flag's value that was joined to it by mistake."""
    return re.sub(r"(?s)(?:=|\s-|(?<=-pass)\s|(?<=-auth)\s).*", "…", value[:200])


def parse_go_integer(text: str) -> int | None:
    """Return an integer of up to 64 bits in Go's notation, where 010 is 8; None if it is not one."""
    if not re.fullmatch(r"[-+]?[0-9]\w{0,100}", text, re.ASCII):
        return None
    try:
        number = int(text, 8 if re.match(r"[-+]?0[0-9_]", text) else 0)
    except ValueError:
        return None
    return number if -(2**63) <= number < 2**64 else None
