"""The comm targets through which a browser's panels connect to this kernel.

Every `%load_ext` imports this, so it stays light; the `PanelSession` is created for the first panel.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from natslab.magics.panel.session import PanelSession

PANEL, VIEW, HELLO = "natslab", "natslab.view", "natslab.hello"
CONNECT_WAIT = 3.0  # seconds in which a page connects after the hello, or after it was opened

_CONNECT_TIME = 2.0  # seconds after the hello


class CommTargets:
    """Registers the workbench's comm targets, and hands new comms to the `PanelSession`.

    Parameters
    ----------
    kernel: the ipykernel kernel.
    run: runs a command and returns its result.
    """

    def __init__(self, kernel: Any, run: Callable[[str], object]) -> None:
        self._kernel = kernel
        self._run = run
        self._panels: PanelSession | None = None
        self._lock = threading.Lock()
        self._hello_at = float("-inf")
        self._first_dock_at: dict[str, float] = {}  # when each page's cells first asked to dock a view
        self._targets = {PANEL: self._on_panel_comm, VIEW: self._on_view_comm}

    def open(self) -> None:
        """Register the comm targets, and send the hello that makes waiting panels connect."""
        for name, target in self._targets.items():
            self._kernel.comm_manager.register_target(name, target)
        self._kernel.shell.events.register("pre_run_cell", self._start_cell)
        self._kernel.shell.events.register("post_run_cell", self._finish_cell)
        self._hello_at = time.monotonic()
        # Send on an unopened comm: a page without the workbench would complain about a comm_open.
        with contextlib.suppress(Exception):  # there is no frontend
            self._kernel.send_response(self._kernel.iopub_socket, "comm_msg", {"comm_id": HELLO, "data": {}})

    def close(self) -> None:
        """Unregister the comm targets, and close the comms of connected panels."""
        for name, target in self._targets.items():
            with contextlib.suppress(KeyError):
                self._kernel.comm_manager.unregister_target(name, target)
        with contextlib.suppress(ValueError):  # not registered
            self._kernel.shell.events.unregister("pre_run_cell", self._start_cell)
            self._kernel.shell.events.unregister("post_run_cell", self._finish_cell)
        if self._panels is not None:
            self._panels.close()

    def _start_cell(self, _: object) -> None:
        if self._panels is not None:
            self._panels.start_cell()

    def _finish_cell(self, _: object) -> None:
        if self._panels is not None:
            self._panels.finish_cell()

    @property
    def lacks_workbench(self) -> bool:
        """Whether no page with natslab's extension has connected, although it has had time to."""
        return self._panels is None and time.monotonic() - self._hello_at > _CONNECT_TIME

    @property
    def has_pane(self) -> bool:
        """Whether a page shows this kernel's live pane."""
        return self._panels is not None and self._panels.has_pane

    def show_in_pane(self, view: tuple[str, ...]) -> bool:
        """Switch the notebook's live pane to a view, and return whether it has a pane."""
        return self._panels is not None and self._panels.show_in_pane(view)

    def run_action(self, command: str) -> object:
        """Run the command behind a click in a view, report it to any panels, and return its result."""
        return self._run(command) if self._panels is None else self._panels.run_action(command)

    def dock(self, view: Any, side: str) -> bool:
        """Ask the page of the running cell to dock a view, and return whether that page has a workbench.

        If a user is watching, it waits up to CONNECT_WAIT for a page that was just opened, counted from the
        hello or that page's first request, whichever is later.
        """
        from natslab import frontend

        session = self._page_session()
        since = max(self._hello_at, self._first_dock_at.setdefault(session, time.monotonic()))
        while self._panels is None or not self._panels.dock(view, side, session):
            # A cell may run right after the notebook opens, before the page has connected.
            if time.monotonic() - since > CONNECT_WAIT or not frontend.is_interactive():
                return False
            time.sleep(0.02)
        return True

    def _page_session(self) -> str:
        """Return the Jupyter session id of the page whose cell is running; "" if unknown."""
        with contextlib.suppress(Exception):
            return str(self._kernel.get_parent("shell")["header"]["session"])
        return ""

    def panel_session(self) -> PanelSession:
        """Return the `PanelSession`, creating it on first use."""
        import natslab.commands  # noqa: F401  (the package before what is in it, as all threads do)
        from natslab.magics.panel.session import PanelSession

        with self._lock:
            if self._panels is None:
                self._panels = PanelSession(self._run)
            return self._panels

    def _on_panel_comm(self, comm: Any, message: Any) -> None:
        """Hand a newly opened panel comm to the `PanelSession`."""
        self.panel_session().open_panel(comm, message)

    def _on_view_comm(self, comm: Any, message: Any) -> None:
        """Hand the newly opened comm of a docked view to the `PanelSession`."""
        self.panel_session().open_view(comm, message)
