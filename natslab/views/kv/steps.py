"""The story of the KV view: the observations that concern it."""

from __future__ import annotations

from natslab.tape.observations import Observation
from natslab.views._contract import describe_staleness
from natslab.views._stories import concerns_streams
from natslab.views.kv.state import STREAM_PREFIX, State

NARRATED = True
DESCRIBES_STATE = False


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about the view's buckets and keys, or a fault."""

    def is_shown(stream: str) -> bool:
        bucket = stream.removeprefix(STREAM_PREFIX)
        keys = [f"{bucket}/{subject.split('.', 2)[-1]}" for subject in observation.subjects]
        is_wanted = not (state.of and keys) or any(name in state.of for name in (bucket, *keys))
        return bucket != stream and bucket in state.buckets and is_wanted

    return concerns_streams(state, observation, is_shown)


def keeps_headline(state: State) -> bool:
    """Return whether the view must say that its state is outdated."""
    streams = [STREAM_PREFIX + name for name in state.buckets]
    return bool(describe_staleness(state, [bucket.place for bucket in state.buckets.values()], streams))
