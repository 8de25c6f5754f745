"""`natslab handout` leaves the teacher's rehearsal behind, and replaces only its own files."""

from __future__ import annotations

import base64
import hashlib
import json
import re
import shutil
import subprocess
from pathlib import Path

import nbformat
import pytest

from natslab.course.lessons import course, lessons, progress
from natslab.course.lessons.clean_folder import RECORD, write_handout
from natslab.course.lessons.editions import GAP
from tests.kit.systems import posix_only
from tests.kit.terminal import Typed

FIRST = "00-meet-the-lab.ipynb"
SEED = "SU" + "A" * 56


def read_files(folder: str) -> dict[str, bytes]:
    paths = (path for path in Path(folder).rglob("*") if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


def write_files(folder: str, files: dict[str, str]) -> None:
    for name, text in files.items():
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_text(text)


def add_lesson(typed: Typed, text: str) -> None:
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_markdown_cell(f"# Mine\n\n{text}")])
    nbformat.write(book, "80-mine.ipynb")
    typed("natslab lessons w --add 80-mine.ipynb")


@pytest.fixture(autouse=True)
def workshop(typed: Typed) -> None:
    typed("natslab lessons w --only 00")


def test_a_rehearsal_leaves_no_trace_in_the_handout(typed: Typed) -> None:
    typed("natslab handout w before")
    progress.append_record(Path("w"), progress.Record("00", "bet", "nobody", True))
    Path("w", FIRST).write_bytes(Path("w", FIRST).read_bytes().replace(GAP.encode(), b"mine = 1"))
    traces = ["teacher.nk", "votes.json", ".env", "lesson-00/worker.py", "store/.natslab.lock", "shop.ipynb"]
    write_files("w", dict.fromkeys([*traces, ".ipynb_checkpoints/00-meet-the-lab-checkpoint.ipynb"], "x"))
    rehearsed = read_files("w")
    output = typed("natslab handout w h")
    assert read_files("h") == read_files("before") and read_files("w") == rehearsed
    assert all(name.partition("/")[0] in output for name in [*traces, progress.FILE, FIRST])
    assert progress.FILE in typed("natslab lessons w --reset 00") and progress.read_records(Path("w"))


def test_own_lessons_come_with_their_files_but_no_keys(typed: Typed) -> None:
    add_lesson(typed, "![plan](images/my%20plan.png) [docs](https://nats.io) `[code](nothing)`")
    needed = ["images/my plan.png", "challenges/doubler/challenge.toml", "data/cars.csv"]
    write_files("w", dict.fromkeys([*needed, "images/other.png", "data/site.key"], "x"))
    write_files("w", {"data/login.py": f"seed = '{SEED}'", f"data/{progress.FILE}": "x"})
    plain = {*needed, FIRST, "80-mine.ipynb", course.FILE, "course.natslab"}
    for line in ("natslab handout w h --include data", "natslab handout w h"):
        typed(line)
        assert {name for name in read_files("h") if not name.startswith(".")} == plain
    assert lessons.read_author_edition("80-mine.ipynb", Path("h"))
    assert "site.key" in typed("natslab handout w h --include data/site.key", 1)
    Path("w", needed[0]).unlink()
    assert needed[0] in typed("natslab handout w other", 1)


def add_lesson_with_output(typed: Typed, text: str) -> None:
    cell = nbformat.v4.new_code_cell("!cat login", outputs=[nbformat.v4.new_output("stream", text=text)])
    nbformat.write(
        nbformat.v4.new_notebook(cells=[nbformat.v4.new_markdown_cell("# Mine"), cell]), "80-mine.ipynb"
    )
    typed("natslab lessons w --add 80-mine.ipynb")


PEM = "-----BEGIN EC PRIVATE KEY-----"
ENCODED_PEM = base64.b64encode(f"{PEM}\nA".encode()).decode()


@pytest.mark.parametrize(
    "key",
    [SEED, f"seed:\t{SEED}", f"\x1b[1m{SEED}", PEM, f"tls.key: {ENCODED_PEM}", "PuTTY-User-Key-File-3: a"],
)
def test_a_key_in_a_lessons_output_stops_the_handout(typed: Typed, key: str) -> None:
    add_lesson_with_output(typed, key)
    output = typed("natslab handout w h", 1)
    assert "80-mine.ipynb" in output and SEED not in output and not Path("h").exists()
    add_lesson_with_output(typed, "nothing")
    assert f"{course.ADDED_FOLDER}/80-mine.ipynb" in typed("natslab handout w h")


def test_files_that_may_have_a_password_stop_the_handout_until_they_are_reviewed(typed: Typed) -> None:
    add_lesson_with_output(typed, '{"password": "hunter2"}')
    doubtful = {
        "app/prod.env": "PORT=1\nNATS_PASSWORD=hunter2",
        "app/context.json": '{"user": "ann", "password": "hunter2"}',
        "app/server.conf": "authorization { token: hunter2 }",
        "app/run.sh": "nats -s nats://ann:hunter2@example.com rtt",
        "app/wrapped.json": '{"password":\n    "hunter2"}',
        "app/users.csv": "user,password\nann,hunter2",
        "app/pom.xml": "<password>hunter2</password>",
    }
    plain = {"app/main.py": "password = os.getenv('P')", "app/a.png": "\0", "app/b.conf": "password: $PASS"}
    plain["app/ca.txt"] = base64.b64encode(b"-----BEGIN CERTIFICATE-----").decode()
    plain["app/old.zip"] = "PK\0"
    plain["app/notes.md"] = "Ask me for the password."
    write_files("w", doubtful | plain)
    Path("w/app/windows.txt").write_text("TOKEN=hunter2", encoding="utf-16")
    Path("w/app/seed.txt").write_text(SEED, encoding="utf-16")
    output, lesson = typed("natslab handout w h --include app", 1), f"{course.ADDED_FOLDER}/80-mine.ipynb"
    assert not Path("h").exists() and "hunter2" not in output
    assert set(re.findall(r"--reviewed (\S+)", output)) == {*doubtful, "app/windows.txt", lesson}
    assert re.search(r"prod.env \([^)]*line 2", output) and re.search(r"mine.ipynb \([^)]*cell 2", output)

    flags = " ".join(re.findall(r"--reviewed \S+", output))
    assert "app/old.zip (" in typed(f"natslab handout w h --include app {flags}")
    assert all(Path("h", name).exists() for name in doubtful | plain) and not Path("h/app/seed.txt").exists()
    typed("natslab handout w h")
    write_files("w", {"app/prod.env": "NATS_PASSWORD=the-real-one"})
    assert re.findall(r"--reviewed (\S+)", typed("natslab handout w h", 1)) == ["app/prod.env"]
    assert "hunter2" in Path("h/app/prod.env").read_text()


@pytest.mark.slow
def test_the_whole_course_has_no_key_and_raises_no_doubt(typed: Typed) -> None:
    typed("natslab lessons all")
    assert write_handout(Path("all"), Path("h")).unsearched == []


def test_an_update_changes_only_what_natslab_wrote(typed: Typed) -> None:
    write_files("h", {"README.md": "mine", ".git/HEAD": "mine"})
    typed("natslab handout w h")
    typed("natslab lessons w --plan 90-minutes")
    typed("natslab handout w h")
    assert course.read_plan(Path("h")) == course.read_plan(Path("w")) is not None
    typed("natslab lessons w --only 01")
    assert "README.md" in typed("natslab handout w h")
    typed("natslab handout w new")
    assert read_files("h") == {**read_files("new"), "README.md": b"mine", ".git/HEAD": b"mine"}


@pytest.mark.parametrize("selection", ["00,01", "01"], ids=["to replace", "to remove"])
def test_a_changed_file_stops_the_update(typed: Typed, selection: str) -> None:
    typed("natslab handout w h")
    write_files("h", {FIRST: "work"})
    typed(f"natslab lessons w --only {selection}")
    before = read_files("h")
    assert FIRST in typed("natslab handout w h", 1) and read_files("h") == before
    typed("natslab handout w h --force")
    assert read_files("h").get(FIRST) != b"work"


def test_progress_and_git_settings_in_the_handout_are_kept_and_reported(typed: Typed) -> None:
    files = {progress.FILE: "answers", ".gitignore": "build\n"}
    write_files("h", files)
    output = typed("natslab handout w h", 1)
    assert all(
        str(Path("h", name)) in output and Path("h", name).read_text() == files[name] for name in files
    )


@pytest.mark.parametrize(
    "words", ["w w", "w w/h", "w .", "nowhere h", "w h --include ../x", "w other", "w bad"]
)
def test_bad_input_changes_nothing(typed: Typed, words: str) -> None:
    record = json.dumps({"format": 1, "files": {"../x": hashlib.sha256(b"").hexdigest()}})
    write_files(".", {"x": "", f"other/{FIRST}": "work", f"bad/{RECORD}": record})
    before = read_files(".")
    typed(f"natslab handout {words}", 1)
    assert read_files(".") == before


@posix_only
def test_links_are_not_followed(typed: Typed) -> None:
    write_files(".", {"secret": "x", "w/challenges/a/judge.py": "x", "elsewhere/keep": "", "h/keep": ""})
    Path("w/challenges/a/link").symlink_to(Path("secret").absolute())
    typed("natslab handout w new")
    assert [name for name in read_files("new") if "challenges" in name] == ["challenges/a/judge.py"]
    Path("h/challenges").symlink_to(Path("elsewhere").absolute())
    typed("natslab handout w h", 1)
    assert list(read_files("elsewhere")) == ["keep"]


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="git is missing")
def test_git_ignores_progress(typed: Typed) -> None:
    subprocess.run(["git", "init", "--quiet"], check=True)
    typed("natslab lessons w")
    typed("natslab handout w h")
    for folder in "wh":
        subprocess.run(["git", "check-ignore", "--quiet", f"{folder}/{progress.FILE}"], check=True)
