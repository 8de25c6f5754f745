"""Busy RAFT traffic is sampled: counts stay exact, and unusual messages are never skipped."""

import struct

import pytest

from natslab.servers.proxy.sampling import MAX_PER_WINDOW, Sampler
from natslab.sources.raft.codec import decode


def append(index, term=1, entry=b"\0\4"):
    head = struct.pack("<8sQQQQH", b"leader01", term, index, term, index, bool(entry))
    return "$NRG.AE.S", head + (struct.pack("<I", len(entry)) + entry if entry else b"")


def answer(index, ok=True):
    return "$NRG.R.x", struct.pack("<QQ8sB", 1, index, b"follower", ok)


def sampled(messages, apart=0.0001):
    out = []
    sampler = Sampler(lambda *parcel: out.append(parcel[-2:]))
    for i, (subject, body) in enumerate(messages):
        assert decode(subject, body) is not None
        sampler.add(1, 1, 100 + i * apart, f"RMSG SYS {subject} {len(body)}".encode(), body)
    sampler.flush()
    return out


def test_burst_is_reduced_to_its_last_message_and_a_count():
    out = sampled([one for i in range(100) for one in (append(i), answer(i))])
    assert out[2 * MAX_PER_WINDOW :] == [
        (append(99)[1], 100 - MAX_PER_WINDOW),
        (answer(99)[1], 100 - MAX_PER_WINDOW),
    ]


def test_slow_traffic_is_not_sampled():
    assert len(sampled([append(i) for i in range(100)], apart=0.01)) == 100


@pytest.mark.parametrize(
    ("usual", "odd"),
    [
        (append, append(50, term=2)),
        (append, append(50, entry=b"")),
        (append, append(50, entry=b"\3follower")),
        (answer, answer(50, ok=False)),
    ],
    ids=["new term", "heartbeat", "add peer", "refusal"],
)
def test_unusual_message_in_a_burst_is_kept(usual, odd):
    out = sampled([*map(usual, range(50)), odd, *map(usual, range(51, 100))])
    assert (odd[1], 1) in out
    assert sum(count for _, count in out) == 100
