"""`%natslab permissions`: test permissions, explain violations, and derive least privilege."""

from __future__ import annotations

import click
import msgspec

from natslab._util.escaping import escape_text
from natslab.commands.common.context import Context
from natslab.commands.common.flags import multi_flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows, Text
from natslab.errors import CommandError

PERMISSIONS = NATSLAB.group(
    "permissions", help="Test permissions, explain violations and work out which permissions a client needs."
)

_PUBLISH_LABELS = {"allowed": "pub", "answer": "answer", "refused": ""}


@PERMISSIONS.verb("try", example="%natslab permissions try orders.new '_INBOX.>'")
@click.argument("subjects", nargs=-1)
@multi_flag("--user", help="test only this user")
@switch("--again", help="reuse the subjects and users from the previous test")
def try_all(context: Context, subjects: tuple[str, ...], user: tuple[str, ...], again: bool) -> Rows:
    """Test whether each user can publish and subscribe to each subject.

    The `permissions` view shows the result. The test runs on a separate server with the same rules, so no
    messages reach the lab's subscribers or streams. If no subjects are given, the command uses the subjects
    that appear in the rules or were denied to a client, and tests as many of them as it can.
    """
    if again and (subjects or user):
        raise CommandError(
            "--again repeats the previous test, so it cannot be combined with new subjects or users.",
            "Omit --again, or remove the subjects and users from the command.",
        )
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
    """Explain the most recent permissions violations, optionally for one user or client."""
    context.lab.permissions.read_logs()
    violations = [
        violation
        for violation in context.lab.permissions.violations
        if name in (None, violation.user, violation.client)
    ]
    recent = list(dict.fromkeys(map(repr, reversed(violations))))[:5]
    nothing = (
        f"No permissions violations were recorded for a user or client named {name!r}."
        if name
        else "No permissions violations were recorded."
    )
    return Text(
        escape_text("\n\n".join(reversed(recent)) or nothing), violations=msgspec.to_builtins(violations)
    )


@PERMISSIONS.verb("allow", example="%natslab permissions allow shop")
@click.argument("user")
def allow(context: Context, user: str) -> Text:
    """Make the smallest permission change that allows a user's last denied operation, then test again."""
    violation, updated = context.lab.permissions.allow(user)
    result = Text(escape_text(f"{user} now has these {updated.config()}"), permissions=updated.settings())
    if violation.wanted != violation.right:
        result.warn(f"Its clients have to connect with the inbox prefix {violation.wanted.subject[:-2]}.")
    elif violation.right.operation == "subscribe":
        result.warn("The client must subscribe again, because its denied subscription is not restored.")
    return result


@PERMISSIONS.verb("needs", example="%natslab permissions needs billing", records="")
@click.argument("client")
def needs(context: Context, client: str) -> Text:
    """Work out the minimum permissions that a lab client needs, based on what it has done so far.

    CLIENT is the name given to `--as` or `lab.connect`. Its publishes and subscriptions are replayed on a
    separate server, first with all the proposed permissions and then with each one removed in turn.

    Wildcards replace ids, counters and any token that varies across ten or more subjects. To test your
    program without each permission, pass each value of `lab.permissions.needs(CLIENT).without` to
    `lab.permissions.assign`.
    """
    needed = context.lab.permissions.needs(client)
    return Text(escape_text(repr(needed)), permissions=needed.permissions.settings(), line=needed.line)


@PERMISSIONS.verb("forget", example="%natslab permissions forget billing", records="")
@click.argument("client")
def forget(context: Context, client: str) -> Text:
    """Clear a client's recorded activity, so that `permissions needs` ignores what it has done so far."""
    context.lab.permissions.forget(client)
    return Text(escape_text(f"The recorded activity of {client} was cleared."))
