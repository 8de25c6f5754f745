"""A run under faults gets copies of the files that the program's arguments name, never the user's own."""

import contextlib
import os
import sqlite3
from pathlib import Path
from random import Random

import pytest

import natslab
from natslab import CommandError
from natslab.course.challenges.attempt import Attempt
from natslab.servers.programs.launch import Launch
from natslab.tools.explorer import project_copy, workspace
from tests.kit.sample_programs import source
from tests.kit.systems import IS_WINDOWS, needs_links

FILES = (
    "worker.py worker.js trace.js run.sh a.go b.go state.py orders.db3 ledger app.yaml orders.db "
    "data/seen.json "
    "worker/__main__.py node_modules/nats/index.js .git/HEAD env/pyvenv.cfg env/bin/python ../outer.json"
)


@pytest.fixture
def project(tmp_path, monkeypatch):
    for name in FILES.split():
        path = tmp_path / "home" / "project" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("mine")
    monkeypatch.chdir(tmp_path / "home" / "project")
    Path("tool").write_text("#!/bin/sh")
    Path("link").symlink_to("ledger")
    Path("data/link").symlink_to(Path("ledger").absolute())
    Path("data/loop").symlink_to(".")
    if not IS_WINDOWS:
        os.mkfifo("data/pipe")
    return Path.cwd()


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "lab" / "work").mkdir(parents=True)
    return tmp_path / "lab" / "work"


def launch(command):
    return Launch(command.split(), Path.cwd(), {"PWD": os.getcwd()})


@pytest.mark.parametrize(
    ("command", "code", "noted"),
    [
        ("python worker.py", "worker.py", ""),
        ("python3.11 -u worker.py state.py", "worker.py", "state.py"),
        ("python -m worker ledger", "", "ledger"),
        ("python -c pass state.py", "", "state.py"),
        ("python -m coverage run worker.py", "worker.py", ""),
        ("node -r ./trace.js worker.js --config=app.yaml", "trace.js worker.js", "app.yaml"),
        ("node . ledger", ".", "ledger"),
        ("sh run.sh node worker.js ledger", "run.sh worker.js", "ledger"),
        ("go run a.go b.go orders.db3", "a.go b.go", "b.go orders.db3"),
        ("timeout 9 ./tool ledger", "tool", "tool ledger"),
        ("nice env/bin/python worker.py", "env/bin/python worker.py", ""),
        ("/opt/worker ledger", "", "ledger"),
    ],
)
def test_code_is_told_from_data(project, folder, command, code, noted):
    isolated = workspace.isolate(launch(command), folder)
    paths = [Path(word) for word in isolated.argv if str(folder.parent.parent) in word]
    assert [path.name for path in paths] == [(project / name).name for name in code.split()]
    assert [path.name for path in paths if project in (path, *path.parents)] == [
        Path(name).name for name in code.split() if name.endswith((".go", "python"))
    ]
    notes = workspace.describe_files(launch(command))
    assert all(name in note for name, note in zip(noted.split(), notes, strict=True))
    assert isolated.env["PWD"] == str(folder)


@pytest.mark.parametrize(
    ("argument", "inner"),
    [
        *((name, "") for name in ("orders.db3", "data/seen.json", "../outer.json", "--db=ledger")),
        pytest.param("link", "", marks=needs_links),
        pytest.param("data/", "link", marks=needs_links),
        ("./data", "seen.json"),
        ("--db=PROJECT/orders.db", ""),
        ("PROJECT/data", "seen.json"),
        (".", "ledger"),
    ],
)
def test_data_is_found_but_is_a_copy(project, folder, argument, inner):
    argument = argument.replace("PROJECT", str(project))
    isolated = workspace.isolate(launch(f"python worker.py {argument}"), folder)
    copy = folder / isolated.argv[2].removeprefix("--db=") / inner
    assert copy.read_text() == "mine"
    assert copy.resolve().is_relative_to(folder) and copy.stat().st_nlink == 1


@needs_links
def test_copy_of_a_project_shares_only_its_packages(project, folder):
    (folder / "ledger").write_text("setup")
    workspace.isolate(launch("npm --prefix . start"), folder)
    assert (folder / "node_modules").resolve() == project / "node_modules"
    assert not {".git", "env"} & set(os.listdir(folder))
    assert (folder / "ledger").read_text() == "setup"


@pytest.mark.parametrize("name", ["Cargo.toml", "pom.xml", "worker.csproj"])
def test_a_build_file_stays_with_its_sources(project, folder, name):
    Path(name).touch()
    isolated = workspace.isolate(launch(f"/opt/build run --project {project / name} ./ledger"), folder)
    assert isolated.argv[3] == str(project / name) and (folder / "ledger").is_file()


def test_state_starts_empty_and_setup_takes_precedence(project, folder):
    (folder / "worker").mkdir()
    original = launch("python worker.py orders.db data worker/")
    assert workspace.isolate(original, folder).argv[2:] == original.argv[2:]
    assert list(folder.rglob("*")) == [folder / "worker"]
    assert len(workspace.describe_files(original)) == 3


def test_open_database_is_copied_with_its_journal(project, folder):
    with contextlib.closing(sqlite3.connect("live.s3db")) as db:
        db.executescript("pragma journal_mode=wal; create table t (n); insert into t values (1)")
        workspace.isolate(launch("python worker.py live.s3db"), folder)
    with contextlib.closing(sqlite3.connect(folder / "live.s3db")) as copy:
        assert copy.execute("select * from t").fetchall() == [(1,)]


def test_too_much_data_is_refused_before_it_is_copied(project, folder):
    os.truncate("data/seen.json", project_copy.REQUIRED_LIMIT.size + 1)
    with pytest.raises(CommandError, match="data/"):
        workspace.isolate(launch("python worker.py data/"), folder)
    assert not os.listdir(folder)


@pytest.mark.parametrize("command", ["python worker.py", "python worker/__main__.py", "uvicorn state:app"])
def test_files_around_the_code_are_copies(project, folder, command):
    isolated = workspace.isolate(launch(command), folder)
    root = Path(isolated.env["PYTHONPATH"])
    assert ":" in command or Path(isolated.argv[1]) == root / command.split()[1]
    for name in "ledger", "data/seen.json":
        assert (root / name).read_text() == "mine"
        (root / name).write_text("changed")
        assert Path(name).read_text() == "mine"
    assert (root / "node_modules" / "nats").resolve() == project / "node_modules" / "nats"


@needs_links
def test_a_folder_and_a_link_to_it_are_both_in_the_copy(project, folder):
    Path("data/v2").mkdir()
    Path("data/v2/rules").write_text("mine")
    Path("data/current").symlink_to("v2", target_is_directory=True)
    root = Path(workspace.isolate(launch("python worker.py"), folder).argv[1]).parent
    assert [(root / "data" / name / "rules").read_text() for name in ("v2", "current")] == ["mine", "mine"]


def test_a_script_inside_a_cache_folder_is_copied(project, folder):
    Path("worker/CACHEDIR.TAG").touch()
    script = Path(workspace.isolate(launch("python worker/__main__.py"), folder).argv[1])
    assert script.read_text() == "mine" and project not in script.resolve().parents


def test_a_folder_that_is_too_large_to_copy_is_named_and_cannot_be_opened(project, folder):
    os.truncate("data/seen.json", project_copy.OPTIONAL_LIMIT.size + 1)
    root = Path(workspace.isolate(launch("python worker.py"), folder).argv[1]).parent
    with pytest.raises(FileExistsError):
        (root / "data").mkdir(exist_ok=True)
    with pytest.raises((NotADirectoryError, FileNotFoundError)):
        (root / "data" / "seen.json").write_text("changed")
    assert (root / "worker" / "__main__.py").read_text() == "mine" and not (root / ".git").exists()
    assert str(project / "data") in workspace.describe_files(launch("python worker.py"))[0]


@pytest.mark.parametrize(
    ("name", "is_on_path", "is_copied"),
    [
        ("bin/serve", False, True),
        ("bin/serve", True, True),
        ("../other/bin/serve", False, True),
        ("../other/bin/serve", True, False),
        ("env/bin/serve", False, False),
    ],
)
def test_an_executable_script_is_copied_unless_it_is_installed(project, folder, name, is_on_path, is_copied):
    (script := (project / name).resolve()).parent.mkdir(parents=True, exist_ok=True)
    script.write_text("#!/bin/sh")
    (script.parent.parent / "ledger").write_text("mine")
    env = {"PATH": str(script.parent) * is_on_path}
    started = Path(workspace.isolate(Launch([str(script)], project, env), folder).argv[0])
    assert (started.resolve() != script) == is_copied
    assert started.read_text() == "#!/bin/sh" and (started.parent.parent / "ledger").read_text() == "mine"


@pytest.mark.parametrize("name", ["new.db", "data/new", "new/deeper/out.csv", "ledger"])
def test_programs_share_a_temporary_path_in_place_of_an_absolute_one(project, folder, name):
    original, paths = launch(f"python worker.py --out={project / name}"), []
    has_parent = (project / name).parent.exists()
    for _ in range(2):
        paths.append(path := Path(workspace.isolate(original, folder).argv[2].removeprefix("--out=")))
        assert path.is_relative_to(folder) and path.parent.exists() == (has_parent or len(paths) > 1)
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.write("+")
    assert paths[0].read_text().endswith("++")
    assert str(project / name) in workspace.describe_files(original)[0]


@pytest.mark.parametrize(
    "word", ["/api/orders", os.devnull, "{0}/app.sock", "{0}/data/*", "{0}/tool --now", "{0}/data{1}{0}/env"]
)
def test_a_word_that_only_resembles_a_new_file_is_kept(project, folder, word):
    argv = ["python", "worker.py", word.format(project, os.pathsep)]
    assert workspace.isolate(Launch(argv, project, {}), folder).argv[2] == argv[2]


def test_little_of_the_home_folder_is_copied(project, folder, monkeypatch):
    for variable in "HOME", "USERPROFILE":
        monkeypatch.setenv(variable, str(project))
    Path(".ssh").mkdir()
    for name in ".ssh/id_ed25519", ".netrc", "data/.env", "film.mp4":
        Path(name).write_text("private")
    os.truncate("film.mp4", project_copy.SHARED_LIMIT.size + 1)
    original = launch("python worker.py")
    root = Path(workspace.isolate(original, folder).argv[1]).parent
    assert not [*root.rglob(".*")] and not (root / "film.mp4").is_file()
    assert all((root / name).read_text() == "mine" for name in ("worker.py", "state.py", "data/seen.json"))
    assert str(project) in workspace.describe_files(original)[0]


APPENDS = source(
    'open(sys.argv[1], "a").write("+")\n'
    'open(os.path.join(os.path.dirname(__file__), "ledger"), "a").write("!")\n'
    'async for _ in (await nc.subscribe("go")).messages:\n await nc.publish("done")'
)


@pytest.mark.slow
def test_each_run_of_an_exploration_starts_from_the_users_file(project):
    Path("worker.py").write_text(APPENDS)
    Path("scenario.py").write_text(
        "FAULTS = ['kill']\n"
        "async def setup(nc, folder): pass\n"
        "async def workload(nc, folder): await nc.publish('go')\n"
        "async def invariant(nc, folder): assert (text := (folder / 'ledger').read_text()) == 'mine+', text\n"
    )
    result = natslab.explore("scenario.py", "python worker.py ledger", only="kill after publish done 1")
    assert (result.finding.reason, Path("ledger").read_text()) == ("mine++", "mine")
    assert "ledger" in result.notes[0]


def test_judge_starts_the_program_on_a_copy(project, folder, nats_lab):
    Path("worker.py").write_text(APPENDS)
    attempt = Attempt("stage", ["python", "worker.py", "ledger"], Random(1), folder, print)
    attempt.start_program(nats_lab, "worker")
    assert [path.read_text() for path in (*folder.glob("*/ledger"), Path("ledger"))] == ["mine+", "mine"]
    assert "ledger" in attempt.notes[0]


@pytest.mark.parametrize("command", ["/opt/shop node ledger", "python -m worker --lang python ledger"])
def test_data_after_the_name_of_an_interpreter_is_copied(project, folder, command):
    assert workspace.isolate(launch(command), folder).argv[-1] == "ledger"
    assert (folder / "ledger").read_text() == "mine"


@pytest.mark.parametrize(
    ("name", "text", "others"),
    [
        ("app.yaml", "include: base.toml\ndb: orders.db3\nx: ../outer.json", "base.toml data/ca.pem"),
        ("app.yaml", "state: data/seen.json", ""),
        ("app.json", '{"extends": "./data/seen.json"}', "data/seen.json"),
        ("data/app.ini", "a=seen.json\nb=../app.yaml", "data/seen.json app.yaml"),
        ("app.conf", "include data/*.pem", "data/ca.pem"),
        ("ledger", "base.toml", ""),
    ],
)
def test_configuration_is_copied_with_what_it_includes(project, folder, name, text, others):
    Path("base.toml").write_text("ca = 'data/ca.pem'  # see app.yaml")
    Path("data/ca.pem").touch()
    Path(name).write_text(text)
    original, expected = launch(f"python worker.py {name}"), {name, *others.split()}
    workspace.isolate(original, folder)
    assert {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()} == expected
    notes = " ".join(workspace.describe_files(original)).replace(os.sep, "/")
    assert all(file in notes for file in expected)


def test_a_script_is_copied_from_a_project_that_is_itself_an_environment(project, folder):
    Path("pyvenv.cfg").touch()
    copy = Path(workspace.isolate(launch("python worker/__main__.py"), folder).argv[1])
    assert copy.is_file() and not copy.samefile("worker/__main__.py")


def test_a_second_program_gets_its_folder_although_it_was_too_large_for_the_first(
    project, folder, monkeypatch
):
    monkeypatch.setattr(project_copy, "OPTIONAL_LIMIT", project_copy.Limit(1, 1))
    workspace.isolate(launch("python worker.py"), folder)
    assert Path(workspace.isolate(launch("python worker/__main__.py"), folder).argv[1]).is_file()


def test_programs_share_the_files_beside_them_although_one_needs_a_large_folder(project, folder, monkeypatch):
    monkeypatch.setattr(project_copy, "OPTIONAL_LIMIT", project_copy.Limit(1, 1))
    first = Path(workspace.isolate(launch("python worker.py"), folder).argv[1]).parent
    (first / "ledger").write_text("billed")
    (first / "app.yaml").unlink()
    second = Path(workspace.isolate(launch("python worker/__main__.py"), folder).argv[1]).parents[1]
    assert (second / "ledger").read_text() == "billed" and not (second / "app.yaml").exists()
