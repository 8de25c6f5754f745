"""Regular expressions find what they find in the nats CLI, or are refused."""

from __future__ import annotations

import json
import random
import subprocess
import sys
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
    (r"^\p{Greek}\pL$", "αé", "aé"),
    ("a{,3}", "a{,3}", "aaa"),
    ("^a.b$", "a\udcffb", "ab"),
    ("^(a+)+$", "aaa", "a" * 100 + "!"),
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


@pytest.mark.parametrize(("pattern", "hit", "miss"), GO)
def test_an_expression_finds_what_it_means(pattern: str, hit: str, miss: str) -> None:
    assert compile_go_regex(pattern).search(hit) and not compile_go_regex(pattern).search(miss)


@pytest.fixture(params=["with RE2", "without RE2"])
def has_re2(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    if request.param == "without RE2":  # as on the site
        monkeypatch.setitem(sys.modules, "re2", None)
    return request.param == "with RE2"


@pytest.mark.parametrize("pattern", ["a(?=x)", r"(a)\1", "[[:digits:]]", "[a", "[b-a]", "(", "a)", "\\"])
def test_what_go_refuses_is_refused(pattern: str, has_re2: bool, capfd: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(ValueError, match=r"\w"):
        compile_go_regex(pattern)
    assert not capfd.readouterr().err


def test_plain_expression_needs_no_re2(has_re2: bool) -> None:
    regex = compile_go_regex(r"^[[:alpha:]é]\d\Q+\E\x{e9}$|\bx[^\W.-]", ignore_case=True)
    assert all(map(regex.search, ["É1+É", "éXa"]))
    assert not any(map(regex.search, ["a٣+é", "a1+é\n", "axa", "x-"]))


@pytest.mark.slow
def test_random_expressions_agree_with_go(tmp_path: Path, has_re2: bool) -> None:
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
            assert not has_re2, pattern
            continue
        for text, is_found in zip(texts, expected, strict=True):
            # RE2 also finds \B between the bytes of one character.
            if text.isascii() or not has_re2 or r"\B" not in pattern:
                assert compiled.search(text) == is_found, (pattern, text)
        compared += 1
    assert compared > (1500 if has_re2 else 800)
