import asyncio
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nats
import pytest
from nats.aio.msg import Msg

from natslab.errors import LabError, ServerError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.system_connections import REQUEST_TIMEOUT
from natslab.servers.config.topology import single
from tests.kit.waiting import TIMEOUT

WaitFor = Callable[..., float]


def test_monitoring_over_the_system_account(fleet: Fleet) -> None:
    assert run(fleet.query("n1", "varz"))["server_name"] == "n1"
    assert run(fleet.query("n1", "jsz", accounts=True))["account_details"] is not None
    for key in ("acc", "account"):
        one = run(fleet.query("n1", "accountz", **{key: "A"}))
        assert one["account_detail"]["account_name"] == "A"
        subs = run(fleet.query("n1", "subsz", subscriptions=True, **{key: "A"}))["subscriptions_list"]
        assert {sub["account"] for sub in subs} == {"A"}
        assert run(fleet.query("n1", "connz", **{key: "A"}))["connections"] == []
    assert run(fleet.query("n1", "statsz"))["connections"] == 1
    conns = run(fleet.query("n1", "connz", auth=True))["connections"]
    assert [(c["name"], c["account"]) for c in conns] == [("natslab sys", "SYS")]
    assert run(fleet.query("n1", "healthz"))["status"] == "ok"
    with pytest.raises(ServerError, match=r"rejected the jsz request: .*bool"):
        run(fleet.query("n1", "jsz", accounts=1))
    with pytest.raises(LabError, match="no server called 'n2'"):
        run(fleet.query("n2", "varz"))


def test_starting_opens_no_connections(fleet: Fleet) -> None:
    """The only connection is the system connection that makes this request."""
    assert run(fleet.query("n1", "varz"))["total_connections"] == 1


def test_watcher_receives_traces_hidden_from_the_learner(fleet: Fleet) -> None:
    async def go() -> tuple[list[str], list[str]]:
        watched: list[str] = []
        seen: list[str] = []

        async def watch(msg: Msg) -> None:
            watched.append(msg.subject)

        async def see(msg: Msg) -> None:
            seen.append(msg.subject)

        watcher = await fleet.watcher_client()
        for subject in ("_NATSLAB.>", "A.$JS.EVENT.>", "A.$JS.ACK.>"):
            await watcher.subscribe(subject, cb=watch)
        await watcher.flush()
        await watcher.flush()  # one flush is not a barrier
        learner = await nats.connect(**fleet.login())
        await learner.subscribe(">", cb=see)
        js = learner.jetstream()
        await js.add_stream(name="S", subjects=["s"])
        await learner.publish("hello", b"", headers={"Nats-Trace-Dest": "_NATSLAB.1.1"})
        await js.publish("s", b"x")
        sub = await js.pull_subscribe("s", "C")
        for msg in await sub.fetch(1):
            await msg.ack()
        for client in (learner, watcher):
            await client.flush()
            await client.flush()
        end = time.monotonic() + TIMEOUT
        while not {"$JS.EVENT", "$JS.ACK.S", "_NATSLAB."} <= {_kind(s) for s in watched}:
            assert time.monotonic() < end, watched
            await asyncio.sleep(0.01)
        await learner.close()
        return watched, seen

    watched, seen = run(go())
    assert "_NATSLAB.1.1" in watched
    assert "hello" in seen
    assert not [subject for subject in seen if subject.startswith("_NATSLAB")]


def _kind(subject: str) -> str:
    return subject.removeprefix("A.")[:9]


def test_the_learner_may_not_subscribe_to_traces(fleet: Fleet) -> None:
    async def go() -> list[str]:
        said: list[str] = []

        async def heard(e: Exception) -> None:
            said.append(str(e))

        client = await nats.connect(**fleet.login(), error_cb=heard)
        await client.subscribe("_NATSLAB.1.>")
        await client.flush()
        await client.flush()
        await client.close()
        return said

    assert any("permissions violation" in said.lower() for said in run(go()))


def test_watcher_does_not_suppress_no_responders(fleet: Fleet) -> None:
    """The watcher's imports do not count as interest: a request still gets "no responders"."""

    async def go() -> None:
        watcher = await fleet.watcher_client()
        await watcher.subscribe("_NATSLAB.>")
        await watcher.subscribe("A.$JS.ACK.>")
        await watcher.flush()
        await watcher.flush()  # one flush is not a barrier
        client = await nats.connect(**fleet.login())
        try:
            with pytest.raises(nats.errors.NoRespondersError):
                await client.request("nobody.here", b"", timeout=2)
        finally:
            await client.close()

    run(go())


def test_system_and_watcher_reconnect_after_a_restart(fleet: Fleet, wait_for: WaitFor) -> None:
    got: list[str] = []

    async def watch() -> Any:
        watcher = await fleet.watcher_client()

        async def heard(msg: Msg) -> None:
            got.append(msg.subject)

        await watcher.subscribe("_NATSLAB.>", cb=heard)
        await fleet.system_client()
        return watcher

    watcher = run(watch())
    run(fleet.servers["n1"].kill())
    wait_for(lambda: not watcher.is_connected)
    run(fleet.servers["n1"].start())
    assert run(fleet.query("n1", "varz"))["server_name"] == "n1"
    wait_for(lambda: watcher.is_connected)

    async def publish() -> None:
        client = await nats.connect(**fleet.login())
        await client.publish("_NATSLAB.9.9", b"")
        await client.close()

    run(publish())
    wait_for(lambda: "_NATSLAB.9.9" in got)
    assert run(_same(fleet)) is watcher


async def _same(fleet: Fleet) -> Any:
    return await fleet.watcher_client()


def test_concurrent_requests_share_one_connection(fleet: Fleet) -> None:
    async def go() -> list[Any]:
        return await asyncio.gather(*(fleet.query("n1", "varz") for _ in range(5)))

    assert [varz["connections"] for varz in run(go())] == [1] * 5


def test_watcher_raises_when_no_server_is_up(fleet: Fleet) -> None:
    run(fleet.servers["n1"].kill())
    with pytest.raises(ServerError, match=r"All servers .* are down"):
        run(fleet.watcher_client())


def test_first_connection_to_a_frozen_server_raises(fleet: Fleet) -> None:
    run(fleet.servers["n1"].freeze())
    with pytest.raises(ServerError, match=r"None .* is responding"):
        run(fleet.system_client())
    run(fleet.servers["n1"].thaw())
    assert run(fleet.query("n1", "varz"))["server_name"] == "n1"


@pytest.mark.slow
def test_stop_leaves_nothing(alive: Callable[[int], bool]) -> None:
    fleet = run(Fleet.start(single()))
    run(fleet.watcher_client())
    pid = fleet.servers["n1"].pid
    assert fleet.folder.is_dir()
    run(fleet.stop())
    assert not alive(pid)
    assert not fleet.folder.exists()
    run(fleet.stop())  # stopping twice is harmless
    with pytest.raises(ServerError):
        run(fleet.watcher_client())


@pytest.mark.slow
def test_a_failed_start_leaves_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    store = tmp_path / "store"
    for _ in range(2):  # the second time the lock is free
        with pytest.raises(ServerError):
            run(Fleet.start(single(mappings={"a..b": "c"}), store=store))
    assert [path.name for path in tmp_path.iterdir()] == ["store"]


@pytest.mark.slow
def test_store_outlives_the_lab(tmp_path: Path) -> None:
    async def publish(fleet: Fleet, say: bytes | None) -> int:
        client = await nats.connect(**fleet.login())
        js = client.jetstream()
        if say is not None:
            await js.add_stream(name="S", subjects=["s"])
            await js.publish("s", say)
        messages = (await js.stream_info("S")).state.messages
        await client.close()
        return messages

    first = run(Fleet.start(single(), store=tmp_path))
    assert run(publish(first, b"x")) == 1
    run(first.stop())
    second = run(Fleet.start(single(store=tmp_path)))
    assert run(publish(second, None)) == 1
    run(second.stop())
    assert first.url() != second.url()


def test_topologies_compare_by_value() -> None:
    assert single(mappings={"a": "b"}) == single(mappings={"a": "b"})
    assert single() != single(http=True)


@pytest.mark.slow
def test_initial_mappings_are_applied() -> None:
    fleet = run(Fleet.start(single(mappings={"in": "out"})))

    async def go() -> str:
        client = await nats.connect(**fleet.login())
        sub = await client.subscribe("out")
        await client.publish("in", b"")
        subject = (await sub.next_msg(timeout=TIMEOUT)).subject
        await client.close()
        return subject

    try:
        assert run(go()) == "out"
    finally:
        run(fleet.stop())


def test_removed_listener_is_not_called(fleet: Fleet) -> None:
    heard: list[str] = []
    stop = fleet.listen(lambda change: heard.append(change.state))
    run(fleet.servers["n1"].freeze())
    stop()
    stop()
    run(fleet.servers["n1"].thaw())
    assert heard == ["frozen"]


@pytest.mark.slow
def test_the_first_connection_waits_for_a_server_that_gets_no_processor_time(fleet: Fleet) -> None:
    async def go() -> bool:
        pid = fleet.servers["n1"].pid
        os.kill(pid, signal.SIGSTOP)
        asyncio.get_running_loop().call_later(REQUEST_TIMEOUT + 0.5, os.kill, pid, signal.SIGCONT)
        return (await fleet.watcher_client()).is_connected

    assert run(go())
