"""Fixtures for the workbench panel in a real JupyterLab. Elements are located by their visible text."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from playwright.sync_api import Locator

from tests.browser.jupyter import Notebook, next_notebook

START = "%load_ext natslab\n%natslab up"


class Bench:
    """A notebook with the panel open in the left sidebar."""

    def __init__(self, notebook: Notebook) -> None:
        self.nb = notebook
        self.page = notebook.page
        notebook.command("natslab:open")
        self.panel.wait_for()

    def reload(self) -> None:
        """Reload the page and open the panel: JupyterLab may not have saved its latest layout yet."""
        self.page.reload()
        self.page.wait_for_function("() => window.jupyterapp?.restored.then(() => true)")
        next_notebook(self.nb, self.nb.name)
        self.nb.command("natslab:open")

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
        self.panel.locator(f".nlp-root[data-phase='{phase}']").wait_for()

    def up(self) -> None:
        """Wait until the panel shows a running lab."""
        self.panel.locator(".nlp-root[data-lab='up']").wait_for()


@pytest.fixture
def bench(notebook: Callable[..., Notebook]) -> Callable[..., Bench]:
    """Open a notebook with the panel: `bench("x.ipynb", ["cell", ...])`."""
    return lambda name, cells=None: Bench(notebook(name, cells))
