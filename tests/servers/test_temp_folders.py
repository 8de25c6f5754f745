"""A new lab sweeps up only the folders that natslab provably created."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from natslab._system import temp_folders
from natslab.errors import ServerError
from natslab.loop import run
from natslab.servers.process.supervisor import Supervisor, supervisor


def abandon(base):
    """Return a folder as a killed supervisor leaves it."""
    path, lock = temp_folders.create(str(base), "natslab_")
    os.close(lock)
    Path(path, "n1").mkdir()
    Path(path, "n1", "data").write_text("x")
    return Path(path)


def age(base):
    for path in base.iterdir():
        os.utime(path, (1, 1), follow_symlinks=False)


@pytest.mark.slow
def test_first_folder_of_a_supervisor_sweeps_only_abandoned_ones(tmp_path):
    base, elsewhere = tmp_path / "tmp", tmp_path / "elsewhere"
    for folder in (base / "natslab_workshop", base / "natslab_0123abcd", elsewhere):
        folder.mkdir(parents=True, mode=0o700)
        (folder / "notes").write_text("x")
    os.mkfifo(base / "natslab_workshop" / temp_folders.MARKER)
    (base / "natslab_link").symlink_to(elsewhere)
    linked, copied = abandon(elsewhere), abandon(elsewhere)
    (base / linked.name).symlink_to(linked)
    shutil.copytree(copied, base / copied.name)
    abandon(base).rename(base / "natslab_kept")
    _, lock = temp_folders.create(str(base), "natslab_")
    age(base)
    abandon(base)  # too recent
    before = sorted(tmp_path.rglob("*"))
    abandoned = abandon(base)
    (abandoned / "link").symlink_to(elsewhere)
    os.utime(abandoned, (1, 1))

    own = Supervisor()
    run(own.remove_folder(run(own.make_folder(within=base))))
    own.close(30)
    os.close(lock)

    assert sorted(tmp_path.rglob("*")) == before


def test_store_in_an_abandoned_folder_is_kept(tmp_path):
    store = abandon(tmp_path) / "n1"
    run(supervisor().lock(store))
    run(supervisor().unlock(store))
    age(tmp_path)
    temp_folders.sweep(str(tmp_path), "natslab_")
    assert (store / "data").exists()


def test_lock_of_a_store_is_not_written_through_a_link(tmp_path):
    (tmp_path / "notes").write_text("mine")
    (tmp_path / ".natslab.lock").symlink_to("notes")
    with pytest.raises(ServerError, match=r"\.natslab\.lock"):
        run(supervisor().lock(tmp_path))
    assert (tmp_path / "notes").read_text() == "mine"


def test_folder_that_was_replaced_by_a_link_is_not_followed(tmp_path):
    project = abandon(tmp_path)
    (tmp_path / "link").symlink_to(project)
    temp_folders.remove_tree(str(tmp_path / "link"))
    assert (project / "n1" / "data").exists()


@pytest.mark.slow
@pytest.mark.parametrize("mode", [0o555, 0o000])
def test_read_only_folders_are_removed(tmp_path, mode):
    folder, outside = abandon(tmp_path), tmp_path / "outside"
    outside.mkdir(0o500)
    (folder / "n1" / "link").symlink_to(outside)
    (folder / "n1").chmod(mode)
    # Root would ignore the permissions.
    as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    code = f"from {temp_folders.__name__} import remove_tree; remove_tree({str(folder)!r})"
    subprocess.run([*as_user, sys.executable, "-c", code], check=True)
    assert not folder.exists()
    assert outside.stat().st_mode & 0o777 == 0o500
