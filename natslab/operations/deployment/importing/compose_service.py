"""Resolve one service of a Compose file into the container that Docker would run."""

from __future__ import annotations

import os
import posixpath
import re
from collections.abc import Iterator, Mapping
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.operations.deployment.importing.compose_command import split_command
from natslab.operations.deployment.importing.container import Container, runs_nats
from natslab.operations.deployment.importing.definition import (
    ServerDefinition,
    as_list,
    as_map,
    as_text,
    is_true,
)
from natslab.operations.deployment.importing.dockerfile import Image, read_dockerfile
from natslab.operations.deployment.importing.env_file import EnvFiles
from natslab.operations.deployment.importing.interpolation import Interpolation
from natslab.operations.deployment.importing.reading import read_text

if TYPE_CHECKING:
    from natslab.operations.deployment.importing.compose import Project

_PORTS = re.compile(r"(?:.*:)?(\d{1,5}):(\d{1,5})(?:/tcp)?")
_SET_HINT = "Set missing variables in the environment, or in a file called .env beside the Compose file."
_MAX_WARNINGS = 20  # for one service


class Service:
    """One service of a project. Its methods raise LabError, or LimitError beyond the project's budget."""

    def __init__(self, project: Project, name: str, body: dict[str, Any]) -> None:
        self._project, self._body, self.name = project, body, name
        self.origin = f"the service {name} in {project.path}"
        self._warnings: list[str] = []
        self._uses_unset_variable = False

    def is_server(self) -> bool:
        """Return whether it runs nats-server."""
        parts = _command_parts(self._body, self._image)
        variables, budget = self._project.variables, self._project.budget
        words = [Interpolation(str(word), variables, budget).text for part in parts for word in as_list(part)]
        return any(
            runs_nats(name, words) for name in (self._expand(self._body.get("image")), self._image.base)
        )

    def is_enabled(self, profiles: set[str]) -> bool:
        """Return whether it starts when these profiles are active."""
        own = set(map(self._expand, as_list(self._body.get("profiles"))))
        return not own or "*" in profiles or bool(own & profiles)

    def count_replicas(self) -> int:
        """Return how many containers it has."""
        text = self._expand(as_map(self._body.get("deploy")).get("replicas", self._body.get("scale")))
        if text and not text.isdecimal():
            self._warnings.append("Compose would refuse its number of replicas. The lab runs one.")
        return int(text[:9]) if text.isdecimal() else 1

    def define(self, number: int, count: int) -> ServerDefinition:
        """Return the server in container `number` of `count`."""
        name = self.name if count == 1 else f"{self.name}-{number}"
        container = self.container(name)
        try:
            server = container.define(name, str(self._project.path), self.origin, self._host_names(number))
        except LabError as error:  # an empty variable or a missing file is often the cause
            problem = " ".join([error.what, *self._all_warnings(container.warnings)[:3]])
            hint = f"{error.hint} {_SET_HINT}" if self._uses_unset_variable else error.hint
            raise LabError(problem, hint) from None
        server.published = dict(self._published_ports())
        server.networks = set(self._networks())
        if skipped := sorted(self._image.skipped):
            server.warnings.append(
                f"No image is built, so whatever {join_names(skipped)} in its Dockerfile would "
                "generate or download is not imported."
            )
        server.warnings = self._all_warnings(server.warnings)
        return server

    def _all_warnings(self, others: list[str]) -> list[str]:
        """Return the warnings about the service and its project, followed by `others`."""
        return [*list(dict.fromkeys(self._warnings))[:_MAX_WARNINGS], *self._project.warnings, *others]

    @cached_property
    def _image(self) -> Image:
        """Its image: as its Dockerfile defines it if there is one, and else just its name."""
        if build := self._body.get("build"):
            options = build if isinstance(build, dict) else {"context": build}
            folder, name, inline, target = (
                self._expand(options.get(key))
                for key in ("context", "dockerfile", "dockerfile_inline", "target")
            )
            context = self._project.host_path(folder)
            path = context / (name or "Dockerfile")
            if inline or os.path.isfile(path):
                arguments = _defined(self._expand_variables(options.get("args")))
                image = read_dockerfile(
                    inline or read_text(path), context, arguments, target, self._project.budget
                )
                _skip_wrapper(self._body, image)
                return image
        return Image(self._expand(self._body.get("image")) or "built from a Dockerfile")

    def container(self, name: str) -> Container:
        """Return its container. `name` stands in for the random host name that Docker would choose."""
        image, budget = self._image, self._project.budget
        parts = _command_parts(self._body, image)
        entrypoint, command = map(self._arguments, parts)
        mounts = {posixpath.normpath(target): source for target, source in self._mounts()}
        budget.charge(values=len(mounts) * len(image.files))
        hidden = tuple(posixpath.join(target, "") for target, source in mounts.items() if source is not None)
        files = {path: source for path, source in image.files.items() if not f"{path}/".startswith(hidden)}
        hostname = self._expand(self._body.get("hostname")) or name
        return Container(
            image.base,
            None if parts[0] is None else entrypoint,
            command or (None if image.command is None else []),
            self._environment({"HOSTNAME": hostname, "HOME": "/root"} | image.variables),
            {**mounts, **files},  # a new named volume is filled with the image's files
            budget,
            self._expand(self._body.get("working_dir")) or image.folder,
        )

    def _arguments(self, value: Any) -> list[str]:
        """Return the words of an entry point or a command."""
        if value is self._image.entrypoint or value is self._image.command:
            return as_list(value)  # Compose does not replace the variables in an image's own command
        if not isinstance(value, list):
            return split_command(self._require(value), self._project.budget, self._warnings)
        if not all(isinstance(word, str) for word in value):
            self._warnings.append("Compose would refuse its command. Put each item in quotation marks.")
        return list(map(self._require, value))

    def _environment(self, defaults: dict[str, str]) -> dict[str, str]:
        """Return its variables: `environment` overrides `env_file`, which overrides the `defaults`.

        This process's variables replace a missing `env_file`, which is often kept out of version control.
        """
        declared = self._expand_variables(self._body.get("environment"))
        env = EnvFiles(_defined(declared) | self._project.variables, self._project.budget)
        fallback: Mapping[str, str] = {}
        for entry in as_list(self._body.get("env_file")):
            options = entry if isinstance(entry, dict) else {"path": entry}
            path = self._project.host_path(self._require(options.get("path")))
            if os.path.isfile(path):
                env.read(path, raw=self._expand(options.get("format")) == "raw")
            elif is_true(self._expand(options.get("required", True))):
                fallback = os.environ
                self._warnings.append(
                    f"The env_file {path} was not found, so its variables come from the environment."
                )
        self._warnings += env.warnings
        from_docker = {name: defaults[name] for name in ("HOSTNAME", "HOME")}  # never those of this machine
        return _defined({**defaults, **fallback, **from_docker, **env.variables, **declared})

    def _expand_variables(self, given: object) -> dict[str, str | None]:
        """Return the variables in a map or a list of NAME=VALUE.

        One whose whole value is missing is None, so that a configuration cannot use it as an empty password.
        """
        variables: dict[str, str | None] = {}
        for key, item in given.items() if isinstance(given, dict) else enumerate(as_list(given)):
            result = self._interpolate(item)
            if isinstance(given, dict):
                name, equals, value = as_text(key), "" if item is None else "=", result.text
            else:
                name, equals, value = result.text.partition("=")
            if result.required or (result.unset and not value):
                variables[name] = None
            else:
                variables[name] = value if equals else self._project.variables.get(name)
        return variables

    def _mounts(self) -> Iterator[tuple[str, Path | str | None]]:
        """Yield (path in the container, file or text) for its mounts; None if the content is unknown."""
        project = self._project
        for volume in as_list(self._body.get("volumes")):
            if isinstance(volume, dict):
                source, target, kind = (self._expand(volume.get(key)) for key in ("source", "target", "type"))
                is_bind = kind == "bind"
            else:
                drive, rest = os.path.splitdrive(self._expand(volume))  # its colon separates nothing
                source, target, *_ = [*rest.split(":"), ""]
                source = drive + source
                is_bind = bool(drive) or source.startswith((".", "/", "~"))
            if target:
                yield target, project.host_path(source) if is_bind else None
        for kind, folder in (("configs", "/"), ("secrets", "/run/secrets")):
            for entry in as_list(self._body.get(kind)):
                name = self._expand(entry.get("source") if isinstance(entry, dict) else entry)
                target = posixpath.join(folder, self._require(as_map(entry).get("target")) or name)
                definition = as_map(as_map(project.document.get(kind)).get(name))
                if "file" in definition:
                    yield target, project.host_path(self._require(definition["file"]))
                elif "content" in definition:
                    yield target, self._require(definition["content"])
                else:
                    yield target, project.variables.get(self._expand(definition.get("environment")))

    def _host_names(self, number: int) -> list[str]:
        """Return the names and the fixed addresses of its container with this number."""
        names = [self._body.get("hostname"), self._body.get("container_name")]
        for network in map(as_map, as_map(self._body.get("networks")).values()):
            names += [
                *as_list(network.get("aliases")),
                network.get("ipv4_address"),
                network.get("ipv6_address"),
            ]
        for other in as_map(self._project.document["services"]).values():
            links = (str(link).partition(":") for link in as_list(as_map(other).get("links")))
            names += [alias for target, _, alias in links if target == self.name]
        generated = f"{self._project.name}-{self.name}-{number}"
        return [self.name, generated, *(self._expand(name) for name in names if name)]

    def _networks(self) -> Iterator[str]:
        """Yield the names of the networks that it joins; none if it has a `network_mode`."""
        if "network_mode" not in self._body:
            given = self._body.get("networks") or "default"
            for key in map(self._expand, as_map(given) or as_list(given)):
                definition = as_map(as_map(self._project.document.get("networks")).get(key))
                yield self._expand(definition.get("name")) or key

    def _published_ports(self) -> Iterator[tuple[int, int]]:
        """Yield (port on the host, port in the container) for its single published ports."""
        for entry in as_list(self._body.get("ports")):
            text = f"{entry.get('published')}:{entry.get('target')}" if isinstance(entry, dict) else entry
            if match := _PORTS.fullmatch(self._expand(text)):
                yield int(match[1]), int(match[2])

    def _interpolate(self, value: object) -> Interpolation:
        """Replace the variables in a scalar, and warn of whatever Compose would complain about."""
        result = Interpolation(as_text(value), self._project.variables, self._project.budget)
        self._uses_unset_variable |= bool(result.unset or result.required)
        self._warnings += [
            f"It uses {variable}, which is not set and so is empty." for variable in result.unset
        ]
        self._warnings += [
            f"Compose would refuse to start without {variable}." for variable in result.required
        ]
        if result.is_malformed:
            self._warnings.append(
                "Compose would refuse a ${ in one of its values. For a literal $, write $$."
            )
        return result

    def _expand(self, value: object) -> str:
        """Return a scalar as text, with its variables replaced."""
        return self._interpolate(value).text

    def _require(self, value: object) -> str:
        """Like `_expand`, but raise LabError for an unset variable that is required or is the whole value."""
        result = self._interpolate(value)
        if result.required or (result.unset and not result.text):
            problem = f"It uses {(result.required or result.unset)[0]}, which is not set."
            raise LabError(" ".join([problem, *self._project.warnings[:3]]), _SET_HINT)
        return result.text


def _defined(variables: Mapping[str, str | None]) -> dict[str, str]:
    """Return the variables that have a value."""
    return {name: value for name, value in variables.items() if value is not None}


def _command_parts(service: dict[str, Any], image: Image) -> tuple[Any, Any]:
    """Return a service's entry point and command. Its own entry point also discards the image's command."""
    entrypoint, command = service.get("entrypoint"), service.get("command")
    if entrypoint is not None:
        return entrypoint, command
    return image.entrypoint, command or image.command


def _skip_wrapper(service: dict[str, Any], image: Image) -> None:
    """Skip the image's entry point if its arguments are a whole nats-server command, as with tini."""
    entrypoint, command = _command_parts(service, image)
    if entrypoint and entrypoint is image.entrypoint and runs_nats("", map(str, as_list(command))):
        image.entrypoint = ["docker-entrypoint.sh"]  # like the official one, which runs its arguments
        image.skipped.add("ENTRYPOINT")
