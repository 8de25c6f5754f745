"""The permissions view, drawn from trials and violations."""

from msgspec.structs import replace

from natslab.tape.permissions import OPERATIONS, Matrix, Permissions, Right, Rules, Violation
from natslab.views import permissions
from natslab.views.permissions.state import build_cells
from tests.views.pictures import simple_marks
from tests.views.replay import Replay

SHOP = Permissions(Rules(("orders.>", "prices")), Rules(("orders.>",), ("orders.paid",)))
PRICER = Permissions(subscribe=Rules(("prices",)), responses=1)
INBOX = Right("subscribe", "_INBOX.>")
CLOSED_INBOX = Violation(
    user="shop",
    right=INBOX,
    kind="inbox",
    said='Permissions Violation for Subscription to "_INBOX.x.*"',
    request="prices",
    rule=SHOP.rule(INBOX),
    change='allow "_INBOX_shop.>"',
    avoid='"_INBOX.>"',
    wanted=INBOX,
    line="natslab user edit shop",
)


def trial(replay, **users):
    def outcome(user, right):
        is_answer = user.responses and right == Right("publish", "_INBOX.>")
        return "allowed" if user.allows(right) else "answer" if is_answer else "refused"

    subjects = ["orders.>", "prices", "_INBOX.>"]
    outcomes = {
        name: {subject: [outcome(user, Right(op, subject)) for op in OPERATIONS] for subject in subjects}
        for name, user in users.items()
    }
    return replay.snap("permissions", Matrix(users, subjects, outcomes))


def test_each_outcome_has_its_symbol_and_card():
    replay = trial(Replay(permissions), shop=SHOP, pricer=PRICER, admin=Permissions())
    marks = replay.check("admin", "_INBOX")
    signs = {"allowed": "tick", "answer": "back", "refused": "cross"}
    assert all(f"{cell.key}/{signs[cell.outcome]}" in marks for cell in build_cells(replay.state))
    assert "card" not in marks and replay.controls == ["natslab permissions try --again"]
    by_right = {cell[:3]: cell for cell in build_cells(replay.state)}
    for right, fact in {
        ("shop", "subscribe", "orders.>"): "orders.paid",
        ("shop", "subscribe", "prices"): '"prices"',
        ("pricer", "publish", "_INBOX.>"): "allow_responses",
        ("admin", "publish", "prices"): "admin",
    }.items():
        replay.state.selection = by_right[right].key
        card = replay.check()["card"]
        assert any(fact in text for mark in card.marks for text, _ in getattr(mark, "runs", []))


def test_a_violation_stays_until_a_trial_shows_it_fixed():
    replay = Replay(permissions).snap("violation", CLOSED_INBOX).snap("violation", CLOSED_INBOX)
    replay.check("shop")
    assert len(replay.state.violations) == 1 and replay.rows[0][0] == "shop"
    assert "request" in trial(replay, shop=SHOP).check("shop")
    assert [cell.subject for cell in build_cells(replay.state) if cell.outcome == "needed"] == ["_INBOX.>"]
    assert replay.controls[-1] == CLOSED_INBOX.line
    trial(replay, shop=SHOP.with_right(INBOX)).check()
    assert not replay.state.violations
    assert [cell.subject for cell in build_cells(replay.state) if cell.opened] == ["_INBOX.>"]


def test_denied_reply_is_shown_only_for_the_chosen_user():
    answer = replace(CLOSED_INBOX, user="pricer", kind="answer", right=Right("publish", "_INBOX.>"), line="")
    replay = trial(Replay(permissions, "pricer"), shop=SHOP, pricer=Permissions(Rules(("x",))))
    replay.snap("violation", answer).snap("violation", CLOSED_INBOX).check("pricer", "timeout")
    assert replay.state.violations == [answer]


def test_simple_level_keeps_the_user_of_a_violation_in_place():
    replay = trial(Replay(permissions), a=PRICER, b=PRICER, c=PRICER, shop=SHOP)
    assert {"user/a", "user/shop"} <= simple_marks(permissions, replay.state).keys()
    replay.snap("violation", CLOSED_INBOX)
    for selection in ("", next(cell.key for cell in build_cells(replay.state) if cell.user == "shop")):
        replay.state.selection = selection
        marks = simple_marks(permissions, replay.state)
        assert {"user/shop", "card", "omission"} <= marks.keys() and "user/a" not in marks
