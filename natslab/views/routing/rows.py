"""Draw the right side of the routing scene: subscriptions, queue groups, and why one was not reached."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from natslab._util.text import format_int, pluralize
from natslab.drawing.glyphs import port
from natslab.drawing.layout import Point, simplify_polyline
from natslab.drawing.pen import Pen, path, rect
from natslab.drawing.scene import Group, Mark, Path, Rect
from natslab.drawing.shapes import points_path
from natslab.drawing.text import fit, isolate, runs_width, sanitize_text, text_width
from natslab.tape.subject import tokens
from natslab.views.routing.plan import MEMBER_PITCH, PITCH, SLIM, Coords, Leaf, Plan
from natslab.views.routing.verdicts import Run, Shown, Verdict

#: The beginning of a reason or note -> its shorter forms
_BRIEF = {
    "subscribed later": ("too late", "late"),
    "subscribed at the same time": ("too late", "late"),
    "reported later": ("later",),
    "was not subscribed": ("absent",),
    "SUB had not arrived": ("not flushed", "late"),
    "not permitted": ("denied",),
    "did not reach": ("not forwarded", "remote"),
    "reached its limit": ("at its limit", "limit"),
    "in another account": ("other account", "account"),
    "since unsubscribed": ("has left", "left"),
    "MQTT is not traced": ("not traced", "MQTT"),
    "external client": ("external",),
    "not in the trace": ("missed",),
    "matches, not delivered": ("not delivered", "missed"),
    "delivered without a match": ("no match",),
    "matches none of them": ("no match",),
    "no receipt seen": ("none seen",),
    "trace is too long": ("unknown",),
    "via consumer": ("via consumer", "stream"),
    "went to another client": ("not chosen", "other"),
    "no delivery seen": ("waiting",),
    "receiver not observed": ("unknown",),
}


@dataclass
class Layers:
    """The marks of one scene, back to front: paths not taken, paths taken, and everything on top of them."""

    thin: list[Mark] = field(default_factory=list)
    thick: list[Mark] = field(default_factory=list)
    foreground: list[Mark] = field(default_factory=list)

    def add_path(self, key: str, points: list[Point], taken: bool, **attrs: Any) -> None:
        """Append a path mark through `points`: to `thick` if the shown message took it, else to `thin`."""
        r = 8 if key.startswith("way/sub/") else 10
        path = Path(
            key=key,
            d=points_path(simplify_polyline(points), r),
            classes="way edge flight" if taken else "way edge line",
            width=3 if taken else 1,
            **attrs,
        )
        (self.thick if taken else self.thin).append(path)


def draw_rows(plan: Plan, shown: Shown, layers: Layers) -> None:
    """Add the marks and paths of all subscriptions and queue groups to `layers`."""
    has_message, at = bool(shown.message or shown.burst), plan.at
    for leaf in plan.leaves:
        if leaf.queue:
            _draw_queue_group(leaf, at, has_message, layers)
        elif leaf.lines == 1 and leaf.verdicts:
            layers.foreground.append(_draw_row(leaf, at, leaf.verdicts[0], has_message))
        else:
            layers.foreground.append(_draw_leaf_heading(leaf, at, "", has_message))
            for i in range(leaf.lines):
                y = leaf.line_y(i)
                v = leaf.verdicts[i] if i < len(leaf.verdicts) else None
                got = v.has_received if v else any(m.has_received for m in leaf.hidden)
                key = v.sub.key if v else f"{leaf.key}/more"
                points = [(at.fan, leaf.y), (at.fan, y), (at.port, y)]
                layers.add_path(f"way/{key}", points, got)
                layers.foreground.append(_draw_line(leaf, v, y, at.port, at.text, at.right, has_message))
    if plan.rest:
        hits = [v for v in plan.rest if v.has_received]
        y = plan.rest_y
        points = [*plan.entry_points(y, bool(hits)), (at.port, y)]
        layers.add_path("way/sub/more", points, bool(hits))
        total = format_int(sum(v.sub.received for v in plan.rest))
        runs: list[Run] = [(f"×{format_int(len(plan.rest))} more", "t13 w6" if hits else "t13 ink3")]
        if hits and at is not SLIM:
            runs = join_runs(runs, [(f"{format_int(len(hits))} reached", "t11 ink2")])
        pen = Pen("sub/more")
        pen.add(_draw_port(pen.key, bool(hits)))
        pen.label("name", at.text - at.port, 4.5, runs)
        pen.label("count", at.right - at.port, 4.5, total, "t11 num ink3 end")
        title = f"{pluralize(len(plan.rest), 'more subscription')} with other patterns."
        layers.foreground.append(pen.group(title, x=at.port, y=y, light=["way/sub/more"]))


def _draw_hit_area(key: str, height: float, width: float) -> Rect:
    """Return the background rectangle that makes a whole row respond to the pointer."""
    return rect(f"{key}/area", 6, 1 - height / 2, width - 6, height - 2, "fill ground")


def _draw_port(key: str, reached: bool, has_message: bool = True, differs: bool = False) -> Mark:
    """Return a subscription's port mark, dimmed if not reached; a diamond if trace and matcher differ."""
    if differs:
        title = "Δ The server's trace differs from the expected subject matching here."
        return path(f"{key}/port", "M0 -7L7 0L0 7L-7 0Z", "fill dead halo", title=title)
    return port(f"{key}/port", 0, 0, reached or not has_message)


def join_runs(runs: list[Run], extra: list[Run]) -> list[Run]:
    """Return the runs `runs`, a gap and `extra` as one list; just `runs` if `extra` is empty.

    As one line of text they stay together in any font.
    """
    return [*runs, ("\u2002\u2002", "t11"), *extra] if extra else runs


def _fit_reason(v: Verdict, max_width: float) -> list[Run]:
    """Return the verdict's reason or note as runs, in the longest form that fits `max_width` pixels.

    Return [] if it has neither, or if there is too little space. Only a server's error is ever truncated.
    """
    for runs in _list_reasons(v):
        if runs_width(runs) <= max_width:
            return runs
    return [(fit(v.reason, max_width, "t11"), "t11 ink2")] if v.hop and v.hop.error and max_width > 30 else []


def _list_reasons(v: Verdict) -> list[list[Run]]:
    """Return the forms of a verdict's reason or note as runs, from the longest to the shortest."""
    texts = ["no match"] if v.fail >= 0 else [] if v.why else [v.note, v.note.split(",")[0]]
    texts += next((forms for start, forms in _BRIEF.items() if v.reason.startswith(start)), ())
    return [
        [(isolate(sanitize_text(t)), "t11 mono ink2" if c else "t11 ink2") for t, c in variant]
        for variant in (v.why, v.short, *([(text, "")] for text in texts if text))
        if variant
    ]


def _leave_room(v: Verdict | None, width: float) -> float:
    """Return how much of `width` a client's name may take beside the shortest reason for a miss."""
    room = width - 15 - min(map(runs_width, _list_reasons(v))) if v and v.why and v.fail < 0 else width
    return room if room >= 48 else width


def fit_pattern(pattern: str, fail: int, max_width: float, ink: str, font: str = "t12 mono") -> list[Run]:
    """Return a pattern as runs shortened to `max_width`, with token `fail` underlined and kept visible."""
    size = font if text_width(pattern, font) <= max_width else "t11 mono"
    classes = f"{size} {ink}"
    parts = tokens(pattern)
    if fail < 0 or fail >= len(parts):
        return [(fit(pattern, max_width, size), classes)]
    before = ".".join(parts[:fail]) + ("." if fail else "")
    after = ("." if fail + 1 < len(parts) else "") + ".".join(parts[fail + 1 :])
    if text_width(pattern, size) > max_width:
        char_width = text_width("x", size)
        failed = fit(parts[fail], max_width * 0.6, size)
        left = max_width - text_width(failed, size)
        tail = fit(after, max(char_width, left * 0.4), size) if after else ""
        left -= text_width(tail, size)
        before = before if text_width(before, size) <= left else fit(before, max(char_width, left), size)
        runs = [(before, classes), (failed, f"{classes} under"), (tail, classes)]
        if text_width(before, size) > left + char_width:
            runs = [(failed, f"{classes} under"), (tail, classes)]
    else:
        runs = [
            (isolate(sanitize_text(before)), classes),
            (isolate(sanitize_text(parts[fail])), f"{classes} under"),
            (isolate(sanitize_text(after)), classes),
        ]
    if runs_width(runs) > max_width + 12:
        # The isolation marks around right-to-left text count towards the measured width.
        return [(fit(pattern, max_width - 16, size), classes)]
    return [(t, c) for t, c in runs if t]


def _draw_leaf_heading(leaf: Leaf, at: Coords, name: str, has_message: bool) -> Group:
    """Return the heading above a leaf's subscriptions: queue `name`, pattern, and why it did not match."""
    first = (leaf.verdicts or leaf.hidden)[0]
    got = leaf.taken
    right = at.right - 12 if leaf.queue else at.right
    ink = "ink2" if got or not has_message else "ink3"
    pen = Pen(leaf.key)
    missed = [v for v in leaf.verdicts if v.fail >= 0]
    miss = missed[0] if missed and not got else None
    if name:
        font = "t14 w6" if got or not has_message else "t14 ink3"
        text = fit(name, min(110.0, right - at.text) if miss else right - at.text, font)
        reason = _fit_reason(miss, right - at.text - text_width(text, font) - 14) if miss else []
        runs: list[Run] = [(text, font)]
        pen.label("name", at.text, leaf.top + 22, join_runs(runs, reason))
        pattern = fit_pattern(leaf.pattern, first.fail if miss else -1, right - at.text, ink)
        pen.label("subject", at.text, leaf.top + 39, pattern)
    else:
        max_width = right - at.text
        if miss:
            max_width = max(max_width - 14 - text_width("".join(t for t, _ in miss.why), "t11"), 84)
        pattern = fit_pattern(leaf.pattern, first.fail if miss else -1, max_width, ink)
        left = right - at.text - 14 - runs_width(pattern)
        runs = join_runs(pattern, _fit_reason(miss, left) if miss else [])
        pen.label("subject", at.text, leaf.top + 14, runs)
    lead = (
        f"The queue group {sanitize_text(leaf.queue)} subscribes" if leaf.queue else "These clients subscribe"
    )
    title = f"{lead} to {sanitize_text(leaf.pattern)} ({pluralize(leaf.size, 'subscription')})."
    return Group(key=f"{leaf.key}/head", marks=pen.marks, title=title, light=leaf.lights)


def _draw_row(leaf: Leaf, at: Coords, v: Verdict, has_message: bool) -> Group:
    """Return the two-line mark of a lone subscription: client, pattern, count and why it was not reached."""
    key = v.sub.key
    strong = v.has_received or not has_message
    pen = Pen(key)
    pen.add(
        _draw_hit_area(key, PITCH, at.right - at.port),
        _draw_port(key, v.has_received, has_message, v.differs),
    )
    x0 = at.text - at.port
    width = at.right - at.text
    has_reason = bool(v.why or v.note)
    font = "t14 w6" if strong else "t14 ink3"
    max_width = min(112.0, width) if has_reason and text_width(v.sub.client, font) > 90 else width
    name = fit(v.sub.client, min(max_width, _leave_room(v, width)), font, 3)
    aside = _fit_reason(v, width - text_width(name, font) - 14)
    pen.label("name", x0, -4, join_runs([(name, font)], aside))
    count = _format_received(v, has_message)
    pen.label("count", at.right - at.port, 13, count, "t11 num ink3 end")
    max_width = width - text_width(count, "t11") - 10
    runs = fit_pattern(v.sub.subject, v.fail, max_width, "ink2" if strong else "ink3")
    pen.label("subject", x0, 13, runs)
    return pen.group(
        describe_subscription(v, has_message),
        x=at.port,
        y=leaf.y,
        state=inspect_subscription(v),
        light=leaf.lights,
    )


def _format_received(v: Verdict, has_message: bool) -> str:
    """Return a subscription's received count as text; "" if it is 0 and no message is shown."""
    return format_int(v.sub.received) if has_message or v.sub.received else ""


def _draw_line(
    leaf: Leaf, v: Verdict | None, y: float, port: float, text: float, right: float, has_message: bool
) -> Group:
    """Return the one-line mark of one of a leaf's subscriptions, or its "×n more" line if `v` is None."""
    if v is None:
        got = any(m.has_received for m in leaf.hidden)
        key = f"{leaf.key}/more"
        name, count = (
            f"×{format_int(len(leaf.hidden))} more",
            format_int(sum(m.sub.received for m in leaf.hidden)),
        )
        title = f"{pluralize(len(leaf.hidden), 'more subscription')} to {sanitize_text(leaf.pattern)}."
        details: dict[str, Any] = {"count": len(leaf.hidden)}
    else:
        got, key, name, count = v.has_received, v.sub.key, v.sub.client, _format_received(v, has_message)
        title, details = describe_subscription(v, has_message), inspect_subscription(v)
    strong = got or not has_message
    pen = Pen(key)
    pen.add(
        _draw_hit_area(key, MEMBER_PITCH, right - port),
        _draw_port(key, got, has_message, v is not None and v.differs),
    )
    x0 = text - port
    max_width = right - text - text_width(count, "t11") - 10
    has_reason = v is not None and v.fail < 0 and bool(v.why or v.note)
    font = "t13 w6" if strong else "t13 ink3"
    name = fit(name, min(_leave_room(v, max_width), 96.0) if has_reason else max_width, font, 3)
    aside = _fit_reason(v, max_width - text_width(name, font) - 14) if v is not None and has_reason else []
    pen.label("name", x0, 4.5, join_runs([(name, font)], aside))
    pen.label("count", right - port, 4.5, count, "t11 num ink3 end")
    lights = [*leaf.lights, f"way/{key}", leaf.key, f"{leaf.key}/head", f"{leaf.key}/gate"]
    return pen.group(title, x=port, y=y, state=details, light=lights)


def _draw_queue_group(leaf: Leaf, at: Coords, has_message: bool, layers: Layers) -> None:
    """Add a queue group to `layers`: its box, heading and port, and a path and line for each member."""
    x, y, width, height = at.port + 0.5, leaf.top + 0.5, at.right - at.port - 1, leaf.height - 1
    title = f"Queue group {sanitize_text(leaf.queue)}: each message goes to one member."
    hull = rect(leaf.key, x, y, width, height, "edge line none", 12, light=leaf.lights, title=title)
    layers.foreground += [hull, _draw_leaf_heading(leaf, at, leaf.queue, has_message)]
    for i in range(leaf.lines):
        y = leaf.line_y(i)
        v = leaf.verdicts[i] if i < len(leaf.verdicts) else None
        got = v.has_received if v else any(m.has_received for m in leaf.hidden)
        key = v.sub.key if v else f"{leaf.key}/more"
        points = [(at.port, leaf.y), (at.hull, leaf.y), (at.hull, y), (at.member, y)]
        layers.add_path(f"way/{key}", points, got)
        layers.foreground.append(
            _draw_line(leaf, v, y, at.member, at.member_text, at.right - 12, has_message)
        )
    gate = Pen(f"{leaf.key}/gate")
    gate.add(_draw_port(leaf.key, leaf.taken, has_message))
    layers.foreground.append(gate.group(x=at.port, y=leaf.y))


def describe_subscription(v: Verdict, has_message: bool) -> str:
    """Return a sentence on a subscription: its pattern, whether it got the message, and its total."""
    lead = f"{sanitize_text(v.sub.client)} subscribed to {sanitize_text(v.sub.subject)}"
    if v.sub.consumer:
        lead = sanitize_text(f"{v.sub.client} reads {v.sub.subject} through {v.sub.consumer}")
    if v.sub.queue:
        lead += f" in the queue group {sanitize_text(v.sub.queue)}"
    so_far = f"{pluralize(v.sub.received, 'message')} so far."
    if not has_message:
        return f"{lead}; {so_far}"
    if v.has_received:
        return f"{lead} and received this message; {so_far}"
    if v.unknown:
        return f"{lead}; delivery is unknown ({sanitize_text(v.reason)}); {so_far}"
    why = f": {sanitize_text(v.reason)}" if v.reason else ""
    return f"{lead} and did not receive this message{why}; {so_far}"


def inspect_subscription(v: Verdict) -> dict[str, Any]:
    """Return the inspector fields of a subscription: client, subject, queue, matched and received."""
    return {
        "client": v.sub.client,
        "subject": v.sub.subject,
        "queue": v.sub.queue,
        "matched": v.status,
        "received": v.sub.received,
    }
