"""`nats service serve`: a service of one's own."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from typing import Any

import click
from nats.aio.client import Client
from nats.micro import add_service
from nats.micro.request import Request, ServiceError
from nats.micro.service import Service

from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag
from natslab.commands.common.results import Message, one_line
from natslab.commands.core.message import HEADER, header_of
from natslab.commands.jobs.job import Answer, Replies, Worker
from natslab.commands.jobs.reply_handler import Handler
from natslab.commands.service import SERVICE, discovery
from natslab.errors import CommandError

_NAME = re.compile(r"[A-Za-z0-9_-]{1,100}")


@SERVICE.verb(
    "serve",
    example="%nats service serve demo",
    takes_body=True,
    why=discovery.WHY,
    wire=lambda line: [
        f"SUB {line.values['name']}.{line.values['endpoint']} q 1",
        *(
            f"SUB {discovery.subject(what, name)} 2"
            for what in ("PING", "INFO", "STATS")
            for name in ("", line.values["name"])
        ),
    ],
)
@click.argument("name")
@flag(
    "--endpoint",
    default="echo",
    show_default=True,
    help="name of its endpoint; the subject is SERVICE.ENDPOINT",
)
@HEADER
async def serve(context: Context, name: str, endpoint: str, header: tuple[str, ...]) -> Replies:
    """Be a service, and go on: the requests gather in the handle.

    It answers with what was asked, or with what the Python of the cell body returns:
    %%nats service serve calc --endpoint add with def handle(msg): return sum(msg.json()).
    """
    for word in (name, endpoint):
        if not _NAME.fullmatch(word):
            raise CommandError(
                f"{one_line(word, 60)!r} cannot be the name of a service or endpoint.",
                "Use letters, digits, - and _.",
            )
    headers = dict(map(header_of, header))
    printed: list[str] = []
    worker: Worker | None = None
    if context.body is not None:
        handler = Handler(context.body, context.names, printed.append)
        worker = Worker(f"natslab {name}")

    async def answer(message: Message, _number: int) -> Answer:
        if worker is None:
            return message.data, {**headers, **message.headers}
        payload = await worker.call(lambda: handler(message))
        return None if payload is None else (payload, headers)

    handle = Served(context, name, endpoint, answer)
    handle.worker, handle.output = worker, printed
    await handle.begin([f"{name}.{endpoint}"], default=name)
    return handle


class Served(Replies):
    """One instance of a service with one endpoint; `.service` is that of nats-py."""

    service: Service

    def __init__(
        self, context: Context, name: str, endpoint: str, answer: Callable[[Message, int], Any]
    ) -> None:
        super().__init__(context, f"service {name}", 0, answer, 0.0)
        self._named = name, endpoint

    async def _subscribe(self, client: Client, subjects: Sequence[str], _group: str) -> None:
        name, endpoint = self._named
        self.service = await add_service(
            client, name=name, version="1.0.0", description=f"A service of natslab ({name}.{endpoint})"
        )
        await self.service.add_endpoint(name=endpoint, subject=subjects[0], handler=self._asked)
        self._subscriptions.append(_Endpoint(self.service, subjects[0]))

    async def _asked(self, request: Request) -> None:
        message = Message(request.subject, request.data, dict(request.headers or {}), "", "", time.time())
        failed = len(self.errors)
        answer = await self._made(message)
        self._record(message, answer)
        if len(self.errors) > failed:
            raise ServiceError("500", one_line(self.errors[-1].what))  # counted, and told to who asked
        if answer is not None:
            await request.respond(answer[0], answer[1] or None)


class _Endpoint:
    """What a handle holds of a service: it ends as a subscription does."""

    def __init__(self, service: Service, subject: str) -> None:
        self.subject = subject
        self._service = service

    async def unsubscribe(self) -> None:
        """End the service."""
        await self._service.stop()
