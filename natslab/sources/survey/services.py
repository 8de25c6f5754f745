"""The services of an attached NATS as a Snap: their answers to $SRV.STATS, without data of their own."""

from __future__ import annotations

from natslab.sources.diagnosis.reports import Json, Round
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

FEW = 50  # endpoints that are told in each round; of more, one a second

_ENDPOINT = ("subject", "queue_group", "num_requests", "num_errors", "processing_time", "last_error")


class Services:
    """Puts the Snap "services" on the tape when an instance came or went, or counts have changed."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._told: dict[str, Json] = {}
        self._due = 0.0

    def heard(self, now: Round) -> None:
        """Tell what has changed."""
        if not now.services and not now.complete:
            return  # it may be our connection
        found = {id: _statistics(entry.info) for id, entry in sorted(now.services.items())}
        t = self._tape.now()
        if found.keys() != self._told.keys() or (found != self._told and t >= self._due):
            endpoints = sum(len(one["endpoints"]) for one in found.values())
            self._told, self._due = found, t + endpoints - FEW
            self._tape.append(
                Snap(t=t, source="survey", what="services", data={"instances": [*found.values()]})
            )


def _statistics(said: Json) -> Json:
    endpoints = [{key: one[key] for key in _ENDPOINT if one.get(key)} for one in said.get("endpoints") or []]
    return {key: said.get(key, "") for key in ("name", "id", "version")} | {"endpoints": endpoints}
