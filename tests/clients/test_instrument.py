"""After `%natslab instrument`, views draw plain nats-py clients, which behave as they do without it."""

import asyncio
import ssl

import nats
import nats.errors
import pytest

import natslab
from tests.kit.waiting import TIMEOUT

PLAIN_CONNECT = nats.connect


@pytest.fixture(autouse=True)
def instrumented(lab):
    for _ in range(2):  # as when its cell runs again
        lab.run("natslab instrument")
    yield
    lab.run("natslab instrument --off")
    assert nats.connect is PLAIN_CONNECT


@pytest.mark.slow
def test_messages_and_timeouts_are_drawn_under_the_connection_name(lab):
    async def main():
        async with await nats.connect(lab.url, name="shop") as shop, await nats.connect(**lab.login) as other:
            orders = await other.subscribe("orders.*")
            for _ in range(2):
                await other.flush()
            with pytest.raises(nats.errors.TimeoutError):
                await shop.request("orders.new", b"tea", timeout=0.01)
            assert (await orders.next_msg(TIMEOUT)).headers is None

    with lab.record() as recording:
        asyncio.run(main())
    events = {type(event).__name__: event for event in recording.events}
    assert (events["Pub"].client, events["Pub"].traced) == ("shop", True)
    assert (events["Recv"].client, events["Recv"].id) == ("python", events["Pub"].id)
    assert [e.outcome for e in recording.events if getattr(e, "of", "") == "request"] == ["timeout"]


def test_options_errors_and_log_are_those_of_nats_py(lab, caplog):
    async def behaviour(connect):
        caplog.clear()
        async with await connect(lab.url) as client:
            seen = [client.options]
        for options in (
            {"tls": ssl.create_default_context(), "tls_handshake_first": True},
            {"closed_cb": print},
            {"colour": "red"},
        ):
            with pytest.raises((nats.errors.Error, TypeError, ssl.SSLError)) as caught:
                await connect(lab.url, allow_reconnect=False, **options)
            seen.append(repr(caught.value))
        return seen, [record.message for record in caplog.records if record.name.startswith("nats.")]

    assert asyncio.run(behaviour(nats.connect)) == asyncio.run(behaviour(PLAIN_CONNECT))


@pytest.mark.slow
def test_other_servers_are_left_alone(lab):
    async def kind(connect, servers):
        async with await connect(servers, dont_randomize=True) as client:
            return type(client)

    connect = nats.connect
    with natslab.Lab.start() as other:
        for servers in (other.url, [lab.url, other.url], [lab.url, "nats://127.0.0.2:1"]):
            assert asyncio.run(kind(connect, servers)) is nats.NATS
    lab.run("natslab instrument --off")
    assert asyncio.run(kind(connect, lab.url)) is nats.NATS


@pytest.mark.slow
def test_client_can_be_tapped_and_killed(lab):
    async def main():
        closed = asyncio.Event()

        async def on_close():
            closed.set()

        client = await nats.connect(lab.url, name="till", closed_cb=on_close)
        assert client.connected_url.port != lab.fleet.server("n1").port
        lab.run("natslab kill till")
        await asyncio.wait_for(closed.wait(), TIMEOUT)

    lab.tap("till")
    asyncio.run(main())


@pytest.mark.slow
def test_killed_client_reports_no_error_even_if_it_reads_first(lab):
    async def main():
        errors, closed = [], asyncio.Event()

        async def on_error(error):
            errors.append(error)

        async def on_close():
            closed.set()

        client = await nats.connect(lab.url, name="till", error_cb=on_error, closed_cb=on_close)
        client.sever = closed.wait  # as on a thread that wakes up before the kill is complete
        lab.run("natslab kill till")
        await asyncio.wait_for(closed.wait(), TIMEOUT)
        return errors

    assert asyncio.run(main()) == []
