"""Diagnosis of a traffic sample: subjects without a subscriber, and subscriptions that nearly match."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from natslab._util.text import command, edit_distance, format_int, major_minor
from natslab.operations.doctor.findings import Candidate, connections_line
from natslab.operations.doctor.reports import PollResult, is_inbox
from natslab.tape.overview import Evidence, Finding
from natslab.tape.permissions import Right
from natslab.tape.subject import matches

MAX_EDITS = 2  # edit distance of a near miss
MAX_FAMILIES = 50  # families of subjects that are checked


def check_unsubscribed_subjects(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each family of sampled subjects without a subscriber; none without a sample.

    An idle subscription with a similar subject is named as a near miss. An idle subscription alone is not
    reported, because it may be waiting for a rare event. A family is the subjects that differ only in tokens
    with digits; at most MAX_FAMILIES are checked.
    """
    if poll.sample is None:
        return
    sample = poll.sample
    subs = [
        (sub, str(entry.get("name") or "a client"))
        for entry in poll.connections.values()
        if entry.get("account") == sample.account
        for sub in entry.subscriptions
    ]
    requesters = {
        sample.failed_requests[sub["subject"]]: name
        for sub, name in subs
        if sub["subject"] in sample.failed_requests
    }
    stored = {
        s
        for key, e in poll.streams.items()
        if key.account == sample.account
        for s in e.get("config.subjects") or []
    }
    patterns = stored | {sub["subject"] for sub, _ in subs}
    idle = {sub["subject"]: name for sub, name in subs if not (sub.get("msgs") or is_inbox(sub["subject"]))}
    families = defaultdict(list)  # subjects that differ only in ids are one cause
    for subject in sample.unsubscribed:
        families[".".join("*" if any(map(str.isdigit, t)) else t for t in subject.split("."))].append(subject)
    for family, subjects in list(families.items())[:MAX_FAMILIES]:
        first = subjects[0]
        if any(matches(pattern, first) for pattern in patterns):
            continue  # fixed since the sample
        lost, total = sum(sample.counts[subject] for subject in subjects), sum(sample.counts.values())
        evidence = Evidence(f"{format_int(lost)} of {format_int(total)}", "sampled messages", names=[first])
        opening = next(
            (
                f"{requesters[subject]} sends requests to this subject"
                for subject in subjects
                if subject in requesters
            ),
            "Messages are published to this subject",
        )
        rule, sentence = "nobody hears", f"{opening}, but it has no subscriber in this account."
        edits, closest = min(
            ((_distance(first, pattern), pattern) for pattern in idle), default=(MAX_EDITS + 1, "")
        )
        if edits <= MAX_EDITS:
            rule, sentence = "near miss", f"{opening}, but {idle[closest]} subscribes to {closest} instead."
            evidence.names.append(_fill_wildcards(closest, first))
        name = family if len(subjects) > 1 else first
        # A trace is a publish, and servers before 2.11 would deliver it.
        old = any(major_minor(info.get("ver", "2.11")) < (2, 11) for info in poll.servers.values())
        line = command("%nats trace", first)
        if old or not poll.account_permissions.allows(Right("publish", first)):
            line = connections_line(poll)
        finding = Finding(rule, name, "subject", sentence, line, evidence, account=sample.account)
        finding.advice = "Correct the subject in the publisher or the subscriber, or start the subscriber."
        yield Candidate(finding)


def _distance(subject: str, pattern: str) -> int:
    """Return the edit distance from subject to pattern, ignoring wildcards; at most MAX_EDITS + 1."""
    return edit_distance(subject, _fill_wildcards(pattern, subject), MAX_EDITS)


def _fill_wildcards(pattern: str, subject: str) -> str:
    """Return `pattern` with each wildcard replaced by the subject's tokens there, or "???" if it has none."""
    tokens = subject.split(".")
    filled = [
        ".".join(tokens[i : None if token == ">" else i + 1]) or "???" if token in ("*", ">") else token
        for i, token in enumerate(pattern.split("."))
    ]
    return ".".join(filled)
