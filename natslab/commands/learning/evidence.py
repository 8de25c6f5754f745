"""Where an answer is to be seen: a view, the moment, and the mark that the answer is about."""

from __future__ import annotations

import ast
import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from natslab.commands.common import shell_words
from natslab.commands.jobs.job import Handle
from natslab.drawing.scene import walk
from natslab.drawing.svg import to_svg
from natslab.errors import LabError
from natslab.playback.view import View
from natslab.session import current_lab


@dataclass
class Evidence:
    """A view shows it right after event `at`; `about`: the names and ids that the answer reads."""

    view: View
    at: int
    about: list[str]

    def mark(self) -> str:
        """The key of the mark that most of these names lead to, e.g. stream/ORDERS; "" when none does."""
        best, most = "", 0
        # Of many messages at once the routing view draws none singly but the one that is selected.
        chosen = f"msg/{self.about[0]}" if self.about else ""
        for mark in walk(self.view.player.scene(self.at, mode="paused", selection=chosen).marks):
            led = sum(f"/{name}/" in f"/{mark.key}/" for name in self.about) if mark.title else 0
            if led > most:
                best, most = mark.key, led
        return best

    def show(self) -> bool:
        """Let a live view that is open show it; False when there is none."""
        tape = self.view.player.tape
        views = [self.view]
        with contextlib.suppress(LabError):
            # A wider view of that kind shows it, too.
            views += [v for v in current_lab().views if v.name == self.view.name and not v.player.of]
        key = self.mark()
        return any(view.show(self.at, key) for view in views if view.player.tape is tape)

    def svg(self) -> str:
        """The picture in the colours of the card that it stands in."""
        drawn = to_svg(self.view.player.scene(self.at, mode="paused", selection=self.mark()))
        return re.sub(r"<style>.*?</style>", "", drawn, count=1, flags=re.DOTALL).replace(
            'class="natslab"', "", 1
        )


def of(line: str) -> Evidence | None:
    """What `{=routing.state.last}` in a line was read from, or `{=late.count}` of a subscription.

    None where it was anything else: what is not on the tape has no picture.
    """
    for view in shell_words.owners(line, "state"):
        if isinstance(view, View):
            at = view.player.tape.head
            return Evidence(view, at, list(_about(line, view.player.at(at))))
    for attribute in ("count", "messages"):
        for handle in shell_words.owners(line, attribute):
            with contextlib.suppress(LabError):
                if isinstance(handle, Handle):
                    routing = current_lab().view("routing")
                    found = Evidence(routing, routing.player.tape.head, [f"sub/{handle.name}"])
                    return found if found.mark() else None
    return None


def _about(line: str, state: Any) -> Iterator[str]:
    """The ids of messages and requests that the line reads, else the names that stand in it."""
    nodes = [
        node for code in shell_words.expressions(line) for node in ast.walk(ast.parse(code, mode="eval"))
    ]
    found = []
    for node in nodes:
        with contextlib.suppress(Exception):
            if isinstance(id := getattr(_read(node, state), "id", None), str):
                found.append(id)
    yield from found or (n.value for n in nodes if isinstance(n, ast.Constant) and isinstance(n.value, str))


def _read(node: ast.AST, state: Any) -> Any:
    """What `view.state.requests[-1]` stands for, where nothing has to be called for that."""
    if isinstance(node, ast.Attribute):
        return state if node.attr == "state" else getattr(_read(node.value, state), node.attr)
    if isinstance(node, ast.Subscript):
        return _read(node.value, state)[ast.literal_eval(node.slice)]
    raise LookupError
