"""The course's outline: its description agrees with the lessons, and a learner's folder gets its part."""

import re
import tomllib
from itertools import pairwise

import msgspec
import pytest

from natslab.course.authoring import handout, skeleton
from natslab.course.lessons import lessons, outline, reference, roster

COURSE = reference.shipped_outline()
BY_FILE = {lesson.file: lesson for lesson in COURSE.lessons}


def read(folder):
    return msgspec.json.decode((folder / outline.FILE).read_bytes(), type=outline.Outline)


def test_description_names_each_lesson_once_and_no_other():
    description = tomllib.loads((lessons.shipped() / outline.DESCRIPTION).read_text(encoding="utf-8"))
    entries = [entry for chapter in description["chapters"] for entry in chapter["lessons"].items()]
    assert [f"{stem}.ipynb" for stem, _ in entries] == list(BY_FILE)
    for index, (stem, fields) in enumerate(entries):
        assert set(fields.get("after", [])) <= {earlier for earlier, _ in entries[:index]}, stem
    assert [track.title for track in COURSE.tracks] == [track["title"] for track in description["tracks"]]


@pytest.mark.parametrize("track", COURSE.tracks, ids=lambda track: track.title)
def test_track_teaches_prerequisites_first(track):
    assert track.lessons == lessons.in_course_order(track.lessons)
    by_title, taught, earlier = {other.title: other for other in COURSE.tracks}, [], track
    while earlier := by_title.get(earlier.after):
        taught += earlier.lessons
    for name in track.lessons:
        assert set(BY_FILE[name].after) <= set(taught), name
        taught.append(name)


def test_every_lesson_is_in_a_track():
    assert {name for track in COURSE.tracks for name in track.lessons} == set(BY_FILE)


def test_three_hour_track_takes_three_hours_without_its_optional_sections():
    (track,) = (track for track in COURSE.tracks if track.title == "Three hours")
    assert not track.after
    assert sum(BY_FILE[name].core_minutes for name in track.lessons) <= 180


def test_lesson_that_imports_the_worker_has_its_lesson_as_a_prerequisite():
    for name, path in lessons.catalogue().items():
        if '"Save worker.py from lesson 53"' in path.read_text("utf-8"):
            assert "53-production-worker.ipynb" in BY_FILE[name].after, name


def test_order_is_the_descriptions_and_own_lessons_go_by_number(tmp_path):
    own = [skeleton.write_skeleton(tmp_path / stem) for stem in ("18-more", "19-basics", "55-garage")]
    handout.hand_out(folder := tmp_path / "class", ["18", "19", "52", "53", "54", "60"], own, [])
    names = lessons.lesson_names(folder)
    assert " ".join(name[:4] for name in names) == "18-d 18-m 53-p 54-t 19-b 19-k 52-y 55-g 60-c"
    assert [lesson.file for lesson in read(folder).lessons] == names
    for name, following in pairwise(names):
        if not (folder / ".natslab-authors" / name).exists():
            assert re.search(rf"Next:\*\* \[[^]]*\]\({following}", (folder / name).read_text("utf-8")), name
    begun = {number: roster.Work(ran={"cell"}) for number in ("55", "19", "53", "18")}
    assert roster.Roster({"ann": begun}).begun == ["18", "53", "19", "55"]


def test_learners_folder_has_the_same_outline_as_the_docs(tmp_path):
    lessons.lay_out(lessons.shipped(), tmp_path)
    assert read(tmp_path) == COURSE


def test_outline_of_a_selection_has_its_lessons_and_only_complete_tracks(tmp_path):
    own = skeleton.write_skeleton(tmp_path / "60-parking-garage")
    handout.hand_out(tmp_path / "class", ["00", "01", "03", "33"], [own], [])
    course = read(tmp_path / "class")
    assert [lesson.file[:2] for lesson in course.lessons] == ["00", "01", "03", "33", "60"]
    assert [track.title for track in course.tracks] == [COURSE.tracks[0].title]
    *_, jwt, garage = course.lessons
    assert jwt.after == [] != BY_FILE[jwt.file].after
    assert (garage.title, garage.chapter) == ("Parking garage", "") and garage.minutes > 0


def test_track_has_no_prerequisite_that_the_selection_lacks(tmp_path):
    track = COURSE.tracks[-1]
    (alone,) = outline.build_outline(
        lessons.shipped(), {name: {"cells": []} for name in track.lessons}
    ).tracks
    assert (alone.title, alone.after) == (track.title, "") and track.after


def test_next_link_in_a_selection_has_the_lessons_title(tmp_path):
    handout.hand_out(tmp_path, ["00", "33"], [], [])
    text = (tmp_path / "00-meet-the-lab.ipynb").read_text(encoding="utf-8")
    assert re.findall(r"\[([^][]*)\]\(33-", text)[-1] == "33 Decentralized JWT"
    assert lessons.reset_lesson(tmp_path / "00-meet-the-lab.ipynb") is None, "a reset writes the same copy"


def test_key_terms_may_span_lines_and_end_at_the_next_heading(tmp_path):
    text = "# A\n- **x**: no\n## Key terms\n\n- **ack**: One\n  two.\n\nLinks\n## B\n- **y**: no"
    notebook = {"cells": [{"cell_type": "markdown", "source": text}]}
    (lesson,) = outline.build_outline(tmp_path, {"01-a.ipynb": notebook}).lessons
    assert lesson.terms == {"ack": "One two."}
