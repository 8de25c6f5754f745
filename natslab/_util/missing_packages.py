"""Recognise that a cell failed for lack of a Python package, which restarting the kernel cannot fix."""

from __future__ import annotations

import importlib.util
import re
import sys
from collections.abc import Iterable

#: Lessons use these in child processes, whose import errors do not reach the kernel.
_LESSON_PACKAGES = re.compile(r"""(?:^from |^import |-m["', ]+)(pytest|faststream)\b""", re.MULTILINE)
_IMPORT_ERROR = re.compile(r"No module named \\?'?([A-Za-z_]\w*)")


def suggest_installation(failure: str, cells: Iterable[str] = ()) -> str:
    """Return advice to install the missing packages that may have caused a failure; "" if there are none.

    They are looked for in the text `failure`, the interpreter's previous error and the `cells` that have run.
    """
    previous = getattr(sys, "last_value", None)
    names = set(_IMPORT_ERROR.findall(f"{failure}\n{previous if isinstance(previous, ImportError) else ''}"))
    names.update(_LESSON_PACKAGES.findall("\n".join(cells)))
    importlib.invalidate_caches()  # the user may just have run `%pip install`
    missing = sorted(name for name in names if not (sys.modules.get(name) or importlib.util.find_spec(name)))
    if not missing:
        return ""
    return (
        f"This Python cannot import {' or '.join(missing)}. Install what is missing with `%pip install`, "
        "then continue from the first cell that uses it."
    )
