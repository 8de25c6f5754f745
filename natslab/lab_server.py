"""One server of a lab, as a person holds it."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from natslab import frontend
from natslab.servers.cluster import upgrading
from natslab.servers.process.server import LogLine, Server

if TYPE_CHECKING:
    from natslab.lab import Lab


class LabServer:
    """One server of a lab, to be used from a cell. Every method waits until it is done.

    Raises ServerError when the server is not in a state in which this makes sense.
    """

    def __init__(self, lab: Lab, server: Server) -> None:
        self._lab = lab
        self._server = server
        self.name = server.name

    def __repr__(self) -> str:
        return f"{self.name} is {self.state}"

    @property
    def state(self) -> str:
        """starting, up, down, frozen, or lame duck."""
        return self._server.state

    @property
    def pid(self) -> int:
        """Its process; 0 when there is none."""
        return self._server.pid

    @property
    def version(self) -> str:
        """What the server calls itself, e.g. "2.15.1"."""
        return self._server.version

    @property
    def url(self) -> str:
        """Its address with the learner's credentials; with nkeys or JWTs without them."""
        return self._lab.fleet.url(self.name)

    def kill(self) -> None:
        """End it like a crash (SIGKILL)."""
        self._lab.do(self._server.kill())

    def stop(self) -> None:
        """Ask it to end (SIGTERM)."""
        self._lab.do(self._server.stop())

    def start(self) -> None:
        """Start it again after `kill` or `stop`, on the same port and store."""
        self._lab.do(self._server.start())
        self._lab.do(self._lab.reconnected())

    def restart(self) -> None:
        """Stop it, if it runs, and start it on the same port and store."""
        self._lab.do(self._server.restart())
        self._lab.do(self._lab.reconnected())

    def upgrade(self, to: str | None = None, *, force: bool = False) -> upgrading.Upgraded:
        """Restart it by lame duck mode as the version `to`, also an older one, or as the installed one.

        Raises LabError, unless `force`, when streams would be lost or go offline, or another server is away.
        """
        progress = frontend.Progress()
        done = progress.run(upgrading.upgrade(self._lab.fleet, self.name, to, force, progress.update))
        self._lab.do(self._lab.reconnected())
        return done

    def freeze(self) -> None:
        """Stop its clock (SIGSTOP): connections stay open, nothing answers."""
        self._lab.do(self._server.freeze())

    def thaw(self) -> None:
        """Let a frozen server go on (SIGCONT)."""
        self._lab.do(self._server.thaw())

    def lame_duck(self) -> None:
        """Ask it to send its clients away one by one and then end (SIGUSR2)."""
        self._lab.do(self._server.lame_duck())

    def reload(self, text: str | None = None) -> None:
        """Make it read its configuration again, or the new one `text`.

        Raises ServerError with the server's own reason when it refuses; the old one stays.
        """
        self._lab.do(self._server.reload(text))
        self._lab.look()  # a new mapping has to be known before the next message

    def rotate(self, certificate: str, key: str | None = None) -> None:
        """Show that one of `lab.certificates` to new connections; `key`: with the key of another."""
        self._lab.do(self._lab.certificates.rotate(self._server, certificate, key))

    def report(self, what: str, **body: Any) -> dict[str, Any]:
        """What the server says of itself: varz, connz, subsz, jsz, accountz, ... in its own field names.

        `body` holds the options of that report, e.g. `report("subsz", subscriptions=True)`.
        Raises ServerError when it does not answer.
        """
        return self._lab.do(self._lab.fleet.ask(self.name, what, **body))

    def log(
        self, since: float | None = None, level: str | None = None, grep: str | None = None
    ) -> list[LogLine]:
        """Its log: the last `since` seconds, lines of `level` or worse, lines that hold `grep`."""
        start = None if since is None else time.time() - since
        return self._server.log(since=start, level=level, grep=grep)

    def conf(self) -> str:
        """Its configuration as it runs, passwords masked."""
        return self._server.conf()
