"""The renderer's requests to the kernel: seeking, selecting, and running the commands of buttons."""

import pytest

from natslab.errors import CommandError
from natslab.loop import run
from natslab.playback import scene_diff
from natslab.playback.card import CardWidget
from natslab.playback.view import View
from natslab.playback.widget import take_snapshot
from natslab.tape.event import Sub
from natslab.tape.tape import Tape
from tests.kit.wording import mentions
from tests.views.rafts import Rig


class Browser:
    """A fake renderer that sends messages to a view and collects its frames."""

    def __init__(self, view, wait_for):
        self.view, self.received, self.wait_for = view, [], wait_for
        self.frames = view.frames(self.received.append)
        self.send("hello")
        self.wait("scene")

    def send(self, op, **fields):
        """Send a message and return when the kernel has handled it."""

        async def handled():
            pass

        self.frames.receive({"op": op, **fields})
        run(handled())

    def all(self, op):
        return [frame for frame in self.received if frame["op"] == op]

    def wait(self, op, count=1):
        self.wait_for(lambda: len(self.all(op)) >= count, 20)
        return self.all(op)[count - 1]

    def wait_for_cursor(self, **expected):
        self.wait_for(lambda: any(expected.items() <= f["cursor"].items() for f in self.all("delta")), 20)


@pytest.fixture
def tape():
    """Three servers with the stream ORDERS, after n1 was killed and n2 elected."""
    rig = Rig().healthy()
    rig.server("n1", "down", "killed")
    rig.wait(5)
    rig.elect("n2", 2)
    tape = Tape()
    for event in rig.events:
        tape.append(event)
    yield tape
    tape.close()


@pytest.fixture
def open_stage(tape, wait_for):
    browsers = []

    def open_stage(name="raft", **options):
        browsers.append(Browser(View(tape, name, **options), wait_for))
        return browsers[-1]

    yield open_stage
    for browser in browsers:
        browser.send("bye")


def test_seek_select_speed_and_mode_move_the_cursor(open_stage):
    browser = open_stage()
    browser.send("seek", n=20)
    browser.send("select", key="srv/n2")
    browser.send("speed", speed=0.25)
    browser.wait_for_cursor(mode="paused", n=20, selection="srv/n2", speed=0.25)
    browser.send("speed", speed=50)
    browser.send("mode", mode="replay")
    browser.wait_for(lambda: any(frame["cursor"]["n"] > 20 for frame in browser.all("delta")[-1:]), 20)
    browser.send("mode", mode="live")
    browser.wait_for_cursor(mode="live", n=browser.view.player.tape.head, speed=1.0)


def test_a_paused_stage_learns_of_new_events(open_stage, tape):
    browser = open_stage()
    browser.send("mode", mode="paused")
    browser.wait_for_cursor(mode="paused")
    tape.append(Sub(client="w1", sid=1, subject="orders.*"))
    browser.wait_for(lambda: any(track["head"] == tape.head for track in browser.all("track")), 20)


def test_slow_motion_replays_the_election(open_stage, tape):
    browser = open_stage(act=print)
    burst = browser.all("scene")[0]["scene"]["burst"]
    browser.send("slow")
    browser.wait_for_cursor(mode="replay", shows=burst["words"])


def test_show_brings_a_moment_to_open_stages_only(open_stage, tape):
    assert not View(tape, "raft").show(5)
    browser = open_stage()
    assert browser.view.show(20, "srv/n1") and browser.view.stages == 1
    browser.wait("look")
    browser.wait_for_cursor(n=20, selection="srv/n1")


def test_watchers_are_counted_from_the_first_hello_to_the_last_bye(open_stage):
    changes = []
    browser = open_stage(watched=changes.append)
    browser.send("hello", stage="second")
    browser.send("bye", stage="unknown")
    browser.send("bye", stage="second")
    assert changes == [1]
    browser.frames.close()
    browser.wait_for(lambda: changes == [1, -1])
    assert browser.view.stages == 0


def test_a_click_runs_the_command_of_its_mark_and_reports_errors(open_stage):
    commands, errors = [], [None, CommandError("No.", "Try later."), KeyError("bug")]

    def act(command):
        commands.append(command)
        if error := errors.pop(0):
            raise error

    browser = open_stage(act=act)
    for count in (1, 2, 3):
        browser.send("act", key="srv/n2", i=99)
        browser.send("act", key="srv/n2", i=0)
        browser.wait("said", count)
    assert commands == ["natslab kill n2"] * 3
    done, refused, crashed = (frame["error"] for frame in browser.all("said"))
    assert done == "" and mentions(refused, "Try later") and mentions(crashed, "KeyError")


def test_a_button_whose_command_has_changed_since_it_was_drawn_runs_nothing(open_stage):
    commands = []
    browser = open_stage(act=commands.append)
    for count, line in enumerate(("natslab kill n1", "natslab kill n2"), 1):
        browser.send("act", key="srv/n2", i=0, line=line)
        browser.wait("said", count)
    assert [bool(frame["error"]) for frame in browser.all("said")] == [True, False]
    assert commands == ["natslab kill n2"]


def test_no_command_runs_in_the_past(open_stage):
    commands = []
    browser = open_stage(act=commands.append)
    browser.send("mode", mode="paused")
    browser.send("act", key="srv/n2", i=0)
    browser.send("mode", mode="live")
    browser.send("act", key="srv/n2", i=1)
    browser.wait("said")
    assert commands == ["natslab freeze n2"]


def test_a_button_that_only_reads_returns_its_shortened_output(open_stage):
    browser = open_stage("alerts", act=lambda command: [command] * 10_000)
    browser.send("act", i=0)
    output = browser.wait("said")["output"]
    assert output.startswith("['natslab metrics'") and len(output) < 16_000


def test_marks_that_do_not_fit_a_frame_follow_in_the_next(open_stage, tape, monkeypatch):
    monkeypatch.setattr(scene_diff, "MAX_SCENE_SIZE", 9_000)
    tape.cursor.pause()
    browser = open_stage()
    expected = {mark.key for mark in browser.view.player.scene(mode="paused").marks}
    first = {mark["key"] for mark in browser.wait("scene")["scene"]["marks"]}
    assert expected - first
    assert expected <= first | {mark["key"] for mark in browser.wait("delta")["set"]}


def test_live_view_has_its_summary_as_text_unless_that_takes_long(tape, monkeypatch):
    view = View(tape, "raft")
    monkeypatch.setattr("natslab.playback.player.APPROACH_BATCH", 1)
    monkeypatch.setattr("natslab.playback.view.DISPLAY_BUDGET", -1)
    assert view._repr_mimebundle_()[0]["text/plain"] == repr(view)
    assert view.describe() in view._repr_mimebundle_()[0]["text/plain"]
    view.widget().close()


def test_a_widget_is_reused_and_gives_its_picture_as_svg(tape, wait_for):
    view = View(tape, "raft")
    widget = view.widget()
    assert view.widget() is widget
    saved = take_snapshot(widget.model_id)
    assert view.describe() in saved["text"] and view.player.scene().sentence[0][0] in saved["svg"]
    assert saved["svg"].count("<text") >= view.svg().count("<text")
    with pytest.raises(CommandError):
        take_snapshot("unknown-model")
    widget.frames.receive({"op": "hello"})
    wait_for(lambda: view.stages == 1)
    widget.close()
    wait_for(lambda: view.stages == 0)


def test_only_graph_views_give_dot(tape):
    assert View(tape, "raft").dot().startswith("graph")
    with pytest.raises(CommandError) as no_graph:
        View(tape, "latency").dot()
    assert mentions(no_graph.value, "latency", "raft", "topology")
    tape.foreign = True
    with pytest.raises(CommandError, match=r"view\.table\(\)"):
        View(tape, "raft").dot()


def test_a_card_redraws_after_a_button():
    card = CardWidget(
        "", on_say=lambda choice: f"chose {choice}", on_command=lambda command: f"ran {command}"
    )
    for message, html in (({"say": "a"}, "chose a"), ({"line": "up"}, "ran up"), ({"say": 5}, "ran up")):
        card._handle_custom_msg(message, [])
        assert card.html == html
    card.close()
