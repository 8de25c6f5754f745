"""The language setting, and the lessons' programs in other languages."""

import json
from collections import Counter
from pathlib import Path

import pytest

import natslab
from natslab import events
from natslab.commands import parse
from natslab.errors import CommandError
from natslab.learning import languages, lessons, notebook_file
from natslab.learning.lesson_cells import role_of
from natslab.learning.lessons import shipped
from natslab.learning.sections import sections
from tests.kit.starters import build_starter
from tests.kit.waiting import wait_until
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
each_language = pytest.mark.parametrize("language", languages.FILES)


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


def run_translation(cell_id, language, flags=""):
    require(CLIENTS[language])
    (source,) = (each.source for each in languages.list_translations(language) if each.cell == cell_id)
    line, _, code = source.partition("\n")
    return natslab.current().run(f"{line.lstrip('%')} {flags}", code)


def summarize_tape():
    """Count the events that do not depend on a client's inboxes and API calls."""
    (lab := natslab.current()).settle()
    facts = Counter()
    for e in lab.tape.between(0, lab.tape.head):
        match e:
            case events.Pub() if e.subject[0] not in "$_":
                facts["published", e.subject] += 1
            case events.Recv() if e.pattern[:1] not in "$_":
                facts["received", e.subject, e.pattern, e.queue] += 1
            case events.Store():
                facts["stored", e.stream, e.seq, e.code] = 1  # the tape may report one message twice
            case events.Deliver():
                facts["delivered", e.consumer, e.seq, e.attempt] += 1
            case events.Ack() if e.client:
                facts[e.verb, e.consumer, e.seq, e.delay] += 1
    return facts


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


@each_language
def test_every_translation_belongs_to_a_section(language):
    headings = {each.cell: each.heading for each in languages.list_translations(language)}
    assert headings == {cell_id: read_section(cell_id)[0] for cell_id in [*ENDINGS, WORKER]}


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("cell_id", ENDINGS)
@each_language
def test_program_leaves_the_same_tape_as_the_lessons_python(own_lab, cell_id, language):
    python = "import os\n" + read_section(cell_id)[1].replace("lab.url", "os.environ['NATS_URL']")
    assert own_lab.run("natslab snippet --wait 60s", python).exit_code == 0
    expected = summarize_tape()
    result = run_translation(cell_id, language, "--wait 60s")
    assert result.exit_code == 0 and ENDINGS[cell_id] in result.json()["output"]
    assert expected and summarize_tape() == expected


@pytest.mark.soak
@pytest.mark.timeout(900)
@each_language
def test_worker_finishes_a_long_job_after_sigterm(own_lab, language):
    result = run_translation(WORKER, language)
    lab = natslab.current()
    result.program.kill()
    lab.run("consumer edit CHARGES billing --wait 2s -f")
    lab.run("""pub charges '{"id": "a", "cents": 500, "seconds": 4}' -J""")
    result.program.restart()
    wait_until(lambda: summarize_tape()["wpi", "billing", 1, 0], timeout=30, pause=0.1)
    lab.run("natslab term snippet")
    assert result.program.wait() == (143 if language == "java" else 0)
    facts = summarize_tape()
    assert facts["ack", "billing", 1, 0] == facts["stored", "KV_ledger", 1, 0] == 1


@pytest.mark.soak
@pytest.mark.timeout(1800)
@each_language
def test_worker_holds_under_every_fault(language):
    code = (languages.PROGRAMS / "53" / languages.FILES[language]).read_text("utf-8")
    command = build_starter("work-queue", language, lambda _: code)
    result = natslab.explore(Path(__file__).parents[1] / "data" / "billing_scenario.py", command, jobs=3)
    assert result.verdict == "held", str(result)
