"""Observe subject mappings and imports, which change where a message goes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from natslab._util.subjects import template_pattern
from natslab._util.text import join_names
from natslab.tape.event import Snap
from natslab.tape.observations.context import MAX_ENTRIES, Context, remember
from natslab.tape.observations.observation import MAX_LISTED, Observation, clip

#: Subject mappings: source -> its destinations, each with its weight in percent.
Rules = dict[str, list[tuple[str, int]]]


def parse_mappings(mappings: dict[str, Any], cluster: str) -> Rules:
    """Return {source: [(destination, percent)]} from accountz mappings, heaviest destination first.

    Destinations scoped to `cluster` are used if there are any, else the unscoped ones. The server reports
    weights as sorted running totals that restart for each cluster (measured, 2.15.1).
    """
    rules: Rules = {}
    for source, destinations in mappings.items():
        scope = cluster if any(d.get("cluster") == cluster for d in destinations) else ""
        shares, before = [], 0
        for d in destinations:
            if d.get("cluster", "") == scope:
                weight = int(d.get("weight", 100))
                shares.append((str(d.get("subject", "")), weight - before))
                before = weight
        if shares:
            rules[source] = sorted(shares, key=lambda s: (-s[1], s[0]))
    return rules


def on_mappings(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a new or changed mapping, unless another server has reported it already; record aliases."""
    context.account_aliases = dict(event.data.get("aliases") or {})
    rules = parse_mappings(event.data.get("mappings") or {}, context.clusters.get(event.place, ""))
    rules = dict(list(rules.items())[:MAX_ENTRIES])
    for source, destinations in rules.items():
        if any(known.get(source) == destinations for known in context.mappings.values()):
            continue
        names = [clip(to) + f" ({weight} %)" * (weight < 100) for to, weight in destinations]
        names[MAX_LISTED:] = ["others"] if names[MAX_LISTED:] else []
        observation = Observation("mapped", subjects=(source,), detail=join_names(names), evidence=source)
        if (remainder := 100 - sum(weight for _, weight in destinations)) > 0:
            observation.reason, observation.evidence = "remainder", f"{remainder} %"
        yield observation
    remember(context.mappings, event.place, rules)


def on_accounts(context: Context, event: Snap) -> Iterator[Observation]:
    """Record which subjects each account imports as a stream."""
    context.imports = [
        (name, template_pattern(local), str(exporter))
        for name, account in event.data.items()
        for kind, exporter, _, local in account["imports"]
        if kind == "stream"
    ][:MAX_ENTRIES]
    yield from ()
