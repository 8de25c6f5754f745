"""The journey view names the place and the reason of each loss, on real servers."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from natslab.commands import parse
from natslab.runtime.lab import Lab
from natslab.views import journey, routing
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted

GUEST = """{
  user: guest, password: guest, permissions: {publish: {deny: Secret}, subscribe: {deny: [eu.new, pay]}}
}"""
ACCOUNTS = """TEST: {
  users: [{user: test, password: test}], imports: [{stream: {account: A, subject: shared}}]
}"""
MAPPINGS = "mappings: { old: new, void: [{destination: void, weight: 0%}] }"


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    with Lab.leafnodes(servers=3, edges=("edge", "far")) as lab:
        for server in lab.servers.values():
            conf = server.conf().replace("exports: [", "exports: [{stream: shared},", 1)
            conf = conf.replace("accounts {", "accounts { " + ACCOUNTS, 1)
            conf = conf.replace('"A": {', '"A": { ' + MAPPINGS, 1)
            server.reload(conf.replace('{user: "app"', GUEST + ', {user: "app"', 1))
        yield lab


def traced(lab: Lab, subject: str, *commands: str) -> Any:
    """Run the commands, check the picture and return the state of the journey view."""
    for command in commands:
        parse(command).run()
    state = lab.view("journey", subject).state
    check(journey, state)
    return state


def outcome(state: Any) -> tuple[list[str], list[tuple[str, str]]]:
    """Return the receivers of the message, and the server and suspect of each loss."""
    case = journey.case_of(state)
    return case.receivers, [loss[:2] for loss in case.losses]


def described(state: Any) -> tuple[str, str]:
    return snapshotted(journey.describe(state))


def listeners(state: Any) -> dict[str, tuple[str, str]]:
    columns = journey.case_of(state).columns
    return {name: (fate, words) for column in columns for name, fate, words in column.listeners}


def client(lab: Lab, name: str, user: str, on: str = "n1", *, sub: str = "", pub: str = "") -> Any:
    """Connect a client as another user, subscribe or publish with it, and return it."""

    async def quiet(_: Exception) -> None:
        pass

    async def begin() -> Any:
        url = f"nats://{lab.server(on).url.rpartition('@')[2]}"
        made = await lab.connect(name, servers=[url], user=user, password=user, error_cb=quiet)
        await (made.subscribe(sub) if sub else made.publish(pub, b""))
        await made.sync()
        return made

    return lab.run_coroutine(begin())


@pytest.mark.slow
def test_delivery_denied_by_subscribe_permission(lab: Lab, wait_for: Callable[..., float]) -> None:
    state = traced(lab, "eu.*")
    assert journey.case_of(state) is None and mentions(described(state), "%nats trace eu.new")
    client(lab, "printer", "guest", "edge", sub="eu.>")
    traced(lab, "eu.*", "nats sub eu.> --as audit --on n2", "nats sub eu.* --as desk --on n3")
    refused = (["audit", "desk"], [("edge", "permission")])
    wait_for(lambda: outcome(traced(lab, "eu.*", "nats trace eu.new")) == refused)
    described(traced(lab, "eu.*"))
    state = traced(lab, "eu.*", "nats pub eu.new x --as shop")
    assert outcome(state) == refused and mentions(described(state), "eu.new", "edge", "printer")
    table = journey.table(state).text()
    assert "subscription denies this subject" in table and table.count("the cause") == 1
    state = traced(lab, "eu.*", "nats pub eu.paid x")
    assert outcome(state) == (["audit", "desk", "printer"], [])
    assert len(journey.case_of(state).columns) == 4 and mentions(described(state), "eu.paid")

    state = lab.view("journey", "eu.*").state
    state.selection = f"msg/{state.messages[-2].id}"
    marks = keyed(check(journey, state))
    assert marks["finding/edge/permission"].state == {"verdict": "guilty"} and state.selection in marks
    for n in range(state.last.n, state.last.hops[-1].n + 2):
        on_its_way = lab.view("journey", "eu.paid").at(n)
        check(journey, on_its_way)
        case = journey.case_of(on_its_way)
        assert case is None or not case.losses


@pytest.mark.slow
def test_denied_publish_is_a_permission_loss(lab: Lab) -> None:
    client(lab, "visitor", "guest", pub="open")
    state = traced(lab, "open")
    assert not journey.case_of(state).traced and outcome(state) == ([], [])
    assert mentions(described(state), "open")
    client(lab, "till", "guest", pub="Secret")
    state = traced(lab, "Secret")
    assert outcome(state) == ([], [("n1", "permission")]) and mentions(described(state), "Secret", "till")
    assert "cleared" not in journey.table(state).text()
    assert '["Secret"]' in journey.case_of(state).loss.advice + journey.case_of(state).loss.evidence


@pytest.mark.slow
def test_denied_subscription_is_a_permission_loss(lab: Lab) -> None:
    client(lab, "clerk", "guest", "n2", sub="pay")
    state = traced(lab, "pay", "nats pub pay x")
    assert outcome(state) == ([], [("n1", "permission")]) and mentions(described(state), "pay", "clerk")


@pytest.mark.slow
def test_mapping_is_blamed_for_undelivered_message(lab: Lab) -> None:
    for subject, commands in (
        ("void", ["nats pub void x"]),
        ("old", ["nats sub old --as ann", "nats pub old x"]),
    ):
        state = traced(lab, subject, *commands)
        assert outcome(state) == ([], [("n1", "mapping")]) and mentions(described(state), subject)
    state = traced(lab, "old", "nats sub new --as ben", "nats pub old x")
    assert outcome(state) == (["ben"], []) and mentions(described(state), "ben")
    assert snapshotted(listeners(state))["ann"][0] == "passed"


@pytest.mark.slow
def test_journey_and_routing_name_the_other_account(lab: Lab) -> None:
    kitchen = client(lab, "kitchen", "test", sub="tokyo")
    state = traced(lab, "tokyo", "nats pub tokyo x")
    assert outcome(state) == ([], [("n1", "account")]) and mentions(described(state), "kitchen")
    view = lab.view("routing", "tokyo")
    assert mentions(snapshotted(routing.describe(view.state)), "kitchen", "TEST")
    row = snapshotted(routing.table(view.state).rows[0])
    assert row[:5] == ["kitchen", "tokyo", "", "no", "0"]
    check(routing, view.state)
    client(lab, "untraced", "guest", pub="tokyo")
    assert routing.table(view.state).rows[0] == row
    traced(lab, "tokyo", "nats pub tokyo x")
    lab.run_coroutine(kitchen.close())
    assert routing.table(view.state).rows[0] == row


@pytest.mark.slow
def test_exported_message_is_not_a_loss(lab: Lab) -> None:
    client(lab, "partner", "test", sub="shared")
    state = traced(lab, "shared", "nats pub shared x")
    assert outcome(state) == ([], []) and mentions(described(state), "TEST")


@pytest.mark.slow
def test_no_interest_names_the_closest_subscriber(lab: Lab, wait_for: Callable[..., float]) -> None:
    no_interest = ([], [("n1", "interest")])
    state = traced(lab, "lima.orders", "nats pub lima.orders x")
    assert outcome(state) == no_interest and mentions(described(state), "n1")
    state = traced(lab, "lima.orders", "nats sub lima.order --as cook", "nats pub lima.orders x")
    assert mentions(snapshotted(journey.case_of(state).loss.evidence), "lima.order", "cook")
    traced(lab, "oslo", "nats pub oslo x")
    late = client(lab, "late", "guest", sub="oslo")
    assert snapshotted(listeners(traced(lab, "oslo"))["late"])[0] == "passed"
    lab.run_coroutine(late.close())
    # The server reads each connection by itself, and delivers to this one until it has read its end.
    wait_for(lambda: "late" not in [c.get("name") for c in lab.server("n1").report("connz")["connections"]])
    state = traced(lab, "oslo", "nats pub oslo x")
    assert outcome(state) == no_interest and mentions(described(state), "late")


@pytest.mark.slow
def test_stream_counts_as_a_receiver(lab: Lab) -> None:
    state = traced(lab, "bill", "js stream add BILLS --subjects bill --defaults", "nats pub bill x -J")
    assert outcome(state) == (["BILLS"], []) and mentions(journey.describe(state)[0], "bill", "BILLS")


@pytest.mark.slow
def test_many_subscribers_with_long_names_fit(lab: Lab) -> None:
    subject = "<b&" + "wide" * 30
    servers = [*lab.servers, *["n2"] * 6]
    lines = [f"nats sub '{subject}' --as {'long-' * 8}{i} --on {on}" for i, on in enumerate(servers)]
    state = traced(lab, subject, *lines, f"nats pub '{subject}' x --count 60 --as sensor --on far")
    assert [fate for fate, _ in listeners(state).values()].count("delivered") == len(servers)


@pytest.mark.slow
def test_frozen_and_partitioned_servers_are_marked(lab: Lab, wait_for: Callable[..., float]) -> None:
    def status_of_n3(*commands: str) -> str | None:
        column = journey.case_of(traced(lab, "news", *commands)).column("n3")
        return column and column.status

    assert (
        status_of_n3("nats sub news --as reader --on n3", "natslab freeze n3", "nats pub news x") == "silent"
    )
    state = traced(lab, "news")
    assert mentions(described(state), "n3")
    assert {row[2] for row in journey.table(state).rows if row[0] == "n3"} == {"unknown"}
    lab.server("n3").thaw()
    wait_for(lambda: outcome(traced(lab, "news")) == (["reader"], []))
    traced(lab, "news", "natslab cut n1 n3")
    wait_for(lambda: status_of_n3("nats pub news x") == "missed")
    state = traced(lab, "news", "natslab heal")
    assert mentions(described(state), "n3", "reader")
    snapshotted(journey.case_of(state).loss.evidence)
