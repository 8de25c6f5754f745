"""Which connection a line uses: the lab's own clients, those of an attached NATS, or what --server says.

Connections elsewhere are plain nats-py: nothing is traced or drawn there.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import TYPE_CHECKING, Any

from nats.aio.client import Client

from natslab._util.listeners import Listeners
from natslab._util.redaction import MASK, hidden
from natslab._util.text import listed, without_userinfo
from natslab.clients import external
from natslab.clients.address import Address, parse_addresses, without_credentials
from natslab.clients.connection import Plain
from natslab.clients.external import Credentials, Guest
from natslab.clients.jsapi import PREFIX, Api, JetStreamError
from natslab.clients.tls import client_context
from natslab.clients.tls_errors import SILENT
from natslab.commands.common import client_errors, locations, login_files, stored_context
from natslab.commands.common.results import one_line
from natslab.commands.common.server_names import place
from natslab.errors import ClientError, CommandError, LabError, NatslabError, ServerError, Timeout
from natslab.loop import loop
from natslab.servers.cluster.names import Names
from natslab.servers.cluster.reachability import middle, reached, states, wires
from natslab.session import current_session

if TYPE_CHECKING:
    from natslab.attached import Attached
    from natslab.lab import Lab

_TLS_FILES = ("tlsca", "tlscert", "tlskey")
_ELSEWHERE = (
    "server_url",
    "socks_proxy",
    "user",
    "password",
    "token",
    "creds",
    "nkey",
    "jwt",
    "seed",
    *_TLS_FILES,
)
#: Flags that the shared clients of a lab cannot honour.
_OWN_CONNECTION = ("on", "inbox_prefix", "token", "tlsfirst", "tls_first")
_ELECTION = 12.0  # seconds; measured 3 to 11
_VALUE = r"""('[^']*'|"[^"]*"|\S+)"""
_SECRET_FLAG = re.compile(r"(--(?:system-)?(?:password|token|seed|jwt)(?:=|\s+))" + _VALUE)
_LOCATION_FLAG = re.compile(r"(--(?:system-)?(?:creds|nkey)(?:=|\s+))" + _VALUE)
_URL_FLAG = re.compile(
    r"((?<!\S)(?:-s|--server|--system|--socks-proxy|^%?natslab\s+(?:attach|doctor|metrics))(?:=|\s+))"
    + _VALUE
)


def masked(line: str) -> str:
    """The line without the credentials in it."""
    line = _LOCATION_FLAG.sub(_masked_location, _URL_FLAG.sub(_masked_urls, line))
    return _SECRET_FLAG.sub(r"\1****", without_userinfo(line))


def _masked_urls(match: re.Match[str]) -> str:
    flag, value = match.groups()
    quote = value[0] if value[0] in "'\"" else ""
    return (
        flag + quote + without_credentials(value.removeprefix(quote), "****@") if "@" in value else match[0]
    )


def _masked_location(match: re.Match[str]) -> str:
    """Keep the name of a file or variable, and mask embedded content."""
    flag, value = match.groups()
    return flag + (MASK if locations.scheme_of(value.strip("'\"")) == "data" else hidden(value))


@contextlib.asynccontextmanager
async def _closed_after(client: Client) -> AsyncIterator[Client]:
    try:
        yield client
    finally:
        with contextlib.suppress(Exception):
            await asyncio.shield(client.close())


class Context:
    """One line under way: what was typed, and the connections it may use."""

    def __init__(self, text: str, path: str, common: dict[str, Any], body: str | None) -> None:
        self.session = current_session()
        self.text = text
        self.typed = text  # with its {=expr} as they stand
        self.path = path
        self.body = body
        self.common = common
        self.names = self.session.variables()  # what Python in the cell body may use
        self.trace: list[str] = []  # API requests and replies
        self.notes: list[str] = []  # added to the command's result
        self.problems: list[str] = []  # damaged input that was skipped; reported, and fails a terminal
        self.warnings: list[str] = []  # shown with the result, also with --quiet
        self.values: dict[str, Any] = {}  # what the verb's arguments and flags say
        self.given: frozenset[str] = frozenset()  # those of them that the line gives
        self.attached: Attached | None = None  # where the line goes, if there
        self._same_login = False  # as that which watches there
        self._shares = False  # it can use the connections that watch there
        self.place = ""  # the server that its connection was with, once there was one
        #: Told of each connection that the line takes, but not of those that watch an attached NATS.
        self.connected: Listeners[[Plain]] = Listeners()
        #: What had come so far, in a sentence, for the error when the server goes away.
        self.came: Callable[[], str] = str
        #: Told what a long line waits for, again and again; a person who looks on sees it.
        self.waits: Callable[[str], None] = lambda what: None

    def __getattr__(self, name: str) -> Any:
        common = self.__dict__.get("common", {})
        if name in common:
            return common[name]
        raise AttributeError(name)

    @property
    def timeout(self) -> float:
        """Seconds to wait for an answer."""
        return max(0.001, float(self.common.get("timeout") or 5.0))

    @property
    def election(self) -> float:
        """Seconds to wait until servers have elected somebody: not where too few are there to elect."""
        if not self.elsewhere:
            fleet = self.lab.fleet
            known, between = states(fleet), wires(fleet)
            here = str(self.common.get("on") or self.place or middle(fleet))
            if len(reached(here, known, between)) <= len(known) // 2:
                return self.timeout
        return max(self.timeout, _ELECTION)

    @property
    def has_attached_login(self) -> bool:
        """Whether the command logs in with the credentials that the attached NATS was given."""
        return self._same_login

    @property
    def trace_on(self) -> bool:
        """Whether API requests and replies are to be shown (--trace)."""
        return bool(self.common.get("trace"))

    @property
    def lab(self) -> Lab:
        """The lab of this kernel. Raises LabError when there is none."""
        return self.session.require_lab()

    @property
    def lab_user(self) -> str:
        """The user of the lab that --user names, when the line says no more of its login; else ""."""
        alone = [name for name in _ELSEWHERE if self.common.get(name) and name not in _TLS_FILES] == ["user"]
        known = (
            alone
            and self.session.lab is not None
            and self.common["user"] in self.session.lab.fleet.accounts.users
        )
        return str(self.common["user"]) if known and self.path != "natslab attach" else ""

    @property
    def lab_token(self) -> str:
        """The --token for the lab's auth callout, when the line says no more of its login; else ""."""
        alone = [name for name in _ELSEWHERE if self.common.get(name) and name not in _TLS_FILES] == ["token"]
        asked = alone and self.session.lab is not None and self.session.lab.fleet.callout is not None
        return str(self.common["token"]) if asked and self.path != "natslab attach" else ""

    def lab_login(self, server: str | None = None) -> dict[str, Any]:
        """How the line logs in at the lab, as `Fleet.login`."""
        login = self.lab.fleet.login(self.lab_user or "app", server)
        return login | {"user": None, "password": None, "token": self.lab_token} if self.lab_token else login

    @property
    def elsewhere(self) -> bool:
        """Whether the line is not about the lab: it says where to connect, as whom, or what file to read."""
        if self.values.get("archive") or self.attached is not None:
            return True
        if self.lab_user or self.lab_token or not any(self.common.get(name) for name in _ELSEWHERE):
            return False
        only_server = self.path != "natslab attach" and not any(
            self.common.get(name) for name in _ELSEWHERE[1:]
        )
        return not (only_server and self._own_url(self.common["server_url"]) is not None)

    @property
    def accounts(self) -> Names:
        """The names of accounts and users for the keys that a lab in operator mode knows them by."""
        away = self.elsewhere and self.common.get("server_url")
        return Names() if self.session.lab is None or away else self.session.lab.fleet.names

    @property
    def where(self) -> str:
        """The place, for a sentence."""
        if self.attached is not None:
            return self.attached.name
        if self.common.get("server_url"):
            return without_credentials(str(self.common["server_url"]))
        with contextlib.suppress(LabError):
            names = list(self.lab.fleet.servers)
            return str(self.common.get("on") or (names[0] if len(names) == 1 else "the lab"))
        return "the server"

    def _own_url(self, url: str) -> str | None:
        """The name of the lab's server when the URL is exactly one that the lab gives out."""
        try:
            fleet = self.lab.fleet
        except LabError:
            return None
        return next((name for name in fleet.servers if fleet.url(name) == url), None)

    def check(self) -> None:
        """Take what --context says, and refuse flags that cannot work here. Raises CommandError."""
        if self.common.get("context") and not self.common.get("no_context"):
            self.common |= stored_context.flags_of(str(self.common["context"]), self.common)
        there = self.session.remote
        if (
            there is not None
            and not self.common.get("server_url")
            and not self.path.startswith("nats context")
        ):
            self._go_to(there)
        if self.common.get("on"):
            if self.elsewhere:
                raise CommandError("--on and --server name two places.", "Use one of them.")
            self.common["on"] = place(self.common["on"], self.lab).name

    def _go_to(self, there: Attached) -> None:
        """Take address and login of the attached NATS, but for what the line says itself."""
        if there.tape.over:
            raise LabError(f"{there.name} is no longer attached.", "Attach it again: %natslab attach")
        if self.common.get("on"):
            raise CommandError(f"--on names a server of a lab, and {there.name} is none.", "Leave it out.")
        said = {
            name
            for name in (*_ELSEWHERE, "inbox_prefix", "as_name", "connection_name")
            if self.common.get(name)
        }
        logins = {login_files.LITERAL_USER, *(name for kind in stored_context.LOGINS for name in kind)}
        flags = dict(there.flags)
        if said & logins:
            flags = {name: value for name, value in flags.items() if name not in logins}
            flags["server_url"] = without_credentials(flags["server_url"])
        self.common |= {name: value for name, value in flags.items() if not self.common.get(name)}
        self.attached, self._shares = there, not said
        self._same_login = not said & logins

    @contextlib.asynccontextmanager
    async def _shared(self, client: Client) -> AsyncIterator[Client]:
        """A connection that watches the attached NATS; what is refused there would look like silence."""
        if not client.is_connected:
            raise ClientError(
                f"The connection to {self.where} is lost.", "%natslab status shows when it is back."
            )
        before = client.last_error
        try:
            yield self._at(client)
        except (Timeout, TimeoutError) as e:
            raise (error_after(client, before) or e) from None

    def spawn(self, work: Awaitable[object]) -> asyncio.Task[Any]:
        """Start a background task that keeps this command's session and target; call it on natslab's loop."""
        return loop().spawn(self.session.bind(self.session.remote, work))

    def name(self, default: str) -> str:
        """The connection's name."""
        chosen = self.common.get("as_name") or self.common.get("connection_name") or default
        if not chosen.isprintable() or len(chosen) > 100:
            raise CommandError("That name cannot be used for a connection.", "Use a short name: --as audit")
        return str(chosen)

    @contextlib.asynccontextmanager
    async def client(self, default: str = "you", *, named: bool = True) -> AsyncIterator[Client]:
        """A connection for one command: the lab's client of that name, or one elsewhere, closed after.

        Not `named`: it is called `default` whatever the line says, because the name in the line is that
        of the handle which the command begins.
        """
        if default == "you":
            default = self.lab_user or default
        name = self.name(default) if named else default
        if self.attached is not None and self._shares:
            async with self._shared(self.attached.survey.observers[-1].client) as shared:
                yield shared
        elif self.elsewhere or self.lab_user or any(map(self.common.get, _OWN_CONNECTION)):
            async with _closed_after(await self.open(name)) as made:
                yield self._at(made)
        else:
            self.alive()
            async with asyncio.timeout(self.timeout):
                kept = await self.lab.client(name)
            if kept.locked_out:
                await self.lab.reconnected(1.0)  # the certificate may have been mended just now
            if error := kept.locked_out:
                raise error
            self.connected.notify(kept)
            yield self._at(kept)

    def _at(self, client: Client) -> Client:
        """The client; with which server it is connected is known from now on."""
        self.place = str(getattr(client, "_server_info", {}).get("server_name", ""))
        return client

    @contextlib.asynccontextmanager
    async def jetstream(self, default: str = "you", *, named: bool = True) -> AsyncIterator[Api]:
        """The JetStream API over the connection of this line, as `client`; --trace shows what passes."""
        async with self.client(default, named=named) as client:
            yield self.api(client)

    def api(self, client: Client) -> Api:
        """The same over that connection."""
        prefix = (self.common.get("js_api_prefix") or "").rstrip(".")
        domain = self.common.get("js_domain") or self.common.get("domain")
        return Api(
            client,
            prefix or (f"$JS.{domain}.API" if domain else PREFIX),
            self.timeout,
            self.heard(),
            self._passes,
        )

    def _passes(self, error: JetStreamError) -> bool:
        """Whether JetStream refuses only for a moment: all servers are there, and agree soon."""
        unseen = error.code == 10005 and "offline" in error.description
        if not (unseen or error.code in (10008, 10009)) or self.elsewhere:
            return False
        fleet = self.lab.fleet
        known = states(fleet)
        return len(reached(middle(fleet), known, wires(fleet))) == len(known)

    def heard(self) -> Callable[[str, bytes, bytes], None] | None:
        """What is told of each exchange with the API, with --trace."""
        return self._passed if self.trace_on else None

    def _passed(self, subject: str, request: bytes, answer: bytes) -> None:
        self.trace += [f">>> {subject}", *([one_line(request)] if request else []), f"<<< {one_line(answer)}"]

    async def open(self, name: str, **options: Any) -> Client:
        """A connection of its own called `name`."""
        client = await self._open(name, **options)
        self.connected.notify(client)
        return client

    async def _open(self, name: str, **options: Any) -> Plain:
        if self.common.get("inbox_prefix"):
            options["inbox_prefix"] = _inbox_prefix(self.common["inbox_prefix"])
        if self.elsewhere:
            client = await self._foreign(name, **options)
            if self.attached is not None and self._same_login:
                client.permit = self.attached.survey.observers[-1].permit
            return client
        self.alive()
        lab = self.lab
        login = self.lab_login() | self.tls_options()
        on = self.common.get("on") or self._own_url(self.common.get("server_url") or "")
        if on:
            login = {**login, "servers": [f"nats://127.0.0.1:{lab.fleet.servers[on].port}"]}
        async with asyncio.timeout(self.timeout):
            return await lab.hub.connect(name, login, **options)

    @contextlib.asynccontextmanager
    async def system(self) -> AsyncIterator[Client]:
        """A connection to the system account: the lab's, or the one that the flags name."""
        if self.attached is not None and self._same_login:
            if (observer := self.attached.survey.system) is None:
                raise ClientError(
                    f"That needs the system account, and {self.where} is attached without it.",
                    "Attach again with a second login: --system CONTEXT",
                )
            async with self._shared(observer.client) as shared:
                yield shared
        elif self.elsewhere or self.lab_token or self.lab_user not in ("", "sys"):
            async with _closed_after(await self.open("natslab")) as made:
                yield made
        else:
            self.alive()
            async with asyncio.timeout(self.timeout):
                kept = await self.lab.fleet.system(self.common.get("on") or middle(self.lab.fleet))
            yield self._at(kept)

    def alive(self) -> None:
        """Raise ServerError when the server that would be used is down."""
        servers = self.lab.fleet.servers
        on = self.common.get("on")
        used = [servers[on]] if on in servers else list(servers.values())
        if used and all(s.state == "down" for s in used):
            names, it = listed(s.name for s in used), "it" if len(used) == 1 else "them"
            again = "; ".join(f"%natslab restart {s.name}" for s in used[: len(used) // 2 + 1])
            raise ServerError(
                f"{names} {'is' if len(used) == 1 else 'are'} down.", f"Start {it} again: {again}"
            )

    def trouble(self) -> NatslabError | None:
        """Why the lab does not answer, when it can be known: its server is down or frozen."""
        found = self._trouble()
        if found is not None and (came := self.came()):
            found.what = f"{found.what} {came}"
            found.args = (found.what, found.hint)
        return found

    def _trouble(self) -> NatslabError | None:
        try:
            servers = self.lab.fleet.servers
        except LabError as e:
            return None if self.elsewhere else LabError("The lab went down while the command ran.", e.hint)
        if self.elsewhere:
            return None
        on = self.common.get("on")
        used = [servers[on]] if on in servers else list(servers.values())
        if len(used) > 1 and any(server.state not in ("down", "frozen") for server in used):
            return None  # the others go on; see unreachable.py
        for server in used:
            if server.state == "down":
                return ServerError(
                    f"{server.name} went down.", f"Start it again: %natslab restart {server.name}"
                )
            if server.state == "frozen":
                return ServerError(
                    f"{server.name} is frozen and does not answer.",
                    f"Let it go on: %natslab thaw {server.name}. What was sent may still arrive then.",
                )
        return None

    def addresses(self) -> list[Address]:
        """Return the servers that --server names, or else those of the lab. Raises NatslabError."""
        if urls := self.common.get("server_url"):
            if any(map(self.common.get, stored_context.SHADOWED_BY_URL)) and self._own_url(urls):
                urls = without_credentials(urls)  # lab.url contains the default user, whoever connects
            return parse_addresses(str(urls))
        self.alive()
        on, servers = self.common.get("on"), self.lab.fleet.servers.values()
        return [Address("nats", "127.0.0.1", s.port) for s in servers if not on or s.name == on]

    async def _foreign(self, name: str, **options: Any) -> Guest:
        """Connect to the first server that accepts the connection, or raise the most telling error."""
        addresses, credentials = self.addresses(), self.credentials()
        options = {"name": name, **self.tls_options(), **options}
        proxy, timeout = str(self.common.get("socks_proxy") or ""), min(self.timeout, 5.0)
        errors: list[tuple[bool, NatslabError]] = []
        for index, address in enumerate(addresses):
            others = addresses[index + 1 :] + addresses[:index] if options.get("allow_reconnect") else []
            try:
                return await external.connect(
                    [address, *others], credentials, timeout=timeout, proxy=proxy, **options
                )
            except Exception as error:
                unreachable = isinstance(error, ConnectionRefusedError | TimeoutError)
                errors.append((unreachable, self._connect_error(error, address, options, timeout)))
        raise min(errors, key=lambda entry: entry[0])[1]

    def _connect_error(
        self, error: Exception, address: Address, options: dict[str, Any], timeout: float
    ) -> NatslabError:
        where = address.url
        if isinstance(error, ImportError):
            return ClientError(f"{where} is a WebSocket, which needs aiohttp.", "Run: pip install aiohttp")
        if isinstance(error, ssl.SSLError) and not self.common.get("server_url"):
            where = self.where
        result = client_errors.sentence(error, doing="Connecting", where=where, timeout=timeout)
        uses_tls = address.secure or "tls" in options
        if isinstance(error, TimeoutError) and uses_tls and "tls_handshake_first" not in options:
            return Timeout(result.what, SILENT)
        return result

    def credentials(self) -> Credentials:
        """Read the credentials that the flags name; those in a URL are not included. Raises NatslabError."""
        in_url = bool(self.common.get("server_url")) and all(address.userinfo for address in self.addresses())
        return login_files.from_flags(self.common, in_url)

    def tls_options(self) -> dict[str, Any]:
        """What the flags say about TLS. A line to the lab that names no files takes the lab's."""
        said = self.common
        ca, cert, key = (locations.file_path(said[f], f) if said.get(f) else None for f in _TLS_FILES)
        out: dict[str, Any] = {}
        url = said.get("server_url")
        if (
            self.session.lab
            and (own := self.session.lab.fleet.certificates)
            and (not url or self._own_url(url))
        ):
            out = own.login(self.lab_user or "app")
            ca = ca or (own.ca if cert else None)
        if ca or cert or key:
            out["tls"] = client_context(ca, cert, key)
        if said.get("tlsfirst") or said.get("tls_first"):
            out["tls_handshake_first"] = True
        return out


def _inbox_prefix(text: str) -> str:
    from natslab.clients.subject import check_subject

    check_subject(text.rstrip("."))
    if "*" in text or ">" in text:
        raise CommandError(
            f"The inbox prefix {text!r} holds a wildcard.", "Use plain words: --inbox-prefix _INBOX_joe"
        )
    return text.rstrip(".")


def error_after(client: Client, before: BaseException | None) -> BaseException | None:
    """What the server complained about since `before` was the client's last error."""
    last = client.last_error
    return last if last is not None and last is not before else None
