"""A notebook that repeats the sandbox's commands."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from typing import Any

from natslab.course.playground.cells import assemble_notebook, format_magic, split_command
from natslab.course.playground.console import MAX_ENTRIES, Entry

ELECTION_TIME = 12  # seconds; measured 3 to 11
_REPAIRS = ("thaw", "restart", "heal")
FAULTS = ("kill", "term", "freeze", "ldm", "cut", "hold", *_REPAIRS)
_PACING = re.compile(r"--(?:count|sleep|jitter)(=)?(?(1).*)", re.DOTALL)


def build_transcript(entries: list[Entry], servers: int) -> dict[str, Any]:
    """Return a notebook with the commands that have succeeded, in their order."""
    text = (
        "# Sandbox\n\nThese are your commands that succeeded. Run the cells in order. A command that keeps "
        "running, such as `sub`, does so in the background, and `%natslab down` stops everything."
    )
    if any(map(_is_paced, entries)):
        text += " A publisher with `--sleep` would block its cell, so its messages are sent without pauses."
    if len(entries) == MAX_ENTRIES:
        text += f" Only the latest {MAX_ENTRIES:,} commands were kept."
    start = "%load_ext natslab\n%natslab up" + f" --servers {servers}" * (servers > 1)
    sections = [(text, start), *(("", cell) for cell in _list_cells(entries, servers))]
    return assemble_notebook([*sections, ("", "%natslab view flow")])


def _is_paced(entry: Entry) -> bool:
    """Return whether an entry is a publisher that pauses between its messages, and has sent some."""
    command = entry.command
    if command is None or command.verb != "publish" or not command.values.get("sleep"):
        return False
    return entry.state != "failed" or (entry.ended or 0) - entry.started > command.values["sleep"]


def _list_cells(entries: list[Entry], servers: int) -> Iterator[str]:
    """Yield the cells. Before each, the paced publishers send what they had sent by its time."""
    sent: dict[Entry, int] = {}
    clients, is_electing, is_down = {entry.client_name for entry in entries}, False, False
    for entry in (*entries, None):
        command = entry.command if entry else None
        if entry and (command is None or (entry.state != "done" and not _is_paced(entry))):
            continue
        cells = [] if is_down else list(_catch_up(sent, entry.started if entry else time.monotonic()))
        if entry and command and _is_paced(entry):
            sent[entry] = 0
        elif command:
            cells.append(format_magic(split_command(command.raw_line)))
        for cell in cells:
            if is_electing and not cell.startswith("%natslab"):
                is_electing = False
                yield f"import time\n\ntime.sleep({ELECTION_TIME})  # for any election"
            yield cell
        if command and command.verb in FAULTS:
            if (target := command.values.get("server")) in clients:
                sent = {each: count for each, count in sent.items() if each.client_name != target}
            elif servers > 1:
                is_electing = True
            else:
                is_down = command.verb not in _REPAIRS
                sent = {each: count for each, count in sent.items() if each.state != "failed"}


def _catch_up(sent: dict[Entry, int], now: float) -> Iterator[str]:
    """Yield a command for each publisher's messages that are due by `now`, and add them to `sent`."""
    for entry, before in sent.items():
        assert entry.command is not None
        values, end = entry.command.values, min(now, entry.ended or now)
        due = int((end - entry.started) / (values["sleep"] + (values["jitter"] or 0) / 2)) + 1
        is_complete = entry.state == "done" and end == entry.ended
        sent[entry] = values["count"] if is_complete else min(values["count"], due)
        if count := sent[entry] - before:
            root, verb, *words = _remove_pacing(split_command(entry.command.raw_line))
            end_of_flags = words.index("--") if "--" in words else len(words)
            words[end_of_flags:end_of_flags] = ["--count", str(count)]
            yield format_magic([root, verb, *words])


def _remove_pacing(words: list[str]) -> Iterator[str]:
    remaining = iter(words)
    for word in remaining:
        if word == "--":
            yield from (word, *remaining)
        elif not _PACING.fullmatch(word):
            yield word
        elif "=" not in word:
            next(remaining, None)
