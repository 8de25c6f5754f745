"""A lesson's source becomes a chapter that has prose in place of its machinery."""

import copy

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output, new_raw_cell

from natslab.course.authoring.outputs import KERNEL_METADATA
from natslab.course.book.chapter import build_chapter
from natslab.course.book.pictures import remove_pictures, restore_pictures
from natslab.course.book.prose import escape
from natslab.course.lessons.book_mark import is_chapter
from natslab.course.lessons.editions import learner_edition
from natslab.course.lessons.outdated import digest_edition
from natslab.errors import CommandError

LONG = "\n".join(f"    x = {i}" for i in range(20))


def code(source, text="", *, hidden=False, **settings):
    outputs = [new_output("execute_result", {"text/plain": text}, execution_count=7)] if text else []
    return new_code_cell(source, outputs=outputs, metadata={"tags": ["check"] * hidden, "natslab": settings})


def proof(body, **settings):
    cell = code(f"%%natslab proves It holds.\n{body}", hidden=True, **settings)
    cell.outputs = [new_output("stream", name="stdout", text=text) for text in ("✓ It holds.", "\n")]
    return cell


def picture(text, image):
    cell = code("%natslab picture routing", text)
    cell.outputs[0].data["image/svg+xml"] = image
    return cell


def write_lesson(*cells):
    cells = [new_markdown_cell("# News\n\nText."), *cells]
    for index, cell in enumerate(cells):
        cell.id = f"80-{index}"
    return new_notebook(cells=cells, metadata=KERNEL_METADATA)


def build(*cells, files=None):
    return build_chapter("80-news.ipynb", write_lesson(*cells), {} if files is None else files)["cells"][1:]


def list_sources(cells, kind):
    return [cell["source"] for cell in cells if cell["cell_type"] == kind]


def test_a_prediction_its_answer_and_its_proof_become_prose_and_assertions():
    question, _, answer, assertions = build(
        code("%%natslab predict n\nHow many?\n- 1\n- 2"),
        code("n = 2"),
        code("%%natslab answer n {=n}\nIt got {}.\n1: Too few.\n2: Both match.", "It got 2.\nBoth match."),
        proof("assert n == 2"),
    )
    assert question["source"].startswith("> ") and "1 or 2" in question["source"]
    assert answer["source"] == "It got 2. Both match. It holds:"
    assert (assertions["source"], assertions["outputs"]) == ("assert n == 2", [])


@pytest.mark.parametrize(
    ("options", "expected"), [("\n- 5\n- 250", "about 250"), ("", "between 200 and 300")]
)
def test_a_random_answer_is_true_of_every_run(options, expected):
    _, answer = build(
        code(f"%%natslab predict n\nHow many?{options}"),
        code("%%natslab answer n {=n} --band 200-300\nIt got {}.", "It got 263."),
    )
    assert answer["source"] == f"It got {expected}."


def test_a_question_with_several_answers_explains_every_option():
    _, answer = build(
        code("%%natslab predict n\nWho gets it?\n- [ ] ann\n- [ ] bob"),
        code(
            "%%natslab answer n ann\nIt reached {}.\nann: She is in.\nbob: He is out.",
            "It reached ann.\nShe is in.",
        ),
    )
    result, options = answer["source"].split("\n\n")
    assert result == "It reached ann."
    assert [line[2:].split(": ") for line in options.splitlines()] == [
        ["ann", "She is in."],
        ["bob", "He is out."],
    ]


def test_the_book_explains_a_solution_where_learners_get_a_hint():
    hint, aside = (f"<details><summary>{name}</summary>\n\nMore\n\n</details>" for name in ("Hint", "Why"))
    stage = new_markdown_cell(f"Stage\n\n{hint}\n\n{aside}")
    walkthrough = new_raw_cell("Walkthrough", metadata={"tags": ["book-only"]})
    assert list_sources(build(stage, walkthrough), "markdown") == [f"Stage\n\n{aside}", "Walkthrough"]
    lesson = write_lesson(stage, walkthrough)
    assert [cell["source"] for cell in learner_edition(lesson)["cells"][1:]] == [stage.source]
    assert digest_edition(lesson) == digest_edition(write_lesson(stage))


def test_a_label_has_its_functions_in_code_font():
    label = "Save wait.py and max_age, then wait(seconds) or wait for stop"
    lead_in, _ = build(code("async def wait(seconds):\n    def stop(): ...", label=label))
    assert lead_in["source"].split("`")[1::2] == ["max_age", "wait(seconds)"]


def test_an_answer_without_a_stored_result_is_refused():
    with pytest.raises(CommandError, match="80-2"):
        build(code("%%natslab predict n\nHow many?"), code("%%natslab answer n 1\nIt got {}."))


@pytest.mark.parametrize(
    ("body", "settings", "is_shown"),
    [
        ("assert True", {}, True),
        ("assert True", {"book": False}, False),
        ("assert lab.tape.head", {}, False),
        ("assert state", {}, False),
        ("assert total", {}, True),
        ("assert True\n" * 11, {}, False),
        ("assert True\n" * 11, {"book": True}, True),
    ],
)
def test_only_short_proofs_without_machinery_are_shown(body, settings, is_shown):
    measurements = code('state = lab.view("acks").state', hidden=True), code("total = 1", hidden=True)
    sources = list_sources(build(*measurements, proof(body, **settings)), "code")
    assert sources == [("total = 1\n" if "total" in body else "") + body] * is_shown


def test_visible_code_gets_the_names_that_it_takes_from_hidden_cells():
    sources = list_sources(
        build(
            code("import json, time\nimport natslab\nlab = natslab.current()\nunused = 1", hidden=True),
            code("def report():\n    return limit"),
            code("limit = 3", hidden=True),
            code("import nats\n\nprint(lab.url, time.time(), report())"),
            code("print(lab.url, time.time())"),
        ),
        "code",
    )
    assert sources[1] == "limit = 3" and sources[3] == "print(lab.url, time.time())"
    lines = [line.partition("  #")[0] for line in sources[2].splitlines() if line]
    assert lines[:4] == ["import nats", "import natslab", "import time", "lab = natslab.current()"]


@pytest.mark.parametrize(("line", "count"), [("for name in 'ab':", 1), ("if True:", 2)])
def test_a_name_in_a_magic_needs_a_hidden_cell_only_if_its_own_cell_does_not_set_it(line, count):
    assert len(build(code("name = 1", hidden=True), code(f"{line}\n    %nats pub {{=name}} x"))) == count


def test_a_cell_that_unpacks_a_magics_result_gets_its_names_too():
    assert (
        len(build(code("size = 1", hidden=True), code("*rest, last = %js stream view S\nprint(size)"))) == 2
    )


def test_each_new_lab_is_looked_up_again():
    cells = (cell for _ in "ab" for cell in (code("lab = natslab.current()", hidden=True), code("lab.url")))
    assert ["natslab.current()" in source for source in list_sources(build(*cells), "code")] == [True, True]


def test_a_picture_that_tests_skip_keeps_its_own_cell():
    skipped = picture("[routing] a", "<svg/>")
    skipped.metadata.tags = ["nbval-skip"]
    assert [cell["metadata"] for cell in build(code("a = 1"), skipped)] == [{}, {"tags": ["nbval-skip"]}]


@pytest.mark.parametrize("header", ["@app.route\ndef f():", "def f(default=app):"])
def test_a_function_that_needs_the_statements_above_it_stays_in_its_cell(header):
    source = f"app = await start()\n\n{header}\n{LONG}"
    assert list_sources(build(code(source, label="Start it")), "code") == [source]


def test_a_task_shows_its_solution_but_not_its_check_or_wrong_solutions():
    wrong = new_markdown_cell("n = 0")
    wrong.cell_type = "raw"
    cells = build(
        code("### BEGIN SOLUTION\nn = 1\n### END SOLUTION"),
        wrong,
        code('%%natslab check n\nassert n == 1, "no"\n# done: one is enough\n# hint: secret'),
    )
    assert list_sources(cells, "code") == ["n = 1"]
    text = " ".join(list_sources(cells, "markdown"))
    assert "one is enough" in text and "secret" not in text and len(cells) == 3


@pytest.mark.parametrize(
    ("diff", "shown"),
    [
        ("- = 1\n+ = 5", ["`a = 5`"]),
        ("- a = 1\n+ a = 1\n+ c = 3", ["`a = 1`", "`c = 3`"]),
        ("- = 1\n+ = 5\n- = 2\n+ = 6", ["```diff\n- a = 1\n- b = 2\n+ a = 5\n+ b = 6\n```"]),
    ],
)
def test_a_what_if_question_shows_whole_lines_and_its_result(diff, shown):
    asked = f"**What if** it changes?\n\n```diff\n{diff}\n```\n\n<!--\nassert a\n# result: It grew.\n-->"
    stepper = "\n\n**What if** b is `2` or `3`?\n\n```diff\n- b = 2\n+ b = ___\n```"
    _, cell = build(code("a = 1\nb = 2"), new_markdown_cell(asked + stepper, metadata={"tags": ["what-if"]}))
    assert all(part in cell["source"] for part in shown) and cell["source"].endswith("It grew.")
    assert cell["source"].count("What if") == 1 and "assert" not in cell["source"]


@pytest.mark.parametrize(("last", "count"), [("%nats pub a b", 1), ("inbox", 2), ("%natslab up", 2)])
def test_a_picture_joins_its_experiment_unless_that_would_hide_a_value(last, count):
    cells = build(code(last, "shown"), picture("[routing] a", "<svg/>"))
    outputs = [output for cell in cells for output in cell["outputs"]]
    assert len(cells) == count and [output["data"]["text/plain"] for output in outputs] == [
        "shown",
        "[routing] a",
    ]
    assert (outputs[0]["output_type"] == "display_data") == (count == 1)


def test_long_support_code_moves_into_files_that_are_shared():
    files = {}
    cells = build(
        code(f"%%writefile a/worker.py\n{LONG}", "Writing", label="Save it from lesson 53"),
        code(f"%%writefile b/worker.py\n{LONG}", "Writing", label="Save it again"),
        code(f"%%writefile c/worker.py\n{LONG}\n# other", "Writing", label="Save another"),
        code(f"def f():\n{LONG}", label="Define f"),
        code(f"await f()\n\nasync def g():\n{LONG}\n    %nats pub a b", label="Define g"),
        code("def h(): pass", label="Define h"),
        files=files,
    )
    names = ["53-worker.py", "80-worker.py", "80-4.py", "80-5.ipy"]
    assert list(files) == [f"support/{name}" for name in names]
    first, second, _, *rest = list_sources(cells, "code")
    assert first.startswith("import shutil") and second.startswith(
        'shutil.copyfile("support/53-worker.py", "b/'
    )
    assert rest == ["%run -i support/80-4.py", "%run -i support/80-5.ipy\nawait f()", "def h(): pass"]


def test_pictures_return_to_their_outputs_and_a_new_one_wins():
    lesson = write_lesson(
        picture("[routing] same", "<svg>1</svg>"), picture("[routing] same", "<svg>2</svg>")
    )
    chapter, bare = build_chapter("80-news.ipynb", lesson, {}), copy.deepcopy(lesson)
    remove_pictures(bare, {"cells": []})
    assert bare == lesson, "a picture that the book leaves out stays in its source"
    remove_pictures(bare, chapter)
    assert "<svg>" not in str(bare)
    bare.cells[1].outputs[0].data["image/svg+xml"] = lesson.cells[1].outputs[0].data["image/svg+xml"] = "new"
    restore_pictures(bare, chapter)
    assert bare == lesson


def test_a_chapter_is_recognised_until_its_code_is_edited():
    lesson = write_lesson(code("a = 1"))
    chapter = build_chapter("80-news.ipynb", lesson, {})
    chapter["cells"][0]["source"] += " My note."
    assert is_chapter(chapter) and not is_chapter(lesson)
    chapter["cells"][1]["source"] = "a = 2"
    assert not is_chapter(chapter)


def test_subjects_in_a_cards_text_stay_text():
    assert escape("orders.* and `a.*` are *not* <b> max_age") == r"orders.\* and `a.*` are *not* \<b> max_age"
    assert "$SYS" not in escape("$SYS and $JS")
