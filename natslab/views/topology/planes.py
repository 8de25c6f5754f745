"""Draw the accounts below the servers, if there are several, with their clients and imports."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.text import sanitize_text
from natslab.views import _parts as parts
from natslab.views.topology.visible import Seen, account_names

MAX_PLANES, MAX_IMPORTS = 6, 2  # accounts that get more than their name, and the imports drawn for each


def draw_planes(topo: Seen) -> Element | None:
    """Return a section with a plane for each account; None with fewer than two accounts."""
    names = account_names(topo.state)
    planes = boxes.columns(
        *(_draw_plane(topo, name) for name in names[:MAX_PLANES]), min_width=380, line_gap=6
    )
    rest = boxes.wrap(*(boxes.text(f"acct/{name}", name, "t12 ink3") for name in names[MAX_PLANES:]), gap=14)
    return parts.section("accounts", "Accounts", planes, rest) if names else None


def _draw_plane(topo: Seen, name: str) -> Element:
    """Return an account's name, how many clients it has in each panel, and its first imports."""
    key, account = f"acct/{name}", topo.state.accounts.get(name)
    counts = {
        g.name: sum(c.account == name for n in g.nodes for c in topo.clients(n.name)) for g in topo.groups
    }
    total, imports = sum(counts.values()), account.imports if account else []
    places = (
        boxes.text(f"{key}/on/{group}/count", f"{format_int(count)} on {group}", parts.REMARK)
        for group, count in counts.items()
        if count and len(counts) > 1
    )
    lines = (
        boxes.text(
            f"import/{name}/{i}/text",
            [
                (f"imports the {kind} ", parts.REMARK),
                (remote, parts.SUBJECT),
                (f" from {exporter}", parts.REMARK),
            ]
            + [(" as ", parts.REMARK), (local, parts.SUBJECT)] * (local != remote),
        )
        for i, (kind, exporter, remote, local) in enumerate(imports[:MAX_IMPORTS])
    )
    more = f"and {pluralize(len(imports) - MAX_IMPORTS, 'more import')}" * (len(imports) > MAX_IMPORTS)
    content = boxes.stack(
        parts.heading(key, name, count=pluralize(total, "client")),
        boxes.wrap(*places, gap=14, line_gap=0),
        *lines,
        boxes.text(f"{key}/more", more, "t12 ink3"),
        gap=1,
    )
    title = (
        f"Account {sanitize_text(name)}: {pluralize(total, 'client')}. Messages that its clients "
        "publish stay in the account unless exported."
    )
    return boxes.card(key, content, "edge line base-panel", title=title, state={"clients": total})
