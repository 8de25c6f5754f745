"""The scene of the queue view: the sources of the messages, and below them each group with its members."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import command, format_int, pluralize, quoted
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.layout import Point, simplify_polyline
from natslab.drawing.scene import MARGIN, RECENTLY, Action, Flight, Legend, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import short_name
from natslab.tape.ledger.cache import with_render_scope
from natslab.tape.subject import matches
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views._counts import Count
from natslab.views._families import group_by_family
from natslab.views.queue.counters import build_chart
from natslab.views.queue.lanes import EARLIER, Lanes, describe_brick, name_copy
from natslab.views.queue.listing import describe_fairness
from natslab.views.queue.narration import narrate
from natslab.views.queue.outcomes import COLOURS, CORE_OUTCOMES, RECEIVED
from natslab.views.queue.plan import Panel, Row, list_branches, list_sources
from natslab.views.queue.rounds import list_rates
from natslab.views.queue.sections import draw_paces, draw_shares
from natslab.views.queue.state import MAX_CLIENTS, State, group_patterns
from natslab.views.queue.summary import split_groups

TITLE = "Queue group"
SIMPLE = FLUID = True
SOURCES = "from the lab's clients and message traces"
MAX_SOURCES, MAX_PATTERNS = 3, 2  # that a card names
_RECENT = 3  # messages that travel to one member at a time
GUTTER, INDENT = 26.0, 29.0  # room for the lines: to the left of several panels, and inside each
_TRUNK, _DOT = 13.0, 7.0  # a line's distance from the left edge of its card, and a travelling dot's radius


@with_render_scope
def draw(state: State) -> Scene:
    """Return the scene of all groups; for an attached NATS, a bar chart of the servers' counters."""
    if state.is_attached:
        return build_chart(state).to_scene(state, "queue", TITLE)
    scene = blank_scene(state, "queue", TITLE, SOURCES, *narrate(state))
    scene.controls = _controls(state)
    if not state.groups:
        return scene
    branches, is_busy = list_branches(state), bool(list_rates(state, list(state.groups.values())))
    panels = [panel for _, each in branches for panel in each]
    gutter = GUTTER if any(each[1:] for _, each in branches) else 0
    lanes = Lanes(state, panels, scene.width - 2 * MARGIN - gutter - INDENT - 24, is_busy)
    blocks = (
        boxes.stack(
            boxes.pad(_draw_sources(state, sources), bottom=0 if gutter else 8) if sources else None,
            *(boxes.pad(_draw_panel(state, lanes, panel), gutter) for panel in each),
            gap=8,
        )
        for sources, each in branches
    )
    sections = [
        draw_section(state, panel.group, [row.lane for row in panel.rows if row.lane], lanes.name_width)
        for draw_section in (draw_shares, draw_paces)
        for panel in panels
        if state.detail and panel.group
    ]
    drawing = boxes.stack(boxes.stack(*blocks, gap=14), _draw_tally(lanes), gap=10)
    sheet = boxes.lay_out(boxes.stack(drawing, *sections, gap=0), scene.width)
    scene.marks, scene.height = sheet.marks, sheet.bottom + 12
    for sources, each in branches:
        for panel in each:
            _connect(scene, state, sheet, sources, panel, is_busy)
    if state.detail:
        scene.legend = [
            Legend(f"fill {COLOURS[word]}", "circle", word, n) for word, n in lanes.totals.items()
        ]
    return scene


def _draw_sources(state: State, names: list[str]) -> Element:
    """Return the card of some streams or publishers, with a line for each family of them."""
    families = list(group_by_family(names, 1 + (2 if names[MAX_SOURCES:] else len(names))).items())
    if families[MAX_SOURCES:]:
        rest = [name for _, members in families[MAX_SOURCES - 1 :] for name in members]
        others = Count(len(rest), len(state.publishers) < MAX_CLIENTS).format("more source")
        families[MAX_SOURCES - 1 :] = [(others, rest)]
    lines = []
    for name, members in families:
        key, publishers = f"pub/{name}", [state.publishers[member] for member in members]
        count, subjects = sum(p.count for p in publishers), [s for p in publishers for s in p.subjects]
        if any(publisher.is_stream for publisher in publishers):
            count = sum(state.ledger.count_messages(member) for member in members)
            content = parts.heading(key, name, "stream" * (not members[1:]))
            title = f"Consumers deliver the messages of stream {short_name(name)}."
        else:
            size = Count(len(members), len(state.publishers) < MAX_CLIENTS).format("client")
            heading = parts.title(key, name, remark=size if members[1:] and "*" in name else "")
            pattern = boxes.text(f"{key}/subject", parts.summarize_subjects(subjects))
            sent = boxes.text(f"{key}/count", f"{format_int(count)} sent", parts.COUNT)
            content = boxes.spread(boxes.wrap(heading, pattern, gap=10, line_gap=0), sent)
            title = f"{short_name(name)} published {pluralize(count, 'message')}"
            title += f", most recently to {short_name(subjects[-1])}." if not members[1:] else "."
        lines.append(boxes.group(key, content, title=title, state={"messages": count}))
    return boxes.panel(f"sources/{names[0]}", boxes.stack(*lines), parts.CLIENT)


def _draw_panel(state: State, lanes: Lanes, panel: Panel) -> Element:
    """Return a panel: its heading, its rate while it is busy, and its rows."""
    key, group, total = panel.key, panel.group, sum(row.count for row in panel.rows)
    details = {"messages": total, "lost": sum(each.losses for each in panel.groups)}
    if group is not None:
        kind, patterns = "consumer" if group.consumer else "queue group", sorted(group_patterns(group))
        published = {subject for publisher in state.publishers.values() for subject in publisher.subjects}
        is_news = not group.consumer and published != {*patterns}
        subjects = ", ".join(patterns) * (is_news and len(patterns) <= MAX_PATTERNS)
        subject = boxes.text(f"{key}/subject", subjects, f"{parts.SUBJECT} ink2")
        heading = boxes.wrap(parts.title(key, group.name, kind), subject, gap=10, line_gap=0)
        fairness = describe_fairness(state, group) or "one member gets each message"
        title = f"{short_name(group.name)}: {fairness}."
    else:
        kinds = {"consumer" if each.consumer else "queue group" for each in panel.groups}
        name = pluralize(len(panel.groups), kinds.pop() if len(kinds) == 1 else "group")
        heading = boxes.text(f"{key}/name", name if panel.groups else "in no queue group", parts.KIND)
        title = "To see a group's members, click its name." if panel.groups else "Each gets its own copies."
    rates = list_rates(state, panel.groups)
    rate = f"{format_int(round(rates[-1][1]))} a second" if rates else ""
    amount = f"{format_int(total)} in all" * bool(panel.groups and panel.rows[1:])
    aside = boxes.text(f"{key}/count", ", ".join(filter(None, (rate, amount))), parts.COUNT)
    chart = parts.sparkline(f"{key}/rate", rates, "flight") if rates else None
    content = boxes.stack(boxes.spread(heading, aside), chart, *map(lanes.draw, panel.rows), gap=7)
    return boxes.panel(key, boxes.pad(content, INDENT, bottom=2), title=title, state=details)


def _draw_tally(lanes: Lanes) -> Element | None:
    """Return the line that explains the colours, unless there is nothing but received messages."""
    entries = [(COLOURS[word], f"{format_int(n)} {word}") for word, n in lanes.totals.items()]
    if lanes.round and not lanes.has_dots:
        entries[:1] = [(EARLIER, "earlier"), ("flight", f"the last {format_int(lanes.round)} (+)")]
    elif set(lanes.totals) <= {RECEIVED}:
        return None
    return parts.tally("tally", entries)


def _connect(
    scene: Scene, state: State, sheet: Sheet, sources: list[str], panel: Panel, is_busy: bool
) -> None:
    """Add the lines from a panel's sources to its rows, and the dots of the messages that just took them."""
    own = list_sources(state, panel)
    if not own:
        return
    source, frame = sheet.frames[f"sources/{sources[0]}"], sheet.frames[panel.key]
    x, y = frame.left + _TRUNK, frame.top + 18
    entry = [(source.left + _TRUNK, source.bottom), (source.left + _TRUNK, y), (x, y)]
    name, newest, taken = panel.key.removeprefix("hull/"), _find_newest(state), []
    for row in panel.rows:
        end = sheet.frames[row.key]
        points = simplify_polyline([*entry, (x, end.top + 10), (end.left - _DOT - 4, end.top + 10)])
        key, is_gone = row.key.removeprefix("lane/"), all(lane.gone for _, lane in row.lanes)
        scene.marks.append(parts.connector(f"way/{key}", points, is_taken=False, dash="4 3" * is_gone))
        if any(brick.id == newest for _, lane in row.lanes for brick in lane.bricks[-_RECENT:]):
            taken += [parts.connector(f"taken/{key}", points, is_taken=True)] * (not is_busy and not is_gone)
        scene.flights += () if is_busy else _list_flights(state, row, points, newest)
    scene.marks += [parts.connector(f"way/{own[0]}>{name}", entry, is_taken=False), *taken]


def _find_newest(state: State) -> str:
    """Return the id of the newest message that was sent to a member; in a replay, later ones may wait."""
    messages = reversed(state.messages.values())
    return next((message.id for message in messages if any(due.to for due in message.due.values())), "")


def _list_flights(state: State, row: Row, points: list[Point], newest: str) -> Iterator[Flight]:
    """Yield a dot that travels through `points` for each of a subscriber's newest messages."""
    if (lane := row.lane) is None:
        return
    group, (x, y) = row.lanes[0][0], points[-1]
    for brick in lane.bricks[-_RECENT:]:
        if brick.sent < state.now - RECENTLY or (lane.gone and brick.state != "lost"):
            continue
        key = f"fly/{name_copy(group, lane, brick)}"
        flight = Flight(key=key, d=points_path(points), x=x, y=y, r=_DOT, t0=brick.sent, t1=brick.t)
        flight.group, flight.message = f"msg/{brick.id}", brick.id
        flight.title = describe_brick(state, lane, brick, CORE_OUTCOMES[brick.state])
        if brick.state == "way":
            flight.t1, flight.end = None, "open"
        elif brick.state == "lost":
            flight.end, flight.stop, flight.classes = "lost", 0.9, "dead fill"
        elif brick.id != newest:
            flight.seconds = 0.4  # so that it leaves no dot behind
        yield flight


def _controls(state: State) -> list[Action]:
    """Return buttons that publish a few or many messages for one group, and one that adds a member to it.

    That is the newest drawn group in the default account, where the buttons act, preferably one with members;
    return [] if there is none. Publishing needs a subject of that group that was published to, or a
    subscription without wildcards. If there are several groups, the labels name it.
    """
    groups = [group for group in split_groups(state)[0] if not group.account and not group.consumer]
    if not groups:
        return []
    group = max(reversed(groups), key=lambda group: bool(group.alive))
    lanes = group.lanes.values()
    patterns = [p for lane in lanes if lane.alive for p in lane.subs.values()]
    patterns = patterns or [p for lane in lanes for p in lane.patterns]
    published = [
        s for p in state.publishers.values() if p.client not in state.client_accounts for s in p.subjects
    ]
    literal = [p for p in patterns if "*" not in p and ">" not in p]
    subjects = [s for s in (*literal, *published) if any(matches(p, s) for p in patterns)]
    name = short_name(group.name) if len(state.groups) > 1 else ""
    actions = []
    for subject in subjects[-1:]:
        patterns = [p for p in patterns if matches(p, subject)]  # the new member must get these messages
        actions += [
            Action(command("nats pub", subject, flags=f"--count {n}"), f"Publish {n}{name and ' for '}{name}")
            for n in ((10, 100, 1000) if state.detail else (1, 10, 100))
        ]
    for pattern in patterns[:1]:
        line = command("nats sub", pattern, flags=f"--queue {quoted(group.queue)}")
        actions.append(Action(line, f"Add a member{name and ' to '}{name}"))
    return actions
