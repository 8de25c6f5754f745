"""Record the lines of natslab's own text that vary between runs, for a notebook test to mask.

Printed text has no metadata, so a kernel under test appends these lines to a file, which
`natslab.course.authoring.masks` reads. Outside a test, nothing is recorded.
"""

from __future__ import annotations

import contextlib
import json
import os
from typing import Literal

#: In the metadata of an output that depends on the front end or the user's settings; tests leave it out.
ASIDE_KEY = "natslab_aside"
FILE_VARIABLE = "NATSLAB_VARYING"  # environment variable: the existing file to append to; "" while storing

Kind = Literal[
    "view", "elected server", "measured", "exploration", "close reason", "in band", "skipped", "system note"
]


def is_storing_or_testing() -> bool:
    """Return whether this kernel runs a notebook in order to store or compare its outputs."""
    return FILE_VARIABLE in os.environ


def mark_varying(kind: Kind, text: str) -> str:
    """Return `text`; in a notebook test, also record that natslab produced it, and which mask applies."""
    if path := os.environ.get(FILE_VARIABLE):
        # A child process may outlive the test and its file.
        with contextlib.suppress(OSError), open(path, "ab", opener=_open_existing) as file:
            file.write(f"{json.dumps([kind, text])}\n".encode())
    return text


def _open_existing(path: str, flags: int) -> int:
    return os.open(path, flags & ~os.O_CREAT)
