"""Keep a server without JetStream forwarding JetStream requests to its peers that have it.

nats-server adds the imports for that when it starts, but drops them at each reload, such as that of `user
add`. Imports that are in its configuration survive a reload.
"""

from __future__ import annotations

from natslab.servers.config.overlay import merge
from natslab.servers.config.syntax import Settings

_API = "$JS.API.>"
_DISABLED = ("none", "false", "disabled", "disable")


def api_entries(system: object) -> dict[str, Settings]:
    """Return the entry for the system account's "exports", and the one for another account's "imports"."""
    shared = {"service": {"account": system, "subject": _API}, "share": True}  # JetStream needs the caller
    return {"exports": {"service": _API}, "imports": shared}


def with_jetstream_imports(settings: Settings) -> Settings:
    """Return a copy of canonical settings in which each account with JetStream imports its API, once."""
    system = settings.get("system_account")
    if system not in settings.get("accounts", {}):  # in a text that replaces the whole configuration
        return settings
    entries = api_entries(system)
    accounts = {
        name: {"imports": [entries["imports"]]}
        for name, account in settings["accounts"].items()
        if str(account.get("jetstream")).lower() not in _DISABLED
    }
    return dict(merge(settings, {"accounts": accounts | {system: {"exports": [entries["exports"]]}}}))
