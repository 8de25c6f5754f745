"""A pytest plugin that makes nbval store each cell in the kernel's history, as JupyterLab and nbclient do.

IPython looks for a trailing `;` in the last cell of its history. Without one, it displays the hidden value.
"""

from __future__ import annotations

from typing import Any


def pytest_configure() -> None:
    """Patch nbval, which has no option for this. The history stays in memory, apart from the user's own."""
    from nbval import kernel

    start = kernel.start_new_kernel

    def start_with_history(**options: Any) -> tuple[Any, Any]:
        """Start a kernel; return its manager, and a client that ignores nbval's `store_history=False`."""
        manager, client = start(extra_arguments=["--HistoryManager.hist_file=:memory:"], **options)
        execute = client.execute
        client.execute = lambda code, **flags: execute(code, **(flags | {"store_history": True}))
        return manager, client

    kernel.start_new_kernel = start_with_history
