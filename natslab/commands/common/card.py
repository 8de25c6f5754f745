"""Cards: cell outputs that are interactive with a kernel, and readable without one."""

from __future__ import annotations

import html
import re
from typing import TYPE_CHECKING, Any

from natslab.commands.common.results import Result
from natslab.errors import NatslabError
from natslab.playback.presence import PRESENCE
from natslab.runtime.session import current_session

if TYPE_CHECKING:
    from natslab.playback.card import CardWidget

#: An asterisk after a letter, digit or dot starts nothing: it belongs to a subject or to arithmetic.
_INLINE_MARKUP = re.compile(
    r"`(?P<code>[^`]+)`|(?<![\w.*])(?P<stars>\*\*?)(?![\s.])(?P<text>(?:`[^`]+`|[^*`])+)(?<!\s)(?P=stars)"
)


class Card(Result):
    """A result shown as a widget, with buttons that make a choice or run a command.

    Subclasses implement `text`, `json` and `html`.
    """

    def __init__(self) -> None:
        super().__init__()
        self._widget: CardWidget | None = None
        self._session = current_session()  # a click arrives outside of any command

    def html(self, live: bool) -> str:
        """Return the card's HTML: interactive if `live`, else static. Subclasses implement this."""
        raise NotImplementedError

    def say(self, what: str) -> None:
        """Handle a choice that the learner made on the card; does nothing by default."""

    def widget(self) -> CardWidget:
        """Return the card's widget, creating it on first use."""
        if self._widget is None:
            from natslab.playback.card import CardWidget

            self._widget = CardWidget(self.html(True), self._on_choice, self._on_command)
        return self._widget

    def again(self) -> None:
        """Redraw the card's widget, if it has been created; without a browser, when one is back."""
        if self._widget is None or (markup := self.html(True)) == self._widget.html:
            return
        if PRESENCE.may_send(self._widget.send, retry=self.again):
            self._widget.html = markup

    def _on_choice(self, choice: str) -> str:
        """Pass the widget's choice to `say`, in the card's session, and return the new HTML."""
        with self._session.activate():
            self.say(choice)
        return self.html(True)

    def _on_command(self, line: str) -> str:
        """Run a button's command in the card's session, and return the new HTML, followed by any error."""
        from natslab import frontend

        try:
            with self._session.activate():
                frontend.run_command(line)
        except NatslabError as e:
            return f'{self.html(True)}<p class="nl-hint">{html.escape(str(e))}</p>'
        return self.html(True)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """Return the MIME bundle (widget, live HTML, static HTML and text) and its metadata.

        Returns them as a tuple, and creates the widget if necessary.
        """
        from natslab.playback.card import MIME

        bundle = self.widget()._repr_mimebundle_()
        data, meta = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
        page = f'<div class="natslab-result">{self.html(False)}</div>'
        return {**data, MIME: {"html": self.html(True)}, "text/html": page, "text/plain": repr(self)}, meta


def inline_markdown(text: str) -> str:
    """Return the text as escaped HTML, with only Markdown's `code`, *emphasis* and **bold** converted."""
    return _INLINE_MARKUP.sub(_convert_markup, html.escape(text))


def _convert_markup(match: re.Match[str]) -> str:
    """Return the HTML element for a match of `_INLINE_MARKUP`."""
    if match["code"]:
        return f"<code>{match['code']}</code>"
    tag = "strong" if match["stars"] == "**" else "em"
    return f"<{tag}>{_INLINE_MARKUP.sub(_convert_markup, match['text'])}</{tag}>"


def heading_html(title: str, subtitle: str = "") -> str:
    """Return the HTML of a card's heading: a title and an optional subtitle, which are not escaped."""
    return f'<p class="nl-what"><strong>{title}</strong>{f"<em>{subtitle}</em>" if subtitle else ""}</p>'


def command_button(label: str, line: str) -> str:
    """Return the HTML of a button that runs the command `line`."""
    return (
        f'<button data-line="{html.escape(line)}" title="{html.escape(line)}">{html.escape(label)}</button>'
    )
