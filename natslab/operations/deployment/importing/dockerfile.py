"""Read the command, variables and copied files of an image from its Dockerfile, without building it."""

from __future__ import annotations

import contextlib
import fnmatch
import json
import os
import posixpath
import re
from collections import ChainMap
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from natslab._util.expansion import Budget
from natslab.operations.deployment.importing.shell import ShellWords, UnsupportedSyntax

_COMMENT = re.compile(r"^[ \t]*#.*\n?", re.MULTILINE)
_CONTINUATION = re.compile(r"\\(?:[ \t]*+\n)++")
_HEREDOC = re.compile(r"""(?:^|\s)<<-?["']?(\w+)""")
_EXPANDING = ("FROM", "ARG", "ENV", "WORKDIR", "COPY", "ADD")
_FILE_COST = 20  # looking for a file takes about as long as expanding this many values
#: Folders of the official image, into which COPY puts a file even without a trailing slash.
_FOLDERS = ("/", "/etc", "/etc/nats")


@dataclass
class Image:
    """A container image: the name of the image that it is based on, and what a Dockerfile adds to that.

    `files` maps absolute paths in the image to the files or folders on this machine that are copied there.
    `skipped` names the kinds of instruction that may change files, but that only a real build can follow.
    """

    base: str
    entrypoint: list[str] | None = None  # None for that of the base image
    command: list[str] | None = None  # None for that of the base image
    arguments: dict[str, str] = field(default_factory=dict, repr=False)  # from ARG
    variables: dict[str, str] = field(default_factory=dict, repr=False)
    files: dict[str, Path] = field(default_factory=dict)
    folder: str = "/"  # its working directory
    skipped: set[str] = field(default_factory=set)

    def derive(self, budget: Budget) -> Image:
        """Return a copy for a stage that is based on this one. Raises LimitError."""
        budget.charge(values=len(self.arguments) + len(self.variables) + len(self.files))
        return replace(
            self,
            arguments={**self.arguments},
            variables={**self.variables},
            files={**self.files},
            skipped={*self.skipped},
        )


def read_dockerfile(
    text: str, context: Path, build_args: Mapping[str, str], target: str, budget: Budget
) -> Image:
    """Return the stage `target` of a Dockerfile, or else its last stage. COPY reads from `context`.

    Raises LimitError if its variables and copies exceed the `budget`.
    """
    budget.charge(len(text), text.count("\n"))
    stages: dict[str, Image] = {}
    image = preamble = Image("")  # a stage sees an ARG before the first FROM only if it declares it again
    stage, has_own_command = "", False
    for keyword, rest in _split_instructions(text):
        scope = preamble if keyword == "FROM" else image
        variables = ChainMap(scope.variables, scope.arguments)
        try:
            words = _expand_words(rest, variables, budget) if keyword in _EXPANDING else []
        except UnsupportedSyntax:
            image.skipped.add(keyword)
            words = rest.split()
        values = [word for word in words if not word.startswith("--")]
        if keyword == "FROM" and values:
            if target and stage == target.lower():
                break
            image = stages.get(values[0].lower(), Image(values[0])).derive(budget)
            stage, has_own_command = "".join(values[2:]).lower(), False
            stages[stage] = image
        elif keyword == "ARG":
            for name, equals, default in (word.partition("=") for word in words):
                value = build_args.get(name, default if equals else preamble.arguments.get(name))
                if value is not None:
                    image.arguments[name] = value
        elif keyword == "ENV" and words:
            pairs = words if "=" in words[0] else [f"{words[0]}={' '.join(words[1:])}"]
            image.variables.update(pair.partition("=")[::2] for pair in pairs)
        elif keyword == "WORKDIR":
            image.folder = posixpath.normpath(posixpath.join(image.folder, " ".join(words)))
            budget.charge(len(image.folder))
        elif keyword == "CMD":
            image.command, has_own_command = _parse_command(rest), True
        elif keyword == "ENTRYPOINT":
            image.entrypoint = _parse_command(rest)
            image.command = image.command if has_own_command else []
        elif keyword in ("COPY", "ADD") and len(values) > 1:
            if re.search(r"--from=|://|<<", rest):
                image.skipped.add(keyword)
            else:
                _copy_files(image, context, values[:-1], values[-1], budget)
        elif keyword == "RUN":
            image.skipped.add(keyword)
    return image


def _split_instructions(text: str) -> Iterator[tuple[str, str]]:
    """Yield (upper-case keyword, arguments) for each instruction, without comments and here-documents."""
    lines = iter(_CONTINUATION.sub("", _COMMENT.sub("", text.replace("\r\n", "\n"))).split("\n"))
    for line in lines:
        keyword, rest, *_ = [*line.strip().split(None, 1), "", ""]
        yield keyword.upper(), rest
        for delimiter in _HEREDOC.findall(rest):
            next((body for body in lines if body.strip() == delimiter), None)


def _parse_list(text: str) -> list[str] | None:
    """Return the items of arguments that are written as a JSON list; None if they are not."""
    try:
        return [str(item) for item in json.loads(text)] if text.startswith("[") else None
    except (ValueError, RecursionError):
        return None


def _parse_command(text: str) -> list[str]:
    """Return the command of a CMD or ENTRYPOINT instruction, in either of its forms."""
    items = _parse_list(text)
    return ["/bin/sh", "-c", text] if items is None else items


def _expand_words(text: str, variables: Mapping[str, str], budget: Budget) -> list[str]:
    """Return the arguments of an instruction with their variables replaced. Raises UnsupportedSyntax."""
    flags, bracket, rest = text.partition("[")
    if all(flag.startswith("--") for flag in flags.split()) and (items := _parse_list(bracket + rest)):
        return [" ".join(ShellWords(item, variables, budget, is_script=False).words) for item in items]
    return ShellWords(text, variables, budget, is_script=False).words


def _copy_files(image: Image, context: Path, patterns: list[str], destination: str, budget: Budget) -> None:
    """Record in `image` where a COPY instruction puts the files that match `patterns` in `context`."""
    target = posixpath.normpath(posixpath.join(image.folder, destination))
    is_folder = destination.endswith("/") or target in (image.folder, *_FOLDERS)
    for pattern in patterns:
        inside = posixpath.normpath(f"/{pattern}").lstrip("/")  # Docker never reads above the context
        for source in _find_files(context, inside, budget) or [context / inside]:
            budget.charge(len(target), _FILE_COST)
            if not os.path.isdir(source):
                image.files[posixpath.join(target, source.name) if is_folder else target] = source
                continue
            # A copied folder is merged into the target, and replaces only the files that it has.
            budget.charge(values=len(image.files))
            prefix = posixpath.join(target, "")
            for earlier in list(image.files):
                if earlier.startswith(prefix) and os.path.isfile(f"{source}/{earlier.removeprefix(prefix)}"):
                    del image.files[earlier]
            if target in image.files:
                image.files |= {posixpath.join(target, child.name): child for child in source.glob("*")}
            else:
                image.files[target] = source


def _find_files(context: Path, pattern: str, budget: Budget) -> list[Path]:
    """Return the paths in `context` that match a pattern, charging each folder that is searched.

    `glob` cannot be stopped while it finds nothing, which takes exponential time if links form a cycle.
    """
    if not re.search(r"[*?[]", pattern):
        return [context / pattern]
    budget.charge(values=len(pattern) ** 2 // 100)  # compiling a pattern takes quadratic time at worst
    paths = [context]
    for part in pattern.split("/"):
        folders, paths = paths, []
        for folder in folders:
            names = []
            with contextlib.suppress(OSError, ValueError):
                names = os.listdir(folder)
            budget.charge(values=_FILE_COST + len(names))
            paths += (folder / name for name in sorted(fnmatch.filter(names, part)))
    return paths
