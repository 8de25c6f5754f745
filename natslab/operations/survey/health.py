"""Collect each server's own health check (HEALTHZ), which reports failures that JSZ does not show."""

from __future__ import annotations

from natslab.operations.doctor.reports import PollResult
from natslab.operations.survey.observer import server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource

HEALTHZ = "$SYS.REQ.SERVER.PING.HEALTHZ"


async def collect(system: ReportSource, pager: ReportPager, poll: PollResult) -> None:
    """Request HEALTHZ with details and fill `poll.health`, or note the missing permission in `unchecked`."""
    if not system.may(HEALTHZ):
        poll.unchecked.append("write errors and failed recoveries, which require HEALTHZ")
        return
    for reply in await pager.request("HEALTHZ", {"details": True}):
        if reply.get("data"):
            poll.health[server_of(reply)] = reply["data"]
