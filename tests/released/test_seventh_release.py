"""The playground's goals, as commit 10500f2 saved them in a progress file and in a browser, stay met."""

import shutil

import pytest

from natslab.course.lessons import progress
from natslab.course.playground.levels import LEVELS
from natslab.course.playground.saved_goals import SavedGoals
from tests.released.checks import RELEASED, read_json

SAMPLES = RELEASED / "10500f2"


@pytest.mark.parametrize("is_from_browser", [False, True])
def test_saved_goals_keep_their_reasons(is_from_browser, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    shutil.copy(SAMPLES / progress.FILE, tmp_path)
    if is_from_browser:
        (tmp_path / progress.FILE).write_text(read_json(SAMPLES / "local-storage.json")[progress.FILE])
    saved = SavedGoals()
    saved.attach(lambda: tmp_path)
    saved.add(sale := LEVELS[4], sale.rules[0], "a slower sale", 3.5)
    absence, best = (goal.reason for level in LEVELS for goal in saved.list_goals(level) if goal.met)
    assert saved.list_goals(LEVELS[0])[2].met and "order 3" in absence and not saved.warning
    assert ("slower" if is_from_browser else "3 s") in best
