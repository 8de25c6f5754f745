"""Check a lesson's replays in the same run that compares its outputs, so that the lesson runs only once.

`python -m pytest --nbval -p tests.replays.under_nbval natslab/notebooks/` adds two tests to each lesson.
"""

import tempfile
from pathlib import Path

import pytest

from natslab.course.authoring.boundaries import BEGIN_EXPERIMENT
from natslab.course.lessons.experiment_starts import find_experiment_starts
from tests.replays.invariants import check_order, check_replay
from tests.replays.lessons import LESSONS, START, format_save, open_pictures


def execute(notebook, code, **options):
    reply = notebook.kernel.kc.execute_interactive(code, stop_on_error=False, timeout=240, **options)[
        "content"
    ]
    assert reply["status"] == "ok", reply


def find_violations(folder):
    pictures = list(open_pictures(folder))
    assert pictures
    for tape in {player.tape for _, player, _ in pictures}:
        yield from check_order(tape)
    for cell, player, last in pictures:
        yield from (f"{cell}: {violation}" for violation in check_replay(player, last))


class LessonItem(pytest.Item):
    def reportinfo(self):
        return self.path, None, self.nodeid


class StartRecording(LessonItem):
    def runtest(self):
        execute(self.parent, START)


class CheckReplays(LessonItem):
    """Every step of the lesson's replays respects the invariants."""

    def runtest(self):
        with tempfile.TemporaryDirectory() as folder:
            execute(self.parent, format_save(self.parent.nb, Path(folder)))
            if violations := list(find_violations(Path(folder))):
                pytest.fail("\n".join(violations), pytrace=False)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_call(item):
    """Begin experiments at headings too, as in the workbench."""
    if cell := getattr(item, "cell", None):
        notebook = item.parent.nb
        if any(notebook.cells[index] is cell for index in find_experiment_starts(notebook)):
            execute(item.parent, BEGIN_EXPERIMENT, silent=True)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    report = yield
    if report.passed and collector.path.name in {path.name for path in LESSONS}:
        # After the first cell, which then imports natslab as it does for a learner.
        assert "natslab picture" not in report.result[0].cell.source
        report.result.insert(1, StartRecording.from_parent(collector, name="recording"))
        report.result.append(CheckReplays.from_parent(collector, name="replays"))
    return report
