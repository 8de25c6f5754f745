"""Grading a teacher's challenge: stages, replays, progress and bad input."""

import asyncio
import io
import shlex
from pathlib import Path

import psutil
import pytest
from click.testing import CliRunner
from nats.aio.msg import Msg
from nats.errors import NoRespondersError

import natslab
from natslab.cli import main
from natslab.commands import parse
from natslab.course.challenges import definition, workloads
from natslab.course.challenges.grade import Grade, StageResult
from natslab.course.challenges.grader import check_challenge
from natslab.course.commands.roster_report import format_report
from natslab.course.lessons import progress, roster
from natslab.errors import CommandError
from natslab.tools.explorer import search
from natslab.tools.explorer.scenario import Scenario
from tests.kit.capstones import Solution
from tests.kit.waiting import TIMEOUT

WORKER = "python worker.py"


def edit(path, old, new):
    text = Path(path).read_text()
    assert old in text
    Path(path).write_text(text.replace(old, new))


def run_in_terminal(command):
    return CliRunner().invoke(main, shlex.split(command)[1:], catch_exceptions=False)


def recorded(folder):
    return [(record.lesson, record.id, record.right) for record in progress.read_records(folder)]


@pytest.mark.slow
def test_check_stops_at_the_failing_stage_and_its_replay_fails_again(doubler, tmp_path, monkeypatch):
    (tmp_path / "mine").mkdir()
    monkeypatch.chdir(tmp_path / "mine")  # the folder of lessons is found from below
    monkeypatch.setattr(search, "REPEATS", 1)
    first = run_in_terminal("natslab challenge check doubler --out kept -- python ../worker.py")
    assert first.exit_code == 1, first.output
    (reason,) = (line for line in first.stdout.splitlines() if line.startswith('The guarantee "Once each"'))
    assert "deliver NUMBERS #1, attempt 2" in first.stdout and Path("kept/run.html").is_file()
    assert "skipped" not in first.stdout  # it was confirmed in real time
    assert [first.output.count(f"({stage})") for stage in ("doubles", "crashes")] == [1, 1]
    expected = [("70", "doubles", True), ("70", "crashes", False)]
    assert recorded(tmp_path) == expected

    (replay,) = (line for line in first.stdout.splitlines() if line.startswith("Again: "))
    again = run_in_terminal(replay.removeprefix("Again: ").replace(" -- ", " --out kept -- "))
    assert again.exit_code == 1 and reason in again.stdout and "--only" in replay
    assert recorded(tmp_path) == expected

    monkeypatch.chdir(tmp_path)
    standings = [entry["standing"] for entry in parse("natslab progress").run()]
    assert standings == ["sure", "shaky", "new"]
    (listed,) = (entry for entry in parse("natslab challenge ls").run() if entry["name"] == "doubler")
    assert listed["passed"] == ["doubles"]
    assert "+ x" in format_report(roster.read_roster([tmp_path]))


@pytest.mark.slow
def test_correct_program_passes_every_stage_with_a_new_seed(doubler, tmp_path):
    edit("worker.py", ".encode())", '.encode(), headers={"Nats-Msg-Id": msg.data.decode()})')
    edit("worker.py", 'b"hello"', 'b"hello " + msg.data')
    grade = check_challenge("doubler", WORKER)
    grade.check()
    assert [result.measured.split()[:1] for result in grade.results] == [[], ["2"], ["one"]]
    seeds = {check_challenge("doubler", "true").seed for _ in range(2)}
    assert len({grade.seed, *seeds}) > 1


@pytest.mark.slow
def test_failure_that_needs_a_skipped_ack_wait_costs_no_grade(doubler):
    # It is only wrong if a message is redelivered before its ack wait has passed.
    edit(
        "worker.py",
        '            await js.publish("doubled", str(2 * int(msg.data)).encode())',
        "            age = time.time() - msg.metadata.timestamp.timestamp()\n"
        "            is_early = msg.metadata.num_delivered > 1 and age < 4\n"
        '            headers = {"Nats-Msg-Id": str(is_early)}\n'
        '            await js.publish("doubled", str(2 * int(msg.data)).encode(), headers=headers)',
    )
    edit("worker.py", "import os", "import os, time")
    edit(doubler / "scenario.py", "ack_wait=2.1", "ack_wait=4.1")
    check_challenge("doubler", WORKER, stage="crashes", only="kill before ack 1").check()


@pytest.mark.slow
def test_judge_fails_with_a_diagram_in_a_lab_of_its_own(doubler):
    with natslab.Lab.up() as lab:
        children = len(psutil.Process().children(recursive=True))
        grades = [check_challenge("doubler", WORKER, stage="greets", seed=seed) for seed in (1, 1, 2)]
        assert natslab.current() is lab and not lab.run("stream ls").json()
        assert len(psutil.Process().children(recursive=True)) == children
    first, same, other = (grade.results[0].reason for grade in grades)
    assert first.startswith("Greeting:") and first == same != other
    assert grades[0].exit_code == 1 and 'reply "hello"' in grades[0].finding.diagram()
    with pytest.raises(AssertionError, match="Greeting"):
        grades[0].check()


@pytest.mark.slow
@pytest.mark.parametrize("stage", ["doubles", "greets"])
def test_program_that_crashes_at_once_fails_with_its_error(doubler, stage):
    Path("worker.py").write_text("raise KeyError('oops')")
    (result,) = check_challenge("doubler", WORKER, stage=stage).results
    assert result.status == "failed" and "oops" in result.reason


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "old", "stage"), [("scenario.py", "(number,)", "doubles"), ("judge.py", "name", "greets")]
)
def test_error_in_the_challenge_is_undecided(doubler, tmp_path, file, old, stage):
    edit(doubler / file, f"    {old} = ", f"    raise SystemExit(0)\n    {old} = ")
    result = run_in_terminal(f"natslab challenge check doubler --stage {stage} --out kept -- {WORKER}")
    assert result.exit_code == 2 and "SystemExit" in result.stdout
    assert recorded(tmp_path) == [("70", stage, False)]


@pytest.mark.slow
def test_fault_that_never_strikes_is_not_a_pass(doubler):
    assert check_challenge("doubler", WORKER, stage="crashes", only="kill before ack 9").status == "undecided"


@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
def test_each_status_has_its_own_sign_in_any_terminal(encoding, monkeypatch):
    challenge = definition.find_challenge("work-queue", Path.cwd())
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(io.BytesIO(), encoding))
    results = (StageResult(challenge.stages[0], status) for status in ("passed", "failed", "undecided"))
    lines = [Grade(challenge, "work-queue", [], 1).describe_stage(result)[0] for result in results]
    assert len({line.encode(encoding, "replace").split()[0] for line in lines}) == 3


@pytest.mark.slow
def test_failing_stage_earns_no_points_in_nbgrader(doubler, monkeypatch):
    monkeypatch.setenv("NBGRADER_EXECUTION", "autograde")
    with pytest.raises(CommandError, match="Greeting"):
        parse(f"natslab challenge check doubler --stage greets -- {WORKER}").run()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        ("doubler", "command"),
        ("doubler -- no-such-program", "no-such-program"),
        ("doubler --stage greets -- no-such-program", "no-such-program"),
        ("doubler --stage 4 -- true", "crashes"),
        ("doubler --only 'kill before ack 1' -- true", "--only"),
        ("doubler --stage crashes --only 'kill leader ack 1' -- true", "cluster"),
        ("doubler --jobs 99 -- true", "99"),
        ("doubler --out worker.py -- true", "worker.py"),
        ("doubler --out ~no-such-user/kept -- true", "home folder"),
        pytest.param(f"doubler --out {'a' * 300} -- true", "another folder", id="name too long"),
    ],
)
def test_bad_arguments_are_refused_and_not_recorded(doubler, tmp_path, arguments, named):
    result = run_in_terminal(f"natslab challenge check {arguments}")
    assert result.exit_code == 2 and named in result.stderr
    assert recorded(tmp_path) == []


@pytest.mark.slow
def test_modules_on_the_users_path_do_not_break_the_proxy(doubler, tmp_path, monkeypatch):
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "selectors.py").write_text("BUTTON = '#submit'")
    monkeypatch.syspath_prepend(tmp_path / "mine")
    check_challenge("doubler", WORKER, stage="doubles").check()


def test_reply_counts_even_if_the_request_has_been_repeated(nats_lab):
    async def ask_slow_service():
        client, received = await nats_lab.client("service"), []

        async def answer_the_first(msg):
            received.append(msg)
            if len(received) == 2:
                await received[0].respond(b"late")

        await client.subscribe("slow", cb=answer_the_first)
        return (await workloads.request(client, "slow", {}, 8)).data

    assert nats_lab.run_coroutine(ask_slow_service()) == b"late"


def test_true_is_not_an_integer():
    def load(name):
        return Scenario.read(definition.BUILTIN / name / "scenario.py").load()

    shop, request = load("ecommerce"), b'{"key": "k", "order": "o", "sku": "s", "quantity": true}'
    asyncio.run(shop["stock"].take(Msg(None, "stock.reserve", data=request)))
    assert shop["invalid_requests"]
    app = load("notifications")
    app["events"]["e"] = {"id": "e", "to": ["ann"], "text": "hi"}
    with pytest.raises(AssertionError, match="integer"):
        app["check_notification"]("ann", {"id": "e", "text": "hi", "cursor": True})


FALLING_CURSORS = [
    ('"cursor": ack.seq', '"cursor": 1000 - ack.seq'),
    ('request["after"], []', "0, []"),
    ('"cursor": cursor}', '"cursor": 1000 - cursor}'),
    (": notifications}", ': [n for n in notifications[::-1] if n["cursor"] > request["after"]]}'),
]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "stage", "edits", "guarantee"),
    [
        (
            "distributed-api",
            "circuit-breaker",
            [("self.failures >= 5", "self.failures >= 4")],
            "Circuit breaker",
        ),
        (
            "distributed-api",
            "circuit-breaker",
            [("+ 1, time.monotonic() + 1.5", "+ 1, time.monotonic() + 0.1")],
            "Circuit breaker",
        ),
        ("notifications", "inbox", FALLING_CURSORS, "Cursors"),
    ],
    ids=["breaker opens early", "breaker tries too often", "cursors do not grow"],
)
def test_capstone_enforces_its_contract(tmp_path, name, stage, edits, guarantee):
    solution = Solution(definition.find_challenge(name, tmp_path), "lazy", edits=edits)
    (result,) = solution.grade(tmp_path, stage=stage, seed=1).results
    assert result.status == "failed" and result.reason.startswith(f"{guarantee}:"), result.reason


@pytest.mark.slow
@pytest.mark.parametrize(("view", "is_drawn"), [("stream", True), ("kv", False)])
def test_judge_shows_its_view_unless_that_is_empty(doubler, view, is_drawn):
    edit(doubler / "challenge.toml", 'judge = "', f'view = "{view}"\njudge = "')
    assert bool(check_challenge("doubler", WORKER, stage="greets").finding.diagram()) == is_drawn


@pytest.mark.slow
def test_failed_stage_quotes_the_programs_output(doubler):
    edit("worker.py", "asyncio.run(", 'print("last", 6 * 7)\nasyncio.run(')
    assert "last 42" in check_challenge("doubler", WORKER, stage="crashes", only="kill before ack 1").report()


@pytest.mark.slow
def test_passing_replay_is_not_recorded_and_says_so(doubler, tmp_path):
    grade = parse(f"natslab challenge check doubler --stage doubles --seed 1 -- {WORKER}").run()
    assert grade and "--seed" in grade.notes[-1] and not recorded(tmp_path)


def test_missing_judge_and_a_command_instead_of_a_file_are_refused(doubler):
    (doubler / "judge.py").write_text("")
    with pytest.raises(CommandError, match=r"judge\.py"):
        check_challenge("doubler", WORKER, stage="3")
    with pytest.raises(CommandError, match="instead"):
        check_challenge("saas-tenancy", WORKER)


def test_workload_gives_up_without_responders(nats_lab):
    async def exhaust():
        client = await nats_lab.connect("grader")
        with pytest.raises(NoRespondersError):
            await workloads.retry(lambda: client.request("absent", timeout=TIMEOUT), 0.1)
        before = client.stats["out_msgs"]
        with pytest.raises(AssertionError, match="absent"):
            await workloads.request(client, "absent", {}, 0.3)
        return client.stats["out_msgs"] - before

    assert nats_lab.run_coroutine(asyncio.wait_for(exhaust(), TIMEOUT)) <= 2


@pytest.mark.slow
def test_grade_notes_a_crash(doubler):
    crash = "import os\nif not os.path.exists('crashed'):\n    open('crashed', 'w')\n    os._exit(87)"
    edit("worker.py", "await msg.ack()", f"exec({crash!r}); await msg.ack()")
    assert any("87" in note for note in check_challenge("doubler", WORKER, stage="doubles").notes)
