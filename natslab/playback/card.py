"""The widget for a card: HTML written by the kernel, with buttons that call back into it."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

import anywidget
import traitlets
from IPython.core.getipython import get_ipython

from natslab.drawing.attributes import STATIC
from natslab.playback.presence import PRESENCE


@cache
def stylesheets() -> str:
    """Return the CSS of a card."""
    return "\n".join((STATIC / name).read_text(encoding="utf-8") for name in ("stage.css", "card.css"))


def running_cell_metadata() -> dict[str, Any]:
    """Return the metadata of the running cell, which JupyterLab sends with its code; {} elsewhere."""
    request = getattr(get_ipython(), "parent_header", None) or {}
    return dict(request.get("metadata") or {})


#: The MIME type under which a saved notebook keeps a card's HTML; see labextension/src/still.ts.
MIME = "application/vnd.natslab.card+json"


class CardWidget(anywidget.AnyWidget):
    """An interactive card, such as a prediction, whose HTML is replaced after each click.

    Parameters
    ----------
    html: trusted HTML, in which untrusted text is escaped.
    on_say: called with the `data-say` value of the clicked element; returns the new HTML.
    on_command: runs the `data-line` command of the clicked element; returns the new HTML.
    """

    _esm = STATIC / "card.js"
    _css = traitlets.Unicode("").tag(sync=True)
    html = traitlets.Unicode("").tag(sync=True)

    def __init__(self, html: str, on_say: Callable[[str], str], on_command: Callable[[str], str]) -> None:
        super().__init__(html=html, _css=stylesheets())
        self._handlers = {"say": on_say, "line": on_command}
        self.on_msg(self._on_message)

    def _on_message(self, widget: object, content: dict[str, Any], buffers: object) -> None:
        """Pass a click's "say" or "line" text to its handler, and set `html` to the result.

        Other messages are ignored.
        """
        PRESENCE.confirm()
        for key, handler in self._handlers.items():
            if isinstance(content.get(key), str):
                self.html = handler(content[key])
