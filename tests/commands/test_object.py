"""Object store commands on a real server."""

from __future__ import annotations

import hashlib
import os
import shlex
from pathlib import Path

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError
from natslab.runtime.lab import Lab
from natslab.tape import event
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT


@pytest.fixture(autouse=True)
def empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


class TestStores:
    def test_add_edit_list_and_remove(self, go: Bench, snapshot) -> None:
        made = go("obj add FILES --description pictures --ttl 1h --storage memory --max-bucket-size 10MB")
        assert_message(repr(made), snapshot, "FILES")
        assert (made.description, made.ttl, made.max_bytes) == ("pictures", 3600 * 10**9, 10 * 2**20)
        config = made.stream.config
        assert config.name == "OBJ_FILES" and config.subjects == ["$O.FILES.C.>", "$O.FILES.M.>"]
        assert config.allow_rollup_hdrs and config.discard == "new" and config.storage == "memory"
        change = go("obj edit FILES --ttl 2h --compress")
        assert change.diff == {"compression": (False, True), "ttl": (3600 * 10**9, 7200 * 10**9)}
        assert "Object Store Bucket FILES" in repr(go("obj info"))
        with raises(JetStreamError, snapshot):
            go("obj add FILES")
        assert go("%%nats obj add MORE", "ttl: 1h\ndescription: of the body").description == "of the body"
        assert repr(go("obj ls -n")) == "FILES\nMORE"
        assert [r[:2] for r in go("obj ls").rows] == [["FILES", "pictures"], ["MORE", "of the body"]]
        with raises(CommandError, snapshot, "FILES"):
            go("obj del FILES")
        assert_message(repr(go("obj rm FILES -f")), snapshot, "FILES")
        with raises(ClientError, snapshot, "FILES"):
            go("obj ls FILES")

    def test_sealed_store_is_read_only(self, go: Bench, tmp_path: Path, snapshot) -> None:
        go("obj add FILES")
        go("%%nats obj put FILES --name a", "x")
        with raises(CommandError, snapshot):
            go("obj seal FILES")
        sealed = go("obj seal FILES -f")
        assert sealed.sealed
        assert_message(sealed.title, snapshot, "FILES", "sealed")
        with pytest.raises(JetStreamError):
            go("%%nats obj put FILES --name b", "x")
        go("obj get FILES a")
        assert (tmp_path / "a").read_text() == "x"


class TestObjects:
    def test_large_file_round_trip(self, go: Bench, lab: Lab, tmp_path: Path, snapshot) -> None:
        data = os.urandom(5 * 2**20 + 7)
        (tmp_path / "in.bin").write_bytes(data)
        go("obj add LARGE")
        put = go("obj put LARGE in.bin --description 'all of it' -H Kind:random")
        assert (put.size, put.chunks) == (len(data), 41)
        assert_message(put, snapshot, hashlib.sha256(data).hexdigest(), volatile=["[0-9a-f]{64}"])
        got = go("obj get LARGE in.bin -O out.bin")
        assert_message(repr(got), snapshot, "5.0", 41, "out.bin")
        assert got.path.read_bytes() == data
        assert sorted(p.name for p in tmp_path.iterdir()) == ["in.bin", "out.bin"]
        lab.settle()
        told = [e for e in lab.tape.between(0, lab.tape.head) if isinstance(e, event.Store) and e.client]
        assert sum(e.count for e in told if e.stream == "OBJ_LARGE") == 42

    def test_objects_interoperate_with_nats_py(self, go: Bench, lab: Lab, tmp_path: Path) -> None:
        go("obj add FILES")
        go("%%nats obj put FILES --name 'a b/ü.txt' --chunk-size 3", "twelve chars")

        async def other() -> tuple[bytes, int]:
            store = await (await lab.client("other")).jetstream().object_store("FILES")
            await store.put("theirs", b"y" * 300_000)
            found = await store.get("a b/ü.txt")
            assert found.data is not None
            return found.data, found.info.chunks

        assert lab.run_coroutine(other()) == (b"twelve chars", 4)
        assert go("obj info FILES theirs").chunks == 3
        assert go("obj get FILES theirs").path.read_bytes() == b"y" * 300_000

    def test_replacing_and_deleting(self, go: Bench, tmp_path: Path, snapshot) -> None:
        go("obj add FILES")
        go("%%nats obj put FILES --name a", "first")
        with raises(CommandError, snapshot, "FILES", 5):
            go("%%nats obj put FILES --name a", "second")
        go("%%nats obj put FILES --name a -f", "second")
        assert go("obj info FILES").values == 2  # the chunks of the first are gone
        go("obj get FILES a")
        with raises(CommandError, snapshot):
            go("obj get FILES a")
        go("obj get FILES a -f")
        assert (tmp_path / "a").read_text() == "second"
        with raises(CommandError, snapshot, "FILES"):
            go("obj del FILES a")
        assert repr(go("obj del FILES a -f")) == "Removed FILES > a"
        for line in ("obj get FILES a", "obj info FILES a", "obj rm FILES a -f"):
            with raises(ClientError, snapshot, "FILES"):
                go(line)
        assert_message(repr(go("obj ls FILES")), snapshot)
        go("%%nats obj put FILES --name a", "third")
        assert go("obj get FILES a -f").size == 5

    def test_ls_shows_names_and_sizes(self, go: Bench) -> None:
        go("obj add FILES")
        for name, text in (("b", "two"), ("a", "")):
            (Path() / name).write_text(text)
            go(f"obj put FILES {name}")
        assert repr(go("obj ls FILES -n")) == "a\nb"
        table = go("obj ls FILES")
        assert table.rows == [["a", "0 B"], ["b", "3 B"]]
        assert [(o.name, o.size, o.chunks) for o in table] == [("a", 0, 0), ("b", 3, 1)]
        assert go("obj get FILES a -O empty").path.read_bytes() == b""

    def test_corrupt_object_is_not_written(self, go: Bench, tmp_path: Path, snapshot) -> None:
        go("obj add FILES")
        go("%%nats obj put FILES --name a --chunk-size 4", "twelve chars")
        chunks = go('req $JS.API.STREAM.INFO.OBJ_FILES \'{"subjects_filter": "$O.FILES.C.>"}\'').value
        (subject,) = chunks["state"]["subjects"]
        go(f"pub {subject} more -J")
        with raises(ClientError, snapshot, 16, 12):
            go("obj get FILES a")
        go(f'req $JS.API.STREAM.PURGE.OBJ_FILES \'{{"filter": "{subject}"}}\'')
        go(f"pub {subject} 'TWELVE CHARS' -J")
        with raises(ClientError, snapshot):
            go("obj get FILES a")
        assert list(tmp_path.iterdir()) == []

    def test_get_never_writes_outside_the_target_folder(self, go: Bench, tmp_path: Path, snapshot) -> None:
        inside = tmp_path / "inside"
        inside.mkdir()
        os.chdir(inside)
        go("obj add FILES")
        for name in ("../up.txt", "/etc/absolute.txt", "..\\windows.txt", "deep/er/x.txt"):
            go(f"%%nats obj put FILES --name {shlex.quote(name)}", name)
            got = go(f"obj get FILES {shlex.quote(name)}")
            assert got.path.resolve().parent == inside
            assert got.path.read_text() == name
        for name in ("..", "a/..", "a/"):
            go(f"%%nats obj put FILES --name {name}", "x")
            with raises(CommandError, snapshot) as caught:
                go(f"obj get FILES {name}")
            assert "--output" in caught.value.hint
        (inside / "link").symlink_to(tmp_path / "outside.txt")
        go("%%nats obj put FILES --name link", "x")
        with raises(CommandError, snapshot, "link"):
            go("obj get FILES link")
        go("obj get FILES link -f")
        assert not (tmp_path / "outside.txt").exists()
        assert sorted(p.name for p in tmp_path.iterdir()) == ["inside"]
        folder = tmp_path / "folder"
        folder.mkdir()
        assert go(f"obj get FILES ../up.txt -O {folder}").path == folder / "up.txt"
        with raises(CommandError, snapshot):
            go("obj get FILES link -O no/such/folder")

    @cases(
        "line, body, facts",
        [
            ("obj put FILES", None),
            ("obj put FILES missing.txt", None, "missing.txt"),
            ("obj put FILES .", None),
            ("obj put FILES", "text"),
            ("obj put FILES a --name b", "text"),
            ("obj put FILES --name ''", "text"),
            ("obj put FILES --name a --chunk-size 0", "text", "--chunk-size"),
            ("obj put FILES --name a -H nonsense", "text", "nonsense"),
            ("obj add 'a b'", None, "a b"),
            ("obj add X --ttl never", None, "--ttl", "never"),
            ("obj add X --history 3", None, "--history"),
        ],
    )
    def test_invalid_arguments_are_refused(
        self, go: Bench, line: str, body: str | None, facts, snapshot
    ) -> None:
        go("obj add FILES")
        with raises(CommandError, snapshot, *facts) as caught:
            go(line, body)
        assert caught.value.hint

    def test_rejected_put_leaves_no_chunks(self, go: Bench) -> None:
        go("obj add SMALL --max-bucket-size 1KB")
        with pytest.raises(JetStreamError):
            go("%%nats obj put SMALL --name a --chunk-size 100", "x" * 2000)
        assert go("obj info SMALL").values == 0  # the chunks that were stored have been removed
        with pytest.raises(ClientError, match="max_payload"):
            go("%%nats obj put SMALL --name a --chunk-size 2MB", "x" * 2**21)

    def test_watch_reports_puts_and_deletes(self, go: Bench, snapshot) -> None:
        go("obj add FILES")
        go("%%nats obj put FILES --name a", "text")
        h = go("obj watch FILES --count 3 --as watcher")
        go("%%nats obj put FILES --name b", "x")
        go("obj del FILES a -f")
        h.wait(TIMEOUT)
        assert_message(repr(h), snapshot)
        assert [(e.name, e.deleted) for e in h.entries] == [("a", False), ("b", False), ("a", True)]
