"""Find a user's file, such as `nats.py`, that Python would import in place of an installed package."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable
from importlib.machinery import PathFinder
from pathlib import Path

from natslab.errors import LabError

#: The packages without which no lab starts. Any other is named only when something fails.
ESSENTIAL = ("nats", "click", "msgspec")


def reject_shadowing(names: Iterable[str] | None = None) -> None:
    """Raise the error of `explain_shadowing`, if there is one."""
    if error := explain_shadowing(names):
        raise error


def explain_shadowing(names: Iterable[str] | None = None) -> LabError | None:
    """Return an error if a file in the working folder hides one of these packages; by default, any package.

    No file is imported, because a learner's script would run.
    """
    try:
        folder = os.getcwd()
        files = [path for name in names or ["*"] for path in Path(folder).glob(f"{name}.py")]
        others = [entry for entry in sys.path if os.path.realpath(entry) != os.path.realpath(folder)]
    except OSError:  # the folder is gone
        return None
    for file in sorted(files):
        loaded = sys.modules.get(file.stem)
        used = getattr(loaded, "__spec__", None) if loaded else PathFinder.find_spec(file.stem)
        hidden = PathFinder.find_spec(file.stem, others)
        if (
            used
            and used.origin
            and Path(used.origin).resolve() == file.resolve()
            and hidden
            and hidden.origin
        ):
            return LabError(
                f"Python takes your file {file} for the installed package {file.stem}.",
                f"Rename the file, for example to my_{file.name}"
                + (", and restart the kernel." if loaded else "."),
            )
    return None
