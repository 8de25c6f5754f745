"""The record of what lessons' cells have written, by which a new kernel recognises a learner's edit."""

from __future__ import annotations

import contextlib
import hashlib
from collections import defaultdict
from pathlib import Path

from natslab._util.files import LimitError, append_line, read_bytes

FILE = ".natslab-written"  # beside the lessons; each line has a SHA-256, a space and a path


def hash_content(content: bytes) -> str:
    """Return the SHA-256 of a file's content, whatever its line ends and its surrounding whitespace."""
    return hashlib.sha256(content.replace(b"\r\n", b"\n").strip()).hexdigest()


class WrittenFiles:
    """The record in a folder. If it cannot be read or written, it holds only for this kernel."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / FILE
        self.hashes: dict[Path, set[str]] = defaultdict(set)
        with contextlib.suppress(OSError, LimitError):
            for line in read_bytes(self._file).decode(errors="replace").splitlines():
                digest, _, name = line.partition(" ")
                self.hashes[Path(name)].add(digest)

    def add(self, path: Path, content: bytes) -> None:
        """Record that a cell has written this content."""
        if (digest := hash_content(content)) not in self.hashes[path]:
            self.hashes[path].add(digest)
            with contextlib.suppress(OSError, UnicodeError):
                append_line(self._file, f"{digest} {path.as_posix()}")
