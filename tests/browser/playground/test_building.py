"""The command line, the sandbox and the sale, used with a mouse and a keyboard."""

import pytest
from playwright.sync_api import expect

from tests.browser.playground.tab import SLOW
from tests.browser.playground.test_page import SCROLLS, control, tab_to

pytestmark = pytest.mark.browser


def find_field(tab):
    return tab.page.get_by_role("combobox", name="Command line")


@pytest.mark.gate
def test_the_sandbox_completes_runs_and_stops_typed_commands(playground):
    tab = playground("sandbox", reduced_motion="reduce")
    page, field, strip = tab.page, find_field(tab), tab.root.locator(".pg-strip")
    tab_to(page, control(tab, "fill/stream"))
    page.keyboard.press("Enter")
    expect(field).to_be_focused()
    expect(strip).to_contain_text("Enter")
    page.keyboard.press("Enter")
    picture = tab.root.locator(".nl-world")
    expect(picture).to_contain_text("ORDERS")
    place = tab.root.locator(".pg-board").bounding_box()
    page.keyboard.type("nats stream info OR")
    page.keyboard.press("Tab")
    expect(field).to_have_value("nats stream info ORDERS ")
    page.keyboard.press("Enter")
    expect(tab.root.locator(".pg-results")).to_contain_text("orders.>")
    assert tab.root.locator(".pg-board").bounding_box() == place
    page.keyboard.press("Escape")
    expect(tab.root.locator(".pg-results")).to_be_hidden()
    page.keyboard.press("ArrowUp")
    expect(field).to_have_value("nats stream info ORDERS")

    field.fill("nats pub orders.new '<b>{=6*7}' --count 99 --sleep 1h --as shop")
    page.keyboard.press("Enter")
    control(tab, "kill/shop")
    page.keyboard.press("Control+c")
    expect(strip).to_have_attribute("data-state", "stopped")
    field.fill("nats stream get ORDERS 1")
    page.keyboard.press("Enter")
    expect(tab.root.locator(".pg-results")).to_contain_text("<b>{=6*7}")
    assert tab.faults == []


def run_sale(tab):
    """Run the sale, again if this machine has stalled, as the page advises; return the state of its row."""
    row = tab.root.locator(".pg-runs tbody tr").first
    for _ in range(3):
        control(tab, "sale/run").click()
        control(tab, "sale/stop")
        expect(control(tab, "source/packers").locator("select")).to_be_disabled()
        control(tab, "sale/run")
        if row.get_attribute("data-state") != "unscored":
            break
    return row.get_attribute("data-state")


@pytest.mark.alone
@pytest.mark.timeout(400)
def test_clicks_alone_pass_the_sale_and_lead_to_the_ending(playground):
    tab = playground(5)
    root = tab.root
    for key, name in (("stream", "ORDERS"), ("consumer", "packers"), ("consumer", "billing")):
        control(tab, f"fill/{key}").click()
        root.get_by_role("button", name="Run", exact=True).click()
        expect(root.locator(".nl-world")).to_contain_text(f"{key} {name}", timeout=SLOW)
    for team in ("packers", "billing"):
        control(tab, f"source/{team}").locator("select").select_option(f"consumer {team}")
    assert run_sale(tab) == "failed"
    root.get_by_role("button", name="Hint").click()
    expect(root.locator(".pg-hint")).to_contain_text("ack wait")
    expect(root.locator(".pg-bars [data-state=late]")).to_have_count(1)
    control(tab, "ack-wait/packers").locator("select").select_option("2 s")
    expect(root.locator(".pg-commands")).to_contain_text("nats consumer edit ORDERS packers")
    assert run_sale(tab) == "passed"
    assert not tab.page.locator(".nl-playground, .pg-side").evaluate_all(SCROLLS)
    root.get_by_role("button", name="Finish").click()
    expect(root.locator(".pg-ending")).to_be_focused()
    assert tab.faults == []


def test_the_sandbox_works_in_a_cell_whose_shortcuts_stay_off(notebook):
    opened = notebook("sandbox.ipynb", ["%load_ext natslab", "%natslab play sandbox"])
    opened.run(0)
    opened.run(1)
    find_field(opened).click()
    opened.page.keyboard.type("nats kv add add")  # as shortcuts, these keys would add and delete cells
    opened.page.keyboard.press("Enter")
    expect(opened.page.locator(".nl-playground .nl-world")).to_contain_text("bucket add")
    expect(opened.page.locator(".jp-Notebook .jp-Cell")).to_have_count(2)
