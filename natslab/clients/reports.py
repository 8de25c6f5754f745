"""The servers' monitoring reports, and stream and consumer info, as typed objects; `decode` creates them.

Fields have nats-server's names, and only those that natslab reads are declared. One that is missing or null
has its zero value, as in Go. Durations are nanoseconds, and timestamps are RFC 3339 text.
"""
# ruff: noqa: D101 (a class without a docstring is the server's type of that name)

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, TypeVar

import msgspec

from natslab.errors import ClientError

Json = dict[str, Any]

#: The exceptions that a damaged or forged report can cause in code that reads its JSON.
MALFORMED = (LookupError, TypeError, AttributeError, ValueError, ArithmeticError, RecursionError)


class ReportError(ClientError, ValueError):
    """A field of a report has the wrong type."""


class Part(msgspec.Struct, frozen=True, gc=False):
    """A group of fields in a report. It is false if all are zero, as when the server omits it."""

    def __bool__(self) -> bool:
        return self != type(self)()


class Record(msgspec.Struct, gc=False):
    """A report, or an entry of one, that keeps the server's whole JSON in `raw`."""

    nested: ClassVar[tuple[str, ...]] = ()  # the fields that hold further records
    raw: Json = {}


class PeerInfo(Part, frozen=True):
    name: str = ""
    peer: str = ""  # its ID
    current: bool = False
    offline: bool = False
    active: int = 0  # the time since its last message
    lag: int = 0


class _Group(Part, frozen=True):
    name: str = ""  # of the cluster
    leader: str = ""
    replicas: list[PeerInfo] = []  # without the reporting server, unless there is no leader

    @property
    def members(self) -> tuple[str, ...]:
        """The sorted names of the leader and the listed replicas."""
        return tuple(sorted({self.leader, *(peer.name for peer in self.replicas)} - {""}))


class ClusterInfo(_Group, frozen=True):
    raft_group: str = ""
    leader_since: str = ""  # only in the leader's own report
    traffic_account: str = ""  # reported from nats-server 2.11.9, like `leader_since`
    desired: Json = {}  # a move or a change of size that is under way

    @property
    def is_taking_over(self) -> bool:
        """In a leader's own report, whether it has yet to commit its first entry, and so accepts nothing."""
        return bool(self.traffic_account and not self.leader_since)


class MetaClusterInfo(_Group, frozen=True):
    peer: str = ""  # the leader's ID
    cluster_size: int = 0
    quorum_needed: int = 0  # since 2.15
    pending: int = 0


class _Config(Part, frozen=True):
    num_replicas: int = 0
    metadata: dict[str, str] = {}

    @property
    def api_level(self) -> int:
        """The JetStream API level that the stream or consumer needs; 0 if it is unknown."""
        level = self.metadata.get("_nats.req.level", "")
        return int(level) if level.isdecimal() and len(level) < 10 else 0


class StreamConfig(_Config, frozen=True):
    name: str = ""
    subjects: list[str] = []
    storage: str = ""
    retention: str = ""
    mirror: Json = {}
    sources: list[Json] = []
    no_ack: bool = False
    allow_msg_ttl: bool = False
    allow_msg_schedules: bool = False
    max_msgs: int = 0
    max_msgs_per_subject: int = 0
    max_bytes: int = 0
    max_age: int = 0
    max_consumers: int = 0


class ConsumerConfig(_Config, frozen=True):
    durable_name: str = ""
    description: str = ""
    deliver_subject: str = ""


class StreamState(Part, frozen=True):
    messages: int = 0
    bytes: int = 0
    first_seq: int = 0
    first_ts: str = ""
    last_seq: int = 0
    last_ts: str = ""
    num_subjects: int = 0
    consumer_count: int = 0


class SequenceInfo(Part, frozen=True):
    consumer_seq: int = 0
    stream_seq: int = 0
    last_active: str = ""


class PriorityGroup(Part, frozen=True):
    group: str = ""
    pinned_client_id: str = ""


class RaftGroupDetail(Part, frozen=True):
    name: str = ""
    raft_group: str = ""


class Asset(Record):
    """One server's report of a stream or consumer. `Jsz.iter_streams` sets `clustered` and `replicated`."""

    name: str = ""
    created: str = ""
    cluster: ClusterInfo = ClusterInfo()
    clustered: bool = False  # the server is known to be in a cluster
    replicated: bool = False  # the configuration was requested, and asks for several replicas

    def is_led_by(self, server: str) -> bool:
        """Return whether `server`, which sent this report, leads the stream or consumer.

        A server without a RAFT group for the asset names itself, or reports no `cluster` for a consumer. That
        is true of a single replica, but not of a server that has just started and has yet to rejoin a group.
        A leader that is cut off keeps its claim for a while; the later `leader_since` is the valid one.
        """
        if not self.cluster:
            return not self.clustered
        is_rejoining = self.replicated and not (self.cluster.raft_group or self.cluster.replicas)
        return self.cluster.leader == server and not (self.clustered and is_rejoining)


class ConsumerInfo(Asset):
    config: ConsumerConfig = ConsumerConfig()
    delivered: SequenceInfo = SequenceInfo()
    ack_floor: SequenceInfo = SequenceInfo()
    num_pending: int = 0
    num_ack_pending: int = 0
    num_waiting: int = 0
    push_bound: bool = False
    paused: bool = False
    priority_groups: list[PriorityGroup] = []


class StreamInfo(Asset):
    """A stream in JSZ, or a reply to STREAM.INFO, which has no `name`, account or consumers."""

    nested = ("consumer_detail",)
    account: str = ""  # its name; `Jsz.iter_streams` sets it and `account_id`
    account_id: str = ""
    config: StreamConfig = StreamConfig()
    state: StreamState = StreamState()
    mirror: Json = {}
    sources: list[Json] = []
    consumer_detail: list[ConsumerInfo] = []
    stream_raft_group: str = ""
    consumer_raft_groups: list[RaftGroupDetail] = []


class AccountDetail(Record):
    nested = ("stream_detail",)
    name: str = ""
    id: str = ""
    stream_detail: list[StreamInfo] = []


class ApiStats(Part, frozen=True):
    level: int = 0
    total: int = 0
    errors: int = 0


class JetStreamConfig(Part, frozen=True):
    store_dir: str = ""
    domain: str = ""
    max_memory: int = 0
    max_storage: int = 0


class JetStreamStats(Record):
    memory: int = 0
    storage: int = 0
    ha_assets: int = 0
    api: ApiStats = ApiStats()


class Jsz(JetStreamStats):
    nested = ("account_details",)
    now: str = ""
    disabled: bool = False
    config: JetStreamConfig = JetStreamConfig()
    streams: int = 0
    consumers: int = 0
    messages: int = 0
    bytes: int = 0
    meta_cluster: MetaClusterInfo = MetaClusterInfo()
    account_details: list[AccountDetail] = []

    def iter_streams(self, *, clustered: bool = False) -> Iterator[StreamInfo]:
        """Yield the streams of all accounts, each with its account, and its consumers in `consumer_detail`.

        Pass `clustered` if the server is known to be in a cluster: just after its start, it reports none.
        """
        clustered = clustered or bool(self.meta_cluster)
        for account in self.account_details:
            for stream in account.stream_detail:
                stream.account, stream.account_id = account.name, account.id
                stream.clustered, stream.replicated = clustered, stream.config.num_replicas > 1
                for consumer in stream.consumer_detail:
                    # An ephemeral consumer of a limits stream has one replica by default.
                    inherits = consumer.config.durable_name or stream.config.retention not in ("", "limits")
                    count = consumer.config.num_replicas or (stream.config.num_replicas if inherits else 1)
                    consumer.clustered, consumer.replicated = clustered, count > 1
                yield stream


class JetStreamVarz(Record):
    config: JetStreamConfig = JetStreamConfig()
    stats: JetStreamStats = msgspec.field(default_factory=JetStreamStats)


class GatewayVarz(Part, frozen=True):
    gateways: list[Json] = []  # those that are configured


class Load(Record):
    """The fields that STATSZ and VARZ share."""

    mem: int = 0
    cpu: int | float = 0


class Varz(Load):
    now: str = ""
    version: str = ""
    uptime: str = ""
    cores: int = 0
    auth_required: bool = False
    tls_required: bool = False
    tls_cert_not_after: str = ""
    max_connections: int = 0
    max_payload: int = 0
    max_control_line: int = 0
    max_pending: int = 0
    connections: int = 0
    subscriptions: int = 0
    routes: int = 0
    slow_consumers: int = 0
    in_msgs: int = 0
    out_msgs: int = 0
    in_bytes: int = 0
    out_bytes: int = 0
    jetstream: JetStreamVarz = msgspec.field(default_factory=JetStreamVarz)
    gateway: GatewayVarz = GatewayVarz()


class Subscription(Record):
    subject: str = ""
    qgroup: str = ""
    sid: str = ""
    max: int = 0


class Connection(Record):
    """A connection of a client, route, gateway or leafnode; each kind fills only some of the fields."""

    nested = ("subscriptions_list_detail",)
    cid: int = 0
    kind: str = ""
    name: str = ""  # of a gateway: the other server's ID
    mqtt_client: str = ""
    lang: str = ""
    version: str = ""
    account: str = ""
    authorized_user: str = ""
    ip: str = ""
    port: int = 0
    start: str = ""
    stop: str = ""
    reason: str = ""
    uptime: str = ""
    idle: str = ""
    rtt: str = ""
    in_msgs: int = 0
    out_msgs: int = 0
    in_bytes: int = 0
    out_bytes: int = 0
    subscriptions: int = 0
    pending_bytes: int = 0
    subscriptions_list: list[str] = []
    subscriptions_list_detail: list[Subscription] = []
    rid: int = 0
    remote_id: str = ""
    remote_name: str = ""
    is_spoke: bool = False
    compression: str = ""

    @property
    def client_name(self) -> str:
        """The client's name, or its MQTT client ID; "" if it has neither."""
        return self.name or self.mqtt_client

    @property
    def address(self) -> str:
        """The other end, as `ip:port`."""
        return f"{self.ip}:{self.port}"


class Gateway(Record):
    nested = ("connection",)
    configured: bool = False
    connection: Connection = msgspec.field(default_factory=Connection)
    accounts: list[Json] = []


class Connections(Record):
    """CONNZ, ROUTEZ, LEAFZ or GATEWAYZ; each fills only its own fields."""

    nested = ("connections", "routes", "leafs", "outbound_gateways", "inbound_gateways")
    connections: list[Connection] = []
    routes: list[Connection] = []
    leafs: list[Connection] = []
    port: int = 0  # on which the server accepts gateways
    outbound_gateways: dict[str, Gateway] = {}  # by cluster
    inbound_gateways: dict[str, list[Gateway]] = {}

    def iter_gateways(self) -> Iterator[tuple[str, str, Gateway]]:
        """Yield ("Outbound" or "Inbound", the other cluster, gateway) for each gateway connection."""
        yield from (("Outbound", cluster, gateway) for cluster, gateway in self.outbound_gateways.items())
        for cluster, gateways in self.inbound_gateways.items():
            yield from (("Inbound", cluster, gateway) for gateway in gateways)


class Share(Part, frozen=True):
    """An account's export or import."""

    type: str = ""
    subject: str = ""
    approved_accounts: list[str] = []
    token_req: bool = False
    account: str = ""
    local_subject: str = ""


class AccountInfo(Record):
    is_system: bool = False
    jetstream_enabled: bool = False
    client_connections: int = 0
    leafnode_connections: int = 0
    exports: list[Share] = []
    imports: list[Share] = []


class Healthz(Record):
    status: str = ""
    status_code: int = 0
    errors: list[Json] = []


R = TypeVar("R", bound=Record)


def decode(kind: type[R], data: Mapping[str, Any] | None) -> R:
    """Return a report's JSON, which is not changed, as a `kind`. Raises ReportError for a wrong type."""
    try:
        try:
            record = msgspec.convert(data or {}, kind, strict=False)
        except msgspec.ValidationError:  # nulls are rare in large reports, and removing them is slow
            record = msgspec.convert(_without_nulls(data), kind, strict=False)
    except (msgspec.ValidationError, RecursionError) as e:
        raise ReportError(
            f"A report does not have nats-server's format: {e}.",
            "If it comes from an archive, create a new one with: %nats audit gather",
        ) from None
    _keep_raw(record, data or {})
    return record


def _without_nulls(data: Any) -> Any:
    """Return a copy of JSON without the nulls that Go writes for nil slices, maps and pointers."""
    if isinstance(data, dict):
        return {key: _without_nulls(value) for key, value in data.items() if value is not None}
    return [_without_nulls(item) for item in data if item is not None] if isinstance(data, list) else data


def _keep_raw(value: Any, raw: Any) -> None:
    """Set `raw` in a record, or in those of a list or dict, and in the records nested in them."""
    if isinstance(value, Record):
        value.raw = raw
        for name in value.nested:
            if child := raw.get(name):
                _keep_raw(getattr(value, name), child)
    elif isinstance(value, list):
        for record, item in zip(value, (item for item in raw if item is not None), strict=True):
            _keep_raw(record, item)
    else:
        for key, record in value.items():
            _keep_raw(record, raw[key])
