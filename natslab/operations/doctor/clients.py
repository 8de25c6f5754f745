"""Diagnosis rules about clients and services."""

from __future__ import annotations

import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from natslab._util.text import command, format_elapsed, format_int
from natslab._util.times import unix_time
from natslab.operations.doctor.error_counters import is_error
from natslab.operations.doctor.findings import Candidate, client_finding, connections_line
from natslab.operations.doctor.reports import MIN_SPAN, Entry, PollResult, is_inbox
from natslab.operations.doctor.requests import check_no_ack_streams
from natslab.tape.overview import Bar, Evidence, Finding

SERVICE_GRACE = 30.0  # seconds that a service may be without an instance
MIN_READINGS = 6  # of a queue group member before it is judged


def _group_by_program(entries: Iterable[Entry]) -> Iterable[list[Entry]]:
    """Return one list of connections for each combination of account, client name and IP address."""
    groups = defaultdict(list)
    for entry in entries:
        groups[entry.get("account"), entry.client_name, entry.get("ip")].append(entry)
    return groups.values()


def check_flapping(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each client with five or more consecutive short connections in the last minute.

    Overlapping connections count once, so a redeploy does not trigger it. CLI connections, probes and closes
    with an error are ignored. A client whose connections mostly do some work and close cleanly gets a note,
    at any rate.
    """
    recent = (
        entry
        for entry in poll.closed.values()
        if poll.at - unix_time(entry.get("stop")) < 60
        and unix_time(entry.get("stop")) - unix_time(entry.get("start")) < 30
        # A load balancer's probe never logs in.
        and (entry.get("lang") or entry.get("mqtt_client") or entry.is_leafnode)
        and entry.get("name") not in ("you", "natslab")  # each CLI command opens a connection
        and not str(entry.get("name")).startswith("NATS CLI")
        and not is_error(entry)  # reported with its reason
    )
    for sessions in _group_by_program(recent):
        ends: list[float] = []
        for stop, start in sorted(
            (unix_time(entry.get("stop")), unix_time(entry.get("start"))) for entry in sessions
        ):
            if not ends or start >= ends[-1]:
                ends.append(stop)
        if len(ends) >= 5:
            moments = [poll.at - end for end in ends[:: len(ends) // 40 + 1]]
            evidence = Evidence(
                format_int(len(sessions)), "connections in a minute", moments=moments, span=60
            )
            failed = [entry for entry in sessions if not _is_completed(entry)]
            # Not all: closing with unread data resets the connection, which the server calls a read error.
            if len(failed) < len(sessions) / 2:
                sentence = "It opens a new connection for each piece of work, and then closes it."
                finding = client_finding(poll, sessions[-1], "reconnects", sentence, evidence)
                finding.level = "note"
                finding.advice = (
                    "That is normal for a script. A long-running process should keep one connection open, so "
                    "check that it does not crash or connect for each message."
                )
            else:
                reason = statistics.mode(str(entry.get("reason")) for entry in failed)
                sentence = f"It keeps reconnecting, and its connections close with the reason: {reason}."
                finding = client_finding(poll, sessions[-1], "reconnects", sentence, evidence)
                finding.advice = (
                    "Check that the process is not crashing, and that no proxy or firewall cuts its "
                    "connections."
                )
            yield Candidate(finding)


def _is_completed(connection: Entry) -> bool:
    """Return whether a client closed its connection cleanly after it had sent or received a message.

    A process that exits or crashes closes in the same way, so only the lack of work shows a crash loop. A
    leafnode's connection is meant to last, so it never counts.
    """
    has_worked = connection.get("in_msgs") or connection.get("out_msgs")
    return bool(has_worked) and connection.get("reason") == "Client Closed" and not connection.is_leafnode


def check_unanswered(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each client that keeps sending but has never received a reply on any inbox.

    *No responders* does not count as a reply. A client that reconnected and now only publishes looks the
    same, so this is a note until a traffic sample shows it sending requests. Accounts with a missing or
    `no_ack` stream that explains it are skipped.
    """

    def is_waiting(entry: Entry) -> bool:
        """Return whether a connection has a request inbox and keeps sending, but never got a reply."""
        inboxes = [sub for sub in entry.subscriptions if is_inbox(sub["subject"])]
        if not any(sub["subject"].endswith(".*") for sub in inboxes) or any(
            sub.get("msgs") or sub["subject"] in poll.answered for sub in inboxes
        ):
            return False
        if poll.sample and any(sub["subject"] in poll.sample.failed_requests for sub in inboxes):
            return False  # already reported as a subject without a subscriber
        if entry.before and entry.before.get("in_msgs"):
            return entry.delta("in_msgs") >= 3
        return bool(
            entry.get("in_msgs") >= 10 and entry.age("start") > 60 and entry.age("last_activity") < 10
        )

    # The publishers of a stream that is out of reach look the same.
    explained = {key.account for key in poll.missing}
    explained |= {candidate.finding.account for candidate in check_no_ack_streams(poll)}
    for group in _group_by_program(
        e for e in poll.connections.values() if is_waiting(e) and e.get("account") not in explained
    ):
        sent = sum(entry.get("in_msgs") for entry in group)
        bars = [Bar([(sent, "flight")], "sent"), Bar([(sent, "missing")], "replies")]
        evidence = Evidence(format_int(sent), "messages sent without any reply", bars=bars)
        finding = client_finding(
            poll, group[0], "never answered", "It sends requests but has never received a reply.", evidence
        )
        finding.advice = (
            'If its error is "no responders", nobody subscribes to its request subject. Check that the '
            "responder is running and uses the same subject, then check imports and permissions."
        )
        requesters = poll.sample.inboxes if poll.sample else set()
        if not any(sub["subject"] in requesters for entry in group for sub in entry.subscriptions):
            finding.level, finding.sentence = (
                "note",
                "It sends messages but has received no reply since it connected.",
            )
        may_sample = not (allowed := poll.account_permissions.subscribe.allow) or not all(
            map(is_inbox, allowed)
        )
        if finding.account == poll.account and poll.sample is None and may_sample:
            finding.line = "%natslab sample"
        yield Candidate(finding)


def check_slow_members(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each queue group member with outstanding requests while its peers have none.

    Its response time is estimated by Little's law.
    """
    groups: dict[tuple[str, str, str], list[tuple[float, float, Entry]]] = defaultdict(list)
    for key, readings in poll.queue_readings.items():
        entry = poll.connections[key]
        if (measured := _estimate_backlog(readings)) is not None:
            sub = max((s for s in entry.subscriptions if s.get("qgroup")), key=lambda s: s.get("msgs", 0))
            groups[entry.get("account"), sub["subject"], sub["qgroup"]].append((*measured, entry))
    for (_, subject, _), members in groups.items():
        (backlog, latency, entry), *others = sorted(members, key=lambda member: -member[0])
        usual = statistics.median(peer[0] for peer in others) if others else backlog
        # Two readings of six can catch any member at work; three, with the others idle, rarely do.
        if backlog >= 0.5 and usual <= backlog / 10:
            bars = [Bar([(backlog, "flight")], "this"), Bar([(usual, "flight")], "others")]
            evidence = Evidence(
                f"about {format_elapsed(latency)}", "per reply", "average requests waiting", bars
            )
            sentence = f"It replies on {subject} much more slowly than the rest of its queue group."
            finding = client_finding(poll, entry, "slow member", sentence, evidence)
            finding.advice = (
                "Restart or drain that instance, because the server keeps sending it an equal share "
                "of the requests."
            )
            yield Candidate(finding)


def _estimate_backlog(readings: Sequence[tuple[float, int, int]]) -> tuple[float, float] | None:
    """Return (mean outstanding requests, seconds per request) from (time, received, sent) readings.

    Returns None if there are too few readings, or the client sends nothing or more than replies.
    """
    span, received, sent = (last - first for first, last in zip(readings[0], readings[-1], strict=True))
    if len(readings) < MIN_READINGS or not 0 < sent <= 1.1 * received:
        return None
    backlogs = [msgs_in - msgs_out for _, msgs_in, msgs_out in readings]
    mean = statistics.mean(backlogs) - min(backlogs)
    return mean, mean * span / received


def check_services_gone(poll: PollResult) -> Iterator[Candidate]:
    """Yield a note for each service that replied to an earlier poll and has no instance now.

    It is a note because a service that was retired looks the same.
    """
    for name in poll.services_gone:
        evidence = Evidence("No instance", "replies to $SRV.STATS")
        sentence = "It was running earlier, and none of its instances responds now."
        line = connections_line(poll)
        finding = Finding("service gone", name, "service", sentence, line, evidence, "", poll.account, "note")
        finding.advice = "Unless it was stopped on purpose, check its processes and their logs."
        yield Candidate(finding, SERVICE_GRACE)


def check_service_errors(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each service that fails more than one request in twenty.

    A count of zero proves nothing, because nats-py counts only exceptions. It takes at least 20 requests, and
    is a note if none failed lately.
    """
    services = defaultdict(list)
    for entry in poll.services.values():
        services[entry.info["name"]].append(entry)
    for name, instances in services.items():
        recent = sum(entry.delta("num_requests") for entry in instances) >= 20
        read = Entry.delta if recent else Entry.get
        total, failed = (
            sum(read(e, counter) for e in instances) for counter in ("num_requests", "num_errors")
        )
        if total >= 20 and failed > 0.05 * total:
            last_error = next((str(e.get("last_error"))[:200] for e in instances if e.get("last_error")), "")
            bars = [Bar([(failed, "dead"), (max(0, total - failed), "done")])]
            evidence = Evidence(
                f"{format_int(failed)} of {format_int(total)}", "requests failed", last_error, bars
            )
            line = command("%nats service stats", name)
            finding = Finding(
                "service errors",
                name,
                "service",
                "It is replying with errors.",
                line,
                evidence,
                "",
                poll.account,
            )
            finding.advice = "Start by looking at the last error in its statistics."
            if all(
                e.span >= MIN_SPAN and not e.delta("num_errors") for e in instances if e.get("num_errors")
            ):
                finding.level, finding.sentence = "note", "It has replied with errors, but not recently."
            yield Candidate(finding)
