"""Test a learner's function as a process: restart it, crash it at every step, or interleave another writer.

`restart` and `crashes` are for a task that claims something about crashes, and `restart` and `interleavings`
for one about concurrency. A program in a file is tested with `natslab.explore` instead.
"""

from natslab.course.crash_tests.memory import restart
from natslab.course.crash_tests.steps import Crash, Interleaving, crashes, interleavings, step

__all__ = ["Crash", "Interleaving", "crashes", "interleavings", "restart", "step"]
