"""The evidence for an answer is shown in the open live view, or otherwise on the answer's card."""

from __future__ import annotations

import queue
from collections.abc import Iterator
from typing import Any

import pytest

from natslab.commands import parse
from natslab.course.commands import evidence
from natslab.course.commands.prediction import AnswerCard
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_session
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT


@pytest.fixture
def names(lab: Lab, go: Bench) -> Iterator[dict[str, Any]]:
    late = go("sub news.> --as late")
    go("pub news.a 1 --as desk")
    late.wait(TIMEOUT, count=1)
    go("js stream add {S} --subjects {S} --defaults")
    go("pub {S} x -J")
    lab.settle()
    found = {"lab": lab, "routing": lab.view("routing"), "late": late, "stream": lab.view("stream"), "n": 3}
    current_session().namespace = lambda: found
    yield found
    current_session().namespace = None


def mark(line: str) -> str | None:
    found = evidence.find_evidence(line)
    return None if found is None else found.best_mark()


def test_answer_expression_resolves_to_a_mark(names: dict[str, Any], go: Bench) -> None:
    message = names["routing"].state.last.id
    name = str(go.stream)
    assert mark("answer x {=len(routing.state.last.receivers)}") == f"msg/{message}"
    assert mark(f"answer x '{{=stream.state.streams[\"{name}\"].messages}}'") == f"stream/{name}"
    assert mark("answer x '{=routing.state.received[\"late\"]}'") == "sub/late/1"
    assert mark("answer x {=late.count}") == "sub/late/1"
    assert mark("answer x {=n}") is None


def test_evidence_shows_in_an_open_view_or_on_the_card(names: dict[str, Any], lab: Lab) -> None:
    parse("natslab predict x", "How many?\n- 0\n- 1").run()
    before = lab.tape.head  # a poll may add to the tape at any time
    card = parse("natslab answer x {=len(routing.state.last.receivers)}").run()
    assert isinstance(card, AnswerCard)
    message, after = names["routing"].state.last.id, lab.tape.head
    card.say("\tpicture")
    assert 'data-view="routing"' in card.html(True)
    card.say("\tpicture")
    assert "<svg" not in card.html(True)

    said: queue.Queue[dict[str, Any]] = queue.Queue()
    frames = names["routing"].frames(said.put)
    frames.receive({"op": "hello"})
    try:
        assert said.get(timeout=TIMEOUT)["op"] == "scene"
        parse("pub news.b 2").run()
        card.say("\tpicture")
        assert "<svg" not in card.html(True)
        seen = {}
        while not (seen.get("look") and seen.get("cursor", {}).get("mode") == "paused"):
            frame = said.get(timeout=TIMEOUT)
            seen |= {frame["op"]: True, **({"cursor": frame["cursor"]} if "cursor" in frame else {})}
        assert before <= seen["cursor"]["n"] <= after
        assert seen["cursor"]["selection"] == f"msg/{message}"
    finally:
        frames.receive({"op": "mode", "mode": "live"})
        frames.receive({"op": "select", "key": ""})
        frames.close()
