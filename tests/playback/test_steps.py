"""The steps of a replay, from events that are fed to a tape."""

import pytest

from natslab.drawing.scene import NARROW, WIDTH
from natslab.playback import html_page
from natslab.playback import steps as steps_module
from natslab.playback.player import Player
from natslab.playback.scene_diff import SceneEncoder
from natslab.playback.steps import MAX_STEPS, find_steps
from natslab.playback.view import View
from natslab.tape.event import End, Pub, Recv, Server, Snap
from natslab.tape.tape import Tape
from natslab.views._contract import list_views
from tests.kit.replicas import TAPE
from tests.views.rafts import Rig


@pytest.fixture
def tape():
    tape = Tape()
    yield tape
    tape.close()


@pytest.fixture(autouse=True)
def own_steps_only(monkeypatch):
    """These tests are about a view's own steps; test_stories.py has the observations."""
    monkeypatch.delattr("natslab.views.requests.concerns", raising=False)


def add(tape, event):
    """Append an event followed by reports that change nothing, and return its number."""
    event.t = tape.head
    tape.append(event)
    for _ in range(5):
        tape.append(Snap(what="varz", data={}, t=tape.head))
    return event.n


def time_out(tape):
    """Append a request and its timeout, and return their numbers."""
    id = f"c/1/{tape.head}"
    request = Pub(id=id, client="web", subject="pay", reply=f"_INBOX.{id}", timeout=1)
    return [add(tape, request), add(tape, End(id=id, client="web", of="request", outcome="timeout"))]


def positions(tape, last=10**9, view="requests"):
    return [step.n for step in find_steps(Player(tape, view), last)]


def test_output_shares_the_last_step_if_no_event_follows_and_outlasts_a_silent_cell(tape):
    time_out(tape)
    last = time_out(tape)[-1]
    tape.outputs.extend([(last, ("42",)), (last, ())])
    player = Player(tape, "requests")
    assert player.scene(find_steps(player, last)[-1].n).note == [("42", "")]


def test_replay_of_an_earlier_cell_has_a_remark(tape):
    time_out(tape)
    tape.outputs.append((tape.head, ()))
    tape.pictures.append(tape.head)
    add(tape, Snap(what="varz"))
    assert not positions(tape)[0].remark
    tape.outputs.append((tape.head, ()))
    assert positions(tape)[0].remark


def test_replay_covers_the_changes_since_the_previous_picture(tape):
    view = View(tape, "requests")
    first = time_out(tape)
    view.picture()
    second = time_out(tape)
    view.picture()
    assert positions(tape, tape.pictures[0]) == [first[0] - 1, *first]
    assert positions(tape) == [second[0] - 1, *second]
    assert [step.t for step in find_steps(view.player, tape.head)] == [12, 12, 18]

    add(tape, Snap(what="varz", data={}))
    assert positions(tape)[1:] == second, "nothing has happened since the picture"


def test_no_change_has_no_steps(tape):
    assert positions(tape) == []
    add(tape, Snap(what="varz", data={}))
    assert positions(tape) == []


def test_repetitions_are_reduced_to_the_first_and_the_last(tape):
    rounds = [time_out(tape) for _ in range(20)]
    assert positions(tape)[1:] == rounds[0] + rounds[-1]


def test_long_experiment_is_sampled_and_ends_in_its_final_state(tape, monkeypatch):
    monkeypatch.setattr(steps_module, "MAX_POSITIONS", 10)
    rounds = [time_out(tape) for _ in range(20)]
    before, *_, last = positions(tape)
    assert before < rounds[0][0] and last >= rounds[-1][1]


def test_view_without_words_for_its_steps_follows_its_headline(tape):
    changes = [add(tape, Server(name="n1", state=state)) for state in ("up", "frozen", "down")]
    assert positions(tape, view="topology")[1:] == changes


@pytest.mark.parametrize("view", list_views())
def test_every_view_replays_a_recorded_tape_in_a_few_steps(view):
    found = positions(Tape.open(TAPE.parent / "released" / "5f1054a" / "tape-lab"), view=view)
    assert found == sorted(set(found)) and len(found) <= MAX_STEPS + 1


def test_web_site_gets_a_narrow_frame_for_each_step(tape, monkeypatch):
    steps = [0, *time_out(tape)]
    page = html_page.PageData()
    name = "{reel}-{to}".format(**page.add(Player(tape, "requests"), tape.head))
    assert name not in page.build()
    monkeypatch.setenv(html_page.STEPS_VARIABLE, "1")
    recorded = page.build()[name]
    for level in ("simple", "narrow"):
        frames = recorded[level]["frames"]
        assert [frame["n"] for frame in frames] == [*steps, tape.head]
        assert frames[0]["scene"]["width"] == NARROW


def test_scene_of_another_width_is_sent_in_full(tape):
    player, encoder = Player(tape, "requests"), SceneEncoder()
    sent = [encoder.frame(player.scene(width=width))["op"] for width in (NARROW, NARROW, WIDTH)]
    assert sent == ["scene", "delta", "scene"]


def test_long_replay_begins_at_the_fault(tape):
    rig = Rig().healthy()
    rig.publish()
    rig.server("n1", "down", "killed")
    for _ in range(5):
        rig.wait(1)
        rig.refused()
    rig.elect("n2", 2)
    rig.publish()
    for event in rig.events:
        tape.append(event)
    player = Player(tape, "raft", ("ORDERS",))
    before, first, *later = find_steps(player, tape.head)
    assert [player.at(step.n).servers["n1"] for step in (before, first)] == ["up", "down"]
    assert len(later) == 5 and later[0].t - first.t > 4, "the silence is shown at its full length"


def test_few_similar_steps_stay_apart(tape):
    sent = [
        add(tape, Pub(id=f"c/1/{i}", client="web", subject="a", reply=f"_INBOX.{i}", timeout=1))
        for i in range(3)
    ]
    assert positions(tape)[1:] == sent


def test_headline_is_shown_at_the_event_that_brought_it(tape, monkeypatch):
    monkeypatch.delattr("natslab.views.requests.step")
    asked = add(tape, Pub(id="c/1/1", client="web", subject="a", reply="_INBOX.1", timeout=1))
    add(tape, Recv(id="c/1/1", client="shop", sid=1, subject="a"))
    add(tape, End(id="c/1/1", client="web", of="request", outcome="timeout"))
    assert positions(tape)[1] == asked


@pytest.fixture
def small_budget(monkeypatch):
    monkeypatch.setattr(steps_module, "MAX_POSITIONS", 200)
    monkeypatch.setattr(steps_module, "MAX_FOLDED", 200)
    monkeypatch.setattr("natslab.playback.player.KEYFRAME_INTERVAL", 0)
    monkeypatch.setattr("natslab.playback.player.MAX_INTERVAL", 0)


def test_long_silence_is_skipped(tape, small_budget):
    early = time_out(tape)
    for _ in range(200):
        add(tape, Snap(what="varz", data={}))
    late = time_out(tape)
    before, *steps = find_steps(Player(tape, "requests"), tape.head)
    assert [step.n for step in steps] == early + late and not before.n.remark


def test_replay_says_that_it_leaves_out_the_beginning(tape, small_budget):
    rounds = [time_out(tape) for _ in range(60)]
    player = Player(tape, "requests")
    before, *_, last = find_steps(player, tape.head)
    assert before.n > rounds[30][0] and last.n >= rounds[-1][1]
    assert player.scene(before.n).note == [(before.n.remark, "")]
