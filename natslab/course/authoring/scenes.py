"""Get the scenes of a kernel's pictures, for a page that replays them."""

from __future__ import annotations

import json
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from natslab._util.files import write_atomic
from natslab.playback import html_page


@dataclass
class Scenes:
    """The scenes that a kernel has drawn for some outputs, of which `pictures` can be replayed."""

    elements: dict[str, Any]  # reels and timelines by element id, as `html_page.PageData.build` returns them
    pictures: int
    versions: str  # a sentence about the servers that the pictures show


@contextmanager
def collect(enabled: bool, steps: bool) -> Iterator[Path]:
    """Yield an empty temporary file; if `enabled`, kernels started in the block write their scenes to it.

    With `steps`, those include the steps of each replay. It sets the kernels' environment variables for the
    block, and deletes the file afterwards.
    """
    before = {name: os.environ.get(name) for name in (html_page.SCENES_VARIABLE, html_page.STEPS_VARIABLE)}
    with tempfile.TemporaryDirectory(prefix="natslab-") as folder:
        path = Path(folder) / "scenes.json"
        path.touch()
        os.environ[html_page.SCENES_VARIABLE] = str(path) if enabled else ""
        os.environ[html_page.STEPS_VARIABLE] = "1" if steps else ""
        try:
            yield path
        finally:
            for name, value in before.items():
                os.environ.pop(name, None)
                if value is not None:
                    os.environ[name] = value


def request(outputs: list[dict[str, Any]]) -> str:
    """Return the code that makes a kernel write the scenes of these outputs, and forget all others."""
    references = [out["data"][html_page.PLACE_MIME] for out in outputs if is_picture(out)]
    return f"__import__('importlib').import_module({html_page.__name__!r}).write({references!r})"


def is_picture(output: dict[str, Any]) -> bool:
    """Return whether an output refers to scenes."""
    return html_page.PLACE_MIME in output.get("data", {})


def take(path: Path, outputs: list[dict[str, Any]]) -> Scenes:
    """Return the scenes in the file from `collect`, and empty it.

    Each of the `outputs` that has scenes there becomes a placeholder and a text; the others lose their
    reference. A live view ends where its section ended, or its lab went down.
    """
    content = json.loads(path.read_bytes() or b'{"carried": {}}')
    write_atomic(path, b"")
    count = 0
    for output in filter(is_picture, outputs):
        reference = output["data"].pop(html_page.PLACE_MIME)
        if reference["reel"] in content["carried"]:
            if "live" in reference:
                reference["to"] = content["ends"][reference.pop("live")]
            text = output["data"].get("text/plain", "")
            output["data"] = {"text/html": html_page.placeholder(**reference), "text/plain": text}
            count += 1
    return Scenes(content["carried"], count, content.get("versions", ""))
