"""Connect to the kernels that natslab starts over Unix sockets instead of TCP.

jupyter_client picks five free ports a second before the kernel binds them. Any program that starts in the
meantime can take one, and then the kernel never answers.
"""

from __future__ import annotations

import os
import secrets
import tempfile
import uuid
import warnings
from pathlib import Path
from typing import Any

from traitlets.config import Config

from natslab._system.channels import Listener, supports_unix_sockets

_MAX_SOCKET_PATH = 100  # bytes; macOS allows 104, and jupyter_client appends "-1" to "-5"


def _transport_options() -> dict[str, str]:
    """Return KernelManager options with a new random socket path; {} if there can be no such socket."""
    path = os.path.join(tempfile.gettempdir(), f"kernel-{secrets.token_hex(8)}")
    return (
        {"transport": "ipc", "ip": path}
        if supports_unix_sockets() and len(os.fsencode(path)) <= _MAX_SOCKET_PATH
        else {}
    )


def kernel_config() -> Config:
    """Return the `config` for one NotebookClient, whose kernel then uses Unix sockets if it can.

    It also silences pyzmq's warning about the default event loop of Windows, which pyzmq works around.
    """
    warnings.filterwarnings("ignore", "Proactor event loop does not implement add_reader", RuntimeWarning)
    return Config({"KernelManager": _transport_options()})


def jupyter_server_config(runtime_dir: Path) -> dict[str, dict[str, str]]:
    """Return the settings that make a Jupyter server use Unix sockets for its kernels.

    Jupyter puts the sockets in `runtime_dir`, which is created if necessary. The result is empty if they
    cannot be bound there, because the path is too long or the file system has no sockets.
    """
    if not supports_unix_sockets():
        return {}
    path = runtime_dir / f"kernel-{uuid.uuid4()}-ipc-1"  # as long as the names that Jupyter uses
    try:
        runtime_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        Listener(path).close()
    except OSError:
        return {}
    return {"KernelManager": {"transport": "ipc"}}


def pytest_configure() -> None:
    """Make Unix sockets the default of every kernel that this process starts; a hook for a conftest.py."""
    from jupyter_client.manager import KernelManager

    initialize = KernelManager.__init__

    def initialize_with_sockets(self: KernelManager, *args: Any, **options: Any) -> None:
        """Call the original `__init__` with the socket options as defaults."""
        initialize(self, *args, **(_transport_options() | options))

    KernelManager.__init__ = initialize_with_sockets  # type: ignore[method-assign]
