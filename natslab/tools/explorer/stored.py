"""Read what a run has left in its streams, and compare that with a run without faults.

Subjects and payloads may contain IDs and times. Two fault-free runs show which parts recur, and only those
are compared.
"""

from __future__ import annotations

import base64
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypeAlias

from natslab._util.redaction import redact
from natslab._util.subjects import matches, overlaps
from natslab._util.text import pluralize
from natslab._util.user_secrets import Secrets
from natslab.clients.client import Client
from natslab.servers.programs.messages import Step
from natslab.tools.explorer.jetstream import list_streams, request_api
from natslab.tools.explorer.shapes import merge_subjects

MAX_READ = 2000  # messages of a stream; the payloads of a longer one are not compared
_MAX_QUOTED = 200  # characters


class Key(NamedTuple):
    """A stream, and a subject or pattern in it. `account` is the index of the account's client."""

    account: int
    stream: str
    subject: str


@dataclass
class Group:
    """The `count` messages of a key. `contents` has their subjects and payloads, if those are known.

    Attributes
    ----------
    distinct: the number of different ones among them; 0 if that is unknown, or varies.
    config: the stream's.
    """

    count: int = 0
    contents: Counter[tuple[str, bytes]] = field(default_factory=Counter)
    distinct: int = 0
    config: Mapping[str, Any] = field(default_factory=dict)


Stored: TypeAlias = dict[Key, Group]


async def read(clients: Sequence[Client], ignored: Sequence[str]) -> Stored | None:
    """Return the messages in the clients' accounts, except `ignored` subjects; None if a stream is silent."""
    stored: Stored = {}
    for account, client in enumerate(clients):
        if (streams := await list_streams(client)) is None:
            return None
        for info in streams:
            if (groups := await _read_stream(client, info)) is None:
                return None
            for subject, group in groups.items():
                subjects = _list_subjects(subject, info["config"])
                if not all(any(matches(pattern, each) for pattern in ignored) for each in subjects):
                    group.distinct, group.config = len(group.contents), info["config"]
                    stored[Key(account, info["config"]["name"], subject)] = group
    return stored


def _list_subjects(subject: str, config: Mapping[str, Any]) -> list[str]:
    """Return the subjects for which a key stands; a stream that is counted as a whole has all of its own."""
    return [subject] if subject != ">" else list(config.get("subjects") or [f"$JS.{config['name']}"])


def list_subjects(key: Key, *runs: Stored) -> list[str]:
    """Return the subjects that leave a key of these runs out if they are ignored."""
    groups = (group for run in runs for other, group in run.items() if other[:2] == key[:2])
    return _list_subjects(key.subject, next(groups).config)


async def _read_stream(client: Client, info: dict[str, Any]) -> dict[str, Group] | None:
    """Return a stream's messages by subject. One that removes them, or has many, is counted as a whole."""
    config, state = info["config"], info["state"]
    if config.get("retention", "limits") != "limits" or state["messages"] > MAX_READ:
        return {">": Group(state["last_seq"])} if state["last_seq"] else {}
    groups: dict[str, Group] = {}
    seq = state["first_seq"]
    while 0 < seq <= state["last_seq"]:
        reply = await request_api(client, f"STREAM.MSG.GET.{config['name']}", seq=seq, next_by_subj=">")
        if (message := reply.get("message")) is None:
            return groups if reply.get("error", {}).get("code") == 404 else None
        group = groups.setdefault(message["subject"], Group())
        group.count += 1
        group.contents[message["subject"], base64.b64decode(message.get("data", ""))] += 1
        seq = message["seq"] + 1
    return groups


def _regroup(stored: Stored, keys: Sequence[Key]) -> Stored:
    """Return the messages under `keys`: each under its own key, or else under the first pattern that fits."""
    groups = {key: Group() for key in keys}
    patterns = [key for key in keys if "*" in key.subject or key.subject == ">"]
    for key, group in stored.items():
        fitting = (
            other for other in patterns if other[:2] == key[:2] and matches(other.subject, key.subject)
        )
        if target := groups.get(key) or groups.get(next(fitting, key)):
            target.count += group.count
            target.contents += group.contents
            target.distinct, target.config = len(target.contents), group.config
    return groups


def find_recurring(first: Stored, second: Stored) -> tuple[Stored, list[Key]]:
    """Return what two fault-free runs have in common, and the keys whose number of messages differs."""
    keys = [key for key in first if key in second]
    shapes: dict[tuple[int, str, int, str], list[str]] = {}
    for key in (key for key in (*first, *second) if key not in keys):
        head, dot, _ = key.subject.partition(".")
        shapes.setdefault((*key[:2], key.subject.count("."), head * bool(dot)), []).append(key.subject)
    keys += [
        Key(account, stream, merge_subjects(subjects)) for (account, stream, *_), subjects in shapes.items()
    ]
    ones, others = _regroup(first, keys), _regroup(second, keys)
    recurring = {key: group for key, group in ones.items() if group.count == others[key].count}
    for key, group in recurring.items():
        group.distinct *= group.distinct == others[key].distinct
        if group.contents != others[key].contents:
            group.contents = Counter()
    return recurring, [key for key in keys if key not in recurring]


def list_memory_streams(stored: Stored) -> list[str]:
    """Return the names of the streams that keep their messages in memory."""
    return sorted({key.stream for key, group in stored.items() if group.config.get("storage") == "memory"})


def list_written_streams(stored: Stored, points: Sequence[Step]) -> list[str]:
    """Return the names of the streams that the program itself has published to at these points."""
    published = {point.subject for point in points if point.kind == "publish"}
    return sorted(
        {
            key.stream
            for key, group in stored.items()
            for pattern in group.config.get("subjects", ())
            if any(overlaps(pattern, subject) for subject in published)
        }
    )


def _pair(expected: Stored, actual: Stored) -> Iterator[tuple[Key, Group, Group]]:
    """Yield each expected key with its expected and its actual messages."""
    groups = _regroup(actual, list(expected))
    return ((key, group, groups[key]) for key, group in expected.items())


def describe_loss(expected: Stored, actual: Stored, secrets: Secrets) -> str:
    """Return a phrase on the first key that has too few messages, or too few different ones; else ""."""
    for key, before, now in _pair(expected, actual):
        missing = _quote("missing", before.contents - now.contents, secrets)
        if now.count < before.count:
            return _describe(key, pluralize(now.count, "message"), before.count) + missing
        if 0 < now.distinct < before.distinct:  # a repeat hides the loss
            return _describe(key, pluralize(now.distinct, "different message"), before.distinct) + missing
    return ""


def describe_repeat(expected: Stored, actual: Stored, secrets: Secrets) -> str:
    """Return a phrase on the first key that has more messages than expected; "" if none has."""
    for key, before, now in _pair(expected, actual):
        if now.count > before.count:
            twice = Counter({content: count for content, count in now.contents.items() if count > 1})
            repeated = _quote("repeated", twice - before.contents, secrets)
            return _describe(key, pluralize(now.count, "message"), before.count) + repeated
    return ""


def _describe(key: Key, actual: str, expected: int) -> str:
    """Return a phrase on how many messages a key has."""
    place = f"received {actual}" if key.subject == ">" else f"has {actual} on {key.subject}"
    return f"the stream {key.stream} {place}, but {expected} without faults"


def _quote(label: str, contents: Counter[tuple[str, bytes]], secrets: Secrets) -> str:
    """Return "; LABEL: PAYLOAD" for the first of these messages; "" if there is none, or it is not text."""
    payload = next(iter(contents), ("", b""))[1].decode(errors="replace")
    is_quotable = 0 < len(payload) <= _MAX_QUOTED and payload.isprintable() and "\ufffd" not in payload
    return f"; {label}: {redact(secrets.mask(payload))}" if is_quotable else ""
