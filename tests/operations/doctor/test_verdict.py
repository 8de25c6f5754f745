"""The coverage of the doctor's result, and its agreement with other views."""

import random
import string

from natslab.loop import run
from natslab.operations.doctor import (
    coverage,
)
from natslab.operations.doctor.reports import is_inbox
from tests.kit.external_nats import go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import add_stream


def test_clean_result_lists_what_was_and_was_not_checked(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS"))
    both = go(f"natslab doctor {deployment.url('viewer')} --system {deployment.url('watcher')} --wait 1500ms")
    alone = go(f"natslab doctor {deployment.url('viewer')} --wait 0s")
    assert (both.exit_status, alone.exit_status) == (0, 0)
    assert "routes" in " ".join(both.overview.checked) and "routes" not in " ".join(alone.overview.checked)
    assert "system account" in " ".join(alone.overview.unchecked)
    assert coverage.TRENDS in alone.overview.unchecked and coverage.TRENDS not in both.overview.unchecked
    for text in (both.terminal(), repr(both)):
        assert all(phrase in text for phrase in (*both.overview.checked, *both.overview.unchecked))


def test_alerts_view_mentions_findings_when_no_alert_fires(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    attached = deployment.attach()
    attached.metrics()
    view = attached.view("alerts")
    until(lambda: view.state.rows)
    assert not view.state.firing and "ORDERS" in view.describe()


def test_terminal_prints_problem_while_the_level_stays_trouble(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    result = go(f"natslab doctor {deployment.url('viewer')} --wait 0s")
    assert [finding.level for finding in result.findings] == ["trouble"]
    assert "\nPROBLEM  ORDERS" in result.terminal()


def test_long_words_are_not_inboxes_but_random_tokens_are():
    for word in ("CustomerAddressChanged", "internationalisationxy", "OrderV2ShipmentCreated"):
        assert not is_inbox(f"events.{word}")
    generator = random.Random(1)
    tokens = ["".join(generator.choices(string.ascii_letters + string.digits, k=22)) for _ in range(2000)]
    assert sum(is_inbox(f"replies.{token}.*") for token in tokens) >= 1990
