"""Whose permissions are which: from a server's configuration, from JWTs, or from the auth callout's grant."""

from __future__ import annotations

import contextlib
import itertools
import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from msgspec import Struct
from msgspec.structs import replace

from natslab.clients.connection import Plain
from natslab.errors import CommandError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import callout
from natslab.servers.config.server import LAB, SYS, TRACES
from natslab.servers.process.server import Server
from natslab.tape.permissions import OPERATIONS, Permissions, first

if TYPE_CHECKING:
    from natslab.auth.logins.decision import Decision

Json = dict[str, Any]
NAMELESS = "This user"

_TEMPLATE = re.compile(r"\{\{\s*(account-)?(name|subject|tag)\((.*?)\)\s*\}\}", re.IGNORECASE)


class User(Struct, frozen=True):
    """Who is logged in. `permissions` is None where they cannot be read."""

    name: str = NAMELESS
    permissions: Permissions | None = None
    origin: str = ""  # where they stand if not with the user, to follow a rule: " (in the role sensor)"
    editable: bool = False  # they are those of `%natslab user add`


def of_lab(fleet: Fleet) -> dict[str, User]:
    """The users outside natslab's own accounts."""
    server = next(iter(fleet.servers.values()))
    if fleet.operator is None:
        own = (SYS, LAB, callout.ACCOUNT) if fleet.callout else (SYS, LAB)
        found = [user for account, user in _configured(fleet, server) if account not in own]
    else:
        tokens = [one.token for one in fleet.operator.signed() if one.kind == "user"]
        found = [user for token in tokens if (user := _signed(token, server)).name not in ("sys", "watcher")]
    if fleet.callout:
        found += [_granted(one) for one in tuple(fleet.callout.decisions) if one.outcome == "granted"]
    return {user.name: _as_written(user, fleet) for user in found if user.permissions is not None}


def of_client(client: Plain, fleet: Fleet | None) -> User:
    """The user of a connection. Of a server outside the lab only its own JWT can tell."""
    servers = fleet.servers.values() if fleet else ()
    server = next((one for one in servers if one.id == client._server_info.get("server_id")), None)
    shown = client.identity
    found = _signed(shown["jwt"], server) if "jwt" in shown else User(shown.get("user", NAMELESS))
    if fleet is None or server is None:
        return found
    decision = fleet.callout.decision(server.id, client._server_info["client_id"]) if fleet.callout else None
    if decision is not None:
        return _as_written(_granted(decision), fleet)
    if "jwt" not in shown:
        name = (
            shown.get("user")
            or fleet.names.name(shown.get("nkey", ""))
            or server.settings.get("no_auth_user")
        )
        found = next((user for _, user in _configured(fleet, server) if user.name == name), found)
    return _as_written(found, fleet)


def _as_written(user: User, fleet: Fleet) -> User:
    """Without the rule that keeps the lab's traces from everybody."""
    if user.permissions is None:
        return user
    rules = user.permissions.subscribe
    may = user.permissions.with_rules("subscribe", rules.allow, (one for one in rules.deny if one != TRACES))
    if user.name not in fleet.accounts.users or user.name in ("app", "sys", "watcher") or user.origin:
        return replace(user, permissions=may)
    own = fleet.accounts.user(user.name)[1]
    added = Permissions(responses=int(own.allow_responses))
    added = added.with_rules("publish", own.publish_allow, own.publish_deny)
    added = added.with_rules("subscribe", own.subscribe_allow, own.subscribe_deny)
    return replace(user, permissions=may, editable=may == added)


def _granted(decision: Decision) -> User:
    return User(decision.user, Permissions.read(decision.permissions), " (in the auth callout's grant)")


def _configured(fleet: Fleet, server: Server) -> Iterator[tuple[str, User]]:
    settings = server.settings
    blocks = {"": first(settings, "authorization"), **(first(settings, "accounts") or {})}
    for account, block in blocks.items():
        default = first(block, "default_permissions", "default_permission", "permissions")
        for one in first(block, "users") or ():
            name = str(first(one, "user", "username") or fleet.names.name(first(one, "nkey")))
            own = first(one, "permissions", "permission", "authorization")
            if own is None and default:
                yield account, User(name, Permissions.read(default), " (in default_permissions)")
            else:
                yield account, User(name, Permissions.read(own))


def _signed(token: str, server: Server | None) -> User:
    from natslab.auth import claims  # other labs need no cryptography

    try:
        user, account = claims.read(token), None
    except CommandError:  # of an older format, which servers still take
        return User()
    name, own = user.get("name") or NAMELESS, Permissions.read(user["nats"])
    if own != Permissions():
        return User(name, own)
    if server is not None:
        # The resolver's copy: what was edited and not pushed does not count.
        key = user["nats"].get("issuer_account") or user["iss"]
        with contextlib.suppress(OSError, CommandError):
            account = claims.read((server.config.log.parent / "accounts" / f"{key}.jwt").read_text("utf-8"))
    if account is None:
        return User(name)
    for scope in account["nats"].get("signing_keys") or ():
        if isinstance(scope, dict) and scope["key"] == user["iss"]:
            may = _scoped(Permissions.read(scope.get("template")), user, account)
            return User(name, may, f" (in the scoped signing key {scope.get('role', 'that signed it')})")
    default = Permissions.read(account["nats"].get("default_permissions"))
    return User(name, default, "" if default == own else " (in the account's default permissions)")


def _scoped(template: Permissions, user: Json, account: Json) -> Permissions:
    """With the user's own for {{name()}}, {{tag(x)}} and the like."""

    def values(found: re.Match[str]) -> list[str]:
        whose, what, tag = account if found[1] else user, found[2].lower(), f"{found[3].lower()}:"
        if what == "tag":
            return [one.removeprefix(tag) for one in whose["nats"].get("tags", ()) if one.startswith(tag)]
        return [whose.get("name" if what == "name" else "sub", "")]

    def filled(entries: Iterable[str]) -> Iterator[str]:
        for entry in entries:
            gaps = {found[0]: values(found) for found in _TEMPLATE.finditer(entry)}
            for choice in itertools.product(*gaps.values()):
                text = entry
                for gap, value in zip(gaps, choice, strict=True):
                    text = text.replace(gap, value)
                yield text

    for operation in OPERATIONS:
        rules = template.rules(operation)
        allow = list(filled(rules.allow))
        template = template.with_rules(
            operation, allow, [">"] if rules.allow and not allow else filled(rules.deny)
        )
    return template
