"""The boundaries of the doctor's rules about servers and their links."""

import pytest

from natslab.operations.doctor import error_counters, links, servers, shape
from natslab.operations.doctor.engine import RuleEngine
from natslab.operations.doctor.reports import ServerLink
from tests.operations.doctor.rounds import NS, ORDERS, ago, cases, client, entry, judge, shop, stream

SILENT = {"n2": {"id": "N2", "time": ago(30), "cluster": "C1"}}


def led(active, **fields):
    peers = [{"name": "n2", "current": False, "active": active}]
    return stream(cluster__leader="n1", cluster__replicas=peers, state__messages=1, **fields)


def meta(*names, leader=""):
    return [entry(server=name, domain="", cluster__leader=leader, cluster__cluster_size=3) for name in names]


@cases(
    down=[shop(silent=SILENT), "server down"],
    down_with_a_stream=[shop(silent=SILENT, missing={ORDERS: "n2"}), "server down"],
    down_by_its_leader=[shop(led(60 * NS)), "server down"],
    heard_just_now=[shop(led(NS))],
    lame_duck=[shop(silent=SILENT, lame_ducks={"N2": 5}), "server down (note)"],
    stream_missing=[shop(missing={ORDERS: "n1"}), "stream missing"],
    election=[shop(meta=meta("n1", "n2")), "no meta leader"],
    no_majority=[shop(meta=meta("n1")), "no meta leader"],
    led=[shop(meta=meta("n1", "n2", leader="n1"))],
)
def test_server_down_and_meta_leader_rules(reports, expected, snapshot):
    judge([servers.check_servers_down, servers.check_meta_leader], reports, expected, snapshot)


def network(varz, *connected, reported="", clusters=None, **fields):
    """Servers with their VARZ and links; `reported` is the kind of link that all of them have listed."""
    names = dict.fromkeys(varz, "C1") | (clusters or {})
    return shop(
        varz=varz,
        servers={name: {"cluster": cluster} for name, cluster in names.items()},
        links=[ServerLink(*link) for link in connected],
        link_reports={(name, reported) for name in varz},
        **fields,
    )


def member(remotes):
    return {"remotes": remotes, "cluster": {"cluster_port": 6222, "urls": ["a:6222", "b:6222"]}}


GATEWAY = {"gateway": {"name": "C1", "gateways": [{"name": "C1"}, {"name": "WEST", "urls": ["w:7222"]}]}}
REMOTES = {"leaf": {"remotes": [{"local_account": "SHOP", "urls": ["hub:7422"]}]}, "leafnodes": 1}
TWO_HUBS = [("edge", "leafnode", hub, "", "SHOP", True) for hub in ("h1", "h2")]
BACKED_UP = {"pending_bytes": (100_000, 200_000), "out_bytes": (0, 100_000)}


@cases(
    routes=[network({"n1": member(1), "n2": member(1)})],
    route_down=[network({"n1": member(0), "n2": member(0)}, reported="route"), "route down"],
    route_never_up=[network({"n1": member(0)}), "route down"],
    route_to_a_server_that_is_down=[network({"n1": member(0)}, silent=SILENT)],
    gateway=[network({"n1": GATEWAY}, ("n1", "gateway", "w1", "WEST"), reported="gateway")],
    gateway_down=[network({"n1": GATEWAY}), "gateway down"],
    gateway_missing_on_one=[network({"n1": GATEWAY, "n2": {}}, clusters={"w1": "WEST"}), "gateway down"],
    leafnode=[network({"n1": REMOTES})],
    leafnode_only_inbound=[network({"n1": REMOTES}, reported="leafnode"), "leafnode down"],
    two_links_one_cluster=[network({}, *TWO_HUBS, clusters={"h1": "HUB", "h2": "HUB"}), "leafnode loop"],
    two_links_unknown=[network({}, *TWO_HUBS), "leafnode loop (note)"],
    two_hubs=[network({}, *TWO_HUBS, clusters={"h1": "A", "h2": "B"})],
    import_broken=[shop(claims={"SHOP": {"missing_imports": ["prices.>"]}}), "import broken"],
    not_reading=[shop(None, None, client(**BACKED_UP)), "not reading"],
    reading=[shop(None, None, client(**BACKED_UP | {"out_bytes": (0, 900_000)}))],
    backed_up_briefly=[shop(None, None, client(**BACKED_UP, span=2))],
)
def test_link_rules(reports, expected, snapshot):
    rules = [
        links.check_routes,
        links.check_gateways,
        links.check_gateway_members,
        links.check_leafnodes,
        links.check_duplicate_leafnodes,
        links.check_imports,
        links.check_stalled_connections,
    ]
    judge(rules, reports, expected, snapshot)


def leaderless(sizes, remotes=2, peers=(), varz=None, **fields):
    """Three servers that list two routes, and whose meta group has these sizes in their reports."""
    names, replicas = ("a", "b", "c"), [{"name": name} for name in peers]
    group = [
        entry(server=name, domain="", cluster__cluster_size=size, cluster__replicas=replicas)
        for name, size in zip(names, sizes, strict=True)
    ]
    report = member(remotes) | {"jetstream": {"config": {"max_storage": 1}}} | (varz or {})
    return network(dict.fromkeys(names, report), meta=group, **fields)


@pytest.mark.parametrize(
    ("reports", "is_stale"),
    [
        pytest.param(leaderless((3, 5, 5), peers=["n1", "a"]), True, id="renamed"),
        pytest.param(leaderless((7, 7, 7)), True, id="scaled down"),
        pytest.param(leaderless((3, 3, 3), peers=["Server name unknown at this time"]), True, id="replaced"),
        pytest.param(leaderless((3, 3, 3), peers="abc"), False, id="election"),
        pytest.param(leaderless((7, 7, 7), remotes=0), False, id="routes down"),
        pytest.param(leaderless((6, 6, 6), varz=GATEWAY), False, id="other cluster down"),
        pytest.param(leaderless((7, 7, 7), silent=SILENT), False, id="server just stopped"),
    ],
)
def test_peer_remove_is_advised_only_if_no_link_explains_the_missing_members(reports, is_stale, snapshot):
    (candidate,) = servers.check_meta_leader(reports)
    assert ("peer-remove" in candidate.finding.advice) == is_stale
    judge([servers.check_meta_leader], reports, ["no meta leader"], snapshot)


TWINS = {"n2": [{"server_id": "A"}, {"server_id": "B"}]}


@cases(
    duplicate=[network({"n1": member(2), "n2": member(1)}, namesakes=TWINS), "duplicate name"],
    two_clusters_with_the_same_names=[network({"n1": member(1), "n2": member(1)}, namesakes=TWINS)],
    outdated=[shop(servers={"n1": {"ver": "2.12.8"}, "n2": {"ver": "2.9.16"}}), "old version (note)"],
    previous_series=[shop(servers={"n1": {"ver": "2.14.11"}}), "old version (note)"],
    maintained=[shop(servers={"n1": {"ver": "2.15.0"}, "n2": {"ver": "3.0.0-RC.1"}, "n3": {"ver": "1"}})],
)
def test_name_and_version_rules(reports, expected, snapshot):
    judge([shape.check_duplicate_names, servers.check_versions], reports, expected, snapshot)


def test_duplicate_name_replaces_the_missing_route_that_it_explains():
    reports = network({"n1": member(2), "n2": member(0)}, namesakes=TWINS)
    findings = RuleEngine().evaluate(reports, unconfirmed=lambda finding: None)
    assert [finding.rule for finding in findings] == ["duplicate name"]


FAILING = {("SHOP", "", ""): entry(api__errors=(0, 90), api__total=(0, 100))}


@cases(
    api=[shop(accounts=FAILING), "API errors"],
    api_few=[shop(accounts={("SHOP", "", ""): entry(api__errors=(0, 4), api__total=(0, 4))})],
    api_key_lookups=[shop(stream(config__max_msgs_per_subject=1), accounts=FAILING), "API errors (note)"],
    api_without_meta_leader=[shop(accounts=FAILING, meta=meta("n1"))],
    stale_routes=[shop(server_stats={"n1": entry(stale_connection_stats__routes=(0, 1))}), "server errors"],
    stalls=[shop(server_stats={"n1": entry(stalled_clients=(0, 1))}), "server errors (note)"],
    slow_consumers=[shop(account_stats={"n1": entry(slow_consumers=(1, 2))}), "slow consumer"],
    old_slow_consumers=[shop(account_stats={"n1": entry(slow_consumers=2)}), "slow consumer (note)"],
)
def test_error_counter_rules(reports, expected, snapshot):
    rules = [
        error_counters.check_api_errors,
        error_counters.check_server_counters,
        error_counters.check_slow_consumer_counts,
    ]
    judge(rules, reports, expected, snapshot)
