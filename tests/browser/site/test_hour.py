"""The site's playground, left running for an hour."""

import pytest

from tests.browser.site.live import find_tab_process

pytestmark = [pytest.mark.browser, pytest.mark.soak, pytest.mark.timeout(4200)]


def test_an_hour_of_orders_meets_no_goal_and_its_memory_levels_off(visitor):
    visitor.open("level=4")
    process, sizes = find_tab_process(), []
    for minute in range(60):
        visitor.page.mouse.move(minute, 0)  # or the shop would pause
        visitor.page.wait_for_timeout(60_000)
        sizes.append(process.memory_info().rss)
        print(minute, sizes[-1] // 10**6, visitor.count("packed"), flush=True)
    assert max(sizes[-10:]) < 1.05 * max(sizes[:40])
    assert visitor.count("packed") > 2000 and not visitor.root.locator(".pg-goal[data-met]").count()
    assert [visitor.count(label) for label in ("lost", "stored twice", "packed twice")] == [0, 0, 0]
