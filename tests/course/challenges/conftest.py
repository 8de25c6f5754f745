import shutil

import pytest

from natslab.course.lessons import course
from tests.kit.capstones import DATA


@pytest.fixture
def doubler(tmp_path, monkeypatch):
    """A teacher's challenge in a folder of lessons, which is the working directory and has its starter."""
    folder = shutil.copytree(DATA / "doubler", tmp_path / "challenges" / "doubler")
    shutil.copy(folder / "starter" / "python" / "worker.py", tmp_path)
    course.write_selection(tmp_path, [])
    monkeypatch.chdir(tmp_path)
    return folder
