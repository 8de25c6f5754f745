"""Commands and clients while their connection is missing, lost or refused."""

import asyncio
import os
import signal
import socket

import nats.aio.transport
import nats.errors
import nkeys
import pytest

from natslab.clients import external
from natslab.clients.address import parse_addresses
from natslab.clients.barrier import sync
from natslab.clients.direct_get import StreamReader
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.context import Context
from natslab.commands.common.results import Text
from natslab.commands.jobs.pull import Pull, send_ack
from natslab.commands.jobs.watching import Watching
from natslab.errors import ClientError, CommandError, LabError, Timeout
from natslab.runtime.session import current_session
from tests.kit.external_nats import ExternalNats
from tests.kit.ports import closed_port
from tests.kit.refusals import assert_message, raises
from tests.kit.standalone import Standalone
from tests.kit.waiting import until
from tests.kit.wording import mentions


def connect_externally(lab, **options):
    login = lab.login
    credentials = external.Credentials(login["user"], login["password"])
    return lab.run_coroutine(
        external.connect(parse_addresses(login["servers"][0]), credentials, timeout=5, **options)
    )


class TestFrozenServer:
    @pytest.mark.slow
    @pytest.mark.parametrize("config", [{}, {"max_batch": 1}], ids=["one request", "two requests"])
    def test_pull_keeps_the_messages_that_arrived(self, go, lab, config):
        go.make()
        go.fill_with(1)
        go("con add {S} c")
        received = []

        async def freeze_after(message):
            received.append(message.seq)
            await lab.fleet.servers["n1"].freeze()
            return False

        api = Api(lab.run_coroutine(lab.client("you")))
        ending = lab.run_coroutine(Pull(2, 0.5, config).run(api, go.stream, "c", freeze_after))
        assert (received, ending.status) == ([1], 0)

    @pytest.mark.slow
    def test_direct_read_times_out(self, go, lab, snapshot):
        go.make(allow_direct=True)
        reader = StreamReader(
            Api(lab.run_coroutine(lab.client("you")), timeout=0.1), {"name": go.stream, "allow_direct": True}
        )
        lab.server("n1").freeze()
        with raises(Timeout, snapshot, go.stream):
            lab.run_coroutine(reader.list_messages(">"))

    @pytest.mark.slow
    def test_connecting_can_be_cancelled(self, lab):
        async def cancel_connect():
            addresses = parse_addresses(lab.login["servers"][0])
            task = asyncio.create_task(external.connect(addresses, external.Credentials(), timeout=60))
            await asyncio.wait({task}, timeout=0.1)
            task.cancel()
            await asyncio.wait({task})
            return task.cancelled()

        lab.server("n1").freeze()
        assert lab.run_coroutine(cancel_connect())


class TestClosedConnection:
    def test_ack_raises_client_error(self, go, lab, snapshot):
        go.make()
        go.fill_with(1)
        go("con add {S} c")
        (message,) = go("con next {S} c --no-ack --as worker")
        lab.run_coroutine(message.client.close())
        with raises(ClientError, snapshot):
            lab.run_coroutine(send_ack(message, b"", 1))

    def test_bulk_publish_sends_nothing(self, lab, snapshot):
        client = lab.run_coroutine(lab.connect("closed"))
        lab.run_coroutine(client.close())
        with raises(ClientError, snapshot, "closed", 0):
            lab.run_coroutine(client.publish_many("a", b"x", 3))

    def test_sync_fails_at_once(self, lab):
        client = connect_externally(lab)
        lab.run_coroutine(client.close())
        with pytest.raises(nats.errors.ConnectionClosedError):
            lab.run_coroutine(asyncio.wait_for(sync(client), 5))


def test_external_client_counts_dropped_messages(go, lab):
    client = connect_externally(lab)
    lab.run_coroutine(client.subscribe("a", pending_msgs_limit=2))
    lab.run_coroutine(sync(client))
    go("pub a x --count 5")
    lab.run_coroutine(sync(client))
    lab.run_coroutine(client.close())
    assert client.dropped == 3


def test_watch_shows_the_last_result_and_the_error(lab, wait_for, snapshot):
    results = [Text("first")]

    async def look():
        if not results:
            raise ClientError("broken")
        return results.pop()

    watching = lab.run_coroutine(Watching(Context("nats x", "nats x", {}, None), "watch", look, 0.01).go())
    wait_for(lambda: watching.trouble)
    assert_message(watching.stop(), snapshot, "first", "broken")


def test_stopped_watch_stops_polling(lab):
    async def look():
        return Text("x")

    stopped, running = (
        lab.run_coroutine(Watching(Context("nats x", "nats x", {}, None), "watch", look, 0.01).go())
        for _ in range(2)
    )
    count = stopped.stop().count
    running.wait(count=running.count + 3)
    assert stopped.count == count


@pytest.mark.slow
def test_failure_of_another_server_is_not_blamed_on_the_lab(go, lab):
    lab.server("n1").kill()
    with closed_port() as port, pytest.raises(ClientError) as caught:
        go(f"rtt -s 127.0.0.1:{port}")
    assert mentions(caught.value, port)


def test_websocket_without_aiohttp_says_what_to_install(go, monkeypatch, snapshot):
    monkeypatch.setattr(nats.aio.transport, "aiohttp", None)
    with closed_port() as port, raises(ClientError, snapshot, "pip install aiohttp"):
        go(f"rtt -s ws://127.0.0.1:{port}")


def test_secure_websocket_is_not_sent_through_a_proxy(go, snapshot):
    with closed_port() as port, raises(ClientError, snapshot, "wss://", "--socks-proxy"):
        go(f"rtt -s wss://127.0.0.1:{port} --socks-proxy 127.0.0.1:{port}")


def test_socks_proxy_requiring_a_login_is_reported(go, lab, snapshot):
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.settimeout(10)
        waiting = go.later(f"rtt -s {lab.url} --socks-proxy 127.0.0.1:{proxy.getsockname()[1]}")
        with proxy.accept()[0] as connection:
            connection.recv(3)
            connection.sendall(b"\5\xff")  # no acceptable method
            with raises(ClientError, snapshot, "socks5://USER:PASSWORD@HOST"):
                waiting.result()


def test_nkey_login_without_nkey_users_is_refused(lab, snapshot):
    seed = nkeys.encode_seed(os.urandom(32), nkeys.PREFIX_BYTE_USER).decode()
    with raises(ClientError, snapshot, "nkey", volatile=[r"\bU[A-Z2-7]{4,}\S*"]):
        lab.run_coroutine(lab.connect("a", nkeys_seed_str=seed))


@pytest.mark.slow
@pytest.mark.parametrize("line", ["kv get B k", "object ls B"])
def test_account_without_jetstream_is_not_taken_for_a_missing_bucket(go, tmp_path, line):
    config = (
        f'jetstream {{store_dir: "{tmp_path}"}}\naccounts {{A {{users: [{{user: a, password: secret}}]}}}}'
    )
    with Standalone(tmp_path, config) as server, pytest.raises(JetStreamError) as caught:
        go(f"{line} -s {server.address} --user a --password secret")
    assert caught.value.code == 10039 and mentions(caught.value, 10039)


@pytest.mark.slow
def test_put_in_a_domain_uses_its_prefix(go, tmp_path):
    with Standalone(tmp_path, f'jetstream {{store_dir: "{tmp_path}", domain: hub}}') as server:
        flags = f"-s {server.address} --js-domain hub"
        go(f"kv add B {flags}")
        assert ">>> $JS.hub.API.$KV.B.k" in go(f"kv put B k v --trace {flags}").wire


@pytest.mark.slow
def test_commands_fail_when_the_attached_system_is_gone(go, tmp_path, wait_for, snapshot):
    with ExternalNats(tmp_path) as system:
        attached = system.attach()
        with raises(CommandError, snapshot, "--on"):
            go("rtt --on n1")
        system.kill("e1")
        wait_for(lambda: not attached.survey.observers[-1].client.is_connected)
        with raises(ClientError, snapshot, "%natslab status"):
            go("stream ls")
    with current_session().pinned(attached), raises(LabError, snapshot, "%natslab attach"):
        go("stream ls")


@pytest.mark.slow
def test_closing_a_connection_that_was_reset_raises_nothing(tmp_path):
    async def close_after_reset(server):
        client = await external.connect(
            parse_addresses(server.url("app")), external.Credentials(), timeout=30, allow_reconnect=True
        )
        process = server.processes["e1"]
        process.send_signal(signal.SIGSTOP)
        await client.publish("unread")
        await client._flush_pending(force_flush=True)
        process.kill()
        await until(lambda: client.is_reconnecting)
        await client.publish("buffered")
        await client.close()
        assert client.is_closed

    with ExternalNats(tmp_path) as server:
        asyncio.run(close_after_reset(server))
