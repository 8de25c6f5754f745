"""The simple level of the raft view, and the steps of its replay."""

import itertools

import pytest
from msgspec.structs import replace

from natslab.tape.event import Snap
from natslab.views import raft
from tests.views.pictures import PANE_HEIGHT, check_simple, find_covered_texts, keyed, keys, numbers
from tests.views.rafts import Rig


def draw(state, mode="paused"):
    scene = check_simple(raft, state, mode=mode)
    assert scene.height <= PANE_HEIGHT and not scene.legend and keys(scene)
    return scene


def replay(rig, after):
    """Return the scene at the end of each step that begins after event number `after`."""
    state, frames = raft.start(("ORDERS",)), []
    for event in rig.events:
        raft.fold(state, event)
        if event.n >= after:
            frames.append((raft.step(state), draw(state)))
    return [list(run)[-1][1] for _, run in itertools.groupby(frames, lambda frame: frame[0])][1:]


def report(rig, last, **fields):
    stream = {"name": "ORDERS", "messages": last, "first_seq": 1, "last_seq": last, **fields}
    for name in rig.names:
        rig.tell(Snap(place=name, what="jsz", data={"streams": [stream]}))
    return rig


def counts(scene):
    """Return (stored, uncommitted) of n1, n2 and n3."""
    return [tuple(keyed(scene)[f"messages/n{i}"].state.values()) for i in (1, 2, 3)]


@pytest.mark.parametrize("servers", [3, 5])
def test_failover_has_five_steps_despite_retries_and_heartbeats(servers):
    rig = report(Rig(servers).healthy(), 5)
    before = rig.n
    rig.server("n1", "down", "killed")
    for _ in range(5):
        rig.wait(1)
        rig.refused()
    rig.elect("n2", 2)
    rig.beat(2)
    scenes = replay(rig, before)
    roles = [keyed(scene)["srv/n2"].state["role"] for scene in scenes]
    assert roles == ["follower", "follower", "candidate", "candidate", "leader"]
    assert [len(scene.flights) for scene in scenes] == [0, 0, *[servers - 2] * 3]
    assert len({scene.sentence[0] for scene in scenes}) == 5


def test_publish_is_sent_confirmed_and_stored_and_a_burst_is_one_step():
    rig = report(Rig().healthy(), 5)
    before = rig.n
    for _ in range(4):
        rig.publish()
    assert [counts(scene) for scene in replay(rig, before)] == [
        [(5, 1), (5, 0), (5, 0)],
        [(5, 1)] * 3,
        [(6, 0)] * 3,
        [(9, 0)] * 3,
    ]


def test_isolated_leader_keeps_its_message_uncommitted_until_it_discards_it():
    rig = report(Rig().healthy(), 5)
    rig.isolate("n1")
    rig.publish()
    rig.wait(5)
    rig.elect("n2", 2)
    scene = draw(rig.state)
    assert counts(scene) == [(5, 1), (5, 0), (5, 0)]
    assert keyed(scene)["srv/n1"].state != keyed(scene)["srv/n2"].state
    assert keyed(scene)["link/n1|n2"].actions[0].line == "natslab heal n1 n2"
    rig.isolate("n1", state="open")
    rig.catch_up("n1")
    assert counts(draw(rig.state)) == [(5, 0)] * 3


def test_messages_are_numbered_only_if_none_between_them_is_deleted():
    rig = Rig().healthy()
    assert "messages/n1/1000000" in keyed(draw(report(rig, 10**6).state))
    scene = draw(report(rig, 10**6, messages=2).state)
    assert "messages/n1/1000000" not in keyed(scene) and counts(scene) == [(2, 0)] * 3


def test_live_message_is_drawn_although_a_heartbeat_follows_it():
    rig = Rig().healthy()
    small = max(flight.r for flight in draw(rig.state, "live").flights)
    rig.publish()
    assert [flight.r > small for flight in draw(rig.state, "live").flights] == [True, True]


def test_servers_are_drawn_before_the_stream_exists():
    assert {"srv/n1", "srv/n2", "srv/n3"} <= set(keyed(draw(Rig(of=("PAY",)).state)))


def test_message_below_a_servers_commit_index_is_not_called_uncommitted():
    rig = Rig().healthy()
    rig.publish()
    rig.beat(1)
    state = report(rig, 6).state
    for entry in state.group("ORDERS").entries.values():
        entry.done = -1  # as for an entry that is first seen after its commit, in a catch-up
    assert counts(draw(state)) == [(6, 0)] * 3


@pytest.mark.parametrize("servers", [2, 3, 4, 5, 7])
def test_no_dot_crosses_a_text_throughout_a_partition(servers):
    rig = Rig(servers).healthy(2)
    rig.isolate("n1")
    rig.publish(answer=False)
    rig.wait(6)
    rig.elect("n2", 2)
    state = raft.start(("ORDERS",))
    for event in rig.events:
        raft.fold(state, event)
        for width in (340, 540):
            assert not find_covered_texts(raft.draw(replace(state, width=width, detail=False)))


def test_count_of_a_server_that_is_down_is_not_given_as_current():
    rig = report(Rig().healthy(), 5)
    rig.server("n2", "down", "killed")
    marks = keyed(draw(rig.state))
    assert ["last known" in marks[f"messages/n{i}"].title for i in (1, 2, 3)] == [False, True, False]


def test_replica_with_the_whole_log_has_the_leaders_messages_only_until_its_own_report_is_due():
    rig = report(Rig().healthy(), 5)
    rig.tell(Snap(place="n2", what="jsz", data={"streams": [{"name": "ORDERS"}]}))  # it has only a snapshot
    rig.append()
    assert counts(draw(rig.state))[1] == counts(draw(rig.state))[0]
    rig.beat(3)
    assert counts(draw(rig.state))[1] == (0, 0)


def test_row_of_messages_shows_that_older_ones_are_left_out():
    for last, is_cut in (3, False), (30, True):
        marks = keyed(draw(report(Rig().healthy(), last).state))
        assert f"messages/n1/{last}" in marks and ("messages/n1/older" in marks) == is_cut


def test_lost_heartbeats_are_not_counted_beside_the_streams_messages():
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.beat(3)
    marks = keyed(draw(rig.state))
    assert marks["link/n1|n2"].state["lost"] == 3
    assert not any(numbers(text) for text, _ in marks["label/n1|n2"].runs)


def test_leader_has_a_count_of_votes_only_if_a_quorum_of_them_was_seen():
    rig = Rig(5).healthy()
    assert numbers(keyed(draw(rig.state))["srv/n1/activity"].runs[0][0]) == {"5"}
    rig.ask("n2", 2)
    rig.grant("n3", "n2")
    rig.win("n2")
    assert "srv/n2/activity" not in keyed(draw(rig.state))


def test_majority_commits_only_with_its_own_leader_and_the_old_one_is_then_marked():
    def read(key):
        return keyed(draw(rig.state))[f"{key}/text"].runs[0][0]

    rig = Rig().healthy()
    rig.isolate("n1")
    without_leader = read("quorum")
    rig.elect("n2", 2)
    assert read("quorum") != without_leader
    assert read("srv/n1/role") != read("srv/n2/role")


@pytest.mark.parametrize(
    ("count", "pause", "is_range"),
    [(20, 0.08, True), (20, 0.001, False), (130, 0.001, True), (8, 0.25, False)],
)
def test_a_busy_streams_cards_have_a_range_in_place_of_dots(count, pause, is_range):
    rig = Rig().healthy(0)
    rig.beat()
    for _ in range(count):
        rig.wait(pause)
        rig.publish()
    report(rig, count)
    marks = keyed(draw(rig.state, "live"))
    assert ("messages/n1/all" in marks, f"messages/n1/{count}" in marks) == (is_range, not is_range)
    assert not is_range or marks["messages/n1/all/n"].runs[0][0] == f"1 to {count}"
    assert f"messages/n1/{count}" in keyed(draw(rig.state))
