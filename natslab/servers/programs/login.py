"""Log a program in: verify that it runs as this OS user, and add the lab's credentials to its CONNECT."""

from __future__ import annotations

import base64
import contextlib
import os
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from natslab._util.sockets import sockets_of
from natslab.servers.programs.messages import Identity

if TYPE_CHECKING:
    import psutil

_CREDENTIAL_FIELDS = ("user", "pass", "auth_token", "jwt", "nkey", "sig")
_LOOPBACK = (0x0100007F).to_bytes(4, "little")
_ESTABLISHED = "01"


def is_own_user(peer_port: int, own_port: int) -> bool:
    """Return whether the loopback connection from `peer_port` to `own_port` belongs to this OS user."""
    if sys.platform == "linux":
        return _find_owner(peer_port, own_port) == os.geteuid()
    return _is_open_in_own_process(peer_port, own_port)


def _find_owner(peer_port: int, own_port: int) -> int | None:
    """Return the user ID of the connecting socket from Linux's socket tables; None if it is not there."""
    address = f"{int.from_bytes(_LOOPBACK, sys.byteorder):08X}"
    mapped = f"{0:016X}{int.from_bytes(bytes([0, 0, 255, 255]), sys.byteorder):08X}{address}"  # as Java dials
    for table, host in (("tcp", address), ("tcp6", mapped)):
        wanted = f" {host}:{peer_port:04X} {host}:{own_port:04X} {_ESTABLISHED} "
        with contextlib.suppress(OSError), open(f"/proc/net/{table}", encoding="ascii") as rows:
            for row in rows:
                # A socket that its process has closed has no inode, and is listed as root's.
                if wanted in row and (fields := row.split())[9] != "0":
                    return int(fields[7])
    return None


def _is_open_in_own_process(peer_port: int, own_port: int) -> bool:
    """Return whether one of this user's processes has the connecting socket open. Slower, but portable."""
    return _is_open_in(lambda process: bool(process.uids().effective == os.geteuid()), peer_port, own_port)


def is_in_group(peer_port: int, own_port: int, group: int) -> bool:
    """Return whether the loopback connection from `peer_port` to `own_port` is a process group's."""
    return _is_open_in(lambda process: os.getpgid(process.pid) == group, peer_port, own_port)


def _is_open_in(is_candidate: Callable[[psutil.Process], bool], peer_port: int, own_port: int) -> bool:
    """Return whether one of the candidate processes has the connecting socket open."""
    import psutil

    for process in sorted(psutil.process_iter(), key=lambda process: -process.pid):
        with contextlib.suppress(psutil.Error, OSError):
            if is_candidate(process) and any(
                (c.laddr, c.raddr) == ((host, peer_port), (host, own_port))
                for c in sockets_of(process, "tcp")
                for host in ("127.0.0.1", "::ffff:127.0.0.1")  # as Java dials
            ):
                return True
    return False


def has_credentials(options: dict[str, Any]) -> bool:
    """Return whether CONNECT options contain credentials. The server ignores the case of their names."""
    return any(value for name, value in options.items() if name.lower() in _CREDENTIAL_FIELDS)


def make_credentials(identity: Identity, nonce: str) -> dict[str, str]:
    """Return the CONNECT fields that log in as `identity`, signing the server's `nonce` if it has a seed."""
    if not identity.seed:
        return {"user": identity.user, "pass": identity.password}
    from natslab.auth import keys  # slow to import

    signature = base64.urlsafe_b64encode(keys.sign(identity.seed, nonce.encode())).decode().rstrip("=")
    proof = {"jwt": identity.jwt} if identity.jwt else {"nkey": keys.public_key(identity.seed)}
    return {**proof, "sig": signature}
