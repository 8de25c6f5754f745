"""The outline in picture snapshots notices every kind of change and shows it."""

import pytest

from natslab.drawing.scene import Action, Flight, Group, Rect, Scene, Text
from natslab.drawing.svg import to_svg
from tests.views.outline import Frame, outline


def frame(
    x=10,
    classes="done",
    font="t12",
    label="n1",
    title="up",
    command="kill n1",
    end="delivered",
    sentence="fine",
    rows=("a", "b"),
    dot="a -> b",
    narrow_x=5,
):
    def scene(left):
        shapes = [
            Rect(key="box", x=left, y=120, w=9, h=9, classes=classes),
            Text(key="name", x=1, y=130, runs=[(label, font)]),
        ]
        server = Group(key="server", marks=shapes, title=title, actions=[Action(command, "Stop")])
        flight = Flight(key="message", d="M0 0L1 1", x=0, y=0, t0=0, end=end)
        return Scene(view="demo", title="Demo", height=140, marks=[server], flights=[flight])

    table = [[row, "1"] for row in rows]
    return Frame(scene(x), to_svg(scene(x)), (sentence, ""), table, dot, to_svg(scene(narrow_x)))


@pytest.mark.parametrize("name", ["classes", "label", "title", "command", "end", "sentence", "dot"])
def test_changed_content_is_shown_as_text(name):
    second = outline([frame(), frame(**{name: "lost"})]).partition("== frame 2")[2]
    assert "lost" in second and "#head" not in second


@pytest.mark.parametrize("change", [{"x": 11}, {"narrow_x": 6}, {"font": "t13"}, {"rows": "ba"}], ids=str)
def test_changed_layout_changes_only_the_digest(change):
    before, after = outline([frame()]).splitlines(), outline([frame(**change)]).splitlines()
    assert before[0] != after[0]
    assert sorted(before[1:]) == sorted(after[1:])


def test_equal_frames_are_left_out_and_removed_lines_are_listed():
    assert outline([frame(), frame()]) == outline([frame()])
    assert outline([frame(), frame(rows="a")]).endswith("\nremoved: row b")
