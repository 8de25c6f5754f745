"""A picture in a lesson that has no live pane: at the simple level, above the buttons that the pane has."""

from __future__ import annotations

import uuid
from typing import Any

from IPython.core.getipython import get_ipython
from IPython.display import display, update_display

from natslab.drawing.svg import to_svg
from natslab.playback.view import Picture, ReplayView, View

#: Lets the workbench leave out the buttons once their kernel is gone; see labextension/src/still.ts.
MIME = "application/vnd.natslab.buttons+json"


class LessonPicture(Picture):
    """A `Picture` of a view, or its filmstrip, that a cell displays with Replay and More detail.

    The image is an output of its own, so it needs no widgets and stays in the saved notebook. With `detail`
    it begins at the detailed level. Raises CommandError as `View.film` does.
    """

    _replaying: LessonPicture | None = None  # only one, because the views of a tape share its cursor

    def __init__(self, view: View, *, film: bool, detail: bool, width: int) -> None:
        picture = view.film() if film else view.picture(detail=True, width=width)
        super().__init__(picture.name, picture.text, picture.svg, picture._extra_mime, picture._origin)
        tape = view.player.tape
        self._view, self._until = view, tape.head if film else tape.pictures[-1]
        self._display_id = uuid.uuid4().hex
        self._images = {True: self.svg}  # by whether they have the details
        if view.player.has_simple_level and not film:
            scene = view.player.scene(self._until, mode="paused", width=width, detail=False)
            self._images[False] = to_svg(scene, patterns=False)
        self._begins_in_detail = detail
        self.svg = self._images.get(detail, self.svg)

    def _ipython_display_(self) -> None:
        self._publish(display)
        self._replay = ReplayView(self._view, self._until)
        widget = self._replay.widget
        widget.picture = {"levels": len(self._images) > 1, "detail": self._begins_in_detail}
        widget.on_msg(widget._on_message, remove=True)
        widget.on_msg(self._on_message)
        bundle = widget._repr_mimebundle_()
        data = bundle[0] if isinstance(bundle, tuple) else bundle or {}
        display({**data, MIME: {}, "text/plain": ""}, raw=True)  # type: ignore[no-untyped-call]

    def _publish(self, show: Any) -> None:
        """Create or update the image's output, with IPython's `display` or `update_display`."""
        bundle = self._repr_mimebundle_()
        data, metadata = bundle if isinstance(bundle, tuple) else (bundle, {})
        show(data, metadata=metadata, raw=True, display_id=self._display_id)

    def _on_message(self, widget: object, message: dict[str, Any], buffers: object) -> None:
        """Show the image at the chosen level, note that the replay has opened, or pass on its requests."""
        if message.get("op") == "picture-level":
            if (svg := self._images.get(bool(message.get("detail")), self.svg)) != self.svg:
                self.svg = svg
                self._publish(update_display)
        elif message.get("op") == "unfold" and LessonPicture._replaying is not self:
            _close_replay()
            LessonPicture._replaying = self
            shell = get_ipython()
            if shell is not None and _close_replay not in shell.events.callbacks["pre_run_cell"]:
                shell.events.register("pre_run_cell", _close_replay)
        elif LessonPicture._replaying is self or message.get("op") in ("bye", "alive"):
            # A closed replay's last seek may still arrive, and would pause every view of the tape.
            self._replay.widget.frames.receive(message)


def _close_replay(_: object = None) -> None:
    """Close the open replay, if any, which returns the views of its tape to the present."""
    picture, LessonPicture._replaying = LessonPicture._replaying, None
    if picture is not None:
        widget = picture._replay.widget
        widget.frames.receive({"op": "end-replay"})  # now, or its late end would also end the next replay
        widget.send({"op": "fold"})
