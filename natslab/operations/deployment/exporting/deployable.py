"""Turn a lab's servers into configurations for real hosts: standard ports, host names and variables."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote, urlsplit

from natslab._util.escaping import one_line
from natslab._util.times import parse_duration
from natslab.errors import CommandError
from natslab.operations.deployment.exporting.lab_internals import block_of, user_settings, without_internals
from natslab.operations.deployment.exporting.variables import Unquoted, Variables, reference
from natslab.operations.deployment.importing.definition import maps_in
from natslab.operations.deployment.importing.topology import ImportedTopology
from natslab.servers.config import keys
from natslab.servers.config.overlay import iter_users, login_name
from natslab.servers.config.server import MB
from natslab.servers.config.syntax import Settings

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

CLIENT_PORT, MONITORING_PORT = 4222, 8222
PORTS = {"cluster": 6222, "gateway": 7222, "leafnodes": 7422, "websocket": 8080, "mqtt": 1883}
_LINK_ROLES = {"cluster": "route", "gateway": "gateway"}  # block -> the name of its connections
_DEFAULT_LAME_DUCK = 120  # seconds
_SIZES = ("max_payload", "max_mem", "max_file", "max_pending")
#: Key of a file -> the end of its name in an export.
_FILES = {
    "cert_file": ".crt", "key_file": ".key", "ca_file": "-ca.crt", "credentials": ".creds",
    "keys_file": ".json",
}  # fmt: skip
_PASSWORDS = ("password", "token", "encryption_password", "srk_password")
_ENCRYPTION_KEYS = {"key": "encryption key", "prev_key": "previous encryption key"}
_SECRET_URL = re.compile(r"://[^/\s]+@")


@dataclass(frozen=True)
class Layout:
    """Where a format puts things. Each function takes the name of a server.

    Attributes
    ----------
    host: the host name under which other servers reach it.
    store: the folder for its data.
    secrets: the folder with its certificates, keys and credentials files.
    monitoring: the host on which its monitoring port listens.
    """

    host: Callable[[str], str]
    store: Callable[[str], str]
    secrets: Callable[[str], str]
    monitoring: str = "127.0.0.1"


def unique_names(names: Iterable[str], convert: Callable[[str], str]) -> dict[str, str]:
    """Return each name with its converted form. Raises CommandError if two differ at most in case."""
    owners: dict[str, str] = {}
    for name in names:
        if (other := owners.setdefault(convert(name).lower(), name)) != name:
            raise CommandError(
                f"{one_line(other.strip())} and {one_line(name.strip())} would both become {convert(name)}.",
                "Start the lab with names that differ in more than case and punctuation.",
            )
    return {name: convert(name) for name in owners.values()}


def _logins(settings: Settings) -> set[str]:
    """Return the names of all users in a server's settings."""
    single = block_of(settings, "authorization").get("user")
    return {login_name(user) for _, user in iter_users(settings)} | ({str(single)} if single else set())


class Deployable:
    """The configurations of a lab's servers for a `layout`. Raises CommandError if one cannot be exported.

    Attributes
    ----------
    servers: server name -> its settings, in which variables are `Unquoted`.
    files: server name -> the paths of the certificates, keys and credentials that the user must supply.
    variables: the variables that the settings refer to.
    notes: sentences on what the export leaves to the user.
    """

    def __init__(self, fleet: Fleet, layout: Layout) -> None:
        self.fleet, self.layout = fleet, layout
        topology = fleet.topology
        if isinstance(topology, ImportedTopology) and any(
            s.has_operator for s in topology.definitions.values()
        ):
            raise CommandError(
                "This lab has replaced the operator mode of your files, so an export would not match them.",
                "Deploy your own files. Streams can still be exported with: %natslab generate nack DIR",
            )
        self.variables = Variables()
        self.notes: list[str] = []
        self.files: dict[str, list[str]] = {}
        self._file_names: dict[tuple[str, str, str], str] = {}  # (server, key, lab's path) -> path
        self.servers = {name: self._export(name) for name in fleet.servers}
        self.notes = list(dict.fromkeys(self.notes))

    def stop_timeout(self, name: str) -> int:
        """Return the seconds to allow a server for lame duck mode and its shutdown."""
        duration = parse_duration(str(self.servers[name].get("lame_duck_duration", "")))
        return round(duration or _DEFAULT_LAME_DUCK) + 30

    def _export(self, name: str) -> Settings:
        """Return one server's settings."""
        settings, listeners = without_internals(self.fleet, name)
        self.files[name] = []
        monitoring = "https" if "https" in user_settings(self.fleet, name) else "http"
        for key in ("server_name", "http", "https"):
            settings.pop(key, None)
        head: Settings = {"server_name": name, "port": CLIENT_PORT}
        settings = head | {monitoring: f"{self.layout.monitoring}:{MONITORING_PORT}"} | settings
        for key in listeners:
            settings[key] = {"port": PORTS[key], **settings[key]}
        if isinstance(settings.get("jetstream"), dict):
            settings["jetstream"] = {"store_dir": self.layout.store(name), **settings["jetstream"]}
        if self.fleet.topology.imported and _logins(settings) - _logins(user_settings(self.fleet, name)):
            self.notes.append(
                "The export has users that your files did not have. Like the lab, it replaces anonymous and "
                "token logins by users with passwords."
            )
        self._secure_links(settings, listeners)
        self._replace_operator(name, settings)
        self._link_clusters(name, settings)
        for remote in maps_in(block_of(settings, "leafnodes").get("remotes")):
            remote["urls"] = [self._remote_url(name, str(url)) for url in remote["urls"]]
        return dict(self._replace_values(name, settings, keys.TOP, ()))

    def _secure_links(self, settings: Settings, listeners: set[str]) -> None:
        """Add TLS to the links of a lab started with --tls, whose proxy needed them unencrypted."""
        if not self.fleet.topology.tls or self.fleet.topology.imported:
            return
        blocks = [settings[key] for key in ("cluster", "gateway", "leafnodes") if key in listeners]
        for block in [*blocks, *maps_in(block_of(settings, "leafnodes").get("remotes"))]:
            block.setdefault(
                "tls", {"cert_file": "peer", "key_file": "peer", "ca_file": "peer", "verify": True}
            )

    def _replace_operator(self, name: str, settings: Settings) -> None:
        """In operator mode, replace the lab's operator and its preloaded accounts by variables."""
        if "operator" not in settings:
            return
        operator, account, token = (
            self.variables.secret(label, description, is_password=False)
            for label, description in (
                ("operator jwt", "the JWT of your operator"),
                ("system account", "the public key of its system account"),
                ("system account jwt", "the JWT of that account"),
            )
        )
        settings |= {
            "operator": reference(operator),
            "system_account": reference(account),
            "resolver": {"type": "full", "dir": f"{self.layout.store(name)}/resolver"},
            "resolver_preload": self.variables.derive(
                "resolver preload", f"{{${{{account}}}: ${{{token}}}}}"
            ),
        }
        self.notes.append(
            "The lab's operator, accounts and users are not exported, because their keys are temporary. "
            "Create your own with `natslab nats auth` or nsc, and push the accounts once the servers run."
        )

    def _link_clusters(self, name: str, settings: Settings) -> None:
        """Add the routes to the servers of this server's cluster, and the gateways to the other clusters."""
        topology = self.fleet.topology
        cluster = topology.cluster_of(name)
        for key, role in _LINK_ROLES.items():
            if key in settings:
                login = {"user": self._link_user(name, key), "password": reference(self._link_password(role))}
                settings[key]["authorization"] = block_of(settings[key], "authorization") | login
        if "cluster" in settings:  # a server ignores the route to itself, so all of them can share one list
            routes = [self._link_url(name, peer, "cluster") for peer in topology.clusters[cluster]]
            settings["cluster"]["routes"] = routes
        if "gateway" in settings:
            settings["gateway"]["gateways"] = [
                {
                    "name": other,
                    "urls": [self._link_url(name, s, "gateway") for s in topology.clusters[other]],
                }
                for other in topology.gateway_peers(cluster)
            ]
        elif {"cluster", "jetstream"} <= settings.keys() and len(topology.clusters[cluster]) == 1:
            self.notes.append(
                f"{name} is the only server of its cluster, so JetStream will not start until another joins."
            )

    def _link_user(self, name: str, key: str) -> str:
        """Return the user that a server's block `key` ("cluster" or "gateway") expects from other servers."""
        login = block_of(block_of(user_settings(self.fleet, name), key), "authorization")
        return str(login.get("user", _LINK_ROLES[key]))

    def _link_password(self, role: str) -> str:
        """Return the name of the variable for the password of all routes, or of all gateways."""
        return self.variables.secret(f"{role} password", f"the password of {role} connections")

    def _link_url(self, name: str, peer: str, key: str) -> str | Unquoted:
        """Return the URL of the route or gateway from `name` to `peer`, as a variable if it has a login."""
        role, user = _LINK_ROLES[key], self._link_user(peer, key)
        address = f"{self.layout.host(peer)}:{PORTS[key]}"
        if key == "gateway" and user == self._link_user(name, key):  # by default, it sends its own login
            return f"nats://{address}"
        login = f"{quote(user, safe='')}:${{{self._link_password(role)}}}"
        return self.variables.derive(f"url {role} {peer}", f"nats://{login}@{address}")

    def _remote_url(self, leaf: str, url: str) -> str | Unquoted:
        """Return the URL of a leafnode remote with the hub's host name, as a variable if it has a login."""
        parts = urlsplit(url if "//" in url else f"//{url}")
        scheme = parts.scheme or "nats-leaf"
        listener = "websocket" if scheme in ("ws", "wss") else "leafnodes"
        hub = self._server_at(leaf, parts.port, listener)
        if scheme == "wss" and "tls" not in block_of(self.fleet.server(hub).settings, listener):
            self.notes.append(
                f"{leaf} connects with wss, but {hub} has no TLS for WebSocket. Put the address of the proxy "
                "that provides it in the remote's URL."
            )
        address = f"{self.layout.host(hub)}:{PORTS[listener]}"
        if not parts.username:
            return f"{scheme}://{address}"
        user = unquote(parts.username)
        if parts.password is None:
            login = f"${{{self.variables.secret('token', 'a token', user)}}}"
            user = "token"
        else:
            login = f"{quote(user, safe='')}:${{{self._password(user, unquote(parts.password))}}}"
        return self.variables.derive(f"url {user} {hub}", f"{scheme}://{login}@{address}")

    def _server_at(self, leaf: str, port: int | None, listener: str) -> str:
        """Return the server that `leaf` reaches at a port of this machine. Raises CommandError if none."""
        for name, server in self.fleet.servers.items():
            link = self.fleet.wiring.find(leaf, name) if name != leaf else None
            configured = str(block_of(server.settings, listener).get("listen", "")).rpartition(":")[2]
            ports = (configured, server.inner.get("leafnode"), link and link.ports.get(leaf))
            if port and str(port) in map(str, ports):
                return name
        raise CommandError(
            f"A leafnode remote of {leaf} does not lead to a server of the lab, so it cannot be exported.",
            f"To discard the settings that were added to {leaf}, run: %natslab conf {leaf} --reset",
        )

    def _password(self, user: str, value: object) -> str:
        """Return the name of the variable for a user's password."""
        return self.variables.secret(f"{user} password", f"the password of {one_line(user, 60)}", value)

    def _replace_values(self, server: str, value: Any, schema: keys.Block, path: tuple[str, ...]) -> Any:
        """Return a copy of settings with variables for secrets, standard paths for files, and round sizes."""
        if isinstance(value, list):
            return [self._replace_values(server, item, schema, path) for item in value]
        if not isinstance(value, dict):
            return value
        return {
            key: self._replace_values(server, item, schema.child(key), (*path, key))
            if isinstance(item, dict | list | Unquoted) or not (schema.spellings or path[-1] == "certs")
            else self._replace_value(server, value, key, path)
            for key, item in value.items()
        }

    def _replace_value(self, server: str, block: Mapping[str, Any], key: str, path: tuple[str, ...]) -> Any:
        """Return the exported form of the single value `block[key]`; `path` has the enclosing keys."""
        value, secret = block[key], self.variables.secret
        if key in _FILES:
            return self._file(server, key, str(value), path)
        if key in _SIZES and isinstance(value, int) and value > 0 and value % MB == 0:
            return Unquoted(f"{value // MB}MB" if value % (1024 * MB) else f"{value // (1024 * MB)}GB")
        if key == "password" and "user" in block:
            return reference(self._password(str(block["user"]), value))
        if key in _PASSWORDS:
            return reference(secret(key, f"the setting {'.'.join((*path, key))}", value))
        if path == ("jetstream",) and key in _ENCRYPTION_KEYS:
            return reference(secret(_ENCRYPTION_KEYS[key], f"JetStream's {_ENCRYPTION_KEYS[key]}", value))
        if key in ("seed", "default_sentinel") or (key == "url" and _SECRET_URL.search(str(value))):
            return reference(secret(key, f"the setting {'.'.join((*path, key))}", value, is_password=False))
        if key == "nkey" and (user := self.fleet.accounts.credentials.nkeys.get(value)):
            return reference(secret(f"{user} nkey", f"the public nkey of {user}", is_password=False))
        if key == "issuer" and self.fleet.callout:
            self.notes.append(
                "The lab's auth callout service is not exported. Run your own, logged in as the user auth; "
                "until then, only the users in the configuration can connect."
            )
            description = "the public account key with which your auth callout service signs"
            return reference(secret("callout issuer", description, is_password=False))
        return value

    def _file(self, server: str, key: str, lab_path: str, path: tuple[str, ...]) -> str:
        """Return the path at which the user must supply a file, named after the first block that uses it."""
        if (server, key, lab_path) not in self._file_names:
            stem = "server" if path[0] == "tls" else "remote" if "remotes" in path else path[0]
            names = (f"{stem}{f'-{n}' * (n > 1)}{_FILES[key]}" for n in range(1, len(self.files[server]) + 2))
            paths = (posixpath.join(self.layout.secrets(server), name) for name in names)
            self.files[server].append(next(file for file in paths if file not in self.files[server]))
            self._file_names[server, key, lab_path] = self.files[server][-1]
        return self._file_names[server, key, lab_path]
