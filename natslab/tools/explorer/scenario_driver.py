"""Drive one run with the functions of a scenario."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from natslab.clients.client import Client
from natslab.errors import ClientError
from natslab.runtime.lab import Lab
from natslab.servers.programs.copy import POLL_INTERVAL
from natslab.tools.explorer.labs import find_unrestricted_users
from natslab.tools.explorer.plan import Ended, Outcome, Plan
from natslab.tools.explorer.scenario import Scenario, ScenarioError, ScenarioThread, is_ready_function
from natslab.tools.explorer.tracker import Tracker

_READY_RETRY = 0.1  # seconds
_WORKLOAD_PAUSE = 0.2  # seconds without a message, after which a server may fail during the workload
_MAX_WORKLOAD_WAIT = 3.0  # seconds
_TEMPORARILY_UNAVAILABLE = 10008


class ScenarioDriver:
    """The Driver for a scenario. `folder` is what its functions receive. Use it on natslab's loop."""

    _client: Client  # the scenario's

    def __init__(
        self, scenario: Scenario, plan: Plan, lab: Lab, tracker: Tracker, outcome: Outcome, folder: Path
    ) -> None:
        self._scenario, self._plan, self._lab = scenario, plan, lab
        self._tracker, self._outcome, self._folder = tracker, outcome, folder
        self._thread = ScenarioThread()
        self._functions: dict[str, Any] = {}
        self._workload: asyncio.Future[Any] | None = None
        self._workload_error = ""
        self._ready_after = -1  # the number of process starts at which `ready` last returned

    async def set_up(self) -> None:
        """Load the scenario, connect its client, and call `setup`."""
        user = find_unrestricted_users(self._lab, self._plan.services[0].user)[0]
        self._functions = await self._require("loading the scenario", self._scenario.load)
        try:
            self._client = await self._call("connecting", lambda: self._lab.connect("workload", user=user))
        except ScenarioError as e:
            raise ClientError(self._describe(e)) from None  # the failure is natslab's, not the scenario's
        await self._require("setup", self._functions["setup"], self._client, self._folder)
        await self._require("setup", self._client.sync)

    async def describe_unready(self) -> str:
        """Return why the client is not usable or `ready` fails; that is called again after each restart."""
        if not (self._client.is_connected or self._client.is_closed):
            return "the scenario's client had not reconnected"
        ready, starts = self._functions.get("ready"), self._tracker.starts
        if not is_ready_function(ready) or self._ready_after == starts:
            return ""
        try:
            result = await self._call("ready", self._functions["ready"], self._client, self._folder)
        except ScenarioError as e:
            reason = f"ready still failed with {self._describe(e)}"
        else:
            reason = "ready still returned False" * (result is False)
        if reason:
            await asyncio.sleep(_READY_RETRY)
        else:
            self._ready_after = starts
        return reason

    async def run_workload(self) -> None:
        """Call `workload`. Once a fault has struck, only a failed assertion in it ends the run."""
        self._workload = self._thread.start(self._functions["workload"], self._client, self._folder)
        try:
            await self._workload
        except ScenarioError as e:
            if isinstance(e.error, AssertionError):
                raise Ended("broken", self._describe(e)) from None
            if not self._tracker.struck:
                raise Ended("undecided", f"the workload failed: {self._describe(e)}") from None
            self._workload_error = self._describe(e)
            self._outcome.notes["workload"] = (
                f"A fault ended the workload with {self._workload_error}, so the invariant alone decided."
            )

    async def check(self) -> Ended | None:
        """Call `invariant`; in a cluster again, up to the time limit, while it meets an election."""
        deadline = time.monotonic() + self._plan.timeout * (len(self._lab.servers) > 1)
        while True:
            try:
                await self._call("the invariant", self._functions["invariant"], self._client, self._folder)
                return None
            except ScenarioError as e:
                if not (_is_election(e.error) and time.monotonic() < deadline):
                    return self._describe_failure(e)
            await asyncio.sleep(_READY_RETRY)

    def _describe_failure(self, failure: ScenarioError) -> Ended:
        """Return the end of a run whose invariant raised an exception."""
        cause = f" (the workload had ended with {self._workload_error})" if self._workload_error else ""
        if isinstance(failure.error, AssertionError):
            return Ended("broken", self._describe(failure) + cause)
        return Ended("undecided", f"the invariant raised {self._describe(failure)}{cause}")

    async def spare(self, server: str, *, is_moving: bool) -> None:
        """Let the workload finish or pause, so that it has no request in flight; move its client if asked."""
        deadline, sent = time.monotonic() + _MAX_WORKLOAD_WAIT, -1
        while self._workload and sent != self._client.stats["out_msgs"] and time.monotonic() < deadline:
            sent = self._client.stats["out_msgs"]
            await asyncio.wait([self._workload], timeout=_WORKLOAD_PAUSE)
        if self._client.server == server and is_moving:
            await asyncio.wait([self._thread.start(_move, self._client)], timeout=2.0)

    async def leave(self, server: str) -> None:
        """Disconnect the client from `server`, so that it buffers what it sends, as in any other restart."""
        if self._client.server == server:
            await asyncio.wait([self._thread.start(_disconnect, self._client)], timeout=_WORKLOAD_PAUSE)

    async def close(self) -> None:
        """Close the client, and end the scenario's thread."""
        if hasattr(self, "_client"):
            await asyncio.wait([self._thread.start(self._client.close)], timeout=0.5)
        await self._thread.close()

    async def _call(self, what: str, function: Callable[..., Any], *args: object) -> Any:
        """Return the result of the scenario's code. Raises ScenarioError, or Ended if it hangs."""
        future = self._thread.start(function, *args)
        await asyncio.wait([future], timeout=self._plan.timeout)
        if not future.done():
            raise Ended("undecided", f"{what} did not finish within {self._plan.timeout:g} s")
        return future.result()

    async def _require(self, what: str, function: Callable[..., Any], *args: object) -> Any:
        """Return the result of the scenario's code; end the run as undecided if it fails or hangs."""
        try:
            return await self._call(what, function, *args)
        except ScenarioError as e:
            raise Ended("undecided", f"{what} failed: {self._describe(e)}") from None

    def _describe(self, failure: ScenarioError) -> str:
        """Return an error of the scenario on one line, without secrets."""
        return self._scenario.describe_error(failure.error, self._lab.fleet.secrets)


def _is_election(error: BaseException) -> bool:
    """Return whether an error is JetStream's reply while a group has no leader."""
    return getattr(error, "err_code", None) == _TEMPORARILY_UNAVAILABLE


async def _disconnect(client: Client) -> None:
    """Disconnect a client from a server that is closing its port; again if it gets back in meanwhile."""
    for _ in range(5):
        if client.is_connected:
            await client.force_reconnect()
        await asyncio.sleep(2 * POLL_INTERVAL)


async def _move(client: Client) -> None:
    """Reconnect a client to another server, and wait until that has its subscriptions."""
    server = client.server
    await client.force_reconnect()
    while client.server == server or not client.is_connected:
        await asyncio.sleep(POLL_INTERVAL)
    await client.sync()
