"""The teacher's card counts who has finished a task and who is stuck, from the learners' progress files."""

import html
import json
import re
import time

import msgspec
import pytest

from natslab.course.classroom import overview, protocol
from natslab.course.classroom.overview import FINISHED, NOT_BEGUN, OFFLINE, STUCK, TRIED, UNCHECKED, UNKNOWN
from natslab.course.classroom.progress_reader import ProgressReader
from natslab.course.classroom.protocol import Report
from natslab.course.classroom.roster import Roster
from natslab.course.classroom.roster_file import RosterFile
from natslab.course.commands.class_cards import ClassCard
from natslab.course.commands.class_overview import Overview
from natslab.course.lessons import progress
from natslab.course.lessons.progress import Record
from natslab.loop import run
from tests.kit.external_nats import go, until


def check(folder, right, t=0.0, task="dinner"):
    folder.mkdir(exist_ok=True)
    assert not progress.append_record(folder, Record("23", "task", task, right, "a private title", t=t))


def groups(roster):
    """Return the names by status for the most relevant task."""
    tasks, _ = overview.group_by_task(roster.people(), 1)
    return {status: sorted(group) for task in tasks for status, group in task.groups.items()}


def test_status_follows_the_checks_whatever_the_learners_clock_says(tmp_path):
    roster, clock = Roster(), time.time() - 7200
    histories = {  # whether each check passed, and how many seconds ago
        "solved": [(False, 300), (True, 200), (False, 100)],
        "once": [(False, 10)],
        "twice": [(False, 20), (False, 10)],
        "silent": [(False, 250)],
        "yesterday": [(False, 86500), (False, 86400)],
        "moved on": [(False, 300), (False, 290)],
        "new": [],
    }
    for name, checks in histories.items():
        for right, age in checks:
            check(tmp_path / name, right, clock - age)
        if name == "moved on":
            check(tmp_path / name, True, clock - 1, task="alone")
        summary = ProgressReader(tmp_path / name).read()
        roster.add_report(Report(name, "kernel", name, 0.0, progress=summary, clock=clock))
    released = b'{"learner":"old","kernel":"k","name":"old","joined":0,"votes":[],"left":false}'
    roster.add_report(msgspec.json.decode(released, type=Report))
    assert groups(roster) == {
        FINISHED: ["solved"],
        STUCK: ["silent", "twice"],
        TRIED: ["moved on", "once", "yesterday"],
        UNCHECKED: ["new"],
        UNKNOWN: ["old"],
    }
    assert list(overview.group_by_lesson(roster.people())[NOT_BEGUN]) == ["new"]
    (task,), omitted = overview.group_by_task(roster.people(), 1)
    assert omitted == 1 and re.findall(r"\d+", task.groups[STUCK]["silent"]) == ["1", "4"]

    assert task.groups[FINISHED]["solved"] == "", "earlier failures no longer matter"

    restarted = Roster()
    restarted.restore(msgspec.json.decode(msgspec.json.encode(roster.to_reports()), type=list[Report]))
    restarted.add_report(Report("silent", "kernel", "silent", 0.0))
    after = groups(restarted)
    assert (after[FINISHED], after[STUCK], len(after[OFFLINE])) == (["solved"], ["silent"], 6)


def test_learner_cannot_put_text_on_the_card_or_lose_votes_to_an_odd_record(tmp_path):
    check(tmp_path, False, task="<b>rude words")
    check(tmp_path, False)
    report = Report("A", "kernel", "A", 0.0, progress=ProgressReader(tmp_path).read(), clock=time.time())
    sent = msgspec.json.encode(report)
    assert b"private" not in sent and b"rude" not in sent
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(sent.replace(b"dinner", b"rude words"), type=Report)
    roster = Roster()
    roster.add_report(msgspec.json.decode(sent, type=Report))
    assert "dinner is ready" in Overview(tmp_path).html(roster.people()).lower()


@pytest.mark.slow
def test_card_follows_checks_through_an_outage_and_names_need_a_click(
    teacher, join, forward, tmp_path, monkeypatch
):
    monkeypatch.setattr(protocol, "PROGRESS_REPEAT", 0.3)
    network, name = forward(teacher.ticket.port), "<i>Bo"
    first, second = join("Al", folder=tmp_path / "al"), join(name, network.port, folder=tmp_path / "bo")
    card = ClassCard(teacher)
    shown = card.widget()
    check(tmp_path / "al", True)
    check(tmp_path / "bo", False)
    check(tmp_path / "bo", False)
    key = until(lambda: re.search(rf'data-say="([^"]*{STUCK})"', shown.html))[1]
    until(lambda: groups(teacher.roster) == {FINISHED: ["Al"], STUCK: [name]})
    assert html.escape(name) not in shown.html.partition("nl-class")[2]
    card.say(key)
    until(lambda: html.escape(name) in shown.html.partition("nl-class")[2])
    assert name not in shown.html and "Bo" not in repr(card._repr_mimebundle_())

    run(network.stop())
    check(tmp_path / "bo", True)
    until(lambda: second._progress.tasks[0].is_finished)  # so that report is lost
    run(network.start())
    until(lambda: groups(teacher.roster) == {FINISHED: [name, "Al"]})

    run(first.leave())
    go("natslab class save votes.json")
    assert json.loads((tmp_path / "votes.json").read_bytes())["tasks"] == {
        name: [{"lesson": "23", "task": "dinner", "finished": True, "failed_checks": 2}]
    }
    restarted = Roster()
    run(RosterFile(teacher.roster_file._path, teacher.ticket.issued, restarted).load())
    assert groups(restarted) == {FINISHED: [name]}
