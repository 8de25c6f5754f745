"""The state of the trust view: which users a server would accept, and each user's last login."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Snap
from natslab.views._contract import ViewState, fold_common

MAX_LOGINS = 200  # the newest are kept
MAX_ACCOUNTS, MAX_USERS = 6, 7  # accounts shown; users shown per account
#: Faults specific to one connection. Any other is fixed once the server knows the user and its chain is
#: valid.
_CONNECTION_FAULTS = (
    "wrong password", "wrong method", "wrong seed",
    "connection type", "connection limit", "source network", "time of day",
)  # fmt: skip


class Fault(msgspec.Struct):
    """Why a link in the trust chain or a login fails, and the smallest fix."""

    label: str
    why: str
    fix: str


class Account(msgspec.Struct):
    """An account or an operator; `id` is its public key if it has one, otherwise its name."""

    id: str
    name: str
    kept: bool = True  # the server has it
    stale: bool = False  # it was re-signed since it was pushed
    is_internal: bool = msgspec.field(default=False, name="own")  # one of the lab's internal accounts
    fault: Fault | None = None

    @property
    def signed(self) -> bool:
        """Whether it is a JWT, and therefore part of a chain of signatures."""
        return self.id != self.name


class User(msgspec.Struct):
    """A user as the server would currently treat it, or as it appeared in a login attempt."""

    id: str
    user: str
    account: str
    method: str
    issuer: str = ""  # the key of its account
    role: str = ""
    valid: tuple[float, float] | None = None  # from and until, in tape seconds
    connections: int = 0
    answer: str = ""  # for a login: the server's error; "" if accepted
    fault: Fault | None = None


class Trust(msgspec.Struct):
    """The data of a "trust" snapshot: a server's operator, accounts and users."""

    server: str = ""
    operator: Account | None = None
    accounts: list[Account] = []
    users: list[User] = []


class Row(msgspec.Struct):
    """A user, its account, and its last login."""

    user: User
    account: Account
    login: User | None
    is_login_known: bool = True  # False if an older login may have been forgotten

    @property
    def key(self) -> str:
        """The key of the user's mark."""
        return f"user/{self.user.id}"

    @property
    def name(self) -> str:
        """The user's name; "(no name)" for a token."""
        return self.user.user or "(no name)"

    @property
    def fault(self) -> Fault | None:
        """Why the user cannot log in: the account's fault, its own, or its last connection's; or None."""
        last = self.login.fault if self.login else None
        return (
            self.account.fault
            or self.user.fault
            or (last if last and last.label in _CONNECTION_FAULTS else None)
        )

    @property
    def refused(self) -> bool:
        """Whether the last login was refused and the cause is not known to be fixed."""
        return bool(self.login and self.login.answer and (self.fault or not self.login.fault))

    @property
    def outcome(self) -> str:
        """The login status: the server's error, "connected", "accepted", "refused earlier" or none."""
        if self.login and self.refused:
            return self.login.answer
        if self.user.connections:
            return "connected"
        if self.login is None:
            return "none seen" if self.is_login_known else "none recently"
        return "refused earlier" if self.login.answer else "accepted"

    @property
    def is_urgent(self) -> bool:
        """Whether the user has a fault or was refused."""
        return bool(self.fault) or self.refused


Branch = tuple[Account, list[Row]]


class State(ViewState):
    """The newest trust snapshot and each user's last login; `of` filters by account name."""

    trust: Trust = msgspec.field(default_factory=Trust)
    logins: dict[str, User] = {}  # the newest last
    has_forgotten: bool = False  # an older login was evicted

    def branches(self) -> list[Branch]:
        """Return (account, user rows) pairs that pass the filter; signed accounts on the server first.

        Users known only from a login are included. Without a filter, the lab's internal accounts appear only
        if they have users.
        """
        by_id: dict[str, Branch] = {a.id: (a, []) for a in self.trust.accounts}
        ids = {a.name: a.id for a in reversed(self.trust.accounts) if a.name}
        listed = {u.id for u in self.trust.users}
        for user in [*self.trust.users, *(u for u in self.logins.values() if u.id not in listed)]:
            key = user.issuer or ids.get(user.account, user.account)
            account, rows = by_id.setdefault(key, (Account(key, user.account, kept=bool(key)), []))
            rows.append(Row(user, account, self.logins.get(user.id), not self.has_forgotten))
        wanted = [
            (account, sorted(rows, key=lambda row: row.name))
            for account, rows in by_id.values()
            if (account.name in self.of if self.of else rows or not account.is_internal)
        ]
        return sorted(wanted, key=lambda branch: (not branch[0].signed, not branch[0].kept, branch[0].name))

    def rows(self) -> list[Row]:
        """Return the rows of all users in the accounts that pass the filter."""
        return [row for _, rows in self.branches() for row in rows]

    def row(self, name: str) -> Row | None:
        """Return the row of the first user called `name`, or None."""
        return next((row for row in self.rows() if row.name == name), None)

    def shown(self) -> list[Branch]:
        """Return the accounts and users that fit in the picture, preferring those with a problem."""
        branches = self.branches()
        urgent = sorted(
            branches, key=lambda b: not (b[0].fault or b[0].stale or any(r.is_urgent for r in b[1]))
        )
        return [
            (account, sorted(sorted(rows, key=lambda row: not row.is_urgent)[:MAX_USERS], key=rows.index))
            for account, rows in sorted(urgent[:MAX_ACCOUNTS], key=branches.index)
        ]


def start(of: tuple[str, ...]) -> State:
    """Return an empty state limited to the accounts in `of`; () shows all."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event, keeping the newest trust snapshot and logins."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "trust":
        state.trust = msgspec.convert(event.data, Trust)
    elif isinstance(event, Snap) and event.what == "login":
        login = msgspec.convert(event.data, User)
        for account in state.trust.accounts if not login.answer else ():
            if account.name == login.account and account.fault and account.fault.label == "not pushed":
                account.fault, account.kept = None, True  # it was pushed after the last report
        state.logins.pop(login.id, None)
        state.logins[login.id] = login
        if len(state.logins) > MAX_LOGINS:
            del state.logins[next(iter(state.logins))]
            state.has_forgotten = True
