"""Lessons in JupyterLab in Firefox."""

import json

import pytest

from natslab.course.lessons.editions import learner_edition
from tests.browser import firefox
from tests.browser.jupyter import LESSONS, running

pytestmark = [pytest.mark.browser, pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.mark.parametrize("name", firefox.LESSONS)
def test_pane_replay_and_what_if(tmp_path, name):
    with firefox.open_page(tmp_path) as page, running(tmp_path, lessons=0) as jupyter:
        copy = learner_edition(json.loads((LESSONS / name).read_bytes()))
        copy["metadata"]["natslab"]["lesson"] = name
        (jupyter.docs / name).write_text(json.dumps(copy))
        firefox.check_lesson(page, jupyter, name)
