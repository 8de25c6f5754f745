"""`LabServer`: the public, synchronous interface to one server of a lab."""

from __future__ import annotations

import copy
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from natslab import frontend
from natslab._util.notices import report_skip, warn
from natslab.servers.cluster import upgrading
from natslab.servers.process.server import HAS_LAME_DUCK, NO_LAME_DUCK, LogLine, Server

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab


class LabServer:
    """One nats-server process of a lab, from `lab.server(name)`. Every method blocks until it is done.

    A method raises ServerError if the server's state does not allow it, such as `kill` while it is down.

    >>> server = lab.server("n1")
    >>> server.kill()
    >>> server.state
    'down'
    >>> server.start()
    """

    def __init__(self, lab: Lab, server: Server) -> None:
        self._lab = lab
        self._server = server
        self.name = server.name

    def __repr__(self) -> str:
        return f"{self.name} is {self.state}"

    @property
    def state(self) -> str:
        """The server's state: "starting", "up", "down", "frozen", "lame duck" or "removed"."""
        return self._server.state

    @property
    def pid(self) -> int:
        """The server's process id; 0 if it is not running."""
        return self._server.pid

    @property
    def version(self) -> str:
        """The version that the server reports, such as "2.15.1"."""
        return self._server.version

    @property
    def url(self) -> str:
        """The server's URL with the default user's credentials; with nkeys or JWTs only the address."""
        return self._lab.fleet.url(self.name)

    @property
    def store(self) -> Path:
        """The folder in which the server stores JetStream data: its `store_dir`."""
        return self._server.config.store

    @property
    def log_file(self) -> Path:
        """The file that the server logs to; `log` parses it."""
        return self._server.config.log

    @property
    def settings(self) -> dict[str, Any]:
        """A copy of the server's configuration as Python values. Unlike `conf`, it includes the passwords."""
        return copy.deepcopy(self._server.settings)

    def kill(self) -> None:
        """Kill the server with SIGKILL, as in a crash. Raises ServerError if it is down."""
        self._lab.run_coroutine(self._server.kill())

    def stop(self) -> None:
        """Stop the server with SIGTERM, or kill it after two seconds. Raises ServerError if it is down."""
        self._lab.run_coroutine(self._server.stop())

    def start(self) -> None:
        """Start the stopped server on the same port and store, and wait for the lab's clients to reconnect.

        Raises ServerError if it is running already or does not start.
        """
        self._lab._require_running()
        self._lab.run_coroutine(self._server.start())
        self._lab.run_coroutine(self._lab.reconnected())

    def restart(self) -> None:
        """Stop the server if it is running, start it on the same port and store, and wait for clients to
        reconnect.
        """
        self._lab._require_running()
        self._lab.run_coroutine(self._server.restart())
        self._lab.run_coroutine(self._lab.reconnected())

    def upgrade(self, to: str | None = None, *, force: bool = False) -> upgrading.Upgraded:
        """Restart the server through lame duck mode as the version `to`, and return a report of the change.

        `to` may be an older version; by default it is the installed one. Without `force`, raises LabError if
        streams would be lost or go offline, or if another server is unavailable. It returns after waiting for
        the lab's clients to reconnect.

        >>> lab.server("n2").upgrade("2.14")
        """
        self._lab._require_running()
        progress, was_up = frontend.Progress(), self.state == "up"
        result = progress.run(upgrading.upgrade(self._lab.fleet, self.name, to, force, progress.update))
        if was_up and result.before != result.version:
            self._report_missing_lame_duck()
        self._lab.run_coroutine(self._lab.reconnected())
        return result

    def freeze(self) -> None:
        """Suspend the server with SIGSTOP: its connections stay open, but it is silent until `thaw`."""
        self._lab.run_coroutine(self._server.freeze())

    def thaw(self) -> None:
        """Resume the server with SIGCONT. Raises ServerError if it is not frozen."""
        self._lab.run_coroutine(self._server.thaw())

    def lame_duck(self) -> None:
        """Start lame duck mode (SIGUSR2) and return; the server closes its clients one by one, then exits.

        On Windows, where that mode is not available, it stops the server and says so.
        """
        self._lab.run_coroutine(self._server.lame_duck())
        self._report_missing_lame_duck()

    def _report_missing_lame_duck(self) -> None:
        if not HAS_LAME_DUCK:
            report_skip(f"The server was shut down without a warning to its clients, because {NO_LAME_DUCK}.")

    def reload(self, text: str | None = None) -> None:
        """Make the server reload its configuration file, after replacing its content with `text` if given.

        Raises ServerError with the server's reason if it refuses; the old configuration then stays in effect.
        After a successful reload the lab polls its servers, so that the tape shows the change.
        """
        self._lab.run_coroutine(self._server.reload(text))
        for warning in self._lab._fit_tracing():
            warn(warning)
        self._lab.refresh()  # a new mapping must be on the tape before the next message

    def rotate(self, certificate: str, key: str | None = None) -> None:
        """Make the server present `certificate`, a name in `lab.certificates`, to new connections.

        `key` names another certificate whose private key is installed instead. Raises ServerError if the
        server refuses, and LabError if the lab has no TLS.
        """
        self._lab.run_coroutine(self._lab.certificates.rotate(self._server, certificate, key))

    def report(self, what: str, **body: Any) -> dict[str, Any]:
        """Request a monitoring report (varz, connz, subsz, jsz, accountz, ...) and return its JSON data.

        `what` names the report, and `body` holds its options. Raises ServerError if the server does not
        reply.

        >>> lab.server("n1").report("varz")["server_name"]
        'n1'
        >>> report = lab.server("n1").report("subsz", subscriptions=True)
        """
        return self._lab.run_coroutine(self._lab.fleet.query(self.name, what, **body))

    def streams(self) -> list[dict[str, Any]]:
        """Return the server's own JSON report of each stream replica that it holds, in all accounts.

        A report has the keys "name", "config", "state" and "cluster". Raises ServerError like `report`.
        """
        return self._lab.run_coroutine(self._lab.fleet.streams(self.name, config=True))

    def log(
        self, since: float | None = None, level: str | None = None, grep: str | None = None
    ) -> list[LogLine]:
        """Return the server's log lines, oldest first.

        Parameters
        ----------
        since: only lines of the last `since` seconds.
        level: only lines of this level or above: "trace", "debug", "info", "warn", "error" or "fatal".
        grep: only lines that contain this text, ignoring case.

        Examples
        --------
        >>> warnings = lab.server("n1").log(since=60, level="warn")
        """
        start = None if since is None else time.time() - since
        return self._server.log(since=start, level=level, grep=grep)

    def conf(self) -> str:
        """Return the server's current configuration in nats-server's syntax, with passwords masked."""
        return self._server.conf()
