"""Turn a lesson and its outputs into a MyST page, with the answers, solutions and checks folded."""

from __future__ import annotations

import base64
import gzip
import hashlib
import html
import itertools
import re
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

import click

from natslab.authoring import nbval_marks
from natslab.learning import bets, editions, marks
from natslab.learning.notebook_file import source_of, tags_of
from website.recordings import Recording

_CARD = re.compile(r"%%natslab (predict|answer|check|proves)\b[ \t]*(.*)")
_SOLUTION_MARK = re.compile(rf"^.*(BEGIN|END) {marks.SOLUTION}.*\n?", re.MULTILINE)
_TITLE = re.compile(r"^# ", re.MULTILINE)
_PYTHON_FILE = re.compile(r"%%writefile .*\.py\b")
_OTHER_BODY = re.compile(r"%%(writefile|js|natslab conf)\b")

_RECORDED = "This page is a recording of the lesson on real NATS servers."
_CONTROLS = "Click **Replay** in a picture to see what happened, step by step."
_SKIPPED = "{.lesson-note}\nThis cell takes a long time, so it was not run for this page."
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
        self, name: str, notebook: dict[str, Any], recording: Recording | None, binder_url: str = ""
    ) -> None:
        self._name = PurePosixPath(name)
        self._recording = recording
        self._has_views = recording is not None and bytes(recording.scenes) != b"{}"
        self.files: dict[str, bytes] = {}
        blocks = [block for cell in notebook["cells"] for block in self._render_cell(cell)]
        blocks[0] = _TITLE.sub(f"# {name[:2]} ", blocks[0], count=1)
        blocks.insert(1, self._render_note(binder_url))
        if recording is not None and self._has_views:
            blocks.append(self._render_scenes(recording))
        self.text = "\n\n".join(blocks) + "\n"

    def _render_note(self, binder_url: str) -> str:
        """Return the note that explains what the page shows, and how to run the lesson."""
        shown = _UNRECORDED if self._recording is None else _RECORDED
        if self._has_views:
            shown += f" {_CONTROLS}"
        online = f"[open it on Binder]({binder_url}), or " if binder_url else ""
        return (
            f"{{.lesson-note}}\n{shown} To run the cells and solve the tasks yourself, {online}"
            f"[start natslab](../README.md) and open `{self._name}`."
        )

    def _render_scenes(self, recording: Recording) -> str:
        """Add the file of the recorded scenes, and return the element that loads it.

        Scenes shrink to less than a tenth when compressed. They are wrapped in a script because a page that
        was opened from disk may not fetch other files.
        """
        packed = base64.b64encode(gzip.compress(recording.scenes, mtime=0))
        path = self._add_file("js", b'natslabReplay("' + packed + b'");\n')
        return _raw(f'<script defer src="{path}"></script>')

    def _add_file(self, suffix: str, content: bytes) -> str:
        """Add `content` to `files`, and return its path, which changes with it so that caches notice."""
        path = f"files/{self._name.stem}-{hashlib.sha256(content).hexdigest()[:10]}.{suffix}"
        self.files[path] = content
        return path

    def _render_cell(self, cell: dict[str, Any]) -> Iterator[str]:
        """Yield the MyST blocks of a cell; none for raw cells, which only the lesson's tests use."""
        source = source_of(cell)
        if cell["cell_type"] == "markdown":
            yield marks.learner_source(cell)
            if marks.is_solution(cell):
                yield from _fold("Solution", [marks.solution_lines(source) or source])
        elif cell["cell_type"] == "code":
            yield from self._render_code_cell(cell, source)
            if nbval_marks.is_skipped(cell):
                yield _SKIPPED

    def _render_code_cell(self, cell: dict[str, Any], source: str) -> Iterator[str]:
        """Yield the blocks of a code cell and its outputs, folding whatever gives a result away."""
        recorded = cell if self._recording is None else {"outputs": self._recording.outputs[cell["id"]]}
        outputs = [_raw(self._render_output(output)) for output in _join_streams(recorded["outputs"])]
        if "more-detail" in tags_of(cell):
            outputs = [_raw("<div data-more-detail>"), *outputs, _raw("</div>")]
        card = _CARD.match(source)
        kind = card[1] if card else ""
        name = next(iter(card[2].split()), "") if card else ""
        if kind == "predict":
            yield _raw(_prediction(bets.parse_bet(name, source.partition("\n")[2])))
        elif kind == "answer" and outputs:  # the output folds the answer
            yield from (_raw(f'<div data-answer="{html.escape(name)}">'), *outputs, _raw("</div>"))
        elif card and kind == "proves":
            proof = _fold(f"Proof: {card[2]}", [_code(source.partition("\n")[2])])
            yield from (_raw('<div class="lesson-proof">'), *proof, _raw("</div>"))
        elif card or editions.CHECK in tags_of(cell):
            yield from _fold("Check", [_code(source), *outputs])
        elif marks.is_solution(cell):
            yield _code(marks.learner_source(cell))
            yield from _fold("Solution", [_code(_SOLUTION_MARK.sub("", source)), *outputs])
        else:
            label = editions.label_of(cell)
            yield from _fold(label, [_code(source)]) if label else [_code(source)]
            yield from outputs

    def _render_output(self, output: dict[str, Any]) -> str:
        """Return the HTML of one output, in its richest form that needs no kernel."""
        data = {kind: _joined(value) for kind, value in output.get("data", {}).items()}
        text = data.get("text/plain", "")
        if output["output_type"] == "error":
            return _preformatted(f"{output['ename']}: {output['evalue']}", "lesson-output lesson-error")
        if output["output_type"] == "stream":
            return _preformatted(output["text"])
        if "image/svg+xml" in data:
            return _image(self._add_file("svg", data["image/svg+xml"].encode()), text)
        if "image/png" in data:
            return _image(self._add_file("png", base64.b64decode(data["image/png"])), text)
        if "text/html" in data:
            return f'<div class="lesson-output">{data["text/html"]}</div>'
        return _preformatted(text)


def _joined(value: Any) -> Any:
    """Return a text that a notebook file stores as a list of lines as one string; other values unchanged."""
    return "".join(value) if isinstance(value, list) else value


def _join_streams(outputs: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Yield the outputs, with each run of printed texts joined into one."""
    for kind, group in itertools.groupby(outputs, lambda output: output["output_type"]):
        if kind == "stream":
            yield {"output_type": kind, "text": "".join(_joined(output["text"]) for output in group)}
        else:
            yield from group


def _preformatted(text: str, classes: str = "lesson-output") -> str:
    """Return a `<pre>` element with the text, without terminal colours."""
    return f'<pre class="{classes}">{html.escape(click.unstyle(text).rstrip())}</pre>'


def _image(path: str, description: str) -> str:
    """Return an image element whose alternative text is the first line of `description`."""
    alt = html.escape(description.partition("\n")[0])
    return f'<div class="lesson-output"><img src="{path}" alt="{alt}" loading="lazy"></div>'


def _prediction(bet: bets.Bet) -> str:
    """Return a prediction as a form; static/predictions.js hides its results until it is submitted."""
    how = {"several": "choose all that apply", "order": "click them in order"}.get(bet.kind, "")
    options = "".join(
        f'<button type="button" aria-pressed="false">{_inline(o)}</button>' for o in bet.options
    )
    controls = options or '<input inputmode="decimal" size="8" aria-label="Your prediction">'
    return (
        f'<form class="lesson-prediction" data-id="{html.escape(bet.id)}" data-kind="{bet.kind}">'
        f"<p><strong>Prediction</strong> {how}</p><p>{_inline(bet.text)}</p>"
        f'<div>{controls}<button type="submit">Show the result</button></div><output></output></form>'
    )


def _inline(text: str) -> str:
    """Return text as HTML, in which only `code` spans are markup."""
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", html.escape(text))


def _fold(summary: str, blocks: list[str]) -> list[str]:
    """Return `blocks` inside a closed `<details>` element, whose summary may have `code` spans."""
    return [_raw(f"<details><summary>{_inline(summary)}</summary>"), *blocks, _raw("</details>")]


def _code(source: str) -> str:
    """Return a code block with a cell's source, highlighted unless its body is in another language."""
    is_python = _PYTHON_FILE.match(source) or not _OTHER_BODY.match(source)
    return _fenced("cell" if is_python else "text", source.strip("\n"))


def _raw(markup: str) -> str:
    """Return a MyST block that is copied to the page as HTML."""
    return _fenced("{raw} html", markup)


def _fenced(info: str, text: str) -> str:
    """Return a fenced block that nothing in `text` can close."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}{info}\n{text}\n{fence}"
