"""Panel updates and read-only views in the playground's page protocol."""

import pytest

from natslab.loop import run
from tests.course.playground.test_page import browser  # noqa: F401

# ruff: noqa: F811  (the fixture)

pytestmark = pytest.mark.slow


def test_an_unchanged_panel_is_sent_only_to_confirm_a_renewal(browser, monkeypatch):
    panel = browser.playground.build_panel()
    monkeypatch.setattr(browser.playground, "build_panel", lambda: panel)

    async def update():
        browser.page._update()

    run(update())
    before = browser.latest("panel")
    browser.messages.clear()
    browser.send("attend", page="a")
    run(update())
    assert [message for message in browser.messages if message["op"] == "panel"] == [before]


def test_a_parts_view_offers_no_faults(browser):
    assert "kill n1" in str(browser.playground.lab.view("topology").player.scene())
    browser.request("part", view=["topology"])
    browser.fetch_scene()
    assert "kill n1" not in str(browser.page._frames._player.scene())
