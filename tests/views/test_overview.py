"""The overview, drawn from verdicts as the doctor stores them."""

import msgspec
import pytest

from natslab.runtime.lab import Lab
from natslab.tape.overview import Bar, Cost, Evidence, Finding, Node, Overview
from natslab.views import overview
from natslab.views.overview.summary import coverage, headline
from tests.kit.wording import mentions
from tests.views.pictures import check, simple_marks
from tests.views.replay import Replay

CLUSTER = [Node(name, "C1", "2.15.1", clients=2, leads=1) for name in ("n1", "n2", "n3")]


def finding(name, evidence=None, **fields):
    fields = {"rule": "never acks", "line": f"%js consumer info ORDERS {name}", **fields}
    evidence = evidence or Evidence("3", "pending")
    return Finding(name=name, kind="consumer on ORDERS", sentence="It is stuck.", evidence=evidence, **fields)


def shown(*of, **fields):
    return Replay(overview, *of, is_attached=True).snap(
        "overview", Overview(**{"servers": CLUSTER, **fields})
    )


def test_no_verdict_draws_nothing():
    assert Replay(overview).check() == {}
    assert Replay(overview).server("n1", "frozen").check("n1") == {}


def test_healthy_system_shows_counts_checks_and_cost():
    counts = {"streams": 1, "consumers": 12_000, "connections": 40}
    marks = shown(counts=counts, all_servers=True, checked=["limits"], cost=Cost(2, 30, 9000)).check()
    assert [marks[f"rest/{key}"].runs[0][0] for key in ("servers", *counts)] == ["3", "1", "12 000", "40"]
    assert {"rest/tick", "checks/0/title", "card/0/title"} <= set(marks)
    assert not {"checks/1/title", "card/1/title"} & set(marks)


def test_incomplete_reports_show_gaps_and_no_tick():
    marks = shown(
        counts={"streams": 2},
        complete=False,
        logins=[("SHOP", "its own streams")],
        gaps=["n3 timed out."],
        checked=["limits"],
        unchecked=["routes"],
        cost=Cost(1, 1, 10),
    ).check()
    assert "rest/tick" not in marks and "card/0/line2" in marks
    assert marks["checks/0/ground"].y == marks["checks/1/ground"].y


@pytest.mark.parametrize(
    ("evidence", "parts"),
    [
        (
            Evidence("9 of 10", "used", "1 free", [Bar([(9, "used"), (1, "free"), (0, "dead")])]),
            "bar0/free more",
        ),
        (
            Evidence("4", "behind", "x", [Bar([(8, "stored")], "n1"), Bar([(4, "missing")], "n2")]),
            "bar1 bar1/missing",
        ),
        (Evidence("2", "restarts", moments=[5, 200], span=300), "axis from"),
        (Evidence("9", "drops", moments=list(range(0, 90, 10)), span=100), "axis at20"),
        (Evidence("1", "letter", names=["orders.new", "order.new"]), "published expected"),
    ],
    ids=["bar", "two bars", "moments", "many moments", "names"],
)
def test_each_kind_of_evidence_is_drawn(evidence, parts):
    findings = [finding("billing", evidence, server="n2", advice="Restart the worker.")]
    marks = shown(findings=findings, counts={"streams": 1}).check("billing")
    assert {f"finding/1/{part}" for part in parts.split()} <= set(marks)
    assert "srv/n2/number" in marks and "srv/n1/number" not in marks


def test_findings_beyond_five_are_only_in_the_table():
    findings = [finding(name) for name in "abcdef"] + [finding("g", level="note")]
    replay = shown(findings=findings)
    marks = replay.check("a")
    assert "more" in marks and "finding/6" not in marks
    assert replay.column(0) == list("abcdefg")
    narrowed = shown("g", findings=findings)
    narrowed.check()
    assert narrowed.column(0) == ["g"]


def test_sample_command_needs_a_second_click():
    findings = [finding("a", line="%natslab sample 'orders.>'"), finding("b")]
    sample, info = (mark for mark in shown(findings=findings).check().values() if mark.actions)
    assert [action.line for action in sample.actions] == ["natslab sample 'orders.>' -f"]
    assert "button" not in sample.classes and "button" in info.classes


def test_unresponsive_servers_stay_on_a_crowded_map():
    nodes = [Node(f"{cluster}-node-{n}", cluster) for cluster in ("east", "north", "west") for n in range(6)]
    nodes[-1].up = False
    marks = shown(servers=nodes).check()
    assert {"srv/west-node-5/cross", "servers/more"} <= set(marks) and "srv/west-node-4" not in marks
    assert marks["cluster/1/floor"].x > marks["cluster/0/floor"].x + marks["cluster/0/floor"].w


def test_headline_does_not_call_the_servers_up_if_others_may_be_missing():
    def first_word(rule):
        found = finding("n1", rule=rule)
        return headline(Overview(servers=[Node("n1")], findings=[found], all_servers=True)).split()[0]

    assert first_word("full") == "The" != first_word("route down")


def test_each_headline_is_different():
    verdicts = [
        {"servers": [Node("n1")], "all_servers": True},
        {"all_servers": True},
        {},
        {"servers": [Node("n1"), Node("n2", up=False)]},
        {"servers": [Node("n1", up=False), Node("n2", up=False)]},
        {"servers": []},
        {"all_servers": True, "unreached": ["edge"]},
        {"all_servers": True, "findings": [finding("billing", level="note")]},
    ]
    replays = [shown(**verdict) for verdict in verdicts]
    for replay in replays:
        replay.check()
    assert len({overview.describe(replay.state) for replay in replays}) == len(verdicts)
    assert len(coverage(["limits"], [])) == 1


def test_inspector_shows_a_display_name_and_the_filter_accepts_both_names():
    findings = [finding("clicks", rule="nobody hears"), finding("billing")]
    replay = shown(findings=findings)
    details = replay.check()["finding/1"].state
    assert details["rule"] != replay.state.findings[0].rule == "nobody hears"
    assert details["level"] != replay.state.findings[0].level
    for name in ("nobody hears", details["rule"]):
        assert shown(name, findings=findings).column(0) == ["clicks"]


def test_simple_level_keeps_the_most_urgent_findings():
    replay = shown(findings=[finding(name) for name in "abc"])
    marks = simple_marks(replay.view, replay.state)
    assert {"finding/2", "more", "omission"} <= marks.keys() and "finding/3" not in marks


@pytest.mark.slow
@pytest.mark.live_pictures
def test_a_stream_without_a_leader_is_named_before_it_becomes_a_finding(wait_for):
    with Lab.up(servers=3) as lab:
        lab.run("stream add ORDERS --subjects orders --replicas 3 --defaults")
        view = lab.view("overview")
        wait_for(lambda: view.state.overview.counts["streams"] == 1)
        assert not mentions(view.describe(), "ORDERS")
        leader = lab.leader("ORDERS")
        for name in (next(name for name in lab.servers if name != leader), leader):
            lab.server(name).kill()
        wait_for(lambda: mentions(view.describe(), "ORDERS"), 8)
        assert not view.state.overview.problems
        check(overview, view.state)


def test_a_stream_without_a_leader_is_no_clean_result():
    replay = shown(all_servers=True, counts={"streams": 1}, leaderless=["ORDERS"])
    assert mentions(overview.describe(replay.state)[0], "ORDERS")
    assert not any(mark.key == "rest/tick" for mark in overview.draw(replay.state).marks)


def test_a_stream_without_a_leader_is_named_once_when_it_becomes_a_finding():
    missing = msgspec.structs.replace(finding("ORDERS"), rule="stream missing")
    named = overview.describe(shown(findings=[missing], leaderless=["ORDERS"]).state)
    assert named == overview.describe(shown(findings=[missing]).state)


@pytest.mark.parametrize("findings", [[], [finding("billing")]])
def test_a_running_lab_server_without_a_report_is_named_and_not_counted_as_checked(findings):
    def replay(*servers):
        report = Overview(servers=CLUSTER, all_servers=True, findings=findings, counts={"streams": 1})
        return Replay(overview, servers=servers).snap("overview", report)

    whole, partial = replay("n1", "n2", "n3"), replay("n1", "n2", "n3", "n4")
    assert overview.describe(partial.state)[0].split()[0] != overview.describe(whole.state)[0].split()[0]
    assert mentions(overview.describe(partial.state), "n4")
    assert "rest/tick" in whole.check() and "rest/tick" not in partial.check()
