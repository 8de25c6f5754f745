"""A kernel runs the titled cells of a lesson's copy, and shows its pictures to suit the front end."""

import json

import pytest

from natslab._util.cell_titles import PICTURE, add_title
from natslab.course.authoring.front_end import open_copy
from natslab.course.lessons import editions
from natslab.magics.editor.lines import find_commands
from natslab.playback.lesson_picture import MIME
from tests.course.rewind.test_rewind import NAME, Learner, author_edition, opened
from tests.kit.waiting import TIMEOUT

DRAW = "%natslab picture routing"


def build_copy():
    copy = editions.learner_edition(author_edition())
    copy["metadata"]["natslab"]["lesson"] = NAME
    return copy


def has_buttons(front_end, source, *, is_watched=True):
    outputs = []
    reply = front_end.client.execute_interactive(
        source, allow_stdin=is_watched, output_hook=outputs.append, timeout=TIMEOUT
    )
    types = {kind for output in outputs for kind in output["content"].get("data", {})}
    assert reply["content"]["status"] == "ok" and "image/svg+xml" in types
    return MIME in types


def test_the_editor_checks_a_cell_magic_below_a_title():
    (command,) = find_commands(add_title("%%natslab answer n 1\nIt was {}.", "Result"))
    assert (command[0], command[-1]) == (1, "It was {}.")


@pytest.mark.slow
def test_titled_cells_count_as_the_lessons_own(tmp_path):
    copy = build_copy()
    sources = {cell["id"]: cell["source"] for cell in copy["cells"]}
    with opened(tmp_path, copy) as learner:

        def run(name):
            reply = learner.front_end.run(f"70-{name}", sources[f"70-{name}"])
            assert not reply.error
            return "".join(reply.texts)

        learner.go("up", "file", "workers")
        run("bet")
        learner.go("publish")
        assert "It saw 3" in run("answer") and "✓" in run("proof")
        learner.run("publish", "--count 3", "--count 5")
        assert "not scored" in run("answer") and "✓" not in run("proof")
        assert learner.own("total") == "5"

        # As from Colab, without the id of a cell.
        learner.front_end.client.execute_interactive(sources["70-bet"], timeout=TIMEOUT)
        assert (
            learner.own("natslab.runtime.session.DEFAULT_SESSION.cells()[-2][:17]") == "'%%natslab predict'"
        )


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["copy", "author's edition", "other notebook"])
def test_only_a_learner_gets_buttons_below_a_picture(tmp_path, kind):
    path = tmp_path / ("notes.ipynb" if kind == "other notebook" else NAME)
    path.write_text(json.dumps(build_copy() if kind == "copy" else author_edition()))
    with open_copy(path, TIMEOUT * 2) as front_end:
        Learner(front_end).own("%load_ext natslab\n%natslab up\n%nats pub a b")
        assert has_buttons(front_end, DRAW) == (kind == "copy")
        assert has_buttons(front_end, add_title(DRAW, PICTURE))
        assert not has_buttons(front_end, add_title(DRAW, PICTURE), is_watched=False)
