"""The record of what made a store: its servers, its accounts and its settings. It holds no secret."""

from __future__ import annotations

import copy
import dataclasses
import functools
import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec

from natslab._system.paths import is_file_name
from natslab._util.files import read_json
from natslab._util.text import quoted
from natslab.errors import LabError
from natslab.servers.config.overlay import ALIASABLE, iter_users
from natslab.servers.config.server import Account, Export, Import, Limits
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import Topology
from natslab.servers.process import disk

FILE_NAME = ".natslab-store.json"
FORMAT = 1
#: The settings of `%%natslab conf` on which streams depend. Listeners and links belong to one run.
_KEPT_SETTINGS = ("accounts", "jetstream", "server_tags")
_NEVER_KEPT = ("key", "prev_key", "tpm", "store_dir")
_BCRYPT_HASH = re.compile(r"\$2[abxy]\$\d\d\$")


class Place(msgspec.Struct, frozen=True, omit_defaults=True):
    """A server's place in a topology. `hubs` are the servers to which it connects as a leafnode."""

    cluster: str = ""
    domain: str = ""
    hubs: tuple[str, ...] = ()
    jetstream: bool = True


class StoredUser(msgspec.Struct, frozen=True, omit_defaults=True):
    """A user that was added to a lab: the fields of `User`, without its credentials."""

    name: str
    publish_allow: tuple[str, ...] = ()
    publish_deny: tuple[str, ...] = ()
    subscribe_allow: tuple[str, ...] = ()
    subscribe_deny: tuple[str, ...] = ()
    allow_responses: bool = False


class StoredAccount(msgspec.Struct, frozen=True, omit_defaults=True):
    """An account, with what was added to it. Of one that is `imported` from files, that is only users."""

    name: str
    jetstream: bool = False
    imported: bool = False
    users: tuple[StoredUser, ...] = ()
    exports: tuple[Export, ...] = ()
    imports: tuple[Import, ...] = ()
    limits: Limits = Limits()


class Record(msgspec.Struct, frozen=True):
    """The command, servers, accounts and settings of a store.

    Attributes
    ----------
    command: the command that last started it, without --store.
    requested: the servers that this command asks for, by name.
    servers: the servers that it has, after any that were added or removed.
    accounts: all but natslab's own accounts.
    settings: by server, the settings of `%%natslab conf` that are kept.
    encrypted: the servers that have an encryption key.
    """

    format: int
    command: str
    requested: dict[str, Place]
    servers: dict[str, Place]
    accounts: tuple[StoredAccount, ...] = ()
    settings: dict[str, Settings] = {}
    encrypted: tuple[str, ...] = ()


def read(store: Path) -> Record | None:
    """Return a store's record; None if it has none. Raises LabError if it is damaged or too new."""
    path = store / FILE_NAME
    if not os.path.lexists(path):
        return None
    try:
        content = read_json(path)
        if (
            isinstance(content, dict)
            and isinstance(content.get("format"), int)
            and content["format"] > FORMAT
        ):
            raise LabError(
                f"The store {store} was written by a newer release of natslab.",
                "Upgrade natslab, or use another folder.",
            )
        record = msgspec.convert(content, Record)
        if not record.servers or not all(map(is_file_name, record.servers)):
            raise ValueError("its servers are not valid")
        settings = {name: select_settings(overlay) for name, overlay in record.settings.items()}
    except (OSError, ValueError, TypeError, AttributeError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise LabError(
            f"{path}, which records what made this store, cannot be read: {reason}.",
            "Restore it from a backup. If you delete it instead, natslab goes by the store's other files.",
        ) from None
    return msgspec.structs.replace(record, settings=settings)


def write(store: Path, record: Record) -> None:
    """Replace a store's record atomically. Raises ServerError."""
    disk.write(store / FILE_NAME, msgspec.json.format(msgspec.json.encode(record)) + b"\n")


def find_places(topology: Topology) -> dict[str, Place]:
    """Return the place of each server of a topology, by name."""
    return {
        name: Place(
            topology.cluster_of(name),
            topology.domain_of(name),
            tuple(sorted(topology.hubs.get(name, ()))),
            topology.has_jetstream(name),
        )
        for name in topology.names
    }


def format_command(topology: Topology) -> str:
    """Return the command that starts the servers of a topology, with its files and its auth mode."""
    sizes = {quoted(name): len(members) for name, members in topology.clusters.items()}
    if topology.imported:
        words = ["up", *map(quoted, topology.import_arguments)]
    elif topology.hubs:
        words = ["leaf", next(iter(sizes), topology.names[0]), *topology.hubs]
        words += [f"--servers {size}" for size in sizes.values()]
    elif len(sizes) > 1:
        words = ["super", *(f"{name}={size}" for name, size in sizes.items())]
    else:
        words = ["up", *(f"--servers {size}" if size > 1 else "--cluster" for size in sizes.values())]
    return " ".join(["%natslab", *words, *["--auth jwt"] * (topology.auth == "jwt")])


def describe_accounts(accounts: Iterable[Account]) -> tuple[StoredAccount, ...]:
    """Return the accounts as they are recorded: without credentials, and without what files define."""
    stored = []
    for account in accounts:
        users = tuple(
            msgspec.convert(dataclasses.asdict(user), StoredUser)
            for user in account.users
            if not user.imported and user.name not in ALIASABLE
        )
        added = () if account.imported else (account.exports, account.imports, account.limits)
        stored.append(StoredAccount(account.name, account.jetstream, account.imported, users, *added))
    return tuple(stored)


def select_settings(overlay: Mapping[str, object]) -> Settings:
    """Return the part of an overlay that is recorded, with passwords hashed and without encryption keys."""
    settings: Settings = {key: copy.deepcopy(overlay[key]) for key in _KEPT_SETTINGS if key in overlay}
    for key in _NEVER_KEPT:
        settings.get("jetstream", {}).pop(key, None)
    for _, user in iter_users(settings):
        if user.get("password") and not _BCRYPT_HASH.match(str(user["password"])):
            user["password"] = _hash_password(str(user["password"]))
    return {key: value for key, value in settings.items() if value}


@functools.lru_cache(maxsize=1024)  # each hash takes about 60 ms, and the record is rewritten at each change
def _hash_password(password: str) -> str:
    """Return a bcrypt hash that nats-server accepts in place of the password."""
    import bcrypt

    return bcrypt.hashpw(password.encode()[:72], bcrypt.gensalt(10, b"2a")).decode()  # bcrypt's maximum
