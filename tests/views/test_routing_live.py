"""The routing view on a real server, with lab clients and external clients."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

import nats
import pytest

from natslab.drawing.scene import walk
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.servers.config.server import Target
from natslab.tape.event import (
    Conn,
    End,
    Hop,
    Many,
    Pub,
    Recv,
    Server,
    Snap,
    Sub,
)
from natslab.tape.subject import matches
from natslab.views import routing
from natslab.views.routing import State
from natslab.views.routing.verdicts import UNKNOWN_PUBLISHER, active_publishers, select_shown
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT, wait_until
from tests.kit.watching import Watched, watching
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.routings import Story, is_taken, texts

# --- from a real server -----------------------------------------------------------------------


async def replay_tape(watched: Watched, *of: str) -> Story:
    """Return a story with every event of the tape folded in."""
    await watched.settle()
    await watched.monitor.poll()
    story = Story(*of, up=False)
    for event in watched.tape.between(0, watched.tape.head):
        routing.fold(story.state, event)
    return story


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_fan_out() -> None:
    async def go() -> Story:
        async with watching() as lab:
            for i in range(5):
                screen = await lab.connect(f"screen-{i}")
                await screen.subscribe("news.sport")
                await screen.sync()
            editor = await lab.connect("editor")
            for _ in range(3):
                await editor.publish("news.sport", b"goal")
            await editor.publish("news.weather", b"rain")
            await editor.sync()
            story = await replay_tape(lab)
            late = await lab.connect("late")
            await late.subscribe("news.>")
            await late.sync()
            again = await replay_tape(lab)
            snapshotted(again.row["late"][5])
            again.check()
            return story

    story = run(go())
    state: State = story.state
    assert state.published == 4
    assert state.received == {f"screen-{i}": 3 for i in range(5)}
    assert state.reached("news.sport") == [f"screen-{i}" for i in range(5)]
    assert state.last is not None
    assert (state.last.subject, state.last.publisher, state.last.outcome) == (
        "news.weather",
        "editor",
        "nobody",
    )
    assert mentions(snapshotted(story.words), "news.weather", 5)
    story.state.selection = f"msg/{state.messages[0].id}"
    assert mentions(story.words, "news.sport", 5)
    assert "Δ" not in story.words
    story.check()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_wildcards_agree_with_the_matcher() -> None:
    patterns = [
        "orders.eu.paid",
        "orders.us.*",
        "orders.*.new",
        "orders.>",
        ">",
        "*",
        "orders",
        "*.*",
        "*.*.*",
    ]
    subjects = ["orders.eu.new", "orders", "orders.us.paid", "a.b", "x.y.z.w"]

    async def go() -> Story:
        async with watching() as lab:
            for pattern in patterns:
                client = await lab.connect(f"on {pattern}")
                await client.subscribe(pattern)
                await client.sync()
            shop = await lab.connect("shop")
            for subject in subjects:
                await shop.publish(subject, b"")
            return await replay_tape(lab)

    story = run(go())
    for subject in subjects:
        assert story.state.reached(subject) == sorted(f"on {p}" for p in patterns if matches(p, subject))
    for message in story.state.messages:
        story.state.selection = f"msg/{message.id}"
        assert "Δ" not in story.words
        story.check()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_queue_group_and_a_request() -> None:
    async def go() -> Story:
        async with watching() as lab:
            for worker in ("w1", "w2", "w3"):
                client = await lab.connect(worker)

                async def answer(msg: Any) -> None:
                    await msg.respond(b"done")

                await client.subscribe("orders.eu.*", "workers", cb=answer)
                await client.sync()
            shop = await lab.connect("shop")
            for _ in range(20):
                await shop.request("orders.eu.new", b"", timeout=TIMEOUT)
            return await replay_tape(lab)

    story = run(go())
    assert sum(story.state.received.values()) == 20
    assert set(story.state.received) <= {"w1", "w2", "w3"}
    last = story.state.last
    assert last is not None and last.subject == "orders.eu.new" and len(last.receivers) == 1
    assert mentions(story.words, "orders.eu.new", 1, 3, last.receivers[0])
    assert [row[3] for row in routing.table(story.state).rows].count("not chosen") == 2
    story.check()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_mapping() -> None:
    mappings = {"orders.old.*": "orders.eu.{{wildcard(1)}}", "w.x": (Target("w.v1", 90), Target("w.v2", 10))}

    async def go() -> Story:
        async with watching(mappings=mappings) as lab:
            audit = await lab.connect("audit")
            await audit.subscribe("orders.>")
            await audit.subscribe("w.*")
            await audit.sync()
            shop = await lab.connect("shop")
            for _ in range(30):
                await shop.publish("w.x", b"")
            await shop.publish("orders.old.new", b"")
            await shop.sync()
            return await replay_tape(lab)

    story = run(go())
    assert mentions(snapshotted(story.words), "orders.eu.new", 1, 2, "audit", "orders.old.new")
    assert sum(story.state.branches["w.x"].values()) == 30
    assert set(story.state.branches["w.x"]) <= {"w.v1", "w.v2"}
    assert sorted(story.state.rules["A"]["w.x"]) == [("w.v1", 90), ("w.v2", 10)]
    story.check()
    story.state.selection = f"msg/{story.state.messages[0].id}"
    assert mentions(texts(story.check()), "90 %", "27 ± 3", "10 %", "3 ± 3")


@pytest.fixture
def mapped(lab: Lab) -> Iterator[Callable[[str], None]]:
    """`mapped(text)`: give the learner's account these mappings."""
    server = lab.server("n1")
    conf = server.conf()
    yield lambda text: server.reload(conf.replace('"A": {', f'"A": {{ mappings: {{ {text} }}', 1))
    server.reload(conf)


def test_views_follow_a_message_to_its_new_subject(
    lab: Lab, go: Bench, mapped: Callable[[str], None]
) -> None:
    mapped("'till.*': 'shop.{{wildcard(1)}}'")
    go("sub shop.sold --as billing")
    go("pub till.sold hello")
    for of in ("till.sold", "till.*"):
        words = lab.view("routing", of).describe()
        assert mentions(snapshotted(words), "shop.sold", 1, "billing"), of
    go("js stream add SHOP --subjects shop.* --defaults")
    go("pub till.sold hello -J")
    lab.settle()
    assert lab.view("stream", "SHOP").state.streams["SHOP"].per_subject == {"shop.sold": 1}


def test_mapping_counts_reset_when_the_mapping_changes(
    lab: Lab, go: Bench, mapped: Callable[[str], None]
) -> None:
    for to in ("price.v1", "price.v2"):
        mapped(f"price: {to}")
        go("pub price hello --count 20")
        lab.settle()
        assert lab.view("routing").state.branches["price"] == {to: 20}


def test_configured_and_observed_mapping_weights(lab: Lab, go: Bench, mapped: Callable[[str], None]) -> None:
    mapped("""
      "m.pay.>": [{destination: "m.v2.pay.>", weight: 30%}]
      m.mail: [{destination: m.mail, weight: 75%}]
      m.here: [{destination: m.east, weight: 60%, cluster: EAST}, {destination: m.any, weight: 100%}]
      "m.*.*.t": "m.{{wildcard(2)}}.{{partition(3,1)}}.{{wildcard(1)}}"
    """)
    view = lab.view("routing", "m.>")
    assert mentions(texts(check(routing, view.state)), 70, 30)
    new, post = go("sub m.v2.> --as new"), go("sub m.mail --as post")
    go("trace m.mail")  # a dry run is not counted
    for subject, count in ("m.pay.eu.card", 100), ("m.mail", 100), ("m.oslo.attic.t", 1), ("m.mail", 1):
        go(f"pub {subject} hello --count {count}")
        lab.settle()
    state = view.state
    assert state.rules["A"]["m.here"] == [("m.any", 100)]
    assert state.branches["m.pay.>"] == {"m.v2.pay.>": new.count, "m.pay.>": 100 - new.count}
    assert mentions(view.describe(), 101, "m.mail", post.count, 101 - post.count)
    marks = keyed(check(routing, state))
    assert {f"rule/m.*.*.t/move/{move}" for move in ("2/1", "1/2", "1/3")} <= set(marks)


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_stream() -> None:
    async def go() -> Story:
        async with watching() as lab:
            shop = await lab.connect("shop")
            await shop.jetstream().add_stream(name="ORDERS", subjects=["orders.>"])
            await lab.monitor.poll()
            audit = await lab.connect("audit")
            await audit.subscribe("orders.*")
            await audit.sync()
            await shop.publish("orders.new", b"")
            await shop.sync()
            return await replay_tape(lab)

    story = run(go())
    assert mentions(story.words, "orders.new", 1, "audit", "ORDERS")
    assert story.state.received == {"audit": 1}
    assert is_taken(story.check(), "stream/ORDERS")


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_real_bulk() -> None:
    async def go() -> Story:
        async with watching() as lab:
            audit = await lab.connect("audit")
            came, all_there = 0, asyncio.Event()

            async def count(_: Any) -> None:
                nonlocal came
                came += 1
                if came == 10_000:
                    all_there.set()

            await audit.subscribe("orders.>", cb=count)
            await audit.sync()
            loader = await lab.connect("loader")
            await loader.publish_many("orders.new", b"x", 10_000)
            await asyncio.wait_for(all_there.wait(), TIMEOUT)
            return await replay_tape(lab)

    story = run(go())
    assert story.state.published == 10_000
    assert story.state.received == {"audit": 10_000}
    assert mentions(story.words, "10 000", "orders.new")
    story.check()


# --- external clients ---------------------------------------------------------------------------


def checked_state(lab: Lab) -> State:
    """Check the lab's routing view and return its state."""
    state = lab.view("routing").state
    assert isinstance(state, State)
    check(routing, state)
    return state


@pytest.mark.slow
@pytest.mark.live_pictures
def test_echoed_trace_header_counts_as_one_receiver() -> None:
    with Lab.start() as lab:

        async def go() -> State:
            web, theirs = await lab.connect("web"), await nats.connect(**lab.login, name="theirs")

            async def answer(message: Any) -> None:
                await theirs.publish("log", b"asked", headers=message.headers)
                await message.respond(b"yes")  # nats-py copies the request's headers to the reply

            await theirs.subscribe("svc", cb=answer)
            await theirs.subscribe("log")
            await theirs.flush()
            await theirs.flush()  # one flush is not a barrier
            await web.request("svc", b"?", timeout=TIMEOUT)
            state = checked_state(lab)
            (asked,) = lab.view("requests").state.requests
            assert (asked.outcome, asked.responders, asked.answers, asked.by) == (
                "answered",
                ["theirs"],
                1,
                "theirs",
            )
            for client in (web, theirs):
                await client.close()
            return state

        state = asyncio.run(go())
    sentence, _ = routing.describe(state)
    assert mentions(sentence, "svc", 1, "theirs")
    assert state.last is not None and state.last.receivers == ["theirs"]


def test_traced_deliveries_imply_subscriptions() -> None:
    story = Story().sub("a", "x")
    id = story.pub("p", "x", end=False)
    for _ in range(2):
        story.add(Hop(id=id, step="egress", client="theirs", sub="x"))
    story.add(End(of="trace", id=id, outcome="delivered", count=3))
    assert mentions(snapshotted(story.words), 3)
    story.check()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_messages_from_external_publishers_are_counted() -> None:
    with Lab.start() as lab:

        async def go() -> State:
            billing, theirs = await lab.connect("billing"), await nats.connect(**lab.login, name="theirs")
            got = asyncio.Event()
            heard: list[Any] = []

            async def hear(message: Any) -> None:
                heard.append(message)
                if len(heard) == 5:
                    got.set()

            await billing.subscribe("orders.*", cb=hear)
            await billing.flush()
            await billing.flush()  # one flush is not a barrier
            for _ in range(5):
                await theirs.publish("orders.new", b"x")
            await theirs.flush()
            await theirs.flush()  # one flush is not a barrier
            await asyncio.wait_for(got.wait(), TIMEOUT)
            state = checked_state(lab)
            for client in (billing, theirs):
                await client.close()
            return state

        state = asyncio.run(go())
    sentence, _ = routing.describe(state)
    assert mentions(snapshotted(sentence), 5)
    assert routing.table(state).rows[0] == ["billing", "orders.*", "", "yes", "5", "+5"]


def test_bulk_in_flight_is_not_reported_as_external() -> None:
    story = Story().sub("a", "x")
    story.add(Many(client="a", way="recv", subject="x", sid=1, count=500, t=2.0))
    assert mentions(snapshotted(story.words), 500)
    story.check()
    story.add(Server(name="n1", state="up", t=4.0))
    assert mentions(snapshotted(story.words), 500)
    story.check()
    story.sub("b", "x").add(Recv(id="", client="b", sid=1, subject="x"))
    assert mentions(snapshotted(story.words), 501)
    story.check()


@pytest.mark.slow
@pytest.mark.live_pictures
def test_untraced_delivery_to_external_client_is_unknown() -> None:
    with Lab.start() as lab:

        async def go() -> State:
            web, theirs = await lab.connect("web"), await nats.connect(**lab.login, name="theirs")
            await theirs.subscribe("big")
            await theirs.flush()
            await theirs.flush()  # one flush is not a barrier
            await web.publish("big", b"x" * web.max_payload)  # no room for the trace header
            await web.flush()
            await web.flush()  # one flush is not a barrier
            state = checked_state(lab)
            for client in (web, theirs):
                await client.close()
            return state

        state = asyncio.run(go())
    sentence, note = routing.describe(state)
    assert mentions(snapshotted(sentence), "big")
    assert mentions(snapshotted(note), "theirs")
    row, total = routing.table(state).rows
    assert snapshotted(row[:4])[:3] == ["theirs", "big", ""]
    snapshotted(row[5])
    snapshotted(total[3])


def test_only_lab_clients_confirm_untraced_deliveries() -> None:
    story = Story().sub("own", "x")
    story.add(Conn(client="theirs", no=0)).add(Sub(client="theirs", sid=1, subject="x", source="monitor"))
    story.add(Pub(id="", client="p", subject="x")).add(Recv(id="", client="own", sid=1, subject="x"))
    assert mentions(snapshotted(story.words), 1, 2)
    snapshotted(story.row["theirs"][3])
    assert story.row["own"][3] == "yes"
    story.check()
    # One message goes to one member of a group.
    story = Story().sub("own", "x", queue="q")
    story.add(Sub(client="theirs", sid=1, subject="x", queue="q", source="monitor"))
    story.add(Pub(id="", client="p", subject="x")).add(
        Recv(id="", client="own", sid=1, subject="x", queue="q")
    )
    assert mentions(snapshotted(story.words), 1, 2)
    assert story.row["theirs"][3] == "not chosen"
    story.check()


def test_unrelated_receipts_do_not_count_for_a_publish() -> None:
    story = Story().sub("own", "help").sub("mapped", "new.jobs")
    for client, subject in (("own", "help"), ("mapped", "new.jobs")):
        story.add(Recv(id="", client=client, sid=1, subject=subject))
    story.add(Pub(id="", client="p", subject="jobs"))
    assert mentions(snapshotted(story.words), "jobs", 2)
    assert snapshotted(story.row["own"][3:])[:2] == ["no", "1"]
    story.check()
    rules = {"account_name": "A", "mappings": {"jobs": [{"subject": "new.jobs", "weight": 100}]}}
    story.add(Snap(what="accountz", data=rules))
    assert story.row["mapped"][3] == "yes"


def test_filtered_view_shows_only_matching_publishers() -> None:
    state = routing.start(("board.>",))
    for client, subject in (("talker", "order.test"), ("you", "board.traffic")):
        event = Pub(id=f"c/{client}/1", client=client, subject=subject, traced=True, t=1.0)
        routing.fold(state, event)
    assert state.shown_publishers == ["you"]
    drawn = {m.key for m in walk(routing.draw(state).marks)}
    assert "pub/you" in drawn
    assert not any("talker" in key for key in drawn)


# --- messages that no lab client published under their subject --------------------------------


def reached(lab: Lab, *of: str) -> tuple[str, list[str], list[str]]:
    """Check the routing view, and return the shown subject, its publishers and the clients that got it."""
    lab.settle(TIMEOUT)
    state = lab.view("routing", *of).state
    check(routing, state)
    shown = select_shown(state)
    return (
        shown.subject,
        active_publishers(shown),
        sorted(v.sub.client for v in shown.verdicts if v.has_received),
    )


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_republished_message_is_shown_with_its_stream_as_the_publisher() -> None:
    with Lab.start() as lab:
        flags = "--republish-source 'orders.>' --republish-destination 'live.>'"
        lab.run(f"js stream add ALL --subjects 'orders.>' {flags} --defaults")
        screen = lab.run("nats sub 'live.>' --as screen")
        lab.run("nats sub 'orders.>' --as audit")
        lab.run("nats pub orders.us tea --count 3 -J --as shop")
        screen.wait(count=3, timeout=TIMEOUT)
        assert reached(lab) == reached(lab, "live.>") == ("live.us", ["ALL"], ["screen"])
        assert select_shown(lab.view("routing").state).burst.count == 3
        assert reached(lab, "orders.>") == ("orders.us", ["shop"], ["audit"])


@pytest.mark.slow
@pytest.mark.live_pictures
@pytest.mark.parametrize("stored", [False, True])
def test_a_filter_finds_an_imported_message_under_either_subject(stored: bool) -> None:
    with Lab.start() as lab:
        lab.run("natslab account add SHOP")
        lab.run("natslab user add ann --account SHOP")
        lab.run("natslab account export SHOP 'sales.>'")
        lab.run("natslab account import A 'sales.>' --from SHOP --prefix shop")
        if stored:  # and therefore not traced
            lab.run("js stream add SALES --subjects 'sales.>' --defaults --user ann")
        lab.run("nats sub 'shop.>' --as books")
        lab.run("nats sub 'sales.>' --as packer --user ann")
        lab.run(f"nats pub sales.new tea --user ann --as till {'-J' * stored}")
        for of in ("shop.>", "sales.>"):
            wait_until(lambda of=of: reached(lab, of)[1:] == (["till"], ["books", "packer"]))


@pytest.mark.slow
@pytest.mark.live_pictures
def test_messages_from_and_to_mqtt_clients_are_shown_and_counted() -> None:
    with Lab.start(mqtt=True) as lab:
        sign, kettle = (lab.run_coroutine(lab.mqtt.connect(name)) for name in ("sign", "kettle"))
        lab.run_coroutine(sign.subscribe("menu/+"))
        kitchen = lab.run("nats sub 'menu.*' --as kitchen")
        lab.refresh()
        lab.run("nats pub menu.today mint")
        lab.run_coroutine(kettle.publish("menu/tomorrow", "sage", qos=1))
        kitchen.wait(count=2, timeout=TIMEOUT)
        lab.run_coroutine(sign.received(2))
        assert reached(lab) == ("menu.tomorrow", [UNKNOWN_PUBLISHER], ["kitchen"])
        lab.refresh()
        state = lab.view("routing").state
        assert select_shown(state).unknown == ["sign"]
        assert (state.received["sign"], state.received["kitchen"]) == (2, 2)
        for client in (sign, kettle):
            lab.run_coroutine(client.close())
