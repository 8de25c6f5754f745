"""%natslab: starting the lab, faults, views, the tape and background jobs."""

from __future__ import annotations

import asyncio
import json
import socket
from collections.abc import Callable
from pathlib import Path

import pytest

from natslab import Lab, current
from natslab.commands import parse
from natslab.errors import ClientError, CommandError, LabError, NatslabError, ServerError
from natslab.runtime.session import current_session
from tests.kit.external_nats import until
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import Later, go
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(fresh=True)


@pytest.mark.slow
def test_up_and_down(snapshot) -> None:
    try:
        texts = [repr(go("natslab up"))]
        first = current()
        texts.append(repr(go("natslab up")))
        assert current() is first and list(first.servers) == ["n1"]
        assert len({refused(f"natslab up {flags}", LabError) for flags in ("demo", "--max-payload 64k")}) == 1
        assert current() is first
    finally:
        stopped = repr(go("natslab down"))
    assert current_session().lab is None
    assert [*texts, stopped, repr(go("natslab down"))] == snapshot


@pytest.mark.slow
def test_up_says_that_a_number_is_only_the_name() -> None:
    try:
        assert mentions(" ".join(go("natslab up 3").notes), "--servers 3")
    finally:
        go("natslab down")


@pytest.mark.slow
def test_up_applies_name_store_and_max_payload(tmp_path: Path) -> None:
    try:
        result = go(f"natslab up demo --store {tmp_path / 'store'} --max-payload 64k --no-watch --js")
        assert result.json()["name"] == "demo"
        refused("pub a '{{Random 70000 70000}}'", ClientError, 65536)
        first = current()
        go(f"natslab up demo --store {tmp_path / 'store'} --max-payload 64k")
        assert current() is first
    finally:
        go("natslab down")
    assert (tmp_path / "store").is_dir()


def test_invalid_up_and_open_arguments_are_refused(snapshot) -> None:
    table = {
        "up --servers 10": "10",
        "up --port 99999": "99999",
        "up --max-payload huge": "huge",
        "up --max-payload 9999G": "--max-payload",
        "up --domain x": "--domain",
        "up '\x1b'": "",
        "open nowhere": "nowhere",
    }
    try:
        assert list(all_refused(NatslabError, table, "natslab {}").values()) == snapshot
        assert current_session().lab is None
    finally:
        go("natslab down")


def test_up_reports_a_port_in_use(lab: Lab) -> None:
    port = lab.fleet.servers["n1"].port
    lab.down()
    with socket.create_server(("127.0.0.1", port)):
        refused(f"natslab up --port {port}", ServerError, port)


def test_status_lists_servers_clients_and_jobs(lab: Lab) -> None:
    go("sub orders.> --as audit")
    rows = go("natslab status").rows
    assert ["n1", "up"] in rows and ["audit", "client"] in rows
    assert rows[-1] == ["job 1", "nats sub orders.> --as audit"]
    assert str(lab.fleet.servers["n1"].port) not in repr(go("natslab status"))


def test_fault_commands_change_the_server_state(lab: Lab, snapshot) -> None:
    def fault(command, state):
        result = go(f"natslab {command}")
        assert result.json() == {"server": "n1", "state": state} and lab.server("n1").state == state
        return repr(result)

    texts = [fault("kill", "down"), refused("natslab kill n1", ServerError, "n1")]
    texts += [fault("restart n1", "up"), fault("pause n1", "frozen"), fault("resume n1", "up")]
    assert [*texts, fault("term n1", "down")] == snapshot
    go("natslab start n1")
    for verb in ("kill", "freeze", "thaw", "restart", "ldm", "log", "conf", "reload"):
        with pytest.raises(CommandError, match="n9"):
            go(f"natslab {verb} n9")
    marks = [
        e.text for e in lab.tape.between(0, lab.tape.head) if type(e).__name__ == "Mark" and e.what == "fault"
    ]
    assert "natslab kill" in marks and "natslab pause n1" in marks


def test_freeze_for_thaws_automatically(lab: Lab, wait_for: Callable[..., float]) -> None:
    result = go("natslab freeze n1 --for 200ms")
    assert result.json()["state"] == "frozen" and mentions(repr(result), "n1", "0.2")
    wait_for(lambda: lab.server("n1").state == "up")


def test_lame_duck_mode_stops_the_server(lab: Lab, wait_for: Callable[..., float]) -> None:
    go("natslab ldm n1")
    wait_for(lambda: lab.server("n1").state == "down")


def test_kill_a_client(lab: Lab) -> None:
    go("sub x --as audit")
    go("natslab kill audit")
    assert "audit" not in lab.hub.clients


def test_kill_closes_a_client_on_the_cells_own_loop(lab: Lab) -> None:
    """The command blocks the client's loop, as in a notebook.

    The server sees the disconnect at once, and the client does not reconnect.
    """

    async def cell() -> None:
        client = await lab.connect("worker")
        cid = client.client_id
        go("natslab kill worker")
        assert "worker" not in lab.hub.clients
        there = lab.server("n1").report("connz")["connections"]
        assert cid not in {c["cid"] for c in there}
        async with asyncio.timeout(TIMEOUT):
            while not client.is_closed:
                await asyncio.sleep(0.01)

    asyncio.run(cell())


def test_conf_and_reload(lab: Lab, snapshot) -> None:
    text = repr(go("natslab conf n1"))
    assert lab.login["password"] not in text and "max_payload: 1048576" in text
    assert repr(go("natslab reload n1", text.replace("1048576", "2048"))) == snapshot
    assert "max_payload: 2048" in repr(go("natslab conf"))
    refused("natslab reload n1", ServerError, "max_paylord", body=text.replace("max_payload", "max_paylord"))


def test_log_filters(lab: Lab, snapshot) -> None:
    assert any(row[-1] == "Server is ready" for row in go("natslab log n1").rows)
    assert all(row[0] in ("warn", "error", "fatal") for row in go("natslab log n1 --level warn").rows)
    assert [row[-1] for row in go("natslab log --grep 'is ready'").rows] == ["Server is ready"]
    assert len(go("natslab log --tail 2").rows) == 2
    assert len(go("natslab log --time --tail 1").rows[0]) == 3
    empty = go("natslab log --since 0s")
    assert not empty.rows and repr(empty) == snapshot
    assert go("natslab log --since 60s").rows
    with pytest.raises(NatslabError, match="loud"):
        go("natslab log --level loud")


def test_view_and_picture_commands(lab: Lab) -> None:
    go("sub orders.> --as audit")
    go("pub orders.new hello")
    view = go("natslab view routing")
    assert view is lab.view("routing")
    assert "audit" in go("natslab picture routing").text
    assert go("natslab view queue orders.new").name == "queue"
    table = {"view": "routing queue", "picture routng": "routng routing"}
    all_refused(CommandError, table, "natslab {}")


def test_save_and_open(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lab.session, "recording", None)
    go("pub orders.new hello")
    assert Path(go(f"natslab save {tmp_path / 'run1'}").facts["path"]).is_file()
    recording = go(f"natslab open {tmp_path / 'run1'}")
    assert "orders.new" in recording.view("routing").text()
    assert go("natslab view routing") is lab.view("routing")
    monkeypatch.setattr(lab.session, "lab", None)
    assert go("natslab view routing") is recording.view("routing"), "there is no lab that it could mean"
    assert (
        "orders.new" in Path(go(f"natslab export {tmp_path / 'page.html'} routing").facts["path"]).read_text()
    )


def test_jobs_and_stop(lab: Lab, snapshot) -> None:
    assert not go("natslab jobs").rows and repr(go("natslab jobs")) == snapshot
    handles = [go(line) for line in ("sub a", "reply b yes", "events", "sub c")]
    assert [row[:2] for row in go("natslab jobs").rows] == [
        ["1", "sub"],
        ["2", "reply"],
        ["3", "events"],
        ["4", "sub"],
    ]
    assert mentions(repr(go("natslab stop 2")), "1 job")
    assert handles[1].ended and not handles[0].ended
    refused("natslab stop 2", CommandError, "ID 2")
    assert mentions(repr(go("natslab stop")), "3 jobs")
    assert all(h.ended for h in handles)
    assert not lab.jobs


def test_down_ends_background_jobs(lab: Lab) -> None:
    handle, events = go("sub a"), go("events")
    go("natslab down")
    handle.wait(2)
    events.wait(2)
    assert handle.ended and events.ended


def test_commands_are_recorded_on_the_tape(lab: Lab) -> None:
    go("%nats pub orders.new hello --user u --password s3cret -s nats://127.0.0.1:1 --explain")
    go("%%nats pub orders.new", "body")
    with pytest.raises(NatslabError):
        go("pub a..b x")
    names = {"to": "orders.eu", "text": b"two words\xff", "secret": "hidden"}
    parse("pub {=to} {=text} --password {=secret} --explain", names=names).run()
    parse("pub {=to} {=text}", names=names).run()
    lab.settle()
    marks = [(e.what, e.text, e.ok) for e in lab.tape.between(0, lab.tape.head) if type(e).__name__ == "Mark"]
    assert ("run", "nats pub orders.new", True) in marks
    assert ("run", "nats pub a..b x", False) in marks
    assert ("run", "nats pub orders.eu 'two words?'", True) in marks, "what ran, with the values in it"
    assert not any("s3cret" in text for _, text, _ in marks)


@pytest.mark.slow
def test_doctor_essential_checks_pass(snapshot) -> None:
    checks = [check for check in go("natslab doctor").json() if check["essential"]]
    assert all(check["ok"] for check in checks)
    assert [check["name"] for check in checks] == snapshot


def test_doctor_reports_a_missing_server_binary(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NATSLAB_NATS_SERVER", "/nowhere/nats-server")
    found = {c["name"]: c for c in go("natslab doctor").json()}
    assert not found["nats-server"]["ok"]
    assert "NATSLAB_NATS_SERVER" in found["nats-server"]["detail"]


def test_errors_name_the_state_of_an_unresponsive_server(lab: Lab) -> None:
    for fault, state, remedy in (("freeze", "frozen", "thaw"), ("kill", "down", "restart")):
        go(f"natslab {fault} n1")
        for command in ("server info", "server graph n1"):
            refused(command, ServerError, state, f"%natslab {remedy} n1")


def test_killing_a_client_ends_its_jobs(lab: Lab) -> None:
    own, other = go("sub a --as audit"), go("sub a --as billing")
    assert go("natslab kill audit").json() == {"client": "audit", "state": "down"}
    assert own.ended and not other.ended


def test_record_on_and_off_capture_a_recording(lab: Lab) -> None:
    refused("natslab record off", CommandError, "record on")
    go("natslab record on")
    refused("natslab record on", CommandError, "record off")
    go("pub inside x")
    lab.settle()
    assert "inside" in go("natslab record off").view("routing").text()


def test_tap_names_clients_that_are_connected_already(lab: Lab) -> None:
    refused("natslab tap", CommandError)
    go("pub a b --as early")
    (note,) = go("natslab tap early late").notes
    assert mentions(note, "%natslab kill early")


def test_sample_finds_subjects_without_subscribers(lab: Lab) -> None:
    go("sub orders.new")
    sampling = Later(lambda: go("natslab sample 'orders.>' --count 2"))
    until(lambda: go("pub orders.nwe x") and lab.survey.overview.findings)
    assert sampling.result().facts == [{"subject": "orders.nwe", "messages": 2, "heard": False}]


@pytest.mark.slow
@pytest.mark.parametrize("flags", ["--auth jwt", "--auth callout", "--tls --servers 2"])
def test_up_prints_notes_for_special_modes(flags: str, snapshot) -> None:
    try:
        assert go(f"natslab up {flags} --no-watch").notes == snapshot
    finally:
        go("natslab down")


@pytest.mark.slow
def test_the_doctor_without_a_lab_shows_only_the_machine() -> None:
    result = go("natslab doctor")
    assert result.overview is None and result.terminal() == repr(result)
    assert len(repr(result).splitlines()) == len(result.json()) + 1


def test_the_doctor_takes_a_sample_in_the_lab(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("natslab.operations.survey.sample.DEFAULT_COUNT", 2)
    go("sub orders.new")
    doctor = Later(lambda: go("natslab doctor --sample"))
    until(lambda: go("pub orders.nwe x") and lab.survey.overview.findings)
    assert [finding.name for finding in doctor.result(30).findings] == ["orders.nwe"]


@pytest.mark.slow
def test_the_browser_gets_a_login_only_for_a_server_of_the_lab() -> None:
    with Lab.up(websocket=True, watch=False) as lab:
        chat = go("natslab browser")
        info = json.dumps({"server_id": lab.server("n1").report("varz")["server_id"]})
        assert (
            lab.login["password"] in chat._build_connect_line(info)
            and chat._websocket_url() == lab.websocket.url
        )
        with pytest.raises(ClientError):
            chat._build_connect_line('{"server_id": "another"}')
    with pytest.raises(LabError):
        chat._websocket_url()
