"""Let commands take a stream or bucket under its name in views, such as ORDERS@SHOP."""

from __future__ import annotations

from natslab.commands.common.context import Context
from natslab.errors import CommandError


def select_account(context: Context) -> None:
    """Remove @ACCOUNT from the command's stream or bucket, and log in as a user of that lab account.

    Changes `context.values` and `context.common`. A --user is respected; otherwise an unrestricted user
    is preferred. Raises CommandError if the account has no such user.
    """
    lab = context.session.lab
    for key in ("stream", "bucket"):
        name, _, suffix = str(context.values.get(key)).rpartition("@")
        if (
            not name
            or lab is None
            or context.is_external
            or suffix not in lab.fleet.accounts.application_accounts
        ):
            continue
        users = sorted(
            lab.fleet.accounts.application_accounts[suffix].users,
            key=lambda user: bool(user.publish_allow or user.publish_deny),
        )
        names = [user.name for user in users]
        if not names or (context.lab_user and context.lab_user not in names):
            raise CommandError(
                f"{name[:60]} is in the account {suffix}, so this command needs a user of that account.",
                f"Add --user {names[0]}."
                if names
                else f"To add one, run: %natslab user add NAME --account {suffix}",
            )
        context.values[key] = name
        context.common["user"] = context.lab_user or names[0]
