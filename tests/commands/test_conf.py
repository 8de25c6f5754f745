"""`%%natslab conf`: any configuration, on loopback, and nothing changed by one that is refused."""

from __future__ import annotations

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.commands.run import parse
from natslab.errors import LabError
from natslab.lab import Lab
from natslab.servers.config import syntax


def conf(body, words=""):
    return parse(f"natslab conf {words}", body=body).run()


@pytest.fixture
def n1():
    with Lab.up() as lab:
        yield lab.server("n1")


VALUES = st.recursive(
    st.booleans() | st.integers(-(2**62), 2**62) | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text("aZ.$*> :{", min_size=1), inner),
    max_leaves=8,
)


@given(VALUES)
def test_what_is_written_is_read_back(value):
    assert syntax.parse(syntax.dumps({"a": value})) == {"a": value}


def test_it_reads_values_as_the_server_does(n1, monkeypatch, tmp_path):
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


def test_cells_add_up_outlive_a_restart_and_are_reset(n1):
    assert repr(conf("max_payload: 2KB")) == "n1 reloaded the configuration."
    for password in "first", "second":
        conf(f"accounts {{ A {{ users: [{{user: till, pass: {password}}}] }} }}")
    n1.restart()
    parse("nats pub a b --user till --password second").run()
    parse("nats pub a b").run()
    assert n1.report("varz")["max_payload"] == 2048
    assert "second" not in n1.conf()
    conf(None, "--reset")
    assert n1.report("varz")["max_payload"] == 1048576


def test_a_file_from_production_stays_on_loopback(n1, tmp_path):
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


@pytest.mark.parametrize(
    ("body", "said"),
    [
        ("max_paylod: 1", "`max_paylod: 1`.*mean max_payload"),
        ("accounts: [A, B]", "no map"),
        ("max_payload: big", "wrong kind"),
        ("debug: true\naccounts {", "Line 2 .* never closed"),
        ("server_tags: [“a”]", "curly"),
        ("a: $JS.API.>", "quotation marks"),
        ("a: " + "[" * 2000, "nested"),
        ("include absent.conf", "no text file"),
        ("authorization { token: hunter2 }", "several users"),
        ("accounts { B { imports: [{stream: {account: A, subject: x}}] } }", "export that subject"),
        ("websocket { port: -1 }", "no_tls"),
        ("leaf { remotes: [{url: 'nats://u:hunter2@hub.invalid'}] }", "leads to hub.invalid"),
        ("accounts { SYS { users: [{user: sys, password: hunter2}] } }", "sys"),
    ],
    ids=lambda value: value[:20],
)
def test_a_refusal_is_explained_and_changes_nothing(n1, body, said):
    before = n1.conf()
    with pytest.raises(LabError, match=re.compile(said, re.DOTALL)) as refused:
        conf(body)
    assert "hunter2" not in str(refused.value)
    assert n1.conf() == before
    assert n1.report("varz")["max_payload"] == 1048576


def test_no_stream_in_memory_is_lost_unasked(n1):
    parse("js stream add FAST --subjects a --storage memory --defaults").run()
    with pytest.raises(LabError, match="FAST only in memory"):
        conf("max_pending: 2MB")
    assert n1.report("jsz")["streams"] == 1
    assert conf("max_pending: 2MB", "-f").json()["restarted"] == ["n1"]


def test_all_servers_take_it_or_none():
    with Lab.up(3) as lab:
        conf("max_payload: 2KB")
        conf("max_payload: 1KB", "n2")
        lab.server("n3").kill()
        with pytest.raises(LabError, match="n3 is down"):
            conf("max_payload: 4KB")
        assert [lab.server(one).report("varz")["max_payload"] for one in ("n1", "n2")] == [2048, 1024]
