"""Draw RAFT groups as a list: one row each, with its leader and the lag of its slowest member."""

from __future__ import annotations

from natslab._util.text import command, format_int, natural_key, pluralize, spell_number
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, short_name, text_width
from natslab.views.raft import analysis
from natslab.views.raft.state import Group, State, is_up, leader_of

TOP, ROW = 160.0, 26.0
#: The x of each column; "term" and "committed" are right-aligned to it.
WIDE = {"group": 44.0, "leader": 330.0, "term": 470.0, "committed": 560.0, "replicas": 600.0, "lag": 760.0}
SLIM = {"group": 32.0, "leader": 190.0, "term": 266.0, "replicas": 280.0, "lag": 366.0}


def column_positions(state: State) -> dict[str, float]:
    """Map the name of each column that fits the picture's width to its x."""
    return WIDE if state.width == WIDTH else SLIM


def draw_list(state: State) -> tuple[list[Mark], float]:
    """Return the marks of the group list and the y below it; lists servers if there are no groups."""
    groups = analysis.list_groups(state)
    if not groups:
        return draw_servers(state)
    total = pluralize(len(groups), "group")
    marks = [
        *draw_headings(state, TOP - 24),
        label("list/total", state.width - 24, TOP - 24, total, "t11 ink3 end"),
    ]
    y = TOP
    for group in analysis.limit_groups(state, groups):
        marks.append(draw_row(state, group, y))
        y += ROW
    omitted = len(groups) - analysis.MAX_ROWS
    if omitted > 0:
        marks.append(
            label(
                "list/more",
                column_positions(state)["group"],
                y,
                f"and {format_int(omitted)} more",
                "t12 ink3",
            )
        )
        y += ROW
    return marks, y


def draw_servers(state: State) -> tuple[list[Mark], float]:
    """Return a status label for each of the first nine servers, and the y below them."""
    marks: list[Mark] = []
    y = 130.0
    for name in sorted(state.servers, key=natural_key)[:9]:
        text = f"{short_name(name)} is {state.servers[name]}"
        marks.append(label(f"srv/{name}", 24, y, text, "t12 ink3", title=f"{text}."))
        y += 22
    return marks, y


def draw_headings(state: State, y: float) -> list[Mark]:
    """Return the column headings of the group list at baseline `y`."""
    return [
        label(
            f"list/{heading}", x, y, heading, f"t11 ink3{' end' if heading in ('term', 'committed') else ''}"
        )
        for heading, x in column_positions(state).items()
    ]


def draw_row(state: State, group: Group, y: float) -> Mark:
    """Return one group's row at baseline `y`: name, leader, term, commit index, replicas and lag."""
    key = analysis.group_key(group)
    leader = leader_of(state, group)
    lags = analysis.follower_lags(state, group)
    worst = max(lags.items(), key=lambda item: item[1], default=("", 0))
    xs = column_positions(state)
    narrow = xs is SLIM
    title = fit(group.title, xs["leader"] - xs["group"] - 12, "t13 w5")
    leader_name = leader.name if leader else "none"
    leader_name = fit(leader_name, 56, "t12") if narrow else short_name(leader_name)
    pen = Pen(key)
    pen.rect("ground", 24, y - 17, state.width - 48, 24, "fill ground", 5)
    pen.label("name", xs["group"], y, title, "t13 w5")
    pen.label("leader", xs["leader"], y, leader_name, f"t12{'' if leader else ' w6'}")
    pen.label("term", xs["term"], y, format_int(group.term) if group.term else "-", "t12 num end")
    if not narrow:
        pen.label("commit", xs["committed"], y, format_int(group.commit), "t12 num end")
    for i, name in enumerate(group.peers[:9]):
        x = xs["replicas"] + 6 + (9.5 if narrow and len(group.peers) > 5 else 15.0) * i
        is_leader = leader is not None and name == leader.name
        if not is_up(state, name):
            d = cross(x, y - 4, 3.5)
            pen.path(f"{name}", d, "edge ink2 none", 1.75)
        elif is_leader:
            pen.circle(f"{name}", x, y - 4, 5.5, "edge ink none", 1.25)
            pen.circle(f"{name}/in", x, y - 4, 3, "fill ink")
        else:
            pen.circle(f"{name}", x, y - 4, 4, "fill ink3")
    lag_text = "none" if leader is not None else "-"
    if worst[1]:
        lag_text = f"{short_name(worst[0])} {format_int(worst[1])} behind"
        if text_width(lag_text, "t12") > state.width - 24 - xs["lag"]:
            lag_text = f"{format_int(worst[1])} behind"
    pen.label("lag", xs["lag"], y, lag_text, "t12" if worst[1] else "t12 ink3")
    leadership = f"{leader.name} is the leader in term {leader.term}" if leader else "It has no leader"
    args = {"meta": ["meta"], "stream": [short_name(group.stream)]}.get(
        group.type, [short_name(group.stream), short_name(group.consumer)]
    )
    replicas = pluralize(len(group.peers), "replica")
    return pen.group(
        f"{group.title}: {replicas}. {leadership}. For details: {command('%natslab view raft', *args)}",
        classes="card",
        state={"leader": leader.name if leader else "", "term": group.term},
    )


def draw_other_groups(state: State, shown: Group, y: float) -> tuple[list[Mark], float]:
    """Return the marks that list a few groups other than `shown`, starting at `y`, and the y below.

    Without other groups, return ([], y).
    """
    groups = analysis.other_groups(state, shown)
    if not groups:
        return [], y
    heading = f"{spell_number(len(groups)).capitalize()} more {'group' if len(groups) == 1 else 'groups'}"
    pen = Pen()
    pen.path("also/line", f"M24 {y + 8:g}H{state.width - 24}", "edge hair")
    pen.label("also/head", 24, y + 34, heading, "t14 w6" if state.width == WIDTH else "t13 w6")
    pen.add(*draw_headings(state, y + 34)[1:])
    y += 62
    for group in analysis.limit_groups(state, groups, analysis.MAX_ROWS_BELOW):
        pen.add(draw_row(state, group, y))
        y += ROW
    if len(groups) > analysis.MAX_ROWS_BELOW:
        text = f"and {len(groups) - analysis.MAX_ROWS_BELOW} more"
        pen.label("also/more", column_positions(state)["group"], y, text, "t12 ink3")
        y += ROW
    return pen.marks, y
