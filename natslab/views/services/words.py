"""The services view in words: its sentence, what is worth a note, its table."""

from __future__ import annotations

from collections.abc import Iterator
from statistics import median

from natslab._util.text import amount, count_of, waited
from natslab.drawing.text import fitting, note_of, short_name
from natslab.views._contract import Table, silent, unheard
from natslab.views.services.state import Endpoint, Hull, Instance, State, endpoints, hulls

ENOUGH, NOTICED = 10, 0.002  # requests, and seconds of difference, from which versions are compared


def latency(endpoint: Endpoint) -> str:
    """E.g. "median 3.1 ms"; "" where nothing was answered."""
    kind = "median" if endpoint.answers else "mean"
    return f"{kind} {waited(round(endpoint.latency * 1e9))}" if endpoint.latency else ""


def _sums(some: list[Endpoint]) -> tuple[int, int, int]:
    return sum(e.requests for e in some), sum(e.errors for e in some), sum(e.unanswered for e in some)


def counts(some: list[Endpoint]) -> str:
    """E.g. "13 requests, 1 error"."""
    requests, errors, _ = _sums(some)
    return f"{count_of(requests, 'request')}, {count_of(errors, 'error') if errors else 'no errors'}"


def _running(instances: list[Instance]) -> str:
    alive = sum(not one.gone for one in instances)
    return ("" if alive == len(instances) else f"{alive} of ") + count_of(len(instances), "instance")


def describe(state: State) -> tuple[str, str]:
    """The sentence and the note."""
    found = hulls(state)
    if not found:
        nothing = "No such service was seen." if state.of else "No service was seen."
        if state.foreign:
            return (
                nothing,
                "Services answer $SRV.STATS in their account. Plain responders: %natslab view routing",
            )
        return unheard(state) or nothing, "" if unheard(state) else "Start one: %nats service serve demo"
    every = [one for hull in found for one in hull.instances]
    who = f"{short_name(found[0].service)} runs" if len(found) == 1 else f"{len(found)} services run"
    said = f"{who} on {_running(every)}"
    sentence = fitting(f"{said}: {counts(endpoints(every))}.", f"{said}.") if endpoints(every) else f"{said}."
    notes = [note for find in (_twice, _versions, _ends, _errors) for hull in found for note in find(hull)]
    return sentence, note_of([silent(state), _unasked(state, every), *dict.fromkeys(notes)])


def _unasked(state: State, every: list[Instance]) -> str:
    if state.foreign and not endpoints(every):
        return "Their statistics need a login of their account that may ask $SRV.STATS."
    return ""


def _twice(hull: Hull) -> Iterator[str]:
    for subject in hull.subjects:
        serving = [one for one in hull.rows if not one.gone and subject in one.endpoints]
        if len({one.endpoints[subject].queue for one in serving} - {""}) > 1:
            yield f"{short_name(subject, 30)} has several queue groups: each of them gets every request."


def _versions(hull: Hull) -> Iterator[str]:
    for subject in hull.subjects:
        times: dict[str, list[float]] = {}
        for one in hull.rows:
            if (e := one.endpoints.get(subject)) and e.requests >= ENOUGH and e.latency:
                times.setdefault(short_name(one.version), []).append(e.latency)
        if ranked := sorted((median(some), version) for version, some in times.items()):
            (least, fast), (most, slow) = ranked[0], ranked[-1]
            if most > max(2 * least, least + NOTICED):
                yield f"{short_name(hull.service)} {slow} takes more than twice as long as {fast}."


def _ends(hull: Hull) -> Iterator[str]:
    for one in hull.rows:
        name = short_name(one.name)
        if one.gone == "silent":
            yield f"{name} does not answer any more."
        elif one.gone and any(e.unanswered for e in endpoints([one])):
            yield f"{name} {one.gone} before it had answered all that it got."
        elif one.gone == "died":
            yield f"{name} died."


def _errors(hull: Hull) -> Iterator[str]:
    for one in hull.rows:
        for subject in hull.subjects:
            if (e := one.endpoints.get(subject)) and e.last_error:
                yield f"Last error of {short_name(one.name)}: {short_name(e.last_error, 50).rstrip('.')}."


def more(found: list[Hull]) -> str:
    """What is counted and not drawn; "" when all is drawn."""
    instances = sum(len(hull.instances) - len(hull.rows) for hull in found)
    subjects = sum(len({s for one in hull.rows for s in one.endpoints} - {*hull.subjects}) for hull in found)
    left = [count_of(n, f"more {what}") for n, what in ((instances, "instance"), (subjects, "endpoint")) if n]
    return f"and {', '.join(left)}" if left else ""


def table(state: State) -> Table:
    """A row for each endpoint of each instance, and one for all, also those that are not drawn."""
    columns = "service instance version state endpoint queue requests errors unanswered latency".split()
    out = Table([*columns, "last error"], [], [])
    found = hulls(state)
    for hull in found:
        for one in hull.rows:
            who = [one.service, one.name, one.version, one.gone or "runs"]
            rows = {
                f"{one.key}/{i}": [*who, subject, e.queue, *_figures([e]), latency(e), e.last_error]
                for i, subject in enumerate(hull.subjects)
                if (e := one.endpoints.get(subject))
            } or {one.key: [*who, *[""] * 7]}
            out.rows += rows.values()
            out.keys += rows
    if every := [one for hull in found for one in hull.instances]:
        who = [count_of(len(found), "service"), _running(every)]
        out.rows.append([*who, *[""] * 4, *_figures(endpoints(every)), "", ""])
        out.keys.append("all")
        out.apart.append("all")
    return out


def _figures(some: list[Endpoint]) -> list[str]:
    """Requests, errors, and unanswered ones, as far as they are known."""
    requests, errors, unanswered = map(amount, _sums(some)) if some else ("", "", "")
    return [requests, errors, unanswered if any(e.sid for e in some) else ""]
