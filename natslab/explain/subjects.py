"""The peer, stream or group that a line is about, so that only its own recovery ends its problem."""

from __future__ import annotations

import re
from collections.abc import Mapping

from natslab.explain.catalogue import Follows

_ADDRESS = r"(?:\[[^\s\]]{1,60}\]|[\w.-]{1,255}):\d{1,5}"
_PEER = re.compile(rf"^({_ADDRESS}) - \w+:\d|dial tcp ({_ADDRESS}):|lookup for host \"([^\s\"]{{1,255}})\"")
_ASSET = re.compile(r"'([^'>]{1,255} > [^']{1,520})'")  # 'ACCOUNT > STREAM > CONSUMER'
_PATTERNS: dict[Follows, re.Pattern[str]] = {
    "route": _PEER,
    "leafnode": _PEER,
    "gateway": re.compile(r"gateway (?:connection to )?\"([^\"]{1,255})\""),
    "election": _ASSET,
    "replica": _ASSET,
    "raft group": re.compile(r"RAFT \[\S+ - ([^\s\]]{1,255})\]"),
}
_FIRST_EPHEMERAL_PORT = 32768
RETRY_DELAY = 0.5  # seconds; a server waits for 1 s between attempts, so what comes sooner is no retry


def find_subject(follows: Follows, message: str) -> str:
    """Return what a server's message is about; "" if it does not say, or concerns the whole server."""
    pattern = _PATTERNS.get(follows)
    match = pattern.search(message) if pattern else None
    # The server picks one of the addresses of localhost for each attempt.
    return match[match.lastindex or 0].replace("[::1]:", "127.0.0.1:") if match else ""


def may_have_moved(
    follows: Follows,
    peer: str,
    failed: float,
    connected: Mapping[str, float],
    first_seen: Mapping[str, float],
) -> bool:
    """Return whether a peer that last `failed` at those seconds may have been reached at another address.

    `connected` has the last connection to each address, and `first_seen` the first line about each host.
    """
    later = [address for address, seconds in connected.items() if seconds >= failed + RETRY_DELAY]
    if follows == "leafnode":  # a remote tries its URLs in turn, and the log does not say which it has
        return any(0 < int(address.rpartition(":")[2]) < _FIRST_EPHEMERAL_PORT for address in later)
    # A pod returns with a new IP address, and a peer that connects to this server shows another port.
    return any(
        first_seen[host] >= failed + RETRY_DELAY or (host == find_host(peer) and not host.startswith("127."))
        for host in map(find_host, later)
    )


def find_host(peer: str) -> str:
    """Return an address without its port."""
    return peer.rpartition(":")[0] or peer
