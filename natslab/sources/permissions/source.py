"""`lab.permissions`: explained violations, the permission matrix, and least privilege."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import logging
from collections import deque
from collections.abc import Callable, Sequence

import msgspec

from natslab._util.subjects import matches
from natslab._util.text import available_hint, pluralize
from natslab.clients import nats_py
from natslab.clients.connection import BaseClient
from natslab.clients.registry import ClientRegistry
from natslab.clients.subject import check_subject
from natslab.clients.usage import Usage
from natslab.errors import CommandError, LabError
from natslab.loop import loop, run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import TRACES
from natslab.sources.permissions import least_privilege, trial
from natslab.sources.permissions.server_log import read_violations
from natslab.sources.permissions.users import NAMELESS, User, client_user, lab_users
from natslab.sources.permissions.violations import explain, explain_logged, fix_permissions, parse_violation
from natslab.tape.event import Snap
from natslab.tape.permissions import INBOX, OPERATIONS, Matrix, Permissions, Violation
from natslab.tape.tape import Tape

MAX_CELLS = 200  # users times subjects that fit in one picture
MAX_LOGGED = 20  # violations taken from one log at a time


class Authorization:
    """Inspect, test and change the permissions of a lab's users. Available as `lab.permissions`.

    >>> lab.add_user("shop", pub_allow=["orders.>"])
    >>> matrix = lab.permissions.matrix(["orders.new", "prices.get"], ["shop"])
    >>> matrix.outcome("shop", "publish", "prices.get")
    'refused'
    """

    def __init__(self, fleet: Fleet, hub: ClientRegistry, tape: Tape, attended: Callable[[], bool]) -> None:
        """`attended` returns whether a user is watching, in which case unhandled violations are logged."""
        self._fleet = fleet
        self._registry = hub
        self._tape = tape
        self._attended = attended
        self._violations: deque[Violation] = deque(maxlen=200)
        self._last_matrix_args: tuple[Sequence[str], Sequence[str]] | None = None
        # (server id, cid) of clients that reported their own violations
        self._self_reported: deque[tuple[str, int]] = deque(maxlen=1000)
        self._log_positions: dict[str, float] = {}  # server -> time of the last log line read

    @property
    def violations(self) -> list[Violation]:
        """A list of the latest 200 distinct permissions violations, oldest first.

        A flood of violations is only sampled. Those of external clients appear after
        `%natslab permissions why` has read the servers' logs.
        """
        return list(self._violations)

    @property
    def users(self) -> dict[str, Permissions]:
        """The permissions of each of the lab's users, by user name; natslab's internal users are left out."""
        return {name: user.permissions or Permissions() for name, user in lab_users(self._fleet).items()}

    def explain(self, client: BaseClient, error: str, unhandled: bool) -> str:
        """Record a permissions violation that a client received, and return its explanation as text.

        The lab calls this on the client's event loop.

        Parameters
        ----------
        client: the client that was refused.
        error: the server's error text, e.g. 'Permissions Violation for Publish to "orders.new"'.
        unhandled: True if the client has no `error_cb`. A new violation is then also logged as a warning,
            if a user is watching.
        """
        violation = explain(error, client, client_user(client, self._fleet))
        connection = (
            nats_py.server_info(client).get("server_id", ""),
            nats_py.server_info(client).get("client_id", 0),
        )
        if connection not in tuple(self._self_reported):
            self._self_reported.append(connection)
        repeated = any(
            (earlier.client, earlier.what) == (violation.client, violation.what)
            for earlier in self.violations[-20:]
        )
        self.record(violation)
        if unhandled and not repeated and not loop().inside() and self._attended():
            # Use an empty context, or Jupyter shows the warning under the cell that connected.
            warn = logging.getLogger("natslab").warning
            asyncio.get_running_loop().call_soon(warn, "%r", violation, context=contextvars.Context())
        return repr(violation)

    def read_logs(self) -> None:
        """Add new violations from the servers' logs to `violations` and to the tape.

        This covers external clients, such as plain nats-py connections, which do not report to the lab. Each
        call takes at most the latest 20 from each server.
        """
        users, self_reported = lab_users(self._fleet), set(self._self_reported)
        recorded = {(violation.user, violation.said) for violation in self.violations}
        for server in self._fleet.servers.values():
            lines = read_violations(server, self._log_positions.get(server.name, 0))
            if lines:
                self._log_positions[server.name] = lines[-1].time
            external = {
                (self._fleet.names.to_name(line.identity) or NAMELESS, line.error): line.client
                for line in lines
                if (server.id, line.cid) not in self_reported
                and not matches(TRACES, parse_violation(line.error).subject)
            }
            for (name, error), client in list(external.items())[-MAX_LOGGED:]:
                if (name, error) not in recorded:
                    self.record(explain_logged(error, client, users.get(name, User(name))))

    def record(self, found: Violation) -> None:
        """Make the violation `found` the newest in `violations`, and append it to the tape.

        An equal earlier violation is removed from the list. Callable from any thread.
        """
        with contextlib.suppress(ValueError, IndexError):  # absent, or another thread is appending
            self._violations.remove(found)
        self._violations.append(found)
        self._emit("violation", found)

    def matrix(self, subjects: Sequence[str] = (), users: Sequence[str] = ()) -> Matrix:
        """Test whether each user may publish and subscribe to each subject, and return the outcomes.

        The test runs on a temporary server with the same rules, so no message reaches the lab. The result is
        also appended to the tape as the Snap "permissions".

        Parameters
        ----------
        subjects: one subject or several; a queue group may follow after a space. By default, the subjects in
            the users' rules and recent violations, as many as fit.
        users: one user name or several. By default, all added users, or "app" if there are none.

        Returns a Matrix, whose `outcome(user, operation, subject)` is "allowed", "refused", or "answer"
        (allowed only as a reply). Raises CommandError for an unknown user, an invalid subject or more than
        200 cells, and ServerError if the temporary server does not start.
        """
        subjects, users = ([value] if isinstance(value, str) else list(value) for value in (subjects, users))
        all_users = lab_users(self._fleet)
        added = [name for name in all_users if name != "app" and name.partition("-")[0] != "leaf"]
        chosen = {
            name: _get_user(all_users, name).permissions or Permissions()
            for name in users or added or ["app"]
        }
        for subject in subjects:
            for part in subject.split(" ", 1):
                check_subject(part, wildcards=True)
        rows = list(dict.fromkeys(subjects)) or sorted(
            self._default_subjects(chosen)[: max(1, MAX_CELLS // len(chosen))], key=_sort_key
        )
        if len(rows) * len(chosen) > MAX_CELLS:
            raise CommandError(
                f"A permissions matrix for {pluralize(len(chosen), 'user')} and "
                f"{pluralize(len(rows), 'subject')} would be too large (the limit is {MAX_CELLS} entries).",
                "Specify fewer subjects, or select users with --user NAME.",
            )
        origins = {name: origin for name in chosen if (origin := all_users[name].origin)}
        result = msgspec.structs.replace(run(trial.run_matrix(chosen, rows)), origins=origins)
        self._last_matrix_args = subjects, users
        self._emit("permissions", result)
        return result

    def again(self) -> Matrix:
        """Run `matrix` with the arguments of its last successful call, or its defaults, and return the
        result.

        Raises the same errors as `matrix`.
        """
        return self.matrix(*self._last_matrix_args or ())

    def allow(self, user: str) -> tuple[Violation, Permissions]:
        """Grant `user` the smallest change that fixes its latest unresolved violation, and rerun the matrix.

        Returns (that violation, the user's new permissions). Raises CommandError for an unknown user, and
        LabError if nothing is lacking or the permissions were not set by `%natslab user add`.
        """
        lab_user = _get_user(lab_users(self._fleet), user)
        before = lab_user.permissions or Permissions()
        lacking = [
            violation
            for violation in self.violations
            if violation.user == user and fix_permissions(before, violation) != before
        ]
        if not lacking:
            raise LabError(
                f"natslab has not recorded a permissions violation for user {user}, so there is nothing to "
                "fix.",
                "Run the failing operation first, so that natslab can record the violation.",
            )
        if not lab_user.editable:
            raise LabError(
                f"{user}'s permissions were not set with %natslab user add, so this command cannot change "
                "them.",
                lacking[-1].hint,
            )
        after = fix_permissions(before, lacking[-1])
        self.assign(user, after)
        self.again()
        return lacking[-1], after

    def assign(self, user: str, permissions: Permissions) -> None:
        """Replace the permissions of the added user named `user`, or create it in the learner's account.

        The change takes effect on the running servers. Any non-zero `permissions.responses` allows one reply
        per request. Raises LabError if the name or the change is rejected.
        """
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

    def needs(self, client: str) -> least_privilege.Needs:
        """Return the minimal permissions for everything that the clients named `client` have done.

        They are verified on a temporary server; the lab is not changed. The result has `permissions`,
        `config` (text for a server configuration) and `line` (a `%natslab user add` command). Raises
        CommandError if no such client has connected, and LabError if there are too many permissions or the
        verification fails.
        """
        return run(least_privilege.derive_needs(client, self._usage(client)))

    def forget(self, client: str) -> None:
        """Clear the activity that `needs` has recorded for the clients named `client`.

        Their open subscriptions stay on record. Raises CommandError if no such client has connected.
        """
        usage = self._usage(client)
        usage.clear()
        for connection in tuple(self._registry.clients.values()):
            for sub in nats_py.list_subscriptions(connection) if connection.usage is usage else ():
                usage.record_subscription(sub.subject, sub.queue, connection.inbox_prefix)

    def _usage(self, client: str) -> Usage:
        """Return the recorded activity of the clients with this name, or raise CommandError."""
        if client not in self._registry.usage:
            hint = (
                available_hint(self._registry.usage)
                if self._registry.usage
                else "Run a client with that name first."
            )
            raise CommandError(f"No client called {client[:60]!r} has connected to this lab.", hint)
        return self._registry.usage[client]

    def _default_subjects(self, users: dict[str, Permissions]) -> list[str]:
        """Return subjects to test: "_INBOX.>", then the users' recent violations, then their rules."""
        newest = [violation for violation in reversed(self.violations) if violation.user in users]
        rules = [permissions.rules(operation) for permissions in users.values() for operation in OPERATIONS]
        subjects = [
            f"{INBOX}.>",
            *[subject for violation in newest for subject in (violation.right.entry, violation.request)][:16],
            *(entry for lists in rules for entry in (*lists.allow, *lists.deny)),
        ]
        return [subject for subject in dict.fromkeys(subjects) if subject not in ("", ">")]

    def _emit(self, kind: str, data: Matrix | Violation) -> None:
        """Schedule a Snap with `data` as plain JSON to be appended to the tape on the lab's loop."""
        plain = msgspec.json.decode(msgspec.json.encode(data))  # as if loaded from a saved tape
        loop().post(self._tape.append, Snap(t=self._tape.now(), source="permissions", what=kind, data=plain))


def _get_user(users: dict[str, User], name: str) -> User:
    """Return the user with this name. Raises CommandError, listing the available users, if there is none."""
    if name not in users:
        raise CommandError(f"There is no user {name[:60]!r} in this lab.", available_hint(users))
    return users[name]


def _sort_key(subject: str) -> tuple[bool, bool, str]:
    """Return a sort key that puts ordinary subjects first, then those starting with "_", then "$"."""
    return subject.startswith("$"), subject.startswith("_"), subject
