"""The queue view of a group that is spread over several servers."""

from __future__ import annotations

import asyncio
import contextlib

import nats.errors
import pytest

from natslab.runtime.lab import Lab
from natslab.tape.event import Conn, Server
from natslab.views import queue
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted
from tests.views.queues import Story, bulk, texts

# --- several servers ----------------------------------------------------------------------------


def spread_out(**places: str) -> Story:
    """Put members of `workers` on servers, as in `w1="EAST-n1"`, where EAST is the cluster."""
    story = Story()
    for place in dict.fromkeys(places.values()):
        story.tell(Server(name=place, state="up", cluster=place.partition("-")[0] if "-" in place else ""))
    for client, place in places.items():
        story.tell(Conn(client=client, place=place, no=1))
        story.sub(client, "workers")
    return story


def test_members_are_labelled_with_their_servers() -> None:
    places = ("C-n1", "C-n2", "C-n3")
    story = spread_out(w1="C-n1", w2="C-n2", w3="C-n3")
    story.pub(60)
    scene = check(queue, story.state)
    assert mentions(texts(scene), *places)
    assert all(
        mentions(row[-1], place) for row, place in zip(queue.table(story.state).rows[1:], places, strict=True)
    )
    snapshotted(queue.describe(story.state)[1])
    assert all(19 < lane.mean < 21 for lane in story.group().lanes.values())


def test_fairness_is_checked_within_one_cluster() -> None:
    story = spread_out(w1="EAST-n1", w2="EAST-n2", w3="WEST-n1")
    story.pub(60, weights={"w3": 0.0})
    means = {name: round(lane.mean, 6) for name, lane in story.group().lanes.items()}
    assert means == {"w1": 30, "w2": 30, "w3": 0}
    assert story.group().fair is True
    snapshotted(queue.describe(story.state)[1])
    check(queue, story.state)
    # The same applies to bulk counts.
    story = spread_out(w1="EAST-n1", w2="EAST-n2", w3="WEST-n1")
    bulk(story, {"w1": 500, "w2": 500}, 1.0, 1.1)
    assert [round(lane.mean) for lane in story.group().lanes.values()] == [500, 500, 0]


def test_fairness_is_not_checked_across_leafnodes() -> None:
    story = spread_out(w1="hub", w2="hub", w3="edge1")
    story.pub(60, weights={"w1": 2.0, "w3": 0.0})
    assert story.group().fair is None and story.group().spans_leafnodes
    sentence, note = queue.describe(story.state)
    assert mentions(snapshotted(sentence), "workers", 60)
    snapshotted(note)
    check(queue, story.state)


@pytest.mark.slow
@pytest.mark.live_pictures
def test_real_routes_share_but_leafnodes_prefer_local() -> None:
    async def reply(message) -> None:
        await message.respond(b"")

    async def wait_until_known(publisher, name: str) -> None:
        """Interest spreads in order: once this request is answered, the queue subscription is known too."""
        async with asyncio.timeout(TIMEOUT):
            while True:
                with contextlib.suppress(nats.errors.NoRespondersError, nats.errors.TimeoutError):
                    await publisher.request(f"ready.{name}", timeout=1)
                    return
                await asyncio.sleep(0.01)

    async def go(lab: Lab, rows: list[tuple[str, str]], where: str) -> None:
        for name, place in rows:
            member = await lab.hub.connect(name, lab.fleet.login(name=place))
            await member.subscribe("jobs", queue="workers")
            await member.subscribe(f"ready.{name}", cb=reply)
            await member.sync()
        publisher = await lab.hub.connect("shop", lab.fleet.login(name=where))
        for name, _ in rows:
            await wait_until_known(publisher, name)
        for _ in range(90):
            await publisher.publish("jobs", b"")
            await asyncio.sleep(0.002)
        await publisher.flush()

    with Lab.up(servers=3) as lab:
        lab.run_coroutine(go(lab, [("w1", "n1"), ("w2", "n2"), ("w3", "n3")], "n1"))
        state = lab.view("queue").state
        check(queue, state)
        group = state.groups["workers"]
        # One fair distribution in a thousand is reported as unfair, so this limit is far lower.
        assert group.total == 90 and group.p > 1e-7
        assert queue.table(state).rows[1][-1] == "on n1"
    with Lab.leafnodes() as lab:
        lab.run_coroutine(go(lab, [("w1", "hub"), ("w2", "edge1")], "edge1"))
        state = lab.view("queue").state
        check(queue, state)
        assert state.shares == {"workers": {"w1": 0, "w2": 90}}
        assert state.groups["workers"].fair is None
