"""Keep downloaded clients and built snippets in the user's cache, which several kernels may share."""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from natslab._system.files import ensure_private_folder, lock_folder
from natslab._util.xdg import xdg_home
from natslab.errors import CommandError
from natslab.frontend import Progress
from natslab.tools.peers.downloads import COMPLETE, PINNED, get_download_folder

MAX_BUILDS = 30  # of one kind
_USED = ".natslab-used"  # marks a build, also a failed one, as natslab's own


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Create a private folder in the cache, and keep other kernels out. An OSError becomes a CommandError."""
    try:
        ensure_private_folder(folder)
        descriptor = _wait_for_lock(folder)
        try:
            yield
        finally:
            os.close(descriptor)
    except OSError as e:
        raise CommandError(
            f"{e.filename or folder} cannot be used: {e.strerror or e}.",
            "Set XDG_CACHE_HOME to a writable folder with enough free space.",
        ) from None


def _wait_for_lock(folder: Path) -> int:
    with Progress().showing() as show:
        while True:
            with contextlib.suppress(BlockingIOError):
                return lock_folder(folder, wait=False)
            show("another natslab is building the same code")
            time.sleep(0.1)


def download(language: str, install: Callable[[Path], None]) -> Path:
    """Copy a language's pinned project to the cache, let `install` complete it, and return its folder."""
    folder = get_download_folder(language)
    with locked(folder):
        if not (folder / COMPLETE).exists():
            # Not `copytree`, which would keep the permissions of a read-only installation.
            for path in filter(Path.is_file, (PINNED / language).rglob("*")):
                target = folder / path.relative_to(PINNED / language)
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, target)
        install(folder)  # also a second time: the package manager's own cache may have been emptied
        (folder / COMPLETE).touch()
    return folder


def build(kind: str, inputs: Iterable[object], make: Callable[[Path], None], *, always: bool = False) -> Path:
    """Return a private folder that `make` has filled, now or in an earlier call with equal `inputs`.

    With `always`, it runs again in that folder, for a tool that itself knows what has changed.
    """
    key = hashlib.sha256(ascii([*inputs]).encode()).hexdigest()[:24]
    folder = xdg_home("CACHE").absolute() / "natslab" / "builds" / kind / key
    with locked(folder):
        (folder / _USED).touch()
        if always or not (folder / COMPLETE).exists():
            _remove_oldest(folder.parent)
            make(folder)
            (folder / COMPLETE).touch()
    return folder


def _remove_oldest(parent: Path) -> None:
    with contextlib.suppress(OSError):  # another kernel is doing the same
        for marker in sorted(parent.glob(f"*/{_USED}"), key=os.path.getmtime)[:-MAX_BUILDS]:
            marker.with_name(COMPLETE).unlink(missing_ok=True)
            shutil.rmtree(marker.parent, ignore_errors=True)
