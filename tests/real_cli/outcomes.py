"""Compares two outcomes of a line, apart from the times, ids and keys that differ in every run."""

import contextlib
import json
import re

_VARYING_TEXT = (
    (r"0001-01-01T00:00:00Z", ""),  # Go's zero time
    (r"\d{4}-\d\d-\d\dT[\d:.]+(Z|\+00:00)", "TIME"),
    (r"\d\d?:\d\d[AP]M", "CLOCK"),
    (r"\b([OAUNX]|S[OAUX])[A-Z2-7]{55,56}\b", r"\1KEY"),
    (r"(?<=^Nats-Batch-Id: ).+", "ID"),
    (r"_INBOX\.[\w.]+", "INBOX"),
    (r"\b[A-Za-z0-9]{22}\b", "NUID"),
    (r"(?<=^Message )(\d+): \w{10,100}$", r"\1: RANDOM"),
)
#: Only the presence of these fields is compared.
_VARYING_FIELDS = {"iat", "jti", "exp", "pause_remaining"}
#: A server's report includes its load and the connection that asks, so only its first levels are compared.
_REPORT_DEPTH = 2


def flatten(value, path=""):
    """Yield (path, value) for each leaf, also of JSON in a string. As in Go, empty means missing."""
    if isinstance(value, str) and value.startswith(("{", "[")):
        with contextlib.suppress(ValueError):
            value = json.loads(value)
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from flatten(bool(item) if key in _VARYING_FIELDS else item, f"{path}/{_mask(str(key))}")
    elif value := _mask(value) if isinstance(value, str) else value:
        yield path, value


def _mask(text):
    for pattern, replacement in _VARYING_TEXT:
        text = re.sub(pattern, replacement, text)
    return text


def _outline(value, depth):
    """Return the names of the fields down to `depth`, with the types of their values."""
    if isinstance(value, list) and depth == _REPORT_DEPTH:
        return [_outline(item, depth) for item in value]
    if isinstance(value, dict) and depth:
        return {key: _outline(item, depth - 1) for key, item in value.items()}
    return "number" if isinstance(value, int | float) else type(value).__name__


def _comparable(outcome):
    outcome = outcome | {"log": None}
    if " server " in outcome["line"] and outcome.get("output", "").startswith(("{", "[")):
        outcome["output"] = _outline(json.loads(outcome["output"]), _REPORT_DEPTH)
    return outcome


def find_differences(cli, natslab):
    """Return {path: (the CLI's value, natslab's value)}. None stands for a missing or empty value, or 0."""
    left, right = (dict(flatten(_comparable(outcome))) for outcome in (cli, natslab))
    pairs = {path: (left.get(path), right.get(path)) for path in left | right}
    return {path: pair for path, pair in pairs.items() if pair[0] != pair[1]}
