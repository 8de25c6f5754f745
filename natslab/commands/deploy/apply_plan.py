"""Compare NACK resources with an account's JetStream, and plan the changes without making any."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from natslab._util.escaping import one_line
from natslab._util.subjects import covers
from natslab._util.text import command, did_you_mean, join_names
from natslab.clients.jsapi import Api
from natslab.commands.common.results import cli_count
from natslab.commands.consumer.config_flags import unmatched_filters
from natslab.commands.deploy import server_rules as rules
from natslab.commands.deploy.nack_fields import KINDS
from natslab.commands.deploy.nack_pedantic import predict_refusal
from natslab.commands.deploy.nack_resources import Problems, Resource
from natslab.commands.jetstream.config_schema import CONSUMER, STREAM
from natslab.commands.jetstream.info import diff_configs, format_diff
from natslab.commands.stream.config_flags import limit_warnings, origins_of
from natslab.commands.stream.loss import (
    INTEREST_FIELDS,
    Loss,
    fetch_origin_losses,
    predict_consumer_losses,
    predict_origin_losses,
    predict_stream_losses,
)
from natslab.errors import CommandError

Diff = dict[str, tuple[Any, Any]]
_EXPIRY_HORIZON = 10.0  # seconds; a message that a new maxAge removes this soon counts as lost
_COMMAND_GROUPS = {"Stream": "stream", "Consumer": "consumer", "KeyValue": "kv", "ObjectStore": "object"}
#: The consumer settings that both of NACK's controllers leave alone unless a resource sets one of the group.
_KEPT_IF_OMITTED = (
    ("filter_subject", "filter_subjects"),
    ("priority_policy", "priority_groups", "priority_timeout"),
    *zip(
        "backoff flow_control idle_heartbeat inactive_threshold max_deliver max_expires mem_storage "
        "pause_until sample_freq".split()
    ),
)


@dataclass
class Step:
    """The planned action for one resource.

    Attributes
    ----------
    config: the configuration to send.
    current: the configuration on the server, or {} if the stream or consumer does not exist.
    diff: {field: (old, new)} for an existing one.
    losses: the stored messages that the change deletes, or may delete.
    """

    resource: Resource
    config: dict[str, Any]
    current: dict[str, Any]
    diff: Diff = field(default_factory=dict)
    losses: list[Loss] = field(default_factory=list)

    @property
    def is_consumer(self) -> bool:
        """Whether the resource is a consumer; the other kinds are all streams."""
        return self.resource.kind == "Consumer"

    @property
    def action(self) -> str:
        """One of "created", "updated", "unchanged", and "skipped" for a change that preventUpdate blocks."""
        if not self.current:
            return "created"
        return "unchanged" if not self.diff else "skipped" if self.resource.prevent_update else "updated"

    @property
    def is_change(self) -> bool:
        """Whether the step sends a request."""
        return self.action in ("created", "updated")

    def describe(self, fields: Sequence[str] = ()) -> list[str]:
        """Return "field: old -> new" for each changed field, or only for `fields`."""
        diff = {name: values for name, values in self.diff.items() if not fields or name in fields}
        return [line.strip() for line in format_diff(diff, CONSUMER if self.is_consumer else STREAM)]


async def make_plan(api: Api, resources: Sequence[Resource], max_replicas: int, may_seal: bool) -> list[Step]:
    """Return a step for each resource, in an order that the server accepts. Only reads from the server.

    Raises CommandError, which lists the resources that the server would refuse or that would have to be
    created again. `max_replicas` is the most that the target can host.
    """
    problems, seen = Problems(), set()
    for resource in resources:
        key = (resource.stream, resource.config.get("durable_name"))
        with problems.about(resource.label):
            if key in seen:
                raise CommandError("It is defined twice.", "Remove or rename one of the two resources.")
        seen.add(key)
    problems.raise_if_any()
    planner = _Planner(api, problems, await api.call("INFO"), await api.list_all("STREAM.LIST", "streams"))
    steps = await planner.plan_streams([r for r in resources if r.kind != "Consumer"], max_replicas, may_seal)
    steps += await planner.plan_consumers([r for r in resources if r.kind == "Consumer"])
    await planner.fit_consumer_limits(steps)
    problems.raise_if_any()
    await planner.find_consumer_losses(steps)
    for step in steps:
        if not step.current:
            step.resource.warnings += predict_refusal(
                step.resource, step.config, planner.streams[step.resource.stream]
            )
    return steps


def refuse_losses(steps: Sequence[Step], can_force: bool) -> None:
    """Raise CommandError if a step deletes stored messages. `can_force`: --force would accept that."""
    problems = Problems()
    for step in steps:
        if step.losses:
            other = f"%js {_COMMAND_GROUPS[step.resource.kind]} {'edit' if step.current else 'add'} … -f"
            remedy = "repeat the command with --force." if can_force else f"make this change with: {other}"
            verb = "would" if all(loss.is_certain for loss in step.losses) else "may"
            with problems.about(step.resource.label):
                raise CommandError(
                    f"This {verb} permanently remove {' and '.join(loss.text for loss in step.losses)}.",
                    f"Keep the current setting or, to accept the loss, {remedy}",
                )
    problems.raise_if_any()


class _Planner:
    """Plans steps, and keeps in `streams` the configurations that will exist after them."""

    def __init__(
        self, api: Api, problems: Problems, account: Mapping[str, Any], infos: list[dict[str, Any]]
    ) -> None:
        self.api, self.problems = api, problems
        self.limits = account.get("limits") or {}
        self.infos = {info["config"]["name"]: info for info in infos}
        self.current = {name: rules.normalize(info["config"]) for name, info in self.infos.items()}
        self.streams = dict(self.current)

    async def plan_streams(self, resources: list[Resource], max_replicas: int, may_seal: bool) -> list[Step]:
        """Return the ordered steps for streams and buckets, and record their problems."""
        steps = []
        for resource in sorted(resources, key=lambda r: "mirror" in r.config):  # a mirror follows its origin
            current = self.current.get(resource.stream, {})
            config = rules.complete_stream(_keep_unmanaged(resource, current), current, self.streams)
            step = Step(resource, config, current, diff_configs(current, config, STREAM) if current else {})
            if step.is_change:
                self.streams[resource.stream] = config
            steps.append(step)
        for step in steps:
            if step.is_change:
                with self.problems.about(step.resource.label):
                    _check_mutable(step)
                    _check_not_moved_and_scaled(step)
                    rules.check_stream(step.config, self.streams)
                    self._check_capacity(step, max_replicas)
                    step.losses = await self._find_stream_losses(step)
                    _check_sealing(step, may_seal)
                step.resource.warnings += limit_warnings(step.config)
                step.resource.warnings += [
                    f"it no longer captures all new messages on {one_line(subject)}."
                    for subject in step.current.get("subjects", ())
                    if not any(covers(kept, subject) for kept in step.config.get("subjects", ()))
                ]
                step.resource.warnings += [
                    f"the stream {one_line(origin['name'])} does not exist, so nothing is copied from it yet."
                    for origin in origins_of(step.config)
                    if "external" not in origin and origin["name"] not in self.streams
                ]
        return self._order(steps)

    def _order(self, steps: list[Step]) -> list[Step]:
        """Return the steps with new streams first, except where an update must release a subject for them."""
        waiting, streams = sorted(steps, key=lambda step: bool(step.current)), dict(self.current)
        ordered: list[Step] = []
        while waiting:
            ready = (s for s in waiting if not s.is_change or not rules.overlapping_stream(s.config, streams))
            step = next(ready, None)
            if step is None:
                if not any(rules.overlapping_stream(s.config, self.streams) for s in waiting):
                    with self.problems.about(waiting[0].resource.label):
                        raise CommandError(
                            "It exchanges subjects with another stream, so neither can be updated first.",
                            "First apply a file in which one of the streams releases its subjects.",
                        )
                return ordered + waiting
            waiting.remove(step)
            ordered.append(step)
            if step.is_change:
                streams[step.resource.stream] = step.config
        return ordered

    def _check_capacity(self, step: Step, max_replicas: int) -> None:
        """Raise CommandError if the stream needs more servers, or more than the account's limits allow."""
        config, limits = step.config, self.limits
        if (replicas := config["num_replicas"]) > max_replicas:
            raise CommandError(
                f"It needs {replicas} replicas, but the target has only {cli_count(max_replicas, 'server')}.",
                f"Lower replicas. To start a larger cluster instead, run: %natslab up --servers {replicas}",
            )
        size, is_file = config.get("max_bytes", -1), config["storage"] == "file"
        if limits.get("max_bytes_required") and size <= 0:
            raise CommandError("The account requires a size limit for each stream.", "Set maxBytes.")
        if 0 < (limit := limits.get(f"{'storage' if is_file else 'memory'}_max_stream_bytes", -1)) < size:
            raise CommandError(f"The account limits a stream to {limit:,} bytes.", "Lower maxBytes.")
        reserved = sum(
            max(0, other.get("max_bytes", 0))
            for other in self.streams.values()
            if other["storage"] == config["storage"]
        )
        if size > 0 and 0 < (limit := limits.get("max_storage" if is_file else "max_memory", -1)) < reserved:
            raise CommandError(
                f"The streams would reserve {reserved:,} bytes, but the account is limited to {limit:,}.",
                "Lower maxBytes, or raise the account's limit.",
            )
        if not step.current and 0 < (limit := limits.get("max_streams", -1)) < len(self.streams):
            raise CommandError(
                f"The account is limited to {cli_count(limit, 'stream')}, but needs {len(self.streams)}.",
                "Remove a stream, or raise the account's limit.",
            )

    async def _find_stream_losses(self, step: Step) -> list[Loss]:
        """Return the losses that creating or updating a stream causes, in it or in its origins.

        Raises CommandError if they are unknown, or would include future messages.
        """
        losses = []
        for origin in origins_of(step.config):
            if origin in origins_of(step.current):
                continue
            if "external" in origin:
                if (remote := await fetch_origin_losses(self.api, origin)) is None:
                    step.resource.warnings.append(
                        f"the external stream {one_line(origin['name'])} could not be checked. If it is a "
                        "work queue, copying removes its messages."
                    )
                losses += remote or []
            elif config := self.current.get(origin["name"]):
                losses += await predict_origin_losses(self.api, origin, config.get("retention", "limits"))
        if info := self.infos.get(step.resource.stream):
            if info["state"]["messages"] is None:
                raise CommandError(
                    "It has no leader, so its messages cannot be checked.", "Try again when it has one."
                )
            if "first_seq" in step.diff and step.config.get("first_seq", 0) > max(
                1, info["state"]["first_seq"]
            ):
                raise CommandError(
                    "A higher firstSequence does not renumber an existing stream. Instead, the server would "
                    "remove all its messages at the next restart.",
                    "Keep the current firstSequence, or use another name.",
                )
            losses += await predict_stream_losses(self.api, info, step.config, _EXPIRY_HORIZON)
        return losses

    async def find_consumer_losses(self, steps: list[Step]) -> None:
        """Record the losses of the consumers' updates, given the final order of all steps."""
        streams = dict(self.current)
        planned: dict[str, dict[str, Any]] = {name: {} for name in self.streams}
        for step in [s for s in steps if s.action == "updated"]:
            stream, name = step.resource.stream, step.config["name"]
            if not step.is_consumer:
                streams[stream] = step.config
            elif step.diff.keys() & INTEREST_FIELDS:
                planned[stream][name] = step.config
                if "interest" in (streams[stream].get("retention"), self.streams[stream].get("retention")):
                    step.losses = await predict_consumer_losses(self.api, stream, [name], planned[stream])

    async def _fetch_consumers(self, stream: str) -> dict[str, dict[str, Any]]:
        """Return the configurations of an existing stream's consumers, by name."""
        infos = await self.api.list_all(f"CONSUMER.LIST.{stream}", "consumers")
        return {info["name"]: {**info["config"], "name": info["name"]} for info in infos}

    async def fit_consumer_limits(self, steps: list[Step]) -> None:
        """Move each consumer's update before that of its stream, if the new consumer limits require it.

        Records a problem for a stream if one of its consumers would still exceed them.
        """
        updates = {(s.resource.stream, s.config["name"]): s for s in steps if s.is_consumer and s.is_change}
        for step in [s for s in steps if s.is_change and "consumer_limits" in s.diff]:
            stream = step.resource.stream
            with self.problems.about(step.resource.label):
                for name, config in (await self._fetch_consumers(stream)).items():
                    if not rules.exceeds_limits(config, step.config):
                        continue
                    if (update := updates.get((stream, name))) is None:
                        raise CommandError(
                            f"Its consumer {one_line(name)} exceeds the new consumerLimits.",
                            "Lower that consumer's maxAckPending or inactiveThreshold too.",
                        )
                    steps.remove(update)
                    steps.insert(steps.index(step), update)

    async def plan_consumers(self, resources: list[Resource]) -> list[Step]:
        """Return the steps for consumers, updates first because they may release a work queue's subjects."""
        existing: dict[str, dict[str, dict[str, Any]]] = {resource.stream: {} for resource in resources}
        for stream in existing.keys() & self.infos.keys():
            existing[stream] = await self._fetch_consumers(stream)
        steps = []
        for resource in sorted(resources, key=lambda r: r.config["name"] not in existing[r.stream]):
            with self.problems.about(resource.label):
                steps.append(self._plan_consumer(resource, existing[resource.stream]))
        return steps

    def _plan_consumer(self, resource: Resource, consumers: dict[str, dict[str, Any]]) -> Step:
        """Return a consumer's step, and store its new configuration in `consumers`. Raises CommandError."""
        if (stream := self.streams.get(resource.stream)) is None:
            raise CommandError(
                f"The stream {resource.stream} neither exists nor is defined in the file.",
                did_you_mean(resource.stream, self.streams)
                or "Add its Stream resource. streamName refers to the stream's spec.name.",
            )
        name, limit = resource.config["name"], self.limits.get("max_ack_pending", -1)
        current = rules.complete_consumer(consumers[name], {}, -1) if name in consumers else {}
        config = rules.complete_consumer(_keep_omitted(resource, current, stream), stream, limit)
        if current and config["ack_policy"] == "none" and "backoff" not in config:
            config["ack_wait"] = current.get("ack_wait", 0)  # NACK always sends one, but it has no effect
        step = Step(resource, config, current, diff_configs(current, config, CONSUMER) if current else {})
        if not step.is_change:
            return step
        _check_mutable(step)
        siblings = {key: other for key, other in consumers.items() if key != name}
        rules.check_consumer(config, stream, siblings, not current)
        if 0 < limit < config.get("max_ack_pending", 0):
            raise CommandError(f"The account limits maxAckPending to {limit:,}.", "Lower maxAckPending.")
        if not stream.keys() & {"subject_transform", "sources"}:
            resource.warnings += [
                f"the filter {one_line(subject)} matches none of the stream's subjects."
                for subject in unmatched_filters(config, stream.get("subjects", []))
            ]
        consumers[name] = config
        return step


def _keep_omitted(
    resource: Resource, current: Mapping[str, Any], stream: Mapping[str, Any]
) -> dict[str, Any]:
    """Return a consumer resource's configuration, plus the current settings that NACK keeps if omitted.

    Adds a warning that names those which differ from what a new consumer would get.
    """
    kept: dict[str, Any] = {}
    stated = {name for name, value in resource.config.items() if (name, value) != ("priority_policy", "none")}
    for group in _KEPT_IF_OMITTED:
        if not stated.intersection(group):
            kept |= {name: current[name] for name in group if name in current}
    config = {**resource.config, **kept}
    fresh, updated = (rules.complete_consumer(each, stream, -1) for each in (resource.config, config))
    differing = diff_configs(fresh, updated, CONSUMER).keys() & kept.keys() - {"pause_until"}
    if names := [name for name, field in KINDS["Consumer"].items() if field.target in differing]:
        resource.warnings.append(
            f"it omits {join_names(names)}, so the consumer keeps what it has, as it would with NACK. To "
            "change that, state a value, or use %js consumer edit."
        )
    return config


def _keep_unmanaged(resource: Resource, current: Mapping[str, Any]) -> dict[str, Any]:
    """Return the resource's stream configuration, plus the current settings for which NACK has no field."""
    config = {**resource.config, "allow_batched": current.get("allow_batched")}
    if resource.kind == "KeyValue":
        config["metadata"] = current.get("metadata")
    if "republish" in config and current.get("republish", {}).get("headers_only"):
        config["republish"] = {**config["republish"], "headers_only": True}
    return config


def _check_mutable(step: Step) -> None:
    """Raise CommandError if the step changes a field that is fixed once the stream or consumer exists."""
    if fields := rules.immutable_changes(step.diff, step.is_consumer):
        resource = step.resource
        names = [resource.stream, step.config["name"]] if step.is_consumer else [resource.name]
        remove = command(f"%js {_COMMAND_GROUPS[resource.kind]} rm", *names, flags="-f")
        raise CommandError(
            f"The server cannot change {'; '.join(step.describe(fields))}.",
            "State the current value in the resource (an omitted field means NACK's default), or use another "
            f"name. To remove the existing one and all its data, run: {remove}",
        )


def _check_not_moved_and_scaled(step: Step) -> None:
    """Raise CommandError if the step gives a stream both a new placement and a new replica count."""
    if step.diff.keys() >= {"placement", "num_replicas"} and "placement" in step.config:
        raise CommandError(
            "The server cannot change placement and replicas in one update.",
            "Apply one of the two changes first, and the other when it has finished.",
        )


def _check_sealing(step: Step, may_seal: bool) -> None:
    """Raise CommandError if the step creates a sealed stream, or seals one without `may_seal`."""
    if step.config.get("sealed") and not step.current:
        raise CommandError("A stream cannot be created sealed.", "Apply it without `sealed` first.")
    if "sealed" in step.diff and not may_seal:
        raise CommandError(
            "This would make the stream read-only, which cannot be undone.",
            "To proceed, repeat the command with --force.",
        )
