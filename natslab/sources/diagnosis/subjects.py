"""Rules about a sample of traffic: subjects that nobody hears, and the subscription that was nearly meant."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from rapidfuzz.distance import OSA

from natslab._util.text import amount, command
from natslab.sources.diagnosis.reports import Round, is_inbox
from natslab.sources.diagnosis.suspicion import Suspicion
from natslab.tape.overview import Evidence, Finding
from natslab.tape.subject import matches

NEAR = 2  # edits
MOST = 50  # families of subjects that are judged


def unheard(now: Round) -> Iterator[Suspicion]:
    """A subscription that hears nothing is no alarm by itself: an alarm bell is silent too."""
    if now.sample is None:
        return
    sample = now.sample
    subs = [
        (sub, str(entry.get("name") or "a client"))
        for entry in now.connections.values()
        if entry.get("account") == sample.account
        for sub in entry.subscriptions
    ]
    askers = {sample.askers[sub["subject"]]: name for sub, name in subs if sub["subject"] in sample.askers}
    stored = {
        s
        for key, e in now.streams.items()
        if key.account == sample.account
        for s in e.get("config.subjects") or []
    }
    patterns = stored | {sub["subject"] for sub, _ in subs}
    deaf = {sub["subject"]: name for sub, name in subs if not (sub.get("msgs") or is_inbox(sub["subject"]))}
    families = defaultdict(list)  # subjects that differ only in ids are one cause
    for subject in sample.unheard:
        families[".".join("*" if any(map(str.isdigit, t)) else t for t in subject.split("."))].append(subject)
    for family, subjects in list(families.items())[:MOST]:
        first = subjects[0]
        if any(matches(pattern, first) for pattern in patterns):
            continue  # mended since
        lost, every = sum(sample.counts[one] for one in subjects), sum(sample.counts.values())
        evidence = Evidence(f"{amount(lost)} of {amount(every)}", "sampled messages", names=[first])
        sent = next((f"{askers[one]} asks there" for one in subjects if one in askers), "Is published")
        rule, sentence = "nobody hears", f"{sent}, and nobody in this account hears it."
        edits, meant = min(((_distance(first, pattern), pattern) for pattern in deaf), default=(NEAR + 1, ""))
        if edits <= NEAR:
            rule, sentence = "near miss", f"{sent}, but {deaf[meant]} waits for {meant} instead."
            evidence.names.append(_filled(meant, first))
        name = family if len(subjects) > 1 else first
        line = command("%nats trace", first)
        finding = Finding(rule, name, "subject", sentence, line, evidence, account=sample.account)
        finding.advice = "Correct the subject on one side, or start the subscriber."
        yield Suspicion(finding)


def _distance(subject: str, pattern: str) -> int:
    return OSA.distance(subject, _filled(pattern, subject), score_cutoff=NEAR)


def _filled(pattern: str, subject: str) -> str:
    """The pattern with what the subject has in the places of its wildcards."""
    given = subject.split(".")
    filled = [
        ".".join(given[i : None if token == ">" else i + 1]) or "???" if token in ("*", ">") else token
        for i, token in enumerate(pattern.split("."))
    ]
    return ".".join(filled)
