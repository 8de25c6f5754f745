"""The playground's page, used with a mouse and a keyboard."""

import re

import pytest
from playwright.sync_api import expect

from natslab.course.playground.levels import get_level
from natslab.course.playground.shop_game import find_travel_time
from tests.browser.playground.tab import SLOW
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.browser

WORDS = """root => {
  const texts = [...root.querySelectorAll('input[type=text]')].map(field => field.value);
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const { parentElement: parent, data } = walker.currentNode;
    if (parent.checkVisibility({ visibilityProperty: true }) && !parent.closest('.nl-sr')) texts.push(data);
  }
  return texts.join(' ').split(/\\s+/).filter(word => /[a-z]/i.test(word));
}"""
HOLD_TIMERS = """delay => {
  const [set, clear] = [setTimeout, clearTimeout];
  window.held = new Map();
  window.clearTimeout = id => held.delete(id) || clear(id);
  window.setTimeout = (action, ms, ...rest) => {
    const id = set(ms === delay ? () => {} : action, ms, ...rest);
    if (ms === delay) held.set(id, action);
    return id;
  };
}"""
RELEASE_TIMERS = "() => { held.forEach(action => action()); held.clear(); }"
SCROLLS = (
    "all => all.filter(el => el.scrollHeight > el.clientHeight || el.scrollWidth > el.clientWidth).length"
)


def control(tab, key):
    """Return a control once it is visible and its last command has ended."""
    element = tab.page.locator(f'[data-control="{key}"]:not([aria-busy])')
    element.wait_for(timeout=SLOW)
    return element


def wait_for_goals(tab, count):
    expect(tab.page.locator(".pg-goal[data-met]")).to_have_count(count, timeout=SLOW)


def tab_to(page, target):
    for _ in range(80):
        if target.evaluate("el => el === document.activeElement"):
            return
        page.keyboard.press("Tab")
    pytest.fail(f"Tab does not reach {target}")


@pytest.mark.gate
def test_first_screen_is_small_and_level_1_takes_a_few_clicks(playground):
    tab = playground()
    root = tab.root
    root.locator(".nl-travels").first.wait_for(state="attached", timeout=SLOW)
    root.locator(".nl-world .dead").first.wait_for(state="attached", timeout=SLOW)
    assert len(root.evaluate(WORDS)) <= 80
    assert root.locator(":is(button, input, [role=slider]):visible").count() <= 20
    assert not tab.page.locator(".nl-playground, .pg-side, .nl-body .nl-scroll").evaluate_all(SCROLLS)
    slot = root.locator('[data-key="slot/client/billing"]')
    controls = root.locator('[data-slot="client/billing"]')
    wait_until(lambda: (box := slot.bounding_box()) and controls.bounding_box() == pytest.approx(box, abs=2))
    for met, name in enumerate(("billing", "returns"), 1):
        control(tab, f"filter/{name}").click()
        root.get_by_role("option", name="orders.*").click()
        wait_for_goals(tab, met)
    control(tab, "disconnect/billing").click()
    wait_for_goals(tab, 3)
    expect(root.locator(".pg-commands")).to_contain_text("close()  # billing")
    expect(root.locator(".nl-sign")).not_to_have_count(0)
    root.locator(".pg-next").click()
    control(tab, "kill/packer-1")
    wait_for_goals(tab, 0)


def test_keyboard_reaches_the_controls_and_keeps_its_focus(playground):
    tab = playground(3, reduced_motion="reduce")
    page, log = tab.page, tab.root.locator(".pg-commands")
    tab_to(page, control(tab, "kill/packer-1"))
    page.keyboard.press("Enter")
    expect(control(tab, "restart/packer-1")).to_be_focused()
    tab_to(page, control(tab, "rate").locator("input"))
    page.keyboard.press("End")
    expect(log).to_contain_text("rate = 8")
    tab_to(page, page.locator(".pg-goal").first)
    expect(page.locator(".pg-goal").first).to_have_attribute("data-met", "", timeout=SLOW)
    page.keyboard.press("Enter")
    expect(page.locator(".pg-note button")).to_be_visible()
    assert not page.locator(".nl-travels").count()


def test_refused_filter_stays_text_and_can_be_corrected(playground):
    tab = playground()
    field, alert = tab.root.get_by_label("subject of billing"), tab.root.get_by_role("alert")
    field.fill("<b>..x")
    field.press("Enter")
    expect(alert).to_contain_text("<b>..x")
    expect(field).to_have_value("<b>..x")
    field.press("Escape")
    expect(field).to_have_value("orders.eu")
    expect(alert).to_be_hidden()
    field.press("ArrowUp")
    field.press("Enter")
    wait_for_goals(tab, 1)


def test_past_a_parts_view_and_the_code_all_lead_back(playground):
    tab = playground(3)
    root, kill = tab.root, control(tab, "kill/packer-1")
    root.locator(".nl-play").click()
    expect(kill).to_be_disabled()
    root.locator(".pg-past .pg-strong").click()
    expect(kill).to_be_enabled()
    root.locator(".nl-world").get_by_text("stream ORDERS").click()
    expect(root.locator(".nl")).to_have_attribute("data-view", re.compile("stream|acks"))
    expect(kill).to_be_hidden()
    tab.page.keyboard.press("Escape")
    expect(kill).to_be_visible()
    root.get_by_role("button", name="Code").click()
    expect(root.locator(".pg-code")).to_contain_text(".ack")
    tab.page.keyboard.press("Escape")
    kill.click()
    control(tab, "restart/packer-1")


def test_goal_waits_for_the_dots_and_outlasts_a_reset_and_the_tab(playground):
    tab = playground()
    page, disconnect = tab.page, control(tab, "disconnect/billing")
    page.evaluate(HOLD_TIMERS, 1000 * find_travel_time(get_level(1)))
    disconnect.click()
    expect(tab.root.locator(".nl-world")).to_contain_text(re.compile("missed: ([2-9]|1[0-9])"), timeout=SLOW)
    wait_for_goals(tab, 0)
    wait_until(lambda: page.evaluate(RELEASE_TIMERS) or page.locator(".pg-goal[data-met]").count())
    tab.root.get_by_role("button", name="Reset").click()
    control(tab, "disconnect/billing")
    page.evaluate(RELEASE_TIMERS)
    wait_for_goals(tab, 1)
    page.evaluate(
        "jupyterapp.shell.currentWidget.close(); jupyterapp.commands.execute('natslab:open-playground')"
    )
    tab.expect_running(1)
    page.locator(".pg-goal[data-met]").click()
    expect(page.locator(".pg-note").first).to_contain_text("billing was away")


def test_paused_order_stays_legible_and_its_story_covers_no_control(playground):
    tab = playground(3)
    dot = tab.root.locator('.nl-world .button[aria-label^="Order"]:visible').first
    dot.wait_for(timeout=SLOW)
    tab.root.locator(".nl-play").click()
    expect(tab.root.locator(".pg-past")).to_be_visible()
    expect(dot).to_have_css("opacity", "1")
    dot.click()
    story, board = tab.root.locator(".nl-fate"), tab.root.locator(".pg-board").bounding_box()
    story.wait_for()
    assert story.bounding_box()["x"] > board["x"] + board["width"]
    tab.root.locator(".pg-past .pg-strong").click()
    expect(story).to_be_hidden()


def test_page_pauses_without_input_and_resumes_with_it(playground):
    tab = playground()
    add = control(tab, "add")
    tab.page.clock.install()
    tab.page.mouse.move(5, 5)
    tab.page.clock.fast_forward("05:01")
    expect(add).to_be_disabled()
    expect(tab.root.locator(".pg-veil")).to_be_visible()
    tab.page.mouse.move(9, 9)
    add.click()
    control(tab, "filter/shipping")


def test_widget_in_a_cell_works_until_it_is_stopped(notebook):
    opened = notebook("play.ipynb", ["%load_ext natslab", "shop = %natslab play 2\nshop", "shop.stop()"])
    opened.run(0)
    opened.run(1)
    opened.page.locator(".nl-playground").scroll_into_view_if_needed()
    control(opened, "add").click()
    kill = control(opened, "kill/packer-2")
    opened.run(2)
    expect(kill).to_be_disabled()
