"""An import that shows only as a message's arrival on a leafnode, in another account."""

import pytest

from natslab.tape.event import Conn, End, Hop, Pub, Sub
from natslab.views import routing
from natslab.views._accounts import list_crossings
from natslab.views.routing.verdicts import select_shown
from tests.views.replay import Replay


def trace(account, subject):
    """Return the steps of a message on "foo" in account A, which a leafnode gets in `account`."""
    return [
        Hop(id="m", place="hub", step="in", client="web", account="A", subject="foo"),
        Hop(id="m", place="hub", step="egress", via="leafnode", client="edge", subject="foo", hop="1"),
        Hop(id="m", place="edge", step="in", via="leafnode", account=account, subject=subject, hop="1"),
        Hop(id="m", place="edge", step="egress", client="reader", subject=subject, sub="imported.>"),
    ]


def test_routing_matches_the_imported_subject():
    run = Replay(routing, servers=("hub", "edge"))
    for client, account, place, subject in (
        ("web", "A", "hub", "bar"),
        ("reader", "B", "edge", "imported.>"),
    ):
        run.add(
            Conn(client=client, no=1, account=account, place=place),
            Sub(client=client, sid=1, subject=subject),
        )
    run.add(Pub(id="m", client="web", subject="foo", traced=True), *trace("B", "imported.foo"))
    shown = select_shown(run.add(End(of="trace", id="m", outcome="delivered", count=1)).state)
    verdicts = {v.sub.client: v for v in shown.verdicts}
    assert verdicts["reader"].matched and not shown.differs
    assert verdicts["web"].reason.endswith("got foo")


@pytest.mark.parametrize("account", ["A", "alias", ""])
def test_arrival_in_the_same_account_is_no_crossing(account):
    state = routing.start(())
    state.account_aliases = {"alias": "A"}
    assert not list_crossings(state, trace(account, "foo"))
