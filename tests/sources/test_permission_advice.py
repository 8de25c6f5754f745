"""The smallest change that natslab suggests for a violation, and the notes on least privilege."""

import pytest

from natslab.clients.usage import Usage
from natslab.errors import LabError
from natslab.loop import run
from natslab.sources.permissions import least_privilege
from natslab.sources.permissions.users import User
from natslab.sources.permissions.violations import explain_logged, fix_permissions
from natslab.tape.permissions import Permissions, Right, Rules
from tests.kit.wording import mentions, stable

INBOX = "_INBOX.Zk3Qx9TbV7mW2pLr5YdHc1.Jn8Bv4XsK6gF0tRw3ZqPa9"
NEWS = Rules(("news",))


def violation(operation, subject, permissions):
    report = f'Permissions Violation for {operation} to "{subject}"'
    return explain_logged(report, "app", User("ann", permissions, editable=True))


@pytest.mark.parametrize(
    ("operation", "subject", "permissions", "kind"),
    [
        pytest.param("Publish", "orders", Permissions(NEWS), "", id="not allowed"),
        pytest.param("Publish", "orders", Permissions(Rules(deny=("orders",))), "", id="denied"),
        pytest.param("Publish", "orders.eu", Permissions(Rules(deny=("orders.*",))), "", id="denied widely"),
        pytest.param("Publish", "orders", Permissions(Rules(deny=(">",))), "", id="all denied"),
        pytest.param("Publish", "orders", None, "", id="rules unknown"),
        pytest.param("Subscription", INBOX, Permissions(subscribe=NEWS), "inbox", id="inbox"),
        pytest.param("Publish", INBOX, Permissions(NEWS), "answer", id="reply"),
        pytest.param("Publish", INBOX, Permissions(NEWS, responses=1), "answer", id="second reply"),
    ],
)
def test_advice_for_each_kind_of_violation(operation, subject, permissions, kind, snapshot):
    advice = violation(operation, subject, permissions)
    assert (advice.kind if advice.kind in ("inbox", "answer") else "") == kind
    assert [advice.rule, advice.change, advice.avoid, advice.line] == snapshot
    if permissions and kind != "answer":
        assert fix_permissions(permissions, advice).allows(advice.wanted)


@pytest.mark.parametrize(("before", "after"), [(0, 1), (3, 3)])
def test_allowing_replies_keeps_what_was_allowed(before, after):
    permissions = Permissions(Rules(deny=("_INBOX.>",)), responses=before)
    widened = fix_permissions(permissions, violation("Publish", INBOX, Permissions(NEWS)))
    assert widened.responses == after
    assert before or widened.allows(Right("publish", "orders"))


@pytest.mark.slow
def test_least_privilege_notes_what_its_command_cannot_express(snapshot):
    usage = Usage()
    usage.record_subscription("prices", "", "_INBOX")
    usage.record_subscription(INBOX, "", "_INBOX")
    usage.max_responses, usage.complete = 2, False
    needs = run(least_privilege.derive_needs("pricer", usage))
    assert needs.permissions.responses == 2 and mentions(needs.notes[0], "_INBOX_pricer")
    assert needs.notes == snapshot


def test_too_many_permissions_are_not_tried(snapshot):
    usage = Usage()
    for first in "abcdefghijk":
        for second in "abcdefghij":
            usage.record_publish(first + second)
    with pytest.raises(LabError) as caught:
        run(least_privilege.derive_needs("chatty", usage))
    assert mentions(caught.value, "chatty", 110)
    assert stable(caught.value) == snapshot
