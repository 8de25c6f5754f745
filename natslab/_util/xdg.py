"""The user's base folders. They follow the XDG variables on every platform, as the nats CLI and nsc do."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Literal

_DEFAULTS = {"CONFIG": ".config", "DATA": ".local/share", "CACHE": ".cache"}


def xdg_home(kind: Literal["CONFIG", "DATA", "CACHE"]) -> Path:
    """Return the folder in `XDG_<kind>_HOME`, or its default if that is unset or empty."""
    return Path(os.environ.get(f"XDG_{kind}_HOME") or Path.home() / _DEFAULTS[kind])
