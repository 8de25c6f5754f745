"""Find the files that a program's configuration file refers to, whatever its syntax."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterator
from pathlib import Path

_CONFIG = r"\.(?:json[5c]?|ya?ml|toml|ini|conf|cfg|env|properties|xml|hcl)"
_INPUT = re.compile(rf"(?:{_CONFIG}|\.(?:pem|crt|key|creds|sql|proto))$")
_INCLUDE = re.compile(r"(?i)include|import|extend|inherit|\$ref|\b(?:base|parent|schema|defaults)\b")
_WORD = re.compile(rf"[\w./*@+{re.escape(os.sep)}-]+")
_UP = f"..{os.sep}"
_MAX_READ = 64 * 1024  # bytes of each file
_MAX_FILES = 200


def find_includes(cwd: Path, path: str) -> list[str]:
    """Return the files that the configuration at `path` refers to, also indirectly, relative to `cwd`."""
    paths = [os.path.normpath(path)]
    for including in paths:  # which grows
        if re.search(rf"{_CONFIG}$", including) and len(paths) < _MAX_FILES:
            paths += sorted(set(_find_mentioned(cwd, including)).difference(paths))
    return paths[1:]


def _find_mentioned(cwd: Path, path: str) -> Iterator[str]:
    """Yield the existing input files that one file names relative to its own folder."""
    try:
        with (cwd / path).open("rb") as file:
            text = file.read(_MAX_READ).decode(errors="replace")
    except OSError:
        return
    parent = os.path.dirname(path)
    # A JSON file that the program would find from its working directory is often its state.
    takes_json = parent or _INCLUDE.search(text)
    for word in filter(_INPUT.search, set(_WORD.findall(text))):
        if not Path(word).anchor and (takes_json or not word.endswith(".json")):
            for name in glob.iglob(word, root_dir=cwd / parent):
                mentioned = os.path.normpath(os.path.join(parent, name))
                # A copy could not reach anything further up.
                if mentioned.count(_UP) == path.count(_UP) and os.path.isfile(cwd / mentioned):
                    yield mentioned
