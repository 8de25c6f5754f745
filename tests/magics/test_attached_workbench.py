"""The kernel side of the workbench with an attached NATS: panel, docked views, completion and badge."""

import json
from pathlib import Path

import pytest

import natslab
from natslab import Lab
from natslab.commands.completion import complete
from natslab.drawing.scene import NARROW, WIDTH, walk
from natslab.drawing.svg import to_svg
from natslab.loop import run
from natslab.playback.player import Player
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from tests.kit import troubles
from tests.kit.external import shop  # noqa: F401
from tests.kit.external_nats import PASSWORD, go, until
from tests.kit.wording import mentions
from tests.magics.panels import Comm, a_hub, opened

# ruff: noqa: F811  (the fixture)


@pytest.fixture
def hub():
    made = a_hub()
    yield made
    made.close()


def test_external_views_have_the_badge_and_read_only_actions():
    tape = Tape.open(Path(__file__).parents[1] / "data" / "raft.tape")
    for tape.foreign in (False, True):
        scenes = [Player(tape, name).scene(width=w) for name in views.list_views() for w in (WIDTH, NARROW)]
        assert {">external<" in to_svg(scene) for scene in scenes} == {tape.foreign}
        controls = [action for scene in scenes for action in scene.controls]
        menus = [action for scene in scenes for mark in walk(scene.marks) for action in mark.actions]
        assert all(a.reads for a in controls) == all(a.reads for a in menus) == tape.foreign


@pytest.mark.slow
def test_sample_action_is_in_a_menu_not_a_button(shop):
    run(troubles.never_answered(shop))
    viewer = shop.attach()
    assert "sample" not in until(lambda: viewer.refresh().findings)[0].line
    attached = shop.attach("app")
    until(lambda: attached.refresh().findings)
    (chip,) = [mark for mark in attached.view("overview").scene().marks if mark.actions]
    assert chip.actions[0].line == "natslab sample -f" and "button" not in chip.classes


@pytest.mark.slow
def test_panel_is_bounded_problems_first_and_sends_no_requests(shop, hub):
    async def many():
        js = (await shop.connect("maker")).jetstream()
        for n in range(35):
            await shop.connect(f"client-{n}")
            await js.add_stream(name=f"A{n}", storage="memory", max_msgs=1)
            for m in range(10):
                await js.add_consumer(f"A{n}", durable_name=f"c{m}")

    run(many())
    run(troubles.full(shop))
    attached = shop.attach()
    until(lambda: attached.refresh().problems)
    run(attached.survey.stop())
    asked, panel = attached.survey.cost.requests, opened(hub)
    state = panel.wait("state")
    assert (state["streams"]["total"], state["clients"]["total"]) == (37, 38)
    assert state["streams"]["rows"][0]["name"] == state["verdict"]["troubles"]["rows"][0]["name"] == "EXPORTS"
    assert len(json.dumps(state)) < 64_000
    assert ["durable_name", "c1"] in panel.ask("inspect", kind="consumer", name="c1", of="A1")["facts"]
    assert complete("js", "stream info EX")[0] == [("EXPORTS", "stream")]
    assert complete("js", "consumer info A1 c3")[0] == [("c3", "consumer")]
    assert attached.survey.cost.requests == asked and PASSWORD not in str(panel.sent)


@pytest.mark.slow
def test_clicks_and_docked_views_stay_with_their_target(shop, hub, snapshot):
    def docked(attached):
        comm = Comm()
        hub.open_view(comm, {"content": {"data": {"view": "overview", "attached": attached}}})
        comm.wait("fresh")
        comm.say(op="hello")
        assert comm.wait("scene")["scene"]["lab"] == (attached or "lab")
        return comm

    with Lab.up():
        shop.attach("app")
        panel, beside = opened(hub), [docked(""), docked("shop")]
        ours, theirs = (place["started"] for place in panel.wait("state")["places"])
        assert [word for word, _ in complete("natslab", "use ")[0]] == ["lab", "shop"]
        assert panel.ask("run", line="kv add OURS", on=ours)["lab"] == ours
        go("natslab use lab")
        assert mentions(panel.ask("run", line="natslab kill n1", on=theirs)["error"], "shop")
        go("natslab use shop")
        panel.ask("run", line="natslab detach", on=theirs)
        panel.wait("state", lambda m: len(m["places"]) == 1 and m["buckets"]["total"] == 1)
        assert panel.ask("run", line="natslab kill n1", on=theirs)["error"] == snapshot
        assert natslab.current().server("n1").state == "up"
        shop.attach()
        until(lambda: [len(comm.of("fresh")) for comm in beside] == [1, 2])


@pytest.mark.slow
def test_contexts_are_completed(shop, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    go(f"context add shop --server {shop.url()}")
    for text in ("attach ", "doctor s", "attach shop --system ", "attach --context "):
        assert complete("natslab", text)[0] == [("shop", "context")]
