"""`nats auth`: manage operators, accounts and users as signed JWTs, in the folder layout of `nsc`."""

from __future__ import annotations

from natslab.commands.common.registry import NATS

AUTH = NATS.group(
    "auth",
    help="Manage operators, accounts and users as signed JWTs, stored in the same folders that nsc uses.",
    why=(
        "An operator signs accounts, and an account signs users. A server in operator mode trusts "
        "everything signed under the operator's key, so you can create accounts and users without "
        "changing its configuration. The JWTs and the seeds of their keys are stored in files on this "
        "machine."
    ),
)
