"""`nats stream view` and `get`: read messages from a stream without a consumer."""

from __future__ import annotations

import base64
import contextlib
import datetime
from collections.abc import AsyncGenerator, Iterator
from typing import Any

import click

from natslab._util.escaping import decode_payload, escape_text, one_line
from natslab._util.text import quoted
from natslab.clients.direct_get import StreamReader
from natslab.clients.header_block import strip_trace
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, JSON, NUMBER, compile_regex, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Message, Result
from natslab.commands.jetstream.names import pick_stream
from natslab.commands.jobs.external_program import Program
from natslab.commands.stream.manage import STREAM, stream_argument
from natslab.errors import CommandError


class StoredMessage(Message):
    """A message read from a stream: `.seq`, `.subject`, `.data`, `.headers`, `.time`.

    `.stored` is the message as the API returned it, with base64 headers and payload.
    """

    __slots__ = ("seq", "stored", "time")

    def __init__(self, stored: dict[str, Any]) -> None:
        """Decode the "message" of a STREAM.MSG.GET response, leaving out the lab's trace header."""
        # The trace header was added by the lab, not by the publisher.
        block, _ = strip_trace(base64.b64decode(stored.get("hdrs") or ""))
        super().__init__(stored["subject"], base64.b64decode(stored.get("data") or ""), _parse_headers(block))
        self.stored = stored
        self.seq = int(stored["seq"])
        self.time = str(stored.get("time", ""))

    def facts(self) -> dict[str, Any]:
        """Return the sequence, time, subject, payload text and any headers as a JSON-ready dict."""
        return {"seq": self.seq, "time": self.time, **super().facts()}

    def __repr__(self) -> str:
        headers = f", headers={self.headers!r}" if self.headers else ""
        return f"StoredMessage({self.seq}, {self.subject!r}, {self.data!r}{headers})"


def _parse_headers(block: bytes) -> dict[str, str]:
    """Parse a NATS header block into a dict; of a repeated name, the last value wins."""
    lines = decode_payload(block).split("\r\n")[1:]
    pairs = (line.split(":", 1) for line in lines if ":" in line)
    return {name: value.strip() for name, value in pairs}


class Stored(Result):
    """The result of `stream view`: a sequence of StoredMessage objects in stream order."""

    def __init__(self, stream: str, messages: list[StoredMessage], *, raw: bool = False) -> None:
        super().__init__()
        self.stream = stream
        self.messages = messages
        self.raw = raw
        self.more = False  # whether further messages match

    def raw_bytes(self) -> bytes | None:
        """Return the exact payloads, each followed by a newline; None without --raw, if empty, or as JSON."""
        exact = self.raw and self.messages and not self.shown_as_json
        return b"".join(m.data + b"\n" for m in self.messages) if exact else None

    def text(self) -> str:
        """Return the sequence, subject, headers and payload of each message, or with --raw only payloads.

        Without messages, return a sentence saying that none matches.
        """
        if not self.messages:
            return f"No message of stream {one_line(self.stream)} matches"
        if self.raw:
            return "\n".join(escape_text(m.text) for m in self.messages)
        return "\n\n".join(map(_format_message, self.messages))

    def table(self) -> tuple[list[str], list[list[str]]] | None:
        """Return the column names and a row per message, or None with --raw."""
        if self.raw:
            return None
        return ["#", "Subject", "Headers", "Payload"], [
            [
                str(m.seq),
                m.subject,
                ", ".join(f"{k}: {v}" for k, v in m.headers.items()),
                decode_payload(m.data),
            ]
            for m in self.messages
        ]

    def json(self) -> Any:
        """Return a list with each message as a dict."""
        return [m.facts() for m in self.messages]

    def __len__(self) -> int:
        return len(self.messages)

    def __iter__(self) -> Iterator[StoredMessage]:
        return iter(self.messages)

    def __getitem__(self, i: int) -> StoredMessage:
        return self.messages[i]


class One(Stored):
    """The result of `stream get`: a single message, whose attributes it exposes as its own."""

    def __getattr__(self, name: str) -> Any:
        """Return the message's attribute `name`. Raises AttributeError for a private or unknown name."""
        if name.startswith("_") or "messages" not in self.__dict__:
            raise AttributeError(name)
        return getattr(self.__dict__["messages"][0], name)

    def json(self) -> Any:
        """Return the message as a dict with its sequence, time, subject, payload text and headers."""
        return self.messages[0].facts()

    def cli_json(self) -> Any:
        """Return the message as the API returned it, with base64 headers and payload."""
        return self.messages[0].stored


def _format_message(message: StoredMessage) -> str:
    """Return a message's sequence, subject, headers and payload (up to 2000 characters) as text."""
    lines = [f"[{message.seq}] Subject: {one_line(message.subject)}"]
    lines += [f"  {one_line(f'{k}: {v}')}" for k, v in message.headers.items()]
    body = escape_text(message.text)
    return "\n".join([*lines, "", body if len(body) <= 2000 else body[:2000] + "…"]).rstrip("\n")


_MAX_MESSAGES = 10_000


def _explain_view(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that read the first matching message."""
    first = {"seq": context.values["id"] or 1, "next_by_subj": context.values["subject"] or ">"}
    return [
        *api_request_lines(f"STREAM.MSG.GET.{stream_argument(context)}", first),
        "(and so on, once for each message)",
    ]


@STREAM.verb(
    "view",
    example="%js stream view ORDERS 10 --subject 'orders.eu.>'",
    records="",
    why=(
        "Reads messages by sequence number, with one request each. No consumer is involved, so no "
        "consumer's position changes and no acks are needed. `next_by_subj` finds the next matching "
        "message."
    ),
    wire=_explain_view,
)
@click.argument("stream", required=False)
@click.argument("size", required=False, type=COUNT, default="10")
@flag("--id", type=NUMBER, help="start at this sequence number")
@flag("--since", type=DURATION, help="show only messages from this recent period, such as 10m")
@switch("--raw", help="show only the payloads")
@flag("--translate", metavar="COMMAND", help="pipe each payload through this program before showing it")
@flag("--subject", help="show only messages on this subject")
@flag("--match", help="show only messages whose payload or headers match this regular expression")
async def view(
    context: Context, stream: str | None, size: int, id: int | None, since: float | None, raw: bool,
    translate: str | None, subject: str | None, match: str | None,
) -> Stored:  # fmt: skip
    """Show a stream's messages, oldest first, without consuming them."""
    if id is not None and since is not None:
        raise CommandError("--id and --since cannot be used together.", "Use only one of them.")
    if subject is not None:
        check_subject(subject, wildcards=True)
    if stream is not None and stream.isdecimal() and size == 10:
        size, stream = max(1, int(stream)), None
    if size > _MAX_MESSAGES:
        raise CommandError(
            f"Cannot show {size:,} messages at once.", f"Request at most {_MAX_MESSAGES:,} messages."
        )
    body: dict[str, Any] = {"next_by_subj": subject or ">"}
    if since is not None:
        # `start_time` finds the first message; later ones are read by sequence.
        at = datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=since)
        body["start_time"] = at.isoformat().replace("+00:00", "Z")
    else:
        body["seq"] = max(1, id or 1)
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        source = (
            _iter_matching(api, name, body, match) if match is not None else _iter_messages(api, name, body)
        )
        messages: list[StoredMessage] = []
        async with contextlib.aclosing(source):
            async for message in source:
                messages.append(message)
                if len(messages) > size:
                    break
    result = Stored(name, messages[:size], raw=raw)
    await _translate_payloads(result, translate)
    result.more = len(messages) > size
    if result.more and not raw:
        result.notes.append(f"there are more messages; continue with --id {messages[size].seq}")
    return result


async def _iter_messages(api: Api, stream: str, body: dict[str, Any]) -> AsyncGenerator[StoredMessage]:
    """Yield the stream's messages on the subject in `body`, from its start position, one request each."""
    while (message := await _fetch_message(api, stream, body)) is not None:
        yield message
        body = {"next_by_subj": body["next_by_subj"], "seq": message.seq + 1}


async def _iter_matching(
    api: Api, stream: str, body: dict[str, Any], pattern: str
) -> AsyncGenerator[StoredMessage]:
    """Yield the messages selected by `body` whose payload or a header matches the regex, ignoring case.

    Reads in batches if the stream allows that. Raises CommandError for an invalid pattern.
    """
    regex = compile_regex(pattern, "--match", ignore_case=True)
    info = await api.call(f"STREAM.INFO.{stream}")
    start = {k: v for k, v in body.items() if k != "next_by_subj"}
    async for candidate in StreamReader(api, info["config"]).iter_messages(body["next_by_subj"], first=start):
        texts = [decode_payload(candidate.data), *(f"{k}: {v}" for k, v in candidate.headers.items())]
        if any(map(regex.search, texts)) and (
            message := await _fetch_message(api, stream, {"seq": candidate.seq})
        ):
            yield message


async def _fetch_message(api: Api, stream: str, body: dict[str, Any]) -> StoredMessage | None:
    """Send STREAM.MSG.GET with `body` and return the message, or None if there is none."""
    try:
        response = await api.call(f"STREAM.MSG.GET.{stream}", body)
    except JetStreamError as e:
        if e.code == 10037:
            return None
        raise
    return StoredMessage(response["message"])


def _explain_get(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that read a message by sequence or last by subject."""
    last = context.values["last_for"]
    return api_request_lines(
        f"STREAM.MSG.GET.{stream_argument(context)}",
        {"last_by_subj": last} if last else {"seq": context.values["id"]},
    )


@STREAM.verb(
    "get",
    example="%js stream get ORDERS 5",
    records="",
    why="Reads one message, either by sequence number or as the last one on a subject. No consumer is "
    "needed.",
    wire=_explain_get,
)
@click.argument("stream", required=False)
@click.argument("id", required=False, type=NUMBER)
@flag("--last-for", "-S", help="get the last message on this subject")
@JSON
@flag("--translate", metavar="COMMAND", help="pipe the payload through this program before showing it")
async def get(
    context: Context, stream: str | None, id: int | None, last_for: str | None, translate: str | None
) -> One:
    """Show one message from a stream, selected by sequence number or as the last message on a subject."""
    if stream is not None and stream.isdecimal() and id is None and last_for is None:
        id, stream = int(stream), None
    if (id is None) == (last_for is None):
        raise CommandError(
            "`stream get` needs either a sequence number or a subject, but not both.",
            "For example: %js stream get ORDERS 5, or %js stream get ORDERS --last-for orders.new",
        )
    if last_for is not None:
        check_subject(last_for, wildcards=True)
    if id == 0:
        raise CommandError("There is no message with sequence number 0.", "Sequence numbers start at 1.")
    body = {"seq": id} if id is not None else {"last_by_subj": last_for}
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        try:
            response = await api.call(f"STREAM.MSG.GET.{name}", body)
        except JetStreamError as e:
            if e.code == 10037:
                await _reword_not_found(api, name, e, id, last_for)
            raise
    result = One(name, [StoredMessage(response["message"])])
    await _translate_payloads(result, translate)
    return result


async def _reword_not_found(
    api: Api, stream: str, error: JetStreamError, id: int | None, subject: str | None
) -> None:
    """Fetch the stream's state, and rewrite `error` in place to say why the message is missing.

    The reason is that it is not stored yet or was removed, or that `subject` has no message.
    """
    state = (await api.call(f"STREAM.INFO.{stream}"))["state"]
    first, last = state["first_seq"], state["last_seq"]
    if subject is not None:
        label, hint = (
            f"on {one_line(subject)}",
            f"To list its subjects, run: %js stream subjects {quoted(stream)}",
        )
    elif id is not None and id > last:
        label, hint = (
            str(id),
            f"The last sequence number is {last}." if last else "Nothing has been stored yet.",
        )
    elif id is not None and id < first:
        label, hint = str(id), f"It has been removed; the first sequence number is now {first}."
    else:
        label, hint = str(id), f"It has been removed. To list the gaps, run: %js stream gaps {quoted(stream)}"
    error.what = f"Stream {stream} has no message {label} (error {error.code})."
    error.hint = hint
    error.args = (error.what, hint)


async def _translate_payloads(result: Stored, command: str | None) -> None:
    """Replace each message's payload with the output of `command` run on it; None does nothing."""
    if command is None:
        return
    program = Program(command)
    for message in result.messages:
        _, message.data = await program.run(message.subject, message.data, stdin=message.data)
