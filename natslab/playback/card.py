"""The widget of a card: HTML that the kernel writes, whose buttons speak to it."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

import anywidget
import traitlets

from natslab.drawing.svg import STATIC


@cache
def stylesheets() -> str:
    """The CSS of a card."""
    return "\n".join((STATIC / name).read_text(encoding="utf-8") for name in ("stage.css", "card.css"))


#: Holds a card as HTML for the next day; see labextension/src/still.ts.
MIME = "application/vnd.natslab.card+json"


class CardWidget(anywidget.AnyWidget):
    """A card that is live.

    Parameters
    ----------
    html: made by us; foreign text in it is escaped.
    say: told the `data-say` of what was pressed; gives the new HTML.
    do: runs the `data-line` of what was pressed, a line as a person would type it; gives the new HTML.
    """

    _esm = STATIC / "card.js"
    _css = traitlets.Unicode("").tag(sync=True)
    html = traitlets.Unicode("").tag(sync=True)

    def __init__(self, html: str, say: Callable[[str], str], do: Callable[[str], str]) -> None:
        super().__init__(html=html, _css=stylesheets())
        self._heard = {"say": say, "line": do}
        self.on_msg(self._pressed)

    def _pressed(self, widget: object, content: dict[str, Any], buffers: object) -> None:
        for what, heard in self._heard.items():
            if isinstance(content.get(what), str):
                self.html = heard(content[what])
