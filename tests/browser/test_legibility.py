"""Every view is legible with long names in any script, wherever a user meets it, as Chromium measures it."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from natslab.drawing.attributes import stylesheet
from natslab.views._contract import list_views
from tests.gallery.measuring import PLACES, find_faults, show
from tests.gallery.names import Names
from tests.gallery.recording import open_player, record
from tests.gallery.seeded import list_seeded

pytestmark = pytest.mark.browser

SYSTEMS = list_seeded()
#: The colour and type of each mark that has any.
LOOKS = """svg => [...svg.querySelectorAll(':is(rect, circle, path, tspan):not(defs *)')].map(el => {
  const { fill, stroke, fontSize, fontWeight } = getComputedStyle(el);
  return [el.getAttribute('class'), fill, ...(el.tagName === 'tspan' ? [fontSize, fontWeight] : [stroke])];
})"""


@pytest.fixture(scope="module")
def page(browser):
    with browser.new_page() as opened:
        yield opened


def check(page, system, seed, folder, settings):
    tape = folder / "system.tape"
    with ThreadPoolExecutor() as pool:  # Playwright occupies this thread's event loop
        views = pool.submit(record, system, tape, Names(seed)).result()
    for view in views:
        player = open_player(tape, view)
        for place, detail in settings:
            scene, element = show(page, player, place, detail=detail)
            assert scene.marks and find_faults(scene, element) == [], (view, place, detail)
            if place == "picture":
                styled = element.evaluate(LOOKS)
                assert element.evaluate("svg => svg.querySelector('style').textContent") == stylesheet()
                element.evaluate("svg => svg.querySelector('style').remove()")
                assert element.evaluate(LOOKS) == styled, view


@pytest.mark.gate
def test_seeded_systems_show_every_view():
    shown = {view if isinstance(view, str) else view[0] for system in SYSTEMS for view in system.views}
    assert shown == set(list_views())


@pytest.mark.gate
@pytest.mark.parametrize("system", SYSTEMS, ids=lambda system: system.name)
def test_long_names_are_legible(page, system, tmp_path):
    check(page, system, 3, tmp_path, [("pane", False), ("picture", True)])


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize("system", SYSTEMS, ids=lambda system: system.name)
def test_long_names_are_legible_everywhere(page, system, seed, tmp_path):
    check(page, system, seed, tmp_path, [(place, detail) for place in PLACES for detail in (False, True)])
