"""The text of the services view: its headline, the note below it, and the table."""

from __future__ import annotations

from collections.abc import Iterator
from statistics import median

from natslab._util.text import format_int, format_wait, pluralize, spell_number
from natslab.drawing.text import join_note, short_name
from natslab.tape.observations import Observation
from natslab.tape.subject import matches
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views._faults import is_fault
from natslab.views.services.state import (
    Endpoint,
    Instance,
    ServicePanel,
    State,
    endpoints_of,
    filter_instance,
    select_services,
)

# Versions are compared from this many requests on, and must differ by this many seconds.
MIN_REQUESTS, MIN_DIFFERENCE = 10, 0.002
_BY_SUBJECT = frozenset((
    "requested", "published", "replied", "late reply", "timeout", "no responders", "error reply", "unhandled",
))  # fmt: skip


def format_latency(endpoint: Endpoint) -> str:
    """Return an endpoint's latency, e.g. "median 3.1 ms" or "mean 3.1 ms"; "" if it is unknown."""
    kind = "median" if endpoint.answers else "mean"
    return f"{kind} {format_wait(round(endpoint.latency * 1e9))}" if endpoint.latency else ""


def _sum_counts(stats: list[Endpoint]) -> tuple[int, int, int]:
    """Return the endpoints' total requests, errors and unanswered requests."""
    return sum(e.requests for e in stats), sum(e.errors for e in stats), sum(e.unanswered for e in stats)


def format_state(instance: Instance) -> str:
    """Return the label for an instance's state, e.g. "running" or "stopped"."""
    return {"": "running", "silent": "not responding"}.get(instance.gone, instance.gone)


def format_counts(stats: list[Endpoint]) -> str:
    """Return the endpoints' total requests and errors, e.g. "13 requests, 1 error"."""
    requests, errors, _ = _sum_counts(stats)
    return f"{pluralize(requests, 'request')}, {pluralize(errors, 'error') if errors else 'no errors'}"


def _format_running(state: State, instances: list[Instance]) -> str:
    """Return how many instances are running, e.g. "3 instances" or "2 of 3 instances"."""
    alive = sum(not instance.gone for instance in instances)
    if alive == len(instances):
        return pluralize(alive, "instance")
    return f"{alive} of {Count(len(instances), not state.has_forgotten).format('instance')}"


def describe(state: State) -> tuple[str, str]:
    """Return a headline with the number of instances, and a note on anomalies and requests.

    Without services, say so and give a hint.
    """
    services = select_services(state)
    if not services:
        nothing = "No matching service was found." if state.of else "No services were found."
        if state.is_attached:
            return (
                nothing,
                "Services are found through $SRV.STATS in their account. For plain responders: %natslab "
                "view routing",
            )
        return describe_outage(state) or nothing, "" if describe_outage(
            state
        ) else "To start one: %nats service serve demo"
    instances = [instance for hull in services for instance in hull.instances]
    subject = (
        f"{short_name(services[0].service)} is running"
        if len(services) == 1
        else f"{len(services)} services are running"
    )
    sentence, stats = f"{subject} on {_format_running(state, instances)}.", endpoints_of(instances)
    running = sum(any(not instance.gone for instance in hull.instances) for hull in services)
    total = Count(len(services), not state.has_forgotten).format("service")
    if running < len(services) > 1:
        verb = "is" if running == 1 else "are"
        sentence = f"{running} of {total} {verb} running, on {_format_running(state, instances)}."
    lead = "Without the earliest instances" if state.has_forgotten else "So far"
    totals = f"{lead}: {format_counts(stats)}." if stats else ""
    notes = [
        note
        for find in (
            _warn_queue_groups,
            _warn_slow_version,
            _warn_ended,
            _describe_errors,
            _describe_versions,
        )
        for hull in services
        for note in find(hull)
    ]
    return sentence, join_note(
        [describe_staleness(state), _stats_hint(state, instances), *dict.fromkeys(notes), totals]
    )


def _stats_hint(state: State, instances: list[Instance]) -> str:
    """Return a hint about $SRV.STATS access if an external system's instances have no stats, else ""."""
    if state.is_attached and not endpoints_of(instances):
        return "Reading their stats requires a user in their account who may send requests to $SRV.STATS."
    return ""


def _warn_queue_groups(hull: ServicePanel) -> Iterator[str]:
    """Yield a warning for each endpoint that running instances serve in different queue groups."""
    for subject in hull.subjects:
        serving = [
            instance for instance in hull.instances if not instance.gone and subject in instance.endpoints
        ]
        if len({instance.endpoints[subject].queue for instance in serving} - {""}) > 1:
            yield (
                f"{short_name(subject)} has several queue groups, and each of them receives every request."
            )


def _warn_slow_version(hull: ServicePanel) -> Iterator[str]:
    """Yield a warning for each endpoint on which one version is over twice as slow as another."""
    for subject in hull.subjects:
        times: dict[str, list[float]] = {}
        for instance in hull.rows:
            if (e := instance.endpoints.get(subject)) and e.requests >= MIN_REQUESTS and e.latency:
                times.setdefault(short_name(instance.version), []).append(e.latency)
        if ranked := sorted((median(latencies), version) for version, latencies in times.items()):
            (fastest, fast), (slowest, slow) = ranked[0], ranked[-1]
            if slowest > max(2 * fastest, fastest + MIN_DIFFERENCE):
                yield f"{short_name(hull.service)} {slow} takes more than twice as long as {fast}."


def _describe_versions(hull: ServicePanel) -> Iterator[str]:
    """Yield a sentence on the newest version's share, if it is in one queue group with older ones."""
    versions = [instance.version for instance in hull.rows]
    queues = {endpoint.queue for endpoint in endpoints_of(hull.rows)}
    is_whole = len(hull.rows) == len(hull.instances) and not any(row.gone for row in hull.rows)
    if is_whole and len(set(versions)) > 1 and len(queues) == 1 and all(queues):
        share = f"{spell_number(versions.count(versions[-1]))} of {spell_number(len(versions))}"
        yield f"Version {short_name(versions[-1])} runs on {share} instances, which share requests at random."


def _warn_ended(hull: ServicePanel) -> Iterator[str]:
    """Yield a sentence for each drawn instance that went silent, died or left requests unanswered."""
    has_unanswered = any(e.unanswered for e in endpoints_of(row for row in hull.rows if row.gone))
    for instance in hull.rows:
        name = short_name(instance.name)
        if instance.gone == "silent":
            yield f"{name} is no longer responding."
        elif instance.gone and any(e.unanswered for e in endpoints_of([instance])):
            yield f"{name} {instance.gone} before replying to all the requests it had received."
        elif instance.gone == "died":
            yield f"{name} died."
        elif any(e.may_have_more_unanswered for e in endpoints_of([instance])):
            continue
        elif instance.gone and any(e.answered for e in endpoints_of([instance])) and has_unanswered:
            yield f"{name} replied to all before stopping."


def _describe_errors(hull: ServicePanel) -> Iterator[str]:
    """Yield a sentence with the last error of each drawn endpoint that has one."""
    for row in hull.rows:
        for subject in hull.subjects:
            if (e := row.endpoints.get(subject)) and e.last_error:
                yield f"Last error from {short_name(row.name)}: {short_name(e.last_error, 50).rstrip('.')}."


def format_omitted(services: list[ServicePanel]) -> str:
    """Return what is not drawn, e.g. "and 2 more instances, 1 more endpoint"; "" if all is drawn."""
    instances = sum(len(hull.instances) - len(hull.rows) for hull in services)
    subjects = sum(
        len({s for instance in hull.rows for s in instance.endpoints} - {*hull.subjects}) for hull in services
    )
    parts = [
        pluralize(n, f"more {noun}") for n, noun in ((instances, "instance"), (subjects, "endpoint")) if n
    ]
    return f"and {', '.join(parts)}" if parts else ""


def table(state: State) -> Table:
    """Return a table with a row per drawn endpoint of each instance, and totals that include all."""
    columns = "service instance version state endpoint queue requests errors unanswered latency".split()
    result = Table([*columns, "last error"], [], [])
    services = select_services(state)
    for hull in services:
        for instance in hull.rows:
            cells = [instance.service, instance.name, instance.version, format_state(instance)]
            rows = {
                f"{instance.key}/{i}": [
                    *cells,
                    subject,
                    e.queue,
                    *_count_cells([e]),
                    format_latency(e),
                    e.last_error,
                ]
                for i, subject in enumerate(hull.subjects)
                if (e := instance.endpoints.get(subject))
            } or {instance.key: [*cells, *[""] * 7]}
            result.rows += rows.values()
            result.keys += rows
    if instances := [instance for hull in services for instance in hull.instances]:
        cells = [
            Count(len(services), not state.has_forgotten).format("service"),
            _format_running(state, instances),
        ]
        counts = _count_cells(endpoints_of(instances))
        if state.has_forgotten:
            counts = [text and f"at least {text.removeprefix('at least ')}" for text in counts]
        result.rows.append([*cells, *[""] * 4, *counts, "", ""])
        result.keys.append("all")
        result.apart.append("all")
    return result


def _count_cells(stats: list[Endpoint]) -> list[str]:
    """Return the total requests, errors and unanswered requests as table cells; "" where unknown."""
    requests, errors, unanswered = map(format_int, _sum_counts(stats)) if stats else ("", "", "")
    if any(e.may_have_more_unanswered for e in stats):
        unanswered = f"at least {unanswered}" if any(e.unanswered for e in stats) else ""
    return [requests, errors, unanswered if any(e.sid for e in stats) else ""]


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about the shown instances or their requests, or is a fault."""
    kind, subjects = observation.kind, observation.subjects
    instances = (match for each in state.instances.values() if (match := filter_instance(each, state.of)))
    if kind in _BY_SUBJECT:
        return any(_is_addressed(each, subject) for each in instances for subject in subjects)
    if kind in ("instance started", "instance stopped"):
        return any(observation.detail.startswith(f"{each.service} ") for each in instances)
    if kind == "draining":
        return any(each.name in observation.actors for each in instances)
    return is_fault(observation, (instance.name for instance in instances))


def _is_addressed(instance: Instance, subject: str) -> bool:
    """Return whether a subject is for one of an instance's endpoints, or for discovering its service."""
    if subject.startswith("$SRV.PING"):
        return subject.split(".")[2:3] in ([], [instance.service])
    return any(matches(pattern, subject) for pattern in instance.endpoints)
