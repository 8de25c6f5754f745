"""The course page gets only the lessons that were begun, reduced to what determines progress."""

import json

from natslab.course.authoring import handout
from natslab.course.lessons import progress
from natslab.course.lessons.abridged import abridge_lessons
from natslab.course.lessons.sections import sections


def test_only_lessons_that_were_begun_or_added_are_abridged(tmp_path):
    handout.hand_out(tmp_path, ["00", "01", "03"], [], [])
    run, answered, _ = sorted(tmp_path.glob("*.ipynb"))
    assert abridge_lessons(tmp_path) == abridge_lessons(tmp_path / "missing") == {}

    notebook = json.loads(run.read_bytes())
    (tmp_path / "80-own.ipynb").write_text(json.dumps(notebook))
    (tmp_path / "81-damaged.ipynb").write_text('{"ran"')
    notebook["metadata"]["natslab"]["ran"] = ["00-01"]
    run.write_text(json.dumps(notebook))
    progress.append_record(tmp_path, progress.Record("01", "task", "radio", True))
    abridged = abridge_lessons(tmp_path)
    assert set(abridged) == {run.name, answered.name, "80-own.ipynb"}
    assert abridged[run.name]["metadata"]["natslab"] == {"ran": ["00-01"]}
    short, whole = (
        [(part.title, part.skippable, part.code) for part in sections(each)]
        for each in (abridged[run.name], notebook)
    )
    assert short == whole
