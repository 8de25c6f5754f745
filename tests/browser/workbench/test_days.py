"""The life cycle of a notebook: typed, run, saved, and reopened without its kernel."""

from __future__ import annotations

import json
import re
from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from tests.browser.jupyter import READY, Jupyter
from tests.browser.workbench.conftest import START, Bench

pytestmark = pytest.mark.browser

TYPED = ("%natslab status", "%nats sub foo", "%nats pub foo bar")
CELLS = [
    START,
    "",
    "%natslab view routing",
    "%natslab view requests --dock right",
    "%nats pub orders.new hello",
]


@pytest.mark.gate
def test_saved_views_are_static_until_the_cell_is_rerun(
    bench: Callable[..., Bench], jupyter: Jupyter
) -> None:
    b = bench("days.ipynb", CELLS)
    page = b.page
    # Type some common commands with the keyboard.
    line = b.nb.cell(1).locator(".cm-content")
    line.click()
    page.keyboard.type(TYPED[0])
    for text in TYPED[1:]:
        page.keyboard.press("Enter")
        page.keyboard.type(text)
    source = "() => window.jupyterapp.shell.currentWidget.content.widgets[1].model.sharedModel.source"
    assert page.evaluate(source) == "\n".join(TYPED)

    # Run all cells at once: the panel connects while the first ones run.
    b.nb.command("notebook:run-all-cells")
    expect(b.nb.cell(1)).to_contain_text("Published 3 bytes to foo")
    expect(b.nb.cell(3)).to_contain_text("beside the notebook")
    expect(page.get_by_role("tab", name="Requests · days")).to_be_visible()
    live = b.nb.cell(2).locator(".natslab.nl")
    live.get_by_role("button", name="More detail").click()
    sentence = live.locator("[data-key='sentence']")
    expect(sentence).to_contain_text("orders.new")
    expect(live.locator("[data-key='head/lab']")).to_have_text("days · 1 server")

    # Saving stores the view's current image.
    b.nb.command("docmanager:save")
    page.wait_for_function("() => !window.jupyterapp.shell.currentWidget.context.model.dirty")
    outputs = json.loads((jupyter.docs / "days.ipynb").read_text())["cells"][2]["outputs"]
    assert all("orders" in "".join(outputs[0]["data"][mime]) for mime in ("image/svg+xml", "text/plain"))
    expect(sentence).to_be_visible()
    expect(page.locator(".natslab-docked .nl-pill")).to_have_text("LIVE")
    page.evaluate(
        """async () => {
          for (;;) {
            const { data } = await window.jupyterapp.serviceManager.workspaces.fetch('default');
            if (JSON.stringify(data['layout-restorer:data'] ?? null).includes('natslab-dock:')) return;
            await new Promise(resolve => setTimeout(resolve, 100));
          }
        }"""
    )

    # Reopened without its kernel, the notebook has no docked views and shows the stored image.
    page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    page.reload()
    page.wait_for_function("() => window.jupyterapp?.shell?.currentWidget?.sessionContext")
    page.evaluate(READY)
    still = b.nb.cell(2).locator(".natslab-still")
    expect(still.get_by_role("img")).to_be_visible()
    expect(still).to_contain_text(re.compile("Run the cell .* live again"))
    expect(page.locator(".natslab-docked")).to_have_count(0)
    expect(b.nb.cell(2)).not_to_contain_text("model not found")
    b.nb.run(0)
    b.nb.run_in_detail(2)
    expect(live.locator(".nl-pill")).to_have_text("LIVE")
    expect(still).to_be_hidden()
    assert b.nb.faults == []
