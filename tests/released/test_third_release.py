"""Files, exit statuses and JSON keys of commit 40e101f keep working."""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import nkeys
import pytest

import natslab
from natslab.course.lessons.editions import source_of
from natslab.course.lessons.lessons import shipped
from natslab.servers.config import syntax
from natslab.tools.peers import catalogue
from tests.kit.streams import go
from tests.released.checks import (
    RELEASED,
    read_json,
    restricted_to,
    terminal,
)

SAMPLES = RELEASED / "40e101f"
FACTS = read_json(SAMPLES / "facts.json")
SCENARIO, WORKER = "application/scenario.py", [sys.executable, "application/worker.py"]


@pytest.fixture(autouse=True)
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(SAMPLES, tmp_path / "samples"))


def passed_stages(folder):
    code = (
        "from natslab.commands import parse; print(*parse('natslab challenge ls').run().json()[-1]['passed'])"
    )
    return subprocess.check_output([sys.executable, "-c", code], cwd=folder, text=True).split()


@pytest.mark.slow
def test_explore_and_diff_keep_their_exit_statuses_and_files():
    terminal("explore", SCENARIO, "--only", "kill before ack 1", "--out", "again", "--", *WORKER, status=1)
    assert set(os.listdir("explored")) <= set(os.listdir("again"))
    terminal("explore", SCENARIO, "--only", "kill after ack 2", "--", *WORKER)
    terminal("explore", SCENARIO, "--", sys.executable, "-c", "", status=2)
    terminal("diff", "explored/run.tape", "explored/run.tape")
    terminal("diff", "explored/run.tape", "tape-programs", status=1)


@pytest.mark.slow
def test_scenario_variables_faults_and_schedules_are_read():
    def explore(settings, **options):
        failing_setup = "async def setup(nc, folder): 1 / 0"  # ends the run before the program starts
        Path("changed.py").write_text(f"{Path(SCENARIO).read_text()}\n{failing_setup}\n{settings}\n")
        return natslab.explore("changed.py", WORKER, **options)

    known = FACTS["scenario"]
    assert (
        explore(f"SERVERS = 3\nFAULTS = {known['faults']}", only=", ".join(known["schedules"])).exit_code == 2
    )
    for variable in known["variables"]:
        with pytest.raises(natslab.CommandError):
            explore(f"{variable} = -1")


@pytest.mark.slow
def test_pytest_suite_keeps_its_results_and_artifacts():
    command = [sys.executable, "-m", "pytest", "--strict-markers", "--natslab-artifacts", "kept"]
    done = subprocess.run([*command, "application/suite.py"], capture_output=True, text=True)
    assert "1 failed, 2 passed" in done.stdout
    saved = {path.name for path in Path("kept").glob("*/*")}
    assert saved >= {"lab.tape", "lab.html", "server-n1.log", "program-prices.log"}


def upgrade_the_challenge():
    """Take the step of docs/upgrading.md for the import in the teacher's challenge."""
    source = Path("course/challenges/tripler/scenario.py")
    source.write_text(source.read_text().replace("natslab.challenges.", "natslab.course.challenges."))


@pytest.mark.slow
def test_course_keeps_its_work_and_the_teachers_challenge():
    upgrade_the_challenge()
    lesson = "01-publish-subscribe.ipynb"
    terminal("lessons", "course")
    assert Path("course", lesson).read_bytes() == (SAMPLES / "course" / lesson).read_bytes()
    assert read_json("course/course.natslab")["lessons"][0]["file"] == lesson
    assert "tripler" in terminal("challenge", "ls", cwd="course")
    terminal("challenge", "start", "tripler", "mine", cwd="course")
    terminal("challenge", "check", "tripler", "--", sys.executable, "worker.py", cwd="course/mine")
    assert passed_stages("course") == ["triples", "crashes", "greets"]
    terminal("challenge", "check", "tripler", "--", "false", cwd="course", status=1)


@pytest.mark.slow
@pytest.mark.parametrize(("file", "stage"), [("scenario.py", "triples"), ("judge.py", "greets")])
def test_challenge_with_a_former_import_path_is_listed_and_names_the_line(file, stage):
    upgrade_the_challenge()
    source = Path("course/challenges/tripler", file)
    source.write_text(f"\nfrom natslab.challenges.workloads import store\n{source.read_text()}")
    assert "tripler" in terminal("challenge", "ls", cwd="course")
    command = [sys.executable, "-m", "natslab", "challenge", "check", "tripler", "--stage", stage]
    done = subprocess.run([*command, "--", "false"], cwd="course", capture_output=True, text=True)
    output = done.stdout + done.stderr
    assert done.returncode == 2 and "Traceback" not in output
    assert all(part in output for part in ("natslab.challenges", "line 2", file)), output


@pytest.mark.slow
def test_downloaded_work_is_restored_whole():
    terminal("work", "restore", "work.zip", "--folder", "restored")
    for name, digest in FACTS["work"].items():
        assert hashlib.sha256(Path("restored", name).read_bytes()).hexdigest().startswith(digest), name
    assert os.access("restored/my work/run.sh", os.X_OK)
    assert passed_stages("restored") == ["triples", "crashes"]
    assert "crashes" in terminal("progress", "work.zip")


@pytest.mark.parametrize("commit", ["40e101f", "0a38ab6"])
def test_names_in_progress_files_still_exist(commit):
    facts = read_json(RELEASED / commit / "facts.json")
    for lesson, names in facts["exercises"].items():
        text = "\n".join(map(source_of, read_json(shipped() / lesson)["cells"]))
        assert set(names.split()) <= set(re.findall(r"(?m)^%%natslab (?:predict|check) +([\w-]+)", text)), (
            lesson
        )
    listed = {challenge["name"]: challenge for challenge in go("natslab challenge ls").json()}
    for name, released in facts["challenges"].items():
        assert listed[name]["number"] == released["number"]
        assert all(set(released[key]) <= set(listed[name][key]) for key in ("stages", "starters")), name


def test_teachers_key_gives_the_account_that_a_server_already_has():
    Path("teacher.nk").write_bytes(nkeys.encode_seed(bytes(32), nkeys.PREFIX_BYTE_USER))
    go("natslab class config again --server tls://127.0.0.1:4222 --nkey teacher.nk")
    old, new = (
        syntax.parse(Path(name, "class-account.conf").read_text(), Path()) for name in ("class", "again")
    )
    assert new == old


@pytest.mark.slow
def test_exports_are_imported_applied_and_generated_again(monkeypatch):
    known = FACTS["deployment"]
    for number, variable in enumerate(known["variables"]):
        monkeypatch.setenv(variable, f"samplePassword{number}")
    with natslab.Lab.start(files=["deployment/compose/compose.yaml"]) as lab:
        assert list(lab.servers) == ["n1", "n2", "n3"]
        assert lab.run("js apply deployment/nack --dry-run").exit_status == 1
        applied = {row["name"]: row["action"] for row in lab.run("js apply deployment/nack").json()}
        assert applied.items() >= known["applied"].items()
        assert lab.run("js apply deployment/nack --dry-run").exit_status == 0
        assert (
            restricted_to(lab.run("stream info ORDERS").json()["config"], known["stream"]) == known["stream"]
        )
        for kind, files in known["files"].items():
            generated = lab.run(f"natslab generate {kind} generated-{kind}")
            assert set(files) <= {path.name for path in generated.files}
            assert kind == "nack" or set(known["variables"]) <= set(generated.secrets)


@pytest.mark.slow
def test_results_keep_their_json_keys():
    exploration = natslab.explore(SCENARIO, WORKER, only="kill before ack 1")
    with natslab.Lab.start() as lab:
        program = lab.program("prices", [sys.executable, "application/prices.py"])
        results = {
            "exploration": exploration.json(),
            "exploration's failure": exploration.json()["failures"][0],
            "program ls": lab.run("natslab program ls").json()[0],
            "challenge ls": go("natslab challenge ls").json()[0],
            "apply": lab.run("js apply application/stream.yaml --dry-run").json()[0],
            "program.env": program.env,
        }
    for name, keys in FACTS["keys"].items():
        assert set(keys) <= set(results[name]), name
    assert set(FACTS["peers"]) <= set(catalogue.PEERS)
