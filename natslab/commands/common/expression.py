"""Conditions, as the nats command line writes them: `state.messages > 10 && "a" in config.subjects`.

A field that is not there is the empty value of what it is compared with: servers leave empty fields out.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Mapping
from typing import Any

from natslab.errors import CommandError

Scope = Mapping[str, Any]
Part = Callable[[Scope], Any]

_TOKEN = re.compile(
    r"""\s*(?:(?P<number>\d+(?:\.\d+)?)|(?P<text>"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`)"""
    r"""|(?P<name>[A-Za-z_$]\w*)|(?P<sign>\?\?|\?\.|\|\||&&|==|!=|<=|>=|\*\*|\.\.|[-+*/%^<>!?:.,()\[\]{}\#|]))"""
)
_WORDS = {"and": "&&", "or": "||"}
#: How tightly each binds, as in that language.
_BINDS = {
    "||": 10, "&&": 15, "==": 20, "!=": 20, "<": 20, ">": 20, "<=": 20, ">=": 20, "in": 20, "matches": 20,
    "contains": 20, "startsWith": 20, "endsWith": 20, "..": 25, "+": 30, "-": 30, "*": 60, "/": 60, "%": 60,
    "**": 100, "^": 100,
}  # fmt: skip
_ORDER = {"<": operator.lt, ">": operator.gt, "<=": operator.le, ">=": operator.ge}
_COUNT: dict[str, Callable[[Any, Any], Any]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv, "%": operator.mod,
    "**": operator.pow, "^": operator.pow,
}  # fmt: skip
_MAX_LENGTH = 10_000  # characters of a condition
_MAX_DEPTH = 50  # levels of brackets, calls and prefix operators
_MAX_WORK = 1_000_000  # steps of one evaluation: numbers of ranges, and tokens of a predicate for each item
_ITEM_COST = 4  # steps that each item costs beside its predicate
_TEXT: dict[str, Callable[[str, str], bool]] = {
    "matches": lambda a, b: re.search(b, a) is not None,
    "contains": lambda a, b: b in a,
    "startsWith": str.startswith,
    "endsWith": str.endswith,
}
_PLAIN: dict[str, Callable[[Any], Any]] = {
    "len": lambda v: len(v or ()), "lower": lambda v: str(v or "").lower(),
    "upper": lambda v: str(v or "").upper(), "trim": lambda v: str(v or "").strip(),
    "int": int, "float": float,
}  # fmt: skip
_EACH: dict[str, Callable[[list[Any], list[Any]], Any]] = {
    "any": lambda _, found: any(found),
    "all": lambda _, found: all(found),
    "none": lambda _, found: not any(found),
    "one": lambda _, found: sum(map(bool, found)) == 1,
    "count": lambda _, found: sum(map(bool, found)),
    "filter": lambda values, found: [v for v, yes in zip(values, found, strict=True) if yes],
    "map": lambda _, found: found,
}
_GO = {"msgs": "messages", "consumers": "consumercount", "numsubs": "subscriptions", "subject": "subject"}
_BUDGET = "#budget"  # its key in a scope; no condition can name it
_CONSTANTS = {"true": True, "false": False, "nil": None}


def condition(text: str, names: tuple[str, ...]) -> Callable[[Scope], bool]:
    """A function that says whether the condition holds for values of these names. Raises CommandError."""
    try:
        if len(text) > _MAX_LENGTH:
            raise ValueError(f"it is longer than {_MAX_LENGTH:,} characters")
        parser = _Parser(text, names)
        found = parser.read(0)
        if parser.here:
            raise ValueError(f"{parser.here} does not belong there")
    except ValueError as e:
        raise CommandError(
            f"The condition {text[:60]!r} cannot be read: {e}.",
            f"It is about {', '.join(n for n in names if n.islower())}: {names[0]}.name contains 'x'",
        ) from None

    def holds(scope: Scope) -> bool:
        try:
            answer = found({**scope, _BUDGET: _Budget()})
        except RecursionError:
            raise CommandError(
                f"The condition {text[:60]!r} cannot be answered: it chains too many operations.",
                "Make it shorter; `x in [...]` replaces many comparisons.",
            ) from None
        except (TypeError, ValueError, ArithmeticError, re.error) as e:
            raise CommandError(
                f"The condition {text[:60]!r} cannot be answered: {e}.",
                "Look at a field's values with --json.",
            ) from None
        if not isinstance(answer, bool):
            raise CommandError(
                f"The condition {text[:60]!r} is neither true nor false.", "Compare it with a value."
            )
        return answer

    return holds


class _Budget:
    """The work that one evaluation may still do, so that nested predicates and ranges end quickly."""

    def __init__(self) -> None:
        self._left = _MAX_WORK

    def spend(self, steps: int) -> None:
        """Account for `steps` before they are done. Raises ValueError when they are too many."""
        self._left -= max(0, steps)
        if self._left < 0:
            raise ValueError("its ranges and lists are too long")


class _Parser:
    def __init__(self, text: str, names: tuple[str, ...]) -> None:
        self.names = names
        self.tokens: list[tuple[str, str]] = []
        self.depth = 0
        self.predicates = 0  # that enclose the current token
        at, end = 0, len(text.rstrip())
        while at < end:
            found = _TOKEN.match(text, at)
            if found is None:
                raise ValueError(f"{text[at:].strip()[0]!r} means nothing")
            kind = found.lastgroup or ""
            word = found[kind]
            self.tokens.append(("sign", _WORDS[word]) if word in _WORDS else (kind, word))
            at = found.end()
        self.tokens.reverse()

    @property
    def here(self) -> str:
        return (
            self.tokens[-1][1]
            if self.tokens and self.tokens[-1][0] != "text"
            else "a text"
            if self.tokens
            else ""
        )

    def take(self, sign: str) -> bool:
        """Whether that comes next; then it is passed."""
        if self.tokens and self.tokens[-1][1] == sign and self.tokens[-1][0] != "text":
            self.tokens.pop()
            return True
        return False

    def need(self, sign: str) -> None:
        if not self.take(sign):
            raise ValueError(
                f"there is no {sign} before {self.here}" if self.here else f"{sign} is missing at its end"
            )

    def read(self, least: int) -> Part:
        """What follows, up to an operator that binds less."""
        self.depth += 1
        if self.depth > _MAX_DEPTH:
            raise ValueError(f"it is nested more than {_MAX_DEPTH} levels deep")
        part = self.operations(least)
        self.depth -= 1
        return part

    def operations(self, least: int) -> Part:
        left = self.one()
        while self.tokens:
            negated = self.here == "not" and len(self.tokens) > 1 and self.tokens[-2][1] in ("in", *_TEXT)
            sign = self.tokens[-2][1] if negated else self.here
            if sign not in _BINDS or _BINDS[sign] < least:
                break
            del self.tokens[-2 if negated else -1 :]
            left = _joined(sign, left, self.read(_BINDS[sign] + 1))
            if negated:
                left = _not(left)
        if least == 0 and self.take("?"):
            yes = self.read(0)
            self.need(":")
            no, asked = self.read(0), left
            return lambda scope: yes(scope) if asked(scope) else no(scope)
        return left

    def one(self) -> Part:
        """One value, with the fields that are taken of it."""
        if self.take("!") or self.take("not"):
            return _not(self.read(50))
        if self.take("-"):
            number = self.read(90)
            return lambda scope: -number(scope)
        found = self.value()
        while self.tokens:
            if self.take(".") or self.take("?."):
                found = self.field_of(found)
            elif self.take("["):
                found = _field(found, self.read(0))
                self.need("]")
            else:
                break
        return found

    def field_of(self, owner: Part) -> Part:
        """Read the name after a dot."""
        if not self.tokens or self.tokens[-1][0] != "name":
            raise ValueError("a dot must be followed by the name of a field")
        name = self.tokens.pop()[1]
        return _field(owner, lambda _: name)

    def value(self) -> Part:
        if not self.tokens:
            raise ValueError("something is missing at its end")
        kind, word = self.tokens.pop()
        if kind == "number":
            number = float(word) if "." in word else int(word)
            return lambda _: number
        if kind == "text":
            text = word[1:-1] if word[0] == "`" else re.sub(r"\\(.)", _escaped, word[1:-1])
            return lambda _: text
        if word == "(":
            inner = self.read(0)
            self.need(")")
            return inner
        if word == "[":
            items: list[Part] = []
            while not self.take("]"):
                items.append(self.read(0))
                if not self.take(","):
                    self.need("]")
                    break
            return lambda scope: [item(scope) for item in items]
        if word in ("#", "."):  # the current item of a predicate, or a field of it
            if not self.predicates:
                what = "a leading dot" if word == "." else "#"
                raise ValueError(f"{what} is only for the items inside any(), all() and the like")
            item = operator.itemgetter("#")
            return self.field_of(item) if word == "." else item
        if kind == "name" and self.here == "(":
            return self.call(word)
        if word in _CONSTANTS:
            return lambda _: _CONSTANTS[word]
        if word in self.names:
            return lambda scope: scope.get(word)
        raise ValueError(f"there is no {word}")

    def call(self, name: str) -> Part:
        self.need("(")
        values = self.read(0)
        if name in _PLAIN:
            self.need(")")
            return lambda scope: _PLAIN[name](values(scope))
        if name not in _EACH:
            raise ValueError(f"there is no function {name}")
        self.need(",")
        braces = self.take("{")
        self.predicates += 1
        before = len(self.tokens)
        test = self.read(0)
        cost = before - len(self.tokens) + _ITEM_COST
        self.predicates -= 1
        if braces:
            self.need("}")
        self.need(")")

        def each(scope: Scope) -> Any:
            many = list(values(scope) or [])
            scope[_BUDGET].spend(len(many) * cost)
            return _EACH[name](many, [test({**scope, "#": one}) for one in many])

        return each


def _not(part: Part) -> Part:
    return lambda scope: not part(scope)


def _escaped(found: re.Match[str]) -> str:
    return {"n": "\n", "t": "\t"}.get(found[1], found[1])


def _joined(sign: str, left: Part, right: Part) -> Part:
    if sign == "&&":
        return lambda scope: bool(left(scope)) and bool(right(scope))
    if sign == "||":
        return lambda scope: bool(left(scope)) or bool(right(scope))

    def both(scope: Scope) -> Any:
        a, b = left(scope), right(scope)
        # Operators copy or search texts and lists, which predicates can make large.
        scope[_BUDGET].spend(sum(len(side) for side in (a, b) if isinstance(side, (str, list))) // 100)
        if sign == "in":
            return a in (b or ())
        if sign in _TEXT:
            return _TEXT[sign](str(a or ""), str(b))
        if a is None and b is not None:
            a = type(b)()
        elif b is None and a is not None and sign not in ("==", "!="):
            b = type(a)()
        if sign in ("==", "!="):
            return (a == b) is (sign == "==")
        if sign in _ORDER:
            return _ORDER[sign](a, b)
        if sign == "..":
            scope[_BUDGET].spend(b - a)
            return range(a, b + 1)
        return _counted(sign, a, b)

    return both


def _counted(sign: str, a: Any, b: Any) -> Any:
    if sign == "+" and isinstance(a, str) and isinstance(b, str):
        return a + b
    if not isinstance(a, (int, float)) or not isinstance(b, (int, float)):
        raise TypeError(f"{sign} is for numbers")
    if sign in ("**", "^"):  # as that language has it, which also keeps the number short
        a, b = float(a), float(b)
    result = _COUNT[sign](a, b)
    if isinstance(result, int) and result.bit_length() > 1024:
        raise ValueError("a number is too large")
    return result


def _field(of: Part, name: Part) -> Part:
    def get(scope: Scope) -> Any:
        thing, key = of(scope), name(scope)
        if isinstance(thing, list) and isinstance(key, int):
            return thing[key] if -len(thing) <= key < len(thing) else None
        if not isinstance(thing, Mapping):
            return None
        if key in thing or not isinstance(key, str) or not key[:1].isupper():
            return thing.get(key)
        plain = key.lower()  # as the server's program calls it: FirstSeq is first_seq
        plain = _GO.get(plain, plain)
        return next((v for k, v in thing.items() if k.replace("_", "").lower() == plain), None)

    return get
