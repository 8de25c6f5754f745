"""Which observations belong to the story of a view of streams, consumers or buckets."""

from __future__ import annotations

from collections.abc import Callable
from difflib import get_close_matches
from functools import lru_cache

from natslab._util.subjects import matches
from natslab.tape.observations import Observation
from natslab.tape.observations.context import Stream
from natslab.tape.observations.observation import is_user
from natslab.views._contract import ViewState

OUTAGES = frozenset(("server down", "server frozen", "lame duck", "server back", "link fault", "link healed"))
_GENERAL = {
    "killed",
    "frozen",
    "exited",
    "fault",
    "marked",
    "sigterm",
    "expelled",
    "denied",
    "not an ack",
    "rejected",
    "back",
    "command",
}
_FAILURES = frozenset(("rejected", "duplicate", "timeout", "no responders", "error reply"))
_STOPS = frozenset(("killed", "frozen", "exited"))
_INDIRECT = _FAILURES | _STOPS | OUTAGES | {"subscribed", "received", "mapped", "not delivered", "read"}


def concerns_streams(state: ViewState, observation: Observation, is_shown: Callable[[str], bool]) -> bool:
    """Return whether an observation is about a stream that `is_shown`, or may explain what happens to it."""
    kind = observation.kind
    if is_shown(observation.stream) if observation.stream else kind in _GENERAL:
        return True
    if kind not in _INDIRECT or state.observed is None:
        return False
    streams = [stream for name, stream in state.observed.context.streams.items() if is_shown(name)]
    if kind in OUTAGES:  # before the stream exists, a restart belongs to another experiment
        return bool(streams) or not state.of or kind.startswith("link")
    if kind in ("subscribed", "received", "mapped"):
        patterns = _list_subjects(streams)
        return any(matches(a, b) or matches(b, a) for a in patterns for b in observation.subjects)
    if kind == "not delivered" or observation.reason == "no stream":
        names = (*state.of[:1], *_list_subjects(streams))
        if (kind != "not delivered" and not state.of) or any(
            _resembles(s, names) for s in observation.subjects
        ):
            return True
    consumers = [consumer for stream in streams for consumer in stream.consumers.values()]
    if kind in _STOPS:  # while holding other messages, which must not be taken for those of these consumers
        return not any("durable_name" in consumer.config for consumer in consumers)
    if kind == "read":  # of what a stopped worker should have updated
        return any(name in consumer.served for consumer in consumers for name in observation.others)
    # What fails while a worker holds a message explains its nak or its silence.
    records = (record for record in state.ledger.consumers.values() if is_shown(record.stream))
    holders = (each.client for record in records for each in record.find_held().values() if not each.end)
    return kind in _FAILURES and any(name in observation.actors and not is_user(name) for name in holders)


def _list_subjects(streams: list[Stream]) -> list[str]:
    """Return the subjects that the streams store or republish to."""
    configs = [stream.config for stream in streams]
    targets = [
        str(rule.get("dest")) for config in configs if isinstance(rule := config.get("republish"), dict)
    ]
    return [*(subject for config in configs for subject in config.get("subjects", ())), *targets]


@lru_cache(256)
def _resembles(subject: str, names: tuple[str, ...]) -> bool:
    """Return whether the first token of a subject is much like that of one of these names."""
    token, *others = (name.partition(".")[0].lower()[:32] for name in (subject, *names))
    return bool(get_close_matches(token, others, cutoff=0.75))
