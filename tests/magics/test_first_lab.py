"""The first magic that needs a server starts one, which a later `%natslab up` may replace."""

import contextlib

import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output

import natslab
from natslab.commands import parse
from natslab.errors import LabError, NatslabError
from natslab.magics import register
from natslab.magics.cell_commands import STARTED
from natslab.runtime.session import DEFAULT_SESSION
from tests.kit.shell import ipython
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow


@pytest.fixture
def run(monkeypatch):
    """Run a cell in a shell that has never had a lab, and return what it shows. Its error is raised."""
    shell = ipython()
    register.load(shell)
    monkeypatch.setattr(DEFAULT_SESSION, "has_had_lab", False)

    def run_cell(source):
        with capture_output() as shown:
            shell.run_cell(source).raise_error()
        return shown.stdout + "\n".join(output.data["text/plain"] for output in shown.outputs)

    yield run_cell
    DEFAULT_SESSION.close()
    register.unload(shell)
    InteractiveShell.clear_instance()


@pytest.mark.parametrize(
    "first",
    ["%nats pub a b --on n1", "%%js kv\nname: K", "%%nats script\nsub a\npub a b", "%natslab user add ann"],
)
def test_the_first_command_starts_a_server_and_says_so_once(run, first):
    assert run(first).count(STARTED) == 1
    assert STARTED not in run("%nats pub a b")
    assert list(natslab.current().servers) == ["n1"]


@pytest.mark.parametrize("command", ["reply a", "service serve a"])
def test_a_handlers_cell_runs_once(run, command):
    run("calls = []")
    run(f"%%nats {command}\ncalls.append(1)\ndef handle(msg): pass")
    assert DEFAULT_SESSION.variables()["calls"] == [1]


def test_a_script_runs_each_line_once(run):
    with natslab.Lab.start() as other:
        other.run("stream add S --subjects s --defaults")
        run(f"%%nats script\npub s there -J --server {other.url}\npub s here")
        assert other.run("stream info S").state.messages == 1
    assert DEFAULT_SESSION.lab is not None


@pytest.mark.parametrize(
    "source", ["%nats pub --help", "%nats pub a b --explain", "%js stream add A --subjects a --dry-run"]
)
def test_a_command_that_needs_no_server_starts_none(run, source):
    run(source)
    assert DEFAULT_SESSION.lab is None


@pytest.mark.parametrize("source", ["%natslab status", "%natslab kill n1", "%nats pub", "%nats pub a..b c"])
def test_a_command_that_a_server_would_not_help_starts_none(run, source):
    with pytest.raises(NatslabError):
        run(source)
    assert DEFAULT_SESSION.lab is None


def test_python_starts_none_and_neither_does_a_magic_after_down(run):
    with pytest.raises(LabError):
        parse("pub a b").run()
    run("%nats pub a b\n%natslab down")
    with pytest.raises(LabError):
        run("%nats pub a b")


@pytest.mark.parametrize("again", [["%nats sub a"], ["%load_ext natslab", "%nats pub a b"]])
def test_beginning_the_notebook_again_after_down_starts_a_server(run, again):
    run("%nats sub a")
    run("%natslab up --http\n%natslab down")
    assert "".join(map(run, again)).count(STARTED) == 1
    assert natslab.current().running


def test_none_starts_beside_an_attached_system(run):
    with natslab.Lab.start() as other:
        run(f"%natslab attach {other.url}")
        DEFAULT_SESSION.select(None)
        with pytest.raises(LabError):
            run("%nats pub a b")
        DEFAULT_SESSION.close()


def test_up_replaces_that_server_and_names_what_it_drops(run):
    run("%js stream add ORDERS --subjects o --defaults\n%nats pub o x -J\n%js kv add CFG\n%nats sub news")
    first = natslab.current()
    run("%natslab up")
    for slip in "--servers 30", "3", f"--port {first.url.rpartition(':')[2]}":
        with pytest.raises(NatslabError):
            run(f"%natslab up {slip}")
    with pytest.raises(LabError):
        natslab.Lab.up(http=True)
    assert first.running and natslab.current() is first
    assert mentions(run("%natslab up --http"), "ORDERS", "1 message", "CFG", "1 background job")
    assert not first.running and not natslab.current().server("n1").streams()
    with pytest.raises(LabError):  # the user has asked for this one
        run("%natslab up --max-payload 1k")


def test_asking_for_a_store_does_not_delete_the_streams(run, tmp_path):
    run("%js stream add ORDERS --subjects o --defaults\n%nats pub o x -J")
    with contextlib.chdir(tmp_path):
        with pytest.raises(NatslabError, match="ORDERS"):
            run("%natslab up --store data")
        assert natslab.current().run("stream info ORDERS").state.messages == 1
        assert not (tmp_path / "data").exists()
        run("%js stream rm ORDERS -f\n%natslab up --store data")
    assert (tmp_path / "data" / "n1").is_dir()


def test_replicas_that_it_cannot_hold_lead_to_a_cluster(run):
    with pytest.raises(natslab.JetStreamError, match="--servers 3"):
        run("%js stream add A --subjects a --replicas 3 --defaults")


def test_a_server_that_is_down_is_replaced_too(run):
    run("%nats pub a b\n%natslab kill n1\n%natslab leaf hub edge")
    assert list(natslab.current().servers) == ["hub", "edge"]


def test_a_word_that_would_be_taken_for_a_name_costs_no_work(run, tmp_path):
    with pytest.raises(NatslabError, match="--servers 3"):
        run("%natslab up --cluster 3")
    run("%js stream add ORDERS --subjects o --defaults")
    first, file = natslab.current(), tmp_path / "a.conf"
    file.touch()
    slips = {
        "up --cluster 3": "--servers 3",
        "up 3 --tls": "--servers 3",
        "up --nodes 3": "--servers",
        "up --cluster three": "--cluster",
        "up --http 8222": "--http",
        "up --tls false": "--tls",
        "up a.conf --tls": "--from",
        "leaf hub edge --tls no": "--tls",
    }
    for slip, named in slips.items():
        with contextlib.chdir(tmp_path), pytest.raises(NatslabError, match=named):
            run(f"%natslab {slip}")
        assert first.running and natslab.current() is first
    run("%natslab up demo --http")
    assert natslab.current().name == "demo"


def test_a_terminal_names_the_command_that_shows_the_playground(run):
    assert "natslab lab" in run("game = %natslab play\ndisplay(game)\ngame.stop()")


def test_the_first_lab_names_the_settings_that_it_ignores_but_no_password(run, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("NATS_URL", "nats://ann:hunter2@127.0.0.1:1")
    for line in "add shop --server nats://127.0.0.1:1 --select", "select shop":
        assert "%natslab attach shop" in run(f"%nats context {line}")
    shown = run("%nats pub a b")
    assert mentions(shown, "NATS_URL", "shop") and "hunter2" not in shown
