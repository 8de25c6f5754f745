"""`%natslab user`: manage the lab's users and their permissions."""

from __future__ import annotations

from typing import Any

import click

from natslab.commands.auth.common import PERMISSION_FLAGS
from natslab.commands.common.context import Context
from natslab.commands.common.flags import combine_flags, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.servers.config.server import TRACES, User

NATSLAB_USER = NATSLAB.group(
    "user",
    help="Manage the lab's users. The lab generates and stores their secrets, so --user NAME is enough to "
    "connect.",
    why="Every server reloads its configuration. With --auth jwt, the user's account signs a JWT instead.",
)


@NATSLAB_USER.verb("add", example="%natslab user add ann --pub-allow 'orders.>'")
@click.argument("name")
@flag("--account", help="account that the user belongs to (default for new users: A)")
@combine_flags(*PERMISSION_FLAGS)
@switch(
    "--allow-responses",
    help="let the user send one reply to each request; other publishes must be explicitly allowed",
)
def add(context: Context, name: str, account: str | None, **permissions: Any) -> Text:
    """Add a user, or replace the permissions of an existing one."""
    context.lab.add_user(name, account, **permissions)
    account, user = context.lab.fleet.accounts.user(name)
    summary = _describe_permissions(user)
    return Text(
        f"{name} is a user of {account}{f': {summary}' if summary else '.'}", **_user_json(account, user)
    )


@NATSLAB_USER.verb("ls", "list", example="%natslab user ls", records="")
def ls(context: Context) -> Rows:
    """List the users with their accounts and permissions."""
    users = [
        (tenant.name, user)
        for tenant in context.lab.fleet.accounts.application_accounts.values()
        for user in tenant.users
    ]
    rows = [[user.name, account, _describe_permissions(user) or "everything"] for account, user in users]
    return Rows("", ["User", "Account", "Permissions"], rows, [_user_json(*entry) for entry in users])


@NATSLAB_USER.verb("rm", "remove", example="%natslab user rm ann")
@click.argument("name")
def rm(context: Context, name: str) -> Text:
    """Remove a user and close its connections."""
    context.lab.run_coroutine(context.lab.fleet.accounts.remove_user(name))
    return Text(f"The user {name} is removed.", name=name)


def _rules(user: User) -> dict[str, list[str]]:
    """Return a user's pub/sub allow and deny lists by flag name, without natslab's own trace denial."""
    return {
        "pub_allow": list(user.publish_allow),
        "pub_deny": list(user.publish_deny),
        "sub_allow": list(user.subscribe_allow),
        "sub_deny": [subject for subject in user.subscribe_deny if subject != TRACES],
    }


def _describe_permissions(user: User) -> str:
    """Return a user's permissions as text, such as "pub-allow orders.>; sub-deny a"; "" if unrestricted."""
    parts = [
        f"{rule.replace('_', '-')} {', '.join(subjects)}"
        for rule, subjects in _rules(user).items()
        if subjects
    ]
    return "; ".join([*parts, "allow-responses"] if user.allow_responses else parts)


def _user_json(account: str, user: User) -> dict[str, Any]:
    """Return a dict with a user's name, account and permissions."""
    return {"name": user.name, "account": account, **_rules(user), "allow_responses": user.allow_responses}
