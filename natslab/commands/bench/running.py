"""Turn a `bench` command into a run: the server to connect to, each worker's share, and the results."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import socket
from pathlib import Path
from typing import Any

from natslab._util.files import LimitError, read_bytes
from natslab._util.text import format_ns
from natslab.auth.logins.attempt import REFUSED
from natslab.clients import nats_py
from natslab.clients.address import Address, parse_addresses
from natslab.clients.subject import check_subject
from natslab.commands.common import client_errors, login_files
from natslab.commands.common.context import Context
from natslab.commands.core.message import parse_header
from natslab.errors import ClientError, CommandError
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.processes import Refused, Run

_MAX_SECONDS = 3600.0  # the longest that a run may be planned to take
_RECOUNT_PAUSES = (0, 0.02, 0.2, 2)  # seconds
_BAR_WIDTH = 20  # characters of the progress bar
#: Flags that are passed to the workers unchanged.
_WORKER_FLAGS = (
    "subject", "sleep", "multisubject", "multisubjectmax", "multisubjectrandomize", "batch", "stream",
    "consumer", "acks", "doubleack", "filter", "bucket", "randomize", "max_outstanding_acks",
)  # fmt: skip


class BenchServer:
    """The server that a benchmark connects to, and the `login` for it. `name` is "" outside the lab."""

    def __init__(self, context: Context) -> None:
        flags = context.common
        if flags.get("socks_proxy"):
            raise CommandError("Benchmarks cannot connect through a proxy.", "Omit --socks-proxy.")
        self.name = ""
        if context.is_external and flags.get("server_url"):
            address = _first_reachable(context.addresses(), context.timeout)
            credentials = context.credentials().with_userinfo(address.userinfo)
        else:
            context.require_running()
            fleet = context.lab.fleet
            home = [
                name
                for name in fleet.topology.default_servers
                if fleet.servers[name].state in ("up", "lame duck")
            ]
            self.name = str(flags.get("on") or "") or (home or fleet.topology.default_servers)[0]
            login = context.lab_login(self.name)
            address = parse_addresses(login["servers"][0])[0]
            lab_flags = {**login, "creds": login.get("user_credentials"), "nkey": login.get("nkeys_seed")}
            credentials = login_files.from_flags(flags if context.is_external else lab_flags, in_url=False)
        self.host, self.port = address.host, address.port
        self.login: dict[str, Any] = {**credentials.unsigned_fields()}
        if credentials.seed:
            self.login |= {"seed": credentials.seed}
        if (tls := context.tls_options()) or address.secure:
            files = tls["tls"].files if "tls" in tls else {}
            self.login["tls"] = {**files, "first": "tls_handshake_first" in tls}
        if prefix := str(flags.get("inbox_prefix") or "").rstrip("."):
            check_subject(prefix)
            self.login["inbox"] = prefix

    def describe_lab(self, context: Context) -> tuple[str, list[tuple[str, str]]]:
        """Return the lab's name and each server's (name, state); if external, "elsewhere" and the host."""
        if not self.name:
            return "elsewhere", [(self.host, "up")]
        lab = context.lab
        return lab.tape.lab, [(server.name, server.state) for server in lab.fleet.servers.values()]


def _first_reachable(addresses: list[Address], timeout: float) -> Address:
    """Return the first server that accepts a TCP connection; the last one is not probed.

    So the last is returned if no other accepts. Raises ClientError if the first is a WebSocket address.
    """
    if addresses[0].websocket:
        raise ClientError("Benchmarks cannot connect over WebSocket.", "Use a nats:// or tls:// address.")
    for address in addresses[:-1]:
        with contextlib.suppress(OSError), socket.create_connection((address.host, address.port), timeout):
            return address
    return addresses[-1]


class BenchJob:
    """The specification of a benchmark for its worker processes, and the methods that run it.

    Parameters
    ----------
    run: the benchmark's name in natslab.tools.bench.worker.RUNS.
    flags: the command's flags.
    shared: whether the clients divide the messages among them; otherwise each handles all.
    per_client: additional fields for each client's specification.
    extra: additional fields for all clients.
    """

    def __init__(
        self,
        context: Context,
        run: str,
        flags: dict[str, Any],
        *,
        shared: bool = True,
        per_client: list[dict[str, Any]] | None = None,
        **extra: Any,
    ) -> None:
        self.context = context
        self.flags = flags
        self.server = BenchServer(context)
        if flags.get("nats_py") and "tls" in self.server.login and not self.server.name:
            nats_py.EXTERNAL_TLS.require()  # the workers use nats-py's own client
        if flags.get("nats_py") and self.server.login.keys() - {"user", "pass", "auth_token", "tls"}:
            raise CommandError(
                "The comparison with nats-py (--nats-py) supports only password or token authentication.",
                "Run the benchmark without --nats-py.",
            )
        self.msgs: int = flags["msgs"] if run == "serve" else _planned_messages(flags)  # a service has no end
        self.clients: int = min(flags["clients"], self.msgs) if shared else flags["clients"]
        self.total = self.msgs if shared else self.msgs * self.clients
        if subject := flags.get("subject"):
            check_subject(subject)
        self.payload = _load_payload(flags)
        self.spec: dict[str, Any] = {
            "run": run,
            "host": self.server.host,
            "port": self.server.port,
            "login": {"name": context.client_name(f"bench-{run}"), **self.server.login},
            "patience": context.timeout,
            "headers": [parse_header(h) for h in flags.get("header", ())],
            "rate": flags.get("throughput", 0) / self.clients,
            **{name: flags[name] for name in _WORKER_FLAGS if name in flags},
            **extra,
            "clients": [
                {**share, **fields}
                for share, fields in zip(
                    self._split_messages(shared), per_client or [{}] * self.clients, strict=True
                )
            ],
        }

    def _split_messages(self, shared: bool) -> list[dict[str, Any]]:
        """Return each client's share: its "first" message, its "msgs" count and, if shared, its "phase".

        "phase" is the client's turn at a fixed rate, as a fraction up to 1. Unless shared, each gets all
        messages.
        """
        if not shared:
            return [{"first": 0, "msgs": self.msgs}] * self.clients
        ends = [i * self.msgs // self.clients for i in range(self.clients + 1)]
        shares: list[dict[str, Any]] = [
            {"first": begin, "msgs": end - begin} for begin, end in itertools.pairwise(ends)
        ]
        # At a fixed rate the clients take turns; those with an extra message go first, so no turn is empty.
        for turn, share in enumerate(sorted(shares, key=lambda share: -share["msgs"]), 1):
            share["phase"] = turn / self.clients
        return shares

    async def start(self, run: Run) -> None:
        """Start the worker processes of `run`.

        If they fail to log in or to negotiate TLS, an ordinary client connects, to raise its clearer error.
        """
        try:
            await run.start(self.spec, self.payload)
        except (Refused, ClientError) as e:
            if REFUSED.search(str(e)) or any(marker in str(e) for marker in ("_ssl.c", "TLS", "closed")):
                await (await self.context.connect("bench")).close()
            raise

    async def measure(self, publishes: bool = False) -> tuple[list[Meter], int | None]:
        """Run the benchmark, and return each client's meter and the lab server's count of their messages.

        That count is None if it is unavailable, as for an external server. Starts the worker processes, shows
        progress, and kills them at the end; meanwhile the lab pauses its reading of stored messages. With
        `publishes`, the count is given time to reach the meters' total.
        """
        run = Run(self._show_progress)
        try:
            with self.context.lab.measured() if self.server.name else contextlib.nullcontext():
                await self.start(run)
                meters = await run.results()
            # A server can answer the final PING before it has counted the messages that came with it.
            expected = sum(meter.count for meter in meters) if publishes else 0
            for pause in _RECOUNT_PAUSES:
                await asyncio.sleep(pause)
                count = await self._fetch_server_count(run.cids)
                if count is None or count >= expected:
                    break
            return meters, count
        finally:
            run.kill()

    async def measure_nats_py(self) -> dict[str, float]:
        """With --nats-py, rerun the benchmark with nats-py and return {"nats-py": rate}; else {}."""
        if not self.flags.get("nats_py"):
            return {}
        run = Run()
        try:
            await run.start({**self.spec, "beside": True}, self.payload)
            meters = await run.results()
        finally:
            run.kill()
        total = Meter()
        for meter in meters:
            total.merge(meter.to_dict())
        return {"nats-py": total.rate}

    def _show_progress(self, count: int) -> None:
        """Show a progress bar for `count` messages of the total, unless --no-progress was given."""
        if self.flags["progress"]:
            fraction = count / self.total
            filled = round(fraction * _BAR_WIDTH)
            bar = "█" * filled + "░" * (_BAR_WIDTH - filled)
            self.context.show_progress(f"{bar} {fraction:.0%}, {count:,} of {self.total:,} messages")

    async def _fetch_server_count(self, cids: list[int]) -> int | None:
        """Return how many messages the lab's server received from these connection ids.

        Returns None for an external server, or if it does not list all of the connections.
        """
        if not self.server.name:
            return None
        connz = await self.context.lab.fleet.query_connections(self.server.name, limit=10_000)
        connections = [conn for conn in connz.connections if conn.cid in cids]
        return sum(conn.in_msgs for conn in connections) if len(connections) == len(cids) else None

    @property
    def open_loop(self) -> bool:
        """Whether latencies count from when messages were due: with --throughput and no --sleep."""
        return bool(self.spec["rate"]) and not self.flags.get("sleep")

    @property
    def loop_description(self) -> str:
        """A sentence on what the clients wait for before sending more, which defines the measured latency."""
        if self.open_loop:
            rate = f"{self.flags['throughput']:,}"
            return (
                f"Open loop: {rate} messages per second at a fixed rate. Latency includes time waiting "
                "to send."
            )
        if self.spec["run"] == "js-pub-async":
            return f"Closed loop: sends {self.flags['batch']:,} messages, then waits for all their acks."
        if self.spec["run"] == "js-pub-fast":
            max_in_flight = self.flags["batch"] * self.flags["max_outstanding_acks"]
            return (
                f"Closed loop: up to {max_in_flight:,} messages are in flight, and each ack covers several."
            )
        if "batch" in self.flags:
            return f"Closed loop: a batch of {self.flags['batch']:,} counts as one reply."
        return "Closed loop: each message is sent after the previous reply arrives."

    @property
    def by_clients(self) -> str:
        """The phrase " by N clients" for a summary, or "" for one client."""
        return f" by {self.clients} clients" if self.clients > 1 else ""


def _planned_messages(flags: dict[str, Any]) -> int:
    """Return the number of messages to send: --msgs, or --throughput times --duration.

    Raises CommandError for --duration without --throughput, for no message at all, or for a run above an
    hour.
    """
    msgs: int = flags["msgs"]
    rate, secs = flags.get("throughput", 0), flags.get("duration", 0.0)
    if secs and not rate:
        raise CommandError(
            "--duration can only be used with --throughput.", "For example: --throughput 50000 --duration 10s"
        )
    if secs:
        msgs = round(rate * secs)
        if not msgs:
            raise CommandError(
                f"At this rate, a duration of {secs:g} s is too short to send even one message.",
                "Use a longer --duration.",
            )
    estimate = max(msgs / rate if rate else 0.0, flags.get("sleep", 0.0) * msgs / flags["clients"])
    if estimate > _MAX_SECONDS:
        raise CommandError(
            f"This benchmark would take {format_ns(int(estimate) * 10**9)}, but a benchmark can run for at "
            "most one hour.",
            "Use --msgs to send fewer messages.",
        )
    return msgs


def _load_payload(flags: dict[str, Any]) -> bytes:
    """Return the contents of the --payload file, or else --size zero bytes. Raises NatslabError."""
    path: Path | None = flags.get("payload")
    if path is None:
        return bytes(max(0, flags["size"]))
    try:
        return read_bytes(path)
    except LimitError as e:
        raise CommandError(
            f"{str(path)!r} cannot be used as a payload: {e}.", "Use a smaller file."
        ) from None
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be read: {client_errors.error_text(e)}.",
            "Check that the path is correct and that the file is readable.",
        ) from None
