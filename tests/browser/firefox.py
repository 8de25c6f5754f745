"""Go through a lesson in JupyterLab in Firefox: the pane, a replay and a what-if question.

Playwright drives only its own build of Firefox, so this uses Selenium. A test leaves screenshots in both
themes in its temporary folder.
"""

import contextlib
import json
import os

import pytest

from tests.browser.jupyter import READY
from tests.browser.reader import ACTIVE, ERRORS, FINISHED, HAS_RUN, LAPTOP, PANE
from tests.browser.test_reading import FITS
from tests.kit.waiting import wait_until
from tests.plugins.missing_programs import require

#: By lesson: its main view, and the id of the last cell to read before a what-if question is asked.
LESSONS = {
    "00-meet-the-lab.ipynb": ("routing", "00-19a"),
    "24-raft-and-replicas.ipynb": ("raft", "24-12a-what-if"),
}
SLOW = 120  # seconds, for a page to load or a cluster to be rewound
HAS_NO_SCROLL_BARS = """css => {
  const area = document.querySelector(css);
  return area.clientWidth === area.offsetWidth && area.clientHeight === area.offsetHeight;
}"""
RECORD_FAULTS = """() => {
  window.faults = [];
  const record = error => /extensions\\/natslab\\/|blob:/.test(error?.stack) && faults.push(String(error));
  addEventListener('error', event => record(event.error));
  addEventListener('unhandledrejection', event => record(event.reason));
}"""


class Page:
    """The few operations that the test needs on Selenium's driver."""

    def __init__(self, driver, folder):
        self.driver, self.folder = driver, folder

    def evaluate(self, function, *arguments):
        return self.driver.execute_script(f"return ({function})(...arguments)", *arguments)

    def wait(self, function, *arguments):
        return wait_until(lambda: self.evaluate(function, *arguments), SLOW, 0.1, lambda: function)

    def wait_for(self, selector):
        self.wait("css => !!document.querySelector(css)", selector)

    def wait_for_text(self, selector, text):
        self.wait("(css, text) => document.querySelector(css)?.textContent.includes(text)", selector, text)

    def click(self, selector, text):
        """Click the last visible element that has this text, with the mouse."""
        find = """(css, text) => {
          const element = [...document.querySelectorAll(css)]
            .findLast(each => each.textContent.includes(text) && each.checkVisibility());
          element?.scrollIntoView({ block: 'center' });
          return element;
        }"""
        self.wait(find, selector, text).click()

    def read_until(self, cell_id):
        """Press Shift+Enter until the cell with this id is selected, or has been passed."""
        end = self.evaluate("id => lesson.content.widgets.findIndex(({ model }) => model.id === id)", cell_id)
        while (cell := self.evaluate(ACTIVE))["index"] < end:
            self.evaluate("() => lesson.content.activeCell.node.focus({ preventScroll: true })")
            self.driver.switch_to.active_element.send_keys("\ue008\ue007")  # WebDriver's Shift and Enter
            self.wait(f"index => ({ACTIVE})().index > index", cell["index"])
            if cell["type"] == "code":
                self.wait(HAS_RUN, cell["index"])
                self.wait(FINISHED)
                assert self.evaluate(ERRORS) == []

    def check_pane(self, name):
        """Check that the pane's picture is whole in both themes, and save screenshots."""
        for theme in ("Dark", "Light"):
            change = "theme => jupyterapp.commands.execute('apputils:change-theme', { theme })"
            self.evaluate(change, f"JupyterLab {theme}")
            self.wait_for(f"{PANE} .nl.{theme.lower()}")
            self.wait(f"pane => !!({FITS})(pane)", PANE)
            # Chromium's tests cannot see scroll bars, because Playwright hides them.
            self.wait(HAS_NO_SCROLL_BARS, f"{PANE} .natslab-docked")
            self.driver.save_screenshot(self.folder / f"{name}-{theme.lower()}.png")


@contextlib.contextmanager
def open_page(tmp_path):
    browser, driver_path = require("firefox"), require("geckodriver")
    webdriver = pytest.importorskip("selenium.webdriver", reason="selenium is missing: run `make soak`")
    options = webdriver.FirefoxOptions()
    options.binary_location = browser
    options.add_argument("-headless")
    options.set_preference("network.dns.disabled", True)  # Firefox would contact its maker's services
    # Firefox refuses to run as root in another user's home folder, which a CI container has.
    (home := tmp_path / "firefox-home").mkdir(exist_ok=True)
    # With the driver's path, Selenium downloads nothing.
    service = webdriver.FirefoxService(driver_path, env=os.environ | {"HOME": str(home)})
    with webdriver.Firefox(options, service) as driver:
        driver.set_script_timeout(SLOW)
        driver.set_window_size(*LAPTOP)
        toolbars = driver.execute_script("return outerHeight - innerHeight")
        driver.set_window_size(LAPTOP[0], LAPTOP[1] + toolbars)
        yield Page(driver, tmp_path)


def check_lesson(page, jupyter, name):
    (view, last), stage, sentence = LESSONS[name], f"{PANE} .nl", f"{PANE} [data-key=sentence]"
    page.driver.get(f"{jupyter.url}/lab/tree/{name}?reset&token={jupyter.token}")
    page.wait("() => !!window.jupyterapp?.shell?.currentWidget?.sessionContext")
    page.evaluate(RECORD_FAULTS)
    page.evaluate(READY)
    page.evaluate("() => { window.lesson = jupyterapp.shell.currentWidget }")
    page.wait_for(PANE)

    page.read_until(last)
    page.wait_for(f"{stage}[data-view={view}][data-mode=live]")
    page.check_pane("live")

    page.click(".natslab-replay", "Replay")
    page.wait_for_text(f"{PANE} .nl-step-status", "Step 1 ")
    page.wait_for(f"{stage}[data-mode=paused]")
    first = page.evaluate("css => document.querySelector(css).textContent", sentence)
    page.click(f"{PANE} .nl-steps button", "Next step")
    page.wait_for_text(f"{PANE} .nl-step-status", "Step 2 ")
    page.wait("(css, old) => document.querySelector(css).textContent !== old", sentence, first)
    page.check_pane("replay")

    page.click(".natslab-what-if > button:first-of-type", "")
    outcomes = """() => lesson.content.widgets.flatMap(({ model }) => model.outputs?.toJSON() ?? [])
      .map(output => output.metadata?.natslab?.your_run).find(run => run?.result || run?.failure)"""
    assert page.wait(outcomes)["failure"] == ""
    page.wait(FINISHED)
    page.wait_for(f"{stage}[data-mode=live]")
    page.check_pane("what-if")

    page.read_until(json.loads((jupyter.docs / name).read_bytes())["cells"][-1]["id"])
    assert page.evaluate("() => faults") == []
    page.evaluate("() => lesson.sessionContext.shutdown()")
