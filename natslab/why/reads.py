"""The outcome of every reported read of a key that got no value, and the findings among them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from natslab._util.text import inflect, join_names
from natslab.tape.event import Snap, Store
from natslab.tape.observations.context import LAG
from natslab.tape.observations.observation import clip, is_user
from natslab.tape.observations.texts.kinds import NOTABLE, ROUTINE, SURPRISE
from natslab.why.history import Finding
from natslab.why.streams import StreamFates

#: An outcome -> its topic, rank and cause
_OUTCOMES = {
    "marker": ("key missing", ROUTINE, "The revision that was read is a marker without a value ({})."),
    "removed": ("key missing", NOTABLE, "The bucket’s stream had removed the latest revision ({})."),
    "not yet": ("key missing", ROUTINE, "The bucket stored the first revision only afterwards."),
    "never": ("key missing", ROUTINE, "The bucket has never stored such a key."),
    "other subject": ("key elsewhere", SURPRISE, "A get looks for one exact subject, and the stream has {}."),
    "error": ("read failed", SURPRISE, "The error was “{}”."),
    "unexplained": ("key missing", NOTABLE, "The tape does not show why."),
}


class FailedRead(NamedTuple):
    """A read at position `n` that got no value. `outcome` is a key of _OUTCOMES."""

    client: str
    subject: str
    n: int
    outcome: str
    evidence: str


def list_outcomes(bucket: StreamFates) -> list[FailedRead]:
    """Return a bucket's failed reads after `since`. A fast reader's are only a sample."""
    history, reads = bucket.history, []
    writes: dict[str, list[Store]] = {}
    for _, write in sorted(bucket.stored.items()):
        writes.setdefault(_get_key(write.subject), []).append(write)
    is_complete = "" not in writes and len(bucket.stored) == bucket.stream.last and bucket.stream.exists
    for event in history.list_snaps("kv read") + history.list_snaps("kv value"):
        if event.data.get("stream") == bucket.name and event.n > history.recreated.get(bucket.name, 0):
            client, subject = str(event.data.get("client")), str(event.data.get("subject"))
            if outcome := _explain(bucket, event, writes.get(_get_key(subject), []), is_complete=is_complete):
                reads.append(FailedRead(client, subject, event.n, *outcome))
    return reads


def _get_key(subject: str) -> str:
    return "".join(subject.split(".", 2)[2:])


def _explain(
    bucket: StreamFates, read: Snap, writes: list[Store], *, is_complete: bool
) -> tuple[str, str] | None:
    """Return a read's outcome and evidence from the `writes` of its key; None if it got a value."""
    subject, revision = str(read.data.get("subject")), str(read.data.get("revision") or "")
    if not _get_key(subject) or {"*", ">"} & {*subject.split(".")}:
        return None  # it names no single key
    if error := read.data.get("error"):
        return "error", str(error)
    if revision:
        write = bucket.stored.get(int(revision[:20])) if revision.isdecimal() else None
        headers = dict(write.headers) if write else {}
        marks = [f"{k}: {clip(headers[k])}" for k in ("KV-Operation", "Nats-Marker-Reason") if k in headers]
        return ("marker", marks[0]) if marks else None
    own = [write for write in writes if write.subject == subject]
    # A copy has its original's time, and other writes may be placed late.
    earlier = [w for w in own if w.n < read.n or (w.t < read.t and "mirror" not in bucket.stream.config)]
    drop = bucket.removed.get(earlier[-1].seq) if earlier else None
    is_replaced = drop is not None and drop.why in ("max_msgs_per_subject", "rollup", "marker")
    if is_complete and drop and drop.why and not is_replaced and drop.t < read.t + LAG:
        return "removed", drop.why
    if not own and (others := [write for write in writes if write.seq in bucket.kept]):
        return "other subject", f"{clip(others[-1].subject, 60)} instead of {clip(subject, 60)}"
    if is_complete and own and not earlier:
        return "not yet", ""
    if is_complete and not writes:
        return "never", ""
    return "unexplained", ""


def find_all(bucket: StreamFates) -> Iterator[Finding]:
    """Yield one finding for each client's failed reads with the same cause."""
    groups: dict[tuple[str, str, str], list[FailedRead]] = {}
    for read in list_outcomes(bucket):
        evidence = "" if read.outcome == "other subject" else read.evidence  # one example is enough
        groups.setdefault((read.client, read.outcome, evidence), []).append(read)
    for (client, outcome, _), reads in groups.items():
        topic, rank, cause = _OUTCOMES[outcome]
        subjects = tuple(dict.fromkeys(read.subject for read in reads))
        keys = [clip(_get_key(subject)) for subject in subjects]
        sentence = (
            f"{'You' if is_user(client) else clip(client)} got no value for {inflect(len(keys), 'key')} "
            f"{join_names([*keys[:3], 'others'] if keys[4:] else keys)} from {clip(bucket.name[3:])}."
        )
        cause = cause.format(reads[0].evidence)
        yield Finding(topic, sentence, cause, reads[-1].n, rank, subjects, (client,), bucket.name)
