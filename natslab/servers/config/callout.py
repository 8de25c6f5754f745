"""An auth callout in nats-server's syntax."""

from __future__ import annotations

import re

from natslab.servers.config.quoting import quote
from natslab.servers.config.syntax import Settings

#: The service has an account to itself: whoever is in it can read every login's secret.
ACCOUNT, USER = "AUTH", "auth"
SUBJECT = "$SYS.REQ.USER.AUTH"


def timeout(settings: Settings) -> float:
    """The seconds for which a server waits for an answer: 1.5, "500ms", "1m30s"."""
    units = {"ms": 0.001, "m": 60, "h": 3600}
    parts = re.findall(r"([\d.]+)([a-z]*)", str(settings["authorization"].get("timeout", 2)))
    return sum(float(number) * units.get(unit, 1) for number, unit in parts)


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
