"""Audit archives: what all servers said at one moment, in a zip file that the nats command line reads too.

Each answer is a file, `capture/clusters/CLUSTER/SERVER/TYPE/0001.json` and so on; the manifest has its tags.
"""

from __future__ import annotations

import json
import zipfile
import zlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from natslab._util.files import MAX_FILE_SIZE, MB, LimitError, load_json, read_stream, rewriting
from natslab.commands.common import client_errors
from natslab.errors import ClientError, CommandError

#: What is asked for, and what the archive calls the answer.
OF_SERVERS = {
    "VARZ": "variables", "CONNZ": "connections", "ROUTEZ": "routes", "GATEWAYZ": "gateways",
    "LEAFZ": "leafs", "SUBSZ": "subs", "JSZ": "jetstream_info", "ACCOUNTZ": "accounts", "HEALTHZ": "health",
}  # fmt: skip
#: The same about one account.
OF_ACCOUNTS = {
    "CONNZ": "account_connections", "LEAFZ": "account_leafs", "SUBSZ": "account_subs",
    "JSZ": "account_jetstream_info", "ACCOUNTZ": "account_info", "RAFTZ": "account_raftz",
    "IPQUEUESZ": "account_ipqueues",
}  # fmt: skip
STREAM = "stream_info"
ALONE = "unclustered"
_MANIFEST = "capture/misc/manifest.json"
_ABOUT = "capture/misc/audit_gather_metadata.json"
_MAX_RATIO = 200  # monitoring data compresses about 10 to 50 times
_ANY_RATIO = 16 * MB  # up to this size the ratio does not matter
_DAMAGE = (KeyError, ValueError, EOFError, OSError, RuntimeError, zipfile.BadZipFile, zlib.error)

Tags = dict[str, str]


class Writer:
    """Answers for an archive; `write` makes the file."""

    def __init__(self) -> None:
        self._files: dict[str, Any] = {}
        self._tags: dict[str, Tags] = {}

    def __len__(self) -> int:
        return len(self._files)

    def add(
        self,
        what: str,
        facts: Any,
        *,
        cluster: str,
        server: str,
        account: str = "",
        stream: str = "",
        domain: str = "",
    ) -> None:
        """Add one answer. Names that cannot be part of a path are left out."""
        cluster = cluster or ALONE
        if any("/" in part or "\\" in part or ".." in part for part in (cluster, server, account, stream)):
            return
        where = f"clusters/{cluster}/{server}"
        if account:
            inside = f"streams/{stream}/replicas" if stream else "servers"
            where = f"accounts/{account}/{inside}/{cluster}__{server}"
        said = {
            "account": account,
            "stream": stream,
            "server": server,
            "cluster": cluster,
            "domain": domain,  # natslab's own tag, which the nats command line ignores
            "artifact_type": what,
        }
        page = 1
        while (name := f"capture/{where}/{what}/{page:04d}.json") in self._files:
            page += 1
        self._files[name] = facts
        self._tags[name] = {k: v for k, v in said.items() if v}

    def add_profile(self, name: str, content: bytes, *, cluster: str, server: str) -> None:
        """Add what the profiler of a server says."""
        cluster = cluster or ALONE
        if not any("/" in part or ".." in part for part in (cluster, server)):
            file = f"capture/profiles/{cluster}/{server}__{name}.prof"
            self._files[file] = content
            self._tags[file] = {
                "server": server, "cluster": cluster, "artifact_type": "profile", "profile_name": name,
            }  # fmt: skip

    def write(self, path: Path, about: Mapping[str, Any]) -> None:
        """Make the archive, readable by its owner alone. Raises ClientError."""
        tags = {**self._tags, _ABOUT: {"special": "audit_gather_metadata"}}
        manifest = {name: [{"Name": k, "Value": v} for k, v in said.items()] for name, said in tags.items()}
        try:
            with rewriting(path, 0o600) as out, zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
                for name, facts in {**self._files, _ABOUT: about, _MANIFEST: manifest}.items():
                    archive.writestr(name, facts if isinstance(facts, bytes) else json.dumps(facts))
        except OSError as e:
            raise ClientError(
                f"{path} cannot be written: {client_errors.said(e)}.", "Name another file."
            ) from None


def _too_compressed(size: int, compressed: int) -> bool:
    return size > max(_ANY_RATIO, _MAX_RATIO * compressed)


def _oversized(member: zipfile.ZipInfo) -> bool:
    return member.file_size > MAX_FILE_SIZE or _too_compressed(member.file_size, member.compress_size)


class Capture:
    """An audit archive opened for reading. Raises ClientError, or CommandError if the file is no archive.

    A damaged answer is skipped; `problems` has a sentence about each one that was met so far.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._damaged: dict[str, str] = {}  # member name, reason
        hint = "Make one: %nats audit gather"
        try:
            if path.is_char_device():  # zipfile would read /dev/zero to its end
                raise zipfile.BadZipFile
            self._archive = zipfile.ZipFile(path)
            total = sum(member.file_size for member in self._archive.infolist() if not _oversized(member))
            if _too_compressed(total, path.stat().st_size):
                raise LimitError(f"it expands to more than {_MAX_RATIO} times its size")
            manifest = self._read(_MANIFEST)
            self._tags = {name: {t["Name"]: str(t["Value"]) for t in tags} for name, tags in manifest.items()}
        except FileNotFoundError:
            raise CommandError(f"There is no file {path}.", hint) from None
        except OSError as e:
            raise ClientError(f"{path} cannot be read: {client_errors.said(e)}.", hint) from None
        except LimitError as e:
            raise CommandError(f"{path} cannot be read: {e}.", hint) from None
        except (*_DAMAGE, TypeError):
            raise CommandError(f"{path} is no audit archive.", hint) from None

    @property
    def problems(self) -> list[str]:
        """One sentence for each answer that was skipped."""
        return [f"{name!r} in {self.path} was skipped: {why}." for name, why in self._damaged.items()]

    def _read(self, name: str) -> dict[str, Any]:
        member = self._archive.getinfo(name)
        if _oversized(member):
            raise LimitError(
                f"it expands to more than {MAX_FILE_SIZE // MB} MB or {_MAX_RATIO} times its size"
            )
        if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            # zipfile expands those without bound.
            raise LimitError("it uses a compression other than deflate")
        with self._archive.open(member) as source:  # in chunks, since the declared size may be false
            content = load_json(read_stream(source))
        if not isinstance(content, dict):
            raise ValueError(name)
        return content

    def _read_or_skip(self, name: str) -> dict[str, Any] | None:
        if name not in self._damaged:
            try:
                content = self._read(name)
                if not all(isinstance(content.get(key) or {}, dict) for key in ("server", "data")):
                    raise ValueError(name)
                return content
            except _DAMAGE as e:
                self._damaged[name] = str(e) if isinstance(e, LimitError) else "it is damaged or missing"
        return None

    @property
    def about(self) -> dict[str, Any]:
        """When it was made, by whom, and over which server."""
        return (self._read_or_skip(_ABOUT) or {}) if _ABOUT in self._tags else {}

    def each(self, what: str, **tags: str) -> Iterator[tuple[Tags, Any]]:
        """Each answer of that type with its tags; of several pages, one after the other."""
        wanted = {"artifact_type": what, **tags}
        for name in sorted(self._tags):
            said = self._tags[name]
            if all(said.get(k) == v for k, v in wanted.items()):
                content = self._read_or_skip(name)
                if content is not None:
                    yield said, content

    def answers(self, what: str, account: str = "") -> list[dict[str, Any]]:
        """What each server answered; pages are put together. Raises CommandError when it is not in there."""
        kind = (OF_ACCOUNTS if account else OF_SERVERS).get(what)
        if kind is None:
            raise CommandError(
                f"An archive has no {what} of servers.", "Ask the servers: leave out --archive."
            )
        found: dict[tuple[str, str], dict[str, Any]] = {}
        for tags, said in self.each(kind, **({"account": account} if account else {})):
            # Servers of two domains may have the same name.
            domain = str((said.get("server") or {}).get("domain") or "")
            first = found.setdefault((tags.get("server", ""), domain), said)
            if first is not said:
                for key, more in (said.get("data") or {}).items():
                    if isinstance(more, list):
                        data = first["data"] = first.get("data") or {}
                        data[key] = [*(data.get(key) or []), *more]
        return list(found.values())
