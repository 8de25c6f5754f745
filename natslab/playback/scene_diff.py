"""Encoding of successive scenes for the renderer: the first in full, then only the changes."""

from __future__ import annotations

from typing import Any

import msgspec

from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.legend import legend_height, legend_marks
from natslab.drawing.scene import WIDTH, Scene

MAX_DELTA_SIZE = 64_000  # bytes
MAX_SCENE_SIZE = 256_000  # bytes

_json = msgspec.json.Encoder()


class SceneEncoder:
    """Remembers the scene that a renderer has, and encodes each new scene as the difference from it.

    Parameters
    ----------
    controls: whether to include the view's buttons.
    bounded: whether to keep within MAX_DELTA_SIZE and MAX_SCENE_SIZE; the rest goes into the next frame.
    """

    def __init__(self, *, controls: bool = True, bounded: bool = True) -> None:
        self._controls = controls
        self._bounded = bounded
        # The header and the legend rarely change: what each was last drawn from, and its JSON values.
        self._header: tuple[object, Any] = (None, None)
        self._legend: tuple[object, Any, float] = (None, None, 0)
        self.reset()

    def reset(self) -> None:
        """Forget what the renderer has, so that the next frame is a full scene."""
        self.truncated = False  # something did not fit into the last frame
        self._sent: dict[str, bytes] = {}  # key -> the encoded mark that the renderer has
        self._order: list[str] = []
        self._flights: dict[str, bytes] = {}
        self._chrome: dict[str, Any] = {}

    def frame(self, scene: Scene) -> dict[str, Any]:
        """Return the message that brings the renderer to `scene`, and remember it as sent.

        Its "op" is "scene" at first, after `reset` and for another width, and otherwise "delta". If bounded,
        marks that do not fit are left for the next frame, and `truncated` is set.
        """
        if scene.width != self._chrome.get("width", WIDTH):
            self.reset()
        headline, top = lay_out_headline(scene)
        marks = [*headline, *scene.marks]
        encoded = {m.key: _json.encode(m) for m in marks}
        flights = {f.key: _json.encode(f) for f in scene.flights}
        chrome = {**self._chrome_of(scene), "top": top}
        full = not self._chrome
        new_flights = {k: d for k, d in flights.items() if self._flights.get(k) != d}
        # Besides the changed marks, a frame holds flights, the chrome, and the keys of deletions and of the
        # new order.
        keys = sum(len(k) + 3 for k in (*encoded, *self._sent, *self._flights))
        budget = (MAX_SCENE_SIZE if full else MAX_DELTA_SIZE) - 1_000 - keys - len(_json.encode(chrome))
        budget -= sum(map(len, new_flights.values()))
        changed: dict[str, bytes] = {}
        self.truncated = False
        for key, data in encoded.items():
            if self._sent.get(key) != data:
                if self._bounded and (budget := budget - len(data)) < 0:
                    self.truncated = True
                    break
                changed[key] = data
        raw_marks = [msgspec.Raw(d) for d in changed.values()]
        frame: dict[str, Any]
        if full:
            raw_flights = [msgspec.Raw(f) for f in flights.values()]
            frame = {
                "op": "scene",
                "full": True,
                "scene": {**chrome, "marks": raw_marks, "flights": raw_flights},
            }
        else:
            deleted = [k for k in self._sent if k not in encoded]
            frame = {
                "op": "delta", **self._chrome_delta(chrome), "set": raw_marks, "del": deleted,
                "flights": [msgspec.Raw(d) for d in new_flights.values()],
                "gone": [k for k in self._flights if k not in flights],
            }  # fmt: skip
            for key in deleted:
                del self._sent[key]
        self._sent.update(changed)
        order = [k for k in encoded if k in self._sent]
        if not full and order != self._order:
            frame["order"] = order
        self._order, self._flights, self._chrome = order, flights, chrome
        return frame

    def _chrome_of(self, scene: Scene) -> dict[str, Any]:
        """Return the scene's chrome as JSON values: its size, header, summary, legend and buttons."""
        summary = "".join(t for t, _ in scene.sentence) + " " + "".join(t for t, _ in scene.note)
        inputs: object = (
            scene.width,
            scene.title,
            scene.lab,
            scene.is_attached,
            scene.sources,
            *scene.servers,
        )
        if inputs != self._header[0]:
            self._header = (inputs, msgspec.to_builtins(header(scene)))
        inputs = (scene.width, *scene.legend)
        if inputs != self._legend[0]:
            marks = legend_marks(scene)
            self._legend = (inputs, msgspec.to_builtins(marks), legend_height(marks))
        (_, head), (_, legend, foot) = self._header, self._legend
        return {
            "view": scene.view, "title": scene.title, "height": scene.height, "foot": foot,
            "width": scene.width, "lab": scene.lab, "said": summary.strip(), "head": head, "legend": legend,
            "controls": msgspec.to_builtins(scene.controls) if self._controls else [],
            "burst": msgspec.to_builtins(scene.burst) if scene.burst and self._controls else None,
        }  # fmt: skip

    def _chrome_delta(self, chrome: dict[str, Any]) -> dict[str, Any]:
        """Return the parts of `chrome` that differ from the last frame's; {} if none do.

        The keys are "hd" (the header's marks), "legend", "controls", and "head" for a dict of the rest.
        """
        changed = {k: v for k, v in chrome.items() if self._chrome.get(k) != v}
        delta: dict[str, Any] = {}
        for key, name in (("head", "hd"), ("legend", "legend"), ("controls", "controls")):
            if key in changed:
                delta[name] = changed.pop(key)
        return {**delta, "head": changed} if changed else delta
