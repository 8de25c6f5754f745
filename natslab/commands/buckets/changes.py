"""Create and update buckets. `kind` is "k" for a key-value bucket and "o" for an object store."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.buckets.config import (
    BucketInfo,
    kv_stream_config,
    object_stream_config,
    read_settings,
    to_bucket_config,
)
from natslab.commands.common.context import Context
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.jetstream.config_schema import KV, OBJECT
from natslab.commands.jetstream.info import STREAM_INFO, Change, Info, diff_configs
from natslab.commands.jetstream.replication import create_stream, find_stream
from natslab.commands.stream.loss import check_losses, predict_stream_losses

_NOUNS = {"k": "bucket", "o": "object store"}
_NAME_IN_USE = 10058
#: The fields of a stream's configuration that a bucket's settings determine.
_SHARED_FIELDS = (
    "description", "max_age", "max_bytes", "storage", "num_replicas", "placement", "metadata", "compression",
)  # fmt: skip
_KV_FIELDS = (
    "max_msgs_per_subject",
    "max_msg_size",
    "subject_delete_marker_ttl",
    "republish",
    "mirror",
    "sources",
)


def _build_config(context: Context, kind: str) -> tuple[str, dict[str, Any]]:
    """Return the name of the bucket that an `add` command describes, and its stream's configuration."""
    bucket, settings = read_settings(kind, context.values["bucket"], context.body, context.values)
    return bucket, (kv_stream_config if kind == "k" else object_stream_config)(bucket, settings)


def explain_add(context: Context, kind: str) -> list[str]:
    """Return the protocol lines, for `--explain`, that create the stream of an `add` command's bucket."""
    _, config = _build_config(context, kind)
    return api_request_lines(f"STREAM.CREATE.{config['name']}", config)


async def add_bucket(context: Context, kind: str) -> Info:
    """Create the bucket of an `add` command or, if that has a cell body, make an existing one match it."""
    bucket, config = _build_config(context, kind)
    group = "%js kv" if kind == "k" else "%js object"
    async with context.jetstream() as api:

        async def update_existing() -> Change | None:
            before = await find_stream(api, config["name"]) if context.body is not None else None
            if before is None:
                return None
            wanted = _replace_settings(kind, before["config"], config)
            if context.may_be_attached:
                remedy = (
                    f"state the current limits in the body, or change them with: {group} edit {bucket} … -f"
                )
                losses = await predict_stream_losses(api, before, wanted)
                check_losses(losses, f"{_NOUNS[kind]} {bucket}", remedy)
            return await update_bucket(api, kind, before, wanted, force=context.force)

        # With the name in the command, an identical bucket is reported as created, as in the nats CLI.
        if not context.values["bucket"] and (change := await update_existing()) is not None:
            return change
        try:
            stream = await create_stream(api, config)
        except JetStreamError as e:
            if e.code != _NAME_IN_USE:
                raise
            if (change := await update_existing()) is not None:
                return change
            raise JetStreamError(
                f"The {_NOUNS[kind]} {bucket} already exists with a different configuration "
                f"(error {e.code}).",
                f"To change it, run `{group} edit {bucket}`. To inspect it, run `{group} info {bucket}`.",
                e.code,
                e.status,
                e.description,
            ) from None
    return BucketInfo(kind, bucket, stream, f"{_NOUNS[kind].capitalize()} {bucket} was created")


def _replace_settings(kind: str, current: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return a stream's `current` configuration with the bucket settings of `new`; its others stay."""
    fields = {*_SHARED_FIELDS, *(_KV_FIELDS if kind == "k" else ())} | {"allow_msg_ttl"} & new.keys()
    if current.get("max_age", 0) != new.get("max_age", 0):
        fields.add("duplicate_window")
    if current.get("mirror"):
        fields |= {"subjects", "mirror_direct"}
    return {k: v for k, v in current.items() if k not in fields} | {k: new[k] for k in fields & new.keys()}


async def update_bucket(
    api: Api, kind: str, before: Mapping[str, Any], config: dict[str, Any], *, force: bool
) -> Change:
    """Give the stream with the info `before` this configuration, and return how its bucket has changed.

    Raises CommandError if that would delete stored values, unless `force` is set.
    """
    label = f"{_NOUNS[kind]} {config['name'].partition('_')[2]}"
    if not force:
        check_losses(await predict_stream_losses(api, before, config), label)
    after = await api.call(f"STREAM.UPDATE.{config['name']}", config)
    fields = KV if kind == "k" else OBJECT
    diff = diff_configs(
        to_bucket_config(kind, before["config"]), to_bucket_config(kind, after["config"]), fields
    )
    return Change(label[0].upper() + label[1:], after, diff, fields, STREAM_INFO)
