"""Reading and writing the archives of `nats audit gather`."""

import zipfile

import pytest

from natslab.commands.common.capture import ArchiveWriter, AuditArchive
from natslab.errors import CommandError
from tests.kit.refusals import assert_message, raises


def archive_of(path, *answers, server="n1"):
    writer = ArchiveWriter()
    for answer in answers:
        writer.add("connections", answer, cluster="east", server=server)
    writer.write(path, {})
    return path


def test_pages_of_one_server_are_joined(tmp_path):
    pages = [{"server": {"name": "n1"}, "data": {"total": 2, "connections": [cid]}} for cid in (1, 2)]
    (answer,) = AuditArchive(archive_of(tmp_path / "a.zip", *pages)).replies("CONNZ")
    assert answer["data"] == {"total": 2, "connections": [1, 2]}


@pytest.mark.parametrize("server", ["../n1", "a/b", "a\\b"])
def test_name_that_is_a_path_is_left_out(tmp_path, server):
    assert AuditArchive(archive_of(tmp_path / "a.zip", {"data": {}}, server=server)).replies("CONNZ") == []


def test_answer_of_the_wrong_shape_is_skipped(tmp_path, snapshot):
    capture = AuditArchive(archive_of(tmp_path / "a.zip", {"data": [1]}))
    assert capture.replies("CONNZ") == []
    assert_message(capture.problems, snapshot, "0001.json")


def test_report_that_is_never_gathered_is_refused(tmp_path, snapshot):
    with raises(CommandError, snapshot, "RAFTZ", "--archive"):
        AuditArchive(archive_of(tmp_path / "a.zip")).replies("RAFTZ")


def test_other_compression_than_deflate_is_refused(tmp_path, snapshot):
    with zipfile.ZipFile(archive_of(tmp_path / "a.zip")) as source:
        members = {name: source.read(name) for name in source.namelist()}
    with zipfile.ZipFile(tmp_path / "b.zip", "w", zipfile.ZIP_STORED) as target:
        for name, content in members.items():
            target.writestr(name, content)
            target.getinfo(name).compress_type = zipfile.ZIP_BZIP2  # as the archive's directory declares it
    with raises(CommandError, snapshot, "deflate"):
        AuditArchive(tmp_path / "b.zip")
