"""A hub and a leafnode in separate JetStream domains, where two streams may share a name."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from natslab.clients.jsapi import Api
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Hop, Pub, Snap, Store
from tests.kit.clusters import events, soon

pytestmark = pytest.mark.lab(start=Lab.leafnodes)

WaitFor = Callable[..., float]


def test_same_named_streams_in_two_domains_are_kept_apart(lab: Lab) -> None:
    async def make(server: str, subject: str, count: int) -> None:
        client = await lab.hub.connect(f"at {server}", lab.fleet.login(name=server))
        api = Api(client, timeout=5)
        await api.call("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": [f"{subject}.>"]})
        lab.monitor.wake()
        await lab.monitor.poll()
        config = {"durable_name": f"of-{server}", "ack_policy": "explicit"}
        body = {"stream_name": "ORDERS", "config": config}
        await api.call(f"CONSUMER.CREATE.ORDERS.of-{server}", body)
        for n in range(count):
            await client.store(f"{subject}.{n}", b"x")

    run(make("hub", "orders", 3))
    run(make("edge1", "local", 5))

    def check() -> None:
        one = lab.view("stream", "ORDERS").state.streams["ORDERS"]
        two = lab.view("stream", "ORDERS@edge1").state.streams["ORDERS@edge1"]
        assert [(s.place, s.messages, s.last, s.differs) for s in (one, two)] == [
            ("hub", 3, 3, 0),
            ("edge1", 5, 5, 0),
        ]
        acks = lab.view("acks", "ORDERS@edge1").state
        assert [c.name for c in acks.of_stream("ORDERS@edge1")] == ["of-edge1"]
        assert acks.totals("ORDERS@edge1", "of-edge1").stored == 5

    soon(lab, check)
    stored = [(e.stream, e.seq) for e in events(lab) if isinstance(e, Store) and e.client and e.seq]
    assert stored == [("ORDERS", n) for n in (1, 2, 3)] + [("ORDERS@edge1", n) for n in (1, 2, 3, 4, 5)]


def test_leafz_snapshots_and_traces_follow_the_link(lab: Lab, wait_for: WaitFor) -> None:
    async def listen() -> Any:
        client = await lab.hub.connect("listener", lab.fleet.login(name="edge1"))
        await client.subscribe("news.*")
        await client.sync()
        return client

    def newest(server: str) -> list[tuple[Any, ...]]:
        said = [e for e in events(lab) if isinstance(e, Snap) and (e.what, e.place) == ("leafz", server)]
        links = said[-1].data["links"] if said else []
        return [(li["to"], li["type"], li["account"], "news.*" in li["subjects"]) for li in links]

    client = run(listen())
    wait_for(lambda: newest("hub") == [("edge1", "leafnode", "A", True)])
    wait_for(lambda: newest("edge1") == [("hub", "leafnode", "A", False)])
    lab.cut("edge1", "hub")
    wait_for(lambda: newest("hub") == [] == newest("edge1"))
    lab.heal()
    wait_for(lambda: newest("hub") == [("edge1", "leafnode", "A", True)])

    async def send() -> None:
        sender = await lab.hub.connect("sender", lab.fleet.login(name="hub"))
        await sender.publish("news.1")
        await sender.sync()

    run(send())
    id = [e.id for e in events(lab) if isinstance(e, Pub) and e.client == "sender"] or [""]

    def way() -> bool:
        lab.settle()
        id[:] = [e.id for e in events(lab) if isinstance(e, Pub) and e.client == "sender"]
        steps = [(h.place, h.step, h.via) for h in events(lab) if isinstance(h, Hop) and h.id == id[0]]
        return steps == [
            ("hub", "in", "client"),
            ("hub", "egress", "leafnode"),
            ("edge1", "in", "leafnode"),
            ("edge1", "egress", "client"),
        ]

    wait_for(way)
    run(client.close())


def test_same_named_consumers_in_two_domains_are_kept_apart(lab: Lab) -> None:
    for domain in "hub", "edge1":
        lab.run(f"stream add JOBS --subjects {domain}.job --defaults --js-domain {domain}")
        lab.run(f"consumer add JOBS crew --pull --wait 1h --defaults --js-domain {domain}")
        lab.settle()
        lab.run(f"pub {domain}.job x --count 3 -J")
    lab.run("consumer next JOBS crew --count 3 --no-ack --js-domain edge1")
    lab.run("consumer next JOBS crew --no-ack --js-domain hub")

    def check() -> None:
        consumers = lab.view("acks").state.consumers
        counts = {key: (each.pending, each.clients, each.resumes) for key, each in consumers.items()}
        assert counts == {"JOBS/crew": (1, {"you": 1}, 0), "JOBS@edge1/crew": (3, {"you": 3}, 0)}

    soon(lab, check)


def test_an_audit_names_the_domain_of_a_stream_that_shares_its_name(lab: Lab) -> None:
    for line in "stream add TASKS --subjects {}.task", "consumer add TASKS crew --pull":
        for domain in "hub", "edge1":
            lab.run(f"{line.format(domain)} --defaults --js-domain {domain}")
            lab.settle()
    reports = [e.data for e in lab.tape.between(0, lab.tape.head) if isinstance(e, Snap)]
    audits = [each for each in reports if ".API.CONSUMER.CREATE.TASKS" in each.get("subject", "")]
    assert [audit.get("domain") for audit in audits] == [None, "edge1"]


def test_a_purge_in_one_domain_leaves_the_same_named_stream_of_another_alone(lab: Lab) -> None:
    for domain in "hub", "edge1":
        lab.run(f"stream add LOGS --subjects {domain}.log --storage memory --defaults --js-domain {domain}")
        lab.settle()
        lab.run(f"pub {domain}.log x --count 3 -J")
    lab.run("stream purge LOGS --force --js-domain edge1")

    def check() -> None:
        streams = lab.view("stream").state.ledger.streams
        assert (streams["LOGS"].drops, sum(streams["LOGS@edge1"].drops.values())) == ({}, 3)

    soon(lab, check)
