"""A cell that natslab runs by itself stays away from the learner's servers and files, in a real kernel."""

import subprocess
import sys

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab import Lab
from natslab.course.lessons import editions
from tests.course.rewind.test_rewind import NAME, opened
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.slow
UP = """%load_ext natslab
%natslab up
import asyncio, json, os, pathlib, socket, subprocess, sys, threading, nats, natslab
lab = natslab.current()
os.makedirs("lesson-70", exist_ok=True)"""
TOOLS = """nc = await nats.connect(lab.url)
async def act():
    await nc.jetstream().publish("hit")
def send_by_shell():
    !"{sys.executable}" send.py
def send_by(*command):
    process = subprocess.run(
        command, env=dict(os.environ),
    )
    return process.returncode
def look():
    pass
async def forward(message):
    try:
        await target.request("hit")
    finally:
        await message.respond(b"")
await nc.subscribe("forward", cb=forward)
%js stream add HITS --subjects hit --defaults
pathlib.Path("lesson-70/made.py").write_text("first")"""
SENDER = """import asyncio, os, nats
async def main():
    nc = await nats.connect(os.environ.get("TARGET") or os.environ["NATS_URL"])
    await nc.request("hit")
asyncio.run(main())"""
NODE_SENDER = """const url = new URL(process.env.TARGET);
const login = JSON.stringify({user: url.username, pass: url.password});
require('net').connect(url.port, url.hostname).resume().end(`CONNECT ${login}\\r\\nPUB hit 0\\r\\n\\r\\n`);"""
RAW = """address = "127.0.0.1", int(URL.rpartition(":")[2])
login = dict(zip(("user", "pass"), URL[7:].partition("@")[0].split(":")))
hello, frame = f"CONNECT {json.dumps(login)}\\r\\n".encode(), b"PUB hit 0\\r\\n\\r\\n"
"""


def open_lesson(folder):
    sources = {
        "up": UP,
        "tools": TOOLS,
        "act": "await act()",
        "next": 'pathlib.Path("lesson-70/made.py").write_text("second");',
        "proof": "%%natslab proves It acts.\nawait act()\nassert True",
        "gap": "### BEGIN SOLUTION\npass\n### END SOLUTION",
        "check": "%%natslab check task\nsubprocess.check_call([sys.executable, '-V'])\nassert not look()",
        "last": "pass",
        "file": "%%writefile lesson-70/helper.py\npass",
        "import": "import helper",
        "after": "after = True",
    }
    cells = [new_code_cell(source, id=f"70-{name}") for name, source in sources.items()]
    question = f"**What if** it logs?\n\n```diff\n- await act()\n+ subprocess.run({APPEND})  # asked\n```"
    check = "\n\n<!--\nassert True\n# result: It logged.\n-->"
    cells.insert(3, new_markdown_cell(question + check, id="70-what-if", metadata={"tags": ["what-if"]}))
    copy = editions.learner_edition(new_notebook(cells=[new_markdown_cell("# Shop"), *cells]))
    copy["metadata"]["natslab"]["lesson"] = NAME
    return opened(folder, copy)


@pytest.fixture(scope="module")
def theirs():
    with Lab.start(watch=False) as lab:
        lab.run("stream add HITS --subjects hit --defaults")
        yield lab


def count_hits(lab):
    return lab.server("n1").streams()[0]["state"]["messages"]


@pytest.fixture(scope="module")
def kernel(tmp_path_factory, theirs):
    with open_lesson(tmp_path_factory.mktemp("lesson")) as learner:
        (learner.folder / "send.py").write_text(SENDER)
        (learner.folder / "send.js").write_text(NODE_SENDER)
        (learner.folder / "appender.py").write_text(
            f"import subprocess, sys\nappend = lambda: subprocess.run({APPEND})"
        )
        learner.go("up")
        learner.own(f"URL = {str(theirs.url)!r}\nmine = await nats.connect(URL)")
        yield learner


@pytest.fixture
def learner(kernel, theirs):
    kernel.own("natslab.runtime.session.DEFAULT_SESSION.close()\nos.environ['TARGET'] = URL")
    kernel.go("tools", "act")
    theirs.run("stream purge HITS -f")
    return kernel


def show(reply):
    return "".join([reply.error, *reply.texts])


ROUTES = {
    "a connection": ("", "await mine.jetstream().publish('hit')"),
    "a URL": ("", "await (await nats.connect(URL)).request('hit')"),
    "a new socket": (RAW, "socket.create_connection(address)"),
    "a socket": (RAW + "s = socket.create_connection(address); s.sendall(hello)", "s.sendall(frame)"),
    "a stream": (RAW + "r, w = await asyncio.open_connection(*address); w.write(hello)", "w.write(frame)"),
    "a flag": ("", "%nats pub hit x --server {=URL}"),
    "attach": ("%natslab attach {=URL}", "%nats pub hit x -f"),
    "an earlier callback": ("target = mine", "await nc.request('forward', timeout=30)"),
    "the lesson's python": ("", "send_by(sys.executable, 'send.py')"),
    "a thread": (
        RAW,
        "t = threading.Thread(target=socket.create_connection, args=[address]); t.start(); t.join()",
    ),
    "the lesson's command": ("", "send_by_shell()"),
    "node": ("", "send_by('node', 'send.js')"),
    "a program": ("", "lab.program('sender', [sys.executable, 'send.py'])"),
    "a program that loads no check": ("", "lab.program('sender', ['git', '--version'])"),
}


@pytest.mark.parametrize("route", ROUTES)
def test_a_proof_does_not_reach_another_server(learner, theirs, route):
    if route == "node":
        require("node")
    learner.go("next")
    learner.own("{}\nasync def act():\n    {}".format(*ROUTES[route]))
    assert theirs.url.rpartition("@")[2] in show(learner.run("proof"))
    learner.own("await mine.request('hit', timeout=30)")  # it still works, and has nothing buffered
    assert count_hits(theirs) == 1


def test_catching_up_binds_the_lessons_variables_again(learner, theirs):
    learner.go("tools")
    learner.own("nc = mine")
    assert "await act()" in learner.go("next")
    assert count_hits(theirs) == 0
    assert learner.own("lab.server('n1').streams()[0]['state']['messages']") == "1"


@pytest.mark.parametrize("name", ["act", "gap"])
def test_the_learners_code_reaches_their_server_only_when_they_run_it(learner, theirs, name):
    learner.front_end.run(f"70-{name}", "await mine.request('hit', b'hunter2', timeout=30)")
    note = learner.go("last", "last")
    learner.front_end.run(f"70-{name}", "pass")
    assert count_hits(theirs) == 1
    assert "mine.request" in note and "hunter2" not in note


APPEND = "[sys.executable, '-c', 'print(1, file=open(\"log\", \"a\"))']"
WORKER = """import multiprocessing
worker = multiprocessing.get_context("spawn").Process(target=os.system, args=["echo 1 >> log"])
worker.start(); worker.join()"""
MEANS = {
    "!": "!echo 1 >> log",
    "captured !": "out = !echo 1 >> log",
    "os.system": "os.system('echo 1 >> log')",
    "python": f"subprocess.run({APPEND})",
    "a caught error": f"try:\n    subprocess.run({APPEND})\nexcept Exception:\n    pass",
    "asyncio": f"await (await asyncio.create_subprocess_exec(*{APPEND})).wait()",
    "a task": f"await (await asyncio.create_task(asyncio.create_subprocess_exec(*{APPEND}))).wait()",
    "a pool": f"await asyncio.to_thread(subprocess.run, {APPEND})",
    "a module": "import appender\nappender.append()",
    "only the arguments": f"process = subprocess.run(\n    {APPEND},\n)",
    "spawn": WORKER,
    "a flag": "%nats sub once --translate 'sh -c \"echo 1 >> log\"' --count 1 --as once\n%nats pub once x\n"
    "while not pathlib.Path('log').read_text():\n    await asyncio.sleep(0.01)",
}
POSIX_MEANS = {
    "%%bash": "%%bash\necho 1 >> log",
    "os.spawnl": "os.spawnl(os.P_WAIT, '/bin/sh', 'sh', '-c', 'echo 1 >> log')",
    "os.posix_spawn": f"os.waitpid(os.posix_spawn(sys.executable, {APPEND}, os.environ), 0)",
    "pexpect": "import pexpect\npexpect.run('sh -c \"echo 1 >> log\"')",
    "ctypes": "import ctypes\nctypes.CDLL(None).system(b'echo 1 >> log')",
}


def count_runs(learner):
    return len((learner.folder / "log").read_text().split())


@pytest.mark.parametrize(
    "edit", (means := MEANS | (POSIX_MEANS if sys.platform != "win32" else {})).values(), ids=means
)
def test_a_rewind_stops_where_an_edit_starts_a_process(learner, edit):
    (learner.folder / "log").write_text("")
    assert not learner.front_end.run("70-act", edit).error
    learner.go("next")
    stopped = learner.run("next")
    assert "your edit" in stopped.error and "process" in stopped.error
    assert count_runs(learner) == 1


def test_the_learner_goes_on_by_running_the_cell_that_starts_a_process(learner):
    (learner.folder / "log").write_text("")
    edit = f"await act()\nsubprocess.run({APPEND})"
    learner.front_end.run("70-act", edit)
    learner.go("next")
    assert "subprocess.run" in learner.run("next").error
    assert not learner.front_end.run("70-act", edit).error
    learner.go("next")
    assert count_runs(learner) == 2
    assert learner.own("lab.server('n1').streams()[0]['state']['messages']") == "1"


def test_the_learner_goes_on_past_two_cells_that_start_a_process(learner):
    (learner.folder / "log").write_text("")
    edits = {"70-tools": f"{TOOLS}\nos.system('echo 1 >> log')", "70-act": f"subprocess.run({APPEND})"}
    for _ in range(2):
        assert not any(learner.front_end.run(*edit).error for edit in edits.items())
        learner.go("next")
        assert "top down" in learner.run("next").error
    assert count_runs(learner) == 4


def test_a_rewind_that_stops_at_a_solution_does_not_claim_to_have_run_it(learner):
    (learner.folder / "log").write_text("")
    learner.front_end.run("70-gap", "!echo 1 >> log")
    learner.go("last")
    assert show(learner.run("last")).count("your solution") == 1 == count_runs(learner)


def test_a_rewind_stops_where_the_lesson_calls_a_function_that_starts_a_process(learner):
    (learner.folder / "log").write_text("")
    learner.front_end.run("70-tools", f"{TOOLS}\nasync def act():\n    subprocess.run({APPEND})")
    learner.go("act", "next")
    error = learner.run("next").error
    assert "`await act()`" in error and "`act`" in error and count_runs(learner) == 1


@pytest.mark.parametrize("look", [f"lambda: subprocess.run({APPEND})", "__import__('appender').append"])
def test_a_check_starts_no_process_of_the_learners(learner, look):
    (learner.folder / "log").write_text("")
    learner.front_end.run("70-gap", f"look = {look}")
    assert "process" in show(learner.run("check")) and count_runs(learner) == 0


def test_a_check_starts_its_own_process(learner):
    learner.front_end.run("70-gap", "look = list")
    assert "done" in learner.go("check")


def test_a_rewind_starts_the_process_of_a_what_if_question(learner):
    (learner.folder / "log").write_text("")
    learner.run("act", "await act()", f"subprocess.run({APPEND})  # asked")
    learner.go("next", "next")
    assert count_runs(learner) == 2


def test_a_rewind_starts_the_process_of_a_lessons_thread(tmp_path):
    sources = [UP, f"await asyncio.to_thread(subprocess.run, {APPEND})", "%nats pub a 1"]
    cells = [new_code_cell(source, id=f"70-{number}") for number, source in enumerate(sources)]
    copy = editions.learner_edition(new_notebook(cells=[new_markdown_cell("# Shop"), *cells]))
    copy["metadata"]["natslab"]["lesson"] = NAME
    with opened(tmp_path, copy) as learner:
        learner.go("0", "1", "2", "2")
        assert not learner.front_end.run("70-2", "%nats pub a 2").error
        assert count_runs(learner) == 3


def test_a_rewind_stops_at_a_line_that_the_learner_has_added_to_a_lessons_file(learner):
    (learner.folder / "log").write_text("")
    learner.own("sys.path.insert(0, 'lesson-70')")
    module = learner.folder / "lesson-70/helper.py"
    try:
        learner.go("file")
        module.write_text(f"import subprocess, sys\nsubprocess.run({APPEND})\n")
        learner.go("import", "after")
        assert "process" in learner.run("after").error and count_runs(learner) == 1
    finally:
        module.unlink()


def test_a_repeated_edit_reaches_what_the_lesson_has_started(learner):
    learner.own("codes = []")
    edit = """second = natslab.Lab.start(watch=False)
second.run("stream add HITS --subjects hit --defaults")
listener = await asyncio.start_server(lambda _, writer: writer.write(b"x"), "127.0.0.1")
reader, writer = await asyncio.open_connection(*listener.sockets[0].getsockname())
await reader.readexactly(1)
os.environ["TARGET"] = second.url
codes.append(send_by(sys.executable, "send.py"))"""
    learner.front_end.run("70-act", edit)
    assert "Lab.start" in learner.go("next", "next")
    assert learner.own("codes") == "[0, 0]"


def test_a_task_of_a_repeated_edit_stays_confined(learner, theirs):
    edit = "async def send():\n    await go.wait()\n    await mine.request('hit')\n"
    learner.front_end.run("70-act", edit + "go, task = asyncio.Event(), asyncio.create_task(send())")
    learner.go("next", "next")
    learner.own("go.set(); await asyncio.wait([task]); assert task.exception()")
    assert count_hits(theirs) == 0


def test_a_task_of_the_learners_goes_on_during_a_proof(learner, theirs):
    learner.go("next")
    learner.own(
        "async def send():\n    await go.wait()\n    await mine.request('hit', timeout=30)\n"
        "async def act():\n    go.set()\n    await task\n"
        "go, task = asyncio.Event(), asyncio.create_task(send())"
    )
    assert "✓" in learner.go("proof") and count_hits(theirs) == 1


def test_a_rewind_leaves_the_learners_connection_able_to_request(learner):
    learner.own("unused = await nats.connect(URL)")
    learner.front_end.run("70-act", "await unused.request('hit', timeout=30)")
    learner.go("act")
    learner.own("await unused.request('hit', timeout=30); await unused.close()")


def test_a_second_lab_of_the_learners_is_left_alone(learner):
    learner.own(
        "other = natslab.Lab.start()\nother.run('stream add HITS --subjects hit --defaults')\n"
        "client = await other.connect('mine')"
    )
    learner.front_end.run("70-act", "alias = other\nawait client.request('hit', timeout=30)")
    learner.go("next", "next")
    # An ack bypasses nats-py's code.
    learner.own("async def act():\n    await client.publish('$JS.ACK.HITS.reader.1.1.1.1.0', b'+ACK')")
    assert learner.own("print(other.url.rpartition('@')[2])") in show(learner.run("proof"))
    learner.own("look = other.server('n1').kill")
    learner.go("check")
    assert learner.own("with other: print(other.server('n1').streams()[0]['state']['messages'])") == "1"


def test_the_note_names_what_was_added_from_outside(learner, theirs):
    theirs.run(f"kv add OUTSIDE --server {learner.own('print(lab.url)')}")
    learner.own("lab.program('debugged')")
    note = learner.go("act")
    assert "OUTSIDE" in note and "debugged" in note and "HITS" not in note


def test_a_new_kernel_tells_the_lessons_files_from_the_learners(tmp_path):
    script = tmp_path / "lesson-70/made.py"
    script.parent.mkdir()
    script.write_text("unknown")
    with open_lesson(tmp_path) as learner:
        assert "1-made.py" in learner.go("up", "last")
    assert script.read_text() == "second"
    script.write_text("mine")
    with open_lesson(tmp_path) as learner:
        assert "made.py" in learner.go("up", "last")
        assert script.read_text() == "mine"
        script.write_text("second")
        learner.go("act")
    assert script.read_text() == "first"
    assert [path.read_text() for path in tmp_path.glob("mine*/*")] == ["unknown"]


@pytest.mark.skipif(sys.platform == "win32", reason="it limits the size of files")
def test_a_backup_that_cannot_be_written_leaves_nothing(tmp_path):
    code = """import pathlib, resource
from natslab.course.rewind.lesson_files import back_up
resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))
back_up(pathlib.Path("mine"), "a.py", b"x")"""
    process = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True)
    assert "OSError" in process.stderr and list(tmp_path.iterdir()) == []
