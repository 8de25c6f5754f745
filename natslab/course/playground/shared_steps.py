"""The steps of a link that shares a sandbox: write them from its entries, and run them in another.

A step is a typed line, or `sleep SECONDS`. As in a shell, the next one does not wait for a line that ends
with ` &`.
"""

from __future__ import annotations

import itertools
import math
import re
import threading
import time
from collections.abc import Iterator, Sequence

from natslab._util.escaping import one_line, shell_word
from natslab.course.playground.cells import split_command
from natslab.course.playground.console import Console, Entry
from natslab.course.playground.panel import Step
from natslab.course.playground.transcript import FAULTS, add_count, count_sent, is_paced
from natslab.runtime.lab import Lab

MAX_SLEEP = 35  # seconds; a little more than the default ack wait
BEAT = 0.8  # seconds after each command, in which the viewer can follow it
MAX_OUTPUT = 1500  # characters

_BACKGROUND = " &"
_SLEEP = re.compile(r"sleep ([0-9]{1,9}(?:\.[0-9]{1,9})?)")


def write_steps(entries: Sequence[Entry]) -> Iterator[str]:
    """Yield the steps that repeat the commands which have run. A failure may be what the link is about."""
    ran = [entry for entry in entries if entry.command]
    for entry, following in itertools.zip_longest(ran, ran[1:]):
        line, until = entry.command.raw_line, following.started if following else time.monotonic()
        if entry.interrupter.is_interrupted and is_paced(entry):
            line = " ".join(map(shell_word, add_count(split_command(line), count_sent(entry, math.inf))))
        ended = (entry.ended or math.inf) if entry.is_typed else entry.started
        yield line + _BACKGROUND * (ended > until)
        # An election, or an ack wait, decides what the next command finds.
        is_timed = entry.command.verb in (*FAULTS, "consumer next")
        if following and is_timed and (pause := min(MAX_SLEEP, round(until - ended - BEAT))) > 0:
            yield f"sleep {pause}"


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
            entry = self._console.submit([line.removesuffix(_BACKGROUND)], self._lab, lambda _: None)
            self._begun.append(entry)
            if not line.endswith(_BACKGROUND):
                entry.returned.wait()
            time.sleep(BEAT)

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
    output = line.output[:MAX_OUTPUT] + "…" * (len(line.output) > MAX_OUTPUT)
    return Step(text=one_line(line.text, 300), state=line.state, output=output.strip("\n"))
