"""`nats auth account`: whose users hear only each other, and what they may use."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import click

from natslab.commands.auth import AUTH, common
from natslab.commands.auth.common import (
    OF_ACCOUNT,
    OPERATOR,
    TAGS,
    Listed,
    Shown,
    account_of,
    limit,
    operator_of,
)
from natslab.commands.cli.context import Context
from natslab.commands.cli.flags import DURATION, FILE, JSON, SIZE, Number, flag, switch, together
from natslab.commands.cli.info import Names, Pairs
from natslab.commands.cli.results import Rows, one_line
from natslab.commands.core.messaging import answers
from natslab.commands.server.ask import Answer
from natslab.errors import CommandError, NatslabError
from natslab.files import decoded
from natslab.servers.authority import claims, store
from natslab.servers.authority.store import Account
from natslab.text import count_of, quoted

ACCOUNT = AUTH.group("account", "a", "acct", "act", help="Accounts: their users hear only each other.")

_GIB = 1 << 30
_MANY = Number(-1)
#: The field of the claims for each flag.
_FIELDS = {
    "connections": "conn", "exports": "exports", "imports": "imports", "leafnodes": "leaf",
    "payload": "payload", "subscriptions": "subs", "js_consumers": "consumer", "js_disk": "disk_storage",
    "js_disk_stream": "disk_max_stream_bytes", "js_max_pending": "max_ack_pending",
    "js_memory": "mem_storage",
    "js_memory_stream": "mem_max_stream_bytes", "js_stream_size_required": "max_bytes_required",
    "js_streams": "streams",
}  # fmt: skip


_LIMITS = together(
    switch("--bearer", help="users may log in with their JWT alone"),
    flag("--connections", type=_MANY, default=-1, help="at most so many connections"),
    flag("--expiry", type=DURATION, help="valid for so long"),
    flag("--exports", type=_MANY, default=-1, help="at most so many exports"),
    flag("--imports", type=_MANY, default=-1, help="at most so many imports"),
    switch("--jetstream", help="with JetStream"),
    flag("--js-consumers", type=_MANY, default=-1, help="at most so many consumers of a stream"),
    flag("--js-disk", type=SIZE, help="at most so much on disk"),
    flag("--js-disk-stream", type=SIZE, default=-1, help="at most so much on disk for one stream"),
    flag("--js-max-pending", type=_MANY, help="at most so many messages in flight"),
    flag("--js-memory", type=SIZE, help="at most so much in memory"),
    flag("--js-memory-stream", type=SIZE, default=-1, help="at most so much in memory for one stream"),
    switch("--js-stream-size-required", help="every stream must say how large it may grow"),
    flag("--js-streams", type=_MANY, default=-1, help="at most so many streams"),
    flag(
        "--js-cluster-traffic",
        type=click.Choice(["owner", "system"]),
        help="whose account carries replication",
    ),
    flag("--leafnodes", type=_MANY, default=-1, help="at most so many leafnodes"),
    flag("--payload", type=SIZE, default=-1, help="the largest message"),
    flag("--subscriptions", type=_MANY, default=-1, help="at most so many subscriptions"),
    TAGS,
)


@ACCOUNT.verb("add", "create", "new", example="%nats auth account add TEAM --jetstream", records="")
@OF_ACCOUNT
@OPERATOR
@flag("--key", help="sign it with this signing key of the operator")
@_LIMITS
@switch("--defaults", help="accepted; nothing is asked here")
def add(
    context: Context, account: str | None, operator: str | None, key: str | None, defaults: bool, **said: Any
) -> Shown:
    """Make an account. A server knows it once it is pushed."""
    if account is None:
        raise CommandError("What is it called?", "%nats auth account add TEAM")
    owner = operator_of(operator)
    if key is not None and key not in owner.nats.get("signing_keys", []):
        raise CommandError(
            f"The operator {owner.name} has no signing key {one_line(key, 60)}.",
            "See: %nats auth operator keys ls",
        )
    made = owner.add(account)
    if key is not None:
        made.claims["iss"] = key
    _set(made, said, frozenset(said))
    made.save()
    return _shown(made)


@ACCOUNT.verb("edit", "update", example="%nats auth account edit TEAM --connections 5", records="")
@OF_ACCOUNT
@OPERATOR
@_LIMITS
def edit(context: Context, account: str | None, operator: str | None, **said: Any) -> Shown:
    """Change the limits that the line names; the others stay. A server knows it once it is pushed."""
    changed = account_of(operator, account)
    _set(changed, said, context.given)
    changed.save()
    return _shown(changed)


def _set(account: Account, said: dict[str, Any], given: frozenset[str]) -> None:
    limits = account.nats["limits"]
    jetstream = said["jetstream"] if "jetstream" in given else _has_jetstream(account)
    if "bearer" in given:
        limits["disallow_bearer"] = not said["bearer"]
    for name, field in _FIELDS.items():
        if name in given and said[name] is not None and (jetstream or not name.startswith("js_")):
            limits[field] = said[name]
    if jetstream:
        for field in ("disk_storage", "mem_storage"):
            limits.setdefault(field, _GIB)
    elif "jetstream" in given:
        for name, field in _FIELDS.items():
            if name.startswith("js_"):
                limits.pop(field, None)
    if said["expiry"]:
        account.claims["exp"] = int(time.time() + said["expiry"])
    if said["js_cluster_traffic"]:
        account.nats["cluster_traffic"] = said["js_cluster_traffic"]
    account.tagged(said["tags"])


def _has_jetstream(account: Account) -> bool:
    limits = account.nats.get("limits", {})
    tiers = (limits.get("tiered_limits") or {}).values()
    return any(one.get("mem_storage") or one.get("disk_storage") for one in (limits, *tiers))


@ACCOUNT.verb("info", "i", "show", "view", example="%nats auth account info TEAM", records="")
@OF_ACCOUNT
@OPERATOR
@JSON
def info(context: Context, account: str | None, operator: str | None) -> Shown:
    """Show an account."""
    return _shown(account_of(operator, account))


def _shown(account: Account) -> Shown:
    return Shown(account, f"Account {account.name}", _sections(account), [], account.claims)


def _sections(account: Account) -> dict[str, Pairs]:
    said, limits = account.nats, account.nats.get("limits", {})
    shared = [one["type"] for part in ("imports", "exports") for one in said.get(part) or []]
    sections: dict[str, Pairs] = {
        "Configuration": [
            ("Name", account.name),
            ("Operator", account.operator.name),
            (
                "System Account",
                "yes" if account.subject == account.operator.nats.get("system_account") else "no",
            ),
            *common.tags(account),
            ("JetStream", "yes" if _has_jetstream(account) else "no"),
            (
                "Expires",
                time.strftime("%Y-%m-%d", time.gmtime(account.claims["exp"]))
                if "exp" in account.claims
                else "never",
            ),
            ("Users", str(len(account.users()))),
            ("Revocations", str(len(said.get("revocations") or {}))),
            ("Imports and Exports", str(len(shared))),
        ],
        "Limits": [
            ("Bearer Tokens Allowed", "no" if limits.get("disallow_bearer") else "yes"),
            ("Subscriptions", limit(limits.get("subs", 0))),
            ("Connections", limit(limits.get("conn", 0))),
            ("Maximum Payload", limit(limits.get("payload", 0), as_size=True)),
            ("Leafnodes", limit(limits.get("leaf", 0))),
            ("Imports", limit(limits.get("imports", 0))),
            ("Exports", limit(limits.get("exports", 0))),
        ],
    }
    if _has_jetstream(account):
        sections["JetStream"] = [
            ("Cluster Traffic", str(said.get("cluster_traffic") or "system")),
            ("Streams", limit(limits.get("streams", 0))),
            ("Consumers of a Stream", limit(limits.get("consumer", 0))),
            ("File Storage", limit(limits.get("disk_storage", 0), as_size=True)),
            ("Memory Storage", limit(limits.get("mem_storage", 0), as_size=True)),
        ]
    return sections


@ACCOUNT.verb("ls", example="%nats auth account ls", records="")
@click.argument("operator", required=False)
@switch("--names", help="only the names")
def accounts(context: Context, operator: str | None, names: bool) -> Listed | Names:
    """List the accounts of an operator."""
    owner = operator_of(operator)
    found = owner.accounts()
    if names:
        return Names([one.name for one in found], "There is no account.")
    rows = [
        [
            one.name,
            str(len(one.users())),
            "yes" if _has_jetstream(one) else "",
            "yes" if one.subject == owner.nats.get("system_account") else "",
        ]
        for one in found
    ]
    columns = ["Name", "Users", "JetStream", "System"]
    return Listed(
        "Accounts",
        columns,
        rows,
        [o.subject for o in found],
        [o.claims for o in found],
        "There is no account.",
    )


@ACCOUNT.verb("push", example="%nats auth account push TEAM", records="run")
@OF_ACCOUNT
@OPERATOR
@switch("--show", help="show the JWT too")
async def push(context: Context, account: str | None, operator: str | None, show: bool) -> Rows:
    """Tell the servers what is now signed about an account."""
    pushed = account_of(operator, account)
    subject = f"$SYS.REQ.ACCOUNT.{pushed.subject}.CLAIMS.UPDATE"
    found = []
    try:
        async with context.system() as system:
            async for message, took in answers(
                context, system, subject, pushed.token.encode(), {}, 1_000, 0.3, False
            ):
                found.append(Answer(message.json(), took))
    except NatslabError as e:
        raise _no_resolver(e) from None
    except ValueError:
        found = []
    if not found:
        raise _no_resolver(None)
    # What a server says that is not in operator mode, or looks accounts up elsewhere.
    if all(one.facts.get("message") == "jwt update skipped" for one in found):
        raise _no_resolver(None)
    rows = [[one.name, one.error or "updated"] for one in sorted(found, key=lambda one: one.name)]
    title = f"The account {pushed.name} was pushed to {count_of(len(rows), 'server')}"
    result = Rows(title, ["Server", "State"], rows, [one.json() for one in found])
    if any(one.error for one in found):
        result.exits(1)
    if show:
        result.notes.append(pushed.token)
    return result


def _no_resolver(error: NatslabError | None) -> CommandError | NatslabError:
    if error is not None and "respon" not in error.what and "subscribes" not in error.what:
        return error
    return CommandError(
        "No server takes account claims: none is in operator mode with a full resolver.",
        "Start such a lab: %natslab up --auth jwt. For a server of your own: %nats server generate ./srv",
    )


@ACCOUNT.verb("query", "pull", example="%nats auth account query TEAM", records="")
@click.argument("account")
@click.argument("output", required=False, type=FILE)
@OPERATOR
async def query(context: Context, account: str, output: Path | None, operator: str | None) -> Shown:
    """Ask a server what it knows of an account."""
    asked = operator_of(operator).account(account)
    token = ""
    try:
        async with context.system() as system:
            subject = f"$SYS.REQ.ACCOUNT.{asked.subject}.CLAIMS.LOOKUP"
            async for message, _ in answers(context, system, subject, b"", {}, 1, 0.3, False):
                token = decoded(message.data)
    except NatslabError as e:
        raise _no_resolver(e) from None
    if not token:
        raise CommandError(
            f"The servers do not know the account {asked.name}.",
            f"%nats auth account push {quoted(asked.name)}",
        )
    if output is not None:
        store.write(output, token)
    known = Account(asked.path, claims.read(token), operator=asked.operator)
    result = _shown(known)
    if known.claims.get("jti") != asked.claims.get("jti"):
        result.notes.append("what is signed here is another version of it.")
    return result
