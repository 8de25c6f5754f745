"""A monitoring client that sends only the requests that its permissions allow, and counts their cost.

Each refused publish is an error in the operator's log, so nothing is probed: USER.INFO provides the rules.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import time
from collections import deque
from collections.abc import Collection, Mapping
from typing import Any

import msgspec
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.files import gunzip
from natslab.auth.read_only import LAME_DUCKS
from natslab.clients import nats_py
from natslab.errors import ClientError
from natslab.operations.survey.labels import ServerLabels
from natslab.operations.survey.paging import ROLL_CALL, Pager
from natslab.operations.survey.user_info import USER_INFO, request_user_info
from natslab.tape.permissions import Operation, Permissions, Right, Rules

TIMEOUT = 2.0  # seconds for a small reply
GAP = 0.15  # seconds of silence after which no further unexpected replies are awaited

Json = dict[str, Any]


class Observer:
    """Sends permitted monitoring requests over one client connection. Runs on that client's loop."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.account = ""
        self.system = False
        #: The `server` block of each server's latest reply, even a late one: name, cluster, domain, ver,
        #: time.
        self.servers: dict[str, Json] = {}
        self.lame_ducks: dict[str, float] = {}  # server id -> when it announced lame duck mode
        self.permissions = Permissions()
        self.timed_out: set[str] = set()  # subjects whose last request got no reply, not even a 503
        self._labels = ServerLabels()
        if cluster := self.info.get("cluster"):  # the server that it is connected to keeps its name
            self._labels.label(self.info.get("server_name", ""), cluster)
        self._inbox = client.new_inbox()
        self._numbers = itertools.count(1)
        self._pending: dict[str, asyncio.Queue[Json | None]] = {}
        self._usage: deque[tuple[float, int, int]] = deque(maxlen=10_000)  # when, requests, bytes
        self._error: Exception | None = None
        self._lost: dict[str, dict[str, float]] = {}  # see Pager

    async def start(self, system: bool | None = None) -> None:
        """Subscribe to the reply inbox, and request the user's account and permissions.

        If `system` is None, also detect whether this is the system account. Raises ClientError if the inbox
        or USER.INFO is not permitted.
        """
        self._error = self.client.last_error
        await self.client.subscribe(f"{self._inbox}.*", cb=self._on_reply)
        if await self._flush_and_check():
            prefix = self._inbox.rpartition(".")[0]
            raise ClientError(
                f"This user is not allowed to subscribe to {prefix}.>, so natslab cannot receive replies.",
                "Use --inbox-prefix to specify a prefix that the user can subscribe to. For example user "
                "configurations, run: %natslab attach --help",
            )
        identifying = asyncio.ensure_future(self._identify())
        try:
            if await self._flush_and_check():
                raise ClientError(
                    f"This user is not allowed to publish to {USER_INFO}, which natslab must query before "
                    "it sends any other request.",
                    "Ask your administrator for a read-only user. To see the required configuration, run: "
                    "%natslab attach --help",
                )
            await identifying
        finally:
            identifying.cancel()
        if USER_INFO in self.timed_out:  # the server has answered the flush, so it may only have been slow
            await self._identify()
        # No report names the system account, but only there does this request get a reply.
        self.system = bool(await self.request("$SYS.REQ.SERVER.PING.VARZ")) if system is None else system

    async def watch_lame_ducks(self) -> None:
        """Subscribe to lame duck events and record them in `lame_ducks`, if this observer may.

        After that event a server serves clients for minutes, but looks dead to monitoring.
        """

        async def on_event(msg: Msg) -> None:
            """Record the current time in `lame_ducks` under the id of the announcing server."""
            self.lame_ducks[msg.subject.split(".")[2]] = time.monotonic()

        if self.system and self.may(LAME_DUCKS, "subscribe"):
            await self.client.subscribe(LAME_DUCKS, cb=on_event)

    async def _identify(self) -> None:
        """Request USER.INFO, and store the user's account and permissions if it is answered."""
        reply = await request_user_info(lambda: self.request(USER_INFO), self.info.get("server_id", ""))
        if user := reply.get("data"):
            self.account = str(user.get("account", self.account))
            self.permissions = Permissions.parse(user.get("permissions"))

    async def _flush_and_check(self) -> bool:
        """Flush the connection, and return whether a new permissions violation has been received.

        Each violation is reported only once.
        """
        for _ in range(2):  # nats-py's first PING overtakes what is still buffered
            await self.client.flush()
        return self._take_violation()

    def _take_violation(self) -> bool:
        """Return whether the client's last error is a permissions violation not seen by earlier calls.

        Marks that error as seen.
        """
        before, self._error = self._error, self.client.last_error
        return self._error is not before and "permissions violation" in str(self._error).lower()

    async def refresh(self) -> None:
        """After a permissions violation, request the permissions again, since a reload may have changed them.

        If that request is refused too, stop publishing altogether.
        """
        if self._take_violation():
            await self._identify()
            if self._take_violation():
                self.permissions = Permissions(publish=Rules(deny=(">",)))

    def may(self, subject: str, verb: Operation = "publish") -> bool:
        """Return whether the known permissions allow `verb` ("publish" or "subscribe") on `subject`."""
        return self.permissions.allows(Right(verb, subject))

    async def require_publish(self, subject: str) -> None:
        """Raise ClientError if the user may not publish to `subject`, after rechecking its permissions.

        Without this check, a refused request would look like a timeout. The recheck requests USER.INFO and
        updates the stored permissions. A user with allow_responses always passes.
        """
        if self.may(subject) or self.permissions.responses:  # these come and go with each request
            return
        await self._identify()  # a reload may have allowed it
        if rule := self.permissions.rule(Right("publish", subject)):
            raise ClientError(
                f"This user is not allowed to publish to {subject}: {rule}.",
                "Nothing was published. Attach as a user with that permission, or add --context NAME to "
                "the command.",
            )

    @property
    def info(self) -> Json:
        """The INFO of the server that the client is connected to."""
        return nats_py.server_info(self.client)

    def recent_cost(self) -> tuple[int, int]:
        """Return (requests sent, reply bytes received) in the last minute."""
        recent = [entry for entry in tuple(self._usage) if time.monotonic() - entry[0] < 60]
        return sum(entry[1] for entry in recent), sum(entry[2] for entry in recent)

    async def roll_call(self, report: str) -> list[Json]:
        """Send a roll call on `report`'s subject, and return the `server` block of each reply.

        The servers identify themselves without sending the report; one may be listed twice.
        """
        scope = "SERVER" if self.system else "ACCOUNT"
        replies = await self.gather(f"$SYS.REQ.{scope}.PING.{report}", ROLL_CALL)
        return [reply["server"] for reply in replies if server_of(reply)]

    async def pager(
        self, report: str, varz: Mapping[str, Json] | None = None, timeout: float = TIMEOUT
    ) -> Pager:
        """Return a pager, through which every monitoring report but VARZ and STATSZ has to be requested.

        `varz` holds the current VARZ reports by server name. Without them, the servers are found by a roll
        call on the subject of `report`. `timeout` is in seconds, for each request.
        """
        scope = "SERVER" if self.system else "ACCOUNT"
        if varz:
            servers = [self.servers[name] for name in varz if name in self.servers]
        else:
            servers = await self.roll_call(report)

        connected_to, reconnects = self.info.get("server_id"), self.client.stats["reconnects"]

        def stayed_connected() -> bool:
            return self.client.is_connected and self.client.stats["reconnects"] == reconnects

        async def send(subject: str, body: Mapping[str, Any], expect: Collection[str]) -> list[Json]:
            """Send one request for the pager, and return the replies that come from servers."""
            if self.info.get("server_id") != connected_to:
                return []  # after a reconnect, replies take another path than they were sized for
            replies = await self.gather(
                subject, body, expect=expect, gap=0 if expect else GAP, timeout=timeout
            )
            return [reply for reply in replies if server_of(reply)]

        return Pager(send, self.info, servers, varz, scope, self.may, self._lost, stayed_connected)

    async def request(
        self, subject: str, body: Mapping[str, Any] | None = None, timeout: float = TIMEOUT
    ) -> Json | None:
        """Send a request, and return the first reply's JSON; None if there is none or it is not permitted."""
        return next(iter(await self.gather(subject, body, gap=0, timeout=timeout)), None)

    async def gather(
        self,
        subject: str,
        body: Mapping[str, Any] | None = None,
        *,
        expect: Collection[str] = (),
        gap: float = GAP,
        timeout: float = TIMEOUT,
    ) -> list[Json]:
        """Send a request, and return the JSON of all replies (scatter-gather).

        Waits up to `timeout` seconds for the servers in `expect` (names or ids), and for others until `gap`
        seconds of silence. Returns [] if the request is not permitted, has no responders, or the connection
        is lost. A timeout or error returns the replies so far. The request counts towards `recent_cost`.
        """
        self.timed_out.discard(subject)
        if not (self.may(subject) and self.client.is_connected):
            return []
        reply = f"{self._inbox}.{next(self._numbers)}"
        queue = self._pending[reply] = asyncio.Queue()
        replies: list[Json] = []
        awaited, end = set(expect), time.monotonic() + timeout
        zipped = {"Accept-Encoding": "gzip"} if subject.startswith("$SYS.") else None
        self._usage.append((time.monotonic(), 1, 0))
        try:
            await self.client.publish(subject, json.dumps(body).encode() if body else b"", reply, zipped)
            while True:
                remaining = end - time.monotonic()
                async with asyncio.timeout(remaining if awaited or not replies else min(gap, remaining)):
                    data = await queue.get()
                if data is None:
                    return replies
                replies.append(data)
                if name := server_of(data):
                    awaited -= {name, data["server"].get("id")}
        except (TimeoutError, nats.errors.Error):
            if not replies and self.client.is_connected:
                self.timed_out.add(subject)
            return replies
        finally:
            del self._pending[reply]

    async def _on_reply(self, msg: Msg) -> None:
        """Count and decode a reply, record its server, and queue it for `gather` (None for a 503).

        Server names in it are replaced with unique labels. A late or undecodable reply is not queued.
        """
        self._usage.append((time.monotonic(), 0, len(msg.data)))
        reply = decode_reply(msg.data)
        if reply is not None and server_of(reply):
            self._labels.apply(reply)
            self.servers[server_of(reply)] = reply["server"]
            if msg.subject not in self._pending and reply.get("data"):
                self._lost.pop(reply["server"].get("id"), None)
        if msg.subject in self._pending and (reply is not None or (msg.headers or {}).get("Status") == "503"):
            self._pending[msg.subject].put_nowait(reply)


def server_of(reply: Json) -> str:
    """Return the name of the server that sent a reply; "" for a service's or the JetStream API's reply."""
    server = reply.get("server")
    return str(server.get("name", "")) if isinstance(server, dict) else ""


def decode_reply(data: bytes) -> Json | None:
    """Return the JSON object in a reply, which may be gzipped; None if it holds none."""
    with contextlib.suppress(ValueError, msgspec.DecodeError, RecursionError):
        return msgspec.json.decode(gunzip(data) if data[:2] == b"\x1f\x8b" else data, type=Json)
    return None
