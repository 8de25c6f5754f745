"""Draw the trust picture: the operator, its accounts and their users, with an icon on each link."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

from natslab._util.text import command
from natslab.drawing import boxes, glyphs
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Action, Legend, Mark, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import sanitize_text, short_name
from natslab.views import _parts as parts
from natslab.views._contract import blank_scene
from natslab.views.trust.state import Account, Row, State
from natslab.views.trust.summary import describe, display_name, format_fault, format_omitted, format_signature

TITLE = "Trust"
SOURCES = "from logins; reasons determined by natslab"
FLUID = True
INDENT = 46.0  # of an account below the operator, and of a user below its account
VALID, BROKEN, IDLE, CUT_OFF = "done edge none", "dead edge none", "edge ink3 none", "edge ink3 none dash"
ICONS = {VALID: "acked", BROKEN: "terminated"}
PROOFS = {
    "certificate": "presents a certificate with its name",
    "callout": "approved by the auth callout",
    "password": "sends a password",
    "bcrypt": "sends a password; only a hash is stored",
    "nkey": "signs a nonce; only the public key is stored",
    "token": "sends a token",
    "JWT": "presents a JWT",
    "none": "sends no credentials",
}


class _Link(NamedTuple):
    """The line from the card of an issuer or account to the card with the key `target`."""

    source: str
    target: str
    style: str


def draw(state: State) -> Scene:
    """Return the scene: the tree of operator, accounts and users, each indented below its issuer."""
    scene = blank_scene(state, "trust", TITLE, SOURCES, *describe(state))
    if not (branches := state.shown()):
        return scene
    operator, links, cards = state.trust.operator, list[_Link](), list[Element]()
    if operator:
        title = f"Operator {short_name(operator.name)}. Its JWT is in the server's configuration."
        cards.append(_draw_holder("operator", operator, "operator", "", title=title))
    indent = INDENT * bool(operator)
    for account, rows in branches:
        cards.append(boxes.pad(_draw_account(state, account), indent, top=4))
        if operator and account.signed:
            links.append(_Link("operator", f"account/{account.id}", BROKEN if account.fault else VALID))
        for row in rows:
            cards.append(boxes.pad(_draw_user(state, row), indent + INDENT))
            links.append(_Link(f"account/{account.id}", row.key, _link_style(row)))
    sheet = boxes.lay_out(
        boxes.stack(*cards, boxes.text("more", format_omitted(state), "t12 ink3")), state.width
    )
    lines, checks = Pen("way"), Pen()
    # Links share their first segment, so draw the valid ones on top.
    for link in sorted(links, key=lambda link: (link.style == VALID, link.style == BROKEN)):
        _draw_link(lines, checks, link, sheet.frames[link.source], sheet.frames[link.target])
    scene.marks, scene.height = [*lines.marks, *checks.marks, *sheet.marks], sheet.bottom + 12
    scene.legend = [
        Legend("done fill", "tick", "signature verified" if operator else "accepted"),
        Legend("dead fill", "cross", "refused"),
    ]
    if any(row.user.valid and not row.fault for _, rows in branches for row in rows):
        scene.legend.append(Legend("flight fill", "half", "will expire"))
    scene.controls = [action for account, _ in branches for action in _push_actions(account)]
    return scene


def _draw_link(lines: Pen, checks: Pen, link: _Link, source: Frame, target: Frame) -> None:
    """Draw a link's line, and a tick or cross on its last segment if it is valid or broken."""
    x, y = source.left + 12, min(target.y, target.top + 18)
    points = [(x, source.bottom), (x, y), (target.left, y)]
    lines.path(link.target, points_path(points, 8), link.style, 2.5 if link.style in ICONS else 1)
    if link.style in ICONS:
        checks.circle(f"{link.target}/halo", target.left - 15, y, 10, "fill ground")
        checks.add(*glyphs.message(f"{link.target}/sign", ICONS[link.style], target.left - 15, y, 8))


def _format_key(public: str) -> str:
    """Return the last characters of a public key, which tell it from the others."""
    return f"key ending {public[-4:]}"


def _draw_holder(key: str, holder: Account, kind: str, remark: str, **fields: Any) -> Element:
    """Return an account's or operator's card with its name and key, dashed if it is missing or faulty."""
    public = _format_key(holder.id) if holder.signed else ""
    heading = parts.heading(key, display_name(holder), kind, remark, public)
    return boxes.card(
        key, heading, parts.CLIENT if holder.kept and not holder.fault else parts.GONE, **fields
    )


def _draw_account(state: State, account: Account) -> Element:
    """Return an account's card with any fault of its JWT, and a Push action if needed."""
    title, remarks = short_name(display_name(account)), list[str]()
    if account.signed:
        title += f": {format_signature(account)}"
        remarks += [f"on {state.trust.server}"] * account.kept
        if account.fault or account.stale:
            remarks.append(account.fault.label.removesuffix(" account") if account.fault else "old JWT")
    key, actions = f"account/{account.id}", _push_actions(account)
    return _draw_holder(key, account, "account", ", ".join(remarks), title=f"{title}.", actions=actions)


def _push_actions(account: Account) -> list[Action]:
    """Return the Push action for an account whose JWT is outdated or not pushed; otherwise []."""
    if account.stale or (account.fault and account.fault.label == "not pushed"):
        return [Action(command("nats auth account push", account.name), f"Push {short_name(account.name)}")]
    return []


def _link_style(row: Row) -> str:
    """Return the style of the link to a user: VALID, BROKEN, CUT_OFF or IDLE.

    A signature can be checked at any time, but a secret only by a login.
    """
    if row.user.issuer:
        return CUT_OFF if row.account.fault else BROKEN if row.user.fault else VALID
    return BROKEN if row.refused else VALID if row.outcome in ("connected", "accepted") else IDLE


def _draw_user(state: State, row: Row) -> Element:
    """Return a user's card with its name, how it proves its identity, and the outcome of its last login."""
    key, user = row.key, row.user
    method = f"role {user.role}" if user.role else _format_key(user.id) if user.issuer else user.method
    if not state.trust.operator and user.method in PROOFS:
        method += f": {PROOFS[user.method]}"
    name = boxes.text(f"{key}/name", row.name, "t13 ink3" if _link_style(row) == CUT_OFF else "t13 w6")
    who = boxes.wrap(name, boxes.text(f"{key}/how", method, "t12 ink3"), line_gap=0)
    finding = f"{row.fault.why}. {row.fault.fix}" if row.fault else f"last login: {row.outcome}."
    content = boxes.spread(who, _draw_login(row, state.now))
    return boxes.card(key, content, parts.PLAIN, title=sanitize_text(f"{row.name}: {finding}"))


def _draw_login(row: Row, now: float) -> Element:
    """Return a user's last login outcome with its fault, or with the time until its JWT expires."""
    detail, level = format_fault(row.fault) if row.fault else "", None
    if row.user.valid and not (row.fault or row.refused):
        since, until = row.user.valid
        remaining = max(0.0, until - now)
        level = round(min(1, remaining / max(1, until - since)), 2)
        units = (("days", 86400), ("h", 3600), ("min", 60))
        unit, seconds = next((u for u in units if remaining > 2 * u[1]), ("s", 1))
        detail = f"{math.ceil(remaining / seconds)} {unit} left"

    def draw_icon(at: Frame) -> list[Mark]:
        name, glyph = ("refused", ICONS[BROKEN]) if row.refused else ("valid", "flight")
        return glyphs.message(f"{row.key}/{name}", glyph, at.x, at.y, 7, level=level)

    icon = boxes.figure(17, draw_icon, width=15) if row.refused or level is not None else None
    outcome = boxes.text(
        f"{row.key}/login", row.outcome if icon else f"last login: {row.outcome}", parts.REMARK
    )
    return boxes.wrap(icon, outcome, boxes.text(f"{row.key}/why", detail, "t12 w6"), line_gap=0)
