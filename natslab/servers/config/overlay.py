"""An overlay: a person's settings, laid over the lab's own and confined to loopback."""

from __future__ import annotations

import copy
import secrets
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

from natslab import secrecy
from natslab.errors import LabError
from natslab.servers.config.links import RANDOM
from natslab.servers.config.server import TRACES
from natslab.servers.config.syntax import Settings

#: Other spellings of keys, by the block that they stand in. Of two in one file the server takes either.
_ALIASES = {
    "": {
        "leaf": "leafnodes", "ws": "websocket", "logfile": "log_file", "pidfile": "pid_file",
        "storedir": "store_dir", "system": "system_account", "logfile_size_limit": "log_size_limit",
        "http_port": "http", "monitor_port": "http", "https_port": "https", "maps": "mappings",
        "account_resolver": "resolver", "accounts_resolver": "resolver",
    },
    "jetstream": {
        "store": "store_dir", "storedir": "store_dir", "max_memory_store": "max_mem",
        "max_mem_store": "max_mem", "max_file_store": "max_file", "ek": "key", "encryption_key": "key",
    },
    "users": {"username": "user", "pass": "password", "permission": "permissions"},
    "permissions": {"pub": "publish", "sub": "subscribe"},
    "default_permissions": {"pub": "publish", "sub": "subscribe"},
}  # fmt: skip
#: Blocks whose keys are names that a person chose, so that their case counts.
_NAMED = {
    "accounts",
    "mappings",
    "maps",
    "resolver_preload",
    "server_metadata",
    "default_js_domain",
    "headers",
}
#: By these natslab finds a server, reads its log and removes what it wrote.
_THE_LABS = (
    "listen port host net client_advertise server_name system_account no_system_account store_dir "
    "log_file logtime logtime_utc syslog remote_syslog pid_file ports_file_dir prof_port resolver"
).split()
_LISTENERS = ("cluster", "gateway", "leafnodes", "websocket", "mqtt")
_ADDRESS = ("listen", "port", "host", "net", "advertise", "cluster_advertise", "leafnode_advertise")
_DIALLED = ("routes", "url", "urls")


def canonical(value: Any, block: str = "") -> Any:
    """The same settings with each key in lower case and in one spelling."""
    if isinstance(value, list):
        return [canonical(one, block) for one in value]
    if not isinstance(value, dict):
        return value
    if block in _NAMED:
        return {name: canonical(one, "named") for name, one in value.items()}
    spelt = {_ALIASES.get(block, {}).get(name.lower(), name.lower()): one for name, one in value.items()}
    return {name: canonical(one, name) for name, one in spelt.items()}


def merged(under: Any, over: Any, block: str = "", *, revising: bool = False) -> Any:
    """`over` laid over `under`: maps merge, users go by name, imports and exports are added.

    `revising`: both are the person's, so what is said again of a user, of imports or exports replaces.
    """
    if isinstance(under, dict) and isinstance(over, dict):
        return under | {
            name: merged(under.get(name), one, name, revising=revising) for name, one in over.items()
        }
    if isinstance(under, list) and isinstance(over, list):
        if block == "users":
            old, new = ({_login(one): one for one in users} for users in (under, over))
            return list((old | new if revising else merged(old, new)).values())
        if block in ("imports", "exports") and not revising:
            return [*under, *(one for one in over if one not in under)]
    return over


def _login(user: Any) -> str:
    return str(user.get("user") or user.get("nkey") if isinstance(user, dict) else user)


def confined(wanted: Settings, running: Settings, *, first: bool) -> tuple[Settings, list[str]]:
    """What a server that runs with `running` takes of `wanted`, and the keys that stay the lab's.

    A port can be had once: only the `first` server gets it. Raises LabError for an address elsewhere.
    """
    taken = copy.deepcopy(wanted)
    for user in _users(taken.get("accounts", {})):
        _spare_own(user)
        _let_traces_pass(user)
    kept = _drop(taken, _THE_LABS)
    if isinstance(taken.get("jetstream"), dict):
        kept += _drop(taken["jetstream"], ["store_dir"], "jetstream.")
    else:
        kept += _drop(taken, ["jetstream"])
    for name in taken.keys() & {"http", "https"}:
        taken[name] = _on_loopback(taken[name] if first else RANDOM)
    for name in _LISTENERS:
        if not isinstance(block := taken.get(name), dict):
            continue
        port = block.get("listen", block.get("port"))
        dropped = _drop(block, _ADDRESS, f"{name}.")
        if "listen" in running.get(name, {}):
            kept += dropped + _drop(block, ["routes", "gateways"], f"{name}.")
        elif port is not None:
            block["listen"] = _on_loopback(port if first else RANDOM)
            if name in ("cluster", "gateway"):  # the others ask for a user's login
                block.setdefault(
                    "authorization", {"user": "peer", "password": secrecy.keep(secrets.token_hex(16))}
                )
    for block, url in _dialled(taken):
        if _host(url) not in ("127.0.0.1", "localhost", "::1"):
            raise LabError(
                f"{block} leads to {_host(url) or 'another machine'}, and a lab stays on this one.",
                "Leave it out; %natslab up --servers 3, super and leaf join servers of the lab.",
            )
    return taken, kept


def _users(accounts: Any) -> Iterator[Any]:
    if not isinstance(accounts, dict) or not all(isinstance(one, dict) for one in accounts.values()):
        raise LabError(
            "accounts is no map of maps, and would replace the lab's.", "Write accounts { SHOP {} }"
        )
    for account in accounts.values():
        users = account.get("users")
        yield from users if isinstance(users, list) else ()


def _spare_own(user: Any) -> None:
    name = _login(user)
    if name in ("sys", "watcher") or (name == "app" and "password" in user):
        raise LabError(f"natslab itself logs in as {name}.", "Give your user another name.")


def _let_traces_pass(user: Any) -> None:
    """A server drops an allowed message from a leafnode that may not publish to its trace's subject."""
    may = user.get("permissions") if isinstance(user, dict) else None
    if _login(user).partition("-")[0] != "leaf" or not isinstance(may, dict):
        return
    for way in ("publish", "subscribe"):
        block, key = (may[way], "allow") if isinstance(may.get(way), dict) else (may, way)
        if allowed := block.get(key):
            block[key] = [*(allowed if isinstance(allowed, list) else [allowed]), TRACES]


def _drop(block: Settings, names: tuple[str, ...] | list[str], prefix: str = "") -> list[str]:
    return [prefix + name for name in names if block.pop(name, None) is not None]


def _on_loopback(address: object) -> str:
    return f"127.0.0.1:{str(address).rpartition(':')[2]}"


def _dialled(value: Any, *path: str) -> Iterator[tuple[str, str]]:
    """Each address that a server would connect to, after its key."""
    if isinstance(value, dict):
        for name, one in value.items():
            if name not in _NAMED:
                yield from _dialled(one, *path, name)
    elif isinstance(value, list):
        for one in value:
            yield from _dialled(one, *path)
    elif path[-1] in _DIALLED:
        yield ".".join(path), str(value)


def _host(url: str) -> str:
    try:
        return urlsplit(url if "//" in url else f"//{url}").hostname or ""
    except ValueError:
        return ""
