"""Collect streams and consumers: from JSZ with the system account, else from the account's JetStream API.

JSZ takes one request, and is neither counted nor audited as API use.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator

from natslab._util.times import unix_time
from natslab.clients.jsapi import is_behind_leafnode, list_singly
from natslab.clients.reports import Asset, Jsz, decode
from natslab.operations.doctor.reports import ApiFailure, Entry, Json, Key, PollResult
from natslab.operations.survey import accounts
from natslab.operations.survey.connections import record_server
from natslab.operations.survey.observer import Observer
from natslab.operations.survey.protocols import ReportPager

JSZ = "$SYS.REQ.SERVER.PING.JSZ"
NOT_ENABLED = "No streams: JetStream is not enabled"
TIMEOUT = 6.0  # seconds; a list takes 4 while one of its streams is on a dead server
STREAMS_PER_POLL = 3  # streams whose consumers are listed in a background poll
MAX_CONCURRENT = 8  # requests to the API
COUNTED_STREAMS, COUNTED_SUBJECTS = 20, 2000  # subject counts: streams per poll, subjects per stream
_NO_META_LEADER = 10008  # the error code


async def collect_from_jsz(pager: ReportPager, poll: PollResult, last: PollResult, *, config: bool) -> None:
    """Request JSZ, and fill `poll` with all accounts' streams, consumers, meta groups and usage.

    Without `config`, which triples the cost, the previous configurations are reused. Also records followers,
    leaderless consumers, missing streams and account names. A missing or partial reply marks the poll as
    incomplete.
    """
    body = {"accounts": True, "streams": True, "consumer": True, "config": config}
    replies = await pager.request("JSZ", body)
    followed: set[Key] = set()
    for reply in replies:
        server, jsz = record_server(poll, reply), decode(Jsz, reply.get("data"))
        at, domain = unix_time(jsz.now), str(poll.servers.get(server, {}).get("domain", ""))
        if jsz.disabled:
            poll.without_jetstream.add(server)
        elif jsz.raw:
            poll.seen |= {"streams", "consumers"}
        if jsz.meta_cluster:
            poll.meta.append(Entry(server, at, {"cluster": jsz.raw["meta_cluster"], "domain": domain}))
        for account in jsz.account_details:
            poll.names[account.id] = account.name
            accounts.add_from_jsz(poll, server, domain, at, account.raw)
            if pager.is_partial(server, "streams"):
                poll.partial.add((account.id, domain))
        for stream in jsz.iter_streams():
            key = Key(stream.account_id, domain, stream.name)
            stream.raw.pop("consumer_detail", None)
            for consumer in stream.consumer_detail:
                consumer_key = key._replace(consumer=consumer.name)
                if consumer.is_led_by(server):
                    _store_entry(poll.consumers, last.consumers, consumer_key, server, at, consumer.raw)
                elif consumer.cluster and not consumer.cluster.leader:
                    poll.leaderless[consumer_key] = Entry(server, at, consumer.raw)
            if stream.is_led_by(server):
                _store_entry(poll.streams, last.streams, key, server, at, stream.raw)
            else:
                if not poll.is_led_elsewhere(stream.cluster.leader):
                    followed.add(key)
                state = {"state": stream.raw.get("state")}
                poll.followers.setdefault(key, []).append(Entry(server, at, state))
    leaders = last.missing | {key: entry.server for key, entry in last.streams.items()}
    lost = {key for key, server in leaders.items() if server in poll.silent}
    poll.missing = {key: leaders.get(key, "") for key in (followed | lost) - poll.streams.keys()}
    if len(replies) < max(1, len(poll.varz)):
        poll.missing.clear()
        _mark_incomplete(poll, "Not every server reported its streams in time.")
    elif any(pager.is_partial(server, "consumers") for server in poll.servers):
        poll.missing.clear()
        poll.complete = False  # the pager names what it left out
    elif "streams" not in poll.seen:
        poll.gaps.append(f"{NOT_ENABLED}.")


def _store_entry(
    table: dict[Key, Entry], last: dict[Key, Entry], key: Key, server: str, at: float, info: Json
) -> None:
    """Store a report in `table` under `key`, linked to its entry in `last` as history."""
    table[key] = Entry(server, at, info)
    table[key].link_previous(last.get(key))


def _mark_incomplete(poll: PollResult, gap: str) -> None:
    """Mark the poll as incomplete, and add `gap` as the reason."""
    poll.complete = False
    poll.gaps.append(gap)


async def collect_missing_streams(account: Observer, prefix: str, poll: PollResult) -> None:
    """Add streams that STREAM.NAMES lists but no server reported to `poll.missing`.

    For a stream whose server died before the first poll, only the name is left.
    """
    async for page in _iter_pages(account, prefix, "STREAM.NAMES", timeout=0.5):
        for name in page.get("streams") or []:
            key = Key(account.account, poll.domain, name)
            if key not in poll.streams:
                poll.missing.setdefault(key, "")


async def collect_from_api(
    account: Observer,
    prefix: str,
    poll: PollResult,
    last: PollResult,
    *,
    full: bool,
    max_reply: int | None = None,
) -> None:
    """Fill `poll` with one account's streams and consumers from its JetStream API.

    Consumers cost one request per stream, so unless `full`, the streams take turns. `max_reply` is the size
    in bytes that a list from behind a leafnode should not exceed. Leaderless streams go to `poll.missing`. If
    streams cannot be listed, it adds a gap and stops; the poll is then incomplete, unless JetStream is not
    enabled. A timeout or a missing meta leader also sets `poll.api_failure`.
    """
    subject = f"{prefix}.STREAM.LIST"
    if not account.may(subject):
        poll.gaps.append(f"No streams: this user may not publish to {subject}.")
        poll.complete &= not account.info.get("jetstream")
        return
    async for page in _iter_pages(account, prefix, "STREAM.LIST", max_reply=max_reply):
        record_failure(account, subject, page, poll)
        why = (page.get("error") or {}).get("description", "")
        if "not enabled" in why or not (page or account.info.get("jetstream") or last.streams or poll.domain):
            poll.gaps.append(f"{NOT_ENABLED} for this account.")
            return
        if why or not page:
            _mark_incomplete(poll, f"The streams could not be listed: {why or f'no reply on {subject}'}.")
            return
        poll.seen |= {"streams", "consumers"}
        for info in page.get("streams") or []:
            key = Key(account.account, poll.domain, info["config"]["name"])
            cluster = decode(Asset, info).cluster
            if cluster.leader or not cluster.replicas:
                leader = _leader_name(account, info)
                _store_entry(poll.streams, last.streams, key, leader, unix_time(info.get("ts")), info)
            else:
                poll.missing[key] = ""
        poll.missing |= {Key(account.account, poll.domain, name): "" for name in page.get("missing") or []}
    await _collect_consumers(account, prefix, poll, last, full, max_reply)


def record_failure(account: Observer, subject: str, reply: Json, poll: PollResult) -> None:
    """Set `poll.api_failure` if the request on `subject` timed out, or `reply` reports no meta leader."""
    error, server = reply.get("error") or {}, str(account.info.get("server_name", ""))
    if error.get("err_code") == _NO_META_LEADER:
        poll.api_failure = ApiFailure(subject, server, error.get("description") or "unavailable")
    elif not reply and subject in account.timed_out:
        poll.api_failure = ApiFailure(subject, server, switched_off=not account.info.get("jetstream"))


async def _collect_consumers(
    account: Observer, prefix: str, poll: PollResult, last: PollResult, full: bool, max_reply: int | None
) -> None:
    """Fill `poll.consumers` by CONSUMER.LIST; unless `full`, refresh only the stalest streams' consumers.

    The others are copied from `last`. Adds gaps, sets `consumers_hidden` if a list is not permitted, and
    marks the poll as incomplete if a reply is missing.
    """
    with_consumers = [key for key, entry in poll.streams.items() if entry.get("state.consumer_count")]
    allowed = [key for key in with_consumers if account.may(f"{prefix}.CONSUMER.LIST.{key.stream}")]
    if len(allowed) < len(with_consumers):
        poll.consumers_hidden = True
        poll.gaps.append(f"Some consumers are hidden: this user may not publish to {prefix}.CONSUMER.LIST.*")
    if len(allowed) > STREAMS_PER_POLL:
        poll.gaps.append(
            "Consumers are polled a few streams at a time. With system account credentials, they are all "
            "polled at once."
        )
    listed = {key.stream: entry.at for key, entry in last.consumers.items()}
    allowed.sort(key=lambda key: listed.get(key.stream, 0.0))
    later = set() if full else {key.stream for key in allowed[STREAMS_PER_POLL:]}
    poll.consumers |= {key: entry for key, entry in last.consumers.items() if key.stream in later}
    slots = asyncio.Semaphore(MAX_CONCURRENT)

    async def list_consumers(stream: Key) -> None:
        """Request one stream's consumers, and store them in `poll.consumers`.

        Marks the poll as incomplete if a page or a consumer is missing.
        """
        async with slots:
            async for page in _iter_pages(
                account, prefix, f"CONSUMER.LIST.{stream.stream}", max_reply=max_reply
            ):
                if not page or page.get("missing"):
                    _mark_incomplete(poll, "Not every consumer responded in time.")
                for info in page.get("consumers") or []:
                    key, leader = stream._replace(consumer=info["name"]), _leader_name(account, info)
                    _store_entry(poll.consumers, last.consumers, key, leader, unix_time(info.get("ts")), info)

    await asyncio.gather(*(list_consumers(key) for key in allowed if key.stream not in later))


def _leader_name(account: Observer, info: Json) -> str:
    """Return an asset's leader, or the name of the connected server if it reports none."""
    return decode(Asset, info).cluster.leader or str(account.info.get("server_name", ""))


async def count_subjects(account: Observer, prefix: str, poll: PollResult, last: PollResult) -> None:
    """Fill `poll.subject_counts` for the streams with filtered consumers, the busiest streams first.

    Only these counts show how many messages a filter matches. Requests STREAM.INFO for at most
    COUNTED_STREAMS streams, skipping those with too many subjects.
    """
    deliveries: Counter[Key] = Counter()
    for key, entry in poll.consumers.items():
        if key[:2] == (account.account, poll.domain) and entry.filters:
            idle = not entry.get("delivered.consumer_seq") and not entry.get("num_pending")
            if idle or entry.is_filtered_and_read:
                deliveries[key._replace(consumer="")] += entry.get("delivered.consumer_seq")
    max_subjects = COUNTED_SUBJECTS
    if is_behind_leafnode(account.client, prefix):
        max_subjects = min(max_subjects, account.client.max_payload // 512)
    streams = [
        key
        for key, _ in deliveries.most_common()
        if key in poll.streams and 0 < poll.streams[key].get("state.num_subjects") <= max_subjects
    ]

    async def count(key: Key) -> None:
        """Request one stream's per-subject counts, and store them in `poll.subject_counts`.

        Does nothing if the request fails.
        """
        info = await account.request(f"{prefix}.STREAM.INFO.{key.stream}", {"subjects_filter": ">"}) or {}
        if "state" in info:
            _store_entry(poll.subject_counts, last.subject_counts, key, "", unix_time(info.get("ts")), info)

    await asyncio.gather(*map(count, streams[:COUNTED_STREAMS]))


async def _iter_pages(
    account: Observer, prefix: str, subject: str, timeout: float = TIMEOUT, max_reply: int | None = None
) -> AsyncIterator[Json]:
    """Yield the pages of a JetStream API list request; an empty dict if there is no reply.

    Where a page might be too large for a leafnode link, the items are requested singly and yielded as one
    page.
    """
    failures: list[Json] = []

    async def names(subject: str) -> list[str]:
        """Return all stream or consumer names from a paged NAMES request, and note a failure."""
        pages = [page async for page in _iter_pages(account, prefix, subject, timeout)]
        failures.extend(page for page in pages if "total" not in page or page.get("error"))
        return [name for page in pages for name in page.get("streams") or page.get("consumers") or []]

    async def info(subject: str) -> Json | None:
        """Return the reply to an INFO request, or None if it failed."""
        reply = await account.request(f"{prefix}.{subject}") or {}
        return reply if "config" in reply else None

    combined = await list_singly(account.client, prefix, subject, names, info, max_reply)
    if failures:  # without the names, the size of the list is unknown
        yield failures[0]
        return
    if combined:
        yield combined
        return
    offset = 0
    while True:
        page = await account.request(f"{prefix}.{subject}", {"offset": offset}, timeout) or {}
        yield page
        offset += page.get("limit") or 0
        if not page.get("limit") or offset >= page.get("total", 0):
            return
