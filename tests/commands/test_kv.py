"""Key-value commands on a real server."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable

import click
import pytest

from natslab.clients import direct_get
from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.keyvalue import KeyValue
from natslab.commands import parse
from natslab.commands.catalogue import load_all
from natslab.commands.common import registry
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from natslab.tape import event
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

load_all()
VERBS = {" ".join(path): verb for path, verb in registry.NATS.walk()}


class TestBuckets:
    def test_add_creates_the_backing_stream(self, go: Bench, snapshot) -> None:
        made = go("kv add CFG --history 5 --ttl 1h --marker-ttl 1m --max-value-size 1KB --storage memory")
        assert_message(repr(made).splitlines()[0], snapshot, "CFG")
        assert (made.bucket, made.history, made.ttl, made.max_value_size) == ("CFG", 5, 3600 * 10**9, 1024)
        config = made.stream.config
        assert config.name == "KV_CFG" and config.subjects == ["$KV.CFG.>"]
        assert (
            config.allow_rollup_hdrs and config.deny_delete and config.allow_direct and config.allow_msg_ttl
        )
        assert config.discard == "new" and config.storage == "memory"
        again = go("kv add CFG --history 5 --ttl 1h --marker-ttl 1m --max-value-size 1KB --storage memory")
        assert again.history == 5
        with raises(JetStreamError, snapshot) as caught:
            go("kv add CFG --history 6")
        assert caught.value.code == 10058 and "kv edit CFG" in caught.value.hint

    def test_republish_source_defaults_to_all_subjects(self, go: Bench) -> None:
        go("kv add {S} --republish-destination '{s}.>'")
        config = go("js stream info KV_{S}").config
        assert config.republish.src == ">"  # the same default as the nats CLI

    def test_add_reads_config_from_the_cell_body(self, go: Bench, snapshot) -> None:
        body = "history: 3\nmax_bytes: 1MB\nstorage: memory\n"
        made = go("%%nats kv add CFG --ttl 2h", body)
        with raises(CommandError, snapshot, 3, 4):
            go("%%nats kv add CFG --history 4", body)
        assert (made.history, made.ttl, made.max_bytes, made.storage) == (3, 7200 * 10**9, 2**20, "memory")
        with raises(CommandError, snapshot, "histroy") as caught:
            go("%%nats kv add OTHER", "histroy: 3")
        assert mentions(caught.value.hint, "history")
        with raises(CommandError, snapshot, "OTHER", "CFG"):
            go("%%nats kv add OTHER", '{"bucket": "CFG"}')

    def test_edit_changes_only_the_given_fields(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 5 --description old")
        change = go("kv edit CFG --history 7 --ttl 1h --compress")
        assert_message(repr(change), snapshot)
        assert go("kv info CFG").description == "old"
        assert_message(repr(go("kv edit CFG --history 7")), snapshot, "CFG")
        assert go("%%nats kv edit CFG", "history: 2").diff == {"history": (7, 2)}

    def test_edit_that_drops_values_needs_force(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 5")
        for value in "abcd":
            go(f"kv put CFG k {value}")
        with pytest.raises(CommandError) as caught:
            go("kv edit CFG --history 1")
        assert_message(caught.value, snapshot, 3, 4, "max_msgs_per_subject", 1, "CFG")
        assert len(go("kv history CFG k")) == 4 and go("kv info CFG").history == 5
        go("kv edit CFG --history 1 -f")
        assert len(go("kv history CFG k")) == 1

    def test_lists_and_info(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("kv ls")), snapshot)
        with raises(CommandError, snapshot):
            go("kv info")
        go("kv add B --description 'two words'")
        assert "Key-Value Store Bucket B" in repr(go("kv info"))
        go("kv add A")
        go("kv put A k v")
        assert repr(go("kv ls --names")) == "A\nB"
        table = go("kv ls")
        assert table.columns == ["Bucket", "Description", "Size", "Values"]
        assert [(r[0], r[1], r[3]) for r in table.rows] == [("A", "", "1"), ("B", "two words", "0")]
        with raises(CommandError, snapshot):
            go("kv status")

    def test_rm_needs_force(self, go: Bench, snapshot) -> None:
        go("kv add CFG")
        go("kv put CFG a 1")
        go("kv put CFG b 1")
        go("kv del CFG b -f")
        with raises(CommandError, snapshot, "CFG", 1) as caught:
            go("kv rm CFG")
        assert "%js kv del CFG -f" in caught.value.hint
        assert_message(repr(go("kv rm CFG -f")), snapshot, "CFG")
        with raises(ClientError, snapshot, "CFG"):
            go("kv get CFG a")

    def test_source_and_mirror_buckets_get_the_values(
        self, go: Bench, wait_for: Callable[..., float]
    ) -> None:
        go("kv add FROM")
        go("kv put FROM k v")
        go("kv add INTO --source FROM")
        go("kv add COPY --mirror FROM")
        wait_for(lambda: go("kv ls INTO").keys == ["k"] and go("kv ls COPY").keys == ["k"])
        assert go("kv get INTO k").value == b"v"
        assert go("kv get COPY k").value == b"v"
        assert go("kv put COPY k new").revision == 2  # goes to the origin
        wait_for(lambda: go("kv get COPY k").value == b"new")  # the mirror also answers for its origin
        assert go("kv get FROM k").value == b"new"
        assert "Mirror: FROM" in repr(go("kv info COPY"))

    @cases(
        "line, facts",
        [
            ("kv add 'a b'", "a b"),
            ("kv add a.b", "a.b"),
            ("kv add X --history 65", 64),
            ("kv add X --history 0", 1),
            ("kv add X --ttl soon", "--ttl", "soon"),
            ("kv add X --max-value-size big", "--max-value-size", "big"),
            "kv add X --mirror A --source B",
            ("kv add X --mirror-domain hub", "--mirror-domain"),
            "kv add X --republish-source a",
            ("kv add X --metadata nonsense", "nonsense"),
        ],
    )
    def test_invalid_add_arguments_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        with raises(CommandError, snapshot, *facts) as caught:
            go(line)
        assert caught.value.hint

    def test_replicas_without_a_cluster_are_refused(self, go: Bench, snapshot) -> None:
        with raises(JetStreamError, snapshot, "--replicas 1") as caught:
            go("kv add X --replicas 3")
        assert caught.value.code == 10074 and caught.value.hint


class TestKeys:
    def test_put_and_get_values_and_revisions(self, go: Bench, lab: Lab) -> None:
        go("kv add VALS --history 5")
        put = go("kv put VALS user.sue green")
        assert repr(put) == "VALS > user.sue revision: 1" and put.revision == 1
        go("%%nats kv put VALS user.sue", "  blue\n")
        got = go("kv get VALS user.sue")
        assert (got.value, got.revision, got.operation, got.key) == (b"  blue\n", 2, "PUT", "user.sue")
        assert repr(go("kv get VALS user.sue --revision 1")) == "VALS > user.sue revision: 1\n\ngreen"
        assert repr(go("kv get VALS user.sue --revision 1 --raw")) == "green"
        assert go("kv put VALS empty ''").revision == 3
        assert go("kv get VALS empty").value == b""
        lab.settle()
        told = [e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, event.Store) and e.client]
        assert [(e.subject, e.seq) for e in told if e.stream == "KV_VALS"][:2] == [
            ("$KV.VALS.user.sue", 1),
            ("$KV.VALS.user.sue", 2),
        ]

    def test_deleted_and_purged_keys_are_not_found(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 5")
        for key in ("deleted", "purged"):
            go(f"kv put CFG {key} x")
        assert go("kv del CFG deleted -f").operation == "DEL"
        assert_message(go("kv purge CFG purged -f"), snapshot, "CFG", "purged", 4)
        for key in ("deleted", "purged", "never"):
            with raises(ClientError, snapshot, key):
                go(f"kv get CFG {key}")
        assert go("kv ls CFG").keys == []
        assert [e.operation for e in go("kv history CFG deleted")] == ["PUT", "DEL"]
        assert [e.operation for e in go("kv history CFG purged")] == ["PURGE"]
        for key in ("deleted", "purged", "never"):
            assert go(f"kv create CFG {key} again").revision > 4
        assert go("kv ls CFG").keys == ["deleted", "never", "purged"]

    @pytest.mark.slow
    def test_key_expires_before_the_marker_ttl_without_history(self, go, wait_for, snapshot):
        go("kv add CFG --marker-ttl 1h")
        assert go("kv create CFG lock x --ttl 1s").notes == []
        wait_for(lambda: go("stream state KV_CFG").last_seq == 2)
        assert [e.operation for e in go("kv history CFG lock")] == ["EXPIRED"]
        with raises(ClientError, snapshot, "lock"):
            go("kv get CFG lock")
        assert go("kv ls CFG").keys == []
        assert go("kv create CFG lock again").revision == 3

    def test_compare_and_set(self, go: Bench, lab: Lab, snapshot) -> None:
        go("kv add CFG --history 5")
        assert go("kv update CFG a 1 0").revision == 1
        assert go("kv update CFG a 2 1").revision == 2
        with pytest.raises(JetStreamError) as caught:
            go("kv update CFG a 3 1")
        assert caught.value.code == 10071
        assert_message(caught.value, snapshot, 1, "CFG", 2, 10071)
        assert mentions(caught.value.hint, 2)
        with raises(JetStreamError, snapshot, "CFG"):
            go("kv update CFG b 3 1")
        with raises(JetStreamError, snapshot, "CFG", 2):
            go("kv create CFG a x")
        go("kv del CFG a -f")
        with raises(JetStreamError, snapshot, 3):
            go("kv update CFG a x 2")
        lab.settle()
        refused = [e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, event.Store) and e.code]
        assert refused and {e.code for e in refused} == {10071}

    def test_concurrent_compare_and_set_loses_no_increment(self, go: Bench, lab: Lab) -> None:
        go("kv add COUNT")

        async def increment() -> None:
            api = Api(await lab.client("counter"))
            kv = await KeyValue.open(api, "COUNT")
            while True:
                try:
                    last = await kv.last("n")
                    if last is None:
                        await kv.create("n", b"1")
                    else:
                        await kv.update("n", str(int(last.value) + 1).encode(), last.revision)
                    return
                except JetStreamError as e:
                    assert e.code == 10071  # noqa: PT017  # everything else fails the test

        async def all_of_them() -> None:
            await asyncio.gather(*(increment() for _ in range(30)))

        lab.run_coroutine(all_of_them())
        got = go("kv get COUNT n")
        assert (got.value, got.revision) == (b"30", 30)

    def test_history_and_revert(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 3")
        for value in "1234":
            go(f"kv put CFG a {value}")
        go("kv put CFG b x")
        table = go("kv history CFG a")
        assert_message(repr(table), snapshot)
        assert [e.value for e in table] == [b"2", b"3", b"4"]
        with raises(CommandError, snapshot, 2):
            go("kv revert CFG a 2")
        assert [e.value for e in go("kv revert CFG a 2 --force")] == [b"3", b"4", b"2"]
        with raises(ClientError, snapshot, 1, "CFG"):
            go("kv revert CFG a 1 --force")
        with raises(ClientError, snapshot, 5):
            go("kv get CFG a --revision 5")  # revision 5 belongs to key b
        with raises(ClientError, snapshot, "c"):
            go("kv history CFG c")
        go("kv add ONE")
        go("kv put ONE a 1")
        with raises(ClientError, snapshot):
            go("kv revert ONE a 1 --force")

    def test_ls_lists_and_filters_keys(self, go: Bench, snapshot) -> None:
        go("kv add CFG")
        assert_message(repr(go("kv ls CFG")), snapshot, "CFG")
        for key in ("b.2", "a.1", "b.1"):
            go(f"kv put CFG {key} 'value of {key}'")
        assert repr(go("kv ls CFG")) == "a.1\nb.1\nb.2"
        assert go("kv ls CFG 'b.*'").keys == ["b.1", "b.2"]
        assert_message(repr(go("kv ls CFG c")), snapshot, "CFG", "c")
        table = go("kv ls CFG -v --display-value")
        assert table.rows == [
            ["a.1", "2", "value of a.1"],
            ["b.1", "3", "value of b.1"],
            ["b.2", "1", "value of b.2"],
        ]
        assert go("kv ls CFG -v").columns == ["Key", "Revision"]

    @pytest.mark.parametrize(("history", "answers"), [(1, 1), (3, 2)])
    def test_listing_many_keys_needs_few_requests(
        self, go: Bench, lab: Lab, monkeypatch: pytest.MonkeyPatch, history: int, answers: int
    ) -> None:
        asked = []
        several = direct_get.StreamReader._get_batch
        monkeypatch.setattr(
            direct_get.StreamReader,
            "_get_batch",
            lambda self, body: asked.append(body) or several(self, body),
        )
        go(f"kv add MANY --history {history}")

        async def fill() -> None:
            js = (await lab.client("filler")).jetstream()
            for i in range(1500):
                await js.publish_async(f"$KV.MANY.k{i:04}", b"%d" % i)
            await js.publish_async_completed()

        lab.run_coroutine(fill())
        entries = list(go("kv ls MANY"))
        assert [(e.key, e.value) for e in entries] == [(f"k{i:04}", b"%d" % i) for i in range(1500)]
        assert len(asked) == answers  # each request costs the server as much as thousands of keys

    def test_values_larger_than_one_batch_are_paged(self, go: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(direct_get, "_MAX_BATCH_BYTES", 1000)
        go("kv add BIG --history 3")
        for i in range(12):
            go(f"kv put BIG k{i:02} {'x' * 600}")
        assert go("kv ls BIG").keys == [f"k{i:02}" for i in range(12)]
        for i in range(2):
            go(f"kv put BIG k00 {i}{'x' * 999}")
        assert [e.value[:1] for e in go("kv history BIG k00")] == [b"x", b"0", b"1"]

    def test_keys_are_read_from_a_mirror_stream(self, go: Bench, wait_for: Callable[..., float]) -> None:
        go("kv add CFG")
        go("kv put CFG colour blue")
        go("%%js stream add KV_COPY", "mirror: {name: KV_CFG}\nmirror_direct: true")
        wait_for(lambda: go("stream state KV_COPY").messages)
        assert go("kv ls COPY").keys == ["colour"]
        assert go("kv get COPY colour").value == b"blue"

    def test_bucket_created_by_nats_py_is_readable(self, go: Bench, lab: Lab, snapshot) -> None:
        """nats-py creates buckets without direct get."""

        async def create_bucket() -> None:
            kv = await (await lab.client("other")).jetstream().create_key_value(bucket="PY", history=3)
            for value in (b"1", b"2"):
                await kv.put("a", value)
            await kv.put("b", b"3")

        lab.run_coroutine(create_bucket())
        assert not go("kv info PY").stream.config.allow_direct
        assert [e.value for e in go("kv history PY a")] == [b"1", b"2"]
        assert go("kv ls PY").keys == ["a", "b"]
        assert go("kv get PY a --revision 1").value == b"1"
        with raises(ClientError, snapshot, "c"):
            go("kv get PY c")

    def test_wildcards_delete_and_purge_several_keys(self, go: Bench, snapshot) -> None:
        go("kv add {S} --history 3")
        for key in ("s.1", "s.2", "s.2", "t"):
            go(f"kv put {{S}} {key} x")
        with raises(CommandError, snapshot, 2):
            go("kv purge {S} 's.*'")
        assert_message(repr(go("kv del {S} 's.1.>' -f")), snapshot, 0, go.stream)
        assert_message(repr(go("kv purge {S} 's.*' -f")), snapshot, 2, go.stream)
        assert [e.operation for e in go("kv history {S} s.2").entries] == ["PURGE"]
        assert_message(repr(go("kv del {S} > -f")), snapshot, 1, go.stream)
        assert go("kv ls {S} --names").rows == []

    def test_compact_needs_force_and_keeps_live_keys(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 5")
        for value in "123":
            go(f"kv put CFG a {value}")
        go("kv put CFG b 1")
        go("kv del CFG a -f")
        with raises(CommandError, snapshot, "compact"):
            go("kv compact CFG")
        result = go("kv compact CFG -f")
        assert_message(repr(result), snapshot, 3, 1, "CFG")
        assert [e.operation for e in go("kv history CFG a")] == ["DEL"]
        assert go("kv get CFG b").value == b"1"

    @pytest.mark.slow
    @cases(
        "line, body, facts",
        [
            ("kv put CFG 'a b' x", None, "a b"),
            ("kv put CFG a..b x", None, "a..b"),
            ("kv put CFG .a x", None, ".a"),
            ("kv put CFG '' x", None),
            ("kv get CFG 'a.*'", None, "a.*"),
            ("kv watch CFG 'a*'", None, "a*"),
            ("kv watch CFG --history --updates", None, "--history", "--updates"),
            ("kv put CFG a", None),
            ("kv put CFG a x", "y"),
            ("kv create CFG a x --ttl 100ms", None, "--ttl"),
            ("kv update CFG a x first", None, "first"),
            ("kv del CFG a", None, "CFG"),
            ("kv purge CFG a", None, "CFG"),
            ("kv put 'no bucket' a x", None, "no bucket"),
        ],
    )
    def test_invalid_key_arguments_are_refused(
        self, go: Bench, line: str, body: str | None, facts, snapshot
    ) -> None:
        go("kv add CFG")
        with raises(CommandError, snapshot, *facts) as caught:
            go(line, body)
        assert caught.value.hint

    def test_key_ttl_needs_and_respects_marker_ttl(self, go: Bench, snapshot) -> None:
        go("kv add CFG")
        with raises(JetStreamError, snapshot) as caught:
            go("kv create CFG a x --ttl 5s")
        assert caught.value.code == 10166 and "--marker-ttl" in caught.value.hint
        go("kv edit CFG --marker-ttl 1m --history 2")
        made = go("kv create CFG a x --ttl 5s")
        assert go("kv get CFG a").entry.headers["Nats-TTL"] == "60"
        assert_message(made.notes, snapshot, "1m", "--marker-ttl")
        assert not go("kv create CFG b x --ttl 2m").notes

    def test_oversized_value_is_refused(self, go: Bench, snapshot) -> None:
        go("kv add CFG --max-value-size 10")
        with raises(JetStreamError, snapshot, 11, "CFG", 10) as caught:
            go("kv put CFG a 12345678901")
        assert caught.value.code == 10054

    def test_put_into_a_full_bucket_is_refused(self, go: Bench, snapshot) -> None:
        go("kv add CFG --max-bucket-size 200")
        with raises(JetStreamError, snapshot, "CFG", 200) as caught:
            go(f"kv put CFG a {'x' * 300}")
        assert caught.value.code == 10077 and "kv edit CFG --max-bucket-size" in caught.value.hint

    def test_trace_shows_requests_and_replies(self, go: Bench) -> None:
        go("kv add CFG")
        shown = repr(go("kv put CFG a x --trace"))
        assert ">>> $JS.API.STREAM.INFO.KV_CFG" in shown and ">>> $KV.CFG.a" in shown
        assert '<<< {"stream":"KV_CFG"' in shown


class TestWatch:
    def test_latest_values_then_every_change(self, go: Bench, snapshot) -> None:
        go("kv add CFG --history 5")
        go("kv put CFG a 1")
        go("kv put CFG a 2")
        h = go("kv watch CFG --count 4 --as watcher")
        h.wait(count=1)  # before the purge removes that value
        go("kv put CFG b x")
        go("kv del CFG b -f")
        go("kv purge CFG a -f")
        h.wait(TIMEOUT)
        assert_message(h, snapshot)
        assert [(e.key, e.value, e.revision, e.operation) for e in h.entries][:2] == [
            ("a", b"2", 2, "PUT"),
            ("b", b"x", 3, "PUT"),
        ]
        assert h.ended and len(h.messages) == 4
        assert h.entries[0].created.tzinfo is not None

    def test_bucket_removal_is_shown_in_the_output(
        self, go: Bench, wait_for: Callable[..., float], snapshot
    ) -> None:
        go("kv add GONE")
        go("kv put GONE a 1")
        handle = go("kv watch GONE --as gone")
        handle.wait(count=1)
        go("kv del GONE -f")
        wait_for(lambda: handle.ended)
        assert_message(repr(handle).splitlines()[0], snapshot, 1, "GONE")
        assert_message(handle.stop().why, snapshot, "GONE")

    def test_as_sets_the_watch_name(self, go: Bench) -> None:
        go("kv add CFG")
        assert go("kv watch CFG --as web").name == "web"

    def test_flags_select_the_start_and_the_entries(self, go: Bench, wait_for) -> None:
        go("kv add CFG --history 5")
        for value in "123":
            go(f"kv put CFG a {value}")
        go("kv del CFG a -f")
        go("kv put CFG b.c 5")

        def heard(flags: str) -> list[tuple[int, str]]:
            h = go(f"kv watch CFG {flags}")
            last = go("kv put CFG b.c end").revision
            wait_for(lambda: any(entry.revision == last for entry in h.entries))
            h.stop()
            return [(e.revision, e.operation) for e in h.entries]

        assert heard("--history") == [(1, "PUT"), (2, "PUT"), (3, "PUT"), (4, "DEL"), (5, "PUT"), (6, "PUT")]
        assert heard("--no-deletes --revision 3") == [(3, "PUT"), (5, "PUT"), (6, "PUT"), (7, "PUT")]
        assert heard("--updates") == [(8, "PUT")]
        assert heard("'b.*'") == [(8, "PUT"), (9, "PUT")]

    def test_wait_blocks_until_the_count_is_reached(self, go: Bench) -> None:
        go("kv add CFG")
        go("kv put CFG a 1")

        def write() -> None:  # once the watcher's consumer exists
            while not go("kv info CFG").stream.state.consumer_count:
                time.sleep(0.01)
            go("kv put CFG b 2")

        writer = threading.Thread(target=write)
        writer.start()
        h = go("kv watch CFG --count 2 --wait 10s")
        writer.join()
        assert [e.value for e in h.entries] == [b"1", b"2"] and h.ended

    def test_watch_ends_when_the_bucket_is_removed(self, go: Bench, snapshot) -> None:
        go("kv add CFG")
        h = go("kv watch CFG")
        go("kv del CFG -f")
        h.wait(TIMEOUT)
        assert_message(h.why, snapshot, "CFG")

    def test_stopped_watch_leaves_no_consumer(self, go: Bench) -> None:
        go("kv add CFG")
        go("kv watch CFG").stop()
        assert go("kv info CFG").stream.state.consumer_count == 0


@pytest.mark.parametrize("path", sorted(p for p in VERBS if p.split()[0] in ("kv", "object", "counter")))
def test_every_bucket_command_supports_explain(path: str) -> None:
    """`--explain` needs no lab and sends nothing."""
    words = {
        "BUCKET": "CFG", "KEY": "a", "VALUE": "1", "REVISION": "7", "SUBJECT": "hits", "FILE": "f",
    }  # fmt: skip
    needed = [a.name for a in VERBS[path].params if isinstance(a, click.Argument) and a.required]
    said = parse(f"{path} {' '.join(words[str(n).upper()] for n in needed)} --explain").run()
    assert said.why and said.bytes
    assert all(line.startswith(("PUB ", "HPUB ", "(for", "NATS", "{", "…")) or ": " in line or len(line) <= 9
               for line in said.bytes)  # fmt: skip


def test_explain_shows_cas_schedule_and_batch_headers() -> None:
    said = parse("kv update CFG a new 7 --explain").run()
    assert said.bytes[2:] == [
        "HPUB $KV.CFG.a _INBOX.… 52 55",
        "NATS/1.0",
        "Nats-Expected-Last-Subject-Sequence: 7",
        "",
        "new",
    ]
    assert (
        "Nats-Schedule: @every 2s"
        in parse("pub a x --schedule-every 2s --schedule-dest b --explain").run().bytes
    )
    assert "Nats-Batch-Commit: 1" in parse("pub a x --atomic --explain").run().bytes


@pytest.mark.parametrize("operation", ["SET", "PUT", "del", "EXPIRED"])
def test_unknown_operation_is_a_value(go, operation):
    go("kv add {S}")
    go("pub '$KV.{S}.tea' 5 -J -H KV-Operation:" + operation)
    assert go("kv get {S} tea").entry.value == b"5"
    assert go("server check kv --bucket {S} --key tea").exit_status == 0
