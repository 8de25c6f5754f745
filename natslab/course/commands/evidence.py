"""Find the view, the moment and the mark in which a prediction's answer can be seen."""

from __future__ import annotations

import ast
import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from natslab.commands.common import shell_words
from natslab.commands.jobs.job import Handle
from natslab.drawing.scene import PICTURE_WIDTH, walk
from natslab.drawing.svg import to_svg
from natslab.errors import LabError
from natslab.playback.view import View
from natslab.runtime.session import current_lab


@dataclass
class Evidence:
    """Where an answer can be seen: in `view`, right after event `at`, on a mark that matches `names`."""

    view: View
    at: int
    names: list[str]

    def best_mark(self) -> str:
        """Return the key of the mark that matches the most `names`, such as "stream/ORDERS", or ""."""
        best, best_score = "", 0
        # In a burst, the routing view draws only the selected message individually.
        chosen = f"msg/{self.names[0]}" if self.names else ""
        for mark in walk(
            self.view.player.scene(self.at, mode="paused", selection=chosen, width=PICTURE_WIDTH).marks
        ):
            score = sum(f"/{name}/" in f"/{mark.key}/" for name in self.names) if mark.title else 0
            if score > best_score:
                best, best_score = mark.key, score
        return best

    def show(self) -> bool:
        """Move an open live view to that moment and select the mark; return False if no such view is open.

        Returns True if one was moved: its own view, or an unfiltered one of the same kind.
        """
        tape = self.view.player.tape
        views = [self.view]
        with contextlib.suppress(LabError):
            # An unfiltered view of the same kind shows it too.
            views += [v for v in current_lab().views if v.name == self.view.name and not v.player.filters]
        key = self.best_mark()
        return any(view.show(self.at, key) for view in views if view.player.tape is tape)

    def svg(self) -> str:
        """Return that moment as an SVG with the mark selected, unstyled so that the card's theme applies."""
        drawn = to_svg(
            self.view.player.scene(self.at, mode="paused", selection=self.best_mark(), width=PICTURE_WIDTH)
        )
        return re.sub(r"<style>.*?</style>", "", drawn, count=1, flags=re.DOTALL).replace(
            'class="natslab"', "", 1
        )


def find_evidence(line: str) -> Evidence | None:
    """Return the Evidence for what a command's `{=expr}` reads: a view's state, or a job's messages.

    Examples are `{=routing.state.last}` and `{=late.count}`. Returns None for anything else, because only
    what is on the tape has a picture. For a job it opens the lab's routing view, and returns None if that has
    no mark for it.
    """
    for view in shell_words.attribute_owners(line, "state"):
        if isinstance(view, View):
            at = view.player.tape.head
            return Evidence(view, at, list(_referenced_names(line, view.player.at(at))))
    for attribute in ("count", "messages"):
        for handle in shell_words.attribute_owners(line, attribute):
            with contextlib.suppress(LabError):
                if isinstance(handle, Handle):
                    routing = current_lab().view("routing")
                    evidence = Evidence(routing, routing.player.tape.head, [f"sub/{handle.name}"])
                    return evidence if evidence.best_mark() else None
    return None


def _referenced_names(line: str, state: Any) -> Iterator[str]:
    """Yield the ids of the messages and requests that the `{=expr}` read, or else their string literals."""
    nodes = [
        node for code in shell_words.find_expressions(line) for node in ast.walk(ast.parse(code, mode="eval"))
    ]
    ids = []
    for node in nodes:
        with contextlib.suppress(Exception):
            if isinstance(id := getattr(_evaluate_path(node, state), "id", None), str):
                ids.append(id)
    yield from ids or (n.value for n in nodes if isinstance(n, ast.Constant) and isinstance(n.value, str))


def _evaluate_path(node: ast.AST, state: Any) -> Any:
    """Return the value of an attribute and index path such as `view.state.requests[-1]`, given the state.

    Raises LookupError for any other node, such as a call.
    """
    if isinstance(node, ast.Attribute):
        return state if node.attr == "state" else getattr(_evaluate_path(node.value, state), node.attr)
    if isinstance(node, ast.Subscript):
        return _evaluate_path(node.value, state)[ast.literal_eval(node.slice)]
    raise LookupError
