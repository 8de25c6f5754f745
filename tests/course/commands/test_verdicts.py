"""A run of "In your application" gets the verdict of one check of the tape, whatever its language."""

import pytest

from natslab import events
from natslab.course.commands.tape_check import list_checks
from natslab.course.lessons.lessons import shipped
from tests.kit.front_end import open_lesson

CHECKS = list_checks()


def test_check_counts_only_new_clients_and_does_not_judge_a_burst():
    def send(client):
        fields = {"t": 0, "client": client, "id": client, "subject": "greetings.en"}
        return [events.Pub(**fields), events.Recv(**fields, sid=1, pattern="greetings.*")]

    run = [events.Conn(t=0, client="new"), *send("new")]
    burst = events.Many(t=0, client="new", way="pub", subject="greetings.en", count=500)
    assert CHECKS["00-app"].judge([*run, *send("earlier")]).holds
    assert not CHECKS["00-app"].judge([*run, *send("new")]).holds
    assert CHECKS["00-app"].judge([*run, burst]) is None


def test_verdict_names_the_first_count_that_differs(snapshot):
    def judge(deliveries, stored=1):
        fields = {"t": 0, "client": "a", "stream": "S"}
        run = [events.Store(**fields, seq=n + 1) for n in range(stored)]
        run += [events.Deliver(**fields, consumer="c", seq=1)] * deliveries
        return CHECKS["15-sil-app"].judge([events.Conn(t=0, client="a"), *run]).text

    assert [*map(judge, range(5)), judge(3, stored=0), judge(3, stored=2)] == snapshot


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "heading", [pytest.param(name, marks=[pytest.mark.soak] * (name != "02-app")) for name in CHECKS]
)
def test_python_and_a_snippet_get_the_same_verdict_once(heading):
    (path,) = (
        path for path in shipped().glob(f"{heading[:2]}-*") if f'"{heading}"' in path.read_text("utf-8")
    )
    with open_lesson(path.name) as page:
        page.run(next(iter(page.lesson.cells)))
        section = page.lesson.find_next(heading).section
        cells = [c for c in page.lesson.cells.values() if c.section == section and c.role == "experiment"]
        texts = [text for cell in cells for text in page.run(cell.id).texts]
        assert texts.count(passed := f"✓ {CHECKS[heading].claim}") == 1, texts

        # The id makes it the section's program. Python needs no compiler.
        code = "\n".join(cell.original for cell in cells).replace("lab.url", "os.environ['NATS_URL']")
        snippet = f"%%natslab snippet --fresh --wait 60s\nimport os\n{code}"
        assert page.run(f"go-{heading}", snippet).texts.count(passed) == 1

        extra = "\nnc = await nats.connect({})\nawait nc.publish('extra.one', b'')\nawait nc.drain()"
        verdict = page.run(f"go-{heading}", snippet + extra.format("")).texts[-1]
        assert "extra.one" in verdict and "✓" not in verdict
        reply = page.run(cells[-1].id, cells[-1].original + extra.format("lab.url"))
        assert reply.your_run["headline"] == verdict and "".join(reply.texts).count(verdict) == 1
