"""The accounts view, drawn from exports, imports and traces."""

import pytest

from natslab.tape.event import End, Hop, Many, Pub
from natslab.views import accounts
from natslab.views.accounts.fold import MAX_STOPS
from tests.views.pictures import snapshotted
from tests.views.replay import Replay

ACCOUNTS = {
    "SHOP": {
        "exports": [["stream", "orders.*"], ["stream", "audit"]],
        "imports": [["service", "BILLING", "tax.de", "vat"]],
    },
    "BILLING": {
        "exports": [["service", "tax.*"]],
        "imports": [["stream", "SHOP", "orders.*", "shop.orders.*"]],
    },
    "A": {"exports": [], "imports": []},
}


def tenants(*of):
    return Replay(accounts, *of).snap("accounts", ACCOUNTS)


def publish(replay, account, subject, *hops, outcome="nobody"):
    message = f"c/1/{replay.n}"
    return replay.add(
        Pub(id=message, client="ann", subject=subject, traced=True),
        Hop(id=message, step="in", account=account),
        *(Hop(id=message, **hop) for hop in hops),
        End(of="trace", id=message, outcome=outcome),
    )


def test_without_traffic_each_situation_has_its_own_sentence():
    no_imports = {name: {"exports": [], "imports": []} for name in ("A", "SHOP")}
    replays = [
        Replay(accounts).server("n1", "down"),
        Replay(accounts, is_attached=True),
        publish(Replay(accounts), "A", "x"),
        tenants("NOPE"),
        Replay(accounts).snap("accounts", no_imports),
        tenants(),
    ]
    for replay in replays:
        replay.check()
        assert not replay.state.stops
    assert len({accounts.describe(replay.state)[0] for replay in replays}) == len(replays)


def test_export_is_counted_once_per_message():
    export = {"step": "export", "account": "BILLING", "to": "shop.orders.new"}
    replay = publish(tenants(), "SHOP", "orders.new", export, export)
    replay.check(1, "orders.*", "SHOP", "BILLING")
    assert len(replay.scene.flights) == 1
    publish(replay, "SHOP", "vat", {"step": "import", "account": "BILLING", "subject": "vat"}).check("tax.de")
    assert (replay.state.crossed("BILLING", "shop.orders.*"), replay.state.crossed("SHOP", "vat")) == (1, 1)
    assert not replay.state.stops


def test_reasons_for_not_crossing_accounts_are_distinct():
    replay = tenants()
    stayed = [
        ("SHOP", "orders.new"),
        ("SHOP", "audit"),
        ("BILLING", "tax.de"),
        ("BILLING", "shop.orders.new"),
        ("A", "tax.fr"),
        ("A", "private"),
    ]
    for account, subject in stayed:
        publish(replay, account, subject)
    replay.check("private", "A")
    assert [replay.state.stayed(*message) for message in stayed] == [1] * 6
    assert len(set(snapshotted([stop.why for stop in replay.state.stops.values()]))) == 6
    replay.snap("accounts", {**ACCOUNTS, "A": {"exports": [["stream", "private"]], "imports": []}}).check()


@pytest.mark.parametrize(
    ("hops", "outcome", "subjects"),
    [([{"step": "map", "to": "new"}], "nobody", ["new"]), ([], "refused", [])],
    ids=["mapped", "refused"],
)
def test_a_message_stays_under_its_mapped_subject_unless_refused(hops, outcome, subjects):
    replay = publish(tenants(), "A", "old", *hops, outcome=outcome)
    assert [stop.subject for stop in replay.state.stops.values()] == subjects


def test_untraced_messages_and_hidden_rows_are_counted():
    replay = tenants().add(
        Pub(id="", client="ann", subject="x"),
        Pub(id="", client="ann", subject="_INBOX.reply"),
        Many(client="ann", way="pub", subject="x", count=40),
    )
    for n in range(MAX_STOPS + 1):
        publish(replay, "A", f"s.{n}")
    assert {"more", "untraced"} <= set(replay.check())
    assert (replay.state.untraced, len(replay.state.stops), replay.state.stayed("A", "s.0")) == (
        41,
        MAX_STOPS,
        0,
    )
    publish(replay, "A", "s.0")
    assert [stop.subject for stop in replay.state.stops.values() if not stop.is_exact] == ["s.0"]
    assert not any(entry.count for entry in accounts.draw(replay.state).legend)
