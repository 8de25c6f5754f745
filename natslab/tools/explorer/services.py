"""The processes of one run: start the programs and keep them running, and run the user's commands."""

from __future__ import annotations

import asyncio
import contextlib
import time
from pathlib import Path

import psutil

from natslab._system.connections import sockets_of
from natslab._system.signals import TERMINATION, TERMINATION_SIGNAL, Signal
from natslab._util.escaping import escape_line
from natslab.errors import LabError, ServerError
from natslab.runtime.lab import Lab
from natslab.servers.programs.copy import POLL_INTERVAL, Copy
from natslab.servers.programs.injector import RESTART_ACTIONS
from natslab.servers.programs.launch import Launch
from natslab.servers.programs.observer import INBOX
from natslab.tools.explorer.labs import find_unrestricted_users
from natslab.tools.explorer.plan import Ended, Exit, Outcome, Plan, Service, Startup, Workload
from natslab.tools.explorer.schedules import declared_faults
from natslab.tools.explorer.tracker import Tracker
from natslab.tools.explorer.workspace import describe_files, isolate

MAX_CRASHES = 5
_SHOWN_LINES = 15
SIGTERM_GRACE = 10.0  # seconds, as in `docker stop`
_STOPPED = (0, -Signal.SIGTERM, 128 + TERMINATION_SIGNAL, -Signal.SIGKILL)  # exit codes that SIGTERM explains


class Services:
    """The `copies` of all programs of one run, and the `commands` beside them. Use it on natslab's loop."""

    def __init__(
        self, plan: Plan, lab: Lab, tracker: Tracker, outcome: Outcome, baseline: Outcome | None
    ) -> None:
        self.copies: list[Copy] = []
        self.commands: list[Copy] = []
        self._plan, self._lab, self._tracker = plan, lab, tracker
        self._outcome, self._baseline = outcome, baseline
        self._stopping: set[Copy] = set()
        self._restarts = 0
        outcome.lazy = baseline.lazy if baseline else frozenset()

    async def start(self, folder: Path) -> None:
        """Start all copies, the isolated ones in `folder`.

        In the first run, wait until they are ready, and raise LabError if one does not get that far.
        """
        by_service = []
        for service in self._plan.services:
            launch = service.launch
            if service.isolated:
                launch = await asyncio.to_thread(isolate, launch, folder)
            copies = await self._lab.program_manager.add(
                service.name, launch, service.copies, service.user, service.port
            )
            by_service += [(service, copy) for copy in copies]
            self.copies += copies
        for copy in self.copies:
            await self._start(copy)
        if self._baseline is None:
            for service, copy in by_service:
                await self._wait_first_start(service, copy)

    async def _wait_first_start(self, service: Service, copy: Copy) -> None:
        """Wait until a copy is ready, or turns out to be `lazy`. Raises LabError, with its output noted."""
        try:
            await copy.wait_ready(self._plan.timeout)
        except LabError as e:
            if (
                copy.state == "running"
                and not (copy.status.connected or copy.status.error)
                and _count_ports([copy])
            ):
                self._outcome.lazy |= {copy.label}
                return
            hints = ["If it misses a file, note that it starts in a new folder, unless you add --cwd."]
            hints = [*hints, *describe_files(service.launch)] if service.isolated and copy.exit_code else []
            error = LabError(e.what, " ".join([e.hint, *hints]))
            if len(lines := copy.output.text().splitlines()[-_SHOWN_LINES:]) > 1:
                error.add_note(
                    "\n".join(
                        [
                            f"The output of {copy.label} ends with:",
                            *(escape_line(line[:300]) for line in lines),
                        ]
                    )
                )
            raise error from None

    def check_refusals(self) -> None:
        """Raise ConfinementError if a program or a command was kept from another NATS by a refusal."""
        for copy in (*self.copies, *self.commands):
            copy.check_refusals()

    def require_connections(self) -> None:
        """After the first workload, raise LabError if a copy has still not connected."""
        if silent := [copy for copy in self.copies if not copy.status.connected and copy.state == "running"]:
            raise LabError(
                f"{silent[0].label} opened a port, but did not connect to the lab, even during the workload.",
                "It must connect without TLS. If it does not read NATS_URL, give it the address with --env "
                "'NAME=$NATS_URL' or as the argument '$NATS_URL'. If its address is fixed, add --port.",
            )

    async def _start(self, copy: Copy) -> None:
        """Start a copy's process."""
        self.record_exit(copy)
        self._tracker.start_process(copy.label)
        await copy.start()

    def record_exit(self, copy: Copy) -> None:
        """Add a copy's exit to the outcome, unless it is running, has finished, or was ended by a fault."""
        if (code := copy.exit_code) is None:
            return
        if copy in self._stopping:
            is_own = code not in _STOPPED
        elif code == -Signal.SIGKILL:  # the proxy's report of its kill can arrive after the exit
            is_own = "kill" not in declared_faults(self._outcome.schedule)
        else:
            is_own = code != 0 or self._was_struck(copy)
        if is_own:
            self._outcome.exits.append(Exit(copy.label, code, copy.output.find_error()))

    async def run_command(self, name: str, launch: Launch) -> str:
        """Run a command with the lab's address, and return a phrase on its failure; "" if it succeeds."""
        user = find_unrestricted_users(self._lab, self._plan.services[0].user)[0]
        (copy,) = await self._lab.program_manager.add(name, launch, user=user, shielded=True)
        self.commands.append(copy)
        await copy.start()
        while copy.exit_code is None:
            await asyncio.sleep(POLL_INTERVAL)
        await self._lab.program_manager.proxy.sync(1.0)
        copy.check_refusals()
        if not copy.exit_code:
            return ""
        last = copy.output.find_error().rstrip(".")
        return f"the {name} command exited with status {copy.exit_code}{': ' if last else ''}{last}"

    async def restart_dead(self, *, finished_too: bool = False) -> None:
        """Start every copy again that has died; end the run as undecided if they keep crashing."""
        if any(fault.action in RESTART_ACTIONS for fault in self._tracker.running):
            return  # without a server, it would exit again at once
        for copy in self.copies:
            is_dead = copy.state == "exited" and copy not in self._stopping
            if is_dead and (finished_too or copy.exit_code != 0 or self._was_struck(copy)):
                self._restarts += 1
                if self._restarts > MAX_CRASHES * len(self.copies) + len(self._outcome.schedule):
                    reason = f"the program keeps exiting. {copy.explain_exit().what}"
                    raise Ended("undecided", reason.rstrip("."))
                await self._start(copy)

    def _was_struck(self, copy: Copy) -> bool:
        """Return whether a service has exited with the code 0 after a fault, as many do on a disconnect."""
        if self._baseline is None or copy.label in self._baseline.finished:  # it also exits without faults
            return False
        return any(struck.step.at >= self._tracker.started[copy.label] for struck in self._tracker.struck)

    async def redeploy(self, label: str) -> None:
        """Send a copy SIGTERM, and SIGKILL if that does not end it; then start it again."""
        copy = next(copy for copy in self.copies if copy.label == label)
        self._stopping.add(copy)
        if not await copy.stop(SIGTERM_GRACE):
            self._outcome.notes["sigterm"] = (
                f"{label} was still running {SIGTERM_GRACE:g} s after {TERMINATION}, and was killed."
            )
        await self._lab.program_manager.proxy.sync(1.0)  # or the new process would cut off its last frames
        await self._start(copy)
        self._stopping.discard(copy)

    def describe_unready(self) -> str:
        """Return a phrase on a copy that is not ready; "" if all are."""
        for copy in self.copies:
            is_lazy = copy.label in self._outcome.lazy and not copy.status.connected
            if not (_count_ports([copy]) if is_lazy else copy.ready or self._tracker.is_frozen(copy.label)):
                return f"{copy.label} was not connected and ready"
        return ""

    def is_reconnecting(self, within: float) -> bool:
        """Return whether a running copy has no connection, and lost its last one in the last seconds."""
        statuses = [copy.status for copy in self.copies if copy.state == "running"]
        return any(not status.connections and time.time() - status.changed < within for status in statuses)

    async def measure_startup(self) -> Startup:
        """Return how far the programs have got. Ports and streams are counted only without a scenario."""
        tracker = self._tracker
        subscriptions = sum(not INBOX.match(subject) for subject in tracker.subscriptions.values())
        if not isinstance(self._plan.source, Workload):
            return Startup(subscriptions, len(tracker.consumers))
        streams: set[str] = set()
        for server in tuple(self._lab.fleet.servers):
            with contextlib.suppress(ServerError):
                streams |= {stream.name for stream in await self._lab.fleet.query_streams(server)}
        return Startup(
            subscriptions,
            len(tracker.consumers),
            await asyncio.to_thread(_count_ports, self.copies),
            len(streams),
        )

    def is_computing(self) -> bool:
        """Return whether one of the programs' processes wants the CPU or the disk, as on a busy machine."""
        with contextlib.suppress(psutil.Error):
            busy = (psutil.STATUS_RUNNING, psutil.STATUS_DISK_SLEEP)
            return any(process.status() in busy for process in _list_processes(self.copies))
        return False


def _list_processes(copies: list[Copy]) -> list[psutil.Process]:
    """Return all processes of these copies."""
    processes = []
    for copy in (copy for copy in copies if copy.pid):
        with contextlib.suppress(psutil.Error):
            processes += [leader := psutil.Process(copy.pid), *leader.children(recursive=True)]
    return processes


def _count_ports(copies: list[Copy]) -> int:
    """Return the number of TCP ports on which these copies listen."""
    ports = set()
    for process in _list_processes(copies):
        with contextlib.suppress(psutil.Error):
            ports |= {s.laddr.port for s in sockets_of(process, "tcp") if s.status == psutil.CONN_LISTEN}
    return len(ports)
