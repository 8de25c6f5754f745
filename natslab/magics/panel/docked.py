"""A view docked beside the notebook: a renderer in the workbench, fed over a `natslab.view` comm.

It outlives its lab, and shows the next lab's view when that starts. A view of an attached NATS likewise waits
for the next one of that name. The current target of commands does not affect it.

    kernel -> browser   stage {esm, css}        this natslab's renderer, sent once
                        sorry {what, hint}      why there is no picture
                        fresh                   another lab: the renderer starts again
                        and the frames of playback/stage_protocol.py
    browser -> kernel   the renderer's messages
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

from natslab.attached import Attached
from natslab.drawing.svg import STATIC
from natslab.errors import LabError, NatslabError
from natslab.lab import Lab
from natslab.loop import loop
from natslab.magics.panel.comms import data_of, let_go
from natslab.playback.html_page import stylesheet
from natslab.playback.stage_protocol import Frames
from natslab.session import DEFAULT_SESSION


class Docked:
    """One view docked beside a notebook. Runs on natslab's loop; comm callbacks come from other threads."""

    def __init__(
        self,
        comm: Any,
        view: str,
        of: tuple[str, ...],
        attached: str,
        client: str,
        on_end: Callable[[Docked], None],
    ) -> None:
        self.key = (client, view, *of)
        self._comm = comm
        self._view = view
        self._of = of
        self._attached = attached  # the attached NATS's name; "" for the lab
        self._on_end = on_end
        self._lab: Lab | Attached | None = None
        self._frames: Frames | None = None
        self._sent = False
        self._said = ""
        comm.on_msg(lambda m: self._heard(data_of(m)))
        comm.on_close(lambda m: loop().post(self.end))

    def _heard(self, message: dict[str, Any]) -> None:
        """Pass a renderer's message to the frame sender, if there is one."""
        sender = self._frames
        if sender is not None:
            sender.heard(message)

    def follow(self) -> None:
        """Switch to the view of the current lab or attached NATS, if that has changed.

        If there is none, the last picture stays; without a picture, the reason is sent instead.
        """
        try:
            lab = self._shown()
            if lab is self._lab:
                return
            view = lab.view(self._view, *self._of)
        except NatslabError as e:
            if self._frames is None and e.what != self._said:
                self._said = e.what
                self._send({"op": "sorry", "what": e.what, "hint": e.hint})
            return
        self._leave()
        self._lab, self._said = lab, ""
        if not self._sent:
            self._sent = True
            esm = (STATIC / "stage.js").read_text(encoding="utf-8")
            self._send({"op": "stage", "esm": esm, "css": stylesheet()})
        self._send({"op": "fresh"})
        self._frames = view.frames(self._send)

    def _shown(self) -> Lab | Attached:
        """Return the lab or the attached NATS that this view is for. Raises LabError if it is gone."""
        if not self._attached:
            with DEFAULT_SESSION.pinned(None):
                return DEFAULT_SESSION.require_lab()
        if (attached := DEFAULT_SESSION.attached) is None or attached.name != self._attached:
            raise LabError(f"{self._attached} is not attached.", "Attach it again: %natslab attach")
        return attached

    def _leave(self) -> None:
        """Stop and drop the frame sender, if any."""
        if self._frames is not None:
            self._frames.end()
            self._frames = None

    def end(self) -> None:
        """Clean up when the view or its page is gone: stop sending, drop the comm, call `on_end`."""
        self._leave()
        let_go(self._comm)
        self._lab = None
        self._on_end(self)

    def close(self) -> None:
        """Close the comm from the kernel's side, and clean up."""
        with contextlib.suppress(Exception):
            self._comm.close()
        self.end()

    def _send(self, frame: dict[str, Any]) -> None:
        """Send a message to the page, ignoring errors."""
        with contextlib.suppress(Exception):  # the page may be gone
            self._comm.send(frame)
