"""The object store view: each object's chunks, its missing chunks, and orphaned chunks.

A store is a stream: an object is its chunks on one subject, followed by a meta record (ADR-20).

For lessons:

    state.buckets["FILES"].objects["map"]     Meta(seq=4, size=300000, chunks=3, ...)
    state.buckets["FILES"].rows()             [Row(name="map", status="whole", kept=3, missing=0, ...), ...]
"""

from natslab.views._faults import keeps_headline
from natslab.views.objects.fold import fold
from natslab.views.objects.picture import SOURCES, TITLE, draw
from natslab.views.objects.state import State, start
from natslab.views.objects.summary import concerns, describe, step, table

__all__ = [
    "SOURCES",
    "TITLE",
    "State",
    "concerns",
    "describe",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "step",
    "table",
]
