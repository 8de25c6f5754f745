"""`nats auth account keys`: manage roles, the scoped signing keys that fix their users' permissions."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import available_hint, command, quoted
from natslab.auth import claims
from natslab.auth.store import Account
from natslab.commands.auth import common
from natslab.commands.auth.account import ACCOUNT
from natslab.commands.auth.common import (
    ACCOUNT_ARGUMENT,
    OPERATOR,
    PERMISSION_FLAGS,
    ClaimsInfo,
    KeyedRows,
    find_account,
)
from natslab.commands.common.context import Context
from natslab.commands.common.flags import (
    FORCE,
    JSON,
    SIZE,
    Number,
    combine_flags,
    flag,
    multi_flag,
    require_force,
    switch,
)
from natslab.commands.common.results import Text
from natslab.commands.jetstream.info import Pairs
from natslab.errors import CommandError

KEYS = ACCOUNT.group(
    "keys", "sk", "s", help="Manage roles: scoped signing keys that set the permissions of their users."
)
_CONNECTION_TYPES = {
    "nats": "STANDARD",
    "ws": "WEBSOCKET",
    "leaf": "LEAFNODE",
    "wsleaf": "LEAFNODE_WS",
    "mqtt": "MQTT",
}


@KEYS.verb(
    "add",
    "new",
    "a",
    "n",
    example="%nats auth account keys add TEAM sensor --pub-allow 'telemetry.{{name()}}.>'",
    records="",
)
@ACCOUNT_ARGUMENT
@click.argument("role", required=False)
@OPERATOR
@flag("--description", help="description of the role")
@flag("--subscriptions", type=Number(-1), default=-1, help="maximum number of subscriptions")
@flag("--payload", type=SIZE, help="maximum message size")
@switch("--bearer", help="let users connect with only a JWT (a bearer token)")
@flag("--locale", help="time zone for the hours during which users may connect")
@multi_flag(
    "--connection", type=click.Choice(list(_CONNECTION_TYPES)), help="allow only this connection type"
)
@switch("--unscoped", help="create a signing key without a role, whose users have their own permissions")
@combine_flags(*PERMISSION_FLAGS)
def add(
    context: Context,
    account: str | None,
    role: str | None,
    operator: str | None,
    description: str | None,
    subscriptions: int,
    payload: int | None,
    bearer: bool,
    locale: str | None,
    connection: tuple[str, ...],
    unscoped: bool,
    **rules: Any,
) -> ClaimsInfo:
    """Create a role (a scoped signing key).

    In the role's subject permissions, {{name()}}, {{subject()}} and {{tag(x)}} are replaced with each user's
    own values.
    """
    owner = find_account(operator, account)
    if unscoped:
        if role is not None:
            context.warnings.append("The role name was ignored: an unscoped key has no name and no limits.")
        key = owner.new_key("account")
        owner.section("signing_keys", []).append(key)
        owner.save()
        return _describe_plain_key(key)
    if role is None:
        raise CommandError(
            "A role name is required.",
            f"For example: %nats auth account keys add {quoted(owner.name)} sensor",
        )
    perms = claims.new_permissions()
    perms |= {"subs": subscriptions, "payload": -1 if payload is None else payload}
    if bearer:
        perms["bearer_token"] = True
    if locale:
        perms["times_location"] = locale
    if connection:
        perms["allowed_connection_types"] = [_CONNECTION_TYPES[kind] for kind in connection]
    common.apply_permission_flags(perms, rules)
    scope = {
        "kind": "user_scope",
        "key": owner.new_key("account"),
        "role": role,
        "template": perms,
        "description": description or "",
    }
    owner.section("signing_keys", []).append(scope)
    owner.save()
    return _make_result(scope, owner)


def _role_name(role: dict[str, Any]) -> str:
    """Return a role's name, or its public key if it has no name."""
    return str(role.get("role") or role["key"])


def _key_names(account: Account) -> list[str]:
    """Return the names of the account's roles, followed by its unscoped public signing keys."""
    return [*map(_role_name, account.roles), *account.plain_keys]


def _describe_plain_key(key: str) -> ClaimsInfo:
    """Return the command result that shows an unscoped signing key."""
    sections: dict[str, Pairs] = {"Configuration": [("Role", "none: its users have their own permissions")]}
    return ClaimsInfo(None, "Signing key", sections, [("Key", key)], {"key": key})


def _make_result(role: dict[str, Any], account: Account) -> ClaimsInfo:
    """Return the command result that shows a role's name, limits and permissions."""
    description = [("Description", str(role["description"]))] if role.get("description") else []
    sections = {
        "Configuration": [("Role", _role_name(role)), *description],
        **common.permission_sections(common.role_template(role), account),
    }
    return ClaimsInfo(
        None, f"Role {one_line(_role_name(role), 60)}", sections, [("Key", str(role["key"]))], role
    )


@KEYS.verb("info", "i", "show", "view", example="%nats auth account keys info TEAM sensor", records="")
@ACCOUNT_ARGUMENT
@click.argument("key", required=False)
@OPERATOR
@JSON
def info(context: Context, account: str | None, key: str | None, operator: str | None) -> ClaimsInfo:
    """Show a role's details."""
    owner = find_account(operator, account)
    if key is None:
        raise CommandError("Specify a role.", available_hint(_key_names(owner)))
    if key in owner.plain_keys:
        return _describe_plain_key(key)
    return _make_result(owner.role(key), owner)


@KEYS.verb("ls", "list", example="%nats auth account keys ls TEAM", records="")
@ACCOUNT_ARGUMENT
@OPERATOR
def list_roles(context: Context, account: str | None, operator: str | None) -> KeyedRows:
    """List an account's roles."""
    owner = find_account(operator, account)
    rows = [
        [
            _role_name(role),
            str(role.get("description") or ""),
            common.format_limit(common.role_template(role)["subs"]),
            *("yes" if common.role_template(role)[part] else "" for part in ("pub", "sub")),
        ]
        for role in owner.roles
    ]
    rows += [["(none)", f"plain signing key {key}", "", "", ""] for key in owner.plain_keys]
    columns = ["Role", "Description", "Max Subscriptions", "Pub Perms", "Sub Perms"]
    entries = [*owner.roles, *({"key": key} for key in owner.plain_keys)]
    public_keys = [str(entry["key"]) for entry in entries]
    return KeyedRows("Roles", columns, rows, public_keys, entries, f"The account {owner.name} has no role.")


@KEYS.verb("rm", example="%nats auth account keys rm TEAM --key sensor -f", records="")
@ACCOUNT_ARGUMENT
@flag("--key", help="name or public key of the role")
@OPERATOR
@FORCE
def rm(context: Context, account: str | None, key: str | None, operator: str | None, force: bool) -> Text:
    """Remove a role or an unscoped signing key.

    Users signed with that key are rejected once the account is pushed to the servers.
    """
    owner = find_account(operator, account)
    if key is None:
        raise CommandError("Specify a role.", available_hint(_key_names(owner)))
    role = None if key in owner.plain_keys else owner.role(key)
    label = f"role {one_line(_role_name(role), 60)}" if role else f"signing key {key}"
    flags = f"--key {role['key'] if role else key} {common.forced_flags(operator)}"
    retry = command("%nats auth account keys rm", owner.name, flags=flags)
    require_force(force, f"Users of the {label} will no longer be accepted.", retry)
    owner.nats["signing_keys"].remove(role or key)
    owner.save()
    return Text(f"The {label} was removed.")
