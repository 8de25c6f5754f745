"""Tests do not repeat natslab's prose, so a message can be reworded without editing them.

Exact text belongs in snapshots; see `tests/kit/wording.py`. A string that only looks like a message, such as
the wording of nats-server or a learner's input, is exempt if its line ends with `# not a message`.
"""

import ast
import functools
import re
from pathlib import Path

from natslab.errors import CommandError
from tests.kit.wording import mentions, stable

TESTS = Path(__file__).parent
PACKAGE = TESTS.parent / "natslab"
FILES = sorted(p for p in TESTS.rglob("*.py") if not {"benchmarks", "data"} & set(p.relative_to(TESTS).parts))
EXEMPT = "# not a message"
#: Prose has such words; commands, subjects and lists of values hardly do.
FUNCTION_WORDS = set(
    "the an is are was were be has have had does do did no not nothing nobody none it its that this there "
    "of to with without and but than for by from yet still cannot can needs would will what who which".split()
)
PHRASE_LENGTH = 4
SENTENCE_LENGTH = 5


def strings(tree):
    """The strings of several words below `tree`, except docstrings and the messages of assertions."""
    ignored, constants = set(), []
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant):
            constants.append(node)
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            ignored.add(node.value)
        elif isinstance(node, ast.Assert) and node.msg:
            ignored.update(ast.walk(node.msg))
        elif isinstance(node, ast.keyword) and node.arg == "reason":
            ignored.update(ast.walk(node.value))
    return [
        node
        for node in constants
        if isinstance(node.value, str) and " " in node.value and node not in ignored
    ]


def phrases(text):
    """Every run of PHRASE_LENGTH words in `text` that reads like prose."""
    for clause in re.findall(r"[a-z']+(?:[,.:;]? [a-z']+)*", text.lower()):
        words = re.findall(r"[a-z']+", clause)
        for start in range(len(words) - PHRASE_LENGTH + 1):
            phrase = tuple(words[start : start + PHRASE_LENGTH])
            if FUNCTION_WORDS.intersection(phrase):
                yield phrase


def is_sentence(text):
    words = text.split()
    return len(words) >= SENTENCE_LENGTH and text.endswith((".", "?")) and bool(FUNCTION_WORDS & set(words))


@functools.cache
def package_phrases():
    trees = (ast.parse(path.read_text(encoding="utf-8")) for path in PACKAGE.rglob("*.py"))
    return {phrase for tree in trees for node in strings(tree) for phrase in phrases(node.value)}


def repeated_prose(source):
    """The (line, text) of each string that copies a phrase from the package or asserts a whole sentence."""
    tree, lines = ast.parse(source), source.splitlines()
    asserted = {
        node for parent in ast.walk(tree) if isinstance(parent, ast.Assert) for node in ast.walk(parent.test)
    }
    return sorted(
        (node.lineno, node.value)
        for node in strings(tree)
        if not any(EXEMPT in line for line in lines[node.lineno - 1 : node.end_lineno])
        and (package_phrases() & set(phrases(node.value)) or (node in asserted and is_sentence(node.value)))
    )


def test_no_file_repeats_messages():
    repeated = [
        f"{path}:{line}: {text[:100]!r}"
        for path in FILES
        for line, text in repeated_prose(path.read_text(encoding="utf-8"))
    ]
    assert not repeated, "\n".join(repeated)


def test_copied_phrases_and_asserted_sentences_are_found():
    phrase = " ".join(min(package_phrases()))
    sentence = "The teapot is " + "out of tea."
    assert repeated_prose(f"expected = {phrase!r}\nassert text == {sentence!r}") == [
        (1, phrase),
        (2, sentence),
    ]
    assert repeated_prose(f"assert text == {sentence!r}  {EXEMPT}\nassert text, {phrase!r}") == []


def test_mentions_matches_whole_words():
    error = CommandError("ORDERS: 10059, 5.2 s, 1,000.", "--force")
    assert mentions(error, "ORDERS", 10059, "5.2", "1,000", "--force")
    assert not any(mentions(error, "ORDERS", fact) for fact in ("ORDER", 5, 2, 1, "000", "--for"))


def test_stable_masks_what_differs_between_runs(tmp_path):
    error = CommandError(f"{tmp_path}/a.json 127.0.0.1:4321 ORD12 ord12.a 17 ms")
    assert stable(error, r"\d+ ms") == "CommandError: <tmp>/a.json 127.0.0.1:<port> {S} {s}.a <varies>"
