"""The trust picture: a tree from the operator over accounts to users, with a sign on each link."""

from __future__ import annotations

import math
from typing import NamedTuple

from natslab._util.text import command
from natslab.drawing import glyphs
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen
from natslab.drawing.scene import NARROW, WIDTH, Action, Group, Legend, Scene
from natslab.drawing.shapes import points_path
from natslab.drawing.text import plain, short_name
from natslab.views._contract import blank
from natslab.views.trust.state import Account, Row, State
from natslab.views.trust.words import called, describe, left_out, standing

TITLE = "Trust"
SOURCES = "seen in logins; reasons by natslab's own check"
PITCH, GAP = 44, 20  # of users, and between accounts
HOLDS, BROKEN, IDLE, CUT_OFF = "done edge none", "dead edge none", "edge ink3 none", "edge ink3 none dash"
SIGNS = {HOLDS: "acked", BROKEN: "terminated"}
PROOFS = {
    "certificate": "shows a certificate with its name",
    "callout": "the auth callout vouches for it",
    "password": "sends a password",
    "bcrypt": "sends a password; only its hash is kept",
    "nkey": "signs a nonce; only its public key is kept",
    "token": "sends a token",
    "JWT": "shows a JWT",
    "none": "sends no secret",
}


class Columns(NamedTuple):
    """Where an account's box begins, how wide it is, and where a user's port and its login stand."""

    account: int
    box: int
    port: int
    login: int = 0  # none: under the name


#: By width, and whether there is an operator.
COLUMNS = {
    (WIDTH, True): Columns(282, 140, 522, 660),
    (WIDTH, False): Columns(24, 140, 522, 660),
    (NARROW, True): Columns(142, 104, 320),
    (NARROW, False): Columns(24, 112, 250),
}


def draw(state: State) -> Scene:
    """An account stands beside the middle of its users."""
    scene = blank(state, "trust", TITLE, SOURCES, *describe(state))
    scene.width = state.width
    if not (branches := state.shown()):
        return scene
    at, pen, ways = COLUMNS[state.width, bool(state.trust.operator)], Pen(), Pen("way")
    y = 148 if at.login or not state.trust.operator else 172
    placed: list[tuple[Account, float]] = []
    for account, rows in branches:
        high = PITCH * max(1, len(rows))
        placed.append((account, y + high / 2))
        for n, row in enumerate(rows):
            pen.add(_user(state, ways, row, at, y + high / 2, y + PITCH * (n + 0.5)))
        y += high + GAP
    pen.add(*(_account(account, at, middle) for account, middle in placed))
    if state.trust.operator:
        pen.add(_operator(state.trust.operator, ways, at, placed))
    if more := left_out(state):
        pen.label("more", 24, y + 4, more, "t11 ink3")
    # Ways share their first stretch: there the one that holds lies on top.
    ways.marks.sort(key=lambda way: (way.classes == HOLDS, way.classes == BROKEN))
    scene.marks = [*_ground(state, at, placed).marks, *ways.marks, *pen.marks]
    scene.height = y + 18 * bool(more)
    scene.legend = [
        Legend("done fill", "tick", "signature verified" if state.trust.operator else "accepted"),
        Legend("dead fill", "cross", "refused"),
    ]
    if at.login and any(row.user.valid and not row.fault for _, rows in branches for row in rows):
        scene.legend.append(Legend("flight fill", "half", "will expire"))
    scene.controls = [action for account, _ in placed for action in _push(account)]
    return scene


def _ground(state: State, at: Columns, placed: list[tuple[Account, float]]) -> Pen:
    """The heads of the columns, and the floor under what the server keeps."""
    pen, heads = Pen("column"), {at.account: "account", at.port + 14: "user"}
    if kept := [y for account, y in placed if account.signed and account.kept]:
        pen.rect("floor", at.account - 10, 120, at.box + 20, kept[-1] - 88, "edge hair base-floor", 10)
        heads[at.account] = f"kept by {state.trust.server}"
    if at.login:
        heads[at.login - 8] = "last login"
        heads |= {24: "operator"} if state.trust.operator else {at.account + at.box + 40: "proof"}
    for x, head in heads.items():
        pen.label(str(x), x, 138, head, "t11 ink3", room=at.box)
    return pen


def _way(ways: Pen, key: str, start: Point, fork: float, end: Point, look: str) -> None:
    points = dict.fromkeys([start, (fork, start[1]), (fork, end[1]), end])
    ways.path(key, points_path(list(points)), look, 2.5 if look in SIGNS else 1)


def _sign(pen: Pen, x: float, y: float, end: float, look: str) -> None:
    """The sign of a link, and the rest of its way."""
    pen.path(
        "rest", f"M{x:g} {y:g}H{end:g}", CUT_OFF if look == BROKEN else look, 2.5 if look == HOLDS else 1
    )
    if look in SIGNS:
        pen.circle("halo", x, y, 10.5, "fill ground")
        pen.add(*glyphs.message(f"{pen.key}/sign", SIGNS[look], x, y, 8))


def _box(pen: Pen, holder: Account, x: float, y: float, wide: float) -> None:
    good = holder.kept and not holder.fault
    pen.rect("box", x, y - 21, wide, 42, f"edge base-ground {'ink2' if good else 'ink3 dash'}", 8, width=1.25)
    pen.label("name", x + 12, y + (-2 if holder.signed else 5), called(holder), "t14 w6", room=wide - 16)
    if holder.signed:
        pen.label("key", x + 12, y + 13, _key(holder.id), "t11 mono ink3")


def _key(public: str) -> str:
    return plain(f"{public[:4]}…{public[-4:]}")


def _operator(operator: Account, ways: Pen, at: Columns, placed: list[tuple[Account, float]]) -> Group:
    pen = Pen("operator")
    y = placed[(len(placed) - 1) // 2][1] if at.login else 141
    _box(pen, operator, 24, y, 116 if at.login else 98)
    start, fork = ((140, y), 162) if at.login else ((32, y + 21), 32)
    for account, middle in placed:
        if account.signed:
            look = BROKEN if account.fault else HOLDS
            _way(ways, f"account/{account.id}", start, fork, (at.account - 60, middle), look)
    return pen.group(f"The operator {short_name(operator.name)}: the server's configuration holds its JWT.")


def _account(account: Account, at: Columns, y: float) -> Group:
    pen, title = Pen(f"account/{account.id}"), short_name(called(account), 60)
    if account.signed:
        _sign(pen, at.account - 60, y, at.account, BROKEN if account.fault else HOLDS)
        title += f": {standing(account)}"
        if account.fault or account.stale:
            words = account.fault.label.removesuffix(" account") if account.fault else "old JWT"
            pen.label("why", at.account - 60, y + 25, words, "t12 w6 middle", room=96)
    _box(pen, account, at.account, y, at.box)
    return pen.group(f"{title}.", actions=_push(account))


def _push(account: Account) -> list[Action]:
    if account.stale or (account.fault and account.fault.label == "not pushed"):
        return [Action(command("nats auth account push", account.name), f"Push {short_name(account.name)}")]
    return []


def _look(row: Row) -> str:
    """A signature is checked at any time; a secret only by a login."""
    if row.user.issuer:
        return CUT_OFF if row.account.fault else BROKEN if row.user.fault else HOLDS
    return BROKEN if row.refused else HOLDS if row.outcome in ("connected", "accepted") else IDLE


def _user(state: State, ways: Pen, row: Row, at: Columns, middle: float, y: float) -> Group:
    pen, user, look, left = Pen(row.key), row.user, _look(row), at.account + at.box
    _way(ways, row.key, (left, middle), left + 24, (at.port - 26, y), look)
    _sign(pen, at.port - 26, y, at.port, look)
    pen.add(glyphs.port(f"{row.key}/port", at.port, y, strong=look == HOLDS))
    x, room = at.port + 14, (at.login or state.width) - at.port - 28
    pen.label("name", x, y - 1, row.name, "t13 ink3" if look == CUT_OFF else "t13 w6", room=room)
    under = f"role {user.role}" if user.role else _key(user.id) if user.issuer else user.method
    if at.login:
        pen.label("how", x, y + 14, under, "t11 mono ink3", room=room)
        _login(pen, row, at.login, y, state.now)
        if not state.trust.operator:
            pen.label("proof", left + 40, y - 7, PROOFS.get(user.method, user.method), "t12 ink2")
    else:
        said = ("" if state.trust.operator else f"{under}: ") + (
            row.fault.label if row.fault else row.outcome
        )
        pen.label("how", x, y + 14, said, "t12 w6" if row.fault else "t12 ink2", room=room)
    finding = f"{row.fault.why}. {row.fault.fix}" if row.fault else f"last login: {row.outcome}."
    return pen.group(plain(f"{row.name}: {finding}"))


def _login(pen: Pen, row: Row, x: float, y: float, now: float) -> None:
    under = row.fault.label if row.fault else ""
    if row.refused:
        pen.add(*glyphs.message(f"{row.key}/refused", SIGNS[BROKEN], x, y, 7.5))
    elif row.user.valid and not row.fault:
        since, until = row.user.valid
        left = max(0.0, until - now)
        level = round(min(1, left / max(1, until - since)), 2)
        pen.add(*glyphs.message(f"{row.key}/valid", "flight", x, y, 7.5, level=level))
        units = (("days", 86400), ("h", 3600), ("min", 60))
        unit, seconds = next((one for one in units if left > 2 * one[1]), ("s", 1))
        under = f"{math.ceil(left / seconds)} {unit} left"
    pen.label("login", x + 16, y + (-1 if under else 4), row.outcome, "t12 ink2", room=WIDTH - x - 36)
    if under:
        pen.label("why", x + 16, y + 14, under, "t12 w6", room=WIDTH - x - 36)
