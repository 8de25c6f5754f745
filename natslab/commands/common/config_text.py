"""YAML or JSON, however a program wrote it, becomes dicts, lists and values that know their text."""

from __future__ import annotations

import ast
import contextlib
import json
import re
from typing import Any

import yaml

from natslab._util.files import LimitError, load_json, load_yaml
from natslab.commands.common.config_value import Scalar
from natslab.errors import CommandError

_JSON = re.compile(r'\s*\{\s*(?:"|\})')
_PYTHON = re.compile(r"\s*\{\s*'")  # a dict as it is printed: None is nothing there, and a text in YAML
_CURLY = re.compile(r"[“„”‟]([^“„”‟]*)[“”‟]|[‘‚’‛]([^‘‚’‛]*)[’‘‛]")
_BLANK = "\N{NO-BREAK SPACE}"
#: What surrounds a text that was copied from a page or a program.
_AROUND = re.compile(r"\A(?:\s*(?:```\w*|//[^\n]*)\r?\n)+|\n```\s*\Z")


def document(text: str, what: str) -> Any:
    """What the text holds: dicts whose keys are texts, lists, texts, Scalars, True, False and None.

    Raises CommandError, where `what` is whose configuration it is, for what is neither YAML nor JSON.
    """
    text = _AROUND.sub(lambda found: "\n" * found[0].count("\n"), text.removeprefix("\ufeff"))
    if _PYTHON.match(text):
        with contextlib.suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            text = json.dumps(ast.literal_eval(text.strip()))
    problem: Exception | None = None
    if _JSON.match(text):  # tabs, and letters written as two escapes, are good JSON and bad YAML
        try:
            return load_json(text, object_pairs_hook=_once, parse_int=_number, parse_float=_number)
        except LimitError as e:
            raise _beyond_limit(e, what) from None
        except ValueError as e:
            problem = e
    try:
        found = load_yaml(text, _Loader)
    except LimitError as e:
        raise _beyond_limit(e, what) from None
    except (yaml.YAMLError, ValueError) as e:
        found, problem = None, problem or e
    if not isinstance(found, dict) and _BLANK in text:  # as web pages have them
        return document(text.replace(_BLANK, " "), what)
    if problem is not None and found is None:
        raise _unreadable(problem, what)
    return found


def _number(text: str) -> Scalar:
    value = float(text) if re.search("[.eEnN]", text) else int(text)
    return Scalar(int(value) if value == value // 1 and abs(value) < 1e300 else value, text)


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    out: dict[str, Any] = {}
    for name, value in pairs:
        if name in out:
            raise CommandError(f"{name} is there twice.", "Leave one of the two.")
        out[name] = value
    return out


class _Loader(yaml.SafeLoader):
    """Safe YAML that keeps what was written, and refuses a field given twice."""


def _mapping(loader: _Loader, node: yaml.MappingNode) -> dict[Any, Any]:
    _once([(str(key.value), None) for key, _ in node.value if key.value != "<<"])
    loader.flatten_mapping(node)
    return {_key(loader, key): loader.construct_object(value, deep=True) for key, value in node.value}


def _key(loader: _Loader, node: yaml.Node) -> str:
    return _text(loader, node) if isinstance(node, yaml.ScalarNode) else str(node.value)


def _text(loader: _Loader, node: yaml.ScalarNode) -> str:
    """A text, without the quotes that a text program made curly."""
    text = str(node.value)
    found = _CURLY.fullmatch(text) if node.style is None else None
    return text if found is None else found[1] or found[2] or ""


def _scalar(loader: _Loader, node: yaml.ScalarNode) -> Scalar:
    value = _PLAIN[node.tag](loader, node)
    return Scalar(int(value) if isinstance(value, float) and value.is_integer() else value, str(node.value))


_TAG = "tag:yaml.org,2002:"
_PLAIN = {
    f"{_TAG}int": yaml.SafeLoader.construct_yaml_int,
    f"{_TAG}float": yaml.SafeLoader.construct_yaml_float,
    f"{_TAG}bool": yaml.SafeLoader.construct_yaml_bool,
    f"{_TAG}timestamp": yaml.SafeLoader.construct_yaml_timestamp,
}
for _tag in _PLAIN:
    _Loader.add_constructor(_tag, _scalar)
_Loader.add_constructor(f"{_TAG}str", _text)
_Loader.add_constructor(f"{_TAG}map", _mapping)
_Loader.add_implicit_resolver(f"{_TAG}float", re.compile(r"[-+]?\d+[eE][-+]?\d+$"), list("-+0123456789"))


def _beyond_limit(error: LimitError, what: str) -> CommandError:
    return CommandError(
        f"The configuration of the {what} cannot be read: {error}.",
        "Write only its fields, with plain values.",
    )


def _unreadable(error: Exception, what: str) -> CommandError:
    mark = getattr(error, "problem_mark", None)
    line = mark.line + 1 if mark is not None else getattr(error, "lineno", 0)
    where = f" in line {line}" if line else ""
    problem = str(getattr(error, "problem", "") or getattr(error, "msg", "") or "")
    problem = "".join(c for c in problem if c.isprintable())
    hint = (
        f"One field a line: max_msgs: 100. Check {where.removeprefix(' in ') or 'the brackets and quotes'}."
    )
    if "alias" in problem or "anchor" in problem or "alias" in str(error):
        hint = 'A text that begins with * needs quotes: "*.orders"'
    elif "mapping values" in problem:
        hint = "A text that holds a colon and a blank needs quotes."
    elif "block end" in problem:
        hint = "JSON stands between { and }; in YAML no line ends with a comma."
    elif "tag" in problem:
        hint = "Only plain values are read: texts, numbers, lists."
    elif "\\t" in problem:
        hint = "YAML is indented with blanks, not with tabs."
    reason = f": {problem}" if problem else ""
    return CommandError(f"The configuration of the {what} is neither YAML nor JSON{where}{reason}.", hint)
