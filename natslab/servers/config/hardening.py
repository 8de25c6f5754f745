"""A hardening checklist: what a server's configuration should have before it faces a network."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from typing import Any

from natslab.servers.config.overlay import GLOBAL
from natslab.servers.config.syntax import Settings

_BCRYPT = re.compile(r"\$2[abxy]\$\d\d\$")
_LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|\[?::1\]?", re.IGNORECASE)


@dataclass(frozen=True)
class Finding:
    """One check's result: its requirement (`wants`), the `failing` items (empty: passed), and the `fix`."""

    check: str
    wants: str
    failing: list[str]
    fix: str


class _AuditTarget:
    """The listeners, accounts and users of one configuration, except those named in `exempt`."""

    def __init__(self, settings: Settings, exempt: Collection[str]) -> None:
        self.settings = settings
        self.authorization = _get_block(settings, "authorization")
        self.callout = _get_block(self.authorization, "auth_callout")
        declared = settings.get("accounts", {})
        accounts = {name: _get_block(declared, name) for name in declared}  # a list of names has no blocks
        self.accounts = {name: account for name, account in accounts.items() if name not in exempt}
        self.system = settings.get("system_account") or "$SYS"
        blocks = {
            name: _get_block(settings, name)
            for name in ("websocket", "mqtt", "cluster", "gateway", "leafnodes")
        }
        self.listeners = {"clients": settings} | {
            name: block
            for name, block in blocks.items()
            if _opens_listener(block.get("listen") or block.get("port"))
        }

        entries = [
            {"permissions": owner.get("default_permissions"), **user, "account": name}
            for name, owner in (accounts | {GLOBAL: self.authorization}).items()
            for user in owner.get("users", [])
        ]
        entries += _single_login(self.authorization)
        operator = bool(settings.get("operator") or settings.get("trusted_keys"))
        # In this case the server adds its own no_auth_user, so that a password for the system account alone
        # locks no client out.
        only_system = list(accounts) == [self.system] and "authorization" not in settings and not operator
        #: Whether a connection without credentials is admitted, unless its listener has its own login.
        self.allows_anonymous = only_system or not (entries or operator) or bool(settings.get("no_auth_user"))

        for name in ("websocket", "mqtt", "leafnodes"):
            authorization = _get_block(self.listeners.get(name), "authorization")
            logins = [*_single_login(authorization), *authorization.get("users", [])]
            entries += [{"account": GLOBAL, **login, "listener": name} for login in logins]
        #: User entries by name, each with its account and effective permissions.
        self.users = {
            f"{name} of {user['listener']}" if "listener" in user else name: user
            for user in entries
            if (name := str(user.get("user") or user.get("nkey") or "the token")) not in exempt
        }


#: A check yields (item, whether it passes) for each listener, user or account that it applies to.
_Results = Iterator[tuple[str, object]]
_Check = Callable[[_AuditTarget], _Results]
_CHECKS: list[tuple[str, str, str, _Check]] = []


def audit(settings: Settings, exempt: Collection[str] = ()) -> list[Finding]:
    """Run the checks on canonical `settings`; return a Finding for each that applies, most severe first.

    Users and accounts named in `exempt` are skipped.
    """
    target = _AuditTarget(settings, exempt)
    return [
        Finding(name, requirement, [entity for entity, passes in results if not passes], fix)
        for name, requirement, fix, check in _CHECKS
        if (results := list(check(target)))
    ]


def _check(name: str, requirement: str, fix: str) -> Callable[[_Check], None]:
    """Return a decorator that registers a check in `_CHECKS`."""
    return lambda check: _CHECKS.append((name, requirement, fix, check))


def _get_block(settings: Any, name: str) -> Settings:
    """Return `settings[name]` if both are maps, else {}."""
    block = settings.get(name) if isinstance(settings, dict) else None
    return block if isinstance(block, dict) else {}


def _single_login(authorization: Settings) -> list[Settings]:
    """Return a block's inline user, token or nkey as a list of one user entry; [] if it has none."""
    login = {
        key: authorization[key] for key in ("user", "password", "token", "nkey") if authorization.get(key)
    }
    return [login | {"account": GLOBAL}] if login.keys() - {"password"} else []


def _opens_listener(address: object) -> bool:
    """Return whether a port or `host:port` is set and not 0, and so opens a listener."""
    return bool(address) and str(address).rpartition(":")[2] != "0"


def _is_limited(limit: object) -> bool:
    """Return whether a limit is set and not negative. A limit of 0 counts: it allows nothing."""
    return limit is not None and not str(limit).startswith("-")


def _requires_certificate(tls: Settings) -> bool:
    """Return whether a TLS block refuses a client without a certificate. `verify: optional` does not."""
    return tls.get("verify") is True or (tls.get("verify_and_map") is True and not tls.get("verify"))


def _maps_certificates(listener: Settings) -> bool:
    """Return whether a listener's TLS block sets `verify_and_map`."""
    return bool(_get_block(listener, "tls").get("verify_and_map"))


@_check(
    "login",
    "every listener requires authentication",
    "Add users or an authorization block, and remove no_auth_user.",
)
def _check_login(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each listener requires authentication."""
    for name, block in target.listeners.items():
        tls = _get_block(block, "tls")
        authorization = _get_block(block, "authorization") if name != "clients" else {}
        if name in ("cluster", "gateway"):
            yield name, authorization.get("user") or tls.get("ca_file")  # servers always verify each other
        elif _requires_certificate(tls) and not block.get("allow_non_tls"):
            yield name, True
        elif block.get("no_auth_user"):
            yield name, False
        else:
            yield (
                name,
                _single_login(authorization) or authorization.get("users") or not target.allows_anonymous,
            )


@_check(
    "tls",
    "every listener requires TLS",
    "Add a tls block to each listener and remove allow_non_tls. In a lab, use --tls.",
)
def _check_tls(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each listener requires TLS."""
    for name, block in target.listeners.items():
        tls = _get_block(block, "tls")
        yield name, tls and not tls.get("insecure") and not block.get("allow_non_tls")


@_check(
    "monitoring",
    "unauthenticated ports are bound to loopback",
    'Set http: "127.0.0.1:8222" and remove prof_port.',
)
def _check_monitoring(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each monitoring or profiling port is on loopback."""
    settings = target.settings
    default_host = str(settings.get("listen", "")).rpartition(":")[0] or settings.get("host", "")
    for name in ("http", "https", "prof_port"):
        host = str(settings.get(name, "")).rpartition(":")[0] or default_host
        yield name, not _opens_listener(settings.get(name)) or _LOOPBACK.fullmatch(host)


@_check(
    "passwords", "users have a bcrypt hash or an nkey", "Store the hash that `nats server passwd` prints."
)
def _check_passwords(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each user has a bcrypt hash or an nkey."""
    for name, user in target.users.items():
        secret = str(user.get("password") or user.get("token") or "")
        uses_key = "nkey" in user or any(map(_maps_certificates, target.listeners.values()))
        yield name, _BCRYPT.match(secret) if secret else uses_key


@_check(
    "permissions",
    "users have allow lists",
    "List specific subjects under publish and subscribe instead of >.",
)
def _check_permissions(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each user has restrictive allow lists."""
    for name, user in target.users.items():
        if (
            user["account"] not in (target.system, target.callout.get("account"))
            and user.get("listener") != "leafnodes"
        ):
            permissions = _get_block(user, "permissions")
            replies = permissions.get("allow_responses", False) is not False
            publish, subscribe = permissions.get("publish"), permissions.get("subscribe")
            yield name, _is_restrictive(publish, closed_by_default=replies) and _is_restrictive(subscribe)


def _is_restrictive(rule: Any, *, closed_by_default: bool = False) -> bool:
    """Return whether a permission rule denies `>`, or has an allow list that is not a catch-all.

    Without an allow list, return `closed_by_default`.
    """
    lists = (rule.get("allow"), rule.get("deny")) if isinstance(rule, dict) else (rule, None)
    allow, deny = ([subjects] if isinstance(subjects, str) else subjects or [] for subjects in lists)
    everything = any(subject.partition(" ")[0] in (">", "*.>") for subject in allow)  # a queue may follow
    return ">" in deny or (not everything if allow else closed_by_default)


@_check(
    "callout",
    "the auth callout has a dedicated account",
    "Move the other users out of that account, because they can read the credentials of every login.",
)
def _check_callout(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether the auth callout has its account to itself, where that applies."""
    if target.callout:
        yield GLOBAL, target.callout.get("account", GLOBAL) != GLOBAL  # the default account of users
        for name, user in target.users.items():
            yield (
                name,
                user["account"] != target.callout.get("account")
                or name in target.callout.get("auth_users", []),
            )


@_check(
    "origins",
    "the WebSocket listener restricts origins",
    "Set allowed_origins in the websocket block. In a lab, use --origin.",
)
def _check_origins(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether the WebSocket listener restricts origins, where that applies."""
    if block := target.listeners.get("websocket"):
        yield "websocket", block.get("same_origin") or block.get("allowed_origins")


@_check("exports", "exports list the accounts that may import them", "Add accounts: [NAME] to each export.")
def _check_exports(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each export names the accounts that may import it."""
    for name, account in target.accounts.items():
        if exports := account.get("exports"):
            yield name, all(e.get("accounts") or e.get("account_token_position") for e in exports)


@_check(
    "connections", "accounts have a connection limit", "Add limits {max_connections: 100} to the account."
)
def _check_connections(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each account has a connection limit."""
    for name, account in target.accounts.items():
        if name != target.system:
            yield name, _is_limited(_get_block(account, "limits").get("max_connections"))


@_check(
    "storage",
    "JetStream has a disk quota",
    "Set jetstream {max_file: 100MB} on both the server and the account.",
)
def _check_storage(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether each JetStream server or account has a disk quota."""
    for name, block in {"the server": target.settings, **target.accounts}.items():
        jetstream = _get_block(block, "jetstream")
        switch = jetstream.get("enabled", block.get("jetstream", False))
        if str(switch).lower() not in ("false", "disabled", "disable"):
            yield name, _is_limited(jetstream.get("max_file"))


@_check("trace", "payloads stay out of the log", "Set trace and trace_verbose to false.")
def _check_trace(target: _AuditTarget) -> _Results:
    """Yield (name, passes) for whether payloads stay out of the log."""
    traces = target.settings.get("trace") or target.settings.get("trace_verbose")
    # trace_headers omits the payloads
    yield "the server", not traces or target.settings.get("trace_headers")
