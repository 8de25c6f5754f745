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
    async with context.jetstream() as api:
        if context.body is not None and (before := await find_stream(api, config["name"])):
            return await update_bucket(api, kind, before, config, force=context.force)
        try:
            stream = await create_stream(api, config)
        except JetStreamError as e:
            if e.code != _NAME_IN_USE:
                raise
            group = "%js kv" if kind == "k" else "%js object"
            raise JetStreamError(
                f"The {_NOUNS[kind]} {bucket} already exists with a different configuration "
                f"(error {e.code}).",
                f"To change it, run `{group} edit {bucket}`. To inspect it, run `{group} info {bucket}`.",
                e.code,
                e.status,
                e.description,
            ) from None
    return BucketInfo(kind, bucket, stream, f"{_NOUNS[kind].capitalize()} {bucket} was created")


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
