"""Regular expressions find what they find in the nats CLI, or are refused."""

from __future__ import annotations

import json
import random
import subprocess
from pathlib import Path

import pytest

from natslab._util.go_regex import compile_go_regex
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.filterwarnings("error::DeprecationWarning")

#: An expression, a text in which it finds a match, and one in which it does not.
GO = [
    ("[[:digit:]]{8}", "account 12345678", "d]]]]]]]]"),
    ("^[^[:space:][:upper:]]+$", "abc", "aBc"),
    ("(?i)[[:^lower:]]", "1", "kK"),
    (r"^\d", "3", "٣"),
    (r"\bsecret\b", "ésecreté", "secrets"),
    (r"^\S+$", "a\N{NO-BREAK SPACE}\vb", "a b"),
    (r"^[\W\d]+$", "é1", "a"),
    ("a$", "a", "a\n"),
    ("(?m)^a$", "b\na\n", "ab"),
    (r"a\z", "a", "a\n"),
    (r"\Qa.b\E+", "a.b", "axb"),
    (r"\x{e9}\12", "é\n", "é"),
    ("(a(?i)b)c", "aBc", "aBC"),
    ("(?s:a.)(?<last>.)", "a\nb", "ab\n"),
    (r"^\B$", "", "a"),
    ("[a&&b[]", "&", "c"),
]
ONLY_PYTHON = [
    ("[[:digit:]](?=x)", "1x", "1y"),
    (r"(a)\1(?P<b>b)(?P=b)", "aabb", "abb"),
    ("(?x) a + # [ \n b", "aab", "a b"),
    (r"(?u)^\w\b", "é", "-"),
]
PARTS = (
    r"a b K k é É 1 - ] [ [^ ^ $ . * + ? | ( ) (?: (?i) (?s) (?m) (?U) (?-i) (?i: (?<n> { } , {2} {1,} {,2} "
    r"\d \D \w \W \s \S \b \B \A \z \Q \E \x{e9} \12 \0 \n \v \- \] \\ [:digit:] [:^alpha:] [[:punct:]] && --"
)
GO_PROGRAM = """package main
import ("encoding/json"; "os"; "regexp")
func main() {
    var in struct{ Patterns, Texts []string }
    json.NewDecoder(os.Stdin).Decode(&in)
    out := map[string][]bool{}
    for _, pattern := range in.Patterns {
        if compiled, err := regexp.Compile(pattern); err == nil && out[pattern] == nil {
            for _, text := range in.Texts { out[pattern] = append(out[pattern], compiled.MatchString(text)) }
        }
    }
    json.NewEncoder(os.Stdout).Encode(out)
}"""


@pytest.mark.parametrize(("pattern", "hit", "miss"), [*GO, *ONLY_PYTHON])
def test_an_expression_finds_what_it_means(pattern: str, hit: str, miss: str) -> None:
    assert compile_go_regex(pattern).search(hit) and not compile_go_regex(pattern).search(miss)


@pytest.mark.parametrize(
    "pattern", [r"\pL", r"[\p{Greek}]", "a{,3}", "[[:digits:]]", "[a", "a*(?i)+", "(", "\\"]
)
def test_what_cannot_be_translated_is_refused(pattern: str) -> None:
    with pytest.raises(ValueError, match=r"\w"):
        compile_go_regex(pattern)


@pytest.mark.slow
def test_random_expressions_agree_with_go(tmp_path: Path) -> None:
    rng = random.Random(1)
    patterns = ["".join(rng.choices(PARTS.split(), k=rng.randint(1, 6))) for _ in range(4000)]
    texts = ["".join(rng.choices("abKkéÉ1٣-][{,: \n\v_&\\", k=rng.randint(0, 4))) for _ in range(80)]
    (tmp_path / "main.go").write_text(GO_PROGRAM)
    request = json.dumps({"Patterns": patterns, "Texts": texts}).encode()
    go = subprocess.run(
        [require("go"), "run", "main.go"], cwd=tmp_path, input=request, capture_output=True, check=True
    )
    compared = 0
    for pattern, expected in json.loads(go.stdout).items():
        try:
            compiled = compile_go_regex(pattern)
        except ValueError:
            continue
        assert [bool(compiled.search(text)) for text in texts] == expected, pattern
        compared += 1
    assert compared > 1500
