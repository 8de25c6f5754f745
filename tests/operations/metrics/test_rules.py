"""Each fault fires only its own alert, which then clears: in natslab, and in Prometheus if installed."""

import contextlib
import itertools
import json
import socket
import time

import pytest

import natslab
from natslab.operations.metrics.scraping.promql import leaves
from natslab.operations.metrics.scraping.rules import RULES
from natslab.tape.event import Snap
from natslab.views import alerts
from tests.kit.external_nats import go, until
from tests.kit.waiting import TIMEOUT
from tests.operations.metrics import prometheus
from tests.plugins.missing_programs import require
from tests.views.pictures import check

pytestmark = pytest.mark.lab(servers=3, watch=False)
SPEED = 180


@pytest.fixture(scope="module")
def query(shared, tmp_path_factory):
    shared.configure("max_connections: 50\nmax_pending: 4MB\njetstream { max_file: 4MB }")
    go("stream add ONE --subjects one --defaults")
    go("consumer add ONE billing --pull --defaults")
    metrics = shared.metrics(speed=SPEED)
    metrics.tune("reconnects", threshold=60)  # a busy machine cannot make 300 in so short a window
    folder = tmp_path_factory.mktemp("prometheus")
    with prometheus.scraping(metrics, folder) if prometheus.INSTALLED else contextlib.nullcontext() as asking:
        yield asking


def client(lab, then=""):
    """A connection to n1 that reads nothing after its login."""
    raw = socket.create_connection(("127.0.0.1", lab.fleet.servers["n1"].port), timeout=TIMEOUT)
    login = json.dumps({"user": lab.login["user"], "pass": lab.login["password"], "verbose": False})
    raw.sendall(f"CONNECT {login}\r\n{then}PING\r\n".encode())
    with raw.makefile("rb") as lines:
        assert b"PONG\r\n" in lines
    return raw


# A fault lasts until its `yield` returns. If it yields a function, that is called repeatedly meanwhile.


def server_silent(lab):
    server = lab.server(lab.followers()[0])
    server.kill()
    yield
    server.start()


def route_missing(lab):
    lab.cut(*lab.followers())
    yield
    lab.heal()


def no_meta_leader(lab):
    leader = lab.leader()
    for follower in lab.followers():
        lab.hold(leader, follower)
    system = lab.run_coroutine(lab.fleet.system_client(leader))
    lab.run_coroutine(system.publish("$JS.API.META.LEADER.STEPDOWN", reply="nobody"))  # faster than a timeout
    yield
    lab.heal()


def stream_leaderless(lab):
    go("stream add TWO --subjects two --replicas 2 --defaults")
    leader = lab.leader("TWO")
    lab.hold(leader, *lab.followers("TWO"))
    go(f"request $JS.API.STREAM.LEADER.STEPDOWN.TWO '' --on {leader}")  # faster than a timeout
    yield
    lab.heal()


def replica_behind(lab):
    go("stream add THREE --subjects three --replicas 3 --defaults")
    leader = lab.leader("THREE")
    lab.hold(leader, lab.followers("THREE")[0])
    go(f"pub three x --count 10001 --on {leader}")
    yield
    lab.heal()


def acks_stalled(lab):
    go("pub one x -J")
    go("consumer next ONE billing --no-ack")
    yield
    go("stream purge ONE -f")


def unprocessed(lab):
    go("pub one x --count 5001")
    yield
    go("stream purge ONE -f")


def redelivered(lab):
    async def twice():
        js = (await lab.client("worker")).jetstream()
        for _ in range(120):
            await js.publish("one", b"x")
        sub = await js.pull_subscribe_bind("billing", "ONE")
        done = 0
        while done < 120:
            for msg in await sub.fetch(120 - done):
                again = msg.metadata.num_delivered > 1
                await (msg.ack() if again else msg.nak())
                done += again
        await sub.unsubscribe()

    yield lambda: lab.run_coroutine(twice())


def slow_consumer(lab):
    def flood():
        with client(lab, "SUB photos 1\r\n"):
            client(lab, f"PUB photos 500000\r\n{'x' * 500_000}\r\n" * 24).close()

    yield flood


def reconnects(lab):
    address = ("127.0.0.1", lab.fleet.servers["n1"].port)

    def churn():
        for _ in range(7):
            for raw in [socket.create_connection(address, timeout=TIMEOUT) for _ in range(10)]:
                with raw:
                    raw.recv(4096)

    yield churn


def storage(lab):
    go(f"pub one {'x' * 35_000} --count 100 -J")
    yield
    go("stream purge ONE -f")


def connections(lab):
    with contextlib.ExitStack() as stack:
        for _ in range(41 - lab.server("n1").report("varz")["connections"]):
            stack.enter_context(client(lab))
        yield


def test_prometheus_ingests_every_metric(query, lab):
    require("prometheus")  # without it, the other tests check only natslab's own evaluation of the rules
    names = {line.split()[2] for line in lab.metrics().text().splitlines() if line.startswith("#")}
    until(lambda: names <= {one["metric"]["__name__"] for one in query('{job="nats"}')})


def fired_in_prometheus(query, rule, over=""):
    labels = next(leaves(rule.value)).by
    found = [one["metric"] for one in query('ALERTS{alertstate="firing"}' + over)]
    return {(one["alertname"], "/".join(filter(None, map(one.get, labels)))) for one in found}


@pytest.mark.slow
@pytest.mark.parametrize("rule", RULES[::-1], ids=lambda rule: rule.name)
def test_each_fault_fires_only_its_own_alert(query, lab, rule, tmp_path):
    metrics = lab.metrics()
    metrics.wait()
    until(lambda: not query or not fired_in_prometheus(query, rule))
    began = time.monotonic()

    def theirs():
        ms = 1 + int(1000 * (time.monotonic() - began))
        fired = fired_in_prometheus(query, rule, f"[{ms}ms]")
        if not rule.absent and query(f"min_over_time(up[{ms + 1000}ms]) == 0"):
            fired.discard(("NatsServerSilent", ""))  # a scrape timed out on a busy machine
        return fired

    def raised():
        if again and rule.name not in metrics.firing:
            again()
        time.sleep(0.1)
        return rule.name in metrics.firing and (not query or rule.alert in dict(theirs()))

    with lab.record(tmp_path / "run.tape") as block:
        with contextlib.contextmanager(globals()[rule.name.replace("-", "_")])(lab) as again:
            until(raised)
        metrics.wait()
        until(lambda: not query or not fired_in_prometheus(query, rule))
    told = [e.data["readings"] for e in block.events if isinstance(e, Snap) and e.what == "alerts"]
    ours = {(name, whom) for name, *_, firing in itertools.chain(*told) for whom in firing}
    assert dict(ours).keys() == {rule.name}
    if query:
        assert theirs() == {(rule.alert, whom) for _, whom in ours}
    board = natslab.open(tmp_path / "run.tape").view("alerts").state
    assert rule.name in board.fired and not board.firing
    check(alerts, board)
