"""Copy the project around a program's script, so that the program cannot change the files beside it."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from natslab._system.files import link_folder
from natslab._system.temp_folders import MARKER
from natslab._util.files import MB

#: For all folders that do not lead to the script. The smallest are copied first, and the rest is linked.
MAX_FILES, MAX_SIZE = 5000, 256 * MB
PACKAGES = "node_modules"
_NODE_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts")


def find_root(code: Path, cwd: Path) -> Path:
    """Return the folder to copy for a script or a folder of code, whose path may be relative to `cwd`."""
    source, cwd = (cwd / code).resolve(), cwd.resolve()
    root = source if source.is_dir() else source.parent
    roots = [cwd] if not code.anchor and root.is_relative_to(cwd) else [root]
    if source.suffix in _NODE_SUFFIXES:  # it may import from anywhere in its package
        roots += [folder for folder in source.parents if (folder / "package.json").is_file()][:1]
    return min(roots, key=lambda folder: len(folder.parts))


@dataclass
class ProjectCopy:
    """What a copy of `root` consists of, as paths below that.

    Attributes
    ----------
    size: the bytes of its `files`.
    tools: the folders that are linked because they hold packages, a repository or a lab.
    oversized: those that are linked because they are too large.
    """

    root: Path
    folders: list[Path] = field(default_factory=list)
    files: list[Path] = field(default_factory=list)
    size: int = 0
    tools: list[Path] = field(default_factory=list)
    oversized: list[Path] = field(default_factory=list)

    @classmethod
    def plan(cls, root: Path, scripts: list[Path]) -> ProjectCopy:
        """Return the copy of `root` that has at least the files beside and above each of the `scripts`."""
        required = {root, *(p for script in scripts for p in (script, *script.parents) if root in p.parents)}
        copy, optional = cls(root), []
        for folder in sorted(filter(Path.is_dir, required)):
            for child in copy._add_folder(folder):
                if child not in required:
                    optional.append((cls(root)._add_tree(child), child))
        copy.tools = [folder for folder in copy.tools if folder not in required]
        count, size = copy._count(), copy.size
        for part, child in sorted(optional, key=lambda each: (each[0]._count(), each[1])):
            if copy._count() - count + part._count() > MAX_FILES or copy.size - size + part.size > MAX_SIZE:
                copy.oversized.append(child)
            else:
                copy.folders += part.folders
                copy.files += part.files
                copy.tools += part.tools
                copy.size += part.size
        return copy

    def _count(self) -> int:
        """Return the number of files and folders to create. Links can multiply even empty folders."""
        return len(self.files) + len(self.folders)

    def _add_tree(self, top: Path) -> ProjectCopy:
        """Add a folder with all that is below it, until that is known to be too much; return this copy."""
        pending: list[tuple[Path, tuple[str, ...]]] = [(top, ())]
        while pending and self._count() <= MAX_FILES and self.size <= MAX_SIZE:
            folder, ancestors = pending.pop()
            if (real := os.path.realpath(folder)) not in ancestors:  # a link can form a loop
                pending += [(child, (*ancestors, real)) for child in self._add_folder(folder)]
        return self

    def _add_folder(self, folder: Path) -> list[Path]:
        """Add a folder with its own files, and return the folders in it that are no `tools`."""
        self.folders.append(folder)
        children: list[Path] = []
        for entry in _list_entries(folder):
            with contextlib.suppress(OSError):  # it has just been removed, or is out of reach
                if entry.is_file():
                    self.size += entry.stat().st_size
                    self.files.append(Path(entry))
                elif entry.is_dir():
                    (self.tools if _is_tool_folder(Path(entry)) else children).append(Path(entry))
        return children

    def write(self, target: Path) -> None:
        """Create the copy as the new folder `target`, whose parent must be temporary too. Raises OSError."""
        for folder in self.folders:
            (target / folder.relative_to(self.root)).mkdir(exist_ok=True)
        for file in self.files:
            with contextlib.suppress(FileNotFoundError, PermissionError):  # the program could not read it
                shutil.copy2(file, target / file.relative_to(self.root))
        for folder in (*self.tools, *self.oversized):
            link_folder(folder, target / folder.relative_to(self.root))
        for packages in [p / PACKAGES for p in self.root.parents if (p / PACKAGES).is_dir()][:1]:
            link_folder(packages, target.parent / PACKAGES)


def _list_entries(folder: Path) -> Iterator[os.DirEntry[str]]:
    with contextlib.suppress(OSError), os.scandir(folder) as entries:
        yield from entries


def _is_tool_folder(folder: Path) -> bool:
    markers = "pyvenv.cfg", "CACHEDIR.TAG", MARKER
    return folder.name in (PACKAGES, ".git") or any(os.path.exists(folder / name) for name in markers)
