"""The key-value view: each key's revisions, which were removed and why, and what watchers received.

A bucket is a stream: a key is a subject, a revision is a sequence number, and a delete is a message.

For lessons:

    state.buckets["CFG"].keys["a"].value            "blue", or None if deleted, purged or expired
    state.buckets["CFG"].keys["a"].kept             3                 revisions the bucket holds
    state.buckets["CFG"].keys["a"].entries          [Entry(rev=4, op="put", value="red", why="history"), ...]
    state.buckets["CFG"].history, .ttl, .marker     5, 60.0, 2.0      as configured; TTLs in seconds
    state.buckets["CFG"].tries[-1]                  Try(key="a", expected=4, actual=7, code=10071, ...)
    state.buckets["CFG"].refused                    1                 writes that were refused
    state.buckets["CFG"].watchers                   by consumer: .client, .rev, .done, .told
    state.buckets["CFG"].live                       ["a", "b"]        keys with a value
"""

from natslab.views.kv.fold import fold
from natslab.views.kv.graph import dot
from natslab.views.kv.picture import FLUID, SIMPLE, SOURCES, TITLE, draw
from natslab.views.kv.state import Bucket, Entry, Key, State, Try, Watcher, start
from natslab.views.kv.steps import DESCRIBES_STATE, NARRATED, concerns, keeps_headline
from natslab.views.kv.summary import describe, table

__all__ = [
    "DESCRIBES_STATE",
    "FLUID",
    "NARRATED",
    "SIMPLE",
    "SOURCES",
    "TITLE",
    "Bucket",
    "Entry",
    "Key",
    "State",
    "Try",
    "Watcher",
    "concerns",
    "describe",
    "dot",
    "draw",
    "fold",
    "keeps_headline",
    "start",
    "table",
]
