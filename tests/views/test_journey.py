"""The journey view names the place and the reason of each loss, on real servers."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from natslab.commands import parse
from natslab.lab import Lab
from natslab.views import journey, routing
from tests.views.pictures import check, keyed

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


def says(lab: Lab, subject: str, *lines: str) -> str:
    """Sentence, note and table after these lines, once the picture was held to its promises."""
    for line in lines:
        parse(line).run()
    state = lab.view("journey", subject).state
    check(journey, state)
    return " ".join([*journey.describe(state), *journey.table(state).text().split()])


def client(lab: Lab, name: str, user: str, on: str = "n1", *, sub: str = "", pub: str = "") -> Any:
    """A program that logs in as another user."""

    async def quiet(_: Exception) -> None:
        pass

    async def begin() -> Any:
        url = f"nats://{lab.server(on).url.rpartition('@')[2]}"
        made = await lab.connect(name, servers=[url], user=user, password=user, error_cb=quiet)
        await (made.subscribe(sub) if sub else made.publish(pub, b""))
        await made.sync()
        return made

    return lab.do(begin())


def test_a_copy_is_refused_at_the_last_step(lab: Lab, wait_for: Callable[..., float]) -> None:
    assert says(lab, "eu.*").startswith("No message was traced yet.")
    client(lab, "printer", "guest", "edge", sub="eu.>")
    says(lab, "eu.*", "nats sub eu.> --as audit --on n2", "nats sub eu.* --as desk --on n3")
    wait_for(lambda: "would be lost now on edge" in says(lab, "eu.*", "nats trace eu.new"))
    words = says(lab, "eu.*", "nats pub eu.new x --as shop")
    assert words.startswith(
        "A copy of eu.new was lost on edge: printer may not read it. "
        "It reached audit and desk. The publisher got no error."
    )
    assert "subscription denies this subject" in words and words.count("guilty") == 1
    words = says(lab, "eu.*", "nats pub eu.paid x")
    assert words.startswith("eu.paid reached audit, desk and printer, over four servers.")

    state = lab.view("journey", "eu.*").state
    state.selection = f"msg/{state.messages[-2].id}"
    marks = keyed(check(journey, state))
    assert marks["finding/edge/permission"].state == {"verdict": "guilty"} and state.selection in marks
    for n in range(state.last.n, state.last.hops[-1].n + 2):
        on_its_way = lab.view("journey", "eu.paid").at(n)
        check(journey, on_its_way)
        assert "lost" not in journey.describe(on_its_way)[0]


def test_a_publish_is_refused(lab: Lab) -> None:
    client(lab, "visitor", "guest", pub="open")
    assert says(lab, "open").startswith("Where open ended is not known: it was not traced.")
    client(lab, "till", "guest", pub="Secret")
    words = says(lab, "Secret")
    assert words.startswith("Secret was lost: till may not publish it.") and "cleared" not in words
    assert 'publish denies ["Secret"]' in str(journey.case_of(lab.view("journey", "Secret").state))


def test_a_subscription_is_refused(lab: Lab) -> None:
    client(lab, "clerk", "guest", "n2", sub="pay")
    assert says(lab, "pay", "nats pub pay x").startswith("pay was lost on n1: clerk may not subscribe.")


def test_a_mapping(lab: Lab) -> None:
    assert "void was lost on n1: a mapping dropped it." in says(lab, "void", "nats pub void x")
    words = says(lab, "old", "nats sub old --as ann", "nats pub old x")
    assert words.startswith("old was lost on n1: a mapping gave it another subject.")
    words = says(lab, "old", "nats sub new --as ben", "nats pub old x")
    assert words.startswith("old reached ben.") and "ann not reached on the old subject" in words


def test_another_account_here_and_in_routing(lab: Lab) -> None:
    kitchen = client(lab, "kitchen", "test", sub="tokyo")
    assert "on n1: kitchen is in another account." in says(lab, "tokyo", "nats pub tokyo x")
    view = lab.view("routing", "tokyo")
    assert "kitchen listens in account TEST" in view.describe()
    row = ["kitchen", "tokyo", "", "no", "0", "is in another account"]
    assert routing.table(view.state).rows[0] == row
    check(routing, view.state)
    client(lab, "untraced", "guest", pub="tokyo")
    assert routing.table(view.state).rows[0] == row
    says(lab, "tokyo", "nats pub tokyo x")
    lab.do(kitchen.close())
    assert routing.table(view.state).rows[0] == row


def test_what_crosses_a_border_is_not_called_lost(lab: Lab) -> None:
    client(lab, "partner", "test", sub="shared")
    assert "its trace ends at the border of account TEST." in says(lab, "shared", "nats pub shared x")


def test_nobody_and_who_came_nearest(lab: Lab) -> None:
    assert "on n1: nobody listened." in says(lab, "lima.orders", "nats pub lima.orders x")
    words = says(lab, "lima.orders", "nats sub lima.order --as cook", "nats pub lima.orders x")
    assert "The nearest is lima.order, of cook." in words
    says(lab, "oslo", "nats pub oslo x")
    late = client(lab, "late", "guest", sub="oslo")
    assert "late not reached subscribed later" in says(lab, "oslo")
    lab.do(late.close())
    assert "on n1: late was disconnected." in says(lab, "oslo", "nats pub oslo x")


def test_what_a_stream_takes(lab: Lab) -> None:
    words = says(lab, "bill", "js stream add BILLS --subjects bill --defaults", "nats pub bill x -J")
    assert words.startswith("bill reached BILLS.")


def test_more_than_there_is_room_for(lab: Lab) -> None:
    subject = "<b&" + "wide" * 30
    servers = [*lab.servers, *["n2"] * 6]
    lines = [f"nats sub '{subject}' --as {'long-' * 8}{i} --on {on}" for i, on in enumerate(servers)]
    words = says(lab, subject, *lines, f"nats pub '{subject}' x --count 60 --as sensor --on far")
    assert words.count("delivered got it") == len(servers)


def test_a_server_that_is_silent_or_cut_off(lab: Lab, wait_for: Callable[..., float]) -> None:
    words = says(lab, "news", "nats sub news --as reader --on n3", "natslab freeze n3", "nats pub news x")
    assert "not known: n3 has sent no trace." in words and "n3 a permission? unknown" in words
    lab.server("n3").thaw()
    wait_for(lambda: says(lab, "news").startswith("news reached reader"))
    says(lab, "news", "natslab cut n1 n3")
    wait_for(lambda: "not sent on to n3, where reader listens" in says(lab, "news", "nats pub news x"))
    assert "The link between them was cut." in says(lab, "news", "natslab heal")
