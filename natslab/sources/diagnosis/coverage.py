"""Which invariants a round of reports could check, and which it could not with these logins and this time."""

from __future__ import annotations

from natslab._util.text import listed
from natslab.sources.diagnosis.reports import LATELY, Round

TRENDS = "growth, stalls and error rates, which need two reports 10 s apart"


def checked(now: Round) -> list[str]:
    """Return a phrase for each invariant that was checked, with what it was checked on."""
    streams = "streams" in now.seen
    limits = {"servers": now.varz, "accounts": now.accounts, "streams": streams, "consumers": streams}
    links = dict.fromkeys(("routes", "gateways", "leafnode remotes"), bool(now.varz))
    links |= dict.fromkeys(("mirrors", "sources", "replicas"), streams)
    errors = {"API errors": now.accounts, "closed connections": now.closed_listed}
    phrases = [
        f"limits of {listed(names)}" if (names := [name for name, seen in limits.items() if seen]) else "",
        listed(name for name, seen in links.items() if seen),
        "acks, filters and backlogs of consumers" if streams else "",
        listed(name for name, seen in errors.items() if seen),
        "service errors" if now.services_asked else "",
    ]
    return [phrase for phrase in phrases if phrase]


def unchecked(now: Round) -> list[str]:
    """Return a phrase for each thing that could not be checked, with the reason."""
    phrases = list(now.unchecked)
    if not now.varz:
        phrases.append("servers, their links and refused logins, which need the system account")
    if mute := sorted(
        {link.peer for link in now.links if link.peer} - now.servers.keys() - now.silent.keys()
    ):
        names = listed(mute) if len(mute) < 4 else f"{len(mute)} servers"
        phrases.append(f"{names}, which this system account does not reach")
    if not now.services_asked:
        phrases.append("services, which need an account's login that may ask $SRV.STATS")
    filtered = {
        key._replace(consumer="") for key, entry in now.consumers.items() if entry.is_filtered_and_read
    }
    if filtered - now.subject_counts.keys():
        phrases.append("redeliveries behind some filters, which need the stream's subject counts")
    if "streams" in now.seen:
        phrases.append("terminated messages and refused publishes, which no report counts")
    if now.sample is None:
        phrases.append("subjects without a subscriber, which need a sample")
    if now.watched < LATELY:
        phrases.append(TRENDS)
    return phrases
