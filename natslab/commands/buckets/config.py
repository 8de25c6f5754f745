"""Bucket configuration flags, and their translation to the configuration of the backing stream.

A key-value bucket is the stream KV_<name> (ADR-8), an object store the stream OBJ_<name> (ADR-20).
`kind` is "k" for a key-value bucket and "o" for an object store.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_ns, format_size
from natslab.clients.jsapi import Api
from natslab.clients.keyvalue import check_bucket
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.flags import MESSAGE_SIZE, NANOS, SIZE, Number, flag, multi_flag, optional_switch
from natslab.commands.common.protocol_lines import api_request_lines, format_argument
from natslab.commands.jetstream.config_schema import (
    KV,
    OBJECT,
    TEXT,
    Schema,
    check_no_conflict,
    parse_config,
    take_name,
)
from natslab.commands.jetstream.info import STREAM_INFO, Info, Pairs
from natslab.commands.jetstream.info_pairs import cluster_pairs, format_limit, title_case
from natslab.commands.jetstream.json_view import wrap_json
from natslab.commands.stream.config_flags import apply_placement, parse_metadata, parse_sources
from natslab.errors import CommandError

F = TypeVar("F", bound=Callable[..., Any])

MAX_HISTORY = 64  # values per key
_MAX_DUPLICATE_WINDOW = 120 * 10**9  # nanoseconds


class DefaultInt(int):
    """An int flag's default, marked so that the cell body or the current value takes precedence."""


class _Count(Number):
    """A click number type that passes a DefaultInt through unchanged."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return a DefaultInt unchanged, and parse any other value as a number."""
        return value if isinstance(value, DefaultInt) else super().convert(value, param, ctx)


_COUNT = _Count(1)


#: Each flag, with letters for the commands that accept it: k(v), o(bject); a(dd), e(dit).
_FLAGS: list[tuple[str, Callable[[Any], Any]]] = [
    ("koae", flag("--description", help="description of the bucket")),
    ("kae", flag("--history", type=_COUNT, default=DefaultInt(1),
                 help="number of revisions to keep per key")),
    ("koa", flag("--storage", type=click.Choice(["file", "f", "memory", "m"]), help="storage type")),
    ("koae", flag("--ttl", type=NANOS, help="remove entries older than this")),
    ("kae", flag("--marker-ttl", type=NANOS,
                 help="how long to keep the marker for an expired key; required for `kv create --ttl`")),
    ("koae", flag("--replicas", type=_COUNT, default=DefaultInt(1), help="number of replicas")),
    ("kae", flag("--max-value-size", type=MESSAGE_SIZE, help="maximum size of a value")),
    ("koae", flag("--max-bucket-size", type=SIZE, help="maximum size of the bucket")),
    ("koae", multi_flag("--tags", help="place the bucket on servers with this tag")),
    ("koae", flag("--cluster", help="place the bucket in this cluster")),
    ("koae", optional_switch("--compress", help="compress the stored data")),
    ("koae", multi_flag("--metadata", help="metadata entry, as key:value")),
    ("kae", flag("--republish-source", help="republish messages that match this subject")),
    ("kae", flag("--republish-destination", help="subject to republish messages to")),
    ("kae", optional_switch("--republish-headers", help="republish only the headers, without the value")),
    ("ka", flag("--mirror", help="mirror this bucket")),
    ("ka", flag("--mirror-domain", help="JetStream domain of the mirrored bucket")),
    ("ke", click.option("--no-mirror/--no-no-mirror", default=False, help="stop mirroring")),
    ("kae", multi_flag("--source", help="also copy entries from this bucket")),
]  # fmt: skip


def config_options(kind: str, verb: str) -> Callable[[F], F]:
    """Return a decorator that adds the bucket configuration flags to a command.

    `kind` is "k" (key-value) or "o" (object store); `verb` is "a" (add) or "e" (edit).
    """

    def declare(run: F) -> F:
        for commands, option in reversed(_FLAGS):
            if kind in commands and verb in commands:
                run = option(run)
        return run

    return declare


#: The bucket configuration field of each flag whose value needs no conversion.
_FLAG_FIELDS = {
    "description": "description",
    "history": "history",
    "ttl": "ttl",
    "marker_ttl": "limit_marker_ttl",
    "replicas": "num_replicas",
    "max_value_size": "max_value_size",
    "max_bucket_size": "max_bytes",
    "compress": "compression",
}


def read_settings(
    kind: str, bucket: str, body: str | None, flags: Mapping[str, Any]
) -> tuple[str, dict[str, Any]]:
    """Return the bucket's name, and its settings from the cell body and the flags, by configuration field.

    Settings that were not given are absent. `kind` is "k" (key-value) or "o" (object store). Raises
    CommandError for contradictory or invalid values.
    """
    schema, noun = (KV, "bucket") if kind == "k" else (OBJECT, "object store")
    settings = parse_config(body, {**schema, "name": TEXT}, noun) if body is not None else {}
    bucket = take_name(settings, ["bucket", "name"], bucket, "bucket") or ""
    if body is not None and not bucket:
        raise CommandError(f"The {noun} has no name.", "Add a line such as: name: FILES")
    from_body = dict(settings)
    for flag_name, field in _FLAG_FIELDS.items():
        value = flags.get(flag_name)
        if value is not None and not isinstance(value, DefaultInt):
            settings[field] = value
    if flags.get("storage"):
        settings["storage"] = {"f": "file", "m": "memory"}.get(flags["storage"], flags["storage"])
    if flags.get("metadata"):
        settings["metadata"] = {**settings.get("metadata", {}), **parse_metadata(flags["metadata"])}
    if flags.get("tags") or flags.get("cluster") is not None:
        settings.setdefault("placement", {})
        apply_placement(settings, flags)
    if flags.get("republish_destination") or flags.get("republish_source"):
        if not flags.get("republish_destination"):
            raise CommandError(
                "Republishing needs a destination subject.",
                "Specify one with --republish-destination SUBJECT.",
            )
        settings["republish"] = {
            "src": flags.get("republish_source") or ">",
            "dest": flags["republish_destination"],
        }
        if flags.get("republish_headers"):
            settings["republish"]["headers_only"] = True
    if flags.get("mirror"):
        [settings["mirror"]] = parse_sources([flags["mirror"]])
        if flags.get("mirror_domain"):
            settings["mirror"]["external"] = {"api": f"$JS.{flags['mirror_domain']}.API"}
    elif flags.get("mirror_domain"):
        raise CommandError(
            "--mirror-domain can only be used with --mirror.",
            "Add --mirror BUCKET to specify the bucket to mirror.",
        )
    if flags.get("source"):
        settings["sources"] = parse_sources(flags["source"])
    if settings.get("mirror") and settings.get("sources"):
        raise CommandError(
            "A bucket cannot be a mirror and also have sources.", "Use either --mirror or --source."
        )
    if settings.get("history", 1) > MAX_HISTORY:
        raise CommandError(
            f"A bucket can keep at most {MAX_HISTORY} revisions per key, but you requested "
            f"{settings['history']}.",
            f"Set --history to {MAX_HISTORY} or less.",
        )
    for subject in (settings.get("republish") or {}).values():
        if isinstance(subject, str) and subject:
            check_subject(subject, wildcards=True)
    check_no_conflict(from_body, settings, schema)
    return check_bucket(bucket, noun), settings


def kv_stream_config(bucket: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the stream configuration for a new key-value bucket with these settings (ADR-8)."""
    base: dict[str, Any] = {
        "name": f"KV_{bucket}",
        "subjects": [f"$KV.{bucket}.>"],
        "max_msgs_per_subject": 1,
        "max_consumers": -1,
        "max_msgs": -1,
        "max_bytes": -1,
        "max_msg_size": -1,
        "storage": "file",
        "num_replicas": 1,
        "discard": "new",
        "duplicate_window": _MAX_DUPLICATE_WINDOW,
        "allow_rollup_hdrs": True,
        "deny_delete": True,
        "allow_direct": True,
    }
    return apply_kv(base, bucket, settings)


def apply_kv(base: Mapping[str, Any], bucket: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the stream configuration `base` with the key-value bucket's settings applied.

    A marker TTL also enables `allow_msg_ttl`. A mirror enables `mirror_direct` and removes the subjects.
    """
    config = apply_common(base, settings)
    if "history" in settings:
        config["max_msgs_per_subject"] = settings["history"]
    if "max_value_size" in settings:
        config["max_msg_size"] = settings["max_value_size"]
    if "limit_marker_ttl" in settings:
        config["subject_delete_marker_ttl"] = settings["limit_marker_ttl"]
        if settings["limit_marker_ttl"]:
            config["allow_msg_ttl"] = True
    if settings.get("republish"):
        config["republish"] = {
            "src": f"$KV.{bucket}.>",
            **{k: v for k, v in settings["republish"].items() if v},
        }
    if settings.get("mirror"):
        config["mirror"] = {**settings["mirror"], "name": _kv_stream_name(settings["mirror"]["name"])}
        config["mirror_direct"] = True
        config.pop("subjects", None)
    if "sources" in settings:
        config["sources"] = [_stream_source(source, bucket) for source in settings["sources"]]
    return config


def object_stream_config(bucket: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the stream configuration for a new object store with these settings (ADR-20)."""
    base: dict[str, Any] = {
        "name": f"OBJ_{bucket}",
        "subjects": [f"$O.{bucket}.C.>", f"$O.{bucket}.M.>"],
        "max_consumers": -1,
        "max_msgs": -1,
        "max_bytes": -1,
        "max_msg_size": -1,
        "storage": "file",
        "num_replicas": 1,
        "discard": "new",
        "duplicate_window": _MAX_DUPLICATE_WINDOW,
        "allow_rollup_hdrs": True,
        "allow_direct": True,
    }
    return apply_common(base, settings)


def apply_common(base: Mapping[str, Any], settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the stream configuration `base` with the settings that both bucket kinds share.

    `ttl` becomes `max_age` and also the duplicate window, which is 2 minutes if `ttl` is longer or 0.
    """
    config = dict(base)
    for field in ("description", "max_bytes", "storage", "num_replicas", "placement", "metadata"):
        if field in settings:
            config[field] = settings[field]
    if "compression" in settings:
        config["compression"] = "s2" if settings["compression"] else "none"
    if "ttl" in settings:
        config["max_age"] = settings["ttl"]
        config["duplicate_window"] = (
            min(settings["ttl"], _MAX_DUPLICATE_WINDOW) if settings["ttl"] else _MAX_DUPLICATE_WINDOW
        )
    return config


def _kv_stream_name(bucket: str) -> str:
    """Return `KV_<bucket>`, or the name unchanged if it has that prefix. Raises CommandError if invalid."""
    return bucket if bucket.startswith("KV_") else f"KV_{check_bucket(bucket)}"


def _stream_source(source: Mapping[str, Any], bucket: str) -> dict[str, Any]:
    """Return a copy of `source`, with the stream name `KV_…`, that copies that bucket's keys into `bucket`.

    A subject transform between the two buckets is added unless it has a transform or filter already.
    """
    stream = _kv_stream_name(source["name"])
    result = {**source, "name": stream}
    if not source.get("subject_transforms") and not source.get("filter_subject"):
        # Without a transform, the keys would keep the source bucket's name in their subjects.
        result["subject_transforms"] = [
            {"src": f"$KV.{stream.removeprefix('KV_')}.>", "dest": f"$KV.{bucket}.>"}
        ]
    return result


def bucket_argument(context: Context) -> str:
    """Return the command's bucket argument, or a placeholder, for `--explain`."""
    return format_argument(context, "bucket")


#: The --explain text of the commands that watch a bucket.
WATCH_EXPLANATION = (
    "Creates a consumer without acks that delivers the latest message on each subject, followed by "
    "every new message. If that consumer fails, a new one resumes after the last message received."
)


def explain_watch(stream: str, subject: str) -> list[str]:
    """Return the protocol lines, for `--explain`, that create a watch's consumer on `subject`."""
    config = {"deliver_policy": "last_per_subject", "ack_policy": "none", "filter_subject": subject}
    return api_request_lines(f"CONSUMER.CREATE.{stream}", {"stream_name": stream, "config": config})


def to_bucket_config(kind: str, config: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a stream configuration to bucket fields; `kind` "k" adds those of a key-value bucket."""
    settings = {
        "description": config.get("description", ""),
        "ttl": config.get("max_age", 0),
        "max_bytes": config.get("max_bytes", -1),
        "num_replicas": config.get("num_replicas", 1),
        "placement": config.get("placement"),
        "compression": config.get("compression", "none") == "s2",
        "metadata": config.get("metadata"),
        "storage": config.get("storage", "file"),
    }
    if kind == "k":
        settings |= {
            "history": config.get("max_msgs_per_subject", 1),
            "limit_marker_ttl": config.get("subject_delete_marker_ttl", 0),
            "max_value_size": config.get("max_msg_size", -1),
            "republish": config.get("republish"),
            "mirror": config.get("mirror"),
            "sources": config.get("sources"),
        }
    return settings


_INFO_SCHEMA: Schema = {**KV, "stream": STREAM_INFO}


class BucketInfo(Info):
    """The status of a bucket: `.bucket`, `.history`, `.ttl`, `.values`, `.bytes`, …; `.stream` is the stream
    info.
    """

    known = _INFO_SCHEMA

    def __init__(self, kind: str, bucket: str, stream: dict[str, Any], heading: str = "") -> None:
        """Derive the status from the info of the bucket's `stream`; `kind` is "k" (key-value) or "o"."""
        state = stream["state"]
        super().__init__(
            {
                "bucket": bucket,
                **{k: v for k, v in to_bucket_config(kind, stream["config"]).items() if v is not None},
                "values": state["messages"],
                "bytes": state["bytes"],
                "sealed": bool(stream["config"].get("sealed")),
                "stream": stream,
            }
        )
        self.kind = kind
        self.heading = heading

    @property
    def title(self) -> str:
        """The heading passed in, or by default one that names the bucket and its kind."""
        label = "Key-Value Store" if self.kind == "k" else "Object Store"
        return self.heading or f"Information for {label} Bucket {one_line(str(self.facts['bucket']))}"

    def sections(self) -> dict[str, Pairs]:
        """Return the bucket's configuration, usage and cluster state as (label, value) pairs by heading."""
        status, stream = self.facts, wrap_json(self.facts["stream"], STREAM_INFO)
        config = stream.config
        kv = self.kind == "k"
        rows: list[tuple[str, Any]] = [
            ("Bucket Name", status["bucket"]),
            ("Description", status["description"]),
            ("History Kept", f"{status['history']:,}" if kv else ""),
            ("Values Stored", f"{status['values']:,}" if kv else ""),
            ("Replicas", str(status["num_replicas"])),
            ("Sealed", "" if kv else str(status["sealed"]).lower()),
            ("Compressed", str(status["compression"]).lower()),
            ("Maximum Age", format_ns(status["ttl"]) if status["ttl"] else "unlimited"),
            (
                "Delete Markers TTL",
                format_ns(status["limit_marker_ttl"]) if status.get("limit_marker_ttl") else "",
            ),
            ("Bucket Size", format_size(status["bytes"])),
            ("Maximum Bucket Size", format_limit(status["max_bytes"], bytes=True)),
            ("Maximum Value Size", format_limit(status["max_value_size"], bytes=True) if kv else ""),
            ("Storage", title_case(config.storage)),
            ("JetStream Stream", config.name),
            ("Mirror", str(config.mirror.name).removeprefix("KV_") if config.get("mirror") else ""),
            ("Sources", ", ".join(sorted(s.name.removeprefix("KV_") for s in config.sources))),
        ]
        if config.get("republish"):
            rows.append(("Republishing", f"{config.republish.src or '>'} to {config.republish.dest}"))
        metadata = {k: v for k, v in (status.get("metadata") or {}).items() if not k.startswith("_nats.")}
        rows += [(f"Metadata {k}", v) for k, v in sorted(metadata.items())]
        return {
            "Configuration": [(name, str(value)) for name, value in rows if value != ""],
            "Cluster Information": cluster_pairs(stream.cluster),
        }


async def list_bucket_streams(api: Api, prefix: str) -> list[dict[str, Any]]:
    """Fetch the info of every stream whose name starts with `prefix`, such as "KV_", sorted by name."""
    streams = await api.list_all("STREAM.LIST", "streams")
    matches = [s for s in streams if str(s["config"]["name"]).startswith(prefix)]
    return sorted(matches, key=lambda s: str(s["config"]["name"]))
