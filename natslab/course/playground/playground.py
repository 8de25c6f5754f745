"""`Playground`: the handle of a running shop."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable
from typing import Any

from natslab._util import plugins
from natslab.course.playground import notebook
from natslab.course.playground.controls import Action, list_actions
from natslab.course.playground.crew import Crew
from natslab.course.playground.levels import LEVELS, Level, get_level
from natslab.course.playground.orders import GROUP, REMOVAL_LAG, STREAM
from natslab.course.playground.panel import Goal, Panel
from natslab.course.playground.score import Score, Sign
from natslab.errors import ClientError, LabError
from natslab.loop import loop, run
from natslab.runtime.lab import Lab

UNATTENDED_AFTER = 120.0  # seconds without a page or a call, after which the shop takes no orders
SETUP_TIME = 20.0  # seconds for which a set-up command is retried
TAPE_EVENTS = 10_000  # in memory
TAPE_SIZE = 4_000_000  # bytes on disk


class _Game:
    """One level from its start: a lab, the clients in it, and the score that its tape gives."""

    def __init__(self, level: Level, reasons: dict[str, str], is_open: Callable[[], bool]) -> None:
        self.level, self.score = level, Score(level, reasons)
        self.lab = Lab.start(level.servers, name="playground")
        self.crew = Crew(self.lab, level, is_open)
        self._position = 0
        self._is_timer_set = False
        self._is_scoring = True
        self._stop_scoring = self.lab.tape.listen(self._update_score)
        try:
            self.lab.tape._limit(TAPE_EVENTS, TAPE_SIZE)
            for command in level.list_setup():
                self._set_up(command)
            if level.servers > 1:
                self._align_leaders()
            for client in list(self.lab.hub.clients.values()):  # the set-up's, which views would draw
                run(client.close())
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
        """Return the present controls with their commands; none once the lab has stopped."""
        return list_actions(self.crew, self.score.ack_wait) if self.lab.running else []

    def stop(self) -> None:
        """Stop the lab. The work that this cuts short does not count."""
        self._is_scoring = False
        self._stop_scoring()
        if self.lab.running:
            try:
                run(self.crew.close())
            finally:
                self.lab.down()


class Playground:
    """A shop on real servers, with controls and goals; `%natslab play` returns it, and a cell displays it.

    It has a lab of its own. Until it is first displayed, the shop takes orders for two minutes after each
    use of `lab` or `goals`.

    >>> playground = lab.run("natslab play 3")
    >>> playground.lab.run("natslab kill packer-1")
    >>> met = [goal.text for goal in playground.goals if goal.met]
    >>> playground.stop()
    """

    def __init__(self, level: int = 1) -> None:
        """Start a level. Raises CommandError if there is no such level."""
        self._lock = threading.Lock()  # held during a command or a change of level
        self._is_paused = False
        self._attended_at = time.monotonic()
        self._game = _Game(get_level(level), {}, self._is_open)
        self._reasons = {self.level: self._game.score.reasons}  # of the goals that are met, by level

    def __repr__(self) -> str:
        return f"Playground, level {self.level}: {self._game.level.title}" + " (stopped)" * self.is_stopped

    def _repr_mimebundle_(self, **kwargs: Any) -> Any:
        from natslab.course.playground.widget import build_bundle

        return build_bundle(self, **kwargs)

    @property
    def lab(self) -> Lab:
        """The lab of the current level. Its `run` accepts the commands that the controls show."""
        return self._attend().lab

    @property
    def goals(self) -> list[Goal]:
        """The goals of the current level, each with its `text` and whether it is `met`."""
        return self._attend().score.list_goals()

    @property
    def level(self) -> int:
        """The number of the current level, 1 to 4."""
        return self._game.level.number

    @property
    def is_stopped(self) -> bool:
        """Whether the playground or its lab has been stopped."""
        return not self._game.lab.running

    def stop(self) -> None:
        """Stop the shop and its servers. The goals stay readable."""
        with self._lock:
            self._game.stop()

    def use(self, key: str, value: str = "") -> None:
        """Run the command of the control `key`, with one of its options or a field's text as `value`.

        A control that is no longer offered does nothing, as after a double click. Raises NatslabError if the
        value is invalid or the command fails.
        """
        game = self._attend()
        with self._lock:
            self._require_running()
            for action in game.list_actions():
                if action.control.key == key:
                    command = action.build_command(str(value))
                    if plugins.COMMANDS.find("shop"):  # an added command takes precedence
                        command = command.replace("natslab shop", f"natslab {plugins.BUILTIN_PREFIX}shop", 1)
                    game.lab.run(command)
                    if key == "ack-wait":  # this slider shows what the server reports
                        game.lab.refresh()
                    loop().post(game.lab.hub.flush)  # so that the picture responds before the next poll

    def open_level(self, number: int) -> None:
        """Start a level in a new lab. For the current level, this also resets its goals.

        If it cannot be started, this raises NatslabError, and the current one continues.
        """
        level = get_level(number)
        with self._lock:
            self._require_running()
            previous = self._attend()
            reasons = {} if level is previous.level else self._reasons.get(level.number, {})
            self._game = _Game(level, reasons, self._is_open)
            self._reasons[level.number] = self._game.score.reasons
            previous.stop()

    def pause(self) -> None:
        """Take no new orders. Those that are under way are finished."""
        self._is_paused = True

    def resume(self) -> None:
        """Take orders again."""
        self._attend()
        self._is_paused = False

    def hurry(self) -> None:
        """Take the next order at once, unless the shop is paused."""
        self._game.crew.hurry()

    def build_panel(self) -> Panel:
        """Return what to show around the picture. This never blocks."""
        game = self._attend()
        return Panel(
            level=game.level.number,
            levels=[
                (each.title, len(self._reasons.get(each.number, ())) == len(each.rules)) for each in LEVELS
            ],
            controls=[action.control for action in game.list_actions()],
            goals=game.score.list_goals(),
            counts=game.score.list_counts() if game.level.has_packers else [],  # the picture has them
            commands=list(game.score.commands),
        )

    def list_signs(self) -> list[Sign]:
        """Return the current level's changes of settings and its losses, for the timeline."""
        return list(self._game.score.signs)

    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook that rebuilds the present set-up, as nbformat's JSON."""
        with self._lock:
            self._require_running()
            return notebook.build_notebook(self._game.crew, self._game.score.ack_wait)

    def read_code(self) -> str:
        """Return the source of the current level's shop and receivers."""
        return notebook.read_code(self._game.level)

    def _attend(self) -> _Game:
        """Record that someone is using the playground, and return the current game."""
        self._attended_at = time.monotonic()
        return self._game

    def _is_open(self) -> bool:
        return not self._is_paused and time.monotonic() - self._attended_at < UNATTENDED_AFTER

    def _require_running(self) -> None:
        if self.is_stopped:
            raise LabError("This playground has stopped.", "To start another, run: %natslab play")
