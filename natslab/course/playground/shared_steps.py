"""The steps of a link that shares a sandbox: write them from its entries, and run them in another.

A step is a typed line, `sleep SECONDS`, or `cancel LINE`, which presses Stop on an earlier line. As in a
shell, the next step does not wait for a line that ends with ` &`.
"""

from __future__ import annotations

import itertools
import math
import re
import threading
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from natslab._util.escaping import one_line, shell_word
from natslab.course.playground.cells import split_command
from natslab.course.playground.console import Console, Entry
from natslab.course.playground.panel import Step
from natslab.course.playground.transcript import FAULTS
from natslab.runtime.lab import Lab

MAX_SLEEP = 35  # seconds; a little more than the default ack wait
BEAT = 0.8  # seconds after each command, in which the viewer can follow it
MAX_OUTPUT = 1500  # characters

_BACKGROUND, _CANCEL = " &", "cancel "
_TIMED_VERBS = (*FAULTS, "consumer next", "consumer pause")
#: The headers and flags that set a timer, although they are not parsed as durations.
_TIMER = re.compile(r"\bNats-(?:TTL|Schedule)\b| --(?:schedule|pause)\b", re.IGNORECASE)
_SLEEP = re.compile(r"sleep ([0-9]{1,9}(?:\.[0-9]{1,9})?)")


class _Event(NamedTuple):
    """A step of the author's, with `time.monotonic` values."""

    began: float
    ended: float
    line: str
    makes_time_matter: bool


def _list_events(entries: Sequence[Entry]) -> Iterator[_Event]:
    for entry, command in ((each, each.command) for each in entries if each.command):
        words, line = split_command(command.raw_line), command.raw_line
        if line.endswith("&"):
            line = " ".join([*map(shell_word, words[:-1]), "'" + words[-1].replace("'", "'\\''") + "'"])
        ended = (entry.ended or math.inf) if entry.is_typed else entry.started
        is_cancelled = entry.state == "stopped" and entry.interrupter.is_interrupted
        has_duration = command.has_duration or _TIMER.search(line) is not None
        is_timed = has_duration or command.verb in _TIMED_VERBS or entry.job is not None
        yield _Event(entry.started, math.inf if is_cancelled else ended, line, is_timed)
        if is_cancelled:
            yield _Event(ended, ended, _CANCEL + line, False)


def write_steps(entries: Sequence[Entry]) -> Iterator[str]:
    """Yield the steps that repeat the commands which have run. A failure may be what the link is about.

    The author's pauses are kept from the first step on after which time can change a result: a fault, a
    delivery that may wait for its ack, a duration such as a maximum age, or a command that keeps running.
    """
    events, time_matters = sorted(_list_events(entries), key=lambda event: event.began), False
    for event, following in itertools.zip_longest(events, events[1:]):
        until = following.began if following else time.monotonic()
        is_background = event.ended > until
        yield event.line + _BACKGROUND * is_background
        time_matters = time_matters or is_background or event.makes_time_matter
        pause = min(MAX_SLEEP, round(until - (event.began if is_background else event.ended) - BEAT, 1))
        if following and time_matters and pause > 0:
            yield f"sleep {pause:g}"


class Replay:
    """Runs untrusted steps in the background, until they end or the lab stops."""

    def __init__(self, lines: Sequence[str], console: Console, lab: Lab) -> None:
        self._lines, self._console, self._lab = lines, console, lab
        self._begun: list[Entry | Step] = []
        threading.Thread(target=self._run, name="natslab link", daemon=True).start()

    def _run(self) -> None:
        for line in self._lines:
            if not self._lab.running:
                return
            if sleep := _SLEEP.fullmatch(line.strip()):
                self._sleep(line, float(sleep[1]))
                continue
            if line.startswith(_CANCEL):
                self._cancel(line)
            else:
                typed = line.removesuffix(_BACKGROUND)
                entry = self._console.submit([typed], self._lab, lambda _: None, is_step=True)
                self._begun.append(entry)
                if not line.endswith(_BACKGROUND):
                    entry.returned.wait()
            time.sleep(BEAT)

    def _cancel(self, line: str) -> None:
        wanted = line.removeprefix(_CANCEL) + _BACKGROUND
        for earlier, entry in reversed(list(zip(self._lines, self._begun, strict=False))):
            if earlier == wanted and isinstance(entry, Entry) and entry.is_running:
                self._console.stop(entry.id)
                self._begun.append(Step(text=one_line(line, 300), state="done"))
                return
        self._begun.append(Step(text=one_line(line, 300), state="failed", output="That is not running."))

    def _sleep(self, line: str, seconds: float) -> None:
        if seconds > MAX_SLEEP:
            self._begun.append(Step(text=line, state="failed", output=f"The longest pause is {MAX_SLEEP} s."))
            return
        self._begun.append(Step(text=line, state="running"))
        time.sleep(seconds)
        self._begun[-1] = Step(text=line, state="done")

    def list_steps(self) -> list[Step]:
        """Return all steps with their states. Call this on natslab's loop."""
        begun = [each if isinstance(each, Step) else _describe(each) for each in tuple(self._begun)]
        return begun + [Step(text=one_line(line, 300)) for line in self._lines[len(begun) :]]


def _describe(entry: Entry) -> Step:
    line = entry.build_line()
    is_confirmation = line.state == "done" and not (line.is_answer or entry.job)
    output = line.output.lstrip().partition("\n")[0] if is_confirmation else line.output
    output = output[:MAX_OUTPUT] + "…" * (len(output) > MAX_OUTPUT)
    return Step(text=one_line(line.text, 300), state=line.state, output=output.strip("\n"))
