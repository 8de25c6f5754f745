"""The work behind the pytest fixture `nats_lab`, which is imported only when a test uses it."""

from __future__ import annotations

import inspect
import re
import zlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from natslab import Lab
from natslab._util.text import available_hint, did_you_mean
from natslab.errors import NatslabError
from natslab.playback.recording import Recording
from natslab.playback.result_folder import save_result


def start_lab(item: pytest.Item) -> Lab:
    """Start a lab with the options of the test's `natslab` markers; the closest one takes precedence.

    Fails the test without a traceback if they are invalid.
    """
    options: dict[str, object] = {}
    for marker in reversed(list(item.iter_markers("natslab"))):
        options |= dict(zip(["servers"], marker.args, strict=False)) | dict(marker.kwargs)
    valid = list(inspect.signature(Lab.start).parameters)
    if unknown := [name for name in options if name not in valid]:
        hint = did_you_mean(unknown[0], valid) or available_hint(valid, len(valid))
        pytest.fail(f"The marker natslab has no option {unknown[0]!r}. {hint}", pytrace=False)
    try:
        if files := options.get("files"):
            options["files"] = [
                _find_file(item, name) for name in (files if isinstance(files, list | tuple) else [files])
            ]
        return Lab.start(**options)  # type: ignore[arg-type]
    except (NatslabError, TypeError) as e:
        problem = f"The lab for this test did not start. {e}"
    pytest.fail(problem, pytrace=False)


def _find_file(item: pytest.Item, name: Any) -> Path:
    """Return the path of a marker's file: beside the test, in pytest's root folder, or else as given."""
    candidates = (folder / name for folder in (item.path.parent, item.config.rootpath))
    return next((path for path in candidates if path.exists()), Path(name))


@dataclass(frozen=True)
class Evidence:
    """A failed test's artifacts: the lab's recording, the views of its page, and logs by file name."""

    recording: Recording
    views: list[str | tuple[str, ...]]
    logs: dict[str, str]


def collect_evidence(lab: Lab) -> Evidence:
    """Return a lab's evidence, which can still be saved once the lab has stopped."""
    lab.settle(0.3)
    logs = {f"program-{name}.log": program.log() for name, program in lab.programs.items()}
    for name, server in lab.servers.items():
        logs[f"server-{name}.log"] = "".join(f"[{entry.level}] {entry.text}\n" for entry in server.log())
    views: list[str | tuple[str, ...]] = ["sequence", "routing"]
    if lab.monitor.may_have_streams:
        views += ["stream", "acks"]
    lab.tape.retained = True
    return Evidence(Recording(lab.tape), [*views, *["topology"] * (len(lab.servers) > 1)], logs)


def discard(evidence: Evidence) -> None:
    """Delete the journal of a stopped lab's evidence."""
    evidence.recording.tape.retained = False
    evidence.recording.tape.close()


def report_failure(
    item: pytest.Item, report: pytest.TestReport, lab: Lab | Evidence, temporary: pytest.TempPathFactory
) -> None:
    """Save the lab's files, and add a section that names their folder to a failed test's report."""
    # The checksum keeps apart tests whose names differ only in what is replaced or cut off.
    readable = re.sub(r"[^\w-]+", "-", item.name, flags=re.ASCII)[:60].strip("-")
    name = f"{readable}-{zlib.crc32(item.nodeid.encode(errors='replace')):08x}"
    chosen = item.config.getoption("natslab_artifacts")
    folder = item.config.invocation_params.dir / chosen / name if chosen else temporary.getbasetemp() / name
    try:
        evidence = collect_evidence(lab) if isinstance(lab, Lab) else lab
        save_result(folder, "lab", evidence.recording, evidence.views, evidence.logs)
        text = f"The lab's recording and logs are in {folder}\nOpen {folder / 'lab.html'} in a browser."
    except (NatslabError, OSError) as e:
        text = f"The lab's files could not be saved in {folder}: {e}"
    if hasattr(report.longrepr, "addsection"):
        report.longrepr.addsection("natslab", text)  # type: ignore[union-attr]
    else:
        report.sections.append(("natslab", text))
