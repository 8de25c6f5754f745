"""The scene of the requests view: outcomes on the left, lifelines on the right, time running down."""

from __future__ import annotations

from collections import Counter
from typing import Any

from natslab._util.text import command, pluralize
from natslab.drawing.glyphs import port
from natslab.drawing.pen import Pen
from natslab.drawing.scene import RECENTLY, Action, Flight, Group, Legend, Mark, Scene, Text
from natslab.drawing.text import fit, short_name, text_width
from natslab.views._contract import blank_scene
from natslab.views.requests.arrows import Arrows
from natslab.views.requests.counters import build_chart
from natslab.views.requests.glyphs import draw_line, draw_outcome
from natslab.views.requests.lifelines import SLIM, Lifelines
from natslab.views.requests.plan import SILENCE, Band, build_band, layout_band, split_requests
from natslab.views.requests.state import Request, State
from natslab.views.requests.summary import describe, describe_outcome, timed_headline

TITLE = "Requests"
SOURCES = "from the lab's clients and message traces"
SIMPLE = True  # only the newest request is drawn
REASON_WIDTH = 188.0  # pixels for the text on the left


def draw(state: State) -> Scene:
    """Return the sequence diagram of recent requests; for an attached NATS, a chart of inbox counters."""
    if state.is_attached:
        return build_chart(state).to_scene(state, "requests", TITLE)
    scene = blank_scene(state, "requests", TITLE, SOURCES, timed_headline(state), describe(state)[1])
    scene.width, scene.controls = state.width, _controls(state)
    if state.total:
        canvas = _Canvas(state)
        scene.width = canvas.lines.at.end
        scene.marks, scene.height = canvas.draw(), canvas.bottom
        scene.flights, scene.legend = canvas.flights(), canvas.legend() if state.detail else []
    return scene


def _controls(state: State) -> list[Action]:
    """Return buttons that send a new request to each of the three most recent subjects."""
    subjects = dict.fromkeys(r.subject for r in reversed(state.requests_by_id.values()))
    return [Action(command("nats request", s, ""), f"Request {short_name(s)}") for s in [*subjects][:3]]


def _wrap(text: str, max_width: float, classes: str) -> list[str]:
    """Wrap text into at most two lines of `max_width` pixels; a colon also ends the first line.

    What does not fit is shortened with an ellipsis.
    """
    lines = [""]
    for word in text.split(" "):
        longer = f"{lines[-1]} {word}".strip()
        if (text_width(longer, classes) <= max_width and not lines[-1].endswith(":")) or not lines[-1]:
            lines[-1] = longer
        else:
            lines.append(word)
    if len(lines) > 2:
        lines = [lines[0], " ".join(lines[1:])]
    return [fit(line, max_width, classes) for line in lines]


class _Canvas:
    """Builds the marks, animations and legend of one requests scene."""

    def __init__(self, state: State) -> None:
        self.state = state
        self.shown, self.older = split_requests(state)
        self.bands = [build_band(r, state.now) for r in self.shown]
        self.lines = Lifelines(state, self.shown)
        self.arrows = Arrows(self.lines)
        self.x = self.lines.x
        self.bottom = 0.0

    def draw(self) -> list[Mark]:
        """Lay out the shown requests and return all marks in drawing order; set `bottom`."""
        marks, y = self.draw_older(132.0)
        heads, floor = self.lines.draw_heads(y)
        y = floor + 22
        inside: list[Mark] = []
        previous: Band | None = None
        gaps: list[tuple[str, float, float, Request]] = []
        for band in self.bands:
            r = band.request
            if previous is not None:
                end = max(node.t for node in previous.nodes.values())
                silence = r.t - end
                if silence > SILENCE or silence < 0:
                    gaps.append((f"gap/{r.id}", y + 10, silence, r))
                    y += 38
                else:
                    y += 12
            verdict, under = self.draw_verdict(band, y)
            layout_band(band, y + under)
            drawn = self.arrows.draw_request(band)
            # Hovering over any part highlights the whole request.
            verdict.light = [mark.key for mark in drawn]
            for mark in drawn:
                if mark.title:
                    mark.light = [verdict.key]
            inside += [verdict, *drawn]
            if not under:
                lines = sum(isinstance(mark, Text) for mark in verdict.marks)
                band.bottom = max(band.bottom, y + 5 + 17.5 * (lines - 0.5))
            for i, (height, seconds) in enumerate(band.breaks):
                gaps.append((f"gap/{r.id}/{i}", height, seconds, r))
            y = band.bottom
            previous = band
        self.bottom = y + 12
        marks += heads
        for (role, name), x in self.lines.places.items():
            marks.append(draw_line(f"line/{role}/{name}", (x, floor + 2), (x, self.bottom - 6), "edge line"))
            marks.append(port(f"port/{role}/{name}", x, floor))
        return [*marks, *inside, *(m for gap in gaps for m in self.arrows.draw_gap(*gap))]

    def draw_older(self, y: float) -> tuple[list[Mark], float]:
        """Return marks that count the older requests by outcome and subject, and the y below them.

        Without older requests, return ([], `y`).
        """
        if not self.older:
            return [], y
        marks, x = Pen(), 82.0
        marks.label("old", 24, y, "earlier", "t11 ink3")
        for outcome, subject, n in self.older:
            text = self.state.name_outcome(outcome)
            name = fit(subject, 190, "mono t11") if subject else "others"
            size = 22 + text_width(f"{n} {text} ", "t12") + text_width(name, "mono t11") + 20
            if x > 82 and x + size > self.lines.at.end - 24:
                x, y = 82.0, y + 22
            pen, to = Pen(f"old/{outcome}/{subject}"), f" to {short_name(subject)}" if subject else ""
            pen.add(*draw_outcome(pen.key, outcome, x + 7.5, y - 4.5))
            pen.label("words", x + 20, y, [(f"{n} {text}  ", "t12 ink2"), (name, "mono t11 ink3")])
            marks.add(
                pen.group(
                    f"{pluralize(n, 'older request')}{to}: {self.state.name_outcome(outcome)}.",
                    state={"count": n},
                )
            )
            x += size
        return marks.marks, y + 26

    def draw_verdict(self, band: Band, y: float) -> tuple[Group, float]:
        """Return the mark that states a request's outcome, and the height that it takes above the arrows.

        That height is 0 in a wide scene, where the text is beside the arrows.
        """
        r, narrow, height = band.request, self.lines.at is SLIM, 0.0
        pen = Pen(f"req/{r.id}")
        headline, reason = describe_outcome(r)
        right = self.lines.at.end - 24
        lines = _wrap(reason, right - 50 if narrow else REASON_WIDTH, "t12") if reason else []
        if narrow:
            pen.rect("floor", 24, y - 13, right - 24, 26 + 17 * len(lines), "fill ground")
        pen.add(*draw_outcome(pen.key, r.outcome, 32, y - 0.5))
        shown = fit(headline, 240 if narrow else 224, "t14 w6")
        pen.label("word", 50, y + 4.5, shown, "t14 w6")
        if narrow:
            max_width = right - 66 - text_width(shown, "t14 w6")
            pen.label("subject", right, y + 4.5, r.subject, "mono t12 ink2 end", max_width=max_width)
            height = 30 + 17.0 * len(lines)
        else:
            pen.label("subject", 50, y + 23, r.subject, "mono t12 ink2", max_width=REASON_WIDTH)
        for i, line in enumerate(lines):
            pen.label(f"why{i}", 50, y + (22 if narrow else 41) + 17 * i, line, "t12 ink3")
        title = f"Request from {short_name(r.requester)} to {short_name(r.subject)}: {headline}"
        title += f"; {reason}." if reason else "."
        details = {
            "request": r.n,
            "inbox": short_name(r.inbox),
            "outcome": r.outcome,
            "answers": r.answers,
        }
        times = {"took": round(r.took, 6), "deadline": r.deadline}
        return pen.group(title, state={**details, "late": r.late, "discarded": r.discarded, **times}), height

    def flights(self) -> list[Flight]:
        """Return the last eight animations of recent requests, replies and 503s.

        Replies and 503s start later, but are listed first so that the requests are drawn on top.
        """
        flights: list[Flight] = []
        for band in self.bands:
            r, nodes = band.request, band.nodes
            x0, y0 = self.x(r, "requester"), nodes["ask"].y

            def coords(name: str, band: Band = band) -> str:
                """Return the named node's position as "x y" for an SVG path."""
                node = band.nodes[name]
                return f"{self.x(band.request, node.line):.2f} {node.y:.2f}"

            common: dict[str, Any] = {"x": x0, "y": y0, "r": 6, "group": f"req/{r.id}", "message": r.id}
            legs = [(leg.client, f"M{coords('ask')}L{coords('in')}L{coords(f'got {leg.client}')}",
                     leg.received_at or None)
                    for leg in r.legs.values() if leg.client not in self.lines.hidden]  # fmt: skip
            if not legs:
                legs = [(self.lines.server, f"M{coords('ask')}L{coords('in')}", nodes["in"].t)]
            for client, d, t1 in legs:
                flights.append(
                    Flight(key=f"fly/{r.id}@{client}", d=d, t0=r.t, t1=t1, end="delivered" if t1 else "open",
                           title=f"The request, in flight to {short_name(client)}.", **common)
                )  # fmt: skip
            for i, (reply, fate) in enumerate(zip(r.replies, band.fates, strict=True)):
                if f"came {i}" not in nodes or reply.by in self.lines.hidden:
                    continue
                begin = f"M{coords(f'rep {i}')}L" if f"rep {i}" in nodes else "M"
                flights.append(
                    Flight(
                        key=f"fly/{r.id}/{i}@{r.requester}",
                        d=f"{begin}{coords(f'back {i}')}L{coords(f'came {i}')}",
                        t0=reply.sent or reply.received_at,
                        t1=reply.received_at,
                        delay=0.5,
                        end="delivered" if fate == "answer" else "late",
                        classes="done fill" if fate == "answer" else "flight fill",
                        title="The reply.",
                        **common,
                    )
                )
            if "refused" in nodes:
                flights.append(
                    Flight(
                        key=f"fly/{r.id}/503",
                        d=f"M{coords('in')}L{coords('refused')}",
                        t0=nodes["in"].t,
                        t1=nodes["refused"].t,
                        delay=0.5,
                        end="refused",
                        classes="dead fill",
                        title="503 No Responders.",
                        **common,
                    )
                )
        since = self.state.now - RECENTLY
        recent = [f for f in flights if (f.t1 or f.t0) >= since][-8:]
        # At rest they sit where the request began, with the request itself on top.
        return sorted(recent, key=lambda f: f.delay, reverse=True)

    def legend(self) -> list[Legend]:
        """Return a legend entry, with its count, for each outcome among the shown requests."""
        count = Counter(r.outcome for r in self.shown)
        ignored = sum(fate in ("late", "discarded") for band in self.bands for fate in band.fates)
        entries = [
            Legend("done fill", "circle", self.state.name_outcome("answered"), count["answered"]),
            Legend("dead fill", "square", "no responders", count["no responders"]),
            Legend("dead fill", "square", "error reply", count["error"]),
            Legend("ink edge none", "square", "timed out", count["timeout"] + count["abandoned"]),
            Legend(
                "flight edge none",
                "ring",
                "no reply" if self.state.has_program else "waiting",
                count["waiting"],
            ),
            Legend("dead fill", "cross", "reply discarded", ignored),
        ]
        return [item for item in entries if item.count]
