"""A hardening checklist: what a server's configuration should have before it faces a network."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from typing import Any

from natslab.servers.config.syntax import Settings

_PEERS = ("cluster", "gateway", "leafnodes")
_CONNECTIONS = ("max_connections", "max_conn")
_DISK = ("max_file", "max_store", "max_disk", "store", "disk")


@dataclass(frozen=True)
class Finding:
    """One check, what it wants, who falls short of it (nobody: it is passed), and the setting for it."""

    check: str
    wants: str
    failing: list[str]
    fix: str


class _Audited:
    """One configuration, without the users and accounts that are `spared`."""

    def __init__(self, settings: Settings, spared: Collection[str]) -> None:
        self.settings = settings
        self.authorization = _block(settings, "authorization")
        self.callout = _block(self.authorization, "auth_callout")
        named = _block(settings, "accounts")
        self.accounts = {name: _block(named, name) for name in named if name not in spared}
        homes = {name: _block(named, name) for name in named} | {"$G": self.authorization}
        entries = [(name, user) for name, home in homes.items() for user in home.get("users", [])]
        entries += [("$G", self.authorization)] if self.authorization.keys() & {"user", "token"} else []
        self.asks_login = bool(entries or settings.keys() & {"operator", "operators", "trusted_keys"})
        #: By name, each with its account and the permissions that hold for it.
        self.users = {
            name: {"permissions": homes[home].get("default_permissions"), **user, "account": home}
            for home, user in entries
            if (name := str(user.get("user") or user.get("nkey") or "the token")) not in spared
        }
        others = {name: _block(settings, name) for name in ("websocket", "mqtt", *_PEERS)}
        self.listeners = {"clients": settings} | {
            name: block for name, block in others.items() if block.keys() & {"listen", "port"}
        }


#: Gives each thing that it applies to, and whether that passes.
_Judged = Iterator[tuple[str, object]]
_Check = Callable[[_Audited], _Judged]
_CHECKS: list[tuple[str, str, str, _Check]] = []


def audit(settings: Settings, spared: Collection[str] = ()) -> list[Finding]:
    """The checks that apply to canonical `settings`, the gravest first."""
    audited = _Audited(settings, spared)
    return [
        Finding(name, wants, [who for who, passes in judged if not passes], fix)
        for name, wants, fix, check in _CHECKS
        if (judged := list(check(audited)))
    ]


def _check(name: str, wants: str, fix: str) -> Callable[[_Check], None]:
    return lambda check: _CHECKS.append((name, wants, fix, check))


def _block(settings: Any, name: str) -> Settings:
    found = settings.get(name) if isinstance(settings, dict) else None
    return found if isinstance(found, dict) else {}


def _limited(block: Settings, spellings: tuple[str, ...]) -> bool:
    return any(block.get(name, -1) not in (-1, 0) for name in spellings)


def _maps_certificates(listener: Settings) -> bool:
    return bool(_block(listener, "tls").get("verify_and_map"))


@_check("login", "every listener asks for a login", "Add users or authorization; remove no_auth_user.")
def _login(it: _Audited) -> _Judged:
    for name, block in it.listeners.items():
        own = _block(block, "authorization").keys() - {"timeout"}
        if name in ("cluster", "gateway"):
            yield name, own or _block(block, "tls").get("ca_file")  # servers always verify each other
        else:
            anonymous = block.get("no_auth_user") or (it.settings.get("no_auth_user") and not own)
            yield name, (own or it.asks_login or _block(block, "tls").get("verify")) and not anonymous


@_check("tls", "every listener demands TLS", "Give each a tls block, and no allow_non_tls; a lab: --tls")
def _tls(it: _Audited) -> _Judged:
    for name, block in it.listeners.items():
        tls = _block(block, "tls")
        yield name, tls and not tls.get("insecure") and not block.get("allow_non_tls")


@_check("monitoring", "ports without a login stay on loopback", 'Write http: "127.0.0.1:8222"; no prof_port.')
def _monitoring(it: _Audited) -> _Judged:
    settings = it.settings
    usual = str(settings.get("listen", "")).rpartition(":")[0] or settings.get("host") or settings.get("net")
    for name in ("http", "https", "prof_port"):
        host = str(settings.get(name, "")).rpartition(":")[0] or usual
        yield name, not settings.get(name) or host in ("127.0.0.1", "localhost", "[::1]", "::1")


@_check("passwords", "users have a bcrypt hash or an nkey", "Store what `nats server passwd` prints.")
def _passwords(it: _Audited) -> _Judged:
    for name, user in it.users.items():
        secret = str(user.get("password") or user.get("pass") or user.get("token") or "")
        otherwise = "nkey" in user or any(map(_maps_certificates, it.listeners.values()))
        yield name, secret.startswith(("$2a$", "$2b$", "$2y$")) if secret else otherwise


@_check("permissions", "users have allow lists", "List subjects under publish and subscribe, and not >.")
def _permissions(it: _Audited) -> _Judged:
    for name, user in it.users.items():
        if user["account"] not in (it.settings.get("system_account"), "$SYS", it.callout.get("account")):
            may = _block(user, "permissions")
            only_replies = may.get("allow_responses") and not may.get("publish")
            yield name, (only_replies or _narrow(may.get("publish"))) and _narrow(may.get("subscribe"))


def _narrow(rule: Any) -> bool:
    lists = (rule.get("allow"), rule.get("deny")) if isinstance(rule, dict) else (rule, None)
    allow, deny = ([one] if isinstance(one, str) else one or [] for one in lists)
    return ">" in deny or (bool(allow) and ">" not in allow)


@_check("callout", "the auth callout has an account to itself", "Move them: they can read every login.")
def _callout(it: _Audited) -> _Judged:
    if it.callout:
        yield "$G", it.callout.get("account")  # the account of all who are given none
        for name, user in it.users.items():
            yield (
                name,
                user["account"] != it.callout.get("account") or name in it.callout.get("auth_users", []),
            )


@_check("origins", "the WebSocket names its pages", "Set allowed_origins in websocket; a lab: --origin")
def _origins(it: _Audited) -> _Judged:
    if block := it.listeners.get("websocket"):
        yield "websocket", any(value for name, value in block.items() if "origin" in name)


@_check("exports", "exports name who may import", "Add accounts: [NAME] to each export.")
def _exports(it: _Audited) -> _Judged:
    for name, account in it.accounts.items():
        if exports := account.get("exports"):
            yield name, all(one.get("accounts") or one.get("account_token_position") for one in exports)


@_check("connections", "accounts have a connection limit", "In the account: limits {max_connections: 100}")
def _connections(it: _Audited) -> _Judged:
    for name, account in it.accounts.items():
        if name not in (it.settings.get("system_account"), "$SYS"):
            yield name, _limited(_block(account, "limits"), _CONNECTIONS)


@_check("storage", "JetStream has a disk quota", "In server and account: jetstream {max_file: 100MB}")
def _storage(it: _Audited) -> _Judged:
    for name, block in {"the server": it.settings, **it.accounts}.items():
        if block.get("jetstream", False) not in (False, "disabled", "disable"):
            yield name, _limited(_block(block, "jetstream"), _DISK)


@_check("trace", "payloads stay out of the log", "Set trace and trace_verbose to false.")
def _trace(it: _Audited) -> _Judged:
    yield "the server", not (it.settings.get("trace") or it.settings.get("trace_verbose"))
