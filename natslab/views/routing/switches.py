"""Draw the subject mappings under the routing tree: as a weighted switch, or as moving tokens."""

from __future__ import annotations

import re
from typing import NamedTuple

from natslab._util.text import format_int, pluralize
from natslab.drawing import glyphs
from natslab.drawing.layout import simplify_polyline
from natslab.drawing.pen import Pen, rect
from natslab.drawing.scene import WIDTH, Mark
from natslab.drawing.shapes import points_path, px, translate_path
from natslab.drawing.text import sanitize_text
from natslab.tape.subject import tokens
from natslab.views.routing.mapping import highlight_diff
from natslab.views.routing.plan import WIDE
from natslab.views.routing.rules import Branch, Rule, relevant_mappings
from natslab.views.routing.state import State

PITCH = 40.0  # from branch to branch
MAX_BRANCHES = 6  # drawn per mapping
MIN_TOKEN_WIDTH = 56.0  # pixels


class Columns(NamedTuple):
    """The x coordinates of a mapping row's elements, from left to right."""

    box: float
    weight: float
    pill: float
    out: float
    bar: float
    bar_end: float
    right: float


FULL = Columns(WIDE.box, 226, 302, 520, 542, 742, 876)
SLIM = Columns(24, 68, 130, 300, 314, 400, 456)


def draw_mappings(state: State, rules: list[Rule], top: float) -> tuple[list[Mark], float]:
    """Return the marks of these mappings drawn below y = `top`, and the y at which they end.

    Without rules, return ([], `top`).
    """
    if not rules:
        return [], top
    at = FULL if state.width == WIDTH else SLIM
    top += 16
    heads = Pen("rules")
    if at is FULL:
        heads.label("title", 24, top + 22, "Mappings", "t12 w5")
        heads.label("count", at.right, top + 22, "messages", "t11 ink3 end")
        if any(rule.weighted and rule.total for rule in rules):
            heads.label("expected", at.right - 64, top + 22, "expected", "t11 ink3 end")
    heads.label("rules", at.box + 13.5, top + 22, "as configured on the server", "t11 ink3")
    heads.label("seen", at.bar, top + 22, "observed in traces", "t11 ink3")
    y = top + 34
    for rule in rules:
        pen = Pen(rule.key)
        if at is SLIM:
            y += 22
            pen.label("source", at.box + 12, -8, rule.source, "t12 mono w6", max_width=at.out - at.box - 24)
        entry, height = _draw_token_moves(pen, rule, at) or _draw_switch(pen, rule, at)
        pen.add(glyphs.port(f"{pen.key}/in", at.box, entry))
        if at is FULL:
            pen.label("source", 24, entry - 2, rule.source, "t12 mono w6", max_width=at.box - 34)
            pen.label("total", 24, entry + 14, f"{format_int(rule.total)} traced", "t11 ink3")
        shares = "; ".join(
            f"{sanitize_text(b.to) or 'dropped'}: {rule.format_share(b)}"
            for b in rule.branches[:MAX_BRANCHES]
        )
        heads.add(pen.group(f"Mapping for {sanitize_text(rule.source)}. {shares}.", y=y))
        y += height + 12
    if hidden := len(relevant_mappings(state)) - len(rules):
        heads.label("more", at.box + 12, y + 6, f"and {pluralize(hidden, 'more mapping')}", "t11 ink3")
        y += 20
    floor = rect("rules/box", at.box, top, at.out - at.box, y - top, "edge hair base-floor", 12)
    return [floor, *heads.marks], y


def _branch_style(branch: Branch) -> tuple[str, float]:
    """Return the colour class and stroke width of a branch's path; thin and grey if unused."""
    return ("flight" if branch.to else "dead", 3) if branch.seen else ("line", 1)


def _abbreviate(destination: str) -> str:
    """Return a destination with each `{{wildcard(n)}}` replaced by the server's short form `$n`."""
    return re.sub(r"\{\{\s*wildcard\s*\((\d+)\)\s*\}\}", r"$\1", destination)


def _draw_switch(pen: Pen, rule: Rule, at: Columns) -> tuple[float, float]:
    """Draw a mapping with `pen` as one branch per destination; return (y of its entry, its height)."""
    branches = rule.branches
    if len(branches) > MAX_BRANCHES:
        branches = [*branches[: MAX_BRANCHES - 1], branches[-1]]  # the last may be what is lost
    height = PITCH * len(branches)
    entry, fork, pill_width = height / 2, (at.box + at.weight) / 2, at.out - at.pill - 16
    # The paths overlap at first, so draw the used ones last.
    for i, branch in sorted(enumerate(branches), key=lambda pair: (pair[1].seen > 0, bool(pair[1].to))):
        y, (colour, width) = PITCH * (i + 0.5), _branch_style(branch)
        points = [(at.box, entry), (fork, entry), (fork, y), (at.out if branch.to else at.pill, y)]
        pen.path(f"{i}/way", points_path(simplify_polyline(points)), f"way edge {colour}", width)
        frame = "edge line base-ground" if branch.to else "fill floor"  # nobody configured the rest
        pen.rect(f"{i}/frame", at.weight, y - 12.5, 50, 25, frame, 6)
        weight = (f"{branch.weight} %", "t12 w6 middle") if branch.to else ("the rest", "t11 ink2 middle")
        pen.label(f"{i}/weight", at.weight + 25, y + 4, [weight])
        if branch.to:
            pen.rect(f"{i}/pill", at.pill, y - 13, pill_width, 26, f"edge {colour} base-ground", 7, width=1.5)
            to = _abbreviate(branch.to)
            pen.label(
                f"{i}/to",
                at.pill + 10,
                y + 4,
                highlight_diff(to, rule.source, pill_width - 20, "t12 mono", "w6"),
            )
        else:
            pen.add(*glyphs.message(f"{pen.key}/{i}/lost", "terminated", at.pill + 12, y, 8))
            runs = [("dropped", "t12 w6"), (f" {branch.weight} %", "t12 ink2")]
            pen.label(f"{i}/to", at.pill + 28, y + 4, runs)
        _draw_bar(pen, str(i), rule, branch, at, y)
    if rule.weighted:
        pen.circle("switch", fork, entry, 7, "edge ink2 base-ground", 1.5)
        pen.path("switch/sign", translate_path("M2.5 -3L-3 0L2.5 3", fork, entry), "edge ink round none", 1.5)
    if hidden := len(rule.branches) - len(branches):
        pen.label("more", at.pill + 10, height + 10, f"and {hidden} more", "t11 ink3")
        height += 14
    return entry, height


def _draw_bar(pen: Pen, key: str, rule: Rule, branch: Branch, at: Columns, y: float) -> None:
    """Draw a branch's message count with `pen` as a bar and a number, after its output port if it has one.

    For a weighted rule, the bar lies over the band of expected counts.
    """
    if branch.to:
        pen.add(glyphs.port(f"{pen.key}/{key}/out", at.out, y, branch.seen > 0))
    scale = (at.bar_end - at.bar) / max(1, rule.total)
    if rule.weighted and rule.total:
        mean, spread = rule.expected(branch)
        low, high = max(0, mean - spread), min(rule.total, mean + spread)
        pen.rect(f"{key}/band", at.bar + scale * low, y - 15.5, scale * (high - low), 31, "panel2 fill", 4)
        pen.path(f"{key}/mean", translate_path("M0 -15.5V15.5", at.bar + scale * mean, y), "edge ink3")
        if at is FULL:
            text = f"{mean:.0f} ± {spread:.0f}"
            pen.label(f"{key}/expected", at.right - 64, y + 4, text, "t11 ink3 num end")
    if branch.seen:
        pen.rect(
            f"{key}/bar",
            at.bar,
            y - 8,
            max(2, scale * branch.seen),
            16,
            f"fill {_branch_style(branch)[0]}",
            3,
        )
    size = "t16" if rule.total < 10_000 else "t11"
    pen.label(f"{key}/seen", at.right, y + 5, format_int(branch.seen), f"{size} w6 num end")


def _source_indices(source: list[str], token: str) -> list[int]:
    """Return the indices of the `source` tokens from which a destination token is computed; [] if none."""
    stars = [i for i, part in enumerate(source) if part == "*"]
    numbers = [int(n) for n in re.findall(r"\d+", token)]
    if token == ">":
        return [len(source) - 1]
    if not re.fullmatch(r"\$\d+|\{\{.*\}\}", token) or "random" in token.lower():
        return []
    if "partition" not in token.lower():
        return [stars[n - 1] for n in numbers[:1] if 0 < n <= len(stars)]
    return sorted({stars[n - 1] for n in numbers[1:] if 0 < n <= len(stars)} or range(len(source)))


def _align_tokens(pattern: list[str], subject: str) -> list[str]:
    """Return the part of `subject` for each pattern token, or the pattern's tokens if they do not align.

    In the latter case, which includes an empty subject, mapping functions are shown as "…".
    """
    parts = subject.split(".", len(pattern) - 1 if pattern[-1] == ">" else -1)
    if subject and len(parts) == len(pattern) and not re.search("(?i){ *(split|slice)", ".".join(pattern)):
        return parts
    return ["…" if token.startswith("{{") else token for token in pattern]


def _draw_token_moves(pen: Pen, rule: Rule, at: Columns) -> tuple[float, float] | None:
    """Draw with `pen` how a mapping rearranges wildcard tokens; return (y of its entry, its height).

    Draw nothing and return None if the mapping is weighted, moves no token, or does not fit.
    """
    branch = rule.branches[0]
    source, to = tokens(rule.source), tokens(branch.to)
    moves = [(a, b) for b, token in enumerate(to) for a in _source_indices(source, token)]
    pitch = min(112, (at.out - at.box - 20) / max(len(source), len(to)))
    if rule.weighted or not moves or pitch < MIN_TOKEN_WIDTH:
        return None
    first, top_y, bottom_y = at.box + 10 + pitch / 2, 20, 98
    colour, width = _branch_style(branch)
    ends = f"M{px(at.box)} {top_y}H{px(first)}M{px(first + pitch * (len(to) - 1))} {bottom_y}H{px(at.out)}"
    pen.path("way", ends, f"way edge {colour}", width)
    for a, b in moves:
        x0, x1 = px(first + pitch * a), px(first + pitch * b)
        d = f"M{x0} {top_y + 13}C{x0} {top_y + 36} {x1} {bottom_y - 36} {x1} {bottom_y - 13}"
        pen.path(f"move/{a}/{b}/halo", d, "edge floor none", 6)
        pen.path(f"move/{a}/{b}", d, f"way edge {colour}", min(width, 2))
    before, after = (rule.last.subject, rule.last.to) if rule.last else ("", "")
    for y, parts in (top_y, _align_tokens(source, before)), (bottom_y, _align_tokens(to, after)):
        for i, part in enumerate(parts):
            x, pill_width = first + pitch * i, pitch - 14
            classes = f"edge {colour} base-ground"
            pen.rect(f"{y}/{i}/pill", x - pill_width / 2, y - 13, pill_width, 26, classes, 7, width=1.5)
            pen.label(f"{y}/{i}/word", x, y + 4, part, "t12 mono middle", max_width=pill_width - 6)
            if i:
                pen.circle(f"{y}/{i}/dot", x - pitch / 2, y + 3, 1.3, "fill ink3")
    for i, token in enumerate(to):
        if token.startswith(("{{", "$", ">")):
            x, name = first + pitch * i, (token if pitch > 76 else _abbreviate(token)).strip("{ }")
            pen.label(f"by/{i}", x, bottom_y + 28, name, "t11 ink3 middle", max_width=pitch - 4)
    _draw_bar(pen, "0", rule, branch, at, bottom_y)
    return top_y, bottom_y + 32
