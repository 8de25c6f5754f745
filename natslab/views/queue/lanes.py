"""Draw the lanes of the queue view: each member's bricks or bar, over the band of fair shares."""

from __future__ import annotations

from typing import Any

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.glyphs import port
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label, path, rect
from natslab.drawing.scene import Group as Marks
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, runs_width, short_name, text_width
from natslab.views.queue.plan import (
    COPY_PITCHES,
    LANE,
    MAX_LANES_DRAWN,
    MAX_PLAIN,
    MIN_PITCH,
    TIGHT,
    TOP,
    WIDE,
    build_plan,
    split_groups,
    split_lanes,
)
from natslab.views.queue.state import Brick, Group, Lane, State, gets_all, iter_lanes, plain_lanes
from natslab.views.queue.summary import (
    departure_verb,
    describe_fairness,
    format_losses,
    format_share,
    format_spread,
    server_of,
)

#: Labels for a brick's state in the inspector.
STATE_LABELS = {"here": "delivered", "way": "in flight", "lost": "lost"}


def _draw_port(key: str, x: float, y: float, gone: bool, r: float) -> list[Mark]:
    """Return the marks of a member's connection point, crossed out if it is gone."""
    crossed = path(f"{key}/gone", cross(x, y, round(r * 0.71, 2)), "edge ink3 round", 1.5)
    return [port(key, x, y, not gone, r), *([crossed] if gone else [])]


def _same_share(a: Lane, b: Lane) -> bool:
    """Return whether two lanes' expected shares agree within half a message, in mean and sigma."""
    return abs(a.mean - b.mean) < 0.5 and abs(a.sigma - b.sigma) < 0.5


class Lanes:
    """The drawn lanes: plain subscribers on top, then one outlined box per queue group.

    Construction draws the boxes into `hulls` and the lanes into `pen`; `bottom` is the y below them.
    """

    def __init__(self, state: State) -> None:
        self.state = state
        self.plan = build_plan(state)
        self.plain = list(plain_lanes(state).values())
        self.gates: dict[str, float] = {}  # group -> y of its entry point
        self.places: dict[tuple[str, str], float] = {}  # (group or "", label) -> y of the lane
        self.copies: dict[str, list[str]] = {}  # message -> keys of its bricks
        for group, lane in iter_lanes(state):
            for brick in lane.bricks:
                self.copies.setdefault(brick.id, []).append(self.key(brick, lane, group))
        self.hulls = Pen()
        self.pen = Pen()
        self.bottom = self._draw_all()

    @staticmethod
    def key(brick: Brick, lane: Lane, group: Group | None) -> str:
        """Return a brick's mark key; it includes the group because one client may have several lanes."""
        return f"msg/{brick.id}@{lane.label}" + (f"/{group.name}" if group else "/")

    def _draw_all(self) -> float:
        """Draw the plain subscribers and groups into `pen` and `hulls`, and return the y below them.

        Record their positions in `places` and `gates`. Plain subscribers beyond MAX_PLAIN are only counted.
        """
        detail = self.state.detail
        y = TOP if detail else TOP - 12
        for lane in self.plain[:MAX_PLAIN]:
            self.places["", lane.label] = y
            self.pen.add(*self.draw_plain_lane(lane, y))
            y += self.plan.step
        if len(self.plain) > MAX_PLAIN:
            rest = self.plain[MAX_PLAIN:]
            text = (
                f"and {pluralize(len(rest), 'more plain subscriber')}: "
                f"{pluralize(sum(la.count for la in rest), 'message')}"
            )
            self.pen.label("more/", self.plan.at.names, y - 8 if detail else y, text, "t12 ink3")
            y += 24
        top = y + 48.5 - LANE if self.plain else 150.5
        if not detail:
            top = y - self.plan.step / 2 + 4 if self.plain else 142.5
        for group in split_groups(self.state)[0]:
            top = self.draw_group(group, top) + (22 if detail else 10)
        return top + 2

    def draw_heading(self, key: str, lane: Lane, y: float, title: str) -> Marks:
        """Return the mark with a lane's port, name, server and message count."""
        tight = self.plan.tight and not key.startswith("plain/")
        size = "t12" if tight else "t14"
        at = self.plan.at
        pen, max_width = Pen(key), self.plan.x0 - at.names - 8
        pen.add(*_draw_port(f"{key}/port", at.port, y, bool(lane.gone), 3 if tight else 4.5))
        ink = " ink3 strike" if lane.gone else " w6"
        # Members of a group often differ only in their last characters, as billing#1 and billing#2 do.
        pen.label("name", at.names, y + 4.5, fit(lane.label, max_width, f"{size} w6", tail=2), size + ink)
        ink = f"{'t12' if tight else 't20'} w6 num end{' ink3' if lane.gone else ''}"
        pen.label("count", at.end, y + (4.5 if tight else 7), format_int(lane.count), ink)
        if server_of(self.state, lane) and not tight:
            pen.label(
                "place",
                at.names,
                y + 19,
                f"on {server_of(self.state, lane)}",
                "t11 ink3",
                max_width=max_width,
            )
        details = {"messages": lane.count, "lost": lane.lost, "state": lane.gone or "open"}
        return pen.group(title, state=details)

    def draw_plain_lane(self, lane: Lane, y: float) -> list[Mark]:
        """Return the marks of a plain subscriber: a thin brick per copy, or a comb if there are too many."""
        x0 = self.plan.x0
        text = "left" if lane.gone else "receives all" if gets_all(self.state, lane) else "own copies"
        taken = text_width(format_int(lane.count), "t20 w6") + text_width(text, "t12")
        available = self.plan.at.end - x0 - 24 - taken
        got = pluralize(lane.count, "message")
        title = f"{short_name(lane.label)} is not in a queue group, so it gets its own copies ({got})."
        pen = Pen()
        n = len(lane.bricks)
        if n == lane.count and n * MIN_PITCH <= available:
            # Discrete pitches, so that a new copy rarely moves the others.
            pitch = next(p for p in COPY_PITCHES if n * p <= available)
            for i, brick in enumerate(lane.bricks):
                key, x = self.key(brick, lane, None), x0 + i * pitch
                pen.rect(key, x, y - 10.5, pitch * 0.775, 20, "flight fill", pitch / 6,
                         **self.brick_attrs(key, lane, brick, None, message=brick.n))  # fmt: skip
            if self.state.detail:
                pen.add(*self.draw_ticks(lane, pitch, y))
            end = x0 + n * pitch
        else:
            # A comb rather than a bar, because its scale differs from the members'.
            max_count = max(la.count for la in self.plain)
            teeth = max(1, int(available * lane.count / max_count / MIN_PITCH))
            comb = "".join(f"M{x0 + 1.2 + i * MIN_PITCH:.1f} {y - 10.5:g}V{y + 9.5:g}" for i in range(teeth))
            details = {"messages": lane.count}
            pen.path(f"comb/{lane.label}", comb, "edge flight", 2.4, title=title, state=details)
            end = x0 + teeth * MIN_PITCH
        if lane.count:
            pen.label(f"plain/{lane.label}/words", end + 10, y + 4.5, text, "t12 ink2")
        return [*pen.marks, self.draw_heading(f"plain/{lane.label}", lane, y, title)]

    def draw_ticks(self, lane: Lane, pitch: float, y: float) -> list[Mark]:
        """Return the message number labels that fit under a plain lane: lost (bold), last, first, quartiles.

        Return [] for fewer than four bricks, or if none is numbered.
        """
        bricks, n = lane.bricks, len(lane.bricks)
        if n < 4 or not any(b.n for b in bricks):
            return []
        lost = {b.id for group, la in iter_lanes(self.state) if group for b in la.bricks if b.state == "lost"}
        picked = [i for i, b in enumerate(bricks) if b.id in lost]
        picked += [n - 1, 0, *(round(n * q / 4) - 1 for q in (1, 2, 3))]
        used: list[Point] = []
        pen = Pen()
        for i in dict.fromkeys(picked):
            number, bold = str(bricks[i].n), bricks[i].id in lost
            x, half = self.plan.x0 + (i + 0.39) * pitch, text_width(f"#{number}", "t11") / 2 + 4
            if not bricks[i].n or any(a < x + half and x - half < b for a, b in used):
                continue
            used.append((x - half, x + half))
            key = f"tick/{lane.label}/{number}"
            pen.label(key, x, y + 27, f"#{number}", f"t11 num middle {'w6' if bold else 'ink3'}")
            if bold:
                stem = f"M{x:.2f} {y + 11.5:g}V{y + 15.5:g}"
                pen.path(f"{key}/stem", stem, "edge ink", 1.5)
        return pen.marks

    def draw_group(self, group: Group, top: float) -> float:
        """Draw one group from `top`, its box and bands into `hulls` and its members into `pen`.

        Record the lanes in `places` and the entry point in `gates`. Return the y of the box's bottom.
        """
        plan, at = self.plan, self.plan.at
        shown, rest = split_lanes(self.state, group)
        step = TIGHT if plan.tight else plan.step
        above, below = (66, 24) if plan.tight else (73.5, 43.5)
        if not self.state.detail:
            above, below = 33 + step / 2, 7 + step / 2
        first = y = top + above
        for i, lane in enumerate(shown):
            if rest and i == MAX_LANES_DRAWN // 2:
                text = f"{len(rest)} more in between, {format_spread(rest)}"
                self.pen.label(f"more/{group.name}", self.plan.at.names, y + 6, text, "t12 ink3")
                y += 26
            self.places[group.name, lane.label] = y
            y += step
        last = y - step
        bottom = last + below
        self.gates[group.name] = (first + last) / 2
        name, text = short_name(group.name), "queue group: each message goes to one member"
        captions = [text, "queue group: one member per message", "queue group"]
        if group.consumer:
            text = f"consumer {short_name(group.consumer)}"
            captions = [text, "consumer"]
        key = f"hull/{group.name}"
        title, details = f"{name}: {describe_fairness(self.state, group) or text}.", {"messages": group.total}
        attrs = {"title": title, "state": {**details, "lost": group.losses}}
        width, height = at.end + 13.5 - at.gate, bottom - top
        self.hulls.rect(key, at.gate, top, width, height, "edge line none", 12, **attrs)
        x = plan.x0 if at is WIDE else at.names
        available = at.end - 2 - x - text_width(short_name(group.name), "t14 w6")
        text = next(
            w for w in captions if at is WIDE or text_width(w, "t12") <= available or w is captions[-1]
        )
        text = f"\u2002{text}"
        name = fit(group.name, at.end + 6 - x - text_width(text, "t12"), "t14 w6")
        self.hulls.label(f"{key}/name", x, top + 24.5, [(name, "t14 w6"), (text, "t12 ink3")])
        if self.state.detail:
            self.hulls.add(*self.draw_bands(group, shown))
        for lane in shown:
            self.pen.add(*self.draw_member(group, lane))
        return bottom

    def draw_bands(self, group: Group, lanes: list[Lane]) -> list[Mark]:
        """Return the marks of the fair share bands (mean ± 2 sigma), merging neighbours with equal shares."""
        plan, half = self.plan, (TIGHT if self.plan.tight else 44) / 2
        runs: list[list[Lane]] = []
        for before, lane in zip([None, *lanes], lanes, strict=False):
            near = before and before.var > 0 and _same_share(before, lane)
            far = (
                before and self.places[group.name, lane.label] - self.places[group.name, before.label] > LANE
            )
            if lane.var > 0 and near and not far:
                runs[-1].append(lane)
            elif lane.var > 0:
                runs.append([lane])
        pen = Pen()
        for run in runs:
            lane = run[0]
            y0, y1 = (self.places[group.name, la.label] for la in (run[0], run[-1]))
            y0, y1 = y0 - half, y1 + half
            left, mean = plan.x(max(0.0, lane.mean - 2 * lane.sigma)), plan.x(lane.mean)
            right = min(plan.right, plan.x(lane.mean + 2 * lane.sigma))
            names = [short_name(la.label) for la in run]
            members = join_names(names) if len(run) < 6 else f"each of {len(run)} members"
            title = (
                f"The expected share for {members} is {format_share(lane)}; 95% of random "
                "distributions fall in this band."
            )
            key = f"band/{group.name}/{lane.label}"
            details = {"mean": round(lane.mean, 2), "sigma": round(lane.sigma, 2)}
            pen.rect(key, left, y0, right - left, y1 - y0, "panel2 fill", 6, title=title, state=details)
            pen.path(f"{key}/mean", f"M{mean:.2f} {y0:g}V{y1:g}", "edge ink3")
            if run is runs[0]:
                caption = [("expected ", "t11 ink3 middle"), (format_share(lane), "t11 num")]
                middle = runs_width(caption) / 2
                x = min(max(mean, plan.x0 + middle), plan.right - middle)
                pen.label(f"{key}/expected", x, y0 - 7, caption)
            elif not plan.tight and not _same_share(lane, runs[0][0]):
                pen.add(*self.draw_share_label(key, lane, y0 + half, right))
        return pen.marks

    def draw_share_label(self, key: str, lane: Lane, y: float, right: float) -> list[Mark]:
        """Return a list with a lane's fair share label near its band's `right` edge; [] if it won't fit."""
        taken = self.plan.x(lane.count) + 4
        if lane.lost:
            taken += text_width(self.format_loss(lane), "t12") + 14
        for text in (f"expected {format_share(lane)}", format_share(lane)):
            width = text_width(text, "t11")
            x = right - 10 if right - 10 - width > taken else max(right, taken) + 8 + width
            if x <= self.plan.right:
                return [label(f"{key}/share", x, y + 4, text, "t11 num ink2 end")]
        return []

    def format_loss(self, lane: Lane) -> str:
        """Return the label for a lane that lost messages: "lost", "lost #23" or "5 lost".

        The first is for numbered bricks, the second for a single message with a known number.
        """
        if self.plan.how == "numbered":
            return "lost"
        return (
            f"lost #{lane.numbers[0]}"
            if lane.lost == len(lane.numbers) == 1
            else f"{format_int(lane.lost)} lost"
        )

    def draw_member(self, group: Group, lane: Lane) -> list[Mark]:
        """Return the marks of one member's lane: its bricks or bar, loss label and heading."""
        plan, y = self.plan, self.places[group.name, lane.label]
        key = f"lane/{group.name}/{lane.label}"
        title = (
            f"{short_name(lane.label)} received {format_int(lane.count)} of "
            f"{pluralize(group.total, 'message')}"
        )
        title += f"; its expected share is {format_share(lane)}." if lane.var > 0 else "."
        if lane.gone:
            title += f" It {departure_verb(lane)} after message {format_int(lane.left_after)}."
        if lane.lost:
            title += f" Lost: {format_losses(lane)}."
        pen = Pen(key)
        if lane.count:
            height = {"numbered": 22, "slim": 20, "bar": 22}[plan.how] if not plan.tight else 12
            size = max(1.5, lane.count * plan.unit)
            gap = 2 if plan.how != "bar" else 0
            pen.rect("halo", plan.x0 - 2, y - height / 2 - 2, size + 4 - gap, height + 4, "ground fill", 5)
            if plan.how == "bar":
                pen.add(*self.draw_bar(key, lane, y, size, height, title))
            else:
                pen.add(*(self.draw_brick(group, lane, b, plan.x(i), y) for i, b in enumerate(lane.bricks)))
            end = plan.x0 + size + 6 - gap
            if lane.lost and end + text_width(self.format_loss(lane), "t12") <= plan.right:
                pen.label("lost", end, y + 4.5, self.format_loss(lane), "t12 w6")
        return [*pen.marks, self.draw_heading(key, lane, y, title)]

    def draw_bar(self, key: str, lane: Lane, y: float, size: float, height: float, title: str) -> list[Mark]:
        """Return a lane's messages as a bar `size` pixels long, with the lost part marked at its end."""
        x0, top = self.plan.x0, y - height / 2
        pen, details = Pen(), {"messages": lane.count}
        pen.rect(f"bar/{key}", x0, top, size, height, "flight fill", 3, title=title, state=details)
        if lane.lost:
            lost = min(size, max(2.0, lane.lost * self.plan.unit))
            gone = pluralize(lane.lost, "message")
            tooltip = f"{short_name(lane.label)} never received {gone} out of {format_int(lane.count)}."
            details = {"lost": lane.lost}
            end = x0 + size - lost
            pen.rect(f"bar/{key}/lost", end, top, lost, height, "dead fill", 2, title=tooltip, state=details)
        return pen.marks

    def draw_brick(self, group: Group, lane: Lane, brick: Brick, x: float, y: float) -> Mark:
        """Return the mark of one message in a member's lane, styled by its state."""
        key = self.key(brick, lane, group)
        classes = {"here": "flight fill", "lost": "dead fill", "way": "flight edge base-ground"}[brick.state]
        edge = 1.5 if brick.state == "way" else 0.0  # its stroke stays inside
        size, height = (
            self.plan.unit - 2 - edge,
            (self.plan.brick if self.plan.how == "numbered" else 20) - edge,
        )
        attrs = self.brick_attrs(key, lane, brick, group, message=brick.n, state=STATE_LABELS[brick.state])
        inset = edge / 2
        if self.plan.how == "slim":
            return rect(key, x + inset, y - 10 + inset, size, height, classes, 1.5, width=edge or 1, **attrs)
        pen = Pen(key)
        pen.rect("box", inset, inset, size, height, classes, 3, width=edge or 1)
        if brick.n:
            on = "" if edge else f"on {classes.split()[0]} "
            font, base = ("t15", 5.5) if self.plan.brick > 22 else ("t11", 4)
            pen.label(
                "n", inset + size / 2, self.plan.brick / 2 + base, str(brick.n), f"{on}{font} w5 num middle"
            )
        return pen.group(x=x, y=y - self.plan.brick / 2, **attrs)

    def brick_attrs(
        self, key: str, lane: Lane, brick: Brick, group: Group | None, **details: object
    ) -> dict[str, Any]:
        """Return the keyword arguments that all kinds of a brick's mark share."""
        return {
            "title": self.describe_brick(brick, lane, group),
            "state": details,
            "light": self.linked_keys(brick, key),
            "message": brick.id,
        }

    def linked_keys(self, brick: Brick, key: str) -> list[str]:
        """Return the keys of the other bricks of the same message, which are highlighted with it."""
        return [copy for copy in self.copies[brick.id] if copy != key]

    def describe_brick(self, brick: Brick, lane: Lane, group: Group | None) -> str:
        """Return the tooltip sentence that says what happened to one copy of a message."""
        message = self.state.messages.get(brick.id)
        start, receiver = f"Message {brick.n}" if brick.n else "A message", short_name(lane.label)
        if message:
            start += f", {short_name(message.subject)}" + (
                f" from {short_name(message.client)}" if message.client else ""
            )
        if brick.state == "lost":
            return f"{start}: lost, because it was sent to {receiver} but never read."
        if brick.state == "way":
            return f"{start}: in flight to {receiver}."
        took = f" after {1000 * (brick.t - brick.sent):.1f} ms" if brick.t > brick.sent else ""
        return f"{start}: {'delivered' if group else 'a copy was delivered'} to {receiver}{took}."
