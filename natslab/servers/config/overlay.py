"""An overlay: a user's settings, laid over the lab's own."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab.servers.config.keys import canonical as canonical
from natslab.servers.config.server import LEARNER
from natslab.servers.config.syntax import Settings

GLOBAL = "$G"  # the account of users that are in no other
#: Put before the name of one of the lab's own users while an overlay has a user of that name.
ALIAS_PREFIX = "natslab-"
ALIASABLE = ("app", "sys", "watcher")


def applied(base: Settings, overlay: Settings) -> Settings:
    """Return `base` with the overlay merged in, and without the lab's users whose names it takes."""
    taken = taken_names(overlay)
    accounts = {
        name: account | {"users": [user for user in account["users"] if login_name(user) not in taken]}
        for name, account in base.get("accounts", {}).items()
        if taken and "users" in account
    }
    if accounts:
        base = base | {"accounts": base["accounts"] | accounts}
    return dict(merged(base, overlay))


def merged(under: Any, over: Any, block: str = "", *, revising: bool = False) -> Any:
    """`over` laid over `under`: maps merge, users go by name; imports, exports and remotes are added.

    A remote replaces one for the same account and address, and an empty list of remotes removes all.
    `revising`: both are overlays, so a user, or a list of imports, exports or remotes, is replaced.
    """
    if isinstance(under, dict) and isinstance(over, dict):
        return under | {
            name: merged(under.get(name), one, name, revising=revising) for name, one in over.items()
        }
    if isinstance(under, list) and isinstance(over, list):
        if block == "users":
            old, new = ({login_name(one): one for one in entries} for entries in (under, over))
            return list((old | new if revising else merged(old, new)).values())
        if block in ("imports", "exports") and not revising:
            return [*under, *(one for one in over if one not in under)]
        if block == "remotes" and over and not revising:
            replaced = set().union(*map(_remote_links, over))
            return [*(remote for remote in under if not _remote_links(remote) & replaced), *over]
    return over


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


def users(settings: Settings) -> Iterator[tuple[str, Settings]]:
    """Yield the account and the entry of each user. Malformed entries are left for the server to refuse."""
    for name, account in {GLOBAL: settings.get("authorization"), **settings.get("accounts", {})}.items():
        entries = account.get("users") if isinstance(account, dict) else None
        if isinstance(entries, list):
            yield from ((name, user) for user in entries if isinstance(user, dict))


def taken_names(overlay: Settings) -> set[str]:
    """Return the names of the lab's own users that the overlay gives to users of its own.

    An entry for `app` in the learner's account that has no password only adds to the lab's user.
    """
    return {
        name
        for account, user in users(overlay)
        if (name := login_name(user)) in ALIASABLE
        and (name != "app" or account != LEARNER or "password" in user)
    }
