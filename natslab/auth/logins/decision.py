"""An auth callout's decision on a login, and the explanation for the client."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

from natslab.auth.logins.attempt import Reason, Verdict

_REFUSALS = {
    "refused": (
        "the auth callout rejected the login ({})",
        "Log in with a token that the callout function accepts.",
    ),
    "failed": (
        "the auth callout function failed ({})",
        "Fix the function, then call lab.callout.use(decide) again.",
    ),
    "slow": (
        "the auth callout did not reply within the server's authorization timeout",
        "Make the callout function faster, for example by caching its lookups.",
    ),
    "down": ("the auth callout is down, so the server received no reply", "Start it: %natslab callout start"),
}
#: The labels of the reasons that keep a client waiting.
TIMEOUT_LABELS = ("callout slow", "callout down")
UNREACHED = Reason(
    "callout unreached",
    "the request did not reach the auth callout, which can happen just after a restart",
    "Try again.",
)
_EXPIRED = Reason("expired", "the authorization granted by the auth callout has expired", "Log in again.")
_DROPPED = Reason(
    "grant dropped",
    "the auth callout granted access, but its reply was too late or the server did not accept it",
    "Log in again. See %natslab log for details.",
)


@dataclass
class Decision:
    """An auth callout's decision on connection `cid` of the server with ID `server`.

    `outcome` is "slow" until the function has answered. `client` is the connection's name.
    """

    server: str
    cid: int
    client: str
    outcome: Literal["granted", "refused", "failed", "slow", "down"] = "slow"
    why: str = ""
    user: str = ""
    account: str = ""
    #: In the format of a server's configuration.
    permissions: dict[str, Any] = field(default_factory=dict)

    def verdict(self, answer: str) -> Verdict:
        """Return the Verdict on this login, given the server's `answer` to the client ("": accepted)."""
        if self.outcome == "granted":
            ended = _EXPIRED if "expired" in answer.lower() else _DROPPED
            return Verdict(self.user, self.account, ended if answer else None)
        why, fix = _REFUSALS[self.outcome]
        return Verdict(reason=Reason(f"callout {self.outcome}", why.format(self.why), fix))
