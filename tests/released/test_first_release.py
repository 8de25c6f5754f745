"""Names, import paths, lessons and stored files of commit 1886c28 keep working."""

from __future__ import annotations

import importlib
import json
import re
import shutil
from collections import Counter
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient

import natslab
from natslab._compat import moved_modules
from natslab.commands import parse
from natslab.runtime.lab import Lab
from natslab.views._contract import list_views
from tests.released.surface import rows

RELEASED = Path(__file__).parents[1] / "data" / "released"
LESSONS = Path(__file__).parents[2] / "natslab/notebooks"


def test_released_api_is_still_present() -> None:
    today = rows()
    # `**options` are named parameters now: see tests/runtime/test_sessions.py
    today["class Lab"].add("up(options@8)")
    lines = (RELEASED / "surface.tsv").read_text(encoding="utf-8").splitlines()
    gone = {
        name: missing
        for name, *has in (line.split("\t") for line in lines)
        if name not in today or (missing := sorted({one for one in has if one} - today[name]))
    }
    assert not gone


@pytest.mark.slow
def test_package_exports_exactly_the_public_names() -> None:
    assert set(natslab.__all__) == {
        "Attached", "AuthRequest", "Grant", "LabServer", "Program", "Recording", "View",
        "Cancelled", "ClientError", "CommandError", "HandlerError", "JetStreamError", "Lab", "LabError",
        "NatslabError", "NoResponders", "ServerError", "Session", "Timeout", "__version__", "attach",
        "current", "explore", "Exploration", "report_ready", "sending", "working",
        "events", "load_ipython_extension", "matches", "open", "server_version", "unload_ipython_extension",
    }  # fmt: skip
    assert all(getattr(natslab, name) for name in natslab.__all__)
    assert set(natslab.__all__) <= set(dir(natslab))
    assert natslab.matches("orders.*", "orders.new")
    assert natslab.events.Snap(what="x").what == "x"
    assert re.fullmatch(r"\d+\.\d+\.\d+.*", natslab.server_version())


@pytest.mark.parametrize(("former", "now"), moved_modules.MOVED.items())
def test_former_import_path_gives_the_current_module(former: str, now: str) -> None:
    module = importlib.import_module(now)
    assert importlib.import_module(former) is module
    package, _, name = former.rpartition(".")
    assert getattr(importlib.import_module(package), name) is module
    assert module.__spec__ is not None
    assert module.__spec__.name == module.__name__ == now


def cells(path: Path) -> list[str]:
    book = json.loads(path.read_text(encoding="utf-8"))
    return ["".join(cell["source"]) for cell in book["cells"] if cell["cell_type"] == "code"]


#: Unchanged lessons are already tested as current lessons.
CHANGED = [
    path
    for path in sorted((RELEASED / "lessons").glob("*.ipynb"))
    if not (LESSONS / path.name).exists() or cells(LESSONS / path.name) != cells(path)
]


@pytest.mark.slow
@pytest.mark.parametrize("path", CHANGED, ids=lambda p: p.stem)
def test_a_lesson_of_the_first_release_runs_unchanged(path: Path, tmp_path: Path) -> None:
    options = {"timeout": 60, "kernel_name": "python3", "resources": {"metadata": {"path": str(tmp_path)}}}
    NotebookClient(nbformat.read(path, as_version=4), **options).execute()


@pytest.mark.parametrize(("name", "events"), [("tape-0.1.0", 528), ("block-0.1.0", 20)])
def test_released_tape_opens_draws_and_saves(name: str, events: int, tmp_path: Path) -> None:
    kept = natslab.open(RELEASED / name)
    assert len(kept.events) == events
    for view in list_views():
        shown = kept.view(view, *(["ORDERS"] if view in ("acks", "stream") else []))
        assert shown.describe()
        assert shown.svg().startswith("<svg")
    kept.save(tmp_path / "again")
    assert natslab.open(tmp_path / "again").events == kept.events


def test_released_tape_keeps_its_events_and_view_state() -> None:
    kept = natslab.open(RELEASED / "tape-0.1.0")
    kinds = Counter(type(event).__name__ for event in kept.events)
    assert kinds == {
        "Ack": 4, "Conn": 6, "Deliver": 4, "End": 3, "Hop": 4, "Leader": 7, "Link": 14, "Mark": 16, "Pub": 16,
        "Raft": 228, "Recv": 24, "Server": 6, "Snap": 163, "Store": 23, "Sub": 10,
    }  # fmt: skip
    assert kept.view("routing").state.last.outcome == "delivered"
    assert kept.view("stream", "ORDERS").state.streams["ORDERS"].messages == 11


@pytest.mark.slow
def test_released_backup_is_restored() -> None:
    with Lab.up():
        info = parse(f"stream restore '{RELEASED / 'backup-0.1.0'}' --replicas 1").run()
        assert (info.state.messages, info.state.first_seq, info.state.last_seq) == (11, 1, 11)
        assert parse("stream get ORDERS 1").run().data == b"order 1"
        assert parse("consumer info ORDERS work").run().ack_floor.stream_seq == 3


@pytest.mark.slow
def test_released_store_directory_is_opened(tmp_path: Path) -> None:
    shutil.copytree(RELEASED / "store-0.1.0", tmp_path / "store")  # a server writes into it
    with Lab.up(store=tmp_path / "store"):
        assert parse("stream info KEPT").run().state.messages == 6
        assert parse("consumer info KEPT half").run().ack_floor.stream_seq == 3
        assert parse("kv get CFG colour").run().value == b"blue"
        assert parse("stream get KEPT 6").run().data == b"kept 6"


def test_released_page_embeds_its_frames() -> None:
    text = (RELEASED / "page-0.1.0.html").read_text(encoding="utf-8")
    carried = re.findall(
        r'<script type="application/json" id="natslab-reel-[^"]+">(.*?)</script>', text, re.S
    )
    assert [len(json.loads(reel)["frames"]) for reel in carried] == [57, 57]
