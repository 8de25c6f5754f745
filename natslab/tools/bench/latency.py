"""One-way latency: one client publishes at a steady rate, and another receives."""

from __future__ import annotations

import threading
import time

from natslab.tools.bench.raw_client import BenchError, RawClient, ReadTimeout

_STAMP_SIZE = 8  # bytes of each payload that hold its send time
_PROBE_TIMEOUT, _MAX_PROBES = 0.05, 100  # seconds


def measure(
    sender: RawClient, receiver: RawClient, size: int, rate: int, count: int, stopped: threading.Event
) -> list[int]:
    """Publish `count` messages of `size` bytes at `rate` per second; return their latencies in nanoseconds.

    They are in order of arrival, and fewer if `stopped` is set or a read times out.
    """
    subject = f"{receiver.subscribe_inbox()}.x"
    receiver.sync()
    _wait_for_interest(sender, receiver, subject)
    latencies: list[int] = []

    def receive() -> None:
        """Append the latency of each message that arrives; set `stopped` on a timeout."""
        try:
            while len(latencies) < count and not stopped.is_set():
                stamp = receiver.read().data[:_STAMP_SIZE]
                if stamp:  # an empty message is a late probe
                    latencies.append(time.perf_counter_ns() - int.from_bytes(stamp, "little"))
        except ReadTimeout:
            stopped.set()

    listener = threading.Thread(target=receive, daemon=True)
    listener.start()
    head, rest = f"PUB {subject} {size}\r\n".encode(), bytes(size - _STAMP_SIZE) + b"\r\n"
    started = time.perf_counter()
    for number in range(count):
        ahead = started + number / rate - time.perf_counter()
        if ahead > 0:
            time.sleep(ahead)
        if stopped.is_set():
            break
        sender.send(head + time.perf_counter_ns().to_bytes(_STAMP_SIZE, "little") + rest)
    listener.join()
    return latencies


def _wait_for_interest(sender: RawClient, receiver: RawClient, subject: str) -> None:
    """Publish probes until one arrives, as subscriptions take a moment to propagate. Raises BenchError.

    It leaves the receiver's timeout at five seconds.
    """
    receiver.set_timeout(_PROBE_TIMEOUT)
    for _ in range(_MAX_PROBES):
        sender.send(f"PUB {subject} 0\r\n\r\n".encode())
        try:
            receiver.read()
        except ReadTimeout:
            continue
        receiver.set_timeout(_PROBE_TIMEOUT * _MAX_PROBES)
        return
    raise BenchError(
        "Messages published on one server are not reaching the other server.",
        "To check that the servers are connected, run: %natslab status",
    )
