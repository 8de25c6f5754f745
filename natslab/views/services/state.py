"""The state of the services view, and the selection of what fits in the picture."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from statistics import median
from typing import Literal, NamedTuple

import msgspec

from natslab._util.text import natural_key
from natslab.tape.subject import overlaps
from natslab.views._contract import ViewState

# drawn: instances and endpoints of a single service; cells in total
MAX_INSTANCES, MAX_ENDPOINTS, MAX_CELLS = 8, 4, 36


class Endpoint(msgspec.Struct, kw_only=True):
    """One endpoint of one instance: its reported counters, and the traffic observed on its client."""

    queue: str = ""
    sid: int = 0  # its subscription id, if it runs on a lab client
    num_requests: int = 0
    num_errors: int = 0
    processing_time: int = 0  # nanoseconds
    arrived: int = 0
    answered: int = 0
    failed: int = 0  # replies with an error header
    last_error: str = ""
    open: dict[str, list[float]] = {}  # reply subject -> when its requests arrived
    has_more_open: bool = False  # some requests were only counted, or forgotten before their reply
    answers: list[tuple[float, bool]] = []  # the newest replies: (latency in seconds, is an error)

    @property
    def requests(self) -> int:
        """The number of requests received, including queued ones that its own counter omits."""
        return max(self.num_requests, self.arrived)

    @property
    def errors(self) -> int:
        """The number of error replies, including those from `respond_error` that nats-py does not count."""
        return max(self.num_errors, self.failed)

    @property
    def unanswered(self) -> int:
        """The number of requests that were seen to arrive and have no reply yet."""
        return sum(map(len, self.open.values()))

    @property
    def may_have_more_unanswered(self) -> bool:
        """Whether `unanswered` is a lower bound: not all requests were matched, or counted as handled."""
        return self.has_more_open and self.num_requests < self.arrived

    @property
    def latency(self) -> float:
        """The median latency of the newest replies in seconds; else the reported mean; else 0."""
        if self.answers:
            return median(seconds for seconds, _ in self.answers)
        return self.processing_time / 1e9 / max(1, self.num_requests)


class Instance(msgspec.Struct, kw_only=True):
    """One instance of a service; `gone` is how it ended, or "" while it runs."""

    key: str
    service: str
    name: str  # its client's name, or else the end of its id
    version: str = ""
    gone: Literal["", "stopped", "died", "silent"] = ""
    endpoints: dict[str, Endpoint] = {}  # by subject


class State(ViewState, kw_only=True):
    """The service instances by id, including recently ended ones."""

    instances: dict[str, Instance] = {}
    on: dict[str, list[str]] = {}  # connected client -> ids of its instances
    seen: int = 0  # instances so far
    has_forgotten: bool = False  # ended instances that pass the filter were evicted: totals are lower bounds

    @property
    def services(self) -> dict[str, list[Instance]]:
        """The instances of each service, sorted by version and name."""
        by_service: dict[str, list[Instance]] = {}
        for instance in sorted(
            self.instances.values(), key=lambda i: (i.service, natural_key(i.version), natural_key(i.name))
        ):
            by_service.setdefault(instance.service, []).append(instance)
        return by_service


def start(of: tuple[str, ...]) -> State:
    """Return an empty state filtered by service name, instance name or endpoint subject; () shows all."""
    return State(of=of)


def endpoints_of(instances: Iterable[Instance]) -> list[Endpoint]:
    """Return the endpoints of all the given instances as one list."""
    return [endpoint for instance in instances for endpoint in instance.endpoints.values()]


class ServicePanel(NamedTuple):
    """A service's matching `instances`, and the `rows` and endpoint `subjects` drawn; no rows: not drawn."""

    service: str
    instances: list[Instance]
    rows: list[Instance]
    subjects: list[str]


def select_services(state: State) -> list[ServicePanel]:
    """Return a panel for each service that passes the filter, with the rows and endpoints that fit.

    Running instances, instances with errors and the busiest endpoints are preferred.
    """
    panels, free_cells = [], MAX_CELLS
    wanted = {
        service: instances
        for service, unfiltered in state.services.items()
        if (instances := [match for instance in unfiltered if (match := filter_instance(instance, state.of))])
    }
    max_rows, max_subjects = (
        (MAX_INSTANCES, MAX_ENDPOINTS) if len(wanted) == 1 else (MAX_INSTANCES // 2, MAX_ENDPOINTS // 2)
    )
    for service, instances in wanted.items():
        requests: Counter[str] = Counter()
        for instance in instances:
            requests.update({subject: endpoint.requests for subject, endpoint in instance.endpoints.items()})
        subjects = sorted(subject for subject, _ in requests.most_common(max_subjects))
        ranked = sorted(instances, key=lambda i: (bool(i.gone), not any(e.errors for e in endpoints_of([i]))))
        keys = {
            instance.key for instance in ranked[: min(max_rows, max(0, free_cells) // max(1, len(subjects)))]
        }
        free_cells -= (len(keys) + 2) * max(1, len(subjects))  # its heading takes two rows
        panels.append(
            ServicePanel(
                service, instances, [instance for instance in instances if instance.key in keys], subjects
            )
        )
    return panels


def filter_instance(instance: Instance, of: tuple[str, ...]) -> Instance | None:
    """Return the instance if `of` selects it, a copy with only the matching endpoints, or None."""
    if not of or instance.service in of or instance.name in of:
        return instance
    kept = {
        subject: e
        for subject, e in instance.endpoints.items()
        if any(overlaps(pattern, subject) for pattern in of)
    }
    return msgspec.structs.replace(instance, endpoints=kept) if kept else None
