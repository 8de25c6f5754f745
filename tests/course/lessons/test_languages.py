"""The language setting, and the lessons' programs in other languages."""

import asyncio
import json
import re
from pathlib import Path

import nats
import pytest

import natslab
from natslab import events
from natslab.commands import parse
from natslab.course.commands.tape_check import list_checks
from natslab.course.lessons import languages, lessons, notebook_file
from natslab.course.lessons.lesson_cells import role_of
from natslab.course.lessons.lessons import shipped
from natslab.course.lessons.sections import sections
from natslab.errors import CommandError
from tests.kit.starters import build_starter
from tests.kit.waiting import TIMEOUT, wait_until
from tests.plugins.missing_programs import require

CLIENTS = {"go": "nats.go", "typescript": "nats.js", "java": "nats.java", "rust": "nats.rs"}
WORKER = "53-whole-text"
#: By section, the end of what its program prints.
ENDINGS = {
    "00-app": "greetings.en hello from",
    "02-app": "parcel 3 was delivered in us",
    "03-31": "42\nno responders",
    "11-app": "message 2 is parcel 2",
    "14-app": "worker-2 received message 5",
    "15-ack-app": "balance: 75, ack pending: 1",
    "15-sil-app": "sales.csv: attempt 3",
}
VALID, REFUSED = b'{"id": "a", "cents": 500}', b'{"id": "a", "cents": 500000000}'  # the ledger takes 5 bytes
INVALID = [
    b"five euros", b"", b"\xff", b"null", b"[]", b'{"id": "a"}', b'{"cents": 5}', b'{"id": 1, "cents": 5}',
    b'{"id": "a b", "cents": 5}', b'{"id": "a", "cents": "5"}', b'{"id": "a", "cents": 5.5}',
]  # fmt: skip
RETRIES = [("nak", 1, 1), ("nak", 2, 2)]
#: The payloads, how often they were delivered before, and the first results of `list_acks`.
CHARGES = {
    "invalid": (INVALID, 0, [("term", 1, 0)] * len(INVALID)),
    "ledger refuses": ([REFUSED], 0, RETRIES),
    "job times out": ([b'{"id": "a", "cents": 500, "seconds": 4}'], 0, RETRIES),
    "half a second": ([b'{"id": "a", "cents": 500, "seconds": 0.5}'], 0, [("ack", 1, 0)]),
    "last attempt succeeds": ([VALID], 9, [("ack", 10, 0)]),
    "last attempt fails": ([REFUSED], 9, [("nak", 10, 60)]),
    "no attempt left": ([VALID], 10, [("term", 11, 0)]),
}
each_language = pytest.mark.parametrize("language", CLIENTS)  # not C#, whose packages CI cannot install


def read_section(cell_id):
    """Return the heading and the Python experiments of the section that begins with a cell."""
    for notebook in map(notebook_file.read, shipped().glob(f"{cell_id[:2]}-*.ipynb")):
        if cell_id in (ids := [cell["id"] for cell in notebook["cells"]]):
            section = next(
                part for part in sections(notebook) if part.code and part.code[0] > ids.index(cell_id)
            )
            cells = [notebook["cells"][i] for i in section.code]
            return section.title, "\n".join(
                notebook_file.source_of(c) for c in cells if role_of(c) == "experiment"
            )
    raise LookupError(cell_id)


def run_translation(cell_id, language, flags="", edit=lambda code: code):
    require(CLIENTS[language])
    (source,) = (each.source for each in languages.list_translations(language) if each.cell == cell_id)
    line, _, code = source.partition("\n")
    return natslab.current().run(f"{line.lstrip('%')} {flags}", edit(code))


def read_tape():
    (lab := natslab.current()).settle()
    return lab.tape.between(0, lab.tape.head)


def list_acks():
    """Return what the worker has sent, as (verb, attempt, delay)."""
    acks = (e for e in read_tape() if isinstance(e, events.Ack) and e.client == "billing")
    return [(e.verb, e.attempt, e.delay) for e in acks]


def list_payloads(stream):
    async def read():
        nc = await nats.connect(natslab.current().url)
        js = nc.jetstream()
        last = (await js.stream_info(stream)).state.last_seq
        payloads = [(await js.get_msg(stream, seq)).data or b"" for seq in range(1, last + 1)]
        await nc.close()
        return payloads

    return asyncio.run(read())


def prepare_worker(language, edit=lambda code: code):
    """Return the worker's program, killed after it has created its streams and its consumer."""
    program = run_translation(WORKER, language, edit=edit).program
    wait_until(lambda: "billing" in natslab.current().run("consumer ls CHARGES").text(), pause=0.1)
    program.kill()
    return program


@pytest.fixture
def own_lab():
    """A lab that `--fresh` may replace."""
    yield natslab.Lab.up()
    natslab.current().down()


def test_language_is_remembered_and_a_damaged_setting_means_python(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    assert languages.read_language() == "python"
    parse("natslab language Go").run()
    with pytest.raises(CommandError):
        languages.save_language("../cobol")
    assert parse("natslab language").run().json()["language"] == "go"
    for damage in b"\xff", b"cobol", b"go" * 1000:
        (tmp_path / "natslab" / "language").write_bytes(damage)
        assert languages.read_language() == "python"
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "natslab" / "language"))
    with pytest.raises(CommandError):
        languages.save_language("go")


@pytest.mark.parametrize(
    ("heading_metadata", "program_changes", "is_work"),
    [
        ({}, {}, False),
        ({}, {"source": "edited"}, True),
        ({}, {"outputs": [{"output_type": "stream", "name": "stdout", "text": "hello"}]}, True),
        ({"natslab-programs": {"go": "edited"}}, None, True),
    ],
    ids=["only shown", "edited", "run", "edited in a hidden language"],
)
def test_upgrade_keeps_a_copy_only_if_a_program_holds_work(
    tmp_path, heading_metadata, program_changes, is_work
):
    original = tmp_path / "60-a.ipynb"
    copy = tmp_path / "mine" / original.name
    original.write_text(json.dumps({"cells": [{"cell_type": "markdown", "id": "60-a", "source": "# Old"}]}))
    lessons.lay_out(tmp_path, copy.parent)
    notebook = notebook_file.read(copy)
    notebook["cells"][0]["metadata"] |= heading_metadata
    if program_changes is not None:
        program = {"cell_type": "code", "source": ["a\n", "b"], "metadata": {"natslab-program": "a\nb"}}
        notebook["cells"].append(program | program_changes)
    copy.write_text(json.dumps(notebook))
    assert lessons.is_untouched(copy.parent, copy.name, copy.read_bytes()) != is_work
    original.write_text(original.read_text().replace("Old", "New"))
    lessons.lay_out(tmp_path, copy.parent)
    assert (notebook_file.read(copy) == notebook) == is_work


@pytest.mark.parametrize("language", languages.FILES)
def test_every_translation_belongs_to_a_section(language):
    headings = {each.cell: each.heading for each in languages.list_translations(language)}
    assert headings == {cell_id: read_section(cell_id)[0] for cell_id in [*ENDINGS, WORKER]}


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("cell_id", ENDINGS)
@each_language
def test_program_passes_its_sections_check(own_lab, cell_id, language):
    result = run_translation(cell_id, language, "--wait 60s")
    assert result.exit_code == 0 and ENDINGS[cell_id] in result.json()["output"]
    verdict = list_checks()[cell_id].judge(read_tape())
    assert verdict.holds, verdict.text


@pytest.mark.soak
@pytest.mark.timeout(900)
@each_language
def test_worker_finishes_a_long_job_after_sigterm(own_lab, language):
    program = prepare_worker(language)
    lab = natslab.current()
    lab.run("consumer edit CHARGES billing --wait 2s -f")
    lab.run("""pub charges '{"id": "a", "cents": 500, "seconds": 4}' -J""")
    program.restart()
    wait_until(list_acks, timeout=30, pause=0.1)
    lab.run("natslab term snippet")
    assert program.wait() == (143 if language == "java" else 0)
    assert [*dict.fromkeys(list_acks())] == [("wpi", 1, 0), ("ack", 1, 0)]
    assert list_payloads("KV_ledger") == [b"500"]


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("payloads", "earlier", "acks"), CHARGES.values(), ids=CHARGES)
@each_language
def test_worker_acks_retries_or_dead_letters(own_lab, language, payloads, earlier, acks):
    program = prepare_worker(language, lambda code: re.sub(r"(?i)(job_?timeout.*)600", r"\g<1>2", code))
    lab = natslab.current()
    lab.run("stream edit KV_ledger --max-msg-size 5 -f")

    async def send():
        nc = await nats.connect(lab.url)
        for payload in payloads:
            await nc.jetstream().publish("charges", payload)
        subscription = await nc.jetstream().pull_subscribe_bind("billing", "CHARGES")
        for _ in range(earlier):
            await (await subscription.fetch(timeout=TIMEOUT))[0].nak()
        await nc.drain()

    asyncio.run(send())
    program.restart()
    wait_until(lambda: len(list_acks()) >= len(acks), timeout=60, pause=0.1, explain=program.log)
    assert list_acks()[: len(acks)] == acks
    outcome = acks[-1][0]
    assert list_payloads("CHARGES_DLQ") == payloads * (outcome == "term")
    assert list_payloads("KV_ledger") == [b"500"] * (outcome == "ack")


@pytest.mark.soak
@pytest.mark.timeout(1800)
@each_language
def test_worker_holds_under_every_fault(language):
    code = (languages.PROGRAMS / "53" / languages.FILES[language]).read_text("utf-8")
    command = build_starter("work-queue", language, lambda _: code)
    result = natslab.explore(Path(__file__).parents[2] / "data" / "billing_scenario.py", command, jobs=3)
    print(result)  # the number of schedules
    assert result.verdict == "held", str(result)
