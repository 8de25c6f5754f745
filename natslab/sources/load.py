"""The load of each server over time, taken from the VARZ reports that are polled anyway.

These figures change with every report, so they stay off the tape until a view needs them.
"""

from __future__ import annotations

from typing import Any

import msgspec

from natslab.tape.event import Snap
from natslab.tape.measurements import Reading, append_reading
from natslab.tape.tape import Tape

_MAX_SERVERS = 500  # with a history; names generated at each start would otherwise grow without bound


class LoadSource:
    """Buffers server load readings; after `enable`, appends them to the tape as the Snap "load"."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._history: dict[str, list[Reading]] = {}
        self._enabled = False

    def add_reports(self, reports: dict[str, dict[str, Any]]) -> None:
        """Take a reading from each {server: VARZ}; append it to the tape if enabled, else buffer it.

        Error replies are skipped, and at most _MAX_SERVERS servers are buffered.
        """
        for server, varz in reports.items():
            if "mem" not in varz:
                continue  # an error reply
            reading = msgspec.convert({**varz, "t": self._tape.now()}, Reading)
            if self._enabled:
                self._emit(server, [reading])
            elif server in self._history or len(self._history) < _MAX_SERVERS:
                append_reading(self._history.setdefault(server, []), reading)

    def enable(self) -> None:
        """Move the buffered readings to the tape, and from now on append every new reading."""
        self._enabled = True
        while self._history:
            self._emit(*self._history.popitem())

    def _emit(self, server: str, readings: list[Reading]) -> None:
        """Append one server's readings as a Snap "load", unless the tape is closed."""
        if not self._tape.over:
            data = {"readings": msgspec.to_builtins(readings)}
            self._tape.append(Snap(t=self._tape.now(), source="load", place=server, what="load", data=data))
