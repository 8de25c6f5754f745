"""Collecting streams and consumers: from JSZ with the system account, else from the account's JetStream API.

JSZ is one request, and neither counted nor audited as use of the API.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator

from natslab._util.times import (
    unix_time,
)
from natslab.clients.jsapi import is_behind_leafnode, list_singly
from natslab.sources.diagnosis.reports import Entry, Json, Key, Round
from natslab.sources.survey import accounts
from natslab.sources.survey.connections import answered
from natslab.sources.survey.observer import Observer
from natslab.sources.survey.paging import Pager

JSZ = "$SYS.REQ.SERVER.PING.JSZ"
PATIENCE = 6.0  # seconds; a list takes 4 while one of its streams is on a dead server
TURN = 3  # streams whose consumers are listed in a round that nobody asked for
AT_ONCE = 8  # requests to the API
COUNTED_STREAMS, COUNTED_SUBJECTS = 20, 2000  # streams whose subjects are counted in a round; of one stream


async def from_jsz(pager: Pager, now: Round, last: Round, *, config: bool) -> None:
    """All accounts' streams and consumers. Without `config`, which triples the cost, the last one holds."""
    body = {"accounts": True, "streams": True, "consumer": True, "config": config}
    answers = await pager.request("JSZ", body)
    followed: set[Key] = set()
    for answer in answers:
        server, data = answered(now, answer), answer.get("data") or {}
        at, domain = unix_time(data.get("now")), str(now.servers.get(server, {}).get("domain", ""))
        if data and not data.get("disabled"):
            now.seen |= {"streams", "consumers"}
        if data.get("meta_cluster"):
            now.meta.append(Entry(server, at, {"cluster": data["meta_cluster"], "domain": domain}))
        for account in data.get("account_details") or []:
            now.names[account["id"]] = account.get("name", "")
            accounts.add_from_jsz(now, server, domain, at, account)
            if pager.is_partial(server, "streams"):
                now.partial.add((account["id"], domain))
            for stream in account.get("stream_detail") or []:
                key = Key(account["id"], domain, stream["name"])
                for one in stream.pop("consumer_detail", None) or []:
                    if _leads(server, one):
                        _keep(
                            now.consumers, last.consumers, key._replace(consumer=one["name"]), server, at, one
                        )
                    elif not one["cluster"].get("leader"):
                        now.leaderless[key._replace(consumer=one["name"])] = Entry(server, at, one)
                if _leads(server, stream):
                    _keep(now.streams, last.streams, key, server, at, stream)
                else:
                    followed.add(key)
                    now.followers.setdefault(key, []).append(
                        Entry(server, at, {"state": stream.get("state")})
                    )
    leaders = last.missing | {key: entry.server for key, entry in last.streams.items()}
    lost = {key for key, server in leaders.items() if server in now.silent}
    now.missing = {key: leaders.get(key, "") for key in (followed | lost) - now.streams.keys()}
    if len(answers) < max(1, len(now.varz)):
        now.missing.clear()
        _unanswered(now, "Not every server told of its streams in time.")
    elif any(pager.is_partial(server, "consumers") for server in now.servers):
        now.missing.clear()
        now.complete = False  # the pager names what it left out
    elif "streams" not in now.seen:
        now.gaps.append("No streams: JetStream is not enabled.")


def _leads(server: str, info: Json) -> bool:
    cluster = info.get("cluster") or {}
    return cluster.get("leader") == server or not (cluster.get("leader") or cluster.get("replicas"))


def _keep(
    table: dict[Key, Entry], last: dict[Key, Entry], key: Key, server: str, at: float, info: Json
) -> None:
    table[key] = Entry(server, at, info)
    table[key].follows(last.get(key))


def _unanswered(now: Round, gap: str) -> None:
    now.complete = False
    now.gaps.append(gap)


async def missing(account: Observer, prefix: str, now: Round) -> None:
    """Streams that were on a dead server before natslab looked: only their names are left."""
    async for page in _pages(account, prefix, "STREAM.NAMES", timeout=0.5):
        for name in page.get("streams") or []:
            key = Key(account.account, now.domain, name)
            if key not in now.streams:
                now.missing.setdefault(key, "")


async def from_api(
    account: Observer, prefix: str, now: Round, last: Round, *, whole: bool, max_reply: int | None = None
) -> None:
    """One account's. Consumers cost a request for each stream: unless `whole`, the streams take turns.

    `max_reply` is the size in bytes that a list from behind a leafnode should not exceed.
    """
    subject = f"{prefix}.STREAM.LIST"
    if not account.may(subject):
        now.gaps.append(f"No streams: this login may not ask {subject}.")
        now.complete &= not account.info.get("jetstream")
        return
    async for page in _pages(account, prefix, "STREAM.LIST", max_reply=max_reply):
        why = (page.get("error") or {}).get("description", "")
        if "not enabled" in why or not (page or account.info.get("jetstream") or last.streams or now.domain):
            now.gaps.append("No streams: JetStream is not enabled for this account.")
            return
        if why or not page:
            _unanswered(now, f"No streams: {why or f'nobody answers {subject}'}.")
            return
        now.seen |= {"streams", "consumers"}
        for one in page.get("streams") or []:
            key = Key(account.account, now.domain, one["config"]["name"])
            _keep(now.streams, last.streams, key, _leader(account, one), unix_time(one.get("ts")), one)
            if (one.get("cluster") or {}).get("replicas") and not one["cluster"].get("leader"):
                del now.streams[key]
                now.missing[key] = ""
        now.missing |= {Key(account.account, now.domain, name): "" for name in page.get("missing") or []}
    await _consumers(account, prefix, now, last, whole, max_reply)


async def _consumers(
    account: Observer, prefix: str, now: Round, last: Round, whole: bool, max_reply: int | None
) -> None:
    having = [key for key, entry in now.streams.items() if entry.get("state.consumer_count")]
    allowed = [key for key in having if account.may(f"{prefix}.CONSUMER.LIST.{key.stream}")]
    if len(allowed) < len(having):
        now.consumers_hidden = True
        now.gaps.append(f"Not all consumers: this login may not ask {prefix}.CONSUMER.LIST.*")
    if len(allowed) > TURN:
        now.gaps.append("Consumers are read in turns; with a login of the system account, all at once.")
    listed = {key.stream: entry.at for key, entry in last.consumers.items()}
    allowed.sort(key=lambda key: listed.get(key.stream, 0.0))
    later = set() if whole else {key.stream for key in allowed[TURN:]}
    now.consumers |= {key: entry for key, entry in last.consumers.items() if key.stream in later}
    room = asyncio.Semaphore(AT_ONCE)

    async def of(stream: Key) -> None:
        async with room:
            async for page in _pages(account, prefix, f"CONSUMER.LIST.{stream.stream}", max_reply=max_reply):
                if not page or page.get("missing"):
                    _unanswered(now, "Not every consumer answered in time.")
                for one in page.get("consumers") or []:
                    key = stream._replace(consumer=one["name"])
                    _keep(
                        now.consumers,
                        last.consumers,
                        key,
                        _leader(account, one),
                        unix_time(one.get("ts")),
                        one,
                    )

    await asyncio.gather(*(of(key) for key in allowed if key.stream not in later))


def _leader(account: Observer, info: Json) -> str:
    return str((info.get("cluster") or {}).get("leader") or account.info.get("server_name", ""))


async def count_subjects(account: Observer, prefix: str, now: Round, last: Round) -> None:
    """Count the messages on each subject of the streams with filtered consumers, the busiest streams first.

    Only these counts show how many messages a filter matches.
    """
    deliveries: Counter[Key] = Counter()
    for key, entry in now.consumers.items():
        if key[:2] == (account.account, now.domain) and entry.filters:
            idle = not entry.get("delivered.consumer_seq") and not entry.get("num_pending")
            if idle or entry.is_filtered_and_read:
                deliveries[key._replace(consumer="")] += entry.get("delivered.consumer_seq")
    most = COUNTED_SUBJECTS
    if is_behind_leafnode(account.client, prefix):
        most = min(most, account.client.max_payload // 512)
    streams = [
        key
        for key, _ in deliveries.most_common()
        if key in now.streams and 0 < now.streams[key].get("state.num_subjects") <= most
    ]

    async def count(key: Key) -> None:
        info = await account.ask(f"{prefix}.STREAM.INFO.{key.stream}", {"subjects_filter": ">"}) or {}
        if "state" in info:
            _keep(now.subject_counts, last.subject_counts, key, "", unix_time(info.get("ts")), info)

    await asyncio.gather(*map(count, streams[:COUNTED_STREAMS]))


async def _pages(
    account: Observer, prefix: str, subject: str, timeout: float = PATIENCE, max_reply: int | None = None
) -> AsyncIterator[Json]:
    """The pages of a list; an empty one where no answer came."""

    async def names(subject: str) -> list[str]:
        pages = _pages(account, prefix, subject, timeout)
        return [name async for page in pages for name in page.get("streams") or page.get("consumers") or []]

    async def info(subject: str) -> Json | None:
        reply = await account.ask(f"{prefix}.{subject}") or {}
        return reply if "config" in reply else None

    if whole := await list_singly(account.client, prefix, subject, names, info, max_reply):
        yield whole
        return
    offset = 0
    while True:
        page = await account.ask(f"{prefix}.{subject}", {"offset": offset}, timeout) or {}
        yield page
        offset += page.get("limit") or 0
        if not page.get("limit") or offset >= page.get("total", 0):
            return
