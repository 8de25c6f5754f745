"""Waits that time out, are hopeless or can still succeed, in a learner's kernel."""

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.authoring.front_end import open_as_learner
from natslab.course.authoring.questions import try_questions
from tests.kit.front_end import TIMEOUT, open_lesson
from tests.kit.wording import mentions

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_kernels")]
NAME = "70-jobs.ipynb"
START = """%load_ext natslab
%natslab up
import asyncio, contextlib, natslab, nats
nc = await natslab.current().connect("worker")
js = nc.jetstream()
%js stream add JOBS --subjects jobs --defaults -q
%nats pub jobs x --count 7 -J -q"""
WAIT = """async def drained(stream):
    natslab.current().settle(30)
    async with asyncio.timeout(0.1):
        await asyncio.Event().wait()

if n > 1:
    await drained("JOBS")"""
QUESTION = (
    "**What if** it is two?\n\n```diff\n- n = 1\n+ n = 2\n```\n<!--\nassert n == 2\n# result: Two.\n-->"
)
SLOW_WAITS = {
    "ack wait": """sub = await js.pull_subscribe("jobs", "w", config=nats.js.api.ConsumerConfig(ack_wait=n))
await sub.fetch(7)
await sub.fetch(1, timeout=60)""",
    "sleep": "await asyncio.sleep(n)",
    "counted attempts": """for _ in range(n):
    with contextlib.suppress(nats.errors.NoRespondersError):
        await nc.request("nobody", b"")
    await asyncio.sleep(1)""",
}


def lesson(wait):
    cells = [
        new_code_cell(START, id="70-up"),
        new_code_cell("n = 1\n%nats pub news hello", id="70-set"),
        new_markdown_cell(QUESTION, metadata={"tags": ["what-if"]}),
        new_code_cell(wait, id="70-wait"),
    ]
    return new_notebook(cells=cells)


@pytest.mark.parametrize("later_cells", ["warn", pytest.param("fail", marks=pytest.mark.soak)])
def test_a_timeout_after_a_question_is_reported_with_its_line_and_stream(later_cells):
    ((_, outcome, fault),) = try_questions(lesson(WAIT), NAME, TIMEOUT, later_cells=later_cells)
    assert bool(fault) == (later_cells == "fail")
    assert mentions(fault or outcome, "70-wait", "TimeoutError", 'await drained("JOBS")', 7)


@pytest.mark.soak
@pytest.mark.parametrize("kind", SLOW_WAITS)
def test_a_wait_that_can_succeed_is_not_cut_short(kind):
    with open_as_learner(lesson(SLOW_WAITS[kind]), NAME, TIMEOUT) as learner:
        for cell, source in [("up", None), ("wait", None), ("set", "n = 15"), ("wait", None)]:
            assert learner.run(f"70-{cell}", source).error == ""


@pytest.mark.soak
def test_retries_without_a_quorum_are_stopped():
    with open_lesson("24-raft-and-replicas.ipynb") as learner:
        learner.run("24-01")
        reply = learner.run("24-14", f"%natslab kill n3\n{learner.lesson.cells['24-14'].original}")
    assert mentions(reply.error, "Cancelled", "until_stored", "quorum", "n1", "n3")
