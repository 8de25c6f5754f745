"""Processes: nats-server runs in a worker of its own, and one of natslab's modules in a thread."""

from __future__ import annotations

import asyncio
import errno
import importlib
import itertools
import os
import signal
import socket
import subprocess
from collections.abc import Callable
from typing import Any

from natslab._system.browser import network, threads
from natslab._system.browser.host import Buffer, get_host

SERVER = "/usr/bin/nats-server"
PYTHON = "/usr/bin/python"  # its arguments are a module, and those of the module's `main`

_pids = itertools.count(100)
_connection_ids = itertools.count(1)  # those that a server opens are negative
_SIGNAL_OPS = {
    "SIGTERM": "terminate",
    "SIGINT": "interrupt",
    "SIGHUP": "reload",
    "SIGUSR2": "lame duck",
    "SIGSTOP": "freeze",
    "SIGCONT": "thaw",
}
_SIGNAL_EVENTS = {"SIGSTOP": "stopped", "SIGCONT": "continued"}
_SIGKILL = 9


class _ServerEnd:
    """A server's end of a connection, as a `network.Peer`."""

    peer: network.Peer

    def __init__(self, server: ServerProcess, number: int) -> None:
        self._pid, self._ends, self._number = server.pid, server.ends, number
        self._unreported = 0  # bytes that were read here
        server.ends[number] = self

    def feed(self, data: bytes) -> None:
        get_host().send(self._pid, "data", self._number, data)

    def credit(self, size: int) -> None:
        self._unreported += size
        if self._unreported >= network.WINDOW // 4:
            get_host().send(self._pid, "credit", self._number, self._unreported)
            self._unreported = 0

    def hang_up(self) -> None:
        if self._ends.pop(self._number, None):
            get_host().send(self._pid, "close", self._number, 0)


class ServerProcess:
    """A nats-server. `on_exit` gets its exit code, or minus the signal."""

    def __init__(self, argv: list[str], output: str, on_exit: Callable[[int], None]) -> None:
        self.pid, self._on_exit = next(_pids), on_exit
        self.ends: dict[int, _ServerEnd] = {}
        get_host().start_server(self.pid, argv, output, self._receive)
        network.NEIGHBOURS.add(self)
        for port in network.list_listening_ports():
            self.announce(port, is_listening=True)

    def announce(self, port: int, *, is_listening: bool) -> None:
        """Tell the server whether it can connect to a port of the Python worker."""
        get_host().send(self.pid, "listen" if is_listening else "unlisten", port, 0)

    def admit(self, caller: network.Peer, address: network.Address, source: network.Address) -> network.Peer:
        """Connect at once, as a kernel does for a process that is busy or frozen."""
        end = _ServerEnd(self, number := next(_connection_ids))
        end.peer = caller
        get_host().send(self.pid, "dial", number, int(address[1]))
        return end

    def signal(self, number: int) -> None:
        """Send it a signal."""
        if number == _SIGKILL:
            self._end(-number)
        else:
            get_host().send(self.pid, _SIGNAL_OPS[signal.Signals(number).name], 0, 0)

    def _receive(self, op: str, number: int, value: Buffer | int) -> None:
        if not isinstance(value, int):
            if end := self.ends.get(number):
                end.peer.feed(value.to_bytes())
        elif op == "port":
            network.OWNERS[number] = self
        elif op == "exit":
            self._end(number)
        elif op == "accept":
            self._connect(number, value)
        elif op == "credit" and number in self.ends:
            self.ends[number].peer.credit(value)
        elif op == "close" and number in self.ends:
            self.ends.pop(number).peer.hang_up()

    def _connect(self, number: int, port: int) -> None:
        end = _ServerEnd(self, number)
        try:
            end.peer = network.OWNERS[port].admit(end, (network.LOOPBACK, port), network.pick_source())
        except (KeyError, ConnectionRefusedError):  # it has just been closed
            end.hang_up()

    def _end(self, code: int) -> None:
        get_host().kill_server(self.pid)
        network.NEIGHBOURS.discard(self)
        for port in [port for port, owner in network.OWNERS.items() if owner is self]:
            del network.OWNERS[port]
        while self.ends:
            self.ends.popitem()[1].peer.hang_up()
        self._on_exit(code)


class PythonProcess:
    """A module's `main`, whose sockets and loops are closed at its end. Any signal kills it."""

    def __init__(self, argv: list[str], output: str, on_exit: Callable[[int], None]) -> None:
        self.pid, self._on_exit, self._code = next(_pids), on_exit, 0
        self.thread = threads.Thread(target=self._run, name=argv[1], args=argv[1:])
        self.thread.resources = self._resources = dict[object, Callable[[], None]]()
        self.thread.start()

    def signal(self, number: int) -> None:
        """Kill it."""
        self._code = -number
        self.thread.kill()

    def _run(self, module: str, *arguments: str) -> None:
        try:
            importlib.import_module(module).main(*arguments)
        except Exception:
            self._code = 1
            raise
        finally:
            while self._resources:
                self._resources.popitem()[1]()
            self._on_exit(self._code)


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Return asyncio's usual loop, over this package's sockets."""
    loop = asyncio.SelectorEventLoop(network.Selector())

    def abandon() -> None:
        loop.set_exception_handler(lambda *_: None)  # nobody misses the tasks of a process that has ended
        loop.close()

    if (resources := threads.current_thread().resources) is not None:
        resources[loop] = abandon
    return loop


class _Pipe:
    """The parent's end of the supervisor's standard input and output."""

    def __init__(self, end: network.Socket) -> None:
        self.write, self.fileno = end.sendall, end.fileno
        self.close = lambda: end.shutdown(socket.SHUT_RDWR)


class PipedProcess:
    """The supervisor, with the members of `subprocess.Popen` that its parent uses. There is only one."""

    own_end: network.Socket

    def __init__(self, argv: list[str]) -> None:
        parents_end, PipedProcess.own_end = network.make_pair()
        self.stdin = self.stdout = _Pipe(parents_end)
        self.returncode: int | None = None
        self._process = PythonProcess(argv, "", self._on_exit)
        self.pid = self._process.pid

    def _on_exit(self, code: int) -> None:
        self.returncode = code
        self.own_end.close()

    def poll(self) -> int | None:
        """Return its exit code; None while it runs."""
        return self.returncode

    def wait(self, timeout: float) -> int:
        """Return its exit code. Raises TimeoutExpired."""
        self._process.thread.join(timeout)
        if self.returncode is None:
            raise subprocess.TimeoutExpired(PYTHON, timeout)
        return self.returncode


def write_output(data: bytes) -> None:
    """Write to the supervisor's standard output."""
    PipedProcess.own_end.sendall(data)


class Children:
    """The supervisor's processes, with the contracts of `children_posix.Children`."""

    def __init__(self, parent: int, report: Callable[[dict[str, object]], None]) -> None:
        self._report = report
        self._processes: dict[int, ServerProcess | PythonProcess] = {}

    def start(
        self, argv: list[str], output: str, lock: int | None, env: dict[str, str] | None, cwd: str | None
    ) -> int:
        """Start a server or one of natslab's modules; return its pid. Raises OSError for anything else."""
        kinds: dict[str, Any] = {SERVER: ServerProcess, PYTHON: PythonProcess}
        if argv[0] not in kinds:
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT), argv[0])

        def on_exit(code: int) -> None:
            del self._processes[pid]
            self._report({"event": "exited", "pid": pid, "code": code})

        os.close(os.open(output, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600))
        process: ServerProcess | PythonProcess = kinds[argv[0]](argv, output, on_exit)
        self._processes[pid := process.pid] = process
        return pid

    def signal(self, pid: int, number: int) -> bool:
        """Send a signal to a child; return False if it has already exited."""
        if (process := self._processes.get(pid)) is None:
            return False
        process.signal(number)
        if event := _SIGNAL_EVENTS.get(signal.Signals(number).name):
            self._report({"event": event, "pid": pid})
        return True

    def signal_group(self, pid: int, number: int) -> bool:
        """Return False, because no program can start here."""
        return False

    def kill_all(self) -> None:
        """Kill all children."""
        for process in tuple(self._processes.values()):
            process.signal(_SIGKILL)

    def serve(self, handle: Callable[[bytes], None]) -> None:
        """Pass standard input to `handle` until the parent closes it."""
        while data := PipedProcess.own_end.recv(network.WINDOW):
            handle(data)
