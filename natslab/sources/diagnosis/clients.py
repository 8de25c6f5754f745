"""Rules about clients and services."""

from __future__ import annotations

import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from natslab._util.text import amount, command, lasting
from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.error_counters import is_error
from natslab.sources.diagnosis.reports import LATELY, Entry, Round, is_inbox
from natslab.sources.diagnosis.requests import unacknowledged
from natslab.sources.diagnosis.suspicion import Suspicion, about_client
from natslab.tape.overview import Bar, Evidence, Finding

SCRIPT_INTERVAL = 2.0  # seconds between the connections of a script that is only worth a note
READINGS = 6  # of a queue member before it is judged


def _programs(entries: Iterable[Entry]) -> Iterable[list[Entry]]:
    """Connections by account, name and address."""
    found = defaultdict(list)
    for entry in entries:
        found[entry.get("account"), entry.client_name, entry.get("ip")].append(entry)
    return found.values()


def flapping(now: Round) -> Iterator[Suspicion]:
    """Five short connections in a minute, one after the other; those of a redeploy end side by side."""
    recent = (
        entry
        for entry in now.closed.values()
        if now.at - unix_time(entry.get("stop")) < 60
        and unix_time(entry.get("stop")) - unix_time(entry.get("start")) < 30
        # A load balancer's probe never logs in.
        and (entry.get("lang") or entry.get("mqtt_client") or entry.is_leafnode)
        and entry.get("name") not in ("you", "natslab")  # each line of a command line is a connection
        and not str(entry.get("name")).startswith("NATS CLI")
        and not is_error(entry)  # reported with its reason
    )
    for lives in _programs(recent):
        ends: list[float] = []
        for stop, start in sorted(
            (unix_time(entry.get("stop")), unix_time(entry.get("start"))) for entry in lives
        ):
            if not ends or start >= ends[-1]:
                ends.append(stop)
        if len(ends) >= 5:
            moments = [now.at - end for end in ends[:: len(ends) // 40 + 1]]
            evidence = Evidence(amount(len(lives)), "connections in a minute", moments=moments, span=60)
            reason = statistics.mode(str(entry.get("reason")) for entry in lives)
            sentence = f"Connects again and again, and ends with: {reason}."
            finding = about_client(now, lives[-1], "reconnects", sentence, evidence)
            finding.advice = (
                "Keep one connection for the life of the process, and check that it does not crash."
            )
            # A script that connects, publishes and leaves every few seconds does no harm.
            unhurried = ends[-1] - ends[0] >= SCRIPT_INTERVAL * (len(ends) - 1)
            if unhurried and all(e.get("in_msgs") and e.get("reason") == "Client Closed" for e in lives):
                finding.level = "note"
            yield Suspicion(finding)


def unanswered(now: Round) -> Iterator[Suspicion]:
    """It has asked, goes on sending, and no inbox of it has had a message: *no responders* counts as none.

    One that was answered, has reconnected and now only publishes looks the same. So this is a note until a
    sample has seen it ask.
    """

    def waits(entry: Entry) -> bool:
        inboxes = [sub for sub in entry.subscriptions if is_inbox(sub["subject"])]
        if not any(sub["subject"].endswith(".*") for sub in inboxes) or any(
            sub.get("msgs") or sub["subject"] in now.answered for sub in inboxes
        ):
            return False
        if now.sample and any(sub["subject"] in now.sample.askers for sub in inboxes):
            return False  # its cause has a row: the subject that nobody hears
        if entry.before and entry.before.get("in_msgs"):
            return entry.delta("in_msgs") >= 3
        return bool(
            entry.get("in_msgs") >= 10 and entry.age("start") > 60 and entry.age("last_activity") < 10
        )

    # The publishers of a stream that is out of reach look the same.
    explained = {key.account for key in now.missing}
    explained |= {suspicion.finding.account for suspicion in unacknowledged(now)}
    for same in _programs(
        e for e in now.connections.values() if waits(e) and e.get("account") not in explained
    ):
        sent = sum(entry.get("in_msgs") for entry in same)
        bars = [Bar([(sent, "flight")], "sent"), Bar([(sent, "missing")], "answers")]
        evidence = Evidence(amount(sent), "messages sent, no answer ever", bars=bars)
        found = about_client(now, same[0], "never answered", "Asks, and has never got an answer.", evidence)
        found.advice = "Compare its subject with the responder's, and check imports and permissions."
        asking = now.sample.inboxes if now.sample else set()
        if not any(sub["subject"] in asking for entry in same for sub in entry.subscriptions):
            found.level, found.sentence = "note", "Sends, and has got no answer since it connected."
        if found.account == now.account and now.sample is None:
            found.line = "%natslab sample"
        yield Suspicion(found)


def slow_member(now: Round) -> Iterator[Suspicion]:
    """A member of a queue group that owes answers while the others owe none; its time by Little's law."""
    groups: dict[tuple[str, str, str], list[tuple[float, float, Entry]]] = defaultdict(list)
    for key, readings in now.members.items():
        entry = now.connections[key]
        if (measured := _owed(readings)) is not None:
            sub = max((s for s in entry.subscriptions if s.get("qgroup")), key=lambda s: s.get("msgs", 0))
            groups[entry.get("account"), sub["subject"], sub["qgroup"]].append((*measured, entry))
    for (_, subject, _), members in groups.items():
        (owed, took, entry), *others = sorted(members, key=lambda member: -member[0])
        usual = statistics.median(other[0] for other in others) if others else owed
        # Two readings of six can catch any member at work; three, with the others idle, hardly.
        if owed >= 0.5 and usual <= owed / 10:
            bars = [Bar([(owed, "flight")], "it"), Bar([(usual, "flight")], "others")]
            evidence = Evidence(
                f"about {lasting(took)}", "for an answer", "requests that wait, on average", bars
            )
            sentence = f"Answers {subject} far slower than the rest of its queue group."
            finding = about_client(now, entry, "slow member", sentence, evidence)
            finding.advice = "Restart or drain that instance: the server keeps giving it an equal share."
            yield Suspicion(finding)


def _owed(readings: Sequence[tuple[float, int, int]]) -> tuple[float, float] | None:
    """Mean answers owed, and seconds for one; None unless it answers what it gets and does little else."""
    span, got, sent = (last - first for first, last in zip(readings[0], readings[-1], strict=True))
    if len(readings) < READINGS or not 0 < sent <= 1.1 * got:
        return None
    owed = [to_it - from_it for _, to_it, from_it in readings]
    mean = statistics.mean(owed) - min(owed)
    return mean, mean * span / got


def failing(now: Round) -> Iterator[Suspicion]:
    """More than one error in twenty requests. None proves nothing: nats-py counts only exceptions."""
    services = defaultdict(list)
    for entry in now.services.values():
        services[entry.info["name"]].append(entry)
    for name, instances in services.items():
        lately = sum(entry.delta("num_requests") for entry in instances) >= 20
        read = Entry.delta if lately else Entry.get
        asked, failed = (
            sum(read(e, counter) for e in instances) for counter in ("num_requests", "num_errors")
        )
        if asked >= 20 and failed > 0.05 * asked:
            last = next((str(e.get("last_error"))[:200] for e in instances if e.get("last_error")), "")
            bars = [Bar([(failed, "dead"), (max(0, asked - failed), "done")])]
            evidence = Evidence(f"{amount(failed)} of {amount(asked)}", "requests failed", last, bars)
            line = command("%nats service stats", name)
            found = Finding(
                "service errors", name, "service", "Answers with errors.", line, evidence, "", now.account
            )
            found.advice = "Start with the last error in its statistics."
            if all(e.span >= LATELY and not e.delta("num_errors") for e in instances if e.get("num_errors")):
                found.level, found.sentence = "note", "Has answered with errors, but not lately."
            yield Suspicion(found)
