"""Overlays: a user's settings that are merged over a lab server's own."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from natslab.servers.config.keys import canonicalize as canonicalize
from natslab.servers.config.server import LEARNER
from natslab.servers.config.syntax import Settings

GLOBAL = "$G"  # the account of users that are in no other
#: Prefixed to a built-in user's name while an overlay defines a user of that name.
ALIAS_PREFIX = "natslab-"
ALIASABLE = ("app", "sys", "watcher")


def apply_overlay(base: Settings, overlay: Settings) -> Settings:
    """Return `base` with the overlay merged in, and without the built-in users that it redefines."""
    taken = taken_names(overlay)
    accounts = {
        name: account | {"users": [user for user in account["users"] if login_name(user) not in taken]}
        for name, account in base.get("accounts", {}).items()
        if taken and "users" in account
    }
    if accounts:
        base = base | {"accounts": base["accounts"] | accounts}
    return dict(merge(base, overlay))


def merge(under: Any, over: Any, block: str = "", *, revising: bool = False) -> Any:
    """Return `over` merged over `under`, without changing either. `block` is the key that holds them.

    Maps are merged, and users by name. Imports, exports and remotes are appended; other values are replaced.
    A remote replaces one with the same account and address, and an empty list removes all.
    With `revising`, both are overlays, so a user or a list of imports, exports or remotes is replaced.
    """
    if isinstance(under, dict) and isinstance(over, dict):
        return under | {
            name: merge(under.get(name), value, name, revising=revising) for name, value in over.items()
        }
    if isinstance(under, list) and isinstance(over, list):
        if block == "users":
            old, new = ({login_name(user): user for user in entries} for entries in (under, over))
            return list((old | new if revising else merge(old, new)).values())
        if block in ("imports", "exports") and not revising:
            return [*under, *(entry for entry in over if entry not in under)]
        if block == "remotes" and over and not revising:
            replaced = set().union(*map(_remote_links, over))
            return [*(remote for remote in under if not _remote_links(remote) & replaced), *over]
    return over


def find_common(overlays: Sequence[Settings]) -> Settings:
    """Return the top-level settings that all the overlays have, with equal values."""
    first, *others = overlays
    return {key: value for key, value in first.items() if all(other.get(key) == value for other in others)}


def _remote_links(remote: Any) -> set[tuple[str, str]]:
    """Return the local account and the port of each URL of a leafnode remote; a lab has only one host."""
    if not isinstance(remote, dict):
        return set()
    urls = remote.get("urls", [])
    return {
        (str(remote.get("account", GLOBAL)), str(url).rpartition(":")[2])
        for url in (urls if isinstance(urls, list) else [urls])
    }


def login_name(user: Any) -> str:
    """Return the name or the public nkey of an entry of `users`."""
    return str(user.get("user") or user.get("nkey") if isinstance(user, dict) else user)


def iter_users(settings: Settings) -> Iterator[tuple[str, Settings]]:
    """Yield (account name, entry) for each user. Malformed entries are left for the server to refuse."""
    for name, account in {GLOBAL: settings.get("authorization"), **settings.get("accounts", {})}.items():
        entries = account.get("users") if isinstance(account, dict) else None
        if isinstance(entries, list):
            yield from ((name, user) for user in entries if isinstance(user, dict))


def taken_names(overlay: Settings) -> set[str]:
    """Return the names of the built-in users (app, sys, watcher) that the overlay redefines.

    An entry for `app` in the learner's account without a password only extends the built-in user.
    """
    return {
        name
        for account, user in iter_users(overlay)
        if (name := login_name(user)) in ALIASABLE
        and (name != "app" or account != LEARNER or "password" in user)
    }
