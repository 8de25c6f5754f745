"""Write the data for the site's search in the lessons, which static/ranking.js reads."""

from __future__ import annotations

import html
import json
import re
from importlib.resources import files
from pathlib import Path
from typing import Any

from natslab.course.lessons import notebook_file, outline
from natslab.course.lessons.search import Index, read_lesson

INDEX_FILE = "_static/lesson-index.js"  # a script, because a page that was opened from disk may not fetch

_SECTION = re.compile(
    r'<section\b[^>]*\bid="([^"]+)"[^>]*>\s*(?:<span[^>]*></span>)*<h2>(.*?)</h2>', re.DOTALL
)


def write_index(notebooks: Path, site: Path) -> None:
    """Add the index of the lessons in `notebooks` to the built `site`, with a link to each section."""
    names = sorted((path.name for path in notebooks.glob("*.ipynb")), key=outline.order_key(notebooks))
    data = Index({name: read_lesson(name, notebook_file.read(notebooks / name)) for name in names}).export()
    for name in names:
        page = f"notebooks/{Path(name).stem}.html"
        anchors = [
            (_letters_of(html.unescape(re.sub("<[^>]*>", "", heading))), anchor)
            for anchor, heading in _SECTION.findall((site / page).read_text(encoding="utf-8"))
        ]
        for document in (document for document in data["documents"] if document["file"] == name):
            document["url"] = page
            if entry := next((e for e in anchors if e[0] == _letters_of(document["section"])), None):
                anchors.remove(entry)  # a heading may be repeated
                document["url"] += f"#{entry[1]}"
    (site / INDEX_FILE).write_text(format_script(data), encoding="utf-8")


def format_script(data: dict[str, Any]) -> str:
    """Return a script that defines `lessonIndex`, and the Porter stemmer for words that no lesson has."""
    folder = files("sphinx.search") / "minified-js"
    stemmer = [(folder / f"{name}-stemmer.js").read_text(encoding="utf-8") for name in ("base", "porter")]
    return "\n".join([*stemmer, f"var lessonIndex = {json.dumps(data, separators=(',', ':'))};\n"])


def _letters_of(heading: str) -> str:
    """Return only the letters and digits of a heading, which are the same in its Markdown and its HTML."""
    return re.sub(r"[\W_]", "", heading)
