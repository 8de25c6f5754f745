"""Views work in JupyterLab without the extension, as in any host with widgets, and lessons without a pane."""

from __future__ import annotations

import json

import pytest
from playwright.sync_api import Browser, expect

from tests.browser import without_pane
from tests.browser.jupyter import close_notebook, open_notebook, running

pytestmark = pytest.mark.browser

CELLS = [
    "%load_ext natslab\n%natslab up",
    "%natslab view topology",
    "%nats pub orders.new hello",
    "%natslab view routing --dock right",
]


def test_views_need_no_extension(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> None:
    with running(tmp_path_factory.mktemp("without"), without=("natslab",)) as jupyter:
        jupyter.put("plain.ipynb", CELLS)
        nb = open_notebook(browser, jupyter, "plain.ipynb")
        page = nb.page
        assert not page.evaluate("() => window.jupyterapp.commands.hasCommand('natslab:open')")
        for i in range(len(CELLS)):
            (nb.run_in_detail if "view" in CELLS[i] else nb.run)(i)
        expect(nb.cell(3)).to_contain_text("Docking needs JupyterLab")
        routing = nb.cell(3).locator(".natslab.nl")
        expect(routing.locator("[data-key='sentence']")).to_contain_text("orders.new")
        expect(routing.get_by_role("button", name="Show beside the notebook")).to_be_hidden()
        nb.run(2)
        expect(routing.locator(".nl-pill")).to_have_text("LIVE")

        topology = nb.cell(1).locator(".natslab.nl")
        topology.locator("[data-key='srv/n1/ring']").click()
        topology.get_by_role("menuitem", name="Freeze").click()
        expect(topology.locator("[data-key='sentence']")).to_contain_text("frozen")
        topology.focus()
        page.keyboard.press("Space")
        for view in (topology, routing):
            expect(view).to_have_attribute("data-mode", "paused")
        for theme in ("Dark", "Light"):
            nb.theme(f"JupyterLab {theme}")
            for view in (topology, routing):
                expect(view).to_have_class(f"natslab nl {theme.lower()}")
        assert nb.faults == []
        assert not [line for line in nb.console if line.startswith("error")]
        close_notebook(nb)


@pytest.mark.parametrize(("app", "without"), [("jupyterlab", ("natslab",)), ("notebook", ())])
@pytest.mark.gate
def test_lesson_has_simple_pictures_with_replay(browser, tmp_path, app, without):
    with running(tmp_path, app, without=without, lessons=0) as jupyter:
        (jupyter.docs / without_pane.NAME).write_text(json.dumps(without_pane.build_lesson()))
        nb = open_notebook(browser, jupyter, without_pane.NAME, 1366, height=768)
        if without:
            expect(nb.cell(4).locator(".jp-InputPlaceholder")).to_contain_text("Result")
        nb.run(0)
        nb.page.wait_for_timeout(2100)  # the time that the extension gets to connect
        for index in (3, 6):
            nb.run(index)
        expect(nb.page.get_by_text("folder notebooks/")).to_have_count(len(without))
        without_pane.check_pictures(nb.run, nb.cell, jupyter.docs)
        assert nb.faults == []
        close_notebook(nb)
