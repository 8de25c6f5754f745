"""Atomic file writes, and readers of text, JSON and YAML that limit size, nesting and expansion."""

from __future__ import annotations

import codecs
import contextlib
import io
import json
import os
import re
import shutil
import stat
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, cast

from natslab._system import files as system
from natslab._util.escaping import one_line
from natslab.errors import CommandError, NatslabError

if TYPE_CHECKING:
    import yaml

MB = 1 << 20
MAX_DEPTH = 100
MAX_FILE_SIZE = 256 * MB
MAX_DEVICE_SIZE = 1 * MB
MAX_YAML_SIZE = 1 * MB
MAX_YAML_VALUES = 100_000
MAX_GUNZIP_SIZE = 128 * MB
MAX_DAMAGED_LINES = 10_000  # after which a reader of JSON lines gives up

_CHECK_PATH = "Check that the path is correct and that the file is readable."
_TEMP_SUFFIX = ".natslab-tmp"
_DESCRIPTOR = re.compile(r"/dev/(?:std(?:out|err)$|fd/)")  # may lead to a file that the shell has open


class LimitError(ValueError):
    """Input exceeds a limit on size, nesting or expansion.

    The message is a clause that completes a sentence such as f"Cannot read {path}: {error}."
    """


class EncodingError(ValueError):
    """A file is not text that `decode_text` accepts; `line` is the first line that shows it.

    The message is a clause, like that of LimitError. It quotes nothing from the file.
    """

    def __init__(self, line: int) -> None:
        self._cause = f"line {line} is neither UTF-8 nor UTF-16 with a byte order mark"
        super().__init__(f"{self._cause}; save the file as UTF-8")

    def explain(self, file: object) -> tuple[str, str]:
        """Return the problem and the remedy for a NatslabError about `file`, a path or a name."""
        return f"{file} cannot be read: {self._cause}.", "If it is the right file, save it as UTF-8."


@contextlib.contextmanager
def explaining_read_errors(
    file: object, hint: str = _CHECK_PATH, error_type: type[NatslabError] = CommandError, limit_hint: str = ""
) -> Iterator[None]:
    """Turn the block's OSError, LimitError or EncodingError into `error_type`, which names `file`.

    `hint` is the remedy for an OSError, and also for a LimitError unless there is a `limit_hint`.
    """
    try:
        yield
    except OSError as e:
        raise error_type(f"{file} cannot be read: {e.strerror or e}.", hint) from None
    except LimitError as e:
        raise error_type(f"{file} cannot be read: {e}.", limit_hint or hint) from None
    except EncodingError as e:
        raise error_type(*e.explain(file)) from None


class Batch:
    """Files that are written under temporary names and take their places together; see `writing_together`."""

    def __init__(self) -> None:
        self._staged: list[tuple[Path | None, Path]] = []  # temporary file (None to remove), target

    @contextlib.contextmanager
    def open(self, path: Path, mode: int = 0o666, *, follow_link: bool = True) -> Iterator[IO[bytes]]:
        """Open the future content of `path` for writing. Raises OSError.

        An existing file keeps its permissions and, where allowed, its owner and group; a new one gets `mode`,
        less the umask. A symbolic link is followed unless `follow_link` is false. A device or pipe has no old
        state and is written directly. The content goes to a temporary file, which `commit` renames and an
        exception in the block deletes.
        """
        replace_link = not follow_link and path.is_symlink()
        if _DESCRIPTOR.match(str(path)) or (path.exists() and not path.is_file() and not replace_link):
            with path.open("ab") as out:
                yield out
            return
        target = Path(os.path.realpath(path)) if follow_link and path.is_symlink() else path
        temporary = _temporary_name(target)
        self._staged.append((temporary, target))
        try:
            replaces_file = not replace_link and target.exists()
            if replaces_file:  # on Windows, `copy_permissions` leaves privacy to `create_file`
                mode &= system.read_mode(target) | 0o700
            with open(temporary, "xb", opener=lambda name, _: system.create_file(name, mode)) as out:
                if replaces_file:
                    system.copy_permissions(target, out.fileno(), temporary)
                yield out
                if replaces_file:  # a power cut must not trade the old content for an empty file
                    out.flush()
                    os.fsync(out.fileno())
        except BaseException as error:
            _remove([temporary])
            self._staged.remove((temporary, target))
            if isinstance(error, OSError) and error.filename in (temporary, str(temporary)):
                error.filename = str(path)
            raise

    def write(self, path: Path, content: str | bytes, mode: int = 0o666) -> None:
        """Set the future content of `path` (text as UTF-8). Raises OSError.

        A link is replaced, not followed: the user has named the folder, but not what the link leads to.
        """
        with self.open(path, mode, follow_link=False) as out:
            out.write(content.encode() if isinstance(content, str) else content)

    def remove(self, path: Path) -> None:
        """Remove the file `path` when the batch is committed."""
        self._staged.append((None, path))

    def commit(self) -> None:
        """Rename all files into place, and delete those marked by `remove`.

        If a step fails or is interrupted, it undoes the earlier ones and raises.
        """
        if len(self._staged) == 1:
            _replace(*self._staged[0])
            return
        originals: list[tuple[Path, Path | None]] = []  # target, and where its old content is
        try:
            for temporary, target in self._staged:
                original = _temporary_name(target) if os.path.lexists(target) else None
                originals.append((target, original))
                if original is not None:
                    try:
                        os.link(target, original, follow_symlinks=False)
                    except (OSError, NotImplementedError):  # a file system without hard links
                        _replace(target, original)
                _replace(temporary, target)
        except BaseException:
            for target, original in reversed(originals):
                with contextlib.suppress(OSError):
                    if original is None:
                        target.unlink()
                    else:
                        _replace(original, target)
                        original.unlink()  # renaming one link of a file onto another leaves both
            raise
        _remove(original for _, original in originals)

    def discard(self) -> None:
        """Remove the temporary files that were not committed."""
        _remove(temporary for temporary, _ in self._staged)


@contextlib.contextmanager
def writing_together() -> Iterator[Batch]:
    """Yield a `Batch` of files to write, all or none: it is committed only if the block raises nothing."""
    batch = Batch()
    try:
        yield batch
        batch.commit()
    finally:
        batch.discard()


@contextlib.contextmanager
def rewriting(path: Path, mode: int = 0o666, *, follow_link: bool = True) -> Iterator[IO[bytes]]:
    """Open a temporary file that replaces `path` when the block ends without an exception.

    After an error or an interrupt, `path` is unchanged. See `Batch.open` for permissions, links and devices.
    Raises OSError, on entry if the folder is not writable.
    """
    with writing_together() as batch, batch.open(path, mode, follow_link=follow_link) as out:
        yield out


def write_atomic(path: Path, content: str | bytes, mode: int = 0o666) -> None:
    """Replace `path` with `content` (text as UTF-8), or leave it unchanged and raise OSError."""
    with rewriting(path, mode) as out:
        out.write(content.encode() if isinstance(content, str) else content)


@contextlib.contextmanager
def creating_folder(path: Path, mode: int = 0o777) -> Iterator[Path]:
    """Yield a temporary folder that becomes the new folder `path` if the block ends without an exception.

    Otherwise it is deleted.
    """
    temporary = _temporary_name(path)
    try:
        if mode & 0o077:
            temporary.mkdir(mode)
        else:
            system.make_private_folder(temporary)
        yield temporary
        system.retry_while_open(Path.rename, temporary, path)
    finally:
        shutil.rmtree(temporary, ignore_errors=True)


def append_line(path: Path, line: str, header: str = "") -> None:
    """Append a line to a text file, or leave the file as it was and raise OSError.

    An empty file gets the line `header` first. A last line that was cut off is ended first, so that it does
    not damage the new one. A file in UTF-16 is rewritten as UTF-8 first, and concurrent callers take turns.
    A missing file is created.
    """
    _convert_to_utf8(path)
    with path.open("a+b", buffering=0) as file:
        with contextlib.suppress(OSError):  # some network file systems have no locks
            system.lock_file(file.fileno(), wait=True)
        size = file.seek(0, os.SEEK_END)
        lines = [header, line] if header and not size else [line]
        content = "".join(f"{text}\n" for text in lines).encode(errors="replace")
        if size and system.read_at(file.fileno(), 1, size - 1) != b"\n":
            content = b"\n" + content
        try:
            while content:
                content = content[file.write(content) :]
        except BaseException:
            file.truncate(size)
            raise


def _convert_to_utf8(path: Path) -> None:
    """Replace a file that is in UTF-16 with its text in UTF-8; damaged lines stay so. Raises OSError."""
    if not path.is_file() or not is_utf16(system.read_shared(path, 2)[1]):
        return
    lock = path.with_name(f".{path.name}.lock{_TEMP_SUFFIX}")  # Windows cannot replace a file that is open
    try:
        with lock.open("ab") as file:
            with contextlib.suppress(OSError):
                system.lock_file(file.fileno(), wait=True)
            if is_utf16(content := path.read_bytes()):  # another caller may have been first
                write_atomic(path, _decode(content, MARK_DAMAGE)[0])
    finally:
        _remove([lock])


def is_stream(path: Path) -> bool:
    """Return whether `path` is a device, a pipe or an open descriptor, which a write only appends to."""
    is_special = os.path.exists(path) and not os.path.isfile(path) and not os.path.isdir(path)
    return is_special or bool(_DESCRIPTOR.match(str(path)))


def is_temporary(path: Path) -> bool:
    """Return whether `path` is named like the temporary file of a running or killed write."""
    return path.name.startswith(".") and path.name.endswith(_TEMP_SUFFIX)


def _temporary_name(target: Path) -> Path:
    """Return a random hidden path beside `target`, for its temporary file."""
    # 50 characters of four bytes each still fit into a file name.
    return target.with_name(f".{target.name[:50]}.{os.urandom(4).hex()}{_TEMP_SUFFIX}")


def _replace(temporary: Path | None, target: Path) -> None:
    """Rename `temporary` to `target`; if `temporary` is None, delete `target` if it exists."""
    if temporary is None:
        with contextlib.suppress(FileNotFoundError):
            system.remove_file(target)
    else:
        system.retry_while_open(os.replace, temporary, target)


def _remove(paths: Iterable[Path | None]) -> None:
    """Delete the files, skipping None and ignoring errors."""
    for path in filter(None, paths):
        with contextlib.suppress(OSError):
            path.unlink()


def read_bytes(path: Path, max_size: int = MAX_FILE_SIZE) -> bytes:
    """Return the content of a file, pipe or device. Raises OSError, or LimitError beyond `max_size` bytes.

    For a character device the limit is at most MAX_DEVICE_SIZE.
    """
    with path.open("rb") as source:
        status = os.fstat(source.fileno())
        if status.st_size > max_size:
            raise _too_large(max_size)
        if stat.S_ISCHR(status.st_mode):  # a device such as /dev/zero never ends
            max_size = min(max_size, MAX_DEVICE_SIZE)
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


def gunzip(content: bytes) -> bytes:
    """Decompress gzip data. Raises ValueError if it is damaged, LimitError beyond MAX_GUNZIP_SIZE bytes."""
    import gzip
    import zlib

    try:
        with gzip.open(io.BytesIO(content)) as source:
            return read_stream(cast("IO[bytes]", source), MAX_GUNZIP_SIZE)
    except (OSError, EOFError, zlib.error) as error:
        raise ValueError("its compressed data is damaged") from error


def read_text(path: Path, max_size: int = MAX_FILE_SIZE, hint: str = _CHECK_PATH) -> str:
    """Return a file's text, as `decode_text` decodes it. Raises CommandError with `hint` as its remedy."""
    with explaining_read_errors(one_line(str(path), 200), hint):
        return decode_text(read_bytes(path, max_size))


def read_json(path: Path, max_size: int = MAX_FILE_SIZE) -> Any:
    """Parse a JSON file in any encoding that `decode_text` accepts. Raises OSError or ValueError."""
    return load_json(decode_text(read_bytes(path, max_size)))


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
    return _load_yaml(text, loader, several=False)


def load_yaml_documents(text: str, loader: type[yaml.SafeLoader] | None = None) -> list[Any]:
    """Parse untrusted YAML like `load_yaml`, and return its non-empty documents."""
    return [document for document in _load_yaml(text, loader, several=True) if document is not None]


def _load_yaml(text: str, loader: type[yaml.SafeLoader] | None, *, several: bool) -> Any:
    """Check the limits, and return the list of documents in `text`, or unless `several` the only one."""
    import yaml  # slow to load

    if len(text) > MAX_YAML_SIZE:
        raise _too_large(MAX_YAML_SIZE)
    loader = loader or yaml.SafeLoader
    try:
        _check_yaml_events(yaml.parse(text, getattr(yaml, "CSafeLoader", loader)))
    except (yaml.YAMLError, UnicodeError):  # the fast parser rejects a few documents that the other accepts
        _check_yaml_events(yaml.parse(text, loader))
    try:
        return list(yaml.load_all(text, loader)) if several else yaml.load(text, loader)
    except (LookupError, AttributeError, TypeError, OverflowError) as error:  # as in `!!bool maybe`
        raise ValueError("a value does not match its YAML type") from error


@dataclass
class _Extent:
    """The size of a YAML node with its aliases expanded."""

    values: int = 1
    characters: int = 0
    depth: int = 0


#: PyYAML reads 1:30:00 as a number in base 60, in quadratic time.
_LONG_NUMBER = re.compile(r"[-+]?[0-9][0-9_:.]{4300}")


def _check_yaml_events(events: Iterable[Any]) -> None:
    """Measure a document from its parser events, without building it, and raise LimitError at a limit.

    The limits are on depth, values and characters; an alias inside itself and an overlong base-60 number also
    raise.
    """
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
                raise LimitError("it contains a number with more than 4,300 digits")
            anchor, node = event.anchor, _Extent(characters=len(event.value))
        elif isinstance(event, yaml.AliasEvent):
            if any(event.anchor == open_anchor for open_anchor, _ in stack):
                raise LimitError("it contains an alias that refers to itself")
            anchor, node = None, anchors.get(event.anchor, _Extent())
        else:
            continue
        if not isinstance(event, yaml.CollectionEndEvent):
            values += node.values
            characters += node.characters
        if values > MAX_YAML_VALUES:
            raise LimitError(f"it has more than {MAX_YAML_VALUES:,} values once aliases are expanded")
        if characters > MAX_YAML_SIZE:
            raise LimitError(f"it is larger than {MAX_YAML_SIZE // MB} MB once aliases are expanded")
        if len(stack) - 1 + node.depth > MAX_DEPTH:
            raise _too_deep()
        anchors[anchor] = node
        parent = stack[-1][1]
        parent.values += node.values
        parent.characters += node.characters
        parent.depth = max(parent.depth, node.depth + 1)


def describe_lines(numbers: Sequence[int]) -> str:
    """Name line numbers for a message: "line 3", "lines 3, 7", "lines 1, 2, 3, 4, 5 and 20 more"."""
    rest = f" and {len(numbers) - 5:,} more" if len(numbers) > 5 else ""
    return f"line{'s' * (len(numbers) > 1)} {', '.join(map(str, numbers[:5]))}{rest}"


def _too_deep() -> LimitError:
    """Return the LimitError for input that is nested deeper than MAX_DEPTH."""
    return LimitError(f"it is nested more than {MAX_DEPTH} levels deep")


def _too_large(max_size: int) -> LimitError:
    """Return the LimitError for input that is larger than `max_size` bytes."""
    size = f"{max_size // MB} MB" if max_size >= MB else f"{max_size:,} bytes"
    return LimitError(f"it is larger than {size}")


def decode_text(content: bytes, errors: str = "strict") -> str:
    """Decode the content of a text file: UTF-8, or UTF-16 with a byte order mark. A mark is removed.

    Raises EncodingError, also for a NUL character, which is what UTF-32 and unmarked UTF-16 decode to.
    With `errors="surrogateescape"`, bytes that are not UTF-8 are kept instead.
    """
    try:
        text = _decode(content, errors)[0]
    except UnicodeDecodeError:
        text = _decode(content, MARK_DAMAGE)[0]
    if (position := text.find("\0")) >= 0:
        raise EncodingError(text.count("\n", 0, position) + 1)
    return text


def decode_json_lines(content: bytes) -> str:
    """Decode like `decode_text`, but leave a line with undecodable bytes in the text, as invalid JSON.

    Raises EncodingError only if the whole file is in another encoding.
    """
    text = _decode(content, MARK_DAMAGE)[0]
    if re.match(r"[\0\x1a]*+[{\[]\0", text):
        raise EncodingError(1)
    return text


def is_utf16(content: bytes) -> bool:
    """Return whether `content` begins with a byte order mark of UTF-16."""
    return _decode(content[:2], MARK_DAMAGE)[1] != "utf-8"


def _decode(content: bytes, errors: str) -> tuple[str, str]:
    """Return the text of a file's content and the name of its encoding. Raises UnicodeDecodeError."""
    import webencodings

    text, encoding = webencodings.decode(content, webencodings.UTF8, errors)
    return text, encoding.name


#: The error handler that decodes bad bytes as SUB and NUL. No text has a NUL, so readers can tell the line.
MARK_DAMAGE = "natslab-mark-damage"
codecs.register_error(MARK_DAMAGE, lambda error: ("\x1a\0", cast(UnicodeDecodeError, error).end))
