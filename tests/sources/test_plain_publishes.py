"""Publishes without a PubAck are matched with a stream's sequences only while that is certain."""

import pytest

from natslab.sources.plain_publishes import PlainPublishes
from natslab.tape.event import Pub

CONFIG = {"subjects": ["s.*"]}


def publish(*subjects, clients="a", **fields):
    return [
        Pub(n=n, t=10 + n / 100, id=str(n), client=clients[n % len(clients)], subject=subject, **fields)
        for n, subject in enumerate(subjects)
    ]


def take(plain, count, until=10.5, **config):
    return [each.subject for each in plain.take(CONFIG | config, count, until)]


def test_publishes_are_matched_in_order_across_reports():
    plain = PlainPublishes(publish("s.a", "other", "s.b", "s.c"), 0)
    assert (take(plain, 2), take(plain, 1)) == (["s.a", "s.b"], ["s.c"])


@pytest.mark.parametrize(
    ("publishes", "count", "options"),
    [
        pytest.param(publish("s.a", "s.b"), 3, {}, id="an unobserved publisher"),
        pytest.param(publish("s.a", "s.b"), 1, {"until": 20}, id="one was not stored"),
        pytest.param(publish("s.a", "s.b"), 1, {"discard": "new"}, id="one may be refused"),
        pytest.param(publish("s.a", "s.b", clients="ab"), 2, {}, id="two clients"),
        pytest.param(publish("s.a", headers=[("Nats-Msg-Id", "1")]), 1, {}, id="a possible duplicate"),
        pytest.param(publish("s.a"), 1, {"sources": [{"name": "O"}]}, id="a source"),
    ],
)
def test_nothing_is_matched_in_doubt(publishes, count, options):
    assert take(PlainPublishes(publishes, 0), count, **options) == []
