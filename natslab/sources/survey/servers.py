"""The servers of an attached NATS as events, from each round of reports."""

from __future__ import annotations

from typing import Literal

from natslab.sources.diagnosis.reports import Json, Round
from natslab.sources.diagnosis.servers import absent
from natslab.tape.event import Server
from natslab.tape.tape import Tape
from natslab.text import natural

_State = Literal["up", "down", "removed"]


class Servers:
    """Puts a Server on the tape when one answers for the first time, falls silent or is forgotten."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._told: dict[str, tuple[_State, str]] = {}  # name -> state, version

    def heard(self, now: Round) -> None:
        """Tell what has changed. When nobody answers it may be our connection: that says nothing of them."""
        if not now.servers:
            return
        away = absent(now)
        for name in sorted({*now.servers, *away, *self._told}, key=natural):
            if name in now.servers:
                self._tell(name, "up", now.servers[name])
            elif name in away:
                self._tell(name, "down", {"cluster": away[name].cluster})
            elif name not in now.silent:
                self._tell(name, "removed", {})
                del self._told[name]

    def _tell(self, name: str, state: _State, said: Json) -> None:
        version = said.get("ver", "")
        if self._told.get(name) != (state, version):
            self._told[name] = state, version
            self._tape.append(
                Server(
                    t=self._tape.now(),
                    source="survey",
                    place=name,
                    how="observed" if state == "up" else "inferred",
                    name=name,
                    state=state,
                    version=version,
                    why="" if state == "up" else "it does not answer",
                    cluster=said.get("cluster", ""),
                    domain=said.get("domain", ""),
                )
            )
