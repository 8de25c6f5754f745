"""Explain a server's "Permissions Violation": find the rule that caused it, and the smallest fix."""

from __future__ import annotations

import contextlib
import re

from msgspec.structs import replace

from natslab._util.files import load_json
from natslab._util.subjects import matches
from natslab._util.text import command, join_names
from natslab.clients.connection import BaseClient
from natslab.clients.usage import Usage
from natslab.servers.config.server import TRACES
from natslab.sources.permissions.patterns import generalize, inbox_pattern
from natslab.sources.permissions.users import NAMELESS, User
from natslab.tape.permissions import INBOX, Permissions, Right, Violation

QUOTED = r'("(?:[^"\\]|\\.)*")'
_VIOLATION = re.compile(rf"for (Publish|Subscription) to {QUOTED}(?: using queue {QUOTED})?", re.IGNORECASE)


def parse_violation(error: str) -> Right:
    """Return the right (operation, subject, queue) named in a server's permissions violation text.

    Raises AssertionError for any other text.
    """
    match = _VIOLATION.search(error)
    assert match is not None, "clients record only matching errors"
    subject, queue = (unquote(text or '""') for text in match.groups()[1:])
    return Right("publish" if match[1].lower() == "publish" else "subscribe", subject, queue)


def unquote(text: str) -> str:
    """Return a quoted string from a server's message without its quotes and escapes."""
    with contextlib.suppress(ValueError):
        return str(load_json(text))
    return text[1:-1]


def explain(error: str, client: BaseClient, user: User) -> Violation:
    """Return the explained Violation for the error text that a server sent to `client`."""
    return _build_violation(error, user, getattr(client, "label", ""), client.usage, client.inbox_prefix)


def explain_logged(error: str, client: str, user: User) -> Violation:
    """Return the explained Violation for a logged error, where only the client's name is known.

    The client's inbox prefix is guessed from the subject's first token.
    """
    first = parse_violation(error).subject.partition(".")[0]
    return _build_violation(error, user, client, Usage(), first if first.startswith(INBOX) else INBOX)


def _build_violation(error: str, user: User, client: str, usage: Usage, inbox_prefix: str) -> Violation:
    """Return a Violation with the generalised subject, the refusing rule, its kind and a suggested fix."""
    exact = parse_violation(error)
    right = replace(exact, subject=generalize(exact.subject, usage.published))
    rule = user.permissions.rule(exact) if user.permissions else ""
    violation = Violation(
        user=user.name,
        client=client,
        right=right,
        wanted=right,
        said=error,
        rule=rule and f"{rule}{user.origin}",
    )
    if exact.operation == "subscribe" and matches(TRACES, exact.subject):
        return replace(
            violation, rule=f"a lab reserves {TRACES} for its message traces", change="use another subject"
        )
    inbox = replace(exact, subject=inbox_pattern(exact.subject))
    unique = right != exact
    if exact.operation == "subscribe" and unique and exact.subject.startswith(f"{inbox_prefix}."):
        violation = replace(
            violation, kind="inbox", right=inbox, wanted=inbox, request=generalize(usage.last_request)
        )
    elif exact.subject in usage.inboxes.values():  # its own inbox, as a trace destination: not a reply
        violation = replace(violation, right=inbox, wanted=inbox)
    elif exact.operation == "publish" and (
        usage.is_reply(exact.subject) or (unique and exact.subject.startswith(INBOX))
    ):
        violation = replace(violation, kind="answer", right=inbox, wanted=inbox)
    return with_advice(violation, user if rule else replace(user, permissions=None))


def with_advice(violation: Violation, user: User) -> Violation:
    """Return a copy of `violation` with the smallest fix for `user`: `change`, `avoid` and a command.

    The command (`line`) is set only for an editable user. If allow_responses has run out, `rule` says so.
    """
    before, steps = user.permissions, []
    if violation.kind == "inbox" and violation.right.subject == f"{INBOX}.>":
        prefix = private_inbox(user)
        avoid = f'"{INBOX}.>", which would let {user.name} read the replies to every client in its account'
        violation = replace(violation, wanted=Right("subscribe", f"{prefix}.>"), avoid=avoid)
        steps = [f"connect with the inbox prefix {prefix}"]
    if violation.kind == "answer":
        avoid = f'"{violation.right.subject}", which would let {user.name} send unsolicited replies'
        violation = replace(violation, avoid=avoid)
        if before and before.responses:
            rule = (
                "allow_responses no longer covers this request (it expired, or reached max: "
                f"{before.responses})"
            )
            return replace(violation, rule=rule, change="raise max or expires in allow_responses")
        steps = ["set allow_responses"]
    if before is None:
        allow = [] if violation.kind == "answer" else [f"allow it to {violation.wanted}"]
        return replace(violation, change=join_names([*allow, *steps]))
    after = fix_permissions(before, violation)
    line = command("natslab permissions allow", user.name) if user.editable and after != before else ""
    return replace(
        violation, change=join_names([*_describe_changes(before, after, violation.wanted), *steps]), line=line
    )


def fix_permissions(before: Permissions, violation: Violation) -> Permissions:
    """Return `before` with the smallest change that fixes the violation; unchanged if none is needed."""
    if violation.kind != "answer":
        return before.with_right(violation.wanted)
    if before.responses:
        return before
    rules = before.publish
    # allow_responses makes a missing allow list an empty one, which would take away all else.
    allow = rules.allow or (() if ">" in rules.deny else (">",))
    return replace(before.with_rules("publish", allow, rules.deny), responses=1)


def private_inbox(user: User) -> str:
    """Return the private inbox prefix that the user may subscribe to, or else a suggested "_INBOX_<name>"."""
    allowed = user.permissions.subscribe.allow if user.permissions else ()
    prefixes = (entry[:-2] for entry in allowed if re.fullmatch(rf"{INBOX}[^*> ]+\.>", entry))
    return next(prefixes, f"{INBOX}_" + re.sub(r"[^\w-]", "_", "me" if user.name == NAMELESS else user.name))


def _describe_changes(before: Permissions, after: Permissions, right: Right) -> list[str]:
    """Return instructions, as phrases, for changing the lists of `right`'s operation from before to after."""
    operation = right.operation
    old, new = before.rules(operation), after.rules(operation)
    if ">" in old.deny and old != new:
        return [f"replace that rule with {operation}: {new}"]
    steps = [f'add "{entry}" to the {operation} allow list' for entry in new.allow if entry not in old.allow]
    for entry in old.deny:
        if entry not in new.deny:
            wider = (
                "" if entry == right.entry else " (and explicitly deny the other subjects that it covered)"
            )
            steps.append(f'remove "{entry}" from the {operation} deny list{wider}')
    return steps
