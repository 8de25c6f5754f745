"""Decoding the RAFT protocol of nats-server, from constructed bytes and from bytes captured from 2.15.1."""

import struct
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.sources.raft.codec import (
    MAX_OPS,
    Append,
    AppendResponse,
    Proposal,
    VoteRequest,
    VoteResponse,
    decode,
    is_supported,
    peer_id,
    strip_gateway_prefix,
)
from natslab.sources.raft.raftz import parse_seconds
from tests.kit.seeded import seeded

N1, N2, N3 = "fjFyEjc1", "44jzkV9D", "BXScrY9i"
GROUP = "S-R3F-7Rm0Lu3n"
AE = f"$NRG.AE.{GROUP}"


def entry(kind: int, data: bytes) -> bytes:
    return struct.pack("<IB", len(data) + 1, kind) + data


def append(*entries: bytes, count: int | None = None, rest: bytes = b"\0") -> bytes:
    n = len(entries) if count is None else count
    return struct.pack("<8sQQQQH", N1.encode(), 7, 40, 6, 41, n) + b"".join(entries) + rest


def test_peer_ids_are_derived_from_server_names() -> None:
    assert [peer_id(name) for name in ("n1", "n2", "n3")] == [N1, N2, N3]


def test_only_measured_server_versions_are_supported() -> None:
    assert is_supported("2.15.1") and is_supported("2.15.0-RC.1") and is_supported("2.15")
    assert (
        not is_supported("2.14.3")
        and not is_supported("2.150.1")
        and not is_supported("3.15.0")
        and not is_supported("")
    )


def test_decode_vote_requests_and_responses() -> None:
    asked = struct.pack("<QQQ8s", 3, 2, 11, N1.encode())
    assert decode(f"$NRG.V.{GROUP}", asked) == VoteRequest(3, 2, 11, N1)
    for bits, granted, empty in ((0, False, False), (1, True, False), (2, False, True), (3, True, True)):
        answer = struct.pack("<Q8sB", 3, N2.encode(), bits)
        assert decode("$NRG.R.x", answer) == VoteResponse(3, N2, granted, empty)


def test_decode_append_entries() -> None:
    heartbeat = decode(AE, append())
    assert heartbeat == Append(N1, 7, 40, 6, 41, 0, (), ()) and heartbeat.last == 41
    peers = struct.pack("<II", 3, 2) + N1.encode() + N3.encode() + struct.pack("<H", 0)
    full = decode(AE, append(entry(0, b"\x04secret"), entry(2, peers), entry(6, b"snap"), entry(5, b"id")))
    assert isinstance(full, Append) and full.last == 42
    assert (full.entries, full.ops) == (4, ("message", "peers", "snapshot", "leader transfer"))
    assert full.peers == (N1, N3)
    assert decode("$NRG.CR.inbox", append()) == heartbeat
    assert decode(AE, append(rest=b"")) == heartbeat  # without the trailing varint
    assert decode(AE, append(rest=b"\x80\x01")) == heartbeat
    many = decode(AE, append(*[entry(0, b"\x08")] * 300))
    assert isinstance(many, Append) and (many.entries, many.ops) == (300, ("ack",) * MAX_OPS)
    new = decode(AE, append(entry(0, b"\xc8"), entry(9, b""), entry(0, b"")))
    assert isinstance(new, Append) and new.ops == ("op 200", "type 9", "empty")


def test_decode_append_responses() -> None:
    for ok in (True, False):
        assert decode("$NRG.R.x", struct.pack("<QQ8sB", 7, 42, N2.encode(), ok)) == AppendResponse(
            7, 42, N2, ok
        )


def test_decode_proposals() -> None:
    assert decode(f"$NRG.P.{GROUP}", b"\x07\x01\x01") == Proposal("delivered")
    assert decode(f"$NRG.RP.{GROUP}", N2.encode()) == Proposal("remove peer")


# Captured from 2.15.1: a stream's creation, a message, two concurrent pulls, and a step-down.
CAPTURED: list[tuple[str, str, Any]] = [
    (
        f"$NRG.V.{GROUP}",
        "020000000000000001000000000000000a0000000000000034346a7a6b563944",
        VoteRequest(2, 1, 10, N2),
    ),
    ("$NRG.R.khcw0fB8", "010000000000000034346a7a6b56394403", VoteResponse(1, N2, True, True)),
    ("$NRG.R.khcw0fB8", "0100000000000000666a4679456a633101", VoteResponse(1, N1, True, False)),
    (
        AE,
        "425853637259396901000000000000000000000000000000000000000000000000000000000000000100230000000203000000"
        "03000000666a4679456a6331425853637259396934346a7a6b563944000000",
        Append(N3, 1, 0, 0, 0, 1, ("peers",), (N1, N3, N2)),
    ),
    (
        AE,
        "42585363725939690100000000000000060000000000000001000000000000000600000000000000010052000000000ef89c01"
        "0405000901b4eb733ddac991ec180500732e62696738005f494e424f582e796c366c4e43556d356169554648555156566e6a35"
        "55521700306757376331660000204e00007811011900134d000000",
        Append(N3, 1, 6, 1, 6, 1, ("message",), ()),  # 20 kB, compressed
    ),
    (
        AE,
        "42585363725939690100000000000000020000000000000001000000000000000200000000000000000000",
        Append(N3, 1, 2, 1, 2, 0, (), ()),
    ),
    (
        "$NRG.AE.C-R3F-MAx6UP88",
        "34346a7a6b563944010000000000000002000000000000000100000000000000030000000000000004000e0000000007010101"
        "d2d4f4b3baf2c8ec310e000000000702020196b58fb7baf2c8ec311f000000000d5f494e424f582e796c366c4e43556d356169"
        "554648555156566e6a56770e00000000070303018ad484b9baf2c8ec3100",
        Append(N2, 1, 2, 1, 3, 4, ("delivered", "delivered", "pull over", "delivered"), ()),
    ),
    (
        AE,
        "425853637259396901000000000000000900000000000000010000000000000009000000000000000100090000000534346a7a"
        "6b56394400",
        Append(N3, 1, 9, 1, 9, 1, ("leader transfer",), ()),
    ),
    (
        AE,
        "34346a7a6b5639440200000000000000090000000000000001000000000000000a000000000000000100230000000203000000"
        "03000000666a4679456a6331425853637259396934346a7a6b563944000000",
        Append(N2, 2, 9, 1, 10, 1, ("peers",), (N1, N3, N2)),
    ),
    ("$NRG.R.ZxoQJdAY", "01000000000000000700000000000000425853637259396901", AppendResponse(1, 7, N3, True)),
]


@pytest.mark.parametrize(("subject", "data", "says"), CAPTURED)
def test_decode_captured_messages(subject: str, data: str, says: object) -> None:
    raw = bytes.fromhex(data)
    assert decode(subject, raw) == says
    assert decode(subject, memoryview(bytearray(raw))) == says
    assert decode("_GR_.hBNVuO.3PNM5X." + subject, raw) is None
    assert decode(strip_gateway_prefix("_GR_.hBNVuO.3PNM5X." + subject), raw) == says


def test_truncated_message_decodes_to_none() -> None:
    for subject, data, says in CAPTURED:
        raw = bytes.fromhex(data)
        for end in range(len(raw) if says else 0):
            piece = decode(subject, raw[:end])
            # The number at the end may be missing: older servers do not send it.
            assert piece is None or (end == len(raw) - 1 and piece == says), (subject, end)


def test_decoded_message_contains_no_payload() -> None:
    says = decode(AE, append(entry(0, b"\x04" + b"secret" * 20), entry(6, b"secret")))
    assert "secret" not in repr(says)


SUBJECTS = st.sampled_from(
    [AE, "$NRG.CR.x", "$NRG.R.x", "$NRG.V.x", "$NRG.P.x", "$NRG.RP.x", "$NRG.", "$NRG", "", "$NRG.ZZ.x", "x"]
)


@seeded(200)
@given(SUBJECTS, st.binary(max_size=200))
def test_decode_never_raises_on_random_bytes(subject: str, data: bytes) -> None:
    decode(subject, data)
    decode(subject, memoryview(data))


@seeded(200)
@given(
    st.sampled_from([h for h in CAPTURED if h[2]]),
    st.integers(0, 200),
    st.integers(0, 255),
    st.binary(max_size=20),
)
def test_decode_never_raises_on_corrupted_messages(
    heard: tuple[str, str, Any], at: int, byte: int, more: bytes
) -> None:
    raw = bytearray.fromhex(heard[1])
    raw[at % len(raw)] = byte
    decode(heard[0], raw)
    decode(heard[0], raw + more)


@seeded(200)
@given(
    st.integers(0, 2**64 - 1),
    st.integers(0, 2**64 - 1),
    st.lists(st.tuples(st.integers(0, 255), st.binary(max_size=30)), max_size=20),
    st.integers(0, 40),
    st.booleans(),
)
def test_decode_generated_append_entries(
    term: int, index: int, entries: list[tuple[int, bytes]], lie: int, lying: bool
) -> None:
    body = b"".join(entry(kind, data) for kind, data in entries)
    count = lie if lying else len(entries)
    raw = struct.pack("<8sQQQQH", N1.encode(), term, 0, 0, index, count) + body + b"\0"
    says = decode(AE, raw)
    if count == len(entries):
        assert isinstance(says, Append)
        assert (says.term, says.prev_index, says.entries) == (term, index, len(entries))
        assert len(says.ops) == min(MAX_OPS, len(entries))


def test_gateway_reply_prefix_is_stripped() -> None:
    assert strip_gateway_prefix("$NRG.R.x") == "$NRG.R.x"
    assert strip_gateway_prefix("_GR_.a.b.$NRG.R.x") == "$NRG.R.x"
    assert strip_gateway_prefix("_GR_.a") == "_GR_.a"


def test_append_may_end_with_at_most_one_varint():
    assert isinstance(decode(AE, append(rest=b"")), Append)
    for rest in (b"\x80", b"\x01\x01", b"\x80" * 10 + b"\x01"):
        assert decode(AE, append(rest=rest)) is None


def test_an_append_needs_a_leader_but_no_readable_list_of_peers():
    assert decode(AE, b"-" * 8 + append()[8:]) is None
    assert decode(AE, append(entry(2, b"x"))).peers == ()


@pytest.mark.parametrize(
    ("text", "expected"), [("1m2.5s", 62.5), ("641.6ms", 0.642), ("soon", None), (None, None)]
)
def test_durations_in_reports_are_parsed(text, expected):
    assert parse_seconds(text) == expected
