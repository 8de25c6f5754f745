"""The kernel's editor support: hover help, diagnostics and completion."""

from __future__ import annotations

import pytest

from natslab.commands.common import shell_words
from natslab.magics.editor import lines
from tests.kit.wording import mentions


def flagged_words(cell: str) -> list[str]:
    """Return the words of the cell that have a diagnostic."""
    rows = cell.split("\n")
    return [rows[c["line"]][c["from"] : c["to"]] for c in lines.check(cell)]


@pytest.mark.parametrize(
    ("cell", "wrong"),
    [
        ("%nats pub orders.new hello --count 3", []),
        ("%nats pub orders.new hello --cuont 3", ["--cuont"]),
        ("%nats pub orders.new hello --cuont=3", ["--cuont=3"]),
        ("%nats pub orders.new hello --count three", ["three"]),
        ("%nats pub a b c d", ["c"]),
        ("%js stram ls", ["stram"]),
        ("%js stream lss", ["lss"]),
        ("%natslab pub x", ["pub"]),
        ("%natslab up --servers zz", ["zz"]),
        ("x = 1\nh = %nats sub foo --quque q\nprint(x)", ["--quque"]),
        ("    %nats sub foo --quque q", ["--quque"]),
        ("%nats pub a {=n} --count {=k}", []),
        ("%nats pub a b --count 3;", []),
        ("%nats pub", []),  # unfinished
        ("%nats", []),
        ("%nats pub 'open", []),
        ("'%nats nonsense'", []),
        ("%natsx nonsense", []),
        ("%%js\nalert(1)", []),
        ("%%js stream add X --subjectz q\nsubjects: [q]", ["--subjectz"]),
        ("%%nats pub a --cuont 3\n%nats nonsense", ["--cuont"]),
        ("%%nats script\npub a b\n# a comment\nnats sub --foo x\njs stream lss", ["--foo", "lss"]),
        ("\n%%nats pub a --cuont 3\nbody", ["--cuont"]),
        ("%%natslab proves It doesn't --ever lie.\n%nats pub a --cuont 3\nassert 1", ["--cuont"]),
        ("%nats pub a | tee", ["|"]),
    ],
)
def test_invalid_words_are_flagged(cell: str, wrong: list[str]) -> None:
    assert flagged_words(cell) == wrong


def test_diagnostic_has_a_problem_and_a_hint() -> None:
    (found,) = lines.check("%nats pub a b --cuont 3")
    assert mentions(found["what"], "--cuont", "publish")
    assert found["hint"] == "Did you mean --count?"


def test_columns_count_utf16_code_units() -> None:
    cell = "%nats pub 🙂.a x --cuont 3"
    (found,) = lines.check(cell)
    units = cell.encode("utf-16-le")
    assert units[2 * found["from"] : 2 * found["to"]].decode("utf-16-le") == "--cuont"
    help = lines.explain("%nats pub 🙂.a x --count 3", 0, found["from"] + 3)
    assert help is not None and help["title"].startswith("-") and "--count" in help["title"]


@pytest.mark.parametrize(
    "text",
    [
        "a b",
        "a 'b c' d",
        'x "y \\" z" w',
        "a\\ b c",
        "a #b c",
        "a#b",
        "it''s 'fi'ne ''",
        "--x=1  --y 'z'",
        "",
        "  ",
    ],
)
def test_spans_match_shell_word_splitting(text: str) -> None:
    found = lines.word_spans(text)
    assert [word for word, _, _ in found] == shell_words.split(text)
    for _, a, b in found:
        assert text[a:b].strip() == text[a:b] != ""


def title(cell: str, needle: str, line: int = 0) -> str | None:
    column = cell.split("\n")[line].index(needle) + 1
    found = lines.explain(cell, line, column)
    return None if found is None else str(found["title"])


def test_hover_help_describes_the_word() -> None:
    cell = "x = 1\n%nats stream add ORDERS --subjects 'a.>'"
    assert title(cell, "nats", 1) == "nats"
    assert (title(cell, "stream", 1) or "").split()[0] == "stream"
    assert (title(cell, "add", 1) or "").split()[0] == "add"
    assert title(cell, "ORDERS", 1) is None
    assert title(cell, "--subjects", 1) == "--subjects TEXT"
    assert title(cell, "a.>", 1) is None
    assert title(cell, "x", 0) is None
    shown = lines.explain(cell, 1, cell.split("\n")[1].index("add"))
    assert shown is not None
    assert shown["usage"].startswith("%nats stream add") and "Create a stream" in shown["says"]
    assert lines.explain("%nats nonsense pub", 0, 17) is None
    assert lines.explain("%nats pub", 5, 0) is None


def test_completion_has_descriptions_and_a_start_column() -> None:
    assert lines.complete("%nats pu", 0, 8) == {
        "items": [{"text": "publish", "says": "Publish messages"}],
        "from": 6,
    }
    found = lines.complete("x = 1\nh = %nats sub foo --que", 1, 23)
    assert [one["text"] for one in found["items"]] == ["--queue"] and found["from"] == 18
    assert lines.complete("%%nats script\npu", 1, 2)["items"][0]["text"] == "publish"
    assert lines.complete("print('%nats pu')", 0, 14)["items"] == []
    assert lines.complete("%natslab view rou", 0, 17) == {
        "items": [{"text": "routing", "says": "view"}],
        "from": 14,
    }
    assert lines.complete("%nats pub x --send-on 'new", 0, 26)["from"] == 23
