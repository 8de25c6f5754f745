"""The KV view as a DOT graph."""

from __future__ import annotations

import math

from natslab.drawing.dot import Graph
from natslab.views.kv.plan import split_buckets
from natslab.views.kv.state import State
from natslab.views.kv.summary import format_latest, watcher_name


def dot(state: State) -> str:
    """Return DOT source with the shown buckets, their keys and values, writers and active watchers."""
    graph = Graph("kv")
    for bucket in split_buckets(state)[0]:
        bucket_id = f"bucket/{bucket.name}"
        graph.node(bucket_id, bucket.name, shape="cylinder")
        for key in bucket.keys.values():
            key_id = f"key/{bucket.name}/{key.name}"
            graph.node(key_id, f"{key.name} = {format_latest(bucket, key)}")
            graph.edge(bucket_id, key_id)
            for client in sorted({e.client for e in key.entries if e.client}):
                graph.node(f"client/{client}", client, shape="plaintext")
                graph.edge(f"client/{client}", key_id)
        for watcher in bucket.watchers.values():
            if watcher.gone == math.inf:
                watcher_id = f"watch/{watcher.consumer}"
                graph.node(watcher_id, watcher_name(watcher), shape="plaintext")
                graph.edge(bucket_id, watcher_id, label=watcher.rev, style="dashed")
    return str(graph)
