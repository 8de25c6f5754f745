"""An external NATS, by mouse only: attach, inspect a finding, start a lab beside it, and detach."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import expect

from natslab.loop import run
from tests.browser.workbench.conftest import Bench
from tests.kit import troubles
from tests.kit.external_nats import PASSWORD, ExternalNats

pytestmark = pytest.mark.browser

ODD = f"-{PASSWORD} it's {{=1}} $HOME"


@pytest.mark.usefixtures("own_page")
@pytest.mark.gate
def test_panel_attaches_inspects_and_detaches(bench: Callable[..., Bench], tmp_path: Path) -> None:
    with ExternalNats(tmp_path, users=f'{{user: odd, password: "{ODD}"}}') as shop:
        run(troubles.full(shop))
        b = bench("attached.ipynb", ["%load_ext natslab", "%natslab view overview --dock right", "input()"])
        b.nb.run(0)
        b.button("Attach…").click()
        b.panel.get_by_text("System account (optional)").click()
        typed = {"URL or context": shop.url(""), "User": "odd", "Password": PASSWORD}
        for label, text in (typed | {"System user": "watcher", "System password": PASSWORD}).items():
            b.panel.get_by_label(label, exact=True).fill(text)
        b.button("Attach").click()
        b.panel.locator("form .nlp-failed").wait_for()
        assert PASSWORD not in b.page.content()
        b.panel.get_by_label("Password", exact=True).fill(ODD)
        b.button("Attach").click()
        b.row("finding-EXPORTS").wait_for()
        expect(b.done).to_contain_text("--password=****")
        assert PASSWORD not in b.page.content()
        expect(b.row("server-e1").get_by_role("button")).to_have_count(0)
        expect(b.page.locator(".natslab-status")).to_contain_text("external · 1 problem")

        b.button("Show the overview beside the notebook").click()
        b.button("Start a lab as well").click()
        b.row("server-n1").wait_for()
        b.nb.run(1)
        docked = b.page.locator(".natslab-docked .nl")
        expect(docked).to_have_count(2)
        theirs = docked.filter(has_text="external")
        theirs.locator(".nl-world .button").click()  # while commands target the lab
        expect(theirs.locator(".nl-output")).to_contain_text("shop.exports")
        b.page.keyboard.press("Escape")
        expect(theirs.locator(".nl-output")).to_be_hidden()

        b.nb.cell(2).click()
        b.nb.start(2)
        expect(b.button("127.0.0.1")).to_be_disabled()  # a running cell must keep its target
        b.page.locator(".jp-Stdin-input").press("Enter")
        b.button("127.0.0.1").click()
        b.button("Detach").click()
        expect(b.button("Attach an external NATS system")).to_be_visible()  # not a message
        assert not b.nb.faults
