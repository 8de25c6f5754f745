"""A stateful model of a consumer: after any sequence of actions, the acks view matches the server.

It runs random publishes, fetches, acks, naks, terms, in-progress acks, waits, pauses, restarts and consumer
re-creations against a real server, with the deliver policies all, new and last_per_subject, and with a
subject filter. Once each step has settled, the totals that the view folded from events equal the server's.
"""

from __future__ import annotations

import asyncio
import itertools
import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, note, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    rule,
    run_state_machine_as_test,
)
from nats.aio.msg import Msg

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.tape.event import Ack
from tests.kit.agreeing import agree, call
from tests.kit.waiting import TIMEOUT

ACK_WAIT = 0.4  # seconds
MAX_DELIVER = 3

_numbers = itertools.count(1)


async def _pull(lab: Lab, stream: str, consumer: str, batch: int) -> list[Msg]:
    """Return up to `batch` messages that are available now, using a no_wait pull."""
    client = await lab.client("worker")
    inbox = client.new_inbox()
    sub = await client.subscribe(inbox)
    body = json.dumps({"batch": batch, "no_wait": True}).encode()
    await client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", body, reply=inbox)
    got: list[Msg] = []
    try:
        while len(got) < batch:
            msg = await sub.next_msg(3)
            if (msg.headers or {}).get("Status"):
                break
            got.append(msg)
    finally:
        await sub.unsubscribe()
    return got


class Consumers(RuleBasedStateMachine):
    """One stream with one consumer; `lab` is set by the test."""

    lab: Lab
    storage = "file"
    replicas = 1
    ack_wait = ACK_WAIT
    max_deliver = MAX_DELIVER

    def __init__(self) -> None:
        super().__init__()
        n = next(_numbers)
        self.stream, self.consumer = f"S{n}", f"C{n}"
        self.published = 0
        self.config: dict[str, Any] = {}
        self.paused = False
        self.attempts: dict[int, int] = {}  # sequence -> the latest attempt received
        self.held: dict[int, Msg] = {}  # the latest delivery of each unsettled message
        self.over: set[int] = set()  # acked or terminated, as confirmed by the server
        self.restarts = 0
        self.recounts = False  # its leader took over after it was created
        self.log: list[str] = []

    @initialize(
        before=st.integers(0, 4),
        deliver=st.sampled_from(["all", "new", "last_per_subject"]),
        ack=st.sampled_from(["explicit", "explicit", "all"]),
        one=st.booleans(),
        max_ack_pending=st.sampled_from([3, 1000]),
        backoff=st.booleans(),
    )
    def start(
        self, before: int, deliver: str, ack: str, one: bool, max_ack_pending: int, backoff: bool
    ) -> None:
        self.config = {
            "durable_name": self.consumer,
            "deliver_policy": deliver,
            "filter_subject": f"{self.stream}.a" if one else f"{self.stream}.>",
            "ack_policy": ack,
            "ack_wait": int(self.ack_wait * 1e9),
            "max_deliver": self.max_deliver,
            "max_ack_pending": max_ack_pending,
        }
        if backoff:
            self.config["backoff"] = [int(self.ack_wait * 1e9), int(2 * self.ack_wait * 1e9)]
        stream = {"name": self.stream, "subjects": [f"{self.stream}.>"], "storage": self.storage}
        self.ask(f"STREAM.CREATE.{self.stream}", stream | {"num_replicas": self.replicas})
        for i in range(before):
            self.publish(1, "ab"[i % 2])
        self._make()

    def _make(self) -> None:
        self.log.append(f"a consumer of {self.config}")
        body = {"stream_name": self.stream, "config": self.config}
        self.ask(f"CONSUMER.CREATE.{self.stream}.{self.consumer}", body)

    def ask(self, subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        return run(call(self.lab, subject, body))

    def teardown(self) -> None:
        self.ask(f"STREAM.DELETE.{self.stream}")

    # --- rules ------------------------------------------------------------------------------

    @rule(count=st.integers(1, 4), to=st.sampled_from("ab"))
    def publish(self, count: int, to: str) -> None:
        async def all_of_them() -> None:
            js = (await self.lab.client("writer")).jetstream()
            for _ in range(count):
                self.published += 1
                self.log.append(f"publish {self.published} to {to}")
                ack = await js.publish(f"{self.stream}.{to}", b"x")
                assert ack.seq == self.published

        run(all_of_them())

    @rule(batch=st.integers(1, 4))
    def fetch(self, batch: int) -> None:
        self._fetch(batch)

    def _fetch(self, batch: int) -> list[Msg]:
        if self.paused:
            return []
        got = run(_pull(self.lab, self.stream, self.consumer, batch))
        for msg in got:
            seq, attempt = msg.metadata.sequence.stream, msg.metadata.num_delivered
            assert seq not in self.over, "an acked message never comes again"
            assert attempt == self.attempts.get(seq, 0) + 1, "each delivery counts, and none twice"
            assert attempt <= self.max_deliver
            self.log.append(f"got {seq}, attempt {attempt}")
            self.attempts[seq] = attempt
            self.held[seq] = msg
        return got

    # The held messages depend on a real server, so rules draw a plain index and choose with it.

    def _choose(self, which: int) -> int | None:
        return sorted(self.held)[which % len(self.held)] if self.held else None

    @rule(which=st.integers(0, 9))
    def ack(self, which: int) -> None:
        if (seq := self._answer(which, b"+ACK")) is not None:
            self._settled(seq)

    def _settled(self, seq):
        """Record what an ack or a term of this message has settled."""
        if self.config["ack_policy"] == "all":
            # The server ignores the ack of a delivery that is older than the one acked last.
            floor = self.ask(f"CONSUMER.INFO.{self.stream}.{self.consumer}")["ack_floor"]["stream_seq"]
            self.over |= {s for s in self.attempts if s <= floor}
        else:
            self.over.add(seq)
        self.held = {s: msg for s, msg in self.held.items() if s not in self.over}

    @rule(which=st.integers(0, 9), delay=st.sampled_from([0.0, 0.1]))
    def nak(self, which: int, delay: float) -> None:
        self._answer(which, b'-NAK {"delay": %d}' % int(delay * 1e9) if delay else b"-NAK")

    @rule(which=st.integers(0, 9))
    def term(self, which: int) -> None:
        if (seq := self._answer(which, b"+TERM broken")) is not None:
            self._settled(seq)

    @rule(which=st.integers(0, 9))
    def progress(self, which: int) -> None:
        self._answer(which, b"+WPI")

    def _answer(self, which: int, body: bytes) -> int | None:
        seq = self._choose(which)

        async def send(reply: str) -> None:
            client = await self.lab.client("worker")
            # The server queues acks, so after a mere flush the next pull could overtake this one.
            await client.request(reply, body, timeout=TIMEOUT)

        if seq is not None:
            self.log.append(f"{body.decode()} {seq}")
            run(send(self.held[seq].reply))
        return seq

    @rule()
    def wait(self) -> None:
        """Fetch until an unacknowledged message is redelivered."""
        if self.paused or not any(n < self.max_deliver for s, n in self.attempts.items() if s in self.held):
            return
        for _ in range(200):
            got = self._fetch(1)
            if got and got[0].metadata.num_delivered > 1:
                return
            run(_breathe())

    @rule()
    def pause(self) -> None:
        """Pause the consumer, or resume it if it is paused."""
        self.paused = not self.paused
        self.log.append("pause" if self.paused else "resume")
        until = (datetime.now(UTC) + timedelta(hours=1)).isoformat()
        body = {"pause_until": until} if self.paused else {}
        self.ask(f"CONSUMER.PAUSE.{self.stream}.{self.consumer}", body)

    @rule(batch=st.integers(0, 3))
    def begin_anew(self, batch: int) -> None:
        """Recreate the consumer under the same name, which discards its delivery state."""
        self.log.append("delete")
        self.ask(f"CONSUMER.DELETE.{self.stream}.{self.consumer}")
        self.attempts, self.held, self.over, self.paused = {}, {}, set(), False
        self._make()
        if batch:
            self._fetch(batch)

    @rule(hard=st.booleans())
    def restart(self, hard: bool) -> None:
        if self.storage != "file" or self.restarts:
            return  # memory does not survive
        self.restarts += 1
        self.log.append("kill" if hard else "restart")
        self.recounts = True
        self._restart(hard)

    def _restart(self, hard: bool) -> None:
        server = self.lab.server("n1")
        if hard:
            server.kill()
            server.start()
        else:
            server.restart()

    # --- invariants -------------------------------------------------------------------------

    @invariant()
    def the_view_says_what_the_server_says(self) -> None:
        note("; ".join(self.log))
        if self.config:
            self._agrees()

    def _agrees(self) -> None:
        self.lab.settle(3)
        said = agree(self.lab, self.stream, self.consumer)
        state = self.lab.view("acks", self.stream).state
        one, totals = state.consumer(self.stream, self.consumer), state.totals(self.stream, self.consumer)
        known = totals.ack_pending + totals.acked + totals.terminated + totals.exhausted
        assert known == len(self.attempts), "what was handed out is known, and nothing else"
        assert one.paused == self.paused
        status = {seq: state.status(one, seq) for seq in range(1, self.published + 1)}
        assert all(status[seq] not in ("", "stored") for seq in self.attempts)
        assert all(status[seq] in ("", "stored") for seq in status if seq not in self.attempts)
        stored = list(status.values()).count("stored")
        if self.config["deliver_policy"] != "last_per_subject":
            assert stored == said["num_pending"]
        elif not self.recounts:  # a server that was restarted counts the last ones only (measured: 2.15.1)
            assert stored <= said["num_pending"]


async def _breathe() -> None:
    await asyncio.sleep(0.02)


def play(machine: type[Consumers], examples: int, *, seeded: bool = False, **of: Any) -> None:
    """Run `examples` examples of the machine with these attributes. `seeded` makes the steps repeatable."""
    run_state_machine_as_test(  # type: ignore[no-untyped-call]
        type(machine.__name__, (machine,), of),
        settings=settings(
            max_examples=examples,
            stateful_step_count=10,
            derandomize=seeded,
            deadline=None,
            database=None,
            phases=[Phase.generate],  # a real server is not deterministic, so do not shrink
            suppress_health_check=list(HealthCheck),
        ),
    )


@pytest.mark.slow
@pytest.mark.parametrize("storage", ["file", "memory"])
def test_acks_view_matches_the_server_on_seeded_steps(lab: Lab, storage: str) -> None:
    play(Consumers, 10, seeded=True, lab=lab, storage=storage)


@pytest.mark.soak
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("storage", ["file", "memory"])
def test_acks_view_matches_the_server_on_random_steps(lab, storage):
    play(Consumers, 200, lab=lab, storage=storage)


def ignored_answers(lab, stream):
    events = lab.tape.between(0, lab.tape.head)
    return [(e.verb, e.seq) for e in events if isinstance(e, Ack) and e.stream == stream and e.ignored]


@pytest.mark.slow
def test_ack_all_discards_older_deliveries_after_a_crash(lab):
    """Terminating the redelivery of 1 lifts the floor's consumer sequence above the delivery of 2."""
    model = type("Scripted", (Consumers,), {"lab": lab})()
    for step in (
        lambda: model.start(before=4, deliver="all", max_ack_pending=3, one=False, backoff=True, ack="all"),
        lambda: model.term(5),
        lambda: model.fetch(3),
        lambda: model.restart(hard=True),
        model.wait,  # fetch(1), as soon as ack_wait has passed
        lambda: model.progress(9),
        lambda: model.term(0),
        lambda: model.nak(delay=0.1, which=6),
        lambda: model.publish(3, "a"),
        lambda: model.ack(4),
    ):
        step()
        model._agrees()
    assert model.attempts == {1: 2, 2: 1, 3: 1}
    assert lab.view("acks", model.stream).state.totals(model.stream, model.consumer).ack_pending == 2
    assert ignored_answers(lab, model.stream) == [("nak", 2), ("ack", 2)]


#: Ack policy, steps, then the expected ack pending, redelivered and ignored acks. `max_deliver` is 2.
SCRIPTS = {
    "old-ack": ("all", "fetch 3, nak 1, fetch 1, ack 1, ack 2", 2, 0, [("ack", 2)]),
    "old-term": ("all", "fetch 3, nak 1, fetch 1, ack 1, progress 3, term 3", 2, 0, [("term", 3)]),
    "newer-ack": ("all", "fetch 3, nak 1, fetch 1, ack 1, fetch 2, ack 4", 1, 0, []),
    "nak-keeps-floor": ("all", "fetch 3, nak 1, fetch 1, nak 1, ack 2", 1, 0, []),
    "term-settles-earlier": ("all", "fetch 3, term 2", 1, 0, []),
    "explicit-out-of-order": ("explicit", "fetch 3, nak 1, fetch 1, ack 1, ack 2", 1, 0, []),
    "exhausted": ("explicit", "fetch 3, nak 2, fetch 1, nak 2, fetch 1", 3, 1, []),
    "exhausted-then-acked": ("explicit", "fetch 3, nak 2, fetch 1, nak 2, fetch 1, ack 2", 3, 0, []),
    "exhausted-below-ack": ("all", "fetch 5, nak 2, fetch 1, nak 2, fetch 1, ack 3", 2, 0, []),
}


@pytest.mark.parametrize("storage", ["file", "memory"])
@pytest.mark.parametrize("name", SCRIPTS)
def test_the_view_follows_the_servers_ack_rules(lab, name, storage):
    policy, script, pending, redelivered, ignored = SCRIPTS[name]
    model = type(
        "Scripted", (Consumers,), {"lab": lab, "storage": storage, "ack_wait": 600, "max_deliver": 2}
    )()
    model.start(before=5, deliver="all", max_ack_pending=1000, one=False, backoff=False, ack=policy)
    model._agrees()
    for action, number in map(str.split, script.split(",")):
        if action == "fetch":
            model.fetch(int(number))
        else:
            which = sorted(model.held).index(int(number))
            model.nak(which, 0.0) if action == "nak" else getattr(model, action)(which)
    model._agrees()
    totals = lab.view("acks", model.stream).state.totals(model.stream, model.consumer)
    assert (totals.ack_pending, totals.redelivered) == (pending, redelivered)
    assert ignored_answers(lab, model.stream) == ignored
    reader = lab.view("stream", model.stream).state.streams[model.stream].readers[model.consumer]
    letters = lab.view("deadletters", model.stream).state.letters.values()
    for _, seq in ignored:
        assert reader.hands[seq].state == "out"
        assert seq not in [letter.seq for letter in letters]
