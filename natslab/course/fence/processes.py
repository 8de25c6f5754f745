"""The kernel's descendants, and the ports at which processes listen. `%load_ext` imports this."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

import psutil

from natslab._system.connections import sockets_of


def list_descendants(pid: int | None = None) -> set[psutil.Process]:
    """Return the descendants of a process, by default of this one."""
    try:
        return set(psutil.Process(pid).children(recursive=True))
    except psutil.Error:
        return set()


def list_ports(processes: Iterable[psutil.Process]) -> set[int]:
    """Return the TCP ports at which these processes listen."""
    ports: set[int] = set()
    for process in processes:
        with contextlib.suppress(psutil.Error, OSError):
            ports |= {
                each.laddr[1] for each in sockets_of(process, "tcp") if each.status == psutil.CONN_LISTEN
            }
    return ports


def list_listeners() -> set[tuple[int, int | None]]:
    """Return the port and, if it is known, the process ID of each TCP listener on this machine."""
    try:
        sockets = psutil.net_connections("tcp")
    except (psutil.Error, OSError):  # macOS shows a user only their own
        return {(port, each.pid) for each in psutil.process_iter() for port in list_ports([each])}
    return {(each.laddr[1], each.pid) for each in sockets if each.laddr and each.status == psutil.CONN_LISTEN}
