"""Diagnosis rules about servers.

A dead server appears in no health check and is marked `offline` late, so its peers' reports are used.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from natslab._util.text import format_elapsed, format_int, join_names, pluralize
from natslab._util.times import unix_time
from natslab.sources.diagnosis.findings import Candidate
from natslab.sources.diagnosis.reports import PollResult
from natslab.tape.overview import Bar, Evidence, Finding

RESTART_GRACE = 10.0  # seconds that a server may be absent
LAME_DUCK_GRACE = 150.0  # seconds, in lame duck mode: two minutes by default, plus a restart
ELECTION_GRACE = 20.0  # seconds that a group may be without a leader; one election takes up to 11
_HEARTBEAT_TIMEOUT = 3.0  # seconds; heartbeats are sent every second


@dataclass
class Absence:
    """What is known about a server that does not respond."""

    cluster: str = ""
    seconds: float = 0.0  # lower bound on its absence
    peer: bool = False  # it is a JetStream peer
    replicas: int = 0  # streams that have a replica there


def find_absent_servers(poll: PollResult) -> dict[str, Absence]:
    """Return {name: Absence} for silent servers that responded before or that RAFT leaders list as peers."""
    absences = {name: Absence(info.get("cluster", "")) for name, info in poll.silent.items()}
    for entry in (*poll.meta, *poll.streams.values()):
        leads = entry.get("cluster.leader") == entry.server
        for peer in (leads and entry.get("cluster.replicas")) or []:
            # A leader that never had contact with the peer reports 0.
            quiet = peer.get("active", 0) / 1e9 or entry.age("cluster.leader_since")
            no_contact = not peer.get("current") and (quiet > _HEARTBEAT_TIMEOUT or not peer.get("active"))
            if peer["name"] in poll.silent or (no_contact and peer["name"] not in poll.servers):
                absence = absences.setdefault(peer["name"], Absence(entry.get("cluster.name") or ""))
                # 2.10 counts from the year 1970 instead.
                absence.seconds, absence.peer = max(absence.seconds, quiet if quiet < 1e9 else 0), True
                absence.replicas += "state" in entry.info
    for name, info in poll.silent.items():
        absences[name].peer |= bool(info.get("jetstream"))
    return absences


def check_servers_down(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each absent server, and one for missing streams that no such server explains.

    A server in lame duck mode that takes no stream with it is only a note.
    """
    away = find_absent_servers(poll)
    unexplained = dict(poll.missing)
    for name, absence in away.items():
        streams = [
            key
            for key, server in unexplained.items()
            if server == name or (absence.peer and server not in away)
        ]
        for key in streams:
            del unexplained[key]
        sentence = "It is not responding."
        if streams:
            names = _summarize_names([key.stream for key in streams])
            sentence += f" {names} {'is' if len(streams) == 1 else 'are'} unreachable."
        if absence.replicas:
            sentence += f" {pluralize(absence.replicas, 'stream is', 'streams are')} missing a replica."
        parts = [
            (len(streams), "dead"),
            (absence.replicas, "retry"),
            (len(poll.streams) - absence.replicas, "done"),
        ]
        since = absence.seconds or (
            poll.at - unix_time(poll.silent[name].get("time")) if name in poll.silent else 0
        )
        evidence = Evidence(
            format_elapsed(since, hours=True) if since else "No contact",
            "since last contact" if since else "with its leader",
        )
        if streams or absence.replicas:
            evidence.bars = [Bar([(float(n), state) for n, state in parts])]
            evidence.more = "streams: {} offline, {} degraded, {} healthy".format(
                *(format_int(n) for n, _ in parts)
            )
        line = "%nats server list" if poll.varz else "%js stream report"
        finding = Finding("server down", name, "server", sentence, line, evidence, name)
        finding.advice = "Restart it. If it is permanently gone, remove it from the cluster with peer-remove."
        if (
            not streams
            and poll.lame_ducks.get(poll.silent.get(name, {}).get("id", ""), LAME_DUCK_GRACE)
            < LAME_DUCK_GRACE
        ):
            finding.level, finding.sentence = (
                "note",
                "It is in lame duck mode and is moving its clients to other servers.",
            )
        yield Candidate(finding, 0.0 if absence.seconds > RESTART_GRACE else RESTART_GRACE)
    if unexplained:
        evidence = Evidence(
            format_int(len(unexplained)), f"of {pluralize(len(unexplained) + len(poll.streams), 'stream')}"
        )
        evidence.bars = [Bar([(len(unexplained), "dead"), (len(poll.streams), "done")])]
        sentence = "No server is responding for it, so nothing is stored or delivered."
        line = "%js stream report" if poll.account else "%nats server report jetstream"
        finding = Finding(
            "stream missing",
            _summarize_names([key.stream for key in unexplained]),
            "stream",
            sentence,
            line,
            evidence,
        )
        finding.advice = "Bring back a majority of its servers, or restore it from a backup."
        yield Candidate(finding, ELECTION_GRACE)


def check_meta_leader(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each JetStream domain whose meta group has no leader."""
    for domain in sorted({entry.info["domain"] for entry in poll.meta}):
        group = [entry for entry in poll.meta if entry.info["domain"] == domain]
        if not any(entry.get("cluster.leader") == entry.server for entry in group):
            size = max(len(group), group[0].get("cluster.cluster_size"))
            bars = [Bar([(len(group), "done"), (size - len(group), "missing")])]
            evidence = Evidence(
                f"{len(group)} of {size}", "servers responding", f"a leader needs {size // 2 + 1}", bars
            )
            sentence = "It has no meta leader, so no stream or consumer can be created or changed."
            kind = f"domain {domain}" if domain else "meta group"
            finding = Finding(
                "no meta leader", "JetStream", kind, sentence, "%nats server report jetstream", evidence
            )
            finding.advice = "Bring back a majority of the JetStream servers, and check their routes."
            yield Candidate(finding, ELECTION_GRACE if len(group) > size // 2 else RESTART_GRACE)


def _summarize_names(names: list[str]) -> str:
    """Return one or two sorted names as a phrase; for three or more, "FIRST and N more"."""
    names = sorted(names)
    return join_names(names if len(names) < 3 else [names[0], f"{format_int(len(names) - 1)} more"])
