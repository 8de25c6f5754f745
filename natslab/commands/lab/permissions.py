"""`%natslab permissions`: test permissions, explain violations, and derive least privilege."""

from __future__ import annotations

import click
import msgspec

from natslab.commands.common.context import Context
from natslab.commands.common.flags import multi_flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text, escape_text
from natslab.errors import CommandError

PERMISSIONS = NATSLAB.group("permissions", help="Who may do what, why not, and what a client needs.")

_PUBLISH_LABELS = {"allowed": "pub", "answer": "answer", "refused": ""}


@PERMISSIONS.verb("try", example="%natslab permissions try orders.new '_INBOX.>'")
@click.argument("subjects", nargs=-1)
@multi_flag("--user", help="only this user")
@switch("--again", help="the subjects and users of the last time")
def try_all(context: Context, subjects: tuple[str, ...], user: tuple[str, ...], again: bool) -> Rows:
    """Let each user publish and subscribe to each subject; the view `permissions` shows it.

    It happens on a server of its own with the same rules, so nothing reaches the lab's subscribers or
    streams. Without subjects: those that the rules name or a client was refused, as many as fit.
    """
    if again and (subjects or user):
        raise CommandError("--again takes subjects and users from the last time.", "Leave it out, or them.")
    matrix = context.lab.permissions.again() if again else context.lab.permissions.matrix(subjects, user)

    def cell(name: str, subject: str) -> str:
        """Return what the user may do on the subject: "pub" or "answer", "sub", both, or "no"."""
        publish, subscribe = matrix.outcomes[name][subject]
        return f"{_PUBLISH_LABELS[publish]} {'sub' if subscribe == 'allowed' else ''}".strip() or "no"

    rows = [[subject, *(cell(name, subject) for name in matrix.users)] for subject in matrix.subjects]
    return Rows("What the server allowed", ["Subject", *matrix.users], rows, matrix.outcomes)


@PERMISSIONS.verb("why", example="%natslab permissions why", records="")
@click.argument("name", required=False)
def why(context: Context, name: str | None) -> Text:
    """Explain the last permissions violations, or those of one user or client."""
    context.lab.permissions.read_logs()
    violations = [
        violation
        for violation in context.lab.permissions.violations
        if name in (None, violation.user, violation.client)
    ]
    recent = list(dict.fromkeys(map(repr, reversed(violations))))[:5]
    nothing = f"No user or client called {name!r} was refused anything." if name else "Nothing was refused."
    return Text(
        escape_text("\n\n".join(reversed(recent)) or nothing), violations=msgspec.to_builtins(violations)
    )


@PERMISSIONS.verb("allow", example="%natslab permissions allow shop")
@click.argument("user")
def allow(context: Context, user: str) -> Text:
    """Make the smallest change that allows what a user was refused last, and try all again."""
    violation, updated = context.lab.permissions.allow(user)
    result = Text(escape_text(f"{user} now has these {updated.config()}"), permissions=updated.settings())
    if violation.wanted != violation.right:
        result.warn(f"Its clients have to connect with the inbox prefix {violation.wanted.subject[:-2]}.")
    elif violation.right.operation == "subscribe":
        result.warn("A subscription that was refused has to be made again.")
    return result


@PERMISSIONS.verb("needs", example="%natslab permissions needs billing", records="")
@click.argument("client")
def needs(context: Context, client: str) -> Text:
    """Least privilege: the permissions for all that a client of this lab has done, and no more.

    CLIENT is the name of `--as` or of `lab.connect`. Its publishes and subscriptions are sent again to a
    server of its own: with all of the permissions, and without each.
    """
    needed = context.lab.permissions.needs(client)
    return Text(escape_text(repr(needed)), permissions=needed.permissions.settings(), line=needed.line)


@PERMISSIONS.verb("forget", example="%natslab permissions forget billing", records="")
@click.argument("client")
def forget(context: Context, client: str) -> Text:
    """Begin the record of a client anew, so that `needs` leaves out what it did so far."""
    context.lab.permissions.forget(client)
    return Text(escape_text(f"The record of {client} begins anew."))
