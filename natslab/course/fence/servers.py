"""The labs, processes and listeners that a lesson's cells have started."""

from __future__ import annotations

import contextlib
import socket
import weakref
from collections.abc import Iterator

import psutil

from natslab._system.sockets import is_port_in_use
from natslab.course.fence.processes import list_descendants, list_listeners, list_ports
from natslab.runtime.lab import Lab
from natslab.runtime.session import Session
from natslab.servers.process.supervisor import supervisor

LOCAL_HOSTS = ("127.0.0.1", "localhost", "::1", "::ffff:127.0.0.1")


class LessonServers:
    """Decides whether an address is the lesson's. Any thread may ask."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._labs: weakref.WeakKeyDictionary[Lab, bool] = weakref.WeakKeyDictionary()  # True: the lesson's
        self._processes: set[psutil.Process] = set()
        self._sockets: list[weakref.ref[socket.socket]] = []
        self._earlier: set[psutil.Process] | None = None  # while a cell runs, the processes from before it
        self._names_store = False
        self._ports: set[int] = set()  # found to be the lesson's since the latest cell began
        self._former_ports: set[int] = set()  # and before that
        self._dialed: set[int] = set()

    @contextlib.contextmanager
    def track(
        self,
        *,
        is_learners: bool = False,
        names_store: bool = False,
        earlier: set[psutil.Process] | None = None,
    ) -> Iterator[None]:
        """Take what a block starts, or what is not among the `earlier` processes, for the lesson's.

        If the code `is_learners`, only what it starts through natslab counts, and if it `names_store`, no lab
        that has one. Within another such block, this does nothing.
        """
        if self._earlier is not None:
            yield
            return
        self._former_ports, self._ports = self._former_ports | self._ports | self._list_server_ports(), set()
        before = list_descendants() if earlier is None else earlier
        try:
            self._earlier, self._names_store = before, names_store
            yield
        finally:
            try:
                started = list_descendants(supervisor().pid if is_learners else None) - before
                self._processes = self._processes & before | started
            finally:
                self._earlier = None

    def add_lab(self, lab: Lab) -> None:
        """Note a new lab."""
        self._labs[lab] = self._earlier is not None and not (self._names_store and lab.fleet.store)

    def add_socket(self, sock: socket.socket) -> None:
        """Note a socket that the kernel binds."""
        if self._earlier is not None and isinstance(sock, socket.socket):
            self._sockets = [*(each for each in self._sockets if each()), weakref.ref(sock)]

    def add_dialed(self, port: int) -> None:
        """Note a port that the learner's own code connects to."""
        self._dialed.add(port)

    def has_lab(self, lab: Lab) -> bool:
        """Return whether a lab is the lesson's. So is the kernel's temporary lab, whoever restarted it."""
        if lab is self._session.lab and lab.fleet.store is None:
            self._labs[lab] = True
        return self._labs.get(lab, False)

    def has_address(self, host: str, port: int) -> bool:
        """Return whether a connection to an address can reach nothing but the lesson's servers."""
        if host not in LOCAL_HOSTS:
            return False
        if port not in self._ports:
            self._ports |= self._list_server_ports() | self.list_kernel_ports()
        if port not in self._ports and is_port_in_use(host, port):
            self._ports |= list_ports(self._list_processes())
        if port in self._ports:
            return True
        # Lessons connect to servers that are down. But a client of the learner's would send its buffer later.
        return not is_port_in_use(host, port) and (port in self._former_ports or port not in self._dialed)

    def list_other_ports(self) -> set[int]:
        """Return the ports of this machine's listeners that are not the lesson's."""
        listeners = list_listeners()
        pids = {process.pid for process in self._list_processes()}
        return {port for port, pid in listeners if pid not in pids} - self.list_kernel_ports()

    def list_kernel_ports(self) -> set[int]:
        """Return the ports that the lesson's cells have bound in the kernel itself."""
        ports = set()
        for reference in self._sockets:
            with contextlib.suppress(OSError):  # it is closed
                if sock := reference():
                    ports.add(sock.getsockname()[1])
        return ports

    def _list_labs(self) -> set[Lab]:
        return {lab for lab in (self._session.lab, *(each() for each in self._labs.keyrefs())) if lab}

    def _list_server_ports(self) -> set[int]:
        labs = [lab for lab in self._list_labs() if self.has_lab(lab)]
        return {s.port for lab in labs for s in tuple(lab.fleet.servers.values()) if s.pid and s.port}

    def _list_processes(self) -> set[psutil.Process]:
        """Return the lesson's processes. One of a lab belongs to that, also if a click has restarted it."""
        owners = {}
        for lab in self._list_labs():
            pids = [server.pid for server in tuple(lab.fleet.servers.values())]
            for pid in (*pids, lab.fleet.wiring.carrier.pid, lab.program_manager.proxy.pid):
                owners[pid] = self.has_lab(lab)
        earlier, running = self._earlier, list_descendants()
        started = self._processes if earlier is None else self._processes | running - earlier
        return {process for process in running if owners.get(process.pid, process in started)}
