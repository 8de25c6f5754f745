"""The flags that configure a stream, and how they and a cell body combine into a configuration."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, TypeVar

import click

from natslab.clients.subject import check_subject
from natslab.commands.common.flags import (
    FILE,
    MESSAGE_SIZE,
    NANOS,
    NUMBER,
    SIZE,
    Number,
    flag,
    multi_flag,
    optional_switch,
    split_commas,
    switch,
)
from natslab.commands.jetstream.config_schema import (
    SOURCE,
    STREAM,
    check_no_conflict,
    parse_config,
    read_config_file,
)
from natslab.errors import CommandError

F = TypeVar("F", bound=Callable[..., Any])

_LIMIT = Number(-1)
_DUPLICATE_WINDOW = 120 * 10**9  # the server's default, in nanoseconds


#: Each flag in the order of the CLI's help, with letters for the commands that accept it: a(dd and copy),
#: e(dit).
_FLAGS: list[tuple[str, Callable[[Any], Any]]] = [
    (
        "ae",
        multi_flag(
            "--subjects", help="subjects to capture; repeat the flag, or separate them with commas or spaces"
        ),
    ),
    ("ae", flag("--description", help="description of the stream")),
    ("a", flag("--storage", type=click.Choice(["file", "f", "memory", "m"]), help="storage type")),
    (
        "ae",
        flag(
            "--compression", type=click.Choice(["none", "s2"]), help="compression algorithm for file storage"
        ),
    ),
    ("ae", flag("--replicas", type=NUMBER, help="number of replicas")),
    ("ae", multi_flag("--tag", help="place the stream on servers with this tag")),
    ("ae", multi_flag("--tags", hidden=True, help="the same as --tag")),
    ("ae", flag("--cluster", help="place the stream in this cluster")),
    ("ae", optional_switch("--ack", help="acknowledge published messages")),
    (
        "ae",
        flag(
            "--retention",
            type=click.Choice(["limits", "interest", "workq", "work"]),
            help="retention policy, which determines when messages are removed",
        ),
    ),
    (
        "ae",
        flag(
            "--discard",
            type=click.Choice(["new", "old"]),
            help="whether to discard old or new messages when a limit is reached",
        ),
    ),
    (
        "ae",
        optional_switch(
            "--discard-per-subject", help="reject new messages when the per-subject limit is reached"
        ),
    ),
    ("a", flag("--first-sequence", type=NUMBER, help="sequence number of the first message")),
    ("ae", flag("--max-age", type=NANOS, help="remove messages older than this")),
    ("ae", flag("--max-bytes", type=SIZE, help="maximum total size of the messages")),
    ("ae", flag("--max-consumers", type=_LIMIT, help="maximum number of consumers")),
    ("ae", flag("--max-msg-size", type=MESSAGE_SIZE, help="maximum size of a message")),
    ("ae", flag("--max-msgs", type=_LIMIT, help="maximum number of messages")),
    ("ae", flag("--max-msgs-per-subject", type=_LIMIT, help="maximum number of messages per subject")),
    (
        "ae",
        flag("--dupe-window", type=NANOS, help="deduplication window: how long a Nats-Msg-Id is remembered"),
    ),
    ("ae", flag("--mirror", help="mirror this stream")),
    ("e", switch("--no-mirror", help="stop mirroring")),
    ("ae", multi_flag("--source", "origins", help="also copy messages from this stream")),
    ("ae", optional_switch("--allow-batch", help="allow atomic batch publishing")),
    ("ae", optional_switch("--allow-fast", help="allow fast batch publishing")),
    ("ae", optional_switch("--allow-counter", help="use the stream for counters")),
    (
        "ae",
        optional_switch("--allow-rollup", help="allow rollup messages, which replace all earlier messages"),
    ),
    ("ae", optional_switch("--deny-delete", help="prevent individual messages from being deleted")),
    ("ae", optional_switch("--deny-purge", help="prevent the stream from being purged")),
    ("ae", optional_switch("--allow-direct", help="allow direct gets, which any replica can serve")),
    ("ae", optional_switch("--allow-mirror-direct", help="allow a mirror to serve direct gets")),
    ("ae", optional_switch("--allow-msg-ttl", help="allow messages to set their own TTL")),
    ("ae", optional_switch("--allow-schedules", help="allow messages to be scheduled for later")),
    (
        "ae",
        flag(
            "--subject-del-markers-ttl",
            type=NANOS,
            help="how long to keep the marker left when a subject's messages expire",
        ),
    ),
    ("ae", flag("--transform-source", help="subject pattern that the subject transform applies to")),
    ("ae", flag("--transform-destination", help="destination subject of the subject transform")),
    ("e", switch("--no-transform", help="remove the subject transform")),
    ("ae", multi_flag("--metadata", help="metadata entry, as key:value")),
    ("ae", flag("--republish-source", help="republish messages that match this subject")),
    ("ae", flag("--republish-destination", help="subject to republish messages to")),
    ("ae", optional_switch("--republish-headers", help="republish only the headers, without the payload")),
    ("e", switch("--no-republish", help="stop republishing")),
    (
        "a",
        flag(
            "--limit-consumer-inactive", type=NANOS, help="delete consumers that are inactive for this long"
        ),
    ),
    (
        "a",
        flag(
            "--limit-consumer-max-pending",
            type=_LIMIT,
            help="maximum number of messages awaiting an ack, per consumer",
        ),
    ),
    (
        "a",
        flag(
            "--persist-mode",
            type=click.Choice(["default", "async"]),
            help="whether to write messages to disk before acknowledging them, or asynchronously",
        ),
    ),
]


def config_options(verb: str) -> Callable[[F], F]:
    """Return a decorator that adds the stream configuration flags: "a" for add and copy, "e" for edit."""

    def declare(run: F) -> F:
        for verbs, option in reversed(_FLAGS):
            if verb in verbs:
                run = option(run)
        return run

    return declare


#: The configuration field of each flag whose value needs no conversion.
_FLAG_FIELDS = {
    "description": "description",
    "compression": "compression",
    "replicas": "num_replicas",
    "discard": "discard",
    "discard_per_subject": "discard_new_per_subject",
    "first_sequence": "first_seq",
    "max_age": "max_age",
    "max_bytes": "max_bytes",
    "max_consumers": "max_consumers",
    "max_msg_size": "max_msg_size",
    "max_msgs": "max_msgs",
    "max_msgs_per_subject": "max_msgs_per_subject",
    "dupe_window": "duplicate_window",
    "allow_batch": "allow_atomic",
    "allow_fast": "allow_batched",
    "allow_counter": "allow_msg_counter",
    "allow_rollup": "allow_rollup_hdrs",
    "deny_delete": "deny_delete",
    "deny_purge": "deny_purge",
    "allow_direct": "allow_direct",
    "allow_mirror_direct": "mirror_direct",
    "allow_msg_ttl": "allow_msg_ttl",
    "allow_schedules": "allow_msg_schedules",
    "subject_del_markers_ttl": "subject_delete_marker_ttl",
    "persist_mode": "persist_mode",
}


def apply_flags(base: Mapping[str, Any], flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the stream configuration `base` with the flags that were given applied.

    Raises CommandError for contradictory flags.
    """
    config = dict(base)
    for name, field in _FLAG_FIELDS.items():
        if flags.get(name) is not None:
            config[field] = flags[name]
    if flags.get("subjects"):
        # the CLI splits at spaces too
        subjects = [text.replace(",", " ").split() for text in flags["subjects"]]
        if not all(subjects):
            raise CommandError("--subjects needs at least one subject.", "For example: --subjects 'orders.>'")
        config["subjects"] = [subject for group in subjects for subject in group]
    if flags.get("storage"):
        config["storage"] = {"f": "file", "m": "memory"}.get(flags["storage"], flags["storage"])
    if flags.get("retention"):
        config["retention"] = {"workq": "workqueue", "work": "workqueue"}.get(
            flags["retention"], flags["retention"]
        )
    if flags.get("ack") is not None:
        config["no_ack"] = not flags["ack"]
    if flags.get("metadata"):
        config["metadata"] = {**(config.get("metadata") or {}), **parse_metadata(flags["metadata"])}
    apply_placement(config, flags)
    limits = dict(config.get("consumer_limits") or {})
    for name, field in (
        ("limit_consumer_inactive", "inactive_threshold"),
        ("limit_consumer_max_pending", "max_ack_pending"),
    ):
        if flags.get(name) is not None:
            limits[field] = flags[name]
    if limits:
        config["consumer_limits"] = limits
    _apply_sources(config, flags)
    _apply_transforms(config, flags)
    return config


def apply_placement(out: dict[str, Any], flags: Mapping[str, Any]) -> None:
    """Update the placement in the stream configuration `out`, in place, from --cluster and --tag or --tags.

    An empty string removes the cluster or the tags; an existing placement that is left empty becomes None.
    """
    placement = dict(out.get("placement") or {})
    if texts := (*flags.get("tag", ()), *flags.get("tags", ())):
        placement["tags"] = split_commas(texts)
    if flags.get("cluster") is not None:
        placement["cluster"] = flags["cluster"]
    placement = {field: value for field, value in placement.items() if value}
    if placement or "placement" in out:
        out["placement"] = placement or None


def drop_replaced_metadata(config: Mapping[str, Any], flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the configuration, without its metadata if --metadata was given to replace it."""
    return {k: v for k, v in config.items() if k != "metadata" or not flags.get("metadata")}


def _apply_sources(config: dict[str, Any], flags: Mapping[str, Any]) -> None:
    """Set or remove the mirror and set the sources in `config` from the flags. Raises CommandError."""
    if flags.get("mirror") and flags.get("origins"):
        raise CommandError(
            "A stream cannot be a mirror and also have sources.", "Use either --mirror or --source."
        )
    if flags.get("mirror") and flags.get("no_mirror"):
        raise CommandError("--mirror and --no-mirror cannot be used together.", "Use only one of them.")
    if flags.get("mirror"):
        [config["mirror"]] = parse_sources([flags["mirror"]])
    if flags.get("no_mirror"):
        config.pop("mirror", None)
    if flags.get("origins"):
        config["sources"] = parse_sources(flags["origins"])


def parse_sources(texts: Iterable[str]) -> list[dict[str, Any]]:
    """Parse --source or --mirror values, each stream names or a JSON object, into source configurations.

    Raises CommandError for invalid JSON or JSON without a name.
    """
    sources: list[dict[str, Any]] = []
    for text in texts:
        if text.lstrip().startswith("{"):
            sources.append(parse_config(text, SOURCE, "source"))
            if not sources[-1].get("name"):
                raise CommandError(
                    "The JSON definition of a stream source must include the name of the source stream.",
                    'For example: {"name": "ORDERS", …}',
                )
        else:
            sources += [{"name": name} for name in split_commas([text])]
    return sources


def _apply_transforms(config: dict[str, Any], flags: Mapping[str, Any]) -> None:
    """Set or remove the subject transform and republish settings in `config` from the flags.

    Raises CommandError for contradictory or incomplete flags.
    """
    for kind, field in (("transform", "subject_transform"), ("republish", "republish")):
        source, dest = flags.get(f"{kind}_source"), flags.get(f"{kind}_destination")
        if flags.get(f"no_{kind}"):
            if source or dest:
                raise CommandError(
                    f"--no-{kind} and --{kind}-source cannot be used together.", "Use only one of them."
                )
            config.pop(field, None)
            continue
        if bool(source) != bool(dest):
            missing = "destination" if source else "source"
            raise CommandError(
                f"--{kind}-source and --{kind}-destination must be used together.",
                f"Add --{kind}-{missing} SUBJECT",
            )
        if source:
            config[field] = {"src": source, "dest": dest}
    if flags.get("republish_headers") is not None:
        if "republish" not in config:
            raise CommandError(
                "--republish-headers applies only to a stream that republishes messages.",
                "Add --republish-source and --republish-destination.",
            )
        config["republish"] = {**config["republish"], "headers_only": flags["republish_headers"]}


def parse_metadata(texts: tuple[str, ...]) -> dict[str, str]:
    """Parse --metadata values, each `key:value` or `key=value`, into a dict. Raises CommandError."""
    metadata = {}
    for text in texts:
        separator = ":" if ":" in text and ("=" not in text or text.index(":") < text.index("=")) else "="
        key, matched, value = text.partition(separator)
        if not matched or not key:
            raise CommandError(f"{text[:60]!r} is not a valid metadata entry.", "Use the format key:value.")
        metadata[key.strip()] = value.strip()
    return metadata


def read_given_config(body: str | None, config: Path | None) -> dict[str, Any]:
    """Return the stream configuration in the cell body or the --config file; {} if there is neither.

    Raises CommandError if there are both or it is invalid.
    """
    if body is not None and config is not None:
        raise CommandError(
            "A configuration was given both in the cell body and with --config.", "Use only one of them."
        )
    if body is not None:
        return parse_config(body, STREAM, "stream")
    return read_config_file(config, STREAM, "stream") if config is not None else {}


def build_config(stream: str | None, body: str | None, flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return the full configuration for `stream add`, from the name, the cell body and the flags.

    The nats CLI's defaults are added unless --config is given. Raises CommandError if the name is missing or
    the names conflict.
    """
    base = read_given_config(body, flags.get("config"))
    config = apply_flags(base, flags)
    if body is not None:
        check_no_conflict(base, config, STREAM)
    if stream is not None and config.get("name", stream) != stream:
        raise CommandError(
            f"The command names the stream {stream}, but the configuration names it {config['name']}.",
            "Use the same name in both places, or remove one of the names.",
        )
    if stream is None and not config.get("name"):
        raise CommandError(
            "`stream add` needs a name for the stream.",
            "For example: %js stream add ORDERS --subjects 'orders.>'",
        )
    if flags.get("config") is None:
        config.setdefault("allow_direct", True)
        if config.get("sources"):  # the server has no default for streams with sources
            config.setdefault(
                "duplicate_window", min(config.get("max_age") or _DUPLICATE_WINDOW, _DUPLICATE_WINDOW)
            )
    return {"name": stream if stream is not None else config["name"], **config}


def check_config(config: Mapping[str, Any]) -> None:
    """Raise CommandError for a stream configuration that the server would reject with a vaguer message.

    Checks only the subjects, what discard per subject needs, and a duplicate window longer than `max_age`.
    """
    for subject in config.get("subjects") or []:
        check_subject(subject, wildcards=True)
    if config.get("discard_new_per_subject"):
        if config.get("discard") != "new":
            raise CommandError(
                "Discarding new messages per subject requires the discard policy 'new', but the policy is "
                "'old'.",
                "Add --discard new",
            )
        if int(config.get("max_msgs_per_subject") or -1) < 1:
            raise CommandError(
                "Discarding new messages per subject requires a per-subject message limit.",
                "Add a limit, for example: --max-msgs-per-subject 1",
            )
    age, window = int(config.get("max_age") or 0), int(config.get("duplicate_window") or 0)
    if 0 < age < window:
        raise CommandError(
            "The duplicate window is longer than the maximum message age (max_age).",
            "Shorten the duplicate window, or leave it unset so that it is adjusted automatically.",
        )


def limit_warnings(config: Mapping[str, Any]) -> list[str]:
    """Return warnings if `max_msg_size` exceeds `max_bytes`, or `max_msgs_per_subject` exceeds `max_msgs`."""
    notes = []
    msg_size, max_bytes = int(config.get("max_msg_size") or -1), int(config.get("max_bytes") or -1)
    if 0 < max_bytes < msg_size:
        notes.append(
            f"max_msg_size is {msg_size:,} bytes, but max_bytes limits the whole stream to {max_bytes:,}."
        )
    per_subject, total = int(config.get("max_msgs_per_subject") or -1), int(config.get("max_msgs") or -1)
    if 0 < total < per_subject:
        notes.append(
            f"max_msgs_per_subject is {per_subject:,}, but max_msgs limits the whole stream to {total:,}."
        )
    return notes


CONFIG_FILE = flag(
    "--config",
    type=FILE,
    help="read the configuration from this YAML or JSON file, such as the output of info --json",
)


def origins_of(config: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the sources and the mirror of a stream configuration."""
    return list(filter(None, [*(config.get("sources") or ()), config.get("mirror")]))
