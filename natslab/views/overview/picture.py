"""Draw the overview picture: the server map, findings, totals, and monitoring coverage and cost."""

from __future__ import annotations

import zlib

from natslab._util.text import format_int, format_size, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import Pen, circle
from natslab.drawing.scene import Action, Mark, Scene
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import Run, sanitize_text
from natslab.tape.overview import Finding, Overview
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views._findings import format_rule
from natslab.views.overview import evidence, servers
from natslab.views.overview.state import MAX_LISTED, MAX_ROWS, State
from natslab.views.overview.summary import describe

TITLE = "Overview"
SOURCES = "from the servers' monitoring data"
SIMPLE = FLUID = True  # the simple level has only the most urgent findings, and no cards
SIMPLE_ROWS = 2
MAX_NAMED = 5  # of the findings that are not drawn
_INDENT = 32.0  # px for a finding's number


def draw(state: State) -> Scene:
    """Return the scene: the server map, the top findings, the totals and the coverage cards.

    Before the first report it has only the headline.
    """
    scene = blank_scene(state, "overview", TITLE, SOURCES, *describe(state))
    if (overview := state.current) is None:
        return scene
    limit = MAX_ROWS if state.detail else SIMPLE_ROWS
    shown, rest = state.findings[:limit], state.findings[limit:]
    has_room = state.detail or len(shown) < SIMPLE_ROWS
    numbers = {f.server: n for n, f in reversed(list(enumerate(shown, 1))) if f.level == "trouble"}
    where = " in the table" * (limit + len(rest) <= MAX_LISTED)
    names = ", ".join(f.name for f in rest[:MAX_NAMED]) + ", …" * (len(rest) > MAX_NAMED)
    more = f"and {format_int(len(rest))} more{where}: {names}" * bool(rest)
    omission = f"“More detail” shows {'' if has_room else 'the servers, and '}what was and was not checked."
    content = boxes.stack(
        servers.draw_map(overview, numbers) if has_room else None,
        *(_draw_finding(n, finding) for n, finding in enumerate(shown, 1)),
        boxes.pad(boxes.text("more", more, "t13 ink2"), _INDENT),
        _draw_totals(overview) if overview.counts and has_room else None,
        _draw_cards(overview) if state.detail else boxes.text("omission", omission, "t12 ink3"),
        gap=10,
    )
    sheet = boxes.lay_out(content, scene.width)
    scene.marks, scene.height = sheet.marks, sheet.bottom + 12
    return scene


def _draw_finding(n: int, finding: Finding) -> Element:
    """Return finding number `n` with its evidence, its command's button and a rule below."""
    key = f"finding/{n}"

    def draw_number(at: Frame) -> list[Mark]:
        pen = Pen(key)
        servers.draw_badge(pen, n, at.left + 10, at.y, 10, strong=finding.level == "trouble")
        return pen.marks

    words = boxes.stack(
        boxes.text(f"{key}/name", [(finding.name, "t14 w6"), (f"  {finding.kind}", "t12 ink3")]),
        boxes.text(f"{key}/sentence", finding.sentence, "t13 ink2"),
        boxes.text(f"{key}/advice", finding.advice, "t12 ink3"),
        gap=1,
    )
    proof = evidence.draw_evidence(key, finding.evidence)

    def measure(available: float) -> Block:
        beside = boxes.row((words, None), (proof, 316), gap=16, align="start")
        return (beside if available >= 700 else boxes.stack(words, proof))(available)

    title = sanitize_text(f"{finding.name}, {finding.kind}. {finding.sentence} {finding.evidence.text()}.")
    level = "problem" if finding.level == "trouble" else finding.level
    row = boxes.row((boxes.figure(20, draw_number), _INDENT), (measure, None), gap=0, align="start")
    return boxes.stack(
        boxes.group(key, row, title=title, state={"rule": format_rule(finding.rule), "level": level}),
        boxes.pad(boxes.stack(_draw_command(n, finding.line), parts.rule(f"{key}/rule"), gap=9), _INDENT),
        gap=6,
    )


def _draw_command(n: int, line: str) -> Element:
    """Return a button for the command `line` that investigates finding `n`.

    Its key includes the command's checksum, so that a click cannot run another that has replaced it.
    """
    key = f"line/{n}/{zlib.crc32(sanitize_text(line).encode()):x}"
    text = boxes.text(f"{key}/text", line, "t12 mono")
    face = boxes.panel(f"{key}/ground", text, "fill panel", padding=(10, 3.5), radius=6, hugs=True)
    if line.startswith("curl "):  # for a shell; natslab cannot run it
        return boxes.group(key, face, title=f"To investigate, run: {sanitize_text(line)}")
    if line.startswith("%natslab sample"):  # sampling is visible to clients, so it needs a second click
        title = (
            "Sampling subscribes to real traffic. While it runs, a request with no responders ends in "
            "a timeout."
        )
        return boxes.group(
            key, face, title=title, actions=[Action(f"{line.lstrip('%')} -f", "Take a sample", reads=True)]
        )
    action = Action(line.lstrip("%"), "Investigate", reads=True)
    return boxes.group(
        key, face, title=f"Investigate: {sanitize_text(line)}", classes="button mono", actions=[action]
    )


def _draw_totals(overview: Overview) -> Element:
    """Return the counts of servers, streams and so on that were examined."""
    # The streams and clients of a server that is not responding are missing, or were not checked.
    is_conclusive = (
        overview.is_conclusive and not overview.leaderless and all(node.up for node in overview.servers)
    )

    def draw_tick(at: Frame) -> list[Mark]:
        pen = Pen("rest")
        pen.circle("disc", at.left + 10, at.y, 9, "fill ink")
        pen.path(
            "tick", translate_path("M-4 0L-1 3L4 -3", at.left + 10, at.y), "edge ground none round", 1.75
        )
        return pen.marks if is_conclusive else []

    text = (
        "Found so far"
        if not is_conclusive
        else "No other findings in"
        if overview.findings
        else "No problems in"
    )
    counts = (
        boxes.text(
            f"rest/{noun}",
            [(format_int(count), "t20 w6"), (f" {noun[:-1] if count == 1 else noun}", "t12 ink2")],
        )
        for noun, count in {"servers": len(overview.servers), **overview.counts}.items()
    )
    line = boxes.wrap(boxes.pad(boxes.text("rest/words", text, "t14 w6"), top=4), *counts, gap=18)
    return boxes.row((boxes.figure(27, draw_tick), _INDENT), (line, None), gap=0, align="start")


def _draw_cards(overview: Overview) -> Element:
    """Return cards on what was checked, what the logins see and what polling costs."""
    seen: list[list[Run]] = [
        [(account, "t12 w6"), (f" {access}", "t12 ink2")] for account, access in overview.logins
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
    rows = (
        boxes.columns(
            *(
                _draw_card(f"{key}/{i}", *card, has_bullets=key == "checks")
                for i, card in enumerate(row.items())
            ),
            min_width=400,
            gap=12,
        )
        for key, row in (("checks", checks), ("card", cards))
    )
    return boxes.stack(*rows, gap=8)


def _draw_card(key: str, title: str, paragraphs: list[list[Run]], *, has_bullets: bool) -> Element:
    """Return a card with a title and paragraphs."""

    def draw_paragraph(name: str, runs: list[Run]) -> Element:
        bullet = boxes.figure(17, lambda at: [circle(f"{name}/bullet", at.left + 2, at.y, 1.75, "ink3 fill")])
        text = boxes.text(name, runs)
        return boxes.row((bullet, 10), (text, None), gap=0, align="start") if has_bullets else text

    lines = (draw_paragraph(f"{key}/line{i}", runs) for i, runs in enumerate(paragraphs))
    content = boxes.stack(boxes.text(f"{key}/title", title, "t12 w6"), *lines, gap=2)
    return boxes.panel(f"{key}/ground", content, "fill panel", padding=(16, 10))
