"""A player gives the same state for a tape position, whether it seeks forwards or backwards."""

from __future__ import annotations

import msgspec
import pytest

from natslab.drawing.scene import walk
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.errors import CommandError
from natslab.playback import player as player_module
from natslab.playback.player import FOLD_BATCH, READ_BATCH, Player
from natslab.tape.event import Event, Server, Snap, Sub
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from tests.kit import lives


def life(seed: int, messages: int) -> list[Event]:
    return list(lives.core(seed, messages))


@pytest.fixture(scope="module")
def tape() -> Tape:
    tape = Tape()
    for event in life(1, 700):
        tape.append(event)
    return tape


@pytest.mark.parametrize("name", views.list_views())
def test_a_replayed_journal_gives_the_live_state(
    name: str, tape: Tape, tmp_path_factory: pytest.TempPathFactory
) -> None:
    live = Player(tape, name)
    for n in range(0, tape.head + 1, 7):  # as if the tape were growing
        live.at(n)
    path = tape.save(tmp_path_factory.mktemp("tape") / "run.tape")
    replayed = Player(Tape.open(path), name)
    assert msgspec.json.encode(live.at()) == msgspec.json.encode(replayed.at())
    assert to_svg(live.scene()) == to_svg(replayed.scene())


@pytest.mark.parametrize("name", views.list_views())
def test_seeking_gives_the_same_state_as_a_new_player(name: str, tape: Tape) -> None:
    there = [1, 17, FOLD_BATCH - 1, FOLD_BATCH, FOLD_BATCH + 1, 777, READ_BATCH, READ_BATCH + 1, tape.head]
    fresh = {n: msgspec.json.encode(Player(tape, name).at(n)) for n in there}
    player = Player(tape, name)
    player.at()
    for n in [*reversed(there), *there]:
        assert msgspec.json.encode(player.at(n)) == fresh[n], n


@pytest.mark.parametrize("name", views.list_views())
def test_returned_state_is_not_mutated_later(name: str) -> None:
    tape = Tape()
    for event in life(2, 20):
        tape.append(event)
    player = Player(tape, name)
    before = player.at()
    kept = msgspec.json.encode(before)
    for event in life(3, 20):
        tape.append(event)
    player.at()
    assert msgspec.json.encode(before) == kept


@pytest.mark.parametrize("name", views.list_views())
def test_drawing_a_scene_does_not_change_the_state(name: str, tape: Tape) -> None:
    player = Player(tape, name)
    known, told, rows = msgspec.json.encode(player.at()), player.describe(), player.table()
    message = player.at().messages[0].id if name == "routing" else "c/9/1"
    player.scene(now=9_999.0, mode="paused", selection=f"msg/{message}")
    assert msgspec.json.encode(player.at()) == known
    assert (player.describe(), player.table()) == (told, rows)
    assert player.scene(now=9_999.0).now == 9_999.0


def test_a_long_tape_has_few_keyframes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(player_module, "KEYFRAME_INTERVAL", 0.0)
    monkeypatch.setattr(player_module, "MAX_INTERVAL", 0.0)
    monkeypatch.setattr(player_module, "MAX_KEYFRAME_BYTES", 300_000)
    monkeypatch.setattr(player_module, "COMPRESS_ABOVE", 200_000)
    tape = Tape()
    for event in life(5, 400):
        tape.append(event)
    player = Player(tape, "queue")
    most = 0
    for n in range(0, tape.head + 1, 3):
        player.at(n)
        kept = sum(map(len, player._keyframes.values()))
        assert kept == player._size <= 300_000 + len(player._keyframes[player._positions[-1]])
        assert player._positions == sorted(player._keyframes)
        most = max(most, len(player._keyframes))
    assert 8 < len(player._keyframes) < most, "some were let go"
    assert player._compressed, "and some were compressed"
    for n in (tape.head, 5, tape.head // 2, 1, tape.head - 1, tape.head // 3):
        assert msgspec.json.encode(player.at(n)) == msgspec.json.encode(Player(tape, "queue").at(n))


@pytest.mark.parametrize("has_disk", [True, False])
def test_keyframes_leave_the_memory_and_outlive_their_player(has_disk, monkeypatch, tmp_path) -> None:
    for name in ("KEYFRAME_INTERVAL", "MAX_INTERVAL", "SPILL_ABOVE"):
        monkeypatch.setattr(player_module, name, 0)
    monkeypatch.setattr("natslab.playback.spill.FILE_SIZE", 20_000)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path if has_disk else tmp_path / "missing"))
    tape = Tape()
    for event in life(5, 100):
        tape.append(event)
    player = Player(tape, "queue")
    states = {n: player.encode_state(n) for n in range(0, tape.head, 20)}
    player = player.fork()
    assert {isinstance(data, bytes) for n, data in player._keyframes.items() if n} == {not has_disk}
    assert {n: player.encode_state(n) for n in reversed(states)} == states


def test_seeking_back_adds_the_keyframes_that_a_table_has_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(player_module, "KEYFRAME_INTERVAL", 1e9)
    monkeypatch.setattr(player_module, "MAX_INTERVAL", 0.0)
    tape = Tape()
    for event in life(6, 300):
        tape.append(event)
    player = Player(tape, "queue")
    player.table(tape.head - 1)
    player._interval = 0.0
    player.table()
    assert player.keyframes == [0, tape.head]
    player.scene(middle := tape.head // 2)
    assert player.keyframes == sorted(player.keyframes) and player.keyframes[1] < middle
    assert player.encode_state(middle - 1) == Player(tape, "queue").encode_state(middle - 1)


def test_seeking_folds_from_the_nearest_keyframe(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(player_module, "KEYFRAME_INTERVAL", 0.0)
    monkeypatch.setattr(player_module, "MAX_INTERVAL", 0.0)
    tape = Tape()
    for event in life(6, 2_000):
        tape.append(event)
    player = Player(tape, "requests")
    player.at()
    folded: list[int] = []
    fold = player.view.fold
    monkeypatch.setattr(
        player.view, "fold", lambda state, event: (folded.append(event.n), fold(state, event))
    )
    for n in (5_555, 5_554, 1_234, 9_000, 9_001):
        folded.clear()
        player.at(n)
        assert len(folded) <= 2 * FOLD_BATCH, "forwards too it starts at a keyframe"


@pytest.mark.parametrize("name", views.list_views())
def test_empty_tape_has_a_summary_and_a_picture(name: str) -> None:
    player = Player(Tape(), name)
    sentence, _ = player.describe()
    assert sentence.endswith(".")
    scene = player.scene()
    assert unknown_classes(scene) == set()
    assert to_svg(scene)


def test_an_unknown_view_is_refused_with_the_nearest_name() -> None:
    with pytest.raises(CommandError, match="rooting") as e:
        Player(Tape(), "rooting")
    assert "routing" in e.value.hint


def test_steps_skip_events_that_change_no_picture() -> None:
    tape = Tape()
    times = [1.0, 1.001, 1.002, 10.0, 10.001]
    for sid, t in enumerate(times):
        tape.append(Sub(client=f"w{sid}", sid=1, subject="orders.*", t=t))
        tape.append(Snap(what="varz", t=t))
    player = Player(tape, "routing")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(player_module, "STEP_TIMEOUT", 60)
        assert [player.next_stop(n, 1) for n in (0, 1, 5, 9)] == [1, 3, 7, 10]
        assert (player.next_stop(0, 1, far=True), player.next_stop(10, -1, far=True)) == (5, 6)
    assert player.stops() == []


def test_an_attached_system_has_only_commands_that_read() -> None:
    def commands(is_attached: bool) -> set[bool]:
        tape = Tape()
        tape.foreign = is_attached
        tape.append(Server(name="n1", state="up"))
        tape.append(Snap(what="alerts", data={"speed": 1, "readings": [["down", 0, "", 0, 0, []]]}))
        scenes = [Player(tape, name).scene() for name in ("topology", "alerts")]
        actions = [action for mark in walk(scenes[0].marks) for action in mark.actions]
        return {action.reads for action in (*actions, *scenes[1].controls)}

    assert False in commands(is_attached=False) and False not in commands(is_attached=True)
