"""A fault that the teacher pushes at an awkward moment of a lesson, which runs in a real kernel."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.authoring.front_end import open_as_learner
from natslab.course.commands.class_cards import NAME_PLACEHOLDER, ClassCard
from natslab.course.lessons import progress
from tests.kit.external_nats import go, until
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_kernels")]

SOLUTION = "%nats pub news mine"
CELLS = {
    "up": "%load_ext natslab\n%natslab up\nimport natslab, nats, pathlib, time\nlab = natslab.current()",
    "bet": "%%natslab predict state\nWhat is the server's state?\n- up\n- down",
    "run": """nc = await nats.connect(lab.url)
pathlib.Path("running").touch()
while not pathlib.Path("proceed").exists():
    time.sleep(0.01)
%nats pub news hello""",
    "answer": "%%natslab answer state {=lab.server('n1').state}\nIt is {}.",
    "gap": f"### BEGIN SOLUTION\n{SOLUTION}\n### END SOLUTION",
    "check": "%%natslab check mine\nassert lab.server('n1').state == 'up'",
}
# Short pauses, a sign that a fault has arrived, and a record of what the lesson's client logs.
PREPARE = """import logging
from natslab.course.commands import pushed_faults
faults = pushed_faults.PushedFaults
faults.postpone.__defaults__ = (0.2,)
faults.inject = lambda *args, inject=faults.inject: (pathlib.Path("arrived").touch(), inject(*args))
logging.getLogger("nats").addHandler(logging.FileHandler("client.log"))"""


def test_lesson_goes_on_whenever_a_fault_arrives(teacher):
    cells = [new_markdown_cell("# News"), *(new_code_cell(s, id=f"70-{name}") for name, s in CELLS.items())]
    lesson = json.loads(json.dumps(new_notebook(cells=cells)))

    def push():
        assert go("natslab class push kill n1").facts["done"] == 1

    def run(name, source=None):
        reply = learner.run(f"70-{name}", source)
        assert not reply.error
        return "".join(reply.texts)

    with open_as_learner(lesson, "70-news.ipynb", TIMEOUT * 2) as learner, ThreadPoolExecutor() as pool:
        folder = learner.lesson.path.parent
        run("up")
        run("own", f"{PREPARE}\n{ClassCard(teacher).line.replace(NAME_PLACEHOLDER, 'A')}")
        request = learner.send("70-run")
        until((folder / "running").exists)
        pushing = pool.submit(push)
        until((folder / "arrived").exists)
        (folder / "proceed").touch()
        assert not learner.receive(request).error
        pushing.result()
        until(lambda: "True" in run("own", "nc.is_reconnecting"))
        assert not (folder / "client.log").read_text()

        assert mentions(run("answer"), "teacher", "kill n1", "It is up")
        push()
        assert mentions(run("gap", SOLUTION), "teacher", "kill n1")
        push()
        assert mentions(run("check"), "teacher", "kill n1", "done")

        run("own", "%natslab rewind off")
        push()
        assert mentions(run("check"), "teacher", "kill n1", "not yet")
        assert [record.right for record in progress.read_records(folder)] == [True]
        run("own", "%natslab class leave")
