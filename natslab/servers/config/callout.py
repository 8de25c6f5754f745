"""An auth callout in nats-server's syntax."""

from __future__ import annotations

from natslab._util.times import (
    parse_duration,
)
from natslab.servers.config.quoting import quote
from natslab.servers.config.syntax import Settings

#: The service has an account to itself: whoever is in it can read every login's secret.
ACCOUNT, USER = "AUTH", "auth"
SUBJECT = "$SYS.REQ.USER.AUTH"
_DEFAULT_TIMEOUT = 2.0  # seconds; nats-server's own


def timeout(settings: Settings) -> float:
    """The seconds for which a server waits for an answer: 1.5, "500ms", "1m30s"."""
    value = str(settings["authorization"].get("timeout"))
    return parse_duration(value.removeprefix("+")) or _DEFAULT_TIMEOUT


def callout_text(issuer: str) -> list[str]:
    """The block `authorization`, if there is an `issuer`: the public key that signs the answers."""
    if not issuer:
        return []
    return [
        "authorization {",
        "  timeout: 1.5",  # with the usual 2 s, chance decides whether client or server gives up first
        "  auth_callout {",
        f"    issuer: {quote(issuer)}",
        f"    account: {ACCOUNT}",
        f"    auth_users: [{USER}]",
        # Spares the configured users of all other accounts. Listing them would take a restart for each.
        f"    allowed_accounts: [{ACCOUNT}]",
        "  }",
        "}",
    ]
