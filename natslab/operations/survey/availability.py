"""Distinguish a JetStream that does not answer from one that was never enabled.

Without JetStream, a request to its API ends in *no responders*. A server that switches JetStream off keeps
its subscription to the API, so requests time out, while its INFO, VARZ and JSZ look as if it never had any.
"""

from __future__ import annotations

from natslab._util.subjects import matches
from natslab.operations.doctor.reports import ApiFailure, PollResult
from natslab.operations.survey import jetstream
from natslab.operations.survey.observer import Observer, server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource

_SUBSZ = "$SYS.REQ.SERVER.PING.SUBSZ"
_API = "$JS.API.>"

UNCHECKED = "whether JetStream was switched off in a running server, which requires SUBSZ"


def find_lost_member(poll: PollResult) -> None:
    """Set `poll.api_failure` if a server has no JetStream, although the meta leader counts it as a member."""
    leaders = (entry for entry in poll.meta if entry.get("cluster.leader") == entry.server)
    members = {peer["name"] for entry in leaders for peer in entry.get("cluster.replicas") or []}
    if lost := members & poll.without_jetstream:
        poll.api_failure = ApiFailure("", min(lost), switched_off=True, is_local=True)


def list_suspects(poll: PollResult) -> list[str]:
    """Return the servers without JetStream for which no route or gateway may lead to a meta group.

    The others may have been removed from that group on purpose, which also switches JetStream off.
    """
    if any(link.kind != "leafnode" and link.peer not in poll.servers for link in poll.links):
        return []
    clusters = {poll.servers[entry.server].get("cluster") for entry in poll.meta}
    return [
        name
        for name in sorted(poll.without_jetstream & poll.varz.keys())
        if poll.servers[name].get("cluster") not in clusters
        and not (clusters and (poll.varz[name].get("gateway") or {}).get("name"))
    ]


async def find_leftover_api(system: ReportSource, pager: ReportPager, name: str, poll: PollResult) -> bool:
    """Set `poll.api_failure` if the server `name`, which has no JetStream, still subscribes to its API.

    Requests SUBSZ for one subject in the system account. Returns False if that is denied or gets no report.
    """
    if not (account := poll.varz[name].get("system_account")):
        return True  # JetStream needs one
    if not system.may(_SUBSZ):
        return False
    body = {"subscriptions": True, "account": account, "test": "$JS.API.INFO", "limit": 16}
    real_name = poll.servers[name].get("server_name", name)
    replies = [r for r in await pager.request("SUBSZ", body | {"server_name": real_name}) if r.get("data")]
    for reply in replies:
        server = server_of(reply)
        # The server's own subscription belongs to no listed connection.
        if any(
            sub["subject"] == _API and (server, sub["cid"]) not in poll.connections
            for sub in reply["data"].get("subscriptions_list") or []
        ):
            # The first by name, so that the finding does not depend on the order of the replies.
            first = min(server, poll.api_failure.server) if poll.api_failure else server
            poll.api_failure = ApiFailure("", first, switched_off=True, is_local="streams" in poll.seen)
    return bool(replies)


async def probe_api(account: Observer, prefix: str, poll: PollResult) -> bool:
    """Request the account's JetStream information, and set `poll.api_failure` if that times out.

    Returns whether the request is permitted.
    """
    subject = f"{prefix}.INFO"
    jetstream.record_failure(account, subject, await account.request(subject) or {}, poll)
    return account.may(subject)


def confirm_failure(poll: PollResult, last: PollResult) -> None:
    """Drop `poll.api_failure` if a timeout has another explanation, and else mark the poll as incomplete.

    Call it once the connections are collected. Sets `is_doubtful` where another explanation may be hidden.
    """
    if (failure := poll.api_failure) is None or failure.is_local:
        return
    if failure.subject and not failure.error:
        # Any subscriber turns "no responders" into a timeout.
        is_tapped = failure.switched_off and any(
            matches(sub["subject"], failure.subject)
            for entry in poll.connections.values()
            if entry.get("account") == poll.account
            for sub in entry.subscriptions
        )
        was_working = "streams" in last.seen or (last.api_failure and not last.api_failure.is_doubtful)
        if not poll.servers or (is_tapped and not was_working):  # a frozen server answers nothing at all
            poll.api_failure = None
            return
        # A server also leaves the requests of an account without JetStream to that account's leafnodes.
        is_hidden = failure.switched_off and poll.connections_hidden
        if (poll.leafnodes or is_hidden) and not was_working:
            failure.is_doubtful = True
            return
    poll.complete = False
    if failure.switched_off:
        poll.gaps = [gap for gap in poll.gaps if not gap.startswith(jetstream.NOT_ENABLED)]
        poll.gaps.append("The streams could not be listed: the JetStream API does not reply.")
