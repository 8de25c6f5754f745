"""The events view: rarer advisories, repeats, and what it leaves out."""

from natslab.tape.event import Conn, Link, Mark, Quorum, Server
from natslab.views import events
from natslab.views.events.text import format_entry
from tests.kit.wording import mentions
from tests.views.pictures import snapshotted
from tests.views.replay import Replay


def advisory(replay, kind, after=5, **data):
    return replay.snap("advisory", {"type": f"io.nats.jetstream.advisory.v1.{kind}", **data}, after=after)


def entries(replay):
    """Return kind and verb of the entries after the start of n1, and snapshot their text."""
    snapshotted([format_entry(entry) for entry in replay.state.entries[1:]])
    return [(entry.kind, entry.verb) for entry in replay.state.entries[1:]]


def test_advisories_and_audited_requests_become_entries():
    replay = Replay(events)
    advisory(replay, "consumer_pause", stream="JOBS", consumer="dd", paused=True)
    advisory(replay, "domain_leader_elected", leader="yrzKKRBu")
    advisory(replay, "server_out_of_space", server="n1")
    for request in (
        "STREAM.LEADER.STEPDOWN.JOBS",
        "CONSUMER.LEADER.STEPDOWN.JOBS.dd",
        "STREAM.PEER.REMOVE.JOBS",
    ):
        advisory(replay, "api_audit", subject=f"$JS.API.{request}")
    for after in (5, 0.1):
        advisory(replay, "stream_action", after, stream="JOBS", action="modify")
    kinds = [kind for kind, _ in entries(replay)]
    assert kinds == ["consumer", "health", "leader", "leader", "stream", "stream"]
    assert mentions(format_entry(replay.state.entries[-1]), "JOBS", 2)


def test_repeats_and_the_labs_own_clients_are_left_out():
    replay = Replay(events).add(
        Server(name="n1", state="up"),
        Conn(client="watcher", place="n1", account="SYS"),
        Link(a="n1", b="n2", connected=True),
        Link(a="n1", b="n2", state="removed"),
        Quorum(group="S-R3F-x", lost=False),
        Quorum(group="S-R3F-x", lost=True),
        after=5,
    )
    replay.snap("group", {"group": "S-R3F-x", "stream": "JOBS"}).add(
        Quorum(group="S-R3F-x", lost=True), after=5
    )
    assert entries(replay) == [("wire", "connected"), ("leader", "quorum lost")]
    assert not replay.state.wires and len(replay.state.lives) == 1


def test_many_servers_are_counted_and_long_sentences_list_fewer_names():
    replay = Replay(events).add(*(Conn(client=f"c{n}", place=f"n{n}") for n in range(5)))
    assert entries(replay) == [("client", "connected")] and not mentions(
        format_entry(replay.state.entries[1]), "n4"
    )
    names = [f"frankfurt-rack-{n}" for n in range(7)]
    replay.add(*(Link(a=names[0], b=name, state="cut") for name in names[1:]), after=0.01)
    headline = snapshotted(events.describe(replay.state)[0])
    assert names[2] in headline and names[3] not in headline and "…" not in headline


def test_a_vanished_attached_server_and_a_lab_that_is_down():
    attached = Replay(events, is_attached=True).server("n1", "removed", after=5)
    assert entries(attached) != entries(Replay(events).server("n1", "removed", after=5))
    Replay(events, "faults").add(Mark(what="run", text="x")).server("n1", "frozen").check("n1", "frozen")


def test_reconnect_is_a_new_entry_with_details():
    replay = Replay(events).add(
        Conn(client="shop", place="n1"),
        Conn(client="shop", place="n1", state="closed"),
        Conn(client="shop", place="n1"),
        *(Conn(client=name, place="n1", state="lost", why="EOF") for name in ("shop", "web")),
    )
    assert [verb for _, verb in entries(replay)] == ["connected", "closed", "connected", "lost"]
    facts = [mark.state for mark in events.draw(replay.state).marks if mark.state][-1]
    assert {2, "n1", "EOF"} <= set(snapshotted(facts).values())
    replay.add(Conn(client="web", state="closed")).snap("group", {"group": "_meta_"})
    assert list(replay.state.clients) == ["shop"] and not replay.state.groups
