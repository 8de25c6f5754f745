"""`lab.permissions`: violations explained, the permission matrix, and least privilege."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import logging
from collections import deque
from collections.abc import Callable, Sequence

import msgspec

from natslab._util.subjects import matches
from natslab._util.text import available
from natslab.clients.connection import Plain
from natslab.clients.registry import ClientRegistry
from natslab.clients.subject import check_subject
from natslab.clients.usage import Usage
from natslab.errors import CommandError, LabError
from natslab.loop import loop, run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import TRACES
from natslab.sources.permissions import least, trial
from natslab.sources.permissions.logged import logged
from natslab.sources.permissions.users import NAMELESS, User, of_client, of_lab
from natslab.sources.permissions.violations import changed, explain, explain_logged, refused
from natslab.tape.event import Snap
from natslab.tape.permissions import INBOX, OPERATIONS, Matrix, Permissions, Violation
from natslab.tape.tape import Tape

CELLS = 200  # users times subjects that one picture can carry
LOGGED = 20  # violations taken from one log at a time


class Authorization:
    """The permissions of a lab's users. `attended` says whether a person reads what is logged."""

    def __init__(self, fleet: Fleet, hub: ClientRegistry, tape: Tape, attended: Callable[[], bool]) -> None:
        self._fleet = fleet
        self._hub = hub
        self._tape = tape
        self._attended = attended
        self._violations: deque[Violation] = deque(maxlen=200)
        self._tried: tuple[Sequence[str], Sequence[str]] | None = None
        self._told: deque[tuple[str, int]] = deque(maxlen=1000)  # server id and cid: these told it themselves
        self._read: dict[str, float] = {}  # up to when each server's log was read

    @property
    def violations(self) -> list[Violation]:
        """What the lab's clients were refused, oldest first. Of a flood, some."""
        return list(self._violations)

    @property
    def users(self) -> dict[str, Permissions]:
        """What each user may do."""
        return {name: user.permissions or Permissions() for name, user in of_lab(self._fleet).items()}

    def explain(self, client: Plain, said: str, unheard: bool) -> str:
        """A server refused something, in these words; on the client's loop. `unheard`: it has no error_cb."""
        found = explain(said, client, of_client(client, self._fleet))
        connection = client._server_info.get("server_id", ""), client._server_info.get("client_id", 0)
        if connection not in tuple(self._told):
            self._told.append(connection)
        known = any((one.client, one.what) == (found.client, found.what) for one in self.violations[-20:])
        self.record(found)
        if unheard and not known and not loop().inside() and self._attended():
            # In an empty context, or Jupyter shows it under the cell that connected.
            warn = logging.getLogger("natslab").warning
            asyncio.get_running_loop().call_soon(warn, "%r", found, context=contextvars.Context())
        return repr(found)

    def read_logs(self) -> None:
        """Add to `violations` the newest of other clients, such as plain nats-py's: servers log them."""
        users, told = of_lab(self._fleet), set(self._told)
        known = {(one.user, one.said) for one in self.violations}
        for server in self._fleet.servers.values():
            lines = logged(server, self._read.get(server.name, 0))
            if lines:
                self._read[server.name] = lines[-1].time
            others = {
                (self._fleet.names.name(one.identity) or NAMELESS, one.said): one.client
                for one in lines
                if (server.id, one.cid) not in told and not matches(TRACES, refused(one.said).subject)
            }
            for (name, said), client in list(others.items())[-LOGGED:]:
                if (name, said) not in known:
                    self.record(explain_logged(said, client, users.get(name, User(name))))

    def record(self, found: Violation) -> None:
        """Keep it as the newest, also on the tape; from any thread."""
        with contextlib.suppress(ValueError, IndexError):  # not there, or another thread adds one
            self._violations.remove(found)
        self._violations.append(found)
        self._snap("violation", found)

    def matrix(self, subjects: Sequence[str] = (), users: Sequence[str] = ()) -> Matrix:
        """Let each user publish and subscribe to each subject, on a server of its own with the same rules.

        Without `subjects`: those that rules name or clients were refused, as many as fit. Without `users`:
        all that were added. Raises CommandError.
        """
        subjects, users = ([one] if isinstance(one, str) else list(one) for one in (subjects, users))
        known = of_lab(self._fleet)
        added = [name for name in known if name != "app" and name.partition("-")[0] != "leaf"]
        chosen = {
            name: _named(known, name).permissions or Permissions() for name in users or added or ["app"]
        }
        for subject in subjects:
            for part in subject.split(" ", 1):
                check_subject(part, wildcards=True)
        rows = list(dict.fromkeys(subjects)) or sorted(
            self._subjects(chosen)[: max(1, CELLS // len(chosen))], key=_order
        )
        if len(rows) * len(chosen) > CELLS:
            raise CommandError(
                f"{len(chosen)} users times {len(rows)} subjects are more than the {CELLS} of one matrix.",
                "Name fewer subjects, or some of the users: --user NAME",
            )
        found = run(trial.matrix(chosen, rows))
        self._tried = subjects, users
        self._snap("permissions", found)
        return found

    def again(self) -> Matrix:
        """`matrix` as it was called last."""
        return self.matrix(*self._tried or ())

    def allow(self, user: str) -> tuple[Violation, Permissions]:
        """Make the smallest change for the last thing that the user lacked, and try the matrix again.

        Returns that violation and the new permissions. Raises LabError, CommandError.
        """
        found = _named(of_lab(self._fleet), user)
        before = found.permissions or Permissions()
        lacking = [one for one in self.violations if one.user == user and changed(before, one) != before]
        if not lacking:
            raise LabError(f"{user} was refused nothing that it still lacks.", "Run what fails first.")
        if not found.editable:
            raise LabError(f"The permissions of {user} are not those of %natslab user add.", lacking[-1].hint)
        after = changed(before, lacking[-1])
        self.assign(user, after)
        self.again()
        return lacking[-1], after

    def assign(self, user: str, permissions: Permissions) -> None:
        """Add a user that has these, or give them to one that was added. Raises LabError."""
        run(
            self._fleet.accounts.add_user(
                user,
                None,
                pub_allow=permissions.publish.allow,
                pub_deny=permissions.publish.deny,
                sub_allow=permissions.subscribe.allow,
                sub_deny=permissions.subscribe.deny,
                allow_responses=bool(permissions.responses),
            )
        )

    def needs(self, client: str) -> least.Needs:
        """The least permissions for all that clients of this name did. Raises CommandError, LabError."""
        return run(least.needs(client, self._usage(client)))

    def forget(self, client: str) -> None:
        """Begin the record of that name anew, with what it still subscribes to. Raises CommandError."""
        usage = self._usage(client)
        usage.clear()
        for one in tuple(self._hub.clients.values()):
            for sub in tuple(one._subs.values()) if one.usage is usage else ():
                usage.subscribe(sub.subject, sub.queue, one.inbox_prefix)

    def _usage(self, client: str) -> Usage:
        if client not in self._hub.usage:
            hint = available(self._hub.usage) if self._hub.usage else "Let it work first, under that name."
            raise CommandError(f"No client called {client[:60]!r} has connected to this lab.", hint)
        return self._hub.usage[client]

    def _subjects(self, users: dict[str, Permissions]) -> list[str]:
        """The most telling first."""
        newest = [one for one in reversed(self.violations) if one.user in users]
        rules = [may.rules(operation) for may in users.values() for operation in OPERATIONS]
        found = [
            f"{INBOX}.>",
            *[subject for one in newest for subject in (one.right.entry, one.request)][:16],
            *(entry for one in rules for entry in (*one.allow, *one.deny)),
        ]
        return [one for one in dict.fromkeys(found) if one not in ("", ">")]

    def _snap(self, what: str, data: Matrix | Violation) -> None:
        plain = msgspec.json.decode(msgspec.json.encode(data))  # as it is read from a file
        loop().post(self._tape.append, Snap(t=self._tape.now(), source="permissions", what=what, data=plain))


def _named(users: dict[str, User], name: str) -> User:
    if name not in users:
        raise CommandError(f"There is no user {name[:60]!r} in this lab.", available(users))
    return users[name]


def _order(subject: str) -> tuple[bool, bool, str]:
    return subject.startswith("$"), subject.startswith("_"), subject
