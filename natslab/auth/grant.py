"""The argument and the result of an auth callout's decision function."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class AuthRequest:
    """What a client sent to log in, as passed to the function of `lab.callout.use`. None of it is verified.

    Attributes
    ----------
    token, user, password: the credentials; "" for those that were not sent.
    name: the connection's name, or the MQTT client ID; may be "".
    type: the kind of connection: "nats", "websocket" or "mqtt".

    Examples
    --------
    >>> def decide(request: AuthRequest) -> Grant | None:
    ...     claims = lab.callout.introspect(request.token)
    ...     return Grant(claims["sub"]) if claims else None
    >>> lab.callout.use(decide)
    """

    token: str = field(default="", repr=False)
    user: str = ""
    password: str = field(default="", repr=False)
    name: str = ""
    type: str = "nats"


@dataclass(frozen=True)
class Grant:
    """The result with which the function of `lab.callout.use` admits a client.

    Parameters
    ----------
    user: the name under which the client is logged in.
    account: the account that it joins; by default the learner's.
    pub_allow, sub_allow: the only subjects that it may use; all if omitted, none if empty.
    pub_deny, sub_deny: subjects that it may not use, even if they are allowed.
    allow_responses: whether it may reply once to each request, whatever the reply subject.
    expires: seconds until the server closes the connection; by default never.

    The login is refused if the user is empty, the account does not exist, or a subject is invalid.

    Examples
    --------
    >>> lab.callout.use(lambda request: Grant("guest", pub_allow="orders.*", expires=3600))
    """

    user: str
    account: str = "A"
    pub_allow: str | Sequence[str] | None = None
    pub_deny: str | Sequence[str] = ()
    sub_allow: str | Sequence[str] | None = None
    sub_deny: str | Sequence[str] = ()
    allow_responses: bool = False
    expires: float | None = None
