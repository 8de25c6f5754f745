"""The outcome of every message that a mirror or a source could have copied, and the findings among them."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

from natslab._util.subjects import matches
from natslab._util.text import format_ns, join_names
from natslab.tape.event import Snap, Store
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import Finding, History
from natslab.why.streams import StreamFates

#: An outcome -> its topic, rank and cause. "copied" and "unobserved" get no finding.
_OUTCOMES = {
    "filtered": ("copy skipped", ROUTINE, "It copies only {}."),
    "before start": ("copy skipped", ROUTINE, "It starts at {}."),
    "removed": ("copy skipped", NOTABLE, "It began to copy only after the removal from that stream."),
    "duplicate": (
        "copy duplicate",
        SURPRISE,
        "It had stored the same Nats-Msg-Id within its own duplicate window of {}, which covers sources too.",
    ),
    "full": ("copy blocked", SURPRISE, "It is full at {}, and its discard policy is new."),
    "error": ("copy blocked", SURPRISE, "The server reports “{}”."),
    "unexplained": ("copy missing", NOTABLE, "The tape does not show why."),
}


class Copy(NamedTuple):
    """The outcome of copying the origin's message `seq`: "unobserved" if either side was only counted."""

    seq: int
    outcome: str
    evidence: str = ""


def _list_origins(block: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the mirror or sources in a configuration or report, except in other accounts or domains."""
    entries = [block["mirror"]] if block.get("mirror") else block.get("sources") or []
    return [entry for entry in entries if not entry.get("external")]


def list_links(history: History) -> Iterator[tuple[str, str]]:
    """Yield the name of each stream that copies another, with the name of that origin."""
    for name, stream in history.context.streams.items():
        for origin in dict.fromkeys(str(entry.get("name")) for entry in _list_origins(stream.config)):
            yield name, origin


class CopyFates:
    """Compares the stream `target` with one of its origins."""

    def __init__(self, target: StreamFates, origin: StreamFates) -> None:
        self._target, self._origin, history = target, origin, target.history
        reports = [
            event
            for event in history.list_all(Snap)
            if event.what == "stream" and event.data.get("name") == target.name
            if self._select(event.data.get("config", {}))
        ]
        reports = [e for e in reports if e.n >= history.recreated.get(target.name, 0)] or reports[-1:]
        self._linked, self._report = reports[0], reports[-1].data
        # An update may have changed them, so a setting is a cause only if all versions agree.
        entries = [entry for event in reports for entry in self._select(event.data["config"])]
        self._filters = sorted({pattern for entry in entries for pattern in _list_filters(entry)})
        self._start = min(entry.get("opt_start_seq", 0) for entry in entries)
        self._has_start_time = all("opt_start_time" in entry for entry in entries)
        self._copied: set[int] = set()
        self._ids: dict[str, float] = {}  # Nats-Msg-Id -> when the target last stored it
        is_mirror = "mirror" in target.stream.config
        self._is_complete = is_mirror or len(target.stored) >= self._report["state"]["last_seq"]
        self._is_complete &= not any(drop.why == "no interest" for drop in target.drops)  # never written
        for event in target.stored.values():
            headers = dict(event.headers)
            name, seq, *_ = *headers.get("Nats-Stream-Source", "").split(" "), ""
            self._is_complete &= event.count == 1 and bool(event.subject)
            self._is_complete &= is_mirror or bool(event.client) or self._report.get("kept") == "file"
            if "Nats-Msg-Id" in headers and not is_mirror:
                self._ids[headers["Nats-Msg-Id"]] = event.t
            is_sourced = name == origin.name.partition("@")[0] and seq.isdecimal()
            if (
                event.n > history.recreated.get(origin.name, 0)
                and event.subject
                and (is_mirror or is_sourced)
            ):
                self._copied.add(event.seq if is_mirror else int(seq[:20]))
        self._first, self._last = min(self._copied, default=0), max(self._copied, default=0)

    def _select(self, block: dict[str, Any]) -> list[dict[str, Any]]:
        return [entry for entry in _list_origins(block) if entry.get("name") == self._origin.name]

    def list_outcomes(self) -> list[Copy]:
        """Return one outcome for each of the origin's Store events."""
        return [Copy(seq, *self._explain(event)) for seq, event in sorted(self._origin.stored.items())]

    def _explain(self, message: Store) -> tuple[str, str]:
        seq, config = message.seq, self._report["config"]
        if message.count == 1 and seq in self._copied:
            return "copied", ""
        # A publisher does not know whether its subject was transformed.
        is_renamed = message.client and "subject_transform" in self._origin.stream.config
        if message.count > 1 or not message.subject or is_renamed:
            return "unobserved", ""
        if not any(matches(pattern, message.subject) for pattern in self._filters):
            return "filtered", clip(join_names(self._filters), 120)
        if seq < self._start:
            return "before start", f"sequence {self._start} (opt_start_seq)"
        if not self._is_complete:
            return "unobserved", ""
        if (drop := self._origin.removed.get(seq)) and drop.t < self._linked.t:
            return "removed", ""
        states = self._select(self._report)
        if seq > self._last:
            if errors := [state["error"] for state in states if state.get("error")]:
                return "error", str(errors[0].get("description"))
            if config.get("discard") == "new" and 0 < config.get("max_msgs", 0) <= len(self._target.kept):
                return "full", f"max_msgs {config['max_msgs']}"
        is_passed = seq < self._last or (bool(states) and not any(state.get("lag") for state in states))
        twin = self._ids.get(dict(message.headers).get("Nats-Msg-Id", ""), math.inf)
        if is_passed and abs(max(message.t, self._linked.t) - twin) < config.get("duplicate_window", 0) / 1e9:
            return "duplicate", format_ns(config["duplicate_window"])
        if self._has_start_time and seq < self._first and not drop:
            return "before start", f"its opt_start_time, and the first copy is of message {self._first}"
        return "unexplained", ""

    def find_all(self) -> Iterator[Finding]:
        """Yield one finding for each reason why a copy is lacking, if the message or the link is new."""
        origin, target = self._origin, self._target.name
        groups: dict[tuple[str, str], list[int]] = {}
        for seq, outcome, evidence in self.list_outcomes():
            if outcome in _OUTCOMES and max(origin.stored[seq].n, self._linked.n) > origin.history.since:
                groups.setdefault((outcome, evidence), []).append(seq)
        for (outcome, evidence), seqs in groups.items():
            topic, rank, cause = _OUTCOMES[outcome]
            sentence = f"{clip(target)} has not copied {{messages}} of {clip(origin.name)}."
            if outcome == "unexplained":  # it may be on its way
                sentence = f"No copy of {{messages}} of {clip(origin.name)} has been seen in {clip(target)}."
            n = max(origin.stored[seqs[-1]].n, self._linked.n)
            finding = origin.describe(topic, sentence, cause.format(evidence), rank, seqs, n)
            yield replace(finding, clients=(target,))  # so that either stream's name selects it


def _list_filters(entry: dict[str, Any]) -> list[str]:
    """Return the subjects that a mirror or a source copies."""
    transformed = [transform.get("src") or ">" for transform in entry.get("subject_transforms") or ()]
    return transformed or [entry.get("filter_subject") or ">"]
