"""`%%natslab conf`: any configuration stays on loopback, and a refused one changes nothing."""

from __future__ import annotations

import json
import re

import nats
import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.commands.common import stored_context
from natslab.commands.run import parse
from natslab.errors import LabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_lab
from natslab.servers.config import syntax
from tests.kit.external_nats import until
from tests.kit.refusals import refused
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions


def conf(body, words=""):
    return parse(f"natslab conf {words}", body=body).run()


@pytest.fixture
def n1():
    with Lab.up(watch=False) as lab:
        yield lab.server("n1")


VALUES = st.recursive(
    st.booleans() | st.integers(-(2**62), 2**62) | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text("aZ.$*> :{", min_size=1), inner),
    max_leaves=8,
)


@given(VALUES)
def test_dumps_and_parse_round_trip(value):
    assert syntax.parse(syntax.dumps({"a": value})) == {"a": value}


@pytest.mark.slow
def test_values_are_parsed_as_the_server_parses_them(n1, monkeypatch, tmp_path):
    text = """
        BIG = 2Mi; max_pending $BIG  // a variable
        Max_Connections: 1k, write_deadline: 3s # one line
        server_metadata { 'A b': "x\\t\\"\\xc3\\xa4", url: http://a/#b, raw: 'c:\\d' }
    """.replace("\n", "\r\n")
    fields = "max_pending", "max_connections", "write_deadline", "metadata"
    plain = n1.conf()
    conf(text)
    ours = n1.report("varz")
    n1.reload(plain + text)
    assert [ours[one] for one in fields] == [n1.report("varz")[one] for one in fields]
    assert ours["max_connections"] == 1000

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LARGEST", "2KB")
    (tmp_path / "more.conf").write_text('{"max_payload": $LARGEST}', encoding="utf-16")
    conf("include more.conf")
    assert n1.report("varz")["max_payload"] == 2048


@pytest.mark.slow
def test_settings_accumulate_survive_restart_and_reset(n1, snapshot):
    result = conf("max_payload: 2KB")
    assert result.json()["reloaded"] == ["n1"] and repr(result) == snapshot
    for password in "first", "second":
        conf(f"accounts {{ A {{ users: [{{user: till, pass: {password}}}] }} }}")
    n1.restart()
    parse("nats pub a b --user till --password second").run()
    parse("nats pub a b").run()
    assert n1.report("varz")["max_payload"] == 2048
    assert "second" not in n1.conf()
    conf(None, "--reset")
    assert n1.report("varz")["max_payload"] == 1048576


@pytest.mark.slow
def test_production_config_stays_on_loopback(n1, tmp_path):
    said = conf(f"""
        listen: 0.0.0.0:4222, server_name: prod-1, HTTP_PORT: -1, logfile: "{tmp_path}/log"
        jetstream {{ store: "{tmp_path}/js", max_memory_store: 1MB, key: "at-rest" }}
        ws {{ port: -1, no_tls: true }}, mqtt {{ host: 0.0.0.0, port: -1 }}, leaf {{ listen: "0.0.0.0:-1" }}
    """)
    assert said.json()["restarted"] == ["n1"]
    assert said.json()["kept"] == ["listen", "server_name", "log_file", "jetstream.store_dir"]
    varz = n1.report("varz")
    hosts = [varz["host"], varz["http_host"], *(varz[one]["host"] for one in ("websocket", "mqtt", "leaf"))]
    assert hosts == ["127.0.0.1"] * 5
    assert varz["jetstream"]["config"]["max_memory"] == 1024 * 1024
    assert list(tmp_path.iterdir()) == []
    assert "at-rest" not in n1.conf()


@pytest.mark.slow
def test_a_refusal_is_explained_and_changes_nothing(n1, snapshot):
    before, texts = n1.conf(), {}
    for body, facts in {
        "max_paylod: 1": "max_paylod max_payload",
        "accounts { A: 5 }": "",
        "max_payload: big": "max_payload",
        "debug: true\naccounts {": "2",
        "server_tags: [“a b”]": "",
        "a: $JS.API.>": "$JS.API.>",
        "a: " + "[" * 2000: "",
        "include absent.conf": "absent.conf",
        "authorization { token: hunter2 }": "",
        "accounts { B { imports: [{stream: {account: A, subject: x}}] } }": "export",
        "websocket { port: -1 }": "no_tls",
        "leaf { remotes: [{url: 'nats://u:hunter2@hub.invalid'}] }": "hub.invalid",
        "accounts { B { users: [{user: natslab-sys, password: hunter2}] } }": "natslab-sys",
        "accounts { B { users: [{user: sys, password: hunter2}], nonsense: 1 } }": "nonsense",
        "accounts{ B { users: [{user: u, password: $ABSENT}] } }": "$ABSENT",
        "max_connections: ${LIMIT}": "$NAME",
        "ping_interval: 5, max_paylod: 1": "max_payload",
        "root: operator.jwt": "--auth jwt",
    }.items():
        texts[body[:80]] = refused("natslab conf", LabError, *facts.split(), body=body)
        assert "hunter2" not in texts[body[:80]]
        assert n1.conf() == before
        assert n1.report("varz")["max_payload"] == 1048576
    # nats-server reads the blocks in random order, and the wording of this conflict depends on the last one.
    token = "authorization { token: hunter2 }"
    texts[token] = re.sub("a token and .*", "a token and <users>", texts[token])
    assert texts == snapshot


@pytest.mark.slow
def test_restart_needs_force_with_memory_streams(n1):
    parse("js stream add FAST --subjects a --storage memory --defaults").run()
    refused("natslab conf", LabError, "FAST", "memory", body="max_pending: 2MB")
    assert n1.report("jsz")["streams"] == 1
    assert conf("max_pending: 2MB", "-f").json()["restarted"] == ["n1"]


@pytest.mark.slow
def test_config_applies_to_all_servers_or_none():
    with Lab.up(3) as lab:
        conf("max_payload: 2KB")
        conf("max_payload: 1KB", "n2")
        lab.server("n3").kill()
        refused("natslab conf", LabError, "n3", "down", body="max_payload: 4KB")
        assert [lab.server(one).report("varz")["max_payload"] for one in ("n1", "n2")] == [2048, 1024]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "fact"),
    [
        ("ping_interval: 2m", "ping_interval"),
        ("server_tags: [“a”]", "nats-server"),
        ("prof_block_rate: 1", "profiling"),
        ("NO_SYS_ACC: true, net: 0.0.0.0", "no_system_account"),
        ("jetstream { enable: false }", "jetstream.enabled"),
        ('cluster { name: shop, listen: "127.0.0.1:-1" }', "cluster"),
        ("ws { no_tls: true }", "websocket"),
        ("accounts{ B{jetstream: on} }", "nats-server"),
        ("log_size_limit: 1KB", "log_size_limit"),
        ("accounts { $SYS {}, SYS {} }", "$SYS"),
        ("http_base_path: /nats", "http_base_path"),
        ("authorization { permissions { pub: a } }", "users"),
    ],
    ids=lambda value: re.match(r"[$\w]+", value)[0],
)
def test_ignored_or_adjusted_setting_is_reported(n1, body, fact, snapshot):
    (note,) = conf(body).notes
    assert mentions(note, fact) and note == snapshot
    parse("js stream add ORDERS --subjects orders --defaults").run()


@pytest.mark.slow
def test_settings_take_effect_in_any_spelling(n1):
    conf("max_connections: 100, jetstream: enabled, system_account: SYS")
    result = conf("Max_Conn: 500, max_subs: $Max_Conn, proxies { trusted: [] }")
    varz = n1.report("varz")
    assert (varz["max_connections"], varz["max_subscriptions"], result.notes) == (500, 500, [])

    conf("maps { old: new }, authorization { username: till, pass: tea }")
    listener = parse("nats sub new").run()
    parse("nats pub old x").run()
    assert account_of(n1, "till", "tea") == "$G"
    until(lambda: listener.count == 1)


@pytest.mark.slow
def test_quotas_that_would_switch_jetstream_off_are_refused(n1):
    with pytest.raises(LabError, match="insufficient memory"):
        conf("accounts { B { jetstream { max_mem: 10GB } } }")
    parse("js stream add ORDERS --subjects orders --defaults").run()


def account_of(server, user, password):
    """Log in and return the account that the server reports."""

    url = f"nats://127.0.0.1:{server.report('varz')['port']}"

    async def ask():
        async with await nats.connect(url, user=user, password=password, allow_reconnect=False) as client:
            return json.loads((await client.request("$SYS.REQ.USER.INFO", b"", 5)).data)["data"]["account"]

    return run(ask())


@pytest.mark.slow
def test_users_may_reuse_the_labs_user_names():
    parse("natslab up --servers 2").run()
    with current_lab() as lab:
        listener = parse("nats sub orders").run()
        before = lab.server("n1").conf()
        conf("""
            system_account: OPS
            accounts {
              OPS { users: [{user: sys, password: s}], exports: [{stream: alarms}] }
              SHOP { users: [{user: app, password: a}, {user: watcher, password: w}]
                     imports: [{stream: {account: OPS, subject: alarms}}] }
            }
        """)
        accounts = [account_of(lab.server("n2"), user, user[0]) for user in ("sys", "app", "watcher")]
        assert accounts == ["SYS", "SHOP", "SHOP"]
        for count, user in (1, "natslab-app"), (2, "app"):
            parse("nats pub orders x").run()
            until(lambda count=count: listener.count == count)
            assert account_of(lab.server("n1"), user, lab.login["password"]) == "A"
            contexts = stored_context.path_of("natslab").parent.glob("natslab*.json")
            assert any(json.loads(path.read_text())["user"] == user for path in contexts)
            assert lab.server("n2").report("varz")["server_name"] == "n2"
            conf(None, "--reset")
        assert lab.server("n1").conf() == before


@pytest.mark.slow
def test_cluster_name_and_authorization_are_kept():
    with Lab.up(3) as lab:
        done = lab.configure("cluster { name: shop, authorization {user: r, pass: p}, compression: s2_fast }")
        assert done.kept == ["cluster.name", "cluster.authorization"]
        parse("js stream add ORDERS --subjects orders --replicas 3 --defaults").run()
        routes = lab.server("n1").report("routez")["routes"]
        assert [route["compression"] for route in routes] == ["s2_fast"] * 2


@pytest.mark.slow
def test_the_link_of_a_leafnode_can_be_configured_at_both_ends(snapshot):
    with Lab.leafnodes(watch=False) as lab:
        hub, edge = lab.server("hub"), lab.server("edge1")
        (remote,) = lab.fleet.server("edge1").settings["leafnodes"]["remotes"]
        url = re.sub("leaf:\\w+@", "leaf:tea@", remote["urls"][0])
        taken = "accounts { B { users: [{user: leaf, password: tea}] } }"
        assert refused("natslab conf", LabError, "leaf", body=taken) == snapshot

        done = lab.configure("leaf { authorization { timeout: 7, user: u, password: p } }", "hub")
        assert (done.kept, hub.report("varz")["leaf"]["auth_timeout"]) == (["leafnodes.authorization"], 7)

        (warning,) = lab.configure("accounts { A { users: [{user: leaf, password: tea}] } }", "hub").warnings
        assert mentions(warning, "leaf", "password") and warning == snapshot
        remotes = f"leaf {{ remotes: [{{url: '{url}', account: A, deny_exports: [x]}}] }}"
        lab.configure(f"{remotes}, jetstream {{ domain: store }}", "edge1")
        (remote,) = edge.report("varz")["leaf"]["remotes"]
        assert remote["deny"] == {"exports": ["x"]}
        parse("js stream add ORDERS --subjects orders --js-domain store --defaults").run()

        lab.configure("leaf { remotes: [] }", "edge1")
        assert not edge.report("varz")["leaf"].get("remotes")


@pytest.mark.slow
def test_service_import_of_a_new_account_works_without_a_restart(n1):
    lab = current_lab()
    result = lab.configure("""accounts {
        BANK { users: [{user: bank, password: pw}], exports: [{service: pay}] }
        SHOP { users: [{user: shop, password: pw}], imports: [{service: {account: BANK, subject: pay}}] }
    }""")

    async def pay():
        bank, shop = [await lab.connect(user, user=user, password="pw") for user in ("bank", "shop")]

        async def confirm(msg):
            await msg.respond(b"paid")

        await bank.subscribe("pay", cb=confirm)
        await bank.sync()
        return (await shop.request("pay", timeout=TIMEOUT)).data

    assert run(pay()) == b"paid" and not result.restarted
