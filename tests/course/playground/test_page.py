"""The kernel's side of the playground's page."""

import asyncio
import itertools

import pytest

from natslab.course.playground import page
from natslab.course.playground.playground import Playground
from natslab.course.playground.shop_game import ShopGame
from natslab.loop import run
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.slow


class Browser:
    """Records what a Page sends."""

    def __init__(self, playground):
        self.playground, self.messages, self.ids = playground, [], itertools.count()
        self.page = page.Page(playground, self.messages.append)

    def send(self, op, **fields):
        self.page.receive({"op": op, **fields})
        run(asyncio.sleep(0))

    def latest(self, op):
        return wait_until(lambda: [message for message in self.messages if message["op"] == op])[-1]

    def request(self, action, **fields):
        number = next(self.ids)
        self.send("request", id=number, action=action, **fields)
        wait_until(lambda: self.latest("reply")["id"] == number)
        return self.latest("reply")

    def fetch_scene(self):
        self.messages.clear()
        self.send("hello", stage="a", simple=True)
        return self.latest("scene")["scene"]


@pytest.fixture
def browser(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))  # for the goals
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(page, "LEASE", 600)
    browser = Browser(Playground())
    browser.send("attend", page="a")
    yield browser
    browser.playground.stop()
    wait_until(browser.page._task.done)


def test_panel_shows_a_controls_effect_before_its_reply(browser):
    reply = browser.request("use", key="filter/billing", value="orders.>")
    *_, panel = (m["panel"] for m in browser.messages[: browser.messages.index(reply)] if "panel" in m)
    assert "error" not in reply and panel["controls"][0]["value"] == "orders.>"


def test_only_a_levels_first_scene_hurries_an_order(browser, monkeypatch):
    calls = []
    monkeypatch.setattr(ShopGame, "hurry", lambda game: calls.append(game.key))
    for level in (1, 2):
        browser.request("level", level=level)
        browser.fetch_scene()
        browser.fetch_scene()
    assert calls == [1, 2]


def test_bad_requests_get_an_error_and_change_nothing(browser):
    before = browser.latest("panel")
    assert "a..b" in browser.request("use", key="filter/billing", value="a..b")["error"]
    assert "9" in browser.request("level", level=9)["error"]
    assert "nothing" in browser.request("part", view=["nothing"])["error"]
    assert browser.request("use", key=None)["error"]
    after = browser.latest("panel")
    assert (after["picture"], after["panel"]["controls"]) == (before["picture"], before["panel"]["controls"])


def test_shop_runs_only_while_a_page_attends_the_present(browser, monkeypatch):
    playground = browser.playground
    browser.send("mode", mode="paused")
    wait_until(lambda: playground._is_paused)
    browser.send("attend", page="b")
    browser.send("leave", page="a")
    browser.fetch_scene()
    browser.send("mode", mode="live")
    wait_until(lambda: not playground._is_paused)
    monkeypatch.setattr(page, "LEASE", 0)  # as if the laptop had gone to sleep
    browser.send("attend", page="b")
    wait_until(lambda: playground._is_paused and not playground.lab.monitor.watching)
    assert browser.page._task.done()
    monkeypatch.setattr(page, "LEASE", 600)
    browser.send("attend", page="b")
    wait_until(lambda: not playground._is_paused)
    assert browser.fetch_scene()["view"] == "flow"


def test_new_level_replaces_a_parts_view_and_has_a_slot_for_each_control(browser):
    browser.request("part", view=["routing"])
    scene = browser.fetch_scene()
    assert scene["view"] == "routing" and not scene.get("controls")
    browser.request("level", level=3)
    slots = {f"slot/{c['slot']}" for c in browser.latest("panel")["panel"]["controls"] if c["slot"]}
    assert len(slots) == 3
    wait_until(lambda: slots <= {mark["key"] for mark in browser.fetch_scene()["marks"]})
    browser.playground.stop()
    assert browser.latest("stopped")
