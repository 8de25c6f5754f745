"""Describe each page for search engines, and for the previews that chats show of a link."""

from __future__ import annotations

import textwrap
from html import escape
from pathlib import Path

from bs4 import BeautifulSoup
from bs4.filter import SoupStrainer

IMAGE = "_images/playground.png"  # Sphinx copies it there for docs/playground.md
MAX_DESCRIPTION = 200  # characters


def add_to_pages(site: Path, site_url: str) -> None:
    """Add the tags to every page in the folder `site`. An image needs its public address `site_url`."""
    for path in site.rglob("*.html"):
        text = path.read_text(encoding="utf-8")
        page = BeautifulSoup(text, "html.parser", parse_only=SoupStrainer(["title", "meta", "article"]))
        tags = {"og:title": page.title.text if page.title else ""}
        if own := page.select_one('meta[name="description"]'):
            tags["og:description"] = str(own["content"])
        elif first := page.select_one("article > section > p:not([class])"):
            summary = textwrap.shorten(first.text, MAX_DESCRIPTION, placeholder="…")
            tags |= {"description": summary, "og:description": summary}
        if site_url and (site / IMAGE).is_file():
            tags |= {"og:image": site_url + IMAGE, "twitter:card": "summary_large_image"}
        markup = "".join(
            f'<meta {"property" if name.startswith("og:") else "name"}="{name}" content="{escape(value)}">\n'
            for name, value in tags.items()
        )
        path.write_text(text.replace("</head>", f"{markup}</head>", 1), encoding="utf-8")
