"""`nats service serve`: run a service with one endpoint in the background."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import click
from nats.aio.client import Client

from natslab._util.escaping import one_line
from natslab.clients import nats_py
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.results import Message
from natslab.commands.core.message import HEADER, parse_header
from natslab.commands.jobs.job import Answer, Replies, Worker
from natslab.commands.jobs.reply_handler import Handler
from natslab.commands.service import SERVICE, discovery
from natslab.errors import CommandError

if TYPE_CHECKING:  # older versions of nats-py have no nats.micro
    from nats.micro.request import Request
    from nats.micro.service import Service
_NAME = re.compile(r"[A-Za-z0-9_-]{1,100}")


@SERVICE.verb(
    "serve",
    example="%nats service serve demo",
    takes_body=True,
    why=discovery.EXPLANATION,
    wire=lambda context: [
        f"SUB {context.values['name']}.{context.values['endpoint']} q 1",
        *(
            f"SUB {discovery.discovery_subject(operation, name)} 2"
            for operation in ("PING", "INFO", "STATS")
            for name in ("", context.values["name"])
        ),
    ],
)
@click.argument("name")
@flag(
    "--endpoint",
    default="echo",
    show_default=True,
    help="name of the endpoint, whose subject is SERVICE.ENDPOINT",
)
@HEADER
async def serve(context: Context, name: str, endpoint: str, header: tuple[str, ...]) -> Replies:
    """Run a service with one endpoint, which echoes each request by default.

    In a notebook, the service runs in the background, and the command returns a handle that collects the
    requests. To reply with the return value of a Python function, start a cell with `%%nats service serve
    calc --endpoint add` and define the function in the cell body, for example: `def handle(msg): return
    sum(msg.json())`
    """
    for part in (name, endpoint):
        if not _NAME.fullmatch(part):
            raise CommandError(
                f"{one_line(part, 60)!r} is not a valid service or endpoint name.",
                "Use only letters, digits, hyphens and underscores.",
            )
    headers = dict(map(parse_header, header))
    printed: list[str] = []
    worker: Worker | None = None
    if context.body is not None:
        context.require_target()
        handler = Handler(context.body, context.variables, printed.append)
        worker = Worker(f"natslab {name}")

    async def make_reply(message: Message, _number: int) -> Answer:
        """Return the reply's (payload, headers): an echo, or the cell's handler result; None for no reply."""
        if worker is None:
            return message.data, {**headers, **message.headers}
        payload = await worker.call(lambda: handler(message))
        return None if payload is None else (payload, headers)

    handle = Served(context, name, endpoint, make_reply)
    handle.worker, handle.output = worker, printed
    await handle.begin([f"{name}.{endpoint}"], default=name)
    return handle


class Served(Replies):
    """The handle of a running service instance with one endpoint; `.service` is the nats-py Service."""

    service: Service

    def __init__(
        self, context: Context, name: str, endpoint: str, answer: Callable[[Message, int], Any]
    ) -> None:
        super().__init__(context, f"service {name}", 0, answer, 0.0)
        self._names = name, endpoint

    async def _subscribe(self, client: Client, subjects: Sequence[str], _group: str) -> None:
        """Start the service on `client` with one endpoint, which listens on the first subject.

        Sets `service`, and adds it to the job's subscriptions so that it stops with the job.
        """
        nats_py.SERVICES.require()
        from nats.micro import add_service

        name, endpoint = self._names
        self.service = await add_service(
            client, name=name, version="1.0.0", description=f"A service of natslab ({name}.{endpoint})"
        )
        await self.service.add_endpoint(name=endpoint, subject=subjects[0], handler=self._handle_request)
        self._subscriptions.append(_Endpoint(self.service, subjects[0]))

    async def _handle_request(self, request: Request) -> None:
        """Compute the reply to a request, record both, and respond unless the reply is None.

        If the handler failed, the error is added to `errors` and ServiceError is raised instead of
        responding.
        """
        message = Message(request.subject, request.data, dict(request.headers or {}), "", "", time.time())
        error_count = len(self.errors)
        reply = await self._build_reply(message)
        self._record(message, reply)
        if len(self.errors) > error_count:
            from nats.micro.request import ServiceError

            # nats-py counts it and sends it to the caller
            raise ServiceError("500", one_line(self.errors[-1].what))
        if reply is not None:
            await request.respond(reply[0], reply[1] or None)


class _Endpoint:
    """Adapts a service to the subscription interface, so that a handle can stop it by unsubscribing."""

    def __init__(self, service: Service, subject: str) -> None:
        self.subject = subject
        self._service = service

    async def unsubscribe(self) -> None:
        """Stop the service."""
        await self._service.stop()
