"""Locate the downloaded NATS clients. Each is a copy of a project in `pinned`, with its dependencies."""

from __future__ import annotations

import functools
import hashlib
from pathlib import Path

from natslab._util.xdg import xdg_home

PINNED = Path(__file__).with_name("pinned")
#: Marks a folder in the cache as natslab's own, and as ready for use.
COMPLETE = ".natslab-complete"


@functools.cache
def _hash_project(language: str) -> str:
    files = sorted(path for path in (PINNED / language).rglob("*") if path.is_file())
    return hashlib.sha256(b"\0".join(map(Path.read_bytes, files))).hexdigest()[:16]


def get_download_folder(language: str) -> Path:
    """Return where this release's client for a language belongs. Other versions get another folder."""
    return xdg_home("CACHE").absolute() / "natslab" / "clients" / f"{language}-{_hash_project(language)}"


def find_download(language: str) -> Path | None:
    """Return the folder of a language's client; None unless its download has finished."""
    folder = get_download_folder(language)
    return folder if (folder / COMPLETE).is_file() else None
