"""`nats auth`: manage operators, accounts and users as signed JWTs, in the folder layout of `nsc`."""

from __future__ import annotations

from natslab.commands.common.registry import NATS

AUTH = NATS.group(
    "auth",
    help="Operators, accounts and users by signed claims (JWT), in the folders that nsc reads.",
    why=(
        "An operator signs accounts, an account signs users. A server in operator mode knows the operator's "
        "key and trusts what is signed, so accounts and users are made without touching the server. "
        "The claims and the seeds of their keys lie in files on this machine."
    ),
)
