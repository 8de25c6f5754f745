"""One goal of each level of the site's playground, in Firefox."""

import pytest

from tests.browser import firefox
from tests.browser.site.live import ORDER, PLAYGROUND, format_link
from tests.course.playground.selling import DESIGNS

pytestmark = [pytest.mark.browser, pytest.mark.soak, pytest.mark.timeout(900)]

READ = "css => document.querySelector(css).textContent"


def open_level(page, number):
    page.click(".pg-levels button", f"{number} ")
    page.wait_for(f'.nl-playground[data-level="{number}"] .nl-flights circle')


def type_line(page, line):
    page.wait("() => document.querySelector('.pg-prompt input')").send_keys(
        line, "\ue007"
    )  # WebDriver's Enter
    page.wait_for_text(".pg-strip code", line)
    page.wait_for(".pg-strip[data-state=done]")


def reach_goal(page, index):
    page.wait_for(f".pg-goals li:nth-child({index + 1}) [data-met]")


def test_a_goal_of_each_level_and_a_link(host, tmp_path):
    with firefox.open_page(tmp_path) as page:
        page.driver.get(f"{host.url}play/index.html")
        page.wait_for(ORDER)
        page.click(".pg-slot button", "Disconnect")
        type_line(page, "shop disconnect billing")
        reach_goal(page, 2)
        open_level(page, 2)
        for line in (*["shop add"] * 3, "shop set --rate 3"):
            type_line(page, line)
        reach_goal(page, 0)
        open_level(page, 3)
        type_line(page, "shop set --rate 5")
        reach_goal(page, 0)
        open_level(page, 4)
        find_leader = (
            """() => document.querySelector('[data-key^="srv/"][data-key$="/leader"]')?.dataset.key"""
        )
        type_line(page, f"kill {page.wait(find_leader).split('/')[1]}")
        reach_goal(page, 1)
        page.driver.save_screenshot(tmp_path / "level-4.png")
        open_level(page, 5)
        for line in map(str.strip, DESIGNS["wait 2 s"][0]):
            type_line(page, line)
        page.click(".pg-run button", "Run the sale")
        page.wait_for_text(".pg-run button", "again")
        assert "✓" in page.evaluate(READ, ".pg-levels"), page.evaluate(READ, ".pg-side")

        page.driver.get(f"{host.url}play/index.html#{format_link('nats kv add a', 'nats kv put a b c')}")
        page.wait_for(f"{PLAYGROUND} .pg-steps li:nth-child(2)[data-state=done]")
