"""The scene of the RAFT view: a group's servers and links, and in detail its logs and events."""

from __future__ import annotations

from natslab._util.text import command, join_names, natural_key, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action, Burst, Scene
from natslab.drawing.text import short_name
from natslab.tape.subject import example
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene, describe_outage
from natslab.views.raft import analysis, cards, links, listing, ring
from natslab.views.raft.legend import build_legend
from natslab.views.raft.logs import draw_logs
from natslab.views.raft.narration import find_change, narrate
from natslab.views.raft.state import Group, State, leader_of
from natslab.views.raft.summary import describe

SIMPLE = FLUID = True
TITLE = "RAFT"
SOURCES = "from the links between the servers"
SOURCE_LABELS = {
    "wire": SOURCES,
    "system account": "from each server, via the system account",
    "monitoring": "from server reports; no RAFT messages visible",
}


def draw(state: State) -> Scene:
    """Return the scene of the focused group, or else a list of groups, or else the idle servers."""
    group = analysis.focused_group(state)
    source = next((g.by for g in ([group] if group else state.groups.values()) if g.by), "wire")
    change = find_change(state, group) if group else None
    headline = narrate(state, group, change) if group and change else _describe_without_group(state)
    scene = blank_scene(state, "raft", TITLE, SOURCE_LABELS.get(source, SOURCES), *headline)
    if group is None or change is None:
        sheet = boxes.lay_out(_draw_without_group(state), scene.width)
        scene.marks, scene.height = sheet.marks, sheet.bottom + 12
        return scene
    hint = "Click a server to kill it, or a link to cut it." * (state.mode == "live")
    drawing = boxes.stack(
        boxes.spread(_draw_title(state, group), _draw_quorum(state, group)),
        ring.arrange([cards.draw_server(state, group, name) for name in group.peers]),
        boxes.wrap(links.draw_fault_counts(state, group), boxes.text("hint", hint, "t12 ink3"), gap=16),
        gap=10,
    )
    sections = _draw_sections(state, group) if state.detail else []
    sheet = boxes.lay_out(boxes.stack(drawing, *sections, gap=0), scene.width)
    curves = ring.trace_links(group.peers, sheet.frames)
    scene.marks = [*links.draw_links(state, group, curves, links.list_featured(group, change)), *sheet.marks]
    for name in group.peers:
        scene.marks += cards.draw_timer(state, cards.get_member(group, name), sheet.frames[f"srv/{name}"])
    scene.flights = links.draw_flights(state, group, curves, change)
    scene.height, scene.leads, scene.controls = sheet.bottom + 12, group.name, _list_controls(state, group)
    if state.detail:
        scene.legend, scene.burst = build_legend(scene), find_burst(group)
    return scene


def _describe_without_group(state: State) -> tuple[str, str]:
    """Return the headline and note while no group is drawn; they announce a stream that is yet to come."""
    is_awaited = state.of and state.of[0] not in ("meta", *state.streams) and not analysis.list_groups(state)
    if not is_awaited or describe_outage(state):
        return describe(state)
    return (
        f"The stream {short_name(state.of[0])} does not exist yet.",
        "Its leader, its followers and their messages will appear here.",
    )


def _draw_without_group(state: State) -> Element:
    """Return the list of groups, or without any the first nine servers."""
    if groups := analysis.list_groups(state):
        return listing.draw_groups(state, groups, analysis.MAX_ROWS)
    names = sorted(state.servers, key=natural_key)[:9]
    return ring.arrange([cards.draw_idle_server(state, name) for name in names], rise=12)


def _draw_title(state: State, group: Group) -> Element:
    """Return the group's kind and name, and which servers have no replica of it."""
    others = sorted((name for name in state.servers if name not in group.peers), key=natural_key)
    absent = join_names(others) if sum(map(len, others)) <= 20 else pluralize(len(others), "other server")
    remark, kind, name = f"not on {absent}" * bool(others), group.type, group.title
    if group.type == "meta":
        kind, remark = "", "decides which streams exist"
    title = f"{name} is on {join_names(group.peers)}."
    return boxes.group("group/title", parts.title("group/title", name, kind, remark), title=title)


def _draw_quorum(state: State, group: Group) -> Element | None:
    """Return how many servers can reach each other and whether they can commit; None for a single server."""
    if len(group.peers) < 2:
        return None
    leader, verdicts = leader_of(state, group), []
    for side in analysis.find_partitions(state, group)[:2] or [analysis.Side("", [], [], False)]:
        ability = "can commit" if leader and leader.name in side.names else "can elect a leader"
        verdicts.append(
            f"{len(side.names)} of {len(group.peers)}: {ability if side.has_quorum else 'no quorum'}"
        )
    is_lost = verdicts[0].endswith("no quorum")
    chip = parts.chip("quorum", verdicts[0], *(("fill dead", "t12 w6 on dead") if is_lost else ()))
    title = f"{'; '.join(verdicts)}. A quorum is {group.quorum} servers that can reach each other."
    return boxes.group("quorum", chip, title=title, state={"needed": group.quorum})


def _draw_sections(state: State, group: Group) -> list[Element]:
    """Return what More detail adds: the logs, the events and the other groups."""
    sections = [
        boxes.columns(draw_logs(state, group), listing.draw_events(group), min_width=410, gap=12, line_gap=0)
    ]
    if others := analysis.other_groups(state, group):
        rows = listing.draw_groups(state, others, analysis.MAX_ROWS_BELOW)
        sections.append(parts.section("also", "Other groups", rows))
    return sections


def _list_controls(state: State, group: Group) -> list[Action]:
    """Return the buttons that publish a message to the group's stream, and heal its links."""
    controls, stream = [], state.streams.get(group.stream)
    # `pub` cannot address NAME@ACCOUNT, and a bucket's subjects are not for plain messages.
    if stream and stream.subjects and "@" not in stream.name and not stream.subjects[0].startswith("$"):
        flags = "" if stream.no_ack else "--jetstream"
        publish = command("nats pub", example(stream.subjects[0]), "hello", flags=flags)
        controls.append(Action(publish, "Publish a message"))
    if links.list_faults(state, group):
        controls.append(Action("natslab heal", "Heal all links"))
    return controls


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
                auto=bool(election.settled)
                and bool(election.before)
                and election.silence >= cards.MIN_SILENCE,
            )
    return None
