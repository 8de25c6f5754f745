"""The panel with a real kernel and server: its contents, its buttons and its empty states."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import expect

from natslab.course.lessons import lessons
from natslab.course.lessons.sections import sections, with_minutes
from tests.browser.jupyter import READY, Jupyter
from tests.browser.workbench.conftest import START, Bench

pytestmark = pytest.mark.browser

KEPT = """
%js stream add ORDERS --subjects 'orders.>' --defaults -q
%js consumer add ORDERS billing --pull --defaults -q
%js kv add CFG --history 5 -q
%js kv put CFG colour blue -q
%nats sub 'foo.>' --as audit -q
%nats pub orders.new hello -J --count 5 -q
"""


@pytest.mark.gate
def test_buttons_start_control_and_stop_a_lab(bench: Callable[..., Bench], tmp_path: Path) -> None:
    finished = tmp_path / "finished"
    busy = f"import os, time\nwhile not os.path.exists({str(finished)!r}): time.sleep(0.05)"
    b = bench("buttons.ipynb", ["1", KEPT, busy])
    expect(b.sorry).to_have_attribute("data-offer", "load")
    b.button("Load natslab").click()
    expect(b.done.locator("code")).to_have_text("%load_ext natslab")
    expect(b.sorry).to_have_attribute("data-offer", "up")
    b.button("Start a lab").click()
    b.up()
    expect(b.done.locator("code")).to_have_text("%natslab up")
    expect(b.row("server-n1").get_by_role("img", name="up")).to_be_visible()
    # An empty section explains why, and suggests a command.
    expect(b.panel).to_contain_text("no streams yet")
    status = b.page.locator(".natslab-status-item")
    expect(status).to_contain_text("NATS 1 server up")

    b.nb.run(1)
    stream = b.row("stream-ORDERS")
    expect(stream).to_contain_text("5 messages")
    expect(stream).to_contain_text("orders.>")
    expect(b.row("consumer-billing")).to_contain_text("5 pending")
    expect(b.row("bucket-CFG")).to_contain_text("1 stored")
    expect(b.row("client-audit")).to_contain_text("1 subscription")
    expect(b.row("job-1")).to_contain_text("foo.>")
    stream.get_by_role("button", name="ORDERS", exact=True).click()
    expect(stream.locator(".nlp-details").first).to_contain_text("num_replicas")

    # The buttons work while a cell runs.
    b.nb.start(2)
    expect(b.panel.get_by_text("kernel busy")).to_be_visible()
    b.button("Freeze n1").click()
    expect(b.row("server-n1")).to_contain_text("frozen")
    expect(b.panel.get_by_role("alert")).to_contain_text("n1 is frozen")
    expect(status).to_contain_text("n1 is frozen")
    b.button("Thaw n1").click()
    expect(b.row("server-n1")).not_to_contain_text("frozen")
    b.button("Kill n1").click()
    expect(b.row("server-n1")).to_contain_text("down")
    expect(b.done.locator("code")).to_have_text("%natslab kill n1")
    expect(b.done).to_contain_text("n1 is dead")
    # With no server to report streams, the panel must not claim that there are none.
    expect(b.panel).to_contain_text("No server")
    expect(b.panel.get_by_text("kernel busy")).to_be_visible()
    b.button("Start n1").click()
    finished.touch()
    expect(stream).to_contain_text("5 messages")

    # A command can be inserted into the notebook.
    b.button("Insert %natslab restart n1 into the notebook").click()
    cells = b.page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.widgets.map(c => c.model.sharedModel.source)"
    )
    assert "%natslab restart n1" in cells
    b.button("Stop the lab").click()
    expect(b.sorry).to_have_attribute("data-offer", "up")
    expect(status).to_be_hidden()
    assert b.nb.faults == []


def test_panel_recovers_from_reload_and_kernel_restart(bench: Callable[..., Bench]) -> None:
    b = bench("lives.ipynb", [START, "import os; os._exit(1)"])
    b.nb.run(0)
    b.up()
    # The lab survives a page reload.
    b.reload()
    b.up()
    # A kernel restart ends the lab, and the panel shows that.
    b.page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.session.kernel.restart()")
    b.phase("absent")
    expect(b.sorry).to_have_attribute("data-offer", "load")
    b.nb.run(0)
    b.up()
    # The Jupyter server restarts a kernel that dies.
    b.nb.start(1)
    b.phase("absent")
    b.nb.run(0)
    b.up()
    # It does not restart a kernel that was shut down.
    b.page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    expect(b.sorry).to_contain_text(re.compile("no kernel|has stopped"))
    assert b.nb.faults == []


def test_panel_connects_if_natslab_is_loaded_while_the_kernel_refuses_its_comm(bench):
    load_then_refuse = (
        "def refuse(comm, message):\n    %load_ext natslab\n    comm.close()\n"
        "get_ipython().kernel.comm_manager.register_target('natslab', refuse)"
    )
    b = bench("overtaken.ipynb", [load_then_refuse])
    b.phase("absent")
    b.nb.run(0)
    b.reload()
    b.phase("live")


def test_panel_shows_the_active_notebooks_lab(bench: Callable[..., Bench], jupyter: Jupyter) -> None:
    jupyter.put("second.ipynb", ["%load_ext natslab\n%natslab up other"])
    b = bench("first.ipynb", [START])
    b.nb.run(0)
    b.up()
    heading = b.panel.locator("h1")
    expect(heading).to_have_text("lab")
    b.nb.command("docmanager:open", path="second.ipynb")
    b.page.wait_for_function("() => window.jupyterapp.shell.currentWidget?.context?.path === 'second.ipynb'")
    b.page.evaluate(READY)
    expect(b.sorry).to_have_attribute("data-offer", "load")
    b.nb.run(0)
    expect(heading).to_have_text("other")
    b.page.get_by_role("tab", name="first.ipynb").click()
    expect(heading).to_have_text("lab")
    # A second browser tab on the same kernel shows the same state.
    assert b.page.context.browser is not None
    twin = b.page.context.browser.new_page()
    twin.goto(f"{jupyter.url}/lab/workspaces/twin/tree/first.ipynb?token={jupyter.token}")
    twin.wait_for_function(
        "() => window.jupyterapp?.shell?.currentWidget?.sessionContext?.session?.kernel", timeout=60_000
    )
    twin.evaluate("async () => { await window.jupyterapp.commands.execute('natslab:open'); }")
    expect(twin.locator(".nlp-root[data-lab='up']")).to_be_visible()
    twin.get_by_role("button", name="Freeze n1").click()
    for page in (twin, b.page):
        expect(page.locator("[data-testid='server-n1']")).to_contain_text("frozen")
    b.button("Thaw n1").click()
    for page in (twin, b.page):
        expect(page.locator("[data-testid='server-n1']")).not_to_contain_text("frozen")
    twin.close()
    b.nb.command("docmanager:open", path="second.ipynb")
    b.page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    b.nb.command("docmanager:open", path="first.ipynb")
    b.up()


def test_view_action_is_logged_and_marked_with_its_lab(
    bench: Callable[..., Bench],
) -> None:
    b = bench("foot.ipynb", [f"{START}\n%natslab view topology", "%natslab down\n%natslab up"])
    b.nb.run(0)
    b.up()
    expect(b.panel.locator("[data-testid='done']")).to_have_count(0)
    stage = b.page.locator(".natslab.nl")
    stage.locator("[data-key='srv/n1']").click()
    stage.locator(".nl-menu").get_by_role("menuitem", name="Kill").click()
    expect(b.done.locator("code")).to_have_text("%natslab kill n1")
    expect(b.done).to_contain_text("n1 is dead")
    expect(b.done).not_to_contain_text("in an earlier lab")
    b.nb.run(1)
    expect(b.done).to_contain_text("in an earlier lab")
    b.button("Freeze n1").click()
    expect(b.done.locator("code")).to_have_text("%natslab freeze n1")
    expect(b.done).not_to_contain_text("in an earlier lab")


def test_progress_counts_failing_cells_but_not_added_ones(
    bench: Callable[..., Bench],
) -> None:
    b = bench("02-subjects-and-wildcards.ipynb")
    lesson, cells = b.row("lesson-02"), "window.jupyterapp.shell.currentWidget.content.widgets"
    expect(lesson).to_contain_text("Subjects")

    def run(index: int) -> None:
        b.page.evaluate(f"i => {{ {cells.removesuffix('.widgets')}.activeCellIndex = i; }}", index)
        b.nb.command("notebook:run-cell")

    failing = b.page.evaluate(
        f"() => {cells}.findIndex(c => c.model.getMetadata('tags')?.includes('raises-exception'))"
    )
    run(failing)
    expect(lesson).to_contain_text(re.compile(r"1 of \d+ cells"))
    of = re.search(r"1 of (\d+) cells", lesson.inner_text())
    assert of
    b.nb.command("notebook:insert-cell-below")
    b.page.evaluate(f"i => {cells}[i].model.sharedModel.setSource('print(1 + 1)')", failing + 1)
    run(failing + 1)
    b.page.wait_for_function(f"i => {cells}[i].model.outputs.length === 1", arg=failing + 1)
    run(b.page.evaluate(f"() => {cells}.findIndex(c => c.model.type === 'code')"))
    expect(lesson).to_contain_text(f"2 of {of[1]} cells")


@pytest.mark.usefixtures("own_page")
def test_learners_copy_shows_estimated_minutes(bench: Callable[..., Bench], jupyter: Jupyter) -> None:
    book = with_minutes(lessons.read_author_edition("04-queue-groups.ipynb") or {})
    (jupyter.docs / "04-queue-groups.ipynb").write_text(json.dumps(book), encoding="utf-8")
    lesson, parts = bench("04-queue-groups.ipynb").row("lesson-04"), sections(book)
    expect(lesson).to_contain_text(f"about {sum(one.minutes for one in parts)} min", timeout=60_000)
    expect(lesson.get_by_label("Sections").get_by_role("listitem")).to_have_text(
        [f"{part.title} {'optional' * part.skippable}{part.minutes} min" for part in parts]
    )


@pytest.mark.gate
def test_lesson_progress_survives_a_reload(bench: Callable[..., Bench]) -> None:
    b = bench("00-meet-the-lab.ipynb")
    lesson = b.row("lesson-00")
    expect(lesson).to_contain_text("Meet the lab")
    expect(lesson).not_to_contain_text("cells")  # stored outputs do not count as progress
    first = b.page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.widgets.findIndex(c => c.model.type === 'code')"
    )
    b.nb.run(first)
    expect(lesson).to_contain_text(re.compile(r"1 of \d+ cells"))
    b.nb.command("docmanager:save")
    b.page.wait_for_function("() => !window.jupyterapp.shell.currentWidget.context.model.dirty")
    b.reload()
    expect(b.row("lesson-00")).to_contain_text(re.compile(r"1 of \d+ cells"), timeout=60_000)
    b.row("lesson-01").get_by_role("button").click()
    b.page.wait_for_function(
        "() => window.jupyterapp?.shell?.currentWidget?.context?.path === '01-publish-subscribe.ipynb'"
    )
    b.page.evaluate(READY)  # a kernel that is still starting would outlive the test
