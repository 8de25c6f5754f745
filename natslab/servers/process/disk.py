"""Read and write private files, turning OS errors into ServerErrors with advice."""

from __future__ import annotations

import errno
import os
from pathlib import Path

from natslab._system.files import ensure_private_folder
from natslab._util.files import EncodingError, decode_text, write_atomic
from natslab.errors import ServerError

_EXPLANATIONS = {
    errno.ENOSPC: ("the disk is full", "Free some space, or use a folder on another disk."),
    errno.EDQUOT: ("your disk quota is exceeded", "Free some space, or use a folder on another disk."),
    errno.EROFS: ("the file system is read-only", "Use a folder on a writable disk."),
    errno.EACCES: ("permission denied", "Use a folder that you can write to."),
    errno.EPERM: ("permission denied", "Use a folder that you can write to."),
    errno.ENOTDIR: ("it is not a folder", "Specify a folder."),
    errno.EEXIST: ("it is not a folder", "Specify a folder."),
    errno.ENAMETOOLONG: ("the name is too long", "Use a shorter name."),
    errno.EMFILE: ("too many files are open", "Close some files, or raise the limit (ulimit -n)."),
}


def write_error(path: str | Path, code: int) -> ServerError:
    """Return the ServerError for a write to `path` that failed with the errno `code`."""
    reason, hint = _EXPLANATIONS.get(code, (os.strerror(code).lower(), "Use another folder."))
    return ServerError(f"{path} cannot be written: {reason}.", hint)


def write(path: Path, text: str | bytes) -> None:
    """Write `text` to `path` atomically; a new file is readable only by its owner.

    Raises ServerError if that fails; the old file is then unchanged.
    """
    try:
        write_atomic(path, text, 0o600)
    except OSError as e:
        raise write_error(path, e.errno or errno.EIO) from None


def read(path: Path) -> str:
    """Return the text of a file, with LF as line ends. Raises ServerError if it cannot be read."""
    try:
        return decode_text(path.read_bytes()).replace("\r\n", "\n")
    except EncodingError as e:
        raise ServerError(*e.explain(path)) from None
    except OSError as e:
        raise ServerError(f"{path} cannot be read: {os.strerror(e.errno or errno.EIO).lower()}.") from None


def make_folder(path: Path) -> None:
    """Create a folder for its owner only, with its parents, unless it exists. Raises ServerError."""
    try:
        ensure_private_folder(path)
    except OSError as e:
        raise write_error(path, e.errno or errno.EIO) from None
