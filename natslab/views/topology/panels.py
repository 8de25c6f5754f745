"""The text in the topology picture's panels: their captions, and names that have no room elsewhere."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Sheet
from natslab.drawing.pen import rect
from natslab.drawing.scene import Group, Mark
from natslab.drawing.text import runs_width, sanitize_text, text_width
from natslab.views.topology.clients import draw_named_client
from natslab.views.topology.labels import local_name, panel_notes, panel_title, tag_servers
from natslab.views.topology.plan import NOTE, PADDING, Box
from natslab.views.topology.state import Node
from natslab.views.topology.visible import Seen

MAX_NAMED = 12  # clients of one server that a list names


def _list_notes(topo: Seen, box: Box) -> list[str]:
    """Return the notes under a panel's title, the most important first."""
    notes = panel_notes(topo, box.group)
    return [*notes[:1], *[f"{box.hidden} not shown"] * bool(box.hidden), *notes[1:]]


def describe_panel(topo: Seen, box: Box) -> str:
    """Return a panel's tooltip, which has all its notes."""
    kind = "Cluster" if box.group.cluster else "Leafnode" if box.group.leaf else "Server"
    notes = ", ".join(_list_notes(topo, box))
    return f"{kind} {sanitize_text(box.group.name)}" + (f": {notes}." if notes else ".")


def draw_caption(topo: Seen, box: Box) -> Element:
    """Return a panel's title, the notes that fit on two lines, and the names that its circles abbreviate."""
    key, (title, suffix), notes = f"group/{box.group.name}", panel_title(box.group), _list_notes(topo, box)
    if topo.plan.is_stacked:  # the line to its hub has a text of its own
        notes = [note for note in notes if not note.startswith("connects to ")]
    tags = tag_servers(box, topo.plan.radius(box.nodes[0].name))
    abbreviated = {name: tag for name, tag in tags.items() if tag != local_name(box.group, name)}
    if not box.group.cluster and abbreviated and not suffix:
        title = sanitize_text(box.group.name)
    names = (
        boxes.text(f"{key}/names/{name}", [(f"{tag}  ", "t12 w6"), (name, "t12")])
        for name, tag in abbreviated.items()
        if sanitize_text(name) != title
    )
    roster = boxes.wrap(*names, gap=14, line_gap=0)

    def measure(available: float) -> Block:
        runs = [(title, "t14 w6"), (f" {suffix}" * bool(suffix), "t12 ink3")]
        is_tight = (
            text_width(title, "t14 w6") <= available < runs_width(runs)
        )  # the suffix is not worth a line
        heading = boxes.text(f"{key}/name", runs[:1] if is_tight else runs)
        texts = [
            boxes.text(f"{key}/note", ", ".join(notes[:n]), "t12 ink2") for n in range(len(notes), 0, -1)
        ]
        note = next((text for text in texts if text(available).height <= 2 * NOTE or text is texts[-1]), None)
        return boxes.stack(heading, note, roster, gap=0)(available)

    return measure


def measure_caption(topo: Seen, box: Box) -> float:
    """Return the height of a panel's caption."""
    return draw_caption(topo, box)(box.w - 2 * PADDING).height


def draw_panel(topo: Seen, box: Box) -> Mark:
    """Return a panel that stands beside the others: its background, with its caption at the foot."""
    key = f"group/{box.group.name}"
    sheet = Sheet([rect(f"{key}/box", box.x, box.top, box.w, box.bottom - box.top, "panel fill", 10)])
    caption = draw_caption(topo, box)(box.w - 2 * PADDING)
    caption.paint(sheet, box.x + PADDING, box.title - 14.4, caption.height)
    return Group(key=key, marks=sheet.marks, title=describe_panel(topo, box))


def list_clients(topo: Seen, node: Node, place: str) -> Element | None:
    """Return a server's first clients after "on `place`:", unless that is ""; None without clients."""
    members, key = topo.clients(node.name), f"roster/{node.name}"
    if not members or node.state == "removed":
        return None
    more = f"and {format_int(len(members) - MAX_NAMED)} more" * (len(members) > MAX_NAMED)
    return boxes.wrap(
        boxes.text(key, f"on {place}:" * bool(place), "t12 ink3"),
        *map(draw_named_client, members[:MAX_NAMED]),
        boxes.text(f"{key}/more", more, "t12 ink3"),
        gap=10,
        line_gap=0,
    )
