"""The files that commit 1886c28 stored still open."""

from __future__ import annotations

import json
import re
import shutil
from collections import Counter
from pathlib import Path

import pytest

import natslab
from natslab.commands import parse
from natslab.runtime.lab import Lab
from natslab.views._contract import list_views
from tests.released.checks import RELEASED, read_json, terminal


@pytest.mark.slow
def test_released_lesson_is_listed_and_kept(tmp_path: Path) -> None:
    sample = RELEASED / "lessons" / "01-publish-subscribe.ipynb"
    shutil.copy(sample, tmp_path)
    terminal("lessons", tmp_path)
    assert (tmp_path / sample.name).read_bytes() == sample.read_bytes()
    assert sample.name in [lesson["file"] for lesson in read_json(tmp_path / "course.natslab")["lessons"]]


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
