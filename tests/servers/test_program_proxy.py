"""The client proxy's reports, and its changes to a program's connection."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import msgspec
import psutil
import pytest

from natslab import Lab, events
from natslab._system import connections
from natslab.clients.meter import MAX_REPORTED_RATE
from natslab.loop import run
from natslab.servers.programs.messages import Identity
from tests.kit.sample_programs import ECHO, RawClient, command
from tests.kit.systems import root_only
from tests.kit.waiting import TIMEOUT, wait_until


def recorded(lab, kind, **fields):
    lab.settle()
    everything = lab.tape.between(0, lab.tape.head)
    return [
        e for e in everything if isinstance(e, kind) and all(getattr(e, k) == v for k, v in fields.items())
    ]


def test_copies_appear_by_name_in_the_views(nats_lab):
    program = nats_lab.program("billing", ECHO, copies=2)
    for _ in range(30):
        assert nats_lab.run("request work hi").data == b"HI"
    (group,) = nats_lab.view("queue").state.groups.values()
    assert sorted(lane.client for lane in group.lanes.values()) == ["billing#1", "billing#2"]
    assert group.total == 30 and not any(lane.is_external for lane in group.lanes.values())
    assert {request.by for request in nats_lab.view("requests").state.requests} == {"billing#1", "billing#2"}
    assert {"CONNECT", "SUB", "HMSG", "PUB"} <= set(nats_lab.view("wire").state.capture("billing#2").readable)
    assert not recorded(nats_lab, events.Conn, source="monitor")
    assert program.log().count("got hi None") == 30  # no trace header


def test_short_script_is_traced_and_its_requests_have_outcomes(nats_lab):
    nats_lab.run("sub 'orders.>' --as audit")
    nats_lab.run("reply price 5")
    script = command("""
        await nc.publish("orders.new", b"tea")
        await nc.request("price", b"", timeout=30)
        try:
            await nc.request("absent", b"", timeout=30)
        except nats.errors.NoRespondersError:
            return
    """)
    assert nats_lab.program("shop", script).wait() == 0
    (publish,) = recorded(nats_lab, events.Pub, subject="orders.new")
    assert (publish.client, publish.payload) == ("shop", b"tea")
    assert [hop.client for hop in recorded(nats_lab, events.Hop, id=publish.id, step="egress")] == ["audit"]
    assert recorded(nats_lab, events.Recv, id=publish.id)[0].n > publish.n
    requests = nats_lab.view("requests").state.requests
    assert [(r.requester, r.outcome) for r in requests] == [("shop", "answered"), ("shop", "no responders")]


@pytest.mark.parametrize("kind", ["pull", "push"])
def test_jetstream_worker_is_named_and_its_messages_are_stored_unchanged(nats_lab, kind):
    read = {
        "pull": 'sub = await js.pull_subscribe("jobs", "w"); (msg,) = await sub.fetch(1, timeout=30)',
        "push": 'sub = await js.subscribe("jobs", durable="w"); msg = await sub.next_msg(30)',
    }
    worker = command(f"""
        js = nc.jetstream()
        await js.add_stream(name="JOBS", subjects=["jobs", "done"])
        {read[kind]}
        await nc.publish("done", b"1")
        await js.publish("done", b"2")
        await msg.ack_sync(30)
        return
    """)
    program = nats_lab.program("worker", worker)
    assert nats_lab.program_manager.proxy.statuses["worker"].listening
    nats_lab.run("pub jobs a -J")
    assert program.wait() == 0
    assert [(e.client, e.attempt) for e in recorded(nats_lab, events.Deliver, seq=1)] == [("worker", 1)]
    assert [e.client for e in wait_until(lambda: recorded(nats_lab, events.Ack, verb="ack"))] == ["worker"]
    assert [e.seq for e in recorded(nats_lab, events.Store, client="worker")] == [3]
    with RawClient(nats_lab.program("reader").url) as client:
        client.connect()
        client.send(b'SUB r 1\r\nPUB $JS.API.STREAM.MSG.GET.JOBS r 9\r\n{"seq":2}\r\n')
        stored = wait_until(lambda: client.send(b'PUB $JS.API.STREAM.MSG.GET.JOBS r 9\r\n{"seq":2}\r\n'))
    assert b'"seq":2' in stored and b"hdrs" not in stored


def test_fast_traffic_is_counted_exactly(nats_lab):
    count = 10 * MAX_REPORTED_RATE
    with RawClient(nats_lab.program("fast").url) as client:
        client.connect()
        frames = b"".join(b"PUB a %d\r\n%b\r\n" % (n % 3, b"x" * (n % 3)) for n in range(count))
        assert client.send(b"SUB a 1\r\n" + frames).count(b"MSG a 1 ") == count
    for way, single in (("pub", events.Pub), ("recv", events.Recv)):
        alone, bulk = recorded(nats_lab, single), recorded(nats_lab, events.Many, way=way)
        assert bulk and len(alone) + sum(e.count for e in bulk) == count
        assert sum(e.size for e in alone) + sum(e.bytes for e in bulk) == sum(n % 3 for n in range(count))


@pytest.mark.natslab(max_payload=1024)
@pytest.mark.parametrize(
    ("headers", "size", "traced"), [(True, 5, True), (False, 5, False), (True, 1024, False)]
)
def test_trace_header_is_added_only_where_it_is_harmless(nats_lab, headers, size, traced):
    with RawClient(nats_lab.program("raw").url) as client:
        client.connect(headers=headers)
        message = b"%d\r\n%b\r\n" % (size, b"x" * size)
        assert client.send(b"SUB a x1\r\nPUB a " + message) == b"MSG a x1 " + message
    assert [e.traced for e in recorded(nats_lab, events.Pub)] == [traced]


def test_message_is_resent_when_its_trace_is_no_longer_allowed(nats_lab):
    nats_lab.add_user("ann")
    received = nats_lab.run("sub a")
    with RawClient(nats_lab.program("raw", user="ann").url) as client:
        client.connect(headers=True)
        nats_lab.add_user("ann", pub_deny=["_NATSLAB.>"])
        assert client.send(b"PUB a 2\r\nhi\r\n") == b""
        assert [message.data for message in received.wait(count=1).messages] == [b"hi"]


def test_own_credentials_are_left_alone(nats_lab):
    nats_lab.add_user("ann", pub_deny=["secret"])
    url = nats_lab.program("raw").url
    with RawClient(url) as client:
        assert b"Authorization Violation" in client.connect(user="app", **{"pass": "wrong"})
    with RawClient(url) as client:
        assert client.connect(user="ann", **{"pass": nats_lab.login_of("ann")["password"]}) == b""
        assert b"Permissions Violation" in client.send(b"PUB secret 0\r\n\r\n")


_AS_ANOTHER_USER = """
import json, os, socket, sys
import encodings.idna
os.setuid(65534)
with socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as s, s.makefile("rb") as replies:
    replies.readline()
    s.sendall(b"CONNECT %b\\r\\nPUB a 0\\r\\n\\r\\nPING\\r\\n" % sys.argv[2].encode())
    print(next(line for line in replies if line[:4] in (b"PONG", b"-ERR")))
"""


@root_only
def test_another_os_user_must_log_in(nats_lab):
    program = nats_lab.program("raw")

    def connect(options):
        argv = [sys.executable, "-c", _AS_ANOTHER_USER, str(urlsplit(program.url).port), options]
        return subprocess.run(argv, capture_output=True, text=True, timeout=60, check=True).stdout

    assert "Authorization Violation" in connect("{}")
    assert not recorded(nats_lab, events.Pub) and not recorded(nats_lab, events.Conn, client="raw")
    assert "PONG" in connect('{{"user": "{NATS_USER}", "pass": "{NATS_PASSWORD}"}}'.format(**program.env))
    assert [e.client for e in recorded(nats_lab, events.Pub)] == ["raw"]


@pytest.mark.parametrize("check", [connections.is_own_user, connections._is_open_in_own_process])
def test_only_an_open_connection_is_verified(check):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with socket.create_connection(listener.getsockname()) as client:
            ports = client.getsockname()[1], listener.getsockname()[1]
            assert check(*ports)
        assert not check(*ports)


@pytest.mark.slow
@pytest.mark.parametrize("auth", ["users", "nkeys", "jwt", "callout"])
def test_program_is_logged_in_with_every_kind_of_authentication(auth):
    with Lab.start(auth=auth) as lab, RawClient(lab.program("raw").url) as client:
        assert client.connect() == b""
        assert client.send(b"SUB a 1\r\nPUB a 2\r\nhi\r\n") == b"MSG a 1 2\r\nhi\r\n"


@pytest.mark.natslab(servers=3)
def test_program_fails_over_and_stays_visible(nats_lab):
    program = nats_lab.program("billing", ECHO)
    with RawClient(program.url) as client:
        advertised = {int(url.rpartition(":")[2]) for url in client.info["connect_urls"]}
    assert len(advertised) == 3 and not advertised & {
        server.port for server in nats_lab.fleet.servers.values()
    }
    nats_lab.server("n1").kill()
    wait_until(lambda: [e for e in recorded(nats_lab, events.Sub, client="billing") if e.place != "n1"])
    program.restart()  # its NATS_URL was that of n1
    place = recorded(nats_lab, events.Conn, client="billing", state="open")[-1].place
    assert nats_lab.run(f"request work hi --on {place}").data == b"HI"
    assert not recorded(nats_lab, events.Conn, source="monitor")


def test_restart_recovers_from_a_killed_proxy(nats_lab):
    program = nats_lab.program("billing", ECHO)
    os.kill(nats_lab.program_manager.proxy.pid, signal.SIGKILL)
    wait_until(lambda: recorded(nats_lab, events.Conn, client="billing", state="closed"))
    program.restart()
    assert nats_lab.run("request work hi").data == b"HI"


@pytest.mark.parametrize("verbose", [False, True])
def test_handshake_ends_with_the_pong_before_any_further_info(nats_lab, verbose):
    # nats.go refuses a connection on which anything else precedes the first PONG.
    with RawClient(nats_lab.program("raw").url) as client:
        client.socket.sendall(
            b'CONNECT {"protocol":1,"verbose":%b}\r\nPING\r\n' % str(verbose).lower().encode()
        )
        expected = [b"+OK\r\n"] * verbose + [b"PONG\r\n", b"INFO "]
        assert [client.file.readline()[: len(line)] for line in expected] == expected


def test_subscriptions_with_words_as_sids_stay_distinct(nats_lab):
    with RawClient(nats_lab.program("raw").url) as client:
        client.connect()
        client.send(b"SUB a x\r\nSUB b y\r\nUNSUB x\r\nSUB c z\r\n")
        assert len({e.sid for e in recorded(nats_lab, events.Sub, client="raw")}) == 3


def test_unsubscribe_limit_includes_messages_that_were_only_counted(nats_lab):
    count = MAX_REPORTED_RATE
    with RawClient(nats_lab.program("raw").url) as client:
        client.connect()
        client.send(b"SUB a 1\r\n" + b"PUB a 0\r\n\r\n" * count)
        assert client.send(b"UNSUB 1 %d\r\n" % (count + 1) + b"PUB a 0\r\n\r\n" * 2).count(b"MSG") == 1
        assert recorded(nats_lab, events.Sub, client="raw")[-1].state == "closed"


def test_inbox_with_a_custom_prefix_does_not_make_a_program_ready(nats_lab):
    worker = command("""
        other = await nats.connect(os.environ["NATS_URL"], inbox_prefix="replies.billing")
        await other.jetstream().account_info()
        await asyncio.sleep(0.5)
        await other.subscribe("work")
    """)
    nats_lab.program("billing", worker)
    assert recorded(nats_lab, events.Sub, subject="work")


def test_sync_does_not_wait_for_a_program_that_has_stopped_reading(nats_lab):
    with RawClient(nats_lab.program("slow").url) as slow, RawClient(nats_lab.program("fast").url) as fast:
        slow.connect()
        slow.send(b"SUB a 1\r\n")
        fast.connect()
        fast.send(b"PUB a 1000000\r\n%b\r\n" % (b"x" * 1_000_000) * 20)
        run(nats_lab.program_manager.proxy.sync(60), timeout=5)
        assert slow.send(b"").count(b"MSG a 1 1000000") == 20


def test_address_is_closed_if_adding_it_is_interrupted(nats_lab):
    nats_lab.program("first")
    proxy = nats_lab.program_manager.proxy
    process = psutil.Process(proxy.pid)
    descriptors = process.num_fds()

    async def interrupt():
        process.suspend()  # so that it reads both requests at once
        identity = msgspec.to_builtins(Identity("APP", False, -1))
        proxy.post("open", label="second", identity=identity, server="n1", port=0, shielded=False)
        proxy.post("close", label="second")
        process.resume()
        await asyncio.sleep(0.2)
        await proxy.sync(1)

    run(interrupt())
    wait_until(lambda: process.num_fds() == descriptors)


@pytest.mark.skipif(sys.platform != "linux", reason="it reads Linux's table of sockets")
def test_backlog_of_a_slow_consumer_stays_on_the_server(nats_lab):
    with RawClient(nats_lab.program("slow").url) as slow, RawClient(nats_lab.program("fast").url) as fast:
        assert slow.connect() == fast.connect() == slow.send(b"SUB a 1\r\n") == b""
        fast.send(b"PUB a 1000000\r\n%b\r\n" % bytes(1_000_000) * 20)
        run(nats_lab.program_manager.proxy.sync(TIMEOUT))
        connections = run(nats_lab.fleet.query("n1", "connz"))["connections"]
        stalled = max(connections, key=lambda connection: connection["pending_bytes"])
        rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
        ports = [f"{port:04X}" for port in (stalled["port"], urlsplit(nats_lab.url).port)]
        unread = {int(row[4][-8:], 16) for row in rows if [row[1][-4:], row[2][-4:]] == ports}
        assert stalled["pending_bytes"] and sum(unread) < 2**20


def test_unknown_unsubscribe_and_malformed_subscribe_get_the_servers_response(nats_lab):
    with RawClient(nats_lab.program("raw").url) as client:
        assert client.connect() == client.send(b"UNSUB 7\r\n") == b""
        assert client.send(b"SUB a 1\r\nPUB a 1\r\nx\r\n") == b"MSG a 1 1\r\nx\r\n"
        client.send(b"SUB b group extra 2\r\n")
    assert {event.subject for event in recorded(nats_lab, events.Sub, client="raw")} == {"a"}


def test_burst_of_duplicates_and_requests_is_relayed_and_stored_once(nats_lab):
    nats_lab.run("stream add JOBS --subjects jobs")
    headers = b"NATS/1.0\r\nNats-Msg-Id: same\r\n\r\n"
    count = 2 * MAX_REPORTED_RATE
    with RawClient(nats_lab.program("raw").url) as client:
        client.connect(headers=True, no_responders=True)
        client.send(b"SUB _INBOX.* 1\r\n")
        burst = b"".join(
            b"HPUB %b _INBOX.%d %d %d\r\n%b\r\n" % (subject, number, len(headers), len(headers), headers)
            for number, subject in enumerate([b"jobs", b"absent"] * count)
        )
        replies = bytearray(client.send(burst))
        wait_until(lambda: replies.extend(client.send(b"")) or replies.count(b'"JOBS"') == count)
    assert replies.count(b"NATS/1.0 503") == count
    wait_until(lambda: sum(e.count for e in recorded(nats_lab, events.Store, client="raw")) == count)
    assert sum(e.count for e in recorded(nats_lab, events.Store, client="raw", duplicate=False)) == 1
