"""Turn the README into the front page: its animation gives way to a recording, and to links to start from."""

from __future__ import annotations

import re
from html import escape

import msgspec

from natslab.drawing.attributes import STATIC
from website.playground_recording import Story

SCRIPT = "_static/playground-recording.js"  # a script, because a page that was opened from disk may not fetch
PLAYGROUND = "play/index.html"

_ANIMATION = re.compile(r'^<img src="docs/images/playground\.gif".*>$', re.MULTILINE)
_SETTINGS = "---\nhide-toc: true\n---\n\n"
_FIGURE = """\
<figure class="front-recording">
<figcaption><span>A recording of the playground, on a real NATS server</span><ol>{captions}</ol></figcaption>
<div class="front-picture" role="img" aria-label="A shop, a stream and two packers"><div inert></div></div>
<div class="front-controls" hidden><button type="button" class="front-play"></button>{steps}</div>
</figure>
<script defer src="{script}"></script>"""


def has_animation(readme: str) -> bool:
    """Return whether the README shows the playground, so that the front page needs a recording."""
    return _ANIMATION.search(readme) is not None


def build_page(readme: str, story: Story, links: dict[str, str]) -> str:
    """Return the front page's MyST. `links` has the target of each button by its text, the main one first."""
    # Sphinx does not know the playground's page, so that link is HTML.
    buttons = " ".join(
        f'<a href="{target}">{text}</a>' if target == PLAYGROUND else f"[{text}]({target})"
        for text, target in links.items()
    )
    check = '\n<script defer src="play/front.js"></script>' * (PLAYGROUND in links.values())
    blocks = [f"{{.front-links}}\n{buttons}"] * bool(links) + [
        f"```{{raw}} html\n{render_figure(story)}{check}\n```"
    ]
    return _SETTINGS + _ANIMATION.sub(lambda _: "\n\n".join(blocks), readme, count=1)


def render_standalone(story: Story) -> str:
    """Return the recording with its styles and scripts, for a page in a folder of the site."""
    styles = (f'<link rel="stylesheet" href="../_static/{name}.css">' for name in ("player", "front-page"))
    figure = render_figure(story).replace(
        f'<script defer src="{SCRIPT}">', '<script src="../_static/front-page.js">'
    )
    return "".join(styles) + figure.replace("<figure ", f'<figure data-script="../{SCRIPT}" ')


def build_script(story: Story) -> bytes:
    """Return the content of SCRIPT, which passes the story and the renderer to static/front-page.js."""
    renderer = (STATIC / "stage.js").read_text(encoding="utf-8")
    return b"natslabPlay(" + msgspec.json.encode([story, renderer]) + b");\n"


def render_figure(story: Story) -> str:
    """Return the recording's HTML, which loads SCRIPT. Its controls are hidden until that has run."""
    captions = (f"<li><strong>{escape(s.headline)}</strong> {escape(s.note)}</li>" for s in story.steps)
    steps = (f'<button type="button" class="front-step">{escape(s.name)}</button>' for s in story.steps)
    return _FIGURE.format(captions="".join(captions), steps="".join(steps), script=SCRIPT)
