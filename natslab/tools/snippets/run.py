"""Start a snippet in a lab, and follow its output until it ends or only waits."""

from __future__ import annotations

import itertools
import secrets
import shutil
import time
from collections.abc import Callable, Sequence

from natslab._util.times import find_longest_timer
from natslab.loop import loop, run
from natslab.runtime.lab import Lab
from natslab.runtime.program import launch_program
from natslab.servers.programs.copy import POLL_INTERVAL
from natslab.servers.programs.hooks import Policy
from natslab.tools.snippets.launching import POLICY, install_hooks, plan
from natslab.tools.snippets.names import choose_naming
from natslab.tools.snippets.source import Source, find_named_settings

QUIET = 1.5  # seconds without output, beyond its own timers, after which a subscriber is only waiting
MAX_TIMER = 10.0  # seconds of those timers
MAX_FOREGROUND = 20.0  # seconds
MAX_OUTPUT = 200_000  # characters that are kept and shown


class Snippet:
    """One run of some code in a lab, as the program `name`. Creating it starts it.

    Views and sentences call it by its `label`, which is `given` unless that is "".

    Attributes
    ----------
    output: the beginning of what `read` has returned so far.
    since: the tape's position before it started.
    started_at: the tape's time then, in seconds.
    notes: remarks about how it is run.
    has_warning: whether its output has a warning from natslab, such as that a client is not redirected.
    """

    def __init__(
        self,
        lab: Lab,
        name: str,
        source: Source,
        arguments: Sequence[str] = (),
        python: str | None = None,
        given: str = "",
        policy: Policy = POLICY,
    ) -> None:
        self.lab, self.name, self.source = lab, name, source
        self.output, self.is_cut, self.is_removed = "", False, False
        self._folder = lab.folder / f"snippet-{secrets.token_hex(4)}"
        self._folder.mkdir(0o700)
        try:
            self._hooks = install_hooks(source, lab, self._folder, arguments, policy)
            prepared = plan(source, lab, self._hooks, arguments, python)
            self.notes, self._file = prepared.notes, prepared.file
            self.has_warning = bool(prepared.warning)
            if prepared.warning:
                self.output = f"natslab: {prepared.warning}\n"
                print(self.output, end="", flush=True)
            lab.settle()
            self.since, self.started_at = lab.tape.head, lab.tape.now()
            lab.tape.pictures.append(self.since)  # a replay and its headline begin here
            loop().post(lab.tape.cursor.live)  # the views may be paused at an earlier snippet's step
            self.program = launch_program(
                lab.program_manager,
                name,
                prepared.launch,
                user="app",
                port=prepared.port,
                timeout=None,
                naming=choose_naming(lab, source, arguments, given),
            )
        except BaseException:
            shutil.rmtree(self._folder, ignore_errors=True)
            raise
        (self._copy,) = lab.program_manager.find(name)
        self._labels = lab.program_manager.proxy.labels[name]
        self._hooks.set_address(self._copy.url)
        self.holds_port = bool(prepared.port)
        if settings := find_named_settings(source):
            run(self._copy.note("settings named", settings=settings))

    @property
    def label(self) -> str:
        """Its name in views and sentences: the given name, its first connection's, its file's, or `name`."""
        return self._labels.program or self.program.label

    def has_client(self, label: str) -> bool:
        """Return whether one of its connections has had this label."""
        return self._labels.has(label)

    @property
    def exit_code(self) -> int | None:
        """Its exit code, negative for a signal; None while it is running."""
        return self._copy.exit_code

    @property
    def was_refused(self) -> bool:
        """Whether natslab has refused one of its connections or programs."""
        return self._hooks.has_refused

    def read(self) -> str:
        """Return the output that is new, in whole lines while it is running, and add it to `output`."""

        async def take() -> str:
            return self._copy.output.take(whole_lines=self.exit_code is None)

        text = run(take()).replace(str(self._file), str(self.source.path or "cell"))
        announcements = "".join(f"natslab: {each}\n" for each in self._hooks.take_announcements())
        self.has_warning |= bool(announcements)
        text += self.lab.fleet.secrets.mask(announcements)
        self.is_cut |= len(self.output) + len(text) > MAX_OUTPUT
        self.output += text[: MAX_OUTPUT - len(self.output)]
        return text

    def follow(self, write: Callable[[str], None], seconds: float | None) -> None:
        """Pass its output to `write` until it ends or `seconds` have passed.

        With None, also return once it only seems to wait for messages, or after MAX_FOREGROUND.
        """
        patience = QUIET + min(MAX_TIMER, find_longest_timer(self.source.text.splitlines()))
        started = active = time.time()
        while True:
            has_ended = self.exit_code is not None
            if text := self.read():
                write(text)
                active = time.time()
            status, now = self._copy.status, time.time()
            is_waiting = bool(status.listening) and now - max(active, status.changed) > patience
            limit = MAX_FOREGROUND if seconds is None else seconds
            if has_ended or now - started > limit or (seconds is None and is_waiting):
                return
            time.sleep(POLL_INTERVAL)

    def kill(self) -> None:
        """End it at once, if it is running."""
        if self._copy.pid:
            self.program.kill()

    def remove(self) -> None:
        """End it, and free its name, its address and its files."""
        self.is_removed = True
        if self.lab.running and self.lab.program_manager.find(self.name) == [self._copy]:
            self.kill()
            self.program.remove()
        shutil.rmtree(self._folder, ignore_errors=True)


class Snippets(dict[str, Snippet]):
    """A session's latest snippets, by what identifies the cell or file of each."""

    def start(
        self,
        lab: Lab,
        key: str,
        source: Source,
        arguments: Sequence[str],
        python: str | None,
        given: str = "",
        policy: Policy = POLICY,
    ) -> Snippet:
        """Start a snippet in place of the earlier one with this key, whose name it takes."""
        earlier = self.get(key)
        for other, snippet in list(self.items()):
            is_idle = snippet.holds_port and snippet.exit_code is not None
            if other == key or snippet.lab is not lab or is_idle:
                self.pop(other).remove()
        numbered = (f"snippet{n}" for n in itertools.count(2))
        names = itertools.chain([earlier.name] if earlier else [], ["snippet"], numbered)
        name = next(name for name in names if not lab.program_manager.find(name))
        self[key] = Snippet(lab, name, source, arguments, python, given, policy)
        return self[key]


def identify(source: Source, cell_id: str, given: str = "") -> str:
    """Return the key under which another run replaces this one: its file and name, its cell, or its code."""
    return f"{source.path}\0{given}" if source.path else cell_id or source.text
