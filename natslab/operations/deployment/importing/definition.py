"""One server as a user's files define it, and the record of what a lab changes about it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from natslab.errors import LabError
from natslab.operations.deployment.importing.pod_dns import PodAddress
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import MAX_SERVERS

NOT_IN_LAB = "is removed, because it is not in the lab"  # follows the address of a dropped link


@dataclass
class ServerDefinition:
    """A server from a configuration file, a Compose service or a Kubernetes pod.

    Attributes
    ----------
    name: its `server_name`, or else the name of its file, service or pod.
    file: the file that was given for it.
    origin: a phrase for messages, such as "the service nats-1 in compose.yaml".
    settings: its configuration in standard spelling, with variables, includes and flags resolved.
    hosts: the lower-case host names and addresses under which other servers reach it.
    image: its container image; "" for a configuration file.
    published: port on the container's host -> port in the container.
    warnings: sentences about problems in its files that do not stop the lab.
    operator: the claims of its operator's JWT; empty if it has none, or that could not be read.
    variables: its environment, whose values no message may quote.
    networks: the Compose networks that it joins; empty if they are not known.
    pod: its names in Kubernetes, if it is a pod.
    """

    name: str
    file: str
    origin: str
    settings: Settings = field(repr=False)
    hosts: set[str] = field(default_factory=set)
    image: str = ""
    published: dict[int, int] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    operator: dict[str, Any] = field(default_factory=dict, repr=False)
    variables: Mapping[str, str] = field(default_factory=dict, repr=False, compare=False)
    networks: set[str] = field(default_factory=set)
    pod: PodAddress | None = None

    def block(self, name: str) -> Settings:
        """Return a top-level block of the settings, such as "cluster"; {} if there is none."""
        return as_map(self.settings.get(name))

    @property
    def jetstream(self) -> bool:
        """Whether JetStream is enabled."""
        return is_enabled(self.settings.get("jetstream"))

    @property
    def has_operator(self) -> bool:
        """Whether it runs in operator mode."""
        return bool(self.settings.keys() & {"operator", "trusted_keys"})

    def port(self, block: str) -> int | None:
        """Return the port on which a block such as "cluster" listens; None if it does not listen."""
        settings = self.block(block)
        port = str(settings.get("listen") or settings.get("port") or "").rpartition(":")[2]
        return int(port) if port.removeprefix("-").isdecimal() and int(port) else None


class Change(NamedTuple):
    """A difference between a lab and the files that it was started from, as in `lab.changes`.

    Attributes
    ----------
    setting: the setting in the files.
    effect: what the lab does with it.
    servers: the names of the servers to which this applies.
    """

    setting: str
    effect: str
    servers: tuple[str, ...]


class Report:
    """Collects the changes to a deployment, merging those that are the same on several servers."""

    def __init__(self) -> None:
        self._servers: dict[tuple[str, str], dict[str, None]] = {}

    def add(self, server: str, setting: str, effect: str) -> None:
        """Record that `setting` of `server` is changed. The text must not contain a secret."""
        self._servers.setdefault((setting, effect), {})[server] = None

    def add_removal(self, server: str, block: str, reason: str) -> None:
        """Record that a whole block is removed, and forget the changes inside it, except removed links."""
        for (setting, effect), servers in self._servers.items():
            if setting.startswith(f"{block}.") and not effect.endswith(NOT_IN_LAB):
                servers.pop(server, None)
        self.add(server, block, f"removed, because {reason}")

    @property
    def changes(self) -> tuple[Change, ...]:
        """The changes, sorted by setting."""
        return tuple(
            sorted(Change(*key, tuple(servers)) for key, servers in self._servers.items() if servers)
        )


def as_map(value: object) -> dict[str, Any]:
    """Return `value` if it is a map, and otherwise an empty one."""
    return value if isinstance(value, dict) else {}


def as_list(value: object) -> list[Any]:
    """Return a list unchanged, None as an empty list, and any other value as a list of that one item."""
    return value if isinstance(value, list) else [] if value is None else [value]


def as_text(value: object) -> str:
    """Return a YAML scalar as text. None is ""."""
    return "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def is_true(value: object) -> bool:
    """Return whether a YAML scalar is one of the spellings of true."""
    return as_text(value).lower() in ("true", "yes", "y", "on")


def maps_in(value: object) -> list[dict[str, Any]]:
    """Return the maps in a list."""
    return [item for item in as_list(value) if isinstance(item, dict)]


def is_enabled(jetstream: object) -> bool:
    """Return whether a server's or an account's `jetstream` setting enables it."""
    if isinstance(jetstream, dict):
        return jetstream.get("enabled") is not False
    return str(jetstream).lower() in ("true", "enabled", "enable")


def check_count(count: int, files: Iterable[str]) -> None:
    """Raise LabError if `count` servers, defined in `files`, are more than a lab can run."""
    if count > MAX_SERVERS:
        raise LabError(
            f"A lab can run at most {MAX_SERVERS} servers, but there are {count} in "
            f"{', '.join(dict.fromkeys(files))}.",
            "Import a part of the deployment, and add --ignore-external to drop the links to the rest. To "
            "select Compose services, run: docker compose config SERVICE… > part.yaml",
        )
