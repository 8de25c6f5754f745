"""Draw the README's GIF: the story of the site's front page."""

from __future__ import annotations

import io
import tempfile
from pathlib import Path

from PIL import Image
from playwright.sync_api import Browser

from natslab.playback.html_page import stylesheet
from tests.manual import ROOT
from website import front_page
from website.playground_recording import record_story

WIDTH, HEIGHT = 750, 325  # CSS pixels: the wide picture, with margins
SCALE = 1.2  # sharp at the README's 800 pixels
FRAME_MS = 60

_STATIC = ROOT / "website/static"
# The colours that the site's theme would define. A GIF has no controls.
_STYLE = """
body { margin: 0; overflow: hidden; font-family: sans-serif; color: #14171b; }
body { --color-foreground-secondary: #474d55; --color-background-border: #c6cbd2; }
body .front-recording { margin: 0; border: 0; }
body .front-controls { display: none !important; }
"""


def animation(browser: Browser, target: Path) -> None:
    """Record the playground, and save the story to `target` as a GIF at its real speed."""
    story = record_story()
    page = browser.new_page(viewport={"width": WIDTH, "height": HEIGHT}, device_scale_factor=SCALE)
    page.clock.install(time=0)
    page.clock.pause_at(60)  # so that frames are evenly spaced, however slow the screenshots are
    with tempfile.TemporaryDirectory() as folder:
        script, index = Path(folder) / front_page.SCRIPT, Path(folder) / "index.html"
        script.parent.mkdir()
        script.write_bytes((_STATIC / "front-page.js").read_bytes() + front_page.build_script(story))
        style = stylesheet() + (_STATIC / "front-page.css").read_text(encoding="utf-8") + _STYLE
        head = f'<!doctype html><meta charset="utf-8"><style>{style}</style>'
        index.write_text(head + front_page.render_figure(story), encoding="utf-8")
        page.goto(index.as_uri())
        page.locator(".nl-world > g > *").first.wait_for(state="attached")
    images = []
    for _ in range(int(1000 * story.duration / FRAME_MS)):
        images.append(Image.open(io.BytesIO(page.screenshot())).convert("RGB"))
        page.clock.run_for(FRAME_MS)
    page.close()
    samples = images[:: len(images) // 8]
    sheet = Image.frombytes(
        "RGB", (samples[0].width, samples[0].height * len(samples)), b"".join(i.tobytes() for i in samples)
    )
    palette = sheet.quantize(64, Image.Quantize.MAXCOVERAGE, kmeans=1)
    first, *later = (image.quantize(palette=palette, dither=Image.Dither.NONE) for image in images)
    first.save(target, save_all=True, append_images=later, duration=FRAME_MS, loop=0)
