"""The topology of a lab that is started from a user's files."""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar

from natslab._util import redaction
from natslab.errors import LabError
from natslab.operations.deployment.importing.config import ImportedConfig
from natslab.operations.deployment.importing.definition import Change, ServerDefinition, as_map
from natslab.servers.config.links import RANDOM_PORT
from natslab.servers.config.overlay import ALIAS_PREFIX, ALIASABLE, iter_users, login_name
from natslab.servers.config.server import LAB, MB, TRACES, Account, Config, Passwords, User
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import PortLookup, Topology
from natslab.servers.config.trust import Trust

LEAF_USER = f"{ALIAS_PREFIX}leaf"  # for a leafnode that had no user of its own on its hub


@dataclass(frozen=True)
class LeafConnection:
    """A leafnode remote: its settings without URLs, its hub's servers, and its `login` for the URLs.

    With a `lab_user`, it logs in as that added user instead. `position` is its index among the remotes in the
    user's files, of which the import may have dropped some.
    """

    settings: Settings = field(repr=False)
    hubs: tuple[str, ...]
    login: str = field(repr=False)
    lab_user: str
    position: int


@dataclass(frozen=True)
class ServerPlan:
    """The settings and links that an imported server runs with.

    Attributes
    ----------
    settings: the user's canonical settings, without addresses, paths and leafnode remotes.
    home: the account of the default user.
    remotes: its connections as a leafnode.
    leaf_users: the name of each user that the lab adds for leafnodes -> its account.
    listens_for_leafnodes: whether the user's settings had a leafnode port.
    """

    settings: Settings = field(repr=False)
    home: str
    remotes: tuple[LeafConnection, ...] = ()
    leaf_users: Mapping[str, str] = field(default_factory=dict)
    listens_for_leafnodes: bool = False


@dataclass(frozen=True)
class ImportedTopology(Topology):
    """A Topology whose servers run a user's settings. Equal files give equal topologies.

    Attributes
    ----------
    definitions: each server as its files define it.
    plans: what each server runs in the lab.
    gateway_groups: the clusters of each supercluster; a cluster without gateways is a group of its own.
    accounts: the user's accounts and users.
    same_accounts: leafnode's account -> the account of another name on its hub that it is connected to.
    arguments: the arguments of `%natslab up` that import the same files.
    changes, warnings: every difference from the files, and the problems that were found in them.
    """

    imported: ClassVar[bool] = True

    definitions: Mapping[str, ServerDefinition] = field(default_factory=dict)
    plans: Mapping[str, ServerPlan] = field(default_factory=dict)
    gateway_groups: tuple[tuple[str, ...], ...] = ()
    accounts: tuple[Account, ...] = ()
    same_accounts: Mapping[str, str] = field(default_factory=dict)
    changes: tuple[Change, ...] = ()
    warnings: tuple[str, ...] = ()
    arguments: tuple[str, ...] = field(default=(), compare=False)

    @property
    def superclusters(self) -> tuple[tuple[str, ...], ...]:
        """The clusters of each supercluster; a cluster without gateways is a group of its own."""
        return self.gateway_groups

    @property
    def default_servers(self) -> tuple[str, ...]:
        """The first server, with the other members of its cluster. Hubs come before their leafnodes."""
        return self.clusters.get(self.cluster_of(self.names[0]), self.names[:1])

    @property
    def default_account(self) -> str:
        """The account of the default user."""
        return self.plans[self.names[0]].home

    @property
    def system_account(self) -> str:
        """The name of the system account of the main meta group, or else of the default servers."""
        return self.system_account_of((self.meta_members or self.names)[0])

    @property
    def internal_accounts(self) -> tuple[str, ...]:
        """The system accounts of all servers, and natslab's own account."""
        return (*dict.fromkeys(plan.settings["system_account"] for plan in self.plans.values()), LAB)

    @property
    def imported_accounts(self) -> tuple[Account, ...]:
        """The accounts that the user's files define."""
        return self.accounts

    @property
    def import_arguments(self) -> tuple[str, ...]:
        """The arguments of `%natslab up` that import the user's files."""
        return self.arguments

    def system_account_of(self, name: str) -> str:
        """Return the name of a server's system account."""
        return str(self.plans[name].settings["system_account"])

    def imported_settings(self, name: str) -> Settings:
        """Return the canonical settings that a server gets from the user's files."""
        return self.plans[name].settings

    def has_jetstream(self, name: str) -> bool:
        """Return whether JetStream is enabled on a server."""
        return "jetstream" in self.plans[name].settings

    def uses_tls(self, name: str) -> bool:
        """Return whether a server's client port uses TLS."""
        return "tls" in self.plans[name].settings

    def domain_of(self, name: str) -> str:
        """Return a server's JetStream domain; "" if it has none."""
        settings = self.plans[name].settings if name in self.names else {}
        return str(as_map(settings.get("jetstream")).get("domain", ""))

    def leaf_connections(self, name: str) -> int:
        """Return how many leafnode connections a server opens."""
        return len(self.plans[name].remotes)

    def listens_for_leafnodes(self, name: str) -> bool:
        """Return whether a server has a leafnode port."""
        return self.plans[name].listens_for_leafnodes

    def servers_of(self, user: str) -> tuple[str, ...]:
        """Return the default servers, or for a user that they lack, the servers that define it."""
        names = tuple(
            name
            for name in self.names
            if any(login_name(entry) == user for _, entry in iter_users(self.plans[name].settings))
        )
        return (
            names
            if names and set(names).isdisjoint(self.default_servers) and user not in ALIASABLE
            else self.default_servers
        )

    def stream_label(self, account: str, stream: str) -> str:
        """Return a stream's name in views. Accounts that a leafnode connects count as one."""
        return super().stream_label(self.same_accounts.get(account, account), stream)

    def initial_accounts(self, passwords: Passwords) -> tuple[Account, ...]:
        """Return the user's accounts, with natslab's own account and users, and passwords for the aliases."""
        own = [
            (self.default_account, User("app", passwords.app, subscribe_deny=(TRACES,))),
            (self.system_account, User("sys", passwords.sys, publish_deny=("$NRG.>",))),
            (LAB, User("watcher", passwords.watcher)),
        ]
        users = [(account.name, user) for account in self.accounts for user in account.users]
        taken = {user.name for _, user in users}
        users += [
            (owner, dataclasses.replace(user, alias=ALIAS_PREFIX + user.name))
            for owner, user in own
            if user.name not in taken
        ]
        return tuple(
            dataclasses.replace(
                account, users=tuple(_with_password(user) for owner, user in users if owner == account.name)
            )
            for account in (*self.accounts, Account(LAB))
        )

    def with_server(self, name: str, cluster: str = "") -> Topology:
        """Return a copy with another member of `cluster`, configured like its first. Raises LabError."""
        if not cluster:
            raise LabError(
                "natslab does not know which accounts and credentials another leafnode would have.",
                "Write its configuration file and start the lab again, or add --cluster NAME.",
            )
        model = self.clusters[cluster][0]
        grown = dataclasses.replace(self, plans={**self.plans, name: self.plans[model]})
        if model in self.hubs:
            grown = dataclasses.replace(grown, hubs={**self.hubs, name: self.hubs[model]})
        return Topology.with_server(grown, name, cluster)

    def configs(
        self,
        passwords: Passwords,
        folder: Path,
        store: Path | None,
        dial: PortLookup | None = None,
        trust: Trust | None = None,
        accounts: tuple[Account, ...] = (),
    ) -> dict[str, Config]:
        """Return each server's ImportedConfig by name. The arguments are those of `Topology.configs`."""
        accounts = accounts or self.initial_accounts(passwords)
        configs: dict[str, Config] = {}
        for name, base in super().configs(passwords, folder, store, dial, trust, accounts).items():
            plan = self.plans[name]
            ports = dict(zip(self.hubs.get(name, ()), base.remote.ports if base.remote else (), strict=True))
            base = dataclasses.replace(
                base,
                accounts=accounts,
                remote=None,
                http=RANDOM_PORT if self.http or plan.settings.get("http") else None,
                max_payload=plan.settings.get("max_payload") or MB,
            )
            configs[name] = ImportedConfig(
                **vars(base),
                given=_with_leafnodes(plan, ports, passwords.peer),
                home=plan.home,
                same_accounts=self.same_accounts,
            )
        return configs


def _with_password(user: User) -> User:
    """Return the user with a new password if it has none; an existing one is registered for redaction."""
    password = redaction.register_secret(user.password) or redaction.generate_password()
    return dataclasses.replace(user, password=password)


def _with_leafnodes(plan: ServerPlan, ports: Mapping[str, int], password: str) -> Settings:
    """Return a copy of a plan's settings with its remotes, given each hub's port, and its leaf users."""
    settings = copy.deepcopy(plan.settings)
    for remote in plan.remotes:
        login = f"{remote.lab_user}:{password}" if remote.lab_user else remote.login
        urls = [
            f"nats-leaf://{login}{'@' * bool(login)}127.0.0.1:{ports[hub]}"
            for hub in remote.hubs
            if hub in ports
        ]
        if urls:
            entry = remote.settings | {"urls": urls, "compression": "off"}
            settings.setdefault("leafnodes", {}).setdefault("remotes", []).append(entry)
    for user, account in plan.leaf_users.items():
        settings["accounts"][account].setdefault("users", []).append({"user": user, "password": password})
    return settings
