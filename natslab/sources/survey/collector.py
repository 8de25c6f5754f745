"""Collect the reports of one poll with the available credentials."""

from __future__ import annotations

import asyncio
import time

from natslab.sources.diagnosis.reports import Round
from natslab.sources.diagnosis.servers import absent
from natslab.sources.survey import accounts, connections, jetstream, links
from natslab.sources.survey.observer import PATIENCE, Observer
from natslab.sources.survey.paging import Pager

CONFIG = 300.0  # seconds for which account JWTs, and a large system's configurations, are cached
LARGE = 500  # from this count on, a system is large


class Collector:
    """Fills a PollResult using a system account observer, another account's observer, or both.

    `prefix` is the subject prefix of the JetStream API that the account's observer uses.
    """

    def __init__(self, system: Observer | None, account: Observer | None, prefix: str) -> None:
        self._system, self._account, self._prefix = system, account, prefix
        self._observers = [observer for observer in (system, account) if observer is not None]
        self._pagers: list[Pager] = []
        self._config_read = self._claims_read = float("-inf")
        self._first_round = float("inf")

    async def collect(self, poll: Round, last: Round, full: bool) -> None:
        """Request all reports and fill `poll`, with `last` as its history.

        Unless `full`, data that rarely changes is reused. Connection failures mark `poll` as incomplete.
        """
        self._pagers = []
        for observer in self._observers:
            await observer.refresh()
        if self._system:
            await connections.servers(self._system, poll, last)
        await asyncio.gather(self._clients(poll, last), self._links(poll), self._jetstream(poll, last, full))
        await self._claims(poll, last, full)
        for key, entry in poll.accounts.items():
            entry.follows(last.accounts.get(key))
        poll.gaps += [gap for pager in self._pagers for gap in pager.omitted]
        if poll.seen:
            self._first_round = min(self._first_round, time.monotonic())
            poll.watched = time.monotonic() - self._first_round
        if last.sample and poll.at - last.sample.at < connections.REMEMBERED:
            poll.sample = last.sample
        if any(observer.client.is_closed for observer in self._observers):
            poll.complete, poll.gaps = False, ["The server has ended this login. Attach again."]
        elif not all(observer.client.is_connected for observer in self._observers):
            poll.complete, poll.gaps = False, ["The connection is lost; natslab keeps trying."]
        elif not poll.seen:
            poll.complete, poll.gaps = False, poll.gaps or ["No server answers."]

    async def _pager(self, observer: Observer, report: str, poll: Round, timeout: float = PATIENCE) -> Pager:
        """Return a new pager for a report, and keep it so that its omissions are added to the poll's gaps."""
        pager = await observer.pager(report, poll.varz if observer.system else None, timeout)
        self._pagers.append(pager)
        return pager

    async def _clients(self, poll: Round, last: Round) -> None:
        """Fill `poll` with open and closed connections, services and, for $G, account statistics."""
        system, account = self._system, self._account
        observer = system if system and system.may("$SYS.REQ.SERVER.PING.CONNZ") else self._observers[-1]
        pager = await self._pager(observer, "CONNZ", poll)
        work = [
            connections.connections(observer, pager, poll, last),
            connections.closed(observer, pager, poll, last),
        ]
        if account:
            work.append(connections.services(account, poll, last))
        if observer.account == "$G":
            work.append(accounts.read_statistics(observer, poll, last))
        await asyncio.gather(*work)

    async def _links(self, poll: Round) -> None:
        """Fill `poll.links`, if the system account is available and servers responded."""
        if self._system and poll.varz:
            await links.collect(self._system, await self._pager(self._system, "LEAFZ", poll), poll)

    async def _jetstream(self, poll: Round, last: Round, full: bool) -> None:
        """Fill `poll` with streams, consumers and account limits, from JSZ if allowed, else the JetStream
        API.
        """
        system, account = self._system, self._account
        # A leafnode's domain may have a system account of its own.
        reached = any(server.get("domain", "") == poll.domain for server in poll.servers.values())
        if system and system.may(jetstream.JSZ) and (reached or not account):
            config = full or len(last.consumers) < LARGE or time.monotonic() - self._config_read > CONFIG
            self._config_read = time.monotonic() if config else self._config_read
            pager = await self._pager(system, "JSZ", poll, jetstream.PATIENCE)
            await jetstream.from_jsz(pager, poll, last, config=config)
            if account and poll.complete and absent(poll):
                await jetstream.missing(account, self._prefix, poll)
            # Where the account has no JetStream, each request would count as an API error.
            enabled = account is not None and (account.account, poll.domain, "") in poll.accounts
        elif account:
            await jetstream.from_api(account, self._prefix, poll, last, whole=full)
            enabled = "streams" in poll.seen
        else:
            poll.consumers_hidden = True
            poll.gaps.append(f"No streams: this login may not ask {jetstream.JSZ}.")
            return
        if account and enabled and poll.complete:
            await asyncio.gather(
                accounts.add_own(account, self._prefix, poll),
                jetstream.count_subjects(account, self._prefix, poll, last),
            )

    async def _claims(self, poll: Round, last: Round, full: bool) -> None:
        """Fill `poll.claims` from account JWTs or the cache, and apply their limits; needs the system
        account.
        """
        if not (self._system and poll.varz):
            return
        if full or not last.claims or time.monotonic() - self._claims_read > CONFIG:
            self._claims_read = time.monotonic()
            await accounts.read_claims(self._system, await self._pager(self._system, "ACCOUNTZ", poll), poll)
        else:
            poll.claims = last.claims
        accounts.apply_claims(poll)
