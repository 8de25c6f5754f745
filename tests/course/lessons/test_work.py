"""Downloading a learner's work as a zip file, and restoring it."""

import io
import json
import os
import random
import re
import stat
import unicodedata
import zipfile
from pathlib import Path
from urllib.parse import quote

import pytest
from click.testing import CliRunner

from natslab._util.files import write_atomic
from natslab.auth import keys
from natslab.cli import main
from natslab.course import server_extension
from natslab.course.classroom.remote import parse_servers
from natslab.course.classroom.server_config import server_files
from natslab.course.lessons import course, lessons, notebook_file, outline, progress, roster, work_archive
from natslab.course.lessons.progress import Record
from natslab.course.lessons.restoring import restore_work
from natslab.course.lessons.work_archive import INDEX, pack_work, unpack_work
from natslab.course.lessons.work_secrets import mask_secrets
from natslab.errors import CommandError
from tests.kit.disk import full_disk
from tests.kit.systems import needs_links, posix_only

FIRST, SECOND = "00-meet-the-lab.ipynb", "01-publish-subscribe.ipynb"
SAMPLE = Path(__file__).parents[2] / "data" / "work-1.zip"
MARKER = {INDEX: b'{"format": 1, "files": {}}'}


def hand_out(folder):
    folder.mkdir()
    course.write_selection(folder, [FIRST, SECOND])
    lessons.lay_out(lessons.shipped(), folder)
    return folder


def work_on(path, ran, text=None):
    notebook = notebook_file.read(path)
    notebook["metadata"].setdefault("natslab", {})["ran"] = ran
    if text:
        notebook["cells"][0]["source"] = text
    path.write_text(json.dumps(notebook))


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)


def contents(folder):
    return {p.relative_to(folder).as_posix(): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def restore(archive, folder):
    omitted = []
    return restore_work(unpack_work(archive, "work.zip", omitted), folder, omitted)


@pytest.fixture
def fresh(tmp_path):
    return hand_out(tmp_path / "fresh")


@pytest.fixture
def old(tmp_path):
    folder = hand_out(tmp_path / "old")
    work_on(folder / FIRST, ["00-a"], "my notes")
    os.utime(folder / FIRST, (1e9, 1e9))
    write(folder, {"lesson-60/café.py": "print(1)", "run.sh": "true"})
    (folder / "run.sh").chmod(0o755)
    progress.append_record(folder, Record("00", "bet", "first", False, t=10.0))
    progress.append_record(folder, Record("00", "task", "tea", True, t=30.0))
    return folder


def test_fresh_session_gets_files_times_and_progress(old, fresh):
    result = restore(pack_work(old, []), fresh)
    assert contents(fresh) == contents(old) and not result.list_notes()
    assert (fresh / FIRST).stat().st_mtime == 1e9 and os.access(fresh / "run.sh", os.X_OK)
    assert FIRST in lessons.lay_out(lessons.shipped(), fresh)  # recognised as changed, and kept


def test_empty_folder_also_gets_the_course_and_added_lessons(old, tmp_path):
    write(old, {f"{course.ADDED_FOLDER}/70-own.ipynb": (lessons.shipped() / SECOND).read_text()})
    course.write_selection(old, [FIRST, SECOND, "70-own.ipynb"])
    lessons.lay_out(lessons.shipped(), old)
    restore(pack_work(old, []), new := tmp_path / "new")
    assert sorted(contents(new)) == sorted(contents(old))
    assert (new / outline.FILE).read_bytes() == (old / outline.FILE).read_bytes()

    work_on(new / course.ADDED_FOLDER / "70-own.ipynb", [], "the teacher's correction")
    assert restore(pack_work(old, []), new).written == []


def test_existing_work_is_kept_and_progress_is_merged_once(old, fresh):
    write(old, {"mine-1-run.sh": "earlier"})
    course.write_selection(old, [FIRST])
    work_on(old / SECOND, ["01-a"])
    work_on(fresh / FIRST, ["00-b"], "newer notes")
    work_on(fresh / SECOND, ["01-b"])
    write(fresh, {"run.sh": "false"})
    progress.append_record(fresh, Record("00", "bet", "first", True, t=20.0))
    before, archive = contents(fresh), pack_work(old, [])

    result = restore(archive, fresh)
    after = contents(fresh)
    assert result.backups == [f"mine-1-{FIRST}", "mine-2-run.sh"]
    assert [after[name] for name in result.backups] == [before[FIRST], before["run.sh"]]
    assert after["mine-1-run.sh"] == b"earlier" and b"my notes" in after[FIRST]
    assert after[course.FILE] == before[course.FILE] and course.FILE in result.omitted[0]
    ran = [set(notebook_file.cells_run(notebook_file.parse(after[name]))) for name in (FIRST, SECOND)]
    assert ran == [{"00-a", "00-b"}, {"01-a", "01-b"}]
    assert [record.t for record in progress.read_records(fresh)] == [10, 20, 30]

    (fresh / FIRST).write_text(json.dumps(json.loads(after[FIRST]), indent=3))  # as Jupyter saves it again
    after = contents(fresh)
    again = restore(archive, fresh)
    assert contents(fresh) == after and (again.written, again.records) == ([], 0)


@pytest.mark.parametrize(("here", "merged"), [(False, False), (True, True), (None, None)])
def test_merged_runs_keep_whether_an_earlier_release_finished_the_lesson(old, fresh, here, merged):
    for folder, flag in ((old, False), (fresh, here)):
        notebook = notebook_file.read(folder / FIRST)
        notebook["metadata"]["natslab"] |= {"ran": [f"00-{folder.name}"], "finished_earlier": flag}
        notebook["cells"][0]["source"] = folder.name
        (folder / FIRST).write_text(json.dumps(notebook))
    restore(pack_work(old, []), fresh)
    assert notebook_file.read(fresh / FIRST)["metadata"]["natslab"].get("finished_earlier") is merged


@posix_only
def test_full_disk_changes_nothing(old, fresh):
    write(old, {"zz.txt": "x" * 200_000})
    work_on(fresh / FIRST, [], "only here")
    before, archive = contents(fresh), pack_work(old, [])
    with pytest.raises(CommandError), full_disk(100_000):
        restore(archive, fresh)
    assert contents(fresh) == before


def test_replaced_work_is_on_disk_at_every_step(old, fresh, monkeypatch):
    write(fresh, {"run.sh": "only here"})
    before, archive = contents(fresh), pack_work(old, [])
    replace, synced = os.replace, {(fresh / "run.sh").stat().st_ino}

    def replace_and_check(source, target):
        replace(source, target)
        copies = [path for path in fresh.glob("*run.sh") if path.read_text() == "only here"]
        assert any(path.stat().st_ino in synced for path in copies)  # what a power cut would leave
        if target.name == progress.FILE:
            raise KeyboardInterrupt

    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    monkeypatch.setattr(os, "replace", replace_and_check)
    with pytest.raises(KeyboardInterrupt):
        restore(archive, fresh)
    assert contents(fresh) == before


def test_untouched_lesson_does_not_replace_work(old, fresh):
    work_on(fresh / SECOND, [], "only here")
    restore(pack_work(old, []), fresh)
    assert "only here" in (fresh / SECOND).read_text()


def test_damaged_progress_file_is_kept(old, fresh):
    write(fresh, {progress.FILE: '{"lesson": "00", "kind": "be'})
    (backup,) = restore(pack_work(old, []), fresh).backups
    assert (fresh / backup).read_text().endswith('"be') and len(progress.read_records(fresh)) == 2


@posix_only
def test_credentials_caches_and_links_stay_behind(old, monkeypatch):
    expected = set(unpack_work(pack_work(old, []), "", []))
    assert expected == {FIRST, progress.FILE, course.FILE, "lesson-60/café.py", "run.sh"}
    monkeypatch.setenv("XDG_DATA_HOME", str(old / "data"))
    others = ["data/natslab/classes/a.json", ".ssh/id", ".env", "a/__pycache__/b.pyc", "env/pyvenv.cfg"]
    write(old, dict.fromkeys([*others, "store/.natslab.lock", "store/n1/a", "a.creds", "private.conf"], "x"))
    (old / outline.FILE).chmod(0o644)
    (old / "private.conf").chmod(0o600)
    (old / "link").symlink_to(old / ".env")
    os.mkfifo(old / "pipe")
    (old / "earlier.zip").write_bytes(pack_work(old, []))
    omitted = []
    assert set(unpack_work(pack_work(old, omitted), "", [])) == expected
    assert [entry.split()[0] for entry in omitted] == [
        "a.creds", "link", "pipe", "private.conf", "store", "env/pyvenv.cfg", "data/natslab", "earlier.zip",
        ".env", ".ssh",
    ]  # fmt: skip


def test_every_file_is_saved_or_reported_whatever_its_name(old):
    parts = ["a", "bin", ".git", "node_modules", "__pycache__", "__MACOSX", ".ipynb_checkpoints", "Thumbs.db"]
    leaves = ["mine.py", "notes.md", ".env", "pyvenv.cfg", "CACHEDIR.TAG", "conda-meta", INDEX]
    rng = random.Random(1)
    names = {"/".join([f"p{i % 40}", *rng.sample(parts, i % 3), rng.choice(leaves)]) for i in range(150)}
    write(old, dict.fromkeys([*names, INDEX], "mine"))
    saved = unpack_work(pack_work(old, omitted := []), "", [])
    reported = [entry.split()[0] for entry in omitted]
    for name in [*names, INDEX]:
        assert (name in saved) != any(map(Path(name).is_relative_to, reported)), name


def test_project_is_saved_without_the_environment_in_its_folder(old):
    names = ["worker.py", "pyvenv.cfg", "CACHEDIR.TAG", "lib/python3.11/site-packages/nats.py"]
    write(old / "queue", dict.fromkeys(names, "x"))
    assert [name for name in unpack_work(pack_work(old, []), "", []) if "queue" in name] == [
        "queue/worker.py"
    ]


def test_browser_notes_fit_a_header_and_the_index_has_the_rest(old, tmp_path, monkeypatch):
    write(old, {f"{'é' * 50}{number}.creds": "x" for number in range(40)})
    write(tmp_path, {"beside.py": "x", "README.md": "x"})
    os.utime(tmp_path / "README.md", (0, 0))
    monkeypatch.setattr(work_archive, "_MAX_UPLOAD", 10)
    content, (files, upload) = server_extension._download(old, tmp_path)
    assert len(quote(files + upload)) < 3200 and ".creds" in files and INDEX in files
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        omitted = json.loads(archive.read(f"natslab-work/{INDEX}"))["omitted"]
    assert len(omitted) == 41 and "beside.py" in omitted[0]


@needs_links
def test_save_keeps_earlier_files_and_names_a_missing_folder(old, fresh, tmp_path):
    def save(name, folder, *flags):
        words = ["work", "save", str(tmp_path / name), "--folder", str(folder), *flags]
        return CliRunner().invoke(main, words)

    write(tmp_path, {"target": "mine"})
    (tmp_path / "a.zip").symlink_to("target")
    assert save("a.zip", old).exit_code == 1
    save("a.zip", old, "--force")
    assert "mine-2-a.zip" in save("a.zip", fresh).output
    assert FIRST in work_archive.read_work(tmp_path / "mine-2-a.zip", [])
    assert (tmp_path / "target").read_text() == "mine"
    missing = save("absent/a.zip", old)
    assert missing.exit_code == 1 and "absent" in missing.output and "disk" not in missing.output


@pytest.mark.parametrize("name", [outline.FILE, lessons.MANIFEST, SECOND])
@needs_links
def test_course_is_not_copied_through_a_link(old, tmp_path, name):
    (new := tmp_path / "new").mkdir()
    (new / name).symlink_to(tmp_path / "elsewhere")
    assert name in restore(pack_work(old, []), new).problems[0]
    assert (new / FIRST).exists() and not (tmp_path / "elsewhere").exists()


def test_keys_stay_behind_under_any_name_and_permissions(old):
    seed = keys.generate_seed("user")
    server = server_files(parse_servers("tls://127.0.0.1:4222"), seed)
    private = {
        "teacher": f"{seed}\n",
        "key.pem": server["n1.key"],
        "both.pem": server["n1.pem"] + server["n1.key"],
    }
    write(old, {**server, **private, "app.py": f"SEED = {seed!r}"})
    for path in old.iterdir():
        path.chmod(0o755)  # as after an upload
    (old / outline.FILE).unlink()
    (old / "run.sh").unlink()
    write_atomic(old / "run.sh", "", 0o700)
    omitted = []
    work = unpack_work(pack_work(old, omitted), "", [])
    assert {"ca.pem", "n1.conf"} <= set(work) and work["app.py"].content == b"SEED = '****'"
    assert {entry.split()[0] for entry in omitted} == {*private, "n1.key", "run.sh", "app.py"}


def test_largest_files_are_left_out_beyond_a_limit(old, monkeypatch):
    with (old / "huge.bin").open("wb") as huge:
        huge.truncate(work_archive.MAX_SIZE)
    omitted = []
    assert FIRST in unpack_work(pack_work(old, omitted), "", [])
    assert len(omitted) == 1 and "huge.bin" in omitted[0] and "100 MB" in omitted[0]
    monkeypatch.setattr(work_archive, "MAX_FILES", 2)
    assert set(unpack_work(pack_work(old, []), "", [])) == {progress.FILE, FIRST}


@pytest.mark.parametrize("system", ["macOS", "Windows", "PowerShell", "no folder"])
def test_repacked_archive_is_restored(old, fresh, system):
    with zipfile.ZipFile(io.BytesIO(pack_work(old, []))) as original:
        files = {name.partition("/")[2]: original.read(name) for name in original.namelist()}
    encoded = "é".encode("cp437")
    if system == "macOS":
        encoded = unicodedata.normalize("NFD", "é").encode()
        files = {f"work 2/{name}": content for name, content in {**files, ".DS_Store": b"x", "": b""}.items()}
        files |= {f"__MACOSX/work 2/._{INDEX}": b"x"}
    elif system != "no folder":
        files = {f"a/b/{name}": content for name, content in {**files, "Thumbs.db": b"x"}.items()}
    if system == "PowerShell":
        files = {name.replace("/", "\\"): content for name, content in files.items()}
    # zipfile would set the UTF-8 flag for a name with an accent, which these programs do not.
    placeholder = "?" * len(encoded)
    archive = zipped({name.replace("é", placeholder): content for name, content in files.items()})
    result = restore(archive.replace(f"caf{placeholder}".encode(), b"caf" + encoded), fresh)
    assert contents(fresh) == contents(old) and not result.list_notes()
    assert (fresh / FIRST).stat().st_mtime == 1e9


def test_file_beside_the_repacked_folder_is_reported(fresh):
    result = restore(zipped({f"work/{INDEX}": MARKER[INDEX], "work/a": b"a", "notes.txt": b"b"}), fresh)
    assert result.written == ["a"] and [entry.split()[0] for entry in result.omitted] == ["notes.txt"]


def test_original_lessons_are_not_replaced(old, fresh, monkeypatch):
    before, archive = contents(fresh), pack_work(old, [])
    monkeypatch.setattr(lessons, "shipped", lambda: fresh)
    with pytest.raises(CommandError):
        restore(archive, fresh)
    assert contents(fresh) == before


REFUSED = {
    "empty": b"",
    "a notebook": b"{}",
    "truncated": zipped({**MARKER, "a": b"a"})[:-30],
    "no index": zipped({"a": b"a"}),
    "damaged index": zipped({INDEX: b"[", "a": b"a"}),
    "newer": zipped({INDEX: b'{"format": 2, "files": {}}', "a": b"a"}),
    "newer progress": zipped({**MARKER, "a": b"a", progress.FILE: b'{"kind": "progress", "format": 2}'}),
    "two downloads": zipped({f"{name}/{INDEX}": MARKER[INDEX] for name in "ab"}),
    "parent": zipped({**MARKER, "a": b"a", "b/../../escaped": b"a"}),
    "parent on Windows": zipped({**MARKER, "..\\escaped": b"a"}),
    "drive": zipped({**MARKER, "C:\\escaped": b"a"}),
    "file and folder": zipped({**MARKER, "a": b"a", "a/b": b"b"}),
    "long name": zipped({**MARKER, "a": b"a", "b" * 300: b"b"}),
}


@pytest.mark.parametrize("kind", [*REFUSED, "absolute"])
def test_bad_archive_changes_nothing(kind, tmp_path):
    write(folder := tmp_path / "lessons", {outline.FILE: "{}"})
    with pytest.raises(CommandError):
        restore(REFUSED.get(kind, zipped({**MARKER, str(tmp_path / "escaped"): b"a"})), folder)
    assert contents(tmp_path) == {f"lessons/{outline.FILE}": b"{}"}


@pytest.mark.parametrize(("limit", "value"), [("MAX_SIZE", 1999), ("MAX_FILES", 1), ("MAX_ZIP_SIZE", 100)])
def test_archive_beyond_a_limit_is_refused(limit, value, monkeypatch):
    archive = zipped({**MARKER, "a": bytes(1000), "b": bytes(1000)})
    assert len(unpack_work(archive, "", [])) == 2
    monkeypatch.setattr(work_archive, limit, value)
    with pytest.raises(CommandError, match="MB"):
        unpack_work(archive, "", [])


def test_random_damage_is_refused_without_a_traceback():
    archive, chance = zipped({**MARKER, "a/b.py": b"print(1)" * 9}), random.Random(1)
    for _ in range(2000):
        damaged = bytearray(archive)
        damaged[chance.randrange(len(damaged))] = chance.randrange(256)
        try:
            files = unpack_work(bytes(damaged), "", [])
        except CommandError:
            continue
        assert all(file.content == b"print(1)" * 9 for file in files.values())


@needs_links
def test_links_are_neither_created_nor_followed(fresh, tmp_path):
    write(outside := tmp_path / "outside", {"file": "kept"})
    (fresh / "folder").symlink_to(outside)
    for name in ("file", progress.FILE):
        (fresh / name).symlink_to(outside / "file")
    link = zipfile.ZipInfo("link")
    link.external_attr = (stat.S_IFLNK | 0o777) << 16
    files = {link: str(outside), "folder/new": b"x", "file": b"x", ".bashrc": b"x", "good": b"x"}
    result = restore(
        zipped({**MARKER, **files, progress.FILE: SAMPLE.with_name("progress-1.jsonl").read_bytes()}), fresh
    )
    assert result.written == ["good"] and len(result.omitted) == 5
    assert contents(outside) == {"file": b"kept"} and not os.path.lexists(fresh / "link")


def test_folder_in_an_unknown_home_is_refused(tmp_path):
    result = CliRunner().invoke(main, ["work", "save", str(tmp_path / "a.zip"), "--folder", "~no-user/a"])
    assert result.exit_code == 1 and isinstance(result.exception, SystemExit)


def test_terminal_commands_and_the_teachers_report(old, fresh, tmp_path):
    def natslab(*words):
        return CliRunner().invoke(main, [str(word) for word in words]).exit_code

    (room := tmp_path / "class").mkdir()
    assert natslab("work", "save", room / "seat1.zip", "--folder", old) == 0
    assert natslab("work", "save", room / "none.zip", "--folder", room) == 1
    assert natslab("work", "save", old / FIRST, "--folder", old) == 1
    assert natslab("work", "restore", room / "seat1.zip", "--folder", fresh) == 0
    assert contents(fresh) == contents(old)
    (room / "seat2.zip").write_bytes(b"PK")
    report = roster.read_roster([room])
    assert list(report.learners) == ["seat1"] and "seat2.zip" in report.unread[0]
    assert report.learners["seat1"]["00"] == roster.read_roster([old]).learners["old"]["00"]


def test_sample_of_format_1_is_restored(tmp_path):
    restore(SAMPLE.read_bytes(), tmp_path)
    assert sorted(path.name for path in tmp_path.glob("*.ipynb")) == [FIRST, SECOND]
    assert notebook_file.cells_run(notebook_file.read(tmp_path / SECOND))
    assert progress.read_records(tmp_path)[0].id == "copies" and (tmp_path / "lesson-60/checkout.py").exists()


def test_file_is_not_restored_over_a_folder(fresh):
    write(fresh, {"notes.txt/mine.txt": "mine"})
    result = restore(zipped(MARKER | {"notes.txt": "other"}), fresh)
    assert "notes.txt" in result.omitted[0] and (fresh / "notes.txt" / "mine.txt").read_text() == "mine"


def test_archive_with_a_very_deep_path_is_refused():
    with pytest.raises(CommandError, match=r"work\.zip"):
        unpack_work(zipped(MARKER | {"a/" * 101 + "b.txt": ""}), "work.zip", [])


@posix_only
def test_saving_lists_a_name_that_zip_cannot_store(fresh, tmp_path, monkeypatch):
    write(fresh, {"back\\slash.txt": "mine"})
    monkeypatch.chdir(fresh)
    result = CliRunner().invoke(main, ["work", "save", str(tmp_path / "work.zip")])
    assert result.exit_code == 0 and "slash.txt" in result.output


def test_progress_is_not_merged_beyond_its_size_limit(fresh, monkeypatch):
    mine, other = (progress.format_records([Record("00", "task", name, True, "")]) for name in "ab")
    write(fresh, {progress.FILE: mine})
    monkeypatch.setattr(progress, "MAX_SIZE", len(mine) + 10)
    with pytest.raises(CommandError, match="merged"):
        restore(zipped(MARKER | {progress.FILE: other}), fresh)
    assert (fresh / progress.FILE).read_text() == mine


def write_cells(path, *cells):
    notebook = notebook_file.read(path) if path.exists() else {"cells": [], "metadata": {}}
    for source, printed in cells:
        outputs = [{"output_type": "stream", "name": "stdout", "text": [printed]}]
        notebook["cells"].append({"cell_type": "code", "metadata": {}, "source": source, "outputs": outputs})
    path.write_text(json.dumps(notebook))


def test_passwords_and_class_codes_are_masked_and_the_code_is_otherwise_unchanged(fresh):
    cells = [
        ("%natslab class join wss://nats.example.org «abcd-efgh-jkmn» Ann", "joined «abcd-efgh-jkmn»"),
        ('password = "«sesame»"\nawait nats.connect(url, password=password)', "it is «sesame»"),
        ("%nats rtt --user ann --password «opensay»\n%nats rtt --password {=password}", ""),
        ("%%natslab conf\nusers: [{user: ann, password: «letmein»}]", "nats://ann:«tiger»@host"),
        ("token = lease.token\nsecret = token", "token accepted"),
    ]
    files = {
        "app/prod.conf": "authorization {\n  token: «hunter2»\n}\n",
        "app/main.go": 'pass := "«hunter2»"',
    }
    write_cells(fresh / FIRST, *([re.sub("[«»]", "", text) for text in cell] for cell in cells))
    (fresh / "app").mkdir()
    for name, text in files.items():
        (fresh / name).write_text(re.sub("[«»]", "", text))
    omitted, before = [], (fresh / FIRST).read_bytes()
    work = unpack_work(pack_work(fresh, omitted), "zip", [])

    saved = notebook_file.parse(work[FIRST].content)["cells"]
    assert saved[: -len(cells)] == json.loads(before)["cells"][: -len(cells)]
    texts = [text for cell in saved[-len(cells) :] for text in (cell["source"], *cell["outputs"][0]["text"])]
    texts += [work[name].content.decode().replace("\r", "") for name in files]
    marked = [*(text for cell in cells for text in cell), *files.values()]
    assert texts == [re.sub("«.*?»", "****", text) for text in marked]
    assert {entry.split()[0] for entry in omitted} == {FIRST, *files}
    assert not restore_work(work, fresh, []).written and (fresh / FIRST).read_bytes() == before
    assert unpack_work(pack_work(fresh, [], keep_secrets=True), "zip", [])[FIRST].content == before


def test_a_restore_names_masked_files_and_keeps_a_notebook_that_was_only_saved_again(fresh):
    write_cells(fresh / FIRST, ('password = "sesame"', ""))
    write(fresh, {"app.py": 'password = "sesame"', "plain.py": "x = 1"})
    work = unpack_work(pack_work(fresh, []), "zip", [])
    notebook = notebook_file.read(fresh / FIRST)
    notebook["metadata"]["kernelspec"]["display_name"] = "conda"
    (fresh / FIRST).write_text(json.dumps(notebook))
    (fresh / "app.py").unlink()
    (fresh / "plain.py").unlink()
    result = restore_work(work, fresh, [])
    assert sorted(result.written) == ["app.py", "plain.py"] and notebook_file.read(fresh / FIRST) == notebook
    assert ["app.py" in note and "plain.py" not in note for note in result.list_notes()] == [True]


@pytest.mark.slow
def test_solved_lessons_are_not_masked(tmp_path):
    for name, path in lessons.catalogue().items():
        content = path.read_bytes()
        assert mask_secrets(tmp_path, name, content) == content, name
