"""The teacher's kernels keep names and votes in a file until the class ends."""

import time

import msgspec
import pytest

from natslab._system.files import read_mode
from natslab.course.classroom import ticket
from natslab.course.classroom.protocol import Report, Vote
from natslab.course.classroom.roster import Roster
from natslab.course.classroom.roster_file import RosterFile
from natslab.course.commands.class_cards import ClassCard
from natslab.loop import run
from tests.kit.external_nats import until


def report(name, answer="1", at=1.0, **fields):
    return Report(name, "kernel", name, 0.0, [Vote("copies", "How many?", [answer], at)], **fields)


def votes(roster):
    return {name: [v.choices[0] for v in person.votes.values()] for name, person in roster.people().items()}


def test_kernel_adopts_what_another_saved_while_it_was_disconnected(tmp_path):
    first, second = Roster(), Roster()
    files = [RosterFile(tmp_path / "roster", 1.0, roster) for roster in (first, second)]
    for roster, file in zip((first, second), files, strict=True):
        roster.add_report(report("A"))
        roster.add_report(report("B"))
        run(file.save())
    for missed in (report("A", "5", 2.0), report("B", left=True), report("C")):
        first.add_report(missed)
        run(files[0].save())
        run(files[1].load())
        assert votes(second) == votes(first)
    assert votes(second) == {"A": ["5"], "C": ["1"]}
    assert [person.is_present for person in second.people().values()] == [True, False]
    assert read_mode(tmp_path / "roster") & 0o077 == 0
    revision = first.revision
    first.add_report(report("C"))
    assert first.revision == revision, "a heartbeat is no reason to write"


def test_file_of_another_class_is_neither_loaded_nor_deleted(tmp_path):
    earlier, later = Roster(), Roster()
    file = RosterFile(tmp_path / "roster", 1.0, earlier)
    earlier.add_report(report("A"))
    run(file.save())
    other = RosterFile(tmp_path / "roster", 2.0, later)
    run(other.load())
    other.delete()
    assert not later.people() and (tmp_path / "roster").exists()
    (tmp_path / "roster").write_bytes(b'{"class_id": 1.0, "rep')
    run(file.load())
    assert votes(earlier) == {"A": ["1"]}


@pytest.mark.slow
def test_card_warns_while_the_votes_cannot_be_stored(teacher, join):
    path = ticket.roster_path(teacher.path)
    path.mkdir()
    join("A")
    until(lambda: teacher.roster_file.error and teacher.roster_file.error in ClassCard(teacher).html(True))
    path.rmdir()
    until(lambda: path.is_file() and not teacher.roster_file.error)


def test_roster_expires_with_the_ticket(tmp_path):
    path = tmp_path / "ticket.json"
    ticket.write(path, ticket.Ticket("127.0.0.1", 1, "c", "s", time.time() - ticket.LIFETIME, teacher_port=2))
    ticket.roster_path(path).write_text("names")
    assert ticket.read(path) is None and not list(tmp_path.iterdir())


def test_name_stays_with_the_learner_who_had_it_first():
    roster = Roster()
    roster.add_report(report("early", "1"))
    roster.add_report(report("A", "5"))
    roster.add_report(msgspec.structs.replace(report("early", "1"), name="A", joined=-1.0))
    assert votes(roster) == {"A": ["5"], "A (2)": ["1"]}
