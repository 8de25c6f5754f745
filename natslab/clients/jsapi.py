"""A thin client for the JetStream API: JSON requests, JSON replies, and errors with codes.

Subjects and bodies are those of the server's API reference ($JS.API.>). nats-py covers most of it; this
covers all of it with the server's own field names, so that commands show what the server sent.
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

from natslab._util import notices
from natslab._util.files import load_json
from natslab._util.subjects import overlaps
from natslab._util.text import available_hint, closest, command, format_size, join_names
from natslab.clients import server_features
from natslab.clients.in_flight import untraced
from natslab.clients.jserrors import explain, parse_api_subject
from natslab.errors import ClientError, NatslabError, NoResponders, Timeout

PREFIX = "$JS.API"
_RETRY_DELAY = 0.2  # seconds before a transient error is retried
_STORE_FAILED = "error creating store for stream"

_LIST_PAGE, _SUBJECTS_PAGE = 256, 100_000  # the server's fixed page sizes
_INFO_SIZE = 2048  # bytes assumed for the info of one stream or consumer
_CONCURRENT_INFOS = 16
_SNAPSHOT_CHUNK = 128 * 1024  # the server's default


class JetStreamError(ClientError):
    """JetStream refused a request or a publish.

    Attributes
    ----------
    what, hint: an explanation of the error, and what to do about it.
    code: the server's JetStream error code, such as 10059 (stream not found).
    status: its HTTP-like status, such as 404.
    description: the server's own message.
    subject: the request's subject, without the API prefix; may be "".
    body: the request's JSON body, or a publish's headers; may be empty.

    Examples
    --------
    >>> try:
    ...     lab.run("stream info MISSING")
    ... except JetStreamError as error:
    ...     print(error.code, error.status)
    10059 404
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
    """The JetStream API of one connection's account.

    Parameters
    ----------
    client: the connection.
    prefix: the API's subject prefix, "$JS.API" or "$JS.<domain>.API".
    timeout: seconds to wait for each reply.
    on_exchange: called with (subject, request, reply) of each exchange, for `--trace`.
    should_retry: returns whether an error is transient, to retry for up to `timeout`.
    """

    def __init__(
        self,
        client: Client,
        prefix: str = PREFIX,
        timeout: float = 5.0,
        on_exchange: Callable[[str, bytes, bytes], None] | None = None,
        should_retry: Callable[[JetStreamError], bool] | None = None,
    ) -> None:
        self.client = client
        self.prefix = prefix
        self.timeout = timeout
        self.on_exchange = on_exchange
        self.should_retry = should_retry

    async def call(
        self, subject: str, body: dict[str, Any] | None = None, *, timeout: float | None = None
    ) -> dict[str, Any]:
        """Send a request to `subject` (without the prefix: "STREAM.INFO.ORDERS"), and return the JSON reply.

        Errors that `should_retry` accepts are retried, and a failure to create a stream's store is retried
        once. Over a leafnode connection, a snapshot's chunk size is capped, and extra requests estimate the
        size of a list of subjects or deleted messages.

        Raises JetStreamError if the server refuses, NoResponders if JetStream is not available, Timeout, and
        ClientError if the reply would be too large for that leafnode connection, or if the server is too old
        for the request. Fields that an older server drops become warnings of the running command.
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
        if not self.client._server_info.get("cluster"):  # in a cluster, a newer server may reply
            server_features.require_request(self.local_version, subject)
        try:
            reply = await self._call(subject, body, timeout)
        except (Timeout, NoResponders):
            server_features.require_request(self.local_version, subject)
            raise
        warn_of_dropped_fields(subject, body or {}, reply)
        return reply

    @property
    def local_version(self) -> str:
        """The version of the connected server, or "" if this API is served behind a leafnode connection."""
        return "" if self._is_remote else str(self.client._server_info.get("version", ""))

    @property
    def _is_remote(self) -> bool:
        """Whether this API is reached over a leafnode connection."""
        return is_behind_leafnode(self.client, self.prefix)

    async def _check_subjects_fit(self, subject: str, body: dict[str, Any]) -> None:
        """Raise ClientError if a page of subjects would close the leafnode connection that it crosses.

        Sends two requests to `subject` to estimate the page's size.
        """
        # The page size is fixed, but an offset at the end gives the total, and one near it a sample.
        total = (await self._call(subject, body | {"offset": 1 << 40})).get("total", 0)
        tail = await self._call(subject, body | {"offset": max(0, total - 20)})
        sample = tail["state"].get("subjects") or {}
        count = min(total - body.get("offset", 0), _SUBJECTS_PAGE)
        item_size = 1.25 * len(json.dumps(sample)) / max(1, len(sample))
        self._check_fits(count, "subjects", item_size, "Use a narrower subject filter, or connect")

    def _check_fits(self, count: int, items: str, item_size: float, advice: str) -> None:
        """Raise ClientError if a reply with `count` items of `item_size` bytes could exceed max_payload."""
        if count and count * item_size + _INFO_SIZE > self.client.max_payload:
            raise ClientError(
                f"A reply listing {count:,} {items} could exceed max_payload "
                f"({format_size(self.client.max_payload)}), which would close the leafnode connection to "
                "the JetStream domain.",
                f"{advice} to a server in that domain.",
            )

    async def _call(
        self, subject: str, body: dict[str, Any] | None, timeout: float | None = None
    ) -> dict[str, Any]:
        """Send a request without size checks, retrying transient errors, and return the JSON reply.

        Raises JetStreamError with an enriched message, NoResponders, Timeout, or ClientError for a reply that
        is not a JSON object.
        """
        data = b"" if body is None else json.dumps(body).encode()
        deadline = time.monotonic() + (self.timeout if timeout is None else timeout)
        has_retried_store = False
        while True:
            message = await self.call_raw(subject, data, timeout=timeout)
            try:
                reply = load_json(message.data)
            except ValueError:
                reply = None
            if not isinstance(reply, dict):
                raise ClientError(
                    f"The reply on {self.prefix}.{subject} did not come from JetStream.",
                    "Check that the JetStream API prefix is correct, and that no responder matches it.",
                )
            if "error" not in reply:
                return reply
            error = make_api_error(subject, body or {}, reply["error"])
            if error.description == _STORE_FAILED and not has_retried_store:
                # After deleting an account's last stream, the server removes the empty directories in the
                # background, which can be just as it creates the next stream's directory in them.
                has_retried_store = True
            elif self.should_retry is None or not self.should_retry(error) or time.monotonic() >= deadline:
                raise await self.enrich_error(error, subject, body or {})
            await asyncio.sleep(_RETRY_DELAY)

    async def enrich_error(self, error: JetStreamError, subject: str, body: dict[str, Any]) -> JetStreamError:
        """Improve an error's message in place with existing or conflicting names, and return the error.

        `subject` and `body` are those of the request. This makes further API requests; if they fail, the
        error is unchanged.
        """
        explainer = _EXPLAINERS.get(error.code)
        if explainer is not None:
            callback, self.on_exchange = self.on_exchange, None
            try:
                explanation = await explainer(self, error, subject, body)
            except NatslabError:
                explanation = None
            finally:
                self.on_exchange = callback
            if explanation is not None:
                error.what, error.hint = error.args = explanation
        return error

    async def call_raw(self, subject: str, data: bytes = b"", *, timeout: float | None = None) -> Msg:
        """Send bytes to `subject` (without the prefix), and return the reply message unparsed.

        A status in it (404, 408) is left to the caller. Raises NoResponders or Timeout. The exchange is
        passed to `on_exchange`, if that is set.
        """
        wait = self.timeout if timeout is None else timeout
        full_subject = f"{self.prefix}.{subject}"
        try:
            with untraced():
                reply = await self.client.request(full_subject, data, timeout=wait)
        except nats.errors.NoRespondersError:
            raise NoResponders(
                f"JetStream is not responding on {full_subject}.",
                "Either JetStream is disabled for this account, or the API prefix or domain is wrong.",
                subject,
            ) from None
        except nats.errors.TimeoutError:
            raise Timeout(
                f"JetStream did not reply on {full_subject} within {wait:g} s.",
                "The server may be frozen, or JetStream may have no leader. Check with %natslab status.",
                subject,
            ) from None
        if self.on_exchange is not None:
            self.on_exchange(full_subject, data, reply.data)
        return reply

    async def list_all(
        self, subject: str, key: str, body: dict[str, Any] | None = None, leaderless: list[str] | None = None
    ) -> list[Any]:
        """Return all entries of a paged list (STREAM.NAMES, CONSUMER.LIST.S, ...); `key` is their field.

        Streams or consumers without a leader are included with None for their counters, and their names are
        appended to `leaderless`.
        """
        entries: list[Any] = []
        offset = 0

        async def names(subject: str) -> list[str]:
            return await self.list_all(subject, key, body)

        async def info(subject: str) -> dict[str, Any] | None:
            """Return the reply to an INFO request; None on a timeout or a JetStream error."""
            try:
                return await self.call(subject)
            except (Timeout, JetStreamError):  # no leader, or deleted since it was listed
                return None

        assembled = await list_singly(self.client, self.prefix, subject, names, info)
        while True:
            reply = assembled or await self.call(subject, {**(body or {}), "offset": offset})
            page, missing = reply.get(key) or [], reply.get("missing") or []
            infos = {entry if isinstance(entry, str) else _config_name(entry): entry for entry in page}
            infos |= {name: _leaderless_info(key, name, infos.get(name)) for name in missing}
            entries += infos.values()
            if leaderless is not None:
                leaderless += missing
            offset += len(infos)
            if not infos or offset >= reply.get("total", 0):
                return entries


def warn_of_dropped_fields(subject: str, body: dict[str, Any], reply: dict[str, Any]) -> None:
    """Add a warning to the running command for each field of a request that the server did not store."""
    for warning in server_features.describe_dropped_fields(subject, body, reply):
        notices.warn(warning)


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


#: The fields that only the leader of a stream or consumer knows, set to None.
_LEADER_FIELDS: dict[str, dict[str, Any]] = {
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


def _config_name(info: dict[str, Any]) -> str:
    """Return the name of a stream or consumer from the config in its info."""
    config = info["config"]
    return str(config.get("name") or config.get("durable_name"))


def _leaderless_info(key: str, name: str, info: dict[str, Any] | None) -> dict[str, Any]:
    """Return the info of a leaderless stream or consumer, with None instead of 0 for unknown counters.

    `key` is "streams" or "consumers". `info` is None if the server has not yet noticed the leader's loss.
    """
    name_field = {} if key == "streams" else {"name": name}
    return {"config": {"name": name}, **(info or {}), **name_field, **_LEADER_FIELDS[key]}


def make_api_error(subject: str, body: dict[str, Any], error: dict[str, Any]) -> JetStreamError:
    """Return the JetStreamError for the `error` object of an API reply.

    `subject` and `body` are those of the request; the explanation uses the names in them.
    """
    code, status = int(error.get("err_code", 0)), int(error.get("code", 0))
    description = str(error.get("description", "no reason given"))
    problem, hint = server_features.explain_unknown_field(description) or explain(
        code, subject, body, description
    )
    return JetStreamError(problem, hint, code, status, description, subject, body)


_Explanation = tuple[str, str] | None


def suggest_name(name: str, names: list[str], kind: str, list_command: str) -> str:
    """Return a hint for an unknown `name`: a close match, up to 8 existing `names`, or `list_command`.

    `kind` is the noun for them, such as "stream".
    """
    if not names:
        return f"There are no {kind}s yet."
    folded = {n.lower(): n for n in reversed(names)}
    if match := closest(name.lower(), folded):
        return f"Did you mean {folded[match]}?"
    if len(names) <= 8:
        return available_hint(sorted(names))
    return f"List the {kind}s: {list_command}"


async def _explain_missing_stream(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint naming existing streams or buckets); None if the request names no stream."""
    stream = parse_api_subject(subject)[0]
    if not stream:
        return None
    names = await api.list_all("STREAM.NAMES", "streams")
    for prefix, kind, group in (("KV_", "bucket", "kv"), ("OBJ_", "object store", "object")):
        if stream.startswith(prefix):
            buckets = [n.removeprefix(prefix) for n in names if n.startswith(prefix)]
            return error.what, suggest_name(stream.removeprefix(prefix), buckets, kind, f"%js {group} ls")
    return error.what, suggest_name(stream, names, "stream", "%js stream ls")


async def _explain_missing_consumer(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint naming the stream's consumers); None if the request names no consumer."""
    stream, consumer = parse_api_subject(subject)
    if not consumer:
        return None
    names = await api.list_all(f"CONSUMER.NAMES.{stream}", "consumers")
    if not names:
        return (
            error.what,
            f"It has no consumers yet. Create one: {command('%js consumer add', stream, consumer)}",
        )
    return error.what, suggest_name(consumer, names, "consumer", command("%js consumer ls", stream))


async def _explain_overlap(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint) naming the stream whose subjects overlap the request's; None if not found."""
    stream = parse_api_subject(subject)[0]
    for wanted in body.get("subjects") or [stream]:
        for name in await api.list_all("STREAM.NAMES", "streams", {"subject": wanted}):
            if name == stream:
                continue
            config = (await api.call(f"STREAM.INFO.{name}"))["config"]
            taken = next((s for s in config.get("subjects") or [] if overlaps(s, wanted)), "")
            clause = f", which overlaps with {wanted}" if taken != wanted else ""
            return (
                f"Stream {name} already captures {taken or wanted}{clause}, and the subjects of two "
                f"streams must not overlap (error {error.code}).",
                f"Choose subjects that do not overlap, or change the subjects of {name}.",
            )
    return None


async def _explain_filter(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint listing the stream's subjects) for a filter that matches none of them.

    If the stream has no subjects, the error's own hint is kept.
    """
    stream = parse_api_subject(subject)[0]
    config = (await api.call(f"STREAM.INFO.{stream}"))["config"]
    subjects = config.get("subjects") or []
    return error.what, f"The stream captures {', '.join(subjects)}." if subjects else error.hint


async def _explain_work_queue(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint naming the work queue's existing consumers); None if it has none."""
    stream = parse_api_subject(subject)[0]
    names = sorted(await api.list_all(f"CONSUMER.NAMES.{stream}", "consumers"))
    if not names:
        return None
    shown = names if len(names) <= 8 else [*names[:8], f"{len(names) - 8} more"]
    return error.what, f"The stream is already consumed by {join_names(shown)}. {error.hint}"


async def _explain_reservations(
    api: Api, error: JetStreamError, subject: str, body: dict[str, Any]
) -> _Explanation:
    """Return (message, hint) naming up to three streams with the largest max_bytes; None if none has one.

    Only streams of the storage type that the error is about count.
    """
    storage = "memory" if error.code == 10028 else "file"
    sizes = {
        str(config["name"]): int(config["max_bytes"])
        for config in (info["config"] for info in await api.list_all("STREAM.LIST", "streams"))
        if config["storage"] == storage and int(config.get("max_bytes") or 0) > 0
    }
    if not sizes:
        return None
    largest, *rest = sorted(sizes, key=lambda name: -sizes[name])[:3]
    summary = join_names(
        [
            f"{largest} has reserved {format_size(sizes[largest])}",
            *(f"{n} {format_size(sizes[n])}" for n in rest),
        ]
    )
    edit = command("%js stream edit", largest, flags="--max-bytes SIZE")
    return (
        f"{error.what.partition(' (error')[0]}: {summary} (error {error.code}).",
        f"Reduce its reservation: {edit}",
    )


_EXPLAINERS: dict[
    int, Callable[[Api, JetStreamError, str, dict[str, Any]], Awaitable[tuple[str, str] | None]]
] = {
    10014: _explain_missing_consumer,
    10028: _explain_reservations,
    10047: _explain_reservations,
    10059: _explain_missing_stream,
    10065: _explain_overlap,
    10093: _explain_filter,
    10099: _explain_work_queue,
    10100: _explain_work_queue,
    10149: _explain_missing_consumer,
}
