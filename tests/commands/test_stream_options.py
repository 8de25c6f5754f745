"""Less common flags of the stream commands, and how a stream's configuration is displayed."""

import json

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.errors import ClientError, CommandError
from tests.commands.programs import UPPER
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import refusal
from tests.kit.wording import mentions, stable


@pytest.fixture
def orders(go):
    """ORDERS with the messages m1 to m3, in memory so that its size is the same everywhere."""
    go("stream add ORDERS --subjects 'orders.>' --storage memory")
    go("pub orders.new 'm{{Count}}' --count 3 -J")


def test_info_shows_every_option(go, snapshot):
    go(
        "stream add S --subjects a,b --description demo --compression s2 --first-sequence 100 --tag ssd "
        "--cluster east --transform-source a --transform-destination x.a --republish-source b "
        "--republish-destination r.b --republish-headers --metadata team:shop --dupe-window 30s "
        "--subject-del-markers-ttl 5s --persist-mode async --limit-consumer-inactive 1m "
        "--limit-consumer-max-pending 17 --max-msgs 5 --max-bytes 1MB"
    )
    facts = ["demo", "s2", 100, "ssd", "east", "x.a", "r.b", "shop", "30s", "5s", "Async", "1m", 17]
    assert_message(go("stream info S"), snapshot, *facts)


def test_info_shows_mirrors_and_sources(go, orders, wait_for, snapshot):
    go(
        "stream add M --storage memory",
        "mirror: {name: ORDERS, filter_subject: orders.new, opt_start_seq: 2}",
    )
    sources = "sources: [{name: ORDERS, subject_transforms: [{src: 'orders.>', dest: 'all.>'}]}]"
    go("stream add ALL --storage memory", sources)
    wait_for(lambda: [go(f"stream state {name}").messages for name in ("M", "ALL")] == [2, 3])
    assert_message(go("stream info M"), snapshot, "ORDERS", "orders.new")
    assert_message(go("stream info ALL"), snapshot, "ORDERS", "all.>", volatile=[r"\d+ B"])
    assert go("stream find --sourced").names == ["ALL"]
    assert go("stream find --mirrored").names == ["M"]
    external = go("stream add FAR", "mirror: {name: X, external: {api: $JS.hub.API}}")
    assert mentions(external, "$JS.hub.API") and external.notes == []


def test_sealed_stream_is_shown_as_sealed(go, orders):
    assert not mentions(go("stream info ORDERS"), "Sealed")
    go("stream seal ORDERS -f")
    assert mentions(go("stream info ORDERS"), "Sealed")


def test_terminal_output_adds_the_creation_date(go, orders):
    info = go("stream info ORDERS")
    assert info.created[:10] in info.terminal()
    state = go("stream state ORDERS")
    assert state.terminal() == repr(state)


def test_shorter_max_age_needs_no_force_if_empty(go):
    go("stream add S --subjects s")
    assert go("stream edit S --max-age 5m").config.max_age == 300 * 10**9


def test_view_reads_only_one_message_more_than_it_shows(go, orders):
    requests = [line for line in go("stream view ORDERS 1 --trace").wire if "MSG.GET" in line]
    assert len(requests) == 2


def test_overlap_error_names_the_subject_that_overlaps(go):
    go("stream add A --subjects 'a.x,b.*'")
    error = refusal("stream add B --subjects b.x")
    assert mentions(error, "b.*") and not mentions(error, "a.x")


def test_empty_age_means_unlimited(go):
    go("stream add S --subjects s --max-age 1h")
    assert go("stream edit S --max-age ''").config.max_age == 0


def test_body_without_subjects_can_be_applied_again(go):
    go("stream add S", "max_msgs: 3")
    again = go("stream add S --trace", "max_msgs: 3\nallow_direct: true")
    assert again.diff == {}
    assert not any("STREAM.UPDATE" in line for line in again.wire)


def test_edit_warns_about_contradicting_limits(go):
    go("stream add S --subjects s --max-msgs 3")
    assert mentions(go("stream edit S --max-msgs-per-subject 9").notes, "max_msgs_per_subject", 9, 3)


def test_edit_shows_changes_of_nested_and_boolean_fields(go, snapshot):
    go("stream add S --subjects s")
    change = go("stream edit S --deny-purge --republish-source s --republish-destination r")
    assert_message(change, snapshot, "deny_purge", "true", "republish")


def test_dry_run_of_edit_exits_1_only_if_something_would_change(go, orders):
    assert go("stream edit ORDERS --max-msgs 1 --dry-run").exit_status == 1
    assert go("stream edit ORDERS --dry-run").exit_status == 0


def test_dry_run_of_copy_creates_nothing(go, orders):
    assert go("stream copy ORDERS COPY --subjects c --dry-run").body["subjects"] == ["c"]
    assert go("stream ls").names == ["ORDERS"]


@cases(
    "line, body, facts",
    [
        ("stream edit ORDERS", "name: OTHER", "ORDERS", "OTHER"),
        ("stream edit ORDERS --no-transform --transform-source a", None, "--no-transform"),
        ("stream add BIG --subjects big --max-bytes 1000TB", None, "BIG", 10047),
        ("stream edit ORDERS --subjects orders.a,other.x", None, "OTHER", 10065),
        ("stream find --holds a..b", None, "a..b"),
        ("stream cluster balance --mirrored", None),
    ],
)
def test_invalid_change_is_refused(go, orders, line, body, facts, snapshot):
    go("stream add OTHER --subjects 'other.*'")
    assert_message(refusal(line, body), snapshot, *facts)


@pytest.mark.parametrize("kind", ["kv", "object"])
def test_an_oversized_bucket_is_refused_with_its_own_flag(go, kind):
    assert "--max-bucket-size" in str(refusal(f"{kind} add BIG --max-bucket-size 1000TB"))


def test_a_number_alone_applies_to_the_only_stream(go, orders):
    assert go("stream get 2").data == b"m2"
    assert [message.seq for message in go("stream view 2")] == [1, 2]
    go("stream rmm 2 -f")
    assert [message.seq for message in go("stream view")] == [1, 3]


def test_get_of_a_removed_message_points_to_gaps(go, orders, snapshot):
    go("stream rmm ORDERS 2 -f")
    with raises(JetStreamError, snapshot, 2, "%js stream gaps ORDERS"):
        go("stream get ORDERS 2")


@pytest.mark.slow
def test_view_and_get_translate_payloads(go, orders):
    assert go(f"stream get ORDERS 1 --translate {UPPER}").data.strip() == b"M1"
    raw = go("stream view ORDERS --raw")
    assert raw.raw_bytes() == b"m1\nm2\nm3\n"
    assert "text/html" not in raw._repr_mimebundle_()


def test_view_since_skips_older_messages(go, orders):
    assert len(go("stream view ORDERS --since 0s")) == 0


def test_subjects_are_sorted_by_count(go, orders):
    go("pub orders.a x -J")
    assert go("stream subjects ORDERS").names == ["orders.new", "orders.a"]


def test_report_hides_buckets(go, orders, snapshot):
    go("kv add CFG")
    assert_message(go("stream report"), snapshot, "ORDERS", "--all")
    assert go("stream report --all").names == ["KV_CFG", "ORDERS"]


@cases(
    "flags, names",
    [
        "--server-name n2",
        "--cluster east",
        "--leader n2",
        "--replicas 0",
        "--created 1h",
        ("--idle 0s", "ORDERS"),
    ],
)
def test_find_by_placement_and_age(go, orders, flags, names):
    assert tuple(go(f"stream find {flags}").names) == names


def test_find_by_number_of_consumers(go, orders):
    go("consumer add ORDERS c")
    assert go("stream find --consumers 0").names == []
    assert go("stream find --consumers 1").names == ["ORDERS"]


def test_empty_stream_is_idle_since_its_creation(go):
    go("stream add EMPTY --subjects e")
    assert go("stream find --idle 1h").names == []


def test_unknown_stream_among_many_points_to_the_list(go, snapshot):
    for number in range(9):
        go(f"stream add S{number} --subjects s{number} --storage memory")
    with raises(JetStreamError, snapshot, "%js stream ls"):
        go("stream info UNRELATED")


def test_js_domain_and_prefix_choose_the_api_subject(go):
    for flags, subject in (("--js-domain hub", "$JS.hub.API"), ("--js-api-prefix far.API.", "far.API")):
        with pytest.raises(ClientError) as caught:
            go(f"stream ls {flags}")
        assert mentions(caught.value, f"{subject}.STREAM.LIST")


class TestBackup:
    @pytest.fixture
    def backup(self, go, tmp_path):
        """The folder with a backup of S, which has three messages and has been removed."""
        go("stream add S --subjects s")
        go("pub s x --count 3 -J")
        go(f"stream backup S {tmp_path / 'b'}")
        go("stream rm S -f")
        return tmp_path / "b"

    def test_restore_reports_messages_that_new_limits_remove(self, go, backup, tmp_path, snapshot):
        (tmp_path / "c.yaml").write_text("max_msgs: 1")
        restored = go(f"stream restore {backup} --config {tmp_path / 'c.yaml'}")
        assert restored.state.messages == 1
        assert_message(restored.notes, snapshot, 2)

    @pytest.mark.parametrize("head", [[], {"config": {}, "state": {"messages": "3"}}], ids=["list", "count"])
    def test_malformed_description_is_refused(self, go, backup, head, snapshot):
        (backup / "backup.json").write_text(json.dumps(head))
        with raises(CommandError, snapshot, "backup.json"):
            go(f"stream restore {backup}")

    def test_backup_without_consumers_does_not_count_them(self, go, tmp_path, snapshot):
        go("stream add S --subjects s")
        assert stable(go(f"stream backup S {tmp_path / 'b'} --no-consumers")) == snapshot
