"""The course page, "Resume here" and "Reset this task", on a learner's folder."""

import os
import re
import shutil
import time

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell
from playwright.sync_api import expect

from natslab.course.authoring import handout, skeleton
from natslab.course.authoring.outputs import KERNEL_METADATA
from natslab.course.lessons import lessons, outline
from tests.browser.jupyter import PUT_AWAY, READY, close_notebook, open_notebook

CURRENT = "window.jupyterapp.shell.currentWidget"
SLOW = 60_000  # milliseconds, for what starts a kernel


@pytest.fixture
def folder(jupyter):
    path = jupyter.docs / "learner-course"
    path.mkdir()
    yield path
    shutil.rmtree(path)


def wait_until_selected(page, cell_id):
    page.wait_for_function(
        f"id => window.jupyterapp && {CURRENT}?.content?.activeCell?.model.id === id",
        arg=cell_id,
        timeout=SLOW,
    )


@pytest.mark.gate
def test_course_page_has_tracks_search_and_continues_a_lesson(browser, jupyter, folder):
    lessons.lay_out(lessons.shipped(), folder)
    notebooks = {path.name[:2]: path for path in folder.glob("*.ipynb")}
    for number, count in (("00", None), ("03", None), ("01", 20)):
        notebook = nbformat.read(notebooks[number], as_version=4)
        ran = [cell.id for cell in notebook.cells if cell.cell_type == "code"][:count]
        notebook.metadata.natslab.ran = ran
        if number != "00":  # only an earlier release finished a lesson without its tasks
            notebook.metadata.natslab.finished_earlier = False
        nbformat.write(notebook, notebooks[number])
    os.utime(notebooks["01"], (time.time() + 1,) * 2)  # the latest, however coarse the file system's clock

    page = browser.new_page(viewport={"width": 1000, "height": 900})
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    page.goto(f"{jupyter.url}/lab/tree/{folder.name}/{outline.FILE}?reset&token={jupyter.token}")
    course = page.locator(".natslab-course")
    titles, first_hour = course.locator(".nlc-title"), course.locator(".nlc-track").first
    expect(first_hour).to_contain_text("1 of 3", timeout=SLOW)
    page.wait_for_function("() => jupyterapp.restored.then(() => true)")
    expect(page.locator("#jp-left-stack")).to_be_hidden()
    page.evaluate("() => jupyterapp.commands.execute('natslab:open')")
    expect(page.locator(".natslab-panel").get_by_test_id("lesson-01")).to_contain_text("20 of", timeout=SLOW)
    expect(course.locator(".nlc-track")).to_have_count(3)
    assert len(course.inner_text().split()) <= 250
    assert [url for url in urls if re.search(r"\.ipynb\?.*content=1|natslab/(search|editions)", url)] == []
    course.get_by_role("button", name=re.compile(r"All \d+ lessons")).click()
    expect(titles).to_have_count(len(list(folder.glob("*.ipynb"))), timeout=SLOW)
    expect(course.locator(".nlc-number")).to_have_text([name[:2] for name in lessons.catalogue()])
    expect(course.get_by_test_id(notebooks["33"].name)).to_contain_text("Decentralized JWT")
    expect(course.get_by_test_id(notebooks["03"].name)).to_contain_text("unsolved", timeout=SLOW)
    first_hour.click()
    expect(titles).to_have_text(["Meet the lab", "Publish and subscribe", "Request and reply"])
    course.get_by_role("searchbox").fill("queue groups")  # searches outside the track too
    expect(course.locator(".nlc-results").get_by_test_id(notebooks["04"].name)).to_be_visible(timeout=SLOW)
    course.get_by_role("searchbox").clear()

    expect(course.locator(".nlc-next")).to_contain_text("01")
    course.get_by_role("button", name="Continue").click()
    wait_until_selected(page, ran[-1])  # a solution, whose check has not run
    expect(page.get_by_role("button", name="Resume here")).to_be_visible(timeout=SLOW)
    expect(page.locator(".jp-Cell.jp-mod-active")).to_be_in_viewport(timeout=SLOW)

    page.evaluate(f"() => {{ window.previousLesson = {CURRENT} }}")
    next_lesson = page.locator(".natslab-next button")  # in the last cell, which is rendered last
    next_lesson.press("Enter", timeout=2 * SLOW)
    page.wait_for_function(f"name => {CURRENT}.context?.path.endsWith(name)", arg=notebooks["03"].name)
    page.evaluate(READY)
    page.evaluate("() => window.previousLesson.dispose()")
    next_lesson.press("Enter", timeout=2 * SLOW)  # the track ends, and leads to the course page
    stop = course.locator(".nlc-labs button")
    expect(stop).to_have_text([re.compile("01")], timeout=SLOW)
    stop.click()
    expect(stop).to_have_count(0, timeout=SLOW)
    sessions = page.request.get(f"{jupyter.url}/api/sessions?token={jupyter.token}").json()
    assert [s["name"] for s in sessions if s["path"].startswith(folder.name)] == [notebooks["03"].name]
    page.evaluate(PUT_AWAY)
    page.close()


def test_search_result_opens_a_teachers_lesson_at_a_section_that_survives_a_reload(
    browser, jupyter, folder, tmp_path
):
    own = skeleton.write_skeleton(tmp_path / "80-garage")
    notebook, filler = nbformat.read(own, as_version=4), "A line.\n\n" * 60
    text = f"{filler}## The `gate`\n\nA turnstile shows `<img src=x>`.\n\n{filler}"
    notebook.cells.append(new_markdown_cell(text, id="80-gate"))
    nbformat.write(notebook, own)
    handout.hand_out(folder, ["03"], [own], [])

    page = browser.new_page(viewport={"width": 1366, "height": 768})
    page.goto(f"{jupyter.url}/lab/tree/{folder.name}/{outline.FILE}?reset&token={jupyter.token}")
    box, results = page.locator(".nlc-search"), page.locator(".nlc-results")
    box.fill('kubernetes "(', timeout=SLOW)
    expect(results.get_by_role("status")).to_be_visible(timeout=SLOW)
    expect(results.get_by_role("listitem")).to_have_count(0)
    box.fill("")
    box.press_sequentially("Where are the turnstiles?")
    expect(results).to_have_attribute("data-question", "Where are the turnstiles?", timeout=SLOW)
    expect(results.locator("mark")).to_have_text(["turnstile"])
    expect(results).to_contain_text("<img src=x>")
    results.get_by_role("button", name="The gate").click()
    wait_until_selected(page, "80-gate")
    page.evaluate(READY)
    expect(page.locator(".jp-Notebook h2", has_text="The gate")).to_be_in_viewport(timeout=SLOW)
    page.wait_for_url(re.compile(own.name))
    page.reload()
    wait_until_selected(page, "80-gate")
    expect(page.locator(".jp-Cell.jp-mod-active")).to_be_in_viewport(timeout=SLOW)
    page.evaluate(READY)
    page.evaluate(PUT_AWAY)
    page.close()


@pytest.mark.gate
def test_resume_and_reset_rerun_only_what_the_section_needs(browser, jupyter, folder):
    cells = [
        new_markdown_cell("# Orders", id="70-title"),
        new_code_cell("%load_ext natslab\n%natslab up", id="70-up"),
        new_code_cell("unrelated = 1", id="70-unrelated"),
        new_markdown_cell("## Your turn", id="70-task", metadata={"natslab": {"needs": ["70-up"]}}),
        new_code_cell("%js stream add ORDERS --subjects a --defaults\n%nats pub a 1 -J", id="70-setup"),
        new_code_cell("%js stream purge ORDERS -f", id="70-gap", metadata={"nbgrader": {"solution": True}}),
        new_code_cell(
            "%%natslab check orders\nimport natslab\nassert not natslab.current(), 'no'", id="70-check"
        ),
        new_code_cell(
            "info = %js stream info ORDERS\nprint('state', info.state.messages, 'unrelated' in globals())",
            id="70-look",
        ),
        new_code_cell("%natslab down", id="70-down"),
        new_code_cell("1", id="70-end"),  # never run: a finished lesson offers no resume
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells, metadata=KERNEL_METADATA), folder / "70-a.ipynb")
    lesson = open_notebook(browser, jupyter, f"{folder.name}/70-a.ipynb")
    page, bar = lesson.page, lesson.page.locator(".natslab-resume")
    resume = bar.get_by_role("button", name="Resume here")

    def assert_task_is_set_up():
        expect(bar).to_be_hidden(timeout=SLOW)
        wait_until_selected(page, "70-gap")
        lesson.run(7)
        expect(lesson.cell(7)).to_contain_text("state 1 False")

    expect(bar).to_be_hidden()
    lesson.run(5)  # fails: natslab is not loaded
    resume.click()
    expect(resume).to_be_hidden()
    assert_task_is_set_up()

    assert page.evaluate(f"() => {CURRENT}.model.getMetadata('natslab')") == {
        "ran": ["70-look"],
        "finished_earlier": False,
    }

    lesson.run(8)
    lesson.run(6)  # a check reports the stopped lab without failing
    expect(resume).to_be_visible()
    page.evaluate(f"() => {{ {CURRENT}.content.activeCellIndex = 5 }}")
    resume.click()
    assert_task_is_set_up()

    for index in (2, 5, 6):
        lesson.run(index)
    lesson.cell(6).get_by_role("button", name="Reset this task").click()
    assert_task_is_set_up()
    expect(lesson.cell(5)).to_contain_text("stream purge")

    # Binder stops an idle kernel altogether.
    page.evaluate(f"() => {{ {CURRENT}.content.activeCellIndex = 5 }}")
    kernel = page.evaluate(f"() => {CURRENT}.sessionContext.session.kernel.id")
    assert page.request.delete(f"{jupyter.url}/api/kernels/{kernel}?token={jupyter.token}").ok
    resume.click(timeout=SLOW)
    assert_task_is_set_up()
    assert lesson.faults == []
    close_notebook(lesson)
