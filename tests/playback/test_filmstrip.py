"""Filmstrips: key moments side by side, each drawn from the state at that moment."""

from __future__ import annotations

import re

import msgspec
import pytest

from natslab.drawing.scene import PICTURE_WIDTH, Group, Path, Text, walk
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.errors import CommandError
from natslab.playback.filmstrip import FRAME_WIDTH, Filmstrip, build_filmstrip
from natslab.playback.player import Player
from natslab.playback.view import View
from natslab.tape.event import Server, Snap
from natslab.tape.tape import Tape
from natslab.views.raft import analysis
from tests.kit.replicas import TAPE
from tests.kit.wording import mentions, stable
from tests.views.outline import Frame, drawn_frames
from tests.views.pictures import assert_inside, assert_legible, find_covered_texts, keys, numbers, snapshotted
from tests.views.rafts import Rig, meta

CUT_OFF = 100  # recorded event at which the isolated leader has been replaced


@pytest.fixture(scope="module")
def real() -> Player:
    return Player(Tape.open(TAPE), "raft", ("ORDERS",))


def make_player(rig: Rig) -> Player:
    """Put a rig's events on a tape and return a raft player for it."""
    tape = Tape()
    for event in rig.events:
        tape.append(event)
    return Player(tape, "raft", rig.state.of)


def check_strip(made: Filmstrip, snapshot: bool = True) -> Filmstrip:
    """Assert the invariants of a filmstrip, add it to the test's snapshot and return it."""
    scene = made.scene
    assert unknown_classes(scene) == set()
    assert [key for key, count in keys(scene).items() if count > 1] == []
    assert_legible(scene)
    assert_inside(scene)
    assert scene.width == PICTURE_WIDTH and not find_covered_texts(scene)
    frames = {mark.key: mark for mark in scene.marks if isinstance(mark, Group)}
    for flight in scene.flights:
        assert 0 < flight.x - frames[flight.key[: len("frame/1")]].x < FRAME_WIDTH, "a message in its frame"
    svg = to_svg(scene, patterns=True)
    assert len(svg) < 120_000
    assert numbers(made.sentence) <= numbers(made.table.text())
    assert not re.search(r"\d\.\d", made.sentence + made.table.text()), "times are in the picture only"
    if snapshot:
        drawn_frames.append(Frame(scene, svg, (made.sentence,), made.table.rows))
    return made


def captions(made: Filmstrip) -> list[str]:
    return [row[1] for row in made.table.rows]


def texts(made: Filmstrip) -> str:
    return " ".join("".join(t for t, _ in m.runs) for m in walk(made.scene.marks) if isinstance(m, Text))


def test_leader_failure_has_four_frames(real: Player) -> None:
    made = check_strip(build_filmstrip(real))
    assert mentions(snapshotted(made.sentence), "n1", "n2", 3, "n3", 2)
    assert mentions(snapshotted(made.scene.sentence[0][0]), "7.9", "n2")
    assert captions(made) == ["healthy", "silence", "votes", "after"]
    assert [row[:3] for row in snapshotted([row[2:6] for row in made.table.rows])] == [
        ["n1", "2", "6"],
        ["none", "2", "6"],
        ["none", "3", "6"],
        ["n2", "3", "7"],
    ]


def test_partition_shows_cut_links_and_divergent_entry(real: Player) -> None:
    made = check_strip(build_filmstrip(real, CUT_OFF))
    assert mentions(snapshotted(made.sentence), "n3", "n1", 2, "n2")
    assert mentions(snapshotted(made.table.rows[3][-1]), "n1")
    keyed = {m.key: m for m in walk(made.scene.marks)}
    assert "frame/4/log/n3/divergent" in keyed
    assert "frame/4/log/n1/divergent" not in keyed
    assert [f"frame/{i}/link/n1|n3/fault" in keyed for i in (1, 2, 3, 4)] == [False, True, True, True]


def test_each_frame_matches_the_state_at_its_event(real: Player) -> None:
    made = build_filmstrip(real)
    keyed = {m.key: m for m in walk(made.scene.marks)}
    assert made.at == sorted(made.at)
    timer, silent = keyed["frame/2/timer/n2"], real.at(made.at[1])
    assert isinstance(timer, Path) and timer.span
    silence = silent.now - silent.group("ORDERS").members["n2"].last_append_at
    assert made.scene.now - timer.span[0] == pytest.approx(silence, abs=0.01)
    for i, n in enumerate(made.at):
        state = real.at(n)
        assert made.table.rows[i][-1] == real.describe(n)[0]
        time = keyed[f"frame/{i + 1}/time"]
        assert isinstance(time, Text)
        assert time.runs[0][0] == f"{state.now:.3f} s"
        group = state.group("ORDERS")
        for name in group.peers:
            term = keyed.get(f"frame/{i + 1}/srv/{name}/term")
            if isinstance(term, Text):
                assert mentions(term.runs[0][0], group.members[name].term)
            kinds = [
                analysis.entry_status(state, group, group.members[name], i + 1) for i in range(group.last)
            ]
            for kind in ("committed", "stored", "divergent", "missing"):
                cells = keyed.get(f"frame/{i + 1}/log/{name}/{kind}")
                drawn = cells.d.count("M") if isinstance(cells, Path) else 0
                assert drawn == kinds.count(kind), (i, name, kind)


def test_every_event_gives_a_filmstrip_or_an_error(real: Player) -> None:
    made, said = 0, set()
    for n in range(1, real.tape.head + 1):
        try:
            check_strip(build_filmstrip(real, n), snapshot=False)
            made += 1
        except CommandError as e:
            said.add(e.what.split(":")[0])
    assert made > 50
    assert mentions(snapshotted(said), "ORDERS")
    assert len(said) < 5, said


@pytest.mark.parametrize("servers", [3, 5, 7])
def test_larger_clusters_fit_their_frames(servers: int) -> None:
    rig = Rig(servers).healthy(12)
    rig.isolate("n1")
    rig.publish(answer=False)
    for _ in range(4):
        rig.wait(1)
        rig.heartbeat("n1", 1)
    rig.wait(2.5)
    rig.elect("n2", 2)
    rig.publish()
    made = check_strip(build_filmstrip(make_player(rig)))
    assert captions(made) == ["healthy", "silence", "votes", "after"]
    assert mentions(snapshotted(made.sentence), servers - 1, servers)
    assert all(f"frame/3/log/{name}/committed" in keys(made.scene) for name in rig.names)


def test_leader_transfer_has_no_silence_frame() -> None:
    rig = Rig().healthy()
    rig.append(ops=["leader transfer"])
    rig.elect("n3", 2)
    made = check_strip(build_filmstrip(make_player(rig)))
    assert captions(made) == ["healthy", "votes", "after"]
    assert mentions(snapshotted(made.sentence), "n1", "n3", 2)


def test_election_dropped_from_story_still_has_frames() -> None:
    rig = Rig().healthy()
    rig.server("n1", "down", "kill")
    rig.wait(6)
    rig.elect("n2", 2)
    for _ in range(12):
        rig.server("n1", "up")
        rig.server("n1", "down")
    made = check_strip(build_filmstrip(make_player(rig)))
    assert mentions(snapshotted(made.sentence), "n2", 2, "n3", 3)
    assert captions(made) == ["healthy", "silence", "votes", "after"]
    assert made.table.rows[0][2] == "n1"


def test_failure_before_group_report_starts_at_silence() -> None:
    rig = Rig().healthy()
    named = [e for e in rig.events if isinstance(e, Snap) and e.what in ("group", "stream")]
    rig.events = [e for e in rig.events if e not in named]
    rig.server("n1", "down", "kill")
    rig.events += [msgspec.structs.replace(e, t=rig.t) for e in named]
    rig.wait(6)
    rig.elect("n2", 2)
    assert captions(check_strip(build_filmstrip(make_player(rig)))) == ["silence", "votes", "after"]


def test_unfiltered_frames_all_show_one_group() -> None:
    rig = Rig(of=()).healthy()
    rig.server("n1", "down", "kill")
    rig.wait(6)
    meta(rig, 0)
    rig.elect("n3", 2)
    made = check_strip(build_filmstrip(make_player(rig)))
    assert mentions(snapshotted(made.sentence), "n3", 2)
    assert [row[2] for row in made.table.rows] == ["n1", "none", "none", "n3"]
    assert mentions(snapshotted(made.scene.note[0][0]), "ORDERS")


def test_names_of_any_length_stay_in_their_frame() -> None:
    rig = Rig()
    names = {"n1": "EAST-frankfurt-am-main-n1", "n2": "EAST-frankfurt-am-main-n2", "n3": "WEST-n3"}
    rig = Rig(peers=list(names.values()))
    rig.names = list(names.values())
    for name in rig.names:
        rig.tell(Server(name=name, state="up"))
    for i, a in enumerate(rig.names):
        for b in rig.names[i + 1 :]:
            rig.link(a, b, "open")
    rig.healthy()
    rig.isolate(rig.names[0])
    rig.wait(6)
    rig.elect(rig.names[1], 2)
    check_strip(build_filmstrip(make_player(rig)))


def test_unavailable_filmstrip_raises_an_error() -> None:
    with pytest.raises(CommandError) as no_election:
        build_filmstrip(make_player(Rig().healthy()))
    with pytest.raises(CommandError) as other_view:
        View(Tape(), "routing").film()
    with pytest.raises(CommandError) as too_many_servers:
        build_filmstrip(make_player(Rig(9).healthy(2)))
    assert mentions(no_election.value, "ORDERS") and mentions(other_view.value, "routing")
    snapshotted([stable(error.value) for error in (no_election, other_view, too_many_servers)])


def test_view_film_returns_a_static_image() -> None:
    picture = View(Tape.open(TAPE), "raft", ("ORDERS",)).film()
    bundle = picture._repr_mimebundle_()
    assert set(bundle) == {"text/plain", "image/svg+xml"}
    assert mentions(snapshotted(bundle["text/plain"]), "n1", "n2", 3)
    assert bundle["image/svg+xml"].startswith('<svg class="natslab patterns" data-view="raft"')


def test_no_filmstrip_for_late_recording_or_attached_nats(real: Player) -> None:
    late = real.tape.part(real.tape.head, real.tape.head)
    attached = Tape(foreign=True)
    for tape in (late, attached):
        with pytest.raises(CommandError) as error:
            build_filmstrip(Player(tape, "raft", ("ORDERS",)))
        snapshotted(stable(error.value))


def test_recording_from_mid_silence_keeps_healthy_frame(real: Player) -> None:
    whole = build_filmstrip(real)
    late = real.tape.part(whole.at[1], real.tape.head)
    assert build_filmstrip(Player(late, "raft", ("ORDERS",))).at == whole.at


def test_faults_before_the_last_election_are_ignored() -> None:
    rig = Rig(5).healthy(2)
    rig.server("n2", "frozen")
    rig.server("n2", "up")
    rig.append(ops=["leader transfer"])
    rig.elect("n2", 2)
    rig.isolate("n5")
    for _ in range(20):
        rig.publish()
    rig.wait(6)
    rig.ask("n3", 3)
    rig.win("n3")
    made = check_strip(build_filmstrip(make_player(rig)))
    assert not mentions(made.sentence, "frozen")
