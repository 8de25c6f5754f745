"""`Playground`: the handle of a running shop, or of the sandbox."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from natslab._util import plugins
from natslab.commands import Command, parse
from natslab.commands.completion import Candidate
from natslab.course.playground.actions import Action
from natslab.course.playground.command_rules import list_completions
from natslab.course.playground.console import Console, Entry
from natslab.course.playground.game import Game
from natslab.course.playground.levels import LEVELS, SANDBOX, Level, check_level, get_level
from natslab.course.playground.panel import Goal, LevelKey, Panel, Run
from natslab.course.playground.sale_game import SaleGame
from natslab.course.playground.sandbox import Sandbox
from natslab.course.playground.saved_goals import SavedGoals
from natslab.course.playground.shop_game import ShopGame
from natslab.errors import LabError
from natslab.loop import loop
from natslab.runtime.lab import Lab

UNATTENDED_AFTER = 120.0  # seconds without a page or a call, after which the shop takes no orders


class Playground:
    """A shop on real servers, with controls and goals; `%natslab play` returns it, and a cell displays it.

    It has a lab of its own. Until it is first displayed, the shop takes orders for two minutes after each
    use of `lab` or `goals`, and the learner's progress file is neither read nor written.

    >>> playground = lab.run("natslab play 3")
    >>> playground.lab.run("natslab kill packer-1")
    >>> met = [goal.text for goal in playground.goals if goal.met]
    >>> playground.stop()
    """

    def __init__(self, level: LevelKey = 1, *, saved: SavedGoals | None = None, servers: int = 1) -> None:
        """Start a level, or "sandbox" with this many `servers`. Raises CommandError for an unknown level."""
        self.console, self.saved = Console(), saved or SavedGoals()
        self._lock = threading.Lock()  # held during a control's command or a change of level
        self._is_paused = False
        self._attended_at = time.monotonic()
        self._runs: list[Run] = []  # of the sale
        self._game = self._start(check_level(level), servers)

    def _start(self, key: LevelKey, servers: int = 1) -> Game:
        if key == SANDBOX:
            return Sandbox(self.console, servers)
        if (level := get_level(key)).kind == "sale":
            return SaleGame(level, self.console, self.saved, self._is_open, self._runs)
        return ShopGame(level, self.console, self.saved, self._is_open)

    def __repr__(self) -> str:
        name = f"level {level.number}: {level.title}" if (level := self._find_level()) else SANDBOX
        return f"Playground, {name}" + " (stopped)" * self.is_stopped

    def _repr_mimebundle_(self, **kwargs: Any) -> Any:
        from natslab.course.playground.widget import build_bundle

        return build_bundle(self, **kwargs)

    @property
    def lab(self) -> Lab:
        """The lab of the current level. Each run of the sale gets a new one."""
        return self.game.lab

    @property
    def goals(self) -> list[Goal]:
        """The goals of the current level, each with its `text` and whether it is `met`."""
        self._attend()
        return self.saved.list_goals(level) if (level := self._find_level()) else []

    @property
    def level(self) -> LevelKey:
        """The number of the current level, 1 to 5, or "sandbox"."""
        return self._game.key

    @property
    def game(self) -> Game:
        """The current level's game."""
        self._attend()
        return self._game

    @property
    def is_stopped(self) -> bool:
        """Whether the playground or its lab has been stopped."""
        lab = self._game.lab
        return not lab.running and lab is self._game.lab  # another thread may just have replaced it

    def stop(self) -> None:
        """Stop the shop and its servers. The goals stay readable."""
        with self._lock:
            self.console.stop_all()
            self._game.stop()

    def use(self, key: str, value: str = "") -> None:
        """Do what the control `key` does, with one of its options or a field's text as `value`.

        A control that is no longer offered does nothing, as after a double click. Raises NatslabError if the
        value is invalid or the command fails.
        """
        with self._lock:
            self._require_running()
            for action in [each for each in self.game.list_actions() if each.control.key == key]:
                if action.perform:
                    action.perform(action.build_command(str(value)))
                else:
                    self._run_action(action, action.build_command(str(value)))

    def _run_action(self, action: Action, line: str) -> None:
        lab = self._game.lab
        if plugins.COMMANDS.find("shop"):  # an added command takes precedence
            line = line.replace("natslab shop", f"natslab {plugins.BUILTIN_PREFIX}shop", 1)
        with lab.session.pinned(None):
            command = parse(line, python=False)
            assert isinstance(command, Command)
            if action.read_code:
                command.run()
                self.console.record(action.read_code())
            else:
                with self.console.recording(line, command):
                    command.run()
        if line.startswith("nats "):  # its control shows what the server reports
            lab.refresh()
        loop().post(lab.hub.flush)  # so that the picture responds before the next poll

    def type(self, lines: Sequence[str]) -> Entry:
        """Run untrusted lines as if they were typed, in the background, and return the first one's entry."""
        with self._lock:
            self._require_running()
            game = self.game
            return self.console.submit(lines, game.lab, game.check_command)

    def complete(self, line: str) -> list[Candidate]:
        """Return (word, description) for each way to complete the last word of a typed line."""
        with self.lab.session.pinned(None):
            return list_completions(line)

    def open_level(self, level: LevelKey) -> None:
        """Start a level, or the current one again, in a new lab. Its goals stay met.

        If it cannot be started, this raises NatslabError, and the current one continues.
        """
        key = check_level(level)
        with self._lock:
            self._require_running()
            previous = self.game
            self._game = self._start(key)
            self.console.clear()
            previous.stop()

    def pause(self) -> None:
        """Take no new orders, except during a sale. Those that are under way are finished."""
        self._is_paused = True

    def resume(self) -> None:
        """Take orders again."""
        self._attend()
        self._is_paused = False

    def build_panel(self) -> Panel:
        """Return what to show around the picture. This never blocks."""
        game = self.game
        levels: list[tuple[LevelKey, str, bool]] = [
            (each.number, each.title, self.saved.is_complete(each)) for each in LEVELS
        ]
        return replace(
            game.build_panel(),
            levels=[*levels, (SANDBOX, "Sandbox", False)],
            controls=[action.control for action in game.list_actions()] if game.lab.running else [],
            goals=[] if game.key == SANDBOX else self.saved.list_goals(get_level(game.key)),
            warning=self.saved.warning,
        )

    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook that rebuilds the present set-up, as nbformat's JSON."""
        with self._lock:
            self._require_running()
            return self._game.build_notebook()

    def _find_level(self) -> Level | None:
        return None if (key := self.level) == SANDBOX else get_level(key)

    def _attend(self) -> None:
        """Record that someone is using the playground."""
        self._attended_at = time.monotonic()

    def _is_open(self) -> bool:
        return not self._is_paused and time.monotonic() - self._attended_at < UNATTENDED_AFTER

    def _require_running(self) -> None:
        if self.is_stopped:
            raise LabError("This playground has stopped.", "To start another, run: %natslab play")
