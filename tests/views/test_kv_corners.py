"""The KV view with late, repeated and unusual events."""

import importlib
import math

import pytest

from natslab.tape.event import LOST, Conn, Drop, Snap, Store, Sub
from natslab.views import kv
from natslab.views.kv.state import MAX_REMOVED, effective_ttl
from natslab.views.kv.summary import format_keys
from tests.kit.wording import mentions
from tests.views.pictures import check
from tests.views.summaries import summary
from tests.views.test_kv import Story

folding = importlib.import_module("natslab.views.kv.fold")  # the package's `fold` is a function


def stored(story, seq, key="a", **fields):
    story.tell(Store(stream="KV_CFG", subject=f"$KV.CFG.{key}", seq=seq, **fields))


def test_events_that_add_no_revision():
    story = Story(of=("CFG/a", "OTHER"))
    stored(story, 1, duplicate=True)
    story.update("b", b"x", last=7)
    story.tell(Drop(stream="KV_OTHER", seq=1, why="deleted"))
    assert (list(story.state.buckets), story.bucket.keys, story.bucket.refused) == (["CFG"], {}, 0)


def test_stored_message_completes_the_client_report():
    story = Story()
    stored(story, 1, client="shop", headers=[("Nats-TTL", "1s")])
    stored(story, 1, payload=b"blue", size=4, headers=[("Nats-TTL", "5s")])
    (entry,) = story.bucket.keys["a"].entries
    assert (entry.client, entry.value, entry.ttl) == ("shop", "blue", 5)


def test_burst_that_was_already_read_is_not_counted():
    story = Story()
    stored(story, 500)
    stored(story, 500, count=500)
    assert story.bucket.messages == 500


def test_revision_below_first_seq_is_not_kept():
    story = Story()
    story.snap(first_seq=3, last_seq=2, messages=0)
    story.write("a")
    assert story.bucket.keys["a"].kept == 0


@pytest.mark.parametrize("has_drop", [True, False])
def test_revision_that_a_crash_took_back_is_used_again(has_drop):
    story = Story()
    for key, value in (("a", b"kept"), ("a", b"lost"), ("b", b"lost")):
        story.write(key, value)
    story.seq, story.t = 1, story.t + 5
    story.tell(Drop(stream="KV_CFG", seq=2, last=3, count=2, why=LOST)) if has_drop else story.snap()
    story.write("c", b"new")
    assert {name: key.value for name, key in story.bucket.keys.items()} == {"a": "kept", "c": "new"}
    assert (story.bucket.rev, story.bucket.count_keys()) == (2, (2, True))
    story.tell(Store(stream="KV_CFG", seq=3))
    assert not story.bucket.is_current(story.bucket.keys["a"])


def test_a_drop_may_include_unknown_revisions():
    story = Story()
    story.seq = 1
    story.write("a")
    story.write("b")
    story.tell(Drop(stream="KV_CFG", seq=1, last=2, why="max_age"))
    assert story.bucket.live == ["b"]


def test_old_revisions_watchers_and_inboxes_are_forgotten(monkeypatch):
    for name in ("MAX_ENTRIES", "MAX_WATCHERS", "MAX_INBOXES"):
        monkeypatch.setattr(folding, name, 10)
    story = Story(history=1)
    for n in range(11):
        story.write(f"k{n}")
        story.watch(f"c{n}", consumer=f"w{n}")
    story.tell(Sub(client="c0", sid=2, subject="news"))
    assert list(story.bucket.keys) == [f"k{n}" for n in range(2, 11)]
    assert list(story.bucket.watchers) == [f"w{n}" for n in range(1, 11)]
    assert list(story.state.inboxes) == [f"_INBOX.c{n}" for n in range(1, 11)]
    story = Story(history=1)
    for _ in range(MAX_REMOVED + 3):
        story.write("a")
    assert len(story.bucket.keys["a"].entries) == MAX_REMOVED + 1


@pytest.mark.parametrize(
    "end",
    [
        Conn(client="dash", state="closed"),
        Snap(what="consumer", data={"stream": "KV_CFG", "name": "w", "gone": True}),
    ],
    ids=["connection closed", "consumer deleted"],
)
def test_a_watcher_is_named_late_and_ends(end):
    story = Story()
    data = {"stream": "KV_CFG", "name": "w", "config": {"deliver_subject": "_INBOX.x"}}
    story.tell(Snap(what="consumer", data=data))
    story.tell(Sub(client="dash", sid=1, subject="_INBOX.x"))
    watcher = story.bucket.watchers["w"]
    assert (watcher.client, watcher.gone) == ("dash", math.inf)
    story.tell(end)
    assert watcher.gone == story.t


def test_a_watcher_may_be_ahead_of_the_known_revisions():
    story = Story()
    story.write("a")
    story.watch("dash")
    story.told("dash", 5)
    assert mentions(summary(kv, story.state), "dash", 5)


def test_the_buckets_ttl_caps_that_of_a_key():
    story = Story(ttl=5)
    story.write("a", Nats_TTL="60s")
    assert effective_ttl(story.bucket, story.bucket.keys["a"].entries[0]) == 5


@pytest.mark.parametrize(
    ("marker", "headers"),
    [(0, {}), (2, {}), (0, {"KV_Operation": "DEL"}), (2, {"Nats_Marker_Reason": "MaxAge"})],
    ids=["value", "value with markers", "delete", "marker"],
)
def test_the_newest_revision_expires(marker, headers):
    story = Story(history=1, ttl=10, marker=marker)
    story.write("a", b"", **headers)
    check(kv, story.state)
    story.tell(Drop(stream="KV_CFG", seq=1, why="max_age"))
    assert story.bucket.keys["a"].entries[0].why == "expired"
    check(kv, story.state)


def test_a_mirror_whose_revisions_were_only_counted():
    story = Story()
    data = {"name": "KV_CFG", "config": {"mirror": {"name": "KV_ORIGIN"}}, "state": {}}
    story.tell(Snap(what="stream", data=data))
    stored(story, 500, count=500)
    check(kv, story.state)
    assert mentions(kv.table(story.state).text(), "KV_ORIGIN", 500)


@pytest.mark.parametrize("late", [(2, 3), (3, 2), (2, 2, 3)])
def test_revisions_that_a_pub_ack_has_overtaken_are_not_unseen_for_good(late):
    story = Story()
    stored(story, 1, "k1")
    stored(story, 4, "k4", client="shop")
    for seq in late:
        assert not story.bucket.is_current(story.bucket.keys["k1"])
        stored(story, seq, f"k{seq}")
    assert story.bucket.count_keys() == (4, True)


def test_keys_outside_the_filter_make_the_count_a_lower_bound():
    story = Story(of=("CFG/a",))
    story.write("a")
    assert story.bucket.count_keys() == (1, True)
    story.write("b")
    assert story.bucket.count_keys() == (1, False)


def test_only_a_key_with_a_value_is_counted():
    story = Story()
    story.write("a")
    story.write("b", b"", client="", Nats_Marker_Reason="MaxAge")
    assert format_keys(story.bucket) == "1 key"
    story.seq += 1
    story.snap(num_subjects=2)
    assert format_keys(story.bucket) == "up to 2 keys"


def test_marker_expires_with_the_shorter_ttl_of_its_bucket():
    story = Story(ttl=7, marker=3600)
    story.write("a", b"", client="", Nats_Marker_Reason="MaxAge", Nats_TTL="1h")
    story.tell(Drop(stream="KV_CFG", seq=1, why="marker"))
    assert mentions(kv.describe(story.state)[0], "7 s")
