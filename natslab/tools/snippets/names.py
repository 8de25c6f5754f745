"""Choose the names under which a snippet's connections appear in views and sentences."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Sequence
from pathlib import Path

from natslab._util.redaction import redact
from natslab._util.secret_detection import find_spans
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from natslab.servers.programs.labels import Naming
from natslab.servers.programs.manager import check_name
from natslab.tools.snippets.source import Source

MAX_LENGTH = 40  # characters, as for any program's name

#: Names that commands or views give a meaning of their own. A server n4 can be added later.
_RESERVED = re.compile(r"you|hold|meta|workload|snippet\d*|n\d+")
#: The connection names that libraries and tools choose by themselves.
_DEFAULT = re.compile(r"NATS \.NET Client|NATS CLI.*|faststream-\d.*|natslab .*")
#: A word that looks like a process ID, a time, or a part of a UUID or NUID.
_GENERATED = re.compile(r".*\d{3}.*|.*\d[^\W\d].*|[\da-fA-F]{6,}|[A-Za-z\d]{22,}")
#: File names that a language prescribes. Their folder names the program.
_ENTRY_POINTS = ("__main__", "main", "Main", "index", "Program")
#: Folders that projects of any purpose have. The folder above them names the program.
_USUAL_FOLDERS = ("app", "bin", "cmd", "lib", "main", "src", "deno", "go", "java", "node", "python", "rust")
_WORD = re.compile(r"[^\W_]+")


def check_given_name(name: str, servers: Collection[str] = ()) -> None:
    """Raise CommandError unless a snippet can be given this name in a lab with these servers."""
    check_name(name)
    if _RESERVED.fullmatch(name) or name in servers:
        raise CommandError(
            f"A snippet cannot be called {name}, because natslab uses that name for something else.",
            "Choose another name, for example: --as billing",
        )


def choose_naming(lab: Lab, source: Source, arguments: Sequence[str], given: str) -> Naming:
    """Return how a snippet is named: as `given` unless that is "", by its connections, or by its file."""
    written = " ".join([source.text, *arguments])
    words = set(_WORD.findall(written))

    def clean(name: str) -> str:
        """Return a name that commands accept without quotes; "" if it is reserved or has a secret."""
        if redact(lab.fleet.secrets.mask_names(name)) != name or any(find_spans(name)):
            return ""
        name = re.sub(r"[^\w.-]+", "-", name).strip(".-")[:MAX_LENGTH].rstrip(".-")
        return "" if _RESERVED.fullmatch(name) or name in lab.fleet.servers else name

    def convert(name: str) -> str:
        """Return a connection's name without the part that differs in each run; "" for a default."""
        # The nats command makes up names such as sub1.
        is_default = _DEFAULT.fullmatch(name) or (source.language == "shell" and name not in written)
        if is_default or not clean(name):
            return ""
        generated = (m for m in _WORD.finditer(name) if m[0] not in words and _GENERATED.fullmatch(m[0]))
        if word := next(generated, None):
            prefix = word[0].rstrip("0123456789")  # as in worker4711
            name = name[: word.start()] + (prefix if prefix in words and len(prefix) > 2 else "")
            name = name.rstrip("_")
        return clean(name)

    return Naming(
        given, convert, clean(_name_file(Path(os.path.abspath(source.path))) if source.path else "")
    )


def _name_file(path: Path) -> str:
    """Return a file's name without its suffix or, for one like src/main.rs, the name of its project."""
    if path.stem not in _ENTRY_POINTS:
        return path.stem
    project = next(folder for folder in path.parents if folder.name not in _USUAL_FOLDERS)
    is_home = project == Path(os.path.expanduser("~"))  # which is named after a person
    return project.name if project.name and not is_home else path.parent.name
