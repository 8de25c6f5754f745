"""A snippet appears under the name that its user gave it, and its numbered name keeps working."""

import json
import socket

import pytest

import natslab
from natslab import Lab, events
from natslab.errors import CommandError
from natslab.runtime.client_starters import ClientStarters
from natslab.why.history import History
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.slow

CONNECT = "import asyncio, nats, os\nurl = os.environ['NATS_URL']\nnc = await nats.connect(url, {})\n"
LISTEN = "await nc.subscribe('dishes')\nawait nc.flush()\nprint('ready')\nawait asyncio.sleep(600)\n"
PUBLISH = "await nc.publish('dishes', b'soup')\nawait nc.drain()\n"


@pytest.fixture
def own():
    with Lab.start() as lab:
        yield lab


@pytest.fixture
def paste(own, tmp_path):
    """Run code as a cell or a file, until it has ended or is ready."""

    def run(body, options="", file="", flags=""):
        code = CONNECT.format(options) + body
        if file:
            (path := tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(code)
        wait = "10ms" if LISTEN in body else "60s"
        target = f"'{path}'" if file else ""
        card = own.run(f"natslab snippet {target} --wait {wait} {flags}", None if file else code)
        wait_until(lambda: card.exit_code is not None or "ready" in card.program.log(), timeout=60)
        return card

    return run


def read_tape(lab):
    lab.settle()
    return lab.tape.between(0, lab.tape.head)


def list_connected(lab):
    return [e.client for e in read_tape(lab) if isinstance(e, events.Conn) and e.state == "open"]


def list_labels(lab):
    """Return every client's label that any event has."""
    labels = (
        e.data.get("client") if isinstance(e, events.Snap) else getattr(e, "client", "")
        for e in read_tape(lab)
    )
    return {label for label in labels if label and isinstance(label, str)}


def test_the_flag_precedes_the_connection_name_and_that_precedes_the_file(own, paste):
    cards = [
        paste(PUBLISH, "name='cook'", "a.py", "--as chef"),
        paste(PUBLISH, "name='cook'", "b.py"),
        paste(PUBLISH, "", "waiter.py"),
        paste(PUBLISH, "name='guest'"),
        paste(PUBLISH),
    ]
    names = ["chef", "cook", "waiter", "guest", "snippet5"]
    assert list_connected(own) == names and list_labels(own) == set(names)
    for card, name in zip(cards, names, strict=True):
        assert card.text().startswith(f"{name} exited with code 0.\n") and f"from {name}" in card.text()
    for view in ("flow", "sequence"):
        text = own.view(view).text()
        assert "snippet2" not in text and "cook" in text, text


def test_commands_and_python_accept_both_names(own, paste):
    kitchen, bar = paste(LISTEN, "name='kitchen'"), paste(LISTEN, "", "bar.py")
    assert list(own.programs) == ["snippet", "snippet2"] and kitchen.program.name == "snippet"
    assert own.programs["bar"].pid == own.programs["snippet2"].pid == bar.program.pid
    assert "bar" in own.programs and own.programs.get("nobody") is None
    assert "%natslab kill kitchen" in kitchen.text() and "kitchen" in own.run("natslab program ls").text()
    assert own.run("natslab kill snippet2").text().startswith("bar was killed")
    own.run("natslab restart bar")
    assert bar.exit_code is None and "ready" in own.run("natslab log kitchen").text()
    own.run("natslab kill kitchen")
    assert kitchen.exit_code is not None
    own.run("natslab program rm bar")
    assert list(own.programs) == ["snippet"] and list_labels(own) == {"kitchen", "bar"}


def test_filters_and_why_accept_the_numbered_name(own, paste, tmp_path):
    early = own.view("sequence", "snippet2")
    paste(LISTEN, "name='kitchen'")
    paste("await nc.publish('lost', b'')\n" + PUBLISH, "name='waiter'")
    assert {step.client for step in early.state.steps} == {"waiter"}
    own.tape.save(tmp_path / "tape")
    for source in (own, natslab.open(tmp_path / "tape")):
        captures = source.view("wire", "snippet").state.captures
        assert [each.client for each in captures.values()] == ["kitchen"]
        assert list(source.view("routing").state.publishers) == ["waiter"]
        assert source.view("sequence").state.programs["waiter"] == "exited"
    assert own.run("natslab why snippet2").text() == own.run("natslab why waiter").text()
    assert "from waiter on lost" in own.run("natslab why snippet2").text()


def test_each_connection_has_its_own_name_and_belongs_to_its_program(own, paste):
    own.run("stream add JOBS --subjects jobs --defaults")
    own.run("pub jobs one -J")
    body = """
others = [await nats.connect(url, name=name) for name in ("worker", "worker", None)]
await (await others[0].jetstream().pull_subscribe("jobs", "packers")).fetch(1)
"""
    card = paste(body + LISTEN, "name='shop'", "demo.py")
    assert list_connected(own)[-4:] == ["shop", "worker", "worker+2", "demo"]
    assert [each.client for each in own.view("wire", "snippet+2").state.captures.values()] == ["worker"]
    own.run("natslab kill worker+2")
    assert card.exit_code is not None
    own.settle()
    (killed,) = (each for each in History(own.tape, 0).observations if each.kind == "killed")
    assert (killed.actors, killed.consumer, killed.reason) == ({"shop": 1}, "packers", "unacked")
    assert {"worker", "shop"} <= {step.client for step in own.view("sequence", "snippet").state.steps}


def test_a_name_in_use_is_numbered_and_a_rerun_keeps_its_name(own, paste):
    own.run("sub other --as audit")
    first, second = paste(LISTEN, "", "a/app.py"), paste(LISTEN, "", "b/app.py")
    audit = paste(LISTEN, "name='audit'")
    assert [card.program.label for card in (first, second, audit)] == ["app", "app#2", "audit#2"]
    first = paste(LISTEN, "", "a/app.py")
    assert first.program.label == "app"
    own.run("natslab kill audit")
    own.run("natslab term app")
    assert first.exit_code is not None and second.exit_code is audit.exit_code is None
    own.run("natslab term snippet2")
    own.settle()
    terminated = [each.actors for each in History(own.tape, 0).observations if each.kind == "sigterm"]
    assert terminated == [{"app": 1}, {"app#2": 1}]


def test_a_later_client_or_program_can_still_have_the_name(own, paste):
    ended, running = paste(PUBLISH, "", "audit.py"), paste(LISTEN, "", "worker.py")
    own.run("sub other --as audit")
    assert list_connected(own)[-1] == "audit"
    own.run("natslab restart snippet")
    assert ended.program.label == "audit#2"
    assert own.run("natslab kill audit").json()["client"] == "audit"
    program = own.program("worker", source=CONNECT.format("") + LISTEN)
    assert program.label == list_connected(own)[-1] == "worker#2"
    own.run("natslab kill worker")
    assert program.state == "exited" and running.exit_code is None


def test_a_reconnect_keeps_the_names(own, paste):
    options = "name='kitchen', reconnect_time_wait=0.1"
    paste(f"bar = await nats.connect(url, {options.replace('kitchen', 'bar')})\n" + LISTEN, options)
    own.server("n1").restart()
    wait_until(lambda: len(list_connected(own)) == 4, timeout=30)
    assert list_labels(own) == {"kitchen", "bar"}


def test_untrusted_connection_names(own, paste):
    expected = {
        "Order Service": "Order-Service",
        "a'b\"\x1b[m\n<c>+2#\u202e": "a-b-m-c-2",
        "long-" * 500: "long-long-long-long-long-long-long-long",
        "lone\ud800": "lone",
        "кухня": "кухня",
        "--force": "force",
        "packer-2": "packer-2",
        "node-1234": "node-1234",  # the code has this number
        "worker-48211": "worker",
        "api_3f2a9c1e-77aa-4b1c-9d2e-0123456789ab": "api",
    }
    unusable = [
        "", " ", 7, None, "you", "n1", "meta", "snippet2", "NATS .NET Client", "faststream-0.7.8",
        "WswSo7L634BX6ARgIC9vBZ", "me s3cr3t-t0k3n-value", "nats://ann:hunter@example.invalid",
        "svc token=abcdefg", "AKIAIOSFODNN7EXAMPLE me", "ghp_" + "abcdEFGH" * 4 + "abcd",
    ]  # fmt: skip
    card = paste("token = 's3cr3t-t0k3n-value'\nnumber = 1234\n" + LISTEN, "", "app.py")
    host, port = card.program.url.removeprefix("nats://").split(":")
    for name, label in [*expected.items(), *((name, "app+2") for name in unusable)]:
        with socket.create_connection((host, int(port)), 10) as client, client.makefile("rb") as lines:
            lines.readline()
            client.sendall(f"CONNECT {json.dumps({'name': name, 'verbose': False})}\r\nPING\r\n".encode())
            lines.readline()
            assert list_connected(own)[-1] == label, name
            assert own.programs[label].pid == card.program.pid
        wait_until(lambda: card.program.connections == 1)


def test_a_script_is_named_by_its_flags_and_not_by_the_nats_command(own):
    script = "nats sub a --count 1 &\nnats pub a hello --connection-name greeter"
    own.run("natslab snippet --wait 60s", script)
    assert list_connected(own) == ["snippet", "greeter"]


def test_a_program_that_never_connects_has_its_file_name(own, tmp_path):
    (path := tmp_path / "broken.py").write_text("raise ValueError")
    card = own.run(f"natslab snippet '{path}' --wait 60s")
    assert card.text().startswith("broken exited with code 1") and list_labels(own) == {"broken"}


@pytest.mark.parametrize("name", ["n1", "you", "snippet2", "two words", ""])
def test_an_unsuitable_given_name_is_refused(own, name):
    with pytest.raises(CommandError, match=f"{name}.* name"):
        own.run(f"natslab snippet --as '{name}'", "print(1)")
    assert not own.programs


def test_a_program_with_a_snippets_name_gets_its_own_sigterm(own, paste):
    snippet = paste(LISTEN, "", "worker.py")
    own.program("worker", source=CONNECT.format("") + LISTEN)
    own.run("natslab term worker")
    assert snippet.exit_code is None
    own.settle()
    terminated = [each.actors for each in History(own.tape, 0).observations if each.kind == "sigterm"]
    assert terminated == [{"worker#2": 1}]


def test_suggested_commands_reach_a_snippet_whose_name_a_program_has(own, paste):
    snippet = paste(LISTEN, "", "worker.py")
    own.program("worker", source=CONNECT.format("") + LISTEN)
    assert "%natslab kill snippet" in snippet.text()
    for verb, remedy in (("freeze", "thaw"), ("kill", "restart")):
        assert own.run(f"natslab {verb} snippet").text().endswith(f"%natslab {remedy} snippet")
        own.run(f"natslab {remedy} snippet")


def test_a_port_probe_does_not_change_the_labels_of_later_connections(own, paste):
    card = paste(LISTEN, "name='kitchen'")
    host, port = card.program.url.removeprefix("nats://").split(":")
    with socket.create_connection((host, int(port)), 10) as probe:
        probe.recv(4096)
        probe.shutdown(socket.SHUT_WR)
        assert not probe.recv(4096)
    with socket.create_connection((host, int(port)), 10) as client, client.makefile("rb") as lines:
        lines.readline()
        client.sendall(b'CONNECT {"name": "bar", "verbose": false}\r\nPING\r\n')
        lines.readline()
        card.program.freeze()
        client.sendall(b"PUB drinks 0\r\n\r\nPING\r\n")
        lines.readline()
    wait_until(lambda: card.program.connections == 1)
    assert [e.client for e in read_tape(own) if isinstance(e, events.Pub)] == ["bar"]
    closed = [e.client for e in read_tape(own) if isinstance(e, events.Conn) and e.state == "closed"]
    assert closed == ["bar"]


def test_restart_prefers_a_client_to_the_file_of_a_snippet_with_another_name(own, paste):
    async def start():
        pass

    paste(PUBLISH, "name='guest'", "shop.py")
    own.session.state(ClientStarters)["shop"] = start
    assert own.run("natslab restart shop").text() == "shop is running again."


def test_a_file_runs_once_for_each_given_name(own, paste):
    first, second, again = (paste(LISTEN, file="w.py", flags=f"--as {name}") for name in ("a", "b", "a"))
    wait_until(lambda: first.exit_code is not None)
    assert second.exit_code is None and again.exit_code is None


@pytest.mark.parametrize(
    ("file", "name"),
    [("kitchen/__main__.py", "kitchen"), ("till/src/app/../app/main.py", "till"), ("ann/app/main.py", "app")],
)
def test_an_entry_point_is_named_after_its_project(own, paste, file, name, tmp_path, monkeypatch):
    for variable in ("HOME", "USERPROFILE") * (name == "app"):
        monkeypatch.setenv(variable, str(tmp_path / "ann"))
    paste(PUBLISH, file=file)
    assert list_connected(own) == [name]
