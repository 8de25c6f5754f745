"""Compares two outcomes of a line, apart from the ids and keys that differ in every run.

Times are compared as whole hours from the end of the run.
"""

import contextlib
import json
import re
from datetime import datetime

#: Stands for a whole JSON object, of which the other tool has nothing.
OBJECT = "an object"
_VARYING_TEXT = (
    (r"0001-01-01T00:00:00Z", ""),  # Go's zero time
    (r"\d\d?:\d\d[AP]M", "CLOCK"),
    (r"\b([OAUNX]|S[OAUX])[A-Z2-7]{55,56}\b", r"\1KEY"),
    (r"eyJ[\w-]+\.[\w-]+\.[\w-]+", "JWT"),
    (r"(?<=^Nats-Batch-Id: ).+", "ID"),
    (r"_INBOX\.[\w.]+", "INBOX"),
    (r"(?<=^Message )(\d+): \w{10,100}$", r"\1: RANDOM"),
    (r"\b[A-Za-z0-9]{22}\b", "NUID"),  # last, because random text can also have this length
)
_TIME = r"\d{4}-\d\d-\d\dT[\d:.]+(Z|\+00:00)"
_HOUR = 3600
#: Only the presence of these fields is compared.
_VARYING_FIELDS = {"iat", "jti", "pause_remaining"}
#: A server's report includes its load and the connection that asks, so only its first levels are compared.
_REPORT_DEPTH = 2


def flatten(value, now, path=""):
    """Yield (path, value) for each leaf, also of JSON in a string. As in Go, empty means missing."""
    if isinstance(value, str) and value.startswith(("{", "[")):
        with contextlib.suppress(ValueError):
            value = json.loads(value)
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if key in _VARYING_FIELDS:
                item = bool(item)
            elif key == "exp" and item:
                item = _describe_time(item, now)
            yield from flatten(item, now, f"{path}/{_mask(str(key), now)}")
    elif value := _mask(value, now) if isinstance(value, str) else value:
        yield path, value


def _describe_time(seconds, now):
    return f"NOW{round((seconds - now) / _HOUR):+}h"


def _mask(text, now):
    for pattern, replacement in _VARYING_TEXT:
        text = re.sub(pattern, replacement, text)
    return re.sub(_TIME, lambda time: _describe_time(datetime.fromisoformat(time[0]).timestamp(), now), text)


def _outline(value, depth):
    """Return the names of the fields down to `depth`, with the types of their values."""
    if isinstance(value, list) and depth == _REPORT_DEPTH:
        return [_outline(item, depth) for item in value]
    if isinstance(value, dict) and depth:
        return {key: _outline(item, depth - 1) for key, item in value.items()}
    return "number" if isinstance(value, int | float) else type(value).__name__


def _comparable(outcome):
    outcome = outcome | {"log": None, "now": None}
    if " server " in outcome["line"] and outcome.get("output", "").startswith(("{", "[")):
        outcome["output"] = _outline(json.loads(outcome["output"]), _REPORT_DEPTH)
    return outcome


def find_differences(cli, natslab, objects=()):
    """Return {path: (the CLI's value, natslab's value)}. None stands for a missing or empty value, or 0.

    At the paths in `objects`, only the presence of an object is compared.
    """

    def read_values(outcome):
        for path, value in flatten(_comparable(outcome), outcome["now"]):
            parents = (parent for parent in objects if path.startswith(f"{parent}/"))
            yield next(((parent, OBJECT) for parent in parents), (path, value))

    left, right = dict(read_values(cli)), dict(read_values(natslab))
    pairs = {path: (left.get(path), right.get(path)) for path in left | right}
    return {path: pair for path, pair in pairs.items() if pair[0] != pair[1]}
