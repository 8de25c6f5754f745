"""A NATS on which to practise `attach`: a plain server, not a lab, with a shop's programs and problems."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.redaction import generate_password
from natslab._util.text import available_hint
from natslab.auth.read_only import READ_ONLY
from natslab.clients.subject import check_subject
from natslab.clients.workload import Workload, ignore
from natslab.errors import CommandError, ServerError
from natslab.loop import run
from natslab.runtime.session import current_session
from natslab.servers.config.quoting import quote
from natslab.servers.process.ports import free_port
from natslab.servers.process.standalone import StandaloneServer

_ACK_WAIT = 0.5  # seconds
_PAUSE = 0.1  # seconds between two messages of a program
_START_TIMEOUT = 30.0  # seconds
_EXPORTS = 15


class _LatestShop:
    """Holds the shop that a session started last."""

    shop: Shop | None = None


class Shop:
    """A standalone nats-server with a small shop's clients and some deliberate problems, to attach to.

    Creating one starts it and closes the previous one. It runs until `close` or the end of the process. Its
    users are app and viewer in the account SHOP, and admin and watcher in the system account. Raises
    ServerError if it does not start.

    Attributes
    ----------
    reserved: the number of requests that the inventory service has replied to.

    Examples
    --------
    >>> shop = Shop()
    >>> with natslab.attach(shop.url("viewer")) as attached:
    ...     findings = attached.refresh().findings
    >>> shop.close()
    """

    def __init__(self) -> None:
        latest = current_session().state(_LatestShop)
        if latest.shop is not None:  # its cell is being run again
            latest.shop.close()
        latest.shop = self
        self.reserved = 0
        self._checkout_subject = "shop.resreve.tea"
        self._passwords = {user: generate_password() for user in ("app", "viewer", "admin", "watcher")}
        self._server = StandaloneServer()
        self._cleanup = contextlib.AsyncExitStack()
        self._workload = Workload(_PAUSE)
        run(self._start())

    def __repr__(self) -> str:
        return "a shop to practise on"

    def url(self, user: str) -> str:
        """Return the server's URL with the credentials of `user`. Raises CommandError for an unknown user."""
        if user not in self._passwords:
            raise CommandError(
                f"The demo shop has no user named {user!r}.", available_hint(list(self._passwords))
            )
        return f"nats://{user}:{self._passwords[user]}@{self._server.address}"

    def configure_checkout(self, subject: str) -> None:
        """Make the checkout send its requests to `subject`. Raises NatslabError for an invalid subject.

        >>> shop.configure_checkout("shop.reserve.tea")
        """
        check_subject(subject)
        self._checkout_subject = subject

    def close(self) -> None:
        """Stop the shop's programs and server, and delete its data."""
        run(self._cleanup.aclose())

    async def _start(self) -> None:
        """Start the server and all programs; on failure clean up and raise ServerError.

        It leaves the steps that stop them in `_cleanup`, for `close`.
        """
        async with self._cleanup:
            try:
                async with asyncio.timeout(_START_TIMEOUT):
                    await self._start_server()
                    await asyncio.gather(
                        self._start_orders(), self._start_full_streams(), self._start_requests()
                    )
            except (TimeoutError, nats.errors.Error) as e:
                raise ServerError(
                    "The demo shop did not start.", "To check this machine's setup, run `%natslab doctor`."
                ) from e
            finally:
                self._cleanup.push_async_callback(self._workload.stop)
            self._cleanup = self._cleanup.pop_all()

    async def _start_server(self) -> None:
        """Start the server and register its cleanup. Raises NoServersError if it does not start."""
        self._cleanup.push_async_callback(self._server.stop)
        if not await self._server.start(self._configuration):
            raise nats.errors.NoServersError

    def _configuration(self, folder: Path) -> str:
        """Return the server's configuration, with its JetStream data in `folder`."""
        passwords = {user: quote(password) for user, password in self._passwords.items()}
        watcher, viewer = READ_ONLY.split("# in your account")
        return f"""
            server_name: shop-1
            listen: "127.0.0.1:{free_port()}"
            jetstream {{store_dir: {quote(str(folder))}
              max_mem: 64MB, max_file: 256MB}}
            system_account: SYS
            accounts {{
              SYS {{users: [{{user: admin, password: {passwords["admin"]}}}
                {watcher.replace("CHANGE_ME", passwords["watcher"])}]}}
              SHOP {{jetstream: true, users: [{{user: app, password: {passwords["app"]}}}
                {viewer.replace("CHANGE_ME", passwords["viewer"])}]}}
            }}"""

    async def _connect(self, name: str) -> Client:
        """Return a new client called `name`, logged in as app, that is closed with the shop."""
        client = await nats.connect(self.url("app"), name=name, allow_reconnect=False, error_cb=ignore)
        self._cleanup.push_async_callback(client.close)
        return client

    async def _start_orders(self) -> None:
        """Fill ORDERS, and let two consumers hold three orders each: billing is overdue, packing is not.

        It waits about a second, until billing's acks are overdue.
        """
        js = (await self._connect("web")).jetstream()
        await js.add_stream(name="ORDERS", subjects=["shop.orders"], max_msgs=10_000)
        for n in range(1, 21):
            await js.publish("shop.orders", f"order {n}".encode())
        for name, wait in (("billing", _ACK_WAIT), ("packing", 24 * 3600)):
            js = (await self._connect(name)).jetstream()
            await js.add_consumer("ORDERS", durable_name=name, ack_wait=wait, max_ack_pending=3)
            await (await js.pull_subscribe_bind(name, "ORDERS")).fetch(3)
        await asyncio.sleep(2.2 * _ACK_WAIT)  # after this, billing's acks are overdue

    async def _start_full_streams(self) -> None:
        """Fill two streams and keep publishing: LOGS discards old messages, EXPORTS refuses new ones."""
        logs, exports = [(await self._connect(name)).jetstream() for name in ("logger", "exporter")]
        await logs.add_stream(name="LOGS", subjects=["shop.logs"], max_msgs=10)
        await exports.add_stream(name="EXPORTS", subjects=["shop.exports"], max_msgs=10, discard="new")
        pending = [f"export {n + 1}" for n in range(_EXPORTS)]

        async def export() -> None:
            """Publish the next pending export, if any, and remove it from the list once it is acked."""
            if pending:
                await exports.publish(
                    "shop.exports", pending[0].encode(), headers={"Nats-Msg-Id": pending[0]}
                )
                del pending[0]

        for _ in range(10):
            await export()
            await logs.publish("shop.logs", b"starting")
        self._workload.repeat(export)
        self._workload.repeat(lambda: logs.publish("shop.logs", b"all is well"))

    async def _start_requests(self) -> None:
        """Start the checkout and two idle subscribers: the inventory (a typo) and the pager (no alarms)."""

        async def reserve(request: Msg) -> None:
            """Count the request in `reserved`, and reply to it."""
            self.reserved += 1
            await request.respond(b"reserved")

        await (await self._connect("inventory")).subscribe("shop.reserve.*", cb=reserve)
        await (await self._connect("pager")).subscribe("shop.alarm", cb=ignore)
        checkout = await self._connect("checkout")
        self._workload.repeat(lambda: checkout.request(self._checkout_subject, b"1", timeout=_PAUSE))
