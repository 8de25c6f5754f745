"""Let the views observe an imported server, without changing which messages its clients receive."""

from __future__ import annotations

from collections.abc import Collection

from natslab.operations.deployment.importing.accounts import ServerAccounts, effective_permissions
from natslab.operations.deployment.importing.definition import as_map, maps_in
from natslab.servers.config.confining import allow_traces
from natslab.servers.config.overlay import login_name
from natslab.servers.config.server import LAB, TRACES, WATCHED
from natslab.servers.config.syntax import Settings


def add_tracing(server: ServerAccounts, settings: Settings, leaf_users: Collection[str]) -> None:
    """Export the watched subjects from each account in `settings`, and adjust permissions for traces.

    Traces are hidden from clients. They must pass the permissions of routes, and of the `leaf_users` as which
    leafnodes log in, because a server drops a traced message if they do not.
    """
    allow_traces(as_map(settings.get("cluster")))
    for name, account in server.accounts.items():
        exports = maps_in(account.get("exports"))
        for entry in (*maps_in(account.get("imports")), *exports):
            # Only the receiving side of a message can let its trace cross accounts.
            if ("service" in entry) == any(entry is export for export in exports):
                entry.setdefault("allow_trace", True)
        if name != server.system:
            account["exports"] = _with_watched_subjects(exports)
            for user in maps_in(account.get("users")):
                _fit_permissions(account, user, is_leaf=login_name(user) in leaf_users)


def _with_watched_subjects(exports: list[Settings]) -> list[Settings]:
    """Return an account's exports with those that LAB needs.

    The new ones are public. If several exports match an import, the server checks one of them at random, so a
    private one would sometimes refuse the user's own imports.
    """
    own = {export.get("stream"): export for export in exports}
    for subject in WATCHED:
        if own.get(subject, {}).get("accounts"):
            own[subject]["accounts"] = [*own[subject]["accounts"], LAB]
    return [*exports, *({"stream": subject} for subject in WATCHED if subject not in own)]


def _fit_permissions(account: Settings, user: Settings, *, is_leaf: bool) -> None:
    """Allow traces for a user that a leafnode logs in as, and deny subscribing to them for any other."""
    permissions = effective_permissions(account, user)
    if not is_leaf:
        permissions.setdefault("subscribe", {}).setdefault("deny", []).append(TRACES)
    if permissions:
        user["permissions"] = permissions
    if is_leaf:
        allow_traces(user)
