"""The typed configuration of one nats-server, and its text in nats-server's syntax.

Every string is quoted, so untrusted input (a subject, a path) cannot inject settings.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from natslab._util import redaction
from natslab.errors import LabError
from natslab.servers.config import links as config_links
from natslab.servers.config.callout import format_callout
from natslab.servers.config.endpoints import Endpoints
from natslab.servers.config.links import RANDOM_PORT, Cluster, Gateway, LeafListener, LeafRemote
from natslab.servers.config.quoting import quote, quote_key, quote_list
from natslab.servers.config.tls import Tls, format_tls
from natslab.servers.config.trust import Trust

MB = 1024 * 1024

# The accounts of every lab: the system account, the learner's, and natslab's own.
SYS, LEARNER, LAB = "SYS", "A", "LAB"
BUILTIN_ACCOUNTS = (SYS, LEARNER, LAB)
# The subjects to which natslab's clients have message traces sent.
TRACES = "_NATSLAB.>"
# The subjects that the learner's account exports to LAB.
WATCHED = ("$JS.EVENT.>", "$JS.ACK.>", TRACES)


@dataclass(frozen=True)
class Passwords:
    """The passwords of a lab's built-in users. Servers use `peer` to authenticate to each other."""

    app: str = field(repr=False)
    sys: str = field(repr=False)
    watcher: str = field(repr=False)
    peer: str = field(repr=False)

    @classmethod
    def generate(cls) -> Passwords:
        """Return new random passwords, registered for redaction."""
        return cls(*(redaction.generate_password() for _ in range(4)))


@dataclass(frozen=True)
class User:
    """A user of an account, as in `lab.users`.

    Attributes
    ----------
    name, password: its credentials.
    publish_allow, publish_deny: the subjects to which it may and may not publish; empty for no restriction.
    subscribe_allow, subscribe_deny: the same for subscriptions.
    allow_responses: whether it may reply once to each request, whatever the reply subject.
    """

    name: str
    password: str = field(repr=False)
    publish_allow: tuple[str, ...] = ()
    publish_deny: tuple[str, ...] = ()
    subscribe_allow: tuple[str, ...] = ()
    subscribe_deny: tuple[str, ...] = ()
    allow_responses: bool = False
    nkey: str = ""  # its public key, instead of name and password
    imported: bool = False  # it is defined in the files that the lab was started from
    alias: str = ""  # the name under which natslab logs in as it, if not its own


@dataclass(frozen=True)
class Target:
    """A destination of a subject mapping: `weight` percent of the messages go to `subject`.

    `cluster` limits it to messages published in that cluster. If the weights total less than 100, the server
    leaves the rest on the original subject, or drops them if that subject is itself a target.
    """

    subject: str
    weight: int = 100
    cluster: str = ""


Mappings = Mapping[str, Sequence[Target]]


@dataclass(frozen=True)
class Export:
    """A subject that an account exports to the accounts `to` (empty: to all)."""

    kind: Literal["stream", "service"]
    subject: str
    to: tuple[str, ...] = ()
    traced: bool = False  # a trace follows a request into this account
    many_responses: bool = False


@dataclass(frozen=True)
class Import:
    """A subject imported from `account`, optionally under a `prefix` (streams only) or renamed `to`."""

    kind: Literal["stream", "service"]
    account: str
    subject: str
    prefix: str = ""
    to: str = ""
    traced: bool = False  # a trace follows a stream's message into this account

    @property
    def local_subject(self) -> str:
        """The subject as the importing account sees it."""
        return self.to or (f"{self.prefix}.{self.subject}" if self.prefix else self.subject)


@dataclass(frozen=True)
class Limits:
    """An account's limits, as counts or bytes; -1 is unlimited."""

    connections: int = -1
    subscriptions: int = -1
    payload: int = -1
    js_disk: int = -1
    js_memory: int = -1
    js_streams: int = -1
    js_consumers: int = -1


@dataclass(frozen=True)
class Account:
    """An account. Its users see only each other's messages, apart from exports and imports."""

    name: str
    users: tuple[User, ...] = ()
    exports: tuple[Export, ...] = ()
    imports: tuple[Import, ...] = ()
    mappings: Mappings = field(default_factory=dict)
    jetstream: bool = False
    limits: Limits = Limits()
    imported: bool = False  # it is defined in the files that the lab was started from


@dataclass(frozen=True)
class Config:
    """The configuration of one nats-server.

    `port` and `http` are TCP ports on 127.0.0.1 (RANDOM_PORT: the system picks; `http` None: no monitoring
    port). `max_payload`, `max_mem` and `max_file` are bytes.
    """

    name: str
    accounts: tuple[Account, ...]
    store: Path
    log: Path
    port: int = RANDOM_PORT
    http: int | None = None
    max_payload: int = MB
    max_mem: int = 256 * MB
    max_file: int = 1024 * MB
    cluster: Cluster | None = None
    gateway: Gateway | None = None
    leafs: LeafListener | None = None
    remote: LeafRemote | None = None
    tls: Tls | None = None  # for clients
    peer_tls: Tls | None = None  # for routes, gateways and leafnodes
    domain: str = ""  # the JetStream domain, in a lab with leafnodes
    trust: Trust | None = None  # operator mode: the accounts are JWTs, and not in the file
    callout: str = ""  # the public key of an auth callout service
    forwards_jetstream: bool = False  # it has no JetStream, but its cluster or supercluster does
    endpoints: Endpoints = field(default_factory=Endpoints)

    def account(self, name: str) -> Account:
        """Return the account of that name. Raises LabError if there is none."""
        for account in self.accounts:
            if account.name == name:
                return account
        names = ", ".join(a.name for a in self.accounts)
        raise LabError(f"There is no account called {name!r}.", f"The accounts are {names}.")

    def with_account(self, account: Account) -> Config:
        """Return a copy with `account` added, or replacing the one of its name.

        Raises LabError in operator mode.
        """
        if self.trust:
            raise LabError(
                "In operator mode, accounts are defined in JWTs and not in the server configuration.",
                "Change the account with `%nats auth account`, then push its updated JWT to the servers.",
            )
        accounts = [account if old.name == account.name else old for old in self.accounts]
        if account not in accounts:
            accounts.append(account)
        return dataclasses.replace(self, accounts=tuple(accounts))

    def text(self) -> str:
        """Return the configuration file's text, including passwords. Raises LabError for unquotable text."""
        lines = [f"server_name: {quote(self.name)}", f'listen: "127.0.0.1:{self.port}"']
        if self.http is not None:
            lines.append(f'http: "127.0.0.1:{self.http}"')
        lines += [
            f"max_payload: {self.max_payload}",
            f"log_file: {quote(str(self.log))}",
            "logtime_utc: true",  # a clock that never jumps
            "log_size_limit: 64MB",
            "lame_duck_duration: 30s",  # nats-server's minimum
            "lame_duck_grace_period: 1s",
        ]
        lines += [
            # Without limits nats-server takes 75 % of the machine.
            "jetstream {",
            f"  store_dir: {quote(str(self.store))}",
            f"  max_mem: {self.max_mem}",
            f"  max_file: {self.max_file}",
            *([f"  domain: {quote(self.domain)}"] if self.domain else []),
            "}",
            *format_tls(self.tls),
            *config_links.format_cluster(self.cluster, self.peer_tls),
            *config_links.format_gateway(self.gateway, self.cluster, self.peer_tls),
            *config_links.format_leafnodes(self.leafs, self.remote, LEARNER, self.peer_tls),
            *self.endpoints.to_lines(self.tls),
            *format_callout(self.callout),
            *self._format_accounts(),
        ]
        return "\n".join(lines) + "\n"

    def _format_accounts(self) -> list[str]:
        """Return the configuration lines for the accounts, or in operator mode for the resolver."""
        if self.trust:
            # Sync often, so that a server that was down soon gets the accounts pushed in the meantime.
            return self.trust.to_lines(self.log.parent / "accounts", "2s")
        return [
            f"system_account: {quote(SYS)}",
            "accounts {",
            *(f"  {line}" for account in self.accounts for line in _format_account(account)),
            "}",
        ]


def lab_accounts(passwords: Passwords, mappings: Mappings | None = None) -> tuple[Account, ...]:
    """Return the accounts of every lab: SYS, A (the learner's) and LAB, which observes A from outside.

    An observer inside A would change what a learner sees: with a subscription to `>`, no request would ever
    get "no responders". Importing three subjects does not (measured). Learners may not subscribe to the
    traces, which would flood their own `>`.
    """
    return (
        # Observers may subscribe to RAFT messages, but never publish them.
        Account(SYS, users=(User("sys", passwords.sys, publish_deny=("$NRG.>",)),)),
        Account(
            LEARNER,
            users=(User("app", passwords.app, subscribe_deny=(TRACES,)),),
            exports=tuple(Export("stream", subject, (LAB,)) for subject in WATCHED),
            mappings=dict(mappings or {}),
            jetstream=True,
        ),
        Account(
            LAB,
            users=(User("watcher", passwords.watcher),),
            imports=(
                Import("stream", LEARNER, "$JS.EVENT.>", prefix=LEARNER),
                Import("stream", LEARNER, "$JS.ACK.>", prefix=LEARNER),
                Import("stream", LEARNER, TRACES),
            ),
        ),
    )


def mask_passwords(text: str, cache: dict[str, str] | None = None) -> tuple[str, dict[str, str]]:
    """Return (a configuration `text` with placeholders for passwords, placeholder -> password).

    `cache` maps passwords to placeholders. It is updated, so that they stay the same across texts.
    """
    placeholders = {} if cache is None else cache

    def hide(match: re.Match[str]) -> str:
        """Return a matched password setting with a placeholder for its value."""
        value = match["value"]
        return match["key"] + placeholders.setdefault(value, f'"(password {len(placeholders) + 1})"')

    def hide_in_url(match: re.Match[str]) -> str:
        """Return a matched URL login with a placeholder for its password."""
        value = match["value"]
        return match["key"] + placeholders.setdefault(value, f"(password-{len(placeholders) + 1})")

    masked = _IN_URL.sub(hide_in_url, _PASSWORD.sub(hide, text))
    return masked, {placeholder: value for value, placeholder in placeholders.items()}


def unmask_passwords(text: str, passwords: Mapping[str, str]) -> str:
    """Return `text` with each placeholder of `mask_passwords` replaced by its entry in `passwords`."""
    for placeholder, value in passwords.items():
        text = text.replace(placeholder, value)
    return text


_IN_URL = re.compile(r"(?P<key>://(?:[^/:\s\"']*:)?)(?P<value>[^/\s\"]+)(?=@)")  # a password, or a token
_PASSWORD = re.compile(
    r"""(?ix) (?P<key> (?<![\w.]) (?: password | pass | token | seed | (?:prev_)? (?:encryption_)? key )
        "? (?: \s*[:=]\s* | \s+ ) )
        (?P<value> "(?:[^"\\]|\\.)*" | '[^']*' | [^\s,}\]]+ )"""
)


def _format_account(account: Account) -> list[str]:
    """Return an account's block as configuration lines."""
    lines = [f"{quote_key(account.name)}: {{"]
    limits = account.limits
    if account.jetstream:
        quota = _format_limits(
            max_file=limits.js_disk,
            max_mem=limits.js_memory,
            max_streams=limits.js_streams,
            max_consumers=limits.js_consumers,
        )
        lines.append(f"  jetstream: {quota or 'enabled'}")
    if block := _format_limits(
        max_connections=limits.connections, max_subscriptions=limits.subscriptions, max_payload=limits.payload
    ):
        lines.append(f"  limits: {block}")
    if account.users:
        lines += ["  users: [", *(f"    {_format_user(user)}" for user in account.users), "  ]"]
    if account.exports:
        lines += ["  exports: [", *(f"    {_format_export(entry)}" for entry in account.exports), "  ]"]
    if account.imports:
        lines += ["  imports: [", *(f"    {_format_import(entry)}" for entry in account.imports), "  ]"]
    if account.mappings:
        lines += ["  mappings: {"]
        lines += [
            f"    {quote_key(source)}: {_format_targets(targets)}"
            for source, targets in account.mappings.items()
        ]
        lines += ["  }"]
    return [*lines, "}"]


def _format_limits(**limits: int) -> str:
    """Return the non-negative limits as an inline configuration map; "" if there are none."""
    entries = ", ".join(f"{name}: {limit}" for name, limit in limits.items() if limit >= 0)
    return f"{{{entries}}}" if entries else ""


def _format_user(user: User) -> str:
    """Return a user's credentials and permissions as an inline configuration map."""
    login = f"user: {quote(user.name)}, password: {quote(user.password)}"
    parts = [f"nkey: {quote(user.nkey)}" if user.nkey else login]
    rules = []
    for direction in ("publish", "subscribe"):
        allow, deny = getattr(user, f"{direction}_allow"), getattr(user, f"{direction}_deny")
        rule = [
            f"{kind}: {quote_list(subjects)}"
            for kind, subjects in (("allow", allow), ("deny", deny))
            if subjects
        ]
        if rule:
            rules.append(f"{direction}: {{{', '.join(rule)}}}")
    if user.allow_responses:
        rules.append("allow_responses: true")
    if rules:
        parts.append(f"permissions: {{{', '.join(rules)}}}")
    return "{" + ", ".join(parts) + "}"


def _format_export(export: Export) -> str:
    """Return an export as an inline configuration map."""
    parts = [f"{export.kind}: {quote(export.subject)}"]
    if export.to:
        parts.append(f"accounts: {quote_list(export.to)}")
    if export.many_responses:
        parts.append("response_type: stream")
    if export.traced and export.kind == "service":
        parts.append("allow_trace: true")
    return "{" + ", ".join(parts) + "}"


def _format_import(spec: Import) -> str:
    """Return an import as an inline configuration map."""
    parts = [f"{spec.kind}: {{account: {quote(spec.account)}, subject: {quote(spec.subject)}}}"]
    parts += [
        f"{name}: {quote(value)}" for name, value in (("prefix", spec.prefix), ("to", spec.to)) if value
    ]
    if spec.traced and spec.kind == "stream":
        parts.append("allow_trace: true")
    return "{" + ", ".join(parts) + "}"


def _format_targets(targets: Sequence[Target]) -> str:
    """Return a mapping's destinations as configuration text: one quoted subject, or a weighted list."""
    if len(targets) == 1 and targets[0].weight == 100 and not targets[0].cluster:
        return quote(targets[0].subject)
    rows = []
    for target in targets:
        cluster = f", cluster: {quote(target.cluster)}" if target.cluster else ""
        rows.append(f"{{destination: {quote(target.subject)}, weight: {target.weight}%{cluster}}}")
    return "[" + ", ".join(rows) + "]"
