"""The JetStream views of an attached NATS, checked against its servers' counters."""

import contextlib

import nats
import pytest
from nats.js.api import ExternalStream, StreamSource

import natslab
from natslab.errors import CommandError
from natslab.loop import run
from natslab.servers.process.ports import free_port
from natslab.tape.counters import CONSUMER, STREAM
from natslab.views._counters import SHEETS
from tests.kit.external import shop  # noqa: F401
from tests.kit.external_nats import PASSWORD, ExternalNats, until
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check

# ruff: noqa: F811  (the fixture)

pytestmark = pytest.mark.slow


def rows(attached, name, *of):
    """Check the view against the rules for all views, and return its table rows by name."""
    view = attached.view(name, *of)
    check(view.player.view, view.state)
    return {row[0]: " | ".join(row[1:]) for row in view.table().rows}


async def read(js, stream, name, fetched, acked, **config):
    await js.add_consumer(stream, durable_name=name, ack_wait=600, **config)
    sub = await js.pull_subscribe_bind(name, stream)
    for msg in (await sub.fetch(fetched))[:acked]:
        await msg.ack_sync(timeout=TIMEOUT)
    return sub


async def populate_jetstream(shop):
    js = (await shop.connect("stock")).jetstream()
    await js.add_stream(name="ORDERS", subjects=["orders.>"], max_msgs=20, max_age=3600)
    await js.add_stream(name="FULL", max_msgs=1, discard="new")
    for subject in ["FULL", *["orders.eu"] * 25]:
        await js.publish(subject, b"private")
    await read(js, "ORDERS", "billing", 8, 3)
    await read(js, "ORDERS", "stuck", 2, 0, max_ack_pending=2)
    await read(js, "ORDERS", "prompt", 20, 20)
    await js.add_consumer("FULL", durable_name="picky", max_deliver=2)
    picky = await js.pull_subscribe_bind("picky", "FULL")
    with contextlib.suppress(TimeoutError):
        for patience in (5, 5, 0.2):
            await (await picky.fetch(1, patience))[0].nak()
    await js.add_stream(name="COPY", mirror=StreamSource("ORDERS"))
    await js.add_stream(name="ALL", sources=[StreamSource("NOWHERE")])
    bucket = await js.create_key_value(bucket="CFG", history=3)
    for key in "aab":
        await bucket.put(key, b"private")
    await (await js.create_object_store("FILES")).put("map", b"private")
    return js


@pytest.mark.parametrize("logins", [("viewer", "watcher"), ("viewer", None), ("watcher", None)])
def test_views_match_the_servers_counters(shop, logins, tmp_path, snapshot):
    js = run(populate_jetstream(shop))
    until(lambda: run(js.stream_info("COPY")).state.last_seq == 25)
    attached = shop.attach(*logins)
    attached.refresh()
    assert list(rows(attached, "stream"))[1] == "FULL"
    orders = rows(attached, "stream", "ORD*")
    assert mentions(orders["ORDERS"], 6, 25) and "100 %" in orders["max_msgs"] and "billing" in orders
    acks = rows(attached, "acks", "ORDERS")
    assert list(acks)[1:4] == ["stuck", "billing", "prompt"]
    assert mentions(acks["billing"], "ack floor 8", "delivered 13", "12 pending", 5, 1000)
    assert mentions(acks["prompt"], "ack floor 25", "delivered 25")
    assert list(rows(attached, "acks", "ORDERS", "billing")) == ["all", "billing"]
    assert mentions(rows(attached, "kv", "CFG/a")["CFG"], "2 keys", "history 3")
    copies = rows(attached, "mirrors")
    assert mentions(copies["COPY"], 25)
    assert not rows(attached, "raft") and not rows(attached, "stream", "TYPO")
    assert "2 messages" in rows(attached, "objects")["FILES"]
    picky = rows(attached, "deadletters")["picky"]
    assert mentions(picky, 1)
    assert [acks["billing"], acks["prompt"], copies["COPY"], copies["ALL"], picky] == snapshot
    saved = natslab.open(attached.save(tmp_path / "shop.tape"))
    assert all(rows(saved, name) == rows(attached, name) for name in SHEETS)
    assert attached.export(tmp_path / "shop.html", ["acks"]).exists()
    for lacking in (attached.view("raft").film, attached.view("stream").dot):
        with pytest.raises(CommandError, match="attached"):
            lacking()


def test_only_changes_are_emitted_and_not_caught_up_consumers(shop):
    js = run(shop.connect("app")).jetstream()
    for name in ("BUSY", "IDLE", "OLD"):
        run(js.add_stream(name=name))
        run(js.publish(name, b""))
        run(read(js, name, "c", 1, 1))
    attached = shop.attach()
    attached.refresh()
    before = attached.tape.head
    run(js.publish("BUSY", b""))
    run(read(js, "BUSY", "c", 1, 1))
    run(js.delete_stream("OLD"))
    attached.refresh()
    names = [e.data["name"] for e in attached.events[before:] if getattr(e, "what", "") in (STREAM, CONSUMER)]
    assert sorted(names) == ["SHOP.BUSY", "SHOP.OLD", "SHOP.OLD.c"]
    assert "ack floor 2" in rows(attached, "acks", "BUSY")["c"]
    assert "OLD" not in rows(attached, "stream") and "SHOP.OLD" in attached.view("stream").at(before).streams


@pytest.mark.live_pictures
def test_equal_names_in_two_accounts_stay_apart(tmp_path):
    pay = f"]}}\nPAY {{jetstream: true, users: [{{user: pay, password: {PASSWORD}}}"
    with ExternalNats(tmp_path, users=pay) as shop:
        for user, count in (("app", 1), ("pay", 2)):
            shop.clients.append(run(nats.connect(shop.url(user))))
            js = shop.clients[-1].jetstream()
            run(js.add_stream(name="ORDERS"))
            for _ in range(count):
                run(js.publish("ORDERS", b""))
        attached = shop.attach()
        attached.refresh()
        assert mentions(attached.view("stream", "ORDERS").describe(), 2, 3)
        assert mentions(attached.view("stream", "PAY.ORDERS").describe(), "ORDERS", 2)
        assert sorted(attached.view("stream").state.streams) == ["PAY.ORDERS", "SHOP.ORDERS"]


@pytest.mark.live_pictures
def test_mirror_finds_a_same_named_origin_in_another_domain(tmp_path_factory, snapshot):
    def domain(name, leafnodes):
        folder = tmp_path_factory.mktemp(name)
        store = f'jetstream {{domain: {name}, store_dir: "{folder}"}}'
        return ExternalNats(folder, conf=f"server_name: {name}\n{store}\nleafnodes {{{leafnodes}}}")

    at = f"127.0.0.1:{free_port()}"
    logins = (("app", "SHOP"), ("admin", "SYS"))
    remotes = ",".join(f'{{url: "nats://{user}:{PASSWORD}@{at}", account: {of}}}' for user, of in logins)
    with domain("hub", f'listen: "{at}"') as hub, domain("edge", f"remotes: [{remotes}]") as edge:
        until(lambda: "JetStream using domains" in edge.log())
        up, down = (run(one.connect("app")).jetstream() for one in (hub, edge))
        run(up.add_stream(name="ORDERS"))
        run(up.publish("ORDERS", b""))
        run(
            down.add_stream(
                name="ORDERS", mirror=StreamSource("ORDERS", external=ExternalStream("$JS.hub.API"))
            )
        )
        attached = hub.attach()
        view = attached.view("stream")
        until(lambda: attached.refresh() and [s.last_seq for s in view.state.streams.values()] == [1, 1])
        assert rows(attached, "mirrors") == snapshot
        assert sorted(attached.view("stream").state.streams) == ["SHOP.edge.ORDERS", "SHOP.hub.ORDERS"]


def test_many_long_names_stay_legible(shop):
    js = run(shop.connect("app")).jetstream()
    name = "<b&[WIDE]" * 12
    run(js.add_stream(name=name, storage="memory"))
    for n in range(120):
        run(js.add_consumer(name, durable_name=f"{name}{n}", max_deliver=3))
    attached = shop.attach()
    attached.refresh()
    for view in ("stream", "acks", "deadletters"):
        assert mentions(rows(attached, view, name)["all"], 20)


def test_views_keep_the_last_state_when_disconnected(shop, snapshot):
    run(populate_jetstream(shop))
    attached = shop.attach()
    attached.refresh()
    shop.kill("e1")
    until(lambda: not any(observer.client.is_connected for observer in attached.survey.observers))
    assert not attached.refresh().complete
    assert (
        mentions(rows(attached, "stream")["ORDERS"], 6, 25)
        and "ack floor 8" in rows(attached, "acks")["billing"]
    )
    assert {name: attached.view(name).describe() for name in ("acks", "raft")} == snapshot


@pytest.mark.soak
@pytest.mark.live_pictures
def test_views_show_a_killed_cluster_member(tmp_path, snapshot):
    with ExternalNats(tmp_path, servers=3) as shop:
        js = run(shop.connect("app")).jetstream(timeout=1)

        def made():
            with contextlib.suppress(nats.errors.Error):
                run(js.add_stream(name="LONE", placement=nats.js.api.Placement(tags=["e3"])))
                run(js.add_stream(name="SAFE", num_replicas=3))
                for name in ("LONE", "SAFE"):
                    run(js.publish(name, b"", headers={"Nats-Msg-Id": "once"}))
                    run(js.add_consumer(name, durable_name=name.lower()))
                return run(js.stream_info("SAFE"))

        leader = until(made).cluster.leader
        attached = shop.attach()
        until(lambda: attached.refresh() and mentions(rows(attached, "raft").get("SAFE"), leader, "3 of 3"))
        assert not attached.refresh().findings and mentions(attached.view("raft").describe(), "3 groups")
        shop.kill("e3")
        until(lambda: attached.refresh() and mentions(rows(attached, "raft")["SAFE"], "e3", "2 of 3"), 60, 1)
        assert mentions(rows(attached, "stream")["LONE"], 1)
        assert rows(attached, "acks")["lone"] == snapshot
