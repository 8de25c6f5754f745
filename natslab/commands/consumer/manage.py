"""`nats consumer add|edit|copy`: create and reconfigure consumers."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.files import write_atomic
from natslab._util.text import command
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines, format_argument
from natslab.commands.common.registry import NATS, refuse
from natslab.commands.common.results import Result, Text
from natslab.commands.consumer.config_flags import (
    EDITABLE_FLAGS,
    IMMUTABLE_FIELDS,
    apply_flags,
    config_options,
    describe_overrides,
    unmatched_filters,
    with_server_defaults,
)
from natslab.commands.jetstream.config_schema import CONSUMER as FIELDS
from natslab.commands.jetstream.config_schema import (
    TEXT,
    check_no_conflict,
    format_config_value,
    parse_config,
    read_config_file,
    take_name,
)
from natslab.commands.jetstream.consumer_lookup import (
    explain_not_found,
    fetch_consumer_info,
    find_consumer,
    pick_consumer,
)
from natslab.commands.jetstream.info import CONSUMER_INFO, Change, ConsumerInfo, diff_configs
from natslab.commands.jetstream.names import all_streams_flag, check_name, pick_stream
from natslab.commands.jetstream.replication import CREATE_WAIT, wait_for_replicas
from natslab.commands.stream.config_flags import drop_replaced_metadata
from natslab.commands.stream.loss import check_losses, predict_consumer_edit_losses, warn_of_losses
from natslab.errors import CommandError, NatslabError

CONSUMER = NATS.group(
    "consumer", "con", "obs", "c", help=("Manage consumers, which track on the server "
"how far clients have read a stream."),
    shared=all_streams_flag,
)  # fmt: skip


def stream_argument(context: Context) -> str:
    """Return the command's stream argument, or `<stream>`, for `--explain`."""
    return format_argument(context, "stream", "<stream>")


def consumer_path(context: Context) -> str:
    """Return `STREAM.CONSUMER` from the command's arguments, with placeholders, for `--explain`."""
    return f"{stream_argument(context)}.{format_argument(context, 'consumer', '<consumer>')}"


def _explain_create(context: Context, action: str) -> list[str]:
    """Return the protocol lines, for `--explain`, of a consumer request with action create or update."""
    name = format_argument(
        context, "destination" if "destination" in context.values else "consumer", "<consumer>"
    )
    config = {"name": name, "durable_name": name, "…": "…"}
    body = {"stream_name": stream_argument(context), "config": config, "action": action}
    return api_request_lines(f"CONSUMER.CREATE.{stream_argument(context)}.{name}", body)


_CANNOT_UPDATE = 10012  # "... can not be updated"


class Made(ConsumerInfo):
    """The info of a newly created consumer."""

    @property
    def title(self) -> str:
        """The heading "Consumer STREAM > NAME was created"."""
        return f"Consumer {one_line(self.stream_name)} > {one_line(self.name)} was created"


@CONSUMER.verb(
    "add", "create", "new", takes_body=True,
    example="%js consumer add ORDERS billing --pull --ack explicit --wait 10s --max-deliver 4 --defaults",
    why=(
        "A consumer is a cursor on a stream, stored on the server. It tracks the last message delivered, "
"the messages awaiting an ack, and the ack floor, up to which everything is acknowledged. It "
"persists when clients disconnect. The server replies with the configuration that it stored."
    ),
    wire=lambda context: _explain_create(context, "create"),
)  # fmt: skip
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@flag(
    "--config",
    type=FILE,
    help="read the configuration from this YAML or JSON file, such as the output of info --json",
)
@switch("--validate", help="only validate the configuration")
@flag("--output", type=FILE, help="write the configuration to this file instead of creating the consumer")
@config_options()
@switch("--defaults", help="ignored: unspecified settings always use their defaults")
async def add(
    context: Context,
    stream: str | None,
    consumer: str | None,
    config: Path | None,
    validate: bool,
    output: Path | None,
    defaults: bool,
    **flags: Any,
) -> Result:
    """Create a consumer. If it already exists, update it and show what changed.

    %%js consumer reads a YAML or JSON configuration from the cell body, in which `stream` and `name` may
    replace the arguments. Flags can set additional fields.
    """
    if config is not None and context.body is not None:
        raise CommandError(
            "The consumer's configuration was given both in the cell body and with --config.",
            "Provide the configuration in only one place.",
        )
    base, stream = _read_config(context.body, config, stream)
    from_body = dict(base)
    wanted = apply_flags(flags, base)
    if context.body is not None:
        check_no_conflict(from_body, wanted, FIELDS)
    wanted = _complete_config(wanted, consumer, flags["ephemeral"])
    if output is not None:
        return _write_config(wanted, output)
    if validate:
        return Text("The configuration can be used.", config=wanted)
    async with context.jetstream() as api:
        return await _create_or_update(
            api, await pick_stream(api, stream, context.all), wanted, context.force
        )


def _read_config(
    body: str | None, path: Path | None, stream: str | None
) -> tuple[dict[str, Any], str | None]:
    """Return the configuration in a cell body or a file ({} without either), and the name of the stream.

    That is `stream`, or else the one that the configuration names. Raises CommandError.
    """
    schema = {**FIELDS, "stream": TEXT, "stream_name": TEXT}
    if body is not None:
        config = parse_config(body, schema, "consumer")
    else:
        config = read_config_file(path, schema, "consumer") if path is not None else {}
    origin = config.pop("stream_name", None)  # `info --json` names its stream, which the command may replace
    return config, take_name(config, ["stream"], stream, "stream") or origin


def _complete_config(config: dict[str, Any], name: str | None, ephemeral: bool) -> dict[str, Any]:
    """Set the name, durable name and the CLI's default ack policy in `config`, in place, and return it.

    The default is "none" for push and "explicit" for pull. `ephemeral` removes the durable name. Raises
    CommandError if the name is invalid, conflicts with `config`, or is missing for a durable.
    """
    configured = config.get("name") or config.get("durable_name")
    if name and configured and name != configured:
        raise CommandError(
            f"The command names the consumer {one_line(name, 60)}, but the configuration names it "
            f"{one_line(configured, 60)}.",
            "Specify the consumer name in only one place.",
        )
    name = name or configured
    if not name and not ephemeral:
        raise CommandError(
            "`consumer add` needs a name for the consumer.",
            "Add a name, or use --ephemeral. For example: %js consumer add ORDERS billing --pull --defaults",
        )
    config.setdefault("ack_policy", "none" if config.get("deliver_subject") else "explicit")
    if name:
        check_name(name, "consumer")
        config["name"] = name
        if not ephemeral:
            config["durable_name"] = name
    if ephemeral:
        config.pop("durable_name", None)
    return config


def _write_config(config: dict[str, Any], path: Path) -> Text:
    """Write the configuration to `path` as JSON and return a confirmation. Raises CommandError."""
    try:
        write_atomic(path, json.dumps(config, indent=2) + "\n")
    except OSError as e:
        raise CommandError(f"{path} cannot be written: {e.strerror}.", "Specify a different file.") from None
    return Text(
        f"The configuration was written to {path}; no consumer was created.", path=str(path), config=config
    )


async def _create_or_update(api: Api, stream: str, wanted: dict[str, Any], force: bool) -> Result:
    """Create the consumer, wait briefly for its replicas and return its info as a Made.

    If it exists, update it instead (which may add to `wanted`) and return a Change. The result has notes on
    values that the server overrode and on filters that cannot match.
    """
    name = str(wanted.get("name", ""))
    before = await find_consumer(api, stream, name) if name else None
    if before is not None:
        return await _update_consumer(api, stream, wanted, before, force)
    created = await _request_create(api, stream, wanted, "create")
    created = await wait_for_replicas(api, f"CONSUMER.INFO.{stream}.{created['name']}", created, CREATE_WAIT)
    result = Made(created)
    result.notes += describe_overrides(wanted, created["config"])
    result.warn(*await _filter_warnings(api, stream, created["config"]))
    return result


async def _request_create(api: Api, stream: str, config: dict[str, Any], action: str) -> dict[str, Any]:
    """Send CONSUMER.CREATE with `action` "create" or "update", and return the consumer info.

    The info's config always has the name. Raises JetStreamError, reworded if the stream or consumer is
    missing.
    """
    name = config.get("name", "")
    subject = f"CONSUMER.CREATE.{stream}.{name}" if name else f"CONSUMER.CREATE.{stream}"
    try:
        response = await api.call(subject, {"stream_name": stream, "config": config, "action": action})
        response["config"].setdefault("name", response["name"])
        return response
    except JetStreamError as e:
        raise await explain_not_found(api, stream, str(name), e) from None


async def _update_consumer(
    api: Api, stream: str, wanted: dict[str, Any], before: dict[str, Any], force: bool
) -> Result:
    """Update the consumer whose info is `before` to the configuration `wanted`; return a Change.

    It has the differences, and notes on overridden values and filters that cannot match. An existing pause
    and the `_nats.*` metadata are copied into `wanted`. Raises JetStreamError if refused, and CommandError
    if messages would be deleted and `force` is unset.
    """
    old, name = before["config"], before["name"]
    if not force:
        check_losses(await predict_consumer_edit_losses(api, before, wanted), f"stream {stream}")
    if "pause_until" not in wanted and old.get("pause_until"):
        wanted["pause_until"] = old["pause_until"]  # only `consumer resume` ends a pause
    reserved = {k: v for k, v in old.get("metadata", {}).items() if k.startswith("_nats.")}
    if reserved:
        wanted["metadata"] = {**reserved, **wanted.get("metadata", {})}
    try:
        after = await _request_create(api, stream, wanted, "update")
    except JetStreamError as e:
        raise _update_error(stream, name, wanted, old, e) from None
    result = Change(
        f"Consumer {one_line(stream)} > {one_line(name)}",
        after,
        diff_configs(old, after["config"], FIELDS),
        FIELDS,
    )
    result.known = CONSUMER_INFO
    result.notes += describe_overrides(wanted, after["config"])
    if result.diff.keys() & {"filter_subject", "filter_subjects"}:
        result.warn(*await _filter_warnings(api, stream, after["config"]))
    return result


def _update_error(
    stream: str, name: str, wanted: Mapping[str, Any], old: Mapping[str, Any], error: JetStreamError
) -> JetStreamError:
    """Return an error for a refused update that lists the requested changes and marks the immutable ones.

    If the refusal is not about an immutable field, return `error` unchanged.
    """
    diff = diff_configs(with_server_defaults(old), with_server_defaults(wanted), FIELDS)
    immutable = sorted(diff.keys() & IMMUTABLE_FIELDS)
    if bool(old.get("deliver_subject")) != bool(wanted.get("deliver_subject")):
        immutable.append("deliver_subject")
    if not immutable and error.code != _CANNOT_UPDATE:
        return error
    parts = [
        f"{field} {format_config_value(a, FIELDS.get(field))} -> {format_config_value(b, FIELDS.get(field))}"
        + (" (cannot be changed)" if field in immutable else "")
        for field, (a, b) in sorted(diff.items())
    ]
    reason = one_line(error.description, 100).rstrip(".")
    return JetStreamError(
        f"Consumer {one_line(name)} was not updated: {reason} (error {error.code}). Requested changes: "
        f"{', '.join(parts) or 'none'}.",
        "Use a different name, or first remove the existing consumer by running: "
        + command("%js consumer rm", stream, one_line(name), flags="-f"),
        error.code,
        error.status,
        error.description,
    )


async def _filter_warnings(api: Api, stream: str, config: Mapping[str, Any]) -> list[str]:
    """Fetch the stream's subjects; return a list with one warning if a filter can match none, else [].

    Also [] without a filter, if the request fails, or if the stream has a subject transform or no subjects.
    The server accepts such a consumer silently (measured).
    """
    if not (config.get("filter_subject") or config.get("filter_subjects")):
        return []
    with contextlib.suppress(NatslabError):
        stream_config = (await api.call(f"STREAM.INFO.{stream}"))["config"]
        # filters match the transformed subjects
        stored = [] if stream_config.get("subject_transform") else stream_config.get("subjects")
        for dead in unmatched_filters(config, stored or []):
            subjects = ", ".join(map(one_line, stream_config["subjects"][:5]))
            return [
                f"the filter {one_line(dead)} cannot match any message in {stream}, whose subjects are "
                f"{subjects}."
            ]
    return []


@CONSUMER.verb(
    "edit",
    "update",
    takes_body=True,
    example="%js consumer edit ORDERS billing --max-pending 1",
    why=(
        "Sends the same request as creating a consumer, with the complete configuration and the action "
        "update. The consumer keeps its position in the stream, and the fields that set its start "
        "position cannot be changed."
    ),
    wire=lambda context: _explain_create(context, "update"),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@flag("--config", type=FILE, help="read the fields to change from this JSON or YAML file")
@switch("--force", "-f", help="apply the change even if it removes messages")
@switch("--interactive", "-i", help="not possible in natslab")
@switch("--dry-run", help="show the changes without applying them")
@config_options(EDITABLE_FLAGS)
async def edit(
    context: Context,
    stream: str | None,
    consumer: str | None,
    config: Path | None,
    force: bool,
    interactive: bool,
    dry_run: bool,
    **flags: Any,
) -> Result:
    """Change a consumer's configuration and show what changed."""
    if interactive:
        refuse(
            "Interactive editing is not supported.",
            "Use flags, or put the changes in the cell body of %%js consumer edit …",
        )
    base, stream = _read_config(context.body, config, stream)
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        before = await fetch_consumer_info(api, stream, consumer)
        old: dict[str, Any] = before["config"]
        from_body = dict(base)
        wanted = apply_flags(flags, {**_retained_config(old, base, flags), **base})
        if context.body is not None:
            check_no_conflict(from_body, wanted, FIELDS)
        if wanted.get("name", consumer) != consumer:
            raise CommandError(
                "A consumer cannot be renamed.",
                command("To copy it under a new name, run: %js consumer copy", stream, consumer, "NEW"),
            )
        if dry_run:
            diff = diff_configs(with_server_defaults(old), with_server_defaults(wanted), FIELDS)
            result = Change(f"Consumer {one_line(stream)} > {one_line(consumer)}", before, diff, FIELDS)
            result.known = CONSUMER_INFO
            result.notes.append("nothing was changed (dry run).")
            warn_of_losses(await predict_consumer_edit_losses(api, before, wanted), f"stream {stream}")
            result.exits(int(bool(diff)))
            return result
        return await _update_consumer(api, stream, wanted, before, force)


def _retained_config(
    old: Mapping[str, Any], base: Mapping[str, Any], flags: Mapping[str, Any]
) -> dict[str, Any]:
    """Return a copy of the old configuration without the metadata and filters that an edit replaces.

    `filter_subject` and `filter_subjects` exclude each other, so both are dropped if `base` has either.
    """
    config = drop_replaced_metadata(old, flags)
    if base.keys() & {"filter_subject", "filter_subjects"}:
        config.pop("filter_subject", None)
        config.pop("filter_subjects", None)
    return config


#: Fields that only a push consumer has, or only a pull consumer.
_PUSH_FIELDS = ("deliver_subject", "deliver_group", "idle_heartbeat", "flow_control", "rate_limit_bps")
_PULL_FIELDS = (
    "max_waiting", "max_batch", "max_expires", "max_bytes", "priority_groups", "priority_policy",
    "priority_timeout",
)  # fmt: skip


@CONSUMER.verb(
    "copy",
    "cp",
    example="%js consumer copy ORDERS billing billing2 --max-deliver 3",
    why="Creates a new consumer with the configuration of an existing one. The delivery state is not copied.",
    wire=lambda context: _explain_create(context, "create"),
)
@click.argument("stream")
@click.argument("source")
@click.argument("destination")
@config_options()
async def copy(context: Context, stream: str, source: str, destination: str, **flags: Any) -> Result:
    """Create a consumer by copying another consumer's configuration.

    Any flags that you pass override the copied settings.
    """
    check_name(stream, "stream")
    check_name(source, "consumer")
    check_name(destination, "consumer")
    async with context.jetstream() as api:
        original = await fetch_consumer_info(api, stream, source)
        excluded = _PUSH_FIELDS if flags["pull"] else _PULL_FIELDS if flags["target"] else ()
        config = {
            k: v
            for k, v in drop_replaced_metadata(original["config"], flags).items()
            if k not in ("name", "durable_name", "pause_until", *excluded)
        }
        config["metadata"] = {k: v for k, v in config.get("metadata", {}).items() if k[:6] != "_nats."}
        wanted = _complete_config(apply_flags(flags, config), destination, flags["ephemeral"])
        if await find_consumer(api, stream, destination) is not None:
            raise CommandError(
                f"{stream} already has a consumer named {destination}.",
                "Choose a different name for the copy.",
            )
        created = await _request_create(api, stream, wanted, "create")
        result = Made(
            await wait_for_replicas(api, f"CONSUMER.INFO.{stream}.{created['name']}", created, CREATE_WAIT)
        )
        result.notes += describe_overrides(wanted, created["config"])
        return result
