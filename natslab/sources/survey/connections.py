"""Collecting who is there: servers (VARZ), connections (CONNZ), and services ($SRV.STATS)."""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Iterator

import msgspec

from natslab._util.text import amount, listed
from natslab._util.times import (
    unix_time,
)
from natslab.sources.diagnosis.reports import Entry, Json, Round, is_inbox
from natslab.sources.survey.observer import Observer, server_of
from natslab.sources.survey.paging import Pager

_DOMAIN_API = re.compile(r"\$JS\.([^.*>]+)\.API\.STREAM\.>")
REMEMBERED = 600.0  # seconds for which a closed connection, or a server that is gone, is kept
MOST = 4096  # connections of one server
APART = 8.0  # seconds between two readings of a queue member
#: An old server names a token as the user.
_SECRET = ("authorized_user", "jwt", "tls_peer_certs")


class _Endpoint(msgspec.Struct):
    num_requests: int = 0
    num_errors: int = 0
    last_error: str | None = None


class _Stats(msgspec.Struct):
    """What an answer to $SRV.STATS must have: any program may have written it."""

    id: str
    name: str
    endpoints: list[_Endpoint] | None = None


async def servers(system: Observer, now: Round, last: Round) -> None:
    """Who answers. One that was silent before is not waited for: it would cost each round the timeout."""
    subject = "$SYS.REQ.SERVER.PING.VARZ"
    known = {name for name, said in system.servers.items() if said != last.silent.get(name)}
    for answer in await system.gather(subject, expect=known):
        name = answered(now, answer)
        varz = now.varz[name] = answer.get("data") or {}
        now.server_stats[name] = Entry(name, unix_time(varz.get("now")), varz)
        now.server_stats[name].follows(last.server_stats.get(name))
    now.lame_ducks = {server: time.monotonic() - at for server, at in system.lame_ducks.items()}
    for name, said in tuple(system.servers.items()):
        if now.servers and name not in now.servers:
            now.silent[name] = said
            if now.at - unix_time(said.get("time")) > REMEMBERED:
                del system.servers[name]


def answered(now: Round, answer: Json) -> str:
    """Note the server of an answer, and its clock; returns its name."""
    name = server_of(answer)
    if name:
        now.servers[name] = answer["server"]
        now.silent.pop(name, None)
        now.at = max(now.at, unix_time(answer["server"].get("time")))
    return name


async def connz(observer: Observer, pager: Pager, now: Round, body: Json) -> list[Json]:
    """CONNZ of all servers: of all accounts for the system account, else of the login's own."""
    subject = f"$SYS.REQ.{'SERVER' if observer.system else 'ACCOUNT'}.PING.CONNZ"
    if not observer.may(subject):
        now.gaps.append(f"No connections: this login may not ask {subject}.")
        return []
    answers = await pager.request("CONNZ", {"auth": True, **body})
    return [answer for answer in answers if answered(now, answer) and answer.get("data")]


def entries(observer: Observer, answers: list[Json]) -> Iterator[Entry]:
    """The connections in these answers, without secrets."""
    for answer in answers:
        at = unix_time(answer["data"].get("now"))
        for one in answer["data"].get("connections") or []:
            for name in _SECRET:
                one.pop(name, None)
            one.setdefault("account", "$G" if observer.system else observer.account)
            yield Entry(server_of(answer), at, one)


def _theirs(entry: Entry) -> bool:
    """Whether it is a client, and not natslab: watchers would find themselves."""
    return entry.get("kind") == "Client" and not str(entry.get("name")).startswith("natslab ")


async def connections(observer: Observer, pager: Pager, now: Round, last: Round) -> None:
    """The open ones with their subscriptions."""
    answers = await connz(observer, pager, now, {"subscriptions_detail": True, "limit": MOST})
    now.listed = {server_of(a): unix_time(a["data"].get("now")) for a in answers}
    if answers:
        now.seen.add("connections")
    if cut := [server_of(a) for a in answers if a["data"].get("total", 0) > MOST]:
        now.gaps.append(f"Of {listed(cut)} only {amount(MOST)} connections are read.")
    if 0 < len(answers) < servers_named(observer) and not observer.system:
        # After a reload only one server answers an account (2.10 to 2.15).
        now.gaps.append(f"Only {listed(sorted(map(server_of, answers)))} told of connections.")
    every = list(entries(observer, answers))
    now.names |= {entry.get("account"): entry.get("name_tag") for entry in every if entry.get("name_tag")}
    # A client keeps its inbox when it reconnects, but the server counts from 0.
    now.answered = {inbox: at for inbox, at in last.answered.items() if now.at - at < REMEMBERED}
    for entry in (entry for entry in every if entry.is_leafnode):
        behind = entry.info.pop("subscriptions_list_detail", None) or []  # all that is subscribed there
        entry.info["domains"] = sorted({m[1] for sub in behind if (m := _DOMAIN_API.match(sub["subject"]))})
        entry.follows(last.leafnodes.get((entry.server, entry.get("cid"))))
        now.leafnodes[entry.server, entry.get("cid")] = entry
    for entry in filter(_theirs, every):
        for sub in entry.subscriptions:
            inbox = sub["subject"]
            if inbox in now.answered or (sub.get("msgs") and inbox.endswith(".*") and is_inbox(inbox)):
                now.answered[inbox] = now.at
        key = (entry.server, entry.get("cid"))
        entry.follows(last.connections.get(key))
        now.connections[key] = entry
        if any(sub.get("qgroup") for sub in entry.subscriptions):
            readings = now.members[key] = (entry.before and last.members.get(key)) or deque(maxlen=12)
            if not readings or entry.at - readings[-1][0] >= APART:
                readings.append((entry.at, entry.get("out_msgs"), entry.get("in_msgs")))


def servers_named(observer: Observer) -> int:
    """How many servers there are at least: those that have answered, or two if INFO names a cluster."""
    return max(
        len(observer.servers), 2 if observer.info.get("cluster") and observer.info.get("connect_urls") else 1
    )


async def closed(observer: Observer, pager: Pager, now: Round, last: Round) -> None:
    """Those that ended. They add up over the rounds: one flapping client soon fills the newest hundred."""
    if not observer.system and observer.account == "$G":
        # The server stores them without an account name, and then filters them out.
        now.unchecked.append("closed connections, which the account $G cannot list")
        return
    body = {"state": 1, "sort": "stop", "limit": 100 if last.seen else 1000}
    answers = await connz(observer, pager, now, body)
    now.closed_listed = bool(answers)
    found = (entry for entry in entries(observer, answers) if entry.is_leafnode or _theirs(entry))
    every = last.closed | {(e.server, e.get("cid"), e.get("start")): e for e in found}
    now.closed = {key: e for key, e in every.items() if now.at - unix_time(e.get("stop")) < REMEMBERED}


async def services(account: Observer, now: Round, last: Round) -> None:
    """The statistics of the account's services (ADR-32)."""
    now.services_asked = account.may("$SRV.STATS")
    for answer in await account.gather("$SRV.STATS", timeout=0.5):
        try:
            stats = msgspec.convert(answer, _Stats)
        except msgspec.ValidationError:
            continue
        endpoints = stats.endpoints or []
        answer["num_requests"] = sum(one.num_requests for one in endpoints)
        answer["num_errors"] = sum(one.num_errors for one in endpoints)
        answer["last_error"] = next((one.last_error for one in endpoints if one.last_error), "")
        entry = now.services[stats.id] = Entry("", now.at, answer)
        entry.follows(last.services.get(stats.id))
