"""The explorer's faults, verdicts and bad input, in Python and in a terminal."""

import asyncio
import dataclasses
import os
import shlex
import signal
import subprocess
import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

import natslab
from natslab import CommandError, LabError
from natslab.cli import exploring
from natslab.loop import run as run_on_loop
from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.tape.tape import Tape
from natslab.tools.explorer import cluster_faults
from natslab.tools.explorer.consumers import Consumers
from natslab.tools.explorer.labs import LabSupply
from natslab.tools.explorer.plan import Outcome
from natslab.tools.explorer.result import Exploration
from natslab.tools.explorer.scenario import ScenarioThread
from natslab.tools.explorer.tracker import Tracker
from tests.kit.sample_programs import (
    PULL,
    RECORD,
    REPEATS_WORK,
    SCENARIO,
    documented_exploration,
    labels,
    terminal,
)
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions
from tests.manual import ROOT, blocks


@pytest.mark.slow
def test_terminal_reports_a_failure_that_its_printed_command_replays(explore, tmp_path):
    explore(write_only=True)
    first = terminal("explore", "--out", "kept", "scenario.py", "--", "python", "worker.py")
    # The order of a real ack wait. On a busy machine, job 2 can be redelivered as well.
    assert first.returncode == 1 and "['1', '2', '1'" in first.stdout, first.stderr
    assert mentions(first.stdout, "3 of 3", "attempt 2") and "kill before ack 1" in first.stderr
    assert {path.name for path in (tmp_path / "kept").iterdir()} == {"run.tape", "run.html", "output.log"}
    again = next(line for line in first.stdout.splitlines() if "--only" in line).partition("natslab explore")[
        2
    ]
    assert terminal("explore", "--out", "again", *shlex.split(again)).returncode == 1
    held = terminal(
        "explore", "scenario.py", "--only", "kill after ack 2", "--out", "held", "--", "python", "worker.py"
    )
    assert held.returncode == 0, held.stdout
    assert terminal("diff", "kept/run.tape", "kept/run.tape").returncode == 0
    different = terminal("diff", "held/run.tape", "kept/run.tape")
    assert different.returncode == 1 and "attempt 2" in different.stdout.splitlines()[0]
    assert terminal("explore", "missing.py", "--", "python", "worker.py").returncode == 2
    assert terminal("diff", "kept/run.tape", "worker.py").returncode == 2


@pytest.mark.slow
def test_output_folder_with_a_file_of_the_user_is_refused_before_the_first_run(explore, tmp_path):
    explore(more="open('loaded', 'w').close()", write_only=True)
    (tmp_path / "output.log").write_text("mine")
    words = shlex.split("--out . --only 'kill before ack 2' scenario.py -- python worker.py")
    assert exploring.main("explore", words) and not (tmp_path / "loaded").exists()
    assert exploring.main("explore", ["--force", *words]) == 1 and (tmp_path / "run.html").is_file()


@pytest.mark.slow
def test_finding_is_reported_even_if_its_folder_cannot_be_written(explore, tmp_path, monkeypatch, capsys):
    # It appears after natslab's check of the folder. Permissions would not stop root.
    explore(more="import os; os.makedirs('kept/output.log', exist_ok=True)", write_only=True)
    monkeypatch.setattr(exploring, "tempfile", SimpleNamespace(mkdtemp=lambda prefix: tmp_path / "fallback"))
    words = shlex.split("--out kept --only 'kill before ack 2' scenario.py -- python worker.py")
    assert exploring.main("explore", words) == 1
    assert mentions(capsys.readouterr().out, "['1', '2', '2']", "kept", tmp_path / "fallback")
    assert (tmp_path / "fallback" / "run.html").is_file()


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux can stop a program at a write")
def test_kill_strikes_before_the_programs_next_statement(explore):
    acks_first = f'{PULL}    nc._transport.write(b"PUB %b 0\\r\\n\\r\\n" % msg.reply.encode())\n    {RECORD}'
    # On an idle machine the proxy often wins the race anyway, so also check that the program was stopped.
    noticing = 'signal.signal(signal.SIGCONT, lambda *_: os.write(1, b"continued"))'
    (failure,) = explore(noticing + acks_first, only="kill after ack 2").failures
    assert failure.reason == "done ['1']" and "continued" in failure.output


@pytest.mark.slow
def test_skipped_wait_is_not_drawn_as_a_nak_and_real_time_waits(explore):
    more = "CONSUMER = {'ack_wait': 2.5}"
    skipped, waited = (explore(more=more, only="drop ack 2", real_time=real) for real in (False, True))
    assert (skipped.failures[0].skipped, waited.failures[0].skipped) == (True, False)
    assert any("skipped" in label for label in labels(skipped)) and "nak JOBS #2" not in labels(skipped)
    assert skipped.failures[0].reason == waited.failures[0].reason == "done ['1', '2', '2']"
    assert "--real-time" in waited.replay_command(waited.failures[0])


@pytest.mark.slow
def test_push_consumer_is_explored(explore):
    push = f"""
async def handle(msg):
    {RECORD}
await nc.jetstream().subscribe("jobs", durable="w", stream="JOBS", cb=handle)
"""
    result = explore(push, "CONSUMER = {'deliver_subject': '_INBOX.push'}", only="kill before ack 1")
    assert result.verdict == "broken" and "deliver JOBS #1, attempt 2" in labels(result)
    assert result.failures[0].skipped  # so it was known which process held the message


@pytest.mark.slow
def test_frozen_reader_loses_a_key_value_update(explore):
    counter = """
kv = await nc.jetstream().key_value("N")
async def add(msg):
    await kv.put("n", b"%d" % (int((await kv.get("n")).value) + 1))
await nc.subscribe("add", cb=add)
"""
    more = """
        import asyncio, time
        FAULTS, PAUSE = ["freeze"], 4

        async def setup(nc, folder):
            await (await nc.jetstream().create_key_value(bucket="N")).put("n", b"0")

        async def workload(nc, folder):
            kv = await nc.jetstream().key_value("N")
            await nc.publish("add")
            overdue = time.monotonic() + 2
            while time.monotonic() < overdue:  # a second writer, once the program has written or is overdue
                if (await kv.get("n")).value == b"1":
                    break
                await asyncio.sleep(0.02)
            await kv.put("n", b"%d" % (int((await kv.get("n")).value) + 1))

        async def invariant(nc, folder):
            assert (await (await nc.jetstream().key_value("N")).get("n")).value == b"2"
    """
    result = explore(counter, more, only="freeze read $KV.N.n 1")
    assert result.verdict == "broken" and {"get N.n", "revision 1", "put N.n"} <= set(labels(result))


@pytest.mark.slow
def test_pure_publisher_is_restarted_and_done_when_it_exits(explore):
    publisher = 'await nc.jetstream().publish("jobs", b"1")\nreturn'
    more = """
        FAULTS = ["kill"]
        async def workload(nc, folder): pass
        async def invariant(nc, folder):
            assert (await nc.jetstream().stream_info("JOBS")).state.messages == 1, "stored twice"
    """
    result = explore(publisher, more)
    assert (result.held, [failure.schedule for failure in result.failures]) == (
        1,
        ["kill after publish jobs 1"],
    )


@pytest.mark.slow
def test_slow_living_holder_raises_no_alarm(explore):
    """Its silence looks like an abandoned message, so the failure must be checked without that guess."""
    slow_when_late = f"""
import time
async def handle(msg):
    began = time.time()
    await nc.request("service", timeout=30)
    if time.time() - began > 1:
        await asyncio.sleep(5)
    {RECORD}
await nc.jetstream().subscribe("jobs", durable="w", stream="JOBS", cb=handle)
"""
    more = """
        PAUSE, CONSUMER = 1.5, {"deliver_subject": "_INBOX.push"}
        create = setup
        async def setup(nc, folder):
            await create(nc, folder)
            async def reply(msg):
                await msg.respond(b"")
            await nc.subscribe("service", cb=reply)
    """
    explore(slow_when_late, more, only="late answer service 2").check()


RETRIES = """
async def store(payload, timeout, headers=None):
    while True:
        try:
            return await nc.jetstream().publish("jobs", payload, timeout=timeout, headers=headers)
        except TimeoutError:
            pass
"""
STORED_ONCE = """
    IGNORE = ["beat"]
    async def workload(nc, folder):
        await nc.publish("go")
    async def invariant(nc, folder):
        assert (await nc.jetstream().stream_info("JOBS")).state.messages == 1, "not stored once"
"""


@pytest.mark.slow
def test_program_has_time_to_retry_a_dropped_request(explore):
    careful = f"""{RETRIES}
async def handle(msg):
    await store(b"1", 2, {{"Nats-Msg-Id": "1"}})
await nc.subscribe("go", cb=handle)
"""
    explore(careful, STORED_ONCE, only="drop publish jobs 1").check()


@pytest.mark.slow
@pytest.mark.parametrize("subject", ["beat", "log"])
def test_unrelated_publish_does_not_end_the_wait_for_a_lost_reply(explore, subject):
    careless = f"""{RETRIES}
async def chatter():
    for _ in range(1000 if "{subject}" == "beat" else 3):
        await asyncio.sleep(0.03)
        await nc.publish("{subject}")
async def handle(msg):
    await asyncio.gather(store(b"1", 1.5), chatter())
await nc.subscribe("go", cb=handle)
"""
    assert explore(careless, STORED_ONCE, only="lose answer jobs 1").verdict == "broken"


@pytest.mark.slow
def test_batch_job_that_has_finished_is_not_run_again(explore):
    job = """
await (await nc.subscribe("go")).next_msg(30)
await nc.jetstream().publish("jobs", b"1")
return
"""
    counts_starts = f'print(1, file=open("done", "a"), flush=True){job}'
    more = """
        async def workload(nc, folder):
            await nc.publish("go")
        async def invariant(nc, folder):
            await __import__("asyncio").sleep(0.5)
            assert (folder / "done").read_text().split() == ["1"], "it ran twice"
    """
    explore(counts_starts, more, only="late answer jobs 1").check()


@pytest.mark.slow
def test_batch_job_is_started_again_while_work_remains(explore):
    handles_one_job = f"{PULL}    {RECORD}\n    await msg.ack_sync(30)\n    return"
    result = explore(handles_one_job, only="kill after ack 1")
    assert result.held == 1, result.report()


@pytest.mark.slow
def test_ephemeral_consumer_of_a_killed_process_is_not_waited_for(explore):
    reader = """
async def handle(msg):
    open(f"job{msg.data.decode()}", "w").close()
await nc.jetstream().subscribe("jobs", cb=handle, inactive_threshold=300)
"""
    more = """
        async def invariant(nc, folder):
            assert len(list(folder.glob("job*"))) == 2
    """
    explore(reader, more, only="kill before ack 1", timeout=5).check()


@pytest.mark.slow
def test_invariant_that_keeps_the_program_busy_points_to_ignore(explore):
    service = 'async def reply(msg):\n    await msg.respond(b"")\nawait nc.subscribe("total", cb=reply)'
    more = "async def invariant(nc, folder): await nc.request('total')"
    assert mentions(explore(service, more, timeout=3).text(), "total", "IGNORE")


def test_diff_refuses_what_it_cannot_compare(explore, nats_lab, tmp_path):
    tape = explore(only="kill before ack 1").save("kept") / "run.tape"
    with pytest.raises(CommandError, match="wroker"):
        nats_lab.run(f"natslab diff {tape} {tape} wroker")
    edits = {'"verb":': '"verbs":', '"count":1': '"count":null', '"sent"': '"up"', '"seq":1': '"seq":[]'}
    for old, new in edits.items():
        lines = tape.read_text().splitlines(keepends=True)
        edited = [line.replace(old, new) if '"what":' in line else line for line in lines]
        assert edited != lines
        (tmp_path / "edited.tape").write_text("".join(edited))
        with pytest.raises(CommandError, match="damaged"):
            nats_lab.run(f"natslab diff {tape} edited.tape")


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill leader", "partition"])
def test_leader_fault_strikes_and_the_cluster_recovers(explore, fault, monkeypatch):
    unfinished, describe_work = [], Consumers.describe_work

    def record_faults(self, **options):
        unfinished.extend(self._tracker.running)
        return describe_work(self, **options)

    monkeypatch.setattr(Consumers, "describe_work", record_faults)
    careful = (
        f'{PULL}    if msg.data.decode() not in open("done").read():\n        {RECORD}\n    await msg.ack()'
    )
    result = explore(
        careful.replace("TimeoutError", "Exception"), "SERVERS = 3", only=f"{fault} ack 2", timeout=60
    )
    result.check()
    assert not unfinished, "the consumers were judged during the fault"
    events = result.finding.recording.events
    if fault == "partition":
        assert (
            len({(e.a, e.b) for e in events if isinstance(e, natslab.events.Link) and e.state == "cut"}) == 2
        )
    else:
        assert [e.why for e in events if isinstance(e, natslab.events.Server) and e.state == "down"]
    assert mentions(result.finding.fault, "leader", "w")


@pytest.mark.slow
def test_depth_two_finds_what_one_fault_does_not(explore):
    more = """
        FAULTS = ["drop"]
        async def workload(nc, folder):
            await nc.jetstream().publish("jobs", b"1")
        async def invariant(nc, folder):
            assert len((folder / "done").read_text().split()) < 3
    """
    assert explore(more=more).tried == {"drop": 1}
    assert explore(more=more, depth=2, all=True).failures[0].schedule == "drop ack 1, drop ack 2"


@pytest.mark.slow
def test_unreached_untried_and_empty_explorations_are_not_a_pass(explore):
    unreached, cut_short = explore(only="drop ack 9"), explore(budget=0.001)
    nothing = explore(faults=["lose"])
    assert unreached.not_reached == ["drop ack 9"] and cut_short.untried == cut_short.total > 0
    assert nothing.total == 0
    for result in (unreached, cut_short, dataclasses.replace(cut_short, held=1), nothing):
        assert result.exit_code == 2
        with pytest.raises(AssertionError, match="Undecided"):
            result.check()


@pytest.mark.parametrize(
    ("status", "budget", "untried", "causes"),
    [
        ("held", 0, 6, ["budget"]),
        ("undecided", None, 3, ["undecided"]),
        ("broken", None, 5, []),
        ("held", None, 0, []),
    ],
)
def test_note_names_why_the_search_stopped_early(explore, monkeypatch, status, budget, untried, causes):
    async def run_schedule(plan, schedule, baseline):
        points = [Step(1.0, "worker", 1, "ack", "", count) for count in (1, 2)]
        return Outcome(schedule, status if schedule else "held", points=points, tape=Tape())

    monkeypatch.setattr("natslab.tools.explorer.search.run_schedule", run_schedule)
    result = explore(budget=budget)
    assert result.untried == untried and len(result.notes) == len(causes)
    assert [word for word in ("budget", "undecided") if mentions(result.notes, word)] == causes
    assert all(note in result.text() for note in result.notes)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "loss", "losses", "status"),
    [
        ("natslab", "refused", 1, 1),
        ("natslab", "closed", 1, 1),
        ("workload", "refused", 1, 1),
        ("natslab", "refused", 9, 2),
    ],
)
def test_search_survives_the_loss_of_natslabs_own_connection(
    explore, monkeypatch, name, loss, losses, status
):
    connect, labs = natslab.Lab.connect, []

    async def lose(lab, client_name, **options):
        labs.extend([lab] * (client_name == name))
        if client_name != name or not 2 <= len(labs) < 2 + losses:  # the first lab has no fault
            return await connect(lab, client_name, **options)
        if loss == "refused":
            return await connect(lab, client_name, **options, password="wrong")
        await (client := await connect(lab, client_name, **options)).close()
        return client

    monkeypatch.setattr(natslab.Lab, "connect", lose)
    result = explore(only="kill before ack 1")
    assert result.exit_code == status, result.text()
    assert ("own connection" in result.text()) == (status == 2)


@pytest.mark.parametrize(("exhaustive", "numbers"), [(False, [2]), (True, [2, 1])])
def test_failure_that_repeats_is_preferred(explore, monkeypatch, exhaustive, numbers):
    statuses = iter(["held", "broken", *["held"] * 3, *["broken"] * 4])

    async def run_schedule(plan, schedule, baseline):
        points = [Step(1.0, "worker", 1, "ack", "", 1)]
        return Outcome(schedule, next(statuses, "held"), points=points, tape=Tape())

    monkeypatch.setattr("natslab.tools.explorer.search.run_schedule", run_schedule)
    assert [failure.number for failure in explore(all=exhaustive).failures] == numbers


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "fact"),
    [
        ("async def invariant(nc, folder): assert 1 == 2, 'never true'", "never true"),
        ("async def invariant(nc, folder): {}['key']", "KeyError"),
        ("async def setup(nc, folder): raise SystemExit(3)", "SystemExit"),
        ("async def setup(nc, folder):\n    while True: pass", "setup"),
        ("import asyncio\nasync def workload(nc, folder): await asyncio.Event().wait()", "workload"),
    ],
    ids=["fails", "raises", "exits", "spins", "hangs"],
)
def test_scenario_that_does_not_pass_without_faults_is_undecided(explore, more, fact):
    result = explore(more=more, timeout=5)
    assert (result.verdict, result.total) == ("undecided", 0) and fact in result.undecided[0].reason
    wait_until(lambda: "natslab-scenario" not in [thread.name for thread in threading.enumerate()])


@pytest.mark.slow
def test_program_that_keeps_crashing_is_undecided(explore):
    crashing = f'if open("done").read():\n    1 / 0{REPEATS_WORK}'
    assert "ZeroDivisionError" in explore(crashing, only="kill before ack 1").undecided[0].reason


@pytest.mark.parametrize(
    ("more", "options", "fact"),
    [
        ("del workload", {}, "workload"),
        ("def invariant(nc, folder): pass", {}, "async"),
        ("async def setup(nc): pass", {}, "setup"),
        ("del FAULTS", {}, "FAULTS"),
        ("FAULTS = ['kil']", {}, "kill"),
        ("FAULTS = ['partition']", {}, "SERVERS"),
        ("COPIES = 0", {}, "COPIES"),
        ("PAUSE = '1s'", {}, "PAUSE"),
        ("import no_such_module", {}, "no_such_module"),
        ("def (", {}, "Python"),
        ("", {"depth": 9}, "depth"),
        ("", {"only": "partition ack 1"}, "--servers"),
    ],
)
def test_invalid_scenario_is_refused(explore, more, options, fact):
    with pytest.raises(CommandError) as error:
        explore(more=more, **options)
    assert fact in str(error.value)


@pytest.mark.slow
def test_program_that_exits_at_once_is_an_error(explore):
    with pytest.raises(LabError, match="ZeroDivisionError"):
        explore("1 / 0")


def test_attached_system_is_refused(explore, nats_lab):
    with natslab.Session().activate() as session:
        natslab.attach(nats_lab.url)
        with pytest.raises(LabError, match="external"):
            explore()
        session.close()


@pytest.mark.slow
def test_cell_body_is_the_scenario(explore, nats_lab):
    explore(f"{REPEATS_WORK}\n    await asyncio.sleep(0.5)", write_only=True)
    result = nats_lab.run("natslab explore --only 'drop ack 1' -- python worker.py", SCENARIO)
    assert (
        result.replay_command(result.failures[0])
        == "%%natslab explore --only 'drop ack 1' -- python worker.py"
    )
    assert result.failures[0].reason == "done ['1', '2', '1']"  # new messages come before a skipped wait
    assert not nats_lab.run("stream ls").json()  # it had servers of its own


@pytest.mark.slow
@pytest.mark.parametrize("lines", [1, 2])
def test_interrupt_leaves_nothing_running(explore, alive, lines):
    explore(write_only=True)
    argv = [sys.executable, "-m", "natslab", "explore", "scenario.py", "--", "python", "worker.py"]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as process:
        for _ in range(lines):
            process.stderr.readline()
        started = wait_until(
            lambda: (found := psutil.Process(process.pid).children(recursive=True))[3:] and found
        )
        process.send_signal(signal.SIGINT)
        assert "Traceback" not in process.stderr.read() and process.wait() == 130
    wait_until(lambda: not any(alive(child.pid) for child in started))


@pytest.mark.slow
def test_interrupt_keeps_what_was_found(explore):
    explore(write_only=True)
    argv = [
        sys.executable,
        "-m",
        "natslab",
        *"explore scenario.py --all --out run -- python worker.py".split(),
    ]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        next(line for line in process.stderr if "repeating" in line)
        process.send_signal(signal.SIGINT)
        report, errors = process.communicate()
    assert process.returncode == 130 and "Traceback" not in errors
    assert mentions(report, "--only 'kill before ack 1'") and Path("run/output.log").exists()


@pytest.mark.slow
def test_interrupted_exploration_has_not_held(explore):
    def interrupt(line):
        if line.startswith("schedule 2 "):
            os.kill(os.getpid(), signal.SIGINT)

    with pytest.raises(KeyboardInterrupt) as interrupted:
        explore(more="async def invariant(nc, folder): pass", on_progress=interrupt)
    result = interrupted.value.result
    assert result.verdict == "undecided" and result.held >= 1 and result.untried == result.total - result.held
    assert result.text() in "\n".join(interrupted.value._render_traceback_())


@pytest.mark.slow
def test_documented_example_fails_as_documented(tmp_path):
    page = ROOT / "docs" / "test-your-application.md"
    failure = documented_exploration(tmp_path).failures[0]
    assert mentions(blocks(page, "console")[1], failure.reason, failure.schedule, failure.fault)


@pytest.mark.parametrize(("action", "may_retry"), [("drop", True), ("kill before", False)])
def test_request_behind_a_dropped_reply_gets_time_for_a_retry(action, may_retry):
    tracker = Tracker()
    tracker.add(Struck(Fault(action, "reply", "place", 1), Step(0, "orders", 1, "reply", "place", 1), "n1"))
    assert tracker.may_retry == may_retry


def test_unusable_arguments_are_refused_before_any_run(explore, tmp_path, capsys):
    with pytest.raises(CommandError, match="timeout"):
        explore(timeout=0)
    with pytest.raises(CommandError, match="1 MiB"):
        explore(more="#" * 2**20)
    explore(write_only=True)
    assert exploring.main("explore", ["scenario.py"]) == 2
    assert "worker.py" in (error := capsys.readouterr().err) and "MiB" not in error
    with pytest.raises(LabError, match="--only"):
        Exploration([], []).save(tmp_path)


def test_leader_fault_at_a_publish_strikes_the_stream_that_stores_it(nats_lab):
    for name in ("audit", "jobs"):
        nats_lab.run(f"stream add {name} --subjects {name}.*")
    for subject, group in (("jobs.new", ("jobs", None)), ("other", None)):
        struck = SimpleNamespace(step=Step(0, "worker", 1, "publish", subject=subject), account="")
        assert nats_lab.run_coroutine(cluster_faults._find_group(nats_lab, struck)) == group


def test_none_selects_the_scenarios_faults_and_ignored_subjects(explore, monkeypatch):
    plans = []
    monkeypatch.setattr("natslab.tools.explorer.explorer.search", lambda plan, *_, **__: plans.append(plan))
    explore(more='IGNORE = ["beat"]', faults=None, ignore=None)
    natslab.explore(command="python worker.py", workload="true", faults=None)
    assert [list(plan.settings.faults) for plan in plans] == [
        ["kill", "drop"],
        ["kill", "drop", "sigterm", "restart", "shutdown", "lame-duck"],
    ]
    assert list(plans[0].settings.ignore) == ["beat"]


def test_scenario_thread_leaves_no_coroutine_to_the_garbage_collector():
    late = []

    async def connect():  # as nats-py's does, it can swallow its cancellation and start more tasks
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            late.append(asyncio.create_task(asyncio.Queue().get()))

    async def start_and_close():
        thread = ScenarioThread()
        thread.start(connect)
        await thread.start(asyncio.sleep, 0)
        await thread.close()

    asyncio.run(start_and_close())
    wait_until(lambda: late[0].get_coro().cr_frame is None, 5)


@pytest.mark.slow
def test_runs_share_one_proxy_process_and_replace_it_if_it_dies():
    async def take_labs():
        supply, pids = LabSupply(1), []
        try:
            for run in range(3):
                async with supply.take() as lab:
                    (copy,) = await lab.program_manager.add("worker", None)
                    pids.append(lab.program_manager.proxy.pid)
                with pytest.raises(ConnectionError):
                    await asyncio.open_connection("127.0.0.1", copy.port)
                if run == 1:
                    await asyncio.wait([supply._next])  # so that the next run begins before the exit is seen
                    os.kill(pids[-1], signal.SIGKILL)
        finally:
            await supply.close()
        return pids

    first, second, third = run_on_loop(take_labs())
    assert first == second != third and not psutil.pid_exists(third)
