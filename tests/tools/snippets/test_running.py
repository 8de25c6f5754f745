"""`snippet` runs code unchanged on the lab. Its addresses are a decoy's, which must never be contacted."""

import re
import sys

import pytest

from natslab import Lab, events, frontend
from natslab.errors import CommandError
from natslab.tools.peers.catalogue import PEERS
from natslab.tools.snippets.launching import check
from natslab.tools.snippets.report import format_report
from natslab.tools.snippets.source import Source
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions
from tests.views.pictures import keyed

pytestmark = pytest.mark.slow

SCRIPT = """import asyncio, nats
async def main():
    nc = await nats.connect({})
    await nc.publish("orders.new", b"1")
    await nc.drain()
    {}
asyncio.run(main())"""
SUBSCRIBER = """import nats
nc = await nats.connect("{}")
async def show(msg): print("got", msg.data.decode())
await nc.subscribe("news", cb=show)"""


@pytest.fixture
def own():
    with Lab.start() as lab:
        yield lab


def list_published(lab):
    lab.settle()
    return [event.subject for event in lab.tape.between(0, lab.tape.head) if isinstance(event, events.Pub)]


def test_a_script_is_redirected_and_its_error_has_the_cells_line(own, decoy, capsys, tmp_path):
    code = SCRIPT.format(f'"tls://ann:hunter22@{decoy}"', 'raise ValueError("```<b>")')
    result = own.run(f"natslab snippet --report {tmp_path}/r.md", code)
    output = capsys.readouterr().out
    assert (result.exit_code, list_published(own)) == (1, ["orders.new"])
    assert decoy in output and '"cell", line 7' in output and "sitecustomize" not in output
    assert [answer.topic for answer in result] == ["not delivered"] and result.view.name == "routing"

    report = (tmp_path / "r.md").read_text()
    assert "hunter22" not in report + output + repr(result) + result.html(True)
    assert f"````python\n{code.partition('tls://')[0]}" in report and "publish orders.new" in report
    assert own.server("n1").report("varz")["version"] in report


@pytest.mark.parametrize(
    "code",
    [
        'nc = NATS()\nawait nc.connect(servers=["ws://{0}", "{0}"], token="t0ken")\n'
        'await nc.publish("orders.new")',
        'await nc.publish("orders.new")',
        "import nats\nclass Own(nats.NATS):\n"
        ' def _setup_server_pool(self, _): super()._setup_server_pool("{0}")\n'
        'nc = Own()\nawait nc.connect("{0}")\nawait nc.publish("orders.new")',
        "$ nats-server -js &\n$ nats -s {0} pub orders.new 'a|b'\nPublished 3 bytes",
        "for s in new; do echo hi | nats pub orders.$s --server={0}; done",
        "nats context add real --server {0} --select\nnats pub orders.new x",
        "export NATS_URL=nats://{0} NATS_CREDS=/none\nnats pub orders.new x --user ann --password hunter22",
        'nc = await nats.connect("nats://ann:hunter22#1,b@{0}")\njs.publish\nawait nc.publish("orders.new")',
    ],
    ids=[
        "fragment",
        "given connection",
        "subclass",
        "transcript",
        "shell",
        "context",
        "variable",
        "password",
    ],
)
def test_other_forms_reach_only_the_lab(own, decoy, code, capsys, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    result = own.run("natslab snippet --wait 60s", code.format(decoy))
    assert (result.exit_code, list_published(own)) == (0, ["orders.new"]), capsys.readouterr().out
    assert list(tmp_path.iterdir()) == []
    assert "hunter22" not in capsys.readouterr().out + format_report(result._snippet, result.answers)


def test_nonlocal_works_in_a_fragment_of_a_coroutine_but_not_in_a_script(own):
    functions = """count = 0
def add():
    nonlocal count
    step = 0
    def prepare():
        nonlocal step
        step = 7
    prepare()
    count += step
add()
"""
    assert own.run("natslab snippet --wait 60s", f"{functions}await nc.flush()\nexit(count)").exit_code == 7
    assert own.run("natslab snippet --wait 60s", f"{functions}exit(count)").exit_code == 1


def test_a_file_keeps_its_own_path_and_runs_with_the_chosen_python(own, tmp_path):
    python = tmp_path / "python"
    python.write_text(f'#!/bin/sh\nCHOSEN=yes exec {sys.executable} "$@"\n')
    python.chmod(0o700)
    (tmp_path / "a.sh").write_text("import os; open(__file__ + '.out', 'w').write(os.environ['CHOSEN'])")
    own.run(f"natslab snippet --wait 60s --language python --python {python} {tmp_path}/a.sh")
    assert (tmp_path / "a.sh.out").read_text() == "yes"


@pytest.mark.skipif(not PEERS["nats.js"].locate(), reason="needs nats.js")
def test_javascript_is_redirected(own, decoy):
    address = decoy.replace("127.0.0.1", "localhost")
    code = f"""import {{ connect }} from "@nats-io/transport-node";
const nc = await connect({{ servers: "{address}" }});
nc.publish("orders.new");
await nc.drain();"""
    assert own.run("natslab snippet --wait 60s", code).exit_code == 0
    assert list_published(own) == ["orders.new"]


@pytest.mark.skipif(not PEERS["node"].locate(), reason="needs Node.js")
def test_a_javascript_file_in_a_project_finds_its_neighbours(own, tmp_path):
    (tmp_path / "node_modules").mkdir()
    (tmp_path / "code.mjs").write_text("export default 7")
    (tmp_path / "main.mjs").write_text("import code from './code.mjs'; process.exit(code)")
    assert own.run(f"natslab snippet --wait 60s {tmp_path}/main.mjs").exit_code == 7
    code = 'import os from "node:os";\nprocess.exit(8);\n'
    for name, text in ("notes.txt", code), ("fenced.mjs", f"```js\n{code}```\n"):  # these run from a copy
        (tmp_path / name).write_text(text)
        assert own.run(f"natslab snippet --wait 60s {tmp_path / name}").exit_code == 8


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_an_asyncio_connection_to_a_numeric_address_is_redirected(own, host, capsys):
    # Port 4222 could be a real server's, so a port that refuses connections takes its place.
    code = f"""import asyncio, socket, sitecustomize
taken = socket.socket(); taken.bind(("127.0.0.1", 0))
sitecustomize.DEFAULT_PORT = port = taken.getsockname()[1]
reader, writer = await asyncio.open_connection({host!r}, port)
print((await reader.read(4)).decode().lower())"""
    result = own.run("natslab snippet --wait 60s", code)
    assert result.exit_code == 0 and "info\n" in capsys.readouterr().out


def test_a_shell_snippet_is_refused_if_the_only_bash_is_a_windows_program(tmp_path, monkeypatch):
    (tmp_path / "System32").mkdir()
    (tmp_path / "System32" / "bash.exe").touch(0o700)
    monkeypatch.setenv("PATH", str(tmp_path / "System32"))
    monkeypatch.setenv("PROGRAMFILES", str(tmp_path))
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    piped = Source.from_cell("echo hi | nats pub a")
    check(Source.from_cell("nats pub a hi"), [], None)
    with pytest.raises(CommandError, match="bash"):
        check(piped, [], None)
    (tmp_path / "Git" / "usr" / "bin").mkdir(parents=True)
    (tmp_path / "Git" / "usr" / "bin" / "bash.exe").touch(0o700)
    check(piped, [], None)


def test_code_that_cannot_be_redirected_is_not_run(own, decoy):
    before = set(own.folder.iterdir())
    for code in (
        'c, _ := net.Dial("tcp", "nats.example.invalid:4222")',
        'package main\nimport "github.com/nats-io/go-nats"',
        f'c, _, _ := websocket.DefaultDialer.Dial("ws://{decoy}", nil)',
    ):
        with pytest.raises(CommandError, match="redirect"):
            own.run("natslab snippet", code)
    assert not own.programs and set(own.folder.iterdir()) == before


def test_a_subscriber_goes_on_and_its_cell_replaces_it(own, decoy):
    def run(cell, code):
        frontend.use(frontend.Frontend(find_cell_id=lambda: cell))
        try:
            return own.run("natslab snippet", code)
        finally:
            frontend.use(None)

    first = run("a", SUBSCRIBER.format(decoy))
    second = run("a", SUBSCRIBER.format(decoy) + "  # edited")
    assert first.exit_code is not None and second.exit_code is None
    assert run("b", "nats pub news hello").exit_code == 0
    wait_until(lambda: "got hello" in second.program.log())
    assert "got" not in first.program.log() and list(own.programs) == ["snippet", "snippet2"]


def test_a_subscription_does_not_block_the_next_command_line(own, capsys):
    result = own.run(
        "natslab snippet --wait 60s", "nats sub a --count 1 &\nnats stream info NOPE\nnats pub a hello"
    )
    output = capsys.readouterr().out
    assert result.exit_code == 1 and "hello" in output and re.search("line 3: .*NOPE", output)


def test_fresh_gives_an_empty_lab_and_is_needed_for_another_size(capsys):
    with Lab.up() as first:
        first.run("stream add OLD --subjects old --defaults")
        with pytest.raises(CommandError, match="--fresh"):
            first.run("natslab snippet --servers 3", "pass")
        with pytest.raises(CommandError, match="missing"):
            first.run("natslab snippet --fresh --python missing/python", "pass")
        assert first.running
        first.run("natslab snippet --fresh --wait 60s", "print(await js.streams_info())")
        with Lab.up() as second:
            assert second is not first and "[]" in capsys.readouterr().out
            second.down()


def test_a_setting_that_an_existing_consumer_ignores_is_named(own):
    own.run("stream add S --subjects s --defaults")
    own.run("consumer add S c --pull --wait 30s --defaults")
    own.run("pub s x -J")
    code = """from nats.js.api import ConsumerConfig
sub = await js.pull_subscribe("s", "c", config=ConsumerConfig(ack_wait={}))
await (await sub.fetch())[0].nak()"""
    topics = [[a.topic for a in own.run("natslab snippet --wait 60s", code.format(n))] for n in (5, 30)]
    assert ["kept" in each for each in topics] == [True, False]


@pytest.mark.parametrize("name", ["notes.txt", "missing/r.md"])
def test_an_unsuitable_report_is_refused_before_the_run(lab, tmp_path, name):
    with pytest.raises(CommandError, match=name):
        lab.run(f"natslab snippet --report {tmp_path / name}", f"open({str(tmp_path / 'ran')!r}, 'w')")
    assert list(tmp_path.iterdir()) == []


def test_the_flow_picture_leaves_out_earlier_traffic(own):
    own.run("nats pub unrelated x --as stranger")
    code = 'sub = await nc.subscribe("orders.new")\nawait nc.publish("orders.new")\nawait sub.next_msg(30)'
    card = own.run("natslab snippet --wait 60s", code)
    picture = str(card._build_display(card.view).widget.player.scene().marks)
    assert "orders.new" in picture and "unrelated" not in picture and "stranger" not in picture


def test_a_prefetch_that_is_too_fast_to_follow_gets_no_false_count(own):
    own.run("js stream add J --subjects j --defaults")
    own.run("pub j x --count 600 -J")
    own.run(
        "natslab snippet --wait 60s",
        'await (await js.pull_subscribe("j", "c")).fetch(600, 30)\nawait nc.close()',
    )
    worker = keyed(own.view("acks").player.scene(own.tape.head, detail=False))["worker/J/c/snippet"]
    assert worker.state["deliveries"] == 600 or mentions(worker.title, "at least")
