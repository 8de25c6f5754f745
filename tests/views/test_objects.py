"""The objects view, checked against the objects that a real server stores."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import nats
import pytest
from nats.js.api import ObjectMeta, ObjectMetaOptions

from natslab.tape.event import Store
from natslab.views import objects
from tests.kit.wording import mentions
from tests.views.pictures import check
from tests.views.test_statements import Desk, desk, shared

__all__ = ["desk", "shared"]


@pytest.fixture
def put(tmp_path: Path) -> str:
    """The command that puts an object of three chunks."""
    (tmp_path / "map").write_bytes(bytes(300_000))
    return f"js object put FILES {tmp_path / 'map'} --name map -f"


def rows(desk, *expected, of=()):
    """Wait until the rows of FILES have these statuses and numbers of chunks; return the sentences."""

    def holds(state):
        bucket = state.buckets["FILES"]
        return tuple((row.status, row.kept) for row in bucket.rows()) == expected

    return desk.until(holds, "objects", *of)


@pytest.mark.parametrize("storage", ["file", "memory"])
def test_object_is_put_damaged_replaced_and_deleted(desk: Desk, put: str, storage: str, snapshot) -> None:
    desk.do(f"js object add FILES --storage {storage}")
    assert rows(desk) == snapshot
    desk.do(put)
    assert rows(desk, ("whole", 3), of=["FILES"]) == snapshot
    assert not desk.state("objects", "OTHER").buckets
    desk.do("js stream rmm OBJ_FILES 2 -f")
    assert rows(desk, ("damaged", 2)) == snapshot
    desk.do(put)
    assert rows(desk, ("whole", 3), ("replaced", 0)) == snapshot
    desk.do("js object del FILES map -f")
    assert rows(desk, ("deleted", 0)) == snapshot
    bucket = desk.lab.view("objects").state.buckets["FILES"]
    assert list(bucket.stored) == [m.seq for m in desk.do("js stream view OBJ_FILES")]
    assert len(bucket.uploads) == 1, "the first version is forgotten"


def test_a_click_purges_the_orphans_and_nothing_else(desk: Desk, put: str) -> None:
    desk.do("js object add FILES --max-bucket-size 1MB", f"{put} --description {'long' * 200}")
    desk.do("nats pub '$O.FILES.C.half' abc --count 2 -J")
    assert mentions(rows(desk, ("whole", 3), ("orphaned", 2)), "FILES", 2, "6 B")
    (action,) = [a for mark in objects.draw(desk.lab.view("objects").state).marks for a in mark.actions]
    desk.do(action.line)
    rows(desk, ("whole", 3))
    assert desk.do("js stream info OBJ_FILES").state.messages == 4


def test_chunks_of_unread_meta_record_are_not_orphans(desk: Desk, put: str) -> None:
    desk.do("js object add FILES --storage memory", f"{put} --description {'long' * 200}")
    rows(desk, ("not known", 0), ("not known", 3))


def test_many_puts_by_an_external_client(desk: Desk) -> None:
    async def fill() -> None:
        async with await nats.connect(desk.lab.server("n1").url) as client:
            files = await client.jetstream().object_store("FILES")
            await files.put(
                "big", bytes(1200), ObjectMeta("big", options=ObjectMetaOptions(max_chunk_size=1))
            )
            for version in range(2):
                await asyncio.gather(
                    *(files.put(f"{'a/' * 30}{n}.png", bytes(version + 1)) for n in range(15))
                )

    desk.do("js object add FILES")
    asyncio.run(fill())
    desk.do("js stream rmm OBJ_FILES 700 -f")
    words = rows(desk, *[("whole", 1), ("replaced", 0)] * 15, ("damaged", 1199))
    assert mentions(words, "big", 1, 1200)
    bucket = desk.state("objects").buckets["FILES"]
    assert (len(bucket.objects), bucket.messages, bucket.unseen) == (16, 1230, 0)


@pytest.mark.parametrize(
    ("record", "status"),
    [
        ({"nuid": "a", "chunks": 0}, "whole"),
        ({"nuid": "a", "chunks": 10**15}, "not known"),
        ({"options": {"link": {"bucket": "B", "name": "<b>"}}}, "link"),
        ({"chunks": "many"}, "not known"),
        ([], "not known"),
    ],
)
def test_untrusted_meta_records_get_a_status(record: object, status: str) -> None:
    state, data = objects.start(()), json.dumps(record).encode()
    objects.fold(state, Store(stream="OBJ_F", subject="$O.F.M.<ü>", seq=1, size=len(data), payload=data))
    assert [row.status for row in state.buckets["F"].rows()] == [status]
    check(objects, state)
