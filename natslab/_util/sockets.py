"""The sockets that a process has open."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import psutil


def sockets_of(process: psutil.Process, kind: str) -> list[Any]:
    """Return a process's sockets of a psutil `kind`, such as "tcp". Raises psutil.Error."""
    # psutil 6 renamed the method. A Colab kernel has already imported psutil 5.
    method = "net_connections" if hasattr(process, "net_connections") else "connections"
    return list(getattr(process, method)(kind))
