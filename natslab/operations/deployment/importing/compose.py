"""Find the nats-server services in a Compose file."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

from natslab._util.expansion import Budget
from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.operations.deployment.importing.compose_service import Service
from natslab.operations.deployment.importing.definition import (
    ServerDefinition,
    as_map,
    as_text,
    check_count,
)
from natslab.operations.deployment.importing.env_file import EnvFiles
from natslab.operations.deployment.importing.interpolation import Interpolation
from natslab.operations.deployment.importing.reading import about

RESOLVE_HINT = (
    "To merge everything into one file that natslab can read, run: docker compose config > all.yaml"
)


def read_compose(path: Path, document: dict[str, Any], budget: Budget) -> list[ServerDefinition]:
    """Return the servers that `docker compose up` would start for the file at `path`. Raises LabError."""
    project = Project(path, document, budget)
    services = project.select_servers()
    counts = []
    for service in services:
        with about(service.origin):
            counts.append(service.count_replicas())
    check_count(sum(counts), [str(path)])
    if not any(counts):
        raise LabError(
            f"{path} starts no server, because it asks for 0 replicas of "
            f"{join_names(service.name for service in services[:9])}.",
            "Set deploy.replicas or scale to 1 or more.",
        )
    servers = []
    for service, count in zip(services, counts, strict=True):
        with about(service.origin):
            servers += [service.define(number, count) for number in range(1, count + 1)]
    return servers


class Project:
    """A Compose file with its `variables`: this process's, and those of the `.env` file beside it."""

    def __init__(self, path: Path, document: dict[str, Any], budget: Budget) -> None:
        self.path, self.document, self.budget = path, document, budget
        env = EnvFiles({"PWD": os.getcwd(), **os.environ}, budget)
        for file in self._env_files():
            env.read(file)
        self.variables = {"PWD": os.getcwd(), **env.variables, **os.environ}
        self.warnings = env.warnings
        with about(str(path)):
            declared = Interpolation(as_text(document.get("name")), self.variables, budget).text
        name = (
            self.variables.get("COMPOSE_PROJECT_NAME") or declared or Path(os.path.abspath(path)).parent.name
        )
        self.name = self.variables["COMPOSE_PROJECT_NAME"] = re.sub("[^a-z0-9_-]", "", name.lower()).lstrip(
            "_-"
        )
        for override in (path.with_name(f"{path.stem}.override.{suffix}") for suffix in ("yaml", "yml")):
            if os.path.isfile(override):
                self.warnings.append(f"{override} is not merged into {path.name}. {RESOLVE_HINT}")

    def _env_files(self) -> list[Path]:
        """Return the files that have variables for the Compose file itself."""
        if names := os.environ.get("COMPOSE_ENV_FILES"):
            return [Path(name) for name in names.split(",") if name]
        is_disabled = os.environ.get("COMPOSE_DISABLE_ENV_FILE", "").lower() in ("1", "t", "true")
        default = self.path.parent / ".env"
        return [default] if default.is_file() and not is_disabled else []

    def select_servers(self) -> list[Service]:
        """Return the nats-server services of the active profiles, or else of all. Raises LabError if none."""
        servers, active = {}, []
        profiles = set(map(str.strip, self.variables.get("COMPOSE_PROFILES", "").split(",")))
        for name, body in as_map(self.document["services"]).items():
            service = Service(self, as_text(name), as_map(body))
            with about(service.origin):
                if service.is_server():
                    servers[service.name] = service
                    active += [service] if service.is_enabled(profiles) else []
        self._check_complete(set(servers))
        if not servers:
            raise LabError(
                f"No service in {self.path} runs nats-server.",
                "natslab looks for the image nats, a build that is based on it, or nats-server in a command. "
                "It cannot look inside other images, so give their configuration files to --from. "
                f"{RESOLVE_HINT}",
            )
        if not active:
            self.warnings.append("COMPOSE_PROFILES selects no server, so the lab has those of all profiles.")
        return active or list(servers.values())

    def _check_complete(self, servers: set[str]) -> None:
        """Raise LabError if servers are defined by include or extends, and warn if they may be."""
        is_incomplete, unknown = bool(self.document.get("include")), []
        for name, service in as_map(self.document["services"]).items():
            if base := as_map(service).get("extends"):
                related = {str(name), str(as_map(base).get("service", base))}
                is_incomplete |= bool(related & servers) or "nats" in f"{name}{base}"
                unknown += [str(name)] if "file" in as_map(base) and "image" not in service else []
        if is_incomplete:
            raise LabError(f"{self.path} takes services from elsewhere, by include or extends.", RESOLVE_HINT)
        if unknown:
            self.warnings.append(
                f"natslab does not follow extends, so it assumes no server in {join_names(unknown[:9])}. "
                f"{RESOLVE_HINT}"
            )

    def host_path(self, name: str) -> Path:
        """Return a path of the Compose file, which is relative to that file's folder."""
        return self.path.parent / (name if "\0" in name else os.path.expanduser(name))
