"""The auth callout part of a nats-server configuration."""

from __future__ import annotations

from natslab._util.times import parse_duration
from natslab.servers.config.quoting import quote
from natslab.servers.config.syntax import Settings

#: The service has a dedicated account, because any user in it can read every login's secret.
ACCOUNT, USER = "AUTH", "auth"
SUBJECT = "$SYS.REQ.USER.AUTH"
_DEFAULT_TIMEOUT = 2.0  # seconds; nats-server's own


def get_timeout(settings: Settings) -> float:
    """Return the authorization timeout in seconds (set as 1.5, "500ms" or "1m30s"); 2 by default."""
    value = str(settings["authorization"].get("timeout"))
    return parse_duration(value.removeprefix("+")) or _DEFAULT_TIMEOUT


def format_callout(issuer: str) -> list[str]:
    """Return the lines of the `authorization` block; [] without `issuer`, the replies' signing key."""
    if not issuer:
        return []
    return [
        "authorization {",
        "  timeout: 1.5",  # with the default 2 s, client and server would race to time out
        "  auth_callout {",
        f"    issuer: {quote(issuer)}",
        f"    account: {ACCOUNT}",
        f"    auth_users: [{USER}]",
        # Exempts the configured users of all other accounts. Listing them would need a restart per user.
        f"    allowed_accounts: [{ACCOUNT}]",
        "  }",
        "}",
    ]
