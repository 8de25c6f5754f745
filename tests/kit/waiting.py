"""Waiting for a condition.

A condition that raises LookupError does not hold yet: servers omit a field such as `leader` while it is
empty, and a view has no entry for a stream until it is reported. If that lasts, the error is raised.
"""

import asyncio
import time

#: Seconds until a wait fails. It is long because only a failing test waits for all of it.
TIMEOUT = 30.0


def _check(condition, deadline, explain):
    """Return the condition's value, or fail if it is false after the deadline."""
    # Read the clock first, so that a pause after the condition was evaluated cannot fail the wait.
    expired = time.monotonic() >= deadline
    try:
        value = condition()
    except LookupError:
        if expired:
            raise
        return None
    assert value or not expired, explain()
    return value


def wait_until(condition, timeout=TIMEOUT, pause=0.005, explain=None):
    """Poll until `condition()` is true and return its value. `explain()` gives the failure's message."""
    deadline = time.monotonic() + timeout
    while not (value := _check(condition, deadline, explain or (lambda: f"not within {timeout} s"))):
        time.sleep(pause)
    return value


async def until(condition, timeout=TIMEOUT):
    """Poll until `condition()` is true, in a coroutine."""
    deadline = time.monotonic() + timeout
    while not _check(condition, deadline, lambda: f"not within {timeout} s"):
        await asyncio.sleep(0.005)
