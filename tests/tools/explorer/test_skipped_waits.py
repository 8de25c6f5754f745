"""Which ack waits are skipped after a server has failed, when any ack may have been lost."""

import pytest

from natslab.loop import run
from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.tracker import Tracker
from tests.kit.waiting import TIMEOUT


@pytest.mark.parametrize(
    ("acks", "expected"),
    [
        pytest.param(["lost", "arrived", "arrived"], [1], id="first ack lost"),
        pytest.param(["arrived", "lost", "arrived"], [2], id="second ack lost"),
        pytest.param(["lost", "arrived", "never sent"], [1, 3], id="one lost and one never sent"),
        pytest.param(["lost", "arrived", "lost"], [1, 2, 3], id="unknown which other ack was lost"),
    ],
)
@pytest.mark.parametrize("skipped_by_filter", [0, 2])
def test_only_messages_that_may_be_pending_get_a_nak(nats_lab, acks, expected, skipped_by_filter):
    async def collect_naks():
        client, tracker = await nats_lab.client("worker"), Tracker()
        js = client.jetstream()
        await js.add_stream(name="JOBS", subjects=["jobs", "other"])
        for number in (b"1", b"2", b"3"):
            for subject in [*["other"] * skipped_by_filter, "jobs"]:
                await js.publish(subject, number)
        messages = await (await js.pull_subscribe("jobs", "w")).fetch(3)
        tracker.add(Struck(Fault("kill leader", "ack", "", 1), Step(0, "worker", 1, "ack"), "n1"))
        for count, (msg, ack) in enumerate(zip(messages, acks, strict=True), 1):
            for kind in ["delivery"] if ack == "never sent" else ["delivery", "ack"]:
                tracker.add(Step(0, "worker", 1, kind, "jobs", count, msg.reply))
            if ack == "arrived":
                await msg.ack_sync(timeout=TIMEOUT)
        tracker.add(Step(0, "worker", 1, "disconnect"))
        naks = await client.subscribe("$JS.ACK.JOBS.>")
        consumers = Consumers([client], tracker, skip=True, guess=False, handling=0)
        for _ in range(2):  # the redelivery need not come before the next poll
            await consumers.describe_work()
        await client.sync()
        numbers = {msg.reply: int(msg.data) for msg in messages}
        return [numbers[(await naks.next_msg(timeout=TIMEOUT)).subject] for _ in range(naks.pending_msgs)]

    assert nats_lab.run_coroutine(collect_naks()) == expected


def test_consumer_whose_server_does_not_respond_counts_as_unfinished(nats_lab):
    tracker = Tracker()
    tracker.add(Step(0, "worker", 1, "pull", reference="JOBS.billing"))
    client = nats_lab.run_coroutine(nats_lab.client("worker"))
    nats_lab.server("n1").freeze()
    work = run(Consumers([client], tracker, skip=True, guess=False, handling=0).describe_work())
    nats_lab.server("n1").thaw()
    assert "billing" in work
