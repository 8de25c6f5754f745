"""The sequence diagram of a failure shows the story of the message that its verdict names."""

import json
import random
import sys
import uuid

import pytest

import natslab
from natslab.drawing.scene import NARROW, WIDTH, Text
from natslab.tape.event import Deliver, Pub, Recv, Store
from natslab.tape.tape import Tape
from natslab.tools.explorer.diagram import compare
from natslab.views import sequence
from natslab.views.sequence.exchanges import Exchanges
from natslab.views.sequence.rows import MAX_ROWS, select_rows
from natslab.views.sequence.state import MAX_STEPS
from tests.views.pictures import check_simple, keyed, snapshotted
from tests.views.test_sequence import Run

IDS = {
    "short": lambda dice: f"job-{dice.getrandbits(12):03x}f",
    "ulid": lambda dice: "01K8" + "".join(dice.choices("0123456789ABCDEFGHJKMNPQRSTVWXYZ", k=22)),
    "uuid": lambda dice: str(uuid.UUID(int=dice.getrandbits(128))),
    "number": lambda dice: dice.randrange(10**14, 10**15),
}


class Shop(Run):
    """Orders in the stream JOBS, and a worker that requests a payment and stores an invoice for each."""

    def __init__(self, ids, subject="jobs", seed=10):
        self.events, self.invoices, self.dice = [], 0, random.Random(seed)
        super().__init__()
        self.ids, self.subject = ids, subject
        self.publish("heartbeat", "alive")
        for seq, name in enumerate(ids, 1):
            order = json.dumps(
                {"customer": "Ann Example, 12 Long Street, Springfield, Gold tier", "id": name}
            )
            self.publish(subject.format(name), order, "shop", stored=("JOBS", seq))

    def add(self, *events, after=0.001):
        self.events += events
        return super().add(*events, after=after)

    def publish(self, subject, text, client="worker", stored=None, **more):
        fields = {"id": f"c/{self.n}", "client": client, "subject": subject, "payload": text.encode()}
        self.add(Pub(**fields, size=len(text), **more))
        return self.add(Store(**fields, stream=stored[0], seq=stored[1])) if stored else self

    def receive(self, *seqs, attempt=1):
        for seq in seqs:
            subject, reply = self.subject.format(self.ids[seq - 1]), f"$JS.ACK.{seq}"
            fields = {"seq": seq, "attempt": attempt, "reply": reply, "subject": subject}
            self.add(Deliver(stream="JOBS", consumer="w", client="worker", **fields))
        return self

    def charge(self):
        """Send messages that do not carry the order's ID."""
        inbox, self.invoices = f"_INBOX.{self.n}", self.invoices + 1
        self.publish("pay", "5", reply=inbox, timeout=-1).publish("heartbeat", "alive")
        self.add(Recv(id="", client="bank", sid=1, subject="pay", reply=inbox, size=1))
        self.publish(inbox, "ok", "bank").add(Recv(id="", client="worker", sid=1, subject=inbox))
        return self.publish(f"invoices.{IDS['uuid'](self.dice)}", "paid", stored=("INVOICES", self.invoices))

    def work(self, seqs, attempt=1):
        """Handle the orders in batches of five."""
        for start in range(0, len(seqs), 5):
            self.receive(*seqs[start : start + 5], attempt=attempt)
            for seq in seqs[start : start + 5]:
                self.charge().ack(seq)
        return self

    def crash(self, seq):
        """Handle all orders, but get killed before the ack of one."""
        self.work(range(1, seq)).receive(seq).charge().fault("kill before", "ack", reply=f"$JS.ACK.{seq}")
        self.program("started", 1).work(range(seq + 1, len(self.ids) + 1))
        return self.work([seq], attempt=2)

    def shown(self):
        return [row.step.label for row in select_rows(self.state) if row.step]


def make_ids(kind, count, seed):
    dice = random.Random(seed)
    return [IDS[kind](dice) for _ in range(count)]


def numbered(count):
    return [f"order-{n}" for n in range(1, count + 1)]


def fault_free(ids, subject="jobs"):
    return Shop(ids, subject, seed=11).work(range(1, len(ids) + 1))


def verbs(labels):
    return " ".join(label.split()[0] for label in labels)


CHARGE = "request deliver reply reply publish PubAck"
STORY = f"publish PubAck deliver {CHARGE} ack killed restarted deliver {CHARGE} ack"


@pytest.mark.parametrize("subject", ["jobs", "shop.orders.europe.west.{}.placed"], ids=["payload", "subject"])
@pytest.mark.parametrize("kind", IDS)
def test_story_is_shown_with_its_whole_id_and_nothing_else(kind, subject):
    run = Shop(make_ids(kind, 50, 1), subject).crash(23)
    name = str(run.ids[22])
    difference = run.compare(fault_free(make_ids(kind, 50, 2), subject), f"order {name} was charged twice")
    assert verbs(run.shown()) == STORY
    assert {label.split()[2].rstrip(",") for label in run.shown() if "JOBS" in label} == {"#23"}
    assert difference.step.label == "deliver JOBS #23, attempt 2"
    assert name in sequence.as_text(run.state) and name in run.column(2)[1]
    hidden = sum(int(row.text.split()[0]) for row in select_rows(run.state) if row.key.startswith("omitted"))
    assert hidden + len(run.shown()) == len(run.state.steps)
    for run.state.width in (WIDTH, NARROW):
        marks = keyed(sequence.draw(run.state)).items()
        labels = [mark.runs[0][0] for key, mark in marks if isinstance(mark, Text) and key.startswith("step")]
        assert any(name in label for label in labels)


def test_picture_and_text_of_a_story():
    run = Shop(make_ids("uuid", 8, 1)).crash(3)
    run.compare(fault_free(make_ids("uuid", 8, 2)), f"order {run.ids[2]} was charged twice")
    run.check("killed", "attempt 2")
    snapshotted(sequence.as_text(run.state))
    assert "difference" in keyed(check_simple(sequence, run.state))


@pytest.mark.parametrize(
    ("ids", "verdict"),
    [
        (numbered(25), 'the stream A has 3 messages on a, but 4 without faults; missing: {"id": "order-2"}'),
        (numbered(25), f"charged {[*numbered(25), 'order-2']}, not {numbered(25)}"),
        (range(1, 26), 'the stream INVOICES has 3 messages, but 4 without faults; missing: {"id": 2}'),
        (range(1, 26), "job 2 has 3 results after 4 s"),
        (range(1, 26), f"charged {[2, *range(1, 26)]}"),
        (["ann-a", "ben-b", "cem-c"], "ben-b paid twice"),
    ],
    ids=["beside counts", "odd one out", "field", "after a noun", "list of numbers", "no digit"],
)  # fmt: skip
def test_id_is_recognised_in_a_verdict(ids, verdict):
    run = Shop(list(ids)).crash(2)
    run.compare(fault_free(list(ids)), verdict)
    assert verbs(run.shown()) == STORY and "PubAck JOBS #2" in run.shown()


@pytest.mark.parametrize(
    ("ids", "verdict"),
    [
        (range(1, 26), "consumer worker had 1 undelivered and 1 unacknowledged for 20 s"),
        (range(1, 26), "the stream INVOICES has 2 messages on invoices.created, but 3 without faults"),
        (range(100000, 100025), "the stream JOBS has 100002 messages"),
        (numbered(25), "the consumer order-2 is gone"),
        (numbered(25), 'the reply {"order-2": true} is wrong'),
        (numbered(25), "order-99 is missing"),
        (numbered(25), f"charged {numbered(25)}"),
        (range(1, 4), "charged [1, 2, 2, 3]"),
    ],
    ids=["stall", "counts", "large count", "consumer", "key", "unknown", "all", "short run"],
)  # fmt: skip
def test_verdict_without_an_id_changes_nothing(ids, verdict):
    run, other = Shop(list(ids)).crash(2), fault_free(list(ids))
    run.state.steps = run.state.steps[-MAX_ROWS:] if len(ids) < 5 else run.state.steps
    run.compare(other)
    expected = sequence.as_text(run.state)
    run.compare(other, verdict)
    assert sequence.as_text(run.state) == expected


def test_most_specific_id_decides_and_each_of_its_kind_is_shown():
    run = Run()
    for seq in range(1, 9):
        run.store(seq, f"transfer-{seq} from account-1".encode())
    run.snap("comparison", {"name": "", "steps": [], "verdict": "account-1 paid transfer-3 and transfer-7"})
    assert [row.step.label for row in select_rows(run.state) if row.step][1::2] == [
        "PubAck JOBS #3",
        "PubAck JOBS #7",
    ]
    assert "transfer-3" in sequence.describe(run.state)[0]


def test_id_in_a_header_of_a_result_leads_back_to_its_cause():
    run = Shop(numbered(3))
    for seq in (1, 2, 3):
        run.receive(seq).publish("mail", "hi", headers=[("Nats-Msg-Id", f"mail-{seq}")]).ack(seq)
    run.compare(Run(), "mail-2 went astray")
    assert run.shown() == [
        "publish jobs", "PubAck JOBS #2", "deliver JOBS #2, attempt 1", "publish mail", "ack JOBS #2",
    ]  # fmt: skip
    assert "mail-2" in sequence.as_text(run.state)


@pytest.mark.parametrize("style", ["acks first", "concurrent", "last first", "never acks"])
def test_publish_is_assigned_to_the_message_that_caused_it(style):
    run = Shop(numbered(3))
    if style == "acks first":
        run.receive(1, 2, 3).ack(1).publish("a", "").ack(2).publish("b", "").ack(3).publish("c", "")
    elif style == "concurrent":
        run.receive(1, 2, 3).publish("a", "order-1").publish("c", "order-3").publish("b", "order-2")
        run.ack(2).ack(1).ack(3)
    elif style == "last first":
        run.receive(1, 2, 3).publish("c", "").ack(3).publish("b", "").ack(2).publish("a", "").ack(1)
    else:
        run.receive(1).publish("a", "").receive(2).publish("b", "").receive(3).publish("c", "")
    run.compare(Run(), "order-2 failed")
    assert [label for label in run.shown() if label.startswith("publish")] == ["publish jobs", "publish b"]


def test_other_messages_of_a_batch_are_left_out():
    run = Shop(["batch"]).receive(1)
    for name in numbered(30):
        run.publish(f"orders.{name}", "")
    run.ack(1).compare(Run(), "order-7 failed")
    assert verbs(run.shown()) == "publish PubAck deliver publish ack"


def test_untraced_deliveries_are_matched_in_order_and_stored_ones_by_payload():
    run = Run()
    for name in numbered(3):
        run.add(Pub(id=name, client="shop", subject="jobs", payload=name.encode(), size=7))
    for seq, name in enumerate(numbered(3), 1):
        run.add(Recv(id="", client="audit", sid=1, subject="jobs", size=7))
        run.add(Store(stream="JOBS", seq=seq, subject="jobs", payload=name.encode())).deliver(seq)
    run.compare(Run(), "order-2 failed")
    steps = run.state.steps
    assert [row.step for row in select_rows(run.state) if row.step] == [steps[1], steps[5], steps[6]]


def test_missing_step_has_this_runs_id_and_unrelated_differences_are_ignored():
    def handle(ids, lost=0):
        run = Shop(ids)
        for seq, name in enumerate(ids, 1):
            run.receive(seq).ack(seq)
            if seq == lost:
                run.fault("kill after", "ack").program("started").publish("hello", "again")
            else:
                run.publish(f"results.{name}", "done")
        return run

    run, other = handle(make_ids("uuid", 9, 1), lost=4), handle(make_ids("uuid", 9, 2))
    difference = run.compare(other, f"{run.ids[3]} has no result")
    assert (difference.kind, difference.step.subject) == ("missing", f"results.{run.ids[3]}")
    assert run.ids[3] in sequence.describe(run.state)[1] and "missing here" in run.column(3)
    assert run.compare(other, f"{run.ids[5]} has a wrong result") is None
    assert run.ids[5] in sequence.describe(run.state)[1]


@pytest.mark.parametrize("kind", IDS)
def test_random_ids_are_no_difference(kind):
    run = Shop(make_ids(kind, 5, 1), "jobs.{}").work(range(1, 6))
    assert run.compare(fault_free(make_ids(kind, 5, 2), "jobs.{}")) is None
    assert Run().store(1, b"order-1001").compare(Run().store(1, b"order-1002")).kind == "changed"


def test_heartbeats_differ_only_if_nothing_else_does():
    run = Shop(numbered(2)).fault("freeze", "delivery", "jobs").program("thawed")
    run.publish("heartbeat", "alive").work([1, 2])
    assert run.compare(fault_free(numbered(2))).step.subject == "heartbeat"
    assert run.work([1], attempt=2).compare(fault_free(numbered(2))).step.label.endswith("attempt 2")


def test_story_that_is_too_long_keeps_its_beginning_fault_and_difference():
    run = Shop(numbered(2)).crash(1)
    for attempt in range(3, 30):
        run.work([1], attempt)
    run.compare(fault_free(numbered(2)), "order-1 was charged often")
    assert len(run.shown()) == MAX_ROWS
    assert {"publish jobs", "killed", "restarted", "deliver JOBS #1, attempt 2"} <= set(run.shown())


def test_story_survives_in_a_run_of_more_steps_than_the_view_keeps():
    run, tape = Shop(numbered(120)).crash(3), Tape()
    for event in run.events:
        tape.append(event)
    state = compare(tape, None, "", "order-3 was charged twice").view("sequence").state
    tape.close()
    rows = select_rows(state, idle=False)
    assert state.forgotten and verbs(row.step.label for row in rows if row.step) == STORY
    total = sum(1 if row.step else int(row.text.split()[0].replace(",", "")) for row in rows)
    assert total == MAX_STEPS + state.forgotten


def test_delivery_that_precedes_its_puback_belongs_to_its_publish():
    state = Shop(numbered(1)).work([1]).state
    steps = state.steps
    puback, delivery = (next(s for s in steps if s.label.startswith(verb)) for verb in ("PubAck", "deliver"))
    steps.remove(delivery)
    delivery.payload, delivery.size = "", -1  # nothing to guess from
    steps.insert(index := steps.index(puback), delivery)
    assert Exchanges(steps, state).of[index : index + 2] == [index - 1] * 2


def test_recording_of_an_earlier_release_keeps_its_difference():
    run, other = Shop(numbered(3)).crash(2), fault_free(numbered(3))
    for step in other.state.steps:
        step.refers, step.defines, step.payload = "", (), ""
    run.state.steps = [step for step in run.state.steps if step.subject != "heartbeat"]
    assert run.compare(other, "order-2 twice").step.label == "deliver JOBS #2, attempt 2"


SCENARIO = """
import json, uuid
FAULTS, ids = ["kill"], []

async def setup(nc, folder):
    await nc.jetstream().add_stream(name="ORDERS", subjects=["orders"])

async def workload(nc, folder):
    ids[:] = [str(uuid.uuid4()) for _ in range(50)]
    for name in ids:
        await nc.jetstream().publish("orders", json.dumps({"notes": "tea " * 200, "id": name}).encode())

async def invariant(nc, folder):
    for name in ids:
        assert (folder / "charged").read_text().count(name) < 2, f"charged twice: {name}"
"""
WORKER = """
import asyncio, json, os, nats

async def main():
    nc = await nats.connect(os.environ["NATS_URL"])
    orders = await nc.jetstream().pull_subscribe("orders", "worker")
    while True:
        for msg in await orders.fetch(1, timeout=60):
            with open("charged", "a") as file:
                print(json.loads(msg.data)["id"], file=file)
            await nc.publish("receipts", b"paid")
            await msg.ack()

asyncio.run(main())
"""


@pytest.mark.slow
def test_exploration_finds_an_id_at_the_end_of_a_long_payload(tmp_path):
    (tmp_path / "scenario.py").write_text(SCENARIO)
    (tmp_path / "worker.py").write_text(WORKER)
    command = [sys.executable, str(tmp_path / "worker.py")]
    (failure,) = natslab.explore(tmp_path / "scenario.py", command, only="kill before ack 20").failures
    rows = select_rows(failure.recording.view("sequence").state)
    labels = [row.step.label for row in rows if row.step and row.step.direction != "note"]
    assert sorted(verbs(labels).split()) == ["PubAck", *["ack"] * 2, *["deliver"] * 2, *["publish"] * 3]
    assert all("#20" in label for label in labels if "#" in label)
    assert failure.reason.split()[-1] in failure.diagram()
