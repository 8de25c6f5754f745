"""Work out how a lab starts on a store as it was, or refuse. Nothing here changes the store."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

import msgspec

from natslab._util.redaction import generate_password
from natslab._util.text import join_names, major_minor, natural_key, quoted
from natslab.errors import LabError
from natslab.servers.config import overlay, tenancy
from natslab.servers.config.server import LAB, LEARNER, SYS, Account, User
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import DEFAULT_CLUSTER, Topology
from natslab.servers.process.releases import API_LEVELS
from natslab.servers.store import contents, encryption, limits, record
from natslab.servers.store.contents import ServerData
from natslab.servers.store.record import Place, Record, StoredAccount

OPERATOR_FOLDER = ".natslab.nsc"  # holds the operator of a lab with auth="jwt"
_ACCOUNT_KEY = re.compile(r"A[A-Z2-7]{55}")
_GENERATED_NAME = re.compile(r"(?:(.+)-)?n(\d+)")  # n1, or EAST-n1


class Store:
    """The store in `folder`, checked against the `requested` topology. Raises LabError if they do not fit.

    Attributes
    ----------
    topology: `requested`, with the servers that were added to or removed from the store's lab.
    settings: by server, the overlay with which it starts; it includes the encryption key.
    notes: a sentence for each thing that the lab gets from the store, and not from its options.
    """

    def __init__(self, folder: Path, requested: Topology) -> None:
        self.folder, self.requested = folder, requested
        self.topology = requested
        self.notes: list[str] = []
        self.settings: dict[str, Settings] = {}
        self._record = record.read(folder)
        try:
            self._data = contents.read_servers(folder)
            self._removed = set() if self._record else contents.find_removed(self._data)
            self._check_origin()
            self._check_auth()
            self._restore_servers()
            self._data = {name: self._data[name] for name in self.topology.names if name in self._data}
            self._check_cluster_data()
            self._check_system_account()
            self._check_version()
            self._restore_settings()
            self._check_limits()
        except OSError as error:
            raise LabError(
                f"{error.filename or folder} cannot be read: {str(error.strerror).lower()}.",
                "Use a store that belongs to you.",
            ) from None
        self._check_accounts()

    def restore_accounts(self, initial: Iterable[Account]) -> tuple[Account, ...]:
        """Return a new lab's accounts with those that the store had. Added users get new passwords.

        Whatever the lab's own files define takes precedence. An account that has streams but is not recorded
        is added without users. Adds to `notes`.
        """
        accounts = {account.name: account for account in initial}
        defined = set(accounts)
        taken = {user.name for account in accounts.values() for user in account.users}
        for stored in self._record.accounts if self._record else ():
            if stored.name in accounts or not stored.imported:
                accounts[stored.name] = _extend_account(accounts.get(stored.name), stored, taken)
        users = [user.name for account in accounts.values() for user in account.users]
        restored = [f"the account {name}" for name in accounts if name not in defined]
        restored += [f"the user {name}" for name in users if name not in taken]
        if restored:
            self.notes.append(f"From the store, the lab has {join_names(restored)}.")
        configured = {name for settings in self.settings.values() for name in settings.get("accounts", ())}
        if self.topology.auth != "jwt":  # the operator knows every account
            for name in sorted(self._stream_owners - accounts.keys() - configured):
                accounts[name] = Account(name, jetstream=True)
                self.notes.append(
                    f"The account {name} has streams in the store, but no recorded users. To add one, run: "
                    f"%natslab user add NAME --account {quoted(name)}"
                )
        return tuple(_without_dangling(account, accounts) for account in accounts.values())

    def save(self, topology: Topology, accounts: Iterable[Account], overlays: Mapping[str, Settings]) -> None:
        """Record the lab's servers, accounts and overlays, if they have changed. Raises ServerError."""
        overlays = {name: overlays[name] for name in topology.names if name in overlays}
        kept = {name: record.select_settings(settings) for name, settings in overlays.items()}
        new = Record(
            record.FORMAT,
            record.format_command(self.requested),
            record.find_places(self.requested),
            record.find_places(topology),
            record.describe_accounts(accounts),
            {name: settings for name, settings in kept.items() if settings},
            tuple(name for name in topology.names if _find_keys(topology, name, overlays.get(name, {}))),
        )
        if new != self._record:
            record.write(self.folder, new)
            self._record = new

    @property
    def _stream_owners(self) -> set[str]:
        """The accounts that have file streams on any server."""
        return {account for data in self._data.values() for account in data.accounts}

    def _check_origin(self) -> None:
        """Raise LabError if the folder has the data of a single nats-server, instead of a lab's servers."""
        inner = self.folder / contents.DATA_FOLDER
        is_own_layout = self._record or self._data
        if not is_own_layout and (contents.read_data(inner) or contents.read_data(self.folder)):
            for parent in self.folder.parents[:2]:
                if os.path.exists(parent / ".natslab.lock"):
                    raise LabError(
                        f"{self.folder} is only a part of the store {parent}.",
                        f"Use --store {quoted(parent)}",
                    )
        elif overlay.GLOBAL not in self._stream_owners:  # a lab never stores a stream there
            return
        raise LabError(
            f"{self.folder} has the data of a nats-server that no lab ran, so a lab would not see it.",
            "Start that server yourself, copy its streams with `nats account backup`, and load them into a "
            "lab with `%nats account restore`.",
        )

    def _check_auth(self) -> None:
        """Raise LabError if the store was written in the other auth mode, whose accounts have other names."""
        has_operator = os.path.isdir(self.folder / OPERATOR_FOLDER)
        metas = {contents.owner_of(data.meta) for data in self._data.values() if data.meta}
        owners = self._stream_owners | metas
        is_jwt = self.requested.auth == "jwt"
        if has_operator and not is_jwt:
            raise self._refusal("belongs to a lab in operator mode")
        if has_operator or not owners:
            return
        if not all(map(_ACCOUNT_KEY.fullmatch, owners)):
            if is_jwt:
                raise self._refusal("belongs to a lab that uses password authentication")
        elif not self.requested.imported:  # an imported account may be named after its key
            raise LabError(
                f"The store {self.folder} belongs to a lab in operator mode, but the folder with the keys of "
                f"its accounts, {OPERATOR_FOLDER}, is missing.",
                "Restore that folder, or use another store.",
            )

    def _restore_servers(self) -> None:
        """Set `topology` to the servers that the store had. Raises LabError if others are requested."""
        wanted = record.find_places(self.requested)
        if not self._data:  # there is nothing to lose
            return
        if self._record is None:
            self._check_unrecorded_servers(wanted)
            for name in self._removed & wanted.keys():
                self.topology = self.topology.without_server(name)
        elif wanted != self._record.servers:
            if wanted == self._record.requested:
                self.topology = _resize(self.requested, self._record.servers)
            if record.find_places(self.topology) != self._record.servers:
                raise self._refusal(
                    f"belongs to a lab with {_describe_places(self._record.servers)}, and this lab would "
                    f"have {_describe_places(wanted)}"
                )
        if self.topology != self.requested:
            self.notes.append(
                "Servers were added to or removed from this store's lab, and it starts as it was."
            )

    def _check_unrecorded_servers(self, wanted: Mapping[str, Place]) -> None:
        """Raise LabError unless each server with data is requested as it was: alone, or with its peers."""
        clustered = {name for name, data in self._data.items() if data.meta} - self._removed
        alone = self._data.keys() - clustered - self._removed
        enabled = {name for name, place in wanted.items() if place.jetstream} - self._removed
        joining = {
            name
            for name in enabled
            if wanted[name].cluster
            or _get(self.requested.imported_settings(name), "jetstream").get("extension_hint")
            == "will_extend"
        }
        if joining != clustered or not alone <= enabled - joining:
            places = {name: "a cluster" if name in clustered else "no cluster" for name in self._data}
            stored = _describe_groups({name: places[name] for name in places if name not in self._removed})
            raise self._refusal(
                f"has the data of {stored}, and this lab would have {_describe_places(wanted)}"
            )

    def _check_cluster_data(self) -> None:
        """Raise LabError if a server's streams would meet a meta group that does not know them."""
        for name in (name for name, data in self._data.items() if data.streams):
            if not self.topology.cluster_of(name):
                continue
            if not self._data[name].meta:
                raise LabError(
                    f"{self.folder / name} has the data of a server without a cluster, and the store's "
                    "cluster would delete its streams.",
                    "Move that folder into an empty store, and start that store without a cluster.",
                )
            voters = self.topology.meta_group_of(name)
            missing = [voter for voter in voters if voter not in self._data]
            if 2 * len(missing) > len(voters):
                raise LabError(
                    f"The store {self.folder} lacks the data of {join_names(missing)}, which would form a "
                    f"new cluster without the streams of {name}.",
                    "Put their folders back, or use another store.",
                )

    def _check_system_account(self) -> None:
        """Raise LabError if a cluster would not find its meta group, and so would delete all its streams."""
        for name, data in self._data.items():
            wanted = self.topology.system_account_of(name)
            if data.meta and self.topology.auth != "jwt" and contents.owner_of(data.meta) != wanted:
                raise self._refusal(
                    f"belongs to a cluster with the system account {contents.owner_of(data.meta)}, and this "
                    f"lab would have {wanted}"
                )

    def _check_version(self) -> None:
        """Raise LabError if the requested nats-server is too old for a stored stream."""
        level = API_LEVELS.get(major_minor(self.requested.version)) if self.requested.version else None
        for stream in (stream for data in self._data.values() for stream in data.streams):
            if level is not None and contents.read_api_level(stream) > level:
                raise self._refusal(
                    f"has the stream {stream.name}, which needs a newer nats-server than "
                    f"{self.requested.version}"
                )

    def _check_accounts(self) -> None:
        """Raise LabError if an account with streams, which only a topology can define, lacks JetStream."""
        imported = self.topology.imported_accounts
        wanted = {account.name: account.jetstream for account in imported} or {LEARNER: True}
        needed = {LEARNER, *wanted}
        if self._record:
            needed = {LEARNER, *(old.name for old in self._record.accounts if old.imported and old.jetstream)}
        for name in sorted(self._stream_owners & needed):
            configured = (settings.get("accounts", {}).get(name, {}) for settings in self.settings.values())
            if not wanted.get(name) and not any(account.get("jetstream") for account in configured):
                state = "which would have no JetStream" if name in wanted else "which this lab would lack"
                raise self._refusal(f"has streams of the account {name}, {state}")

    def _check_limits(self) -> None:
        """Raise LabError if a limit in the lab's files would make a server leave out something stored."""
        for name, data in self._data.items():
            kept = self.settings.get(name, {})
            keys = _find_keys(self.topology, name, kept)
            files = self.topology.imported_settings(name)
            for stream in data.streams:
                blocks = (("jetstream", "limits"), ("accounts", contents.owner_of(stream), "jetstream"))
                # A limit from `kept` cannot be changed before the lab runs, so it is no reason to refuse.
                server, account = (
                    {key: value for key, value in _get(files, *path).items() if key not in _get(kept, *path)}
                    for path in blocks
                )
                for excess in limits.find_excess(stream, server, account, keys):
                    raise LabError(
                        f"The store {self.folder} has {excess}, so {name} would start without it.",
                        "Relax that limit in the files. To keep it, first change the stream or consumer.",
                    )

    def _restore_settings(self) -> None:
        """Fill in `settings`. Raises LabError if the key of an encrypted server is missing or wrong."""
        recorded = self._record.settings if self._record else {}
        self.settings = {name: recorded[name] for name in self.topology.names if name in recorded}
        if self.topology.auth == "jwt":  # a store without data may have had passwords
            for settings in self.settings.values():
                settings.pop("accounts", None)
        if keys := sorted({key for settings in self.settings.values() for key in settings}):
            self.notes.append(f"From the store, the lab has its settings for {join_names(keys)}.")
        for name in filter(self.topology.has_jetstream, self.topology.names):
            if block := self._choose_keys(name, self._data.get(name)):
                self.settings[name] = overlay.merge(self.settings.get(name, {}), {"jetstream": block})

    def _choose_keys(self, name: str, data: ServerData | None) -> Settings:
        """Return the `jetstream` settings that a server needs beyond its files' to open its data."""
        folders = encryption.find_encrypted(data) if data else []
        own = _find_keys(self.topology, name, {})
        if not folders and not (self._record and name in self._record.encrypted):
            return {}
        if own and all(any(map(folder.opens_with, own)) for folder in folders):
            return {}
        offered = encryption.read_offered_keys()
        keys = [key for key in offered if not folders or any(folder.opens_with(key) for folder in folders)]
        keys = keys[: 2 if folders else 1]  # a server takes a key and a previous one
        locked = [folder for folder in folders if not any(map(folder.opens_with, keys))]
        if keys and not locked:
            block = dict(zip(("key", "prev_key"), keys, strict=False))
            return block | ({"cipher": folders[0].cipher} if folders else {})
        if keys:
            raise LabError(
                f"{locked[0].path} is encrypted with another key than the rest of the store.",
                f"Set the environment variable {encryption.KEY_VARIABLE}_2 to that key, or move that folder "
                "out of the store.",
            )
        source = f"in {encryption.KEY_VARIABLE}" if offered else "in the lab's files" if own else ""
        problem = f"the key {source} does not open it" if source else "its key is not kept with it"
        raise LabError(
            f"The store {self.folder} is encrypted, and {problem}.",
            f"Set the environment variable {encryption.KEY_VARIABLE} to its key, and run: "
            f"{record.format_command(self.requested)} --store {quoted(self.folder)}",
        )

    def _refusal(self, problem: str) -> LabError:
        """Return the error that the store `problem`, with the command that starts it if that is known."""
        command = self._record.command if self._record else self._infer_command()
        if not command:
            hint = (
                "Start it with the command that made it (%natslab leaf, or up --from), or use another folder."
            )
        else:
            files = ", with the files as they were," if " --from " in command else ""
            hint = (
                f"Use another folder, or start it{files} by running: {command} --store {quoted(self.folder)}"
            )
        return LabError(f"The store {self.folder} {problem}.", hint)

    def _infer_command(self) -> str:
        """Return a command that starts an unrecorded store; "" if its files do not determine one."""
        auth = "jwt" if os.path.isdir(self.folder / OPERATOR_FOLDER) else None
        metas = [data.meta for data in self._data.values() if data.meta]
        if not metas:
            is_single = self._data.keys() <= {"n1"}
            return record.format_command(Topology(("n1",), auth=auth)) if is_single else ""
        clusters: dict[str, list[str]] = {}
        for name, data in self._data.items():
            match = _GENERATED_NAME.fullmatch(name)
            if not match or not data.meta or not (auth or contents.owner_of(data.meta) == SYS):
                return ""
            members = clusters.setdefault(match[1] or DEFAULT_CLUSTER, [])
            members.append(name)
            if int(match[2]) != len(members):
                return ""
        sizes = {cluster: tuple(members) for cluster, members in clusters.items()}
        return record.format_command(Topology(tuple(self._data), clusters=sizes, auth=auth))


def _get(settings: Settings, *path: str) -> Settings:
    """Return the block at a path of keys; {} if it is missing or is not a map."""
    for key in path:
        block = settings.get(key)
        settings = block if isinstance(block, dict) else {}
    return settings


def _find_keys(topology: Topology, name: str, settings: Settings) -> list[str]:
    """Return the key and any previous key of a server with this overlay; none if it does not encrypt."""
    block = _get(topology.imported_settings(name), "jetstream") | _get(settings, "jetstream")
    return [str(block[field]) for field in ("key", "prev_key") if block.get("key") and block.get(field)]


def _resize(topology: Topology, places: Mapping[str, Place]) -> Topology:
    """Return the topology with servers added and removed so that it has those of `places`."""
    gone = [n for n in topology.names if n not in places or places[n].cluster != topology.cluster_of(n)]
    for outgoing in (gone, []):  # add first, because a new server is modelled on its cluster's members
        for name, place in places.items():
            if name not in topology.names and place.cluster in ("", *topology.clusters):
                topology = topology.with_server(name, place.cluster)
        for name in outgoing:
            topology = topology.without_server(name)
    return topology


def _extend_account(account: Account | None, stored: StoredAccount, taken: set[str]) -> Account:
    """Return a new lab's `account`, if it has one, with what is `stored`, except the users in `taken`."""
    account = account or Account(stored.name, jetstream=stored.jetstream, limits=stored.limits)
    users = (
        User(password=generate_password(), **msgspec.structs.asdict(user))
        for user in stored.users
        if user.name not in taken
    )
    account = replace(account, users=(*account.users, *users))
    if account.imported:
        return account
    return replace(
        account, exports=(*account.exports, *stored.exports), imports=(*account.imports, *stored.imports)
    )


def _without_dangling(account: Account, accounts: Mapping[str, Account]) -> Account:
    """Return the account without exports to and imports from what the lab's files no longer define."""
    if account.imported or account.name == LAB:
        return account
    imports = []
    for spec in account.imports:
        with contextlib.suppress(KeyError, LabError):
            tenancy.find_export(accounts[spec.account], spec.subject, account.name, spec.kind)
            imports.append(spec)
    exports = (
        replace(export, to=importers)
        for export in account.exports
        if (importers := tuple(name for name in export.to if name in accounts)) or not export.to
    )
    return replace(account, exports=tuple(exports), imports=tuple(imports))


def _describe_places(places: Mapping[str, Place]) -> str:
    """Return a phrase such as "n1 and n2 (the cluster C1)"."""
    roles = {}
    for name, place in places.items():
        parts = [f"the cluster {place.cluster}" if place.cluster else "no cluster"]
        parts += [f"leafnode of {join_names(place.hubs)}"] if place.hubs else []
        parts += [f"the domain {place.domain}"] if place.domain else []
        roles[name] = ", ".join(parts + ["no JetStream"] * (not place.jetstream))
    return _describe_groups(roles)


def _describe_groups(roles: Mapping[str, str]) -> str:
    """Return a phrase that lists the servers of each role, given server -> role."""
    groups: dict[str, list[str]] = {}
    for name in sorted(roles, key=natural_key):
        groups.setdefault(roles[name], []).append(name)
    return join_names(f"{join_names(names)} ({role})" for role, names in groups.items())
