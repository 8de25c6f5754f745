"""The observations of one experiment, in a bounded list."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable

import msgspec

from natslab.tape.observations.context import Context
from natslab.tape.observations.observation import Observation, is_user
from natslab.tape.observations.texts.kinds import CHANGE, DETAIL, FAULT, SURPRISE

MAX_OBSERVATIONS = 160
MAX_LOOKBACK = 40  # observations among which a late report of an actor finds its own
MAX_PROBE_AGE = 5.0  # seconds in which a client follows a refused request with its alternative
HEADLINE_AGE = 60.0  # seconds of later activity after which an observation is no longer news

#: The kind of a fault or change -> the kind that ends it
_ENDS = {
    **dict.fromkeys(("server down", "server frozen", "lame duck"), "server back"),
    "link fault": "link healed",
    "frozen": "back",
}
_END_KINDS = frozenset((*_ENDS.values(), "restored", "deleted", "gone"))
#: The errors that say whether a stream, or a consumer, exists.
_PROBE_ERRORS = (
    ("stream not found", "stream name already in use"),
    ("consumer does not exist", "consumer already exists", "consumer name already in use"),
)


class Story(msgspec.Struct, omit_defaults=True):
    """The observations after position `since`, in the order of their last events.

    Beyond MAX_OBSERVATIONS similar ones are merged, which keeps their counts. If that is not enough, the
    least significant are `forgotten`.
    """

    context: Context = msgspec.field(default_factory=Context)
    observations: list[Observation] = []
    since: int = 0
    forgotten: int = 0

    def add(self, observation: Observation, since: int = 0) -> None:
        """Add an observation of the experiment that began after `since`, and forget any earlier one."""
        if observation.kind == "actor":
            apply_actor(self.observations, observation)
            return
        if since != self.since:
            if observation.significance == DETAIL:
                return  # an idle worker begins no experiment
            self.observations, self.since, self.forgotten = [], since, 0
        self.observations.append(observation)
        if len(self.observations) > MAX_OBSERVATIONS:
            self._compact()

    def _compact(self) -> None:
        """Shorten the list to at most half, apart from its newest entries."""
        old, newest = self.observations[:-MAX_LOOKBACK], self.observations[-MAX_LOOKBACK:]
        limit = MAX_OBSERVATIONS // 2
        old = merge_similar(old, is_turning_point)
        if len(old) > limit:
            old = merge_similar(old)
        if len(old) > limit:
            self.forgotten += len(old) - limit
            kept = sorted(old, key=lambda each: each.significance)[-limit:]
            old = sorted(kept, key=lambda each: each.n)
        self.observations = old + newest

    def find_headline(self) -> Observation | None:
        """Return the most significant recent observation, or the latest of those; None if all is routine."""
        newest = next((each.t for each in reversed(self.observations) if each.significance), math.inf)
        ended: set[tuple[str | None, str]] = set()
        candidates = []
        replaced: set[tuple[str, str]] = set()  # earlier observations are about another one with this name
        for each in reversed(self.observations):
            if (each.stream, "") in replaced or (each.stream, each.consumer) in replaced:
                continue
            if each.kind == "created":
                replaced.add((each.stream, each.consumer))
            elif each.kind in ("server back", "link healed", "back"):
                ended.update((each.kind, name) for name in each.actors)
            elif each.significance >= CHANGE and not any(
                (_ENDS.get(each.kind), a) in ended for a in each.actors
            ):
                candidates.append(each)
        recent = [each for each in merge_similar(candidates[::-1]) if newest - each.t < HEADLINE_AGE]
        return max(reversed(recent), key=_rank, default=None)


def apply_actor(observations: list[Observation], report: Observation) -> None:
    """Correct recent observations with an "actor": the client of a PubAck, a receipt or an audit.

    A sampled one instead marks those of its kinds as incomplete, because not all such events are recorded.
    """
    kinds, recent = report.detail.split(","), observations[: -MAX_LOOKBACK - 1 : -1]
    if report.is_sampled:
        for each in observations:
            if each.kind in kinds and (each.stream, each.consumer) == (report.stream, report.consumer):
                each.is_sampled = True
        return
    for each in recent if "created" in kinds else ():
        if _is_probe(each, report):
            each.significance = DETAIL
    for each in recent:
        if each.kind in kinds and each.stream == report.stream and each.consumer == report.consumer:
            is_it = each.seqs == report.seqs and (each.seqs or report.t - each.t < 1)
            if is_it and not each.actors:
                each.actors = {name: n for name, n in report.actors.items() if name != "?"}
                each.reason = "" if each.reason == "inactive" else each.reason
                return


def _is_probe(failure: Observation, success: Observation) -> bool:
    """Return whether a refused request only showed a program whether to create or to update."""
    return (
        failure.kind == "request failed"
        and failure.detail.startswith(("create", "update"))
        and failure.evidence.startswith(_PROBE_ERRORS[bool(failure.consumer)])
        and (failure.stream, failure.consumer) == (success.stream, success.consumer)
        # An audit cannot always name its client.
        and all(name in failure.actors or name.startswith(("?", "cid ")) for name in success.actors)
        and success.t - failure.t < MAX_PROBE_AGE
        and not any(map(is_user, failure.actors))
    )


def _rank(observation: Observation) -> float:
    """Return an observation's claim to the headline. A crash matters more than the refusal before it."""
    return SURPRISE + 0.5 if observation.reason == "crashed" else observation.significance


def is_turning_point(observation: Observation) -> bool:
    """Return whether an observation changes the conditions, so that what follows is a new chapter."""
    significance = observation.significance
    return significance in (CHANGE, FAULT) or (significance > DETAIL and observation.kind in _END_KINDS)


def merge_similar(
    observations: Iterable[Observation],
    divides: Callable[[Observation], bool] = lambda _: False,
    key: Callable[[Observation], object] = lambda each: each.key,
) -> list[Observation]:
    """Return copies in which those with the same `key` are one, unless another between them `divides`."""
    result: list[Observation] = []
    chapter: dict[object, Observation] = {}
    for observation in observations:
        is_dividing = divides(observation)
        if merged := chapter.pop(name := key(observation), None):
            if is_dividing and chapter:
                result += [merged]
                merged = None
            else:
                merged.absorb(observation)
        if is_dividing:
            result += chapter.values()
            chapter = {}
        chapter[name] = merged or observation.copy()
    return [*result, *chapter.values()]
