"""Every experiment and solution can be run twice, and every what-if question has the answer that it gives."""

import random
import time

import pytest

from natslab.course.authoring.attempts import task_cells
from natslab.course.authoring.questions import try_questions
from natslab.course.lessons import lessons, notebook_file
from natslab.course.lessons.what_if import find_questions
from tests.kit.front_end import TIMEOUT, change_a_number, find_faults, list_solutions, list_steps, open_lesson
from tests.kit.solutions import TASKS, attempts_of

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_kernels")]
NAMES = sorted(path.name for path in lessons.shipped().glob("*.ipynb"))
WITH_TASKS = sorted({path.name for path, _ in TASKS})
ASKING = [name for name in NAMES if '"what-if"' in (lessons.shipped() / name).read_text("utf-8")]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", [pytest.param(n, marks=[pytest.mark.soak] * (n[:2] != "04")) for n in NAMES])
def test_each_experiment_can_be_run_twice(name):
    solutions, faults = list_solutions(name), []
    with open_lesson(name) as front_end:
        for step in list_steps(front_end.lesson):
            if step[0].role != "outside":
                for cell in step * (2 if step[0].role == "experiment" else 1):
                    if cell.role != "outside" and "%natslab recall" not in cell.source:
                        faults += find_faults(cell, front_end.run(cell.id, solutions.get(cell.id)))
            assert faults == []


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "name",
    [pytest.param(n, marks=[pytest.mark.soak] * (n != "15-acknowledgement.ipynb")) for n in WITH_TASKS],
)
def test_a_corrected_solution_passes_its_check(name):
    attempts, faults = attempts_of(lessons.shipped() / name), []
    notebook, solutions = attempts[0].notebook, list_solutions(name)
    with open_lesson(name) as front_end:
        cells = front_end.lesson.cells
        front_end.run(next(iter(cells)))
        for task, (gap, check) in task_cells(notebook).items():
            solution, *rest = (cell.id for cell in notebook.cells[gap : check + 1] if cell.id in cells)
            wrong = [each.source for each in attempts if (each.task, each.kind) == (task, "wrong solution")]
            for source in [*wrong, solutions[solution]][0], solutions[solution]:
                replies = [front_end.run(solution, source), *map(front_end.run, rest)]
            if any(reply.error for reply in replies) or "[x]" not in "".join(replies[-1].texts):
                faults.append((task, [reply.error or reply.texts for reply in replies]))
    assert faults == []


@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", ASKING)
@pytest.mark.parametrize("later_cells", ["skip", pytest.param("fail", marks=pytest.mark.soak)])
def test_what_if_questions(name, later_cells):
    notebook = notebook_file.read(lessons.shipped() / name)
    results = list(try_questions(notebook, name, TIMEOUT, later_cells=later_cells))
    assert len(results) >= len(find_questions(notebook))
    assert [result for result in results if result[2]] == []


def test_the_cards_of_the_cluster_lesson_answer_its_questions_after_another_fault():
    edits = {
        "23-28": ("cut n1 n3", "cut n1 n2", "1 copy"),
        "23-35": ('server("n1")', 'server("n3")', "for ben"),
    }
    with open_lesson("23-first-cluster.ipynb") as front_end:
        front_end.run("23-01")
        for first, *hidden in list_steps(front_end.lesson):
            if first.id in edits:
                old, new, answer = edits[first.id]
                replies = [front_end.run(first.id, first.original.replace(old, new))]
                replies += [front_end.run(cell.id) for cell in hidden if cell.role != "proof"]
                assert answer in [reply.your_run for reply in replies if reply.your_run][-1]["headline"]


WALKED = [name for name in NAMES if name.startswith(("00", "01", "02", "03", "04", "11", "14", "15"))]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", [pytest.param(s, marks=pytest.mark.soak if s else ()) for s in range(27)])
def test_a_random_walk_never_fails_in_the_authors_code(seed):
    r = random.Random(seed)
    with open_lesson(WALKED[seed % len(WALKED)]) as front_end:
        steps = [step for step in list_steps(front_end.lesson) if step[0].role == "experiment"]
        position, edited, log = 0, set(), []
        front_end.run(steps[0][0].id)
        for _ in range(15):
            position = r.choice([position, position + 1, position + 1, r.randrange(len(steps))]) % (
                len(steps) - 1
            )
            first, *hidden = steps[position]
            source = change_a_number(first.original, r) if r.random() < 0.4 else first.original
            (edited.discard if source == first.original else edited.add)(first)
            is_changed = any(cell.section == first.section and cell.index <= first.index for cell in edited)
            log.append(action := r.choice(["", "", "", "click", "interrupt"]))
            if action == "click":
                click = "__import__('natslab').frontend.run_command('natslab kill n1')"
                front_end.client.execute(click, reply=True, stop_on_error=False, timeout=TIMEOUT)
            elif action == "interrupt":
                request = front_end.send(first.id, source)
                time.sleep(r.uniform(0.05, 0.3))
                front_end.manager.interrupt_kernel()
                front_end.receive(request)
            log.append(source)
            reply = front_end.run(first.id, source)
            assert set(reply.edited_cells) <= {cell.id for cell in edited}, log
            is_changed |= bool(reply.edited_cells)  # an edit to set-up outlives its section
            faults = [] if is_changed else find_faults(first, reply)
            for cell in hidden if not reply.error or first.may_fail else ():
                faults += find_faults(cell, front_end.run(cell.id), is_changed=is_changed)
            assert faults == [], log
