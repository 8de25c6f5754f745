"""`natslab handout`: a clean copy of a teacher's folder, which a later run can update.

The lessons are copied afresh, and other files only if a lesson needs them or the teacher names them, so
whatever a rehearsal has left behind stays out without being recognised.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import stat
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from urllib.parse import unquote

import msgspec

from natslab._system.files import is_link
from natslab._system.paths import is_inner_path
from natslab._util.files import MB, LimitError, read_bytes, read_json, write_atomic, writing_together
from natslab._util.generated import may_replace
from natslab._util.missing_packages import UPGRADE_HINT
from natslab._util.text import command, quoted
from natslab.course.lessons import (
    course,
    lessons,
    notebook_file,
    outline,
    progress,
    work_files,
    written_files,
)
from natslab.course.lessons.handout_secrets import UNSEARCHED, describe_doubt, has_private_key
from natslab.errors import CommandError

RECORD = ".natslab-handout.json"
FORMAT = 1
GIT_IGNORE = ".gitignore"

_CHALLENGES = "challenges"
_GIT_FILES = {
    GIT_IGNORE: f"{progress.FILE}\n{written_files.FILE}\n.ipynb_checkpoints/\n__pycache__/\n".encode(),
    # nbgitpuller then keeps a learner's notebook whole, instead of merging two editions line by line.
    ".gitattributes": b"*.ipynb merge=binary\n",
}
_LINK = re.compile(r"""(?:\]\(|\bsrc=["'])(?![\w+.-]+:|/)([^\s)"'#?]+)""")


class _Record(msgspec.Struct):
    """The proof of what natslab has written into a handout."""

    format: int = FORMAT
    files: dict[str, str] = {}  # the result of `_digest`, by relative path
    include: list[str] = []  # the paths that the teacher has named so far


@dataclass
class Report:
    """The outcome of `write_handout`. Files are given by relative path, or as "PATH (reason)"."""

    written: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    included: list[str] = field(default_factory=list)  # the teacher's files, other than copies of lessons
    unsearched: list[str] = field(default_factory=list)  # in the handout, but not searched for secrets
    omitted: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)  # in the handout, but not from natslab
    problems: list[str] = field(default_factory=list)


def write_handout(
    source: Path, target: Path, include: Sequence[str] = (), reviewed: Sequence[str] = (), force: bool = False
) -> Report:
    """Write or update the handout `target` for the folder of lessons `source`, which is not changed.

    `include` names further files and folders in `source`; the handout remembers them. Raises CommandError,
    with no file changed, if a lesson contains a private key, if a file that is not `reviewed` may contain a
    password, or if, without `force`, it would replace or remove anything that natslab did not write.
    """
    _check_folders(source, target)
    report, record = Report(), _read_record(target)
    named = [_check_included(source, name) for name in include]
    named = sorted({*named, *(name for name in record.include if os.path.lexists(source / name))})
    approved = {_check_included(source, name) for name in reviewed}
    try:
        files = _copy_course(source)
        extras = _collect_files(source, files, named, report)
        files = _GIT_FILES | files | {name: read_bytes(source / name) for name in extras}
        # What the teacher has reviewed once needs no second look until it changes.
        approved |= {name for name, content in files.items() if record.files.get(name) == _digest(content)}
        _check_contents(source, files, approved, report)
        executable = {name for name in extras if (source / name).stat().st_mode & stat.S_IXUSR}
        _update(target, files, executable, _Record(FORMAT, record.files, named), report, force)
    except OSError as e:
        raise CommandError(
            f"The handout cannot be written: {e.filename or target}: {e.strerror}.",
            "Check the free disk space and permissions, or choose another folder.",
        ) from None
    return report


def _check_folders(source: Path, target: Path) -> None:
    """Raise CommandError unless `source` is a folder of lessons, and `target` is apart from it."""
    if not any(os.path.isfile(source / name) for name in (course.FILE, outline.FILE)):
        raise CommandError(
            f"{source} is not a folder of lessons.",
            f"To create it, run: {command('natslab lessons', source, flags='--plan 90-minutes')}",
        )
    if target.resolve().is_relative_to(source.resolve()) or source.resolve().is_relative_to(target.resolve()):
        raise CommandError(
            f"The handout {target} cannot be, contain or be inside {source}.", "Choose a folder beside it."
        )


def _check_included(source: Path, name: str) -> str:
    """Return a path of `--include` relative to `source`. Raises CommandError unless it is in that folder."""
    for path in (source / name, Path(name)):
        path, root = Path(os.path.abspath(path)), os.path.abspath(source)
        if path.parent.is_relative_to(root) and os.path.lexists(path):
            return path.relative_to(root).as_posix()
    raise CommandError(f"{source} has no file or folder {name}.", f"Copy it into {source} first.")


def _read_record(target: Path) -> _Record:
    """Return the record in a handout; an empty one if there is none. Raises CommandError."""
    path = target / RECORD
    try:
        record = msgspec.convert(read_json(path, 16 * MB), _Record)
        if not all(map(is_inner_path, [*record.files, *record.include])):
            raise ValueError("a path leads out of the folder")
    except (FileNotFoundError, NotADirectoryError):
        return _Record()
    except (OSError, ValueError, msgspec.ValidationError):
        raise CommandError(
            f"{path}, which lists the files that natslab wrote there, is damaged or unreadable.",
            "Restore it, or write the handout to a new folder.",
        ) from None
    if record.format > FORMAT:
        raise CommandError(f"{path} was written by a newer version of natslab.", UPGRADE_HINT)
    return record


def _copy_course(source: Path) -> dict[str, bytes]:
    """Return the files of a new folder with the selection, plan and added lessons of `source`, by path."""
    chosen, problems = course.read_selection(source), list[str]()
    with tempfile.TemporaryDirectory(prefix="natslab-") as name:
        folder = Path(name)
        (folder / course.ADDED_FOLDER).mkdir()
        write_atomic(folder / course.FILE, course.format_course(chosen, course.read_plan(source)).encode())
        for file, path in course.added_lessons(source).items():
            if chosen is None or file in chosen:
                write_atomic(folder / course.ADDED_FOLDER / file, path.read_bytes())
        lessons.lay_out(lessons.shipped(), folder, problems)
        problems += [
            f"{file} is selected, but missing." for file in chosen or [] if not (folder / file).exists()
        ]
        if problems:
            raise CommandError(
                problems[0].replace(name, str(source)), "No handout was written. Fix that lesson first."
            )
        return {file: (folder / file).read_bytes() for file in _list_files(folder)}


def _list_files(folder: Path) -> Iterator[str]:
    """Yield the relative path of everything in a folder except folders and git's own files."""
    for parent, folders, files in os.walk(folder):
        folders[:] = sorted(set(folders) - {".git"})
        links = [name for name in folders if is_link(Path(parent, name))]
        for name in sorted({*files, *links} - {".git"}):
            yield Path(parent, name).relative_to(folder).as_posix()


def _list_links(files: dict[str, bytes]) -> Iterator[tuple[str, str]]:
    """Yield each of the teacher's lessons with each file, other than a lesson, that its text links to."""
    for name, content in files.items():
        if f"{course.ADDED_FOLDER}/{name}" in files:
            for cell in notebook_file.parse(content)["cells"]:
                if cell["cell_type"] == "markdown":
                    text = re.sub(r"(?s)```.*?```|`[^`]*`", "", notebook_file.source_of(cell))
                    paths = (PurePosixPath(unquote(link)).as_posix() for link in _LINK.findall(text))
                    yield from ((name, path) for path in paths if not course.LESSON_NAME.fullmatch(path))


def _is_within(name: str, paths: Iterable[str]) -> bool:
    """Return whether a relative path is one of `paths`, or below one."""
    return any(name == path or name.startswith(f"{path}/") for path in paths)


def _collect_files(source: Path, files: dict[str, bytes], named: list[str], report: Report) -> list[str]:
    """Return the files of `source` to add to the course's `files`, and report those that are left out."""
    links = dict.fromkeys(_list_links(files))
    wanted = [_CHALLENGES, *named, *(path for _, path in links)]
    unneeded: dict[str, None] = {}
    for name, _ in sorted(work_files.find_files(source, report.omitted)):
        if name == course.FILE or _is_within(name, [course.ADDED_FOLDER, *_GIT_FILES]):
            continue
        if name == progress.FILE or name.endswith(f"/{progress.FILE}"):
            report.omitted.append(f"{name} (progress)")
        elif name in files:
            with contextlib.suppress(LimitError):
                if lessons.is_untouched(source, name, read_bytes(source / name)):
                    continue
            report.omitted.append(f"{name} (your edits and outputs; the handout has a new copy)")
        elif not _is_within(name, wanted):
            top, slash, _ = name.partition("/")
            unneeded[name if any(_is_within(path, [top]) for path in wanted) else top + slash] = None
        elif reason := _explain_refusal(source / name):
            report.omitted.append(f"{name} ({reason})")
        else:
            report.included.append(name)
    report.omitted += [f"{name} (not part of a lesson)" for name in unneeded]
    present = [*report.included, *files]
    missing = [path for path in wanted[1:] if not any(_is_within(name, [path]) for name in present)]
    report.problems += [f"{path} was not included." for path in named if path in missing]
    report.problems += [
        f"{lesson} links to {path}, which the handout lacks. Put that file into {source}, or change the link."
        for lesson, path in links
        if path in missing
    ]
    return [*report.included]


def _explain_refusal(path: Path) -> str:
    """Return why a file's content must not be handed out, or ""."""
    try:
        return "contains a private key" if has_private_key(read_bytes(path)) else ""
    except LimitError as e:
        return str(e)


def _check_contents(source: Path, files: dict[str, bytes], approved: set[str], report: Report) -> None:
    """Report the teacher's lessons and the files that cannot be searched for secrets.

    Raises CommandError for a private key, and for what may be a password in a file that is not `approved`.
    """
    doubts: dict[str, str] = {}
    for name, content in sorted(files.items()):
        lesson = name.removeprefix(f"{course.ADDED_FOLDER}/")
        is_added = f"{course.ADDED_FOLDER}/{lesson}" in files
        if has_private_key(content):
            raise CommandError(
                f"No handout was written, because {source / name} contains a private key.",
                "Remove the key from your notebook's cells and outputs, and add the notebook again: "
                + command("natslab lessons", source, flags="--add NOTEBOOK")
                if is_added
                else "Remove the key from that file.",
            )
        if lesson != name:
            report.included.append(f"{name} (your lesson, with its solutions and stored outputs)")
        # The passwords in natslab's own lessons are published examples, and its indexes have only digests.
        is_own = (course.LESSON_NAME.fullmatch(name) and not is_added) or work_files.is_generated(name)
        if (name in report.included or not is_own) and (doubt := describe_doubt(name, content)):
            if doubt in UNSEARCHED:
                report.unsearched.append(f"{name} ({doubt})")
            elif name not in approved:
                doubts[name] = doubt
    if doubts:
        places = "; ".join(f"{name} ({doubt})" for name, doubt in doubts.items())
        flags = " ".join(f"--reviewed {quoted(name)}" for name in doubts)
        raise CommandError(
            f"No handout was written, because learners could read a secret in {source}: {places}.",
            f"Remove the real secrets. If only examples remain, repeat the command with: {flags}",
        )


def _digest(content: bytes) -> str:
    """Return the hex SHA-256 of a file's content, whatever line ends git has given it."""
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()


def _read_digest(target: Path, name: str) -> str | None:
    """Return the digest of a file in the handout; None if it is missing, and "" if it is no regular file."""
    path = target / name
    if any(is_link(target / part) for part in [Path(name), *Path(name).parents[:-1]]):
        return ""
    if not os.path.lexists(path):
        return None
    with contextlib.suppress(LimitError):
        return _digest(read_bytes(path)) if path.is_file() else ""
    return ""


def _update(
    target: Path, files: dict[str, bytes], executable: set[str], record: _Record, report: Report, force: bool
) -> None:
    """Make `target` hold `files` in place of those in its `record`, all at once. Raises CommandError."""
    digests = {name: _digest(content) for name, content in files.items()}
    present = {name: _read_digest(target, name) for name in sorted({*files, *record.files})}

    def is_replaceable(name: str) -> bool:
        known = digests.get(name), record.files.get(name)
        is_forced = force and name not in _GIT_FILES
        # Not even `force` writes through a link or over a folder.
        return present[name] != "" and may_replace(
            target / name, force=is_forced, proof=lambda content: _digest(content) in known
        )

    user_files = [name for name in present if not is_replaceable(name)]
    for name in _GIT_FILES.keys() & user_files:  # a repository may have its own
        user_files.remove(name)
        del digests[name], present[name]
        line = _GIT_FILES[name].splitlines()[0]
        if not (target / name).is_file() or line not in (target / name).read_bytes().splitlines():
            report.problems.append(f"{target / name} is yours, and was kept. Add this line: {line.decode()}")
    if user_files:
        raise CommandError(
            f"Nothing was written, because {target} has files that natslab did not write, or that were "
            f"changed there: {', '.join(user_files[:8])}{' and more' if len(user_files) > 8 else ''}.",
            "Move them away, write the handout to a new folder, or replace changed files with --force.",
        )
    report.written = [name for name, digest in digests.items() if present[name] != digest]
    report.removed = [name for name, digest in present.items() if digest and name not in digests]
    for name in report.written:
        (target / name).parent.mkdir(parents=True, exist_ok=True)
    with writing_together() as batch:
        for name in report.written:
            batch.write(target / name, files[name], 0o777 if name in executable else 0o666)
        for name in report.removed:
            batch.remove(target / name)
        content = msgspec.json.encode(_Record(FORMAT, dict(sorted(digests.items())), record.include))
        batch.write(target / RECORD, msgspec.json.format(content, indent=1) + b"\n")
    report.others = [name for name in _list_files(target) if name not in {*files, RECORD}]
    if progress.FILE in report.others:
        report.problems.append(
            f"{target / progress.FILE} has someone's answers, which learners would inherit. Move it away."
        )
