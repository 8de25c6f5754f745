"""The boundaries of the doctor's rules about limits, mirrors, sources and replicas."""

from natslab.operations.doctor import leaks, limits, replication, thresholds
from tests.operations.doctor.rounds import (
    BILLING,
    NOW,
    NS,
    ORDERS,
    ago,
    cases,
    client,
    consumer,
    entry,
    judge,
    shop,
    stream,
    threshold,
)

ACCOUNT = ("SHOP", "", "")


def bounded(messages, billing=None, **fields):
    config = {"config__max_msgs": 100, "config__discard": "new", "state__messages": messages}
    return shop(stream(**config | fields), billing)


def server(*clients, orders=None, **fields):
    return shop(orders, None, *clients, server_stats={"n1": entry(**fields)})


def account(*clients, orders=None, key=ACCOUNT, **fields):
    return shop(orders, None, *clients, accounts={key: entry(**fields)})


def stored(**fields):
    return stream(config__storage="file", state__bytes=900, state__messages=9, **fields)


DISK = {"jetstream__stats__storage": 950, "jetstream__config__max_storage": 1000}
QUOTA = {"storage": 950, "limits__max_storage": 1000}
ACKING = consumer(num_pending=5, ack_floor__last_active=ago(1))
HA = {"jetstream__stats__ha_assets": 4, "jetstream__limits__max_ha_assets": 4}
STREAMS = {"streams": 2, "limits__max_streams": 2}


@cases(
    full=[bounded(100), "full"],
    one_below_full=[
        shop(stream(config__max_msgs=9, config__discard="new", state__messages=8, state__bytes=800)),
        "nearly full (note)",
    ],
    full_discards_old=[bounded(100, config__discard="old")],
    full_but_drained=[bounded(100, ACKING, config__retention="workqueue"), "full (note)"],
    full_and_read=[bounded(100, ACKING), "full"],
    full_in_bytes=[bounded(9, state__bytes=950, config__max_bytes=1000), "full"],
    nearly_full=[bounded(90), "nearly full (note)"],
    filling=[bounded((10, 20)), "filling"],
    filling_but_expiring=[bounded((10, 20), config__max_age=NS)],
    empty=[bounded(0, config__max_msgs=0)],
    connections=[server(client(), client(), connections=2, max_connections=2), "full"],
    disk=[server(orders=stored(), **DISK), "full"],
    disk_of_another_server=[server(orders=stored(server="n2"), **DISK), "nearly full (note)"],
    disk_reserved=[server(orders=stored(config__max_bytes=1000), **DISK)],
    quota=[account(orders=stored(), **QUOTA), "full"],
    quota_of_another_account=[account(key=("OTHER", "", "R3"), tier="R3", **QUOTA), "nearly full (note)"],
    streams=[account(**STREAMS), "at limit (note)"],
    streams_refused=[account(**STREAMS, api__errors=(0, 5)), "at limit"],
    assets_refused=[server(**HA, jetstream__stats__api__errors=(0, 5)), "at limit"],
    consumers=[account(orders=stream(state__consumer_count=3), limits__max_consumers=3), "at limit (note)"],
    subscriptions=[server(client(subscriptions=10), max_subscriptions=10), "full"],
    pulls=[shop(None, consumer(num_waiting=2, config__max_waiting=2)), "full"],
    single_puller=[shop(None, consumer(num_waiting=1, config__max_waiting=1))],
    certificate_expired=[
        server(tls_cert_not_after=ago(-(10**7)), leaf__tls_cert_not_after=ago(60)),
        "expiry",
    ],
    certificate_valid=[server(tls_cert_not_after=ago(-(10**7)))],
    jwt_expires=[account(expires=NOW + 3600), "expiry (note)"],
)
def test_limit_and_expiry_rules(reports, expected, snapshot):
    judge([limits.check_headroom, limits.check_expiry], reports, expected, snapshot)


def copy(origin=None, orders=None, kind="mirror", **fields):
    """COPY mirrors or sources ORDERS; `orders=False` leaves ORDERS out."""
    states = [
        {"name": "ORDERS", **state} for state in (origin if isinstance(origin, tuple) else [origin or {}] * 2)
    ]
    values = tuple(state if kind == "mirror" else [state] for state in states)
    reports = shop(None if orders is False else stream(**{"state__last_seq": 100} | (orders or {})))
    config = {kind: values, f"config__{kind}": values, "config__subjects": [], "state__last_seq": 100}
    reports.streams[ORDERS._replace(stream="COPY")] = stream(**config | fields)
    return reports


BUSY = {"state__last_seq": (100, 200), "state__last_ts": (ago(10), ago(0))}
LEAF = {"external": {"api": "$JS.leaf.API"}}


@cases(
    caught_up=[copy()],
    error=[copy({"error": {"description": "stream not found"}}), "origin lost"],
    error_but_sealed=[copy({"error": {"description": "stream not found"}}, config__sealed=True)],
    never_answered=[copy({"active": -1, **LEAF}), "origin lost"],
    silent=[copy({"active": 60 * NS}), "origin lost"],
    deleted=[copy(orders=False), "origin lost"],
    in_another_domain=[copy(LEAF, orders=False)],
    dead_filter=[copy({"filter_subject": "order.>"}), "filter matches nothing"],
    live_filter=[copy({"filter_subject": "orders.eu"})],
    stored_twice=[
        copy(None, BUSY, "sources", config__subjects=["orders.*"], state__last_seq=(100, 300)),
        "stored twice",
    ],
    shared_subject_idle=[
        copy(None, None, "sources", config__subjects=["orders.*"], state__last_seq=(100, 300))
    ],
    stored_once=[copy(None, BUSY, "sources", config__subjects=["orders.*"], state__last_seq=(100, 200))],
    ahead=[copy(orders={"state__last_seq": 3}), "mirror ahead"],
    stalled=[copy(orders=BUSY), "copy stalled"],
    stalled_with_lag=[copy({"lag": 7}), "copy stalled"],
    burst_on_its_way=[copy(orders=BUSY | {"state__last_ts": (ago(500), ago(0))})],
    old_copies=[copy(orders=BUSY, state__last_seq=(100, 150), state__last_ts=ago(100)), "mirror behind"],
    old_but_idle=[copy(state__last_ts=ago(100))],
    lag_grows=[copy(({"lag": 1000}, {"lag": 2000}), BUSY, state__last_seq=(100, 150)), "mirror behind"],
)
def test_mirror_and_source_rules(reports, expected, snapshot):
    judge([replication.check_origins], reports, expected, snapshot)


def replicated(n2=None, follower=None, replicas=2, stats_span=10, **fields):
    peers = [{"name": "n2", "current": True, "active": 1} | (n2 or {})]
    state = {"state__last_seq": 5000, "state__messages": 5000}
    cluster = {"cluster__leader": "n1", "cluster__replicas": peers, "config__num_replicas": replicas}
    return shop(
        stream(**state | cluster | fields),
        followers={ORDERS: [entry(server="n2", **state | follower)]} if follower else {},
        servers={"n1": {}, "n2": {}},
        varz={"n1": {}, "n2": {}},
        server_stats={"n1": entry(span=stats_span)},
    )


LAGS = {"current": False, "lag": 2000}
ELECTED = {"cluster__leader_since": (ago(500), ago(1))}


@cases(
    healthy=[replicated(follower={"state__messages": 5000})],
    lags=[replicated(LAGS), "replica lags"],
    lags_own_threshold=[replicated(LAGS, **threshold("peer-lag-critical"))],
    missing=[replicated(replicas=3), "replica missing"],
    differs=[replicated(follower={"state__messages": 4000}), "replica differs"],
    differs_while_removing=[replicated(follower={"state__messages": 4000}, state__messages=(5000, 4500))],
    election=[replicated(**ELECTED), "leader changes"],
    election_after_restart=[replicated(**ELECTED, stats_span=0)],
    silent_peer=[replicated({"current": False, "active": 60 * NS}), "replica offline"],
    leaderless_consumer=[shop(stream(), leaderless={BILLING: entry()}), "no leader"],
    leaderless_with_its_stream=[shop(leaderless={BILLING: entry()})],
)
def test_replica_rules(reports, expected, snapshot):
    rules = [
        replication.check_replicas,
        replication.check_elections,
        replication.check_unresponsive_peers,
        replication.check_leaderless_consumers,
    ]
    judge(rules, reports, expected, snapshot)


@cases(
    consumer=[shop(None, consumer(num_pending=10, **threshold("unprocessed-critical", 10))), "threshold"],
    consumer_below=[shop(None, consumer(num_pending=9, **threshold("unprocessed-critical", 10)))],
    duration=[shop(None, consumer(**threshold("last-ack-critical", "5m"))), "threshold"],
    few_messages=[shop(stream(state__messages=3, **threshold("msgs-warn", 5))), "threshold (note)"],
    replicas=[shop(stream(**threshold("peer-expect", 3))), "threshold"],
    source_lag=[shop(stream(sources=[{"name": "A", "lag": 9}], **threshold("lag-critical", 5))), "threshold"],
    not_a_number=[shop(stream(**threshold("msgs-warn", "many")))],
)
def test_thresholds_from_metadata(reports, expected, snapshot):
    judge([thresholds.check_thresholds], reports, expected, snapshot)


def inboxes(earlier, current):
    lists = tuple([{"subject": f"_INBOX.{n}"} for n in numbers] for numbers in (earlier, current))
    return shop(
        None, None, client(subscriptions=(len(earlier), len(current)), subscriptions_list_detail=lists)
    )


def pool(old, new, **fields):
    return shop(None, None, *[client()] * old, *[client(span=0)] * new, **fields)


@cases(
    inboxes=[inboxes(range(200), range(210)), "subscription leak"],
    inboxes_replaced=[inboxes(range(200), range(100, 310))],
    inboxes_grow_slowly=[inboxes(range(200), range(201))],
    consumers=[shop(stream(state__consumer_count=(200, 210))), "consumer leak"],
    connections=[pool(200, 5), "connection leak"],
    few_connections=[pool(20, 5)],
    connections_also_end=[pool(200, 5, closed={("n1", 0, ""): client(stop=ago(1))})],
    messages=[shop(stream(state__messages=(1, 9), state__bytes=(100, 900))), "no limits (note)"],
    deletes=[shop(stream(state__messages=101, state__num_deleted=2_000_000)), "interior deletes (note)"],
    few_deletes=[shop(stream(state__messages=101, state__num_deleted=50_000))],
    deletes_in_a_huge_stream=[shop(stream(state__messages=10**8, state__num_deleted=2_000_000))],
)
def test_leak_rules(reports, expected, snapshot):
    judge(
        [
            leaks.check_subscriptions,
            leaks.check_consumers,
            leaks.check_connections,
            leaks.check_unlimited_streams,
            leaks.check_interior_deletes,
        ],
        reports,
        expected,
        snapshot,
    )
