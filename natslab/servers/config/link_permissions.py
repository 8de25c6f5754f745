"""Find the permissions of a link between servers that make it drop every traced message.

A server drops a message that arrives over a route or a leafnode connection if that link may not carry the
message's trace. `confining.allow_traces` extends allow lists, but a deny rule cannot have an exception.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import unquote, urlsplit

from natslab._util.subjects import covers, overlaps
from natslab.servers.config.overlay import GLOBAL, iter_users, login_name
from natslab.servers.config.server import TRACES
from natslab.servers.config.syntax import Settings

_TRACE_SUBJECTS = TRACES.replace(">", "*.*")  # the numbers of a client and of its message


def find_trace_blocker(servers: Mapping[str, Settings]) -> str:
    """Return a phrase for a link that passes some messages, but not traced ones; "" if there is none.

    `servers` has the canonical settings of each server, by name.
    """
    remotes = [(name, remote) for name, settings in servers.items() for remote in _iter_remotes(settings)]
    for name, remote in remotes:
        if any(_blocks({"deny": remote.get(key)}) for key in ("deny_imports", "deny_exports")):
            return f"a leafnode remote of {name}"
    logins = {_find_user(url) for _, remote in remotes for url in _as_list(remote.get("urls"))}
    has_nkeys = any("seed" in remote for _, remote in remotes)
    for name, settings in servers.items():
        cluster = settings.get("cluster", {})
        if _any_blocks(
            cluster.get("permissions", cluster.get("authorization", {}).get("default_permissions"))
        ):
            return f"the routes of {name}"
        for account, user in iter_users(settings) if "listen" in settings.get("leafnodes", {}) else ():
            owner = settings["authorization"] if account == GLOBAL else settings["accounts"][account]
            is_leaf = login_name(user) in logins or (has_nkeys and "nkey" in user)
            if is_leaf and _any_blocks(user.get("permissions", owner.get("default_permissions"))):
                return f"the leafnode user {login_name(user)}"
    return ""


def _iter_remotes(settings: Settings) -> Iterator[Settings]:
    """Yield the leafnode remotes of a server."""
    yield from (r for r in _as_list(settings.get("leafnodes", {}).get("remotes")) if isinstance(r, dict))


def _find_user(url: object) -> str:
    """Return the user name in a URL; "" if it has none."""
    try:
        return unquote(urlsplit(str(url)).username or "")
    except ValueError:
        return ""


def _any_blocks(permissions: object) -> bool:
    """Return whether the publish or the subscribe rule of these permissions blocks traces."""
    rules = permissions if isinstance(permissions, dict) else {}
    return _blocks(rules.get("publish")) or _blocks(rules.get("subscribe"))


def _blocks(rule: object) -> bool:
    """Return whether a rule, or a bare allow list, excludes the trace subjects but not every subject."""
    lists = rule if isinstance(rule, dict) else {"allow": rule}
    allowed, denied = (list(map(str, _as_list(lists.get(kind)))) for kind in ("allow", "deny"))
    if ">" in denied:
        return False
    is_allowed = not allowed or any(covers(subject, TRACES) for subject in allowed)
    return not is_allowed or any(overlaps(subject, _TRACE_SUBJECTS) for subject in denied)


def _as_list(value: Any) -> list[Any]:
    """Return a setting that may be one value or a list as a list."""
    return value if isinstance(value, list) else [value] if value else []
