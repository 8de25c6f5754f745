"""The lessons' pictures are stored only in the book. A source keeps the text of each, which identifies it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

_IMAGES = ("image/svg+xml", "image/png")


def _list_bundles(notebook: dict[str, Any]) -> Iterator[dict[str, Any]]:
    for cell in notebook["cells"]:
        yield from (output["data"] for output in cell.get("outputs", []) if "data" in output)


def remove_pictures(lesson: dict[str, Any], chapter: dict[str, Any]) -> None:
    """Delete those images in a lesson's outputs that its chapter has."""
    kept = {"".join(bundle[mime]) for bundle in _list_bundles(chapter) for mime in _IMAGES if mime in bundle}
    for bundle in _list_bundles(lesson):
        for mime in (mime for mime in _IMAGES if mime in bundle and "".join(bundle[mime]) in kept):
            del bundle[mime]


def restore_pictures(lesson: dict[str, Any], chapter: dict[str, Any]) -> None:
    """Put a chapter's images into those outputs of its lesson that have their text, but no image."""
    images: dict[str, list[dict[str, Any]]] = defaultdict(list)
    for bundle in _list_bundles(chapter):
        if image := {mime: bundle[mime] for mime in _IMAGES if mime in bundle}:
            images["".join(bundle.get("text/plain", ""))].append(image)
    for bundle in _list_bundles(lesson):
        if alike := images["".join(bundle.get("text/plain", ""))]:
            image = alike.pop(0)
            if bundle.keys().isdisjoint(_IMAGES):
                bundle.update(image)
