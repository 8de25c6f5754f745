"""The raft view in rarer situations: reports without messages, changing members, and odd elections."""

import pytest

from natslab.tape.event import Conn, End, Leader, Link, Pub, Quorum, Raft, Snap, Store
from natslab.views import raft
from natslab.views.raft.analysis import count_spare, uncommitted_entries
from natslab.views.raft.columns import choose_columns
from natslab.views.raft.state import MAX_GROUPS, Log, open_election
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.rafts import Rig, meta


def picture(rig):
    rig.state.mode = "paused"
    return keyed(check(raft, rig.state))


def described(rig):
    return snapshotted(raft.describe(rig.state))


def story(rig, count):
    """Return the kind and subjects of the newest lines of the story, and snapshot their text."""
    lines = rig.group.story[-count:]
    snapshotted([line.text for line in lines])
    return [(line.what, line.of) for line in lines]


def members(rig, *peers):
    data = {"group": rig.name, "type": "stream", "stream": "ORDERS", "peers": list(peers)}
    rig.tell(Snap(place="n1", what="group", data=data))


# --- elections


def test_a_leader_that_grants_a_vote_steps_down():
    rig = Rig().healthy()
    rig.ask("n2", 2)
    rig.grant("n1", "n2")
    assert rig.group.members["n1"].role == "follower"
    assert story(rig, 2) == [("down", ["n1"]), ("grant", ["n1"])]


def test_refusals_name_a_later_term_or_another_vote():
    rig = Rig(5).healthy()
    rig.server("n1", "down")
    assert rig.group.members["n1"].role == ""
    rig.ask("n2", 2)
    rig.grant("n4", "n2")
    rig.ask("n3", 2)
    rig.grant("n4", "n3", ok=False)
    assert mentions(rig.group.story[-1].text, "n4", "n2")
    rig.say("voted", "n5", "n3", term=7, ok=False)
    assert story(rig, 2) == [("refuse", ["n4"]), ("refuse", ["n5"])] and mentions(rig.group.story[-1].text, 7)


def test_stale_requests_and_unasked_votes_are_ignored():
    rig = Rig().healthy()
    rig.say("vote", "n2", "n3", term=0)
    rig.say("voted", "n3", "n2", term=1, ok=True)
    assert rig.group.members["n2"].role == "follower" and open_election(rig.group) is None


@pytest.mark.parametrize("end", ["down", "frozen", "follower"])
def test_an_election_ends_with_its_candidate(end):
    rig = Rig().healthy()
    rig.server("n1", "down")
    rig.server("n3", "frozen")
    rig.ask("n2", 2)
    assert mentions(described(rig), "n2", 2) and open_election(rig.group)
    if end == "follower":
        rig.report("n2", leader="")
    else:
        rig.server("n2", end)
    assert open_election(rig.group) is None


def test_no_leader_between_transfer_and_election():
    rig = Rig().healthy()
    rig.append(ops=["leader transfer"])
    handed_over = described(rig)
    rig.wait(3)
    assert described(rig) != handed_over and mentions(handed_over, "n1", "n2", "n3")


def test_an_old_leader_remains_when_the_new_one_dies():
    rig = Rig().healthy()
    rig.isolate("n1")
    rig.wait(6)
    rig.elect("n2", 2)
    assert mentions(described(rig), "n1", "n2")
    rig.server("n2", "down")
    assert mentions(described(rig)[0], "n1", 2)


# --- reports


def test_reports_alone_give_members_leader_and_candidate():
    rig = Rig()
    rig.name, rig.term, rig.leader = "_meta_", 1, "n2"
    rig.report("n1", voted_for="n2")
    group = rig.state.groups["_meta_"]
    assert (group.type, group.peers, group.leader) == ("meta", rig.names, "n2")
    rig.term, rig.leader = 2, ""
    rig.report("n3", state="CANDIDATE")
    rig.report("n1")
    assert (open_election(group).candidate, group.members["n3"].role, group.members["n1"].voted) == (
        "n3",
        "candidate",
        "",
    )
    rig.tell(Snap(place="n3", what="raft", data={"group": "_meta_", "gone": True}))
    assert group.members["n3"].role == ""
    rig.tell(Snap(place="n3", what="group", data={"group": "_meta_", "gone": True}))
    assert "_meta_" not in rig.state.groups


@pytest.mark.parametrize("order", [("n1", "n2"), ("n2", "n1")])
def test_inferred_entries_are_committed_whichever_replica_reports_first(order):
    rig = Rig().healthy()
    rig.wait(6)
    for name in order:
        rig.report(name, pindex=10, last=10, committed=9)
    assert [entry.index for entry in uncommitted_entries(rig.group)] == [10]


def test_a_reported_log_replaces_entries_that_were_never_committed():
    rig = Rig().healthy()
    rig.isolate("n1")
    for _ in range(3):
        rig.publish()
    rig.wait(6)
    rig.report("n1", pindex=9, pterm=2, term=2, state="FOLLOWER", leader="")
    assert rig.group.members["n1"].log.term(9) == 2
    assert [line.of for line in rig.group.story if line.what == "drop"] == [["n1", "9", "9"]]


def test_entries_dropped_bit_by_bit_are_one_line():
    rig = Rig().healthy()
    rig.isolate("n1")
    for _ in range(3):
        rig.publish()
    rig.wait(6)
    rig.report("n1")
    for last in (8, 7):
        rig.wait(6)
        rig.report("n1", pindex=last)
    assert story(rig, 1) == [("drop", ["n1", "8", "9"])]
    rig.elect("n2", 2)
    rig.publish()
    snapshotted([line.text for line in rig.group.story if line.what in ("commit", "drop")])


def test_log_copy_keeps_old_terms_and_index_0_clears():
    log, other = Log(), Log()
    log.put(2, 1)
    other.put(5, 2)
    log.copy_from(other, 6)
    assert (log.term(2), log.term(6)) == (1, 2)
    log.put(0, 0)
    assert (log.last, log.runs) == (0, [])


def test_events_of_unknown_or_too_many_groups_are_ignored():
    rig = Rig().healthy()
    for n in range(MAX_GROUPS):
        rig.tell(Leader(group=f"G{n}", leader="n1"))
    lines = rig.group.lines
    for event in (
        Leader(group="extra", leader="n1"),
        Quorum(group="extra", lost=True),
        Raft(group="extra", what="vote", a="n1", b="n2"),
        Snap(place="n1", what="raft", data={"group": "extra"}),
        Quorum(group=rig.name, lost=False),
    ):
        rig.tell(event)
    rig.server("n1", "up")
    assert len(rig.state.groups) == MAX_GROUPS and rig.group.lines == lines
    rig.tell(Snap(place="n1", what="group", data={"group": "extra"}))
    assert "extra" in rig.state.groups


# --- members and links


def test_replicas_move_and_a_removed_leader_no_longer_leads():
    rig = Rig(4, peers=["n1", "n2", "n3"]).healthy()
    rig.server("n4", "frozen")
    rig.server("n4", "up")
    rig.server("n1", "removed")
    for other in ("n2", "n3", "n4"):
        rig.link("n1", other, "removed")
    assert "n1" not in rig.state.servers and sorted(rig.state.wires) == ["n2|n3", "n2|n4", "n3|n4"]
    marks = picture(rig)
    assert marks["link/n1|n2"].actions == []
    members(rig, "n2", "n3", "n4")
    assert story(rig, 3) == [("server", ["n1"]), ("peers", ["n4"]), ("peers", ["n1"])]
    assert rig.group.leader == ""


def test_a_single_replica_has_no_quorum_bar():
    rig = Rig(peers=["n1"])
    rig.term, rig.leader, rig.logs, rig.commits = 1, "n1", {"n1": [1, 1]}, {"n1": 1}
    rig.report("n1")
    assert "quorum" not in picture(rig)


def test_frozen_servers_are_named_until_none_is_left():
    rig = Rig().healthy()
    rig.server("n1", "frozen")
    rig.server("n2", "frozen")
    rig.link("n2", "n3", "open")
    rig.tell(Link(a="n2", b="n3", connected=False))
    picture(rig)
    assert all(mentions(row[1], "frozen") for row in raft.table(rig.state).rows[:2])
    rig.server("n3", "frozen")
    picture(rig)
    assert mentions(raft.describe(rig.state), "frozen", 6)


@pytest.mark.parametrize(
    ("servers", "part"), [(4, ("n1", "n3")), (5, ("n1", "n3")), (6, ("n1", "n2", "n4"))], ids=str
)
def test_partition_of_non_adjacent_servers(servers, part):
    rig = Rig(servers).healthy(2)
    rig.isolate(*part)
    cut = [
        mark
        for key, mark in picture(rig).items()
        if key.startswith("link/") and mark.state.get("state") == "cut"
    ]
    assert len(cut) == len(part) * (servers - len(part))


def test_lost_replies_count_and_proposals_show_only_live():
    rig = Rig().healthy()
    rig.link("n1", "n3", "held")
    rig.say("appended", "n3", "n1", index=6, ok=True)
    assert rig.group.gone["n3>n1"].answers == 1
    rig.wait(3)
    rig.say("propose", "n2", "n1")
    rig.state.mode = "paused"
    assert not raft.draw(rig.state).flights
    rig.say("catchup", "n3", "n2", index=5, entries=1)
    rig.state.mode = "live"
    (catch_up,) = snapshotted([f.title for f in raft.draw(rig.state).flights if mentions(f.title, 6)])
    assert mentions(catch_up, "n1", "n2", 6), "the leader sends it, whoever wrote it first"


def test_columns_reach_back_to_a_follower_that_is_a_little_behind():
    rig = Rig().healthy(10)
    rig.isolate("n3")
    shown = []
    for _ in range(16):
        rig.publish()
        shown.append([(column.a, column.b) for column in choose_columns(rig.state, rig.group)])
    assert all((10, 10) in columns for columns in shown)
    snapshotted([" ".join(str(a) if a == b else "…" for a, b in columns) for columns in shown])


# --- publishes


def test_publishes_end_when_they_are_refused_or_answered():
    rig = Rig().healthy()
    for message in ("full", "plain"):
        rig.tell(Pub(id=message, client="shop", subject="orders.new", reply="_INBOX.1", timeout=5.0))
    assert rig.state.asks["full"].place == "n1"
    rig.tell(End(of="trace", id="full", outcome="timeout"))
    rig.tell(Store(stream="ORDERS", id="full", client="shop", code=10077, error="maximum messages exceeded"))
    assert rig.state.asks["full"].outcome == "refused"
    assert mentions(rig.group.story[-1].text, "maximum messages exceeded")
    rig.tell(End(of="request", id="plain", outcome="answered"))
    assert "plain" not in rig.state.asks


def test_places_of_clients_are_bounded():
    rig = Rig()
    for n in range(500):
        rig.tell(Conn(client=f"c{n}", place="n1"))
    assert len(rig.state.places) == 500 and "shop" not in rig.state.places


# --- which group


def test_a_name_chooses_the_meta_group_or_a_consumer():
    rig = Rig(of=("meta",)).healthy()
    meta(rig, 1)
    assert mentions(described(rig)[0], "n2", 3, 40)
    rig.state.of = ("S0",)
    assert mentions(described(rig)[0], "S0")
    rig.state.of = ("ORDERS", "billing")
    assert mentions(described(rig)[0], "billing", "ORDERS")


def test_a_list_names_groups_without_a_leader_and_keeps_the_meta_group():
    rig = Rig(of=()).healthy()
    meta(rig, 45)
    rig.tell(Leader(group="_meta_", leader="n1", term=4))
    rig.server("n2", "down")
    assert mentions(described(rig)[0], "S0", 42)
    assert raft.table(rig.state).keys[0] == "group/_meta_"


def test_a_later_term_ends_an_election_and_clears_votes():
    rig = Rig().healthy()
    rig.server("n1", "down")
    rig.ask("n2", 2)
    rig.grant("n3", "n2")
    rig.ask("n3", 3)
    assert [election.is_over for election in rig.group.elections[-2:]] == [True, False]
    rig.say("append", "n2", "n3", term=4, index=6, last_term=1, commit=6)
    assert rig.group.elections[-1].is_over and rig.group.members["n3"].voted == ""


def test_reply_over_a_slow_link_counts_on_arrival():
    rig = Rig().healthy()
    rig.link("n1", "n3", "delayed", 1.0)
    rig.publish()
    assert rig.group.acked_indexes["n3"] == 6
    rig.wait(3)
    rig.say("append", "n1", "n2", index=7, last_term=1, commit=7)
    assert rig.group.acked_indexes["n3"] == 7


def test_a_merged_line_of_the_story_leads_to_its_last_event():
    rig = Rig().healthy()
    rig.isolate("n1")
    assert rig.group.story[-1].n == rig.n


def report_peers(rig, *peers):
    data = {"group": rig.name, "type": "stream", "stream": "ORDERS", "consumer": "", "peers": list(peers)}
    rig.tell(Snap(place="n1", what="group", data=data))
    return [(line.of[0], line.of[0] in rig.group.peers) for line in rig.group.story if line.what == "peers"]


def test_a_server_that_joins_before_its_report_has_not_left():
    rig = Rig(peers=["n1"])
    for follower in ("n2", "n3"):
        rig.tell(Raft(group=rig.name, what="append", a="n1", b=follower, term=1))
    assert report_peers(rig, "n1", "n2") == [("n2", True)]
    assert report_peers(rig, "n1", "n2", "n3") == [("n2", True), ("n3", True)]


def test_last_messages_do_not_bring_a_removed_peer_back():
    rig = Rig(4, peers=["n1", "n2", "n3"])
    report_peers(rig, "n1", "n2", "n4")
    rig.tell(Raft(group=rig.name, what="append", a="n1", b="n3", term=1))
    for place in ("n3", "n2"):
        peers = {name: {} for name in rig.names if name != place}
        rig.tell(
            Snap(place=place, what="raft", data={"group": rig.name, "state": "FOLLOWER", "peers": peers})
        )
    rig.tell(Leader(group=rig.name, leader="n3", term=1))
    assert rig.group.peers == ["n1", "n2", "n4"]


@pytest.mark.parametrize(
    ("servers", "cuts", "down", "spare"),
    [
        (3, [], [], 1),
        (3, ["23"], [], 0),
        (5, ["23"], [], 2),
        (5, ["23", "24", "34"], [], 1),
        (5, ["23", "24", "34", "25"], [], 1),
        (5, ["23", "24", "34"], ["n5"], 0),
        (5, [], ["n5"], 1),
    ],
)
def test_failures_that_a_group_survives_allow_for_cut_links(servers, cuts, down, spare):
    rig = Rig(servers)
    for a, b in cuts:
        rig.link(f"n{a}", f"n{b}", "cut")
    for name in down:
        rig.server(name, "down")
    assert count_spare(rig.state, rig.group) == spare
