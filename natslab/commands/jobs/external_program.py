"""Run the user's program for `reply --command` and `sub --translate`, never through a shell.

A message's subject and payload only ever become part of one argument, standard input or an environment
variable.
"""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections.abc import Mapping

from natslab._system.signals import Signal, signal_group
from natslab._system.subprocesses import start_group, with_subprocesses
from natslab._util import fence_hooks
from natslab.commands.common import shell_words as shell
from natslab.errors import CommandError

TIMEOUT = 10.0  # seconds a program may take
_MAX_OUTPUT = 1024 * 1024  # bytes of its output that are used
_PLACEHOLDER = re.compile(r"\{\{\s*\.?(\w+)\s*\}\}")


class Program:
    """A program and its arguments, which is run once for each message.

    In the arguments, `{{1}}` is a token of the subject, counted from 0, `{{Subject}}` the whole subject, and
    `{{Request}}` the payload. Raises CommandError if the command is empty, or if the program's name has a
    placeholder.
    """

    def __init__(self, line: str) -> None:
        fence_hooks.active.check_user_command()
        self.argv = shell.split(line)
        if not self.argv:
            raise CommandError(
                "The command to run is empty.",
                "Specify a program and its arguments, for example: --command 'date'",
            )
        if _PLACEHOLDER.search(self.argv[0]):
            raise CommandError(
                f"The program name {self.argv[0]!r} contains a placeholder, which would let a message "
                "choose which program runs.",
                "Use a fixed program name.",
            )

    def render_argv(self, subject: str, request: bytes) -> list[str]:
        """Return the program and its arguments with the placeholders filled in from a message.

        Raises CommandError if that would turn an argument into an option.
        """
        tokens = subject.split(".")
        values = {"Subject": subject, "Request": request.decode("utf-8", "replace").replace("\0", "\ufffd")}
        values.update((str(i), token) for i, token in enumerate(tokens))

        def fill(match: re.Match[str]) -> str:
            return values.get(match[1], match[0])

        filled = [_PLACEHOLDER.sub(fill, w) for w in self.argv]
        for before, after in zip(self.argv, filled, strict=True):
            if after.startswith("-") and not before.startswith("-"):
                raise CommandError(
                    f"The program was not run, because {self.argv[0]} would treat the text {after!r} from "
                    "the message as an option.",
                    "Do not start an argument with a placeholder whose value can begin with a hyphen.",
                )
        return filled

    async def run(
        self, subject: str, request: bytes, *, stdin: bytes = b"", limit: float = TIMEOUT
    ) -> tuple[int, bytes]:
        """Run the program for a message, and return its exit code and its output, including stderr.

        Raises CommandError if it cannot be started, or takes longer than `limit` seconds. The process gets
        `stdin`, and the message in NATS_REQUEST_SUBJECT and NATS_REQUEST_BODY. Only the first MiB of output
        is returned.
        """
        arguments = self.render_argv(subject, request)
        env = {
            **os.environ,
            "NATS_REQUEST_SUBJECT": subject,
            "NATS_REQUEST_BODY": request.replace(b"\0", b"").decode("utf-8", "surrogateescape"),
        }
        return await with_subprocesses(_run_process(arguments, env, stdin, limit))


async def _run_process(
    arguments: list[str], env: Mapping[str, str], stdin: bytes, limit: float
) -> tuple[int, bytes]:
    """Run a process and return its exit code and the first MiB of its stdout and stderr.

    After `limit` seconds its process group is killed. Raises CommandError then, or if it cannot be started.
    """
    name = arguments[0]
    started = time.monotonic()
    try:
        process = await start_group(
            *arguments,
            env=env,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
    except (OSError, ValueError) as e:
        reason = "there is no such program" if isinstance(e, FileNotFoundError) else str(e)
        raise CommandError(
            f"Could not run {name}: {reason}.", "Specify a program that is installed on this machine."
        ) from None
    try:
        async with asyncio.timeout(max(0.0, limit - (time.monotonic() - started))):
            output, _ = await process.communicate(stdin)
    except TimeoutError:
        raise CommandError(
            f"{name} was killed because it ran for more than {limit:g} s.",
            "Use a program that finishes sooner.",
        ) from None
    finally:
        if process.returncode is None:
            signal_group(process.pid, Signal.SIGKILL)
            await asyncio.shield(process.wait())
    return process.returncode or 0, output[:_MAX_OUTPUT]
