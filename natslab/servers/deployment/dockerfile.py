"""Read the command, variables and copied files of an image from its Dockerfile, without building it."""

from __future__ import annotations

import copy
import glob
import json
import os
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

_COMMENT = re.compile(r"^[ \t]*#.*\n?", re.MULTILINE)
_CONTINUATION = re.compile(r"\\[ \t]*\n\s*?(?=[ \t]*\S)")
_HEREDOC = re.compile(r"""(?:^|\s)<<-?["']?(\w+)""")
_VARIABLE = re.compile(r"\$(\w+)|\$\{(\w+)(?::-([^}]*))?\}")
#: Folders of the official image, into which COPY puts a file even without a trailing slash.
_FOLDERS = ("/", "/etc", "/etc/nats")


@dataclass
class Image:
    """A container image: the name of the image that it is based on, and what a Dockerfile adds to that.

    `files` maps absolute paths in the image to the files or folders on this machine that are copied there.
    `skipped` names the kinds of instruction that may change files, but that only a real build can follow.
    """

    base: str
    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    variables: dict[str, str] = field(default_factory=dict, repr=False)
    files: dict[str, Path] = field(default_factory=dict)
    folder: str = "/"  # its working directory
    skipped: set[str] = field(default_factory=set)


def read_dockerfile(text: str, context: Path, build_args: Mapping[str, str], target: str = "") -> Image:
    """Return the stage `target` of a Dockerfile, or else its last stage. COPY reads from `context`."""
    stages: dict[str, Image] = {}
    image, stage, has_own_command = Image(""), "", False
    arguments: dict[str, str] = {}
    for keyword, rest in _split_instructions(text):
        words = [_expand(word, arguments | image.variables) for word in _split_words(rest)]
        values = [word for word in words if not word.startswith("--")]
        if keyword == "FROM" and values:
            if target and stage == target.lower():
                break
            image = copy.deepcopy(stages.get(values[0].lower())) or Image(values[0])
            stage, has_own_command = "".join(values[2:]).lower(), False
            stages[stage] = image
        elif keyword == "ARG":
            for name, equals, default in (word.partition("=") for word in words):
                arguments[name] = build_args.get(name, default if equals else arguments.get(name, ""))
        elif keyword == "ENV" and words:
            pairs = words if "=" in words[0] else [f"{words[0]}={' '.join(words[1:])}"]
            image.variables.update(pair.partition("=")[::2] for pair in pairs)
        elif keyword == "WORKDIR":
            image.folder = posixpath.normpath(posixpath.join(image.folder, " ".join(words)))
        elif keyword == "CMD":
            image.command, has_own_command = _parse_command(rest), True
        elif keyword == "ENTRYPOINT":
            image.entrypoint = _parse_command(rest)
            image.command = image.command if has_own_command else []
        elif keyword in ("COPY", "ADD") and len(values) > 1:
            if re.search(r"--from=|://|<<", rest):
                image.skipped.add(keyword)
            else:
                _copy_files(image, context, values[:-1], values[-1])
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


def _split_words(text: str) -> list[str]:
    """Return the arguments of an instruction, without their quotation marks."""
    flags, bracket, items = text.partition("[")
    if all(flag.startswith("--") for flag in flags.split()) and (words := _parse_list(bracket + items)):
        return words
    try:
        return shlex.split(text)
    except ValueError:
        return text.split()


def _expand(word: str, variables: Mapping[str, str]) -> str:
    """Return `word` with $NAME, ${NAME} and ${NAME:-default} replaced. An undefined variable is empty."""
    return _VARIABLE.sub(lambda match: variables.get(match[1] or match[2]) or match[3] or "", word)


def _copy_files(image: Image, context: Path, patterns: list[str], destination: str) -> None:
    """Record in `image` where a COPY instruction puts the files that match `patterns` in `context`."""
    target = posixpath.normpath(posixpath.join(image.folder, destination))
    is_folder = destination.endswith("/") or target in (image.folder, *_FOLDERS)
    for pattern in patterns:
        inside = posixpath.normpath(f"/{pattern}").lstrip("/")  # Docker never reads above the context
        matches = glob.glob(inside, root_dir=context) if "\0" not in f"{context}{inside}" else []
        for source in (context / name for name in sorted(matches) or [inside]):
            if not os.path.isdir(source):
                image.files[posixpath.join(target, source.name) if is_folder else target] = source
                continue
            # A copied folder is merged into the target, and replaces only the files that it has.
            for earlier in map(PurePosixPath, list(image.files)):
                if earlier.is_relative_to(target) and os.path.isfile(source / earlier.relative_to(target)):
                    del image.files[str(earlier)]
            if target in image.files:
                image.files |= {posixpath.join(target, child.name): child for child in source.glob("*")}
            else:
                image.files[target] = source
