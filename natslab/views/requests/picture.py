"""The scene of the requests view: outcomes on the left, lifelines on the right, time running down."""

from __future__ import annotations

from collections import Counter
from typing import Any

from natslab._util.text import command, pluralize
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import MARGIN, RECENTLY, TOP, Action, Flight, Group, Legend, Mark, Scene
from natslab.drawing.shapes import path_points
from natslab.drawing.text import short_name
from natslab.views._contract import blank_scene
from natslab.views.requests.arrows import Arrows
from natslab.views.requests.counters import build_chart
from natslab.views.requests.glyphs import draw_line, draw_outcome
from natslab.views.requests.lifelines import Lifelines
from natslab.views.requests.plan import SILENCE, Band, build_band, layout_band, split_requests
from natslab.views.requests.state import Request, State
from natslab.views.requests.summary import describe, describe_outcome, timed_headline

TITLE = "Requests"
SOURCES = "from the lab's clients and message traces"
FLUID = True
SIMPLE = True  # only the newest request is drawn
REASON_WIDTH = 236  # pixels for the outcomes on the left of a wide scene


def draw(state: State) -> Scene:
    """Return the sequence diagram of recent requests; for an attached NATS, a chart of inbox counters."""
    if state.is_attached:
        return build_chart(state).to_scene(state, "requests", TITLE)
    scene = blank_scene(state, "requests", TITLE, SOURCES, timed_headline(state), describe(state)[1])
    scene.controls = _controls(state)
    if state.total:
        canvas = _Canvas(state)
        scene.marks, scene.height = canvas.draw(), canvas.bottom
        scene.flights, scene.legend = canvas.flights(), canvas.legend() if state.detail else []
    return scene


def _controls(state: State) -> list[Action]:
    """Return buttons that send a new request to each of the three most recent subjects."""
    subjects = dict.fromkeys(r.subject for r in reversed(state.requests_by_id.values()))
    return [Action(command("nats request", s, ""), f"Request {short_name(s)}") for s in [*subjects][:3]]


def _add_sign(key: str, outcome: str, element: boxes.Element) -> boxes.Element:
    """Return an element after the icon of an outcome."""
    sign = boxes.figure(18, lambda at: draw_outcome(key, outcome, at.left + 8, at.y))
    return lambda room: boxes.row(
        (sign, 16), (element, element(room - 22).width + 0.1), gap=5.9, align="start"
    )(room)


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
        marks, y = self.draw_older()
        heads, floor = self.lines.draw_heads(y + 8)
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
            verdict, below = self.draw_verdict(band, y)
            layout_band(band, y if self.lines.is_wide else below + 24)
            drawn = self.arrows.draw_request(band)
            # Hovering over any part highlights the whole request.
            verdict.light = [mark.key for mark in drawn]
            for mark in drawn:
                if mark.title:
                    mark.light = [verdict.key]
            inside += [verdict, *drawn]
            band.bottom = max(band.bottom, below + 8)
            for i, (height, seconds) in enumerate(band.breaks):
                gaps.append((f"gap/{r.id}/{i}", height, seconds, r))
            y = band.bottom
            previous = band
        self.bottom = y + 12
        marks += heads
        for (role, name), x in self.lines.places.items():
            marks.append(draw_line(f"line/{role}/{name}", (x, floor), (x, self.bottom - 6), "edge line"))
        return [*marks, *inside, *(m for gap in gaps for m in self.arrows.draw_gap(*gap))]

    def draw_older(self) -> tuple[list[Mark], float]:
        """Return marks that count all requests, and the older ones by outcome and subject, and their end."""
        total = pluralize(self.state.total, "request") + "; earlier:" * bool(self.older)
        entries, pen = [boxes.text("requests", total, "t12 ink3")], Pen()
        for outcome, subject, n in self.older:
            key, text = f"old/{outcome}/{subject}", self.state.name_outcome(outcome)
            to = f" to {short_name(subject)}" if subject else ""
            label = boxes.text(
                f"{key}/words", [(f"{n} {text}  ", "t12 ink2"), (subject or "others", "mono t12 ink3")]
            )
            title = f"{pluralize(n, 'older request')}{to}: {text}."
            entries.append(boxes.group(key, _add_sign(key, outcome, label), title=title, state={"count": n}))
        return pen.marks, boxes.put(
            pen, boxes.wrap(*entries, gap=14), MARGIN, TOP, self.lines.width - 2 * MARGIN
        )

    def draw_verdict(self, band: Band, y: float) -> tuple[Group, float]:
        """Return the mark that states a request's outcome, and the y at which it ends.

        It is above the arrows, or in a wide scene beside them.
        """
        r, width = band.request, self.lines.width - 2 * MARGIN
        pen, (headline, reason) = Pen(f"req/{r.id}"), describe_outcome(r)
        outcome = boxes.text(f"{pen.key}/word", headline, "t14 w6")
        subject = boxes.text(f"{pen.key}/subject", r.subject, "mono t12 ink2")
        why = boxes.text(f"{pen.key}/why0", reason, "t12 ink3")
        if self.lines.is_wide:
            content, width = boxes.stack(outcome, subject, why, gap=0), REASON_WIDTH
        else:
            content = boxes.stack(boxes.spread(outcome, subject), why, gap=0)
        floor = boxes.panel(
            f"{pen.key}/floor",
            _add_sign(pen.key, r.outcome, content),
            "fill ground",
            padding=(0, 3),
            radius=0,
        )
        bottom = boxes.put(pen, floor, MARGIN, y - 13, width)
        title = f"Request from {short_name(r.requester)} to {short_name(r.subject)}: {headline}"
        title += f"; {reason}." if reason else "."
        details = {
            "request": r.n,
            "inbox": short_name(r.inbox),
            "outcome": r.outcome,
            "answers": r.answers,
        }
        times = {"took": round(r.took, 6), "deadline": r.deadline}
        return pen.group(title, state={**details, "late": r.late, "discarded": r.discarded, **times}), bottom

    def flights(self) -> list[Flight]:
        """Return the last eight animations of recent requests, replies and 503s.

        A request rests where it began; its further copies and the replies rest on their arrows.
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
        # At rest, no two share a place, so that a static picture shows each.
        resting: set[tuple[float, float]] = set()
        for flight in recent:
            if (flight.x, flight.y) in resting or flight.delay:
                a, b = path_points(flight.d)[:2] if flight.delay else path_points(flight.d)[-2:]
                share = 0.3 if flight.delay else 0.7
                flight.x, flight.y = (round(p + (q - p) * share, 2) for p, q in zip(a, b, strict=True))
            resting.add((flight.x, flight.y))
        return recent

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
