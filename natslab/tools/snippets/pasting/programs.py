"""Separate a program from an interpreter's prompts, and from the sentences and the output around it."""

from __future__ import annotations

import ast
import builtins
import itertools
import keyword
import re

from natslab.tools.snippets.pasting.languages import (
    MAX_LINE_LENGTH,
    MAX_LINES,
    find_languages,
    parse_python,
    remove_literals,
)
from natslab.tools.snippets.pasting.markdown import dedent
from natslab.tools.snippets.pasting.prose import count_function_words, is_caption
from natslab.tools.snippets.pasting.terminal import PROMPT

MAX_PARTS = 20  # of a program with sentences between them
#: The language of an interpreter, its first prompt and its second.
_INTERPRETERS = (
    ("Python", re.compile(r"\s*>>>(?:\s|$)"), re.compile(r"\s*\.\.\.(?:\s|$)")),
    ("Python", re.compile(r"\s*In\s\[[\d *]*\]:\s?"), re.compile(r"\s*\.{3,}:\s?")),
    ("JavaScript", re.compile(r">(?: |$)"), re.compile(r"(?:\.{3,}|\|)(?: |$)")),
)
_GIVEN_NAMES = {"nc", "js", *dir(builtins)}
_SENTENCE = re.compile(
    r"[A-Z][\w'’-]*(?:,? [^\s=;{}(][^=;{}]*| \(.*\):|[:!,.]?)|(?:[a-z'’,]+ ){2,}[a-z]+[:?]"
)
_SETUP = re.compile(
    r"[!%]?(?:(?:pip3?|npm|uv|yarn|go|docker) (?:i|install|add|get|run|mod)|python3?|node) [\w@.-]"
)
_KEYWORDS = {
    *keyword.kwlist,
    *"case const declare defer export extends func function go instanceof interface let match new of package "
    "throw type typeof var void".split(),
}
_CALL = re.compile(r"\s*+(?:await |\w+ = )*[a-z_][\w.]*\(|[})]+;$")
_DECLARATION = re.compile(r"\b(?:class|record|struct|enum|interface|namespace|impl) [A-Z]|\w\(")
_STACK_TRACE = re.compile(
    r'Traceback \(|\s*+File "", line|\s++at .*:\d+\)?$|[\w.]*(?:Error|Exception|panic): [^=]*$'
)
#: Tags, directives, rules, bold text, line numbers, and whatever begins with a symbol outside ASCII.
_MARKUP = re.compile(r"</?\w|\{%|\.\. |\s*+:[\w-]+:|[-=*_]{3,}$|\*\*\w|\d+$|\d+\. |[-*] \w+ \w|[^\w\s -~]")
_OUTPUT = re.compile(r"\[?\d\d[\d/:T -]{6}|[A-Z][a-z]+(?: [a-z]+)*: [^=]*$")


def is_python(lines: list[str]) -> bool:
    """Return whether the lines are valid Python, and not commands, data or another language that parses."""
    if (tree := parse_python("\n".join(lines))) is None or all(map(_is_inert, tree.body)):
        return False
    edges = (each for each in (tree.body[0], tree.body[-1]) if _is_inert(each))
    if (lines[0].isdigit() and lines[1:]) or any(is_caption(lines[each.lineno - 1]) for each in edges):
        return False
    nodes = list(ast.walk(tree))
    if any(
        isinstance(node, ast.stmt) and not isinstance(node, ast.Expr | ast.Assign | ast.AnnAssign)
        for node in nodes
    ):
        return True
    bare = [line.rstrip() for line in remove_literals(lines) if line.strip()]
    if any(re.match(r"nats(?: -|-server\b)", line) for line in bare):
        return False
    if all(re.fullmatch(r"(?:nc|js)\..*;", line) for line in bare):  # Python would need `await`
        return False
    names = [finding.name for finding in find_languages(lines)]
    return not names or "Python" in names


def _is_inert(statement: ast.stmt) -> bool:
    """Return whether a statement could only fail or do nothing, as a line of JSON, YAML or output does."""
    if isinstance(statement, ast.AnnAssign):
        return statement.value is None
    if not isinstance(statement, ast.Expr):
        return False
    nodes = list(ast.walk(statement))
    if any(isinstance(node, ast.Call | ast.Await) for node in nodes):
        return False
    names = {node.id for node in nodes if isinstance(node, ast.Name)} - _GIVEN_NAMES
    return bool(names) or isinstance(statement.value, ast.Dict | ast.List) or ast.unparse(statement) == "..."


def remove_prompts(lines: list[str]) -> tuple[list[str], list[int], str] | None:
    """Return what was typed into an interpreter, the indexes of its output, and its language; or None."""
    for language, first, second in _INTERPRETERS:
        if not any(map(first.match, lines)) or not any(map(first.match, remove_literals(lines))):
            continue
        start = next(index for index, line in enumerate(lines) if first.match(line))
        if find_languages(lines[:start], weak=True):
            continue
        typed, output, is_input, is_cell = [], [], False, False
        for index, line in enumerate(lines):
            if prompt := first.match(line):  # a notebook's prompt stands above its cell
                is_cell = "In" in prompt[0] and not line[prompt.end() :].strip()
            elif is_input:
                prompt = second.match(line)
            is_input, is_cell = bool(prompt), is_cell and not line.startswith("Out[")
            typed.append(line[prompt.end() :] if prompt else line if is_cell else "")
            if line.strip() and not (prompt or is_cell):
                output.append(index)
        if is_python(typed) or find_languages(typed, weak=True):
            return typed, output, language
    return None


def remove_surroundings(lines: list[str]) -> tuple[list[str], list[int]]:
    """Return the lines without the text around their code, and the indexes of that text.

    Text between statements stays unless it is set apart, because it may be a mistyped statement.
    """
    bare = [line.rstrip() for line in remove_literals(lines)]
    text, depth, parts = list[int](), 0, 0
    for index, line in enumerate(bare):
        if not line:
            continue
        opens_block = bare[index + 1 : index + 2] == ["{"] and _DECLARATION.search(line)
        if depth > 0 or opens_block or not _is_text(line[:MAX_LINE_LENGTH]):
            depth += sum(map(line.count, "([{")) - sum(map(line.count, ")]}"))
            parts = parts or 1
        elif not parts:
            text.append(index)
        elif not _has_code(bare[index:]):
            text += [n for n in range(index, len(lines)) if lines[n].strip()]
            break
        elif (parts := parts + 1) > MAX_PARTS:
            break
        elif not bare[index - 1] or text[-1:] == [index - 1] or line.endswith(":") or PROMPT.match(line):
            text.append(index)
    blanked = set(text)
    return dedent(["" if index in blanked else line for index, line in enumerate(lines)]), text


def _has_code(bare: list[str]) -> bool:
    """Return whether there are statements, other than those that a stack trace quotes."""
    end = next((index for index, line in enumerate(bare) if _STACK_TRACE.match(line)), len(bare))
    lines = [*bare[:end], *(line for line in bare[end:] if not line[:1].isspace())]
    lines = [line for line in lines[:MAX_LINES] if line and not _is_text(line[:MAX_LINE_LENGTH])]
    return any(map(_CALL.match, lines)) or bool(find_languages(lines, weak=True))


def _is_text(line: str) -> bool:
    """Return whether a line is a sentence, markup or output, rather than a statement, even a mistyped one."""
    if _STACK_TRACE.match(line) or _MARKUP.match(line):
        return True
    is_indented = line[0].isspace()
    if not is_indented and (
        PROMPT.match(line) or _OUTPUT.match(line) or _SETUP.match(line) or is_caption(line)
    ):
        return True
    words = line.split()
    is_english = count_function_words(line) > 0
    if words[0].rstrip(":").lower() in _KEYWORDS - {"and", "or", "in", "is"}:
        return words[0].istitle() and (len(words) > 5 or is_english) and "(" not in line
    if re.fullmatch(r'\w+ (?:""|\d+)', line) or words[-2:-1] == ["import"]:
        return False
    if _SENTENCE.fullmatch(line):
        return True
    # In code, an operator or a keyword stands between any two names.
    is_name = [bool(re.fullmatch(r"\w[\w'’:]*[.?!]?", word)) and word not in _KEYWORDS for word in words]
    is_wordy = len(words) > 2 and any(a and b for a, b in itertools.pairwise(is_name))
    return (is_wordy or (is_english and not is_indented)) and not re.search(r"[=;{}]|\w\(|^\s.*:$", line)


def repair_indentation(lines: list[str]) -> list[str]:
    """Return Python with plain spaces, or dedented below its first line, if only that makes it parse."""
    spaced = [line.replace("\N{NO-BREAK SPACE}", " ") for line in lines]
    second = next((index + 1 for index, line in enumerate(lines) if line.strip()), 0)
    candidates = lines, spaced, [*spaced[:second], *dedent(spaced[second:])]
    return next((each for each in candidates if parse_python("\n".join(each))), lines)
