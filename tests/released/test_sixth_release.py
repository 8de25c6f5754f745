"""Handouts, plans, edited backups, the playground and the snippets of commit 062f5b5 keep working."""

import shutil
from pathlib import Path

import pytest

import natslab
from natslab.course.authoring.front_end import open_copy
from natslab.course.lessons import editions, lessons
from natslab.course.lessons.notebook_file import source_of
from natslab.course.lessons.planning import check_cuts
from natslab.course.lessons.sections import cut_sections, read_cuts
from tests.kit.streams import go
from tests.kit.waiting import TIMEOUT
from tests.plugins.missing_programs import require
from tests.released.checks import RELEASED, read_json, restricted_to, terminal

SAMPLES = RELEASED / "062f5b5"
FACTS = read_json(SAMPLES / "facts.json")
#: For each lesson, its sections' titles, and for each section the fewest that a plan had to skip with it.
CUTS = read_json(SAMPLES / "plan-cuts.json")
LESSON = "00-meet-the-lab.ipynb"


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


def assert_has_plan(folder):
    stored, current = (read_json(Path(each, "natslab-course.json")) for each in (SAMPLES / "handout", folder))
    assert restricted_to(current["plan"], stored["plan"]) == stored["plan"]
    headings = [source_of(cell).partition("\n")[0] for cell in read_json(Path(folder, LESSON))["cells"]]
    assert "## Two subscribers" not in headings and any(text.startswith("## ") for text in headings)


@pytest.mark.parametrize("name", CUTS)
def test_a_plan_can_still_skip_every_section_that_it_could(name):
    lesson = editions.learner_edition(read_json(lessons.shipped() / name))
    titles = CUTS[name]["titles"]
    for indexes in CUTS[name]["cuts"]:
        check_cuts(name, lesson, [titles[i] for i in indexes])
    assert len(read_cuts(cut_sections(lesson, titles))) == len(titles)


def test_tape_keeps_its_counts_and_answers():
    rows = natslab.open("tape-playground").view("flow").table().rows
    for part, count in FACTS["flow"].items():
        assert any(row[0] == part and count in row for row in rows), part
    with natslab.Session().activate():
        go("natslab open tape-playground")
        assert set(FACTS["topics"]) <= {answer.topic for answer in go("natslab why --all")}


@pytest.mark.slow
def test_handout_opens_with_its_plan():
    terminal("lessons", "handout")
    assert_has_plan("handout")


@pytest.mark.slow
def test_handout_is_updated_from_its_plan_and_keeps_other_files():
    added = "handout/.natslab-authors/90-car-park.ipynb"
    terminal("lessons", "workshop", "--plan", "streams.toml", "--add", added)
    Path("workshop/notes.txt").write_text("newer")
    Path("handout/mine.txt").write_text("mine")
    terminal("handout", "workshop", "handout")
    assert_has_plan("handout")
    assert [Path("handout", name).read_text() for name in ("notes.txt", "mine.txt")] == ["newer", "mine"]
    Path("handout/notes.txt").write_text("changed there")
    terminal("handout", "workshop", "handout", status=1)
    assert Path("handout/notes.txt").read_text() == "changed there"


@pytest.mark.slow
def test_edits_in_other_languages_are_kept_restored_and_saved_by_a_reset():
    work = Path(shutil.copy(Path("learner", LESSON), "handout")).read_bytes()
    terminal("lessons", "handout")
    terminal("work", "save", "work.zip", "--folder", "handout")
    terminal("work", "restore", "work.zip", "--folder", "restored")
    terminal("lessons", "handout", "--reset", "00")
    assert Path("restored", LESSON).read_bytes() == Path("handout", f"mine-1-{LESSON}").read_bytes() == work


def test_language_is_read(monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(Path("config").absolute()))
    assert go("natslab language").json()["language"] == "go"


@pytest.mark.slow
def test_notebook_of_the_playground_runs():
    with open_copy(Path("shop.ipynb").absolute(), TIMEOUT) as kernel:
        for cell in read_json("shop.ipynb")["cells"]:
            assert cell["cell_type"] != "code" or not kernel.run(cell["id"], source_of(cell)).error
        assert "8" in kernel.run("own", 'lab.run("stream info ORDERS").json()["state"]["last_seq"]').texts


@pytest.mark.slow
@pytest.mark.parametrize("level", FACTS["shop"])
def test_playground_takes_its_commands(level):
    with natslab.Session().activate():
        playground = go(f"natslab play {level}")
        try:
            for line in FACTS["shop"][level]:
                playground.lab.run(f"natslab shop {line}")
            assert {(type(goal.text), type(goal.met)) for goal in playground.goals} == {(str, bool)}
        finally:
            playground.stop()
        assert not playground.lab.running


@pytest.mark.slow
def test_first_magic_starts_a_lab_and_bodies_create_what_they_describe():
    with open_copy(Path("any.ipynb").absolute(), TIMEOUT) as kernel:
        kernel.run("load", "%load_ext natslab")
        for path in map(Path("bodies").joinpath, ["stream.yaml", "consumer.yaml", "kv.json", "stream.yaml"]):
            assert not kernel.run("body", f"%%js {path.stem}\n{path.read_text()}").error
        for command, setting, value in [
            ("stream info ORDERS", "max_age", 3600 * 10**9),
            ("consumer info ORDERS packers", "ack_wait", 5 * 10**9),
            ("stream info KV_CONFIG", "max_msgs_per_subject", 5),
        ]:
            reply = kernel.run("info", f"info = %js {command}\ninfo.json()['config'][{setting!r}]")
            assert str(value) in reply.texts


@pytest.mark.slow
def test_obfuscated_backup_is_restored_and_its_key_file_gives_the_same_names():
    keys, stream = "backup-edited.keys.json", read_json("backup-edited/backup.json")["config"]["name"]
    with natslab.Lab.start() as lab:
        assert lab.run(f"backup lookup {keys} {stream}").json()["originals"] == ["ORDERS"]
        lab.run("backup restore stream backup-edited")
        state = lab.run(f"stream info {stream}").json()["state"]
        assert (state["messages"], state["consumer_count"]) == (2, 1)
        lab.run("stream add ORDERS --subjects orders.> --defaults")
        lab.run("backup stream ORDERS whole")
        again = lab.run(f"backup edit whole again --obfuscate --obfuscation-key {keys}").json()
    assert again["config"]["name"] == stream


@pytest.mark.slow
def test_pasted_chat_runs():
    assert "news" in terminal("snippet", "snippets/chat.md")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "client"),
    [
        ("fragment.go", "nats.go"),
        ("fragment.ts", "nats.js"),
        ("Fragment.java", "nats.java"),
        ("fragment.rs", "nats.rs"),
    ],
)
def test_fragment_gets_the_names_that_the_manual_lists(file, client):
    require(client)
    assert "sent" in terminal("snippet", f"snippets/{file}", "--wait", "5m")
