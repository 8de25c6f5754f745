"""Rules about servers. A dead one is in no health check, and `offline` comes late: its peers tell of it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from natslab._util.text import amount, count_of, lasting, listed
from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.reports import Round
from natslab.sources.diagnosis.suspicion import Suspicion
from natslab.tape.overview import Bar, Evidence, Finding

RESTART = 10.0  # seconds that a server may be away
LAME_DUCK = 150.0  # the same for one that said it leaves: two minutes by default, and its restart
ELECTION = 20.0  # seconds that a group may be without a leader; one election takes up to 11
_HEARTBEATS = 3.0  # seconds; they come every second


@dataclass
class Absence:
    """A server that does not answer."""

    cluster: str = ""
    seconds: float = 0.0  # for at least so long
    peer: bool = False  # JetStream counts on it
    copies: int = 0  # streams that have a replica there


def absent(now: Round) -> dict[str, Absence]:
    """Servers that answered once, or that others count on, and that are silent."""
    found = {name: Absence(said.get("cluster", "")) for name, said in now.silent.items()}
    for entry in (*now.meta, *now.streams.values()):
        leads = entry.get("cluster.leader") == entry.server
        for peer in (leads and entry.get("cluster.replicas")) or []:
            # A leader that has never heard of it says 0.
            quiet = peer.get("active", 0) / 1e9 or entry.age("cluster.leader_since")
            unheard = not peer.get("current") and (quiet > _HEARTBEATS or not peer.get("active"))
            if peer["name"] in now.silent or (unheard and peer["name"] not in now.servers):
                away = found.setdefault(peer["name"], Absence(entry.get("cluster.name") or ""))
                # 2.10 counts from the year 1970 instead.
                away.seconds, away.peer = max(away.seconds, quiet if quiet < 1e9 else 0), True
                away.copies += "state" in entry.info
    for name, said in now.silent.items():
        found[name].peer |= bool(said.get("jetstream"))
    return found


def down(now: Round) -> Iterator[Suspicion]:
    """One finding for a server with all that follows from it, and one for streams that no server explains."""
    away = absent(now)
    left = dict(now.missing)
    for name, one in away.items():
        own = [key for key, server in left.items() if server == name or (one.peer and server not in away)]
        for key in own:
            del left[key]
        sentence = "Does not answer."
        if own:
            sentence += (
                f" {_some([key.stream for key in own])} {'is' if len(own) == 1 else 'are'} out of reach."
            )
        if one.copies:
            sentence += f" {count_of(one.copies, 'stream has', 'streams have')} one copy less."
        parts = [(len(own), "dead"), (one.copies, "retry"), (len(now.streams) - one.copies, "done")]
        since = one.seconds or (now.at - unix_time(now.silent[name].get("time")) if name in now.silent else 0)
        evidence = Evidence(
            lasting(since, hours=True) if since else "No word",
            "since it was heard" if since else "to its leader",
        )
        if own or one.copies:
            evidence.bars = [Bar([(float(n), state) for n, state in parts])]
            evidence.more = "streams: {} away, {} short, {} whole".format(*(amount(n) for n, _ in parts))
        line = "%nats server list" if now.varz else "%js stream report"
        found = Finding("server down", name, "server", sentence, line, evidence, name)
        found.advice = "Start it again. If it is gone for good, remove it from the cluster (peer-remove)."
        if not own and now.lame_ducks.get(now.silent.get(name, {}).get("id", ""), LAME_DUCK) < LAME_DUCK:
            found.level, found.sentence = "note", "Was told to leave, and hands over its clients (lame duck)."
        yield Suspicion(found, 0.0 if one.seconds > RESTART else RESTART)
    if left:
        evidence = Evidence(amount(len(left)), f"of {count_of(len(left) + len(now.streams), 'stream')}")
        evidence.bars = [Bar([(len(left), "dead"), (len(now.streams), "done")])]
        sentence = "No server answers for it: nothing is stored or delivered."
        line = "%js stream report" if now.account else "%nats server report jetstream"
        found = Finding(
            "stream missing", _some([key.stream for key in left]), "stream", sentence, line, evidence
        )
        found.advice = "Bring back a majority of its servers, or restore it from a backup."
        yield Suspicion(found, ELECTION)


def leaderless(now: Round) -> Iterator[Suspicion]:
    """JetStream's meta group without a leader, for longer than an election."""
    for domain in sorted({entry.info["domain"] for entry in now.meta}):
        group = [entry for entry in now.meta if entry.info["domain"] == domain]
        if not any(entry.get("cluster.leader") == entry.server for entry in group):
            size = max(len(group), group[0].get("cluster.cluster_size"))
            bars = [Bar([(len(group), "done"), (size - len(group), "missing")])]
            evidence = Evidence(
                f"{len(group)} of {size}", "servers answer", f"a leader needs {size // 2 + 1}", bars
            )
            sentence = "Has no leader: no stream or consumer can be made or changed."
            kind = f"domain {domain}" if domain else "meta group"
            found = Finding(
                "no meta leader", "JetStream", kind, sentence, "%nats server report jetstream", evidence
            )
            found.advice = "Bring back a majority of the JetStream servers, and check their routes."
            yield Suspicion(found, ELECTION if len(group) > size // 2 else RESTART)


def _some(names: list[str]) -> str:
    names = sorted(names)
    return listed(names if len(names) < 3 else [names[0], f"{amount(len(names) - 1)} more"])
