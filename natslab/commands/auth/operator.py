"""`nats auth operator`: manage operators, which sign accounts, and their signing keys and backups."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click

from natslab._util import notices
from natslab._util.escaping import one_line
from natslab._util.files import MB, load_json, read_text
from natslab._util.text import command
from natslab.auth import keys, store
from natslab.auth.store import Entity, Operator
from natslab.commands.auth import AUTH, common
from natslab.commands.auth.common import NO_TAGS, TAGS, ClaimsInfo, KeyedRows, find_operator
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, FORCE, JSON, flag, multi_flag, require_force, switch
from natslab.commands.common.results import Text
from natslab.commands.jetstream.info import Names
from natslab.errors import CommandError

OPERATOR = AUTH.group("operator", "o", "op", help="Manage operators, which sign accounts.")
KEYS = OPERATOR.group("keys", "sk", "s", help="Manage an operator's signing keys.")
_MAX_BACKUP_SIZE = 256 * MB
_NAME = click.argument("name", required=False)
_SERVICE = multi_flag("--service", help="URL of the operator's servers, as nats://HOST:PORT")
_ACCOUNT_SERVER = flag("--account-server", help="URL for looking up and pushing account JWTs")


@OPERATOR.verb("add", example="%nats auth operator add LAB", records="")
@_NAME
@_SERVICE
@_ACCOUNT_SERVER
@switch("--signing-key", default=True, help="also create a signing key (the default)")
@TAGS
def add(
    context: Context,
    name: str | None,
    service: tuple[str, ...],
    account_server: str | None,
    signing_key: bool,
    tags: tuple[str, ...],
) -> ClaimsInfo:
    """Create an operator and its system account."""
    if name is None:
        raise CommandError("An operator name is required.", "For example: %nats auth operator add LAB")
    operator = Operator.draft(name, common.nsc_home())
    if signing_key:
        operator.nats["signing_keys"] = [operator.new_key("operator")]
    _set_urls(operator, service, account_server)
    operator.update_tags(tags)
    operator.create()
    return _make_result(operator)


@OPERATOR.verb(
    "edit", "update", example="%nats auth operator edit LAB --service nats://127.0.0.1:4222", records=""
)
@_NAME
@_ACCOUNT_SERVER
@_SERVICE
@TAGS
@NO_TAGS
def edit(
    context: Context,
    name: str | None,
    account_server: str | None,
    service: tuple[str, ...],
    tags: tuple[str, ...],
    no_tags: tuple[str, ...],
) -> ClaimsInfo:
    """Change an operator's settings."""
    operator = find_operator(name)
    _set_urls(operator, service, account_server)
    operator.update_tags(tags, no_tags)
    operator.save()
    return _make_result(operator)


def _set_urls(operator: Operator, service: tuple[str, ...], account_server: str | None) -> None:
    """Set the service URLs and the account server URL in the operator's claims, without saving.

    An empty `service` or an `account_server` of None leaves that field unchanged. Raises CommandError for a
    URL without a scheme.
    """
    for url in (*service, *([account_server] if account_server else [])):
        if "://" not in url:
            raise CommandError(
                f"{one_line(url, 100)!r} is not a valid URL.", "Use the format nats://HOST:PORT."
            )
    if service:
        operator.nats["operator_service_urls"] = list(service)
    if account_server is not None:
        operator.nats["account_server_url"] = account_server


@OPERATOR.verb("info", "i", "show", "view", example="%nats auth operator info LAB", records="")
@_NAME
@JSON
def info(context: Context, name: str | None) -> ClaimsInfo:
    """Show an operator's details."""
    return _make_result(find_operator(name))


def _make_result(operator: Operator) -> ClaimsInfo:
    """Return the command result that shows an operator's configuration and signing keys."""
    nats = operator.nats
    accounts = operator.accounts()
    system = next(
        (account.name for account in accounts if account.subject == nats.get("system_account")), "not set"
    )
    pairs = [
        ("Name", operator.name),
        *common.tag_pairs(operator),
        *(
            [("Service URLs", ", ".join(nats["operator_service_urls"]))]
            if nats.get("operator_service_urls")
            else []
        ),
        *([("Account Server", str(nats["account_server_url"]))] if nats.get("account_server_url") else []),
        ("Accounts", str(len(accounts))),
        ("System Account", system),
        ("Signing Keys", str(len(operator.signing_keys))),
        *([("Requires Signing Keys", "yes")] if operator.strict else []),
    ]
    signing = [("Signing Key", key) for key in operator.signing_keys]
    return ClaimsInfo(
        operator, f"Operator {operator.name}", {"Configuration": pairs}, signing, operator.claims
    )


@OPERATOR.verb("list", "ls", example="%nats auth operator ls", records="")
@switch("--names", help="show only the names")
def list_operators(context: Context, names: bool) -> KeyedRows | Names:
    """List the operators."""
    stored = Operator.all(common.nsc_home())
    if names:
        return Names([operator.name for operator in stored], "There is no operator.")
    return KeyedRows(
        "Operators",
        ["Name", "Accounts", "Account Server", "Signing Keys"],
        [
            [
                operator.name,
                str(len(operator.accounts())),
                str(operator.nats.get("account_server_url") or ""),
                str(len(operator.signing_keys)),
            ]
            for operator in stored
        ],
        [operator.subject for operator in stored],
        [operator.claims for operator in stored],
        "There are no operators yet. To create one, run: %nats auth operator add LAB",
    )


@OPERATOR.verb("select", example="%nats auth operator select LAB", records="")
@_NAME
def select(context: Context, name: str | None) -> Text:
    """Select the default operator for commands that do not specify one."""
    operator = find_operator(name)
    common.select_operator(operator.name)
    return Text(f"{operator.name} is now the default operator.")


@OPERATOR.verb("import", example="%nats auth operator import acme.jwt", records="")
@click.argument("token", type=FILE)
@click.argument("key", type=FILE, nargs=-1)
def import_(context: Context, token: Path, key: tuple[Path, ...]) -> ClaimsInfo:
    """Import an operator from its JWT, along with any seeds that you have for it."""
    text = read_text(token, MB)
    jwt = (
        match[0] if (match := re.search(r"^eyJ\S+", text, re.MULTILINE)) else text.strip()
    )  # the JWT may have BEGIN and END lines
    name = store.parse(jwt, "operator", one_line(str(token), 200)).get("name") or token.stem
    seeds = [keys.find_key(read_text(path, MB), str(path)) for path in key]
    return _make_result(Operator.install(name, jwt, seeds, {}, common.nsc_home()))


# Backups use the same format as the nats CLI.


@OPERATOR.verb("backup", example="%nats auth operator backup LAB lab.backup", records="")
@click.argument("name")
@click.argument("output", type=FILE)
@flag("--key", type=FILE, help="encrypt the backup with this curve key")
def backup(context: Context, name: str, output: Path, key: Path | None) -> Text:
    """Back up an operator, with all its accounts, users and secret keys, to one file."""
    operator = find_operator(name)
    with notices.collect_warnings(context.problems):  # skipping a damaged JWT makes the backup incomplete
        tree = [(account, account.users()) for account in operator.accounts()]
    accounts = [
        {**_backup_entry(account), "users": list(map(_backup_entry, users))} for account, users in tree
    ]
    document = {**_backup_entry(operator), "accounts": accounts}
    data = json.dumps(document, indent=2)
    if key is not None:
        seed = keys.find_key(read_text(key, MB), str(key))
        data = base64.b64encode(keys.seal(seed, data.encode(), keys.public_key(seed))).decode()
    store.write(output, data)
    result = Text(f"Backed up the operator {name} to {one_line(str(output), 200)}.")
    if key is None:
        result.warn("the file contains secret keys and is not encrypted. Use --key to encrypt the backup.")
    return result


def _backup_entry(holder: Entity) -> dict[str, Any]:
    """Return the backup entry of an operator, account or user: "name", "token" (its JWT) and its seeds.

    The seeds are read from disk into "key" and, except for a user, "signingKeys". Emits a warning for each
    seed that is not on this machine; "key" is then None, or the signing key left out.
    """
    seeds = {}
    for public in (holder.subject, *holder.signing_keys):
        try:
            seeds[public] = {"key": store.load_seed(public, holder.home)}
        except CommandError as error:
            notices.warn(f"a key of the {holder.kind} {holder.name} is missing from the backup. {error.what}")
    entry: dict[str, Any] = {
        "name": holder.name,
        "key": seeds.pop(holder.subject, None),
        "token": holder.token,
    }
    return entry if holder.kind == "user" else {**entry, "signingKeys": list(seeds.values())}


@OPERATOR.verb("restore", example="%nats auth operator restore LAB lab.backup", records="")
@click.argument("name")
@click.argument("input", type=FILE)
@flag("--key", type=FILE, help="decrypt the backup with this curve key")
def restore(context: Context, name: str, input: Path, key: Path | None) -> ClaimsInfo:
    """Restore an operator from a backup."""
    text = read_text(input, _MAX_BACKUP_SIZE)
    if key is not None:
        seed = keys.find_key(read_text(key, MB), str(key))
        try:
            text = keys.unseal(seed, base64.b64decode(text), keys.public_key(seed)).decode()
        except ValueError:
            text = ""
    try:
        document = load_json(text)
        store.parse(document["token"], "operator", "The operator in the backup")
        files, seeds = dict(_jwt_files(document)), list(_backup_seeds(document))
    except (ValueError, KeyError, TypeError, AttributeError):
        raise CommandError(
            f"{one_line(str(input), 200)} is not an operator backup.",
            "If the backup is encrypted, specify the decryption key with --key FILE."
            if key is None
            else "Check that --key is the key that the backup was encrypted with.",
        ) from None
    return _make_result(Operator.install(name, document["token"], seeds, files, common.nsc_home()))


def _jwt_files(document: dict[str, Any]) -> Iterator[tuple[Path, str]]:
    """Yield (path relative to the operator's folder, JWT) for each account and user in a backup.

    Raises CommandError for an invalid name or JWT.
    """
    for account in document.get("accounts") or []:
        name = store.check_name(account["name"], "an account")
        store.parse(account["token"], "account", f"The account {name} in the backup")
        yield Path("accounts", name, f"{name}.jwt"), account["token"]
        for user in account.get("users") or []:
            user_name = store.check_name(user["name"], "a user")
            store.parse(user["token"], "user", f"The user {user_name} in the backup")
            yield Path("accounts", name, "users", f"{user_name}.jwt"), user["token"]


def _backup_seeds(parent: dict[str, Any]) -> Iterator[str]:
    """Yield every seed in a backup entry, including those of its signing keys, accounts and users.

    Missing keys and public keys are skipped; any other key that is not a valid seed raises an error.
    """
    for entry in (parent.get("key"), *(parent.get("signingKeys") or [])):
        if entry and len(entry["key"]) != 56:  # a public key is a placeholder for an offline seed
            keys.public_key(entry["key"])  # raises unless it is a seed
            yield entry["key"]
    for child in (*(parent.get("accounts") or []), *(parent.get("users") or [])):
        yield from _backup_seeds(child)


@KEYS.verb("list", "ls", example="%nats auth operator keys ls LAB", records="")
@_NAME
def list_keys(context: Context, name: str | None) -> Names:
    """List the operator's signing keys."""
    return Names(find_operator(name).signing_keys, "The operator has no signing keys.")


@KEYS.verb("add", "new", "create", example="%nats auth operator keys add LAB", records="")
@_NAME
def add_key(context: Context, name: str | None) -> Text:
    """Create a signing key and show its public key."""
    operator = find_operator(name)
    public = operator.new_key("operator")
    operator.section("signing_keys", []).append(public)
    operator.save()
    return Text(public)


@KEYS.verb("rm", "delete", example="%nats auth operator keys rm LAB OKEY -f", records="")
@_NAME
@click.argument("key", required=False)
@FORCE
def remove_key(context: Context, name: str | None, key: str | None, force: bool) -> Text:
    """Remove a signing key. Accounts signed with it are no longer accepted."""
    operator = find_operator(name)
    public_keys = operator.nats.get("signing_keys") or []
    if key not in public_keys:
        raise CommandError(
            f"The operator {operator.name} does not have that signing key.",
            f"To list its keys, run: {command('%nats auth operator keys ls', operator.name)}",
        )
    require_force(
        force,
        "Accounts signed with this key will no longer be accepted.",
        command("%nats auth operator keys rm", operator.name, key, flags="-f"),
    )
    if operator.strict and len(public_keys) == 1:
        raise CommandError(
            f"The operator {operator.name} requires a signing key, so its last one cannot be removed.",
            "To add another signing key first, run: "
            f"{command('%nats auth operator keys add', operator.name)}",
        )
    public_keys.remove(key)
    operator.save()
    return Text("The signing key was removed.")
