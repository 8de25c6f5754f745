"""The zip file of "Download my work": writing it, and reading it (docs/formats.md).

`work_files` selects its content, and `restoring` merges such a file into a folder.
"""

from __future__ import annotations

import contextlib
import io
import os
import re
import stat
import time
import unicodedata
import zipfile
import zlib
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

import msgspec

from natslab._util.files import MB, LimitError, decode_text, load_json, read_bytes, read_stream
from natslab._util.missing_packages import UPGRADE_HINT
from natslab.course.lessons import lessons, progress
from natslab.course.lessons.work_files import (
    COURSE_MARKERS,
    INDEX,
    explain_excluded_name,
    find_files,
    is_generated,
)
from natslab.course.lessons.work_secrets import mask_secrets
from natslab.errors import CommandError

FORMAT = 1
MAX_SIZE = 100 * MB  # of all files, unpacked
MAX_FILES = 5000
MAX_ZIP_SIZE = MAX_SIZE + 10 * MB  # with the zip format's own headers

_TOP_FOLDER = "natslab-work"
_MASKED = " (only its passwords, keys or class codes, which are masked)"  # after a name in `omitted`
_MAX_UPLOAD = 64 * MB  # in one request, on mybinder.org
#: The content of an nkey file, or of a PEM or creds file with a key. Code that contains a key is still work.
_KEY_FILE = re.compile(
    rb"\s*(S[A-Z][A-Z2-7]{56}\s*\Z|(?=-----BEGIN ).*-----BEGIN [A-Z ]*(PRIVATE KEY|NKEY SEED)-)", re.DOTALL
)
_ENCRYPTED, _UTF8_NAMES = 0x1, 0x800  # flags of a zip entry
_NAME_OFFSET = 30  # of the first entry's name in a zip file
_PICK_HINT = 'Choose the zip file from "Download my work". If it was unpacked, compress its folder again.'


@dataclass(frozen=True)
class WorkFile:
    """One file of a learner's work. `modified` is Unix time, or None if the archive does not record it."""

    content: bytes
    modified: float | None = None
    executable: bool = False
    masked: bool = False  # whether secrets were replaced when it was saved


class _Entry(msgspec.Struct):
    """A file's metadata, stored in the index because other zip programs do not preserve it."""

    modified: float
    executable: bool = False
    masked: bool = False


def pack_work(folder: Path, omitted: list[str], *, keep_secrets: bool = False) -> bytes:
    """Return a zip file with the learner's work in a folder of lessons. Raises CommandError.

    Unchanged lessons and generated files are not work. Anything else that is left out is added to `omitted`
    as "NAME (reason)", and the archive's index has that list too. Beyond a limit, the largest are left out.
    Passwords and class codes are masked, and listed as left out, unless `keep_secrets` is true.
    """
    if not any(os.path.isfile(folder / name) for name in COURSE_MARKERS):
        raise CommandError(
            f"{folder} is not a learner's folder of lessons.", "Specify the folder that has course.natslab."
        )
    candidates = sorted(
        find_files(folder, omitted),
        key=lambda item: (item[0] != progress.FILE, not item[0].endswith(".ipynb"), item[1].st_size, item[0]),
    )
    entries: dict[str, _Entry] = {}
    remaining = MAX_SIZE
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        for name, status in candidates:
            if len(entries) == MAX_FILES:
                omitted.append(f"{name} (beyond the limit of {MAX_FILES:,} files)")
                continue
            try:
                content = read_bytes(folder / name, remaining)
            except LimitError:
                omitted.append(f"{name} (beyond the limit of {MAX_SIZE // MB} MB)")
            except OSError as e:
                omitted.append(f"{name} ({e.strerror})")
            else:
                if _KEY_FILE.match(content):
                    omitted.append(f"{name} (credentials)")
                elif _is_download(name, content):
                    omitted.append(f"{name} (an earlier download)")
                elif not lessons.is_untouched(folder, name, content):
                    saved = content if keep_secrets else mask_secrets(folder, name, content)
                    if is_masked := saved != content:
                        omitted.append(name + _MASKED)
                    remaining = max(0, remaining - len(saved))
                    entries[name] = _Entry(status.st_mtime, bool(status.st_mode & stat.S_IXUSR), is_masked)
                    _add_entry(archive, name, saved, entries[name])
        omitted.sort(key=lambda entry: entry.startswith("."))  # a home folder has dozens of hidden files
        listed = [entry.encode(errors="replace").decode() for entry in omitted[:MAX_FILES]]
        index = msgspec.json.encode({"format": FORMAT, "omitted": listed, "files": entries})
        _add_entry(archive, INDEX, msgspec.json.format(index, indent=1), _Entry(time.time()))
    return buffer.getvalue()


def group_omitted(omitted: list[str]) -> dict[str, list[str]]:
    """Return what `pack_work` omitted under headings for the user: masked files, and missing files."""
    names = {
        "Passwords, keys and class codes were replaced by ****, or a number by 0, in the saved copies of": [
            entry.removesuffix(_MASKED) for entry in omitted if entry.endswith(_MASKED)
        ],
        "Not included": [entry for entry in omitted if not entry.endswith(_MASKED)],
    }
    return {heading: entries for heading, entries in names.items() if entries}


def describe_upload_limit(size: int) -> list[str]:
    """Return a note if an archive of `size` bytes is too large for "Restore my work" on Binder; else []."""
    if size <= _MAX_UPLOAD:
        return []
    return [
        f'On mybinder.org, "Restore my work" accepts only {_MAX_UPLOAD // MB} MB. To restore this file '
        "there, upload it in the file browser and, in a terminal, run: natslab work restore FILE"
    ]


def _add_entry(archive: zipfile.ZipFile, name: str, content: bytes, entry: _Entry) -> None:
    """Add a compressed file to the archive's top folder."""
    earliest, latest = (1980, 1, 1, 0, 0, 0), (2107, 1, 1, 0, 0, 0)  # the range of the zip format
    modified = min(max(entry.modified, 1e6), 1e10)  # Windows converts only the years 1970 to 3000
    date = min(max(time.localtime(modified)[:6], earliest), latest)
    info = zipfile.ZipInfo(f"{_TOP_FOLDER}/{name}", date)
    info.external_attr = (stat.S_IFREG | (0o755 if entry.executable else 0o644)) << 16
    archive.writestr(info, content, zipfile.ZIP_DEFLATED)


def _is_download(name: str, content: bytes) -> bool:
    """Return whether a file is an earlier download, which would otherwise be nested in each later one."""
    return name.lower().endswith(".zip") and content.startswith(f"{_TOP_FOLDER}/".encode(), _NAME_OFFSET)


def read_work(path: Path, omitted: list[str]) -> dict[str, WorkFile]:
    """Return the files of the archive at `path`, as `unpack_work` does. Raises CommandError."""
    try:
        content = read_bytes(path, MAX_ZIP_SIZE)
    except LimitError:
        raise _too_large(str(path)) from None
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", _PICK_HINT) from None
    return unpack_work(content, str(path), omitted)


def unpack_work(content: bytes, label: str, omitted: list[str]) -> dict[str, WorkFile]:
    """Return an archive's files by their path relative to the lessons' folder. Nothing is written.

    The archive may have been unpacked and compressed again. Files that cannot be restored, such as links, are
    added to `omitted`. Raises CommandError, which calls the archive `label`, if it is damaged, beyond a
    limit, not from natslab, or has a path that leads outside the folder.
    """
    # Counted first, because ZipFile takes seconds to list a million entries. macOS adds one for each file.
    if len(content) > MAX_ZIP_SIZE or content.count(b"PK\x01\x02") > 20 * MAX_FILES:
        raise _too_large(label)
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            return _read_files(archive, label, omitted)
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError, OverflowError, ValueError):
        if not content.startswith(b"PK"):
            raise CommandError(f"{label} is not a zip file.", _PICK_HINT) from None
        raise CommandError(
            f"{label} is incomplete or damaged.", "Download or copy the file again, or use an earlier one."
        ) from None


def _read_files(archive: zipfile.ZipFile, label: str, omitted: list[str]) -> dict[str, WorkFile]:
    """Return the files for `unpack_work`. Raises CommandError, or what `zipfile` raises for damage."""
    members = _list_members(archive, label)
    indexes = sorted((path for path in members if path.name == INDEX), key=lambda path: len(path.parts))
    if not indexes:
        raise CommandError(f"{label} was not created by natslab: it has no {INDEX}.", _PICK_HINT)
    top = indexes[0].parent
    if not all(path.is_relative_to(top) for path in indexes):
        raise CommandError(f"{label} contains several downloads.", "Compress each of them separately.")
    entries = _parse_index(_read_member(archive, members[indexes[0]], 10 * MB), label)
    # macOS decomposes accented letters in file names.
    original_names = {unicodedata.normalize("NFC", name): name for name in entries}
    chosen: dict[str, zipfile.ZipInfo] = {}
    for path, info in members.items():
        name = str(path.relative_to(top) if path.is_relative_to(top) else path)
        if path == indexes[0] or is_generated(name):
            continue
        if not path.is_relative_to(top):
            omitted.append(f"{path} (outside the folder {top})")
        elif reason := "a link" if stat.S_ISLNK(info.external_attr >> 16) else explain_excluded_name(name):
            omitted.append(f"{name} ({reason})")
        else:
            composed = unicodedata.normalize("NFC", name)
            chosen[name if name in entries else original_names.get(composed, name)] = info
    if len(chosen) > MAX_FILES or sum(info.file_size for info in chosen.values()) > MAX_SIZE:
        raise _too_large(label)
    if any(str(parent) in chosen for name in chosen for parent in PurePosixPath(name).parents):
        raise zipfile.BadZipFile("a name is both a file and a folder")
    files = {}
    for name, info in sorted(chosen.items()):
        content = _read_member(archive, info, info.file_size)
        entry = entries.get(name)
        files[name] = (
            WorkFile(content, entry.modified, entry.executable, entry.masked) if entry else WorkFile(content)
        )
    return files


def _list_members(archive: zipfile.ZipFile, label: str) -> dict[PurePosixPath, zipfile.ZipInfo]:
    """Return the archive's files, without folders, by relative path. Raises CommandError."""
    members = {}
    for info in archive.infolist():
        name = info.filename
        if not info.flag_bits & _UTF8_NAMES:  # macOS writes UTF-8 without setting the flag
            with contextlib.suppress(UnicodeError):
                name = name.encode("cp437").decode()
        name = name.replace("\\", "/")  # from Windows PowerShell
        path = PurePosixPath(name)
        if path.is_absolute() or ".." in path.parts or re.match(r"[A-Za-z]:/", name):
            raise CommandError(f"{label} contains a path outside its folder: {name[:200]}", _PICK_HINT)
        if len(name) > 1024 or len(path.parts) > 100:
            raise zipfile.BadZipFile("a name is too long")
        if name.endswith("/") or not path.parts or "__MACOSX" in path.parts:
            continue
        if info.flag_bits & _ENCRYPTED or info.compress_type not in (
            zipfile.ZIP_STORED,
            zipfile.ZIP_DEFLATED,
        ):
            raise CommandError(
                f"{label} is encrypted, or uses an unsupported compression method.",
                "Unpack it, and compress its folder again with the default settings.",
            )
        members[path] = info
    return members


def _read_member(archive: zipfile.ZipFile, info: zipfile.ZipInfo, max_size: int) -> bytes:
    """Return a file's content. Raises ValueError beyond `max_size` bytes, or an error of `zipfile`."""
    with archive.open(info) as source:
        return read_stream(source, max_size)


def _parse_index(content: bytes, label: str) -> dict[str, _Entry]:
    """Return the index's entries by path. Raises ValueError if it is damaged, CommandError if it is newer."""
    fields = msgspec.convert(load_json(decode_text(content)), dict[str, object])
    if (version := msgspec.convert(fields.get("format"), int)) > FORMAT:
        raise CommandError(
            f"{label} was written by a newer version of natslab (format {version}).",
            UPGRADE_HINT,
        )
    return msgspec.convert(fields.get("files"), dict[str, _Entry])


def _too_large(label: str) -> CommandError:
    """Return the error for an archive beyond MAX_SIZE or MAX_FILES."""
    return CommandError(
        f"{label} exceeds the limit of {MAX_SIZE // MB} MB or {MAX_FILES:,} files.",
        "Unpack it, remove the files that you do not need, and compress its folder again.",
    )
