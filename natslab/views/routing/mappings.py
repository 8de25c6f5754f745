"""Draw the section of the routing view with the subject mappings: their weights, or how they move tokens."""

from __future__ import annotations

import re
from collections.abc import Iterator

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import path
from natslab.drawing.scene import Action, Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import sanitize_text
from natslab.tape.subject import tokens
from natslab.views import _parts as parts
from natslab.views.routing.rules import Branch, Rule, relevant_mappings, shown_rules
from natslab.views.routing.state import State
from natslab.views.routing.tokens import SEPARATOR, Token, draw_tokens, measure_columns
from natslab.views.routing.verdicts import Shown

MAX_BRANCHES = 6  # drawn per mapping


def draw_mappings(state: State, shown: Shown) -> Element | None:
    """Return the section with a card for each of the most relevant mappings; None without any."""
    rules = shown_rules(state, shown.message)
    if not rules:
        return None
    hidden = len(relevant_mappings(state)) - len(rules)
    more = boxes.text("rules/more", f"and {pluralize(hidden, 'more mapping')}" * bool(hidden), "t12 ink3")
    has_bands = any(rule.weighted and rule.total for rule in rules)
    remark = "the grey band is the expected range (95 %)" * has_bands
    cards = boxes.columns(*map(_draw_rule, rules), min_width=400)
    return parts.section("rules", "Mappings", cards, more, remark=remark)


def list_mapping_controls(state: State, shown: Shown) -> list[Action]:
    """Return buttons that send more messages through the weighted mapping of the shown message."""
    return [
        Action(command("nats pub", rule.last.subject, flags=f"--count {n}"), f"Publish {n}")
        for rule in shown_rules(state, shown.message)
        if rule.applied and rule.weighted and rule.last is not None
        for n in (10, 100)
    ]


def _draw_rule(rule: Rule) -> Element:
    """Return the card of a mapping: its source, its destinations, and the latest subject that it changed."""
    key, branches = rule.key, rule.branches
    if len(branches) > MAX_BRANCHES:
        branches = [*branches[: MAX_BRANCHES - 1], branches[-1]]  # the last may be what is dropped
    total = boxes.text(f"{key}/total", f"{format_int(rule.total)} traced", parts.COUNT)
    rows = [boxes.spread(boxes.text(f"{key}/source", rule.source, "t13 mono w6"), total)]
    rows += [_draw_branch(f"{key}/{i}", rule, branch) for i, branch in enumerate(branches)]
    if hidden := len(rule.branches) - len(branches):
        rows.append(boxes.text(f"{key}/more", f"and {hidden} more", "t12 ink3"))
    shares = "; ".join(f"{branch.to or 'dropped'}: {rule.format_share(branch)}" for branch in branches)
    content = boxes.stack(*rows, _draw_moves(rule), gap=6)
    paint = parts.REACHED if rule.applied else parts.PLAIN
    return boxes.card(key, content, paint, title=sanitize_text(f"Mapping for {rule.source}. {shares}."))


def _draw_branch(key: str, rule: Rule, branch: Branch) -> Element:
    """Return a destination. That of a weighted mapping has its count, as a bar over the expected range."""
    target = [("to ", parts.REMARK), (branch.to, parts.SUBJECT)] if branch.to else [("dropped", "t12 w6")]
    if not rule.weighted:
        return boxes.text(f"{key}/to", target)
    name = boxes.text(f"{key}/to", [(f"{branch.weight} % ", "t12 w6"), *target])
    if not rule.total:
        return name
    mean, spread = rule.expected(branch)
    count = [(format_int(branch.seen), "t13 w6 num"), (f"  expected {mean:.0f} ± {spread:.0f}", parts.COUNT)]
    band = max(0, mean - spread) / rule.total, min(rule.total, mean + spread) / rule.total
    bar = parts.bar(f"{key}/bar", branch.seen / rule.total, "flight" if branch.to else "dead", band)
    return boxes.stack(boxes.spread(name, boxes.text(f"{key}/seen", count)), bar, gap=2)


def _draw_moves(rule: Rule) -> Element | None:
    """Return a subject before and after a mapping, with a line for each token that it carries over.

    Return None if the mapping is weighted or carries no token over.
    """
    source, to = tokens(rule.source), tokens(rule.branches[0].to)
    moves = [(a, b) for b, token in enumerate(to) for a in _source_indices(source, token)]
    if rule.weighted or not moves or rule.last is None:
        return None
    texts = _align_tokens(source, rule.last.subject), _align_tokens(to, rule.last.to)
    before, after = (
        [
            Token(text, "wildcard" if any(move[side] == i for move in moves) else "literal")
            for i, text in enumerate(row)
        ]
        for side, row in enumerate(texts)
    )
    widths = measure_columns([before, after])
    middles = [sum(widths[:i]) + SEPARATOR * i + width / 2 for i, width in enumerate(widths)]

    def draw_lines(at: Frame) -> Iterator[Mark]:
        for a, b in moves:
            x0, x1, y = px(at.left + middles[a]), px(at.left + middles[b]), px(at.y)
            d = f"M{x0} {px(at.top)}C{x0} {y} {x1} {y} {x1} {px(at.bottom)}"
            yield path(f"{rule.key}/move/{a}/{b}", d, "way edge flight", 2)

    def measure(available: float) -> Block:
        fits = sum(widths) + SEPARATOR * len(widths) <= available
        between = (
            boxes.figure(34, draw_lines)
            if fits
            else boxes.text(f"{rule.key}/becomes", "becomes", parts.REMARK)
        )
        rows = (
            draw_tokens(f"{rule.key}/before", before, widths),
            draw_tokens(f"{rule.key}/after", after, widths),
        )
        return boxes.stack(rows[0], between, rows[1], gap=0)(available)

    return measure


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
    """Return the part of `subject` for each pattern token, or the pattern's tokens if they do not align."""
    parts = subject.split(".", len(pattern) - 1 if pattern[-1] == ">" else -1)
    if subject and len(parts) == len(pattern) and not re.search("(?i){ *(split|slice)", ".".join(pattern)):
        return parts
    return pattern
