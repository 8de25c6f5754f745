import asyncio
import contextlib
import dataclasses
import os
import signal
import socket
import sys
import time
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

import nats
import pytest
from nats.aio.client import Client

from natslab.errors import LabError, ServerError
from natslab.loop import loop, run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import LEARNER, Target
from natslab.servers.config.topology import single
from natslab.servers.process import binary, disk
from natslab.servers.process.ports import free_port
from natslab.servers.process.server import StateChange
from tests.kit.disk import full_disk
from tests.kit.waiting import TIMEOUT

WaitFor = Callable[..., float]


def with_client(fleet: Fleet, do: Callable[[Client], Coroutine[Any, Any, Any]]) -> Any:
    async def inner() -> Any:
        client = await nats.connect(**fleet.login(), allow_reconnect=False)
        try:
            return await do(client)
        finally:
            await client.close()

    return run(inner())


def routed(fleet: Fleet, subject: str) -> str:
    """The subject under which a message published on `subject` arrives."""

    async def go(client: Client) -> str:
        sub = await client.subscribe(">")
        await client.publish(subject, b"x")
        return (await sub.next_msg(timeout=TIMEOUT)).subject

    said: str = with_client(fleet, go)
    return said


def states(fleet: Fleet) -> list[tuple[str, str]]:
    heard: list[tuple[str, str]] = []
    fleet.listen(lambda change: heard.append((change.state, change.why)))
    return heard


def with_mappings(config, mappings):
    """Return the configuration with these subject mappings in the default account."""
    return config.with_account(dataclasses.replace(config.account(LEARNER), mappings=mappings))


def test_started_server_matches_its_varz(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    assert server.state == "up" and server.pid and server.version.startswith("2.")
    varz = run(fleet.query("n1", "varz"))
    assert varz["port"] == server.port
    assert varz["server_id"] == server.id
    assert varz["version"] == server.version
    assert varz["jetstream"]["config"]["max_memory"] == 256 * 1024 * 1024
    assert varz["max_payload"] == 1024 * 1024
    assert routed(fleet, "a.b") == "a.b"


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_restart_keeps_port_and_data(fleet: Fleet, end: str) -> None:
    server = fleet.servers["n1"]

    async def store(client: Client) -> None:
        js = client.jetstream()
        await js.add_stream(name="S", subjects=["s.>"])
        for n in range(20):
            await js.publish("s.x", b"%d" % n)

    async def count(client: Client) -> int:
        return (await client.jetstream().stream_info("S")).state.messages

    with_client(fleet, store)
    heard = states(fleet)
    port, pid, old = server.port, server.pid, server.id
    run(getattr(server, end)())
    assert server.state == "down" and server.pid == 0
    run(server.start())
    assert (server.port, server.state) == (port, "up")
    assert server.pid != pid and server.id != old
    assert with_client(fleet, count) == 20
    assert heard == [("down", {"kill": "killed", "stop": "stopped"}[end]), ("starting", ""), ("up", "")]
    run(server.restart())
    assert with_client(fleet, count) == 20
    assert server.port == port
    assert heard[3:] == [("down", "restarting"), ("starting", ""), ("up", "")]


def test_freeze_and_thaw(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    heard = states(fleet)
    run(fleet.system_client())
    run(server.freeze())
    assert server.state == "frozen"
    with pytest.raises(ServerError, match="n1 is frozen"):
        run(fleet.query("n1", "varz"))
    run(server.thaw())
    assert server.state == "up"
    assert run(fleet.query("n1", "varz"))["server_name"] == "n1"
    assert heard == [("frozen", ""), ("up", "")]


@pytest.mark.parametrize("end", ["stop", "kill", "restart"])
def test_frozen_server_can_be_stopped_killed_or_restarted(fleet: Fleet, end: str, monkeypatch) -> None:
    monkeypatch.setattr("natslab.servers.process.server._STOP_TIMEOUT", 600)  # so that no fallback kills it
    server = fleet.servers["n1"]
    run(server.freeze())
    run(getattr(server, end)())
    assert server.state == ("up" if end == "restart" else "down")


@pytest.mark.parametrize(
    ("first", "then", "says"),
    [
        (None, "start", "is up"),
        (None, "thaw", "is up"),
        ("kill", "kill", "is down"),
        ("kill", "stop", "is down"),
        ("kill", "freeze", "is down"),
        ("kill", "thaw", "is down"),
        ("kill", "lame_duck", "is down"),
        ("freeze", "freeze", "is frozen"),
        ("freeze", "start", "is frozen"),
        ("freeze", "lame_duck", "is frozen"),
    ],
)
def test_invalid_state_transition_raises(fleet: Fleet, first: str | None, then: str, says: str) -> None:
    server = fleet.servers["n1"]
    if first:
        run(getattr(server, first)())
    was = server.state
    with pytest.raises(ServerError, match=f"Server n1 {says}") as e:
        run(getattr(server, then)())
    assert e.value.hint
    assert server.state == was


def test_reload_and_monitoring_raise_when_down(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    run(server.kill())
    with pytest.raises(ServerError, match="is down"):
        run(server.reload(server.config))
    with pytest.raises(ServerError, match="is down"):
        run(fleet.query("n1", "varz"))


def test_killed_from_outside_is_noticed(fleet: Fleet, wait_for: WaitFor) -> None:
    server = fleet.servers["n1"]
    heard: list[StateChange] = []
    fleet.listen(heard.append)
    os.kill(server.pid, signal.SIGKILL)
    wait_for(lambda: heard)  # listeners are called after the state has changed
    assert server.state == "down"
    assert [(c.name, c.state, c.why) for c in heard] == [("n1", "down", "terminated by SIGKILL")]
    assert abs(heard[0].at - time.time()) < 30
    run(server.start())
    os.kill(server.pid, signal.SIGTERM)
    wait_for(lambda: heard[-1].state == "down")
    assert heard[-1].why.endswith("code 0")


@pytest.mark.skipif(sys.platform == "darwin", reason="macOS does not report that a child continues")
def test_frozen_from_outside_is_noticed(fleet: Fleet, wait_for: WaitFor) -> None:
    server = fleet.servers["n1"]
    os.kill(server.pid, signal.SIGSTOP)
    wait_for(lambda: server.state == "frozen")
    os.kill(server.pid, signal.SIGCONT)
    wait_for(lambda: server.state == "up")


def test_thaw_needs_no_notification_from_the_system(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> None:
    """macOS sends no SIGCHLD when a child continues."""
    server = fleet.servers["n1"]
    run(server.freeze())
    with monkeypatch.context() as patch:
        patch.setitem(server._supervisor._listeners, server.pid, lambda event, code: None)
        run(server.thaw())
        assert server.state == "up"
    assert routed(fleet, "orders") == "orders"


@pytest.mark.slow
def test_server_binary_can_have_another_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "broker-v2").symlink_to(binary.find())
    monkeypatch.setenv(binary.ENV_VARIABLE, str(tmp_path / "broker-v2"))
    fleet = run(Fleet.start(single()))
    try:
        assert routed(fleet, "orders") == "orders"
    finally:
        run(fleet.stop())


def test_lame_duck_notifies_clients_and_then_stops(fleet: Fleet, wait_for: WaitFor) -> None:
    server = fleet.servers["n1"]
    heard = states(fleet)

    async def told(client: Client) -> None:
        said = asyncio.Event()
        client._lame_duck_mode_cb = lambda: _set(said)
        await server.lame_duck()
        await asyncio.wait_for(said.wait(), TIMEOUT)
        assert server.state == "lame duck"
        await server.freeze()
        await server.thaw()
        assert server.state == "lame duck"
        with pytest.raises(ServerError, match="lame duck mode"):
            await server.reload()

    with_client(fleet, told)
    # The server exits once its last client has disconnected.
    wait_for(lambda: heard[-1][0] == "down")
    assert [state for state, _ in heard] == ["lame duck", "frozen", "lame duck", "down"]
    assert heard[-1][1] == "lame duck"
    run(server.start())
    assert server.state == "up"


async def _set(event: asyncio.Event) -> None:
    event.set()


def test_reload_applies_mappings_without_a_restart(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    pid = server.pid

    async def watch() -> Client:
        return await fleet.watcher_client()

    watcher = run(watch())
    assert routed(fleet, "old") == "old"
    run(server.reload(with_mappings(server.config, {"old": (Target("new"),)})))
    assert routed(fleet, "old") == "new"
    assert server.pid == pid
    assert '"old": "new"' in server.conf()
    weighted = {"old": (Target("a", 100), Target("b", 0))}
    run(server.reload(with_mappings(server.config, weighted)))
    assert routed(fleet, "old") == "a"
    # The mapping survives a restart.
    run(server.restart())
    assert routed(fleet, "old") == "a"
    run(server.reload(with_mappings(server.config, {})))
    assert routed(fleet, "old") == "old"
    assert not watcher.is_closed


def test_reload_accepts_text_with_masked_passwords(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    shown = server.conf()
    for password in vars(fleet._passwords).values():
        assert password not in shown
    run(server.reload(shown.replace("max_payload: 1048576", "max_payload: 2222")))
    assert run(fleet.query("n1", "varz"))["max_payload"] == 2222
    assert "2222" in server.conf()
    assert "(password 1)" in server.conf()
    run(server.restart())
    assert run(fleet.query("n1", "varz"))["max_payload"] == 2222


def test_masks_in_an_older_text_restore_the_same_passwords(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    first = server.conf()
    more = "accounts {\n  SHOP: { users: [ {user: till, password: till} ] }"
    run(server.reload(first.replace("accounts {", more, 1)))
    assert "password: till" not in server.conf()
    run(server.reload(first))
    run(server.reload(server.conf()))
    assert run(fleet.query("n1", "varz"))["max_payload"] == 1048576


def test_reload_reads_an_edited_file(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    file = server.folder / "nats-server.conf"
    file.write_text(file.read_text().replace("max_payload: 1048576", "max_payload: 3333"))
    run(server.reload())
    assert run(fleet.query("n1", "varz"))["max_payload"] == 3333


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("max_file: 1073741824", "max_file: 1048576", "not supported|decrease|max"),
        ("max_payload: 1048576", "max_payload: {", "line|unexpected|expected|parse"),
        ("max_payload: 1048576", "max_paload: 1", "max_paload"),
        ('server_name: "n1"', 'server_name: "other"', "name"),
    ],
)
def test_rejected_reload_changes_nothing(fleet: Fleet, old: str, new: str, reason: str) -> None:
    server = fleet.servers["n1"]
    file = server.folder / "nats-server.conf"
    before, shown, varz = file.read_text(), server.conf(), run(fleet.query("n1", "varz"))
    with pytest.raises(ServerError, match=r"n1.*configuration") as e:
        run(server.reload(shown.replace(old, new)))
    said = e.value.what.partition(": ")[2].lower()
    assert any(word in said for word in reason.split("|")), said
    assert str(fleet.folder) not in e.value.what
    assert file.read_text() == before
    assert server.conf() == shown
    after = run(fleet.query("n1", "varz"))
    assert after["config_load_time"] == varz["config_load_time"] and after["max_payload"] == 1048576
    run(server.restart())
    assert server.state == "up"


def test_log_is_filtered_by_text_level_and_time(fleet: Fleet, wait_for: WaitFor) -> None:
    server = fleet.servers["n1"]
    wait_for(lambda: server.log(grep="ready"))  # it logs that after it has begun to listen
    lines = server.log()
    assert lines[0].text == "Starting nats-server"
    assert abs(lines[0].time - time.time()) < 60
    assert [line.time for line in lines] == sorted(line.time for line in lines)
    assert any("Server is ready" in line.text for line in server.log(grep="server IS ready"))
    warned = server.log(level="warn")
    assert {line.level for line in warned} == {"warn"}
    assert server.log(level="WRN") == warned
    now = time.time()
    assert server.log(since=now) == []
    run(server.reload(with_mappings(server.config, {})))
    assert any("Reloaded" in line.text for line in server.log(since=now))
    with pytest.raises(ServerError, match="loud"):
        server.log(level="loud")


@pytest.mark.slow
def test_start_raises_if_the_port_is_in_use() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(ServerError, match=f"port {port}") as e:
            run(Fleet.start(single(port=port)))
        assert "\n" not in e.value.what


def test_start_raises_if_the_port_was_taken_while_down(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> None:
    server = fleet.servers["n1"]
    monkeypatch.setattr("natslab.clients.vacant_ports.hold_port", lambda address: None)  # as on macOS
    run(server.kill())
    with socket.create_server(("127.0.0.1", server.port)), pytest.raises(ServerError, match=str(server.port)):
        run(server.start())
    assert server.state == "down"
    run(server.start())
    assert server.state == "up"


@pytest.mark.slow
def test_server_listens_on_the_given_port() -> None:
    port = free_port()
    fleet = run(Fleet.start(single(port=port)))
    try:
        assert fleet.servers["n1"].port == port
        assert str(port) in fleet.url()
    finally:
        run(fleet.stop())


@pytest.mark.slow
def test_bad_config_error_omits_the_temporary_path(tmp_path: Path) -> None:
    with pytest.raises(ServerError, match="Server n1 did not start") as e:
        run(Fleet.start(single(max_payload=-5, mappings={"a..b": "c"})))
    assert "natslab-" not in e.value.what, e.value.what


def test_store_path_that_is_a_file_is_rejected(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("x")
    for store in (file, file / "in"):
        with pytest.raises(ServerError, match="cannot be written"):
            run(Fleet.start(single(), store=store))


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
def test_reload_on_a_full_disk_keeps_the_old_config(fleet: Fleet) -> None:
    server = fleet.servers["n1"]
    file = server.folder / "nats-server.conf"
    before = file.read_text()
    names = set(server.folder.iterdir())
    with (
        full_disk(len(before) // 2),
        pytest.raises(ServerError, match=r"nats-server\.conf cannot be written"),
    ):
        run(server.reload(with_mappings(server.config, {"a": (Target("b"),)})))
    assert (file.read_text(), set(server.folder.iterdir())) == (before, names)
    assert routed(fleet, "a") == "a"


def test_files_are_private(fleet: Fleet, wait_for: WaitFor) -> None:
    assert fleet.folder.stat().st_mode & 0o777 == 0o700
    for path in fleet.folder.rglob("*"):
        assert path.stat().st_mode & 0o077 == 0, path
    server = fleet.servers["n1"]
    file = server.folder / "nats-server.conf"
    wait_for(lambda: f"127.0.0.1:{server.port}" in file.read_text())
    assert file.stat().st_mode & 0o777 == 0o600
    disk.write(server.folder / "x", "y")
    assert (server.folder / "x").stat().st_mode & 0o777 == 0o600


def test_interrupted_start_leaves_it_down(fleet: Fleet, alive: Callable[[int], bool]) -> None:
    server = fleet.servers["n1"]
    run(server.kill())
    for delay in (0.0, 0.001, 0.003, 0.006, 0.01):

        async def cut(delay: float = delay) -> None:
            start = asyncio.ensure_future(server.start())
            await asyncio.sleep(delay)
            if not start.cancel():  # the start had already finished
                await server.kill()
                return
            with pytest.raises(asyncio.CancelledError):
                await start

        run(cut())
        assert server.state == "down" and server.pid == 0
    run(server.start())
    assert server.state == "up"


@pytest.mark.slow
def test_interrupted_fleet_leaves_nothing(tmp_path: Path, wait_for: WaitFor) -> None:
    for delay in (0.0, 0.0005, 0.001, 0.002, 0.004, 0.008):

        async def cut(delay: float = delay) -> None:
            start = asyncio.ensure_future(Fleet.start(single(), store=tmp_path))
            await asyncio.sleep(delay)
            start.cancel()
            with pytest.raises(asyncio.CancelledError):
                await start

        run(cut())
        fleet = run(Fleet.start(single(), store=tmp_path))  # the lock is free
        run(fleet.stop())


def test_concurrent_restarts_and_kill_are_serialised(fleet: Fleet) -> None:
    server = fleet.servers["n1"]

    async def both() -> list[Any]:
        return await asyncio.gather(server.restart(), server.kill(), server.restart(), return_exceptions=True)

    assert run(both()) == [None, None, None]
    assert server.state == "up"


@pytest.mark.slow
def test_stop_kills_the_server_after_two_seconds() -> None:
    """A frozen server simulates one that ignores SIGTERM."""
    fleet = run(Fleet.start(single()))
    server = fleet.servers["n1"]
    try:

        async def stubborn() -> float:
            await server.freeze()
            server.state = "up"  # so that stop does not wake it: it will not see SIGTERM
            began = time.monotonic()
            await server.stop()
            return time.monotonic() - began

        assert 1.9 < run(stubborn()) < TIMEOUT
        assert server.state == "down"
    finally:
        run(fleet.stop())


def listeners(pid: int) -> list[str]:
    """Local addresses, in hexadecimal, of the sockets on which the process listens."""
    inodes = set()
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            what = os.readlink(f"/proc/{pid}/fd/{fd}")
            if what.startswith("socket:["):
                inodes.add(what[8:-1])
    found = []
    for table in ("tcp", "tcp6"):
        for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]:
            fields = line.split()
            if fields[3] == "0A" and fields[9] in inodes:
                found.append(fields[1])
    return found


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
@pytest.mark.parametrize("http", [False, True])
def test_listens_on_loopback_only(http: bool) -> None:
    fleet = run(Fleet.start(single(http=http)))
    try:
        addresses = listeners(fleet.servers["n1"].pid)
        assert len(addresses) == (2 if http else 1)
        assert all(address.startswith("0100007F:") for address in addresses), addresses
        server = fleet.servers["n1"]
        port = server.http
        assert (port is not None) is http
        if port is not None:
            socket.create_connection(("127.0.0.1", port)).close()
            run(server.reload(with_mappings(server.config, {"a": (Target("b"),)})))
            run(server.restart())
            assert server.http == port
            run(server.reload(with_mappings(server.config, {})))
    finally:
        run(fleet.stop())


def test_no_connection_without_credentials(fleet: Fleet) -> None:
    async def tries(**login: Any) -> str:
        said: list[str] = []

        async def heard(e: Exception) -> None:
            said.append(str(e))

        try:
            client = await nats.connect(
                fleet.login()["servers"], allow_reconnect=False, error_cb=heard, connect_timeout=2, **login
            )
            await client.close()
        except nats.errors.Error as e:
            return f"{e} {said}"
        return "let in"

    assert "uthorization" in run(tries())
    assert "uthorization" in run(tries(user="app", password="wrong"))
    assert "uthorization" in run(tries(user="sys", password=fleet.login("app")["password"]))
    assert run(tries(user="app", password=fleet.login("app")["password"])) == "let in"


def test_failing_listener_does_not_affect_others(fleet: Fleet) -> None:
    complaints: list[dict[str, Any]] = []
    loop().asyncio.set_exception_handler(lambda _, context: complaints.append(context))
    try:
        fleet.listen(lambda _: 1 / 0)  # type: ignore[arg-type, return-value]
        heard = states(fleet)
        run(fleet.servers["n1"].restart())
        assert len(heard) == 3 and len(complaints) == 3
    finally:
        loop().asyncio.set_exception_handler(None)


def test_unknown_server_or_user_raises(fleet: Fleet) -> None:
    with pytest.raises(LabError, match="no server called 'n9'") as e:
        fleet.url("n9")
    assert "n1" in e.value.hint
    with pytest.raises(LabError, match="no user called 'root'"):
        fleet.login("root")
