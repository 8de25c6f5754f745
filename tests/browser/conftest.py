"""Fixtures for a real browser and, for the tests that request it, a real JupyterLab."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest
from playwright.sync_api import Browser, expect, sync_playwright

from tests.browser.jupyter import FLAGS, Jupyter, Notebook, running
from tests.browser.shared_page import SharedPage
from tests.kit.waiting import TIMEOUT
from tests.plugins.missing_programs import require

expect.set_options(timeout=TIMEOUT * 1000)


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    program = require("chromium")
    with sync_playwright() as playwright:
        launched = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
        yield launched
        launched.close()


@pytest.fixture(scope="session")
def jupyter(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Jupyter]:
    """One JupyterLab for all tests."""
    with running(tmp_path_factory.mktemp("jupyter")) as started:
        yield started


@pytest.fixture(scope="session")
def shared_page(browser, jupyter):
    page = SharedPage(browser, jupyter)
    yield page
    page.close()


@pytest.fixture
def notebook(request, shared_page, jupyter) -> Iterator[Callable[..., Notebook]]:
    """Open a notebook of the docs folder: `notebook("01.ipynb")` or `notebook("x.ipynb", ["cell", ...])`.

    New notebooks are deleted afterwards, because the panel would list them in later tests.
    """
    failures, before = request.session.testsfailed, set(jupyter.docs.glob("*.ipynb"))

    def go(name: str, cells: list[str] | None = None, width: int = 1400) -> Notebook:
        if cells is not None:
            jupyter.put(name, cells)
        return shared_page.open(name, width)

    yield go
    shared_page.clear(passed=request.session.testsfailed == failures)
    for path in set(jupyter.docs.glob("*.ipynb")) - before:
        path.unlink()


@pytest.fixture
def own_page(shared_page):
    """Give the test a new page, and close it afterwards."""
    shared_page.close()
    yield
    shared_page.close()
