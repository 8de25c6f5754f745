"""The configuration of an imported server: the user's settings, completed with the lab's."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from natslab.operations.deployment.importing.definition import as_list, as_map
from natslab.servers.config import syntax
from natslab.servers.config.confining import check_loopback_only
from natslab.servers.config.forwarding import with_jetstream_imports
from natslab.servers.config.keys import canonicalize
from natslab.servers.config.overlay import ALIAS_PREFIX, iter_users, login_name, merge
from natslab.servers.config.server import LAB, LEARNER, Account, Config, User
from natslab.servers.config.syntax import Settings
from natslab.servers.config.tenancy import watch_prefix

_FROM_LAB = ("server_name", "listen", "http", "log_file", "logtime_utc", "log_size_limit")


@dataclass(frozen=True)
class ImportedConfig(Config):
    """A Config whose text is the user's settings, with the lab's addresses, paths, certificates and users.

    Attributes
    ----------
    given: the user's canonical settings, without addresses and paths.
    home: the account of the default user on this server.
    same_accounts: leafnode's account -> the account on its hub that it is connected to.
    """

    given: Settings = field(default_factory=dict, repr=False)
    home: str = LEARNER
    same_accounts: Mapping[str, str] = field(default_factory=dict)

    def text(self) -> str:
        """Return the configuration file's text, including passwords. Raises LabError for unquotable text."""
        settings = copy.deepcopy(self.given)
        # Its links carry no TLS, and the accounts in it are only the lab's additions to the user's.
        additions = replace(self, accounts=self._additions(), peer_tls=None)
        lab = canonicalize(syntax.parse(Config.text(additions)))
        settings |= {key: lab[key] for key in _FROM_LAB if key in lab}
        if "jetstream" in settings:
            settings["jetstream"]["store_dir"] = lab["jetstream"]["store_dir"]
        for name in ("cluster", "gateway", "leafnodes"):
            if name in lab:
                settings[name] = settings.get(name, {}) | lab[name]
        for name in settings.keys() & {"websocket", "mqtt"}:
            settings[name]["listen"] = lab[name]["listen"]
        for block in (settings, settings.get("websocket", {}), settings.get("mqtt", {})):
            if "tls" in block:
                block["tls"] = lab["tls"] | block["tls"]
        self._add_aliases(settings)
        settings["accounts"] = merge(settings["accounts"], lab["accounts"])
        self._exempt_from_callout(settings)
        check_loopback_only(settings)
        return syntax.dumps(with_jetstream_imports(settings) if self.forwards_jetstream else settings)

    def _additions(self) -> tuple[Account, ...]:
        """Return what the lab adds to this server's accounts: its own accounts and users."""
        present = self.given["accounts"]
        defined = {login_name(entry) for _, entry in iter_users(self.given)}
        places = {"app": self.home, "sys": self.given["system_account"]}
        users: dict[str, list[User]] = {}
        for account in self.accounts:
            for user in account.users:
                # The default user must exist on every server, even if it is the user's own.
                if not user.imported or (user.name == "app" and "app" not in defined):
                    entry = replace(user, name=user.alias or user.name)
                    users.setdefault(places.get(user.name, account.name), []).append(entry)
        accounts = {
            account.name: Account(account.name) if account.imported else account
            for account in self.accounts
            if account.name in present or not account.imported
        }
        imports = (
            replace(
                spec, prefix=spec.prefix and watch_prefix(self.same_accounts.get(spec.account, spec.account))
            )
            for spec in accounts[LAB].imports
            if spec.account in accounts
        )
        accounts[LAB] = replace(accounts[LAB], imports=tuple(imports))
        return tuple(replace(account, users=tuple(users.get(name, ()))) for name, account in accounts.items())

    def _add_aliases(self, settings: Settings) -> None:
        """Add a copy of each of the user's users that natslab logs in as under an alias."""
        aliased = {
            user.name: user
            for account in self.accounts
            for user in account.users
            if user.imported and user.alias
        }
        for account, entry in list(iter_users(settings)):
            if user := aliased.get(login_name(entry)):
                rights = {key: value for key, value in entry.items() if key != "nkey"}
                settings["accounts"][account]["users"].append(
                    rights | {"user": user.alias, "password": user.password}
                )

    def _exempt_from_callout(self, settings: Settings) -> None:
        """Let the lab's own users log in without the user's auth callout service, if there is one."""
        if callout := as_map(as_map(settings.get("authorization")).get("auth_callout")):
            own = {
                user.alias or user.name
                for account in self.accounts
                for user in account.users
                if not user.imported
            }
            own |= {f"{ALIAS_PREFIX}leaf"} & {login_name(entry) for _, entry in iter_users(settings)}
            callout["auth_users"] = [*as_list(callout.get("auth_users")), *sorted(own)]
