"""Asking every server at once, over the system account, and who of the lab did not answer."""

from __future__ import annotations

import functools
import json
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, TypeVar, cast

import click
import nats.errors
from nats.aio.client import Client

from natslab._util.text import available, listed
from natslab.commands.common.capture import Capture
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, NUMBER, Number, flag, many, together
from natslab.commands.common.json_view import Node
from natslab.commands.common.protocol_lines import INBOX, requested
from natslab.commands.common.quorum import APART
from natslab.commands.common.unreachable import absent, states_of
from natslab.commands.jobs.watching import Watching
from natslab.errors import ClientError, CommandError, Timeout
from natslab.sources.survey.observer import decode_reply
from natslab.sources.survey.paging import ROLL_CALL, SMALL, Json, Pager
from natslab.tape.subject import matches

F = TypeVar("F", bound=Callable[..., Any])

_GAP = 0.3  # seconds without a further answer that end the wait
_EXPECTED_GAP = 1.5  # the same while a known number of answers is incomplete: a busy or distant server


#: Why, of most verbs of servers.
ALL = "A request to all servers at once, in the system account; each answers for itself."


def polled(what: str) -> list[str]:
    """That request, as `--explain` shows it."""
    return [f"SUB {INBOX} 1", *requested(f"$SYS.REQ.SERVER.PING.{what}")]


class Answer:
    """What one server said: its `name`, `cluster` and `id`, and the `data`, fields as attributes."""

    def __init__(self, said: Mapping[str, Any], rtt: float) -> None:
        self.reply = dict(said)
        self.server: dict[str, Any] = said.get("server") or {}
        self.facts: dict[str, Any] = said.get("data") or said.get("statsz") or {}
        self.error: str = str((said.get("error") or {}).get("description", ""))
        self.rtt = rtt

    @property
    def name(self) -> str:
        """The server's name."""
        return str(self.server.get("name", ""))

    @property
    def cluster(self) -> str:
        """The cluster that it belongs to; "" for a server alone."""
        return str(self.server.get("cluster", ""))

    @property
    def id(self) -> str:
        """What the servers call each other."""
        return str(self.server.get("id", ""))

    @property
    def data(self) -> Node:
        """What it said, as attributes."""
        return Node(self.facts)

    def __repr__(self) -> str:
        return f"<answer of {self.name}>"

    def json(self) -> dict[str, Any]:
        """As it came over the wire."""
        return {
            "server": self.server,
            **({"error": self.error} if self.error else {"data": self.facts}),
        }


async def ask_all(
    context: Context,
    system: Client,
    what: str,
    body: Mapping[str, Any],
    expect: int,
    first: float,
    about: str = "SERVER",
) -> list[Answer]:
    """What every server answers to `$SYS.REQ.SERVER.PING.<what>`, by name.

    About "ACCOUNT" any user may ask: each then tells of the account of that user.

    Waits for `expect` answers, or until no more come; `first` seconds for the first. Raises ClientError
    when none comes.
    """
    subject = f"$SYS.REQ.{about}.PING.{what}"
    if context.elsewhere and what not in SMALL:
        answers = await _paged(context, system, about, what, body, expect)
    else:
        answers = await _gather(context, system, subject, body, expect, first, gzip=bool(context.elsewhere))
    if not answers:
        raise Timeout(
            f"No server answered {subject}.",
            "Only users of the system account may ask; without --user the lab's own is used."
            if context.elsewhere or context.lab_user
            else "%natslab status shows the servers.",
        )
    return sorted(answers, key=lambda a: (a.name, a.id))


async def _paged(
    context: Context, client: Client, scope: str, report: str, body: Mapping[str, Any], expect: int
) -> list[Answer]:
    """Request a report from external servers so that no reply can close a leafnode connection."""

    async def send(subject: str, options: Mapping[str, Any], names: Collection[str]) -> list[Json]:
        answers = await _gather(context, client, subject, options, 0, context.timeout, names, gzip=True)
        return list({answer.id: answer.reply for answer in answers if answer.id}.values())

    subject = f"$SYS.REQ.{scope}.PING"
    # Not only `expect` of them: the first to answer need not be those that a filter selects.
    roll = await _gather(context, client, f"{subject}.{report}", ROLL_CALL, 0, context.timeout)
    servers = [answer.server for answer in roll if answer.id]
    watcher = context.attached.survey.system if context.attached else None
    varz: dict[str, Json] = context.attached.survey.round.varz if context.attached else {}
    several_clusters = len({server.get("cluster") or server["id"] for server in servers}) > 1
    if scope == "SERVER" and several_clusters and (watcher is None or watcher.may(f"{subject}.VARZ")):
        replies = await send(f"{subject}.VARZ", {}, [server["name"] for server in servers])
        varz = {reply["server"]["id"]: reply.get("data") or {} for reply in replies}
    pager = Pager(send, client._server_info, servers, varz, scope)
    answers = [Answer(reply, 0.0) for reply in await pager.request(report, body)]
    context.notes += [note for note in pager.omitted if note not in context.notes]
    if pager.omitted and not answers:
        raise ClientError(pager.omitted[0])
    return answers[: expect or None]


async def _gather(
    context: Context,
    system: Client,
    subject: str,
    body: Mapping[str, Any],
    expect: int,
    first: float,
    names: Collection[str] = (),
    *,
    gzip: bool = False,
) -> list[Answer]:
    """Publish one request; collect `expect` replies, or those of the servers `names`, or all until a gap."""
    awaited = list(names)  # servers of different clusters may have the same name
    inbox = system.new_inbox()
    sub = await system.subscribe(inbox)
    begun = time.monotonic()
    answers: list[Answer] = []
    payload = json.dumps(context.accounts.keyed(body)).encode() if body else b""
    try:
        await system.publish(
            subject, payload, reply=inbox, headers={"Accept-Encoding": "gzip"} if gzip else None
        )
        if context.trace_on:
            context.trace.append(f">>> {subject}: {payload.decode() or '(nothing)'}")
        while awaited if names else (not expect or len(answers) < expect):
            left = begun + (context.timeout if answers else first) - time.monotonic()
            if answers and not names:
                left = min(left, _EXPECTED_GAP if expect else _GAP)
            if left <= 0:
                break
            try:
                msg = await sub.next_msg(left)
            except nats.errors.TimeoutError:
                break
            if not msg.data:
                break  # 503: nobody there, or no right to ask
            if (reply := decode_reply(msg.data)) is None:
                continue
            if context.trace_on:
                text = json.dumps(reply) if gzip else msg.data.decode("utf-8", "replace")
                context.trace.append(f"<<< {text[:2000]}")
            answers.append(Answer(context.accounts.named(reply), time.monotonic() - begun))
            if answers[-1].name in awaited:
                awaited.remove(answers[-1].name)
    finally:
        if not system.is_closed:
            await sub.unsubscribe()
    return answers


LIMIT = click.argument("limit", required=False, type=NUMBER)
ARCHIVE = flag("--archive", type=FILE, help="ask nobody: read what an audit archive holds")

_LIMITING = together(
    flag("--host", help="only the server of this name"),
    flag("--cluster", help="only servers of this cluster"),
    many("--tags", help="only servers with this tag"),
    flag("--watch", type=Number(1, 3600), help="go on, and look again every so many seconds"),
    ARCHIVE,
)


def limiting(run: F) -> F:
    """The flags that say which servers a report is about, and whether it is made again and again."""

    @functools.wraps(run)
    async def maybe_again(context: Context, *, watch: int | None, **said: Any) -> Any:
        if watch is None:
            return await run(context, **said)
        return await Watching(context, "report", lambda: run(context, **said), watch).go()

    return _LIMITING(cast("F", maybe_again))


class Servers:
    """The servers that a report or request is about, and who of them was silent.

    Parameters
    ----------
    line: the line that asks.
    expect: so many answers are waited for; 0: as many as the lab has servers that can answer.
    host, cluster, tags: only servers for which that is so; "" and () are all.
    host_is: the name of the server's field that `host` is about.
    """

    def __init__(
        self,
        context: Context,
        expect: int | None = None,
        host: str | None = None,
        cluster: str | None = None,
        tags: Iterable[str] = (),
        host_is: str = "server_name",
    ) -> None:
        self.line = context
        self.expect = expect or 0
        said = {host_is: host, "cluster": cluster, "tags": list(tags)}
        self.filter = {k: v for k, v in said.items() if v}

    async def ask(self, what: str, body: Mapping[str, Any] | None = None) -> list[Answer]:
        """Their answers by name; those that refuse are left out. Raises ClientError when all refuse."""
        return self.accepted(await self.raw(what, body))

    async def raw(self, what: str, body: Mapping[str, Any] | None = None) -> list[Answer]:
        """The same with the refusals among them."""
        line = self.line
        if archive := line.values.get("archive"):
            return self._stored(Capture(archive), what, body or {})
        try:
            async with line.system() as system:
                expect = self.expect
                if not expect and not self.filter and not line.elsewhere:
                    expect = len(states_of(line)) - len(absent(line))
                # It may be that no server is as the filter says.
                first = min(line.timeout, 1.0) if self.filter and not line.elsewhere else line.timeout
                asked = {**(body or {}), **self.filter}
                return await ask_all(line, system, what, asked, expect, first)
        except ClientError as e:
            raise self._nobody(e) from None

    def _stored(self, capture: Capture, what: str, body: Mapping[str, Any]) -> list[Answer]:
        """What they had answered when the archive was made, of those that the filter chooses."""
        account = str(body.get("account") or "") if what in ("ACCOUNTZ", "RAFTZ") else ""
        # What STATSZ says is in VARZ too.
        said = capture.answers("VARZ" if what == "STATSZ" else what, account)
        self.line.problems += capture.problems
        if capture.problems and not said:
            raise CommandError(capture.problems[0], "Make the archive again: %nats audit gather")
        answers = sorted((Answer(one, 0.0) for one in said), key=lambda a: (a.name, a.id))
        wanted = {"name" if k == "server_name" else k: v for k, v in self.filter.items()}
        tags = set(wanted.pop("tags", ()))
        answers = [a for a in answers if tags <= set(a.server.get("tags") or ())]
        answers = [a for a in answers if all(a.server.get(k) == v for k, v in wanted.items())]
        for answer in answers if what == "CONNZ" else ():
            answer.facts["connections"] = [
                one for one in answer.facts.get("connections") or [] if _asked_for(one, body)
            ]
        return answers

    def _nobody(self, error: ClientError) -> ClientError | CommandError:
        if not self.filter or self.line.elsewhere:
            return error
        said = " and ".join(
            f"{'tags' if k == 'tags' else 'cluster' if k == 'cluster' else 'name'} "
            f"{', '.join(v) if isinstance(v, list) else v}"
            for k, v in self.filter.items()
        )
        return CommandError(f"No server with the {said} answers.", available(states_of(self.line)))

    @staticmethod
    def accepted(answers: list[Answer]) -> list[Answer]:
        """Those that did not refuse. Raises ClientError, with their words, when all did."""
        good = [a for a in answers if not a.error]
        if answers and not good:
            names = listed(sorted({a.name for a in answers}))
            raise ClientError(f"{names} refused: {answers[0].error}.", "Look at the flags.")
        return good

    def silent(self, answers: Iterable[Answer]) -> list[str]:
        """A note for each server of the lab that did not answer, with the reason."""
        if self.line.elsewhere or self.filter or self.expect:
            return []
        names = {a.name for a in answers}
        away = absent(self.line)
        notes = []
        for name in states_of(self.line):
            if name not in names:
                why = f": it is {away[name]}" if name in away else ""
                ask = f". --on {name} asks it" if away.get(name) == APART else ""
                notes.append(f"{name} did not answer{why}{ask}.")
        return notes


def _asked_for(connection: Mapping[str, Any], body: Mapping[str, Any]) -> bool:
    """Whether CONNZ would have told of the connection."""
    subject = body.get("filter_subject")
    heard = [*(connection.get("subscriptions_list") or [])]
    heard += [one["subject"] for one in connection.get("subscriptions_list_detail") or []]
    return (
        body.get("state") != 1  # closed ones are not kept
        and body.get("acc") in (None, connection.get("account"))
        and body.get("user") in (None, connection.get("authorized_user"))
        and (not subject or any(matches(one, subject) or matches(subject, one) for one in heard))
    )
