"""Warn of flags that have no effect in the command as it was typed.

A flag whose help begins with "ignored: " needs no rule. Any other flag that depends on the rest of the
command has one in `RULES`, unless the command refuses the combination itself.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

import click

from natslab._util.text import join_names
from natslab.commands.common.flags import STREAM_FLAGS

#: The value of each parameter by its name in the help: "--count" for a flag, "STREAM" for an argument.
Values = Mapping[str, Any]


class Rule(NamedTuple):
    """When some flags have no effect.

    Attributes
    ----------
    commands: patterns for full command names, separated by commas, such as "bench *, kv ls".
    flags: patterns for the flags, separated by spaces.
    explain: returns the end of the sentence "--flag has no effect …", or "" if the flags have one.
    """

    commands: str
    flags: str
    explain: Callable[[Values], str]

    def covers(self, command: str, flag: str) -> bool:
        """Return whether the rule is about this flag of this command."""
        return any(fnmatchcase(command, pattern) for pattern in self.commands.split(", ")) and any(
            fnmatchcase(flag, pattern) for pattern in self.flags.split()
        )


def _without(*others: str) -> Callable[[Values], str]:
    """Return the condition for flags that need one of the parameters `others`."""
    return _when(f"without {' or '.join(others)}", lambda values: not any(values[name] for name in others))


def _beside(*others: str) -> Callable[[Values], str]:
    """Return the condition for flags that any of the parameters `others` overrides."""
    return lambda values: next((f"together with {name}" for name in others if values.get(name)), "")


def _when(reason: str, is_unused: Callable[[Values], object]) -> Callable[[Values], str]:
    """Return the condition that gives `reason` if `is_unused(values)` is true."""
    return lambda values: reason if is_unused(values) else ""


def _always(values: Values) -> str:
    """Return the reason for flags that a command accepts only because the nats CLI does."""
    return "on this command"


def _reads_without_acks(values: Values) -> bool:
    """Return whether `subscribe` reads a stream, but not through a durable consumer."""
    return not values["--durable"] and any(values[f"--{name.replace('_', '-')}"] for name in STREAM_FLAGS)


_REPORTS = ("--report-subjects", "--report-subscriptions")
_LINE_FORMAT = "--headers-only --subjects-only --timestamp --delta-time"
_UNPAGED = "accounts gateways ipqueue jetstream-health kick leafnodes profile raft routes variables"
_CONNECTION = "--server --user --password --token --creds --nkey --jwt --seed --tls* --context --system*"

RULES = (
    Rule("*", "--js-domain --domain", _beside("--js-api-prefix")),
    Rule(
        "auth account keys add",
        "--description --subscriptions --payload --bearer --locale --connection --pub-* --sub-*",
        _beside("--unscoped"),
    ),
    Rule("publish", "--jitter", _beside("--atomic")),
    Rule("publish", "--count --sleep --jitter --reply --jetstream --atomic", _beside("--dry-run")),
    Rule("subscribe", "--report-top", _without(*_REPORTS)),
    Rule("subscribe", "--report-subjects", _beside("--report-subscriptions")),
    Rule("subscribe", f"{_LINE_FORMAT} --raw --translate --dump", _beside(*_REPORTS)),
    Rule("subscribe", "--ack --match-replies --ignore-subject", _beside(*_REPORTS)),
    Rule("subscribe", _LINE_FORMAT, _beside("--raw")),
    Rule("subscribe", "--headers-only", _beside("--subjects-only")),
    Rule("subscribe", "--ack", _when("on a stream without --durable", _reads_without_acks)),
    Rule("request", "--replies --reply-timeout", _beside("--wait-for-empty")),
    Rule("request", "--reply-timeout", _when("unless --replies is 2 or more", lambda v: v["--replies"] < 2)),
    Rule("cheat", "--save", _beside("--list")),
    Rule("top", "--delimiter", _without("--output")),
    Rule("top", "--interval --max-refresh", _beside("--output")),
    Rule("audit analyze", "--skip", _beside("--load")),
    Rule("audit analyze", "--force", _without("--save")),
    Rule("stream add, stream copy, stream restore", "--all", _always),
    Rule("stream *, consumer *", "--all", _when("if a stream is named", lambda v: v.get("STREAM"))),
    Rule("stream add", "--output", _beside("--validate")),
    Rule("stream add", "--dry-run", _beside("--output")),
    Rule(
        "stream *, kv *, object *",
        "--compress*",
        _when("on memory storage", lambda v: v.get("--storage") == "memory"),
    ),
    Rule("stream report", "--name", _beside("--consumers", "--messages", "--storage")),
    Rule(
        "consumer *", "--backoff-*", _when("without --backoff linear", lambda v: v["--backoff"] != "linear")
    ),
    Rule("consumer next", "--ack", _beside("--nak", "--term", "--hold")),
    Rule("kv add, kv edit", "--republish-headers", _without("--republish-destination")),
    Rule("kv ls", "--verbose --display-value", _without("BUCKET")),
    Rule("kv ls", "--display-value", _without("--verbose")),
    Rule("kv ls", "--names", _when("together with --verbose", lambda v: v["BUCKET"] and v["--verbose"])),
    Rule(", ".join(f"server request {name}" for name in _UNPAGED.split()), "--limit --offset", _always),
    Rule("server passwd", "--generate", _beside("--pass")),
    Rule("server request kick", "--name --host --cluster --tags", _always),
    Rule("server request *", "--limit --offset --sort --filter-cid", _beside("--archive")),
    Rule("server request gateways", "--subscriptions", _without("--accounts", "--filter-account")),
    Rule(
        "server check *",
        "--namespace",
        _when("without --format prometheus", lambda v: v["--format"] != "prometheus"),
    ),
    Rule("server check jetstream", "--replica-*", _without("--replicas")),
    Rule(
        "server check jetstream",
        "--streams-*",
        _when(
            "unless both thresholds are set", lambda v: min(v["--streams-warn"], v["--streams-critical"]) < 0
        ),
    ),
    Rule(
        "server check jetstream",
        "--consumers-*",
        _when(
            "unless both thresholds are set",
            lambda v: min(v["--consumers-warn"], v["--consumers-critical"]) < 0,
        ),
    ),
    Rule("bench *", "--multisubjectmax --multisubjectrandomize", _without("--multisubject")),
    Rule("bench *", "--size", _beside("--payload")),
    Rule("bench *", "--msgs", _beside("--duration")),
    Rule("bench *", "--doubleack", _when("with --acks none", lambda v: v["--acks"] == "none")),
    Rule(
        "bench js pub *", "--storage --replicas --maxbytes --dedupwindow --persistasync", _without("--create")
    ),
    Rule(
        "bench kv put",
        "--storage --replicas --maxbytes --history",
        _when("on an existing bucket", lambda v: v["--bucket"] != "benchbucket" and not v["--purge"]),
    ),
    Rule(
        "bench js consume, bench js fetch",
        "--filter",
        _when("on an existing consumer", lambda v: v["--consumer"] != "nats-bench"),
    ),
    Rule("explore, challenge check", "--depth --all --jobs", _beside("--only")),
    Rule("program add", "--timeout", _when("together with --no-wait", lambda v: not v["--wait"])),
    Rule("up, explore", "--ignore-external", _without("--from")),
    Rule("metrics", f"--dir --port --speed {_CONNECTION}", _beside("--rules", "--stop")),
    Rule("metrics", "--stop", _beside("--rules")),
    Rule("account add", "--js-*", _without("--jetstream")),
    Rule("account export, account import", "--to --many-responses --prefix --local", _beside("--rm")),
    Rule(
        "class config",
        "--cluster-port",
        _when("for a single server", lambda v: "," not in v["--server"].strip(", ")),
    ),
)

#: Ignored switches that ask for what natslab does anyway, so that only their --no- form goes unheeded.
_ALWAYS_ON = ("--defaults", "--no-select", "--force", "--leaders", "--verbose", "--js")


def display_name(param: click.Parameter) -> str:
    """Return a flag's longest form, or an argument's name in capitals."""
    return max(param.opts, key=len) if isinstance(param, click.Option) else (param.name or "").upper()


def describe_unused_flags(
    command: str,
    params: list[click.Parameter],
    given: Mapping[str, Any],
    typed: frozenset[str],
    offline_flags: Collection[str | None],
) -> list[str]:
    """Return warnings about the typed flags that have no effect.

    `command` is the full name without its root, such as "kv ls". `given` has all values and `typed` the
    parameters that the user typed, both by click's names. `offline_flags` names the common flags if the
    command never connects.
    """
    values = {display_name(param): given.get(param.name or "") for param in params}
    flags_by_reason: dict[str, list[str]] = {}
    for param in params:
        if param.name not in typed or not isinstance(param, click.Option):
            continue
        flag, help = display_name(param), param.help or ""
        is_off = values[flag] is False
        if help.startswith("ignored: "):
            reasons = [f"({help.removeprefix('ignored: ')})"] if is_off == (flag in _ALWAYS_ON) else []
        elif param.name in offline_flags and flag not in ("--force", "--explain", "--no-context"):
            reasons = [] if is_off else ["on a command that does not connect"]
        else:
            reasons = [rule.explain(values) for rule in RULES if not is_off and rule.covers(command, flag)]
        if reason := next(filter(None, reasons), ""):
            flags_by_reason.setdefault(reason, []).append(param.secondary_opts[0] if is_off else flag)
    return [
        f"{join_names(flags)} {'has' if len(flags) == 1 else 'have'} no effect {reason}."
        for reason, flags in flags_by_reason.items()
    ]
