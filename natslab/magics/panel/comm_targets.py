"""Where the panels of a browser come in: the comm targets of this kernel.

Light, because every `%load_ext` pays for it; the hub behind it is made for the first panel.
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
SOON = 3.0  # seconds in which a page comes after the hello, or after it was opened


class CommTargets:
    """Opens the comm targets, and says hello to whoever waits for them.

    Parameters
    ----------
    kernel: ipykernel's.
    run: runs a line and returns its result.
    """

    def __init__(self, kernel: Any, run: Callable[[str], object]) -> None:
        self._kernel = kernel
        self._run = run
        self._hub: PanelSession | None = None
        self._making = threading.Lock()
        self._greeted = float("-inf")
        self._asked: dict[str, float] = {}  # when cells of each page asked for a view beside them first
        self._targets = {PANEL: self._panel, VIEW: self._view}

    def open(self) -> None:
        """From now on panels may come."""
        for name, target in self._targets.items():
            self._kernel.comm_manager.register_target(name, target)
        self._greeted = time.monotonic()
        # On a comm that nobody opened: of one that is opened a page without a workbench would complain.
        with contextlib.suppress(Exception):  # nobody listens: there is no front end
            self._kernel.send_response(self._kernel.iopub_socket, "comm_msg", {"comm_id": HELLO, "data": {}})

    def close(self) -> None:
        """No more panels, and those that are there are told."""
        for name, target in self._targets.items():
            with contextlib.suppress(KeyError):
                self._kernel.comm_manager.unregister_target(name, target)
        if self._hub is not None:
            self._hub.close()

    def act(self, line: str) -> object:
        """Run the line behind a click in a view; panels are told of it."""
        return self._run(line) if self._hub is None else self._hub.act(line)

    def dock(self, view: Any, side: str) -> bool:
        """Put a view beside the notebook of the cell that runs; False when nobody there can."""
        from natslab import frontend

        session = self._session()
        since = max(self._greeted, self._asked.setdefault(session, time.monotonic()))
        while self._hub is None or not self._hub.dock(view, side, session):
            # Cells run as soon as a notebook is open, or all at once: the page comes meanwhile.
            if time.monotonic() - since > SOON or not frontend.is_interactive():
                return False
            time.sleep(0.02)
        return True

    def _session(self) -> str:
        """Of the page whose cell runs now."""
        with contextlib.suppress(Exception):
            return str(self._kernel.get_parent("shell")["header"]["session"])
        return ""

    def hub(self) -> PanelSession:
        """The hub, made when it is first asked for."""
        import natslab.commands  # noqa: F401  (the package before what is in it, as all threads do)
        from natslab.magics.panel.session import PanelSession

        with self._making:
            if self._hub is None:
                self._hub = PanelSession(self._run)
            return self._hub

    def _panel(self, comm: Any, message: Any) -> None:
        self.hub().opened(comm, message)

    def _view(self, comm: Any, message: Any) -> None:
        self.hub().opened_view(comm, message)
