"""A login attempt: what a client sent in CONNECT, what the server answered, and why."""

from __future__ import annotations

import base64
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from natslab.errors import CommandError

TIMEOUT, CLOSED = "timeout", "connection closed"  # in place of an answer
#: A server's words when it refuses a login, or ends one that was good.
REFUSED = re.compile(
    r"authorization violation|(\w+ )?authentication (expired|revoked)|maximum [a-z ]*connections exceeded",
    re.IGNORECASE,
)
NOT_PUSHED, UNKNOWN_ACCOUNT = "not pushed", "unknown account"
_METHODS = {"jwt": "JWT", "nkey": "nkey", "user": "password", "auth_token": "token"}


@dataclass(frozen=True)
class Reason:
    """Why a login fails: a `label` of a few words, a clause that says it, and the smallest change."""

    label: str
    why: str
    fix: str


@dataclass(frozen=True)
class Attempt:
    """`info` is the server's INFO, `sent` the client's CONNECT; `answer` is "" when it was accepted."""

    info: dict[str, Any]
    sent: dict[str, Any] = field(repr=False)
    connection_type: str = "STANDARD"
    answer: str = ""
    closed: Callable[[], bool] = bool  # whether the client has closed since
    certificate: str = ""  # the PEM file of the one that it showed, if that is known

    @property
    def method(self) -> str:
        """JWT, nkey, password, token, or none."""
        return next((method for key, method in _METHODS.items() if self.sent.get(key)), "none")

    def repeats(self, other: Attempt) -> bool:
        """Whether the same user got the same answer."""
        return self.answer == other.answer and all(
            self.sent.get(key) == other.sent.get(key) for key in _METHODS
        )

    def signed_by(self, public: str) -> bool:
        """Whether the client signed the server's nonce with the seed of that key."""
        from natslab.auth import keys  # slow to import

        try:
            signature = base64.urlsafe_b64decode(self.sent.get("sig", "") + "==")
            return keys.verified(public, self.info.get("nonce", "").encode(), signature)
        except (ValueError, CommandError):
            return False

    def wrong_type(self, allowed: list[str] | str | None) -> Reason | None:
        """The reason, if a user's `allowed_connection_types` leave this connection out."""
        types = [one.upper() for one in ([allowed] if isinstance(allowed, str) else allowed or [])]
        if not types or self.connection_type in types:
            return None
        return Reason(
            "connection type",
            f"it may connect only as {' or '.join(types)}, and this connection is {self.connection_type}",
            f"Connect that way, or add {self.connection_type} to its allowed_connection_types.",
        )


@dataclass(frozen=True)
class Verdict:
    """Who tried to log in, as far as is known, and what stands against it."""

    user: str = ""
    account: str = ""
    reason: Reason | None = None
