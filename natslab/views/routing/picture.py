"""The scene of the routing view: publishers, the server with its subject tree, subscriptions, streams."""

from __future__ import annotations

from typing import Literal

import msgspec

from natslab._util.text import command, pluralize
from natslab.drawing.glyphs import port
from natslab.drawing.layout import Point, simplify_polyline, stack_around
from natslab.drawing.pen import Pen, rect
from natslab.drawing.scene import NARROW, WIDTH, Action, Flight, Group, Legend, Mark, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import fit, sanitize_text, text_width
from natslab.tape.subject import tokens
from natslab.views._contract import blank_scene
from natslab.views._counts import Count
from natslab.views.routing.counters import build_chart
from natslab.views.routing.mapping import CARD_R, draw_card
from natslab.views.routing.plan import SLIM, TOP, Leaf, Node, Plan, build_plan, trunk_offset, walk
from natslab.views.routing.rows import Layers, draw_rows, join_runs
from natslab.views.routing.rules import shown_rules
from natslab.views.routing.simple import fill_scene
from natslab.views.routing.state import MAX_CLIENTS, Message, Publisher, State, Stream, is_delivery
from natslab.views.routing.strip import draw_strip
from natslab.views.routing.summary import build_headline, build_note, describe_arrival
from natslab.views.routing.switches import draw_mappings
from natslab.views.routing.verdicts import Shown, active_publishers, select_shown

SIMPLE = True
TITLE = "Routing"
UP = ("up", "starting", "lame duck")
#: The line style of each kind of server link in the trace strip.
LINK_GLYPHS: dict[str, Literal["line", "twin", "dashed"]] = {
    "route": "line",
    "gateway": "twin",
    "leafnode": "dashed",
}
SOURCES = "from the server's message traces"


def draw(state: State) -> Scene:
    """Return the scene for the selected or latest message or burst.

    For an attached NATS the counter chart is added below, or is the whole scene if nothing was traced.
    """
    if state.is_attached and not state.messages:
        return build_chart(state).to_scene(state, "routing", TITLE)
    shown = select_shown(state)
    sources = SOURCES if len(state.servers) < 2 else SOURCES.replace("server's", "servers'")
    scene = blank_scene(
        state, "routing", TITLE, sources if shown.burst is None else "counted by the lab's clients"
    )
    if not (state.detail or state.is_attached or shown.differs):
        fill_scene(scene, state, shown, _box_title(state, shown))
        return scene
    plan = build_plan(state, shown)
    pubs = _place_publishers(state, shown, plan)
    low = max([plan.bottom] + [y + 30 for _, y in pubs])
    streams = _shown_streams(state, shown)
    band = low + 8
    bottom = band + 50 * len(streams) + (8 if streams else 4)

    for name, y in pubs:
        if _is_active(shown, pubs, name):
            plan.gate = _entry_points(state, shown, plan, name, y)[-2][1]
            break
    lit = [name for name in active_publishers(shown) if name in dict(pubs)]
    for leaf in plan.leaves:
        leaf.lights.append(shown.key)
        leaf.lights += [f"{prefix}/{name}" for name in lit for prefix in ("pub", "way/in")]

    cards = draw_card(state, shown, plan.root.y) if plan.card else []
    for leaf in plan.leaves:
        leaf.lights += [mark.key for mark in cards]
    layers = Layers()
    _draw_tree(plan, shown, layers)
    draw_rows(plan, shown, layers)
    _draw_publishers(state, shown, plan, pubs, layers)
    _draw_streams(state, shown, plan, streams, band, layers)
    layers.foreground += cards
    up = state.servers.get(_entry_server(state, shown), "up") in UP
    width, classes = (
        plan.at.box_r - plan.at.box,
        "edge hair base-floor" if up else "edge ink3 base-floor dash",
    )
    box = rect("srv/box", plan.at.box, TOP, width, bottom - TOP, classes, 12)
    heads = _draw_headings(state, shown, plan)
    rules = shown_rules(state, shown.message)
    switches, bottom = draw_mappings(state, rules, bottom)
    strip, height = draw_strip(state, shown, bottom, plan.at.right)
    scene.height = round(height, 2)
    scene.width = NARROW if plan.at is SLIM else WIDTH
    scene.sentence, scene.note = build_headline(state, shown), build_note(state, shown)
    scene.marks = [box, *heads, *layers.thin, *layers.thick, *layers.foreground, *switches, *strip]
    scene.flights, scene.legend = _flights(state, shown, plan, pubs), _legend(shown)
    if any(rule.weighted and rule.total for rule in rules):
        scene.legend.append(Legend("panel2 fill", "square", "expected range (95%)"))
    scene.controls = [
        Action(command("nats pub", rule.last.subject, flags=f"--count {n}"), f"Publish {n}")
        for rule in rules
        if rule.applied and rule.weighted and rule.last is not None
        for n in (10, 100)
    ]
    if state.is_attached:
        build_chart(state).draw(scene, scene.height - 8)
    return scene


def _entry_server(state: State, shown: Shown) -> str:
    """Return the only server, or else the one where the shown message entered; "" if unknown."""
    if len(state.servers) == 1:
        return next(iter(state.servers))
    hops = shown.message.hops if shown.message is not None else []
    return hops[0].place if hops else ""


def _box_title(state: State, shown: Shown) -> str:
    """Return the title of the server box, e.g. "nats-server n1", "entered at n2" or "3 servers"."""
    server = _entry_server(state, shown)
    if not state.servers:
        return "no server"
    if len(state.servers) == 1:
        if state.servers[server] not in UP:
            return f"{server} is {state.servers[server]}"
        return f"nats-server {server}"
    return f"entered at {server}" if server else pluralize(len(state.servers), "server")


def _draw_headings(state: State, shown: Shown, plan: Plan) -> list[Mark]:
    """Return the marks of the column headings, and of the field with the message's subject above the tree.

    A label also counts the internal subscriptions that are not drawn, if there are any.
    """
    y, at = 157.0 if not plan.low else 139.0, plan.at
    max_width = at.text - at.box - 26 if at is SLIM else 420 if plan.low else 130
    n = len(_publisher_names(state, shown))
    pubs_title = "none seen" if state.unobserved else "no publishers yet"
    if n:
        pubs_title = Count(n, len(state.publishers) < MAX_CLIENTS).format("publisher")
    subs_title = pluralize(len(shown.verdicts), "subscription") if shown.verdicts else "no subscriptions yet"
    if state.unobserved and not shown.verdicts:
        subs_title = "none seen"
    if state.is_attached:
        pubs_title, subs_title = "traced", f"{len(shown.verdicts) or 'none'} matching"
    marks = Pen()
    marks.label("head/pubs", 24, y, pubs_title, "t11 ink3", max_width=at.box - 24 if at is SLIM else 0)
    marks.label("srv/name", at.box + 13.5, y, _box_title(state, shown), "t11 ink3", max_width=max_width)
    marks.label("head/subs", at.text, y, subs_title, "t11 ink3", max_width=at.right - at.text)
    if shown.hidden:
        verb = "is" if shown.hidden == 1 else "are"
        services = any(s.open and s.subject.startswith("$SRV.") for s in state.subs.values())
        kind = ("other", "others") if services else ("inbox", "inboxes")
        text = f"{pluralize(shown.hidden, *kind)} {verb} not shown"
        marks.label("head/hidden", at.text, plan.bottom + 12, text, "t11 ink3", max_width=at.right - at.text)
    counted = state.published or any(v.sub.received for v in shown.verdicts)
    if counted and shown.verdicts and at is not SLIM:
        marks.label("head/received", at.right, y, "received", "t11 ink3 end")

    top = 148.5 if plan.low else 136.5
    first = plan.lefts[0]
    named = first - 76 > plan.at.box + 112 and at is not SLIM
    left = first - 76 if named else first - 14
    right = plan.at.tree + 10
    base = top + 21.5
    pen = Pen("field")
    pen.rect("box", left, top, right - left, 33, "edge line base-ground", 8)
    parts = tokens(shown.subject) if shown.subject else []
    lost = shown.message is not None and shown.message.outcome in ("refused", "lost")
    if lost and shown.message is not None:
        parts = tokens(shown.message.published_as)
    if named:
        pen.label("label", left + 14, base - 1, "subject", "t11 ink3")
    if parts:
        _draw_subject(plan, parts, base, pen)
    else:
        pen.label("none", (first + right) / 2 - 5, base - 1, "none yet", "t12 ink3 middle")
    title = f"Subject of the message shown: {sanitize_text('.'.join(parts))}" if parts else "No messages yet."
    details = {"subject": shown.subject, "reached": shown.reached}
    message = shown.message.id if shown.message else ""
    marks.add(Group(key=shown.key, marks=pen.marks, title=title, state=details, message=message))
    return marks.marks


def _draw_subject(plan: Plan, parts: list[str], base: float, pen: Pen) -> None:
    """Draw the subject's tokens with `pen` above the tree's columns, in the largest font that fits."""
    texts = [".".join(parts[a:b]) for a, b in plan.groups if parts[a:b]]
    if len(plan.groups) and len(parts) > plan.groups[-1][1]:
        texts[-1] += "." + ".".join(parts[plan.groups[-1][1] :])
    for size in ("t16", "t15", "t14", "t13", "t12"):
        font = f"{size} mono w6"
        if all(
            text_width(t, font) <= plan.widths[i] + min(plan.gap - 16, 20 if i else 12)
            for i, t in enumerate(texts)
        ):
            break
    for i, text in enumerate(texts):
        middle = plan.lefts[i] + plan.widths[i] / 2
        max_width = plan.widths[i] + min(plan.gap - 16, 20 if i else 12)
        pen.label(f"{i}", middle, base, text, f"{font} middle", max_width=max_width)
        if i + 1 < len(texts):
            dot = plan.lefts[i] + plan.widths[i] + plan.gap / 2
            pen.label(f"dot{i}", dot, base, ".", f"{size} mono w6 ink3 middle")


def _draw_tree(plan: Plan, shown: Shown, layers: Layers) -> None:
    """Add the subject tree's paths and token pills to `layers`."""
    has_message = bool(shown.message or shown.burst)
    for node in walk(plan.root):
        x0 = plan.entry if node.kind == "root" else node.right
        trunk = plan.entry if node.kind == "root" else node.right + trunk_offset(plan, node)
        below = node.all_leaves()
        for child in node.sorted_nodes():
            points = [(x0, node.y), (trunk, node.y), (trunk, child.y)]
            if node.kind == "root":
                points = plan.entry_points(child.y, child.taken)
            lights = _linked_keys(child.all_leaves())
            layers.add_path(f"way/{child.key}", [*points, (child.left, child.y)], child.taken, light=lights)
        for leaf in node.leaves:
            points = [(x0, node.y), (trunk, node.y), (trunk, leaf.y)]
            end = plan.at.port if leaf.queue or leaf.lines == 1 else plan.at.fan
            layers.add_path(
                f"way/{leaf.key}", [*points, (end, leaf.y)], leaf.taken, light=_linked_keys([leaf])
            )
        if node.kind != "root":
            layers.foreground.append(
                _draw_pill(node, has_message, sum(leaf.size for leaf in below), _linked_keys(below))
            )


def _linked_keys(leaves: list[Leaf]) -> list[str]:
    """Return the keys of all marks on the paths to these leaves, and of their subscriptions."""
    keys: dict[str, None] = {}
    for leaf in leaves:
        subs = [f"{prefix}{v.sub.key}" for v in leaf.verdicts for prefix in ("way/", "")]
        keys |= dict.fromkeys([*leaf.lights, leaf.key, f"{leaf.key}/head", f"{leaf.key}/gate", *subs])
    return list(keys)


def _draw_pill(node: Node, has_message: bool, sub_count: int, linked: list[str]) -> Group:
    """Return the mark of a tree node, styled by whether the message took it, matched it or missed it."""
    w = round(node.right - node.left, 2)
    if node.taken:
        classes, ink, width = "edge flight base-ground", "t12 mono w6", 2.0
    elif node.matched and has_message:
        classes, ink, width = "edge ink3 base-ground", "t12 mono ink2", 1.0
    else:
        classes, ink, width = (
            "edge line base-ground",
            "t12 mono ink3" if has_message else "t12 mono ink2",
            1.0,
        )
    pen = Pen(node.key)
    if node.kind == "rest":
        d = f"M13 -13H{w - 10:g}L{w:g} 0L{w - 10:g} 13H13A13 13 0 0 1 13 -13Z"
        pen.path("box", d, classes + " round", width)
        text = fit(node.text, w - 28, "t12 mono")
        pen.label("text", 16, 4.5, text, ink)
        x = 16 + text_width(text, "t12 mono") + 8
        if x + text_width("any remaining", "t11") < w - 8:
            pen.label("words", x, 4, "any remaining", "t11 ink3")
    else:
        r, dash = (13.0, "4 3") if node.kind == "star" else (7.0, "")
        pen.rect("box", 0, -13, w, 26, classes, r, width=width, dash=dash)
        base = 6.0 if node.text == "*" else 4.5
        pen.label("text", w / 2, base, fit(node.text, w - 10, "t12 mono"), ink + " middle")
    pattern = sanitize_text(".".join(node.prefix))
    title, details = (
        f"{pattern}: {pluralize(sub_count, 'subscription')} at or below this token.",
        {"pattern": pattern},
    )
    return pen.group(
        title, x=node.left, y=node.y, state={**details, "subscriptions": sub_count}, light=linked
    )


MAX_PUBLISHERS = 5  # publishers drawn individually


def _publisher_names(state: State, shown: Shown) -> list[str]:
    """Return the publishers relevant to the view, including that of the shown message."""
    names = state.shown_publishers
    unlisted = active_publishers(shown) if shown.message is not None or shown.unreported else []
    return [*names, *(name for name in unlisted if name not in names)]


def _place_publishers(state: State, shown: Shown, plan: Plan) -> list[tuple[str, float]]:
    """Return (name, y) for each publisher to draw; the name "" stands for all that do not fit."""
    names = _publisher_names(state, shown)
    if len(names) > MAX_PUBLISHERS:
        active = set(active_publishers(shown))
        ranked = sorted(names, key=lambda n: (n not in active, -state.publishers.get(n, Publisher()).count))
        kept = set(ranked[: MAX_PUBLISHERS - 1])
        names = [*[n for n in names if n in kept], ""]
    if plan.card and len(names) > 1:
        # Put a mapped publisher level with the card; the others pass around it.
        mapped = [n for n in names if n in state.publishers and state.publishers[n].mapped]
        middle = (len(names) - 1) // 2
        for name in sorted(mapped, key=lambda n: n in active_publishers(shown))[-1:]:
            at = names.index(name)
            names[at], names[middle] = names[middle], names[at]
    top = 208.0 if plan.low else 196.0
    return list(zip(names, stack_around(len(names), plan.root.y, 56.0, top, plan.bottom + 400), strict=True))


def _is_active(shown: Shown, pubs: list[tuple[str, float]], name: str) -> bool:
    """Return whether publisher `name` sent what is shown; "" stands for any publisher not drawn."""
    active, drawn = active_publishers(shown), {n for n, _ in pubs}
    return name in active if name else any(a not in drawn for a in active)


def _entry_points(state: State, shown: Shown, plan: Plan, name: str, y: float) -> list[Point]:
    """Return the points from a publisher's port at `y` to the tree's entry, via the card if it is mapped."""
    root = plan.root.y
    message = shown.message
    if message is not None and message.publisher == name:
        mapped = bool(message.mapped_to) or message.lost
    else:
        mapped = name in state.publishers and state.publishers[name].mapped
    start = (plan.at.pub, y)
    if plan.card and mapped and abs(y - root) > 1:
        return [start, (plan.at.box + 8, y), (plan.at.box + 8, root), (plan.entry, root)]
    return [start, (plan.entry, y), (plan.entry, root)]


def _draw_publishers(
    state: State, shown: Shown, plan: Plan, pubs: list[tuple[str, float]], layers: Layers
) -> None:
    """Add each publisher's mark and its path into the tree to `layers`."""
    message = shown.message
    drawn = {name for name, _ in pubs}
    has_message = bool(shown.message or shown.burst)
    for name, y in pubs:
        pen = Pen(f"pub/{name}" if name else "pub/more")
        publisher = state.publishers.get(name, Publisher())
        active = _is_active(shown, pubs, name)
        points = _entry_points(state, shown, plan, name, y)
        if message is not None and active and _dead_end_x(plan, shown, message) is not None:
            if plan.leaves:
                layers.add_path(f"way/in/{name}", [*points, (plan.entry + 10, plan.root.y)], False)
            layers.add_path(
                f"way/in/{name}/part", _truncate(points, _dead_end_x(plan, shown, message) or 0), True
            )
        elif active:
            entry_y = points[-2][1]
            before = [p for p in points if p[0] < plan.entry]
            join = [(plan.entry, entry_y), (plan.entry, plan.gate)] if entry_y != plan.gate else []
            layers.add_path(f"way/in/{name}", [*before, (plan.entry - 10, entry_y), *join], True)
        else:
            tail = [(plan.entry + 10, plan.root.y)] if plan.leaves else []
            layers.add_path(f"way/in/{name}", [*points, *tail], False)
        if name:
            subject = message.published_as if message is not None and active else publisher.subject
            title, second = sanitize_text(name), _wrap_subject(subject, plan.at.pub - 33)
            tooltip = (
                f"{title} published {pluralize(publisher.count, 'message')}, most recently to "
                f"{sanitize_text(subject)}."
            )
            if state.is_attached:
                tooltip = f"{title}: its last traced message went to {sanitize_text(subject)}."
            elif shown.unreported and active:
                second, tooltip = _wrap_subject(shown.subject, plan.at.pub - 33), describe_arrival(state)[0]
            elif name not in state.publishers and name in state.sent:
                second = ["counted only"]
                sent = pluralize(state.sent[name], "message")
                tooltip = f"{title} is an external client. Its server counted {sent} from it."
        else:
            others = [state.publishers.get(n, Publisher()) for n in state.shown_publishers if n not in drawn]
            title, second = f"×{len(others)}{'+' * (len(state.publishers) >= MAX_CLIENTS)} more", [""]
            sent = pluralize(
                sum(p.count for p in others), "traced message" if state.is_attached else "message"
            )
            tooltip = f"{pluralize(len(others), 'more publisher')}: {sent}."
        pen.add(port(f"{pen.key}/port", plan.at.pub - 24, 0, active))
        room = plan.at.pub - 33
        size = "t11" if text_width(title, "t11 w6") <= room < text_width(title, "t14 w6") else "t14"
        title = fit(title, room, f"{size} w6", 3)
        pen.label("name", 0, -4, title, f"{size} {'w6' if active or not has_message else 'ink3'}")
        for i, line in enumerate(second):
            pen.label(f"subject{i or ''}", 0, 13 + 13 * i, line, f"t11 mono {'ink2' if active else 'ink3'}")
        details, light = {"client": name, "published": publisher.count}, [f"way/in/{name}"]
        layers.foreground.append(pen.group(tooltip, x=24, y=y, state=details, light=light))


def _wrap_subject(subject: str, max_width: float) -> list[str]:
    """Return a subject as one line of `max_width` pixels, or as two that are split after a dot."""
    lines = [subject]
    if text_width(subject, "t11 mono") > max_width:
        split = subject.rfind(".", 0, int(max_width / text_width(".", "t11 mono"))) + 1
        lines = [subject[:split], subject[split:]] if split else lines
    return [fit(line, max_width, "t11 mono") for line in lines]


def _dead_end_x(plan: Plan, shown: Shown, message: Message) -> float | None:
    """Return the x at which an undelivered message's path ends; None if it may have reached anything."""
    if message.outcome == "refused":
        return plan.at.box
    if message.outcome == "lost" and plan.card:
        return CARD_R
    if message.deliveries or message.captured or shown.unknown:
        return None
    return plan.entry - 6 if plan.card else max(plan.entry - 34, plan.at.box + 16)


def _truncate(points: list[Point], x: float) -> list[Point]:
    """Return the leading part of a path, ending where it first reaches `x`."""
    kept = [points[0]]
    for p in points[1:]:
        if p[0] >= x:
            return [*kept, (x, kept[-1][1])]
        kept.append(p)
    return kept


def _shown_streams(state: State, shown: Shown) -> list[str]:
    """Return up to three sorted names of streams that captured a retained message or the shown burst.

    Streams that captured the shown message take priority.
    """
    names = {s for m in state.messages for s in m.captured}
    if shown.burst is not None:
        names |= set(shown.burst.streams) & set(state.streams)
    current = set(shown.message.captured) if shown.message is not None else set()
    kept = sorted(names, key=lambda n: (n not in current, n))[:3]
    return sorted(kept)


SLOT, SLOTS, NARROW_SLOTS = 22, 12, 3  # pitch of a stream's messages; how many are drawn, wide and narrow


def _draw_streams(
    state: State, shown: Shown, plan: Plan, names: list[str], top: float, layers: Layers
) -> None:
    """Add a row for each named stream to `layers`, from y = `top` down, with its path and latest messages."""
    captured = shown.message.captured if shown.message is not None else []
    if shown.burst is not None:
        captured = list(shown.burst.stored)
    newest, left = plan.at.tree - 9, plan.at.box + 13.5
    max_width = 144.0
    if len(names) > 1 and plan.entry < left + max_width:  # leave space for the paths to lower streams
        max_width -= plan.entry + 8 - left
        left = plan.entry + 8
    narrow = plan.at is SLIM
    max_slots = NARROW_SLOTS if narrow else SLOTS
    for i, name in enumerate(names):
        stream = state.streams.get(name, Stream())
        y = top + 32 + 50 * i
        got = name in captured
        turn = newest - SLOT * max_slots - 6 if i else newest
        points = plan.entry_points(top + 6, got)
        if i:
            points = [*plan.entry_points(y - 15, got), (newest, y - 15), (newest, y - 9)]
        else:
            points += [(turn, top + 6), (turn, y - 9)]
        layers.add_path(f"way/store/{name}", points, got)
        record = state.ledger.streams.get(name)
        held = record.messages if record else None  # an attached NATS reports no single streams
        count = max(held or 0, 1)
        slots = min(max_slots, count)
        if name != names[-1]:  # stop short of the path to the lower streams
            slots = min(slots, max(1, int((newest - plan.entry + 8) // SLOT)))
        pen = Pen()
        for k in range(slots):
            x = newest - SLOT * k
            filled = got and k == 0 and not (shown.message and shown.message.dry)
            key, classes = f"msg/{name}/{max(stream.last, count) - k}", "edge stored base-ground"
            classes = "fill edge stored" if filled else classes
            pen.rect(key, x - 8.25, -8.25, 16.5, 16.5, classes, 3, width=1.5)
        patterns = ", ".join(stream.subjects)
        tally = "" if held is None else pluralize(held, "message")
        title = fit(name, 100 if narrow else max_width - text_width(tally, "t11"), "t14 w6")
        runs = [(title, "t14 w6" if got else "t14 ink3")]
        runs = runs if narrow else join_runs(runs, [(tally, "t11 ink3")])
        pen.label(f"stream/{name}/name", left, 1, runs)
        if narrow:
            pen.label(f"stream/{name}/what", left, 17, tally, "t11 ink3", max_width=110)
        elif patterns:
            subjects = fit(patterns, max_width - 56, "t11 mono")
            runs = [("captures ", "t11 ink3"), (subjects, "t11 mono ink3")]
            pen.label(f"stream/{name}/what", left, 17, runs)
        layers.foreground.append(
            Group(
                key=f"stream/{name}",
                y=round(y, 2),
                marks=pen.marks,
                title=f"Stream {sanitize_text(name)} stores messages on "
                f"{sanitize_text(patterns) or 'its subjects'}{tally and f' and holds {tally}'}.",
                state={"stream": name, "messages": held},
                light=[f"way/store/{name}"],
            )
        )


def _flights(state: State, shown: Shown, plan: Plan, pubs: list[tuple[str, float]]) -> list[Flight]:
    """Return the shown message's animations: one per drawn receiver, or one that ends where it was dropped.

    Recent messages with the same path are animated along with it. Return [] if no single message is shown.
    """
    message = shown.message
    if message is None:
        return []
    places = dict(pubs)
    y = places.get(message.publisher, places.get("", plan.root.y))
    group = f"msg/{message.id}"
    entry = _entry_points(state, shown, plan, message.publisher, y)
    t0, t1 = message.t, message.t + message.took
    companions = _companions(state, message)
    end = _dead_end_x(plan, shown, message)
    if end is not None:
        entry = simplify_polyline(_truncate(entry, end))
        outcome = {"refused": "refused", "lost": "lost"}.get(message.outcome, "lost")
        return [
            Flight(
                key=f"fly/{message.id}",
                d=points_path(entry),
                x=entry[-1][0],
                y=entry[-1][1],
                t0=t0,
                t1=t1,
                group=group,
                end="refused" if outcome == "refused" else "lost",
                classes="dead fill",
                label=outcome,
                title=f"The message on {sanitize_text(message.published_as)} stopped here.",
                message=message.id,
            )
        ]
    flights: list[Flight] = []
    for leaf in plan.leaves:
        for i, v in enumerate(leaf.verdicts):
            if not v.has_received or v.hop is None:
                continue
            y = leaf.line_y(i)
            points, rest = [*leaf.points[:-1], (plan.at.port, leaf.y)], plan.at.port - 20
            if leaf.queue:
                points += [(plan.at.hull, leaf.y), (plan.at.hull, y), (plan.at.member, y)]
                rest = plan.at.member - 15
            elif leaf.lines > 1:
                points[-1:] = [(plan.at.fan, leaf.y), (plan.at.fan, y), (plan.at.port, y)]
                rest = plan.at.port - 15
            d = points_path(simplify_polyline([*entry, *points[:-1], (rest, y)]))
            title = f"A copy for {sanitize_text(v.sub.client)}."
            copy = Flight(
                key=f"fly/{message.id}/{v.sub.key}",
                d=d,
                x=rest,
                y=round(y, 2),
                t0=v.hop.t,
                t1=t1,
                group=group,
                title=title,
                message=message.id,
            )
            flights.append(copy)
            for k, companion in enumerate(companions):
                flights.append(
                    msgspec.structs.replace(
                        copy,
                        key=f"fly/{companion.id}/{v.sub.key}",
                        group=f"msg/{companion.id}",
                        message=companion.id,
                        t0=companion.t,
                        t1=companion.t + companion.took,
                        delay=round(0.12 * k, 2),
                    )
                )
    return sorted(flights, key=lambda f: (f.t0, f.key))


def _companions(state: State, message: Message) -> list[Message]:
    """Return the messages sent just before `message` with the same publisher, mapping and receivers.

    They must be among the last eight, under a second old, and sent within half a second before it. A static
    image shows them underneath it.
    """
    receivers = _receivers(message)
    return [
        m
        for m in state.messages[-8:]
        if m is not message and 0 <= message.t - m.t < 0.5 and state.now - m.t < 1
        if (m.publisher, m.mapped_to) == (message.publisher, message.mapped_to) and _receivers(m) == receivers
    ]


def _receivers(message: Message) -> set[tuple[str, str, str]]:
    """Return the (client, pattern, queue) of each delivery of a message."""
    return {(h.client, h.sub, h.queue) for h in message.hops if is_delivery(h)}


def _legend(shown: Shown) -> list[Legend]:
    """Return the legend entries, with counts, for what happened to the shown message or burst.

    If neither is shown, return one entry for the waiting subscriptions, or [] without any.
    """
    entries: list[Legend] = []
    message = shown.message
    if message is None and shown.burst is None:
        waiting = len(shown.verdicts)
        return [Legend("ink2 edge base-ground", "ring", "waiting", waiting)] if waiting else entries
    if message is not None and message.deliveries:
        entries.append(Legend("flight fill", "circle", "delivered", message.deliveries))
    missed = sum(1 for v in shown.verdicts if not v.has_received and not v.unknown)
    if shown.burst is not None:
        entries.append(Legend("flight edge", "line", "path of counted messages"))
    for via, glyph in LINK_GLYPHS.items():
        crossings = (
            sum(h.step == "egress" and h.via == via and not h.error for h in message.hops) if message else 0
        )
        if crossings:
            entries.append(Legend("edge flight", glyph, via if crossings == 1 else f"{via}s", crossings))
    if message is not None and message.stored_in:
        entries.append(Legend("stored fill", "square", "stored", len(message.stored_in)))
    if message is not None and not message.deliveries and not message.stored_in and not shown.unknown:
        nobody = "not delivered" if any(v.matched for v in shown.verdicts) else "no subscribers"
        fate = nobody if message.outcome == "nobody" else message.outcome
        entries.append(Legend("dead fill", "circle", fate, 1))
    if missed:
        entries.append(Legend("ink3 edge base-ground", "ring", "not reached", missed))
    if shown.differs:
        entries.append(Legend("dead fill", "diamond", "trace differs from expected", len(shown.differs)))
    return entries
