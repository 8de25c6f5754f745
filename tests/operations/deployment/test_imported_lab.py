"""Labs that run a user's own files."""

import asyncio
import socket

import bcrypt
import nats
import psutil
import pytest

import natslab
from natslab import Lab
from natslab._system.connections import sockets_of
from natslab.errors import CommandError, LabError, NatslabError, ServerError
from natslab.runtime.session import Session
from natslab.tape.event import Raft, Snap
from tests.kit.nack import resource, resources
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.slow

SECRET = "hunter2"
ACCOUNTS = f"""
    accounts {{
      OPS {{ users: [{{user: sys, password: {SECRET}}}] }}
      SHOP {{
        jetstream {{ max_streams: 1 }}
        users: [
          {{user: till, password: "{bcrypt.hashpw(SECRET.encode(), bcrypt.gensalt(4, b"2a")).decode()}"}}
          {{user: store, password: {SECRET}, permissions: {{publish: "orders.>", subscribe: "prices.>"}}}}
        ]
        default_permissions {{ publish: "orders.>" }}
        exports: [{{stream: "$JS.EVENT.ADVISORY.>"}}, {{stream: "news.>"}}]
      }}
      BILLING {{
        jetstream: enabled
        users: [{{user: clerk, password: {SECRET}}}]
        imports: [
          {{stream: {{account: SHOP, subject: "$JS.EVENT.ADVISORY.API"}}, prefix: shop}}
          {{stream: {{account: SHOP, subject: "news.>"}}}}
        ]
      }}
    }}
    system_account: OPS
"""


def can_connect(lab, **credentials):
    async def attempt():
        async def ignore(error):
            pass

        options = {"allow_reconnect": False, "max_reconnect_attempts": 1, "error_cb": ignore}
        client = await nats.connect(lab.login["servers"][0], **credentials, **options)
        await client.close()

    try:
        asyncio.run(attempt())
    except nats.errors.Error:
        return False
    return True


def crosses(lab, subject, source, target, user="app"):
    """Wait until a message that is published on one server arrives on another."""
    job = lab.run(f"sub {subject} --on {target}")
    return wait_until(
        lambda: lab.run(f"pub {subject} x --on {source} --user {user}") and job.messages, pause=0.05
    )


def test_hub_and_leafnode_keep_accounts_users_and_limits(write, start):
    write("accounts.conf", ACCOUNTS)
    remote = f'{{url: "nats-leaf://store:{SECRET}@hub.example.com", account: SHOP}}'
    leaf = write(
        "leaf.conf",
        f"jetstream {{ domain: edge }}\nleafnodes {{ remotes: [{remote}] }}\ninclude accounts.conf",
    )
    hub = write(
        "main.conf",
        "server_name: head\nmax_payload: 2KB\njetstream {}\nleafnodes { port: 7422 }\ninclude accounts.conf",
    )
    lab = start(leaf, hub)
    varz = lab.server("head").report("varz")
    assert (list(lab.servers), varz["max_payload"], varz["system_account"]) == (["head", "leaf"], 2048, "OPS")
    assert lab.server("leaf").report("varz")["jetstream"]["config"]["domain"] == "edge"
    assert can_connect(lab, user="till", password=SECRET) and can_connect(lab, user="sys", password=SECRET)
    assert not can_connect(lab)

    assert crosses(lab, "orders.new", "leaf", "head", user="till")
    assert crosses(lab, "prices.tea", "head", "leaf")
    with pytest.raises(NatslabError, match="prices"):
        lab.run("pub prices.tea 3 --user till")
    lab.run("stream add ONE --subjects one --defaults")
    with pytest.raises(NatslabError, match="10027"):
        lab.run("stream add TWO --subjects two --defaults")

    everything = lab.run("sub '>' --user clerk")
    lab.run("pub news.today x")
    lab.run("pub done x --user clerk")
    lab.settle()
    assert sorted(message.subject for message in everything.wait(count=2).messages) == ["done", "news.today"]
    assert lab.view("routing", "news.>").state.last.hops[-1].account == "BILLING"

    lab.cut("leaf", "head")
    wait_until(lambda: not lab.server("head").report("leafz").get("leafs"))


def test_nothing_outside_the_lab_is_opened_dialled_or_written(write, start, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as outside:
        port = outside.getsockname()[1]
        write("data/keep", "precious")
        file = write(
            "nats.conf",
            f"""
            listen: 0.0.0.0:{port}
            HTTP_PORT: {port}
            prof_port: {port}
            log_file: nats.log
            pidfile: nats.pid
            ports_file_dir: "."
            remote_syslog: "tcp://127.0.0.1:{port}"
            server_name: edge
            jetstream {{ store_dir: "{tmp_path}/data" }}
            ws {{ port: {port}, no_tls: true }}
            mqtt {{ listen: "0.0.0.0:{port}" }}
            cluster {{ name: c, port: 6222, routes: ["nats://u:{SECRET}@127.0.0.1:{port}"] }}
            leaf {{ port: {port}, remotes: [{{url: "nats://u:{SECRET}@127.0.0.1:{port}"}}] }}
            authorization {{ token: {SECRET} }}
            """,
        )
        before = sorted(tmp_path.rglob("*"))
        with Session().activate() as session:
            lab = Lab.up(files=file, ignore_external=True)
            with lab:
                assert Lab.up(files=[file], ignore_external=True) is session.lab
                lab.run("stream add S --subjects s --storage file --defaults")
                store = lab.server("edge").report("jsz")["config"]["store_dir"]
                assert store.startswith(str(lab.fleet.folder))
                sockets = sockets_of(psutil.Process(lab.server("edge").pid), "inet")
                addresses = [entry.laddr for entry in sockets if entry.status == "LISTEN"]
                assert len(addresses) == 5 and {address.ip for address in addresses} == {"127.0.0.1"}
                changes = lab.fleet.topology.changes
                assert SECRET not in f"{changes}{lab.fleet.topology}{lab.server('edge').conf()}"
        assert sorted(tmp_path.rglob("*")) == before
        outside.setblocking(False)
        with pytest.raises(BlockingIOError):
            outside.accept()
    assert {change.setting for change in changes} >= {
        "listen", "http", "prof_port", "log_file", "pid_file", "ports_file_dir", "remote_syslog",
        "jetstream.store_dir", "websocket.listen", "mqtt.listen", "cluster.routes", "leafnodes.listen",
        "leafnodes.remotes", "authorization.token",
    }  # fmt: skip


def compose(write, **commands):
    services = "".join(f"\n  {name}: {{image: nats, command: '{text}'}}" for name, text in commands.items())
    return write("compose.yaml", f"services:{services}")


def raft_evidence(lab):
    """Return "Raft" if the tape has a RAFT message from a link, and the groups in its RAFT reports."""
    lab.refresh()
    events = lab.tape.between(0, lab.tape.head)
    return {
        "Raft" if isinstance(event, Raft) else event.data.get("group")
        for event in events
        if isinstance(event, Raft) or (isinstance(event, Snap) and event.source == "raft")
    }


def test_compose_cluster_survives_its_leader_and_runs_programs(write, start):
    flags = "-js --cluster_name shop --cluster nats://0.0.0.0:6222 --routes nats://a:6222,nats://b:6222"
    lab = start(compose(write, a=f"-n a {flags}", b=f"-n b {flags}", c=f"-n c {flags}"))
    assert not can_connect(lab), "the lab does not accept anonymous clients"
    lab.run("stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
    assert lab.add().name in (*lab.followers(), lab.leader())
    wait_until(lambda: {"Raft", "_meta_"} <= raft_evidence(lab), pause=0.1)
    first = lab.leader("ORDERS")
    lab.server(first).kill()
    wait_until(
        lambda: (
            "ORDERS" in (state := lab.view("raft").state).raft_of
            and state.led_by[state.raft_of["ORDERS"]] not in ("", first)
        ),
        pause=0.1,
    )
    source = "await (await nats.connect(os.environ['NATS_URL'])).jetstream().publish('orders.new')"
    lab.program("shop", source=f"import nats, os; {source}")
    wait_until(lambda: lab.run("stream info ORDERS").state.messages == 1)


def test_an_account_behind_a_leafnode_is_not_blamed_for_a_miss(write, start):
    denied = "permissions: {subscribe: {deny: [news.secret, own.secret]}}"
    guest = f"{{user: guest, password: {SECRET}, {denied}}}"
    remote = f'{{url: "nats://clerk:{SECRET}@hub", account: EDGE}}'
    hub = f"""
        leafnodes {{ port: 7422 }}
        accounts {{
          SHOP {{ users: [{{user: till, password: {SECRET}}}], exports: [{{stream: "news.>"}}] }}
          BILLING {{
            users: [{{user: clerk, password: {SECRET}}}]
            imports: [{{stream: {{account: SHOP, subject: "news.>"}}}}]
          }}
        }}
    """
    leaf = f"accounts {{ EDGE {{ users: [{guest}] }} }}\nleafnodes {{ remotes: [{remote}] }}"
    lab = start(write("hub.conf", hub), write("leaf.conf", leaf))

    def explain(subject):
        summaries = [lab.view(name, subject).describe() for name in ("routing", "journey")]
        return [*summaries, lab.run(f"natslab why {subject}").text()]

    # Imported from SHOP, or published in the account that the leafnode calls EDGE.
    for topic, user in (("news", "till"), ("own", "clerk")):
        job = lab.run(f"sub '{topic}.*' --on leaf --user guest --as guest")
        wait_until(lambda: lab.run(f"pub {topic}.open x --on hub --user {user}") and job.messages)  # noqa: B023
        lab.run(f"pub {topic}.secret x --on hub --user {user}")
        wait_until(lambda: lab.view("routing", f"{topic}.secret").state.last)  # noqa: B023
        routing, journey, why = explain(f"{topic}.secret")
        assert "denies" in routing and "denies" in why
        assert not any("account" in text for text in (routing, journey, why))
        job.stop()

    lab.run("sub late --on leaf --user guest --as reader").stop()
    lab.run("pub late x --on hub --user clerk")
    assert "reader" in explain("late")[2]

    lab.run("sub cut --on leaf --user guest --as waiting")
    lab.run("natslab cut hub leaf")
    lab.run("pub cut x --on hub --user clerk")
    wait_until(lambda: lab.view("routing", "cut").state.last)
    assert all("waiting" in text and "account" not in text for text in explain("cut")[:2])


def test_leafnode_cluster_and_gateways_are_separate_systems(write, start):
    def member(name, cluster, peer, more):
        routes = f'routes: ["nats://{peer}:6222"]'
        return write(
            f"{name}.conf",
            f"server_name: {name}\ncluster {{ name: {cluster}, port: 6222, {routes} }}\n{more}",
        )

    gateway = 'gateway { name: %s, port: 7222, gateways: [{name: WEST, url: "nats://lb"}] }'
    gateway += "\nleafnodes { port: 7422 }\naccounts { SYS {} }\nsystem_account: SYS"
    edge = 'jetstream { domain: edge }\nleafnodes { remotes: [{url: "nats://e1:7422"}] }'
    lab = start(
        member("l1", "EDGE", "l2", edge),
        member("l2", "EDGE", "l1", edge),
        member("e1", "EAST", "e2", gateway % "EAST"),
        member("e2", "EAST", "e1", gateway % "EAST"),
        write("w1.conf", gateway % "WEST"),
    )
    links = {(link.a, link.b): link.type for link in lab.fleet.links.values()}
    assert [pair for pair, kind in links.items() if kind == "gateway"] == [("e1", "w1"), ("e2", "w1")]
    assert {pair for pair, kind in links.items() if kind == "leafnode"} == {
        (a, b) for a in ("l1", "l2") for b in ("e1", "e2")
    }
    assert set(lab.server("w1").report("gatewayz")["outbound_gateways"]) == {"EAST"}
    assert lab.leader() in ("l1", "l2")
    assert lab.server("e1").report("jsz")["disabled"]
    assert crosses(lab, "far", "l2", "w1")


def test_refused_leafnode_fails_the_start(write, start):
    login = f'authorization {{ user: edge, password: "a@{SECRET}" }}'
    hub = write("hub.conf", f"leafnodes {{ port: 7422, {login} }}")
    leaf = 'leafnodes { remotes: [{url: "nats://edge:%s@hub"}] }'
    with pytest.raises(ServerError, match="Authorization Violation"):
        start(hub, write("leaf.conf", leaf % "wrong"))
    lab = start(hub, write("leaf.conf", leaf % f"a@{SECRET}"))
    assert crosses(lab, "a", "leaf", "hub")
    assert SECRET not in lab.server("leaf").conf()


def test_leafnode_loop_is_not_blamed_on_the_password(write, start):
    text = 'leafnodes { port: 7422, remotes: [{url: "nats://%s"}] }'

    def start_ring():
        lab = start(*(write(f"{leaf}.conf", text % hub) for leaf, hub in ("ab", "bc", "ca")))
        for _ in range(500):  # all three links can be up for a moment before a server detects the loop
            lab.run_coroutine(lab.fleet.wait_ready())

    with pytest.raises(ServerError, match="Loop detected") as error:
        start_ring()
    assert "password" not in str(error.value)


def test_refused_client_of_a_leafnode_does_not_fail_a_restart_of_its_hub(write, start):
    leaf = """
        accounts { SHOP { users: [{user: ann, password: x}], limits: {max_connections: 1} } }
        leafnodes { remotes: [{url: "nats://hub", account: SHOP}] }
    """
    lab = start(write("hub.conf", "leafnodes { port: 7422 }"), write("leaf.conf", leaf), watch=False)
    with pytest.raises(NatslabError, match="max_connections"):  # the link takes the only connection
        lab.run("pub a b --user ann")
    lab.server("hub").restart()
    lab.run_coroutine(lab.fleet.wait_ready())
    assert lab.server("hub").report("leafz")["leafnodes"] == 1


@pytest.mark.parametrize(("limit", "value"), [("max_subscriptions", 3), ("max_connections", 1)])
def test_limit_that_locks_natslab_out_is_named(write, start, limit, value):
    with pytest.raises(LabError, match=limit):
        start(write("nats.conf", f"{limit}: {value}"))


def test_apply_counts_only_servers_with_jetstream(write, start):
    member = 'cluster { port: 6222, routes: ["nats://b"] }'
    lab = start(
        write("a.conf", "jetstream {}"), write("b.conf", member), write("c.conf", member), watch=False
    )
    with pytest.raises(CommandError, match="replicas"):
        lab.run("js apply --dry-run", resources(resource("Stream", name="A", replicas=2)))


def test_audit_checks_the_files_and_not_what_the_lab_made_of_them(write, start):
    lab = start(write("nats.conf", "http: 8222"))
    failing = {finding["check"] for finding in lab.run("natslab audit").json() if finding["failing"]}
    assert {"login", "monitoring"} <= failing and "exports" not in failing


def test_mutual_tls_is_kept_with_the_labs_certificates(write, start):
    lab = start(
        write(
            "nats.conf",
            """
            tls { cert_file: /etc/a.pem, key_file: /etc/a.key, ca_file: /etc/ca.pem, verify_and_map: true }
            authorization { users: [{user: "CN=ann,O=Shop", permissions: {publish: "ann.>"}}] }
            """,
        )
    )
    assert lab.server("nats").report("varz")["tls_verify"]
    job = lab.run("sub ann.note")
    lab.run("pub ann.note x --user CN=ann,O=Shop")
    assert job.wait(count=1).messages
    with pytest.raises(NatslabError, match="bob"):
        lab.run("pub bob.note x --user CN=ann,O=Shop")


def test_own_app_user_is_the_default_and_the_files_stay_in_charge(write, start):
    lab = start(
        write(
            "nats.conf",
            """
            accounts {
              FIRST { users: [{user: guest, password: x}] }
              SECOND { users: [{user: app, password: "p@ss/word", permissions: {publish: {deny: admin}}}] }
            }
            no_auth_user: guest
            """,
        )
    )
    assert lab.login["user"] == "app" and not can_connect(lab)
    with pytest.raises(NatslabError, match="admin"):
        lab.run("pub admin x")
    for change in (
        lambda: lab.add_user("guest"),
        lambda: lab.add_account("FIRST"),
        lambda: lab.run("natslab user rm guest"),
    ):
        with pytest.raises(LabError, match="natslab conf"):
            change()
    lab.add_user("ann")
    lab.configure("max_connections: 50\nmappings { old: new }")
    job = lab.run("sub new --user ann")
    lab.run("pub old x")
    assert job.wait(count=1).messages and can_connect(lab, user="guest", password="x")


def test_auth_callout_does_not_lock_natslab_out(write, start):
    issuer = "ABJHLOVMPA4CI6R5KLNGOB4GSLNIY7IOUPAJC4YFNDLQVIOBYQGUWVLA"
    users = "users: [{user: auth, password: x}]"
    lab = start(
        write(
            "nats.conf",
            f"authorization {{ {users}, auth_callout {{ issuer: {issuer}, auth_users: [auth] }} }}",
        )
    )
    assert crosses(lab, "a", "nats", "nats")


def test_up_command_lists_the_changes(write):
    write("a.conf", "pid_file: a.pid\ntls { cert_file: absent.pem, key_file: a.conf }")
    with Session().activate():
        result = natslab._run_command("natslab up --from a.conf", None)
        natslab.current().down()
        assert "pid_file" in str(result) and "absent.pem" in str(result)
        assert {"setting": "pid_file", "effect": "removed", "servers": ("a",)} in result.json()["changes"]
        result = natslab._run_command("natslab up a.conf", None)
        natslab.current().down()
        assert "--from a.conf" in str(result)


def test_operator_mode_becomes_accounts_with_the_same_limits_and_sharing(write, start, tmp_path):
    with Lab.start(auth="jwt") as signer:
        signer.add_account("SHOP", js_streams=1)
        signer.add_account("operator", jetstream=False)
        signer.run("natslab account export SHOP 'news.>'")
        signer.run("natslab account import operator 'news.>' --from SHOP --prefix shop")
        accounts = [signer.fleet.operator.account(name) for name in ("SYS", "SHOP", "operator")]
        preload = ", ".join(f'{account.subject}: "{account.token}"' for account in accounts)
        trust = f'operator: "{signer.fleet.operator.trust.operator}"\nresolver {{ type: full, dir: jwt }}\n'
    hub = write(
        "hub.conf", f"{trust}resolver_preload {{ {preload} }}\njetstream {{}}\nleafnodes {{ port: 7422 }}"
    )
    remote = f'{{url: "nats://lb.example", credentials: absent.creds, account: {accounts[2].subject}}}'
    lab = start(hub, write("leaf.conf", f"{trust}leafnodes {{ remotes: [{remote}] }}"))
    assert lab.server("leaf").report("varz")["system_account"] == "SYS"
    assert [leaf["account"] for leaf in lab.server("hub").report("leafz")["leafs"]] == ["operator"]
    assert not can_connect(lab) and not (tmp_path / "jwt").exists()
    lab.add_user("ann", "operator")
    job = lab.run("sub shop.news.today --user ann")
    wait_until(lambda: lab.run("pub news.today x") and job.messages, pause=0.05)
    lab.run("stream add ONE --subjects one --defaults")
    with pytest.raises(NatslabError, match="10027"):
        lab.run("stream add TWO --subjects two --defaults")
    with pytest.raises(NatslabError, match="generate nack"):
        lab.run("natslab generate conf out")


def test_mqtt_client_logs_in_over_tls_although_the_client_port_has_none(write, start):
    mqtt = "mqtt { port: 1883, tls { cert_file: a.pem, key_file: a.key } }"
    accounts = "accounts { tls { jetstream: on, exports: [{stream: a}] }\n"
    accounts += "OPS { imports: [{stream: {account: tls, subject: a}}] } }"
    lab = start(write("nats.conf", f"server_name: m\njetstream {{}}\n{mqtt}\n{accounts}"))
    job = lab.run("sub room.1")

    async def publish():
        client = await lab.mqtt.connect("sensor")
        await client.publish("room/1", b"21", qos=1)
        await client.close()

    asyncio.run(publish())
    assert job.wait(count=1).messages[0].data == b"21"


def test_login_lists_only_the_servers_that_agree_on_tls(write, start):
    cluster = 'cluster { name: c, port: 6222, routes: ["nats://a:6222"] }\n'
    files = write("a.conf", cluster + "tls { cert_file: a.pem, key_file: a.key }"), write("b.conf", cluster)
    fleet = start(*files, watch=False).fleet
    assert fleet.login()["servers"] == [f"nats://127.0.0.1:{fleet.servers['a'].port}"]


def test_unnamed_cluster_does_not_take_the_name_of_another(write, read):
    blocks = {"a": ("", "a"), "b": ("", "a"), "c": ("name: C1, ", "c"), "d": ("name: C1, ", "c")}
    files = [
        write(f"{server}.conf", f'cluster {{ {name}port: 6222, routes: ["nats://{seed}"] }}')
        for server, (name, seed) in blocks.items()
    ]
    assert read(*files).clusters == {"C2": ("a", "b"), "C1": ("c", "d")}
