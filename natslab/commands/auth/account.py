"""`nats auth account`: create, edit, show, push and query accounts and their limits."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import click

from natslab._util import notices
from natslab._util.text import available_hint, pluralize, quoted
from natslab._util.times import from_unix_time
from natslab.auth import store
from natslab.auth.store import Account
from natslab.auth.validation import JETSTREAM_LIMITS
from natslab.commands.auth import AUTH, common
from natslab.commands.auth.common import (
    ACCOUNT_ARGUMENT,
    OPERATOR,
    TAGS,
    ClaimsInfo,
    KeyedRows,
    find_account,
    find_operator,
    format_limit,
)
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, FILE, JSON, SIZE, Number, combine_flags, flag, switch
from natslab.commands.common.results import Rows
from natslab.commands.core.messaging import request_replies
from natslab.commands.jetstream.info import Names, Pairs
from natslab.commands.server.polling import ServerReply
from natslab.errors import CommandError, NatslabError, NoResponders

ACCOUNT = AUTH.group(
    "account", "a", "acct", "act", help="Manage accounts. Each account has its own isolated subject space."
)

_GIB = 1 << 30
_COUNT_LIMIT = Number(-1)
#: The field in the claims' limits that each flag sets.
_LIMIT_FIELDS = {
    "connections": "conn", "exports": "exports", "imports": "imports", "leafnodes": "leaf",
    "payload": "payload", "subscriptions": "subs", "js_consumers": "consumer", "js_disk": "disk_storage",
    "js_disk_stream": "disk_max_stream_bytes", "js_max_pending": "max_ack_pending",
    "js_memory": "mem_storage",
    "js_memory_stream": "mem_max_stream_bytes", "js_stream_size_required": "max_bytes_required",
    "js_streams": "streams",
}  # fmt: skip


_LIMIT_FLAGS = combine_flags(
    switch("--bearer", help="allow bearer tokens, which let users connect with only a JWT"),
    flag("--connections", type=_COUNT_LIMIT, default=-1, help="maximum number of connections"),
    flag("--expiry", type=DURATION, help="how long the account is valid (0 for no expiry)"),
    flag("--exports", type=_COUNT_LIMIT, default=-1, help="maximum number of exports"),
    flag("--imports", type=_COUNT_LIMIT, default=-1, help="maximum number of imports"),
    switch("--jetstream", help="enable JetStream"),
    flag("--js-consumers", type=_COUNT_LIMIT, default=-1, help="maximum number of consumers per stream"),
    flag("--js-disk", type=SIZE, help="maximum disk storage"),
    flag("--js-disk-stream", type=SIZE, default=-1, help="maximum disk storage per stream"),
    flag(
        "--js-max-pending", type=_COUNT_LIMIT, help="maximum number of messages awaiting an ack, per consumer"
    ),
    flag("--js-memory", type=SIZE, help="maximum memory storage"),
    flag("--js-memory-stream", type=SIZE, default=-1, help="maximum memory storage per stream"),
    switch("--js-stream-size-required", help="require every stream to set a maximum size"),
    flag("--js-streams", type=_COUNT_LIMIT, default=-1, help="maximum number of streams"),
    flag(
        "--js-tier", type=Number(1, 5), help="apply the JetStream limits to streams with this many replicas"
    ),
    flag(
        "--js-cluster-traffic",
        type=click.Choice(["owner", "system"]),
        help="which account carries the replication traffic",
    ),
    flag("--leafnodes", type=_COUNT_LIMIT, default=-1, help="maximum number of leafnode connections"),
    flag("--payload", type=SIZE, default=-1, help="maximum message size"),
    flag("--subscriptions", type=_COUNT_LIMIT, default=-1, help="maximum number of subscriptions"),
    TAGS,
)


@ACCOUNT.verb("add", "create", "new", example="%nats auth account add TEAM --jetstream", records="")
@ACCOUNT_ARGUMENT
@OPERATOR
@flag("--key", help="sign the account with this operator signing key")
@_LIMIT_FLAGS
@switch("--defaults", help="ignored: natslab never prompts for input")
def add(
    context: Context, account: str | None, operator: str | None, key: str | None, defaults: bool, **flags: Any
) -> ClaimsInfo:
    """Create an account. To make it available on the servers, run `auth account push` afterwards."""
    if account is None:
        raise CommandError("An account name is required.", "For example: %nats auth account add TEAM")
    draft = find_operator(operator).draft_account(account, key or "")
    _apply_flags(draft, flags, frozenset(flags))
    _warn_of_unused_flags(draft, context.explicit)
    draft.save()
    return _make_result(draft)


@ACCOUNT.verb("edit", "update", example="%nats auth account edit TEAM --connections 5", records="")
@ACCOUNT_ARGUMENT
@OPERATOR
@_LIMIT_FLAGS
def edit(context: Context, account: str | None, operator: str | None, **flags: Any) -> ClaimsInfo:
    """Change an account's limits. To apply the changes on the servers, run `auth account push` afterwards."""
    target = find_account(operator, account)
    had_jetstream = _has_jetstream(target)
    _apply_flags(target, flags, context.explicit)
    if not had_jetstream:
        _warn_of_unused_flags(target, context.explicit)
    target.save()
    return _make_result(target)


def _apply_flags(account: Account, flags: dict[str, Any], given: frozenset[str]) -> None:
    """Write the limit flags named in `given`, and the expiry, traffic and tags, into the account's claims.

    The account is not saved. Enabling JetStream without storage limits grants 1 GiB each of disk and memory;
    disabling it removes its limits, and while it is off the --js-* limits are ignored. An expiry of 0 removes
    the expiry. Raises CommandError if the JetStream tier is unknown or ambiguous.
    """
    changes = {
        field: flags[name]
        for name, field in _LIMIT_FIELDS.items()
        if name in given and flags[name] is not None
    }
    jetstream = {field: changes.pop(field) for field in JETSTREAM_LIMITS if field in changes}
    if "bearer" in given:
        changes["disallow_bearer"] = not flags["bearer"]
    if changes:
        account.section("limits", {}).update(changes)
    tier = f"R{flags['js_tier']}" if flags["js_tier"] else ""
    if tier and _has_jetstream(account) and not (flags["jetstream"] or _has_storage(jetstream)):
        _require_tier(account, tier)
    if "jetstream" in given and not flags["jetstream"]:
        _disable_jetstream(account.nats.get("limits") or {}, tier)
    elif "jetstream" in given and (tier or not _has_jetstream(account)):
        limits = _jetstream_limits(account, tier)
        if not _has_storage(limits):
            limits |= {"disk_storage": _GIB, "mem_storage": _GIB}
        limits |= jetstream
    elif jetstream and _has_jetstream(account):
        _jetstream_limits(account, tier).update(jetstream)
    if flags["expiry"]:
        account.claims["exp"] = int(time.time() + flags["expiry"])
    elif flags["expiry"] == 0:
        account.claims.pop("exp", None)
    if flags["js_cluster_traffic"]:
        account.nats["cluster_traffic"] = flags["js_cluster_traffic"]
    account.update_tags(flags["tags"])


def _warn_of_unused_flags(account: Account, given: frozenset[str]) -> None:
    """Emit a warning if a `--js-*` limit flag was given for an account without JetStream."""
    unused = sorted(name for name in given & _LIMIT_FIELDS.keys() if name.startswith("js_"))
    if unused and not _has_jetstream(account):
        option = f"--{unused[0].replace('_', '-')}"
        notices.warn(
            f"JetStream is not enabled for {account.name}, so {option} has no effect. Enable it with "
            "--jetstream."
        )


def _get_tiers(account: Account) -> dict[str, dict[str, Any]]:
    """Return the account's tiered JetStream limits by tier name, such as R3; empty if it has none."""
    return (account.nats.get("limits") or {}).get("tiered_limits") or {}


def _require_tier(account: Account, tier: str) -> None:
    """Raise CommandError if the account has no JetStream tier of that name."""
    if tier not in (tiers := _get_tiers(account)):
        hint = (
            available_hint(tiers) if tiers else "This account does not use tiered limits, so omit --js-tier."
        )
        raise CommandError(f"The account {account.name} has no JetStream tier {tier}.", hint)


def _jetstream_limits(account: Account, tier: str) -> dict[str, Any]:
    """Return the mutable dict in the account's claims that holds the JetStream limits of `tier`.

    A missing tier or "limits" section is added to the claims. With an empty `tier`, return the only tier or
    the whole untiered "limits" section; raises CommandError if there are several tiers.
    """
    limits: dict[str, Any] = account.section("limits", {})
    tiers = _get_tiers(account)
    if not tier and len(tiers) > 1:
        raise CommandError(
            f"The account {account.name} has tiered JetStream limits, so a tier is required.",
            f"Specify the tier by its replica count, for example --js-tier 3. {available_hint(tiers)}",
        )
    if not tier:
        return next(iter(tiers.values()), limits)
    limits["tiered_limits"] = tiers
    return tiers.setdefault(tier, {})


def _disable_jetstream(limits: dict[str, Any], tier: str) -> None:
    """Remove one JetStream tier from `limits` in place, or all JetStream limits if `tier` is empty."""
    if tier:
        (limits.get("tiered_limits") or {}).pop(tier, None)
        return
    for field in (*JETSTREAM_LIMITS, "tiered_limits"):
        limits.pop(field, None)


def _has_storage(limits: dict[str, Any]) -> bool:
    """Return whether the limits allow any JetStream memory or disk storage."""
    return bool(limits.get("mem_storage") or limits.get("disk_storage"))


def _has_jetstream(account: Account) -> bool:
    """Return whether the account may use JetStream storage. If it has tiers, only they count."""
    return any(map(_has_storage, _get_tiers(account).values() or [account.nats.get("limits") or {}]))


@ACCOUNT.verb("info", "i", "show", "view", example="%nats auth account info TEAM", records="")
@ACCOUNT_ARGUMENT
@OPERATOR
@JSON
def info(context: Context, account: str | None, operator: str | None) -> ClaimsInfo:
    """Show an account's details."""
    return _make_result(find_account(operator, account))


def _make_result(account: Account) -> ClaimsInfo:
    """Return the command result that shows an account's configuration and limits."""
    return ClaimsInfo(account, f"Account {account.name}", _build_sections(account), [], account.claims)


def _build_sections(account: Account) -> dict[str, Pairs]:
    """Return an account's settings, limits and default permissions as (label, value) pairs by heading."""
    nats, limits = account.nats, account.nats.get("limits") or {}
    shared = [entry["type"] for part in ("imports", "exports") for entry in nats.get(part) or []]
    sections: dict[str, Pairs] = {
        "Configuration": [
            ("Name", account.name),
            ("Operator", account.operator.name),
            (
                "System Account",
                "yes" if account.subject == account.operator.nats.get("system_account") else "no",
            ),
            *common.tag_pairs(account),
            ("JetStream", "yes" if _has_jetstream(account) else "no"),
            (
                "Expires",
                f"{from_unix_time(account.claims['exp']):%Y-%m-%d}" if account.claims.get("exp") else "never",
            ),
            ("Users", str(len(account.users()))),
            ("Revocations", str(len(nats.get("revocations") or {}))),
            ("Imports and Exports", str(len(shared))),
        ],
        "Limits": [
            ("Bearer Tokens Allowed", "no" if limits.get("disallow_bearer") else "yes"),
            ("Subscriptions", format_limit(limits.get("subs", 0))),
            ("Connections", format_limit(limits.get("conn", 0))),
            ("Maximum Payload", format_limit(limits.get("payload", 0), as_size=True)),
            ("Leafnodes", format_limit(limits.get("leaf", 0))),
            ("Imports", format_limit(limits.get("imports", 0))),
            ("Exports", format_limit(limits.get("exports", 0))),
        ],
    }
    if _has_jetstream(account):
        sections["JetStream"] = [("Cluster Traffic", str(nats.get("cluster_traffic") or "system"))]
        for tier, js_limits in sorted((_get_tiers(account) or {"": limits}).items()):
            sections.setdefault(f"JetStream Tier {tier}" if tier else "JetStream", []).extend(
                [
                    # For these two the server reads 0 as unlimited.
                    ("Streams", format_limit(js_limits.get("streams") or -1)),
                    ("Consumers of a Stream", format_limit(js_limits.get("consumer") or -1)),
                    ("File Storage", format_limit(js_limits.get("disk_storage"), as_size=True)),
                    ("Memory Storage", format_limit(js_limits.get("mem_storage"), as_size=True)),
                ]
            )
    if defaults := common.permission_pairs(nats.get("default_permissions") or {}):
        sections["Default Permissions"] = defaults
    return sections


@ACCOUNT.verb("ls", example="%nats auth account ls", records="")
@click.argument("operator", required=False)
@switch("--names", help="show only the names")
def list_accounts(context: Context, operator: str | None, names: bool) -> KeyedRows | Names:
    """List an operator's accounts."""
    owner = find_operator(operator)
    members = owner.accounts()
    if names:
        return Names([account.name for account in members], "There is no account.")
    rows = [
        [
            account.name,
            str(len(account.users())),
            "yes" if _has_jetstream(account) else "",
            "yes" if account.subject == owner.nats.get("system_account") else "",
        ]
        for account in members
    ]
    columns = ["Name", "Users", "JetStream", "System"]
    return KeyedRows(
        "Accounts",
        columns,
        rows,
        [account.subject for account in members],
        [account.claims for account in members],
        "There is no account.",
    )


@ACCOUNT.verb("push", example="%nats auth account push TEAM", records="run")
@ACCOUNT_ARGUMENT
@OPERATOR
@switch("--show", help="also show the JWT")
async def push(context: Context, account: str | None, operator: str | None, show: bool) -> Rows:
    """Push an account's current JWT to the servers."""
    target = find_account(operator, account)
    subject = f"$SYS.REQ.ACCOUNT.{target.subject}.CLAIMS.UPDATE"
    replies = []
    try:
        async with context.system() as system:
            async for message, took in request_replies(
                context, system, subject, target.token.encode(), {}, 1_000, 0.3, False
            ):
                replies.append(ServerReply(message.json(), took))
    except NatslabError as e:
        raise _no_resolver_error(e) from None
    except ValueError:
        replies = []
    # No server replied, or only servers that are not in operator mode or use an external resolver.
    if all(reply.facts.get("message") == "jwt update skipped" for reply in replies):
        raise _no_resolver_error(None)
    rows = [[reply.name, reply.error or "updated"] for reply in sorted(replies, key=lambda reply: reply.name)]
    title = f"The account {target.name} was pushed to {pluralize(len(rows), 'server')}"
    result = Rows(title, ["Server", "State"], rows, [reply.json() for reply in replies])
    if any(reply.error for reply in replies):
        result.exits(1)
    if show:
        result.notes.append(target.token)
    return result


def _no_resolver_error(error: NatslabError | None) -> CommandError | NatslabError:
    """Return an error saying that no server has a full resolver, if `error` is None or means no responders.

    Any other `error` is returned unchanged.
    """
    if error is not None and not isinstance(error, NoResponders):
        return error
    return CommandError(
        "None of the servers accepts account JWTs. A server must run in operator mode with a full "
        "resolver to accept them.",
        "To start a lab in operator mode, run %natslab up --auth jwt. To configure your own server, run: "
        "%nats server generate ./srv",
    )


@ACCOUNT.verb("query", "pull", example="%nats auth account query TEAM", records="")
@click.argument("account")
@click.argument("output", required=False, type=FILE)
@OPERATOR
async def query(context: Context, account: str, output: Path | None, operator: str | None) -> ClaimsInfo:
    """Fetch an account's JWT from a server and show it."""
    local = find_operator(operator).account(account)
    token = ""
    try:
        async with context.system() as system:
            subject = f"$SYS.REQ.ACCOUNT.{local.subject}.CLAIMS.LOOKUP"
            async for message, _ in request_replies(context, system, subject, b"", {}, 1, 0.3, False):
                token = message.data.decode(errors="replace")
    except NatslabError as e:
        raise _no_resolver_error(e) from None
    if not token:
        raise CommandError(
            f"The servers have no JWT for the account {local.name}.",
            f"To push the account to the servers, run: %nats auth account push {quoted(local.name)}",
        )
    remote = Account(local.path, store.parse(token, "account", "The server's reply"), operator=local.operator)
    if output is not None:
        store.write(output, token)
    result = _make_result(remote)
    if remote.claims.get("jti") != local.claims.get("jti"):
        result.notes.append("the local JWT differs from the version on the server.")
    return result
