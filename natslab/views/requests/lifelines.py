"""The lifelines of the sequence diagram: requesters, the server and responders, with their names."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import natural_key
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import NARROW, WIDTH, Mark
from natslab.drawing.text import fit, isolate, sanitize_text, short_name, text_width
from natslab.views.requests.state import Request, State

MAX_LINES = 6  # responders with a lifeline of their own
REST = "\n"  # stands for the responders without a lifeline of their own


class Coords(NamedTuple):
    """The positions and spacing available to lifelines, in pixels."""

    first: float  # x of the first requester
    step: float  # from one requester to the next
    server: tuple[float, float]  # from the last requester to the server, for one and for several
    name_width: float  # maximum width of a requester's name
    spread: dict[int, tuple[float, float]]  # responder count -> (server to first, x of the last)
    last: float  # largest x of a responder
    end: int  # width of the scene


WIDE = Coords(
    308.0,
    78.0,
    (172.0, 115.0),
    150.0,
    {1: (260.0, 740.0), 2: (180.0, 800.0), 3: (160.0, 840.0)},
    840.0,
    WIDTH,
)
SLIM = Coords(
    84.0, 66.0, (132.0, 100.0), 112.0, {1: (150.0, 370.0), 2: (110.0, 410.0), 3: (90.0, 420.0)}, 420.0, NARROW
)


class Lifelines:
    """The participants of the shown requests and the x of their lifelines, which `draw_heads` computes."""

    def __init__(self, state: State, shown: list[Request]) -> None:
        self.shown = shown
        few = len({r.requester for r in shown}) <= 2
        self.at = SLIM if few and state.width != WIDTH else WIDE
        self.total = state.total
        self.detail = state.detail
        self.places: dict[tuple[str, str], float] = {}  # (role, name) -> x
        self.server = self._server_name(state)
        self.hidden: set[str] = set()
        self.queues: dict[str, str] = {}

    def _server_name(self, state: State) -> str:
        """Return the name of the server lifeline: the one server involved, else "servers" or "server"."""
        places = {r.place for r in self.shown if r.place}
        if len(places) == 1:
            return places.pop()
        if not places and len(state.servers) == 1:
            return next(iter(state.servers))
        return "servers" if places else "server"

    def x(self, request: Request, line: str) -> float:
        """Return the x of a request's lifeline: "requester", "server" or a responder's label."""
        if line == "requester":
            return self.places["requester", request.requester]
        if line == "server":
            return self.places["server", self.server]
        return self.places["responder", REST if line in self.hidden else line]

    def draw_heads(self, y: float) -> tuple[list[Mark], float]:
        """Position all lifelines in `places`; return their heading marks and the y of their ports.

        Also fill in `queues` and `hidden`.
        """
        requesters = list(dict.fromkeys(r.requester for r in self.shown))
        at = self.at
        step = at.step if len(requesters) < 3 else at.step - 12
        for i, client in enumerate(requesters):
            self.places["requester", client] = at.first + i * step
        server = at.first + (len(requesters) - 1) * step + at.server[len(requesters) > 1]
        self.places["server", self.server] = server
        responders = self.choose_responders(
            min(MAX_LINES, max(1, int((at.last - server - (110 if at is WIDE else 70)) / 48) + 1))
        )
        n = len(responders)
        offset, right = at.spread.get(n, (110.0 if at is WIDE else 70.0, at.last))
        left = min(server + offset, right)
        gap = (right - left) / (n - 1) if n > 1 else 2 * (right - server) - 80
        for i, client in enumerate(responders):
            self.places["responder", client] = round(left + i * gap if n > 1 else right, 2)
        longest = max((text_width(short_name(client), "t14 w6") for client in responders), default=0.0)
        stagger = n > 1 and longest > gap - 8
        brackets = self.queue_runs(responders) if self.detail or len(responders) > 1 else []
        base = y + 18 + (16 if stagger and brackets else 0)
        total = f"{self.total} request{'s' if self.total > 1 else ''}"
        low = 16 if at is WIDE else -18  # in a narrow scene the names need this space
        marks: list[Mark] = [label("requests", 24, base + low, total, "t11 ink3")]
        for client in requesters:
            max_width = at.name_width if len(requesters) == 1 else step - 8
            marks += self.draw_name("requester", client, fit(client, max_width, "t14 w6"), "requester", base)
        marks += self.draw_name(
            "server", self.server, fit(self.server, 120 if at is WIDE else 90, "t14 w6"), "server", base
        )
        for i, client in enumerate(responders):
            text = f"+{len(self.hidden)} more" if client == REST else client
            x = self.places["responder", client]
            max_width = min((2 if stagger else 1) * gap - 8, 2 * (at.end - 8 - x), 2 * (x - server - 46))
            max_width -= 0 if isolate(client) == client else 20
            up = 16 if stagger and i % 2 == 0 else 0
            marks += self.draw_name("responder", client, fit(text, max_width, "t14 w6"), "", base + 16 - up)
        for i, (queue, group) in enumerate(brackets):
            a, b = (self.places["responder", client] for client in (group[0], group[-1]))
            over = base - (18 if stagger else 5)
            marks += self.draw_bracket(f"queue/{queue}/{i}", queue, a, b, min(gap / 2 - 4, 60), over)
        return marks, base + 30

    def draw_name(self, role: str, client: str, text: str, caption: str, y: float) -> list[Mark]:
        """Return the label marks above a client's lifeline: `text`, and `caption` under it if not empty."""
        x = self.places[role, client]
        pen = Pen()
        pen.label(f"name/{role}/{client}", x, y, text, "t14 w6 middle")
        if caption:
            pen.label(f"role/{role}/{client}", x, y + 16, caption, "t11 ink3 middle")
        return pen.marks

    def choose_responders(self, limit: int) -> list[str]:
        """Return up to `limit` responders to give lifelines, left to right; fill in `queues` and `hidden`.

        They are the clients that got a request or replied, and their fellow queue members. If there are too
        many, the last entry is REST.
        """
        clients: dict[str, None] = {}
        for r in self.shown:
            used = [leg.queue for leg in r.legs.values() if leg.queue]
            for client, queue in r.subscribers.items():
                if queue in used and queue:
                    clients[client] = None
                    self.queues[client] = f"{queue}\n{r.subject}"
            for client in [*r.legs, *(reply.by for reply in r.replies if reply.by)]:
                clients[client] = None
                if client in r.legs and r.legs[client].queue:
                    self.queues[client] = f"{r.legs[client].queue}\n{r.subject}"
        # Members of a queue group are placed side by side.
        order = sorted(clients, key=lambda client: (list(clients).index(client), client))
        seen = list(dict.fromkeys(self.queues.get(client, f"\n{client}") for client in order))
        order.sort(
            key=lambda client: (seen.index(self.queues.get(client, f"\n{client}")), natural_key(client))
        )
        if len(order) > limit:
            busy = [client for client in order if any(client in r.legs for r in self.shown)]
            keep = set((busy + [client for client in order if client not in busy])[: limit - 1])
            self.hidden = set(order) - keep
            order = [client for client in order if client in keep] + [REST]
        return order

    def queue_runs(self, responders: list[str]) -> list[tuple[str, list[str]]]:
        """Return (queue name, members) per run of adjacent responders with the same queue and subject.

        Responders outside a queue group are left out.
        """
        runs: list[tuple[str, list[str]]] = []
        for client in responders:
            queue = self.queues.get(client, "")
            if client == REST:
                common = {self.queues.get(w, "") for w in self.hidden}
                queue = common.pop() if len(common) == 1 else ""
            if runs and runs[-1][0] == queue:
                runs[-1][1].append(client)
            else:
                runs.append((queue, [client]))
        return [(queue.partition("\n")[0], group) for queue, group in runs if queue]

    def draw_bracket(self, key: str, queue: str, a: float, b: float, reach: float, y: float) -> list[Mark]:
        """Return a named bracket over a queue group's lifelines from x = `a` to `b`; [] if no name fits."""
        size = text_width(f"queue group {sanitize_text(queue)}", "t11")
        overhang = min(max(30.0, (size + 34 - (b - a)) / 2), reach)
        a, b = a - overhang, min(b + overhang, self.at.end - 20)
        caption = f"queue group {queue}" if size + 34 <= b - a else queue
        text = fit(caption, b - a - 30, "t11")
        if len(text) < min(5, len(queue)):
            return []  # no space for a name above a single lifeline between others
        middle, half = (a + b) / 2, text_width(text, "t11") / 2 + 6
        d = (
            f"M{a:.1f} {y + 5:.1f}V{y + 1:.1f}A5 5 0 0 1 {a + 5:.1f} {y - 4:.1f}H{middle - half:.1f}"
            f"M{middle + half:.1f} {y - 4:.1f}H{b - 5:.1f}A5 5 0 0 1 {b:.1f} {y + 1:.1f}V{y + 5:.1f}"
        )
        title = f"{short_name(queue)} is a queue group: each request goes to one of its members."
        return [
            path(key, d, "edge line none", title=title),
            label(f"{key}/name", middle, y, text, "t11 ink3 middle"),
        ]
