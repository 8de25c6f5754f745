"""Turn the $SRV.STATS replies of an attached system's services into a Snap, without their custom data."""

from __future__ import annotations

from natslab.operations.doctor.reports import Json, PollResult
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

FREE_ENDPOINTS = 50  # each endpoint beyond this delays the next Snap of changed counts by a second

_ENDPOINT = ("subject", "queue_group", "num_requests", "num_errors", "processing_time", "last_error")


class ServiceEvents:
    """Appends the Snap "services" when a service instance appears or disappears, or its counts change."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._emitted: dict[str, Json] = {}
        self._due = 0.0

    def on_poll(self, poll: PollResult) -> None:
        """Append a Snap "services" if the instances changed, or their counts did and the next Snap is due.

        An incomplete poll without services is ignored.
        """
        if not poll.services and not poll.complete:
            return  # it may be our connection
        instances = {id: _summarize_stats(entry.info) for id, entry in sorted(poll.services.items())}
        t = self._tape.now()
        if instances.keys() != self._emitted.keys() or (instances != self._emitted and t >= self._due):
            endpoints = sum(len(instance["endpoints"]) for instance in instances.values())
            self._emitted, self._due = instances, t + endpoints - FREE_ENDPOINTS
            self._tape.append(
                Snap(t=t, source="survey", what="services", data={"instances": [*instances.values()]})
            )


def _summarize_stats(reply: Json) -> Json:
    """Return the name, id, version and non-empty endpoint counters in a $SRV.STATS reply."""
    endpoints = [
        {key: stats[key] for key in _ENDPOINT if stats.get(key)} for stats in reply.get("endpoints") or []
    ]
    return {key: reply.get(key, "") for key in ("name", "id", "version")} | {"endpoints": endpoints}
