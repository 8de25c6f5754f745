"""Fixtures for the workbench panel in a real JupyterLab. Elements are located by their visible text."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest
from playwright.sync_api import Browser, Locator

from tests.browser.jupyter import (
    Jupyter,
    Notebook,
    close_notebook,
    next_notebook,
    open_notebook,
    put_away,
)

START = "%load_ext natslab\n%natslab up"


class Bench:
    """A notebook with the panel open in the left sidebar."""

    def __init__(self, notebook: Notebook) -> None:
        self.nb = notebook
        self.page = notebook.page
        notebook.command("natslab:open")
        self.panel.wait_for()

    @property
    def panel(self) -> Locator:
        return self.page.locator(".natslab-panel")

    def row(self, name: str) -> Locator:
        """A row by its test id, e.g. server-n1."""
        return self.panel.locator(f"[data-testid='{name}']")

    def button(self, name: str) -> Locator:
        return self.panel.get_by_role("button", name=name, exact=True)

    @property
    def done(self) -> Locator:
        """The most recent entry in the list of commands that were run by a click."""
        return self.panel.locator("[data-testid='done']").first

    @property
    def sorry(self) -> Locator:
        return self.panel.locator("[data-testid='sorry']")

    def phase(self, phase: str) -> None:
        """Wait until the panel is in the given phase."""
        self.panel.locator(f".nlp-root[data-phase='{phase}']").wait_for(timeout=20_000)

    def up(self) -> None:
        """Wait until the panel shows a running lab."""
        self.panel.locator(".nlp-root[data-lab='up']").wait_for(timeout=20_000)


class Desk:
    """A JupyterLab page that many tests share, because loading it takes longer than most of them."""

    def __init__(self, browser: Browser, jupyter: Jupyter) -> None:
        self._browser = browser
        self._jupyter = jupyter
        self._notebook: Notebook | None = None

    def open(self, name: str) -> Notebook:
        before = self._notebook
        self._notebook = (
            open_notebook(self._browser, self._jupyter, name)
            if before is None
            else next_notebook(before, name)
        )
        return self._notebook

    def clear(self, well: bool) -> None:
        """Close the tabs for the next test. After a failure (`well` is false), print the logs and close the
        page.
        """
        if self._notebook is not None:
            if well:
                put_away(self._notebook)
            else:
                print((self._jupyter.docs.parent / "jupyter.log").read_text()[-3000:])
                print(
                    *self._notebook.console,
                    " ".join(self._notebook.page.inner_text("body").split()),
                    sep="\n",
                )
                self.close()

    def close(self) -> None:
        if self._notebook is not None:
            close_notebook(self._notebook)
            self._notebook = None


@pytest.fixture(scope="session")
def desk(browser: Browser, jupyter: Jupyter) -> Iterator[Desk]:
    made = Desk(browser, jupyter)
    yield made
    made.close()


@pytest.fixture
def bench(request: pytest.FixtureRequest, desk: Desk, jupyter: Jupyter) -> Iterator[Callable[..., Bench]]:
    """Open a notebook with the panel: `bench("x.ipynb", ["cell", ...])`."""
    failed = request.session.testsfailed

    def go(name: str, cells: list[str] | None = None) -> Bench:
        if cells is not None:
            jupyter.put(name, cells)
        return Bench(desk.open(name))

    yield go
    desk.clear(request.session.testsfailed == failed)


@pytest.fixture
def own_page(desk: Desk) -> Iterator[None]:
    """Give the test a new page, and close it afterwards."""
    desk.close()
    yield
    desk.close()
