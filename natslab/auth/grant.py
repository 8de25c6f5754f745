"""What the function behind an auth callout is asked, and what it answers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class AuthRequest:
    """An authorization request: what a client sent to log in. Nobody has checked any of it.

    `name` is the connection's, `type` is nats, websocket or mqtt. What was not sent is "".
    """

    token: str = field(default="", repr=False)
    user: str = ""
    password: str = field(default="", repr=False)
    name: str = ""
    type: str = "nats"


@dataclass(frozen=True)
class Grant:
    """Lets a client in, as `user` of `account`.

    Parameters
    ----------
    pub_allow, sub_allow: the only subjects that it may use; all when left out, none when empty.
    pub_deny, sub_deny: exceptions from those.
    allow_responses: it may answer each request once, whatever the reply subject.
    expires: seconds after which the server closes the connection; never when left out.
    """

    user: str
    account: str = "A"
    pub_allow: str | Sequence[str] | None = None
    pub_deny: str | Sequence[str] = ()
    sub_allow: str | Sequence[str] | None = None
    sub_deny: str | Sequence[str] = ()
    allow_responses: bool = False
    expires: float | None = None
