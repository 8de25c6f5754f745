"""Typed configuration of one nats-server, and its text in nats-server's own syntax.

Every string of ours is quoted, so no foreign text (a subject, a path) can become configuration.
"""

from __future__ import annotations

import dataclasses
import re
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from natslab._util import redaction
from natslab.errors import LabError
from natslab.servers.config import links as config_links
from natslab.servers.config.callout import callout_text
from natslab.servers.config.endpoints import Endpoints
from natslab.servers.config.links import RANDOM, Cluster, Gateway, Leafs, Remote
from natslab.servers.config.quoting import key, listed, quote
from natslab.servers.config.tls import Tls, tls_text
from natslab.servers.config.trust import Trust

MB = 1024 * 1024

# What the accounts of every lab are called: the system's, the learner's, and natslab's own.
SYS, LEARNER, LAB = "SYS", "A", "LAB"
OWN = (SYS, LEARNER, LAB)
# Where natslab's clients ask the servers to send message traces.
TRACES = "_NATSLAB.>"
# What the learner's account exports to natslab's.
WATCHED = ("$JS.EVENT.>", "$JS.ACK.>", TRACES)


@dataclass(frozen=True)
class Logins:
    """The passwords of one lab, by user; `peer` is what servers show each other."""

    app: str = field(repr=False)
    sys: str = field(repr=False)
    watcher: str = field(repr=False)
    peer: str = field(repr=False)

    @classmethod
    def fresh(cls) -> Logins:
        """New random ones."""
        return cls(*(redaction.keep(secrets.token_hex(16)) for _ in range(4)))


@dataclass(frozen=True)
class User:
    """A user of an account; a list of subjects that is empty says nothing about them."""

    name: str
    password: str = field(repr=False)
    publish_allow: tuple[str, ...] = ()
    publish_deny: tuple[str, ...] = ()
    subscribe_allow: tuple[str, ...] = ()
    subscribe_deny: tuple[str, ...] = ()
    allow_responses: bool = False
    nkey: str = ""  # its public key, in place of name and password


@dataclass(frozen=True)
class Target:
    """Where a subject mapping leads: `weight` percent of the messages go to `subject`.

    `cluster` limits it to messages published in that cluster. Under 100 percent in all, the rest
    stays on the original subject, unless that is itself a target: then it is lost (server).
    """

    subject: str
    weight: int = 100
    cluster: str = ""


Mappings = Mapping[str, Sequence[Target]]


@dataclass(frozen=True)
class Export:
    """A subject that an account offers to the accounts `to` (none named: to all)."""

    kind: Literal["stream", "service"]
    subject: str
    to: tuple[str, ...] = ()
    traced: bool = False  # a trace follows a request into this account
    many_responses: bool = False


@dataclass(frozen=True)
class Import:
    """A subject taken from another account; a stream's subjects get the `prefix`, or it is called `to`."""

    kind: Literal["stream", "service"]
    account: str
    subject: str
    prefix: str = ""
    to: str = ""
    traced: bool = False  # a trace follows a stream's message into this account

    @property
    def local_subject(self) -> str:
        """What the importer calls it."""
        return self.to or (f"{self.prefix}.{self.subject}" if self.prefix else self.subject)


@dataclass(frozen=True)
class Limits:
    """The most that an account may use, as counts and bytes; -1 is no limit."""

    connections: int = -1
    subscriptions: int = -1
    payload: int = -1
    js_disk: int = -1
    js_memory: int = -1
    js_streams: int = -1
    js_consumers: int = -1


@dataclass(frozen=True)
class Account:
    """An account: its users see only each other's messages, exports and imports apart."""

    name: str
    users: tuple[User, ...] = ()
    exports: tuple[Export, ...] = ()
    imports: tuple[Import, ...] = ()
    mappings: Mappings = field(default_factory=dict)
    jetstream: bool = False
    limits: Limits = Limits()


@dataclass(frozen=True)
class Config:
    """One nats-server.

    `port` and `http` are TCP ports on 127.0.0.1 (RANDOM: the system picks; http None: no
    monitoring port). `max_payload`, `max_mem` and `max_file` are bytes.
    """

    name: str
    accounts: tuple[Account, ...]
    store: Path
    log: Path
    port: int = RANDOM
    http: int | None = None
    max_payload: int = MB
    max_mem: int = 256 * MB
    max_file: int = 1024 * MB
    cluster: Cluster | None = None
    gateway: Gateway | None = None
    leafs: Leafs | None = None
    remote: Remote | None = None
    tls: Tls | None = None  # for clients
    peer_tls: Tls | None = None  # for routes, gateways and leafnodes
    domain: str = ""  # JetStream's, in a lab with leafnodes
    trust: Trust | None = None  # operator mode: the accounts are JWTs, and not in the file
    callout: str = ""  # the public key of an auth callout service
    endpoints: Endpoints = field(default_factory=Endpoints)

    def account(self, name: str) -> Account:
        """The account of that name. Raises LabError when there is none."""
        for account in self.accounts:
            if account.name == name:
                return account
        names = ", ".join(one.name for one in self.accounts)
        raise LabError(f"There is no account {name!r}.", f"The accounts are {names}.")

    def with_account(self, account: Account) -> Config:
        """The same with the account of that name replaced, or added. Raises LabError in operator mode."""
        if self.trust:
            raise LabError(
                "In operator mode accounts are JWTs, and not in a server's configuration.",
                "Change one with %nats auth account, and push it.",
            )
        kept = [account if one.name == account.name else one for one in self.accounts]
        if account not in kept:
            kept.append(account)
        return dataclasses.replace(self, accounts=tuple(kept))

    def text(self) -> str:
        """The file for nats-server, passwords included. Raises LabError for text it cannot say."""
        lines = [
            f"server_name: {quote(self.name)}",
            f'listen: "127.0.0.1:{self.port}"',
        ]
        if self.http is not None:
            lines.append(f'http: "127.0.0.1:{self.http}"')
        lines += [
            f"max_payload: {self.max_payload}",
            f"log_file: {quote(str(self.log))}",
            "logtime_utc: true",  # a clock that never jumps
            "log_size_limit: 64MB",
            "lame_duck_duration: 30s",  # the least that nats-server accepts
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
            *tls_text(self.tls),
            *config_links.cluster_text(self.cluster, self.peer_tls),
            *config_links.gateway_text(self.gateway, self.cluster, self.peer_tls),
            *config_links.leafnodes_text(self.leafs, self.remote, LEARNER, self.peer_tls),
            *self.endpoints.lines(self.tls),
            *callout_text(self.callout),
            *self._accounts(),
        ]
        return "\n".join(lines) + "\n"

    def _accounts(self) -> list[str]:
        if self.trust:
            # Often, so that a server that was away soon has what was pushed meanwhile.
            return self.trust.lines(self.log.parent / "accounts", "2s")
        return [
            f"system_account: {quote(SYS)}",
            "accounts {",
            *(f"  {line}" for account in self.accounts for line in _account(account)),
            "}",
        ]


def lab_accounts(logins: Logins, mappings: Mappings | None = None) -> tuple[Account, ...]:
    """The accounts of every lab: SYS, A (the learner's) and LAB, which watches A from outside.

    A watcher inside A would change what a learner sees (a subscription to `>` answers every
    request, so that nobody ever gets "no responders"); an import of these three subjects does not
    (measured). Learners may not subscribe to the traces, or their own `>` would be full of them.
    """
    return (
        # RAFT's messages may be heard by who looks, never sent.
        Account(SYS, users=(User("sys", logins.sys, publish_deny=("$NRG.>",)),)),
        Account(
            LEARNER,
            users=(User("app", logins.app, subscribe_deny=(TRACES,)),),
            exports=tuple(Export("stream", subject, (LAB,)) for subject in WATCHED),
            mappings=dict(mappings or {}),
            jetstream=True,
        ),
        Account(
            LAB,
            users=(User("watcher", logins.watcher),),
            imports=(
                Import("stream", LEARNER, "$JS.EVENT.>", prefix=LEARNER),
                Import("stream", LEARNER, "$JS.ACK.>", prefix=LEARNER),
                Import("stream", LEARNER, TRACES),
            ),
        ),
    )


def mask(text: str, known: dict[str, str] | None = None) -> tuple[str, dict[str, str]]:
    """`text` (a configuration) with its passwords hidden, and what stands for what in it.

    `known`: password -> what stands for it, filled here, so that it is the same in every text.
    """
    hidden = {} if known is None else known

    def hide(found: re.Match[str]) -> str:
        value = found["value"]
        return found["key"] + hidden.setdefault(value, f'"(password {len(hidden) + 1})"')

    def hide_in_url(found: re.Match[str]) -> str:
        value = found["value"]
        return found["key"] + hidden.setdefault(value, f"(password-{len(hidden) + 1})")

    masked = _IN_URL.sub(hide_in_url, _PASSWORD.sub(hide, text))
    return masked, {stands: value for value, stands in hidden.items()}


def unmask(text: str, hidden: Mapping[str, str]) -> str:
    """Put back what `mask` hid."""
    for stands, value in hidden.items():
        text = text.replace(stands, value)
    return text


_IN_URL = re.compile(r"(?P<key>://[^/@\s\"']*:)(?P<value>[^/@\s\"']+)(?=@)")
_PASSWORD = re.compile(
    r"""(?ix) (?P<key> (?<![\w.]) (?: password | pass | token | seed | (?:prev_)? (?:encryption_)? key )
        "? (?: \s*[:=]\s* | \s+ ) )
        (?P<value> "(?:[^"\\]|\\.)*" | '[^']*' | [^\s,}\]]+ )"""
)


def _account(account: Account) -> list[str]:
    lines = [f"{key(account.name)}: {{"]
    most = account.limits
    if account.jetstream:
        quota = _limits(
            max_file=most.js_disk,
            max_mem=most.js_memory,
            max_streams=most.js_streams,
            max_consumers=most.js_consumers,
        )
        lines.append(f"  jetstream: {quota or 'enabled'}")
    if limits := _limits(
        max_connections=most.connections, max_subscriptions=most.subscriptions, max_payload=most.payload
    ):
        lines.append(f"  limits: {limits}")
    if account.users:
        lines += ["  users: [", *(f"    {_user(user)}" for user in account.users), "  ]"]
    if account.exports:
        lines += ["  exports: [", *(f"    {_export(one)}" for one in account.exports), "  ]"]
    if account.imports:
        lines += ["  imports: [", *(f"    {_import(one)}" for one in account.imports), "  ]"]
    if account.mappings:
        lines += ["  mappings: {"]
        lines += [f"    {key(source)}: {_targets(targets)}" for source, targets in account.mappings.items()]
        lines += ["  }"]
    return [*lines, "}"]


def _limits(**limits: int) -> str:
    said = ", ".join(f"{name}: {most}" for name, most in limits.items() if most >= 0)
    return f"{{{said}}}" if said else ""


def _user(user: User) -> str:
    named = f"user: {quote(user.name)}, password: {quote(user.password)}"
    parts = [f"nkey: {quote(user.nkey)}" if user.nkey else named]
    rules = []
    for way in ("publish", "subscribe"):
        allow, deny = getattr(user, f"{way}_allow"), getattr(user, f"{way}_deny")
        rule = [
            f"{word}: {listed(subjects)}" for word, subjects in (("allow", allow), ("deny", deny)) if subjects
        ]
        if rule:
            rules.append(f"{way}: {{{', '.join(rule)}}}")
    if user.allow_responses:
        rules.append("allow_responses: true")
    if rules:
        parts.append(f"permissions: {{{', '.join(rules)}}}")
    return "{" + ", ".join(parts) + "}"


def _export(export: Export) -> str:
    parts = [f"{export.kind}: {quote(export.subject)}"]
    if export.to:
        parts.append(f"accounts: {listed(export.to)}")
    if export.many_responses:
        parts.append("response_type: stream")
    if export.traced and export.kind == "service":
        parts.append("allow_trace: true")
    return "{" + ", ".join(parts) + "}"


def _import(one: Import) -> str:
    parts = [f"{one.kind}: {{account: {quote(one.account)}, subject: {quote(one.subject)}}}"]
    parts += [f"{name}: {quote(value)}" for name, value in (("prefix", one.prefix), ("to", one.to)) if value]
    if one.traced and one.kind == "stream":
        parts.append("allow_trace: true")
    return "{" + ", ".join(parts) + "}"


def _targets(targets: Sequence[Target]) -> str:
    if len(targets) == 1 and targets[0].weight == 100 and not targets[0].cluster:
        return quote(targets[0].subject)
    rows = []
    for target in targets:
        where = f", cluster: {quote(target.cluster)}" if target.cluster else ""
        rows.append(f"{{destination: {quote(target.subject)}, weight: {target.weight}%{where}}}")
    return "[" + ", ".join(rows) + "]"
