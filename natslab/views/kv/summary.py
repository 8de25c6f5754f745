"""The text of the KV view: its headline, the note below it, and the table."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import first_short, join_note, sanitize_text, short_name, text_width
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views.kv.plan import Plan, latest_attempt, plan_bucket, split_buckets, visible_watchers
from natslab.views.kv.state import STREAM_PREFIX, Bucket, Entry, Key, State, Try, Watcher, effective_ttl

OPS = {"put": "put", "del": "delete", "purge": "purge", "marker": "marker"}
REMOVAL_TEXTS = {
    "history": "removed by the history limit",
    "purged": "purged",
    "expired": "expired",
    "erased": "erased",
    "full": "discarded because the bucket is full",
    "gone": "removed",
}


def format_duration(seconds: float) -> str:
    """Return a configured duration as text, e.g. "1.5 s", "5 min" or "2 h"."""
    for size, unit in ((86_400.0, "d"), (3_600.0, "h"), (60.0, "min")):
        if seconds >= 2 * size or (seconds >= size and seconds % size == 0):
            return f"{seconds / size:g} {unit}"
    return f"{seconds:g} s"


def format_settings(bucket: Bucket) -> str:
    """Return a bucket's mirror, history, TTL and marker settings as one line; "" if none is known."""
    parts = []
    if bucket.mirror:
        parts.append(f"mirror of {short_name(bucket.mirror)}")
    if bucket.history:
        parts.append(f"history {bucket.history}")
    if bucket.ttl:
        parts.append(f"TTL {format_duration(bucket.ttl)}")
    if bucket.marker:
        parts.append(f"marker TTL {format_duration(bucket.marker)}")
    return " · ".join(parts)


def format_kept(bucket: Bucket, key: Key) -> str:
    """Return how many revisions of a key are retained: "3 of 5", or "3" if the history is unknown."""
    count = Count(key.kept, not bucket.unseen_to or key.kept == bucket.history).format()
    return (count if bucket.is_current(key) else "?") + (f" of {bucket.history}" if bucket.history else "")


def format_latest(bucket: Bucket, key: Key) -> str:
    """Return a key's value, "no value", or "unknown" if an unseen write may have changed it."""
    return "unknown" if not bucket.is_current(key) else "no value" if key.value is None else key.value


def format_keys(bucket: Bucket) -> str:
    """Return the number of a bucket's keys that have a value, such as "3 keys" or "up to 3 keys"."""
    total, current = bucket.count_keys(), [key for key in bucket.keys.values() if bucket.is_current(key)]
    values, stored = sum(key.value is not None for key in current), sum(bool(key.kept) for key in current)
    if not total.is_exact:
        return Count(values, False).format("key") if values else "? keys"
    others = max(0, total.n - stored)  # the latest revision of any of them may be a marker
    return "up to " * bool(others) + pluralize(values + others, "key")


def describe_other_keys(bucket: Bucket, plan: Plan) -> tuple[str, str]:
    """Return how many keys have no lane, and how many revisions they have, as text."""
    total, drawn = bucket.count_keys(), sum(bool(key.kept) for key in plan.keys)
    is_certain = all(map(bucket.is_current, plan.keys))
    keys = Count(max(0, total.n - (drawn if is_certain else len(plan.keys))), total.is_exact and is_certain)
    revisions = Count(sum(key.kept for key in plan.rest if bucket.is_current(key)), not bucket.unseen_to)
    return keys.format("more key") if keys.n else "other keys", revisions.format()


def format_verdict(attempt: Try) -> str:
    """Return the outcome of a write attempt, e.g. "rejected: expected 4, found 7"."""
    if attempt.ok:
        if attempt.expected:
            return f"accepted: expected {attempt.expected}, wrote {attempt.rev}"
        return f"accepted: new key, wrote {attempt.rev}"
    if attempt.code != 10071:
        return f"rejected with error {attempt.code}: {attempt.error}"
    if attempt.expected == 0:
        return f"rejected: expected none, found {attempt.actual}"
    return f"rejected: expected {attempt.expected}, found {attempt.actual}"


def describe(state: State) -> tuple[str, str]:
    """Return a headline about the last change to a key, and a note with hints and the watchers.

    Without buckets, say why there is none and how to get one.
    """
    if not state.buckets:
        if describe_outage(state):
            return describe_outage(state), "Buckets appear here once a server is running."
        if state.of:
            name = state.of[0].split("/", 1)[0]
            return f"There is no bucket named {short_name(name)} yet.", _create_hint(name)
        return "There are no key-value buckets yet.", _create_hint("CFG")
    bucket = state.buckets.get(state.last) or next(iter(state.buckets.values()))
    note = join_note(_notes(state, bucket))
    return _headline(bucket), note


_BUCKET = re.compile(r"\w[\w-]*", re.ASCII)


def _create_hint(name: str) -> str:
    """Return a hint with the command that creates bucket `name`, or CFG if that is invalid."""
    return f"To create one: %js kv add {name if _BUCKET.fullmatch(name) else 'CFG'}"


def _headline(bucket: Bucket) -> str:
    """Return the headline for a bucket: its deletion, a refused write, or its last changed key."""
    name = short_name(bucket.name)
    if bucket.gone < math.inf:
        keys = format_keys(bucket)
        return f"{name} was deleted{f', along with {keys}' * (keys not in ('0 keys', '? keys'))}."
    key = bucket.keys.get(bucket.last)
    attempt = latest_attempt(bucket, bucket.last)
    if attempt is not None and not attempt.ok and _is_latest(attempt, key):
        return _describe_refusal(attempt)
    if key is None or not key.entries or not bucket.is_current(key):
        if bucket.unseen_to:
            size = format_keys(bucket).replace("? keys", pluralize(bucket.messages, "revision"))
            return f"{name} has {size}. natslab has not seen its latest changes individually."
        return f"Bucket {name} has {format_keys(bucket) if bucket.messages else 'no keys'}."
    entry = key.entries[-1]
    key_name, kept = short_name(key.name), format_kept(bucket, key)
    suffix = "" if bucket.history == 1 else f", with {kept} revisions stored" if bucket.history else ""
    if entry.why == "expired":
        return _describe_expiry(bucket, entry, key_name)
    if entry.why:
        return f"Key {key_name} no longer exists: revision {entry.rev} was {REMOVAL_TEXTS[entry.why]}."
    if entry.op == "put":
        if entry.expected > 0:
            detail = f"the update succeeded because the key was still at revision {entry.expected}."
            return first_short(
                f"Key {key_name} is at revision {entry.rev}: {detail}",
                f"Key {key_name} is at revision {entry.rev}{suffix}.",
            )
        value = short_name(format_value(entry), 48) if len(format_value(entry)) <= 48 else ""
        status = (
            f"is “{value}” at revision {entry.rev}" if entry.size and value else f"is at revision {entry.rev}"
        )
        return first_short(
            f"Key {key_name} {status}{suffix}.",
            f"Key {key_name} {status}.",
            f"Key {key_name} is at revision {entry.rev}{suffix}.",
        )
    if entry.op == "del":
        if bucket.history == 1 or key.kept == 1:
            return f"Key {key_name} was deleted: revision {entry.rev} is its delete marker."
        count = kept.partition(" of ")[0]  # "2 of 3" could be taken for the bucket's revisions
        return (
            f"Key {key_name} was deleted: revision {entry.rev} is its delete marker. {count} of its "
            "revisions are stored."
        )
    if entry.op == "purge":
        return f"Key {key_name} was purged: revision {entry.rev} removed all of its earlier revisions."
    return f"Key {key_name} expired, and the server wrote a marker as revision {entry.rev}."


def _describe_expiry(bucket: Bucket, entry: Entry, key_name: str) -> str:
    """Return the headline for a key whose newest revision (a value, delete, purge or marker) expired."""
    name = short_name(bucket.name)
    if entry.op == "marker":
        ttl = effective_ttl(bucket, entry)
        stayed = f", and its marker (revision {entry.rev}) expired after {format_duration(ttl)}"
        return first_short(
            f"Key {key_name} expired{stayed if ttl else ''}.",
            f"Key {key_name} expired, and so did its marker.",
        )
    if entry.op in ("del", "purge"):
        verb = "deleted" if entry.op == "del" else "purged"
        return f"Key {key_name} was {verb}, and its marker (revision {entry.rev}) has expired."
    if bucket.marker:
        return f"Key {key_name} expired: revision {entry.rev} was removed, and a marker records the expiry."
    return f"Key {key_name} expired. Watchers are not notified because {name} has no limit markers."


def _is_latest(attempt: Try, key: Key | None) -> bool:
    """Return whether no revision of the key was stored after the write attempt."""
    return key is None or not key.entries or attempt.t >= key.entries[-1].t


def _describe_refusal(attempt: Try) -> str:
    """Return the headline for a refused write: a wrong revision, an existing key or another error."""
    key_name = short_name(attempt.key)
    if attempt.code != 10071:
        return first_short(
            f"A write to key {key_name} was rejected with error {attempt.code}: {attempt.error}.",
            f"A write to key {key_name} was rejected with error {attempt.code}.",
        )
    if attempt.expected == 0:
        return f"Key {key_name} could not be created because it already exists at revision {attempt.actual}."
    mismatch = f"it expected revision {attempt.expected} but found {attempt.actual}"
    return f"A write to key {key_name} was rejected: {mismatch}."


def _notes(state: State, bucket: Bucket) -> Iterator[str]:
    """Yield the sentences for the note about a bucket, most important first; the first may be ""."""
    yield describe_staleness(state, [bucket.place], [STREAM_PREFIX + bucket.name])
    name = short_name(bucket.name)
    if bucket.gone < math.inf:
        if bucket.watchers:
            yield "Its watchers no longer receive updates."
        return
    if not bucket.keys and not bucket.messages:
        name = bucket.name if _BUCKET.fullmatch(bucket.name) else "CFG"
        yield f"To write a key: %js kv put {name} color blue"
        return
    key = bucket.keys.get(bucket.last)
    attempt = latest_attempt(bucket, bucket.last)
    if (
        attempt is not None
        and not attempt.ok
        and attempt.code == 10071
        and 0 < attempt.expected < attempt.actual
        and _is_latest(attempt, key)
    ):
        yield "Another write changed the key first. Read the key again, then retry the write."
    elif key is not None and key.entries and not key.entries[-1].why and bucket.is_current(key):
        entry = key.entries[-1]
        lost = sum(e.why == "history" and e.gone >= entry.t for e in key.entries)
        if lost:
            yield (
                f"The oldest revision was removed because {name} keeps "
                f"{pluralize(bucket.history, 'revision')} per key."
            )
        elif entry.op == "del" and bucket.history != 1:
            yield "A purge would also remove the older values."
        elif entry.op == "purge":
            yield "Only the purge marker remains."
    if bucket.unseen_to and key is not None and key.entries and bucket.is_current(key):
        yield "Some earlier revisions were not observed individually."
    active, hidden = visible_watchers(state, bucket)
    active = [w for w in (*active, *hidden) if w.gone == math.inf]
    if len(active) == 1:
        yield f"{watcher_name(active[0])} is watching{_progress_clause(active[0])}."
    elif bucket.has_more_watchers:
        yield f"It has {bucket.count_watchers().format('watcher')}."
    elif active:
        lagging = [w for w in active if is_behind(bucket, w)]
        status = f"{pluralize(len(lagging), 'is', 'are')} behind" if lagging else "all are up to date"
        yield f"{pluralize(len(active), 'watcher')}: {status}."


def is_behind(bucket: Bucket, watcher: Watcher) -> bool:
    """Return whether an unfiltered watcher has not yet received the bucket's newest revision."""
    return not watcher.pattern and bucket.record.within(watcher.rev + 1, bucket.rev) > 0


def _progress_clause(watcher: Watcher) -> str:
    """Return a sentence ending about the last revision that a watcher received, or that it got none."""
    if not watcher.rev:
        return " and no delivery to it has been observed"
    return f" and last received revision {watcher.rev}"


def watcher_name(watcher: Watcher) -> str:
    """Return a watcher's display name: its client's name if known, otherwise its consumer's."""
    return short_name(watcher.client or watcher.consumer)


def format_initial(watcher: Watcher) -> str:
    """Return a short text saying whether a watcher has received all initial values."""
    if watcher.done < 0:
        return "loading initial values"
    return f"initial values end at {watcher.done}" if watcher.done else "no initial values"


def format_retention(bucket: Bucket, entry: Entry) -> str:
    """Return "stored" for a retained revision, otherwise the reason why it was removed."""
    if entry.kept:
        return "stored" if entry.rev > bucket.record.doubted else "perhaps removed"
    return REMOVAL_TEXTS[entry.why]


def format_value(entry: Entry) -> str:
    """Return a revision's display value: its text or "(empty)", a marker's reason, else ""."""
    if entry.op == "put":
        return entry.value or "(empty)"
    return entry.value if entry.op == "marker" else ""


def abridge_value(key: Key, entry: Entry, width: float, style: str) -> str:
    """Return a revision's value; if wider than `width` pixels, from near where its neighbour differs."""
    text = sanitize_text(format_value(entry))
    if text_width(text, style) <= width:
        return text
    puts = [each for each in key.entries if each.op == "put" and each.value != entry.value]
    neighbours = [each for each in puts if each.rev < entry.rev][-1:] or puts[:1]
    words, *others = (_split_value(format_value(each)) for each in (entry, *neighbours))
    pairs = zip(words, others[0] if others else (), strict=False)
    changed = next((i for i, (a, b) in enumerate(pairs) if a != b), 0)
    for start in range(changed + 1):
        part = "…" * bool(start) + "".join(words[start : changed + 1]).rstrip(", ")
        if text_width(part + "…" * (changed + 1 < len(words)), style) <= width:
            break
    return "…" * bool(start) + "".join(words[start:])


def _split_value(text: str) -> list[str]:
    """Return a value's words with their separators; of JSON, without the quotes and outer brackets."""
    if text.startswith(('{"', "[")):
        text = text[1:].removesuffix("}" if text[0] == "{" else "]").replace('"', "").replace(": ", ":")
    return re.split(r"(?<=[ ,:/])(?=[^ ,:/])", text)


def table(state: State) -> Table:
    """Return a table with a row per drawn bucket, key, revision, conditional write and watcher."""
    result = Table(columns=["key", "rev", "op", "value", "state", "from"], rows=[], keys=[])

    def add_row(key: str, *cells: str) -> None:
        result.rows.append([sanitize_text(c) for c in cells])
        result.keys.append(key)

    sections, others = split_buckets(state)
    for bucket in sections:
        status = "deleted" if bucket.gone < math.inf else format_settings(bucket)
        counts = [format_keys(bucket)]
        active = [w for w in bucket.watchers.values() if w.gone == math.inf]
        if active:
            counts.append(bucket.count_watchers().format("watcher"))
        lagging = sum(is_behind(bucket, w) for w in active)
        if lagging:
            counts.append(f"{Count(lagging, not bucket.has_more_watchers).format()} behind")
        if bucket.unseen_to:
            counts.append(f"{pluralize(bucket.messages, 'revision')}, some unseen")
        add_row(
            f"bucket/{bucket.name}",
            bucket.name,
            format_int(bucket.rev),
            "bucket",
            ", ".join(counts),
            status,
            "",
        )
        plan = plan_bucket(state, bucket)
        for key in plan.keys:
            kept = f"{format_kept(bucket, key)} stored"
            value = format_latest(bucket, key)
            add_row(f"key/{bucket.name}/{key.name}", key.name, "", "", value, kept, "")
            earlier = plan.left(key)
            if earlier:
                add_row(
                    f"earlier/{bucket.name}/{key.name}",
                    key.name,
                    "",
                    "",
                    "",
                    f"{format_int(earlier)} earlier",
                    "",
                )
            for entry in plan.shown(key):
                cells = (
                    format_int(entry.rev),
                    OPS[entry.op],
                    format_value(entry),
                    format_retention(bucket, entry),
                    entry.client,
                )
                add_row(f"msg/KV_{bucket.name}/{entry.rev}", key.name, *cells)
            attempt = latest_attempt(bucket, key.name)
            if attempt is not None:
                op = "create" if attempt.expected == 0 else "update" if attempt.expected > 0 else "put"
                cells = ("", op, attempt.value, format_verdict(attempt), attempt.client)
                add_row(f"try/{bucket.name}/{key.name}", key.name, *cells)
        if plan.rest:
            rest_text, kept = describe_other_keys(bucket, plan)
            add_row(f"more/{bucket.name}", rest_text, "", "", "", f"{kept} stored", "")
        visible, hidden = visible_watchers(state, bucket)
        for watcher in visible:
            role = "watcher" if watcher.gone == math.inf else "stopped watcher"
            add_row(
                f"watch/{bucket.name}/{watcher.consumer}", watcher.pattern or ">", format_int(watcher.rev),
                role, "", format_initial(watcher), watcher_name(watcher),
            )  # fmt: skip
        if hidden:
            count = bucket.count_watchers().format()
            add_row(
                f"watchers/{bucket.name}", f"{len(hidden)} more", "", "watchers", "", f"{count} active", ""
            )
    for bucket in others:
        status = "deleted" if bucket.gone < math.inf else format_settings(bucket)
        keys = format_keys(bucket)
        add_row(f"bucket/{bucket.name}", bucket.name, format_int(bucket.rev), "bucket", keys, status, "")
    return result
