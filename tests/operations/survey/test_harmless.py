"""Observing an attached NATS never changes it."""

import asyncio
import contextlib
import json
import re
import secrets
from concurrent.futures import ThreadPoolExecutor

import nats.micro
import psutil
import pytest

import natslab.commands.run  # noqa: F401  (fills the tree of commands)
from natslab.auth.read_only import INBOX
from natslab.clients.workload import ignore
from natslab.commands.common.registry import NATS
from natslab.errors import ClientError, CommandError, NatslabError
from natslab.loop import run
from natslab.operations.survey.observer import TIMEOUT, Observer
from natslab.views._contract import list_views as view_names
from tests.kit.external_nats import PASSWORD, ExternalNats, go, until
from tests.kit.refusals import refused

pytestmark = pytest.mark.slow

SMALL_PAYLOAD = "max_payload: 64KB\n"

#: Each read-only command that queries a server, with arguments that maximise its reply.
READ_ONLY = """
events --js-metric; server list; server ping; server info hub; server graph hub; server account info SHOP
server check connection; server check server --name hub; server check stream --stream ORDERS
server check consumer --stream ORDERS --consumer billing; server check jetstream
server check kv --bucket CONFIG; server check message --stream ORDERS --subject orders
server check meta --expect 2 --lag-critical 100 --seen-critical 1m
server report health; server report connections; server report accounts; server report cpu; server report mem
server report jetstream; server report downgrade 1; server report routes; server report gateways
server report leafnodes; server request accounts --account SHOP; server request connections --subscriptions
server request gateways --accounts; server request ipqueue; server request jetstream-health
server request jetstream --all; server request leafnodes --subscriptions; server request profile goroutine
server request raft; server request routes --subscriptions; server request subscriptions --detail
server request variables; server watch jetstream; server watch servers; server watch accounts
server watch api requests; account info; account backup all -f; account tls; account report connections
account report statistics; stream ls; stream info ORDERS; stream state ORDERS; stream subjects ORDERS
stream backup ORDERS stream; stream view ORDERS; stream get ORDERS 1; stream report; stream find --empty
stream gaps ORDERS; stream graph ORDERS; consumer ls ORDERS; consumer info ORDERS billing
consumer state ORDERS billing; consumer report ORDERS; consumer find ORDERS --push
consumer graph ORDERS billing
kv get CONFIG colour; kv history CONFIG colour; kv info CONFIG; kv watch CONFIG
kv ls CONFIG; object get FILES a.txt --output a.txt; object info FILES; object ls FILES; object watch FILES
counter get hits.home --stream HITS; counter view hits.home --stream HITS; counter list --stream HITS
top edge; backup stream ORDERS again; backup account every -f; backup info stream; backup validate stream
backup edit stream hidden --obfuscate; backup lookup hidden.keys.json name
audit gather --output audit.zip; service list; service info stock; service stats stock; service ping stock
subscribe news; subscribe --stream KV_CONFIG; subscribe --stream ORDERS --direct; rtt; trace orders
stream ls --js-domain edge; stream report --js-domain edge; consumer report MANY --js-domain edge
"""
#: These commands query no server, or need -f.
LOCAL = r"auth|context|errors|schema|cheat|audit [ac]|server (mappings|generate|passwd|check (cred|req))"


async def crowd(deployment, server, clients=60, subscriptions=60):
    """Connect clients with incompressible subscriptions, enough to fill a 64 KB reply several times."""
    for n in range(clients):
        device = await deployment.connect(f"device{n}", server)
        for _ in range(subscriptions):
            await device.subscribe(f"device.{secrets.token_hex(16)}")
        await device.flush()


async def many_consumers(deployment, server, count):
    js = await deployment.jetstream(server)
    await js.add_stream(name="MANY", storage="memory")
    for n in range(count):
        await js.add_consumer("MANY", durable_name=f"c{n}", description=secrets.token_hex(200))


def hub_and_leaf(deployment, hub_conf=""):
    deployment.start("hub", SMALL_PAYLOAD + deployment.hub("hub") + hub_conf, jetstream="domain: hub")
    deployment.start("edge", deployment.leaf("hub"), jetstream="domain: edge")
    until(lambda: deployment.log("hub").count("Leafnode connection created") == 2)


def assert_no_link_closed(deployment):
    for name in deployment.processes:
        assert not re.findall(
            r".*(?:Maximum Message Payload|(?:Leafnode|Gateway) connection closed).*", deployment.log(name)
        )


async def snapshot(deployment):
    """Return the streams, consumers and connections of each server, read over a direct connection."""
    state = {}
    for name in deployment.processes:
        admin = await deployment.connect("natslab snapshot", name, "admin")
        subject = f"$SYS.REQ.SERVER.{admin._server_info['server_id']}"

        async def report(kind, admin=admin, subject=subject, **options):
            return json.loads(
                (await admin.request(f"{subject}.{kind}", json.dumps(options).encode(), 10)).data
            )["data"]

        for account in (await report("JSZ", consumer=True, config=True)).get("account_details") or []:
            for stream in account.get("stream_detail") or []:
                state[name, stream["name"]] = stream["config"], stream["state"]
                for consumer in stream.get("consumer_detail") or []:
                    counters = {
                        key: consumer[key] for key in ("config", "delivered", "ack_floor", "num_pending")
                    }
                    state[name, stream["name"], consumer["name"]] = counters
        connections = (await report("CONNZ"))["connections"]
        state[name] = {
            c["cid"]
            for c in connections
            if c["kind"] != "Client" or (c.get("lang") and not c["name"].startswith("natslab"))
        }
        gateways = (await report("GATEWAYZ")).get("outbound_gateways") or {}
        state[name, "links"] = [gateway["connection"]["cid"] for gateway in gateways.values()]
        await admin.close()
    return state


def test_read_only_commands_and_views_change_nothing(deployment, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    commands = [command.strip() for command in re.split("[;\n]", READ_ONLY) if command.strip()]
    read_only = {" ".join(path) for path, verb in NATS.walk() if not verb.records}
    assert not [
        p
        for p in read_only
        if not re.match(LOCAL, p) and not any(f"{c} ".startswith(f"{p} ") for c in commands)
    ]

    def member(name, other):
        return deployment.gateway(name, other) + deployment.cluster(name, name, cluster=name.upper())

    deployment.start("west", member("west", "hub"), jetstream="domain: hub")
    hub_and_leaf(deployment, member("hub", "west"))
    at_hub = f"-s {deployment.url('app', 'hub')}"

    def jetstream_is_ready():
        with contextlib.suppress(ClientError):
            go(f"stream add PROBE --subjects probe --defaults {at_hub} --timeout 1s")
            return go(f"stream rm PROBE -f {at_hub}")

    until(jetstream_is_ready, 60)
    for command in (
        "stream add ORDERS --subjects orders --retention interest --defaults",
        "consumer add ORDERS billing --target to.billing --ack none --deliver all --defaults",
        "pub orders tea --count 3 -J",
        "kv add CONFIG",
        "kv put CONFIG colour red",
        "object add FILES",
        "object put FILES west.conf --name a.txt",
        "stream add HITS --subjects 'hits.*' --allow-counter --allow-direct --defaults",
        "counter increment hits.home 1",
    ):
        go(f"{command} {at_hub}")

    async def traffic():
        client = await deployment.connect("services", "west")
        service = await nats.micro.add_service(client, name="stock", version="1.0.0")
        await service.add_endpoint(name="stock", handler=ignore)
        await (await deployment.connect("reader", "edge")).subscribe("news", cb=ignore)
        deployment.repeat(lambda: client.publish("news", b"x"))
        await asyncio.gather(crowd(deployment, "edge"), many_consumers(deployment, "edge", 100))

    run(traffic())
    before = run(snapshot(deployment))

    attached = deployment.attach("app", "admin", on="hub")

    def error_of(command):
        try:
            go(command)
        except NatslabError as error:
            return error
        return None

    commands.sort(key=lambda command: not command.startswith("audit"))  # the longest begins first
    with ThreadPoolExecutor(3) as pool:  # they mostly wait for further servers to answer
        errors = {c: error for c, error in zip(commands, pool.map(error_of, commands), strict=True) if error}
    # These servers have no TLS, `consumer graph` needs a lab, and across gateways a subscription needs -f.
    assert list(errors) == ["account tls", "consumer graph ORDERS billing", "subscribe news"], errors
    for command in (
        "sub to.billing",
        "sub 'to.>'",
        "events --subjects to.billing",
        "sub --stream ORDERS",
        "natslab sample to.billing -f",
    ):
        with pytest.raises(CommandError):
            go(command)
    go("natslab sample news --wait 200ms -f")
    attached.metrics()
    go("natslab doctor")
    for name in view_names():
        attached.view(name).svg()
    until(lambda: attached.view("alerts").state.rows)
    wires = attached.view("topology").state.wires
    assert {key: wire.type for key, wire in wires.items()} == {"hub>west": "gateway", "edge>hub": "leafnode"}
    for user in ("viewer", "watcher"):
        go(f"natslab doctor {deployment.url(user, 'hub')} --wait 0s")
    go(f"natslab metrics {deployment.url('admin', 'hub')}")
    go("natslab detach")

    after = {}
    until(lambda: after.update(run(snapshot(deployment))) or after.keys() >= before.keys())
    assert {key: value for key, value in after.items() if value != before.get(key)} == {}
    assert_no_link_closed(deployment)


@pytest.mark.parametrize(("user", "system"), [("viewer", "watcher"), ("viewer", None), ("app", "admin")])
def test_pages_add_up_to_all_subscriptions_behind_a_leafnode(deployment, user, system):
    hub_and_leaf(deployment)
    run(crowd(deployment, "edge"))
    attached = deployment.attach(user, system, on="hub")

    def subscriptions():
        attached.refresh()
        return sum(len(entry.subscriptions) for entry in attached.survey.latest.connections.values())

    until(lambda: subscriptions() == 60 * 60)
    assert attached.survey.overview.complete
    assert_no_link_closed(deployment)


def test_data_too_large_for_a_page_is_reported_as_a_gap(deployment):
    hub_and_leaf(deployment)
    run(crowd(deployment, "edge", 2, 3))
    run(crowd(deployment, "edge", 1, 5000))
    run(crowd(deployment, "edge", 2, 3))
    run(many_consumers(deployment, "edge", 400))
    attached = deployment.attach(on="hub")
    overview = attached.refresh()
    counts = [len(entry.subscriptions) for entry in attached.survey.latest.connections.values()]
    assert sorted(counts) == [0, 1, 3, 3, 3, 3]
    assert overview.counts["streams"] == 1 and not overview.complete
    assert len([gap for gap in overview.gaps if "edge" in gap]) == 2
    report = repr(go("natslab doctor --wait 0s"))
    assert all(gap in report for gap in overview.gaps)
    assert "edge" in " ".join(go("server request jetstream --all").notes)
    assert deployment.attach(on="edge").refresh().counts["consumers"] == 400
    assert_no_link_closed(deployment)


def test_api_replies_from_a_leaf_domain_fit_max_payload(deployment):
    hub_and_leaf(deployment)
    run(many_consumers(deployment, "edge", 150))
    js = run(deployment.jetstream("edge"))
    run(js.add_stream(name="WIDE", subjects=["wide.>"], storage="memory"))
    for n in range(1500):
        run(js.publish(f"wide.{n % 500}.{secrets.token_hex(24)}"))
    attached = deployment.attach("app", None, on="hub", js_domain="edge")
    assert attached.refresh().counts["consumers"] == len(go("consumer report MANY").json()) == 150
    assert len(go("stream subjects WIDE 'wide.7.*'").json()) == 3
    with pytest.raises(ClientError, match="max_payload"):
        go("stream subjects WIDE")
    assert_no_link_closed(deployment)


def test_accounts_beyond_the_first_jsz_page_are_read(deployment):
    deployment.start(accounts="\n".join(f"A{n:04} {{jetstream: true}}" for n in range(1030)))
    go(f"stream add LAST --subjects last --defaults -s {deployment.url()}")
    attached = deployment.attach()
    assert attached.refresh().counts["streams"] == 1
    assert len(attached.survey.latest.accounts) == 1031
    assert len(go("server request jetstream --accounts")[0].facts["account_details"]) == 1031


@pytest.mark.parametrize("system", ["watcher", None])
def test_the_guard_identifies_servers_by_what_they_report(tmp_path, system):
    (tmp_path / "other").mkdir()
    with (
        ExternalNats(tmp_path, 2, jetstream=False) as shop,
        ExternalNats(tmp_path / "other", jetstream=False) as other,
    ):
        attached = shop.attach(system=system)
        until(lambda: len(attached.refresh().servers) == 2)
        for name in shop.ports:
            command = f"pub news x -s nats://app:{PASSWORD}@localhost:{shop.ports[name]}"
            with pytest.raises(CommandError, match="shop"):
                go(command)
            go(f"{command} -f")
        go(f"pub news x -s {other.url()}")  # another deployment, although its server has the same name


@pytest.mark.parametrize("system", ["watcher", None])
def test_subscribing_needs_force_only_on_a_deliver_subject(deployment, system):
    deployment.start()
    attached = deployment.attach("app", system)
    go("stream add ORDERS --subjects orders --retention interest --defaults -f")
    go("consumer add ORDERS billing --target to.billing --ack none --deliver all --defaults -f")
    go("pub orders tea --count 3 -J -f")
    go("sub to.shipping")
    elsewhere = f"-s nats://app:{PASSWORD}@{deployment.address('e1').replace('127.0.0.1', 'localhost')}"
    for command in ("sub to.billing", f"sub to.billing {elsewhere}", "sub orders --all"):
        with pytest.raises(CommandError, match="ORDERS"):
            go(command)
    go("sub news.today")
    assert attached.sample(seconds=0.1, force=True).patterns == ["news.>", "orders.>"]
    with pytest.raises(CommandError, match="billing"):
        deployment.attach("app", system, traces="to.billing")
    assert go("stream info ORDERS").state.messages == 3
    assert go("sub to.billing -f").wait(count=3).count == 3


@pytest.mark.parametrize("command", ["sub to.billing", "events --subjects to.billing"])
def test_a_subscription_does_not_start_a_push_consumer_that_is_created_later(deployment, command):
    deployment.start()
    deployment.attach("app", None)
    go("stream add ORDERS --subjects orders --retention interest --defaults -f")
    job = go(command)
    go("consumer add ORDERS billing --target to.billing --ack none --deliver all --defaults -f")
    go("pub orders tea --count 3 -J -f")
    go("""pub to.billing '{"type": "last"}' -f""")
    assert job.wait(count=1).count == 1
    assert go("consumer info ORDERS billing").num_pending == 3
    assert go("sub to.billing -f").wait(count=3).count == 3


def test_a_subscription_does_not_start_an_unseen_push_consumer_behind_an_import(deployment):
    accounts = f"""BANK {{jetstream: true, users: [{{user: bank, password: {PASSWORD}}}]
        exports: [{{stream: "to.>"}}]}}"""
    deployment.start(
        accounts=accounts, shop='imports: [{stream: {account: BANK, subject: "to.b"}, to: paid}]'
    )
    as_bank = f"-s {deployment.url('bank')}"
    go(f"stream add PAID --subjects paid --retention interest --defaults {as_bank}")
    go(f"consumer add PAID billing --target to.b --ack none --deliver all --defaults {as_bank}")
    go(f"pub paid tea --count 3 -J {as_bank}")
    deployment.attach("app", None)
    job = go("sub paid")
    go(f"pub to.b last {as_bank} -f")
    assert [message.text for message in job.wait(count=1).messages] == ["last"]
    assert go(f"stream info PAID {as_bank}").state.messages == 3


def test_a_sample_of_an_attached_system_needs_force(deployment):
    deployment.start()
    attached = deployment.attach("app")
    refused("natslab sample news", CommandError, "-f")
    with pytest.raises(CommandError, match="force=True"):
        attached.sample("news")
    assert attached.survey.latest.sample is None


def test_subscribing_needs_force_if_consumers_are_hidden(tmp_path):
    user = f'{{user: blind, password: {PASSWORD}, permissions: {{publish: {{deny: "$JS.API.>"}}}}}}'
    with ExternalNats(tmp_path, users=user) as shop:
        shop.attach("blind", None)
        refused("sub news", CommandError, "consumer", "-f")
        go("sub news -f")


@pytest.mark.parametrize("system", ["admin", None])
def test_replies_that_return_over_the_system_accounts_link_are_paged(deployment, system):
    hub_and_leaf(deployment)
    run(crowd(deployment, "edge"))
    attached = deployment.attach("app", system, on="edge")  # its own max_payload is 1 MB
    assert attached.refresh().counts["connections"] == 60
    names = [row.get("name", "") for row in go("account report connections").json()]
    assert len([name for name in names if name.startswith("device")]) == 60
    run(crowd(deployment, "hub", 1, 1))  # a round trip, after which the hub has read all replies
    assert_no_link_closed(deployment)


def test_a_report_that_has_closed_a_leafnode_link_is_not_requested_again(deployment):
    hub_and_leaf(deployment)
    metadata = " ".join(f"--metadata k{n}={secrets.token_urlsafe(6000)}" for n in range(13))
    go(f"stream add LARGE --subjects large {metadata} --defaults -s {deployment.url('app', 'edge')}")
    attached = deployment.attach("app", "admin", on="hub")
    until(lambda: any("never arrived" in gap for gap in attached.refresh().gaps), 60)
    attached.refresh()
    assert deployment.log("hub").count("connection closed: Maximum Message Payload") == 1


def test_user_info_reply_from_a_leafnode_is_ignored(deployment):
    hub_and_leaf(deployment)

    async def identify():
        client = await deployment.connect(on="hub", user="viewer", inbox_prefix=INBOX)
        for _ in range(2000):  # both servers reply, and the leafnode is rarely the first
            observer = Observer(client)
            await observer.start(system=False)
            assert observer.may("$JS.API.STREAM.LIST") and not observer.may("orders.new")

    run(identify())


def test_permissions_are_read_from_a_server_that_pauses_for_longer_than_the_timeout(deployment):
    deployment.start()
    server = psutil.Process(deployment.processes["e1"].pid)

    async def identify():
        client = await deployment.connect(user="viewer", inbox_prefix=INBOX)
        publish = client.publish

        async def pause_and_publish(*args):
            client.publish = publish
            server.suspend()
            asyncio.get_running_loop().call_later(TIMEOUT + 0.2, server.resume)
            await publish(*args)

        client.publish = pause_and_publish
        observer = Observer(client)
        await observer.start(system=False)
        return observer

    observer = run(identify())
    assert observer.account == "SHOP"
    assert observer.may("$JS.API.STREAM.LIST") and not observer.may("orders.new")


@pytest.mark.parametrize("system", ["admin", None])
def test_a_push_consumer_in_another_domain_is_protected(deployment, system):
    deployment.start("hub", deployment.hub("hub"), jetstream="domain: hub")
    deployment.start("edge", deployment.leaf("hub", [("app", "SHOP")]), jetstream="domain: edge")
    at_edge = f"-s {deployment.url('app', 'edge')}"
    go(f"stream add ORDERS --subjects orders --retention interest --defaults {at_edge}")
    go(f"consumer add ORDERS billing --target to.billing --ack none --deliver all --defaults {at_edge}")
    go(f"pub orders tea --count 3 -J {at_edge}")
    attached = deployment.attach("app", system, on="hub")
    until(
        lambda: (
            attached.refresh() and any(e.get("domains") for e in attached.survey.latest.leafnodes.values())
        )
    )
    at_hub = f"-s {deployment.url('app', 'hub').replace('127.0.0.1', 'localhost')}"
    for command in ("sub to.billing", f"sub to.billing {at_hub}", "natslab sample to.billing -f"):
        with pytest.raises(CommandError, match="billing"):
            go(command)
    go("sub news")
    go(f"sub news {at_hub}")
    assert go(f"stream info ORDERS {at_edge}").state.messages == 3


def test_a_push_consumer_behind_an_import_with_a_prefix_is_protected(deployment):
    accounts = f"""BANK {{jetstream: true, users: [{{user: bank, password: {PASSWORD}}}]
        exports: [{{stream: "to.>"}}]}}"""
    imports = 'imports: [{stream: {account: BANK, subject: "to.>"}, prefix: bank}]'
    deployment.start(accounts=accounts, shop=imports)
    as_bank = f"-s {deployment.url('bank')}"
    go(f"stream add PAID --subjects paid --defaults {as_bank}")
    go(f"consumer add PAID billing --target to.billing --ack none --deliver all --defaults {as_bank}")
    deployment.attach("app")
    with pytest.raises(CommandError, match="PAID"):
        go("sub bank.to.billing")
    go("sub auto.billing")


def test_backup_and_gaps_do_not_close_a_leafnode_link(deployment, tmp_path):
    hub_and_leaf(deployment)

    async def fill():
        js = await deployment.jetstream("edge")
        await js.add_stream(name="LOG", subjects=["log.*"], max_msgs_per_subject=1)
        for n in range(8):
            await js.publish(f"log.{n}", secrets.token_bytes(30_000))
        for _ in range(15_000):
            await deployment.clients[-1].publish("log.last")
        await js.publish("log.last")

    run(fill())
    deployment.attach("app", None, on="hub", js_domain="edge")
    assert go(f"stream backup LOG {tmp_path / 'backup'}").json()["messages"] == 9
    with pytest.raises(ClientError, match="max_payload"):
        go("stream gaps LOG")
    assert_no_link_closed(deployment)


def test_the_list_of_servers_fits_a_tiny_max_payload(deployment):
    hub_and_leaf(deployment, "max_payload: 2KB")
    until(lambda: len(go(f"server list -s {deployment.url('admin', 'hub')}").rows) >= 2)
    assert_no_link_closed(deployment)


def test_name_filter_finds_its_server_in_any_reply_order(tmp_path):
    with ExternalNats(tmp_path, 2, jetstream=False) as shop:
        at_first = f"-s {shop.url('admin')}"
        until(lambda: len(go(f"server request variables {at_first}").json()) == 2)
        for name in shop.ports:
            assert [a.name for a in go(f"server request connections 1 --name {name} {at_first}")] == [name]
        assert len(go(f"server request connections 1 {at_first}").json()) == 1


def test_the_guard_reads_consumers_through_a_leafnode_with_a_lower_limit(deployment):
    only_shop = [("app", "SHOP")]
    listener = f'{{listen: "{deployment.address("middle", "leaf")}", '
    both_ways = deployment.leaf("hub", only_shop).replace("{", listener, 1)
    deployment.start("hub", deployment.hub("hub"), jetstream="domain: hub")
    deployment.start("middle", SMALL_PAYLOAD + both_ways, jetstream=None)
    deployment.start("edge", deployment.leaf("middle", only_shop), jetstream="domain: edge")
    run(many_consumers(deployment, "edge", 100))
    attached = deployment.attach("app", None, on="hub")
    until(lambda: "edge" in attached.survey.latest.servers or not attached.refresh())
    go("sub news")
    assert_no_link_closed(deployment)
