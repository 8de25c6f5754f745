"""Typed monitoring reports, decoded from the replies of real servers."""

import contextlib
import copy
import inspect
import json

import msgspec
import nats
import pytest

from natslab.clients import reports
from natslab.clients.reports import AccountInfo, Connections, Healthz, Jsz, Load, ReportError, Varz, decode
from natslab.loop import run
from natslab.servers.process import releases
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import PASSWORD, ExternalNats, go, until
from tests.kit.standalone import Standalone
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

DETAILS = {"accounts": True, "streams": True, "consumer": True, "config": True, "raft": True}
#: Fields that natslab sets itself.
OWN = {"Record.raw", "Asset.clustered", "Asset.replicated", "StreamInfo.account", "StreamInfo.account_id"}
#: Fields that servers omit unless a rare condition holds. Their names are looked up in the program.
RARE = {
    "ClusterInfo.desired", "Connection.mqtt_client", "PeerInfo.lag", "PriorityGroup.pinned_client_id",
    "Share.token_req", "Varz.tls_cert_not_after", "Varz.tls_required",
}  # fmt: skip
#: The fields that each release lacks, beyond those that later releases lack.
MISSING = {
    "2.14.6": {"MetaClusterInfo.quorum_needed"},
    "2.12.8": set(),
    "2.11.11": {"StreamConfig.allow_msg_schedules"},
    "2.10.26": {
        "ApiStats.level", "ClusterInfo.leader_since", "ClusterInfo.traffic_account", "ConsumerInfo.paused",
        "ConsumerInfo.priority_groups", "PriorityGroup.group", "StreamConfig.allow_msg_ttl",
    },
}  # fmt: skip
ACCOUNTS = f"""system_account: SYS, accounts {{
    SYS {{users: [{{user: admin, password: {PASSWORD}}}]}}
    SHOP {{jetstream: true, users: [{{user: app, password: {PASSWORD}}}]
           exports: [{{stream: news, accounts: [B]}}]}}
    B {{imports: [{{stream: {{account: SHOP, subject: news}}, to: local}}]}} }}"""


def request(client, subject, **body):
    return json.loads(run(client.request(subject, json.dumps(body).encode(), timeout=TIMEOUT)).data)


def query(client, endpoint, **body):
    """Return a report of the server that a system account client is connected to."""
    reply = request(client, f"$SYS.REQ.SERVER.{client._server_info['server_id']}.{endpoint}", **body)
    return reply.get("data") or reply["statsz"]


def field_name(kind, name):
    owner = next(base for base in kind.__mro__ if name in inspect.get_annotations(base))
    return f"{owner.__name__}.{name}"


def sent_fields(value, raw):
    """Yield the declared fields that a report's JSON contains, and check that each kept its value."""
    if isinstance(value, msgspec.Struct):
        for name in set(value.__struct_fields__) & raw.keys():
            yield field_name(type(value), name)
            if raw[name] is not None:
                yield from sent_fields(getattr(value, name), raw[name])
    elif isinstance(value, list | dict):
        assert len(value) == len(raw)
        for key in value if isinstance(value, dict) else range(len(value)):
            yield from sent_fields(value[key], raw[key])
    else:
        assert value == raw and type(value) is type(raw)


def read_cluster(folder, program):
    """Yield reports of a cluster with a replicated stream, before and after it loses a server."""
    with ExternalNats(folder, servers=3, program=program) as shop:
        admins = {name: run(shop.connect(on=name, user="admin")) for name in shop.ports}
        app = run(shop.connect())

        def read():
            return {name: decode(Jsz, query(admin, "JSZ", **DETAILS)) for name, admin in admins.items()}

        def leaders():
            assets = (
                (name, asset)
                for name, jsz in read().items()
                for stream in jsz.iter_streams()
                for asset in (stream, *stream.consumer_detail)
            )
            return sorted((asset.name, name) for name, asset in assets if asset.is_led_by(name))

        until(lambda: any(sum(p.current for p in j.meta_cluster.replicas) == 2 for j in read().values()))
        until(lambda: "error" not in request(app, "$JS.API.STREAM.CREATE.S", name="S", num_replicas=3))
        request(app, "$JS.API.CONSUMER.CREATE.S.C", stream_name="S", config={"durable_name": "C"})
        until(lambda: len(leaders()) == 2)
        infos = {"C": "CONSUMER.INFO.S.C", "S": "STREAM.INFO.S"}
        assert leaders() == [(n, request(app, f"$JS.API.{s}")["cluster"]["leader"]) for n, s in infos.items()]
        yield from read().values()
        yield decode(Connections, query(admins["e1"], "ROUTEZ"))
        run(admins.pop("e3").close())
        shop.processes["e3"].terminate()
        until(lambda: any(p.offline for jsz in read().values() for p in jsz.meta_cluster.replicas))
        yield from read().values()


def read_hub(folder, program):
    """Yield reports of a server with a gateway, and of a leafnode with streams and clients."""
    east, west, leaf = free_port(), free_port(), free_port()
    remotes = ", ".join(f'{{name: {n}, url: "nats://127.0.0.1:{p}"}}' for n, p in (("E", east), ("W", west)))
    gateway = 'gateway {name: %s, listen: "127.0.0.1:%d", gateways: [%s]}\n'
    configs = [
        gateway % ("W", west, remotes),
        gateway % ("E", east, remotes) + f'leafnodes {{listen: "127.0.0.1:{leaf}"}}',
        f"""server_name: edge, jetstream {{store_dir: "{folder}", domain: edge}}
        leafnodes {{remotes: [{{url: "nats://app:{PASSWORD}@127.0.0.1:{leaf}", account: SHOP}}]}}""",
    ]
    with contextlib.ExitStack() as stack:
        _, hub, edge = (
            stack.enter_context(Standalone(folder, f"{config}\n{ACCOUNTS}", program=program))
            for config in configs
        )

        def connect(server, user):
            client = run(nats.connect(server.address, user=user, password=PASSWORD, name=user))
            stack.callback(lambda: run(client.close()))
            return client

        hub_admin, admin, app = connect(hub, "admin"), connect(edge, "admin"), connect(edge, "app")
        run(connect(edge, "app").close())
        run(run(app.subscribe("push", queue="q")).unsubscribe(limit=5))
        streams = [
            {"name": "S", "subjects": ["s"], "metadata": {"a": "b"}},
            {"name": "QUIET", "no_ack": True},
            {"name": "TTL", "allow_msg_ttl": True},
            {"name": "TIMED", "allow_msg_schedules": True},
            {"name": "MIRROR", "mirror": {"name": "S"}},
            {"name": "SOURCED", "sources": [{"name": "S"}]},
        ]
        for config in streams:
            request(app, f"$JS.API.STREAM.CREATE.{config['name']}", **config)
        request(app, "s")
        consumers = [
            {"durable_name": "PUSH", "deliver_subject": "push", "deliver_group": "q", "description": "d"},
            {"durable_name": "PAUSED", "pause_until": "2100-01-01T00:00:00Z"},
            {"durable_name": "GROUPED", "priority_groups": ["a"], "priority_policy": "overflow"},
        ]
        for config in consumers:
            subject = f"$JS.API.CONSUMER.CREATE.S.{config['durable_name']}"
            request(app, subject, stream_name="S", config=config | {"ack_policy": "explicit"})

        def read_streams():
            return list(decode(Jsz, query(admin, "JSZ", **DETAILS)).iter_streams())

        until(lambda: any(c.delivered.last_active for s in read_streams() for c in s.consumer_detail))
        assert all(a.is_led_by("edge") for s in read_streams() for a in (s, *s.consumer_detail))
        until(lambda: decode(Connections, query(admin, "LEAFZ")).leafs)
        until(lambda: len(list(decode(Connections, query(hub_admin, "GATEWAYZ")).iter_gateways())) == 2)
        until(lambda: decode(Connections, query(admin, "CONNZ", state=1)).connections)
        nobody = decode(Connections, query(admin, "CONNZ", acc="UNKNOWN"))
        assert nobody.raw["connections"] is None and nobody.connections == []
        for client in (hub_admin, admin):
            yield decode(Jsz, query(client, "JSZ", **DETAILS))
            yield decode(Varz, query(client, "VARZ"))
            yield decode(Healthz, query(client, "HEALTHZ", details=True, account="B", stream="NONE"))
            yield decode(Load, query(client, "STATSZ"))
            for endpoint in ("ROUTEZ", "LEAFZ", "GATEWAYZ"):
                yield decode(Connections, query(client, endpoint, accounts=True, subscriptions=True))
            yield decode(Connections, query(client, "CONNZ", auth=True, state=2, subscriptions_detail=True))
            for name in ("SYS", "SHOP", "B"):
                yield decode(AccountInfo, query(client, "ACCOUNTZ", account=name)["account_detail"])


@pytest.mark.slow
@pytest.mark.parametrize("release", [None, *(pytest.param(r, marks=pytest.mark.soak) for r in MISSING)])
def test_servers_send_every_declared_field(tmp_path, release):
    program = releases.program(release or releases.resolve(None))
    records = [*read_cluster(tmp_path, program), *read_hub(tmp_path, program)]
    sent = {name for record in records for name in sent_fields(record, record.raw)}
    kinds = [kind for kind in vars(reports).values() if isinstance(kind, type(reports.Record))]
    declared = {field_name(kind, name) for kind in kinds for name in kind.__struct_fields__}
    missing = set().union(*(fields for r, fields in MISSING.items() if release and r >= release))
    assert declared - sent - OWN - RARE - missing == set()
    assert not sent & OWN
    if release is None:  # a Go program contains the JSON names of its fields
        code = program.read_bytes()
        assert [name for name in RARE if b'json:"%b,' % name.partition(".")[2].encode() not in code] == []


def test_null_is_the_zero_value_and_stays_in_the_raw_json():
    consumers = [None, {"name": "C", "cluster": None, "num_pending": None}]
    stream = {"name": "S", "config": {"subjects": None, "metadata": None}, "consumer_detail": consumers}
    data = {"meta_cluster": None, "account_details": [{"stream_detail": None}, {"stream_detail": [stream]}]}
    before = copy.deepcopy(data)
    jsz = decode(Jsz, data)
    (info,) = jsz.iter_streams()
    (consumer,) = info.consumer_detail
    assert not jsz.meta_cluster and info.config.subjects == [] and consumer.num_pending == 0
    assert info.raw is stream and consumer.raw is consumers[1] and jsz.raw == before
    gatewayz = decode(Connections, {"outbound_gateways": {"W": {"connection": None}}, "routes": None})
    assert [(cluster, g.connection.cid) for _, cluster, g in gatewayz.iter_gateways()] == [("W", 0)]


def test_a_wrong_type_is_an_error_that_names_the_field():
    assert decode(Varz, {"mem": "5", "cores": 2.0}).mem == 5
    with pytest.raises(ReportError) as caught:
        decode(Jsz, {"account_details": [{"stream_detail": [{"state": {"messages": "s3cr3t"}}]}]})
    assert mentions(caught.value.what, "messages") and "s3cr3t" not in caught.value.what


PEERS = {"raft_group": "G", "replicas": [{"name": "n2"}]}


@pytest.mark.parametrize(
    ("clustered", "replicas", "cluster", "leads"),
    [
        pytest.param(False, 1, None, True, id="consumer of a standalone server"),
        pytest.param(False, 3, {"leader": "n1"}, True, id="store copied to a standalone server"),
        pytest.param(True, 1, {"leader": "n1"}, True, id="one replica"),
        pytest.param(True, 3, {"leader": "n1", **PEERS}, True, id="leader"),
        pytest.param(True, 3, {"leader": "n1", "raft_group": "G"}, True, id="last member of a group"),
        pytest.param(True, 3, {"leader": "n1", "replicas": [{}]}, True, id="old server without group names"),
        pytest.param(True, 3, {"leader": "n2", **PEERS}, False, id="follower"),
        pytest.param(True, 3, PEERS, False, id="no leader"),
        pytest.param(True, 3, {"leader": "n1"}, False, id="stream that has not rejoined its group"),
        pytest.param(True, 1, None, False, id="consumer that has not been assigned again"),
    ],
)
def test_who_leads(clustered, replicas, cluster, leads):
    consumer = {"cluster": cluster, "config": {"durable_name": "C"}}
    stream = {"cluster": cluster, "config": {"num_replicas": replicas}, "consumer_detail": [consumer]}
    meta = {"cluster_size": 3} if clustered else None
    (info,) = decode(
        Jsz, {"meta_cluster": meta, "account_details": [{"stream_detail": [stream]}]}
    ).iter_streams()
    assert [asset.is_led_by("n1") for asset in (info, *info.consumer_detail)] == [leads, leads]


@pytest.mark.slow
def test_a_standalone_server_leads_its_streams_and_consumers(tmp_path):
    with ExternalNats(tmp_path) as shop:
        app, admin = (f"--server {shop.url(user)}" for user in ("app", "admin"))
        go(f"stream add S --subjects s --defaults {app}")
        go(f"consumer add S C --pull --defaults {app}")
        tables = go(f"server report jetstream --leaders {admin}").tables()
        assert [rows for _, _, rows in tables[-2:]] == [[["e1", "", "1"]]] * 2
