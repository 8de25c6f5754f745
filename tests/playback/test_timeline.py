"""Links, leaders and other events on the timeline. test_stage_protocol.py tests its binning."""

from __future__ import annotations

from natslab.playback.timeline import MAX_GROUPS, Timeline
from natslab.tape.event import Deliver, Leader, Link, Many, Mark, Pub, Raft, Server
from natslab.tape.tape import Tape
from tests.kit.wording import mentions
from tests.views.pictures import snapshotted


def test_leader_bands_are_for_the_requested_group() -> None:
    tape = Tape()
    track = Timeline(tape)
    for t, name, term in ((1.0, "n1", 1), (1.5, "n1", 1), (6.0, "", 2), (6.1, "n2", 2)):
        tape.append(Leader(t=t, group="S", leader=name, term=term))
    tape.append(Leader(t=7.0, group="M", leader="n3", term=4))
    told = track.update("S")
    assert mentions(snapshotted([(b["t0"], b.get("t1"), b["text"]) for b in told["bands"]]), "n1", 1, "n2", 2)
    assert mentions(snapshotted([(s["glyph"], s["t"], s["text"]) for s in told["signs"]]), "n2", 2)
    assert [b["name"] for b in track.update("M")["bands"]] == ["n3"]
    assert track.update()["bands"] == []
    tape.close()


def test_a_lead_ends_when_the_leader_dies() -> None:
    tape = Tape()
    tape.append(Leader(t=1.0, group="S", leader="n1", term=1))
    tape.append(Server(t=2.0, name="n3", state="down"))
    tape.append(Server(t=3.0, name="n1", state="down"))
    tape.append(Leader(t=9.0, group="S", leader="n2", term=2))
    assert [(b["t0"], b.get("t1")) for b in Timeline(tape).update("S")["bands"]] == [(1.0, 3.0), (9.0, None)]
    tape.close()


def test_simultaneous_link_changes_share_a_marker() -> None:
    tape = Tape()
    track = Timeline(tape)
    for a, b in (("n1", "n2"), ("n1", "n3"), ("n2", "n3")):
        tape.append(Link(t=0.5, a=a, b=b, connected=True))
    tape.append(Link(t=2.0, a="n1", b="n2", state="cut"))
    tape.append(Link(t=2.1, a="n1", b="n3", state="cut"))
    tape.append(Link(t=2.15, a="n1", b="n3", state="cut"))  # nothing new
    tape.append(Server(t=4.0, name="n2", state="frozen"))
    tape.append(Link(t=8.0, a="n2", b="n3", state="held", connected=True))
    tape.append(Link(t=9.0, a="n1", b="n2", state="open"))
    signs = track.update()["signs"]
    assert [row[:2] for row in snapshotted([(s["glyph"], s["name"], s["text"]) for s in signs])] == [
        ("┇", "n1"),
        ("‖", "n2"),
        ("┆", "n2–n3"),
        ("=", "n1–n2"),
    ]
    tape.close()


def test_votes_are_shown_but_heartbeats_are_not() -> None:
    tape = Tape()
    for i in range(5):
        tape.append(Raft(t=1.0 + i, group="S", what="append", a="n1", b="n2"))
    tape.append(Raft(t=9.0, group="S", what="vote", a="n2", b="n3"))
    tape.append(Raft(t=9.5, group="S", what="append", a="n2", b="n3", entries=1))
    assert [beat[1] for beat in Timeline(tape).update()["beats"]] == [9.0, 9.5]
    tape.close()


def painted(*events, group=""):
    """Return the timeline of the events, given as (time, event)."""
    tape = Tape()
    for t, event in events:
        event.t = t
        tape.append(event)
    track = Timeline(tape).update(group)
    tape.close()
    return track


def test_publishes_and_deliveries_close_in_time_share_a_bar() -> None:
    track = painted(
        (1.0, Pub(id="c/1/1", client="a", subject="x")),
        (1.01, Many(client="a", way="pub", subject="x", count=40)),
        (2.0, Many(client="b", way="recv", subject="x", count=40)),
        (3.0, Deliver(stream="S", consumer="c", seq=1)),
        (3.05, Deliver(stream="S", consumer="c", seq=2)),
    )
    assert (track["pubs"], track["beats"]) == ([[2, 1.0, 41]], [[5, 3.0]])


def test_a_labs_start_has_no_sign_but_a_restart_and_a_late_server_do() -> None:
    track = painted(
        (1, Server(name="n1", state="up")),
        (2, Server(name="n1", state="down")),
        (3, Server(name="n1", state="up")),
        (4, Pub(id="", client="a", subject="x")),
        (5, Server(name="n2", state="up")),
    )
    assert [sign["t"] for sign in track["signs"]] == [2, 3, 5]


def test_thaws_checks_and_predictions_have_their_own_markers() -> None:
    track = painted(
        (1, Server(name="n1", state="frozen")),
        (2, Server(name="n1", state="up")),
        (3, Mark(what="check", text="ok")),
        (4, Mark(what="bet", text="copies")),
        (5, Mark(what="run", text="pub")),
    )
    assert [sign["glyph"] for sign in track["signs"]] == ["‖", "▶", "✓", "?"]


def test_unrelated_links_are_counted_and_removal_ignored() -> None:
    track = painted(
        (1, Link(a="n1", b="n2", state="cut")),
        (1.1, Link(a="n3", b="n4", state="cut")),
        (2, Link(a="n1", b="n2", state="removed")),
        (3, Link(a="n1", b="n2", state="open")),
    )
    (sign,) = track["signs"]
    assert mentions(snapshotted(sign["text"]), 2)


def test_a_lead_ends_when_its_server_dies_and_groups_are_bounded() -> None:
    elected = Leader(group="S", leader="n1", term=1)
    (band,) = painted((1, elected), (2, Server(name="n1", state="down")), group="S")["bands"]
    assert (band["t0"], band["t1"]) == (1, 2)
    others = [(1, Leader(group=str(n), leader="n1")) for n in range(MAX_GROUPS)]
    assert painted(*others, (2, elected), group="S")["bands"] == []
