"""A design for the sale: the streams and consumers on the server, and how the workers read."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.clients.jsapi import Api
from natslab.commands.stream.config_flags import origins_of
from natslab.course.playground.crew import Crew
from natslab.course.playground.levels import BILLING, PACKERS
from natslab.course.playground.sale_apps import Worker

Config = dict[str, Any]


@dataclass(frozen=True)
class Design:
    """Everything that the learner has chosen, without any messages."""

    streams: dict[str, Config]  # each after those that it mirrors or sources
    consumers: dict[tuple[str, str], Config]  # by stream and name
    packer: Worker
    billing: Worker
    packers: tuple[str, ...]  # their names

    def find_consumer(self, worker: Worker) -> Config | None:
        """Return the configuration of the consumer that a worker reads, if that exists."""
        return self.consumers.get((worker.stream, worker.consumer))

    @property
    def is_shared(self) -> bool:
        """Whether the packers and billing read the same consumer."""
        sources = {(each.stream, each.consumer) for each in (self.packer, self.billing)}
        return bool(self.packer.consumer) and len(sources) == 1

    def describe(self) -> str:
        """Return a few words that tell it from similar designs."""
        config = self.find_consumer(self.packer) or {}
        wait = f"ack wait {config.get('ack_wait', 0) / 1e9:g} s"
        if not self.packer.consumer:
            parts = ["queue group"]
        elif self.is_shared:
            parts = ["one shared consumer"]
        elif config.get("ack_policy") != "explicit":
            parts = [f"consumer, ack policy {config.get('ack_policy')}"]
        else:
            acks = {"before": "ack on receipt", "progress": f"progress, {wait}"}
            parts = ["consumer" + "s" * bool(self.billing.consumer), acks.get(self.packer.ack, wait)]
        if (attempts := config.get("max_deliver", -1)) > 0:
            parts.append(f"max deliver {attempts}")
        if bool(self.packer.consumer) != bool(self.billing.consumer):
            parts.append(f"billing on {'a consumer' if self.billing.consumer else 'the subject'}")
        if (retention := self.streams.get(self.packer.stream, {}).get("retention", "limits")) != "limits":
            parts.append(f"{retention} retention")
        if len(self.packers) < len(PACKERS):
            parts.append(pluralize(len(self.packers), "packer"))
        return ", ".join(parts)

    def is_kept_in(self, later: Design) -> bool:
        """Return whether a later design is the same, apart from consumers that the server has let expire."""
        expiring = {key: each for key, each in self.consumers.items() if each.get("inactive_threshold")}
        return self == replace(later, consumers=expiring | later.consumers)

    def find_problem(self) -> str:
        """Return why the workers cannot even start; "" if they can."""
        for team, worker in (("the packers read", self.packer), ("billing reads", self.billing)):
            if worker.consumer and self.find_consumer(worker) is None:
                return f"The consumer {one_line(worker.consumer, 40)}, which {team}, does not exist."
        return ""


async def read_design(crew: Crew) -> Design:
    """Ask a crew's server for its streams and consumers. Raises NatslabError if it does not answer."""
    packer, billing = replace(crew.settings[PACKERS[0]]), replace(crew.settings[BILLING])
    used = {(worker.stream, worker.consumer) for worker in (packer, billing)}
    api = Api(await crew.lab.client("you"), timeout=2)
    streams = {
        info["config"]["name"]: info["config"] for info in await api.list_all("STREAM.LIST", "streams")
    }
    consumers = {
        (stream, info["name"]): _without_server_metadata(info["config"])
        for stream in streams
        for info in await api.list_all(f"CONSUMER.LIST.{stream}", "consumers")
        if info["config"].get("durable_name") or (stream, info["name"]) in used  # others belong to a command
    }
    # A stream that finds its origin missing waits about ten seconds before it looks again.
    names = sorted(streams, key=lambda name: _count_upstream(name, streams))
    streams = {name: _without_server_metadata(streams[name]) for name in names}
    return Design(streams, consumers, packer, billing, tuple(n for n in crew.receivers if n != BILLING))


def _count_upstream(name: str, streams: dict[str, Config]) -> int:
    """Return the number of streams whose messages can reach a stream, including itself."""
    found = [name]
    for each in found:
        found += {origin["name"] for origin in origins_of(streams.get(each, {}))}.difference(found)
    return len(found)


def _without_server_metadata(config: Config) -> Config:
    own = {key: value for key, value in config.get("metadata", {}).items() if not key.startswith("_nats.")}
    return {key: value for key, value in {**config, "metadata": own}.items() if value != {}}


async def build_design(design: Design, crew: Crew) -> None:
    """Create a design's streams and consumers in a crew's empty lab, and start its clients."""
    client = await crew.lab.connect("set-up")
    try:
        api = Api(client)
        for name, config in design.streams.items():
            await api.call(f"STREAM.CREATE.{name}", {**config, "sealed": False})
            if config.get("sealed"):  # which only an update can do
                await api.call(f"STREAM.UPDATE.{name}", config)
        for (stream, name), config in design.consumers.items():
            await api.call(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
    finally:
        await client.close()
    for name in crew.settings:
        crew.settings[name] = replace(design.billing if name == BILLING else design.packer)
    await crew.open([*design.packers, BILLING])
