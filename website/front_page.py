"""Turn the README into the front page: its animation gives way to a recording, and to links to start from."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator

import msgspec

from natslab.drawing.svg import STATIC
from website.playground_recording import Story

SCRIPT = "_static/playground-recording.js"  # a script, because a page that was opened from disk may not fetch

_ANIMATION = re.compile(r'^<img src="docs/images/playground\.gif".*>$', re.MULTILINE)
_SETTINGS = "---\nhide-toc: true\n---\n\n"


def has_animation(readme: str) -> bool:
    """Return whether the README shows the playground, so that the front page needs a recording."""
    return _ANIMATION.search(readme) is not None


def build_page(readme: str, story: Story, links: dict[str, str]) -> str:
    """Return the front page's MyST. `links` has the target of each button by its text, the main one first."""
    buttons = " ".join(f"[{text}]({target})" for text, target in links.items())
    figure = "\n".join(_render_figure(story))
    blocks = [f"{{.front-links}}\n{buttons}"] * bool(links) + [f"```{{raw}} html\n{figure}\n```"]
    return _SETTINGS + _ANIMATION.sub(lambda _: "\n\n".join(blocks), readme, count=1)


def build_script(story: Story) -> bytes:
    """Return the content of SCRIPT, which passes the story and the renderer to static/front-page.js."""
    renderer = (STATIC / "stage.js").read_text(encoding="utf-8")
    return b"natslabPlay(" + msgspec.json.encode([story, renderer]) + b");\n"


def _render_figure(story: Story) -> Iterator[str]:
    """Yield the lines of the recording's HTML. Its controls are hidden until the script runs."""
    yield '<figure class="front-recording">'
    yield "<figcaption><span>A recording of the playground, on a real NATS server</span><ol>"
    for step in story.steps:
        yield f"<li><strong>{html.escape(step.headline)}</strong> {html.escape(step.note)}</li>"
    yield "</ol></figcaption>"
    yield '<div class="front-picture" role="img" aria-label="A shop, a stream and two packers">'
    yield "<div inert></div></div>"
    yield '<div class="front-controls" hidden><button type="button" class="front-play"></button>'
    for step in story.steps:
        yield f'<button type="button" class="front-step">{html.escape(step.name)}</button>'
    yield "</div></figure>"
    yield f'<script defer src="{SCRIPT}"></script>'
