"""The link proxy, tested between two plain sockets: it forwards every byte in order, or none."""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
import signal
import socket
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from natslab.errors import LabError, ServerError
from natslab.loop import loop, run
from natslab.servers.config.topology import LinkType
from natslab.servers.process.supervisor import Supervisor, supervisor
from natslab.servers.proxy.framing import Frame, Framer, account_prefix
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.port import LOCALHOST, PortListener, PortReservation
from natslab.servers.proxy.process import ProxyProcess
from tests.kit.waiting import TIMEOUT


class Pair:
    """A link from "a" to "b" with both ends connected: what "a" writes, "b" should read."""

    link: Link
    carrier: ProxyProcess
    a: tuple[asyncio.StreamReader, asyncio.StreamWriter]
    b: tuple[asyncio.StreamReader, asyncio.StreamWriter]

    def __init__(self) -> None:
        self.changes: list[tuple[str, bool]] = []
        self.accepted: asyncio.Queue[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = asyncio.Queue()

    async def dial(self) -> None:
        self.a = await asyncio.open_connection("127.0.0.1", self.link.port("a"), limit=1 << 26)
        self.b = await asyncio.wait_for(self.accepted.get(), TIMEOUT)

    async def cross(self, data: bytes, timeout: float = 5.0) -> bytes:
        self.a[1].write(data)
        return await asyncio.wait_for(self.b[0].readexactly(len(data)), timeout)


@contextlib.asynccontextmanager
async def pair(type: LinkType = "route", dial: bool = True) -> AsyncIterator[Pair]:
    made = Pair()

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await made.accepted.put((reader, writer))

    server = await asyncio.start_server(accept, "127.0.0.1", 0, limit=1 << 26)
    port = server.sockets[0].getsockname()[1]

    async def where(name: str, type: LinkType) -> int | None:
        return port if name == "b" else None

    own = Supervisor()  # of this test's loop
    folder = await own.make_folder()
    made.carrier = ProxyProcess(where, own, folder)
    made.link = Link(
        "a", "b", type, made.carrier, lambda link: made.changes.append((link.state, link.connected))
    )
    await made.link.open()
    try:
        if dial:
            await made.dial()
        yield made
    finally:
        await made.link.remove()
        await made.carrier.close()
        server.close()
        await own.remove_folder(folder)
        own.close()


async def written(writer: asyncio.StreamWriter, most: int = 200_000_000) -> int:
    """Return how many bytes the writer accepts within a second."""
    writer.transport.set_write_buffer_limits(high=1)
    sent = 0
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(1.0):
            while sent < most:
                writer.write(bytes(100_000))
                await writer.drain()
                sent += 100_000
    return sent


def go(test: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Run the test on a new event loop, so that it leaves no tasks behind."""
    asyncio.run(asyncio.wait_for(test(), TIMEOUT))


@pytest.mark.slow
def test_bytes_pass_both_ways_and_are_counted() -> None:
    async def test() -> None:
        async with pair() as p:
            data = random.Random(1).randbytes(3_000_000)
            assert await p.cross(data) == data
            p.b[1].write(b"back")
            assert await p.a[0].readexactly(4) == b"back"
            counts = await p.link.counts()
            assert (counts.ab_bytes, counts.ba_bytes) == (3_000_000, 4)
            assert p.link.connected and p.changes == [("open", False), ("open", True)]

    go(test)


@pytest.mark.slow
def test_counts_survive_a_reconnect() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.cross(b"RMSG A s 2\r\nhi\r\n")
            p.a[1].close()
            assert await p.b[0].read() == b""
            await p.dial()
            await p.cross(b"RMSG A s 2\r\nho\r\n")
            counts = await p.link.counts()
            assert (counts.ab_msgs, counts.ab_bytes) == (2, 32)

    go(test)


@pytest.mark.slow
def test_cut_resets_connections_and_refuses_new_ones() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.cross(b"x")
            p.b[1].write(b"y")
            await p.a[0].readexactly(1)
            await p.link.cut()
            for reader, _ in (p.a, p.b):
                with pytest.raises(ConnectionResetError):
                    await reader.read(1)
            for name in ("a", "b"):
                with pytest.raises(ConnectionRefusedError):
                    await asyncio.open_connection("127.0.0.1", p.link.port(name))
            assert p.changes == [("open", False), ("open", True), ("cut", False)]
            with pytest.raises(LabError, match="already cut"):
                await p.link.cut()
            port = p.link.port("a")
            await p.link.heal()
            assert p.link.port("a") == port
            await p.dial()
            assert await p.cross(b"again") == b"again"

    go(test)


@pytest.mark.slow
def test_hold_keeps_sockets_open_and_buffers_bytes() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.cross(b"before")
            await p.link.hold()
            p.a[1].write(b"held")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(p.b[0].read(1), 0.2)
            with pytest.raises(LabError, match="already held"):
                await p.link.hold()
            p.a[1].write(b" and more")
            await p.link.heal()
            assert await asyncio.wait_for(p.b[0].readexactly(13), TIMEOUT) == b"held and more"
            assert await p.cross(b"after") == b"after"

    go(test)


@pytest.mark.slow
def test_held_bytes_are_delivered_before_eof() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.link.hold()
            p.a[1].write(b"last words")
            p.a[1].close()
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(p.b[0].read(), 0.2)
            await p.link.heal()
            assert await asyncio.wait_for(p.b[0].read(), TIMEOUT) == b"last words"

    go(test)


@pytest.mark.slow
def test_a_held_connection_can_be_cut() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.link.hold()
            p.a[1].write(b"lost")
            await p.link.cut()
            with pytest.raises(ConnectionResetError):
                await p.b[0].read(1)
            with pytest.raises(LabError, match="is already cut"):
                await p.link.hold()

    go(test)


@pytest.mark.slow
def test_delay_adds_latency_and_keeps_the_order() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.link.delay_by(0.15)
            assert (p.link.state, p.link.delay) == ("delayed", 0.15)
            began = time.monotonic()
            rest = random.Random(2)
            data = rest.randbytes(200_000)
            sent = 0
            while sent < len(data):
                step = rest.randrange(1, 20_000)
                p.a[1].write(data[sent : sent + step])
                sent += step
                await asyncio.sleep(0.005)
                if sent > 100_000 and p.link.delay > 0.1:
                    await p.link.delay_by(0.05)  # later bytes must not overtake
            assert await p.b[0].readexactly(len(data)) == data
            assert time.monotonic() - began >= 0.15
            began = time.monotonic()
            p.b[1].write(b"pong")
            await p.a[0].readexactly(4)
            assert time.monotonic() - began >= 0.05
            await p.link.delay_by(10)
            await p.link.heal()
            assert await p.cross(b"quick", timeout=5) == b"quick"

    go(test)


@pytest.mark.slow
def test_heal_releases_delayed_bytes_immediately() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.link.delay_by(30)
            p.a[1].write(b"slow")
            await asyncio.sleep(0.05)
            await p.link.heal()
            assert await asyncio.wait_for(p.b[0].readexactly(4), TIMEOUT) == b"slow"

    go(test)


@pytest.mark.slow
def test_slow_reader_applies_backpressure() -> None:
    async def test() -> None:
        async with pair() as p:
            p.b[0]._transport.pause_reading()  # type: ignore[attr-defined]
            await written(p.a[1])
            await written(p.a[1])
            # The backlog stays with the writer and in the kernel's buffers, not in the proxy.
            assert (await p.link.counts()).ab_bytes < 30_000_000

    go(test)


@pytest.mark.slow
def test_hold_buffer_is_bounded() -> None:
    async def test() -> None:
        async with pair() as p:
            await p.link.hold()
            while await written(p.a[1]):
                pass
            kept = (await p.link.counts()).ab_bytes
            assert 8_000_000 < kept < 12_000_000
            await p.link.heal()
            assert len(await p.b[0].readexactly(kept)) == kept

    go(test)


@pytest.mark.slow
def test_connection_is_reset_if_the_target_is_down() -> None:
    async def test() -> None:
        async with pair() as p:
            reader, _ = await asyncio.open_connection("127.0.0.1", p.link.port("b"))
            with pytest.raises(ConnectionResetError):
                await reader.read(1)

    go(test)


@pytest.mark.slow
def test_a_leafnode_is_only_dialled_from_the_leaf() -> None:
    async def test() -> None:
        async with pair("leafnode") as p:
            assert await p.cross(b"x") == b"x"
            with pytest.raises(KeyError):
                p.link.port("b")

    go(test)


@pytest.mark.slow
def test_healing_a_healthy_link_raises() -> None:
    async def test() -> None:
        async with pair() as p:
            with pytest.raises(LabError, match="already intact"):
                await p.link.heal()

    go(test)


# --- messages -----------------------------------------------------------------------------------

PROTOCOL_SAMPLES = [
    b"INFO {\"a\": 1}\r\n",
    b"RMSG A s 0\r\n\r\n",
    b"PING\r\n",
    b"RMSG SYS $NRG.V.x _INBOX.1 12\r\nRMSG A s 5\r\n\r\n",  # a payload like a control line
    b"HMSG A far.away back 18 23\r\nNATS/1.0\r\nK: v\r\n\r\none\r\n\r\n",
    b"RMSG A q + back left right 2\r\nhi\r\n",
    b"RMSG A q | left right 2\r\nho\r\n",
    b"LMSG EDGE A s 0 4\r\n\r\n\r\n\r\n",
    b"RS+ A foo.* bar 1\r\n",
    b"PONG\r\n",
]  # fmt: skip
EXPECTED = [
    ("RMSG", "A", "s", "", b"", b""),
    ("RMSG", "SYS", "$NRG.V.x", "_INBOX.1", b"", b"RMSG A s 5\r\n"),
    ("HMSG", "A", "far.away", "back", b"NATS/1.0\r\nK: v\r\n\r\n", b"one\r\n"),
    ("RMSG", "A", "q", "back", b"", b"hi"),
    ("RMSG", "A", "q", "", b"", b"ho"),
    ("LMSG", "A", "s", "", b"", b"\r\n\r\n"),
]


class FakeLink:
    type = "route"


def framed(
    chunks: list[bytes], wanted: Callable[[int], tuple[bytes, ...]] = lambda at: (b"",)
) -> tuple[int, list[Frame]]:
    frames: list[Frame] = []
    link: Any = FakeLink()
    framer = Framer()
    for at, chunk in enumerate(chunks):
        framer.feed(
            chunk, wanted(at), lambda line, body: frames.append(Frame(link, "a", "b", line, body, 0.0))
        )
    return framer.messages, frames


def frame_fields(frames: list[Frame]) -> list[tuple[str, str, str, str, bytes, bytes]]:
    return [(f.verb, f.account, f.subject, f.reply, f.header, f.payload) for f in frames]


def test_messages_are_framed_by_their_sizes() -> None:
    count, frames = framed([b"".join(PROTOCOL_SAMPLES)])
    assert count == len(EXPECTED) and frame_fields(frames) == EXPECTED
    assert [frame.size for frame in frames] == [0, 12, 23, 2, 2, 4]


def test_framing_works_with_a_split_at_any_byte() -> None:
    data = b"".join(PROTOCOL_SAMPLES)
    for at in range(len(data)):
        count, frames = framed([data[:at], data[at:]])
        assert (count, frame_fields(frames)) == (len(EXPECTED), EXPECTED), at
    count, frames = framed([data[at : at + 1] for at in range(len(data))])
    assert (count, frame_fields(frames)) == (len(EXPECTED), EXPECTED)


def test_messages_are_counted_without_listeners() -> None:
    data = b"".join(PROTOCOL_SAMPLES)
    for step in (1, 2, 3, 7, len(data)):
        chunks = [data[at : at + step] for at in range(0, len(data), step)]
        assert framed(chunks, lambda at: ()) == (len(EXPECTED), []), step


def test_listening_can_start_and_stop_at_any_byte() -> None:
    data = b"".join(PROTOCOL_SAMPLES)
    chunks = [data[at : at + 1] for at in range(len(data))]
    for begin in range(len(data)):
        count, frames = framed(chunks, lambda at, begin=begin: (b"",) if at >= begin else ())  # type: ignore[misc]
        assert count == len(EXPECTED)
        assert frame_fields(frames) == EXPECTED[len(EXPECTED) - len(frames) :], begin
        count, frames = framed(chunks, lambda at, begin=begin: (b"",) if at < begin else ())  # type: ignore[misc]
        assert count == len(EXPECTED) and frame_fields(frames) == EXPECTED[: len(frames)], begin


def test_frames_can_be_filtered_by_account() -> None:
    data = b"".join(PROTOCOL_SAMPLES)
    for step in (1, 5, len(data)):
        chunks = [data[at : at + step] for at in range(0, len(data), step)]
        count, frames = framed(chunks, lambda at: (account_prefix("SYS"),))
        assert count == len(EXPECTED) and frame_fields(frames) == [EXPECTED[1]]


@given(st.lists(st.binary(max_size=300), max_size=20), st.data())
@settings(max_examples=60, deadline=None)
def test_framing_handles_any_payload(payloads: list[bytes], data: st.DataObject) -> None:
    stream = b"".join(b"RMSG A s %d\r\n%b\r\n" % (len(body), body) for body in payloads)
    cuts = sorted(data.draw(st.lists(st.integers(0, len(stream)), max_size=10)))
    chunks = [stream[a:b] for a, b in zip([0, *cuts], [*cuts, len(stream)], strict=True)]
    count, frames = framed(chunks)
    assert count == len(payloads) and [frame.payload for frame in frames] == payloads


@pytest.mark.slow
def test_failing_listener_does_not_affect_others() -> None:
    async def test() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)
        async with pair() as p:
            heard: list[Frame] = []

            def bad(frame: Frame) -> None:
                raise RuntimeError

            end_bad = p.link.listen(bad)
            end = p.link.listen(heard.append)
            await p.link.counts()  # requests are handled in order
            data = b"RMSG A s 2\r\nhi\r\n"
            assert await p.cross(data) == data
            await p.link.counts()
            assert [(f.src, f.dst, f.payload) for f in heard] == [("a", "b", b"hi")]
            end()
            assert await p.cross(data) == data
            end_bad()
            await p.link.counts()
            assert len(heard) == 1 and not p.link.prefixes

    go(test)


@pytest.mark.parametrize(
    "line", [b"RMSG", b"RMSG 0", b"RMSG A 0", b"HMSG A s 0", b"HMSG A s x 0", b"LMSG A 0"]
)
def test_control_line_with_missing_fields_is_rejected(line: bytes) -> None:
    link: Any = FakeLink()
    with pytest.raises(ValueError, match=r"too few arguments|invalid literal"):
        Frame(link, "a", "b", line, b"", 0.0)


@pytest.mark.slow
@pytest.mark.parametrize("strange", [b"RMSG A s what\r\n", b"RMSG A s -99999\r\n", b"RMSG A s\r\n"])
def test_unparsable_bytes_are_still_forwarded(strange: bytes) -> None:
    async def test() -> None:
        async with pair() as p:
            heard: list[Frame] = []
            p.link.listen(heard.append)
            await p.link.counts()
            for data in (
                b"RMSG A s 2\r\nhi\r\n",
                b"RMSG A 0\r\n\r\n",
                strange,
                b"RMSG A s 2\r\nho\r\n",
                b"\xff" * 99,
            ):
                assert await p.cross(data) == data
            await p.link.counts()
            assert [frame.payload for frame in heard] == [b"hi"]

    go(test)


@pytest.mark.slow
def test_no_frame_is_lost_when_natslab_reads_late() -> None:
    """The proxy applies backpressure to the servers, so that every message can be recorded."""

    async def test() -> None:
        async with pair() as p:
            heard: list[bytes] = []
            p.link.listen(lambda frame: heard.append(frame.payload[:8]))
            await p.link.counts()
            transport = p.carrier._transport
            assert transport is not None
            transport.pause_reading()
            body = bytes(999_992)
            sent = 0
            with contextlib.suppress(TimeoutError):
                while sent < 400:
                    p.a[1].write(b"RMSG A s 1000000\r\n%08d%b\r\n" % (sent, body))
                    sent += 1
                    # The first 16 MB must pass, however slowly. After them, silence means backpressure.
                    async with asyncio.timeout(0.5 if sent > 16 else 10):
                        await p.a[1].drain()
                        await p.b[0].readexactly(1_000_020)
            assert 16 < sent < 100
            transport.resume_reading()
            async with asyncio.timeout(TIMEOUT):
                while len(heard) < sent:
                    await asyncio.sleep(0.01)
            assert heard == [b"%08d" % n for n in range(sent)]

    go(test)


@pytest.mark.slow
def test_killed_proxy_restarts_with_its_link_state(alive: Callable[[int], bool]) -> None:
    async def test() -> None:
        async with pair() as p:
            heard: list[Frame] = []
            p.link.listen(heard.append)
            await p.cross(b"x")
            p.b[1].write(b"y")
            await p.a[0].readexactly(1)
            await p.link.hold()
            first = p.carrier.pid
            os.kill(first, signal.SIGKILL)
            with contextlib.suppress(ConnectionResetError):
                assert await p.a[0].read() == b""
            async with asyncio.timeout(TIMEOUT):
                while True:
                    # The dying process may still take a connection that it never forwards.
                    with contextlib.suppress(OSError):
                        await asyncio.wait_for(p.dial(), 2)
                        break
                    await asyncio.sleep(0.02)
            assert p.carrier.pid != first and not alive(first)
            assert p.link.state == "held" and p.changes[-1] == ("held", False)
            p.a[1].write(b"RMSG A s 2\r\nhi\r\n")
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(p.b[0].read(1), 0.2)
            await p.link.heal()
            await p.link.counts()
            assert await p.b[0].readexactly(16) == b"RMSG A s 2\r\nhi\r\n"
            assert [frame.payload for frame in heard] == [b"hi"]

    go(test)


@pytest.mark.slow
def test_closing_the_proxy_ends_its_process(alive: Callable[[int], bool]) -> None:
    async def test() -> None:
        async with pair() as p:
            pid = p.carrier.pid
            assert alive(pid)
            await p.link.remove()
            await p.carrier.close()
            assert not alive(pid) and p.carrier.pid == 0
            with pytest.raises(LabError, match="no longer exists"):
                await p.link.hold()

    go(test)


@pytest.mark.slow
def test_bytes_pass_while_the_event_loop_is_blocked() -> None:
    busy, done = threading.Event(), threading.Event()

    def compute() -> None:
        busy.set()
        done.wait(TIMEOUT)

    with socket.create_server(("127.0.0.1", 0)) as there:

        async def where(name: str, type: LinkType) -> int | None:
            return int(there.getsockname()[1])

        async def begin() -> tuple[ProxyProcess, Link]:
            one = supervisor()
            carrier = ProxyProcess(where, one, await one.make_folder())
            link = Link("a", "b", "route", carrier, lambda link: None)
            await link.open()
            return carrier, link

        carrier, link = run(begin())
        try:
            with socket.create_connection(("127.0.0.1", link.port("a"))) as a, there.accept()[0] as b:
                loop().post(compute)
                assert busy.wait(TIMEOUT)
                b.settimeout(5)
                for _ in range(100):
                    a.sendall(b"x")
                    assert b.recv(1) == b"x"
        finally:
            done.set()
            run(link.remove())
            run(carrier.close())


@pytest.mark.slow
def test_a_request_fails_when_the_proxy_process_dies(monkeypatch) -> None:
    monkeypatch.setattr("natslab.servers.process.helper.PROCESS_TIMEOUT", 600)

    async def test() -> None:
        async with pair() as p:
            os.kill(p.carrier.pid, signal.SIGSTOP)
            counts = asyncio.ensure_future(p.link.counts())
            await asyncio.sleep(0)
            os.kill(p.carrier.pid, signal.SIGKILL)
            with pytest.raises(ServerError):
                await asyncio.wait_for(counts, 30)

    go(test)


@pytest.mark.skipif(os.name == "nt", reason="asyncio.run uses another loop than the proxy there")
@pytest.mark.parametrize("iterations", range(5))
def test_a_connection_that_arrives_as_the_port_closes_is_set_up_or_refused(iterations):
    created, connected = [], []

    class Accepted(asyncio.Protocol):
        def __init__(self):
            created.append(self)

        def connection_made(self, transport):
            connected.append(self)
            transport.close()

    async def main(port):
        listener = PortListener(port)
        await listener.open(Accepted)
        with socket.create_connection((LOCALHOST, port)):
            for _ in range(iterations):
                await asyncio.sleep(0)
            await listener.close()
            for _ in range(5):
                await asyncio.sleep(0)

    reserved = PortReservation()
    asyncio.run(main(reserved.number))
    reserved.release()
    assert connected == created and (created or iterations < 2)
