"""The sequence view, from hand-written events."""

import msgspec
import pytest

from natslab.tape.event import SKIPPED_WAIT, Ack, Conn, Deliver, Many, Pub, Recv, Store
from natslab.views import sequence
from natslab.views.sequence.rows import MAX_ROWS, SIMPLE_ROWS, select_lanes, select_rows
from natslab.views.sequence.state import MAX_STEPS
from tests.views.pictures import simple_marks, snapshotted
from tests.views.replay import Replay


class Run(Replay):
    """A lab with the program `worker`, and shortcuts for its events."""

    def __init__(self, *of):
        super().__init__(sequence, *of)
        self.program("started")

    def program(self, state, after=0.001, **data):
        return self.snap("program", {"client": "worker", "state": state, **data}, after=after)

    def store(self, seq, payload, client="shop"):
        self.add(Pub(id=f"c/{self.n}", client=client, subject="jobs", payload=payload, size=len(payload)))
        return self.add(Store(stream="JOBS", client=client, subject="jobs", seq=seq))

    def deliver(self, seq, attempt=1):
        fields = {"seq": seq, "attempt": attempt, "reply": f"$JS.ACK.{seq}", "subject": "jobs"}
        return self.add(Deliver(stream="JOBS", consumer="w", client="worker", **fields))

    def ack(self, seq):
        self.snap("ack sent", {"client": "worker", "verb": "ack", "reply": f"$JS.ACK.{seq}"})
        return self.add(Ack(stream="JOBS", consumer="w", seq=seq, verb="ack", client="worker"))

    def fault(self, action, kind, subject="", **more):
        data = {"action": action, "kind": kind, "subject": subject, "count": 1, "seconds": 1.5, "payload": ""}
        return self.snap("fault", {"client": "worker", "reply": "$JS.ACK.1", **data, **more})

    def compare(self, other, verdict=""):
        steps = msgspec.to_builtins(other.state.messages)
        self.snap("comparison", {"name": "the other run", "steps": steps, "verdict": verdict})
        return sequence.find_difference(self.state)


def clean():
    return Run().store(1, b"tea").deliver(1).ack(1)


def test_lost_key_value_write_keeps_its_operation():
    run = Run()
    for headers in ([], ["KV-Operation"], ["KV-Operation", "Nats-Rollup"]):
        run.fault("drop", "publish", "$KV.B.k", request=False, headers=headers)
    assert [step.label.split()[0] for step in run.state.steps if step.lost] == ["put", "delete", "purge"]


def test_redelivery_after_a_kill_is_the_first_difference():
    run = Run().store(1, b"tea").deliver(1).fault("kill before", "ack").program("exited", code=-9)
    run.program("started").snap("wait skipped", {"client": "", "stream": "JOBS", "seq": 1}, after=2)
    run.add(Ack(stream="JOBS", consumer="w", seq=1, verb="nak", client=SKIPPED_WAIT))
    difference = run.deliver(1, 2).ack(1).compare(clean(), "The invariant failed: <charged> twice")
    assert (difference.kind, difference.step.label) == ("extra", "deliver JOBS #1, attempt 2")
    marks = run.check("killed", "attempt 2")
    assert {"difference", "verdict"} <= marks.keys() and any(key.startswith("idle/") for key in marks)
    assert run.column(2).count("killed") == run.column(2).count("ack JOBS #1") == 1
    snapshotted(sequence.as_text(run.state))


def test_retry_is_told_from_the_next_message_by_its_payload():
    other = Run().store(1, b"a", "worker").store(2, b"b", "worker")
    run = Run().add(Pub(id="1", client="worker", subject="jobs", payload=b"a", size=1))
    run.fault("lose", "PubAck", "jobs", ack={"stream": "JOBS", "seq": 1, "duplicate": False, "error": ""})
    difference = run.store(2, b"a", "worker").store(3, b"b", "worker").compare(other)
    assert (difference.position, difference.step.detail) == (2, "a")
    run.check("PubAck")


def test_missing_step_is_drawn_where_it_belongs():
    run = Run().store(1, b"tea").deliver(1)
    assert run.compare(clean())[:3:2] == ("missing", 3)
    assert "missing" in run.check("ack JOBS #1")
    snapshotted(sequence.as_text(run.state))


def test_other_payload_differs_only_if_no_fault_explains_the_run():
    assert Run().store(1, b"milk").deliver(1).ack(1).compare(clean()).other.detail == "tea"
    frozen = (
        Run().store(1, b"milk").deliver(1).fault("freeze", "delivery", "jobs").program("thawed", 1.5).ack(1)
    )
    assert frozen.compare(clean()) is None
    frozen.check("frozen", "1.5 s")


def test_request_reply_and_bulk_traffic():
    run = Run().add(
        Conn(client="cid 9"),
        Pub(id="1", client="shop", subject="price", reply="_INBOX.1", payload=b"tea", size=3, timeout=1),
        Recv(id="1", client="worker", sid=1, subject="price", reply="_INBOX.1"),
        Pub(id="2", client="worker", subject="_INBOX.1", payload=b"5", size=1),
        Recv(id="", client="shop", sid=1, subject="_INBOX.1"),
        Many(client="shop", way="pub", subject="log", count=500),
    )
    run.check("directly")
    assert run.column(2) == [
        'request price "tea"', 'deliver price "tea"', 'reply "5"', 'reply from price "5"', "publish log ×500",
    ]  # fmt: skip


@pytest.mark.parametrize("action", ["drop", "kill later", "late", "partition"])
def test_each_fault_is_marked(action):
    run = (
        Run()
        .deliver(1)
        .fault(action, "ack" if action in ("drop", "partition") else "answer", "x", server="n1")
    )
    run.check("worker")
    assert "fault" in run.column(3)


def test_long_run_shows_the_steps_around_its_difference():
    other, run = Run(), Run()
    for seq in range(1, 100):
        other.deliver(seq)
        run.deliver(seq, 2 if seq == 50 else 1)
    run.compare(other)
    run.check("#50")
    assert len(run.rows) == MAX_ROWS + 2 and run.column(3).count("first difference") == 1
    for seq in range(MAX_STEPS):
        run.deliver(seq)
    assert len(run.state.steps) == MAX_STEPS and sequence.find_difference(run.state) is None


def test_long_run_without_faults_shows_the_message_that_the_verdict_names():
    run, email = Run(), {"client": "worker", "subject": "emails.user-7"}
    run.add(Pub(id="1", payload=b"event-3", size=7, **email))
    evidence = list(run.add(Store(stream="EMAILS", seq=1, duplicate=True, **email)).state.steps)
    for seq in range(MAX_ROWS):
        run.store(seq, b"user-7 event-33")
    run.snap("comparison", {"name": "", "steps": [], "verdict": "user-7 lacks event-3."})
    assert all(step.label in sequence.as_text(run.state) for step in evidence)


def test_many_clients_share_a_lane_and_filters_select_steps():
    everyone, filtered = Run(), Run("client3", "other.*")
    for run in (everyone, filtered):
        for n in range(8):
            run.store(n, b"x" * 200, f"client{n}")
        run.add(Pub(id="0", client="ann", subject="other.x")).deliver(1)
    assert len([key for key in everyone.check() if key.endswith("/box")]) == 5
    assert {step.client for step in filtered.state.steps} == {"client3", "ann"}


def test_reply_from_the_server_has_no_payload_and_conditional_writes_are_named():
    condition = [("Nats-Expected-Last-Subject-Sequence", "3")]
    run = Run().add(
        Pub(id="1", client="shop", subject="jobs", reply="_INBOX.1", payload=b"tea", size=3, timeout=1),
        Recv(id="", client="shop", sid=1, subject="_INBOX.1"),
        Pub(id="2", client="shop", subject="$KV.B.k"),
        Pub(id="3", client="shop", subject="$KV.B.k", headers=condition),
    )
    assert run.column(2)[1:] == ["reply from jobs", "put B.k", "update B.k"]


def test_error_reply_of_a_service_shows_its_code():
    headers = (("Nats-Service-Error-Code", "404"),)
    run = Run().add(Pub(id="c/1/1", client="worker", subject="_INBOX.1", headers=headers))
    run.add(Recv(id="c/1/1", client="shop", sid=1, subject="_INBOX.1"))
    assert all("404" in step.detail for step in run.state.steps[-2:])


def test_rare_steps_have_their_own_labels():
    run = Run().add(Pub(id="1", client="worker", subject="price", reply="_INBOX.1"))
    run.add(Recv(id="", client="worker", sid=1, subject="_INBOX.1", status="503"))
    run.add(Store(stream="JOBS", client="worker", subject="jobs", seq=1, count=40))
    run.add(Ack(stream="JOBS", consumer="w", seq=1, verb="exhausted")).fault("lose", "read", "$KV.B.k")
    labels = " ".join(step.label for step in run.state.steps)
    assert all(word in labels for word in ("no responders", "×40", "max_deliver", "value"))


def test_one_changed_payload_among_equal_ones_is_a_change():
    run, other = (Run().store(1, b"tea").store(2, payload) for payload in (b"milk", b"rice"))
    difference = run.compare(other)
    assert (difference.kind, difference.step.detail, difference.other.detail) == ("changed", "milk", "rice")


def test_run_that_lost_its_first_steps_is_not_compared():
    run = clean()
    run.state.forgotten = 1
    run.compare(clean())
    assert str(MAX_STEPS) in sequence.describe(run.state)[0]


def test_text_diagram_keeps_the_id_that_the_verdict_names():
    state = sequence.start(())
    state.steps = [
        sequence.Step("shop", "sent", "request ledger.transfer", f'{{"id": "{name}", "amount": 5}}')
        for name in ("transfer-176f", "transfer-9abc")
    ]
    state.verdict = "transfer-176f failed."
    text = sequence.as_text(state)
    assert "transfer-176f" in text and "transfer-9abc" not in text


def test_simple_level_keeps_the_latest_steps():
    run = Run()
    for seq in range(1, 9):
        run.store(seq, b"tea").deliver(seq).ack(seq)
    marks = simple_marks(sequence, run.state)
    assert run.state.steps[-1].key in marks and any(key.startswith("omitted/") for key in marks)


def test_simple_headline_moves_on_from_an_earlier_kill():
    run = Run().program("exited", code=-9).program("started").deliver(1)
    run.state.detail = False
    assert run.state.steps[-1].label in sequence.describe(run.state)[0]


def test_lanes_keep_their_sides_while_the_simple_level_scrolls():
    run = Run()
    run.state.detail = False
    for seq in range(SIMPLE_ROWS):
        run.add(Recv(id="", client="audit", sid=1, subject="jobs")).store(seq, b"tea")
        assert select_lanes(run.state, select_rows(run.state), 2) == (["shop"], ["audit"])


def test_pauses_do_not_add_rows_to_the_simple_level():
    run = Run()
    for _ in range(SIMPLE_ROWS):
        run.program("started", after=35)
    run.state.detail = False
    assert SIMPLE_ROWS <= len(select_rows(run.state)) <= SIMPLE_ROWS + 1


def test_replay_steps_are_what_clients_send_and_faults():
    run = Run().store(1, b"tea")
    published = sequence.step(run.state)
    assert sequence.step(run.deliver(1).state) == published != sequence.step(run.ack(1).state)
    assert "killed" in sequence.step(run.fault("kill before", "ack").program("exited", code=-9).state)
