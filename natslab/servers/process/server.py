"""One nats-server: start, stop, kill, freeze, thaw, restart, lame duck, reload, log."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import json
import os
import re
import signal
import sys
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Literal, TypeAlias

from natslab._util import redaction
from natslab.errors import ServerError
from natslab.servers.config import refusals, syntax
from natslab.servers.config import server as conf
from natslab.servers.config.keys import canonical
from natslab.servers.config.links import RANDOM
from natslab.servers.config.overlay import applied
from natslab.servers.config.server import Config
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import WireType
from natslab.servers.process import config_check, disk
from natslab.servers.process.ports import free_port
from natslab.servers.process.supervisor import Supervisor
from natslab.servers.process.uninterrupted import uninterrupted

State: TypeAlias = Literal["starting", "up", "down", "frozen", "lame duck", "removed"]

_START = 30.0  # seconds; measured 0.02, and 0.2 with 100 streams of 10 consumers
_STOP = 2.0  # seconds; a graceful stop takes up to 10 ms per consumer, and SIGKILL lost nothing acked
_LAME_DUCK = 45.0  # seconds; the lab's lame_duck_duration is 30
_DEAD = 5.0  # seconds until a killed process is gone
TAKEN = "another process uses port"  # in the error of a server that cannot listen there
_POLL = 0.001  # seconds

# What can be asked of nats-server's log, from the least to the gravest, by its three letters.
_LEVELS = {"TRC": "trace", "DBG": "debug", "INF": "info", "WRN": "warn", "ERR": "error", "FTL": "fatal"}
_LINE = re.compile(r"\[\d+\] (\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d{6}) \[([A-Z]{3})\] (.*)")

_BANNER = re.compile(r"\[INF\]   (Version|ID): +(\S+)")
# Not in the file of ports, unlike the others.
_LISTENS = re.compile(r"\[INF\] Listening for (gateway|leafnode)s? connections on \S+:(\d+)")


class Refused(ServerError):
    """The server does not take a configuration."""


class NeedsRestart(Refused):
    """The configuration is valid, but a running server cannot change to it."""


@dataclass(frozen=True)
class Change:
    """A server changed state; `at` is time.time(), `why` is empty or a few words."""

    name: str
    state: State
    version: str
    why: str
    at: float


@dataclass(frozen=True)
class LogLine:
    """One line of a server's log; `time` as time.time(), `level` trace debug info warn error fatal."""

    time: float
    level: str
    text: str


class Server:
    """One nats-server of a fleet, in the state it is really in. Its methods belong to natslab's loop.

    `request` asks in the system account: subject and body to the decoded answer; `changed` hears each
    change of state.
    """

    def __init__(
        self,
        config: Config,
        binary: Path,
        supervisor: Supervisor,
        store: Path | None,
        request: Callable[[str, bytes], Awaitable[dict[str, Any]]],
        changed: Callable[[Change], None],
    ) -> None:
        self.config = config
        self.overlay: Settings = {}  # a person's settings, laid over `config`
        self.state: State = "down"
        self.version = ""
        self.id = ""  # new at every start
        self.pid = 0  # 0 when there is no process
        self.http: int | None = None  # the monitoring port, where one is open
        self.inner: dict[WireType, int] = {}  # where other servers connect to it; new at every start
        self.folder = config.log.parent
        self.program = binary
        self._supervisor = supervisor
        self._store = store
        self._request = request
        self._changed = changed
        self._text: str | None = None  # a configuration given as text, in place of `config`
        self._masks: dict[str, str] = {}  # password -> what `conf()` shows in its place, now and later
        self._busy = asyncio.Lock()
        self._news = asyncio.Event()
        self._ending = ""  # why it will end, when we end it
        self._awake: State = "up"  # what it is again after a thaw
        self._log_from = 0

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

    # what can be done to it

    async def start(self) -> None:
        """Start it and wait until it accepts clients (about 20 ms). Raises ServerError."""
        async with self._busy:
            self._refuse(
                "starting",
                "up",
                "frozen",
                "lame duck",
                hint=f"`%natslab restart {self.name}` starts it anew.",
            )
            await self._start()

    async def stop(self) -> None:
        """End it politely (SIGTERM); after 2 s without mercy. Raises ServerError when it is down."""
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            await self._stop("stopped")

    async def kill(self) -> None:
        """End it at once (SIGKILL), as a crash does. Raises ServerError when it is down."""
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            await self._kill("killed")

    async def restart(self) -> None:
        """Stop it where it runs, and start it on the same port and the same store. Raises ServerError.

        An interrupt does not leave it stopped.
        """
        async with self._busy:
            await uninterrupted(self._restart())

    async def freeze(self) -> None:
        """Let it stand still (SIGSTOP): its connections stay, it answers nothing. Raises ServerError."""
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            self._refuse("frozen", hint=f"`%natslab thaw {self.name}` lets it go on.")
            await self._signal(signal.SIGSTOP)
            await self._until("frozen", "down", within=_DEAD)

    async def thaw(self) -> None:
        """Let it go on after `freeze` (SIGCONT). Raises ServerError when it is not frozen."""
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            self._refuse("up", "lame duck", "starting", hint=f"`%natslab freeze {self.name}` freezes it.")
            await self._signal(signal.SIGCONT)
            await self._until("up", "lame duck", "down", within=_DEAD)

    async def lame_duck(self) -> None:
        """Let it say goodbye (SIGUSR2): it tells its clients, closes them one by one and ends.

        Returns at once; the server begins to close clients after 1 s and is gone after some
        seconds (measured 4 to 11 with 6 clients). Raises ServerError when it is not up.
        """
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            self._refuse("frozen", "lame duck", "starting", hint="Only a server that is up can say goodbye.")
            self._ending = "lame duck"
            await self._signal(signal.SIGUSR2)
            self._set("lame duck")

    async def replace(self, program: Path) -> None:
        """Leave by lame duck mode, and start as another program on the same port and store.

        Raises ServerError when that one does not start; then the old one runs. After an interrupt, one of
        the two runs.
        """
        await self._validate(program)
        try:
            if self.state == "up":
                await uninterrupted(self.lame_duck())
            with contextlib.suppress(ServerError):  # then the restart ends it
                await self._until("down", within=_LAME_DUCK)
        except asyncio.CancelledError:
            if self.state != "up":  # nothing calls a server back from lame duck mode
                await uninterrupted(self.restart())
            raise
        await uninterrupted(self._restart_as(program))

    async def _restart_as(self, program: Path) -> None:
        old, self.program = self.program, program
        try:
            await self.restart()
        except ServerError as e:
            self.program = old
            await self.restart()
            raise ServerError(e.what, f"It runs {self.version} again; choose another version.") from None

    async def reload(self, new: Config | str | None = None, *, overlay: Settings | None = None) -> None:
        """Change the configuration of the running server (1 to 3 ms); None reads its file again.

        `overlay` replaces that alone; text is the whole, and ends the overlay.
        Text may hold the masks of `conf()` in place of passwords. The server says itself what it
        cannot change while it runs; then nothing has changed. Raises ServerError with its reason.
        """
        async with self._busy:
            self._refuse("down", hint=self._start_hint)
            self._refuse("frozen", "lame duck", "starting", hint="Only a server that is up can reload.")
            # Once begun, an interrupt must not leave file and server in disagreement.
            await uninterrupted(self._reload(new, overlay))

    @property
    def own_text(self) -> bool:
        """Whether it runs a configuration that was given as text."""
        return self._text is not None

    def removed(self) -> None:
        """It is gone from its lab, for good."""
        self._set("removed", "taken out of the lab")

    async def started(self) -> None:
        """Wait while it is starting."""
        while self.state == "starting":
            self._news.clear()
            await self._news.wait()

    # what it says

    def conf(self) -> str:
        """Its configuration in nats-server's syntax; passwords hidden."""
        return conf.mask(self._running(), self._masks)[0]

    @property
    def settings(self) -> Settings:
        """Its configuration as plain values, passwords included."""
        return self.settings_under(self.overlay)

    def settings_under(self, overlay: Settings) -> Settings:
        """What `settings` would be under that overlay."""
        return self._merged(self._base(), overlay)

    def log(
        self, since: float | None = None, level: str | None = None, grep: str | None = None
    ) -> list[LogLine]:
        """Lines of its log, oldest first.

        Parameters
        ----------
        since: only lines from this time.time() on.
        level: only this level (trace debug info warn error fatal, or TRC ...) and graver ones.
        grep: only lines with this text in them, in any case.
        """
        least = _level(level) if level else 0
        grave = list(_LEVELS.values())
        want = grep.casefold() if grep else ""
        return [
            line
            for line in parse_log(redaction.hidden(self._read_log()))
            if (since is None or line.time >= since)
            and grave.index(line.level) >= least
            and want in line.text.casefold()
        ]

    def log_size(self) -> int:
        """Return the size of its log in bytes, for `logged_problems`."""
        return self.config.log.stat().st_size if self.config.log.exists() else 0

    def logged_problems(self, offset: int) -> list[str]:
        """Return the warnings and errors in its log after `offset` bytes."""
        lines = parse_log(redaction.hidden(self._read_log(offset)))
        return [self._plain(line.text) for line in lines if line.level in ("warn", "error")]

    async def config_warnings(self) -> list[str]:
        """Return the warnings of `nats-server -t` about its configuration; a reload does not report them."""
        verdict = await asyncio.to_thread(config_check.check_file, self.program, self._conf_path)
        return verdict.warnings

    # how

    @property
    def _start_hint(self) -> str:
        return f"`%natslab restart {self.name}` starts it."

    @property
    def _conf_path(self) -> Path:
        return self.folder / "nats-server.conf"

    def _base(self) -> str:
        return self._text if self._text is not None else self.config.text()

    def _merged(self, base: str, overlay: Settings) -> Settings:
        return applied(canonical(syntax.parse(base, self.folder)), overlay)

    def _running(self) -> str:
        return syntax.dumps(self.settings) if self.overlay else self._base()

    def _refuse(self, *states: State, hint: str) -> None:
        if self.state in states:
            raise ServerError(f"Server {self.name} is {_SAID[self.state]}.", hint)

    async def _validate(self, program: Path) -> None:
        """`nats-server -t`. Raises Refused."""
        verdict = await asyncio.to_thread(config_check.check_file, program, self._conf_path)
        if verdict.errors:
            raise Refused(
                f"That version refuses the configuration of {self.name}: {self._plain(verdict.errors[0])}.",
                f"Take that setting out first; `%natslab conf {self.name}` shows it.",
            )

    async def _restart(self) -> None:
        if self.state != "down":
            await self._stop("restarting")
        await self._start()

    async def _start(self) -> None:
        if self.config.http == RANDOM and self.http is not None:
            # Kept over restarts.
            self.config = dataclasses.replace(self.config, http=self.http)
        asked = self.config
        if self._text is None:
            port = free_port() if asked.port == RANDOM else asked.port
            http = free_port() if asked.http == RANDOM else asked.http
            self.config = dataclasses.replace(asked, port=port, http=http)
        try:
            await self._launch()
        except ServerError as e:
            if self.config == asked or TAKEN not in e.what:
                raise
            self.config = asked  # somebody was faster: let the system pick
            await self._launch()

    async def _launch(self) -> None:
        disk.folder(self.folder)
        disk.folder(self.config.store)
        disk.write(self._conf_path, self._running())
        for old in self.folder.glob("*.ports"):  # left behind by SIGKILL
            old.unlink(missing_ok=True)
        self._log_from = self.log_size()
        self._ending = ""
        self._awake = "up"
        self.id = ""
        self.inner = {}
        output = self.folder / "output"
        argv = [str(self.program), "-c", str(self._conf_path), "--ports_file_dir", str(self.folder)]
        self._set("starting")
        try:
            starting = asyncio.ensure_future(self._supervisor.start(argv, output, self._store, self._heard))
            try:
                self.pid = await asyncio.shield(starting)
            except asyncio.CancelledError:
                self.pid = await starting  # 1 ms; so that it can be ended
                raise
            ports = await self._ports()
        except BaseException as e:  # also an interrupt
            if self.pid:
                await asyncio.shield(asyncio.ensure_future(self._kill("start given up")))
            elif self.state == "starting":
                self._set("down", e.what if isinstance(e, ServerError) else "start given up")
            raise
        self.config = dataclasses.replace(self.config, port=_port(ports["nats"]))
        self.http = _port(ports["monitoring"]) if "monitoring" in ports else None
        self._read_banner(ports)
        self._set("up")
        if self._text is None:
            # The port stays over restarts. Written after the clients may come: nobody waits for it.
            asyncio.get_running_loop().call_soon(self._keep_port)

    async def _ports(self) -> dict[str, list[str]]:
        """Wait for the file in which nats-server says where it listens."""
        file = self.folder / f"nats-server_{self.pid}.ports"
        end = time.monotonic() + _START
        while self.state != "down":
            with contextlib.suppress(OSError, ValueError):  # not there, or not complete
                ports: dict[str, list[str]] = json.loads(file.read_bytes())
                return ports
            if time.monotonic() > end:
                raise ServerError(
                    f"Server {self.name} did not start within {_START:.0f} s.",
                    f"`%natslab log {self.name}` shows how far it came.",
                )
            await asyncio.sleep(_POLL)
        raise self._failure()

    def _keep_port(self) -> None:
        with contextlib.suppress(ServerError):  # a full disk; the next start writes it again
            disk.write(self._conf_path, self._running())

    def _failure(self) -> ServerError:
        """Why it ended while it started, in the server's own words."""
        fatal = [line.text for line in parse_log(self._read_log(self._log_from)) if line.level == "fatal"]
        said = fatal[-1] if fatal else ""
        if not said:
            with contextlib.suppress(OSError):
                text = (self.folder / "output").read_text(errors="replace").strip()
                said = text.splitlines()[-1] if text else ""
        said = self._plain(said.removeprefix("nats-server: "))
        if "address already in use" in said:
            at = re.search(r":(\d+)", said)
            return ServerError(
                f"Server {self.name} cannot start: {TAKEN} {at[1] if at else self.port}.",
                "End that process, or let the system pick a port: give none.",
            )
        if "no space left on device" in said:
            return ServerError(
                f"Server {self.name} cannot start: the disk of {self.config.store} is full.",
                "Free some space there, or give a folder on another disk.",
            )
        return ServerError(
            f"Server {self.name} did not start: {said or 'it said nothing'}.",
            f"`%natslab conf {self.name}` shows its configuration, `%natslab log {self.name}` its log.",
        )

    def _plain(self, said: str) -> str:
        """The server's words without the folders of this lab."""
        said = re.sub(re.escape(str(self._conf_path)) + r":(\d+)(?::\d+)?", r"line \1", said)
        return said.replace(f"{self.folder}/", "").strip().rstrip(".")

    def _read_banner(self, ports: dict[str, list[str]]) -> None:
        """Version, id and inner ports, from what it logged first: asking would need a connection."""
        log = self._read_log(self._log_from)
        found = dict(_BANNER.findall(log))
        self.version, self.id = found.get("Version", ""), found.get("ID", "")
        self.inner = {type: int(port) for type, port in _LISTENS.findall(log)}
        if "cluster" in ports:
            self.inner["route"] = _port(ports["cluster"])

    def _read_log(self, start: int = 0) -> str:
        try:
            with open(self.config.log, "rb") as file:
                file.seek(start)
                return file.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return ""

    async def _stop(self, why: str) -> None:
        self._ending = why
        with contextlib.suppress(ServerError):
            await self._signal(signal.SIGTERM)
            if self.state == "frozen":
                await self._signal(signal.SIGCONT)
            await self._until("down", within=_STOP)
            return
        await self._kill(why)

    async def _kill(self, why: str) -> None:
        self._ending = why
        await self._signal(signal.SIGKILL)
        await self._until("down", within=_DEAD)

    async def _signal(self, number: signal.Signals) -> None:
        if self.pid:
            await self._supervisor.signal(self.pid, number)

    async def _until(self, *states: State, within: float) -> None:
        """Wait until it is in one of these states. Raises ServerError after `within` seconds."""
        try:
            async with asyncio.timeout(within):
                while self.state not in states:
                    self._news.clear()
                    await self._news.wait()
        except TimeoutError:
            raise ServerError(
                f"Server {self.name} is still {_SAID[self.state]} after {within:.0f} s.",
                f"`%natslab kill {self.name}` ends it at once.",
            ) from None

    def _heard(self, what: str, code: int) -> None:
        """The supervisor saw it exit, stop or go on."""
        if what == "stopped":
            if self.state != "frozen":
                self._awake = self.state
                self._set("frozen")
        elif what == "continued":
            if self.state == "frozen":
                self._set(self._awake)
        else:
            if what == "lost" and sys.platform != "linux":  # there the kernel ends it with its parent
                with contextlib.suppress(OSError):
                    os.kill(self.pid, signal.SIGKILL)
            self.pid = 0
            why = "its supervisor died" if what == "lost" else self._ending or _ended(code)
            self._set("down", why)

    def _set(self, state: State, why: str = "") -> None:
        self.state = state
        self._news.set()
        self._changed(Change(self.name, state, self.version, why, time.time()))

    async def _reload(self, new: Config | str | None, overlay: Settings | None) -> None:
        old = self._running()
        config, own, over = self.config, self._text, self.overlay if overlay is None else overlay
        if new is None and overlay is None and (file := disk.read(self._conf_path)) != old:
            new = file
        if isinstance(new, Config):
            config, own = dataclasses.replace(new, port=self.port) if new.port == RANDOM else new, None
        elif new is not None:
            own, over = conf.unmask(new, conf.mask(old, self._masks)[1]), {}
        text = config.text() if own is None else own
        text = syntax.dumps(self._merged(text, over)) if over else text
        disk.write(self._conf_path, text)
        try:
            answer = await self._request(f"$SYS.REQ.SERVER.{self.id}.RELOAD", b"")
            if error := answer.get("error"):
                raise self._refusal(
                    str(error.get("description", error)), None if isinstance(new, str) else text
                )
        except Exception as e:
            disk.write(self._conf_path, old)
            if not isinstance(e, Refused):  # it may have taken it, and thrown out who asked
                await self._signal(signal.SIGHUP)
                if overlay is not None:
                    raise ServerError(
                        f"With this configuration {self.name} no longer answered, so it is taken back.",
                        "Leave room for natslab's own connections: put such limits on an account.",
                    ) from None
            raise
        self.config, self._text, self.overlay = config, own, over

    def _refusal(self, said: str, unseen: str | None) -> Refused:
        """`unseen`: the text, when the person has not written it and its lines' numbers say nothing."""
        errors = (line for line in said.strip().split("\n") if not config_check.is_warning(line))
        said = self._plain(next(errors, said))
        if "not support" in said:  # old and new values follow: Go's structures, with passwords and keys
            said = said.partition(": old=")[0]
        if unseen and (at := re.match(r"line (\d+): (.*)", said)):
            line = conf.mask(unseen.split("\n")[int(at[1]) - 1])[0].strip()
            said = f"{at[2]}, in `{line[:120]}`"
        kind = NeedsRestart if "reload" in said and "not support" in said else Refused
        return kind(f"Server {self.name} refused the new configuration: {said}.", refusals.advice(said))


_SAID = {
    "starting": "starting",
    "up": "up",
    "down": "down",
    "frozen": "frozen",
    "lame duck": "in lame duck mode",
    "removed": "no longer in this lab",
}


def _ended(code: int) -> str:
    if code < 0:
        return f"ended by {signal.Signals(-code).name}"
    return f"ended by itself, code {code}"


def _port(urls: list[str]) -> int:
    return int(urls[0].rpartition(":")[2])


def _level(word: str) -> int:
    names = list(_LEVELS.values())
    asked = word.strip()
    name = _LEVELS.get(asked.upper(), {"warning": "warn"}.get(asked.lower(), asked.lower()))
    if name not in names:
        raise ServerError(
            f"{word!r} is not a level of a server's log.", f"The levels are {', '.join(names)}."
        )
    return names.index(name)


def parse_log(text: str) -> list[LogLine]:
    """The lines of a nats-server log file (UTC, microseconds); a line that goes on is joined to its first."""
    lines: list[LogLine] = []
    for raw in text.splitlines():
        found = _LINE.match(raw)
        if found:
            at = datetime.strptime(found[1], "%Y/%m/%d %H:%M:%S.%f").replace(tzinfo=UTC).timestamp()
            lines.append(LogLine(at, _LEVELS.get(found[2], "info"), found[3]))
        elif lines:
            lines[-1] = dataclasses.replace(lines[-1], text=f"{lines[-1].text}\n{raw}")
    return lines
