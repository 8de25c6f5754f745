"""The search over the lessons: what it finds, what it never shows, and its two commands."""

import json
import sqlite3
from types import SimpleNamespace

import nbformat
import pytest
from bs4 import BeautifulSoup
from click.testing import CliRunner
from IPython.core.inputtransformer2 import TransformerManager
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output, new_raw_cell

from natslab import cli
from natslab.commands import parse
from natslab.course.authoring import handout, skeleton
from natslab.course.lessons import course
from natslab.course.lessons.search import Index, read_lesson, search, split_excerpt
from natslab.errors import CommandError
from natslab.magics.register import CellTransformer

#: Questions, and the lessons that answer them.
QUESTIONS = {
    "How do I turn on JetStream and clustering in the Helm chart?": "50",
    "Permissions Violation for Publish to $JS.API.STREAM.CREATE": "31",
    "Which exports do I need to mirror a stream from another account?": "32",
    "My key no longer expires after I update it": "19",
    "Idle client keeps dropping with Stale Connection": "37 08",
    "filtered consumer not unique on workqueue stream (10100)": "13",
    "Since I set my own AckWait, messages that I acknowledged are delivered again": "15 53",
    "Python takes minutes to detect an unreachable server": "08 37",
    "Client certificate login?": "34",
    "How do I implement a DLQ?": "18 53",
    "what's the difference between * and >": "02",
    "key ttl": "19",
    "maximum payload": "05",
    "k8s": "50",
    "redeliv": "15 16",
}
ODD_QUESTIONS = [
    "ack丸ing",
    *[
        "",
        " ",
        "the of",
        "(((",
        '"',
        'a" OR "b',
        "NEAR(a b) AND NOT ^c* {prose}: -d",
        "'; DROP TABLE words; --",
    ],
    *["\0\x1b[31m", "\ud800", "消息 丢失", "Größe İstanbul 🙂", "constructor __proto__", "x" * 100_000],
    "stream consumer, " * 20_000,
]


def error(text):
    return [new_output("error", ename="Error", evalue=text, traceback=["secret"])]


def printed(text):
    return [new_output("stream", text=text)]


def index_of(*cells):
    """Return the index of one lesson with these cells, beside one that makes their words rare."""
    other = [new_markdown_cell(f"## Part {n}\n\nSomething else.") for n in range(9)]
    notebooks = {"80-a.ipynb": {"cells": list(cells)}, "81-b.ipynb": {"cells": other}}
    return Index({name: read_lesson(name, notebook) for name, notebook in notebooks.items()})


def marked(hit):
    return split_excerpt(hit)[1::2]


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """A folder with lesson 03 and a teacher's lesson, as the working directory."""
    own = skeleton.write_skeleton(tmp_path / "80-garage")
    notebook = nbformat.read(own, as_version=4)
    text = "## Barriers & `gates`\n\nA turnstile `<img src=x>` <b onclick=a>costs</b> $1 or $2. \x1b[2J"
    notebook.cells.append(new_markdown_cell(text, id="80-barriers"))
    nbformat.write(notebook, own)
    handout.hand_out(tmp_path / "class", ["03"], [own], [])
    monkeypatch.chdir(tmp_path / "class")
    return tmp_path / "class"


def test_most_questions_have_an_answering_lesson_in_the_top_three():
    missed = [
        question
        for question, numbers in QUESTIONS.items()
        if not any(hit.lesson in numbers for hit in search(question, limit=3))
    ]
    assert len(missed) <= 3, missed


def test_hit_names_the_section_and_marks_the_words_in_its_excerpt():
    index = index_of(
        new_markdown_cell("# Garage\n\nWelcome.\n\n## The `gate`\n\nIt is red. **Barriers** open.", id="a"),
        new_markdown_cell("Tickets are free.\n\n## Exit\n\n```\n# parking\n```\n### Night tariff", id="b"),
        new_markdown_cell("Words " * 90 + "and a zebra, " + "more " * 90),
    )
    (hit,) = index.search("When does a barrier open?")
    assert (hit.lesson, hit.title, hit.section, hit.cell) == ("80", "Garage", "The gate", "a")
    assert hit.excerpt.startswith("Barriers open.") and marked(hit) == ["Barriers", "open"]
    sections = [index.search(word)[0].section for word in ("welcome", "ticket", "parking", "tariff")]
    assert sections == ["Garage", "The gate", "Exit", "Exit"]
    (hit,) = index.search("zebra")
    assert marked(hit) == ["zebra"] and len(hit.excerpt) < 250


@pytest.mark.parametrize(
    ("question", "text"),
    [
        ("DLQ", "Move it to the dead-letter stream."),
        ("topics", "Choose a subject."),
        ("MaxAckPending", "Set `max_ack_pending`."),
        ("no responders", "It raises `NoRespondersError`."),
        ("jetstream", "Enable JetStream."),
        ("turnst", "A turnstile."),
        ("orders.>", "A wildcard."),
        ("overlap with an existing stream", "It fails with 10065."),
    ],
)
def test_other_spellings_and_synonyms_are_found(question, text):
    assert [hit.lesson for hit in index_of(new_markdown_cell(text)).search(question)] == ["80"]


def test_heading_and_adjacent_words_rank_higher():
    texts = ["A\n\nstale bread, good connection", "B\n\ngood bread, stale connection", "Bread\n\nx y z w"]
    introduction = new_markdown_cell("# Title")  # the first section counts for less, which would decide a tie
    index = index_of(introduction, *(new_markdown_cell(f"## {text}") for text in texts))
    assert [index.search(words)[0].section for words in ("stale connection", "bread")] == ["B", "Bread"]


def test_errors_in_outputs_are_found_but_other_output_and_labelled_code_are_not():
    label = {"natslab": {"label": "Save the worker"}}
    index = index_of(
        new_code_cell("visible()", outputs=error("jammed") + printed("chatter\nerror: flooded")),
        new_code_cell("plumbing()", metadata=label, outputs=error("burst")),
    )
    words = ["visible", "jammed", "flooded", "burst", "chatter", "plumbing"]
    assert [word for word in words if index.search(word)] == words[:4]


def test_nothing_that_gives_an_exercise_away_is_indexed():
    solution = "### BEGIN SOLUTION\n## secret\n### END SOLUTION"
    index = index_of(
        new_markdown_cell("# A\n<details><details>secret</details>\n## secret</details>one <!-- secret -->"),
        new_code_cell("%%natslab predict a\nAre there two?\n- secret\n- none", outputs=error("secret")),
        new_code_cell("%%natslab answer a 1\nsecret", outputs=error("secret")),
        new_code_cell("%%natslab proves secret\npass"),
        new_code_cell("%%natslab check a\n# hint: secret", outputs=error("secret")),
        new_code_cell("%natslab challenge check a --stage b", outputs=error("secret")),
        new_code_cell("assert secret", metadata={"tags": ["check"]}),
        new_code_cell("assert secret", metadata={"nbgrader": {"grade": True}}),
        new_code_cell("secret", metadata={"tags": ["wrong"]}),
        new_raw_cell("secret"),
        new_code_cell(f"three\n{solution}", outputs=error("secret")),
        new_code_cell("four()", outputs=printed("error: secret")),
        new_code_cell("### BEGIN HIDDEN TESTS\nsecret\n### END HIDDEN TESTS"),
        new_code_cell("secret", metadata={"nbgrader": {"solution": True}}),
        new_markdown_cell(f"five\n{solution}\n<DETAILS>secret"),
        new_markdown_cell("## B"),
        new_code_cell("pass", outputs=error("six")),
    )
    assert all(index.search(word) for word in ("one", "two", "three", "four", "five", "six"))
    assert "secret" not in json.dumps(index.export())


@pytest.mark.parametrize("question", ODD_QUESTIONS, ids=range(len(ODD_QUESTIONS)))
def test_no_question_is_a_syntax_error(question):
    index = index_of(new_markdown_cell("A turnstile."))
    assert index.search(question) == []
    assert len(index.search(f"turnstile {question}")) == 1


def test_folder_has_its_selection_and_added_lessons_and_follows_changes(folder):
    assert {hit.lesson for hit in search("turnstile request stream", folder)} == {"03", "80"}
    added = folder / course.ADDED_FOLDER / "80-garage.ipynb"
    nbformat.write(new_notebook(cells=[new_markdown_cell("A zebra, without a heading.")]), added)
    assert [hit.section for hit in search("zebra", folder)] == ["Garage"]
    for damaged in ("{", json.dumps(new_notebook(cells=[new_code_cell("### BEGIN SOLUTION\nrequest")]))):
        added.write_text(damaged)
        problems = []
        assert [hit.lesson for hit in search("request", folder, problems=problems)] == ["03"]
        assert len(problems) == 1 and added.name in problems[0]


def test_magic_links_to_the_section_and_escapes_the_lessons_text(folder):
    result = parse('natslab search "What is a turnstile?" --limit 1').run()
    bundle = result._repr_mimebundle_()
    page = BeautifulSoup(bundle["text/html"], "html.parser")
    assert page.a["href"] == "80-garage.ipynb#Barriers-&-gates"
    assert [tag.text for tag in page.select("b, img")] == ["turnstile"] and "<img src=x>" in page.text
    assert "mathjax_ignore" in page.div["class"] and "\x1b" not in "".join(bundle.values())
    assert json.loads(repr(parse("natslab search turnstile --json").run())) == result.json()
    assert "zebra" in parse("natslab search zebra").run().text()
    with pytest.raises(CommandError):
        parse("natslab search").run()


def test_final_question_mark_is_no_request_for_help(folder):
    ipython = TransformerManager()
    ipython.cleanup_transforms.insert(0, CellTransformer())
    shell = SimpleNamespace(run_line_magic=lambda name, line: parse(f"{name} {line}").run())
    result = eval(
        ipython.transform_cell("%natslab search what is a turnstile?"), {"get_ipython": lambda: shell}
    )
    assert (result.question, result[0].lesson) == ("what is a turnstile?", "80")


def test_terminal_command_prints_a_ranked_list(folder):
    def run(*words):
        return CliRunner().invoke(cli.main, ["search", *words])

    first, second = json.loads(run("no", "responders", "timeout", "or", "-ERR", "news", "--json").stdout)
    assert (first["lesson"], second["lesson"]) == ("03", "80") and first["score"] > second["score"]
    assert json.loads(run("turnstile", "--json").stdout)[0]["section"] == "Barriers & gates"
    assert "80-garage.ipynb" in run("turnstile").stdout
    assert len(json.loads(run("stream", "--json", "--folder", "..", "--limit", "7").stdout)) == 7
    assert json.loads(run("zebra", "--json").stdout) == []
    assert [run(*words).exit_code for words in (["zebra"], [" "], ["a", "--folder", "none"])] == [0, 1, 1]


def test_sqlite_without_fts5_is_reported(monkeypatch):
    def connect(*args, connect=sqlite3.connect, **options):
        db = connect(*args, **options)
        db.executescript("CREATE TABLE sections(a)")  # fails the same statement with the same error type
        return db

    monkeypatch.setattr(sqlite3, "connect", connect)
    with pytest.raises(CommandError, match="FTS5"):
        Index({})
