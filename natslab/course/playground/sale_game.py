"""Level 5: a quiet shop in which the learner builds a design, and the runs of the sale that test it."""

from __future__ import annotations

import asyncio
import concurrent.futures
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from natslab.course.playground import sale_notebook as notebook
from natslab.course.playground import sale_script as script
from natslab.course.playground.actions import Action
from natslab.course.playground.console import Console
from natslab.course.playground.crew import Crew
from natslab.course.playground.game import Game, start_lab
from natslab.course.playground.goals import SURVIVE
from natslab.course.playground.levels import Level
from natslab.course.playground.panel import Bar, Control, Panel, Run, Sale
from natslab.course.playground.sale_controls import describe_unused, list_design_actions
from natslab.course.playground.sale_design import Design, build_design, read_design
from natslab.course.playground.sale_judge import LIMIT, Judge
from natslab.course.playground.sale_verdict import Scorer
from natslab.course.playground.saved_goals import SavedGoals
from natslab.errors import CommandError, NatslabError
from natslab.loop import loop, run
from natslab.tape.event import Snap
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger
from natslab.views.flow import Options

if TYPE_CHECKING:
    from natslab.commands import Command

MAX_ROWS = 5
STALLED = (
    "This computer could not keep up with the sale, so the run is not scored. Close other programs, and run "
    "it again."
)


def _make_sale_button(key: str, label: str, perform: Callable[[], None]) -> Action:
    control = Control(key=f"sale/{key}", kind="button", label=label, title=label, slot="sale")
    return Action(control, perform=lambda _: perform())


def _refuse_change(_: str) -> None:
    raise CommandError("The design cannot change during the sale.", "Wait for its end, or stop it.")


class _Stage:
    """A new lab with the sale's clients, and what its tape says about the streams and the orders."""

    def __init__(self, level: Level, is_open: Callable[[], bool], design: Design | None) -> None:
        self.lab = start_lab(level.servers)
        self.crew = Crew(self.lab, level, lambda: self.judge is None and is_open())
        self.ledger = Ledger()
        self.subjects: dict[str, list[str]] = {}  # by stream
        self.judge = Judge(design) if design else None  # until the sale ends
        self._position = 0
        self._stop_listening = self.lab.tape.listen(self._follow)
        try:
            run(build_design(design, self.crew) if design else self.crew.open())
            self.lab.refresh()
        except BaseException:
            self.stop()
            raise

    def _follow(self) -> None:
        for event in self.lab.tape.between(self._position, self.lab.tape.head):
            self._position = event.n
            apply_event(self.ledger, event)
            match event:
                case Snap(what="stream", data={"name": str(name), "gone": True}):
                    self.subjects = {key: each for key, each in self.subjects.items() if key != name}
                case Snap(what="stream", data={"name": str(name), "config": dict(config)}):
                    self.subjects = {**self.subjects, name: config.get("subjects") or []}
            if self.judge:
                self.judge.apply(event)

    def stop(self) -> None:
        self._stop_listening()
        self.crew.stop_lab()


class SaleGame(Game):
    """Each run gets a new lab with the same design, so that no message, job or fault is left from before."""

    picture = Options(noun="order", shows_ack_wait=True, is_live_system=True)

    def __init__(
        self, level: Level, console: Console, saved: SavedGoals, is_open: Callable[[], bool], runs: list[Run]
    ) -> None:
        """Start the quiet shop. `runs` has the rows of earlier runs, and gets those of the next ones."""
        self.key, self._level, self._console, self._saved = level.number, level, console, saved
        self._is_open, self._runs = is_open, runs
        self._stage = _Stage(level, is_open, None)
        self.lab = self._stage.lab
        self._script: script.Script | None = None  # of the latest run
        self._playing: concurrent.futures.Future[None] | None = None
        self._bars: list[Bar] = []
        self._is_designed = False  # by commands that a run has since cleared from the console

    def list_actions(self) -> list[Action]:
        """Return the design's controls, which are locked during a sale, and the sale's own button."""
        stage = self._stage
        design = list_design_actions(stage.crew, stage.ledger, stage.subjects)
        if stage.judge:
            locked = [action._replace(perform=_refuse_change) for action in design]
            return [*locked, _make_sale_button("stop", "Stop the sale", self._cancel)]
        label = "Run the sale" + " again" * bool(self._runs)
        return [*design, _make_sale_button("run", label, self._run_sale)]

    def check_command(self, command: Command) -> None:
        """Refuse the names of the shop's clients and, during a sale, whatever could change its outcome."""
        self._stage.crew.check_name(command.client_name)
        sends_request = command.verb in ("schema request", "server check request")
        if self._stage.judge and (sends_request or not command.is_read_only):
            raise CommandError(
                "During the sale, only commands that look are allowed, such as nats consumer info.",
                "Wait for its end, or stop it.",
            )

    def _read_design(self) -> Design:
        try:
            return run(read_design(self._stage.crew), 5)
        except (NatslabError, TimeoutError):
            raise CommandError(
                "The server does not report your streams and consumers.", "Restart it, or press Reset."
            ) from None

    def _run_sale(self) -> None:
        design = self._read_design()
        if problem := design.find_problem():
            raise CommandError(problem, "Add it again, or choose another source.")
        previous, stage = self._stage, _Stage(self._level, self._is_open, design)
        assert stage.judge is not None
        self._script, self._bars = script.Script(stage.crew, stage.judge), []
        self._stage, self.lab = stage, stage.lab
        had_commands = bool(self._console.list_running())
        self._is_designed |= self._console.has_changes
        self._console.clear()
        if had_commands:
            self._console.record("# The sale runs on a new server, so your running commands have ended.")
        self._playing = loop().submit(self._play(stage, stage.judge, self._script))
        previous.stop()

    async def _play(self, stage: _Stage, judge: Judge, sale: script.Script) -> None:
        """Play the sale, add its row to the table, and open the quiet shop again."""
        unscored = "The sale was stopped, so it is not scored."
        try:
            await sale.play()
            await stage.lab.catch_up(1.0)
            if not judge.interference and not judge.design.is_kept_in(await read_design(stage.crew)):
                judge.interference = "the design changed"
            unscored = ""
        except (script.Stalled, NatslabError):
            unscored = STALLED
        finally:
            stage.lab.hub.flush()  # late work may just have ended
            if judge.interference:
                unscored = f"This run is not scored, because {judge.interference} during it."
            scorer = Scorer(judge, stage.ledger, stage.lab.tape.now(), is_over=not unscored)
            row, self._bars = scorer.build_run(), scorer.list_bars(sale.began)
            if row.state == "passed":
                reason = f"With {row.design}, nobody waited more than {row.wait:g} s."
                self._saved.add(self._level, SURVIVE, reason, row.wait)
            self._runs.append(replace(row, state="unscored", verdict=unscored) if unscored else row)
            stage.judge = None
            loop().spawn(self._revive(stage))

    async def _revive(self, stage: _Stage) -> None:
        """Start the workers that a sale which ended early has left dead."""
        for name in stage.crew.receivers:
            if not stage.crew.is_alive(name):
                await asyncio.gather(stage.crew.start(name), return_exceptions=True)

    def _cancel(self) -> None:
        """End a running sale, and wait until it has its row."""
        if self._playing is not None and self._playing.cancel():
            run(self._wait_for_end(self._stage))

    @staticmethod
    async def _wait_for_end(stage: _Stage) -> None:
        for _ in range(100):
            if stage.judge is None:
                return
            await asyncio.sleep(0.01)
        stage.judge = None  # it was cancelled before it began

    def build_panel(self) -> Panel:
        """Return the table of the latest runs, and the chart of the last."""
        stage = self._stage
        judge = stage.judge  # first, because a sale that ends stores its row before it lets the judge go
        sale, runs, bars, now = self._script, list(self._runs), self._bars, None
        if judge and sale:
            scorer = Scorer(judge, stage.ledger, stage.lab.tape.now(), is_over=False)
            runs, bars, now = [*runs, scorer.build_run()], scorer.list_bars(sale.began), round(sale.now, 1)
        # The band begins at the bar of the order that the packer holds.
        crash = sale.crashed_at - script.CRASH_AFTER if sale else script.TIMES[script.CRASH_ORDER - 1]
        restart = crash + script.CRASH_AFTER + script.CRASH_LENGTH
        troubles = [
            (*script.RUSH, "a rush"),
            (round(crash, 1), round(restart, 1), "a packer crashes"),
            (*script.OUTAGE, "billing is away"),
        ]
        table = Sale(
            runs=runs[-MAX_ROWS:], first=max(0, len(runs) - MAX_ROWS) + 1, bars=bars, now=now,
            length=script.LENGTH, limit=LIMIT, troubles=troubles,
            best=self._saved.list_goals(self._level)[0].reason,
            advice="" if judge else describe_unused(stage.crew, stage.ledger, stage.subjects),
        )  # fmt: skip
        work = "your design for the sale" * (self._is_designed or self._console.has_changes)
        return Panel(level=self.key, intro=self._level.intro, sale=table, work=work)

    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook that rebuilds the present design."""
        return notebook.build_notebook(self._read_design())

    def read_code(self) -> str:
        """Return the source of the packers and billing."""
        return notebook.read_code()

    def hurry(self) -> None:
        """Take the next order at once, if the quiet shop is open."""
        self._stage.crew.hurry()

    def stop(self) -> None:
        """End any sale, and stop the lab."""
        self._cancel()
        self._stage.stop()
