"""`nats stream`: create, change, show, purge and remove streams."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import json_text, one_line
from natslab._util.text import command, format_count, format_size, join_names, quoted
from natslab.clients.direct_get import fetch_subject_counts
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, FORCE, JSON, NUMBER, flag, require_force, switch
from natslab.commands.common.protocol_lines import api_request_lines, format_argument
from natslab.commands.common.registry import NATS, refuse
from natslab.commands.common.results import Result, Text, cli_count
from natslab.commands.jetstream.config_schema import STREAM as FIELDS
from natslab.commands.jetstream.config_schema import check_no_conflict
from natslab.commands.jetstream.info import (
    STREAM_INFO,
    Change,
    Listing,
    Names,
    StreamInfo,
    StreamState,
    diff_configs,
    format_diff,
)
from natslab.commands.jetstream.names import (
    all_streams_flag,
    check_name,
    hidden_streams_note,
    is_internal,
    pick_stream,
)
from natslab.commands.jetstream.replication import (
    CREATE_WAIT,
    PUBLISH_WAIT,
    create_stream,
    find_stream,
    wait_for_replicas,
)
from natslab.commands.stream import offline
from natslab.commands.stream.config_flags import (
    CONFIG_FILE,
    apply_flags,
    build_config,
    check_config,
    config_options,
    drop_replaced_metadata,
    limit_warnings,
    read_given_config,
)
from natslab.commands.stream.loss import (
    check_losses,
    describe_origin_losses,
    predict_stream_losses,
    warn_of_losses,
)
from natslab.errors import CommandError, Timeout
from natslab.servers.process.disk import write

STREAM = NATS.group(
    "stream",
    "str",
    "st",
    "ms",
    "s",
    help="Manage streams, which store messages in JetStream.",
    shared=all_streams_flag,
)

ALL = switch("--all", "-a", help="include the streams that store buckets")
DRY_RUN = switch("--dry-run", help="show the request without sending it")

_INFO_EXPLANATION = "The stream's leader returns the stream's configuration and state in one reply."


class Request(Result):
    """The result of a dry run: the `.subject` and `.body` of the API request that was not sent."""

    def __init__(self, subject: str, body: Mapping[str, Any]) -> None:
        super().__init__()
        self.subject = subject
        self.body = dict(body)

    def text(self) -> str:
        """Return a dry-run notice, the request's subject and its body as JSON."""
        return f"Nothing was done (dry run). The request would be:\n\n{self.subject}\n{json_text(self.body)}"

    def json(self) -> Any:
        """Return a dict with the request's "subject" and its body under "request"."""
        return {"subject": self.subject, "request": self.body}


def stream_argument(context: Context) -> str:
    """Return the command's stream argument, or a placeholder, for `--explain`."""
    return format_argument(context, "stream")


async def fetch_stream_info(api: Api, name: str | None, all: bool = False, **options: Any) -> StreamInfo:
    """Fetch the info of stream `name`, or of the only stream if that is None; raise if there is none.

    While it has no leader or a lagging replica, polls for up to 0.5 s and then returns the info as it is.
    `all` is passed to `pick_stream`, and `options` form the body of the request.
    """
    stream = await pick_stream(api, name, all)
    subject = f"STREAM.INFO.{stream}"
    return StreamInfo(
        await wait_for_replicas(api, subject, await api.call(subject, options or None), PUBLISH_WAIT)
    )


def _explain_add(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that look up the stream and then create it."""
    config = build_config(context.values["stream"], context.body, context.values)
    name = one_line(config["name"])
    return [*api_request_lines(f"STREAM.INFO.{name}"), *api_request_lines(f"STREAM.CREATE.{name}", config)]


@STREAM.verb(
    "add",
    "create",
    "new",
    example="%js stream add ORDERS --subjects 'orders.>'",
    takes_body=True,
    why=(
        "A stream stores a copy of every message published to its subjects, by any client, and gives each "
        "one a sequence number. The request contains the configuration. It is rejected if a stream of "
        "that name exists with a different configuration, unless the configuration comes from the cell "
        "body, in which case the stream is updated atomically."
    ),
    wire=_explain_add,
)
@click.argument("stream", required=False)
@CONFIG_FILE
@switch("--validate", help="only validate the configuration")
@flag("--output", type=FILE, help="write the configuration to this file instead of creating the stream")
@config_options("a")
@JSON
@switch("--defaults", help="ignored: unspecified settings always use the nats CLI's defaults")
@switch("--force", "-f", help="update an existing stream, even if that removes messages")
@DRY_RUN
async def add(
    context: Context, stream: str | None, validate: bool, output: Path | None, defaults: bool, force: bool,
    dry_run: bool, **flags: Any,
) -> Result:  # fmt: skip
    """Create a stream.

    If a stream with that name already exists, the command fails unless the configuration is identical.

    %%js stream reads the name and the configuration from the cell body. If the stream exists, this form
    updates it to match and shows what changed. The whole update is rejected if it would change an immutable
    field, or if it would remove messages and -f is not given.
    """
    config = build_config(stream, context.body, flags)
    name = check_name(config["name"], "stream")
    check_config(config)
    if context.body is None and flags["config"] is None and not _has_input(config):
        raise CommandError(
            f"The stream {name} would never receive messages, because it has no subjects, mirror or sources.",
            f"Specify subjects, as in --subjects {quoted(name.lower() + '.>')}, or copy from another "
            "stream with --mirror or --source.",
        )
    if validate:
        return Text(f"The configuration of stream {name} can be read", valid=True, config=config)
    if output is not None:
        write(output, json_text(config) + "\n")
        return Text(f"The configuration of stream {name} was written to {output}", file=str(output))
    if dry_run:
        return Request(f"$JS.API.STREAM.CREATE.{name}", config)
    async with context.jetstream() as api:
        before = await find_stream(api, name)
        if before is not None and (force or context.body is not None):
            return await update_stream(api, before, config, force)
        notes = [] if before else await describe_origin_losses(api, {}, config)
        result = StreamInfo(await create_stream(api, config))  # fails if it exists with another configuration
        if before is not None:
            return Change(f"Stream {name}", result.facts, {}, FIELDS, STREAM_INFO)
        result.heading = f"Stream {name} was created"
        result.notes += notes
        await _add_creation_notes(api, result, bool(config.get("subjects")))
        return result


def _has_input(config: Mapping[str, Any]) -> bool:
    """Return whether the configuration has subjects, a mirror or sources."""
    return any(config.get(field) for field in ("subjects", "mirror", "sources"))


async def _add_creation_notes(api: Api, result: StreamInfo, has_subjects: bool) -> None:
    """Add notes and warnings to a new stream's `result` on likely mistakes.

    These are unreachable limits, a subject that defaulted to the stream's name, and missing source streams,
    which it looks up on the server.
    """
    config = result.config
    result.warn(*limit_warnings(result.facts["config"]))
    if config.subjects == [result.name] and not has_subjects:
        result.notes.append(
            f"the stream captures only the subject {one_line(result.name)}; use --subjects to specify others."
        )
    sources = [config.mirror] if config.get("mirror") else config.sources
    for source in sources:
        if not source.get("external") and await find_stream(api, source.name) is None:
            name, domain = one_line(source.name), one_line(result.facts.get("domain", ""))
            result.warn(
                f"the domain {domain} has no stream {name}, so nothing is copied until it has. A stream in "
                "another domain needs that domain's API prefix as `external`."
                if domain
                else f"the stream {name} does not exist yet, so nothing is copied until it is created."
            )


async def update_stream(api: Api, before: dict[str, Any], wanted: dict[str, Any], force: bool) -> Change:
    """Update the stream whose info is `before` to the configuration `wanted`; return the differences.

    Nothing is sent if nothing would change. If the replica count changes, waits up to 3 s for the replicas.
    Raises CommandError if messages would be deleted and `force` is unset, and JetStreamError, with the
    requested changes in its hint, if the server refuses.
    """
    name = wanted["name"]
    requested = diff_configs(before["config"], _with_server_defaults(before["config"], wanted), FIELDS)
    if not requested:
        return Change(f"Stream {name}", before, {}, FIELDS, STREAM_INFO)
    if not force:
        check_losses(await predict_stream_losses(api, before, wanted), f"stream {name}")
    notes = await describe_origin_losses(api, before["config"], wanted)
    try:
        after = await api.call(f"STREAM.UPDATE.{name}", wanted)
    except JetStreamError as e:
        if e.code not in (10052, 10055, 10061, 10069):
            raise
        fields = "; ".join(text.strip() for text in format_diff(requested, FIELDS))
        reason = e.description.removeprefix("stream configuration update ").rstrip(".")
        e.what = (
            f"Stream {name} was not updated because the server rejected the change: {reason} (error "
            f"{e.code})."
        )
        e.hint = (
            f"Requested changes: {fields}. Omit the fields that cannot be changed, or remove the "
            "stream and create it again."
        )
        e.args = (e.what, e.hint)
        raise
    diff = diff_configs(before["config"], after["config"], FIELDS)
    if "num_replicas" in diff:
        replicas = int(after["config"].get("num_replicas") or 1)
        after = await wait_for_replicas(api, f"STREAM.INFO.{name}", after, CREATE_WAIT, replicas)
    result = Change(f"Stream {name}", after, diff, FIELDS, STREAM_INFO)
    result.notes += notes
    if any(field.startswith("max_") for field in diff):
        result.warn(*limit_warnings(after["config"]))
    return result


#: The server's non-empty defaults for omitted fields; None stands for the current value.
_SERVER_DEFAULTS = {"num_replicas": 1, "duplicate_window": None, "max_consumers": -1}


def _with_server_defaults(before: Mapping[str, Any], wanted: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of `wanted` with the defaults that the server fills in when updating from `before`."""
    config = {**wanted}
    for field, value in _SERVER_DEFAULTS.items():
        config.setdefault(field, before.get(field) if value is None else value)
    if not _has_input(config):
        config["subjects"] = [config["name"]]
    return config


@STREAM.verb(
    "ls",
    "list",
    "l",
    example="%js stream ls",
    records="",
    why="Requests information about every stream, which the server returns in pages.",
    wire=lambda _: api_request_lines("STREAM.LIST", {"offset": 0}),
)
@flag("--subject", help="list only streams that capture this subject")
@switch("--names", "-n", help="show only the names")
@ALL
@JSON
async def ls(context: Context, subject: str | None, names: bool, all: bool) -> Listing:
    """List the streams."""
    unavailable: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, subject, unavailable)
    visible = [s for s in streams if all or names or not is_internal(s["config"]["name"])]
    empty = "There is no stream" + (f" that takes {subject}" if subject else "")
    empty = "No stream answers" if unavailable else empty
    result = Names([s["config"]["name"] for s in visible], empty) if names else stream_listing(visible, empty)
    hidden = len(streams) - len(visible)
    if hidden:
        result.notes.append(hidden_streams_note(hidden))
    result.warn(*leaderless_notes(unavailable))
    return result


def stream_listing(streams: list[dict[str, Any]], empty: str) -> Listing:
    """Return the table of `stream ls` for these stream infos; `empty` is shown if there are none."""
    return Listing(
        "",
        ["Name", "Description", "Messages", "Size"],
        [
            [
                s["config"]["name"],
                s["config"].get("description", ""),
                format_count(s["state"]["messages"]),
                format_size(s["state"]["bytes"]),
            ]
            for s in streams
        ],
        streams,
        STREAM_INFO,
        empty,
    )


async def list_streams(
    api: Api, subject: str | None = None, unavailable: list[str] | None = None
) -> list[dict[str, Any]]:
    """Fetch the info of every stream, or of those that capture `subject`, sorted by name.

    The names of streams without a leader are appended to `unavailable`; the numbers in their state are None.
    """
    streams = await api.list_all(
        "STREAM.LIST", "streams", {"subject": subject} if subject else None, unavailable
    )
    return sorted(streams, key=lambda s: str(s["config"]["name"]))


def leaderless_notes(names: list[str]) -> list[str]:
    """Return a list with one note that names the streams without a leader; [] if there are none."""
    if not names:
        return []
    predicate = "has no leader, so its state" if len(names) == 1 else "have no leader, so their state"
    return [f"{join_names(sorted(names))} {predicate} is not known; %natslab status shows the servers."]


@STREAM.verb(
    "info",
    "nfo",
    "i",
    example="%js stream info ORDERS",
    records="",
    why=_INFO_EXPLANATION,
    wire=lambda context: api_request_lines(f"STREAM.INFO.{stream_argument(context)}"),
)
@click.argument("stream", required=False)
@JSON
@switch("--state", help="show only the state")
@switch("--no-select", help="ignored: natslab never prompts for input")
async def info(context: Context, stream: str | None, state: bool, no_select: bool) -> Result:
    """Show a stream's configuration and state."""
    async with context.jetstream() as api:
        result = await fetch_stream_info(api, stream, context.all)
    return StreamState(result) if state else result


@STREAM.verb(
    "state",
    example="%js stream state ORDERS",
    records="",
    why=_INFO_EXPLANATION,
    wire=lambda context: api_request_lines(f"STREAM.INFO.{stream_argument(context)}"),
)
@click.argument("stream", required=False)
@JSON
@switch("--no-select", help="ignored: natslab never prompts for input")
async def state(context: Context, stream: str | None, no_select: bool) -> StreamState:
    """Show a stream's state: its message count, size and sequence numbers."""
    async with context.jetstream() as api:
        result = await fetch_stream_info(api, stream, context.all)
    return StreamState(result)


class SubjectCounts(Listing):
    """A table of a stream's subjects and the number of messages on each."""

    def cli_json(self) -> Any:
        """Return a dict that maps each subject to its message count."""
        return {entry["name"]: entry["messages"] for entry in self.facts}


@STREAM.verb(
    "subjects",
    "subj",
    example="%js stream subjects ORDERS 'orders.eu.>'",
    records="",
    why="When the request includes a subject filter, the stream info contains the number of messages on "
    "each matching subject.",
    wire=lambda context: api_request_lines(
        f"STREAM.INFO.{stream_argument(context)}", {"subjects_filter": context.values["filter"] or ">"}
    ),
)
@click.argument("stream", required=False)
@click.argument("filter", required=False, default=">")
@JSON
@flag(
    "--sort", type=click.Choice(["name", "subjects", "messages", "count"]), default="messages",
    show_default=True, help="field to sort by",
)  # fmt: skip
@switch("--reverse", "-R", help="reverse the sort order")
@switch("--names", help="show only the subjects")
async def subjects(
    context: Context, stream: str | None, filter: str, sort: str, reverse: bool, names: bool
) -> Listing:
    """List the subjects in a stream, with the number of messages on each."""
    async with context.jetstream() as api:
        counts = await fetch_subject_counts(api, await pick_stream(api, stream, context.all), filter)
    rows = sorted(counts.items())
    if sort in ("messages", "count"):
        rows.sort(key=lambda row: -row[1])
    if reverse:
        rows.reverse()
    empty = "The stream has no message" + ("" if filter == ">" else f" to {filter}")
    if names:
        return Names([s for s, _ in rows], empty)
    return SubjectCounts(
        "",
        ["Subject", "Messages"],
        [[s, f"{n:,}"] for s, n in rows],
        [{"name": s, "messages": n} for s, n in rows],
        empty=empty,
    )


def _explain_update(context: Context, changed: Mapping[str, Any]) -> list[str]:
    """Return the protocol lines, for `--explain`, that read a stream's info and update `changed` fields."""
    name = stream_argument(context)
    return [
        *api_request_lines(f"STREAM.INFO.{name}"),
        *api_request_lines(f"STREAM.UPDATE.{name}", {"…": "…", **changed}),
    ]


@STREAM.verb(
    "edit",
    "update",
    example="%js stream edit ORDERS --max-msgs 100",
    takes_body=True,
    why=(
        "Reads the stream's configuration, applies the changes and sends the complete configuration back. "
        "Some fields cannot be changed on an existing stream; including one rejects the whole update. "
        "Lowering a limit removes messages immediately."
    ),
    wire=lambda context: _explain_update(
        context, apply_flags(read_given_config(context.body, context.values["config"]), context.values)
    ),
)
@click.argument("stream", required=False)
@CONFIG_FILE
@FORCE
@switch("--interactive", "-i", help="not possible: interactive editing is not supported")
@switch("--dry-run", help="show the changes without applying them")
@config_options("e")
@JSON
async def edit(
    context: Context, stream: str | None, config: Path | None, force: bool, interactive: bool, dry_run: bool,
    **flags: Any,
) -> Result:  # fmt: skip
    """Change a stream's configuration."""
    if interactive:
        refuse(
            "Interactive editing is not supported.", "Specify the changes with flags, or in the cell body."
        )
    fields = read_given_config(context.body, config)
    async with context.jetstream() as api:
        name = await pick_stream(api, stream or fields.get("name"), context.all)
        before = await api.call(f"STREAM.INFO.{name}")
        if fields.get("name", name) != name:
            raise CommandError(
                f"Stream {name} cannot be renamed to {fields['name']}.",
                "Remove the name from the configuration.",
            )
        if fields.get("subjects") == [] and before["config"].get("subjects"):
            raise CommandError(
                "The list of subjects is empty, so the server would use the stream's name as its subject.",
                "Omit the `subjects` field, or list at least one subject, for example: subjects: "
                "['orders.>']",
            )
        wanted = apply_flags({**drop_replaced_metadata(before["config"], flags), **fields}, flags)
        if context.body is not None:
            check_no_conflict(fields, wanted, FIELDS)
        check_config(wanted)
        if dry_run:
            diff = diff_configs(before["config"], wanted, FIELDS)
            lines = "\n".join(format_diff(diff, FIELDS))
            planned = Text(
                f"Nothing was done (dry run). This would change:\n\n{lines}" if diff
                else "Nothing was done (dry run), and nothing would change",
                changes={k: list(v) for k, v in diff.items()},
            )  # fmt: skip
            warn_of_losses(await predict_stream_losses(api, before, wanted), f"stream {wanted['name']}")
            planned.notes += await describe_origin_losses(api, before["config"], wanted)
            planned.exits(int(bool(diff)))
            return planned
        return await update_stream(api, before, wanted, force)


@STREAM.verb(
    "rm",
    "delete",
    "del",
    example="%js stream rm ORDERS -f",
    why="The server deletes the stream with all its messages and consumers. This cannot be undone.",
    wire=lambda context: api_request_lines(f"STREAM.DELETE.{stream_argument(context)}"),
)
@click.argument("stream", required=False)
@FORCE
@DRY_RUN
async def rm(context: Context, stream: str | None, force: bool, dry_run: bool) -> Result:
    """Remove a stream with its messages and consumers.

    With -f, this works even if the servers that hold the stream have been lost.
    """
    async with context.jetstream() as api:
        try:
            before = await fetch_stream_info(api, stream, context.all)
        except (Timeout, JetStreamError) as e:
            if stream and force and not dry_run and await offline.delete_if_offline(api, stream, e):
                return Text(f"Stream {stream} did not answer, and was removed", stream=stream)
            raise
        name = before.name
        if dry_run:
            return Request(f"$JS.API.STREAM.DELETE.{name}", {})
        n, c = before.state.messages, before.state.consumer_count
        contents = f"{cli_count(n, 'message')} and {cli_count(c, 'consumer')}"
        require_force(
            force,
            f"This would permanently remove stream {name}, with {contents}.",
            command("%js stream rm", name, flags="-f"),
        )
        await api.call(f"STREAM.DELETE.{name}")
    return Text(f"Stream {name} was removed", stream=name, messages=n, consumers=c)


def _purge_body(subject: str | None, seq: int | None, keep: int | None, **_: Any) -> dict[str, Any]:
    """Return the body of a purge request with those of filter, seq and keep that are given."""
    body = {"filter": subject, "seq": seq, "keep": keep}
    return {k: v for k, v in body.items() if v is not None}


@STREAM.verb(
    "purge",
    example="%js stream purge ORDERS --subject orders.eu.new --keep 3 -f",
    why=(
        "Removes messages but keeps the stream. Sequence numbers continue from where they were, so a "
        "number is never reused."
    ),
    wire=lambda context: api_request_lines(
        f"STREAM.PURGE.{stream_argument(context)}", _purge_body(**context.values)
    ),
)
@click.argument("stream", required=False)
@JSON
@FORCE
@flag("--subject", help="purge only messages on this subject")
@flag("--seq", type=NUMBER, help="purge only messages before this sequence number")
@flag("--keep", type=NUMBER, help="keep this many of the newest messages")
@DRY_RUN
async def purge(
    context: Context, stream: str | None, force: bool, subject: str | None, seq: int | None, keep: int | None,
    dry_run: bool,
) -> Result:  # fmt: skip
    """Remove messages from a stream, keeping the stream itself. Sequence numbers are not reset."""
    if seq is not None and keep is not None:
        raise CommandError("--seq and --keep cannot be used together.", "Use only one of them.")
    if subject is not None:
        check_subject(subject, wildcards=True)
    body = _purge_body(subject, seq, keep)
    async with context.jetstream() as api:
        before = await fetch_stream_info(api, stream, context.all)
        name = before.name
        if dry_run:
            return Request(f"$JS.API.STREAM.PURGE.{name}", body)
        target = f"the messages on {subject}" if subject else "all messages"
        extent = "".join(
            [
                f" before sequence {seq}" if seq is not None else "",
                f" except the last {keep}" if keep is not None else "",
                f" ({before.state.messages:,} in total)" if not body else "",
            ]
        )
        require_force(
            force,
            f"This would permanently remove {target}{extent} from stream {name}.",
            f"%js {_with_force_flag(context)}",
        )
        response = await api.call(f"STREAM.PURGE.{name}", body)
        after = await fetch_stream_info(api, name)
    result = StreamState(after)
    result.facts["purged"] = response.get("purged", 0)
    verb = "was" if result.purged == 1 else "were"
    result.heading = f"{cli_count(result.purged, 'message')} of stream {name} {verb} removed"
    if subject and not result.purged:
        result.notes.append(f"there were no messages on {one_line(subject)}.")
    return result


def _with_force_flag(context: Context) -> str:
    """Return the command as it was typed, without the leading `nats` and with `-f` added."""
    flags, dashes, names = context.text.removeprefix("nats ").strip().partition(" -- ")
    return f"{flags} -f{dashes}{names}"  # only names may follow --


@STREAM.verb(
    "rmm",
    example="%js stream rmm ORDERS 7 -f",
    why="Removes one message, leaving a gap in the sequence numbers.",
    wire=lambda context: api_request_lines(
        f"STREAM.MSG.DELETE.{stream_argument(context)}", {"seq": context.values["id"]}
    ),
)
@click.argument("stream", required=False)
@click.argument("id", required=False, type=NUMBER)
@FORCE
@DRY_RUN
async def rmm(context: Context, stream: str | None, id: int | None, force: bool, dry_run: bool) -> Result:
    """Remove one message from a stream, leaving a gap in the sequence numbers."""
    if id is None and stream is not None and stream.isdecimal():
        id, stream = int(stream), None
    if id is None:
        raise CommandError(
            "`stream rmm` needs the sequence number of the message to remove.",
            "For example: %js stream rmm ORDERS 7 -f",
        )
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        if dry_run:
            return Request(f"$JS.API.STREAM.MSG.DELETE.{name}", {"seq": id})
        try:
            message = (await api.call(f"STREAM.MSG.GET.{name}", {"seq": id}))["message"]
        except JetStreamError as e:
            if e.code == 10037:
                last = (await api.call(f"STREAM.INFO.{name}"))["state"]["last_seq"]
                e.what = (
                    f"There is no message {id} in stream {name}, whose last sequence is {last} (error 10037)."
                )
                e.args = (e.what, e.hint)
            raise
        subject = one_line(message["subject"], 60)
        require_force(
            force,
            f"This would permanently remove message {id} ({subject}) from stream {name}.",
            command("%js stream rmm", name, id, flags="-f"),
        )
        await api.call(f"STREAM.MSG.DELETE.{name}", {"seq": id})
    return Text(f"Message {id} of stream {name} was removed", stream=name, seq=id)


def _explain_copy(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, that read the source's info and create the copy."""
    source, destination = format_argument(context, "source"), format_argument(context, "destination")
    config = apply_flags({"name": context.values["destination"], "…": "…"}, context.values)
    return [
        *api_request_lines(f"STREAM.INFO.{source}"),
        *api_request_lines(f"STREAM.CREATE.{destination}", config),
    ]


@STREAM.verb(
    "copy",
    "cp",
    example="%js stream copy ORDERS COPY --subjects 'c.>'",
    why="Creates a new stream with the configuration of an existing one. Messages are not copied.",
    wire=_explain_copy,
)
@click.argument("source")
@click.argument("destination")
@config_options("a")
@JSON
@DRY_RUN
async def copy(context: Context, source: str, destination: str, dry_run: bool, **flags: Any) -> Result:
    """Create a stream by copying another stream's configuration. Messages are not copied."""
    check_name(destination, "stream")
    async with context.jetstream() as api:
        config = (await fetch_stream_info(api, source)).facts["config"]
        base = {k: v for k, v in config.items() if k != "name"}
        metadata = {k: v for k, v in (base.pop("metadata", None) or {}).items() if not k.startswith("_nats.")}
        base.pop("sealed", None)
        base |= {"name": destination, **({"metadata": metadata} if metadata else {})}
        wanted = apply_flags(drop_replaced_metadata(base, flags), flags)
        check_config(wanted)
        if dry_run:
            return Request(f"$JS.API.STREAM.CREATE.{destination}", wanted)
        if await find_stream(api, destination) is not None:
            raise CommandError(
                f"Stream {destination} already exists.",
                "Choose a different name. To change the existing stream instead, run: %js stream edit "
                f"{quoted(destination)}",
            )
        notes = await describe_origin_losses(api, {}, wanted)
        result = StreamInfo(await create_stream(api, wanted))
    result.heading = f"Stream {destination} was created"
    result.notes += notes
    return result


@STREAM.verb(
    "seal",
    example="%js stream seal ORDERS -f",
    why="Updates the stream to mark it as sealed. After that, nothing can be added, changed or removed.",
    wire=lambda context: _explain_update(context, {"sealed": True}),
)
@click.argument("stream")
@FORCE
@DRY_RUN
async def seal(context: Context, stream: str, force: bool, dry_run: bool) -> Result:
    """Seal a stream permanently, so that nothing can be added, changed or removed."""
    async with context.jetstream() as api:
        before = (await fetch_stream_info(api, stream)).facts
        wanted = {**before["config"], "sealed": True}
        if dry_run:
            return Request(f"$JS.API.STREAM.UPDATE.{stream}", wanted)
        require_force(
            force,
            f"This would make stream {stream} read-only, which cannot be undone.",
            command("%js stream seal", stream, flags="-f"),
        )
        change = await update_stream(api, before, wanted, force)
    change.what = f"Stream {stream}"
    return change
