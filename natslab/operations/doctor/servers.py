"""Diagnosis rules about servers.

A dead server appears in no health check and is marked `offline` late, so its peers' reports are used.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from natslab._util.text import format_elapsed, format_int, join_names, major_minor, natural_key, pluralize
from natslab._util.times import unix_time
from natslab.operations.doctor.findings import Candidate, as_summary, connections_line, server_finding
from natslab.operations.doctor.reports import Entry, Json, PollResult
from natslab.tape.overview import Bar, Evidence, Finding

RESTART_GRACE = 10.0  # seconds that a server may be absent
LAME_DUCK_GRACE = 150.0  # seconds, in lame duck mode: two minutes by default, plus a restart
ELECTION_GRACE = 20.0  # seconds that a group may be without a leader; one election takes up to 11
MAX_RESTARTS = 3  # in ten minutes; a rollout and its rollback are two
SLOW_SNAPSHOT = 30.0  # seconds
#: By nats-server's RELEASES.md, a series gets fixes until 30 days after the next one's release. natslab
#: cannot know the dates of later releases, so raise this once those days have passed.
OLDEST_MAINTAINED = (2, 15)
LOOPBACK = ("localhost", "127.0.0.1", "[::1]", "0.0.0.0")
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
            no_contact |= bool(peer.get("offline"))  # after an orderly stop, it may still be "current"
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
        finding.advice = (
            "Restart it. If it is gone for good or was renamed, remove it from the cluster with peer-remove."
        )
        if not absence.peer:
            finding.advice = (
                "Restart it. If it is permanently gone, remove its address from servers and clients."
            )
        elif poll.silent.get(name, {}).get("domain", "") in poll.leaderless_domains:
            finding.advice = (
                "Restart it. It cannot be removed from the cluster while there is no meta leader."
            )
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
        # The API lists only one account's streams in one domain, and only while there is a meta leader.
        own = all(key[:2] == (poll.account, poll.domain) for key in unexplained)
        listed = own and not poll.leaderless_domains and poll.account_may("$JS.API.STREAM.LIST")
        line = "%js stream report" if listed else "%nats server report jetstream"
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
    """Yield a finding for each JetStream domain whose meta group has no leader, with the cause if known."""
    for domain in sorted(poll.leaderless_domains):
        group = [entry for entry in poll.meta if entry.info["domain"] == domain]
        sizes = {entry.server: entry.get("cluster.cluster_size") for entry in group}
        size = max(len(group), *sizes.values())
        bars = [Bar([(len(group), "done"), (size - len(group), "missing")])]
        counted = "servers checked" if poll.unreached else "servers responding"
        evidence = Evidence(f"{len(group)} of {size}", counted, f"a leader needs {size // 2 + 1}", bars)
        # Until a leader has added it, a server knows only the size that its configuration suggests.
        if size > len(group) > size // 2 and (outside := [name for name in sizes if sizes[name] < size]):
            evidence.more += f", but {_summarize_names(outside)} may not have joined the group"
        members = list(sizes)
        sentence, advice = (
            _explain_no_leader(poll, members, size)
            or _explain_stale_peers(poll, group, size)
            or (
                "It has no meta leader, so no stream or consumer can be created or changed.",
                "Bring back a majority of the JetStream servers under their old names, and check their "
                "routes.",
            )
        )
        kind = f"domain {domain}" if domain else "meta group"
        line = "%nats server report jetstream"
        finding = Finding("no meta leader", "JetStream", kind, sentence, line, evidence, advice=advice)
        may_elect = len(group) + len(poll.unreached) > size // 2
        yield Candidate(finding, ELECTION_GRACE if may_elect else RESTART_GRACE)


def _explain_no_leader(poll: PollResult, members: list[str], size: int) -> tuple[str, str] | None:
    """Return (sentence, advice) if the configuration keeps a meta group of `size` from electing a leader.

    `members` are its responding servers. Returns None if servers that are down may be the cause.
    """
    reports = [poll.varz.get(name, {}) for name in members]
    if poll.silent or poll.unreached or not all(reports):
        return None
    if len(members) > size // 2:
        if not all(map(_extends_hub, reports)):
            return None
        return (
            "Its servers elect no meta leader: they share the system account with a hub, so they wait for "
            "the hub's leader, and none has contacted them.",
            "Connect them to a hub with clustered JetStream, or make them independent with their own domain "
            "and extension_hint: no_extend.",
        )
    routes = [(varz.get("cluster") or {}).get("urls") or [] for varz in reports]
    clusters = {poll.servers[name].get("cluster") for name in members} - {None}
    without = [
        name
        for name, varz in poll.varz.items()
        if poll.servers[name].get("cluster") in clusters and not (varz.get("jetstream") or {}).get("config")
    ]
    if without and len(members) + len(without) >= size:
        return (
            f"It cannot elect a meta leader: it expects {size} servers, but JetStream is not enabled on "
            f"{_summarize_names(without)}, and only servers with JetStream vote.",
            f"Enable JetStream on at least {size // 2 + 1} servers of the cluster.",
        )
    alone = len(members) == 1 and not reports[0].get("remotes") and size <= max(2, len(routes[0]))
    if alone and routes[0] and all(_is_own_route(reports[0], url) for url in routes[0]):
        return (
            f"It cannot elect a meta leader: {members[0]} has a route only to itself, and clustered "
            "JetStream waits for a second server.",
            "For a single server, remove the cluster block. Otherwise start the other servers, and list them "
            "under routes.",
        )
    return None


def _explain_stale_peers(poll: PollResult, group: list[Entry], size: int) -> tuple[str, str] | None:
    """Return (sentence, advice) if a meta group of `size` counts servers that no configuration leads to.

    `group` has its servers' reports. Returns None if a route, a gateway or a hub may lead to the others.
    """
    reports = [poll.varz.get(entry.server, {}) for entry in group]
    clusters = {server.get("cluster") for server in poll.servers.values()}

    def is_fully_linked(varz: Json) -> bool:
        """Return whether a server has route peers, and all of its configured routes and gateways are up."""
        gateways = {remote["name"] for remote in (varz.get("gateway") or {}).get("gateways") or []}
        has_routes = varz.get("remotes") and varz["remotes"] >= min_route_peers(varz)
        return bool(has_routes) and gateways <= clusters and not _extends_hub(varz)

    # Older servers list no peers without a leader, and a restarted server has forgotten their names.
    gone = {peer["name"] for e in group for peer in e.get("cluster.replicas") or []} - poll.servers.keys()
    if poll.silent or poll.unreached:
        return None
    if not (gone or size > len(group)) or not all(map(is_fully_linked, reports)):
        return None
    named = sorted((name for name in gone if not name.startswith("Server name unknown")), key=natural_key)
    examples = f", such as {join_names(named[:3])}," if named else ""
    return (
        "It cannot elect a meta leader, although all configured routes are connected. Servers that are gone "
        f"or were renamed{examples} still count as members.",
        "Start enough of the missing servers under their old names, with their data, to elect a leader. Then "
        "remove each one that is no longer needed: nats server cluster peer-remove NAME. If they are lost, "
        "the last resort from 2.15 is $JS.API.META.RESCUE, as in lesson 28.",
    )


def min_route_peers(varz: Json) -> int:
    """Return the minimum number of other servers that a server's route URLs name; one may be its own."""
    cluster = varz.get("cluster") or {}
    addresses = set()
    for url in cluster.get("urls") or []:
        host, _, port = url.rpartition(":")
        addresses.add(("localhost" if host in LOOPBACK else host, port))
    return len(addresses) - any(port == str(cluster.get("cluster_port")) for _, port in addresses)


def _extends_hub(varz: Json) -> bool:
    """Return whether a server has a leafnode remote for the system account."""
    remotes = (varz.get("leaf") or {}).get("remotes") or []
    return any(remote.get("local_account") == varz.get("system_account", "$SYS") for remote in remotes)


def _is_own_route(varz: Json, url: str) -> bool:
    """Return whether a route's HOST:PORT is the server's own listener, by its address or by its name."""
    host, _, port = url.rpartition(":")
    cluster = varz["cluster"]
    is_own_host = host in (*LOOPBACK, cluster.get("addr")) or host.partition(".")[0] == varz.get(
        "server_name"
    )
    return is_own_host and port == str(cluster.get("cluster_port"))


def check_jetstream_api(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding if the JetStream API times out or has no meta leader, or a server lost JetStream."""
    if (failure := poll.api_failure) is None:
        return
    sentence = "Its API does not reply, so requests for streams and consumers time out."
    evidence = Evidence("No reply", f"on {failure.subject}")
    advice = (
        "Check that a majority of the JetStream servers is running and connected, and read their logs: a "
        "server disables JetStream when its disk is full or fails."
    )
    if failure.error:
        sentence = "Its API is unavailable, so no stream or consumer can be created, changed or looked up."
        evidence = Evidence("Error 10008", f"on {failure.subject}", failure.error[:200])
        advice = (
            "It has no meta leader. Bring back a majority of the JetStream servers under their old names, "
            "and check their routes."
        )
    elif failure.switched_off:
        if failure.is_local:
            sentence = f"It no longer runs on {failure.server}, whose streams and replicas are offline."
            evidence = Evidence("Switched off", f"on {failure.server}")
        elif not failure.subject:
            evidence = Evidence("Switched off", "while the server was running")
        advice = (
            "A reload without the jetstream block, or a full or failed disk, switches JetStream off. Find "
            "the cause in the server's log, correct it, and restart the server."
        )
    kind = f"domain {poll.domain}" if poll.domain else "API"
    line = "%nats server report jetstream" if poll.varz else connections_line(poll)
    finding = Finding(
        "JetStream unavailable", "JetStream", kind, sentence, line, evidence, failure.server, advice=advice
    )
    if failure.is_doubtful:
        finding.level = "note"
        finding.advice = f"This is harmless if the account is not meant to have JetStream. {advice}"
    yield Candidate(finding, RESTART_GRACE if failure.switched_off else ELECTION_GRACE)


def check_rival_leaders(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each cluster in which several servers claim to lead the meta group."""
    leaders: dict[str, list[str]] = {}
    for entry in poll.meta:
        if entry.get("cluster.leader") == entry.server and (cluster := entry.get("cluster.name")):
            leaders.setdefault(cluster, []).append(entry.server)
    for cluster, names in leaders.items():
        if len(names) > 1:
            evidence = Evidence(format_int(len(names)), "meta leaders", ", ".join(sorted(names)))
            sentence = f"Several servers in {cluster} act as the meta leader, so their streams can diverge."
            line = "%nats server report jetstream"
            finding = Finding(
                "two meta leaders", "JetStream", f"meta group of {cluster}", sentence, line, evidence
            )
            finding.advice = (
                "Check whether two clusters share this name, or servers lost their store directory."
            )
            yield Candidate(finding, ELECTION_GRACE)


def check_meta_snapshots(poll: PollResult) -> Iterator[Candidate]:
    """Yield a note for the server whose last snapshot of the meta group was slowest, if it was very slow."""
    durations = [(entry.get("cluster.snapshot.last_duration") / 1e9, entry.server) for entry in poll.meta]
    seconds, name = max(durations, default=(0, ""))
    if seconds >= SLOW_SNAPSHOT:
        evidence = Evidence(format_elapsed(seconds), "for its last meta snapshot")
        sentence = "It is slow to save the list of streams and consumers, which can delay changes to them."
        finding = server_finding(
            poll, name, "slow snapshot", sentence, evidence, "%nats server report jetstream"
        )
        finding.advice, finding.level = "Check its disk, and remove consumers that are not needed.", "note"
        yield Candidate(finding)


def check_restarts(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each responding server that was seen to restart three times in ten minutes."""
    for name, times in poll.restarts.items():
        if len(times) >= MAX_RESTARTS and name in poll.varz:
            moments = [max(0.0, poll.at - at) for at in times]
            evidence = Evidence(format_int(len(times)), "restarts in ten minutes", moments=moments, span=600)
            finding = server_finding(poll, name, "restarts", "It keeps restarting.", evidence)
            finding.advice = (
                "Read the end of its previous log, and check its memory limit and liveness probe."
            )
            yield Candidate(finding)


def check_versions(poll: PollResult) -> Iterator[Candidate]:
    """Yield one note, about the oldest, for all servers whose release series no longer gets fixes."""
    series = {name: major_minor(str(server.get("ver", ""))) for name, server in poll.servers.items()}
    outdated = [name for name in series if len(series[name]) == 2 and series[name] < OLDEST_MAINTAINED]
    if outdated:
        name = min(outdated, key=lambda name: (series[name], natural_key(name)))
        evidence = Evidence(str(poll.servers[name]["ver"])[:40], "is its version")
        sentence = "It runs a release series of nats-server that no longer gets bug or security fixes."
        line = "%nats server list" if poll.varz else "%nats account info"
        finding = server_finding(poll, name, "old version", sentence, evidence, line)
        finding.advice = (
            "Upgrade to the newest series, one server at a time: a series gets fixes until 30 days after the "
            "next one is released. Read the upgrade guide of each series on the way."
        )
        yield as_summary(finding, len(outdated))


def _summarize_names(names: list[str]) -> str:
    """Return one or two sorted names as a phrase; for three or more, "FIRST and N more"."""
    names = sorted(names)
    return join_names(names if len(names) < 3 else [names[0], f"{format_int(len(names) - 1)} more"])
