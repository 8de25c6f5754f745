"""`Attempt`: what a judge gets in order to try the learner's program or configuration."""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from nats.aio.client import Client

from natslab._util.files import MB, EncodingError, decode_text, read_bytes
from natslab.clients.guarded import GuardedClient
from natslab.errors import CommandError, LabError, ServerError
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.runtime.program import READY_TIMEOUT, Program, launch_program
from natslab.servers.programs.hooks import Policy
from natslab.servers.programs.launch import prepare
from natslab.tools.explorer.workspace import describe_files, isolate


class Undecided(Exception):
    """Raised by a judge that cannot reach a verdict, for example because the machine is too busy."""


@contextlib.contextmanager
def _failing_the_stage() -> Iterator[None]:
    """Turn a LabError about the learner's program into an AssertionError."""
    try:
        yield
    except ServerError:
        raise
    except LabError as e:
        raise AssertionError(f"{e.what} {e.hint}") from None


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
    cleanup: callbacks that run after the judge, before its lab stops.
    notes: remarks for the learner, which are shown with the grade.
    policy: how `start_program` keeps the program from any other NATS.
    """

    stage: str
    command: list[str]
    random: Random
    folder: Path
    show_progress: Callable[[str], None]
    output: str = ""
    cleanup: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)
    notes: list[str] = field(default_factory=list)
    policy: Policy = field(default_factory=Policy)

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
        """Start the learner's program in a new folder; the stage fails if it does not become ready."""
        launch, manager = prepare(self.command, None, env), lab.program_manager
        self.policy.check(launch, manager.list_ports())
        self.notes += [note for note in describe_files(launch) if note not in self.notes]
        launch = isolate(launch, Path(tempfile.mkdtemp(dir=self.folder)))
        lab.hub.push()
        manager.policy = self.policy
        with _failing_the_stage():
            return launch_program(manager, name, launch, user=user, timeout=timeout if wait else None)

    def restart_program(self, program: Program) -> None:
        """Start the learner's program again in its folder; the stage fails if it does not become ready."""
        with _failing_the_stage():
            program.restart()

    def connect(self, lab: Lab, server: str) -> Client:
        """Return a client of one server, which views do not show and which is closed after the judge.

        It runs on natslab's loop, so pass its coroutines to `lab.run_coroutine`.
        """

        async def ignore_error(error: Exception) -> None:
            """Keep nats-py from logging the loss of a server that the judge has killed."""

        client = GuardedClient()
        run(client.connect(**lab.fleet.login("app", server), allow_reconnect=False, error_cb=ignore_error))
        self.cleanup.callback(lambda: run(client.close()))
        return client

    def read_file(self) -> str:
        """Return the text of the one file that the learner has named. Raises CommandError."""
        hint = "Specify one text file after the challenge's name."
        if len(self.command) != 1:
            raise CommandError("This challenge takes a file instead of a command.", hint)
        try:
            return decode_text(read_bytes(Path(self.command[0]).expanduser(), MB))
        except EncodingError as e:
            raise CommandError(*e.explain(self.command[0][:200])) from None
        except (OSError, ValueError) as e:
            reason = getattr(e, "strerror", None) or e
            raise CommandError(f"{self.command[0][:200]} cannot be read: {reason}.", hint) from None
