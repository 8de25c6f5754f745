"""Layout by content."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing import boxes
from natslab.drawing.scene import MARGIN, TOP, Scene, Text, walk
from tests.kit.seeded import seeded
from tests.views.pictures import assert_inside, assert_legible

NAMES = st.text("abcWM.-_ Ж決", min_size=1, max_size=40)


def block(key, width, height=10):
    return boxes.figure(height, lambda frame: [], width=width, key=key)


def place(element, width=100):
    return boxes.place(element, 0, 0, width).frames


def test_a_stack_leaves_no_gap_for_what_is_missing():
    frames = place(boxes.stack(block("a", 5), None, boxes.text("none", ""), block("b", 5), gap=3))
    assert frames["b"].top == 13 and "none" not in frames


def test_wrap_starts_a_line_only_when_it_must():
    frames = place(boxes.wrap(block("a", 47), block("b", 47, 20), block("c", 1), gap=6, line_gap=2))
    assert [frames[key][:2] for key in "abc"] == [(0, 5), (53, 0), (0, 22)]


def test_an_aside_moves_below_only_if_it_is_long():
    assert place(boxes.spread(block("main", 50), block("aside", 38)))["aside"][:2] == (62, 0)
    assert place(boxes.spread(block("main", 50), block("aside", 39)))["aside"][:2] == (0, 10)
    frames = place(boxes.spread(boxes.text("main", "one two three"), block("aside", 30)))
    assert frames["aside"].left == 70 and frames["main"].right <= 58


def test_columns_use_the_width_and_make_their_panels_equally_high():
    panels = [
        boxes.panel(key, block("", 5, height), padding=(0, 0))
        for key, height in zip("abc", (10, 30, 10), strict=True)
    ]
    frames = place(boxes.columns(*panels, min_width=46), 100)
    assert [frames[key] for key in "abc"] == [(0, 0, 46, 30), (54, 0, 100, 30), (0, 38, 46, 48)]
    assert place(boxes.columns(*panels, min_width=47), 100)["b"].left == 0


def test_frames_inside_groups_are_in_the_coordinates_of_the_scene():
    inner = boxes.group("inner", boxes.pad(block("a", 5), 2, 3))
    sheet = boxes.lay_out(boxes.pad(boxes.card("outer", inner), 10, 20), 300)
    assert sheet.frames["a"][:2] == (MARGIN + 10 + 12 + 2, TOP + 20 + 8 + 3)
    assert sheet.bottom == sheet.frames["outer"].bottom


def test_only_a_panel_that_hugs_is_narrower_than_the_available_width():
    assert place(boxes.panel("p", block("a", 5), padding=(3, 0), hugs=True))["p"].right == 11
    assert place(boxes.panel("p", block("a", 5), padding=(3, 0)))["p"].right == 100


@pytest.mark.parametrize(("align", "share"), [("start", 0), ("middle", 0.5), ("end", 1)])
def test_text_is_aligned_across_the_width_and_a_cell_within_its_row(align, share):
    (mark,) = boxes.place(boxes.text("a", "i", align=align), 0, 0, 100).marks
    assert mark.x == 100 * share
    assert place(boxes.row((block("a", 5), 5), (block("b", 5, 30), None), align=align))["a"].top == 20 * share


def test_untrusted_text_cannot_control_or_reorder_other_text():
    (mark,) = boxes.place(boxes.text("a", "\u202e\u05d0"), 0, 0, 100).marks
    assert mark.runs[0][0] == "\u2068\ufffd\u05d0\u2069"


def test_an_element_beside_an_icon_gets_the_rest_of_the_width():
    assert place(boxes.beside(block("icon", 10), block("a", None), gap=6))["a"] == (16, 0, 100, 10)


def test_a_limit_never_widens():
    assert [place(boxes.limit(block("a", None), width))["a"].right for width in (60, 160)] == [60, 100]


def test_padding_around_nothing_takes_no_room():
    assert place(boxes.stack(boxes.pad(boxes.text("none", ""), top=5), block("a", 5)))["a"].top == 0


@seeded(60)
@given(st.lists(st.tuples(NAMES, NAMES), max_size=5), st.integers(340, 900))
def test_any_names_are_whole_and_apart(rows, width):
    cards = [
        boxes.card(
            str(i), boxes.spread(boxes.text(f"{i}/name", name, "t14 w6"), boxes.text(f"{i}/aside", aside))
        )
        for i, (name, aside) in enumerate(rows)
    ]
    sheet = boxes.lay_out(boxes.columns(*cards, min_width=200), width)
    scene = Scene(view="demo", title="Demo", width=width, height=sheet.bottom, marks=sheet.marks)
    assert_legible(scene)
    assert_inside(scene)
    drawn = "".join(text for mark in walk(sheet.marks) if isinstance(mark, Text) for text, _ in mark.runs)
    assert drawn == "".join(name + aside for name, aside in rows)
