"""Run a snippet's `nats` command lines against the lab: `file PATH`, or one command of a shell script."""

from __future__ import annotations

import contextlib
import io
import itertools
import os
import re
import sys
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING

from natslab._patches import lazy_imports
from natslab._system.terminal import detect_closed_pipe
from natslab._util.times import parse_duration
from natslab.errors import CommandError, NatslabError, render
from natslab.servers.programs.confinement.children import LAB

if TYPE_CHECKING:
    from natslab.commands.jobs.job import Handle

#: The flags that lead to another NATS, or that need its files.
_EXTERNAL_FLAGS = (
    "-s", "--server", "--context", "--socks-proxy", "--creds", "--nkey", "--jwt", "--seed", "--tlsca",
    "--tlscert", "--tlskey",
)  # fmt: skip
#: A final `&`, perhaps before a comment. Every command that keeps running goes on in the background anyway.
_AMPERSAND = re.compile(r"""&\s*(?:#[^'"]*)?$""")


def _tell(text: str) -> None:
    print(f"natslab: {text}", file=sys.stderr, flush=True)


def aim_at_lab(words: list[str]) -> list[str]:
    """Return a command's words without the flags that lead elsewhere, and say which were left out."""
    if words[:1] in (["context"], ["ctx"], ["auth"]):  # there they describe files
        return words
    flags = [part for word in words for part in word.split("=", 1)]
    user = next((value for flag, value in itertools.pairwise(flags) if flag == "--user"), None)
    external_flags = (
        _EXTERNAL_FLAGS if user in LAB["users"] else (*_EXTERNAL_FLAGS, "--user", "--password", "--token")
    )
    kept, dropped, rest = [], [], iter(words)
    for word in rest:
        flag, equals, value = word.partition("=")
        if word == "--":
            kept += [word, *rest]
        elif flag not in external_flags:
            kept.append(word)
        elif (value if equals else next(rest, "")) != LAB["url"]:
            dropped.append(flag)
    if dropped:
        _tell(f"this command goes to the lab, without its {' and '.join(dropped)}.")
    return kept


class _Script:
    """Runs plain command lines in order. One that keeps running goes on, as if in a terminal of its own."""

    def __init__(self) -> None:
        self.status = 0
        self._followers: list[threading.Thread] = []

    def run(self, text: str) -> int:
        """Run a script until all its commands have ended, and return the last status that is not 0."""
        from natslab.commands.common import shell_words

        for number, line in shell_words.split_script(text):
            try:
                self._run_command(shell_words.split(_AMPERSAND.sub("", line)))
            except NatslabError as e:
                self.status = 1
                print(f"line {number}: " + "\n".join(render(e)), file=sys.stderr)
        self._wait()
        return self.status

    def _run_command(self, words: list[str]) -> None:
        from natslab.cli import nats_command

        name, *arguments = words
        if name == "nats":
            self.status = nats_command.run_words(aim_at_lab(arguments), self._follow) or self.status
        elif name == "echo":
            print(*arguments)
        elif name == "wait":
            self._wait()
        elif name == "sleep":
            text = "".join(arguments)
            if (seconds := parse_duration(text + "s" * text[-1:].isdigit())) is None:
                raise CommandError("sleep needs a number of seconds.", "For example: sleep 1")
            time.sleep(seconds)
        else:
            _skip_server()

    def _follow(self, job: Handle) -> int:
        from natslab.cli import nats_command

        def follow() -> None:
            self.status = nats_command.follow_job(job) or self.status

        self._followers.append(threading.Thread(target=follow, daemon=True))
        self._followers[-1].start()
        self._followers[-1].join(0.1)  # so that what has arrived already is printed in order
        return 0

    def _wait(self) -> None:
        for thread in self._followers:
            thread.join()


def _skip_server() -> None:
    _tell("nats-server was not started, because the lab is the server.")


def _reset_environment() -> None:
    """Undo what a script has exported for another NATS, and say so."""
    names = [f"NATS_{name}" for name in ("TOKEN", "CREDS", "NKEY", "JWT", "SEED", "CA", "CERT", "KEY")]
    dropped = [name for name in names if name in os.environ and name not in LAB["login"]]
    if os.environ.get("NATS_USER", "app") not in LAB["users"]:
        dropped += ["NATS_USER", "NATS_PASSWORD"]
    if os.environ.get("NATS_URL", LAB["url"]) != LAB["url"]:
        dropped.append("NATS_URL")
    for name in dropped:
        os.environ.pop(name, None)
    os.environ["NATS_URL"] = LAB["url"]
    if dropped:
        _tell(f"this command goes to the lab, without its {' and '.join(dropped)}.")


def main(mode: str, *words: str) -> None:
    """Run a "file" of commands, or the command "nats" or "nats-server", and exit with its status."""
    import sitecustomize  # type: ignore[import-not-found]  # noqa: F401  # fails if the redirection does

    _reset_environment()
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(newline="\n")  # bash would keep a CR in $(nats ...)
    detect_closed_pipe()
    lazy_imports.install()
    from natslab.cli import nats_command

    if mode == "file":
        with contextlib.suppress(KeyboardInterrupt):
            sys.exit(_Script().run(Path(words[0]).read_text(encoding="utf-8")))
    elif mode == "nats":
        nats_command.main(aim_at_lab(list(words)))
    else:
        _skip_server()


if __name__ == "__main__":
    main(*sys.argv[1:])
