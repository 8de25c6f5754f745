"""Names that Windows takes for a drive, a stream, a device or another file never become paths there."""

import datetime
import os
import re

import pytest

from natslab._system import paths
from natslab._util.times import from_unix_time
from natslab.auth import store
from natslab.commands.common import stored_context
from natslab.course import server_extension
from natslab.course.lessons.work_archive import INDEX, pack_work, unpack_work
from natslab.errors import CommandError, LabError
from natslab.operations.deployment.importing.files import read_servers
from natslab.servers.config import tenancy, topology
from tests.course.lessons.test_work import MARKER, hand_out, restore, zipped
from tests.kit.systems import IS_WINDOWS, posix_only

SPECIAL = ["C:", "C:x", "a:stream", "a\\b", "a?", "NUL", "con.txt", "Com1 .tar.gz", "a.", "a ", "GIT~1"]


@pytest.fixture
def windows_names(monkeypatch):
    """Apply Windows' rules for names on any system."""
    monkeypatch.setattr(paths, "_IS_WINDOWS", True)


@pytest.mark.parametrize("is_windows", [False, True])
def test_only_windows_rejects_its_special_names(monkeypatch, is_windows):
    monkeypatch.setattr(paths, "_IS_WINDOWS", is_windows)
    assert [name for name in SPECIAL if paths.is_file_name(name) == is_windows] == []
    assert all(map(paths.is_file_name, ["console", "a.nul", "com10", ".a", "é b", "a~", "chapter~1.txt"]))
    assert not any(map(paths.is_file_name, ["", ".", "..", "a/b", "a\0"]))
    assert paths.to_slashes("a\\b") == ("a/b" if is_windows else "a\\b")


@pytest.mark.parametrize("name", ["D:/outside.py", "a/D:x.py", "a.py:stream", "NUL", "a./b", "GIT~1/config"])
def test_work_with_a_special_name_is_not_restored(windows_names, name):
    omitted = []
    archive = zipped({f"top/{INDEX}": MARKER[INDEX], f"top/{name}": "x", "top/a/fine.py": "x"})
    assert list(unpack_work(archive, "work.zip", omitted)) == ["a/fine.py"]
    assert [entry.split()[0] for entry in omitted] == [name]


@pytest.mark.skipif(not IS_WINDOWS, reason="only Windows' paths ignore case")
def test_restoring_reports_names_that_differ_only_in_case(tmp_path):
    folder = hand_out(tmp_path / "course")
    result = restore(zipped(MARKER | {"A.py": "1", "a.py": "2", "NATSLAB-course.json": "{}"}), folder)
    assert result.written == ["A.py"] and (folder / "A.py").read_text() == "1"
    assert [entry.split()[0] for entry in result.omitted] == ["NATSLAB-course.json", "a.py"]


@pytest.mark.parametrize(
    ("use", "name"),
    [
        (stored_context.path_of, "C:x"),
        (lambda name: store.check_name(name, "an account"), "C:x"),
        (lambda name: tenancy.check_name(name, "user"), "con"),
        (lambda name: topology.supercluster({name: 1, "west": 1}), "aux"),
        (server_extension._check_folder_name, "C:/Users"),
        (server_extension._check_folder_name, "a\\..\\.."),
    ],
    ids=["context", "stored account", "user", "cluster", "drive", "parent folder"],
)
def test_special_name_is_refused(windows_names, use, name):
    with pytest.raises((CommandError, LabError), match=re.escape(name)):
        use(name)


@posix_only  # a server on Windows cannot store such a stream
def test_objects_and_streams_with_a_drive_in_their_name_are_not_saved(windows_names, go, tmp_path):
    go("js object add {S}")
    go("js object put {S} --name C:x", "content")
    with pytest.raises(CommandError, match="--output"):
        go(f"js object get {{S}} C:x -O {tmp_path}")
    go("js stream add C:y --subjects {s}.> --defaults")
    result = go(f"account backup {tmp_path} -f")
    assert result.exit_status == 1 and os.listdir(tmp_path) == [f"OBJ_{go.stream}"]


@pytest.mark.slow
def test_compose_file_mounts_an_absolute_path_with_includes(tmp_path):
    (tmp_path / "conf").mkdir()
    (tmp_path / "conf" / "nats.conf").write_text('include "../conf/name.conf"')
    (tmp_path / "conf" / "name.conf").write_text("server_name: mounted")
    (tmp_path / "compose.yaml").write_text(
        "services: {nats: {image: nats, command: -c /etc/conf/nats.conf, "
        f"volumes: ['{tmp_path / 'conf'}:/etc/conf:ro']}}}}"
    )
    assert [server.name for server in read_servers([tmp_path / "compose.yaml"])] == ["mounted"]


def test_times_outside_the_range_of_windows(tmp_path):
    assert from_unix_time(253402300799) == datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.UTC)
    (hand_out(tmp_path / "course") / "old.py").touch()
    os.utime(tmp_path / "course" / "old.py", (0, -1e8))
    assert unpack_work(pack_work(tmp_path / "course", []), "work.zip", [])["old.py"].modified == -1e8
