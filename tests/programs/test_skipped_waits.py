"""Which ack waits are skipped after a server has failed, when any ack may have been lost."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from natslab.faults.consumers import Consumers
from natslab.faults.tracker import Tracker
from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.sources.ack_subject import parse


@pytest.mark.parametrize(
    ("sequences", "unacked", "floor", "pending", "expected"),
    [
        pytest.param([1, 2, 3], [], 0, 1, [1], id="first ack lost"),
        pytest.param([1, 2, 3], [], 1, 1, [2], id="second ack lost"),
        pytest.param([5, 7, 9], [], 0, 1, [5], id="filtered consumer"),
        pytest.param([1, 2, 3], [3], 0, 2, [1, 3], id="one lost and one never sent"),
        pytest.param([1, 2, 3], [], 0, 2, [1, 2, 3], id="unknown which other ack was lost"),
    ],
)
def test_only_messages_that_may_be_pending_get_a_nak(sequences, unacked, floor, pending, expected):
    tracker = Tracker()
    tracker.add(Struck(Fault("kill leader", "ack", "", 1), Step(0, "worker", 1, "ack"), "n1"))
    for cseq, seq in enumerate(sequences, 1):
        for kind in ["delivery"] if seq in unacked else ["delivery", "ack"]:
            tracker.add(Step(0, "worker", 1, kind, "jobs", cseq, f"$JS.ACK.JOBS.w.1.{seq}.{cseq}.1.0"))
    tracker.add(Step(0, "worker", 1, "disconnect"))
    info = {
        "config": {"durable_name": "w", "ack_wait": 30e9, "max_deliver": -1},
        "delivered": {"stream_seq": sequences[-1], "consumer_seq": len(sequences)},
        "ack_floor": {"stream_seq": floor, "consumer_seq": floor},
        "num_pending": 0,
        "num_ack_pending": pending,
    }
    reply = SimpleNamespace(data=json.dumps(info).encode())
    client = Mock(request=AsyncMock(return_value=reply), publish=AsyncMock())
    consumers = Consumers(client, tracker, skip=True, guess=False, handling=0)

    async def poll_twice():  # the redelivery need not come before the next poll
        await consumers.describe_work()
        await consumers.describe_work()

    asyncio.run(poll_twice())
    assert [parse(call.args[0]).seq for call in client.publish.call_args_list] == expected
    assert [call.args[0].data["seq"] for call in client.hub.add_report.call_args_list] == expected
