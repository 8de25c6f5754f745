# These helpers read the servers' monitoring reports.
import asyncio


async def until(condition, seconds=20):
    """Wait until `condition()` is true."""
    async with asyncio.timeout(seconds):
        while not condition():
            await asyncio.sleep(0.02)


def remote_interest():
    """Map (server, peer) to the subjects that the peer has subscribers for."""
    running = [server for server in lab.servers.values() if server.state == "up"]
    reports = {server.name: server.report("routez", subscriptions=True) for server in running}
    return {
        (name, route["remote_name"]): route.get("subscriptions_list", [])
        for name, report in reports.items()
        for route in report.get("routes", [])
    }


def routes():
    """Return the pairs of servers that have a route and have exchanged their subscriptions."""
    ends = {end for end, subjects in remote_interest().items() if "$SYS.REQ.SERVER.PING.VARZ" in subjects}
    return {frozenset(end) for end in ends if end[::-1] in ends}


def interested(subject, at="n1"):
    """Return the peers of server `at` that have subscribers for a subject."""
    interest = remote_interest()
    return [peer for (server, peer), subjects in interest.items() if server == at and subject in subjects]


def crossed(message):
    """Return the servers that a message was forwarded to, according to its trace."""
    return [hop.client for hop in message.hops if hop.step == "egress" and hop.via == "route"]
