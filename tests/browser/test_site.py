"""The complete site in Chromium, served under a sub-path as GitHub Pages serves it.

It runs `make site`, so it uses and updates the recordings in build/site-cache. NATSLAB_SITE names the folder
of a finished site to test instead.
"""

from __future__ import annotations

import base64
import gzip
import mimetypes
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Browser, Page, Route, expect

from natslab.course.lessons.lessons import catalogue
from tests.browser.site_layout import find_problems
from tests.manual import ROOT
from website import front_page

pytestmark = [pytest.mark.browser, pytest.mark.soak, pytest.mark.timeout(7200)]

BASE = "http://localhost/natslab/"  # never contacted: the test answers every request
LESSON = f"{BASE}notebooks/03-request-reply.html"
REVEAL = "document.querySelectorAll('.lesson-prediction').forEach(form => form.requestSubmit())"


def test_complete_site(browser: Browser, site: Path, visit: tuple[Page, list[str]]) -> None:
    """One test, so that parallel workers do not each record the lessons."""
    page, problems = visit
    check_lesson(page)
    check_search(page)
    check_every_page(page, site)
    assert problems == []
    check_no_machine_paths(site)


@pytest.fixture
def site() -> Path:
    if "NATSLAB_SITE" in os.environ:
        return Path(os.environ["NATSLAB_SITE"])
    done = subprocess.run([sys.executable, "-m", "website"], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return ROOT / "build/site"


@pytest.fixture
def visit(browser: Browser, site: Path) -> Iterator[tuple[Page, list[str]]]:
    """A page that gets the site under BASE, and a list of its errors and its requests for anything else."""
    page = browser.new_page(viewport={"width": 1400, "height": 1000})
    problems: list[str] = []

    def serve(route: Route) -> None:
        path = site / urlsplit(route.request.url.removeprefix(BASE)).path
        if route.request.url.startswith(BASE) and path.is_file():
            route.fulfill(body=path.read_bytes(), content_type=mimetypes.guess_type(path)[0])
        else:
            problems.append(route.request.url)
            route.abort()

    page.route("**/*", serve)
    page.on("pageerror", lambda error: problems.append(f"{page.url}: {error}"))
    yield page, problems
    page.close()


def check_lesson(page: Page) -> None:
    page.goto(LESSON)
    check_prediction_and_replay(page)
    view = page.locator("#load-balancing-with-a-queue-group .lesson-outcome .natslab.nl")
    view.get_by_role("button", name="More detail").click()
    sentence = view.locator("[data-key=sentence]")
    expect(sentence).to_contain_text("30 requests")
    view.locator(".nl-track").hover()  # waits until scrolling has ended
    track = view.locator(".nl-track").bounding_box()
    page.mouse.down()
    page.mouse.move(track["x"] + 2, track["y"] + track["height"] / 2, steps=5)
    page.mouse.up()
    expect(sentence).not_to_contain_text("30 requests")

    folded = page.locator("details:has(> summary:text-is('Solution'))").first
    expect(folded).not_to_contain_text("--replies 4", use_inner_text=True)
    folded.locator("summary").click()
    expect(folded).to_contain_text("--replies 4", use_inner_text=True)

    expect(page.locator(".natslab.nl.dark")).to_have_count(0)
    page.locator(".theme-toggle:visible").click()
    expect(page.locator(".natslab.nl.light")).to_have_count(0)
    page.locator("a.next-page").click()
    expect(page).to_have_url(f"{BASE}notebooks/04-queue-groups.html")

    page.goto(f"{LESSON}#key-terms")
    expect(page.locator(".lesson-outcome .natslab-place:empty")).to_have_count(0)
    expect(page.locator("#key-terms h2")).to_be_in_viewport()


def check_prediction_and_replay(page: Page) -> None:
    section = page.locator("#a-request-and-its-reply")
    view, answer = section.locator(".natslab.nl").first, section.get_by_text("made 4 trips").first
    expect(view).to_be_attached()
    expect(view).to_be_hidden()
    expect(answer).to_be_hidden()
    section.locator(".lesson-prediction").get_by_role("button", name="2").click()
    expect(answer).to_be_visible()
    view.get_by_role("button", name="Replay").click()
    expect(view.locator("[data-key=sentence]")).to_contain_text("melon")
    page.keyboard.press("ArrowRight")
    expect(view.locator("[data-key=sentence]")).to_contain_text("2.10")
    page.evaluate(REVEAL)


def check_search(page: Page) -> None:
    for query, results, target in (
        ("scatter-gather", "#lesson-results", "notebooks/03-request-reply.html#"),
        ("nats stream purge", "ul.search", "docs/commands.html#nats-stream-purge"),
    ):
        page.locator("input.sidebar-search").fill(query)
        page.keyboard.press("Enter")
        expect(page.locator(f"{results} a[href^='{target}']").first).to_be_visible()


def check_every_page(page: Page, site: Path) -> None:
    problems, with_views = [], set()
    for path in sorted(site.rglob("*.html")):
        problems += (
            f"{path.name}: {line}" for line in find_problems(page, f"{BASE}{path.relative_to(site)}")
        )
        if page.locator(".natslab-place").count():
            with_views.add(f"{path.stem}.ipynb")
    assert problems == []
    assert {name for name in catalogue() if "capstone" not in name} <= with_views


def check_no_machine_paths(site: Path) -> None:
    texts = {path.name: path.read_bytes() for path in site.rglob("*.html")}
    texts["front page"] = (site / front_page.SCRIPT).read_bytes()
    for path in site.glob("notebooks/files/*.js"):
        texts[path.name] = gzip.decompress(base64.b64decode(path.read_bytes().split(b'"')[1]))
    paths = [
        os.fsencode(path) for path in (f"{ROOT}/", f"{sys.prefix}/", f"{tempfile.gettempdir()}/natslab-")
    ]
    assert [(name, path) for name, text in texts.items() for path in paths if path in text] == []
