"""How step-down and balance report elections that do not end as requested.

A real election cannot be made to fail on demand, so each test scripts the leader that each poll finds.
"""

import itertools

import pytest

from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.jetstream.info import StreamInfo
from natslab.commands.jetstream.leader_balance import balance_leaders
from natslab.commands.jetstream.leadership import Leadership, make_probe, transfer_leadership
from natslab.errors import Timeout
from tests.kit.refusals import assert_message, raises

PEERS = ("n1", "n2", "n3")


def scripted_leaders(*leaders):
    """Return a poll function that reports these leaders in turn, then repeats the last one."""
    script = itertools.chain(leaders, itertools.repeat(leaders[-1]))

    async def look(_timeout):
        return Leadership(next(script), "", PEERS, "east")

    return look


@pytest.fixture
def step_down(lab):
    def run(look, preferred=None, timeout=5):
        api = Api(lab.run_coroutine(lab.client("you")), timeout=timeout)
        harmless_request = "INFO"
        return lab.run_coroutine(
            transfer_leadership(api, harmless_request, look, "stream S", preferred, "", True, 0.01)
        )

    return run


@pytest.mark.slow
def test_step_down_without_a_leader_times_out(step_down, snapshot):
    with raises(Timeout, snapshot, "stream S"):
        step_down(scripted_leaders(""), timeout=0.01)


def test_step_down_without_a_successor_times_out(step_down, snapshot):
    with raises(Timeout, snapshot, "n1", "stream S"):
        step_down(scripted_leaders("n1", ""))


def test_step_down_reports_a_non_preferred_winner(step_down, snapshot):
    result = step_down(scripted_leaders("n1", "n3"), preferred="n2")
    assert (result.json()["before"], result.json()["leader"]) == ("n1", "n3")
    assert_message(result.notes, snapshot, "n2", "n3")


def test_unknown_stream_is_not_taken_for_one_without_a_leader(lab):
    with pytest.raises(JetStreamError) as caught:
        lab.run_coroutine(make_probe(Api(lab.run_coroutine(lab.client("you"))), "STREAM.INFO.NOPE")(5))
    assert caught.value.code == 10059


async def ignore_step_down(_name, _target):
    pass


def test_balance_stops_when_a_stream_has_no_leader(lab, snapshot):
    with raises(Timeout, snapshot, "A", "n1"):
        lab.run_coroutine(
            balance_leaders(
                "stream",
                {"A": scripted_leaders("n1", ""), "B": scripted_leaders("n1")},
                ignore_step_down,
                0.01,
            )
        )


def test_balance_reports_another_winner(lab, snapshot):
    result = lab.run_coroutine(
        balance_leaders(
            "stream", {"A": scripted_leaders("n1", "n3"), "B": scripted_leaders("n1")}, ignore_step_down, 0.01
        )
    )
    assert result.leaders == {"n1": 1, "n2": 0, "n3": 1}
    assert_message(result.notes, snapshot, "A", "n3", "n2")


def test_info_shows_where_a_stream_is_moving(snapshot):
    cluster = {"name": "east", "leader": "n1", "desired": {"replicas": [{"name": "n3"}, {"name": "n2"}]}}
    info = StreamInfo({"config": {"name": "S"}, "state": {}, "cluster": cluster})
    assert info.sections()["Cluster Information"] == snapshot
