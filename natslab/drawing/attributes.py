"""Presentation attributes for static pictures, so that they need no style sheet.

GitHub and nbviewer remove <style> elements. The attributes are derived from stage.css, which remains the only
place that defines colours and type, and which overrides them wherever it survives, as for the dark theme.
"""

from __future__ import annotations

import pathlib
import re
from functools import cache, lru_cache
from typing import NamedTuple, TypeAlias

STATIC = pathlib.Path(__file__).parent / "static"
#: The colour variables that an element inherits, as (name, colour) pairs.
Inherited: TypeAlias = tuple[tuple[str, str], ...]

_OF_SHAPES = "fill stroke stroke-width stroke-dasharray stroke-linecap stroke-linejoin opacity fill-opacity"
# No stroke for text: without `paint-order`, which sanitisers remove too, a halo would cover the letters.
_OF_TEXT = "fill opacity font-size font-weight font-family text-anchor text-decoration"
_PROPERTIES = {"text": _OF_TEXT, "tspan": _OF_TEXT, "g": "opacity"}
_SELECTOR = re.compile(r"\.natslab (\w*)((?:\.[\w-]+)*)")
_VARIABLE = re.compile(r"var\((--[\w-]+)(?:, ([^()]*))?\)")


class _Rule(NamedTuple):
    """A rule of the style sheet whose selector is a tag, classes, or both."""

    tag: str
    classes: frozenset[str]
    declarations: dict[str, str]


@cache
def stylesheet() -> str:
    """Return the text of stage.css without comments and blank lines."""
    css = (STATIC / "stage.css").read_text(encoding="utf-8")
    return re.sub(r"\n+", "\n", re.sub(r"(?s)/\*.*?\*/", "", css)).strip()


@cache
def _read_blocks() -> list[tuple[str, dict[str, str]]]:
    """Return each selector of the style sheet with its declarations."""
    return [
        (selector.strip(), dict(re.findall(r"([\w-]+): ([^;]+);", body)))
        for selectors, body in re.findall(r"([^{}]+)\{([^{}]*)\}", stylesheet())
        for selector in selectors.split(",")
    ]


@cache
def _read_rules() -> list[_Rule]:
    """Return the rules for marks, with the one that wins a conflict last."""
    rules = [
        _Rule(match[1], frozenset(match[2].split(".")[1:]), declarations)
        for selector, declarations in _read_blocks()
        if (match := _SELECTOR.fullmatch(selector))
    ]
    return sorted(rules, key=lambda rule: (len(rule.classes), bool(rule.tag)))


@lru_cache(maxsize=4096)
def resolve(tag: str, classes: str, inherited: Inherited, theme: str) -> tuple[dict[str, str], Inherited]:
    """Return the attributes that stage.css gives an element, and the variables that its children inherit.

    Every `theme` but "dark" has the light colours. The result is cached, so it must not be modified.
    """
    names = set(classes.split())
    declared: dict[str, str] = {}
    for rule in _read_rules():
        if rule.tag in ("", tag) and rule.classes <= names:
            declared |= rule.declarations
    palette = dict(_read_blocks())[".natslab.dark" if theme == "dark" else ".natslab"]
    own = {name: _substitute(value, palette) for name, value in declared.items() if name.startswith("--")}
    variables = dict(inherited) | own
    attributes = {
        name: _substitute(declared[name], palette | variables).replace("px", "")
        for name in _PROPERTIES.get(tag, _OF_SHAPES).split()
        if name in declared
    }
    if "font-family" in attributes:  # the generic family, since every run repeats it
        attributes["font-family"] = attributes["font-family"].rpartition(" ")[2]
    return attributes, tuple(variables.items())


def _substitute(value: str, variables: dict[str, str]) -> str:
    """Return a CSS value with each var() replaced by its variable, or else by its fallback."""
    while match := _VARIABLE.search(value):
        value = value.replace(match[0], variables.get(match[1], match[2] or ""))
    return value
