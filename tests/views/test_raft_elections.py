"""The raft view: logs, votes and elections."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing.scene import Circle, Path, walk
from natslab.tape.event import Pub, Quorum, Raft, Store
from natslab.views import raft
from natslab.views.raft import analysis
from natslab.views.raft.columns import choose_columns
from natslab.views.raft.state import Log
from tests.kit.wording import mentions
from tests.views.pictures import snapshotted
from tests.views.rafts import Rig, look, mark, texts, told, words


def cells(rig: Rig, name: str) -> dict[int, str]:
    group = rig.group
    columns = [c.a for c in choose_columns(rig.state, group) if c.a == c.b]
    return {i: analysis.entry_status(rig.state, group, group.members[name], i) for i in columns}


# --- logs ---------------------------------------------------------------------------------------


def test_aggregated_appends_create_every_entry() -> None:
    """A publisher may also receive its PubAck before any event reports the entry."""
    rig = Rig()
    rig.elect("n1", 1)
    before = len(rig.logs[rig.leader])
    ids = [f"c/1/{90 + n}" for n in range(3)]
    for n, id_ in enumerate(ids):
        rig.tell(Pub(id=id_, client="shop", subject="orders.new", reply="_INBOX.1", timeout=5.0, size=9))
        rig.tell(Store(stream="ORDERS", id=id_, client="shop", seq=90 + n))
    followers = [p for p in rig.peers if p != rig.leader]
    for b in followers:
        rig.say("append", rig.leader, b, index=before + 2, last_term=rig.term, entries=1,
                  ops=["message"], count=3)  # fmt: skip
    made = list(rig.group.entries.values())[-3:]
    assert [(e.index, e.messages, e.seqs) for e in made] == [(before + 1 + n, 1, [90 + n]) for n in range(3)]
    assert not rig.state.asks
    look(rig)


def test_log_stores_runs_of_equal_terms() -> None:
    log = Log()
    log.put(5, 2)
    assert (log.last, log.term(5), log.term(4), log.term(6)) == (5, 2, 0, 0)
    log.put(6, 2)
    log.put(7, 3)
    assert log.runs == [(5, 2), (7, 3)]
    log.put(9, 5)
    assert (log.term(8), log.term(9)) == (0, 5), "what was between was not seen"
    log.put(8, 4)
    assert (log.last, log.term(8), log.term(9)) == (8, 4, 0), "an entry that is replaced takes the rest along"
    log.put(12, 4)
    assert log.term(10) == 4, "terms never fall, so between two of one term there is no other"
    other = Log()
    other.put(6, 2)
    other.put(7, 2)
    assert log.agrees(other) == 6
    other.copy_from(log, 8)
    assert (other.last, other.term(7), log.agrees(other)) == (8, 3, 8)
    other.cut(6)
    assert (other.last, other.term(7)) == (6, 0)


@given(st.lists(st.tuples(st.integers(1, 12), st.integers(1, 5)), max_size=12))
def test_log_always_knows_its_last_entry(entries: list[tuple[int, int]]) -> None:
    log = Log()
    for index, term in entries:
        log.put(index, term)
        assert (log.last, log.term(index)) == (index, term)
        assert log.runs == sorted(log.runs)


# --- elections ----------------------------------------------------------------------------------


def test_candidate_counts_a_vote_only_on_arrival() -> None:
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.wait(6.1)
    rig.link("n2", "n3", "delayed", 0.5)
    rig.ask("n2", 2)
    election = rig.group.elections[-1]
    assert (election.candidate, election.term, election.before, round(election.silence, 1)) == (
        "n2",
        2,
        "n1",
        6.1,
    )
    assert election.answers["n1"].lost
    assert election.answers["n1"].requested_at < 0
    rig.wait(0.6)
    rig.grant("n3", "n2")
    assert election.granted() == ["n2", "n3"]
    assert election.list_received_votes(rig.state.now) == ["n2"]
    assert mentions(snapshotted(raft.describe(rig.state)[0]), "n3", "n2")
    scene = look(rig)
    assert mentions(texts(scene), 1, 2)
    assert {m.key for m in walk(scene.marks) if m.key.endswith("/half")} == {"votes/n2/n3/half"}
    rig.wait(0.5)
    assert election.list_received_votes(rig.state.now) == ["n2", "n3"]
    scene = look(rig)
    assert mentions(texts(scene), 2)
    assert isinstance(mark(scene, "votes/n2/n3/o"), Circle)
    assert "fill ink" in mark(scene, "votes/n2/n3/o").classes
    assert "ink base-ground" in mark(scene, "votes/n2/n1/o").classes


def test_new_leader_replaces_isolated_leaders_entries() -> None:
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.publish()
    rig.publish()
    assert mentions(snapshotted(words(rig)), "n1", 1, 3, 7, 8)
    assert cells(rig, "n1")[8] == "stored"
    assert cells(rig, "n2")[7] == "missing"
    assert mentions(texts(look(rig)), "n1")
    rig.wait(6)
    rig.elect("n2", 2)
    group = rig.group
    assert (group.leader, group.term, group.elections[-1].won) == ("n2", 2, True)
    assert group.elections[-1].settled > group.elections[-1].end > group.elections[-1].n
    assert mentions(snapshotted(words(rig)), "n2", 2, 3, 7, 8)
    assert (cells(rig, "n1")[7], cells(rig, "n1")[8], cells(rig, "n2")[7]) == (
        "divergent", "divergent", "committed",
    )  # fmt: skip
    scene = look(rig)
    assert mentions(texts(scene), "n2", "n1", 2)
    assert [row[:1] for row in snapshotted([r for r in raft.table(rig.state).rows if r[0] == "n1"])] == [
        ["n1"]
    ]
    assert mentions(snapshotted(told(rig)[-4:]), "n2", 2, "6.0", "n3", 3)
    rig.link("n1", "n2", "open")
    rig.link("n1", "n3", "open")
    rig.wait(1)
    rig.catch_up("n1")
    assert mentions(snapshotted(told(rig)), "n1")
    assert mentions(snapshotted([t for t in told(rig)[-6:] if t.startswith("n1")]), "n1", 2, "n2", 7, 8)
    assert cells(rig, "n1")[7] == "committed"
    look(rig)


def test_refused_vote_shows_its_reason() -> None:
    rig = Rig().healthy()
    rig.server("n1", "down", "killed")
    rig.logs["n3"] = rig.logs["n3"][:-2]
    rig.wait(5)
    rig.ask("n3", 2)
    rig.grant("n2", "n3", ok=False)
    assert mentions(snapshotted(told(rig)[-1]), "n2")
    assert mentions(snapshotted(raft.describe(rig.state)), "n2", "n3", 1, 2)
    assert mark(look(rig), "votes/n3/n2/no")
    rig.ask("n2", 3)
    rig.grant("n3", "n2")
    rig.win("n2")
    assert (rig.group.leader, rig.group.term) == ("n2", 3)
    assert [e.is_over for e in rig.group.elections[-2:]] == [True, True]


def test_only_leader_failure_autoplays_the_election() -> None:
    rig = Rig().healthy()
    rig.append(ops=["leader transfer"])
    rig.wait(0.02)
    rig.elect("n3", 2)
    assert mentions(snapshotted([t for t in told(rig)[-6:] if "committed" not in t]), "n1", "n3", 2, "n2", 3)
    scene = look(rig)
    assert scene.burst is not None
    assert not scene.burst.auto, "nobody was missed"
    rig = Rig().healthy()
    rig.server("n1", "down", "killed")
    rig.wait(5)
    rig.elect("n2", 2)
    scene = look(rig)
    assert scene.burst is not None
    assert scene.burst.auto
    assert mentions(scene.burst.words, 2, "ORDERS") and scene.leads == rig.name
    first = next(e for e in rig.events if isinstance(e, Raft) and e.what == "vote" and e.term == 2)
    assert scene.burst.first == first.n - 1


def test_thawed_server_starts_an_election() -> None:
    rig = Rig().healthy()
    rig.server("n3", "frozen")
    rig.wait(12)
    assert mentions(snapshotted(words(rig)), "n1", 1, "n3", 2, 3)
    look(rig)
    rig.server("n3", "up")
    rig.heartbeat()
    rig.ask("n3", 2)
    assert mentions(snapshotted(told(rig)[-2:]), "n3", 2)


def test_nobody_is_elected_without_a_majority() -> None:
    rig = Rig().healthy()
    rig.server("n2", "down", "killed")
    rig.server("n3", "frozen")
    rig.publish()
    assert mentions(snapshotted(words(rig)), 2, 3, "n1", 1)
    scene = look(rig)
    assert mentions(texts(scene), 1, 3)
    rig.tell(Quorum(group=rig.name, lost=True, place="n1"))
    assert rig.group.lost
    assert mentions(snapshotted(told(rig)[-1]), "n1")
    rig.server("n3", "up")
    rig.catch_up("n3")
    rig.append()
    assert not rig.group.lost, "something was committed"


def test_summary_puts_leader_before_minority_candidate() -> None:
    rig = Rig(5).healthy()
    rig.isolate("n4", "n5")
    rig.wait(5)
    rig.ask("n4", 2)
    rig.grant("n5", "n4")
    assert mentions(snapshotted(words(rig)), "n1", 1, "n4", 2, 5)
    look(rig)


def test_election_timeout_is_drawn_as_a_range() -> None:
    rig = Rig().healthy()
    rig.server("n1", "down", "killed")
    rig.wait(5.2)
    scene = look(rig)
    assert mentions(snapshotted(words(rig)), "n1", "n2", "n3")
    timer, began = mark(scene, "timer/n2"), rig.group.members["n2"].last_append_at
    assert isinstance(timer, Path) and timer.span == pytest.approx((began, began + 9), abs=0.001)
    assert mark(scene, "timer/n2/band").opacity < 1
    assert mentions(texts(scene), "5.2 s")
    assert not [m for m in walk(scene.marks) if m.key.startswith("timer/n1")]
    rig.wait(60)  # far beyond the end of the timer
    look(rig)
