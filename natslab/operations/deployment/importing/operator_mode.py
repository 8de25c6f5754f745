"""Replace operator mode with accounts in the configuration, since natslab cannot sign the user's JWTs."""

from __future__ import annotations

import copy
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from natslab.auth.claims import Claims, read_unverified
from natslab.errors import LabError
from natslab.operations.deployment.importing.account_claims import AccountConverter
from natslab.operations.deployment.importing.accounts import DEFAULT_SYSTEM
from natslab.operations.deployment.importing.definition import (
    Report,
    ServerDefinition,
    as_list,
    as_map,
    maps_in,
)
from natslab.operations.deployment.importing.reading import read_text
from natslab.servers.config.server import LAB
from natslab.servers.config.syntax import Settings
from natslab.servers.process import binary, config_check

_ACCOUNT_NAME = re.compile(r"[A-Za-z][\w-]{0,31}", re.ASCII)
_JWT = re.compile(r"\beyJ[\w-]+\.[\w-]+\.[\w-]+", re.ASCII)


def read_operator(settings: Settings, locate: Callable[[Path], Path | str | None]) -> Claims:
    """Return the claims of a server's operator; {} unless it has exactly one, and that one is readable.

    The setting is a JWT or a file's name. `locate` returns that file on this machine, its text, or None.
    """
    operators = as_list(settings.get("operator"))
    if len(operators) != 1:
        return {}
    name = str(operators[0])
    source = name if _JWT.fullmatch(name) else locate(Path(name))
    try:
        token = _JWT.search(read_text(source) if isinstance(source, Path) else source or "")
    except LabError:
        return {}
    return read_unverified(token[0]) if token else {}


def replace_operator(
    servers: Sequence[ServerDefinition], settings: Mapping[str, Settings], report: Report, *, clustered: bool
) -> None:
    """Give servers in operator mode the accounts that any of them preloads, changing `settings` in place.

    The accounts have no users: those are not in a server's files. Whatever else differs from the JWTs is
    added to `report`. Raises LabError if nats-server would refuse the accounts, or if the lab is
    `clustered` and could not enforce their limits.
    """
    claims = {
        key: read_unverified(str(token))
        for server in servers
        for key, token in server.block("resolver_preload").items()
    }
    remotes = [
        remote
        for server in servers
        for remote in maps_in(as_map(settings[server.name].get("leafnodes")).get("remotes"))
        if "account" in remote
    ]
    system_keys = {server.name: _find_system_key(server, claims, report) for server in servers}
    keys = [*claims, *filter(None, system_keys.values()), *(str(remote["account"]) for remote in remotes)]
    names = _choose_names(dict.fromkeys(keys), claims)
    for remote in remotes:
        remote["account"] = names[str(remote["account"])]
    converter = AccountConverter(claims, names, system_keys.values(), clustered)
    accounts = {name: converter.convert(key) for key, name in names.items()}
    _check_accounts(servers, accounts)
    for server in servers:
        own = settings[server.name]
        own["system_account"] = names.get(system_keys[server.name], DEFAULT_SYSTEM)
        own["accounts"] = copy.deepcopy(accounts)
        own["accounts"].get(own["system_account"], {}).pop("jetstream", None)
        for key in ("operator", "trusted_keys"):
            own.pop(key, None)
        effect = "replaced by the preloaded accounts, without users; see %natslab user add"
        for difference in [("operator", effect), *converter.differences]:
            report.add(server.name, *difference)


def _check_accounts(servers: Sequence[ServerDefinition], accounts: Settings) -> None:
    """Raise LabError if a server has accounts beside its operator, or nats-server refuses `accounts`."""
    for server in servers:
        if "operator" in server.settings and server.settings.get("accounts"):
            raise LabError(
                f"Cannot import {server.origin}. nats-server does not allow accounts beside an operator.",
                "Remove one of the two settings.",
            )
    if accounts and (errors := config_check.check_settings(binary.find(), {"accounts": accounts}).errors):
        raise LabError(
            f"The account JWTs in resolver_preload cannot be converted: {errors[0]}.",
            "To find the invalid account, run: nsc validate --all-accounts",
        )


def _find_system_key(server: ServerDefinition, claims: Mapping[str, Claims], report: Report) -> str:
    """Return the system account's key from the settings or the operator's JWT; "" if it has none.

    If that JWT could not be read, an account called SYS is assumed, and that is added to `report`.
    """
    key = server.settings.get("system_account") or as_map(server.operator.get("nats")).get("system_account")
    if not key and not server.operator:
        key = next((key for key, account in claims.items() if account.get("name") == "SYS"), "")
        effect = f"assumed to be {'SYS' if key else DEFAULT_SYSTEM}, without the operator's JWT"
        report.add(server.name, "system_account", effect)
    return key if isinstance(key, str) else ""


def _choose_names(keys: Iterable[str], claims: Mapping[str, Claims]) -> dict[str, str]:
    """Return public key -> the name in its JWT, or else the start of the key."""
    names: dict[str, str] = {}
    for key in keys:
        name = str(claims.get(key, {}).get("name", ""))
        names[key] = (
            name if _ACCOUNT_NAME.fullmatch(name) and name not in (LAB, *names.values()) else key[:12]
        )
    return names
