"""Recover a server's settings as its user meant them, without what natslab adds to run and observe it."""

from __future__ import annotations

import copy
from typing import TYPE_CHECKING

from natslab.operations.deployment.importing.definition import as_list, maps_in
from natslab.operations.deployment.importing.topology import ImportedTopology
from natslab.servers.config import forwarding, overlay
from natslab.servers.config.server import LAB, TRACES, WATCHED
from natslab.servers.config.syntax import Settings

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

#: Block -> the keys that the lab sets for its own convenience. They are kept only if the user set them.
_TUNED = {
    "": ("lame_duck_duration", "lame_duck_grace_period", "logtime_utc", "log_size_limit"),
    "jetstream": (),
    "authorization": ("timeout",),
    "cluster": ("pool_size", "compression", "no_advertise"),
    "gateway": (),
    "leafnodes": ("compression", "reconnect", "no_advertise"),
    "websocket": (),
    "mqtt": (),
}
#: Addresses and paths that depend on where a server runs; an export sets those that it needs.
_LOCATIONS = (
    "listen port host advertise client_advertise store_dir log_file log_size_limit log_max_num pid_file "
    "ports_file_dir prof_port http_base_path routes gateways"
).split()
#: An imported lab rearranges these, and later commands may change them, so the lab's values are used.
_IDENTITY = ("accounts", "authorization", "system_account", "no_system_account", "mappings")


def block_of(settings: Settings, name: str) -> Settings:
    """Return the map under `name`, the settings themselves for "", or a new empty map if there is none."""
    block = settings.get(name) if name else settings
    return block if isinstance(block, dict) else {}


def user_settings(fleet: Fleet, name: str) -> Settings:
    """Return what the user's own files and `%%natslab conf` cells set for a server."""
    topology, from_files = fleet.topology, {}
    if isinstance(topology, ImportedTopology):  # a server that was added later copies one of its cluster
        members = (name, *topology.clusters.get(topology.cluster_of(name), ()))
        from_files = next(
            (topology.definitions[n].settings for n in members if n in topology.definitions), {}
        )
    return dict(copy.deepcopy(overlay.merge(from_files, fleet.server(name).overlay)))


def without_internals(fleet: Fleet, name: str) -> tuple[Settings, set[str]]:
    """Return a server's settings without lab internals, and the names of the blocks that have a listener.

    Listeners have no addresses. Leafnode remotes still have the lab's URLs, and secrets their values.
    """
    settings, own = copy.deepcopy(fleet.server(name).settings), user_settings(fleet, name)
    listeners = {key for key in _TUNED if key and block_of(settings, key).keys() & {"listen", "port"}}
    for key, tuned in _TUNED.items():
        if isinstance(settings.get(key), dict) or not key:
            kept = (*_IDENTITY, *_TUNED) if not key else ("user", "password", "token", "users", "remotes")
            _restore(block_of(settings, key), block_of(own, key), tuned, kept)
    own_remotes = maps_in(block_of(own, "leafnodes").get("remotes"))
    remotes = maps_in(block_of(settings, "leafnodes").get("remotes"))
    if len(own_remotes) > len(remotes) and isinstance(fleet.topology, ImportedTopology):  # it dropped some
        own_remotes = [own_remotes[remote.position] for remote in fleet.topology.plans[name].remotes]
    for index, remote in enumerate(remotes):
        same = own_remotes[index] if len(own_remotes) == len(remotes) else {}
        _restore(remote, same, ("compression",), ("urls", "account", "proxy"))
        scheme, has_scheme, _ = str(next(iter(as_list(same.get("urls"))), "")).partition("://")
        if has_scheme and scheme in ("tls", "ws", "wss"):  # the lab's links are always plain TCP
            remote["urls"] = [f"{scheme}://{url.split('://')[-1]}" for url in as_list(remote["urls"])]
    _remove_observer(settings, own)
    _restore_permissions(settings, own, fleet.topology.imported)
    _remove_aliases(settings, own, fleet.topology.imported)
    for block in (block_of(settings, key) for key in _TUNED):
        if block.get("authorization") == {}:
            del block["authorization"]
    return settings, listeners


def _restore(block: Settings, own: Settings, tuned: tuple[str, ...], kept: tuple[str, ...]) -> None:
    """Remove a block's `tuned` keys and locations, and add what the user set in `own`, except for `kept`."""
    for key in tuned:
        block.pop(key, None)
    block_of(block, "tls").pop("timeout", None)
    if own_tls := block_of(own, "tls"):
        lab_tls = block_of(block, "tls")
        block["tls"] = own_tls if own_tls.keys() & {"cert_file", "certs"} else lab_tls | own_tls
    block |= {key: value for key, value in own.items() if key not in block and key not in kept}
    for key in _LOCATIONS:
        block.pop(key, None)


def _remove_observer(settings: Settings, own: Settings) -> None:
    """Remove the account LAB, the exports and imports that natslab added, and its flags for traces."""
    accounts, own_accounts = block_of(settings, "accounts"), block_of(own, "accounts")
    accounts.pop(LAB, None)
    if LAB in own_accounts:
        accounts[LAB] = own_accounts[LAB]
    for name, account in accounts.items():
        for key in ("exports", "imports"):
            written = maps_in(block_of(own_accounts, name).get(key))
            shared = []
            for entry in maps_in(account.pop(key, None)):
                if entry in written:
                    shared.append(entry)
                elif entry == forwarding.api_entries(settings.get("system_account"))[key]:
                    continue
                elif entry.get("stream") in WATCHED:  # natslab added it, or added LAB to the user's
                    is_for_lab = entry.get("accounts", [LAB])[-1] == LAB
                    original = entry | {"accounts": entry.get("accounts", [])[:-1]}
                    shared += [original] * (original in written) if is_for_lab else [entry]
                else:
                    shared.append({field: value for field, value in entry.items() if field != "allow_trace"})
            if shared:
                account[key] = shared


def _restore_permissions(settings: Settings, own: Settings, imported: bool) -> None:
    """Remove the permissions that natslab added for its traces and for its own system user."""
    _remove_permission(block_of(settings, "cluster"), "permissions", TRACES)
    own_users = {(account, overlay.login_name(user)): user for account, user in overlay.iter_users(own)}
    for account, user in overlay.iter_users(settings):
        original = own_users.get((account, overlay.login_name(user)))
        if imported and original:  # the import copied the account's default permissions into the user
            user.pop("permissions", None)
            user |= {key: value for key, value in original.items() if key == "permissions"}
        _remove_permission(user, "permissions", TRACES)
        if account == settings.get("system_account") and "permissions" not in (original or {}):
            _remove_permission(user, "permissions", "$NRG.>")


def _remove_permission(owner: Settings, key: str, subject: str) -> None:
    """Remove `subject` from the lists under `owner[key]`, and then the maps and lists that it left empty."""
    value = owner.get(key)
    if isinstance(value, list) and subject in value:
        value[:] = [item for item in value if item != subject]
    elif isinstance(value, dict) and value:
        for name in list(value):
            _remove_permission(value, name, subject)
    else:
        return
    if not value:
        del owner[key]


def _remove_aliases(settings: Settings, own: Settings, imported: bool) -> None:
    """Remove the users that natslab added under its own names, such as natslab-app.

    An imported lab has such users in place of anonymous clients and leafnodes. Those stay, as "app" and
    "leaf", because nothing could connect without them.
    """
    accounts, own_accounts = block_of(settings, "accounts"), block_of(own, "accounts")
    has_global_users = bool(block_of(own, "authorization").keys() & {"user", "users"})
    taken = {overlay.login_name(user) for _, user in overlay.iter_users(settings)}
    renamed = {
        overlay.ALIAS_PREFIX + role: f"default-{role}" if role in taken else role for role in ("app", "leaf")
    }
    for name, account in accounts.items():
        has_users = "users" in block_of(own_accounts, name) if name in own_accounts else has_global_users
        for user in list(maps_in(account.get("users"))):
            login = overlay.login_name(user)
            if imported and login in renamed and (login.endswith("leaf") or not has_users):
                user["user"] = renamed[login]
            elif login.startswith(overlay.ALIAS_PREFIX):
                account["users"].remove(user)
        if account.get("users") == []:
            del account["users"]
    for remote in maps_in(block_of(settings, "leafnodes").get("remotes")):
        alias = f"{overlay.ALIAS_PREFIX}leaf"
        urls = as_list(remote.get("urls"))
        remote["urls"] = [str(url).replace(f"//{alias}:", f"//{renamed[alias]}:") for url in urls]
    if imported and (callout := block_of(block_of(settings, "authorization"), "auth_callout")):
        remaining = {overlay.login_name(user) for _, user in overlay.iter_users(settings)}
        exempt = (renamed.get(login, login) for login in as_list(callout.get("auth_users")))
        callout["auth_users"] = [login for login in exempt if login in remaining]
