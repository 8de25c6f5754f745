"""The starters in other languages build, and lack only what the Python starter lacks."""

import functools
import tomllib

import pytest

from natslab.commands import parse
from natslab.course.challenges.grader import check_challenge
from natslab.course.lessons.languages import NAMES
from tests.kit.capstones import CHALLENGES, DATA
from tests.kit.starters import TOOLS, build_starter

pytestmark = pytest.mark.timeout(1800)


def test_start_names_the_build_before_the_check(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = parse("natslab challenge start ledger mine --language go").run().text()
    assert text.index("go mod tidy") < text.index("go build") < text.index("challenge check")


@pytest.mark.parametrize(
    ("setting", "arguments", "file", "is_substitute"),
    [
        ("", "work-queue", "worker.py", False),
        ("go", "work-queue", "worker.go", False),
        ("csharp", "work-queue", "Program.cs", False),
        ("go", "work-queue --language python", "worker.py", False),
        ("rust", "ledger", "ledger.py", True),
        ("", "saas-tenancy", "tenants.conf", False),
    ],
)
def test_start_follows_the_language_setting(setting, arguments, file, is_substitute, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)
    if setting:
        parse(f"natslab language {setting}").run()
    text = parse(f"natslab challenge start {arguments} mine").run().text()
    assert (tmp_path / "mine" / file).is_file()
    assert any(name in text for name in NAMES.values()) == is_substitute


@pytest.mark.soak
@pytest.mark.parametrize(
    ("challenge", "language"),
    [
        (challenge, language)
        for language in TOOLS
        for challenge in CHALLENGES
        if language in challenge.starters
    ],
    ids=lambda value: getattr(value, "name", value),
)
def test_starter_fails_as_the_python_starter_does(challenge, language, tmp_path, monkeypatch):
    python, _ = challenge.copy_starter(tmp_path, "python")
    monkeypatch.chdir(tmp_path)
    (result,) = check_challenge(challenge.name, build_starter(challenge.name, language), seed=1).results
    (expected,) = check_challenge(challenge.name, python.command, seed=1).results
    assert (result.status, result.reason) == ("failed", expected.reason)
    assert ("received" in result.finding.output) == ("received" in expected.finding.output)


@pytest.mark.soak
@pytest.mark.parametrize("language", TOOLS)
def test_completed_starter_passes_every_stage(language):
    edits = tomllib.loads((DATA / "work_queue" / "handlers.toml").read_text("utf-8"))[language]
    solve = functools.partial(functools.reduce, lambda code, edit: code.replace(*edit), edits.items())
    check_challenge("work-queue", build_starter("work-queue", language, solve)).check()
