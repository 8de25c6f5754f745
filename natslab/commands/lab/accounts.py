"""`%natslab account`: the lab's accounts, their limits, exports and imports."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

import click

from natslab._util.text import format_size, join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import MESSAGE_SIZE, SIZE, Number, flag, multi_flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.errors import CommandError
from natslab.servers.config.server import Account, Export, Import

NATSLAB_ACCOUNT = NATSLAB.group(
    "account",
    help="Accounts of the lab: their users hear only each other, exports and imports apart.",
    why="Every server reloads its configuration; with --auth jwt the account is signed and pushed.",
)

_COUNT_LIMIT = Number(-1, 2**31 - 1)
_SIZE_LIMITS = ("payload", "js_disk", "js_memory")


@NATSLAB_ACCOUNT.verb("add", example="%natslab account add SHOP --js-streams 2")
@click.argument("name")
@flag("--connections", type=_COUNT_LIMIT, default=-1, help="at most so many connections")
@flag("--subscriptions", type=_COUNT_LIMIT, default=-1, help="at most so many subscriptions of a connection")
@flag("--payload", type=MESSAGE_SIZE, default=-1, help="the largest message")
@switch("--jetstream", default=True, help="with JetStream (the default)")
@flag("--js-disk", type=SIZE, default=-1, help="at most so much on disk")
@flag("--js-memory", type=SIZE, default=-1, help="at most so much in memory")
@flag("--js-streams", type=_COUNT_LIMIT, default=-1, help="at most so many streams")
@flag("--js-consumers", type=_COUNT_LIMIT, default=-1, help="at most so many consumers of a stream")
def add(context: Context, name: str, **options: Any) -> Text:
    """Add an account, or replace the limits of one."""
    context.lab.add_account(name, **options)
    account = context.lab.fleet.accounts.tenants[name]
    limits = _describe_limits(account)
    return Text(f"The lab has the account {name}{f': {limits}' if limits else ''}.", **_account_json(account))


@NATSLAB_ACCOUNT.verb("ls", "list", example="%natslab account ls", records="")
def ls(context: Context) -> Rows:
    """List the accounts with their users, exports, imports and limits."""
    accounts = context.lab.fleet.accounts.tenants.values()
    rows = [
        [
            account.name,
            ", ".join(user.name for user in account.users),
            ", ".join(map(_describe_export, account.exports)),
            ", ".join(map(_describe_import, account.imports)),
            _describe_limits(account),
        ]
        for account in accounts
    ]
    return Rows(
        "", ["Account", "Users", "Exports", "Imports", "Limits"], rows, list(map(_account_json, accounts))
    )


@NATSLAB_ACCOUNT.verb("rm", "remove", example="%natslab account rm SHOP")
@click.argument("name")
def rm(context: Context, name: str) -> Text:
    """Remove an account that has no streams, and its users."""
    context.lab.do(context.lab.fleet.accounts.remove(name))
    return Text(f"The account {name} and its users are removed.", name=name)


@NATSLAB_ACCOUNT.verb("export", example="%natslab account export SHOP 'orders.>' --to BILLING")
@click.argument("account")
@click.argument("subject")
@switch("--service", help="others send requests to it; otherwise a stream: others hear what is published")
@switch("--many-responses", help="a service may answer one request several times")
@multi_flag("--to", help="a private export: only this account may import it")
@switch("--rm", help="take the export back")
def export(
    context: Context,
    account: str,
    subject: str,
    service: bool,
    many_responses: bool,
    to: tuple[str, ...],
    rm: bool,
) -> Text:
    """Offer a subject to other accounts. Nothing crosses before one imports it."""
    lab = context.lab
    if rm:
        lab.do(lab.fleet.accounts.remove_export(account, subject))
        return Text(f"{account} no longer exports {subject}.")
    if many_responses and not service:
        raise CommandError("Only a service responds.", "Add --service, or leave out --many-responses.")
    kind: Any = "service" if service else "stream"
    exported = Export(kind, subject, tuple(dict.fromkeys(to)), traced=True, many_responses=many_responses)
    lab.do(lab.fleet.accounts.add_export(account, exported))
    return Text(f"{account} exports the {_describe_export(exported)}.", **asdict(exported))


@NATSLAB_ACCOUNT.verb(
    "import", example="%natslab account import BILLING 'orders.>' --from SHOP --prefix shop"
)
@click.argument("account")
@click.argument("subject")
@flag("--from", "source", help="the account that exports it")
@flag("--prefix", default="", help="here its subjects begin with this")
@flag("--local", default="", help="here it has this subject")
@switch("--rm", help="take the import back")
def import_(
    context: Context, account: str, subject: str, source: str | None, prefix: str, local: str, rm: bool
) -> Text:
    """Take a stream or a service that another account exports, or a part of it."""
    lab = context.lab
    if source is None:
        raise CommandError("From which account?", "Name the one that exports it: --from SHOP")
    if rm:
        lab.do(lab.fleet.accounts.remove_import(account, subject, source))
        return Text(f"{account} no longer imports {subject} from {source}.")
    imported = lab.do(lab.fleet.accounts.add_import(account, subject, source, prefix, local))
    return Text(f"{account} imports the {_describe_import(imported)}.", **asdict(imported))


def _describe_export(entry: Export) -> str:
    """Return an export as text, such as "stream orders.> to BILLING"; a public one is "to all"."""
    return f"{entry.kind} {entry.subject} to {join_names(entry.to) or 'all'}"


def _describe_import(entry: Import) -> str:
    """Return an import as text, such as "stream orders.> from SHOP as shop.orders.>"."""
    return f"{entry.kind} {entry.subject} from {entry.account}" + (f" as {entry.to}" if entry.to else "")


def _describe_limits(account: Account) -> str:
    """Return the account's limits as comma-separated text, and "no JetStream" if it is off; "" for none."""
    parts = [
        f"{name.replace('_', '-')} {format_size(limit) if name in _SIZE_LIMITS else limit}"
        for name, limit in asdict(account.limits).items()
        if limit >= 0
    ]
    return ", ".join(parts if account.jetstream else [*parts, "no JetStream"])


def _account_json(account: Account) -> dict[str, Any]:
    """Return an account as a dict, with only the names of its users."""
    return asdict(account) | {"users": [user.name for user in account.users]}
