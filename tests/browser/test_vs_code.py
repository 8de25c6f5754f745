"""natslab in pages that imitate the outputs of VS Code's notebooks: their theme, boxes and links."""

import base64
import json
from pathlib import Path

import nbformat
import pytest
from playwright.sync_api import expect

from natslab.course.playground.page import load_stylesheets
from natslab.drawing.scene import Scene
from natslab.drawing.svg import to_svg
from natslab.playback import card, html_page

pytestmark = pytest.mark.browser

BOOK = Path(__file__).parents[2] / "notebooks"
DARK, WHITE, CLEAR = "rgb(17, 17, 17)", "rgb(255, 255, 255)", "rgba(0, 0, 0, 0)"
BOX = "cell-output-ipywidget-background"
THEMES = {
    "vscode-dark": DARK,
    "vscode-high-contrast": DARK,
    "vscode-light": WHITE,
    "vscode-high-contrast-light": WHITE,
}
#: This shuts out the workbench. VS Code listens on the body, and saves the Base64 data of a link.
CATCH_LINKS = """() => {
  window.addEventListener('natslab:playground', event => event.stopImmediatePropagation(), true);
  document.body.addEventListener('click', event => {
    if (event.target.href?.startsWith('data:')) {
      event.preventDefault();
      window.saved = [event.target.download, event.target.href.split(';base64,')[1]];
    }
  });
}"""


@pytest.fixture
def page(browser):
    opened = browser.new_page()
    yield opened
    opened.close()


def read_stored_picture():
    notebook = nbformat.read(BOOK / "04-queue-groups.ipynb", 4)
    bundles = [output.get("data", {}) for cell in notebook.cells for output in cell.get("outputs", [])]
    return next(bundle["image/svg+xml"] for bundle in bundles if "image/svg+xml" in bundle)


@pytest.mark.parametrize("system", ["light", "dark"])
@pytest.mark.parametrize("origin", ["new", "book"])
def test_a_picture_follows_the_editors_theme_and_not_the_systems(page, origin, system):
    page.emulate_media(color_scheme=system)
    svg = read_stored_picture() if origin == "book" else to_svg(Scene(view="flow", title="Flow", height=200))
    white = "<style>.svgContainerStyle svg { background-color: white; }</style>"
    page.set_content(f"<div class=svgContainerStyle>{svg}</div>{white}")
    expect(page.locator("svg.natslab")).to_have_css("background-color", CLEAR)
    for theme, ground in THEMES.items():
        page.evaluate("theme => { document.body.dataset.vscodeThemeKind = theme; }", theme)
        expect(page.locator("svg > rect.ground").first).to_have_css("fill", ground)


@pytest.mark.parametrize("load_css", [html_page.stylesheet, card.stylesheets, load_stylesheets])
def test_only_natslabs_own_widgets_lose_their_white_boxes(page, load_css):
    widget = "<div><div class='natslab'></div></div>"
    outputs = {"own": widget, "other": "<div></div>", "mixed": f"<div><div>a slider</div>{widget}</div>"}
    page.set_content(
        f"<style>{load_css()} .{BOX} {{ background: white !important; }}</style>"
        + "".join(
            f"<div class='{BOX} {name}'><div class='{BOX} {name}'>{content}</div></div>"
            for name, content in outputs.items()
        )
    )
    read = "boxes => boxes.map(box => getComputedStyle(box).backgroundColor)"
    colours = {name: page.locator(f".{name}").evaluate_all(read) for name in outputs}
    assert colours == {"own": [CLEAR] * 2, "other": [WHITE] * 2, "mixed": [WHITE] * 2}


@pytest.mark.usefixtures("own_page")
def test_the_playgrounds_notebook_reaches_a_host_that_catches_links(notebook):
    opened = notebook("play.ipynb", ["%load_ext natslab", "%natslab play sandbox"])
    opened.run(0)
    opened.run(1)
    root = opened.page.locator(".nl-playground")
    root.scroll_into_view_if_needed()
    expect(root).to_have_attribute("data-level", "sandbox")
    field = root.locator(".pg-footer input")
    field.fill("nats pub menu crème✓")
    field.press("Enter")
    expect(root.locator(".pg-strip")).to_contain_text("Published")
    opened.page.evaluate(CATCH_LINKS)
    root.get_by_role("button", name="notebook").click()
    name, data = opened.page.wait_for_function("() => window.saved").json_value()
    saved = nbformat.from_dict(json.loads(base64.b64decode(data)))
    nbformat.validate(saved)
    assert name == "sandbox.ipynb" and any("crème✓" in "".join(cell.source) for cell in saved.cells)
