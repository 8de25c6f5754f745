"""The raft view on three real servers, checked against what they did and what they report."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab.commands.run import parse
from natslab.drawing.scene import walk
from natslab.playback.view import View
from natslab.views import raft
from natslab.views.raft import analysis
from natslab.views.raft.state import is_up, leader_of
from tests.kit.replicas import Trio, play, trio
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed

pytestmark = [pytest.mark.slow, pytest.mark.live_pictures]


@pytest.fixture(scope="module")
def three() -> Iterator[Trio]:
    with trio() as made:
        yield made


def agrees(three: Trio) -> bool:
    """Whether each running server's RAFT report matches the view's state."""
    state, group = three.state, three.group
    for name in group.peers:
        if not is_up(state, name):
            continue
        said, one = three.says(name), group.members[name]
        mine = (one.role, one.term, one.log.last, one.log.term(one.log.last), one.commit)
        theirs = tuple(said.get(key, 0) for key in ("state", "term", "pindex", "pterm", "committed"))
        if mine != (theirs[0].lower(), *theirs[1:]):
            return False
    return True


def test_view_matches_servers_after_cut_kill_and_freeze(three: Trio) -> None:
    play(three)
    three.until(lambda: agrees(three))
    check(raft, three.state)
    group = three.group
    assert all(m.log.agrees(group.members[group.leader].log) == group.last for m in group.members.values())
    assert sum(e.messages for e in group.entries.values() if e.done >= 0) == 6, "one of seven was not stored"
    stored = [s for e in group.entries.values() for s in e.seqs]
    assert stored == sorted(stored)
    frozen, thawed = [line for line in group.story if line.what == "server"][-2:]
    assert frozen.of == thawed.of and is_up(three.state, *thawed.of)
    film = parse("natslab picture raft ORDERS --film").run()
    assert repr(film).startswith("[raft] ") and mentions(repr(film).partition("\n")[0], "n1", "n2", "n3")
    assert [row.split()[1] for row in repr(film).split("\n")[3:]] == ["healthy", "silence", "votes", "after"]


def test_step_down_elects_a_leader_in_the_next_term(three: Trio) -> None:
    before = three.leader
    term = three.group.term
    parse("js stream cluster step-down ORDERS").run()
    three.elected(before)
    group = three.group
    won = next(e for e in reversed(group.elections) if e.won)
    assert (won.before, won.term) == (before, term + 1)
    newest = {line.what: line for line in group.story}
    assert (newest["down"].of, newest["ask"].of) == ([before], [won.candidate])
    assert mentions(newest["ask"].text, term + 1, before)
    scene = raft.draw(three.state)
    assert scene.burst is not None
    assert not scene.burst.auto
    three.until(lambda: agrees(three))


def test_every_action_is_a_valid_command(three: Trio) -> None:
    state = three.state
    for seen in (raft.draw(state),):
        lines = {action.line for mark in walk(seen.marks) for action in mark.actions}
        assert {"natslab kill n1", "natslab cut n1 n2", "js stream cluster step-down ORDERS"} <= lines
        for line in lines:
            parse(line)  # raises if the command is invalid
    first, second = three.group.peers[:2]
    parse(f"natslab cut {first} {second}").run()
    state = three.state
    (wire,) = [m for m in walk(raft.draw(state).marks) if m.key == f"link/{first}|{second}"]
    assert [a.line for a in wire.actions] == [f"natslab heal {first} {second}"]
    parse(wire.actions[0].line).run()
    three.until(lambda: three.state.wires[f"{first}|{second}"].connected)


def test_quorum_is_lost_and_regained(three: Trio) -> None:
    three.even()
    leader = three.leader
    first, second = three.followers
    three.lab.server(first).kill()
    three.lab.server(second).freeze()
    assert not three.publish(leader, timeout=1.0)
    assert not any(side.has_quorum for side in analysis.find_partitions(three.state, three.group))
    assert {row[0] for row in three.view.table().rows if "last known" in row[1]} == {first, second}
    three.until(lambda: len(analysis.uncommitted_entries(three.group)) == 1)
    three.until(lambda: any(line.what == "timeout" for line in three.group.story))
    check(raft, three.state)
    three.until(lambda: three.group.lost, 40)
    three.lab.server(second).thaw()
    three.until(lambda: not three.group.lost, 40)
    three.lab.server(first).restart()
    three.even()
    three.until(lambda: agrees(three))


def test_the_meta_group_and_a_consumer_have_rings_of_their_own(three: Trio) -> None:
    parse("js consumer add ORDERS billing --pull --defaults --replicas 3").run()

    def led_group(view: View) -> str | None:
        state = view.state
        group = analysis.focused_group(state)
        return group.title if group and leader_of(state, group) else None

    billing = three.lab.view("raft", "ORDERS", "billing")
    three.until(lambda: led_group(billing) == "ORDERS > billing")
    check(raft, billing.state)
    every = three.lab.view("raft")
    three.until(lambda: led_group(every) == "ORDERS")
    state = every.state
    others = analysis.other_groups(state, state.group("ORDERS"))
    assert sorted(group.type for group in others) == ["consumer", "meta"]
    assert {analysis.group_key(group) for group in others} <= set(keyed(check(raft, state)))
    meta = three.lab.view("raft", "meta")
    three.until(lambda: led_group(meta) == state.groups["_meta_"].title)
    picture = three.lab.view("raft", "ORDERS").picture()
    assert repr(picture).startswith("[raft] ") and mentions(repr(picture), *raft.table(state).columns)


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_failure_votes_and_leader_are_always_in_order() -> None:
    with trio() as three:
        for _ in range(20):
            dead = three.leader
            n = three.group.lines
            three.lab.server(dead).kill()
            three.elected(dead)
            assert three.publish()
            new = [line for line in three.group.story if line.id > n]
            kinds = [line.what for line in new]
            assert kinds.index("server") < kinds.index("ask") < kinds.index("grant"), three.told()
            assert kinds.index("grant") < len(kinds) - 1 - kinds[::-1].index("lead"), three.told()
            won = next(e for e in reversed(three.group.elections) if e.won)
            assert won.candidate == three.leader
            assert len(won.granted()) >= 2
            three.lab.server(dead).restart()
            three.even()
            three.until(lambda: agrees(three))
