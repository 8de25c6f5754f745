"""Read logs as people have them: compressed or not, in UTF-8 or UTF-16, with colours and line ends."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import re
import zlib
from collections.abc import Callable, Iterator
from typing import IO, Any, cast

from natslab._util.files import MARK_DAMAGE, EncodingError

MAX_LINE = 4000  # characters; the rest of a longer line is skipped
_MAX_RECORD = 2**15  # characters of an unfinished line that are kept, in case it is JSON with more records
_HEAD_SIZE = 4096  # bytes from which the format is recognised
_CHUNK_SIZE = 2**18  # bytes

_DECOMPRESSORS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}
_UNSUPPORTED = {
    b"PK\x03\x04": "it is a zip file. Unpack it, or give an audit archive to natslab doctor",
    b"\x28\xb5\x2f\xfd": "it is compressed with Zstandard. Pipe zstdcat's output to natslab explain -",
    b"LPKSHHRH": "it is a binary journal. Pipe the output of journalctl --file to natslab explain -",
}
_BINARY = re.compile("[\x01-\x06\x0e-\x1a]")
#: The NULs that a crash, or truncating a log that is open, leaves. Other encodings have shorter runs.
_PADDING = re.compile(r"^\0+|\0{4,}", re.MULTILINE)
#: A colour code: raw, as JSON, syslog and pagers write it, or with its escape character lost in a paste.
_COLOUR = re.compile(r"(?:\x1b|\\u001[bB]|\\x1b|#033|\^\[|␛|\ufffd)\[[\d;]{0,20}[mK]")
_BARE_COLOURED_LEVEL = re.compile(r"\[\[[\d;]{1,8}m([A-Z]{3})\[0m\]")
_JSON_ESCAPES = {"\\u003e": ">", "\\u003c": "<", "\\u0026": "&", "\\u0027": "'", "\\/": "/"}
#: Begins with the quote, because a search for a rare character is much faster.
_JSON_OPENING = re.compile(r'"(?:(?<=[{\[]")|(?<=[{\[] "))')
_JSON_START = re.compile(r'\[?\[? ?\{? ?"')
#: Between two objects, arrays or servers' lines. A string cannot hold these, because its quotes are escaped.
_JSON_SEPARATOR = re.compile(
    r'(?<=[}\]]),? ?(?=\{ ?"|\[")|(?<=:\[)(?=\[")|(?<=: \[)(?=\[")|(?<=[^\\]"), ?(?="\[\d+\] )'
)
_RECORD = re.compile(r"\[(?:\d+|INF|WRN|ERR|FTL|DBG|TRC)\](?::? (?!\[|\d{4}/))")
_WARNING = re.compile(r"\[(?:WRN|ERR|FTL)\] ")
_JSON_LINE_END = re.compile(r"(?<!\\)\\n(?=\[\d+\] )")  # in a string that holds a whole log


class UnreadableError(ValueError):
    """A log cannot be read, or not to its end. The message is the reason, as a clause."""


def read_lines(source: IO[bytes]) -> Iterator[list[str]]:
    """Yield a log's lines in batches, without colours and line ends. Raises UnreadableError.

    Lines that are not text are skipped, and the error about the first follows the last batch.
    """
    rest, number, first_skipped = "", 1, 0
    try:
        for chunk in _decode(source):
            text = rest + chunk
            text = _PADDING.sub("", text) if "\0" in text else text
            *lines, rest = split_lines(text)
            if (position := text.find("\0")) >= 0:
                first_skipped = first_skipped or number + text.count("\n", 0, position)
                lines = [line for line in lines if "\0" not in line]
            number += chunk.count("\n")
            # Keep one warning from the part that is dropped, so that the line is reported as unread.
            dropped = _WARNING.search(rest, _MAX_RECORD)
            rest = rest[:_MAX_RECORD] + (rest[dropped.start() - 40 : dropped.end() + 60] if dropped else "")
            yield lines
    except (EOFError, zlib.error, lzma.LZMAError, OSError) as e:
        yield [] if "\0" in rest else [rest]
        raise UnreadableError(
            getattr(e, "strerror", None) or "its compressed data is damaged or cut off"
        ) from e
    yield [] if "\0" in rest else [rest]
    if first_skipped:
        raise UnreadableError(str(EncodingError(first_skipped)))


def split_lines(text: str) -> list[str]:
    """Return a text's lines without colours; the last is what follows the final line end.

    Each record in a line of JSON becomes a line.
    """
    if "[0m" in text or "\x1b" in text:
        text = _BARE_COLOURED_LEVEL.sub(r"[\1]", _COLOUR.sub("", text))
    if "\\" in text:  # Docker's and journald's JSON
        for escape, character in _JSON_ESCAPES.items():
            text = text.replace(escape, character)
    text = text.replace("\xa0", " ")  # from a chat or a web page
    lines = (text.replace("\r\n", "\n").replace("\r", "\n") if "\r" in text else text).split("\n")
    has_json = text.startswith('"') or _JSON_OPENING.search(text)
    return [part for line in lines for part in _split_records(line)] if has_json else lines


def _split_records(line: str) -> list[str]:
    """Return the records in a line of JSON that is long or has several of a server's; else the line."""
    if not _JSON_START.match(line) or (len(line) <= MAX_LINE and len(_RECORD.findall(line)) < 2):
        return [line]
    return _JSON_SEPARATOR.split(_JSON_LINE_END.sub('", "', line))


def _decode(source: IO[bytes]) -> Iterator[str]:
    """Yield the text of a stream that may be compressed. Raises UnreadableError if it is not text."""
    import webencodings

    chunks = _read_chunks(source)
    head = next(chunks, b"")
    for magic, reason in _UNSUPPORTED.items():
        if head.startswith(magic):
            raise UnreadableError(reason)
    decoder = webencodings.IncrementalDecoder(webencodings.UTF8, MARK_DAMAGE)
    text = decoder.decode(head)
    if len(_BINARY.findall(text)) > max(8, len(text) // 10) and "\0" in text:
        raise UnreadableError(str(EncodingError(text.count("\n", 0, text.index("\0")) + 1)))
    yield text
    yield from map(decoder.decode, chunks)
    yield decoder.decode(b"", final=True)


def _read_chunks(source: IO[bytes]) -> Iterator[bytes]:
    """Yield a stream's content, decompressed if necessary, as it becomes readable."""
    head = source.read(_HEAD_SIZE)
    stream: Any = io.BufferedReader(cast(io.RawIOBase, _Rewound(head, source)), _CHUNK_SIZE)
    for magic, decompress in _DECOMPRESSORS.items():
        if head.startswith(magic):
            stream = decompress(stream)
    while chunk := stream.read1(_CHUNK_SIZE):  # unlike `read`, it returns what precedes damaged data
        yield chunk


class _Rewound(io.RawIOBase):
    """A stream, such as a pipe, with the bytes that were already read from it put back."""

    def __init__(self, head: bytes, rest: IO[bytes]) -> None:
        self._head, self._rest = head, rest

    def readable(self) -> bool:
        """Return True."""
        return True

    def readinto(self, buffer: bytearray) -> int:  # type: ignore[override]
        """Fill the start of `buffer`, and return the number of bytes; 0 at the end."""
        data, self._head = self._head or self._rest.read(len(buffer)), b""
        buffer[: len(data)] = data
        return len(data)
