"""A routine upgrade of the server, the program's own exits, and the order of schedules under a budget."""

import pytest

import natslab
from natslab.servers.programs.messages import Step
from natslab.tools.explorer import stalls
from natslab.tools.explorer.plan import Exit, Outcome, Startup
from natslab.tools.explorer.result import describe_exits
from natslab.tools.explorer.schedules import (
    derive_faults,
    derive_recovery_faults,
    format_schedule,
    parse_schedule,
    take_turns,
)
from tests.kit.sample_programs import RECORD, labels, source
from tests.kit.wording import mentions
from tests.tools.explorer.test_ordinary_faults import AT_LEAST_ONCE, PULLS_BY_HAND, SHORT, WORKER

INFO = "$JS.API.CONSUMER.INFO.JOBS.w"
POINTS = [
    Step(0, "worker", 1, "response", INFO, 1),
    Step(0, "worker", 0, "idle", "", 1),
    Step(0, "worker", 1, "delivery", "jobs", 1),
    Step(0, "worker", 1, "response", INFO, 2),
    Step(0, "worker", 1, "ack", "", 1),
    Step(0, "worker", 1, "delivery", "jobs", 2),
    Step(0, "worker", 1, "ack", "", 2),
]
STOPS_AT_A_STATUS = (
    PULLS_BY_HAND.replace('b"PULL"', """b'{"expires": 3000000000}'""").replace("WAIT", "1")
    + '    elif msg.headers["Status"] == "CODE":\n        break'
)
SUBSCRIBES = f"""
async def handle(msg):
    {RECORD}
async def subscribe():
    for attempt in range(ATTEMPTS):
        try:
            return await nc.jetstream(timeout=1).subscribe("jobs", stream="JOBS", cb=handle)
        except TimeoutError:
            await asyncio.sleep(BACKOFF)
"""


@pytest.fixture(autouse=True)
def little_patience(monkeypatch):
    monkeypatch.setattr(stalls, "MIN_PATIENCE", 1.0)
    monkeypatch.setattr("natslab.tools.explorer.command_driver.SILENCE", 1.5)


@pytest.fixture
def explore_service(tmp_path, monkeypatch):
    """`explore_service(program, **options)` explores a program with a workload command."""
    monkeypatch.chdir(tmp_path)

    def run(program, **options):
        (tmp_path / "worker.py").write_text(source(program))
        setup = 'await nc.jetstream().add_stream(name="JOBS", subjects=["jobs"])'
        (tmp_path / "setup.py").write_text(source(f"{setup}\nreturn"))
        (tmp_path / "send.py").write_text(source('await nc.jetstream().publish("jobs", b"1")\nreturn'))
        return natslab.explore(
            command="python worker.py", setup="python setup.py", workload="python send.py", **options
        )

    return run


def names(faults):
    return [format_schedule((fault,)) for fault in faults]


def test_upgrade_strikes_the_start_the_idle_point_and_the_first_delivery():
    faults = derive_faults(POINTS, ["shutdown", "lame-duck"])
    assert names(faults) == [
        *("shutdown idle 1", "lame-duck idle 1", "lame-duck delivery jobs 1", f"lose response {INFO} 1")
    ]
    assert parse_schedule(format_schedule(tuple(faults))) == tuple(faults)
    assert {fault.action for fault in derive_faults(POINTS, ["restart"])} == {"restart"}


def test_only_the_calls_that_precede_any_work_are_lost_after_a_shutdown():
    calls = [Step(0, "worker", 1, "response", INFO, count) for count in (2, 3)]
    later = [POINTS[2], Step(0, "worker", 1, "response", "$JS.API.INFO", 1)]
    assert names(derive_recovery_faults([*calls, *later])) == [f"lose response {INFO} 2"]


def test_kinds_of_fault_take_turns():
    schedules = [(fault,) for fault in derive_faults(POINTS, ["kill", "drop", "sigterm", "shutdown"])]
    ordered = take_turns(schedules)
    kinds = [schedule[0].action.split()[0] for schedule in ordered]
    assert sorted(kinds[:5]) == ["drop", "kill", "lose", "shutdown", "sigterm"]
    assert sorted(kinds[5:8]) == ["drop", "kill", "sigterm"]
    assert len(ordered) == len(schedules) and set(ordered) == set(schedules)


@pytest.mark.parametrize(
    ("startup", "points", "is_missed"),
    [(Startup(1, 0), POINTS[:2], True), (Startup(1, 0), POINTS, False), (Startup(1, 1), POINTS[:2], False)],
)
def test_unfinished_start_counts_only_if_it_costs_messages(startup, points, is_missed):
    baseline = Outcome((), points=POINTS, startup=Startup(1, 1))
    assert bool(stalls.describe_missed_work(baseline, startup, points)) == is_missed


def test_exits_get_one_note_for_each_program_and_status():
    exits = [Exit("a", 3, "OSError", "drop ack 1"), Exit("a", 3, "", "drop ack 2"), Exit("a", -11, "")]
    crash, signal = describe_exits(exits)
    assert mentions(crash, "3", "OSError", "drop ack 1", "1 other") and mentions(signal, "signal 11")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "schedule"), [("409", "shutdown idle 1"), ("503", "lame-duck delivery jobs 1")]
)
def test_worker_that_stops_at_a_status_of_an_upgrade_is_found(explore, status, schedule):
    result = explore(STOPS_AT_A_STATUS.replace("CODE", status), AT_LEAST_ONCE, only=schedule, timeout=SHORT)
    assert result.exit_code == 1 and result.finding.stalled, result.report()
    assert {"n1 is down", "n1 is up"} <= set(labels(result)) and mentions(result.finding.fault, "n1")


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_worker_survives_an_upgrade_of_a_cluster(explore):
    result = explore(WORKER, f"SERVERS = 3{AT_LEAST_ONCE}", faults=["shutdown", "lame-duck"], timeout=60)
    result.check()
    assert result.tried == {"shutdown": 1, "lame-duck": 2} and not result.exits


@pytest.mark.slow
def test_scenario_does_not_meet_lame_duck_mode_but_the_program_does(explore, tmp_path):
    waits = """
import asyncio
async def workload(nc, folder):
    await nc.jetstream().publish("jobs", b"1")
    await asyncio.sleep(0.8)
    await nc.jetstream().publish("jobs", b"2", timeout=30)
"""
    notices = (
        f"async def notice():\n    open({str(tmp_path / 'seen')!r}, 'w')\nnc._lame_duck_mode_cb = notice"
    )
    explore(notices + WORKER, AT_LEAST_ONCE + waits, only="lame-duck delivery jobs 1").check()
    assert (tmp_path / "seen").exists()


@pytest.mark.slow
@pytest.mark.parametrize(("attempts", "timeout", "verdict"), [(1, SHORT, "broken"), (2, 30, "held")])
def test_unanswered_call_at_the_start_must_be_repeated(explore_service, attempts, timeout, verdict):
    """The correct program backs off for long, and would miss a message that is sent meanwhile."""
    program = SUBSCRIBES.replace("ATTEMPTS", str(attempts)).replace("BACKOFF", "12" if attempts > 1 else "0")
    program = program.replace("cb=handle", 'cb=handle, deliver_policy="new"') + "await subscribe()"
    result = explore_service(program, faults=["shutdown"], timeout=timeout, jobs=2, all=True)
    lost = [failure for failure in result.failures if failure.schedule.startswith("lose response")]
    assert bool(lost) == (verdict == "broken") and result.tried["lose"] == 1, result.report()
    assert not result.undecided and all(failure.stalled for failure in lost), result.report()


@pytest.mark.slow
@pytest.mark.parametrize(("attempts", "verdict"), [(1, "broken"), (3, "held")])
def test_unanswered_call_after_a_shutdown_must_be_repeated(explore, attempts, verdict):
    program = SUBSCRIBES.replace("ATTEMPTS", f"{attempts} if nc.stats['reconnects'] else 3")
    program = f"""{program.replace("BACKOFF", "0")}
subscription = await subscribe()
while not nc.stats["reconnects"]:
    await asyncio.sleep(0.01)
await subscription.unsubscribe()
await subscribe()
"""
    result = explore(program, AT_LEAST_ONCE, faults=["shutdown"], timeout=SHORT, jobs=2)
    assert result.verdict == verdict and result.total == 3, result.report()
    assert all(failure.schedule.startswith("shutdown idle 1, lose") for failure in result.failures)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "schedule", "status"),
    [
        ("os._exit(87)", "drop ack 1", 87),
        ("os._exit(0)", "drop ack 1", 0),
        ("os._exit(87)", "sigterm delivery jobs 1", 87),
        ("os._exit(0)", "sigterm delivery jobs 1", None),
        ("os._exit(87)", "kill after ack 1", None),
    ],
)
def test_own_exit_is_reported_but_one_that_was_asked_for_is_not(explore, ending, schedule, status):
    leaves = f"""
def leave(*_):
    print("LinkLostError", os.environ["DOOR"], flush=True)
    {ending}
async def on_disconnect():
    leave()
nc._disconnected_cb = on_disconnect
signal.signal(signal.SIGTERM, leave)"""
    result = explore(leaves + WORKER, AT_LEAST_ONCE, only=schedule, secrets={"DOOR": "open-sesame"})
    result.check()
    exits = [(ending["program"], ending["status"], ending["schedule"]) for ending in result.json()["exits"]]
    assert exits == [("worker", status, schedule)] * (status is not None)
    assert ("LinkLostError" in result.text()) == bool(exits) and "sesame" not in f"{result.json()}{result}"


@pytest.mark.slow
def test_budget_gives_each_kind_of_fault_a_turn_first(explore):
    lines = []
    result = explore(WORKER, AT_LEAST_ONCE, faults=["drop", "sigterm"], budget=600, on_progress=lines.append)
    kinds = [line.split(": ")[1].split()[0] for line in lines if line.startswith("schedule")]
    assert result and kinds == ["drop", "sigterm", "drop", "sigterm"]


@pytest.mark.slow
def test_call_that_a_start_does_not_always_make_leaves_the_verdict_alone(explore, tmp_path):
    marker = f"{str(tmp_path / 'called')!r}"
    once = (
        f"if not os.path.exists({marker}):\n    open({marker}, 'w')\n    await nc.jetstream().account_info()"
    )
    result = explore(once + WORKER, AT_LEAST_ONCE, faults=["shutdown"])
    result.check()
    assert result.total == 1 and mentions(result.notes, "lose response $JS.API.INFO 1")
