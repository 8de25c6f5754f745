"""Exported HTML pages with embedded scenes: their content, size, and escaping of untrusted text."""

from __future__ import annotations

import json
import re
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

import msgspec
import pytest

from natslab import frontend
from natslab.drawing.header import lay_out_headline
from natslab.errors import CommandError, LabError
from natslab.playback import html_page
from natslab.playback.player import Player
from natslab.playback.recording import Recording
from natslab.tape.event import Pub, Server, Sub
from natslab.tape.tape import Tape
from natslab.views import _contract as views
from tests.kit import lives
from tests.kit.replicas import TAPE
from tests.kit.wording import mentions, stable
from tests.views.pictures import snapshotted

EVIL = "</script><script>alert(1)</script><!--<b>&amp;\u2028"


@pytest.fixture(scope="module")
def tape() -> Tape:
    tape = Tape()
    for event in lives.core(3, 300):
        tape.append(event)
    return tape


def replayed(reel: dict[str, Any], upto: int) -> dict[str, Any]:
    """Return the marks that a page shows at event `upto`, by key."""
    marks: dict[str, Any] = {}
    for frame in json.loads(msgspec.json.encode(reel["frames"])):
        if frame["n"] > upto:
            break
        if "scene" in frame:
            marks = {m["key"]: m for m in frame["scene"]["marks"]}
        for key in frame.get("del", []):
            marks.pop(key, None)
        marks.update({m["key"]: m for m in frame.get("set", [])})
    return marks


@pytest.mark.parametrize("name", views.list_views())
def test_a_page_shows_what_the_view_showed(name: str, tape: Tape, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 40)
    player = Player(tape, name)
    reel = html_page.build_reel(player, [700, tape.head], max_frames=20)
    assert len(reel["frames"]) <= 20
    assert len(msgspec.json.encode(reel["frames"])) <= html_page.MAX_REEL_SIZE
    for n in (0, 700, tape.head):
        scene = player.scene(n, mode="paused")
        drawn = {m.key: m for m in [*lay_out_headline(scene)[0], *scene.marks]}
        assert msgspec.json.decode(msgspec.json.encode(drawn)) == replayed(reel, n), n
        table = player.table(n)
        rows = next((f["rows"] for f in reversed(reel["frames"]) if f["n"] <= n and "rows" in f), [])
        assert [list(reel["rows"][i][1]) for i in rows] == table.rows


def test_frames_are_placed_where_the_scene_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 100)
    tape = Tape()
    for i in range(1_000):
        # A long stretch with no visible change, between two short active ones.
        event = (
            Sub(client=f"w{i}", sid=1, subject="x")
            if i < 20 or i > 980
            else Pub(id="", client="a", subject="")
        )
        tape.append(event)
    reel = html_page.build_reel(Player(tape, "queue", ("none",)), max_frames=60)
    assert len(reel["frames"]) == 1, "nothing that this view knows changes"
    places = [f["n"] for f in html_page.build_reel(Player(tape, "routing"), max_frames=60)["frames"]]
    assert places == sorted(set(places))
    assert len(places) > 3
    assert places[-1] > 900


def test_page_has_frames_at_the_story_stops() -> None:
    player = Player(Tape.open(TAPE), "raft", ("ORDERS",))
    reel = html_page.build_reel(player)
    places = [frame["n"] for frame in reel["frames"]]
    assert len(reel["stops"]) > 20 and any(turn for _, turn in reel["stops"])
    n, walked = player.tape.first, list[int]()
    while (n := player.next_stop(n, 1) or 0) < player.tape.head:  # as with a kernel
        walked.append(n)
    assert set(walked) <= {at for at, _ in reel["stops"]}
    shown = {next(p for p in reversed(places) if p <= at) for at, _ in reel["stops"]}
    assert len(shown) > 0.8 * len(reel["stops"]), (
        "each has a picture of its own, where it shows something new"
    )
    assert "stops" not in html_page.build_reel(Player(player.tape, "topology"))


class ScriptCollector(HTMLParser):
    """Collects the scripts and tag names of a page."""

    def __init__(self) -> None:
        super().__init__()
        self.scripts: list[dict[str, str | None]] = []
        self.texts: list[str] = []
        self.tags: set[str] = set()
        self._inside = False

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        if tag == "script":
            self.scripts.append(dict(attrs))
            self.texts.append("")
            self._inside = True

    def handle_endtag(self, tag: str) -> None:
        self._inside = self._inside and tag != "script"

    def handle_data(self, data: str) -> None:
        if self._inside:
            self.texts[-1] += data


def test_untrusted_text_does_not_become_a_script(tmp_path: Path) -> None:
    tape = Tape(lab=EVIL)
    tape.append(Sub(client=EVIL, sid=1, subject="orders.>", queue=EVIL))
    tape.append(Pub(id="c/1/1", client=EVIL, subject=f"orders.{EVIL}", payload=EVIL.encode(), traced=True))
    text = Recording(tape).export(tmp_path / "page.html", ["routing", "queue"]).read_text(encoding="utf-8")
    page = ScriptCollector()
    page.feed(text)
    kinds = [s.get("type") for s in page.scripts]
    assert kinds == ["application/json"] * 3 + [None], "the tape, two views, and the stage"
    assert all(json.loads(t) for t in page.texts[:3])
    assert "alert(1)" in page.texts[1], "it is there, as text"
    assert "b" not in page.tags
    policy = re.search(r'Content-Security-Policy" content="([^"]*)"', text)
    assert policy is not None
    assert "default-src 'none'" in policy[1]
    assert "script-src 'sha256-" in policy[1]
    assert "unsafe-eval" not in policy[1]


def test_long_export_reports_progress(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    said: list[str] = []
    monkeypatch.setattr(frontend, "PROGRESS_DELAY", -1.0)
    frontend.use(frontend.Frontend(show_progress=said.append))
    try:
        Recording(Tape()).export(tmp_path / "page.html", ["queue", ("acks", "ORDERS")])
    finally:
        frontend.use(None)
    assert mentions(snapshotted(said), 1, 2, "ORDERS")


def test_export_errors_name_the_problem(tmp_path: Path) -> None:
    rec = Recording(Tape())
    with pytest.raises(LabError) as no_views:
        rec.export(tmp_path / "page.html")
    snapshotted(stable(no_views.value))
    with pytest.raises(CommandError, match="rooting"):
        rec.export(tmp_path / "page.html", ["rooting"])
    with pytest.raises(LabError, match=r"there.page\.html"):
        rec.export(tmp_path / "there" / "page.html", ["routing"])
    rec.view("requests")
    assert rec.export(tmp_path / "page.html").exists(), "those that were opened"


def test_kernel_records_scenes_only_during_export(
    tape: Tape, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 10)
    view = Recording(tape).view("queue")
    assert html_page.PLACE_MIME not in view.picture()._repr_mimebundle_()
    note = tmp_path / "scenes.json"
    monkeypatch.setenv(html_page.SCENES_VARIABLE, str(note))
    monkeypatch.setattr(html_page, "_collector", None)
    place = view.picture()._repr_mimebundle_()[html_page.PLACE_MIME]
    assert place["to"] == tape.head
    live = [view._repr_mimebundle_()[0][html_page.PLACE_MIME]["live"]]
    html_page.end_live_views()
    then = tape.head
    tape.append(Pub(id="c/9/9", client="late", subject="jobs", t=tape.now()))
    live.append(view._repr_mimebundle_()[0][html_page.PLACE_MIME]["live"])
    html_page.write()
    told = json.loads(note.read_text())
    assert set(told["carried"]) == {place["reel"], *(f"{place['tape']}-{n}" for n in (then, then + 1))}
    assert [told["ends"][n] for n in live] == [then, then + 1], "each goes to the end of its section"


def test_page_names_every_server_version(tmp_path: Path) -> None:
    tape = Tape()
    for version in ("2.11.9", "2.12.1<b>"):
        tape.append(Server(name="n1", state="up", version=version))
    page = html_page.export(tmp_path / "page.html", tape, [Player(tape, "queue")], Player, None)
    assert mentions(page.read_text().partition("<figure>")[0], "2.11.9", "2.12.1&lt;b&gt;")


def test_a_page_over_its_budget_has_fewer_pictures(tape: Tape, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 60)
    player = Player(tape, "queue")
    unlimited = len(html_page.build_reel(player)["frames"])
    monkeypatch.setattr(html_page, "MAX_REEL_SIZE", 1)
    assert len(html_page.build_reel(player)["frames"]) <= 20 < unlimited
