"""Copy a program's project or its data, so that the program cannot change the originals."""

from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from natslab._system.files import link_folder
from natslab._system.temp_folders import MARKER
from natslab._util.files import MB


class Limit(NamedTuple):
    """The largest number of files and folders, and of bytes, that may be copied for each run."""

    files: int
    size: int


REQUIRED_LIMIT = Limit(20_000, 1024 * MB)  # for one argument, or for one project
OPTIONAL_LIMIT = Limit(5000, 256 * MB)  # for all folders of a project that do not lead to its script
SHARED_LIMIT = Limit(500, 16 * MB)  # for all that is beside the script in a folder such as the home folder
PACKAGES = "node_modules"
_NODE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts")
ENVIRONMENT_MARKERS = ("pyvenv.cfg", "conda-meta")
_PLACEHOLDER = "natslab did not copy this folder. To let the program use it, pass --cwd to explore.\n"


def find_root(code: Path, cwd: Path) -> Path:
    """Return the folder to copy for a script or a folder of code, whose path may be relative to `cwd`."""
    source, cwd = (cwd / code).resolve(), cwd.resolve()
    root = source if source.is_dir() else source.parent
    if not code.anchor and root.is_relative_to(cwd):
        roots = [cwd]
    else:
        roots = [root.parent if root.name == "bin" else root]  # a launcher uses ../lib
    if source.suffix in _NODE_SUFFIXES:  # it may import from anywhere in its package
        roots += [folder for folder in source.parents if (folder / "package.json").is_file()][:1]
    return min(roots, key=lambda folder: len(folder.parts))


def is_shared(folder: Path) -> bool:
    """Return whether a folder holds more than a project: the home or temporary folder, or one above those."""
    shared = os.path.expanduser("~"), tempfile.gettempdir()
    return any(Path(each).resolve().is_relative_to(folder.resolve()) for each in shared)


@dataclass
class TreeCopy:
    """The planned copy of the file or folder `root`, as the paths of the originals.

    It never has a Git repository or a lab's folder.

    Attributes
    ----------
    is_data: whether an argument names `root`. Environments are then omitted, and caches are copied.
    size: the bytes of its `files`.
    links: the folders that are linked, because they hold installed packages or a cache.
    oversized: what is too large. A placeholder makes the program fail to open it, instead of starting afresh.
    """

    root: Path
    is_data: bool = False
    folders: list[Path] = field(default_factory=list)
    files: list[Path] = field(default_factory=list)
    size: int = 0
    links: list[Path] = field(default_factory=list)
    oversized: list[Path] = field(default_factory=list)

    @classmethod
    def plan_data(cls, root: Path) -> TreeCopy:
        """Return the copy of a file or folder that an argument names. Raises OSError if it is unreadable."""
        if root.name == PACKAGES:
            return cls(root, links=[root])
        return cls(root, is_data=True)._add_tree(root, REQUIRED_LIMIT, with_hidden=not is_shared(root))

    @classmethod
    def plan_project(cls, root: Path, scripts: list[Path]) -> TreeCopy:
        """Return the copy of a project that has the `scripts`, and as much else as the limits allow."""
        required = {root, *(p for script in scripts for p in (script, *script.parents) if root in p.parents)}
        copy, suffixes = cls(root), {script.suffix for script in scripts} - {""}
        parts: dict[Limit, dict[Path, TreeCopy]] = {OPTIONAL_LIMIT: {}, SHARED_LIMIT: {}}
        for folder in sorted(required):
            if not folder.is_dir():
                copy._add_file(folder)
                continue
            is_own = not is_shared(folder)
            limit = OPTIONAL_LIMIT if is_own else SHARED_LIMIT
            for entry in copy._add_folder(folder, with_hidden=is_own):
                if (path := Path(entry)) in required:
                    continue
                if is_own and entry.is_file():
                    copy._add_file(entry)
                else:
                    parts[limit][path] = cls(root)._add_tree(path, limit, with_hidden=is_own)
        copy.links = [folder for folder in copy.links if folder not in required]
        for limit, by_path in parts.items():
            order = sorted(by_path, key=lambda p: (p.suffix not in suffixes, by_path[p]._weigh(limit), p))
            copy._add_parts(((path, by_path[path]) for path in order), limit)
        return copy

    def _count(self) -> int:
        """Return the number of files and folders to create. Links can multiply even empty folders."""
        return len(self.files) + len(self.folders) + len(self.oversized)

    def _weigh(self, limit: Limit) -> float:
        """Return the share of a limit that this copy takes, which is above 1 if it exceeds the limit."""
        return max(self._count() / limit.files, self.size / limit.size)

    def _add_parts(self, parts: Iterable[tuple[Path, TreeCopy]], limit: Limit) -> None:
        """Add the copies of some paths as far as they fit within `limit`; the others become `oversized`."""
        files, size = limit
        for path, part in parts:
            if part._count() > files or part.size > size:
                self.oversized.append(path)
                continue
            files, size = files - part._count(), size - part.size
            self.folders += part.folders
            self.files += part.files
            self.links += part.links
            self.size += part.size

    def _add_tree(self, top: Path, limit: Limit, *, with_hidden: bool) -> TreeCopy:
        """Add a file, or a folder with all that is below it until that exceeds `limit`; return this copy."""
        if os.path.isfile(top):
            self._add_file(top)
            return self
        pending: list[tuple[Path, tuple[str, ...]]] = [(top, ())]
        while pending and self._weigh(limit) <= 1:
            folder, ancestors = pending.pop()
            if (real := os.path.realpath(folder)) in ancestors:  # a link can form a loop
                continue
            for entry in self._add_folder(folder, with_hidden=with_hidden):
                if entry.is_file():
                    self._add_file(entry)
                else:
                    pending.append((Path(entry), (*ancestors, real)))
        return self

    def _add_file(self, file: Path | os.DirEntry[str]) -> None:
        """Add a file, unless it has just been removed."""
        with contextlib.suppress(FileNotFoundError):
            self.size += file.stat().st_size
            self.files.append(Path(file))

    def _add_folder(self, folder: Path, *, with_hidden: bool) -> list[os.DirEntry[str]]:
        """Add a folder and its `links`, and return the files and folders in it that are to be copied."""
        self.folders.append(folder)
        entries, children = [], []
        with self._ignore_unreadable(), os.scandir(folder) as listing:
            entries = [entry for entry in listing if entry.name != ".git"]
        for entry in entries:
            with contextlib.suppress(OSError):  # a link that leads out of reach
                is_folder = entry.is_dir()
                if is_folder and _contains(entry, MARKER):
                    continue
                is_environment = is_folder and _contains(entry, *ENVIRONMENT_MARKERS)
                is_tool = is_environment or (is_folder and _contains(entry, "CACHEDIR.TAG"))
                if (is_folder and entry.name == PACKAGES) or (is_tool and not self.is_data):
                    self.links.append(Path(entry))
                elif (is_folder or entry.is_file()) and not is_environment:
                    children.append(entry)
        return [entry for entry in children if with_hidden or not entry.name.startswith(".")]

    def _ignore_unreadable(self) -> contextlib.suppress:
        """Ignore the error for a file of a project that the program could not read either."""
        return contextlib.suppress(*(() if self.is_data else (FileNotFoundError, PermissionError)))

    def check_size(self) -> None:
        """Raise OSError if the copy is too large to make for each run."""
        if self._weigh(limit := REQUIRED_LIMIT) > 1:
            raise OSError(f"it has more than {limit.size // MB:,} MB or {limit.files:,} files")

    def write(self, target: Path) -> None:
        """Create the copy at `target`, without replacing anything there. Raises OSError."""
        for folder in self.folders:
            (target / folder.relative_to(self.root)).mkdir(exist_ok=True)
        for file in self.files:
            if not os.path.lexists(copy := target / file.relative_to(self.root)):
                with self._ignore_unreadable():
                    shutil.copy2(file, copy)
        for folder in self.links:
            link_if_missing(folder, target / folder.relative_to(self.root))
        for path in self.oversized:
            if path.is_dir():
                (target / path.relative_to(self.root)).write_text(_PLACEHOLDER, encoding="utf-8")
            else:
                (target / path.relative_to(self.root)).mkdir()

    def replace_placeholders(self, target: Path) -> None:
        """Add to an earlier copy at `target` what this one has and that one omitted. Raises OSError."""
        missing: set[Path] = set()
        for folder in self.folders:
            place = target / folder.relative_to(self.root)
            if place.is_file() and place.read_text(encoding="utf-8", errors="replace") == _PLACEHOLDER:
                place.unlink()
                missing.add(folder)
        for file in self.files:
            if (place := target / file.relative_to(self.root)).is_dir() and not os.listdir(place):
                place.rmdir()
                missing.add(file)

        def select(paths: list[Path]) -> list[Path]:
            return [path for path in paths if not missing.isdisjoint((path, *path.parents))]

        if missing:
            folders, files, links, oversized = map(
                select, (self.folders, self.files, self.links, self.oversized)
            )
            TreeCopy(self.root, folders=folders, files=files, links=links, oversized=oversized).write(target)


def link_if_missing(folder: Path, link: Path) -> None:
    """Create a link to a folder of installed packages, if that exists and the link does not."""
    if folder.is_dir() and not os.path.lexists(link):
        link_folder(folder, link)


def _contains(folder: os.DirEntry[str], *names: str) -> bool:
    """Return whether a folder has an entry with one of the names."""
    return any(os.path.exists(os.path.join(folder, name)) for name in names)
