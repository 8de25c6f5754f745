"""Find consumers in other JetStream domains, which deliver to an account's subscribers over leafnodes.

A poll includes them only if the system account spans those links.
"""

from __future__ import annotations

import asyncio
import dataclasses

import nats.errors

from natslab.operations.doctor.reports import PollResult
from natslab.operations.survey import jetstream
from natslab.operations.survey.observer import TIMEOUT, Observer

#: In a chain of leafnodes, replies pass through servers whose `max_payload` an account cannot read.
_MAX_REPLY = 32 * 1024


def reachable_domains(reports: PollResult, account: str) -> set[str]:
    """Return the domains whose API `account` may reach: those of the servers, and behind its leafnodes.

    The unnamed domain "" is left out.
    """
    domains = {server.get("domain", "") for server in reports.servers.values()}
    for leafnode in reports.leafnodes.values():
        if leafnode.get("account") == account:
            domains.update(leafnode.info.get("domains", ()))
    return domains - {""}


async def with_all_consumers(observer: Observer, poll: PollResult, domains: set[str]) -> PollResult:
    """Return a copy of `poll` with the account's consumers in `domains` added, requesting those it lacks.

    The copy has `consumers_hidden` set if a domain could not be read fully.
    """
    covered = {domain for _, domain, _ in poll.accounts} | {poll.domain}
    reports = await asyncio.gather(*(_poll_domain(observer, domain) for domain in domains - covered))
    return dataclasses.replace(
        poll,
        consumers={key: entry for report in (*reports, poll) for key, entry in report.consumers.items()},
        consumers_hidden=poll.consumers_hidden or any(r.consumers_hidden or not r.complete for r in reports),
    )


async def _poll_domain(observer: Observer, domain: str) -> PollResult:
    """Return one domain's streams and consumers from its JetStream API; empty if it is unreachable.

    The result has `consumers_hidden` set without permission, and is incomplete after an error.
    """
    report, prefix = PollResult(domain=domain), f"$JS.{domain}.API"
    if not all(observer.may(f"{prefix}.STREAM.{request}") for request in ("NAMES", "LIST")):
        return PollResult(consumers_hidden=True)
    try:  # request an empty page: only "no responders" distinguishes unreachable from slow
        await observer.client.request(f"{prefix}.STREAM.NAMES", b'{"offset": 1000000000}', TIMEOUT)
    except nats.errors.NoRespondersError:
        return report
    except nats.errors.Error:
        return PollResult(complete=False)
    await jetstream.collect_from_api(observer, prefix, report, PollResult(), full=True, max_reply=_MAX_REPLY)
    return report
