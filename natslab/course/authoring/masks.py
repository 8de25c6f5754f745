"""Mask what varies between runs in natslab's own outputs, before they are compared with stored ones.

Text is masked only if the kernel recorded that natslab produced it (`natslab._util.varying`). The stored
output is masked at the corresponding place, so it needs no mark. HTML and SVG carry natslab's CSS classes.
"""

from __future__ import annotations

import copy
import json
import re
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path
from typing import IO, Any

from natslab._system.paths import to_slashes
from natslab._util.varying import ASIDE_KEY, FILE_VARIABLE, Kind
from natslab.course.lessons.notebook_file import source_of, tags_of

MEASURED = "measured"  # the tag of a cell whose own lines that begin with "measured: " are masked too

_ROLE = r"(?:the leader|a follower) of [^,\n]+|the meta leader|which was [a-z ]+"
#: The pattern of a whole line, and its replacement.
_LINE_MASKS: dict[Kind, tuple[str, str]] = {
    "elected server": (rf"(?m)^.*\w, ({_ROLE}),.*$", r"SERVER \1"),
    "measured": (r"(?m)^measured: .*$", "MEASURED"),
    # A connection is reset instead of closed if a ping happens to be unread.
    "close reason": (r"(?m)^(.*  )(?:Read Error|Client Closed)$", r"\1Client Closed"),
}
#: Beside the live pane, these show a picture or nothing in place of their live view.
_LEAVES_VIEW_TO_PANE = re.compile(r"%natslab +(?:snippet|why)\b")
_MARGINS = re.compile(r"(?m)^(.+)(?:\nMargin of .*)+")
_SVG_CONTENT = r"(?:[^<]++|<(?!/?svg)|<svg.*?</svg>)*+"  # may include other images
_MARKUP_MASKS: list[tuple[str, str | Callable[[re.Match[str]], str]]] = [
    (rf'<svg class="natslab[^"]*" data-view="(\w+)"{_SVG_CONTENT}</svg>\s*', r"VIEW \1"),
    (r'<table class="natslab" data-view="(\w+)".*?</table>', r"VIEW \1"),
    (r'^<div class="natslab-result">(?:<p class="nl-|<details>).*', "CARD"),  # its plain text is compared
    (r"^<pre [^>]*>[^<\n]{1,3} Stage \d+ of \d+ \(.*", "GRADE"),  # so is that of a challenge's grade
]


@contextmanager
def open_masks() -> Iterator[Masks]:
    """Yield the masks for one kernel, which must get their `environment`; delete their file afterwards."""
    # On Windows, the kernel could not open a NamedTemporaryFile.
    with (
        tempfile.TemporaryDirectory(prefix="natslab-varying-", ignore_cleanup_errors=True) as folder,
        Path(folder, "lines").open("x+b") as file,
    ):
        yield Masks(file)


class Masks:
    """Masks the lines that a kernel with the variables in `environment` has recorded so far."""

    def __init__(self, file: IO[bytes]) -> None:
        self.environment = {FILE_VARIABLE: file.name}
        self._file = file
        self._incomplete_record = b""
        self._lines: dict[Kind, set[str]] = defaultdict(set)
        self._view_prefixes: set[str] = set()  # such as "[routing] "

    def find_skip(self, fresh: Sequence[Any]) -> str:
        """Return the sentence in a cell's outputs about a step that this system cannot do; "" if none."""
        self._read_records()
        texts = "\n".join(output[key] for output, key in _find_texts(list(fresh)).values())
        return next((sentence for sentence in sorted(self._lines["skipped"]) if sentence in texts), "")

    def mask_outputs(
        self, cell: Any, fresh: Sequence[Any], stored: Sequence[Any]
    ) -> tuple[list[Any], list[Any]]:
        """Return masked copies of a cell's fresh and stored outputs. Each stream must be in one piece."""
        fresh, stored = (
            [copy.deepcopy(each) for each in outputs if ASIDE_KEY not in each.get("metadata", {})]
            for outputs in (fresh, stored)
        )
        if _LEAVES_VIEW_TO_PANE.search(source_of(cell)):
            fresh, stored = ([each for each in outputs if not _is_view(each)] for outputs in (fresh, stored))
        measures = MEASURED in tags_of(cell)
        stored_texts = _find_texts(stored)
        for place, (new, key) in _find_texts(fresh).items():
            if place not in stored_texts:
                continue
            old, _ = stored_texts[place]
            if "image/svg+xml" not in old and new.get("image/svg+xml", "").startswith('<svg class="natslab'):
                del new["image/svg+xml"]  # the source of a shipped lesson keeps only a picture's text
            texts = self.mask_text(new[key], old[key], measures)
            if texts != (new[key], old[key]) and "text/html" in new and "text/html" in old:
                new["text/html"] = old["text/html"] = "SAME AS THE TEXT"
            new[key], old[key] = texts
        for output in (*fresh, *stored):
            data = output.get("data", {})
            if "application/vnd.natslab.view+json" in data:  # only saving adds a live view's image
                data.pop("image/svg+xml", None)
            for mime in data.keys() & {"text/html", "image/svg+xml"}:
                for pattern, replacement in _MARKUP_MASKS:
                    data[mime] = re.sub(pattern, replacement, data[mime], flags=re.DOTALL)
        return fresh, stored

    def mask_text(self, fresh: str, stored: str, measures: bool = False) -> tuple[str, str]:
        """Return both texts, masked; with `measures`, also the "measured: " lines that are not natslab's."""
        self._read_records()
        if self._are_in_same_band(fresh, stored):
            return "IN BAND", "IN BAND"
        if fresh != stored and to_slashes(fresh) == to_slashes(stored):  # a path on Windows
            return "SAME", "SAME"
        fresh, stored = self._mask_views(fresh, stored)
        for note in self._lines["system note"]:
            fresh = fresh.replace(f"\nNote: {note}", "")
        for kind, (pattern, replacement) in _LINE_MASKS.items():
            chosen = [
                match[0] in self._lines[kind] or (measures and kind == "measured")
                for match in re.finditer(pattern, fresh)
            ]
            fresh, stored = (_replace_chosen(pattern, replacement, text, chosen) for text in (fresh, stored))
        return self._remove_margins(fresh), self._remove_margins(stored)

    def _read_records(self) -> None:
        """Add the lines that the kernel has recorded since the last call."""
        *records, self._incomplete_record = (self._incomplete_record + self._file.read()).split(b"\n")
        for kind, text in map(json.loads, records):
            self._lines[kind].update(text.split("\n"))
            if kind == "view" and (prefix := re.match(r"\[\w+\] ", text)):
                self._view_prefixes.add(prefix[0])

    def _are_in_same_band(self, fresh: str, stored: str) -> bool:
        """Return whether `fresh` is a result card within its band, and `stored` is one with any other value.

        Earlier releases stored the band in place of the value. The explanations depend on the value.
        """
        for text, template in map(json.loads, self._lines["in band"]):
            pattern = ".+".join(map(re.escape, template.split("{}")))
            if text == fresh.rstrip("\n") and re.fullmatch(pattern, stored.partition("\n")[0]):
                return True
        return False

    def _mask_views(self, fresh: str, stored: str) -> tuple[str, str]:
        """Return both texts with a view's name in place of its lines, whose number varies too."""
        if not self._view_prefixes:
            return fresh, stored
        start = re.compile(rf"(?m)^(?={'|'.join(map(re.escape, self._view_prefixes))})")
        new, old = start.split(fresh), start.split(stored)
        for index in range(1, min(len(new), len(old))):
            lines = new[index].rstrip("\n").split("\n")
            if own := list(takewhile(self._lines["view"].__contains__, lines)):
                following = len(lines) - len(own)  # what the cell printed after the view
                for parts in (new, old):
                    first, *rest = parts[index].rstrip("\n").split("\n")
                    kept = rest[-following:] if following else []
                    parts[index] = "\n".join([f"VIEW {first.partition(' ')[0]}", *kept, ""])
        return "".join(new), "".join(old)

    def _remove_margins(self, text: str) -> str:
        """Return the text without the margins in an exploration's report, which not every run measures."""
        return _MARGINS.sub(lambda match: match[1 if match[1] in self._lines["exploration"] else 0], text)


def _is_view(output: Any) -> bool:
    """Return whether an output is a live view or a picture, of which a file may keep only the text."""
    return bool(re.match(r"\[\w+\] ", output.get("data", {}).get("text/plain", "")))


def _find_texts(outputs: list[Any]) -> dict[str | int, tuple[Any, str]]:
    """Return the dict and key that hold each plain text, by stream name or position among the results."""
    bundles = [output["data"] for output in outputs if "text/plain" in output.get("data", {})]
    streams = {output["name"]: (output, "text") for output in outputs if output["output_type"] == "stream"}
    return streams | {index: (bundle, "text/plain") for index, bundle in enumerate(bundles)}


def _replace_chosen(pattern: str, replacement: str, text: str, chosen: list[bool]) -> str:
    """Return the text with the n-th match of `pattern` replaced if `chosen[n]` is true."""
    flags = iter(chosen)
    return re.sub(pattern, lambda match: match.expand(replacement) if next(flags, False) else match[0], text)
