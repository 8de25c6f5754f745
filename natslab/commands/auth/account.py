"""`nats auth account`: whose users hear only each other, and what they may use."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import click

from natslab._util import notices
from natslab._util.files import decoded
from natslab._util.text import available, count_of, quoted
from natslab.auth import store
from natslab.auth.store import Account
from natslab.auth.validation import JETSTREAM_LIMITS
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
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, FILE, JSON, SIZE, Number, flag, switch, together
from natslab.commands.common.info import Names, Pairs
from natslab.commands.common.results import Rows
from natslab.commands.core.messaging import answers
from natslab.commands.server.ask import Answer
from natslab.errors import CommandError, NatslabError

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
    flag("--expiry", type=DURATION, help="valid for so long; 0: for ever"),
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
    flag("--js-tier", type=Number(1, 5), help="the JetStream flags are for streams with this many replicas"),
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
    made = operator_of(operator).draft_account(account, key or "")
    _set(made, said, frozenset(said))
    _warn_of_unused(made, context.given)
    made.save()
    return _shown(made)


@ACCOUNT.verb("edit", "update", example="%nats auth account edit TEAM --connections 5", records="")
@OF_ACCOUNT
@OPERATOR
@_LIMITS
def edit(context: Context, account: str | None, operator: str | None, **said: Any) -> Shown:
    """Change the limits that the line names; the others stay. A server knows it once it is pushed."""
    changed = account_of(operator, account)
    had_jetstream = _has_jetstream(changed)
    _set(changed, said, context.given)
    if not had_jetstream:
        _warn_of_unused(changed, context.given)
    changed.save()
    return _shown(changed)


def _set(account: Account, said: dict[str, Any], given: frozenset[str]) -> None:
    changes = {
        field: said[name] for name, field in _FIELDS.items() if name in given and said[name] is not None
    }
    jetstream = {field: changes.pop(field) for field in JETSTREAM_LIMITS if field in changes}
    if "bearer" in given:
        changes["disallow_bearer"] = not said["bearer"]
    if changes:
        account.section("limits", {}).update(changes)
    tier = f"R{said['js_tier']}" if said["js_tier"] else ""
    if tier and _has_jetstream(account) and not (said["jetstream"] or _has_storage(jetstream)):
        _require_tier(account, tier)
    if "jetstream" in given and not said["jetstream"]:
        _disable_jetstream(account.nats.get("limits") or {}, tier)
    elif "jetstream" in given and (tier or not _has_jetstream(account)):
        limits = _jetstream_limits(account, tier)
        if not _has_storage(limits):
            limits |= {"disk_storage": _GIB, "mem_storage": _GIB}
        limits |= jetstream
    elif jetstream and _has_jetstream(account):
        _jetstream_limits(account, tier).update(jetstream)
    if said["expiry"]:
        account.claims["exp"] = int(time.time() + said["expiry"])
    elif said["expiry"] == 0:
        account.claims.pop("exp", None)
    if said["js_cluster_traffic"]:
        account.nats["cluster_traffic"] = said["js_cluster_traffic"]
    account.tagged(said["tags"])


def _warn_of_unused(account: Account, given: frozenset[str]) -> None:
    unused = sorted(name for name in given & _FIELDS.keys() if name.startswith("js_"))
    if unused and not _has_jetstream(account):
        option = f"--{unused[0].replace('_', '-')}"
        notices.warn(f"{account.name} has no JetStream, so {option} has no effect; --jetstream enables it.")


def _tiers(account: Account) -> dict[str, dict[str, Any]]:
    return (account.nats.get("limits") or {}).get("tiered_limits") or {}


def _require_tier(account: Account, tier: str) -> None:
    if tier not in (tiers := _tiers(account)):
        hint = available(tiers) if tiers else "Its limits have no tiers: leave out --js-tier."
        raise CommandError(f"The account {account.name} has no JetStream tier {tier}.", hint)


def _jetstream_limits(account: Account, tier: str) -> dict[str, Any]:
    """Return the object with the limits of `tier`, of the only tier, or of an account without tiers."""
    limits: dict[str, Any] = account.section("limits", {})
    tiers = _tiers(account)
    if not tier and len(tiers) > 1:
        raise CommandError(
            f"The JetStream limits of {account.name} are tiered.",
            f"Name the tier by its replicas, as in --js-tier 3. {available(tiers)}",
        )
    if not tier:
        return next(iter(tiers.values()), limits)
    limits["tiered_limits"] = tiers
    return tiers.setdefault(tier, {})


def _disable_jetstream(limits: dict[str, Any], tier: str) -> None:
    if tier:
        (limits.get("tiered_limits") or {}).pop(tier, None)
        return
    for field in (*JETSTREAM_LIMITS, "tiered_limits"):
        limits.pop(field, None)


def _has_storage(limits: dict[str, Any]) -> bool:
    return bool(limits.get("mem_storage") or limits.get("disk_storage"))


def _has_jetstream(account: Account) -> bool:
    """Where there are tiers, only they count."""
    return any(map(_has_storage, _tiers(account).values() or [account.nats.get("limits") or {}]))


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
    said, limits = account.nats, account.nats.get("limits") or {}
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
                if account.claims.get("exp")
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
        sections["JetStream"] = [("Cluster Traffic", str(said.get("cluster_traffic") or "system"))]
        for tier, own in sorted((_tiers(account) or {"": limits}).items()):
            sections.setdefault(f"JetStream Tier {tier}" if tier else "JetStream", []).extend(
                [
                    # For these two the server reads 0 as unlimited.
                    ("Streams", limit(own.get("streams") or -1)),
                    ("Consumers of a Stream", limit(own.get("consumer") or -1)),
                    ("File Storage", limit(own.get("disk_storage"), as_size=True)),
                    ("Memory Storage", limit(own.get("mem_storage"), as_size=True)),
                ]
            )
    if defaults := common.rules(said.get("default_permissions") or {}):
        sections["Default Permissions"] = defaults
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
    # No reply, or that of a server which is not in operator mode or looks accounts up elsewhere.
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
    known = Account(asked.path, store.parse(token, "account", "The server's reply"), operator=asked.operator)
    if output is not None:
        store.write(output, token)
    result = _shown(known)
    if known.claims.get("jti") != asked.claims.get("jti"):
        result.notes.append("what is signed here is another version of it.")
    return result
