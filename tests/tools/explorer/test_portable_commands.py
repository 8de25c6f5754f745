"""Commands and paths that must work on Windows as they do elsewhere."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from natslab.servers.programs.launch import Launch
from natslab.tools.explorer.includes import find_includes
from natslab.tools.explorer.replay import Replay, join_for_windows
from natslab.tools.explorer.schedules import parse_schedule
from natslab.tools.explorer.workspace import isolate

WORDS = [
    "$NATS_URL", "a dir\\", "C:\\x\\y.py", "jobs.>", "a&b|c^d", "it's", "",
    'say "a&b" \\"c', "%SHOP% %X", "`x` (a,b;c) @{d} #e", "-Da.b=c",
]  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("words", [WORDS, ["--only", "kill before ack 1", "-Da.b=c", "a,b", "jobs.>"]])
def test_the_shell_passes_on_the_words_of_a_replay_command(words, tmp_path):
    (tmp_path / "show.py").write_text("import json, sys; print(json.dumps(sys.argv[1:]))")
    python = Path(sys.executable)
    env = os.environ | {"PATH": f"{python.parent}{os.pathsep}{os.environ['PATH']}", "SHOP": "1"}
    command = Replay(f"{python.name} show.py", words, ["w"]).command
    output = subprocess.check_output(command, shell=True, cwd=tmp_path, env=env)
    assert json.loads(output) == [*words, "--", "w"]


def test_a_schedule_has_one_form_for_cmd_and_powershell():
    schedule = 'lose response $JS.API.INFO 1, drop publish %PATH%.`a"b 1'
    cmd, powershell = join_for_windows("x", ["--only", schedule])
    _, escaped, _ = cmd.split('"')
    assert not powershell and not {*"$%`"} & {*escaped}
    assert parse_schedule(escaped) == parse_schedule(schedule)


def test_powershell_gets_its_own_form_of_a_word_that_it_would_expand():
    forms = join_for_windows("x", ["--", "w", "--only", "$NATS_URL", "it's"])
    assert forms == ("""x -- w --only "$NATS_URL" "it's\"""", "x -- w --only '$NATS_URL' 'it''s'")


def test_an_interpreter_is_recognised_by_its_full_path(tmp_path):
    (code := tmp_path / "project" / "worker").mkdir(parents=True)
    (code / "__main__.py").write_text("pass")
    launch = isolate(Launch([sys.executable, "worker"], code.parent, {}), tmp_path / "run")
    copy = tmp_path / "run" / launch.argv[1]  # a folder of data would have been omitted
    assert copy != code and (copy / "__main__.py").read_text() == "pass"


def test_includes_are_found_with_the_systems_separator(tmp_path):
    (tmp_path / "app" / "conf").mkdir(parents=True)
    near, above = os.path.join("conf", "db.yaml"), os.path.join("..", "far.yaml")
    for name in near, above:
        (tmp_path / "app" / name).touch()
    (tmp_path / "app" / "app.yaml").write_text(f"include: [{near}, {above}]")
    assert find_includes(tmp_path / "app", "app.yaml") == [near]
