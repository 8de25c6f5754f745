"""Add and remove the accounts, users, exports and imports of a running lab."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from natslab._util.listeners import Listeners
from natslab._util.redaction import generate_password
from natslab._util.subjects import overlaps
from natslab._util.text import available_hint, join_names, quoted
from natslab.clients.subject import check_subject
from natslab.errors import LabError
from natslab.servers.cluster import rollout
from natslab.servers.cluster.credentials import Credentials
from natslab.servers.config import tenancy
from natslab.servers.config.overlay import ALIAS_PREFIX
from natslab.servers.config.server import LAB, TRACES, Account, Export, Import, Limits, User

if TYPE_CHECKING:
    from natslab.servers.cluster.operator import LabOperator
    from natslab.servers.cluster.server_group import ServerGroup


class Accounts:
    """A lab's accounts and users. Each change is applied to all servers. Use it on natslab's loop.

    A change raises LabError or CommandError if it is invalid, and ServerError if a server refuses it. In both
    cases nothing is changed.
    """

    def __init__(self, fleet: ServerGroup, initial: Iterable[Account]) -> None:
        self._fleet = fleet
        self.operator: LabOperator | None = None  # signs the accounts in operator mode; the fleet sets it
        self._lock = asyncio.Lock()
        self.credentials = Credentials(fleet.topology.auth, fleet.folder)
        self.listeners: Listeners[[]] = Listeners()
        #: Awaited after each change, so that the tape records it before the next message. Set by a source.
        self.after_change: Callable[[], Awaitable[object]] | None = None
        #: The built-in users that the servers also accept under an alias.
        self.aliases: set[str] = set()
        self._accounts = {
            account.name: replace(account, users=tuple(map(self.credentials.issue, account.users)))
            for account in initial
        }

    @property
    def effective(self) -> tuple[Account, ...]:
        """All accounts as configured on the servers, including aliases and natslab's trace exports."""
        accounts = tenancy.with_tracing(self._accounts, self._fleet.topology.internal_accounts)
        return tuple(tenancy.with_aliases(account, self.aliases) for account in accounts)

    @property
    def application_accounts(self) -> dict[str, Account]:
        """The learner's account and the added accounts by name, without their exports to LAB."""
        return {
            name: replace(account, exports=tuple(export for export in account.exports if export.to != (LAB,)))
            for name, account in self._accounts.items()
            if name not in self._fleet.topology.internal_accounts
        }

    @property
    def users(self) -> dict[str, tuple[str, User]]:
        """All users, as user name -> (account name, user)."""
        return {
            user.name: (account.name, user) for account in self._accounts.values() for user in account.users
        }

    def user(self, name: str) -> tuple[str, User]:
        """Return (account name, user) for a user name. Raises LabError if there is no such user."""
        if name not in self.users:
            raise LabError(f"There is no user called {name[:60]!r}.", available_hint(self.users))
        return self.users[name]

    async def add(self, name: str, *, jetstream: bool = True, **limits: int) -> None:
        """Add an account. An existing one gets these limits and keeps its users, exports and imports.

        Raises LabError if that would take JetStream from an account that has streams.
        """
        tenancy.check_name(name, "account")
        for limit, value in limits.items():
            if limit not in vars(Limits()):
                raise LabError(f"{limit!r} is not a known account limit.", available_hint(vars(Limits())))
            # 0 means "no limit" in a server's file, and "nothing" in a JWT.
            if not isinstance(value, int) or (value < 1 and value != -1):
                raise LabError(
                    f"{value!r} is not a valid value for {limit}.", "Use 1 or more, or -1 for no limit."
                )
        async with self._transaction() as accounts:
            _require_editable(accounts.get(name))
            if name in accounts and accounts[name].jetstream and not jetstream:
                await self._require_no_streams(name, "lose JetStream")
            accounts[name] = replace(
                accounts.get(name, Account(name)), jetstream=jetstream, limits=Limits(**limits)
            )
            await rollout.check_quotas(self._fleet, list(accounts.values()))

    async def remove(self, name: str) -> None:
        """Remove an added account, its users and the exports to it. Raises LabError if it has streams."""
        tenancy.check_name(name, "account")
        async with self._transaction() as accounts:
            del accounts[self._get_editable(name).name]
            await self._require_no_streams(name, "be removed")
            for account in list(accounts.values()):
                # Drop exports to this account alone: with an empty `to` they would become public.
                kept = [export for export in account.exports if export.to != (name,)]
                exports = (replace(export, to=tuple(to for to in export.to if to != name)) for export in kept)
                accounts[account.name] = replace(account, exports=tuple(exports))

    async def add_user(
        self,
        name: str,
        account: str | None = None,
        *,
        pub_allow: Iterable[str] = (),
        pub_deny: Iterable[str] = (),
        sub_allow: Iterable[str] = (),
        sub_deny: Iterable[str] = (),
        allow_responses: bool = False,
    ) -> None:
        """Add a user to `account` (default: the learner's). An existing user gets these permissions.

        A new user gets random credentials. Raises LabError if the name belongs to another account's user.
        """
        tenancy.check_name(name, "user")
        rules = (
            _validate_subjects(pub_allow),
            _validate_subjects(pub_deny),
            _validate_subjects(sub_allow, queues=True),
            _validate_subjects(sub_deny, queues=True),
        )
        async with self._transaction() as accounts:
            current = self.users[name][0] if name in self.users else None
            owner = self._get_tenant(account or current or self._fleet.topology.default_account)
            _require_editable(self.user(name)[1] if current else None)
            if current not in (None, owner.name):
                raise LabError(
                    f"User {name} already exists in account {current}, and a user can belong to only one "
                    "account.",
                    "Choose another name, or first remove the existing user by running: %natslab user rm "
                    f"{name}",
                )
            user = self.credentials.issue(User(name, generate_password(), *rules, allow_responses))
            users = {member.name: member for member in (*owner.users, user)}
            accounts[owner.name] = replace(owner, users=tuple(users.values()))

    async def remove_user(self, name: str) -> None:
        """Remove an added user; the servers close its connections."""
        tenancy.check_name(name, "user")
        async with self._transaction() as accounts:
            _require_editable(self.user(name)[1])
            owner = accounts[self.user(name)[0]]
            accounts[owner.name] = replace(owner, users=tuple(u for u in owner.users if u.name != name))

    async def add_export(self, account: str, export: Export) -> None:
        """Add an export to an account, replacing any earlier export of the same subject.

        Raises LabError if it overlaps another export of the same kind, or names an unknown account.
        """
        check_subject(export.subject, wildcards=True)
        async with self._transaction() as accounts:
            exporter = self._get_editable(account)
            for name in export.to:
                self._get_tenant(name)
            kept = [old for old in exporter.exports if old.subject != export.subject or old.to == (LAB,)]
            effective = next(candidate for candidate in self.effective if candidate.name == account)
            for existing in (
                *kept,
                *(old for old in effective.exports if (old.subject, old.to) == (TRACES, (LAB,))),
            ):
                if existing.kind == export.kind and overlaps(existing.subject, export.subject):
                    recipient = " to natslab for its views" if existing.to == (LAB,) else ""
                    raise LabError(
                        f"{export.subject} overlaps {existing.subject}, which {account} exports{recipient}.",
                        "Choose subjects that do not overlap with another export.",
                    )
            accounts[account] = replace(exporter, exports=(*kept, export))

    async def remove_export(self, account: str, subject: str) -> None:
        """Remove an account's export of `subject`. Raises LabError if it is missing or still imported."""
        async with self._transaction() as accounts:
            exporter = self._get_editable(account)
            if subject not in (
                offered := [export.subject for export in self.application_accounts[account].exports]
            ):
                raise LabError(
                    f"The account {account} does not export {subject[:60]!r}.", available_hint(offered)
                )
            kept = (export for export in exporter.exports if export.subject != subject or export.to == (LAB,))
            accounts[account] = replace(exporter, exports=tuple(kept))

    async def add_import(
        self, account: str, subject: str, source: str, prefix: str = "", local: str = ""
    ) -> Import:
        """Import `subject` from the account `source` into `account`, and return the new Import.

        The subject is imported unchanged, under `prefix`, or renamed to `local`. It replaces an earlier
        import of that subject from `source`. Raises LabError if `source` does not export it to `account`.
        """
        if prefix and local:
            raise LabError(
                "An import cannot have both a prefix and a local subject.", "Use only one of them."
            )
        local = f"{prefix}.{subject}" if prefix else local
        for pattern in (subject, local or subject):
            check_subject(pattern, wildcards=True)
        if _wildcards(local or subject) != _wildcards(subject):
            raise LabError(
                f"The wildcards in {local} do not match those in {subject}.",
                "Use the same * and > wildcards in both.",
            )
        if account == source:
            raise LabError(
                "An account cannot import from itself.", "Specify a different account to import from."
            )
        async with self._transaction() as accounts:
            importer = self._get_editable(account)
            kind = tenancy.find_export(self._get_tenant(source), subject, account).kind
            added = Import(kind, source, subject, to=local, traced=True)
            kept = (old for old in importer.imports if (old.account, old.subject) != (source, subject))
            accounts[account] = replace(importer, imports=(*kept, added))
        return added

    async def remove_import(self, account: str, subject: str, source: str) -> None:
        """Remove an account's import of `subject` from `source`. Raises LabError if there is none."""
        async with self._transaction() as accounts:
            importer = self._get_editable(account)
            kept = tuple(imp for imp in importer.imports if (imp.account, imp.subject) != (source, subject))
            if kept == importer.imports:
                raise LabError(
                    f"{account} does not import {subject[:60]!r} from {source[:60]!r}.",
                    available_hint(f"{imp.subject} from {imp.account}" for imp in kept),
                )
            accounts[account] = replace(importer, imports=kept)

    def start_with_aliases(self, roles: set[str]) -> None:
        """Make these built-in users log in under their aliases, before any server or client has started."""
        self.aliases = {role for role in roles if "user" in self.login(role)}  # nkeys have no names
        for role in self.aliases:
            self.login(role)["user"] = ALIAS_PREFIX + role

    async def set_aliases(self, roles: set[str]) -> None:
        """Make the servers accept exactly these built-in users under their aliases as well.

        Updates `aliases`, and restores it if the rollout fails.
        """
        before, self.aliases = self.aliases, roles
        try:
            async with self._transaction():
                pass
        except Exception:
            self.aliases = before
            raise

    def login(self, name: str) -> dict[str, Any]:
        """Return a user's credentials as `nats.connect` options. Raises LabError for an unknown user."""
        return self.credentials.logins[self.user(name)[1].name]

    async def _require_no_streams(self, name: str, action: str) -> None:
        """Raise LabError, saying that the account cannot `action`, if it has a stream on any server."""
        # Filter here: given an account without JetStream, a server lists the streams of all accounts
        # (measured).
        reports = [await self._fleet.query_streams(s.name) for s in rollout.running_servers(self._fleet)]
        streams = {stream.name for report in reports for stream in report if stream.account == name}
        hint = "Delete the streams first"
        for server in self._fleet.servers.values():
            stored = self._fleet.read_stored_streams(server.name) if server.state != "up" else ()
            if unreported := {stream for account, stream in stored if account == name} - streams:
                streams |= unreported
                hint = f"Restart {server.name}, and then delete the streams"
        if streams:
            raise LabError(
                f"The account {name} cannot {action} because it still has streams: "
                f"{join_names(sorted(streams))}.",
                f"{hint}, as a user of that account. For example, run: %js stream rm "
                f"{quoted(min(streams))} -f --user NAME",
            )

    def _get_tenant(self, name: str) -> Account:
        """Return the learner's or an added account. Raises LabError for a reserved or unknown name."""
        if name in self._fleet.topology.internal_accounts:
            raise LabError(
                f"The account name {name} is reserved for natslab's own use.",
                available_hint(self.application_accounts),
            )
        if name not in self._accounts:
            raise LabError(
                f"There is no account called {name[:60]!r}.",
                f"{available_hint(self.application_accounts)} "
                "To add an account, run: %natslab account add NAME",
            )
        return self._accounts[name]

    def _get_editable(self, name: str) -> Account:
        """Return an account like `_get_tenant`, but raise LabError for one that the user's files define."""
        account = self._get_tenant(name)
        _require_editable(account)
        return account

    @contextlib.asynccontextmanager
    async def _transaction(self) -> AsyncIterator[dict[str, Account]]:
        """Yield a copy of the accounts to edit, then validate it and apply it to the servers.

        Holds the lock throughout, and notifies the listeners on success. Raises ServerError at the start if a
        server would miss the change.
        """
        async with self._lock:
            rollout.check_servers(self._fleet, self.operator)
            accounts = dict(self._accounts)
            yield accounts
            tenancy.check_imports(accounts)
            # An interrupt must not leave the servers with different accounts.
            await asyncio.shield(asyncio.ensure_future(self._apply(accounts)))

    async def _roll_out(self, before: dict[str, Account]) -> None:
        """Send the current accounts to the servers, which still have `before`. Raises ServerError."""
        if self.operator is None:
            await rollout.reload(self._fleet, len(self.application_accounts))
        else:
            await rollout.push(self._fleet, self.operator, tenancy.with_tracing(before), self.effective)

    async def _apply(self, new: dict[str, Account]) -> None:
        """Switch to the accounts `new`, roll them out and notify listeners. Roll back on failure.

        Also deletes the logins of users that no longer exist, and on success awaits `after_change`.
        """
        old, self._accounts = self._accounts, new
        try:
            await self._roll_out(old)
            self._fleet.save_record()
        except Exception:
            self._accounts = old
            with contextlib.suppress(Exception):
                await self._roll_out(new)
            raise
        finally:
            for name in self.credentials.logins.keys() - self.users.keys():
                del self.credentials.logins[name]
        for listener in self.listeners:
            listener()
        if self.after_change:
            await self.after_change()


def _require_editable(entry: Account | User | None) -> None:
    """Raise LabError if an account or a user is defined in the files that the lab was started from."""
    if entry is not None and entry.imported:
        raise LabError(
            f"{entry.name} is defined in the files that this lab was started from.",
            "Edit the files and start the lab again, or try the change with %%natslab conf.",
        )


def _validate_subjects(subjects: Iterable[str], *, queues: bool = False) -> tuple[str, ...]:
    """Validate a permission's subjects and return them as a tuple. Raises CommandError.

    With `queues`, a queue group may follow each subject, as in "orders.* workers". A single string counts as
    one subject.
    """
    entries = (subjects,) if isinstance(subjects, str) else tuple(subjects)
    for subject in entries:
        for part in subject.split(" ", 1) if queues else (subject,):
            check_subject(part, wildcards=True)
    return entries


def _wildcards(subject: str) -> list[str]:
    """Return the `*` and `>` tokens of a subject, in order."""
    return [token for token in subject.split(".") if token in ("*", ">")]
