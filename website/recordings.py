"""Record lessons with the runner of `natslab export`, and cache each recording in a JSON file."""

from __future__ import annotations

import hashlib
import multiprocessing
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

import natslab
from natslab._util.files import write_atomic
from natslab._util.text import pluralize
from natslab.course.authoring import execute, lesson_recording, nbval_marks
from natslab.course.authoring.lesson_recording import LessonRecording
from natslab.course.lessons import notebook_file, what_if
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.errors import CommandError

CELL_TIMEOUT = 300  # seconds


class Recording(msgspec.Struct):
    """The runs of a lesson, with the digests of the cells and of the code that produced them."""

    lesson_digest: str
    code_digest: str
    runs: LessonRecording


class RecordingCache:
    """The recordings in `folder`. With `reuse`, those made by other versions of natslab's code also count."""

    def __init__(self, folder: Path, reuse: bool = False) -> None:
        self._folder = folder
        self._reuse = reuse

    def load(self, lesson: Path) -> LessonRecording | None:
        """Return the lesson's recording; None if it is missing, damaged or out of date."""
        try:
            recording = msgspec.json.decode(self._path(lesson).read_bytes(), type=Recording)
        except (FileNotFoundError, msgspec.DecodeError):
            return None
        same_code = self._reuse or recording.code_digest == code_digest()
        same_lesson = recording.lesson_digest == lesson_digest(notebook_file.read(lesson))
        return recording.runs if same_code and same_lesson else None

    def update(self, lessons: Sequence[Path], jobs: int) -> Iterator[str]:
        """Record the `lessons` that have no recording, `jobs` at a time, and yield a line for each.

        Raises CommandError at the end if any of them failed; the others' recordings are kept.
        """
        missing = [lesson for lesson in lessons if self.load(lesson) is None]
        self._folder.mkdir(parents=True, exist_ok=True)
        failed = []
        # Processes, because a run passes its settings to the kernel in the environment.
        pool = ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn"))
        try:
            runs = {pool.submit(_record, path, self._path(path), code_digest()): path for path in missing}
            for number, run in enumerate(as_completed(runs), 1):
                succeeded, message = run.result()
                if not succeeded:
                    failed.append(runs[run].name)
                yield f"[{number}/{len(missing)}] {message}"
        finally:
            pool.shutdown(cancel_futures=True)
        if failed:
            raise CommandError(
                f"These lessons could not be recorded: {', '.join(sorted(failed))}.",
                f"To see why, run: natslab test {min(failed)}",
            )

    def _path(self, lesson: Path) -> Path:
        """Return the path of the lesson's cache file."""
        return self._folder / f"{lesson.stem}.json"


def lesson_digest(notebook: dict[str, Any]) -> str:
    """Return a digest of what the runs depend on: the code cells, the what-if questions and the headings."""
    parts = [
        "heading" if execute.starts_section(cell) else (cell["id"], source_of(cell), tags_of(cell))
        for cell in notebook["cells"]
        if cell["cell_type"] == "code" or what_if.TAG in tags_of(cell) or execute.starts_section(cell)
    ]
    return hashlib.sha256(msgspec.json.encode(parts)).hexdigest()


@cache
def code_digest() -> str:
    """Return a digest of this module, the server's version, and natslab without its browser code."""
    package = Path(natslab.__file__).parent
    digest = hashlib.sha256(Path(__file__).read_bytes() + natslab.server_version().encode())
    for path in sorted(package.rglob("*")):
        name = path.relative_to(package)
        if path.is_file() and {"__pycache__", "labextension", "static"}.isdisjoint(name.parts):
            digest.update(f"\0{name}\0".encode() + path.read_bytes())
    return digest.hexdigest()


def _record(lesson: Path, target: Path, code: str) -> tuple[bool, str]:
    """Run a lesson in an empty folder and write its recording to `target`; return (succeeded, message).

    It skips the slow cells that `natslab test` skips, and fails if a what-if question gets no answer. `code`
    is the `code_digest` to store.
    """
    started = time.monotonic()
    notebook = execute.read_notebook(lesson)
    digest = lesson_digest(notebook)
    with tempfile.TemporaryDirectory(prefix="natslab-") as folder, nbval_marks.for_nbclient(notebook):
        runs, error = lesson_recording.record_original(notebook, Path(folder) / lesson.name, CELL_TIMEOUT)
    if error is not None:
        return False, error.what
    try:
        lesson_recording.record_changes(notebook, lesson.name, CELL_TIMEOUT, runs)
        repeated = [f"\n  Recorded again: {name}: {fault}" for name, fault in runs.faults.items()]
        if repeated:  # on a busy machine, one run in hundreds misses its timing
            lesson_recording.record_changes(notebook, lesson.name, CELL_TIMEOUT, runs)
    except CommandError as e:
        return False, f"{lesson.name}: {e.what}"
    if unanswered := lesson_recording.list_unanswered(notebook, runs):
        return False, "\n  ".join([f"{lesson.name} has what-if questions without an answer:", *unanswered])
    write_atomic(target, msgspec.json.encode(Recording(digest, code, runs)))
    counts = f"{pluralize(runs.original.pictures, 'view')} and {pluralize(len(runs.changes), 'what-if run')}"
    return True, f"{lesson.name}: {counts} recorded in {time.monotonic() - started:.0f} s{''.join(repeated)}"
