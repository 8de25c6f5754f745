"""The buttons "Download my work" and "Restore my work", in JupyterLab and Notebook 7."""

import shutil
import zipfile

import nbformat
import pytest
from playwright.sync_api import expect

from natslab.course.lessons import course, lessons, outline, progress
from tests.browser.jupyter import PUT_AWAY, running

pytestmark = pytest.mark.browser

LESSON = "00-meet-the-lab.ipynb"
CURRENT = "window.jupyterapp.shell.currentWidget"
SLOW = 60_000  # milliseconds, for loading a page


def download_work(page, folder):
    """Press the course page's button, and return the path of the file."""
    with page.expect_download(timeout=SLOW) as event:
        page.get_by_role("button", name="Download my work").click()
    event.value.save_as(path := folder / event.value.suggested_filename)
    return path


def restore_work(page, path):
    with page.expect_file_chooser() as event:
        page.get_by_role("button", name="Restore my work").click()
    event.value.set_files(path)


def hand_out(folder):
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    course.write_selection(folder, [LESSON])
    lessons.lay_out(lessons.shipped(), folder)


def edit(page, text):
    """Change the first cell of the current notebook, without saving."""
    page.wait_for_function(f"() => {CURRENT}?.context?.isReady && {CURRENT}.model?.cells", timeout=SLOW)
    page.evaluate(f"text => {CURRENT}.model.cells.get(0).sharedModel.setSource(text)", text)


def first_cell(path):
    return nbformat.read(path, as_version=4).cells[0].source


@pytest.mark.gate
def test_work_is_saved_downloaded_and_restored_without_a_kernel(browser, jupyter, tmp_path):
    folder = jupyter.docs / "my wörk"
    hand_out(folder)
    progress.append_record(folder, progress.Record("00", "bet", "first", True))
    page = browser.new_page()
    page.goto(f"{jupyter.url}/lab/tree/{folder.name}/{outline.FILE}?reset&token={jupyter.token}")
    page.locator(".nlc-title").wait_for(timeout=SLOW)
    dialog = page.locator(".jp-Dialog", has=page.locator(".natslab-work-notes"))

    def show(name):
        preference = {"shouldStart": False, "canStart": False}
        arguments = {"path": f"{folder.name}/{name}", "kernelPreference": preference}
        page.evaluate("async a => { await jupyterapp.commands.execute('docmanager:open', a) }", arguments)

    def close_dialog(text):
        expect(dialog).to_contain_text(text)
        dialog.locator(".jp-mod-accept").click()
        expect(dialog).to_be_hidden()

    show(LESSON)
    edit(page, "downloaded")
    page.evaluate(
        f"""() => {{ const {{ model }} = {CURRENT};
        const {{ id }} = [...model.cells].find(cell => cell.type === 'code');
        model.setMetadata('natslab', {{ ran: [id] }}) }}"""
    )
    show(outline.FILE)
    archive = download_work(page, tmp_path)
    close_dialog(".ipynb")  # names the notebooks in Jupyter's root, which are not included
    with zipfile.ZipFile(archive) as opened:
        assert b"downloaded" in opened.read(f"natslab-work/{LESSON}")

    hand_out(folder)
    show(LESSON)
    page.evaluate(f"() => {CURRENT}.context.revert()")
    edit(page, "unsaved")
    show(outline.FILE)
    expect(page.locator(".nlc-status")).not_to_contain_text("1 of")
    (truncated := tmp_path / "<b>short.zip").write_bytes(archive.read_bytes()[:-40])
    restore_work(page, truncated)
    close_dialog(truncated.name)

    restore_work(page, archive)
    close_dialog(f"mine-1-{LESSON}")
    expect(page.locator(".nlc-status")).to_contain_text("1 of")
    show(LESSON)
    assert page.evaluate(f"() => {CURRENT}.model.cells.get(0).sharedModel.getSource()") == "downloaded"
    assert first_cell(folder / f"mine-1-{LESSON}") == "unsaved"
    assert [record.id for record in progress.read_records(folder)] == ["first"]

    url = f"{jupyter.url}/natslab/work?folder="
    stranger = browser.new_context()
    assert stranger.request.get(url + folder.name).status == 403
    assert stranger.request.post(url + folder.name, data=archive.read_bytes()).status == 403
    for outside in ("../outside", str(tmp_path / "outside")):
        assert (
            stranger.request.post(f"{url}{outside}&token={jupyter.token}", data=archive.read_bytes()).status
            == 400
        )
    stranger.close()
    page.close()
    shutil.rmtree(folder)


@pytest.mark.soak
def test_notebook_7_saves_and_reloads_its_other_tabs(browser, tmp_path):
    with running(tmp_path, "notebook") as jupyter, browser.new_context() as context:
        hand_out(jupyter.docs)
        lesson, files = context.new_page(), context.new_page()
        lesson.goto(f"{jupyter.url}/notebooks/{LESSON}?token={jupyter.token}")
        files.goto(f"{jupyter.url}/tree?token={jupyter.token}")
        lesson.wait_for_selector(".jp-Cell", timeout=SLOW)

        def choose(command):
            files.locator(".lm-MenuBar-itemLabel", has_text="NATS").click(timeout=SLOW)
            files.locator(f"[data-command='natslab:{command}-work']").click()

        edit(lesson, "downloaded")
        with files.expect_download(timeout=SLOW) as download:
            choose("download")
        assert first_cell(jupyter.docs / LESSON) == "downloaded"

        edit(lesson, "unsaved")
        with files.expect_file_chooser() as chooser:
            choose("restore")
        chooser.value.set_files(download.value.path())
        expect(files.locator(".natslab-work-notes")).to_contain_text(f"mine-1-{LESSON}")
        expect(lesson.locator(".jp-Cell").first).to_contain_text("downloaded")
        assert first_cell(jupyter.docs / f"mine-1-{LESSON}") == "unsaved"


def test_course_page_offers_a_newer_edition_and_keeps_unsaved_work(browser, jupyter):
    folder = jupyter.docs / "earlier"
    hand_out(folder)
    fresh = first_cell(folder / LESSON)
    notebook = nbformat.read(folder / LESSON, as_version=4)
    notebook.metadata.natslab.edition = "earlier"
    nbformat.write(notebook, folder / LESSON)
    page = browser.new_page(viewport={"width": 1366, "height": 768})
    page.goto(f"{jupyter.url}/lab/tree/{folder.name}/{outline.FILE}?reset&token={jupyter.token}")
    offer, dialog = page.get_by_test_id(LESSON).locator(".nlc-link"), page.locator(".jp-Dialog")
    offer.wait_for(timeout=SLOW)
    page.locator(".nlc-title").click()
    page.wait_for_function(f"name => {CURRENT}?.context?.path.endsWith(name)", arg=LESSON, timeout=SLOW)
    edit(page, "# My notes")
    page.evaluate(f"() => {{ window.lesson = {CURRENT} }}")
    page.locator(".lm-TabBar-tab", has_text=outline.FILE).click()
    offer.click()
    dialog.locator(".jp-mod-accept").click()
    expect(dialog).to_contain_text(f"mine-1-{LESSON}", timeout=SLOW)
    dialog.locator(".jp-mod-accept").click()
    assert first_cell(folder / f"mine-1-{LESSON}") == "# My notes"
    assert first_cell(folder / LESSON) == fresh
    assert page.evaluate("() => lesson.model.cells.get(0).sharedModel.getSource()") == fresh
    expect(offer).to_have_count(0, timeout=SLOW)

    for name in (LESSON, f"mine-1-{LESSON}", f"../{LESSON}"):  # only an outdated copy is replaced
        query = {"folder": f"{folder.name}/", "name": name}
        headers = {"Authorization": f"token {jupyter.token}"}
        reply = page.request.post(f"{jupyter.url}/natslab/editions", params=query, headers=headers)
        assert reply.status == 400
    page.evaluate(PUT_AWAY)
    page.close()
    shutil.rmtree(folder)


def test_course_page_counts_answers_and_a_download_names_masked_files(browser, jupyter, tmp_path):
    hand_out(folder := jupyter.docs / "answered")
    notebook = nbformat.read(folder / LESSON, as_version=4)
    notebook.metadata.natslab.ran = [cell.id for cell in notebook.cells if cell.cell_type == "code"][:9]
    nbformat.write(notebook, folder / LESSON)
    answers = [
        ("bet", "nobody", True),
        ("bet", "crash", False),
        ("task", "tea", False),
        ("task", "tea", True),
    ]
    for answer in answers:
        progress.append_record(folder, progress.Record("00", *answer))
    for name in ("app.py", "worker.py"):
        (folder / name).write_text('password = "sesame"')
    page = browser.new_page(viewport={"width": 1366, "height": 768})
    page.goto(f"{jupyter.url}/lab/tree/{folder.name}/{outline.FILE}?reset&token={jupyter.token}")
    expect(page.get_by_test_id(LESSON).locator(".nlc-status")).to_contain_text(
        "3 tried, 2 correct", timeout=SLOW
    )
    download_work(page, tmp_path)
    expect(page.locator(".natslab-work-notes")).to_contain_text("app.py, worker.py")
    page.close()
    shutil.rmtree(folder)
