"""Find what each string in a program is assigned or passed to: the names that own it."""

from __future__ import annotations

import itertools
import re
from collections import defaultdict
from collections.abc import Container

from natslab._util.code_tokens import HOLE, Span, Text, Token
from natslab._util.secret_detection import classify_name

Names = frozenset[str]
NOBODY: Names = frozenset()
#: The owner of a value that is a secret by its position, and that of one which is if it looks like one.
SECRET, DOUBTFUL = "password", "credentials"

MIN_DIGITS = 4

_ASSIGNMENTS = ("=", ":=", "+=", "||=", "??=")
_COMPARISONS = ("==", "!=", "===", "!==")
_CONTINUING = (*_ASSIGNMENTS, "||", "??", "&&", "+", "?", ":", ".", "=>")
_KEYWORDS = ("var", "const", "let", "if", "else", "return", "await", "new", "in", "not", "lambda")
#: The parameters of libraries' functions, by a pattern for the name in lower case and without underscores.
_SIGNATURES = {
    r"userinfo|user(?:name)?(?:and)?pass|(?:basic|digest|proxy)auth|credentials$|^(?:login|authenticate)$"
    r"|^sasl(?:plain|scram)": ("user", SECRET),
    r"^createhmac$|^jwt\.(?:en|de)code$|^jwt\.(?:sign|verify)$": ("", SECRET),
    r"jwtandseed|jwtauthenticator": (SECRET, SECRET),
    r"(?:token|nkey|creds)authenticator|tokenhandler|from(?:raw)?seed|^secret(?:str|bytes)$|^hmac\.new$"
    r"|^hashpw$|^bcrypt\.hash|^redis\.auth$": (SECRET,),
    r"^plainauth$": ("", "user", SECRET),
}  # fmt: skip
#: Functions that return their first argument in another form.
_CONVERSION = re.compile(
    r"str|string|bytes?|bytearray|from|field|\w*(?:en|de)code\w*|atob|btoa|quote\w*|dedent"
)
#: Methods that return their argument if their receiver is empty.
_FALLBACK = re.compile(r"unwrapor(?:else)?|orelse(?:get)?|or|getorelse")
#: Functions whose first string names what they fetch.
_LOOKUP = re.compile(r"^(?:get|read|load|fetch|lookup|pop|ask|prompt|config|option|setdefault|delete)|env")
_OUTPUT = re.compile(r"print|^(?:log|debug|info|warn|error|fatal|publish|request|subscribe|replace|join)")


def _split(tokens: list[Token], separators: Container[str]) -> list[list[Token]]:
    parts: list[list[Token]] = [[]]
    for token in tokens:
        if token.word in separators:
            parts.append([])
        else:
            parts[-1].append(token)
    return parts


def _read_key(tokens: list[Token]) -> str:
    """Return the name in a single string such as "NATS_TOKEN" or "-p, --password <text>"; otherwise ""."""
    match = len(tokens) == 1 and re.fullmatch(r"(?:-\w, )?([\w./-]+)(?: [<\[].*)?", tokens[0].text.value)
    return match[1] if match else ""


def _list_keys(tokens: list[Token]) -> list[str]:
    """Return the names in the strings of an expression such as `Optional.of(getenv("TOKEN"))`."""
    return [key for token in tokens for key in (_read_key([token]), *_list_keys(token.tokens)) if key]


def _read_constant(tokens: list[Token]) -> str:
    """Return the name of a constant such as `Options.PROP_PASSWORD`; otherwise ""."""
    is_name = all(token.kind == "name" or token.word in (".", ":") for token in tokens)
    return tokens[-1].word if is_name and tokens[-1].word.isupper() else ""


def _is_long(token: Token) -> bool:
    """Return whether a token is a number with too many digits for a length or a count."""
    return token.scalar is not None and token.word[0].isdigit() and len(token.word) >= MIN_DIGITS


def _find_text(tokens: list[Token]) -> str:
    """Return the text of the first token; "" if it is no string."""
    return tokens[0].text.value if tokens else ""


def _list_format_fields(template: str) -> list[str]:
    """Return the owners of a format's arguments, if one of them is the password or token in a URL."""
    login = re.match(f"[^@]*://[^@/]*{HOLE}@", template)
    return [*[""] * (login[0].count(HOLE) - 1), SECRET] if login else []


def _find_name(tokens: list[Token]) -> str:
    """Return the last name in an expression such as `self.token`, `env["TOKEN"]` or `getenv("TOKEN")`."""
    for token in reversed(tokens):
        name = token.word if token.kind == "name" else _read_key(token.tokens[:1] or [token])
        if name and name not in ("decode", "strip", "trim"):
            return name
    return ""


class Owners:
    """The strings of a program, each with the names that own it.

    Attributes
    ----------
    strings: all but the names of imported modules.
    scalars: the places of the numbers and characters that are a value, and not a size or a count.
    flows: for each variable or function, the names that its value is assigned or passed to.
    sequences: the strings of each list and call, which may be a command line.
    """

    def __init__(self, language: str) -> None:
        self.strings: list[tuple[Text, Names]] = []
        self.scalars: list[tuple[Span, Names]] = []
        self.flows: defaultdict[str, set[str]] = defaultdict(set)
        self.sequences: list[list[Text]] = []
        self._language, self._function = language, ""
        self._parameters: dict[str, list[str]] = {}

    def read(self, tokens: list[Token], owners: Names = NOBODY) -> None:
        """Add the strings in some statements, or in an expression that `owners` own."""
        self._collect_parameters(tokens)
        for statement in self._split_statements(tokens):
            self._read_statement(statement, owners)

    def follow(self, owners: Names) -> Names:
        """Return these names, and all that their values are passed on to."""
        reached, pending = set(owners), list(owners)
        while pending:
            new = self.flows.get(pending.pop(), set()) - reached
            reached |= new
            pending += new
        return frozenset(reached)

    def _collect_parameters(self, tokens: list[Token], owner: str = "") -> None:
        """Record the parameters of the functions that the code defines. `owner` is the current class."""
        for index, token in enumerate(tokens):
            before = [
                "",
                "",
                *(t.word for t in tokens[max(0, index - 4) : index] if t.word not in ("=", "async")),
            ]
            after = tokens[index + 1].word if index + 1 < len(tokens) else ""
            if before[-1] == "class":
                owner = token.word
            is_declared = before[-2] in ("def", "fn", "func", "function") or before[-3:-1] == ["func", "("]
            if token.word == "(" and (
                is_declared
                or (self._language in ("javascript", "java", "csharp") and after in ("{", "=>", "throws"))
            ):
                names = [self._find_target(_split(each, ("=",))[0]) for each in _split(token.tokens, (",",))]
                function = owner if before[-1] in ("__init__", "constructor") else before[-1]
                self._parameters[function] = [name for name in names if name not in ("self", "cls")]
            self._collect_parameters(token.tokens, owner)

    def _split_statements(self, tokens: list[Token]) -> list[list[Token]]:
        statements: list[list[Token]] = []
        for line in filter(None, _split(tokens, ("\n",))):
            is_open = statements and statements[-1][-1].word in (*_CONTINUING, ",")
            if statements and self._language != "python" and (is_open or line[0].word in _CONTINUING):
                statements[-1] += line
            else:
                statements.append(line)
        return [part for statement in statements for part in _split(statement, (";",)) if part]

    def _find_target(self, tokens: list[Token]) -> str:
        """Return the name that a declaration or the left of an assignment names, without its type."""
        parts = _split(tokens, (":",))
        is_block = tokens and tokens[0].word in ("if", "elif", "else", "try", "except", "case", "default")
        tokens = [t for t in parts[-1 if is_block else 0] if t.word not in (*_KEYWORDS, "\n")]
        if self._language == "go" and tokens[1:] and tokens[1].word != "." and not tokens[1].tokens:
            return _find_name(tokens[:1])
        return _find_name(tokens)

    def _read_statement(self, tokens: list[Token], owners: Names) -> None:
        """Read an assignment, which may have several targets, or expressions with commas between them."""
        if tokens[0].word == "import":
            return
        for keyword, name in itertools.pairwise(tokens):
            if keyword.word in ("def", "fn", "func", "function"):
                self._function = name.word if name.kind == "name" else ""
        sides = _split(tokens, _ASSIGNMENTS)
        targets, values = self._unpack(sides[0]), self._unpack(sides[-1])
        is_unpacking = self._language != "javascript" or (sides[0] and sides[0][-1].word == "[")
        if len(sides) == 2 and len(targets) > 1 and is_unpacking:
            self._read_expression(sides[0], NOBODY)
            names = (frozenset([self._find_target(target)]) for target in targets)
            for value in values:
                self._read_expression(value, next(names, NOBODY))
        else:
            self._read_items(_split(tokens, (",",)), owners)

    @staticmethod
    def _unpack(tokens: list[Token]) -> list[list[Token]]:
        bare = [token for token in tokens if token.word not in _KEYWORDS]
        return _split(bare[0].tokens if len(bare) == 1 and bare[0].word in ("(", "[") else tokens, (",",))

    def _read_items(self, items: list[list[Token]], owners: Names) -> None:
        """Read the items of a list, a tuple or an object."""
        items = [item for item in items if item]
        self.sequences.append([item[0].text for item in items])
        is_pair = len(items) == 2 and items[1][0].kind == "string" and len(items[1]) == 1
        if is_pair and any(re.search(r"(?i)(?:auth|login|cred(?:ential)?s)$", name) for name in owners):
            self._read_item(items[0], NOBODY)
            self._read_item(items[1], frozenset([SECRET]))
            return
        key = ""
        for item in items:
            if is_pair and classify_name(key) == "secret":  # a header, or only two names
                owners |= {DOUBTFUL}
            self._read_item(item, owners, owners if is_pair else owners | {key})
            if item[0].word.lower() == "name" or _read_key(item[:1]) == "name":  # {name: "TOKEN", value: …}
                key = _read_key(item[2:])
            elif is_pair:
                key = _read_key(item)

    def _read_item(self, tokens: list[Token], owners: Names, default_owners: Names = NOBODY) -> None:
        """Read `name = value`, `name: value` or a value. `default_owners` own one named `default`."""
        *targets, value = _split(tokens, _ASSIGNMENTS)
        if (
            not targets
            and tokens[2:]
            and tokens[1].word == ":" != tokens[2].word
            and tokens[0].word not in _KEYWORDS
        ):
            targets, value = [tokens[:1]], tokens[2:]
        if targets:
            owners = frozenset(map(self._find_target, targets))
            if any(name.lower() in ("default", "defaultvalue", "fallback", "value") for name in owners):
                owners = default_owners
            elif any(re.search(r"(?i)(?:password|token|secret|api_?key)s$", name) for name in default_owners):
                owners |= {DOUBTFUL}
        for target in targets:
            self._read_expression(target, NOBODY)
        self._read_expression(value, owners)

    def _read_expression(self, tokens: list[Token], owners: Names) -> None:
        """Read operands. One is also owned by what it is compared with, or is the fallback for."""
        operators = (
            *_COMPARISONS,
            "||",
            "??",
            "or",
            "&&",
            "and",
            "?",
            ":",
            "if",
            "else",
            "in",
            "=>",
            "return",
        )
        marks = ["", *(token.word for token in tokens if token.word in operators), ""]
        operands = [[], *_split(tokens, operators), []]
        for index, (before, after) in enumerate(itertools.pairwise(marks)):
            left, operand, right = operands[index : index + 3]
            names = owners
            if before in _COMPARISONS or after in _COMPARISONS:
                other = left if before in _COMPARISONS else right
                is_value = len(operand) == 1 and (operand[0].kind == "string" or _is_long(operand[0]))
                is_type = any(token.word == "typeof" for token in other)
                names = frozenset([_find_name(other)]) if is_value and not is_type else NOBODY
            elif before in ("if", "in") or after in ("?", "in", "=>", "&&", "and"):
                names = NOBODY
            elif (
                before in ("||", "??", "or")
                and operand
                and (operand[0].kind == "string" or _is_long(operand[0]))
            ):
                names |= {_find_name(left)}
            elif before == "return":
                names |= {self._function}
            self._read_operand(operand, names)

    def _read_operand(self, tokens: list[Token], owners: Names) -> None:
        words = ["", "", "", *(token.word for token in tokens), "", ""]
        if self._language == "rust":  # there, `var` is no keyword, but reads the environment
            words = ["getenv" if word == "var" else word for word in words]
        joined: Text | None = None
        if "/" in words:  # the parts of a path
            owners = NOBODY
        for index, token in enumerate(tokens):
            receiver, dot, previous, _, following, member = words[index : index + 6]
            is_applied = index > 0 and tokens[index - 1].kind != "mark" and previous not in _KEYWORDS
            if token.kind == "string":
                if joined is None:
                    self.strings.append((joined := Text(), owners))
                joined.characters += token.text.characters
                joined.spans += token.text.spans
            elif token.word != "+":
                joined = None
            if token.scalar:
                if _is_long(token) or all(other.scalar or other.word in ("-", ".") for other in tokens):
                    self.scalars.append((token.scalar, owners))
            elif token.kind == "name" and token.word not in _KEYWORDS:
                if following not in (".", "?.", "(", "[", "{") or member in ("encode", "strip", "trim"):
                    self.flows[token.word] |= owners
                if previous == following == "+" and _find_text(tokens[index + 2 : index + 3]).startswith("@"):
                    self.flows[token.word] |= (
                        {SECRET} if any("://" in t.text.value for t in tokens) else NOBODY
                    )
            elif token.word == "(" and (fields := self._find_fields(tokens[max(0, index - 3) : index])):
                for position, argument in enumerate(filter(None, _split(token.tokens, (",",)))):
                    self._read_item(argument, frozenset(fields[position : position + 1]))
            elif token.word == "(" and dot == "." and _FALLBACK.fullmatch(previous.lower().replace("_", "")):
                self._read_expression(token.tokens, owners.union(_list_keys(tokens[:index]), [receiver]))
            elif token.word == "(" and is_applied:
                self._read_call(receiver if dot == "." else "", previous, token.tokens, owners)
            elif token.kind == "group":
                for statement in self._split_statements(token.tokens):
                    self._read_statement(statement, NOBODY if token.word == "[" and is_applied else owners)

    @staticmethod
    def _find_fields(before: list[Token]) -> list[str]:
        """Return the owners of the arguments after these tokens, if they are `"…" %` or `"…".format`."""
        words = [token.word for token in before]
        template = before[-2:] if words[-1:] == ["%"] else before if words[1:] == [".", "format"] else []
        return _list_format_fields(_find_text(template))

    def _read_call(self, receiver: str, function: str, tokens: list[Token], owners: Names) -> None:
        """Read the arguments of a call whose result `owners` own."""
        if function in ("require", "import") and len(tokens) == 1:
            return
        arguments = [each for each in _split([t for t in tokens if t.word != "\n"], (",",)) if each]
        self.sequences.append([argument[0].text for argument in arguments])
        name = function.lower().replace("_", "")
        parameters = self._find_parameters(receiver, function, len(arguments))
        if name == "sprintf":
            parameters = ["", *_list_format_fields(_find_text(tokens))]
        keys = ["" if _OUTPUT.search(name) else _read_key(argument) for argument in arguments]
        if len(arguments) == 2 and re.match("set|put|add|get", name):
            keys[0] = keys[0] or _read_constant(arguments[0])
        # As in getenv("TOKEN", "…") and flag.StringVar(&token, "t", "…", "usage").
        key_index = next((index for index, key in enumerate(keys[:2]) if key), None)
        named = frozenset(key for index, key in enumerate(keys) if index == key_index or key.startswith("--"))
        is_flag = "flag" in receiver.lower() or name.startswith("stringvar")
        is_lookup = is_flag or bool(_LOOKUP.search(name) or _LOOKUP.search(receiver))
        if is_lookup:
            named |= owners | ({_find_name(arguments[0])} if key_index else NOBODY)
        distance = 2 if name in ("stringp", "stringvarp") or function in ("option", "requiredOption") else 1
        if keys[1:] and classify_name(keys[0]) != "secret" and keys[1] in ("password", "token", "secret"):
            key_index, named = 1, named | {keys[1]}  # after the name of a section
        for index, argument in enumerate(arguments):
            names = frozenset(parameters[index : index + 1])
            if key_index is not None and index == key_index + distance and not keys[index].startswith("-"):
                names |= named
            elif index == 0 and _CONVERSION.fullmatch(name):
                names |= NOBODY if re.fullmatch(r"(?i)utf-?8|ascii|latin-?1", keys[0]) else owners
            elif index == 0 and is_lookup:
                names = NOBODY
            elif argument[0].kind == "string" and "secret" in map(classify_name, owners):
                names |= {DOUBTFUL}
            if len(argument) == 1 and argument[0].scalar and not _is_long(argument[0]):  # token_hex(16)
                continue
            self._read_item(argument, names, owners | named)

    def _find_parameters(self, receiver: str, function: str, count: int) -> list[str]:
        """Return the names of a function's parameters, as far as they are known, for `count` arguments."""
        if function in self._parameters:
            return self._parameters[function]
        name = function.lower().replace("_", "")
        if _LOOKUP.search(name) or name in ("usercredentials", "nkeyoptionfromseed"):  # they take files
            return []
        for pattern, parameters in _SIGNATURES.items():
            if re.search(pattern, name) or re.fullmatch(pattern, f"{receiver}.{name}"):
                return list(parameters)
        if (
            classify_name(re.sub("^(?:[Ww]ith|[Uu]se)", "", function)) == "secret"
        ):  # Token(…), set_password(…)
            return [*[""] * (count - 1), SECRET]
        return []
