"""The state of the accounts view: exports, imports, and the outcome of traced messages."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from natslab.tape.event import Hop
from natslab.tape.subject import overlaps
from natslab.views._contract import ViewState

MAX_ROWS = 12  # rows that fit in the picture
UNIMPORTED = "exported, nobody imports it"


class Import(msgspec.Struct):
    """An import and its message count; `subject` is the exporter's subject, `local` the importer's."""

    kind: str  # stream or service
    exporter: str
    subject: str
    local: str
    importer: str
    count: int = 0
    last: float = 0.0  # tape time of the last crossing

    @property
    def key(self) -> str:
        """The key of the import's mark."""
        return f"import/{self.importer} {self.local} {self.kind} {self.exporter} {self.subject}"


class Stop(msgspec.Struct):
    """The messages on one subject that stayed in their account for the reason `why`."""

    account: str
    subject: str
    why: str
    count: int = 0
    is_exact: bool = True  # False if an earlier count of it may have been forgotten

    @property
    def key(self) -> str:
        """The key of this row's mark."""
        return f"stop/{self.account} {self.subject} {self.why}"


class Trace(msgspec.Struct):
    """A message being traced: the accounts it has been in, and the keys of the imports it crossed."""

    subject: str
    accounts: list[str]
    imports: list[str] = []
    hops: list[Hop] = []  # all but the deliveries to clients


class State(ViewState, kw_only=True):
    """The exports, imports and message counts of all accounts; `of` selects the accounts shown."""

    exports: dict[str, list[tuple[str, str]]] = {}  # account -> (kind, subject) of each export
    imports: dict[str, Import] = {}
    stops: dict[str, Stop] = {}  # the newest last
    traces: dict[str, Trace] = {}
    newest: str = ""  # key of the import or stop of the newest message
    untraced: int = 0  # including those whose trace was not awaited
    has_forgotten: bool = False  # an older stop was evicted

    def crossed(self, importer: str, local: str) -> int:
        """Return how many traced messages crossed the import with this importer and local subject."""
        return sum(
            imp.count for imp in self.imports.values() if (imp.importer, imp.local) == (importer, local)
        )

    def stayed(self, account: str, subject: str) -> int:
        """Return how many traced messages on `subject` never left `account`."""
        return sum(
            stop.count for stop in self.stops.values() if (stop.account, stop.subject) == (account, subject)
        )


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state that shows the accounts in `of`; () shows all accounts."""
    return State(of=of)


class VisibleRows(NamedTuple):
    """The rows to draw, by (left, right) account pair with "" for all others; `more` counts the omitted."""

    borders: dict[tuple[str, str], list[Import | Stop]]
    more: int

    @property
    def rows(self) -> list[Import | Stop]:
        """The rows of all account pairs as one list."""
        return [row for rows in self.borders.values() for row in rows]


def select_rows(state: State) -> VisibleRows:
    """Return the rows that fit, preferring the newest message's row, then imports, then recent stops."""
    wanted = set(state.of or state.exports)
    rows: list[Import | Stop] = [
        imp for imp in state.imports.values() if wanted & {imp.exporter, imp.importer}
    ]
    rows += [
        stop for stop in (*reversed(state.stops.values()), *_unused_exports(state)) if stop.account in wanted
    ]
    kept = sorted(rows, key=lambda row: row.key != state.newest)[:MAX_ROWS]
    borders: dict[tuple[str, str], list[Import | Stop]] = {}
    for row in sorted(kept, key=lambda row: row.key):  # imports first
        if isinstance(row, Import):
            pair = row.exporter, row.importer
            pair = pair[::-1] if pair[::-1] in borders else pair
        else:
            pair = next((names for names in borders if row.account in names), (row.account, ""))
        borders.setdefault(pair, []).append(row)
    return VisibleRows(borders, len(rows) - len(kept))


def _unused_exports(state: State) -> list[Stop]:
    """Return a Stop with a count of 0 for each export that is neither imported nor published to."""
    used: dict[str, set[str]] = {}
    for imp in state.imports.values():
        used.setdefault(imp.exporter, set()).add(imp.subject)
    for stop in state.stops.values():
        if stop.why == UNIMPORTED:
            used.setdefault(stop.account, set()).add(stop.subject)
    return [
        Stop(account, subject, UNIMPORTED, is_exact=not state.has_forgotten)
        for account, exports in state.exports.items()
        for subject in dict.fromkeys(subject for _, subject in exports)
        if not any(overlaps(subject, other) for other in used.get(account, ()))
    ]
