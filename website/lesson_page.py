"""Turn a lesson into a MyST page, with the layout that `natslab export` gives it."""

from __future__ import annotations

import hashlib
import re
from pathlib import PurePosixPath
from typing import Any

from natslab.course.authoring.lesson_html import LessonLayout
from natslab.course.authoring.lesson_recording import LessonRecording
from natslab.course.lessons.what_if import find_questions

_TITLE = re.compile(r"^# ", re.MULTILINE)
_SUFFIXES = {"image/svg+xml": "svg", "image/png": "png", "image/jpeg": "jpg"}

_RECORDED = "This page is a recording of the lesson on real NATS servers."
_CONTROLS = "Click **Replay** in a picture to see what happened, step by step."
_UNRECORDED = "This page shows the outputs and static pictures that are stored with the lesson."


class LessonPage:
    """The page of the lesson `name`, with the outputs of `recording`, or else those stored in `notebook`.

    `binder_url` opens the lesson on Binder, if the site's repository is known.

    Attributes
    ----------
    files: the images and recorded scenes that the page loads, by their path relative to it.
    text: the page's MyST source.
    """

    def __init__(
        self, name: str, notebook: dict[str, Any], recording: LessonRecording | None, binder_url: str = ""
    ) -> None:
        self._name = PurePosixPath(name)
        self._recording = recording
        self.files: dict[str, bytes] = {}
        layout = LessonLayout(
            notebook, find_questions(notebook), recording, self._add_image, self._add_scenes
        )
        blocks = [_raw(block) if isinstance(block, str) else block.text for block in layout.blocks]
        blocks[0] = _TITLE.sub(f"# {name[:2]} ", blocks[0], count=1)
        blocks.insert(1, self._render_note(binder_url))
        self.text = "\n\n".join(blocks) + "\n"

    def _render_note(self, binder_url: str) -> str:
        """Return the note that explains what the page shows, and how to run the lesson."""
        shown = _UNRECORDED if self._recording is None else _RECORDED
        if self._recording and self._recording.original.pictures:
            shown += f" {_CONTROLS}"
        online = f"[open it on Binder]({binder_url}), or " if binder_url else ""
        return (
            f"{{.lesson-note}}\n{shown} To run the cells and solve the tasks yourself, {online}"
            f"[start natslab](../README.md) and open `{self._name}`."
        )

    def _add_image(self, mime: str, content: bytes) -> str:
        return self._add_file(_SUFFIXES[mime], content)

    def _add_scenes(self, packed: str) -> str:
        """Add the script from which labextension/src/page/scenes.ts reads a run's scenes; return its path."""
        return self._add_file("js", f'document.currentScript.dataset.packed = "{packed}";\n'.encode())

    def _add_file(self, suffix: str, content: bytes) -> str:
        """Add `content` to `files`, and return its path, which changes with it so that caches notice."""
        path = f"files/{self._name.stem}-{hashlib.sha256(content).hexdigest()[:10]}.{suffix}"
        self.files[path] = content
        return path


def _raw(markup: str) -> str:
    """Return a MyST block that is copied to the page as HTML, and that nothing in `markup` can close."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", markup))])
    return f"{fence}{{raw}} html\n{markup}\n{fence}"
