"""Find challenges, read their `challenge.toml` (see docs/your-own-lesson.md), and copy their starters."""

from __future__ import annotations

import os
import tomllib
from collections import Counter
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec import Meta

from natslab._system.files import is_executable
from natslab._util.files import MB, EncodingError, decode_text, read_bytes, writing_together
from natslab._util.generated import may_replace
from natslab._util.missing_packages import UPGRADE_HINT
from natslab._util.text import did_you_mean, join_names
from natslab.errors import CommandError
from natslab.servers.config.topology import MAX_SERVERS
from natslab.servers.programs.manager import MAX_COPIES
from natslab.tools.explorer.explorer import MAX_DEPTH, TIMEOUT
from natslab.tools.explorer.scenario import MAX_PAUSE, check_cluster_size, read_faults
from natslab.views._contract import has_view

FILE = "challenge.toml"
BRIEF = "README.md"
FORMAT = 1
BUILTIN = Path(__file__).with_name("builtin")
ADDED_FOLDER = "challenges"  # beside the lessons; it holds the challenges that a teacher has added
JUDGE_TIMEOUT = 600.0  # seconds

_NOT_COPIED = {"__pycache__", "node_modules", ".ipynb_checkpoints", ".DS_Store"}


class Stage(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One stage. It calls the function `judge` of judge.py or, without one, explores scenario.py.

    `limit` is the largest number of faults that are tried after each run, and `view` the diagram of a judge's
    failure ("" for none). The other fields are the settings of an exploration; `pause` and `timeout` are in
    seconds. `timeout` also limits a judge, and its default depends on whether there is one.
    """

    name: Annotated[str, Meta(pattern=r"^[a-z][a-z0-9-]{0,39}\Z")]
    about: str
    faults: tuple[str, ...] = ()
    copies: Annotated[int, Meta(ge=1, le=MAX_COPIES)] = 1
    servers: Annotated[int, Meta(ge=1, le=MAX_SERVERS)] = 1
    pause: Annotated[float, Meta(gt=0, le=MAX_PAUSE)] = 1.5
    ignore: tuple[str, ...] = ()
    depth: Annotated[int, Meta(ge=1, le=MAX_DEPTH)] = 1
    limit: Annotated[int, Meta(ge=1)] | None = None
    timeout: Annotated[float, Meta(gt=0, le=3600)] = 0.0  # `read_challenge` fills in the default
    judge: str = ""
    view: str = "sequence"


class Starter(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The command that runs a starter, and any that `install` its dependencies and `build` it."""

    command: str
    install: str = ""
    build: str = ""


class _Manifest(msgspec.Struct, forbid_unknown_fields=True):
    """The contents of challenge.toml."""

    title: str
    number: Annotated[int, Meta(ge=0, le=99)]
    stages: Annotated[list[Stage], Meta(min_length=1)]
    starters: Annotated[dict[Annotated[str, Meta(pattern=r"^[\w+-]+\Z")], Starter], Meta(min_length=1)]
    format: int = FORMAT


@dataclass(frozen=True)
class Challenge:
    """A challenge. Its stages count in progress as the tasks of the lesson with the two-digit `number`."""

    name: str
    folder: Path
    title: str
    number: str
    stages: list[Stage]
    starters: dict[str, Starter]  # by language

    def find_stage(self, name: str) -> Stage:
        """Return the stage with this name, or this number from 1. Raises CommandError if there is none."""
        for number, stage in enumerate(self.stages, 1):
            if name in (stage.name, str(number)):
                return stage
        raise CommandError(
            f"The challenge {self.name} has no stage {name[:60]!r}.",
            f"Its stages are: {', '.join(stage.name for stage in self.stages)}.",
        )

    def copy_starter(
        self, target: Path, language: str | None = None, *, force: bool = False
    ) -> tuple[Starter, list[str]]:
        """Copy the brief and a starter (by default the first) into `target`; return it and the file names.

        Raises CommandError, and copies nothing, if that would overwrite a file that differs, unless `force`.
        """
        language = language or next(iter(self.starters))
        if language not in self.starters:
            raise CommandError(
                f"The challenge {self.name} has no starter in {language[:60]!r}.",
                f"It has starters in {join_names(list(self.starters))}, but accepts any language.",
            )
        source = self.folder / "starter" / language
        files = {BRIEF: self.folder / BRIEF} | {
            str(path.relative_to(source)): path
            for path in sorted(source.rglob("*"))
            if path.is_file() and _NOT_COPIED.isdisjoint(path.relative_to(source).parts)
        }
        try:
            contents = {name: path.read_bytes() for name, path in files.items()}
            for name, content in contents.items():
                if not may_replace(target / name, force=force, proof=content.__eq__):
                    raise CommandError(
                        f"{target / name} already exists, so nothing was copied.",
                        "Choose a new folder, or replace it with --force.",
                    )
            with writing_together() as batch:
                for name, content in contents.items():
                    (target / name).parent.mkdir(parents=True, exist_ok=True)
                    batch.write(target / name, content, 0o777 if is_executable(files[name]) else 0o666)
        except OSError as e:
            raise CommandError(
                f"The starter cannot be copied to {target}: {e.strerror}.", "Choose another folder."
            ) from None
        return self.starters[language], list(files)


def read_challenge(folder: Path) -> Challenge:
    """Return the challenge in a folder, without running any of its code. Raises CommandError."""
    path = folder / FILE
    try:
        fields = tomllib.loads(decode_text(read_bytes(path, MB)))
        if isinstance(version := fields.get("format"), int) and version > FORMAT:
            raise CommandError(
                f"{path} needs a newer version of natslab (format {version}).",
                UPGRADE_HINT,
            )
        manifest = msgspec.convert(fields, _Manifest)
        _check_manifest(manifest, folder)
    except EncodingError as e:
        raise CommandError(*e.explain(path)) from None
    except (OSError, ValueError, RecursionError, msgspec.ValidationError) as e:
        problem = str(getattr(e, "strerror", None) or e).replace("`$.", "`").rstrip(".")
        raise CommandError(
            f"{path} is not a valid challenge: {problem}.",
            "Correct it, using a built-in challenge as an example.",
        ) from None
    stages = [
        msgspec.structs.replace(
            stage,
            faults=_read_stage_faults(stage, path),
            timeout=stage.timeout or (JUDGE_TIMEOUT if stage.judge else TIMEOUT),
        )
        for stage in manifest.stages
    ]
    return Challenge(
        _name_of(folder),
        folder.absolute(),
        manifest.title,
        f"{manifest.number:02}",
        stages,
        manifest.starters,
    )


def _check_manifest(manifest: _Manifest, folder: Path) -> None:
    """Raise ValueError if a stage's name is repeated, a view or file is missing, or the brief is hidden."""
    ((name, count),) = Counter(stage.name for stage in manifest.stages).most_common(1)
    if count > 1:
        raise ValueError(f"{count} stages are called {name}")
    for stage in manifest.stages:
        if stage.view not in ("", "sequence") and not has_view(stage.view):
            raise ValueError(f"there is no view called {stage.view[:60]!r}")
    needed = [BRIEF, *("judge.py" if stage.judge else "scenario.py" for stage in manifest.stages)]
    for name in [*needed, *(f"starter/{language}" for language in manifest.starters)]:
        if not (folder / name).exists():
            raise ValueError(f"its folder has no {name}")
    for name in (f"starter/{language}/{BRIEF}" for language in manifest.starters):
        if (folder / name).exists():
            raise ValueError(f"{name} would replace the brief, so it needs another name")


def _read_stage_faults(stage: Stage, path: Path) -> tuple[str, ...]:
    """Return a stage's faults under their standard names. Raises CommandError if they are invalid."""
    try:
        faults = read_faults(stage.faults) if stage.faults else ()
        check_cluster_size(faults, stage.servers, "Set servers = 3.")
    except CommandError as e:
        raise CommandError(f"{path}, stage {stage.name}: {e.what}", e.hint) from None
    return faults


def _name_of(folder: Path) -> str:
    """Return the name of the challenge in a folder: the folder's name, with hyphens for underscores."""
    return Path(os.path.abspath(folder)).name.replace("_", "-")


def find_folders(course: Path) -> dict[str, Path]:
    """Return the folder of each challenge by name; one that was added to `course` replaces a built-in one."""
    files = [*sorted(BUILTIN.glob(f"*/{FILE}")), *sorted((course / ADDED_FOLDER).glob(f"*/{FILE}"))]
    return {_name_of(file.parent): file.parent for file in files}


def list_challenges(course: Path, problems: list[str]) -> list[Challenge]:
    """Return the built-in challenges and those of the folder `course`; describe bad ones in `problems`."""
    challenges = []
    for folder in find_folders(course).values():
        try:
            challenges.append(read_challenge(folder))
        except CommandError as e:
            problems.append(e.what)
    challenges.sort(key=lambda challenge: challenge.number)
    problems += [
        f"The challenges {first.name} and {second.name} both have the number {first.number}, so their "
        f"progress is mixed up. Change the number in {second.folder / FILE}."
        for first, second in pairwise(challenges)
        if first.number == second.number
    ]
    return challenges


def find_challenge(name: str, course: Path) -> Challenge:
    """Return the challenge with this name or number, or in the folder `name`. Raises CommandError."""
    folders = find_folders(course)
    if name in folders:
        return read_challenge(folders[name])
    if os.path.isfile(Path(os.path.expanduser(name), FILE)):
        return read_challenge(Path(os.path.expanduser(name)))
    for challenge in list_challenges(course, []):
        if challenge.number == name:
            return challenge
    raise CommandError(
        f"There is no challenge called {name[:60]!r}.",
        did_you_mean(name, list(folders))
        or "Give its folder, or a name from this list: %natslab challenge ls",
    )
