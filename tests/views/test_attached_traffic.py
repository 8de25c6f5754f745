"""The core views of an attached NATS: clients, subscriptions, rates and traces."""

import json
import re
import socket

import nats.micro
import pytest

from natslab.errors import ClientError, CommandError, NatslabError
from natslab.loop import run
from natslab.operations.survey import clients, connections, traces
from natslab.runtime.session import current_session
from natslab.tape.event import Conn, Pub, Sub
from natslab.views._contract import load_view
from tests.kit.external_nats import PASSWORD, ExternalNats, go, quiet, until
from tests.kit.refusals import refused
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check

pytestmark = pytest.mark.slow

VIEWS = ("topology", "events", "routing", "queue", "requests", "journey", "slow", "services")
SAMPLED = {"traceparent": f"00-{'a' * 32}-{'b' * 16}-01", "Authorization": "Bearer hush"}


@pytest.fixture
def shop(tmp_path, request):
    conf = 'max_pending: 2MB\nwrite_deadline: "100ms"'
    deployment = ExternalNats(tmp_path, getattr(request, "param", 1), conf, jetstream=False)
    for path in tmp_path.glob("*.conf"):
        path.write_text(path.read_text().replace("SHOP {", 'SHOP {msg_trace: {dest: "ops.trace"}\n'))
    with deployment:
        yield deployment


def client(shop, name, *subjects, queue="", on="e1"):
    made = run(shop.connect(name, on, allow_reconnect=False))
    for subject in subjects:
        run(made.subscribe(subject, queue, quiet))
    send(made, "", 0)
    return made


def send(by, subject, count=1, payload=b"", headers=None):
    async def all_of_them():
        for _ in range(count):
            await by.publish(subject, payload, headers=headers)
        for _ in range(2):  # the first PING may overtake
            await by.flush()

    run(all_of_them())


def events_of(attached, kind):
    return [event for event in attached.tape.between(0, attached.tape.head) if isinstance(event, kind)]


def totals(view):
    return {row[0]: int(row[3]) for row in view.table().rows}


def check_all_views(attached):
    for name in VIEWS:
        view = attached.view(name)
        check(load_view(name), view.state)
        said = f"{view.text()} {view.scene().sources}"
        assert not re.search(
            r"\blab\b|(was|been) published|happened|are no events|%natslab (up|restart)|%nats (pub|sub)", said
        )


@pytest.mark.parametrize("logins", [("viewer", "watcher"), ("viewer", None), ("watcher", None)])
def test_views_show_the_counters_of_all_clients(shop, logins):
    attached = shop.attach(*logins)
    check_all_views(attached)
    web, audit = client(shop, "web"), client(shop, "audit", "orders.>")
    for _ in range(2):
        client(shop, "billing", "orders.new", queue="billers")
    send(web, "orders.new", 30)
    attached.refresh()
    send(web, "orders.paid", 12)
    attached.refresh()
    routing = attached.view("routing")
    assert totals(routing).items() >= {"orders.>": 42, "orders.new": 30, "web": 42}.items()
    traffic = routing.state.traffic
    assert {m.subject: round(m.rate * traffic.window) for _, m in traffic.subscriptions} == {
        "orders.>": 12,
        "orders.new": 0,
    }
    shares = totals(attached.view("queue"))
    assert shares["billing"] + shares["billing#2"] == 30
    check_all_views(attached)

    run(audit.close())
    run(client(shop, "cron").close())
    until(lambda: attached.refresh() and len(events_of(attached, Conn)) >= 7)
    assert sorted(e.client for e in events_of(attached, Conn) if e.state == "closed") == ["audit", "cron"]
    assert "orders.>" not in totals(routing)
    assert "Violation" not in shop.log()


def test_services_and_requests_views_count_replies(shop, snapshot, monkeypatch):
    async def serve():
        service = await nats.micro.add_service(await shop.connect("pricer"), name="prices", version="1.0.0")
        await service.add_endpoint(name="get", handler=lambda request: request.respond(b"1"))
        for _ in range(3):
            await shop.clients[-1].request("get", timeout=TIMEOUT)
        with pytest.raises(nats.errors.NoRespondersError):
            await (await shop.connect("legacy")).request("got", timeout=TIMEOUT)

    run(serve())
    attached = shop.attach()
    attached.refresh()
    assert [[row[1], row[6]] for row in attached.view("services").table().rows[:-1]] == [["pricer", "3"]]
    assert list(totals(attached.view("requests")).values()) == [3, 3, 1, 1]
    assert list(totals(attached.view("requests")))[1::2] == ["pricer", "legacy"]
    assert totals(attached.view("requests")) == snapshot
    assert mentions(attached.view("events").text(), "2 clients", "e1")
    check_all_views(attached)

    assert "at least" not in attached.view("requests").text()
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 1)
    attached.refresh()
    assert "at least 1 client" in attached.view("requests").describe()
    assert all("lower bounds" in attached.view(name).describe() for name in ("routing", "queue"))
    check_all_views(attached)


def test_slow_consumer_is_reported_once(shop):
    attached, web = shop.attach(), client(shop, "web")
    with socket.create_connection(("127.0.0.1", shop.ports["e1"])) as deaf:
        login = json.dumps({"user": "app", "pass": PASSWORD, "name": "deaf"})
        deaf.sendall(f"CONNECT {login}\r\nSUB ticks word\r\n".encode())
        until(lambda: attached.refresh() and events_of(attached, Sub))
        until(lambda: send(web, "ticks", 10, bytes(500_000)) or "Slow Consumer" in shop.log())
        until(lambda: attached.refresh() and "slow" in [getattr(e, "what", "") for e in attached.events])
        assert mentions(attached.view("slow").describe(), "deaf")
    head = attached.tape.head
    attached.refresh()
    assert "slow" not in [getattr(e, "what", "") for e in attached.tape.between(head, attached.tape.head)]
    check_all_views(attached)


def test_subscriptions_beyond_the_limit_are_only_counted(shop):
    client(shop, "hoarder", *(f"item.{n}" for n in range(clients.MAX_SUBS_PER_CLIENT + 7)))
    attached = shop.attach()
    attached.refresh()
    assert len(events_of(attached, Sub)) == clients.MAX_SUBS_PER_CLIENT
    assert re.search(r">[^<]*subscriptions[^<\d]*\b7 ", attached.view("routing").svg())
    check_all_views(attached)


@pytest.mark.parametrize("shop", [3], indirect=True)
def test_views_follow_traces_in_a_cluster_that_loses_a_server(shop, tmp_path, snapshot):
    web, audit = client(shop, "web"), client(shop, "audit", "orders.>", on="e2")
    client(shop, "far", "orders.new", on="e3")
    attached = shop.attach("app", traces="ops.trace")
    routing, topology = attached.view("routing"), attached.view("topology")
    until(lambda: attached.refresh() and len(topology.state.wires) == 3)
    until(lambda: go("nats trace orders.new") and routing.state.reached("orders.new") == ["audit", "far"])
    assert routing.state.last.dry and not audit.stats["in_msgs"]

    send(web, "orders.paid", 1, b"hush", SAMPLED)
    until(lambda: routing.state.reached("orders.paid") == ["audit"])
    assert events_of(attached, Pub)[-1].headers == [("Authorization", ""), ("traceparent", "")]
    assert not re.search("hush|a{32}", attached.tape.save(tmp_path / "tape").read_text())
    assert mentions(attached.view("journey").describe(), "orders.paid", "audit")
    assert attached.view("journey").describe() == snapshot
    check_all_views(attached)

    shop.kill("e3")  # a subscriber that left since the last report is not counted as a loss
    until(
        lambda: (
            go("nats trace orders.new --timeout 1s")
            and routing.state.last.receivers == ["audit"]
            and routing.state.last.dry
        )
    )
    assert attached.view("journey").describe() == snapshot
    assert [node.name for node in attached.refresh().servers if not node.up] == ["e3"]
    assert mentions(topology.describe(), "e3")
    assert topology.state.connected == {"e1": ["web"], "e2": ["audit"], "e3": []}
    assert list(topology.state.wires) == ["e1>e2"]
    check_all_views(attached)


def test_the_server_bounds_a_flood_of_traces(shop, monkeypatch):
    monkeypatch.setattr(traces, "MAX_EVENT_RATE", 0.01)
    monkeypatch.setattr(
        traces, "GATHER_TIME", 1.5
    )  # the flood has to begin within the first message's sample
    web, attached = client(shop, "web"), shop.attach("app", traces="ops.trace")
    attached.refresh()
    stats = attached.survey.account.client.stats
    before = stats["in_msgs"]
    send(web, "ops.trace", 1, b"\xff no report")
    send(web, "orders.new", 2000, headers=SAMPLED)
    until(lambda: len(events_of(attached, Pub)) == traces.MAX_MESSAGES)
    assert stats["in_msgs"] - before <= traces.MAX_REPORTS + 1  # plus one monitoring reply


@pytest.mark.parametrize(
    ("user", "subject", "kind"),
    [("app", ">", CommandError), ("viewer", "ops.trace", ClientError), ("watcher", "x", NatslabError)],
    ids=["wildcard", "denied", "system"],
)
def test_unusable_traces_subject_is_rejected(shop, user, subject, kind, snapshot):
    assert refused(f"natslab attach {shop.url(user)} --traces '{subject}'", kind) == snapshot
    assert current_session().attached is None and "Violation" not in shop.log()
