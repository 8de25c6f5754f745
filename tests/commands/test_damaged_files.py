"""Commands on a full disk, and with damaged files or files that expand enormously."""

from __future__ import annotations

import zipfile
from pathlib import Path

import pytest

from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.runtime.lab import Lab
from tests.kit.disk import full_disk
from tests.kit.disk import snapshot as folder_contents
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import Bench, refusal
from tests.kit.wording import stable

DEEP = "[" * 100_000


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "stream backup {S} new",
        "object get {S} a -O old -f",
        "consumer add {S} c --pull --defaults --output old",
        "bench pub {s}.b --msgs 1 --csv old",
        "audit gather -o old",
    ],
)
def test_full_disk_leaves_the_old_files(
    go: Bench, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, snapshot
) -> None:
    monkeypatch.chdir(tmp_path)
    go("stream add {S} --subjects {s}.a --defaults")
    go("pub {s}.a new -J")
    go("object add {S}")
    go("object put {S} --name a", "x" * 200)
    if line.startswith("bench"):
        go(line)  # see full_disk
    Path("old").write_text("old")
    before = folder_contents(tmp_path)
    with pytest.raises(NatslabError) as caught, full_disk(50):
        go(line)
    assert folder_contents(tmp_path) == before
    assert stable(caught.value) == snapshot


def test_account_restore_skips_damaged_streams(go: Bench, tmp_path: Path) -> None:
    for name in "ABC":
        go(f"stream add {{S}}{name} --subjects {{s}}.{name} --defaults")
        go(f"pub {{s}}.{name} x -J")
        go(f"stream backup {{S}}{name} {tmp_path / name}")
        go(f"stream rm {{S}}{name} -f")
    (tmp_path / "A" / "backup.json").write_text(DEEP)
    (tmp_path / "B" / "stream.tar.s2").write_text("not an archive")
    result = go(f"account restore {tmp_path}")
    assert (result.exit_status, len(result.notes), len(result.rows)) == (1, 2, 1)
    assert go("stream info {S}C").state.messages == 1


@pytest.mark.parametrize(
    ("content", "reason"),
    [("{", "damaged"), ("[]", "damaged"), (DEEP, "nested"), ("{}" + " " * 2**24, "expands")],
    ids=["cut", "list", "deep", "compressed"],
)
def test_damaged_archive_member_is_skipped(go: Bench, tmp_path: Path, content: str, reason: str) -> None:
    good, bad = tmp_path / "good.zip", tmp_path / "bad.zip"
    go(f"audit gather -o {good}")
    with zipfile.ZipFile(good) as source, zipfile.ZipFile(bad, "w", zipfile.ZIP_DEFLATED) as target:
        for name in source.namelist():
            target.writestr(name, content if "/health/" in name else source.read(name))
    result = go(f"audit analyze {bad}")
    assert result.exit_status == 1 and reason in result.notes[0]
    assert "PASS" in [check["outcome_string"] for check in result]
    assert reason in refusal(f"server report health --archive {bad}").what


def test_archive_of_many_compressed_members_is_refused(lab: Lab, tmp_path: Path) -> None:
    with zipfile.ZipFile(tmp_path / "a.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for number in range(20):
            archive.writestr(f"{number}.json", " " * 2**20)
    assert "expands" in refusal(f"audit analyze {tmp_path / 'a.zip'}").what


@pytest.mark.parametrize(
    "text",
    [
        '{"metadata": ' + DEEP,
        "metadata: " + DEEP,
        "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(18)),
    ],
    ids=["json", "yaml", "aliases"],
)
def test_deeply_nested_or_aliased_config_is_refused(lab: Lab, text: str, snapshot) -> None:
    assert_message(refusal("stream add X", text), snapshot)


def test_deep_payload_is_not_json(go: Bench, snapshot) -> None:
    subscription = go("sub {s}.deep --count 1")
    go("pub {s}.deep", DEEP)
    with raises(ValueError, snapshot):
        subscription.wait(5).messages[0].json()


@pytest.mark.parametrize(
    "description",
    [
        "{",
        "{}",
        '{"name": "b", "size": "large"}',
        '{"name": "b", "size": 1e999}',
        '{"name": "b", "headers": {"a": 1}}',
        '{"name": "b", "options": {"link": "a"}}',
        '{"name": "b", "nuid": ">"}',
    ],
)
def test_damaged_object_info_does_not_affect_others(go: Bench, tmp_path: Path, description: str) -> None:
    go("object add {S}")
    go("object put {S} --name a", "whole")
    parse(f"pub '$O.{go.stream}.M.Yg==' -J", description).run()
    listing = go("object ls {S}")
    assert (listing.names, listing.exit_status, len(listing.notes)) == (["a"], 1, 1)
    remedy = refusal(f"object del {go.stream} b -f").hint
    go(remedy.partition("%js ")[2])
    assert go("object ls {S}").exit_status == 0
    assert go(f"object get {{S}} a -O {tmp_path / 'a'}").size == len("whole")
