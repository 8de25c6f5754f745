"""The core NATS commands subscribe, request, reply, trace, rtt and events."""

from __future__ import annotations

import asyncio
import functools
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import click
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.escaping import one_line
from natslab._util.text import quoted
from natslab.clients import nats_py
from natslab.clients.client import Client as LabClient
from natslab.clients.subject import check_subject
from natslab.commands.common import shell_words
from natslab.commands.common.body_templates import Template
from natslab.commands.common.context import Context, new_error_since
from natslab.commands.common.flags import (
    COUNT,
    DURATION,
    FILE,
    NUMBER,
    Number,
    compile_regex,
    flag,
    multi_flag,
    split_commas,
    switch,
    templates_flag,
)
from natslab.commands.common.protocol_lines import INBOX, format_argument
from natslab.commands.common.registry import LOST_QUOTES_HINT, NATS, lost_json_quotes, refuse
from natslab.commands.common.results import Message, Reply, RoundTrips, Traced
from natslab.commands.consumer import subscribe as streams
from natslab.commands.core.message import (
    HEADER,
    Headers,
    Outgoing,
    check_force_stdin,
    message_wire_lines,
    parse_header,
)
from natslab.commands.core.trace import trace_message
from natslab.commands.jobs import external_program
from natslab.commands.jobs.event_listener import Events
from natslab.commands.jobs.job import Answer, Handle, Replies, Report, Worker
from natslab.commands.jobs.rate import Rate
from natslab.commands.jobs.reply_handler import Handler
from natslab.commands.jobs.subscription import Subscribed
from natslab.errors import ClientError, CommandError, HandlerError, NoResponders, Timeout


def _subscribe_why(context: Context) -> str:
    """Return the `--explain` paragraph for `subscribe`, to a subject or to a stream."""
    if streams.has_stream_flags(context.values):
        return streams.EXPLANATION
    return (
        "The client sends the server the subject to subscribe to, along with a subscription ID (sid). "
        "From then on, the server delivers every matching message. Messages published earlier are not "
        "delivered."
    )


def _subscribe_wire(context: Context) -> list[str]:
    """Return the protocol lines that `subscribe` would send, for `--explain`."""
    if streams.has_stream_flags(context.values):
        return streams.explain_stream_sub(context)
    group, count = context.values["queue"], context.values["count"]
    subjects = context.values["subjects"] or (INBOX,)
    lines = [f"SUB {one_line(s)} {group + ' ' if group else ''}{i}" for i, s in enumerate(subjects, 1)]
    return [*lines, f"UNSUB 1 {count}"] if count and len(subjects) == 1 else lines


@NATS.verb(
    "subscribe",
    "sub",
    example="%nats sub 'orders.>' --queue workers --count 10",
    why=_subscribe_why,
    wire=_subscribe_wire,
)
@click.argument("subjects", nargs=-1)
@flag("--queue", help="join this queue group")
@flag("--durable", help="read the stream with this durable consumer, creating it if necessary")
@switch("--raw", "-r", help="show only the payloads")
@flag("--translate", help="pipe each payload through this program before showing it")
@switch("--ack", help="acknowledge JetStream messages")
@switch("--match-replies", help="also subscribe to replies, and show each one with its request")
@switch("--inbox", "-i", help="subscribe to a new inbox")
@flag("--count", type=COUNT, help="stop after this many messages")
@flag("--dump", type=FILE, help="write each message to a file in this folder")
@switch("--headers-only", help="show only headers")
@switch("--subjects-only", help="show only subjects")
@flag("--start-sequence", help="read a stream starting at this sequence number")
@switch("--all", help="read a stream from its first message")
@switch("--new", help="read only new messages from a stream")
@switch("--last", help="read a stream starting at its last message")
@flag("--since", help="read a stream starting this long ago, such as 10m")
@switch("--last-per-subject", help="read the last message on each subject")
@switch("--terminate-at-end", "-T", help="stop when the end of the stream is reached")
@flag("--stream", help="read this stream")
@multi_flag("--ignore-subject", "-I", help="ignore messages on this subject")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without a message; with --count, the maximum time to wait",
)
@switch("--report-subjects", help="show message counts by subject")
@switch("--report-subscriptions", help="show message counts by subscription")
@flag("--report-top", type=COUNT, default=10, show_default=True, help="number of rows to show in the report")
@switch("--timestamp", "-t", help="show when each message arrived")
@switch("--delta-time", "-d", help="show the time since the previous message")
@switch("--graph", help="show a chart of messages per second")
@switch("--direct", help="read without a consumer (direct get)")
async def subscribe(context: Context, subjects: tuple[str, ...], **flags: Any) -> Handle:
    """Subscribe to one or more subjects.

    In a notebook, the subscription runs in the background. For example, `h = %nats sub orders.new`
    immediately returns a handle that provides h.messages, h.count, h.wait() and h.stop().
    """
    reads_stream = streams.has_stream_flags(flags)
    if not subjects and not flags["inbox"] and not reads_stream:
        raise CommandError("`subscribe` needs a subject.", "For example: %nats sub 'orders.>'")
    if subjects and flags["inbox"]:
        raise CommandError(
            "--inbox generates its own subject, so it cannot be combined with another subject.",
            "Omit either the subject or --inbox.",
        )
    if flags["timestamp"] and flags["delta_time"]:
        raise CommandError("--timestamp and --delta-time cannot be used together.", "Use only one of them.")
    extra = [s for i, s in enumerate(subjects[1:], 2) if s != ">" or i < len(subjects)]
    if operator := shell_words.find_shell_operator(extra):
        raise CommandError(
            f"This command is not run by a shell, so {operator} would be treated as another subject.",
            shell_words.shell_operator_hint(operator),
            operator,
        )
    flags["ignore_subject"] = split_commas(flags["ignore_subject"])
    for subject in (*subjects, *flags["ignore_subject"]):
        check_subject(subject, wildcards=True)
    group = flags["queue"] or ""
    _check_queue_group(group)
    source = f"stream {one_line(flags['stream'])}" if flags["stream"] else "an inbox"
    place = (" ".join(map(one_line, subjects)) or source) + (f" in group {group}" if group else "")
    label = f"sub {place}"
    limit = flags["count"] or 0
    handle: Handle
    if flags["report_subjects"] or flags["report_subscriptions"]:
        handle = Report(context, label, limit, flags["report_top"], flags["report_subscriptions"])
    else:
        handle = Subscribed(context, label, limit, flags)
    handle.activity = f"listening on {place}"
    if reads_stream:
        await handle.read(functools.partial(streams.make_reader, context, subjects, flags, limit))
        result = await Rate(context, handle).go() if flags["graph"] else handle
        await handle.waited(flags["wait"], context.timeout if flags["terminate_at_end"] else None)
        return result
    if ">" in subjects:
        handle.notes.append(
            "this subscription also matches inboxes. While it is active, a request with no responder "
            "times out instead of failing immediately."
        )
    await handle.begin(list(subjects), group)
    result = await Rate(context, handle).go() if flags["graph"] else handle
    await handle.waited(flags["wait"])
    return result


def _check_queue_group(group: str) -> None:
    """Raise CommandError if a queue group's name has spaces or control characters, or is too long.

    An empty name is accepted.
    """
    if group and (not group.isprintable() or " " in group or len(group) > 200):
        raise CommandError(
            f"{one_line(group, 60)!r} is not a valid queue group name.", "Use a name without spaces."
        )


@NATS.verb(
    "request",
    "req",
    example="%nats request help.please 'I need help'",
    takes_body=True,
    why=(
        "A request is a message with a reply subject: an inbox that only the requester subscribes to. A "
        "responder publishes its reply to that inbox. If the subject has no subscribers, the server "
        "itself replies with status 503 (no responders)."
    ),
    wire=lambda context: message_wire_lines(context, INBOX),
)
@click.argument("subject")
@click.argument("body", required=False)
@switch("--wait", "-w", default=True, hidden=True, help="wait for a reply")
@switch("--raw", "-r", help="show only the payloads")
@HEADER
@flag(
    "--count", type=COUNT, default=1, show_default=True, help="number of requests to send, one after another"
)
@flag(
    "--replies",
    type=NUMBER,
    default=1,
    show_default=True,
    help="number of replies to collect (0 for all that arrive before the timeout)",
)
@flag(
    "--reply-timeout",
    type=DURATION,
    default="300ms",
    show_default=True,
    help="maximum time to wait between replies",
)
@switch("--wait-for-empty", help="collect replies until an empty one arrives")
@flag("--translate", help="pipe each reply through this program before showing it")
@switch("--force-stdin", help="read the payload from the cell body")
@flag(
    "--send-on", type=click.Choice(["newline", "eof"]), default="eof", show_default=True,
    help="with newline, send each line of the cell body as a separate request",
)  # fmt: skip
@templates_flag
async def request(
    context: Context,
    subject: str,
    body: str | None,
    wait: bool,
    raw: bool,
    header: tuple[str, ...],
    count: int,
    replies: int,
    reply_timeout: float,
    wait_for_empty: bool,
    translate: str | None,
    force_stdin: bool,
    send_on: str,
    templates: bool,
) -> Reply:
    """Send a request and show the reply.

    The command fails immediately if the subject has no subscribers (no responders), or after --timeout if no
    reply arrives.
    """
    check_force_stdin(context, force_stdin, body)
    outgoing = Outgoing(context, subject, body, header, templates=templates, send_on=send_on)
    program = external_program.Program(translate) if translate else None
    if not wait:
        refuse(
            "A request that does not wait for a reply is just a publish.",
            f"Use: %nats pub {quoted(subject)} … --reply SUBJECT",
        )
    result = Reply(subject, [], [], raw, 0 if wait_for_empty else replies)
    async with context.client() as client:
        before = client.last_error
        for target, payload, headers in outgoing.messages(count):
            try:
                async for message, took in request_replies(
                    context, client, target, payload, headers, replies, reply_timeout, wait_for_empty
                ):
                    if program is not None:
                        _, message.data = await program.run(message.subject, message.data, stdin=message.data)
                    result.replies.append(message)
                    result.times.append(took)
            except (nats.errors.NoRespondersError, NoResponders):
                raise NoResponders(
                    f"There are no subscribers on {one_line(target)} (no responders).",
                    f"Start a responder first: %nats reply {quoted(one_line(target))} 'an answer'",
                ) from None
            except (nats.errors.TimeoutError, TimeoutError):
                if (error := new_error_since(client, before)) is not None:
                    raise error from None
                raise _timeout_error(context, target) from None
        if not result.replies:
            raise new_error_since(client, before) or _timeout_error(context, subject)
    missing = replies * count * outgoing.body_count - len(result.replies)
    if replies and missing > 0 and not wait_for_empty:
        result.notes.append(
            f"{len(result.replies)} of {len(result.replies) + missing} replies arrived in time."
        )
    result.notes += outgoing.notes
    return result


def _timeout_error(context: Context, subject: str) -> Timeout:
    """Return the Timeout for a request to `subject` that has subscribers but got no reply."""
    return Timeout(
        f"The request on {one_line(subject)} received no reply within {context.timeout:g} s.",
        "The subject has a subscriber (otherwise the request would fail immediately), but it is slow or "
        "does not reply.",
    )


async def request_replies(
    context: Context,
    client: Client,
    subject: str,
    payload: bytes,
    headers: Headers,
    replies: int,
    gap: float,
    until_empty: bool,
) -> AsyncIterator[tuple[Message, float]]:
    """Send one request, and yield (reply, seconds since the request) for each reply.

    Stops after `replies` replies (0 = no limit), at the command's timeout, or, if `replies` is set, after
    `gap` seconds without another. With `until_empty` it runs until an empty reply or the timeout. The empty
    reply is not yielded. Raises if there are no responders, or if the first reply is the empty one. A timeout
    raises only when exactly one reply is expected, and not from a consumer; otherwise the iteration ends.
    """
    started = time.perf_counter()
    # A pulled message keeps its own subject, so only an inbox with its own subscription can recognise it.
    if replies == 1 and not until_empty and ".CONSUMER.MSG.NEXT." not in subject:
        msg = await client.request(subject, payload, timeout=context.timeout, headers=headers or None)
        yield _to_message(msg), time.perf_counter() - started
        return
    if isinstance(client, LabClient) and not until_empty:
        times: list[float] = []
        received = await client.gather(
            subject,
            payload,
            headers or None,
            replies,
            context.timeout,
            gap if replies else 0.0,
            heard=lambda: times.append(time.perf_counter() - started),
        )
        for msg, took in zip(received, times, strict=True):
            yield _to_message(msg), took
        return
    inbox = client.new_inbox()
    sub = await client.subscribe(inbox)
    deadline = started + context.timeout
    count = 0
    try:
        await client.publish(subject, payload, reply=inbox, headers=headers or None)
        while until_empty or not replies or count < replies:
            remaining = deadline - time.perf_counter()
            if count and replies and not until_empty:
                remaining = min(remaining, gap)
            if remaining <= 0:
                break
            try:
                msg = await sub.next_msg(remaining)
            except nats.errors.TimeoutError:
                break
            if not msg.data and (msg.headers or {}).get("Status") == "503":
                raise nats.errors.NoRespondersError
            if until_empty and not msg.data:
                if not count:
                    raise ClientError(
                        f"The first reply on {subject} was empty, so --wait-for-empty stopped without "
                        "collecting any replies.",
                        "To accept empty replies, omit --wait-for-empty.",
                    )
                break
            count += 1
            yield _to_message(msg), time.perf_counter() - started
    finally:
        if not client.is_closed:
            await sub.unsubscribe()


def _to_message(msg: Msg) -> Message:
    """Convert a nats-py Msg to a Message that arrived now."""
    return Message(msg.subject, msg.data, dict(msg.headers or {}), msg.reply, "", time.time())


def _reply_wire(context: Context) -> list[str]:
    """Return the protocol lines that `reply` would send, for `--explain`."""
    group, count = context.values["queue"], context.values["count"]
    return [
        f"SUB {format_argument(context, 'subject')} {group} 1".replace("  ", " "),
        *([f"UNSUB 1 {count}"] if count else []),
        "(for each request) PUB <its reply subject> <bytes>",
    ]


@NATS.verb(
    "reply",
    example="%nats reply help.please 'OK, I can help'",
    takes_body=True,
    why=(
        "The client subscribes in a queue group, so that several responders can share the load. For each "
        "request, it publishes a reply to the request's reply subject."
    ),
    wire=_reply_wire,
)
@click.argument("subject")
@click.argument("body", required=False)
@switch("--echo", help="reply with the request's own payload")
@flag(
    "--command", help="reply with the output of this program; {{0}}, {{1}} and so on are the subject's tokens"
)
@flag("--queue", "-q", default="NATS-RPLY-22", show_default=True, help="queue group")
@flag("--sleep", type=DURATION, help="wait a random time, up to this long, before each reply")
@HEADER
@flag("--count", type=COUNT, help="stop after this many requests")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without a request; with --count, the maximum time to wait",
)
async def reply(
    context: Context,
    subject: str,
    body: str | None,
    echo: bool,
    command: str | None,
    queue: str,
    sleep: float | None,
    header: tuple[str, ...],
    count: int | None,
    wait: float | None,
) -> Replies:
    """Reply to requests on a subject.

    The reply can be the text given as an argument, an echo of the request, or a program's output. In the
    text, {{Request}} is replaced by the request's payload.

    In a notebook, the responder runs in the background, and the command returns a handle that collects the
    requests. To reply with the return value of a Python function, start a cell with `%%nats reply SUBJECT`
    and define the function below it, for example `def handle(msg): return 'an answer'`.
    """
    check_subject(subject, wildcards=True)
    _check_queue_group(queue)
    sources = [
        n
        for n, v in (
            ("an argument", body),
            ("--echo", echo),
            ("--command", command),
            ("a cell body", context.body),
        )
        if v
    ]
    if len(sources) > 1:
        raise CommandError(
            f"The reply was specified twice, with {sources[0]} and with {sources[1]}.",
            "Use only one of them.",
        )
    headers = [(k, Template(v, request=True)) for k, v in map(parse_header, header)]
    place = one_line(subject) + (f" in group {queue}" if queue else "")
    notes: list[str] = []
    worker: Worker | None = None
    printed: list[str] = []
    if context.body is not None:
        context.require_target()
        handler = Handler(context.body, context.variables, printed.append)
        worker = Worker(f"natslab {subject[:40]}")
        responder = _handler_responder(handler, worker, headers)
    elif command is not None:
        responder = _program_responder(external_program.Program(command), headers)
    elif body:
        template = Template(body, request=True)
        notes += [f"{u} is not a nats CLI template, so it is sent unchanged." for u in template.unknown]
        if lost_json_quotes(body):
            notes.append(f"the reply is {one_line(body, 60)}. {LOST_QUOTES_HINT}")
        responder = _template_responder(template, headers)
    else:
        responder = _echo_responder(headers)
    handle = Replies(context, f"reply {place}", count or 0, responder, sleep or 0.0)
    handle.worker, handle.output, handle.activity = worker, printed, f"replying on {place}"
    handle.notes += notes
    await handle.begin([subject], queue)
    await handle.waited(wait)
    return handle


Responder = Callable[[Message, int], Awaitable[Answer]]
HeaderTemplates = list[tuple[str, Template]]


def _handler_responder(handler: Handler, worker: Worker, headers: HeaderTemplates) -> Responder:
    """Return a responder that replies with the result of the cell's handler, run on the worker thread.

    It sends no reply if the handler returns None.
    """

    async def respond(message: Message, n: int) -> Answer:
        """Run the handler for request `n`, and return (payload, headers), or None for no reply."""
        payload = await worker.call(lambda: handler(message))
        return None if payload is None else (payload, _render_headers(headers, n, message))

    return respond


def _program_responder(program: external_program.Program, headers: HeaderTemplates) -> Responder:
    """Return a responder that runs a program and replies with its output; a failure raises HandlerError."""

    async def respond(message: Message, n: int) -> Answer:
        """Run the program for a request and return (output, headers). Raises HandlerError if it fails."""
        code, output = await program.run(message.subject, message.data)
        if code != 0:
            raise HandlerError(
                f"{program.argv[0]} exited with code {code}: {one_line(output, 100)}",
                "To see all errors, read the errors attribute of the returned handle (h.errors).",
            )
        return output, _render_headers(headers, n, message)

    return respond


def _template_responder(template: Template, headers: HeaderTemplates) -> Responder:
    """Return a responder that replies with the template, rendered for each request."""

    async def respond(message: Message, n: int) -> Answer:
        """Return (payload, headers) with the templates rendered for request `n`."""
        return shell_words.encode_payload(template.render(n, message.text)), _render_headers(
            headers, n, message
        )

    return respond


def _echo_responder(headers: HeaderTemplates) -> Responder:
    """Return a responder that replies with the request's payload and headers, and a counter header."""

    async def respond(message: Message, n: int) -> Answer:
        """Return the request's payload and headers, plus the --header values and NATS-Reply-Counter."""
        # The CLI's echo adds this counter too.
        return message.data, {
            **_render_headers(headers, n, message),
            **message.headers,
            "NATS-Reply-Counter": str(n),
        }

    return respond


def _render_headers(headers: HeaderTemplates, n: int, message: Message) -> Headers:
    """Return the header templates as a dict, rendered for the request `message` with number `n`."""
    return {k: v.render(n, message.text) for k, v in headers}


def _trace_wire(context: Context) -> list[str]:
    """Return the protocol lines that `trace` would send, for `--explain`."""
    trace_only = [] if context.values["deliver"] else [("Nats-Trace-Only", "true")]
    return message_wire_lines(context, headers=[("Nats-Trace-Dest", INBOX), *trace_only])


@NATS.verb(
    "trace",
    example="%nats trace orders.new --deliver",
    why=(
        "The message carries two headers that make every server on its path report what it does with it. "
        "With Nats-Trace-Only, the message is routed but not delivered or stored."
    ),
    wire=_trace_wire,
)
@click.argument("subject")
@click.argument("payload", required=False)
@switch("--deliver", help="also deliver the message")
@switch("--timestamp", "-T", help="show timestamps")
@HEADER
async def trace(
    context: Context,
    subject: str,
    payload: str | None,
    deliver: bool,
    timestamp: bool,
    header: tuple[str, ...],
) -> Traced:
    """Show the path that a message takes through the servers.

    Each server on the path reports what it does with the message. Without --deliver, the message is only
    routed: no subscriber receives it and no stream stores it.
    """
    outgoing = Outgoing(context, subject, payload, header, templates=False, send_on="eof")
    async with context.client() as client:
        target, data, headers = next(outgoing.messages(1))
        result = await trace_message(context, client, target, data, headers, deliver=deliver)
    result.timestamps = timestamp
    return result


@NATS.verb(
    "rtt",
    example="%nats rtt 10",
    why="The client sends a PING and measures the time until the PONG arrives.",
    wire=lambda _: ["PING"],
)
@click.argument("iterations", type=Number(1, 100_000), default=5)
@switch("--json", "-j", help="show the times as JSON")
async def rtt(context: Context, iterations: int) -> RoundTrips:
    """Measure the round-trip time to the server. The returned object contains the measurements."""
    async with context.client() as client:
        times = [await _measure_rtt(client, context.timeout) for _ in range(iterations)]
        info = nats_py.server_info(client)
        url = f"nats://{client.connected_url.netloc.rpartition('@')[2]}" if client.connected_url else ""
    server = info.get("server_name") if not context.is_external else context.target_name
    result = RoundTrips(str(server or context.target_name), times)
    samples = [{"address": url, "rtt": round(1e9 * t), "url": url} for t in times]
    result.for_programs = [{"url": url, "results": samples}]
    return result


async def _measure_rtt(client: Client, timeout: float) -> float:
    """Send a PING and return the seconds until its PONG. Raises a nats-py error on timeout or close."""
    pong: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
    started = time.perf_counter()
    await nats_py.send_ping(client, pong)
    while not pong.done() and (remaining := started + timeout - time.perf_counter()) > 0:
        # Do not cancel it on timeout: see _ping in clients/barrier.py.
        await asyncio.wait({pong}, timeout=min(remaining, 0.1))
        if client.is_closed and not pong.done():
            raise client.last_error or nats.errors.ConnectionClosedError()
    if not pong.done():
        raise nats.errors.TimeoutError
    return time.perf_counter() - started


def _events_wire(context: Context) -> list[str]:
    """Return the SUB lines for the advisories and metrics that `events` selects, for `--explain`."""
    values = context.values
    subjects = []
    if values["srv_advisory"]:
        subjects += ["$SYS.ACCOUNT.*.CONNECT", "$SYS.ACCOUNT.*.DISCONNECT", "$SYS.SERVER.*.CLIENT.AUTH.ERR"]
    if values["js_advisory"] or values["all"]:
        subjects.append("$JS.EVENT.ADVISORY.>")
    if values["js_metric"] or values["all"]:
        subjects.append("$JS.EVENT.METRIC.>")
    return [f"SUB {subject} {i}" for i, subject in enumerate(subjects, 1)]


@NATS.verb(
    "events",
    "event",
    "e",
    example="%nats events --js-advisory --count 1",
    records="",
    why=(
        "Servers publish their events on subjects in the system account. JetStream publishes advisories "
        "on $JS.EVENT.> in the stream's account. Both are received with an ordinary subscription."
    ),
    wire=_events_wire,
)
@switch("--all", "-a", help="show all kinds of events")
@switch("--json", "-j", help="show the events as JSON")
@switch("--cloudevent", help="use the CloudEvents format in --json and .events")
@switch("--short", help="show each event on one line")
@flag("--filter", default=".", show_default=True, help="show only events that match this regular expression")
@switch("--js-metric", help="show JetStream metrics")
@switch("--js-advisory", help="show JetStream advisories")
@switch("--srv-advisory", default=True, help="show the servers' connection events")
@multi_flag("--subjects", help="also show messages published on these subjects")
@flag("--stream", help="show the events stored in this stream, followed by new ones")
@flag("--since", type=DURATION, help="with --stream: start this long ago")
@flag("--count", type=COUNT, help="stop after this many events")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without an event; with --count, the maximum time to wait",
)
async def events(context: Context, wait: float | None, **flags: Any) -> Events:
    """Subscribe to server events and JetStream advisories.

    In a notebook, this runs in the background and returns a handle that collects the events.
    """
    if flags["since"] is not None and not flags["stream"]:
        raise CommandError(
            "--since applies only to events stored in a stream.", "Specify the stream with --stream NAME."
        )
    pattern = compile_regex(flags["filter"], "--filter", ignore_case=True)
    for subject in flags["subjects"]:
        check_subject(subject, wildcards=True)
    handle = Events(context, flags, pattern)
    await handle.listen()
    await handle.waited(wait)
    return handle
