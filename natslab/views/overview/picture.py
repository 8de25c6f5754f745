"""Draw the overview picture: the server map, findings, totals, and monitoring coverage and cost."""

from __future__ import annotations

import zlib

from natslab._util.text import format_int, format_size, pluralize
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import WIDTH, Action, Group, Scene
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import Run, fit, runs_width, sanitize_text, text_width, wrap_runs
from natslab.tape.overview import Finding, Overview
from natslab.views._contract import blank_scene
from natslab.views._findings import format_rule
from natslab.views._rows import draw_omission
from natslab.views.overview import evidence, servers
from natslab.views.overview.state import MAX_LISTED, MAX_ROWS, State
from natslab.views.overview.summary import describe

TITLE = "Overview"
SOURCES = "from the servers' monitoring data"
SIMPLE = True  # only the most urgent findings are drawn, and no cards
SIMPLE_ROWS = 2


def draw(state: State) -> Scene:
    """Return the scene: the server map, the top findings, the totals and the coverage cards.

    Before the first report it has only the headline.
    """
    scene = blank_scene(state, "overview", TITLE, SOURCES, *describe(state))
    scene.width = state.width
    if (overview := state.current) is None:
        return scene
    limit = MAX_ROWS if state.detail else SIMPLE_ROWS
    shown, rest = state.findings[:limit], state.findings[limit:]
    has_room = state.detail or len(shown) < SIMPLE_ROWS
    numbers = {f.server: n for n, f in reversed(list(enumerate(shown, 1))) if f.level == "trouble"}
    y = servers.draw_map(scene, overview, numbers, 112) + 12 if has_room else 106
    for n, finding in enumerate(shown, 1):
        y = _draw_finding(scene, n, finding, y)
    if rest:
        where = " in the table" * (limit + len(rest) <= MAX_LISTED)
        text = f"and {format_int(len(rest))} more{where}: {', '.join(f.name for f in rest[:20])}"
        text += ", …" * (len(rest) > 20)
        scene.marks.append(label("more", 56, y + 23, text, "t13 ink2", max_width=scene.width - 80))
        y += 30
    if overview.counts and has_room:
        y = _draw_totals(scene, overview, y)
    scene.height = (_draw_cards(scene, overview, y) if state.detail else y) + 8
    if not state.detail:
        draw_omission(scene, f"{'' if has_room else 'the servers, and '}what was and was not checked")
    return scene


def _draw_finding(scene: Scene, n: int, finding: Finding, top: float) -> float:
    """Add finding number `n` to `scene` with its evidence and command button; return the y below it."""
    wide, right = scene.width == WIDTH, scene.width - 24
    max_width = 488 if wide else right - 56
    pen = Pen(f"finding/{n}")
    servers.draw_badge(pen, n, 34, top + 20, 10, strong=finding.level == "trouble")
    name = fit(finding.name, max_width * 0.6, "t14 w6")
    kind = fit(finding.kind, max_width - text_width(name, "t14 w6") - 12, "t12")
    pen.label("name", 56, top + 25, [(name, "t14 w6"), (f"\u2002{kind}", "t12 ink3")])
    y = top + 26
    for i, runs in enumerate(wrap_runs([(sanitize_text(finding.sentence), "t13 ink2")], max_width, 2)):
        y += 18
        pen.label(f"sentence{i}", 56, y, runs)
    for i, runs in enumerate(
        wrap_runs([(sanitize_text(finding.advice), "t12 ink3")], max_width, 3) if finding.advice else ()
    ):
        y += 17
        pen.label(f"advice{i}", 56, y, runs)
    chip = _command_button(n, finding.line, y + 9, max_width)
    y += 44
    if wide:
        evidence.draw_evidence(pen, finding.evidence, 560, top + 10, right - 560)
    else:
        evidence.draw_evidence(pen, finding.evidence, 56, y, max_width)
        y += 76
    pen.path("rule", f"M56 {y:g}H{right}", "edge hair")
    title = sanitize_text(f"{finding.name}, {finding.kind}. {finding.sentence} {finding.evidence.text()}.")
    level = "problem" if finding.level == "trouble" else finding.level
    scene.marks.append(pen.group(title, state={"rule": format_rule(finding.rule), "level": level}))
    scene.marks.append(chip)
    return y


def _command_button(n: int, line: str, y: float, max_width: float) -> Group:
    """Return a button for the command `line` that investigates finding `n`.

    Its key includes the command's checksum, so that a click cannot run another that has replaced it.
    """
    pen, shown = (
        Pen(f"line/{n}/{zlib.crc32(sanitize_text(line).encode()):x}"),
        fit(line, max_width - 20, "t12 mono"),
    )
    pen.rect("ground", 56, y, text_width(shown, "t12 mono") + 20, 24, "fill panel", 6)
    pen.label("text", 66, y + 16, shown, "t12 mono")
    if line.startswith("curl "):  # for a shell; natslab cannot run it
        return pen.group(f"To investigate, run: {sanitize_text(line)}")
    if line.startswith("%natslab sample"):  # sampling is visible to clients, so it needs a second click
        title = (
            "Sampling subscribes to real traffic. While it runs, a request with no responders ends in "
            "a timeout."
        )
        return pen.group(title, actions=[Action(f"{line.lstrip('%')} -f", "Take a sample", reads=True)])
    action = Action(line.lstrip("%"), "Investigate", reads=True)
    return pen.group(f"Investigate: {sanitize_text(line)}", classes="button mono", actions=[action])


def _draw_totals(scene: Scene, overview: Overview, top: float) -> float:
    """Add the counts of servers, streams and so on that were examined to `scene`; return the y below."""
    pen, y = Pen("rest"), top + 32
    # The streams and clients of a server that is not responding are missing, or were not checked.
    is_conclusive = (
        overview.is_conclusive and not overview.leaderless and all(node.up for node in overview.servers)
    )
    if is_conclusive:
        pen.circle("disc", 34, y - 5, 9, "fill ink")
        pen.path("tick", translate_path("M-4 0L-1 3L4 -3", 34, y - 5), "edge ground none round", 1.75)
    text = (
        "Found so far"
        if not is_conclusive
        else "No other findings in"
        if overview.findings
        else "No problems in"
    )
    pen.label("words", 56, y, text, "t14 w6")
    x = max(212.0, 56 + runs_width([(text, "t14 w6")]) + 14)
    for noun, count in {"servers": len(overview.servers), **overview.counts}.items():
        runs = [(format_int(count), "t20 w6"), (f"\u2002{noun[:-1] if count == 1 else noun}", "t12 ink2")]
        if x + runs_width(runs) > scene.width - 24:
            x, y = 56.0, y + 30
        pen.label(noun, x, y, runs)
        x += runs_width(runs) + 22
    scene.marks += pen.marks
    return y + 20


def _draw_cards(scene: Scene, overview: Overview, top: float) -> float:
    """Add cards on what was checked, what the logins see and what polling costs; return the y below."""
    seen: list[list[Run]] = [
        [(fit(account, 120, "t12 w6"), "t12 w6"), (f" {access}", "t12 ink2")]
        for account, access in overview.logins
    ]
    if overview.logins and overview.counts and not overview.all_servers:
        seen.append([("Without the system account, servers may be missing.", "t12 ink3")])
    seen += [[(sanitize_text(gap), "t12 ink2")] for gap in overview.gaps[:5]]
    cards = (
        {"What these credentials can see" if overview.logins else "What is not visible": seen} if seen else {}
    )
    if overview.cost.connections:
        cost = overview.cost
        lines = (
            f"{pluralize(cost.requests, 'request')} and {format_size(cost.bytes)} in the last minute.",
            f"{pluralize(cost.connections, 'connection')}; messages are read only on request.",
            "Commands that make changes require -f.",
        )
        cards["Monitoring overhead"] = [[(line, "t12 ink2")] for line in lines]
    lists = {"Checked": overview.checked, "Not checked": overview.unchecked}
    checks = {
        title: [[(sanitize_text(text), "t12 ink2")] for text in texts]
        for title, texts in lists.items()
        if texts
    }
    return _draw_card_row(scene, "card", cards, _draw_card_row(scene, "checks", checks, top, bullets=True))


def _draw_card_row(
    scene: Scene, key: str, cards: dict[str, list[list[Run]]], top: float, *, bullets: bool = False
) -> float:
    """Add `cards` to `scene`, side by side if two fit, otherwise stacked; return the y below them."""
    beside = scene.width == WIDTH and len(cards) == 2
    width = 420 if beside else scene.width - 48
    indent = 10 if bullets else 0
    texts = {
        title: [row for runs in paragraphs for row in enumerate(wrap_runs(runs, width - 32, 3))]
        for title, paragraphs in cards.items()
    }
    bottom = top
    for i, (title, rows) in enumerate(texts.items()):
        x, y = (24 + 432 * i, top) if beside else (24, bottom)
        height = 38 + 19 * (max(map(len, texts.values())) if beside else len(rows))
        pen = Pen(f"{key}/{i}")
        pen.rect("ground", x, y, width, height, "fill panel", 10)
        pen.label("title", x + 16, y + 24, title, "t12 w6")
        for j, (line, runs) in enumerate(rows):
            if bullets and line == 0:
                pen.circle(f"bullet{j}", x + 18, y + 40 + 19 * j, 1.75, "ink3 fill")
            pen.label(f"line{j}", x + 16 + indent, y + 44 + 19 * j, runs)
        scene.marks += pen.marks
        bottom = y + height + 10
    return bottom
