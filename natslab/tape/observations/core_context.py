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
    t: float  # tape seconds
    receivers: tuple[str, ...] = ()
    timed_out: bool = False
    pattern: str = ""  # of the wildcard subscription that was its only receiver
    queue: str = ""  # the group with several members that was its only receiver
    responder: str = ""  # the first
    open_ends: int = 0  # how many `End` events are still to come, of its trace and of its request


class CoreContext(ClusterContext):
    """The recent messages and subscriptions."""

    messages: dict[str, Message] = {}  # by id
    unfinished: dict[str, Message] = {}  # older ones with `open_ends`
    inboxes: dict[str, str] = {}  # reply subject -> the request's id
    accounts: dict[str, bool] = {}  # those of the clients
    subscribers: dict[str, tuple[str, bool]] = {}  # pattern -> its latest client, and whether it is open
    spans: dict[str, tuple[float, float]] = {}  # pattern -> tape seconds of its latest opening and change
    members: dict[str, int] = {}  # "pattern queue" -> the number of its subscriptions
    counted: dict[str, bool] = {}  # "pattern queue client sid" -> whether it is among the `members`
    unconfirmed: dict[str, tuple[str, str]] = {}  # client -> the subject and payload that await a PubAck
    missed: tuple[str, str] | None = None  # the latest of those whose client stopped waiting
    clusters: dict[str, str] = {}  # by server
    mappings: dict[str, dict[str, list[tuple[str, int]]]] = {}  # server -> source -> destinations and weights
    imports: list[tuple[str, str, str]] = []  # the importing account, its pattern, and the exporter
    client_accounts: dict[str, str] = {}
    account_aliases: dict[str, str] = {}  # a leafnode's account -> its other name on the hub
    unread: dict[str, dict[str, int]] = {}  # frozen server -> "subject client" -> the messages sent to it
    instances: dict[str, bool] = {}  # of services, by id
