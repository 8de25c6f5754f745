"""`make pictures` leaves a lesson's file and its pictures alone unless they have changed or are named."""

import subprocess

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook

from tests.browser import pictures

pytestmark = pytest.mark.slow

CELLS = [
    "%load_ext natslab\n%natslab up -q\n%nats sub news -q",
    "import uuid\n%nats pub {=uuid.uuid4().hex} hello -q\n%natslab picture routing",
    "print('first')",
]


def test_only_changed_or_named_lessons_and_pictures_are_written(tmp_path, monkeypatch):
    path = tmp_path / "80-news.ipynb"
    monkeypatch.setattr(pictures, "LESSONS", tmp_path)
    monkeypatch.setattr(pictures, "find_chromium", lambda: None)
    monkeypatch.setattr(pictures, "write_book", lambda sources, book: None)
    monkeypatch.setattr(pictures, "views", lambda images: None)  # the manual's

    def redraws(*names):
        before = pictures.pictures(nbformat.read(path, 4).cells)
        monkeypatch.setattr("sys.argv", ["pictures", *names])
        assert pictures.main() == 0 if names else pictures.store(path, [])
        return pictures.pictures(nbformat.read(path, 4).cells) != before

    nbformat.write(new_notebook(cells=list(map(new_code_cell, CELLS))), path)
    assert redraws()
    assert "image/png" not in path.read_text()
    settings = "-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false"
    for command in ("init -q", "add .", f"{settings} commit -qm lesson"):
        subprocess.run(["git", *command.split()], cwd=tmp_path, check=True)

    assert not pictures.store(path, [])
    assert [redraws(name) for name in ("raft", "routing", "80")] == [False, True, True]

    path.write_text(path.read_text().replace("print('first')", "print('second')"))
    assert not redraws()
    assert nbformat.read(path, 4).cells[-1].outputs[0].text == "second\n"

    path.write_text(path.read_text().replace("sub news -q", "sub news"))
    assert redraws()
