"""`nats auth operator`: who signs accounts."""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click

from natslab.commands.auth import AUTH, common
from natslab.commands.auth.common import NO_TAGS, TAGS, Listed, Shown, operator_of
from natslab.commands.cli.context import Context
from natslab.commands.cli.flags import FILE, FORCE, JSON, flag, many, need_force, switch
from natslab.commands.cli.info import Names
from natslab.commands.cli.results import Text, one_line
from natslab.errors import CommandError
from natslab.files import decoded
from natslab.servers.authority import claims, keys, store
from natslab.servers.authority.store import Holder, Operator
from natslab.text import command

OPERATOR = AUTH.group("operator", "o", "op", help="Who signs accounts.")
KEYS = OPERATOR.group("keys", "sk", "s", help="The operator's signing keys.")
_NAME = click.argument("name", required=False)
_SERVICE = many("--service", help="where its servers are, nats://HOST:PORT")
_ACCOUNT_SERVER = flag("--account-server", help="where account claims are looked up and pushed to")


@OPERATOR.verb("add", example="%nats auth operator add LAB", records="")
@_NAME
@_SERVICE
@_ACCOUNT_SERVER
@switch("--signing-key", default=True, help="with a signing key (the default)")
@TAGS
def add(
    context: Context,
    name: str | None,
    service: tuple[str, ...],
    account_server: str | None,
    signing_key: bool,
    tags: tuple[str, ...],
) -> Shown:
    """Make an operator with its system account."""
    if name is None:
        raise CommandError("What is it called?", "%nats auth operator add LAB")
    made = Operator.new(name, common.home())
    if signing_key:
        made.nats["signing_keys"] = [store.keep(keys.fresh("operator"), common.home())]
    _set(made, service, account_server)
    made.tagged(tags)
    made.save()
    return _shown(made)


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
) -> Shown:
    """Change an operator."""
    operator = operator_of(name)
    _set(operator, service, account_server)
    operator.tagged(tags, no_tags)
    operator.save()
    return _shown(operator)


def _set(operator: Operator, service: tuple[str, ...], account_server: str | None) -> None:
    for url in (*service, *([account_server] if account_server else [])):
        if "://" not in url:
            raise CommandError(f"{one_line(url, 100)!r} is no address.", "Write nats://HOST:PORT")
    if service:
        operator.nats["operator_service_urls"] = list(service)
    if account_server is not None:
        operator.nats["account_server_url"] = account_server


@OPERATOR.verb("info", "i", "show", "view", example="%nats auth operator info LAB", records="")
@_NAME
@JSON
def info(context: Context, name: str | None) -> Shown:
    """Show an operator."""
    return _shown(operator_of(name))


def _shown(operator: Operator) -> Shown:
    said = operator.nats
    accounts = operator.accounts()
    system = next((one.name for one in accounts if one.subject == said.get("system_account")), "not set")
    pairs = [
        ("Name", operator.name),
        *common.tags(operator),
        *(
            [("Service URLs", ", ".join(said["operator_service_urls"]))]
            if said.get("operator_service_urls")
            else []
        ),
        *([("Account Server", str(said["account_server_url"]))] if said.get("account_server_url") else []),
        ("Accounts", str(len(accounts))),
        ("System Account", system),
        ("Signing Keys", str(len(said.get("signing_keys", [])))),
    ]
    signing = [("Signing Key", key) for key in said.get("signing_keys", [])]
    return Shown(operator, f"Operator {operator.name}", {"Configuration": pairs}, signing, operator.claims)


@OPERATOR.verb("list", "ls", example="%nats auth operator ls", records="")
@switch("--names", help="only the names")
def operators(context: Context, names: bool) -> Listed | Names:
    """List the operators."""
    found = Operator.all(common.home())
    if names:
        return Names([one.name for one in found], "There is no operator.")
    return Listed(
        "Operators",
        ["Name", "Accounts", "Account Server", "Signing Keys"],
        [
            [
                one.name,
                str(len(one.accounts())),
                str(one.nats.get("account_server_url", "")),
                str(len(one.nats.get("signing_keys", []))),
            ]
            for one in found
        ],
        [one.subject for one in found],
        [one.claims for one in found],
        "There is no operator. Make one: %nats auth operator add LAB",
    )


@OPERATOR.verb("select", example="%nats auth operator select LAB", records="")
@_NAME
def select(context: Context, name: str | None) -> Text:
    """Use this operator when a line names none."""
    chosen = operator_of(name)
    common.select(chosen.name)
    return Text(f"{chosen.name} is the operator of lines that name none.")


@OPERATOR.verb("import", example="%nats auth operator import acme.jwt", records="")
@click.argument("token", type=FILE)
@click.argument("key", type=FILE, nargs=-1)
def import_(context: Context, token: Path, key: tuple[Path, ...]) -> Shown:
    """Take over an operator from its JWT, with what seeds of it there are."""
    said = claims.read(_read(token))
    if said["nats"].get("type") != "operator":
        raise CommandError(f"{one_line(str(token), 200)} is not that of an operator.", "Name its JWT.")
    name = str(said.get("name") or token.stem)
    for path in key:
        store.keep(keys.found_in(_read(path), str(path)), common.home())
    return _shown(_placed(name, _read(token).strip()))


def _placed(name: str, token: str) -> Operator:
    folder = common.home() / "stores" / store.checked(name, "an operator")
    if folder.exists():
        raise CommandError(f"There is an operator {name} already.", "Remove its folder first, or rename it.")
    store.write(folder / f"{name}.jwt", token)
    store.write(folder / ".nsc", store.label(name))
    return Operator(folder / f"{name}.jwt")


def _read(path: Path) -> str:
    try:
        return decoded(path.read_bytes())
    except (OSError, ValueError):
        raise CommandError(f"{one_line(str(path), 200)} cannot be read as text.", "Check the name.") from None


# A backup has the shape that the nats command line gives it.


@OPERATOR.verb("backup", example="%nats auth operator backup LAB lab.backup", records="")
@click.argument("name")
@click.argument("output", type=FILE)
@flag("--key", type=FILE, help="encrypt it with this curve key")
def backup(context: Context, name: str, output: Path, key: Path | None) -> Text:
    """Write an operator with all its accounts, users and secret keys to one file."""
    operator = operator_of(name)
    facts = {
        **_one(operator, operator.nats.get("signing_keys", [])),
        "accounts": [
            {
                **_one(
                    account,
                    [k["key"] if isinstance(k, dict) else k for k in account.nats.get("signing_keys", [])],
                ),
                "users": [_one(user) for user in account.users()],
            }
            for account in operator.accounts()
        ],
    }
    data = json.dumps(facts, indent=2)
    if key is not None:
        seed = keys.found_in(_read(key), str(key))
        data = base64.b64encode(keys.seal(seed, data.encode(), keys.public(seed))).decode()
    store.write(output, data)
    result = Text(f"The operator {name} is in {one_line(str(output), 200)}.")
    if key is None:
        result.warn("the file holds secret keys and is not encrypted: --key encrypts it.")
    return result


def _one(of: Holder, signing: list[str] | None = None) -> dict[str, Any]:
    facts: dict[str, Any] = {
        "name": of.name,
        "key": {"key": store.seed(of.subject, of.home)},
        "token": of.token,
    }
    if signing is not None:
        facts["signingKeys"] = [{"key": store.seed(public, of.home)} for public in signing]
    return facts


@OPERATOR.verb("restore", example="%nats auth operator restore LAB lab.backup", records="")
@click.argument("name")
@click.argument("input", type=FILE)
@flag("--key", type=FILE, help="decrypt it with this curve key")
def restore(context: Context, name: str, input: Path, key: Path | None) -> Shown:
    """Bring back an operator from a backup."""
    text = _read(input)
    if key is not None:
        seed = keys.found_in(_read(key), str(key))
        try:
            text = keys.unseal(seed, base64.b64decode(text), keys.public(seed)).decode()
        except binascii.Error:
            text = ""
    try:
        facts = json.loads(text)
        placed = list(_files(facts))
        seeds = list(_seeds(facts))
    except (ValueError, KeyError, TypeError):
        raise CommandError(
            f"{one_line(str(input), 200)} is no backup of an operator.",
            "Was it encrypted? Give its key: --key FILE" if key is None else "Look at the key.",
        ) from None
    for token in placed:
        claims.read(token[1])
    operator = _placed(name, facts["token"])
    for seed in seeds:
        store.keep(seed, common.home())
    for path, token_text in placed:
        store.write(operator.path.parent / path, token_text)
    return _shown(operator)


def _files(facts: dict[str, Any]) -> Iterator[tuple[Path, str]]:
    for account in facts.get("accounts") or []:
        name = store.checked(account["name"], "an account")
        yield Path("accounts") / name / f"{name}.jwt", account["token"]
        for user in account.get("users") or []:
            yield (
                Path("accounts") / name / "users" / f"{store.checked(user['name'], 'a user')}.jwt",
                user["token"],
            )


def _seeds(facts: dict[str, Any]) -> Iterator[str]:
    if facts.get("key"):
        yield facts["key"]["key"]
    for key in facts.get("signingKeys") or []:
        yield key["key"]
    for below in (*(facts.get("accounts") or []), *(facts.get("users") or [])):
        yield from _seeds(below)


@KEYS.verb("list", "ls", example="%nats auth operator keys ls LAB", records="")
@_NAME
def signing_keys(context: Context, name: str | None) -> Names:
    """List the operator's signing keys."""
    return Names(operator_of(name).nats.get("signing_keys", []), "It has no signing key.")


@KEYS.verb("add", "new", "create", example="%nats auth operator keys add LAB", records="")
@_NAME
def add_key(context: Context, name: str | None) -> Text:
    """Make a signing key, and show its public half."""
    operator = operator_of(name)
    public = store.keep(keys.fresh("operator"), common.home())
    operator.nats.setdefault("signing_keys", []).append(public)
    operator.save()
    return Text(public)


@KEYS.verb("rm", "delete", example="%nats auth operator keys rm LAB OKEY -f", records="")
@_NAME
@click.argument("key", required=False)
@FORCE
def remove_key(context: Context, name: str | None, key: str | None, force: bool) -> Text:
    """Take a signing key away; accounts that it signed are no longer accepted."""
    operator = operator_of(name)
    known = operator.nats.get("signing_keys", [])
    if key not in known:
        raise CommandError(
            f"The operator {operator.name} has no such signing key.",
            f"See them: {command('%nats auth operator keys ls', operator.name)}",
        )
    need_force(
        force,
        "Accounts that this key signed are no longer accepted.",
        command("%nats auth operator keys rm", operator.name, key, flags="-f"),
    )
    known.remove(key)
    operator.save()
    return Text("The signing key was removed.")
