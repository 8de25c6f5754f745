"""Turn a user's deployment files into the topology of a lab."""

from __future__ import annotations

import copy
import dataclasses
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import TypeAlias

from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.operations.deployment.importing.accounts import ServerAccounts, describe_accounts
from natslab.operations.deployment.importing.definition import Report, ServerDefinition, as_map, maps_in
from natslab.operations.deployment.importing.files import read_servers
from natslab.operations.deployment.importing.isolation import Isolation
from natslab.operations.deployment.importing.network import Network, Remote
from natslab.operations.deployment.importing.operator_mode import replace_operator
from natslab.operations.deployment.importing.shape import add_shape_warnings
from natslab.operations.deployment.importing.topology import (
    LEAF_USER,
    ImportedTopology,
    LeafConnection,
    ServerPlan,
)
from natslab.operations.deployment.importing.tracing import add_tracing
from natslab.servers.config.overlay import ALIAS_PREFIX, login_name
from natslab.servers.config.server import LAB, LEARNER, TRACES, Account
from natslab.servers.config.topology import Topology

Files: TypeAlias = str | os.PathLike[str] | Sequence[str | os.PathLike[str]]

#: The options of a lab that also apply to an imported one. The others are decided by the files.
_OPTIONS = ("store", "port", "http", "wires", "version")


def import_files(files: Files, requested: Topology, *, ignore_external: bool = False) -> ImportedTopology:
    """Return the topology that the files define, with the options of `requested` that apply to any lab.

    Nothing is started, dialled or written outside a temporary folder. With `ignore_external`, links to
    servers that are not in the files are dropped. Raises LabError if the files cannot make a lab, or if
    `requested` has an option that the files decide.
    """
    options = {name: getattr(requested, name) for name in _OPTIONS}
    plain = Topology(("n1",), **options)
    conflicts = [name for name, value in vars(requested).items() if value != getattr(plain, name)]
    if conflicts:
        option = "servers" if conflicts[0] in ("names", "clusters") else conflicts[0]
        raise LabError(
            f"The option {option} cannot be used for a lab that is started from files.",
            "Configure it in the files instead.",
        )
    names = [files] if isinstance(files, str | os.PathLike) else files
    paths = list(dict.fromkeys(Path(os.path.expanduser(name)) for name in names))
    if not paths:
        raise LabError("The list of files is empty.", "Specify at least one, as with --from nats.conf.")
    importer = _Importer(read_servers(paths), ignore_external=ignore_external)
    importer.report_images(requested.version)
    arguments = [word for path in paths for word in ("--from", str(path.absolute()))]
    arguments += ["--ignore-external"] * ignore_external
    return dataclasses.replace(importer.topology(), arguments=tuple(arguments), **options)


class _Importer:
    """Works out the topology of `servers`, and what each of them runs in a lab. Raises LabError."""

    def __init__(self, servers: list[ServerDefinition], *, ignore_external: bool) -> None:
        self._report = Report()
        self._network = network = Network(servers, self._report, ignore_external=ignore_external)
        add_shape_warnings(servers, network)
        leafs = {
            member
            for name, remotes in network.remotes.items()
            if remotes
            for member in network.system_of(name)
        }
        self._servers = {
            server.name: server for server in sorted(servers, key=lambda server: server.name in leafs)
        }
        self._settings = {name: copy.deepcopy(server.settings) for name, server in self._servers.items()}
        with_operator = [server for server in servers if server.has_operator]
        replace_operator(with_operator, self._settings, self._report, clustered=bool(network.clusters))
        taken = {
            account for settings in self._settings.values() for account in settings.get("accounts") or ()
        }
        global_name = next(name for name in (LEARNER, "GLOBAL", f"{ALIAS_PREFIX}global") if name not in taken)
        self._accounts: dict[str, ServerAccounts] = {}
        self._leaf_users: dict[str, dict[str, str]] = {name: {} for name in self._servers}
        for name, settings in self._settings.items():
            if not settings.get("server_name"):
                self._report.add(name, "server_name", "set to the name of its file, service or pod")
            Isolation(name, settings, self._report).apply()
            jetstream = any(self._servers[member].jetstream for member in network.system_of(name))
            self._accounts[name] = ServerAccounts(
                self._servers[name], settings, global_name, self._report, reaches_jetstream=jetstream
            )
        self._check_systems()

    def report_images(self, version: str | None) -> None:
        """Report that the lab's nats-server, of `version` if that is not None, replaces each container."""
        effect = f"nats-server {version}" if version else "the installed nats-server; see --version"
        for server in self._servers.values():
            if server.image:
                self._report.add(server.name, f"image {server.image[:80]}", f"replaced by {effect}")

    def topology(self) -> ImportedTopology:
        """Return the topology. Call it only once, since it completes the servers' settings."""
        network = self._network
        remotes = {name: tuple(self._connect_leafnode(name)) for name in self._servers}
        same_accounts = dict(self._find_same_accounts(remotes))
        listeners = {
            name: [block for block in (settings, settings.get("websocket"), settings.get("mqtt")) if block]
            for name, settings in self._settings.items()
        }
        tls = any("tls" in block for blocks in listeners.values() for block in blocks)
        accounts = self._choose_default_user(describe_accounts(self._accounts.values(), tls=tls))
        self._report_users(accounts)
        tls_first = self._fit_handshake_first()
        plans = {name: self._plan(name, remotes[name]) for name in self._servers}
        warnings: dict[str, list[str]] = {}
        for server in self._servers.values():
            for warning in dict.fromkeys(server.warnings):
                warnings.setdefault(warning, []).append(server.name)
        return ImportedTopology(
            names=tuple(self._servers),
            clusters=network.clusters,
            hubs={
                name: tuple(dict.fromkeys(hub for remote in own for hub in remote.hubs))
                for name, own in remotes.items()
                if own
            },
            tls=tls,
            tls_first=tls_first,
            websocket=any("websocket" in settings for settings in self._settings.values()),
            mqtt=any("mqtt" in settings for settings in self._settings.values()),
            definitions=self._servers,
            plans=plans,
            gateway_groups=tuple(network.superclusters),
            accounts=accounts,
            same_accounts=same_accounts,
            changes=self._report.changes,
            warnings=tuple(f"{join_names(names)}: {warning}" for warning, names in warnings.items()),
        )

    def _check_systems(self) -> None:
        """Raise LabError if the servers of a cluster or supercluster could never form one JetStream."""
        for members in dict.fromkeys(map(self._network.system_of, self._servers)):
            enabled = [name for name in members if "jetstream" in self._settings[name]]
            values = {
                "system accounts": {self._accounts[name].system for name in members},
                "JetStream domains": {
                    str(self._settings[name]["jetstream"].get("domain", "none")) for name in enabled
                },
            }
            for kind, distinct in values.items():
                if len(distinct) > 1:
                    raise LabError(
                        f"{join_names(members)} are connected by routes or gateways, but have different "
                        f"{kind}: {join_names(sorted(distinct))}.",
                        "Use the same one on all of them.",
                    )

    def _connect_leafnode(self, name: str) -> Iterator[LeafConnection]:
        """Remove a server's remotes from its settings, and yield those that lead to servers of the lab."""
        entries = maps_in(as_map(self._settings[name].get("leafnodes")).pop("remotes", None))
        for remote in self._network.remotes[name]:
            entry = entries[remote.position]
            del entry["urls"]
            self._report.add(name, "leafnodes.remotes", "lead to the hub through the lab's links")
            if entry.pop("credentials", None):
                self._report.add(name, "leafnodes.remotes.credentials", "removed")
            lab_user = self._add_leaf_user(name, remote, entry)
            yield LeafConnection(entry, remote.hubs, remote.address.login, lab_user, remote.position)

    def _add_leaf_user(self, leaf: str, remote: Remote, entry: dict[str, object]) -> str:
        """Give a remote's hubs a user for it if their files have none, and return its name; otherwise ""."""
        login = as_map(as_map(self._settings[remote.hubs[0]].get("leafnodes")).get("authorization"))
        hub = self._accounts[remote.hubs[0]]
        has_user = "seed" in entry or hub.account_of_leafnode(remote.address.user)
        if self._servers[remote.hubs[0]].has_operator:
            account = str(entry["account"]) if entry["account"] in hub.accounts else hub.home
            user = f"{LEAF_USER}-{account}"
        elif has_user or login.keys() & {"user", "users", "nkey"} or not hub.open_account:
            return ""
        else:
            user, account = LEAF_USER, str(login.get("account", hub.open_account))
        for name in remote.hubs:
            if account in self._accounts[name].accounts:
                self._leaf_users[name][user] = account
        self._report.add(leaf, "leafnodes.remotes", f"log in to {account} as the added user {user}")
        return user

    def _find_same_accounts(
        self, remotes: dict[str, tuple[LeafConnection, ...]]
    ) -> Iterator[tuple[str, str]]:
        """Yield (a leafnode's account, the hub's account) for connected ones with different names."""
        for name, connections in remotes.items():
            for connection, remote in zip(connections, self._network.remotes[name], strict=True):
                hub, local = self._accounts[remote.hubs[0]], str(connection.settings["account"])
                bound = (
                    self._leaf_users[remote.hubs[0]].get(connection.lab_user)
                    if connection.lab_user
                    else hub.account_of_leafnode(remote.address.user)
                )
                if bound and bound != hub.system and local not in hub.accounts:
                    yield local, bound

    def _choose_default_user(self, accounts: tuple[Account, ...]) -> tuple[Account, ...]:
        """Set each server's `home`, and return the accounts without users whose names the lab's users need.

        A user called app on the first server becomes the default user, so that `--user app` means that one.
        """
        first = next(iter(self._accounts.values()))
        own = next((account for account, user in first.users() if login_name(user) == "app"), "")
        own = "" if own == first.system else own
        for server in self._accounts.values():
            if (default := own or first.home) in server.accounts and default != server.system:
                server.home = default
        hidden = {"sys", "watcher"} if own else {"app", "sys", "watcher"}
        for name, server in self._accounts.items():
            for role in sorted(hidden.intersection(login_name(user) for _, user in server.users())):
                self._report.add(
                    name, f"user {role}", "kept; to log in as this user, also give its --password"
                )
        return tuple(
            dataclasses.replace(
                account, users=tuple(user for user in account.users if user.name not in hidden)
            )
            for account in accounts
        )

    def _report_users(self, accounts: Iterable[Account]) -> None:
        """Report the users and the account that the lab adds."""
        users = {user.name: user for account in accounts for user in account.users}
        for name, server in self._accounts.items():
            added = {"sys": server.system, **({} if "app" in users else {"app": server.home})}
            for role, account in added.items():
                self._report.add(name, f"user {ALIAS_PREFIX}{role}", f"added to {account}")
            for _, entry in server.users():
                if (user := users.get(login_name(entry))) and user.alias:
                    self._report.add(
                        name, f"user {user.alias}", f"added as a copy of {user.name[:60]}, for --user"
                    )
            self._report.add(
                name, f"account {LAB}", "added for the views; the others export acks, advisories and traces"
            )
            self._report.add(name, "permissions", f"hide the traces on {TRACES} from clients")

    def _fit_handshake_first(self) -> bool:
        """Return whether clients must begin with the TLS handshake; remove that unless all servers do."""
        blocks = {name: as_map(settings.get("tls")) for name, settings in self._settings.items()}
        wanting = [
            name for name, tls in blocks.items() if str(tls.get("handshake_first")).lower() in ("true", "on")
        ]
        if len(wanting) == len(blocks):
            return True
        for name in wanting:
            del blocks[name]["handshake_first"]
            self._report.add(name, "tls.handshake_first", "removed, because other servers do not use it")
        return False

    def _plan(self, name: str, remotes: tuple[LeafConnection, ...]) -> ServerPlan:
        """Return a server's plan, after adding what views need and removing unused link blocks."""
        settings, network = self._settings[name], self._network
        leaf_users = {
            remote.address.user for own in network.remotes.values() for remote in own if name in remote.hubs
        }
        add_tracing(self._accounts[name], settings, leaf_users)
        listens = self._servers[name].port("leafnodes") is not None
        self._fit_links(name, has_leafnodes=listens or bool(remotes))
        return ServerPlan(settings, self._accounts[name].home, remotes, self._leaf_users[name], listens)

    def _fit_links(self, name: str, *, has_leafnodes: bool) -> None:
        """Remove the blocks that need another server if there is none, and report how the links differ."""
        settings, network = self._settings[name], self._network
        cluster = next((cluster for cluster, members in network.clusters.items() if name in members), "")
        unused = {}
        if not any(cluster in group and len(group) > 1 for group in network.superclusters):
            unused["gateway"] = "no other cluster is connected to it"
        if cluster:
            self._report.add(
                name, "cluster", "has one uncompressed route to each member, with the lab's login"
            )
        else:
            unused["cluster"] = "no other server is connected to it"
        if has_leafnodes:
            self._report.add(name, "leafnodes", "use no compression, and only the lab's addresses")
        elif not cluster and "jetstream" not in settings:
            unused["mqtt"] = "a standalone server needs JetStream for it"
        for block, reason in unused.items():
            if settings.pop(block, None) is not None:
                self._report.add_removal(name, block, reason)
