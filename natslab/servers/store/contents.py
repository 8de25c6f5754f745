"""Read what the files of a store show about the servers that wrote them."""

from __future__ import annotations

import contextlib
import itertools
import os
import struct
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from natslab._system.files import retry_while_open
from natslab._util.files import MB, read_bytes, read_json
from natslab._util.name_hash import hash_name
from natslab._util.text import natural_key
from natslab.servers.process import disk

DATA_FOLDER = "jetstream"  # nats-server's, below its store_dir
_PEER_ID_SIZE = 8


@dataclass(frozen=True)
class ServerData:
    """The JetStream data of one server.

    Attributes
    ----------
    streams: the folder of each file stream, ACCOUNT/streams/NAME.
    meta: the folder of its meta group, SYSTEM_ACCOUNT/_js_/_meta_; None if it was not in a cluster. After
        a peer-remove the server has deleted that folder, and only its parent is left.
    """

    streams: tuple[Path, ...]
    meta: Path | None

    @property
    def accounts(self) -> set[str]:
        """The accounts that have streams: names, or in operator mode public keys."""
        return {owner_of(stream) for stream in self.streams}

    def read_peers(self) -> set[str]:
        """Return the hashed names of the meta group's members; none if they are not stored."""
        if self.meta is not None:
            with contextlib.suppress(OSError, ValueError, struct.error):
                content = read_bytes(self.meta / "peers.idx", MB)
                _expected_size, count = struct.unpack_from("<II", content)
                ids = content[8:][: count * _PEER_ID_SIZE].decode()
                return {ids[start : start + _PEER_ID_SIZE] for start in range(0, len(ids), _PEER_ID_SIZE)}
        return set()


def owner_of(folder: Path) -> str:
    """Return the account to which the folder of a stream or a meta group belongs."""
    return folder.parent.parent.name


def read_data(folder: Path) -> ServerData | None:
    """Return the data in a server's `jetstream` folder; None if it has no stream and no meta group."""
    streams = sorted(file.parent for file in folder.glob("*/streams/[!.]*/meta.inf"))  # .NAME is deleted
    deleted = (groups / "_meta_" for groups in folder.glob("*/_js_"))
    meta = next(itertools.chain(folder.glob("*/_js_/_meta_"), deleted), None)
    return ServerData(tuple(streams), meta) if streams or meta else None


def read_servers(store: Path) -> dict[str, ServerData]:
    """Return the data of each server in a store that has any, by name. Raises OSError."""
    names = sorted(os.listdir(store), key=natural_key) if os.path.isdir(store) else []
    folders = {name: store / name / DATA_FOLDER for name in names}
    return {name: data for name, path in folders.items() if os.path.isdir(path) and (data := read_data(path))}


def find_removed(servers: Mapping[str, ServerData]) -> set[str]:
    """Return the servers that were removed from their cluster: most of their peers no longer list them."""
    peers = {name: data.read_peers() for name, data in servers.items()}
    removed = set()
    for name, own in peers.items():
        others = [peers[other] for other in peers if other != name and hash_name(other) in own]
        if 2 * sum(bool(listed) and hash_name(name) not in listed for listed in others) > len(others):
            removed.add(name)
    return removed


def read_api_level(stream: Path) -> int:
    """Return the JetStream API level that a stream needs; 0 if its configuration is encrypted or damaged."""
    try:
        return int(read_json(stream / "meta.inf", MB)["metadata"]["_nats.req.level"])
    except (OSError, ValueError, LookupError, TypeError):
        return 0


def set_aside(server_folder: Path) -> None:
    """Rename the data of a server that is no member to removed-N, so that a later server starts empty.

    Raises ServerError.
    """
    source = server_folder / DATA_FOLDER
    if os.path.isdir(source) and read_data(source):
        targets = (server_folder / f"removed-{number}" for number in itertools.count(1))
        try:
            retry_while_open(os.rename, source, next(path for path in targets if not os.path.lexists(path)))
        except OSError as error:
            raise disk.write_error(source, error.errno or 0) from None
