"""The picture of the overview: the map, the findings, the rest, and what watching sees and costs."""

from __future__ import annotations

import zlib

from natslab._util.text import amount, count_of, size
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Action, Group, Scene
from natslab.drawing.shapes import placed
from natslab.drawing.text import Run, fit, plain, runs_width, text_width, wrapped
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import blank
from natslab.views.overview import evidence, servers
from natslab.views.overview.state import ROWS, State
from natslab.views.overview.words import describe

TITLE = "Overview"
SOURCES = "seen in the servers' reports"


def draw(state: State) -> Scene:
    """The picture."""
    scene = blank(state, "overview", TITLE, SOURCES, *describe(state))
    scene.width = state.width
    if (overview := state.overview) is None:
        return scene
    shown, rest = state.findings[:ROWS], state.findings[ROWS:]
    numbers = {f.server: n for n, f in reversed(list(enumerate(shown, 1))) if f.level == "trouble"}
    y = servers.draw(scene, overview.servers, numbers, 112) + 12
    for n, found in enumerate(shown, 1):
        y = _finding(scene, n, found, y)
    if rest:
        words = f"and {amount(len(rest))} more in the table: {', '.join(f.name for f in rest[:20])}"
        scene.marks.append(label("more", 56, y + 23, words, "t13 ink2", room=scene.width - 80))
        y += 30
    if overview.counts:
        y = _rest(scene, overview, y)
    scene.height = _cards(scene, overview, y) + 8
    return scene


def _finding(scene: Scene, n: int, found: Finding, top: float) -> float:
    wide, right = scene.width == WIDTH, scene.width - 24
    room = 488 if wide else right - 56
    pen = Pen(f"finding/{n}")
    servers.number(pen, n, 34, top + 20, 10, strong=found.level == "trouble")
    name = fit(found.name, room * 0.6, "t14 w6")
    kind = fit(found.kind, room - text_width(name, "t14 w6") - 12, "t12")
    pen.label("name", 56, top + 25, [(name, "t14 w6"), (f"\u2002{kind}", "t12 ink3")])
    y = top + 26
    for i, runs in enumerate(wrapped([(plain(found.sentence), "t13 ink2")], room, 2)):
        y += 18
        pen.label(f"sentence{i}", 56, y, runs)
    for i, runs in enumerate(wrapped([(plain(found.advice), "t12 ink3")], room, 3) if found.advice else ()):
        y += 17
        pen.label(f"advice{i}", 56, y, runs)
    chip = _chip(n, found.line, y + 9, room)
    y += 44
    if wide:
        evidence.draw(pen, found.evidence, 560, top + 10, right - 560)
    else:
        evidence.draw(pen, found.evidence, 56, y, room)
        y += 76
    pen.path("rule", f"M56 {y:g}H{right}", "edge hair")
    title = plain(f"{found.name}, {found.kind}. {found.sentence} {found.evidence.text()}.")
    scene.marks.append(pen.group(title, state={"rule": found.rule, "level": found.level}))
    scene.marks.append(chip)
    return y


def _chip(n: int, line: str, y: float, room: float) -> Group:
    """The line that looks closer. It is in the key, so that a click cannot run one that took its place."""
    pen, shown = Pen(f"line/{n}/{zlib.crc32(plain(line).encode()):x}"), fit(line, room - 20, "t12 mono")
    pen.rect("ground", 56, y, text_width(shown, "t12 mono") + 20, 24, "fill panel", 6)
    pen.label("text", 66, y + 16, shown, "t12 mono")
    if line.startswith("%natslab sample"):  # clients can notice it, so it takes a second click
        title = "A sample listens to real traffic. Meanwhile a request that nobody hears ends in a timeout."
        return pen.group(title, actions=[Action(line.lstrip("%"), "Take a sample", reads=True)])
    action = Action(line.lstrip("%"), "Look closer", reads=True)
    return pen.group(f"Look closer: {plain(line)}", classes="button mono", actions=[action])


def _rest(scene: Scene, overview: Overview, top: float) -> float:
    pen, y = Pen("rest"), top + 32
    if overview.complete:
        pen.circle("disc", 34, y - 5, 9, "fill ink")
        pen.path("tick", placed("M-4 0L-1 3L4 -3", 34, y - 5), "edge ground none round", 1.75)
    words = (
        "Seen so far"
        if not overview.complete
        else "Nothing else in"
        if overview.findings
        else "Nothing wrong in"
    )
    pen.label("words", 56, y, words, "t14 w6")
    x = 212.0
    for what, count in {"servers": len(overview.servers), **overview.counts}.items():
        runs = [(amount(count), "t20 w6"), (f"\u2002{what[:-1] if count == 1 else what}", "t12 ink2")]
        if x + runs_width(runs) > scene.width - 24:
            x, y = 56.0, y + 30
        pen.label(what, x, y, runs)
        x += runs_width(runs) + 22
    scene.marks += pen.marks
    return y + 20


def _cards(scene: Scene, overview: Overview, top: float) -> float:
    seen: list[list[Run]] = [
        [(fit(account, 120, "t12 w6"), "t12 w6"), (f" {what}", "t12 ink2")]
        for account, what in overview.logins
    ]
    if overview.logins and overview.counts and not overview.all_servers:
        seen.append([("Without the system account, servers may be missing.", "t12 ink3")])
    seen += [[(plain(gap), "t12 ink2")] for gap in overview.gaps[:5]]
    cards = {"What the logins see" if overview.logins else "What is not seen": seen} if seen else {}
    if overview.cost.connections:
        cost = overview.cost
        lines = (
            f"{count_of(cost.requests, 'request')} and {size(cost.bytes)} in the last minute.",
            f"{count_of(cost.connections, 'connection')}; no message is read unless you ask.",
            "Lines that change something need -f.",
        )
        cards["What watching costs"] = [[(line, "t12 ink2")] for line in lines]
    lists = {"Checked": overview.checked, "Not checked": overview.unchecked}
    checks = {
        title: [[(plain(text), "t12 ink2")] for text in texts] for title, texts in lists.items() if texts
    }
    return _card_row(scene, "card", cards, _card_row(scene, "checks", checks, top))


def _card_row(scene: Scene, key: str, cards: dict[str, list[list[Run]]], top: float) -> float:
    """Draw cards side by side, or one below the other in a narrow scene; return the bottom."""
    beside = scene.width == WIDTH and len(cards) == 2
    width = 420 if beside else scene.width - 48
    texts = {
        title: [row for runs in said for row in wrapped(runs, width - 32, 3)] for title, said in cards.items()
    }
    bottom = top
    for i, (title, rows) in enumerate(texts.items()):
        x, y = (24 + 432 * i, top) if beside else (24, bottom)
        height = 38 + 19 * (max(map(len, texts.values())) if beside else len(rows))
        pen = Pen(f"{key}/{i}")
        pen.rect("ground", x, y, width, height, "fill panel", 10)
        pen.label("title", x + 16, y + 24, title, "t12 w6")
        for j, runs in enumerate(rows):
            pen.label(f"line{j}", x + 16, y + 44 + 19 * j, runs)
        scene.marks += pen.marks
        bottom = y + height + 10
    return bottom
