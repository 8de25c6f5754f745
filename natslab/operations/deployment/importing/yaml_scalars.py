"""Read unquoted YAML values as Compose does. PyYAML alone would make `NO` false, and `22:22` a number."""

from __future__ import annotations

import math
import re
from decimal import Decimal

import yaml

from natslab.operations.deployment.importing.reading import parse_go_integer

_PLAIN = "!plain"
_FLOAT = re.compile(r"[-+]?(?:\.\d++|\d++(?:\.\d*+)?)(?:[eE][-+]?\d++)?", re.ASCII)
_CONSTANTS = {
    spelling: value
    for word, value in (("true", True), ("false", False), ("null", None), ("~", None), ("", None))
    for spelling in (word, word.title(), word.upper())
}


class Loader(yaml.SafeLoader):
    """A safe loader whose unquoted values are None, booleans, integers or text."""

    yaml_implicit_resolvers = {
        "<": [("tag:yaml.org,2002:merge", re.compile("<<$"))],
        None: [(_PLAIN, re.compile(""))],
    }


def _construct_plain(loader: Loader, node: yaml.ScalarNode) -> object:
    """Return an unquoted value. A decimal number becomes the text that a container would get for it."""
    text = str(loader.construct_scalar(node))
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    digits = text.replace("_", "") if text[0] in "+-0123456789" else text
    if text != "-0" and (number := parse_go_integer(digits)) is not None:
        return number
    if _FLOAT.fullmatch(digits) and math.isfinite(float(digits)):
        shortest = Decimal(repr(float(digits))).normalize()
        exponent = shortest.adjusted()
        return f"{shortest:f}" if -4 <= exponent < 6 else f"{shortest.scaleb(-exponent):f}e{exponent:+03}"
    return text


Loader.add_constructor(_PLAIN, _construct_plain)
