"""The ninety-minute workshop in a live class: three learners, a pushed fault and a network outage."""

import contextlib
import dataclasses
import re
import shlex
import shutil
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from natslab.course.commands.class_cards import NAME_PLACEHOLDER
from natslab.course.lessons import progress
from natslab.course.lessons.roster import read_roster
from natslab.loop import run
from tests.browser.jupyter import running
from tests.browser.playground.tab import SLOW, visit
from tests.browser.reader import CARD
from tests.browser.seat import FOLDER, Seat
from tests.browser.slow_link import SlowLink
from tests.course.classroom.conftest import Forward
from tests.kit import workshop

pytestmark = [pytest.mark.browser, pytest.mark.soak]

NAMES = ["Ann", "Bob", "Cem"]
OUTAGE = 4000  # ms
#: By lesson, the id of its task's gap.
TASKS = {"00": "00-28b", "03": "03-34h", "11": "11-43", "23": "23-31c"}
EXECUTE = """async code => {
  const future = jupyterapp.shell.currentWidget.sessionContext.session.kernel.requestExecute({ code });
  let text = '';
  future.onIOPub = ({ content }) => (text += content.data?.['text/plain'] ?? content.evalue ?? '');
  await future.done;
  return text;
}"""


@dataclasses.dataclass
class Network:
    """A learner's connections: from the browser to Jupyter, and from the kernels to the class."""

    to_jupyter: SlowLink
    to_class: Forward

    def interrupt(self, page):
        run(self.to_class.stop())
        with self.to_jupyter.cut():
            page.wait_for_timeout(OUTAGE)
        run(self.to_class.start())


def natslab(words, folder):
    done = subprocess.run(
        [sys.executable, "-m", "natslab", *words], cwd=folder, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def counts(teacher, lesson):
    """Return the cells with the numbers of finished and of stuck learners in the row of a lesson's task."""
    row = teacher.class_card.locator("tbody tr").filter(has_text=re.compile(f"^{lesson} "))
    return row.locator("td:nth-of-type(2), td:nth-of-type(3)")


def take_cluster_lesson(teacher, seats, networks):
    for seat in seats.values():
        seat.read(until="23-20a")
    pushed = teacher.page.evaluate(EXECUTE, re.search("`(%natslab class push .+?)`", workshop.TEXT)[1])
    assert f"{len(seats)} of {len(seats)}" in pushed
    for name, seat in seats.items():
        expect(seat.page.locator(".jp-StatusBar-Widget")).to_contain_text("n2 is down")
        seat.read(until="23-35")
        expect(seat.cell("23-21").locator(CARD)).to_contain_text(re.compile("teacher.*kill n2"))
        seat.press("23-35")
        expect(seat.cell("23-35").locator(".jp-InputPrompt").first).to_contain_text("*")
        networks[name].interrupt(seat.page)
        seat.wait()
        if seat.page.locator(".natslab-connection").count():  # it says to run the cell again
            print(f"{name} had to repeat the cell")
            seat.press("23-35")
            seat.wait()
        expect(seat.cell("23-35").locator(f"{CARD} .natslab-tested")).to_be_visible()


def get_stuck(teacher, seats):
    """The last learner fails the first lesson's task twice, after the others have finished it."""
    *others, (name, stuck) = seats.items()
    for _, seat in others:
        seat.read()
    stuck.read(until=TASKS["00"])
    for _ in range(2):
        stuck.attempt(TASKS["00"], is_right=False)
    expect(counts(teacher, "00")).to_have_text([str(len(others)), "1"])
    overview = teacher.class_card.locator(".nl-class")
    expect(overview).not_to_contain_text(name)
    overview.locator(".nl-stuck button").click()
    expect(overview.locator("li")).to_have_text([re.compile(f"{name} 2 ")])
    overview.get_by_role("button", name="Hide the names").click()
    stuck.attempt(TASKS["00"], is_right=True)


@pytest.mark.timeout(3600)
def test_three_learners_finish_the_workshop_with_their_own_progress(browser, tmp_path):
    prepare, hand_out = map(shlex.split, re.findall(r"(?m)^natslab ((?:lessons|handout) .+)$", workshop.TEXT))
    with contextlib.ExitStack() as stack:
        jupyter = stack.enter_context(running(tmp_path / "teacher", lessons=0))
        natslab(prepare, jupyter.docs)
        teacher = Seat(browser, jupyter, "%natslab class open", choice=1)
        stack.callback(teacher.page.close)
        teacher.open(workshop.LESSONS[0])
        teacher.read()
        teacher.close()
        assert progress.read_records(teacher.folder)
        natslab(hand_out, jupyter.docs)

        command = teacher.class_card.locator(".nl-join").inner_text()
        port = re.search(r":(\d+) ", command)[1]
        seats, networks = {}, {}
        for choice, name in enumerate(NAMES):
            own = stack.enter_context(running(tmp_path / "class" / name, lessons=0))
            shutil.copytree(jupyter.docs / hand_out[-1], own.docs / FOLDER)
            network = networks[name] = Network(stack.enter_context(SlowLink(own)), Forward(int(port)))
            run(network.to_class.start())
            stack.callback(lambda forward=network.to_class: run(forward.stop()))
            joining = command.replace(port, str(network.to_class.port)).replace(NAME_PLACEHOLDER, name)
            seats[name] = Seat(browser, network.to_jupyter.jupyter, joining, choice)
            stack.callback(seats[name].page.close)
            with visit(browser, own, "lab/workspaces/playground?reset&natslab-playground=1") as tab:
                tab.root.wait_for(timeout=SLOW)
                tab.open_level(2)
        expect(teacher.class_card.get_by_role("button")).to_have_text([f"{len(NAMES)} not begun"])

        for lesson in workshop.LESSONS:
            for seat in seats.values():
                seat.open(lesson)
            if lesson.startswith("00"):
                get_stuck(teacher, seats)
            elif lesson.startswith("03"):
                for seat in seats.values():
                    seat.read(until="03-03a")
                    seat.ask_what_if("03-34f")
            elif lesson.startswith("23"):
                take_cluster_lesson(teacher, seats, networks)
            for seat in seats.values():
                seat.read()
                assert seat.notebook.faults == []
                seat.close()
            expect(counts(teacher, lesson[:2])).to_have_text([str(len(NAMES)), "0"])
        expect(teacher.class_card.locator(".nl-row button")).to_have_text([f"{len(NAMES)} in lesson 23"])

        folders = [seat.folder for seat in seats.values()]
        report = natslab(["progress", *map(str, folders)], tmp_path)
        print(report)
        assert len({tuple(seat.guesses.values()) for seat in seats.values()}) == len(NAMES)
        for works, seat in zip(read_roster(folders).learners.values(), seats.values(), strict=True):
            scored = [work.scored_record(*key) for work in works.values() for key in work.exercises]
            assert {(r.lesson, r.id): r.choice for r in scored if r and r.kind == "bet"} == seat.guesses
            assert all(scored) and [r.right for r in scored if r.kind == "task"] == [True] * len(TASKS)
        failures = [sum(r.kind == "task" and not r.right for r in progress.read_records(f)) for f in folders]
        assert failures == [0] * (len(NAMES) - 1) + [2]
        assert all(len(re.findall(rf"(?m)^\W*{name}\b", report)) == len(TASKS) for name in NAMES)
        assert "closed" in teacher.page.evaluate(EXECUTE, "%natslab class close")
