"""Unique labels for servers. Names are unique only within a cluster: each Helm release has a nats-0."""

from __future__ import annotations

from typing import Any


class ServerLabels:
    """Assigns unique server labels: the first server with a name keeps it, others become NAME@CLUSTER."""

    def __init__(self) -> None:
        self._owners: dict[str, str] = {}  # name -> cluster
        self._clashing: set[str] = set()  # clusters with a relabelled server

    def label(self, name: str, cluster: str) -> str:
        """Return the label of the server with that name in that cluster, registering it on first use.

        If another cluster has the name, the label is NAME@CLUSTER and the cluster is recorded as clashing.
        """
        if self._owners.setdefault(name, cluster) == cluster:
            return name
        self._clashing.add(cluster)
        return f"{name}@{cluster}"

    def apply(self, reply: dict[str, Any]) -> None:
        """Replace a reply's server names with labels, in place; `server_name` keeps the real name."""
        server = reply["server"]
        cluster = server.get("cluster") or server.get("domain") or ""
        server["server_name"], server["name"] = server["name"], self.label(server["name"], cluster)
        if cluster in self._clashing:
            self._relabel_peers(reply.get("data"), cluster)

    def _relabel_peers(self, data: Any, cluster: str) -> None:
        """Replace every leader and replica name in nested report data with its label, in place."""
        if isinstance(data, dict):
            if isinstance(data.get("leader"), str):
                data["leader"] = self.label(data["leader"], cluster)
            for peer in data["replicas"] if isinstance(data.get("replicas"), list) else ():
                peer["name"] = self.label(peer["name"], cluster)
        for value in data.values() if isinstance(data, dict) else data if isinstance(data, list) else ():
            self._relabel_peers(value, cluster)
