"""Atomic file writes, and readers of text, JSON and YAML that limit size, nesting and expansion."""

from __future__ import annotations

import codecs
import contextlib
import json
import os
import re
import secrets
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any

if TYPE_CHECKING:
    import yaml

MB = 1 << 20
MAX_DEPTH = 100
MAX_FILE_SIZE = 256 * MB
MAX_YAML_SIZE = 1 * MB
MAX_YAML_VALUES = 100_000


class LimitError(ValueError):
    """Input exceeds a limit on size, nesting or expansion.

    The message is a clause that completes a sentence such as f"Cannot read {path}: {error}."
    """


@contextlib.contextmanager
def rewriting(path: Path, mode: int = 0o666) -> Iterator[IO[bytes]]:
    """Open a temporary file that replaces `path` when the block ends without an exception.

    After an error or an interrupt, `path` is unchanged. An existing file keeps its permissions; a new one
    gets `mode`, less the umask. A symbolic link is followed; a device or pipe is written directly.

    Raises OSError, on entry if the folder is not writable.
    """
    if path.exists() and not path.is_file():
        with path.open("wb") as out:
            yield out
        return
    target = Path(os.path.realpath(path)) if path.is_symlink() else path
    temporary = _temporary_name(target)
    try:
        with open(temporary, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as out:
            if target.exists():
                os.chmod(temporary, target.stat().st_mode & 0o777)
            yield out
            out.flush()
            os.fsync(out.fileno())  # some file systems report a full disk only now
        os.replace(temporary, target)
    except BaseException as error:
        with contextlib.suppress(OSError):
            temporary.unlink()
        if isinstance(error, OSError) and error.filename in (temporary, str(temporary)):
            error.filename = str(path)
        raise


def write_atomic(path: Path, content: str | bytes, mode: int = 0o666) -> None:
    """Replace `path` with `content` (text as UTF-8), or leave it unchanged and raise OSError.

    See `rewriting` for `mode`, links and devices.
    """
    with rewriting(path, mode) as out:
        out.write(content.encode() if isinstance(content, str) else content)


def _temporary_name(target: Path) -> Path:
    # 50 characters of four bytes each still fit into a file name.
    return target.with_name(f".{target.name[:50]}.{secrets.token_hex(4)}")


def read_bytes(path: Path, max_size: int = MAX_FILE_SIZE) -> bytes:
    """Return the content of a file, pipe or device. Raises OSError, or LimitError beyond `max_size` bytes."""
    with path.open("rb") as source:
        if os.fstat(source.fileno()).st_size > max_size:
            raise _too_large(max_size)
        return read_stream(source, max_size)


def read_stream(source: IO[bytes], max_size: int = MAX_FILE_SIZE) -> bytes:
    """Read a binary stream to its end. Raises LimitError as soon as it exceeds `max_size` bytes."""
    chunks, size = [], 0
    while chunk := source.read(MB):
        size += len(chunk)
        if size > max_size:
            raise _too_large(max_size)
        chunks.append(chunk)
    return b"".join(chunks)


def read_json(path: Path, max_size: int = MAX_FILE_SIZE) -> Any:
    """Parse a JSON file in any encoding that `decoded` accepts. Raises OSError or ValueError."""
    return load_json(decoded(read_bytes(path, max_size)))


def load_json(content: str | bytes | bytearray, **options: Any) -> Any:
    """Parse untrusted JSON like `json.loads`, which receives `options`.

    Raises ValueError; beyond MAX_DEPTH levels a LimitError, so that callers can recurse into the result.
    """
    try:
        value = json.loads(content, **options)
    except RecursionError:
        raise _too_deep() from None
    if len(content) > 2 * MAX_DEPTH:
        check_depth(value)
    return value


def check_depth(value: object) -> None:
    """Raise LimitError if the dicts and lists in `value` are nested more than MAX_DEPTH levels deep."""
    level = [value] if isinstance(value, dict | list) else []
    for _ in range(MAX_DEPTH):
        level = [
            child
            for parent in level
            for child in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(child, (dict, list))
        ]
        if not level:
            return
    raise _too_deep()


def load_yaml(text: str, loader: type[yaml.SafeLoader] | None = None) -> Any:
    """Parse one untrusted YAML document, with `yaml.SafeLoader` or a subclass of it.

    Raises yaml.YAMLError for bad syntax, ValueError for a bad value, and LimitError if the document exceeds
    MAX_YAML_SIZE, MAX_YAML_VALUES or MAX_DEPTH once its aliases are expanded.
    """
    import yaml  # slow to load

    if len(text) > MAX_YAML_SIZE:
        raise _too_large(MAX_YAML_SIZE)
    loader = loader or yaml.SafeLoader
    try:
        _check_yaml_events(yaml.parse(text, getattr(yaml, "CSafeLoader", loader)))
    except (yaml.YAMLError, UnicodeError):  # the fast parser rejects a few documents that the other accepts
        _check_yaml_events(yaml.parse(text, loader))
    try:
        return yaml.load(text, loader)
    except (LookupError, AttributeError, TypeError, OverflowError) as error:  # as in `!!bool maybe`
        raise ValueError("a value does not fit its YAML type") from error


@dataclass
class _Extent:
    """The size of a YAML node with its aliases expanded."""

    values: int = 1
    characters: int = 0
    depth: int = 0


#: PyYAML reads 1:30:00 as a number in base 60, in quadratic time.
_LONG_NUMBER = re.compile(r"[-+]?[0-9][0-9_:.]{4300}")


def _check_yaml_events(events: Iterable[Any]) -> None:
    """Measure a document from its parser events, without building it, and raise LimitError at a limit."""
    import yaml

    anchors: dict[str | None, _Extent] = {}
    stack: list[tuple[str | None, _Extent]] = [(None, _Extent())]
    values = characters = 0
    for event in events:
        if isinstance(event, yaml.CollectionStartEvent):
            stack.append((event.anchor, _Extent(depth=1)))
            values += 1
            if len(stack) > MAX_DEPTH + 1:
                raise _too_deep()
            continue
        if isinstance(event, yaml.CollectionEndEvent):
            anchor, node = stack.pop()
        elif isinstance(event, yaml.ScalarEvent):
            if not event.style and ":" in event.value and _LONG_NUMBER.match(event.value):
                raise LimitError("it has a number of more than 4,300 digits")
            anchor, node = event.anchor, _Extent(characters=len(event.value))
        elif isinstance(event, yaml.AliasEvent):
            if any(event.anchor == open_anchor for open_anchor, _ in stack):
                raise LimitError("it has an alias that contains itself")
            anchor, node = None, anchors.get(event.anchor, _Extent())
        else:
            continue
        if not isinstance(event, yaml.CollectionEndEvent):
            values += node.values
            characters += node.characters
        if values > MAX_YAML_VALUES:
            raise LimitError(f"it has more than {MAX_YAML_VALUES:,} values, with aliases expanded")
        if characters > MAX_YAML_SIZE:
            raise LimitError(f"it is larger than {MAX_YAML_SIZE // MB} MB, with aliases expanded")
        if len(stack) - 1 + node.depth > MAX_DEPTH:
            raise _too_deep()
        anchors[anchor] = node
        parent = stack[-1][1]
        parent.values += node.values
        parent.characters += node.characters
        parent.depth = max(parent.depth, node.depth + 1)


def _too_deep() -> LimitError:
    return LimitError(f"it is nested more than {MAX_DEPTH} levels deep")


def _too_large(max_size: int) -> LimitError:
    size = f"{max_size // MB} MB" if max_size >= MB else f"{max_size:,} bytes"
    return LimitError(f"it is larger than {size}")


def decoded(content: bytes) -> str:
    """The text of a file: UTF-8, or UTF-16 and UTF-32 with their mark, as Windows shells write them.

    Raises UnicodeDecodeError, a ValueError, for what is no text.
    """
    for mark, encoding in _MARKS:
        if content.startswith(mark):
            return content.decode(encoding)
    return content.decode("utf-8")


_MARKS = (
    (codecs.BOM_UTF8, "utf-8-sig"),
    (codecs.BOM_UTF32_LE, "utf-32"),  # before UTF-16, whose mark it begins with
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
