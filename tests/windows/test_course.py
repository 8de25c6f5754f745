"""The course and the system's guarantees, in natslab for Windows."""

import shutil
from xml.etree import ElementTree

import pytest

from tests.kit.checkout import ROOT
from tests.windows.wine import MARKS, run_in_wine

pytestmark = MARKS

#: The number of cells that say that they have skipped something which Windows cannot do.
SKIPPING = {"29": 4, "38": 1, "48": 1, "50": 1}
LESSONS = sorted(
    (path.name for path in ROOT.glob("natslab/notebooks/[0-9]*.ipynb")), reverse=True
)  # the longest first


def test_processes_files_and_channels(tmp_path):
    shutil.copytree(
        ROOT / "tests" / "system", tmp_path / "system", ignore=shutil.ignore_patterns("__pycache__")
    )
    assert "skipped" not in run_in_wine(tmp_path, "pytest", "-q", "-o", "markers=slow", "system")


@pytest.mark.parametrize("lesson", LESSONS)
def test_lesson(tmp_path, lesson):
    run_in_wine(tmp_path, "natslab", "test", "--timeout", "300", "--junit", "result.xml", lesson)
    reasons = [skip.get("message") for skip in ElementTree.parse(tmp_path / "result.xml").iter("skipped")]
    assert sum("Windows" in reason for reason in reasons) == SKIPPING.get(lesson[:2], 0), reasons
