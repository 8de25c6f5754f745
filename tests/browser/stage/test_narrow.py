"""The renderer requests a layout for its width, which fits without being scaled down or scrolled."""

from __future__ import annotations

from xml.etree import ElementTree

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.legend import legend_marks
from natslab.drawing.scene import NARROW, WIDTH, Path, Scene, walk
from natslab.drawing.svg import to_svg
from natslab.views import raft, routing
from tests.browser.stage.conftest import StagePage, cursor, full
from tests.views.rafts import Rig
from tests.views.routings import shop

pytestmark = pytest.mark.browser

#: Scripts that find elements overflowing the sides, horizontally scrollable ones, and the smallest font size.
OUTSIDE = """() => {
  const frame = document.querySelector('.natslab').getBoundingClientRect();
  const drawn = '.nl-picture *, .nl-head-picture *, .nl-legend-picture *, .nl button, .nl kbd, .nl-track';
  return [...document.querySelectorAll(drawn)]
    .map(e => [e.dataset.key ?? e.className, e.getBoundingClientRect()])
    .filter(([, b]) => b.width && (b.left < frame.left - 1 || b.right > frame.right + 1))
    .map(([name]) => String(name));
}"""
SCROLLS = """() => [document.documentElement, ...document.querySelectorAll('.natslab, .natslab *')]
  .filter(e => e.scrollWidth > e.clientWidth + 1 && e.clientWidth
    && !['visible', 'hidden'].includes(getComputedStyle(e).overflowX)).map(e => String(e.className))"""
SMALLEST = """() => Math.min(...[...document.querySelectorAll('.nl-picture text, .nl-legend-picture text')]
  .flatMap(e => [...e.querySelectorAll('tspan'), e].map(
    part => parseFloat(getComputedStyle(part).fontSize) * (e.getScreenCTM()?.a ?? 1))))"""
UNDER = """() => {
  const buttons = document.querySelector('.nl-header-buttons').getBoundingClientRect();
  return [...document.querySelectorAll('.nl-head-picture [data-key]')]
    .filter(e => e.getBoundingClientRect().right > buttons.left).map(e => e.dataset.key);
}"""


def picture(servers: int = 3, width: int = NARROW) -> Scene:
    """Return the scene of an election in a cluster whose leader is isolated."""
    rig = Rig(servers).healthy()
    rig.isolate("n1")
    rig.wait(6)
    rig.ask("n2", 2)
    rig.state.width = width
    return raft.draw(rig.state)


def resize(stage: StagePage, width: int) -> list[dict[str, object]]:
    """Resize the renderer to `width` pixels, and return the "hello" messages that it sends."""
    stage.forget()
    stage.page.set_viewport_size({"width": width + 60, "height": 900})
    stage.page.evaluate("width => document.getElementById('host').style.width = `${width}px`", width)
    stage.page.evaluate("nextFrame(4)")
    return stage.sent("hello")


@pytest.mark.parametrize("servers", [3, 5, 7])
@pytest.mark.parametrize(("width", "layout"), [(440, 440), (530, 520), (700, 700)])
def test_narrow_layout_is_fully_visible(open_stage, width, layout, servers):
    stage = open_stage(full(picture(servers, layout)), width=width)
    assert stage.sent("hello") == [{"op": "hello", "width": layout}]
    stage.root.focus()
    stage.settled()
    assert stage.page.evaluate(OUTSIDE) == []
    assert stage.page.evaluate(SCROLLS) == []
    assert stage.page.evaluate(UNDER) == []
    assert stage.page.evaluate(SMALLEST) >= 12
    assert stage.errors == []


def test_the_zoom_buttons_cut_no_part_of_the_header(open_stage):
    scene = replace(picture(3, 600), lab="payments-staging")
    stage = open_stage(full(scene), width=600)
    lab = stage.page.locator("[data-key='head/lab']")
    expect(lab).to_be_visible()
    stage.root.hover()
    expect(lab).to_be_hidden()
    expect(stage.page.locator("[data-key='head/name']")).to_be_visible()
    stage.page.mouse.move(0, 0)
    expect(lab).to_be_visible()


def test_full_screen_keeps_the_legend_smaller_than_the_headline(open_stage):
    rig = Rig(5).healthy()
    rig.state.detail, rig.state.width = True, WIDTH
    stage = open_stage(full(raft.draw(rig.state)))
    stage.page.set_viewport_size({"width": 1920, "height": 1080})
    stage.root.press("p")
    stage.wait("document.querySelector('.nl-full')?.clientHeight === innerHeight")
    stage.page.evaluate("nextFrame(4)")
    legend, headline = (
        stage.page.locator(f"{part} text").first.bounding_box()["height"]
        for part in (".nl-legend-picture", "[data-key=sentence]")
    )
    assert legend < headline


def test_renderer_draws_the_same_marks_as_the_svg(open_stage):
    scene = picture()
    stage = open_stage(full(scene), width=490)
    stage.settled()
    drawn = stage.page.evaluate(
        "() => Object.fromEntries([...document.querySelectorAll('.natslab svg [data-key]')]"
        ".map(e => [e.dataset.key, [...e.classList].filter(c => !c.startsWith('nl-')).sort().join(' ')]))"
    )
    still = {
        e.attrib["data-key"]: " ".join(sorted(e.attrib.get("class", "").split()))
        for e in ElementTree.fromstring(to_svg(scene)).iter()
        if "data-key" in e.attrib
    }
    marks = list(walk([*header(scene), *lay_out_headline(scene)[0], *scene.marks, *legend_marks(scene)]))
    flights = {f.key for f in scene.flights}
    assert {m.key for m in marks} | flights == set(drawn) == set(still)
    # The renderer draws arrows and flights as groups of shapes.
    grouped = flights | {m.key for m in marks if isinstance(m, Path) and m.arrow}
    assert {k: v for k, v in still.items() if k not in grouped} == {
        k: v for k, v in drawn.items() if k not in grouped
    }


def test_resize_switches_layout_with_hysteresis(open_stage):
    stage = open_stage(full(picture()), width=490)
    for width, layout in (
        (500, None),
        (520, 520),
        (516, None),
        (510, 500),
        (520, None),
        (900, 900),
        (1300, None),
    ):
        assert resize(stage, width) == ([{"op": "hello", "width": layout}] if layout else []), width
    stage.emit(full(picture(width=WIDTH), seq=2))
    stage.settled()
    assert stage.page.evaluate(OUTSIDE) == []
    resize(stage, 490)
    stage.emit(full(picture(), seq=3))
    stage.settled()
    assert stage.page.evaluate(OUTSIDE) == []


def test_a_scene_that_is_too_wide_scrolls(open_stage):
    stage = open_stage(full(picture(width=WIDTH)), width=450)
    stage.settled()
    wide = stage.page.evaluate("document.querySelector('.nl-picture').getBoundingClientRect().width")
    assert wide == WIDTH
    assert any("nl-scroll" in name for name in stage.page.evaluate(SCROLLS))


def test_more_detail_scrolls_a_pane_to_what_it_adds(open_stage):
    story = shop()
    story.pub("shop", "orders.eu.new")
    simple, detailed = (routing.draw(replace(story.state, width=540, detail=each)) for each in (False, True))
    setup = "document.getElementById('host').style.height = '500px'"
    stage = open_stage(full(simple, at=cursor(levels=True)), width=548, pane=True, setup=setup)
    assert stage.page.evaluate(SMALLEST) >= 12
    stage.root.get_by_role("button", name="More detail").click()
    stage.emit(full(detailed, seq=2))
    frame, title = stage.root.locator(".nl-body").bounding_box(), stage.mark("trace/title").bounding_box()
    assert frame["y"] < title["y"] < frame["y"] + frame["height"] - 100
