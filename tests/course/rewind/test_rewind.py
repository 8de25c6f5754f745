"""Rewinds and edited runs in a real kernel, which gets each cell's id as it does from JupyterLab."""

import contextlib
import json
import sys

import psutil
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab import Lab
from natslab._util.text import format_int
from natslab.course.authoring.front_end import open_copy
from natslab.course.authoring.questions import try_questions
from natslab.course.lessons import editions, progress
from tests.kit.waiting import TIMEOUT, wait_until
from tests.kit.wording import mentions

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("forked_kernels")]
NAME = "70-shop.ipynb"
WORKERS = """import asyncio, nats
nc = await nats.connect(lab.url, name="worker")
ticking = asyncio.create_task(asyncio.sleep(600))
for _ in range(2):
    await nc.subscribe("jobs", queue="crew")
await nc.flush()"""
PUBLISH = """audit = %nats sub jobs
%nats pub jobs x --count 3
while audit.count < 3:
    await asyncio.sleep(0.01)"""
QUESTION = """**What if** five are sent?

```diff
- --count 3
+ --count 5
```
<!--
assert audit.count == 5
# result: All five arrive.
-->"""
SUBSZ = "lab.server('n1').report('subsz', subscriptions=True, test='jobs', account='A')"
MEMBERS = f"len({SUBSZ}['subscriptions_list'])"


def author_edition(question=QUESTION):
    def code(name, source, **metadata):
        return new_code_cell(source, id=f"70-{name}", metadata=metadata)

    cells = [
        new_markdown_cell("# Shop"),
        code(
            "up",
            "%load_ext natslab\n%natslab instrument\n%natslab up\nimport natslab\nlab = natslab.current()",
        ),
        new_markdown_cell("## Workers"),
        code("file", "%%writefile handler.py\nPRICE = 1"),
        code("workers", WORKERS),
        code("bet", "%%natslab predict seen\nHow many?\n- 3\n- 5"),
        code("publish", PUBLISH),
        code("answer", "%%natslab answer seen {=audit.count}\nIt saw {}."),
        code("proof", "%%natslab proves Three arrive.\nassert audit.count == 3\ntotal = audit.count"),
        new_markdown_cell(question, metadata={"tags": ["what-if"]}),
        new_markdown_cell("## Task"),
        code("gap", "### BEGIN SOLUTION\nsolved = 'by the author'\n### END SOLUTION"),
        code("check", "%%natslab check task\nassert solved"),
        new_markdown_cell("## Later"),
        code("later", f"print(total, {MEMBERS})"),
    ]
    return new_notebook(cells=cells)


class Learner:
    def __init__(self, front_end):
        self.front_end, self.folder = front_end, front_end.lesson.path.parent

    def run(self, name, old="", new=""):
        return self.front_end.run(
            f"70-{name}", self.front_end.lesson.cells[f"70-{name}"].original.replace(old, new)
        )

    def go(self, *names):
        replies = [self.run(name) for name in names]
        assert [reply.error for reply in replies] == [""] * len(names)
        return "".join(replies[-1].texts)

    def own(self, source):
        reply = self.front_end.run("added", source)
        assert not reply.error
        return "".join(reply.texts).strip()


@contextlib.contextmanager
def opened(folder, notebook):
    (folder / NAME).write_text(json.dumps(notebook))
    with open_copy(folder / NAME, TIMEOUT * 2) as front_end:
        yield Learner(front_end)


@pytest.fixture
def learner(tmp_path):
    copy = editions.learner_edition(author_edition())
    copy["metadata"]["natslab"]["lesson"] = NAME
    with opened(tmp_path, copy) as learner:
        learner.go("up")
        yield learner


def test_an_edit_starts_clean_and_holds_until_the_end_of_its_section(learner):
    learner.go("file", "workers", "bet", "publish", "answer", "proof")
    reply = learner.run("workers", "range(2)", "range(5)")
    assert reply.your_run["counts"]["subscriptions"] == ["2", "5"]
    assert learner.own(MEMBERS) == "5"
    learner.go("publish", "publish")
    assert learner.own(MEMBERS) == "6"
    assert "✓" not in learner.go("proof") and "It saw" not in learner.go("answer")
    shown = learner.go("later")
    assert shown.endswith("3 3\n") and "range(5)" in shown


def test_a_corrected_solution_starts_from_the_beginning_of_its_task(learner):
    attempt = "%js stream add A --subjects {} --defaults -q\nack = %nats pub {} x -J\nsolved = ack.seq == 1"
    for subject in "wrong", "right", "right":
        assert not learner.front_end.run("70-gap", attempt.format(subject, subject)).error
        assert "[x]" in learner.go("check")


def test_a_check_refuses_a_solution_that_was_changed_but_not_run(learner):
    learner.front_end.run("70-gap", "solved = False")
    learner.front_end.sources["70-gap"] = "solved = True"
    assert learner.run("check").error.startswith("LabError")
    assert progress.read_records(learner.folder) == []
    assert learner.front_end.run("70-gap", "solved = )").error
    assert "[/]" in learner.go("check")
    learner.front_end.run("70-gap", "solved = True")
    learner.front_end.sources["70-gap"] = "solved = True  # a comment changes nothing"
    assert "[x]" in learner.go("check")


def test_a_stage_is_not_graded_while_its_program_has_an_unwritten_change(tmp_path):
    program = "%%writefile worker.py\n### BEGIN SOLUTION\nsolved = True\n### END SOLUTION"
    cells = [
        new_code_cell("%load_ext natslab", id="70-up"),
        new_code_cell(program, id="70-program"),
        new_code_cell("%natslab challenge check --help", id="70-stage"),
    ]
    copy = editions.learner_edition(new_notebook(cells=cells))
    copy["metadata"]["natslab"]["lesson"] = NAME
    (tmp_path / "worker.py").write_text("version = 0\n")
    with opened(tmp_path, copy) as learner:
        learner.go("up", "stage")  # this learner edits the file, and not the cell
        for version in 1, 2:
            source = learner.front_end.sources["70-program"] = f"%%writefile worker.py\nversion = {version}"
            assert "worker.py" in learner.run("stage").error
            learner.front_end.run("70-program", source)
            learner.go("stage")
        (tmp_path / "worker.py").write_text("version = 3\n")
        learner.go("stage")
        assert (tmp_path / "worker.py").read_text() == "version = 3\n"


def test_without_rewinds_a_corrected_solution_replaces_only_the_jobs_of_its_earlier_run(learner):
    learner.go("file", "workers", "publish")
    learner.own("%natslab rewind off")
    for subject, variable in ("wrong", "first"), ("right", "second"):
        assert not learner.front_end.run("70-gap", f"{variable} = %nats sub {subject} --as kitchen").error
    learner.own("assert second.name == 'kitchen' and first.ended and not second.ended")
    learner.own("assert not audit.ended")
    for variable in "first", "second":
        learner.own(f"{variable} = %nats sub news")
    learner.own("assert not first.ended")


def test_a_rewind_leaves_out_the_proofs_of_a_deleted_experiment_until_it_is_back(learner):
    path = learner.folder / NAME
    notebook = json.loads(path.read_text())
    cells = {cell.get("id"): cell for cell in notebook["cells"]}
    for name in "70-answer", "70-proof":
        cells[name]["metadata"].setdefault("natslab", {})["follows"] = "70-publish"
    cells["70-proof"]["source"] = "%%natslab proves It has run.\ntotal = 3"
    path.write_text(json.dumps(notebook | {"cells": [c for c in cells.values() if c["id"] != "70-publish"]}))
    assert "NameError" in learner.run("later").error
    path.write_text(json.dumps(notebook))
    assert not learner.run("later").error


def test_an_edit_to_set_up_acts_from_its_run_until_it_is_undone(learner):
    page, limit = learner.front_end.sources, "nc.max_payload == 2048"
    learner.go("workers")
    page["70-up"] = page["70-up"].replace("natslab up", "natslab up --max-payload 2k")
    stopped = learner.run("publish")
    assert "2k" in stopped.error and stopped.edited_cells == ["70-up"]
    assert learner.own("nc.is_connected, 'audit' in globals()") == "(True, False)"

    assert learner.front_end.run("70-up", page["70-up"]).edited_cells == ["70-up"]
    assert learner.run("publish", "audit =", "1 / 0\naudit =").edited_cells == ["70-up", "70-publish"]
    assert learner.run("publish").edited_cells == ["70-up"] and learner.own(limit) == "True"
    assert "It saw" not in learner.go("answer") and "✓" not in learner.go("proof")

    del page["70-up"]
    assert learner.run("later").edited_cells == [] and learner.own(limit) == "False"


def test_typing_during_an_experiment_does_not_disturb_its_proof(learner):
    learner.go("publish")
    learner.front_end.sources["70-publish"] += "\nprin"
    assert "✓" in learner.go("proof")


def test_a_skipped_prediction_does_not_fail_its_result(learner):
    assert not mentions(learner.go("file", "workers", "publish"), "How many")
    assert mentions(learner.go("answer"), "It saw 3")


def test_an_interrupt_between_the_steps_of_a_run_does_not_end_the_kernel(learner):
    learner.go("file", "workers")
    learner.own(
        "import signal\nfrom natslab.course.rewind.rewinder import Rewinder\n"
        "Rewinder.ask_skipped_predictions = lambda *_: signal.raise_signal(signal.SIGINT)"
    )
    assert learner.run("workers").error.startswith("Cancelled")  # which has no traceback
    assert learner.own("1 + 1") == "2"


@pytest.mark.parametrize("code", ["ran = 1", "ran = await __import__('asyncio').sleep(0)"])
def test_an_interrupt_while_the_lesson_is_first_read_ends_the_cell_and_rewinds_still_work(tmp_path, code):
    interrupt_once = """
import signal
from natslab.course.rewind.rewinder import Rewinder
def interrupt(*args, adopt=Rewinder.adopt, **options):
    Rewinder.adopt = adopt
    signal.raise_signal(signal.SIGINT)
    adopt(*args, **options)
Rewinder.adopt = interrupt"""
    copy = editions.learner_edition(author_edition())
    copy["metadata"]["natslab"]["lesson"] = NAME
    with opened(tmp_path, copy) as learner:
        learner.go("up")
        learner.front_end.client.execute(interrupt_once, reply=True, timeout=TIMEOUT)  # not as a cell
        interrupted = learner.front_end.run("added", code)
        assert learner.own("'ran' in globals()") == "False"
        learner.go("file", "workers", "workers")
        assert learner.own(MEMBERS) == "2"
        assert interrupted.error.startswith("Cancelled")  # without a reply, it would seem to run for ever


def test_the_kernel_can_take_messages_during_a_rewind(learner):
    learner.go("file")
    learner.run(
        "workers", "await nc.flush()", "ip = get_ipython(); ip.set_parent(ip.parent_header); taken = 1"
    )
    learner.go("publish", "publish")
    assert learner.own("taken") == "1"


def test_ipykernel_sees_the_arguments_that_ipython_takes(learner):
    signatures = "[*map(inspect.signature, (ip.run_cell_async, type(ip).run_cell_async.__get__(ip)))]"
    assert learner.own(f"import inspect; ip = get_ipython(); a, b = {signatures}; a == b") == "True"


def test_a_question_is_answered_only_for_its_own_change(learner):
    assert learner.run("publish", "--count 3", "--count 5  ").your_run["result"] == "All five arrive."
    assert learner.run("publish", "--count 3", "--count 6").your_run["result"] == ""
    assert not learner.run("proof").error
    assert learner.run("publish", "\nwhile", "\n# my note\nwhile").your_run == {}
    assert "✓" in learner.go("proof")


def test_counts_of_messages_that_were_not_followed_singly_are_lower_bounds(learner):
    burst = "%nats pub nobody x\n%nats pub nobody x --count 19999\nwhile"
    counts = learner.run("publish", "while", burst).your_run["counts"]
    assert counts["messages published"][1] == format_int(20_003)
    assert not counts["messages that nobody got"][1][0].isdigit()  # not a message


def test_the_headline_names_what_differs_from_the_original(learner):
    learner.go("file")
    learner.run("workers")
    subscribe = 'await nc.subscribe("extra")\nfor _'
    assert "extra" in learner.run("workers", "for _", subscribe).your_run["headline"]


def test_every_ack_of_a_repeated_job_is_counted(learner):
    twice = """%js stream add J --subjects j --defaults
%js consumer add J c --pull --wait 100ms --defaults
%nats pub j x -J
pull = await nc.jetstream().pull_subscribe_bind("c", "J")
for job in [*await pull.fetch(1), *await pull.fetch(1, timeout=30)]:
    await job.ack_sync(timeout=30)
audit ="""
    counts = learner.run("publish", "audit =", twice).your_run["counts"]
    assert counts["acks"][1] == counts["deliveries"][1] == "2"


def test_a_rewind_ends_the_listener_and_the_second_lab_of_a_cell(learner):
    started = "second = natslab.Lab.start()\nlistener = await asyncio.start_server(print, '127.0.0.1')\nnc ="
    learner.run("workers", "nc =", started)
    assert learner.own("kept = second, listener\nsecond.running, listener.is_serving()") == "(True, True)"
    learner.go("workers")
    assert learner.own("kept[0].running, kept[1].is_serving()") == "(False, False)"


def test_a_burst_of_requests_is_not_counted_as_publishes(learner):
    burst = """await nc.subscribe("price", cb=respond)
await asyncio.gather(*(nc.request("price", timeout=30) for _ in range(2000)))
audit ="""
    card = learner.run("publish", "audit =", f"async def respond(m): await m.respond(b'')\n{burst}").your_run
    assert int(card["counts"]["messages published"][1].removeprefix("at least ")) <= 3
    assert "received" not in card["headline"]


def test_the_deliveries_that_feed_a_source_are_not_counted(learner):
    copy = """%js stream add J --subjects j --retention work --defaults
%js stream add COPY --source J --defaults
%nats pub j x --count 2 -J
%natslab wait messages COPY 2
lab.refresh()
audit ="""
    counts = learner.run("publish", "audit =", copy).your_run["counts"]
    assert counts["messages copied"][1] == "2" and "deliveries" not in counts


def test_a_message_of_an_earlier_cell_is_not_counted_for_an_edit(learner):
    learner.run("workers", "await nc.flush()", "await nc.flush()\n%nats pub jobs early")
    learner.run("publish")
    counts = learner.run("publish", "--count 3", "--count 4").your_run["counts"]  # after a rewind
    assert counts["messages received"][1] == "8"


def test_the_card_admits_a_client_that_is_not_observed(learner):
    assert not mentions("".join(learner.run("publish", "--count 3", "--count 4").texts), "not observe")
    login = "b'CONNECT ' + json.dumps({'user': lab.login['user'], 'pass': lab.login['password']}).encode()"
    raw = f"""import json, socket
raw = socket.create_connection(("127.0.0.1", int(lab.url.rpartition(":")[2])))
raw.sendall({login} + b"\\r\\nSUB raw 1\\r\\nPING\\r\\n")
while b"PONG" not in raw.recv(4096): pass
lab.refresh()
audit ="""
    reply = learner.run("publish", "audit =", raw)
    assert mentions("".join(reply.texts), "not observe")
    assert reply.your_run["counts"]["subscriptions"][1] == "1"


def test_a_rewind_keeps_the_learners_things_and_solves_nothing(learner):
    learner.go("file", "workers")
    learner.own("mine = 7\nown_task = asyncio.create_task(asyncio.sleep(600))\nold = [ticking, nc]")
    (learner.folder / "handler.py").write_text("PRICE = 2\n")
    learner.go("later", "later")
    assert learner.own("mine, own_task.done(), old[0].done(), old[1].is_closed") == "(7, False, True, True)"
    assert learner.own("'solved' in globals()") == "False"
    assert [path.name for path in learner.folder.glob("mine*")] == []
    assert (learner.folder / "handler.py").read_text() == "PRICE = 2\n"
    assert progress.read_records(learner.folder) == []


def test_a_changed_module_is_imported_again(learner):
    for price in "231":
        learner.run("file", "1", price)
        learner.run("workers", "import asyncio", "import handler, asyncio")
        assert learner.own("handler.PRICE") == price


def test_a_file_from_an_earlier_kernel_is_kept(learner):
    (learner.folder / "handler.py").write_text("PRICE = 2\n")
    assert "handler.py" in learner.go("workers")
    assert (learner.folder / "handler.py").read_text() == "PRICE = 2\n"
    learner.go("file")  # on request, it is replaced
    assert (learner.folder / "handler.py").read_text() == "PRICE = 1\n"


def test_a_file_that_is_saved_while_a_cell_runs_is_kept(learner):
    learner.go("file")
    waiting = (
        "open('begun', 'w').close()\nwhile '2' not in open('handler.py').read(): await asyncio.sleep(0.01)"
    )
    request = learner.front_end.send("70-workers", f"{WORKERS}\n{waiting}")
    wait_until((learner.folder / "begun").exists)
    (learner.folder / "handler.py").write_text("PRICE = 2")
    learner.front_end.receive(request)
    learner.go("workers")
    assert (learner.folder / "handler.py").read_text() == "PRICE = 2"


@pytest.mark.parametrize("end", ["raise SystemExit", "ticking.cancel(); await ticking"])
def test_a_solution_that_exits_or_is_cancelled_does_not_stop_a_rewind(learner, end):
    learner.front_end.run("70-gap", end)
    assert learner.go("later", "later").endswith("3 3\n")


def test_a_run_that_stops_the_lab_is_not_counted_as_nothing(learner):
    learner.go("publish")
    assert learner.run("publish", "0.01)", "0.01)\n%natslab down").your_run["counts"] == {}


def test_an_added_cell_holds_for_its_section_and_never_runs_again(learner):
    learner.go("file", "workers")
    learner.own("runs = globals().get('runs', 0) + 1\nextra = %nats sub jobs")
    assert "✓" in learner.go("publish", "proof") and learner.own(MEMBERS) == "4"
    learner.own("%nats pub jobs x")
    learner.go("publish")
    assert learner.own(f"runs, {MEMBERS}") == "(1, 3)"
    learner.own("%nats pub jobs x\naudit.wait(count=4)")
    assert "✓" not in learner.go("proof")
    assert learner.go("later").endswith("3 3\n")


def test_a_click_and_a_stopped_lab_do_not_break_the_next_experiment(learner):
    learner.go("file", "workers")
    learner.front_end.client.execute(
        "natslab.frontend.run_command('natslab kill n1')", reply=True, timeout=TIMEOUT
    )
    assert "natslab kill n1" in learner.go("publish")
    learner.own("%natslab down")
    assert "✓" in learner.go("proof")


def test_the_learners_store_and_attached_system_are_left_alone(learner, tmp_path):
    learner.go("file", "workers", "publish", "proof", "later")
    learner.own(f"%natslab down\n%natslab up --store {tmp_path / 'mine'}\nlab = first = natslab.current()")
    learner.go("workers", "workers")
    assert learner.own(f"first.running, {MEMBERS}") == "(True, 4)"
    with Lab.start() as theirs:
        learner.own(f"%natslab down\n%natslab attach {theirs.url} --name theirs")
        learner.go("file")
        assert learner.own("natslab.runtime.session.DEFAULT_SESSION.attached.name") == "'theirs'"


def test_a_solution_is_repeated_unless_it_names_a_server(learner):
    learner.own("runs = []")
    for extra, count in (("# store it in nats://here", 2), ("url = 'nats://example.invalid'", 1)):
        learner.front_end.run("70-gap", f"runs.append(1)\nold = %nats sub x\n{extra}")
        learner.go("later", "later")
        assert learner.own("len(runs), 'old' in globals(), runs.clear()") == f"({count}, {count > 1}, None)"


def test_an_edit_that_names_a_server_is_not_repeated(learner):
    learner.run(
        "workers", "await nc.flush()", "await nc.flush()\nurl = 'nats://example.invalid:4222'\nmark = []"
    )
    learner.own("mark.append(1)")
    learner.go("publish", "publish")
    assert learner.own("mark") == "[1]"


def test_the_setting_turns_it_off(learner):
    learner.own("%natslab rewind off")
    learner.go("workers", "workers")
    assert learner.own(MEMBERS) == "4"


def test_a_hopeless_wait_ends_and_names_its_line(learner):
    learner.go("publish")
    for _ in range(2):  # the interrupt must leave the kernel in order
        reply = learner.run("publish", "--count 3", "--count 2")
        assert reply.your_run["counts"]["messages published"] == ["3", "2"]
        assert mentions(reply.error, "await asyncio.sleep") or "while audit.count" in reply.error
    assert "✓" not in learner.go("proof", "proof")  # the second rewinds through that wait
    assert "✓" in learner.go("publish", "proof")


def test_a_hopeless_wait_ends_also_if_the_edit_has_stopped_the_lab(learner):
    learner.go("publish")
    reply = learner.run("publish", "%nats pub jobs x --count 3", "%natslab down")
    assert mentions(reply.error, "await asyncio.sleep") or "while audit.count" in reply.error
    assert "✓" in learner.go("publish", "proof")


@pytest.mark.parametrize("wait", ["await asyncio.sleep(600)", "__import__('time').sleep(600)"])
def test_a_rewind_can_be_interrupted_and_finished(learner, wait):
    stall = f"await nc.flush()\nif 'stall' in globals():\n    open('stalled', 'w').close()\n    {wait}"
    learner.run("workers", "await nc.flush()", stall)
    learner.go("publish")
    learner.own("stall = True")
    request = learner.front_end.send("70-publish")
    wait_until((learner.folder / "stalled").exists)
    learner.front_end.manager.interrupt_kernel()
    assert learner.front_end.receive(request).error.startswith("Cancelled")
    learner.own("del stall")
    learner.go("publish")
    assert learner.own(MEMBERS) == "3"


@pytest.mark.skipif(sys.platform != "linux", reason="it counts file descriptors")
@pytest.mark.timeout(600)
@pytest.mark.parametrize("count", [8, pytest.param(100, marks=pytest.mark.soak)])
def test_rewinds_leak_nothing(learner, count):
    kernel = psutil.Process(learner.front_end.manager.provisioner.pid)

    def measure():
        tasks = int(learner.own("import gc; gc.collect(); len(asyncio.all_tasks())"))
        return len(kernel.children(recursive=True)), kernel.num_fds(), kernel.num_threads(), tasks

    learner.go(*["publish"] * 4)
    before = measure()
    learner.go(*["publish"] * count)
    assert all(now <= then + slack for now, then, slack in zip(measure(), before, (0, 3, 3, 1), strict=True))


def test_a_false_proof_still_fails_for_its_author(tmp_path):
    with opened(tmp_path, author_edition()) as author:
        author.go("up", "file", "workers")
        author.run("publish", "--count 3", "--count 5")
        assert author.run("proof").error.startswith("NotProved")


def test_a_false_proof_still_fails_without_cell_ids(learner):
    learner.go("file", "workers")
    proof = learner.front_end.lesson.cells["70-proof"].source
    for source in (PUBLISH.replace("--count 3", "--count 5"), "audit.wait(count=5)", proof):
        reply = learner.front_end.client.execute(source, reply=True, timeout=TIMEOUT)
    assert reply["content"]["ename"] == "NotProved"


def test_a_false_answer_fails_its_question():
    ((_, _, fault),) = try_questions(author_edition(QUESTION.replace("== 5", "== 4")), NAME, TIMEOUT * 2)
    assert mentions(fault, 4, 5)
