"""A folder with a plan opens on the playground, leads on to its first lesson, and shows its minutes."""

import json

import pytest
from playwright.sync_api import expect

from natslab.course.authoring.workshop import prepare_folder
from natslab.course.lessons import outline
from tests.browser.jupyter import PUT_AWAY, new_page, running
from tests.browser.workbench.test_work import CURRENT, SLOW, download_work

pytestmark = pytest.mark.browser


@pytest.mark.gate
def test_a_planned_folder_beside_another_course(browser, tmp_path, monkeypatch):
    monkeypatch.setenv("JUPYTERHUB_USER", "seat/1")
    with running(tmp_path) as jupyter:  # its root folder has lessons too
        prepare_folder(jupyter.docs / "class", [], "90-minutes", [], [], [])
        planned = json.loads((jupyter.docs / "class" / outline.FILE).read_bytes())
        page, _ = new_page(browser, 1366, 768)
        try:
            page.goto(f"{jupyter.url}/natslab/start/class?token={jupyter.token}")
            page.locator(".natslab-playground-plan button").click(timeout=SLOW)
            first = f"class/{planned['lessons'][0]['file']}"
            page.wait_for_function(f"path => {CURRENT}?.context?.path === path", arg=first, timeout=SLOW)
            page.evaluate("async () => { await jupyterapp.commands.execute('natslab:open-lessons'); }")
            minutes = [planned["plan"]["playground"], *(lesson["minutes"] for lesson in planned["lessons"])]
            expect(page.locator(".nlc-status")).to_have_text([f"{n} min" for n in minutes], timeout=SLOW)
            assert "seat-1" in download_work(page, tmp_path).name
            page.evaluate(PUT_AWAY)
        finally:
            page.close()
