"""Draw the mirrors picture: a block per origin with its copies below, then multi-source streams."""

from __future__ import annotations

import math
from functools import partial

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.glyphs import port
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import RECENTLY, TOP, Action, Flight, Legend, Mark, Path, Scene, walk
from natslab.drawing.shapes import points_path, translate_path
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.tape.event import ABSENT, SKIPPED
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views._rows import draw_omission
from natslab.views.mirrors.braid import draw_braid
from natslab.views.mirrors.plan import (
    NAMES,
    SLOT,
    Block,
    build_blocks,
    column_positions,
    multi_source_streams,
    stream_of,
)
from natslab.views.mirrors.state import (
    Link,
    State,
    Stream,
    behind,
    count_spared,
    find_loops,
    iter_links,
    link_problem,
    reached,
    spared,
)
from natslab.views.mirrors.summary import (
    block_title,
    cut_off_reason,
    describe,
    format_filters,
    format_kind,
    format_range,
    format_stale_lag,
    format_status,
    format_totals,
)

TITLE_OF_VIEW = "Mirrors and sources"
SOURCES = "from the server's stream info"
SIMPLE = True  # fewer origins are drawn
FLUID = True
NOTABLE_LAG = 100  # a peak lag of at least this is still mentioned after catching up
#: The label for each reason why a message was removed from its stream.
REASON_LABELS = {
    "": "removed", "max_age": "max_age", "max_msgs": "max_msgs", "max_bytes": "max_bytes", "ttl": "expired",
    "max_msgs_per_subject": "subject limit", "rollup": "rolled up", ABSENT: "no message",
}  # fmt: skip


def draw(state: State) -> Scene:
    """Return the scene: each origin and its copies on one sequence scale, where a gap shows the lag."""
    sentence, note = describe(state)
    scene = blank_scene(state, "mirrors", TITLE_OF_VIEW, SOURCES, sentence, note)
    dims = column_positions(state)
    shown, hidden = build_blocks(state)
    if not shown:
        return scene
    pen = Pen()
    scale = boxes.text("head/scale", _scale_caption(shown), "t12 ink3")
    y = boxes.put(
        pen,
        boxes.spread(scale, boxes.text("total/", format_totals(state), "t12 ink3")),
        NAMES,
        TOP,
        dims.end - NAMES,
    )
    for block in shown:
        pen.path(f"line/{block.origin}", f"M{NAMES:g} {y + 4:g}H{dims.end:g}", "edge hair")
        part = _Block(state, block, y + 12)
        pen.add(*part.pen.marks)
        scene.flights += part.flights
        y = part.bottom
    for stream in multi_source_streams(state):
        marks, y = draw_braid(stream, dims, y + 16)
        pen.add(*marks)
    if hidden and state.detail:
        pen.label("more/", NAMES, y + 16, f"and {pluralize(len(hidden), 'more origin')}", "t12 ink3")
        y += 20
    scene.marks, scene.height = pen.marks, y + 10
    if hidden and not state.detail:
        draw_omission(scene, "the lag behind other origins")
    scene.legend = _build_legend(scene.marks)
    scene.controls = _build_controls(state)
    return scene


def _scale_caption(shown: list[Block]) -> str:
    """Return a caption that explains the rows' sequence numbers."""
    if any(block.slots and any(a != b for li in block.links for a, b in li.pairs) for block in shown):
        return "each column is one message, with its sequence number in each stream"
    if any(li.mirror and li.cut < math.inf for block in shown for li in block.links):
        return "sequence numbers"
    return "sequence numbers in the origin"


def _build_controls(state: State) -> list[Action]:
    """Return buttons to publish to, delete from and purge the first local origin; [] if none exists."""
    link = next((li for li in iter_links(state) if li.cut == math.inf and not li.external), None)
    origin = stream_of(state, link.origin) if link else None
    if origin is None or not origin.is_reported:
        return []
    actions = []
    subject = next((s for s in origin.subjects if s), "").replace("*", "new").replace(">", "new")
    if subject and "@" not in origin.name:  # `pub` cannot address another account or domain
        line = partial(command, "nats pub", subject)
        actions += [Action(line(flags=f"--jetstream --count {n}"), f"Publish {n}") for n in (1, 100)]
    if origin.messages:
        remove = command("nats stream rmm", origin.name, origin.last, flags="-f")
        actions.append(Action(remove, f"Delete {origin.last} in origin"))
        actions.append(Action(command("nats stream purge", origin.name, flags="-f"), "Purge origin"))
    return actions


def _build_legend(marks: list[Mark]) -> list[Legend]:
    """Return legend entries for the kinds of marks present, without counts: long streams are bars."""
    present = {str(m.state["what"]) for m in walk(marks) if m.state.get("what")}
    entries = {
        "here": Legend("stored edge base-ground", "square", "message"),
        "spared": Legend("ink edge base-panel2", "square", "removed from origin, kept here"),
        "gone lag": Legend("ghost", "square", "removed or not yet copied"),
        "unknown": Legend("fill line", "square", "may have been removed"),
        "filtered": Legend("fill line", "circle", "filtered out"),
        "refused": Legend("dead fill", "square", "rejected"),
    }
    return [entry for kinds, entry in entries.items() if present & {*kinds.split()}]


class _Block:
    """Draws an origin and its copies when constructed; results are in `pen`, `flights` and `bottom`.

    `top` is the y at which it begins.
    """

    def __init__(self, state: State, block: Block, top: float) -> None:
        self.state = state
        self.block = block
        self.dims = block.at
        self.top = top
        self.origin: Stream = stream_of(state, block.origin)
        self.pen = Pen()
        self.flights: list[Flight] = []
        self.bottom = self._draw()

    def _draw(self) -> float:
        """Draw the pipes, the origin's row and each copy's row, and return the y below them.

        Recent copying is appended to `flights`.
        """
        self.top = self.draw_origin(self.top)  # the pipes start at the centre of the origin's messages
        y, pipes = self.top + 34, []
        for link in self.block.links:
            y = self.draw_copy(link, y)
            pipes.append(self.pipe_mark(link, y))
            y += 22 if self.block.slots else 34
        self.pen.marks[:0] = pipes[::-1]
        if self.block.rest:
            text = f"and {pluralize(len(self.block.rest), 'more copy', 'more copies')}"
            self.pen.label(f"more/{self.block.origin}", self.dims.grid, y + 12, text, "t12 ink3")
            y += 20
        return y

    def draw_heading(self, pen: Pen, title: Element, aside: Element, top: float, *lines: Element) -> float:
        """Draw a row's title, the text on its right and further lines; return its messages' centre y."""
        heading = boxes.stack(boxes.spread(title, aside), *lines, gap=0)
        return boxes.put(pen, heading, self.dims.grid, top, self.dims.room) + 3 + SLOT / 2

    def pipe_points(self, y: float) -> list[tuple[float, float]]:
        """Return the corner points of the pipe from the origin down to the copy's row at `y`."""
        return [(self.dims.trunk, self.top), (self.dims.trunk, y), (self.dims.grid - 13, y)]

    def pipe_mark(self, link: Link, y: float) -> Path:
        """Return the pipe to a copy: thick while messages flow, dashed if it is broken or removed."""
        classes, width, dash = "edge ink3", 1.5, ""
        if link.cut < math.inf:
            classes, width, dash = "edge line", 1.5, "2 4"
        elif link_problem(self.state, link):
            classes, width, dash = "edge dead", 2.0, "4 3"
        elif link.moved >= self.state.now - RECENTLY:
            classes, width = "edge flight", 3.0
        title = f"{short_name(link.copy)} copies from {short_name(link.origin)}"
        title += f": {format_filters(link)}." if format_filters(link) else "."
        d = points_path(self.pipe_points(y), 10)
        return path(f"pipe/{link.origin}>{link.name}", d, f"{classes} way", width, dash=dash, title=title)

    def draw_origin(self, top: float) -> float:
        """Draw the origin's name, count and messages from `top` down; return the centre y of the messages.

        An origin that does not exist gets a placeholder instead of the messages.
        """
        dims, origin, key = self.dims, self.origin, f"origin/{self.block.origin}"
        exists, pen = origin.is_reported or bool(origin.last), Pen(key)
        name = boxes.text(
            f"{key}/name", origin.name, parts.NAME if exists and origin.gone == math.inf else "t14 ink3"
        )
        what = boxes.text(
            f"{key}/what", self.format_subtitle(), "mono t12 ink2" if origin.subjects else "t12 ink3"
        )
        count = "deleted" if origin.gone < math.inf else pluralize(origin.messages, "message")
        aside = boxes.text(f"{key}/count", count * exists, "t12 ink2 num")
        y = self.draw_heading(pen, boxes.wrap(name, what, line_gap=0), aside, top)
        pen.add(port(f"{key}/port", dims.trunk, y, exists))
        title, details = (
            f"{block_title(self.block)} Stored messages: {format_range(origin)}.",
            {"messages": origin.messages},
        )
        light = [f"stream/{origin.name}"]
        self.pen.add(pen.group(title, state={**details, "last": origin.last}, light=light))
        if not exists:
            text = "deleted" if origin.gone < math.inf else "stream not found"
            self.pen.rect(f"{key}/none", dims.grid, y - 14, dims.room, 28, "ghost", 6)
            self.pen.label(f"{key}/why", dims.grid + dims.room / 2, y + 4.5, text, "t12 ink3 middle")
        elif self.block.slots:
            self.draw_origin_slots(key, y)
        else:
            self.draw_bar(key, origin, y, origin.first, origin.last)
        return y

    def draw_origin_slots(self, key: str, y: float) -> None:
        """Draw the origin's messages as boxes, with the reasons for removals below them."""
        origin = self.origin
        gone: list[tuple[float, str]] = []
        unknown = "" if origin.record.is_complete and SKIPPED not in origin.record.drops else ABSENT
        for seq in range(self.block.low, origin.last + 1):
            mark_key, x = f"msg/{origin.name}/{seq}", self.block.x(seq)
            if origin.may_lack(seq):
                self.draw_unknown(mark_key, x, y, origin, seq)
            elif origin.has(seq):
                subject = origin.recent.get(seq, "")
                suffix = f", {short_name(subject)}" if subject else ""
                title = f"Message {seq} in {short_name(origin.name)}{suffix}."
                self.draw_slot(mark_key, x, y, str(seq), "here", title)
            else:
                reason = "deleted" if origin.gone < math.inf else origin.missing.get(seq, unknown)
                gone.append((x, REASON_LABELS.get(reason, reason)))
                title = f"{short_name(origin.name)} has no message {seq} ({gone[-1][1]})."
                self.draw_slot(mark_key, x, y, str(seq), "gone", title)
        used, previous, end = 0.0, "", 0.0
        for x, reason in gone:
            # Label only the first of consecutive messages with the same reason.
            if x >= used and not (reason == previous and x < end):
                left = max(used, min(x, self.dims.end - text_width(reason, "t12")))
                if left + text_width(reason, "t12") <= self.dims.end + NAMES:
                    self.pen.label(f"{key}/why/{x:g}", left, y + 25, reason, "t12 ink3")
                used = left + text_width(reason, "t12") + 8
            previous, end = reason, x + 1.5 * (self.block.x(2) - self.block.x(1))

    def format_subtitle(self) -> str:
        """Return the origin's subjects, or else "itself a mirror", "itself a copy" or ""."""
        origin = self.origin
        if origin.subjects:
            return ", ".join(origin.subjects[:3]) + f" and {len(origin.subjects) - 3} more" * bool(
                origin.subjects[3:]
            )
        return "itself a mirror" if origin.mirror else "itself a copy" if origin.links else ""

    def draw_slot(
        self, key: str, x: float, y: float, text: str, status: str, title: str, light: str = ""
    ) -> None:
        """Draw one message's box; `status` is here, spared (removed upstream), unknown, gone or lag."""
        classes, width, style = "stored edge base-ground", 1.75, "t12 num middle"
        if status == "spared":
            classes, style = "ink edge base-panel2", "t12 w6 num middle"
        elif status == "unknown":
            classes, width, style = "fill line", 1.0, "t12 ink2 num middle"
        elif status in ("gone", "lag"):
            classes, width, style = "ghost", 1.0, "t12 ink3 num middle"
        box_width = self.block.slot
        pen = Pen(key)
        pen.rect("box", 0, 0, box_width, SLOT, classes, 5, width=width)
        if text:
            pen.label("n", box_width / 2, 15, text, style)
        lights = [light] if light else []
        self.pen.add(pen.group(title, x=x, y=y - SLOT / 2, state={"what": status}, light=lights))

    def draw_unknown(self, key: str, x: float, y: float, stream: Stream, seq: int) -> None:
        """Draw the box of a message that may be among removals which were only counted."""
        title = f"Message {seq} may have been removed from {short_name(stream.name)}."
        self.draw_slot(key, x, y, str(seq), "unknown", title)

    def draw_bar(self, key: str, stream: Stream, y: float, first: int, last: int) -> None:
        """Draw the sequences `first` to `last` as a labelled bar with gaps for removed messages.

        A deleted stream gets only an outline, an empty one the label "empty".
        """
        block = self.block
        x0, x1 = block.x(first), block.x(last + 1)
        width = max(2.0, x1 - x0)
        if stream.gone < math.inf and last >= first:
            self.pen.rect(f"{key}/bar", x0, y - 8, width, 16, "ghost", 3)
            return
        if not stream.messages or last < first:
            self.pen.label(f"{key}/empty", self.dims.grid, y + 4.5, "empty", "t12 ink3")
            return
        title = (
            f"{short_name(stream.name)} stores {pluralize(stream.messages, 'message')} "
            f"({format_range(stream)})."
        )
        details = {"first": first, "last": last}
        self.pen.rect(f"{key}/bar", x0, y - 8, width, 16, "stored fill", 3, title=title, state=details)
        gaps = [(block.x(a), block.x(b + 1)) for a, b in stream.record.gaps if first < a and b < last]
        if holes := "".join(dict.fromkeys(f"M{a:.0f} {y:g}H{max(b, a + 1):.0f}" for a, b in gaps)):
            self.pen.path(f"{key}/holes", holes, "edge ground", 16)
        low, high = format_int(first), format_int(last)
        self.pen.label(f"{key}/last", max(x1, x0 + 40), y + 23, high, "t12 num end")
        if x1 - x0 > text_width(low + high, "t12") + 20:
            self.pen.label(f"{key}/first", x0, y + 23, low, "t12 ink3 num")

    def draw_copy(self, link: Link, top: float) -> float:
        """Draw a copy's name, filter, status and messages from `top` down; return the messages' centre y.

        Add a flight if it has just copied one.
        """
        dims, state, copy = self.dims, self.state, stream_of(self.state, link.copy)
        key = f"link/{link.origin}>{link.name}"
        cut = link.cut < math.inf
        lag, kept = behind(state, link), spared(state, link)
        text = format_status(state, link)
        pen = Pen(key)
        ink = "t13 w6 num" if lag or link_problem(state, link) else "t13 ink2"
        name = parts.title(key, link.copy, remark=format_kind(link, copy))
        filters = boxes.text(f"{key}/pipe", format_filters(link), "mono t12 ink2")
        notes = boxes.spread(filters, self.status_notes(key, link, kept))
        y = self.draw_heading(pen, name, boxes.text(f"{key}/standing", text, ink), top, notes)
        pen.add(port(f"{key}/port", dims.grid - 13, y, not cut, 3.5))
        title = f"{short_name(link.copy)}, {format_kind(link, copy)} of {short_name(link.origin)}: {text}."
        if cut_off_reason(state, link):
            title = f"{title[:-1]}: {cut_off_reason(state, link)}."
        details = {"behind": lag, "reached": reached(state, link), "kept": kept}
        self.pen.add(pen.group(title, state=details))
        if link_problem(state, link):
            d = translate_path("M-4 -4L4 4M-4 4L4 -4", dims.trunk, y - 18)
            self.pen.path(f"{key}/cross", d, "edge dead round", 2.5)
        if not copy.messages and not lag:
            self.pen.label(f"{key}/empty", dims.grid, y + 4.5, "nothing yet", "t12 ink3")
        elif self.block.slots:
            self.draw_copy_slots(link, copy, y)
        else:
            self.draw_copy_bar(key, link, copy, y, lag)
        self.add_flight(link, y)
        return y

    def status_notes(self, key: str, link: Link, kept: int) -> Element:
        """Return the text under a copy's status: a remark (lag, loop or `kept`) and a refused write."""
        text = ""
        if format_stale_lag(self.state, link):
            text = format_stale_lag(self.state, link)
        elif (link.copy, link.origin) in find_loops(self.state):
            text = "loop: copies both ways"
        elif kept:
            count = count_spared(self.state, link).abbreviate()
            text = f"{count} no longer in origin"
        elif link.peak >= NOTABLE_LAG and link.cut == math.inf:
            text = f"peak lag {format_int(link.peak)}"
        notes = [boxes.text(f"{key}/aside", text, "t12 ink3 num")]
        bounce = next((b for b in reversed(self.state.bounces) if b.stream == link.copy), None)
        if bounce is not None and link.mirror and link.cut == math.inf:
            client, subject = short_name(bounce.client) or "A client", short_name(bounce.subject)
            error = f"{sanitize_text(bounce.error)}, {bounce.code}"
            title = f"{client} published to {subject} for {short_name(link.copy)}: {error}."
            chip = parts.chip(f"{key}/bounce", f"write rejected ({bounce.code})", "dead fill", "t12 on dead")
            notes.append(boxes.group(f"{key}/refused", chip, state={"what": "refused"}, title=title))
        return boxes.wrap(*notes)

    def draw_copy_slots(self, link: Link, copy: Stream, y: float) -> None:
        """Draw a copy's messages as boxes, each under the origin's message that it was copied from."""
        origin, block = self.origin, self.block
        end = reached(self.state, link)
        numbers = dict(link.pairs)
        if not link.mirror and not link.pairs and end >= block.low:
            line = f"M{block.x(block.low):g} {y:g}H{block.x(min(end, block.high)) + self.block.slot:g}"
            title = f"{short_name(link.copy)} has copied all matching messages up to sequence {end}."
            mark_key = f"link/{link.origin}>{link.name}/line"
            self.pen.path(mark_key, line, "edge stored way", 3, title=title)
        for seq in range(block.low, block.high + 1):
            x, mark_key = block.x(seq), f"msg/{link.origin}/{seq}@{link.name}"
            copy_seq = seq if link.mirror else numbers.get(seq, 0)
            light = f"msg/{link.origin}/{seq}"
            name = short_name(link.copy)
            is_copy = copy_seq and not (link.mirror and link.cut < math.inf and seq > origin.last)
            if is_copy and copy.may_lack(copy_seq):
                self.draw_unknown(mark_key, x, y, copy, copy_seq)
            elif is_copy and copy.has(copy_seq):
                gone = bool(origin.last) and not origin.has(seq) and link.cut == math.inf
                number = f" as sequence {copy_seq}" if copy_seq != seq else ""
                title = f"Message {seq} from {short_name(link.origin)} is stored in {name}{number}"
                ending = ", but was removed from the origin." if gone else "."
                self.draw_slot(
                    mark_key, x, y, str(copy_seq), "spared" if gone else "here", title + ending, light
                )
            elif copy_seq and copy_seq <= copy.last:
                self.draw_slot(
                    mark_key, x, y, str(copy_seq), "gone", f"{name} has no message {copy_seq}.", light
                )
            elif not link.takes(origin.recent.get(seq, "")) and seq in origin.recent:
                self.draw_filtered(
                    mark_key, x, y, f"Message {seq} does not match the filter of {name}.", light
                )
            elif origin.has(seq) and not origin.may_lack(seq) and seq > end and link.cut == math.inf:
                self.draw_slot(mark_key, x, y, "", "lag", f"{name} has not copied message {seq} yet.", light)

    def draw_filtered(self, key: str, x: float, y: float, title: str, light: str) -> None:
        """Draw a dot for a message that the copy's filter excludes."""
        x, details = x + self.block.slot / 2, {"what": "filtered"}
        self.pen.circle(key, x, y, 2.5, "fill line", title=title, state=details, light=[light])

    def draw_copy_bar(self, key: str, link: Link, copy: Stream, y: float, lag: int) -> None:
        """Draw a copy's messages as a bar, followed by a labelled gap for its `lag` missing messages."""
        dims, block, origin, end = self.dims, self.block, self.origin, reached(self.state, link)
        if link.mirror:
            last = min(copy.last, block.high)
            self.draw_bar(key, copy, y, copy.first, last)
            upstream = min(origin.first if origin.messages else last + 1, last + 1)
            if copy.messages and link.cut == math.inf and upstream > copy.first:
                title = (
                    f"{short_name(link.copy)} still stores the messages before {upstream}, which "
                    "were removed from the origin."
                )
                attrs = {"width": 1.75, "title": title, "state": {"what": "spared"}}
                x0, width = block.x(copy.first), max(3.0, block.x(upstream) - block.x(copy.first))
                self.pen.rect(f"{key}/spared", x0, y - 8, width, 16, "ink edge base-panel2", 3, **attrs)
        elif end >= block.low:
            x1, faint = block.x(min(end, block.high) + 1), 0.6 if link.patterns else 1.0
            title = f"{short_name(link.copy)} has copied all matching messages up to sequence {end}."
            width = max(2.0, x1 - dims.grid)
            self.pen.rect(
                f"{key}/bar", dims.grid, y - 8, width, 16, "stored fill", 3, title=title, opacity=faint
            )
            self.pen.label(f"{key}/last", max(x1, dims.grid + 40), y + 23, format_int(end), "t12 num end")
        if lag and origin.last > end:
            x0, x1 = block.x(max(end + 1, block.low)) + 2, block.x(origin.last + 1)
            title, details = (
                f"{short_name(link.copy)} has not yet copied {pluralize(lag, 'message')}.",
                {"what": "lag"},
            )
            self.pen.rect(
                f"{key}/gap", x0, y - 8, max(2.0, x1 - x0), 16, "ghost", 3, state=details, title=title
            )
            text = format_int(lag)
            if x1 - x0 > text_width(text, "t12 w6") + 12:
                self.pen.label(f"{key}/late", (x0 + x1) / 2, y + 4, text, "t12 w6 num middle")

    def add_flight(self, link: Link, y: float) -> None:
        """Append a flight along the pipe to a copy if it received a message recently."""
        if link.moved < self.state.now - RECENTLY or link.cut < math.inf:
            return
        self.flights.append(
            Flight(
                key=f"fly/{link.origin}>{link.name}/{reached(self.state, link)}",
                r=5,
                d=points_path(self.pipe_points(y), 10),
                x=self.dims.grid - 13,
                y=y,
                t0=link.moved,
                t1=link.moved,
                title=f"{short_name(link.copy)} has reached sequence "
                f"{format_int(reached(self.state, link))}.",
            )
        )
