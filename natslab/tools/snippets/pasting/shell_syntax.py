"""Find where a shell command ends, reading a line at a time as an interactive bash does."""

from __future__ import annotations

import re

_CLOSERS = {
    "'": "'",
    '"': '"',
    "`": "`",
    "$'": "$'",
    "${": "${",
    "$(": ")",
    "(": ")",
    "((": "))",
    "$((": "))",
}
_BLOCKS = {"if": "fi", "case": "esac", "{": "}", **dict.fromkeys(("for", "while", "until", "select"), "done")}
_BEFORE_COMMAND = {"if", "then", "elif", "else", "while", "until", "do", "{", "!", "time"}
_TOKEN = re.compile(
    r"""(?P<comment>(?<![^\s;&|])#.*)|<<<"""
    r"""|<<-?[ \t]*+(?P<delimiter>(?:'[^']*'|"[^"]*"|[^\s;&|<>()'"`])++)"""
    r"""|\$?\(\((?=.{0,200}\)\))|\$[({']|&&|\|\|"""
    r"""|(?<![^\s=])(?P<curly>“[^“”]*”|‘[^‘’]*’)"""
    r"""|(?P<word>(?:[^\s;&|<>()'"`$\\]|\\.)++)|\s++|."""
)
#: For each kind of quotation, what matters inside it. The group is its end.
_QUOTED = {
    "'": re.compile("(')"),
    "$'": re.compile(r"\\.|(')"),
    '"': re.compile(r'\\.|\$\(\(?|\$\{|`|(")'),
    "${": re.compile(r"""\\.|\$[({]|"|'[^'}]*'|(\})"""),
    "))": re.compile(r"\$\(\(|\(|(\)\)?)"),
}


class CommandReader:
    """The state of one command, which may be a pipeline or a loop, and have here-documents."""

    def __init__(self) -> None:
        self._open: list[str] = []
        self._delimiters: list[str] = []
        self._unquoted: list[str] = []
        self._is_continued = self._in_document = False
        self._expects_command = True
        self._words = ("", "")  # the last two

    @property
    def is_complete(self) -> bool:
        """Whether a shell would run the lines so far, instead of prompting for more."""
        return not (self._open or self._delimiters or self._is_continued)

    @property
    def in_text(self) -> bool:
        """Whether the next line is part of a quotation or a here-document."""
        return self._in_document or bool(self._open and self._open[-1] in _QUOTED)

    @property
    def unquoted(self) -> str:
        """The command without its comments, here-documents and quoted text."""
        return "".join(self._unquoted)

    def feed(self, line: str) -> None:
        """Read the command's next line."""
        if self._in_document:
            if line.strip() == self._delimiters[0]:
                del self._delimiters[0]
                self._in_document = bool(self._delimiters)
            return
        position, last = 0, ""
        while position < len(line):
            if self.in_text:
                position = self._read_quoted(line, position)
            elif token := _TOKEN.match(line, position):
                position = token.end()
                if not token["comment"]:
                    self._read_token(token)
                    last = token[0].strip() or last
        if last or self._unquoted[-1:] == ["\\"]:  # a blank line ends a backslash's effect, but no pipe
            self._is_continued = last in ("\\", "|", "&&", "||")
        if last != "\\" and not self.in_text:
            self._unquoted.append("\n")
            self._expects_command, self._in_document = True, bool(self._delimiters)

    def _read_quoted(self, line: str, position: int) -> int:
        """Read up to the next character that opens or closes something, and return the position after it."""
        if not (match := _QUOTED[self._open[-1]].search(line, position)):
            return len(line)
        self._expects_command = not match[1]
        if match[1]:
            self._open.pop()
        elif match[0] in _CLOSERS:
            self._open.append(_CLOSERS[match[0]])
            self._unquoted.append(match[0])
        return match.end()

    def _read_token(self, token: re.Match[str]) -> None:
        text = token[0]
        self._unquoted.append('"' if token["curly"] else text)
        if token["delimiter"]:
            self._delimiters.append(re.sub(r"""['"\\]""", "", token["delimiter"]))
        elif token["word"]:
            is_pattern = self._open[-1:] == ["esac"] and token.string.startswith((")", "|"), token.end())
            self._read_word("" if is_pattern and text != "esac" else text)
        elif self._open[-1:] == [text]:
            self._open.pop()
            self._expects_command = token.string.endswith("()", 0, token.end())  # a function's body
        elif text.strip() and text != "\\":
            if text in _CLOSERS:
                self._open.append(_CLOSERS[text])
            self._expects_command = text not in ("<", ">", "<<<", "$")

    def _read_word(self, word: str) -> None:
        if self._expects_command or self._words[0] == "function":
            if self._open[-1:] == [word]:
                self._open.pop()
            elif word in _BLOCKS:
                self._open.append(_BLOCKS[word])
            self._expects_command = word in _BEFORE_COMMAND or word in _BLOCKS.values()
        self._words = self._words[1], word
