"""Draw the KV picture: a lane per key, a column per revision, and the watchers below."""

from __future__ import annotations

import math

from natslab._util.text import command, format_elapsed, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.glyphs import pips
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import NARROW, RECENTLY, Action, Flight, Legend, Scene
from natslab.drawing.text import fit, sanitize_text, short_name, text_width
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views.kv import icons
from natslab.views.kv.plan import (
    ANSWER,
    BOARD,
    FIRST,
    LANE,
    NAMES,
    SLOT,
    Plan,
    choose_attempt,
    plan_bucket,
    split_buckets,
    visible_watchers,
)
from natslab.views.kv.state import Bucket, Entry, Key, State, Try, Watcher, effective_ttl
from natslab.views.kv.summary import (
    REMOVAL_TEXTS,
    abridge_value,
    describe,
    describe_other_keys,
    format_initial,
    format_kept,
    format_keys,
    format_settings,
    format_value,
    format_verdict,
    is_behind,
    watcher_name,
)

TITLE = "Key-value"
SOURCES = "from the bucket's stream and PubAcks"
SIMPLE = True  # stopped watchers are left out
FLUID = True
TOP = 122.0  # y of the first section
#: The label under removed revisions, by reason.
REASON_LABELS = {reason: reason for reason in REMOVAL_TEXTS} | {"history": "history limit"}


def draw(state: State) -> Scene:
    """Return the scene: a section per bucket with its keys, values, conditional writes and watchers."""
    sentence, note = describe(state)
    scene = blank_scene(state, "kv", TITLE, SOURCES, sentence, note)
    if not state.buckets:
        return scene
    sections, others = split_buckets(state)
    y = TOP
    for bucket in sections:
        section = _Section(state, bucket, y)
        scene.marks += section.pen.marks
        scene.flights += section.flights
        y = section.bottom + 18
    for bucket in others:
        text = "deleted" if bucket.gone < math.inf else format_keys(bucket)
        runs = [(bucket.name, "t13 w6"), (f"  {text}", "t12 ink3")]
        sheet = boxes.lay_out(boxes.text(f"bucket/{bucket.name}", runs), scene.width, y - 8)
        scene.marks += sheet.marks
        y = sheet.bottom + 14
    scene.height = y + 2
    scene.legend = _build_legend(state, sections)
    scene.controls = _build_controls(state)
    return scene


def _build_controls(state: State) -> list[Action]:
    """Return buttons to put, delete or purge the last changed key and to watch its bucket.

    Delete and purge need a key with a value. Return [] if the bucket is deleted.
    """
    bucket = state.buckets.get(state.last) or next(iter(state.buckets.values()))
    if bucket.gone < math.inf:
        return []
    name, key = bucket.name, bucket.keys.get(bucket.last)
    actions = []
    if key is not None:
        value = key.value or "1"
        next_value = str(int(value) + 1) if value.isdigit() and len(value) < 10 else "1"
        actions.append(
            Action(command("nats kv put", name, key.name, next_value), f"Put {short_name(key.name)}")
        )
        if key.value is not None:
            actions.append(Action(command("nats kv del", name, key.name, flags="-f"), "Delete key"))
            actions.append(Action(command("nats kv purge", name, key.name, flags="-f"), "Purge key"))
    actions.append(Action(command("nats kv watch", name), "Watch"))
    return actions


def _build_legend(state: State, sections: list[Bucket]) -> list[Legend]:
    """Return the legend entries for the drawn buckets, omitting those with a count of 0."""
    plans = [(plan_bucket(state, b), b) for b in sections]
    entries = [e for plan, _ in plans for key in plan.keys for e in plan.shown(key)]
    tries = [t for plan, b in plans for key in plan.keys if (t := choose_attempt(state, b, key.name))]
    watching = sum(len(visible_watchers(state, b)[0]) for b in sections)
    kept = [(b, e) for plan, b in plans for key in plan.keys for e in plan.shown(key) if e.kept]
    expiring = sum(e.op == "put" and effective_ttl(b, e) > 0 for b, e in kept)
    ops = [e.op for _, e in kept]
    gone = sum(b.record.removed for b in sections) if all(b.record.is_complete for b in sections) else None
    legend = [
        Legend("stored edge base-ground", "square", "value", ops.count("put")),
        Legend("odd fill", "square", "TTL remaining", expiring),
        Legend("edge ink2 none", "ring", "delete", ops.count("del")),
        Legend("edge ink", "line", "purge", ops.count("purge")),
        Legend("edge ink2 none", "hourglass", "expiry marker", ops.count("marker")),
        Legend("ghost", "square", "removed", 0 if all(e.kept for e in entries) else gone),
        Legend("done fill", "tick", "accepted", sum(t.ok for t in tries)),
        Legend("dead fill", "cross", "rejected", sum(not t.ok for t in tries)),
        Legend("edge ink none", "eye", "watcher", watching),
    ]
    return [item for item in legend if item.count != 0]


class _Section:
    """Draws one bucket from `top` down when constructed; results are in `pen`, `flights`, `bottom`."""

    def __init__(self, state: State, bucket: Bucket, top: float) -> None:
        self.state = state
        self.bucket = bucket
        self.plan: Plan = plan_bucket(state, bucket)
        self.top = top
        self.pen = Pen()
        self.flights: list[Flight] = []
        self.bottom = self._draw()

    def _draw(self) -> float:
        """Draw the bucket's title, key lanes and watchers, and return the y below them.

        Also fill `flights` with recent deliveries.
        """
        self.draw_title()
        y = self.top + FIRST
        if self.plan.keys:
            self.draw_headings()
            for key in self.plan.keys:
                y = self.draw_lane(key, y)
            y += BOARD - LANE + 18
            if self.plan.rest:
                y = self.draw_hidden_keys(y)
        else:
            y = self.draw_placeholder()
        visible, hidden = visible_watchers(self.state, self.bucket)
        if visible:
            y = self.draw_watchers(y + 14, visible, hidden)
        return y

    def draw_title(self) -> None:
        """Draw the bucket's name and retention settings, with its key count and revision on the right.

        A title of several lines moves `top` down.
        """
        bucket = self.bucket
        gone = bucket.gone < math.inf
        pen, keys = Pen(f"bucket/{bucket.name}"), bucket.count_keys()
        counts = f"{format_keys(bucket)} · revision {format_int(bucket.rev)}"
        name = boxes.text(f"{pen.key}/name", bucket.name, "t14 ink3 strike" if gone else "t14 w6")
        settings = boxes.text(
            f"{pen.key}/settings", "deleted" if gone else format_settings(bucket), "t12 ink3"
        )
        facts = boxes.text(f"{pen.key}/facts", counts, parts.COUNT)
        heading = boxes.spread(boxes.wrap(name, settings, line_gap=0), facts)
        self.top = boxes.put(pen, heading, NAMES, self.top, self.plan.at.end - NAMES) - 19
        full = short_name(bucket.name)
        title = (
            f"Bucket {full} ({format_settings(bucket) or 'settings unknown'}) is backed by the stream "
            f"KV_{full}."
        )
        if gone:
            title = f"{sanitize_text(bucket.name)} was deleted."
        light = [f"stream/KV_{bucket.name}"]
        self.pen.add(
            pen.group(
                title, state={"keys": keys.n if keys.is_exact else "?", "revision": bucket.rev}, light=light
            )
        )

    def draw_placeholder(self) -> float:
        """Draw a box that explains why the bucket has no key lanes, and return the y below it."""
        bucket, text = self.bucket, "no keys yet"
        if bucket.messages:
            text = f"{pluralize(bucket.messages, 'revision')} not observed individually"
        key = f"none/{bucket.name}"
        self.pen.rect(f"{key}/box", NAMES, self.top + 30, self.plan.at.end - NAMES, 44, "ghost", 8)
        self.pen.label(key, (NAMES + self.plan.at.end) / 2, self.top + 56.5, text, "t13 ink3 middle")
        return self.top + 82

    def draw_headings(self) -> None:
        """Draw the column captions and those revision numbers that fit without overlapping."""
        plan, name, y = self.plan, self.bucket.name, self.top + 42
        heads = [("key", NAMES), ("latest value", plan.latest)]
        if plan.answers:
            heads.append(("conditional write", plan.answers))
        self.pen.add(*[label(f"head/{name}/{w}", x, y, w, "t12 ink3") for w, x in heads])
        if plan.earlier:
            self.pen.label(f"head/{name}/earlier", self.plan.at.grid, y, "earlier", "t12 ink3")
        taken = math.inf
        for rev in reversed(plan.revs):
            text, newest = format_int(rev), rev == plan.revs[-1]
            half = text_width(text, "t12 w6") / 2 + 2.5
            x = plan.x(rev)
            if x + half > taken or x - half < self.plan.at.grid + (50 if plan.earlier else -30):
                continue
            taken = x - half
            style = "w6" if newest else "ink3"
            self.pen.label(f"column/{name}/{rev}", x, y, text, f"t12 num middle {style}")
        if plan.revs and (x := min(plan.at.grid, taken) - 8) > NAMES + 84:
            self.pen.label(f"head/{name}/revision", x, y, "revision", "t12 ink3 end")

    def draw_lane(self, key: Key, y: float) -> float:
        """Draw one key's lane centred on `y`, and return the centre y of the next lane.

        A lane has the key's name, history gauge, revisions, latest value and last conditional write.
        """
        y = self.draw_key_name(key, y)
        self.draw_baseline(key, y)
        earlier = self.plan.left(key)
        if earlier:
            mark_key = f"earlier/{self.bucket.name}/{key.name}"
            count_text = pluralize(earlier, "earlier revision")
            title = f"{count_text} of {short_name(key.name)} stored before the revisions shown here."
            self.pen.label(
                mark_key, self.plan.at.grid, y + 4, f"+{format_int(earlier)}", "t12 ink2 num", title=title
            )
        entries = self.plan.shown(key)
        for i, entry in enumerate(entries):
            end = self.plan.x(entries[i + 1].rev) - SLOT / 2 - 5 if i + 1 < len(entries) else self.plan.end
            self.draw_revision(key, entry, y, end)
        self.draw_reasons(key, entries, y)
        self.draw_latest(key, y)
        attempt = choose_attempt(self.state, self.bucket, key.name)
        if attempt is not None:
            self.draw_attempt(key, attempt, y)
            y += 0.0 if self.plan.at.answers else ANSWER
        return y + LANE

    def draw_baseline(self, key: Key, y: float) -> None:
        """Draw the line under a key's revisions, dashed up to its last purge."""
        plan, mark_key = self.plan, f"board/{self.bucket.name}/{key.name}"
        cuts = [e.rev for e in plan.shown(key) if e.op == "purge" and e.kept]
        cut = plan.x(cuts[-1]) if cuts else self.plan.at.grid
        level = y + BOARD
        if cuts:
            d = f"M{self.plan.at.grid:g} {level:g}H{cut:g}"
            self.pen.path(f"{mark_key}/cut", d, "edge line", dash="2 4")
        self.pen.path(mark_key, f"M{cut:g} {level:g}H{plan.end:g}", "edge line")

    def draw_name(self, pen: Pen, lines: list[tuple[str, str]], y: float) -> float:
        """Draw the (text, classes) lines of a row's name left of its centre `y`, and return that centre.

        Lines that are too long for their column go above the row, which then moves down.
        """
        texts = [
            boxes.text(f"{pen.key}/{key}", *line)
            for key, line in zip(("name", "pattern"), lines, strict=False)
        ]
        name, at = boxes.stack(*texts, gap=-3), self.plan.at
        if all(text_width(sanitize_text(text), classes) <= at.grid - NAMES - 10 for text, classes in lines):
            boxes.put(pen, name, NAMES, y - 14, at.end - NAMES)
            return y
        return boxes.put(pen, name, NAMES, y - 20, at.end - NAMES) + 16

    def draw_key_name(self, key: Key, y: float) -> float:
        """Draw a key's name above a gauge of how much of its history is used; return its lane's centre."""
        bucket, pen = self.bucket, Pen(f"key/{self.bucket.name}/{key.name}")
        kept, depth = key.kept, bucket.history
        text = format_kept(bucket, key)
        full = bool(depth) and kept >= depth
        moved = self.draw_name(pen, [(key.name, "mono t12 w5")], y)
        has_arrow = choose_attempt(self.state, bucket, key.name) is not None
        y = moved + 12 * (moved > y and has_arrow)
        pen.label("kept", NAMES, y + 14.5, text, f"t12 num {'w6' if full else 'ink3'}")
        x = NAMES + text_width(text, "t12 w6") + 8
        if 1 < depth <= 12 and x + 7 * depth <= self.plan.at.grid - 8:
            pen.add(*pips(f"{pen.key}/pip", x, y + 6, kept, depth))
        title = f"Key {short_name(key.name)}: {text} {'revision' if text == '1' else 'revisions'} stored"
        title += f", {pluralize(key.written, 'write')} observed."
        self.pen.add(pen.group(title, state={"kept": kept, "history": depth}))
        return y

    def format_tooltip(self, key: Key, entry: Entry) -> str:
        """Return a revision's tooltip: its value or operation, writer, removal reason and remaining TTL."""
        content = {
            "put": f"{short_name(format_value(entry), 60)}",
            "del": "a delete marker",
            "purge": "a purge marker",
            "marker": f"a marker written by the server ({entry.value})",
        }[entry.op]
        writer = f", written by {short_name(entry.client)}" if entry.client else ""
        removal = "" if entry.kept else f"; {REMOVAL_TEXTS[entry.why]}"
        ttl = effective_ttl(self.bucket, entry)
        remaining = f"; {max(0.0, entry.t + ttl - self.state.now):.1f} s left" if ttl and entry.kept else ""
        return f"Revision {entry.rev} of {short_name(key.name)}: {content}{writer}{removal}{remaining}."

    def draw_revision(self, key: Key, entry: Entry, y: float, end: float) -> None:
        """Draw one revision: a box with its value, no further right than `end`, or a symbol for its op."""
        x, left = self.plan.x(entry.rev), -SLOT / 2
        pen = Pen(f"msg/KV_{self.bucket.name}/{entry.rev}")
        ink = "ink2" if entry.kept else "ink3"
        if entry.op == "put":
            style = "mono t12" if entry.size else "t12 ink3"
            text = sanitize_text(format_value(entry))
            max_width = min(end - (x + left), 150.0)
            width = min(max(SLOT, text_width(text, style) + 13), max(SLOT, max_width))
            shape = "stored edge base-ground" if entry.kept else "ghost"
            pen.rect("box", left, left, width, SLOT, shape, 5, width=1.75 if entry.kept else 1)
            # the fill level shows the remaining TTL
            if entry.kept and (ttl := effective_ttl(self.bucket, entry)):
                height = (SLOT - 4) * min(1.0, max(0.0, (entry.t + ttl - self.state.now) / ttl))
                pen.rect("level", left + 2, SLOT / 2 - 2 - height, width - 4, height, "fill odd", 3)
            style_ = f"{style} middle" if entry.kept else f"{style} ink3 middle"
            pen.label(
                "value",
                left + width / 2,
                4,
                abridge_value(key, entry, width - 8, style),
                style_,
                max_width=width - 8,
            )
        elif entry.op == "purge":
            pen.rect("blade", -2.5, -19, 5, 19 + BOARD, "fill ink" if entry.kept else "fill ink3", 1)
        else:
            pen.circle("ring", 0, 0, 10, f"edge {ink} base-ground", 1.5, dash="3 3")
            if entry.op == "del":
                pen.add(icons.draw_cross(f"{pen.key}/cross", 0, 0, 3.6, f"edge {ink}"))
            else:
                pen.add(icons.draw_hourglass(f"{pen.key}/glass", 0, 0, f"edge {ink}"))
        details = {"revision": entry.rev, "op": entry.op, "kept": entry.kept, "value": format_value(entry)}
        self.pen.add(pen.group(self.format_tooltip(key, entry), x=x, y=y, state=details))

    def draw_reasons(self, key: Key, entries: list[Entry], y: float) -> None:
        """Draw the removal reason under each run of revisions that share one, where it fits."""
        used = 0.0
        runs: list[list[Entry]] = []
        for previous, entry in zip([None, *entries], entries, strict=False):
            if entry.why and previous is not None and previous.why == entry.why:
                runs[-1].append(entry)
            elif entry.why:
                runs.append([entry])
        for run in runs:
            x0, text = max(self.plan.x(run[0].rev) - SLOT / 2, used), REASON_LABELS[run[0].why]
            if x0 < self.plan.x(run[-1].rev) + SLOT and x0 + text_width(text, "t12") <= self.plan.end:
                mark_key = f"why/{self.bucket.name}/{key.name}/{run[0].rev}"
                self.pen.label(mark_key, x0, y + BOARD + 12, text, "t12 ink3")
                used = x0 + text_width(text, "t12") + 8

    def draw_latest(self, key: Key, y: float) -> None:
        """Draw a key's current value with its revision and remaining TTL, or why it has no value."""
        plan, mark_key = self.plan, f"latest/{self.bucket.name}/{key.name}"
        entry = key.latest
        x = plan.latest
        if not self.bucket.is_current(key):
            self.pen.label(mark_key, x, y + 1, "unknown", "t13 ink3")
            return
        if key.value is None:
            self.pen.label(mark_key, x, y + 1, "no value", "t13 ink3")
            reason = (
                {"del": "deleted", "purge": "purged", "marker": "expired"}.get(entry.op) if entry else None
            )
            gone = next((e for e in reversed(key.entries) if not e.kept), None)
            reason = reason or (REASON_LABELS[gone.why] if gone else "no write seen")
            self.pen.label(f"{mark_key}/why", x, y + 16, reason, "t12 ink3")
            return
        assert entry is not None
        style = "mono t14 w6" if entry.size else "t13 ink3"
        text = fit(abridge_value(key, entry, plan.at.latest, style), plan.at.latest, style)
        self.pen.label(mark_key, x, y + 1, text, style, title=self.format_tooltip(key, entry))
        revision = f"revision {format_int(entry.rev)}"
        fits = text_width(revision, "t12") <= plan.at.latest + 16
        runs = [(revision if fits else revision.replace("revision", "rev."), "t12 ink3 num")]
        ttl = effective_ttl(self.bucket, entry)
        if ttl:
            remaining = max(0.0, entry.t + ttl - self.state.now)
            glass = x + text_width(runs[0][0], "t12") + 11
            if (
                glass + 10 + text_width(format_elapsed(remaining, hours=True), "t12 w6")
                <= x + self.plan.at.latest + 6
            ):
                self.pen.add(icons.draw_hourglass(f"{mark_key}/glass", glass, y + 12.5))
                self.pen.label(
                    f"{mark_key}/left",
                    glass + 9,
                    y + 16.5,
                    format_elapsed(remaining, hours=True),
                    "t12 w6 num",
                )
        self.pen.label(f"{mark_key}/rev", x, y + 16.5, runs)

    def draw_attempt(self, key: Key, attempt: Try, y: float) -> None:
        """Draw a conditional or refused write: the server's verdict, and an arrow from the expected revision.

        There is no arrow if the write was unconditional, or the revision it leads to has no column.
        """
        plan, mark_key = self.plan, f"try/{self.bucket.name}/{key.name}"
        below = not plan.at.answers
        x, line = (NAMES, y + BOARD + ANSWER) if below else (plan.answers, y)
        sign = icons.draw_accepted if attempt.ok else icons.draw_refused
        head = "accepted" if attempt.ok else "rejected"
        text = format_verdict(attempt).split(": ", 1)[-1]
        if attempt.code and attempt.code != 10071:
            text = f"error {attempt.code}"
        writer = f" by {short_name(attempt.client)}" if attempt.client else ""
        start = x + 32 + text_width(head, "t13 w6") if below else x + 24
        max_width = plan.at.end - start + (0 if below else 4)
        pen = Pen(mark_key)
        pen.add(*sign(mark_key, x + 8, line - 1))
        pen.label("head", x + 24, line - (-3 if below else 1), head, "t13 w6")
        pen.label("words", start, line + (3 if below else 15), text, "t12 ink3", max_width=max_width)
        title = f"A write to {short_name(key.name)}{writer} was {format_verdict(attempt)}."
        self.pen.add(pen.group(title, state={"expected": attempt.expected, "ok": attempt.ok}))
        target = attempt.rev or attempt.actual
        if attempt.expected < 0 or (target and target not in plan.revs):
            return
        peak, foot = y - 27, y - SLOT / 2 - 3
        end = plan.x(target) if target else plan.x0 + 24
        start = plan.x(attempt.expected) if attempt.expected in plan.revs else plan.x0 - 4
        if not attempt.expected:  # a create starts at a ring
            start = end - 17
            self.pen.circle(f"{mark_key}/none", start, foot, 3, "edge ink3", 1.25)
        if end - start < 4:
            return
        d = icons.arch_path(start, foot - 3 * (not attempt.expected), end, foot, peak)
        classes = "edge done way" if attempt.ok else "edge dead way"
        self.pen.path(f"{mark_key}/arrow", d, classes, 1.75, arrow=attempt.ok)
        if not attempt.ok:
            self.pen.rect(f"{mark_key}/stop", end - 4.5, foot - 8, 9, 9, "dead fill", 2)

    def draw_hidden_keys(self, y: float) -> float:
        """Draw the count of keys without a lane and a bar strip of their writes; return the y below it."""
        rest, pen = self.plan.rest, Pen(f"more/{self.bucket.name}")
        text = describe_other_keys(self.bucket, self.plan)[0]
        title = "The bars show how often natslab has seen the other keys change."
        pen.label("words", NAMES, y + 11, text, "t12 ink2")
        left = max(self.plan.at.grid, NAMES + text_width(text, "t12") + 8)
        max_width = self.plan.at.end - left
        step = max(1, math.ceil(len(rest) / (max_width / 3)))
        writes = [max(k.written for k in rest[i : i + step]) for i in range(0, len(rest), step)]
        peak = max(1, *writes)
        width = min(7.0, max_width / len(writes))
        d = "".join(
            f"M{left + (i + 0.5) * width:.2f} {y + 13:g}V{y + 13 - 4 - 9 * n / peak:.2f}"
            for i, n in enumerate(writes)
        )
        pen.path("comb", d, "edge stored", round(width * 0.6, 2))
        self.pen.add(pen.group(title))
        return y + 24

    def draw_watchers(self, y: float, visible: list[Watcher], hidden: list[Watcher]) -> float:
        """Draw a row for each `visible` watcher and a count of the `hidden` ones; return the y below.

        Recent deliveries are appended to `flights`.
        """
        bucket = self.bucket
        self.pen.path(f"watch/{bucket.name}/line", f"M{NAMES:g} {y:g}H{self.plan.at.end:g}", "edge hair")
        self.pen.label(f"head/{bucket.name}/watch", NAMES, y + 18, "watchers", "t12 ink3")
        caption = "an eye marks the last revision received" if self.state.width >= NARROW else ""
        self.pen.label(f"head/{bucket.name}/eyes", self.plan.at.grid, y + 18, caption, "t12 ink3")
        y += 45
        for watcher in visible:
            y = self.draw_watcher(watcher, y) + 38
        if hidden:
            text = f"and {pluralize(len(hidden), 'more watcher')}"
            self.pen.label(f"watchers/{bucket.name}", NAMES, y + 2, text, "t12 ink3")
            y += 22
        return y - 10

    def draw_watcher(self, watcher: Watcher, y: float) -> float:
        """Draw a watcher's row: its name, an eye at its last revision, and its initial-values status.

        If an active watcher just received the newest revision, append a flight to `flights`. Return the y of
        the row's last line.
        """
        plan, bucket = self.plan, self.bucket
        pen, gone = Pen(f"watch/{bucket.name}/{watcher.consumer}"), watcher.gone < math.inf
        name, text_x = watcher_name(watcher), min(plan.latest, plan.at.end - plan.at.answers)
        x = plan.x(watcher.rev) if plan.revs and watcher.rev >= plan.revs[0] else self.plan.at.grid + 10
        if watcher.rev not in plan.revs and watcher.rev > (plan.revs[-1] if plan.revs else 0):
            x = min(x + 12, plan.end - 10)
        lines = [(name, "t13 ink3 strike" if gone else "t13 w6"), (watcher.pattern, "mono t12 ink3")]
        y = self.draw_name(pen, lines, y if watcher.pattern else y + 5) - 5 * (not watcher.pattern)
        d = f"M{plan.at.grid:g} {y:g}H{max(plan.at.grid, x - 13):g}"
        pen.path("way", d, "edge line way", dash="4 3" if gone else "")
        if watcher.done > 0 and watcher.done in plan.revs and watcher.done < watcher.rev:
            done_x = plan.x(watcher.done)
            pen.circle("done", done_x, y, 6.5, "edge ink2 base-ground", 1.25)
            pen.add(icons.draw_tick(f"{pen.key}/done/tick", done_x, y, "edge ink2", 1.5, 2.8))
        pen.add(*icons.draw_eye(pen.key, x, y, not gone))
        rev = format_int(watcher.rev) if watcher.rev else "none seen"
        rev += ", behind" if is_behind(bucket, watcher) and watcher.rev and not gone else ""
        free = x + 22
        if x + 14 + text_width(rev, "t12 w6") <= min(plan.end + 8, text_x - 8):
            pen.label("rev", x + 15, y + 4, rev, "t12 w6 num")
            free += text_width(rev, "t12 w6") + 4
        text = "stopped" if gone else format_initial(watcher)
        # A long text starts further left, as far as the row is empty, or else on the next line.
        text_x = min(text_x, plan.at.end - text_width(text, "t12") - 1)
        end = y + 20 * (text_x < free)
        pen.label("words", max(NAMES, text_x), end + 4.5, text, "t12 ink2")
        late = ", behind" if is_behind(bucket, watcher) and not gone else ""
        scope = short_name(watcher.pattern) or "all keys"
        title = f"{name} watches {scope}: last received revision {watcher.rev}{late}; {text}."
        self.pen.add(pen.group(title, state={"revision": watcher.rev, "done": watcher.done >= 0}))
        if not gone:
            self.add_delivery_flight(watcher, x, y)
        return end

    def add_delivery_flight(self, watcher: Watcher, x: float, y: float) -> None:
        """Append a flight along the watcher's line to its eye, if it has just got the newest revision."""
        key = self.bucket.keys.get(self.bucket.last)
        entry = key.entries[-1] if key and key.entries else None
        if entry is None or watcher.rev != entry.rev or entry.rev not in self.plan.revs:
            return
        if entry.t >= self.state.now - RECENTLY:
            end = max(self.plan.at.grid - 4, x - 15)
            self.flights.append(
                Flight(
                    key=f"told/{self.bucket.name}/{entry.rev}@{watcher.consumer}",
                    d=f"M{self.plan.at.grid - 4:g} {y:g}L{end:g} {y:g}",
                    x=end,
                    y=y,
                    t0=entry.t,
                    t1=entry.t,
                    r=4,
                    title=f"{watcher_name(watcher)} received revision {entry.rev}.",
                    group=f"told/{entry.rev}",
                )
            )
