import time


def stream_details(stream, server):
    """Return a stream's configuration and state as `server` reports them, or None if it is not there."""
    report = lab.server(server).report("jsz", account="A", streams=True, config=True)
    for account in report.get("account_details") or []:
        for details in account.get("stream_detail") or []:
            if details["name"] == stream:
                return details
    return None


def stored(stream, server):
    """Return the number of messages that `server` holds in a stream."""
    details = stream_details(stream, server)
    return details["state"]["messages"] if details else 0


def until(condition, within=30):
    """Wait until `condition()` is true, for at most `within` seconds."""
    deadline = time.monotonic() + within
    while not condition():
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.05)
