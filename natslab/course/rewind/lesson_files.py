"""Keep the cells that natslab runs from overwriting what a learner has written into a lesson's files."""

from __future__ import annotations

import contextlib
import itertools
import os
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from natslab._system.files import ensure_private_folder
from natslab._util.files import MB, LimitError, read_bytes, write_atomic
from natslab._util.generated import may_replace
from natslab.course.fence.hooks import Hooks
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.lessons import BACKUP_PREFIX
from natslab.course.lessons.written_files import WrittenFiles, hash_content

MAX_FILES, MAX_FOLDERS = 200, 50  # in the lesson's folder of programs
#: Code and configuration. Data is left out, because the lesson's programs change it between cells.
_SUFFIXES = (".py", ".js", ".go", ".c", ".conf", ".ini", ".yaml", ".yml", ".toml", ".env", ".service")
_WRITEFILE = re.compile(r"\s*%%writefile +(\S+)[ \t]*\n")


@dataclass
class FileReport:
    """The learner's files that were `kept` although a cell writes them, and `backups` of replaced ones."""

    kept: set[Path] = field(default_factory=set)
    backups: set[Path] = field(default_factory=set)


class LessonFiles:
    """Watches the targets of a lesson's `%%writefile` cells, and the code and settings in its folder."""

    def __init__(self, lesson: LessonCopy, hooks: Hooks) -> None:
        self._lesson, self._record = lesson, WrittenFiles(lesson.path.parent)
        self._bodies: dict[Path, set[str]] = defaultdict(set)  # the hashes of what `%%writefile` cells hold
        self._latest: dict[Path, str] = {}  # the hash of what a cell of this kernel last wrote
        self._touched: set[Path] | None = None  # what the kernel has written during this cell, not an editor
        self._endangered: dict[Path, bytes] = {}  # each needs a backup before it is written
        self._copies: dict[Path, tuple[Path, bool]] = {}
        self._folder = Path(f"{BACKUP_PREFIX}-lesson-{lesson.number}")
        hooks.listeners |= {
            "open": lambda path, _, flags: self._touch(path) if flags & (os.O_WRONLY | os.O_RDWR) else None,
            "os.rename": lambda source, target, *_: self._touch(source, target),
            "os.remove": lambda path, _: self._touch(path),
            "shutil.rmtree": lambda path, *_: self._touch(path),
        }

    def _touch(self, *names: object) -> None:
        """Note files or folders that are about to change. If a backup fails, its OSError prevents that."""
        for name in names:
            if (touched := self._touched) is not None and isinstance(name, str | bytes | os.PathLike):
                touched.add(target := Path(os.path.abspath(os.fsdecode(name))))
                for path, content in self._endangered.items():
                    if path not in self._copies and _is_within(path, {target}):
                        self._copies[path] = back_up(self._folder, path.name, content)

    def _note_body(self, source: str) -> Path | None:
        """Note what a `%%writefile` cell holds, and return its target; None for another cell."""
        if (match := _WRITEFILE.match(source)) is None:
            return None
        self._bodies[Path(match[1])].add(hash_content(source[match.end() :].encode(errors="replace")))
        return Path(match[1])

    def _read_all(self) -> dict[Path, bytes]:
        """Return the content of each watched file that exists."""
        for cell in self._lesson.cells.values():
            for source in {cell.original, cell.source}:
                self._note_body(source)
        folders = itertools.islice(os.walk(f"lesson-{self._lesson.number}"), MAX_FOLDERS)
        texts = (
            Path(folder, name) for folder, _, names in folders for name in names if name.endswith(_SUFFIXES)
        )
        contents = {}
        for path in {*self._bodies, *itertools.islice(texts, MAX_FILES)}:
            with contextlib.suppress(OSError, LimitError):
                contents[path] = read_bytes(path, MB)
        return contents

    def _list_versions(self, path: Path) -> set[str]:
        """Return the hashes of everything that cells are known to write to a file."""
        return self._bodies.get(path, set()) | self._record.hashes[path]

    def _is_edited(self, path: Path, content: bytes) -> bool:
        """Return whether a file differs from what its cells write; False if that is unknown."""
        versions = {self._latest[path]} if path in self._latest else self._list_versions(path)
        return bool(versions) and hash_content(content) not in versions

    def _may_replace(self, path: Path) -> bool:
        """Return whether a file is known to hold only what a cell wrote."""

        def is_from_cell(content: bytes) -> bool:
            return bool(self._list_versions(path)) and not self._is_edited(path, content)

        return may_replace(path, proof=is_from_cell, follow_link=True)

    def find_edited_target(self, source: str) -> Path | None:
        """Return the file of a `%%writefile` cell if the learner has edited it."""
        try:
            path = self._note_body(source)
            return path if path and self._is_edited(path, read_bytes(path, MB)) else None
        except LimitError:
            return path
        except OSError:
            return None

    def find_unwritten(self, source: str, original: str) -> Path | None:
        """Return the file of a `%%writefile` cell if the cell has a change that has not been written to it.

        A file that was edited after this kernel wrote the cell's code, or beside an unchanged cell, is newer.
        """
        if (match := _WRITEFILE.match(source)) is None:
            return None
        path, body = Path(match[1]), hash_content(source[match.end() :].encode(errors="replace"))
        with contextlib.suppress(OSError, LimitError):
            if hash_content(read_bytes(path, MB)) == body:
                return None
        is_written = (
            self._latest[path] == body if path in self._latest else source.strip() == original.strip()
        )
        return None if is_written else path

    @contextlib.contextmanager
    def track(self, source: str, report: FileReport | None = None) -> Iterator[None]:
        """Record what a cell writes. With a `report`, natslab runs the cell by itself.

        An edited file then gets its content back, and one of unknown origin is saved in another folder.
        """
        # The notebook may never be saved with a learner's `%%writefile`, so a new kernel must keep its file.
        is_recorded = self._note_body(source) is None or source in self._lesson.originals.values()
        before, touched = self._read_all(), set[Path]()
        edited = {path for path, data in before.items() if self._is_edited(path, data)}
        try:
            self._touched, self._copies = touched, {}
            if report is not None:  # also the edited ones, because the kernel may die
                self._endangered = {p: before[p] for p in before if not self._may_replace(p)}
            yield
        finally:
            endangered, self._touched, self._endangered = self._endangered, None, {}
            after = self._read_all()
            if report is not None:
                self._restore(before, after, edited, report)
                for path in endangered.keys() - self._copies.keys():
                    if after.get(path) != before[path]:  # by a command of the cell, or just now in an editor
                        report.backups.add(back_up(self._folder, path.name, before[path])[0])
            for path, content in after.items():
                # A cell may only patch an edited file, which then is still the learner's.
                is_replaced = report is None and hash_content(content) in self._list_versions(path)
                if _is_within(path, touched) and (path not in edited or is_replaced):
                    if is_recorded:
                        self._record.add(path, content)
                    self._latest[path] = hash_content(content)

    def _restore(
        self, before: dict[Path, bytes], after: dict[Path, bytes], edited: set[Path], report: FileReport
    ) -> None:
        """Put the edited files back, and remove the backups that are then unnecessary."""
        for path, (copy, is_new) in self._copies.items():
            is_intact = after.get(path) == before[path]
            if path in edited and not is_intact:
                with contextlib.suppress(OSError):  # the backup stays
                    path.parent.mkdir(parents=True, exist_ok=True)
                    write_atomic(path, before[path])
                    report.kept.add(path)
                    is_intact = True
            if not is_intact:
                report.backups.add(copy)
            elif is_new:
                _remove_backup(copy)


def _is_within(path: Path, targets: set[Path]) -> bool:
    """Return whether a file is one of some absolute paths, or is inside one."""
    path = Path(os.path.abspath(path))
    return not targets.isdisjoint((path, *path.parents))


def _remove_backup(copy: Path) -> None:
    with contextlib.suppress(OSError):  # the folder has others
        copy.unlink()
        copy.parent.rmdir()


def back_up(folder: Path, name: str, content: bytes) -> tuple[Path, bool]:
    """Return the path of a backup with this content, and whether it had to be written.

    Raises OSError, and then leaves no part of it.
    """
    ensure_private_folder(folder)  # a configuration may have passwords
    for number in itertools.count(1):
        copy = folder / f"{number}-{name}"
        try:
            file = copy.open("xb")
        except FileExistsError:
            with contextlib.suppress(OSError, LimitError):
                if read_bytes(copy, MB) == content:
                    return copy, False
            continue
        try:
            with file:
                file.write(content)
        except BaseException:
            _remove_backup(copy)
            raise
        return copy, True
    raise AssertionError
