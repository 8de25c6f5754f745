"""The controls around a view's marks: keys, scrubber, inspector, table, legend, theme and cleanup."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from natslab.drawing import boxes
from natslab.drawing.attributes import STATIC
from natslab.drawing.pen import label
from natslab.drawing.scene import Action, Circle, Group, Legend, Mark, Path, Rect, Scene
from natslab.views._parts import chip

from .conftest import SIMULATED_CLOCK, cursor, full

pytestmark = pytest.mark.browser

TRACK = {
    "op": "track", "head": 100, "t0": 0.0, "t1": 100.0,
    "pubs": [[n, float(n), 1] for n in range(1, 41)] + [[n + 40, 80.0 + n, 1] for n in range(1, 20)],
    "signs": [{"n": 30, "t": 30.0, "glyph": "✕", "text": "n1 is down"}],
}  # fmt: skip


ACK = Action("js ack 1", "Ack it")
MOVE = "document.querySelector('.nl-world').getAttribute('transform')"
SCALE = f"Number((/scale\\(([\\d.]+)/.exec({MOVE}) ?? [0, 1])[1])"


def make_light(key: str, x: float, y: float = 120, **given: Any) -> Circle:
    return Circle(key=key, x=x, y=y, r=7.5, classes="fill flight", title=f"Light {key}. Lit.", **given)


def board(**given: Any) -> Scene:
    marks: list[Mark] = [
        make_light("msg/1@w1", 100, state={"seq": 1, "subject": "orders.new"}, actions=[ACK]),
        make_light("msg/1@w2", 140),
        make_light("msg/10@w1", 180, light=["link"]),
        Path(key="link", d="M180 120H300", classes="edge line"),
        Group(
            key="srv/n1",
            title="Server n1 is up.",
            marks=[Rect(key="srv/n1/box", x=300, y=100, w=80, h=40, r=12, classes="edge ink2"),
                   Circle(key="srv/n1/dot", x=320, y=120, r=4, classes="fill done")],
        ),
        label("words", 400, 124, "only words"),
    ]  # fmt: skip
    return Scene(
        view="test",
        title="Board",
        height=200,
        sentence=[("Three lights.", "")],
        marks=marks,
        legend=[
            Legend("fill flight", "circle", "in flight", 3, "En route."),
            Legend("fill done", "circle", "done", 1),
        ],
        controls=[Action("nats pub orders.new 1", "Publish"), Action("natslab kill n1", "Kill n1")],
        **given,
    )


def open_board(open_stage: Any, **given: Any) -> Any:
    stage = open_stage(full(board(), at=given.pop("at", None)), TRACK, **given)
    stage.forget()
    return stage


def update(seq: int, at: dict[str, Any], **given: Any) -> dict[str, Any]:
    return {"op": "delta", "seq": seq, "cursor": at, **given}


# --- keys -------------------------------------------------------------------------------------


def test_playback_keys_send_messages_to_the_kernel(open_stage):
    stage = open_board(open_stage)
    stage.root.focus()
    press = stage.page.keyboard.press
    for key in (" ", "ArrowLeft", "ArrowRight", "Shift+ArrowLeft", "Shift+ArrowRight", "[", "t", "T"):
        press(key)
    assert stage.sent() == [
        {"op": "mode", "mode": "paused"},
        {"op": "step", "by": -1, "burst": False},
        {"op": "step", "by": 1, "burst": False},
        {"op": "step", "by": -1, "burst": True},
        {"op": "step", "by": 1, "burst": True},
        {"op": "speed", "speed": 0.5},
        {"op": "table", "open": True},
        {"op": "table", "open": False},
    ]
    stage.forget()
    press("l")
    assert stage.sent() == [], "it is live already"
    stage.emit(update(2, cursor("paused", n=50, speed=0.001)))
    for key in (" ", "]", "[", "l"):
        press(key)
    assert stage.sent() == [
        {"op": "mode", "mode": "replay"},
        {"op": "speed", "speed": 0.002},
        {"op": "mode", "mode": "live"},
    ]
    stage.forget()
    stage.emit(update(3, cursor("replay", n=60)))
    press(" ")
    stage.emit(update(4, cursor("paused", n=100)))
    press(" ")
    assert stage.sent() == [{"op": "mode", "mode": "paused"}, {"op": "mode", "mode": "live"}]


def test_only_unhandled_keys_propagate(open_stage):
    stage = open_board(open_stage)
    stage.page.evaluate(
        "window.leaked = []; document.addEventListener('keydown', e => window.leaked.push(e.key))"
    )
    assert stage.root.get_attribute("data-lm-suppress-shortcuts") == "true"
    stage.root.focus()
    for key in ("ArrowDown", "l", "x", "Control+c", "Escape"):
        stage.page.keyboard.press(key)
    assert stage.page.evaluate("leaked") == ["x", "Control", "c"]
    stage.page.keyboard.press("l")
    assert stage.page.evaluate("leaked.at(-1)") == "l", "without the focus no key is ours"


def test_keyboard_navigates_and_inspects_marks(open_stage):
    stage = open_board(open_stage)
    focused = "document.activeElement.dataset?.key ?? document.activeElement.className"
    stage.root.focus()
    walk = []
    for key in ("ArrowDown", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowDown", "ArrowUp"):
        stage.page.keyboard.press(key)
        walk.append(stage.page.evaluate(focused))
    assert walk == ["msg/1@w1", "msg/1@w2", "msg/10@w1", "srv/n1", "srv/n1", "msg/10@w1"]
    # Exactly one mark is a tab stop: the one that was focused last.
    stops = stage.page.evaluate(
        "[...document.querySelectorAll('.nl-picture [tabindex=\"0\"]')].map(e => e.dataset.key)"
    )
    assert stops == ["msg/10@w1"]
    stage.page.keyboard.press("ArrowUp")
    stage.page.keyboard.press("ArrowUp")
    assert stage.page.locator(".nl-bubble").text_content() == "Light msg/1@w1. Lit."
    stage.page.keyboard.press("Enter")
    card = stage.page.get_by_role("dialog")
    assert card.is_visible()
    assert stage.sent("select") == [{"op": "select", "key": "msg/1@w1"}]
    assert card.locator(".nl-card-title").text_content() == "Light msg/1@w1."
    assert card.locator(".nl-card-more").text_content() == "Lit."
    assert card.locator("dt").all_text_contents() == ["seq", "subject"]
    assert card.locator("dd").all_text_contents() == ["1", "orders.new"]
    assert card.locator("code").all_text_contents() == ["js ack 1"]
    card.get_by_role("button", name="Ack it").click()
    assert stage.sent("act") == [{"op": "act", "key": "msg/1@w1", "i": 0, "line": ACK.line}]
    stage.page.keyboard.press("Escape")
    assert not card.is_visible()
    assert stage.page.evaluate(focused) == "msg/1@w1", "the focus returns to the mark"
    assert stage.sent("select")[-1] == {"op": "select", "key": ""}
    stage.page.keyboard.press("Escape")
    assert stage.page.evaluate("document.activeElement === document.body")


def test_inspector_updates_and_closes_with_its_mark(open_stage):
    stage = open_board(open_stage)
    stage.mark("msg/1@w1").click()
    card = stage.page.get_by_role("dialog")
    frame, box = stage.root.bounding_box(), card.bounding_box()
    assert box["x"] >= frame["x"]
    assert box["y"] + box["height"] <= frame["y"] + frame["height"], "always inside the frame"
    changed = make_light("msg/1@w1", 100, state={"seq": 2})
    stage.emit(update(2, cursor(), set=msgspec.to_builtins([changed])))
    assert card.locator("dd").all_text_contents() == ["2"]
    stage.emit(update(3, cursor(), **{"del": ["msg/1@w1"]}))
    assert not card.is_visible()
    assert stage.page.evaluate("document.activeElement.classList.contains('natslab')")


def test_inspector_avoids_covering_marks(open_stage):
    """With a row of marks directly below the selected one, the card opens above it."""
    row = [make_light(f"msg/{i}", 200 + 40 * i, y=330) for i in range(8)]
    marks = [make_light("msg/x", 400, y=290), *row]
    stage = open_stage(full(Scene(view="test", title="Test", height=600, marks=marks)))
    stage.mark("msg/x").click()
    card, box = stage.page.get_by_role("dialog"), stage.mark("msg/x").bounding_box()
    here = card.bounding_box()
    assert here["y"] + here["height"] <= box["y"]
    stage.emit(update(2, cursor(), **{"del": [f"msg/{i}" for i in range(8)]}))
    assert card.bounding_box()["y"] == pytest.approx(here["y"], abs=2), "it stays where it is"
    stage.page.keyboard.press("Escape")
    stage.settled()
    stage.mark("msg/x").click()
    assert card.bounding_box()["y"] > box["y"], "with nothing in its way it stands below"


def test_actions_are_disabled_unless_live(open_stage):
    stage = open_board(open_stage)
    kill = stage.page.get_by_role("button", name="Kill n1")
    assert kill.get_attribute("title") == "natslab kill n1"
    kill.click()
    assert stage.sent("act") == [{"op": "act", "key": "", "i": 1, "line": "natslab kill n1"}]
    stage.emit(update(2, cursor("paused", n=50)))
    assert kill.is_disabled()
    assert kill.get_attribute("title") == "only in live mode"
    stage.mark("msg/1@w1").click()
    assert stage.page.get_by_role("dialog").get_by_role("button", name="Ack it").is_disabled()


def test_action_error_is_shown_as_an_alert(open_stage):
    stage = open_board(open_stage, setup=SIMULATED_CLOCK)
    stage.emit({"op": "said", "line": "natslab kill n1", "error": "n1 is down already."})
    alert = stage.page.get_by_role("alert")
    assert "n1 is down already." in (alert.text_content() or "")
    stage.page.get_by_role("button", name="Publish").click()
    assert not alert.is_visible()


# --- the pointer ------------------------------------------------------------------------------

DIMMED = "[...document.querySelectorAll('.nl-picture .nl-dim')].map(e => e.dataset.key)"


def test_hover_highlights_related_marks(open_stage):
    stage = open_board(open_stage)
    stage.mark("msg/10@w1").hover()
    stage.wait("document.querySelector('.nl-dim')")
    assert stage.page.evaluate(DIMMED) == ["msg/1@w1", "msg/1@w2", "srv/n1", "words"]
    assert stage.page.locator(".nl-bubble").text_content() == "Light msg/10@w1. Lit."
    stage.page.mouse.move(5, 5)
    stage.wait("!document.querySelector('.nl-dim')")
    assert not stage.page.locator(".nl-bubble").is_visible()


def test_a_selection_rings_every_mark_of_the_entity(open_stage):
    stage = open_board(open_stage)
    stage.emit(update(2, cursor(selection="msg/1")))
    rings = "[...document.querySelectorAll('.nl-ring-selected')].map(e => Number(e.getAttribute('cx')))"
    assert stage.page.evaluate(rings) == [100, 140], "msg/10 is another message"
    stage.emit(update(3, cursor(selection="srv/n1")))
    ring = stage.page.locator(".nl-ring-selected")
    assert ring.count() == 1
    assert ring.evaluate("e => e.tagName") == "rect"


def test_keys_and_ctrl_wheel_zoom_but_plain_wheel_scrolls(open_stage):
    stage = open_board(open_stage, height=200)
    stage.root.focus()
    stage.page.keyboard.press("+")
    assert stage.page.evaluate(SCALE) == pytest.approx(1.25)
    stage.page.keyboard.press("0")
    assert stage.page.evaluate(SCALE) == 1
    stage.page.mouse.move(300, 120)
    stage.page.mouse.wheel(0, 60)
    stage.wait("window.scrollY > 0")
    assert stage.page.evaluate(SCALE) == 1
    stage.page.keyboard.down("Control")
    stage.page.mouse.wheel(0, -200)
    stage.page.keyboard.up("Control")
    stage.wait(f"{SCALE} > 1.2")
    box = stage.page.locator(".nl-picture").bounding_box()
    before = stage.page.evaluate(MOVE)
    stage.page.mouse.move(box["x"] + 400, box["y"] + 60)
    stage.page.mouse.down()
    stage.page.mouse.move(box["x"] + 340, box["y"] + 60, steps=4)
    stage.page.mouse.up()
    assert stage.page.evaluate(MOVE) != before
    assert stage.sent("select") == []


# --- scrubber ---------------------------------------------------------------------------------


def test_scrubber_shows_mode_and_position(open_stage):
    stage = open_board(open_stage)
    pill, banner = stage.page.locator(".nl-pill"), stage.page.locator(".nl-banner")
    assert pill.text_content() == "LIVE"
    assert stage.page.locator(".nl-time").text_content() == "01:47.412"
    stage.emit(update(2, cursor("paused", t=102.912)))
    assert pill.text_content() == "PAUSED"
    assert stage.page.locator(".nl-behind").text_content() == "−4.5 s"
    assert not banner.is_visible(), "holding still is not going back"
    stage.emit(update(3, cursor("paused", n=40, t=28.0)))
    assert "79.4 s" in (banner.text_content() or "")
    banner.get_by_role("button").click()
    assert stage.sent() == [{"op": "mode", "mode": "live"}]
    stage.emit(update(4, cursor("replay", n=41, t=28.2, speed=0.1)))
    assert pill.text_content() == "REPLAY"
    assert stage.page.locator(".nl-speed").text_content() == "1/10×"
    later = stage.page.evaluate(
        "[...document.querySelectorAll('.nl-track [data-t]')].every("
        "e => e.classList.contains('later') === Number(e.dataset.t) > 28.2)"
    )
    assert later
    stage.emit(update(5, cursor()))
    assert not banner.is_visible()


def test_a_click_and_a_drag_on_the_track_seek(open_stage):
    stage = open_board(open_stage)
    box = stage.page.locator(".nl-track").bounding_box()
    y = box["y"] + box["height"] / 2
    # 100 s with one collapsed gap of 41 s, which is 44 px wide; the remaining width covers 59 s.
    second = (box["width"] - 44) / 59
    stage.page.mouse.click(box["x"] + 10.5 * second, y)
    assert stage.sent() == [{"op": "seek", "n": 10}]
    stage.forget()
    stage.page.mouse.move(box["x"] + 20 * second, y)
    stage.page.mouse.down()
    for i in range(200):
        stage.page.mouse.move(box["x"] + (20 + i / 20) * second, y)
    elapsed = stage.page.evaluate("performance.now()")
    stage.page.mouse.move(box["x"] + 35.5 * second, y)
    stage.page.mouse.up()
    asked = stage.sent()
    assert {m["op"] for m in asked} == {"seek"}
    assert asked[-1]["n"] == 35, "where the drag ended"
    assert len(asked) < 20 * elapsed / 1000 + 3
    stage.page.mouse.move(box["x"] + 30 * second, y)
    stage.wait("document.querySelector('.nl-bubble').textContent === '00:30.000  ✕ n1 is down'")


def test_idle_time_is_collapsed_into_a_button(open_stage):
    stage = open_board(open_stage)
    idle = stage.page.locator(".nl-idle")
    assert idle.text_content() == "41 s"
    box = stage.page.locator(".nl-track").bounding_box()
    stage.page.mouse.click(box["x"] + (box["width"] - 44) / 59 * 40 + 22, box["y"] + box["height"] / 2)
    assert idle.count() == 0
    assert stage.sent("seek") == []


# --- table and legend -------------------------------------------------------------------------


def test_table_rows_and_marks_highlight_each_other(open_stage):
    stage = open_board(open_stage)
    stage.page.get_by_role("button", name="Table").click()
    assert stage.sent() == [{"op": "table", "open": True}]
    rows = [["1", "orders.new", "w1"], ["1", "orders.new", "w2"], ["10", "orders.new", "w1"]]
    table = {
        "op": "table",
        "columns": ["seq", "subject", "to"],
        "rows": rows,
        "keys": ["msg/1@w1", "msg/1@w2", "msg/10@w1"],
    }
    stage.emit(table)
    assert stage.page.locator(".nl-table tbody tr").count() == 3
    assert stage.page.locator(".nl-table th").first.get_attribute("scope") == "col"
    stage.page.evaluate("document.querySelectorAll('tbody tr')[2].mine = true")
    stage.emit({**table, "rows": [rows[2], rows[0]], "keys": ["msg/10@w1", "msg/1@w1"]})
    assert stage.page.evaluate("[...document.querySelectorAll('tbody tr')].map(r => r.mine === true)") == [
        True,
        False,
    ]
    stage.page.locator(".nl-table tbody tr").nth(1).hover()
    assert stage.page.locator(".nl-ring-pointed").get_attribute("cx") == "100"
    stage.mark("msg/10@w1").hover()
    stage.wait("document.querySelector('tr.nl-lit')")
    assert stage.page.locator(".nl-table tr.nl-lit").text_content() == "10orders.neww1"
    stage.page.get_by_role("button", name="Table").click()
    assert not stage.page.locator(".nl-table").is_visible()


def test_column_header_sorts_the_table(open_stage):
    stage = open_board(open_stage)
    page = stage.page
    page.get_by_role("button", name="Table").click()
    rows = [
        ["Meta group", "n3", "7"],
        ["S10", "n1", "120"],
        ["S2", "n2", "10 000"],
        ["S1", "n1", "9"],
        ["4", "", ""],
    ]
    keys = ["group/meta", "group/S10", "group/S2", "group/S1", "total"]
    columns, apart = ["Group", "Leader", "Committed"], ["group/meta", "total"]
    table = {"op": "table", "columns": columns, "rows": rows, "keys": keys, "apart": apart}
    stage.emit(table)
    stage.forget()

    def shown() -> list[str]:
        return page.locator(".nl-table tbody td:first-child").all_text_contents()

    def order() -> list[str | None]:
        return [th.get_attribute("aria-sort") for th in page.locator(".nl-table th").all()]

    assert shown() == ["Meta group", "S10", "S2", "S1", "4"]
    assert order() == [None, None, None]
    page.get_by_role("button", name="Committed").click()
    assert shown() == ["Meta group", "S2", "S10", "S1", "4"], "as numbers, the largest first"
    assert order() == [None, None, "descending"]
    page.get_by_role("button", name="Committed").press("Enter")
    assert shown() == ["Meta group", "S1", "S10", "S2", "4"]
    assert order() == [None, None, "ascending"]
    page.get_by_role("button", name="Group").press("Enter")
    assert shown() == ["Meta group", "S1", "S2", "S10", "4"], "S2 comes before S10"
    assert order() == ["ascending", None, None]
    page.get_by_role("button", name="Leader").click()
    assert shown() == ["Meta group", "S10", "S1", "S2", "4"], "who does not differ stays as it was"
    moved = [["S1", "n0", "9"] if row[0] == "S1" else row for row in rows]
    stage.emit({**table, "rows": moved})
    assert shown() == ["Meta group", "S1", "S10", "S2", "4"], "what comes in later is sorted too"
    page.locator(".nl-table tbody tr").nth(1).hover()
    page.get_by_role("button", name="Leader").click()
    page.get_by_role("button", name="Leader").click()
    assert shown() == ["Meta group", "S10", "S2", "S1", "4"], "a third time: as the view has it"
    assert order() == [None, None, None]
    page.get_by_role("button", name="Leader").click()
    stage.emit({**table, "columns": ["Replica", "Is", "Term"]})
    assert order() == [None, None, None], "another table, another order"
    assert stage.sent() == [], "the order is nobody's business but the reader's"


def test_legend_entry_filters_marks(open_stage):
    stage = open_board(open_stage)
    button = stage.page.get_by_role("button", name="Legend")
    entry = stage.page.get_by_role("button", name="show only done 1")
    entry.click()
    assert stage.page.evaluate(DIMMED) == ["msg/1@w1", "msg/1@w2", "msg/10@w1", "link", "srv/n1/box", "words"]
    assert entry.get_attribute("aria-pressed") == "true"
    entry.focus()
    stage.page.keyboard.press("Enter")
    assert stage.page.evaluate(DIMMED) == []
    entry.click()
    button.click()
    assert not entry.is_visible()
    assert stage.page.evaluate(DIMMED) == []
    stage.root.focus()
    stage.page.keyboard.press("?")
    assert entry.is_visible()
    assert button.get_attribute("aria-pressed") == "true"


def test_legend_entry_has_a_tooltip(open_stage):
    stage = open_board(open_stage)
    entry = stage.page.get_by_role("button", name="show only in flight 3")
    assert entry.get_attribute("aria-description") == "En route."
    bubble = stage.page.locator(".nl-bubble")
    entry.hover()
    assert bubble.inner_text() == "En route."
    stage.page.get_by_role("button", name="show only done 1").hover()
    assert bubble.is_hidden(), "there is no sentence for that one"


def test_patterns_can_be_switched_on(open_stage):
    stage = open_board(open_stage)
    fill = "getComputedStyle(document.querySelector('[data-key=\"msg/1@w1\"]')).fill"
    plain = stage.page.evaluate(fill)
    stage.page.get_by_role("switch", name="patterns").click()
    assert "-flight" in stage.page.evaluate(fill) != plain
    stage.page.emulate_media(forced_colors="active")
    stage.page.get_by_role("switch", name="patterns").click()
    assert "-flight" in stage.page.evaluate(fill)


def test_text_on_a_pattern_has_a_halo_in_its_plain_colour(open_stage):
    marks = boxes.lay_out(chip("role", "down", "fill dead", "t12 on dead"), 900).marks
    stage = open_stage(full(Scene(view="raft", title="RAFT", height=200, marks=marks)))
    style = "([key, name]) => getComputedStyle(document.querySelector(key))[name]"
    colour = stage.page.evaluate(style, ["[data-key='role/box']", "fill"])
    assert stage.page.evaluate(style, ["[data-key='role/text'] tspan", "stroke"]) == "none"
    stage.root.evaluate("el => el.classList.add('patterns')")
    assert stage.page.evaluate(style, ["[data-key='role/text'] tspan", "stroke"]) == colour


# --- theme and size ---------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("body", "system", "dark"),
    [
        ("data-jp-theme-light='true'", "dark", False),
        ("data-jp-theme-light='false'", "light", True),
        ("class='vscode-dark'", "light", True),
        ("data-vscode-theme-kind='vscode-light'", "dark", False),
        ("data-vscode-theme-kind='vscode-high-contrast'", "light", True),
        ("", "dark", True),
        ("", "light", False),
    ],
)
def test_theme_comes_from_the_host_or_else_the_system(open_stage, body, system, dark):
    stage = open_stage(full(board()), body=body, system=system)
    ground = stage.page.evaluate("getComputedStyle(document.querySelector('.natslab')).backgroundColor")
    assert ground == ("rgb(17, 17, 17)" if dark else "rgb(255, 255, 255)")


def test_the_theme_follows_the_host_live(open_stage):
    stage = open_board(open_stage)
    stage.page.evaluate("document.body.dataset.jpThemeLight = 'false'")
    stage.wait("document.querySelector('.natslab').classList.contains('dark')")
    stage.page.evaluate("delete document.body.dataset.jpThemeLight")
    stage.page.emulate_media(color_scheme="light")
    stage.wait("document.querySelector('.natslab').classList.contains('light')")
    stage.page.emulate_media(color_scheme="dark")
    stage.wait("document.querySelector('.natslab').classList.contains('dark')")


@pytest.mark.parametrize("width", [320, 560, 700, 900, 1400])
def test_view_fits_its_container(open_stage, width):
    stage = open_board(open_stage, width=width)
    stage.root.focus()
    stage.page.evaluate("nextFrame(3)")
    assert stage.page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    outside = stage.page.evaluate(
        """() => {
             const frame = document.querySelector('.natslab').getBoundingClientRect();
             return [...document.querySelectorAll('.natslab button, .natslab kbd, .nl-track, .nl-card')]
               .filter(e => e.offsetParent)
               .map(e => [e.className, e.getBoundingClientRect()])
               .filter(([, b]) => b.left < frame.left - 1 || b.right > frame.right + 1)
               .map(([name]) => name);
           }"""
    )
    assert outside == []
    small = stage.page.evaluate(
        "[...document.querySelectorAll('.natslab button')].filter(e => e.offsetParent)"
        ".filter(e => parseFloat(getComputedStyle(e).fontSize) < 11).length"
    )
    assert small == 0


# --- cleanup ----------------------------------------------------------------------------------

COUNT = """
window.listening = new Set(); window.watching = new Set(); window.frames = 0;
const add = EventTarget.prototype.addEventListener, drop = EventTarget.prototype.removeEventListener;
EventTarget.prototype.addEventListener = function (type, heard, options) {
  const entry = { target: this, type, heard };
  // A signal's own listeners end with it.
  if (!(this instanceof AbortSignal)) {
    listening.add(entry);
    options?.signal?.addEventListener('abort', () => listening.delete(entry));
  }
  return add.call(this, type, heard, options);
};
EventTarget.prototype.removeEventListener = function (type, heard, options) {
  for (const e of listening) {
    if (e.target === this && e.type === type && e.heard === heard) listening.delete(e);
  }
  return drop.call(this, type, heard, options);
};
for (const name of ['MutationObserver', 'ResizeObserver', 'IntersectionObserver']) {
  const { observe, disconnect } = window[name].prototype;
  window[name].prototype.observe = function (...a) { watching.add(this); return observe.apply(this, a); };
  window[name].prototype.disconnect = function () { watching.delete(this); return disconnect.apply(this); };
}
const request = window.requestAnimationFrame;
window.requestAnimationFrame = f => request(t => { window.frames++; f(t); });
"""


def test_disposal_removes_listeners_observers_and_nodes(open_stage):
    stage = open_board(open_stage, setup=COUNT)
    stage.mark("msg/1@w1").click()
    stage.page.keyboard.press("t")
    moving = msgspec.to_builtins([make_light("msg/1@w2", 800)])
    stage.emit(update(2, cursor(), set=moving, head={"said": "Something new."}))
    assert stage.page.evaluate("listening.size") > 20
    assert stage.page.evaluate("watching.size") == 4
    stage.page.evaluate("window.end()")
    assert stage.page.evaluate("[...listening].map(e => e.type)") == []
    assert stage.page.evaluate("watching.size") == 0
    assert stage.page.evaluate("m.heard.size") == 0
    assert stage.page.evaluate("document.getElementById('host').childElementCount") == 0
    stage.page.evaluate("nextFrame(2).then(() => { window.frames = 0; })")
    stage.page.wait_for_timeout(100)
    assert stage.page.evaluate("window.frames") == 0, "something still asks for frames"
    stage.page.evaluate("window.end()")
    assert stage.errors == []


def test_idle_view_requests_no_animation_frames(open_stage):
    stage = open_board(open_stage, setup=COUNT)
    stage.settled()
    stage.page.evaluate("window.frames = 0")
    stage.page.wait_for_timeout(200)
    assert stage.page.evaluate("window.frames") == 0


def test_ten_thousand_updates_leak_no_dom_nodes(open_stage):
    stage = open_board(open_stage)
    counts = stage.page.evaluate(
        """async () => {
             let seq = 1;
             const cursor = { mode: 'live', n: 1, head: 1, t: 1, now: 1, speed: 1, selection: '' };
             const go = async n => {
               for (let i = 0; i < n; i++) {
                 seq++;
                 const size = { kind: 'rect', y: 150, w: 8, h: 8, classes: 'fill flight' };
                 const mark = (key, x) => ({ ...size, key, x, title: key });
                 const fly = { key: `f/${seq}`, d: 'M0 200H600', x: 600, y: 200, t0: 1, t1: 1.3 };
                 m.emit({ op: 'delta', seq, cursor,
                          set: [mark(`m/${seq % 50}`, seq % 800), mark(`n/${seq}`, 5)],
                          del: [`n/${seq - 3}`], flights: [fly], gone: [`f/${seq - 2}`] });
                 if (i % 250 === 0) await nextFrame(1);
               }
               await new Promise(done => setTimeout(done, 1000));
               while (document.querySelector('.nl-travels, .nl-gone')) await nextFrame(1);
               return document.querySelectorAll('*').length;
             };
             const before = await go(200);
             return [before, await go(10000)];
           }"""
    )
    assert counts[1] == counts[0]
    assert stage.errors == []


def test_a_series_of_64_kb_updates_leaves_every_mark_at_its_last_position(open_stage):
    stage = open_stage(full(Scene(view="test", title="Test", height=600, marks=[])), TRACK)
    for seq in range(2, 7):
        marks = [
            Rect(key=f"m/{i}", x=(i * 37 + seq * 11) % 880, y=60 + i, w=20, h=20, title=f"{seq} " * 40)
            for i in range(450)
        ]
        assert len(msgspec.json.encode(marks)) > 60_000
        stage.emit({"op": "delta", "seq": seq, "cursor": cursor(), "set": msgspec.to_builtins(marks)})
    stage.page.wait_for_function(
        """xs => String(xs) === String(
             [...document.querySelectorAll('[data-key^="m/"]')].map(mark => +mark.getAttribute('x')))""",
        arg=[mark.x for mark in marks],
    )
    assert stage.errors == []


def test_stopped_lab_is_shown_as_ended(open_stage):
    stage = open_board(open_stage)
    stage.emit(update(2, cursor(over=True)))
    assert stage.page.locator(".nl-pill").text_content() == "ENDED"
    assert stage.page.get_by_role("button", name="Kill n1").is_disabled()
    stage.emit(update(3, cursor("paused", n=50, t=50.0, over=True)))
    banner = stage.page.locator(".nl-banner").text_content()
    assert "The lab has ended." in banner
    assert "are live" not in banner


def test_dock_button_needs_a_host_that_supports_it(open_stage):
    stage = open_stage(full(board()))
    button = stage.root.get_by_role("button", name="Show beside the notebook")
    assert button.count() == 0  # other hosts never see it
    stage.page.evaluate(
        "() => { window.asked = [];"
        " document.addEventListener('natslab:dock', e => window.asked.push(e.detail));"
        " document.body.dataset.natslabDock = ''; }"
    )
    button.click()
    assert stage.page.evaluate("window.asked") == [{"view": board().view, "of": []}]


def test_host_can_request_reduced_motion_and_larger_text(open_stage):
    stage = open_stage(full(board()))
    unit = "e => parseFloat(e.style.getPropertyValue('--u'))"
    assert stage.root.evaluate(unit) == 1
    stage.page.evaluate(
        "() => { document.documentElement.style.setProperty('--natslab-scale', '1.5');"
        " document.body.dataset.natslabMotion = 'reduced';"
        " document.dispatchEvent(new Event('natslab:wishes')); }"
    )
    assert stage.root.evaluate(unit) == 1.5
    # The view's text is scaled too, so only a narrower layout fits.
    assert stage.sent("hello")[-1] == {"op": "hello", "width": 600}
    assert (
        stage.root.locator(".nl-toggle").first.evaluate("e => getComputedStyle(e).transitionDuration") == "0s"
    )
    stage.page.evaluate("() => document.documentElement.style.removeProperty('--natslab-scale')")


def test_fullscreen_view_and_menu_fit_the_viewport(open_stage):
    stage = open_stage(full(board()), height=500)
    page = stage.page
    stage.root.focus()
    page.keyboard.press("p")
    stage.wait("document.querySelector('.nl-full')?.clientHeight === innerHeight")
    inside = "e => { const b = e.getBoundingClientRect(); return b.top >= 0 && b.bottom <= innerHeight; }"
    for part in (".nl-picture", ".nl-legend", ".nl-scrubber"):
        assert stage.root.locator(part).evaluate(inside), part
    page.keyboard.press("p")
    stage.wait("!document.querySelector('.nl-full')")

    # A menu opens inside the window, not below its bottom edge.
    server = Group(
        key="srv/n1",
        classes="menu",
        title="Server n1 is up.",
        actions=[Action("natslab kill n1", "Kill", "K"), Action("natslab freeze n1", "Freeze", "Z")],
        marks=[Circle(key="srv/n1/dot", x=300, y=250, r=20, classes="fill done")],
    )
    stage.emit(full(Scene(view="test", title="Board", height=700, marks=[server]), seq=9))
    page.evaluate("() => document.querySelector('[data-key=\"srv/n1\"]').scrollIntoView(false)")
    stage.mark("srv/n1").click()
    menu = stage.root.locator(".nl-menu")
    assert menu.evaluate(inside)
    assert stage.errors == []


def test_separate_imports_have_distinct_pattern_ids(open_stage):
    stage = open_stage(full(board()))
    stage.page.evaluate(
        """async code => {
             // Every widget imports the module separately.
             const url = URL.createObjectURL(new Blob([code], { type: 'text/javascript' }));
             const el = document.body.appendChild(document.createElement('div'));
             (await import(url)).default.render({ model: window.model({}), el });
           }""",
        (STATIC / "stage.js").read_text(encoding="utf-8"),
    )
    ids = stage.page.evaluate("() => [...document.querySelectorAll('pattern')].map(e => e.id)")
    assert len(ids) == 6 == len(set(ids))


def test_new_track_keeps_its_unchanged_bars_and_looks_as_if_drawn_anew(open_stage):
    bars = "[...document.querySelectorAll('.nl-scrubber rect[data-t]')]"
    looks = f"{bars}.map(bar => ['x', 'height', 'data-t', 'class'].map(name => bar.getAttribute(name)))"
    picture = Scene(view="test", title="Test", height=200)
    longer = {**TRACK, "head": 102, "t1": 102.0, "pubs": [*TRACK["pubs"][3:], [101, 101.0, 500]]}
    paused = cursor("paused", n=20, t=20.0, now=100.0)
    expected = open_stage(full(picture, at=paused), longer).page.evaluate(looks)

    stage = open_stage(full(picture, at=paused), TRACK)
    stage.page.evaluate(f"{bars}.forEach(bar => bar.isOld = true)")
    stage.emit(longer)
    assert stage.page.evaluate(looks) == expected
    assert stage.page.evaluate(f"{bars}.some(bar => bar.isOld)")
