"""The layout of the requests scene: which requests are drawn, and how time maps to y."""

from __future__ import annotations

from collections import Counter

import msgspec

from natslab.views.requests.state import Request, State

MAX_DRAWN = 4  # requests drawn in full
MAX_OLDER = 4  # (outcome, subject) pairs of older requests listed separately
PX_PER_MS = 46.0
MIN_HOP = 12.0  # minimum height of an arrow in pixels
IDLE = 0.002  # seconds; longer pauses are not drawn to scale
BREAK = 54.0  # height of such a pause in pixels
LABEL_GAP = 24.0  # between two labels on the requester's lifeline
SILENCE = 0.005  # seconds between two requests above which a gap is drawn


def split_requests(state: State) -> tuple[list[Request], list[tuple[str, str, int]]]:
    """Return the newest requests, which are drawn, and (outcome, subject, count) for the older ones.

    Beyond MAX_OLDER entries, older requests are counted per outcome under the subject "".
    """
    requests, drawn = state.requests, MAX_DRAWN if state.detail else 1
    counts = Counter(state.evicted_counts)
    counts.update(f"{r.outcome}\n{r.subject}" for r in requests[:-drawn])
    kinds = sorted(counts.items(), key=lambda item: (-item[1], item[0]))
    older: list[tuple[str, str, int]] = []
    rest: Counter[str] = Counter()
    for kind, n in kinds:
        outcome, _, subject = kind.partition("\n")
        if subject and len(older) < MAX_OLDER:
            older.append((outcome, subject, n))
        else:
            rest[outcome] += n
    older += [(outcome, "", n) for outcome, n in sorted(rest.items())]
    return requests[-drawn:], older


class Node(msgspec.Struct):
    """A point in time on one lifeline of a request."""

    t: float
    line: str  # requester | server | a responder
    label: bool = False  # has a label, which needs vertical space
    y: float = 0.0


class Band(msgspec.Struct):
    """The horizontal band of the diagram that one request occupies: its nodes and the arrows between them."""

    request: Request
    fates: list[str]
    nodes: dict[str, Node]
    hops: list[tuple[str, str]]  # from node to node
    breaks: list[tuple[float, float]] = []  # (y, seconds) of each pause not drawn to scale
    top: float = 0.0
    bottom: float = 0.0


def build_band(request: Request, now: float) -> Band:
    """Return a request's Band, with nodes in causal order and unobserved times estimated; y is unset."""
    r = request
    band = Band(request=r, fates=r.fates, nodes={}, hops=[])

    def add_node(name: str, t: float, line: str, after: str = "", label: bool = False) -> None:
        """Add a node to the band at time `t`, or at the time of the node `after` if that is later."""
        cause = band.nodes.get(after)
        band.nodes[name] = Node(max(t, cause.t) if cause else t, line, label)

    def add_hop(a: str, b: str) -> None:
        band.hops.append((a, b))

    add_node("ask", r.t, "requester", label=True)
    first = min(
        [t for leg in r.legs.values() for t in (leg.out, leg.received_at) if t]
        + [r.refused or r.ended or r.t + 0.001]
    )
    add_node("in", r.server or (r.t + first) / 2, "server", "ask")
    add_hop("ask", "in")
    for client, leg in r.legs.items():
        add_node(f"got {client}", leg.received_at or leg.out, client, "in")
        add_hop("in", f"got {client}")
    for i, reply in enumerate(r.replies):
        cause = f"got {reply.by}" if reply.by in r.legs else "in"
        last = reply.received_at or r.ended or now
        if reply.by:
            add_node(f"rep {i}", reply.sent or max(band.nodes[cause].t, last - 0.0004), reply.by, cause)
        between = reply.server or (max(band.nodes[cause].t, reply.sent) + last) / 2
        add_node(f"back {i}", between, "server", f"rep {i}" if reply.by else "in", True)
        if reply.by:
            add_hop(f"rep {i}", f"back {i}")
        if reply.received_at or (r.ended and not r.server):
            add_node(f"came {i}", last, "requester", f"back {i}", True)
            add_hop(f"back {i}", f"came {i}")
    if r.outcome == "no responders":
        add_node("refused", r.refused or r.ended, "requester", "in", True)
        add_hop("in", "refused")
    elif r.outcome in ("timeout", "abandoned"):
        add_node("end", r.ended, "requester", "ask", True)
    elif r.outcome == "waiting":
        add_node("end", max(now, *(n.t for n in band.nodes.values())), "requester", "ask")
    return band


def layout_band(band: Band, top: float) -> None:
    """Set the y of each node from `top` down, and the band's top, bottom and breaks.

    Activity is drawn to scale; long waits are collapsed into breaks.
    """
    order = sorted(band.nodes.items(), key=lambda item: (item[1].t, list(band.nodes).index(item[0])))
    causes: dict[str, list[str]] = {}
    for a, b in band.hops:
        causes.setdefault(b, []).append(a)
    placed: set[str] = set()
    previous: Node | None = None
    lowest: dict[str, float] = {}
    for name, node in order:
        y = top
        if previous is not None:
            gap = node.t - previous.t
            flying = any(a in placed and b not in placed for a, b in band.hops)
            y = previous.y + min(gap * 1000 * PX_PER_MS, 44 if flying else PX_PER_MS * 2)
            if gap > IDLE and not flying:
                band.breaks.append((previous.y + 24, gap))
                y = previous.y + BREAK
        for cause in causes.get(name, ()):
            y = max(y, band.nodes[cause].y + MIN_HOP)
        if node.label:
            y = max(y, lowest.get(node.line, top - LABEL_GAP) + LABEL_GAP)
            lowest[node.line] = y
        node.y = round(y, 2)
        placed.add(name)
        previous = node
    band.top = top
    under = 26 if "refused" in band.nodes else 14  # a refusal has a label below it
    band.bottom = max(node.y for node in band.nodes.values()) + under
