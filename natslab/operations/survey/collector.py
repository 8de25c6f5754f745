"""Collect the reports of one poll with the available credentials."""

from __future__ import annotations

import asyncio
import time

from natslab.operations.doctor.reports import PollResult
from natslab.operations.doctor.servers import find_absent_servers
from natslab.operations.survey import (
    accounts,
    addresses,
    availability,
    connections,
    health,
    jetstream,
    links,
    reach,
)
from natslab.operations.survey.http_paging import HttpPager
from natslab.operations.survey.monitoring_ports import MonitoringPorts
from natslab.operations.survey.observer import TIMEOUT, Observer
from natslab.operations.survey.paging import Pager

CONFIG_TTL = 300.0  # seconds for which account JWTs, and a large system's configurations, are cached
MANY_CONSUMERS = 500  # from this count on, a system is large


class Collector:
    """Fills a PollResult using a system account observer or monitoring ports, an account's observer, or both.

    `prefix` is the subject prefix of the JetStream API that the account's observer uses. `connectors` has
    the addresses that the user gave.
    """

    def __init__(
        self,
        system: Observer | MonitoringPorts | None,
        account: Observer | None,
        prefix: str,
        connectors: addresses.Connectors,
    ) -> None:
        self._system, self._account, self._prefix = system, account, prefix
        self._ports = system if isinstance(system, MonitoringPorts) else None
        self._observers = [observer for observer in (system, account) if isinstance(observer, Observer)]
        self._probes = [addresses.AddressProbe(observer, connectors) for observer in self._observers[-1:]]
        self._pagers: list[Pager | HttpPager] = []
        self._config_read = self._claims_read = float("-inf")
        self._first_poll = float("inf")

    async def collect(self, poll: PollResult, last: PollResult, full: bool) -> None:
        """Request all reports and fill `poll`, with `last` as its history.

        Unless `full`, data that rarely changes is reused. Connection failures mark `poll` as incomplete.
        First refreshes the observers' permissions after a violation. A recent traffic sample is carried over
        from `last`.
        """
        self._pagers = []
        for observer in self._observers:
            await observer.refresh()
        if self._account:
            poll.account_permissions = self._account.permissions
        if isinstance(self._system, Observer):
            poll.system_permissions = self._system.permissions
            await connections.collect_servers(self._system, poll, last)
        elif self._ports:
            await connections.collect_servers(self._ports, poll, last)
            poll.monitoring_urls = {name: address.url for name, address in self._ports.addresses.items()}
            self._system = self._ports if poll.varz else None  # until the next poll
        await asyncio.gather(
            self._collect_clients(poll, last),
            self._collect_links(poll),
            self._collect_jetstream(poll, last, full),
            self._collect_health(poll),
            *(probe.collect(poll) for probe in self._probes),
        )
        await self._check_availability(poll, last)
        if isinstance(self._system, Observer) and self._account:
            addresses.compare_logins(self._system, self._account, poll)
        await self._collect_claims(poll, last, full)
        for key, entry in poll.accounts.items():
            entry.link_previous(last.accounts.get(key))
        poll.gaps += [gap for pager in self._pagers for gap in pager.omitted]
        if self._ports:
            poll.complete &= not any(pager.omitted for pager in self._pagers)
            reach.record_unchecked(self._ports, self._account, poll)
        if poll.seen:
            self._first_poll = min(self._first_poll, time.monotonic())
            poll.observed_for = time.monotonic() - self._first_poll
        if last.sample and poll.at - last.sample.at < connections.RETENTION:
            poll.sample = last.sample
        if any(observer.client.is_closed for observer in self._observers):
            poll.complete, poll.gaps = False, ["The server has closed this connection. Attach again."]
        elif not all(observer.client.is_connected for observer in self._observers):
            poll.complete, poll.gaps = False, ["The connection was lost. natslab is trying to reconnect."]
        elif not poll.seen:
            poll.complete, poll.gaps = False, poll.gaps or ["No server is responding."]

    async def _make_pager(
        self, observer: Observer | MonitoringPorts, report: str, poll: PollResult, timeout: float = TIMEOUT
    ) -> Pager | HttpPager:
        """Return a new pager for a report, and keep it so that its omissions are added to the poll's gaps.

        Without VARZ reports from the system account, this sends a roll call.
        """
        pager = (
            HttpPager(observer)
            if isinstance(observer, MonitoringPorts)
            else await observer.pager(report, poll.varz if observer.system else None, timeout)
        )
        self._pagers.append(pager)
        return pager

    async def _collect_clients(self, poll: PollResult, last: PollResult) -> None:
        """Fill `poll` with open and closed connections, services and, for $G, account statistics."""
        system, account = self._system, self._account
        observer = system if system and system.may("$SYS.REQ.SERVER.PING.CONNZ") else account or system
        if observer is None:
            return
        pager = await self._make_pager(observer, "CONNZ", poll)
        work = [
            connections.collect_connections(observer, pager, poll, last),
            connections.collect_closed(observer, pager, poll, last),
        ]
        if account:
            work.append(connections.collect_services(account, poll, last))
        if isinstance(observer, Observer) and observer.account == "$G":
            work.append(accounts.read_statistics(observer, poll, last))
        await asyncio.gather(*work)
        if isinstance(pager, HttpPager) and pager.omitted:
            poll.connections_hidden = True

    async def _collect_links(self, poll: PollResult) -> None:
        """Fill `poll.links`, if the system account is available and servers responded."""
        if self._system and poll.varz:
            await links.collect(self._system, await self._make_pager(self._system, "LEAFZ", poll), poll)

    async def _collect_health(self, poll: PollResult) -> None:
        """Fill `poll.health`, if the system account is available and servers responded."""
        if self._system and poll.varz:
            pager = await self._make_pager(self._system, "HEALTHZ", poll, jetstream.TIMEOUT)
            await health.collect(self._system, pager, poll)

    async def _collect_jetstream(self, poll: PollResult, last: PollResult, full: bool) -> None:
        """Fill `poll` with streams, consumers and account limits, from JSZ or else the JetStream API.

        With an account observer it also requests subject counts and missing streams' names. With neither JSZ
        permission nor that observer, it only adds a gap and sets `consumers_hidden`.
        """
        system, account = self._system, self._account
        # A leafnode's domain may have a system account of its own.
        reached = any(server.get("domain", "") == poll.domain for server in poll.servers.values())
        if system and system.may(jetstream.JSZ) and (reached or not account):
            config = (
                full
                or len(last.consumers) < MANY_CONSUMERS
                or time.monotonic() - self._config_read > CONFIG_TTL
            )
            self._config_read = time.monotonic() if config else self._config_read
            pager = await self._make_pager(system, "JSZ", poll, jetstream.TIMEOUT)
            await jetstream.collect_from_jsz(pager, poll, last, config=config)
            if account and poll.complete and find_absent_servers(poll):
                await jetstream.collect_missing_streams(account, self._prefix, poll)
            # Where the account has no JetStream, each request would count as an API error.
            enabled = account is not None and (account.account, poll.domain, "") in poll.accounts
        elif account:
            await jetstream.collect_from_api(account, self._prefix, poll, last, full=full)
            enabled = "streams" in poll.seen
        else:
            poll.consumers_hidden = True
            if system:
                poll.gaps.append(f"No streams: this user may not publish to {jetstream.JSZ}.")
            return
        if account and enabled and poll.complete:
            await asyncio.gather(
                accounts.add_own_account(account, self._prefix, poll),
                jetstream.count_subjects(account, self._prefix, poll, last),
            )

    async def _check_availability(self, poll: PollResult, last: PollResult) -> None:
        """Set `poll.api_failure` if JetStream does not answer; where JSZ shows none, that takes a request."""
        availability.find_lost_member(poll)
        if self._system and not poll.api_failure and (suspects := availability.list_suspects(poll)):
            pager = await self._make_pager(self._system, "SUBSZ", poll)
            is_checked = all(
                await asyncio.gather(
                    *(availability.find_leftover_api(self._system, pager, name, poll) for name in suspects)
                )
            )
            if self._account and not (poll.api_failure or poll.leafnodes or "streams" in poll.seen):
                is_checked |= await availability.probe_api(self._account, self._prefix, poll)
            if not (is_checked or poll.api_failure):
                poll.unchecked.append(availability.UNCHECKED)
        availability.confirm_failure(poll, last)

    async def _collect_claims(self, poll: PollResult, last: PollResult, full: bool) -> None:
        """Fill `poll.claims` from account JWTs, and apply their limits to `poll.accounts`.

        Unless `full`, `last.claims` is reused for CONFIG_TTL. Does nothing without the system account or
        VARZ.
        """
        if not (self._system and poll.varz):
            return
        if full or not last.claims or time.monotonic() - self._claims_read > CONFIG_TTL:
            self._claims_read = time.monotonic()
            await accounts.read_claims(
                self._system, await self._make_pager(self._system, "ACCOUNTZ", poll), poll
            )
        else:
            poll.claims = last.claims
        accounts.apply_claims(poll)
