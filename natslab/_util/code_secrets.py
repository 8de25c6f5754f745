"""Find the secrets in a program, a script or a configuration, by how it uses its literals."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterable, Iterator

from natslab._util.code_tokens import HOLE, Script, Span, Text, split_program
from natslab._util.literal_owners import MIN_DIGITS, NOBODY, SECRET, Names, Owners
from natslab._util.redaction import MASK, mask_spans
from natslab._util.secret_detection import (
    classify_name,
    find_in_arguments,
    find_spans,
    is_secret,
    looks_like_password,
)
from natslab._util.secret_lookalikes import Lookalikes
from natslab._util.user_secrets import could_be_name

_MAX_NESTING = 2  # of code in strings, comments and here-documents
MIN_UNIQUE = 6  # characters; a shorter secret that recurs in another string is a coincidence
#: The token or password in an address without a scheme, which clients accept; but not an email address.
_BARE_LOGIN = re.compile(
    r"\A(?:[\w.-]+:)?([^\s@/:]+)@(?:[\w.-]+:\d{4,5}|localhost|(?:\d+\.){3}\d+)\Z|\A\w+:([^\s@/]+)@/"
)
_PUBLIC_NKEY = re.compile("[OAUNCX][A-Z2-7]{55}")
_WORDS = re.compile(r"(?:[\s$,:/._-]*+(?:[A-Za-z][a-z]{2,}+)++\d?+(?![^\W_]))+")
#: A setting without quotes, as in YAML or a server's configuration.
_SETTING = re.compile(r"""(?m)(?:^|[{,])[ \t-]*+([\w-]++) *[:=] *([^\s"'`,;(){}\[\]]++)(?= *(?:$|[,}#]))""")
_SCHEME = re.compile(r"(?i)\A(?:bearer|basic|token) +")
#: Code that takes a subject apart, where `token` means one of its parts.
_SPLITS_SUBJECT = re.compile(r"""(?i:split)\w*\((?:[\w.]+, *)?["'/]\\{0,2}\.["'/]""")
#: A shell's `$NAME`, and the default in `${NAME:-default}`.
_EXPANSION = re.compile(r"""\$\{?(\w+)(?::?[-=](["']?)([^$`"'{}]+)\2\})?""")


def mask_text(
    text: str, language: str, is_kept: Callable[[str, Span], bool], definitions: str = ""
) -> tuple[str, set[str]]:
    """Return a text without its secrets, except those for which `is_kept(text, span)`, and the masked ones.

    `language` is that of a snippet, or "text" for a configuration, an output or prose. `definitions` has
    the signatures of functions that are defined elsewhere. The result may be the only copy of a program,
    so a literal is not masked merely because it resembles a password.
    """
    suffix = f"\n{definitions}" if definitions else ""
    search = SecretSearch(text + suffix, language, lookalikes=Lookalikes(text))
    spans = {span for span in search.spans if span[1] <= len(text) and not is_kept(text, span)}
    return search.replace(spans)[0].removesuffix(suffix), {text[slice(*span)] for span in spans}


def mask_labelled(text: str, is_kept: Callable[[str, Span], bool]) -> tuple[str, set[str]]:
    """Like `mask_text`, but faster, because it finds only the secrets that have a known format or a label."""
    lookalikes, spans = Lookalikes(text), []
    for start, end in find_spans(text):
        first = max(0, start - 200)  # enough to see a call's bracket
        is_plain = _PUBLIC_NKEY.fullmatch(text, start, end) or _is_code(text[first : end + 1], start - first)
        if not (is_plain or is_kept(text, (start, end)) or lookalikes.is_ordinary_at(text, start, end)):
            spans.append((start, end))
    return mask_spans(text, spans), {text[slice(*span)] for span in spans}


def spell_number(code: str, span: Span) -> set[str]:
    """Return a number as the code spells it, and as the program prints it; nothing for a character."""
    if code[span[0] - 1 : span[0]] == "'":
        return set()
    spellings = {digits := code[slice(*span)], digits.replace("_", "")}
    with contextlib.suppress(ValueError):
        spellings.add(str(int(digits, 0)))
    return spellings


def _is_secret_of(name: str, value: str) -> bool:
    """Return whether a string is a secret if this name owns it."""
    if re.search(r"(?i)(?:nkeys?_?seed(?:_str)?|tokens)$", name) and classify_name(name) != "plain":
        name = SECRET if "seed" in name.lower() or len(value) >= 2 * MIN_UNIQUE else name
    if not name or not value.strip("*"):
        return False
    if classify_name(name) == "secret" and HOLE not in value:
        return is_secret(name, value)
    is_bucket_key = re.fullmatch(r"(?i)keys?\d*", name) and value.islower() and len(value) < 20
    if is_bucket_key or _WORDS.fullmatch(value):
        return False
    literal = value.replace(HOLE, "-")
    return not re.search(r"\s", value) and is_secret(
        "auth" if classify_name(name) == "secret" else name, literal
    )


class SecretSearch:
    """The secrets in some code: their `values`, and their `spans`. `texts` has all its literal text.

    By default, a literal such as `x7Gq92kd` is a secret wherever it is used, and so is any `token`. With
    `lookalikes` it is not, and neither are the values that `lookalikes` finds ordinary.
    """

    def __init__(
        self, code: str, language: str, depth: int = 0, *, lookalikes: Lookalikes | None = None
    ) -> None:
        language = "javascript" if language == "typescript" else language
        self.values: set[str] = set()
        self.spans: set[Span] = set()
        self._code, self._language, self._depth, self._lookalikes = code, language, depth, lookalikes
        by_form = lookalikes is None
        self._owners = owners = Owners(language)
        if language == "text":
            self._language, self.texts = "shell", [Text.from_span(code, 0, len(code))]
        else:
            self.texts = self._read_script() if language == "shell" else self._read_program()
        self.scalars = {span for span, _ in owners.scalars}
        for words in owners.sequences:
            self._search_command(words)
        for text in self.texts:
            self._search_inside(text)
        splits_subject = not by_form and _SPLITS_SUBJECT.search(code)
        for text, names in owners.strings:
            value, users = _SCHEME.sub("", text.value), [*owners.follow(names)]
            if splits_subject and could_be_name(value) and classify_name(value) != "secret":
                users = [name for name in users if not name.lower().endswith(("token", "tokens"))]
            users = [name for name in users if _is_secret_of(name, value)]
            if any(not (lookalikes and lookalikes.is_ordinary(name, value)) for name in users) or (
                by_form and looks_like_password(value) and "plain" not in map(classify_name, names)
            ):
                self.mark(text, len(text.spans) - len(value), len(text.spans))
        for span, names in owners.scalars:
            literal = code[slice(*span)]
            reached = owners.follow(names) if len(literal) >= MIN_DIGITS else names
            if lookalikes:
                reached = frozenset(n for n in reached if not lookalikes.is_fencing_token(n, literal))
            if literal not in ("0", "1", "*") and "secret" in map(classify_name, reached):
                self.spans.add(span)
                self.values |= spell_number(code, span)

    def replace(self, spans: Iterable[Span]) -> tuple[str, int]:
        """Return the code with a mask of the right type for each span, and their count; overlaps are one."""
        parts, position = [], 0
        for start, end in sorted(spans):
            if start >= position:
                scalar_mask = "*" if self._code[start - 1 : start] == "'" else "0"
                parts.append(
                    self._code[position:start] + (scalar_mask if (start, end) in self.scalars else MASK)
                )
            position = max(position, end)
        return "".join(parts) + self._code[position:], len(parts)

    def mark(self, text: Text, start: int, end: int) -> None:
        """Record a part of a text as a secret. A variable that is all of that part holds a secret."""
        value = "".join(text.characters[start:end])
        if value == HOLE and (
            names := re.findall(r"\w+", self._code[slice(*text.spans[start])].split(":")[0])
        ):
            self._owners.flows[names[-1]].add(SECRET)
        if _PUBLIC_NKEY.fullmatch(value):
            return
        for part in re.finditer(f"[^{HOLE}]+", value):
            if not re.search(r"\w{3}" if HOLE in value else r"\w|[^\s*.]{4}", part[0]):
                continue
            self.values.add(part[0])
            runs: list[Span] = []  # the quotes between them must stay
            for first, last in text.spans[start + part.start() : start + part.end()]:
                runs.append((runs.pop()[0] if runs and runs[-1][1] >= first else first, last))
            self.spans.update(runs)

    def _read_program(self) -> list[Text]:
        tokens, comments = split_program(self._code, self._language, (0, len(self._code)))
        self._owners.read(tokens)
        for text, names in self._owners.strings:  # which grows by the strings inside of these
            for start, end in _list_holes(text):
                if "{" in self._code[start : start + 2]:
                    inside = (self._code.index("{", start) + 1, end - 1)
                    owners = names if _SCHEME.sub("", text.value) == HOLE else NOBODY
                    self._owners.read(split_program(self._code, self._language, inside)[0], owners)
        return [*comments, *(text for text, _ in self._owners.strings)]

    def _read_script(self) -> list[Text]:
        script, strings = Script(self._code), self._owners.strings
        texts = list(script.passages)
        self._owners.sequences += script.commands
        for words in script.commands:
            for index, word in enumerate(words):
                if assignment := re.match(r"(\w+)\+?=", word.value):
                    value = Text(word.characters[assignment.end() :], word.spans[assignment.end() :])
                    strings.append((value, frozenset([assignment[1]])))
                    texts.append(value)
                elif index or not word.value.isalpha():  # not a command or a keyword
                    strings.append((word, self._find_shell_owners(words[max(0, index - 4) : index])))
                    texts.append(word)
        for text, names in [*strings, *((passage, NOBODY) for passage in script.passages)]:
            for span in _list_holes(text):
                for variable in _EXPANSION.finditer(self._code, *span):
                    if len(text.spans) == 1 and variable.start() == span[0]:
                        self._owners.flows[variable[1]] |= names
                    if variable[3]:
                        texts.append(Text.from_span(self._code, *variable.span(3)))
                        strings.append((texts[-1], frozenset([variable[1]])))
        return texts

    def _find_shell_owners(self, before: list[Text]) -> Names:
        """Return what owns the word after these: a variable that it is compared with, or its key."""
        words = [word.value for word in before]
        if words[-2:-1] == [HOLE] and words[-1] in ("=", "==", "!="):
            return frozenset(re.findall(r"^\$\{?(\w+)", self._code[slice(*before[-2].spans[0])]))
        is_key = words[-4:-2] in (["kv", "put"], ["kv", "create"], ["kv", "update"]) or words[-2:-1] == [
            "set"
        ]
        return frozenset(words[-1:]) if is_key else NOBODY

    def _search_command(self, words: list[Text]) -> None:
        """Mark the values of a command's flags. What is inside a word is left to `_search_inside`."""
        argv = [word.value or HOLE for word in words]
        if not any(word.startswith("-") for word in argv):
            return
        for index, secret in find_in_arguments(argv, by_form=self._lookalikes is None):
            word = words[index].value
            line = f"{argv[index - 1] if index else ''} {word}"
            if word.endswith(secret) and self._is_lookalike(line, len(line) - len(secret), len(line)):
                continue
            if word.endswith(secret) and (word == secret or not _is_code(word, len(word) - len(secret))):
                self.mark(words[index], len(word) - len(secret), len(word))

    def _is_lookalike(self, text: str, start: int, end: int) -> bool:
        return self._lookalikes is not None and self._lookalikes.is_ordinary_at(text, start, end)

    def _search_inside(self, text: Text) -> None:
        """Mark the secrets within a text: in a URL, JSON, a configuration, a command or other code."""
        value = text.value
        spans = [
            *find_spans(value),
            *(match.span(match.lastindex or 0) for match in _BARE_LOGIN.finditer(value)),
        ]
        for setting in _SETTING.finditer(value):
            is_prose = setting[2].isalpha() and "{" not in value and "\n" not in value.strip()
            if not is_prose and setting[2] not in ("str", "string") and _is_secret_of(setting[1], setting[2]):
                spans.append(setting.span(2))
        spans = [(start, end) for start, end in spans if not _is_code(value, start)]
        spans = [span for span in spans if not self._is_lookalike(value, *span)]
        if self._depth < _MAX_NESTING:
            if re.search(r"\s--?\w", value) and not re.search(r"\w\(|\[-", value):
                search = SecretSearch(value, "shell", self._depth + 1, lookalikes=self._lookalikes)
                spans += (span for span in search.spans if not self._is_lookalike(value, *span))
            if re.search("[\"']", value):
                language = "python" if self._language == "shell" else self._language
                spans += SecretSearch(value, language, self._depth + 1, lookalikes=self._lookalikes).spans
        for start, end in spans:
            if not re.fullmatch(r"/[\w./-]+\.\w+\]?", value[start:end]):  # a file
                self.mark(text, start, end)


def _list_holes(text: Text) -> Iterator[Span]:
    return (span for character, span in zip(text.characters, text.spans, strict=True) if character == HOLE)


def _is_code(text: str, start: int) -> bool:
    """Return whether what looks like a secret at `start` is a variable or an expression in embedded code."""
    if re.compile(r"\$(?:[{(]|[A-Z_]+\b)").match(text, start):
        return True
    is_assigned = text[max(0, start - 3) : start].rstrip().endswith(("=", ":"))
    expression = re.compile(r"""[A-Za-z_.]+(?:[,)(\[]|\s*\})|[bfr]["']""").match(text, start)
    is_in_call = text.rfind("(", 0, start) > text.rfind(")", 0, start)
    return is_assigned and expression is not None and (is_in_call or expression[0][-1] not in ",)}")
