"""The base class of the levels and the sandbox."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any

from natslab.course.playground.actions import Action
from natslab.course.playground.panel import LevelKey, Panel, Sign
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.views.flow import Options

if TYPE_CHECKING:
    from natslab.commands import Command

TAPE_EVENTS = 10_000  # in memory
TAPE_SIZE = 4_000_000  # bytes on disk


class Game(ABC):
    """A level, or the sandbox, from its start.

    Attributes
    ----------
    lab: its present lab, which a control may replace.
    picture: how the flow view draws it.
    travel_time: the seconds by which its goals and counts wait for the picture's dots.
    """

    key: LevelKey
    lab: Lab
    picture: Options
    travel_time = 0.0

    @abstractmethod
    def list_actions(self) -> list[Action]:
        """Return the present controls, with what they do."""

    @abstractmethod
    def build_panel(self) -> Panel:
        """Return what it shows around the picture, apart from its controls and goals. This never blocks."""

    @abstractmethod
    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook that rebuilds the present set-up, as nbformat's JSON."""

    @abstractmethod
    def stop(self) -> None:
        """Stop the clients and the lab."""

    def check_command(self, command: Command) -> None:  # noqa: B027
        """Raise NatslabError if a typed command must not run now."""

    def list_signs(self) -> list[Sign]:
        """Return its own signs for the timeline."""
        return []

    def read_code(self) -> str:
        """Return the source of its clients."""
        return ""

    def hurry(self) -> None:  # noqa: B027
        """Send the next message at once, because someone has begun to watch."""


def start_lab(servers: int) -> Lab:
    """Start an independent lab whose tape stays small."""
    lab = Lab.start(servers, name="playground")
    lab.tape._limit(TAPE_EVENTS, TAPE_SIZE)
    return lab


def close_clients(lab: Lab) -> None:
    """Close the clients that have set a lab up, which views would draw."""
    for client in list(lab.hub.clients.values()):
        run(client.close())
