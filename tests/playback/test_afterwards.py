"""Material kept after a class: exported pages, correct at every picture, and demo recordings."""

from __future__ import annotations

import base64
import gzip
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from bs4 import BeautifulSoup

import natslab
from natslab.playback import html_page
from natslab.playback.recording import Recording
from natslab.tape.event import Pub, Server, Sub
from natslab.tape.tape import Tape
from tests.kit.replicas import TAPE

PAGE = Path(__file__).parents[2] / "docs" / "teaching.md"


def documented(start: str) -> str:
    [line] = [line for line in PAGE.read_text(encoding="utf-8").splitlines() if line.startswith(start)]
    return line


@pytest.fixture
def sheet(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> html_page.PageData:
    """The page state of a kernel that is running a notebook for export."""
    made = html_page.PageData()
    monkeypatch.setenv(html_page.SCENES_VARIABLE, str(tmp_path / "scenes.json"))
    monkeypatch.setattr(html_page, "_collector", made)
    return made


def test_early_picture_is_unaffected_by_later_events(
    sheet: html_page.PageData, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("natslab.tape.tape.RING_SIZE", 100)
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 60)
    tape = Tape()
    view = Recording(tape).view("routing")
    tape.append(Server(name="n1", state="frozen"))
    for i in range(12):
        tape.append(Sub(client=f"w{i}", sid=1, subject="jobs", t=1.0 + i))
    early = view.picture()._repr_mimebundle_()[html_page.PLACE_MIME]
    for i in range(2_000):
        tape.append(Pub(id="", client="a", subject="", t=20.0) if i % 20 else Server(name="n1", state="up"))
    view.picture()
    tape.close()
    carried = sheet.build()
    assert {frame["n"] for frame in carried[early["reel"]]["frames"]} >= set(range(2, 14))
    track = carried[f"{early['tape']}-13"]
    assert (track["t1"], track["pubs"], [sign["n"] for sign in track["signs"]]) == (12.0, [], [1])


def test_page_timeline_shows_leaders(sheet: html_page.PageData, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(html_page, "MAX_SAMPLES", 10)
    place = natslab.open(TAPE).view("raft", "ORDERS").picture()._repr_mimebundle_()[html_page.PLACE_MIME]
    assert sheet.build()[f"{place['tape']}-{place['to']}"]["bands"]


@pytest.mark.slow
def test_a_live_view_ends_before_its_lab_goes_down(sheet: html_page.PageData) -> None:
    with natslab.Lab.up() as lab:
        view = lab.view("topology")
        view._repr_mimebundle_()
        working = view.describe()
    assert sheet.ends[0] is not None
    assert view.player.describe(sheet.ends[0])[0] in working


def ipython(folder: Path, *lines: str) -> str:
    command = [sys.executable, "-m", "IPython", f"--ipython-dir={folder}", "-c", "\n".join(lines)]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout


@pytest.mark.slow
def test_a_demo_opens_with_the_views_that_were_shown(tmp_path: Path) -> None:
    demo = ["%natslab up", "%natslab picture queue jobs", "%natslab picture topology"]
    ipython(tmp_path, "%load_ext natslab", *demo, documented("%natslab save"))
    assert Tape.open(tmp_path / "demo").views == (("queue", "jobs"), ("topology",))
    shown = ipython(tmp_path, documented("import natslab; natslab.open"))
    assert re.findall(r"\[([a-z]+)\] ", shown) == ["queue", "topology"]


@pytest.mark.parametrize(
    ("views", "names"), [((), ["routing"]), (((),), ["routing"]), ((("later",), ("queue",)), ["queue"])]
)
def test_tape_from_another_version_shows_known_views(
    views: Any, names: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shown: list[Any] = []
    monkeypatch.setattr("IPython.display.display", shown.append)
    tape = Tape()
    tape.views = views
    natslab.open(tape.save(tmp_path / "demo"))._ipython_display_()
    assert [view.name for view in shown] == names


@pytest.mark.soak
def test_export_command_in_teaching_docs_works(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", *documented("natslab export").split()], cwd=tmp_path, check=True)
    page = BeautifulSoup(next(tmp_path.glob("*.html")).read_text(encoding="utf-8"), "html.parser")
    tapes = set()
    for place in page.select(".natslab-place"):
        change = place.find_parent(class_="lesson-change")
        source = (
            change["data-scenes"] if change else page.select_one("[data-page-scenes]")["data-page-scenes"]
        )
        carried = json.loads(gzip.decompress(base64.b64decode(page.find(id=source).string)))
        assert carried[f"{place['data-tape']}-{place['data-to']}"]["head"] == int(place["data-to"])
        tapes |= set() if change else {place["data-tape"]}
    assert len(tapes) == 2 and page.select(".lesson-change .natslab-place")
