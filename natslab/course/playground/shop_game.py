"""One of the levels 1 to 4: a shop that runs without end, and goals to meet in it."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from natslab.course.playground import notebook
from natslab.course.playground.actions import Action
from natslab.course.playground.console import Console
from natslab.course.playground.controls import list_actions
from natslab.course.playground.crew import Crew
from natslab.course.playground.game import Game, close_clients, start_lab
from natslab.course.playground.levels import Level
from natslab.course.playground.orders import GROUP, REMOVAL_LAG, STREAM
from natslab.course.playground.panel import Panel, Sign
from natslab.course.playground.saved_goals import SavedGoals
from natslab.course.playground.score import Score
from natslab.errors import ClientError, LabError
from natslab.loop import loop, run
from natslab.views.flow import Options
from natslab.views.flow.dots import CORE_LEG_TIME, STREAM_LEG_TIME

if TYPE_CHECKING:
    from natslab.commands import Command

SETUP_TIME = 20.0  # seconds for which a set-up command is retried
_HEIGHT = 448  # with the page around it, this fits a window of 768 pixels


class ShopGame(Game):
    """A lab, the level's clients in it, and the score that its tape gives."""

    def __init__(
        self, level: Level, console: Console, saved: SavedGoals, is_open: Callable[[], bool]
    ) -> None:
        self.key, self.level, self._console = level.number, level, console
        self.score = Score(level, partial(saved.add, level))
        self.picture = choose_picture(level)
        self.travel_time = find_travel_time(level)
        self.lab = start_lab(level.servers)
        self.crew = Crew(self.lab, level, is_open)
        self._position = 0
        self._is_timer_set = False
        self._is_scoring = True
        self._stop_scoring = self.lab.tape.listen(self._update_score)
        try:
            for command in level.list_setup():
                self._set_up(command)
            if level.servers > 1:
                self._align_leaders()
            close_clients(self.lab)
            run(self.crew.open())
        except BaseException:
            self.stop()
            raise

    def _set_up(self, command: str) -> None:
        """Run a command, with retries: on a busy machine, a new cluster's leader learns of a server late."""
        deadline = time.monotonic() + SETUP_TIME * (self.level.servers > 1)
        while time.monotonic() < deadline and all(s.state == "up" for s in self.lab.fleet.servers.values()):
            with contextlib.suppress(LabError, ClientError):
                self.lab.run(command)
                return
            time.sleep(0.2)
        self.lab.run(command)

    def _align_leaders(self) -> None:
        """Let the stream's leader lead the consumer too, or killing a follower could stall the packers."""
        with contextlib.suppress(LabError, ClientError):  # the level works without it
            if (leader := self.lab.leader(STREAM)) != self.lab.leader(STREAM, GROUP):
                self.lab.run(f"nats consumer cluster step-down {STREAM} {GROUP} --preferred {leader}")

    def _update_score(self) -> None:
        for event in self.lab.tape.between(self._position, self.lab.tape.head):
            self._position = event.n
            self.score.apply(event)
        if self.score.book.has_pending_removals and not self._is_timer_set:  # no further event may come
            self._is_timer_set = True
            loop().post(loop().asyncio.call_later, REMOVAL_LAG, self._advance_score)

    def _advance_score(self) -> None:
        self._is_timer_set = False
        if self._is_scoring and self.lab.running:
            self.score.advance(self.lab.tape.now())
            self._update_score()

    def list_actions(self) -> list[Action]:
        """Return the controls for the present state of the clients and servers."""
        return list_actions(self.crew, self.score.ack_wait)

    def build_panel(self) -> Panel:
        """Return the level's counts. Without packers, the picture has them."""
        counts = self.score.list_counts() if self.level.has_packers else []
        return Panel(level=self.key, intro=self.level.intro, counts=counts)

    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook with the level's code, its present settings, and any typed definitions."""
        return notebook.build_notebook(self.crew, self.score.ack_wait, self._console.list_entries())

    def check_command(self, command: Command) -> None:
        """Refuse a command that would connect under the name of one of the shop's clients."""
        self.crew.check_name(command.client_name)

    def list_signs(self) -> list[Sign]:
        """Return the changes of settings, and the losses."""
        return list(self.score.signs)

    def read_code(self) -> str:
        """Return the source of the receivers and the shop."""
        return notebook.read_code(self.level)

    def hurry(self) -> None:
        """Take the next order at once, unless the shop is paused."""
        self.crew.hurry()

    def stop(self) -> None:
        """Stop the lab. The work that this cuts short does not count."""
        self._is_scoring = False
        self._stop_scoring()
        self.crew.stop_lab()


def choose_picture(level: Level) -> Options:
    """Return options of the flow view with slots in the servers of a cluster, or else in the clients."""
    if level.servers > 1:
        return Options(noun="order", height=_HEIGHT, server_slot=(76, 54), merge_receivers=True)
    return Options(noun="order", height=_HEIGHT, client_slot=(280, 24), add_slot=True)


def find_travel_time(level: Level) -> float:
    """Return the seconds that a level's dots take from the shop to a receiver."""
    return 2 * (STREAM_LEG_TIME if level.kind == "stream" else CORE_LEG_TIME)
