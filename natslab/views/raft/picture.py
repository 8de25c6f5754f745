"""Draw the RAFT picture: the ring of servers, their logs, the quorum bars and the story."""

from __future__ import annotations

from natslab._util.text import join_names, natural_key, pluralize
from natslab.drawing.legend import LEGEND_HEIGHT, LINE_HEIGHT, legend_height, legend_marks
from natslab.drawing.pen import label
from natslab.drawing.scene import Burst, Mark, Scene
from natslab.drawing.text import fit, text_width
from natslab.views._contract import blank_scene
from natslab.views.raft import analysis, bars, listing, simple
from natslab.views.raft.legend import build_legend
from natslab.views.raft.matrix import LogMatrix
from natslab.views.raft.placer import LabelPlacer
from natslab.views.raft.plan import LEFT, Plan, plan_group
from natslab.views.raft.ring import Ring
from natslab.views.raft.state import Group, State
from natslab.views.raft.summary import describe, describe_timed
from natslab.views.raft.wires import Wires

SIMPLE = True
TITLE = "RAFT"
SOURCES = "from the links between the servers"
SOURCE_LABELS = {
    "wire": SOURCES,
    "system account": "from each server, via the system account",
    "monitoring": "from server reports; no RAFT messages visible",
}
MAX_TIGHT_LEGEND = LEGEND_HEIGHT + 2 * LINE_HEIGHT  # a pane shrinks a longer one until it is illegible
HEADLINE_END = 104.0  # y below the second line of the note
MIN_SILENCE = 1.5  # seconds without a heartbeat that distinguish a failover from a handover


def draw(state: State) -> Scene:
    """Return the scene: the focused group as a ring with its logs, or else a list of groups."""
    sentence, note = describe(state)[0], describe_timed(state)[1]
    group = analysis.focused_group(state)
    source = next((g.by for g in ([group] if group else state.groups.values()) if g.by), "wire")
    scene = blank_scene(state, "raft", TITLE, SOURCE_LABELS.get(source, SOURCES), sentence, note)
    scene.width = state.width
    if not state.detail and simple.can_draw(state, group):
        simple.fill_scene(scene, state, group)
        return scene
    if group is None:
        scene.marks, bottom = listing.draw_list(state)
        scene.height = bottom + 6
        return scene
    plan = plan_group(state, group)
    placer = LabelPlacer(LEFT, plan.right)
    placer.reserve(0, 0, state.width, HEADLINE_END)
    ring = Ring(state, group, plan, placer)
    wires = Wires(state, group, plan, placer)
    matrix = LogMatrix(state, group, plan)
    names, votes, walls = ring.draw_names(), ring.draw_votes(), wires.draw_walls()
    scene.flights = wires.draw_flights()
    scene.marks = [
        draw_title(state, group, plan),
        *wires.draw_links(),
        *ring.draw_servers(),
        *walls,
        *names,
        *wires.draw_labels(),
        *votes,
        *matrix.draw(),
        *bars.draw_quorum(state, group, plan),
        *bars.draw_story(group, plan),
    ]
    other_rows, bottom = listing.draw_other_groups(state, group, plan.bottom)
    scene.marks += other_rows
    scene.height = bottom + (2 if plan.is_tight else 18)
    scene.legend = build_legend(matrix, scene.marks, scene.flights, group, wires)
    while plan.is_tight and legend_height(legend_marks(scene)) > MAX_TIGHT_LEGEND:
        scene.legend.pop()  # its marks still have their tooltips
    scene.leads = group.name
    scene.burst = find_burst(group)
    return scene


def draw_title(state: State, group: Group, plan: Plan) -> Mark:
    """Return the heading: the group's name and the servers it is and is not on."""
    is_beside_server = plan.flat and len(group.peers) == 3
    name = fit(
        group.title if group.type != "meta" else "Meta group", 165 if is_beside_server else 190, "t14 w6"
    )
    text = label("group/title", LEFT, 128, name, "t14 w6")
    max_width = plan.right - LEFT - text_width(name, "t14 w6") - 10
    detail = "tracks streams and their placement"
    if group.type != "meta":
        detail = f"on {format_peers(group.peers)}"
        others = sorted((s for s in state.servers if s not in group.peers), key=natural_key)
        if others:
            variants = (
                f"{detail}, not on {format_peers(others)}",
                f"{detail}, not on {pluralize(len(others), 'other')}",
            )
            detail = next((m for m in variants if text_width(m, "t12") <= max_width), variants[1])
    if is_beside_server:
        text.title = f"{name}: {detail}."
    else:
        text.runs.append((f"\u2002{fit(detail, max_width, 't12')}", "t12 ink3"))
    return text


def format_peers(peers: list[str]) -> str:
    """Return server names as a phrase: "n1 to n5", "n1, n2 and n3" or "no server"."""
    if len(peers) > 4 and peers == [f"n{i}" for i in range(1, len(peers) + 1)]:
        return f"{peers[0]} to {peers[-1]}"
    return join_names(peers) if peers else "no server"


def find_burst(group: Group) -> Burst | None:
    """Return the newest won election as a Burst to replay in slow motion, or None."""
    for election in reversed(group.elections):
        if election.won:
            last = election.settled or election.end
            name = group.title
            return Burst(
                key=f"election/{group.name}/{election.term}",
                words=f"the election in term {election.term}"
                + ("" if group.type == "meta" else f" for {name}"),
                first=election.n - 1,
                last=last,
                auto=bool(election.settled) and bool(election.before) and election.silence >= MIN_SILENCE,
            )
    return None
