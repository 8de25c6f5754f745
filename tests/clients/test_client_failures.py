"""The client with invalid input, a failing server, and event loops of other threads."""

import asyncio
import time
from typing import Any

import nats
import nats.errors
import pytest
from nats.aio.msg import Msg

from natslab.clients import client as clients
from natslab.clients import records
from natslab.clients.client import Client, TooLarge
from natslab.clients.registry import ClientRegistry
from natslab.errors import ClientError, CommandError, Timeout
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import User
from natslab.servers.config.topology import single
from tests.clients.client_lab import Lab, box, in_lab
from tests.kit.ports import closed_port
from tests.kit.refusals import raises
from tests.kit.waiting import TIMEOUT, until

pytestmark = pytest.mark.slow


def test_max_payload_is_enforced_to_the_byte(snapshot) -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        got, put = box()
        await b.subscribe("x", cb=put)
        await b.sync()
        header = len("NATS/1.0\r\n\r\n") + len("K: v\r\n")
        await a.publish("x", b"." * 1024)
        await a.publish("x", b"." * (1024 - header), headers={"K": "v"})
        for size in range(1024 - 60, 1025):  # around where the trace header stops fitting
            await a.publish("x", b"." * size)
        with raises(TooLarge, snapshot, 1025, 1024):
            await a.publish("x", b"." * 1025)
        with pytest.raises(nats.errors.MaxPayloadError):  # the type that nats-py programs expect
            await a.publish("x", b"." * 1025)
        with raises(TooLarge, snapshot, header, 1025, 1024):
            await a.publish("x", b"." * (1025 - header), headers={"K": "v"})
        with pytest.raises(TooLarge):
            await a.publish_many("x", b"." * 1025, 3)
        await it.hub.sync()
        assert a.is_connected
        assert [len(m.data) for m in got] == [1024, 1024 - header, *range(1024 - 60, 1025)]
        assert {r.traced for r in it.all(records.Published)} == {True, False}
        assert it.passed("pub", "a") == len(got) == it.passed("recv", "b")

    in_lab(go, max_payload=1024)


def test_invalid_publish_raises_and_is_not_reported(snapshot) -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        for subject, payload, headers in [
            ("a b", b"", None),
            ("", b"", None),
            ("x", "text", None),
            ("x", b"", {"bad key": "v"}),
            ("x", b"", {"K": 1}),
        ]:
            with pytest.raises((nats.errors.Error, TypeError, AttributeError)):
                await a.publish(subject, payload, headers=headers)  # type: ignore[arg-type]
        for subject in ("a b", "a..b", ""):
            with pytest.raises(CommandError):
                await a.publish_many(subject, b"", 3)
        with raises(ClientError, snapshot):
            await a.publish_many("x", b"", 3, headers={"bad key": "v"})
        assert it.all(records.Published) == it.all(records.Bulk) == []

    in_lab(go)


def test_failed_connect_raises_and_registers_no_client(capfd: pytest.CaptureFixture[str], snapshot) -> None:
    async def go(it: Lab) -> None:
        login, nowhere = it.fleet.login(), f"127.0.0.1:{port}"
        with raises(ClientError, snapshot) as no:
            await it.hub.connect("x", {**login, "password": "wrong"})
        assert login["password"] not in str(no.value) and "wrong" not in str(no.value)
        with raises(ClientError, snapshot, nowhere):
            await it.hub.connect("x", {**login, "servers": [f"nats://{nowhere}"]})
        # One reachable server out of two is enough.
        two = await it.hub.connect(
            "x", {**login, "servers": [f"nats://{nowhere}", *login["servers"]]}, dont_randomize=True
        )
        assert (two.label, two.no) == ("x", 1)
        await two.close()
        await it.fleet.servers["n1"].freeze()
        with raises(ClientError, snapshot):
            await it.hub.connect("x", login, connect_timeout=0.3)
        await it.fleet.servers["n1"].thaw()
        assert it.hub.clients == {}
        assert [r.state for r in it.all(records.Connection)] == ["open", "closed"]

    with closed_port() as port:
        in_lab(go)
    assert capfd.readouterr() == ("", "")


def test_disconnect_calls_callbacks_and_prints_nothing(capfd: pytest.CaptureFixture[str]) -> None:
    async def go(it: Lab) -> None:
        heard: list[str] = []

        async def error_cb(e: Exception) -> None:
            heard.append("error")

        async def disconnected_cb() -> None:
            heard.append("disconnected")

        async def closed_cb() -> None:
            heard.append("closed")

        a = await it.connect("a", error_cb=error_cb, disconnected_cb=disconnected_cb, closed_cb=closed_cb)
        b = await it.connect("b")

        async def broken(msg: Msg) -> None:
            raise ValueError("the learner's own")

        await b.subscribe("x", cb=broken)
        await b.sync()
        await a.publish("x")
        await until(lambda: b.mishaps)
        assert isinstance(b.mishaps[-1], ValueError)
        await it.fleet.servers["n1"].kill()
        await until(lambda: not a.is_connected and not b.is_connected)
        await it.fleet.servers["n1"].start()
        await it.hub.wait_reconnected(TIMEOUT)
        assert a.is_connected and b.is_connected
        await a.close()
        assert heard[0] == "error" and heard[-2:] == ["disconnected", "closed"]
        states = [(r.client, r.state, r.why) for r in it.all(records.Connection)]
        assert states[:2] == [("a", "open", ""), ("b", "open", "")]
        assert ("b", "open", "ValueError: the learner's own") in states
        assert {s[:2] for s in states[3:5]} == {("a", "lost"), ("b", "lost")}
        assert all(why for _, state, why in states if state == "lost")
        assert {s[:2] for s in states[5:7]} == {("a", "open"), ("b", "open")}
        assert states[7:] == [("a", "closed", "")]

    in_lab(go)
    assert capfd.readouterr() == ("", "")


def test_client_recovers_after_the_server_thaws(capfd: pytest.CaptureFixture[str]) -> None:
    async def go(it: Lab) -> None:
        a, b = await it.connect("a"), await it.connect("b")
        got, put = box()
        await b.subscribe("x", cb=put)
        await it.hub.sync()
        await it.fleet.servers["n1"].freeze()
        began = time.monotonic()
        await it.hub.sync(0.2)
        assert time.monotonic() - began > 0.15
        with pytest.raises(nats.errors.FlushTimeoutError):
            await a.sync(0.1)
        await a.publish("x", b"1")
        await it.fleet.servers["n1"].thaw()
        await until(lambda: got)
        for _ in range(3):  # the late PONGs did no harm
            await a.publish("x", b"2")
            await it.hub.sync()
        assert len(got) == 4
        assert [r.state for r in it.all(records.Connection)] == ["open", "open"]

    in_lab(go)
    assert capfd.readouterr() == ("", "")


def test_protocol_error_is_reported_as_the_close_reason() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        assert a._transport is not None
        a._transport.write(b"NONSENSE\r\n")
        await until(lambda: a.is_closed and not it.hub.clients)
        closed = it.all(records.Connection, state="closed")
        assert len(closed) == 1 and "protocol" in closed[0].why.lower()

    in_lab(go)


def test_revoked_trace_permission_loses_no_messages() -> None:
    async def go(it: Lab) -> None:
        a = await it.connect("a")
        b = await it.connect("b")
        got, put = box()
        await b.subscribe("x.*", cb=put)
        await it.hub.sync()
        server = it.fleet.servers["n1"]
        account = server.config.account("A")
        users = tuple(
            User(u.name, u.password, publish_allow=("x.>", "_INBOX.>"), subscribe_deny=u.subscribe_deny)
            if u.name == "app"
            else u
            for u in account.users
        )
        await server.reload(server.config.with_account(_with(account, users)))
        await it.hub.wait_reconnected(TIMEOUT)
        for i in range(20):
            await a.publish(f"x.{i}", b"%d" % i)
        await until(lambda: len(got) == 20)
        await a.publish("x.20", b"20")
        await it.hub.sync()
        assert [m.data for m in got] == [b"%d" % i for i in range(21)]
        assert a.trace is False and it.all(records.Published)[-1].traced is False
        assert a.is_connected

    in_lab(go)


def _with(account: Any, users: Any) -> Any:
    import dataclasses

    return dataclasses.replace(account, users=users)


def test_push_flushes_a_client_whose_loop_is_blocked() -> None:
    """A cell publishes and continues without awaiting; `push` still sends the message."""
    fleet = run(Fleet.start(single()))
    hub = ClientRegistry()
    hub.register_login(fleet.login(), "A")
    try:

        async def cell() -> None:
            mine = await hub.connect("mine", fleet.login())
            await mine.publish("x", b"1")
            hub.push()
            # This thread's loop is blocked here, as it is while a cell runs.
            deadline = time.monotonic() + TIMEOUT
            while True:
                conn = run(fleet.query("n1", "connz", account="A"))["connections"][0]
                if conn["in_msgs"] == 1:
                    break
                assert time.monotonic() < deadline
            assert await asyncio.to_thread(run, _loops(hub)) == []
            await mine.close()

        asyncio.run(cell())
        assert [type(r).__name__ for r in hub.drain_reports()] == ["Connection", "Published", "Connection"]
    finally:
        run(hub.close())
        run(fleet.stop())


async def _loops(hub: ClientRegistry) -> list[Client]:
    return hub.clients_on_this_loop()


def test_closing_reaches_clients_of_other_loops() -> None:
    fleet = run(Fleet.start(single()))
    hub = ClientRegistry()
    try:

        async def cell() -> None:
            mine = await hub.connect("mine", fleet.login())
            await asyncio.to_thread(run, hub.close())
            await until(lambda: mine.is_closed and not hub.clients)

        asyncio.run(cell())
    finally:
        run(fleet.stop())


def test_non_utf8_subject_does_not_stop_the_reader() -> None:
    async def test(lab: Lab) -> None:
        client = await lab.connect("reader")
        got, heard = box()
        await client.subscribe(">", cb=heard)
        await client.sync()
        login = lab.fleet.login()
        port = int(login["servers"][0].rpartition(":")[2])
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        await reader.readline()
        connect = f'CONNECT {{"user":"app","pass":"{login["password"]}","verbose":false}}\r\n'
        writer.write(connect.encode() + b"PUB caf\xe9 1\r\nx\r\nPUB tea 1\r\ny\r\nPING\r\n")
        await reader.readuntil(b"PONG")
        await until(lambda: len(got) == 2)
        assert [m.subject for m in got] == ["caf\ufffd", "tea"]
        writer.close()

    in_lab(test)


def test_publish_many_to_a_frozen_server_times_out(monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    monkeypatch.setattr(clients, "STALL_TIMEOUT", 0.5)

    async def test(lab: Lab) -> None:
        client = await lab.connect("shop")
        server = lab.fleet.servers["n1"]
        await server.freeze()
        with raises(Timeout, snapshot, "0.5", volatile=[r"(?<= )\d+(?= )"]):
            await client.publish_many("a", b"x" * 1000, 200_000)
        await server.thaw()
        await client.sync()
        assert client.is_connected

    in_lab(test)


def test_cancellation_at_the_moment_of_a_reply_is_not_lost() -> None:
    """nats-py, and asyncio before Python 3.12, swallow it, so a loop of requests would continue."""

    async def test(lab: Lab) -> None:
        a, b = await lab.connect("a"), await lab.connect("b")
        took = a._process_msg

        async def ask() -> None:
            for _ in range(5):
                await a.request("q", timeout=TIMEOUT)

        async def then_cancelled(*args: Any) -> None:
            await took(*args)
            task.cancel()

        async def answer(msg: Msg) -> None:
            await msg.respond(b"")

        await b.subscribe("q", cb=answer)
        await b.sync()
        a._process_msg = then_cancelled  # type: ignore[method-assign,assignment]
        task = asyncio.create_task(ask())
        with pytest.raises(asyncio.CancelledError):
            await task

    in_lab(test)


def test_closing_during_a_second_reconnect_leaves_no_failed_task():
    async def scenario(lab):
        client = await lab.connect("a")
        await lab.fleet.servers["n1"].freeze()  # it keeps its port, and answers no reconnect
        await client._process_op_err(nats.errors.StaleConnectionError())
        await until(lambda: client._reconnection_task_future)
        await until(lambda: client._current_server.last_attempt)
        client._reconnection_task_future.set_result(True)  # as the cancelled first attempt does
        task = client._reconnection_task
        await client.close()
        await lab.fleet.servers["n1"].thaw()
        await asyncio.wait({task})
        assert task.cancelled() or task.exception() is None

    in_lab(scenario)


def test_registry_returns_from_close_only_when_its_clients_are_closed():
    async def go(it):
        client = await it.connect("a")
        await it.hub.close()
        assert client.is_closed

    in_lab(go)
