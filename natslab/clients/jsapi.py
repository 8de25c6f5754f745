"""The JetStream API as it is: a request with a JSON body, an answer with JSON, errors with a code.

Subjects and bodies are those of the server's API reference ($JS.API.>). nats-py has most of it; here
is all of it, with the server's own field names, so that commands show what the wire says.
"""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util.files import load_json
from natslab._util.text import available as there_are
from natslab._util.text import closest, command, listed, size
from natslab.clients.in_flight import untraced
from natslab.clients.jserrors import explain, named_in
from natslab.errors import ClientError, NatslabError, NoResponders, Timeout

PREFIX = "$JS.API"
_PAUSE = 0.2  # seconds before a refusal that passes by itself is asked again

_LIST_PAGE, _SUBJECTS_PAGE = 256, 100_000  # the server's fixed page sizes
_INFO_SIZE = 2048  # bytes assumed for the info of one stream or consumer
_CONCURRENT_INFOS = 16
_SNAPSHOT_CHUNK = 128 * 1024  # the server's default


class JetStreamError(ClientError):
    """JetStream refused a request.

    `code` is the server's own error code (e.g. 10059), `status` its HTTP-like status (e.g. 404);
    `subject` (without the prefix) and `body` are those of the request.
    """

    def __init__(
        self,
        what: str,
        hint: str,
        code: int,
        status: int,
        description: str,
        subject: str = "",
        body: dict[str, Any] | None = None,
    ) -> None:
        super().__init__(what, hint)
        self.code = code
        self.status = status
        self.description = description
        self.subject = subject
        self.body = body or {}


class Api:
    """The JetStream API over one connection.

    Parameters
    ----------
    client: the connection; its account is asked.
    prefix: what the subjects begin with, "$JS.API" or "$JS.<domain>.API".
    timeout: seconds to wait for each answer.
    heard: told (subject, request, answer) of each exchange, for `--trace`.
    again: whether a refusal passes by itself: then it is asked again, for at most `timeout` seconds.
    """

    def __init__(
        self,
        client: Client,
        prefix: str = PREFIX,
        timeout: float = 5.0,
        heard: Callable[[str, bytes, bytes], None] | None = None,
        again: Callable[[JetStreamError], bool] | None = None,
    ) -> None:
        self.client = client
        self.prefix = prefix
        self.timeout = timeout
        self.heard = heard
        self.again = again

    async def call(
        self, subject: str, body: dict[str, Any] | None = None, *, timeout: float | None = None
    ) -> dict[str, Any]:
        """Ask `subject` (without the prefix, e.g. "STREAM.INFO.ORDERS") and give back the answer.

        Raises JetStreamError when the server refuses, NoResponders when JetStream is not there, Timeout.
        """
        if body and self._is_remote:
            if any(c in body.get("subjects_filter", "") for c in "*>"):
                await self._check_subjects_fit(subject, body)
            if body.get("deleted_details"):
                state = (await self._call(subject, None))["state"]
                count = state.get("num_deleted", 0)
                self._check_fits(count, "deleted messages", len(f"{state['last_seq']},"), "Connect")
            if subject.startswith("STREAM.SNAPSHOT."):
                chunk_size = min(body.get("chunk_size") or _SNAPSHOT_CHUNK, self.client.max_payload // 2)
                body = body | {"chunk_size": chunk_size}
        return await self._call(subject, body, timeout)

    @property
    def _is_remote(self) -> bool:
        return is_behind_leafnode(self.client, self.prefix)

    async def _check_subjects_fit(self, subject: str, body: dict[str, Any]) -> None:
        """Raise ClientError if a page of subjects would close the leafnode connection that it crosses."""
        # The page size is fixed, but an offset at the end gives the total, and one near it a sample.
        total = (await self._call(subject, body | {"offset": 1 << 40})).get("total", 0)
        tail = await self._call(subject, body | {"offset": max(0, total - 20)})
        sample = tail["state"].get("subjects") or {}
        count = min(total - body.get("offset", 0), _SUBJECTS_PAGE)
        item_size = 1.25 * len(json.dumps(sample)) / max(1, len(sample))
        self._check_fits(count, "subjects", item_size, "Use a narrower subject filter, or connect")

    def _check_fits(self, count: int, items: str, item_size: float, advice: str) -> None:
        if count and count * item_size + _INFO_SIZE > self.client.max_payload:
            raise ClientError(
                f"A list of {count:,} {items} could exceed max_payload ({size(self.client.max_payload)}) "
                "and close the leafnode connection to that JetStream domain.",
                f"{advice} to a server of that domain.",
            )

    async def _call(
        self, subject: str, body: dict[str, Any] | None, timeout: float | None = None
    ) -> dict[str, Any]:
        data = b"" if body is None else json.dumps(body).encode()
        end = time.monotonic() + (self.timeout if timeout is None else timeout)
        while True:
            answer = await self.raw(subject, data, timeout=timeout)
            try:
                said: dict[str, Any] = load_json(answer.data)
            except ValueError:
                raise ClientError(
                    f"What answered on {self.prefix}.{subject} is not JetStream.", "Is the API prefix right?"
                ) from None
            if "error" not in said:
                return said
            error = refusal(subject, body or {}, said["error"])
            if self.again is None or not self.again(error) or time.monotonic() >= end:
                raise await self.named(error, subject, body or {})
            await asyncio.sleep(_PAUSE)

    async def named(self, error: JetStreamError, subject: str, body: dict[str, Any]) -> JetStreamError:
        """The error, with the names of what is there when it is about what is not (or is in the way).

        `subject` and `body` are those of the request. Asks the server once more; where that fails the
        error stays as it is.
        """
        ask = _WHAT_IS_THERE.get(error.code)
        if ask is not None:
            heard, self.heard = self.heard, None
            try:
                sentence = await ask(self, error, subject, body)
            except NatslabError:
                sentence = None
            finally:
                self.heard = heard
            if sentence is not None:
                error.what, error.hint = error.args = sentence
        return error

    async def raw(
        self,
        subject: str,
        data: bytes = b"",
        *,
        timeout: float | None = None,
        headers: dict[str, str] | None = None,
    ) -> Msg:
        """As `call`, with bytes and the whole answer; a status in it (404, 408) is left to the caller."""
        wait = self.timeout if timeout is None else timeout
        full = f"{self.prefix}.{subject}"
        try:
            with untraced():
                answer = await self.client.request(full, data, timeout=wait, headers=headers)
        except nats.errors.NoRespondersError:
            raise NoResponders(
                f"JetStream does not answer on {full}.",
                "It is off for this account, or the API prefix or domain is wrong.",
                subject,
            ) from None
        except nats.errors.TimeoutError:
            raise Timeout(
                f"JetStream did not answer on {full} within {wait:g} s.",
                "Is the server frozen or without a leader? %natslab status shows.",
                subject,
            ) from None
        if self.heard is not None:
            self.heard(full, data, answer.data)
        return answer

    async def pages(
        self,
        subject: str,
        key: str,
        body: dict[str, Any] | None = None,
        silent: list[str] | None = None,
    ) -> list[Any]:
        """All entries of a list that the server gives in pages (STREAM.NAMES, CONSUMER.LIST.S, ...).

        `key` is the field with the entries, e.g. "streams". Into `silent` go the names of those about
        which no server of a cluster said anything, because they have no leader: their numbers are None.
        """
        found: list[Any] = []
        offset = 0

        async def names(subject: str) -> list[str]:
            return await self.pages(subject, key, body)

        async def info(subject: str) -> dict[str, Any] | None:
            try:
                return await self.call(subject)
            except (Timeout, JetStreamError):  # no leader, or deleted since it was listed
                return None

        whole = await list_singly(self.client, self.prefix, subject, names, info)
        while True:
            said = whole or await self.call(subject, {**(body or {}), "offset": offset})
            page, missing = said.get(key) or [], said.get("missing") or []
            infos = {one if isinstance(one, str) else _name(one): one for one in page}
            infos |= {name: _unheard(key, name, infos.get(name)) for name in missing}
            found += infos.values()
            if silent is not None:
                silent += missing
            offset += len(infos)
            if not infos or offset >= said.get("total", 0):
                return found


def is_behind_leafnode(client: Client, prefix: str) -> bool:
    """Return whether the JetStream API under `prefix` answers over a leafnode connection.

    The receiving server closes such a connection when a reply exceeds its `max_payload`.
    """
    info = getattr(client, "_server_info", {})
    if domain := re.fullmatch(r"\$JS\.([^.]+)\.API", prefix):
        return bool(domain[1] != info.get("domain"))
    return not (info.get("jetstream") or info.get("connect_urls"))


async def list_singly(
    client: Client,
    prefix: str,
    subject: str,
    names: Callable[[str], Awaitable[list[str]]],
    info: Callable[[str], Awaitable[dict[str, Any] | None]],
    max_reply: int | None = None,
) -> dict[str, Any] | None:
    """Build the reply to STREAM.LIST or CONSUMER.LIST from one INFO each, if a real page might not fit.

    Returns None where the list can be requested as usual. `subject` has no prefix. `names` returns all
    names under a NAMES subject, and `info` the reply to an INFO subject, or None. `max_reply` is a
    limit in bytes besides the client's `max_payload`.
    """
    kind, is_list, stream = subject.partition(".LIST")
    limit = min(client.max_payload, max_reply or client.max_payload)
    if not is_list or not is_behind_leafnode(client, prefix) or limit >= _LIST_PAGE * _INFO_SIZE:
        return None
    every_name = await names(f"{kind}.NAMES{stream}")
    if len(every_name) * _INFO_SIZE <= limit:
        return None
    infos: dict[str, dict[str, Any] | None] = {}
    for start in range(0, len(every_name), _CONCURRENT_INFOS):
        batch = every_name[start : start + _CONCURRENT_INFOS]
        replies = await asyncio.gather(*(info(f"{kind}.INFO{stream}.{name}") for name in batch))
        infos |= zip(batch, replies, strict=True)
    return {
        f"{kind.lower()}s": [reply for reply in infos.values() if reply],
        "missing": [name for name, reply in infos.items() if not reply],
        "total": len(infos),
    }


#: What only the leader of a stream or consumer knows of it.
_LED: dict[str, dict[str, Any]] = {
    "streams": {
        "state": dict.fromkeys(
            ("messages", "bytes", "first_seq", "last_seq", "num_subjects", "num_deleted", "consumer_count")
        )
    },
    "consumers": {
        **dict.fromkeys(("num_ack_pending", "num_redelivered", "num_waiting", "num_pending")),
        "delivered": dict.fromkeys(("consumer_seq", "stream_seq")),
        "ack_floor": dict.fromkeys(("consumer_seq", "stream_seq")),
    },
}


def _name(info: dict[str, Any]) -> str:
    config = info["config"]
    return str(config.get("name") or config.get("durable_name"))


def _unheard(key: str, name: str, info: dict[str, Any] | None) -> dict[str, Any]:
    """The info of a stream or consumer without a leader, in which the server has 0 for what it does not know.

    There is none when it does not know yet that the leader is gone.
    """
    named = {} if key == "streams" else {"name": name}
    return {"config": {"name": name}, **(info or {}), **named, **_LED[key]}


def refusal(subject: str, body: dict[str, Any], error: dict[str, Any]) -> JetStreamError:
    """The exception for an `error` that JetStream answered with.

    `subject` and `body` are those of the request; their names go into the explanation.
    """
    code, status = int(error.get("err_code", 0)), int(error.get("code", 0))
    description = str(error.get("description", "no reason given"))
    what, hint = explain(code, subject, body, description)
    return JetStreamError(what, hint, code, status, description, subject, body)


_Sentence = tuple[str, str] | None


def nearest(name: str, there: list[str], what: str, all_of_them: str) -> str:
    """The hint for a name that is not among those that are `there`.

    `what` is one of them ("stream"); `all_of_them` the line that lists them.
    """
    if not there:
        return f"There is no {what} yet."
    folded = {n.lower(): n for n in reversed(there)}
    if near := closest(name.lower(), folded):
        return f"Did you mean {folded[near]}?"
    if len(there) <= 8:
        return there_are(sorted(there))
    return f"Which there are: {all_of_them}"


async def _streams(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    stream = named_in(subject)[0]
    if not stream:
        return None
    names = await api.pages("STREAM.NAMES", "streams")
    for prefix, what, line in (("KV_", "bucket", "kv"), ("OBJ_", "object bucket", "object")):
        if stream.startswith(prefix):
            there = [n.removeprefix(prefix) for n in names if n.startswith(prefix)]
            return error.what, nearest(stream.removeprefix(prefix), there, what, f"%js {line} ls")
    return error.what, nearest(stream, names, "stream", "%js stream ls")


async def _consumers(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    stream, consumer = named_in(subject)
    if not consumer:
        return None
    names = await api.pages(f"CONSUMER.NAMES.{stream}", "consumers")
    if not names:
        return error.what, f"It has none yet: {command('%js consumer add', stream, consumer)}"
    return error.what, nearest(consumer, names, "consumer", command("%js consumer ls", stream))


async def _overlapping(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    stream = named_in(subject)[0]
    for wanted in body.get("subjects") or [stream]:
        for other in await api.pages("STREAM.NAMES", "streams", {"subject": wanted}):
            if other == stream:
                continue
            config = (await api.call(f"STREAM.INFO.{other}"))["config"]
            theirs = next((s for s in config.get("subjects") or [] if _overlap(s, wanted)), "")
            has = f"which overlaps with {wanted}" if theirs != wanted else "too"
            return (
                f"Stream {other} takes {theirs or wanted}, {has}, and a message can be in one stream only "
                f"(error {error.code}).",
                f"Choose subjects that do not overlap, or change those of {other}.",
            )
    return None


async def _filtered(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    stream = named_in(subject)[0]
    config = (await api.call(f"STREAM.INFO.{stream}"))["config"]
    subjects = config.get("subjects") or []
    return error.what, f"The stream takes {', '.join(subjects)}." if subjects else error.hint


async def _sharers(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    stream = named_in(subject)[0]
    names = sorted(await api.pages(f"CONSUMER.NAMES.{stream}", "consumers"))
    if not names:
        return None
    return error.what, f"{there_are(names)} {error.hint}"


async def _reserved(api: Api, error: JetStreamError, subject: str, body: dict[str, Any]) -> _Sentence:
    storage = "memory" if error.code == 10028 else "file"
    sizes = {
        str(config["name"]): int(config["max_bytes"])
        for config in (one["config"] for one in await api.pages("STREAM.LIST", "streams"))
        if config["storage"] == storage and int(config.get("max_bytes") or 0) > 0
    }
    if not sizes:
        return None
    first, *others = sorted(sizes, key=lambda name: -sizes[name])[:3]
    who = listed([f"{first} has reserved {size(sizes[first])}", *(f"{n} {size(sizes[n])}" for n in others)])
    less = command("%js stream edit", first, flags="--max-bytes SIZE")
    return (
        f"{error.what.partition(' (error')[0]}: {who} (error {error.code}).",
        f"Let it reserve less: {less}",
    )


_WHAT_IS_THERE: dict[
    int, Callable[[Api, JetStreamError, str, dict[str, Any]], Awaitable[tuple[str, str] | None]]
] = {
    10014: _consumers,
    10028: _reserved,
    10047: _reserved,
    10059: _streams,
    10065: _overlapping,
    10093: _filtered,
    10099: _sharers,
    10100: _sharers,
    10149: _consumers,
}


def _overlap(one: str, other: str) -> bool:
    """Whether a message could match both subjects."""
    a, b = one.split("."), other.split(".")
    for x, y in zip(a, b, strict=False):
        if ">" in (x, y):
            return True
        if x != y and "*" not in (x, y):
            return False
    return len(a) == len(b)
