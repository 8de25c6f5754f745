"""A workshop on a real JupyterHub: a teacher and two learners, each in a browser profile of their own."""

import contextlib
import shutil

import nbformat
import psutil
import pytest
from nbformat.v4 import new_code_cell, new_notebook
from playwright.sync_api import expect

from natslab.course.authoring.outputs import KERNEL_METADATA
from natslab.course.lessons import progress
from tests.browser.hub import SLOW, running_hub
from tests.browser.jupyter import next_notebook
from tests.browser.workbench.test_work import download_work, restore_work
from tests.kit.waiting import wait_until

pytestmark = [pytest.mark.browser, pytest.mark.soak]

LESSON = "70-class.ipynb"
PREDICTION = "%%natslab predict copies\nHow many copies leave the server?\n- 1\n- 5"


def open_lesson(hub, name, tab, class_command):
    """Give a user a short lesson, open it, and start its cluster."""
    sources = [
        "%load_ext natslab\n%natslab up --servers 3",
        class_command,
        PREDICTION,
        "%natslab view topology",
        "%%natslab answer copies 5\nThe server sent {}.",
        "import time; print('busy'); time.sleep(3600)",
    ]
    cells = [new_code_cell(source, id=f"70-{n}") for n, source in enumerate(sources)]
    path = hub.root / name / "home" / "workshop" / LESSON
    nbformat.write(new_notebook(cells=cells, metadata=KERNEL_METADATA), path)
    lesson = next_notebook(tab, f"workshop/{LESSON}")
    lesson.run(0)
    lesson.run(1)
    return lesson


def list_listeners(processes):
    addresses = set()
    for process in processes:
        with contextlib.suppress(psutil.Error):
            addresses |= {c.laddr for c in process.net_connections() if c.status == psutil.CONN_LISTEN}
    return addresses


def is_alive(process):
    with contextlib.suppress(psutil.Error):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def stop_and_check_leftovers(hub, name, page):
    """Press "Stop My Server" while the user's cluster runs, and check that nothing remains.

    The hub sends SIGINT. Without a terminal, Jupyter then exits without shutting down its kernels or removing
    its own runtime files, so natslab gets no notice.
    """
    processes, temporary = hub.processes_of(name), hub.root / name / "tmp"
    listeners = list_listeners(processes)
    assert len([p for p in processes if p.name() == "nats-server"]) >= 3 and listeners
    assert list(temporary.glob("natslab*"))
    assert any(path.is_socket() for path in (hub.root / name / "run").iterdir())

    def leftovers():
        return [
            *filter(is_alive, processes),
            *temporary.iterdir(),
            *listeners & {c.laddr for c in psutil.net_connections() if c.status == psutil.CONN_LISTEN},
        ]

    page.on("dialog", lambda dialog: dialog.accept())  # about unsaved changes
    page.goto(f"{hub.url}/hub/home")
    page.wait_for_function("() => window.jQuery?._data(document.querySelector('#stop'), 'events')")
    page.locator("#stop").click()
    wait_until(lambda: not leftovers(), SLOW, pause=0.2, explain=lambda: str(leftovers()))
    expect(page.locator("#stop")).to_be_hidden()


def test_workshop_on_jupyterhub(browser, tmp_path):
    names = ["teacher", "seat1", "seat2"]
    with running_hub(names) as hub, contextlib.ExitStack() as stack:
        tabs = {name: hub.log_in(browser, name) for name in names}
        for name, tab in tabs.items():
            stack.callback(tab.page.context.close)
            assert tab.page.url.startswith(f"{hub.url}/user/{name}/lab")
            expect(tab.page.locator(".nlc-title")).to_have_count(5)

        teacher = open_lesson(hub, "teacher", tabs["teacher"], "%natslab class open")
        join = teacher.page.locator(".nl-join").inner_text()
        teacher.run(2)
        learners = {}
        for name, choice in (("seat1", "5"), ("seat2", "1")):
            learner = learners[name] = open_lesson(hub, name, tabs[name], join.replace("YOUR-NAME", name))
            expect(teacher.cell(1)).to_contain_text(name)
            learner.run(2)
            button = learner.cell(2).get_by_role("button", name=choice, exact=True)
            button.click()
            expect(button).to_have_attribute("aria-pressed", "true")
        expect(teacher.cell(2)).to_contain_text("2 of 2")

        first = learners["seat1"]
        first.run(3)
        expect(first.cell(3).locator(".nl-pill")).to_have_text("LIVE")
        expect(first.cell(3)).to_contain_text("n3")
        first.run(4)
        assert {address.ip for address in list_listeners(hub.process.children(recursive=True))} == {
            "127.0.0.1"
        }

        # Only its owner can download a user's work.
        url = f"{hub.url}/user/seat1/natslab/work?folder=workshop"
        assert learners["seat2"].page.request.get(url, max_redirects=0).status == 403
        first.command("natslab:open-lessons")
        archive = download_work(first.page, tmp_path)
        assert [tab.faults for tab in tabs.values()] == [[], [], []]

        stop_and_check_leftovers(hub, "seat1", first.page)
        learners["seat2"].start(5)
        expect(learners["seat2"].cell(5).locator(".jp-OutputArea")).to_contain_text("busy")
        stop_and_check_leftovers(hub, "seat2", learners["seat2"].page)
        stop_and_check_leftovers(hub, "teacher", teacher.page)

        # As on Binder, the next session has none of the learner's files.
        folder = hub.root / "seat1" / "home" / "workshop"
        shutil.rmtree(folder)
        shutil.rmtree(folder.parent / ".jupyter/lab/workspaces", ignore_errors=True)
        page = hub.log_in(browser, "seat1").page
        stack.callback(page.context.close)
        restore_work(page, archive)
        expect(page.locator(".natslab-course").get_by_test_id(LESSON)).to_contain_text("5 of 6")
        expect(page.locator(".natslab-course").get_by_test_id(LESSON)).to_contain_text("1 of 1")
        assert [(record.id, record.choice) for record in progress.read_records(folder)] == [("copies", "5")]
