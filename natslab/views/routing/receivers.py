"""Decide which cards the routing view has: one for each subscription, queue group, or set of alike ones."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Literal

from natslab._util.text import natural_key
from natslab.tape.subject import tokens
from natslab.views._families import find_family
from natslab.views.routing.state import State, sub_sort_key
from natslab.views.routing.verdicts import Shown, Verdict

FEW_CARDS = 8  # above this many, alike subscriptions share a card
MAX_CARDS = 12  # the last one then stands for all the rest
MIN_ALIKE = 3  # subscriptions that are worth a common card
MAX_LISTED, MAX_OPENED = 8, 60  # members that a card names, before and after a click


@dataclass
class Receiver:
    """The subscriptions on one card."""

    kind: Literal["single", "queue", "consumer", "family", "pattern", "rest"]
    key: str
    name: str
    verdicts: list[Verdict]
    listed: list[Verdict] = field(default_factory=list)  # those that it names as its members

    @property
    def has_received(self) -> bool:
        """Whether any of its subscriptions got the shown message."""
        return any(v.has_received for v in self.verdicts)

    @property
    def leader(self) -> Verdict:
        """The verdict that speaks for the card: one that got the message, or else one that could have."""
        return max(self.verdicts, key=lambda v: (v.has_received, v.unknown, v.matched, v.existed))

    @property
    def stream(self) -> str:
        """The stream through which its clients read; "" for core subscriptions."""
        streams = {v.sub.consumer.rpartition("/")[0] for v in self.verdicts}
        return streams.pop() if len(streams) == 1 and self.kind != "rest" else ""

    @property
    def tokens(self) -> list[str | int]:
        """The tokens of its pattern. Where its patterns differ, the number of different tokens stands in."""
        patterns = [tokens(pattern) for pattern in {v.sub.subject for v in self.verdicts}]
        columns = [set(column) for column in zip(*patterns, strict=False)] if self.kind != "rest" else []
        return [column.pop() if len(column) == 1 else len(column) for column in columns]


def list_receivers(state: State, shown: Shown) -> list[Receiver]:
    """Return at most MAX_CARDS receivers with all subscriptions, by name so that no card moves."""
    receivers = _group_members(state, sorted(shown.verdicts, key=lambda v: sub_sort_key(v.sub)))
    if len(receivers) > FEW_CARDS:
        receivers = _merge(receivers, "family", lambda v: find_family(v.sub.client))
    if len(receivers) > MAX_CARDS:
        receivers = _merge(receivers, "pattern", lambda v: v.sub.subject)
    rest: list[Verdict] = []
    if len(receivers) > MAX_CARDS:
        receivers.sort(key=lambda each: _rank(state, each))
        rest = [v for each in receivers[MAX_CARDS - 1 :] for v in each.verdicts]
        del receivers[MAX_CARDS - 1 :]
    receivers.sort(key=lambda each: (natural_key(each.name), each.key))
    receivers += [Receiver("rest", "sub/more", "", rest)] * bool(rest)
    for each in receivers:
        each.listed = _select_listed(state, each)
    return receivers


def map_keys(receivers: list[Receiver]) -> dict[str, str]:
    """Return the key of the mark that shows or counts each subscription, by the subscription's key."""
    keys = {v.sub.key: each.key for each in receivers for v in each.verdicts}
    return keys | {v.sub.key: v.sub.key for each in receivers for v in each.listed}


def _group_members(state: State, verdicts: list[Verdict]) -> list[Receiver]:
    """Return a receiver for each queue group, each consumer with several clients, and each other verdict."""
    groups: dict[str, Receiver] = {}
    for v in verdicts:
        if v.sub.consumer:
            new = Receiver("consumer", f"consumer/{v.sub.consumer}", v.sub.consumer.rpartition("/")[2], [])
        elif queue := state.queue_of(v.sub):
            new = Receiver("queue", f"queue/{v.sub.subject}/{queue}", queue, [])
        else:
            new = Receiver("single", v.sub.key, v.sub.client, [])
        groups.setdefault(new.key, new).verdicts.append(v)
    return [
        Receiver("single", each.leader.sub.key, each.leader.sub.client, each.verdicts)
        if each.kind == "consumer" and len(each.verdicts) == 1
        else each
        for each in groups.values()
    ]


def _merge(
    receivers: list[Receiver], kind: Literal["family", "pattern"], label: Callable[[Verdict], str]
) -> list[Receiver]:
    """Return the receivers with the single ones merged that have the same label and the same outcome."""
    alike: dict[Hashable, list[Receiver]] = {}
    for each in receivers:
        v = each.leader
        outcome = v.has_received, v.unknown, v.differs, v.fail, v.reason if v.fail < 0 and v.why else v.excess
        traits = label(v), len(tokens(v.sub.subject)), each.stream, outcome
        alike.setdefault(traits if each.kind == "single" else each.key, []).append(each)
    merged: list[Receiver] = []
    for members in alike.values():
        first = members[0].leader
        name, verdicts = label(first) if kind == "family" else "", [each.leader for each in members]
        together = Receiver(kind, f"{kind}/{first.sub.key}", name, verdicts)
        merged += [together] if len(members) >= MIN_ALIKE else members
    return merged


def _rank(state: State, receiver: Receiver) -> tuple[object, ...]:
    """Return a sort key that puts first what is selected, surprising, reached, nearly matched or busy."""
    v, verdicts = receiver.leader, receiver.verdicts
    is_selected = any(state.selection == each.sub.key for each in verdicts)
    is_surprising = any(each.differs for each in verdicts)
    received = sum(each.sub.received for each in verdicts)
    return not is_selected, not is_surprising, not v.has_received, not v.matched, -v.fail, -received


def _select_listed(state: State, receiver: Receiver) -> list[Verdict]:
    """Return the members that a card names. If it cannot name all, those that got the message come first."""
    verdicts = receiver.verdicts
    if receiver.kind == "single":
        return []
    is_open = state.selection == receiver.key or any(state.selection == v.sub.key for v in verdicts)
    if not is_open and receiver.kind in ("family", "rest"):
        return []
    count = MAX_OPENED if is_open else MAX_LISTED
    by_name = sorted(verdicts, key=lambda v: natural_key(v.sub.client))
    ranked = sorted(by_name, key=lambda v: (state.selection != v.sub.key, not v.differs, not v.has_received))
    kept = {v.sub.key for v in ranked[: count if len(verdicts) <= count else count - 1]}
    return [v for v in by_name if v.sub.key in kept]
