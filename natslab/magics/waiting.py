"""The progress message of a slow command, which is removed when the command ends."""

from __future__ import annotations

import itertools
import os
import sys
from typing import Any

from natslab._util.escaping import escape_line

_display_ids = itertools.count(1)


class ProgressLine:
    """Shows one progress line in an interactive notebook or terminal, and nowhere else.

    A notebook run by a program (nbval, nbclient) allows no stdin, and shows nothing, so that no output
    depends on the machine's load. Removing the line leaves an empty, invisible output, because clearing would
    also remove the cell's other outputs.
    """

    def __init__(self, ip: Any) -> None:
        self._ip = ip
        self._length = 0
        self._display_id = (
            ""  # a new id for each wait, or an update would change every such output on the page
        )

    def is_interactive(self) -> bool:
        """Return whether a user is watching: there is no kernel, it allows stdin, or Voila started it."""
        kernel = getattr(self._ip, "kernel", None)
        # Voila runs the cells as a test runner does. It sets this variable in each of its kernels.
        return kernel is None or bool(getattr(kernel, "_allow_stdin", False)) or "VOILA_PREHEAT" in os.environ

    def __call__(self, text: str) -> None:
        """Show `text` in place of the previous message; "" removes it.

        It does nothing unless the notebook is interactive or, without a kernel, stderr is a terminal.
        """
        text = escape_line(text)
        if getattr(self._ip, "kernel", None) is not None:
            if self.is_interactive():
                self._display(text)
        elif sys.stderr.isatty():
            print(f"\r{text.ljust(self._length)}", end="" if text else "\r", file=sys.stderr, flush=True)
            self._length = len(text)

    def _display(self, text: str) -> None:
        """Create or update the notebook output that shows `text`; "" empties it for good."""
        from IPython.display import display, update_display

        show = update_display if self._display_id else display
        self._display_id = self._display_id or f"natslab-waiting-{next(_display_ids)}"
        show({"text/plain": text}, raw=True, display_id=self._display_id)  # type: ignore[no-untyped-call]
        if not text:
            self._display_id = ""
