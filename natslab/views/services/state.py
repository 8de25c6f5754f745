"""What the services view knows, and which part of it has room in a picture."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from statistics import median
from typing import Literal, NamedTuple

import msgspec

from natslab._util.text import natural
from natslab.tape.subject import overlaps
from natslab.views._contract import ViewState

INSTANCES, ENDPOINTS, CELLS = 8, 4, 36  # drawn: of a service alone, and endpoints of instances in all


class Endpoint(msgspec.Struct, kw_only=True):
    """One endpoint of one instance: what it counted itself, and what its client was seen to do."""

    queue: str = ""
    sid: int = 0  # of its subscription, on a client of the lab
    num_requests: int = 0
    num_errors: int = 0
    processing_time: int = 0  # nanoseconds
    arrived: int = 0
    answered: int = 0
    failed: int = 0  # answers with an error in their headers
    last_error: str = ""
    open: dict[str, list[float]] = {}  # reply subject -> when its requests arrived
    answers: list[tuple[float, bool]] = []  # the newest: seconds since the request arrived, and if an error

    @property
    def requests(self) -> int:
        """How many it got; its own counter lacks those that wait."""
        return max(self.num_requests, self.arrived)

    @property
    def errors(self) -> int:
        """How many answers were errors; nats-py's counter lacks those of `respond_error`."""
        return max(self.num_errors, self.failed)

    @property
    def unanswered(self) -> int:
        """Requests that were seen to arrive and have no answer."""
        return sum(map(len, self.open.values()))

    @property
    def latency(self) -> float:
        """Seconds: the median of the newest answers; where none was seen, the mean that it reports; or 0."""
        if self.answers:
            return median(took for took, _ in self.answers)
        return self.processing_time / 1e9 / max(1, self.num_requests)


class Instance(msgspec.Struct, kw_only=True):
    """One running copy of a service."""

    key: str
    service: str
    name: str  # its client; where that is not known, the end of its id
    version: str = ""
    gone: Literal["", "stopped", "died", "silent"] = ""
    endpoints: dict[str, Endpoint] = {}  # by subject


class State(ViewState, kw_only=True):
    """The instances by id."""

    instances: dict[str, Instance] = {}
    on: dict[str, list[str]] = {}  # connected client -> ids of its instances
    seen: int = 0  # instances so far

    @property
    def services(self) -> dict[str, list[Instance]]:
        """The instances of each service, by version and name."""
        out: dict[str, list[Instance]] = {}
        for one in sorted(
            self.instances.values(), key=lambda i: (i.service, natural(i.version), natural(i.name))
        ):
            out.setdefault(one.service, []).append(one)
        return out


def start(of: tuple[str, ...]) -> State:
    """`of`: names of services or instances, or subjects of endpoints."""
    return State(of=of)


def endpoints(instances: Iterable[Instance]) -> list[Endpoint]:
    """The endpoints of all of them."""
    return [endpoint for one in instances for endpoint in one.endpoints.values()]


class Hull(NamedTuple):
    """A service that the view is about, and what is drawn of it; no `rows`: nothing."""

    service: str
    instances: list[Instance]
    rows: list[Instance]
    subjects: list[str]


def hulls(state: State) -> list[Hull]:
    """Of too many instances those that run and have errors are drawn, of too many endpoints the busiest."""
    out, room = [], CELLS
    wanted = {
        service: instances
        for service, every in state.services.items()
        if (instances := [part for one in every if (part := _narrowed(one, state.of))])
    }
    most_rows, most_subjects = (
        (INSTANCES, ENDPOINTS) if len(wanted) == 1 else (INSTANCES // 2, ENDPOINTS // 2)
    )
    for service, instances in wanted.items():
        asked: Counter[str] = Counter()
        for one in instances:
            asked.update({subject: endpoint.requests for subject, endpoint in one.endpoints.items()})
        subjects = sorted(subject for subject, _ in asked.most_common(most_subjects))
        ranked = sorted(instances, key=lambda i: (bool(i.gone), not any(e.errors for e in endpoints([i]))))
        keys = {one.key for one in ranked[: min(most_rows, max(0, room) // max(1, len(subjects)))]}
        room -= (len(keys) + 2) * max(1, len(subjects))  # its head is as high as two rows
        out.append(Hull(service, instances, [one for one in instances if one.key in keys], subjects))
    return out


def _narrowed(one: Instance, of: tuple[str, ...]) -> Instance | None:
    if not of or one.service in of or one.name in of:
        return one
    kept = {subject: e for subject, e in one.endpoints.items() if any(overlaps(word, subject) for word in of)}
    return msgspec.structs.replace(one, endpoints=kept) if kept else None
