"""Look up the account of each user that a lab's servers accept."""

from __future__ import annotations

from typing import TYPE_CHECKING

from natslab.servers.config.overlay import GLOBAL, iter_users, login_name

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet


def find_user_accounts(fleet: Fleet) -> dict[str, str]:
    """Return {user name: account} for the lab's own users and those that `%%natslab conf` has defined."""
    configured = {
        login_name(user): account
        for server in tuple(fleet.servers.values())
        for account, user in iter_users(server.overlay)
        if account != GLOBAL
    }
    return {name: account for name, (account, _) in fleet.accounts.users.items()} | configured
