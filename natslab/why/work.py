"""Explain the messages that a client received and never finished, if it reports its work."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from natslab._util.text import pluralize
from natslab.tape.event import Ack, Deliver, Snap
from natslab.tape.observations.observation import clip, format_seqs, merge_ranges
from natslab.tape.observations.texts.kinds import SURPRISE
from natslab.tape.work import MAX_HELD, Job, Worker, find_client, fold_work
from natslab.why.history import Finding, History

_SENTENCES = {
    "failed": "{client} began to work on {messages}, but did not finish.",
    "dropped": "{client} dropped {messages}, because its buffer was full.",
    "buffered": "{client} ended before it began to work on {messages}.",
}


class _Worker(Worker[Job]):
    """A worker that remembers a whole buffer, which may fill before the client's first report."""

    MAX_RECENT = MAX_HELD


def find_all(history: History) -> Iterator[Finding]:
    """Yield the unfinished messages that will not come again. Other findings explain the redeliveries."""
    acks = {(e.stream, e.consumer, e.seq, e.attempt) for e in history.list_all(Ack) if e.verb == "ack"}
    # An ack that was lost leaves its message pending, and then leads to a redelivery.
    acks -= {(e.stream, e.consumer, e.seq, e.attempt - 1) for e in history.list_all(Deliver)}
    for each in history.context.ledger.consumers.values():
        acks -= {(each.stream, each.name, c.seq, c.attempt) for c in each.cells.values() if c.waits}
    groups: dict[tuple[str, str, str, int], list[tuple[Job, int]]] = defaultdict(list)
    for client, job, n in _list_unfinished(history):
        if n > history.since and (not job.seq or (job.stream, job.consumer, job.seq, job.attempt) in acks):
            how = "dropped" if job.state == "dropped" else "buffered" if job.started < 0 else "failed"
            # A full buffer drops many messages, one at a time.
            groups[client, how, job.stream, n * (how != "dropped")].append((job, n))
    for (client, how, stream, _), group in groups.items():
        jobs, positions = zip(*group, strict=True)
        seqs = merge_ranges([(job.seq, job.seq) for job in jobs if job.seq])
        messages = format_seqs(seqs) or pluralize(len(group), "message")
        topic, cause = "unfinished", "Core NATS keeps no copy, and does not send a message again."
        if stream:
            topic, cause = "acked early", "It had acked, and the server does not redeliver an acked message."
        yield Finding(
            topic, _SENTENCES[how].format(client=clip(client), messages=messages), cause, positions[-1],
            SURPRISE, tuple({job.subject for job in jobs}), (client,), stream, tuple(seqs),
            frozenset(job.message for job in jobs if not job.seq),
        )  # fmt: skip


def _list_unfinished(history: History) -> list[tuple[str, Job, int]]:
    """Return each job that has ended unfinished, with its client and the position of that end."""
    workers = {client: _Worker() for client in set(map(find_client, history.list_all(Snap))) if client}
    unfinished: dict[int, tuple[str, Job, int]] = {}  # by the job's identity
    for event in history.events if workers else ():
        client = find_client(event)
        for job in fold_work(workers[client], event) if client in workers else ():
            if job.state in ("started", "finished"):
                unfinished.pop(id(job), None)
            elif not job.is_running:
                unfinished.setdefault(id(job), (client, job, event.n))
    return list(unfinished.values())
