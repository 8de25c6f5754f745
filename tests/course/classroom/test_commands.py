"""The `%natslab class` commands of a teacher, and of someone who is in no class."""

import json

import pytest

from natslab.course.classroom.protocol import MAX_NAME_LENGTH
from natslab.course.commands import attendance
from natslab.drawing.scene import NARROW
from natslab.errors import LabError
from tests.kit.external_nats import until
from tests.kit.ports import closed_port
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable


@pytest.mark.parametrize("command", ["leave", "close"])
def test_ending_without_a_class_does_nothing(command, snapshot):
    assert stable(go(f"natslab class {command}")) == snapshot
    assert attendance.current_member() is None


def test_overlong_name_is_refused():
    with closed_port() as port:
        error = refusal(f"natslab class join 127.0.0.1:{port} aaaa-aaaa-aaaa {'x' * (MAX_NAME_LENGTH + 1)}")
    assert mentions(error, MAX_NAME_LENGTH)


@pytest.mark.slow
def test_teacher_cannot_join_leave_or_open_a_second_class(teacher, snapshot):
    port, code = teacher.ticket.port, teacher.ticket.code
    for command in (f"open --port {port + 1}", f"join 127.0.0.1:{port} {code} A", "leave"):
        error = refusal(f"natslab class {command}")
        assert isinstance(error, LabError)
        assert stable(error) == snapshot
        assert attendance.current_member() is teacher and not teacher.over


@pytest.mark.slow
def test_saved_votes_replace_a_file_only_with_force(teacher, join, vote, tmp_path):
    vote(join("Zoë"), "5")
    until(lambda: any(person.votes for person in teacher.roster.people().values()))
    (tmp_path / "votes.json").write_text("mine")
    assert mentions(refusal("natslab class save votes.json"), "votes.json", "--force")
    assert (tmp_path / "votes.json").read_text() == "mine"
    go("natslab class save votes.json -f")
    assert json.loads((tmp_path / "votes.json").read_bytes())["votes"] == {
        "Zoë": [{"bet": "copies", "question": "How many copies?", "said": ["5"]}]
    }


@pytest.mark.slow
def test_learners_see_the_teachers_view_until_it_is_turned_off(teacher, join, lab):
    learner = join("A")
    go("natslab class show topology")
    until(lambda: learner.scene is not None)
    assert (learner.scene.view, learner.scene.width) == ("topology", NARROW)
    began = learner.scene.now
    until(lambda: (scene := learner.scene) and scene.now > began)  # or a view's timers would stand still
    go("natslab class show off")
    until(lambda: learner.scene is None)
