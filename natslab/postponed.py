"""What nats-py loads at once and a line in a terminal mostly does without: half of its time to load."""

from __future__ import annotations

import glob
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import LazyLoader
from types import ModuleType

#: Its JetStream takes as long as the rest of it, and natslab's verbs have their own. Loaded at its first use.
#: Where aiohttp is installed, for WebSocket, that takes longer still.
POSTPONED = {"nats.js", "aiohttp", "multidict"}
_METADATA = "importlib.metadata"  # with all of email; nats-py wants to know only its own version


class Finder:
    """Finds such a module, and loads it when something is taken from it."""

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """How to import `name`, where it can wait."""
        spec = PathFinder.find_spec(name, path, target) if name in POSTPONED else None
        if spec is not None and spec.loader is not None:
            spec.loader = LazyLoader(spec.loader)
        return spec


def install() -> None:
    """Import nats-py without them."""
    sys.meta_path.insert(0, Finder)
    if _METADATA in sys.modules:
        return
    instead = ModuleType(_METADATA)
    instead.version = _version  # type: ignore[attr-defined]
    sys.modules[_METADATA] = instead
    try:
        import nats  # noqa: F401
    finally:
        del sys.modules[_METADATA]


def _version(package: str) -> str:
    """By the name of the folder that says what is installed."""
    pattern = f"{package.replace('-', '_')}-*.dist-info"
    found = (name for path in sys.path for name in glob.glob(pattern, root_dir=path or "."))
    return next(found).removesuffix(".dist-info").partition("-")[2]
