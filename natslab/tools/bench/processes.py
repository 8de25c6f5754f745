"""Starting and stopping a benchmark's processes: a leader, and the clients that end with it."""

from __future__ import annotations

import asyncio
import base64
import json
from collections.abc import Callable
from typing import Any

import nats.errors

from natslab._system.python import bare_python
from natslab._system.signals import Signal, signal_group
from natslab._system.subprocesses import start_group, with_subprocesses
from natslab.errors import ClientError
from natslab.tools.bench.meter import Meter

_LEADER_CODE = "from natslab.tools.bench import worker\nworker.main()"
_MAX_LINE_SIZE = 64 * 1024 * 1024  # bytes; enough for the results of a run of hours


class Refused(nats.errors.Error):
    """The server refused a benchmark client; the message is the server's own text."""


class Run:
    """One benchmark run. It belongs to natslab's loop, except for `kill`, which any thread may call.

    `on_progress` is called ten times a second with the number of messages done.
    """

    def __init__(self, on_progress: Callable[[int], None] = lambda count: None) -> None:
        self._on_progress = on_progress
        self._leader: asyncio.subprocess.Process | None = None
        #: The server's connection id of each client.
        self.cids: list[int] = []

    async def start(self, job: dict[str, Any], payload: bytes) -> None:
        """Start the processes, and return once the clients have connected and subscribed; this sets `cids`.

        Raises ClientError or Refused.
        """
        request = {**job, "payload": base64.b64encode(payload).decode()}
        await with_subprocesses(self._start_leader(json.dumps(request).encode() + b"\n"))
        self.cids = (await self._read_until("ready"))["ready"]

    async def _start_leader(self, request: bytes) -> None:
        self._leader = await start_group(
            *bare_python(_LEADER_CODE),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.DEVNULL,
            limit=_MAX_LINE_SIZE,
        )
        assert self._leader.stdin is not None
        self._leader.stdin.write(request)

    async def results(self) -> list[Meter]:
        """Wait for the run to finish, and return each client's meter. Connections stay open until `kill`."""
        return [Meter(fields) for fields in (await self._read_until("done"))["done"]]

    async def _read_until(self, key: str) -> dict[str, Any]:
        """Read the leader's messages, reporting progress, and return the first that has `key`.

        Raises ClientError or Refused if the run fails.
        """
        assert self._leader is not None
        assert self._leader.stdout is not None
        while line := await with_subprocesses(self._leader.stdout.readline()):
            message: dict[str, Any] = json.loads(line)
            if "count" in message:
                self._on_progress(message["count"])
            elif "trouble" in message:
                problem, hint = message["trouble"]
                raise ClientError(problem, hint) if hint else Refused(problem)
            elif key in message:
                return message
        raise ClientError(
            "The benchmark processes were killed.",
            "Any messages that were already published are not affected.",
        )

    def kill(self) -> None:
        """Kill all processes of the run at once; do nothing if it has not started or has ended."""
        if self._leader is not None and self._leader.returncode is None:  # afterwards, its ID may be reused
            signal_group(self._leader.pid, Signal.SIGKILL)
