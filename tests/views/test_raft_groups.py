"""Which group the raft view shows, and how it summarises the others."""

from __future__ import annotations

import pytest

from natslab.drawing.scene import walk
from natslab.tape.event import Leader, Quorum, Server, Snap
from natslab.views import raft
from natslab.views.raft.state import leader_of
from natslab.views.raft.summary import format_role
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted
from tests.views.rafts import Rig, look, meta, texts, told, words


def test_default_is_meta_group_with_others_listed() -> None:
    rig = Rig(of=()).healthy()
    meta(rig, 2)
    scene = look(rig)
    assert mentions(snapshotted(raft.describe(rig.state)[0]), "n2", 3, 40)
    assert {"ORDERS", "S0", "S1"} <= set(texts(scene))
    rig.state.selection = f"group/{rig.name}"
    assert mentions(snapshotted(raft.describe(rig.state)[0]), "n1", "ORDERS", 1)
    look(rig)


def test_default_is_the_only_stream() -> None:
    rig = Rig(of=()).healthy()
    meta(rig, 0)
    rig.tell(Snap(place="n1", what="group", data={
        "group": "C-R3F-billing", "type": "consumer", "stream": "ORDERS", "consumer": "billing",
        "peers": rig.names,
    }))  # fmt: skip
    rig.tell(Leader(group="C-R3F-billing", leader="n2", term=1))
    scene = look(rig)
    assert mentions(snapshotted(raft.describe(rig.state)[0]), "n1", "ORDERS", 1)
    assert mentions(texts(scene), "ORDERS", "billing")
    rig.state.selection = "group/_meta_"
    assert mentions(snapshotted(raft.describe(rig.state)[0]), 3)
    assert "ORDERS" in texts(look(rig)), "and from there back to the stream"
    rig.state.selection = ""
    meta(rig, 1)
    snapshotted(raft.describe(rig.state)[0])  # with two streams, neither is the default


def test_single_replica_stream_is_not_the_default() -> None:
    rig = Rig(of=(), peers=["n1"]).healthy()
    meta(rig, 0)
    snapshotted(raft.describe(rig.state)[0])
    look(rig)


def test_problem_in_another_group_is_mentioned() -> None:
    rig = Rig(of=()).healthy()
    meta(rig, 0)
    assert "meta" not in words(rig)
    rig.server("n2", "down", "kill")  # it led only the meta group
    assert mentions(snapshotted(raft.describe(rig.state)), "n1", 1, "n2", 2, 3)
    scene = look(rig)
    snapshotted([row[:2] for row in raft.table(rig.state).rows])
    assert "none" in texts(scene)
    rig.state.selection = "group/_meta_"
    snapshotted(raft.describe(rig.state)[1])
    look(rig)
    rig.state.selection = ""
    rig.isolate("n1")
    snapshotted(raft.describe(rig.state)[1])
    look(rig)


def test_isolated_leader_is_a_problem_naming_two_groups() -> None:
    rig = Rig(of=()).healthy()
    meta(rig, 9)
    rig.isolate("n2")
    assert mentions(snapshotted(raft.describe(rig.state)[0]), "n2", 1, 3)
    assert mentions(snapshotted(raft.describe(rig.state)[1]), "S0", "S1")
    look(rig)
    rig.link("n1", "n2", "open")
    rig.link("n2", "n3", "open")
    rig.tell(Leader(group="S-R3F-00000008", leader="n2", term=3))
    rig.tell(Quorum(group="S-R3F-00000008", lost=True))
    assert mentions(snapshotted(raft.describe(rig.state)[1]), "S8")
    assert "S8" in texts(look(rig)), "it has a row before those that are well"


def test_many_groups_are_a_list_with_the_meta_group_first() -> None:
    rig = Rig(of=()).healthy()
    meta(rig, 60)
    rig.tell(Snap(place="n3", what="raft", data={
        "group": "S-R3F-00000050", "state": "FOLLOWER", "term": 3, "leader": "n2", "committed": 20,
        "pindex": 20, "pterm": 3, "peers": {},
    }))  # fmt: skip
    rig.wait(3)
    rig.tell(Snap(place="n3", what="raft", data={
        "group": "S-R3F-00000050", "state": "FOLLOWER", "term": 3, "leader": "n2", "committed": 20,
        "pindex": 20, "pterm": 3, "peers": {},
    }))  # fmt: skip
    scene = look(rig)
    assert mentions(snapshotted(raft.describe(rig.state)[0]), 62)
    table = raft.table(rig.state)
    rows = table.rows
    snapshotted(rows[0][0])
    assert len(rows) == 41
    assert mentions(rows[-1][0], 62)
    assert table.apart == [table.keys[0], table.keys[-1]], (
        "a person who sorts them leaves these where they are"
    )
    assert ["20", "n3"] in [row[-2:] for row in rows]
    assert any(mentions(text, "n3", 20) for text in texts(scene))
    assert mentions(texts(scene), 22)


def test_too_many_servers_for_a_ring_are_listed() -> None:
    rig = Rig(9).healthy(2)
    scene = look(rig)
    assert [m.key for m in walk(scene.marks) if m.key.startswith("group/") and "/" not in m.key[6:]]
    snapshotted(raft.describe(rig.state)[0])


def test_servers_without_a_replica_are_outside() -> None:
    rig = Rig(5, peers=["n1", "n2", "n4"]).healthy()
    scene = look(rig)
    assert mentions(texts(scene), "ORDERS", "n1", "n2", "n4", "n3")
    assert not [m for m in walk(scene.marks) if m.key == "srv/n3"]


def test_summary_explains_a_missing_group() -> None:
    state = raft.start(("ORDERS",))
    assert mentions(snapshotted(raft.describe(state)[0]), "ORDERS")
    check(raft, state)
    raft.fold(state, Server(name="n1", state="up"))
    raft.fold(state, Snap(place="n1", what="stream", data={"name": "ORDERS", "config": {"num_replicas": 1}}))
    assert mentions(snapshotted(raft.describe(state)[0]), "ORDERS")
    raft.fold(state, Server(name="n1", state="down"))
    snapshotted(raft.describe(state)[0])
    check(raft, state)
    alone = raft.start()
    check(raft, alone)
    raft.fold(alone, Server(name="n1", state="up"))
    snapshotted(raft.describe(alone)[0])
    check(raft, alone)
    gone = Rig()
    gone.healthy()
    gone.tell(Snap(place="n1", what="stream", data={"name": "ORDERS", "gone": True}))
    assert mentions(snapshotted(raft.describe(gone.state)[0]), "ORDERS")
    # The suggested command must run unchanged: it has a subject and as many replicas as possible.
    line = "%js stream add ORDERS --subjects 'orders.>'"
    assert raft.describe(gone.state)[1].endswith(f"{line} --defaults")
    meta(gone, 0)
    assert raft.describe(gone.state)[1].endswith(f"{line} --replicas 3 --defaults")
    check(raft, gone.state)


def test_reports_are_used_without_raft_messages() -> None:
    rig = Rig()
    rig.tell(Snap(place="n1", what="group", data={
        "group": rig.name, "type": "stream", "stream": "ORDERS", "peers": rig.names, "by": "monitoring",
    }))  # fmt: skip
    rig.term, rig.leader = 4, "n2"
    rig.logs = {"n1": [1, 1, 4], "n2": [1, 1, 4, 4], "n3": [1, 1, 4, 4]}
    rig.commits = {"n1": 3, "n2": 4, "n3": 4}
    for name in rig.names:
        rig.report(name)
    group = rig.group
    assert (group.leader, group.term, group.commit, group.quorum) == ("n2", 4, 4, 2)
    assert group.acked_indexes == {"n1": 3, "n3": 4}
    scene = look(rig)
    snapshotted(scene.sources)
    rig.term, rig.leader = 5, "n3"
    rig.report("n3")
    rig.report("n1", voted_for="n3")
    assert (group.leader, group.members["n1"].voted) == ("n3", "n3")
    snapshotted(format_role(rig.state, group, group.members["n2"]))
    rig.report("n2")
    assert mentions(snapshotted(told(rig)[-1]), "n2", 5)


def test_stale_report_does_not_undo_observed_entries() -> None:
    rig = Rig().healthy()
    rig.publish()
    rig.report("n2", pindex=6, committed=5)
    assert rig.group.members["n2"].log.last == 7
    rig.wait(5)
    rig.report("n2", pindex=6, committed=5)
    assert rig.group.members["n2"].log.last == 6, "it says so for longer than a report is on its way"


@pytest.mark.parametrize("server", ["n1", "n2"])
def test_reports_that_trail_a_growing_log_discard_nothing(server) -> None:
    rig = Rig().healthy()
    for last in range(7, 11):
        rig.publish()
        rig.report(server, pindex=last - 1, committed=last - 2)
        assert rig.group.members[server].log.last == last
    assert not [line for line in rig.group.story if line.what == "drop"]


def test_second_report_confirms_a_shorter_log_unless_it_is_catching_up() -> None:
    rig = Rig().healthy()
    rig.publish()
    rig.publish()
    for reported, shown in (6, 8), (7, 8), (6, 6):
        rig.report("n2", pindex=reported, committed=5)
        assert rig.group.members["n2"].log.last == shown


def test_late_deletion_report_keeps_the_group_of_a_recreated_stream() -> None:
    rig = Rig().healthy()
    for old_group in ("S-R3F-old", ""):
        rig.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True, "raft_group": old_group}))
        assert rig.name in rig.state.groups
    rig.tell(Snap(what="stream", data={"name": "ORDERS", "gone": True, "raft_group": rig.name}))
    assert rig.name not in rig.state.groups


def test_recreated_stream_gets_a_new_group() -> None:
    rig = Rig().healthy()
    rig.tell(Snap(place="n1", what="group", data={
        "group": "S-R3F-new", "type": "stream", "stream": "ORDERS", "peers": rig.names,
    }))  # fmt: skip
    assert [g.name for g in rig.state.groups.values() if g.stream == "ORDERS"] == ["S-R3F-new"]
    assert leader_of(rig.state, rig.group) is None
    look(rig)
