"""From the server's "Permissions Violation" to the rule that refused, and the smallest change."""

from __future__ import annotations

import contextlib
import re

from msgspec.structs import replace

from natslab._util.files import load_json
from natslab._util.subjects import matches
from natslab._util.text import command, listed
from natslab.clients.connection import Plain
from natslab.clients.usage import Usage
from natslab.servers.config.server import TRACES
from natslab.sources.permissions.patterns import inbox_of, lasting
from natslab.sources.permissions.users import NAMELESS, User
from natslab.tape.permissions import INBOX, Permissions, Right, Violation

QUOTED = r'("(?:[^"\\]|\\.)*")'
_SAID = re.compile(rf"for (Publish|Subscription) to {QUOTED}(?: using queue {QUOTED})?", re.IGNORECASE)


def refused(said: str) -> Right:
    """What the server's words are about."""
    found = _SAID.search(said)
    assert found is not None, "clients keep only these"
    subject, queue = (unquoted(text or '""') for text in found.groups()[1:])
    return Right("publish" if found[1].lower() == "publish" else "subscribe", subject, queue)


def unquoted(text: str) -> str:
    """What a server wrote in quotes."""
    with contextlib.suppress(ValueError):
        return str(load_json(text))
    return text[1:-1]


def explain(said: str, client: Plain, user: User) -> Violation:
    """The violation of which the server told that client."""
    return _explained(said, user, getattr(client, "label", ""), client.usage, client.inbox_prefix)


def explain_logged(said: str, client: str, user: User) -> Violation:
    """The same where only the client's name is known: an inbox is told by how it begins."""
    first = refused(said).subject.partition(".")[0]
    return _explained(said, user, client, Usage(), first if first.startswith(INBOX) else INBOX)


def _explained(said: str, user: User, client: str, usage: Usage, inbox_prefix: str) -> Violation:
    exact = refused(said)
    right = replace(exact, subject=lasting(exact.subject, usage.published))
    rule = user.permissions.rule(exact) if user.permissions else ""
    found = Violation(
        user=user.name,
        client=client,
        right=right,
        wanted=right,
        said=said,
        rule=rule and f"{rule}{user.origin}",
    )
    if exact.operation == "subscribe" and matches(TRACES, exact.subject):
        return replace(found, rule=f"a lab keeps {TRACES} for its traces", change="take another subject")
    inbox = replace(exact, subject=inbox_of(exact.subject))
    unique = right != exact
    if exact.operation == "subscribe" and unique and exact.subject.startswith(f"{inbox_prefix}."):
        found = replace(found, kind="inbox", right=inbox, wanted=inbox, request=lasting(usage.request))
    elif exact.subject in usage.inboxes.values():  # its own, where it has a trace sent: no answer
        found = replace(found, right=inbox, wanted=inbox)
    elif exact.operation == "publish" and (
        usage.answers(exact.subject) or (unique and exact.subject.startswith(INBOX))
    ):
        found = replace(found, kind="answer", right=inbox, wanted=inbox)
    return advised(found, user if rule else replace(user, permissions=None))


def advised(found: Violation, user: User) -> Violation:
    """The same with the smallest change to what that user may do."""
    before, steps = user.permissions, []
    if found.kind == "inbox" and found.right.subject == f"{INBOX}.>":
        prefix = private_inbox(user)
        avoid = f'"{INBOX}.>": with that {user.name} could read the answers to everybody in its account'
        found = replace(found, wanted=Right("subscribe", f"{prefix}.>"), avoid=avoid)
        steps = [f"connect with the inbox prefix {prefix}"]
    if found.kind == "answer":
        avoid = f'"{found.right.subject}": with that {user.name} could send answers that it was not asked for'
        found = replace(found, avoid=avoid)
        if before and before.responses:
            rule = f"allow_responses has run out for this request (max: {before.responses}, or its time)"
            return replace(found, rule=rule, change="raise max or expires of allow_responses")
        steps = ["set allow_responses"]
    if before is None:
        allow = [] if found.kind == "answer" else [f"allow it to {found.wanted}"]
        return replace(found, change=listed([*allow, *steps]))
    after = changed(before, found)
    line = command("natslab permissions allow", user.name) if user.editable and after != before else ""
    return replace(found, change=listed([*_steps(before, after, found.wanted), *steps]), line=line)


def changed(before: Permissions, found: Violation) -> Permissions:
    """After the smallest change for that violation."""
    if found.kind != "answer":
        return before.allowing(found.wanted)
    if before.responses:
        return before
    rules = before.publish
    # allow_responses makes a missing allow list an empty one, which would take away all else.
    allow = rules.allow or (() if ">" in rules.deny else (">",))
    return replace(before.with_rules("publish", allow, rules.deny), responses=1)


def private_inbox(user: User) -> str:
    """The inbox prefix that the user has for itself, or one that it could have."""
    allowed = user.permissions.subscribe.allow if user.permissions else ()
    own = (one[:-2] for one in allowed if re.fullmatch(rf"{INBOX}[^*> ]+\.>", one))
    return next(own, f"{INBOX}_" + re.sub(r"[^\w-]", "_", "me" if user.name == NAMELESS else user.name))


def _steps(before: Permissions, after: Permissions, right: Right) -> list[str]:
    operation = right.operation
    old, new = before.rules(operation), after.rules(operation)
    if ">" in old.deny and old != new:
        return [f"replace that by {operation}: {new}"]
    steps = [f'add "{one}" to the {operation} allow list' for one in new.allow if one not in old.allow]
    for one in old.deny:
        if one not in new.deny:
            wider = "" if one == right.entry else " (and deny by name what else it kept closed)"
            steps.append(f'take "{one}" off the {operation} deny list{wider}')
    return steps
