"""Output files. `may_replace` alone decides whether natslab may replace or remove a file of a user's folder.

The writers here record the SHA-256 of each file in the user's data folder, so that the proof works for every
format and adds nothing to the file or its folder. A page can also carry its proof along; see `add_checksum`.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import itertools
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO

from natslab._util.escaping import one_line
from natslab._util.files import MB, Batch, is_stream, read_bytes, write_atomic
from natslab._util.text import join_names
from natslab._util.xdg import xdg_home
from natslab.errors import CommandError, LabError

HTML_COMMENT, HASH_COMMENT = "<!-- {} -->", "# {}"

#: Receives a file's content, and returns whether natslab wrote exactly that. It may raise ValueError.
Proof = Callable[[bytes], bool]

_MAX_VERSIONS = 20  # digests kept for each file, because a rewind or git can bring an earlier version back
_unsaved_records: dict[Path, list[str]] = {}  # those that the data folder did not accept


class ExistingFileError(CommandError, LabError):
    """An output would replace a file that natslab cannot prove to be its own. Nothing was written."""


def may_replace(
    path: Path, *, force: bool = False, proof: Proof | None = None, follow_link: bool = False
) -> bool:
    """Return whether natslab may write or remove `path`.

    It may if nothing is there, if the user has passed `force`, or if natslab wrote the file and it has not
    changed since. That is shown by the record of `writing_outputs` or by the line of `add_checksum`. Files
    with a record of their own, such as a folder's manifest, pass a `proof`, which replaces those two.

    A symbolic link is the user's, unless `follow_link` says that the user named it as the output. The file
    that it leads to then counts, and a device or pipe is accepted because it has no content to lose.
    """
    if force or (follow_link and is_stream(path)):
        return True
    if follow_link:
        path = Path(os.path.realpath(path))
    if not os.path.lexists(path):
        return True
    try:
        if path.is_symlink() or not path.is_file():
            return False
        if proof is not None:
            return proof(read_bytes(path))
        digests = _read_record(_resolve_folder(path))
        return (bool(digests) and _hash_file(path) in digests) or has_checksum(read_bytes(path))
    except (OSError, ValueError):
        return False


def check_outputs(*paths: Path, force: bool = False, follow_link: bool = True) -> None:
    """Raise ExistingFileError unless `may_replace` accepts all paths. Call it before the work starts.

    Pass `follow_link=False` if natslab chose the names, as for the files in a folder that the user named.
    """
    for path in paths:
        if os.path.isdir(path) and (follow_link or not os.path.islink(path)):
            raise ExistingFileError(
                f"{one_line(str(path), 200)} cannot be written because it is a folder.",
                "Choose another path.",
            )
    kept = [p for p in paths if not may_replace(p, force=force, follow_link=follow_link)]
    if kept:
        names = join_names([one_line(str(path), 200) for path in kept])
        exists, it, has = ("exists", "it", "it has") if len(kept) == 1 else ("exist", "them", "they have")
        raise ExistingFileError(
            f"{names} already {exists}, and natslab has no record of writing {it}, or {has} changed since.",
            f"Nothing was written. Choose another path, or replace {it} with --force (force=True in Python).",
        )


class OutputBatch(Batch):
    """A `Batch` that replaces and removes only what `may_replace` accepts, and records what it writes."""

    def __init__(self, force: bool, record: bool) -> None:
        super().__init__()
        self._force, self._record = force, record

    @contextlib.contextmanager
    def open(self, path: Path, mode: int = 0o666, *, follow_link: bool = True) -> Iterator[IO[bytes]]:
        """Open the future content of `path`, as `Batch.open` does. Also raises ExistingFileError."""
        check_outputs(path, force=self._force, follow_link=follow_link)
        with super().open(path, mode, follow_link=follow_link) as out:
            yield out

    def commit(self) -> None:
        """Put the files in place. Raises ExistingFileError if a user's file has appeared in the meantime."""
        check_outputs(*(target for _, target in self._staged), force=self._force, follow_link=False)
        digests = {target: _hash_file(new) for new, target in self._staged if new and self._record}
        super().commit()
        for target, digest in digests.items():
            _add_record(_resolve_folder(target), digest)


@contextlib.contextmanager
def writing_outputs(*, force: bool = False, record: bool = True) -> Iterator[OutputBatch]:
    """Yield a batch of outputs to write, all or none. Raises ExistingFileError or OSError.

    Pass `record=False` for files that cannot be generated again, such as keys: only `force` replaces those.
    """
    batch = OutputBatch(force, record)
    try:
        yield batch
        batch.commit()
    finally:
        batch.discard()


@contextlib.contextmanager
def writing_output(path: Path, *, force: bool = False) -> Iterator[IO[bytes]]:
    """Open an output that the user named. It is written only if the block ends without an exception.

    Raises ExistingFileError or OSError, already on entry where possible.
    """
    with writing_outputs(force=force) as batch, batch.open(path) as out:
        yield out


def write_output(path: Path, content: str | bytes, *, force: bool = False) -> None:
    """Write `content` (text as UTF-8) to an output that the user named. Raises like `writing_output`."""
    with writing_output(path, force=force) as out:
        out.write(content.encode() if isinstance(content, str) else content)


def choose_path(default: Path) -> Path:
    """Return the first of `default`, NAME-2.EXT, NAME-3.EXT and so on that `may_replace` accepts."""
    numbered = (default.with_stem(f"{default.stem}-{n}") for n in itertools.count(2))
    return next(path for path in itertools.chain([default], numbered) if may_replace(path))


def add_checksum(content: bytes, comment: str = HTML_COMMENT) -> bytes:
    """Return a file's content with a last line, in this style of comment, that holds its SHA-256."""
    line = comment.format(f"Generated by natslab, SHA-256 {hashlib.sha256(content).hexdigest()}")
    return content + f"\n{line}\n".encode()


def has_checksum(content: bytes) -> bool:
    """Return whether `content` is an unchanged result of `add_checksum`."""
    body = content[:-1].rpartition(b"\n")[0]
    return any(content == add_checksum(body, comment) for comment in (HTML_COMMENT, HASH_COMMENT))


def _hash_file(path: Path) -> str:
    """Return the SHA-256 of a file of any size. Raises OSError."""
    with path.open("rb") as source:
        return hashlib.file_digest(source, "sha256").hexdigest()


def _resolve_folder(path: Path) -> Path:
    """Return the absolute form of `path`, without links in its folder."""
    return Path(os.path.realpath(path.parent), path.name)


def _locate_record(path: Path) -> Path:
    """Return the record of an absolute path: a line of digests, and then the path.

    Raises RuntimeError if the user has no home folder.
    """
    name = hashlib.sha256(os.fsencode(os.path.normcase(path))).hexdigest()
    return xdg_home("DATA") / "natslab" / "written" / name


def _read_record(path: Path) -> list[str]:
    """Return the digests of what natslab has written to an absolute path, oldest first."""
    digests = []
    with contextlib.suppress(OSError, ValueError, RuntimeError):
        digests = read_bytes(_locate_record(path), MB).partition(b"\n")[0].decode().split()
    return digests + _unsaved_records.get(path, [])


def _add_record(path: Path, digest: str) -> None:
    """Record that natslab wrote this content; only for this process if the data folder is not writable."""
    digests = [*(earlier for earlier in _read_record(path) if earlier != digest), digest][-_MAX_VERSIONS:]
    try:
        record = _locate_record(path)
        record.parent.mkdir(0o700, parents=True, exist_ok=True)
        write_atomic(record, " ".join(digests).encode() + b"\n" + os.fsencode(path), 0o600)
    except (OSError, RuntimeError):
        _unsaved_records[path] = digests
    else:
        _prune_records(record.parent)


@functools.cache
def _prune_records(folder: Path) -> None:
    """Remove the records of files that no longer exist, once in each process."""
    for record in folder.glob("[0-9a-f]*"):
        with contextlib.suppress(OSError, ValueError):
            if not os.path.lexists(read_bytes(record, MB).partition(b"\n")[2]):
                record.unlink()
