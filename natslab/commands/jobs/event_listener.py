"""The job behind `nats events`: connection events, refused logins, advisories and metrics."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.escaping import escape_json, json_text, one_line
from natslab._util.go_regex import GoRegex
from natslab.clients.barrier import sync
from natslab.clients.jsapi import Api
from natslab.commands.common import client_errors
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.results import Message
from natslab.commands.jobs.job import Handle, next_name
from natslab.commands.jobs.stream_readers import OrderedReader, Reader, StartPosition, start_time_option
from natslab.errors import CommandError
from natslab.servers.config.tenancy import watch_prefix

_SERVER_SUBJECTS = ("$SYS.ACCOUNT.*.CONNECT", "$SYS.ACCOUNT.*.DISCONNECT", "$SYS.SERVER.*.CLIENT.AUTH.ERR")
_EVENT_LABELS = {
    "io.nats.server.advisory.v1.client_connect": "connected",
    "io.nats.server.advisory.v1.client_disconnect": "disconnected",
}


class Events(Handle):
    """A job that collects server and JetStream events. Each message's payload is an event's JSON."""

    counted = "event", "events"

    def __init__(self, context: Context, flags: dict[str, Any], pattern: GoRegex) -> None:
        super().__init__(context, "events", "events", flags["count"] or 0)
        self._flags = flags
        self._pattern = pattern
        self._event_subs: list[Any] = []

    async def listen(self) -> None:
        """Subscribe to the events that the flags select, wait for the servers, and register the job.

        With --stream, read stored events instead. Raises CommandError if the flags conflict or select
        nothing. Sets `name`. In a lab it reuses natslab's own connections where it can; otherwise it opens
        one. If subscribing fails, the job is ended.
        """
        context, flags = self._context, self._flags
        prefix = (context.js_event_prefix or "$JS.EVENT").rstrip(".")
        account: list[str] = []
        if flags["js_advisory"] or flags["all"]:
            account.append(f"{prefix}.ADVISORY.>")
        if flags["js_metric"] or flags["all"]:
            account.append(f"{prefix}.METRIC.>")
        system = list(_SERVER_SUBJECTS) if flags["srv_advisory"] or flags["all"] else []
        extra = list(flags["subjects"])
        if flags["stream"]:
            if account or extra:
                raise CommandError(
                    "--stream reads stored events, so it cannot be combined with flags that subscribe to "
                    "live ones.",
                    "Omit --js-advisory, --js-metric, --all and --subjects.",
                )
            await self._read_stream(flags["stream"], flags["since"])
            return
        if not (account or system or extra):
            raise CommandError(
                "No event types were selected.", "Add --js-advisory, --js-metric, --srv-advisory or --all."
            )
        self.name = context.client_name(next_name(context.session, "events"))
        try:
            # it receives what that user may receive
            if context.is_external or context.lab_user or context.lab_token:
                self._client = await context.connect(self.name, **self._reconnect_options())
                await self._subscribe_events(self._client, [*system, *account, *extra], str)
            else:
                context.require_running()
                fleet = context.lab.fleet
                # Reuse natslab's connections, because a new one would itself cause a connect event.
                if system:
                    await self._subscribe_events(await fleet.system_client(), system, str)
                if account:
                    watcher = await fleet.watcher_client()
                    prefix = watch_prefix(fleet.topology.default_account)
                    subjects = [f"{prefix}.{subject}" for subject in account]
                    await self._subscribe_events(watcher, subjects, lambda s: s.removeprefix(f"{prefix}."))
                if extra:
                    self._client = await context.connect(self.name, **self._reconnect_options())
                    await self._subscribe_events(self._client, extra, str)
        except BaseException:
            await asyncio.shield(self.finish("it failed to start"))
            raise
        self.register()

    async def _read_stream(self, stream: str, ago: float | None) -> None:
        """Start reading the events stored in `stream`, from `ago` seconds ago or, if None, from the first.

        Opens the job's connection and registers the job.
        """
        start = StartPosition("all" if ago is None else "by_start_time")
        start.options = {} if ago is None else start_time_option(ago)

        async def make_reader(_api: Api) -> Reader:
            """Return an OrderedReader for the stream from the start position."""
            return OrderedReader(self._context, stream, start)

        await self.read(make_reader)

    async def _accept(self, message: Message) -> None:
        """Pass a message on to be stored only if its payload matches --filter."""
        if self._pattern.search(message.text):
            await super()._accept(message)

    async def _subscribe_events(
        self, client: Client, subjects: list[str], rename: Callable[[str], str]
    ) -> None:
        """Subscribe `client` to `subjects` and wait for the server; `rename` maps each event's subject.

        Raises NatslabError if the server refuses. The subscriptions are added to `_event_subs`, and their
        events are stored in the job.
        """

        async def on_event(msg: Msg) -> None:
            """Pass the event, with its subject renamed, to the job, which stores it if it matches."""
            await self._accept(Message(rename(msg.subject), msg.data, pattern=msg.subject))

        before = client.last_error
        for subject in subjects:
            queue = self._context.make_default_queue()
            self._event_subs.append(await client.subscribe(subject, queue=queue, cb=on_event))
        async with asyncio.timeout(self._context.timeout):
            await sync(client)
        if (error := new_error_since(client, before)) is not None:
            raise client_errors.translate_error(error, action="events", server=self._context.target_name)

    async def finish(self, why: str) -> None:
        """Unsubscribe and end the job, with `why` as the reason. Call it on natslab's loop."""
        subs, self._event_subs = self._event_subs, []
        for sub in subs:
            try:
                async with asyncio.timeout(1.0):
                    await sub.unsubscribe()
            except Exception:  # its connection is gone, and the subscription with it
                continue
        await super().finish(why)

    def printed(self, message: Message, number: int) -> bytes:
        """Return an event as a terminal prints it: JSON with --json or --cloudevent, else a numbered line."""
        if self._flags["cloudevent"]:
            return json_text(self._decode(message)).encode()
        return escape_json(message.text).encode() if self.shown_as_json else super().printed(message, number)

    @property
    def events(self) -> list[dict[str, Any]]:
        """The received events as dicts; with --cloudevent, as CloudEvents."""
        return [self._decode(message) for message in self.messages]

    def _decode(self, message: Message) -> dict[str, Any]:
        """Return a message's event as a dict ({"data": text} if not a JSON object), or as a CloudEvent."""
        try:
            event = message.json()
        except ValueError:
            event = None
        if not isinstance(event, dict):
            event = {"data": message.text}
        return _to_cloud_event(event) if self._flags["cloudevent"] else event

    def _caption(self) -> str:
        """Return the heading "events: N events"."""
        return f"events: {self.count} event{'s' if self.count != 1 else ''}"

    def _format_row(self, message: Message, _number: int) -> list[str]:
        """Return two cells for an event: its type, and the client, stream or consumer that it concerns."""
        try:
            event = message.json()
        except ValueError:
            event = {}
        if not isinstance(event, dict):
            event = {}
        kind = str(event.get("type", ""))
        client = event.get("client") or {}
        if message.subject.endswith(".CLIENT.AUTH.ERR"):
            label = "login refused"
        else:
            label = _EVENT_LABELS.get(
                kind, kind.rsplit(".", 1)[-1].replace("_", " ") or one_line(message.subject)
            )
        client_name = [str(client.get("name") or "a client without a name")] if client else []
        details = [
            f"{k} {event[k]}"
            for k in ("stream", "consumer", "action", "stream_seq", "reason")
            if event.get(k)
        ]
        if client.get("acc"):
            details.append(f"account {client['acc']}")
        return [one_line(label), one_line(", ".join([*client_name, *details]))]

    def json(self) -> Any:
        """Return the received events as a list of dicts."""
        return self.events


def _to_cloud_event(event: dict[str, Any]) -> dict[str, Any]:
    """Return the event in a CloudEvents 1.0 envelope, with the field values that the nats CLI uses."""
    kind = str(event.get("type", ""))
    parts = kind.split(".")  # io.nats.jetstream.advisory.v1.max_deliver
    return {
        "type": kind,
        "time": event.get("timestamp", ""),
        "id": event.get("id", ""),
        "source": "urn:nats:" + (parts[2] if len(parts) > 2 else ""),
        "specversion": "1.0",
        "subject": parts[3] if len(parts) > 3 else "",
        "data": event,
    }
