"""What the trust view knows: whom a server would let in, and how each user's last login ended."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Snap
from natslab.views._contract import ViewState, fold_common

LOGINS = 200  # the newest are kept
ACCOUNTS, USERS = 6, 7  # shown; users of each account
#: Faults of one connection. Any other is mended once the server knows the user and its chain holds.
_OF_A_CONNECTION = (
    "wrong password", "wrong method", "wrong seed",
    "connection type", "connection limit", "source network", "time of day",
)  # fmt: skip


class Fault(msgspec.Struct):
    """Why a link does not hold, and the smallest change."""

    label: str
    why: str
    fix: str


class Account(msgspec.Struct):
    """An account or an operator; `id` is its public key, where it has one."""

    id: str
    name: str
    kept: bool = True  # the server has it
    stale: bool = False  # it was signed anew since
    own: bool = False  # the lab needs it for itself
    fault: Fault | None = None

    @property
    def signed(self) -> bool:
        """Whether it is a JWT, and so a link of a chain."""
        return self.id != self.name


class User(msgspec.Struct):
    """A user as the server would take it now, or as it came to a login."""

    id: str
    user: str
    account: str
    method: str
    issuer: str = ""  # the key of its account
    role: str = ""
    valid: tuple[float, float] | None = None  # from and until, in tape seconds
    connections: int = 0
    answer: str = ""  # of a login
    fault: Fault | None = None


class Trust(msgspec.Struct):
    """The Snap "trust"."""

    server: str = ""
    operator: Account | None = None
    accounts: list[Account] = []
    users: list[User] = []


class Row(msgspec.Struct):
    """A user, its account, and its last login."""

    user: User
    account: Account
    login: User | None

    @property
    def key(self) -> str:
        """Of its mark."""
        return f"user/{self.user.id}"

    @property
    def name(self) -> str:
        """A token has none."""
        return self.user.user or "(no name)"

    @property
    def fault(self) -> Fault | None:
        """What keeps it out: the first broken link, or else what was wrong with its last connection."""
        last = self.login.fault if self.login else None
        return (
            self.account.fault
            or self.user.fault
            or (last if last and last.label in _OF_A_CONNECTION else None)
        )

    @property
    def refused(self) -> bool:
        """Whether its last login was refused, and that is not known to be mended."""
        return bool(self.login and self.login.answer and (self.fault or not self.login.fault))

    @property
    def outcome(self) -> str:
        """What its client saw."""
        if self.login and self.refused:
            return self.login.answer
        if self.user.connections:
            return "connected"
        return "none seen" if self.login is None else "refused earlier" if self.login.answer else "accepted"


Branch = tuple[Account, list[Row]]


class State(ViewState):
    """`of` names accounts."""

    trust: Trust = msgspec.field(default_factory=Trust)
    logins: dict[str, User] = {}  # the newest last

    def branches(self) -> list[Branch]:
        """Each account with its users; first those that the server has."""
        found: dict[str, Branch] = {one.id: (one, []) for one in self.trust.accounts}
        known = {one.id for one in self.trust.users}
        for user in [*self.trust.users, *(one for one in self.logins.values() if one.id not in known)]:
            key = user.issuer or next(
                (one.id for one in self.trust.accounts if one.name == user.account != ""), user.account
            )
            account, rows = found.setdefault(key, (Account(key, user.account, kept=bool(key)), []))
            rows.append(Row(user, account, self.logins.get(user.id)))
        wanted = [
            (account, sorted(rows, key=lambda row: row.name))
            for account, rows in found.values()
            if (account.name in self.of if self.of else rows or not account.own)
        ]
        return sorted(wanted, key=lambda branch: (not branch[0].signed, not branch[0].kept, branch[0].name))

    def rows(self) -> list[Row]:
        """All users."""
        return [row for _, rows in self.branches() for row in rows]

    def row(self, name: str) -> Row | None:
        """The first user of that name."""
        return next((row for row in self.rows() if row.name == name), None)

    def shown(self) -> list[Branch]:
        """As many as a picture has room for; what is broken is left out last."""
        branches = self.branches()
        urgent = sorted(branches, key=lambda one: not (one[0].fault or any(row.fault for row in one[1])))
        return [
            (account, sorted(sorted(rows, key=lambda row: not row.fault)[:USERS], key=rows.index))
            for account, rows in sorted(urgent[:ACCOUNTS], key=branches.index)
        ]


def start(of: tuple[str, ...]) -> State:
    """Before any event."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take the newest word."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "trust":
        state.trust = msgspec.convert(event.data, Trust)
    elif isinstance(event, Snap) and event.what == "login":
        login = msgspec.convert(event.data, User)
        state.logins.pop(login.id, None)
        state.logins[login.id] = login
        if len(state.logins) > LOGINS:
            del state.logins[next(iter(state.logins))]
