"""A view docked beside the notebook: a renderer in the workbench, fed over a `natslab.view` comm.

It outlives its lab, and shows the next lab's view when that starts. A view of an attached NATS likewise waits
for the next one of that name. The current target of commands affects only a lesson's pane.

    kernel -> browser   stage {esm, css}        this natslab's renderer, sent once
                        sorry {what, hint}      why there is no picture
                        fresh {tape}            another lab or view: the renderer starts again
                        shared {title}          the pane now has the teacher's view, or another of them;
                                                until "sorry", or a "fresh" without `is_shared`
                        cue {view, of, needed}  the view that a pane should ask for
                        and the frames of playback/stage_protocol.py
    browser -> kernel   show {view, of}         a lesson's pane needs another view; with `original`, that
                                                of a cell's unedited run
                        unfollow                the user leaves the teacher's view
                        and the renderer's messages
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from typing import Any

from natslab._patches.comms import discard_comm
from natslab.course.commands.comparison.outcome import OriginalRuns
from natslab.drawing.attributes import STATIC
from natslab.errors import LabError, NatslabError
from natslab.loop import loop
from natslab.magics.panel.comms import comm_data
from natslab.playback.followed_view import FollowedView, FollowedViewSender
from natslab.playback.html_page import stylesheet
from natslab.playback.stage_protocol import FrameSender
from natslab.playback.view import View
from natslab.runtime.attached import Attached
from natslab.runtime.lab import Lab
from natslab.runtime.session import DEFAULT_SESSION


def requested_view(message: Mapping[str, Any]) -> tuple[str, tuple[str, ...]]:
    """Return the view and the filters that a page's message names, within limits."""
    words = message.get("of")
    filters = tuple(str(word)[:200] for word in words[:8]) if isinstance(words, list) else ()
    return str(message.get("view", ""))[:100], filters


class DockedView:
    """One view docked beside a notebook. Runs on natslab's loop; comm callbacks come from other threads."""

    def __init__(
        self,
        comm: Any,
        view: str,
        filters: tuple[str, ...],
        attached: str,
        client: str,
        on_end: Callable[[DockedView], None],
    ) -> None:
        """Store the arguments and handle the comm's messages and closing; `update_target` starts the view."""
        self._client = client
        self._comm = comm
        self._view = view
        self._filters = filters
        self._attached = attached  # the attached NATS's name; "" for the lab
        self._on_end = on_end
        self._lab: Lab | Attached | None = None
        self._sender: FrameSender | FollowedViewSender | None = None
        self._renderer_sent = False
        self._last_error = ""
        comm.on_msg(lambda m: self._on_message(comm_data(m)))
        comm.on_close(lambda m: loop().post(self.end))

    @property
    def key(self) -> tuple[str, ...]:
        """The client ID, view name and filters, which stay the same across page reloads."""
        return (self._client, self._view, *self._filters)

    def _on_message(self, message: dict[str, Any]) -> None:
        """Pass a renderer's message to the frame sender, if there is one."""
        sender = self._sender
        if sender is not None:
            sender.receive(message)

    def update_target(self) -> None:
        """Switch to the view of the current lab or attached NATS, if that has changed.

        If there is none, the last picture stays; without a picture, the reason is sent instead. A switch
        replaces the frame sender and sends "fresh", the first time after the renderer's code.
        """
        try:
            lab = self._target()
            if lab is self._lab and self._sender is not None:
                return
            view = self._open_view(lab)
        except NatslabError as e:
            if self._sender is None and e.what != self._last_error:
                self._last_error = e.what
                self._send({"op": "sorry", "what": e.what, "hint": e.hint})
            return
        self._stop_frames()
        self._lab = lab
        self._start_frames(view.frames(self._send), tape=lab.tape.started)

    def _start_frames(self, sender: FrameSender | FollowedViewSender, **fields: object) -> None:
        """Use a new frame sender, and send "fresh" with these fields."""
        self._last_error = ""
        if not self._renderer_sent:
            self._renderer_sent = True
            esm = (STATIC / "stage.js").read_text(encoding="utf-8")
            self._send({"op": "stage", "esm": esm, "css": stylesheet()})
        self._sender = sender  # first, because the page replies on another thread
        self._send({"op": "fresh", **fields})

    def _open_view(self, lab: Lab | Attached) -> View:
        """Return the view to show for the target. Raises CommandError for an unknown one."""
        return lab.view(self._view, *self._filters)

    def _target(self) -> Lab | Attached:
        """Return the lab or the attached NATS that this view is for. Raises LabError if it is gone."""
        if not self._attached:
            with DEFAULT_SESSION.pinned(None):
                return DEFAULT_SESSION.require_lab()
        if (attached := DEFAULT_SESSION.attached) is None or attached.name != self._attached:
            raise LabError(
                f"natslab is no longer attached to {self._attached}.",
                "To attach to it again, run: %natslab attach",
            )
        return attached

    def _stop_frames(self) -> None:
        """Stop and drop the frame sender, if any."""
        if self._sender is not None:
            self._sender.close()
            self._sender = None

    def end(self) -> None:
        """Clean up when the view or its page is gone: stop sending, drop the comm, call `on_end`."""
        self._stop_frames()
        discard_comm(self._comm)
        self._lab = None
        self._on_end(self)

    def close(self) -> None:
        """Close the comm from the kernel's side, ignoring errors, and clean up with `end`."""
        with contextlib.suppress(Exception):
            self._comm.close()
        self.end()

    def _send(self, frame: dict[str, Any]) -> None:
        """Send a message to the page, ignoring errors."""
        with contextlib.suppress(Exception):  # the page may be gone
            self._comm.send(frame)


class LessonPane(DockedView):
    """The view beside a notebook. It shows the current target of commands, or else the last one.

    With `follows_cells`, the kernel chooses its view after each cell; otherwise the lesson's pictures do.
    While `followed` has a scene, it shows that instead.
    """

    def __init__(
        self,
        *arguments: Any,
        latest_target: Callable[[], Lab | Attached | None],
        follows_cells: bool = False,
        followed: FollowedView | None = None,
    ) -> None:
        super().__init__(*arguments)
        self.latest_target, self.follows_cells = latest_target, follows_cells
        self._original = ""  # the id of the cell whose unedited run it shows
        self._followed = followed
        self._shared_title: str | None = None  # of the teacher's view, as sent to the page

    @property
    def key(self) -> tuple[str, ...]:
        """The client ID alone, because the pane changes its view."""
        return (self._client,)

    def update_target(self) -> None:
        """Show the teacher's view while the user follows one, and otherwise the view of the target."""
        is_shared = isinstance(self._sender, FollowedViewSender)
        if self._followed is None or (scene := self._followed.scene) is None:
            if is_shared:
                self._stop_frames()
            super().update_target()
            return
        if not is_shared:
            self._stop_frames()
            self._start_frames(FollowedViewSender(self._followed, self._send), tape=0, is_shared=True)
        if not is_shared or scene.title != self._shared_title:
            self._shared_title = scene.title
            self._send({"op": "shared", "title": scene.title})

    def cue(self, view: tuple[str, ...], is_needed: bool = False) -> None:
        """Suggest a view's name and filters to the page. One that `is_needed` replaces the user's."""
        self._send({"op": "cue", "view": view[0], "of": list(view[1:]), "needed": is_needed})

    def _on_message(self, message: dict[str, Any]) -> None:
        if message.get("op") == "show":
            loop().post(self._show, *requested_view(message), str(message.get("original", "")))
        elif message.get("op") == "unfollow" and self._followed is not None:
            loop().post(self._followed.stop)
        else:
            super()._on_message(message)

    def _show(self, view: str, filters: tuple[str, ...], original: str) -> None:
        """Switch to another view, and reply with "fresh" or "sorry"."""
        self._stop_frames()
        self._view, self._filters, self._original, self._last_error = view, filters, original, ""
        self.update_target()

    def _open_view(self, lab: Lab | Attached) -> View:
        run = DEFAULT_SESSION.state(OriginalRuns).get(self._original)
        return run.open().view(self._view, *self._filters) if run else super()._open_view(lab)

    def _target(self) -> Lab | Attached:
        return self.latest_target() or super()._target()
