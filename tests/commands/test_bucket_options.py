"""Less common flags and failures of key-value buckets, object stores and counters."""

import base64
import datetime
import io
import json
import sys

import pytest

from natslab import frontend
from natslab.clients import keyvalue
from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import refusal
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions


def stream_config(go, name):
    return go.api(f"STREAM.INFO.{name}")["config"]


class TestKeyValue:
    def test_flags_reach_the_stream(self, go, snapshot):
        bucket = go(
            "kv add B --storage m --metadata a:b --tags ssd --republish-source '$KV.B.>' "
            "--republish-destination 'out.>' --republish-headers --max-bucket-size 1MB"
        )
        config = stream_config(go, "KV_B")
        assert config["republish"] == {"src": "$KV.B.>", "dest": "out.>", "headers_only": True}
        assert (config["storage"], config["placement"], config["metadata"]["a"]) == (
            "memory",
            {"tags": ["ssd"]},
            "b",
        )
        assert_message(bucket, snapshot, "out.>")

    def test_marker_ttl_allows_keys_with_a_ttl(self, go):
        config = json.loads(go("kv add B --marker-ttl 1m --explain").bytes[1])
        assert (config["allow_msg_ttl"], config["subject_delete_marker_ttl"]) == (True, 60 * 10**9)

    def test_mirror_in_another_domain(self, go):
        go("kv add COPY --mirror B --mirror-domain hub")
        mirror = stream_config(go, "KV_COPY")["mirror"]
        assert (mirror["name"], mirror["external"]["api"]) == ("KV_B", "$JS.hub.API")

    def test_no_mirror_makes_the_bucket_independent(self, go):
        go("kv add B")
        go("kv add COPY --mirror B")
        go("kv edit COPY --no-mirror")
        go("kv put COPY k v")
        assert "mirror" not in stream_config(go, "KV_COPY")
        assert (go("kv ls COPY").keys, go("kv ls B").keys) == (["k"], [])

    def test_long_value_is_shortened_only_for_display(self, go):
        go("kv add B")
        go(f"kv put B k {'x' * 20_000}")
        value = go("kv get B k --raw")
        assert (len(repr(value)), len(value.raw_bytes())) == (10_000, 20_000)

    def test_compact_removes_old_delete_markers(self, go, monkeypatch):
        monkeypatch.setattr(keyvalue, "_MARKER_RETENTION", datetime.timedelta(0))
        go("kv add B")
        go("kv put B k v")
        go("kv del B k -f")
        go("kv compact B -f")
        assert go("kv info B").values == 0

    def test_watch_starts_at_a_revision(self, go):
        go("kv add B")
        for key in "abc":
            go(f"kv put B {key} v")
        assert [entry.key for entry in go("kv watch B --revision 2 --count 2 --wait 5s").entries] == [
            "b",
            "c",
        ]

    @cases("line, facts", [("kv update B k 12345678901 0", 11, 52, 10), ("kv create B k 1", 1, 52, 10)])
    def test_headers_count_towards_the_value_size(self, go, line, facts, snapshot):
        go("kv add B --max-value-size 10")
        with raises(JetStreamError, snapshot, 10054, *facts):
            go(line)

    def test_purge_with_a_ttl_needs_markers(self, go, snapshot):
        go("kv add B")
        with raises(JetStreamError, snapshot, 10166, "--marker-ttl"):
            go("kv purge B k -f --ttl 5s")

    def test_trace_of_a_read_without_direct_get_uses_the_stream_api(self, go):
        go("kv add B --history 2")
        go("kv put B k v")
        assert any("DIRECT.GET" in line for line in go("kv get B k --revision 1 --trace").wire)
        go("stream edit KV_B --no-allow-direct")
        go("pub $KV.B.h x -J -H Name:value")
        assert go("kv get B h").entry.headers == {"Name": "value"}
        assert go("kv ls B").keys == ["h", "k"]


class TestObjectStore:
    @pytest.fixture(autouse=True)
    def store(self, go, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        go("obj add FILES")

    @pytest.fixture
    def terminal(self, monkeypatch):
        """Commands run as in a terminal whose standard input holds "piped"."""
        monkeypatch.setattr(frontend, "_active", frontend.Frontend(streams_output=True))
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"piped")))

    def add_link(self, go, link):
        description = json.dumps({"name": "link", "bucket": "FILES", "nuid": "x", "options": {"link": link}})
        go(f"pub $O.FILES.M.{base64.urlsafe_b64encode(b'link').decode()} -J --no-templates", description)

    def test_put_reads_standard_input(self, go, terminal, snapshot):
        with raises(CommandError, snapshot, "--name"):
            go("obj put FILES")
        assert go("obj put FILES --name a --chunk-size 2").chunks == 3
        assert go("obj get FILES a").path.read_bytes() == b"piped"

    def test_get_follows_a_link_to_an_object(self, go):
        go("obj add OTHER")
        go("obj put OTHER --name real", "content")
        self.add_link(go, {"bucket": "OTHER", "name": "real"})
        saved = go("obj get FILES link")
        assert (saved.path.name, saved.path.read_text()) == ("link", "content")

    def test_link_to_a_store_is_refused(self, go, snapshot):
        self.add_link(go, {"bucket": "OTHER"})
        with raises(ClientError, snapshot, "%js object ls OTHER"):
            go("obj get FILES link")

    def test_info_needs_a_name_unless_there_is_one_store(self, go, snapshot):
        go("obj add OTHER")
        with raises(CommandError, snapshot, "FILES", "OTHER"):
            go("obj info")

    def test_watch_ends_when_the_store_is_removed(self, go, snapshot):
        watch = go("obj watch FILES")
        go("obj rm FILES -f")
        assert_message(watch.wait(TIMEOUT).why, snapshot, "FILES")


class TestCounter:
    def test_list_without_a_counter_stream(self, go, snapshot):
        assert_message(refusal("counter ls"), snapshot, "--allow-counter")

    def test_pattern_in_several_streams_needs_a_name(self, go, snapshot):
        for name in "AB":
            go(f"stream add {name} --subjects c.{name} --allow-counter")
        with raises(CommandError, snapshot, "--stream A"):
            go("counter ls 'c.*'")
        assert mentions(go("counter incr c.A 2 --trace").wire, "c.A")
