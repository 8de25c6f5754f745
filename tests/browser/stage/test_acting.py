"""Buttons in a view, the results of their commands, filters, and the loss of the kernel."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from natslab.drawing.pen import label
from natslab.drawing.scene import Action, Circle, Group, Legend, Mark, Rect, Scene
from natslab.views._contract import matches_selection

from .conftest import SIMULATED_CLOCK, cursor, full

pytestmark = pytest.mark.browser

ACK = Group(
    key="held/ORDERS/7/ack",
    classes="button",
    title="Acknowledge message 7.",
    actions=[Action("natslab ack ORDERS billing 7", "+ACK")],
    marks=[
        Rect(key="held/ORDERS/7/ack/box", x=100, y=120, w=70, h=26, r=6, classes="edge line base-ground"),
        label("held/ORDERS/7/ack/word", 135, 137, "+ACK", "t12 mono middle"),
    ],
)


def scene(*marks: Mark, **given: Any) -> Scene:
    return Scene(view="test", title="Test", height=300, marks=list(marks), **given)


def dot(key: str, x: float, classes: str = "fill flight", **given: Any) -> Circle:
    return Circle(key=key, x=x, y=200, r=9, classes=classes, title=f"Mark {key}.", **given)


def delta(seq: int, *marks: Mark, at: dict[str, Any] | None = None, **given: Any) -> dict[str, Any]:
    return {"op": "delta", "seq": seq, "set": msgspec.to_builtins(marks), "cursor": at or cursor(), **given}


def test_button_runs_its_command_on_click_and_enter(open_stage):
    stage = open_stage(full(scene(ACK)))
    stage.mark(ACK.key).click()
    assert stage.sent("act") == [{"op": "act", "key": ACK.key, "i": 0, "line": ACK.actions[0].line}]
    assert stage.page.locator(".nl-card").is_hidden(), "no inspector in between"
    stage.mark(ACK.key).focus()
    stage.page.keyboard.press("Enter")
    assert len(stage.sent("act")) == 2
    assert stage.attribute(ACK.key, "role") == "button"
    stage.emit(delta(2, at=cursor("paused", n=50, t=90.0)))
    stage.mark(ACK.key).click(force=True)
    assert len(stage.sent("act")) == 2, "one acts in the present only"


def test_slow_command_shows_progress_then_its_error(open_stage):
    stage = open_stage(full(scene(ACK)), setup=SIMULATED_CLOCK)
    notice = stage.page.locator(".nl-notice")
    stage.mark(ACK.key).click()
    assert notice.is_hidden(), "most lines are done at once"
    stage.advance(1000)
    assert notice.is_visible()
    assert "natslab ack ORDERS billing 7" in notice.inner_text()
    stage.emit({"op": "said", "line": "natslab ack ORDERS billing 7", "error": ""})
    assert notice.is_hidden()
    stage.mark(ACK.key).click()
    stage.emit({"op": "said", "line": "natslab ack ORDERS billing 7", "error": "refusal 7"})
    assert "refusal 7" in notice.inner_text()
    assert "runs" not in notice.inner_text()


def test_a_double_click_or_a_held_key_runs_one_command_unless_that_publishes(open_stage):
    stage = open_stage(full(scene(ACK, controls=[Action("nats pub a b", "Publish")])))
    stage.mark(ACK.key).dblclick()
    assert len(stage.sent("act")) == 1
    stage.mark(ACK.key).focus()
    for _ in range(3):
        stage.page.keyboard.down("Enter")
    stage.page.keyboard.up("Enter")
    assert len(stage.sent("act")) == 2
    stage.page.get_by_role("button", name="Publish").dblclick()
    assert [sent["line"] for sent in stage.sent("act")[2:]] == ["nats pub a b"] * 2


def test_a_notice_goes_when_it_is_out_of_date_and_a_hint_when_the_lab_ends(open_stage):
    stage = open_stage(full(scene(ACK, label("hint", 100, 250, "Click it.", "t12"))), setup=SIMULATED_CLOCK)
    notice = stage.page.locator(".nl-notice")

    def fail():
        stage.mark(ACK.key).click()
        stage.emit({"op": "said", "line": ACK.actions[0].line, "error": "refusal"})

    fail()
    stage.emit(delta(2, head={"said": "The command's own effect."}))
    stage.advance(10_000)
    assert notice.is_visible()
    stage.emit(delta(3, head={"said": "Something else."}))
    stage.advance(100)
    assert notice.is_hidden()
    fail()
    assert notice.is_visible() and stage.mark("hint").is_visible()
    stage.emit(delta(4, at=cursor(over=True)))
    assert notice.is_hidden() and stage.mark("hint").is_hidden()


def test_g_key_toggles_ghost_and_prediction_marks(open_stage):
    stage = open_stage(
        full(scene(dot("here", 100), dot("gone", 200, "edge ghost"), dot("said", 300, "bet edge")))
    )
    stage.root.focus()
    stage.page.keyboard.press("g")
    assert [stage.mark(k).is_visible() for k in ("here", "gone", "said")] == [True, False, False]
    stage.page.keyboard.press("G")
    assert stage.mark("gone").is_visible()


def test_f_key_cycles_through_legend_filters(open_stage):
    legend = [Legend("flight fill", "circle", "delivered", 1), Legend("done fill", "circle", "acked", 1)]
    stage = open_stage(full(scene(dot("a", 100), dot("b", 200, "fill done"), legend=legend)))
    stage.root.focus()
    seen = []
    for _ in range(4):
        stage.page.keyboard.press("f")
        seen.append([k for k in "ab" if "nl-dim" not in (stage.attribute(k, "class") or "")])
    assert seen == [["a"], ["b"], ["a", "b"], ["a"]]


PAIRS = [
    ("msg/ORDERS/5", "msg/ORDERS/5", True),
    ("msg/ORDERS/5", "msg/ORDERS/5@billing", True),
    ("msg/ORDERS/5@billing", "msg/ORDERS/5", True),
    ("msg/ORDERS/5", "msg/ORDERS/57", False),
    ("msg/ORDERS/5@billing", "msg/ORDERS/5@audit", False),
    ("msg/ORDERS/5", "msg/ORDERS", True),
    ("", "msg/ORDERS/5", False),
]


@pytest.mark.parametrize(("selection", "key", "lit"), PAIRS)
def test_selection_matches_in_python_and_browser(open_stage, selection, key, lit):
    assert matches_selection(selection, key) is lit
    stage = open_stage(full(scene(dot(key, 300)), at=cursor(selection=selection)))
    assert stage.page.locator(".nl-ring-selected").count() == int(lit)


def test_inspector_shows_a_marks_lifecycle_bar(open_stage):
    life = [
        (1.0, 3.0, "flight", "attempt 1 was out"),
        (3.0, 3.0, "retry", "<b>nak</b>, come back in 1 s"),
        (4.0, 4.5, "flight", "attempt 2 was out"),
    ]
    stage = open_stage(full(scene(dot("a", 300, life=life))))
    stage.mark("a").click()
    card = stage.page.locator(".nl-life")
    assert card.locator("svg").first.locator("rect").count() == 2
    assert card.locator("svg").first.locator("circle").count() == 1
    rows = card.locator("li").all_inner_texts()
    assert [" ".join(row.split()) for row in rows] == [
        "+0.0 s attempt 1 was out, for 2.0 s",
        "+2.0 s <b>nak</b>, come back in 1 s",
        "+3.0 s attempt 2 was out, for 0.5 s",
    ]
    wide = [float(r.get_attribute("width")) for r in card.locator("svg").first.locator("rect").all()]
    assert wide[0] == pytest.approx(4 * wide[1], rel=0.01)


def test_unresponsive_kernel_is_shown_as_ended(open_stage):
    stage = open_stage(full(scene(ACK)), setup=SIMULATED_CLOCK)
    pill = stage.page.locator(".nl-pill")
    stage.page.evaluate("window.m.part()")
    assert stage.sent("hello")[-1] == {"op": "hello", "width": 900}
    stage.emit(full(scene(ACK), seq=9))
    stage.advance(1300)
    assert pill.inner_text() == "LIVE", "it answered"
    stage.page.evaluate("window.m.part()")
    stage.advance(1300)
    assert pill.inner_text() == "ENDED"
    stage.forget()
    stage.mark(ACK.key).click(force=True)
    assert stage.sent("act") == []
    assert "cell" in stage.page.locator(".nl-waiting").inner_text()


def test_recording_is_labelled_as_recorded(open_stage):
    at = {"over": True, "recorded": True, "first": 40}
    stage = open_stage(full(scene(ACK), at=cursor(**at)))
    assert stage.page.locator(".nl-pill").inner_text() == "RECORDED"
    assert not stage.root.get_attribute("data-acts")
    stage.emit(delta(2, at=cursor("paused", n=50, t=90.0, **at)))
    assert stage.page.locator(".nl-pill").inner_text() == "PAUSED"
    banner = stage.page.locator(".nl-banner")
    assert "recording" in banner.inner_text()
    banner.get_by_role("button").click()
    assert stage.sent("mode")[-1] == {"op": "mode", "mode": "live"}


def test_level_animates_evenly_until_the_next_frame(open_stage):
    def level(height: float) -> Rect:
        return Rect(key="level", x=100, y=200 - height, w=20, h=height, classes="fill flight level")

    stage = open_stage(full(scene(level(80))), setup=SIMULATED_CLOCK)
    stage.emit(delta(2, level(70)))
    stage.advance(400)
    seen = stage.page.evaluate(
        """async message => {
             window.m.emit(message);
             const began = performance.now(), out = [];
             while (performance.now() - began < 330) {
               await nextFrame(1);
               out.push(Number(document.querySelector('[data-key=level]').getAttribute('height')));
             }
             return out;
           }""",
        delta(3, level(50)),
    )
    assert seen == sorted(seen, reverse=True)
    assert seen[-1] > 50, "it is not there before the next frame could come"


def test_two_renderers_have_distinct_pattern_ids(open_stage):
    stage = open_stage(full(scene(dot("a", 100))))
    stage.page.evaluate(
        """() => {
             const el = document.body.appendChild(document.createElement('div'));
             window.stageModule.render({ model: window.model({}), el });
           }"""
    )
    ids = stage.page.evaluate("[...document.querySelectorAll('pattern')].map(p => p.id)")
    assert len(ids) == 6 == len(set(ids))
