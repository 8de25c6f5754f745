"""The layout of the routing scene: the tree of subscribed patterns, and its rows.

Positions depend on the subscriptions and not on the shown message, so that rows never move.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from natslab.drawing.layout import Point, columns
from natslab.drawing.scene import NARROW, WIDTH
from natslab.drawing.text import text_width
from natslab.tape.subject import tokens
from natslab.views.routing.mapping import CARD_H, CARD_R
from natslab.views.routing.state import State, sub_sort_key
from natslab.views.routing.verdicts import Shown, Verdict

MAX_ROWS = 14  # subscriptions drawn individually; beyond that, only the busiest twelve
TOP = 116.5
PITCH = 46  # height of a two-line row
MEMBER_PITCH = 24  # height of a one-line row


@dataclass(frozen=True)
class Coords:
    """The x coordinates of the scene's elements, from left to right."""

    pub: float  # ports of the publishers
    box: float  # left edge of the server box
    box_r: float  # its right edge
    pad: float  # from its edge to the first path
    tree: float  # right edge of the last column
    fan: float  # trunk of several plain subscriptions to one pattern
    port: float  # x of the rows' ports
    text: float  # x of the rows' text
    hull: float  # trunk inside a queue group
    member: float  # ports of its members
    member_text: float
    right: float  # where everything ends


WIDE = Coords(129.0, 148.5, 616.5, 38.0, 590.0, 624.0, 652.0, 668.0, 678.0, 702.0, 715.0, 876.0)
SLIM = Coords(84.0, 94.5, 314.5, 30.0, 294.0, 318.0, 330.0, 342.0, 343.0, 355.0, 365.0, NARROW - 24.0)


@dataclass
class Leaf:
    """A leaf of the subject tree: the subscriptions that share one pattern and queue group (or none)."""

    pattern: str
    queue: str
    verdicts: list[Verdict]
    hidden: list[Verdict] = field(default_factory=list)  # subscriptions summed up in one line
    top: float = 0.0
    height: float = 0.0
    y: float = 0.0  # y of its port
    taken: bool = False
    lights: list[str] = field(default_factory=list)
    points: list[Point] = field(default_factory=list)  # from the entry to its port

    @property
    def key(self) -> str:
        """The mark key of its queue group's box, or the key prefix of its marks."""
        return f"queue/{self.pattern}/{self.queue}" if self.queue else f"leaf/{self.pattern}"

    @property
    def lines(self) -> int:
        """The number of lines that it occupies, including the "×n more" line."""
        return len(self.verdicts) + bool(self.hidden)

    @property
    def size(self) -> int:
        """The number of its subscriptions, drawn or not."""
        return len(self.verdicts) + len(self.hidden)

    def line_y(self, i: int) -> float:
        """Return the y of the centre of the leaf's line `i`."""
        if self.queue:
            return self.top + 64 + MEMBER_PITCH * i
        if self.lines == 1:
            return self.y
        return self.top + 33 + MEMBER_PITCH * i


@dataclass
class Node:
    """A node of the subject tree, drawn as a pill: one token, or several merged to save space."""

    prefix: list[str]
    text: str
    kind: str  # literal star rest root
    col: int
    nodes: dict[str, Node] = field(default_factory=dict)
    leaves: list[Leaf] = field(default_factory=list)
    y: float = 0.0
    left: float = 0.0
    right: float = 0.0
    matched: bool = False  # the subject matches up to this node
    taken: bool = False  # the message took this path

    @property
    def key(self) -> str:
        """The mark key of its pill, e.g. "node/orders.*"."""
        return f"node/{'.'.join(self.prefix)}"

    def sorted_nodes(self) -> list[Node]:
        """Return the child nodes in drawing order: literal tokens, then `*`, then `>`."""
        ranks = {"literal": 0, "star": 1, "rest": 2}
        return sorted(self.nodes.values(), key=lambda n: (ranks[n.kind], n.text))

    def all_leaves(self) -> list[Leaf]:
        """Return the leaves of this node and all its descendants, in row order."""
        return self.leaves + [leaf for n in self.sorted_nodes() for leaf in n.all_leaves()]


@dataclass
class Plan:
    """The positions of everything in one routing scene.

    `lefts`, `widths` and `groups` give each tree column's x, width and token range; `bottom` is the y below
    the rows.
    """

    at: Coords
    root: Node
    leaves: list[Leaf]
    rest: list[Verdict]  # subscriptions whose pattern is not drawn
    rest_y: float
    lefts: list[float]
    widths: list[float]
    groups: list[tuple[int, int]]
    gap: float
    entry: float  # x of the trunk where all paths into the tree begin
    card: bool
    low: bool  # the subject needs a line of its own
    bottom: float  # of the rows
    keys: dict[str, str]  # subscription -> mark that shows or counts it
    gate: float = 0.0  # y at which the shown message reaches that trunk

    def entry_points(self, y: float, taken: bool) -> list[Point]:
        """Return the points along the entry trunk to `y`; a `taken` path starts where the message came in."""
        if taken:
            return [(self.entry - 10, self.gate), (self.entry, self.gate), (self.entry, y)]
        return [(self.entry, self.root.y), (self.entry, y)]


def build_plan(state: State, shown: Shown) -> Plan:
    """Return the layout for `shown`: the subject tree, its columns, and a row for each subscription.

    With more than MAX_ROWS subscriptions, only the busiest get a row and the others are summed up.
    """
    leaves, rest, keys = _assign_rows(state, shown.verdicts)
    lost = shown.message is not None and shown.message.outcome in ("refused", "lost")
    subject = (
        tokens(shown.message.published_as if lost and shown.message else shown.subject)
        if shown.subject
        else []
    )
    at = WIDE if state.width == WIDTH else SLIM
    # A narrow scene has no space for the mapping card; the rule is still drawn below.
    card = at is WIDE and (any(state.rules.values()) or any(m.mapping for m in state.messages))
    left = CARD_R + 23 if card else at.box + at.pad
    groups, lefts, widths, gap = _plan_columns(state, leaves, subject, left, at.tree)
    entry = lefts[0] - min(14.0, gap / 2)
    root = _build_tree(leaves, groups)
    for node in walk(root):
        _set_extent(node, at.tree, lefts, widths)
        node.matched = bool(subject) and not lost and _matches_prefix(node.prefix, subject)
    low = lefts[0] - 14 < at.box + 120
    leaves, rest_y, bottom = _place_rows(root, 198.0 if low else 184.0, card=card, has_rest=bool(rest))
    plan = Plan(at, root, leaves, rest, rest_y, lefts, widths, groups, gap, entry, card, low, bottom, keys)
    plan.gate = root.y
    _trace_paths(plan)
    return plan


def _assign_rows(state: State, verdicts: list[Verdict]) -> tuple[list[Leaf], list[Verdict], dict[str, str]]:
    """Return the leaves to draw, the verdicts that belong to none, and each subscription's mark key."""
    verdicts = sorted(verdicts, key=lambda v: sub_sort_key(v.sub))
    if len(verdicts) > MAX_ROWS:
        ranked = sorted(verdicts, key=lambda v: (-v.sub.received, *sub_sort_key(v.sub)))
        drawn = {v.sub.key for v in ranked[: MAX_ROWS - 2]}
    else:
        drawn = {v.sub.key for v in verdicts}
    by_leaf: dict[tuple[str, str], Leaf] = {}
    for v in verdicts:
        if v.sub.key in drawn:
            queue = state.queue_of(v.sub)
            leaf = by_leaf.setdefault((v.sub.subject, queue), Leaf(v.sub.subject, queue, []))
            leaf.verdicts.append(v)
    rest: list[Verdict] = []
    for v in verdicts:
        if v.sub.key not in drawn:
            owner = by_leaf.get((v.sub.subject, state.queue_of(v.sub)))
            (owner.hidden if owner is not None else rest).append(v)
    keys = {v.sub.key: v.sub.key for v in verdicts}
    keys.update((v.sub.key, "sub/more") for v in rest)
    for leaf in by_leaf.values():
        if len(leaf.hidden) == 1:
            # A "×1 more" line takes as much space as the subscription itself.
            leaf.verdicts = sorted([*leaf.verdicts, *leaf.hidden], key=lambda v: sub_sort_key(v.sub))
            leaf.hidden = []
        keys.update((v.sub.key, f"{leaf.key}/more") for v in leaf.hidden)
    return list(by_leaf.values()), rest, keys


def _plan_columns(
    state: State, leaves: list[Leaf], subject: list[str], left: float, right: float
) -> tuple[list[tuple[int, int]], list[float], list[float], float]:
    """Fit the tree's columns between two x; return their token ranges, left edges, widths and gap."""
    patterns = [tokens(leaf.pattern) for leaf in leaves]
    depth = max([1, len(subject), *map(len, patterns), *(len(tokens(m.subject)) for m in state.messages)])
    available = right - left
    groups = _group_tokens(
        [*patterns, *([subject] if subject else [])], depth, max(1, int((available + 16) // 60))
    )
    wanted = []
    for a, b in groups:
        texts = [".".join(p[a:b]) for p in patterns if len(p) > a and p[a] != ">"]
        pill = max([text_width(t, "t12 mono") + 22 for t in texts] or [0.0])
        token = text_width(".".join(subject[a:b]), "t14 mono") if len(subject) > a else 0.0
        wanted.append(min(150.0, max(50.0, pill, min(token, 96.0))))
    widths, gap = columns(wanted, available, (16.0, 44.0))
    lefts: list[float] = []
    x = right + gap
    for w in reversed(widths):
        x -= gap + w
        lefts.insert(0, x)
    return groups, lefts, widths, gap


def _build_tree(leaves: list[Leaf], groups: list[tuple[int, int]]) -> Node:
    """Return the root of the tree of the leaves' patterns, which has one level for each token range."""
    root = Node([], "", "root", -1)
    for leaf in leaves:
        node = root
        parts = tokens(leaf.pattern)
        for col, (a, b) in enumerate(groups):
            part = parts[a:b]
            if not part:
                break
            text = ".".join(part)
            kind = "rest" if part[-1] == ">" and b >= len(parts) else "star" if "*" in part else "literal"
            if text not in node.nodes:
                node.nodes[text] = Node(parts[:b], text, kind, col)
            node = node.nodes[text]
        node.leaves.append(leaf)
    return root


def _place_rows(root: Node, top: float, *, card: bool, has_rest: bool) -> tuple[list[Leaf], float, float]:
    """Set the y of all leaves and nodes, from `top` down, leaving space for a mapping card.

    Return the leaves in row order, the y of the row that sums up the rest (or 0), and the y below all rows.
    """
    leaves = _stack_leaves(root, top)
    _set_node_y(root)
    if card and root.y - CARD_H / 2 < top - 2:
        shift = top - 2 - (root.y - CARD_H / 2)
        leaves = _stack_leaves(root, top + shift)
        _set_node_y(root)
    bottom = max([leaf.top + leaf.height for leaf in leaves] + [top + PITCH])
    rest_y = 0.0
    if has_rest:
        rest_y = bottom + 20
        bottom = rest_y + 22
    if not leaves:
        root.y = top + 60
        bottom = top + 120
    if card:
        bottom = max(bottom, root.y + CARD_H / 2 + 6)
    return leaves, rest_y, bottom


def _group_tokens(patterns: list[list[str]], depth: int, max_columns: int) -> list[tuple[int, int]]:
    """Return the tree's columns as (start, end) token ranges, at most `max_columns` of them.

    Each token gets its own column if possible; otherwise neighbours are merged where the tree branches least.
    """
    groups = [(i, i + 1) for i in range(depth)]
    sizes = [len({tuple(p[:d]) for p in patterns if len(p) >= d}) for d in range(depth + 1)]
    while len(groups) > max_columns:
        i = min(
            range(len(groups) - 1),
            key=lambda i: (sizes[groups[i + 1][1]] - sizes[groups[i][1]], groups[i + 1][1] - groups[i][0], i),
        )
        groups[i : i + 2] = [(groups[i][0], groups[i + 1][1])]
    return groups


def _matches_prefix(prefix: list[str], subject: list[str]) -> bool:
    """Return whether the pattern tokens `prefix`, with wildcards, match the start of the `subject` tokens."""
    if prefix and prefix[-1] == ">":
        return len(subject) >= len(prefix) and _matches_prefix(prefix[:-1], subject)
    return len(subject) >= len(prefix) and all(p in ("*", g) for p, g in zip(prefix, subject, strict=False))


def walk(node: Node) -> list[Node]:
    """Return a node and all its descendants, depth first in row order."""
    return [node, *(n for child in node.sorted_nodes() for n in walk(child))]


def _set_extent(node: Node, right: float, lefts: list[float], widths: list[float]) -> None:
    """Set a node's left and right x from its column; a `>` node extends to `right`."""
    if node.kind == "root":
        return
    node.left = lefts[node.col]
    node.right = right if node.kind == "rest" else node.left + widths[node.col]


def _stack_leaves(root: Node, top: float) -> list[Leaf]:
    """Set every leaf's top, height and y, stacking them from `top` in tree order; return the leaves.

    Each node's leaves are first sorted in place by queue name.
    """
    for node in walk(root):
        node.leaves.sort(key=lambda leaf: leaf.queue)
    y = top
    before = ""
    for leaf in root.all_leaves():
        if leaf.queue:
            leaf.top = y + (6 if before else 2)
            leaf.height = 52 + MEMBER_PITCH * leaf.lines + 6
            y = leaf.top + leaf.height + 8
        elif leaf.lines == 1:
            leaf.top, leaf.height = y, PITCH
            y += PITCH
        else:
            leaf.top = y + (4 if before == "fan" else 0)
            leaf.height = 20 + MEMBER_PITCH * leaf.lines + 8
            y = leaf.top + leaf.height
        before = "queue" if leaf.queue else "row" if leaf.lines == 1 else "fan"
        leaf.y = leaf.top + PITCH / 2
        if leaf.queue or leaf.lines > 1:
            leaf.y = (leaf.line_y(0) + leaf.line_y(leaf.lines - 1)) / 2
    return root.all_leaves()


def _set_node_y(node: Node) -> None:
    """Set the y of a node and its descendants to that of the branch with the most subscriptions.

    Positions therefore depend only on the subscriptions.
    """
    branches: list[tuple[int, float]] = [(leaf.size, leaf.y) for leaf in node.leaves]
    for child in node.sorted_nodes():
        _set_node_y(child)
        branches.append((sum(leaf.size for leaf in child.all_leaves()), child.y))
    if branches:
        middle = (branches[0][1] + branches[-1][1]) / 2
        node.y = min(branches, key=lambda b: (-b[0], abs(b[1] - middle), b[1]))[1]


def _trace_paths(plan: Plan) -> None:
    """Fill in each leaf's `points` and `lights`, and flag the leaves and nodes that the message took."""

    def visit(node: Node, points: list[Point], lights: list[str]) -> bool:
        """Process `node` and its subtree; return whether the message reached any subscription in it."""
        x = plan.entry if node.kind == "root" else node.right + trunk_offset(plan, node)
        for leaf in node.leaves:
            leaf.points = [*points, (x, node.y), (x, leaf.y), (plan.at.port, leaf.y)]
            leaf.lights = [*lights, f"way/{leaf.key}"]
            leaf.taken = any(v.has_received for v in (*leaf.verdicts, *leaf.hidden))
        taken = any(leaf.taken for leaf in node.leaves)
        for child in node.sorted_nodes():
            onward = [*points, (x, node.y), (x, child.y), (child.right, child.y)]
            taken = visit(child, onward, [*lights, f"way/{child.key}", child.key]) or taken
        node.taken = taken
        return taken

    visit(plan.root, [(plan.entry, plan.root.y)], [])


def trunk_offset(plan: Plan, node: Node) -> float:
    """Return the distance from a node's right edge to the vertical trunk of its branches."""
    return 14.0 if node.right >= plan.at.tree - 0.01 else plan.gap / 2
