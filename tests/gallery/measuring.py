"""Show a view where a user meets it, and find what makes it hard to read."""

from pathlib import Path

from natslab.drawing.scene import PICTURE_WIDTH
from natslab.drawing.svg import to_svg
from tests.browser.stage.conftest import StagePage, cursor, full, load_stage
from tests.views.pictures import find_covered_texts

FAULTS = (Path(__file__).parent / "faults.js").read_text(encoding="utf-8")
#: The size of a live view in JupyterLab: at 1366×768 in the pane and in a cell, and at 1920×1080 in the pane.
STAGES = {"pane": (548, 660), "cell": (930, 900), "large": (780, 970)}
PLACES = [*STAGES, "picture"]
COLUMN = 630  # of a notebook beside the pane


def show(page, player, place, *, detail=False, theme="light"):
    """Show a player's view in one of the PLACES. Return its scene and the locator of its element."""
    if place == "picture":
        scene = player.scene(mode="paused", width=PICTURE_WIDTH, detail=detail)
        page.set_content(f"<div id=host style='width:{COLUMN}px'>{to_svg(scene, theme=theme)}</div>")
        return scene, page.locator("#host > svg")
    (width, height), is_pane = STAGES[place], place != "cell"
    setup = f"document.getElementById('host').style.height = '{height}px'" if is_pane else ""
    body = f"data-jp-theme-light='{str(theme == 'light').lower()}'"
    stage = load_stage(
        StagePage(page), width=width, height=height + 40, body=body, pane=is_pane, setup=setup, calm=True
    )
    scene = player.scene(width=stage.sent("hello")[-1]["width"], detail=detail)
    stage.emit(full(scene, at=cursor(t=scene.now, now=scene.now)))  # timers follow the cursor
    page.evaluate("nextFrame()")
    return scene, stage.root


def find_faults(scene, element):
    """Return a line for each cut name, each overlap, each dot over text, and each text below 12 pixels."""
    faults = element.evaluate(FAULTS) + [
        f"a dot passes over text: {text!r}" for text in find_covered_texts(scene)
    ]
    if element.evaluate("element => element.classList.contains('nl-small')"):
        faults.append("it scrolls sideways")
    return faults
