"""The raft view: publishes, entries and the links that carry them."""

from __future__ import annotations

import pytest

from natslab.drawing.scene import Flight, Scene, Text, walk
from natslab.drawing.svg import to_svg
from natslab.tape.event import End, Pub
from natslab.views import raft
from natslab.views.raft.state import reachable_peers
from tests.kit.wording import mentions
from tests.views.pictures import snapshotted
from tests.views.rafts import Rig, look, mark, texts, told

# --- publishes ----------------------------------------------------------------------------------


def test_entries_show_the_outcome_of_each_publish() -> None:
    rig = Rig().healthy()
    rig.publish()
    entry = rig.group.entries["7/1"]
    assert (entry.messages, entry.matched_publishes, entry.seqs) == (1, 1, [6])
    assert mentions(snapshotted(mark(look(rig), "entry/7/1").title), 6)
    rig.isolate("n1")
    open_ = rig.publish()
    snapshotted(mark(look(rig), "entry/8/1").title)
    rig.wait(2)
    rig.timeout(open_)
    assert mentions(snapshotted(told(rig)[-1]), "n1")
    snapshotted(mark(look(rig), "entry/8/1").title)
    rig.refused()
    look(rig)
    assert mentions(snapshotted(told(rig)[-1]), "n1")
    rig.refused()
    assert mentions(snapshotted(told(rig)[-1]), 2)


def test_overdue_uncommitted_entries_are_reported() -> None:
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.publish()
    rig.wait(0.2)
    rig.publish()
    assert mark(look(rig), "entry/8/1/o").classes == "flight fill", "on its way"
    rig.wait(1.2)
    rig.heartbeat()
    assert mentions(snapshotted(told(rig)[-2:]), 7, "n1", 8)
    assert mark(look(rig), "entry/8/1/unanswered")


def test_story_stays_sorted_when_events_arrive_late() -> None:
    rig = Rig().healthy()
    rig.server("n1", "down", "kill")
    rig.refused()
    rig.wait(6)
    asked = rig.t
    rig.elect("n2", 2)
    rig.publish()
    rig.asked += 1
    id_ = f"c/1/{rig.asked}"
    rig.tell(Pub(id=id_, client="shop", subject="orders.new", reply="_INBOX.1", t=asked - 0.03))
    rig.tell(End(of="request", id=id_, client="shop", outcome="no responders", t=asked - 0.02))
    story = rig.group.story
    assert [line.t for line in story] == sorted(line.t for line in story)
    assert mentions(snapshotted(told(rig)[-6:]), "n1", 2, "n2", "6.0", "n3")
    many = story[-5]
    assert many.until == pytest.approx(asked - 0.02)
    assert many.n < story[-4].n, "a click on it does not lead to what came after"
    time = mark(look(rig), f"line/{many.id}/t")
    assert isinstance(time, Text)
    assert time.runs[0][0] == f"{many.t:.3f}–{many.until:.1f}", "it was a while"


def test_story_adds_the_term_to_an_ambiguous_index() -> None:
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.publish()
    rig.wait(1.2)
    rig.heartbeat()
    assert mentions(snapshotted(told(rig)[-1]), 7, "n1"), "there is one 7"
    rig.wait(6)
    rig.elect("n2", 2)
    assert mentions(snapshotted(told(rig)), 7, 1, "n1")
    assert mentions(snapshotted(told(rig)[-1]), 7, 2)
    assert mentions(told(rig), 1, 6)
    rig.isolate("n1", state="open")
    rig.catch_up("n1")
    assert mentions(snapshotted(told(rig)), "n1", 7, 1)


def test_legend_explains_every_kind_of_mark_shown() -> None:
    rig = Rig().healthy()
    rig.server("n3", "down", "kill")
    legend = look(rig).legend
    assert {"done fill", "done fill stale"} <= {e.classes for e in legend}
    assert not any("dead" in e.classes for e in legend), "no entry is divergent"
    snapshotted([(e.word, e.title) for e in legend])
    rig.isolate("n1")
    rig.publish()
    rig.wait(1.5)
    assert all(e.title.endswith(".") for e in look(rig).legend)


def test_down_server_shows_when_it_was_last_seen() -> None:
    rig = Rig().healthy()
    rig.server("n3", "down", "kill")
    rig.wait(1.4)
    assert mentions(texts(look(rig)), f"{rig.t - 1.4:.1f} s")


def test_isolated_leaders_entries_come_from_its_report() -> None:
    """An isolated leader sends its appends to no peer, so they cannot be observed."""
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.tell(Pub(id="c/1/77", client="shop", subject="orders.new", reply="_INBOX.1"))
    rig.logs["n1"].append(1)
    rig.wait(0.4)
    rig.report("n1")
    entry = rig.group.entries["7/1"]
    assert (entry.is_inferred, entry.by, entry.messages, entry.matched_publishes) == (True, "n1", 1, 1)
    snapshotted(mark(look(rig), "entry/7/1").title)
    rig.wait(1.2)
    rig.report("n1")
    assert mentions(snapshotted(told(rig)[-1]), 7, "n1")
    rig.link("n1", "n2", "open")
    rig.say("append", "n1", "n2", index=6, last_term=1, entries=1, ops=["message"], commit=6)
    entry = rig.group.entries["7/1"]
    assert (entry.is_inferred, entry.messages, entry.matched_publishes) == (False, 1, 1)


def test_consumer_entries_are_not_publishes() -> None:
    rig = Rig().healthy()
    rig.append(ops=["delivered", "ack"], count=2)
    snapshotted(mark(look(rig), "entry/7/1").title)
    assert not [m for m in walk(look(rig).marks) if m.key == "entry/7/1/tick"]
    rig.append(ops=["message"] * 8, count=30)
    assert rig.group.entries["8/1"].messages == 30


# --- links --------------------------------------------------------------------------------------


def test_messages_lost_in_a_partition_are_counted() -> None:
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.heartbeat()
    rig.heartbeat()
    scene = look(rig)
    assert [mark(scene, f"link/{pair}").state["lost"] for pair in ("n1|n2", "n1|n3", "n2|n3")] == [2, 2, 0]
    assert scene.controls[-1].line == "natslab heal"
    rig.link("n1", "n2", "open")
    rig.link("n1", "n3", "open")
    assert not rig.group.gone


@pytest.mark.parametrize("servers", [2, 3, 4, 5, 6, 7])
def test_cut_links_are_marked_for_any_partition(servers: int) -> None:
    for part in range(1, servers):
        rig = Rig(servers).healthy(3)
        rig.isolate(*rig.names[:part])
        rig.publish()
        scene = look(rig)
        crossed = [m for m in walk(scene.marks) if m.key.endswith("/fault")]
        assert len(crossed) == part * (servers - part)


def test_held_link_does_not_affect_other_links() -> None:
    rig = Rig().healthy()
    rig.link("n1", "n3", "held")
    rig.beat(2)
    assert mentions(snapshotted(raft.describe(rig.state)), "n1", 1, "n3")
    assert mentions(snapshotted(told(rig)[-1]), "n1", "n3")
    scene = look(rig)
    assert [m.key for m in walk(scene.marks) if m.key.endswith("/fault")] == ["link/n1|n3/fault"]
    group = rig.group
    assert (reachable_peers(rig.state, group, "n1"), reachable_peers(rig.state, group, "n2")) == (
        ["n1", "n2"],
        ["n1", "n2", "n3"],
    )


def test_delayed_link_shows_message_position() -> None:
    rig = Rig().healthy()
    rig.link("n1", "n3", "delayed", 2.0)
    rig.wait(1)
    rig.say("append", "n1", "n3", index=6, last_term=1, commit=6)
    rig.wait(0.1)
    rig.state.mode = "paused"
    near = flight(raft.draw(rig.state), "n1", "n3")
    rig.wait(1.0)
    far = flight(raft.draw(rig.state), "n1", "n3")
    assert near.exact
    assert (far.x - near.x) ** 2 + (far.y - near.y) ** 2 > 20**2
    assert near.t1 is not None
    assert near.t1 - near.t0 == pytest.approx(2.0, abs=0.01)
    assert rig.group.members["n3"].last_append_at == pytest.approx(near.t1, abs=0.001)
    look(rig)


def flight(scene: Scene, a: str, b: str) -> Flight:
    (found,) = [f for f in scene.flights if mentions(f.title, a, b)]
    return found


def test_appends_and_replies_are_drawn_differently() -> None:
    rig = Rig().healthy()
    rig.wait(2)
    index, last = rig.last("n1")
    rig.say("append", "n1", "n2", index=index, last_term=last, entries=3, ops=["message"] * 3, commit=6)
    rig.state.mode = "paused"
    (request,) = raft.draw(rig.state).flights
    assert (request.sign, request.classes, request.end) == ("", "flight fill", "delivered")
    rig.say("appended", "n2", "n1", index=index + 1, ok=True)
    (answer,) = raft.draw(rig.state).flights
    assert (answer.sign, answer.classes) == ("+", "done fill")
    rig.state.mode = "live"
    assert {f.sign for f in raft.draw(rig.state).flights} == {"", "+"}
    rig.wait(1)
    assert [f.key for f in raft.draw(rig.state).flights] == [answer.key], "the headline is about it"
    svg = to_svg(raft.draw(rig.state))
    assert "NaN" not in svg


def test_aggregated_appends_show_their_count() -> None:
    rig = Rig().healthy()
    rig.wait(2)
    rig.say("append", "n1", "n2", index=600, last_term=1, entries=1, ops=["message"], count=312, commit=600)
    (many,) = raft.draw(rig.state).flights
    assert mentions(many.title, 312)
    look(rig)


@pytest.mark.parametrize("servers", [3, 7])
def test_heartbeat_changes_only_the_followers_timers(servers: int) -> None:
    rig = Rig(servers).healthy()
    before = raft.draw(rig.state).marks
    rig.beat(1)
    changed = [m.key for m in raft.draw(rig.state).marks if m not in before]
    assert changed == [f"timer/{name}" for name in rig.names[1:]]
