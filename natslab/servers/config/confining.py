"""Fit a user's configuration into a lab, and record each setting that is ignored or changed."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator
from typing import Any
from urllib.parse import urlsplit

from natslab.errors import LabError
from natslab.servers.config import callout, keys, overlay
from natslab.servers.config.links import RANDOM_PORT
from natslab.servers.config.server import LAB, LEARNER, SYS, TRACES
from natslab.servers.config.syntax import Settings

#: natslab needs its own values for these to find a server, read its log and remove its files.
_RESERVED_KEYS = (
    "listen port host client_advertise server_name system_account no_system_account store_dir "
    "log_file log_size_limit log_max_num logtime logtime_utc syslog remote_syslog pid_file ports_file_dir "
    "prof_port resolver"
).split()
_ADDRESS_KEYS = ("listen", "port", "host", "advertise")
#: The keys by which a lab's servers find and authenticate each other, over one link per pair.
_LINK_KEYS = {
    "cluster": ("name", "routes", "authorization", "pool_size", "accounts"),
    "gateway": ("name", "gateways", "authorization"),
    "leafnodes": ("authorization",),
    "websocket": (),
    "mqtt": (),
}
_STARTED_BY = {"cluster": "%natslab up --servers 3", "gateway": "%natslab super EAST=3 WEST=3"}
_LOOPBACK = ("127.0.0.1", "localhost", "::1", "[::1]")
#: Setting -> the settings of which it needs at least one to have an effect.
_PREREQUISITES = {
    "http_base_path": ("http", "https"),
    "allow_non_tls": ("tls",),
    "resolver_tls": ("operator",),
    "resolver_preload": ("operator",),
    "resolver_pinned_accounts": ("operator",),
}


class ConfinedSettings:
    """The part of the canonical settings `wanted` that a lab server configured with `base` can take.

    `settings` is the result, `kept` lists the keys that keep the lab's values, and `notes` has a sentence for
    each other change. A port can be opened only once, so only the `first` server gets it.
    Raises LabError for settings that no lab allows, such as an address on another machine.
    """

    def __init__(self, wanted: Settings, base: Settings, *, first: bool) -> None:
        self.settings = copy.deepcopy(wanted)
        self.kept: list[str] = []
        self.notes: list[str] = []
        self._base, self._first = base, first
        system = str(base.get("system_account"))
        self._system = system if system in base.get("accounts", {}) else SYS
        owners = {overlay.login_name(user): account for account, user in overlay.iter_users(base)}
        self._home = owners.get(f"{overlay.ALIAS_PREFIX}app") or owners.get("app", LEARNER)
        self._fit_operator()
        self._fit_accounts()
        self._fit_users()
        self._drop_reserved("", _RESERVED_KEYS)
        self._fit_jetstream()
        for name in ("http", "https"):
            if name in self.settings:
                self.settings[name] = self._to_loopback(name, self.settings[name])
        for name in _LINK_KEYS:
            if isinstance(self.settings.get(name), dict):
                self._fit_listener(name)
        check_loopback_only(self.settings)

    def _drop_reserved(self, block: str, names: Iterable[str]) -> None:
        """Remove these keys from a block ("": top level); add those that differ from `base` to `kept`."""
        wanted, base = (part.get(block, {}) if block else part for part in (self.settings, self._base))
        for name in names:
            if name in wanted and wanted.pop(name) != base.get(name):
                self.kept.append(f"{block}.{name}".lstrip("."))

    def _fit_operator(self) -> None:
        """In operator mode, drop the user's operator settings, and add those that differ to `kept`.

        Raises LabError for settings of the other auth mode.
        """
        trust_keys = [name for name in ("operator", "trusted_keys") if name in self.settings]
        if "operator" not in self._base:
            if trust_keys:
                raise LabError(
                    f"{trust_keys[0]} requires operator mode, but this lab defines its users in the server "
                    "configuration.",
                    "To start a lab in operator mode, run: %natslab up --auth jwt",
                )
            return
        if trust_keys:
            self._drop_reserved(
                "", [*trust_keys, "resolver_preload", "resolver_pinned_accounts", "default_sentinel"]
            )
        for name in ("accounts", "mappings"):
            if self.settings.get(name):
                raise LabError(
                    f"In operator mode, {name} are defined in JWTs and not in the server configuration.",
                    "Change them with `%nats auth account`, then push the updated account JWT to the "
                    "servers.",
                )

    def _fit_accounts(self) -> None:
        """Normalize `accounts`, give the system account the lab's name, and copy top-level mappings to A.

        Changes `settings` in place and adds to `notes`. Raises LabError if `accounts` is neither a map of
        maps nor a list of names.
        """
        settings = self.settings
        accounts = settings.get("accounts", {})
        if isinstance(accounts, list) and all(isinstance(name, str) for name in accounts):
            accounts = settings["accounts"] = {name: {} for name in accounts}
        if not isinstance(accounts, dict) or not all(isinstance(acc, dict) for acc in accounts.values()):
            raise LabError(
                "The accounts setting must be a map of maps. Any other value would replace the lab's "
                "accounts.",
                "Use the form accounts { SHOP {} }",
            )
        if LAB in accounts:
            self.notes.append(
                f"{LAB} is also natslab's own account, so its users can see the lab's message traces."
            )
        system, own = str(settings.get("system_account", "$SYS")), self._system
        if system != own and system in accounts and own in accounts:
            self.notes.append(
                f"In a lab, {own} is the system account, so {system} is an ordinary account. To make "
                f"{system} the system account, give your account {own} a different name."
            )
        elif system != own and system in accounts:
            _rename_account(settings, system, own)
            settings.pop("system_account", None)
            self.notes.append(
                f"In a lab, the system account {system} is renamed to {own} and keeps all its users."
            )
        if settings.get("mappings"):
            learner = {self._home: {"mappings": settings["mappings"]}}
            settings["accounts"] = overlay.merge(learner, settings.get("accounts", {}))
            self.notes.append(f"Top-level mappings also apply to the lab's account {self._home}.")

    def _fit_users(self) -> None:
        """Move a lone `authorization` user into a list, and let leaf users pass traces. Adds to `notes`.

        Raises LabError if a user's name clashes with one that the lab needs.
        """
        block = self.settings.get("authorization")
        if isinstance(block, dict):
            if "user" in block and "users" not in block:  # next to the lab's users it must be in a list
                block["users"] = [{name: block.pop(name) for name in ("user", "password") if name in block}]
            if "users" in block:
                self.notes.append(
                    f"Users in the authorization block belong to the account {overlay.GLOBAL}, which has "
                    "no JetStream and is isolated from the lab's clients. To share an account with those "
                    f"clients, list the users in accounts.{self._home}.users."
                )
        listeners = [self.settings, self.settings.get("websocket"), self.settings.get("mqtt")]
        if any(isinstance(listener, dict) and listener.get("no_auth_user") for listener in listeners):
            self.notes.append(
                "With no_auth_user, any program on this machine can connect without credentials."
            )
        builtin = {overlay.login_name(user): account for account, user in overlay.iter_users(self._base)}
        for account, user in overlay.iter_users(self.settings):
            name = overlay.login_name(user)
            if name in (overlay.ALIAS_PREFIX + role for role in overlay.ALIASABLE):
                raise LabError(
                    f"The user name {name} is reserved because natslab itself logs in with it.",
                    "Give your user another name.",
                )
            leaf = name.partition("-")[0] == "leaf"
            if leaf:
                allow_traces(user)
            if name in builtin and (leaf or (name, builtin[name]) == (callout.USER, callout.ACCOUNT)):
                message = f"The lab's {'leafnodes log' if leaf else 'auth callout logs'} in as {name}"
                if account != builtin[name]:
                    raise LabError(f"{message}.", "Give your user another name.")
                if "password" in user:
                    self.notes.append(f"{message} with the old password, so the next login will be refused.")

    def _fit_jetstream(self) -> None:
        """Drop the settings that enable, disable or relocate JetStream, and note a changed domain.

        Changes `settings` in place, and adds to `kept` and `notes`.
        """
        block = self.settings.get("jetstream")
        if isinstance(block, dict):
            if block.get("enabled") is True:
                del block["enabled"]
            self._drop_reserved("jetstream", ["store_dir", "enabled"])
            domain = self._base.get("jetstream", {}).get("domain")
            if domain and block.get("domain", domain) != domain:
                self.notes.append(
                    f"The domain {domain} is now {block['domain']}, but views still show the old name."
                )
        elif str(block).lower() in ("true", "enabled", "enable"):
            del self.settings["jetstream"]
        else:
            self._drop_reserved("", ["jetstream"])

    def _fit_listener(self, name: str) -> None:
        """Fit a listener block: keep the lab's address and links, or move a new listener to loopback.

        Drops a cluster or gateway block if the server has none. Changes `settings` in place, and adds to
        `kept` and `notes`.
        """
        block = self.settings[name]
        if "listen" in self._base.get(name, {}):
            login = block.get("authorization")
            timeout = login.pop("timeout", None) if isinstance(login, dict) and _LINK_KEYS[name] else None
            if login == {}:
                del block["authorization"]
            self._drop_reserved(name, [*_ADDRESS_KEYS, *_LINK_KEYS[name]])
            if timeout is not None:  # a timeout cannot lock a server out
                block["authorization"] = {"timeout": timeout}
        elif name in _STARTED_BY:  # JetStream would wait for servers that never come
            del self.settings[name]
            self.notes.append(
                f"The {name} block is ignored because this server is not part of a "
                f"{'cluster' if name == 'cluster' else 'supercluster'}. To start one, run: "
                f"{_STARTED_BY[name]}"
            )
        else:
            self._drop_reserved(name, ["advertise"])
            host, port = block.pop("host", None), block.pop("port", None)
            address = block.get("listen", port if host is None or port is None else f"{host}:{port}")
            if address is not None:
                block["listen"] = self._to_loopback(name, address)
            elif host is not None:
                self.kept.append(f"{name}.host")

    def _to_loopback(self, name: str, address: object) -> str:
        """Return `address` as 127.0.0.1:PORT, and append a sentence to `notes` for each change.

        On all but the first server, a port other than 0 becomes -1 (any).
        """
        host, _, port = str(address).rpartition(":")
        if host and host not in _LOOPBACK:
            self.notes.append(
                f"{name} listens on 127.0.0.1 instead of {host}, because a lab is confined to this machine."
            )
        if not self._first and port not in ("0", str(RANDOM_PORT)):
            self.notes.append(
                f"Only the first server uses port {port} for {name}. The others use random ports."
            )
            port = str(RANDOM_PORT)
        return f"127.0.0.1:{port}"


def find_caveats(wanted: Settings, result: Settings) -> Iterator[str]:
    """Yield a sentence for each `wanted` setting that does nothing, or does harm, in `result`."""
    for name, needed in _PREREQUISITES.items():
        if wanted.get(name) and not result.keys() & needed:
            yield f"{name} has no effect without {needed[0]}."
    for name in ("ocsp", "ocsp_cache"):
        blocks = [result, *(result.get(listener, {}) for listener in _LINK_KEYS)]
        if wanted.get(name) and not any("tls" in block for block in blocks):
            yield f"{name} has no effect without tls."
    for name in ("websocket", "mqtt", "leafnodes"):
        if name in wanted and not result[name].keys() & {"listen", "remotes"}:
            yield f"{name} has no effect without a port. Add port: -1 to use any free port."
    if wanted.get("no_header_support"):
        yield "Without headers, message traces and parts of JetStream no longer work."
    authorization = result.get("authorization", {})
    if "default_permissions" in wanted.get("authorization", {}) and not authorization.get("users"):
        yield (
            "The permissions in the authorization block apply only to the users in that block. For the "
            f"lab's users, set accounts.{LEARNER}.default_permissions."
        )


def _rename_account(settings: Settings, old: str, new: str) -> None:
    """Rename an account and every reference to it in `settings`, in place."""

    def renamed(value: Any, key: str) -> Any:
        """Return a copy of `value`, found under `key`, with references to the account renamed."""
        if isinstance(value, dict):
            return {name: renamed(item, name) for name, item in value.items()}
        if isinstance(value, list):
            return [renamed(item, key) for item in value]
        return new if value == old and key in ("account", "accounts", "allowed_accounts") else value

    settings["accounts"][new] = settings["accounts"].pop(old)
    for name in settings.keys() & {"accounts", "authorization", "leafnodes"}:
        settings[name] = renamed(settings[name], name)


def allow_traces(user: Settings) -> None:
    """Add the trace subjects to the allow lists of a leaf user or a cluster block, in place.

    A server drops an allowed message from a leafnode that may not publish to the trace destination.
    """
    permissions = user.get("permissions")
    if not isinstance(permissions, dict):
        return
    for operation in ("publish", "subscribe"):
        rule = permissions.get(operation)
        block, key = (rule, "allow") if isinstance(rule, dict) else (permissions, operation)
        if allowed := block.get(key):
            block[key] = [*(allowed if isinstance(allowed, list) else [allowed]), TRACES]


def check_loopback_only(settings: Settings) -> None:
    """Raise LabError if the settings make the server connect to a host other than loopback."""
    for path, url in _find_outbound_urls(settings, keys.TOP):
        if _host(url) not in _LOOPBACK:
            raise LabError(
                f"{path} points to {_host(url) or 'another machine'}, but a lab is confined to this machine.",
                "Remove it. To connect servers within the lab, use %natslab up --servers 3, %natslab "
                "super or %natslab leaf.",
            )


def _find_outbound_urls(value: Any, block: keys.Block, *path: str) -> Iterator[tuple[str, str]]:
    """Yield (dotted key path, URL) for each address that a server would connect to."""
    if isinstance(value, dict):
        if block.spellings or path == ("ocsp",):  # in other maps the keys are names
            for name, item in value.items():
                yield from _find_outbound_urls(item, block.child(name), *path, name)
    elif isinstance(value, list):
        for item in value:
            yield from _find_outbound_urls(item, block, *path)
    elif path[-1] in ("routes", "url", "urls"):
        yield ".".join(path), str(value)


def _host(url: str) -> str:
    """Return the host name of a URL, whose scheme is optional; "" if it is malformed."""
    try:
        return urlsplit(url if "//" in url else f"//{url}").hostname or ""
    except ValueError:
        return ""
