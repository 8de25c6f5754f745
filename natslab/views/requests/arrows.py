"""Draw one request of the sequence diagram: activity bars, arrows, outcome icons and labels."""

from __future__ import annotations

from natslab.drawing.layout import Box, Point, crosses, overlaps_any
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.text import short_name, text_width
from natslab.views.requests.glyphs import draw_bar, draw_line, draw_outcome
from natslab.views.requests.lifelines import Lifelines
from natslab.views.requests.plan import Band
from natslab.views.requests.state import Request
from natslab.views.requests.summary import format_latency, latency_of

CLEARANCE = 6.0  # between a label and an arrow, for the dot that travels along it


def _choose_fitting(width: float, font: str, *texts: str) -> str:
    """Return the first text that fits this width, or else the last. The scene has each name elsewhere."""
    return next((text for text in texts if text_width(text, font) <= width), texts[-1])


class Arrows:
    """Draws requests between the lifelines, keeping track of labels so that they do not overlap."""

    def __init__(self, lines: Lifelines) -> None:
        self.lines = lines
        self.x = lines.x
        self.taken: list[Box] = []  # boxes of the labels beside lifelines
        self.labels: list[Box] = []  # boxes of the labels on arrows and deadlines
        self.segments: list[tuple[Point, Point]] = []  # arrows of the request being drawn

    def hop_key(self, band: Band, a: str, b: str) -> str:
        """Return the mark key of the arrow from node `a` to `b`: "hop/…" into the server, else "msg/…"."""
        r = band.request
        kind, _, i = a.partition(" ") if a.startswith(("rep ", "back ")) else ("", "", "")
        name = f"{r.id}/reply{i}" if kind else r.id  # a reply's own ID may also be that of a request
        if b == "refused":
            name = f"{r.id}/503"
        line = band.nodes[b].line
        if line == "server":
            return f"hop/{name}"
        return f"msg/{name}@{r.requester if line == 'requester' else line}"

    def draw_request(self, band: Band) -> list[Mark]:
        """Return all marks of one request: its bars, deadline, arrows, icons and labels.

        Replace `segments` with its arrows, and reserve its labels' boxes in `labels` and `taken`.
        """
        r, nodes = band.request, band.nodes
        key = f"req/{r.id}"
        x0, xs = self.x(r, "requester"), self.x(r, "server")
        under, over, texts = Pen(), Pen(), Pen()
        last = nodes.get("refused") or nodes.get("end")
        done = [
            node.y
            for i, fate in enumerate(band.fates)
            if fate == "answer" and (node := nodes.get(f"came {i}"))
        ]
        end = last.y if last else max(done, default=0.0)
        end = end or max(node.y for node in nodes.values())
        wait_title = f"{short_name(r.requester)} waits" + (
            f" {format_latency(latency_of(r))}." if r.ended else "."
        )
        under.add(draw_bar(f"{key}/wait", x0, nodes["ask"].y, end, title=wait_title, message=r.id))
        if r.outcome == "timeout":
            y = nodes["end"].y + 0.5
            title, right = (
                f"The request times out after {format_latency(r.deadline)}.",
                self.lines.width - 24,
            )
            over.add(draw_line(f"{key}/deadline", (x0 + 10, y), (right, y), "edge ink3 dash", title=title))
            text = _choose_fitting(
                min(230, right - x0 - 18),
                "t12",
                f"timeout: {short_name(r.requester)} stops waiting",
                "timeout",
            )
            texts.label(f"{key}/deadline/words", x0 + 18, y - 6.5, text, "t12 ink2 halo")
            self.labels.append((x0 + 18, y - 16, x0 + 18 + text_width(text, "t12"), y - 4))
        ends = [(nodes[a], nodes[b]) for a, b in band.hops]
        self.segments = [((self.x(r, p.line), p.y), (self.x(r, q.line), q.y)) for p, q in ends]
        self.taken += [(0, y - 6, self.lines.width, y + 8) for y, _ in band.breaks]  # the zigzags
        under.add(*self.draw_work_bars(band, texts))
        for a, b in band.hops:
            over.add(*self.draw_arrow(band, a, b, texts))
        for name, node in nodes.items():
            if node.line == "server":
                traced = r.server if name == "in" else r.replies[int(name.split()[1])].server
                guess = "" if traced else " inferred"
                title = "" if traced else "≈ The server did not report this time, so it is estimated."
                over.circle(f"{key}/{name}", xs, node.y, 3.5, f"fill ink2{guess}", title=title)
        over.add(*self.draw_outcomes(band, texts))
        return [*under.marks, *over.marks, *texts.marks]

    def draw_work_bars(self, band: Band, texts: Pen) -> list[Mark]:
        """Return a bar per responder, from receiving the request to its first reply, or to now while awaited.

        With up to three responder lifelines, also add "works …" and "no reply" labels to `texts` and reserve
        their boxes in `taken`. Responders without a lifeline are skipped.
        """
        r, nodes = band.request, band.nodes
        marks: list[Mark] = []
        with_labels = sum(role == "responder" for role, _ in self.lines.places) <= 3
        for responder, leg in r.legs.items():
            if responder in self.lines.hidden or not leg.received_at:
                continue
            sent = [(i, x) for i, x in enumerate(r.replies) if x.by == responder and f"rep {i}" in nodes]
            a = nodes[f"got {responder}"]
            x = self.x(r, responder)
            if not sent and r.outcome == "waiting":
                b, title = nodes["end"], f"{short_name(responder)} is handling the request."
            elif sent:
                b = nodes[f"rep {sent[0][0]}"]
                title = (
                    f"{short_name(responder)} took {format_latency(max(0.0, b.t - a.t))} to handle the "
                    "request."
                )
            else:
                if with_labels:
                    texts.add(
                        *self.place_side_label(f"req/{r.id}/busy/{responder}/words", x, a.y + 4, "no reply")
                    )
                continue
            key = f"req/{r.id}/busy/{responder}"
            marks.append(draw_bar(key, x, a.y, max(a.y + 5, b.y), title=title))
            if sent and with_labels:
                text = f"took {format_latency(max(0.0, b.t - a.t))}"
                broken = any(a.y < y < b.y for y, _ in band.breaks)
                y = b.y - 6 if broken else (a.y + b.y) / 2 + 4
                texts.add(*self.place_side_label(f"{key}/words", x, y, text))
        return marks

    def crosses_arrow(self, box: Box) -> bool:
        """Return whether an arrow of the request being drawn passes through `box`, or close to it."""
        wider = (box[0], box[1] - CLEARANCE + 1, box[2], box[3] + CLEARANCE - 1)
        return any(crosses(a, b, wider) for a, b in self.segments)

    def place_side_label(self, key: str, x: float, y: float, text: str) -> list[Mark]:
        """Return a list with a label beside the lifeline at `x`, and append its box to `taken`.

        Return [] if it fits on neither side.
        """
        size = text_width(text, "t12")
        for dy in (0, 18, -18, 25):
            for left, anchor in ((x + 12, ""), (x - 12 - size, " end")):
                box = (left, y + dy - 9, left + size, y + dy + 3)
                struck = self.crosses_arrow(box)
                if not struck and not overlaps_any(box, self.taken) and box[2] <= self.lines.width - 20:
                    self.taken.append(box)
                    at = left + size if anchor else left
                    return [label(key, at, y + dy, text, f"t12 ink2{anchor} halo")]
        return []

    def draw_arrow(self, band: Band, a: str, b: str, texts: Pen) -> list[Mark]:
        """Return a list with the arrow from node `a` to node `b`, and add its label, if any, to `texts`.

        A subject or reply label also reserves its box in `labels`. Of the arrows to responders without a
        lifeline, only the first is drawn; the others return [].
        """
        r, (p, q) = band.request, (band.nodes[a], band.nodes[b])
        if q.line in self.lines.hidden and b != next(
            h[1] for h in band.hops if band.nodes[h[1]].line in self.lines.hidden
        ):
            return []  # all of them arrive on one line at almost one time
        fate = band.fates[int(a.split()[1])] if a.startswith(("rep ", "back ")) else ""
        colour = "dead" if b == "refused" else "done" if fate == "answer" else "flight"
        x, y, to = self.x(r, p.line), p.y, self.x(r, q.line)
        # Heads stop short of what they point at.
        short = 11 if q.line == "requester" else 5
        length = ((to - x) ** 2 + (q.y - y) ** 2) ** 0.5 or 1.0
        tip = (to - (to - x) * short / length, q.y - (q.y - y) * short / length)
        key = self.hop_key(band, a, b)
        names = {"requester": r.requester, "server": self.lines.server}
        sender, receiver = (short_name(names.get(line, line)) for line in (p.line, q.line))
        title = f"{sender} to {receiver}, {format_latency(max(0.0, q.t - p.t))}."
        nearest = max(line_x for (role, _), line_x in self.lines.places.items() if role == "requester")
        middle = (nearest + self.x(r, "server")) / 2
        room = self.x(r, "server") - nearest - 22
        if a == "ask":
            text = _choose_fitting(room, "mono t12", short_name(r.subject), "request")
            font = "mono t12" if text == short_name(r.subject) else "t12"
            baseline = self.baseline_above((x, y), (to, q.y), middle - text_width(text, font) / 2)
            texts.add(*self.arrow_label(key, middle, (baseline,), text, font))
        elif b == "refused":
            text = _choose_fitting(room + 12, "t12", "503 No Responders", "503")
            texts.label(f"{key}/words", middle + 4, q.y + 18, text, "t12 ink2 middle")
            replies = f"so {short_name(self.lines.server)} itself replies", "so it replies itself", ""
            for name, dy, options in (("why", -4, ("no subscribers,", "")), ("so", 13, replies)):
                if text := _choose_fitting(min(190, self.lines.width - x - 20), "t12", *options):
                    texts.label(f"{key}/{name}", x + 16, y + dy, text, "t12 ink2 halo")
        elif a.startswith("back "):
            text = {"late": "late, discarded", "discarded": "discarded"}.get(fate, "reply")
            if text == "reply" and not self.lines.detail:
                text = _choose_fitting(room, "t12", f"to {short_name(r.inbox)}", "to the inbox", "reply")
            half = text_width(text, "t12") / 2
            above = self.baseline_above((x, y), (to, q.y), middle + half)
            below = self.baseline_above((x, y), (to, q.y), middle - half) + 26
            # Between close replies there is no label; the sign at the arrow's head still shows the outcome.
            clear = tuple(
                baseline
                for baseline in (above, below)
                if not self.crosses_arrow((middle - half, baseline - 9, middle + half, baseline + 3))
            )
            texts.add(*self.arrow_label(key, middle, clear, text, "t12"))
        classes = f"edge {colour} round"
        return [draw_line(key, (x, y), tip, classes, width=2.5, arrow=True, title=title, message=r.id)]

    def arrow_label(
        self, key: str, middle: float, baselines: tuple[float, ...], text: str, font: str
    ) -> list[Mark]:
        """Return a list with a label on the first free one of `baselines`, and append its box to `labels`.

        Return [] if none is free.
        """
        half = text_width(text, font) / 2
        for y in baselines:
            box = (middle - half, y - 8, middle + half, y + 2)
            if not overlaps_any(box, self.labels):
                self.labels.append(box)
                return [label(f"{key}/words", middle, y, text, f"{font} ink2 middle halo")]
        return []

    @staticmethod
    def baseline_above(a: Point, b: Point, x: float) -> float:
        """Return the baseline y that puts a label just above the line from `a` to `b`, measured at `x`."""
        return round(a[1] + (b[1] - a[1]) * (x - a[0]) / (b[0] - a[0]) - CLEARANCE - 3, 2)

    def draw_outcomes(self, band: Band, texts: Pen) -> list[Mark]:
        """Return the start dot and outcome icons on the requester's lifeline; add their times to `texts`."""
        r, nodes = band.request, band.nodes
        x = self.x(r, "requester")
        pen = Pen(f"req/{r.id}")
        pen.circle("ask", x, nodes["ask"].y, 6, "flight fill halo")
        took = format_latency(latency_of(r))
        for name, node in nodes.items():
            if node.line != "requester":
                continue
            strong = name == "end"
            if name.startswith("came "):
                fate = band.fates[int(name.split()[1])]
                sign = "ignored" if fate != "answer" else "error" if r.outcome == "error" else "answered"
                pen.add(*draw_outcome(f"{pen.key}/{name}", sign, x, node.y))
            elif name == "refused":
                pen.add(*draw_outcome(f"{pen.key}/{name}", "no responders", x, node.y))
            elif strong and r.outcome != "waiting":
                pen.add(*draw_outcome(f"{pen.key}/{name}", r.outcome, x, node.y))
            if node.label:
                text = "0 ms" if name == "ask" else took if name == "end" else format_latency(node.t - r.t)
                ink = "w6" if strong else "ink3"
                texts.label(f"{pen.key}/{name}/time", x - 18, node.y + 4, text, f"t12 {ink} end halo")
        return pen.marks

    def draw_gap(self, key: str, y: float, seconds: float, request: Request) -> list[Mark]:
        """Return the marks of a time gap at `y`: a badge on the requester's lifeline, zigzags on the others.

        Negative `seconds` means that requests overlap, which draws only a "meanwhile" badge.
        """
        torn, x0 = Pen(key), self.x(request, "requester")
        if seconds < 0:
            text, title = "meanwhile", "This request was sent before the previous one finished."
        else:
            text = format_latency(seconds)
            title = f"No request or reply was observed for {text}. The gap is not drawn to scale."
            for (role, name), x in self.lines.places.items():
                if x == x0:
                    continue
                top, low = y - 6, y + 2
                zig = [(x - 13, 0), (x - 6.5, 6), (x, 0), (x + 6.5, 6), (x + 13, 0)]
                upper = "L".join(f"{a:g} {top + b:g}" for a, b in zig)
                lower = "L".join(f"{a:g} {low + b:g}" for a, b in zig)
                lower_reversed = "L".join(f"{a:g} {low + b:g}" for a, b in reversed(zig))
                torn.path(f"{role}/{name}/ground", f"M{upper}L{lower_reversed}Z", "ground fill")
                torn.path(f"{role}/{name}", f"M{upper}M{lower}", "edge line round none")
        icon_width = 0 if seconds < 0 else 11
        size = text_width(text, "t12") + 20 + icon_width
        left = x0 - size / 2
        pen = Pen(key)
        pen.rect("box", left, y - 10.5, size, 21, "edge line base-ground", 10.5)
        pen.label("words", left + 10 + icon_width, y + 4, text, "t12 ink2")
        if icon_width:
            zig_zag = "L".join(f"{left + 9 + 5 * (i % 2):.1f} {y - 5 + 2.5 * i:g}" for i in range(5))
            pen.path("zigzag", f"M{zig_zag}", "edge ink3 round none")
        return [*torn.marks, pen.group(title, state={"seconds": round(seconds, 6)})]
