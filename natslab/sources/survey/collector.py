"""Collecting one round of reports with the logins that there are."""

from __future__ import annotations

import asyncio
import time

from natslab.sources.diagnosis.reports import Round
from natslab.sources.diagnosis.servers import absent
from natslab.sources.survey import accounts, connections, jetstream, links
from natslab.sources.survey.observer import PATIENCE, Observer
from natslab.sources.survey.paging import Pager

CONFIG = 300.0  # seconds for which account JWTs, and the configuration of a large NATS, are trusted
LARGE = 500  # consumers


class Collector:
    """Fills rounds from a login of the system account, one of another account, or both.

    `prefix` is the subject of the JetStream API that the account's login uses.
    """

    def __init__(self, system: Observer | None, account: Observer | None, prefix: str) -> None:
        self._system, self._account, self._prefix = system, account, prefix
        self._observers = [observer for observer in (system, account) if observer is not None]
        self._pagers: list[Pager] = []
        self._config_read = self._claims_read = float("-inf")
        self._first_round = float("inf")

    async def collect(self, now: Round, last: Round, whole: bool) -> None:
        """Fill `now`, with `last` as its history. Unless `whole`, reuse what rarely changes."""
        self._pagers = []
        for observer in self._observers:
            await observer.refresh()
        if self._system:
            await connections.servers(self._system, now, last)
        await asyncio.gather(self._clients(now, last), self._links(now), self._jetstream(now, last, whole))
        await self._claims(now, last, whole)
        for key, entry in now.accounts.items():
            entry.follows(last.accounts.get(key))
        now.gaps += [gap for pager in self._pagers for gap in pager.omitted]
        if now.seen:
            self._first_round = min(self._first_round, time.monotonic())
            now.watched = time.monotonic() - self._first_round
        if last.sample and now.at - last.sample.at < connections.REMEMBERED:
            now.sample = last.sample
        if any(observer.client.is_closed for observer in self._observers):
            now.complete, now.gaps = False, ["The server has ended this login. Attach again."]
        elif not all(observer.client.is_connected for observer in self._observers):
            now.complete, now.gaps = False, ["The connection is lost; natslab keeps trying."]
        elif not now.seen:
            now.complete, now.gaps = False, now.gaps or ["No server answers."]

    async def _pager(self, observer: Observer, report: str, now: Round, timeout: float = PATIENCE) -> Pager:
        pager = await observer.pager(report, now.varz if observer.system else None, timeout)
        self._pagers.append(pager)
        return pager

    async def _clients(self, now: Round, last: Round) -> None:
        system, account = self._system, self._account
        observer = system if system and system.may("$SYS.REQ.SERVER.PING.CONNZ") else self._observers[-1]
        pager = await self._pager(observer, "CONNZ", now)
        work = [
            connections.connections(observer, pager, now, last),
            connections.closed(observer, pager, now, last),
        ]
        if account:
            work.append(connections.services(account, now, last))
        if observer.account == "$G":
            work.append(accounts.read_statistics(observer, now, last))
        await asyncio.gather(*work)

    async def _links(self, now: Round) -> None:
        if self._system and now.varz:
            await links.collect(self._system, await self._pager(self._system, "LEAFZ", now), now)

    async def _jetstream(self, now: Round, last: Round, whole: bool) -> None:
        system, account = self._system, self._account
        # A leafnode's domain may have a system account of its own.
        reached = any(server.get("domain", "") == now.domain for server in now.servers.values())
        if system and system.may(jetstream.JSZ) and (reached or not account):
            config = whole or len(last.consumers) < LARGE or time.monotonic() - self._config_read > CONFIG
            self._config_read = time.monotonic() if config else self._config_read
            pager = await self._pager(system, "JSZ", now, jetstream.PATIENCE)
            await jetstream.from_jsz(pager, now, last, config=config)
            if account and now.complete and absent(now):
                await jetstream.missing(account, self._prefix, now)
            # Where the account has no JetStream, each request would count as an API error.
            enabled = account is not None and (account.account, now.domain, "") in now.accounts
        elif account:
            await jetstream.from_api(account, self._prefix, now, last, whole=whole)
            enabled = "streams" in now.seen
        else:
            now.consumers_hidden = True
            now.gaps.append(f"No streams: this login may not ask {jetstream.JSZ}.")
            return
        if account and enabled and now.complete:
            await asyncio.gather(
                accounts.add_own(account, self._prefix, now),
                jetstream.count_subjects(account, self._prefix, now, last),
            )

    async def _claims(self, now: Round, last: Round, whole: bool) -> None:
        if not (self._system and now.varz):
            return
        if whole or not last.claims or time.monotonic() - self._claims_read > CONFIG:
            self._claims_read = time.monotonic()
            await accounts.read_claims(self._system, await self._pager(self._system, "ACCOUNTZ", now), now)
        else:
            now.claims = last.claims
        accounts.apply_claims(now)
