"""`Attempt`: what a judge gets in order to try the learner's program or configuration."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from random import Random

from natslab._util.files import MB, decode_text, read_bytes
from natslab.errors import CommandError, LabError, ServerError
from natslab.faults.run import locate_files
from natslab.lab import Lab
from natslab.lab_program import READY_TIMEOUT, Program
from natslab.servers.programs.launch import prepare


class Undecided(Exception):
    """Raised by a judge that cannot reach a verdict, for example because the machine is too busy."""


@dataclass
class Attempt:
    """One attempt at a stage that has a judge.

    The judge is a function in judge.py that takes an Attempt. It starts a lab with `Lab.up`,
    `Lab.supercluster` or `Lab.leafnodes`, which is stopped for it. It fails the stage with `assert`, and may
    return a sentence on what it has measured.

    Attributes
    ----------
    stage: the stage's name.
    command: what the learner has written after the challenge's name.
    random: the seeded source of everything random in the workload.
    folder: an empty folder, which is removed afterwards.
    show_progress: shows the learner what the judge is doing.
    output: what the learner's program has printed, for a judge that does not use `start_program`.
    """

    stage: str
    command: list[str]
    random: Random
    folder: Path
    show_progress: Callable[[str], None]
    output: str = ""

    def start_program(
        self,
        lab: Lab,
        name: str,
        *,
        env: Mapping[str, str] | None = None,
        user: str = "app",
        wait: bool = True,
        timeout: float = READY_TIMEOUT,
    ) -> Program:
        """Start the learner's program in a new, empty folder; the stage fails if it does not become ready."""
        launch = locate_files(prepare(self.command, None, env), Path(tempfile.mkdtemp(dir=self.folder)))
        try:
            return lab.program(
                name, launch.argv, env=launch.env, cwd=launch.cwd, user=user, wait=wait, timeout=timeout
            )
        except ServerError:
            raise
        except LabError as e:
            raise AssertionError(f"{e.what} {e.hint}") from None

    def read_file(self) -> str:
        """Return the text of the one file that the learner has named. Raises CommandError."""
        hint = "Specify one text file after the challenge's name."
        if len(self.command) != 1:
            raise CommandError("This challenge takes a file instead of a command.", hint)
        try:
            return decode_text(read_bytes(Path(self.command[0]).expanduser(), MB))
        except (OSError, ValueError) as e:
            reason = getattr(e, "strerror", None) or e
            raise CommandError(f"{self.command[0][:200]} cannot be read: {reason}.", hint) from None
