"""The context of a running command, which chooses its connection: lab, attached NATS or --server.

Connections outside the lab are plain nats-py clients: nothing is traced or drawn for them.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import TYPE_CHECKING, Any

from nats.aio.client import Client

from natslab._util.escaping import one_line
from natslab._util.listeners import Listeners
from natslab._util.redaction import MASK, mask_spans, redact
from natslab._util.secret_detection import (
    VARIABLE_FLAGS,
    VARIABLE_NAME,
    classify_name,
    find_in_arguments,
    find_in_variable,
    split_variable,
)
from natslab._util.text import join_names, redact_urls
from natslab._util.user_secrets import Secrets
from natslab.clients import external, nats_py
from natslab.clients.address import Address, parse_addresses, without_credentials
from natslab.clients.connection import BaseClient
from natslab.clients.external import Credentials, ExternalClient
from natslab.clients.jsapi import PREFIX, Api, JetStreamError
from natslab.clients.tls import client_context
from natslab.clients.tls_errors import SILENT_HINT
from natslab.commands.common import client_errors, locations, login_files, shell_words, stored_context
from natslab.commands.common.server_names import resolve_server
from natslab.errors import ClientError, CommandError, LabError, NatslabError, ServerError, Timeout
from natslab.loop import loop
from natslab.runtime.session import current_session
from natslab.servers.cluster.names import NameTranslator
from natslab.servers.cluster.reachability import best_connected, link_states, reachable_from, server_states

if TYPE_CHECKING:
    from natslab.runtime.attached import Attached
    from natslab.runtime.lab import Lab

_TLS_FILES = ("tlsca", "tlscert", "tlskey")
_CONNECTION_FLAGS = (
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
_DEDICATED_FLAGS = ("on", "inbox_prefix", "token", "tlsfirst", "tls_first")
_ELECTION_TIMEOUT = 12.0  # seconds; measured 3 to 11
_VALUE = r"""((?:'[^']*'|"(?:\\.|[^"\\])*"|[“‘][^”’]{0,999}[”’]|\\.|\S)+)"""
_FLAG = re.compile(rf"(?<!\S)(-[\w.-]+)(?:=|\s+)(?={_VALUE})")
_PUBLIC_FLAGS = ("--bearer", "--signing-key")  # of `auth`: a switch, and a role or public key
_LOCATION_FLAG = re.compile(r"(--(?:system-)?(?:creds|nkey)(?:=|\s+))" + _VALUE)
_URL_FLAG = re.compile(
    r"((?<!\S)(?:-s|--server|--system|--socks-proxy|^%?natslab\s+(?:attach|doctor|metrics))(?:=|\s+))"
    + _VALUE
)


def mask_credentials(line: str) -> str:
    """Return a command line with passwords, tokens, seeds, JWTs and credentials in URLs masked."""
    if has_program := re.search(
        r"\b(?:program\s+add|explore|challenge\s+check)\s|\s--(?:command|translate)\b", line
    ):
        line = _mask_program_secrets(line)
    line = redact_urls(_LOCATION_FLAG.sub(_mask_location, _URL_FLAG.sub(_mask_urls, line)))
    if has_program and re.match(r"%*natslab (?:program|explore)\s", line):  # they have no login flags
        return line
    flags = (m for m in _FLAG.finditer(line) if classify_name(m[1]) == "secret" or m[1].endswith("-seed"))
    return mask_spans(line, (flag.span(2) for flag in flags if flag[1] not in _PUBLIC_FLAGS))


def _mask_program_secrets(line: str) -> str:
    """Return a command that starts a program without the secrets in its variables and arguments."""
    try:
        words = shell_words.split(line)
    except CommandError:
        return line.partition(" --")[0]
    masked, secrets = list(words), Secrets()
    for index, secret in find_in_arguments(words):
        # Inside a shell command, quotes may interrupt it.
        masked[index] = masked[index].replace(secret, MASK) if secret in words[index] else MASK
        secrets.add(*[secret] * (words[index - 1] != "--secret"))
    variables = {}
    for index, word in enumerate(words[: words.index("--")] if "--" in words else words):
        flag, _, text = word.partition("=") if word.startswith("--") else (words[index - 1], "", word)
        if flag in VARIABLE_FLAGS and text:
            variables[index] = flag, text
    for index, (flag, text) in variables.items():
        name, value = split_variable(flag, text)
        value = value or os.environ.get(name, "")
        found = [value] * (("--secret", name) in variables.values()) + find_in_variable(name, value)
        secrets.add(*found)
        if not name or (name == text and not VARIABLE_NAME.fullmatch(name)):
            masked[index] = words[index].removesuffix(text) + MASK
        elif found and name != text:
            masked[index] = f"{words[index].removesuffix(text)}{name}={MASK}"
    start = next((index for index, word in enumerate(words) if word.startswith("-")), len(words))
    masked[start:] = map(secrets.mask, masked[start:])
    return line if masked == words else " ".join(map(shell_words.shell_quote, masked))


def _mask_urls(match: re.Match[str]) -> str:
    """Return a matched flag and its URLs, with any credentials in them replaced by "****"."""
    flag, value = match.groups()
    quote = value[0] if value[0] in "'\"" else ""
    return (
        flag + quote + without_credentials(value.removeprefix(quote), "****@") if "@" in value else match[0]
    )


def _mask_location(match: re.Match[str]) -> str:
    """Return a matched --creds or --nkey flag with embedded content masked; file names are kept."""
    flag, value = match.groups()
    return flag + (MASK if locations.scheme_of(value.strip("'\"")) == "data" else redact(value))


@contextlib.asynccontextmanager
async def _closing(client: Client) -> AsyncIterator[Client]:
    """Yield the client, and close it on exit, even when cancelled. Errors on closing are ignored."""
    try:
        yield client
    finally:
        with contextlib.suppress(Exception):
            await asyncio.shield(client.close())


class Context:
    """The state of one running command: its text, its flag values, and the connections it may use.

    The common flags in `common` can also be read as attributes, such as `context.js_domain`.
    """

    def __init__(self, text: str, path: str, common: dict[str, Any], body: str | None) -> None:
        self.session = current_session()
        self.text = text
        self.raw_text = text  # as typed, before {=expr} is evaluated
        self.path = path
        self.body = body
        self.common = common
        self.variables = self.session.variables()  # for Python in the cell body
        self.trace: list[str] = []  # API requests and replies
        self.notes: list[str] = []  # added to the command's result
        self.problems: list[str] = []  # damaged input that was skipped; sets the exit status
        self.warnings: list[str] = []  # shown with the result, also with --quiet
        self.values: dict[str, Any] = {}  # the command's arguments and own flags
        self.explicit: frozenset[str] = frozenset()  # the names of those that the user typed
        self.attached: Attached | None = None  # set if the command targets the attached NATS
        self.make_default_queue: Callable[[], str] = str  # names the group of a subscription without --queue
        self._same_login = False  # it logs in as the attached NATS's observer does
        self._can_share = False  # it can reuse that observer's connection
        self.connected_server = ""  # the server it last connected to
        #: Notified of each connection that the command uses, except those of an attached NATS's observers.
        self.on_connect: Listeners[[BaseClient]] = Listeners()
        #: Describes what has been received so far, for the error when the server goes down.
        self.describe_received: Callable[[], str] = str
        #: Called repeatedly with what a slow command is waiting for; an interactive frontend shows it.
        self.show_progress: Callable[[str], None] = lambda status: None

    def __getattr__(self, name: str) -> Any:
        """Return the value of the common flag `name`. Raises AttributeError if there is none."""
        common = self.__dict__.get("common", {})
        if name in common:
            return common[name]
        raise AttributeError(name)

    @property
    def timeout(self) -> float:
        """Seconds to wait for a reply (--timeout): 5 by default, and at least 0.001."""
        return max(0.001, float(self.common.get("timeout") or 5.0))

    @property
    def election_timeout(self) -> float:
        """Seconds to wait for a leader election: at least 12, but just `timeout` if the lab has no quorum."""
        if not self.is_external:
            fleet = self.lab.fleet
            state_of, links = server_states(fleet), link_states(fleet)
            origin = str(self.common.get("on") or self.connected_server or best_connected(fleet))
            voters = set(fleet.topology.meta_group_of(origin) if origin in state_of else ())
            if len(reachable_from(origin, state_of, links) & voters) <= len(voters) // 2:
                return self.timeout
        return max(self.timeout, _ELECTION_TIMEOUT)

    @property
    def has_attached_login(self) -> bool:
        """Whether the command logs in with the credentials that the attached NATS was given."""
        return self._same_login

    @property
    def tracing(self) -> bool:
        """Whether API requests and replies are to be shown (--trace)."""
        return bool(self.common.get("trace"))

    @property
    def lab(self) -> Lab:
        """The session's lab. Raises LabError if there is none."""
        return self.session.require_lab()

    def require_target(self) -> None:
        """Raise LabError if the command has nowhere to connect. Call it before running the user's code.

        A magic then starts a lab, and runs the command again.
        """
        if not self.is_external:
            self.session.require_lab()

    @property
    def lab_user(self) -> str:
        """The lab user named by --user, if no other address or credential flag is given; else ""."""
        only_user = [
            name for name in _CONNECTION_FLAGS if self.common.get(name) and name not in _TLS_FILES
        ] == ["user"]
        exists = (
            only_user
            and self.session.lab is not None
            and self.common["user"] in self.session.lab.fleet.accounts.users
        )
        return str(self.common["user"]) if exists and self.path != "natslab attach" else ""

    @property
    def lab_token(self) -> str:
        """The --token for the lab's auth callout, if no address or other credential is given; else ""."""
        only_token = [
            name for name in _CONNECTION_FLAGS if self.common.get(name) and name not in _TLS_FILES
        ] == ["token"]
        has_callout = (
            only_token and self.session.lab is not None and self.session.lab.fleet.callout is not None
        )
        return str(self.common["token"]) if has_callout and self.path != "natslab attach" else ""

    def lab_login(self, server: str | None = None) -> dict[str, Any]:
        """Return the connection options for the lab, as the command's user or token ("app" by default).

        `server` names the lab server to connect to.
        """
        login = self.lab.fleet.login(self.lab_user or "app", server)
        return login | {"user": None, "password": None, "token": self.lab_token} if self.lab_token else login

    @property
    def may_be_attached(self) -> bool:
        """Whether the target may be an attached NATS, where -f only confirms that it may be changed."""
        return bool(self.attached or (self.is_external and self.session.attached))

    @property
    def is_external(self) -> bool:
        """Whether the command does not use the lab's clients.

        That is the case for an attached NATS, an --archive, and an address or credentials that natslab does
        not manage.
        """
        if self.values.get("archive") or self.attached is not None:
            return True
        if self.lab_user or self.lab_token or not any(self.common.get(name) for name in _CONNECTION_FLAGS):
            return False
        only_server = self.path != "natslab attach" and not any(
            self.common.get(name) for name in _CONNECTION_FLAGS[1:]
        )
        return not (only_server and self._lab_server_at(self.common["server_url"]) is not None)

    @property
    def account_names(self) -> NameTranslator:
        """The translator from an operator-mode lab's public keys to names; empty for other targets."""
        other_server = self.is_external and self.common.get("server_url")
        return NameTranslator() if self.session.lab is None or other_server else self.session.lab.fleet.names

    @property
    def target_name(self) -> str:
        """The target for messages: the attached NATS's name, a URL, a server, "the lab" or "the server"."""
        if self.attached is not None:
            return self.attached.name
        if self.common.get("server_url"):
            return without_credentials(str(self.common["server_url"]))
        with contextlib.suppress(LabError):
            names = list(self.lab.fleet.servers)
            return str(self.common.get("on") or (names[0] if len(names) == 1 else "the lab"))
        return "the server"

    def _lab_server_at(self, url: str) -> str | None:
        """Return the name of the lab server whose URL is exactly `url`, or None."""
        try:
            fleet = self.lab.fleet
        except LabError:
            return None
        return next((name for name in fleet.servers if fleet.url(name) == url), None)

    def resolve_target(self) -> None:
        """Merge the flags of --context and the attached NATS into `common`, and resolve --on to a name.

        Sets `attached` if the command targets the attached NATS. Raises CommandError for flags that conflict
        with the target.
        """
        if self.common.get("context") and not self.common.get("no_context"):
            self.common |= stored_context.load_flags(str(self.common["context"]), self.common)
        remote = self.session.remote
        if (
            remote is not None
            and not self.common.get("server_url")
            and not self.path.startswith("nats context")
        ):
            self._use_attached(remote)
        if self.common.get("on"):
            if self.is_external:
                raise CommandError("--on and --server cannot be used together.", "Use only one of them.")
            self.common["on"] = resolve_server(self.common["on"], self.lab).name

    def _use_attached(self, attached: Attached) -> None:
        """Target the attached NATS: add its address and credentials to `common`, unless flags override them.

        Sets `attached`, and records whether its login and connection can be reused. Raises LabError if it has
        been detached, and CommandError for --on.
        """
        if attached.tape.over:
            raise LabError(
                f"natslab is no longer attached to {attached.name}.",
                "To attach to it again, run: %natslab attach",
            )
        if self.common.get("on"):
            raise CommandError(
                f"--on can only select a lab server, but the current target, {attached.name}, is an "
                "external system.",
                "Omit --on.",
            )
        explicit = {
            name
            for name in (*_CONNECTION_FLAGS, "inbox_prefix", "as_name", "connection_name")
            if self.common.get(name)
        }
        login_flags = {
            login_files.LITERAL_USER,
            *(name for kind in stored_context.LOGIN_FLAGS for name in kind),
        }
        flags = dict(attached.flags)
        if not attached.survey.observers:  # a monitoring port has no login to share
            self.attached, self.common["server_url"] = attached, attached.flags["server_url"]
            return
        if explicit & login_flags:
            flags = {name: value for name, value in flags.items() if name not in login_flags}
            flags["server_url"] = without_credentials(flags["server_url"])
        self.common |= {name: value for name, value in flags.items() if not self.common.get(name)}
        self.attached, self._can_share = attached, not explicit
        self._same_login = not explicit & login_flags

    @contextlib.asynccontextmanager
    async def _borrow(self, client: Client) -> AsyncIterator[Client]:
        """Yield an observer's connection to the attached NATS, leaving it open afterwards.

        A timeout is replaced by any error the server sent meanwhile, because a refusal looks like silence.
        Raises ClientError if the client is disconnected. Also sets `connected_server`.
        """
        if not client.is_connected:
            raise ClientError(
                f"The connection to {self.target_name} was lost.",
                "To check whether the connection has been restored, run: %natslab status",
            )
        before = client.last_error
        try:
            yield self._note_server(client)
        except (Timeout, TimeoutError) as e:
            raise (new_error_since(client, before) or e) from None

    def spawn(self, work: Awaitable[object]) -> asyncio.Task[Any]:
        """Start a background task that keeps this command's session and target; call it on natslab's loop."""
        return loop().spawn(self.session.bind(self.session.remote, work))

    def client_name(self, default: str) -> str:
        """Return the connection name from --as or --connection-name, or else `default`.

        Raises CommandError if it is unprintable or longer than 100 characters.
        """
        chosen = self.common.get("as_name") or self.common.get("connection_name") or default
        if not chosen.isprintable() or len(chosen) > 100:
            raise CommandError(
                "The connection name is too long or contains unprintable characters.",
                "Use at most 100 printable characters, for example: --as audit",
            )
        return str(chosen)

    @contextlib.asynccontextmanager
    async def client(self, default: str = "you", *, named: bool = True) -> AsyncIterator[Client]:
        """Yield a connection for the command, named by --as or else `default`.

        It is the lab's shared client of that name, the attached NATS's connection, or, if the flags require
        one, a new connection that is closed on exit. `named=False` ignores --as, for a command in which that
        flag names the job that it starts. Sets `connected_server`, and notifies `on_connect` unless the
        connection is the attached NATS's. Raises ServerError if the lab's servers are down.
        """
        if default == "you":
            default = self.lab_user or default
        name = self.client_name(default) if named else default
        if self.attached is not None and self._can_share:
            async with self._borrow(self.attached.survey.observers[-1].client) as shared:
                yield shared
        elif self.is_external or self.lab_user or any(map(self.common.get, _DEDICATED_FLAGS)):
            async with _closing(await self.connect(name)) as dedicated:
                yield self._note_server(dedicated)
        else:
            self.require_running()
            async with asyncio.timeout(self.timeout):
                lab_client = await self.lab.client(name)
            if lab_client.locked_out:
                await self.lab.reconnected(1.0)  # the certificate may have just been fixed
            if error := lab_client.locked_out:
                raise error
            self.on_connect.notify(lab_client)
            yield self._note_server(lab_client)

    def _note_server(self, client: Client) -> Client:
        """Store the name of the client's server in `connected_server`, and return the client."""
        self.connected_server = str(nats_py.server_info(client).get("server_name", ""))
        return client

    @contextlib.asynccontextmanager
    async def jetstream(self, default: str = "you", *, named: bool = True) -> AsyncIterator[Api]:
        """Yield a JetStream API client over the connection that `client` provides."""
        async with self.client(default, named=named) as client:
            yield self.make_api(client)

    def make_api(self, client: Client) -> Api:
        """Return a JetStream API client over `client`, with the command's domain, timeout and --trace."""
        prefix = (self.common.get("js_api_prefix") or "").rstrip(".")
        domain = self.common.get("js_domain") or self.common.get("domain")
        return Api(
            client,
            prefix or (f"$JS.{domain}.API" if domain else PREFIX),
            self.timeout,
            self.trace_callback(),
            self._is_transient,
        )

    def _is_transient(self, error: JetStreamError) -> bool:
        """Return whether a JetStream error is worth a retry: no leader or peer yet, in a healthy lab."""
        peer_offline = error.code == 10005 and "offline" in error.description
        if not (peer_offline or error.code in (10008, 10009)) or self.is_external:
            return False
        fleet = self.lab.fleet
        state_of = server_states(fleet)
        return len(reachable_from(best_connected(fleet), state_of, link_states(fleet))) == len(state_of)

    def trace_callback(self) -> Callable[[str, bytes, bytes], None] | None:
        """Return the callback that records API requests and replies for --trace, or None without it."""
        return self._record_exchange if self.tracing else None

    def _record_exchange(self, subject: str, request: bytes, reply: bytes) -> None:
        """Append an API request's subject and body, and its reply, to `trace`."""
        self.trace += [f">>> {subject}", *([one_line(request)] if request else []), f"<<< {one_line(reply)}"]

    async def connect(self, name: str, **options: Any) -> Client:
        """Open a new connection called `name`, notify `on_connect`, and return it. The caller closes it."""
        client = await self._connect(name, **options)
        self.on_connect.notify(client)
        return client

    async def _connect(self, name: str, **options: Any) -> BaseClient:
        """Open and return a new connection to the command's target; `options` are passed to the client.

        With the attached NATS's credentials, the client checks each publish against that login's permissions.
        Raises ServerError if the lab's servers are down.
        """
        if self.common.get("inbox_prefix"):
            options["inbox_prefix"] = _check_inbox_prefix(self.common["inbox_prefix"])
        if self.is_external:
            client = await self._connect_external(name, **options)
            if self.attached is not None and self._same_login:
                client.permit = self.attached.survey.observers[-1].require_publish
            return client
        self.require_running()
        lab = self.lab
        on = self.common.get("on") or self._lab_server_at(self.common.get("server_url") or "")
        login = self.lab_login(on) | self.tls_options()
        async with asyncio.timeout(self.timeout):
            return await lab.hub.connect(name, login, **options)

    @contextlib.asynccontextmanager
    async def system(self) -> AsyncIterator[Client]:
        """Yield a system account connection: the lab's, the attached NATS's, or a new one from the flags.

        A shared one sets `connected_server`; a new one is passed to `on_connect`, and closed on exit. Raises
        ClientError if the NATS was attached without the system account.
        """
        if self.attached is not None and self._same_login:
            if (observer := self.attached.survey.system) is None:
                raise ClientError(
                    f"This command needs the system account, but {self.target_name} was attached without "
                    "system account credentials.",
                    "Attach again, and supply those credentials with --system CONTEXT.",
                )
            async with self._borrow(observer.client) as shared:
                yield shared
        elif self.is_external or self.lab_token or self.lab_user not in ("", "sys"):
            async with _closing(await self.connect("natslab")) as dedicated:
                yield dedicated
        else:
            self.require_running()
            async with asyncio.timeout(self.timeout):
                lab_client = await self.lab.fleet.system_client(
                    self.common.get("on") or best_connected(self.lab.fleet)
                )
            yield self._note_server(lab_client)

    def require_running(self) -> None:
        """Raise ServerError if the --on server is down, or without --on if all lab servers are."""
        servers = self.lab.fleet.servers
        on = self.common.get("on")
        used = [servers[on]] if on in servers else list(servers.values())
        if used and all(s.state == "down" for s in used):
            names, pronoun = join_names(s.name for s in used), "it" if len(used) == 1 else "them"
            voters = [s for s in used if s.name in self.lab.fleet.topology.meta_members] or used
            restarts = "; ".join(f"%natslab restart {s.name}" for s in voters[: len(voters) // 2 + 1])
            raise ServerError(
                f"{names} {'is' if len(used) == 1 else 'are'} down.",
                f"To start {pronoun} again, run: {restarts}",
            )

    def explain_outage(self) -> NatslabError | None:
        """Return an error saying that the command's lab or server is down or frozen, or None if not.

        Its message includes what the command has received so far.
        """
        error = self._outage_error()
        if error is not None and (received := self.describe_received()):
            error.what = f"{error.what} {received}"
            error.args = (error.what, error.hint)
        return error

    def _outage_error(self) -> NatslabError | None:
        """Return an error if the lab has stopped or every server the command may use is down or frozen.

        Returns None otherwise, and for an external target.
        """
        try:
            servers = self.lab.fleet.servers
        except LabError as e:
            return (
                None
                if self.is_external
                else LabError("The lab stopped while the command was running.", e.hint)
            )
        if self.is_external:
            return None
        on = self.common.get("on")
        used = [servers[on]] if on in servers else list(servers.values())
        if len(used) > 1 and any(server.state not in ("down", "frozen") for server in used):
            return None  # the other servers continue; see unreachable.py
        for server in used:
            if server.state == "down":
                return ServerError(
                    f"The server {server.name} went down.",
                    f"To start it again, run: %natslab restart {server.name}",
                )
            if server.state == "frozen":
                return ServerError(
                    f"The server {server.name} is frozen and is not responding.",
                    f"To resume it, run `%natslab thaw {server.name}`. It may then process any requests "
                    "that were already sent.",
                )
        return None

    def addresses(self) -> list[Address]:
        """Return the addresses that --server names, or else those of the lab's servers (with --on, one).

        Raises NatslabError for an invalid URL, or if the lab's servers are down.
        """
        if self.attached is not None:
            self.attached.require_login()
        if urls := self.common.get("server_url"):
            if any(map(self.common.get, stored_context.SHADOWED_BY_URL)) and self._lab_server_at(urls):
                urls = without_credentials(urls)  # lab.url contains the default user, whoever connects
            return parse_addresses(str(urls))
        self.require_running()
        on, servers = self.common.get("on"), self.lab.fleet.servers.values()
        return [Address("nats", "127.0.0.1", s.port) for s in servers if not on or s.name == on]

    async def _connect_external(self, name: str, **options: Any) -> ExternalClient:
        """Return a connection to the first server that accepts one, or raise the most informative error."""
        addresses, credentials = self.addresses(), self.credentials()
        options = {"name": name, **self.tls_options(), **options}
        proxy, timeout = str(self.common.get("socks_proxy") or ""), min(self.timeout, 5.0)
        errors: list[tuple[bool, NatslabError]] = []
        for index, address in enumerate(addresses):
            fallbacks = addresses[index + 1 :] + addresses[:index] if options.get("allow_reconnect") else []
            try:
                return await external.connect(
                    [address, *fallbacks], credentials, timeout=timeout, proxy=proxy, **options
                )
            except Exception as error:
                unreachable = isinstance(error, ConnectionRefusedError | TimeoutError)
                errors.append((unreachable, self._connect_error(error, address, options, timeout)))
        raise min(errors, key=lambda entry: entry[0])[1]

    def _connect_error(
        self, error: Exception, address: Address, options: dict[str, Any], timeout: float
    ) -> NatslabError:
        """Return the NatslabError that explains why connecting to `address` failed."""
        server = address.url
        if isinstance(error, ImportError):
            return ClientError(
                f"{server} is a WebSocket address, and WebSocket connections require the aiohttp package.",
                "To install the package, run: pip install aiohttp",
            )
        if isinstance(error, ssl.SSLError) and not self.common.get("server_url"):
            server = self.target_name
        result = client_errors.translate_error(error, action="Connecting", server=server, timeout=timeout)
        uses_tls = address.secure or "tls" in options
        if isinstance(error, TimeoutError) and uses_tls and "tls_handshake_first" not in options:
            return Timeout(result.what, SILENT_HINT)
        return result

    def credentials(self) -> Credentials:
        """Read the credentials that the flags name; those in a URL are not included. Raises NatslabError.

        Warns about each credential flag that is not used.
        """
        in_url = bool(self.common.get("server_url")) and all(address.userinfo for address in self.addresses())
        return login_files.from_flags(self.common, in_url)

    def tls_options(self) -> dict[str, Any]:
        """Return nats-py's TLS options from the flags; {} without TLS. The lab's files are its defaults.

        The keys are "tls" (an SSLContext) and "tls_handshake_first". Raises NatslabError for an unusable
        file.
        """
        flags = self.common
        ca, cert, key = (locations.file_path(flags[f], f) if flags.get(f) else None for f in _TLS_FILES)
        options: dict[str, Any] = {}
        url = flags.get("server_url")
        if (
            self.session.lab
            and (lab_certs := self.session.lab.fleet.certificates)
            and (not url or self._lab_server_at(url))
        ):
            login = self.lab_login(flags.get("on") or self._lab_server_at(url or ""))
            options = {key: value for key, value in login.items() if key.startswith("tls")}
            ca = ca or (lab_certs.ca if cert else None)
        if ca or cert or key:
            options["tls"] = client_context(ca, cert, key)
        if flags.get("tlsfirst") or flags.get("tls_first"):
            options["tls_handshake_first"] = True
        return options


def _check_inbox_prefix(text: str) -> str:
    """Return an --inbox-prefix without trailing dots. Raises NatslabError if it is not a literal subject."""
    from natslab.clients.subject import check_subject

    check_subject(text.rstrip("."))
    if "*" in text or ">" in text:
        raise CommandError(
            f"The inbox prefix {text!r} contains a wildcard.",
            "Use a literal subject, for example: --inbox-prefix _INBOX_joe",
        )
    return text.rstrip(".")


def new_error_since(client: Client, before: BaseException | None) -> BaseException | None:
    """Return the client's last error, or None if it has none or it is still `before`."""
    last = client.last_error
    return last if last is not None and last is not before else None
