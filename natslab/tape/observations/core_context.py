"""The part of the context that is about core NATS."""

import msgspec

from natslab.tape.observations.cluster_context import ClusterContext


class Message(msgspec.Struct, array_like=True, gc=False):
    """A published message."""

    client: str
    subject: str
    payload: str
    timeout: float
    is_reply: bool
    receivers: tuple[str, ...] = ()
    timed_out: bool = False


class CoreContext(ClusterContext):
    """The recent messages and subscriptions."""

    messages: dict[str, Message] = {}  # by id
    inboxes: dict[str, str] = {}  # reply subject -> the request's id
    accounts: dict[str, bool] = {}  # those of the clients
    subscribers: dict[str, tuple[str, bool]] = {}  # pattern -> its latest client, and whether it is open
    unconfirmed: dict[str, tuple[str, str]] = {}  # client -> the subject and payload that await a PubAck
    missed: tuple[str, str] | None = None  # the latest of those whose client stopped waiting
