"""The doctor reports no problem for routine events in a working deployment."""

import signal

import pytest

from natslab.loop import run
from natslab.operations.doctor import backlog, clients, consumers, limits, servers
from natslab.operations.doctor.reports import WINDOW, Entry
from tests.kit import troubles
from tests.kit.external_nats import ExternalNats, go, until
from tests.kit.waiting import TIMEOUT


@pytest.fixture(autouse=True)
def sooner(monkeypatch):
    for module, name in (
        (clients, "MIN_SPAN"),
        (consumers, "MIN_SPAN"),
        (backlog, "MIN_SPAN"),
        (limits, "MIN_RATE_SPAN"),
    ):
        monkeypatch.setattr(module, name, 0.001)


def rules_and_levels(attached):
    return [(finding.rule, finding.level) for finding in attached.refresh().findings]


@pytest.mark.slow
def test_reconnected_publisher_is_not_reported_as_unanswered(shop):
    def publishing(attached):
        for _ in range(3):
            for _ in range(5):
                run(client.publish("shop.news"))
            attached.refresh()
        return rules_and_levels(attached)

    client = run(shop.connect("web", reconnect_time_wait=0.05))
    run(client.request("$JS.API.INFO", timeout=TIMEOUT))
    attached = shop.attach()
    attached.refresh()
    run(client.force_reconnect())
    until(lambda: client.stats["reconnects"] and client.is_connected)
    assert publishing(attached) == []
    assert publishing(shop.attach()) == [("never answered", "note")]  # it missed the reconnect


@pytest.mark.slow
def test_sample_confirms_unanswered_requests(shop):
    run(troubles.never_answered(shop))
    attached = shop.attach("app")
    go("sub shop.resreve.eu")
    attached.sample(count=20, force=True)
    until(lambda: rules_and_levels(attached) == [("never answered", "trouble")])


@pytest.mark.slow
def test_delayed_retries_are_not_reported(shop):
    run(troubles._stream(shop, "MAIL", 3))
    attached = shop.attach()
    run(troubles._worker(shop, "MAIL", "mailer", lambda msg: msg.nak(delay=1)))
    until(lambda: go("consumer info MAIL mailer").json()["delivered"]["consumer_seq"] >= 3)
    while go("consumer info MAIL mailer").json()["delivered"]["consumer_seq"] < 12:
        assert rules_and_levels(attached) == []


@pytest.mark.slow
def test_past_problems_are_at_most_a_note(shop):
    run(troubles.service_errors(shop))
    run(troubles._stream(shop, "PDF", 10))
    run(
        troubles._worker(
            shop, "PDF", "render", lambda m: m.ack() if m.metadata.num_delivered > 1 else m.nak()
        )
    )
    until(lambda: go(f"consumer info PDF render -s {shop.url()}").json()["ack_floor"]["stream_seq"] == 10)
    assert rules_and_levels(shop.attach()) == [("service errors", "note")]


@pytest.mark.slow
def test_single_batch_and_leftover_consumer_are_not_reported(shop):
    js = run(troubles._stream(shop, "IMPORTS", max_msgs=100, discard="new"))
    run(js.add_consumer("IMPORTS", deliver_subject="_INBOX.gone", ack_policy="none", inactive_threshold=300))
    attached = shop.attach("app")
    attached.refresh()
    go("pub shop.imports x --count 10 -J -f")
    assert rules_and_levels(attached) == []


@pytest.mark.slow
def test_lame_duck_is_a_note_during_its_grace_period(tmp_path, monkeypatch):
    monkeypatch.setattr(servers, "RESTART_GRACE", 0.0)
    with ExternalNats(tmp_path, 2, jetstream=False) as shop:
        run(shop.connect("web", "e2", allow_reconnect=False))
        attached = shop.attach()
        until(lambda: len(attached.refresh().servers) == 2)
        shop.processes["e2"].send_signal(signal.SIGUSR2)
        assert until(lambda: rules_and_levels(attached)) == [("server down", "note")]
        monkeypatch.setattr(servers, "LAME_DUCK_GRACE", 0.0)
        assert rules_and_levels(attached) == [("server down", "trouble")]


def test_frequent_polls_do_not_shrink_the_window():
    last = None
    for at in range(0, 100, 2):
        entry = Entry("e1", at, {})
        entry.link_previous(last)
        assert min(at, WINDOW) <= entry.span <= 2 * WINDOW
        last = entry
