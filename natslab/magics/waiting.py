"""The progress message of a slow command, which is removed when the command ends."""

from __future__ import annotations

import itertools
import sys
from typing import Any

from natslab._util.escaping import escape_line

_numbers = itertools.count(1)


class Waiting:
    """Shows one progress line in an interactive notebook or terminal, and nowhere else.

    A notebook run by a program (nbval, nbclient) allows no stdin, and shows nothing, so that no output
    depends on the machine's load. Removing the line leaves an empty, invisible output, because clearing would
    also remove the cell's other outputs.
    """

    def __init__(self, ip: Any) -> None:
        self._ip = ip
        self._shown = 0
        self._at = ""  # a new id for each wait, or an update would change every such output on the page

    def person(self) -> bool:
        """Return whether a user is watching: there is no kernel, or the kernel allows stdin."""
        kernel = getattr(self._ip, "kernel", None)
        return kernel is None or bool(getattr(kernel, "_allow_stdin", False))

    def __call__(self, said: str) -> None:
        """Show `text` in place of the previous message; "" removes it."""
        said = escape_line(said)
        if getattr(self._ip, "kernel", None) is not None:
            if self.person():
                self._in_notebook(said)
        elif sys.stderr.isatty():
            print(f"\r{said.ljust(self._shown)}", end="" if said else "\r", file=sys.stderr, flush=True)
            self._shown = len(said)

    def _in_notebook(self, text: str) -> None:
        """Create or update the notebook output that shows `text`; "" empties it for good."""
        from IPython.display import display, update_display

        show = update_display if self._at else display
        self._at = self._at or f"natslab-waiting-{next(_numbers)}"
        show({"text/plain": text}, raw=True, display_id=self._at)  # type: ignore[no-untyped-call]
        if not text:
            self._at = ""
