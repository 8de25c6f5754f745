"""An IPython shell like a kernel's, without a history file."""

from __future__ import annotations

from typing import Any

import ipykernel.ipkernel  # noqa: F401  a kernel has imported this, with zmq, tornado and asyncio
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config


def shell() -> InteractiveShell:
    """Return this process's IPython shell."""
    return InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))


def cell(ip: InteractiveShell, text: str) -> Any:
    """Run a cell and return its value, or raise its exception."""
    ran = ip.run_cell(text)
    ran.raise_error()
    return ran.result
