"""Entry points for new users: launcher, command palette, menu and settings."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import expect

from natslab.course.authoring import handout, skeleton
from tests.browser.jupyter import LESSONS, Jupyter
from tests.browser.workbench.conftest import Bench
from tests.kit.checkout import ROOT

pytestmark = pytest.mark.browser


@pytest.fixture
def restored_settings(shared_page, jupyter):
    """Later tests share this JupyterLab, and expect natslab's default settings."""
    yield
    shared_page.close()
    (jupyter.docs.parent / "settings/natslab/plugin.jupyterlab-settings").unlink(missing_ok=True)


@pytest.mark.usefixtures("restored_settings")
@pytest.mark.gate
def test_launcher_palette_menu_and_settings(bench: Callable[..., Bench]) -> None:
    b = bench("begin.ipynb", ["1"])
    page = b.page
    # Settings: larger text, and starting a lab as soon as natslab is loaded.
    before = b.panel.evaluate("e => getComputedStyle(e).fontSize")
    b.nb.command("settingeditor:open", query="NATS")
    page.get_by_label("Start a lab automatically").check()
    scale = page.locator("[id='jp-SettingsEditor-natslab:plugin_fontScale']")
    scale.fill("1.5")
    scale.press("Tab")
    page.wait_for_function(
        "b => getComputedStyle(document.querySelector('.natslab-panel')).fontSize !== b", arg=before
    )

    # The launcher's section.
    b.nb.command("launcher:create")
    section = page.locator(".jp-Launcher-section", has=page.get_by_role("heading", name="NATS"))
    expect(section.locator(".jp-LauncherCard")).to_have_text(
        ["NATS playground", "NATS course", "Scratch notebook", "Cluster lab notebook"]
    )
    section.get_by_text("Cluster lab notebook").click()
    page.wait_for_function(
        "() => window.jupyterapp.shell.currentWidget?.context?.path?.startsWith('Untitled')"
    )
    page.wait_for_function(
        "() => window.jupyterapp.shell.currentWidget.sessionContext?.session?.kernel?.status === 'idle'",
    )
    source = page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.widgets[0].model.sharedModel.source"
    )
    assert source == "%load_ext natslab\n%natslab up --servers 3"
    b.button("Load natslab").click()
    b.up()  # started automatically, because of the setting

    # The palette and the menu offer the same commands.
    b.nb.command("apputils:activate-command-palette")
    page.locator(".lm-CommandPalette-input").fill("nats")
    for command in ("open-lessons", "new-cluster", "down"):
        expect(
            page.locator(f".lm-CommandPalette-item[data-command='natslab:{command}']").first
        ).to_be_visible()
    page.keyboard.press("Escape")
    page.locator(".lm-MenuBar-itemLabel", has_text="NATS").click()
    menu = page.locator(".lm-Menu")
    expect(menu).to_contain_text("NATS panel")
    menu.locator("[data-command='natslab:down']").click()
    expect(b.sorry).to_have_attribute("data-offer", "up")
    page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")


@pytest.mark.usefixtures("own_page")
@pytest.mark.parametrize("book", ["", "notebooks"])
def test_panel_copies_lessons_when_there_is_only_the_book(
    bench: Callable[..., Bench], jupyter: Jupyter, tmp_path: Path, book: str
) -> None:
    lessons = list(jupyter.docs.glob("[0-9]*.ipynb"))
    for path in lessons:
        shutil.move(path, tmp_path)
    (jupyter.docs / book / "support").mkdir(parents=True)
    shutil.copy(ROOT / "notebooks/00-meet-the-lab.ipynb", jupyter.docs / book)
    try:
        b = bench("elsewhere.ipynb", ["1"])
        b.panel.get_by_role("button", name="Copy the lessons into a folder here").click()
        b.page.wait_for_function(
            "p => window.jupyterapp.shell.currentWidget?.context?.path === p",
            arg="natslab-lessons/course.natslab",
        )
        expect(b.row("lesson-00")).to_contain_text("Meet the lab")
        assert len(list((jupyter.docs / "natslab-lessons").glob("*.ipynb"))) == len(
            list(LESSONS.glob("*.ipynb"))
        )
    finally:
        for folder in "natslab-lessons", book or "support":
            shutil.rmtree(jupyter.docs / folder, ignore_errors=True)
        for path in lessons:
            shutil.move(tmp_path / path.name, path)


@pytest.mark.usefixtures("own_page")
def test_panel_finds_a_distributed_course_folder(
    bench: Callable[..., Bench], jupyter: Jupyter, tmp_path: Path
) -> None:
    first = list(jupyter.docs.glob("00-*.ipynb"))  # this file identifies the folder of all lessons
    for path in first:
        shutil.move(path, tmp_path)
    try:
        handout.hand_out(
            jupyter.docs / "workshop", ["03"], [skeleton.write_skeleton(tmp_path / "30-parking-garage")], []
        )
        b = bench("hub.ipynb", ["1"])
        expect(b.panel.locator(".nlp-lesson .nlp-name")).to_have_text(["Request and reply", "Parking garage"])
        b.page.evaluate("async () => { await window.jupyterapp.commands.execute('natslab:open-lessons') }")
        b.page.wait_for_function(
            "p => window.jupyterapp.shell.currentWidget?.context?.path === p",
            arg="workshop/course.natslab",
        )
    finally:
        shutil.rmtree(jupyter.docs / "workshop", ignore_errors=True)
        for path in first:
            shutil.move(tmp_path / path.name, path)
