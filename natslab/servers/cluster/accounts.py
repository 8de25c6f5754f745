"""The accounts and users of a running lab: adding, removing, and what they share."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from natslab._util.listeners import Listeners
from natslab._util.redaction import keep
from natslab._util.subjects import overlaps
from natslab._util.text import available, listed, quoted
from natslab.clients.subject import check_subject
from natslab.errors import LabError
from natslab.servers.cluster import rollout
from natslab.servers.cluster.credentials import Credentials
from natslab.servers.config import tenancy
from natslab.servers.config.server import LAB, LEARNER, SYS, Account, Export, Import, Limits, User

if TYPE_CHECKING:
    from natslab.servers.cluster.operator import LabOperator
    from natslab.servers.cluster.server_group import ServerGroup


class Accounts:
    """What was asked for; the servers are told of each change. Lives on natslab's loop.

    Every change raises LabError or CommandError when it makes no sense, and ServerError when a server does
    not take it. Then all is as it was.
    """

    def __init__(self, fleet: ServerGroup, first: Iterable[Account]) -> None:
        self._fleet = fleet
        self.operator: LabOperator | None = None  # signs the accounts in operator mode; the fleet sets it
        self._busy = asyncio.Lock()
        self.credentials = Credentials(fleet.topology.auth, fleet.folder)
        self.changed: Listeners[[]] = Listeners()
        #: Awaited after each change, so that it is on the tape before the next message; a source sets it.
        self.look: Callable[[], Awaitable[object]] | None = None
        #: The lab's own users that the servers also know under an alias.
        self.aliases: set[str] = set()
        self._all = {
            one.name: replace(one, users=tuple(map(self.credentials.issue, one.users))) for one in first
        }

    @property
    def served(self) -> tuple[Account, ...]:
        """All accounts as the servers have them, with what natslab needs to watch."""
        return tuple(tenancy.with_aliases(account, self.aliases) for account in tenancy.watched(self._all))

    @property
    def tenants(self) -> dict[str, Account]:
        """The learner's account and the added ones, without what natslab exports to itself."""
        return {
            name: replace(one, exports=tuple(export for export in one.exports if export.to != (LAB,)))
            for name, one in self._all.items()
            if name not in (SYS, LAB)
        }

    @property
    def users(self) -> dict[str, tuple[str, User]]:
        """Every user by name, with the name of its account."""
        return {user.name: (one.name, user) for one in self._all.values() for user in one.users}

    def user(self, name: str) -> tuple[str, User]:
        """One of `users`. Raises LabError when there is none."""
        if name not in self.users:
            raise LabError(f"There is no user {name[:60]!r}.", available(self.users))
        return self.users[name]

    async def add(self, name: str, *, jetstream: bool = True, **limits: int) -> None:
        """Add an account. One that is there gets these limits, and keeps users, exports and imports."""
        tenancy.check_name(name, "account")
        for limit, value in limits.items():
            if limit not in vars(Limits()):
                raise LabError(f"An account has no limit {limit!r}.", available(vars(Limits())))
            # 0 means "no limit" in a server's file, and "nothing" in a JWT.
            if not isinstance(value, int) or (value < 1 and value != -1):
                raise LabError(f"{value!r} is no limit for {limit}.", "Give 1 or more, or -1 for no limit.")
        async with self._changing() as new:
            new[name] = replace(new.get(name, Account(name)), jetstream=jetstream, limits=Limits(**limits))
            await rollout.check_quotas(self._fleet, list(new.values()))

    async def remove(self, name: str) -> None:
        """Remove an added account and its users."""
        tenancy.check_name(name, "account")
        async with self._changing() as new:
            del new[self._tenant(name).name]
            if streams := await self._streams(name):
                raise LabError(
                    f"The account {name} still has {listed(streams)}.",
                    "Remove its streams first, as its user: "
                    f"%js stream rm {quoted(streams[0])} -f --user NAME",
                )
            for other in list(new.values()):
                # A private export that names nobody would be public.
                kept = [one for one in other.exports if one.to != (name,)]
                exports = (replace(one, to=tuple(to for to in one.to if to != name)) for one in kept)
                new[other.name] = replace(other, exports=tuple(exports))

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
        """Add a user, to the learner's account unless said. One that is there gets these permissions."""
        tenancy.check_name(name, "user")
        rules = _rule(pub_allow), _rule(pub_deny), _rule(sub_allow, queues=True), _rule(sub_deny, queues=True)
        async with self._changing() as new:
            present = self.users[name][0] if name in self.users else None
            home = self._tenant(account or present or LEARNER)
            if present not in (None, home.name):
                raise LabError(
                    f"There is a user {name} in the account {present}, and a user has one account.",
                    f"Take another name, or first: %natslab user rm {name}",
                )
            user = self.credentials.issue(User(name, keep(secrets.token_hex(16)), *rules, allow_responses))
            users = {one.name: one for one in (*home.users, user)}
            new[home.name] = replace(home, users=tuple(users.values()))

    async def remove_user(self, name: str) -> None:
        """Remove an added user; the servers close its connections."""
        tenancy.check_name(name, "user")
        async with self._changing() as new:
            home = new[self.user(name)[0]]
            new[home.name] = replace(home, users=tuple(one for one in home.users if one.name != name))

    async def add_export(self, account: str, export: Export) -> None:
        """Let an account offer a subject, in place of an earlier export of that subject."""
        check_subject(export.subject, wildcards=True)
        async with self._changing() as new:
            home = self._tenant(account)
            for name in export.to:
                self._tenant(name)
            kept = [one for one in home.exports if one.subject != export.subject or one.to == (LAB,)]
            served = next(one for one in self.served if one.name == account)
            for one in (*kept, *(one for one in served.exports if one.to == (LAB,))):
                if one.kind == export.kind and overlaps(one.subject, export.subject):
                    whom = " to natslab for the pictures" if one.to == (LAB,) else ""
                    raise LabError(
                        f"{export.subject} overlaps {one.subject}, which {account} exports{whom}.",
                        "Export subjects that no other export has.",
                    )
            new[account] = replace(home, exports=(*kept, export))

    async def remove_export(self, account: str, subject: str) -> None:
        """Take back an export that nobody imports."""
        async with self._changing() as new:
            home = self._tenant(account)
            if subject not in (offered := [one.subject for one in self.tenants[account].exports]):
                raise LabError(f"{account} has no export {subject[:60]!r}.", available(offered))
            kept = (one for one in home.exports if one.subject != subject or one.to == (LAB,))
            new[account] = replace(home, exports=tuple(kept))

    async def add_import(
        self, account: str, subject: str, source: str, prefix: str = "", local: str = ""
    ) -> Import:
        """Let an account take what `source` exports: as it is, behind a `prefix`, or as `local`."""
        if prefix and local:
            raise LabError("An import has a prefix or a local subject, not both.", "Leave one out.")
        local = f"{prefix}.{subject}" if prefix else local
        for one in (subject, local or subject):
            check_subject(one, wildcards=True)
        if _wildcards(local or subject) != _wildcards(subject):
            raise LabError(f"{local} has other wildcards than {subject}.", "Give both the same * and >.")
        if account == source:
            raise LabError("An account cannot import from itself.", "Name the account that exports.")
        async with self._changing() as new:
            home = self._tenant(account)
            kind = tenancy.export_for(self._tenant(source), subject, account).kind
            made = Import(kind, source, subject, to=local, traced=True)
            kept = (one for one in home.imports if (one.account, one.subject) != (source, subject))
            new[account] = replace(home, imports=(*kept, made))
        return made

    async def remove_import(self, account: str, subject: str, source: str) -> None:
        """Take back an import."""
        async with self._changing() as new:
            home = self._tenant(account)
            kept = tuple(one for one in home.imports if (one.account, one.subject) != (source, subject))
            if kept == home.imports:
                raise LabError(
                    f"{account} does not import {subject[:60]!r} from {source[:60]!r}.",
                    available(f"{one.subject} from {one.account}" for one in kept),
                )
            new[account] = replace(home, imports=kept)

    async def serve_aliases(self, roles: set[str]) -> None:
        """Give the servers a copy of each of these users under its alias, and of no other."""
        before, self.aliases = self.aliases, roles
        try:
            async with self._changing():
                pass
        except Exception:
            self.aliases = before
            raise

    def login(self, name: str) -> dict[str, Any]:
        """What that user shows, as options of `nats.connect`. Raises LabError when there is none."""
        return self.credentials.logins[self.user(name)[1].name]

    async def _streams(self, name: str) -> list[str]:
        # Asked about an account without JetStream, a server lists the streams of all (measured).
        reports = [
            await self._fleet.ask(one.name, "jsz", accounts=True, streams=True)
            for one in rollout.running(self._fleet)
        ]
        own = [one for said in reports for one in said.get("account_details") or [] if one["name"] == name]
        return sorted({stream["name"] for one in own for stream in one.get("stream_detail") or []})

    def _tenant(self, name: str) -> Account:
        if name in (SYS, LAB):
            raise LabError(f"The account {name} is reserved by the lab.", available(self.tenants))
        if name not in self._all:
            raise LabError(
                f"There is no account {name[:60]!r}.",
                f"{available(self.tenants)} Add one: %natslab account add NAME",
            )
        return self._all[name]

    @contextlib.asynccontextmanager
    async def _changing(self) -> AsyncIterator[dict[str, Account]]:
        async with self._busy:
            rollout.check(self._fleet, self.operator)
            new = dict(self._all)
            yield new
            tenancy.check_imports(new)
            # An interrupt must not leave the servers in disagreement.
            await asyncio.shield(asyncio.ensure_future(self._apply(new)))

    async def _roll_out(self, before: dict[str, Account]) -> None:
        """Give the current accounts to the servers, which have `before`. Raises ServerError."""
        if self.operator is None:
            await rollout.reload(self._fleet, len(self.tenants))
        else:
            await rollout.push(self._fleet, self.operator, tenancy.watched(before), self.served)

    async def _apply(self, new: dict[str, Account]) -> None:
        old, self._all = self._all, new
        try:
            await self._roll_out(old)
        except Exception:
            self._all = old
            with contextlib.suppress(Exception):
                await self._roll_out(new)
            raise
        finally:
            for name in self.credentials.logins.keys() - self.users.keys():
                del self.credentials.logins[name]
        for heard in self.changed:
            heard()
        if self.look:
            await self.look()


def _rule(subjects: Iterable[str], *, queues: bool = False) -> tuple[str, ...]:
    """Checked subjects of a permission. `queues`: a queue group may follow each, "orders.* workers"."""
    found = (subjects,) if isinstance(subjects, str) else tuple(subjects)
    for subject in found:
        for part in subject.split(" ", 1) if queues else (subject,):
            check_subject(part, wildcards=True)
    return found


def _wildcards(subject: str) -> list[str]:
    return [token for token in subject.split(".") if token in ("*", ">")]
