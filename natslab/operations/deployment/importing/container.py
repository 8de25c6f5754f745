"""Work out the configuration of a nats-server in a container, from its command, variables and mounts."""

from __future__ import annotations

import contextlib
import os
import posixpath
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from natslab._util.expansion import Budget
from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import ServerDefinition
from natslab.operations.deployment.importing.flags import CONFIG, apply_flags, parse_flags
from natslab.operations.deployment.importing.isolation import describe_missing_certificates
from natslab.operations.deployment.importing.official_image import (
    DEFAULT_FILES,
    SCRATCH_FILE,
    default_file,
    default_settings,
)
from natslab.operations.deployment.importing.operator_mode import read_operator
from natslab.operations.deployment.importing.reading import WOULD_NOT_START, shorten_argument
from natslab.operations.deployment.importing.shell import ShellWords, UnsupportedSyntax
from natslab.servers.config import syntax
from natslab.servers.config.parser import Environment

_IMAGE = re.compile(r"(?:.*/)?nats(?:-server)?(?::[^/]*)?(?:@.*)?")
#: nats-server as the program of a command. As an argument, it is usually the host name of a service.
_PROGRAM = re.compile(
    r"""(?:^|[;&|\n]|\bexec |\s-e?c |\s-- |\.sh )[ \t\r"']*+(?:[\w./-]*/)?nats-server(?![^\s"'])"""
)
_SHELLS = ("sh", "ash", "bash", "dash")
_MAX_PATH = 4096  # Linux opens no longer one


def runs_nats(image: str, command: Iterable[str]) -> bool:
    """Return whether a container with this image, and these entry point and arguments, is a nats-server."""
    return bool(_IMAGE.fullmatch(image[:1000])) or bool(_PROGRAM.search(" ".join(command)))


@dataclass
class Container:
    """A container that runs nats-server.

    Attributes
    ----------
    entrypoint: the program and its first arguments; None for that of the image.
    command: the other arguments; None for those of the image, which an `entrypoint` discards.
    mounts: absolute path in the container -> a file or folder on this machine, a file's text, or None for a
        volume whose other files are not known.
    missing: mount point -> the name of a ConfigMap that is mounted there, but is not in the files.
    warnings: sentences about problems that do not stop the lab; `define` adds more.
    """

    image: str
    entrypoint: Sequence[str] | None = field(repr=False)
    command: Sequence[str] | None = field(repr=False)
    variables: Mapping[str, str] = field(repr=False)
    mounts: Mapping[str, Path | str | None] = field(repr=False)
    budget: Budget
    folder: str = "/"  # its working directory
    missing: Mapping[str, str] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)

    def define(self, name: str, file: str, origin: str, hosts: Iterable[str]) -> ServerDefinition:
        """Return the server that the container runs, called `name` unless it has a `server_name`.

        Raises LabError if its command or configuration cannot be read, and LimitError beyond the budget.
        """
        flags = parse_flags(self._server_arguments())
        loaded = self._load(self._absolute(str(flags[CONFIG])) if flags.get(CONFIG) else None)
        warnings = [*self.warnings, *loaded.warnings, *apply_flags(loaded.settings, flags)]
        warnings += describe_missing_certificates(loaded.settings, self._has_file)
        if "bitnami" in self.image:
            warnings.append("The settings that Bitnami's image takes from NATS_ variables are not imported.")
        name = str(loaded.settings.get("server_name") or name)
        hosts = {host.lower() for host in hosts}
        operator = read_operator(loaded.settings, self._locate)
        return ServerDefinition(
            name,
            file,
            origin,
            loaded.settings,
            hosts,
            self.image,
            warnings=warnings,
            operator=operator,
            variables=self.variables,
        )

    def _load(self, path: str | None) -> syntax.Configuration:
        """Return the configuration at `path`, mounted or the image's own; empty for None. Raises LabError."""
        if path and self._has_file(path):
            environment = Environment(
                self.variables, self._locate, "the container's environment", self.budget
            )
            return syntax.load(Path(path), environment)
        candidates = (file for file in (*DEFAULT_FILES, *self.mounts) if file.endswith(".conf"))
        warnings = []
        if unused := next(filter(self._has_file, candidates), None):
            warnings.append(
                f"{unused[:200]} has no effect, because the container reads "
                f"{path or 'no configuration file'}. To use it, give it to --config in the command."
            )
        if not path:
            return syntax.Configuration({}, warnings)
        self._require_config_map(path)
        if path not in DEFAULT_FILES:
            source = shorten_argument(str(self._locate(Path(path)) or ""))
            where = (
                f"is mounted from {source}, which is not a file" if source else "is not mounted from a file"
            )
            raise LabError(
                f"Its configuration file {shorten_argument(path)} {where}.",
                "Check the mount, or give the configuration file itself to --from.",
            )
        if self._mount_point(path) not in (None, "/"):
            warnings.append(
                f"{path} was not found in what is mounted or copied there, so the lab uses the "
                "image's defaults."
            )
        elif default_file(self.image) not in (None, path):
            warnings.append(f"{WOULD_NOT_START} its image has {default_file(self.image)}, but not {path}.")
        return syntax.Configuration(default_settings(self.image), warnings)

    def _require_config_map(self, path: str) -> None:
        """Raise LabError if the configuration file at `path` would come from a missing ConfigMap."""
        for target, name in self.missing.items():
            if PurePosixPath(path).is_relative_to(target):
                raise LabError(
                    f"Its configuration file {shorten_argument(path)} is in the ConfigMap {name}, which was "
                    "not given for its namespace.",
                    "Add that manifest with another --from. To create it, run: kubectl create configmap "
                    f"{shlex.quote(name)} --from-file FILE --dry-run=client -o yaml > config.yaml",
                )

    def _server_arguments(self) -> list[str]:
        """Return the arguments that nats-server gets. Raises LabError if a script would have to run first."""
        if not self.entrypoint and self.command is None:
            return ["--config", self._default_file()]
        words = [*(self.entrypoint or ()), *(self.command or ())]
        program = posixpath.basename(words[0]) if words and not words[0].startswith("-") else ""
        if program and default_file(self.image) == SCRATCH_FILE:
            if self.entrypoint is None:
                self.warnings.append(
                    f"{WOULD_NOT_START} only the alpine images accept a command that begins with a program."
                )
            elif program in _SHELLS:
                self.warnings.append(f"{WOULD_NOT_START} only the alpine images have a shell.")
        if len(words) >= 3 and program in _SHELLS and re.fullmatch("-[eux]*c[eux]*", words[1]):
            with contextlib.suppress(UnsupportedSyntax):  # refused below
                script = ShellWords(words[2], self.variables, self.budget, is_script=True)
                self.warnings += [f"In its shell, {variable} is not set." for variable in script.unset[:5]]
                if words[3:]:
                    self.warnings.append("The arguments after the script of sh -c do not reach nats-server.")
                words = script.words[1:] if script.words[:1] == ["exec"] else script.words
        if words and posixpath.basename(words[0]) == "docker-entrypoint.sh":
            words = words[1:]
        if words and posixpath.basename(words[0]) == "nats-server":
            return words[1:]
        if words and not words[0].startswith("-"):
            raise LabError(
                "Its command is a script or another program, and natslab runs neither.",
                "Give the configuration file that nats-server ends up with to --from.",
            )
        return words

    def _default_file(self) -> str:
        """Return the configuration file in the image's own command, and warn if that is a guess."""
        if (path := default_file(self.image)) == SCRATCH_FILE:
            wanted = self._absolute(SCRATCH_FILE.lstrip("/"))  # the image's command has a relative path
            if wanted == SCRATCH_FILE or self._has_file(wanted):
                return wanted
            self._require_config_map(wanted)
            self.warnings.append(
                f"{WOULD_NOT_START} its image reads {wanted[:200]} in its working directory, which was not "
                f"found. The lab uses {SCRATCH_FILE}."
            )
        if path:
            return path
        if path := next(filter(self._has_file, DEFAULT_FILES), None):
            self.warnings.append(f"Its image is assumed to read {path}, since its name does not show that.")
        return path or DEFAULT_FILES[0]

    def _absolute(self, path: str) -> str:
        """Return the absolute, normalised form of a path in the container."""
        return posixpath.normpath(posixpath.join(self.folder, path)[:_MAX_PATH])

    def _mount_point(self, path: str) -> str | None:
        """Return the innermost mount point that is or contains an absolute path; None if there is none."""
        while path not in self.mounts:
            self.budget.charge()
            if path == (path := posixpath.dirname(path)):
                return None
        return path

    def _locate(self, path: Path) -> Path | str | None:
        """Return the file on this machine, or the text, that is mounted at `path`; None if there is none."""
        inside = self._absolute(path.as_posix())
        if (target := self._mount_point(inside)) is None:
            return None
        if isinstance(source := self.mounts[target], Path):
            return source / PurePosixPath(inside).relative_to(target)
        return source if target == inside else None

    def _has_file(self, path: str) -> bool:
        """Return whether the container has a mounted file at `path`."""
        source = self._locate(Path(path))
        return os.path.isfile(source) if isinstance(source, Path) else source is not None
