"""The sandbox: an empty lab, with buttons that fill in commands."""

from __future__ import annotations

import itertools
from collections.abc import Container, Iterator, Sequence
from functools import partial
from typing import Any

from natslab._util.escaping import shell_word
from natslab._util.text import pluralize
from natslab.course.playground.actions import Action, make_button, make_fill
from natslab.course.playground.console import Console
from natslab.course.playground.game import Game, start_lab
from natslab.course.playground.panel import Control, Example, Panel
from natslab.course.playground.shared_steps import Replay
from natslab.course.playground.transcript import build_transcript
from natslab.views.flow import Options

EXAMPLES = (
    Example(
        title="Request and reply",
        text="A responder answers on a subject. In a queue group, each request goes to one of them.",
        commands=(
            "nats reply prices.tea '3 euros' --queue shelves --as shelf-1",
            "nats reply prices.tea '3 euros' --queue shelves --as shelf-2",
            "nats request prices.tea 'How much?' --count 6 --as customer",
        ),
    ),
    Example(
        title="A bucket with a watcher",
        text="A bucket keeps the latest value of each key, and a watcher gets every change.",
        commands=(
            "nats kv add stock",
            "nats kv watch stock --as window",
            "nats kv put stock tea 12 --as store",
            "nats kv put stock tea 11 --as store",
        ),
    ),
    Example(
        title="A work queue",
        text="A stream with work queue retention removes each message when a worker acks it.",
        commands=(
            "nats stream add JOBS --subjects 'jobs.>' --retention work --defaults",
            "nats consumer add JOBS workers --pull --defaults",
            "nats pub jobs.print 'job {{Count}}' --count 5 -J --as office",
            "nats consumer next JOBS workers --count 2 --as printer",
        ),
    ),
    Example(
        title="A mirror",
        text="A mirror copies another stream, with the same sequence numbers.",
        commands=(
            "nats stream add EVENTS --subjects 'events.>' --defaults",
            "nats stream add ARCHIVE --mirror EVENTS --defaults",
            "nats pub events.click 'click {{Count}}' --count 3 -J --as site",
        ),
    ),
)
_INTRO = (
    "An empty NATS of your own. Type a command below, or use a button to write one. In a stream, a dot shows "
    "its message's sequence number."
)
_SHARED_INTRO = (
    "These commands run on NATS servers in your own browser. You can continue from where they end."
)


class Sandbox(Game):
    """An empty lab of one or three servers."""

    key = "sandbox"
    picture = Options(button_slot=(92, 20))

    def __init__(self, console: Console, servers: int = 1) -> None:
        self.lab, self._console = start_lab(servers), console
        self._replay: Replay | None = None

    def replay(self, lines: Sequence[str]) -> None:
        """Run the untrusted lines of a shared link in the background, as if they were typed."""
        self._replay = Replay(lines, self._console, self.lab)

    def list_actions(self) -> list[Action]:
        """Return the buttons that fill in commands, the choice of servers, and those of the clients."""
        count = 3 if len(self.lab.fleet.servers) == 1 else 1
        label = f"Reset to {pluralize(count, 'server')}"
        title = f"{label}, and start empty"
        size = Control(key=f"servers/{count}", kind="button", label=label, title=title, slot="side")
        resize = Action(size, perform=lambda _: self._resize(count))
        return [
            *self._list_fills(),
            *self._list_server_actions(),
            resize,
            *self._list_client_actions(),
        ]

    def _list_server_actions(self) -> Iterator[Action]:
        """Yield Kill or Restart for each server."""
        servers = dict(self.lab.fleet.servers)
        force = " --force" * (sum(server.state == "up" for server in servers.values()) == 1)
        for name, server in servers.items():
            if server.state == "up":
                yield make_button("Kill", name, f"kill {name}{force}")
            else:
                yield make_button("Restart", name, f"restart {name}")

    def _resize(self, servers: int) -> None:
        previous, self.lab = self.lab, start_lab(servers)
        self._console.clear()
        self._replay = None
        previous.down()

    def _list_fills(self) -> list[Action]:
        """Return a button for each kind of part. Their commands fit together, in any order that can work."""
        busy = {entry.client_name for entry in self._console.list_running()}
        replicas = " --replicas 3" * (len(self.lab.fleet.servers) > 1)
        commands = {
            "Publisher": "nats pub orders.new 'order {{Count}}' --count 1000 --sleep 1s --as "
            + _find_free_name("shop", busy),
            "Subscriber": f"nats sub 'orders.>' --as {_find_free_name('audit', busy)}",
            "Responder": f"nats reply help 'On my way' --queue desks --as {_find_free_name('desk', busy)}",
            "Stream": f"nats stream add ORDERS --subjects 'orders.>'{replicas} --defaults",
            "Consumer": "nats consumer add ORDERS packers --pull --defaults",
            "Worker": f"nats consumer sub ORDERS packers --as {_find_free_name('packer', busy)}",
            "Bucket": f"nats kv add settings{replicas}",
        }
        return [make_fill(f"+ {label}", command, "row/parts") for label, command in commands.items()]

    def _list_client_actions(self) -> Iterator[Action]:
        """Yield Stop and Kill for each running command that has a client of its own."""
        entries = {entry.client_name: entry for entry in self._console.list_running()}
        for name, entry in entries.items():
            if name not in self.lab.hub.clients:
                continue
            slot = f"{'client' if entry.job else 'sender'}/{name}"
            stop = make_button("Stop", name, "", slot, title=f"Stop {name}: end its command in good order")
            yield stop._replace(perform=partial(self._stop_entry, entry.id))
            if name in self.lab.fleet.servers:  # `kill` would take the server
                continue
            kill = f"kill {'-- ' * name.startswith('-')}{shell_word(name)}"
            yield make_button(
                "Kill", name, kill, slot, title=f"Kill {name}: drop its connection, as in a crash"
            )

    def _stop_entry(self, entry_id: int, _: str) -> None:
        self._console.stop(entry_id)

    def build_panel(self) -> Panel:
        """Return the steps of a shared link, or else the examples."""
        work = "your sandbox" * self._console.has_changes
        if replay := self._replay:
            return Panel(level=self.key, intro=_SHARED_INTRO, steps=replay.list_steps(), work=work)
        return Panel(level=self.key, intro=_INTRO, examples=EXAMPLES, work=work)

    def build_notebook(self) -> dict[str, Any]:
        """Return a notebook with the commands that have succeeded."""
        return build_transcript(self._console.list_entries(), len(self.lab.fleet.servers))

    def stop(self) -> None:
        """Stop the lab, and with it all jobs."""
        self.lab.down()


def _find_free_name(stem: str, used: Container[str]) -> str:
    return next(name for n in itertools.count(1) if (name := f"{stem}-{n}") not in used)
