"""Scenes: geometry, static SVG, and escaping of untrusted text."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ET

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing import glyphs
from natslab.drawing.attributes import resolve, stylesheet
from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.legend import LEGEND_HEIGHT, legend_height, legend_marks
from natslab.drawing.pen import label
from natslab.drawing.scene import (
    HEAD,
    NARROW,
    TOP,
    Action,
    Circle,
    Flight,
    Group,
    Legend,
    Path,
    Rect,
    Scene,
    Text,
    read_only,
    walk,
)
from natslab.drawing.shapes import arrow_head, path_points, points_path
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.drawing.text import fit, preview_payload, shorten, text_width, wrap_runs
from tests.kit.seeded import seeded
from tests.views.pictures import assert_legible

NASTY = '<script>alert("x")</script><img src=x onerror=alert(1)>&amp;\x00\x1b‮\ud800'


def sample(text: str = "orders.new") -> Scene:
    return Scene(
        view="routing",
        title="Routing",
        height=220,
        servers=[("n1", "up"), ("n2", "down"), ("n3", "frozen")],
        sources="sources of this sample",
        sentence=[(text, "mono"), (" reached 2 of 3 subscriptions.", "")],
        note=[("Nobody else listens.", "")],
        marks=[
            Rect(key="a", x=10, y=120, w=40, h=20, r=4, classes="edge flight base-ground", title=text),
            Group(key="g", marks=[label("g/t", 60, 130, text, "t12 mono")], title=text),
            Path(key="p", d=points_path([(10, 150), (40, 150), (40, 190)]), classes="edge line", arrow=True),
        ],
        flights=[Flight(key="f", d="M0 0L10 10", x=5, y=150, t0=1.0, label=text[:3], title=text)],
        legend=[Legend("flight fill", "circle", "delivered", 2)],
    )


def test_svg_is_well_formed_with_expected_prefix() -> None:
    svg = to_svg(sample())
    assert svg.startswith('<svg class="natslab" data-view="routing"')
    root = ET.fromstring(svg)
    keys = {e.attrib["data-key"] for e in root.iter() if "data-key" in e.attrib}
    assert {"a", "g", "g/t", "p", "f", "sentence", "note"} <= keys


def test_equal_scenes_give_equal_bytes() -> None:
    assert to_svg(sample()) == to_svg(sample())


def test_untrusted_text_is_escaped() -> None:
    svg = to_svg(sample(NASTY))
    root = ET.fromstring(svg)  # so it is well formed
    tags = {e.tag.split("}")[1] for e in root.iter()}
    assert "script" not in tags
    assert "img" not in tags
    assert not [a for e in root.iter() for a in e.attrib if a.lower().startswith("on")]
    texts = "".join(root.itertext())
    assert '<script>alert("x")</script>' in texts


@seeded(200)
@given(st.text(max_size=60))
def test_any_text_gives_well_formed_svg(text: str) -> None:
    ET.fromstring(to_svg(sample(text)))


def test_unknown_css_classes_are_detected() -> None:
    assert unknown_classes(sample()) == set()
    scene = sample()
    scene.marks.append(Circle(key="x", x=1, y=1, r=1, classes="fill red"))
    assert unknown_classes(scene) == {"red"}


def test_text_is_cut_with_an_ellipsis_and_fits() -> None:
    for classes in ("t12", "t12 mono", "t14 w6"):
        for width in (20, 60, 200):
            cut = shorten("a.very.long.subject.that.does.not.fit.anywhere.at.all", width, classes)
            assert text_width(cut, classes) <= width or len(cut) <= 2
    assert shorten("short", 200, "t12") == "short"
    assert fit("w2", 18, "t12").strip("\u2068\u2069") == "w2", "w… would be wider"


def test_round_corners_follow_the_turn() -> None:
    d = points_path([(0, 0), (20, 0), (20, 40), (60, 40)])
    assert d == "M0 0L10 0A10 10 0 0 1 20 10L20 30A10 10 0 0 0 30 40L60 40"
    assert path_points(d)[-1] == (60, 40)


@pytest.mark.parametrize("theme", ["", "light", "dark"])
def test_the_theme_can_be_fixed(theme: str) -> None:
    svg = to_svg(sample(), theme=theme, patterns=True)
    names = re.match(r'<svg class="([^"]*)"', svg)
    assert names
    assert names[1].split() == [c for c in ("natslab", theme, "patterns") if c]


def test_svg_omits_fully_covered_flights() -> None:
    def flight(key: str, x: float, r: float = 7, label: str = "") -> Flight:
        return Flight(key=key, d="M0 0L10 10", x=x, y=150, t0=1.0, r=r, label=label)

    scene = sample()
    scene.flights = [flight("under", 5), flight("wide", 9, 9), flight("named", 30, label="7")]
    scene.flights += [flight("beside", 20), flight("over", 5), flight("small", 9), flight("last", 30)]
    keys = {e.attrib.get("data-key") for e in ET.fromstring(to_svg(scene)).iter()}
    assert {"wide", "named", "beside", "over", "small", "last"} <= keys
    assert "under" not in keys


def test_text_wraps_at_word_boundaries() -> None:
    runs = [("orders.eu", "t15 mono"), (" reached two of three subscriptions, and nobody else.", "t15")]
    lines = wrap_runs(runs, 200, 2)
    assert len(lines) == 2
    assert "".join(t for t, _ in lines[-1]).endswith("…")
    for line in lines:
        assert sum(text_width(t.rstrip(), c) for t, c in line) <= 200
    whole = wrap_runs(runs, 400, 3)
    assert "".join(t for line in whole for t, _ in line) == "".join(t for t, _ in runs)
    assert lines[0][0] == runs[0]


@seeded(200)
@given(st.lists(st.tuples(st.text(max_size=30), st.sampled_from(["t15", "t15 mono"])), max_size=4))
def test_wrapped_lines_fit_for_any_text(runs: list[tuple[str, str]]) -> None:
    lines = wrap_runs(runs, 150, 2)
    assert len(lines) <= 2
    for line in lines:
        assert sum(text_width(t.rstrip(), c) for t, c in line) <= 150 + 0.01


def narrow(text: str = "orders.new") -> Scene:
    scene = sample(text)
    scene.width, scene.flights = NARROW, []
    return scene


def test_narrow_scene_extends_upwards_and_wraps_legend() -> None:
    scene = narrow()
    scene.legend = [Legend("flight fill", "circle", f"word {i}", i) for i in range(12)]
    legend = legend_marks(scene)
    texts = [m for m in walk(legend) if isinstance(m, Text)]
    ends = [m.x + sum(text_width(t, c) for t, c in m.runs) for m in texts]
    assert max(ends) <= NARROW - 24
    assert legend_height(legend) > LEGEND_HEIGHT
    root = ET.fromstring(to_svg(scene))
    x, y, w, h = (float(v) for v in root.attrib["viewBox"].split())
    assert (x, y, w) == (0, lay_out_headline(scene, is_static=True)[1] - HEAD, NARROW)
    assert y + h == scene.height + legend_height(legend)
    assert_legible(scene)


def test_a_long_headline_stays_above_a_narrow_picture() -> None:
    scene = narrow()
    scene.sentence = [("A sample headline, long enough for a narrow picture to wrap it in two lines.", "")]
    scene.note = [("word " * 30, "")]
    scene.marks = [label("first", 24, 128, "Meta group", "t14 w6")]
    assert_legible(scene)
    groups, top = lay_out_headline(scene)
    for group, runs in zip(groups, (scene.sentence, scene.note), strict=True):
        assert "".join(text for line in group.marks for text, _ in line.runs) == runs[0][0]
        assert top < group.y + group.marks[-1].y < TOP


def test_read_only_marks_keep_only_commands_that_change_nothing() -> None:
    kill, info = Action("natslab kill n1", "Kill"), Action("nats server info", "Info", reads=True)
    button = Group(key="button", marks=[], classes="button", actions=[kill])
    menu = Group(key="menu", marks=[button], classes="menu ink", actions=[kill])
    both = Group(key="both", marks=[], classes="menu", actions=[kill, info])
    kept = [(mark.key, mark.classes, mark.actions) for mark in walk(read_only([menu, both]))]
    assert kept == [("menu", "ink", []), ("both", "menu", [info])]


def test_a_single_point_has_no_path_and_no_arrow() -> None:
    assert points_path([(1, 1)]) == arrow_head("M1 1") == ""


def test_unknown_classes_of_text_runs_are_found() -> None:
    scene = sample()
    scene.marks = [label("word", 24, 128, [("x", "t12 blink")])]
    assert unknown_classes(scene) == {"blink"}


def test_narrow_header_fits_long_name_and_badge() -> None:
    scene = Scene(
        view="demo", title="Demo", height=130, width=NARROW, lab="production-" * 6, servers=[("n1", "up")]
    )
    assert_legible(scene)
    assert "head/n1" in {mark.key for mark in header(scene)}
    scene.is_attached = True
    assert "head/n1" not in {mark.key for mark in header(scene)}


def test_a_deadline_that_is_unknown_or_over_has_no_level() -> None:
    def looks(level: float | None) -> list[str]:
        return [mark.classes for mark in glyphs.message("m", "flight", 0, 0, 8, level=level)]

    assert len(looks(0.0)) < len(looks(0.5)) and "inferred" in looks(None)[-1]


def test_a_binary_payload_is_shown_as_its_size() -> None:
    assert preview_payload(bytes(range(8)), 8).startswith("8 ")


def test_a_subject_wraps_after_a_dot_and_a_number_stays_whole() -> None:
    def wrap(text, width):
        return ["".join(part for part, _ in line) for line in wrap_runs([(text, "t12 mono")], width, 9)]

    assert wrap("acme.payments-eu.germany", 150) == ["acme.payments-eu.", "germany"]
    assert wrap("to payments-reconciliation", 120) == ["to payments-", "reconciliation"]
    assert wrap("it got 10 000 more", 80) == ["it got ", "10 000 ", "more"]
    assert wrap("e\u0301" * 4, 30) == ["e\u0301" * 2] * 2


@pytest.mark.parametrize("classes", ["t12 mono", "t14 w6"])
def test_a_word_without_break_points_wraps_into_even_lines(classes: str) -> None:
    word = "federationapiroomserver"
    for width in range(50, int(text_width(word, classes))):
        lines = [line[0][0] for line in wrap_runs([(word, classes)], width, 9)]
        widths = [text_width(line, classes) for line in lines]
        assert "".join(lines) == word and max(widths) <= width and min(widths) > 0.4 * max(widths)


@pytest.mark.parametrize("theme", ["", "dark"])
def test_attributes_alone_give_marks_their_colours_and_type(theme: str) -> None:
    scene = sample()
    inside = [Circle(key="dot", x=5, y=5, r=4, classes="fill"), label("in", 5, 9, "7", "t12 w6 on middle")]
    scene.marks.append(Group(key="acked", classes="done", marks=inside))
    marks = {e.get("data-key"): e for e in ET.fromstring(to_svg(scene, theme=theme)).iter()}
    block = stylesheet().partition(".natslab.dark {" if theme else ".natslab {")[2].partition("}")[0]
    colours = dict(re.findall(r"--([\w-]+): (#\w+)", block))
    assert (marks["a"].get("fill"), marks["a"].get("stroke")) == (colours["ground"], colours["flight"])
    assert (marks["p"].get("fill"), marks["dot"].get("fill")) == ("none", colours["done"])
    run = marks["in"][0]
    assert (run.get("fill"), run.get("font-size"), run.get("font-weight")) == (
        colours["on-done"],
        "12",
        "600",
    )
    assert marks["in"].get("text-anchor") == "middle"


def resolve_light(tag: str, classes: str, inherited: tuple[tuple[str, str], ...] = ()) -> dict[str, str]:
    return resolve(tag, classes, inherited, "")[0]


def test_attributes_follow_the_cascade() -> None:
    _, within_done = resolve("g", "done", (), "")
    assert resolve_light("circle", "fill dead", within_done) == resolve_light("circle", "fill dead")
    assert resolve_light("circle", "fill") == resolve_light("circle", "fill ink")  # the variable's fallback
    assert resolve_light("text", "none")["fill"] == "none"  # a class beats a later rule for the tag


def test_attributes_of_text_have_no_halo_and_only_the_generic_font() -> None:
    attributes = resolve_light("tspan", "mono halo")
    assert "stroke" not in attributes and attributes["font-family"] == "monospace"
