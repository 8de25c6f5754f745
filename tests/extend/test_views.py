"""Added views: on a real lab, on recordings and an attached NATS, and when they are broken."""

import json
import re
from collections import Counter, defaultdict
from xml.etree import ElementTree

import pytest

import natslab
from natslab import extend
from natslab._util import plugins
from natslab.commands.completion import complete
from natslab.drawing.scene import NARROW, walk
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.magics.panel import snapshot
from natslab.playback import player as player_module
from natslab.playback.player import Player
from natslab.playback.steps import find_steps
from natslab.playback.view import View
from natslab.tape.event import Pub
from natslab.tape.tape import Tape
from tests.extend.examples import VIEW, define
from tests.kit.waiting import wait_until
from tests.views.pictures import assert_inside, assert_legible

pytestmark = pytest.mark.lab(fresh=True)
MARKUP = "<script>alert(1)</script><img/src=x>&\x1b[31m"


@pytest.fixture
def tape():
    tape = Tape()
    yield tape
    tape.close()


def publish(tape, *subjects):
    for subject in subjects:
        tape.append(Pub(id=f"c/1/{tape.head}", client="ann", subject=subject))


class Log(extend.ViewState):
    subjects: list[str] = []
    servers: int = 0  # the shared state has a field of this name too

    def fold(self, event):
        self.subjects.append(event.subject)

    def describe(self):
        return self.subjects[-1] if self.subjects else "-"

    def table(self):
        return extend.Table(["Subject", "Length"], [(subject, len(subject)) for subject in self.subjects])


def add(**methods):
    """Add a variant of Log as the view "log"."""
    return extend.view("log")(type(Log)("Variant", (Log,), methods))


def test_added_view_keeps_a_name_that_natslab_took_later(tape):
    publish(tape, "a")
    opened, builtin = Player(tape, "flow"), Player(tape, "builtin:flow")
    before = builtin.table()
    extend.view("flow")(Log)
    assert opened.at().subjects == Player(tape, "flow").at().subjects == ["a"]
    assert builtin.table() == Player(tape, "builtin:flow").table() == before


def test_example_replays_exports_and_opens_from_a_recording(lab, tmp_path, capsys):
    lab.run("pub before.it x --count 2")
    define(VIEW)
    lab.run("natslab picture subjects")
    lab.run("pub orders.new x --count 3")
    view = lab.view("subjects")
    assert view.table().rows == [["orders.new", "3"], ["before.it", "2"]]
    assert lab.view("subjects", "orders.*").state.counts == {"orders.new": 3}
    steps = find_steps(view.player, lab.tape.head)
    assert [view.at(step.n).counts.get("orders.new") for step in (steps[0], steps[-1])] == [None, 3]
    assert set(view.table().keys) <= {mark.key for mark in walk(view.scene().marks)}

    lab.run(f"natslab export {tmp_path}/page.html subjects")
    reel = re.search(r'id="natslab-reel-0">(.*?)</script>', (tmp_path / "page.html").read_text())[1]
    assert [row for _, row in json.loads(reel)["rows"]][-1] == ["orders.new", "3"]

    path = lab.save(tmp_path / "run.tape")
    assert natslab.open(path).view("subjects").state.counts == view.state.counts
    del plugins.VIEWS.registered["subjects"]
    recording = natslab.open(path)
    recording._ipython_display_()
    assert "'subjects'" in capsys.readouterr().out
    assert recording.view("routing").state.published == 5


def test_example_counts_exactly_at_a_high_rate(lab):
    define(VIEW)
    lab.run("pub fast x --count 20000")
    wait_until(lambda: lab.view("subjects").state.counts == {"fast": 20000})
    assert len(lab.view("subjects").state.tracing) < 100


def test_example_is_empty_on_an_attached_nats_and_has_a_note(lab):
    define(VIEW)
    with natslab.attach(lab.url) as attached:
        headline, note = attached.view("subjects").player.describe()
        assert attached.view("subjects").state.counts == {} and headline and "attached" in note


def test_added_view_is_listed_and_completed(lab):
    define(VIEW)
    assert {"name": "subjects", "title": "Busiest subjects"} in snapshot.catalogue()
    for line in ("view sub", "picture sub", "export page.html sub", "class show sub"):
        assert complete("natslab", line)[0] == [("subjects", "view")]
    assert "subjects" in lab.run("natslab view --help").text()
    with pytest.raises(natslab.CommandError, match="subjects"):
        lab.view("subjcts")


def test_paused_live_view_is_redrawn_after_a_redefinition(tape):
    add()
    publish(tape, "first")
    frames = []
    sender = View(tape, "log").frames(frames.append)
    try:
        sender.receive({"op": "mode", "mode": "paused"})
        sender.receive({"op": "hello"})
        wait_until(lambda: "first" in str(frames))
        add(fold=lambda self, event: 1 / 0)
        wait_until(lambda: "ZeroDivisionError" in str(frames))
        add(describe=lambda self: f"repaired {self.subjects}")
        wait_until(lambda: "repaired ['first']" in str(frames))
    finally:
        sender.close()
        wait_until(lambda: not sender.is_open)


def test_seeking_restores_the_state_from_keyframes(tape, monkeypatch):
    monkeypatch.setattr(player_module, "KEYFRAME_INTERVAL", 0.0)
    monkeypatch.setattr(player_module, "MAX_INTERVAL", 0.0)
    state_class = add()
    subjects = [f"s{n}" for n in range(600)]
    publish(tape, *subjects)
    view = View(tape, "log", ("a",))
    for n in (600, 170, 0, 420):
        assert view.at(n) == state_class(subjects=subjects[:n], filters=("a",))
    assert len(view.table().rows) == 501 and "100" in view.table().rows[-1][0]
    assert "588" in str(view.scene().marks[-1].runs)


def draw_everything(self, canvas):
    canvas.rect(0, 0, canvas.width, 10, color="done")
    canvas.circle(10, 30, 8)
    canvas.line(0, 50, canvas.width, 50)
    canvas.text(30, 22, self.subjects[0] * 20)
    for n, subject in enumerate(self.subjects):
        canvas.bar(subject, n / 3, text=subject)


@pytest.mark.parametrize("methods", [{}, {"draw": draw_everything}], ids=["table", "canvas"])
def test_pictures_fit_and_text_stays_text(tape, tmp_path, methods):
    add(**methods)
    publish(tape, *[MARKUP] * 2, *(f"long.{'x' * 300}{n}" for n in range(15)), MARKUP)
    view = View(tape, "log")
    for scene in (view.scene(), view.player.scene(width=NARROW)):
        keys = [mark.key for mark in walk(scene.marks)]
        assert len(keys) == len(set(keys)) and unknown_classes(scene) == set()
        assert_legible(scene)
        assert_inside(scene)
        elements = list(ElementTree.fromstring(to_svg(scene)).iter())
        assert any("<script>" in (element.text or "") for element in elements)
        assert not any(element.tag.endswith(("script", "img")) for element in elements)
    page = natslab.playback.recording.Recording(tape).export(tmp_path / "page.html", ["log"]).read_text()
    assert "<script>alert" not in page and "<img/" not in page and "\x1b" not in view.text()


def leave(*arguments):
    raise SystemExit("gone \udc80")


BROKEN = {
    "fold raises": ({"fold": lambda self, event: {}[event.subject]}, "KeyError"),
    "fold exits": ({"fold": leave}, "SystemExit"),
    "state cannot be encoded": ({"fold": lambda self, event: setattr(self, "servers", object())}, "object"),
    "mistyped state": ({"fold": lambda self, event: setattr(self, "servers", "x")}, "servers"),
    "describe returns nothing": ({"describe": lambda self: None}, "NoneType"),
    "table is a list": ({"table": lambda self: []}, "list"),
    "row is too short": ({"table": lambda self: extend.Table(["a", "b"], [[17]])}, "17"),
    "draw raises": ({"draw": lambda self, canvas: 1 / 0}, "ZeroDivisionError"),
    "unknown colour": ({"draw": lambda self, canvas: canvas.bar("a", 1, color='"><b>')}, "<b>"),
    "negative bar": ({"draw": lambda self, canvas: canvas.bar("a", -4)}, "-4"),
    "not a number": ({"draw": lambda self, canvas: canvas.circle(float("nan"), 0, 1)}, "ValueError"),
    "too many shapes": ({"draw": lambda self, canvas: [canvas.circle(0, 0, 1) for _ in range(999)]}, "500"),
}


@pytest.mark.parametrize(("methods", "cause"), BROKEN.values(), ids=BROKEN)
def test_broken_view_raises_a_named_error_and_still_draws(tape, methods, cause):
    add(**methods)
    publish(tape, "a", "b")
    view = View(tape, "log")
    with pytest.raises(natslab.NatslabError) as raised:
        view.picture()
    assert all(word in raised.value.message for word in ("log", __name__, cause))
    assert "Traceback" in plugins.failures["view", "log"].traceback
    ElementTree.fromstring(to_svg(view.player.scene()))
    assert view.player.table().columns


def test_moments_before_a_failure_still_work(tape):
    add(fold=lambda self, event: self.subjects.append({"a": "fine"}[event.subject]))
    publish(tape, "a", "b", "a")
    player = Player(tape, "log")
    with pytest.raises(natslab.NatslabError, match="KeyError"):
        player.at()
    assert player.at(1).subjects == ["fine"]


def test_broken_view_does_not_prevent_an_export(lab, tmp_path):
    add()  # its fold fails, because most events have no subject
    lab.run("pub orders.new x")
    result = lab.run(f"natslab export {tmp_path}/page.html log routing")
    page = (tmp_path / "page.html").read_text()
    assert "AttributeError" in page and "orders.new" in page
    assert len(result.notes) == 1 and __name__ in result.notes[0]


def test_a_counter_and_a_defaultdict_stay_what_they_are(tape):
    @extend.view("tally")
    class Tally(Log):
        counts: dict[str, int] = Counter()
        senders: dict[str, list[str]] = defaultdict(list)

        def fold(self, event):
            self.counts[event.subject] += 1
            self.senders[event.subject].append(event.client)

    publish(tape, "a", "a", "b")
    for player in Player(tape, "tally"), Player(tape, "tally"):
        assert [player.at(n).counts for n in (3, 1, 3)] == [{"a": 2, "b": 1}, {"a": 1}, {"a": 2, "b": 1}]
        assert player.at().senders == {"a": ["ann", "ann"], "b": ["ann"]}
