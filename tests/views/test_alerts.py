"""The alert board, drawn from evaluations of rules and from faults."""

from natslab.tape.alerts import ALERTS, Evaluation, Reading
from natslab.tape.event import Link, Mark
from natslab.tape.overview import Evidence, Finding, Overview
from natslab.views import alerts
from natslab.views.alerts.state import MAX_EPISODES, MAX_POINTS
from tests.views.pictures import keyed, simple_marks
from tests.views.replay import Replay


def evaluate(replay, storage=0, firing=(), down=0, after=1.0):
    readings = [
        Reading("storage", 80, "%", 2, storage, list(firing)),
        Reading("down", 0, "", 0, down, ["n1"] * down),
    ]
    return replay.snap(ALERTS, Evaluation(10, readings), after=after)


def test_without_rules_it_offers_to_start_them_and_ignores_faults():
    replay = Replay(alerts).add(Mark(what="fault", text="disk full"))
    replay.check("%natslab metrics")
    assert replay.controls == ["natslab metrics"] and not replay.state.faults


def test_an_alert_is_pending_then_fires_then_clears():
    replay = evaluate(Replay(alerts), 10)
    assert "rule/storage/peak" in replay.check()
    replay.add(Mark(what="fault", text="disk full"), Mark(what="fault", text="%natslab kill n1"), after=0.5)
    assert "rule/storage/held" in evaluate(replay, 90).check() and not replay.state.fired
    marks = evaluate(replay, 95, ["n1"], after=2).check("storage")
    assert replay.state.firing == ["storage"] and "fault/0" in marks
    assert "rule/storage/0/cleared" in " ".join(evaluate(replay, 20).check("storage"))
    assert (replay.state.firing, replay.state.fired, replay.state.rows["storage"].peak) == (
        [],
        ["storage"],
        95,
    )


def test_an_alert_is_not_put_down_to_a_fault():
    def fire(*faults):
        replay = evaluate(Replay(alerts, servers=("n1", "n2"))).add(*faults)
        evaluate(evaluate(replay, 90, after=30), 95, ["n1"], after=2)
        return replay, keyed(alerts.draw(evaluate(replay, 20).state))

    _, alone = fire()
    replay, marks = fire(Link(a="n1", b="n2", state="delayed"), Mark(what="fault", text="billing hangs"))
    assert marks["rule/storage/after"] == alone["rule/storage/after"]
    assert not (marks["fault/0"].light or marks["fault/1"].light)
    assert [fault.ended for fault in replay.state.faults] == [None, None]


def test_axis_starts_shortly_before_the_incident():
    replay = evaluate(Replay(alerts, servers=("n1", "n2")))
    replay.add(Link(a="n1", b="n2", state="cut"), Link(a="n1", b="n2", state="open"), after=1)
    evaluate(replay, after=100)
    evaluate(replay, 90)
    marks = evaluate(replay, 95, ["n1"], after=5).check("storage")
    assert marks["rule/storage/0/pending"].w > 300 and "rule/storage/peak" in marks
    assert len(replay.state.faults) == 1 and "fault/0" not in marks


def test_faults_of_servers_and_links_last_until_they_are_healed():
    replay = evaluate(Replay(alerts, servers=("n1", "n2")))
    replay.server("n1", "down", after=1).server("n1", "down").add(Link(a="n1", b="n2", state="cut"), after=2)
    evaluate(replay, down=1).check("down")
    assert replay.controls == ["natslab restart n1", "natslab kill n2"]
    replay.server("n1", "starting").server("n1", "up")
    assert [(fault.of, fault.ended is None) for fault in replay.state.faults] == [
        ("n1", False),
        ("n1-n2", True),
    ]
    evaluate(replay.add(Link(a="n1", b="n2"))).check("down")
    assert all(fault.ended for fault in replay.state.faults)


def test_rule_filter_and_threshold_override():
    replay = Replay(alerts, "storage", "storage=50")
    assert not evaluate(replay, 60).state.firing
    evaluate(replay, 60, after=2).check("storage")
    assert list(replay.state.rows) == replay.state.firing == ["storage"]


def test_board_without_alerts_shows_doctor_findings():
    finding = Finding("never acks", "billing", "consumer", "", "", Evidence("", ""))
    replay = evaluate(Replay(alerts, is_attached=True)).snap("overview", Overview(findings=[finding]))
    replay.check("billing", "%natslab view overview")


def test_history_is_bounded_and_keeps_the_peak_and_the_alert():
    replay = evaluate(Replay(alerts), 99, ["n1"])
    for n in range(MAX_POINTS + 20):
        evaluate(replay, 85 * (n % 2))
    storage, flat = replay.state.rows.values()
    assert (len(storage.points), len(storage.episodes), len(flat.points)) == (MAX_POINTS, MAX_EPISODES, 2)
    assert storage.points[0][1] == 99 and len(storage.alerts) == 1


def test_both_ends_of_the_axis_and_both_lines_are_labelled():
    replay = evaluate(evaluate(Replay(alerts)), after=30)
    marks = replay.check()
    assert marks["board/span"].x < marks["board/end"].x and "30" in marks["board/span"].runs[0][0]
    explained = {entry.classes for entry in replay.scene.legend}
    assert {marks["rule/storage/limit"].classes, marks["rule/storage/value"].classes} <= explained


def test_simple_level_fits_twelve_rules():
    readings = [Reading(f"r{n}", 80, "%", 2, 0, []) for n in range(12)]
    marks = simple_marks(alerts, Replay(alerts).snap(ALERTS, Evaluation(10, readings)).state)
    assert all(f"rule/{reading.name}" in marks for reading in readings)


def test_a_fault_whose_label_has_no_room_is_explained_below_the_board():
    words = "a long label " * 4 + "ends"
    replay = evaluate(Replay(alerts)).add(Mark(what="fault", text=words), after=1)
    evaluate(replay.add(Mark(what="fault", text="fixed"), after=1), 95, ["n1"], after=2)
    marks = keyed(alerts.draw(replay.state))
    letter, explanation = (text for text, _ in marks["fault/0/note"].runs)
    assert letter.strip() == marks["fault/0/words"].runs[0][0] and explanation == words
