"""Invariant: every copy of a stream is alive and advancing. Covers mirrors, sources and replicas."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import overlaps
from natslab._util.text import format_elapsed, format_int, pluralize
from natslab._util.times import unix_time
from natslab.operations.doctor.findings import Candidate, asset_finding, server_finding
from natslab.operations.doctor.reports import BURST, MIN_SPAN, Entry, Json, Key, PollResult, origin_key
from natslab.operations.doctor.servers import ELECTION_GRACE, RESTART_GRACE, find_absent_servers
from natslab.operations.doctor.thresholds import has_threshold
from natslab.tape.overview import Bar, Evidence

MAX_SKEW = 5.0  # seconds by which the clocks of two servers may differ
MAX_LAG = 1000  # entries of the RAFT log; one may hold many messages
CATCH_UP = 25.0  # seconds allowed for a copy to catch up after a restart
MAX_SILENCE = 30.0  # seconds after which an origin counts as silent: it sends a heartbeat every second


def check_origins(poll: PollResult) -> Iterator[Candidate]:
    """Yield the first problem of each stream that mirrors or sources another.

    Sealed streams, and those with a user-defined lag or seen threshold, are skipped.
    """
    for key, entry in poll.streams.items():
        origins = entry.origins
        if not origins or has_threshold(entry, "lag-critical", "seen-critical") or entry.get("config.sealed"):
            continue
        problems = (
            check(poll, key, entry, origin)
            for check in (
                _check_origin_lost,
                _check_origin_filter,
                _check_stored_twice,
                _check_copy_stalled,
                _check_copy_behind,
            )
            for origin in origins
        )
        if candidate := next(filter(None, problems), None):
            yield candidate


def _check_origin_lost(poll: PollResult, key: Key, entry: Entry, origin: Json) -> Candidate | None:
    """Return a candidate finding if a mirror or source's origin is failing, silent or missing, else None."""
    name, active = origin["name"], origin.get("active", 0) / 1e9
    hold = CATCH_UP
    if origin.get("error"):
        evidence = Evidence(name, "cannot be read", origin["error"].get("description", ""))
    elif active < 0:
        evidence = Evidence(name, "has never responded", (origin.get("external") or {}).get("api", ""))
    elif active > MAX_SILENCE:
        evidence, hold = Evidence(name, f"has been silent for {format_elapsed(active, hours=True)}"), 0.0
    elif poll.complete and not origin.get("external") and not poll.has_stream(key._replace(stream=name)):
        evidence = Evidence(name, "does not exist")
    else:
        return None
    finding = asset_finding(
        poll, key, entry, "origin lost", f"It is not copying any messages from {name}.", evidence
    )
    finding.advice = (
        "Check the origin stream's name and domain, and the leafnode link or imports that lead to it."
    )
    if origin.get("external"):
        finding.advice += " Across accounts, the API, the deliver prefix and $JS.FC.> each need an export."
    return Candidate(finding, hold)


def _check_origin_filter(poll: PollResult, key: Key, entry: Entry, origin: Json) -> Candidate | None:
    """Return a candidate finding if a mirror or source's filter matches no origin subject, else None."""
    upstream = poll.streams.get(origin_key(key, origin) or Key("", "", ""))
    named = [origin.get("filter_subject"), *(t.get("src") for t in origin.get("subject_transforms") or [])]
    filters: list[str] = [subject for subject in named if subject]
    if not (upstream and filters) or any(overlaps(f, s) for f in filters for s in upstream.stored_patterns):
        return None
    evidence = Evidence(
        filters[0], "is its filter", f"{origin['name']} captures {', '.join(upstream.stored_patterns)}"
    )
    sentence = f"Its filter {filters[0]} cannot match any subject of {origin['name']}."
    advice = "Correct the filter of the mirror or source."
    return Candidate(asset_finding(poll, key, entry, "filter matches nothing", sentence, evidence, advice))


def _check_stored_twice(poll: PollResult, key: Key, entry: Entry, origin: Json) -> Candidate | None:
    """Return a candidate finding if a stream stores messages both directly and from a source, else None.

    That happens when streams in two domains share subjects and one also sources the other.
    """
    upstream = poll.streams.get(origin_key(key, origin) or Key("", "", ""))
    if upstream is None or not _copies_everything(entry, origin) or upstream.delta("state.last_seq") < 5:
        return None
    upstream_subjects = upstream.get("config.subjects") or []
    shared = [s for s in entry.get("config.subjects") or [] if any(overlaps(s, t) for t in upstream_subjects)]
    stored, copied = entry.delta("state.last_seq"), upstream.delta("state.last_seq")
    if not shared or stored < 1.8 * copied:
        return None
    evidence = Evidence(
        format_int(stored), f"stored, versus {format_int(copied)} in {origin['name']}", shared[0]
    )
    sentence = (
        f"It stores messages twice: once from its subject {shared[0]} and once from its source "
        f"{origin['name']}."
    )
    advice = "Remove that subject from this stream, or block it on the leafnode link."
    return Candidate(asset_finding(poll, key, entry, "stored twice", sentence, evidence, advice))


def _check_copy_stalled(poll: PollResult, key: Key, entry: Entry, origin: Json) -> Candidate | None:
    """Return a candidate finding if a mirror or source copies nothing or is ahead of its origin.

    Returns None otherwise. Such a copy is in contact with its origin, and often reports a lag of 0.
    """
    name, copied = origin["name"], entry.get("state.last_seq")
    upstream = poll.streams.get(origin_key(key, origin) or Key("", "", ""))
    # The two may be reported by different servers, so compare the origin with the earlier report.
    if (
        upstream
        and entry.get("mirror")
        and upstream.get("state.last_seq") < (entry.before or entry).get("state.last_seq")
    ):
        end = upstream.get("state.last_seq")
        bars = [Bar([(copied, "stored")], key.stream), Bar([(end, "stored")], name)]
        evidence = Evidence(
            f"sequence {format_int(copied)}", f"but {name} is at {format_int(end)}", bars=bars
        )
        sentence = (
            f"It is ahead of {name}, which was recreated or restored, so it is missing the new messages."
        )
        finding = asset_finding(poll, key, entry, "mirror ahead", sentence, evidence)
        finding.advice = "Back up the mirror's messages, then delete and recreate it."
        return Candidate(finding, 0.0 if entry.before else RESTART_GRACE)
    if entry.span < MIN_SPAN or entry.delta("state.last_seq") or entry.before is None:
        return None
    missed = origin.get("lag", 0) if _lag(entry.before, origin) else 0
    if upstream and _copies_everything(entry, origin):
        # The newest messages may still be on their way.
        arrived = upstream.delta("state.last_seq")
        if upstream.age("state.last_ts") > MAX_SKEW or (arrived >= 5 and _was_busy(upstream)):
            missed = max(missed, arrived)
    if missed <= 0:
        return None
    evidence = Evidence(
        pluralize(missed, "message"), f"from {name} not copied", f"for {format_elapsed(entry.span)}"
    )
    finding = asset_finding(
        poll, key, entry, "copy stalled", f"It has stopped copying from {name}.", evidence
    )
    finding.advice = (
        "Check this stream's limits, and whether the origin stream was recreated after it was added."
    )
    return Candidate(finding)


def _was_busy(stream: Entry) -> bool:
    """Return whether a stream was already storing messages at its previous report, not only since."""
    return bool(
        stream.before
        and stream.before.get("state.last_seq")
        and stream.before.age("state.last_ts") < MAX_SKEW
    )


def _lag(entry: Entry, origin: Json) -> int:
    """Return the lag, in messages, that a stream's report gives for the origin of that name; 0 if none."""
    return max(
        (int(source.get("lag", 0)) for source in entry.origins if source["name"] == origin["name"]), default=0
    )


def _copies_everything(entry: Entry, origin: Json) -> bool:
    """Return whether the stream copies all of `origin`: no filter, transform or start position."""
    configured = [*filter(None, [entry.get("config.mirror")]), *(entry.get("config.sources") or [])]
    restrictions = ("filter_subject", "subject_transforms", "opt_start_seq", "opt_start_time")
    configs = [config for config in configured if config["name"] == origin["name"]]
    return bool(configs) and not any(config.get(field) for config in configs for field in restrictions)


def _check_copy_behind(poll: PollResult, key: Key, entry: Entry, origin: Json) -> Candidate | None:
    """Return a candidate finding if a mirror or source is copying but lags behind, else None.

    Behind a slow link a mirror's `lag` is 0, so the timestamp of its newest message is checked too.
    """
    if entry.before is None or entry.delta("state.last_seq") <= 0:
        return None
    name, written = origin["name"], unix_time(entry.get("state.last_ts"))
    # A new mirror begins with old messages.
    if entry.get("mirror") and unix_time(entry.get("created")) < written < entry.before.at - MAX_SKEW:
        age = entry.at - written
        evidence = Evidence(
            format_elapsed(age, hours=True), "is the age of its newest message", moments=[age], span=1.2 * age
        )
        sentence = f"It lags behind {name}, so clients that read the mirror get stale data."
    elif entry.span >= MIN_SPAN and origin.get("lag", 0) > _lag(entry.before, origin) >= MAX_LAG:
        evidence = Evidence(format_int(origin["lag"]), f"messages from {name} not copied", "and growing")
        sentence = f"It is falling further behind {name}."
    else:
        return None
    finding = asset_finding(poll, key, entry, "mirror behind", sentence, evidence)
    finding.advice = "Check the bandwidth to the origin and this server's disk."
    return Candidate(finding)


def check_replicas(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each stream with a replica that is missing, lags, or differs from the leader."""
    away = find_absent_servers(poll)
    for key, entry in poll.streams.items():
        peers = entry.get("cluster.replicas") or []
        lagging = [
            p for p in peers if not p.get("current") and p.get("lag", 0) >= MAX_LAG and p["name"] not in away
        ]
        wanted = entry.get("config.num_replicas")
        if lagging and not has_threshold(entry, "peer-lag-critical"):
            name, lag = lagging[0]["name"], lagging[0]["lag"]
            total = max(lag, entry.get("state.last_seq"))
            bars = [
                Bar([(total, "done")], entry.server),
                Bar([(total - lag, "done"), (lag, "missing")], name),
            ]
            rule, evidence = "replica lags", Evidence(format_int(lag), "operations are missing", bars=bars)
            sentence = (
                f"The replica on {name} is lagging. If another server stops, writes may have to wait for it."
            )
            advice = f"Check the disk, the network and the log of {name}."
        elif len(peers) + 1 < wanted and not has_threshold(entry, "peer-expect"):
            bars = [Bar([(len(peers) + 1, "done"), (wanted - len(peers) - 1, "missing")])]
            evidence = Evidence(f"{len(peers) + 1} of {wanted}", "replicas are assigned", bars=bars)
            rule, sentence = "replica missing", "It has fewer replicas than its configuration specifies."
            advice = "Add a server that matches its placement, or reduce its number of replicas."
        elif follower := _find_diverged_follower(poll, key, entry):
            on_leader, on_follower = entry.get("state.messages"), follower.get("state.messages")
            bars = [
                Bar([(on_leader, "stored")], entry.server),
                Bar([(on_follower, "stored")], follower.server),
            ]
            evidence = Evidence(
                format_int(on_follower), f"messages there, {format_int(on_leader)} on the leader", bars=bars
            )
            rule, sentence = (
                "replica differs",
                f"The replica on {follower.server} is reported as current but holds different messages.",
            )
            advice = (
                "Find the complete replica, make it the leader, and replace the other one with peer-remove."
            )
        else:
            continue
        finding = asset_finding(poll, key, entry, rule, sentence, evidence)
        finding.advice = advice
        yield Candidate(finding, CATCH_UP)


def _find_diverged_follower(poll: PollResult, key: Key, leader: Entry) -> Entry | None:
    """Return a follower that counts as current but holds other messages than the leader, or None.

    Reports are taken at different times, so only values that are not changing are compared.
    """

    def removed(entry: Entry) -> int:
        """Return how many messages a replica has removed: its last sequence minus its message count."""
        return int(entry.get("state.last_seq") - entry.get("state.messages"))

    if leader.before is None or removed(leader) != removed(leader.before):
        return None
    at_rest = not leader.delta("state.last_seq")
    current = {peer["name"] for peer in leader.get("cluster.replicas") or [] if peer.get("current")}
    for follower in poll.followers.get(key, ()):
        ends_elsewhere = at_rest and follower.get("state.last_seq") != leader.get("state.last_seq")
        if follower.server in current and (ends_elsewhere or removed(follower) != removed(leader)):
            return follower
    return None


def check_elections(poll: PollResult) -> Iterator[Candidate]:
    """Yield one finding for all streams that have had an election although every server kept running.

    Yields nothing if a server is absent or has no earlier report.
    """
    if find_absent_servers(poll) or not all(entry.before for entry in poll.server_stats.values()):
        return
    elected = [
        (key, entry)
        for key, entry in sorted(poll.streams.items())
        if entry.before
        and entry.before.get("cluster.leader_since")
        and entry.get("cluster.replicas")
        and entry.get("cluster.leader_since") != entry.before.get("cluster.leader_since")
    ]
    if elected:
        key, entry = elected[0]
        evidence = Evidence(
            pluralize(len(elected), "stream"), f"had an election in the last {format_elapsed(entry.span)}"
        )
        sentence = "It had a leader election, during which it stored no messages."
        advice = "Unless a leader was asked to step down, look for CPU starvation, pauses or packet loss."
        yield Candidate(
            asset_finding(poll, key, entry, "leader changes", sentence, evidence, advice), note_for=2 * BURST
        )


def check_unresponsive_peers(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each server that responds to monitoring but is silent in its RAFT groups."""
    quiet: dict[str, float] = {}
    for entry in (*poll.meta, *poll.streams.values()):
        if entry.get("cluster.leader") == entry.server:
            for peer in entry.get("cluster.replicas") or []:
                seconds = peer.get("active", 0) / 1e9
                if peer["name"] in poll.varz and not peer.get("current") and ELECTION_GRACE < seconds < 1e9:
                    quiet[peer["name"]] = max(seconds, quiet.get(peer["name"], 0))
    for name, seconds in quiet.items():
        evidence = Evidence(format_elapsed(seconds, hours=True), "since its last contact with a leader")
        sentence = "It is running, but its JetStream replicas are not responding."
        finding = server_finding(
            poll, name, "replica offline", sentence, evidence, "%nats server report jetstream"
        )
        finding.advice = "Check its log. A server disables JetStream when its disk is full or fails."
        yield Candidate(finding, RESTART_GRACE)


def check_leaderless_consumers(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each consumer that only followers report, although its stream has a leader.

    Yields nothing if the poll is incomplete.
    """
    for key, entry in poll.leaderless.items():
        if key not in poll.consumers and key._replace(consumer="") in poll.streams and poll.complete:
            evidence = Evidence(pluralize(len(entry.members), "replica"), "without a leader")
            finding = asset_finding(
                poll, key, entry, "no leader", "It has no leader and is not delivering messages.", evidence
            )
            finding.advice = "Bring back a majority of its servers, or recreate the consumer."
            yield Candidate(finding, ELECTION_GRACE)
