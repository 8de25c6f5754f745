"""`nats consumer next`: fetch messages from a pull consumer and ack, nak, terminate or hold them."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Awaitable, Callable
from typing import Any

import click

from natslab._util.escaping import escape_text, one_line
from natslab._util.text import command, quoted
from natslab.clients.jsapi import Api
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, NUMBER, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Result, format_message, format_table
from natslab.commands.consumer.manage import CONSUMER, consumer_path
from natslab.commands.jetstream.consumer_lookup import fetch_consumer_info
from natslab.commands.jetstream.names import check_name
from natslab.commands.jobs.pull import SHORT_EXPIRY, Pull, PullOutcome, StreamMessage, send_ack
from natslab.errors import ClientError, CommandError, NatslabError
from natslab.runtime.session import current_lab

_PIN = ("Nats-Pin-Id",)  # differs from run to run
HOLDER = "hold"  # name of the lab client that holds fetched messages

_MAX_COUNT = 100_000


class Fetched(Result):
    """The result of `consumer next`: `.messages`, each with seq, attempt, subject, data, headers, pending.

    `.status` is 200 if all requested messages arrived, else the status that ended the pull (404, 408, 409,
    423). `.pin` is the pin ID of a priority group.
    """

    def __init__(self, stream: str, consumer: str, wanted: int, raw: bool = False) -> None:
        super().__init__()
        self.stream = stream
        self.consumer = consumer
        self.wanted = wanted
        self.raw = raw
        self.messages: list[StreamMessage] = []
        self.answer = ""  # ack, nak, term, hold, none, or "no acks" for ack policy none
        self.answered = 0  # number of messages whose ack the server has confirmed
        self.max_deliver = -1
        self.status = 0
        self.why = ""  # why fewer messages arrived than requested
        self.pin = ""

    def __len__(self) -> int:
        return len(self.messages)

    def __bool__(self) -> bool:
        return bool(self.messages)

    def __iter__(self) -> Any:
        return iter(self.messages)

    def __getitem__(self, i: int) -> StreamMessage:
        return self.messages[i]

    @property
    def data(self) -> bytes:
        """The payload of the first message. Raises IndexError if there is none."""
        return self.messages[0].data

    @property
    def seqs(self) -> list[int]:
        """The stream sequence of each message."""
        return [m.seq for m in self.messages]

    def _caption(self) -> str:
        """Return the heading: how many messages arrived and how they were acknowledged, or why none did."""
        n = len(self.messages)
        amount = f"{n} message{'s' if n != 1 else ''}" if n else "No message"
        heading = f"{amount} from {one_line(self.consumer)} on {one_line(self.stream)}"
        if not n:
            return f"{heading}: {self.why}" if self.why else heading
        if self.answer == "nak" and (spent := sum(0 < self.max_deliver <= m.attempt for m in self.messages)):
            who = "it has" if n == 1 else "they have" if spent == n else f"{spent} of them"
            outcome = f"{who} reached max_deliver and will not be redelivered"
            return f"{heading}, negatively acknowledged (nak): {outcome}"
        singular, plural = _ACTION_SUFFIXES.get(self.answer, ("", ""))
        return heading + (singular if n == 1 else plural or singular)

    @property
    def exit_status(self) -> int:
        """1 if no message arrived, otherwise 0."""
        return int(not self.messages)

    def raw_bytes(self) -> bytes | None:
        """Return the payloads, each followed by a newline; None without --raw or without messages."""
        return b"".join(m.data + b"\n" for m in self.messages) if self.raw and self.messages else None

    def text(self) -> str:
        """Return the heading and a table of any messages; with --raw and messages, only the payloads."""
        if self.raw and self.messages:
            return "\n".join(escape_text(m.text) for m in self.messages)
        return "\n\n".join([self._caption(), *([format_table(*self.table())] if self.messages else [])])

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column names and a row per message: sequence, attempt, subject, payload, pending."""
        return ["Seq", "Attempt", "Subject", "Message", "Pending"], [
            [str(m.seq), str(m.attempt), m.subject, format_message(m, hide=_PIN), str(m.pending)]
            for m in self.messages
        ]

    def json(self) -> Any:
        """Return a dict with the stream, consumer, status and messages, plus the reason and pin if set."""
        return {
            "stream": self.stream,
            "consumer": self.consumer,
            "status": self.status,
            **({"why": self.why} if self.why else {}),
            **({"pin": self.pin} if self.pin else {}),
            "messages": [m.facts() for m in self.messages],
        }


_ACTION_SUFFIXES = {
    "ack": (", acknowledged", ""),
    "nak": (
        ", negatively acknowledged (nak): it will be redelivered",
        ", negatively acknowledged (nak): they will be redelivered",
    ),
    "term": (", terminated: it will not be redelivered", ", terminated: they will not be redelivered"),
    "hold": (
        ", held: respond with %natslab ack, nak, wpi or term",
        ", held: respond to each with %natslab ack, nak, wpi or term",
    ),
    "none": (", not acknowledged", ""),
    "no acks": ("; this consumer does not use acks", ""),
}
_ACK_BODIES = {"ack": b"", "nak": b"-NAK", "term": b"+TERM"}


def _explain_next(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, of the pull request and of each message's ack."""
    values = context.values
    body: dict[str, Any] = {
        "batch": values["count"],
        "expires": round((values["wait"] or SHORT_EXPIRY) * 1e9),
    }
    if not values["wait"]:
        body["no_wait"] = True
    lines = api_request_lines(f"CONSUMER.MSG.NEXT.{consumer_path(context)}", body)
    reply = "-NAK" if values["nak"] else "+TERM" if values["term"] else ""
    if values["hold"] or not (values["ack"] or reply):
        return lines
    publish = f"(for each message) PUB <its reply subject> {len(reply)}"
    return [*lines, publish, *([reply] if reply else [])]


@CONSUMER.verb(
    "next",
    example="%js consumer next ORDERS billing --count 3 --hold",
    why=(
        "A pull request includes a reply subject, to which the server delivers up to `batch` messages. "
        "Each message keeps its original subject and has its own reply subject, $JS.ACK.…, for the "
        "acknowledgement: an empty message or +ACK acknowledges it, -NAK requests a redelivery, +WPI "
        "requests more time, and +TERM stops redelivery. A message that gets no response is redelivered "
        "when the ack wait expires. If the batch cannot be filled, the request ends with status 404, 408 "
        "or 409."
    ),
    wire=_explain_next,
)
@click.argument("stream")
@click.argument("consumer")
@switch(
    "--ack", default=True, help="acknowledge each message (the default); --no-ack leaves them unacknowledged"
)
@switch("--nak", help="nak each message, so that it is redelivered")
@switch("--term", help="terminate each message, so that it is not redelivered")
@switch("--raw", "-r", help="show only the payloads")
@flag(
    "--wait",
    type=DURATION,
    help="how long to wait for all messages; by default, fetch only those available now, or wait for one "
    "message if --timeout is given",
)
@flag("--count", type=COUNT, default=1, show_default=True, help="number of messages to fetch")
@switch(
    "--hold", help="leave the messages unacknowledged, to respond later with %natslab ack, nak, wpi or term"
)
@flag("--group", help="priority group to fetch from")
@flag("--id", "pin", help="pin ID, from the .pin attribute of an earlier result")
@flag(
    "--min-pending", type=NUMBER, help="overflow group: fetch only if at least this many messages are pending"
)
@flag(
    "--min-ack-pending",
    type=NUMBER,
    help="overflow group: fetch only if at least this many messages are awaiting an ack",
)
@flag("--priority", type=NUMBER, help="prioritized group: priority from 0 (highest) to 9 (lowest)")
async def next_(
    context: Context,
    stream: str,
    consumer: str,
    ack: bool,
    nak: bool,
    term: bool,
    raw: bool,
    wait: float | None,
    count: int,
    hold: bool,
    group: str | None,
    pin: str | None,
    min_pending: int | None,
    min_ack_pending: int | None,
    priority: int | None,
) -> Fetched:
    """Fetch messages from a pull consumer, acknowledging them by default."""
    check_name(stream, "stream")
    check_name(consumer, "consumer")
    if sum((nak, term, hold)) > 1:
        raise CommandError("--nak, --term and --hold cannot be used together.", "Use only one of them.")
    if count > _MAX_COUNT:
        raise CommandError(
            f"Cannot fetch {count:,} messages at once.", f"Fetch at most {_MAX_COUNT:,} at a time."
        )
    if hold and context.lab_user:
        raise CommandError(
            "--hold works only when you connect as the lab's default user.",
            "Omit --user, or use --no-ack instead.",
        )
    if hold and context.is_external:
        raise CommandError(
            "--hold works only with a lab, not with an external server.", "Omit either --server or --hold."
        )
    action = "nak" if nak else "term" if term else "hold" if hold else "ack" if ack else "none"
    async with context.jetstream(HOLDER if hold else "you") as api:
        state = await fetch_consumer_info(api, stream, consumer)
        if state["config"].get("deliver_subject"):
            raise ClientError(
                f"{consumer} is a push consumer, so you cannot fetch from it. The server delivers its "
                f"messages to {one_line(state['config']['deliver_subject'])}.",
                command("To subscribe to its messages instead, run: %js consumer sub", stream, consumer),
            )
        if state["config"]["ack_policy"] == "none":
            action = "no acks"
        result = Fetched(stream, consumer, count, raw)
        result.answer, result.max_deliver = action, state["config"].get("max_deliver", -1)
        max_wait = wait or (context.timeout if "timeout" in context.explicit else 0.0)
        if state.get("pause_remaining", 0) > max_wait * 1e9:
            max_wait = 0.0
        trace = context.trace.append if context.tracing else (lambda _: None)
        context.describe_received = lambda: _describe_received(result)
        settles = action in ("ack", "term")  # these free slots below max_ack_pending
        deadline = time.monotonic() + max_wait
        remaining = max_wait
        while True:
            wanted = count - len(result)
            pull = Pull(
                _batch_size(state, wanted) if wait is None or settles else wanted,
                max(remaining, SHORT_EXPIRY),
                state["config"],
                no_wait=not (wait and max_wait),
                group=group,
                id=result.pin or pin,
                min_pending=min_pending,
                min_ack_pending=min_ack_pending,
                priority=priority,
            )
            with _mark_holding(api.client, hold):
                ending = await pull.run(
                    api, stream, consumer, _make_collector(result, action == "hold"), trace
                )
            result.pin = ending.pin or result.pin
            remaining = deadline - time.monotonic() if wait else 0.0
            if not settles or ending.status != 200 or len(result) >= count or remaining < 0:
                break
            await _send_acks(result, action, context.timeout)
        await _record_ending(api, result, ending, group, max(max_wait, SHORT_EXPIRY))
        if result and result.why:
            result.notes.append(f"{result.why}.")
        await _send_acks(result, action, context.timeout)
        return result


def _unacked_messages(result: Fetched) -> list[StreamMessage]:
    """Return the fetched messages after the first `result.answered`, whose ack is not confirmed yet."""
    return result.messages[result.answered :]


def _describe_received(result: Fetched) -> str:
    """Return a sentence on the messages received before the server was lost; "" if there are none."""
    n = len(result)
    if not n:
        return ""
    received = f"{n} message{'s' * (n != 1)} had already been received"
    if result.answer == "no acks":
        return f"{received}."
    if result.answered:
        return f"{received}, and the server confirmed the {result.answer} for {result.answered}."
    it = "it" if n == 1 else "they"
    if result.answer == "hold":
        return f"{received}, and {it} {'is' if n == 1 else 'are'} still held."
    return f"{received}, but no ack was confirmed, so {it} will be redelivered after the ack wait."


def _batch_size(state: dict[str, Any], count: int) -> int:
    """Return `count`, capped at the consumer's free slots below max_ack_pending if it has any.

    The server stops delivering at max_ack_pending without sending a status (measured).
    """
    max_pending = state["config"].get("max_ack_pending", 0)
    free = max_pending - state["num_ack_pending"]
    return min(count, free) if max_pending > 0 and free > 0 else count


def _make_collector(result: Fetched, hold: bool) -> Callable[[StreamMessage], Awaitable[bool]]:
    """Return an async callback that appends each delivered message to `result` and returns False.

    With `hold`, the callback also sets the message's `answer` to "held" and adds it to the lab's `held`.
    """
    held = current_lab().held if hold else None

    async def collect(message: StreamMessage) -> bool:
        """Append the message to the result, with `hold` mark and register it as held, and return False."""
        result.messages.append(message)
        if held is not None:
            message.answer = "held"
            held[(message.stream, message.consumer, message.seq)] = message
        return False

    return collect


@contextlib.contextmanager
def _mark_holding(client: Any, hold: bool) -> Any:
    """Set `client.holds` during the block if `hold` is true, so it reports its deliveries as held.

    The flag stays set afterwards on the lab's HOLDER client.
    """
    if not hold:
        yield
        return
    before = getattr(client, "holds", False)
    client.holds = True
    try:
        yield
    finally:
        client.holds = before or getattr(client, "label", "") == HOLDER


async def _send_acks(result: Fetched, say: str, timeout: float) -> None:
    """Send `say` (ack, nak or term) for each unacknowledged message; set its `answer` and `result.answered`.

    Other values do nothing. Only the last ack awaits confirmation, as the server handles them in order.
    Raises ClientError if that takes longer than `timeout` seconds.
    """
    body = _ACK_BODIES.get(say)
    if body is None or not (unacked := _unacked_messages(result)):
        return
    *rest, last = unacked
    for message in rest:
        await message.client.publish(message.reply, body)
        message.answer = say
    if not await send_ack(last, body, timeout):
        raise ClientError(
            f"The server did not confirm the {say} for {result.consumer} within {timeout:g} s.",
            "The consumer may have been deleted or reset. To check, use `%js consumer info`.",
        )
    last.answer = say
    result.answered = len(result)


async def _record_ending(
    api: Api, result: Fetched, ending: PullOutcome, group: str | None, wait: float
) -> None:
    """Set `result.status`, and `result.why` if fewer messages arrived than requested.

    The status is 200 if all arrived, else the pull's. May fetch the consumer's info to find the reason, and
    then change a missing status to 408, in `ending` too. Raises ClientError if the server rejected the pull,
    or the consumer was deleted before any delivery.
    """
    stream, consumer = result.stream, result.consumer
    result.status = ending.status
    if len(result) >= result.wanted:
        result.status = 200
        return
    description = ending.description
    lowered = description.lower()
    if ending.status == 503:
        await fetch_consumer_info(api, stream, consumer)  # raises an error that names what is missing
        raise ClientError(
            f"JetStream did not respond to the pull request for the consumer {consumer}.",
            "To check whether the server is up, run: %natslab status",
        )
    if "deleted" in lowered:
        if not result.messages:
            raise ClientError(
                f"The consumer {consumer} was deleted while messages were being fetched.",
                f"To list the remaining consumers, run: {command('%js consumer ls', stream)}",
            )
        result.why = "then the consumer was deleted (409)"
        return
    if ending.status == 400:
        raise await _bad_request_error(api, stream, consumer, group, description)
    if ending.status == 409 and "exceeded" in lowered:
        raise ClientError(
            f"The consumer {consumer} rejected the pull request: {description} (409).",
            "Make a smaller request, or raise the consumer's limits. To see the limits, run: "
            f"{command('%js consumer info', stream, consumer)}",
        )
    if ending.status == 423:
        result.why = f"{group or 'the group'} is pinned to another client, so this pin ID was rejected (423)"
        return
    if ending.status == 409:
        result.why = f"the server ended the request: {description} (409)"
        return
    result.why = await _diagnose_shortfall(api, stream, consumer, ending, group, result, wait)


async def _bad_request_error(
    api: Api, stream: str, consumer: str, group: str | None, description: str
) -> NatslabError:
    """Fetch the consumer's info and return the error for a pull rejected with status 400.

    If the priority group was the reason, the error names a valid one.
    """
    state = await fetch_consumer_info(api, stream, consumer)
    groups = state["config"].get("priority_groups") or []
    if "group" in description.lower() and groups:
        problem = (
            f"has no priority group {one_line(group, 40)}"
            if group
            else "has priority groups, but none was specified"
        )
        return ClientError(
            f"{consumer} {problem} (400).",
            f"Specify one of the consumer's priority groups, for example: --group {quoted(groups[0])}",
        )
    return ClientError(
        f"The consumer {consumer} rejected the pull request: {description} (400).",
        "Check that your flags match the consumer's configuration. To see it, run: "
        f"{command('%js consumer info', stream, consumer)}",
    )


async def _diagnose_shortfall(
    api: Api, stream: str, consumer: str, ending: PullOutcome, group: str | None, result: Fetched, wait: float
) -> str:
    """Fetch the consumer's info and return a phrase that explains why no more messages arrived.

    If max_ack_pending is reached and the pull ended without a status, sets status 408 on `ending` and
    `result`.
    """
    state = await fetch_consumer_info(api, stream, consumer)
    config = state["config"]
    max_pending = config.get("max_ack_pending", 0)
    code = f" ({ending.status})" if ending.status in (404, 408) else ""
    if state.get("paused"):
        return f"the consumer is paused{code}"
    if max_pending > 0 and state["num_ack_pending"] >= max_pending:
        if not ending.status:
            ending.status = result.status = 408
        return f"max_ack_pending is {max_pending}, and {state['num_ack_pending']} wait for their ack{code}"
    if state["num_pending"] == 0:
        unacked = state["num_ack_pending"] - len(_unacked_messages(result))
        if unacked > 0 and result.answer != "no acks":
            subject = "messages wait" if unacked != 1 else "message waits"
            return f"nothing new, and {unacked} {subject} for an ack{code}"
        return f"no {'more ' if result.messages else ''}messages are available{code}"
    if group and config.get("priority_policy") == "pinned_client":
        return f"the group {group} is pinned to another client{code}"
    if group and config.get("priority_policy") == "overflow":
        return f"the backlog is below this overflow client's threshold{code}"
    return f"nothing more came within {wait:g} s{code}"
