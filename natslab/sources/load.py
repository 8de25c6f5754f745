"""The load of each server over time, from the VARZ that is asked for anyway.

These figures change with every report, so they stay off the tape until a view wants them.
"""

from __future__ import annotations

from typing import Any

import msgspec

from natslab.tape.event import Snap
from natslab.tape.measurements import Reading, keep
from natslab.tape.tape import Tape

_SERVERS = 500  # whose past is kept; where names are made up at each start, there is no end of them


class Load:
    """Puts the Snap "load" on the tape, after `follow`."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._past: dict[str, list[Reading]] = {}
        self._followed = False

    def heard(self, reports: dict[str, dict[str, Any]]) -> None:
        """Take the VARZ that these servers have just given."""
        for server, varz in reports.items():
            if "mem" not in varz:
                continue  # it answered with an error
            reading = msgspec.convert({**varz, "t": self._tape.now()}, Reading)
            if self._followed:
                self._tell(server, [reading])
            elif server in self._past or len(self._past) < _SERVERS:
                keep(self._past.setdefault(server, []), reading)

    def follow(self) -> None:
        """Tell the recent past, and from now on each reading."""
        self._followed = True
        while self._past:
            self._tell(*self._past.popitem())

    def _tell(self, server: str, readings: list[Reading]) -> None:
        if not self._tape.over:
            data = {"readings": msgspec.to_builtins(readings)}
            self._tape.append(Snap(t=self._tape.now(), source="load", place=server, what="load", data=data))
