"""The playground's own tab: how it opens, recovers and ends, and where its links lead."""

import contextlib
import re
from pathlib import Path

import psutil
import pytest
from playwright.sync_api import expect

from natslab.course.lessons.lessons import lay_out, shipped
from natslab.course.playground.levels import LEVELS
from tests.browser import firefox
from tests.browser.jupyter import PANE_KEY, READY, put_away, running
from tests.browser.playground.tab import ORDER, ROOT, SLOW, TAB, Tab, list_kernels, request, visit
from tests.browser.reader import PANE
from tests.browser.slow_link import SlowLink
from tests.kit.waiting import wait_until

pytestmark = [pytest.mark.browser, pytest.mark.timeout(400)]

SECTION = "Sharing the work"  # of lesson 04
RETRY = ".natslab-playground-note .jp-mod-accept"
NOTICE = ".natslab-opening"
HANDLE = ".lm-DockPanel-tabBar [data-id=natslab-playground]"
FILLS_WINDOW = """() => {
  const host = document.querySelector('.natslab-playground-page');
  return host.clientWidth > innerWidth - 90 && host.scrollHeight <= host.clientHeight;
}"""
SELECTED_SOURCE = """[...jupyterapp.shell.widgets('main')].find(widget => widget.context)
  .content.activeCell.model.toJSON().source"""
OPEN_LESSON = """(root, lesson) => root.dispatchEvent(
  new CustomEvent('natslab:playground', { bubbles: true, detail: { action: 'lesson', lesson } }))"""


def wait_for_document(tab, path):
    tab.page.wait_for_function(
        "path => window.jupyterapp?.shell.currentWidget?.context?.path === path", arg=path, timeout=SLOW
    )


def is_alive(process):
    with contextlib.suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


@contextlib.contextmanager
def ending_everything(tab):
    """Check that the kernel, its descendants and the servers' folders go after the block."""
    processes = tab.find_processes()
    folders = [Path(word).parent for p in processes for word in p.cmdline() if word.endswith(".conf")]
    assert folders and all(map(Path.exists, folders))
    yield processes[0]
    wait_until(lambda: not any(map(is_alive, processes)) and not any(map(Path.exists, folders)), pause=0.1)


@contextlib.contextmanager
def holding(tab, pattern, method="GET"):
    """Delay the matching requests until the block ends; yield the list that collects them."""
    held, is_holding = [], True
    tab.page.route(
        re.compile(pattern),
        lambda route: (
            held.append(route) if is_holding and route.request.method == method else route.continue_()
        ),
    )
    yield held
    is_holding = False
    for route in held:
        route.continue_()


def configure(root, name, text):
    (root / name).parent.mkdir(parents=True)
    (root / name).write_text(text)
    return root / name


@pytest.mark.gate
def test_the_first_page_is_a_running_shop_that_outlives_its_kernel_and_leaves_nothing(browser, jupyter):
    files = set(jupyter.docs.iterdir())
    with visit(browser, jupyter, "natslab/start/new?reset") as tab:
        tab.open_level(2)
        tab.page.wait_for_function(FILLS_WINDOW)
        old_page = tab.root.element_handle()
        with ending_everything(tab) as kernel:
            kernel.kill()
        tab.page.wait_for_function("page => !page.isConnected", arg=old_page, timeout=SLOW)
        tab.expect_running(2)
        with ending_everything(tab):
            tab.page.locator(f"{HANDLE} .lm-TabBar-tabCloseIcon").click()
        wait_until(lambda: not list_kernels(jupyter), pause=0.1)
        assert set(jupyter.docs.iterdir()) == files and tab.faults == []


def test_a_reload_resumes_the_shop_unless_its_tab_was_closed(playground, jupyter):
    tab = playground()
    tab.open_level(3)
    processes = tab.find_processes()
    tab.page.reload()
    tab.expect_running(3)
    assert tab.find_processes() == processes

    # The new tab must not join the kernel that is shutting down.
    tab.page.evaluate(
        "jupyterapp.shell.currentWidget.close(); jupyterapp.commands.execute('natslab:open-playground')"
    )
    tab.expect_running(1)
    tab.command("application:close")
    wait_until(lambda: not list_kernels(jupyter), pause=0.1)
    tab.page.reload()
    tab.page.locator(".jp-Launcher").wait_for(timeout=SLOW)
    assert tab.page.locator(TAB).count() == 0 and not list_kernels(jupyter)
    tab.page.locator(".jp-LauncherCard", has_text="NATS playground").click()
    tab.expect_running(1)
    assert tab.faults == []


def test_the_shop_returns_after_another_client_restarts_its_kernel(playground, jupyter):
    tab = playground(2)
    old_page = tab.root.element_handle()
    request(jupyter, f"kernels/{list_kernels(jupyter)[0]}/restart", "POST")
    tab.page.wait_for_function("page => !page.isConnected", arg=old_page, timeout=SLOW)
    tab.expect_running(2)


def test_behind_binders_prefix_on_a_slow_connection_that_breaks(browser, tmp_path):
    flags = ("--ServerApp.base_url=/user/a-b/", "--LabApp.default_url=/natslab/start/notebooks")
    with running(tmp_path, flags=flags, lessons=0) as jupyter, SlowLink(jupyter, 0.15) as link:
        lay_out(shipped(), jupyter.docs / "notebooks")
        (jupyter.docs / "natslab.py").write_text("raise SystemExit")  # Binder's root has natslab's source
        with visit(browser, link.jupyter, "?") as tab:
            tab.expect_running(1)
            tab.page.wait_for_function(FILLS_WINDOW)
            tab.page.screenshot(path=tmp_path / "binder.png")
            tab.open_level(3)
            processes = tab.find_processes()
            dialog = tab.page.locator(".jp-Dialog", has_text="Connection")  # JupyterLab's own
            tab.page.add_locator_handler(dialog, lambda: dialog.get_by_role("button").last.click())
            with link.cut():
                tab.wait_for_phase("offline")
                tab.page.screenshot(path=tmp_path / "offline.png")
            tab.expect_running(3)

            tab.root.get_by_role("button", name="Lessons", exact=True).click()
            wait_for_document(tab, "notebooks/course.natslab")
            tab.page.locator(".nlc-primary").wait_for()
            tab.page.screenshot(path=tmp_path / "course.png")
            # JupyterLab closes a document if the connection breaks before it has its first checkpoint.
            tab.page.wait_for_function("jupyterapp.shell.currentWidget.context.sessionContext.isReady")
            with link.cut():
                tab.wait_for_phase("offline")
            tab.wait_for_phase("waiting")  # a hidden tab leaves its kernel idle
            tab.page.locator(".natslab-course").get_by_role("button", name="playground").click()
            tab.expect_running(3)
            assert "course.natslab" not in tab.page.url  # a reload would bring that to the front
            assert tab.find_processes() == processes and tab.faults == []


@pytest.mark.soak
def test_a_hidden_playground_is_culled_and_restarts_only_on_request(browser, tmp_path):
    options = ("cull_idle_timeout=20", "cull_interval=1", "cull_connected=True")
    with (
        running(tmp_path, flags=tuple(f"--MappingKernelManager.{option}" for option in options)) as jupyter,
        visit(browser, jupyter, "lab?natslab-playground=3") as tab,
    ):
        tab.expect_running(3)
        with ending_everything(tab):
            tab.command("launcher:create")
            tab.wait_for_phase("stopped")
        tab.page.locator(HANDLE).click()
        wait_until(lambda: not request(jupyter, "kernels"), pause=0.1)
        tab.page.screenshot(path=tmp_path / "culled.png")
        tab.page.locator(RETRY).click()
        tab.expect_running(3)


def test_a_failed_start_gives_its_reason_and_can_be_retried(browser, tmp_path):
    code = "import os; os.environ['NATSLAB_NATS_SERVER'] = '/<b>missing</b>'"
    startup = configure(tmp_path, "ipython/profile_default/startup/break.py", code)
    with running(tmp_path) as jupyter, visit(browser, jupyter, "lab?natslab-playground=nonsense") as tab:
        note = tab.page.locator(f"{TAB}[data-phase=failed]")
        expect(note).to_contain_text("<b>missing</b>", timeout=SLOW)
        tab.page.screenshot(path=tmp_path / "failed.png")
        for code, word in [
            ("import sys; sys.modules['natslab'] = None", "Install"),
            ("import os; os._exit(1)", "log"),
        ]:
            startup.write_text(code)
            tab.page.locator(RETRY).click()
            expect(note).to_contain_text(word, timeout=SLOW)
            wait_until(lambda: not request(jupyter, "kernels"), pause=0.1)
        startup.unlink()
        tab.page.locator(RETRY).press("Enter")
        tab.expect_running(1)


def test_links_copy_the_lessons_and_overwrite_no_notebook(browser, tmp_path):
    with running(tmp_path, lessons=0) as jupyter, visit(browser, jupyter, "lab?natslab-playground") as tab:
        (jupyter.docs / "shop.ipynb").write_text("mine")
        tab.expect_running(1)
        with holding(tab, r"api/sessions\?", "POST") as held:
            tab.root.get_by_role("button", name="notebook").dblclick()
            wait_until(lambda: tab.page.locator(NOTICE).count() and held)
            assert not tab.page.locator(".jp-Notebook").count()  # Run All would skip its cells
        wait_for_document(tab, "shop (2).ipynb")
        expect(tab.page.locator(".jp-Notebook")).to_contain_text("%load_ext natslab")
        assert (jupyter.docs / "shop.ipynb").read_text() == "mine"
        assert len(list(jupyter.docs.glob("*.ipynb"))) == 2

        status = tab.page.locator(".natslab-status-item")
        tab.page.evaluate(READY)
        tab.page.evaluate(f"{PANE_KEY} = ''")
        tab.command("notebook:run-all-cells")
        expect(status).to_be_visible()
        expect(tab.page.locator(PANE)).to_contain_text("billing", timeout=SLOW)
        add_cell = "cell => { jupyterapp.shell.currentWidget.model.sharedModel.addCell(cell) }"
        tab.page.evaluate(add_cell, {"cell_type": "code", "source": "%natslab view flow"})
        tab.page.locator(HANDLE).click()
        expect(status).to_be_hidden()  # it is about the notebook's lab
        tab.root.evaluate(OPEN_LESSON, f"04-queue#{SECTION}")
        wait_for_document(tab, "natslab-lessons/04-queue-groups.ipynb")
        expect(tab.page.get_by_role("heading", name=SECTION)).to_be_in_viewport(timeout=SLOW)
        expect(tab.page.locator(PANE)).to_be_visible()
        tab.page.screenshot(path=tmp_path / "lesson.png")

        tab.page.locator(HANDLE).click()  # the lesson's pane makes way, and comes back with the lesson
        tab.page.wait_for_function(FILLS_WINDOW)
        tab.expect_running(1)
        tab.root.evaluate(OPEN_LESSON, "98#Absent")
        expect(tab.page.locator(".jp-toast-message", has_text="98")).to_be_visible()
        tab.page.locator(".lm-DockPanel-tabBar").get_by_text("04-queue-groups.ipynb").click()
        expect(tab.page.locator(PANE)).to_be_visible()
        tab.command("docmanager:open", path="shop (2).ipynb")  # which has a view of its own
        expect(tab.page.locator(PANE)).to_be_hidden()
        tab.command("docmanager:open", path="natslab-lessons/04-queue-groups.ipynb")
        expect(tab.page.locator(PANE)).to_be_visible()
        assert tab.faults == []


def test_run_all_works_while_the_new_notebook_is_still_being_set_up(playground):
    tab = playground()
    with holding(tab, "ipynb/checkpoints") as held:  # JupyterLab would connect only after that
        tab.root.get_by_role("button", name="notebook").click()
        wait_until(lambda: tab.page.locator(".jp-CodeCell").count() and held)
        tab.page.wait_for_function("!!jupyterapp.shell.currentWidget.sessionContext?.session")
        tab.command("notebook:run-all-cells")
        expect(tab.page.locator(".natslab-status-item")).to_be_visible()


def test_a_lesson_link_responds_at_once_and_arrives_although_the_user_looks_away(playground):
    tab = playground()
    with holding(tab, r"04-queue-groups.ipynb\?.*content=1"):
        tab.root.evaluate(OPEN_LESSON, "04#Key terms")
        assert tab.page.locator(NOTICE).is_visible()
        wait_for_document(tab, "04-queue-groups.ipynb")
        tab.page.locator(HANDLE).click()
    expect(tab.page.locator(NOTICE)).to_be_hidden()
    tab.page.locator(".lm-DockPanel-tabBar").get_by_text("04-queue-groups.ipynb").click()
    expect(tab.page.locator(PANE)).to_be_visible()
    tab.page.evaluate(READY)
    expect(tab.page.get_by_role("heading", name="Key terms")).to_be_in_viewport()


@pytest.mark.soak
def test_every_goals_link_selects_its_section(browser, tmp_path):
    with running(tmp_path, lessons=None) as jupyter, visit(browser, jupyter, "lab?reset") as tab:
        tab.page.locator(".jp-Launcher").wait_for(timeout=SLOW)
        for link in sorted({rule.lesson for level in LEVELS for rule in level.rules}):
            tab.command("natslab:open-section", lesson=link)
            source = tab.page.evaluate(SELECTED_SOURCE)
            assert f"# {link.partition('#')[2]}".replace("`", "") in source.replace("`", "")
            put_away(tab)


def test_notebook_7_gives_it_a_browser_tab_whose_kernel_ends_with_it(browser, tmp_path):
    code = "import natslab.course.server_extension as extension; extension.ABANDONED_AFTER = 20"
    configure(tmp_path, "config/jupyter_server_config.py", code)
    with running(tmp_path, "notebook") as jupyter, visit(browser, jupyter, "tree?") as tree:
        tree.page.locator(".lm-MenuBar-itemLabel", has_text="NATS").click()
        with tree.page.context.expect_page() as opened:
            tree.page.locator(".lm-Menu [data-command='natslab:open-playground']").click()
        tab = Tab(opened.value, "", [], jupyter)
        tab.open_level(3)
        processes = tab.find_processes()
        tab.page.reload()
        tab.expect_running(3)
        tab.page.screenshot(path=tmp_path / "notebook7.png")
        tab.page.wait_for_function(FILLS_WINDOW)
        assert tab.find_processes() == processes
        expect(tab.page).to_have_title(re.compile("playground", re.IGNORECASE))
        with tab.page.context.expect_page() as opened:
            tab.root.evaluate(OPEN_LESSON, f"04#{SECTION}")
        expect(opened.value.locator(".jp-Cell.jp-mod-active")).to_contain_text(SECTION, timeout=SLOW)
        with ending_everything(tab):
            tab.page.close()
            wait_until(lambda: not list_kernels(jupyter), SLOW / 1000, 0.1)
        assert len(request(jupyter, "kernels")) == 1  # the lesson's


@pytest.mark.soak
def test_all_levels_and_a_reload_in_firefox(tmp_path):
    with firefox.open_page(tmp_path) as page, running(tmp_path) as jupyter:
        page.driver.get(f"{jupyter.url}/natslab/start?token={jupyter.token}")
        page.evaluate(firefox.RECORD_FAULTS)
        for level in 1, 2, 4, 3:
            page.click(f"{ROOT} .pg-levels button", str(level))
            page.wait_for(f"{ROOT}[data-level='{level}']")
            page.wait_for(ORDER)
            page.driver.save_screenshot(tmp_path / f"firefox-{level}.png")
            page.wait(FILLS_WINDOW)
        page.click(".pg-slot button", "Kill")
        page.wait_for_text(".pg-commands", "kill")
        assert page.evaluate("() => faults") == []
        page.driver.refresh()
        page.wait_for_text(".pg-commands", "kill")
