"""Each built-in challenge accepts correct solutions, and rejects wrong ones at the expected stage."""

import re
import shlex
import shutil
import subprocess

import pytest

from natslab.challenges.grader import check_challenge
from natslab.learning import editions
from tests.kit.capstones import CHALLENGES, Solution, read_capstone, read_reference, solutions_of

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


@each_challenge
def test_notebook_has_the_brief_the_starter_and_the_stages(challenge):
    notebook = read_capstone(challenge)
    text = "\n\n".join(cell.source for cell in notebook.cells if cell.cell_type == "markdown")
    assert (challenge.folder / "README.md").read_text(encoding="utf-8").strip() in text
    name, reference = read_reference(challenge)
    starter = challenge.folder / "starter" / next(iter(challenge.starters)) / name
    assert starter.read_text(encoding="utf-8") == editions.without_solution(reference)
    stages = [exercise.id for exercise in editions.find_exercises(notebook)]
    assert stages == [stage.name for stage in challenge.stages] and 3 <= len(stages) <= 5


@each_challenge
def test_three_wrong_solutions_break_guarantees_of_the_brief(challenge, tmp_path):
    brief = (challenge.folder / "README.md").read_text(encoding="utf-8")
    guarantees = re.findall(r"^- \*\*(.+?)\*\*:", brief.partition("## Guarantees")[2], re.MULTILINE)
    solutions = solutions_of(challenge, "wrong")
    assert len(solutions) >= 3
    for solution in solutions:
        assert solution.guarantee in guarantees and challenge.find_stage(solution.stage)
        solution.write(tmp_path)  # its edits still apply


@pytest.mark.live
@each_challenge
def test_starter_runs_and_fails_the_first_stage(challenge, tmp_path, monkeypatch):
    starter, _ = challenge.copy_starter(tmp_path)
    monkeypatch.chdir(tmp_path)
    (result,) = check_challenge(challenge.name, starter.command).results
    assert result.status == "failed", result.reason
    assert f"**{result.reason.partition(':')[0]}**" in (tmp_path / "README.md").read_text(encoding="utf-8")
    assert "Traceback" not in result.finding.output


@pytest.mark.live
def test_shop_takes_back_stock_and_money_when_the_reference_compensates(tmp_path):
    (shop,) = (challenge for challenge in CHALLENGES if challenge.folder.name == "ecommerce")
    (result,) = Solution(shop, "reference").grade(tmp_path, stage="compensation", seed=1).results
    assert result.status == "passed", result.reason


@pytest.mark.live
def test_shop_rejects_a_release_that_is_never_repeated(tmp_path):
    (shop,) = (challenge for challenge in CHALLENGES if challenge.folder.name == "ecommerce")
    # Only one publish per key, even if a slow machine causes a redelivery.
    publish = """if not os.path.exists(key):
                os.makedirs(key)
                await nc.publish("stock.release", json.dumps({"key": key}).encode())"""
    solution = Solution(shop, "publishes", edits=[('await call(nc, "stock.release", key=key)', publish)])
    (result,) = solution.grade(tmp_path, stage="timeouts", seed=1).results
    assert result.status == "failed" and "stock.release" in result.reason, result.reason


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


@pytest.mark.live
@each_solution("wrong")
def test_wrong_solution_fails_at_its_stage(solution, tmp_path):
    grade = solution.grade(tmp_path)
    result = grade.results[-1]
    assert (result.stage.name, result.status) == (solution.stage, "failed"), grade.report()
    assert result.reason.startswith(f"{solution.guarantee}:"), grade.report()
