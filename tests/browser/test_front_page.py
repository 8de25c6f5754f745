"""The site's front page in Chromium, opened from disk."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.browser.site_layout import LAPTOP, PHONE, find_problems
from tests.kit.front_page import build_front_page

pytestmark = pytest.mark.browser

CAPTION = "figcaption li:visible"
IS_CROPPED = """() => {
  const measure = css => document.querySelector(css).getBoundingClientRect();
  const outer = measure('.nl-picture'), inner = measure('.nl-world');
  return inner.top < outer.top || inner.bottom > outer.bottom;
}"""


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> str:
    root = tmp_path_factory.mktemp("front")
    build_front_page(root, "--repository", "https://github.com/owner/name")
    return (root / "build/site/index.html").as_uri()


@pytest.fixture
def visit(browser: Browser, url: str) -> Iterator[Callable[..., Page]]:
    """Open the page with Playwright's options. Its time passes only with `page.clock.run_for`."""
    pages = []

    def open_page(**options: object) -> Page:
        pages.append(page := browser.new_page(**options))
        page.clock.install(time=0)
        page.clock.pause_at(60)
        page.goto(url)
        expect(page.locator(".nl-world")).to_contain_text("ORDERS")
        return page

    yield open_page
    for page in pages:
        assert page.page_errors() == []
        page.close()


@pytest.mark.parametrize(
    "size", [pytest.param(LAPTOP, marks=pytest.mark.gate), PHONE], ids=["laptop", "phone"]
)
def test_story_plays_on_the_first_screen_and_repeats(visit: Callable[..., Page], size: dict) -> None:
    page = visit(viewport=size)
    for part in (".front-links", ".front-recording"):
        expect(page.locator(part)).to_be_in_viewport(ratio=0.99)
    captions, heights, has_moving_dot = [], set(), False
    for _ in range(120):
        page.clock.run_for(400)
        if (caption := page.locator(CAPTION).text_content()) not in captions[-1:]:
            captions.append(caption)
        heights.add(page.locator(".front-recording").bounding_box()["height"])
        has_moving_dot |= page.locator(".nl-travels").count() > 0
        assert not page.evaluate(IS_CROPPED)
        if len(captions) == 5:
            break
    story = page.locator("figcaption li").all_text_contents()
    assert captions == [*story, story[0]]
    assert has_moving_dot and len(heights) == 1


@pytest.mark.gate
def test_a_button_copies_a_code_block(visit: Callable[..., Page]) -> None:
    page = visit(permissions=["clipboard-read", "clipboard-write"])
    page.locator("div.highlight", has_text="%load_ext").get_by_role("button").click()
    assert (
        page.evaluate("navigator.clipboard.readText()")
        == "%load_ext natslab\n%nats sub 'orders.>' --as billing"
    )


def test_pause_holds_the_picture_at_any_width(visit: Callable[..., Page]) -> None:
    page = visit(viewport=LAPTOP)
    page.locator(".front-step").nth(1).click()
    page.clock.run_for(500)
    page.get_by_role("button", name="Pause").click()
    page.clock.run_for(2000)  # dots arrive
    picture = page.locator(".nl-world").inner_html()
    page.clock.run_for(6000)
    assert page.locator(".nl-world").inner_html() == picture
    wide = page.locator(".nl-picture").get_attribute("viewBox")
    page.set_viewport_size(PHONE)
    expect(page.locator(".nl-picture")).not_to_have_attribute("viewBox", wide)
    expect(page.locator(".nl-world")).to_contain_text("killed")
    caption = page.locator(CAPTION).text_content()
    page.get_by_role("button", name="Play").click()
    page.clock.run_for(8000)
    expect(page.locator(CAPTION)).not_to_have_text(caption)


def test_reduced_motion_waits_for_the_reader(visit: Callable[..., Page]) -> None:
    page = visit(reduced_motion="reduce")
    page.clock.run_for(6000)
    expect(page.locator(".nl-world")).not_to_contain_text("killed")
    page.locator(".front-step").nth(1).click()
    expect(page.locator(".nl-world")).to_contain_text("killed")
    expect(page.locator("figure button:visible")).to_have_count(5)  # Play and the steps; none of the stage


def test_layout_check_passes_the_page_and_finds_each_fault(
    browser: Browser, url: str, tmp_path: Path
) -> None:
    (faulty := tmp_path / "faulty.html").write_text(
        '<p style="width: 2em; overflow-wrap: anywhere">heartbeats</p>'
        '<p style="width: 2em; overflow: auto">redelivery</p>'
        '<p style="width: 500px">wide</p><script>missing()</script>'
    )
    with browser.new_page() as page:
        assert list(find_problems(page, url)) == []
        problems = [line for line in find_problems(page, faulty.as_uri()) if "390" in line]
    for line, word in zip(problems, ("sideways", "heartbeats", "redelivery", "missing"), strict=True):
        assert word in line
