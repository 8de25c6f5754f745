"""Record each publish to a stream and its outcome, and check the stream's delivery guarantees."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from dataclasses import dataclass, field

import nats
import nats.errors
from nats.js.api import AckPolicy, ConsumerConfig

from natslab.clients.client import Client
from natslab.clients.jsapi import JetStreamError
from natslab.errors import NatslabError, NoResponders, Timeout
from natslab.runtime.lab import Lab
from natslab.tape.event import End, Event, Pub, Store
from tests.kit.waiting import TIMEOUT

PATIENCE = 1.0  # seconds that a publisher waits for a PubAck


@dataclass
class Attempt:
    """One publish of message `n`, and its outcome."""

    n: int
    outcome: str  # stored | refused | timeout | no responders | no connection
    seq: int = 0
    duplicate: bool = False


@dataclass
class Publisher:
    """Publishes the messages 1, 2, 3, ... in sequence.

    With `ids`, each message has a Nats-Msg-Id. With `again`, a message is retried until it is acknowledged.
    """

    name: str
    server: str
    ids: bool
    again: bool
    attempts: list[Attempt] = field(default_factory=list)
    client: Client = field(init=False)

    async def connect(self, lab: Lab) -> None:
        """Connect to `self.server`. The client may later fail over to another server."""
        self.client = await lab.hub.connect(self.name, lab.fleet.login(name=self.server))

    async def run(self, subject: str, going: asyncio.Event, pause: float) -> None:
        """Publish until `going` is cleared. An unacknowledged message then gets up to 100 more tries."""
        n, grace = 0, 100
        while going.is_set():
            n += 1
            while True:
                attempt = await self._publish(f"{subject}.{self.name}", n)
                self.attempts.append(attempt)
                if attempt.outcome == "stored" or not self.again:
                    break
                if not going.is_set():
                    grace -= 1
                    if not grace:
                        return
                await asyncio.sleep(0.1)
            await asyncio.sleep(pause)

    async def _publish(self, subject: str, n: int) -> Attempt:
        headers = {"Nats-Msg-Id": f"{self.name}-{n}"} if self.ids else None
        try:
            ack = await self.client.store(subject, self.payload(n), headers, PATIENCE)
        except JetStreamError:
            return Attempt(n, "refused")
        except NoResponders:
            return Attempt(n, "no responders")
        except Timeout:
            return Attempt(n, "timeout")
        except (NatslabError, nats.errors.Error, OSError):
            return Attempt(n, "no connection")
        return Attempt(n, "stored", ack.seq, ack.duplicate)

    def payload(self, n: int) -> bytes:
        """Return the payload of message `n`."""
        return f"{self.name} {n}".encode()

    @property
    def acknowledged(self) -> dict[int, int]:
        """The stream sequence of each acknowledged message, by message number."""
        return {a.n: a.seq for a in self.attempts if a.outcome == "stored"}

    def outcomes(self) -> Counter[str]:
        return Counter(a.outcome for a in self.attempts)


async def contents(lab: Lab, stream: str) -> dict[int, bytes]:
    """Return the payload of every message in the stream, by sequence."""
    client = await nats.connect(**lab.fleet.login(), name="reader")
    try:
        js = client.jetstream(timeout=TIMEOUT)  # creating a consumer soon after a fault is slow
        config = ConsumerConfig(ack_policy=AckPolicy.NONE, mem_storage=True, num_replicas=1)
        sub = await js.pull_subscribe("", stream=stream, config=config)
        found: dict[int, bytes] = {}
        last = (await js.stream_info(stream)).state.last_seq
        while last not in found:
            for msg in await sub.fetch(1000, timeout=5):
                found[msg.metadata.sequence.stream] = msg.data
        return found
    finally:
        with contextlib.suppress(nats.errors.Error):
            await client.close()


def judge(who: Publisher, there: dict[int, bytes]) -> None:
    """Assert that each acknowledged message is stored at its sequence, in order, and only once.

    A publisher that retries without ids may have one copy per attempt.
    """
    acknowledged = who.acknowledged
    for n, seq in acknowledged.items():
        assert there.get(seq) == who.payload(n), f"{who.name} {n} was acknowledged as {seq}"
    seqs = [acknowledged[n] for n in sorted(acknowledged)]
    assert seqs == sorted(set(seqs)), f"the messages of {who.name} are out of order"
    copies = Counter(body for body in there.values() if body.split()[0] == who.name.encode())
    tries = Counter(who.payload(a.n) for a in who.attempts)
    known = set(map(who.payload, acknowledged))
    for body, count in copies.items():
        # Without an id the stream cannot detect duplicates, so every attempt may be stored.
        most = tries[body] if who.again and not who.ids else 1
        assert count <= most, f"{body.decode()} is there {count} times, of {tries[body]} tries"
        if body in known and who.ids:
            assert count == 1
    assert known <= copies.keys()


def explained(who: Publisher, events: list[Event]) -> dict[str, int]:
    """Assert that the tape has the outcome that the publisher saw for each attempt. Return their counts."""
    pubs = [e for e in events if isinstance(e, Pub) and e.client == who.client.label]
    answers: dict[str, list[str]] = {pub.id: [] for pub in pubs}
    for e in events:
        if isinstance(e, Store) and e.id in answers and e.client:
            answers[e.id].append("refused" if e.code else "stored")
        elif isinstance(e, End) and e.id in answers:
            answers[e.id].append(e.outcome)
    tried = [a for a in who.attempts if a.outcome != "no connection"]
    sent = [pub for pub in pubs if answers[pub.id]]
    assert [(pub.payload, answers[pub.id]) for pub in sent] == [
        (who.payload(a.n), [a.outcome]) for a in tried
    ]
    return dict(Counter(a.outcome for a in tried))
