"""`nats auth account exports|imports`: subjects that one account offers and another takes."""

from __future__ import annotations

from typing import Any

import click

from natslab._util import notices
from natslab._util.text import available, command
from natslab.auth import keys
from natslab.auth.store import Account
from natslab.clients.subject import check_subject
from natslab.commands.auth.account import ACCOUNT
from natslab.commands.auth.common import OF_ACCOUNT, OPERATOR, Shown, account_of, forced_flags
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, FORCE, JSON, flag, need_force, switch, together
from natslab.commands.common.info import Pairs
from natslab.commands.common.results import Rows, Text, one_line
from natslab.errors import CommandError

EXPORTS = ACCOUNT.group("exports", "e", "exp", "export", help="Subjects that the account offers to others.")
IMPORTS = ACCOUNT.group("imports", "i", "imp", "import", help="Subjects that the account takes from others.")
_SUBJECT = click.argument("subject")
_ANY = click.argument("subject", required=False)
_SERVICE = switch("--service", help="requests go that way and answers come back; without it messages flow")


_EXPORT_DETAILS = together(
    flag("--description", help="what it is"),
    flag("--url", help="where there is more about it"),
    flag("--token-position", type=COUNT, help="this word of the subject is the account that takes it"),
    switch("--advertise", help="say that it is there"),
)
_IMPORT_DETAILS = together(
    flag("--local", help="what it is called here"),
    switch("--share", help="let the other account see who asks"),
    switch("--traceable", help="traces go on there"),
)


def _local(one: dict[str, Any]) -> str:
    return str(one.get("local_subject") or one["subject"])


def _find(account: Account, part: str, subject: str | None) -> dict[str, Any]:
    known = account.nats.get(part) or []
    name = _local if part == "imports" else lambda one: str(one["subject"])
    matches: list[dict[str, Any]] = [entry for entry in known if subject == name(entry)]
    matches = matches or [entry for entry in known if subject and subject == entry.get("name")]
    if len(matches) == 1:
        return matches[0]
    if matches:  # a stream and a service, or imports from two accounts
        raise CommandError(
            f"The account {account.name} has {len(matches)} {part} for {one_line(subject or '', 60)}.",
            "Give a unique name in place of the subject. "
            + available(str(entry.get("name")) for entry in matches),
        )
    what = (
        "Which subject?"
        if subject is None
        else f"The account {account.name} has none for {one_line(subject, 60)}."
    )
    raise CommandError(what, available(map(name, known)))


@EXPORTS.verb(
    "add", "new", "a", "n", example="%nats auth account exports add weather 'weather.>' TEAM", records=""
)
@click.argument("name")
@_SUBJECT
@OF_ACCOUNT
@OPERATOR
@_EXPORT_DETAILS
@_SERVICE
def offer(
    context: Context,
    name: str,
    subject: str,
    account: str | None,
    operator: str | None,
    service: bool,
    **said: Any,
) -> Shown:
    """Offer a subject to other accounts."""
    check_subject(subject, wildcards=True)
    owner = account_of(operator, account)
    known = owner.section("exports", [])
    kind = "service" if service else "stream"
    if any((one["subject"], one["type"]) == (subject, kind) for one in known):
        raise CommandError(
            f"{one_line(subject, 60)} is offered already.", "Change it: %nats auth account exports edit"
        )
    made: dict[str, Any] = {"name": name, "subject": subject, "type": kind}
    known.append(_offered(made, said))
    owner.save()
    return _shown("Export", made)


def _offered(one: dict[str, Any], said: dict[str, Any]) -> dict[str, Any]:
    fields = {
        "description": "description", "url": "info_url", "token_position": "account_token_position",
        "advertise": "advertise",
    }  # fmt: skip
    one |= {field: said[flag] for flag, field in fields.items() if said[flag]}
    for field in (field for option, field in fields.items() if said[option] == ""):
        one.pop(field, None)
    return one


@EXPORTS.verb(
    "edit", "update", example="%nats auth account exports edit 'weather.>' TEAM --advertise", records=""
)
@_SUBJECT
@OF_ACCOUNT
@OPERATOR
@_EXPORT_DETAILS
def edit_export(
    context: Context, subject: str, account: str | None, operator: str | None, **said: Any
) -> Shown:
    """Change what is said of an offer."""
    owner = account_of(operator, account)
    one = _offered(_find(owner, "exports", subject), said)
    if "advertise" in context.given:
        one["advertise"] = said["advertise"]
    owner.save()
    return _shown("Export", one)


@IMPORTS.verb(
    "add",
    "new",
    "a",
    "n",
    example="%nats auth account imports add w 'weather.>' OTHER --source TEAM",
    records="",
)
@click.argument("name")
@_SUBJECT
@OF_ACCOUNT
@flag("--source", help="the account that offers it, by name or public key")
@_IMPORT_DETAILS
@_SERVICE
@OPERATOR
def take(
    context: Context,
    name: str,
    subject: str,
    account: str | None,
    source: str | None,
    local: str | None,
    share: bool,
    traceable: bool,
    service: bool,
    operator: str | None,
) -> Shown:
    """Take a subject from another account."""
    for one in (subject, *([local] if local else [])):
        check_subject(one, wildcards=True)
    owner = account_of(operator, account)
    others = [one for one in owner.operator.accounts() if one.subject != owner.subject]
    if source is None:
        offering = [
            one for one in others if any(e["subject"] == subject for e in one.nats.get("exports") or [])
        ]
        if len(offering) != 1:
            raise CommandError(
                "Which account offers it?", f"--source NAME. {available(one.name for one in others)}"
            )
        source = offering[0].name
    if not keys.is_public(source, "account"):
        source = owner.operator.account(source).subject
    if source == owner.subject:
        raise CommandError(f"{owner.name} cannot import from itself.", "Name another account after --source.")
    if traceable and service:
        notices.warn("--traceable has no effect on a service import: there the export allows traces.")
    made: dict[str, Any] = {
        "name": name,
        "subject": subject,
        "account": source,
        "local_subject": local or subject,
        "type": "service" if service else "stream",
        **({"share": True} if share else {}),
        **({"allow_trace": True} if traceable and not service else {}),
    }
    owner.section("imports", []).append(made)
    owner.save()
    return _shown("Import", made)


@IMPORTS.verb(
    "edit", "update", example="%nats auth account imports edit 'weather.>' OTHER --local 'w.>'", records=""
)
@_SUBJECT
@OF_ACCOUNT
@_IMPORT_DETAILS
@OPERATOR
def edit_import(
    context: Context,
    subject: str,
    account: str | None,
    local: str | None,
    share: bool,
    traceable: bool,
    operator: str | None,
) -> Shown:
    """Change how a subject is taken."""
    owner = account_of(operator, account)
    one = _find(owner, "imports", subject)
    if local:
        check_subject(local, wildcards=True)
        one["local_subject"] = local
    one |= {
        field: value
        for name, field, value in (("share", "share", share), ("traceable", "allow_trace", traceable))
        if name in context.given
    }
    owner.save()
    return _shown("Import", one)


def _shown(what: str, one: dict[str, Any]) -> Shown:
    pairs: Pairs = [
        ("Name", str(one.get("name", ""))),
        ("Kind", str(one["type"])),
        ("Subject", str(one["subject"])),
    ]
    labels = {
        "local_subject": "Local Subject", "description": "Description", "info_url": "URL",
        "advertise": "Advertised", "share": "Shares Connection Info", "allow_trace": "Traceable",
        "account_token_position": "Token Position",
    }  # fmt: skip
    pairs += [(label, "yes" if one[f] is True else str(one[f])) for f, label in labels.items() if one.get(f)]
    keys = [("Account", str(one["account"]))] if one.get("account") else []
    return Shown(None, f"{what} {one_line(str(one['subject']), 60)}", {"": pairs}, keys, one)


def _listed(account: Account, part: str) -> Rows:
    names = {one.subject: one.name for one in account.operator.accounts()}
    known = sorted(account.nats.get(part) or [], key=lambda one: str(one["subject"]))
    if part == "imports":
        columns = ["Name", "Kind", "Source", "Local Subject", "Remote Subject"]
        rows = [
            [
                str(one.get("name", "")),
                str(one["type"]),
                names.get(one["account"], str(one["account"])),
                _local(one),
                str(one["subject"]),
            ]
            for one in known
        ]
    else:
        columns = ["Name", "Kind", "Subject", "Description"]
        rows = [[str(one.get(k, "")) for k in ("name", "type", "subject", "description")] for one in known]
    title = f"{part.capitalize()} of the account {account.name}"
    return Rows(title, columns, rows, known, f"The account {account.name} has no {part}.")


def _removed(operator: str | None, account_name: str | None, part: str, subject: str, force: bool) -> Text:
    account = account_of(operator, account_name)
    one = _find(account, part, subject)
    need_force(
        force,
        f"This ends what others have of {one_line(subject, 60)}."
        if part == "exports"
        else f"{one_line(subject, 60)} no longer comes.",
        command(f"%nats auth account {part} rm", subject, account.name, flags=forced_flags(operator)),
    )
    account.nats[part].remove(one)
    account.save()
    return Text(f"{one_line(subject, 60)} was taken from the {part} of {account.name}.")


@EXPORTS.verb(
    "info", "i", "show", "view", example="%nats auth account exports info 'weather.>' TEAM", records=""
)
@_ANY
@OF_ACCOUNT
@OPERATOR
@JSON
def export_info(context: Context, subject: str | None, account: str | None, operator: str | None) -> Shown:
    """Show an offer."""
    return _shown("Export", _find(account_of(operator, account), "exports", subject))


@IMPORTS.verb(
    "info", "i", "show", "view", example="%nats auth account imports info 'weather.>' OTHER", records=""
)
@_ANY
@OF_ACCOUNT
@OPERATOR
@JSON
def import_info(context: Context, subject: str | None, account: str | None, operator: str | None) -> Shown:
    """Show what is taken, by its local subject."""
    return _shown("Import", _find(account_of(operator, account), "imports", subject))


@EXPORTS.verb("ls", "list", example="%nats auth account exports ls TEAM", records="")
@OF_ACCOUNT
@OPERATOR
def exports(context: Context, account: str | None, operator: str | None) -> Rows:
    """List what an account offers."""
    return _listed(account_of(operator, account), "exports")


@IMPORTS.verb("ls", "list", example="%nats auth account imports ls OTHER", records="")
@OF_ACCOUNT
@click.argument("operator", required=False)
def imports(context: Context, account: str | None, operator: str | None) -> Rows:
    """List what an account takes from others."""
    return _listed(account_of(operator, account), "imports")


@EXPORTS.verb("rm", example="%nats auth account exports rm 'weather.>' TEAM -f", records="")
@_SUBJECT
@OF_ACCOUNT
@OPERATOR
@FORCE
def rm_export(context: Context, subject: str, account: str | None, operator: str | None, force: bool) -> Text:
    """Offer a subject no longer."""
    return _removed(operator, account, "exports", subject, force)


@IMPORTS.verb("rm", example="%nats auth account imports rm 'weather.>' OTHER -f", records="")
@_SUBJECT
@OF_ACCOUNT
@OPERATOR
@FORCE
def rm_import(context: Context, subject: str, account: str | None, operator: str | None, force: bool) -> Text:
    """Take a subject no longer; named as it is called here."""
    return _removed(operator, account, "imports", subject, force)
