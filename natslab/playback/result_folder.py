"""Save a run's tape, page and logs in a folder, which then holds that run and nothing of an earlier one.

The page ends with the digests of the other files. They prove which files the next run may replace.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from natslab._system.files import lock_folder
from natslab._util.files import load_json, read_bytes, writing_together
from natslab._util.generated import add_checksum, check_outputs, has_checksum, may_replace
from natslab.errors import LabError
from natslab.playback.recording import Recording

_START, _END = b"<!-- natslab's files, SHA-256: ", b" -->"


def check_result_folder(folder: Path, stem: str, logs: Iterable[str] = (), *, force: bool = False) -> None:
    """Raise LabError if `save_result`, with logs of these names, would replace a file of the user."""
    earlier = find_result(folder, stem)
    paths = [folder / name for name in (f"{stem}.tape", f"{stem}.html", *logs) if name not in earlier]
    check_outputs(*paths, force=force, follow_link=False)


def save_result(
    folder: Path,
    stem: str,
    recording: Recording,
    views: list[str | tuple[str, ...]],
    logs: Mapping[str, str],
    *,
    force: bool = False,
) -> None:
    """Write STEM.tape, STEM.html and the `logs`, by file name, in place of an earlier result.

    Raises LabError, and changes no file, if that fails or, without `force`, would replace a file of the user.
    """
    page = f"{stem}.html"
    files = {name: text.encode(errors="replace") for name, text in logs.items()}
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="natslab-") as staging:
            files[f"{stem}.tape"] = recording.save(Path(staging, f"{stem}.tape")).read_bytes()
            html = recording.export(Path(staging, page), views).read_bytes()
        digests = json.dumps({name: _digest(content) for name, content in files.items()})
        files[page] = add_checksum(html + _START + digests.replace(">", "\\u003e").encode() + _END)
        with _locked(folder), writing_together() as batch:
            check_result_folder(folder, stem, logs, force=force)
            for name in find_result(folder, stem) - files.keys():
                batch.remove(folder / name)
            for name, content in files.items():
                batch.write(folder / name, content)
    except OSError as e:
        raise LabError(f"{folder} cannot be written: {e.strerror}.", "Choose another folder.") from None


def find_result(folder: Path, stem: str) -> set[str]:
    """Return the names of the files that `save_result` wrote into a folder, and that are unchanged."""
    page = folder / f"{stem}.html"
    with contextlib.suppress(OSError, ValueError, TypeError):
        if may_replace(page, proof=has_checksum):
            digests = dict(load_json(read_bytes(page).rpartition(_START)[2].partition(_END)[0]))
            listed = [path for path in folder.iterdir() if path.name in digests]
            return {page.name, *(path.name for path in listed if _is_unchanged(path, digests[path.name]))}
    return set()


def _is_unchanged(path: Path, digest: str) -> bool:
    """Return whether a file still has the digest that the result's page lists for it."""
    return may_replace(path, proof=lambda content: _digest(content) == digest)


def _digest(content: bytes) -> str:
    """Return the SHA-256 of a file's content."""
    return hashlib.sha256(content).hexdigest()


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Make runs that save into one folder take turns."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # some network file systems have no locks
            stack.callback(os.close, lock_folder(folder, wait=True))
        yield
