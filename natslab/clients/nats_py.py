"""The private names of nats-py that natslab uses, and the versions that its features need.

natslab runs on a project's own nats-py, in which any private name may have changed, and an override of a
renamed method would silently never be called. So each feature checks its names, and the parameters of its
methods, at first use; the version only appears in the message. Other packages reach the names only through
the functions here. `%load_ext` imports this module, so it must not import nats-py.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from natslab.errors import ClientError

if TYPE_CHECKING:
    import asyncio
    import ssl

    from nats.aio.client import Client
    from nats.aio.msg import Msg
    from nats.aio.subscription import Subscription
    from nats.js import JetStreamContext

COURSE_RANGE = ">=2.17,<2.18"  # the versions on which everything is tested
#: Double quotes, because Windows' command prompt would take the > and < in single ones for redirections.
INSTALL_COMMAND = f'pip install "nats-py{COURSE_RANGE}"'
_INSTALL_HINT = (
    f"Run `{INSTALL_COMMAND}`, and restart your kernel or program. To keep your project's version, install "
    "natslab in an environment of its own."
)
_CLIENT = "nats.aio.client:Client"
#: The parameters of the private methods that natslab calls or overrides, if they have any. A renamed
#: parameter counts as a change, because it may hold something else.
_PARAMETERS = {
    "_build_message": "sid subject reply data headers",
    "_close": "status do_cbs",
    "_connect_to_server": "s",
    "_default_error_callback": "ex",
    "_flush_pending": "force_flush",
    "_handle_async_reply": "msg",
    "_process_err": "err_msg",
    "_process_info": "info initial_connection",
    "_process_msg": "sid subject reply data headers",
    "_process_op_err": "e",
    "_remove_sub": "sid max_msgs",
    "_request_sub_callback": "msg",
    "_send_ping": "future",
    "_send_publish": "subject reply payload payload_size headers",
    "_send_subscribe": "sub",
    "_send_unsubscribe": "sid limit",
    "_setup_server_pool": "connect_url",
}


class Unsupported(ClientError):
    """The installed version of nats-py does not support a feature."""


@dataclass(frozen=True, eq=False)
class Feature:
    """A part of natslab, with the oldest nats-py that it works on and the private names that it uses.

    `names` maps "MODULE:CLASS", or a module, to names that are separated by spaces.
    """

    title: str
    since: tuple[int, int]
    names: Mapping[str, str]

    @functools.cached_property
    def problem(self) -> str:
        """A sentence on why the installed nats-py does not support the feature; "" if it does."""
        version = importlib.import_module("nats.aio.client").__version__
        changes = (_find_change(owner, names.split()) for owner, names in self.names.items())
        if not (change := next(filter(None, changes), "")):
            return ""
        # A copy of nats-py without its metadata calls itself 0.0.0.
        if (0, 0) < tuple(map(int, re.findall(r"\d+", version)[:2])) < self.since:
            major, minor = self.since
            return f"{self.title} needs nats-py {major}.{minor} or newer, but {version} is installed."
        return f"{self.title} does not work with nats-py {version}, {change}."

    def require(self) -> None:
        """Raise Unsupported unless the installed nats-py supports the feature."""
        if self.problem:
            raise Unsupported(self.problem, _INSTALL_HINT)


def _find_change(owner: str, names: list[str]) -> str:
    """Return a clause on the first of `names` that is missing or has other parameters; "" if none is.

    `owner` is a module, or "MODULE:CLASS". The attributes that a class sets in `__init__` count as its names.
    """
    module, _, class_name = owner.partition(":")
    path = owner.replace(":", ".")
    try:
        target: Any = importlib.import_module(module)
        target = getattr(target, class_name) if class_name else target
        present = {*dir(target), *(target.__init__.__code__.co_names if class_name else ())}
    except (ImportError, AttributeError):
        return f"which has no {path}"
    for name in names:
        if name not in present:
            return f"which has no {path}.{name}"
        function = getattr(target, name, None)
        # A replacement from a tracing library or a test is not nats-py's, and may name its parameters freely.
        if inspect.isfunction(function) and function.__module__.startswith("nats."):
            parameters = [each for each in inspect.signature(function).parameters if each != "self"]
            if parameters != _PARAMETERS.get(name, "").split():
                return f"whose {path}.{name} takes other arguments"
    return ""


#: Kept small, because the fixtures need nothing else until a test runs a command or calls `lab.connect`.
CONNECTIONS = Feature(
    "natslab",
    (2, 6),
    {
        _CLIENT: "_connect_command _current_server _pongs _process_connect_init _process_info _process_pong "
        "_server_info _server_pool _transport",
        "nats.aio.transport:TcpTransport": "_io_writer",
    },
)
CLIENTS = Feature(
    "natslab's own client",
    (2, 6),
    {
        "nats.aio.client": "_default_error_callback",
        _CLIENT: "_attempt_reconnect _build_message _client_id _close _err _flush_pending _flush_queue "
        "_inbox_prefix _max_payload _max_pending_size _pending _pending_data_size _process_err _process_msg "
        "_process_op_err _ps _public_nkey _reading_task _remove_sub _resp_sub_prefix _send_ping "
        "_send_publish _send_subscribe _send_unsubscribe _setup_server_pool _signature_cb _status _subs "
        "_request_sub_callback _user_jwt_cb",
        "nats.aio.msg:Msg": "_client",
        "nats.aio.subscription:Subscription": "_cb _closed _future _id _jsi _max_msgs _pending_bytes_limit "
        "_pending_queue _pending_size _queue _received _subject",
        "nats.aio.transport:TcpTransport": "_io_reader",
    },
)
#: Older versions also trust the addresses in a server's plain-text greeting, and send the credentials there.
EXTERNAL_TLS = Feature(
    "A TLS connection to an external server", (2, 17), {_CLIENT: "_tls_required _transport_encrypted"}
)
SOCKS = Feature("A SOCKS proxy", (2, 17), {_CLIENT: "_connect_to_server _tls_required"})
JETSTREAM = Feature("JetStream in Python", (2, 6), {"nats.js:JetStreamContext": "_nc _prefix _timeout"})
ASYNC_PUBLISH = Feature(
    "publish_async", (2, 8), {"nats.js:JetStreamContext": "_handle_async_reply _publish_async_futures"}
)
SERVICES = Feature(
    "Running a service",
    (2, 9),
    {
        "nats.micro.service:Service": "_name _version",
        "nats.micro.service:Endpoint": "_num_errors _num_requests _processing_time _service",
    },
)

#: The methods of nats-py's client that open a socket (since 2.14), log in and reconnect, for wrappers.
OPEN_SOCKET, LOG_IN, RECONNECT = "_connect_to_server", "_process_connect_init", "_attempt_reconnect"
SET_SERVERS = "_setup_server_pool"  # the first step of `connect`
SEND_MESSAGE = "_send_publish"  # which publishes, requests and acks pass


def server_info(client: Client) -> dict[str, Any]:
    """Return the INFO of the server that a client last connected to; {} if there is none."""
    return client._server_info


def current_server(client: Client) -> Any:
    """Return the entry of a client's server pool that it is connected or connecting to."""
    return client._current_server


def list_servers(client: Client) -> list[Any]:
    """Return the entries of a client's server pool."""
    return list(client._server_pool)


def find_core_socket(client: Any) -> Any:
    """Return the socket of a nats-core client; None if it is disconnected."""
    writer = getattr(getattr(client, "_connection", None), "_writer", None)
    return writer.get_extra_info("socket") if writer is not None else None


def is_last_choice(client: Client, server: Any) -> bool:
    """Return whether all the other servers that a client was given have failed already."""
    return all(other is server or other.discovered or other.reconnects for other in client._server_pool)


def inbox_prefix(client: Client) -> str:
    """Return the prefix of a client's inbox subjects, such as "_INBOX"."""
    return client._inbox_prefix.decode()


def list_subscriptions(client: Client) -> list[Subscription]:
    """Return a client's open subscriptions."""
    return list(client._subs.values())


def is_reply_subscription(sub: Subscription) -> bool:
    """Return whether a subscription is the one that a client makes, only once, for all its requests."""
    from nats.aio.client import Client

    return getattr(sub._cb, "__name__", "") == Client._request_sub_callback.__name__


def tls_connection(client: Client) -> ssl.SSLObject | None:
    """Return the TLS state of a client's connection; None for plain text, and for any WebSocket."""
    writer = getattr(client._transport, "_io_writer", None)
    return writer.get_extra_info("ssl_object") if writer is not None else None


async def send_ping(client: Client, pong: asyncio.Future[bool]) -> None:
    """Send a PING, whose PONG resolves `pong`. Before nats-py 2.17, cancelling that ends the read loop."""
    await client._send_ping(pong)


def pop_pending(sub: Any) -> Msg | None:
    """Remove and return the next message in the subscription's queue, or None if it is empty.

    It also updates the subscription's pending size. This avoids the task and the timer that nats-py creates
    for each `next_msg`.
    """
    if sub._pending_queue.empty():
        return None
    msg: Msg = sub._pending_queue.get_nowait()
    sub._pending_size -= len(msg.data)
    sub._pending_queue.task_done()
    return msg


def reopen_jetstream(context: JetStreamContext) -> JetStreamContext:
    """Return a new JetStream context with the client, API prefix and timeout of `context`."""
    JETSTREAM.require()
    return context._nc.jetstream(prefix=context._prefix, timeout=context._timeout)
