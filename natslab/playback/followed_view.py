"""The teacher's view that a learner follows: scenes that were drawn elsewhere, and their frames for a pane.

The learner's class card supplies the scenes, and shows them itself while no pane does. There is no tape, so
the view has no replay, table or actions.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from natslab._util.listeners import Listeners
from natslab.drawing.scene import Group, Mark, Scene
from natslab.loop import loop
from natslab.playback.presence import PRESENCE
from natslab.playback.scene_diff import SceneEncoder


class FollowedView:
    """A session's followed view. Call its methods on natslab's loop.

    Attributes
    ----------
    source: returns the teacher's present scene, if there is one; None while the user does not follow.
    scene: what `source` returned at the latest `update`.
    changed: notified when `scene` has changed.
    panes: the senders of the panes that have the view on screen.
    """

    def __init__(self) -> None:
        self.source: Callable[[], Scene | None] | None = None
        self.scene: Scene | None = None
        self.changed: Listeners[[]] = Listeners()
        self.panes: set[FollowedViewSender] = set()

    def update(self) -> None:
        """Read the scene from `source`, and notify `changed` if it differs from the last."""
        scene = self.source() if self.source else None
        if scene != self.scene:
            self.scene = scene
            self.changed.notify()

    def stop(self) -> None:
        """Stop following, which returns all panes to the user's own lab."""
        self.source = None
        self.update()


class FollowedViewSender:
    """Sends a followed view's frames to the renderer of one pane, in place of a `FrameSender`.

    It runs on natslab's loop; `receive` may be called from any thread.
    """

    def __init__(self, view: FollowedView, send: Callable[[dict[str, Any]], None]) -> None:
        self._view, self._send = view, send
        self._encoder = SceneEncoder(controls=False, bounded=False)
        self._renderer: str | None = None  # its id, once it has asked for a scene
        self._seq = 0
        self._now = 0.0  # of the last frame, in the teacher's tape seconds
        self._is_closed = False
        self._unsubscribe = view.changed.add(self._send_frame)
        view.panes.add(self)

    def receive(self, message: dict[str, Any]) -> None:
        """Queue a renderer's message for handling on natslab's loop."""
        PRESENCE.confirm()
        loop().post(self._handle, message)

    def close(self) -> None:
        """Stop sending frames."""
        self._is_closed, self._renderer = True, None
        self._unsubscribe()
        self._view.panes.discard(self)

    def _handle(self, message: dict[str, Any]) -> None:
        """Send a whole scene on request, and note whether the renderer is on screen; ignore the rest."""
        op, renderer = message.get("op"), str(message.get("stage", ""))
        if op == "hello" and not self._is_closed:
            self._renderer = renderer
            self._encoder.reset()
            self._send_frame()
        elif op == "on-screen" and renderer == self._renderer:
            (self._view.panes.add if message.get("visible") else self._view.panes.discard)(self)

    def _send_frame(self) -> None:
        """Send the changes of the scene, if there is a renderer; without a browser, when one is back."""
        scene = self._view.scene
        if scene is None or self._renderer is None or not PRESENCE.may_send(self._send, self._send_frame):
            return
        if scene.now < self._now:  # a new lab or a rewind; only a whole scene resets the renderer's clock
            self._encoder.reset()
        now = self._now = scene.now
        flights = [replace(flight, message="") for flight in scene.flights]
        frame = self._encoder.frame(replace(scene, marks=_remove_actions(scene.marks), flights=flights))
        self._seq += 1
        mode = "live" if scene.mode == "live" else "paused"
        cursor = {"mode": mode, "n": 0, "head": 0, "t": now, "now": now, "speed": 1, "selection": ""}
        self._send(msgspec.json.decode(msgspec.json.encode({**frame, "seq": self._seq, "cursor": cursor})))


def _remove_actions(marks: Iterable[Mark]) -> list[Mark]:
    """Return copies of the marks without their buttons, commands, and links into the teacher's lab."""
    kept: list[Mark] = []
    for mark in marks:
        if "button" in mark.classes.split() and not mark.message:
            continue
        changes: dict[str, Any] = {"actions": [], "at": 0, "message": "", "opens": []}
        changes["classes"] = " ".join(c for c in mark.classes.split() if c not in ("button", "menu", "card"))
        if isinstance(mark, Group):
            changes["marks"] = _remove_actions(mark.marks)
        kept.append(replace(mark, **changes))
    return kept
