"""The smallest font sizes in JupyterLab's presentation mode on a 1280 x 720 projector."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from tests.browser.jupyter import Notebook

CELLS = [
    "%load_ext natslab\n%natslab up\nfor _ in range(4):\n    %nats sub jobs --queue q\n"
    "%nats pub jobs one\n# " + "far " * 40,
    "%%natslab predict draw\nHow does the server share them out?\n- in turns\n- by chance",
    "%natslab picture queue",
    "%natslab view queue",
]
# Measured in screen pixels, because both SVG and `zoom` scale text.
LARGE = """([selector, pixels]) => {
  const sizes = [...document.querySelectorAll(`${selector} *`)]
    .filter(el => el.checkVisibility() && [...el.childNodes].some(n => n.nodeType === 3 && n.data.trim()))
    .map(el => parseFloat(getComputedStyle(el).fontSize) * (el.getScreenCTM?.().a ?? el.currentCSSZoom));
  return sizes.length > 0 && Math.min(...sizes) >= pixels;
}"""


@pytest.mark.gate
def test_code_cards_and_pictures_are_large_on_a_projector(notebook: Callable[..., Notebook]) -> None:
    one = notebook("projector.ipynb", CELLS)
    page = one.page
    page.set_viewport_size({"width": 1280, "height": 720})
    page.evaluate("window.jupyterapp.restored.then(() => window.jupyterapp.shell.collapseLeft())")
    one.command("application:toggle-presentation-mode")

    def large(selector: str, pixels: int) -> None:
        page.wait_for_function(LARGE, arg=[selector, pixels])

    one.run(0)
    large(".jp-Notebook .cm-content", 20)
    large(".jp-OutputArea-output", 20)
    assert one.cell(0).locator(".cm-scroller").evaluate("el => el.scrollWidth <= el.clientWidth")
    one.run(1)
    large(".nl-card", 17)
    one.run(2)
    page.wait_for_function("() => 12 * document.querySelector('.jp-RenderedSVG img')?.width / 600 >= 14")
    one.run(3)
    large(".nl-picture", 14)
    page.locator(".natslab.nl").press("p")
    large(".nl-full .nl-picture", 15)
    expect(page.locator(".nl-picture")).to_be_in_viewport(ratio=0.99)
    assert one.faults == []
    page.evaluate("document.fullscreenElement && document.exitFullscreen()")
    one.command("application:toggle-presentation-mode")  # the next test uses this page
