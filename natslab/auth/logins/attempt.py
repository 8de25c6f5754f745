"""A login attempt (the client's CONNECT and the server's answer), and the verdict on it."""

from __future__ import annotations

import base64
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from natslab.errors import CommandError

TIMEOUT, CLOSED = "timeout", "connection closed"  # stand in for an answer
#: Matches the error with which a server refuses a login, or ends an accepted one.
REFUSED = re.compile(
    r"authorization violation|(\w+ )?authentication (expired|revoked)|maximum [a-z ]*connections exceeded",
    re.IGNORECASE,
)
NOT_PUSHED, UNKNOWN_ACCOUNT = "not pushed", "unknown account"
_METHODS = {"jwt": "JWT", "nkey": "nkey", "user": "password", "auth_token": "token"}


@dataclass(frozen=True)
class Reason:
    """Why a login fails: a short `label`, an explanatory clause (`why`), and the smallest `fix`."""

    label: str
    why: str
    fix: str


@dataclass(frozen=True)
class Attempt:
    """A login attempt: the server's INFO, the client's CONNECT (`sent`), and the error (`answer`).

    `answer` is "" if the login was accepted.
    """

    info: dict[str, Any]
    sent: dict[str, Any] = field(repr=False)
    connection_type: str = "STANDARD"
    answer: str = ""
    closed: Callable[[], bool] = bool  # whether the client has closed since
    certificate: str = ""  # the PEM file of the client's certificate, if known

    @property
    def method(self) -> str:
        """The authentication method: "JWT", "nkey", "password", "token" or "none"."""
        return next((method for key, method in _METHODS.items() if self.sent.get(key)), "none")

    def repeats(self, other: Attempt) -> bool:
        """Return whether `other` sent the same user, nkey, JWT or token, and got the same answer."""
        return self.answer == other.answer and all(
            self.sent.get(key) == other.sent.get(key) for key in _METHODS
        )

    def is_signed_by(self, public: str) -> bool:
        """Return whether the client signed the server's nonce with the seed of the public key `public`."""
        from natslab.auth import keys  # slow to import

        try:
            signature = base64.urlsafe_b64decode(self.sent.get("sig", "") + "==")
            return keys.verify(public, self.info.get("nonce", "").encode(), signature)
        except (ValueError, CommandError):
            return False

    def find_type_fault(self, allowed: list[str] | str | None) -> Reason | None:
        """Return a Reason if the `allowed` connection types exclude this connection's type; else None.

        An empty or None `allowed` permits all types.
        """
        types = [name.upper() for name in ([allowed] if isinstance(allowed, str) else allowed or [])]
        if not types or self.connection_type in types:
            return None
        return Reason(
            "connection type",
            f"the user may only connect as {' or '.join(types)}, but this connection is "
            f"{self.connection_type}",
            f"Use an allowed connection type, or add {self.connection_type} to the user's "
            "allowed_connection_types.",
        )


@dataclass(frozen=True)
class Verdict:
    """The user and account of a login attempt, if known, and the `reason` why it fails, if any."""

    user: str = ""
    account: str = ""
    reason: Reason | None = None
