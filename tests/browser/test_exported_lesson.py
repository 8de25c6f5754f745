"""An exported lesson in a browser: its prediction, its card, and the recorded answers to its questions."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook
from playwright.sync_api import Browser, expect

pytestmark = pytest.mark.browser

CELLS = [
    "%load_ext natslab\n%natslab up",
    "%%natslab predict copies\nHow many copies arrive?\n- none\n- one",
    'reader = %nats sub news --as reader\n%nats pub news hello\nprint("reader has", reader.count)',
    "%natslab picture routing",
    '%%natslab answer copies {="one"}\nThe reader got {} copy.',
]
QUESTION = """\
**What if** nobody subscribes?

```diff
- sub news
+ sub other
```

<!--
assert reader.count == 0
# result: The message was discarded unread.
-->"""


def export(folder: Path, *options: str) -> Path:
    cells = [*map(new_code_cell, CELLS), new_markdown_cell(QUESTION, metadata={"tags": ["what-if"]})]
    nbformat.write(new_notebook(cells=cells), folder / "70-news.ipynb")
    command = [sys.executable, "-m", "natslab", "export", "./70-news.ipynb", *options]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=240, check=True)
    assert "Warning" not in done.stderr
    return folder / "70-news.html"


@pytest.fixture(scope="module")
def lesson(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return export(tmp_path_factory.mktemp("lesson"))


@pytest.mark.gate
def test_what_if_button_shows_the_recorded_run(browser: Browser, lesson: Path) -> None:
    with browser.new_page(viewport={"width": 390, "height": 844}) as page:
        problems: list[object] = []
        page.on("pageerror", lambda error: problems.append(error))
        page.on("request", lambda request: request.url == lesson.as_uri() or problems.append(request.url))
        page.goto(lesson.as_uri())
        original, change = page.locator(".lesson-outcome"), page.locator(".lesson-change")
        expect(original).to_be_hidden()
        page.get_by_role("button", name="none").click()
        expect(original).to_contain_text("The reader got one copy.", use_inner_text=True)

        # At rest, a picture says what the servers did. What the cell printed is the replay's last step.
        headline = original.locator("[data-key=sentence]")
        expect(headline).to_contain_text("news")
        original.get_by_role("button", name="Replay").click()
        original.locator(".nl-steps li button").last.click()
        expect(headline).to_contain_text("reader has")
        original.get_by_role("button", name="To the end").click()
        expect(headline).to_contain_text("news")

        expect(change).to_be_hidden()
        expect(change.locator(".natslab-place")).to_be_empty()
        page.get_by_role("button", name="nobody subscribes?").click()
        expect(change.locator("ins")).to_have_text("reader = %nats sub other --as reader")
        expect(change.locator(".nl-main")).to_have_text("The message was discarded unread.")
        expect(change.locator(".nl-main")).to_be_in_viewport()
        expect(change.locator("pre.lesson-output").first).to_contain_text("reader has 0")
        expect(change.locator(".nl-picture").first).to_contain_text("other")
        change.locator("[data-original]").click()
        expect(change).to_be_hidden()
        expect(original).to_be_in_viewport()
        assert problems == []


def test_answer_is_readable_without_javascript(browser: Browser, lesson: Path) -> None:
    with browser.new_page(java_script_enabled=False) as page:
        page.goto(lesson.as_uri())
        page.locator(".lesson-gate > summary").click()
        page.get_by_text("What if nobody subscribes?").click()
        expect(page.locator(".lesson-change .nl-main")).to_be_visible()
        assert "[routing]" in page.locator(".lesson-change").inner_text(), "the picture as text"


def test_labels_of_steps_are_never_cut_off(browser: Browser, lesson: Path) -> None:
    with browser.new_page() as page:
        page.goto(lesson.as_uri())
        page.get_by_role("button", name="none").click()
        page.get_by_role("button", name="Replay").click()
        labels = page.locator(".nl-steps li span:visible")
        expect(labels.first).to_be_visible()
        page.set_viewport_size({"width": 220, "height": 844})
        expect(labels).to_have_count(0)


def test_export_without_what_if_runs_shows_the_tested_result(browser: Browser, tmp_path: Path) -> None:
    with browser.new_page() as page:
        page.goto(export(tmp_path, "--no-what-if", "--theme", "dark").as_uri())
        page.locator(".lesson-gate > summary").click()
        page.get_by_role("button", name="nobody subscribes?").click()
        change = page.locator(".lesson-change")
        expect(change.locator(".nl-main")).to_have_text("The message was discarded unread.")
        expect(change).to_contain_text("not recorded")
        expect(change.locator(".lesson-output")).to_have_count(0)
        expect(page.locator(".natslab.nl.dark")).to_have_count(1)
