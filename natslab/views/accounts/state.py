"""What the accounts view knows: exports, imports, and what became of traced messages."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from natslab.tape.subject import overlaps
from natslab.views._contract import ViewState

ROWS = 12  # that a picture has room for
UNIMPORTED = "exported, nobody imports it"


class Import(msgspec.Struct):
    """A gap in a border. `subject` is the exporter's name for it, `local` the importer's."""

    kind: str  # stream or service
    exporter: str
    subject: str
    local: str
    importer: str
    count: int = 0
    last: float = 0.0  # tape seconds

    @property
    def key(self) -> str:
        """That of its mark."""
        return f"import/{self.importer} {self.local} {self.kind} {self.exporter} {self.subject}"


class Stop(msgspec.Struct):
    """Messages on one subject that stayed in their account, for one reason."""

    account: str
    subject: str
    why: str
    count: int = 0

    @property
    def key(self) -> str:
        """That of its mark."""
        return f"stop/{self.account} {self.subject} {self.why}"


class Trace(msgspec.Struct):
    """A message under way: the accounts that it has been in, and the keys of the imports that it took."""

    subject: str
    accounts: list[str]
    imports: list[str] = []


class State(ViewState, kw_only=True):
    """All accounts, or the borders of those that `of` names."""

    exports: dict[str, list[tuple[str, str]]] = {}  # every account -> kind and subject of each
    imports: dict[str, Import] = {}
    stops: dict[str, Stop] = {}  # the newest last
    traces: dict[str, Trace] = {}
    newest: str = ""  # key of the import or stop of the newest message
    untraced: int = 0

    def crossed(self, importer: str, local: str) -> int:
        """How many traced messages took that import."""
        return sum(
            one.count for one in self.imports.values() if (one.importer, one.local) == (importer, local)
        )

    def stayed(self, account: str, subject: str) -> int:
        """How many traced messages on that subject never left the account."""
        return sum(
            one.count for one in self.stops.values() if (one.account, one.subject) == (account, subject)
        )


def start(of: tuple[str, ...] = ()) -> State:
    """`of`: accounts; without any, all."""
    return State(of=of)


class Shown(NamedTuple):
    """The rows of each border, by the accounts to its left and right ("": all others); how many more."""

    borders: dict[tuple[str, str], list[Import | Stop]]
    more: int

    @property
    def rows(self) -> list[Import | Stop]:
        """Of all borders."""
        return [row for rows in self.borders.values() for row in rows]


def shown(state: State) -> Shown:
    """What has room: the newest message's row, then imports, then the newest stops."""
    wanted = set(state.of or state.exports)
    rows: list[Import | Stop] = [
        one for one in state.imports.values() if wanted & {one.exporter, one.importer}
    ]
    rows += [one for one in (*reversed(state.stops.values()), *_idle(state)) if one.account in wanted]
    kept = sorted(rows, key=lambda row: row.key != state.newest)[:ROWS]
    borders: dict[tuple[str, str], list[Import | Stop]] = {}
    for row in sorted(kept, key=lambda row: row.key):  # imports first
        if isinstance(row, Import):
            pair = row.exporter, row.importer
            pair = pair[::-1] if pair[::-1] in borders else pair
        else:
            pair = next((one for one in borders if row.account in one), (row.account, ""))
        borders.setdefault(pair, []).append(row)
    return Shown(borders, len(rows) - len(kept))


def _idle(state: State) -> list[Stop]:
    """Exports that nobody imports, and to which nothing was published."""
    used = [(one.exporter, one.subject) for one in state.imports.values()]
    used += [(one.account, one.subject) for one in state.stops.values() if one.why == UNIMPORTED]
    return [
        Stop(account, subject, UNIMPORTED)
        for account, exports in state.exports.items()
        for subject in dict.fromkeys(subject for _, subject in exports)
        if not any(name == account and overlaps(subject, other) for name, other in used)
    ]
