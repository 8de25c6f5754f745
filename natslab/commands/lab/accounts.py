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
    help="Manage the lab's accounts, which are isolated from each other except for exports and imports.",
    why="Every server reloads its configuration. With --auth jwt, the account's JWT is signed and pushed "
    "instead.",
)

_COUNT_LIMIT = Number(-1, 2**31 - 1)
_SIZE_LIMITS = ("payload", "js_disk", "js_memory")


@NATSLAB_ACCOUNT.verb("add", example="%natslab account add SHOP --js-streams 2")
@click.argument("name")
@flag("--connections", type=_COUNT_LIMIT, default=-1, help="maximum number of connections")
@flag("--subscriptions", type=_COUNT_LIMIT, default=-1, help="maximum number of subscriptions per connection")
@flag("--payload", type=MESSAGE_SIZE, default=-1, help="maximum message size")
@switch("--jetstream", default=True, help="enable JetStream (the default)")
@flag("--js-disk", type=SIZE, default=-1, help="maximum disk storage")
@flag("--js-memory", type=SIZE, default=-1, help="maximum memory storage")
@flag("--js-streams", type=_COUNT_LIMIT, default=-1, help="maximum number of streams")
@flag("--js-consumers", type=_COUNT_LIMIT, default=-1, help="maximum number of consumers per stream")
def add(context: Context, name: str, **options: Any) -> Text:
    """Add an account, or replace the limits of an existing one."""
    context.lab.add_account(name, **options)
    account = context.lab.fleet.accounts.application_accounts[name]
    limits = _describe_limits(account)
    return Text(f"The lab has the account {name}{f': {limits}' if limits else ''}.", **_account_json(account))


@NATSLAB_ACCOUNT.verb("ls", "list", example="%natslab account ls", records="")
def ls(context: Context) -> Rows:
    """List the accounts with their users, exports, imports and limits."""
    accounts = context.lab.fleet.accounts.application_accounts.values()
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
    """Remove an account and its users. The account must not have any streams."""
    context.lab.run_coroutine(context.lab.fleet.accounts.remove(name))
    return Text(f"The account {name} and its users are removed.", name=name)


@NATSLAB_ACCOUNT.verb("export", example="%natslab account export SHOP 'orders.>' --to BILLING")
@click.argument("account")
@click.argument("subject")
@switch(
    "--service",
    help="export a service (request-reply) instead of a stream (publish-subscribe)",
)
@switch("--many-responses", help="allow the service to send several replies to one request")
@multi_flag("--to", help="make the export private, so that only this account may import it")
@switch("--rm", help="remove the export")
def export(
    context: Context,
    account: str,
    subject: str,
    service: bool,
    many_responses: bool,
    to: tuple[str, ...],
    rm: bool,
) -> Text:
    """Export a subject to other accounts. No messages are shared until another account imports it."""
    lab = context.lab
    if rm:
        lab.run_coroutine(lab.fleet.accounts.remove_export(account, subject))
        return Text(f"{account} no longer exports {subject}.")
    if many_responses and not service:
        raise CommandError(
            "--many-responses applies only to service exports.", "Add --service, or omit --many-responses."
        )
    kind: Any = "service" if service else "stream"
    exported = Export(kind, subject, tuple(dict.fromkeys(to)), traced=True, many_responses=many_responses)
    lab.run_coroutine(lab.fleet.accounts.add_export(account, exported))
    return Text(f"{account} exports the {_describe_export(exported)}.", **asdict(exported))


@NATSLAB_ACCOUNT.verb(
    "import", example="%natslab account import BILLING 'orders.>' --from SHOP --prefix shop"
)
@click.argument("account")
@click.argument("subject")
@flag("--from", "source", help="exporting account")
@flag("--prefix", default="", help="prefix to add to the imported subjects")
@flag("--local", default="", help="subject to use in the importing account")
@switch("--rm", help="remove the import")
def import_(
    context: Context, account: str, subject: str, source: str | None, prefix: str, local: str, rm: bool
) -> Text:
    """Import all or part of a stream or service that another account exports."""
    lab = context.lab
    if source is None:
        raise CommandError(
            "You must specify which account to import from.", "Add --from, for example: --from SHOP"
        )
    if rm:
        lab.run_coroutine(lab.fleet.accounts.remove_import(account, subject, source))
        return Text(f"{account} no longer imports {subject} from {source}.")
    imported = lab.run_coroutine(lab.fleet.accounts.add_import(account, subject, source, prefix, local))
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
