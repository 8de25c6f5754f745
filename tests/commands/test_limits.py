"""Commands stay within server, stream and consumer limits, and still transfer everything."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from tests.kit.streams import Bench

PAYLOAD = 8192
pytestmark = pytest.mark.lab(max_payload=PAYLOAD)


def test_object_chunks_fit_max_payload(go: Bench, tmp_path: Path) -> None:
    data = random.Random(1).randbytes(5 * PAYLOAD + 1)
    (tmp_path / "a").write_bytes(data)
    go("js object add FILES")
    assert go(f"js object put FILES {tmp_path / 'a'} --name a").chunks == 6
    go(f"js object get FILES a -O {tmp_path / 'b'}")
    assert (tmp_path / "b").read_bytes() == data


@pytest.mark.slow
def test_fetch_respects_the_consumers_pull_limits(go: Bench) -> None:
    go.make()
    go.fill_with(30)
    go("con add {S} c --pull --max-pull-batch 10 --max-pull-expire 300ms")
    assert go("con next {S} c --count 12").seqs == [*range(1, 13)]
    assert go("con sub {S} c --count 15 --wait 5s").count == 15
    late = go.later("con next {S} c --count 5 --wait 10s")
    go.fill_with(2)
    assert late.result().seqs == [*range(28, 33)]
    assert go("con next {S} c --wait 700ms").status == 408


def test_reader_respects_the_inactive_threshold_limit(go: Bench) -> None:
    go.make(consumer_limits={"inactive_threshold": 10**9})
    go.fill_with(3)
    assert go("sub --stream {S} --all --count 3 --wait 5s").count == 3


def test_backup_chunks_fit_max_payload(go: Bench, tmp_path: Path) -> None:
    go("js stream add ORDERS --subjects orders")
    for i in range(8):
        go(f"pub orders {random.Random(i).randbytes(PAYLOAD // 2).hex()[:-1]} -J")
    go(f"js stream backup ORDERS {tmp_path / 'kept'}")
    go("js stream rm ORDERS -f")
    assert go(f"js stream restore {tmp_path / 'kept'}").state.messages == 8
