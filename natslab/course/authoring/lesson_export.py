"""`natslab export`: a lesson as one HTML page with its cards, and any other notebook as Jupyter shows it."""

from __future__ import annotations

import base64
import html
import time
from pathlib import Path
from typing import Any

from nbconvert.filters.markdown_mistune import IPythonRenderer, MarkdownWithMath
from pygments.formatters.html import HtmlFormatter

from natslab._util.generated import check_outputs
from natslab.course.authoring import execute, lesson_recording
from natslab.course.authoring.lesson_html import LessonLayout, Markdown, is_lesson
from natslab.course.authoring.lesson_recording import LessonRecording
from natslab.course.lessons.what_if import Question, find_questions
from natslab.errors import CommandError
from natslab.playback import html_page

_NO_LIMIT = 86_400  # seconds
_CODE_STYLES = {"light": "default", "dark": "github-dark"}
_PAGE_CSS = """\
body { margin: 0; background: var(--lesson-ground); color: var(--lesson-ink); }
body { font: 16px/1.5 system-ui, -apple-system, "Segoe UI", Roboto, sans-serif; }
main { max-width: 54em; margin: 0 auto; padding: 1em 1em 3em; overflow-wrap: break-word; }
h1, h2, h3 { margin: 1.5em 0 .5em; line-height: 1.25; }
a { color: var(--lesson-link); }
img { max-width: 100%; }
.anchor-link { display: none; }
.lesson-text code { display: inline-block; max-width: 100%; font-size: .875em; }
.lesson-text pre { padding: .625rem .875rem; white-space: pre-wrap; background: var(--lesson-panel); }
.lesson-text table { display: block; overflow-x: auto; border-collapse: collapse; font-size: .875em; }
.lesson-text :is(th, td) { padding: .25em .6em; border: 1px solid var(--lesson-hair); text-align: left; }
.lesson-text summary { cursor: pointer; }
footer { margin-top: 3em; color: var(--lesson-soft); font-size: .875em; }
"""


def export_notebook(
    path: Path, output: Path, timeout: int, theme: str, *, what_if: bool, force: bool = False
) -> execute.RunResult:
    """Run a notebook, write it to `output` with pictures that can be replayed, and return statistics.

    With `what_if`, a lesson's questions are run too. Raises CommandError as `execute.run_to_html` does.
    """
    notebook = execute.read_notebook(path)
    if not is_lesson(notebook):
        return execute.run_to_html(path, output, timeout, scrub=True, theme=theme, force=force)
    check_outputs(output, force=force)
    started, warnings = time.monotonic(), []
    for number, cell in enumerate(notebook.cells):
        cell.setdefault("id", f"cell-{number}")  # before nbformat 4.5, cells have none
    try:
        questions = find_questions(notebook)
    except CommandError as e:  # in a learner's copy, the code may have been edited
        questions, warnings = [], [f"The what-if questions have no answers. {e.what}"]
    recording, error = lesson_recording.record_original(
        notebook, path, timeout, f"The exported page shows the error: {output}"
    )
    try:
        if what_if and questions and error is None:
            limit = timeout if timeout > 0 else _NO_LIMIT  # as nbclient reads it
            lesson_recording.record_changes(notebook, path.name, limit, recording)
    finally:  # an interrupt keeps what has been recorded
        execute.write_page(output, render_page(notebook, path.stem, questions, recording, theme), force)
    if error is not None:
        raise error
    warnings += (f"{name}: {fault}" for name, fault in recording.faults.items())
    took, pictures = time.monotonic() - started, recording.original.pictures
    return execute.RunResult(len(notebook.cells), took, pictures, len(recording.changes), warnings)


def render_page(
    notebook: dict[str, Any], title: str, questions: list[Question], recording: LessonRecording, theme: str
) -> str:
    """Return a recorded lesson as a page that loads nothing, and runs no script but natslab's."""
    scenes: list[str] = []

    def store_scenes(packed: str) -> str:
        name = f"natslab-scenes-{len(scenes)}"
        scenes.append(f'<script type="text/plain" id="{name}">{packed}</script>\n')
        return name

    def store_image(mime: str, content: bytes) -> str:
        return f"data:{mime};base64,{base64.b64encode(content).decode()}"

    blocks = LessonLayout(notebook, questions, recording, store_image, store_scenes).blocks
    body = "\n".join(block if isinstance(block, str) else _convert(block) for block in blocks)
    code_css = HtmlFormatter(style=_CODE_STYLES[theme]).get_token_style_defs(".highlight")
    styles = [html_page.stylesheet(), html_page.lesson_stylesheet(), _PAGE_CSS, *code_css]
    css = "\n".join([f":root {{ color-scheme: {theme}; }}", *styles])
    footer = html.escape(f"This page is a recording, not a live system. {recording.versions}".strip())
    return (
        f'<!doctype html>\n<html lang="en" data-theme="{theme}">\n<head>\n<meta charset="utf-8">\n'
        f"{html_page.security_policy()}\n"
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{html.escape(title)}</title>\n<style>\n{css}\n</style>\n</head>\n<body>\n"
        f"<main>\n{body}\n<footer>{footer}</footer>\n</main>\n{''.join(scenes)}"
        f"<script>{html_page.renderer_script()}</script>\n</body>\n</html>\n"
    )


def _convert(block: Markdown) -> str:
    """Return Markdown as HTML, as Jupyter renders it."""
    renderer = IPythonRenderer(escape=False, attachments=block.attachments)
    return f'<div class="lesson-text">{MarkdownWithMath(renderer=renderer).render(block.text)}</div>'
