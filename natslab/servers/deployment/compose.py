"""Find the nats-server services in a Compose file."""

from __future__ import annotations

import io
import os
import posixpath
import re
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import Any

from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.servers.deployment.container import Container, runs_nats, split_command
from natslab.servers.deployment.definition import ServerDefinition, as_list, as_map, check_count
from natslab.servers.deployment.dockerfile import Image, read_dockerfile
from natslab.servers.deployment.reading import about, read_text

RESOLVE_HINT = (
    "To merge everything into one file that natslab can read, run: docker compose config > all.yaml"
)
#: `$$`, `$NAME`, or an innermost `${NAME}` with an optional operator such as `:-` and its argument.
_VARIABLE = re.compile(r"\$([A-Za-z_]\w*)|\$\{([A-Za-z_]\w*)(?:(:?[-?+])((?:[^${}]|\$(?!\{))*))?\}")
_PORTS = re.compile(r"(?:.*:)?(\d{1,5}):(\d{1,5})(?:/tcp)?")
_MAX_NESTING = 10  # defaults inside defaults
_DOLLAR = "\0"  # stands for a literal $ during interpolation; YAML cannot contain it


class _UndefinedVariable(LabError):
    """A Compose file uses a variable that has neither a value nor a default."""


def read_compose(path: Path, document: dict[str, Any]) -> list[ServerDefinition]:
    """Return the servers of the Compose file at `path`, given its parsed `document`. Raises LabError."""
    return list(_ComposeFile(path, document).servers())


class _ComposeFile:
    """A Compose file with its variables: those of the `.env` file beside it, and this process's."""

    def __init__(self, path: Path, document: dict[str, Any]) -> None:
        self._path, self._document = path, document
        self._variables = {**_read_env_file(path.parent / ".env"), **os.environ}

    def servers(self) -> Iterator[ServerDefinition]:
        """Yield each replica of each nats-server service that `docker compose up` would start."""
        services = {str(name): as_map(body) for name, body in as_map(self._document["services"]).items()}
        servers = {name: service for name, service in services.items() if self._is_server(service)}
        extending = [name for name, service in services.items() if "extends" in service]
        if self._document.get("include") or any(
            name in servers or "nats" in f"{name}{services[name]['extends']}" for name in extending
        ):
            raise LabError(
                f"{self._path} takes services from elsewhere, by include or extends.", RESOLVE_HINT
            )
        profiles = set(self._variables.get("COMPOSE_PROFILES", "").split(","))
        active = {
            name: service
            for name, service in servers.items()
            if not service.get("profiles") or profiles.intersection(map(str, as_list(service["profiles"])))
        }
        for name, service in (active or servers).items():
            origin = f"the service {name} in {self._path}"
            with about(origin):
                copies = self._count_replicas(service)
                container, hosts = self._container(service), [name, *self._host_names(service)]
                for number in range(1, copies + 1):
                    fallback = name if copies == 1 else f"{name}-{number}"
                    server = container.define(fallback, str(self._path), origin, hosts)
                    server.published = dict(self._published_ports(service))
                    server.warnings += [
                        f"The env_file {path} was not found, so its variables come from the environment."
                        for path, is_missing in self._env_files(service)
                        if is_missing
                    ]
                    if skipped := sorted(self._image(service).skipped):
                        server.warnings.append(
                            f"No image is built, so whatever {join_names(skipped)} in its Dockerfile would "
                            "generate or download is not imported."
                        )
                    yield server

    def _is_server(self, service: dict[str, Any]) -> bool:
        """Return whether a service runs nats-server."""
        image = self._image(service)
        words = [str(word) for part in _command_parts(service, image) for word in as_list(part)]
        names = (self._expand(service.get("image"), required=False), image.base)
        return any(runs_nats(name, words) for name in names)

    def _image(self, service: dict[str, Any]) -> Image:
        """Return a service's image: as its Dockerfile defines it if there is one, and else just its name."""
        if build := service.get("build"):
            options = build if isinstance(build, dict) else {"context": build}
            folder, name, inline, target = (
                self._expand(options.get(key), required=False)
                for key in ("context", "dockerfile", "dockerfile_inline", "target")
            )
            context = self._host_path(folder)
            path = context / (name or "Dockerfile")
            if inline or os.path.isfile(path):
                arguments = self._expand_variables(options.get("args"))
                defined = {name: value for name, value in arguments.items() if value is not None}
                image = read_dockerfile(inline or read_text(path), context, defined, target)
                _skip_wrapper(service, image)
                return image
        return Image(self._expand(service.get("image"), required=False) or "built from a Dockerfile")

    def _count_replicas(self, service: dict[str, Any]) -> int:
        """Return how many containers a service has. Raises LabError if that is more than a lab can run."""
        text = self._expand(as_map(service.get("deploy")).get("replicas", service.get("scale")))
        count = int(text[:9]) if text.isdecimal() else 1
        check_count(count, [str(self._path)])
        return count

    def _container(self, service: dict[str, Any]) -> Container:
        """Return a service's container, with its variables and mounts resolved."""
        image = self._image(service)
        command: list[str] = []
        for value in _command_parts(service, image):
            if value is image.entrypoint or value is image.command:
                command += value  # Compose does not replace the variables in an image's own command
            elif isinstance(value, list):
                command += map(self._expand, value)
            else:
                command += split_command(self._expand(value))
        mounts = {posixpath.normpath(target): source for target, source in self._mounts(service)}
        files: dict[str, Path | str] = {
            path: source
            for path, source in image.files.items()
            if not any(PurePosixPath(path).is_relative_to(target) for target in mounts)
        }
        folder = self._expand(service.get("working_dir")) or image.folder
        return Container(
            image.base, command, image.variables | self._environment(service), files | mounts, folder
        )

    def _environment(self, service: dict[str, Any]) -> dict[str, str]:
        """Return a service's variables. One without a value is left out, so only its use is an error.

        This process's variables replace a missing `env_file`, which is often kept out of version control.
        """
        variables: dict[str, str] = {}
        for path, is_missing in self._env_files(service):
            variables = {**os.environ, **variables} if is_missing else variables | _read_env_file(path)
        merged = variables | self._expand_variables(service.get("environment"))
        return {name: value for name, value in merged.items() if value is not None}

    def _expand_variables(self, given: object) -> dict[str, str | None]:
        """Return the variables in a map or a list of NAME=VALUE. One whose value is undefined is None."""
        variables: dict[str, str | None] = {}
        if not isinstance(given, dict):
            items = (str(item).partition("=") for item in as_list(given))
            given = {name: value if equals else None for name, equals, value in items}
        for name, value in given.items():
            try:
                variables[str(name)] = self._expand(f"${{{name}}}" if value is None else value)
            except _UndefinedVariable:
                variables[str(name)] = None
        return variables

    def _env_files(self, service: dict[str, Any]) -> Iterator[tuple[Path, bool]]:
        """Yield (path, whether it is required but missing) for each `env_file` of a service."""
        for entry in as_list(service.get("env_file")):
            path = self._host_path(self._expand(entry.get("path") if isinstance(entry, dict) else entry))
            yield path, as_map(entry).get("required") is not False and not os.path.isfile(path)

    def _mounts(self, service: dict[str, Any]) -> Iterator[tuple[str, Path | str]]:
        """Yield (path in the container, file or text) for a service's bind mounts, configs and secrets."""
        for volume in as_list(service.get("volumes")):
            if isinstance(volume, dict):
                source, target = (
                    self._expand(volume.get(key), required=False) for key in ("source", "target")
                )
                is_bind = volume.get("type") == "bind"
            else:
                source, target, *_ = [*self._expand(volume, required=False).split(":"), ""]
                is_bind = source.startswith((".", "/", "~"))
            if is_bind and target:
                yield target, self._host_path(source)
        for kind, folder in (("configs", "/"), ("secrets", "/run/secrets")):
            for entry in as_list(service.get(kind)):
                name = str(entry.get("source") if isinstance(entry, dict) else entry)
                target = posixpath.join(folder, self._expand(as_map(entry).get("target", name)))
                definition = as_map(as_map(self._document.get(kind)).get(name))
                if "file" in definition:
                    yield target, self._host_path(self._expand(definition["file"]))
                elif "content" in definition:
                    yield target, self._expand(definition["content"])
                elif str(definition.get("environment")) in self._variables:
                    yield target, self._variables[str(definition["environment"])]

    def _host_names(self, service: dict[str, Any]) -> list[str]:
        """Return the other names and the fixed addresses of a service."""
        names = [service.get("hostname"), service.get("container_name")]
        for network in map(as_map, as_map(service.get("networks")).values()):
            names += [*as_list(network.get("aliases")), network.get("ipv4_address")]
        return [self._expand(name, required=False) for name in names if name]

    def _published_ports(self, service: dict[str, Any]) -> Iterator[tuple[int, int]]:
        """Yield (port on the host, port in the container) for a service's single published ports."""
        for entry in as_list(service.get("ports")):
            text = f"{entry.get('published')}:{entry.get('target')}" if isinstance(entry, dict) else entry
            if match := _PORTS.fullmatch(self._expand(text, required=False)):
                yield int(match[1]), int(match[2])

    def _host_path(self, name: str) -> Path:
        """Return a path of the Compose file, which is relative to that file's folder."""
        return self._path.parent / os.path.expanduser(name)

    def _expand(self, value: object, *, required: bool = True) -> str:
        """Return a scalar as text, with its variables replaced. None is "".

        An undefined variable without a default raises _UndefinedVariable, or is "" unless `required`.
        """

        def substitute(match: re.Match[str]) -> str:
            """Return the value of one variable reference."""
            name, operator, argument = match[1] or match[2], match[3] or "", match[4]
            given = self._variables.get(name, os.getcwd() if name == "PWD" else None)
            is_set = bool(given) if operator.startswith(":") else given is not None
            if operator.endswith("+"):
                return argument if is_set else ""
            if is_set:
                return str(given).replace("$", _DOLLAR)
            if operator.endswith("-"):
                return argument
            if required:
                raise _UndefinedVariable(
                    f"It uses the variable {name[:60]}, which is not set.",
                    "Set it in the environment, or in a file called .env beside the Compose file.",
                )
            return ""

        text = "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)
        text = text.replace("$$", _DOLLAR)
        for _ in range(_MAX_NESTING):
            text = _VARIABLE.sub(substitute, text)
        return text.replace(_DOLLAR, "$")


def _command_parts(service: dict[str, Any], image: Image) -> tuple[Any, Any]:
    """Return a service's entry point and command. Its own entry point also discards the image's command."""
    entrypoint, command = service.get("entrypoint"), service.get("command")
    if entrypoint is not None:
        return entrypoint, command
    return image.entrypoint, image.command if command is None else command


def _skip_wrapper(service: dict[str, Any], image: Image) -> None:
    """Remove the image's entry point if its arguments are a whole nats-server command, as with tini."""
    entrypoint, command = _command_parts(service, image)
    if entrypoint and entrypoint is image.entrypoint and runs_nats("", map(str, as_list(command))):
        image.entrypoint = []
        image.skipped.add("ENTRYPOINT")


def _read_env_file(path: Path) -> dict[str, str]:
    """Return the variables in a file of NAME=VALUE lines; none if it is missing."""
    if not path.is_file():
        return {}
    from dotenv import dotenv_values

    values = dotenv_values(stream=io.StringIO(read_text(path)))
    return {name: value for name, value in values.items() if value is not None}
