"""The settings of an exploration, the outcome of one run, and the interface of a driver."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal, NamedTuple, Protocol, TypeAlias

from natslab.servers.programs.hooks import Policy
from natslab.servers.programs.launch import Launch
from natslab.servers.programs.messages import Step
from natslab.tape.tape import Tape
from natslab.tools.explorer.schedules import Schedule

if TYPE_CHECKING:
    from natslab.tools.explorer.labs import LabSupply
    from natslab.tools.explorer.margin import Margin
    from natslab.tools.explorer.scenario import Scenario, Settings
    from natslab.tools.explorer.stored import Stored
    from natslab.tools.explorer.timers import Timer

#: "surplus": the point was not reached, but it was only a further repetition of one that was.
Status: TypeAlias = Literal["held", "broken", "undecided", "not reached", "surplus"]


@dataclass(frozen=True)
class Service:
    """A program under exploration. If it is `isolated`, each run starts it in a new folder."""

    name: str
    launch: Launch
    copies: int = 1
    user: str = "app"
    port: int = 0
    isolated: bool = True


@dataclass(frozen=True)
class Workload:
    """A command that takes the place of a scenario. With `exactly_once`, a repeated message is a failure."""

    launch: Launch
    exactly_once: bool = False


@dataclass(frozen=True)
class Plan:
    """The settings of all runs of an exploration. Times are in seconds.

    Attributes
    ----------
    services: the programs; the one from the command line comes first.
    keep: whether every run keeps its tape.
    preparations: the commands that precede each run, in order and by name.
    confirm: whether a run that fails after a skipped ack wait counts only if it also fails in real time.
    first_retry: how long the invariant may fail without faults; by default `timeout`.
    waits_for_retry: whether a program that has done less than without faults gets as long as for a stall.
    policy: how the programs and commands are kept from any other NATS.
    """

    source: Scenario | Workload
    settings: Settings
    services: tuple[Service, ...]
    real_time: bool
    timeout: float
    keep: bool
    labs: LabSupply
    preparations: dict[str, Launch] = field(default_factory=dict)
    confirm: bool = False
    first_retry: float | None = None
    waits_for_retry: bool = True
    policy: Policy = field(default_factory=Policy)
    on_progress: Callable[[str], None] = lambda text: None

    def check_confinement(self) -> None:
        """Raise ConfinementError if one of its programs or commands would be refused."""
        launches = [*(service.launch for service in self.services), *self.preparations.values()]
        for launch in [*launches, self.source.launch] if isinstance(self.source, Workload) else launches:
            self.policy.check(launch)


class Startup(NamedTuple):
    """How far the programs have got with starting: how many of these they have."""

    subscriptions: int = 0
    consumers: int = 0
    ports: int = 0
    streams: int = 0


class Exit(NamedTuple):
    """A process that ended by itself under a `schedule`, which is "" without faults.

    `status` is negative for a signal. `error` is the last error in its output, or else the last line.
    """

    program: str
    status: int
    error: str
    schedule: str = ""


@dataclass
class Pace:
    """How long the programs took in one run, in seconds.

    Attributes
    ----------
    starting: until they were ready.
    working: from then until the end.
    handling: the longest time between a delivery and its ack.
    waiting: the longest that work waited while nobody asked for it.
    settling: between becoming quiet and the invariant holding.
    """

    starting: float = 0.0
    working: float = 0.0
    handling: float = 0.0
    waiting: float = 0.0
    settling: float = 0.0


@dataclass
class Outcome:
    """How one run ended. `reason` says why it failed, or cannot be judged.

    Attributes
    ----------
    points: its protocol points in order; those from index `struck_at` on came after its last fault.
    skipped, guessed: whether an ack wait was skipped, and whether its holder was still alive.
    skipped_seconds, outlived: the length of the skipped waits, and a timer that would have expired in them.
    skipped_in_freeze: whether one of them was for a frozen program.
    repeat: a phrase on a result that was stored more often than without faults, if that is no failure.
    stalled: whether it failed because the program stopped working.
    finished: the copies that had exited with the code 0 at the end, as a batch job does.
    exits: the processes that crashed, or that exited after a fault although natslab had not ended them.
    lazy: the copies that open a port, and connect only once the workload calls them.
    startup: what the programs had when the workload began.
    stored: what the streams held at the end, if a workload command was judged by that.
    notes: remarks for the report, by topic; the first one on each topic is shown.
    tape, output: the recording and the program's output, unless it held under faults.
    """

    schedule: Schedule
    status: Status = "undecided"
    reason: str = ""
    points: list[Step] = field(default_factory=list)
    struck_at: int = 0
    skipped: bool = False
    guessed: bool = False
    skipped_seconds: float = 0.0
    outlived: Timer | None = None
    skipped_in_freeze: bool = False
    repeat: str = ""
    stalled: bool = False
    finished: frozenset[str] = frozenset()
    exits: list[Exit] = field(default_factory=list)
    lazy: frozenset[str] = frozenset()
    pace: Pace = field(default_factory=Pace)
    startup: Startup = field(default_factory=Startup)
    stored: Stored | None = None
    margins: list[Margin] = field(default_factory=list)
    notes: dict[str, str] = field(default_factory=dict)
    tape: Tape | None = None
    output: str = ""


class Ended(Exception):
    """Ends a run with a status and a reason."""

    def __init__(self, status: Status, reason: str = "") -> None:
        super().__init__(reason)
        self.status, self.reason = status, reason


class Driver(Protocol):
    """Sends the work of one run and judges its result. Every coroutine may raise Ended."""

    async def set_up(self) -> None:
        """Prepare the lab before the programs start."""

    async def describe_unready(self) -> str:
        """Return a phrase on why the workload cannot begin, although the programs have connected; else ""."""

    async def run_workload(self) -> None:
        """Send the work, and return once that is done."""

    async def check(self) -> Ended | None:
        """Return how the run ends if nothing changes any more; None if the result is right."""

    async def spare(self, server: str, *, is_moving: bool) -> None:
        """Keep the workload from failing with `server`; with `is_moving`, by moving it to another one."""

    async def leave(self, server: str) -> None:
        """Keep the workload away from `server`, which is in lame duck mode and so has no JetStream."""

    async def close(self) -> None:
        """End whatever the driver has started."""
