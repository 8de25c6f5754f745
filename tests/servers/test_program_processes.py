"""Starting, stopping and breaking programs, and what is left when that fails."""

import os
import signal
import socket
import subprocess
import sys
import threading
from urllib.parse import urlsplit

import psutil
import pytest

from natslab import CommandError, Lab, LabError, NoResponders, Timeout
from natslab.servers.programs.output import MAX_KEPT
from tests.kit.sample_programs import ECHO, RawClient, command, source
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions

# One child stays in the process group, and one leaves it.
FORKING = """
for leaves in (False, True):
    if (pid := os.fork()) == 0:
        if leaves:
            os.setsid()
        signal.pause()
    print("child", pid)
"""


def children(log):
    return [int(line.split()[1]) for line in log.splitlines() if line.startswith("child ")]


def test_fault_commands_act_on_the_process(nats_lab, alive):
    program = nats_lab.program("billing", ECHO)
    process = psutil.Process(program.pid)
    nats_lab.run("natslab freeze billing")
    wait_until(lambda: process.status() == psutil.STATUS_STOPPED)
    with pytest.raises(Timeout):
        nats_lab.run("request work late --timeout 100ms")
    with pytest.raises(LabError, match="frozen"):
        program.freeze()
    nats_lab.run("natslab thaw billing")
    wait_until(lambda: "got late" in nats_lab.run("natslab log billing --grep late").text())
    nats_lab.run("natslab kill billing")
    assert not alive(process.pid) and program.exit_code == -signal.SIGKILL
    assert nats_lab.run("natslab program ls").json()[0]["state"] == "exited"
    nats_lab.run("natslab restart billing")
    assert nats_lab.run("request work again").data == b"AGAIN"
    nats_lab.run("natslab freeze billing --for 50ms")
    assert nats_lab.run("request work soon --timeout 30s").data == b"SOON"
    notes = [step.label for step in nats_lab.view("sequence").state.steps if step.direction == "note"]
    assert notes == ["frozen", "thawed", "killed", "restarted", "frozen", "thawed"]
    url, pid = program.url, program.pid
    nats_lab.run("natslab program rm billing")
    assert not nats_lab.programs and not alive(pid)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", urlsplit(url).port))
    with pytest.raises(LabError, match="removed"):
        program.restart()


def test_one_copy_can_be_killed_alone(nats_lab):
    program = nats_lab.program("billing", ECHO, copies=2)
    nats_lab.run("natslab kill billing#2")
    assert [copy.state for copy in program.copies] == ["running", "exited"]
    with pytest.raises(CommandError):
        nats_lab.run("natslab program rm billing#1")


@pytest.mark.parametrize("fault", ["kill", "term"])
def test_ended_program_gets_no_more_messages(nats_lab, fault):
    nats_lab.program("billing", ECHO)
    proxy = psutil.Process(nats_lab.program_manager.proxy.pid)
    proxy.suspend()  # as on a busy machine, where the server learns late that the connection has ended
    resuming = threading.Timer(0.3, proxy.resume)
    resuming.start()
    try:
        nats_lab.run(f"natslab {fault} billing")
        with pytest.raises(NoResponders):
            nats_lab.run("request work hello")
    finally:
        resuming.join()


def test_cell_body_runs_with_top_level_await_and_its_variables(nats_lab, monkeypatch):
    monkeypatch.setenv("NATS_CREDS", "production.creds")
    body = (
        "import os, nats\n"
        "nc = await nats.connect(os.environ['NATS_URL'])\n"
        "async def reply(msg):\n"
        "    await msg.respond(' '.join(os.environ.get(n, '-') for n in ('COLOUR', 'NATS_CREDS')).encode())\n"
        "await nc.subscribe('colour', cb=reply)\n"
    )
    nats_lab.run("natslab program add paint --env COLOUR=a=b", body)
    assert nats_lab.run("request colour ''").data == b"a=b -"


def test_graceful_stop_waits_for_a_program_inside_a_shell(nats_lab):
    draining = command("""
        stop = asyncio.Event()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
        await nc.subscribe("work")
        await stop.wait()
        await asyncio.sleep(0.2)
        print("drained")
        return
    """)
    program = nats_lab.program("billing", ["sh", "-c", '"$@"; true', "-", *draining])
    assert program.stop(grace=30) and "drained" in program.log()


def test_program_that_ignores_sigterm_is_killed_with_its_children(nats_lab, alive):
    stubborn = command(f"signal.signal(signal.SIGTERM, signal.SIG_IGN){FORKING}await nc.subscribe('work')")
    program = nats_lab.program("billing", stubborn)
    pids = [program.pid, *children(program.log())]
    assert len(pids) == 3 and not program.stop(grace=0.1)
    wait_until(lambda: not any(map(alive, pids)))


def test_program_that_forks_and_exits_leaves_nothing(nats_lab, alive, tmp_path):
    daemon = f"import os, signal, sys\nsys.stdout = open('pids', 'w', 1){FORKING}"
    with pytest.raises(LabError, match="foreground"):
        nats_lab.program("daemon", [sys.executable, "-c", daemon], cwd=tmp_path)
    pids = children((tmp_path / "pids").read_text())
    assert len(pids) == 2 and not nats_lab.programs
    wait_until(lambda: not any(map(alive, pids)))


@pytest.mark.slow
def test_programs_end_when_the_kernel_is_killed(alive):
    code = source(f"{FORKING}await nc.subscribe('work')")
    kernel = (
        f"import natslab, sys\nlab = natslab.Lab.start()\np = lab.program('w', source={code!r})\n"
        "print(p.pid, lab.program_manager.proxy.pid, *p.log().split()[1::2], flush=True)\nsys.stdin.read()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", kernel], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as owner:
        pids = [int(pid) for pid in owner.stdout.readline().split()]
        owner.kill()
    assert len(pids) == 4
    wait_until(lambda: not any(map(alive, pids)))


@pytest.mark.parametrize(
    ("code", "timeout", "facts"),
    [
        ("import no_such_module", 60, ["no_such_module", "1"]),
        ("import os, signal; print(os.getpid()); signal.pause()", 0.3, ["NATS_URL", "0.3"]),
        ("while True: print('x' * 1000)", 0.3, ["NATS_URL"]),
    ],
    ids=["exits", "never connects", "floods"],
)
def test_program_that_does_not_connect_is_explained_and_removed(nats_lab, code, timeout, facts):
    supervisor = psutil.Process(nats_lab.fleet.supervisor.pid)
    with pytest.raises(LabError) as error:
        nats_lab.program("bad", [sys.executable, "-c", code], copies=2, timeout=timeout)
    assert mentions(error.value, "bad#1", *facts) or mentions(error.value, "bad#2", *facts)
    assert not [child for child in supervisor.children() if code in child.cmdline()]
    assert nats_lab.program("bad").state == "external"  # the name is free again


def test_only_the_end_of_a_flood_is_kept_and_secrets_are_masked(nats_lab):
    program = nats_lab.program(
        "loud", command("print('x\\n' * 400_000, os.environ['NATS_PASSWORD']); return")
    )
    program.wait()
    log = program.log()
    assert len(log) < MAX_KEPT + 100 and log.endswith("****\n")
    assert len(nats_lab.run("natslab log loud").json()["lines"]) == 200


@pytest.mark.parametrize(
    "line",
    [
        "a -- no-such-command",
        f"a -- {__file__}",
        "a --cwd no-such-folder -- true",
        "a --env NOVALUE -- true",
        "a --copies 17 -- true",
        "a --copies 2",
        "'a b' -- true",
        "../a -- true",
        "n1 -- true",
        "taken -- true",
        "client -- true",
    ],
    ids=lambda line: line.replace(__file__, "FILE"),
)
def test_invalid_arguments_are_refused(nats_lab, line):
    nats_lab.program("taken")
    nats_lab.run("sub a --as client")
    with pytest.raises(CommandError):
        nats_lab.run(f"natslab program add {line}")
    assert list(nats_lab.programs) == ["taken"]


def test_file_that_is_not_a_program_is_refused(nats_lab, tmp_path):
    (script := tmp_path / "worker").write_text("no interpreter line")
    script.chmod(0o755)
    with pytest.raises(LabError, match="#!"):
        nats_lab.program("worker", [script])
    assert not nats_lab.programs


def test_program_started_elsewhere_gets_an_address_and_can_be_disconnected(nats_lab):
    url = nats_lab.run("natslab program add debugger").json()["url"]
    with RawClient(url) as client:
        client.connect()
        nats_lab.run("natslab kill debugger")
        with pytest.raises(ConnectionError):
            wait_until(lambda: client.socket.sendall(b"PING\r\n"))
    for verb in ("freeze", "restart", "term", "log"):
        with pytest.raises(LabError, match="elsewhere"):
            nats_lab.run(f"natslab {verb} debugger")
    with pytest.raises(LabError, match=str(urlsplit(url).port)):
        nats_lab.program("second", port=urlsplit(url).port)


def test_program_gets_the_users_umask_and_a_password_that_starts_with_a_letter(nats_lab):
    program = nats_lab.program("mask", command("print(os.umask(0)); return"))
    program.wait()
    os.umask(own := os.umask(0))
    assert int(program.log()) == own
    for n in range(8):
        nats_lab.add_user(f"user{n}")
        assert nats_lab.login_of(f"user{n}")["password"][0].isalpha()


def test_cell_body_is_the_main_module(nats_lab):
    body = (
        "import pickle, typing\n"
        "class Item: pass\n"
        "class Order:\n"
        "    item: 'Item'\n"
        "print(typing.get_type_hints(Order), pickle.loads(pickle.dumps(Order())))\n"
    )
    program = nats_lab.program("models", source=body, wait=False)
    assert program.wait() == 0, program.log()


def test_error_in_a_task_of_a_cell_body_is_logged(nats_lab):
    body = "import asyncio\nasync def work():\n    await asyncio.sleep(0.05)\n    1 / 0\n"
    body += "task = asyncio.create_task(work())\nawait asyncio.sleep(0)\n"
    program = nats_lab.program("tasks", source=body, wait=False)
    program.wait()
    assert "ZeroDivisionError" in program.log()


@pytest.mark.slow
def test_program_that_disconnects_is_not_said_to_have_never_connected(nats_lab):
    leaving = command("await nc.subscribe('work'); await nc.close()")
    with pytest.raises(LabError, match="closed its connection"):
        nats_lab.program("billing", leaving, timeout=3)


def test_failed_restart_does_not_quote_an_error_of_the_previous_process(nats_lab, tmp_path):
    code = "import os, sys\nif os.path.exists('ran'): sys.exit('no database')\nopen('ran', 'w')\n"
    program = nats_lab.program("billing", source=code + "print('old error')", cwd=tmp_path, wait=False)
    program.wait()
    with pytest.raises(LabError, match="no database"):
        program.restart()


def test_cell_body_keeps_running_for_a_task_that_starts_later(nats_lab):
    body = "import asyncio\nasync def work(n):\n    await asyncio.sleep(0.02)\n    print(n)\n"
    body += "    if n: asyncio.create_task(work(n - 1))\nawait work(2)\n"
    program = nats_lab.program("tasks", source=body, wait=False)
    assert program.wait() == 0 and program.log().split() == ["2", "1", "0"]


def test_invalid_command_variable_port_or_name_is_refused(nats_lab):
    for fact, options in {
        "null": {"command": ["echo", "\0"]},
        "'A'": {"command": "true", "env": {"A=B": "1"}},
        "65536": {"port": 65536},
    }.items():
        with pytest.raises(CommandError, match=fact):
            nats_lab.program("worker", **options)
    with pytest.raises(CommandError, match="worker"):
        nats_lab.run("natslab program rm worker")


@pytest.mark.slow
def test_a_program_that_failed_keeps_its_output_and_can_be_added_again():
    with Lab.start() as lab:
        for total in 1, 2:
            with pytest.raises(LabError):
                lab.program("app", source=f"print('total', {total})\nraise ValueError")
            assert lab.programs["app"].log().startswith(f"total {total}")
