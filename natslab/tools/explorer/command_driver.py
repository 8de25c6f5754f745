"""Drive one run with a workload command, and judge it by that command and by what the streams store."""

from __future__ import annotations

import asyncio
import time

from natslab.clients.client import Client
from natslab.runtime.lab import Lab
from natslab.tools.explorer import stored
from natslab.tools.explorer.plan import Ended, Outcome, Plan, Workload
from natslab.tools.explorer.services import Services
from natslab.tools.explorer.tracker import Tracker

#: Seconds of silence after which the first run assumes that the programs have started, or have finished.
SILENCE = 3.0
_MIN_SETTLING = 1.0  # seconds
_SHORT_WORKLOAD = 0.2  # seconds


class CommandDriver:
    """The Driver for a workload command. `clients` has one for each account. Use it on natslab's loop."""

    def __init__(
        self,
        workload: Workload,
        plan: Plan,
        lab: Lab,
        tracker: Tracker,
        outcome: Outcome,
        baseline: Outcome | None,
        services: Services,
        clients: list[Client],
    ) -> None:
        self._workload, self._plan, self._lab, self._tracker = workload, plan, lab, tracker
        self._outcome, self._baseline, self._services, self._clients = outcome, baseline, services, clients
        self._ended = asyncio.Event()
        self._began = 0.0  # when the workload did, as time.time()
        self._progress, self._progress_at = outcome.startup, 0.0

    async def set_up(self) -> None:
        """Do nothing: the programs or the setup command create the streams."""

    async def describe_unready(self) -> str:
        """In the first run, wait until the programs stop opening ports, subscriptions and streams."""
        if self._baseline is not None or self._began:
            return ""
        if (progress := await self._services.measure_startup()) != self._progress or not self._progress_at:
            self._progress, self._progress_at = progress, time.monotonic()
        await asyncio.sleep(0.1)
        return "the program was still starting" if time.monotonic() - self._progress_at < SILENCE else ""

    async def run_workload(self) -> None:
        """Run the command. Its failure breaks the run."""
        self._began = time.time()
        failure = await self._services.run_command("workload", self._workload.launch)
        self._ended.set()
        if failure:
            raise Ended("broken", failure)

    async def check(self) -> Ended | None:
        """Compare the stored messages with the earlier runs'. Without faults, only wait until they are in."""
        outcome, expected = self._outcome, self._baseline.stored if self._baseline else None
        outcome.stored = await stored.read(self._clients, self._plan.settings.ignore)
        if outcome.stored is None:
            return Ended("undecided", "the streams could not be read")
        if expected is None:
            has_worked = any(point.at >= self._began for point in self._tracker.points)
            is_silent = time.time() - self._tracker.active >= SILENCE
            outcome.pace.settling = max(_MIN_SETTLING, self._tracker.longest_pause(self._began))
            return None if has_worked and is_silent else Ended("held")
        if self._tracker.server_failed and (in_memory := stored.list_memory_streams(expected)):
            expected = {key: group for key, group in expected.items() if key.stream not in in_memory}
            outcome.notes["memory"] = (
                f"A server's failure can empty a stream in memory, so {in_memory[0]} was not compared then."
            )
        if loss := stored.describe_loss(expected, outcome.stored, self._lab.fleet.secrets):
            return Ended("broken" if outcome.schedule else "held", loss)
        if outcome.schedule and (
            repeat := stored.describe_repeat(expected, outcome.stored, self._lab.fleet.secrets)
        ):
            if self._workload.exactly_once:
                return Ended("broken", repeat)
            outcome.repeat = self._lab.fleet.secrets.mask_names(repeat)
        return None

    async def spare(self, server: str, *, is_moving: bool) -> None:
        """Let a short workload finish, then hold its frames back until it has a server again."""
        if self._began:
            waiting = asyncio.ensure_future(self._ended.wait())
            await asyncio.wait([waiting], timeout=_SHORT_WORKLOAD)
            waiting.cancel()
        await self._lab.program_manager.proxy.request("hold_shielded")
        await self._lab.program_manager.proxy.sync(1.0)
        await asyncio.sleep(0.05)  # a PubAck can follow the PONG

    async def leave(self, server: str) -> None:
        """Do nothing: `spare` has held the workload's frames back."""

    async def close(self) -> None:
        """Do nothing: the command ends with the lab."""
