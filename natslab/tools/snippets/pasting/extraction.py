"""The step that turns pasted text into code."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace

from natslab.tools.snippets.pasting import programs
from natslab.tools.snippets.pasting.code import (
    PASTE_CODE,
    SPLIT_LANGUAGES,
    Code,
    Language,
    NoCodeError,
    PasteError,
    Variable,
)
from natslab.tools.snippets.pasting.effects import check_script, sets_variables, uses_nats
from natslab.tools.snippets.pasting.languages import (
    BY_LABEL,
    Finding,
    find_data,
    find_languages,
    list_depths,
    parse_python,
    remove_literals,
)
from natslab.tools.snippets.pasting.markdown import (
    Block,
    convert_markup,
    dedent,
    is_markup,
    remove_margin,
    split_blocks,
    split_indented_blocks,
)
from natslab.tools.snippets.pasting.shell_commands import list_commands
from natslab.tools.snippets.pasting.terminal import PROMPT, Transcript, is_invocation
from natslab.tools.snippets.pasting.variables import merge_variables, split_variables

MAX_BLOCKS = 500
RUNNABLE: dict[str, Language] = {
    "Python": "python",
    "shell": "shell",
    "JavaScript": "javascript",
    "TypeScript": "typescript",
    "Go": "go",
    "Java": "java",
    "Rust": "rust",
    "C#": "csharp",
}
_NAMES = {language: name for name, language in RUNNABLE.items()}
_SHEBANG = re.compile(r"#!.*\b((?:ba|z)?sh|python|node)[\d.]*\b")
_CLOSER = re.compile(r"\s*(?:fi|done|esac|[})])\s*(?:$|[;&|<>#]|\d>)")
_OUTPUT_LABELS = ("output", "out", "log", "logs", "stdout", "json", "yaml", "yml")
_HINTS = {
    "the output of `nats stream info`": "To create such a stream, paste a `nats stream add` command.",
    "the output of `nats consumer info`": "To create such a consumer, paste a `nats consumer add` command.",
    "a server's log": "To have it explained, paste it below %%natslab explain.",
    "a traceback": "Paste the program instead. To have the error explained, use %%natslab explain.",
}


def extract_code(
    text: str, language: Language | None, is_program: Callable[[str], bool], is_page: bool = False
) -> Code:
    """Return the code in some text, without fences, prompts, output and common indentation.

    Its language is recognised unless `language` is given. `is_program` says whether a name is installed.
    Text with code blocks is a page, and with `is_page` any text is. Raises PasteError if the text cannot be
    placed, is in a language that cannot run, or is a page whose commands may delete or overwrite something.
    """
    return _Extractor(language, is_program).read(text.split("\n"), is_page)


def refuse_language(finding: Finding) -> PasteError:
    """Return the error for code in a language that snippets do not support."""
    hint = "Build it yourself, connect it to NATS_URL, and run it with: %natslab program add NAME -- COMMAND"
    reason = f"is {finding.name}, which natslab cannot run as a snippet"
    return PasteError(finding.line, reason, hint)


class _Extractor:
    def __init__(self, language: Language | None, is_program: Callable[[str], bool]) -> None:
        self._language, self._is_program = language, is_program

    def read(self, pasted: list[str], is_page: bool) -> Code:
        lines = remove_margin(pasted)
        converted = convert_markup(lines)
        if converted != lines and (
            "{code}" in lines or not parse_python("\n".join(lines))
        ):  # Jira's is a set
            lines = converted
        is_comment = all(re.match(r"\s*+(?:#(?! nats [a-z-])|$)", line) for line in lines)
        if is_comment and _list_filled(lines):
            return Code(lines, self._language or "python")
        if self._is_markdown(lines):
            code = self._read_page(*split_blocks(lines))
        elif self._is_indented_page(pasted):
            code = self._read_page(*split_indented_blocks(pasted))
        elif is_page or _has_headings_and_prompts(lines):
            code = self._read_block(lines)
        else:
            return self._read_block(lines)
        if code.language == "shell":
            check_script(code.lines)
        return replace(code, is_page=True)

    def _read_page(self, blocks: list[Block], outside: list[str]) -> Code:
        """Return the program's blocks as one; without a program, those that use NATS or set variables."""
        if blocks[MAX_BLOCKS:]:
            reason = f"is past the limit of {MAX_BLOCKS} code blocks"
            raise PasteError(blocks[MAX_BLOCKS].start, reason, "Paste only those that should run.")
        found, skipped, errors = list[tuple[int, Code]](), list[int](), list[NoCodeError]()
        for block in blocks:
            try:
                if found and _is_output(block, outside):
                    raise NoCodeError(0, "is output", PASTE_CODE)
                found.append((block.start, self._read_fenced(block, len(blocks) == 1)))
            except PasteError as error:
                error.index += block.start
                if not isinstance(error, NoCodeError):
                    raise
                skipped += _list_filled(block.lines, block.start)
                errors.append(error)
        if self._language and all(code.language != self._language for _, code in found):
            for start, code in found:  # shell blocks, without the program that they would go with
                skipped += (filled := _list_filled(code.lines, start))
                errors.append(
                    NoCodeError(min(filled, default=start), f"is not {_NAMES[self._language]}", PASTE_CODE)
                )
            found = []
        if not found:  # only the output is fenced, or the opening fence was not copied
            try:
                code = self._read_block(outside)
            except NoCodeError as error:
                raise (errors[0] if skipped else error) from None
            return _join([(0, code)], len(outside), skipped)
        self._check_prose(outside)
        chosen, unused, variables = _choose_blocks(found, self._language)
        code = _join(chosen, len(outside), skipped + _list_filled(outside))
        return replace(code, unused=unused, variables=merge_variables(variables))

    def _is_indented_page(self, lines: list[str]) -> bool:
        """Return whether all nats commands are in indented blocks below a heading or other text."""
        blocks, outside = split_indented_blocks(lines)
        if not blocks or self._language not in (None, "shell") or _read_shebang(lines):
            return False
        if any(map(_CLOSER.match, outside)):  # the indented lines are the body of a loop or a condition
            return False
        if not _list_filled(outside) or find_languages(lines) or parse_python("\n".join(lines)):
            return False
        entries = Transcript(outside, self._is_program, False).entries
        is_script = any(e.calls_nats or not e.is_complete or "<<" in e.unquoted for e in entries)
        above = _list_filled(outside[: blocks[0].start])[-1:]
        is_script |= any(entry.unquoted and [entry.start] == above for entry in entries)
        return not is_script and any(self._calls_nats(dedent(block.lines)) for block in blocks)

    def _calls_nats(self, lines: list[str]) -> bool:
        return any(entry.calls_nats for entry in Transcript(lines, self._is_program, False).entries)

    def _is_markdown(self, lines: list[str]) -> bool:
        """Return whether there is a fence, other than inside a string, a comment or a here-document."""
        marked = {index for index, line in enumerate(lines) if is_markup(line)}
        if not marked or parse_python("\n".join(lines)):
            return False
        above = lines[: min(marked)]
        has_comment = any(line.lstrip().startswith("/*") for line in above)
        if has_comment or _read_shebang(above) or find_languages(above, weak=True):
            # In code, backticks are a string or a substitution.
            bare = remove_literals([re.sub("`{3,}", "~~~", line) for line in lines])
            marked = {index for index in marked if bare[index].lstrip().startswith("~~~")}
        for entry in Transcript(lines, self._is_program, False).entries:
            if entry.is_complete and (entry.calls_nats or re.search("<<|=|echo|printf", entry.lines[0])):
                marked.difference_update(range(entry.start + 1, entry.start + len(entry.lines)))
        return bool(marked)

    def _read_fenced(self, block: Block, is_alone: bool) -> Code:
        lines, label = remove_margin(block.lines), BY_LABEL.get(block.label, "")
        try:
            return self._read_labelled(lines, label, is_alone)
        except PasteError as error:
            is_code = label not in ("", "shell") or find_languages(lines) or self._calls_nats(lines)
            first = Transcript(lines, self._is_program, False).entries[:1]
            is_text = isinstance(error, NoCodeError) and not (first and first[0].unquoted[:1].isalpha())
            if is_code or is_text or is_alone:
                raise
            code = Code(
                [PROMPT.sub("", line, count=1) if PROMPT.match(line) else line for line in lines], "shell"
            )
            commands = list_commands(code.lines)
            if uses_nats(commands) or sets_variables(commands):
                raise
            return code  # which will not run, so its placeholders and missing programs do not matter

    def _read_labelled(self, lines: list[str], label: str, is_alone: bool) -> Code:
        if self._language is None or is_alone:
            return self._read_block(lines, label)
        try:  # the given language selects among the blocks
            code = _Extractor(None, self._is_program)._read_block(lines, label)
        except PasteError as error:
            if label != _NAMES[self._language]:
                raise NoCodeError(error.index, error.reason, error.hint) from None
            return self._read_block(lines)
        if code.language not in (self._language, "shell"):
            raise NoCodeError(_list_filled(lines)[0], f"is not {_NAMES[self._language]}", PASTE_CODE)
        return code

    def _check_prose(self, lines: list[str]) -> None:
        """Raise PasteError if the text between code blocks has code too."""
        entries = Transcript(lines, self._is_program, False).entries
        found = [e.start for e in entries if e.calls_nats and not re.search(r"`|[.?]$", e.lines[0])]
        found += [n for n, line in enumerate(lines) if is_markup(line) and "`nats " in line]
        statements = [line if re.match(r"\s*[a-z]\S*(?: \S+)?(?:$|\(| :?= )", line) else "" for line in lines]
        if found := found or [finding.line for finding in find_languages(statements)]:
            raise PasteError(
                found[0], "looks like code, but is outside the fences", "Move it inside, or remove it."
            )

    def _read_block(self, lines: list[str], label: str = "") -> Code:
        """Return the code in lines without fences. `label` is a language to prefer, but may be wrong."""
        if not (filled := _list_filled(lines)):
            raise NoCodeError(0, "has no code", PASTE_CODE)
        language = self._language or _read_shebang(lines)
        if language in (None, "python") and label in ("", "Python") and programs.is_python(lines):
            return Code(lines, "python")
        if language not in (None, "shell"):
            return _read_program(lines, language, label)
        if language is None and _is_diff(lines):
            raise NoCodeError(filled[0], "begins a diff", "Paste the code as it is after the change.")
        transcript = Transcript(lines, self._is_program, language == "shell")
        if _read_shebang(lines) == "shell" and not transcript.has_known_output():
            return Code(lines, "shell")
        if language == "shell" or _is_terminal(transcript, lines, label):
            code = transcript.extract()
            if not any(entry.unquoted.strip() for entry in transcript.entries) and transcript.entries:
                raise _refuse_text(lines)
            return code
        return _read_program(lines, None, label)


def _choose_blocks(
    blocks: list[tuple[int, Code]], language: Language | None
) -> tuple[list[tuple[int, Code]], list[tuple[int, str]], list[Variable]]:
    """Return the blocks that should run, each with its index; and `Code.unused` and `Code.variables`.

    `language` is the one that the user has chosen. Raises PasteError if no block is a program or uses NATS.
    """
    has_program = is_useful = any(code.language != "shell" for _, code in blocks)
    chosen, unused, variables = list[tuple[int, Code]](), list[tuple[int, str]](), list[Variable]()
    for start, code in blocks:
        commands = list_commands(code.lines) if code.language == "shell" else []
        has_nats = uses_nats(commands) and language in (None, "shell")
        is_useful |= has_nats
        if code.language != "shell" or has_nats or (sets_variables(commands) and not has_program):
            chosen.append((start, code))
            continue
        if has_program:
            found, commands = split_variables(code.lines, start)
            variables += found
        if commands:
            name = re.match(r"[\w./+-]*", "".join(commands[0].words[:1]))
            unused.append((start + commands[0].index, name[0][:30] if name else ""))
    if not is_useful:
        start, code = blocks[0]
        raise PasteError(
            start + next(iter(_list_filled(code.lines)), 0),
            "begins shell commands without nats, and no block of the page has a program or a nats command",
            "To run them anyway, paste only the commands, and add --language shell.",
        )
    return chosen, unused, variables


def _has_headings_and_prompts(lines: list[str]) -> bool:
    """Return whether the lines are a page that marks its commands only with prompts."""
    has_prompt = any(line.startswith("$ nats ") for line in lines)
    return has_prompt and any(re.match(r"#{2,6} \w", line) for line in lines)


def _is_diff(lines: list[str]) -> bool:
    has_marks = all(line[:1] in "+- " for line in lines) and any(re.match(r"\+\s*\w", line) for line in lines)
    return has_marks or any(re.match(r"@@ -\d", line) for line in lines[:8])


def _is_terminal(transcript: Transcript, lines: list[str], label: str) -> bool:
    """Return whether the lines are commands, not a program. Raises PasteError if they are both."""
    entries = transcript.entries
    calls = [entry for entry in entries if entry.calls_nats]
    first_prompt = next((entry.start for entry in entries if entry.prompt), len(lines))
    if not calls and programs.remove_prompts(lines):
        return False
    # Without a nats command, the lines below a prompt may be a program, as after `cat`.
    has_commands = _has_nats_command([entry.unquoted for entry in calls])
    traceback = next((n for n, line in enumerate(lines) if line.startswith("Traceback (")), len(lines))
    end = first_prompt if has_commands else max(first_prompt, traceback)
    others = lines[:end]
    for entry in entries:
        if entry.unquoted and entry.start < end and (entry.is_complete or entry.calls_nats):
            others[entry.start : entry.start + len(entry.lines)] = [""] * len(entry.lines)
    if findings := find_languages(others, weak=True):
        # In a program's strings and brackets, `nats` is a name, such as that of an import or a field.
        depths = list_depths(bare := remove_literals(lines))
        calls = [entry for entry in calls if "nats" in bare[entry.start] and depths[entry.start] <= 0]
        if not (calls and has_commands):
            return False
        raise PasteError(
            calls[0].start, f"is a shell command, but other lines are {findings[0].name}", SPLIT_LANGUAGES
        )
    is_labelled = label == "shell" and bool(entries and entries[0].unquoted)
    is_piped = any(re.search(r"\| *nats ", line) and is_invocation(line) for line in others)
    is_setup = bool(entries) and all(entry.is_certain for entry in entries)
    return bool(calls) or is_setup or is_piped or first_prompt < len(lines) or is_labelled


def _has_nats_command(lines: list[str]) -> bool:
    return any(re.search(r"(?m)(?:^|[|;&(] ?|\bdo )[ \t]*+nats ", line) for line in lines)


def _read_program(pasted: list[str], language: Language | None, label: str) -> Code:
    if session := programs.remove_prompts(pasted):
        lines, skipped, label = session
    else:
        lines, skipped = programs.remove_surroundings(pasted)
    if language is not None and not _list_filled(lines):
        return Code(pasted, language)
    repaired = programs.repair_indentation(lines)
    if (language := language or _recognise(repaired, pasted, label)) == "python":
        return Code(repaired, language, skipped)
    # A heading, or a comment that was in the cell before the code was pasted.
    start = next((n for n, line in enumerate(lines) if line.strip() and not re.match("#+ ", line)), 0)
    return Code([""] * start + lines[start:], language, skipped)


def _recognise(lines: list[str], pasted: list[str], label: str) -> Language:
    """Return the language of a program. Raises PasteError if it is unknown, or cannot run."""
    first = next(iter(_list_filled(remove_literals(lines))), None)
    data = find_data(pasted)
    if first is None or (data and data.name != "JSON" and data.line <= first):
        raise _refuse_text(pasted)
    if label in ("", "Python") and programs.is_python(lines):
        return "python"
    findings = find_languages(lines, weak=label in ("", "shell", "JavaScript", "TypeScript"))
    if label in ("JavaScript", "TypeScript") and not find_languages(lines):
        findings = [finding for finding in findings if finding.name != "Python"]
    if not findings and label not in ("", "shell") and not data:
        findings = [Finding(label, first)]
    findings = [finding for finding in findings if finding.name == label] or findings
    if not findings:
        raise _refuse_text(pasted)
    if len(findings) > 1:
        names = " or ".join(finding.name for finding in findings)
        raise PasteError(first, f"begins code that could be {names}", PASTE_CODE)
    if findings[0].name not in RUNNABLE:
        raise refuse_language(findings[0])
    return RUNNABLE[findings[0].name]


def _refuse_text(lines: list[str]) -> NoCodeError:
    if data := find_data(lines):
        return NoCodeError(
            data.line, f"is from {data.name}, which is not code", _HINTS.get(data.name, PASTE_CODE)
        )
    commented = next((n for n, line in enumerate(lines) if re.match(r"# nats [a-z-]", line)), None)
    if commented is not None:
        return NoCodeError(commented, "is a comment", 'If "#" is a prompt there, replace it with "$".')
    if not (filled := _list_filled(remove_literals(lines))):
        return NoCodeError(_list_filled(lines)[0], "is a comment, and no code follows", PASTE_CODE)
    return NoCodeError(filled[0], "is in no language that natslab recognises", PASTE_CODE)


def _is_output(block: Block, outside: list[str]) -> bool:
    """Return whether a block's label, or the heading above it, calls it output or data."""
    above = " ".join(outside[max(0, block.start - 3) : block.start])
    is_announced = re.search(r"(?i)\b(?:outputs?|prints|results?|returns|see|get|shows|gives)\b", above)
    if block.label in _OUTPUT_LABELS or re.fullmatch(r"(?i)\W*output\W*", above):
        return True
    has_code = any(re.search(r"\bnats [a-z-]|^\s*(?:\$|sleep|export) ", line) for line in block.lines)
    return bool(is_announced) and not (has_code or find_languages(block.lines, weak=True))


def _join(blocks: list[tuple[int, Code]], length: int, skipped: list[int]) -> Code:
    """Return the code of blocks, each at its index, as one. Raises PasteError if their languages differ."""
    lines, language = [""] * length, blocks[0][1].language
    for start, code in blocks:
        if code.language != language:
            reason = f"begins {_NAMES[code.language]} code, but the code above it is {_NAMES[language]}"
            raise PasteError(start, reason, f"{SPLIT_LANGUAGES} To select one, add --language.")
        lines[start : start + len(code.lines)] = code.lines
        skipped += [start + index for index in code.skipped]
    return Code(lines, language, sorted(skipped))


def _read_shebang(lines: list[str]) -> Language | None:
    match = _SHEBANG.match(next((line for line in lines if line.strip()), ""))
    return RUNNABLE[BY_LABEL[match[1]]] if match else None


def _list_filled(lines: list[str], start: int = 0) -> list[int]:
    return [index for index, line in enumerate(lines, start) if line.strip()]
