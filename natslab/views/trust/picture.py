"""Draw the trust picture: a tree from the operator through accounts to users, with an icon per link."""

from __future__ import annotations

import math
from typing import NamedTuple

from natslab._util.text import command
from natslab.drawing import glyphs
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import NARROW, WIDTH, Action, Group, Legend, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import sanitize_text, short_name
from natslab.views._contract import blank_scene
from natslab.views.trust.state import Account, Row, State
from natslab.views.trust.summary import describe, display_name, format_fault, format_omitted, format_signature

TITLE = "Trust"
SOURCES = "from logins; reasons determined by natslab"
PITCH, GAP = 44, 20  # pitch of users; gap between accounts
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


class Columns(NamedTuple):
    """The x and width of an account's box, and the x of a user's port and of its login status."""

    account: int
    box: int
    port: int
    login: int = 0  # 0: the login goes under the name


#: By width, and whether there is an operator.
COLUMNS = {
    (WIDTH, True): Columns(282, 140, 522, 660),
    (WIDTH, False): Columns(24, 140, 522, 660),
    (NARROW, True): Columns(142, 104, 320),
    (NARROW, False): Columns(24, 112, 250),
}


def draw(state: State) -> Scene:
    """Return the scene: the tree of operator, accounts and users, each account centred on its users."""
    scene = blank_scene(state, "trust", TITLE, SOURCES, *describe(state))
    scene.width = state.width
    if not (branches := state.shown()):
        return scene
    cols, pen, links = COLUMNS[state.width, bool(state.trust.operator)], Pen(), Pen("way")
    y = 148 if cols.login or not state.trust.operator else 172
    placed: list[tuple[Account, float]] = []
    for account, rows in branches:
        height = PITCH * max(1, len(rows))
        placed.append((account, y + height / 2))
        for n, row in enumerate(rows):
            pen.add(_draw_user(state, links, row, cols, y + height / 2, y + PITCH * (n + 0.5)))
        y += height + GAP
    pen.add(*(_draw_account(account, cols, middle) for account, middle in placed))
    if state.trust.operator:
        pen.add(_draw_operator(state.trust.operator, links, cols, placed))
    if omitted := format_omitted(state):
        pen.label("more", 24, y + 4, omitted, "t11 ink3")
    # Links share their first segment, so draw the valid ones on top.
    links.marks.sort(key=lambda link: (link.classes == VALID, link.classes == BROKEN))
    scene.marks = [*_draw_background(state, cols, placed).marks, *links.marks, *pen.marks]
    scene.height = y + 18 * bool(omitted)
    scene.legend = [
        Legend("done fill", "tick", "signature verified" if state.trust.operator else "accepted"),
        Legend("dead fill", "cross", "refused"),
    ]
    if cols.login and any(row.user.valid and not row.fault for _, rows in branches for row in rows):
        scene.legend.append(Legend("flight fill", "half", "will expire"))
    scene.controls = [action for account, _ in placed for action in _push_actions(account)]
    return scene


def _draw_background(state: State, cols: Columns, placed: list[tuple[Account, float]]) -> Pen:
    """Return a pen with the column headings and a panel behind the accounts that the server has."""
    pen, heads = Pen("column"), {cols.account: "account", cols.port + 14: "user"}
    if kept := [y for account, y in placed if account.signed and account.kept]:
        pen.rect("floor", cols.account - 10, 120, cols.box + 20, kept[-1] - 88, "edge hair base-floor", 10)
        heads[cols.account] = f"accounts on {state.trust.server}"
    if cols.login:
        heads[cols.login + 16] = "last login"
        heads |= {24: "operator"} if state.trust.operator else {cols.account + cols.box + 40: "proof"}
    for x, head in heads.items():
        pen.label(str(x), x, 138, head, "t11 ink3", max_width=cols.box)
    return pen


def _draw_link(links: Pen, key: str, start: Point, fork: float, end: Point, style: str) -> None:
    """Draw a line from `start` to `end` that turns vertically at x = `fork`."""
    points = dict.fromkeys([start, (fork, start[1]), (fork, end[1]), end])
    links.path(key, points_path(list(points)), style, 2.5 if style in ICONS else 1)


def _draw_check(pen: Pen, x: float, y: float, end: float, style: str) -> None:
    """Draw a link's last segment from `x` to `end`, with a tick or cross at `x` if valid or broken."""
    pen.path(
        "rest", f"M{x:g} {y:g}H{end:g}", CUT_OFF if style == BROKEN else style, 2.5 if style == VALID else 1
    )
    if style in ICONS:
        pen.circle("halo", x, y, 10.5, "fill ground")
        pen.add(*glyphs.message(f"{pen.key}/sign", ICONS[style], x, y, 8))


def _draw_box(pen: Pen, holder: Account, x: float, y: float, width: float) -> None:
    """Draw an account's or operator's box with its name and key, dashed if it is missing or faulty."""
    good = holder.kept and not holder.fault
    pen.rect(
        "box", x, y - 21, width, 42, f"edge base-ground {'ink2' if good else 'ink3 dash'}", 8, width=1.25
    )
    pen.label(
        "name", x + 12, y + (-2 if holder.signed else 5), display_name(holder), "t14 w6", max_width=width - 16
    )
    if holder.signed:
        pen.label("key", x + 12, y + 13, _short_key(holder.id), "t11 mono ink3")


def _short_key(public: str) -> str:
    """Return a public key shortened to its first and last four characters."""
    return sanitize_text(f"{public[:4]}…{public[-4:]}")


def _draw_operator(
    operator: Account, links: Pen, cols: Columns, placed: list[tuple[Account, float]]
) -> Group:
    """Return the operator's box, and add a line from it to each signed account to `links`."""
    pen = Pen("operator")
    y = placed[(len(placed) - 1) // 2][1] if cols.login else 141
    _draw_box(pen, operator, 24, y, 116 if cols.login else 98)
    start, fork = ((140, y), 162) if cols.login else ((32, y + 21), 32)
    for account, middle in placed:
        if account.signed:
            style = BROKEN if account.fault else VALID
            _draw_link(links, f"account/{account.id}", start, fork, (cols.account - 60, middle), style)
    return pen.group(f"Operator {short_name(operator.name)}. Its JWT is in the server's configuration.")


def _draw_account(account: Account, cols: Columns, y: float) -> Group:
    """Return an account's box with its signature check, any fault, and a Push action if needed."""
    pen, title = Pen(f"account/{account.id}"), short_name(display_name(account))
    if account.signed:
        _draw_check(pen, cols.account - 60, y, cols.account, BROKEN if account.fault else VALID)
        title += f": {format_signature(account)}"
        if account.fault or account.stale:
            problem = account.fault.label.removesuffix(" account") if account.fault else "old JWT"
            pen.label("why", cols.account - 60, y + 25, problem, "t12 w6 middle", max_width=96)
    _draw_box(pen, account, cols.account, y, cols.box)
    return pen.group(f"{title}.", actions=_push_actions(account))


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


def _draw_user(state: State, links: Pen, row: Row, cols: Columns, middle: float, y: float) -> Group:
    """Return a user's mark with its name, method and login status, and add its line to `links`."""
    pen, user, style, left = Pen(row.key), row.user, _link_style(row), cols.account + cols.box
    _draw_link(links, row.key, (left, middle), left + 24, (cols.port - 26, y), style)
    _draw_check(pen, cols.port - 26, y, cols.port, style)
    pen.add(glyphs.port(f"{row.key}/port", cols.port, y, strong=style == VALID))
    x, max_width = cols.port + 14, (cols.login or state.width) - cols.port - 28
    pen.label("name", x, y - 1, row.name, "t13 ink3" if style == CUT_OFF else "t13 w6", max_width=max_width)
    method = f"role {user.role}" if user.role else _short_key(user.id) if user.issuer else user.method
    if cols.login:
        pen.label("how", x, y + 14, method, "t11 mono ink3", max_width=max_width)
        _draw_login(pen, row, cols.login, y, state.now)
        if not state.trust.operator:
            pen.label("proof", left + 40, y - 7, PROOFS.get(user.method, user.method), "t12 ink2")
    else:
        status = ("" if state.trust.operator else f"{method}: ") + (
            format_fault(row.fault) if row.fault else row.outcome
        )
        pen.label("how", x, y + 14, status, "t12 w6" if row.fault else "t12 ink2", max_width=max_width)
    finding = f"{row.fault.why}. {row.fault.fix}" if row.fault else f"last login: {row.outcome}."
    return pen.group(sanitize_text(f"{row.name}: {finding}"))


def _draw_login(pen: Pen, row: Row, x: float, y: float, now: float) -> None:
    """Draw a user's last login outcome with its fault, or with the time until its JWT expires."""
    detail = format_fault(row.fault) if row.fault else ""
    if row.refused:
        pen.add(*glyphs.message(f"{row.key}/refused", ICONS[BROKEN], x, y, 7.5))
    elif row.user.valid and not row.fault:
        since, until = row.user.valid
        remaining = max(0.0, until - now)
        level = round(min(1, remaining / max(1, until - since)), 2)
        pen.add(*glyphs.message(f"{row.key}/valid", "flight", x, y, 7.5, level=level))
        units = (("days", 86400), ("h", 3600), ("min", 60))
        unit, seconds = next((u for u in units if remaining > 2 * u[1]), ("s", 1))
        detail = f"{math.ceil(remaining / seconds)} {unit} left"
    pen.label("login", x + 16, y + (-1 if detail else 4), row.outcome, "t12 ink2", max_width=WIDTH - x - 36)
    if detail:
        pen.label("why", x + 16, y + 14, detail, "t12 w6", max_width=WIDTH - x - 36)
