"""Fit a deployment's accounts and users into a lab, in which every client logs in and views can observe."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any, Literal

from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import (
    Report,
    ServerDefinition,
    as_list,
    as_map,
    is_enabled,
    maps_in,
)
from natslab.servers.config.overlay import ALIAS_PREFIX, GLOBAL, iter_users, login_name
from natslab.servers.config.server import LAB, Account, Export, Import, Limits, User
from natslab.servers.config.syntax import Settings

DEFAULT_SYSTEM = "$SYS"  # nats-server's name for the system account
_KINDS: tuple[Literal["stream", "service"], ...] = ("stream", "service")
_PLAIN_NAME = re.compile(r"[A-Za-z][\w-]{0,39}", re.ASCII)


class ServerAccounts:
    """The accounts of one server. Creating it changes the server's canonical `settings` in place.

    Afterwards every user is in `settings["accounts"]`, and no client can connect without logging in. The
    global account is renamed to `global_name`: beside natslab's own account it would lose JetStream, and it
    cannot export anything to the views. `reaches_jetstream` is whether any server of its cluster or
    supercluster has JetStream, which nats-server then offers to the global account on all of them.

    Attributes
    ----------
    system: the name of its system account.
    home: the account that an application is most likely to use.
    open_account: the account of clients that had no user of their own; "" if they were refused.
    """

    def __init__(
        self,
        server: ServerDefinition,
        settings: Settings,
        global_name: str,
        report: Report,
        *,
        reaches_jetstream: bool,
    ) -> None:
        self._name, self._settings, self._global, self._report = server.name, settings, global_name, report
        self._reaches_jetstream = reaches_jetstream
        given = settings.get("accounts")
        self.accounts: dict[str, Settings] = (
            {str(account): {} for account in given}
            if isinstance(given, list)
            else {account: as_map(block) for account, block in as_map(given).items()}
        )
        settings["accounts"] = self.accounts
        self._check_names()
        self.system = str(settings.setdefault("system_account", DEFAULT_SYSTEM))
        self.accounts.setdefault(self.system, {})
        self._has_several_accounts = len(self.accounts) > 1
        self.open_account = "" if server.has_operator else self._require_logins()
        self._move_global_settings()
        application_accounts = [name for name in self.accounts if name != self.system] or [self._use_global()]
        with_jetstream = [
            account for account in application_accounts if is_enabled(self.accounts[account].get("jetstream"))
        ]
        self.home = (with_jetstream or application_accounts)[0]
        if self.open_account in (with_jetstream or application_accounts):
            self.home = self.open_account

    def users(self) -> Iterator[tuple[str, Settings]]:
        """Yield (account name, entry) for each user."""
        return iter_users({"accounts": self.accounts})

    def account_of_leafnode(self, user: str) -> str:
        """Return the account that a leafnode gets when it logs in to this server as `user`; "" if none."""
        login = as_map(as_map(self._settings.get("leafnodes")).get("authorization"))
        entries = [
            entry for entry in (login, *maps_in(login.get("users"))) if entry.keys() & {"user", "nkey"}
        ]
        if entries:
            return next((str(entry["account"]) for entry in entries if entry.get("user", "") == user), "")
        return next((account for account, entry in self.users() if login_name(entry) == user), "")

    def _check_names(self) -> None:
        """Raise LabError for a name that natslab needs, or a system account that does not exist."""
        system = self._settings.get("system_account", DEFAULT_SYSTEM)
        if system != DEFAULT_SYSTEM and system not in self.accounts:
            raise LabError(
                f"The system account {str(system)[:60]} of {self._name} is not defined.",
                "Add it to accounts.",
            )
        reserved = [login_name(user) for _, user in iter_users(self._settings)]
        reserved = [f"user {name}" for name in reserved if name.startswith(ALIAS_PREFIX)]
        for name in [f"account {LAB}"] * (LAB in self.accounts) + reserved:
            raise LabError(
                f"{self._name} defines the {name[:60]}, but natslab needs that name for itself.",
                "Rename it in a copy of the file.",
            )

    def _require_logins(self) -> str:
        """Remove anonymous and token logins, and return their account; "" if there were none."""
        login = as_map(self._settings.get("authorization"))
        owners = {account for account, _ in iter_users(self._settings)}
        effect = f"replaced by the user {ALIAS_PREFIX}app"
        if anonymous := self._settings.pop("no_auth_user", None):
            self._report.add(
                self._name, "no_auth_user", f"removed: to act as that user, add --user {anonymous}"
            )
            for account, user in iter_users(self._settings):
                if login_name(user) == anonymous:
                    return self._use_global() if account == GLOBAL else account
            raise LabError(f"The no_auth_user of {self._name} is not one of its users.", "Define that user.")
        if login.pop("token", None):
            self._report.add(self._name, "authorization.token", effect)
        # With users only in the system account, nats-server still admits anonymous clients.
        elif "user" in login or owners - {self.system} or (owners and (login or self._has_several_accounts)):
            return ""
        else:
            self._report.add(self._name, "anonymous access", effect)
        return self._use_global()

    def _move_global_settings(self) -> None:
        """Move the users, mappings and links of the global account to its replacement."""
        settings = self._settings
        login = as_map(settings.get("authorization"))
        defaults, users = login.pop("default_permissions", None), maps_in(login.pop("users", None))
        users = [{"permissions": defaults} | user if defaults else user for user in users]
        if "user" in login:
            users.append({key: login.pop(key) for key in ("user", "password") if key in login})
        if users:
            self.accounts[self._use_global()]["users"] = users
        if mappings := settings.pop("mappings", None):
            self.accounts[self._use_global()]["mappings"] = mappings
        leafnodes = as_map(settings.get("leafnodes"))
        leaf_login = as_map(leafnodes.get("authorization"))
        bindings = [*maps_in(leafnodes.get("remotes")), *maps_in(leaf_login.get("users"))]
        bindings += [leaf_login] if leaf_login.keys() & {"user", "nkey"} else []
        bindings += [as_map(login["auth_callout"])] if "auth_callout" in login else []
        for binding in bindings:
            if binding.get("account", GLOBAL) == GLOBAL:
                binding["account"] = self._use_global()
        if GLOBAL in (domains := as_map(settings.get("default_js_domain"))):
            domains[self._use_global()] = domains.pop(GLOBAL)

    def _use_global(self) -> str:
        """Create the account that replaces the global one, unless it exists, and return its name."""
        if self._global not in self.accounts:
            has_jetstream = self._reaches_jetstream and not self._has_several_accounts
            self.accounts[self._global] = {"jetstream": "enabled"} if has_jetstream else {}
            self._report.add(self._name, f"account {GLOBAL}", f"renamed to {self._global}")
        return self._global


def describe_accounts(servers: Iterable[ServerAccounts], *, tls: bool) -> tuple[Account, ...]:
    """Return the accounts of all servers as the lab lists them; the first definition of each counts.

    A user has its own password if all servers agree on it in plain text. Otherwise it has an `alias`, under
    which natslab logs in to a copy of it, and no password yet. With `tls`, that is also the case for a user
    whose name does not fit into a certificate.
    """
    accounts: dict[str, Account] = {}
    users: dict[str, tuple[str, User]] = {}
    for server in servers:
        for name, block in server.accounts.items():
            first = accounts.setdefault(name, _describe_account(name, block))
            accounts[name] = replace(first, jetstream=first.jetstream or is_enabled(block.get("jetstream")))
        for account, entry in server.users():
            user = _describe_user(entry, effective_permissions(server.accounts[account], entry))
            account, known = users.setdefault(user.name, (account, user))
            is_plain = _PLAIN_NAME.fullmatch(user.name)
            if not user.password or user.password != known.password or (tls and not is_plain):
                number = list(users).index(user.name) + 1
                alias = known.alias or ALIAS_PREFIX + (user.name if is_plain else f"user{number}")
                users[user.name] = account, replace(known, password="", alias=alias)
    return tuple(
        replace(account, users=tuple(user for owner, user in users.values() if owner == name))
        for name, account in accounts.items()
    )


def effective_permissions(account: Settings, user: Settings) -> Settings:
    """Return a copy of a user's permissions, or its account's defaults; each rule is a map of lists."""
    permissions = dict(as_map(user.get("permissions", account.get("default_permissions"))))
    for operation in permissions.keys() & {"publish", "subscribe"}:
        rule = permissions[operation]
        rule = rule if isinstance(rule, dict) else {"allow": rule}
        permissions[operation] = {kind: list(as_list(subjects)) for kind, subjects in rule.items()}
    return permissions


def _describe_user(entry: Settings, permissions: Settings) -> User:
    """Return the User of an entry of `users`; its password is "" unless the entry has it in plain text."""
    rules = (
        tuple(map(str, permissions.get(operation, {}).get(kind, ())))
        for operation in ("publish", "subscribe")
        for kind in ("allow", "deny")
    )
    publish_allow, publish_deny, subscribe_allow, subscribe_deny = rules
    password = str(entry.get("password", ""))
    return User(
        login_name(entry), "" if re.match(r"\$2[abxy]\$\d\d\$", password) else password, publish_allow,
        publish_deny, subscribe_allow, subscribe_deny, bool(permissions.get("allow_responses")),
        imported=True,
    )  # fmt: skip


def _describe_account(name: str, block: Settings) -> Account:
    """Return the Account of an entry of `accounts`, without its users."""
    exports = tuple(
        Export(kind, str(entry[kind]), tuple(map(str, as_list(entry.get("accounts")))))
        for entry in maps_in(block.get("exports"))
        for kind in _KINDS
        if kind in entry
    )
    imports = tuple(
        Import(
            kind,
            str(source.get("account")),
            str(source.get("subject")),
            entry.get("prefix", ""),
            entry.get("to", ""),
        )
        for entry in maps_in(block.get("imports"))
        for kind in _KINDS
        if (source := as_map(entry.get(kind)))
    )
    limits = _numbers(
        as_map(block.get("limits")),
        connections="max_connections",
        subscriptions="max_subscriptions",
        payload="max_payload",
    )
    limits |= _numbers(
        as_map(block.get("jetstream")),
        js_disk="max_file",
        js_memory="max_mem",
        js_streams="max_streams",
        js_consumers="max_consumers",
    )
    return Account(name, exports=exports, imports=imports, limits=Limits(**limits), imported=True)


def _numbers(block: Mapping[str, Any], **keys: str) -> dict[str, int]:
    """Return field -> the block's value of that field's key, for the values that are numbers."""
    return {name: block[key] for name, key in keys.items() if isinstance(block.get(key), int)}
