"""From a line to a run: where it connects, what each client does, and what came of it."""

from __future__ import annotations

import contextlib
import itertools
import socket
import sys
from pathlib import Path
from typing import Any

from natslab._util.files import LimitError, read_bytes
from natslab._util.text import duration
from natslab.auth.logins.attempt import REFUSED
from natslab.bench.meter import Meter
from natslab.bench.processes import Refused, Run
from natslab.clients.address import Address, parse_addresses
from natslab.clients.subject import check_subject
from natslab.commands.common import client_errors, login_files
from natslab.commands.common.context import Context
from natslab.commands.core.message import header_of
from natslab.errors import ClientError, CommandError

_LONGEST = 3600.0  # seconds that a run may plan to take
_PARTS = 20  # of the bar
#: Flags that a client needs to know as they are.
_TOLD = (
    "subject", "sleep", "multisubject", "multisubjectmax", "multisubjectrandomize", "batch", "stream",
    "consumer", "acks", "doubleack", "filter", "bucket", "randomize", "max_outstanding_acks",
)  # fmt: skip


class Place:
    """The server that a run connects to; `name` is the lab's for it, or ""."""

    def __init__(self, context: Context) -> None:
        said = context.common
        if said.get("socks_proxy"):
            raise CommandError("bench connects without a proxy.", "Leave out --socks-proxy.")
        self.name = ""
        if context.elsewhere and said.get("server_url"):
            address = _first_reachable(context.addresses(), context.timeout)
            credentials = context.credentials().with_userinfo(address.userinfo)
        else:
            context.alive()
            fleet = context.lab.fleet
            home = [name for name in fleet.topology.home if fleet.servers[name].state in ("up", "lame duck")]
            self.name = str(said.get("on") or "") or (home or fleet.topology.home)[0]
            login = context.lab_login(self.name)
            address = parse_addresses(login["servers"][0])[0]
            own = {**login, "creds": login.get("user_credentials"), "nkey": login.get("nkeys_seed")}
            credentials = login_files.from_flags(said if context.elsewhere else own, in_url=False)
        self.host, self.port = address.host, address.port
        self.login: dict[str, Any] = {**credentials.unsigned_fields()}
        if credentials.seed:
            self.login |= {"seed": credentials.seed, "path": [path for path in sys.path if path]}
        if (tls := context.tls_options()) or address.secure:
            files = tls["tls"].files if "tls" in tls else {}
            self.login["tls"] = {**files, "first": "tls_handshake_first" in tls}
        if prefix := str(said.get("inbox_prefix") or "").rstrip("."):
            check_subject(prefix)
            self.login["inbox"] = prefix

    def seen(self, context: Context) -> tuple[str, list[tuple[str, str]]]:
        """For a picture: the lab, and its servers with their states."""
        if not self.name:
            return "elsewhere", [(self.host, "up")]
        lab = context.lab
        return lab.tape.lab, [(server.name, server.state) for server in lab.fleet.servers.values()]


def _first_reachable(addresses: list[Address], timeout: float) -> Address:
    """Return the first server that accepts a TCP connection; the last one is not probed."""
    if addresses[0].websocket:
        raise ClientError("bench does not connect over WebSocket.", "Use a nats:// or tls:// address.")
    for address in addresses[:-1]:
        with contextlib.suppress(OSError), socket.create_connection((address.host, address.port), timeout):
            return address
    return addresses[-1]


class Job:
    """What the processes are told.

    `run` is a name of natslab.bench.worker.RUNS, `flags` are those of the line, `more` what else they
    need to know, and `each` what only one of them does. `shared`: the clients share the messages out;
    else each does all of them.
    """

    def __init__(
        self,
        context: Context,
        run: str,
        flags: dict[str, Any],
        *,
        shared: bool = True,
        each: list[dict[str, Any]] | None = None,
        **more: Any,
    ) -> None:
        self.context = context
        self.flags = flags
        self.place = Place(context)
        if flags.get("nats_py") and self.place.login.keys() - {"user", "pass", "auth_token", "tls"}:
            raise CommandError(
                "nats-py is measured with a password or a token, and nothing else.", "Leave out --nats-py."
            )
        self.msgs: int = flags["msgs"] if run == "serve" else _planned(flags)  # a service has no end
        self.clients: int = min(flags["clients"], self.msgs) if shared else flags["clients"]
        self.total = self.msgs if shared else self.msgs * self.clients
        if subject := flags.get("subject"):
            check_subject(subject)
        self.payload = _payload(flags)
        self.spec: dict[str, Any] = {
            "run": run,
            "host": self.place.host,
            "port": self.place.port,
            "login": {"name": context.name(f"bench-{run}"), **self.place.login},
            "patience": context.timeout,
            "headers": [header_of(h) for h in flags.get("header", ())],
            "rate": flags.get("throughput", 0) / self.clients,
            **{name: flags[name] for name in _TOLD if name in flags},
            **more,
            "clients": [
                {**part, **own}
                for part, own in zip(self._parts(shared), each or [{}] * self.clients, strict=True)
            ],
        }

    def _parts(self, shared: bool) -> list[dict[str, Any]]:
        """The messages of each client: the first, and how many."""
        if not shared:
            return [{"first": 0, "msgs": self.msgs}] * self.clients
        ends = [i * self.msgs // self.clients for i in range(self.clients + 1)]
        parts: list[dict[str, Any]] = [
            {"first": begin, "msgs": end - begin} for begin, end in itertools.pairwise(ends)
        ]
        # By the clock they take turns; those with one message more begin, so that no turn stays empty.
        for turn, part in enumerate(sorted(parts, key=lambda part: -part["msgs"]), 1):
            part["phase"] = turn / self.clients
        return parts

    async def start(self, run: Run) -> None:
        """Start its processes. Where login or TLS fails, an ordinary client fails alike, and says why."""
        try:
            await run.start(self.spec, self.payload)
        except (Refused, ClientError) as e:
            if REFUSED.search(str(e)) or any(sign in str(e) for sign in ("_ssl.c", "TLS", "closed")):
                await (await self.context.open("bench")).close()
            raise

    async def measure(self) -> tuple[list[Meter], int | None]:
        """Run it: what each client measured, and how many messages the lab's server counts from them."""
        run = Run(self._progress)
        try:
            with self.context.lab.measured() if self.place.name else contextlib.nullcontext():
                await self.start(run)
                meters = await run.done()
            return meters, await self._counted(run.cids)
        finally:
            run.end()

    async def beside(self) -> dict[str, float]:
        """What nats-py does with the same job, in messages a second, where the line asks for it."""
        if not self.flags.get("nats_py"):
            return {}
        run = Run()
        try:
            await run.start({**self.spec, "beside": [path for path in sys.path if path]}, self.payload)
            meters = await run.done()
        finally:
            run.end()
        together = Meter()
        for meter in meters:
            together.merge(meter.facts())
        return {"nats-py": together.rate}

    def _progress(self, count: int) -> None:
        if self.flags["progress"]:
            part = count / self.total
            full = round(part * _PARTS)
            bar = "█" * full + "░" * (_PARTS - full)
            self.context.waits(f"{bar} {part:.0%}, {count:,} of {self.total:,} messages")

    async def _counted(self, cids: list[int]) -> int | None:
        if not self.place.name:
            return None
        said = await self.context.lab.fleet.ask(self.place.name, "connz", limit=10_000)
        own = [one for one in said.get("connections") or [] if one["cid"] in cids]
        return sum(one["in_msgs"] for one in own) if len(own) == len(cids) else None

    @property
    def open_loop(self) -> bool:
        """Whether latencies count from when messages were due; with --sleep, --throughput is only a limit."""
        return bool(self.spec["rate"]) and not self.flags.get("sleep")

    @property
    def loop(self) -> str:
        """What the clients wait for before they send more: what the times of the answers mean."""
        if self.open_loop:
            rate = f"{self.flags['throughput']:,}"
            return f"Open loop: sent by the clock, {rate} a second. Waiting to be sent counts."
        if self.spec["run"] == "js-pub-async":
            return f"Closed loop: {self.flags['batch']:,} go out, then it waits for all their acks."
        if self.spec["run"] == "js-pub-fast":
            most = self.flags["batch"] * self.flags["max_outstanding_acks"]
            return f"Closed loop: at most {most:,} are under way, and one ack answers many."
        if "batch" in self.flags:
            return f"Closed loop: a batch of {self.flags['batch']:,} counts as one answer."
        return "Closed loop: the next is sent when the answer is there."

    @property
    def by(self) -> str:
        """For a sentence: who does it, when they are several."""
        return f" by {self.clients} clients" if self.clients > 1 else ""


def _planned(flags: dict[str, Any]) -> int:
    """How many messages, as far as that takes a reasonable time. Raises CommandError."""
    msgs: int = flags["msgs"]
    rate, long = flags.get("throughput", 0), flags.get("duration", 0.0)
    if long and not rate:
        raise CommandError("--duration needs --throughput.", "For example: --throughput 50000 --duration 10s")
    if long:
        msgs = round(rate * long)
        if not msgs:
            raise CommandError(f"{long:g} s are too short for one message.", "Give a longer --duration.")
    takes = max(msgs / rate if rate else 0.0, flags.get("sleep", 0.0) * msgs / flags["clients"])
    if takes > _LONGEST:
        raise CommandError(
            f"That would take {duration(int(takes) * 10**9)}; a run is an hour at most.", "Give fewer --msgs."
        )
    return msgs


def _payload(flags: dict[str, Any]) -> bytes:
    path: Path | None = flags.get("payload")
    if path is None:
        return bytes(max(0, flags["size"]))
    try:
        return read_bytes(path)
    except LimitError as e:
        raise CommandError(f"{str(path)!r} cannot be a payload: {e}.", "Name a smaller file.") from None
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be read: {client_errors.said(e)}.", "Check the name of the file."
        ) from None
