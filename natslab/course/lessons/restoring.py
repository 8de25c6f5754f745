"""Merge downloaded work into a folder of lessons, without losing the work that is already there."""

from __future__ import annotations

import contextlib
import json
import os
import stat
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from natslab._system.files import is_link, read_mode
from natslab._util.files import Batch, LimitError, read_bytes, writing_together
from natslab._util.text import command, pluralize
from natslab.course.lessons import course, lessons, notebook_file, outline, progress
from natslab.course.lessons.copy_digests import digest_notebook
from natslab.course.lessons.work_archive import WorkFile
from natslab.course.lessons.work_secrets import mask_secrets
from natslab.errors import CommandError


@dataclass
class Restoration:
    """The changes that `restore_work` made. All paths are relative to the lessons' folder."""

    written: list[str] = field(default_factory=list)  # without the progress file and the backups
    backups: list[str] = field(default_factory=list)  # copies of the files that were replaced
    masked: list[str] = field(default_factory=list)  # written, but without their secrets
    records: int = 0  # added to the progress file
    omitted: list[str] = field(default_factory=list)  # "NAME (reason)"
    problems: list[str] = field(default_factory=list)  # sentences

    def summarize(self) -> str:
        """Return one sentence that states what was restored."""
        parts = [pluralize(len(self.written), "file")] * bool(self.written)
        parts += [pluralize(self.records, "progress record")] * bool(self.records)
        return f"Restored {' and '.join(parts)}." if parts else "There was nothing new to restore."

    def list_notes(self) -> list[str]:
        """Return sentences about the backups that were made, and about what could not be restored."""
        return [
            *list_files("Your versions of the replaced files were saved as", self.backups),
            *list_files("Type your passwords again in place of **** (or 0 for a number) in", self.masked),
            *list_files("Not restored", self.omitted),
            *self.problems,
        ]


def list_files(heading: str, names: list[str]) -> list[str]:
    """Return a list with the one sentence "HEADING: a, b, c."; an empty list without names."""
    return [f"{heading}: {', '.join(names)}."] if names else []


def restore_work(files: Mapping[str, WorkFile], folder: Path, omitted: list[str]) -> Restoration:
    """Write an archive's files into `folder`, and return what changed. A second call changes nothing.

    A different file of the same name is first saved as `mine-N-NAME`, unless it is an untouched lesson. The
    progress file and each notebook's list of cells that have run are merged. A folder without lessons also
    gets the course. `omitted` lists what the archive's reader left out. The files are written together: after
    a CommandError, none has changed.
    """
    if lessons.holds_originals(folder):
        raise CommandError(
            f"{folder} contains natslab's original lessons, not your own copies.", "Specify another folder."
        )
    result = Restoration(omitted=list(omitted))
    has_course = os.path.exists(folder / outline.FILE)
    reserved = {folder / name for name in files}
    spellings = {folder / progress.FILE: progress.FILE}  # paths ignore case on Windows
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            for name, file in files.items():
                if name == progress.FILE:
                    continue
                if (first := spellings.setdefault(folder / name, name)) != name:
                    result.omitted.append(f"{name} (the same file as {first} on this system)")
                elif obstacle := _find_obstacle(folder, name):
                    result.omitted.append(f"{name} ({obstacle})")
                elif not _is_decided_here(folder, name, has_course):
                    _stage_file(batch, folder, name, file, reserved, result)
                elif not (folder / name).exists() or read_bytes(folder / name) != file.content:
                    result.omitted.append(f"{name} (this folder keeps its own course)")
            if progress.FILE in files:  # last, because a running lesson may append to it
                _stage_progress(batch, folder, files[progress.FILE].content, reserved, result)
    except (OSError, LimitError) as e:
        reason = f"{e.filename or folder}: {e.strerror}" if isinstance(e, OSError) else f"{folder}: {e}"
        raise CommandError(
            f"Your work was not restored, and no file has changed. {reason}.",
            "Check the free disk space and permissions.",
        ) from None
    for name in result.written:  # the course page continues with the lesson that was saved last
        if (modified := files[name].modified) is not None:
            with contextlib.suppress(OSError, OverflowError, ValueError):
                os.utime(folder / name, (time.time(), min(modified, time.time())))
    if not has_course or any(name.startswith(f"{course.ADDED_FOLDER}/") for name in result.written):
        try:
            _add_course(folder, result.problems)
        except CommandError as e:
            result.problems.append(f"{e.what} {e.hint}")
    return result


def _add_course(folder: Path, problems: list[str]) -> None:
    """Copy the missing lessons into `folder`. Raises CommandError, also if that would follow a link."""
    for name in (outline.FILE, lessons.MANIFEST, *lessons.catalogue(folder)):
        if os.path.islink(folder / name):
            raise CommandError(
                f"The other lessons were not copied, because {name} is a link.",
                f"Remove the link, and run: {command('natslab lessons', folder)}",
            )
    lessons.lay_out(lessons.shipped(), folder, problems)


def _is_decided_here(folder: Path, name: str, has_course: bool) -> bool:
    """Return whether `name` is part of the course's definition, and the folder has its own version."""
    if Path(name) == Path(course.FILE) and has_course:  # as paths, which ignore case on Windows
        return True
    top = Path(name.partition("/")[0])
    return top in (Path(course.FILE), Path(course.ADDED_FOLDER)) and os.path.lexists(folder / name)


def _find_obstacle(folder: Path, name: str) -> str:
    """Return why a file cannot be written at `name` without following a link or removing something, or ""."""
    path = PurePosixPath(name)
    for part in [*reversed(path.parents[:-1]), path]:
        try:
            mode = (folder / part).lstat().st_mode
        except FileNotFoundError:
            return ""
        if is_link(folder / part):
            return f"{part} is a link here"
        if not (stat.S_ISREG(mode) if part == path else stat.S_ISDIR(mode)):
            return f"{part} is not a {'file' if part == path else 'folder'} here"
    return ""


def _stage_file(
    batch: Batch, folder: Path, name: str, file: WorkFile, reserved: set[Path], result: Restoration
) -> None:
    """Add a file to `batch` unless the folder has it already, with a backup of the work that it replaces."""
    target, content, is_same = folder / name, file.content, False
    if target.exists():
        existing = read_bytes(target)
        # The file here may be the same, but still have its passwords.
        versions = [existing, mask_secrets(folder, name, existing)] if file.masked else [existing]
        if content in versions:
            return
        if name.endswith(".ipynb"):
            is_same = digest_notebook(content) in map(digest_notebook, versions)
            content = _merge_cells_run(existing if is_same else content, content if is_same else existing)
        if content == existing:
            return
        if not is_same and not lessons.is_untouched(folder, name, existing):
            _stage_backup(batch, folder, target, existing, reserved, result)
    target.parent.mkdir(parents=True, exist_ok=True)
    batch.write(target, content, 0o777 if file.executable else 0o666)
    result.written.append(name)
    if file.masked and not is_same:
        result.masked.append(name)


def _merge_cells_run(content: bytes, other: bytes) -> bytes:
    """Return the notebook `content`, with the cells that have run in the notebook `other` marked as run."""
    try:
        notebook, other_notebook = notebook_file.parse(content), notebook_file.parse(other)
        ran = notebook_file.cells_run(notebook)
        merged = list(dict.fromkeys(ran + notebook_file.cells_run(other_notebook)))
    except ValueError:
        return content
    if set(merged) == set(ran):
        return content
    metadata = notebook["metadata"].setdefault("natslab", {})
    metadata["ran"] = merged
    # Runs without this key are from an earlier release, and can finish a lesson without its tasks.
    own = metadata.pop("finished_earlier", None if ran else False)
    flags = [own, other_notebook["metadata"]["natslab"].get("finished_earlier")]
    if any(flags) or None not in flags:
        metadata["finished_earlier"] = any(flags)
    return (json.dumps(notebook, indent=1, ensure_ascii=False) + "\n").encode(errors="replace")


def _stage_backup(
    batch: Batch, folder: Path, target: Path, content: bytes, reserved: set[Path], result: Restoration
) -> None:
    """Add a copy of `target`, whose content is `content`, to `batch` under a name that is not `reserved`."""
    backup = lessons.backup_path(target, reserved)
    reserved.add(backup)
    with batch.open(backup, read_mode(target)) as out:
        out.write(content)
        out.flush()
        os.fsync(out.fileno())  # `Batch` does not sync new files, and this one will be the only copy
    result.backups.append(backup.relative_to(folder).as_posix())


def _stage_progress(
    batch: Batch, folder: Path, content: bytes, reserved: set[Path], result: Restoration
) -> None:
    """Add the merged progress file to `batch` if `content` has new records. Raises CommandError."""
    if obstacle := _find_obstacle(folder, progress.FILE):
        result.omitted.append(f"{progress.FILE} ({obstacle})")
        return
    target = folder / progress.FILE
    existing = read_bytes(target, progress.MAX_SIZE) if target.exists() else b""
    damage: list[str] = []
    records = progress.parse_records(existing, str(target), damage)
    incoming = progress.parse_records(content, f"The downloaded {progress.FILE}", result.problems)
    merged = progress.merge_records(records, incoming)
    result.records = len(merged) - len(records)
    if result.records:
        text = progress.format_records(merged).encode(errors="replace")
        if len(text) > progress.MAX_SIZE:
            raise CommandError(
                "Your work was not restored, because the merged progress file would be too large.",
                "Restore it into another folder.",
            )
        if damage:  # the merged file lacks the damaged lines
            _stage_backup(batch, folder, target, existing, reserved, result)
        batch.write(target, text)
