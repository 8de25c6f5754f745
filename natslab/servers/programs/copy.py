"""One copy of a program: a process group, with its output and its addresses at the client proxy."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Literal

from natslab._system.python import bypass_launcher
from natslab._system.signals import Signal, signal_group
from natslab._util import fence_hooks
from natslab._util.text import command
from natslab.clients import records
from natslab.clients.registry import ClientRegistry
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.programs.confinement import children
from natslab.servers.programs.hooks import ConfinementError, Hooks, Policy, list_server_ports
from natslab.servers.programs.launch import Launch, find_identity, insert_url, login_variables
from natslab.servers.programs.messages import Status
from natslab.servers.programs.output import Output
from natslab.servers.programs.proxy import ClientProxy

#: "external": the user starts the process elsewhere.
State = Literal["running", "frozen", "exited", "external"]

_SILENCE = 0.05  # seconds after a subscription in which another one may follow
_MAX_SETUP = 1.0  # seconds after the first subscription, or after connecting if it only publishes
_MAX_IDLE = 3.0  # seconds after connecting if it neither subscribes nor publishes
POLL_INTERVAL = 0.01  # seconds


class Copy:
    """One process of a program, called `label` in views unless the proxy has `labels` for it.

    Use it on natslab's loop. It logs in as the lab's `user`, and connects to `server` first. Without
    `launch` it is only an address. An exploration injects no faults into a `shielded` copy. With a
    `policy`, its processes are kept from any other NATS; `list_copies` returns the lab's copies for that.

    Attributes
    ----------
    pid: the ID of its process and process group; 0 while there is none.
    exit_code: that of its last process, negative for a signal; None while it is running.
    """

    def __init__(
        self,
        label: str,
        launch: Launch | None,
        user: str,
        server: str,
        port: int,
        *,
        fleet: Fleet,
        registry: ClientRegistry,
        proxy: ClientProxy,
        shielded: bool = False,
        policy: Policy | None = None,
        list_copies: Callable[[], Sequence[Copy]] = tuple,
    ) -> None:
        self.label, self.launch, self.port = label, launch, port
        self.state: State = "exited" if launch else "external"
        self.pid = 0
        self.exit_code: int | None = None
        self.freezes = 0  # lets a timer recognise the freeze that it belongs to
        self.output = Output(fleet.folder / f"output-{secrets.token_hex(4)}", fleet.secrets)
        self._user, self._server, self._shielded = user, server, shielded
        self._fleet, self._registry, self._proxy = fleet, registry, proxy
        self._policy, self._list_copies = policy, list_copies
        self._hooks: Hooks | None = None
        self._opened_at_start = 0  # the proxy process that has its addresses
        self._group = 0  # a process group that may still have members
        self._exited = asyncio.Event()
        self._stopping = False
        self._cleanup: asyncio.Task[None] | None = None

    @property
    def url(self) -> str:
        """The address at which the proxy accepts this copy's connections."""
        return f"nats://127.0.0.1:{self.port}"

    @property
    def variables(self) -> dict[str, str]:
        """NATS_URL, and the variables with the credentials of its user."""
        return {"NATS_URL": self.url, **login_variables(self._fleet, self._user)}

    @property
    def status(self) -> Status:
        """The connection status of its current process."""
        return self._proxy.statuses.get(self.label) or Status(self.label)

    @property
    def finished(self) -> bool:
        """Whether its process has connected, and then exited with the code 0."""
        return self.exit_code == 0 and bool(self.status.connected)

    @property
    def ready(self) -> bool:
        """Whether it is waiting for messages, has finished, or has been connected for a while without."""
        status, now = self.status, time.time()
        if self.state == "exited" or not status.connected:
            return self.finished
        if status.listening:
            settled = now - status.changed >= _SILENCE or now - status.listening >= _MAX_SETUP
            return settled and status.connections > 0
        return now - status.connected >= (_MAX_SETUP if status.published else _MAX_IDLE)

    def _note(self, state: str, **data: object) -> None:
        """Put a change of this copy's state onto the tape."""
        fields = {"state": state, **data}
        self._registry.read_relayed()  # its last frames come first
        note = records.Note(at=time.time(), client=self.label, kind="program", data=fields)
        self._proxy.add_report(note)

    async def note(self, kind: str, **data: object) -> None:
        """Put a fact about this copy onto the tape, as a Snap of this `kind`."""
        self._proxy.add_report(records.Note(at=time.time(), client=self.label, kind=kind, data=data))

    async def open(self) -> None:
        """Open its addresses, starting the proxy if necessary. Raises LabError if its port is in use."""
        await self._proxy.start()
        if self._opened_at_start == self._proxy.starts:
            return
        identity = find_identity(self._fleet, self._user)
        try:
            self.port = await self._proxy.request(
                "open",
                label=self.label,
                identity=identity,
                server=self._server,
                port=self.port,
                shielded=self._shielded,
            )
        except OSError as e:
            raise LabError(
                f"The proxy cannot listen on port {self.port}: {e.strerror}.", "Choose another port."
            ) from None
        self._opened_at_start = self._proxy.starts
        if self.launch is None:
            self._note("added")

    async def start(self) -> None:
        """Start its process, without waiting for it to connect. Raises LabError or ConfinementError."""
        assert self.launch is not None
        if self._cleanup is not None:
            await self._cleanup
        await self.open()
        launch = insert_url(self.launch, self.url, self._fleet.secrets)
        launch = await self._confine(replace(launch, env=self.variables | launch.env))
        await self._proxy.request("reset", label=self.label)
        self._note("started")
        self.output.mark_start()
        self._exited.clear()
        self.state, self.exit_code, self._stopping = "running", None, False
        starting = asyncio.ensure_future(self._spawn(*bypass_launcher(launch.argv, launch.env)))
        try:
            await asyncio.shield(starting)
        except asyncio.CancelledError:
            await asyncio.wait([starting])  # or nothing would know the process
            raise

    async def _confine(self, launch: Launch) -> Launch:
        """Return what to start, so that it reaches no other NATS. Raises ConfinementError or LabError."""
        copies = self._list_copies()
        if self._policy is None:
            ports = [*list_server_ports(self._fleet), *(copy.port for copy in copies)]
            fence_hooks.active.check_program(launch, ports)
            return launch
        if self._hooks is None:
            (folder := self._fleet.folder / f"hooks-{secrets.token_hex(4)}").mkdir(0o700)
            texts = [*launch.argv, *launch.env.values()]
            self._hooks = Hooks(self._fleet, folder, self._policy, texts, user=self._user)
        servers = self._fleet.topology.default_servers
        ports = [await self._proxy.request("get_port", label=self.label, server=name) for name in servers]
        ports += [copy.port for copy in copies if copy.launch is None]
        self._hooks.set_address(self.url, ports, [copy.port for copy in copies])
        return self._hooks.confine(launch)

    def check_refusals(self) -> None:
        """Raise ConfinementError if one of its connections or child processes has been refused."""
        for text in self._hooks.take_announcements(children.REFUSED) if self._hooks else ():
            what, _, hint = self._fleet.secrets.mask_names(text).rpartition("\n")
            raise ConfinementError(f"In {self.label}, {what}", hint)

    def take_notes(self) -> list[str]:
        """Return a sentence on each of its connections that has been redirected since the last call."""
        texts = self._hooks.take_announcements(children.NOTE) if self._hooks else ()
        return [f"In {self.label.partition('#')[0]}, {text}" for text in texts]

    async def _spawn(self, argv: list[str], env: dict[str, str]) -> None:
        """Have the supervisor start the process, and give the proxy its ID."""
        assert self.launch is not None
        try:
            self._group = await self._fleet.supervisor.start(
                argv, self.output.path, None, self._on_event, env, self.launch.cwd
            )
        except ServerError as e:
            self.state = "exited"
            self._exited.set()
            reason = e.what.rstrip(".").rpartition(": ")[2]
            raise LabError(
                f"{self.label} cannot be started: {reason}.",
                f"Check that {argv[0]} is a program for this machine, or a script that begins with #!",
            ) from None
        if self.state != "exited":
            self.pid = self._group
            self._proxy.post("set_process", label=self.label, pid=self.pid)

    def _on_event(self, event: str, code: int) -> None:
        """Record that its process has exited, and kill what it left behind unless `stop` is waiting."""
        if event not in ("exited", "lost"):
            return
        if event == "lost" and self._group:  # no supervisor is left to do this
            signal_group(self._group, Signal.SIGKILL)
        self.state, self.pid, self.exit_code = "exited", 0, code
        self._proxy.post("set_process", label=self.label, pid=0)
        error = self.output.find_error_type() if code > 0 else ""
        self._note("exited", code=code, **({"error": error} if error else {}))
        self._exited.set()
        if not self._stopping:
            self._cleanup = asyncio.ensure_future(self._kill_group())

    async def _signal(self, number: int) -> bool:
        """Signal all its processes, and return whether there are any."""
        with contextlib.suppress(ServerError):  # the supervisor has died, and they with it
            return await self._fleet.supervisor.signal_group(self._group, number)
        return False

    async def _kill_group(self) -> None:
        """Kill all its processes, without waiting for them."""
        await asyncio.sleep(0)  # a process can exit before `_spawn` has stored its group
        await self._signal(Signal.SIGKILL)

    async def kill(self) -> None:
        """Kill its processes (SIGKILL) and wait for the exit; for an external copy, drop its connections."""
        if self.state == "external":
            await self._proxy.request("disconnect", label=self.label, why="its connection was cut")
            return
        await self._kill_group()
        if self.state != "exited":
            await self._exited.wait()

    async def stop(self, grace: float) -> bool:
        """Send SIGTERM, and after `grace` seconds SIGKILL. Return whether all its processes ended in time."""
        self._stopping = True
        try:
            await self._signal(Signal.SIGTERM)
            await self._signal(Signal.SIGCONT)
            deadline = time.monotonic() + grace
            # A wrapping shell exits at once, while the program inside may still be draining.
            while (alive := await self._signal(0)) and time.monotonic() < deadline:
                await asyncio.sleep(2 * POLL_INTERVAL)
        finally:
            await asyncio.shield(self.kill())
        return not alive

    async def freeze(self) -> None:
        """Suspend its processes (SIGSTOP)."""
        self.freezes += 1
        await self._signal(Signal.SIGSTOP)
        if self.state == "running":
            self.state = "frozen"
            self._note("frozen")

    async def thaw(self) -> None:
        """Resume its processes (SIGCONT)."""
        if self.state == "frozen":
            self.state = "running"
            self._note("thawed")
        await self._signal(Signal.SIGCONT)

    async def close(self) -> None:
        """Kill its processes, and close its addresses and its output."""
        if self.launch is not None:
            await self.kill()
        self.output.close()
        with contextlib.suppress(ServerError, OSError):
            await self._proxy.request("close", label=self.label)
        self._proxy.statuses.pop(self.label, None)

    async def wait_ready(self, timeout: float) -> None:
        """Wait until it is `ready`.

        Raises LabError if it exits, if its TLS handshake fails, or if it has not connected after `timeout` s.
        Raises ConfinementError as `check_refusals` does.
        """
        deadline = time.monotonic() + timeout
        while not self.ready:
            self.check_refusals()
            if self.state == "exited":
                await self._proxy.sync(1.0)  # its last frames may not have been reported yet
                if not self.finished:
                    raise self.explain_exit()
            elif not self.status.connected and (error := self.explain_tls_failure()):
                raise error
            elif time.monotonic() > deadline + (_MAX_IDLE if self.status.connected else 0):
                raise self.explain_silence(timeout)
            await asyncio.sleep(POLL_INTERVAL)

    def _quote_output(self) -> str:
        """Return a sentence, with a leading space, on the server's or else the program's last error."""
        if self.status.error:
            return f" The server reported: {self.status.error}."
        line = self.output.find_error()
        return f" Its output includes: {line}" if line else ""

    def explain_tls_failure(self) -> LabError | None:
        """Return the error that its last TLS handshake has failed; None if there is no such failure."""
        status = self.status
        if not status.tls_error:
            return None
        return LabError(
            f"{self.label} cannot connect, because the proxy's TLS handshake with {status.tls_server} "
            f"failed: {status.tls_error}.",
            command(
                "To give the server a valid certificate, run `%natslab cert issue renewed`, and then: "
                "%natslab cert rotate renewed",
                status.tls_server,
            ),
        )

    def explain_exit(self) -> LabError:
        """Return the error that its process has exited too early."""
        if error := self.explain_tls_failure():
            return error
        code = self.exit_code or 0
        ending = f"exited with code {code}" if code >= 0 else f"was ended by signal {-code}"
        when = "after" if self.status.connected else "without"
        return LabError(
            f"{self.label} {ending} {when} connecting to the lab.{self._quote_output()}",
            "Fix the program and try again."
            if code
            else "The program must stay in the foreground, and connect to the address in NATS_URL.",
        )

    def explain_silence(self, timeout: float) -> LabError:
        """Return the error that its process has not connected within `timeout` seconds, or has left."""
        if self.status.connected:
            return LabError(
                f"{self.label} closed its connection to the lab, but did not exit.{self._quote_output()}",
                "The program must stay connected, or exit with the code 0 when it is done.",
            )
        return LabError(
            f"{self.label} did not connect to the lab within {timeout:g} s.{self._quote_output()}",
            "The program must connect, without TLS, to the address in the environment variable NATS_URL. "
            "If it starts slowly, allow a longer timeout.",
        )
