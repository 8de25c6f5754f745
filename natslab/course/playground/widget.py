"""The widget that shows a playground in a notebook."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import anywidget
import traitlets
from IPython.core.getipython import get_ipython

from natslab._patches.comms import use_subshell
from natslab.course.playground.page import Page, load_stylesheets
from natslab.drawing.attributes import STATIC
from natslab.playback.view import MIME

if TYPE_CHECKING:
    from natslab.course.playground.playground import Playground


class PlaygroundWidget(anywidget.AnyWidget):
    """Connects a playground's `Page` to a widget's comm."""

    _esm = STATIC / "playground.js"
    _css = traitlets.Unicode("").tag(sync=True)

    def __init__(self, playground: Playground) -> None:
        super().__init__(_css=load_stylesheets())
        use_subshell(self.comm)
        page = Page(playground, self.send)
        self.on_msg(lambda widget, message, buffers: page.receive(message))


#: One for each playground: with two pages, a hidden one would pause the shop of the other.
_widgets: dict[Playground, PlaygroundWidget] = {}


def build_bundle(playground: Playground, **kwargs: Any) -> Any:
    """Return (MIME bundle, metadata) of a playground's widget, and close those of stopped playgrounds."""
    for stopped in [other for other in _widgets if other.is_stopped]:
        _widgets.pop(stopped).close()
    if playground not in _widgets:
        _widgets[playground] = PlaygroundWidget(playground)
    bundle = _widgets[playground]._repr_mimebundle_(**kwargs)
    data, metadata = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
    text = repr(playground)
    if not hasattr(get_ipython(), "kernel"):  # as in a terminal
        text += "\nIt can be seen only in a browser. To open it in JupyterLab, run in a terminal: natslab lab"
    # With MIME, the workbench shows a note in place of a widget whose kernel is gone.
    return {**data, MIME: {"view": "playground", "of": []}, "text/plain": text}, metadata
