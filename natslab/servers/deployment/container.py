"""Work out the configuration of a nats-server in a container, from its command, variables and mounts."""

from __future__ import annotations

import os
import posixpath
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from string import Template

from natslab.errors import LabError
from natslab.servers.config import syntax
from natslab.servers.config.parser import Environment
from natslab.servers.deployment.definition import ServerDefinition
from natslab.servers.deployment.flags import CONFIG, apply_flags, parse_flags
from natslab.servers.deployment.isolation import describe_missing_certificates
from natslab.servers.deployment.operator_mode import read_operator

_IMAGE = re.compile(r"(?:.*/)?nats(?:-server)?(?::[^/]*)?(?:@.*)?")
#: nats-server as the program of a command. As an argument, it is usually the host name of a service.
_PROGRAM = re.compile(
    r"""(?:^|[;&|\n]|\bexec |\s-e?c |\s-- |\.sh )[\s"']*(?:[\w./-]*/)?nats-server(?![^\s"'])"""
)
#: Where the variants of the official image keep the configuration that they run without a command.
_DEFAULT_FILES = ("/etc/nats/nats-server.conf", "/nats-server.conf")
_SHELLS = ("sh", "ash", "bash")


def runs_nats(image: str, command: Iterable[str]) -> bool:
    """Return whether a container with this image, and these entry point and arguments, is a nats-server."""
    return bool(_IMAGE.fullmatch(image)) or bool(_PROGRAM.search(" ".join(command)))


@dataclass
class Container:
    """A container that runs nats-server.

    `command` is its entry point followed by its arguments. `mounts` maps absolute paths in the container to a
    file or folder on this machine, or to a file's text. `missing` maps mount points to the name of a
    ConfigMap that is mounted there, but is not in the files.
    """

    image: str
    command: Sequence[str]
    variables: Mapping[str, str] = field(repr=False)
    mounts: Mapping[str, Path | str] = field(repr=False)
    folder: str = "/"  # its working directory
    missing: Mapping[str, str] = field(default_factory=dict)

    def define(self, name: str, file: str, origin: str, hosts: Iterable[str]) -> ServerDefinition:
        """Return the server that the container runs, called `name` unless it has a `server_name`.

        Raises LabError if its command or configuration cannot be read.
        """
        flags = parse_flags(self._server_arguments())
        path = posixpath.join(self.folder, str(flags[CONFIG])) if CONFIG in flags else None
        if not flags:
            path = next((path for path in _DEFAULT_FILES if self._has_file(path)), _DEFAULT_FILES[0])
        if path is not None:
            self._require_config_map(path)
        if path is not None and self._has_file(path):
            environment = Environment(self.variables, self._locate, "the container's environment")
            loaded = syntax.load(Path(path), environment)
        elif path in _DEFAULT_FILES:
            loaded = syntax.Configuration({"port": 4222, "http": 8222, "cluster": {"port": 6222}}, [])
        elif path is None:
            loaded = syntax.Configuration({}, [])
        else:
            source = self._locate(Path(path))
            where = (
                f"is mounted from {source}, which is not a file" if source else "is not mounted from a file"
            )
            raise LabError(
                f"Its configuration file {path} {where}.",
                "Check the mount, or give the configuration file itself to --from.",
            )
        apply_flags(loaded.settings, flags)
        warnings = [*loaded.warnings, *describe_missing_certificates(loaded.settings, self._has_file)]
        if "bitnami" in self.image:
            warnings.append("The settings that Bitnami's image takes from NATS_ variables are not imported.")
        name = str(loaded.settings.get("server_name") or name)
        hosts = {host.lower() for host in hosts}
        operator = read_operator(loaded.settings, self._locate)
        return ServerDefinition(
            name, file, origin, loaded.settings, hosts, self.image, warnings=warnings, operator=operator
        )

    def _require_config_map(self, path: str) -> None:
        """Raise LabError if the configuration file at `path` would come from a missing ConfigMap."""
        for target, name in self.missing.items():
            if PurePosixPath(path).is_relative_to(target) and not self._has_file(path):
                raise LabError(
                    f"Its configuration file {path} is in the ConfigMap {name}, which was not given.",
                    "Add that manifest with another --from. To create it, run: kubectl create configmap "
                    f"{shlex.quote(name)} --from-file FILE --dry-run=client -o yaml > config.yaml",
                )

    def _server_arguments(self) -> list[str]:
        """Return the arguments that nats-server gets. Raises LabError if a script would have to run first."""
        words = list(self.command)
        if len(words) >= 3 and posixpath.basename(words[0]) in _SHELLS and words[1] in ("-c", "-ec"):
            script = words[2].replace("\\\n", " ").strip().removeprefix("exec ")
            if not re.search(r"[;&|`\n<>]|\$\(", script):
                words = split_command(Template(script).safe_substitute(self.variables))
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

    def _locate(self, path: Path) -> Path | str | None:
        """Return the file on this machine, or the text, that is mounted at `path`; None if there is none."""
        inside = PurePosixPath(posixpath.normpath(posixpath.join(self.folder, path)))
        for target in (inside, *inside.parents):
            if (source := self.mounts.get(str(target))) is not None:
                if isinstance(source, Path):
                    return source / inside.relative_to(target)
                return source if target == inside else None
        return None

    def _has_file(self, path: str) -> bool:
        """Return whether the container has a mounted file at `path`."""
        source = self._locate(Path(path))
        return os.path.isfile(source) if isinstance(source, Path) else source is not None


def split_command(command: str) -> list[str]:
    """Split a command as a shell would. Raises LabError if its quotation marks do not match."""
    try:
        return shlex.split(command)
    except ValueError:
        raise LabError("Its command has an unclosed quotation mark.", "Close it.") from None
