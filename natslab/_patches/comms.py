"""Workarounds for ipykernel's comms."""

from __future__ import annotations

import contextlib
import inspect
import sys
from typing import Any


def use_subshell(comm: Any) -> None:
    """Patch a comm so that its messages pass while a cell is running.

    Newer ipykernels reply on the shell that last published on a comm. That is the main one, which a running
    cell blocks, so use the subshell that the frontend opened for this. A comm of an older ipykernel is left
    alone.
    """
    if hasattr(comm, "_reply_subshell_for"):
        comm._reply_subshell_for = lambda data, default: default


def discard_comm(comm: Any) -> None:
    """Unregister a comm whose other end is gone, without sending a close message."""
    from IPython.core.getipython import get_ipython

    shell: Any = get_ipython()
    comm._closed = True  # otherwise its destructor sends comm_close
    with contextlib.suppress(Exception):  # it is unregistered already
        shell.kernel.comm_manager.unregister_comm(comm)  # older ipykernels do not use `comm`


def keep_parent_current(kernel: Any) -> None:
    """Patch a kernel so that a comm message between two cells that await cannot leave the second unfinished.

    From 7.4, ipykernel handles a comm message while a cell awaits, and then restores that cell as the parent
    of all output. If the next cell has begun meanwhile, its outputs and its "idle" go to the wrong cell, and
    the frontend waits for ever. Kernels that do not do this, and one that is patched already, are left alone.
    """
    if not _restores_parent(kernel) or "set_parent" in vars(kernel):
        return
    original = kernel.set_parent

    def set_parent(ident: Any, parent: Any, channel: str = "shell") -> None:
        if (
            sys._getframe(1).f_code.co_name == "shell_main"
        ):  # the message was handled in a copy of this context
            ident, parent = kernel._shell_parent_ident.get(ident), kernel.get_parent("shell")
        original(ident, parent, channel)

    kernel.set_parent = set_parent


def _restores_parent(kernel: Any) -> bool:
    """Return whether a kernel's `shell_main` saves the current parent and sets it again."""
    methods = (vars(cls).get("shell_main") for cls in type(kernel).__mro__)
    return any(
        {"get_parent", "set_parent", "_shell_parent_ident"} <= set(method.__code__.co_names)
        for method in methods
        if inspect.isfunction(method)
    )
