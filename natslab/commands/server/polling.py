"""Send a monitoring request to all servers over the system account, and note which did not reply."""

from __future__ import annotations

import functools
import json
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, TypeVar, cast

import click
import nats.errors
from nats.aio.client import Client

from natslab._util.listeners import Listeners
from natslab._util.text import available_hint, join_names
from natslab.clients import nats_py
from natslab.clients.connection import BaseClient
from natslab.clients.reports import Connection, Connections, R, decode
from natslab.commands.common.capture import AuditArchive
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, NUMBER, Number, combine_flags, flag, multi_flag
from natslab.commands.common.protocol_lines import INBOX, request_lines
from natslab.commands.common.quorum import SEPARATE_SYSTEM
from natslab.commands.jetstream.json_view import JsonObject
from natslab.commands.jetstream.unreachable import lab_server_states, unreachable_servers
from natslab.commands.jobs.watching import Watching
from natslab.errors import ClientError, CommandError, Timeout
from natslab.operations.survey.observer import Observer, decode_reply
from natslab.operations.survey.paging import ROLL_CALL, SMALL, Json, Pager
from natslab.tape.subject import matches

F = TypeVar("F", bound=Callable[..., Any])

_GAP = 0.3  # seconds of silence after a reply that end the wait
_EXPECTED_GAP = 1.5  # used instead while expected replies are missing: a server may be busy or far away


#: The --explain text of most `nats server` commands.
POLL_EXPLANATION = (
    "Sends one request to all servers through the system account, and each server replies with its own data."
)


def explain_poll(endpoint: str) -> list[str]:
    """Return the protocol lines, for `--explain`, that request an endpoint such as VARZ from all servers."""
    return [f"SUB {INBOX} 1", *request_lines(f"$SYS.REQ.SERVER.PING.{endpoint}")]


class ServerReply:
    """One server's reply to a monitoring request.

    `server` is the server's identity, `facts` the reported data as a dict, `error` the error description or
    "", `reply` the whole message and `rtt` the round-trip time in seconds.
    """

    def __init__(self, reply: Mapping[str, Any], rtt: float) -> None:
        self.reply = dict(reply)
        self.server: dict[str, Any] = reply.get("server") or {}
        self.facts: dict[str, Any] = reply.get("data") or reply.get("statsz") or {}
        self.error: str = str((reply.get("error") or {}).get("description", ""))
        self.rtt = rtt

    @property
    def name(self) -> str:
        """The server's name."""
        return str(self.server.get("name", ""))

    @property
    def cluster(self) -> str:
        """The name of the server's cluster; "" for a standalone server."""
        return str(self.server.get("cluster", ""))

    @property
    def id(self) -> str:
        """The server's unique ID."""
        return str(self.server.get("id", ""))

    @property
    def data(self) -> JsonObject:
        """The reported data, with its fields as attributes."""
        return JsonObject(self.facts)

    def read(self, kind: type[R]) -> R:
        """Return the reported data as a typed report, such as Varz. Raises ReportError."""
        return decode(kind, self.facts)

    def __repr__(self) -> str:
        return f"<reply from {self.name}>"

    def json(self) -> dict[str, Any]:
        """Return a dict with "server" and either "data" or, if the request failed, "error"."""
        return {"server": self.server, **({"error": self.error} if self.error else {"data": self.facts})}


def expected_replies(context: Context) -> int:
    """Return how many lab servers can reply to a monitoring request; 0, for unknown, outside a lab."""
    return 0 if context.is_external else len(lab_server_states(context)) - len(unreachable_servers(context))


async def request_all(
    context: Context,
    system: Client,
    endpoint: str,
    body: Mapping[str, Any],
    expect: int,
    first: float,
    scope: str = "SERVER",
) -> list[ServerReply]:
    """Request `$SYS.REQ.<scope>.PING.<endpoint>` and return the replies, sorted by server name.

    Error replies are included. With scope "ACCOUNT", any user may send it, and the servers report on that
    user's account. Waits up to `first` seconds for the first reply, then for `expect` replies (0: until they
    stop arriving). Raises Timeout if there is none. External servers are asked for large reports in pages,
    which may add to `context.notes`.
    """
    subject = f"$SYS.REQ.{scope}.PING.{endpoint}"
    if context.is_external and endpoint not in SMALL:
        replies = await _request_paged(context, system, scope, endpoint, body, expect)
    else:
        replies = await _collect_replies(
            context, system, subject, body, expect, first, gzip=bool(context.is_external)
        )
    if not replies:
        raise Timeout(
            f"No server replied to {subject}.",
            "Only users of the system account can send this request. In a lab, omit --user to use its "
            "system user."
            if context.is_external or context.lab_user
            else "Check the servers with %natslab status.",
        )
    return sorted(replies, key=lambda a: (a.name, a.id))


async def _request_paged(
    context: Context, client: Client, scope: str, report: str, body: Mapping[str, Any], expect: int
) -> list[ServerReply]:
    """Request a report from external servers in pages and return up to `expect` replies (0: all).

    Paging keeps a large reply from closing a leafnode connection. Notes on omitted data are added to
    `context.notes`; raises ClientError if everything was omitted. The replies have an `rtt` of 0.
    """
    connected_to = nats_py.server_info(client).get("server_id")

    async def send(subject: str, options: Mapping[str, Any], ids: Collection[str]) -> list[Json]:
        """Publish one request and return the raw reply of each server, waiting for those in `ids`."""
        if nats_py.server_info(client).get("server_id") != connected_to:
            return []  # after a reconnect, replies take another path than they were sized for
        results = await _collect_replies(
            context, client, subject, options, 0, context.timeout, ids, gzip=True
        )
        return list({reply.id: reply.reply for reply in results if reply.id}.values())

    subject = f"$SYS.REQ.{scope}.PING"
    # Collect all replies, not just `expect`: the first ones may not be those that a filter selects.
    roll_call = await _collect_replies(context, client, f"{subject}.{report}", ROLL_CALL, 0, context.timeout)
    servers = [reply.server for reply in roll_call if reply.id]
    may = await _read_permissions(context, client) if servers and scope == "SERVER" else lambda subject: False
    survey = context.attached.survey if context.attached else None
    varz: dict[str, Json] = survey.latest.varz if survey and survey.system else {}
    several_clusters = len({server.get("cluster") or server["id"] for server in servers}) > 1
    if several_clusters and may(f"{subject}.VARZ"):
        replies = await send(f"{subject}.VARZ", {}, [server["id"] for server in servers])
        varz = {reply["server"]["id"]: reply.get("data") or {} for reply in replies}
    elif scope == "SERVER" and not context.has_attached_login:
        varz = {}  # the pager would take them as proof that this user is in the system account
    pager = Pager(send, nats_py.server_info(client), servers, varz, scope, may)
    results = [ServerReply(reply, 0.0) for reply in await pager.request(report, body)]
    context.notes += [note for note in pager.omitted if note not in context.notes]
    if pager.omitted and not results:
        raise ClientError(pager.omitted[0])
    return results[: expect or None]


async def _read_permissions(context: Context, client: Client) -> Callable[[str], bool]:
    """Return a function that reports whether `client` may publish to a subject; may request USER.INFO."""
    for observer in context.attached.survey.observers if context.attached else ():
        if observer.client is client:
            return observer.may
    assert isinstance(client, BaseClient)
    observer = Observer(client)
    listeners, client.refused = client.refused, Listeners()  # this refusal must not fail the command
    try:
        await observer.start(system=False)
    except ClientError:
        return lambda subject: ".PING." in subject  # what the nats CLI needs
    finally:
        client.refused = listeners
    return observer.may


async def _collect_replies(
    context: Context,
    system: Client,
    subject: str,
    body: Mapping[str, Any],
    expect: int,
    first: float,
    ids: Collection[str] = (),
    *,
    gzip: bool = False,
) -> list[ServerReply]:
    """Publish one request and return the replies in order of arrival; [] if none comes in `first` seconds.

    Stops once the servers in `ids` have replied, or else after `expect` replies or a gap; also, silently,
    on no responders or at the command's timeout. Undecodable replies are skipped, and account names are
    translated both ways. With --trace, the exchange is appended to `context.trace`.
    """
    awaited = set(ids)
    inbox = system.new_inbox()
    sub = await system.subscribe(inbox)
    started = time.perf_counter()
    replies: list[ServerReply] = []
    payload = json.dumps(context.account_names.translate_request(body)).encode() if body else b""
    try:
        await system.publish(
            subject, payload, reply=inbox, headers={"Accept-Encoding": "gzip"} if gzip else None
        )
        if context.tracing:
            context.trace.append(f">>> {subject}: {payload.decode() or '(nothing)'}")
        while awaited if ids else (not expect or len(replies) < expect):
            remaining = started + (context.timeout if replies else first) - time.perf_counter()
            if replies and not ids:
                remaining = min(remaining, _EXPECTED_GAP if expect else _GAP)
            if remaining <= 0:
                break
            try:
                msg = await sub.next_msg(remaining)
            except nats.errors.TimeoutError:
                break
            if not msg.data:
                break  # 503: no responders, or no permission
            if (reply := decode_reply(msg.data)) is None:
                continue
            if context.tracing:
                text = json.dumps(reply) if gzip else msg.data.decode("utf-8", "replace")
                context.trace.append(f"<<< {text[:2000]}")
            replies.append(
                ServerReply(context.account_names.translate_reply(reply), time.perf_counter() - started)
            )
            awaited.discard(replies[-1].id)
    finally:
        if not system.is_closed:
            await sub.unsubscribe()
    return replies


LIMIT = click.argument("limit", required=False, type=NUMBER)
ARCHIVE = flag("--archive", type=FILE, help="read from this audit archive instead of querying the servers")

_SERVER_FLAGS = combine_flags(
    flag("--host", help="query only the server with this name"),
    flag("--cluster", help="query only the servers in this cluster"),
    multi_flag("--tags", help="query only the servers with this tag"),
    flag("--watch", type=Number(1, 3600), help="keep refreshing the report at this interval, in seconds"),
    ARCHIVE,
)


def server_flags(run: F) -> F:
    """Decorate a report command with the flags that select servers, and with --watch, which repeats it."""

    @functools.wraps(run)
    async def run_or_watch(context: Context, *, watch: int | None, **flags: Any) -> Any:
        """Run the report once, or start a background job that repeats it every `watch` seconds."""
        if watch is None:
            return await run(context, **flags)
        return await Watching(context, "report", lambda: run(context, **flags), watch).go()

    return _SERVER_FLAGS(cast("F", run_or_watch))


class Servers:
    """Sends monitoring requests to a selection of servers, or reads their replies from --archive.

    Parameters
    ----------
    context: the running command.
    expect: the number of replies to wait for; 0 means one from each lab server that can reply.
    host, cluster, tags: filters on the servers; an empty one matches all.
    """

    def __init__(
        self,
        context: Context,
        expect: int | None = None,
        host: str | None = None,
        cluster: str | None = None,
        tags: Iterable[str] = (),
    ) -> None:
        self.context = context
        self.expect = expect or 0
        filters = {"server_name": host, "cluster": cluster, "tags": list(tags)}
        self.filter = {k: v for k, v in filters.items() if v}

    async def request(self, endpoint: str, body: Mapping[str, Any] | None = None) -> list[ServerReply]:
        """Request a monitoring endpoint and return the successful replies, sorted by server name.

        Raises ClientError if all replies are errors, and ClientError or CommandError if no server replies.
        """
        return self.drop_errors(await self.request_raw(endpoint, body))

    async def request_raw(self, endpoint: str, body: Mapping[str, Any] | None = None) -> list[ServerReply]:
        """Request a monitoring endpoint and return all replies, errors included, sorted by server name.

        Uses the system connection and the server filter; with --archive, nothing is sent and the replies are
        read from that file. Raises ClientError or CommandError if no server replies.
        """
        context = self.context
        if archive := context.values.get("archive"):
            return self._read_archive(AuditArchive(archive), endpoint, body or {})
        try:
            async with context.system() as system:
                expect = self.expect
                if not expect and not self.filter:
                    expect = expected_replies(context)
                # The filter may match no server, so do not wait long.
                first = (
                    min(context.timeout, 1.0) if self.filter and not context.is_external else context.timeout
                )
                options = {**(body or {}), **self.filter}
                return await request_all(context, system, endpoint, options, expect, first)
        except ClientError as e:
            raise self._no_reply_error(e) from None

    def _read_archive(
        self, capture: AuditArchive, endpoint: str, body: Mapping[str, Any]
    ) -> list[ServerReply]:
        """Return the archived replies of an endpoint from the servers that match the filter, by name.

        For CONNZ, only the connections that match `body` are kept. Problems with the archive are added to
        `context.problems`; raises CommandError if they leave no reply.
        """
        account = str(body.get("account") or "") if endpoint in ("ACCOUNTZ", "RAFTZ") else ""
        # VARZ contains the data of STATSZ.
        archived = capture.replies("VARZ" if endpoint == "STATSZ" else endpoint, account)
        self.context.problems += capture.problems
        if capture.problems and not archived:
            raise CommandError(capture.problems[0], "To create a new archive, run: %nats audit gather")
        replies = sorted((ServerReply(entry, 0.0) for entry in archived), key=lambda a: (a.name, a.id))
        wanted = {"name" if k == "server_name" else k: v for k, v in self.filter.items()}
        tags = set(wanted.pop("tags", ()))
        replies = [a for a in replies if tags <= set(a.server.get("tags") or ())]
        replies = [a for a in replies if all(a.server.get(k) == v for k, v in wanted.items())]
        for reply in replies if endpoint == "CONNZ" else ():
            connections = reply.read(Connections).connections
            reply.facts["connections"] = [c.raw for c in connections if _matches_connz_request(c, body)]
        return replies

    def _no_reply_error(self, error: ClientError) -> ClientError | CommandError:
        """Return a CommandError that names the filter if one was used on a lab, else `error` unchanged."""
        if not self.filter or self.context.is_external:
            return error
        criteria = " and ".join(
            f"{'tags' if k == 'tags' else 'cluster' if k == 'cluster' else 'name'} "
            f"{', '.join(v) if isinstance(v, list) else v}"
            for k, v in self.filter.items()
        )
        return CommandError(
            f"No server with the {criteria} replied.", available_hint(lab_server_states(self.context))
        )

    @staticmethod
    def drop_errors(replies: list[ServerReply]) -> list[ServerReply]:
        """Return the replies that are not errors. Raises ClientError if there are only errors."""
        successful = [a for a in replies if not a.error]
        if replies and not successful:
            names = join_names(sorted({a.name for a in replies}))
            raise ClientError(
                f"{names} rejected the request: {replies[0].error}.",
                "Check the values of the flags that you passed; --help describes them.",
            )
        return successful

    def missing_notes(self, replies: Iterable[ServerReply]) -> list[str]:
        """Return a note, with the reason if known, for each lab server that is missing from the replies.

        Returns [] for an external system, and if a filter or an expected count was given.
        """
        if self.context.is_external or self.filter or self.expect:
            return []
        names = {a.name for a in replies}
        unreachable = unreachable_servers(self.context)
        notes = []
        for name in lab_server_states(self.context):
            if name not in names:
                reason = f": it is {unreachable[name]}" if name in unreachable else ""
                hint = f". Use --on {name} to query it" if unreachable.get(name) == SEPARATE_SYSTEM else ""
                notes.append(f"{name} did not answer{reason}{hint}.")
        return notes


def _matches_connz_request(connection: Connection, body: Mapping[str, Any]) -> bool:
    """Return whether an archived connection passes the account, user and subject filters of a CONNZ `body`.

    Always False for a request for closed connections, which archives do not contain.
    """
    subject = body.get("filter_subject")
    subjects = connection.subscriptions_list + [sub.subject for sub in connection.subscriptions_list_detail]
    return (
        body.get("state") != 1  # archives contain no closed connections
        and body.get("acc") in (None, connection.account)
        and body.get("user") in (None, connection.authorized_user)
        and (
            not subject or any(matches(pattern, subject) or matches(subject, pattern) for pattern in subjects)
        )
    )
