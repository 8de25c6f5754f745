"""Find sleeps and short timers in a test's source, and in the functions of its file that it uses.

This is a text search, so it misses a duration that is computed or passed by position.
"""

import ast
import functools
import re

SHORT = 2.0  # seconds
_FLAG = re.compile(r"--[a-z-]+[ =](?P<number>\d+(?:\.\d+)?)(?P<unit>ms|s)\b")
_SETTING = re.compile(
    r"(?:timeout|wait|ttl|max_age|expires|heartbeat|interval|threshold|delay|window)['\"]?(?:=|: )"
    r"['\"]?(?P<number>\d+(?:\.\d+)?)(?P<unit>ms|s|)(?![\w.]| \*)"
)


@functools.lru_cache(maxsize=1)
def _functions(path):
    """The functions and methods of a file, by name."""
    body = ast.parse(path.read_bytes()).body
    body += [member for node in body if isinstance(node, ast.ClassDef) for member in node.body]
    return {node.name: node for node in body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)}


@functools.lru_cache(maxsize=1)
def _used_functions(path, name):
    """The function `name`, and those of its file that it calls or requests, directly or not."""
    functions = _functions(path)
    used = [functions[name]] if name in functions else []
    for function in used:
        for node in ast.walk(function):
            name = node.arg if isinstance(node, ast.arg) else getattr(node, "id", None)
            if name in functions and functions[name] not in used:
                used.append(functions[name])
    return used


def _sleeps(node):
    if isinstance(node, ast.While):  # it polls for a condition
        return
    if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "sleep":
        call = ast.unparse(node)
        if not call.endswith("(0)"):
            yield call
    for child in ast.iter_child_nodes(node):
        yield from _sleeps(child)


@functools.cache
def find_sleep(path, name):
    """Return the source of a fixed pause in the test, or None."""
    if b"sleep(" not in path.read_bytes():
        return None
    return next((call for function in _used_functions(path, name) for call in _sleeps(function)), None)


@functools.cache
def find_short_timer(path, name):
    """Return the source of a flag or setting of at most SHORT seconds in the test, or None."""
    source = "\n".join(map(ast.unparse, _used_functions(path, name)))
    for match in (*_FLAG.finditer(source), *_SETTING.finditer(source)):
        number = float(match["number"])
        # JetStream's JSON has nanoseconds.
        seconds = number / (1e3 if match["unit"] == "ms" else 1e9 if number >= 1e6 else 1)
        if 0 < seconds <= SHORT:
            return match[0]
    return None
