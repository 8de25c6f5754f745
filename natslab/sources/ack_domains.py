"""Tell apart the consumers of streams that share a name in several JetStream domains.

An ack subject does not name the domain, so it is taken from the pull request that the delivery answers.
"""

from __future__ import annotations

from natslab._util.recent import RecentDict
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.sources.monitor import Monitor

MAX_REMEMBERED, REMEMBERED_FOR = 50_000, 3_600.0  # pulls, and deliveries; seconds


class DomainResolver:
    """Returns the name on the tape, NAME or NAME@DOMAIN, of the stream that a consumer's traffic is about.

    Each `stream` argument is the name without a domain.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry, monitor: Monitor) -> None:
        self._fleet, self._registry, self._monitor = fleet, registry, monitor
        #: (client, stream, consumer) -> the domain of its latest pull
        self._pulls: RecentDict[tuple[str, str, str], str] = RecentDict(MAX_REMEMBERED, REMEMBERED_FOR)
        #: ack subject -> the stream of that delivery
        self._deliveries: RecentDict[str, str] = RecentDict(MAX_REMEMBERED, REMEMBERED_FOR)

    def qualify(self, stream: str, domain: str) -> str:
        """Return the name on the tape that a stream of `domain` has, or will get with its first report."""
        if domain not in self._list_domains():
            return stream
        name = self._registry.stream_label(domain, stream)
        return name if self._find_domain(name) in ("", domain) else f"{stream}@{domain}"

    def remove_domain(self, name: str) -> str:
        """Return a stream's name on the tape without the domain, if it has one."""
        return name.removesuffix(f"@{domain}") if (domain := self._find_domain(name)) else name

    def record_pull(self, client: str, server: str, stream: str, consumer: str, domain: str) -> None:
        """Record that a client at `server` pulls from `domain`, or with "" from its server's own."""
        if self._fleet.topology.hubs:
            self._pulls.remember((client, stream, consumer), domain or self._fleet.topology.domain_of(server))

    def resolve_client(self, client: str, server: str, stream: str, consumer: str, reply: str = "") -> str:
        """Return the stream from which a client at `server` reads. `reply` is a delivery's ack subject."""
        if len(names := self._list_namesakes(stream)) < 2:
            return next(iter(names.values()), stream)
        name = names.get(self._pulls.get((client, stream, consumer), ""))
        name = name or self._find_only_owner(names, consumer)
        name = name or names.get(self._fleet.topology.domain_of(server), stream)
        return self._deliveries.remember(reply, name) if reply else name

    def resolve_ack(self, stream: str, consumer: str, reply: str) -> str | None:
        """Return the stream of the delivery with the ack subject `reply`; None if that is ambiguous."""
        if len(names := self._list_namesakes(stream)) < 2:
            return next(iter(names.values()), stream)
        if reply not in self._deliveries:
            self._registry.flush()  # its client may not have reported the delivery yet
        return self._deliveries.get(reply) or self._find_only_owner(names, consumer)

    def _list_domains(self) -> set[str]:
        topology = self._fleet.topology
        return set(map(topology.domain_of, topology.names)) if topology.hubs else set()

    def _find_domain(self, name: str) -> str:
        """Return the domain of the stream with this name on the tape; "" if it has not been reported."""
        return self._fleet.topology.domain_of(self._monitor.leader((name,)))

    def _list_namesakes(self, stream: str) -> dict[str, str]:
        """Return {domain: name on the tape} for the reported streams that are called `stream`."""
        if not self._fleet.topology.hubs:
            return {}
        names = {domain: self._registry.stream_label(domain, stream) for domain in self._list_domains()}
        return {domain: name for domain, name in names.items() if self._find_domain(name) == domain}

    def _find_only_owner(self, names: dict[str, str], consumer: str) -> str | None:
        owners = [name for name in names.values() if self._monitor.leader((name, consumer))]
        return owners[0] if len(owners) == 1 else None
