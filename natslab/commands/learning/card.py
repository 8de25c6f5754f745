"""A card in a cell's output: live where there is a kernel, and readable without one."""

from __future__ import annotations

import html
import re
from typing import TYPE_CHECKING, Any

from natslab.commands.common.results import Result
from natslab.errors import NatslabError
from natslab.session import current_session

if TYPE_CHECKING:
    from natslab.playback.card import CardWidget


class Card(Result):
    """Words, and buttons that say something or run a line. A subclass gives `text`, `json` and `html`."""

    def __init__(self) -> None:
        super().__init__()
        self._widget: CardWidget | None = None
        self._session = current_session()  # a click arrives outside of any command

    def html(self, live: bool) -> str:
        """The card; without `live` it stands in a page that has no kernel."""
        raise NotImplementedError

    def say(self, what: str) -> None:
        """Told what the learner chose."""

    def widget(self) -> CardWidget:
        """The card as a widget."""
        if self._widget is None:
            from natslab.playback.card import CardWidget

            self._widget = CardWidget(self.html(True), self._said, self._done)
        return self._widget

    def again(self) -> None:
        """Show what has changed."""
        if self._widget is not None:
            self._widget.html = self.html(True)

    def _said(self, what: str) -> str:
        with self._session.activate():
            self.say(what)
        return self.html(True)

    def _done(self, line: str) -> str:
        from natslab import frontend

        try:
            with self._session.activate():
                frontend.run_command(line)
        except NatslabError as e:
            return f'{self.html(True)}<p class="nl-hint">{html.escape(str(e))}</p>'
        return self.html(True)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        from natslab.playback.card import MIME

        shown = self.widget()._repr_mimebundle_()
        data, meta = shown if isinstance(shown, tuple) else (shown or {}, {})
        page = f'<div class="natslab-result">{self.html(False)}</div>'
        return {**data, MIME: {"html": self.html(True)}, "text/html": page, "text/plain": repr(self)}, meta


def marked_up(text: str) -> str:
    """Text as HTML: `code` and *stress* as in Markdown, everything else as it is."""
    parts = re.split(r"(`[^`]+`|\*[^*\s](?:[^*]*[^*\s])?\*)", text)
    return "".join(
        f"<code>{html.escape(part[1:-1])}</code>" if part[:1] == "`" and part[1:]
        else f"<em>{html.escape(part[1:-1])}</em>" if part[:1] == "*" and len(part) > 2
        else html.escape(part)
        for part in parts
    )  # fmt: skip


def headed(what: str, more: str = "") -> str:
    """The first line of a card."""
    return f'<p class="nl-what"><strong>{what}</strong>{f"<em>{more}</em>" if more else ""}</p>'


def button(label: str, line: str) -> str:
    """A button that runs a line."""
    return (
        f'<button data-line="{html.escape(line)}" title="{html.escape(line)}">{html.escape(label)}</button>'
    )
