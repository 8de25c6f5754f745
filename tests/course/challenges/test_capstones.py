"""Each built-in challenge accepts correct solutions, and rejects wrong ones at the expected stage."""

import json
import re
import shlex
import shutil
import subprocess

import pytest

from natslab.commands import parse
from natslab.course.challenges.grader import check_challenge
from natslab.course.lessons import editions, progress
from natslab.course.lessons.marks import without_regions
from tests.kit.capstones import CHALLENGES, DATA, Solution, read_capstone, read_reference, solutions_of

pytestmark = pytest.mark.timeout(900)
each_challenge = pytest.mark.parametrize("challenge", CHALLENGES, ids=lambda challenge: challenge.name)
QUICK_STAGES = ("isolation", "shared-services", "checkout", "transfers", "gateway")  # a few seconds each


def each_solution(kind):
    solutions = [
        pytest.param(solution, marks=[] if solution.stage in QUICK_STAGES else pytest.mark.soak)
        for challenge in CHALLENGES
        for solution in solutions_of(challenge, kind)
    ]
    return pytest.mark.parametrize("solution", solutions, ids=str)


def read_guarantees(challenge):
    brief = (challenge.folder / "README.md").read_text(encoding="utf-8")
    return re.findall(r"^- \*\*(.+?)\*\*:", brief.partition("## Guarantees")[2], re.MULTILINE)


@each_challenge
def test_brief_states_every_guarantee_that_a_failure_can_name(challenge):
    code = "".join(path.read_text(encoding="utf-8") for path in challenge.folder.glob("*.py"))
    named = set(re.findall(r'(?<!")"([A-Z][a-z]+(?: [a-z]+){0,2}): ', code))
    if any(stage.faults for stage in challenge.stages):
        named.add("No stalls")
    assert named and named <= set(read_guarantees(challenge))


def test_completed_capstones_stay_complete_even_if_a_stricter_stage_fails(tmp_path, monkeypatch):
    released = DATA.parent / "released" / "40e101f"
    header, *_, sample = (released / "course" / progress.FILE).read_text().splitlines()
    capstones = json.loads((released / "facts.json").read_text())["challenges"]
    records = [
        json.dumps(json.loads(sample) | {"lesson": capstone["number"], "id": stage, "right": passed})
        for passed in (True, False)
        for capstone in capstones.values()
        for stage in capstone["stages"]
    ]
    (tmp_path / progress.FILE).write_text("\n".join([header, *records, ""]))
    monkeypatch.chdir(tmp_path)
    listed = {entry["name"]: entry for entry in parse("natslab challenge ls").run()}
    for name, capstone in capstones.items():
        assert listed[name]["passed"] == listed[name]["stages"] == capstone["stages"]
    numbers = {capstone["number"] for capstone in capstones.values()}
    tasks = [entry for entry in parse("natslab progress").run() if entry["lesson"] in numbers]
    assert {task["standing"] for task in tasks} == {"sure"}


@each_challenge
def test_notebook_has_the_brief_the_starter_and_the_stages(challenge):
    notebook = read_capstone(challenge)
    text = "\n\n".join(cell.source for cell in notebook.cells if cell.cell_type == "markdown")
    assert (challenge.folder / "README.md").read_text(encoding="utf-8").strip() in text
    name, reference = read_reference(challenge)
    starter = challenge.folder / "starter" / next(iter(challenge.starters)) / name
    assert starter.read_text(encoding="utf-8") == without_regions(reference)
    stages = [exercise.id for exercise in editions.find_exercises(notebook)]
    assert stages == [stage.name for stage in challenge.stages] and 3 <= len(stages) <= 5


@each_challenge
def test_three_wrong_solutions_break_guarantees_of_the_brief(challenge, tmp_path):
    guarantees = read_guarantees(challenge)
    solutions = solutions_of(challenge, "wrong")
    assert len(solutions) >= 3
    for solution in solutions:
        assert set(solution.guarantee.split("|")) <= set(guarantees) and challenge.find_stage(solution.stage)
        solution.write(tmp_path)  # its edits still apply


@pytest.mark.slow
@each_challenge
def test_starter_runs_and_fails_the_first_stage(challenge, tmp_path, monkeypatch):
    starter, _ = challenge.copy_starter(tmp_path)
    monkeypatch.chdir(tmp_path)
    (result,) = check_challenge(challenge.name, starter.command).results
    assert result.status == "failed", result.reason
    assert f"**{result.reason.partition(':')[0]}**" in (tmp_path / "README.md").read_text(encoding="utf-8")
    assert "Traceback" not in result.finding.output


@pytest.mark.slow
def test_shop_takes_back_stock_and_money_when_the_reference_compensates(tmp_path):
    (shop,) = (challenge for challenge in CHALLENGES if challenge.folder.name == "ecommerce")
    (result,) = Solution(shop, "reference").grade(tmp_path, stage="compensation", seed=1).results
    assert result.status == "passed", result.reason


@pytest.mark.slow
@pytest.mark.parametrize(
    "solution",
    [solution for challenge in CHALLENGES for solution in solutions_of(challenge, "wrong") if solution.quick],
    ids=str,
)
def test_stage_rejects_a_wrong_solution(solution, tmp_path):
    grade = solution.grade(tmp_path, stage=solution.stage, only=solution.only)
    assert grade.status == "failed", grade.report()
    assert re.match(f"({solution.guarantee}):", grade.results[0].reason), grade.report()


@pytest.mark.soak
@each_challenge
def test_program_that_does_nothing_fails_the_first_stage(challenge, tmp_path):
    name, _ = read_reference(challenge)
    (tmp_path / name).touch()
    command = [*shlex.split(next(iter(challenge.starters.values())).command)[:-1], tmp_path / name]
    assert [result.status for result in check_challenge(challenge.name, command).results] == ["failed"]


@pytest.mark.soak
@each_challenge
def test_reference_passes_every_stage(challenge, tmp_path):
    grade = Solution(challenge, "reference").grade(tmp_path)
    grade.check()
    assert len(grade.results) == len(challenge.stages)


@pytest.mark.soak
@each_solution("right")
def test_other_correct_solution_passes_every_stage(solution, tmp_path):
    if solution.file.endswith(".mjs"):
        shutil.copy(next(solution.challenge.folder.glob("starter/node/package.json")), tmp_path)
        subprocess.run(["npm", "install", "--no-audit"], cwd=tmp_path, check=True, capture_output=True)
    solution.grade(tmp_path).check()


@pytest.mark.slow
@each_solution("wrong")
def test_wrong_solution_fails_at_its_stage(solution, tmp_path):
    grade = solution.grade(tmp_path)
    result = grade.results[-1]
    assert (result.stage.name, result.status) == (solution.stage, "failed"), grade.report()
    assert re.match(f"({solution.guarantee}):", result.reason), grade.report()
