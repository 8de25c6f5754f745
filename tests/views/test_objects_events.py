"""The objects view, from hand-written events."""

import base64
import json

import pytest

from natslab.tape.event import Drop, Server, Snap, Store
from natslab.views import objects
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed
from tests.views.summaries import summary


class Story:
    """Events about the object store FILES."""

    def __init__(self, *of, **config):
        self.state, self.config = objects.start(of), config
        self.last = self.messages = 0
        self.report()

    @property
    def rows(self):
        return [(row.name, row.status, row.kept) for row in self.state.buckets["FILES"].rows()]

    def report(self, name="OBJ_FILES", unseen=0):
        counts = {"messages": self.messages + unseen, "bytes": 100 * self.messages}
        counts["last_seq"] = self.last + max(0, unseen)
        objects.fold(
            self.state, Snap(what="stream", data={"name": name, "config": self.config, "state": counts})
        )

    def store(self, subject, payload=b"", size=100):
        self.last, self.messages = self.last + 1, self.messages + 1
        event = Store(
            stream="OBJ_FILES", subject=f"$O.FILES.{subject}", seq=self.last, size=size, payload=payload
        )
        objects.fold(self.state, event)
        return event

    def chunks(self, nuid, count):
        for _ in range(count):
            self.store(f"C.{nuid}")

    def meta(self, name, **record):
        data = json.dumps(record).encode()
        event = self.store(f"M.{base64.urlsafe_b64encode(name.encode()).decode()}", data, len(data))
        self.report()
        return event

    def put(self, name, nuid, count):
        self.chunks(nuid, count)
        return self.meta(name, nuid=nuid, size=100 * count, chunks=count)

    def drop(self, first, last=0):
        self.messages -= max(first, last) - first + 1
        objects.fold(self.state, Drop(stream="OBJ_FILES", seq=first, last=last, why="purged"))
        self.report()


def test_empty_view_suggests_the_next_step():
    assert mentions(summary(objects, Story().state), "%js object put FILES")
    story = Story("OTHER")
    story.report("ORDERS")
    assert mentions(summary(objects, story.state), "%js object add OTHER")
    objects.fold(story.state, Server(name="n1", state="frozen"))
    assert mentions(summary(objects, story.state), "n1", "frozen")
    story = Story()
    objects.fold(story.state, Snap(what="stream", data={"name": "OBJ_FILES", "gone": True}))
    assert not story.state.buckets


def test_an_object_is_put_replaced_and_deleted():
    story = Story(max_bytes=2_000)
    first = story.put("map", "A", 2)
    assert story.rows == [("map", "whole", 2)]
    check(objects, story.state)
    story.put("map", "B", 1)
    story.drop(3)
    objects.fold(story.state, first)  # reported again, late
    assert story.rows == [("map", "whole", 1), ("map", "orphaned", 2)]
    check(objects, story.state)
    story.drop(1, 2)
    assert story.rows == [("map", "whole", 1), ("map", "replaced", 0)]
    check(objects, story.state)
    story.meta("map", nuid="B", deleted=True)
    story.drop(5)
    assert story.rows == [("map", "deleted", 0), ("map", "orphaned", 1)]
    story.drop(4)
    assert (story.rows, list(story.state.buckets["FILES"].uploads)) == ([("map", "deleted", 0)], ["B"])
    check(objects, story.state)
    story.drop(6)
    assert (story.rows, story.state.buckets["FILES"].uploads) == ([], {})


@pytest.mark.parametrize("chunks", [3, 200])
def test_a_missing_chunk_damages_the_object(chunks):
    story = Story()
    story.put("map", "A", chunks)
    story.drop(2)
    assert story.rows == [("map", "damaged", chunks - 1)]
    assert mentions(summary(objects, story.state), "map", 1, chunks)


def test_chunks_are_not_orphaned_while_messages_are_unseen():
    story = Story()
    story.chunks("A", 2)
    story.report(unseen=1)
    assert story.rows == [("", "not known", 2)]
    check(objects, story.state)


def test_more_objects_than_rows():
    story = Story()
    for n in range(12):
        story.meta(f"empty{n}", nuid=f"N{n}", chunks=0)
    assert mentions(
        keyed(check(objects, story.state))["store/FILES/more"].runs[0][0], 2, "%js object ls FILES"
    )


def test_an_object_is_not_called_whole_after_an_unlocated_removal():
    story = Story()
    story.put("map", "n1", 2)
    objects.fold(story.state, Drop(stream="OBJ_FILES", seq=0, why="purged"))
    assert [status for _, status, _ in story.rows] == ["not known"]
