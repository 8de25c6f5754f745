"""The raft view: actions, stepping, columns, a recorded run and arbitrary events."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing.scene import Mark, walk
from natslab.drawing.svg import to_svg
from natslab.playback.player import Player
from natslab.playback.scene_diff import MAX_DELTA_SIZE, MAX_SCENE_SIZE, SceneEncoder
from natslab.tape.event import Event, Leader, Link, Pub, Quorum, Raft, Server, Snap
from natslab.tape.tape import Tape
from natslab.views import raft
from natslab.views.raft.columns import MAX_COLUMNS, choose_columns
from tests.kit.replicas import TAPE
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted
from tests.views.rafts import Rig, look, mark, texts

# --- actions and stepping -----------------------------------------------------------------------


def lines(m: Mark) -> list[str]:
    return [a.line for a in m.actions]


def test_servers_and_links_offer_fault_commands() -> None:
    rig = Rig().healthy()
    scene = look(rig)
    assert lines(mark(scene, "srv/n1")) == [
        "natslab kill n1", "natslab freeze n1", "natslab cut --isolate n1",
        "js stream cluster step-down ORDERS",
    ]  # fmt: skip
    assert [a.key for a in mark(scene, "srv/n1").actions] == ["K", "Z", "X", "S"]
    assert lines(mark(scene, "srv/n2"))[:2] == ["natslab kill n2", "natslab freeze n2"]
    assert lines(mark(scene, "link/n1|n2")) == [
        "natslab cut n1 n2", "natslab hold n1 n2", "natslab delay n1 n2 300ms",
    ]  # fmt: skip
    assert [a.cross for a in mark(scene, "link/n1|n2").actions] == [True, False, False]
    rig.isolate("n1")
    rig.server("n2", "frozen")
    rig.server("n3", "down")
    scene = look(rig)
    assert lines(mark(scene, "srv/n1"))[2] == "natslab heal n1"
    assert lines(mark(scene, "srv/n2"))[1] == "natslab thaw n2"
    assert lines(mark(scene, "srv/n3")) == ["natslab restart n3"]
    assert lines(mark(scene, "link/n1|n2")) == ["natslab heal n1 n2"]
    crossed = {m.key for m in walk(scene.marks) if any(a.cross for a in m.actions)}
    assert crossed == {"link/n2|n3"}, "a line cuts what is whole, and heals nothing"


def test_names_that_a_shell_would_split_are_quoted() -> None:
    from natslab.views.raft.actions import step_down_command

    group = raft.Group(name="C-R3F-x", type="consumer", stream="A B", consumer="w>")
    assert step_down_command(group) == "js consumer cluster step-down 'A B' 'w>'"
    assert step_down_command(raft.Group(name="_meta_", type="meta")) == "nats server raft step-down"


def test_story_line_links_to_its_event() -> None:
    rig = Rig().healthy(2)
    scene = look(rig)
    (won,) = [line for line in rig.group.story if line.what == "lead"]
    line = mark(scene, f"line/{won.id}")
    moment = next(e for e in rig.events if e.n == line.at)
    assert isinstance(moment, Raft)
    assert moment.what == "append"


def test_stepping_stops_at_each_story_line() -> None:
    rig = Rig().healthy()
    rig.server("n1", "down", "kill")
    for _ in range(81):
        rig.wait(0.05)
        rig.refused()
    rig.wait(2)
    rig.elect("n2", 2)
    rig.beat(10)
    tape = Tape()
    for event in rig.events:
        tape.append(event)
    player = Player(tape, "raft", ("ORDERS",))

    def step_through(n: int, by: int, far: bool = False) -> list[str]:
        """Step until the position stops changing, and return the newest story line at each stop."""
        out = []
        while len(out) < 99:
            n, before = player.next_stop(n, by, far) or 0, n
            if n == before:
                return out
            group = player.at(n).groups.get(rig.name)
            out.append(group.story[-1].text if group and group.story else "")
        return out

    every = [line.text for line in rig.group.story]
    kinds = [line.what for line in rig.group.story]
    dead = kinds.index("server")
    assert kinds[dead + 2 : dead + 5] == ["ask", "grant", "lead"]
    assert mentions(snapshotted(every)[dead + 1], 81)
    forward = step_through(0, 1)
    assert forward[: len(every)] == every
    assert len(forward) == len(every) + 1, "and then the end of the tape"
    back = step_through(tape.head, -1)
    assert back == [*reversed(every), ""]
    turns = [every[dead], every[dead + 2], every[dead + 4]]
    assert step_through(0, 1, far=True)[-4:-1] == turns, "no election is leapt over"
    assert step_through(tape.head, -1, far=True)[:3] == turns[::-1]


# --- columns ------------------------------------------------------------------------------------


def test_log_columns_scroll_only_when_needed() -> None:
    rig = Rig().healthy(6)
    assert [c.a for c in choose_columns(rig.state, rig.group)] == [1, 2, 3, 4, 5, 6]
    starts = []
    for _ in range(12):
        rig.publish()
        starts.append(choose_columns(rig.state, rig.group)[0].a)
    assert len(set(starts)) == 4
    rig.isolate("n3")
    for _ in range(40):
        rig.publish()
    columns = choose_columns(rig.state, rig.group)
    assert len(columns) <= MAX_COLUMNS
    assert [c for c in columns if c.a != c.b], "what all have, and what is far ahead"
    assert {18, 19, 58} <= {c.a for c in columns}
    assert mentions(texts(look(rig)), 40)


def test_large_numbers_fit() -> None:
    rig = Rig()
    rig.logs = {p: [] for p in rig.peers}
    rig.term, rig.leader = 12_345, "n1"
    for name in rig.names:
        rig.report(name, pindex=1_234_567, pterm=12_345, committed=1_234_560, first=1_000_000)
    scene = look(rig)
    assert any(text.startswith("1 234 5") for text in texts(scene))


# --- a real run ---------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def real() -> Tape:
    return Tape.open(TAPE)


def test_recorded_run_gives_the_expected_story(real: Tape) -> None:
    """A leader was cut off and came back, the next one died, a follower froze: `tests/kit/replicas.py`."""
    state = raft.start(("ORDERS",))
    story = {}
    for event in real.between(0, real.head):
        raft.fold(state, event)
        for group in state.groups.values():
            story |= {line.id: line for line in group.story}
    group = state.group("ORDERS")
    assert [line.of for line in story.values() if line.what == "lead"][-2:] == [["n1"], ["n2"]]
    expected = [
        "wire cut",
        "ask",
        "lead",
        "wire open",
        "follow",
        "drop",
        "caught",
        "server",
        "lead",
        "server",
    ]
    kinds = iter(line.what for line in story.values())
    assert all(kind in kinds for kind in expected), "in this order"
    snapshotted([line.text for line in story.values()])
    assert mentions(snapshotted(raft.describe(state)[0]), 3, 9)
    elections = [e for e in group.elections if e.won and e.before]
    assert all(4.0 <= e.silence <= 11.0 for e in elections), "the timer is 4 to 9 s"


def test_state_matches_last_report_of_each_server(real: Tape) -> None:
    state = raft.start(("ORDERS",))
    reports: dict[str, dict[str, Any]] = {}
    for event in real.between(0, real.head):
        raft.fold(state, event)
        if isinstance(event, Snap) and event.what == "raft" and not event.data.get("gone"):
            reports[event.place] = event.data
    group = state.group("ORDERS")
    for name, said in reports.items():
        one = group.members[name]
        assert (one.term, one.role) == (said["term"], said["state"].lower())
        assert one.log.last >= said["pindex"]
        assert one.commit >= said["committed"]
    assert group.quorum == 2


@pytest.mark.slow
def test_picture_is_valid_throughout_a_recorded_run(real: Tape) -> None:
    state = raft.start(("ORDERS",))
    deltas = SceneEncoder()
    for event in real.between(0, real.head):
        raft.fold(state, event)
        state.mode = "paused" if event.n % 2 else "live"
        scene = check(raft, state)
        size = len(msgspec.json.encode(deltas.frame(scene)))
        assert size < (MAX_SCENE_SIZE if event.n == 1 else MAX_DELTA_SIZE)
    assert not deltas.truncated


def test_seeking_backwards_gives_the_same_scenes(real: Tape) -> None:
    player = Player(real, "raft", ("ORDERS",))
    forth = [to_svg(player.scene(n)) for n in range(1, real.head, 7)]
    back = [to_svg(player.scene(n)) for n in reversed(range(1, real.head, 7))]
    assert forth == back[::-1]


# --- arbitrary events ---------------------------------------------------------------------------

names = st.sampled_from(["n1", "n2", "n3", "n4"])
small = st.integers(0, 9)
times = st.floats(0, 30, allow_nan=False)
kinds = st.sampled_from(["vote", "voted", "append", "appended", "catchup", "propose"])
ops = st.lists(st.sampled_from(["message", "peers", "leader transfer"]))


def report(place: str, t: float, **data: Any) -> Snap:
    return Snap(place=place, t=t, what="raft", data={"group": "S-R3F-x", "peers": {}, **data})


def members(peers: set[str], t: float) -> Snap:
    data = {"group": "S-R3F-x", "type": "stream", "stream": "ORDERS", "peers": sorted(peers)}
    return Snap(place="n1", t=t, what="group", data=data)


anything = st.one_of(
    st.builds(
        Raft, group=st.sampled_from(["S-R3F-x", "_meta_"]), what=kinds, a=names, b=names, term=small,
        index=small, last_term=small, commit=small, entries=st.integers(0, 3), ops=ops, ok=st.booleans(),
        lost=st.sampled_from(["", "held"]), t=times, count=st.integers(1, 400),
    ),
    st.builds(
        Leader, group=st.just("S-R3F-x"), leader=st.sampled_from(["", "n1", "n2", "n9"]), term=small, t=times
    ),
    st.builds(Quorum, group=st.just("S-R3F-x"), lost=st.booleans(), t=times),
    st.builds(
        Link, a=names, b=names, state=st.sampled_from(["open", "cut", "held", "delayed", "removed"]),
        delay=st.floats(0, 2), connected=st.booleans(), t=times,
    ),
    st.builds(
        Server, name=names, t=times,
        state=st.sampled_from(["starting", "up", "down", "frozen", "lame duck", "removed"]),
    ),
    st.builds(
        Pub, id=st.sampled_from(["c/1/1", "c/1/2"]), client=st.just("shop"), subject=st.just("orders.x"),
        reply=st.just("_INBOX.1"), timeout=st.floats(0.1, 5), t=times,
    ),
    st.builds(
        report, place=names, t=times, state=st.sampled_from(["LEADER", "FOLLOWER", "CANDIDATE"]), term=small,
        committed=small, pindex=small, pterm=small, leader=st.sampled_from(["", "n1", "n3"]),
        voted_for=st.just(""), gone=st.booleans(),
    ),
    st.builds(members, peers=st.sets(names, min_size=1), t=times),
)  # fmt: skip


@seeded(50)
@given(st.lists(anything, max_size=40), st.sampled_from([(), ("ORDERS",), ("meta",)]), st.booleans())
def test_random_events_give_a_valid_picture(events: list[Event], of: tuple[str, ...], live: bool) -> None:
    state = raft.start(of)
    raft.fold(state, Snap(what="stream", place="n1", data={
        "name": "ORDERS", "config": {"num_replicas": 3, "subjects": ["orders.>"]},
    }))  # fmt: skip
    for n, event in enumerate(events, 1):
        event.n = n
        raft.fold(state, event)
    state.mode = "live" if live else "paused"
    scene = check(raft, state)
    assert len(msgspec.json.encode(SceneEncoder().frame(scene))) < MAX_DELTA_SIZE
    assert raft.dot(state).startswith("graph")


def test_long_server_names_fit() -> None:
    rig = Rig().healthy()
    assert check(raft, rename(rig, lambda n: f"EAST-{n}"))
    assert check(raft, rename(rig, lambda n: f"a-server-with-a-very-long-name-{n}"))


def rename(rig: Rig, called: Callable[[str], str]) -> raft.State:
    """Return a copy of the rig's state in which each server is renamed by `called`."""
    raw = msgspec.json.encode(rig.state).decode()
    for name in rig.names:
        raw = raw.replace(f'"{name}', f'"{called(name)}').replace(f"|{name}", f"|{called(name)}")
    return msgspec.json.decode(raw.encode(), type=raft.State)
