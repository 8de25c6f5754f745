"""`may_replace` accepts a file only if natslab wrote it and it is unchanged, or with `force`."""

import os
import subprocess
import sys

import pytest

from natslab._util.generated import (
    ExistingFileError,
    check_outputs,
    may_replace,
    write_output,
    writing_output,
    writing_outputs,
)
from tests.kit.systems import needs_links


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    (tmp_path / "work").mkdir()
    return tmp_path / "work"


@pytest.mark.slow
def test_own_file_is_replaced_by_another_process_and_nothing_is_added_to_it(folder):
    write_output(folder / "a.png", b"\x89PNG one")
    code = "import pathlib, natslab._util.generated as g; g.write_output(pathlib.Path('a.png'), b'two')"
    subprocess.run([sys.executable, "-c", code], cwd=folder, check=True)
    assert [(path.name, path.read_bytes()) for path in folder.iterdir()] == [("a.png", b"two")]


@pytest.mark.parametrize("content", ["", "edited", "one\n"])
def test_edited_file_needs_force(folder, content):
    write_output(path := folder / "a.csv", "one")
    path.write_text(content)
    with pytest.raises(ExistingFileError, match="--force"):
        write_output(path, "two")
    assert path.read_text() == content
    write_output(path, "two", force=True)
    write_output(path, "three")
    assert path.read_text() == "three"


def test_users_copy_of_an_output_is_kept_but_an_earlier_version_is_not(folder):
    write_output(folder / "a", "one")
    write_output(folder / "a", "two")
    for name in "ab":
        (folder / name).write_text("one")
    assert may_replace(folder / "a") and not may_replace(folder / "b")


def test_file_that_appears_during_the_work_is_kept(folder):
    with pytest.raises(ExistingFileError), writing_output(path := folder / "a"):
        path.write_text("mine")
    assert [path.read_text() for path in folder.iterdir()] == ["mine"]


def test_batch_removes_no_file_of_the_user_and_then_writes_nothing(folder):
    (folder / "mine").write_text("mine")

    def change():
        with writing_outputs() as batch:
            batch.write(folder / "new", "new")
            batch.remove(folder / "mine")

    with pytest.raises(ExistingFileError):
        change()
    assert os.listdir(folder) == ["mine"]


def test_unrecorded_file_needs_force(folder):
    with writing_outputs(record=False) as batch:
        batch.write(folder / "key", "secret")
    assert not may_replace(folder / "key")


def test_record_holds_for_this_process_without_a_data_folder(folder, tmp_path):
    (tmp_path / "data").write_text("not a folder")
    write_output(folder / "a", "one")
    write_output(folder / "a", "two")
    assert (folder / "a").read_text() == "two"


def test_folder_is_refused_even_with_force(folder):
    with pytest.raises(ExistingFileError):
        check_outputs(folder, force=True)


@needs_links
def test_link_is_followed_only_where_the_user_named_it(folder):
    write_output(folder / "own", "one")
    (folder / "mine").write_text("mine")
    for name in ("own", "mine"):
        (folder / f"to-{name}").symlink_to(name)
    write_output(folder / "to-own", "two")
    assert (folder / "own").read_text() == "two" and may_replace(folder / "own")
    assert not may_replace(folder / "to-own") and not may_replace(folder / "to-mine", follow_link=True)
