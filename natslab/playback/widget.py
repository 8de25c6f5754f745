"""The widget that shows a view live in a notebook."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import Any

import anywidget
import traitlets

from natslab._patches.comms import use_subshell
from natslab.drawing.attributes import STATIC
from natslab.drawing.pen import label
from natslab.drawing.scene import PICTURE_WIDTH
from natslab.drawing.svg import to_svg
from natslab.errors import CommandError
from natslab.playback.html_page import stylesheet
from natslab.playback.moment import describe_moment
from natslab.playback.player import Player
from natslab.playback.stage_protocol import FrameSender

_widgets: weakref.WeakValueDictionary[str, ViewWidget] = weakref.WeakValueDictionary()


def take_snapshot(model: str) -> dict[str, str]:
    """Return the "svg" and "text" to save for the widget with this model id, even if its lab has stopped.

    Raises CommandError if this kernel has no such widget.
    """
    widget = _widgets.get(model)
    if widget is None:
        raise CommandError(
            "This live view belongs to an earlier kernel session.",
            "Run the cell that created the view again.",
        )
    scene = widget.player.scene(mode="paused", detail=widget.frames.is_detailed, width=PICTURE_WIDTH)
    moment = "as it was when the notebook was saved"
    scene.height += 24
    scene.marks = [*scene.marks, label("moment", 24, scene.height - 8, f"A live view, {moment}.", "t12 ink3")]
    return {"svg": to_svg(scene, patterns=False), "text": describe_moment(widget.player, moment)}


class ViewWidget(anywidget.AnyWidget):
    """The widget of one live view. Its `FrameSender` does the work, and documents the parameters."""

    _esm = STATIC / "stage.js"
    _css = traitlets.Unicode("").tag(sync=True)
    view = traitlets.Unicode("").tag(sync=True)
    of = traitlets.List(traitlets.Unicode()).tag(sync=True)  # the view's filters
    attached = traitlets.Unicode("").tag(sync=True)  # the name of the attached NATS; "" for the lab
    replay = traitlets.Int(0).tag(sync=True)  # the position at which Replay ends, or 0 for the newest
    #: Whether More detail also brings the timeline, the table and the keys, which a lesson's pane lacks.
    timeline = traitlets.Bool(True).tag(sync=True)
    #: Folds the view into buttons below a lesson's picture; see labextension/src/stage/picture-buttons.ts.
    picture = traitlets.Dict(default_value=None, allow_none=True).tag(sync=True)
    title = traitlets.Unicode("").tag(sync=True)
    measure = traitlets.Bool(False).tag(sync=True)

    def __init__(
        self,
        player: Player,
        act: Callable[[str], object] | None = None,
        watched: Callable[[int], None] | None = None,
        replay: int | None = None,
    ) -> None:
        """Open the widget's comm, create its `FrameSender`, and register it for `take_snapshot`.

        With a `replay`, it looks like a lesson's pane at both levels.
        """
        attached = player.tape.lab if player.tape.foreign else ""
        super().__init__(
            view=player.name,
            of=list(player.filters),
            attached=attached,
            _css=stylesheet(),
            replay=replay or 0,
            timeline=replay is None,
            title=player.view.TITLE,
        )
        self.layout.flex = "1 1 auto"  # in an HBox, it has no width of its own
        use_subshell(self.comm)
        self.player = player
        _widgets[self.model_id] = self
        self.frames = FrameSender(player, self.send, act, watched)
        self.on_msg(self._on_message)

    def _on_message(self, widget: object, content: dict[str, Any], buffers: object) -> None:
        """Pass a message from the browser to the frame sender."""
        self.frames.receive(content)

    def __repr__(self) -> str:
        return f"[{self.view}] the live view"

    def close(self) -> None:
        """Stop sending frames and close the comm."""
        frames = getattr(self, "frames", None)
        if frames is not None:
            frames.close()
        super().close()
