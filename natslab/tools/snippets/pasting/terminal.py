"""Separate a terminal's commands from its prompts, its output and the sentences around them.

bash carries out the redirections and substitutions of a line even if its program does not exist, so a line
is kept only if something shows that it is a command.
"""

from __future__ import annotations

import contextlib
import re
import shlex
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from natslab._util.text import edit_distance
from natslab.tools.snippets.pasting.code import Code, PasteError
from natslab.tools.snippets.pasting.languages import MAX_LINE_LENGTH, find_data
from natslab.tools.snippets.pasting.prose import count_function_words, is_caption
from natslab.tools.snippets.pasting.shell_syntax import CommandReader

_BUILTINS = frozenset(
    "! . : alias builtin case cd command coproc declare disown echo eval exec exit export false for function "
    "getopts hash if jobs kill let local mapfile popd printf pushd pwd read readarray readonly return select "
    "set shift shopt sleep source test time trap true type typeset ulimit umask unalias unset until wait "
    "while nats nats-server".split()
)
_NATS = r"(?:[\w.~:/\\-]*[/\\])?(nats|nats-server)(?:\.exe)?(?= +[a-z\\$\"'`^-]|(?<=-server) *(?:&|$))"
_CALLS_NATS = re.compile(
    r"(?m)(?:^|[|;&(){`]|\b(?:do|then|else) )[ \t]*+"
    r"(?:(?:if|while|until|!|time|timeout|watch|env|exec|nohup|xargs|\w+=\S*|-\S+|\d\S*) +){0,6}" + _NATS
)
PROMPT = re.compile(
    r"\s*+(?:\([\w. -]+\) ?)?(?:"
    r"(?P<windows>PS(?: [^>]*)?>|[A-Z]:\\[^>]*>) ?"
    r"|(?P<named>\[[^\]]*[@~][^\]]*\] ?[$#%]|[\w.-]+@[\w.-]+(?:[: ][^$#%>]*)?[$#%]|[\w.-]+:\S+ \w+\$"
    r"|(?:[\w.-]+:)?(?!//)[~/][\w./~-]*(?:[$#]|(?: \(\S+\))? [$%❯»])|[~/] #"
    r"|(?:ba|z)?sh-[\d.]+[$#]|[└╰]─+[$#❯>])(?: |$)"
    r"|(?P<arrow>➜  (?!nats (?!nats|git:))\S+(?: git:\(\S+\))?(?: ✗)?)(?: |$)"
    r"|(?P<sign>[$%❯➜λ»›▶→]|\$>)(?:\s|$))"
)
#: This could also be output or a redirection, so it counts only once a nats command has followed it.
_UNCERTAIN_PROMPT = re.compile(
    r"\s*+([$>]|[\w.~/:@-]+[>$#%]|(?:[\w.-]+@\S+ |~|/)[^>$#'\"]*[>$#%]|[^'\"❯➜»λ]*[❯➜»λ]|\[[^\]]*\] ?[>$#%])"
    rf" *(?={_NATS})"
)
#: A notebook's magic, a Makefile's @, or the mark of an item in a list.
_BEFORE_NATS = re.compile(r"^\s*+(?:[!%@]|(?:[-*•]|\d+[.)]) +)(?=nats(?:-server)? )")
_SECOND_PROMPT = re.compile(
    r"(?:>>?|∙|(?:(?:d?quote|heredoc|pipe|cmd\w+|for|while|if|then) ?)+>|More\?)(?: |$)"
)
_TYPED = re.compile(r"\s*(?:[a-z_$#]|[A-Z][a-z]+-[A-Z]|\.\\|> ?\S+$|$)")
_SYNTAX = re.compile(
    r"[A-Za-z_]\w*(?:\[.*\])?\+?=|[\w:.-]+ *\(\) *(?:[{(]|$)|\[\[? .*(?: \]|\\$|&&$|\|\|$)|\(\(|[({]$"
    r"|\d?>&\d "
    r"|\"?\$(?:[({@]|\w+(?:[\"/\s]|$))|\"?[\w.~-]*/[\w./$~{}-]+\"?(?:\s|$)"
)
#: What is no command even if its first word names a program, as a bucket called `test` does.
_TEXT = re.compile(
    r"(?!echo|printf)(?:[\w.-]+ (?:> \S+ +[A-Za-z]|[-=]+> |>>> |:?= )"
    r"|(?:[\w',]+ ){2,}\w+:$)|let \w+ = |import "
)
#: The lines that the nats CLI prints above a payload.
_ABOVE_PAYLOAD = re.compile(
    r"\S+ > \S+ .*created @|.*\bReceived (?:on|with|JetStream)|.*\b(?:subj|Subject):? "
)
_PRINTS_PAYLOAD = re.compile(r"\b(?:get|put|create|update|sub|subscribe|req|request|next)\b[^|>&]*$")
_ADDS_PROGRAMS = re.compile(r"(?m)(?:^|[\s;])(?:source|eval|install|activate|alias|\.) |\bPATH\+?=")
_FUNCTION = re.compile(r"\bfunction ([\w:.-]+)|(?<![\w:.-])([\w:.-]++) *\(\)")
_HARMLESS = re.compile(r"(?:(?:echo|sleep|wait)(?!\S)|export \w+=|\w+=\S*\s*$)[^<>|;&`(]*$")
_MARK_COMMANDS = 'Remove the output, or begin each command with "$ ". For a script, add --language shell.'
#: What bash takes for a redirection, although its author did not; each with its name and a remedy.
_FALSE_REDIRECTIONS = (
    (r"(?<!<)<[A-Za-z][\w .:/|-]{0,60}(?<=[A-Za-z])>(?!\w)", "a placeholder", "Replace it with a value."),
    (r"[\w*]\.>|\b(?:sub|subscribe|subjects)[ =]>", "the wildcard >", "Put the subject in quotes."),
    (
        r" (?:[-=]+>|<-+) |(?<!\S)>=? v?\d[\d.]*[A-Za-z]{0,3}(?!\S)| > [\w./-]+ (?:revision|created)\b",
        "a remark or output",
        "Remove it, or put # before it.",
    ),
)


@dataclass
class Entry:
    """A command, or a line of other text, from the line with the index `start` on, without its prompts.

    `unquoted` is empty for text. `prompt` is the kind of a command's prompt, if it had one.
    """

    start: int
    lines: list[str]
    unquoted: str = ""
    prompt: str = ""
    is_complete: bool = True

    @property
    def calls_nats(self) -> bool:
        """Whether it is a command that runs nats or nats-server."""
        return any(_CALLS_NATS.search(line[:MAX_LINE_LENGTH]) for line in self.unquoted.split("\n"))

    @property
    def is_certain(self) -> bool:
        """Whether it may run without a prompt beside output: it calls nats, or can do no harm."""
        return self.calls_nats or bool(_HARMLESS.match(self.unquoted.strip()))


class Transcript:
    """Lines of text as a shell's user would read them. Its `entries` omit comments and blank lines.

    `is_program` says whether a name is installed. With `is_script`, the user has called the text a script.
    """

    def __init__(self, lines: list[str], is_program: Callable[[str], bool], is_script: bool) -> None:
        self._lines, self._is_program, self._is_script = lines, is_program, is_script
        self._functions: set[str] = set()
        self._payloads: set[str] = set()  # the arguments of nats commands, which later ones may print
        self._appended = {name for line in lines for name in re.findall(r">> ?([^\s;]+)", line)}
        self._prompts: set[str] = set()
        self._has_new_programs = self._expects_payload = self._has_subscriber = False
        self.entries = list(self._read_entries())

    def has_known_output(self) -> bool:
        """Return whether there is a prompt, or a line that is recognisably output or a sentence."""
        texts = [entry.lines[0].strip() for entry in self.entries if not entry.unquoted]
        is_known = (_is_text(text) or _is_sentence(text) or text in self._payloads for text in texts)
        return bool(self._prompts or find_data(texts) or any(is_known))

    def extract(self) -> Code:
        """Return only the commands. Raises PasteError for a line that may or may not be one."""
        code = Code(list(self._lines), "shell")
        if not self._prompts:
            self._check_unprompted()
        for entry in self.entries:
            span = range(entry.start, entry.start + len(entry.lines))
            if entry.unquoted and (entry.prompt or entry.is_certain or not self._prompts):
                self._check_command(entry)
                code.lines[span.start : span.stop] = entry.lines
            else:
                code.lines[span.start : span.stop] = [""] * len(span)
                code.skipped += span
        return code

    def _read_entries(self) -> Iterator[Entry]:
        index = 0
        while index < len(self._lines):
            line = self._lines[index]
            if not line.strip() or line.lstrip().startswith("#"):
                index += 1
                continue
            prompt, line = self._split_prompt(_BEFORE_NATS.sub("", line))
            is_received = index > 0 and re.match(r'\[#\d+\] Received.*"$', self._lines[index - 1])
            if (is_received and prompt) or self._is_payload(line) or (prompt == ">" and _is_sentence(line)):
                prompt, line = "", self._lines[index]
            if prompt or (not self._prompts and self._is_command(line, index)):
                entry = self._read_command(index, line, prompt)
                self._remember(entry)
            else:
                entry = Entry(index, [line])
            yield entry
            index += len(entry.lines)

    def _split_prompt(self, line: str) -> tuple[str, str]:
        """Return the kind of a line's prompt, or "", and the rest of the line."""
        head = line[:MAX_LINE_LENGTH]
        if match := PROMPT.match(head):
            kind, rest = match["sign"] or str(match.lastgroup), line[match.end() :]
            if host := re.search(r"@[\w.-]+|[\w.-]+:", match["named"] or ""):
                kind = host[0]
            # Another prompt may be output, as curl's "% Total" is, or belong to another machine.
            is_new = kind not in {"$", *self._prompts} and (self._prompts or kind in "➜»›▶→")
            if is_new and not (_CALLS_NATS.search(rest[:MAX_LINE_LENGTH]) or _HARMLESS.match(rest)):
                return "", line
            # What a job in the background prints appears after a prompt.
            is_typed = _TYPED.match(rest) or self._begins_command(rest)
            return (kind, rest) if is_typed and not _is_text(rest) else ("", line)
        if match := _UNCERTAIN_PROMPT.match(head):
            return match[1], line[match.end() :]
        kind, _, rest = line.partition(" ")
        is_known = kind in self._prompts and not kind.isalpha() and self._begins_command(rest)
        return (kind, rest) if is_known and not _is_text(rest) else ("", line)

    def _begins_command(self, line: str) -> bool:
        """Return whether a line begins with a known program, or with the syntax of a shell."""
        line = re.sub(r"^(?:\(|\{ ) *(?=[^\s(])", "", line.strip()[:MAX_LINE_LENGTH])
        word = re.split(r"[\s;&|<>)]|\(\(", line, maxsplit=1)[0].lstrip("\\")
        is_known = word in _BUILTINS or word in self._functions or re.match(_NATS, line)
        return bool(is_known or _SYNTAX.match(line) or self._is_program(word))

    def _is_payload(self, line: str) -> bool:
        """Return whether a line repeats an earlier argument, where a nats command may have printed that."""
        is_expected = self._expects_payload or self._has_subscriber
        return is_expected and line.strip() in self._payloads and not _HARMLESS.match(line.strip())

    def _is_command(self, line: str, index: int) -> bool:
        """Return whether a line without a prompt looks like a command."""
        text, following = line.strip(), "".join(self._lines[index + 1 : index + 2])
        is_json = text == "{" and re.match(r'\s*"[^"]*" ?:', following)
        if is_json or _is_text(text) or self._is_payload(text):
            return False
        is_own = text.partition(" ")[0] in self._functions
        if not (self._is_script or is_own) and (_is_sentence(text) or (text.isalpha() and is_caption(text))):
            return False
        if self._begins_command(text):
            return True
        if self._is_script and re.match(r"\d?[<>]{1,2} ?\S+$|`[^`]+`(?:$|/| -)|\w+\$[\w{]", text):
            return True
        if emptied := re.fullmatch(r"> ?(\S+)", text):  # before the script appends to that file
            return emptied[1] in self._appended
        if not re.match(r"[a-z_][\w.+-]*(?:[\s;]|$)", text):
            return False
        # bash reports a missing program, which is harmless if the line does nothing else.
        is_inert = not re.search(r">(?!&| ?/dev/null)|`|\$\(", text)
        if self._is_script:
            return is_inert or self._has_new_programs
        return self._has_new_programs and (is_inert or not self._expects_payload)

    def _read_command(self, start: int, line: str, prompt: str) -> Entry:
        if prompt or not self._is_script:  # the author's own copy of nats would not be redirected
            line = re.sub(rf"^\s*{_NATS}", r"\1", line)
        if prompt:  # some shells show the time at the right edge
            line = re.sub(r"(?<=\S) {6,}+[^\s'\"-]*(?: at)? ?\d\d:\d\d[\d:\] APM]*$", "", line)
        reader, lines = CommandReader(), list[str]()
        margin = self._lines[start].removesuffix(self._lines[start].lstrip()) if prompt else ""
        has_second_prompts = bool(prompt)
        for index in range(start, len(self._lines)):
            following = "".join(self._lines[index + 1 : index + 2]).removeprefix(margin)
            if not reader.in_text and not self._is_script:
                line = _restore_typing(line, following)
            reader.feed(line)
            lines.append(line)
            if reader.is_complete:
                break
            second = _SECOND_PROMPT.match(following) if has_second_prompts else None
            has_second_prompts = bool(second)  # a shell prints one on every further line
            if prompt and not second and not reader.in_text:
                second = PROMPT.match(following[:MAX_LINE_LENGTH])
            line = following[second.end() :] if second else following
        return Entry(start, lines, reader.unquoted, prompt, reader.is_complete)

    def _remember(self, entry: Entry) -> None:
        """Note what a command means for the lines below it."""
        if entry.prompt:
            self._prompts.add(entry.prompt)
        self._functions.update(a or b for a, b in _FUNCTION.findall(entry.unquoted))
        self._has_new_programs |= bool(_ADDS_PROGRAMS.search(entry.unquoted))
        self._expects_payload = False
        if entry.calls_nats:
            self._expects_payload = bool(_PRINTS_PAYLOAD.search(entry.unquoted[-MAX_LINE_LENGTH:]))
            self._has_subscriber |= " sub" in entry.unquoted and entry.unquoted.rstrip().endswith("&")
            with contextlib.suppress(ValueError):  # shlex knows fewer quotes than bash
                words = shlex.split("\n".join(entry.lines)[: 10 * MAX_LINE_LENGTH], comments=True)
                self._payloads.update(line.strip() for word in words[1:] for line in word.split("\n"))

    def _check_unprompted(self) -> None:
        """Raise PasteError for a command that could be output, and for text that could be a command."""
        first = next((entry.start for entry in self.entries if entry.unquoted), 0)
        output = [entry for entry in self.entries if not entry.unquoted and entry.start > first]
        has_printed = is_payload = False
        uncertain, raw_value = [], -1  # the line that a value from elsewhere would be on
        has_stored = False
        for entry in self.entries:
            line = entry.lines[0].strip()[:MAX_LINE_LENGTH]
            if not entry.unquoted:
                if re.fullmatch(r">>? ?\S+", line) and not is_payload:
                    uncertain.append(entry.start)
                if not is_payload and line not in self._payloads and is_invocation(line):
                    raise PasteError(
                        entry.start,
                        "looks like a command, but its program was not found",
                        "Correct or remove that line, or install the program.",
                    )
                is_header = is_payload and re.match(r"[\w-]+-[\w-]+: ", line)
                is_payload = bool(is_header or _ABOVE_PAYLOAD.match(line)) and not line.endswith(("'", "}"))
                has_printed |= entry.start > first
                continue
            is_beside_output = (output and has_printed) or entry.start == raw_value
            if is_payload or (is_beside_output and not entry.is_certain):
                uncertain.append(entry.start)
            has_printed |= entry.calls_nats
            has_stored |= bool(re.search(r" (?:put|create|update|pub|publish|reply) ", entry.unquoted))
            if not (has_stored or self._is_script) and re.fullmatch(r"nats [^|>&]* --raw\b[^|>&]*", line):
                raw_value = entry.start + 1
        if uncertain:
            raise PasteError(uncertain[0], "could be a command, or the output of one", _MARK_COMMANDS)

    def _check_command(self, entry: Entry) -> None:
        """Raise PasteError if bash would not do what a command's author meant."""
        if entry.prompt == "windows" and entry.unquoted.strip():
            text = re.sub(r"'[^']*'|\\\n|\\\"", "", "\n".join(entry.lines))
            if not self._begins_command(entry.lines[0]) or re.search(r"[`$]|%\w+%|^set |\bnul\b", text):
                raise PasteError(
                    entry.start,
                    "needs PowerShell or cmd.exe",
                    "Keep only plain nats commands, or use bash's syntax.",
                )
        if self._is_script and not entry.prompt:
            return
        if not entry.is_complete:
            raise PasteError(
                entry.start,
                "begins a command that never ends",
                "Add its closing quote, bracket or keyword, or the rest of the command.",
            )
        for pattern, name, hint in _FALSE_REDIRECTIONS:
            if re.search(pattern, re.sub(r"\[\[[^][]*\]\]", "", entry.unquoted)):
                raise PasteError(entry.start, f"has {name}, which bash would take for a redirection", hint)


def _is_text(line: str) -> bool:
    return bool(_TEXT.match(line[:MAX_LINE_LENGTH])) and not re.match(r"nats (?:pub|kv|re[pq])", line)


def _is_sentence(line: str) -> bool:
    if re.match(r"(?:echo|printf|case|select|for \w+ in|while read|read -)\b", line):
        return False
    has_names = re.match(r"nats (?:pub|re[pq]|sub|kv|obj)", line) and not re.search("[`>]", line)
    return count_function_words(line) > (2 if has_names else 0)


def _restore_typing(line: str, following: str) -> str:
    """Return a line without a web page's no-break spaces, and continued as in bash, not as on Windows."""
    if not re.search("['\"]", line):
        line = line.replace("\N{NO-BREAK SPACE}", " ")
    end = line.rstrip()
    is_windows = end.endswith((" `", " ^")) and "`" not in end[:-1] and re.match(r"\s|-|>>|More\?", following)
    return end[:-1] + "\\" if is_windows or end.endswith(" \\") else line


def is_invocation(line: str) -> bool:
    """Return whether a line whose first word is no program still has the form of a command."""
    if not (match := re.match(r"([A-Za-z][\w.-]*) +\S", line)) or _is_text(line) or _is_sentence(line):
        return False
    is_misspelt = edit_distance(match[1].lower(), "nats", 2) <= 1 and re.match(r"\S+ +[a-z]", line)
    has_syntax = match[1].islower() and re.search(r" --?[A-Za-z]|\\$|(?:\||&&) *nats ", line)
    return bool(has_syntax or (is_misspelt and match[1] != "NATS"))
