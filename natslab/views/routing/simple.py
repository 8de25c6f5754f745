"""Draw the simple level of the routing view: publisher, subject, and why each subscription matched or not."""

from __future__ import annotations

import itertools
from typing import Any, NamedTuple

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import NARROW, Action, Flight, Mark, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import fit, runs_width, sanitize_text, short_name, text_width
from natslab.tape.subject import example
from natslab.views._counts import Count
from natslab.views.routing.narration import MAX_SINGLE, narrate
from natslab.views.routing.rows import Layers, describe_subscription, fit_pattern, inspect_subscription
from natslab.views.routing.state import MAX_CLIENTS, State, sub_sort_key
from natslab.views.routing.verdicts import Run, Shown, Verdict, active_publishers

MAX_ROWS, MAX_STREAMS = 7, 2
LEFT, PUBLISHER_RIGHT, SERVER, TRUNK, CARD, RIGHT = 24.0, 104.0, 124.0, 138.0, 162.0, NARROW - 24.0
TOP, ENTRY, ROWS_TOP, ROWS_BOTTOM = 132.0, 156.0, 204.0, 484.0
PADDING = 14.0
TEXT_WIDTH = RIGHT - CARD - 2 * PADDING


class Row(NamedTuple):
    """The card of a subscription, a stream, or all subscriptions that have no room."""

    key: str
    name: str
    has_received: bool
    outcome: str
    title: str
    verdict: Verdict | None = None


def fill_scene(scene: Scene, state: State, shown: Shown, server: str) -> None:
    """Give `scene` the simple level's text, marks, flights and buttons; `server` titles the server's box."""
    scene.width = NARROW
    scene.sentence, scene.note = narrate(state, shown)
    rows, layers = _select_rows(state, shown), Layers()
    pitch = min(64.0, (ROWS_BOTTOM - ROWS_TOP) // max(1, len(rows)))
    entry = [(PUBLISHER_RIGHT, ENTRY), (TRUNK, ENTRY)]
    is_routed = any(row.has_received for row in rows)
    layers.add_path("way/in", [entry[0], (SERVER, ENTRY)], bool(shown.subject))
    rows.sort(key=lambda row: bool(row.verdict and row.verdict.sub.consumer))
    centres = {row.key: ROWS_TOP + pitch * (i + 0.5) for i, row in enumerate(rows)}
    for row in rows:
        y = centres[row.key]
        points = [*entry, (TRUNK, y), (CARD, y)]
        stream = f"stream/{row.verdict.sub.consumer.rpartition('/')[0]}" if row.verdict else ""
        if (source := centres.get(stream)) is not None:  # out of the stream's card, and down its right side
            points = [(RIGHT, source), (RIGHT + 14, source), (RIGHT + 14, y), (RIGHT, y)]
        layers.add_path(f"way/{row.key}", points, row.has_received)
        layers.foreground.append(_draw_card(state, shown, row, y, pitch - (8 if pitch > 50 else 4)))
        if row.has_received:
            scene.flights.append(_draw_flight(shown, f"/{row.key}", points, title=row.title))
    pen = Pen("head")
    pen.label("subs", RIGHT, ROWS_TOP - 4, "subscriptions", "t12 ink2 end")
    if not rows:
        pen.rect("none/box", CARD, ROWS_TOP + 4, RIGHT - CARD, 56, "ghost", 8)
        pen.label(
            "none",
            (CARD + RIGHT) / 2,
            ROWS_TOP + 37,
            "none observed" if state.unobserved else "no subscriptions",
            "t14 ink3 middle",
        )
    if shown.message is not None and not (is_routed or shown.reached or shown.unknown or shown.message.dry):
        is_refused = shown.message.outcome == "refused"
        fate, y = "rejected" if is_refused else "dropped", ROWS_TOP - 4
        points = [*entry, (TRUNK, y)]
        layers.add_path("way/end", points, True)
        pen.label("fate", TRUNK - 16, y + 5, fate, "t14 w6 end")
        end, title = "refused" if is_refused else "lost", f"The server {fate} the message."
        scene.flights.append(_draw_flight(shown, "", points, end=end, classes="dead fill", title=title))
    scene.height = ROWS_TOP + pitch * max(1, len(rows)) + 16
    if state.mode == "live" and any(mark.actions for mark in layers.foreground):
        hint = "Click a subscription to publish a message that matches it."
        pen.add(label("hint", RIGHT, scene.height - 2.5, hint, "t12 ink3 end"))
    empty = "none routed yet" if state.shown_publishers else "no message yet"
    scene.marks = [
        _draw_subject(shown, server, "none observed" if state.unobserved else empty),
        *layers.thin,
        *layers.thick,
        _draw_publisher(shown, "–" if state.shown_publishers else "none yet"),
        *pen.marks,
        *layers.foreground,
    ]
    scene.controls = _build_controls(state, shown)


def _select_rows(state: State, shown: Shown) -> list[Row]:
    """Return at most MAX_ROWS rows. If subscriptions must be left out, the reached and the busy ones stay."""
    streams = sorted(
        set(shown.message.captured if shown.message else shown.burst.stored if shown.burst else ())
    )
    stored = "✓ would be stored" if shown.message and shown.message.dry else "✓ stored"
    last = [
        Row(
            f"stream/{name}",
            f"stream {name}",
            True,
            stored,
            f"Stream {sanitize_text(name)} captures this subject.",
        )
        for name in streams[:MAX_STREAMS]
    ]
    verdicts, room = (
        sorted(shown.verdicts, key=lambda v: (not v.has_received, not v.sub.received, sub_sort_key(v.sub))),
        MAX_ROWS - len(last),
    )
    if len(verdicts) > room:
        verdicts, rest = verdicts[: room - 1], verdicts[room - 1 :]
        name, reached = pluralize(len(rest), "more subscription"), sum(v.has_received for v in rest)
        is_exact = shown.reach.is_exact or not (shown.is_partial or any(v.unknown for v in rest))
        # A trace keeps only its first deliveries, but counts them all.
        reached = max(reached, shown.reached - sum(v.has_received for v in verdicts))
        is_series = shown.message is state.last and not shown.burst and state.series.count > MAX_SINGLE
        what = "got the last message" if is_series else "reached"
        outcome = f"{Count(reached, is_exact).format()} of them {what}" if shown.subject else "waiting"
        last.insert(0, Row("sub/more", name, reached > 0, outcome, f"{name}: {outcome}."))
    return [
        Row(
            v.sub.key,
            v.sub.client,
            v.has_received,
            _describe_outcome(shown, v),
            describe_subscription(v, bool(shown.subject)),
            v,
        )
        for v in sorted(verdicts, key=lambda v: sub_sort_key(v.sub))
    ] + last


def _describe_outcome(shown: Shown, v: Verdict) -> str:
    """Return a few words on whether a subscription got the shown message, and why."""
    if not shown.subject:
        return "waiting"
    if v.unknown:
        return f"unknown: {v.reason}"
    if v.sub.consumer and v.has_received:
        return f"✓ {v.note}"
    is_served = any(other.has_received and other.sub.queue == v.sub.queue for other in shown.verdicts)
    if v.sub.queue and (v.has_received or (is_served and v.matched and not v.why)):
        return f"{'✓ chosen' if v.has_received else '✕ not chosen'} in queue {v.sub.queue}"
    if v.has_received and shown.burst and (not v.matched or shown.burst.has_several_subjects):
        return "✓ received"
    if v.has_received:
        return f"✓ matches, {v.note}" if v.note and shown.message else "✓ matches"
    if shown.burst and v.matched and not v.why:
        return "matches; no receipt seen"
    return f"✕ {v.reason or 'not reached'}"


def _draw_card(state: State, shown: Shown, row: Row, y: float, height: float) -> Mark:
    """Return a row's card, centred on `y`: the client and its pattern, then the outcome and a count."""
    pen, v, right = Pen(row.key), row.verdict, PADDING + TEXT_WIDTH
    classes = "edge flight base-ground" if row.has_received else "edge line base-ground"
    dash = "4 3" if v and not v.sub.open else ""
    pen.rect(
        "box", 0, -height / 2, RIGHT - CARD, height, classes, 8, width=2 if row.has_received else 1, dash=dash
    )
    upper, lower = (-5, 16) if height > 46 else (-3.5, 13)
    ink = "ink" if row.has_received or not shown.subject else "ink2"
    room = max(90.0, TEXT_WIDTH - 12 - text_width(v.sub.subject, "t14 mono")) if v else TEXT_WIDTH
    name = fit(row.name, room, "t14 w6", 3)
    pen.label("name", PADDING, upper, name, f"t14 w6 {ink}")
    pen.label("outcome", PADDING, lower, row.outcome, f"t12 {ink}", max_width=TEXT_WIDTH)
    if v is None:
        return pen.group(row.title, x=CARD, y=y, light=[f"way/{row.key}"])
    room = TEXT_WIDTH - 12 - text_width(name, "t14 w6")
    pen.label("subject", right, upper, fit_pattern(v.sub.subject, v.fail, room, f"{ink} end", "t14 mono"))
    count = f"{format_int(v.sub.received)} received"
    if text_width(f"{sanitize_text(row.outcome)} {count}", "t12") <= TEXT_WIDTH:
        pen.label("count", right, lower, count, "t11 num ink3 end")
    # `pub` publishes in the default account.
    actions = (
        [_publish_action(example(v.sub.subject))]
        if v.sub.open and v.sub.client not in state.client_accounts
        else []
    )
    return pen.group(
        row.title,
        x=CARD,
        y=y,
        classes="menu" if actions else "",
        actions=actions,
        state=inspect_subscription(v),
        light=[f"way/{row.key}"],
    )


def _draw_publisher(shown: Shown, placeholder: str) -> Mark:
    """Return the box of the shown message's publisher, or a placeholder."""
    names, width = active_publishers(shown), PUBLISHER_RIGHT - LEFT
    name = names[0] if len(names) == 1 else pluralize(len(names), "client") if names else placeholder
    if len(names) >= MAX_CLIENTS:
        name = f"{format_int(len(names))}+ clients"
    pen = Pen(f"pub/{name}" if len(names) == 1 else "pub/more")
    pen.label("title", LEFT, TOP - 7, "publisher", "t12 ink2")
    pen.rect("box", LEFT, TOP, width, 2 * (ENTRY - TOP), "edge ink3 base-ground" if names else "ghost", 8)
    font = "t12 ink3" if not names else "t14 w6" if text_width(name, "t14 w6") < width - 6 else "t12"
    pen.label("name", LEFT + width / 2, ENTRY + 5, fit(name, width - 6, font, 3), f"{font} middle")
    return pen.group(f"Publisher: {sanitize_text(name)}.", light=["way/in"])


def _draw_subject(shown: Shown, server: str, placeholder: str) -> Mark:
    """Return the server's box with the subject, and the subject as published if the server changed it."""
    pen, room = Pen("field"), RIGHT - CARD - 8
    pen.label("label", CARD, TOP - 7, "subject", "t12 ink2")
    pen.label("server", RIGHT, TOP - 7, server, "t12 ink3 end", max_width=200)
    pen.rect("box", SERVER, TOP, RIGHT - SERVER, 2 * (ENTRY - TOP), "edge line base-panel", 8)
    remark: list[Run] = []
    if shown.message is not None and shown.message.published_as != shown.subject:
        remark = [(" becomes", "t12 ink2")]
        remark.insert(
            0, (fit(shown.message.published_as, room - runs_width(remark), "t12 mono"), "t12 mono ink2")
        )
    elif shown.burst is not None and shown.burst.has_several_subjects:
        remark = [("several, which all match", "t12 ink2")]
    if remark:
        pen.label("remark", CARD, ENTRY - 8, remark)
    if shown.subject:
        size = next(
            (s for s in ("t20", "t16", "t14") if text_width(shown.subject, f"{s} mono") <= room), "t12"
        )
        pen.label(
            "subject", CARD, ENTRY + (15 if remark else 7), shown.subject, f"{size} mono w6", max_width=room
        )
    else:
        pen.label("none", CARD, ENTRY + 5, placeholder, "t14 ink3")
    pen.key = shown.key
    return pen.group(
        f"Subject: {sanitize_text(shown.subject) or 'none yet'}",
        state={"subject": shown.subject, "reached": shown.reached},
        message=shown.message.id if shown.message else "",
    )


def _draw_flight(shown: Shown, suffix: str, points: list[Point], **fields: Any) -> Flight:
    """Return a dot for the shown message or burst that travels through `points`; `suffix` ends its key."""
    if shown.message is not None:
        name, t, took = shown.message.id, shown.message.t, shown.message.took
        fields["message"] = name
    else:
        assert shown.burst is not None
        name, t, took = f"burst/{shown.burst.n}", shown.burst.t, 0.0
    (x, y), d = points[-1], points_path(points)
    return Flight(key=f"fly/{name}{suffix}", d=d, x=x, y=y, t0=t, t1=t + took, group=shown.key, **fields)


def _publish_action(subject: str) -> Action:
    """Return the action that publishes one message to `subject`."""
    return Action(command("nats pub", subject, "hello"), f"Publish to {short_name(subject, 24)}", "P")


def _build_controls(state: State, shown: Shown) -> list[Action]:
    """Return buttons that publish and subscribe to the shown subject or an example; [] in other accounts."""
    if not state.servers or any(name in state.client_accounts for name in active_publishers(shown)):
        return []
    patterns = [*state.of, *(v.sub.subject for v in shown.verdicts[:1]), "orders.new"]
    subject = shown.subject or example(patterns[0])
    if shown.burst is not None:
        subject = next(iter(shown.burst.subjects))
    name = next(f"sub{i}" for i in itertools.count(1) if f"sub{i}" not in state.received)
    return [
        _publish_action(shown.message.published_as if shown.message else subject),
        Action(command("nats sub", subject, flags=f"--as {name}"), "Add a subscriber"),
    ]
