"""Describe what a poll could and could not check, given its credentials and observation time."""

from __future__ import annotations

from natslab._util.text import join_names
from natslab.operations.doctor.reports import MIN_SPAN, PollResult

TRENDS = "growth, stalls and error rates, which require two reports 10 s apart"
SERVERS = "servers, their health checks, their links and refused logins, which require the system account"


def list_checked(poll: PollResult) -> list[str]:
    """Return a phrase for each group of checks that the poll had data for."""
    streams = "streams" in poll.seen
    limits = {"servers": poll.varz, "accounts": poll.accounts, "streams": streams, "consumers": streams}
    links = dict.fromkeys(("routes", "gateways", "leafnode remotes"), bool(poll.varz))
    links |= dict.fromkeys(("mirrors", "sources", "replicas"), streams)
    errors = {"API errors": poll.accounts, "closed connections": poll.closed_listed}
    phrases = [
        "the servers' health checks" if poll.health else "",
        "links between the given addresses" if len(poll.endpoints) > 1 else "",
        f"limits of {join_names(names)}"
        if (names := [name for name, seen in limits.items() if seen])
        else "",
        join_names(name for name, seen in links.items() if seen),
        "acks, filters and backlogs of consumers" if streams else "",
        join_names(name for name, seen in errors.items() if seen),
        "service errors" if poll.services_polled else "",
        *(f"the added rule {name}" for name, missing in poll.added_rules.items() if not missing),
    ]
    return [phrase for phrase in phrases if phrase]


def list_unreached(poll: PollResult) -> list[str]:
    """Return the servers that are known only from the reports of others or by their address, sorted."""
    linked = {link.peer for link in poll.links if link.peer} - poll.servers.keys() - poll.silent.keys()
    return sorted(linked | poll.unreached)


def list_unchecked(poll: PollResult) -> list[str]:
    """Return a phrase for each thing that the poll could not check, with the reason."""
    phrases = list(poll.unchecked)
    if not poll.varz:
        phrases.append(SERVERS)
    if unreached := list_unreached(poll):
        names = join_names(unreached) if len(unreached) < 4 else f"{len(unreached)} servers"
        if poll.monitoring_urls or poll.unreached:
            phrases.append(f"{names}, whose monitoring reports were not read")
        else:
            phrases.append(f"{names}, which this system account cannot reach")
    if not poll.services_polled:
        phrases.append("services, which require an account user that may publish to $SRV.STATS")
    filtered = {
        key._replace(consumer="") for key, entry in poll.consumers.items() if entry.is_filtered_and_read
    }
    if filtered - poll.subject_counts.keys():
        phrases.append("redeliveries on some filtered consumers, which require the stream's subject counts")
    if "streams" in poll.seen:
        phrases.append("terminated messages and rejected publishes, which the server does not count")
    if poll.sample is None:
        phrases.append("subjects without a subscriber, which require a traffic sample")
    phrases += [
        f"the added rule {name}, for {missing} whose reports are not available"
        for name, missing in poll.added_rules.items()
        if missing
    ]
    if poll.observed_for < MIN_SPAN:
        phrases.append(TRENDS)
    return phrases
