"""A command line is split into arguments as a POSIX shell would split it."""

from __future__ import annotations

import ast
import contextlib
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from natslab._util.text import command
from natslab.commands.common import shell_words
from natslab.errors import CommandError
from natslab.runtime.session import current_session
from tests.kit.refusals import cases, raises

DOCUMENTED = Path(__file__).parents[1] / "data" / "documented-commands.txt"

# Excludes characters with which a shell does more than split: expand, substitute, pipe or group.
_PLAIN = st.text(st.sampled_from("ab .'\"\\\n\t#,:/=-_>".replace(">", "")), max_size=30)


def shell(line: str) -> list[str]:
    """Return the arguments into which `sh` splits the line."""
    done = subprocess.run(
        ["sh", "-c", f"printf '%s\\0' x {line}"], capture_output=True, timeout=10, check=True
    )
    return done.stdout.decode().split("\0")[1:-1]


@pytest.mark.parametrize(
    ("line", "want"),
    [
        ("", []),
        ("   ", []),
        ("pub orders.new hello", ["pub", "orders.new", "hello"]),
        ("""pub x '{"a": 1}'""", ["pub", "x", '{"a": 1}']),
        ('pub x "it\'s"', ["pub", "x", "it's"]),
        (r'x "a \$b \"c\" \\ \d"', ["x", r'a $b "c" \ \d']),
        ("sub > a.*", ["sub", ">", "a.*"]),
        ("x '' \"\"", ["x", "", ""]),
        ("x a#b # a comment 'open", ["x", "a#b"]),
        ("x '#' \"# no\" \\# d", ["x", "#", "# no", "#", "d"]),
        ("# all of it", []),
        ("x a'b'\"c\"d", ["x", "abcd"]),
        ("x a\\\n b", ["x", "a", "b"]),
        ("x a \\\r\n b", ["x", "a", "b"]),
        (
            """pub {=d['k']}.{= f"{n} {d}" } {=x 'a' {= '{='""",
            ["pub", "{=d['k']}.{= f\"{n} {d}\" }", "{=x", "a", "{=", "{="],
        ),
        ("pub x “it's “so”” y", ["pub", "x", "it's “so”", "y"]),
        ("x „a b“ ‘c d’ --to=”e f” it’s 5” '“q”'", ["x", "a b", "c d", "--to=e f", "it’s", "5”", "“q”"]),
        ("pub\N{NO-BREAK SPACE}a “\N{NO-BREAK SPACE}”", ["pub", "a", "\N{NO-BREAK SPACE}"]),
        ("pub $KV.a ~/x {a,b} a|b", ["pub", "$KV.a", "~/x", "{a,b}", "a|b"]),
    ],
)
def test_split(line: str, want: list[str]) -> None:
    assert shell_words.split(line) == want


@pytest.mark.slow
def test_documented_lines_split_as_the_shell_does() -> None:
    quiet = [
        text
        for text in DOCUMENTED.read_text(encoding="utf-8").splitlines()
        # A shell would expand these, glob them or redirect.
        if not any(c in text for c in "$`~*>{") and "!" not in text
    ]
    assert len(quiet) > 300
    script = "\n".join(f"printf '%s\\0' {text}\nprintf '\\n\\0'" for text in quiet)
    done = subprocess.run(["sh"], input=script.encode(), capture_output=True, timeout=30, check=True)
    want = [chunk.split("\0")[:-1] for chunk in done.stdout.decode().split("\n\0")[:-1]]
    assert [shell_words.split(text) for text in quiet] == want


@pytest.mark.parametrize("opening", ["{=(", "{={", '{="', "{='{=", "{=\\"])
def test_a_line_of_braces_is_parsed_once_for_each_opening(opening, monkeypatch):
    parsed = []

    def parse(code, mode):
        parsed.append(code)
        return ast.parse(code, mode=mode)

    monkeypatch.setattr(shell_words, "ast", SimpleNamespace(parse=parse))
    with contextlib.suppress(CommandError):
        shell_words.split("pub a " + opening * 300 + "}" * 600)
    assert sum(map(len, parsed)) < 3000


@pytest.mark.parametrize("code", ["{'a': {1}}", "'}'", "'{='", r'"\"}"', "'''it's }'''", "f'{1}}}'"])
def test_an_expression_ends_at_its_own_brace(code):
    assert shell_words.find_expressions(f"a{{={code}}}.{{=2}}}}") == [code, "2"]


def test_escaped_dollar_in_double_quotes() -> None:
    line = 'reply calc.add --command "sh -c \\"echo \\$NATS_REQUEST_BODY | awk \'{print \\$1 + \\$2}\'\\""'
    assert shell_words.split(line)[3] == "sh -c \"echo $NATS_REQUEST_BODY | awk '{print $1 + $2}'\""


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(_PLAIN)
def test_random_lines_split_as_the_shell_does(line: str) -> None:
    try:
        ours = shell_words.split(line.replace("\n", " "))
    except CommandError:
        return
    assert ours == shell(line.replace("\n", " "))


@settings(max_examples=500, deadline=None)
@given(st.text(st.sampled_from("ab .'\t-"), max_size=40))
def test_split_matches_shlex_without_backslashes(line: str) -> None:
    try:
        want = shlex.split(line)
    except ValueError:
        with pytest.raises(CommandError):
            shell_words.split(line)
    else:
        assert shell_words.split(line) == want


@settings(max_examples=300, deadline=None)
@given(st.lists(st.text(max_size=20), max_size=6))
def test_split_reverses_shlex_join(said: list[str]) -> None:
    assert shell_words.split(shlex.join(said)) == said


@pytest.mark.parametrize("line", ["pub x 'it", 'pub x "it', "pub x it's", "'", '"\\"'])
def test_unclosed_quote_is_reported(line: str, snapshot) -> None:
    with raises(CommandError, snapshot):
        shell_words.split(line)


@pytest.mark.parametrize(
    ("line", "bare", "hidden"),
    [
        ("pub a b;  ", "pub a b", True),
        ("pub a 'b;'", "pub a 'b;'", False),
        ("pub a b\\;", "pub a b\\;", False),
    ],
)
def test_a_semicolon_hides_the_output(line: str, bare: str, hidden: bool) -> None:
    assert shell_words.strip_semicolon(line) == (bare, hidden)


def test_trailing_backslash_is_refused(snapshot) -> None:
    with raises(CommandError, snapshot):
        shell_words.split("pub x \\")


def test_script_line_of_one_word():
    assert shell_words.split_script("rtt\nrtt\n") == [(1, "rtt"), (2, "rtt")]


def test_script_is_split_into_numbered_commands() -> None:
    text = "pub a 1\n\n# no\nnats pub b '2\n3' # yes\n  pub c \\\n   4\nnatslab status"
    assert shell_words.split_script(text) == [
        (1, "pub a 1"),
        (4, "nats pub b '2\n3' # yes"),
        (6, "  pub c \\\n   4"),
        (8, "natslab status"),
    ]
    assert [shell_words.split(line) for _, line in shell_words.split_script(text)] == [
        ["pub", "a", "1"],
        ["nats", "pub", "b", "2\n3"],
        ["pub", "c", "4"],
        ["natslab", "status"],
    ]


class TestFill:
    @pytest.fixture(autouse=True)
    def no_notebook(self) -> Iterator[None]:
        current_session().namespace = None
        yield
        current_session().namespace = None

    @pytest.mark.parametrize(
        ("word", "want"),
        [
            ("plain {} {{Count}} ${x}", "plain {} {{Count}} ${x}"),
            ("{=city}", "Oslo"),
            ("a.{=city}.{=n + 1}", "a.Oslo.8"),
            ("{=d['k']}{=n}", "v7"),
            ("{={'a': 1}}", '{"a": 1}'),
            ("{=[1, 2]}", "[1, 2]"),
            ('{=f"{city}!"}', "Oslo!"),
            ("{= n }", "7"),
        ],
    )
    def test_expressions_are_substituted(self, word: str, want: str) -> None:
        assert shell_words.interpolate(word, {"city": "Oslo", "n": 7, "d": {"k": "v"}}) == want

    def test_bytes_round_trip_unchanged(self) -> None:
        raw = bytes(range(256))
        assert shell_words.encode_payload(shell_words.interpolate("{=raw}", {"raw": raw})) == raw

    def test_fill_needs_a_notebook_namespace(self, snapshot) -> None:
        with raises(CommandError, snapshot):
            shell_words.interpolate("{=x}")
        current_session().namespace = lambda: {"x": 3}
        assert shell_words.interpolate("{=x}") == "3"

    @cases(
        "word, facts",
        [
            "{=x",
            "{=}",
            ("{=nope}", "NameError"),
            "{=1/0}",
        ],
    )
    def test_invalid_expression_is_refused(self, word: str, facts, snapshot) -> None:
        with raises(CommandError, snapshot, *facts):
            shell_words.interpolate(word, {})

    def test_braces_inside_an_expression_cause_no_warning(self) -> None:
        names = {"city": "Rome"}
        assert shell_words.bare_variable_notes(["{=f'{city}!'}"], names) == []
        assert len(shell_words.bare_variable_notes(["{=f'{city}!'}{city}"], names)) == 1

    def test_lone_surrogate_is_refused(self, snapshot) -> None:
        with raises(CommandError, snapshot):
            shell_words.encode_payload("\ud800")


@given(st.lists(st.text(st.sampled_from("-{=}'\" ab1"), max_size=8), max_size=3), st.sampled_from(["", "-f"]))
def test_generated_command_preserves_untrusted_names(names: list[str], flags: str) -> None:
    words = [
        shell_words.interpolate(word, {})
        for word in shell_words.split(command("js kv purge", *names, flags=flags))
    ]
    dashes = ["--"] if any(name.startswith("-") for name in names) else []
    flag = [flags] if flags else []
    assert words[3:] == ([*flag, *dashes, *names] if dashes else [*names, *flag])
