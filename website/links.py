"""Check the finished site: every internal link and anchor exists, and no page loads anything external."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

_CSS_URL = re.compile(r"""(?:url\(|@import\s+(?=["']))\s*["']?([^"')\s]+)""")


class _References(HTMLParser):
    """The anchors of one page, and its URLs, each with whether the browser loads it without a click."""

    def __init__(self) -> None:
        super().__init__()
        self.anchors = {""}
        self.urls: set[tuple[str, bool]] = set()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Collect an element's id and URLs."""
        for name, value in attrs:
            if value and (name == "id" or (tag, name) == ("a", "name")):
                self.anchors.add(value)
            elif value and name in ("href", "src", "poster", "data"):
                self.urls.add((value, tag != "a"))


def find_problems(site: Path) -> Iterator[str]:
    """Yield a line for each broken link, absolute path and external resource in the folder `site`."""
    files = {path.relative_to(site).as_posix(): _References() for path in site.rglob("*") if path.is_file()}
    for name, references in files.items():
        if name.endswith(".html"):
            references.feed((site / name).read_text(encoding="utf-8"))
        elif name.endswith(".css"):
            urls = _CSS_URL.findall((site / name).read_text(encoding="utf-8"))
            references.urls = {(url, True) for url in urls if not url.startswith("#")}
    for name, references in sorted(files.items()):
        for url, is_loaded in sorted(references.urls):
            if problem := _check_url(name, url, is_loaded, files):
                yield f"{name}: {url} {problem}"


def _check_url(page: str, url: str, is_loaded: bool, files: dict[str, _References]) -> str:
    """Return what is wrong with a URL on `page`; "" if nothing is."""
    parts = urlsplit(url)
    if parts.scheme or parts.netloc:
        return "would be loaded from outside the site" if is_loaded and parts.scheme != "data" else ""
    if parts.path.startswith("/"):
        return "is an absolute path, which breaks when the site is served under a sub-path"
    path = posixpath.join(posixpath.dirname(page), unquote(parts.path)) if parts.path else page
    target = files.get(posixpath.normpath(path))
    if target is None:
        return "does not exist"
    return "" if unquote(parts.fragment) in target.anchors else "has no such anchor"
