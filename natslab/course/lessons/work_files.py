"""Select the files of a learner's folder that belong in "Download my work", and name those that do not."""

from __future__ import annotations

import contextlib
import os
import re
import stat
from collections.abc import Iterator
from pathlib import Path

from natslab._system.files import is_link, read_mode
from natslab._system.paths import is_inner_path
from natslab._util.xdg import xdg_home
from natslab.course.lessons import course, lessons, outline, progress, written_files

INDEX = "natslab-work.json"  # not hidden, so that it is included when someone compresses the files again
COURSE_MARKERS = (outline.FILE, lessons.MANIFEST, progress.FILE)

#: Other hidden files are settings, credentials or caches, above all if the lessons are in a home folder.
_HIDDEN_WORK = {course.ADDED_FOLDER, ".github", ".gitignore", ".dockerignore", ".helmignore"}
_GENERATED_FOLDERS = ("__pycache__", ".ipynb_checkpoints", "__MACOSX")
_GENERATED_FILE = re.compile(
    r"(^|/)(__pycache__/[^/]+\.pyc|\.ipynb_checkpoints/[^/]+-checkpoint(\.[^/.]+)?"
    r"|\._[^/]+|\.DS_Store|Thumbs\.db|desktop\.ini)\Z"
)
#: A file that identifies its folder -> what that folder is.
_FOLDER_MARKERS = {
    ".natslab.lock": "a lab's store",
    "conda-meta": "a conda environment",
    "CACHEDIR.TAG": "a cache",
}
_VENV_MARKER = "pyvenv.cfg"
_VENV_PARTS = {_VENV_MARKER, "CACHEDIR.TAG", "bin", "etc", "include", "lib", "lib64", "share"}
_VENV_PARTS |= {"Include", "Lib", "Scripts"}  # on Windows
_KEY_SUFFIXES = (".creds", ".nk", ".key")
_UNPORTABLE = re.compile(r"[\\\x00-\x1f\ud800-\udfff]")


def is_generated(name: str) -> bool:
    """Return whether natslab, Python, Jupyter or a file manager derives the file at this relative path."""
    return name in (outline.FILE, lessons.MANIFEST, written_files.FILE) or bool(_GENERATED_FILE.search(name))


def explain_excluded_name(name: str) -> str:
    """Return why a relative path is neither saved nor restored, or "" if it may be."""
    parts = name.split("/")
    if name == INDEX:
        return "a name that natslab reserves"
    if "node_modules" in parts:
        return "installed packages"
    if any(part.startswith(".") and part not in _HIDDEN_WORK for part in parts):
        return "hidden"
    if not is_inner_path(name):
        return "a name that this system does not allow"
    return "in a cache" if any(part in _GENERATED_FOLDERS for part in parts) else ""


def find_files(folder: Path, omitted: list[str]) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the relative path and status of each regular file that may be work.

    Everything else, except generated files, is added to `omitted` as "NAME (reason)".
    """
    # natslab writes credentials so that only their owner can read them. Under a strict umask all files are.
    markers = [folder / name for name in COURSE_MARKERS]
    others_can_read = any(os.path.isfile(path) and read_mode(path) & 0o044 for path in markers)
    pending = [folder]
    while pending:
        parent = pending.pop()
        try:
            children = sorted(parent.iterdir())
        except OSError as e:
            omitted.append(f"{parent.relative_to(folder).as_posix()} ({e.strerror})")
            continue
        is_venv = parent / _VENV_MARKER in children
        for path in children:
            name = path.relative_to(folder).as_posix()
            try:
                status = path.lstat()
            except OSError as e:
                omitted.append(f"{name} ({e.strerror})")
                continue
            is_folder = stat.S_ISDIR(status.st_mode) and not is_link(path)
            if not is_folder and is_generated(name):
                continue
            if is_folder and path.name in _GENERATED_FOLDERS:
                pending.append(path)  # to report any other file in it
            elif _UNPORTABLE.search(name):
                omitted.append(f"{name!a} (a name that zip files cannot store)")
            elif is_venv and path.name in _VENV_PARTS:  # `python -m venv .` puts them beside the user's files
                omitted.append(f"{name} (part of a virtual environment)")
            elif reason := explain_excluded_name(name) or (
                _explain_excluded_folder(path)
                if is_folder
                else _explain_excluded_file(path, name, others_can_read)
            ):
                omitted.append(f"{name} ({reason})")
            elif is_folder:
                pending.append(path)
            else:
                yield name, status


def _explain_excluded_folder(path: Path) -> str:
    """Return why a whole folder is left out, or ""."""
    if path.resolve() in {(xdg_home(kind) / "natslab").resolve() for kind in ("DATA", "CACHE")}:
        return "natslab's private files"
    if os.path.exists(path / _VENV_MARKER):  # uv also marks it as a cache
        return ""
    return next((kind for marker, kind in _FOLDER_MARKERS.items() if os.path.exists(path / marker)), "")


def _explain_excluded_file(path: Path, name: str, others_can_read: bool) -> str:
    """Return why the file at `path` is left out, or ""."""
    if is_link(path):
        return "a link"
    if not os.path.isfile(path):
        return "not a regular file"
    if name.endswith(_KEY_SUFFIXES):
        return "credentials"
    is_private = (
        others_can_read and not read_mode(path) & 0o044 and not name.endswith((".ipynb", progress.FILE))
    )
    return "only you may read it" if is_private else ""


def list_work_outside(folder: Path, root: Path) -> list[str]:
    """Return "NAME (outside FOLDER)" for the entries of `root` that may be work beside the lessons' folder.

    Those are notebooks, and any visible file or folder that has changed since the lessons were copied.
    """
    if root == folder or not os.path.isdir(folder):
        return []
    copied = min(_read_change_times(folder).values(), default=0)
    return [
        f"{path.name} (outside {folder.name})"
        for path, changed in _read_change_times(root).items()
        if not folder.is_relative_to(path) and (path.suffix == ".ipynb" or changed >= copied)
    ]


def _read_change_times(folder: Path) -> dict[Path, float]:
    """Return the Unix time at which each visible entry of a folder last changed."""
    times = {}
    for path in sorted(folder.glob("[!.]*")):
        with contextlib.suppress(OSError):  # removed meanwhile
            times[path] = path.lstat().st_mtime
    return times
