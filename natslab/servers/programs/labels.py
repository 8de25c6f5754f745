"""Give a snippet and its connections the names that the user chose, before their reports reach the tape.

The client proxy labels them `snippet2`, `snippet2+2` and so on. Those labels remain valid as aliases.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable
from typing import NamedTuple

from msgspec.structs import replace

from natslab.clients import records
from natslab.clients.registry import ClientRegistry

_MAX_HELD = 100  # reports that wait for a name


class Naming(NamedTuple):
    """The names for a program's connections, in order of precedence. Each is "" if there is none.

    Attributes
    ----------
    given: the name for all of them.
    convert: returns the name for a connection, given the untrusted name in its CONNECT.
    file: the name for a connection that has none.
    """

    given: str
    convert: Callable[[str], str]
    file: str


class Labels:
    """Relabels the reports of the program `alias`. Use it on natslab's loop.

    A name that `is_taken` by another program, or that a client has, gets #2, #3 and so on. The program's
    further connections with one name get +2, +3 and so on.

    Attributes
    ----------
    program: the program's own label, which is that of its first connection. It is "" until the program
        connects, or until something else about it must go onto the tape.
    """

    def __init__(
        self, alias: str, naming: Naming, registry: ClientRegistry, is_taken: Callable[[str], bool]
    ) -> None:
        self.alias, self.naming, self.program = alias, naming, ""
        self._registry, self._is_taken = registry, is_taken
        self._name = ""  # from which `program` was made
        self._by_name: dict[str, str] = {}
        self._owned = {alias}  # every label so far, without its +2
        self._reserved = {alias}  # those among them that no client can take now
        self._by_alias: dict[str, str] = {}
        self._numbers: dict[str, int] = {}  # of the latest connection with each alias
        self._open: dict[int, str] = {}  # labels by connection number
        self._held: list[records.Report] = []

    def has(self, label: str) -> bool:
        """Return whether the program or one of its connections has had this label."""
        return label.partition("+")[0] in self._owned

    def holds(self, label: str) -> bool:
        """Return whether the program has reserved this label, which it does only while it runs."""
        return label.partition("+")[0] in self._reserved

    def free(self) -> None:
        """Let other clients take the program's labels."""
        self._registry.free_labels(self._reserved - {self.alias})
        self._reserved = {self.alias}

    def relabel(self, report: records.Report) -> list[records.Report]:
        """Return the reports that can go onto the tape now, with their labels.

        The program's start and a connection's first frames precede its name, and are held back until then.
        """
        if isinstance(report, records.Connection):
            return self._relabel_connection(report)
        if isinstance(report, records.Note) and report.kind in ("program", "settings named"):
            return self._relabel_note(report)
        if isinstance(report, records.Captured) and self._numbers.get(report.client) != report.connection:
            self._held.append(report)
            is_handshake = not report.sent or report.data[:7].upper() == b"CONNECT"
            return [] if is_handshake and len(self._held) < _MAX_HELD else self.release(report.at)
        return [self._rename(report)]

    def release(self, at: float) -> list[records.Report]:
        """Stop waiting for a connection's name, and return the reports that were held back until `at`."""
        self._name_program(self.naming.given or self.naming.file)
        held, self._held = self._held, []
        for frame in held:
            # A connection that closed without a CONNECT may have left its alias to a later one.
            if isinstance(frame, records.Captured) and frame.connection > self._numbers.get(frame.client, -1):
                self._numbers[frame.client] = frame.connection
                self._by_alias.pop(frame.client, None)
        return [self._rename(replace(report, at=at)) for report in held]

    def _relabel_note(self, note: records.Note) -> list[records.Report]:
        state = note.data.get("state", "started")
        if state == "started" and not (self.program or self.naming.given):
            self._held.append(note)
            return []
        if state == "started" and note.kind == "program" and self.program:
            self.program = self._reserve(self._name)  # a client may have taken its label since it exited
        reports = [*self.release(note.at), self._rename(note)]
        if state == "exited":
            self.free()
        return reports

    def _relabel_connection(self, report: records.Connection) -> list[records.Report]:
        notes: list[records.Report] = []
        frames: list[records.Report] = []
        if report.state == "open" and report.no not in self._open:
            self._name_connection(report)
            held, self._held = self._held, []
            for each in held:
                if not isinstance(each, records.Captured):
                    notes.append(each)
                else:
                    (frames if each.connection == report.no else self._held).append(each)
        label = self._by_alias.get(report.client, report.client)
        if report.state != "open":
            self._open.pop(report.no, None)
        program = "" if label.partition("+")[0] == self.program else self.program
        alias = "" if label == report.client else report.client
        at = frames[0].at if frames else report.at
        notes = [self._rename(replace(note, at=at)) for note in notes]
        frames = [self._rename(frame) for frame in frames]
        report = replace(report, client=label, program=program, alias=alias)
        # A view that is filtered by an alias must learn it before the first frame.
        return [*notes, replace(report, at=at), *frames] if alias else [*notes, *frames, report]

    def _name_connection(self, report: records.Connection) -> None:
        self._registry.forget_external(report.server, report.cid)  # monitoring may have seen it first
        name = self.naming.given or self.naming.convert(report.name) or self.naming.file
        self._name_program(name)
        first = self._reserve(name) if name else self.program
        labels = itertools.chain([first], (f"{first}+{n}" for n in itertools.count(2)))
        taken = set(self._open.values())
        label = next(label for label in labels if label not in taken)
        if first == self.alias and report.client not in taken:  # it has no name, and needs no alias
            label = report.client
        self._open[report.no] = self._by_alias[report.client] = label
        self._numbers[report.client] = report.no

    def _name_program(self, name: str) -> None:
        if not self.program:
            self._name, self.program = name, self._reserve(name)

    def _reserve(self, name: str) -> str:
        """Return the program's label for `name`, and reserve it; for "", return its alias."""
        earlier = self._by_name.get(name, "") if name else self.alias
        if earlier in self._reserved:
            return earlier
        labels = itertools.chain([earlier or name], (f"{name}#{n}" for n in itertools.count(2)))
        label = next(each for each in labels if not self._is_taken(each) and self._try_to_reserve(each))
        self._by_name[name] = label
        return label

    def _try_to_reserve(self, label: str) -> bool:
        if is_free := self._registry.reserve_labels([label]):
            self._owned.add(label)
            self._reserved.add(label)
        return is_free

    def _rename(self, report: records.Report) -> records.Report:
        if isinstance(report, records.Note) and report.kind in ("program", "settings named"):
            alias = {"alias": self.alias} if report.kind == "program" and self.program != self.alias else {}
            return replace(report, client=self.program, data=report.data | alias)
        label = self._by_alias.get(report.client) or report.client.replace(self.alias, self.program, 1)
        return report if label == report.client else replace(report, client=label)
