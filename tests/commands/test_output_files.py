"""Every command with an output path keeps a user's file. Those of the nats CLI behave like the CLI."""

import json
import re
import shlex
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

import natslab
from natslab import NatslabError, cli
from natslab.commands import catalogue
from natslab.commands.common import flags
from natslab.commands.common.registry import NATSLAB
from natslab.course.lessons import course, lessons

LESSON = "00-meet-the-lab.ipynb"

#: For each path that a command writes to: the user's file, and a line that would replace it. % marks a magic.
OUTPUTS = {
    "%save path": ("mine", "save mine"),
    "%export path": ("mine.ipynb", "export mine.ipynb routing"),
    "%generate folder": ("out/n1.conf", "generate conf out"),
    "%metrics folder": ("out/prometheus.yml", "metrics --dir out"),
    "%snippet report": ("mine.md", "snippet --report mine.md"),
    "%explore out": ("out/run.html", "explore --out out --workload 'pub a b' -- true"),
    "%challenge start folder": ("out/worker.py", "challenge start work-queue out"),
    "%challenge check out": ("out/run.html", "challenge check work-queue --out out -- true"),
    "%class config folder": ("out/n1.conf", "class config out --server tls://localhost:4443"),
    "%class save file": ("mine", "class save mine"),
    "run output": ("empty.ipynb", "run empty.ipynb -o empty.ipynb"),
    "export output": ("mine", f"export {LESSON} -o mine"),
    "summary output": ("mine.md", "summary 01 -o mine.md"),
    "test junit": ("mine", "test empty.ipynb --junit mine"),
    "new name": ("80-mine.ipynb", "new 80-mine"),
    "work save file": ("mine.zip", "work save mine.zip --folder course"),
    "handout destination": (f"out/{LESSON}", "handout course out"),
}
#: These are only read, or the tests of their own commands show that changed files are kept or backed up.
OTHERS = {
    *"%up files, %up store, %super store, %leaf store, %open path, %diff first, %diff second".split(", "),
    *"%audit config, %snippet python, %explore cwd, %explore files, %program add cwd".split(", "),
    *"run notebook, export notebook, summary lessons, test notebooks, store notebooks".split(", "),
    *"progress folders, search folder, lab folder, lessons folder, lessons add, handout folder".split(", "),
    *"work save folder, work restore file, work restore folder".split(", "),
}
_CREDENTIALS = re.compile(r"(system_)?(creds|nkey)|tls(cert|key|ca)")
_PATH_WORDS = {"file", "path", "out", "output", "dir", "directory", "folder", "save", "report"}


def walk(group, path=()):
    for name, command in group.commands.items():
        yield from (
            walk(command, (*path, name)) if isinstance(command, click.Group) else [((*path, name), command)]
        )


def list_paths():
    """Return each parameter of natslab's own commands that takes a path, by its type or by its name."""
    catalogue.load_all()
    return {
        f"{prefix}{' '.join(path)} {param.name}": command
        for prefix, commands in (("%", NATSLAB.walk()), ("", walk(cli.main)))
        for path, command in commands
        for param in command.params
        if isinstance(param.type, flags.File | flags.Location | click.Path)
        or (param.type is click.STRING and _PATH_WORDS.intersection(param.name.split("_")))
        if not _CREDENTIALS.fullmatch(param.name)
    }


def read_files():
    return {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def test_every_path_of_a_command_is_listed_here_and_each_output_has_force():
    paths = list_paths()
    assert paths.keys() == OUTPUTS.keys() | OTHERS
    assert [key for key in OUTPUTS if not any("--force" in param.opts for param in paths[key].params)] == []


@pytest.mark.slow
@pytest.mark.parametrize("key", OUTPUTS)
def test_users_file_is_kept_and_nothing_else_is_written(key, lab, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("natslab.frontend.use", lambda _: None)
    name, line = OUTPUTS[key]
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text("mine")
    Path("empty.ipynb").write_text(
        json.dumps({"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5})
    )
    if " course" in line:
        Path("course").mkdir()
        course.write_selection(Path("course"), [LESSON])
        lessons.lay_out(lessons.shipped(), Path("course"))
    before = read_files()
    if key.startswith("%"):
        with pytest.raises(NatslabError) as refusal:
            lab.run(f"natslab {line}", "print(1)" if "snippet" in key else None)
        message = str(refusal.value)
    else:
        result = CliRunner().invoke(cli.main, shlex.split(line), catch_exceptions=False)
        assert result.exit_code == 1
        message = result.output
    assert Path(name).name in message and "--force" in message
    assert read_files() == before


def record(lab, path, **options):
    with lab.record(path, **options):
        lab.run("pub a b")


@pytest.mark.parametrize(
    "write",
    [
        lambda lab, path, **options: lab.save(path, **options),
        lambda lab, path, **options: lab.export(path, ["topology"], **options),
        lambda lab, path, **options: natslab.Recording(lab.tape).save(path, **options),
        lambda lab, path, **options: natslab.Recording(lab.tape).export(path, ["topology"], **options),
        lambda lab, path, force=False: lab.run(f"natslab save {path.name}" + " --force" * force),
        record,
    ],
)
def test_output_is_replaced_without_force_only_while_it_is_unchanged(write, lab, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(lab, path := tmp_path / "output")
    write(lab, path)
    path.write_bytes(edited := path.read_bytes() + b"my note")
    with pytest.raises(natslab.LabError):
        write(lab, path)
    assert path.read_bytes() == edited
    write(lab, path, force=True)
    assert b"my note" not in path.read_bytes()
