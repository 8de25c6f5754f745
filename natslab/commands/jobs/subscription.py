"""The job that `subscribe` returns, whose flags decide what is kept and how it is shown."""

from __future__ import annotations

import base64
import json
import re
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.escaping import escape_text, one_line
from natslab._util.files import load_json, write_atomic
from natslab._util.generated import may_replace
from natslab._util.subjects import matches
from natslab.clients import nats_py
from natslab.commands.common.context import Context
from natslab.commands.common.results import Message, format_message
from natslab.commands.jobs import external_program
from natslab.commands.jobs.job import Handle
from natslab.commands.jobs.pull import StreamMessage
from natslab.errors import CommandError, NatslabError
from natslab.servers.process.disk import make_folder

_MAX_EARLY_REPLIES = 1000


class Subscribed(Handle):
    """A subscription job, which applies the flags of `subscribe` such as --ack, --translate and --dump."""

    def __init__(self, context: Context, what: str, limit: int, flags: dict[str, Any]) -> None:
        super().__init__(context, "sub", what, limit)
        self.errors: list[NatslabError] = []
        self.replies: dict[int, Message] = {}  # with --match-replies: request number -> reply
        self._flags = flags
        self._program = external_program.Program(flags["translate"]) if flags["translate"] else None
        self._open_requests: dict[str, int] = {}
        self._early_replies: dict[str, Message] = {}  # arrived before --translate had finished their request
        self._started_at = time.time()
        self._dump: Path | None = flags["dump"]
        if self._dump is not None:
            if str(self._dump) != "-":
                make_folder(self._dump)
                self.notes += _check_dump_folder(self._dump)
            elif self._streaming:
                self.line_end, self._dump = b"\0", None
            else:
                raise CommandError(
                    "Messages cannot be dumped to standard output from a notebook.",
                    "Specify a folder with --dump FOLDER.",
                )

    def _can_auto_unsubscribe(self, subjects: Sequence[str]) -> bool:
        """Return whether the server can enforce the limit: for one subject, without --ignore-subject."""
        # Ignored messages do not count, and only the client knows which they are.
        return len(subjects) == 1 and not self._flags["ignore_subject"]

    async def _subscribe_extra(self, client: Client) -> None:
        """With --match-replies, also subscribe to all inboxes, to pair replies with their requests."""
        if self._flags["match_replies"]:
            prefix = nats_py.inbox_prefix(client)

            async def on_reply(msg: Msg) -> None:
                """Store a reply under its request's number, or buffer it if --translate delays that.

                A matched request is removed from the open ones. Only the newest 1,000 replies are buffered.
                """
                reply = Message(msg.subject, msg.data, dict(msg.headers or {}), at=time.time())
                number = self._open_requests.pop(msg.subject, None)
                if number is not None:
                    self.replies[number] = reply
                elif self._program is not None:
                    self._early_replies.setdefault(msg.subject, reply)
                    if len(self._early_replies) > _MAX_EARLY_REPLIES:
                        del self._early_replies[next(iter(self._early_replies))]

            await client.subscribe(f"{prefix}.>", cb=on_reply)

    async def _on_message(self, message: Message) -> None:
        """Ack, translate, pair and dump a message as the flags say, then store it; skip ignored subjects.

        Translation replaces `message.data`. Failures to translate or dump are added to `errors`. Schedules
        the job's end at its limit.
        """
        ignored = self._flags["ignore_subject"]
        if ignored and any(matches(s, message.subject) for s in ignored):
            return
        if self._flags["ack"] and message.reply.startswith("$JS.ACK.") and self._client is not None:
            await self._client.publish(message.reply, b"")
        if self._program is not None:
            try:
                _, message.data = await self._program.run(message.subject, message.data, stdin=message.data)
            except NatslabError as e:
                self.errors.append(e)
        if message.reply in self._early_replies:
            self.replies[self.count + 1] = self._early_replies.pop(message.reply)
        elif self._flags["match_replies"] and message.reply:
            self._open_requests[message.reply] = self.count + 1
        if self._dump is not None:
            self._write_dump(self._dump / f"{self.count + 1}.json", message)
        await super()._on_message(message)

    def printed(self, message: Message, number: int) -> bytes:
        """Return a message as a terminal prints it: JSON for `--dump -`, its payload for --raw, or a line."""
        if self.line_end == b"\0":
            return json.dumps(_to_dump(message)).encode()
        return message.data if self._flags["raw"] else super().printed(message, number)

    def _write_dump(self, path: Path, message: Message) -> None:
        """Write a message to `path` as JSON; a failure is appended to `errors` instead of raised."""
        try:
            write_atomic(path, json.dumps(_to_dump(message)))
        except OSError as e:
            self.errors.append(
                CommandError(f"Could not write to {path}: {e.strerror}.", "Specify a different folder.")
            )

    def text(self) -> str:
        """Return only the payloads with --raw; otherwise the job's heading and its newest messages."""
        if self._flags["raw"]:
            return "\n".join(escape_text(m.text) for m in self.messages)
        return super().text()

    def _format_row(self, message: Message, number: int) -> list[str]:
        """Return two cells for a message: its subject with any sequence and time, and the content to show.

        The content is the payload, the headers or nothing, as the flags select, followed by any matched
        reply.
        """
        flags = self._flags
        subject = one_line(message.subject)
        if isinstance(message, StreamMessage):
            subject = f"[{message.seq}] {subject}"
        if flags["timestamp"]:
            subject = f"{time.strftime('%H:%M:%S', time.localtime(message.at))} {subject}"
        elif flags["delta_time"]:
            index = number - 2 - (self.count - len(self._messages))
            previous = self._messages[index].at if index >= 0 else self._started_at
            subject = f"{message.at - previous:.6f}s {subject}"
        if flags["subjects_only"]:
            content = ""
        elif flags["headers_only"]:
            content = ", ".join(one_line(f"{k}: {v}", 80) for k, v in message.headers.items())
        else:
            content = format_message(message)
        if self._context.tracing and message.reply:
            content += f"  <<< reply subject {one_line(message.reply)}"
        if number in self.replies:
            content += f" → {format_message(self.replies[number])}"
        return [subject, content]


def _check_dump_folder(folder: Path) -> list[str]:
    """Return a note if a folder has an earlier dump. Raises CommandError if other files are in the way."""
    numbered = [path for path in folder.glob("*.json") if re.fullmatch(r"[1-9][0-9]*", path.stem)]
    if other := next((path for path in numbered if not may_replace(path, proof=_is_dump)), None):
        raise CommandError(
            f"{other} is not a dumped message, and --dump would replace it.", "Specify a different folder."
        )
    note = f"{folder} has an earlier dump. New messages replace its files from 1.json on; the rest stay."
    return [note] if numbered else []


def _is_dump(content: bytes) -> bool:
    """Return whether a file has a message in the format of --dump, which the CLI also replaces."""
    message = load_json(content)
    return isinstance(message, dict) and {"Subject", "Reply", "Header", "Data"} <= message.keys()


def _to_dump(message: Message) -> dict[str, Any]:
    """Return a message as the dict that the CLI's --dump writes, with the payload in base64."""
    return {
        "Subject": message.subject,
        "Reply": message.reply,
        "Header": {k: [v] for k, v in message.headers.items()} or None,
        "Data": base64.b64encode(message.data).decode(),
    }
