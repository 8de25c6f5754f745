"""Read the options of a test's lab from its `natslab` markers, and check the port that they ask for."""

from __future__ import annotations

import inspect
from pathlib import Path
from typing import Any, TypeAlias

import pytest

from natslab import Lab
from natslab._system.sockets import is_port_in_use
from natslab._util.text import available_hint, did_you_mean

Options: TypeAlias = dict[str, Any]

XDIST_HINT = (
    "The workers of pytest-xdist cannot share a fixed port. Run without -n, or omit the port and connect "
    'to nats_url, or mark these tests with xdist_group("nats") and run with --dist loadgroup.'
)
_DEFAULTS = {name: option.default for name, option in inspect.signature(Lab.start).parameters.items()}
_DEFAULTS["allow_unconfined"] = False


def read_options(item: pytest.Item) -> Options:
    """Return the options of a test's `natslab` markers; the closest one takes precedence.

    Fails the test without a traceback if one is unknown.
    """
    options: Options = {}
    for marker in reversed(list(item.iter_markers("natslab"))):
        options |= dict(zip(["servers"], marker.args, strict=False)) | dict(marker.kwargs)
    valid = list(_DEFAULTS)
    if unknown := [name for name in options if name not in valid]:
        hint = did_you_mean(unknown[0], valid) or available_hint(valid, len(valid))
        pytest.fail(f"The marker natslab has no option {unknown[0]!r}. {hint}", pytrace=False)
    if files := options.get("files"):
        names = files if isinstance(files, list | tuple) else [files]
        options["files"] = [_find_file(item, str(name)) for name in names]
    return options


def _find_file(item: pytest.Item, name: str) -> Path:
    """Return the path of a marker's file: beside the test, in pytest's root folder, or else as given."""
    candidates = (folder / name for folder in (item.path.parent, item.config.rootpath))
    return next((path for path in candidates if path.exists()), Path(name))


def merge_options(items: list[pytest.Item]) -> Options:
    """Return the options of all these tests together. Fails the current test if two of them disagree."""
    options: Options = {}
    sources: dict[str, str] = {}
    for item in items:
        for name, value in read_options(item).items():
            first = sources.setdefault(name, item.nodeid)
            if options.setdefault(name, value) != value:
                pytest.fail(
                    f"{first} asks for {name}={options[name]!r} and {item.nodeid} for {name}={value!r}, but "
                    "both use nats_lab_session. Give them the same marker, or use nats_lab for one of them.",
                    pytrace=False,
                )
    return options


def find_unmet(wanted: Options, actual: Options) -> list[str]:
    """Return those `wanted` options that a lab started with `actual` does not have, as NAME=VALUE."""
    return [f"{name}={value!r}" for name, value in wanted.items() if (_DEFAULTS | actual)[name] != value]


def is_parallel(config: pytest.Config) -> bool:
    """Return whether this process is one of several workers of pytest-xdist."""
    return int(getattr(config, "workerinput", {}).get("workercount", 1)) > 1


def check_port(item: pytest.Item, port: int) -> None:
    """Fail the test unless it can be sure that `localhost:PORT` will lead to its own lab; 0 always will."""
    if not port:
        return
    is_grouped = item.get_closest_marker("xdist_group") and getattr(item.config.option, "loadgroup", False)
    if is_parallel(item.config) and not is_grouped:  # it would fail only now and then
        pytest.fail(f"This test needs port {port} for nats_url. {XDIST_HINT}", pytrace=False)
    # Many clients try ::1 first, and would silently test whatever listens there.
    for host in "127.0.0.1", "::1":
        if _is_in_use(host, port):
            pytest.fail(
                f"This test needs port {port} for nats_url, but it is already in use on {host}. Stop the "
                "NATS server, container or test run that has it, or omit the port and connect to nats_url.",
                pytrace=False,
            )


def _is_in_use(host: str, port: int) -> bool:
    try:
        return is_port_in_use(host, port)
    except (OverflowError, TypeError):  # `Lab.program` explains an invalid port
        return False
