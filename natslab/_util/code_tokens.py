"""Split code into tokens, far enough to find its literal text. Invalid code is split too."""

from __future__ import annotations

import codecs
import re
from dataclasses import dataclass, field
from typing import Literal

Span = tuple[int, int]
#: Stands in a `Text` for a part that is computed, such as `{name}` or `$NAME`.
HOLE = "\0"
MAX_DEPTH = 40  # of brackets; deeper ones are not followed

_STRING = r""""(?:[^"\\\n]|\\.)*+"|'(?:[^'\\\n]|\\.)*+'"""
_BRACES = r"\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*+\})*+\})*+\}"
_ESCAPE = r"\\(?:x[\da-fA-F]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|[uN]\{[\w -]+\}|[0-7]{1,3}|.)"
_COMMON = r"|(?P<name>[\w$]+)|(?P<mark>[=!]==?|=>|[<>:+]=|(?:\|\||\?\?|&&)=?|\?\.|\n\s*|\\?\S)"
_C_COMMENT = r"(?P<comment>//[^\n]*|/\*.*?(?:\*/|\Z))"
_CHARACTER = r"'(?:[^'\\\n]|\\.[\w{}]*+)'"  # but not a lifetime in Rust
_DOUBLE_QUOTED, _TEXT_BLOCK = r'"(?:[^"\\\n]|\\.)*+"', r'"""(?:[^\\]|\\.)*?"""'
TOKENS = {
    "python": r"\\\n|(?P<comment>#[^\n]*)|(?P<string>(?i:[rbuft]{0,2})"
    r"(?P<quote>'''|\"\"\")(?:(?!(?P=quote))[^\\]|\\.)*+(?P=quote)"
    r"|[fF](?P<single>['\"])(?:\{\{|\{[^{}\n]*+\}|(?!(?P=single))[^\\\n]|\\.)*+(?P=single)"
    rf"|(?i:[rbuft]{{0,2}})(?:{_STRING})){_COMMON}",
    # The second alternative skips a regular expression, which may contain quotes.
    "javascript": rf"{_C_COMMENT}"
    r"|(?:(?<=[(,=:!&|?>])|(?<=return)) ?/(?![/*])(?:[^/\\\n\[]|\\.|\[[^\]\n]*+\])++/"
    rf"|(?P<string>{_STRING}|`(?:\${_BRACES}|[^`\\]|\\.)*+`){_COMMON}",
    "go": rf"{_C_COMMENT}|'(?:[^'\\\n]|\\.)*+'|(?P<string>{_STRING}|`[^`]*+`){_COMMON}",
    "java": rf"{_C_COMMENT}|{_CHARACTER}|(?P<string>{_TEXT_BLOCK}|{_DOUBLE_QUOTED}){_COMMON}",
    "csharp": rf"{_C_COMMENT}|{_CHARACTER}"
    rf'|(?P<string>\$*{_TEXT_BLOCK}|\$?@\$?"(?:[^"]|"")*+"|\$?{_DOUBLE_QUOTED}){_COMMON}',
    "rust": rf"{_C_COMMENT}|b?{_CHARACTER}"
    rf'|(?P<string>b?r(?P<hashes>#*)".*?"(?P=hashes)|b?"(?:[^"\\]|\\.)*+"){_COMMON}',
}
#: A number without the suffix for its type, as in 7L, 7n or 7_u32.
_NUMBER = re.compile(r"0[xX][\da-fA-F_]*[\da-fA-F]|0[bBoO][\d_]*\d|\d(?:[\d_]*\d)?", re.ASCII)
_SHELL_VARIABLE = re.compile(rf"\$(?:[A-Za-z_]\w*|[\d@*#?$!]|{_BRACES}|\(\([^\n]*?\)\))")
_HERE_DOCUMENT = re.compile(r"""<<-? *(["'\\]?)([\w-]+)["']?""")


@dataclass
class Text:
    """Literal text without its quotes and escapes. `spans` has the place in the code of each character."""

    characters: list[str] = field(default_factory=list)
    spans: list[Span] = field(default_factory=list)

    @classmethod
    def from_span(cls, code: str, start: int, end: int) -> Text:
        """Return a part of the code, character by character."""
        return cls([*code[start:end]], [(n, n + 1) for n in range(start, end)])

    @property
    def value(self) -> str:
        """The text, with HOLE for each computed part."""
        return "".join(self.characters)

    def add(self, character: str, start: int, end: int) -> None:
        """Append a character that the code spells from `start` to `end`."""
        self.characters.append(character)
        self.spans.append((start, end))


@dataclass
class Token:
    """A name, a mark, a string with its `text`, or a group: an opening bracket and the `tokens` inside.

    A number or a character literal is a name with a `scalar`: the place of its digits or its character.
    """

    kind: Literal["name", "mark", "string", "group"]
    word: str = ""
    text: Text = field(default_factory=Text)
    tokens: list[Token] = field(default_factory=list)
    scalar: Span | None = None


def split_program(code: str, language: str, span: Span) -> tuple[list[Token], list[Text]]:
    """Return the tokens and the comments in a part of a program."""
    groups: list[list[Token]] = [[]]
    comments = []
    for match in re.compile(TOKENS[language], re.DOTALL).finditer(code, *span):
        word = match[0]
        if match["comment"]:
            end = match.end() - 2 if word.endswith("*/") else match.end()
            comments.append(Text.from_span(code, match.end() - len(word.lstrip("#/*")), end))
        elif match["string"]:
            groups[-1].append(Token("string", text=_decode_string(match, language)))
        elif word in ("(", "[", "{") and len(groups) < MAX_DEPTH:
            groups[-1].append(group := Token("group", word))
            groups.append(group.tokens)
        elif word in (")", "]", "}") and len(groups) > 1:
            groups.pop()
        elif match["name"]:
            number = _NUMBER.match(code, match.start())
            groups[-1].append(Token("name", word, scalar=number.span() if number else None))
        elif not match["mark"] and word.startswith(("'", "b'")) and word.endswith("'"):
            groups[-1].append(
                Token("name", "''", scalar=(match.start() + word.index("'") + 1, match.end() - 1))
            )
        elif match["mark"] and not (word.isspace() and language == "python" and len(groups) > 1):
            groups[-1].append(Token("mark", word.strip() or "\n"))
    return groups[0], comments


def _decode_string(match: re.Match[str], language: str) -> Text:
    quoted = match[0].lstrip("rbuftRBUFT#$@")
    prefix, width = match[0].removesuffix(quoted).lower(), 3 if quoted[:3] in ('"""', "'''") else 1
    is_raw = "r" in prefix or "@" in prefix or (language == "go" and quoted[0] == "`")
    if "f" in prefix or "t" in prefix or "$" in prefix:
        hole = r"\{\{|\}\}|\\(?=[{}])|" + f"(?P<hole>{_BRACES})"
    elif language == "javascript" and quoted[0] == "`":
        hole = rf"(?P<hole>\${_BRACES})"
    else:  # the fields of a format
        hole = r"(?<![^\W_])(?P<hole>%(?:\(\w+\))?[sdvq]|\$?\{\w*\})(?![^\W_])"
    escape = r"""\\[\\"']""" if is_raw else _ESCAPE
    start, end, text = match.start() + len(prefix) + width, match.end() - width - prefix.count("#"), Text()
    for part in re.compile(f"(?s){hole}|{escape}|.").finditer(match.string, start, end):
        if part["hole"]:
            text.add(HOLE, *part.span())
        elif is_raw and part[0].startswith("\\"):
            for character in part[0]:
                text.add(character, *part.span())
        elif len(part[0]) > 1 and re.fullmatch(r"\\(?:[abfnrtv]|[xu]\w+|[0-3][0-7]*)", part[0]):
            text.add(codecs.decode(part[0], "unicode_escape").replace(HOLE, " "), *part.span())
        elif part[0] != "\\\n":
            text.add(part[0][-1], *part.span())
    return text


class Script:
    """A shell script: the words of its `commands`, and its comments and here-documents as `passages`.

    A pipeline is one command, in which `|` is a word.
    """

    def __init__(self, code: str) -> None:
        self.commands: list[list[Text]] = []
        self.passages: list[Text] = []
        self._code, self._position = code, 0
        self._read_commands("", 0)

    def _peek(self) -> str:
        return self._code[self._position : self._position + 1]

    def _find(self, pattern: str) -> Span:
        match = re.compile(pattern, re.MULTILINE).search(self._code, self._position)
        return match.span() if match else (len(self._code), len(self._code))

    def _read_commands(self, closer: str, depth: int) -> None:
        words: list[Text] = []
        documents: list[re.Match[str]] = []
        while (character := self._peek()) not in ("", closer):
            start = self._position
            if character == "#":
                self._position = self._find("$")[0]
                self.passages.append(Text.from_span(self._code, start + 1, self._position))
            elif self._code.startswith(("\\\n", "<<<"), start):
                self._position += 2
            elif document := _HERE_DOCUMENT.match(self._code, start):
                documents.append(document)
                self._position = document.end()
            elif character not in " \t\r\n;&|<>()":
                words.append(self._read_word(closer, depth))
            else:
                self._position += 1
                if character == "|":
                    words.append(Text.from_span(self._code, start, start + 1))
                elif character not in " \t" and words:
                    self.commands.append(words)
                    words = []
                while character == "\n" and documents:
                    self._read_document(documents.pop(0), depth)
        self.commands.append(words)
        self._position += 1

    def _read_document(self, opening: re.Match[str], depth: int) -> None:
        end, after = self._find(rf"^\t*{opening[2]}$")
        text = Text.from_span(self._code, self._position, end) if opening[1] else Text()
        while not opening[1] and self._position < end:
            self._read_character(text, "$`\\\n", depth)
        self.passages.append(text)
        self._position = after

    def _read_word(self, closer: str, depth: int) -> Text:
        text, quote = Text(), ""
        while (character := self._peek()) and (quote or character not in f" \t\r\n;&|<>(){closer}"):
            start = self._position
            if character == quote[-1:]:
                quote, self._position = "", start + 1
            elif not quote and self._code.startswith(("'", '"', "$'"), start):
                quote = "$'" if character == "$" else character
                self._position += len(quote)
            elif quote == "'" or (quote == "$'" and character != "\\"):
                self._position += 1
                text.add(character, start, self._position)
            else:
                self._read_character(text, '$`"\\\n' if quote == '"' else None, depth)
        return text

    def _read_character(self, text: Text, escapable: str | None, depth: int) -> None:
        """Add a character or an expansion. A backslash escapes the `escapable` characters; with None, all."""
        start, character = self._position, self._peek()
        self._position += 1
        following = self._peek()
        if character == "\\" and following and (escapable is None or following in escapable):
            character, self._position = following, start + 2
            if following == "\n":
                return
        elif variable := _SHELL_VARIABLE.match(self._code, start):
            character, self._position = HOLE, variable.end()
        elif depth < MAX_DEPTH and (character == "`" or character + following == "$("):
            self._position = start + (1 if character == "`" else 2)
            self._read_commands("`" if character == "`" else ")", depth + 1)
            character = HOLE
        text.add(character, start, self._position)
