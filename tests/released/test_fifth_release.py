"""Lesson copies, snippets, answers and exit statuses of commit c03f565 keep working."""

import json
import shutil
import sys
from pathlib import Path

import pytest

import natslab
from natslab.course.authoring.front_end import open_copy
from natslab.course.lessons.notebook_file import source_of
from natslab.servers.process.ports import free_port
from tests.kit.standalone import Standalone
from tests.kit.streams import go
from tests.kit.waiting import TIMEOUT
from tests.released.checks import RELEASED, key_paths, read_json, restricted_to, terminal

SAMPLES = RELEASED / "c03f565"
FACTS = read_json(SAMPLES / "facts.json")
LESSON = "90-car-park.ipynb"


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


def read_cell(folder, cell_id):
    return next(cell for cell in read_json(Path(folder, LESSON))["cells"] if cell["id"] == cell_id)


@pytest.mark.slow
def test_edited_lessons_are_kept_and_restored():
    terminal("lessons", "course")
    assert "alarm" in terminal("progress", "course")
    terminal("work", "save", "work.zip", "--folder", "course")
    terminal("work", "restore", "work.zip", "--folder", "restored")
    for sample in [*SAMPLES.glob("course/*.ipynb"), SAMPLES / "course/natslab-progress.jsonl"]:
        for folder in ("course", "restored"):
            assert Path(folder, sample.name).read_bytes() == sample.read_bytes()


@pytest.mark.slow
def test_reset_keeps_both_copies_and_the_teachers_questions():
    terminal("lessons", "course", "--reset", "90")
    for backup, sample in {f"mine-1-{LESSON}": f"mine-1-{LESSON}", f"mine-2-{LESSON}": LESSON}.items():
        assert Path("course", backup).read_bytes() == (SAMPLES / "course" / sample).read_bytes()
    stored, current = (
        read_cell(folder, "90-what-if")["metadata"]["natslab"]["what_if"]
        for folder in (SAMPLES / "course", "course")
    )
    assert [restricted_to(new, old) for new, old in zip(current, stored, strict=True)] == stored


@pytest.mark.slow
def test_copy_answers_its_question_and_is_rewound():
    with open_copy(Path("course", LESSON).absolute(), TIMEOUT) as kernel:
        kernel.run("90-up")
        card = kernel.run("90-sign", source_of(read_cell("course", "90-sign"))).your_run
        assert "that leaves too" in card["result"]
        assert card.keys() >= {"headline", "counts", "failure", "has_original"}
        assert not kernel.run("90-proof").error
        kernel.run("own", "visitors = 4711")
        assert "stored: 1" in "".join(kernel.run("90-sign").texts)
        assert "4711" in kernel.run("own", "visitors").texts
        kernel.run("own", "%natslab rewind off")
        assert "stored: 2" in "".join(kernel.run("90-sign").texts)


@pytest.mark.slow
def test_script_and_transcript_reach_only_the_lab(tmp_path):
    script, transcript, report = (
        Path("snippets", name) for name in ("script.py", "transcript.txt", "report.md")
    )
    with Standalone(tmp_path, "debug: true") as other:
        for path in (script, transcript):
            path.write_text(path.read_text().replace("PORT", str(other.port)))
        terminal("snippet", script, "--report", report, "--force", "--", "hello", status=3)
        assert "blue" in terminal("snippet", transcript).splitlines()[-1]
        assert "connection created" not in other.log
    text = report.read_text("utf-8")
    assert "sys.argv[1]" in text and "```mermaid" in text
    assert "sample-7f3a9c1e" not in text


@pytest.mark.slow
def test_snippet_that_outlasts_its_wait_exits_with_124():
    Path("endless.py").write_text("import threading\nthreading.Event().wait()\n")
    terminal("snippet", "endless.py", "--wait", "1s", status=124)


@pytest.mark.slow
def test_fragment_and_its_answers_keep_their_json_keys():
    with natslab.Lab.up() as lab:
        card = lab.run("natslab snippet snippets/orders.py --wait 1m")
        assert card.exit_code == 0 and "blue" in card.program.log()
        for command, result in {"snippet": card, "why": lab.run("natslab why --all")}.items():
            assert set(FACTS["keys"][command].split()) <= set(key_paths(result.json()))


def test_tape_keeps_its_answers_and_pictures():
    with natslab.Session().activate():
        go("natslab open tape-snippet")
        assert set(FACTS["topics"]) <= {answer.topic for answer in go("natslab why --all")}
        assert list(go("natslab why ORDERS 1"))
    header = natslab.open("tape-snippet").save("again").read_bytes().splitlines()[0]
    assert json.loads(header)["pictures"] == [5]


@pytest.mark.slow
def test_exploration_runs_its_setup_and_masks_a_declared_secret(monkeypatch):
    monkeypatch.setenv("DOOR_CODE", "marmalade")
    terminal(
        "explore", "--setup", "natslab nats stream add ORDERS --subjects orders,shipped --defaults",
        "--workload", "natslab nats pub orders order-1 -J", "--secret", "DOOR_CODE", "--out", "../explored",
        "--only", "kill after ack 1", "--", sys.executable, "worker.py", cwd="application", status=1,
    )  # fmt: skip
    assert "door <$DOOR_CODE>" in Path("explored/output.log").read_text("utf-8")


@pytest.mark.slow
def test_schedules_are_accepted():
    scenario = (RELEASED / "0a38ab6/application/scenario.py").read_text()
    # This ends the run before the program starts.
    Path("application/scenario.py").write_text(f"{scenario}\nasync def setup(nc, folder): 1 / 0\n")
    assert natslab.explore("application/scenario.py", only=", ".join(FACTS["schedules"])).exit_code == 2


@pytest.mark.slow
def test_doctor_keeps_its_exit_statuses_for_a_monitoring_port(tmp_path):
    address = f"127.0.0.1:{free_port()}"
    with Standalone(tmp_path, f'http: "{address}"'):
        terminal("doctor", f"http://{address}", "--wait", "1s")
    terminal("doctor", f"http://{address}", "--wait", "1s", status=1)
