"""One nats-server: start, stop, kill, freeze, thaw, restart, lame duck, reload, log."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import os
import re
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Literal, TypeAlias

from natslab._system.files import read_shared
from natslab._system.signals import Signal, can_send, kill_orphan, name_signal
from natslab._system.sockets import would_shadow
from natslab._util import redaction
from natslab._util.secret_detection import find_in_settings
from natslab._util.user_secrets import Secrets
from natslab.clients.vacant_ports import VacantPorts
from natslab.errors import ServerError
from natslab.servers.config import refusals, syntax
from natslab.servers.config import server as conf
from natslab.servers.config.forwarding import with_jetstream_imports
from natslab.servers.config.keys import canonicalize
from natslab.servers.config.links import RANDOM_PORT
from natslab.servers.config.overlay import apply_overlay
from natslab.servers.config.server import Config
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import LinkType
from natslab.servers.process import config_check, disk
from natslab.servers.process.ports import free_port
from natslab.servers.process.supervisor import PROCESS_TIMEOUT, Supervisor
from natslab.servers.process.uninterrupted import uninterrupted

State: TypeAlias = Literal["starting", "up", "down", "frozen", "lame duck", "removed"]

_START_TIMEOUT = 30.0  # seconds; measured 0.02, and 0.2 with 100 streams of 10 consumers
_STOP_TIMEOUT = 2.0  # seconds; a graceful stop takes up to 10 ms per consumer, and SIGKILL lost nothing acked
_LAME_DUCK_TIMEOUT = 45.0  # seconds; the lab's lame_duck_duration is 30
PORT_IN_USE = "another process uses port"  # part of the error of a server that cannot bind its port
HAS_LAME_DUCK = can_send(Signal.SIGUSR2)
NO_LAME_DUCK = "on Windows, nats-server has lame duck mode only as a service"
_POLL_INTERVAL = 0.001  # seconds

# nats-server's log levels by their tags, from least to most severe.
_LEVELS = {"TRC": "trace", "DBG": "debug", "INF": "info", "WRN": "warn", "ERR": "error", "FTL": "fatal"}
_LOG_LINE = re.compile(r"\[\d+\] (\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d{6}) \[([A-Z]{3})\] (.*)")

# The system's own messages. Those of Windows follow the first.
_PORT_TAKEN = re.compile(r"(?i)address already in use|only one usage of each socket|bind: .*forbidden by")
_DISK_FULL = re.compile(r"no space left on device|not enough space on the disk")
_BANNER = re.compile(r"\[INF\]   (Version|ID): +(\S+)")
# Unlike the others, these ports are not in the ports file.
_PEER_LISTENER = re.compile(r"\[INF\] Listening for (gateway|leafnode)s? connections on \S+:(\d+)")


class Refused(ServerError):
    """The server rejected a configuration."""


class NeedsRestart(Refused):
    """The configuration is valid, but a running server cannot change to it."""


@dataclass(frozen=True)
class StateChange:
    """A server's change of state. `at` is a time.time() value; `why` is a short reason or ""."""

    name: str
    state: State
    version: str
    why: str
    at: float


@dataclass(frozen=True)
class LogLine:
    """One entry of a server's log, from `LabServer.log`.

    Attributes
    ----------
    time: when it was logged, as a Unix time.
    level: "trace", "debug", "info", "warn", "error" or "fatal".
    text: the message.
    """

    time: float
    level: str
    text: str


class Server:
    """One nats-server process of a fleet, and its actual state. Call its methods on natslab's loop.

    `request(subject, body)` sends a system-account request and returns the decoded reply. `on_change` is
    called with each change of state.
    """

    def __init__(
        self,
        config: Config,
        binary: Path,
        supervisor: Supervisor,
        store: Path | None,
        request: Callable[[str, bytes], Awaitable[dict[str, Any]]],
        on_change: Callable[[StateChange], None],
        secrets: Secrets | None = None,
    ) -> None:
        self.config = config
        self.overlay: Settings = {}  # the user's settings, merged over `config`
        self.state: State = "down"
        self.version = ""
        self.id = ""  # new at every start
        self.pid = 0  # 0 when there is no process
        self.http: int | None = None  # the monitoring port, if one is open
        self.inner: dict[LinkType, int] = {}  # its ports for other servers
        self.folder = config.log.parent
        self.program = binary
        self._supervisor = supervisor
        self._store = store
        self._request = request
        self._on_change = on_change
        self._secrets = Secrets() if secrets is None else secrets
        self._text: str | None = None  # a configuration given as text, instead of `config`
        self._masks: dict[str, str] = {}  # password -> its stable placeholder in `conf()`
        self._lock = asyncio.Lock()
        self._state_changed = asyncio.Event()
        self._stop_reason = ""  # the reason to report when we stop it
        self._thawed_state: State = "up"  # the state to return to after a thaw
        self._log_offset = 0
        self._ports: set[int] = set()  # those that it listened on when it was last up
        self._vacant = VacantPorts()

    @property
    def name(self) -> str:
        """The server's name."""
        return self.config.name

    @property
    def port(self) -> int:
        """The client port on 127.0.0.1; kept over restarts, -1 before the first start."""
        return self.config.port

    def __repr__(self) -> str:
        return f"<Server {self.name} {self.state}>"

    # control

    async def start(self) -> None:
        """Start the server and wait until it accepts clients (about 20 ms). Raises ServerError."""
        async with self._lock:
            self._reject_states(
                "starting",
                "up",
                "frozen",
                "lame duck",
                hint=f"To restart it, run `%natslab restart {self.name}`.",
            )
            await self._start()

    async def stop(self) -> None:
        """Stop the server with SIGTERM, or with SIGKILL after 2 s. Raises ServerError if it is down."""
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            await self._stop("stopped")

    async def kill(self) -> None:
        """Kill the server with SIGKILL, like a crash, and wait for it. Raises ServerError if it is down."""
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            await self._kill("killed")

    async def restart(self) -> None:
        """Stop the server if it is running, and start it with the same port and store.

        An interrupt does not leave it stopped. Raises ServerError.
        """
        async with self._lock:
            await uninterrupted(self._restart())

    async def freeze(self) -> None:
        """Suspend the server with SIGSTOP: its connections stay open, but it sends nothing.

        Raises ServerError if it is down or frozen already.
        """
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            self._reject_states("frozen", hint=f"Resume it with `%natslab thaw {self.name}`.")
            await self._signal(Signal.SIGSTOP)
            await self._wait_for_state("frozen", "down", timeout=PROCESS_TIMEOUT)

    async def thaw(self) -> None:
        """Resume a frozen server with SIGCONT. Raises ServerError if it is not frozen."""
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            self._reject_states(
                "up",
                "lame duck",
                "starting",
                hint=f"Only a frozen server can be thawed. To freeze it, run `%natslab freeze {self.name}`.",
            )
            await uninterrupted(self._resume())

    async def lame_duck(self) -> None:
        """Enter lame duck mode (SIGUSR2): the server notifies its clients, closes them gradually and exits.

        Returns at once. The server starts closing clients after 1 s and exits some seconds later (measured: 4
        to 11 with 6 clients). Raises ServerError if it is not up. The state becomes "lame duck". Without
        HAS_LAME_DUCK, it stops the server instead.
        """
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            self._reject_states(
                "frozen", "lame duck", "starting", hint="Only a server that is up can enter lame duck mode."
            )
            if not HAS_LAME_DUCK:
                await self._stop("stopped")
                return
            self._stop_reason = "lame duck"
            await self._signal(Signal.SIGUSR2)
            self._set_state("lame duck")

    async def end_lame_duck(self) -> None:
        """Cut lame duck mode short with SIGINT, because it ignores SIGTERM, and wait for the exit."""
        async with self._lock:
            if self.state == "lame duck":
                with contextlib.suppress(ServerError):  # it has just exited, or a restart will stop it
                    await self._signal(Signal.SIGINT)
                    await self._wait_for_state("down", timeout=_STOP_TIMEOUT)

    async def replace_binary(self, program: Path) -> None:
        """Stop through lame duck mode, and start the binary `program` with the same port and store.

        Raises ServerError if that does not start; the old binary then runs. After an interrupt, one of the
        two runs. Raises Refused before stopping if `program` rejects the configuration.
        """
        await self._validate(program)
        try:
            if self.state == "up":
                await uninterrupted(self.lame_duck())
            with contextlib.suppress(ServerError):  # then the restart stops it
                await self._wait_for_state("down", timeout=_LAME_DUCK_TIMEOUT)
        except asyncio.CancelledError:
            if self.state != "up":  # lame duck mode cannot be cancelled
                await uninterrupted(self.restart())
            raise
        await uninterrupted(self._restart_as(program))

    async def _restart_as(self, program: Path) -> None:
        """Restart with the binary `program`. If that fails, restart the old one and raise ServerError."""
        old, self.program = self.program, program
        try:
            await self.restart()
        except ServerError as e:
            self.program = old
            await self.restart()
            raise ServerError(
                e.what, f"The server is back on version {self.version}. Choose another version."
            ) from None

    async def reload(self, new: Config | str | None = None, *, overlay: Settings | None = None) -> None:
        """Reload the running server with a new configuration (1 to 3 ms); None rereads its file.

        `overlay` replaces only the overlay. Text replaces the whole configuration and clears the overlay; it
        may contain the placeholders of `conf()` for passwords. If the server refuses, nothing is changed and
        ServerError is raised with its reason.
        """
        async with self._lock:
            self._reject_states("down", hint=self._start_hint)
            self._reject_states(
                "frozen", "lame duck", "starting", hint="Only a server that is up can reload."
            )
            # Once it has begun, an interrupt must not leave file and server inconsistent.
            await uninterrupted(self._reload(new, overlay))

    @property
    def has_custom_text(self) -> bool:
        """Whether the server runs a configuration that was given as text instead of a Config."""
        return self._text is not None

    def mark_removed(self) -> None:
        """Set the state to "removed" and call `on_change`, because the server has left its lab for good."""
        self._set_state("removed", "removed from the lab")

    def release_ports(self) -> None:
        """Stop keeping other programs off the server's ports, because its lab has ended."""
        self._ports = set()
        self._vacant.release()

    async def wait_started(self) -> None:
        """Wait until the server's state is no longer "starting"."""
        while self.state == "starting":
            self._state_changed.clear()
            await self._state_changed.wait()

    # configuration and log

    def conf(self) -> str:
        """Return the server's configuration text, with placeholders for passwords."""
        return conf.mask_passwords(self._effective_text(), self._masks)[0]

    @property
    def settings(self) -> Settings:
        """The server's configuration as plain values, including its overlay and passwords."""
        return self.settings_with(self.overlay)

    def settings_with(self, overlay: Settings) -> Settings:
        """Return the settings that the server would have with this overlay instead of its current one."""
        return self._merge_overlay(self._base_text(), overlay)

    def log(
        self, since: float | None = None, level: str | None = None, grep: str | None = None
    ) -> list[LogLine]:
        """Return the entries of the server's log, oldest first, with secrets redacted.

        Parameters
        ----------
        since: only entries from this time.time() value on.
        level: only this level (trace, debug, info, warn, error, fatal, or TRC etc.) and more severe ones.
        grep: only entries that contain this text, ignoring case.
        """
        min_level = _level_index(level) if level else 0
        levels = list(_LEVELS.values())
        needle = grep.casefold() if grep else ""
        log = re.sub(
            r"(?<=MSG_PAYLOAD: ).*", lambda payload: self._secrets.mask(payload[0]), self._read_log()
        )
        return [
            line
            for line in parse_log(redaction.redact(log))
            if (since is None or line.time >= since)
            and levels.index(line.level) >= min_level
            and needle in line.text.casefold()
        ]

    def log_size(self) -> int:
        """Return the size of its log in bytes, for `logged_problems`; 0 if there is no log yet."""
        return self.config.log.stat().st_size if self.config.log.exists() else 0

    def logged_problems(self, offset: int) -> list[str]:
        """Return the redacted texts of the warnings and errors in its log after `offset` bytes."""
        lines = parse_log(redaction.redact(self._read_log(offset)))
        return [self._strip_paths(line.text) for line in lines if line.level in ("warn", "error")]

    async def config_warnings(self) -> list[str]:
        """Return the warnings of `nats-server -t` about its configuration; a reload does not report them."""
        verdict = await asyncio.to_thread(config_check.check_file, self.program, self._conf_path)
        return verdict.warnings

    # internals

    @property
    def _start_hint(self) -> str:
        return f"Start it with `%natslab restart {self.name}`."

    @property
    def _conf_path(self) -> Path:
        return self.folder / "nats-server.conf"

    def _base_text(self) -> str:
        """Return the configuration text without the overlay."""
        return self._text if self._text is not None else self.config.text()

    def _merge_overlay(self, base: str, overlay: Settings) -> Settings:
        """Parse the configuration text `base`, and return its settings with `overlay` applied."""
        settings = apply_overlay(canonicalize(syntax.parse(base, self.folder)), overlay)
        return with_jetstream_imports(settings) if self.config.forwards_jetstream else settings

    def _effective_text(self) -> str:
        """Return the configuration text with the overlay applied, including passwords."""
        return syntax.dumps(self.settings) if self.overlay else self._base_text()

    def _reject_states(self, *states: State, hint: str) -> None:
        """Raise ServerError with `hint` if the server is in one of these states."""
        if self.state in states:
            raise ServerError(f"Server {self.name} is {_STATE_PHRASES[self.state]}.", hint)

    async def _validate(self, program: Path) -> None:
        """Check the configuration file with `program -t`. Raises Refused if it has errors."""
        result = await asyncio.to_thread(config_check.check_file, program, self._conf_path)
        if result.errors:
            raise Refused(
                f"That version rejects the configuration of {self.name}: "
                f"{self._strip_paths(result.errors[0])}.",
                f"Remove that setting first. To see the configuration, run `%natslab conf {self.name}`.",
            )

    async def _restart(self) -> None:
        """Stop the server unless it is down, then start it. The caller holds the lock."""
        if self.state != "down":
            await self._stop("restarting")
        await self._start()

    async def _start(self) -> None:
        """Pick free ports where needed and launch the server; if one is taken, let the system pick.

        The chosen ports are stored in `config`, so restarts keep them. Raises ServerError.
        """
        if self.config.http == RANDOM_PORT and self.http is not None:
            # Kept over restarts.
            self.config = dataclasses.replace(self.config, http=self.http)
        requested = self.config
        if self._text is None:
            port = free_port() if requested.port == RANDOM_PORT else requested.port
            http = free_port() if requested.http == RANDOM_PORT else requested.http
            self.config = dataclasses.replace(requested, port=port, http=http)
        self._vacant.release()
        try:
            if taken := next((port for port in (self.port, self.config.http) if would_shadow(port or 0)), 0):
                raise self._port_error(taken)
            await self._launch()
        except ServerError as e:
            self._vacant.hold(self._ports)
            if self.config == requested or PORT_IN_USE not in e.what:
                raise
            self.config = requested  # another process took the port: let the system pick
            await self._launch()

    async def _launch(self) -> None:
        """Write the configuration, start the process, and once it listens record its ports and set "up".

        Also creates its folders and sets `pid`, `id` and `version`; the state is "starting" in between. On
        failure or cancellation the process is killed, the state becomes "down", and the error is raised.
        """
        self._secrets.add(*find_in_settings(self.overlay))
        disk.make_folder(self.folder)
        disk.make_folder(self.config.store)
        disk.write(self._conf_path, self._effective_text())
        for old in self.folder.glob("*.ports"):  # left behind by SIGKILL
            old.unlink(missing_ok=True)
        self._log_offset = self.log_size()
        self._stop_reason = ""
        self._thawed_state = "up"
        self.id = ""
        self.inner = {}
        output = self.folder / "output"
        argv = [str(self.program), "-c", str(self._conf_path), "--ports_file_dir", str(self.folder)]
        self._vacant.release()
        self._set_state("starting")
        try:
            starting = asyncio.ensure_future(
                self._supervisor.start(argv, output, self._store, self._on_process_event)
            )
            try:
                self.pid = await asyncio.shield(starting)
            except asyncio.CancelledError:
                self.pid = await starting  # takes 1 ms; the pid is needed to kill it
                raise
            ports = await self._wait_for_ports()
        except BaseException as e:  # also an interrupt
            if self.pid:
                await asyncio.shield(asyncio.ensure_future(self._kill("startup aborted")))
            elif self.state == "starting":
                self._set_state("down", e.what if isinstance(e, ServerError) else "startup aborted")
            raise
        self.config = dataclasses.replace(self.config, port=_first_port(ports["nats"]))
        self.http = _first_port(ports["monitoring"]) if "monitoring" in ports else None
        self._read_banner(ports)
        self._ports = {_first_port(urls) for urls in ports.values() if urls} | set(self.inner.values())
        self._ports.update(filter(None, [self.config.endpoints.mqtt]))  # the ports file omits it
        self._set_state("up")
        if self._text is None:
            # Save the port for restarts. Deferred, so that clients need not wait for the write.
            asyncio.get_running_loop().call_soon(self._save_config)

    async def _wait_for_ports(self) -> dict[str, list[str]]:
        """Wait for the server's ports file, and return its URLs by listener.

        Raises ServerError if the server exits first or takes more than 30 s.
        """
        pattern = f"*_{self.pid}.ports"  # it begins with the name of the server's executable
        deadline = time.monotonic() + _START_TIMEOUT
        while self.state != "down":
            with contextlib.suppress(OSError, ValueError):  # missing or incomplete
                for file in self.folder.glob(pattern):
                    ports: dict[str, list[str]] = json.loads(file.read_bytes())
                    return ports
            if time.monotonic() > deadline:
                raise ServerError(
                    f"Server {self.name} did not start within {_START_TIMEOUT:.0f} s.",
                    f"Run `%natslab log {self.name}` to see how far it got.",
                )
            await asyncio.sleep(_POLL_INTERVAL)
        raise self._startup_error()

    def _save_config(self) -> None:
        """Rewrite the configuration file, which now has the actual port; ignore write errors."""
        with contextlib.suppress(ServerError):  # a full disk; the next start writes it again
            disk.write(self._conf_path, self._effective_text())

    def _startup_error(self) -> ServerError:
        """Return the error that explains, from its log or output, why the server exited during startup."""
        fatal = [line.text for line in parse_log(self._read_log(self._log_offset)) if line.level == "fatal"]
        reason = fatal[-1] if fatal else ""
        if not reason:
            with contextlib.suppress(OSError):
                text = (self.folder / "output").read_text("utf-8", "replace").strip()
                reason = text.splitlines()[-1] if text else ""
        reason = self._strip_paths(reason.removeprefix("nats-server: "))
        if _PORT_TAKEN.search(reason):
            port = re.search(r":(\d+)", reason)
            return self._port_error(int(port[1]) if port else self.port)
        if _DISK_FULL.search(reason):
            return ServerError(
                f"Server {self.name} cannot start because the disk that holds {self.config.store} is full.",
                "Free some space, or use a folder on another disk.",
            )
        return ServerError(
            f"Server {self.name} did not start: {reason or 'it printed no error'}.",
            f"Check its configuration with `%natslab conf {self.name}` and its log with `%natslab log "
            f"{self.name}`.",
        )

    def _port_error(self, port: int) -> ServerError:
        return ServerError(
            f"Server {self.name} cannot start: {PORT_IN_USE} {port}.",
            "Stop that process, or omit the port so that a free one is chosen.",
        )

    def _strip_paths(self, message: str) -> str:
        """Return a server message without lab paths and its final period; FILE:N becomes "line N"."""
        message = re.sub(re.escape(str(self._conf_path)) + r":(\d+)(?::\d+)?", r"line \1", message)
        return message.replace(f"{self.folder}{os.sep}", "").strip().rstrip(".")

    def _read_banner(self, ports: dict[str, list[str]]) -> None:
        """Set `version`, `id` and the ports in `inner` from the startup log, which needs no connection."""
        log = self._read_log(self._log_offset)
        banner = dict(_BANNER.findall(log))
        self.version, self.id = banner.get("Version", ""), banner.get("ID", "")
        self.inner = {type: int(port) for type, port in _PEER_LISTENER.findall(log)}
        if "cluster" in ports:
            self.inner["route"] = _first_port(ports["cluster"])

    def _read_log(self, start: int = 0) -> str:
        """Return the log file's text from byte offset `start`; "" if the file does not exist."""
        try:
            return (
                read_shared(self.config.log, offset=start)[1]
                .decode("utf-8", "replace")
                .replace(os.linesep, "\n")
            )
        except FileNotFoundError:
            return ""

    async def _stop(self, reason: str) -> None:
        """Send SIGTERM and wait for the exit, or kill after 2 s. `reason` goes into the StateChange.

        A frozen server is resumed, so that it can exit.
        """
        self._stop_reason = reason
        with contextlib.suppress(ServerError):
            await self._signal(Signal.SIGTERM)
            if self.state == "frozen":
                await self._resume()
            await self._wait_for_state("down", timeout=_STOP_TIMEOUT)
            return
        await self._kill(reason)

    async def _resume(self) -> None:
        """Send SIGCONT, and restore the state from before the server was frozen."""
        await self._signal(Signal.SIGCONT)
        self._on_process_event("continued", 0)  # macOS does not notify the supervisor of this

    async def _kill(self, reason: str) -> None:
        """Send SIGKILL and wait for the exit. `reason` goes into the StateChange."""
        self._stop_reason = reason
        await self._signal(Signal.SIGKILL)
        await self._wait_for_state("down", timeout=PROCESS_TIMEOUT)

    async def _signal(self, number: Signal) -> None:
        """Send a signal to the server's process, if it has one."""
        if self.pid:
            await self._supervisor.signal(self.pid, number)

    async def _wait_for_state(self, *states: State, timeout: float) -> None:
        """Wait until the server is in one of these states. Raises ServerError after `timeout` seconds."""
        try:
            async with asyncio.timeout(timeout):
                while self.state not in states:
                    self._state_changed.clear()
                    await self._state_changed.wait()
        except TimeoutError:
            raise ServerError(
                f"Server {self.name} is still {_STATE_PHRASES[self.state]} after {timeout:.0f} s.",
                f"To stop it immediately, run `%natslab kill {self.name}`.",
            ) from None

    def _on_process_event(self, event: str, code: int) -> None:
        """Update the state for a supervisor event: "stopped", "continued", "exited" or "lost".

        "stopped" sets "frozen", and "continued" restores the state before that. The others set "down" and
        `pid` 0. A lost process is also killed.
        """
        if event == "stopped":
            if self.state != "frozen":
                self._thawed_state = self.state
                self._set_state("frozen")
        elif event == "continued":
            if self.state == "frozen":
                self._set_state(self._thawed_state)
        else:
            if event == "lost":
                kill_orphan(self.pid)
            self.pid = 0
            reason = "its supervisor died" if event == "lost" else self._stop_reason or _describe_exit(code)
            self._set_state("down", reason)

    def _set_state(self, state: State, reason: str = "") -> None:
        """Set the state, wake those waiting for it, and call `on_change`."""
        self.state = state
        if state == "down":  # its clients and peers keep dialling its ports
            self._vacant.hold(self._ports)
        self._state_changed.set()
        self._on_change(StateChange(self.name, state, self.version, reason, time.time()))

    async def _reload(self, new: Config | str | None, overlay: Settings | None) -> None:
        """Write the new configuration file, have the server reload it, and store the new settings.

        On failure, restore the old file and raise. If the server did not reply, it is also made to reread
        the old file, by SIGHUP or else by a restart. The arguments are those of `reload`.
        """
        old = self._effective_text()
        config, custom, new_overlay = self.config, self._text, self.overlay if overlay is None else overlay
        if new is None and overlay is None and (file := disk.read(self._conf_path)) != old:
            new = file
        if isinstance(new, Config):
            config, custom = (
                dataclasses.replace(new, port=self.port) if new.port == RANDOM_PORT else new,
                None,
            )
        elif new is not None:
            custom, new_overlay = conf.unmask_passwords(new, conf.mask_passwords(old, self._masks)[1]), {}
        self._secrets.add(*find_in_settings(new_overlay))
        text = config.text() if custom is None else custom
        text = syntax.dumps(self._merge_overlay(text, new_overlay)) if new_overlay else text
        disk.write(self._conf_path, text)
        try:
            reply = await self._request(f"$SYS.REQ.SERVER.{self.id}.RELOAD", b"")
            if error := reply.get("error"):
                raise self._reload_error(
                    str(error.get("description", error)), None if isinstance(new, str) else text
                )
        except Exception as e:
            disk.write(self._conf_path, old)
            if not isinstance(e, Refused):  # it may have applied it, and disconnected us
                if can_send(Signal.SIGHUP):
                    await self._signal(Signal.SIGHUP)
                elif self.state == "up":
                    await self._restart()
                if overlay is not None:
                    raise ServerError(
                        f"Server {self.name} stopped responding after this configuration was applied, so "
                        "the change was rolled back.",
                        "The configuration must not block natslab's own connections to the server. Set "
                        "limits on an account instead.",
                    ) from None
            raise
        self.config, self._text, self.overlay = config, custom, new_overlay

    def _reload_error(self, message: str, generated: str | None) -> Refused:
        """Return the Refused or NeedsRestart error for the server's reload error `message`.

        `generated` is the configuration text if the user did not write it; the error then quotes the line
        instead of giving its number.
        """
        errors = (line for line in message.strip().split("\n") if not config_check.is_warning(line))
        message = self._strip_paths(next(errors, message))
        if "not support" in message:  # old and new values follow, as Go structs with passwords and keys
            message = message.partition(": old=")[0]
        if generated and (match := re.match(r"line (\d+): (.*)", message)):
            line = conf.mask_passwords(generated.split("\n")[int(match[1]) - 1])[0].strip()
            message = f"{match[2]}, in `{line[:120]}`"
        kind = NeedsRestart if "reload" in message and "not support" in message else Refused
        return kind(
            f"Server {self.name} rejected the new configuration: {message}.", refusals.suggest_fix(message)
        )


_STATE_PHRASES = {
    "starting": "starting",
    "up": "up",
    "down": "down",
    "frozen": "frozen",
    "lame duck": "in lame duck mode",
    "removed": "no longer in this lab",
}


def _describe_exit(code: int) -> str:
    """Return a phrase for a process's exit code; a negative code is a signal number."""
    if code < 0:
        return f"terminated by {name_signal(-code)}"
    return f"exited with code {code}"


def _first_port(urls: list[str]) -> int:
    """Return the port of the first URL."""
    return int(urls[0].rpartition(":")[2])


def _level_index(level: str) -> int:
    """Return a log level's severity, from 0 (trace) to 5 (fatal). Raises ServerError if it is unknown."""
    names = list(_LEVELS.values())
    stripped = level.strip()
    name = _LEVELS.get(stripped.upper(), {"warning": "warn"}.get(stripped.lower(), stripped.lower()))
    if name not in names:
        raise ServerError(f"{level!r} is not a valid log level.", f"The levels are {', '.join(names)}.")
    return names.index(name)


def parse_log(text: str) -> list[LogLine]:
    """Parse a nats-server log (UTC, microseconds) into entries, joining continuation lines.

    Text before the first entry is dropped.
    """
    lines: list[LogLine] = []
    for raw in text.splitlines():
        match = _LOG_LINE.match(raw)
        if match:
            at = datetime.strptime(match[1], "%Y/%m/%d %H:%M:%S.%f").replace(tzinfo=UTC).timestamp()
            lines.append(LogLine(at, _LEVELS.get(match[2], "info"), match[3]))
        elif lines:
            lines[-1] = dataclasses.replace(lines[-1], text=f"{lines[-1].text}\n{raw}")
    return lines
