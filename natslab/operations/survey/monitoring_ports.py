"""The HTTP monitoring ports that the user named. Each serves one server's reports, without a login."""

from __future__ import annotations

import asyncio
import ssl
import time
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from typing import Any
from urllib.parse import urlencode

import msgspec

from natslab.clients import http_get
from natslab.clients.address import Address
from natslab.clients.reports import Connections, Healthz, Jsz, Record, Varz, decode
from natslab.errors import ClientError
from natslab.operations.doctor.reports import Json
from natslab.operations.survey.labels import ServerLabels

TIMEOUT = 6.0  # seconds for one response
MAX_BYTES = 16 * 1024 * 1024  # of one response

#: The options of a system request that have another name in a query.
_PARAMETERS = {"account": "acc", "consumer": "consumers", "subscriptions": "subs"}
_TYPES: dict[str, type[Record]] = {"VARZ": Varz, "JSZ": Jsz, "HEALTHZ": Healthz}
#: A field that such a report always has, unless it is the server's ID. In 2.10, an empty SUBSZ lacks that.
_REQUIRED = {"HEALTHZ": "status", "SUBSZ": "num_subscriptions"}


class _Identity(msgspec.Struct):
    """The fields without which a response is not a server's VARZ."""

    server_id: str
    server_name: str
    version: str
    now: str


class MonitoringPorts:
    """Reads reports over HTTP, and returns them as replies to the system account. A `ReportSource`.

    Attributes
    ----------
    given: the addresses that the user named; no other is contacted.
    curl_options: give curl the same TLS files.
    servers: name -> `server` block, for the servers that sent their VARZ in the latest poll.
    addresses: name -> address, for the same servers.
    failures: URL -> error, for the addresses that did not.
    """

    def __init__(
        self,
        addresses: Sequence[Address],
        tls: ssl.SSLContext | None = None,
        curl_options: Sequence[str] = (),
    ) -> None:
        self.curl_options = curl_options
        self.account, self.system = "", True
        self.servers: dict[str, Json] = {}
        self.addresses: dict[str, Address] = {}
        self.failures: dict[str, ClientError] = {}
        self.lame_ducks: dict[str, float] = {}  # HTTP has no announcements
        self.given, self._tls = addresses, tls
        self._labels = ServerLabels()
        self._usage: deque[tuple[float, int]] = deque(maxlen=10_000)  # when, bytes

    @property
    def info(self) -> Json:
        """An empty INFO, since there is no client connection."""
        return {}

    def may(self, subject: str) -> bool:
        """Return True, since a monitoring port has no permissions."""
        return True

    def recent_cost(self) -> tuple[int, int]:
        """Return (requests sent, bytes received) in the last minute."""
        sizes = [size for at, size in tuple(self._usage) if time.monotonic() - at < 60]
        return len(sizes), sum(sizes)

    async def start(self) -> None:
        """Identify the servers. Raises the first address's ClientError if none is a monitoring port."""
        if not await self.gather("VARZ"):
            raise next(iter(self.failures.values()))

    async def gather(self, subject: str, *, expect: Collection[str] = ()) -> list[Json]:
        """Request VARZ from every address, renew the attributes, and return one reply for each server."""

        async def read(address: Address) -> Json | ClientError:
            """Return the VARZ at an address, or the reason why there is none."""
            try:
                return await self.fetch(address, "VARZ")
            except ClientError as e:
                return e

        results = await asyncio.gather(*map(read, self.given))
        self.servers, self.addresses, self.failures = {}, {}, {}
        replies: dict[str, Json] = {}  # by ID, because two addresses may lead to one server
        for address, result in zip(self.given, results, strict=True):
            if isinstance(result, ClientError):
                self.failures[address.url] = result
            elif result["server_id"] not in replies:
                reply = replies[result["server_id"]] = self.make_reply(_describe_server(result), result)
                name = reply["server"]["name"]
                self.servers[name], self.addresses[name] = reply["server"], address
        return list(replies.values())

    def make_reply(self, server: Json, report: Json) -> Json:
        """Return a report as the system account would receive it, with unique labels for server names."""
        block = server | {"name": server["server_name"], "time": report.get("now") or server["time"]}
        reply = {"server": block, "data": report}
        self._labels.apply(reply)
        return reply

    async def fetch(self, address: Address, report: str, options: Mapping[str, Any] | None = None) -> Json:
        """Request a report with the options of a system request, and return its JSON.

        Raises ClientError unless the response is such a report; it is a ResponseTooLarge above MAX_BYTES.
        """
        path, size = f"/{report.lower()}", 0
        try:
            status, body = await http_get.get(
                address,
                path + _format_query(options or {}),
                tls=self._tls,
                timeout=TIMEOUT,
                max_bytes=MAX_BYTES,
            )
            size = len(body)
        finally:
            self._usage.append((time.monotonic(), size))
        if status != 200 and not (report == "HEALTHZ" and status >= 500):  # a failed check is a report too
            raise ClientError(f"{address.url} answered {path} with status {status}.", _advise(status, body))
        try:
            data = msgspec.json.decode(body, type=Json)
            decode(_TYPES.get(report, Connections), data)
            if report == "VARZ":
                _describe_server(data)
            if data[_REQUIRED.get(report, "server_id")] in ("", None):
                raise ValueError
        except (ValueError, LookupError, AttributeError, RecursionError):
            raise ClientError(
                f"The response of {address.url} to {path} is not a report of nats-server.", http_get.PORT_HINT
            ) from None
        return data


def _describe_server(varz: Json) -> Json:
    """Return the `server` block that a system reply would have. Raises ValueError if `varz` is not a VARZ."""
    identity = msgspec.convert(varz, _Identity)
    jetstream = (varz.get("jetstream") or {}).get("config") or {}
    cluster = (varz.get("cluster") or {}).get("name") or (varz.get("gateway") or {}).get("name")
    optional = msgspec.convert(
        {"cluster": cluster or "", "domain": jetstream.get("domain", "")}, dict[str, str]
    )
    return {
        "id": identity.server_id,
        "server_name": identity.server_name or identity.server_id,
        "ver": identity.version,
        "time": identity.now,
        "jetstream": bool(jetstream),
        **{key: value for key, value in optional.items() if value},
    }


def _format_query(options: Mapping[str, Any]) -> str:
    """Return the options of a system request as a query with its "?"; "" if none is set."""
    query = {_PARAMETERS.get(name, name): value for name, value in options.items() if value}
    if query.pop("subscriptions_detail", False):
        query["subs"] = "detail"
    if "state" in query:
        query["state"] = ("open", "closed", "any")[query["state"]]
    text = urlencode({name: "true" if value is True else value for name, value in query.items()})
    return text and f"?{text}"


def _advise(status: int, body: bytes) -> str:
    """Return what to do about an unexpected HTTP status."""
    if 300 <= status < 400:
        return "natslab follows no redirects, so give the address of the monitoring port itself."
    if status in (401, 403):
        return "If a proxy requires a login, use the form https://USER:PASSWORD@HOST:PORT."
    if b"HTTPS server" in body[:200]:  # Go's response to plain HTTP on a TLS port
        return "That port requires TLS, so use https://."
    return http_get.PORT_HINT
