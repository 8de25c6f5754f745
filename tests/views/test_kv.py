"""The KV view: kept and removed revisions, rejected writes, and watchers."""

from __future__ import annotations

import asyncio
import contextlib
import math
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from nats.js.api import KeyValueConfig
from nats.js.errors import KeyWrongLastSequenceError

from natslab._util.times import (
    parse_ttl,
)
from natslab.drawing.scene import NARROW, Group, Scene, Text, walk
from natslab.drawing.svg import to_svg
from natslab.drawing.text import preview_payload
from natslab.playback.player import Player
from natslab.runtime.lab import Lab
from natslab.tape.event import Deliver, Drop, Event, Server, Snap, Store, Sub
from natslab.views import kv
from natslab.views.kv import Bucket, State
from natslab.views.kv.fold import key_of
from natslab.views.kv.state import (
    MAX_ENTRIES,
    MAX_INBOXES,
    MAX_REMOVED,
    MAX_TRIES,
    MAX_WATCHERS,
    effective_ttl,
)
from tests.kit.seeded import seeded
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, simple_marks
from tests.views.summaries import summary


class Story:
    """Feeds the KV view the events of one bucket, a millisecond apart."""

    def __init__(self, name: str = "CFG", of: tuple[str, ...] = (), **config: Any) -> None:
        self.state = kv.start(of)
        self.name, self.t, self.n, self.seq = name, 0.0, 0, 0
        self.latest: dict[str, int] = {}
        self.tell(Server(name="n1", state="up"))
        self.snap(**{"history": 5, **config})

    def tell(self, event: Event) -> None:
        self.t += 0.001
        self.n += 1
        event.t, event.n = self.t, self.n
        kv.fold(self.state, event)

    @property
    def bucket(self) -> Bucket:
        return self.state.buckets[self.name]

    def snap(self, history: int = 5, ttl: float = 0.0, marker: float = 0.0, **state: int) -> None:
        config = {"max_msgs_per_subject": history, "max_age": int(ttl * 1e9), "allow_msg_ttl": True}
        config["subject_delete_marker_ttl"] = int(marker * 1e9)
        now = {"messages": self.seq, "first_seq": 0, "last_seq": self.seq, "num_subjects": 0, **state}
        self.tell(Snap(what="stream", data={"name": f"KV_{self.name}", "config": config, "state": now}))

    def write(self, key: str, value: bytes = b"1", client: str = "shop", **headers: str) -> int:
        named = [(k.replace("_", "-"), v) for k, v in headers.items()]
        expected = headers.get("Nats_Expected_Last_Subject_Sequence")
        subject = f"$KV.{self.name}.{key}"
        now = self.latest.get(key, 0)
        if expected is not None and int(expected) != now:
            self.tell(Store(stream="", client=client, subject=subject, payload=value, size=len(value),
                            headers=named, code=10071, error=f"wrong last sequence: {now}"))  # fmt: skip
            return 0
        self.seq += 1
        self.latest[key] = self.seq
        self.tell(Store(stream=f"KV_{self.name}", client=client, subject=subject, seq=self.seq, payload=value,
                        size=len(value), headers=named))  # fmt: skip
        return self.seq

    def update(self, key: str, value: bytes, last: int, client: str = "shop") -> int:
        return self.write(key, value, client, Nats_Expected_Last_Subject_Sequence=str(last))

    def delete(self, key: str) -> int:
        return self.write(key, b"", KV_Operation="DEL")

    def purge(self, key: str) -> int:
        return self.write(key, b"", KV_Operation="PURGE", Nats_Rollup="sub")

    def watch(self, client: str, consumer: str = "w", pattern: str = ">", pending: int = 0) -> None:
        inbox = f"_INBOX.{client}"
        self.tell(Sub(client=client, sid=1, subject=inbox))
        config = {"deliver_subject": inbox, "filter_subject": f"$KV.{self.name}.{pattern}"}
        data = {"stream": f"KV_{self.name}", "name": consumer, "config": config, "num_pending": pending,
                "push_bound": True}  # fmt: skip
        self.tell(Snap(what="consumer", data=data))

    def told(self, client: str, seq: int, pending: int = 0, consumer: str = "w") -> None:
        self.tell(
            Deliver(stream=f"KV_{self.name}", consumer=consumer, seq=seq, client=client, pending=pending)
        )


def texts(scene: Scene) -> list[str]:
    return ["".join(t for t, _ in m.runs) for m in walk(scene.marks) if isinstance(m, Text)]


# --- revisions --------------------------------------------------------------------------------


def test_revisions_beyond_history_are_marked_removed() -> None:
    story = Story(history=3)
    for i in range(5):
        story.write("a", str(i).encode())
    key = story.bucket.keys["a"]
    assert [(e.rev, e.value, e.why) for e in key.entries] == [
        (1, "0", "history"), (2, "1", "history"), (3, "2", ""), (4, "3", ""), (5, "4", "")]  # fmt: skip
    assert (key.kept, key.written, key.value) == (3, 5, "4")
    scene = check(kv, story.state)
    assert "3 of 3" in texts(scene)
    assert mentions(summary(kv, story.state), 4, 5, 3, "CFG")


def test_revision_reported_twice_is_merged() -> None:
    story = Story()
    story.write("a", b"blue", client="")
    story.tell(Store(stream="KV_CFG", seq=1, client="shop", subject="$KV.CFG.a", payload=b"blue", size=4))
    (entry,) = story.bucket.keys["a"].entries
    assert (entry.client, entry.value, story.bucket.keys["a"].written) == ("shop", "blue", 1)


def test_history_limit_is_applied_once_known() -> None:
    story = Story(history=0)
    for _ in range(4):
        story.write("a")
    assert story.bucket.keys["a"].kept == 4
    story.snap(history=2)
    assert story.bucket.keys["a"].kept == 2


def test_a_delete_is_a_revision_and_older_values_stay() -> None:
    story = Story()
    story.write("a", b"1")
    story.delete("a")
    key = story.bucket.keys["a"]
    assert (key.value, key.kept, [e.op for e in key.entries]) == (None, 2, ["put", "del"])
    assert story.bucket.live == []
    assert mentions(summary(kv, story.state), 2, "2 of its")


def test_purge_removes_earlier_revisions() -> None:
    story = Story()
    for _ in range(3):
        story.write("a")
    story.purge("a")
    key = story.bucket.keys["a"]
    assert [e.why for e in key.entries] == ["purged"] * 3 + [""]
    scene = check(kv, story.state)
    assert {m.key for m in walk(scene.marks)} >= {"board/CFG/a/cut", "msg/KV_CFG/4/blade"}
    assert mentions(summary(kv, story.state), 4)


def test_removal_reason_from_drop_or_first_seq() -> None:
    story = Story()
    for name in "abc":
        story.write(name)
    story.tell(Drop(stream="KV_CFG", seq=1, why="deleted"))
    story.tell(Drop(stream="KV_CFG", seq=2, last=2, why="max_age"))
    story.snap(first_seq=4)
    keys = story.bucket.keys
    assert [keys[k].entries[0].why for k in "abc"] == ["erased", "expired", "gone"]
    assert story.bucket.live == []
    check(kv, story.state)


def test_ttl_counts_down_and_marker_shows_expiry() -> None:
    story = Story(history=1, ttl=60, marker=2)
    story.write("lock", b"w1", Nats_TTL="10s")
    story.write("cfg", b"x")
    story.state.now = 5.0
    scene = check(kv, story.state)
    assert {"5.0 s", "55 s"} <= set(texts(scene))
    levels = {m.key: m.h for m in walk(scene.marks) if m.key.endswith("/level")}  # type: ignore[union-attr]
    assert levels["msg/KV_CFG/1/level"] == pytest.approx(9, abs=0.1)  # half of its 18 pixels
    assert levels["msg/KV_CFG/2/level"] == pytest.approx(16.5, abs=0.1)
    story.state.now = 12.0
    assert "0.0 s" in texts(check(kv, story.state))
    story.t = 12.0
    story.write("lock", b"", client="", Nats_Marker_Reason="MaxAge", Nats_TTL="2s", Nats_Rollup="sub")
    key = story.bucket.keys["lock"]
    assert [(e.op, e.why) for e in key.entries] == [("put", "expired"), ("marker", "")]
    assert mentions(summary(kv, story.state), 3)


def test_key_ttl_is_raised_to_marker_ttl() -> None:
    story = Story(marker=2)
    story.write("a", b"1", Nats_TTL="1s")
    entry = story.bucket.keys["a"].entries[0]
    assert effective_ttl(story.bucket, entry) == 2


# --- conditional writes -----------------------------------------------------------------------


def test_rejected_update_shows_both_revisions() -> None:
    story = Story()
    story.write("a", b"1")
    story.write("a", b"2")
    assert not story.update("a", b"3", last=1, client="ops")
    attempt = story.bucket.tries[-1]
    assert (attempt.expected, attempt.actual, attempt.code, attempt.ok) == (1, 2, 10071, False)
    assert (attempt.client, story.bucket.refused) == ("ops", 1)
    scene = check(kv, story.state)
    assert {m.key for m in walk(scene.marks)} >= {"try/CFG/a/arrow", "try/CFG/a/stop"}
    assert mentions(summary(kv, story.state), 1, 2)
    story.update("a", b"3", last=2)
    assert story.bucket.tries[-1].ok
    scene = check(kv, story.state)
    assert mentions(summary(kv, story.state), 3, 2)


def test_accepted_update_is_shown_until_next_write() -> None:
    story = Story()
    story.update("a", b"1", last=0)
    check(kv, story.state)
    story.write("a", b"2")
    check(kv, story.state)
    assert [t.ok for t in story.bucket.tries] == [True]


def test_create_of_existing_key_is_rejected() -> None:
    story = Story()
    story.update("lock", b"w1", last=0)
    assert story.bucket.tries[-1].ok
    check(kv, story.state)
    story.update("lock", b"w2", last=0)
    assert mentions(summary(kv, story.state), 1)


def test_rejected_update_of_unknown_key_gets_a_lane() -> None:
    story = Story()
    story.update("ghost", b"1", last=7)
    check(kv, story.state)
    assert story.bucket.keys["ghost"].kept == 0


def test_other_write_errors_show_their_code() -> None:
    story = Story()
    story.tell(
        Store(stream="", subject="$KV.CFG.a", code=10054, error="message size exceeds maximum allowed")
    )
    check(kv, story.state)
    assert "10054" in kv.describe(story.state)[0]


# --- watchers ---------------------------------------------------------------------------------


def test_watcher_shows_last_revision_and_catch_up() -> None:
    story = Story()
    for name in "abc":
        story.write(name)
    story.watch("dash", pending=3)
    watcher = story.bucket.watchers["w"]
    assert (watcher.client, watcher.pattern, watcher.done) == ("dash", "", -1)
    check(kv, story.state)
    story.told("dash", 2, pending=1)
    story.told("dash", 3, pending=0)
    assert (watcher.rev, watcher.done, watcher.told) == (3, 3, 2)
    story.write("a")
    assert mentions(summary(kv, story.state), "dash", 3)
    story.told("dash", 4)
    scene = check(kv, story.state)
    assert {m.key for m in walk(scene.marks)} >= {"watch/CFG/w/done", "watch/CFG/w/pupil"}
    assert [f.key for f in scene.flights] == ["told/CFG/4@w"]
    story.tell(Sub(client="dash", sid=1, subject="_INBOX.dash", state="closed"))
    assert watcher.gone < math.inf
    check(kv, story.state)
    story.state.now += 10
    check(kv, story.state)


def test_filtered_watcher_shows_its_pattern() -> None:
    story = Story()
    story.write("svc.a")
    story.watch("dash", pattern="svc.*")
    story.told("dash", 1)
    story.write("other")
    scene = check(kv, story.state)
    assert any("svc.*" in t for t in texts(scene))


def test_mirror_consumer_is_not_a_watcher() -> None:
    story = Story()
    config = {"deliver_subject": "$JS.M.abc", "sourcing": True}
    story.tell(Snap(what="consumer", data={"stream": "KV_CFG", "name": "JS_MIRROR", "config": config}))
    assert not story.bucket.watchers


# --- pictures ---------------------------------------------------------------------------------


def many_keys() -> Story:
    story = Story()
    dice = random.Random(7)
    for i in range(1000):
        story.write(f"user.{i:04}", b"x" * dice.randrange(80))
    for i in range(60):
        story.write(f"user.{(i * i) % 12:04}", b"busy")
    return story


def hostile() -> Story:
    story = Story("CFG<&>")
    story.write("a" * 200, b"x" * 300)
    story.write("юникод.ключ", "значение \u202e\u0007 مرحبا".encode())
    story.write("שלום/=_-", b"\xff\xfe\x00\x01\x02")
    story.write("e\u0301" * 20, b"")
    story.write("<script>", b'<b>"&amp;</b>\n\tline 2')
    story.watch("w" * 90 + "<&>", pattern="<" * 30)
    story.update("<script>", b"'\"", last=99, client="<i>")
    return story


def two_buckets() -> Story:
    story = Story()
    story.write("a")
    story.update("a", b"2", 7)
    story.name, story.seq = "LOCKS", 0
    story.snap(history=1, ttl=30, marker=2)
    for i in range(40):
        story.write(f"k{i}", b"v", Nats_TTL="never" if i % 2 else "20s")
    story.watch("w", consumer="w2")
    return story


def lots_of_buckets() -> Story:
    story = Story()
    for i in range(9):
        story.name, story.seq, story.latest = f"B{i}", 0, {}
        story.snap()
        story.write("a")
    return story


def long_history() -> Story:
    story = Story(history=64)
    for i in range(90):
        story.write("a" if i % 3 else "b", str(i * 10**6).encode())
    return story


def big_numbers() -> Story:
    story = Story(history=8)
    story.seq = 1_234_567
    for i in range(30):
        story.write("a" if i % 2 else "b", b"value")
    story.watch("dash")
    story.told("dash", story.seq)
    return story


def watched() -> Story:
    story = Story()
    for i in range(8):
        story.write("a", str(i).encode())
        story.watch(f"dash {i}", consumer=f"w{i}")
        story.told(f"dash {i}", i + 1, consumer=f"w{i}")
    return story


def burst_of_writes() -> Story:
    story = Story()
    story.tell(Store(stream="KV_CFG", subject="$KV.CFG.a", seq=500, count=500, size=5000))
    story.snap(messages=5, last_seq=500, first_seq=496, num_subjects=1)
    return story


def deleted() -> Story:
    story = long_history()
    story.watch("dash")
    story.tell(Snap(what="stream", data={"name": "KV_CFG", "gone": True}))
    return story


PICTURES: dict[str, Callable[[], Story]] = {
    "new": Story,
    "many keys": many_keys,
    "hostile": hostile,
    "two buckets": two_buckets,
    "lots of buckets": lots_of_buckets,
    "long history": long_history,
    "big numbers": big_numbers,
    "watched": watched,
    "rushed": burst_of_writes,
    "deleted": deleted,
}


@pytest.mark.parametrize("name", PICTURES)
def test_picture_is_valid(name: str) -> None:
    story = PICTURES[name]()
    for now in (story.state.now, story.state.now + 2.2, story.state.now + 100):
        story.state.now = now
        scene = check(kv, story.state)
        assert scene.sentence
        assert len(to_svg(scene)) < 200_000
    kv.dot(story.state)


def test_empty_view_suggests_the_next_step() -> None:
    for of in ((), ("CFG",)):
        state = kv.start(of)
        kv.fold(state, Server(name="n1", state="up"))
        assert mentions(summary(kv, state), "%js kv add CFG")
    kv.fold(state, Server(name="n1", state="down"))
    check(kv, state)


def test_busiest_keys_get_lanes_and_the_rest_a_count() -> None:
    story = many_keys()
    table = kv.table(story.state)
    lanes = [row[0] for row, key in zip(table.rows, table.keys, strict=True) if key.startswith("key/")]
    busy = sorted(story.bucket.keys.values(), key=lambda k: (-k.written, k.name))[:10]
    assert lanes == sorted(k.name for k in busy)
    assert "990 more keys" in [row[0] for row in table.rows]


def test_filter_by_bucket_and_key() -> None:
    story = Story(of=("CFG/a",))
    story.write("a")
    story.write("b")
    story.name = "OTHER"
    story.write("a")
    assert list(story.state.buckets) == ["CFG"]
    assert list(story.state.buckets["CFG"].keys) == ["a"]


def test_recreated_bucket_starts_empty() -> None:
    story = long_history()
    story.tell(Snap(what="stream", data={"name": "KV_CFG", "gone": True}))
    assert mentions(summary(kv, story.state), "CFG", 2)
    story.seq = 0
    story.snap()
    assert (story.bucket.keys, story.bucket.rev) == ({}, 0)
    assert mentions(summary(kv, story.state), "CFG")


def test_a_key_is_not_current_after_writes_that_were_only_counted() -> None:
    story = Story()
    story.write("a", b"old")
    story.tell(Store(stream="KV_CFG", seq=500, count=499))
    bucket, story.seq = story.bucket, 500
    assert not bucket.is_current(bucket.keys["a"]) and "old" not in summary(kv, story.state)
    assert [row[3] for row in kv.table(story.state).rows if row[0] == "a" and not row[1]] == ["unknown"]
    story.write("b", b"new")
    assert (bucket.is_current(bucket.keys["b"]), bucket.count_keys()) == (True, (1, False))
    story.snap(num_subjects=120, first_seq=1)
    assert bucket.count_keys() == (120, True)
    check(kv, story.state)


def test_a_revision_without_a_subject_is_no_key() -> None:
    story = Story()
    story.write("a")
    story.tell(Store(stream="KV_CFG", seq=2))
    story.tell(Store(stream="KV_CFG", code=10077, count=30, client="shop"))
    assert (list(story.bucket.keys), story.bucket.refused) == (["a"], 30)


def test_an_expired_key_is_not_counted() -> None:
    story = Story()
    story.write("a")
    story.write("b")
    story.tell(Drop(stream="KV_CFG", seq=1, why="max_age"))
    assert story.bucket.count_keys() == (1, True)


def test_legend_counts_the_marks() -> None:
    story = Story(history=2)
    for _ in range(3):
        story.write("a")
    story.delete("b")
    story.update("a", b"1", 1)
    story.tell(Drop(stream="KV_CFG", seq=1, why="max_msgs_per_subject"))
    assert [item.count for item in check(kv, story.state).legend] == [2, 1, 1, 1]


def test_buttons_run_quoted_commands() -> None:
    story = Story()
    story.write("it's", b"7")
    lines = [a.line for a in kv.draw(story.state).controls]
    assert lines == [
        "nats kv put CFG 'it'\"'\"'s' 8",
        "nats kv del CFG 'it'\"'\"'s' -f",
        "nats kv purge CFG 'it'\"'\"'s' -f",
        "nats kv watch CFG",
    ]


def test_marks_have_the_keys_of_the_stream_view() -> None:
    story = Story()
    story.write("a", b"blue")
    mark = next(m for m in walk(kv.draw(story.state).marks) if m.key == "msg/KV_CFG/1")
    assert isinstance(mark, Group)
    assert mark.state == {"revision": 1, "op": "put", "kept": True, "value": "blue"}
    assert mentions(mark.title, 1, "a", "blue", "shop")
    check(kv, story.state)


def test_state_stays_small() -> None:
    story = Story(history=64)
    for i in range(2 * MAX_ENTRIES):
        story.write(f"k{i % 700}", b"v" * 500)
        if i % 10 == 0:
            story.update("k1", b"x", last=1)
            story.watch(f"c{i}", consumer=f"w{i}")
    bucket = story.bucket
    assert len(bucket.key_by_revision) <= MAX_ENTRIES
    assert sum(len(k.entries) for k in bucket.keys.values()) == len(bucket.key_by_revision)
    assert len(bucket.tries) <= MAX_TRIES and len(bucket.watchers) <= MAX_WATCHERS
    assert len(story.state.inboxes) <= MAX_INBOXES
    assert bucket.refused == MAX_ENTRIES // 5
    assert sum(k.kept for k in bucket.keys.values()) == story.seq
    short = Story(history=1)
    for _ in range(500):
        short.write("a")
    assert len(short.bucket.keys["a"].entries) == 1 + MAX_REMOVED
    assert short.bucket.keys["a"].written == 500
    check(kv, story.state)


def test_parsing_of_ttls_values_and_keys() -> None:
    assert [parse_ttl(s) for s in ("90", "1m30s", "1.5s", "250ms", "Never", "")] == [90, 90, 1, 0, -1, 0]
    assert preview_payload(b"\x00\x01\x02\xff", 4) == "4 bytes"
    assert preview_payload("é".encode() * 200, 400).endswith("…")
    assert preview_payload(b"a\nb", 3) == "a b"
    assert key_of("$KV.CFG.a.b=/c") == "a.b=/c"


@seeded(30)
@given(st.lists(st.tuples(st.integers(0, 7), st.integers(0, 3), st.integers(0, 12)), max_size=40))
def test_random_events_give_a_valid_picture(steps: list[tuple[int, int, int]]) -> None:
    story = Story(history=3, ttl=20, marker=1)
    for what, which, number in steps:
        key = "abcd"[which]
        match what:
            case 0 | 1:
                story.write(key, b"v" * number)
            case 2:
                story.delete(key)
            case 3:
                story.purge(key)
            case 4:
                story.update(key, b"cas", last=number)
            case 5:
                story.watch(f"w{which}", consumer=f"c{which}")
            case 6:
                story.told(f"w{which}", min(number, story.seq), consumer=f"c{which}")
            case _:
                story.tell(Drop(stream="KV_CFG", seq=number, last=number + which, why="max_age"))
    check(kv, story.state)
    for name in story.bucket.keys.values():
        assert name.kept <= 3


# --- real buckets -----------------------------------------------------------------------------


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab.up(servers=1) as up:
        yield up


def until(lab: Lab, of: str, holds: Callable[[State], object], timeout: float = TIMEOUT) -> State:
    """Wait until `holds` is true of the view state, check the picture and return the state."""
    ends = time.monotonic() + timeout
    while True:
        lab.settle()
        state = lab.view("kv", of).state
        with contextlib.suppress(KeyError, IndexError, AttributeError):
            if holds(state):
                check(kv, state)
                return state  # type: ignore[no-any-return]
        assert time.monotonic() < ends, f"not within {timeout} s: {kv.table(state).text()}"
        time.sleep(0.02)


async def bucket_of(lab: Lab, name: str, **config: Any) -> Any:
    client = await lab.client("shop")
    return await client.jetstream().create_key_value(KeyValueConfig(bucket=name, **config))


def test_real_history_delete_and_purge(lab: Lab) -> None:
    async def go() -> None:
        bucket = await bucket_of(lab, "REAL", history=3)
        for i in range(5):
            await bucket.put("a", b"%d" % i)
        await bucket.put("svc.shop/eu=1", b"on")
        await bucket.delete("svc.shop/eu=1")
        await bucket.put("b", b"x")
        await bucket.purge("b")

    lab.run_coroutine(go())
    state = until(lab, "REAL", lambda s: s.buckets["REAL"].history == 3 and s.buckets["REAL"].messages == 6)
    keys = state.buckets["REAL"].keys
    assert (keys["a"].kept, keys["a"].value, [e.why for e in keys["a"].entries][:2]) == (
        3,
        "4",
        ["history"] * 2,
    )
    assert [e.op for e in keys["svc.shop/eu=1"].entries] == ["put", "del"]
    assert (keys["b"].kept, keys["b"].value, keys["b"].entries[0].why) == (1, None, "purged")
    assert {e.client for e in keys["a"].entries} == {"shop"}
    # The view and the server agree on the number of stored revisions.
    assert sum(k.kept for k in keys.values()) == state.buckets["REAL"].messages


def test_real_conditional_writes(lab: Lab) -> None:
    async def go() -> int:
        bucket = await bucket_of(lab, "CAS", history=5)
        first = await bucket.create("a", b"1")
        await bucket.update("a", b"2", last=first)
        with pytest.raises(KeyWrongLastSequenceError):
            await bucket.update("a", b"3", last=first)
        with pytest.raises(KeyWrongLastSequenceError):
            await bucket.create("a", b"4")
        return int(first)

    first = lab.run_coroutine(go())
    state = until(lab, "CAS", lambda s: len(s.buckets["CAS"].tries) == 4)
    tries = state.buckets["CAS"].tries
    assert [(t.expected, t.ok) for t in tries] == [(0, True), (first, True), (first, False), (0, False)]
    assert [t.actual for t in tries[2:]] == [first + 1] * 2
    assert state.buckets["CAS"].keys["a"].value == "2"


@pytest.mark.slow
def test_real_expiry_leaves_a_marker(lab: Lab) -> None:
    async def go() -> None:
        js = (await lab.client("shop")).jetstream()
        await bucket_of(lab, "TTL", history=2)
        info = await js.stream_info("KV_TTL")
        await js.update_stream(info.config.evolve(allow_msg_ttl=True, subject_delete_marker_ttl=60.0))
        await js.publish("$KV.TTL.lock", b"w1", headers={"Nats-TTL": "1s"})
        await js.update_stream(info.config.evolve(allow_msg_ttl=True, subject_delete_marker_ttl=1.0))
        await js.publish("$KV.TTL.lease", b"w1", headers={"Nats-TTL": "1s"})

    lab.run_coroutine(go())
    state = until(
        lab, "TTL", lambda s: [e.op for e in s.buckets["TTL"].keys["lease"].entries] == ["put", "marker"]
    )
    keys = state.buckets["TTL"].keys
    assert keys["lease"].entries[0].why == "expired"
    assert keys["lease"].entries[1].value == "MaxAge"
    # The marker TTL was longer than this key's TTL when it was written, so the server raised the key's TTL.
    assert keys["lock"].value == "w1"
    assert effective_ttl(state.buckets["TTL"], keys["lock"].entries[0]) == 60


def test_real_watcher_starts_and_stops(lab: Lab) -> None:
    async def begin() -> Any:
        bucket = await bucket_of(lab, "EYES", history=1)
        await bucket.put("a", b"1")
        await bucket.put("b", b"1")
        client = await lab.client("dash")
        return await (await client.jetstream().key_value("EYES")).watchall()

    async def put(key: str) -> None:
        client = await lab.client("shop")
        await (await client.jetstream().key_value("EYES")).put(key, b"2")

    watch = lab.run_coroutine(begin())
    until(lab, "EYES", lambda s: [w.done for w in s.buckets["EYES"].watchers.values()] == [2])
    lab.run_coroutine(put("a"))
    state = until(lab, "EYES", lambda s: [w.rev for w in s.buckets["EYES"].watchers.values()] == [3])
    (watcher,) = state.buckets["EYES"].watchers.values()
    assert (watcher.client, watcher.pattern, watcher.done, watcher.gone) == ("dash", "", 2, math.inf)
    lab.run_coroutine(watch.stop())
    until(lab, "EYES", lambda s: all(w.gone < math.inf for w in s.buckets["EYES"].watchers.values()))


def test_real_bucket_with_1000_keys_is_deleted(lab: Lab) -> None:
    async def go() -> None:
        bucket = await bucket_of(lab, "MANY", history=1)
        for start in range(0, 1000, 100):
            await asyncio.gather(*(bucket.put(f"user.{i}", b"%d" % i) for i in range(start, start + 100)))

    async def end() -> None:
        await (await lab.client("shop")).jetstream().delete_key_value("MANY")

    lab.run_coroutine(go())
    state = until(lab, "MANY", lambda s: s.buckets["MANY"].count_keys() == (1000, True))
    assert state.buckets["MANY"].messages == 1000
    lab.run_coroutine(end())
    state = until(lab, "MANY", lambda s: s.buckets["MANY"].gone < math.inf)
    assert mentions(kv.describe(state)[0], "MANY", "deleted")


def test_revision_axis_has_a_caption_left_of_its_first_number() -> None:
    story = Story()
    story.write("color")
    marks = {mark.key: mark for mark in check(kv, story.state).marks}
    caption, number = marks["head/CFG/revision"], marks["column/CFG/1"]
    assert isinstance(caption, Text) and isinstance(number, Text)
    assert caption.y == number.y and caption.x < number.x


def test_watcher_status_is_not_clipped_in_a_narrow_picture() -> None:
    story = Story()
    story.write("color")
    story.watch("web", pending=1)
    story.told("web", 1)
    story.state.width = NARROW
    assert not any("…" in text for text in texts(kv.draw(story.state)))


def test_simple_level_shows_only_active_watchers() -> None:
    story = Story()
    story.watch("dash")
    assert "watch/CFG/w" in simple_marks(kv, story.state)
    story.tell(Sub(client="dash", sid=1, subject="_INBOX.dash", state="closed"))
    assert "watch/CFG/w" not in simple_marks(kv, story.state)


def test_legend_counts_a_revision_that_is_reported_again_once() -> None:
    story = Story(history=1)
    for _ in range(MAX_REMOVED + 5):
        story.write("a")
    story.snap(history=1, messages=1, first_seq=story.seq)
    story.tell(Store(stream="KV_CFG", subject="$KV.CFG.a", seq=1))
    assert [item.count for item in kv.draw(story.state).legend] == [1, MAX_REMOVED + 4]


def test_rejection_in_the_headline_is_drawn_although_a_later_write_was_accepted(lab: Lab) -> None:
    async def go() -> None:
        bucket = await bucket_of(lab, "FENCE", history=5)
        await bucket.update("job", b"second", last=await bucket.create("job", b"first"))
        with pytest.raises(KeyWrongLastSequenceError):
            await bucket.update("job", b"stale", last=1)
        await bucket.update("job", b"third", last=2)
        await bucket.create("other", b"first")

    lab.run_coroutine(go())
    until(lab, "FENCE", lambda s: len(s.buckets["FENCE"].tries) == 5)
    player = Player(lab.tape, "kv", ("FENCE",))
    scene, step = (player.scene(lab.tape.head, detail=False, mode=mode) for mode in ("live", "replay"))
    assert mentions(scene.headline, "rejected")
    assert keyed(scene)["try/FENCE/job"].state == {"expected": 1, "ok": False}
    assert keyed(scene)["try/FENCE/other"].state["ok"] and keyed(step)["try/FENCE/job"].state["ok"]
