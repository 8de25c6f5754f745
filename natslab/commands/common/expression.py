"""Evaluate the nats CLI's filter expressions, such as `state.messages > 10 && "a" in config.subjects`.

A missing field counts as the empty value of the other operand's type, because servers omit empty fields.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Mapping
from typing import Any

from natslab._util.go_regex import compile_go_regex
from natslab.errors import CommandError

Scope = Mapping[str, Any]
Evaluator = Callable[[Scope], Any]

_TOKEN = re.compile(
    r"""\s*(?:(?P<number>\d+(?:\.\d+)?)|(?P<text>"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`)"""
    r"""|(?P<name>[A-Za-z_$]\w*)|(?P<sign>\?\?|\?\.|\|\||&&|==|!=|<=|>=|\*\*|\.\.|[-+*/%^<>!?:.,()\[\]{}\#|]))"""
)
_OPERATOR_ALIASES = {"and": "&&", "or": "||"}
#: Operator precedence, as in the CLI's expr language.
_PRECEDENCE = {
    "||": 10, "&&": 15, "==": 20, "!=": 20, "<": 20, ">": 20, "<=": 20, ">=": 20, "in": 20, "matches": 20,
    "contains": 20, "startsWith": 20, "endsWith": 20, "..": 25, "+": 30, "-": 30, "*": 60, "/": 60, "%": 60,
    "**": 100, "^": 100,
}  # fmt: skip
_COMPARISONS = {"<": operator.lt, ">": operator.gt, "<=": operator.le, ">=": operator.ge}
_ARITHMETIC: dict[str, Callable[[Any, Any], Any]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv, "%": operator.mod,
    "**": operator.pow, "^": operator.pow,
}  # fmt: skip
_MAX_LENGTH = 10_000  # characters of a condition
_MAX_DEPTH = 50  # levels of brackets, calls and prefix operators
_MAX_WORK = 1_000_000  # steps of one evaluation: numbers of ranges, and tokens of a predicate for each item
_ITEM_COST = 4  # steps that each item costs beside its predicate
_STRING_OPERATORS: dict[str, Callable[[str, str], bool]] = {
    "matches": lambda a, b: compile_go_regex(b).search(a),
    "contains": lambda a, b: b in a,
    "startsWith": str.startswith,
    "endsWith": str.endswith,
}
_FUNCTIONS: dict[str, Callable[[Any], Any]] = {
    "len": lambda v: len(v or ()), "lower": lambda v: str(v or "").lower(),
    "upper": lambda v: str(v or "").upper(), "trim": lambda v: str(v or "").strip(),
    "int": int, "float": float,
}  # fmt: skip
_LIST_FUNCTIONS: dict[str, Callable[[list[Any], list[Any]], Any]] = {
    "any": lambda _, results: any(results),
    "all": lambda _, results: all(results),
    "none": lambda _, results: not any(results),
    "one": lambda _, results: sum(map(bool, results)) == 1,
    "count": lambda _, results: sum(map(bool, results)),
    "filter": lambda values, results: [v for v, keep in zip(values, results, strict=True) if keep],
    "map": lambda _, results: results,
}
_GO_FIELD_NAMES = {
    "msgs": "messages",
    "consumers": "consumercount",
    "numsubs": "subscriptions",
    "subject": "subject",
}
_BUDGET = "#budget"  # its key in a scope; no condition can name it
_CONSTANTS = {"true": True, "false": False, "nil": None}


def compile_condition(text: str, names: tuple[str, ...]) -> Callable[[Scope], bool]:
    """Compile a condition on the variables `names` into a function from their values to a bool.

    Raises CommandError for invalid syntax; the function raises it if evaluation fails.
    """
    try:
        if len(text) > _MAX_LENGTH:
            raise ValueError(f"it is longer than {_MAX_LENGTH:,} characters")
        parser = _Parser(text, names)
        evaluate = parser.parse_expression(0)
        if parser.next_token:
            raise ValueError(f"{parser.next_token} was not expected at this position")
    except ValueError as e:
        raise CommandError(
            f"The condition {text[:60]!r} cannot be parsed: {e}.",
            f"The available variables are: {', '.join(n for n in names if n.islower())}. For example: "
            f"{names[0]}.name contains 'x'",
        ) from None

    def holds(scope: Scope) -> bool:
        """Evaluate the condition for `scope`. Raises CommandError if that fails or the result is no bool."""
        try:
            result = evaluate({**scope, _BUDGET: _Budget()})
        except RecursionError:
            raise CommandError(
                f"The condition {text[:60]!r} cannot be evaluated: it chains too many operations.",
                "Simplify the condition. For example, a single `x in [...]` test can replace many "
                "comparisons.",
            ) from None
        except (TypeError, ValueError, ArithmeticError) as e:
            raise CommandError(
                f"The condition {text[:60]!r} cannot be evaluated: {e}.",
                "Use --json to see the values of the fields.",
            ) from None
        if not isinstance(result, bool):
            raise CommandError(
                f"The condition {text[:60]!r} does not evaluate to true or false.",
                "Use a comparison operator, such as == or >.",
            )
        return result

    return holds


class _Budget:
    """The steps that one evaluation has left, so that nested predicates and ranges end quickly."""

    def __init__(self) -> None:
        self._left = _MAX_WORK

    def spend(self, steps: int) -> None:
        """Deduct `steps` before they are taken. Raises ValueError if that exceeds the budget."""
        self._left -= max(0, steps)
        if self._left < 0:
            raise ValueError("its ranges and lists are too long")


class _Parser:
    """A precedence-climbing parser that compiles an expression to nested functions of a scope.

    `tokens` holds the unread (kind, text) pairs in reverse order. Syntax errors raise ValueError.
    """

    def __init__(self, text: str, names: tuple[str, ...]) -> None:
        self.names = names
        self.tokens: list[tuple[str, str]] = []
        self.depth = 0
        self.predicates = 0  # how many enclose the current token
        offset, end = 0, len(text.rstrip())
        while offset < end:
            match = _TOKEN.match(text, offset)
            if match is None:
                raise ValueError(f"{text[offset:].strip()[0]!r} is not a valid character here")
            kind = match.lastgroup or ""
            token = match[kind]
            self.tokens.append(
                ("sign", _OPERATOR_ALIASES[token]) if token in _OPERATOR_ALIASES else (kind, token)
            )
            offset = match.end()
        self.tokens.reverse()

    @property
    def next_token(self) -> str:
        """The next token's text, without consuming it: "a string" for a string literal, "" at the end."""
        return (
            self.tokens[-1][1]
            if self.tokens and self.tokens[-1][0] != "text"
            else "a string"
            if self.tokens
            else ""
        )

    def accept(self, symbol: str) -> bool:
        """Consume the next token and return True if it is `symbol`; otherwise return False."""
        if self.tokens and self.tokens[-1][1] == symbol and self.tokens[-1][0] != "text":
            self.tokens.pop()
            return True
        return False

    def expect(self, symbol: str) -> None:
        """Consume the next token, which must be `symbol`. Raises ValueError if it is not."""
        if not self.accept(symbol):
            raise ValueError(
                f"{symbol} is missing before {self.next_token}"
                if self.next_token
                else f"{symbol} is missing at the end"
            )

    def parse_expression(self, min_precedence: int) -> Evaluator:
        """Parse up to an operator below `min_precedence`, and return the evaluator. Limits the nesting."""
        self.depth += 1
        if self.depth > _MAX_DEPTH:
            raise ValueError(f"it is nested more than {_MAX_DEPTH} levels deep")
        evaluator = self.parse_operators(min_precedence)
        self.depth -= 1
        return evaluator

    def parse_operators(self, min_precedence: int) -> Evaluator:
        """Parse operands joined by operators of at least `min_precedence`, and return the evaluator.

        At precedence 0 this includes a trailing `? :`.
        """
        left = self.parse_operand()
        while self.tokens:
            negated = (
                self.next_token == "not"
                and len(self.tokens) > 1
                and self.tokens[-2][1] in ("in", *_STRING_OPERATORS)
            )
            op = self.tokens[-2][1] if negated else self.next_token
            if op not in _PRECEDENCE or _PRECEDENCE[op] < min_precedence:
                break
            del self.tokens[-2 if negated else -1 :]
            left = _compile_binary(op, left, self.parse_expression(_PRECEDENCE[op] + 1))
            if negated:
                left = _negate(left)
        if min_precedence == 0 and self.accept("?"):
            if_true = self.parse_expression(0)
            self.expect(":")
            if_false, test = self.parse_expression(0), left
            return lambda scope: if_true(scope) if test(scope) else if_false(scope)
        return left

    def parse_operand(self) -> Evaluator:
        """Parse one operand with its prefix operators, fields and indexes, and return its evaluator."""
        if self.accept("!") or self.accept("not"):
            return _negate(self.parse_expression(50))
        if self.accept("-"):
            number = self.parse_expression(90)
            return lambda scope: -number(scope)
        operand = self.parse_primary()
        while self.tokens:
            if self.accept(".") or self.accept("?."):
                operand = self.parse_field(operand)
            elif self.accept("["):
                operand = _compile_lookup(operand, self.parse_expression(0))
                self.expect("]")
            else:
                break
        return operand

    def parse_field(self, owner: Evaluator) -> Evaluator:
        """Consume the name after a dot, and return an evaluator for that field of `owner`.

        Raises ValueError if no name follows.
        """
        if not self.tokens or self.tokens[-1][0] != "name":
            raise ValueError("a dot must be followed by the name of a field")
        name = self.tokens.pop()[1]
        return _compile_lookup(owner, lambda _: name)

    def parse_primary(self) -> Evaluator:
        """Parse a literal, list, parenthesis, call, variable or predicate item, and return its evaluator."""
        if not self.tokens:
            raise ValueError("it ends unexpectedly")
        kind, token = self.tokens.pop()
        if kind == "number":
            number = float(token) if "." in token else int(token)
            return lambda _: number
        if kind == "text":
            text = token[1:-1] if token[0] == "`" else re.sub(r"\\(.)", _unescape, token[1:-1])
            return lambda _: text
        if token == "(":
            inner = self.parse_expression(0)
            self.expect(")")
            return inner
        if token == "[":
            items: list[Evaluator] = []
            while not self.accept("]"):
                items.append(self.parse_expression(0))
                if not self.accept(","):
                    self.expect("]")
                    break
            return lambda scope: [item(scope) for item in items]
        if token in ("#", "."):  # the current item of a predicate, or a field of it
            if not self.predicates:
                symbol = "a leading dot" if token == "." else "#"
                raise ValueError(f"{symbol} can only be used inside functions such as any() and all()")
            item = operator.itemgetter("#")
            return self.parse_field(item) if token == "." else item
        if kind == "name" and self.next_token == "(":
            return self.parse_call(token)
        if token in _CONSTANTS:
            return lambda _: _CONSTANTS[token]
        if token in self.names:
            return lambda scope: scope.get(token)
        raise ValueError(f"{token} is not a known variable or value")

    def parse_call(self, name: str) -> Evaluator:
        """Parse the arguments of the function `name`, and return an evaluator for the call."""
        self.expect("(")
        argument = self.parse_expression(0)
        if name in _FUNCTIONS:
            self.expect(")")
            return lambda scope: _FUNCTIONS[name](argument(scope))
        if name not in _LIST_FUNCTIONS:
            raise ValueError(f"{name} is not a known function")
        self.expect(",")
        braces = self.accept("{")
        self.predicates += 1
        before = len(self.tokens)
        predicate = self.parse_expression(0)
        cost = before - len(self.tokens) + _ITEM_COST
        self.predicates -= 1
        if braces:
            self.expect("}")
        self.expect(")")

        def evaluate(scope: Scope) -> Any:
            """Apply the predicate to each item, charge the budget, and return the function's result."""
            items = list(argument(scope) or [])
            scope[_BUDGET].spend(len(items) * cost)
            return _LIST_FUNCTIONS[name](items, [predicate({**scope, "#": item}) for item in items])

        return evaluate


def _negate(operand: Evaluator) -> Evaluator:
    """Return an evaluator for the logical negation of `operand`."""
    return lambda scope: not operand(scope)


def _unescape(match: re.Match[str]) -> str:
    """Return the character that a matched backslash escape stands for: newline, tab, or itself."""
    return {"n": "\n", "t": "\t"}.get(match[1], match[1])


def _compile_binary(op: str, left: Evaluator, right: Evaluator) -> Evaluator:
    """Return an evaluator for `left op right`. `&&` and `||` short-circuit."""
    if op == "&&":
        return lambda scope: bool(left(scope)) and bool(right(scope))
    if op == "||":
        return lambda scope: bool(left(scope)) or bool(right(scope))

    def evaluate(scope: Scope) -> Any:
        """Evaluate both operands and return the operator's result; a missing value counts as empty.

        Long strings, long lists and ranges are charged to the scope's budget, which may raise ValueError.
        """
        a, b = left(scope), right(scope)
        # Operators copy or search texts and lists, which predicates can make large.
        scope[_BUDGET].spend(sum(len(side) for side in (a, b) if isinstance(side, (str, list))) // 100)
        if op == "in":
            return a in (b or ())
        if op in _STRING_OPERATORS:
            return _STRING_OPERATORS[op](str(a or ""), str(b))
        if a is None and b is not None:
            a = type(b)()
        elif b is None and a is not None and op not in ("==", "!="):
            b = type(a)()
        if op in ("==", "!="):
            return (a == b) is (op == "==")
        if op in _COMPARISONS:
            return _COMPARISONS[op](a, b)
        if op == "..":
            scope[_BUDGET].spend(b - a)
            return range(a, b + 1)
        return _calculate(op, a, b)

    return evaluate


def _calculate(op: str, a: Any, b: Any) -> Any:
    """Return the result of an arithmetic operator; `+` also joins strings.

    Raises TypeError for other operands, and ValueError for an integer above 1024 bits.
    """
    if op == "+" and isinstance(a, str) and isinstance(b, str):
        return a + b
    if not isinstance(a, (int, float)) or not isinstance(b, (int, float)):
        raise TypeError(f"{op} only works on numbers")
    if op in ("**", "^"):  # expr returns a float, which also bounds the size
        a, b = float(a), float(b)
    result = _ARITHMETIC[op](a, b)
    if isinstance(result, int) and result.bit_length() > 1024:
        raise ValueError("a number is too large")
    return result


def _compile_lookup(owner: Evaluator, name: Evaluator) -> Evaluator:
    """Return an evaluator for `owner[name]`, which gives None if the key or index is missing."""

    def evaluate(scope: Scope) -> Any:
        """Return the list item or mapping field, or None. A capitalised key also matches as a Go name."""
        container, key = owner(scope), name(scope)
        if isinstance(container, list) and isinstance(key, int):
            return container[key] if -len(container) <= key < len(container) else None
        if not isinstance(container, Mapping):
            return None
        if key in container or not isinstance(key, str) or not key[:1].isupper():
            return container.get(key)
        normalized = key.lower()  # a Go field name: FirstSeq means first_seq
        normalized = _GO_FIELD_NAMES.get(normalized, normalized)
        return next((v for k, v in container.items() if k.replace("_", "").lower() == normalized), None)

    return evaluate
