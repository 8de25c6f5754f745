"""Replace `$NAME`, `${NAME}` and forms such as `${NAME:-default}` as Docker Compose does."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from natslab._util.expansion import Budget, check_nesting
from natslab.operations.deployment.importing.reading import describe_variable

_REFERENCE = re.compile(
    r"\$(?:\$|(?P<bare>[A-Za-z_]\w*+)|\{(?:(?P<braced>[A-Za-z_]\w*+)(?:\}|(?P<operator>:?[-+?])))?)", re.ASCII
)
_BRACE = re.compile(r"\{.?|[}\n]")  # Compose does not count a brace that directly follows a {


class Interpolation:
    """A text with its variables replaced. Raises LimitError if that exceeds the `budget`.

    Attributes
    ----------
    text: the result.
    unset: a phrase such as "the variable TAG" for each variable that is empty because it is not set.
    required: the same for each variable that `${NAME:?}` demands in vain, which stops Compose.
    is_malformed: whether it has a `${` that stops Compose. That stays in the text.
    """

    def __init__(self, template: str, variables: Mapping[str, str], budget: Budget) -> None:
        self._variables, self._budget = variables, budget
        self.unset: list[str] = []
        self.required: list[str] = []
        self.is_malformed = False
        budget.charge(len(template), values=0)  # reading takes time even if the result is empty
        self.text = budget.join(self._expand(template, 0))

    def _expand(self, template: str, depth: int) -> Iterator[str]:
        """Yield the pieces of the result. A default is expanded only if it is used."""
        check_nesting(depth)
        position = 0
        while match := _REFERENCE.search(template, position):
            yield template[position : match.start()]
            position = match.end()
            name, operator = match["bare"] or match["braced"], match["operator"]
            if match[0] == "$$":
                yield "$"
            elif name and not operator:
                if name not in self._variables:
                    self.unset.append(describe_variable(name, template, match.start()))
                yield self._variables.get(name, "")
            elif name and (end := self._find_closing_brace(template, position)):
                value = self._variables.get(name)
                is_set = bool(value) if operator[0] == ":" else value is not None
                if operator[-1] == ("+" if is_set else "-"):
                    yield from self._expand(template[position:end], depth + 1)
                elif operator[-1] == "?" and not is_set:
                    self.required.append(describe_variable(name, template, match.start()))
                else:
                    yield value or ""
                position = end + 1
            else:
                self.is_malformed = True
                yield match[0]
        yield template[position:]

    def _find_closing_brace(self, template: str, start: int) -> int | None:
        """Return the position of the } that ends a default: the matching one, or else the line's last."""
        unclosed, end = 1, None
        for brace in _BRACE.finditer(template, start):
            self._budget.charge(brace.end() - start)
            start = brace.end()
            unclosed += 1 if brace[0][0] == "{" else -1
            end = brace.end() - 1 if brace[0][-1] == "}" else end
            if not unclosed or brace[0] == "\n":
                return end
        self._budget.charge(len(template) - start)
        return end
