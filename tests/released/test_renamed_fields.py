"""The fields of the acks view's state keep the names that releases up to 0.5.0 had."""

import pytest

from natslab.views.acks import Attempt, Consumer, Stream

RENAMED = [
    (Attempt(1, 0.0), {"silent": "timed_out_at"}),
    (Stream("ORDERS"), {"says": "reported_messages", "says_t": "reported_at"}),
    (
        Consumer("ORDERS", "billing"),
        {
            "again": "untracked_redelivered", "beyond": "unlisted", "doubts": "disputed",
            "left": "undelivered", "says": "reported", "says_t": "reported_at", "told": "accounted",
        },
    ),
]  # fmt: skip


@pytest.mark.parametrize(("record", "names"), RENAMED, ids=["attempt", "stream", "consumer"])
def test_a_former_name_reads_and_writes_the_renamed_field(record, names):
    for former, current in names.items():
        setattr(record, current, value := object())
        assert getattr(record, former) is value
        setattr(record, former, value := object())
        assert getattr(record, current) is value
