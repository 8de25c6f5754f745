"""The lifelines of the sequence diagram: requesters, the server and responders, with their names."""

from __future__ import annotations

from natslab._util.text import natural_key
from natslab.drawing.pen import path
from natslab.drawing.scene import NARROW, WIDTH, Mark
from natslab.drawing.text import short_name
from natslab.views._heads import Head, draw_heads
from natslab.views.requests.state import Request, State

MAX_LINES = 6  # responders with a lifeline of their own
REST = "\n"  # stands for the responders without a lifeline of their own


class Lifelines:
    """The participants of the shown requests and the x of their lifelines, which `draw_heads` computes."""

    def __init__(self, state: State, shown: list[Request]) -> None:
        self.shown = shown
        self.width = state.width
        self.is_wide = state.width == WIDTH  # the outcomes are then beside the arrows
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
        scale = 1.25 if self.is_wide else self.width / NARROW
        first, last = 340.0 if self.is_wide else 88.0, self.width - 56 * scale
        step = scale * (62 if len(requesters) < 3 else 30)
        for i, client in enumerate(requesters):
            self.places["requester", client] = round(first + i * step)
        server = round(first + (len(requesters) - 1) * step + scale * (100 if requesters[1:] else 132))
        self.places["server", self.server] = server
        responders = self.choose_responders(min(MAX_LINES, max(1, int((last - server - 70) / 56) + 1)))
        count = len(responders)
        gap = (last - server) / max(1, count)
        for i, client in enumerate(responders):
            self.places["responder", client] = round(server + gap * (i + 1) - 30 * scale * (count == 1))
        marks, y = self.draw_brackets(self.queue_runs(responders) if self.detail or count > 1 else [], y)
        heads = [
            Head(
                f"name/{role}/{name}",
                x,
                f"+{len(self.hidden)} more" if name == REST else name,
                role * (role != "responder" and not name.startswith(role)),
                paint="edge ink3 base-raised" if role == "server" else "edge line base-panel",
            )
            for (role, name), x in self.places.items()
        ]
        names, floor = draw_heads(heads, self.width, y)
        return [*marks, *names], floor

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

    def draw_brackets(self, runs: list[tuple[str, list[str]]], y: float) -> tuple[list[Mark], float]:
        """Return a named bracket over the lifelines of each queue group, from `y` down, and their end."""
        spans = [[self.places["responder", members[end]] for end in (0, -1)] for _, members in runs]
        heads = []
        for i, ((queue, _), (a, b)) in enumerate(zip(runs, spans, strict=True)):
            title = f"{short_name(queue)} is a queue group: each request goes to one of its members."
            name = f"queue group {queue}"
            heads.append(Head(f"queue/{queue}/{i}", (a + b) / 2, name, "", title, "fill ground", "t12 ink2"))
        marks, y = draw_heads(heads, self.width, y)
        for head, (a, b) in zip(heads, spans, strict=True):
            d = f"M{a - 22:g} {y + 6:g}V{y:g}H{b + 22:g}V{y + 6:g}"
            marks.append(path(f"{head.key}/bracket", d, "edge ink3 none"))
        return marks, y + 9 * bool(runs)
