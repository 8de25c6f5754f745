"""The subscribed patterns as a tree of tokens, and the section of the routing view that draws it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from natslab._util.text import natural_key, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Sheet
from natslab.drawing.text import sanitize_text
from natslab.tape.subject import tokens
from natslab.views import _parts as parts
from natslab.views.routing.verdicts import Shown, Verdict

MAX_CHILDREN = 6  # that are drawn of one node; the last of them stands for the rest
MAX_NODES = 30  # above this, nodes that the message did not take are not opened
INDENT, MAX_INDENTS = 24.0, 6


@dataclass
class Node:
    """The token at the end of `prefix`, with the subscriptions whose pattern ends there or further down."""

    prefix: tuple[str, ...]
    children: dict[str, Node] = field(default_factory=dict)
    verdicts: list[Verdict] = field(default_factory=list)  # of the patterns that end here
    size: int = 0  # subscriptions at or below it
    is_taken: bool = False  # one of them got the shown message

    @property
    def key(self) -> str:
        """The key of its mark, such as "node/orders.*"."""
        return f"node/{'.'.join(self.prefix)}"

    def list_children(self) -> list[Node]:
        """Return its children in drawing order: literal tokens, then `*`, then `>`."""
        order = sorted(self.children, key=lambda token: (token == ">", token == "*", natural_key(token)))
        return [self.children[token] for token in order]

    def walk(self) -> Iterator[Node]:
        """Yield it and all its descendants, depth first."""
        pending = [self]
        while pending:
            yield (node := pending.pop())
            pending += reversed(node.list_children())


def build_tree(verdicts: list[Verdict]) -> Node:
    """Return the root of the tree of these subscriptions' patterns."""
    root = Node(())
    for v in verdicts:
        node = root
        for token in tokens(v.sub.subject):
            node = node.children.get(token) or node.children.setdefault(token, Node((*node.prefix, token)))
            node.size += 1
            node.is_taken |= v.has_received
        node.verdicts.append(v)
    return root


def draw_tree(shown: Shown) -> Element | None:
    """Return the section with the tree; None unless there are at least two different patterns."""
    if len({v.sub.subject for v in shown.verdicts}) < 2:
        return None
    root = build_tree(shown.verdicts)
    is_large = sum(len(node.children) > 1 or bool(node.verdicts) for node in root.walk()) > MAX_NODES
    remark = "blue branches lead to a receiver" if shown.reached else ""
    return parts.section("tree", "Subject tree", *_draw_children(root, 0, is_large), remark=remark, gap=4)


def _draw_children(node: Node, depth: int, is_large: bool) -> list[Element]:
    """Return the subtrees of a node's children. Of too many, those that the message took come first."""
    children = node.list_children()
    if len(children) <= MAX_CHILDREN:
        return [_draw_subtree(child, depth, is_large) for child in children]
    ranked = sorted(children, key=lambda child: (not child.is_taken, -child.size))
    kept, rest = {child.key for child in ranked[: MAX_CHILDREN - 1]}, ranked[MAX_CHILDREN - 1 :]
    size = pluralize(sum(child.size for child in rest), "subscription")
    text = boxes.text(f"{node.key}/more", f"{pluralize(len(rest), 'more token')}, with {size}", "t12 ink3")
    return [*(_draw_subtree(child, depth, is_large) for child in children if child.key in kept), text]


def _draw_subtree(first: Node, depth: int, is_large: bool) -> Element:
    """Return a node on one line with its only descendants, above its indented children and lines to them."""
    node = first
    while len(node.children) == 1 and not node.verdicts:
        (node,) = node.children.values()
    is_open = depth < MAX_INDENTS and (node.is_taken or not is_large)
    count = len(node.verdicts) if is_open else node.size
    remark = pluralize(count, "subscription") + " below" * (count > len(node.verdicts)) if count else ""
    paint, ink = (parts.REACHED, "w6") if node.is_taken else (parts.PLAIN, "ink2")
    chip = parts.chip(node.key, ".".join(node.prefix[len(first.prefix) - 1 :]), paint, f"t12 mono {ink}")
    pattern = sanitize_text(".".join(node.prefix))
    title = f"{pattern}: {pluralize(node.size, 'subscription')} at or below this token."
    lights = [v.sub.key for each in node.walk() for v in each.verdicts][:MAX_NODES]
    line = boxes.wrap(chip, boxes.text(f"{node.key}/count", remark, "t12 ink3"), gap=8, line_gap=0)
    head = boxes.group(node.key, line, title=title, light=lights)
    children = _draw_children(node, depth + 1, is_large) if is_open else []
    subtree = boxes.stack(head, boxes.pad(boxes.stack(*children), INDENT))

    def measure(available: float) -> Block:
        block = subtree(available)

        def paint_with_lines(sheet: Sheet, x: float, y: float, height: float) -> None:
            block.paint(sheet, x, y, height)
            top = sheet.frames[f"{node.key}/box"].bottom
            for child in sorted(node.children.values(), key=lambda each: each.is_taken):
                drawn = next((each.key for each in child.walk() if each.key in sheet.frames), None)
                if drawn is not None:
                    end = sheet.frames[drawn].top + 10.5
                    points = [(x + 10, top), (x + 10, end), (x + INDENT, end)]
                    sheet.marks.append(parts.connector(f"way/{drawn}", points, is_taken=child.is_taken))

        return block._replace(paint=paint_with_lines)

    return measure
